//! Full-text search as SQL sees it. The crate `text_search` does the work.

pub(crate) mod rows;
mod names;
pub(crate) mod values;
pub(super) mod ranks;
mod json_texts;
pub(crate) mod texts;
pub mod trigger;

pub use crate::catalog_types::search_objects::{
    Definition, Objects, PARSER, Predefined, Template, UNACCENT_DICTIONARY, predefined,
};
pub use names::{default_configuration, kind_name, predefined_named, undefined};
pub use text_search::Letters;
pub use text_search::parser::Kind as TokenType;

use crate::function::Volatility;
use crate::{Function, Operator, TypeId as T};

/// Whether it is a function of text search or of `pg_trgm` that asks the session for a setting.
pub(super) fn reads_setting(function: &Function) -> bool {
    let mut all = texts::FUNCTIONS.iter().chain(crate::extensions::pg_trgm::FUNCTIONS);
    function.volatility == Volatility::Stable && all.any(|own| own.oid == function.oid)
}

/// Whether it is a function of text search that reads `default_text_search_config`.
pub fn reads_default_configuration(function: &Function) -> bool {
    function.volatility == Volatility::Stable && texts::FUNCTIONS.iter().any(|own| own.oid == function.oid)
}

/// Whether the result of a function depends on the database's letters, so that it takes a further argument for those of ASCII.
pub fn takes_letters(function: &Function) -> bool {
    !function.args.is_empty() && texts::FUNCTIONS.iter().any(|own| own.oid == function.oid)
}

/// The function behind an operator whose result depends on the database's letters.
pub fn function_with_letters(operator: &Operator) -> Option<&'static Function> {
    let own = texts::OPERATORS.iter().find(|own| own.oid == operator.oid)?;
    texts::FUNCTIONS
        .iter()
        .find(|function| function.result == T::BOOL && function.args.last() == Some(&own.right))
}

/// As `reads_setting`, for an operator.
pub fn operator_reads_setting(operator: &Operator) -> bool {
    let mut all = texts::OPERATORS.iter().chain(crate::extensions::pg_trgm::OPERATORS);
    operator.volatility == Volatility::Stable && all.any(|own| own.oid == operator.oid)
}

impl T {
    /// Whether it is `regconfig` or `regdictionary`.
    pub fn names_search_object(self) -> bool {
        matches!(self, T::REGCONFIG | T::REGDICTIONARY)
    }
}
