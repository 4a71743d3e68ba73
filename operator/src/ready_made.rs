//! Certificates that somebody else has issued, such as cert-manager. Pure.
//!
//! They are copied into the Secrets that the pods mount, so a Database can change to them without a restart. A new issuer goes
//! through the phases of `certificates`: it is trusted first, and the old one is forgotten last.

use crate::build::Certificates;
use crate::certificates::{Holder, Stored, has_spread, pem_blocks, trusting};
use crate::names::Names;
use proto::TlsFiles;
use proto::certs::{self, Pair};
use proto::identity::{Identity, Scope};
use std::collections::BTreeMap;
use std::time::SystemTime;

/// What a Secret of the user holds.
pub struct Given {
    pub ca: String,
    pub pair: Pair,
}

/// The Secret in which the user gives a holder's certificate.
pub fn secret_name(names: &Names, holder: &Holder) -> String {
    let (database, region) = (&names.database, holder.region.as_deref().unwrap_or("any"));
    match holder.role {
        Identity::Admin => format!("{database}-cert.operator"),
        Identity::Cell => format!("{database}-cert.cell.{region}"),
        Identity::Router => format!("{database}-cert.router.{region}"),
    }
}

/// # Errors
/// Why the holder could not work with it, to follow the Secret's name.
pub fn check(given: &Given, holder: &Holder, names: &Names) -> Result<(), String> {
    TlsFiles::from_pem(&given.ca, &given.pair).map_err(|error| format!("cannot be used: {error}"))?;
    let facts = certs::facts(&given.pair.cert).ok_or("has no certificate in tls.crt")?;
    if facts.until < SystemTime::now() {
        return Err("has a certificate that has expired".to_owned());
    }
    if facts.claims.role != Some(holder.role) {
        return Err(format!("needs the DNS name {}, and that of no other role", holder.role.name()));
    }

    let scope = Scope { cluster: names.cluster(), region: holder.region.clone(), transitional: false };
    if facts.claims.scope.as_ref() != Some(&scope) {
        return Err(format!("needs the URI {scope}"));
    }
    if holder.role == Identity::Router && !facts.names.contains(&names.host()) {
        return Err(format!("needs the DNS name {}, by which the operator connects", names.host()));
    }
    Ok(())
}

/// Both maps go by the names of the mounted Secrets. A holder without a given certificate keeps the stored one.
pub fn adopt(given: &BTreeMap<String, Given>, stored: &BTreeMap<String, Stored>) -> Certificates {
    let wanted = given.values().fold(String::new(), |all, given| trusting(&all, &given.ca));
    let trusted = stored.values().next().map(|stored| stored.trusted.as_str()).unwrap_or_default();
    let is_trusted = pem_blocks(&wanted).all(|ca| trusted.contains(ca));
    let has_spread = has_spread(stored);

    let issuer = |pair: &Pair| certs::facts(&pair.cert).and_then(|facts| facts.issuer_key_id);
    let mut pairs: BTreeMap<String, Pair> =
        stored.iter().map(|(secret, stored)| (secret.clone(), stored.pair.clone())).collect();
    for (secret, new) in given {
        let has_new_issuer = stored.get(secret).is_some_and(|old| issuer(&old.pair) != issuer(&new.pair));
        if !has_new_issuer || (is_trusted && has_spread) {
            pairs.insert(secret.clone(), new.pair.clone());
        }
    }

    let all_are_new = stored
        .iter()
        .all(|(secret, old)| given.get(secret).is_some_and(|new| issuer(&old.pair) == issuer(&new.pair)));
    let ca = match () {
        () if has_spread && all_are_new => wanted,
        () if is_trusted => trusted.to_owned(),
        () => trusting(&wanted, trusted),
    };
    Certificates { ca, pairs }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::identity::Claims;

    const SECRET: &str = "shop-router-tls.eu";

    fn given(ca: &Pair, role: Identity, region: &str, host: &str) -> Given {
        let scope = Scope {
            cluster: "shop.default".to_owned(),
            region: Some(region.to_owned()),
            transitional: false,
        };
        let claims = Claims { role: Some(role), scope: Some(scope) };
        Given { ca: ca.cert.clone(), pair: certs::node(ca, &claims, &[host.to_owned()], None).unwrap() }
    }

    fn of_router(ca: &Pair) -> BTreeMap<String, Given> {
        BTreeMap::from([(SECRET.to_owned(), given(ca, Identity::Router, "eu", "shop.default.svc"))])
    }

    fn stored(before: &Certificates, changed: Option<SystemTime>) -> BTreeMap<String, Stored> {
        let stored = Stored { trusted: before.ca.clone(), pair: before.pairs[SECRET].clone(), changed };
        BTreeMap::from([(SECRET.to_owned(), stored)])
    }

    #[test]
    fn a_certificate_that_its_holder_could_not_use_is_refused_with_what_it_lacks() {
        let names = Names { database: "shop".to_owned(), namespace: "default".to_owned() };
        let holder = Holder { role: Identity::Router, region: Some("eu".to_owned()) };
        let ca = certs::ca(None).unwrap();
        let lack = |given: Given| check(&given, &holder, &names).err().unwrap_or_default();
        let right = || given(&ca, Identity::Router, "eu", "shop.default.svc");

        assert_eq!(secret_name(&names, &holder), "shop-cert.router.eu");
        assert_eq!(lack(right()), "");
        assert!(lack(given(&ca, Identity::Cell, "eu", "shop.default.svc")).contains("meridian-router"));
        let abroad = given(&ca, Identity::Router, "us", "shop.default.svc");
        assert_eq!(lack(abroad), "needs the URI meridian://shop.default/eu");
        assert!(lack(given(&ca, Identity::Router, "eu", "localhost")).contains("shop.default.svc"));

        let mut mixed = right();
        mixed.pair.key = right().pair.key;
        assert!(lack(mixed).starts_with("cannot be used"));
    }

    #[test]
    fn a_renewal_is_used_at_once_and_a_new_issuer_only_when_all_trust_it() {
        let (old, new) = (certs::ca(None).unwrap(), certs::ca(None).unwrap());
        let just_now = Some(SystemTime::now());
        let first = adopt(&of_router(&old), &BTreeMap::new());
        let shown = |certificates: &Certificates| certificates.pairs[SECRET].cert.clone();

        let renewed = adopt(&of_router(&old), &stored(&first, just_now));
        assert!(shown(&renewed) != shown(&first) && renewed.ca == first.ca);
        let without = adopt(&BTreeMap::new(), &stored(&first, None));
        assert_eq!((shown(&without), &without.ca), (shown(&first), &first.ca));

        let of_new = of_router(&new);
        let both = adopt(&of_new, &stored(&first, None));
        assert_eq!((shown(&both), pem_blocks(&both.ca).count()), (shown(&first), 2));
        assert_eq!(shown(&adopt(&of_new, &stored(&both, just_now))), shown(&first));

        let switched = adopt(&of_new, &stored(&both, None));
        assert_eq!((&shown(&switched), &switched.ca), (&of_new[SECRET].pair.cert, &both.ca));
        assert_eq!(adopt(&of_new, &stored(&switched, None)).ca.trim(), new.cert.trim());
    }
}
