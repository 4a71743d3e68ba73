//! The tree of a path.

use crate::DatumError;
use crate::format::parse::standard::Template;
use crate::jsonb::Jsonb;
use crate::pattern::engine::Engine;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// Arrays are unwrapped and wrapped as the path needs, and what a document lacks is no error.
    Lax,
    Strict,
}

/// Gives a sequence of items: each item of the primary passes through the steps.
pub(super) struct Expr {
    pub primary: Primary,
    pub steps: Vec<Step>,
}

pub(super) enum Primary {
    /// `$`
    Root,
    /// `@`
    Current,
    Last,
    Literal(Jsonb),
    Variable(String),
    /// `+` or `-`.
    Sign(Arithmetic, Box<Expr>),
    Arithmetic(Arithmetic, Box<[Expr; 2]>),
    /// True, false, or null for unknown.
    Predicate(Box<Predicate>),
}

pub(super) enum Step {
    Key(String),
    /// `.*`
    AnyKey,
    /// `[*]`
    AnyElement,
    /// `[a, b to c]`
    Elements(Vec<(Expr, Option<Expr>)>),
    /// `.**{first to last}`
    Descendants {
        first: u32,
        last: u32,
    },
    Filter(Predicate),
    Method(Method),
    /// With the precision and scale of `.decimal()`.
    Conversion(Conversion, Vec<i64>),
    /// With the precision of the seconds.
    Temporal(Temporal, Option<i64>),
    /// The template as it is written and as it is read. A bad one is an error only when it is used.
    Datetime(Option<(String, Result<Template, DatumError>)>),
}

/// The level `last` of `.**`.
pub(super) const LEVEL_LAST: u32 = u32::MAX;

pub(super) enum Predicate {
    And(Box<[Predicate; 2]>),
    Or(Box<[Predicate; 2]>),
    Not(Box<Predicate>),
    IsUnknown(Box<Predicate>),
    Exists(Expr),
    Compare(Comparison, Expr, Expr),
    StartsWith(Expr, Expr),
    /// `letters` are the flags as they print.
    LikeRegex {
        text: Expr,
        pattern: String,
        letters: String,
        engine: Engine,
    },
}

/// Declares an enum whose variants each have a spelling.
macro_rules! spelled {
    ($name:ident { $($variant:ident $text:literal)* }) => {
        #[derive(Clone, Copy, PartialEq, Eq)]
        pub(super) enum $name {
            $($variant,)*
        }

        impl $name {
            pub fn text(self) -> &'static str {
                match self {
                    $($name::$variant => $text,)*
                }
            }

            pub fn from_text(text: &str) -> Option<$name> {
                [$($name::$variant,)*].into_iter().find(|variant| variant.text().eq_ignore_ascii_case(text))
            }
        }
    };
}

spelled!(Arithmetic { Add "+" Subtract "-" Multiply "*" Divide "/" Remainder "%" });
spelled!(Comparison { Equal "==" NotEqual "!=" Less "<" LessEqual "<=" Greater ">" GreaterEqual ">=" });
spelled!(Method { Type "type" Size "size" Double "double" Ceiling "ceiling" Floor "floor" Abs "abs" KeyValue "keyvalue" });

spelled!(Conversion { Bigint "bigint" Boolean "boolean" Decimal "decimal" Integer "integer" Number "number" String "string" });
spelled!(Temporal { Date "date" Time "time" TimeTz "time_tz" Timestamp "timestamp" TimestampTz "timestamp_tz" });

impl From<Primary> for Expr {
    fn from(primary: Primary) -> Expr {
        Expr { primary, steps: Vec::new() }
    }
}

impl From<Predicate> for Expr {
    fn from(predicate: Predicate) -> Expr {
        Primary::Predicate(Box::new(predicate)).into()
    }
}

impl Expr {
    /// The literal that it consists of.
    pub fn as_literal(&self) -> Option<&Jsonb> {
        match &self.primary {
            Primary::Literal(value) if self.steps.is_empty() => Some(value),
            _ => None,
        }
    }

    /// The predicate that it consists of.
    pub fn as_predicate(&self) -> Option<&Predicate> {
        match &self.primary {
            Primary::Predicate(predicate) if self.steps.is_empty() => Some(predicate),
            _ => None,
        }
    }
}

impl Step {
    /// Whether lax mode applies it to the elements of an array, not to the array.
    pub fn unwraps_arrays(&self) -> bool {
        match self {
            Step::Key(_) | Step::AnyKey | Step::Filter(_) | Step::Datetime(_) => true,
            Step::Conversion(..) | Step::Temporal(..) => true,
            Step::Method(method) => !matches!(method, Method::Type | Method::Size),
            Step::AnyElement | Step::Elements(_) | Step::Descendants { .. } => false,
        }
    }
}
