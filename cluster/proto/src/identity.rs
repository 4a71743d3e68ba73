//! What a certificate says about a process, and which calls that allows.
//!
//! ```text
//! DNS name   meridian-cell, meridian-router or meridian-admin      the role
//! URI        meridian://CLUSTER[/REGION][?transitional]            the scope; releases before 0.3 neither write nor read it
//! ```
//! A process whose certificate has a scope talks only to processes of the same cluster, so several clusters can share a CA.

use std::fmt;

const SCHEME: &str = "meridian://";
const TRANSITIONAL: &str = "?transitional";

/// The URIs in the certificates of DatabaseRoles begin with this. Anyone who can write a DatabaseRole gets such a certificate,
/// with any common name, so it must not satisfy the rules that were written for a company's CA.
pub const DECLARED_ROLE_SCHEME: &str = "meridian-role://";

/// The role of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Identity {
    Cell,
    Router,
    /// `meridian init` and other tools, and the operator.
    Admin,
}

impl Identity {
    pub const ALL: [Identity; 3] = [Identity::Cell, Identity::Router, Identity::Admin];

    /// The DNS name that stands for it.
    pub fn name(self) -> &'static str {
        match self {
            Identity::Cell => "meridian-cell",
            Identity::Router => "meridian-router",
            Identity::Admin => "meridian-admin",
        }
    }
}

/// Where a certificate is valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    pub cluster: String,
    /// `None`: in any region.
    pub region: Option<String>,
    /// The process still accepts certificates without a scope, so a running cluster can replace them one by one.
    pub transitional: bool,
}

impl Scope {
    fn parse(uri: &str) -> Option<Scope> {
        let rest = uri.strip_prefix(SCHEME)?;
        let place = rest.strip_suffix(TRANSITIONAL).unwrap_or(rest);
        let (cluster, region) = place.split_once('/').unwrap_or((place, ""));
        Some(Scope {
            cluster: cluster.to_owned(),
            region: (!region.is_empty()).then(|| region.to_owned()),
            transitional: place != rest,
        })
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{}", self.cluster)?;
        if let Some(region) = &self.region {
            write!(f, "/{region}")?;
        }
        f.write_str(if self.transitional { TRANSITIONAL } else { "" })
    }
}

/// Everything that one process can ask of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    Status,
    Peers,
    /// The streams for batches, and for the relay between routers.
    Kv,
    CreateRange,
    /// A `CreateRange` that makes a waiting cell a member of the caller's cluster.
    Enlist,
    Join,
    Raft,
    AdoptVersion,
    Overview,
    Init,
    Decommission,
    Configure,
    SetPassword,
    ResetAccess,
    Drain,
    FinishUpgrade,
    InjectFault,
    Attest,
    Purge,
    Repair,
}

/// Why a certificate that the CA has signed is not enough.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the certificate is for cluster {theirs:?}, not for {ours:?}")]
    OtherCluster { ours: String, theirs: String },
    #[error("the certificate names no cluster: make one with `meridian certs node --cluster {0}`")]
    NoCluster(String),
    #[error("the certificate is for region {certified:?}, not for {claimed:?}")]
    OtherRegion { certified: String, claimed: String },
    #[error("the certificate is {role}, which may not call {call:?}: use one that is {needed}")]
    Role { role: &'static str, call: Call, needed: &'static str },
}

/// What a certificate says about its holder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claims {
    /// `None`: the certificate has none of our names, and allows no call.
    pub role: Option<Identity>,
    pub scope: Option<Scope>,
}

impl Claims {
    /// A role in any cluster and region.
    pub fn unscoped(role: Identity) -> Claims {
        Claims { role: Some(role), scope: None }
    }

    pub(crate) fn from_names(dns_names: &[String], uris: &[&str]) -> Claims {
        let is_named = |role: &Identity| dns_names.iter().any(|name| name.eq_ignore_ascii_case(role.name()));
        let role = Identity::ALL.into_iter().find(is_named);
        Claims { role, scope: uris.iter().copied().find_map(Scope::parse) }
    }

    pub fn region(&self) -> Option<&str> {
        self.scope.as_ref()?.region.as_deref()
    }

    /// Checks that `peer` belongs to the cluster of this certificate. Both ends of a connection check.
    ///
    /// # Errors
    /// `OtherCluster`, `NoCluster`.
    pub fn admit(&self, peer: &Claims) -> Result<(), Refusal> {
        let Some(ours) = &self.scope else { return Ok(()) };
        match &peer.scope {
            Some(theirs) if theirs.cluster == ours.cluster => Ok(()),
            Some(theirs) => {
                Err(Refusal::OtherCluster { ours: ours.cluster.clone(), theirs: theirs.cluster.clone() })
            }
            None if ours.transitional => Ok(()),
            None => Err(Refusal::NoCluster(ours.cluster.clone())),
        }
    }

    /// Checks the region that the holder says it stands in.
    ///
    /// # Errors
    /// `OtherRegion`.
    pub fn may_stand_in(&self, claimed: &str) -> Result<(), Refusal> {
        match self.region() {
            Some(certified) if certified != claimed => {
                Err(Refusal::OtherRegion { certified: certified.to_owned(), claimed: claimed.to_owned() })
            }
            _ => Ok(()),
        }
    }

    /// The one table of which role may make which call.
    ///
    /// # Errors
    /// `Role`.
    pub fn may_call(&self, call: Call) -> Result<(), Refusal> {
        use Identity::{Admin, Cell, Router};
        let allowed: &[Identity] = match call {
            Call::Status | Call::Peers => &Identity::ALL,
            // A router that creates a database seeds the first range of its domicile.
            Call::Kv | Call::CreateRange => &[Cell, Router],
            // The router has checked that a superuser asks.
            Call::InjectFault => &[Cell, Router],
            // The router has checked that the role may monitor the cluster.
            Call::Attest => &[Cell, Router],
            // A purge removes only what garbage collection may remove anyway.
            Call::Purge => &Identity::ALL,
            Call::Enlist | Call::Join | Call::Raft | Call::AdoptVersion => &[Cell],
            Call::Overview => &[Admin, Cell],
            Call::Init
            | Call::Decommission
            | Call::Configure
            | Call::SetPassword
            | Call::ResetAccess
            | Call::Drain
            | Call::Repair
            | Call::FinishUpgrade => &[Admin],
        };

        match self.role {
            Some(role) if allowed.contains(&role) => Ok(()),
            role => Err(Refusal::Role {
                role: role.map_or("of another kind", Identity::name),
                call,
                needed: allowed[0].name(),
            }),
        }
    }
}
