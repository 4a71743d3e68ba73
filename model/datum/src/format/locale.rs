//! Which conversions follow `lc_monetary`, `lc_numeric` and `lc_time`.
//!
//! Only the signs, separators and names of C and English are known. Sessions may set any locale, because dumps and drivers do so without
//! needing it. A conversion that would follow another one fails, since `12,50` would silently become 1250.

use crate::{DatumError, EvalContext};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Category {
    Monetary,
    Numeric,
    Time,
}

impl Category {
    fn setting(self) -> &'static str {
        match self {
            Category::Monetary => "lc_monetary",
            Category::Numeric => "lc_numeric",
            Category::Time => "lc_time",
        }
    }
}

/// The locales whose conventions are known. Both write money, numbers and dates alike.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Locale {
    C,
    English,
}

/// The session's locale. Without a session it is C.
///
/// # Errors
/// `FeatureNotSupported`: its conventions are not known.
pub fn of_session(ctx: &EvalContext, category: Category) -> Result<Locale, DatumError> {
    let setting = category.setting();
    let name = ctx.session.as_ref().and_then(|session| session.setting(setting)).unwrap_or_default();
    match name.split('.').next().unwrap_or_default() {
        "" | "C" | "POSIX" => Ok(Locale::C),
        "en_US" | "en-US" | "English_United States" => Ok(Locale::English),
        "en_AU" | "en_CA" | "en_GB" | "en_IE" | "en_NZ" if category != Category::Monetary => {
            Ok(Locale::English)
        }
        _ => Err(DatumError::FeatureNotSupported(format!(
            "this conversion is not supported while {setting} is \"{name}\"; set it to \"C\" or \"en_US.UTF-8\""
        ))),
    }
}
