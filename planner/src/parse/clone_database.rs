//! CREATE DATABASE with a template that has contents. The backup service runs it as a job, so it becomes a command of the session.

use super::ast::StatementKind;
use super::ddl::backup::{BackupStatement, CloneDatabase};
use super::ddl::{CreateDatabase, Ddl, Session};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

const EMPTY_TEMPLATES: [&str; 3] = ["template0", "template1", "default"];

/// Returns the statement for a parsed CREATE DATABASE, which begins at `at`.
pub(super) fn statement_of(mut create: Box<CreateDatabase>, at: usize) -> Result<StatementKind> {
    let Some(source) = create.template.take().filter(|name| !EMPTY_TEMPLATES.contains(&name.as_str())) else {
        if create.as_of.is_some() {
            let text = "AS OF SYSTEM TIME needs a TEMPLATE that names a database".to_owned();
            return Err(PlanError::new(PlanErrorKind::SyntaxError(text)).at(at));
        }
        return Ok(StatementKind::Ddl(Box::new(Ddl::CreateDatabase(create))));
    };

    let CreateDatabase { regions, locale, .. } = *create;
    let has_layout = regions.primary.is_some()
        || !regions.regions.is_empty()
        || regions.survival.is_some()
        || regions.restricted.is_some();
    if has_layout || create.isolation.is_some() {
        return Err(PlanError::not_supported("TEMPLATE together with regions or ISOLATION")
            .with_hint("A clone has those of its template. Change them afterwards with ALTER DATABASE.")
            .at(at));
    }

    let clone = CloneDatabase {
        name: create.name,
        if_not_exists: create.if_not_exists,
        source,
        owner: create.owner,
        encoding: create.encoding,
        lc_collate: locale.lc_collate.or_else(|| locale.locale.clone()),
        lc_ctype: locale.lc_ctype.or(locale.locale),
        icu_locale: locale.icu_locale,
        connection_limit: create.connection_limit,
        is_template: create.is_template,
        with_data: create.with_data,
    };
    let statement = Box::new(BackupStatement::Clone(Box::new(clone)));
    Ok(StatementKind::Session(Box::new(Session::Backup { statement, as_of: create.as_of })))
}

impl Parser<'_> {
    /// Reads the value after the word IS_TEMPLATE.
    pub(super) fn is_template_value(&mut self) -> Result<bool> {
        self.eat_op("=");
        let at = self.at();
        let value = match self.next() {
            Tok::Ident { name: text, .. } | Tok::String(text) | Tok::Number(text) => {
                text.to_ascii_lowercase()
            }
            _ => return Err(self.unexpected_at(self.pos - 1)),
        };
        match value.as_str() {
            "true" | "on" | "1" => Ok(true),
            "false" | "off" | "0" | "default" => Ok(false),
            _ => {
                let text = "is_template requires a Boolean value".to_owned();
                Err(PlanError::new(PlanErrorKind::SyntaxError(text)).at(at))
            }
        }
    }
}
