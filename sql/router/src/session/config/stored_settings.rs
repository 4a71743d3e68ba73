//! The settings of roles, databases and routines. A session checks a value before it is stored, and begins with those that concern it.

use super::ineffective::{self, Scope};
use super::parameter;
use super::settings::{self, Settings};
use crate::audit::options as audit;
use crate::session::Session;
use catalog::descriptor::StoredSetting;
use catalog::reserved::ROOT_ROLE_ID;
use catalog::rights::Need;
use catalog::{DatabaseDescriptor, RoleDescriptor};
use planner::parse::ddl::{Ddl, SetValue};
use tables::error::{SqlError, SqlResult};
use tables::snapshot::CatalogSnapshot;

/// The stored settings of one session, those that override others first.
pub struct StoredSettings<'a>(Vec<&'a StoredSetting>);

impl<'a> StoredSettings<'a> {
    pub fn new(
        snapshot: &'a CatalogSnapshot,
        role: &'a RoleDescriptor,
        database_id: u32,
        database: &'a DatabaseDescriptor,
    ) -> Self {
        let of_root = snapshot.role_by_id(ROOT_ROLE_ID).into_iter().flat_map(|root| &root.settings);
        let of_cluster = of_root.filter(|setting| setting.database_id == StoredSetting::WHOLE_CLUSTER);
        let of_role = |id: u32| role.settings.iter().filter(move |setting| setting.database_id == id);
        StoredSettings(
            of_role(database_id).chain(of_role(0)).chain(&database.settings).chain(of_cluster).collect(),
        )
    }

    /// Keeps only the settings of the audit log.
    pub fn of_audit(mut self) -> Self {
        self.0.retain(|setting| audit::is_parameter(&setting.name));
        self
    }

    /// Takes on the stored `role`, unless the client names one or the user may not become it. Call it before `identity::log_in`.
    pub fn choose_role(&self, settings: &mut Settings, snapshot: &CatalogSnapshot, user_id: u32) {
        let may_become = |name: &str| {
            snapshot.role(name).is_some_and(|(id, _)| snapshot.may(user_id, Need::Become(id)).is_ok())
        };
        let stored =
            self.0.iter().find(|setting| setting.name == "role").filter(|setting| may_become(&setting.value));
        if let (Some(stored), None) = (stored, settings.initial("role")) {
            settings.set_initial("role", stored.value.clone());
        }
    }

    /// Sets what the client has not set. Call it after `identity::log_in`, which refuses a client the parameters of superusers.
    pub fn apply(&self, settings: &mut Settings) {
        let mut of_audit = parameter::PARAMETERS.iter().filter(|known| audit::is_parameter(known.name));
        settings.has_own_audit_settings = of_audit.any(|known| settings.initial(known.name).is_some());

        for StoredSetting { name, value, .. } in self.0.iter().copied() {
            // A value that this release refuses must not lock anybody out.
            if settings.initial(&name.to_ascii_lowercase()).is_none()
                && let Err(error) = settings.set_startup(name, value)
            {
                tracing::warn!(parameter = name.as_str(), %error, "a stored setting is left out");
            }
        }
    }
}

impl Session {
    /// A statement that stores parameters, with their names and values as SHOW prints them.
    ///
    /// # Errors
    /// As SET.
    pub(crate) fn with_checked_setting(&self, ddl: &Ddl) -> SqlResult<Ddl> {
        let mut checked = ddl.clone();
        match &mut checked {
            Ddl::AlterRoleSet { name: None, variable, value, .. }
            | Ddl::AlterDatabaseSet { variable, value, .. } => {
                self.check_setting(variable, value, Scope::Database)?;
            }
            Ddl::AlterRoleSet { variable, value, .. } => self.check_setting(variable, value, Scope::Other)?,
            Ddl::Routine(statement) => {
                for (variable, value) in statement.options_mut().into_iter().flat_map(|own| &mut own.settings)
                {
                    self.check_setting(variable, value, Scope::Other)?;
                }
            }
            _ => {}
        }
        Ok(checked)
    }

    fn check_setting(
        &self,
        variable: &mut String,
        value: &mut Option<SetValue>,
        scope: Scope,
    ) -> SqlResult<()> {
        if value.is_none() && *variable == "all" {
            return Ok(());
        }
        let known = parameter::find(variable);
        *variable = checked_name(variable)?;
        let is_database_option =
            scope == Scope::Database && known.is_some_and(parameter::Parameter::is_of_database);
        let text = match (&*value, known) {
            (None | Some(SetValue::Default), _) => None,
            (Some(SetValue::Values(values)), Some(known)) if is_database_option => {
                Some(known.check_for_database(values)?)
            }
            (Some(SetValue::Values(values)), Some(known)) => Some(known.check(values, known.default)?),
            (Some(SetValue::Values(values)), None) => Some(values.join(", ")),
            (Some(SetValue::Current), _) => {
                Some(self.shared.shown_setting(variable).ok_or_else(|| settings::unknown(variable))?)
            }
        };
        if *variable == parameter::CONSISTENCY && text.is_some() {
            // A router of 0.8 would take it for a placeholder, and promise nothing.
            let version = self.shared.catalog().snapshot.cluster_version;
            version.require(catalog::Feature::Of0_9("a stored meridian.consistency"))?;
        }
        if *variable == "temp_file_limit" && text.is_some() {
            // A router of 0.9 does not know the parameter, and could not call a routine that sets it.
            let version = self.shared.catalog().snapshot.cluster_version;
            version.require(catalog::Feature::Of0_10("a stored temp_file_limit"))?;
        }
        if let Some(text) = &text {
            ineffective::refuse(variable, text, scope)?;
        }
        *value = Some(text.map_or(SetValue::Default, |text| SetValue::Values(vec![text])));
        Ok(())
    }
}

fn checked_name(name: &str) -> SqlResult<String> {
    match parameter::find(name) {
        Some(known) if matches!(known.kind, parameter::Kind::Fixed) => known.check(&[], ""),
        Some(known) if parameter::is_of_transaction(known.name) => {
            let error =
                SqlError::unsupported(format!("a stored value of \"{}\" is not supported", known.name));
            Err(error.with_hint(format!("Set default_{} instead.", known.name)))
        }
        Some(known) => Ok(known.name.to_owned()),
        None if name.contains('.') => Ok(name.to_owned()),
        None => Err(settings::unknown(name)),
    }
}
