//! The Job that runs `meridian migrate start`. Our image has no `pg_dump`, so an init container dumps the source's schema.
//!
//! Passwords reach the containers only as variables from Secrets. The init container gets no credentials of the Database.

use super::{container_security, owned_by, pod_security};
use crate::names::Names;
use crate::ports;
use crds::{Database, MigrationSource, SslMode};
use proto::certs::{CA_CERT, NODE_CERT, NODE_KEY};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

pub const COMPONENT: &str = "migration";
/// Kubernetes deletes a Job this long after its end, so this is also the pause before a failed one is tried again.
const KEPT_SECONDS: i32 = 120;
const SCHEMA_FILE: &str = "/schema/schema.sql";

/// Builds the Job for the SQL database `target`. A Job cannot change, so its name contains a hash of its pod.
pub fn job(database: &Database, target: &str, source: &MigrationSource, image: &str) -> Value {
    let names = Names::of(database);
    let pod = pod(database, target, source, image);
    let name = format!("{}-migrate-{}", names.database, hex::encode(&Sha256::digest(pod.to_string())[..5]));
    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": owned_by(database, &names, &name, COMPONENT),
        "spec": {
            "backoffLimit": 0,
            "ttlSecondsAfterFinished": KEPT_SECONDS,
            "template": { "metadata": { "labels": names.labels(COMPONENT) }, "spec": pod },
        },
    })
}

fn pod(database: &Database, target: &str, source: &MigrationSource, image: &str) -> Value {
    let (names, spec) = (Names::of(database), &database.spec);
    let mut variables = source_variables(source);
    let mut volumes = vec![json!({ "name": "schema", "emptyDir": {} })];
    if matches!(source.ssl_mode, SslMode::VerifyCa | SslMode::VerifyFull) {
        variables.push(json!({ "name": "PGSSLROOTCERT", "value": format!("/source/{CA_CERT}") }));
        volumes.push(secret_volume("source", &source.secret_name, &[CA_CERT]));
    }
    let dump_variables = [variables.clone(), scram_only(source).into_iter().collect()].concat();
    let mut dump = container(database, "pg-dump", &source.pg_dump_image, &dump_variables, &volumes);
    dump["command"] = json!(["pg_dump", "--schema-only", "--encoding=UTF8", format!("--file={SCHEMA_FILE}")]);

    let (host, port, mut files) = (names.host(), ports::CLIENT, vec![CA_CERT]);
    let mut to = format!(
        "--to=host={host} port={port} dbname={target} user=$(TO_USER) sslmode=verify-full sslrootcert=/certs/{CA_CERT}"
    );
    // With the admin certificate, no access rule refuses the Job.
    if spec.routers.require_superuser_certificate == Some(true) || spec.access.is_some() {
        to += &format!(" sslcert=/certs/{NODE_CERT} sslkey=/certs/{NODE_KEY}");
        files.extend([NODE_CERT, NODE_KEY]);
    }
    volumes.push(secret_volume("certs", &names.operator_tls(), &files));
    variables.push(from_secret("TO_USER", &names.operator_secret(), "user"));
    variables.push(from_secret("MERIDIAN_TO_PASSWORD", &names.operator_secret(), "password"));

    // Kubernetes would replace `$(NAME)` in an argument by that variable.
    let argument = |flag: &str, value: &str| format!("--{flag}={}", value.replace('$', "$$"));
    let skipped = source.skip_tables.iter().map(|table| argument("skip-table", table));
    let choices: Vec<String> =
        skipped.chain(source.accept.iter().map(|name| argument("accept", name))).collect();
    // The variables fill in the empty URL.
    let mut args = vec!["migrate", "start", "--from=postgresql://", to.as_str(), "--schema", SCHEMA_FILE];
    args.extend(source.replica_identity_full.then_some("--replica-identity-full"));
    args.extend(choices.iter().map(String::as_str));
    let mut migrate = container(database, "migrate", image, &variables, &volumes);
    migrate["args"] = json!(args);

    json!({
        "restartPolicy": "Never",
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        // The command can be interrupted at any point.
        "terminationGracePeriodSeconds": 1,
        "securityContext": pod_security(),
        "imagePullSecrets": spec.image_pull_secrets.clone().unwrap_or_default(),
        "initContainers": [dump],
        "containers": [migrate],
        "volumes": volumes,
    })
}

/// Keeps `pg_dump` from giving an unverified source the password or its MD5 hash. Only libpq 16 and later know `PGREQUIREAUTH`.
fn scram_only(source: &MigrationSource) -> Option<Value> {
    match source.ssl_mode {
        SslMode::Disable => Some(json!({ "name": "PGREQUIREAUTH", "value": "scram-sha-256,none" })),
        SslMode::Require => Some(json!({ "name": "PGCHANNELBINDING", "value": "require" })),
        SslMode::VerifyCa | SslMode::VerifyFull => None,
    }
}

fn source_variables(source: &MigrationSource) -> Vec<Value> {
    let mode = match source.ssl_mode {
        SslMode::Disable => "disable",
        SslMode::Require => "require",
        SslMode::VerifyCa => "verify-ca",
        SslMode::VerifyFull => "verify-full",
    };
    let variable = |name: &str, key: &str| from_secret(name, &source.secret_name, key);
    let mut port = variable("PGPORT", "port");
    port["valueFrom"]["secretKeyRef"]["optional"] = true.into();
    vec![
        variable("PGHOST", "host"),
        port,
        variable("PGDATABASE", "dbname"),
        variable("PGUSER", "user"),
        variable("PGPASSWORD", "password"),
        json!({ "name": "PGSSLMODE", "value": mode }),
    ]
}

/// Mounts each volume under its own name.
fn container(database: &Database, name: &str, image: &str, variables: &[Value], volumes: &[Value]) -> Value {
    let names = volumes.iter().filter_map(|volume| volume["name"].as_str());
    let mounts: Vec<Value> =
        names.map(|name| json!({ "name": name, "mountPath": format!("/{name}") })).collect();
    json!({
        "name": name,
        "image": image,
        "env": variables,
        "resources": database.spec.routers.resources,
        "securityContext": container_security(),
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": mounts,
    })
}

fn from_secret(variable: &str, secret: &str, key: &str) -> Value {
    json!({ "name": variable, "valueFrom": { "secretKeyRef": { "name": secret, "key": key } } })
}

fn secret_volume(name: &str, secret: &str, keys: &[&str]) -> Value {
    let items: Vec<Value> = keys.iter().map(|key| json!({ "key": key, "path": key })).collect();
    json!({ "name": name, "secret": { "secretName": secret, "items": items, "defaultMode": 0o440 } })
}
