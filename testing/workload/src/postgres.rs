//! Connects to a PostgreSQL URL.

use futures::future::BoxFuture;
use rustls::{
    ClientConfig, DigitallySignedStruct, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName, UnixTime},
};
use std::{future::poll_fn, sync::Arc};
use tokio_postgres::{AsyncMessage, error::DbError};

/// Connects with TLS where the URL asks for it. As `sslmode=require` in libpq: encrypted, the certificate is not verified.
///
/// # Errors
/// As tokio-postgres.
pub fn connect(url: &str) -> BoxFuture<'_, Result<tokio_postgres::Client, tokio_postgres::Error>> {
    connect_and_hear(url, |_| ())
}

/// As `connect`, with what is to be done with notices and warnings. Those of a statement come before its end.
///
/// # Errors
/// As tokio-postgres.
pub fn connect_and_hear(
    url: &str,
    hear: impl Fn(DbError) + Send + 'static,
) -> BoxFuture<'_, Result<tokio_postgres::Client, tokio_postgres::Error>> {
    open(url, Box::new(hear))
}

/// This function is not generic, so the crates that connect do not compile the client again.
fn open(
    url: &str,
    hear: Box<dyn Fn(DbError) + Send>,
) -> BoxFuture<'_, Result<tokio_postgres::Client, tokio_postgres::Error>> {
    Box::pin(async move {
        let (client, mut connection) = tokio_postgres::connect(url, tls()).await?;
        tokio::spawn(async move {
            // The client sees the same error at its next call.
            while let Some(Ok(message)) = poll_fn(|context| connection.poll_message(context)).await {
                if let AsyncMessage::Notice(notice) = message {
                    hear(notice);
                }
            }
        });
        Ok(client)
    })
}

/// TLS as `sslmode=require` has it.
pub fn tls() -> tokio_postgres_rustls::MakeRustlsConnect {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .expect("the provider supports TLS 1.2 and 1.3")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Unverified(provider)))
        .with_no_client_auth();
    tokio_postgres_rustls::MakeRustlsConnect::new(config)
}

/// Accepts any certificate, and still checks that the peer holds its key.
#[derive(Debug)]
struct Unverified(Arc<CryptoProvider>);

impl ServerCertVerifier for Unverified {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }
    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls12_signature(message, cert, dss, &self.0.signature_verification_algorithms)
    }
    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(message, cert, dss, &self.0.signature_verification_algorithms)
    }
    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
