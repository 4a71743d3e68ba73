//! Finds the CAs that webpki cannot use, so that an administrator learns of them before their clients are refused.
//!
//! Expired and revoked CAs pass: they are normal in a bundle, and a log-in names these reasons itself.

use crate::{clients, distinguished_name, tls};
use rustls_pki_types::{CertificateDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer};
use std::ops::RangeInclusive;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::public_key::PublicKey;

type Algorithms = &'static [&'static dyn SignatureVerificationAlgorithm];

/// From 2,048 to 8,192 bits.
const RSA_MODULUS_BYTES: RangeInclusive<usize> = 256..=1024;

#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error("has a name constraint on {0}; use a CA whose constraints cover only DNS names and IP addresses")]
    NameConstraint(&'static str),
    #[error("has an unsupported key; use a CA with RSA of 2048 to 8192 bits, P-256, P-384, P-521 or Ed25519")]
    Key,
    #[error("has a damaged extension, or a critical one that is not supported; issue it again without that")]
    Extension,
    #[error("has an extended key usage without client authentication; issue it again with clientAuth")]
    Usage,
    #[error(
        "is signed with an unsupported algorithm such as SHA-1, or not by its issuer in the bundle; \
         issue it again, or remove its issuer to trust it directly"
    )]
    Signature,
}

/// Checks a bundle of PEM that is about to be stored. A stored one is not checked, since its other CAs must keep working.
///
/// # Errors
/// The text names the first unusable CA, the reason and the remedy.
pub fn check_authorities(bundle: &str) -> Result<(), String> {
    let algorithms = tls::install_provider().signature_verification_algorithms.all;
    let all = clients::certificates(bundle)?;
    let parsed: Vec<_> = all.iter().map(clients::parse).collect::<Option<_>>().ok_or(clients::DAMAGED)?;

    for (der, own) in all.iter().zip(&parsed) {
        let issuers: Vec<_> = parsed.iter().filter(|other| clients::names_as_issuer(own, other)).collect();
        check_name_constraints(own)
            .and_then(|()| check_key(der, own, algorithms))
            .and_then(|()| check_link(der, own, &issuers, algorithms))
            .map_err(|problem| format!("the CA {} {problem}", distinguished_name::rfc_2253(own.subject())))?;
    }
    Ok(())
}

/// webpki refuses every certificate that has a name of a kind whose constraints it cannot evaluate.
fn check_name_constraints(authority: &X509Certificate<'_>) -> Result<(), Problem> {
    let Some(extension) = authority.name_constraints().map_err(|_| Problem::Extension)? else {
        return Ok(());
    };
    let lists = [&extension.value.permitted_subtrees, &extension.value.excluded_subtrees];
    let unsupported = lists.into_iter().flatten().flatten().find_map(|subtree| match subtree.base {
        GeneralName::DNSName(_) | GeneralName::IPAddress(_) => None,
        GeneralName::URI(_) => Some("URIs"),
        GeneralName::DirectoryName(_) => Some("directory names"),
        GeneralName::RFC822Name(_) => Some("e-mail addresses"),
        _ => Some("another kind of name"),
    });
    unsupported.map_or(Ok(()), |kind| Err(Problem::NameConstraint(kind)))
}

fn check_key(
    der: &CertificateDer<'_>,
    authority: &X509Certificate<'_>,
    algorithms: Algorithms,
) -> Result<(), Problem> {
    // An anchor's key begins with its algorithm: a tag, a length, and the identifier.
    let anchor = webpki::anchor_from_trusted_cert(der).map_err(|_| Problem::Extension)?;
    let identifier = match &anchor.subject_public_key_info[..] {
        [_, length, rest @ ..] => rest.get(..usize::from(*length)),
        _ => None,
    };
    let is_known = algorithms.iter().any(|algorithm| Some(&algorithm.public_key_alg_id()[..]) == identifier);

    let has_usable_size = match authority.public_key().parsed() {
        Ok(PublicKey::RSA(key)) => {
            RSA_MODULUS_BYTES.contains(&key.modulus.iter().skip_while(|byte| **byte == 0).count())
        }
        _ => true,
    };
    if is_known && has_usable_size { Ok(()) } else { Err(Problem::Key) }
}

/// Checks a CA as a link in a chain. Without an issuer in the bundle it is an anchor, whose signature and usage do not count.
fn check_link(
    der: &CertificateDer<'_>,
    authority: &X509Certificate<'_>,
    issuers: &[&X509Certificate<'_>],
    algorithms: Algorithms,
) -> Result<(), Problem> {
    if issuers.is_empty() {
        return Ok(());
    }
    webpki::EndEntityCert::try_from(der).map_err(|_| Problem::Extension)?;
    let usage = authority.extended_key_usage().map_err(|_| Problem::Extension)?;
    if usage.is_some_and(|usage| !usage.value.client_auth) {
        return Err(Problem::Usage);
    }

    let signed: &[u8] = authority.tbs_certificate.as_ref();
    let signature: &[u8] = &authority.signature_value.data;
    let has_signed = |issuer: &&X509Certificate<'_>| {
        let key = SubjectPublicKeyInfoDer::from(issuer.public_key().raw);
        webpki::RawPublicKeyEntity::try_from(&key).is_ok_and(|key| {
            algorithms.iter().any(|algorithm| key.verify_signature(*algorithm, signed, signature).is_ok())
        })
    };
    if issuers.iter().any(has_signed) { Ok(()) } else { Err(Problem::Signature) }
}
