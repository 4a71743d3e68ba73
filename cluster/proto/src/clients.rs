//! The certificates of SQL clients.
//!
//! The handshake comes before the client names its role, and libpq shows any certificate that it has. So the handshake checks only that
//! the client holds the certificate's key. The chain is verified afterwards, against the cluster's CA to recognise an administrator,
//! or against the clients' CAs for a login rule. [`ClientChain`] hides its bytes, so nothing can read names from an unverified chain.

use crate::certs;
use crate::distinguished_name::{rfc_2253, with_slashes};
use crate::identity::Identity;
use crate::tls::{self, TlsFiles};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, CertificateRevocationListDer, TrustAnchor, UnixTime};
use std::collections::HashSet;
use webpki::{EndEntityCert, KeyUsage, VerifiedPath};
use x509_parser::certificate::{Validity, X509Certificate};
use x509_parser::extensions::GeneralName;
use x509_parser::x509::X509Version;

pub(crate) const DAMAGED: &str = "a certificate is damaged";

/// The certificates that a client has shown. It holds the key of the first, and nothing else is known yet.
pub struct ClientChain {
    own: CertificateDer<'static>,
    intermediates: Vec<CertificateDer<'static>>,
}

/// Why a client's certificate is refused. No variant quotes the certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    #[error("no valid CA of meridian.client_ca has signed it")]
    Untrusted,
    #[error("it or its CA has expired")]
    Expired,
    #[error("it is not valid yet")]
    NotYetValid,
    #[error("it or its CA has been revoked")]
    Revoked,
    #[error("its extended key usage does not include client authentication")]
    WrongUsage,
    #[error("it is the certificate of a CA")]
    IsAuthority,
    #[error("it has X.509 version 1; issue it again with an extension, such as extendedKeyUsage=clientAuth")]
    Version1,
    #[error("a name constraint of its CA excludes it, or is on other names than DNS names and IP addresses")]
    NameConstraint,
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
        let names = self.verify_against(&tls.roots().roots, &self.intermediates, &|_| false).ok()?;
        let claims = tls.admit(Some(std::slice::from_ref(&self.own))).ok()?;
        (claims.role == Some(Identity::Admin)).then_some(names)
    }

    fn verify_against(
        &self,
        anchors: &[TrustAnchor<'_>],
        intermediates: &[CertificateDer<'_>],
        is_revoked: &dyn Fn(&CertificateDer<'_>) -> bool,
    ) -> Result<ClientNames, ChainError> {
        let check_path = |path: &VerifiedPath<'_>| {
            let has_revoked =
                is_revoked(&self.own) || path.intermediate_certificates().any(|own| is_revoked(&own.der()));
            if has_revoked { Err(webpki::Error::CertRevoked) } else { Ok(()) }
        };

        let algorithms = tls::install_provider().signature_verification_algorithms.all;
        let (now, usage) = (UnixTime::now(), KeyUsage::client_auth());
        let own = EndEntityCert::try_from(&self.own).map_err(chain_error)?;
        own.verify_for_usage(algorithms, anchors, intermediates, now, usage, None, Some(&check_path))
            .map_err(chain_error)?;
        parse(&self.own).map(|own| names(&own)).ok_or(ChainError::Unusable)
    }
}

fn chain_error(error: webpki::Error) -> ChainError {
    match error {
        webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey => ChainError::Untrusted,
        webpki::Error::CertRevoked => ChainError::Revoked,
        webpki::Error::CertExpired { .. } => ChainError::Expired,
        webpki::Error::CertNotValidYet { .. } => ChainError::NotYetValid,
        webpki::Error::RequiredEkuNotFoundContext(_) => ChainError::WrongUsage,
        webpki::Error::CaUsedAsEndEntity => ChainError::IsAuthority,
        webpki::Error::UnsupportedCertVersion => ChainError::Version1,
        webpki::Error::NameConstraintViolation => ChainError::NameConstraint,
        _ => ChainError::Unusable,
    }
}

/// The CAs whose certificates login rules accept, and the certificates that they have revoked.
#[derive(Default)]
pub struct ClientAuthorities {
    /// Each with its period of validity, which webpki does not check for an anchor.
    anchors: Vec<(TrustAnchor<'static>, Validity)>,
    /// The CAs whose issuer is in the bundle too. They count only through it, so that its revocations reach everything below them.
    intermediates: Vec<CertificateDer<'static>>,
    /// By issuer and serial number. An administrator has stored the lists, so their signatures and dates are not checked.
    revoked: HashSet<(String, String)>,
}

impl ClientAuthorities {
    /// Adds a bundle of revocation lists, as PEM. Call it before `trust`.
    ///
    /// # Errors
    /// The bundle is damaged or empty, or holds something else.
    pub fn revoke(&mut self, bundle: &str) -> Result<(), String> {
        for der in sections::<CertificateRevocationListDer<'static>>(bundle, "X509 CRL")? {
            let (_, list) = x509_parser::parse_x509_crl(&der).map_err(|_| "a revocation list is damaged")?;
            let issuer = rfc_2253(list.issuer());
            let serials = list.iter_revoked_certificates().map(|entry| entry.serial().to_string());
            self.revoked.extend(serials.map(|serial| (issuer.clone(), serial)));
        }
        Ok(())
    }

    /// Adds a bundle of CAs, as PEM.
    ///
    /// # Errors
    /// As `revoke`.
    pub fn trust(&mut self, bundle: &str) -> Result<(), String> {
        let all = certificates(bundle)?;
        let parsed: Vec<_> = all.iter().map(parse).collect::<Option<_>>().ok_or(DAMAGED)?;

        for (der, own) in all.iter().zip(&parsed) {
            let is_root = own.issuer().as_raw() == own.subject().as_raw();
            // A root of version 1 has no place to say that it is a CA.
            if !(own.is_ca() || (is_root && own.version() == X509Version::V1)) {
                let name = rfc_2253(own.subject());
                return Err(format!("the certificate of {name} is not that of a CA; remove it"));
            }

            if parsed.iter().any(|other| names_as_issuer(own, other)) {
                self.intermediates.push(der.clone());
            } else if !self.is_revoked(der) {
                let anchor = webpki::anchor_from_trusted_cert(der).map_err(|_| DAMAGED)?;
                self.anchors.push((anchor.to_owned(), own.validity().clone()));
            }
        }
        Ok(())
    }

    /// # Errors
    /// The certificate must be refused.
    pub fn verify(&self, chain: &ClientChain) -> Result<ClientNames, ChainError> {
        let valid = self.anchors.iter().filter(|(_, validity)| validity.is_valid());
        let anchors: Vec<_> = valid.map(|(anchor, _)| anchor.clone()).collect();
        let shown = chain.intermediates.iter().filter(|der| !self.intermediates.contains(der));
        let intermediates: Vec<_> =
            self.intermediates.iter().chain(shown).map(|der| der.as_ref().into()).collect();
        chain.verify_against(&anchors, &intermediates, &|der| self.is_revoked(der))
    }

    fn is_revoked(&self, der: &CertificateDer<'_>) -> bool {
        parse(der).is_some_and(|own| self.revoked.contains(&(rfc_2253(own.issuer()), own.serial.to_string())))
    }
}

/// Reads a bundle of PEM that an administrator has given.
///
/// # Errors
/// It is damaged or empty, or holds something else.
pub fn certificates(bundle: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    sections(bundle, "CERTIFICATE")
}

/// It skips no section, since a revocation list that is overlooked would let its certificates in.
fn sections<T: PemObject>(bundle: &str, label: &str) -> Result<Vec<T>, String> {
    if bundle.contains("PRIVATE KEY-----") {
        return Err("it holds a private key; give only the public part".to_owned());
    }

    let found: Result<Vec<T>, _> = T::pem_slice_iter(certs::normalized_pem(bundle).as_bytes()).collect();
    let found = found.map_err(|_| "its PEM is damaged".to_owned())?;
    if found.is_empty() {
        return Err(format!("it has no section that begins with -----BEGIN {label}-----"));
    }
    if ["-BEGIN ", "-END "].iter().any(|mark| bundle.matches(mark).count() != found.len()) {
        return Err(format!(
            "it has a section that is damaged, or does not begin with -----BEGIN {label}-----"
        ));
    }
    Ok(found)
}

/// Whether `own` is no root, and its issuer has the name of `other`.
pub(crate) fn names_as_issuer(own: &X509Certificate<'_>, other: &X509Certificate<'_>) -> bool {
    own.issuer().as_raw() != own.subject().as_raw() && own.issuer().as_raw() == other.subject().as_raw()
}

pub(crate) fn parse<'a>(der: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    x509_parser::parse_x509_certificate(der).ok().map(|(_, certificate)| certificate)
}

fn names(certificate: &X509Certificate<'_>) -> ClientNames {
    let alternatives = certificate.subject_alternative_name().ok().flatten();
    let uris =
        alternatives.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
            GeneralName::URI(uri) => Some((*uri).to_owned()),
            _ => None,
        });

    let subject = certificate.subject();
    ClientNames {
        common_name: subject.iter_common_name().next().and_then(|name| name.as_str().ok()).map(str::to_owned),
        distinguished_name: rfc_2253(subject),
        uri: <[String; 1]>::try_from(uris.collect::<Vec<_>>()).ok().map(|[uri]| uri),
        subject: with_slashes(subject),
        issuer: with_slashes(certificate.issuer()),
        serial: certificate.serial.to_string(),
    }
}
