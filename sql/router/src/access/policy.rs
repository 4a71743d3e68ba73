//! The login rules of one version of the catalog, compiled, and their verdicts on a client.
//!
//! A fixed first rule gives SCRAM to every client that shows the cluster's admin certificate, so no text can lock out the administrator
//! or the operator. That key can set any password anyway.

use super::keys::{KeyAccess, KeyStatus, ProviderKeys};
use super::tokens::is_identity;
use catalog::RoleDescriptor;
use catalog::access::hba::{Attempt, Authentication, CertificateCheck, CertificateName, Method, Rules};
use catalog::access::ident::{Maps, Naming, Principal};
use catalog::access::{AccessConfig, TokenProvider};
use catalog::reserved::ROOT_ROLE_ID;
use catalog::rights::Need;
use parking_lot::Mutex;
use proto::clients::{ClientAuthorities, ClientChain, ClientNames};
use proto::identity::DECLARED_ROLE_SCHEME;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;

pub(crate) const CONTENTS_HINT: &str = "Give the contents of the file, not its path.";

/// The facts about a connection that rules look at.
pub(crate) struct Client {
    pub role: String,
    pub database: String,
    pub address: IpAddr,
    pub is_encrypted: bool,
    pub chain: Option<ClientChain>,
    /// Present if the chain is that of an administrator of the cluster.
    pub admin_certificate: Option<ClientNames>,
}

/// The way in which a session has logged in.
pub(crate) struct Login {
    pub client: Client,
    pub method: Method,
    /// `None`: there were no rules, or the fixed first rule has matched.
    pub rule_line: Option<u32>,
    /// Of a verified certificate.
    pub certificate: Option<ClientNames>,
    /// Of a verified token.
    pub token: Option<Principal>,
    /// The provider that has verified it.
    pub provider: Option<Arc<ProviderKeys>>,
}

impl Login {
    pub fn session_max(&self) -> Option<Duration> {
        self.provider.as_ref()?.provider.session_max_seconds.map(Duration::from_secs)
    }

    /// The person or program behind the role, as a token or a certificate names it.
    pub fn identity(&self) -> Option<&str> {
        let of_certificate = self.certificate.as_ref().filter(|_| self.method == Method::Certificate);
        self.token
            .as_ref()
            .map(|token| token.subject.as_str())
            .or(of_certificate.map(|names| names.distinguished_name.as_str()))
    }
}

pub(crate) struct Policy {
    /// `None`: every role logs in with its password.
    rules: Option<Rules>,
    maps: Maps,
    authorities: ClientAuthorities,
    providers: Vec<Arc<ProviderKeys>>,
}

/// Compiles the rules when they have changed, and keeps the keys of unchanged providers.
pub struct Policies {
    pub(crate) key_access: KeyAccess,
    newest: Mutex<Option<(Arc<RoleDescriptor>, Arc<Policy>)>>,
}

impl Policies {
    pub fn new(key_access: KeyAccess) -> Policies {
        Policies { key_access, newest: Mutex::default() }
    }

    pub(crate) fn has_rules(snapshot: &CatalogSnapshot) -> bool {
        let config = snapshot.role_by_id(ROOT_ROLE_ID).and_then(|root| root.access.as_ref());
        config.is_some_and(|config| config.hba.is_some())
    }

    /// # Errors
    /// The stored texts cannot be read. Only an administrator may then log in.
    pub(crate) fn of(&self, snapshot: &CatalogSnapshot) -> SqlResult<Arc<Policy>> {
        let root = snapshot
            .role_by_id(ROOT_ROLE_ID)
            .ok_or_else(|| SqlError::internal("the root role is missing"))?;
        let mut newest = self.newest.lock();
        let policy = match &*newest {
            Some((source, policy)) if Arc::ptr_eq(source, root) || source.access == root.access => {
                policy.clone()
            }
            earlier => {
                let known = earlier.as_ref().map_or(&[][..], |(_, policy)| &policy.providers);
                Arc::new(self.compile(root.access.as_deref(), known)?)
            }
        };
        *newest = Some((root.clone(), policy.clone()));
        Ok(policy)
    }

    /// Compiles rules that are not committed yet.
    ///
    /// # Errors
    /// F0000: a bundle of PEM is damaged.
    pub(crate) fn proposed(&self, snapshot: &CatalogSnapshot) -> SqlResult<Policy> {
        self.compile(snapshot.role_by_id(ROOT_ROLE_ID).and_then(|root| root.access.as_deref()), &[])
    }

    /// Loads the keys that are due, and reports on all. Call it every few seconds.
    pub async fn reload_keys(&self, snapshot: &CatalogSnapshot) -> Vec<KeyStatus> {
        let Ok(policy) = self.of(snapshot) else { return Vec::new() };
        futures::future::join_all(policy.providers.iter().map(|keys| keys.reload_if_due())).await;
        policy.providers.iter().map(|keys| keys.status()).collect()
    }

    fn compile(&self, config: Option<&AccessConfig>, known: &[Arc<ProviderKeys>]) -> SqlResult<Policy> {
        let empty = AccessConfig::default();
        let config = config.unwrap_or(&empty);
        let damaged = |what: &str, problem: String| {
            SqlError::new(SqlState::CONFIG_FILE_ERROR, format!("{what} cannot be used: {problem}"))
                .with_hint(CONTENTS_HINT)
        };
        let keys_of = |provider: &TokenProvider| {
            let unchanged = known.iter().find(|keys| keys.provider == *provider).cloned();
            unchanged
                .unwrap_or_else(|| Arc::new(ProviderKeys::new(provider.clone(), self.key_access.clone())))
        };

        let mut authorities = ClientAuthorities::default();
        if let Some(bundle) = &config.client_crl {
            authorities.revoke(bundle).map_err(|problem| damaged("meridian.client_crl", problem))?;
        }
        if let Some(bundle) = &config.client_ca {
            authorities.trust(bundle).map_err(|problem| damaged("meridian.client_ca", problem))?;
        }

        Ok(Policy {
            rules: config
                .hba
                .as_deref()
                .map(Rules::parse)
                .transpose()
                .map_err(|e| damaged("meridian.hba", e.problem))?,
            maps: Maps::parse(config.ident.as_deref().unwrap_or_default())
                .map_err(|e| damaged("meridian.ident", e.problem))?,
            authorities,
            providers: config.providers.iter().map(keys_of).collect(),
        })
    }
}

/// One client under one policy.
#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub policy: &'a Policy,
    pub snapshot: &'a CatalogSnapshot,
    pub client: &'a Client,
}

fn refused(message: String) -> SqlError {
    SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message)
}

impl<'a> Request<'a> {
    /// Returns the proofs that the client must give, and the line that asks for them. The caller applies the fixed first rule.
    ///
    /// # Errors
    /// 28000: no rule admits the client.
    pub(super) fn rule(self) -> SqlResult<(Authentication, Option<u32>)> {
        let Some(rules) = &self.policy.rules else { return Ok((Authentication::default(), None)) };
        let Client { role, database, address, is_encrypted, .. } = self.client;
        let found = self.snapshot.with_login_role(role, |role| {
            rules.first_match(Attempt { role, database, address: *address, is_encrypted: *is_encrypted })
        })?;

        // Drivers and tools recognise PostgreSQL's wording.
        let encryption = if *is_encrypted { "SSL encryption" } else { "no encryption" };
        let client = || format!("host \"{address}\", user \"{role}\", database \"{database}\", {encryption}");
        let message = match found {
            Some(rule) if rule.authentication.method != Method::Reject => {
                return Ok((rule.authentication.clone(), Some(rule.line_number)));
            }
            Some(_) => format!("pg_hba.conf rejects connection for {}", client()),
            None => format!("no pg_hba.conf entry for {}", client()),
        };
        Err(refused(message)
            .with_hint("An administrator can check meridian.hba with meridian_explain_login()."))
    }

    /// Verifies the client's certificate, if the rule asks for one.
    pub(super) fn certificate(self, rule: &Authentication) -> SqlResult<Option<ClientNames>> {
        if rule.certificate.is_none() {
            return Ok(None);
        }
        let chain = self.client.chain.as_ref().ok_or_else(|| {
            refused("connection requires a valid client certificate".to_owned())
                .with_hint("Connect with sslcert and sslkey.")
        })?;
        let verified = self.policy.authorities.verify(chain);
        let names =
            verified.map_err(|error| refused(format!("the client certificate is refused: {error}")))?;

        let is_declared = names.uri.as_ref().is_some_and(|uri| uri.starts_with(DECLARED_ROLE_SCHEME));
        let compares_uri = rule.certificate == Some(CertificateCheck::IssuerAndName)
            && rule.certificate_name == CertificateName::Uri;
        if is_declared && !compares_uri {
            let message = "the client certificate is refused: it was issued for a DatabaseRole";
            return Err(refused(message.to_owned()).with_hint("Only a rule with clientname=URI accepts it."));
        }
        Ok(Some(names))
    }

    pub(super) fn provider(self, name: &str) -> SqlResult<&'a Arc<ProviderKeys>> {
        let found = self.policy.providers.iter().find(|keys| keys.provider.name == name);
        found.ok_or_else(|| refused(format!("token provider \"{name}\" does not exist")))
    }

    /// Checks that the verified certificate and token belong to the role.
    pub(super) fn check_names(
        self,
        rule: &Authentication,
        certificate: Option<&ClientNames>,
        token: Option<&Principal>,
    ) -> SqlResult<()> {
        if let Some(names) = certificate.filter(|_| rule.certificate == Some(CertificateCheck::IssuerAndName))
        {
            let (name, kind) = match rule.certificate_name {
                CertificateName::Common => (names.common_name.as_ref(), "common name"),
                CertificateName::Distinguished => (Some(&names.distinguished_name), "subject"),
                CertificateName::Uri => (names.uri.as_ref(), "single URI"),
            };
            let name = name.filter(|name| is_identity(name));
            let name = name.ok_or_else(|| {
                refused(format!("the client certificate is refused: it has no usable {kind}"))
            })?;
            self.check_name(rule, &Principal { subject: name.clone(), groups: Vec::new() })?;
        }
        token.map_or(Ok(()), |principal| self.check_name(rule, principal))
    }

    fn reads_groups(self, rule: &Authentication) -> bool {
        let Method::Jwt { provider } = &rule.method else { return false };
        self.provider(provider).is_ok_and(|keys| keys.provider.groups_claim.is_some())
    }

    fn check_name(self, rule: &Authentication, principal: &Principal) -> SqlResult<()> {
        let (role, map) = (self.client.role.as_str(), rule.map.as_deref());
        let id = self.snapshot.role(role).map(|(id, _)| id);
        // Beside a password, a certificate is only a second proof, and its issuer cannot choose the role.
        let is_guarded =
            rule.method != Method::Scram && id.is_some_and(|id| is_administrator(self.snapshot, id));
        let allows = |naming| {
            self.snapshot.with_login_role(role, |role| self.policy.maps.allows(map, principal, role, naming))
        };

        let hint = match (allows(Naming::AnyPattern)?, map) {
            (true, _) if !is_guarded || allows(Naming::Literal)? => return Ok(()),
            (true, _) => {
                "A role that can become a superuser or create roles must be spelled out in the rule's map."
                    .to_owned()
            }
            (false, None) => "The rule has no map, so the identity must be the name of the role.".to_owned(),
            (false, Some(map)) if self.reads_groups(rule) => {
                let groups = principal.groups.len();
                format!(
                    "No line of map \"{map}\" allows it. The provider's groups_claim has found {groups} groups in the token."
                )
            }
            (false, Some(map)) => format!("No line of map \"{map}\" allows it."),
        };
        Err(refused(format!("identity \"{}\" may not log in as role \"{role}\"", principal.subject))
            .with_hint(hint))
    }

    /// Checks that a session's client could log in again as it did.
    ///
    /// # Errors
    /// The refusal that it would get, or the method that it would need instead.
    pub fn check_repeatable(self, login: &Login) -> SqlResult<()> {
        if self.client.admin_certificate.is_some() {
            return Ok(());
        }
        let (rule, _) = self.rule()?;
        if rule.method != login.method {
            let of_provider = match &rule.method {
                Method::Jwt { provider } => format!(" with provider \"{provider}\""),
                _ => String::new(),
            };
            return Err(refused(format!("it would need the method {}{of_provider}", rule.method.name())));
        }
        if let Some(ProviderKeys { provider: old, .. }) = login.provider.as_deref() {
            // The token is not kept, so it cannot be tried against the new options.
            let new = &self.provider(&old.name)?.provider;
            if *new != (TokenProvider { session_max_seconds: new.session_max_seconds, ..old.clone() }) {
                return Err(refused(format!(
                    "token provider \"{}\" has changed, and may refuse the token",
                    old.name
                )));
            }
        }
        self.check_names(&rule, self.certificate(&rule)?.as_ref(), login.token.as_ref())
    }
}

/// Whether the role is a superuser, or a member of one. An ADMIN option may let it lift a SET FALSE.
pub(crate) fn can_become_superuser(snapshot: &CatalogSnapshot, user_id: u32) -> bool {
    catalog::rights::memberships(snapshot, user_id)
        .into_iter()
        .any(|id| snapshot.may(id, Need::Superuser).is_ok())
}

/// Whether the role can become a superuser, or has CREATEROLE, with which it can join a role that can.
fn is_administrator(snapshot: &CatalogSnapshot, user_id: u32) -> bool {
    let mut groups = catalog::rights::memberships(snapshot, user_id).into_iter();
    groups.any(|id| snapshot.may(id, Need::CreateRole).is_ok())
}
