//! Soundex: the first letter of a name, and three digits for the consonants that follow it.

const CODE_LENGTH: usize = 4;

/// The digit of each letter from A to Z. Letters with a zero are left out of the code.
const DIGITS: &[u8; 26] = b"01230120022455012623010202";

/// A byte that is no letter stands for itself.
fn digit(byte: u8) -> u8 {
    if byte.is_ascii_alphabetic() { DIGITS[usize::from(byte.to_ascii_uppercase() - b'A')] } else { byte }
}

/// The code is empty if the text has no ASCII letter.
pub(super) fn soundex(text: &str) -> String {
    let name = text.trim_start_matches(|c: char| !c.is_ascii_alphabetic()).as_bytes();
    let Some(first) = name.first() else { return String::new() };

    let digits = name
        .windows(2)
        .filter(|pair| pair[1].is_ascii_alphabetic() && digit(pair[0]) != digit(pair[1]))
        .map(|pair| digit(pair[1]))
        .filter(|digit| *digit != b'0');
    let padded = [first.to_ascii_uppercase()].into_iter().chain(digits).chain(std::iter::repeat(b'0'));
    padded.take(CODE_LENGTH).map(char::from).collect()
}

/// The number of positions at which the codes of two texts agree.
pub(super) fn difference(a: &str, b: &str) -> i32 {
    let (a, b) = (soundex(a), soundex(b));
    (0..CODE_LENGTH).map(|at| i32::from(a.as_bytes().get(at) == b.as_bytes().get(at))).sum()
}
