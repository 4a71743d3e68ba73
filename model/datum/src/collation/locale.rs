//! Reads the names of locales into one form: a BCP 47 tag with only those keywords that change the order.
//!
//! Source: Unicode Technical Standard 35, part 5, "Setting Options".

use super::predefined;
use crate::DatumError;
use icu_locale_core::LanguageIdentifier;
use std::collections::BTreeMap;

/// Bytes of a locale's name at most.
const NAME_BYTES_MAX: usize = 256;

const SWITCH: &[&str] = &["true", "false"];
/// Each keyword in BCP 47 and in ICU's older spelling, with its values; none: any.
const KEYWORDS: [(&str, &str, &[&str]); 10] = [
    ("co", "collation", &[]),
    ("ka", "colalternate", &["noignore", "shifted"]),
    ("kb", "colbackwards", SWITCH),
    ("kc", "colcaselevel", SWITCH),
    ("kf", "colcasefirst", &["upper", "lower", "false"]),
    ("kk", "colnormalization", SWITCH),
    ("kn", "colnumeric", SWITCH),
    ("kr", "colreorder", &[]),
    ("ks", "colstrength", &["level1", "level2", "level3", "level4", "identic"]),
    ("kv", "maxvariable", &["space", "punct", "symbol", "currency"]),
];

/// The collator has no option that compares accents from the end. This locale is the root's order with just that change.
const BACKWARDS: &str = "fr-CA";

/// Whether a locale is of a language whose order and case are those of the root, apart from `BACKWARDS`.
fn sorts_as_root(tag: &str) -> bool {
    matches!(tag.split('-').next(), Some("und" | "de" | "en" | "fr" | "it" | "pt")) && !tag.ends_with("posix")
}

fn unsupported(keyword: &str, locale: &str) -> DatumError {
    DatumError::FeatureNotSupported(format!("keyword \"{keyword}\" of locale \"{locale}\" is not supported"))
}

fn modern_value(value: &str) -> &str {
    match value {
        "" | "yes" | "on" => "true",
        "no" | "off" => "false",
        "primary" => "level1",
        "secondary" => "level2",
        "tertiary" => "level3",
        "quaternary" => "level4",
        "identical" => "identic",
        "non-ignorable" => "noignore",
        "phonebook" => "phonebk",
        "traditional" => "trad",
        "dictionary" => "dict",
        other => other,
    }
}

/// Reads `de-u-co-phonebk` or `de_DE@collation=phonebook`. As in ICU, an unknown language sorts as the root locale.
///
/// # Errors
/// `InvalidParameterValue`: a keyword has no such value. `FeatureNotSupported`: the collator lacks the keyword.
pub fn of_icu(name: &str) -> Result<String, DatumError> {
    if name.len() > NAME_BYTES_MAX {
        let text = format!("locale name of {} bytes exceeds {NAME_BYTES_MAX}", name.len());
        return Err(DatumError::InvalidParameterValue(text));
    }
    let lower = name.to_ascii_lowercase().replace('_', "-");
    let (tag, older) = lower.split_once('@').unwrap_or((&lower, ""));
    let tag = tag.split('.').next().and_then(|tag| tag.split("-x-").next()).unwrap_or_default();
    let (language, newer) = tag.split_once("-u-").unwrap_or((tag, ""));

    let mut keywords = BTreeMap::new();
    for (key, value) in keywords_of(newer).chain(older.split(';').filter_map(|pair| pair.split_once('='))) {
        let Some((key, _, values)) = KEYWORDS.iter().find(|known| key == known.0 || key == known.1) else {
            continue;
        };
        let value = modern_value(value);
        let is_word =
            (3..=8).contains(&value.len()) && value.bytes().all(|byte| byte.is_ascii_alphanumeric());
        match (*key, value) {
            ("kr", _) | ("co", "search" | "searchjl") => return Err(unsupported(key, name)),
            _ if !is_word || !values.is_empty() && !values.contains(&value) => {
                let text = format!("could not open collator for locale \"{name}\": U_ILLEGAL_ARGUMENT_ERROR");
                return Err(DatumError::InvalidParameterValue(text));
            }
            // The collator always normalises.
            ("kk", _) => {}
            _ => drop(keywords.insert(*key, value)),
        }
    }

    // This keyword is another spelling of the variant.
    let is_posix =
        keywords_of(newer).any(|keyword| keyword == ("va", "posix")) && !language.ends_with("-posix");
    let language = if is_posix { format!("{language}-posix") } else { language.to_owned() };
    let language =
        LanguageIdentifier::try_from_str(&language).map_or_else(|_| "und".to_owned(), |id| id.to_string());
    let language = match keywords.remove("kb") {
        Some("true") if !keywords.contains_key("co") && sorts_as_root(&language) => BACKWARDS.to_owned(),
        Some("true") => return Err(unsupported("kb", name)),
        Some(_) if language == BACKWARDS => "fr".to_owned(),
        _ => language,
    };
    let keywords: String = keywords.iter().map(|(key, value)| format!("-{key}-{value}")).collect();
    Ok(if keywords.is_empty() { language } else { format!("{language}-u{keywords}") })
}

/// The keys behind `-u-`, each with its first value or with none.
pub(super) fn keywords_of(extension: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut words = extension.split('-').peekable();
    std::iter::from_fn(move || {
        let key = words.find(|word| word.len() == 2)?;
        Some((key, words.next_if(|word| word.len() > 2).unwrap_or_default()))
    })
}

/// Reads `en_US.utf8` as ICU's locale for that language and region, and `C` as the empty one. `None`: there is no such locale
/// for UTF-8.
pub fn of_libc(name: &str) -> Option<String> {
    let name = name.split('@').next()?;
    let (language, encoding) = name.split_once('.').unwrap_or((name, "utf8"));
    if !encoding.replace('-', "").eq_ignore_ascii_case("utf8") {
        return None;
    }

    if matches!(language, "C" | "POSIX") {
        return Some(String::new());
    }
    let tag = language.replace('_', "-");
    let is_known = tag.len() <= "fil-PH".len()
        && predefined::locales().any(|known| Some(known) == tag.split('-').next());
    LanguageIdentifier::try_from_str(&tag).ok().filter(|_| is_known).map(|id| id.to_string())
}
