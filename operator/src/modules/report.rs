//! What people and programs are told of a policy module: a pure function.

use super::load::Found;
use crate::error::Problem;
use crate::events;
use crate::health::with_stalled;
use crate::names::module_name;
use crate::status::condition;
use crds::{CONDITION_READY, CONDITION_SETTINGS_KNOWN, PolicyModule, PolicyModuleStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::runtime::events::{Event, EventType};

/// What came of a look.
#[derive(Debug)]
pub enum Outcome {
    /// SQL has it as the spec says. With its warnings about the settings.
    Loaded(Found, Vec<String>),
    /// SQL is at it. With what it had before.
    Loading(Option<Found>),
    /// A person must do something. With what is in force.
    Refused(Problem, Option<Found>),
    /// Nobody can be asked now; it passes by itself.
    Waits(Problem),
    /// There is no such database yet, or no more.
    Missing(Problem),
}

/// The new status. `old`: what it says now.
pub fn status(
    module: &PolicyModule,
    old: &PolicyModuleStatus,
    outcome: Outcome,
    now: &Time,
) -> PolicyModuleStatus {
    let generation = module.metadata.generation;
    let settings = match &outcome {
        // Only a table says which columns there are.
        Outcome::Loaded(found, warnings) if !found.used_by.is_empty() => Some(match warnings.is_empty() {
            true => ("True", "Known", "columns and regions have the names in spec.settings".to_owned()),
            false => ("False", "UnknownNames", format!("spec.settings: {}", warnings.join("; "))),
        }),
        _ => None,
    };
    let (value, reason, message, mut new) = match outcome {
        Outcome::Loaded(found, _) => {
            let message =
                format!("policy module {} of database {}", module_name(module), module.spec.database);
            ("True", "Loaded", message, in_force(Some(found)))
        }
        Outcome::Loading(before) => {
            let message = "SQL looks at the rows of tables that use it; SHOW JOBS says how far that is";
            ("False", "Loading", message.to_owned(), in_force(before))
        }
        Outcome::Refused(problem, before) => {
            let kept = if before.is_some() { "; the one of before stays in force" } else { "" };
            ("False", problem.reason, format!("{}{kept}", problem.message), in_force(before))
        }
        // What SQL has does not change while it is silent.
        Outcome::Waits(_) if old.observed_generation == generation && old.sha256.is_some() => {
            return old.clone();
        }
        Outcome::Waits(problem) => ("False", problem.reason, problem.message, old.clone()),
        Outcome::Missing(problem) => ("False", problem.reason, problem.message, in_force(None)),
    };
    let told = |kind, (value, reason, message)| {
        condition(&old.conditions, kind, value, reason, message, generation, now)
    };
    let ready = told(CONDITION_READY, (value, reason, message));
    let settings = settings.map(|settings| told(CONDITION_SETTINGS_KNOWN, settings));
    (new.observed_generation, new.conditions) = (generation, with_stalled(&old.conditions, ready, now));
    new.conditions.extend(settings);
    new
}

/// Tells of settings once they name what is not there.
pub fn event(old: &PolicyModuleStatus, new: &PolicyModuleStatus) -> Option<Event> {
    let unknown = |status: &PolicyModuleStatus| {
        let mut conditions = status.conditions.iter();
        let found = conditions.find(|c| c.type_ == CONDITION_SETTINGS_KNOWN && c.status == "False");
        found.map(|c| (c.reason.clone(), c.message.clone()))
    };
    let (reason, message) = unknown(new).filter(|now| unknown(old).as_ref() != Some(now))?;
    Some(events::event(EventType::Warning, &reason, &message))
}

fn in_force(found: Option<Found>) -> PolicyModuleStatus {
    found.map_or_else(PolicyModuleStatus::default, |found| PolicyModuleStatus {
        sha256: Some(found.sha256),
        kind: found.kind,
        size: Some(found.bytes),
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crds::PolicyKind;
    use k8s_openapi::jiff::Timestamp;
    use serde_json::json;

    #[test]
    fn a_module_says_what_is_in_force_and_what_is_wrong() {
        let mut module: PolicyModule = serde_json::from_value(json!({
            "apiVersion": "meridiandb.dev/v1alpha1",
            "kind": "PolicyModule",
            "metadata": { "name": "by-land", "generation": 2 },
            "spec": { "databaseRef": "shop", "builtin": "by-country" },
        }))
        .unwrap();
        let found = Found {
            kind: Some(PolicyKind::Residency),
            bytes: 10,
            sha256: "ab".to_owned(),
            settings: Vec::new(),
            used_by: Vec::new(),
        };
        let now = Time(Timestamp::UNIX_EPOCH);
        let said = |module: &PolicyModule, old: &PolicyModuleStatus, outcome| {
            let new = status(module, old, outcome, &now);
            let ready = &new.conditions[0];
            (format!("{} {}: {}", ready.status, ready.reason, ready.message), new)
        };
        let silent = || Outcome::Waits(Problem { reason: "DatabaseSilent", message: "no answer".to_owned() });
        let (text, new) = said(&module, &PolicyModuleStatus::default(), silent());
        assert_eq!(text, "False DatabaseSilent: no answer");
        let (text, loaded) = said(&module, &new, Outcome::Loaded(found.clone(), Vec::new()));
        assert_eq!(text, "True Loaded: policy module by_land of database app");
        assert_eq!(said(&module, &loaded, silent()).1, loaded, "what is in force is so while nobody answers");

        let used = Found { used_by: vec!["people".to_owned()], ..found.clone() };
        let warnings = vec![r#"region "eu-wst" is none of the database's"#.to_owned()];
        let told = |old: &PolicyModuleStatus, warnings| {
            let new = said(&module, old, Outcome::Loaded(used.clone(), warnings)).1;
            let known = &new.conditions[1];
            (format!("{} {}", known.status, known.message), event(old, &new).is_some(), new)
        };
        let (text, is_event, slip) = told(&loaded, warnings.clone());
        assert_eq!(text, r#"False spec.settings: region "eu-wst" is none of the database's"#);
        assert!(is_event && slip.conditions[0].status == "True", "the module is in force all the same");
        assert!(!told(&slip, warnings).1, "it is told once");
        let (text, is_event, _) = told(&slip, Vec::new());
        assert!(text.starts_with("True ") && !is_event, "{text}");

        let gone = Problem { reason: "DatabaseMissing", message: "no database".to_owned() };
        let (text, new) = said(&module, &loaded, Outcome::Missing(gone));
        assert_eq!((text.as_str(), new.sha256), ("False DatabaseMissing: no database", None));

        module.metadata.generation = Some(3);
        let problem = Problem { reason: "ModuleRefused", message: "42P17 no".to_owned() };
        let (text, refused) = said(&module, &loaded, Outcome::Refused(problem, Some(found)));
        assert_eq!(text, "False ModuleRefused: 42P17 no; the one of before stays in force");
        assert_eq!((refused.sha256.as_deref(), refused.observed_generation), (Some("ab"), Some(3)));
    }
}
