//! CREATE, ALTER and DROP TRIGGER, and ENABLE and DISABLE TRIGGER as ALTER TABLE has them.

use super::ddl::{Ddl, ObjectName, TriggerSwitch, Triggers, WrittenExpr};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::foreign_key::Timing;
use catalog::trigger::{Enabled, Level, Moment, Operation};

/// A statement about one trigger.
#[derive(Clone, Debug)]
pub struct TriggerStatement {
    pub name: String,
    pub table: ObjectName,
    pub action: TriggerAction,
}

#[derive(Clone, Debug)]
pub enum TriggerAction {
    Create(Box<CreateTrigger>),
    Rename { to: String },
    Drop { if_exists: bool },
}

#[derive(Clone, Debug)]
pub struct CreateTrigger {
    pub or_replace: bool,
    pub moment: Moment,
    pub level: Level,
    pub operations: Vec<Operation>,
    /// UPDATE OF.
    pub columns: Vec<String>,
    pub constraint: Option<ConstraintClauses>,
    pub transitions: Vec<Transition>,
    pub condition: Option<WrittenExpr>,
    pub function: ObjectName,
    pub arguments: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct ConstraintClauses {
    pub from: Option<ObjectName>,
    pub timing: Timing,
}

/// An item of REFERENCING.
#[derive(Clone, Debug)]
pub struct Transition {
    pub is_new: bool,
    pub name: String,
}

fn statement(name: String, table: ObjectName, action: TriggerAction) -> Ddl {
    Ddl::Trigger(Box::new(TriggerStatement { name, table, action }))
}

impl Parser<'_> {
    /// What follows CREATE, if it is a trigger.
    pub(super) fn create_trigger(&mut self) -> Result<Option<Ddl>> {
        let (first, at) = (self.pos, self.at());
        let or_replace = self.eat_all(&["or", "replace"]);
        let is_constraint = self.eat("constraint");
        if !self.eat("trigger") {
            self.pos = first;
            return Ok(None);
        }
        if or_replace && is_constraint {
            return Err(PlanError::not_supported("CREATE OR REPLACE CONSTRAINT TRIGGER").at(at));
        }

        let name = self.name()?;
        let moment =
            if is_constraint { self.expect("after").map(|()| Moment::After)? } else { self.moment()? };
        let (operations, columns) = self.trigger_operations()?;
        self.expect("on")?;
        let table = self.object_name()?;

        let (constraint, transitions, level) = match is_constraint {
            true => (Some(self.constraint_clauses()?), Vec::new(), Level::Row),
            false => (None, self.transitions()?, self.trigger_level()?),
        };
        let condition = self.eat("when").then(|| self.parenthesized_condition()).transpose()?;
        let (function, arguments) = self.trigger_call()?;

        let create = CreateTrigger {
            or_replace,
            moment,
            level,
            operations,
            columns,
            constraint,
            transitions,
            condition,
            function,
            arguments,
        };
        Ok(Some(statement(name, table, TriggerAction::Create(Box::new(create)))))
    }

    pub(super) fn alter_trigger(&mut self) -> Result<Ddl> {
        let (name, table) = self.name_on_table()?;
        if self.are(&["depends", "on"]) || self.are(&["no", "depends", "on"]) {
            return Err(PlanError::not_supported("ALTER TRIGGER ... DEPENDS ON EXTENSION").at(self.at()));
        }
        self.expect_all(&["rename", "to"])?;
        Ok(statement(name, table, TriggerAction::Rename { to: self.name()? }))
    }

    pub(super) fn drop_trigger(&mut self) -> Result<Ddl> {
        let if_exists = self.eat_if_exists();
        let (name, table) = self.name_on_table()?;
        // Nothing depends on a trigger.
        self.cascade();
        Ok(statement(name, table, TriggerAction::Drop { if_exists }))
    }

    fn moment(&mut self) -> Result<Moment> {
        if self.eat("before") {
            return Ok(Moment::Before);
        }
        if self.eat("after") {
            return Ok(Moment::After);
        }
        self.expect_all(&["instead", "of"]).map(|()| Moment::InsteadOf)
    }

    /// The operations, and the columns of UPDATE OF.
    fn trigger_operations(&mut self) -> Result<(Vec<Operation>, Vec<String>)> {
        let (mut operations, mut columns) = (Vec::new(), Vec::new());
        loop {
            let named = |operation: &Operation| self.eat(&operation.keyword().to_ascii_lowercase());
            let Some(operation) = Operation::ALL.into_iter().find(named) else { return self.unexpected() };
            if operation == Operation::Update && self.eat("of") {
                columns = self.name_list()?;
            }

            if operations.contains(&operation) {
                let near = &self.tokens[self.pos.min(self.tokens.len() - 1)];
                let what = format!(
                    "duplicate trigger events specified at or near \"{}\"",
                    &self.text[near.start..near.end]
                );
                return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(near.at));
            }
            operations.push(operation);
            if !self.eat("or") {
                return Ok((operations, columns));
            }
        }
    }

    fn constraint_clauses(&mut self) -> Result<ConstraintClauses> {
        let from = self.eat("from").then(|| self.object_name()).transpose()?;
        let timing = self.timing_of("TRIGGER")?;
        self.expect_all(&["for", "each", "row"])?;
        Ok(ConstraintClauses { from, timing })
    }

    fn transitions(&mut self) -> Result<Vec<Transition>> {
        let mut transitions = Vec::new();
        let mut goes_on = self.eat("referencing");
        while goes_on {
            let is_new = self.eat("new");
            if !is_new {
                self.expect("old")?;
            }
            if self.is("row") {
                return Err(PlanError::not_supported("ROW variable naming in the REFERENCING clause")
                    .with_hint("Use OLD TABLE or NEW TABLE for naming transition tables."));
            }

            self.expect("table")?;
            self.eat("as");
            transitions.push(Transition { is_new, name: self.name()? });
            goes_on = self.is_any(&["new", "old"]);
        }
        Ok(transitions)
    }

    fn trigger_level(&mut self) -> Result<Level> {
        if !self.eat("for") {
            return Ok(Level::Statement);
        }
        self.eat("each");
        if self.eat("row") { Ok(Level::Row) } else { self.expect("statement").map(|()| Level::Statement) }
    }

    fn trigger_call(&mut self) -> Result<(ObjectName, Vec<String>)> {
        self.expect("execute")?;
        if !self.eat("procedure") {
            self.expect("function")?;
        }
        let function = self.object_name()?;

        self.expect_punct('(')?;
        let arguments =
            if self.is_punct(')') { Vec::new() } else { self.comma_list(Self::trigger_argument)? };
        self.expect_punct(')')?;
        Ok((function, arguments))
    }

    fn trigger_argument(&mut self) -> Result<String> {
        let text = match self.peek() {
            Tok::Number(digits) => digits.parse::<i32>().map_or_else(|_| digits.clone(), |n| n.to_string()),
            Tok::String(text) | Tok::Ident { name: text, .. } => text.clone(),
            _ => return self.unexpected(),
        };
        self.pos += 1;
        Ok(text)
    }

    /// The action of ALTER TABLE, if it is one of triggers.
    pub(super) fn trigger_switch(&mut self) -> Result<Option<TriggerSwitch>> {
        const PHRASES: [(&[&str], Enabled); 4] = [
            (&["enable", "trigger"], Enabled::Origin),
            (&["disable", "trigger"], Enabled::Never),
            (&["enable", "replica", "trigger"], Enabled::Replica),
            (&["enable", "always", "trigger"], Enabled::Always),
        ];
        let Some((_, enabled)) = PHRASES.into_iter().find(|(words, _)| self.eat_all(words)) else {
            return Ok(None);
        };

        let takes_many = matches!(enabled, Enabled::Origin | Enabled::Never);
        let triggers = if takes_many && self.eat("all") {
            Triggers::All
        } else if takes_many && self.eat("user") {
            Triggers::User
        } else {
            Triggers::Named(self.name()?)
        };
        Ok(Some(TriggerSwitch { enabled, triggers, is_inherited: false }))
    }
}
