//! TLS with libpq's levels of verification. Source: PostgreSQL 15, section 34.19.
//!
//! | `sslmode` | the certificate must |
//! |---|---|
//! | up to `require` | lead to `sslrootcert`, if that is given |
//! | `verify-ca` | lead to `sslrootcert` |
//! | `verify-full` | lead to `sslrootcert` or else to the system's authorities, and name the host |

use crate::config::{Config, SslMode};
use crate::error::{Error, Result};
use crate::socket::Transport;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use sha2::{Digest, Sha256, Sha384, Sha512};
use std::io;
use std::sync::Arc;
use tokio_rustls::{TlsConnector, client::TlsStream};
use x509_parser::certificate::X509Certificate;

type Verdict<T> = std::result::Result<T, rustls::Error>;

/// Reads the certificates again each time, so that a subscription picks up renewed ones.
pub(crate) async fn handshake<S: Transport>(stream: S, config: &Config, host: &str) -> Result<TlsStream<S>> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let verifier = Verifier {
        trusted: trusted_certificates(config).await?,
        mode: config.ssl_mode(),
        algorithms: provider.signature_verification_algorithms,
    };
    let identity = identity(config, &provider).await?;

    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(failed)?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    let mut tls = match identity {
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
        None => builder.with_no_client_auth(),
    };
    tls.alpn_protocols = vec![b"postgresql".to_vec()];
    tls.enable_sni = config.number("sslsni") != Some(0);

    let name = ServerName::try_from(host.to_owned()).map_err(failed)?;
    TlsConnector::from(Arc::new(tls)).connect(name, stream).await.map_err(explain)
}

/// Hashes the server's certificate for channel binding, with the hash function of its signature. Source: RFC 5929, section 4.1.
pub(crate) fn end_point_hash<S>(stream: &TlsStream<S>) -> Option<Vec<u8>> {
    let der = stream.get_ref().1.peer_certificates()?.first()?;
    let algorithm = parse(der).ok()?.signature_algorithm.algorithm.to_id_string();
    // RSA is under 113549 and ECDSA under 10045. SHA-256 stands in for MD5 and SHA-1.
    match algorithm.strip_prefix("1.2.840.")? {
        "113549.1.1.4" | "113549.1.1.5" | "113549.1.1.11" | "10045.4.1" | "10045.4.3.2" => {
            Some(Sha256::digest(der).to_vec())
        }
        "113549.1.1.12" | "10045.4.3.3" => Some(Sha384::digest(der).to_vec()),
        "113549.1.1.13" | "10045.4.3.4" => Some(Sha512::digest(der).to_vec()),
        _ => None,
    }
}

fn failed(cause: impl std::fmt::Display) -> Error {
    Error::Tls(cause.to_string())
}

fn explain(error: io::Error) -> Error {
    use CertificateError::{NotValidForName, NotValidForNameContext};
    let remedy = match error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. })) => {
            "; connect by one of the certificate's alternative names, or use sslmode=verify-ca"
        }
        Some(rustls::Error::InvalidCertificate(_)) => {
            "; set sslrootcert to the authority that signed the server's certificate, or to that certificate"
        }
        Some(_) => "",
        None => return Error::Lost(error),
    };
    Error::Tls(format!("{error}{remedy}"))
}

async fn trusted_certificates(config: &Config) -> Result<Option<Vec<CertificateDer<'static>>>> {
    match (config.root_certificates().await?, config.ssl_mode()) {
        (Some(pem), _) => certificates(&pem, "sslrootcert").map(Some),
        (None, SslMode::VerifyFull) => {
            let load = || rustls_native_certs::load_native_certs().certs;
            tokio::task::spawn_blocking(load).await.map(Some).map_err(failed)
        }
        (None, SslMode::VerifyCa) => Err(Error::Config("sslmode=verify-ca needs sslrootcert".to_owned())),
        (None, _) => Ok(None),
    }
}

async fn identity(config: &Config, provider: &CryptoProvider) -> Result<Option<CertifiedKey>> {
    let Some(chain) = config.read_file("sslcert").await? else { return Ok(None) };
    let pem = config.read_file("sslkey").await?.unwrap_or_default();
    let der = PrivateKeyDer::from_pem_slice(pem.as_bytes()).ok();
    let key = der.and_then(|der| provider.key_provider.load_private_key(der).ok());
    let key = key.ok_or_else(|| {
        Error::Config("sslcert needs an sslkey in PEM form, without a passphrase".to_owned())
    })?;
    Ok(Some(CertifiedKey::new(certificates(&chain, "sslcert")?, key)))
}

fn certificates(pem: &str, keyword: &str) -> Result<Vec<CertificateDer<'static>>> {
    let all: Option<Vec<_>> = CertificateDer::pem_slice_iter(pem.as_bytes()).map(|der| der.ok()).collect();
    all.filter(|all| !all.is_empty())
        .ok_or_else(|| Error::Config(format!("{keyword} must hold certificates in PEM form")))
}

/// Unlike rustls, this also parses version 1 of X.509, which `openssl x509 -req` has long produced.
fn parse(der: &[u8]) -> Verdict<X509Certificate<'_>> {
    Ok(x509_parser::parse_x509_certificate(der).map_err(|_| CertificateError::BadEncoding)?.1)
}

fn public_key(der: &[u8]) -> Verdict<SubjectPublicKeyInfoDer<'static>> {
    Ok(parse(der)?.public_key().raw.to_vec().into())
}

#[derive(Debug)]
struct Verifier {
    /// `None` accepts any certificate. The server must still prove that it has the key, which channel binding relies on.
    trusted: Option<Vec<CertificateDer<'static>>>,
    mode: SslMode,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Verdict<ServerCertVerified> {
        let Some(trusted) = &self.trusted else { return Ok(ServerCertVerified::assertion()) };

        // A self-signed certificate often claims to be an authority, and then cannot end a chain.
        if trusted.iter().any(|one| one[..] == certificate[..]) {
            if !parse(certificate)?.validity().is_valid() {
                return Err(CertificateError::Expired.into());
            }
        } else {
            let (parsed, mut roots) = (ParsedCertificate::try_from(certificate)?, RootCertStore::empty());
            roots.add_parsable_certificates(trusted.iter().cloned());
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
        }

        if self.mode == SslMode::VerifyFull {
            let parsed =
                ParsedCertificate::try_from(certificate).map_err(|_| CertificateError::NotValidForName)?;
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Verdict<HandshakeSignatureValid> {
        let der = public_key(certificate)?;
        let key = webpki::RawPublicKeyEntity::try_from(&der).map_err(|_| CertificateError::BadEncoding)?;

        // In TLS 1.2 a scheme leaves the curve open, so it stands for several algorithms.
        let schemes = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = schemes.flat_map(|(_, algorithms)| algorithms.iter());
        match algorithms
            .any(|algorithm| key.verify_signature(*algorithm, message, signed.signature()).is_ok())
        {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Verdict<HandshakeSignatureValid> {
        verify_tls13_signature_with_raw_key(message, &public_key(certificate)?, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
