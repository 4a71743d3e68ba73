//! GRANT and REVOKE.

use super::ddl::*;
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::descriptor::privilege;
use catalog::rights::defaults::DefaultsFor;

impl Parser<'_> {
    fn privileges(&mut self) -> Result<Vec<(String, Vec<String>, usize)>> {
        self.comma_list(|p| {
            let at = p.at();
            let word = match p.peek().clone() {
                Tok::Ident { name, .. } => name,
                _ => return p.unexpected(),
            };
            p.pos += 1;
            if word == "all" {
                p.eat("privileges");
            }
            let columns = if p.is_punct('(') { p.paren_names()? } else { vec![] };
            Ok((word, columns, at))
        })
    }
    pub(super) fn grant(&mut self) -> Result<Ddl> {
        let list = self.privileges()?;
        if self.eat("on") {
            let on = self.grant_object()?;
            self.expect("to")?;
            let grantees = self.grantees()?;
            let grant_option = self.eat_all(&["with", "grant", "option"]);
            return Ok(Ddl::Grant { privileges: privilege_bits(list)?, on, grantees, grant_option });
        }
        self.expect("to")?;
        let members = self.grantees()?;
        let admin_option = self.eat_all(&["with", "admin", "option"]);
        Ok(Ddl::GrantRole { roles: list.into_iter().map(|(w, ..)| w).collect(), members, admin_option })
    }
    pub(super) fn revoke(&mut self) -> Result<Ddl> {
        let grant_option_for = self.eat_all(&["grant", "option", "for"]);
        let admin_option_for = !grant_option_for && self.eat_all(&["admin", "option", "for"]);
        let list = self.privileges()?;
        if self.eat("on") {
            let on = self.grant_object()?;
            self.expect("from")?;
            let grantees = self.grantees()?;
            let cascade = self.cascade();
            return Ok(Ddl::Revoke {
                privileges: privilege_bits(list)?,
                on,
                grantees,
                grant_option_for,
                cascade,
            });
        }
        self.expect("from")?;
        let members = self.grantees()?;
        self.cascade();
        Ok(Ddl::RevokeRole { roles: list.into_iter().map(|(w, ..)| w).collect(), members, admin_option_for })
    }

    /// What follows ALTER DEFAULT PRIVILEGES.
    pub(super) fn alter_default_privileges(&mut self) -> Result<Ddl> {
        let (mut roles, mut schemas) = (Vec::new(), Vec::new());
        loop {
            if roles.is_empty() && (self.eat_all(&["for", "role"]) || self.eat_all(&["for", "user"])) {
                roles = self.comma_list(Self::role)?;
            } else if schemas.is_empty() && self.eat_all(&["in", "schema"]) {
                schemas = self.name_list()?;
            } else {
                break;
            }
        }

        let is_grant = self.eat("grant");
        if !is_grant {
            self.expect("revoke")?;
        }
        let mut grant_option = !is_grant && self.eat_all(&["grant", "option", "for"]);
        let privileges = privilege_bits(self.privileges()?)?;
        self.expect("on")?;
        let kind = match self.word() {
            Some("tables") => DefaultsFor::Tables,
            Some("sequences") => DefaultsFor::Sequences,
            Some("functions" | "routines") => DefaultsFor::Functions,
            Some("schemas") => DefaultsFor::Schemas,
            Some("types") => {
                return Err(PlanError::not_supported("ALTER DEFAULT PRIVILEGES ... ON TYPES").at(self.at()));
            }
            _ => return self.unexpected(),
        };
        self.pos += 1;

        self.expect(if is_grant { "to" } else { "from" })?;
        let grantees = self.grantees()?;
        if is_grant {
            grant_option = self.eat_all(&["with", "grant", "option"]);
        } else {
            self.cascade();
        }
        let alter =
            AlterDefaultPrivileges { roles, schemas, is_grant, grant_option, privileges, kind, grantees };
        Ok(Ddl::AlterDefaultPrivileges(alter))
    }

    fn grantees(&mut self) -> Result<Vec<String>> {
        let out = self.comma_list(|p| {
            p.eat("group");
            p.role()
        })?;
        if self.eat_all(&["granted", "by"]) {
            self.role()?;
        }
        Ok(out)
    }
    fn grant_object(&mut self) -> Result<GrantObject> {
        let at = self.at();
        if self.eat_all(&["all", "tables", "in", "schema"]) {
            return Ok(GrantObject::AllTablesInSchemas(self.name_list()?));
        }
        if self.eat_all(&["all", "sequences", "in", "schema"]) {
            return Ok(GrantObject::AllSequencesInSchemas(self.name_list()?));
        }
        if self.eat("sequence") {
            return Ok(GrantObject::Sequences(self.object_names()?));
        }
        if self.eat("database") {
            return Ok(GrantObject::Databases(self.name_list()?));
        }
        if self.eat("schema") {
            return Ok(GrantObject::Schemas(self.name_list()?));
        }
        if self.is_at(0, "large") && self.is_at(1, "object") {
            return Err(PlanError::not_supported("GRANT ON LARGE OBJECT").at(at));
        }
        if self.is_any(&[
            "all",
            "function",
            "procedure",
            "routine",
            "language",
            "type",
            "domain",
            "tablespace",
            "foreign",
            "parameter",
        ]) && !matches!(self.peek_at(1), Tok::Punct('.' | ',') | Tok::End)
            && !self.is_at(1, "to")
            && !self.is_at(1, "from")
        {
            return Err(PlanError::not_supported(format!(
                "GRANT ON {}",
                self.word().unwrap_or("").to_uppercase()
            ))
            .at(at));
        }
        self.eat("table");
        Ok(GrantObject::Tables(self.object_names()?))
    }
}

fn privilege_bits(list: Vec<(String, Vec<String>, usize)>) -> Result<Vec<Privilege>> {
    list.into_iter()
        .map(|(word, columns, at)| {
            let bits = match word.as_str() {
                "all" => u32::MAX,
                "select" => privilege::SELECT,
                "insert" => privilege::INSERT,
                "update" => privilege::UPDATE,
                "delete" => privilege::DELETE,
                "truncate" => privilege::TRUNCATE,
                "references" => privilege::REFERENCES,
                "trigger" => privilege::TRIGGER,
                "execute" => privilege::EXECUTE,
                "usage" => privilege::USAGE,
                "create" => privilege::CREATE,
                "temporary" | "temp" => privilege::TEMPORARY,
                "connect" => privilege::CONNECT,
                other => {
                    let what = format!("unrecognized privilege type \"{other}\"");
                    return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(at));
                }
            };
            Ok(Privilege { bits, columns })
        })
        .collect()
}
