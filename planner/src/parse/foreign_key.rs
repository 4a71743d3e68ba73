//! REFERENCES, the attributes of constraints, ALTER CONSTRAINT and SET CONSTRAINTS.

use super::ddl::{AlterTable, ConstraintChange, ConstraintMode, ForeignKeyDef, Session, TableConstraint};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::foreign_key::{Action, Timing};

/// What may follow a constraint.
struct Attributes {
    timing: Option<Timing>,
    is_enforced: Option<bool>,
    not_valid: bool,
    not_inherited: bool,
}

impl Parser<'_> {
    pub(super) fn references(
        &mut self,
        name: Option<String>,
        (columns, has_period): (Vec<String>, bool),
    ) -> Result<TableConstraint> {
        self.expect("references")?;
        let parent = self.object_name()?;
        let (parent_columns, parent_has_period) =
            if self.is_punct('(') { self.foreign_key_columns()? } else { (vec![], false) };
        let match_full = self.match_full()?;

        let (mut on_delete, mut on_update, mut delete_set_columns) = (None, None, vec![]);
        loop {
            let at = self.at();
            if on_delete.is_none() && self.eat_all(&["on", "delete"]) {
                let (action, columns) = self.referential_action()?;
                (on_delete, delete_set_columns) = (Some(action), columns);
            } else if on_update.is_none() && self.eat_all(&["on", "update"]) {
                let (action, columns) = self.referential_action()?;
                if !columns.is_empty() {
                    let what = format!(
                        "a column list with {} is only supported for ON DELETE actions",
                        action.sql()
                    );
                    return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)).at(at));
                }
                on_update = Some(action);
            } else {
                break;
            }
        }

        Ok(TableConstraint::ForeignKey(ForeignKeyDef {
            name,
            columns,
            parent,
            parent_columns,
            has_period,
            parent_has_period,
            match_full,
            on_delete: on_delete.unwrap_or_default(),
            on_update: on_update.unwrap_or_default(),
            delete_set_columns,
            timing: Timing::NotDeferrable,
            not_valid: false,
            not_enforced: false,
        }))
    }

    /// The columns of one side of a foreign key, and whether the last one says PERIOD. A column may be called `period` too.
    pub(super) fn foreign_key_columns(&mut self) -> Result<(Vec<String>, bool)> {
        self.expect_punct('(')?;
        let (mut columns, mut has_period) = (vec![self.name()?], false);
        while !has_period && self.eat_punct(',') {
            has_period = matches!(self.peek_at(1), Tok::Ident { .. }) && self.eat("period");
            columns.push(self.name()?);
        }
        self.expect_punct(')')?;
        Ok((columns, has_period))
    }

    fn match_full(&mut self) -> Result<bool> {
        let at = self.at();
        if !self.eat("match") || self.eat("simple") {
            return Ok(false);
        }
        if self.is("partial") {
            let what = "MATCH PARTIAL not yet implemented".to_owned();
            return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)).at(at));
        }
        self.expect("full").map(|()| true)
    }

    /// The action, and the columns that it lists.
    fn referential_action(&mut self) -> Result<(Action, Vec<String>)> {
        let actions = [
            (&["no", "action"][..], Action::NoAction),
            (&["restrict"], Action::Restrict),
            (&["cascade"], Action::Cascade),
            (&["set", "null"], Action::SetNull),
            (&["set", "default"], Action::SetDefault),
        ];
        let Some((_, action)) = actions.into_iter().find(|(words, _)| self.eat_all(words)) else {
            return self.unexpected();
        };
        let has_list = matches!(action, Action::SetNull | Action::SetDefault) && self.is_punct('(');
        Ok((action, if has_list { self.paren_names()? } else { vec![] }))
    }

    pub(super) fn constraint_attributes(
        &mut self,
        mut constraint: TableConstraint,
    ) -> Result<TableConstraint> {
        let at = self.at();
        let attributes = self.attributes()?;
        let given = attributes.timing.unwrap_or(Timing::NotDeferrable);
        let not_enforced = attributes.is_enforced == Some(false);
        let refuse = |kind: &str, mark: &str| Err(cannot_be_marked(kind, mark).at(at));

        match &mut constraint {
            TableConstraint::ForeignKey(_) if attributes.not_inherited => {
                return refuse("FOREIGN KEY", "NO INHERIT");
            }
            TableConstraint::ForeignKey(key) => {
                (key.timing, key.not_valid, key.not_enforced) = (given, attributes.not_valid, not_enforced)
            }
            TableConstraint::Check { .. } if given != Timing::NotDeferrable => {
                return refuse("CHECK", "DEFERRABLE");
            }
            TableConstraint::Check { not_valid, not_enforced: is_ignored, not_inherited, .. } => {
                (*not_valid, *is_ignored) = (attributes.not_valid || not_enforced, not_enforced);
                *not_inherited |= attributes.not_inherited;
            }
            _ if attributes.is_enforced.is_some() => {
                let what = "only CHECK and FOREIGN KEY constraints can be marked ENFORCED or NOT ENFORCED";
                return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what.to_owned())).at(at));
            }
            TableConstraint::NotNull(_) if given != Timing::NotDeferrable => {
                return refuse("NOT NULL", "DEFERRABLE");
            }
            TableConstraint::NotNull(def) => {
                (def.not_valid, def.not_inherited) = (attributes.not_valid, attributes.not_inherited)
            }
            TableConstraint::PrimaryKey { timing, .. }
            | TableConstraint::Unique { timing, .. }
            | TableConstraint::Exclude { timing, .. }
            | TableConstraint::UsingIndex { timing, .. } => *timing = given,
        }
        Ok(constraint)
    }

    fn attributes(&mut self) -> Result<Attributes> {
        let (mut deferrable, mut deferred, mut not_valid, mut not_inherited) = (None, None, false, false);
        let mut is_enforced = None;
        loop {
            let at = self.at();
            let syntax = |what: &str| Err(PlanError::new(PlanErrorKind::SyntaxError(what.to_owned())).at(at));
            let (property, value) = if self.eat("deferrable") {
                (&mut deferrable, true)
            } else if self.eat_all(&["not", "deferrable"]) {
                (&mut deferrable, false)
            } else if self.eat_all(&["initially", "deferred"]) {
                (&mut deferred, true)
            } else if self.eat_all(&["initially", "immediate"]) {
                (&mut deferred, false)
            } else if self.eat("enforced") {
                (&mut is_enforced, true)
            } else if self.eat_all(&["not", "enforced"]) {
                (&mut is_enforced, false)
            } else if self.eat_all(&["not", "valid"]) {
                not_valid = true;
                continue;
            } else if self.eat_all(&["no", "inherit"]) {
                not_inherited = true;
                continue;
            } else {
                break;
            };

            if property.replace(value) == Some(!value) {
                return syntax("conflicting constraint properties");
            }
            if (deferrable, deferred) == (Some(false), Some(true)) {
                return syntax("constraint declared INITIALLY DEFERRED must be DEFERRABLE");
            }
        }

        let timing = match (deferrable, deferred) {
            (None, None) => None,
            (_, Some(true)) => Some(Timing::InitiallyDeferred),
            (Some(true), _) => Some(Timing::InitiallyImmediate),
            _ => Some(Timing::NotDeferrable),
        };
        Ok(Attributes { timing, is_enforced, not_valid, not_inherited })
    }

    /// What follows ALTER CONSTRAINT.
    pub(super) fn alter_constraint(&mut self) -> Result<AlterTable> {
        let name = self.name()?;
        if self.eat("inherit") {
            let change = ConstraintChange { timing: None, is_enforced: None, is_inherited: Some(true) };
            return Ok(AlterTable::AlterConstraint { name, change });
        }

        let at = self.at();
        let Attributes { timing, is_enforced, not_valid, not_inherited } = self.attributes()?;
        if not_valid {
            return Err(cannot_be_marked("FOREIGN KEY", "NOT VALID").at(at));
        }
        // Without any attribute the constraint becomes NOT DEFERRABLE, as in PostgreSQL 15.
        let timing = timing.or((is_enforced.is_none() && !not_inherited).then_some(Timing::NotDeferrable));
        let change = ConstraintChange { timing, is_enforced, is_inherited: not_inherited.then_some(false) };
        Ok(AlterTable::AlterConstraint { name, change })
    }

    /// The attributes of a `kind` of constraint that can only be deferred.
    pub(super) fn timing_of(&mut self, kind: &str) -> Result<Timing> {
        let at = self.at();
        match self.attributes()? {
            Attributes { not_valid: true, .. } => Err(cannot_be_marked(kind, "NOT VALID").at(at)),
            Attributes { not_inherited: true, .. } => Err(cannot_be_marked(kind, "NO INHERIT").at(at)),
            Attributes { is_enforced: Some(false), .. } => Err(cannot_be_marked(kind, "NOT ENFORCED").at(at)),
            Attributes { timing, .. } => Ok(timing.unwrap_or(Timing::NotDeferrable)),
        }
    }

    /// What follows SET CONSTRAINTS.
    pub(super) fn set_constraints(&mut self) -> Result<Session> {
        let names = if self.eat("all") { None } else { Some(self.object_names()?) };
        if self.eat("deferred") {
            return Ok(Session::SetConstraints { names, mode: ConstraintMode::Deferred });
        }
        self.expect("immediate")?;
        Ok(Session::SetConstraints { names, mode: ConstraintMode::Immediate })
    }
}

fn cannot_be_marked(kind: &str, mark: &str) -> PlanError {
    PlanError::new(PlanErrorKind::FeatureNotSupported(format!("{kind} constraints cannot be marked {mark}")))
}
