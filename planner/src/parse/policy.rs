//! Policies in WebAssembly: the statements that keep modules, and the clauses of CREATE TABLE that use them.

use super::ast::{ExplainResidency, StatementKind};
use super::ddl::{AlterTable, Ddl, PolicyCall, PolicyCode, PolicySource};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use datum::{Datum, EvalContext, TypeId};

impl Parser<'_> {
    /// What follows `CREATE POLICY MODULE`.
    pub(super) fn create_policy_module(&mut self) -> Result<Ddl> {
        let if_not_exists = self.eat_if_not_exists();
        let name = self.name()?;
        Ok(Ddl::CreatePolicyModule { name, if_not_exists, source: self.policy_source()? })
    }
    /// What follows `ALTER POLICY MODULE`.
    pub(super) fn alter_policy_module(&mut self) -> Result<Ddl> {
        let name = self.name()?;
        if self.eat("reshard") {
            return self.reshard_module(name);
        }
        self.expect("replace")?;
        Ok(Ddl::ReplacePolicyModule { name, source: self.policy_source()?, pace: self.pace()? })
    }
    /// What follows `DROP POLICY MODULE`.
    pub(super) fn drop_policy_module(&mut self) -> Result<Ddl> {
        let if_exists = self.eat_if_exists();
        Ok(Ddl::DropPolicyModules { names: self.name_list()?, if_exists })
    }
    /// `FROM code [WITH ([setting = 'value', ...])]`
    fn policy_source(&mut self) -> Result<PolicySource> {
        self.expect("from")?;
        let code = if self.eat("builtin") {
            PolicyCode::Builtin(self.string()?)
        } else if let Tok::Param(number @ 1..) = *self.peek() {
            self.pos += 1;
            self.parameters = self.parameters.max(number);
            PolicyCode::Parameter(number as usize - 1)
        } else {
            let at = self.at();
            let text = self.string()?;
            let value = datum::text_format::input(TypeId::BYTEA.plain(), &text, &EvalContext::default());
            match value.map_err(|e| PlanError::from(e).at(at))? {
                Datum::Bytea(bytes) => PolicyCode::Bytes(bytes),
                _ => return Err(PlanError::not_supported("a module that is not bytea").at(at)),
            }
        };
        let settings = if self.eat("with") { Some(self.policy_settings()?) } else { None };
        Ok(PolicySource { code, settings })
    }
    fn policy_settings(&mut self) -> Result<Vec<(String, String)>> {
        if self.is_punct('(') && *self.peek_at(1) == Tok::Punct(')') {
            self.pos += 2;
            return Ok(Vec::new());
        }
        let settings = self.paren_list(Self::policy_setting)?;
        if let Some((name, _)) = settings.iter().enumerate().find_map(|(i, s)| {
            let again = settings[..i].iter().any(|before| before.0 == s.0);
            again.then_some(s)
        }) {
            let what = format!("setting \"{name}\" is given more than once");
            return Err(PlanError::new(PlanErrorKind::SyntaxError(what)));
        }
        Ok(settings)
    }
    /// Names are regions, too, which have hyphens: an identifier or a string.
    fn policy_setting(&mut self) -> Result<(String, String)> {
        let name = if let Tok::String(_) = self.peek() { self.string()? } else { self.label()? };
        self.eat_op("=");
        let is_negative = self.eat_op("-");
        match self.next() {
            Tok::Number(value) if is_negative => Ok((name, format!("-{value}"))),
            Tok::String(value) | Tok::Number(value) if !is_negative => Ok((name, value)),
            _ => Err(self.unexpected_at(self.pos - 1)),
        }
    }
    /// What ALTER TABLE does with policies, if it is that.
    pub(super) fn residency_action(&mut self) -> Result<Option<AlterTable>> {
        if self.eat_all(&["set", "residency"]) {
            let call = self.residency_call()?;
            let monitor = self.eat("mode") && {
                // A watched policy is never asked about reads, so it has no border.
                let monitor = !call.is_within_super_region && self.eat("monitor");
                if !monitor {
                    self.expect("enforce")?;
                }
                monitor
            };
            return Ok(Some(AlterTable::SetResidency { call, monitor }));
        }
        // A column may be called so.
        let ends = |t: &Tok| matches!(t, Tok::End | Tok::Punct(';' | ','));
        if self.are(&["drop", "residency"]) && (self.is_at(2, "cascade") || self.is_at(2, "restrict")) {
            return Ok(None);
        }
        if self.eat_all(&["drop", "residency"]) {
            let call = if ends(self.peek()) { None } else { Some(self.residency_call()?) };
            return Ok(Some(AlterTable::DropResidency(call)));
        }
        let is_of_shard_key = |verb| self.are(&[verb, "shard", "by"]);
        if self.are(&["shard", "by"]) || is_of_shard_key("set") || is_of_shard_key("drop") {
            return Err(self.reshard_beside_others());
        }
        Ok(None)
    }
    /// What follows `EXPLAIN RESIDENCY FOR`.
    pub(super) fn explain_residency(&mut self) -> Result<StatementKind> {
        let (at, module) = (self.at(), self.name()?);
        let columns =
            if self.is_punct('(') { self.paren_list(|p| Ok((p.at(), p.name()?)))? } else { Vec::new() };
        let columns = columns.into_iter().map(|(at, name)| (name, at)).collect();
        self.expect("on")?;
        self.eat("table");
        let table = self.object_name()?;
        Ok(StatementKind::ExplainResidency(Box::new(ExplainResidency { module, at, columns, table })))
    }
    /// `module(column, ...)`
    pub(super) fn policy_call(&mut self) -> Result<PolicyCall> {
        let at = self.at();
        let module = self.name()?;
        Ok(PolicyCall { module, columns: self.paren_names()?, at, is_within_super_region: false })
    }
    /// `module(column, ...) [WITHIN SUPER REGION]`
    pub(super) fn residency_call(&mut self) -> Result<PolicyCall> {
        let call = self.policy_call()?;
        Ok(PolicyCall { is_within_super_region: self.eat_all(&["within", "super", "region"]), ..call })
    }
}
