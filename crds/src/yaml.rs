//! The definitions as YAML, as the chart carries them.

use crate::{
    Backup, BackupLocation, BackupSchedule, Database, DatabaseRole, PolicyModule, ResidencyReport, Restore,
};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;
use serde_json::{Value, json};

/// Helm leaves objects with it where they are when the chart goes: with a definition, every database would go too.
const KEEP: (&str, &str) = ("helm.sh/resource-policy", "keep");

/// All definitions, as documents of one YAML file.
///
/// # Panics
/// Never: the types are fixed when this is compiled, and a test calls it.
pub fn definitions() -> String {
    let all: String = definitions_as_json().iter().map(document).collect();
    format!("# Generated from the types in crds/src; `make generate` writes it.\n{all}")
}

/// All definitions, as the API server gets them.
pub fn definitions_as_json() -> [Value; 8] {
    let all = [
        Database::crd(),
        PolicyModule::crd(),
        BackupLocation::crd(),
        BackupSchedule::crd(),
        Backup::crd(),
        Restore::crd(),
        ResidencyReport::crd(),
        DatabaseRole::crd(),
    ];
    all.each_ref().map(to_json)
}

fn to_json(crd: &CustomResourceDefinition) -> Value {
    let mut crd = serde_json::to_value(crd).expect("a definition is JSON");
    crd["metadata"]["annotations"] =
        Value::Object([(KEEP.0.to_owned(), KEEP.1.into())].into_iter().collect());

    // kstatus takes a resource without a status for healthy, so Flux would not wait for the operator to see a new one.
    let status = &mut crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"];
    status["default"] = json!({ "observedGeneration": -1 });

    shorten(&mut crd);
    crd
}

fn document(crd: &Value) -> String {
    let text = serde_saphyr::to_string(crd).expect("JSON is YAML");
    format!("---\n{}\n", text.trim_end())
}

/// Makes descriptions what `kubectl explain` should print: without the line breaks of our source, and with a line for a
/// quantity, which Kubernetes describes in two pages.
fn shorten(value: &mut Value) {
    match value {
        Value::Object(map) => {
            if let Some(Value::String(text)) = map.get_mut("description") {
                let paragraphs: Vec<String> = text.split("\n\n").map(|p| p.replace('\n', " ")).collect();
                *text = match text.starts_with("Quantity is a fixed-point") {
                    true => "An amount, such as 500m or 2Gi.".to_owned(),
                    false => paragraphs.join("\n\n"),
                };
            }
            map.values_mut().for_each(shorten);
        }
        Value::Array(items) => items.iter_mut().for_each(shorten),
        _ => {}
    }
}
