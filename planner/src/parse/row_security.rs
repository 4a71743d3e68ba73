//! CREATE, ALTER and DROP POLICY, and the switches of row-level security in ALTER TABLE.

use super::ddl::{AlterTable, Ddl, ObjectName, WrittenExpr};
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::row_security::Command;

/// A statement about one row-security policy.
#[derive(Clone, Debug)]
pub struct RowPolicyStatement {
    pub name: String,
    pub table: ObjectName,
    pub action: RowPolicyAction,
}

#[derive(Clone, Debug)]
pub enum RowPolicyAction {
    Create { command: Command, is_restrictive: bool, clauses: Clauses },
    Alter(Clauses),
    Rename { to: String },
    Drop { if_exists: bool },
}

/// What CREATE POLICY and ALTER POLICY can both say.
#[derive(Clone, Debug)]
pub struct Clauses {
    /// Empty: there is no TO.
    pub roles: Vec<String>,
    pub using: Option<WrittenExpr>,
    pub check: Option<WrittenExpr>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowSecuritySwitch {
    Enable,
    Disable,
    Force,
    NoForce,
}

fn statement(name: String, table: ObjectName, action: RowPolicyAction) -> Ddl {
    Ddl::RowPolicy(Box::new(RowPolicyStatement { name, table, action }))
}

impl Parser<'_> {
    /// Takes POLICY, unless it begins POLICY MODULE. A row-security policy may be called `module`.
    pub(super) fn eat_row_policy(&mut self) -> bool {
        (!self.is_at(1, "module") || self.is_at(2, "on")) && self.eat("policy")
    }

    pub(super) fn name_on_table(&mut self) -> Result<(String, ObjectName)> {
        let name = self.name()?;
        self.expect("on")?;
        Ok((name, self.object_name()?))
    }

    pub(super) fn create_row_policy(&mut self) -> Result<Ddl> {
        let (name, table) = self.name_on_table()?;
        let is_restrictive = self.eat("as") && self.is_restrictive()?;
        let command = if self.eat("for") { self.policy_command()? } else { Command::All };
        let clauses = self.policy_clauses()?;
        Ok(statement(name, table, RowPolicyAction::Create { command, is_restrictive, clauses }))
    }

    pub(super) fn alter_row_policy(&mut self) -> Result<Ddl> {
        let (name, table) = self.name_on_table()?;
        let action = match self.eat_all(&["rename", "to"]) {
            true => RowPolicyAction::Rename { to: self.name()? },
            false => RowPolicyAction::Alter(self.policy_clauses()?),
        };
        Ok(statement(name, table, action))
    }

    pub(super) fn drop_row_policy(&mut self) -> Result<Ddl> {
        let if_exists = self.eat_if_exists();
        let (name, table) = self.name_on_table()?;
        // Nothing depends on a policy.
        self.cascade();
        Ok(statement(name, table, RowPolicyAction::Drop { if_exists }))
    }

    fn is_restrictive(&mut self) -> Result<bool> {
        let at = self.at();
        match self.name()?.as_str() {
            "permissive" => Ok(false),
            "restrictive" => Ok(true),
            other => {
                let what = format!("unrecognized row security option \"{other}\"");
                Err(PlanError::new(PlanErrorKind::SyntaxError(what))
                    .with_hint("Only PERMISSIVE or RESTRICTIVE policies are supported currently.")
                    .at(at))
            }
        }
    }

    fn policy_command(&mut self) -> Result<Command> {
        let all = [Command::All, Command::Select, Command::Insert, Command::Update, Command::Delete];
        match all.into_iter().find(|command| self.eat(&command.keyword().to_ascii_lowercase())) {
            Some(command) => Ok(command),
            None => self.unexpected(),
        }
    }

    fn policy_clauses(&mut self) -> Result<Clauses> {
        let roles = if self.eat("to") { self.comma_list(Self::role)? } else { Vec::new() };
        let using = self.eat("using").then(|| self.parenthesized_condition()).transpose()?;
        let check = self.eat_all(&["with", "check"]).then(|| self.parenthesized_condition()).transpose()?;
        Ok(Clauses { roles, using, check })
    }

    pub(super) fn parenthesized_condition(&mut self) -> Result<WrittenExpr> {
        self.expect_punct('(')?;
        let start = self.start();
        let expr = Box::new(self.expr()?);
        let sql = self.text_since(start);
        self.expect_punct(')')?;
        Ok(WrittenExpr { sql, expr })
    }

    /// The action of ALTER TABLE, if it is one of row-level security.
    pub(super) fn row_security_action(&mut self) -> Option<AlterTable> {
        const PHRASES: [(&[&str], RowSecuritySwitch); 4] = [
            (&["enable", "row", "level", "security"], RowSecuritySwitch::Enable),
            (&["disable", "row", "level", "security"], RowSecuritySwitch::Disable),
            (&["force", "row", "level", "security"], RowSecuritySwitch::Force),
            (&["no", "force", "row", "level", "security"], RowSecuritySwitch::NoForce),
        ];
        PHRASES
            .iter()
            .find(|(words, _)| self.eat_all(words))
            .map(|(_, switch)| AlterTable::RowSecurity(*switch))
    }
}
