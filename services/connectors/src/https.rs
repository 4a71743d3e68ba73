//! HTTPS by the libraries that the rest of the product uses. It follows no redirection and uses no proxy.

use http_body_util::{BodyExt, Empty, Limited};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::{Client, connect::HttpConnector};
use hyper_util::rt::TokioExecutor;
use kv::Bytes;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use std::sync::Arc;
use std::time::Duration;

const CONNECT_TIME_MAX: Duration = Duration::from_secs(5);

/// Connects by HTTP or HTTPS, and trusts the PEM of `authorities`, or else the system's CAs. `None`: the PEM holds no certificate.
pub(crate) fn connector(authorities: Option<&str>) -> Option<HttpsConnector<HttpConnector>> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match authorities {
        Some(pem) => CertificateDer::pem_slice_iter(pem.as_bytes()).map_while(Result::ok).collect(),
        None => rustls_native_certs::load_native_certs().certs,
    });
    if authorities.is_some() && roots.is_empty() {
        return None;
    }

    let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("the provider has the default versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(CONNECT_TIME_MAX));
    Some(HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1().wrap_connector(tcp))
}

/// An error with all its causes.
pub(crate) fn with_causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// Fetches a JSON document over HTTPS. The caller bounds the time.
///
/// # Errors
/// The reason, for an administrator.
pub async fn fetch_document(
    url: &str,
    authorities: Option<String>,
    bytes_max: usize,
) -> Result<Vec<u8>, String> {
    if !url.starts_with("https://") {
        return Err("the address does not begin with https://".to_owned());
    }
    let request = hyper::Request::get(url).header("accept", "application/json, application/jwk-set+json");
    let request = request.header("user-agent", "Meridian").body(Empty::<Bytes>::new());
    let request = request.map_err(|error| format!("the address is not valid: {error}"))?;

    // The system's CAs are read from files.
    let connector = tokio::task::spawn_blocking(move || connector(authorities.as_deref())).await;
    let connector = connector.ok().flatten().ok_or("the option ca holds no certificate in PEM form")?;
    let answer =
        Client::builder(TokioExecutor::new()).build(connector).request(request).await.map_err(|error| {
            let text = with_causes(&error);
            if text.contains("UnknownIssuer") {
                text + "; give the server's CA in the option ca"
            } else {
                text
            }
        })?;
    if !answer.status().is_success() {
        return Err(format!("the server answered {}", answer.status()));
    }

    let body = Limited::new(answer.into_body(), bytes_max).collect().await;
    let body = body.map_err(|error| format!("the answer is broken or exceeds {bytes_max} bytes: {error}"))?;
    Ok(body.to_bytes().into())
}
