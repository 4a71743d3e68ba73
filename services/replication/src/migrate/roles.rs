//! Copies the parts of a database that a schema dump omits: roles, the database's owner and privileges, and default settings.
//!
//! Roles belong to the whole cluster. So existing ones stay as they are, and no new one gets power over the cluster's other databases.

use super::error::Result;
use super::findings::{Findings, Severity};
use super::server::Server;
use crate::client::{identifier, literal};
use planner::parse::calls::split_idents;

/// The roles that the target lacks.
pub(super) struct NewRoles {
    pub names: Vec<String>,
    /// They contain password verifiers, and must not be printed.
    pub statements: Vec<String>,
}

impl NewRoles {
    pub async fn read(source: &mut Server, target: &mut Server, findings: &mut Findings) -> Result<NewRoles> {
        let existing = target.texts("SELECT rolname FROM pg_roles").await?;
        let sees_passwords = source.is_true("SELECT has_table_privilege('pg_authid', 'SELECT')").await?;
        let sql = format!(
            "SELECT rolname, rolpassword, rolvaliduntil, rolconnlimit, rolcanlogin, NOT rolinherit, rolcreatedb, rolbypassrls,
                rolsuper OR rolcreaterole OR rolreplication FROM {} WHERE rolname !~ '^pg_' ORDER BY 1",
            if sees_passwords { "pg_authid" } else { "pg_roles" }
        );

        let mut roles = NewRoles { names: Vec::new(), statements: Vec::new() };
        for row in source.run(&sql).await? {
            let name = row.text(0)?.to_owned();
            let mut warn = |problem: &str, remedy: &str| {
                findings.add(Severity::Warning, problem, vec![name.clone()], remedy)
            };
            if existing.contains(&name) {
                warn(
                    "roles that the target already has are not changed",
                    "Check their passwords and memberships.",
                );
                continue;
            }

            let mut create =
                format!("CREATE ROLE {} CONNECTION LIMIT {}", identifier(&name), row.parse::<i32>(3)?);
            for (column, option) in [(4, " LOGIN"), (5, " NOINHERIT"), (6, " CREATEDB"), (7, " BYPASSRLS")] {
                create.extend(row.is_true(column).then_some(option));
            }
            create.extend(row.get(2).map(|time| format!(" VALID UNTIL {}", literal(time))));
            match row.get(1).filter(|verifier| verifier.starts_with("SCRAM-SHA-256$")) {
                Some(verifier) => create += &format!(" PASSWORD {}", literal(verifier)),
                None if row.is_true(4) => warn(
                    "roles with an MD5, missing or unreadable password cannot log in at the target",
                    "Run ALTER ROLE ... PASSWORD there before the cut-over.",
                ),
                None => {}
            }
            if row.is_true(8) {
                warn(
                    "SUPERUSER, CREATEROLE and REPLICATION are not copied",
                    "Run ALTER ROLE at the target where they are needed.",
                );
            }
            roles.names.push(name);
            roles.statements.push(create);
        }
        roles.add_memberships(source, findings).await?;
        Ok(roles)
    }

    async fn add_memberships(&mut self, source: &mut Server, findings: &mut Findings) -> Result<()> {
        // Since PostgreSQL 16, a membership has the options INHERIT and SET, and a row for each grantor.
        let sql = "SELECT pg_get_userbyid(roleid), rolname, bool_or(admin_option),
                bool_or(coalesce((to_jsonb(m) ->> 'inherit_option')::bool, rolinherit)),
                bool_or(coalesce((to_jsonb(m) ->> 'set_option')::bool, true))
            FROM pg_auth_members m JOIN pg_roles r ON r.oid = m.member GROUP BY 1, 2 ORDER BY 1, 2";
        for row in source.run(sql).await? {
            let (group, member) = (row.text(0)?.to_owned(), row.text(1)?.to_owned());
            let [admin, inherit, set] = [2, 3, 4].map(|column| row.is_true(column));
            match (self.names.contains(&group), self.names.contains(&member)) {
                (false, false) => {}
                (true, _) => {
                    let options = format!("ADMIN {admin}, INHERIT {inherit}, SET {set}");
                    self.statements.push(format!(
                        "GRANT {} TO {} WITH {options}",
                        identifier(&group),
                        identifier(&member)
                    ));
                }
                (false, true) => findings.add(
                    Severity::Warning,
                    "memberships in the target's existing roles are not copied",
                    vec![format!("{member} in {group}")],
                    "Run GRANT at the target where they are needed.",
                ),
            }
        }
        Ok(())
    }
}

/// Gives the target database the owner and privileges of the source.
pub(super) async fn copy_privileges(source: &mut Server, target: &mut Server) -> Result<()> {
    let database = identifier(&target.database);
    let owner = source
        .text("SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = current_database()")
        .await?;
    target.change(&format!("ALTER DATABASE {database} OWNER TO {}", identifier(&owner))).await?;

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

/// Role, name and value of the server's defaults that change results, and of the stored settings. Later rows take precedence.
const SETTINGS: &str = "SELECT NULL::name, name, reset_val, -1::int8 FROM pg_settings
    WHERE name IN ('default_transaction_isolation', 'TimeZone', 'default_text_search_config')
        OR name IN ('search_path', 'DateStyle', 'IntervalStyle', 'bytea_output') AND reset_val <> boot_val
    UNION ALL SELECT pg_get_userbyid(nullif(setrole, 0)), split_part(s, '=', 1), substr(s, strpos(s, '=') + 1), setdatabase::int8
    FROM pg_db_role_setting, unnest(setconfig) s
    WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database())) ORDER BY 4";

/// The settings that the session's own role overrides. `pg_settings` then hides the server's default.
const OWN_SETTINGS: &str = "SELECT lower(split_part(s, '=', 1)) FROM pg_db_role_setting, unnest(setconfig) s
    WHERE pg_get_userbyid(setrole) = session_user
        AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))";

/// Stores the source's default settings for the target database. Their values may be secrets, and are not printed.
pub(super) async fn copy_settings(source: &mut Server, target: &mut Server) -> Result<()> {
    let database = identifier(&target.database);
    let overridden = source.texts(OWN_SETTINGS).await?;
    for row in source.run(SETTINGS).await? {
        let (name, value) = (row.text(1)?, row.text(2)?);
        let is_server_default = row.parse::<i64>(3)? < 0;
        if is_server_default && overridden.contains(&name.to_lowercase()) {
            target.output.line(&format!(
                "warning: the source server's default of {name} is not copied, because the role of this migration overrides it; \
                 set it with ALTER DATABASE if the application depends on it"
            ));
            continue;
        }

        let value = match name {
            "search_path" => {
                split_idents(value).iter().map(|schema| literal(schema)).collect::<Vec<_>>().join(", ")
            }
            _ => literal(value),
        };
        let role = row.get(0).map(|role| format!("ROLE {} IN ", identifier(role))).unwrap_or_default();
        let parts: Vec<String> = name.split('.').map(identifier).collect();
        let statement = format!("ALTER {role}DATABASE {database} SET {}", parts.join("."));

        target.say(&format!("{statement} as at the source"));
        match target.run(&format!("{statement} = {value}")).await {
            Err(error) if error.has_code(&["0A000", "22023", "42601", "42704", "55P02"]) => {
                target.output.line(&format!("warning: {name} is not copied, because {error}"));
            }
            result => drop(result?),
        }
    }
    Ok(())
}
