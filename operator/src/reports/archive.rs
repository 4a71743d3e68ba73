//! Keeps each report in a ConfigMap that cannot be changed. It has no owner, so the evidence outlives the resource and the Database.

use crate::names::OPERATOR_NAME;
use crds::{LastReport, ResidencyReport};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client, ResourceExt,
    api::{DeleteParams, ListParams, ObjectMeta, PostParams},
    core::PartialObjectMeta,
};
use std::collections::BTreeMap;

/// On a ConfigMap: the resource whose report it has.
const LABEL_REPORT: &str = "meridiandb.dev/residency-report";
const LABEL_VERDICT: &str = "meridiandb.dev/verdict";
/// Kubernetes refuses a ConfigMap with more.
const DATA_BYTES_MAX: usize = 1 << 20;
/// Tells reports of the same second apart.
const DIGEST_CHARS: usize = 6;

/// The files of a ConfigMap. The page can be made again from the JSON, so it is the first to go.
fn files(json: String, page: String) -> Result<BTreeMap<String, String>, String> {
    let room = DATA_BYTES_MAX.checked_sub(json.len()).ok_or_else(|| {
        format!(
            "the report has {} bytes, and a ConfigMap holds {DATA_BYTES_MAX}: keep reports with `meridian residency report`",
            json.len()
        )
    })?;
    let mut files = BTreeMap::from([("report.json".to_owned(), json)]);
    if page.len() <= room {
        files.insert("report.html".to_owned(), page);
    }
    Ok(files)
}

/// Gives the name of the new ConfigMap. Names sort by the time of their reports.
///
/// # Errors
/// Why there is none, for a person.
pub async fn store(
    client: &Client,
    resource: &ResidencyReport,
    made: &LastReport,
    json: String,
    page: String,
) -> Result<String, String> {
    let (time, digest) = (made.at.0.strftime("%Y%m%d-%H%M%S").to_string(), &made.digest);
    let name = format!("{}-{time}-{digest:.DIGEST_CHARS$}", resource.name_any());
    let labels = BTreeMap::from([
        ("app.kubernetes.io/managed-by".to_owned(), OPERATOR_NAME.to_owned()),
        (LABEL_REPORT.to_owned(), resource.name_any()),
        (LABEL_VERDICT.to_owned(), format!("{:?}", made.verdict)),
    ]);
    let map = ConfigMap {
        metadata: ObjectMeta { name: Some(name.clone()), labels: Some(labels), ..Default::default() },
        data: Some(files(json, page)?),
        immutable: Some(true),
        ..Default::default()
    };

    let api = Api::<ConfigMap>::namespaced(client.clone(), &resource.namespace().unwrap_or_default());
    let params = PostParams { field_manager: Some(OPERATOR_NAME.to_owned()), ..Default::default() };
    api.create(&params, &map).await.map_err(|error| format!("ConfigMap {name} was not made: {error}"))?;
    Ok(name)
}

/// Those that are too many beside the newest.
fn surplus(mut names: Vec<String>, newest: &str, keep: usize) -> Vec<String> {
    names.retain(|name| name != newest);
    names.sort();
    names.truncate((names.len() + 1).saturating_sub(keep));
    names
}

/// Deletes the oldest reports beyond `spec.keep`.
///
/// # Errors
/// Kubernetes does not answer, or refuses.
pub async fn prune(client: &Client, resource: &ResidencyReport, newest: &str) -> kube::Result<()> {
    let namespace = resource.namespace().unwrap_or_default();
    let own = ListParams::default().labels(&format!("{LABEL_REPORT}={}", resource.name_any()));
    let listed =
        Api::<PartialObjectMeta<ConfigMap>>::namespaced(client.clone(), &namespace).list(&own).await?;
    let names = listed.items.iter().map(ResourceExt::name_any).collect();

    let api = Api::<ConfigMap>::namespaced(client.clone(), &namespace);
    for name in surplus(names, newest, usize::try_from(resource.spec.keep).unwrap_or(usize::MAX)) {
        match api.delete(&name, &DeleteParams::default()).await {
            Err(kube::Error::Api(status)) if status.is_not_found() => {}
            other => drop(other?),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_goes_before_the_report_does() {
        let count =
            |json: usize, page: usize| files("j".repeat(json), "p".repeat(page)).map(|files| files.len());
        assert_eq!((count(DATA_BYTES_MAX - 9, 9), count(DATA_BYTES_MAX - 9, 10)), (Ok(2), Ok(1)));
        assert!(count(DATA_BYTES_MAX + 1, 0).unwrap_err().contains("1048577 bytes"));
    }

    #[test]
    fn the_oldest_go_and_never_the_one_just_made() {
        let names = || ["c", "a", "d", "b"].map(str::to_owned).to_vec();
        assert_eq!(surplus(names(), "d", 2), ["a", "b"]);
        assert_eq!(surplus(names(), "a", 1), ["b", "c", "d"]);
        assert!(surplus(names(), "d", 4).is_empty());
    }
}
