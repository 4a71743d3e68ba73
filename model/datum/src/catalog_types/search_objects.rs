//! The configurations and dictionaries of text search: those that every database has, and a database's own.

use crate::DatumError;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use text_search::parser::Kind;
use text_search::{Configuration, Dictionary, LANGUAGES, Language};

/// The OID and the name of the only parser.
pub const PARSER: (u32, &str) = (3722, "default");
/// The dictionary of the extension `unaccent`. Stored SQL names it, so its OID is fixed.
pub const UNACCENT_DICTIONARY: u32 = 14_001;
const SIMPLE_CONFIGURATION: u32 = 3748;
const SIMPLE_DICTIONARY: u32 = 3765;
/// Each of `LANGUAGES` has two OIDs from here on: of its dictionary, and of its configuration.
const FIRST_OF_LANGUAGES: u32 = 13_151;

/// A kind of dictionary, by its OID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Template {
    Simple = 3727,
    Snowball = 13_150,
    Unaccent = 14_000,
}

impl Template {
    pub const ALL: [Template; 3] = [Template::Simple, Template::Snowball, Template::Unaccent];

    pub fn by_oid(oid: u32) -> Option<Template> {
        Template::ALL.into_iter().find(|template| *template as u32 == oid)
    }

    pub fn name(self) -> &'static str {
        match self {
            Template::Simple => "simple",
            Template::Snowball => "snowball",
            Template::Unaccent => "unaccent",
        }
    }

    /// # Errors
    /// For the client: the options do not suit it.
    pub fn check(self, options: &[(String, String)]) -> Result<(), DatumError> {
        self.dictionary(options).map(drop)
    }

    fn dictionary(self, options: &[(String, String)]) -> Result<Dictionary, DatumError> {
        let options: Vec<(&str, &str)> = options.iter().map(|(name, value)| (&**name, &**value)).collect();
        Ok(match self {
            Template::Simple => Dictionary::simple(&options)?,
            Template::Snowball => Dictionary::snowball(&options)?,
            Template::Unaccent => Dictionary::unaccent(&options)?,
        })
    }
}

#[derive(Clone, Debug)]
pub enum Definition {
    /// Types of tokens with the OIDs of their dictionaries, in the order in which these are asked.
    Configuration(Vec<(Kind, u32)>),
    Dictionary(Template, Vec<(String, String)>),
}

/// An object that comes with the program.
pub struct Predefined {
    pub oid: u32,
    pub name: String,
    pub comment: Option<String>,
    pub definition: Definition,
}

/// A configuration with the OIDs of its dictionaries.
#[derive(Debug)]
pub(crate) struct Mapped {
    pub configuration: Configuration,
    pub mappings: Vec<(Kind, u32)>,
}

/// Objects that are ready for use, by their OIDs.
#[derive(Debug, Default)]
pub struct Objects {
    configurations: BTreeMap<u32, Mapped>,
    dictionaries: BTreeMap<u32, Dictionary>,
}

static PREDEFINED: LazyLock<Vec<Predefined>> = LazyLock::new(|| {
    let object = |oid, name: &str, comment: Option<&str>, definition| Predefined {
        oid,
        name: name.to_owned(),
        comment: comment.map(str::to_owned),
        definition,
    };
    let (simple, rules) = (SIMPLE_DICTIONARY, vec![("rules".to_owned(), "unaccent".to_owned())]);
    let lowers = Some("simple dictionary: just lower case and check for stopword");
    let mut all = vec![
        object(SIMPLE_CONFIGURATION, "simple", Some("simple configuration"), standard(simple, simple)),
        object(simple, "simple", lowers, Definition::Dictionary(Template::Simple, Vec::new())),
        object(UNACCENT_DICTIONARY, "unaccent", None, Definition::Dictionary(Template::Unaccent, rules)),
    ];
    all.extend(LANGUAGES.iter().flat_map(of_language));
    all
});

static READY: LazyLock<Objects> = LazyLock::new(|| {
    Objects::over(&Objects::default(), predefined().iter().map(|own| (own.oid, own.definition.clone())))
});

pub fn predefined() -> &'static [Predefined] {
    &PREDEFINED
}

/// Words go to these dictionaries, and other tokens to `simple`, except for spaces and markup.
fn standard(of_ascii: u32, of_others: u32) -> Definition {
    let dictionary = |kind| match kind {
        Kind::Blank | Kind::Tag | Kind::Protocol | Kind::Entity => None,
        Kind::AsciiWord | Kind::AsciiPart | Kind::AsciiCompound => Some((kind, of_ascii)),
        Kind::Word | Kind::Part | Kind::Compound => Some((kind, of_others)),
        _ => Some((kind, SIMPLE_DICTIONARY)),
    };
    Definition::Configuration(Kind::ALL.into_iter().filter_map(dictionary).collect())
}

fn of_language(language: &Language) -> [Predefined; 2] {
    let stemmer = |name| {
        FIRST_OF_LANGUAGES + 2 * LANGUAGES.iter().take_while(|other| other.name != name).count() as u32
    };
    let (name, oid) = (language.name, stemmer(language.name));
    let options = ["language"].into_iter().chain(language.has_stop_words().then_some("stopwords"));
    let options = options.map(|option| (option.to_owned(), name.to_owned())).collect();
    let of_ascii = if matches!(name, "russian" | "hindi") { stemmer("english") } else { oid };
    [
        Predefined {
            oid,
            name: format!("{name}_stem"),
            comment: Some(format!("snowball stemmer for {name} language")),
            definition: Definition::Dictionary(Template::Snowball, options),
        },
        Predefined {
            oid: oid + 1,
            name: name.to_owned(),
            comment: Some(format!("configuration for {name} language")),
            definition: standard(of_ascii, oid),
        },
    ]
}

impl Objects {
    /// A database's own objects. One whose definition does not hold is left out, so its use fails.
    pub fn new(definitions: impl IntoIterator<Item = (u32, Definition)>) -> Objects {
        Objects::over(&READY, definitions)
    }

    fn over(others: &Objects, definitions: impl IntoIterator<Item = (u32, Definition)>) -> Objects {
        let (mut objects, mut configurations) = (Objects::default(), Vec::new());
        for (oid, definition) in definitions {
            match definition {
                Definition::Configuration(mappings) => configurations.push((oid, mappings)),
                Definition::Dictionary(template, options) => {
                    objects.dictionaries.extend(template.dictionary(&options).map(|own| (oid, own)));
                }
            }
        }

        for (oid, mappings) in configurations {
            let mut configuration = Configuration::default();
            let is_whole = mappings.iter().all(|(kind, oid)| {
                let dictionary = objects.dictionaries.get(oid).or_else(|| others.dictionaries.get(oid));
                dictionary.map(|dictionary| configuration.map(*kind, *dictionary)).is_some()
            });
            objects.configurations.extend(is_whole.then_some((oid, Mapped { configuration, mappings })));
        }
        objects
    }
}

fn missing(kind: &str, oid: u32) -> DatumError {
    DatumError::UndefinedObject(format!(
        "text search {kind} with OID {oid} does not exist, or is computed for an index that does not name it"
    ))
}

pub(super) fn configuration(own: Option<&Objects>, oid: u32) -> Result<&Mapped, DatumError> {
    let found = READY.configurations.get(&oid).or_else(|| own?.configurations.get(&oid));
    found.ok_or_else(|| missing("configuration", oid))
}

pub(super) fn dictionary(own: Option<&Objects>, oid: u32) -> Result<&Dictionary, DatumError> {
    READY
        .dictionaries
        .get(&oid)
        .or_else(|| own?.dictionaries.get(&oid))
        .ok_or_else(|| missing("dictionary", oid))
}
