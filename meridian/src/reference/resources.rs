//! The page of resource fields, from the custom resource definitions.

use super::markdown::{code, codes, table};
use serde_json::Value;

pub fn page(definitions: &[Value]) -> String {
    let mut page = "# Resources\n\nThe fields of Meridian's resources on Kubernetes. `kubectl explain database.spec` prints them too, and\n\
        [Kubernetes](../operations/kubernetes.md) shows how to use them.\n"
        .to_owned();

    for definition in definitions {
        let (spec, version) = (&definition["spec"], &definition["spec"]["versions"][0]);
        let (kind, schema) = (text(&spec["names"]["kind"]), &version["schema"]["openAPIV3Schema"]);
        page +=
            &format!("\n## {kind}\n\n`apiVersion: {}/{}`. ", text(&spec["group"]), text(&version["name"]));
        page += &format!("{}\n", text(&schema["description"]));

        for part in ["spec", "status"] {
            let mut rows = Vec::new();
            add_fields(&schema["properties"][part], "", &mut rows);
            page += &format!("\n### {kind}: {part}\n");
            page += &table(["field", "type", "default", "meaning"], rows);

            let rules: String =
                rules(&schema["properties"][part]).map(|rule| format!("- {rule}\n")).collect();
            if !rules.is_empty() {
                page += &format!("\nRules over several fields:\n\n{rules}");
            }
        }
    }
    page
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// What the API server says when it refuses a value.
fn rules(schema: &Value) -> impl Iterator<Item = &str> {
    list(&schema["x-kubernetes-validations"]).filter_map(|rule| rule["message"].as_str())
}

/// Adds a row for each field of an object, each followed by those of its own fields.
fn add_fields(object: &Value, prefix: &str, rows: &mut Vec<[String; 4]>) {
    for (name, field) in object["properties"].as_object().into_iter().flatten() {
        let default = match field.get("default") {
            Some(Value::Object(_)) if field.get("properties").is_some() => String::new(),
            Some(value) => code(&value.to_string()),
            None if list(&object["required"]).any(|required| required == name) => "required".to_owned(),
            None => String::new(),
        };
        let rules: String =
            rules(field).chain(rules(&field["items"])).map(|rule| format!(" Rule: {rule}.")).collect();
        let meaning = format!("{}{rules}", text(&field["description"]));
        rows.push([code(&format!("{prefix}{name}")), type_of(field), default, meaning]);

        add_fields(field, &format!("{prefix}{name}."), rows);
        add_fields(&field["items"], &format!("{prefix}{name}[]."), rows);
    }
}

fn type_of(field: &Value) -> String {
    if let Some(choices) = field.get("enum").or(field["allOf"][0].get("enum")) {
        return codes(list(choices).filter_map(Value::as_str));
    }
    let bound = |name: &str| field[name].as_f64();
    match (text(&field["type"]), bound("minimum"), bound("maximum")) {
        ("array", ..) => format!("list of {}", type_of(&field["items"])),
        ("object", ..) if field.get("additionalProperties").is_some() => "map".to_owned(),
        ("", ..) => "quantity".to_owned(),
        (name, Some(min), Some(max)) => format!("{name}, {min} to {max}"),
        (name, ..) => name.to_owned(),
    }
}
