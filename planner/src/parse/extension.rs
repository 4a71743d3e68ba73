//! CREATE, ALTER and DROP EXTENSION.

use super::ddl::Ddl;
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CreateExtension {
    pub name: String,
    pub if_not_exists: bool,
    pub schema: Option<String>,
    pub version: Option<String>,
    /// The extensions that it requires are created too.
    pub cascade: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AlterExtension {
    SetSchema(String),
    /// UPDATE [TO version].
    Update(Option<String>),
}

impl Parser<'_> {
    /// What follows CREATE EXTENSION.
    pub(super) fn create_extension(&mut self) -> Result<Ddl> {
        let if_not_exists = self.eat_if_not_exists();
        let mut create = CreateExtension { name: self.name()?, if_not_exists, ..Default::default() };
        self.eat("with");

        loop {
            let at = self.at();
            let is_repeated = if self.eat("schema") {
                create.schema.replace(self.name()?).is_some()
            } else if self.eat("version") {
                create.version.replace(self.extension_version()?).is_some()
            } else if self.eat("cascade") {
                std::mem::replace(&mut create.cascade, true)
            } else {
                return Ok(Ddl::CreateExtension(create));
            };
            if is_repeated {
                return Err(PlanError::new(PlanErrorKind::SyntaxError(
                    "conflicting or redundant options".into(),
                ))
                .at(at));
            }
        }
    }

    /// What follows ALTER EXTENSION.
    pub(super) fn alter_extension(&mut self) -> Result<Ddl> {
        let name = self.name()?;
        if self.is_any(&["add", "drop"]) {
            return Err(PlanError::not_supported("ALTER EXTENSION ... ADD or DROP").at(self.at()));
        }

        let action = if self.eat("update") {
            AlterExtension::Update(if self.eat("to") { Some(self.extension_version()?) } else { None })
        } else {
            self.expect_all(&["set", "schema"])?;
            AlterExtension::SetSchema(self.name()?)
        };
        Ok(Ddl::AlterExtension { name, action })
    }

    fn extension_version(&mut self) -> Result<String> {
        if matches!(self.peek(), Tok::String(_)) { self.string() } else { self.name() }
    }
}
