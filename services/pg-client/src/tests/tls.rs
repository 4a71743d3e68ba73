//! The checks of a server's certificate, in both versions of TLS.

use crate::{Config, tls};
use rcgen::{BasicConstraints, Certificate, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use std::sync::Arc;

fn named(name: &str) -> CertificateParams {
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    params
}

fn authority(name: &str) -> CertificateParams {
    let mut params = named(name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

/// Whether a client that asks for the host `db` accepts a server with this certificate and key.
async fn accepts(mode: &str, root: &str, certificate: &Certificate, key: &KeyPair) -> bool {
    let config = Config::default().with("sslmode", mode).with("sslrootcert", root);
    let mut verdicts = Vec::new();
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let key =
            provider.key_provider.load_private_key(PrivateKeyDer::Pkcs8(key.serialize_der().into())).unwrap();
        let identity = SingleCertAndKey::from(CertifiedKey::new(vec![certificate.der().clone()], key));
        let server =
            rustls::ServerConfig::builder_with_provider(provider).with_protocol_versions(&[version]).unwrap();
        let server = Arc::new(server.with_no_client_auth().with_cert_resolver(Arc::new(identity)));

        let (near, far) = tokio::io::duplex(1 << 16);
        let served = tokio_rustls::TlsAcceptor::from(server).accept(far);
        verdicts.push(tokio::join!(tls::handshake(near, &config, "db"), served).0.is_ok());
    }
    assert_eq!(verdicts[0], verdicts[1], "TLS 1.2 and 1.3 disagree");
    verdicts[0]
}

#[tokio::test]
async fn each_mode_checks_what_it_promises() {
    let (key, root_key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
    let root = authority("root").self_signed(&root_key).unwrap().pem();
    let issuer = Issuer::new(authority("root"), root_key);
    let [right, misnamed] = ["db", "other"].map(|name| named(name).signed_by(&key, &issuer).unwrap());
    let self_signed = authority("db").self_signed(&key).unwrap();

    assert!(accepts("verify-full", &root, &right, &key).await);
    assert!(!accepts("verify-full", &root, &misnamed, &key).await);
    assert!(!accepts("verify-full", "system", &right, &key).await);
    assert!(accepts("verify-full", &self_signed.pem(), &self_signed, &key).await);
    assert!(accepts("verify-ca", &root, &misnamed, &key).await);
    assert!(!accepts("verify-ca", &root, &self_signed, &key).await);
    assert!(!accepts("verify-ca", "", &right, &key).await);
    assert!(accepts("require", "", &self_signed, &key).await);
    assert!(!accepts("require", &root, &self_signed, &key).await);
}

#[tokio::test]
async fn a_trusted_certificate_needs_its_key_and_must_not_have_expired() {
    let (key, mut params) = (KeyPair::generate().unwrap(), named("db"));
    let valid = params.self_signed(&key).unwrap();
    assert!(!accepts("verify-ca", &valid.pem(), &valid, &KeyPair::generate().unwrap()).await);

    params.not_after = rcgen::date_time_ymd(2000, 1, 1);
    let expired = params.self_signed(&key).unwrap();
    assert!(!accepts("verify-ca", &expired.pem(), &expired, &key).await);
}

#[tokio::test]
async fn inlining_takes_the_certificates_of_a_file_and_not_its_key() {
    let (key, file) = (KeyPair::generate().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let pem = named("db").self_signed(&key).unwrap().pem();
    std::fs::write(&file, format!("{pem}{}", key.serialize_pem())).unwrap();

    let config = Config::default().with("sslrootcert", file.path().to_str().unwrap());
    let text = config.with_inline_root_certificates().await.unwrap().to_string();
    assert_eq!(Config::parse(&text).unwrap().get("sslrootcert"), Some(pem.trim()));
}
