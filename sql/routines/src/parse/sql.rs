//! The SQL within PL/pgSQL: where a piece ends, and the names in it that could mean variables.

use super::parser::Parser;
use super::tokens::dotted_name;
use crate::code::{Op, Reference, Shown, Site, SiteId, Source};
use crate::error::{Error, Result, SYNTAX_ERROR};
use planner::parse::Statement;
use planner::parse::lexer::{Tok, tokenize};
use std::collections::HashSet;
use std::ops::Range;

/// Makes a query of an expression.
const SELECT: &str = "SELECT ";

/// Some tokens of the body, by their numbers.
pub type Span = Range<usize>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Piece {
    Expression,
    Statement,
}

impl Parser<'_> {
    /// Takes tokens up to one of `ends` outside of parentheses, and stays before that. Errors name the first of them.
    pub fn span_until(&mut self, ends: &[&str], piece: Piece) -> Result<Span> {
        let (first, mut open) = (self.tokens.next, 0usize);
        let what = if piece == Piece::Expression { "expression" } else { "statement" };
        while open > 0 || !self.tokens.is_any(ends) {
            let is_over = self.tokens.is_at_end() || self.tokens.is(";");
            if self.tokens.is_any(&["(", "["]) {
                open += 1;
            } else if self.tokens.is_any(&[")", "]"]) || is_over && open > 0 {
                let closed = open.checked_sub(1).filter(|_| !is_over);
                open = closed.ok_or_else(|| self.tokens.wrong("mismatched parentheses"))?;
            } else if is_over {
                let message = format!("missing \"{}\" at end of SQL {what}", ends[0].to_uppercase());
                return Err(Error::new(SYNTAX_ERROR, message).at(self.tokens.at()));
            }
            self.tokens.skip(1);
        }

        match piece {
            _ if first < self.tokens.next => Ok(first..self.tokens.next),
            Piece::Expression => Err(self.tokens.wrong("missing expression")),
            Piece::Statement => Err(self.tokens.wrong("missing SQL statement")),
        }
    }

    /// An expression up to one of `ends`, which stays.
    pub fn expression(&mut self, ends: &[&str]) -> Result<SiteId> {
        let span = self.span_until(ends, Piece::Expression)?;
        self.expression_at(&span)
    }

    /// As `expression`, and emits its evaluation.
    pub fn push_expression(&mut self, ends: &[&str]) -> Result<()> {
        let site = self.expression(ends)?;
        self.emit(Op::Evaluate(site));
        Ok(())
    }

    pub fn expression_at(&mut self, span: &Span) -> Result<SiteId> {
        self.wrapped_expression(span, ["", ""])
    }

    /// An expression between two texts that the body does not have.
    pub fn wrapped_expression(&mut self, span: &Span, [before, after]: [&str; 2]) -> Result<SiteId> {
        let text = format!("{before}{}{after}", self.tokens.text_of(span));
        let shift = -(SELECT.len() as isize);
        let shown = Shown { text: text.as_str().into(), label: Some(Shown::EXPRESSION), shift };
        self.site(&format!("{SELECT}{text}"), self.shift_to(span) + shift - before.len() as isize, shown)
    }

    /// Lets errors show an expression as a part of its assignment.
    pub fn show_in_assignment(
        &mut self,
        site: SiteId,
        part: &Span,
        whole: &Span,
        text: &std::sync::Arc<str>,
    ) {
        let shift = self.shift_to(part) - self.shift_to(whole) - SELECT.len() as isize;
        self.code.sites[site].shown = Shown { text: text.clone(), label: Some(Shown::ASSIGNMENT), shift };
    }

    pub fn statement_at(&mut self, span: &Span) -> Result<SiteId> {
        let text = self.tokens.text_of(span);
        self.site(text, self.shift_to(span), Shown::statement(text.into()))
    }

    /// From a position in the text of a span to one in the body.
    pub fn shift_to(&self, span: &Span) -> isize {
        self.tokens.get(span.start).at as isize - 1
    }

    /// Parses one statement. `shift`: from a position in it to one in the body.
    pub fn site(&mut self, text: &str, shift: isize, shown: Shown) -> Result<SiteId> {
        let statements = planner::parse(text).map_err(|error| Error::from(error).shifted(shift))?;
        let Ok([statement]) = <[Statement; 1]>::try_from(statements) else {
            return Err(self.tokens.unexpected());
        };
        self.add_site(statement, shown)
    }

    pub fn add_site(&mut self, statement: Statement, shown: Shown) -> Result<SiteId> {
        datum::budget::poll()?;
        let references = self.references(&statement.text)?;
        let clause = statement.kind.open_current_of();
        let cursor = clause.and_then(|clause| self.scopes.variable(std::slice::from_ref(&clause.cursor)));
        self.code.sites.push(Site { statement, references, shown, cursor });
        Ok(self.code.sites.len() - 1)
    }

    /// A name that the binder never asks for, such as that of a table, costs a parameter and does no harm.
    fn references(&mut self, text: &str) -> Result<Vec<Reference>> {
        let tokens = tokenize(text)?;
        let (mut references, mut seen, mut next) = (Vec::new(), HashSet::new(), 0);
        while next < tokens.len() {
            let mut name = dotted_name(&tokens[next..]);
            // SQL reads `$1.f` as a field of the value of `$1`.
            if matches!(tokens[next].tok, Tok::Param(_)) {
                name.truncate(1);
            }
            next += (2 * name.len()).saturating_sub(1).max(1);

            if !name.is_empty() && seen.insert(name.clone()) {
                references.push(self.refer(&name));
            }
        }
        references.retain(|reference| !reference.meanings.is_empty());
        Ok(references)
    }

    /// What follows EXECUTE in a loop, an OPEN or a RETURN QUERY, up to `end`. Emits the evaluation of the text and the values.
    pub fn dynamic_source(&mut self, end: &str) -> Result<Source> {
        self.push_expression(&[end, "using"])?;
        let using = if self.tokens.eat("using") { self.push_list(&[end, ","])? } else { 0 };
        Ok(Source::Dynamic { using })
    }

    /// Expressions between commas, and their number. `ends` has the comma too.
    pub fn push_list(&mut self, ends: &[&str]) -> Result<usize> {
        let mut count = 0;
        loop {
            self.push_expression(ends)?;
            count += 1;
            if !self.tokens.eat(",") {
                return Ok(count);
            }
        }
    }

    /// A query or EXECUTE, up to a semicolon, which it takes.
    pub fn source(&mut self) -> Result<Source> {
        let source = if self.tokens.eat("execute") {
            self.dynamic_source(";")?
        } else {
            let span = self.span_until(&[";"], Piece::Statement)?;
            Source::Site(self.statement_at(&span)?)
        };
        self.tokens.expect(";")?;
        Ok(source)
    }

    /// Emits the removal of what `dynamic_source` has pushed.
    pub fn drop_source(&mut self, source: Source) {
        if let Source::Dynamic { using } = source {
            self.emit(Op::Drop(1 + using));
        }
    }
}
