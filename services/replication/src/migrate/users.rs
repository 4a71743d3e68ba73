//! The roles that can use a database, with their attributes, passwords and memberships.
//!
//! Roles belong to a whole server, which may have other databases. A role counts if the database mentions it, or if memberships connect
//! it to such a role.

use super::error::Result;
use super::findings::{Accepted, Findings, SUPERUSER_PASSWORDS, Severity};
use super::server::{Server, Side};
use crate::client::{identifier, literal};
use std::collections::{BTreeMap, BTreeSet};

/// The members of these predefined roles can use every database.
const DATA_ROLES: [&str; 2] = ["pg_read_all_data", "pg_write_all_data"];
/// Since PostgreSQL 16, a membership has the options INHERIT and SET, and a row for each grantor. PostgreSQL has no
/// `pg_read_verifiers`.
const MEMBERSHIPS: &str = "SELECT rolname, pg_get_userbyid(roleid), bool_or(admin_option),
        bool_or(coalesce((to_jsonb(m) ->> 'inherit_option')::bool, rolinherit)),
        bool_or(coalesce((to_jsonb(m) ->> 'set_option')::bool, true))
    FROM pg_auth_members m JOIN pg_roles r ON r.oid = m.member WHERE rolname !~ '^pg_'
        AND pg_get_userbyid(roleid) <> 'pg_read_verifiers' GROUP BY 1, 2";
const ATTRIBUTES: &str = "SELECT rolname, concat_ws(' ', CASE WHEN rolcanlogin THEN 'LOGIN' END, CASE WHEN NOT rolinherit THEN 'NOINHERIT' END,
        CASE WHEN rolcreatedb AND NOT rolsuper THEN 'CREATEDB' END, CASE WHEN rolbypassrls AND NOT rolsuper THEN 'BYPASSRLS' END, 'CONNECTION LIMIT', rolconnlimit,
        'VALID UNTIL ' || quote_literal(nullif(rolvaliduntil, 'infinity')::text)),
    CASE WHEN rolsuper THEN 'SUPERUSER' ELSE concat_ws(' ', CASE WHEN rolcreaterole THEN 'CREATEROLE' END,
        CASE WHEN rolreplication THEN 'REPLICATION' END) END,
    rolcanlogin, oid = 10 OR rolname = session_user, oid = (SELECT datdba FROM pg_database WHERE datname = current_database()),
    rolcanlogin AND EXISTS (SELECT FROM pg_roles s WHERE s.rolsuper AND pg_has_role(r.oid, s.oid, 'MEMBER'))
    FROM pg_roles r WHERE rolname !~ '^pg_'";
/// Meridian does not give out the verifier of a role that has expired, or that can become a superuser.
const TARGET_VERIFIERS: &str =
    "SELECT rolname, (SELECT passwd FROM meridian_auth_query(rolname::text)) FROM pg_roles r
    WHERE rolcanlogin AND coalesce(rolvaliduntil > now(), true)
        AND NOT EXISTS (SELECT FROM pg_roles s WHERE s.rolsuper AND pg_has_role(r.oid, s.oid, 'MEMBER'))";
const SOURCE_VERIFIERS: &str = "SELECT rolname, rolpassword FROM pg_authid WHERE rolcanlogin";
const SUPERUSER: &str = "SUPERUSER";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Membership {
    admin: bool,
    inherit: bool,
    set: bool,
}

#[derive(PartialEq, Eq)]
struct User {
    /// Options of CREATE ROLE.
    attributes: String,
    /// The attributes that give power over the server's other databases, and are therefore never copied.
    powers: String,
    can_log_in: bool,
    /// The bootstrap superuser or the role of this command. Each server has its own.
    is_administrator: bool,
    is_owner: bool,
    /// It can log in and become a superuser, so Meridian does not give out its verifier.
    is_password_hidden: bool,
    /// Empty for a role without a password, and `None` if the server does not tell. It must not be printed.
    verifier: Option<String>,
    groups: BTreeMap<String, Membership>,
}

/// All roles of a server, and the names of those that count.
pub(super) struct Users {
    all: BTreeMap<String, User>,
    used: BTreeSet<String>,
}

impl Users {
    /// An empty name among the `mentioned` stands for PUBLIC.
    pub async fn read(server: &mut Server, mentioned: BTreeSet<String>) -> Result<Users> {
        let mut all = BTreeMap::new();
        for row in server.run(ATTRIBUTES).await? {
            let user = User {
                attributes: row.text(1)?.to_owned(),
                powers: row.text(2)?.to_owned(),
                can_log_in: row.is_true(3),
                is_administrator: row.is_true(4),
                is_owner: row.is_true(5),
                is_password_hidden: server.side == Side::Target && row.is_true(6),
                verifier: None,
                groups: BTreeMap::new(),
            };
            all.insert(row.text(0)?.to_owned(), user);
        }
        for row in server.run(MEMBERSHIPS).await? {
            if let Some(member) = all.get_mut(row.text(0)?) {
                let [admin, inherit, set] = [2, 3, 4].map(|column| row.is_true(column));
                member.groups.insert(row.text(1)?.to_owned(), Membership { admin, inherit, set });
            }
        }

        for (name, verifier) in read_verifiers(server).await? {
            if let Some(user) = all.get_mut(&name) {
                user.verifier = Some(verifier);
            }
        }

        let used = connected(&all, mentioned);
        Ok(Users { all, used })
    }

    /// Whether no role that counts has changed.
    pub fn equals(&self, later: &Users) -> bool {
        self.used == later.used && self.used.iter().all(|name| self.all.get(name) == later.all.get(name))
    }

    /// Names the differences between the roles of the `old` and the `new` primary.
    pub fn compare(old: (&Users, Side), new: (&Users, Side), accepted: &Accepted, findings: &mut Findings) {
        // `start` copies all roles, so one that can log in at the source must be able to at the target.
        let logins = old.0.all.iter().filter(|(_, user)| user.can_log_in && old.1 == Side::Source);
        let names: BTreeSet<&String> =
            old.0.used.iter().chain(&new.0.used).chain(logins.map(|(name, _)| name)).collect();

        for name in names {
            let (one, other) = (old.0.all.get(name), new.0.all.get(name));
            if one.into_iter().chain(other).any(|user| user.is_administrator)
                || accepted.covers("existing-roles", name)
            {
                continue;
            }
            match (one, other) {
                (Some(one), Some(other)) => compare_user(name, one, other, old.1, accepted, findings),
                (None, None) => {}
                _ => findings.add(
                    Severity::Acceptable("roles"),
                    &format!(
                        "only the {} has these roles",
                        if one.is_some() { old.1.name() } else { new.1.name() }
                    ),
                    vec![name.clone()],
                    "Run the same CREATE ROLE or DROP ROLE on both servers.",
                ),
            }
        }
    }

    /// Names the ordinary roles that have the name of the `copy`'s administrator, but not its password. `compare` skips them.
    pub fn check_promotions(&self, copy: &Users, findings: &mut Findings) {
        let is_promoted = |name: &&String| {
            self.all.get(*name).zip(copy.all.get(*name)).is_some_and(|(own, other)| {
                let has_password = own.verifier.as_deref().is_some_and(|verifier| !verifier.is_empty());
                let is_same = has_password && own.verifier == other.verifier;
                let is_ordinary = own.powers != SUPERUSER && !own.is_administrator;
                is_ordinary && other.is_administrator && other.powers == SUPERUSER && !is_same
            })
        };
        findings.add(
            Severity::Acceptable("existing-roles"),
            "these roles are superusers on the other server, where their functions and views would run with that power",
            self.used.iter().filter(is_promoted).cloned().collect(),
            "Rename them, or check that they are the same users.",
        );
    }

    /// Creates the roles that count and that the source lacks, and names the properties that they do not get.
    pub async fn create_at(&self, source: &mut Server, findings: &mut Findings) -> Result<()> {
        let present = source.texts("SELECT rolname FROM pg_roles").await?;
        let new: Vec<(&String, &User)> = self
            .all
            .iter()
            .filter(|(name, _)| self.used.contains(*name) && !present.contains(name))
            .collect();
        source.say(&format!("creating {} roles", new.len()));
        for (name, user) in &new {
            let mut sql = format!("CREATE ROLE {} {}", identifier(name), user.attributes);
            match user.verifier.as_deref() {
                Some("") | None if user.can_log_in => findings.add(
                    if user.is_administrator { Severity::Warning } else { Severity::Acceptable("role-passwords") },
                    "these roles cannot log in at PostgreSQL, because they have no password or can become superusers",
                    vec![name.to_string()],
                    "If the application uses them, run ALTER ROLE ... PASSWORD there afterwards.",
                ),
                Some(verifier) => sql += &format!(" PASSWORD {}", literal(verifier)),
                None => {}
            }
            source.run(&sql).await?;
        }

        // A membership in a role that the server has already would reach beyond this database.
        let has_options =
            source.is_true("SELECT current_setting('server_version_num')::int >= 160000").await?;
        for (member, user) in &self.all {
            for (group, Membership { admin, inherit, set }) in &user.groups {
                let options = match (has_options, *admin) {
                    (true, _) => format!(" WITH ADMIN {admin}, INHERIT {inherit}, SET {set}"),
                    (false, true) => " WITH ADMIN OPTION".to_owned(),
                    (false, false) => String::new(),
                };
                let is_new = new.iter().any(|(name, _)| *name == group);
                if is_new && self.used.contains(member) {
                    source
                        .run(&format!("GRANT {} TO {}{options}", identifier(group), identifier(member)))
                        .await?;
                }
            }
        }
        Ok(())
    }
}

/// Returns the verifiers that the server gives out, by role. That of a role without a password is empty.
pub(super) async fn read_verifiers(server: &mut Server) -> Result<BTreeMap<String, String>> {
    let sql = if server.side == Side::Source { SOURCE_VERIFIERS } else { TARGET_VERIFIERS };
    let rows = match server.run(sql).await {
        // A hosted service, or a router of an earlier release.
        Err(error) if error.has_code(&["42501", "42883"]) => Vec::new(),
        result => result?,
    };
    rows.iter().map(|row| Ok((row.text(0)?.to_owned(), row.get(1).unwrap_or_default().to_owned()))).collect()
}

/// Adds the members of the mentioned roles, and then the groups of all these.
fn connected(all: &BTreeMap<String, User>, mut used: BTreeSet<String>) -> BTreeSet<String> {
    if used.remove("") {
        used.extend(all.iter().filter(|(_, user)| user.can_log_in).map(|(name, _)| name.clone()));
    }
    used.extend(DATA_ROLES.map(str::to_owned));

    let mut count = 0;
    while count != used.len() {
        count = used.len();
        let members = all.iter().filter(|(_, user)| user.groups.keys().any(|group| used.contains(group)));
        let members: Vec<String> = members.map(|(name, _)| name.clone()).collect();
        used.extend(members);
    }

    let mut unvisited: Vec<String> = used.iter().cloned().collect();
    while let Some(name) = unvisited.pop() {
        // The role of a migration is often a member of every role that it has created.
        for group in all
            .get(&name)
            .filter(|user| !user.is_administrator)
            .into_iter()
            .flat_map(|user| user.groups.keys())
        {
            if used.insert(group.clone()) {
                unvisited.push(group.clone());
            }
        }
    }
    used
}

/// `start` has the user accept that the target lacks a power or a membership. The opposite difference gets another subject.
fn compare_user(
    name: &str,
    old: &User,
    new: &User,
    old_side: Side,
    accepted: &Accepted,
    findings: &mut Findings,
) {
    let (source, target) = if old_side == Side::Source { (old, new) } else { (new, old) };
    let suffix = |is_opposite: bool| if is_opposite { " at the target" } else { "" };

    let alter = "Run the same ALTER ROLE on both servers.";
    if old.attributes != new.attributes {
        let problem = format!("roles have {}, and would then have {}", old.attributes, new.attributes);
        let state = format!("{:?}", [&source.attributes, &target.attributes]);
        findings.add_difference("roles", &problem, name, &state, alter);
    }
    if old.powers != new.powers {
        let has_more = source.powers != SUPERUSER && !source.powers.contains(target.powers.as_str());
        findings.add_difference(
            "role-attributes",
            "these roles differ in SUPERUSER, CREATEROLE or REPLICATION",
            &format!("{name}{}", suffix(has_more)),
            &format!("{:?}", [&source.powers, &target.powers]),
            alter,
        );
    }

    // On Kubernetes, the operator gives the database's owner a password.
    let is_supplied = old.is_owner && old.verifier.as_deref() == Some("");
    if old.verifier.as_ref().zip(new.verifier.as_ref()).is_some_and(|(one, other)| one != other)
        && !is_supplied
    {
        let remedy = "Set the same SCRAM verifier on both servers. One password gets another verifier each time that it is set, so accept this if you have done that.";
        let state = format!("{:?}", [&source.verifier, &target.verifier]);
        findings.add_difference(
            "role-passwords",
            "the passwords of these roles differ",
            name,
            &state,
            remedy,
        );
    }

    // `out` has had the user accept that such a role gets no password.
    let is_left_out = source.verifier.as_deref() == Some("") && accepted.covers("role-passwords", name);
    if target.is_password_hidden && !is_left_out {
        findings.add(
            Severity::Acceptable(SUPERUSER_PASSWORDS),
            "the passwords of these roles cannot be compared, because they can become superusers in Meridian",
            vec![name.to_owned()],
            "Check that each has its present password on both servers, and then accept this.",
        );
    }

    let groups: BTreeSet<&String> = old.groups.keys().chain(new.groups.keys()).collect();
    for group in groups {
        let memberships = [source, target].map(|user| user.groups.get(group));
        if memberships[0] != memberships[1] {
            findings.add_difference(
                "role-memberships",
                "these memberships differ",
                &format!("{name} in {group}{}", suffix(memberships[0].is_none())),
                &format!("{memberships:?}"),
                "Run the same GRANT or REVOKE on both servers.",
            );
        }
    }
}
