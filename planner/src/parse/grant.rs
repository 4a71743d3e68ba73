//! GRANT and REVOKE.

use super::ddl::routine::RoutineWord;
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
            let granted_by = self.granted_by()?;
            return Ok(Ddl::Grant {
                privileges: privilege_bits(self.ignore_maintain(list))?,
                on,
                grantees,
                grant_option,
                granted_by,
            });
        }
        self.expect("to")?;
        let members = self.grantees()?;
        let admin_option = self.eat("with") && self.comma_list(Self::membership_option)?.contains(&true);
        Ok(Ddl::GrantRole { roles: role_names(list)?, members, admin_option, granted_by: self.granted_by()? })
    }

    /// Takes an option of a membership, and says whether it is ADMIN. Dumps of PostgreSQL 16 and later spell out what holds anyway.
    fn membership_option(&mut self) -> Result<bool> {
        let (at, is_admin) = (self.at(), self.is("admin"));
        if !self.is_any(&["admin", "inherit", "set"]) {
            return self.unexpected();
        }
        let option = self.label()?.to_uppercase();

        if self.eat("option") || self.eat("true") {
            return Ok(is_admin);
        }
        self.expect("false")?;
        if is_admin {
            return Ok(false);
        }
        Err(PlanError::not_supported(format!("a membership WITH {option} FALSE"))
            .at(at)
            .with_hint("A member can always SET ROLE. It inherits the privileges of all its roles, unless it is NOINHERIT."))
    }

    /// Leaves out MAINTAIN of PostgreSQL 17, which dumps list among the other privileges of a table.
    fn ignore_maintain(
        &mut self,
        mut list: Vec<(String, Vec<String>, usize)>,
    ) -> Vec<(String, Vec<String>, usize)> {
        if list.iter().any(|(word, ..)| word == "maintain") {
            list.retain(|(word, ..)| word != "maintain");
            self.warnings
                .push("privilege MAINTAIN is ignored: only a table's owner may maintain it".to_owned());
        }
        list
    }

    pub(super) fn revoke(&mut self) -> Result<Ddl> {
        let grant_option_for = self.eat_all(&["grant", "option", "for"]);
        let admin_option_for = !grant_option_for && self.eat_all(&["admin", "option", "for"]);
        let list = self.privileges()?;
        if self.eat("on") {
            let on = self.grant_object()?;
            self.expect("from")?;
            let grantees = self.grantees()?;
            let granted_by = self.granted_by()?;
            let cascade = self.cascade();
            return Ok(Ddl::Revoke {
                privileges: privilege_bits(self.ignore_maintain(list))?,
                on,
                grantees,
                grant_option_for,
                granted_by,
                cascade,
            });
        }
        self.expect("from")?;
        let members = self.grantees()?;
        // As in PostgreSQL 15, a membership goes whoever has granted it.
        self.granted_by()?;
        self.cascade();
        Ok(Ddl::RevokeRole { roles: role_names(list)?, members, admin_option_for })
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
        let list = self.privileges()?;
        let privileges = privilege_bits(self.ignore_maintain(list))?;
        self.expect("on")?;
        let kind = match self.word() {
            Some("tables") => DefaultsFor::Tables,
            Some("sequences") => DefaultsFor::Sequences,
            Some("functions" | "routines") => DefaultsFor::Functions,
            Some("schemas") => DefaultsFor::Schemas,
            Some("types") => DefaultsFor::Types,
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
        self.comma_list(|p| {
            p.eat("group");
            p.role()
        })
    }

    fn granted_by(&mut self) -> Result<Option<String>> {
        if self.eat_all(&["granted", "by"]) { self.role().map(Some) } else { Ok(None) }
    }

    /// Takes the word for a kind of object, unless it is the name of a table.
    fn eat_kind(&mut self, word: &str) -> bool {
        let is_table = matches!(self.peek_at(1), Tok::Punct('.' | ',') | Tok::End)
            || self.is_at(1, "to")
            || self.is_at(1, "from");
        !is_table && self.eat(word)
    }

    fn grant_object(&mut self) -> Result<GrantObject> {
        let at = self.at();
        if self.eat_all(&["all", "tables", "in", "schema"]) {
            return Ok(GrantObject::AllTablesInSchemas(self.name_list()?));
        }
        if self.eat_all(&["all", "sequences", "in", "schema"]) {
            return Ok(GrantObject::AllSequencesInSchemas(self.name_list()?));
        }
        for word in [RoutineWord::Function, RoutineWord::Procedure, RoutineWord::Routine] {
            if self.eat_all(&["all", &format!("{}s", word.noun()), "in", "schema"]) {
                return Ok(GrantObject::AllRoutinesInSchemas(word, self.name_list()?));
            }
            if self.eat_kind(word.noun()) {
                return Ok(GrantObject::Routines(self.comma_list(|p| p.routine_name(word))?));
            }
        }
        if self.eat_kind("type") {
            return Ok(GrantObject::Types(self.object_names()?));
        }
        if self.eat_kind("domain") {
            return Ok(GrantObject::Domains(self.object_names()?));
        }
        if self.eat_kind("language") {
            return Ok(GrantObject::Languages(self.name_list()?));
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
        for kind in ["tablespace", "foreign", "parameter"] {
            if self.eat_kind(kind) {
                return Err(PlanError::not_supported(format!("GRANT ON {}", kind.to_uppercase())).at(at));
            }
        }
        self.eat("table");
        Ok(GrantObject::Tables(self.object_names()?))
    }
}

fn role_names(list: Vec<(String, Vec<String>, usize)>) -> Result<Vec<String>> {
    if let Some((.., at)) = list.iter().find(|(_, columns, _)| !columns.is_empty()) {
        let what = "column names cannot be included in GRANT/REVOKE ROLE".to_owned();
        return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(*at));
    }
    Ok(list.into_iter().map(|(name, ..)| name).collect())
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
