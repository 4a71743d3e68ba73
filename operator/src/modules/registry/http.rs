//! HTTP for one pull: authentication, redirects, and answers of bounded size.
//!
//! Credentials go only to the registry and to the token service that the registry names. A redirect to another origin, as to blob
//! storage, gets none, and cannot ask for any. A pull that begins with TLS never leaves it.

use super::auth::{Challenge, Credentials};
use super::error::PullError;
use http_body_util::{BodyExt, Empty};
use hyper::body::{Bytes, Incoming};
use hyper::header::{ACCEPT, AUTHORIZATION, LOCATION, USER_AGENT, WWW_AUTHENTICATE};
use hyper::{Request, Response, StatusCode};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::{Client, connect::HttpConnector};
use hyper_util::rt::TokioExecutor;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use rustls::{ClientConfig, RootCertStore};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use url::Url;

const CONNECT_MAX: Duration = Duration::from_secs(5);
const REDIRECTS_MAX: usize = 5;
const TOKEN_BYTES_MAX: usize = 64 << 10;

pub struct Session {
    client: Client<HttpsConnector<HttpConnector>, Empty<Bytes>>,
    credentials: Option<Credentials>,
    repository: String,
    /// The header that the registry has asked for.
    authorization: Option<String>,
}

impl Session {
    pub fn new(
        ca: Option<&str>,
        credentials: Option<Credentials>,
        repository: &str,
    ) -> Result<Session, PullError> {
        let mut roots = RootCertStore::empty();
        if let Some(ca) = ca {
            roots.add_parsable_certificates(
                CertificateDer::pem_slice_iter(ca.as_bytes()).map_while(Result::ok),
            );
            if roots.is_empty() {
                return Err(PullError::Invalid(
                    "ca.crt of spec.oci.caSecretName holds no certificate in PEM form".to_owned(),
                ));
            }
        }
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);

        let tls =
            ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
                .with_safe_default_protocol_versions()
                .expect("the provider has the default versions")
                .with_root_certificates(roots)
                .with_no_client_auth();
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_connect_timeout(Some(CONNECT_MAX));
        let connector = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1();

        let client = Client::builder(TokioExecutor::new()).build(connector.wrap_connector(tcp));
        Ok(Session { client, credentials, repository: repository.to_owned(), authorization: None })
    }

    /// Gets a document of the registry, and authenticates if the registry asks for it.
    pub async fn get(&mut self, url: &Url, accept: &str, bytes_max: usize) -> Result<Vec<u8>, PullError> {
        let (mut at, mut answer) = self.follow(url, accept, self.authorization.as_deref()).await?;
        if answer.status() == StatusCode::UNAUTHORIZED && at.origin() == url.origin() {
            let headers = answer.headers().get_all(WWW_AUTHENTICATE);
            let challenge = headers.iter().find_map(|header| Challenge::parse(header.to_str().ok()?));
            self.authorization = Some(self.authenticate(url, challenge).await?);
            (at, answer) = self.follow(url, accept, self.authorization.as_deref()).await?;
        }

        if answer.status() == StatusCode::NOT_FOUND {
            return Err(PullError::Missing);
        }
        body(&at, answer, bytes_max).await
    }

    /// Source: Docker's "Token Authentication Specification".
    async fn authenticate(&self, registry: &Url, challenge: Option<Challenge>) -> Result<String, PullError> {
        let basic = self.credentials.as_ref().map(Credentials::basic);
        let Some(Challenge::Bearer { realm, service, scope }) = challenge else {
            return basic.ok_or_else(|| PullError::Denied("the registry requires credentials".to_owned()));
        };

        let mut url = next_url(registry, &realm)?;
        // A registry behind a prefix or a mirror knows the repository by another name.
        let scopes = scope.unwrap_or_else(|| format!("repository:{}:pull", self.repository));
        url.query_pairs_mut()
            .extend_pairs(service.map(|service| ("service", service)))
            .extend_pairs(scopes.split_whitespace().map(|scope| ("scope", scope)));
        let (at, answer) = self.follow(&url, "application/json", basic.as_deref()).await?;
        let document: Value =
            serde_json::from_slice(&body(&at, answer, TOKEN_BYTES_MAX).await?).unwrap_or_default();

        let token = ["token", "access_token"]
            .into_iter()
            .find_map(|name| document[name].as_str().filter(|it| !it.is_empty()));
        token
            .map(|token| format!("Bearer {token}"))
            .ok_or_else(|| PullError::Unavailable(format!("{} gave no token", host(&at))))
    }

    /// Returns the first answer that is no redirect, and its address.
    async fn follow(
        &self,
        first: &Url,
        accept: &str,
        authorization: Option<&str>,
    ) -> Result<(Url, Response<Incoming>), PullError> {
        let mut url = first.clone();
        for _ in 0..=REDIRECTS_MAX {
            let mut request =
                Request::get(url.as_str()).header(ACCEPT, accept).header(USER_AGENT, "meridian-operator");
            if let Some(authorization) = authorization.filter(|_| url.origin() == first.origin()) {
                request = request.header(AUTHORIZATION, authorization);
            }
            let request = request.body(Empty::new()).map_err(|error| broken(&url, &error))?;
            let answer = self.client.request(request).await.map_err(|error| broken(&url, &error))?;

            let location = answer.headers().get(LOCATION).and_then(|location| location.to_str().ok());
            match location.filter(|_| answer.status().is_redirection()) {
                Some(location) => url = next_url(&url, location)?,
                None => return Ok((url, answer)),
            }
        }
        Err(PullError::Unavailable(format!("{} redirects more than {REDIRECTS_MAX} times", host(first))))
    }
}

/// Resolves an address that the server at `from` has given.
pub fn next_url(from: &Url, given: &str) -> Result<Url, PullError> {
    let next =
        from.join(given).ok().filter(|next| next.scheme() == "https" || next.scheme() == from.scheme());
    next.ok_or_else(|| {
        PullError::Unavailable(format!(
            "{} refers to an address that is not HTTPS: correct its configuration",
            host(from)
        ))
    })
}

async fn body(url: &Url, answer: Response<Incoming>, bytes_max: usize) -> Result<Vec<u8>, PullError> {
    let said = format!("{} answers {}", host(url), answer.status());
    match answer.status() {
        StatusCode::OK => {}
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => return Err(PullError::Denied(said)),
        _ => return Err(PullError::Unavailable(said)),
    }

    let (mut body, mut whole) = (answer.into_body(), Vec::new());
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame.map_err(|error| broken(url, &error))?.into_data() else { continue };
        if whole.len() + data.len() > bytes_max {
            return Err(PullError::Invalid(format!("the answer of {} exceeds {bytes_max} bytes", host(url))));
        }
        whole.extend_from_slice(&data);
    }
    Ok(whole)
}

/// The rest of an address may be a signature.
fn host(url: &Url) -> String {
    url.origin().ascii_serialization()
}

fn broken(url: &Url, error: &dyn std::error::Error) -> PullError {
    let (mut text, mut source) = (error.to_string(), error.source());
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }

    // The I/O errors around the error of rustls hide its type.
    let remedy = match () {
        () if text.contains("UnknownIssuer") => "; name its CA in spec.oci.caSecretName",
        () if text.contains("InvalidContentType") => "; a registry without TLS needs spec.oci.plainHttp",
        () => "",
    };
    PullError::Unavailable(format!("{} cannot be reached: {text}{remedy}", host(url)))
}
