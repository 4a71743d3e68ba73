//! Daitch-Mokotoff Soundex: codes of six digits for Slavic and Yiddish names. Some letters have two sounds, so a name may have several codes.
//!
//! Source: Gary Mokotoff, "Soundexing and Genealogy", 1997, with its coding chart.

use datum::{DatumError, budget};
use std::collections::BTreeMap;

const CODE_DIGITS: usize = 6;

/// The digits of a sound at the start of a name, before a vowel, and elsewhere.
type Sound = [&'static str; 3];

const fn always(digits: &'static str) -> Sound {
    [digits; 3]
}

/// Groups of letters with their sounds. Each of the lower-case letters stands for a letter with a mark: ą, ę and ţ.
const CHART: &[(&str, &[Sound])] = &[
    ("A E I O U", &[["0", "", ""]]),
    ("AI AJ AY EI EJ EY OI OJ OY UE UI UJ UY", &[["0", "1", ""]]),
    ("AU", &[["0", "7", ""]]),
    ("EU", &[["1", "1", ""]]),
    ("IA IE IO IU Y", &[["1", "", ""]]),
    ("J", &[["1", "", ""], always("4")]),
    ("a e", &[["", "", "6"], always("")]),
    ("D DT T TH", &[always("3")]),
    ("t", &[always("3"), always("4")]),
    ("CS CSZ CZ CZS DRS DRZ DS DSH DSZ DZ DZH DZS S SCH SH SZ Z ZH ZS ZSCH ZSH", &[always("4")]),
    ("TC TCH TRS TRZ TS TSCH TSH TSZ TTCH TTS TTSCH TTSZ TTZ TZ TZS", &[always("4")]),
    ("SC SCHTCH SCHTSCH SCHTSH SHCH SHTCH SHTSH STCH STRS STRZ STSCH STSH", &[["2", "4", "4"]]),
    ("SZCS SZCZ ZDZ ZDZH ZHDZH", &[["2", "4", "4"]]),
    ("SCHD SCHT SD SHD SHT ST SZD SZT ZD ZHD", &[["2", "43", "43"]]),
    ("G K KH Q", &[always("5")]),
    ("H", &[["5", "5", ""]]),
    ("C CH", &[always("5"), always("4")]),
    ("CK", &[always("5"), always("45")]),
    ("CHS KS X", &[["5", "54", "54"]]),
    ("M N", &[always("6")]),
    ("MN NM", &[always("66")]),
    ("B F FB P PF PH V W", &[always("7")]),
    ("L", &[always("8")]),
    ("R", &[always("9")]),
    ("RS RZ", &[always("94"), always("4")]),
];

/// The work of one search in `CHART`.
const CHART_STEPS: usize = 500;

/// The letters from U+00C0 to U+00FF without their accents.
const LATIN_1: &[u8; 64] = b"AAAAAAECEEEEIIIIDNOOOOO OUUUUYDSAAAAAAECEEEEIIIIDNOOOOO OUUUUYDY";

/// The letter of the chart for a character, if there is one.
fn letter(character: char) -> Option<char> {
    match character {
        'Ą' | 'ą' => Some('a'),
        'Ę' | 'ę' => Some('e'),
        'Ţ' | 'ţ' | 'Ț' | 'ț' => Some('t'),
        'À'..='ÿ' => Some(char::from(LATIN_1[character as usize - 0xc0])).filter(|own| *own != ' '),
        _ => character.is_ascii_alphabetic().then(|| character.to_ascii_uppercase()),
    }
}

/// Takes the longest group of letters that the chart has, and returns its sounds.
fn take_sounds(letters: &mut &str) -> Option<&'static [Sound]> {
    let groups = CHART.iter().flat_map(|&(groups, sounds)| groups.split(' ').map(move |own| (own, sounds)));
    let (group, sounds) =
        groups.filter(|(own, _)| letters.starts_with(*own)).max_by_key(|(own, _)| own.len())?;
    *letters = &letters[group.len()..];
    Some(sounds)
}

fn is_vowel(sound: &Sound) -> bool {
    matches!(sound[0], "0" | "1")
}

/// How the sounds of one group of letters have led to a code.
#[derive(Clone, Default)]
struct Arrivals {
    /// The last digit of the first such sound, and of the latest that differs from it. A silent sound has none.
    digits: Vec<Option<char>>,
    /// Whether they were coded as sounds before a vowel. Empty at the start of a name.
    precede_vowel: Vec<bool>,
}

/// An incomplete code, as of the last group of letters that has touched it.
#[derive(Default)]
struct Prefix {
    group: usize,
    before: Arrivals,
    now: Arrivals,
}

/// One sound of the group of letters at hand.
#[derive(Clone, Copy)]
struct Step {
    is_vowel: bool,
    /// `None` at the start of a name.
    precedes_vowel: Option<bool>,
}

/// The codes of a name so far. As in PostgreSQL, all pronunciations with the same digits go on as one.
#[derive(Default)]
struct Codes {
    /// The number of the group of letters at hand.
    group: usize,
    prefixes: BTreeMap<String, Prefix>,
    /// The prefixes at which this group has ended.
    open: Vec<String>,
    complete: Vec<String>,
}

impl Codes {
    fn prefix(&mut self, code: &str) -> &mut Prefix {
        let prefix = self.prefixes.entry(code.to_owned()).or_default();
        if prefix.group < self.group {
            prefix.before = std::mem::take(&mut prefix.now);
            prefix.group = self.group;
        }
        prefix
    }

    /// Appends the digits of a sound from the position `at` on. Its first digit does not repeat the last one of the previous sound.
    fn append(&mut self, code: &str, digits: &str, at: usize, step: Step) {
        let before = self.prefix(code).before.clone();
        // J is a vowel or a consonant, and the previous sound has chosen.
        if !before.precede_vowel.is_empty() && !before.precede_vowel.contains(&step.is_vowel) {
            return;
        }

        let digit = digits.chars().nth(at);
        let mut reached = Vec::new();
        if digit.is_none() || at == 0 && before.digits.contains(&digit) {
            reached.push(code.to_owned());
        }
        if let Some(added) = digit.filter(|_| at > 0 || before.digits != [digit]) {
            let longer = format!("{code}{added}");
            add_once(if longer.len() == CODE_DIGITS { &mut self.complete } else { &mut reached }, longer);
        }

        for (number, own) in reached.into_iter().enumerate() {
            let now = &mut self.prefix(&own).now;
            if let Some(precedes_vowel) = step.precedes_vowel {
                add_once(&mut now.precede_vowel, precedes_vowel);
            }
            if now.digits.first() != Some(&digit) {
                now.digits.truncate(1);
                now.digits.push(digit);
            }

            // PostgreSQL gives a second digit only to the first of two ways.
            if number == 0 && at + 1 < digits.len() {
                self.append(&own, digits, at + 1, step);
            } else {
                add_once(&mut self.open, own);
            }
        }
    }
}

/// The codes of a name, of which there are none if it has no letter.
pub(super) fn daitch_mokotoff(name: &str) -> Result<Vec<String>, DatumError> {
    budget::reserve(name.len())?;
    let letters: String = name.chars().filter_map(letter).collect();
    let mut rest = letters.as_str();
    let mut next = take_sounds(&mut rest);

    let mut codes = Codes { open: Vec::from_iter(next.map(|_| String::new())), ..Codes::default() };
    while let Some(sounds) = next.filter(|_| !codes.open.is_empty()) {
        budget::spend(CHART_STEPS + codes.open.len() * codes.open.len())?;
        next = take_sounds(&mut rest);
        let vowels: Vec<bool> = next.map_or(vec![false], |sounds| sounds.iter().map(is_vowel).collect());

        for code in std::mem::take(&mut codes.open) {
            for sound in sounds {
                for vowel in &vowels {
                    let precedes_vowel = (codes.group > 0).then_some(*vowel);
                    let step = Step { is_vowel: is_vowel(sound), precedes_vowel };
                    codes.append(&code, digits_of(sound, precedes_vowel), 0, step);
                }
            }
        }
        codes.group += 1;
    }

    let padded = codes.open.iter().map(|code| format!("{code:0<CODE_DIGITS$}"));
    Ok(codes.complete.into_iter().chain(padded).collect())
}

/// `precedes_vowel` is `None` at the start of a name.
fn digits_of(sound: &Sound, precedes_vowel: Option<bool>) -> &'static str {
    match precedes_vowel {
        None => sound[0],
        Some(true) => sound[1],
        Some(false) => sound[2],
    }
}

/// One way to pronounce the letters so far.
#[derive(Default, PartialEq)]
struct Reading {
    code: String,
    /// The last digit of the previous sound. The next sound does not repeat it.
    last: Option<char>,
    /// Whether the previous sound was coded as one before a vowel. `None` at the start.
    precedes_vowel: Option<bool>,
}

impl Reading {
    fn followed_by(&self, sound: &Sound, precedes_vowel: bool) -> Reading {
        let digits = digits_of(sound, self.precedes_vowel.map(|_| precedes_vowel));
        let added = self.last.and_then(|last| digits.strip_prefix(last)).unwrap_or(digits);
        Reading {
            code: self.code.chars().chain(added.chars()).take(CODE_DIGITS).collect(),
            last: digits.chars().last(),
            precedes_vowel: Some(precedes_vowel),
        }
    }
}

fn add_once<V: PartialEq>(list: &mut Vec<V>, item: V) {
    if !list.contains(&item) {
        list.push(item);
    }
}

/// The codes that release 0.10 gave, which kept all pronunciations apart. Older indexes hold them.
pub(super) fn codes_of_0_10(name: &str) -> Result<Vec<String>, DatumError> {
    budget::reserve(name.len())?;
    let letters: String = name.chars().filter_map(letter).collect();
    let mut rest = letters.as_str();
    let mut next = take_sounds(&mut rest);

    let (mut codes, mut readings) = (Vec::new(), Vec::from_iter(next.map(|_| Reading::default())));
    while let Some(sounds) = next.filter(|_| !readings.is_empty()) {
        budget::spend(CHART_STEPS + readings.len() * readings.len())?;
        next = take_sounds(&mut rest);
        let vowels: Vec<bool> = next.map_or(vec![false], |sounds| sounds.iter().map(is_vowel).collect());

        for reading in std::mem::take(&mut readings) {
            // J is a vowel or a consonant, and the previous sound has chosen.
            let fits = |sound: &&Sound| reading.precedes_vowel.is_none_or(|wanted| wanted == is_vowel(sound));
            for sound in sounds.iter().filter(fits) {
                for longer in vowels.iter().map(|precedes_vowel| reading.followed_by(sound, *precedes_vowel))
                {
                    if longer.code.len() == CODE_DIGITS {
                        add_once(&mut codes, longer.code);
                    } else {
                        add_once(&mut readings, longer);
                    }
                }
            }
        }
    }

    for reading in readings {
        add_once(&mut codes, format!("{:0<CODE_DIGITS$}", reading.code));
    }
    Ok(codes)
}
