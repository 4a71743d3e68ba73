//! Reads the roles as SQL has them, and classifies the errors of statements about access.

use super::declaration::Declaration;
use crate::sql::{SqlProblem, explain, is_interruption};
use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;
use tokio_postgres::{Client, Error, GenericClient, error::SqlState};

const ROLES: &str = "select rolname, rolsuper, rolcanlogin, rolinherit, rolcreatedb, rolcreaterole, rolreplication, rolbypassrls,
    rolconnlimit, nullif(rolvaliduntil, 'infinity'), rolconfig from pg_roles";
const MEMBERS: &str = "select pg_get_userbyid(member), pg_get_userbyid(roleid) from pg_auth_members";
const DECLARATIONS: &str = "select role_name, declaration from meridian_catalog.declared_roles";

/// The keywords of the attributes that are either on or off, in the order of `Role::switches`.
pub const SWITCHES: [&str; 5] = ["INHERIT", "CREATEDB", "CREATEROLE", "REPLICATION", "BYPASSRLS"];

#[derive(Clone, Debug, Default)]
pub struct Role {
    pub is_superuser: bool,
    pub can_log_in: bool,
    pub switches: [bool; SWITCHES.len()],
    pub connection_limit: Option<i32>,
    pub valid_until: Option<SystemTime>,
    pub in_roles: BTreeSet<String>,
    /// By names in lower case.
    pub settings: BTreeMap<String, String>,
    pub declaration: Option<Declaration>,
}

#[derive(Debug, Default)]
pub struct Roles(pub BTreeMap<String, Role>);

impl Roles {
    /// Returns `None` if the routers are of a release without declarations.
    pub async fn read(admin: &Client) -> Result<Option<Roles>, Error> {
        let declarations = match admin.query(DECLARATIONS, &[]).await {
            Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => return Ok(None),
            other => other?,
        };

        let mut roles = BTreeMap::new();
        for row in admin.query(ROLES, &[]).await? {
            let role = Role {
                is_superuser: row.try_get(1)?,
                can_log_in: row.try_get(2)?,
                switches: [
                    row.try_get(3)?,
                    row.try_get(4)?,
                    row.try_get(5)?,
                    row.try_get(6)?,
                    row.try_get(7)?,
                ],
                connection_limit: Some(row.try_get(8)?).filter(|limit| *limit >= 0),
                valid_until: row.try_get(9)?,
                settings: settings(row.try_get(10)?),
                ..Default::default()
            };
            roles.insert(row.try_get::<_, String>(0)?, role);
        }
        for row in admin.query(MEMBERS, &[]).await? {
            if let Some(role) = roles.get_mut(row.try_get::<_, &str>(0)?) {
                role.in_roles.insert(row.try_get(1)?);
            }
        }
        for row in declarations {
            if let Some(role) = roles.get_mut(row.try_get::<_, &str>(0)?) {
                role.declaration = Declaration::parse(row.try_get(1)?);
            }
        }
        Ok(Some(Roles(roles)))
    }

    pub fn declared(&self) -> impl Iterator<Item = (&str, &Declaration)> {
        self.0.iter().filter_map(|(name, role)| Some((name.as_str(), role.declaration.as_ref()?)))
    }

    /// Returns a superuser that this role is, or can become through its memberships.
    pub fn superuser_behind<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        self.with_groups(name).into_iter().find(|name| self.0[*name].is_superuser)
    }

    /// Returns the role, and all roles that it is a member of, directly or not.
    pub fn with_groups<'a>(&'a self, name: &'a str) -> BTreeSet<&'a str> {
        let (mut open, mut seen) = (vec![name], BTreeSet::new());
        while let Some(name) = open.pop() {
            if let Some(role) = self.0.get(name).filter(|_| !seen.contains(name)) {
                seen.insert(name);
                open.extend(role.in_roles.iter().map(String::as_str));
            }
        }
        seen
    }
}

/// The settings that only a superuser may set, by names in lower case.
pub async fn privileged_settings(admin: &Client) -> Result<BTreeSet<String>, Error> {
    let rows = admin.query("select lower(name) from pg_settings where context = 'superuser'", &[]).await?;
    rows.iter().map(|row| row.try_get(0)).collect()
}

pub async fn settings_of(
    sql: &(impl GenericClient + Sync),
    role: &str,
) -> Result<BTreeMap<String, String>, Error> {
    let row = sql.query_one("select rolconfig from pg_roles where rolname = $1", &[&role]).await?;
    Ok(settings(row.try_get(0)?))
}

fn settings(config: Option<Vec<String>>) -> BTreeMap<String, String> {
    let pairs = config.iter().flatten().filter_map(|entry| entry.split_once('='));
    pairs.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect()
}

/// `Busy` passes by itself. `AccessWaits` stands for the version gate, or for a database that is being restored.
pub fn problem(error: Error) -> SqlProblem {
    let message = explain(&error);
    match error.code().map(|code| &code.code()[..2]) {
        _ if is_interruption(&error) => SqlProblem::Busy(message),
        Some("53" | "55") => SqlProblem::Refused { reason: "AccessWaits", message },
        _ => SqlProblem::Refused { reason: "SqlRefused", message },
    }
}
