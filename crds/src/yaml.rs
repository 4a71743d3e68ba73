//! The definitions as YAML, as the chart carries them.

use crate::{
    Backup, BackupLocation, BackupSchedule, Database, DatabaseRole, PolicyModule, ResidencyReport, Restore,
};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;
use serde_json::{Map, Value, json};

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

    for_each_object(&mut crd, shorten);
    for_each_object(&mut crd, remove_null_choice);
    crd
}

fn document(crd: &Value) -> String {
    let text = serde_saphyr::to_string(crd).expect("JSON is YAML");
    format!("---\n{}\n", text.trim_end())
}

/// Makes descriptions what `kubectl explain` should print: without the line breaks of our source, and with a line for a
/// quantity, which Kubernetes describes in two pages.
fn shorten(schema: &mut Map<String, Value>) {
    if let Some(Value::String(text)) = schema.get_mut("description") {
        let paragraphs: Vec<String> = text.split("\n\n").map(|p| p.replace('\n', " ")).collect();
        *text = match text.starts_with("Quantity is a fixed-point") {
            true => "An amount, such as 500m or 2Gi.".to_owned(),
            false => paragraphs.join("\n\n"),
        };
    }
}

/// Argo CD's engine and older versions of kubectl reject a definition with `null` in an enum. The API server does not check `allOf`
/// for a null value, so a manifest can still say `null` when the choices stand there.
fn remove_null_choice(schema: &mut Map<String, Value>) {
    let Some(Value::Array(choices)) = schema.get_mut("enum") else { return };
    if choices.contains(&Value::Null) {
        choices.retain(|choice| !choice.is_null());
        let choices = schema.remove("enum");
        schema.insert("allOf".to_owned(), json!([{ "enum": choices }]));
    }
}

fn for_each_object(value: &mut Value, change: fn(&mut Map<String, Value>)) {
    match value {
        Value::Object(map) => {
            change(map);
            map.values_mut().for_each(|value| for_each_object(value, change));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| for_each_object(item, change)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_definition_has_a_null_that_gitops_tools_reject() {
        let text = Value::from(definitions_as_json()).to_string();
        assert!(text.contains(r#"["Kernel","NodeChrony"]"#));
        assert!(![":null", ",null", "[null"].iter().any(|null| text.contains(null)));
    }
}
