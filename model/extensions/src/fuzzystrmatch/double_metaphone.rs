//! Double Metaphone: a primary and an alternate code for the pronunciation of a name, which may come from one of several languages.
//!
//! Applications store these codes, so they equal PostgreSQL's for every text. For each letter, the first rule that matches applies.
//!
//! Source: Lawrence Philips, "The Double Metaphone Search Algorithm", C/C++ Users Journal 18 (6), 2000.

use super::cursor::Cursor;

const CODE_LENGTH_MAX: usize = 4;
const VOWELS: &str = "AEIOUY";
const FRONT_VOWELS: &str = "EIY";
const GERMANIC_PREFIXES: &[&str] = &["VAN ", "VON ", "SCH"];

/// Ç and Ñ in Latin-1. PostgreSQL also recognises these bytes where they begin other characters of UTF-8.
const C_CEDILLA: u8 = 0xC7;
const N_TILDE: u8 = 0xD1;

/// The primary and the alternate sounds of the letters at a position, and how many letters they account for.
type Step = (&'static str, &'static str, usize);

fn both(sounds: &'static str, letters: usize) -> Step {
    (sounds, sounds, letters)
}

/// The length of a step that also takes the next letter if that is one of `letters`.
fn absorbing(cursor: Cursor, letters: &str) -> usize {
    1 + usize::from(cursor.is(1, letters))
}

/// The language that the spelling of a whole name suggests.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    SlavoGermanic,
    Other,
}

impl Origin {
    fn of(text: &str) -> Origin {
        let has_cz = text.as_bytes().windows(2).any(|pair| pair.eq_ignore_ascii_case(b"CZ"));
        if has_cz || text.contains(['W', 'w', 'K', 'k']) { Origin::SlavoGermanic } else { Origin::Other }
    }
}

pub(super) struct Codes {
    pub primary: String,
    pub alternate: String,
}

pub(super) fn double_metaphone(text: &str) -> Codes {
    let (mut cursor, origin) = (Cursor::new(text, 0), Origin::of(text));
    let mut codes = Codes { primary: String::new(), alternate: String::new() };

    while cursor.remaining() > 0 && codes.primary.len().min(codes.alternate.len()) < CODE_LENGTH_MAX {
        let initial = if cursor.position == 0 { initial_step(cursor) } else { None };
        let (primary, alternate, letters) = initial.unwrap_or_else(|| step(cursor, origin));
        for (code, sounds) in [(&mut codes.primary, primary), (&mut codes.alternate, alternate)] {
            code.push_str(sounds);
            code.truncate(CODE_LENGTH_MAX);
        }
        cursor.position += letters;
    }
    codes
}

/// The rules for the first letter that take precedence over all others.
fn initial_step(cursor: Cursor) -> Option<Step> {
    Some(match cursor.letter(0) {
        _ if cursor.is(0, VOWELS) => both("A", 1),
        _ if cursor.has(0, &["GN", "KN", "PN", "PS", "WR"]) => both("", 1),
        b'C' if cursor.has(1, &["AESAR"]) => both("S", 2),
        b'G' if cursor.is(1, "H") => both(if cursor.is(2, "I") { "J" } else { "K" }, 2),
        b'G' if cursor.has(1, &["Y", "EB", "EI", "EL", "EP", "ER", "ES", "EY", "IB", "IE", "IL", "IN"]) => {
            ("K", "J", 2)
        }
        b'H' if cursor.is(1, VOWELS) => both("H", 2),
        b'J' if cursor.has(1, &["OSE "]) => both("H", 1),
        b'J' if !cursor.has(1, &["OSE"]) => ("J", "A", absorbing(cursor, "J")),
        b'S' if cursor.has(1, &["UGAR"]) => ("X", "S", 1),
        b'S' if cursor.is(1, "LMNW") => ("S", "X", 1),
        b'W' if cursor.has(1, &["ICZ", "ITZ"]) => ("ATS", "FFX", 4),
        b'W' if cursor.is(1, VOWELS) => ("A", "F", 1),
        b'W' if cursor.is(1, "H") => both("A", 1),
        b'X' => both("S", 1),
        _ => return None,
    })
}

fn step(cursor: Cursor, origin: Origin) -> Step {
    let is_last = cursor.remaining() == 1;

    match cursor.letter(0) {
        b'B' => both("P", absorbing(cursor, "B")),
        b'C' if cursor.is(1, "H") => letters_ch(cursor),
        b'C' => letter_c(cursor),
        C_CEDILLA => both("S", 1),
        b'D' if cursor.is(1, "G") && cursor.is(2, FRONT_VOWELS) => both("J", 3),
        b'D' if cursor.is(1, "G") => both("TK", 2),
        b'D' => both("T", absorbing(cursor, "DT")),
        b'F' => both("F", absorbing(cursor, "F")),
        b'G' if cursor.is(1, "H") => letters_gh(cursor),
        b'G' => letter_g(cursor, origin),
        b'H' if cursor.is(-1, VOWELS) && cursor.is(1, VOWELS) => both("H", 2),
        b'J' => letter_j(cursor, origin),
        b'K' => both("K", absorbing(cursor, "K")),
        b'L' if is_spanish_ll(cursor) => ("L", "", 2),
        b'L' => both("L", absorbing(cursor, "L")),
        b'M' if cursor.has(-1, &["UMBER"]) || cursor.has(-1, &["UMB"]) && cursor.remaining() == 2 => {
            both("M", 2)
        }
        b'M' => both("M", absorbing(cursor, "M")),
        b'N' => both("N", absorbing(cursor, "N")),
        N_TILDE => both("N", 1),
        b'P' if cursor.is(1, "H") => both("F", 2),
        b'P' => both("P", absorbing(cursor, "BP")),
        b'Q' => both("K", absorbing(cursor, "Q")),
        b'R' if is_last && origin == Origin::Other && is_french_ier(cursor) => ("", "R", 1),
        b'R' => both("R", absorbing(cursor, "R")),
        b'S' => letter_s(cursor, origin),
        b'T' => letter_t(cursor),
        b'V' => both("F", absorbing(cursor, "V")),
        b'W' => letter_w(cursor),
        b'X' if is_last && cursor.has(-2, &["AU", "OU"]) => both("", 1),
        b'X' => both("KS", absorbing(cursor, "CX")),
        b'Z' => letter_z(cursor, origin),
        _ => both("", 1),
    }
}

/// As in "Cabrillo".
fn is_spanish_ll(cursor: Cursor) -> bool {
    cursor.remaining() == 3 && cursor.has(-1, &["ILLA", "ILLO", "ALLE"])
        || cursor.has(-1, &["ALLE"]) && cursor.text_ends_with(&["A", "AS", "O", "OS"])
}

/// As in "Rogier", but not in "Hochmeier".
fn is_french_ier(cursor: Cursor) -> bool {
    cursor.has(-2, &["IE"]) && !cursor.has(-4, &["MA", "ME"])
}

fn letters_ch(cursor: Cursor) -> Step {
    let is_first = cursor.position == 0;
    let is_germanic_ach = cursor.position > 1
        && cursor.is(-1, "A")
        && !cursor.is(-2, VOWELS)
        && (!cursor.is(2, "EI") || cursor.has(-2, &["BACHER", "MACHER"]));
    let is_greek = is_first && cursor.has(2, &["ARAC", "ARIS", "EM", "OR", "YM"]) && !cursor.has(2, &["ORE"])
        || cursor.has(-2, &["ARCHIT", "ORCHES", "ORCHID"]);
    let precedes_consonant =
        cursor.is(2, "ST") || (is_first || cursor.is(-1, "AEOU")) && cursor.is(2, "BFHLMNRVW ");

    match (cursor.letter(2), cursor.letter(3)) {
        _ if is_germanic_ach => both("K", 2),
        (b'I', b'A') => both("K", 2),
        (b'A', b'E') if !is_first => ("K", "X", 2),
        _ if is_greek || precedes_consonant || cursor.text_starts_with(GERMANIC_PREFIXES) => both("K", 2),
        _ if is_first => both("X", 2),
        _ if cursor.text_starts_with(&["MC"]) => both("K", 2),
        _ => ("X", "K", 2),
    }
}

fn letter_c(cursor: Cursor) -> Step {
    let follows_initial = |letter| cursor.position == 1 && cursor.is(-1, letter);
    let is_soft_cc = cursor.is(2, "EHI") && !cursor.has(2, &["HU"]);

    match cursor.letter(1) {
        b'Z' if !cursor.has(-2, &["WI"]) => ("S", "X", 2),
        b'C' if cursor.has(2, &["IA"]) => both("X", 3),
        b'C' if follows_initial("M") => both("K", if cursor.is(2, "EI") { 1 } else { 2 }),
        b'C' if is_soft_cc && (follows_initial("A") || cursor.has(-1, &["UCCEE", "UCCES"])) => both("KS", 3),
        b'C' if is_soft_cc => both("X", 3),
        b'C' | b'G' | b'K' | b'Q' => both("K", 2),
        b'I' if cursor.is(2, "AEO") => ("S", "X", 2),
        b'E' | b'I' | b'Y' => both("S", 2),
        b' ' if cursor.is(2, "CGQ") => both("K", 3),
        _ => both("K", 1),
    }
}

fn letters_gh(cursor: Cursor) -> Step {
    let sounds = match cursor.letter(-1) {
        _ if !cursor.is(-1, VOWELS) => "K",
        _ if cursor.is(-2, "BDH") || cursor.is(-3, "BDH") || cursor.is(-4, "BH") => "",
        b'U' if cursor.is(-3, "CGLRT") => "F",
        b'I' => "",
        _ => "K",
    };
    both(sounds, 2)
}

fn letter_g(cursor: Cursor, origin: Origin) -> Step {
    let may_be_hard = cursor.has(1, &["ER", "Y"])
        && !cursor.text_starts_with(&["DANGER", "MANGER", "RANGER"])
        && !cursor.has(-1, &["E", "I", "OGY", "RGY"]);
    let may_be_soft = cursor.is(1, FRONT_VOWELS) || cursor.has(-1, &["AGGI", "OGGI"]);

    match (cursor.letter(1), origin) {
        (b'N', Origin::Other) if cursor.position == 1 && cursor.is(-1, VOWELS) => ("KN", "N", 2),
        (b'N', Origin::Other) if !cursor.has(2, &["EY"]) => ("N", "KN", 2),
        (b'N', _) => both("KN", 2),
        (b'L', Origin::Other) if cursor.is(2, "I") => ("KL", "L", 2),
        _ if may_be_hard => ("K", "J", 2),
        _ if !may_be_soft => both("K", absorbing(cursor, "G")),
        _ if cursor.has(1, &["ET"]) || cursor.text_starts_with(GERMANIC_PREFIXES) => both("K", 2),
        _ if cursor.has(1, &["IER "]) => both("J", 2),
        _ => ("J", "K", 2),
    }
}

fn letter_j(cursor: Cursor, origin: Origin) -> Step {
    match cursor.letter(1) {
        _ if cursor.text_starts_with(&["SAN "]) => both("H", 1),
        _ if cursor.has(1, &["OSE"]) => ("J", "H", 1),
        b'A' | b'O' if origin == Origin::Other && cursor.is(-1, VOWELS) => ("J", "H", 1),
        _ if cursor.remaining() == 1 => ("J", "", 1),
        _ if cursor.is(1, "BKLMNSTZ") || cursor.is(-1, "KLS") => both("", absorbing(cursor, "J")),
        _ => both("J", absorbing(cursor, "J")),
    }
}

fn letter_s(cursor: Cursor, origin: Origin) -> Step {
    match cursor.letter(1) {
        b'L' if cursor.is(-1, "IY") => both("", 1),
        b'H' if cursor.has(2, &["EIM", "OEK", "OLM", "OLZ"]) => both("S", 2),
        b'H' => both("X", 2),
        b'I' if cursor.is(2, "AO") => ("S", if origin == Origin::Other { "X" } else { "S" }, 3),
        b'Z' => ("S", "X", 2),
        b'C' if cursor.is(2, FRONT_VOWELS) => both("S", 3),
        b'C' if !cursor.is(2, "H") || cursor.has(3, &["ED", "EM", "OO", "UY"]) => both("SK", 3),
        b'C' if cursor.has(3, &["EN", "ER"]) => ("X", "SK", 3),
        b'C' if cursor.position == 0 && !cursor.is(3, VOWELS) && !cursor.is(3, "W") => ("X", "S", 3),
        b'C' => both("X", 3),
        _ if cursor.remaining() == 1 && cursor.has(-2, &["AI", "OI"]) => ("", "S", 1),
        _ => both("S", absorbing(cursor, "S")),
    }
}

fn letter_t(cursor: Cursor) -> Step {
    if cursor.has(1, &["CH", "IA", "ION"]) {
        both("X", 3)
    } else if !cursor.has(1, &["H", "TH"]) {
        both("T", absorbing(cursor, "DT"))
    } else if cursor.has(2, &["AM", "OM"]) || cursor.text_starts_with(GERMANIC_PREFIXES) {
        both("T", 2)
    } else {
        ("0", "T", 2)
    }
}

fn letter_w(cursor: Cursor) -> Step {
    let may_be_v = cursor.remaining() == 1 && cursor.is(-1, VOWELS)
        || cursor.has(-1, &["EWSKI", "EWSKY", "OWSKI", "OWSKY"])
        || cursor.text_starts_with(&["SCH"]);

    match cursor.letter(1) {
        b'R' => both("R", 2),
        _ if may_be_v => ("", "F", 1),
        b'I' if cursor.has(2, &["CZ", "TZ"]) => ("TS", "FX", 4),
        _ => both("", 1),
    }
}

fn letter_z(cursor: Cursor, origin: Origin) -> Step {
    let is_slavic = origin == Origin::SlavoGermanic && cursor.position > 0 && !cursor.is(-1, "T");

    match cursor.letter(1) {
        b'H' => both("J", 2),
        _ if is_slavic || cursor.has(1, &["ZA", "ZI", "ZO"]) => ("S", "TS", absorbing(cursor, "Z")),
        _ => both("S", absorbing(cursor, "Z")),
    }
}
