//! The names and options of roles, ALTER ROLE and ALTER GROUP.

use super::ddl::{Ddl, RoleOptions};
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

/// The options that only CREATE ROLE has.
const OF_NEW_ROLES: [&str; 4] = ["in", "role", "admin", "sysid"];

fn syntax_error(what: String, at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::SyntaxError(what)).at(at)
}

/// The attribute that a word sets, or clears if it begins with `no`.
fn attribute<'a>(options: &'a mut RoleOptions, word: &str) -> Option<&'a mut Option<bool>> {
    Some(match word.strip_prefix("no").unwrap_or(word) {
        "login" => &mut options.login,
        "superuser" => &mut options.superuser,
        "createrole" => &mut options.create_role,
        "createdb" => &mut options.create_database,
        "inherit" => &mut options.inherit,
        "replication" => &mut options.replication,
        "bypassrls" => &mut options.bypass_rls,
        _ => return None,
    })
}

impl Parser<'_> {
    /// The name that a role is to get: none of the words that mean something else where a role may stand.
    pub(super) fn new_role(&mut self) -> Result<String> {
        let at = self.at();
        let name = self.role()?;
        if matches!(name.as_str(), "public" | "none" | "current_user" | "current_role" | "session_user") {
            return Err(PlanError::new(PlanErrorKind::ReservedRoleName(name)).at(at));
        }
        Ok(name)
    }

    /// What follows ALTER ROLE and ALTER USER.
    pub(super) fn alter_role(&mut self) -> Result<Ddl> {
        let name = if self.eat("all") { None } else { Some(self.role()?) };
        let database = if self.eat_all(&["in", "database"]) { Some(self.name()?) } else { None };
        if database.is_some() || self.is_any(&["set", "reset"]) {
            let (variable, value) = self.stored_setting()?;
            return Ok(Ddl::AlterRoleSet { name, database, variable, value });
        }

        let Some(name) = name else { return self.unexpected() };
        if self.eat_all(&["record", "declaration"]) {
            let text = if self.eat("null") { None } else { Some(self.string()?) };
            return Ok(Ddl::RecordDeclaration { role: name, text });
        }
        if self.eat_all(&["rename", "to"]) {
            return Ok(Ddl::RenameRole { name, to: self.new_role()? });
        }
        Ok(Ddl::AlterRole { name, options: self.role_options(&OF_NEW_ROLES)? })
    }

    /// What follows ALTER GROUP.
    pub(super) fn alter_group(&mut self) -> Result<Ddl> {
        let name = self.role()?;
        if self.eat_all(&["rename", "to"]) {
            return Ok(Ddl::RenameRole { name, to: self.new_role()? });
        }

        let mut options = RoleOptions::default();
        if self.eat_all(&["add", "user"]) {
            options.members = self.comma_list(Self::role)?;
        } else {
            self.expect_all(&["drop", "user"])?;
            options.former_members = self.comma_list(Self::role)?;
        }
        Ok(Ddl::AlterRole { name, options })
    }

    /// A list of options, in which those that begin with a word of `excluded` may not stand.
    pub(super) fn role_options(&mut self, excluded: &[&str]) -> Result<RoleOptions> {
        let mut options = RoleOptions::default();
        self.eat("with");
        while let Some(word) = self.word().map(str::to_string) {
            if excluded.contains(&word.as_str()) {
                return self.unexpected();
            }

            let at = self.at();
            self.pos += 1;
            if self.role_option(&mut options, &word, at)? {
                return Err(syntax_error("conflicting or redundant options".to_owned(), at));
            }
        }
        Ok(options)
    }

    /// Takes the rest of the option that begins with `word`, and says whether the list had it already.
    fn role_option(&mut self, options: &mut RoleOptions, word: &str, at: usize) -> Result<bool> {
        if let Some(value) = attribute(options, word) {
            return Ok(value.replace(!word.starts_with("no")).is_some());
        }

        let replace = |list: &mut Vec<String>, names: Vec<String>| !std::mem::replace(list, names).is_empty();
        Ok(match word {
            "connection" => {
                self.expect("limit")?;
                let limit = i32::try_from(self.integer()?).map_err(|_| self.unexpected_at(self.pos - 1))?;
                options.connection_limit.replace(limit).is_some()
            }
            "encrypted" => {
                self.expect("password")?;
                options.password.replace(Some(self.string()?)).is_some()
            }
            "password" => {
                let password = if self.eat("null") { None } else { Some(self.string()?) };
                options.password.replace(password).is_some()
            }
            "valid" => {
                self.expect("until")?;
                options.valid_until.replace(self.string()?).is_some()
            }
            "in" => {
                if !self.eat("role") {
                    self.expect("group")?;
                }
                replace(&mut options.in_roles, self.comma_list(Self::role)?)
            }
            "role" | "user" => replace(&mut options.members, self.comma_list(Self::role)?),
            "admin" => replace(&mut options.admins, self.comma_list(Self::role)?),
            "sysid" => self.integer().map(|_| false)?,
            _ => return Err(syntax_error(format!("unrecognized role option \"{word}\""), at)),
        })
    }
}
