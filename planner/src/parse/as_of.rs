//! AS OF SYSTEM TIME: CockroachDB's clause, behind the tables of a SELECT and among the modes of a transaction.
//!
//! A statement reads at one time. Whoever says it says it at the top; below it may be repeated, in the same words.

use super::ast::{Expr, Statement, StatementKind};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

const CLAUSE: [&str; 4] = ["as", "of", "system", "time"];

/// A clause behind FROM.
pub struct ReadTime {
    expr: Expr,
    words: Vec<Tok>,
    /// Of how many queries around it; 0: of the statement's own.
    depth: usize,
    at: usize,
}

impl Statement {
    /// Of a statement inside another that cannot read at a time of its own.
    pub fn refuse_as_of(&self, outer: &str) -> Result<()> {
        match &self.as_of {
            None => Ok(()),
            Some(time) => {
                Err(PlanError::not_supported(format_args!("AS OF SYSTEM TIME in {outer}")).at(time.at))
            }
        }
    }
}

impl Parser<'_> {
    /// `AS OF` could also name an alias.
    pub fn is_as_of(&self) -> bool {
        self.are(&CLAUSE)
    }
    /// The time behind the words, if they are here.
    pub fn as_of(&mut self) -> Result<Option<Expr>> {
        if self.eat_all(&CLAUSE) { self.expr().map(Some) } else { Ok(None) }
    }
    /// After a FROM clause.
    pub fn read_time(&mut self) -> Result<()> {
        let (at, from) = (self.at(), self.pos);
        if let Some(expr) = self.as_of()? {
            let words = self.tokens[from..self.pos].iter().map(|t| t.tok.clone()).collect();
            self.read_times.push(ReadTime { expr, words, depth: self.queries, at });
        }
        Ok(())
    }
    /// The time that a whole statement reads at, which ends here.
    ///
    /// # Errors
    /// Only a part of it was to read the past, or several parts at several times.
    pub fn time_of_statement(&mut self, kind: &StatementKind) -> Result<Option<Expr>> {
        const HINT: &str = "BEGIN AS OF SYSTEM TIME makes all statements of a transaction read at one time.";
        let mut times = std::mem::take(&mut self.read_times);
        let Some(first) = times.first() else { return Ok(None) };
        let Some(top) = times.iter().position(|t| t.depth == 0) else {
            let what = "AS OF SYSTEM TIME stands in a part of the statement only";
            return Err(PlanError::new(PlanErrorKind::SyntaxError(what.into())).at(first.at).with_hint(HINT));
        };
        let copies_query = matches!(kind, StatementKind::Copy(copy) if copy.query().is_some());
        if !matches!(kind, StatementKind::Query(_)) && !copies_query {
            let what = "AS OF SYSTEM TIME in a statement that is not a query";
            return Err(PlanError::not_supported(what).at(first.at));
        }
        if let Some(other) = times.iter().find(|t| t.words != times[top].words) {
            let what = "reading at several times in one statement";
            return Err(PlanError::not_supported(what).at(other.at).with_hint(HINT));
        }
        Ok(Some(times.swap_remove(top).expr))
    }
}
