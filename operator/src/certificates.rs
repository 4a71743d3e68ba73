//! Decides which certificates a Database has, and when each is replaced.
//!
//! Two changes go through phases, so that no process is refused meanwhile:
//! - A new CA is trusted first, beside the old one. It signs only when every process has had time to read that.
//! - Releases before 0.3 gave all cells one certificate and all routers another, with neither cluster nor region in them. While a pod
//!   still mounts one of these, the new certificates are transitional (`proto::identity::Scope`).

use crate::build::Certificates;
use crate::error::OperatorError;
use crate::names::Names;
use proto::certs::{self, Facts, Pair};
use proto::identity::{Claims, Identity, Scope};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

const DAY: Duration = Duration::from_secs(86_400);
pub const CA_VALID: Duration = DAY.saturating_mul(3_650);
pub const VALID: Duration = DAY.saturating_mul(90);
/// Certificates with less left are renewed.
pub const RENEW_BEFORE: Duration = DAY.saturating_mul(30);
/// For the kubelet to bring a changed Secret to every pod.
const SPREAD: Duration = Duration::from_secs(300);
const PEM_BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const PEM_END: &str = "-----END CERTIFICATE-----";

/// What the Secret of a certificate holds now.
pub struct Stored {
    /// The CAs that its holders trust, as PEM.
    pub trusted: String,
    pub pair: Pair,
    pub changed: Option<SystemTime>,
}

/// The processes that share a certificate.
pub struct Holder {
    pub role: Identity,
    pub region: Option<String>,
}

impl Holder {
    fn is_of_earlier_release(&self) -> bool {
        self.role != Identity::Admin && self.region.is_none()
    }
}

/// The holders by the names of their Secrets: those of the spec, and those that are on their way out but still mounted.
pub fn holders(names: &Names, regions: &[&str], mounted: &BTreeSet<String>) -> BTreeMap<String, Holder> {
    let mut holders =
        BTreeMap::from([(names.operator_tls(), Holder { role: Identity::Admin, region: None })]);
    let of_spec = regions.iter().map(|region| Some(*region));
    let of_pods = mounted.iter().map(|secret| secret.split_once('.').map(|(_, region)| region));

    for region in of_spec.chain(of_pods) {
        for (role, secret) in
            [(Identity::Cell, names.cell_tls(region)), (Identity::Router, names.router_tls(region))]
        {
            if region.is_some_and(|region| regions.contains(&region)) || mounted.contains(&secret) {
                holders.insert(secret, Holder { role, region: region.map(str::to_owned) });
            }
        }
    }
    holders
}

/// Keeps the stored certificates that still serve, and issues the others.
///
/// # Errors
/// `ca` is not the certificate and key of a CA.
pub fn issue(
    ca: &Pair,
    names: &Names,
    holders: &BTreeMap<String, Holder>,
    stored: &BTreeMap<String, Stored>,
) -> Result<Certificates, OperatorError> {
    let facts: BTreeMap<&String, Facts> =
        stored.iter().filter_map(|(secret, s)| Some((secret, certs::facts(&s.pair.cert)?))).collect();
    let issuer = certs::facts(&ca.cert).and_then(|facts| facts.key_id);
    let trusted = stored.values().next().map(|s| s.trusted.clone()).unwrap_or_default();
    let is_trusted = trusted.contains(ca.cert.trim());
    let has_spread = has_spread(stored);
    let transitional = holders.values().any(Holder::is_of_earlier_release)
        || facts.values().any(|f| f.claims.scope.is_none());

    let mut pairs = BTreeMap::new();
    for (secret, holder) in holders {
        let scope = Scope { cluster: names.cluster(), region: holder.region.clone(), transitional };
        let claims =
            Claims { role: Some(holder.role), scope: (!holder.is_of_earlier_release()).then_some(scope) };
        let hosts = &sql_hosts(names, holder, holders);

        let stays = facts.get(secret).is_some_and(|facts| match facts.issuer_key_id == issuer {
            true => serves(facts, &claims, hosts),
            false => !(is_trusted && has_spread),
        });
        let pair =
            if stays { stored[secret].pair.clone() } else { certs::node(ca, &claims, hosts, Some(VALID))? };
        pairs.insert(secret.clone(), pair);
    }

    let all_are_new =
        holders.keys().all(|secret| facts.get(secret).is_some_and(|f| f.issuer_key_id == issuer));
    let ca = match () {
        // No process shows a certificate of an older CA any more.
        () if trusted.is_empty() || has_spread && all_are_new => ca.cert.clone(),
        () if is_trusted => trusted,
        () => format!("{}\n{}", ca.cert.trim(), first_certificate(&trusted)),
    };
    Ok(Certificates { ca, pairs })
}

/// Whether every process has had time to read what is stored.
pub fn has_spread(stored: &BTreeMap<String, Stored>) -> bool {
    stored.values().filter_map(|s| s.changed).all(|at| at.elapsed().is_ok_and(|age| age > SPREAD))
}

fn serves(facts: &Facts, claims: &Claims, hosts: &[String]) -> bool {
    facts.until > SystemTime::now() + RENEW_BEFORE
        && facts.claims == *claims
        && hosts.iter().all(|host| facts.names.contains(host))
}

/// The names under which SQL clients reach a holder. They include the leaseholder Service before `routers.inCells` is set, because
/// a changed Secret takes a while to reach the pods.
fn sql_hosts(names: &Names, holder: &Holder, holders: &BTreeMap<String, Holder>) -> Vec<String> {
    let mut services = Vec::new();
    if holder.role == Identity::Router {
        let regions: BTreeSet<&str> =
            holders.values().filter_map(|holder| holder.region.as_deref()).collect();
        services.push(names.database.clone());
        services.extend(regions.iter().map(|region| names.routers_of(region)));
    }
    services.extend(holder.region.iter().map(|region| names.leaseholder_of(region)));
    if services.is_empty() {
        return Vec::new();
    }

    let in_cluster = services.into_iter().flat_map(|service| {
        let (short, host) = (format!("{service}.{}", names.namespace), names.host_of(&service));
        [format!("{host}.cluster.local"), host, short, service]
    });
    in_cluster.chain(["localhost".to_owned(), "127.0.0.1".to_owned()]).collect()
}

fn first_certificate(pem: &str) -> &str {
    pem.find(PEM_END).map_or(pem, |at| &pem[..at + PEM_END.len()])
}

/// The certificates in a text, without what stands between them.
pub fn pem_blocks(pem: &str) -> impl Iterator<Item = &str> {
    let blocks = pem.split_inclusive(PEM_END).filter(|block| block.ends_with(PEM_END));
    blocks.filter_map(|block| block.find(PEM_BEGIN).map(|at| &block[at..]))
}

/// Adds the CAs of `more` that `trusted` lacks.
pub fn trusting(trusted: &str, more: &str) -> String {
    let mut all = trusted.to_owned();
    for ca in pem_blocks(more) {
        if !all.contains(ca) {
            let separator = if all.is_empty() || all.ends_with('\n') { "" } else { "\n" };
            all = format!("{all}{separator}{ca}\n");
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    const CELL: &str = "shop-cell-tls.eu";

    /// One reconcile, long after the one that left `before`.
    fn look(ca: &Pair, before: Option<&Certificates>, mounted: &[&str]) -> Certificates {
        let names = Names { database: "shop".to_owned(), namespace: "default".to_owned() };
        let holders = holders(&names, &["eu"], &mounted.iter().map(|name| (*name).to_owned()).collect());
        let read = |secret: &String| {
            let pair = before?.pairs.get(secret)?.clone();
            Some((secret.clone(), Stored { trusted: before?.ca.clone(), pair, changed: None }))
        };
        issue(ca, &names, &holders, &holders.keys().filter_map(read).collect()).unwrap()
    }

    fn texts(certificates: &Certificates) -> Vec<&String> {
        certificates.pairs.values().map(|pair| &pair.cert).collect()
    }

    fn claims(pair: &Pair) -> Claims {
        certs::facts(&pair.cert).unwrap().claims
    }

    fn all_talk(a: &Certificates, b: &Certificates) -> bool {
        let all: Vec<Claims> = a.pairs.values().chain(b.pairs.values()).map(claims).collect();
        all.iter().all(|own| all.iter().all(|peer| own.admit(peer).is_ok()))
    }

    #[test]
    fn certificates_stay_until_they_must_be_renewed() {
        let ca = certs::ca(Some(CA_VALID)).unwrap();
        let mut first = look(&ca, None, &[]);
        let second = look(&ca, Some(&first), &[]);
        assert_eq!((texts(&second), &second.ca), (texts(&first), &ca.cert));

        let short = certs::node(&ca, &claims(&first.pairs[CELL]), &[], Some(DAY)).unwrap();
        first.pairs.insert(CELL.to_owned(), short.clone());
        assert_ne!(look(&ca, Some(&first), &[]).pairs[CELL].cert, short.cert);
    }

    #[test]
    fn a_new_ca_is_trusted_before_it_signs_and_the_old_one_is_forgotten_last() {
        let (old, new) = (certs::ca(None).unwrap(), certs::ca(None).unwrap());
        let first = look(&old, None, &[]);
        let both = look(&new, Some(&first), &[]);
        assert!(both.ca.contains(new.cert.trim()) && both.ca.contains(old.cert.trim()));
        assert_eq!(texts(&both), texts(&first), "cells that have not read the new CA still know them");

        let switched = look(&new, Some(&both), &[]);
        assert_ne!(switched.pairs[CELL].cert, first.pairs[CELL].cert);
        assert_eq!(switched.ca, both.ca, "others may still show a certificate of the old one");
        assert_eq!(look(&new, Some(&switched), &[]).ca, new.cert);
    }

    #[test]
    fn a_further_ca_stays_trusted_through_a_change_of_the_one_that_signs() {
        let (old, new) = (certs::ca(None).unwrap(), certs::ca(None).unwrap());
        let both = format!("# a comment\n{}{}", old.cert, new.cert);
        let with_both = |made: Certificates| Certificates { ca: trusting(&made.ca, &both), ..made };

        let first = with_both(look(&old, None, &[]));
        assert_eq!(with_both(look(&old, Some(&first), &[])).ca, first.ca, "nothing is written at rest");

        let switched = with_both(look(&new, Some(&first), &[]));
        assert_ne!(switched.pairs[CELL].cert, first.pairs[CELL].cert);
        let later = with_both(look(&new, Some(&switched), &[]));
        assert!(pem_blocks(&later.ca).eq([new.cert.trim(), old.cert.trim()]));
    }

    #[test]
    fn certificates_without_a_scope_are_accepted_until_their_last_pod_has_gone() {
        let ca = certs::ca(None).unwrap();
        let secrets = ["shop-cell-tls", "shop-router-tls", "shop-operator-tls"].map(str::to_owned);
        let pairs = Identity::ALL.map(|role| certs::node(&ca, &Claims::unscoped(role), &[], None).unwrap());
        let old = Certificates { ca: ca.cert.clone(), pairs: secrets.into_iter().zip(pairs).collect() };

        let rolling = look(&ca, Some(&old), &["shop-cell-tls", "shop-router-tls"]);
        let mut last_router = look(&ca, Some(&rolling), &[CELL, "shop-router-tls"]);
        assert!(all_talk(&old, &rolling) && all_talk(&old, &last_router));

        let done = look(&ca, Some(&last_router), &[CELL]);
        last_router.pairs.remove("shop-router-tls");
        assert!(all_talk(&last_router, &done) && !all_talk(&old, &done));
        assert_eq!(claims(&done.pairs[CELL]).scope.unwrap().to_string(), "meridian://shop.default/eu");
    }

    #[test]
    fn cells_and_routers_have_the_name_of_their_own_leaseholder_service() {
        let made = look(&certs::ca(None).unwrap(), None, &["shop-cell-tls.us"]);
        let host = "shop-leaseholder-eu.default.svc".to_owned();
        let named =
            made.pairs.iter().filter(|(_, pair)| certs::facts(&pair.cert).unwrap().names.contains(&host));
        assert!(named.map(|(secret, _)| secret).eq([CELL, "shop-router-tls.eu"]));
    }

    #[test]
    fn a_region_that_leaves_keeps_its_certificate_while_it_has_pods() {
        let made = look(&certs::ca(None).unwrap(), None, &["shop-cell-tls.us", "of-a.sidecar"]);
        assert!(made.pairs.keys().eq([CELL, "shop-cell-tls.us", "shop-operator-tls", "shop-router-tls.eu"]));
    }
}
