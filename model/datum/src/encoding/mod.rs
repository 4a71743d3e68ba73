//! The encodings that clients may speak. All text inside is UTF-8.
//!
//! The tables are those of the WHATWG's standard, which lets one encoding stand for several of PostgreSQL's. `Table` and
//! `exceptions` say where they part.

pub mod binary;
mod exceptions;

use crate::DatumError;
use encoding_rs as web;

#[derive(Clone, Copy)]
enum Table {
    Utf8,
    /// A byte is the character of its number.
    Latin1,
    /// A part of ISO 8859, which has control characters from 0x80 to 0x9F where its Windows kin has others.
    Iso(&'static web::Encoding),
    /// A code page, in which a byte that has no character is no control character either.
    Page(&'static web::Encoding),
    /// All bytes of a character are from 0xA1 on, apart from the two shifts of EUC_JP.
    Euc(&'static web::Encoding),
    /// Later bytes of a character may look like ASCII.
    Mixed(&'static web::Encoding),
    Missing,
}

/// One of PostgreSQL's encodings, by its number there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(u8);

/// Name, other names in lower case and without punctuation, and table.
static ALL: [(&str, &str, Table); 42] = [
    ("SQL_ASCII", "", Table::Utf8),
    ("EUC_JP", "", Table::Euc(&web::EUC_JP_INIT)),
    ("EUC_CN", "", Table::Euc(&web::GBK_INIT)),
    ("EUC_KR", "", Table::Euc(&web::EUC_KR_INIT)),
    ("EUC_TW", "", Table::Missing),
    ("EUC_JIS_2004", "", Table::Missing),
    ("UTF8", "unicode", Table::Utf8),
    ("MULE_INTERNAL", "", Table::Missing),
    ("LATIN1", "iso88591", Table::Latin1),
    ("LATIN2", "iso88592", Table::Iso(&web::ISO_8859_2_INIT)),
    ("LATIN3", "iso88593", Table::Iso(&web::ISO_8859_3_INIT)),
    ("LATIN4", "iso88594", Table::Iso(&web::ISO_8859_4_INIT)),
    ("LATIN5", "iso88599", Table::Iso(&web::WINDOWS_1254_INIT)),
    ("LATIN6", "iso885910", Table::Iso(&web::ISO_8859_10_INIT)),
    ("LATIN7", "iso885913", Table::Iso(&web::ISO_8859_13_INIT)),
    ("LATIN8", "iso885914", Table::Iso(&web::ISO_8859_14_INIT)),
    ("LATIN9", "iso885915", Table::Iso(&web::ISO_8859_15_INIT)),
    ("LATIN10", "iso885916", Table::Iso(&web::ISO_8859_16_INIT)),
    ("WIN1256", "windows1256", Table::Page(&web::WINDOWS_1256_INIT)),
    ("WIN1258", "windows1258 abc tcvn tcvn5712 vscii", Table::Page(&web::WINDOWS_1258_INIT)),
    ("WIN866", "windows866 alt", Table::Page(&web::IBM866_INIT)),
    ("WIN874", "windows874", Table::Page(&web::WINDOWS_874_INIT)),
    ("KOI8R", "koi8", Table::Page(&web::KOI8_R_INIT)),
    ("WIN1251", "windows1251 win", Table::Page(&web::WINDOWS_1251_INIT)),
    ("WIN1252", "windows1252", Table::Page(&web::WINDOWS_1252_INIT)),
    ("ISO_8859_5", "", Table::Iso(&web::ISO_8859_5_INIT)),
    ("ISO_8859_6", "", Table::Iso(&web::ISO_8859_6_INIT)),
    ("ISO_8859_7", "", Table::Iso(&web::ISO_8859_7_INIT)),
    ("ISO_8859_8", "", Table::Iso(&web::ISO_8859_8_INIT)),
    ("WIN1250", "windows1250", Table::Page(&web::WINDOWS_1250_INIT)),
    ("WIN1253", "windows1253", Table::Page(&web::WINDOWS_1253_INIT)),
    ("WIN1254", "windows1254", Table::Page(&web::WINDOWS_1254_INIT)),
    ("WIN1255", "windows1255", Table::Page(&web::WINDOWS_1255_INIT)),
    ("WIN1257", "windows1257", Table::Page(&web::WINDOWS_1257_INIT)),
    ("KOI8U", "", Table::Page(&web::KOI8_U_INIT)),
    ("SJIS", "shiftjis mskanji win932 windows932", Table::Mixed(&web::SHIFT_JIS_INIT)),
    ("BIG5", "win950 windows950", Table::Mixed(&web::BIG5_INIT)),
    ("GBK", "win936 windows936", Table::Mixed(&web::GBK_INIT)),
    ("UHC", "win949 windows949", Table::Mixed(&web::EUC_KR_INIT)),
    ("GB18030", "", Table::Mixed(&web::GB18030_INIT)),
    ("JOHAB", "", Table::Missing),
    ("SHIFT_JIS_2004", "", Table::Missing),
];

fn shown(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("0x{byte:02x}")).collect::<Vec<_>>().join(" ")
}

fn untranslatable(bytes: &[u8], from: &str, to: &str) -> DatumError {
    DatumError::UntranslatableCharacter(format!(
        "character with byte sequence {} in encoding \"{from}\" has no equivalent in encoding \"{to}\"",
        shown(bytes)
    ))
}

impl Encoding {
    pub const UTF8: Encoding = Encoding(6);

    /// Case and punctuation do not count.
    pub fn named(name: &str) -> Option<Encoding> {
        let plain = |name: &str| {
            name.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase()
        };
        let name = plain(name);
        let at = ALL.iter().position(|(own, others, _)| {
            plain(own) == name || others.split_whitespace().any(|other| other == name)
        });
        at.map(|at| Encoding(at as u8))
    }

    pub fn numbered(number: i32) -> Option<Encoding> {
        u8::try_from(number).ok().filter(|number| usize::from(*number) < ALL.len()).map(Encoding)
    }

    pub fn number(self) -> i32 {
        self.0.into()
    }

    pub fn name(self) -> &'static str {
        ALL[usize::from(self.0)].0
    }

    fn table(self) -> Table {
        ALL[usize::from(self.0)].2
    }

    /// # Errors
    /// `FeatureNotSupported`: there is no table for it.
    pub fn supported(self) -> Result<Encoding, DatumError> {
        match self.table() {
            Table::Missing => {
                Err(DatumError::FeatureNotSupported(format!("encoding \"{}\" is not supported", self.name())))
            }
            _ => Ok(self),
        }
    }

    /// `None`: its text passes as it is. SQL_ASCII asks for that, and is checked as UTF-8.
    pub fn if_converted(self) -> Option<Encoding> {
        (!matches!(self.table(), Table::Utf8)).then_some(self)
    }

    /// The bytes of the character that begins a text which does not begin with ASCII.
    fn width(self, bytes: &[u8]) -> usize {
        match (self.table(), self.name(), bytes) {
            (_, "EUC_JP", [0x8F, ..]) => 3,
            (_, "SJIS", [0xA1..=0xDF, ..]) => 1,
            (_, "GB18030", [_, b'0'..=b'9', ..]) => 4,
            (Table::Euc(_) | Table::Mixed(_), ..) => 2,
            _ => 1,
        }
    }

    fn is_well_formed(self, character: &[u8]) -> bool {
        match (self.table(), character) {
            (Table::Euc(_), [first, rest @ ..]) => {
                let is_shift = self.name() == "EUC_JP" && matches!(*first, 0x8E | 0x8F);
                (is_shift || (0xA1..0xFF).contains(first))
                    && rest.iter().all(|byte| (0xA1..0xFF).contains(byte))
            }
            (Table::Mixed(_), [first, rest @ ..]) => {
                (0x81..0xFF).contains(first) && rest.iter().all(|byte| *byte >= b'0')
            }
            _ => true,
        }
    }

    fn invalid(self, bytes: &[u8]) -> DatumError {
        DatumError::CharacterNotInRepertoire(format!(
            "invalid byte sequence for encoding \"{}\": {}",
            self.name(),
            shown(bytes)
        ))
    }

    fn decode_one(self, character: &[u8], out: &mut String) -> Option<()> {
        if let Some(own) = exceptions::of(self.name()).and_then(|own| own.characters.get(character)) {
            return own.map(|own| out.push(own));
        }
        match (self.table(), character[0]) {
            (Table::Latin1, byte) | (Table::Iso(_), byte @ 0x80..=0x9F) => out.push(char::from(byte)),
            (Table::Iso(table) | Table::Page(table) | Table::Euc(table) | Table::Mixed(table), _) => {
                let text = table.decode_without_bom_handling_and_without_replacement(character)?;
                out.push_str(Some(&*text).filter(|text| !text.starts_with(char::is_control))?);
            }
            (Table::Utf8 | Table::Missing, _) => return None,
        }
        Some(())
    }

    /// Appends the whole characters that begin a text, and takes them off it. What is left begins a character, or is wrong.
    ///
    /// # Errors
    /// As `decode`.
    pub fn decode_start(self, bytes: &mut &[u8], out: &mut String) -> Result<(), DatumError> {
        while let [first, rest @ ..] = *bytes {
            if (1..0x80).contains(first) {
                out.push(char::from(*first));
                *bytes = rest;
                continue;
            }
            if *first == 0 {
                return Err(self.invalid(&[0]));
            }

            let Some((character, rest)) = bytes.split_at_checked(self.width(bytes)) else { break };
            if !self.is_well_formed(character) {
                return Err(self.invalid(character));
            }
            crate::budget::spend(character.len())?;
            self.decode_one(character, out).ok_or_else(|| untranslatable(character, self.name(), "UTF8"))?;
            *bytes = rest;
        }
        Ok(())
    }

    /// # Errors
    /// `CharacterNotInRepertoire`: the bytes are no text of this encoding. `UntranslatableCharacter`: Unicode lacks a character.
    pub fn decode(self, mut bytes: &[u8]) -> Result<String, DatumError> {
        if self.if_converted().is_none() {
            return crate::functions::encode::utf8(bytes);
        }
        let mut out = String::with_capacity(bytes.len());
        self.decode_start(&mut bytes, &mut out)?;
        if bytes.is_empty() { Ok(out) } else { Err(self.invalid(bytes)) }
    }

    fn encode_one(self, character: char, out: &mut Vec<u8>) -> Option<()> {
        if let Some(bytes) = exceptions::of(self.name()).and_then(|own| own.bytes.get(&character)) {
            out.extend_from_slice(bytes);
            return Some(());
        }
        let mut buffer = [0; 4];
        let text = &*character.encode_utf8(&mut buffer);
        match (self.table(), u8::try_from(character)) {
            (Table::Utf8, _) => out.extend_from_slice(text.as_bytes()),
            (Table::Latin1, Ok(byte)) | (Table::Iso(_), Ok(byte @ 0x80..=0x9F)) => out.push(byte),
            (Table::Iso(table) | Table::Page(table) | Table::Euc(table) | Table::Mixed(table), _) => {
                // The table also has near matches, and characters of kindred encodings.
                let (mut bytes, _, is_missing) = table.encode(text);
                if is_missing && self.name() == "EUC_JP" {
                    bytes = exceptions::of_jis_x_0212(character)?.to_vec().into();
                }
                self.decode(&bytes).ok().filter(|back| back == text)?;
                out.extend_from_slice(&bytes);
            }
            (Table::Latin1 | Table::Missing, _) => return None,
        }
        Some(())
    }

    /// # Errors
    /// `UntranslatableCharacter`.
    pub fn encode(self, text: &str) -> Result<Vec<u8>, DatumError> {
        let mut out = Vec::with_capacity(text.len());
        for character in text.chars() {
            if character.is_ascii() {
                out.push(character as u8);
                continue;
            }
            crate::budget::spend(character.len_utf8())?;
            if self.encode_one(character, &mut out).is_none() {
                return Err(untranslatable(character.to_string().as_bytes(), "UTF8", self.name()));
            }
        }
        Ok(out)
    }

    /// As `encode`, for bytes that are UTF-8.
    ///
    /// # Errors
    /// As `encode`.
    pub fn encode_bytes(self, text: &[u8]) -> Result<Vec<u8>, DatumError> {
        self.encode(&String::from_utf8_lossy(text))
    }

    /// For messages, which must get through: a character that the encoding lacks becomes a question mark.
    pub fn encode_lossily(self, text: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(text.len());
        for character in String::from_utf8_lossy(text).chars() {
            if character.is_ascii() || self.encode_one(character, &mut out).is_none() {
                out.push(if character.is_ascii() { character as u8 } else { b'?' });
            }
        }
        out
    }
}
