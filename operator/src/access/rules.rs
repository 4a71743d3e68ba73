//! Rules, maps, token providers and clients' CAs.
//!
//! Each text has an author: `spec.access` if there is one, and otherwise whoever has set it in SQL. The lines for DatabaseRoles are a
//! marked block within that text, and without `spec.access` the operator changes nothing outside the block.

use super::catalog::Roles;
use super::declaration::Login;
use crate::backup_sql::With;
use crate::durations::seconds;
use crate::error::OperatorError;
use crate::names::Names;
use crate::secrets;
use crate::sql::{literal, quoted};
use crds::Access;
use proto::certs::CA_CERT;
use std::collections::BTreeMap;
use tokio_postgres::{Client, Error};

/// The file in the routers' folder of token keys.
pub const KEYS_FILE: &str = "kubernetes.json";
/// The name of the token provider for ServiceAccounts, and of its map.
const PODS: &str = "k8s_pods";
const CERTIFICATES: &str = "k8s_certificates";

const HBA: &str = "meridian.hba";
const IDENT: &str = "meridian.ident";
const CLIENT_CA: &str = "meridian.client_ca";
const CLIENT_CRL: &str = "meridian.client_crl";

/// An author puts this line where the block belongs.
const PLACE: &str = "# DatabaseRoles";
const BEGIN: &str = "# BEGIN DatabaseRoles: the operator rewrites these lines";
const END: &str = "# END DatabaseRoles";
/// Any text refuses the log-ins that it does not match, so the block alone would shut out all other roles.
const DEFAULT_RULE: &str = "host all all all scram-sha-256 # the operator's default\n";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Provider {
    issuer: Option<String>,
    audience: String,
    identity_claim: String,
    groups_claim: Option<String>,
    keys_url: Option<String>,
    keys: Option<String>,
    keys_file: Option<String>,
    ca: Option<String>,
    session_max_seconds: Option<i64>,
}

impl Provider {
    fn statement(&self, name: &str) -> String {
        let issuer =
            self.issuer.as_ref().map(|issuer| format!(" ISSUER {}", literal(issuer))).unwrap_or_default();
        let with = With::default()
            .text("identity_claim", Some(&self.identity_claim))
            .text("groups_claim", self.groups_claim.as_deref())
            .text("keys_url", self.keys_url.as_deref())
            .text("keys", self.keys.as_deref())
            .text("keys_file", self.keys_file.as_deref())
            .text("ca", self.ca.as_deref())
            .text("session_max", self.session_max_seconds.map(|seconds| format!("{seconds} s")).as_deref());
        format!(
            "CREATE OR REPLACE TOKEN PROVIDER {}{issuer} AUDIENCE {}{}",
            quoted(name),
            literal(&self.audience),
            with.clause()
        )
    }
}

/// Everything that decides a log-in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    /// By the name of their setting.
    texts: BTreeMap<String, String>,
    providers: BTreeMap<String, Provider>,
}

impl Rules {
    pub async fn read(admin: &Client) -> Result<Rules, Error> {
        let mut rules = Rules::default();
        for row in admin.query("select name, value from meridian_catalog.access_settings", &[]).await? {
            rules.texts.insert(row.try_get(0)?, row.try_get(1)?);
        }

        let sql = "select *, session_max_seconds::int8 as seconds from meridian_catalog.token_providers";
        for row in admin.query(sql, &[]).await? {
            let provider = Provider {
                issuer: row.try_get("issuer")?,
                audience: row.try_get("audience")?,
                identity_claim: row.try_get("identity_claim")?,
                groups_claim: row.try_get("groups_claim")?,
                keys_url: row.try_get("keys_url")?,
                keys: row.try_get("keys")?,
                keys_file: row.try_get("keys_file")?,
                ca: row.try_get("ca")?,
                session_max_seconds: row.try_get("seconds")?,
            };
            rules.providers.insert(row.try_get("name")?, provider);
        }
        Ok(rules)
    }

    /// # Errors
    /// `Missing`: a Secret that `access` names does not exist.
    pub async fn of_spec(
        client: &kube::Client,
        names: &Names,
        access: &Access,
    ) -> Result<Rules, OperatorError> {
        let mut texts = vec![(HBA, access.rules.clone()), (IDENT, access.maps.clone())];
        if let Some(name) = &access.client_ca_secret_name {
            let field = "spec.access.clientCaSecretName";
            texts.push((
                CLIENT_CA,
                Some(secrets::given_text(client, &names.namespace, field, name, CA_CERT).await?),
            ));
            let list = secrets::text(&secrets::api(client, names).get(name).await?, "ca.crl");
            texts.push((CLIENT_CRL, list.filter(|list| !list.is_empty())));
        }

        let mut providers = BTreeMap::new();
        for given in &access.token_providers {
            let field = "spec.access.tokenProviders[].caSecretName";
            let ca = match &given.ca_secret_name {
                Some(name) => {
                    Some(secrets::given_text(client, &names.namespace, field, name, CA_CERT).await?)
                }
                None => None,
            };
            let provider = Provider {
                issuer: Some(given.issuer.clone()),
                audience: given.audience.clone(),
                identity_claim: given.identity_claim.clone().unwrap_or_else(|| "sub".to_owned()),
                groups_claim: given.groups_claim.clone(),
                keys_url: given.keys_url.clone(),
                keys: given.keys.clone(),
                keys_file: None,
                ca,
                session_max_seconds: given.session_max.as_deref().map(seconds),
            };
            providers.insert(given.name.clone(), provider);
        }

        let texts = texts.into_iter().filter_map(|(name, text)| Some((name.to_owned(), text?))).collect();
        Ok(Rules { texts, providers })
    }

    /// Replaces the generated parts by those for the declared roles. `ca` signs their certificates.
    pub fn with_roles(mut self, roles: &Roles, names: &Names, ca: Option<&str>) -> Rules {
        let (mut hba, mut ident) = (String::new(), String::new());
        let (mut has_pods, mut has_certificates) = (false, false);
        for (name, declaration) in roles.declared() {
            let (role, is_ordinary) = (quoted(name), roles.superuser_behind(name).is_none());
            let (method, map, identities) = match (&declaration.login, &declaration.certificate_uri) {
                (None | Some(Login::Password), _) => continue,
                (Some(Login::ServiceAccounts(subjects)), _) if is_ordinary => {
                    has_pods = true;
                    (format!("jwt provider={PODS}"), PODS, subjects.clone())
                }
                (Some(Login::Certificate), Some(uri)) if is_ordinary && ca.is_some() => {
                    has_certificates = true;
                    ("cert clientname=URI".to_owned(), CERTIFICATES, [uri.clone()].into())
                }
                // Somebody has made it a superuser, or its CA is missing. It must not fall through to the rules of other roles.
                _ => {
                    hba += &format!("host all {role} all reject\n");
                    continue;
                }
            };
            hba += &format!("hostssl all {role} all {method} map={map}\nhostnossl all {role} all reject\n");
            ident.extend(identities.iter().map(|identity| format!("{map} {} {role}\n", quoted(identity))));
        }

        if !hba.is_empty() {
            self.texts.entry(HBA.to_owned()).or_insert_with(|| DEFAULT_RULE.to_owned());
        }
        let ca = ca.filter(|_| has_certificates).map(|ca| format!("{}\n", ca.trim())).unwrap_or_default();
        for (name, block) in [(HBA, hba), (IDENT, ident), (CLIENT_CA, ca)] {
            let before = self.texts.remove(name);
            let text = with_block(before.as_deref().unwrap_or_default(), &block);
            if before.as_ref() == Some(&text) || !(text.is_empty() || text == DEFAULT_RULE) {
                self.texts.insert(name.to_owned(), text);
            }
        }

        self.providers.remove(PODS);
        if has_pods {
            let (audience, identity_claim, keys_file) =
                (names.host(), "sub".to_owned(), Some(KEYS_FILE.to_owned()));
            self.providers.insert(
                PODS.to_owned(),
                Provider { audience, identity_claim, keys_file, ..Default::default() },
            );
        }
        self
    }

    /// The statements that lead from `found` to these rules. SQL requires that whatever a rule names exists at every step.
    pub fn statements(&self, found: &Rules) -> Vec<String> {
        let set = |name: &str| {
            let text = self.texts.get(name).filter(|text| found.texts.get(name) != Some(*text))?;
            Some(format!("ALTER SYSTEM SET {name} = {}", literal(text)))
        };
        let reset = |name: &str| {
            (found.texts.contains_key(name) && !self.texts.contains_key(name))
                .then(|| format!("ALTER SYSTEM RESET {name}"))
        };
        let changed =
            self.providers.iter().filter(|(name, provider)| found.providers.get(*name) != Some(*provider));
        let dropped = found.providers.keys().filter(|name| !self.providers.contains_key(*name));

        let mut statements: Vec<String> = changed.map(|(name, provider)| provider.statement(name)).collect();
        statements.extend([CLIENT_CRL, CLIENT_CA, IDENT, HBA].into_iter().filter_map(set));
        statements.extend([HBA, IDENT, CLIENT_CA, CLIENT_CRL].into_iter().filter_map(reset));
        statements.extend(dropped.map(|name| format!("DROP TOKEN PROVIDER IF EXISTS {}", quoted(name))));
        statements
    }

    /// Adds the line itself to an error that gives its number, and counts that number without the generated lines.
    pub fn quote_line(&self, error: &str) -> String {
        let quoted = || {
            let (before, rest) = error.split_once("line ")?;
            let (number, rest) = rest.split_once(" of ")?;
            let (_, text) = self.texts.iter().find(|(name, _)| rest.starts_with(name.as_str()))?;
            let lines: Vec<&str> = text.split_inclusive('\n').collect();
            let head = lines.get(..number.parse().ok()?)?;
            let (line, number) = (head.last()?.trim(), with_block(&head.concat(), "").lines().count());
            Some(format!("{before}line {number} of {rest}; that line is `{line}`"))
        };
        quoted().unwrap_or_else(|| error.to_owned())
    }
}

/// The role patterns of the rules that ask for a password. `None`: there are no rules, so every role may give its password.
pub struct PasswordRules(Option<Vec<String>>);

impl PasswordRules {
    pub async fn read(admin: &Client) -> Result<PasswordRules, Error> {
        let sql = "select user_name, auth_method in ('reject', 'cert', 'jwt') from pg_hba_file_rules";
        let mut patterns = None;
        for row in admin.query(sql, &[]).await? {
            let patterns: &mut Vec<String> = patterns.get_or_insert_default();
            if !row.try_get::<_, bool>(1)? {
                patterns.extend(row.try_get::<_, Vec<String>>(0)?);
            }
        }
        Ok(PasswordRules(patterns))
    }

    /// Returns false only if no rule can admit the role, from any address. A regular expression is assumed to match.
    pub fn may_admit(&self, role: &str, roles: &Roles) -> bool {
        let groups = roles.with_groups(role);
        let fits = |pattern: &String| {
            ["all", role].contains(&pattern.as_str())
                || pattern.starts_with('/')
                || pattern.strip_prefix('+').is_some_and(|group| groups.contains(group))
        };
        self.0.as_ref().is_none_or(|patterns| patterns.iter().any(fits))
    }
}

/// Puts `block` in place of the previous one, or else after the line [`PLACE`], or else first. An empty block leaves no trace.
fn with_block(text: &str, block: &str) -> String {
    let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
    let find = |lines: &[&str], wanted: &str| lines.iter().position(|line| line.trim() == wanted);
    let previous = find(&lines, BEGIN);
    if let Some(begin) = previous {
        let length = find(&lines[begin..], END).unwrap_or(0);
        lines.drain(begin..=begin + length);
    }
    if block.is_empty() {
        return lines.concat();
    }

    let (head, tail) = lines.split_at(previous.or(find(&lines, PLACE).map(|at| at + 1)).unwrap_or(0));
    let (head, tail) = (head.concat(), tail.concat());
    let newline = if head.is_empty() || head.ends_with('\n') { "" } else { "\n" };
    format!("{head}{newline}{BEGIN}\n{block}{END}\n{}", tail.trim_start_matches('\u{feff}'))
}

#[cfg(test)]
mod tests;
