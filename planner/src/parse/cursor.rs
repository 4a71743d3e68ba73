//! What cursors add to the grammar: the ways to scroll, and WHERE CURRENT OF.

use super::ast::{Query, SetExpr, StatementKind, TableExpr};
use super::parser::Parser;
use crate::error::{PlanError, Result};

/// Whether a cursor can go back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scroll {
    #[default]
    Never,
    /// It does not say SCROLL, so it goes back only as long as it has read little.
    WhileSmall,
    Always,
}

impl Scroll {
    /// Of a cursor that says neither SCROLL nor NO SCROLL. PostgreSQL lets a scan or a sort go back, unless it locks rows.
    pub fn unsaid(query: &Query) -> Scroll {
        let is_scan = matches!(&query.body, SetExpr::Select(select)
            if matches!(select.from[..], [TableExpr::Table { .. } | TableExpr::Function { .. }]));
        let goes_back = query.locks.is_empty() && (is_scan || !query.order_by.is_empty());
        if goes_back { Scroll::WhileSmall } else { Scroll::Never }
    }
}

/// WHERE CURRENT OF.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CurrentOf {
    pub cursor: String,
    /// The ids and values (`datum::value_format`) of the columns that find the cursor's row. The session fills them in for each
    /// execution. Until then the statement can only be described. Empty: the row has been deleted.
    pub key: Option<Vec<(u32, Vec<u8>)>>,
}

impl StatementKind {
    /// The clause of an UPDATE or DELETE whose row the session has yet to fill in.
    pub fn open_current_of(&self) -> Option<&CurrentOf> {
        let clause = match self {
            StatementKind::Update(update) => &update.current_of,
            StatementKind::Delete(delete) => &delete.current_of,
            _ => return None,
        };
        clause.as_ref().filter(|clause| clause.key.is_none())
    }

    pub fn set_current_of(&mut self, clause: CurrentOf) {
        match self {
            StatementKind::Update(update) => update.current_of = Some(clause),
            StatementKind::Delete(delete) => delete.current_of = Some(clause),
            _ => {}
        }
    }
}

impl Parser<'_> {
    /// `[WHERE CURRENT OF cursor]`
    pub(super) fn current_of(&mut self) -> Result<Option<CurrentOf>> {
        let at = self.at();
        if !self.eat_all(&["where", "current", "of"]) {
            return Ok(None);
        }
        if self.queries > 0 {
            return Err(PlanError::not_supported("WHERE CURRENT OF in a WITH query").at(at));
        }
        Ok(Some(CurrentOf { cursor: self.name()?, key: None }))
    }
}
