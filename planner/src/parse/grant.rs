//! GRANT and REVOKE.

use super::ddl::routine::RoutineWord;
use super::ddl::*;
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::descriptor::privilege;
use catalog::rights::MembershipOptions;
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
                privileges: privilege_bits(list)?,
                on,
                grantees,
                grant_option,
                granted_by,
            });
        }
        self.expect("to")?;
        let members = self.grantees()?;
        let mut options = MembershipOptions::default();
        if self.eat("with") {
            loop {
                let option = self.membership_option(&mut options)?;
                let is_on = self.eat("option") || self.eat("true");
                if !is_on {
                    self.expect("false")?;
                }
                *option = Some(is_on);
                if !self.eat_punct(',') {
                    break;
                }
            }
        }
        Ok(Ddl::GrantRole { roles: role_names(list)?, members, options, granted_by: self.granted_by()? })
    }

    /// Takes the name of a membership's option, and returns that field of `options`.
    fn membership_option<'o>(&mut self, options: &'o mut MembershipOptions) -> Result<&'o mut Option<bool>> {
        if self.eat("admin") {
            Ok(&mut options.admin)
        } else if self.eat("inherit") {
            Ok(&mut options.inherit)
        } else if self.eat("set") {
            Ok(&mut options.set)
        } else {
            self.unexpected()
        }
    }

    pub(super) fn revoke(&mut self) -> Result<Ddl> {
        let grant_option_for = self.eat_all(&["grant", "option", "for"]);
        let mut option = None;
        if !grant_option_for && self.is_at(1, "option") && self.is_at(2, "for") {
            let mut options = MembershipOptions::default();
            *self.membership_option(&mut options)? = Some(false);
            self.pos += 2;
            option = Some(options);
        }

        let list = self.privileges()?;
        if self.eat("on") {
            let on = self.grant_object()?;
            self.expect("from")?;
            let grantees = self.grantees()?;
            let granted_by = self.granted_by()?;
            let cascade = self.cascade();
            return Ok(Ddl::Revoke {
                privileges: privilege_bits(list)?,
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
        Ok(Ddl::RevokeRole { roles: role_names(list)?, members, option })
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
        let privileges = privilege_bits(list)?;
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
                "maintain" => privilege::MAINTAIN,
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
