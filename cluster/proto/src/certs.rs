//! Makes certificates: one CA for a cluster, one certificate for each process, and a self-signed one for SQL listeners.
//!
//! ```text
//! DIR/ca.crt, DIR/ca.key      the CA; the key is needed only to make more certificates
//! DIR/node.crt, DIR/node.key  of one process; its names say what it is (see `identity`)
//! DIR/client.crt, DIR/client.key  of a SQL client, for a login rule (see `clients`)
//! ```
//! Keys are written readable by their owner only.

use crate::identity::{Claims, Identity};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType,
};
use rustls_pki_types::{CertificateDer, pem::PemObject};
use std::{
    fs::{self, OpenOptions},
    io::Write,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use x509_parser::extensions::{GeneralName, ParsedExtension};

pub const CA_CERT: &str = "ca.crt";
pub const CA_KEY: &str = "ca.key";
pub const NODE_CERT: &str = "node.crt";
pub const NODE_KEY: &str = "node.key";
pub const CLIENT_CERT: &str = "client.crt";
pub const CLIENT_KEY: &str = "client.key";

/// Why certificates were not made.
#[derive(Debug, thiserror::Error)]
pub enum CertsError {
    /// There is one already; it is never replaced silently.
    #[error("{0} exists")]
    Exists(PathBuf),
    #[error("cannot read or write {path}: {source}")]
    Io { path: PathBuf, source: std::io::Error },
    #[error("cannot make the certificate: {0}")]
    Make(#[from] rcgen::Error),
}

pub(crate) fn write_new(path: PathBuf, text: &str, mode: u32) -> Result<(), CertsError> {
    use std::os::unix::fs::OpenOptionsExt;
    let opened = OpenOptions::new().write(true).create_new(true).mode(mode).open(&path);
    match opened.and_then(|mut f| f.write_all(text.as_bytes()).and_then(|()| f.sync_all())) {
        Ok(()) => Ok(()),
        Err(e) if e.kind() == std::io::ErrorKind::AlreadyExists => Err(CertsError::Exists(path)),
        Err(source) => Err(CertsError::Io { path, source }),
    }
}

pub(crate) fn read(path: PathBuf) -> Result<String, CertsError> {
    fs::read_to_string(&path).map_err(|source| CertsError::Io { path, source })
}

/// A certificate and its key, as PEM.
#[derive(Clone)]
pub struct Pair {
    pub cert: String,
    pub key: String,
}

/// Clocks may differ: a certificate holds from a little before it was made.
const BEFORE: Duration = Duration::from_secs(3_600);

/// `valid`: `None` for a certificate that does not end.
fn params(
    names: Vec<String>,
    common_name: &str,
    valid: Option<Duration>,
) -> Result<CertificateParams, CertsError> {
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.distinguished_name.push(DnType::OrganizationName, "Meridian");
    if let Some(valid) = valid {
        let now = rcgen::date_time_ymd(1970, 1, 1)
            + SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        params.not_before = now - BEFORE;
        params.not_after = now + valid;
    }
    Ok(params)
}

/// Makes a CA.
///
/// # Errors
/// The library failed.
pub fn ca(valid: Option<Duration>) -> Result<Pair, CertsError> {
    let mut params = params(Vec::new(), "Meridian CA", valid)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let key = KeyPair::generate()?;
    let cert = params.self_signed(&key)?;
    Ok(Pair { cert: cert.pem(), key: key.serialize_pem() })
}

/// Makes a process's certificate. `names`: host names and addresses that it answers to besides its identity (SQL clients check
/// them).
///
/// # Errors
/// `ca` is not the certificate and key of a CA.
pub fn node(
    ca: &Pair,
    claims: &Claims,
    names: &[String],
    valid: Option<Duration>,
) -> Result<Pair, CertsError> {
    let issuer = Issuer::from_ca_cert_pem(&ca.cert, KeyPair::from_pem(&ca.key)?)?;
    let role = claims.role.map(Identity::name);
    let all = role.map(str::to_owned).into_iter().chain(names.iter().cloned()).collect();
    let mut params = params(all, role.unwrap_or("Meridian"), valid)?;
    if let Some(scope) = &claims.scope {
        params.subject_alt_names.push(SanType::URI(scope.to_string().try_into()?));
    }

    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate()?;
    let cert = params.signed_by(&key, &issuer)?;
    Ok(Pair { cert: cert.pem(), key: key.serialize_pem() })
}

/// Makes the certificate of a SQL client. It has no DNS name, so it allows no call to a cell, whichever CA signs it.
///
/// # Errors
/// `ca` is not the certificate and key of a CA, or `uri` is not ASCII.
pub fn client(
    ca: &Pair,
    common_name: &str,
    uri: Option<&str>,
    valid: Option<Duration>,
) -> Result<Pair, CertsError> {
    let issuer = Issuer::from_ca_cert_pem(&ca.cert, KeyPair::from_pem(&ca.key)?)?;
    let mut params = params(Vec::new(), common_name, valid)?;
    if let Some(uri) = uri {
        params.subject_alt_names.push(SanType::URI(uri.try_into()?));
    }

    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate()?;
    let cert = params.signed_by(&key, &issuer)?;
    Ok(Pair { cert: cert.pem(), key: key.serialize_pem() })
}

/// Removes the indentation and byte order marks that PEM has in a statement or a manifest, and separates files that were joined.
pub fn normalized_pem(pem: &str) -> String {
    let separated = pem.replace('\u{feff}', "").replace("----------", "-----\n-----");
    separated.lines().flat_map(|line| [line.trim(), "\n"]).collect()
}

/// What is to be known of a certificate (PEM) to decide whether it still does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    pub from: SystemTime,
    pub until: SystemTime,
    /// Host names and addresses, sorted.
    pub names: Vec<String>,
    pub claims: Claims,
    /// Identifies its key.
    pub key_id: Option<Vec<u8>>,
    /// Identifies the key that signed it.
    pub issuer_key_id: Option<Vec<u8>>,
}

/// Reads a certificate; `None`: it does not read.
pub fn facts(pem: &str) -> Option<Facts> {
    facts_of(&CertificateDer::from_pem_slice(pem.as_bytes()).ok()?)
}

/// What the first certificate of a chain says about its holder.
pub(crate) fn claims(chain: &[CertificateDer<'_>]) -> Claims {
    chain.first().and_then(facts_of).map(|facts| facts.claims).unwrap_or_default()
}

fn facts_of(der: &CertificateDer<'_>) -> Option<Facts> {
    let (_, cert) = x509_parser::parse_x509_certificate(der).ok()?;
    let time = |t: x509_parser::time::ASN1Time| {
        UNIX_EPOCH + Duration::from_secs(u64::try_from(t.timestamp()).unwrap_or(0))
    };

    let all = cert.subject_alternative_name().ok().flatten().map_or(&[][..], |n| &n.value.general_names);
    let text = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress([a, b, c, d]) => Some(std::net::Ipv4Addr::new(*a, *b, *c, *d).to_string()),
        GeneralName::IPAddress(bytes) => {
            <[u8; 16]>::try_from(*bytes).ok().map(|b| std::net::Ipv6Addr::from(b).to_string())
        }
        _ => None,
    };
    let mut names: Vec<String> = all.iter().filter_map(text).collect();
    names.sort();
    let uris = all.iter().filter_map(|name| match name {
        GeneralName::URI(uri) => Some(*uri),
        _ => None,
    });
    let claims = Claims::from_names(&names, &uris.collect::<Vec<_>>());

    let (mut key_id, mut issuer_key_id) = (None, None);
    for extension in cert.extensions() {
        match extension.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(id) => key_id = Some(id.0.to_vec()),
            ParsedExtension::AuthorityKeyIdentifier(id) => {
                issuer_key_id = id.key_identifier.as_ref().map(|id| id.0.to_vec());
            }
            _ => {}
        }
    }
    let validity = cert.validity();
    let (from, until) = (time(validity.not_before), time(validity.not_after));
    Some(Facts { from, until, names, claims, key_id, issuer_key_id })
}

/// Makes `ca.crt` and `ca.key` in `dir`.
///
/// # Errors
/// `Exists` if there is a CA: use it, or choose another directory.
pub fn make_ca(dir: &Path) -> Result<(), CertsError> {
    fs::create_dir_all(dir).map_err(|source| CertsError::Io { path: dir.to_owned(), source })?;
    for name in [CA_CERT, CA_KEY] {
        if dir.join(name).exists() {
            return Err(CertsError::Exists(dir.join(name)));
        }
    }
    let ca = ca(None)?;
    write_new(dir.join(CA_KEY), &ca.key, 0o600)?;
    write_new(dir.join(CA_CERT), &ca.cert, 0o644)
}

/// Makes `node.crt` and `node.key` in `dir`, signed by the CA in `ca_dir`, whose certificate is copied beside them.
/// `names`: host names and addresses that it answers to besides its identity (SQL clients check them).
///
/// # Errors
/// `Exists` if there is one: remove it first to renew it. `Io` if `ca_dir` has no CA.
pub fn make_node(
    ca_dir: &Path,
    dir: &Path,
    claims: &Claims,
    names: &[String],
    valid: Option<Duration>,
) -> Result<(), CertsError> {
    let ca = read_ca(ca_dir)?;
    write_pair(dir, [NODE_CERT, NODE_KEY], &node(&ca, claims, names, valid)?)?;
    match write_new(dir.join(CA_CERT), &ca.cert, 0o644) {
        Err(CertsError::Exists(_)) => Ok(()),
        other => other,
    }
}

/// Makes `client.crt` and `client.key` in `dir`, signed by the CA in `ca_dir`.
///
/// # Errors
/// As `make_node`.
pub fn make_client(
    ca_dir: &Path,
    dir: &Path,
    common_name: &str,
    uri: Option<&str>,
    valid: Option<Duration>,
) -> Result<(), CertsError> {
    write_pair(dir, [CLIENT_CERT, CLIENT_KEY], &client(&read_ca(ca_dir)?, common_name, uri, valid)?)
}

pub(crate) fn read_ca(dir: &Path) -> Result<Pair, CertsError> {
    Ok(Pair { cert: read(dir.join(CA_CERT))?, key: read(dir.join(CA_KEY))? })
}

fn write_pair(dir: &Path, names: [&str; 2], pair: &Pair) -> Result<(), CertsError> {
    fs::create_dir_all(dir).map_err(|source| CertsError::Io { path: dir.to_owned(), source })?;
    let [cert, key] = names.map(|name| dir.join(name));
    if let Some(existing) = [&cert, &key].into_iter().find(|path| path.exists()) {
        return Err(CertsError::Exists(existing.clone()));
    }
    write_new(key, &pair.key, 0o600)?;
    write_new(cert, &pair.cert, 0o644)
}

/// Certificate and key, as PEM, for a listener of SQL that was given none. Clients can use it with `sslmode=require`.
pub fn self_signed(names: &[String]) -> Result<Pair, CertsError> {
    let key = KeyPair::generate()?;
    let mut params = params(names.to_vec(), "Meridian SQL", None)?;
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let cert = params.self_signed(&key)?;
    Ok(Pair { cert: cert.pem(), key: key.serialize_pem() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_tells_its_names_and_its_end() {
        let ca = ca(Some(Duration::from_secs(10_000_000))).unwrap();
        let names = ["shop.default.svc".to_owned(), "127.0.0.1".to_owned()];
        let made =
            node(&ca, &Claims::unscoped(Identity::Router), &names, Some(Duration::from_secs(1_000_000)))
                .unwrap();
        let facts = facts(&made.cert).unwrap();
        assert!(
            facts.issuer_key_id.is_some() && facts.issuer_key_id == super::facts(&ca.cert).unwrap().key_id
        );
        assert_eq!(facts.names, ["127.0.0.1", "meridian-router", "shop.default.svc"]);
        let left = facts.until.duration_since(SystemTime::now()).unwrap().as_secs();
        assert!((999_000..=1_000_000).contains(&left), "{left}");
        assert!(super::facts("no certificate").is_none());
    }
}
