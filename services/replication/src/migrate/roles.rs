//! Copies the parts of a database that a schema dump omits: roles, and the database's owner and privileges.
//!
//! Roles belong to the whole cluster. So existing ones stay as they are, and no new one gets power over the cluster's other databases.

use super::error::Result;
use super::findings::{Findings, Severity};
use super::server::Server;
use super::users;
use crate::client::{Row, identifier, literal};
use std::collections::{BTreeMap, BTreeSet};

/// The bootstrap superuser and the role of the migration, unless a view or a routine runs with their privileges. They administer the
/// old server, as others do the cluster, so the application loses nothing with their attributes.
const ADMINISTRATORS: &str =
    "SELECT rolname FROM pg_roles WHERE (oid = 10 OR rolname = session_user) AND oid NOT IN (
    SELECT owner FROM (
        SELECT tableoid, oid, relowner FROM pg_class WHERE relkind IN ('v', 'm')
        UNION ALL SELECT tableoid, oid, proowner FROM pg_proc WHERE prosecdef) o (class, id, owner)
    WHERE id >= 16384 AND (class, id) NOT IN (SELECT classid, objid FROM pg_depend WHERE deptype = 'e'))";
/// The roles that the user has chosen at the target, whose passwords are thus meant to be the target's.
const CHOSEN: &str = "SELECT session_user::text
    UNION SELECT pg_get_userbyid(datdba)::text FROM pg_database WHERE datname = current_database()";
const EXISTING_PROBLEM: &str =
    "the target already has these roles, with other attributes, passwords or memberships";
const EXISTING_REMEDY: &str =
    "They are not changed, and get the privileges of the source's roles. Check that they are the same users.";

/// The roles that the target lacks.
pub(super) struct NewRoles {
    pub names: Vec<String>,
    /// They contain password verifiers, and must not be printed.
    pub statements: Vec<String>,
}

impl NewRoles {
    pub async fn read(source: &mut Server, target: &mut Server, findings: &mut Findings) -> Result<NewRoles> {
        let existing = read_roles(target).await?;
        let verifiers = users::read_verifiers(target).await?;
        let all = read_roles(source).await?;
        let administrators = source.texts(ADMINISTRATORS).await?;
        let chosen = target.texts(CHOSEN).await?;

        let mut roles = NewRoles { names: Vec::new(), statements: Vec::new() };
        for (name, row) in &all {
            let mut report = |blocker, problem: &str, remedy: &str| {
                let severity = if administrators.contains(name) {
                    Severity::Warning
                } else {
                    Severity::Acceptable(blocker)
                };
                findings.add(severity, problem, vec![name.clone()], remedy);
            };
            let verifier = row.get(1).filter(|verifier| verifier.starts_with("SCRAM-SHA-256$"));
            if let Some(other) = existing.get(name) {
                let has_other_password = verifier.is_some()
                    && verifier != verifiers.get(name).map(String::as_str)
                    && !chosen.contains(name);
                // A superuser needs no other attribute.
                let are_superusers = row.is_true(8) && other.is_true(8);
                if has_other_password
                    || (!are_superusers && (3..=10).any(|column| row.get(column) != other.get(column)))
                {
                    report("existing-roles", EXISTING_PROBLEM, EXISTING_REMEDY);
                }
                continue;
            }

            let mut create =
                format!("CREATE ROLE {} CONNECTION LIMIT {}", identifier(name), row.parse::<i32>(3)?);
            for (column, option) in [(4, " LOGIN"), (5, " NOINHERIT"), (6, " CREATEDB"), (7, " BYPASSRLS")] {
                create.extend(row.is_true(column).then_some(option));
            }
            create.extend(row.get(2).map(|time| format!(" VALID UNTIL {}", literal(time))));
            match verifier {
                Some(verifier) => create += &format!(" PASSWORD {}", literal(verifier)),
                None if row.is_true(4) => report(
                    "role-passwords",
                    "roles with an MD5, missing or unreadable password cannot log in at the target",
                    "Give them SCRAM passwords at the source. Or accept this, and run ALTER ROLE ... PASSWORD at the target.",
                ),
                None => {}
            }
            if (8..=10).any(|column| row.is_true(column)) {
                report(
                    "role-attributes",
                    "SUPERUSER, CREATEROLE and REPLICATION are not copied",
                    "After `start`, run ALTER ROLE at the target where they are needed.",
                );
            }
            roles.names.push(name.clone());
            roles.statements.push(create);
        }
        roles.add_memberships(source, target, &all, &administrators, findings).await?;
        Ok(roles)
    }

    async fn add_memberships(
        &mut self,
        source: &mut Server,
        target: &mut Server,
        all: &BTreeMap<String, Row>,
        administrators: &[String],
        findings: &mut Findings,
    ) -> Result<()> {
        let mut present = BTreeSet::new();
        for row in
            target.run("SELECT pg_get_userbyid(roleid), pg_get_userbyid(member) FROM pg_auth_members").await?
        {
            present.insert((row.text(0)?.to_owned(), row.text(1)?.to_owned()));
        }

        // Since PostgreSQL 16, a membership has the options INHERIT and SET, and a row for each grantor.
        let sql = "SELECT pg_get_userbyid(roleid), rolname, bool_or(admin_option),
                bool_or(coalesce((to_jsonb(m) ->> 'inherit_option')::bool, rolinherit)),
                bool_or(coalesce((to_jsonb(m) ->> 'set_option')::bool, true))
            FROM pg_auth_members m JOIN pg_roles r ON r.oid = m.member GROUP BY 1, 2 ORDER BY 1, 2";
        for row in source.run(sql).await? {
            let (group, member) = (row.text(0)?.to_owned(), row.text(1)?.to_owned());
            let [admin, inherit, set] = [2, 3, 4].map(|column| row.is_true(column));
            if self.names.contains(&group) {
                let options = format!("ADMIN {admin}, INHERIT {inherit}, SET {set}");
                self.statements.push(format!(
                    "GRANT {} TO {} WITH {options}",
                    identifier(&group),
                    identifier(&member)
                ));
            } else if !present.remove(&(group.clone(), member.clone())) && all.contains_key(&member) {
                findings.add(
                    if administrators.contains(&member) {
                        Severity::Warning
                    } else {
                        Severity::Acceptable("role-memberships")
                    },
                    "memberships in the target's existing roles are not copied",
                    vec![format!("{member} in {group}")],
                    "After `start`, run GRANT at the target where they are needed.",
                );
            }
        }

        // A membership that only the target has gives somebody more privileges in this database.
        let widened: BTreeSet<String> = present
            .into_iter()
            .map(|(group, member)| if group.starts_with("pg_") { member } else { group })
            .filter(|role| all.contains_key(role) && !administrators.contains(role))
            .collect();
        findings.add(
            Severity::Acceptable("existing-roles"),
            EXISTING_PROBLEM,
            widened.into_iter().collect(),
            EXISTING_REMEDY,
        );
        Ok(())
    }

    /// Creates the roles in the target's open transaction.
    pub async fn create(&self, target: &mut Server) -> Result<()> {
        for sql in &self.statements {
            target.run(sql).await?;
        }
        Ok(())
    }
}

/// Returns the roles that are not predefined, by their names.
async fn read_roles(server: &mut Server) -> Result<BTreeMap<String, Row>> {
    let sees_passwords = server.is_true("SELECT has_table_privilege('pg_authid', 'SELECT')").await?;
    let sql = format!(
        "SELECT rolname, rolpassword, rolvaliduntil, rolconnlimit, rolcanlogin, NOT rolinherit, rolcreatedb, rolbypassrls,
            rolsuper, rolcreaterole, rolreplication FROM {} WHERE rolname !~ '^pg_'",
        if sees_passwords { "pg_authid" } else { "pg_roles" }
    );
    server.run(&sql).await?.into_iter().map(|row| Ok((row.text(0)?.to_owned(), row))).collect()
}

/// Gives the target database the owner, connection limit and privileges of the source.
pub(super) async fn copy_privileges(source: &mut Server, target: &mut Server) -> Result<()> {
    let database = identifier(&target.database);
    let sql =
        "SELECT pg_get_userbyid(datdba), datconnlimit FROM pg_database WHERE datname = current_database()";
    let row = source.row(sql).await?;
    target.change(&format!("ALTER DATABASE {database} OWNER TO {}", identifier(row.text(0)?))).await?;
    let limit: i32 = row.parse(1)?;
    if limit >= 0 {
        target.change(&format!("ALTER DATABASE {database} CONNECTION LIMIT {limit}")).await?;
    }

    let sql = "SELECT privilege_type, pg_get_userbyid(nullif(grantee, 0)), is_grantable FROM pg_database, aclexplode(datacl)
        WHERE datname = current_database()";
    let rows = source.run(sql).await?;
    if !rows.is_empty() {
        target.run(&format!("REVOKE ALL ON DATABASE {database} FROM PUBLIC")).await?;
    }
    for row in rows {
        let grantee = row.get(1).map_or_else(|| "PUBLIC".to_owned(), identifier);
        let option = if row.is_true(2) { " WITH GRANT OPTION" } else { "" };
        target.run(&format!("GRANT {} ON DATABASE {database} TO {grantee}{option}", row.text(0)?)).await?;
    }
    Ok(())
}
