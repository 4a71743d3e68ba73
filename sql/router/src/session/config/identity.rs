//! As whom a session acts: SET ROLE and SET SESSION AUTHORIZATION, however they are spelled.
//!
//! The identity is part of the settings, so SET LOCAL, savepoints and rollback treat it like any other value. Beside the names that
//! SHOW prints, the settings hold the roles' ids: a role may be renamed, and another one may take its name.

use super::settings::{Saved, Settings};
use crate::session::shared::SessionShared;
use catalog::descriptor::StoredSetting;
use catalog::rights::Need;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::origin::MAY_EXPORT;
use tables::rights::{RESTRICTED_OPERATION, SUPERUSER_PARAMETERS};
use tables::snapshot::CatalogSnapshot;

const SESSION_AUTHORIZATION: &str = "session_authorization";
const IS_SUPERUSER: &str = "is_superuser";
const ROLE: &str = "role";
const DEFINER: &str = "security-definer function";
const NO_ROLE: &str = "none";
// These are no parameters and have no dot, so no client can set them.
const LOG_IN_ID: &str = "id of the log-in role";
const SESSION_USER_ID: &str = "id of the session user";
const CURRENT_USER_ID: &str = "id of the current user";
/// Set while a routine runs as another role than its caller.
const IS_LENT: &str = "acts as an owner";
/// Present while a routine runs that has `meridian.may_export` in its SET clause.
const ROUTINE_EXPORTS: &str = "exports by definition";

/// The settings that make up the identity. RESET ALL leaves them alone.
pub const KEYS: [&str; 5] = [SESSION_AUTHORIZATION, ROLE, IS_SUPERUSER, SESSION_USER_ID, CURRENT_USER_ID];

/// What RESET ALL keeps.
pub const KEPT: [&str; 7] = [KEYS[0], KEYS[1], KEYS[2], KEYS[3], KEYS[4], IS_LENT, RESTRICTED_OPERATION];

/// New values of settings, by their keys.
type Values = Vec<(&'static str, String)>;

/// While this lives, the session runs what another role has written, as that role and as a security-restricted operation. No
/// setting outlasts it.
pub(crate) struct AsOwner {
    shared: Arc<SessionShared>,
    before: Saved,
}

impl AsOwner {
    pub fn begin(shared: &Arc<SessionShared>, owner: u32) -> AsOwner {
        let mut settings = shared.settings.lock();
        let before = settings.save();
        settings.set_checked(CURRENT_USER_ID, Some(owner.to_string()), true);
        settings.set_checked(RESTRICTED_OPERATION, Some("on".into()), true);
        AsOwner { shared: shared.clone(), before }
    }
}

impl Drop for AsOwner {
    fn drop(&mut self) {
        self.shared.settings.lock().restore(&self.before);
    }
}

/// The settings of a routine that runs as `role`, if that is given, and has these SET clauses.
///
/// # Errors
/// As `resolve`; 42501 for a parameter that the routine's role may not set.
pub(crate) fn of_routine(
    shared: &SessionShared,
    role: Option<u32>,
    clauses: &[StoredSetting],
) -> SqlResult<Vec<(String, String)>> {
    let mut values = Vec::new();
    if let Some(role) = role {
        values.push((CURRENT_USER_ID.to_owned(), role.to_string()));
        values.push((IS_LENT.to_owned(), "on".to_owned()));
    }

    for StoredSetting { name, value, .. } in clauses {
        if SUPERUSER_PARAMETERS.iter().any(|reserved| reserved.eq_ignore_ascii_case(name)) {
            let setter = role.unwrap_or_else(|| id(&shared.settings.lock(), CURRENT_USER_ID));
            shared.catalog().snapshot.may_set(setter, name)?;
        }
        if name == MAY_EXPORT {
            values.push((ROUTINE_EXPORTS.to_owned(), value.clone()));
        }
        if !is_parameter(name) {
            values.push((name.to_ascii_lowercase(), value.clone()));
        } else if role.is_some() {
            return Err(lent(name, DEFINER));
        } else {
            let snapshot = shared.catalog().snapshot.clone();
            let own = resolve(&shared.settings.lock(), &snapshot, name, Some(std::slice::from_ref(value)))?;
            values.extend(own.into_iter().map(|(key, value)| (key.to_owned(), value)));
        }
    }

    // The last value of a key counts.
    values.reverse();
    values.sort_by(|a, b| a.0.cmp(&b.0));
    values.dedup_by(|a, b| a.0 == b.0);
    Ok(values)
}

/// Whether a running routine has given the session another identity, as SECURITY DEFINER does.
fn is_lent(settings: &Settings) -> bool {
    settings.get(IS_LENT).is_some()
}

/// Whether a write may store values abroad. Outside of a routine that declares it, the setting counts only for the database's owner.
pub(crate) fn may_export(settings: &Settings, catalog: &SessionCatalog) -> bool {
    let is_on = |name: &str| settings.get(name).is_some_and(|value| value == "on");
    let is_owner = || {
        catalog.snapshot.guarded(catalog.database_id).is_some_and(|own| catalog.may(Need::Own(own)).is_ok())
    };
    is_on(MAY_EXPORT) && (is_on(ROUTINE_EXPORTS) || is_owner())
}

/// Whether a routine's cursor starts at its first FETCH instead of at OPEN. It may outlive a borrowed identity, and its rows must show
/// the role that fetches them.
pub(crate) fn defers_cursor(settings: &Settings, plan: &planner::Plan) -> bool {
    is_lent(settings) && plan.steps.is_empty() && planner::needs::reads_current_role(plan)
}

fn lent(parameter: &str, place: &str) -> SqlError {
    SqlError::new(
        SqlState::INSUFFICIENT_PRIVILEGE,
        format!("cannot set parameter \"{parameter}\" within {place}"),
    )
}

/// Whether setting this parameter changes the identity.
pub fn is_parameter(name: &str) -> bool {
    name.eq_ignore_ascii_case(ROLE) || name.eq_ignore_ascii_case(SESSION_AUTHORIZATION)
}

/// Records who has logged in, and takes on the role that the start-up options name.
///
/// # Errors
/// As `resolve`; 42501 for an option that only superusers may set.
pub fn log_in(settings: &mut Settings, snapshot: &CatalogSnapshot, user: u32) -> SqlResult<()> {
    let mut reserved = SUPERUSER_PARAMETERS.iter().filter(|name| settings.initial(name).is_some());
    reserved.try_for_each(|name| snapshot.may_set(user, name))?;

    settings.set_initial(LOG_IN_ID, user.to_string());
    settings.set_initial(SESSION_USER_ID, user.to_string());

    let role = settings.initial(ROLE).unwrap_or(NO_ROLE);
    for (key, value) in role_values(snapshot, user, role)? {
        settings.set_initial(key, value);
    }
    Ok(())
}

/// Checks a new value (`None`: DEFAULT) of `role` or `session_authorization`, and returns all settings that follow from it.
///
/// # Errors
/// 22023: there is no such role; 42501: the session may not act as it.
pub fn resolve(
    settings: &Settings,
    snapshot: &CatalogSnapshot,
    parameter: &str,
    values: Option<&[String]>,
) -> SqlResult<Values> {
    if is_lent(settings) {
        return Err(lent(parameter, DEFINER));
    }
    if settings.get(RESTRICTED_OPERATION).is_some() {
        return Err(lent(parameter, RESTRICTED_OPERATION));
    }
    let name = match values {
        None => None,
        Some([name]) => Some(name.as_str()),
        Some(_) => {
            let text = format!("SET {parameter} takes only one argument");
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
        }
    };
    if parameter.eq_ignore_ascii_case(ROLE) {
        let role = name.or(settings.initial(ROLE)).unwrap_or(NO_ROLE);
        return role_values(snapshot, id(settings, SESSION_USER_ID), role);
    }
    let Some(name) = name else {
        return Ok(KEYS.map(|key| (key, settings.initial(key).unwrap_or_default().to_owned())).to_vec());
    };

    let (user, log_in) = (find(snapshot, name)?, id(settings, LOG_IN_ID));
    if user != log_in && snapshot.may(log_in, Need::Superuser).is_err() {
        return Err(denied("session authorization", name));
    }
    let mut values = role_values(snapshot, user, NO_ROLE)?;
    values.extend([(SESSION_AUTHORIZATION, name.to_owned()), (SESSION_USER_ID, user.to_string())]);
    Ok(values)
}

fn role_values(snapshot: &CatalogSnapshot, session_user: u32, name: &str) -> SqlResult<Values> {
    let role = if name == NO_ROLE { session_user } else { find(snapshot, name)? };
    snapshot.may(session_user, Need::Become(role)).map_err(|_| denied(ROLE, name))?;

    let superuser = if snapshot.may(role, Need::Superuser).is_ok() { "on" } else { "off" };
    Ok(vec![
        (ROLE, name.to_owned()),
        (CURRENT_USER_ID, role.to_string()),
        (IS_SUPERUSER, superuser.to_owned()),
    ])
}

/// The id and name of the role that has logged in.
pub fn log_in_user(settings: &Settings, snapshot: &CatalogSnapshot) -> (u32, Arc<str>) {
    named(snapshot, id(settings, LOG_IN_ID))
}

/// The id and name of `session_user`.
pub fn session_user(settings: &Settings, snapshot: &CatalogSnapshot) -> (u32, Arc<str>) {
    named(snapshot, id(settings, SESSION_USER_ID))
}

/// The id and name of `current_user`.
pub fn current_user(settings: &Settings, snapshot: &CatalogSnapshot) -> (u32, Arc<str>) {
    named(snapshot, id(settings, CURRENT_USER_ID))
}

pub(crate) fn current_user_id(settings: &Settings) -> u32 {
    id(settings, CURRENT_USER_ID)
}

/// The catalog with the roles of the settings, apart from those of the routines beyond `depth`.
pub(crate) fn applied_to(
    catalog: Arc<SessionCatalog>,
    settings: &Settings,
    depth: usize,
) -> Arc<SessionCatalog> {
    let role = |key: &str| Some(named(&catalog.snapshot, settings.get_at(depth, key)?.parse().ok()?));
    match role(CURRENT_USER_ID).zip(role(SESSION_USER_ID)) {
        Some(((user_id, user), (_, session_user)))
            if user_id != catalog.user_id || session_user != catalog.session_user =>
        {
            Arc::new(SessionCatalog { user_id, user, session_user, ..(*catalog).clone() })
        }
        _ => catalog,
    }
}

fn named(snapshot: &CatalogSnapshot, id: u32) -> (u32, Arc<str>) {
    let name =
        snapshot.role_by_id(id).map_or_else(|| format!("unknown (OID={id})"), |role| role.name.clone());
    (id, name.into())
}

fn id(settings: &Settings, key: &str) -> u32 {
    settings.get(key).and_then(|id| id.parse().ok()).expect("the log-in has recorded the ids")
}

fn find(snapshot: &CatalogSnapshot, name: &str) -> SqlResult<u32> {
    let missing =
        || SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("role \"{name}\" does not exist"));
    snapshot.role(name).map(|(id, _)| id).ok_or_else(missing)
}

fn denied(what: &str, name: &str) -> SqlError {
    SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied to set {what} \"{name}\""))
}
