//! The clauses SEARCH and CYCLE of a recursive WITH query.

use super::ast::{Expr, ExprKind};
use super::parser::Parser;
use crate::error::Result;

/// `SEARCH DEPTH FIRST BY columns SET sequence`
#[derive(Clone, Debug, PartialEq)]
pub struct Search {
    pub order: SearchOrder,
    pub columns: Vec<String>,
    pub sequence: String,
    pub at: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchOrder {
    DepthFirst,
    BreadthFirst,
}

/// `CYCLE columns SET mark TO marked DEFAULT unmarked USING path`
#[derive(Clone, Debug, PartialEq)]
pub struct Cycle {
    pub columns: Vec<String>,
    pub mark: String,
    pub marked: Expr,
    pub unmarked: Expr,
    pub path: String,
    pub at: usize,
}

impl super::ast::CommonTable {
    /// The columns that SEARCH and CYCLE put behind the query's own.
    pub fn added_columns(&self) -> Vec<&String> {
        let of_cycle = self.cycle.iter().flat_map(|cycle| [&cycle.mark, &cycle.path]);
        self.search.iter().map(|search| &search.sequence).chain(of_cycle).collect()
    }
}

impl Parser<'_> {
    pub(super) fn search_clause(&mut self) -> Result<Option<Search>> {
        let at = self.at();
        if !self.eat("search") {
            return Ok(None);
        }
        let order = if self.eat("depth") {
            SearchOrder::DepthFirst
        } else {
            self.expect("breadth")?;
            SearchOrder::BreadthFirst
        };
        self.expect_all(&["first", "by"])?;
        let columns = self.name_list()?;
        self.expect("set")?;
        Ok(Some(Search { order, columns, sequence: self.name()?, at }))
    }

    pub(super) fn cycle_clause(&mut self) -> Result<Option<Cycle>> {
        let at = self.at();
        if !self.eat("cycle") {
            return Ok(None);
        }
        let columns = self.name_list()?;
        self.expect("set")?;
        let mark = self.name()?;

        let (mut marked, mut unmarked) =
            (Expr::new(at, ExprKind::Bool(true)), Expr::new(at, ExprKind::Bool(false)));
        if self.eat("to") {
            marked = self.cycle_mark()?;
            self.expect("default")?;
            unmarked = self.cycle_mark()?;
        }
        self.expect("using")?;
        Ok(Some(Cycle { columns, mark, marked, unmarked, path: self.name()?, at }))
    }

    /// A literal, which may name its type.
    fn cycle_mark(&mut self) -> Result<Expr> {
        let first = self.pos;
        let value = self.restricted_expr()?;
        let literal = if let ExprKind::Cast { expr, .. } = &value.kind { &expr.kind } else { &value.kind };
        let is_literal = matches!(
            literal,
            ExprKind::Number(_)
                | ExprKind::String(_)
                | ExprKind::BitString(_)
                | ExprKind::Bool(_)
                | ExprKind::Null
        );
        if is_literal { Ok(value) } else { Err(self.unexpected_at(first)) }
    }
}
