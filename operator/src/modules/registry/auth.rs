//! Reads pull secrets, and a registry's demand for authentication.

use base64::{Engine, engine::general_purpose::STANDARD};
use serde::Deserialize;
use std::collections::BTreeMap;

/// A user name and a password, joined by a colon.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials(String);

#[derive(Deserialize)]
struct DockerConfig {
    auths: BTreeMap<String, DockerEntry>,
}

#[derive(Deserialize)]
struct DockerEntry {
    auth: Option<String>,
    username: Option<String>,
    password: Option<String>,
}

impl Credentials {
    /// Takes the entry of a `.dockerconfigjson` that fits the repository most closely. An entry may name a scheme and a path, and
    /// have wildcards in its host. One without wildcards takes precedence.
    pub fn from_docker_config(config: &str, registry: &str, repository: &str) -> Option<Credentials> {
        let fits = |key: &str| {
            let key = key.split_once("://").map_or(key, |(_, rest)| rest).trim_end_matches('/');
            let (host, path) = key.split_once('/').unwrap_or((key, ""));
            let is_host = host_matches(host, registry) || (is_docker_hub(host) && is_docker_hub(registry));
            let path = if ["v1", "v2"].contains(&path) { "" } else { path };
            let is_path = path.is_empty() || format!("{repository}/").starts_with(&format!("{path}/"));
            (is_host && is_path).then_some((!host.contains('*'), path.len(), host.len()))
        };
        let entries = serde_json::from_str::<DockerConfig>(config).ok()?.auths.into_iter();
        let (_, entry) = entries
            .filter_map(|(key, entry)| Some((fits(&key)?, entry)))
            .max_by_key(|(closeness, _)| *closeness)?;

        let encoded = entry.auth.filter(|auth| !auth.is_empty());
        let decoded = encoded.and_then(|auth| String::from_utf8(STANDARD.decode(auth).ok()?).ok());
        decoded.or_else(|| Some(format!("{}:{}", entry.username?, entry.password?))).map(Credentials)
    }

    /// The value of the header `Authorization`.
    pub fn basic(&self) -> String {
        format!("Basic {}", STANDARD.encode(&self.0))
    }
}

/// Matches as the kubelet does: the ports are equal, and `*` stands for any part of one label of the name.
fn host_matches(pattern: &str, registry: &str) -> bool {
    let (pattern, registry) = (pattern.to_ascii_lowercase(), registry.to_ascii_lowercase());
    let [(pattern, wanted_port), (name, port)] =
        [&pattern, &registry].map(|host| host.rsplit_once(':').unwrap_or((host.as_str(), "")));
    wanted_port == port
        && pattern.split('.').count() == name.split('.').count()
        && pattern.split('.').zip(name.split('.')).all(|(pattern, label)| label_matches(pattern, label))
}

fn label_matches(pattern: &str, label: &str) -> bool {
    let Some((prefix, pattern)) = pattern.split_once('*') else { return pattern == label };
    let (middle, suffix) = pattern.rsplit_once('*').unwrap_or(("", pattern));
    let between = label.strip_prefix(prefix).and_then(|rest| rest.strip_suffix(suffix));
    between
        .and_then(|text| middle.split('*').try_fold(text, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some()
}

pub fn is_docker_hub(host: &str) -> bool {
    ["docker.io", "index.docker.io", "registry-1.docker.io"].contains(&host)
}

/// The header `WWW-Authenticate`. Source: RFC 9110, section 11.6.1.
#[derive(Debug, PartialEq, Eq)]
pub enum Challenge {
    Basic,
    /// The address of a token service, the registry's name there, and the scopes to ask for, separated by spaces.
    Bearer {
        realm: String,
        service: Option<String>,
        scope: Option<String>,
    },
}

impl Challenge {
    pub fn parse(header: &str) -> Option<Challenge> {
        let (scheme, mut rest) = header.trim().split_once(' ').unwrap_or((header.trim(), ""));
        let mut parameters = BTreeMap::new();
        while let Some((name, after)) = rest.split_once('=') {
            let value;
            (value, rest) = match after.trim_start().strip_prefix('"') {
                Some(quoted) => quoted.split_once('"')?,
                None => after.split_once(',').unwrap_or((after, "")),
            };
            parameters
                .entry(name.trim_matches([' ', ',']).to_lowercase())
                .or_insert_with(|| value.trim().to_owned());
        }

        match scheme.to_lowercase().as_str() {
            "basic" => Some(Challenge::Basic),
            "bearer" => Some(Challenge::Bearer {
                realm: parameters.remove("realm")?,
                service: parameters.remove("service"),
                scope: parameters.remove("scope").filter(|scope| !scope.is_empty()),
            }),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_go_only_to_their_own_registry_and_path() {
        let config = r#"{"auths": {
            "https://index.docker.io/v1/": {"auth": "aHViOng="},
            "*.test:5000": {"username": "any", "password": "x"},
            "eu-*-a*z.*.test": {"username": "eu", "password": "x"},
            "r.test:5000": {"username": "all", "password": "x"},
            "r.test:5000/team": {"username": "team", "password": "x", "auth": ""}}}"#;
        let found = |registry, repository| {
            Credentials::from_docker_config(config, registry, repository).map(|it| it.0)
        };
        assert_eq!(found("docker.io", "a/b").as_deref(), Some("hub:x"));
        assert_eq!(found("r.test:5000", "team/policy").as_deref(), Some("team:x"));
        assert_eq!(found("r.test:5000", "teams/policy").as_deref(), Some("all:x"));
        assert_eq!(found("S.test:5000", "team/policy").as_deref(), Some("any:x"));
        assert_eq!(found("eu-1-az.r.test", "team/policy").as_deref(), Some("eu:x"));
        for registry in ["r.test", "test:5000", "a.b.test:5000", "s.test.org:5000", "eu-az.r.test"] {
            assert_eq!(found(registry, "team/policy"), None, "{registry}");
        }
    }

    #[test]
    fn a_challenge_may_have_commas_within_quotes() {
        let bearer = Challenge::Bearer {
            realm: "https://a.test/token?x=1".to_owned(),
            service: Some("r".to_owned()),
            scope: Some("repository:a:pull,push".to_owned()),
        };
        let header = r#"Bearer scope="repository:a:pull,push", realm="https://a.test/token?x=1",service=r"#;
        assert_eq!(Challenge::parse(header), Some(bearer));
        assert_eq!(Challenge::parse(r#"basic realm="x""#), Some(Challenge::Basic));
        assert_eq!(Challenge::parse("Bearer"), None);
    }
}
