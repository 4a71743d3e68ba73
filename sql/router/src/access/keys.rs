//! Keeps the keys of one token provider current.
//!
//! The router loads them in the background, so that a login needs no request to the provider. A token with an unknown key causes one more
//! load, but at most one a minute, because strangers can send such tokens. While the provider is down, the last keys hold for a day.

use super::tokens::{KeySet, TokenError};
use catalog::access::ident::Principal;
use catalog::access::{KeySource, TokenProvider};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::time::Instant;

const RELOAD_EVERY: Duration = Duration::from_secs(300);
/// For a file, which is cheap to read, and after a failure.
const RELOAD_SOON: Duration = Duration::from_secs(10);
const DEMAND_EVERY: Duration = Duration::from_secs(60);
const KEYS_AGE_MAX: Duration = Duration::from_secs(24 * 3_600);
/// For the discovery document and the keys together.
const LOAD_TIME_MAX: Duration = Duration::from_secs(10);
const DOCUMENT_BYTES_MAX: usize = 1 << 20;

/// An HTTPS client.
pub trait KeyFetcher: Send + Sync {
    /// Returns the body of a successful GET, or the reason why there is none. `ca`: the PEM to trust instead of the system's CAs.
    fn get<'a>(
        &'a self,
        url: &'a str,
        ca: Option<&'a str>,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<Vec<u8>, String>>;
}

/// The places from which a router may load keys.
#[derive(Clone, Default)]
pub struct KeyAccess {
    pub https: Option<Arc<dyn KeyFetcher>>,
    /// The folder of `--token-keys`.
    pub folder: Option<PathBuf>,
}

/// The state of a provider's keys in one router.
pub struct KeyStatus {
    pub provider: String,
    pub is_failing: bool,
    /// `None`: they have never been loaded.
    pub age: Option<Duration>,
}

pub(crate) struct ProviderKeys {
    pub provider: TokenProvider,
    access: KeyAccess,
    state: Mutex<State>,
    /// Admits one load at a time. It holds the time of the last load that a token has caused.
    last_demand: tokio::sync::Mutex<Option<Instant>>,
}

#[derive(Default)]
struct State {
    loaded: Option<(Arc<KeySet>, Instant)>,
    last_attempt: Option<Instant>,
    last_error: Option<String>,
}

impl ProviderKeys {
    pub fn new(provider: TokenProvider, access: KeyAccess) -> ProviderKeys {
        ProviderKeys { provider, access, state: Mutex::default(), last_demand: Default::default() }
    }

    /// # Errors
    /// The token must be refused.
    pub async fn verify(&self, token: &[u8]) -> Result<Principal, TokenError> {
        let needs_keys =
            |verdict: &Result<_, _>| matches!(verdict, Err(TokenError::UnknownKey | TokenError::NoKeys));
        let verdict = self.verify_with_loaded(token);
        if !needs_keys(&verdict) {
            return verdict;
        }

        // Another login may have loaded the key while this one has waited.
        let mut last_demand = self.last_demand.lock().await;
        let verdict = self.verify_with_loaded(token);
        if !needs_keys(&verdict) || last_demand.is_some_and(|at| at.elapsed() < DEMAND_EVERY) {
            return verdict;
        }
        *last_demand = Some(Instant::now());
        self.reload().await;
        self.verify_with_loaded(token)
    }

    fn verify_with_loaded(&self, token: &[u8]) -> Result<Principal, TokenError> {
        let loaded = self.state.lock().loaded.clone();
        let (keys, _) = loaded.filter(|(_, at)| at.elapsed() < KEYS_AGE_MAX).ok_or(TokenError::NoKeys)?;
        keys.verify(token, &self.provider)
    }

    pub async fn reload_if_due(&self) {
        let Ok(_only_load) = self.last_demand.try_lock() else { return };
        let is_due = {
            let state = self.state.lock();
            let is_file = matches!(self.provider.key_source(), KeySource::File(_));
            let pause = if is_file || state.last_error.is_some() { RELOAD_SOON } else { RELOAD_EVERY };
            state.last_attempt.is_none_or(|at| at.elapsed() >= pause)
        };
        if is_due {
            self.reload().await;
        }
    }

    pub fn status(&self) -> KeyStatus {
        let state = self.state.lock();
        let age = state.loaded.as_ref().map(|(_, at)| at.elapsed());
        KeyStatus { provider: self.provider.name.clone(), is_failing: state.last_error.is_some(), age }
    }

    /// An empty set replaces the keys too, since that is how a provider withdraws them.
    async fn reload(&self) {
        let loaded = self.access.load(&self.provider).await;
        let mut state = self.state.lock();
        state.last_attempt = Some(Instant::now());
        let error = match loaded {
            Ok(keys) => {
                let error = keys.is_empty().then(|| NO_USABLE_KEY.to_owned());
                state.loaded = Some((Arc::new(keys), Instant::now()));
                error
            }
            Err(error) => Some(error),
        };

        if let Some(error) = error.as_deref().filter(|_| error != state.last_error) {
            tracing::warn!(
                provider = self.provider.name,
                error,
                "the keys of a token provider cannot be loaded"
            );
        }
        state.last_error = error;
    }
}

const NO_USABLE_KEY: &str = "the set has no signing key of the kinds RSA, P-256, P-384 or Ed25519";

impl KeyAccess {
    /// Tries whether a provider's keys can be used.
    ///
    /// # Errors
    /// The reason, for an administrator.
    pub async fn check(&self, provider: &TokenProvider) -> Result<(), String> {
        if self.load(provider).await?.is_empty() { Err(NO_USABLE_KEY.to_owned()) } else { Ok(()) }
    }

    async fn load(&self, provider: &TokenProvider) -> Result<KeySet, String> {
        let document = async {
            match provider.key_source() {
                KeySource::Inline(text) => Ok(text.as_bytes().to_vec()),
                KeySource::File(name) => self.read(name).await,
                KeySource::Url(url) => self.fetch(url, provider).await,
                KeySource::Discovery(issuer) => {
                    self.fetch(&self.discover(issuer, provider).await?, provider).await
                }
            }
        };
        let too_slow = |_| format!("no answer within {} seconds", LOAD_TIME_MAX.as_secs());
        let keys = KeySet::parse(&tokio::time::timeout(LOAD_TIME_MAX, document).await.map_err(too_slow)??)?;
        if provider.issuer.is_none() && keys.issuer.is_none() {
            return Err("neither the provider nor its keys_file names an issuer".to_owned());
        }
        Ok(keys)
    }

    /// Returns the URL of the keys. Source: OpenID Connect Discovery 1.0, section 4.
    async fn discover(&self, issuer: &str, provider: &TokenProvider) -> Result<String, String> {
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let document: serde_json::Value = serde_json::from_slice(&self.fetch(&url, provider).await?)
            .map_err(|error| format!("{url} is not JSON: {error}"))?;
        if document["issuer"] != issuer {
            return Err(format!(
                "{url} names the issuer {}; ISSUER must be exactly that",
                document["issuer"]
            ));
        }
        document["jwks_uri"].as_str().map(str::to_owned).ok_or_else(|| format!("{url} has no jwks_uri"))
    }

    async fn fetch(&self, url: &str, provider: &TokenProvider) -> Result<Vec<u8>, String> {
        let https = self.https.as_ref().ok_or("this router has no HTTPS client")?;
        https
            .get(url, provider.ca.as_deref(), DOCUMENT_BYTES_MAX)
            .await
            .map_err(|error| format!("{url}: {error}"))
    }

    async fn read(&self, name: &str) -> Result<Vec<u8>, String> {
        let path = self.folder.as_ref().ok_or("keys_file needs a router with --token-keys")?.join(name);
        let mut text = Vec::new();
        let reading = async {
            tokio::fs::File::open(&path)
                .await?
                .take(DOCUMENT_BYTES_MAX as u64 + 1)
                .read_to_end(&mut text)
                .await
        };
        match reading.await {
            Ok(bytes) if bytes > DOCUMENT_BYTES_MAX => {
                Err(format!("{} exceeds {DOCUMENT_BYTES_MAX} bytes", path.display()))
            }
            Ok(_) => Ok(text),
            Err(error) => Err(format!("cannot read {}: {error}", path.display())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine;
    use base64::prelude::BASE64_URL_SAFE_NO_PAD;
    use jsonwebtoken::{Algorithm, EncodingKey, Header, jwk::Jwk};
    use rustls::pki_types::{PrivateKeyDer, pem::PemObject};
    use serde_json::json;

    /// A provider that serves one key, or is down.
    #[derive(Default)]
    struct Issuer {
        keys: Mutex<Option<String>>,
        requests: Mutex<u32>,
    }

    impl KeyFetcher for Issuer {
        fn get<'a>(
            &'a self,
            _: &'a str,
            _: Option<&'a str>,
            _: usize,
        ) -> BoxFuture<'a, Result<Vec<u8>, String>> {
            *self.requests.lock() += 1;
            Box::pin(async {
                self.keys.lock().clone().map(String::into_bytes).ok_or_else(|| "down".to_owned())
            })
        }
    }

    impl Issuer {
        /// Replaces its key, and returns a token that the new one has signed.
        fn rotate(&self) -> Vec<u8> {
            let pem = proto::certs::self_signed(&[]).unwrap().key;
            let key =
                EncodingKey::from_ec_der(PrivateKeyDer::from_pem_slice(pem.as_bytes()).unwrap().secret_der());
            let public = Jwk::from_encoding_key(&key, Algorithm::ES256).unwrap();
            *self.keys.lock() = Some(json!({"keys": [public]}).to_string());
            let claims = json!({"iss": "https://id", "aud": "shop", "sub": "ana", "exp": u32::MAX});
            jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &key).unwrap().into_bytes()
        }
    }

    fn keys_of(issuer: &Arc<Issuer>) -> ProviderKeys {
        let provider = TokenProvider {
            issuer: Some("https://id".into()),
            audience: "shop".into(),
            identity_claim: "sub".into(),
            keys_url: Some("https://id/keys".into()),
            ..Default::default()
        };
        ProviderKeys::new(provider, KeyAccess { https: Some(issuer.clone()), folder: None })
    }

    #[tokio::test(start_paused = true)]
    async fn unknown_keys_cause_one_request_a_minute() {
        let issuer = Arc::new(Issuer::default());
        let (keys, first) = (keys_of(&issuer), issuer.rotate());
        keys.reload_if_due().await;
        assert_eq!(keys.verify(&first).await.unwrap().subject, "ana");

        let second = issuer.rotate();
        assert!(
            futures::future::join_all((0..20).map(|_| keys.verify(&second))).await.iter().all(Result::is_ok)
        );
        let third = issuer.rotate();
        assert_eq!(keys.verify(&first).await, Err(TokenError::UnknownKey));
        assert_eq!(keys.verify(&third).await, Err(TokenError::UnknownKey));
        assert_eq!(*issuer.requests.lock(), 2);

        tokio::time::advance(DEMAND_EVERY).await;
        let garbage = BASE64_URL_SAFE_NO_PAD.encode(r#"{"alg":"none"}"#) + ".e30.";
        assert_eq!(keys.verify(garbage.as_bytes()).await, Err(TokenError::Malformed));
        assert!(keys.verify(&third).await.is_ok());
        assert_eq!(*issuer.requests.lock(), 3);
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_keys_hold_for_a_day_while_the_provider_is_down() {
        let issuer = Arc::new(Issuer::default());
        let (keys, token) = (keys_of(&issuer), issuer.rotate());
        keys.reload_if_due().await;
        let served = issuer.keys.lock().take();

        tokio::time::advance(KEYS_AGE_MAX - RELOAD_SOON).await;
        keys.reload_if_due().await;
        assert!(keys.status().is_failing && keys.verify(&token).await.is_ok());
        tokio::time::advance(RELOAD_SOON).await;
        assert_eq!(keys.verify(&token).await, Err(TokenError::NoKeys));

        *issuer.keys.lock() = served;
        tokio::time::advance(RELOAD_SOON).await;
        keys.reload_if_due().await;
        assert!(!keys.status().is_failing && keys.verify(&token).await.is_ok());
    }
}
