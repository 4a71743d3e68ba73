//! Printed expressions, and where they need parentheses.

use datum::SqlType;
use datum::functions::string_any::quote_ident;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Parentheses {
    /// Around each operator and join, as a dump has them.
    Always,
    /// The pretty form, as psql shows it.
    WhereNeeded,
}

/// The outermost operator of an expression, the tightest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shape {
    Closed,
    Product,
    Sum,
    Operator,
    /// `x = ANY (...)`.
    Quantified,
    Not,
    And,
    Or,
}

pub(super) struct Text {
    pub sql: String,
    pub shape: Shape,
}

impl Text {
    pub fn closed(sql: String) -> Text {
        Text { sql, shape: Shape::Closed }
    }

    /// As an operand of an operator of that shape, on its left.
    pub fn within(self, outer: Shape) -> String {
        let stands_bare = match outer {
            Shape::Product | Shape::Sum => self.shape <= outer,
            Shape::Not => self.shape <= Shape::Operator,
            Shape::And | Shape::Or => self.shape <= outer && self.shape != Shape::Quantified,
            Shape::Closed | Shape::Operator | Shape::Quantified => self.shape == Shape::Closed,
        };
        if stands_bare { self.sql } else { format!("({})", self.sql) }
    }

    /// As an operand that may have no operator of its own.
    pub fn operand(self) -> String {
        self.within(Shape::Closed)
    }
}

impl Parentheses {
    pub(super) fn around(self, sql: String, shape: Shape) -> Text {
        match self {
            Parentheses::Always => Text::closed(format!("({sql})")),
            Parentheses::WhereNeeded => Text { sql, shape },
        }
    }

    pub(super) fn cast(self, value: Text, to: SqlType) -> Text {
        Text::closed(match self {
            Parentheses::Always => format!("({})::{to}", value.sql),
            Parentheses::WhereNeeded => format!("{}::{to}", value.operand()),
        })
    }
}

pub(super) fn line(indent: usize) -> String {
    format!("\n{:indent$}", "")
}

pub(super) fn names<'n>(names: impl IntoIterator<Item = &'n String>) -> String {
    names.into_iter().map(|name| quote_ident(name)).collect::<Vec<_>>().join(", ")
}

/// `name`, or else `name_1`, `name_2`, ..., whichever is free first.
pub(super) fn unused(name: &str, taken: &[String]) -> String {
    /// Leaves room for the number in a name of 63 bytes.
    const STEM_BYTES_MAX: usize = 56;

    let stem = &name[..name.floor_char_boundary(STEM_BYTES_MAX)];
    let mut candidates =
        std::iter::once(name.to_owned()).chain((1..=taken.len()).map(|n| format!("{stem}_{n}")));
    candidates.find(|candidate| !taken.contains(candidate)).expect("there is one more than are taken")
}
