//! The certificates of SQL clients.
//!
//! The handshake comes before the client names its role, and libpq shows any certificate that it has. So the handshake checks only that
//! the client holds the certificate's key. The chain is verified afterwards, against the cluster's CA to recognise an administrator,
//! or against the clients' CAs for a login rule. [`ClientChain`] hides its bytes, so nothing can read names from an unverified chain.

use crate::certs;
use crate::identity::Identity;
use crate::tls::{self, TlsFiles};
use rustls::RootCertStore;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime};
use std::collections::HashSet;
use webpki::{EndEntityCert, KeyUsage};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::x509::{AttributeTypeAndValue, X509Name};

/// OpenSSL's short names, which PostgreSQL's maps use.
const ATTRIBUTE_NAMES: [(&str, &str); 14] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.4", "SN"),
    ("2.5.4.5", "serialNumber"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "street"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("2.5.4.12", "title"),
    ("2.5.4.42", "GN"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("1.2.840.113549.1.9.1", "emailAddress"),
];

/// The certificates that a client has shown. It holds the key of the first, and nothing else is known yet.
pub struct ClientChain {
    own: CertificateDer<'static>,
    intermediates: Vec<CertificateDer<'static>>,
}

/// Why a client's certificate is refused. No variant quotes the certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    #[error("no CA of meridian.client_ca has signed it")]
    Untrusted,
    #[error("it has expired")]
    Expired,
    #[error("it is not valid yet")]
    NotYetValid,
    #[error("it has been revoked")]
    Revoked,
    #[error("its extended key usage does not include client authentication")]
    WrongUsage,
    #[error("it is the certificate of a CA")]
    IsAuthority,
    #[error("it has X.509 version 1; issue it again with an extension, such as extendedKeyUsage=clientAuth")]
    Version1,
    #[error("it is malformed, or uses an algorithm or a critical extension that is not supported")]
    Unusable,
}

/// The names in a verified certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientNames {
    pub common_name: Option<String>,
    /// As RFC 2253 writes it: `CN=web,O=Example`.
    pub distinguished_name: String,
    /// Present if there is exactly one, as SPIFFE requires.
    pub uri: Option<String>,
    /// As `pg_stat_ssl` shows them: `/O=Example/CN=web`.
    pub subject: String,
    pub issuer: String,
    /// Decimal.
    pub serial: String,
}

impl ClientChain {
    /// Returns `None` if the client has shown no certificate.
    pub fn of(connection: &rustls::ServerConnection) -> Option<ClientChain> {
        let (own, intermediates) = connection.peer_certificates()?.split_first()?;
        Some(ClientChain { own: own.clone(), intermediates: intermediates.to_vec() })
    }

    /// Returns its names if it is the certificate of an administrator of this process's cluster.
    pub fn verify_admin(&self, tls: &TlsFiles) -> Option<ClientNames> {
        let names = self.verify_against(&tls.roots()).ok()?;
        let claims = tls.admit(Some(std::slice::from_ref(&self.own))).ok()?;
        (claims.role == Some(Identity::Admin)).then_some(names)
    }

    fn verify_against(&self, roots: &RootCertStore) -> Result<ClientNames, ChainError> {
        let algorithms = tls::install_provider().signature_verification_algorithms.all;
        let (now, usage) = (UnixTime::now(), KeyUsage::client_auth());
        let own = EndEntityCert::try_from(&self.own).map_err(chain_error)?;
        own.verify_for_usage(algorithms, &roots.roots, &self.intermediates, now, usage, None, None)
            .map_err(chain_error)?;
        parse(&self.own).map(|own| names(&own)).ok_or(ChainError::Unusable)
    }
}

fn chain_error(error: webpki::Error) -> ChainError {
    match error {
        webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey => ChainError::Untrusted,
        webpki::Error::CertExpired { .. } => ChainError::Expired,
        webpki::Error::CertNotValidYet { .. } => ChainError::NotYetValid,
        webpki::Error::RequiredEkuNotFoundContext(_) => ChainError::WrongUsage,
        webpki::Error::CaUsedAsEndEntity => ChainError::IsAuthority,
        webpki::Error::UnsupportedCertVersion => ChainError::Version1,
        _ => ChainError::Unusable,
    }
}

/// The CAs whose certificates login rules accept, and the certificates that they have revoked.
pub struct ClientAuthorities {
    roots: RootCertStore,
    /// By issuer and serial number. An administrator has stored the lists, so their signatures and dates are not checked.
    revoked: HashSet<(String, String)>,
}

impl ClientAuthorities {
    /// From bundles of PEM. Without CAs it trusts nobody.
    ///
    /// # Errors
    /// A bundle is damaged or empty, or holds a private key.
    pub fn from_pem(authorities: Option<&str>, lists: Option<&str>) -> Result<ClientAuthorities, String> {
        let mut trusted = ClientAuthorities { roots: RootCertStore::empty(), revoked: HashSet::new() };
        for der in sections::<CertificateRevocationListDer<'static>>(lists, "X509 CRL")? {
            let (_, list) = x509_parser::parse_x509_crl(&der).map_err(|_| "a revocation list is damaged")?;
            let issuer = distinguished_name(list.issuer());
            let serials = list.iter_revoked_certificates().map(|entry| entry.serial().to_string());
            trusted.revoked.extend(serials.map(|serial| (issuer.clone(), serial)));
        }

        // A bundle may hold an intermediate CA beside the root that has revoked it.
        for der in sections::<CertificateDer<'static>>(authorities, "CERTIFICATE")? {
            if !trusted.is_revoked(&der) {
                trusted.roots.add(der).map_err(|error| format!("a certificate is damaged: {error}"))?;
            }
        }
        Ok(trusted)
    }

    /// # Errors
    /// The certificate must be refused.
    pub fn verify(&self, chain: &ClientChain) -> Result<ClientNames, ChainError> {
        let names = chain.verify_against(&self.roots)?;
        if std::iter::once(&chain.own).chain(&chain.intermediates).any(|der| self.is_revoked(der)) {
            return Err(ChainError::Revoked);
        }
        Ok(names)
    }

    fn is_revoked(&self, der: &CertificateDer<'_>) -> bool {
        parse(der).is_some_and(|own| {
            self.revoked.contains(&(distinguished_name(own.issuer()), own.serial.to_string()))
        })
    }
}

/// Reads a bundle that may be indented, as it is in a statement or a manifest.
fn sections<T: PemObject>(bundle: Option<&str>, label: &str) -> Result<Vec<T>, String> {
    let Some(bundle) = bundle else { return Ok(Vec::new()) };
    if bundle.contains("PRIVATE KEY-----") {
        return Err("it holds a private key; give only the public part".to_owned());
    }

    let found: Result<Vec<T>, _> = T::pem_slice_iter(certs::unindented(bundle).as_bytes()).collect();
    let found = found.map_err(|_| "its PEM is damaged".to_owned())?;
    if found.is_empty() {
        return Err(format!("it has no section that begins with -----BEGIN {label}-----"));
    }
    Ok(found)
}

fn parse<'a>(der: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    x509_parser::parse_x509_certificate(der).ok().map(|(_, certificate)| certificate)
}

fn names(certificate: &X509Certificate<'_>) -> ClientNames {
    let alternatives = certificate.subject_alternative_name().ok().flatten();
    let uris =
        alternatives.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
            GeneralName::URI(uri) => Some((*uri).to_owned()),
            _ => None,
        });
    let with_slashes = |name: &X509Name<'_>| {
        name.iter_attributes()
            .map(|own| format!("/{}={}", attribute_name(own), own.as_str().unwrap_or("?")))
            .collect()
    };

    let subject = certificate.subject();
    ClientNames {
        common_name: subject.iter_common_name().next().and_then(|name| name.as_str().ok()).map(str::to_owned),
        distinguished_name: distinguished_name(subject),
        uri: <[String; 1]>::try_from(uris.collect::<Vec<_>>()).ok().map(|[uri]| uri),
        subject: with_slashes(subject),
        issuer: with_slashes(certificate.issuer()),
        serial: certificate.serial.to_string(),
    }
}

fn attribute_name(attribute: &AttributeTypeAndValue<'_>) -> String {
    let oid = attribute.attr_type().to_id_string();
    ATTRIBUTE_NAMES.iter().find(|(known, _)| *known == oid).map_or(oid, |(_, name)| (*name).to_owned())
}

/// Source: RFC 2253, with OpenSSL's escapes for bytes outside printable ASCII.
fn distinguished_name(name: &X509Name<'_>) -> String {
    let attribute = |own: &AttributeTypeAndValue<'_>| {
        let (value, mut text) = (own.as_slice(), attribute_name(own) + "=");
        for (at, byte) in value.iter().copied().enumerate() {
            let is_at_edge =
                (at == 0 && matches!(byte, b' ' | b'#')) || (at + 1 == value.len() && byte == b' ');
            match byte {
                _ if is_at_edge || b",+\"\\<>;".contains(&byte) => text.extend(['\\', char::from(byte)]),
                b' '..=b'~' => text.push(char::from(byte)),
                _ => text.push_str(&format!("\\{byte:02X}")),
            }
        }
        text
    };

    let reversed =
        |parts: Vec<String>, separator: &str| parts.into_iter().rev().collect::<Vec<_>>().join(separator);
    reversed(name.iter().map(|part| reversed(part.iter().map(attribute).collect(), "+")).collect(), ",")
}
