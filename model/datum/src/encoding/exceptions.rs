//! The characters for which PostgreSQL's tables part from the WHATWG's.
//!
//! Each line of `exceptions.txt` has the name of an encoding, and pairs of bytes and a code point in hexadecimal. The sign between them
//! says in which direction a pair holds: `>` when reading, `<` when writing, `=` in both. Bytes without a code point mean nothing.

use encoding_rs::EUC_JP;
use std::collections::BTreeMap;
use std::sync::LazyLock;

#[derive(Default)]
pub(super) struct Exceptions {
    pub characters: BTreeMap<Vec<u8>, Option<char>>,
    pub bytes: BTreeMap<char, Vec<u8>>,
}

pub(super) fn of(encoding: &str) -> Option<&'static Exceptions> {
    static ALL: LazyLock<BTreeMap<&str, Exceptions>> = LazyLock::new(read);
    ALL.get(encoding)
}

fn read() -> BTreeMap<&'static str, Exceptions> {
    let mut all: BTreeMap<&str, Exceptions> = BTreeMap::new();
    for (name, pairs) in include_str!("exceptions.txt").lines().filter_map(|line| line.split_once(' ')) {
        let own = all.entry(name).or_default();
        for pair in pairs.split(' ') {
            let (bytes, code) = pair.split_once(['<', '=', '>']).expect("each pair has a sign");
            let bytes = hex::decode(bytes).expect("the bytes are hexadecimal");
            let character = u32::from_str_radix(code, 16).ok().and_then(char::from_u32);

            own.bytes.extend(character.filter(|_| !pair.contains('>')).map(|c| (c, bytes.clone())));
            if !pair.contains('<') {
                own.characters.insert(bytes, character);
            }
        }
    }
    all
}

/// The three bytes of a character of JIS X 0212 in EUC_JP. The WHATWG's table only reads these.
pub(super) fn of_jis_x_0212(character: char) -> Option<[u8; 3]> {
    static ALL: LazyLock<BTreeMap<char, [u8; 3]>> = LazyLock::new(|| {
        let codes = (0xA1..0xFF).flat_map(|row| (0xA1..0xFF).map(move |cell| [0x8F, row, cell]));
        let with_character = |bytes: [u8; 3]| {
            let character =
                EUC_JP.decode_without_bom_handling_and_without_replacement(&bytes)?.chars().next()?;
            Some((character, bytes))
        };
        codes.filter_map(with_character).collect()
    });
    ALL.get(&character).copied()
}
