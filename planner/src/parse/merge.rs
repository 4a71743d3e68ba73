//! MERGE, and the writes that WITH may hold.

use super::ast::{Assignment, Expr, Insert, Query, RowNames, SelectItem, SetExpr, TableExpr, With, Write};
use super::ddl::ObjectName;
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

#[derive(Clone, Debug, PartialEq)]
pub struct Merge {
    pub with: Option<With>,
    pub table: ObjectName,
    pub alias: Option<String>,
    pub source: TableExpr,
    pub on: Expr,
    pub clauses: Vec<WhenClause>,
    pub returning: Vec<SelectItem>,
    pub row_names: RowNames,
    pub at: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub struct WhenClause {
    pub kind: MatchKind,
    pub condition: Option<Expr>,
    pub action: MergeAction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MatchKind {
    Matched,
    /// `NOT MATCHED [BY TARGET]`
    OnlyInSource,
    /// `NOT MATCHED BY SOURCE`
    OnlyInTarget,
}

#[derive(Clone, Debug, PartialEq)]
pub enum MergeAction {
    /// Of one row of VALUES, over the source's row.
    Insert(Box<Insert>),
    Update(Vec<Assignment>),
    Delete,
    Nothing,
}

impl Parser<'_> {
    /// What stands in the parentheses of a common table expression.
    pub(super) fn query_or_write(&mut self) -> Result<Query> {
        self.queries += 1;
        let query = self.nested(|p| {
            let at = p.at();
            let with = p.with_clause()?;
            let write = match p.word() {
                Some("insert") => Write::Insert(Box::new(p.insert(with, at)?)),
                Some("update") => Write::Update(Box::new(p.update(with, at)?)),
                Some("delete") => Write::Delete(Box::new(p.delete(with, at)?)),
                Some("merge") => Write::Merge(Box::new(p.merge(with, at)?)),
                _ => return p.query_after_with(with, at),
            };
            Ok(Query::of(SetExpr::Write(write), at))
        });
        self.queries -= 1;
        query
    }

    pub(super) fn merge(&mut self, with: Option<With>, at: usize) -> Result<Merge> {
        if with.as_ref().is_some_and(|with| with.recursive) {
            let what = "WITH RECURSIVE is not supported for MERGE statement".to_string();
            return Err(PlanError::new(PlanErrorKind::SyntaxError(what)));
        }
        self.expect_all(&["merge", "into"])?;
        let table = self.table_name()?;
        let alias = self.target_alias()?;
        self.expect("using")?;
        let source = self.table_expr()?;
        self.expect("on")?;
        let on = self.expr()?;

        let mut clauses: Vec<WhenClause> = Vec::new();
        while clauses.is_empty() || self.is("when") {
            let clause = self.when_clause(&table)?;
            if clauses.iter().any(|c| c.kind == clause.kind && c.condition.is_none()) {
                let what = "unreachable WHEN clause specified after unconditional WHEN clause".to_string();
                return Err(PlanError::new(PlanErrorKind::SyntaxError(what)));
            }
            clauses.push(clause);
        }
        let (returning, row_names) = self.returning()?;
        Ok(Merge { with, table, alias, source, on, clauses, returning, row_names, at })
    }

    fn when_clause(&mut self, table: &ObjectName) -> Result<WhenClause> {
        self.expect("when")?;
        let is_matched = !self.eat("not");
        self.expect("matched")?;
        let kind = if is_matched {
            MatchKind::Matched
        } else if self.eat_all(&["by", "source"]) {
            MatchKind::OnlyInTarget
        } else {
            self.eat_all(&["by", "target"]);
            MatchKind::OnlyInSource
        };
        let condition = if self.eat("and") { Some(self.expr()?) } else { None };
        self.expect("then")?;

        let action = if self.eat_all(&["do", "nothing"]) {
            MergeAction::Nothing
        } else if kind == MatchKind::OnlyInSource {
            MergeAction::Insert(Box::new(self.merged_insert(table)?))
        } else if self.eat("delete") {
            MergeAction::Delete
        } else {
            self.expect_all(&["update", "set"])?;
            MergeAction::Update(self.assignments()?)
        };
        Ok(WhenClause { kind, condition, action })
    }

    fn merged_insert(&mut self, table: &ObjectName) -> Result<Insert> {
        let at = self.at();
        self.expect("insert")?;
        let mut insert = Insert::new(table.clone(), at);
        if self.eat_all(&["default", "values"]) {
            return Ok(insert);
        }

        if *self.peek() == Tok::Punct('(') {
            self.insert_targets(&mut insert)?;
        }
        insert.overriding = self.overriding()?;
        self.expect("values")?;
        insert.source = Some(Query::of(SetExpr::Values(vec![self.paren_list(Self::expr)?]), at));
        Ok(insert)
    }
}
