//! Signs a message with a process's certificate, so that whoever has the CA's certificate can check it later, without a connection.
//!
//! The same key signs TLS handshakes. Callers therefore begin each message with a fixed text of their own.

use crate::certs;
use crate::identity::Claims;
use crate::tls::{self, TlsFiles};
use rustls::{RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, UnixTime};
use std::sync::Arc;
use std::time::Duration;
use webpki::{EndEntityCert, KeyUsage};

/// One for each kind of key that TLS takes.
const SCHEMES: [SignatureScheme; 5] = [
    SignatureScheme::ECDSA_NISTP256_SHA256,
    SignatureScheme::ECDSA_NISTP384_SHA384,
    SignatureScheme::ECDSA_NISTP521_SHA512,
    SignatureScheme::ED25519,
    SignatureScheme::RSA_PSS_SHA256,
];

/// Why a message was not signed, or its signature is not believed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    #[error("the key of this process cannot sign: {0}")]
    Key(String),
    #[error("{0}")]
    Authority(String),
    #[error("the CA does not vouch for the certificate at that time ({0})")]
    Untrusted(String),
    #[error("the signature is not that of this text")]
    Mismatch,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// In DER: the signer's own, then those of intermediate CAs.
    pub certificates: Vec<Vec<u8>>,
    pub bytes: Vec<u8>,
}

/// Signs with the certificate that the process shows to its peers now.
///
/// # Errors
/// `Key`.
pub fn sign(tls: &TlsFiles, message: &[u8]) -> Result<Signature, SignatureError> {
    let unfit = || SignatureError::Key("it is neither ECDSA, Ed25519 nor RSA".to_owned());
    let own = tls.client().client_auth_cert_resolver.resolve(&[], &SCHEMES).ok_or_else(unfit)?;
    let signer = own.key.choose_scheme(&SCHEMES).ok_or_else(unfit)?;

    let bytes = signer.sign(message).map_err(|error| SignatureError::Key(error.to_string()))?;
    Ok(Signature { certificates: own.cert.iter().map(|der| der.to_vec()).collect(), bytes })
}

/// The CAs that a reader of signatures trusts.
pub struct Authorities(Arc<RootCertStore>);

impl Authorities {
    /// Those by which a process trusts its peers.
    pub fn of(tls: &TlsFiles) -> Authorities {
        Authorities(tls.roots())
    }

    /// # Errors
    /// `Authority`: the text holds no certificate, or a damaged one.
    pub fn from_pem(pem: &str) -> Result<Authorities, SignatureError> {
        tls::roots(pem).map(Arc::new).map(Authorities).map_err(SignatureError::Authority)
    }

    /// Says who has signed. The certificate must have been valid at `signed_at`, which counts from 1970, and may have ended since.
    ///
    /// # Errors
    /// `Untrusted`, `Mismatch`.
    pub fn verify(
        &self,
        signature: &Signature,
        message: &[u8],
        signed_at: Duration,
    ) -> Result<Claims, SignatureError> {
        let untrusted = |error: webpki::Error| SignatureError::Untrusted(error.to_string());
        let chain: Vec<CertificateDer<'_>> =
            signature.certificates.iter().map(|der| CertificateDer::from(der.as_slice())).collect();
        let Some((own, intermediates)) = chain.split_first() else {
            return Err(SignatureError::Untrusted("there is none".to_owned()));
        };

        let algorithms = tls::install_provider().signature_verification_algorithms;
        let (at, usage) = (UnixTime::since_unix_epoch(signed_at), KeyUsage::client_auth());
        let own = EndEntityCert::try_from(own).map_err(untrusted)?;
        own.verify_for_usage(algorithms.all, &self.0.roots, intermediates, at, usage, None, None)
            .map_err(untrusted)?;

        // The first algorithm of a scheme is the one that TLS 1.3 means by it.
        let of_schemes = algorithms.mapping.iter().filter(|(scheme, _)| SCHEMES.contains(scheme));
        let mut allowed = of_schemes.filter_map(|(_, algorithms)| algorithms.first().copied());
        if !allowed.any(|algorithm| own.verify_signature(algorithm, message, &signature.bytes).is_ok()) {
            return Err(SignatureError::Mismatch);
        }
        Ok(certs::claims(&chain))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{certs::Pair, identity::Identity};
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
    use std::time::{SystemTime, UNIX_EPOCH};

    const DAY: Duration = Duration::from_secs(86_400);

    fn now() -> Duration {
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap()
    }

    #[test]
    fn a_signature_holds_for_its_text_its_ca_and_the_life_of_its_certificate() {
        let (ca, claims) = (certs::ca(None).unwrap(), Claims::unscoped(Identity::Cell));
        let own = certs::node(&ca, &claims, &[], Some(DAY)).unwrap();
        let signature = sign(&TlsFiles::from_pem(&ca.cert, &own).unwrap(), b"text").unwrap();
        let ours = Authorities::from_pem(&ca.cert).unwrap();
        let theirs = Authorities::from_pem(&certs::ca(None).unwrap().cert).unwrap();

        assert_eq!(ours.verify(&signature, b"text", now()), Ok(claims));
        assert_eq!(ours.verify(&signature, b"test", now()), Err(SignatureError::Mismatch));
        for (authorities, at) in [(&theirs, now()), (&ours, now() + DAY * 2), (&ours, now() - DAY)] {
            assert!(matches!(authorities.verify(&signature, b"text", at), Err(SignatureError::Untrusted(_))));
        }
        assert!(matches!(Authorities::from_pem("no certificate"), Err(SignatureError::Authority(_))));
    }

    #[test]
    fn a_signature_brings_the_intermediate_ca_along() {
        let authority = |name: &str| {
            let mut params = CertificateParams::default();
            params.distinguished_name.push(DnType::CommonName, name);
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            (params, KeyPair::generate().unwrap())
        };
        let ((of_root, root_key), (of_middle, middle_key)) = (authority("root"), authority("middle"));
        let root = of_root.self_signed(&root_key).unwrap().pem();
        let middle = of_middle.signed_by(&middle_key, &Issuer::new(of_root, root_key)).unwrap().pem();

        let issuer = Pair { cert: middle.clone(), key: middle_key.serialize_pem() };
        let mut own = certs::node(&issuer, &Claims::unscoped(Identity::Cell), &[], None).unwrap();
        own.cert += &middle;
        let mut signature = sign(&TlsFiles::from_pem(&root, &own).unwrap(), b"text").unwrap();

        let authorities = Authorities::from_pem(&root).unwrap();
        assert!(authorities.verify(&signature, b"text", now()).is_ok());
        signature.certificates.truncate(1);
        assert!(authorities.verify(&signature, b"text", now()).is_err());
    }
}
