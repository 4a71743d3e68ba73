//! Decides whether a DatabaseRole may manage its role, and which statements the role needs, without I/O.

use super::catalog::{Role, Roles, SWITCHES};
use super::declaration::{Declaration, Login, Setting};
use crate::error::Problem;
use crate::names::role_name;
use crate::sql::{literal, quoted};
use crds::{DatabaseRole, DatabaseSpec};
use kube::ResourceExt;
use std::collections::BTreeSet;
use std::mem::discriminant;
use std::time::SystemTime;

/// These would let the role's sessions begin as another role.
const FORBIDDEN_SETTINGS: [&str; 2] = ["role", "session_authorization"];
/// SQL takes a single text for one element of these lists.
const LIST_SETTINGS: [&str; 2] = ["search_path", "temp_tablespaces"];

/// Whether the Database's own spec has this role, which then takes precedence.
pub fn is_inline(spec: &DatabaseSpec, name: &str) -> bool {
    spec.databases.iter().any(|it| it.owner == name) || spec.users.iter().flatten().any(|it| it.name == name)
}

/// Explains why the resource may not manage its role. `all` are the Database's DatabaseRoles.
pub fn refusal(
    resource: &DatabaseRole,
    all: &[DatabaseRole],
    spec: &DatabaseSpec,
    roles: &Roles,
) -> Option<Problem> {
    let name = role_name(resource);
    let refuse = |reason, message| Some(Problem { reason, message });
    if name.starts_with("pg_") {
        return refuse(
            "RoleRefused",
            format!("the name {name} is reserved for predefined roles: choose another, and use inRoles"),
        );
    }
    if name == crate::secrets::ROLE {
        return refuse("RoleRefused", format!("{name} is the operator's own role: choose another name"));
    }
    if is_inline(spec, &name) {
        return refuse(
            "RoleTaken",
            format!("role {name} is an owner or a user in the Database: remove it there first"),
        );
    }

    let found = roles.0.get(&name);
    let manager = found.and_then(|role| role.declaration.as_ref()).map(|it| it.resource.clone());
    let mut rivals = all.iter().filter(|other| role_name(other) == name).map(ResourceExt::name_any);
    match manager {
        Some(manager) if manager == resource.name_any() => {}
        Some(manager) if rivals.any(|rival| rival == manager) => {
            return refuse(
                "RoleTaken",
                format!("DatabaseRole {manager} manages role {name}: delete one of the two"),
            );
        }
        _ if found.is_some() && !resource.spec.adopt => {
            return refuse("RoleExists", format!("role {name} exists already: set spec.adopt to manage it"));
        }
        _ => {}
    }

    // A membership that the spec has dropped is about to be revoked, so it does not count.
    let declared = found.and_then(|role| role.declaration.as_ref()).map(|it| &it.in_roles);
    let kept = found
        .iter()
        .flat_map(|role| &role.in_roles)
        .filter(|it| declared.is_none_or(|all| !all.contains(*it)));
    let behind = kept.chain(&resource.spec.in_roles).find_map(|group| roles.superuser_behind(group));
    if found.is_some_and(|role| role.is_superuser) {
        return refuse(
            "RoleRefused",
            format!("role {name} is a superuser: manage it in SQL, or make it NOSUPERUSER"),
        );
    }
    if let Some(superuser) = behind {
        return refuse(
            "RoleRefused",
            format!("role {name} could become the superuser {superuser}: remove that membership"),
        );
    }

    let mut settings = resource.spec.settings.keys();
    let forbidden = settings.find(|setting| FORBIDDEN_SETTINGS.contains(&setting.to_lowercase().as_str()))?;
    refuse("RoleRefused", format!("spec.settings cannot set {forbidden}: use inRoles instead"))
}

/// Statements, and the declaration to record with them.
#[derive(Debug)]
pub struct Change {
    pub statements: Vec<String>,
    pub declaration: Declaration,
}

impl Change {
    fn of(found: &Role) -> Change {
        Change { statements: Vec::new(), declaration: found.declaration.clone().unwrap_or_default() }
    }

    /// Returns the options of ALTER ROLE that give the role this log-in.
    fn set_login(&mut self, found: &Role, login: Option<Login>) -> Vec<String> {
        let (declaration, mut options) = (&mut self.declaration, Vec::new());
        match (&login, found.can_log_in) {
            (Some(_), false) if declaration.no_login_is_ours => options.push("LOGIN".to_owned()),
            (None, true) => options.push("NOLOGIN".to_owned()),
            _ => {}
        }
        declaration.no_login_is_ours = login.is_none() && (found.can_log_in || declaration.no_login_is_ours);

        let is_same_method = login.as_ref().map(discriminant) == declaration.login.as_ref().map(discriminant);
        if !is_same_method && login != Some(Login::Password) {
            options.push("PASSWORD NULL".to_owned());
        }
        declaration.set_login(login);
        options
    }

    fn alter(&mut self, name: &str, options: &[String]) {
        if !options.is_empty() {
            self.statements.push(format!("ALTER ROLE {} {}", quoted(name), options.join(" ")));
        }
    }
}

/// Creates the role without any access, so that other roles can join it. [`update`] does the rest.
pub fn create(resource: &DatabaseRole) -> Change {
    Change {
        statements: vec![format!("CREATE ROLE {} NOLOGIN", quoted(&role_name(resource)))],
        declaration: Declaration {
            resource: resource.name_any(),
            no_login_is_ours: true,
            ..Default::default()
        },
    }
}

/// Everything but the settings and grants. `verifier`: the password's, if that must be set.
pub fn update(resource: &DatabaseRole, found: &Role, roles: &Roles, verifier: Option<&str>) -> Change {
    let (name, mut change) = (role_name(resource), Change::of(found));
    let mut options = change.set_login(found, Login::of(resource));
    options.extend(attributes(resource, found));
    options.extend(verifier.map(|verifier| format!("PASSWORD {}", literal(verifier))));
    change.alter(&name, &options);

    update_memberships(&mut change, resource, found, roles);
    change.declaration.resource = resource.name_any();
    change.declaration.reclaim_policy = resource.spec.reclaim_policy;
    change.declaration.is_retired = false;
    change
}

/// Removes the log-in of a role whose resource is gone.
pub fn retire(name: &str, found: &Role) -> Change {
    let mut change = Change::of(found);
    let options = change.set_login(found, None);
    change.alter(name, &options);
    change.declaration.certificate_uri = None;
    change.declaration.is_retired = true;
    change
}

/// Hands a role over to the Database's own spec, which sets passwords but never LOGIN.
pub fn release(name: &str, declaration: &Declaration) -> Vec<String> {
    let login = declaration.no_login_is_ours.then(|| format!("ALTER ROLE {} LOGIN", quoted(name)));
    login.into_iter().chain([format!("ALTER ROLE {} RECORD DECLARATION NULL", quoted(name))]).collect()
}

fn attributes(resource: &DatabaseRole, found: &Role) -> Vec<String> {
    let spec = &resource.spec;
    let wanted = [
        spec.inherit != Some(false),
        spec.create_db,
        spec.can_create_roles,
        spec.replication,
        spec.bypasses_rls,
    ];
    let mut options = Vec::new();
    for ((keyword, wanted), found) in SWITCHES.into_iter().zip(wanted).zip(found.switches) {
        if wanted != found {
            options.push(format!("{}{keyword}", if wanted { "" } else { "NO" }));
        }
    }
    if spec.connection_limit != found.connection_limit {
        options.push(format!("CONNECTION LIMIT {}", spec.connection_limit.unwrap_or(-1)));
    }

    // SQL rounds fractions of a second, and would then never compare equal.
    let until = spec.password.as_ref().and_then(|password| password.valid_until.as_ref());
    let until = until.and_then(|time| k8s_openapi::jiff::Timestamp::from_second(time.0.as_second()).ok());
    if until.map(SystemTime::from) != found.valid_until {
        options
            .push(format!("VALID UNTIL '{}'", until.map_or("infinity".to_owned(), |time| time.to_string())));
    }
    options
}

fn update_memberships(change: &mut Change, resource: &DatabaseRole, found: &Role, roles: &Roles) {
    let name = quoted(&role_name(resource));
    let wanted =
        resource.spec.in_roles.iter().filter(|group| roles.0.contains_key(*group)).cloned().collect();
    let before = std::mem::replace(&mut change.declaration.in_roles, wanted);
    let wanted = &change.declaration.in_roles;

    for group in before.difference(wanted).filter(|group| found.in_roles.contains(*group)) {
        change.statements.push(format!("REVOKE {} FROM {name}", quoted(group)));
    }
    for group in wanted.difference(&found.in_roles) {
        change.statements.push(format!("GRANT {} TO {name}", quoted(group)));
    }
}

/// Refuses the settings that the role could not set itself, such as those that turn off its audit log or its triggers.
pub fn settings_refusal(resource: &DatabaseRole, privileged: &BTreeSet<String>) -> Option<Problem> {
    let is_privileged = |name: &String| name.starts_with("pgaudit.") || privileged.contains(name);
    let name = resource.spec.settings.keys().map(|name| name.to_lowercase()).find(is_privileged)?;
    let message = format!("spec.settings: only a superuser may set {name}, with ALTER ROLE");
    Some(Problem { reason: "RoleRefused", message })
}

/// The settings are a change of their own, so that a misspelt one holds up no revocation.
pub fn configure(resource: &DatabaseRole, found: &Role) -> Change {
    let (role, mut change) = (quoted(&role_name(resource)), Change::of(found));
    let parameter = |name: &str| name.split('.').map(quoted).collect::<Vec<_>>().join(".");
    let mut before = std::mem::take(&mut change.declaration.settings);

    for (name, value) in &resource.spec.settings {
        let name = name.to_lowercase();
        let mut setting = Setting { declared: value.clone(), stored: found.settings.get(&name).cloned() };
        if before.remove(&name).as_ref() != Some(&setting) {
            setting.stored = None;
            let values: Vec<String> = match LIST_SETTINGS.contains(&name.as_str()) {
                true => value.split(',').map(|element| literal(element.trim().trim_matches('"'))).collect(),
                false => vec![literal(value)],
            };
            change.statements.push(format!(
                "ALTER ROLE {role} SET {} TO {}",
                parameter(&name),
                values.join(", ")
            ));
        }
        change.declaration.settings.insert(name, setting);
    }
    for name in before.keys().filter(|name| found.settings.contains_key(*name)) {
        change.statements.push(format!("ALTER ROLE {role} RESET {}", parameter(name)));
    }
    change
}

#[cfg(test)]
mod tests;
