//! CA, certificates and passwords. What is random is made once and kept in a Secret that outlives the Database.

use crate::apply::{apply, covers};
use crate::build::Certificates;
use crate::certificates::{self, CA_VALID, Holder, Stored};
use crate::error::{OperatorError, Problem};
use crate::names::{Names, OPERATOR_NAME};
use crate::ready_made::{self, Given};
use base64::{Engine, engine::general_purpose::STANDARD};
use crds::DatabaseSpec;
use k8s_openapi::api::core::v1::Secret;
use kube::{
    Api, Client,
    api::{DeleteParams, ListParams, Patch, PatchParams, PostParams},
};
use proto::{
    TlsFiles,
    certs::{self, CA_CERT, NODE_CERT, NODE_KEY, Pair},
};
use rand::RngExt;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::SystemTime;

/// Length of the generated passwords: 24 letters and digits, 142 bits.
const PASSWORD_CHARS: usize = 24;
/// In the operator's Secret: a cluster of this name was made.
const KNOWN: &str = "initialized";
/// There too: this operator has begun to make one.
const BEGUN: &str = "founding";
/// There too: the id of the cluster, as in the status.
pub const CLUSTER_ID: &str = "clusterId";
/// There too: the Database has been ready.
const WAS_READY: &str = "wasReady";
/// The operator's own role.
pub const ROLE: &str = "meridian";

/// All that is needed to talk to the processes.
pub struct Keys {
    pub certificates: Certificates,
    /// As an admin, who may give orders.
    pub admin: Arc<TlsFiles>,
    /// Of [`ROLE`].
    pub password: String,
    /// A cluster of this name was made before, and may have data.
    pub is_known: bool,
    /// Its id, once a cell of this Kubernetes cluster has told it.
    pub cluster_id: Option<String>,
    /// Applications may have been told to begin.
    pub was_ready: bool,
    has_begun: bool,
    /// Ready-made certificates that were not taken.
    pub problems: Vec<Problem>,
}

/// What this Kubernetes cluster remembers of the making of the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Founding {
    NotBegun,
    /// By its own operator.
    Begun,
    Done,
}

impl Keys {
    pub fn founding(&self) -> Founding {
        match (self.is_known, self.has_begun) {
            (true, _) => Founding::Done,
            (false, true) => Founding::Begun,
            (false, false) => Founding::NotBegun,
        }
    }
}

pub fn text(secret: &Secret, key: &str) -> Option<String> {
    String::from_utf8(secret.data.as_ref()?.get(key)?.0.clone()).ok()
}
pub fn pair(secret: &Secret, cert: &str, key: &str) -> Option<Pair> {
    Some(Pair { cert: text(secret, cert)?, key: text(secret, key)? })
}
pub fn api(client: &Client, names: &Names) -> Api<Secret> {
    Api::namespaced(client.clone(), &names.namespace)
}

pub fn generate_password() -> String {
    const ALPHABET: &[u8] = b"ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789";
    let mut rng = rand::rng();
    (0..PASSWORD_CHARS).map(|_| char::from(ALPHABET[rng.random_range(0..ALPHABET.len())])).collect()
}

/// A Secret that stays when the Database goes.
fn kept(names: &Names, name: &str, data: &[(&str, &str)]) -> Value {
    let data: serde_json::Map<String, Value> =
        data.iter().map(|(k, v)| ((*k).to_owned(), STANDARD.encode(v).into())).collect();
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": { "name": name, "namespace": names.namespace, "labels": names.labels_kept() },
        "type": "Opaque",
        "data": data,
    })
}

/// Reads a Secret, or makes it: never over one that is there.
async fn read_or_make(
    client: &Client,
    names: &Names,
    name: &str,
    make: impl FnOnce() -> Result<Value, OperatorError>,
) -> Result<Secret, OperatorError> {
    let api = api(client, names);
    if let Some(found) = api.get_opt(name).await? {
        // Only the labels are restored. Applying unconditionally would write the Secret again after each change of its data.
        if !covers(&json!(found.metadata.labels), &names.labels_kept()) {
            let mut wanted = kept(names, name, &[]);
            wanted["data"] = json!(found.data);
            apply(client, &wanted).await?;
        }
        return Ok(found);
    }
    let secret: Secret = serde_json::from_value(make()?).expect("it is written as a Secret above");
    let params = PostParams { field_manager: Some(OPERATOR_NAME.to_owned()), ..Default::default() };
    Ok(api.create(&params, &secret).await?)
}

/// Reads or makes everything. `mounted`: the Secrets that pods and their templates name.
///
/// # Errors
/// `Missing`: a Secret of `spec.tls` or `spec.operatorSecretName` is not there, or lacks something.
pub async fn keys(
    client: &Client,
    names: &Names,
    spec: &DatabaseSpec,
    mounted: &BTreeSet<String>,
) -> Result<Keys, OperatorError> {
    let tls = spec.tls.clone().unwrap_or_default();
    let ca = match tls.ready_made {
        Some(true) => None,
        _ => Some(signing_ca(client, names, spec).await?),
    };
    let (own, password) = own_secret(client, names, spec).await?;

    let regions: Vec<&str> = spec.regions.iter().map(|r| r.name.as_str()).collect();
    let holders = certificates::holders(names, &regions, mounted);
    let mut there = BTreeMap::new();
    for name in holders.keys() {
        there.extend(stored(client, names, name).await?.map(|stored| (name.clone(), stored)));
    }

    let mut problems = Vec::new();
    let mut certificates = match &ca {
        Some(ca) => certificates::issue(ca, names, &holders, &there)?,
        None => {
            let given = given_certificates(client, names, &regions, &holders, &there, &mut problems).await?;
            ready_made::adopt(&given, &there)
        }
    };
    if let Some(name) = &tls.trust_secret_name {
        let more = api(client, names).get_opt(name).await?.and_then(|secret| text(&secret, CA_CERT));
        let message = format!("spec.tls.trustSecretName: Secret {name} does not exist, or lacks {CA_CERT}");
        let more = more.ok_or(OperatorError::Missing { reason: "SecretMissing", message })?;
        certificates.ca = certificates::trusting(&certificates.ca, &more);
    }

    Ok(Keys {
        admin: TlsFiles::from_pem(&certificates.ca, &certificates.pairs[&names.operator_tls()])?,
        certificates,
        password,
        is_known: text(&own, KNOWN).is_some(),
        cluster_id: text(&own, CLUSTER_ID),
        was_ready: text(&own, WAS_READY).is_some(),
        has_begun: text(&own, BEGUN).is_some(),
        problems,
    })
}

/// The given one, or the operator's own.
async fn signing_ca(client: &Client, names: &Names, spec: &DatabaseSpec) -> Result<Pair, OperatorError> {
    Ok(match spec.tls.as_ref().and_then(|t| t.secret_name.as_ref()) {
        Some(name) => {
            let missing = |what: &str| OperatorError::Missing {
                reason: "SecretMissing",
                message: format!("spec.tls.secretName: Secret {name} {what}"),
            };
            let secret = api(client, names).get_opt(name).await?.ok_or_else(|| missing("does not exist"))?;
            pair(&secret, "tls.crt", "tls.key").ok_or_else(|| missing("lacks tls.crt or tls.key"))?
        }
        None => own_ca(client, names, &names.ca_secret()).await?,
    })
}

/// Reads a CA of the operator's from the Secret `name`, or makes it.
///
/// # Errors
/// `Missing`: the Secret is damaged.
pub async fn own_ca(client: &Client, names: &Names, name: &str) -> Result<Pair, OperatorError> {
    let make = || {
        let ca = certs::ca(Some(CA_VALID))?;
        Ok(kept(names, name, &[("tls.crt", &ca.cert), ("tls.key", &ca.key)]))
    };
    let secret = read_or_make(client, names, name, make).await?;
    pair(&secret, "tls.crt", "tls.key").ok_or_else(|| OperatorError::Missing {
        reason: "SecretDamaged",
        message: format!("Secret {name} lacks tls.crt or tls.key; delete it to get a new CA"),
    })
}

/// The operator's Secret, and the password of [`ROLE`]. One that is given is copied there, where the other controllers read it.
async fn own_secret(
    client: &Client,
    names: &Names,
    spec: &DatabaseSpec,
) -> Result<(Secret, String), OperatorError> {
    let given = match &spec.operator_secret_name {
        Some(name) => Some(given_password(client, names, name).await?),
        None => None,
    };
    let name = names.operator_secret();
    let make = || {
        let password = given.clone().unwrap_or_else(generate_password);
        Ok(kept(names, &name, &[("user", ROLE), ("password", &password)]))
    };
    let own = read_or_make(client, names, &name, make).await?;

    let there = text(&own, "password");
    if given.is_some() && given != there {
        note(client, names, "password", given.as_deref().unwrap_or_default()).await?;
    }
    let password = given.or(there).ok_or_else(|| OperatorError::Missing {
        reason: "SecretDamaged",
        message: format!("Secret {name} lacks the password of role {ROLE}"),
    })?;
    Ok((own, password))
}

/// Those that can be used, by the names of the mounted Secrets. One that cannot does not hold up the renewal of the others.
///
/// # Errors
/// `Missing`: a holder of the spec would have no certificate at all.
async fn given_certificates(
    client: &Client,
    names: &Names,
    regions: &[&str],
    holders: &BTreeMap<String, Holder>,
    there: &BTreeMap<String, Stored>,
    problems: &mut Vec<Problem>,
) -> Result<BTreeMap<String, Given>, OperatorError> {
    let mut all = BTreeMap::new();
    for (mounted, holder) in holders {
        let name = ready_made::secret_name(names, holder);
        let why = match read_given(api(client, names).get_opt(&name).await?, holder, names) {
            Ok(given) => {
                all.insert(mounted.clone(), given);
                continue;
            }
            Err(why) => why,
        };

        // A region that has left the spec keeps what it has.
        if holder.region.as_deref().is_none_or(|region| regions.contains(&region)) {
            let (reason, message) = ("CertificateUnfit", format!("spec.tls.readyMade: Secret {name} {why}"));
            if !there.contains_key(mounted) {
                return Err(OperatorError::Missing { reason, message });
            }
            problems.push(Problem { reason, message });
        }
    }
    Ok(all)
}

fn read_given(secret: Option<Secret>, holder: &Holder, names: &Names) -> Result<Given, String> {
    let secret = secret.ok_or("does not exist")?;
    let files = text(&secret, CA_CERT).zip(pair(&secret, "tls.crt", "tls.key"));
    let (ca, pair) = files.ok_or("lacks tls.crt, tls.key or ca.crt")?;

    let given = Given { ca, pair };
    ready_made::check(&given, holder, names)?;
    Ok(given)
}

/// The operator's certificate and the password of [`ROLE`], to log in beside a reconcile; `None`: they have not been made yet.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn own_login(
    client: &Client,
    names: &Names,
) -> Result<Option<(Arc<TlsFiles>, String)>, OperatorError> {
    let tls = stored(client, names, &names.operator_tls()).await?;
    let tls = tls.map(|stored| TlsFiles::from_pem(&stored.trusted, &stored.pair)).transpose()?;
    let own = api(client, names).get_opt(&names.operator_secret()).await?;
    Ok(tls.zip(own.and_then(|s| text(&s, "password"))))
}

async fn stored(client: &Client, names: &Names, name: &str) -> kube::Result<Option<Stored>> {
    let read = |s: Secret| {
        Some(Stored {
            trusted: text(&s, CA_CERT)?,
            pair: pair(&s, NODE_CERT, NODE_KEY)?,
            changed: last_change(&s),
        })
    };
    Ok(api(client, names).get_opt(name).await?.and_then(read))
}

/// Deletes the certificates of this Database but the named ones.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn delete_certificates_except(client: &Client, names: &Names, kept: &[String]) -> kube::Result<()> {
    let others: Vec<String> = kept.iter().map(|name| format!("metadata.name!={name}")).collect();
    let unused = ListParams::default().labels(&names.selector_text("tls")).fields(&others.join(","));
    api(client, names).delete_collection(&DeleteParams::default(), &unused).await.map(drop)
}

fn last_change(secret: &Secret) -> Option<SystemTime> {
    let fields = secret.metadata.managed_fields.as_ref()?;
    let ours = fields.iter().filter(|f| f.manager.as_deref() == Some(OPERATOR_NAME));
    ours.filter_map(|f| f.time.as_ref()).map(|t| SystemTime::from(t.0)).max()
}

/// Writes down that a cluster of this name exists: no other is made while the Secret is there.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn note_known(client: &Client, names: &Names) -> Result<(), OperatorError> {
    note(client, names, KNOWN, "true").await
}

/// Writes down the cluster's id: no other is taken for it while the Secret is there.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn note_id(client: &Client, names: &Names, id: &[u8]) -> Result<(), OperatorError> {
    note(client, names, CLUSTER_ID, &hex::encode(id)).await
}

/// Writes down that the Database has been ready: from now on `Ready` does not wait for a placement.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn note_ready(client: &Client, names: &Names) -> Result<(), OperatorError> {
    note(client, names, WAS_READY, "true").await
}

/// Writes down that this operator begins to make the database, so that it may complete it.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn note_begun(client: &Client, names: &Names) -> Result<(), OperatorError> {
    note(client, names, BEGUN, "true").await
}

async fn note(client: &Client, names: &Names, key: &str, value: &str) -> Result<(), OperatorError> {
    let patch = json!({ "data": { key: STANDARD.encode(value) } });
    let params = PatchParams { field_manager: Some(OPERATOR_NAME.to_owned()), ..Default::default() };
    api(client, names).patch(&names.operator_secret(), &params, &Patch::Merge(&patch)).await?;
    Ok(())
}

/// A role with its password, and the Secret that tells applications.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    pub role: String,
    pub password: String,
}

/// Passwords of all roles of the spec. Each has a Secret with all that a client needs, made anew when something in it changes.
///
/// # Errors
/// `Missing`: a Secret that the spec names is not there, or lacks `password`.
pub async fn logins(
    client: &Client,
    names: &Names,
    spec: &DatabaseSpec,
    ca: &str,
) -> Result<Vec<Login>, OperatorError> {
    let first = spec.databases.first().map(|d| d.name.as_str()).unwrap_or_default();
    let owners = spec.databases.iter().map(|d| {
        (names.database_secret(&d.name), d.owner.as_str(), d.name.as_str(), d.secret_name.as_deref())
    });
    let users = spec.users.iter().flatten();
    let users = users.map(|u| (names.user_secret(&u.name), u.name.as_str(), first, u.secret_name.as_deref()));
    let mut out: Vec<Login> = Vec::new();
    for (secret_name, role, database, given) in owners.chain(users) {
        let password = match (out.iter().find(|l| l.role == role), given) {
            // The owner of several databases has one password.
            (Some(known), _) => known.password.clone(),
            (None, Some(given)) => given_password(client, names, given).await?,
            (None, None) => {
                let there = api(client, names).get_opt(&secret_name).await?;
                there.and_then(|s| text(&s, "password")).unwrap_or_else(generate_password)
            }
        };
        let (host, port) = (names.host(), crate::ports::CLIENT.to_string());
        // The alphabet of generated passwords needs no escapes; one that was given may.
        let uri =
            format!("postgresql://{role}:{}@{host}:{port}/{database}?sslmode=require", escape(&password));
        let data = [
            ("uri", uri.as_str()),
            ("host", &host),
            ("port", &port),
            ("user", role),
            ("password", &password),
            ("dbname", database),
            ("ca.crt", ca),
        ];
        apply(client, &kept(names, &secret_name, &data)).await?;
        if !out.iter().any(|l| l.role == role) {
            out.push(Login { role: role.to_owned(), password });
        }
    }
    Ok(out)
}

/// Reads one key of a Secret that `field` of a spec names.
///
/// # Errors
/// `Missing`: the Secret or the key does not exist.
pub async fn given_text(
    client: &Client,
    namespace: &str,
    field: &str,
    name: &str,
    key: &str,
) -> Result<String, OperatorError> {
    let missing = |what: String| OperatorError::Missing {
        reason: "SecretMissing",
        message: format!("{field}: Secret {name} {what}"),
    };
    let secret = Api::<Secret>::namespaced(client.clone(), namespace).get_opt(name).await?;
    let secret = secret.ok_or_else(|| missing("does not exist".to_owned()))?;
    text(&secret, key)
        .filter(|text| !text.is_empty())
        .ok_or_else(|| missing(format!("lacks the key `{key}`")))
}

async fn given_password(client: &Client, names: &Names, name: &str) -> Result<String, OperatorError> {
    let missing = |what: &str| OperatorError::Missing {
        reason: "SecretMissing",
        message: format!("Secret {name}, which the spec names for a password, {what}"),
    };
    let secret = api(client, names).get_opt(name).await?.ok_or_else(|| missing("does not exist"))?;
    text(&secret, "password").filter(|p| !p.is_empty()).ok_or_else(|| missing("lacks the key `password`"))
}

/// For the place of a password in a URI. Source: RFC 3986, section 2.3.
pub fn escape(text: &str) -> String {
    let plain = |b: u8| b.is_ascii_alphanumeric() || b"-._~".contains(&b);
    text.bytes().map(|b| if plain(b) { char::from(b).to_string() } else { format!("%{b:02X}") }).collect()
}
