//! The types of tokens, by PostgreSQL's numbers and names.

macro_rules! kinds {
    ($($kind:ident $number:literal $alias:literal $description:literal;)*) => {
        /// Configurations store these numbers.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Kind {
            $($kind = $number,)*
        }

        impl Kind {
            pub const ALL: [Kind; 23] = [$(Kind::$kind,)*];

            /// The name that SQL uses.
            pub fn alias(self) -> &'static str {
                match self {
                    $(Kind::$kind => $alias,)*
                }
            }

            pub fn description(self) -> &'static str {
                match self {
                    $(Kind::$kind => $description,)*
                }
            }
        }
    };
}

kinds! {
    AsciiWord 1 "asciiword" "Word, all ASCII";
    Word 2 "word" "Word, all letters";
    NumWord 3 "numword" "Word, letters and digits";
    Email 4 "email" "Email address";
    Url 5 "url" "URL";
    Host 6 "host" "Host";
    Scientific 7 "sfloat" "Scientific notation";
    Version 8 "version" "Version number";
    NumPart 9 "hword_numpart" "Hyphenated word part, letters and digits";
    Part 10 "hword_part" "Hyphenated word part, all letters";
    AsciiPart 11 "hword_asciipart" "Hyphenated word part, all ASCII";
    Blank 12 "blank" "Space symbols";
    Tag 13 "tag" "XML tag";
    Protocol 14 "protocol" "Protocol head";
    NumCompound 15 "numhword" "Hyphenated word, letters and digits";
    AsciiCompound 16 "asciihword" "Hyphenated word, all ASCII";
    Compound 17 "hword" "Hyphenated word, all letters";
    UrlPath 18 "url_path" "URL path";
    File 19 "file" "File or path name";
    Decimal 20 "float" "Decimal notation";
    Signed 21 "int" "Signed integer";
    Unsigned 22 "uint" "Unsigned integer";
    Entity 23 "entity" "XML entity";
}

impl Kind {
    pub fn of_number(number: u32) -> Option<Kind> {
        Kind::ALL.into_iter().find(|kind| *kind as u32 == number)
    }

    pub fn named(alias: &str) -> Option<Kind> {
        Kind::ALL.into_iter().find(|kind| kind.alias() == alias)
    }

    /// Whether the next tokens repeat its text, in parts.
    pub(crate) fn is_repeated_in_parts(self) -> bool {
        matches!(self, Kind::Url | Kind::NumCompound | Kind::AsciiCompound | Kind::Compound)
    }
}
