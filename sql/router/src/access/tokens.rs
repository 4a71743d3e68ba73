//! Verifies JSON Web Tokens. The key decides the algorithm, and nothing is fetched from an address in a token.
//!
//! No error quotes any part of a token, since errors are logged.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use catalog::access::TokenProvider;
use catalog::access::ident::Principal;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use serde_json::Value;

/// The allowed difference between the provider's clock and ours.
const LEEWAY_SECONDS: u64 = 60;
/// A token without a key id is tried against each key.
const KEYS_MAX: usize = 100;
const IDENTITY_BYTES_MAX: usize = 1_024;

/// A JSON Web Key Set (RFC 7517), reduced to the public keys that can sign.
pub struct KeySet {
    keys: Vec<Key>,
    /// Our addition, for a file of keys whose issuer differs among routers.
    pub issuer: Option<String>,
}

struct Key {
    id: Option<String>,
    algorithms: Vec<Algorithm>,
    public: DecodingKey,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("it is not a JSON Web Token that is signed with RSA, ECDSA or Ed25519")]
    Malformed,
    #[error("no key of the provider has signed it")]
    UnknownKey,
    #[error("the keys of the provider are not available")]
    NoKeys,
    #[error("it has expired")]
    Expired,
    #[error("it is not valid yet")]
    NotYetValid,
    #[error("it is from another issuer")]
    WrongIssuer,
    #[error("it is for another audience")]
    WrongAudience,
    #[error("one of its claims exp, nbf, iss and aud is missing or malformed")]
    BadClaim,
    #[error("the provider's identity_claim is missing in it, or is not a line of text")]
    NoIdentity,
    #[error("its e-mail address is not verified")]
    UnverifiedEmail,
}

impl TokenError {
    /// The hints that name the provider's options go only with errors that follow a valid signature.
    pub fn hint(self, provider: &TokenProvider) -> String {
        let TokenProvider { name, audience, identity_claim, .. } = provider;
        match self {
            TokenError::Malformed => {
                "This login needs a token as its password, without a prefix such as Bearer.".to_owned()
            }
            TokenError::UnknownKey => {
                "Check where the token is from. A new key may take a minute to be loaded.".to_owned()
            }
            TokenError::NoKeys => "The router's log says why it cannot load them.".to_owned(),
            TokenError::Expired => {
                "Fetch a new token. A pool must read it again for each connection.".to_owned()
            }
            TokenError::NotYetValid => "Check the clocks of the provider and the router.".to_owned(),
            TokenError::WrongIssuer => {
                let issuer = provider.issuer.as_deref().unwrap_or("the issuer in its keys_file");
                format!("Provider \"{name}\" needs the claim iss to be exactly {issuer}")
            }
            TokenError::WrongAudience | TokenError::BadClaim => {
                format!(
                    "Provider \"{name}\" needs tokens that expire, name their issuer, and have the audience \"{audience}\"."
                )
            }
            TokenError::NoIdentity => format!("Provider \"{name}\" needs the claim \"{identity_claim}\"."),
            TokenError::UnverifiedEmail => "Verify the address at the provider.".to_owned(),
        }
    }
}

impl KeySet {
    /// Skips keys of other kinds and uses, as RFC 7517 asks.
    ///
    /// # Errors
    /// The text is no key set, or holds secret keys.
    pub fn parse(text: &[u8]) -> Result<KeySet, String> {
        let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
        let set: Value =
            serde_json::from_slice(text).map_err(|error| format!("the keys are not JSON: {error}"))?;
        let listed = set["keys"].as_array().ok_or("the keys are not of the form {\"keys\": [...]}")?;
        if listed.len() > KEYS_MAX {
            return Err(format!("there are {} keys, and at most {KEYS_MAX} are allowed", listed.len()));
        }
        if listed.iter().any(|key| key.get("d").is_some() || key.get("k").is_some()) {
            return Err("the set holds a private or shared key; give only public keys".to_owned());
        }

        let issuer = set["issuer"].as_str().map(str::to_owned);
        Ok(KeySet { keys: listed.iter().filter_map(Key::parse).collect(), issuer })
    }

    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// # Errors
    /// The token must be refused. After `UnknownKey`, newer keys may accept it.
    pub fn verify(&self, token: &[u8], provider: &TokenProvider) -> Result<Principal, TokenError> {
        let header = jsonwebtoken::decode_header(token).map_err(|_| TokenError::Malformed)?;
        if header.crit.is_some() || header.alg.family() == jsonwebtoken::AlgorithmFamily::Hmac {
            return Err(TokenError::Malformed);
        }

        let mut validation = Validation::new(header.alg);
        (validation.leeway, validation.validate_nbf) = (LEEWAY_SECONDS, true);
        validation.set_required_spec_claims(&["exp", "iss", "aud"]);
        validation.set_audience(&[&provider.audience]);

        let is_meant = |key: &&Key| {
            key.algorithms.contains(&header.alg)
                && (header.kid.is_none() || key.id.is_none() || key.id == header.kid)
        };
        for key in self.keys.iter().filter(is_meant) {
            let claims = match jsonwebtoken::decode::<Value>(token, &key.public, &validation) {
                Ok(verified) => verified.claims,
                Err(error) if *error.kind() == ErrorKind::InvalidSignature => continue,
                Err(error) => return Err(token_error(error.kind())),
            };

            let issuer = provider.issuer.as_deref().or(self.issuer.as_deref());
            if issuer.is_none() || claims["iss"].as_str() != issuer {
                return Err(TokenError::WrongIssuer);
            }
            return principal(&claims, provider);
        }
        Err(TokenError::UnknownKey)
    }
}

impl Key {
    fn parse(key: &Value) -> Option<Key> {
        use Algorithm::{ES256, ES384, EdDSA, PS256, PS384, PS512, RS256, RS384, RS512};
        let member = |name: &str| key[name].as_str();
        if member("use").is_some_and(|usage| usage != "sig") {
            return None;
        }

        let number = |name: &str, bytes_min: usize| canonical_number(member(name)?, bytes_min);
        let (mut algorithms, public) = match (member("kty")?, member("crv")) {
            ("RSA", _) => {
                let public = DecodingKey::from_rsa_components(&number("n", 1)?, &number("e", 1)?);
                (vec![RS256, RS384, RS512, PS256, PS384, PS512], public)
            }
            ("EC", Some("P-256")) => {
                (vec![ES256], DecodingKey::from_ec_components(&number("x", 32)?, &number("y", 32)?))
            }
            ("EC", Some("P-384")) => {
                (vec![ES384], DecodingKey::from_ec_components(&number("x", 48)?, &number("y", 48)?))
            }
            ("OKP", Some("Ed25519")) => (vec![EdDSA], DecodingKey::from_ed_components(&number("x", 32)?)),
            _ => return None,
        };
        if let Some(name) = member("alg") {
            algorithms.retain(|algorithm| name.parse().ok() == Some(*algorithm));
        }
        (!algorithms.is_empty()).then_some(Key {
            id: member("kid").map(str::to_owned),
            algorithms,
            public: public.ok()?,
        })
    }
}

/// Rewrites a key's number as RFC 7518 demands: in unpadded base64url, with leading zeros only up to `bytes_min`.
/// Providers also publish numbers with a sign byte, with too few bytes, with padding, or in the standard alphabet.
fn canonical_number(text: &str, bytes_min: usize) -> Option<String> {
    let bytes =
        URL_SAFE_NO_PAD.decode(text.trim_end_matches('=').replace('+', "-").replace('/', "_")).ok()?;
    let digits = &bytes[bytes.iter().position(|byte| *byte != 0)?..];
    let zeros = vec![0; bytes_min.saturating_sub(digits.len())];
    Some(URL_SAFE_NO_PAD.encode([&zeros[..], digits].concat()))
}

fn token_error(kind: &ErrorKind) -> TokenError {
    match kind {
        ErrorKind::ExpiredSignature => TokenError::Expired,
        ErrorKind::ImmatureSignature => TokenError::NotYetValid,
        ErrorKind::InvalidAudience => TokenError::WrongAudience,
        ErrorKind::MissingRequiredClaim(_) | ErrorKind::InvalidClaimFormat(_) => TokenError::BadClaim,
        _ => TokenError::Malformed,
    }
}

/// Whether a name from a token or a certificate may stand in maps, views and logs.
pub fn is_identity(name: &str) -> bool {
    (1..=IDENTITY_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control)
}

fn principal(claims: &Value, provider: &TokenProvider) -> Result<Principal, TokenError> {
    // A name with dots is a claim of its own, as a URL is, or else a path such as Keycloak's `realm_access.roles`.
    let claim =
        |name: &str| claims.get(name).unwrap_or_else(|| name.split('.').fold(claims, |part, key| &part[key]));

    let subject = claim(&provider.identity_claim).as_str().filter(|name| is_identity(name));
    let subject = subject.ok_or(TokenError::NoIdentity)?.to_owned();
    let is_verified = |flag: &Value| *flag == true || *flag == "true";
    if provider.identity_claim == "email" && !claims.get("email_verified").is_none_or(is_verified) {
        return Err(TokenError::UnverifiedEmail);
    }

    let groups = match provider.groups_claim.as_deref().map(claim) {
        Some(Value::Array(groups)) => groups.as_slice(),
        Some(single) => std::slice::from_ref(single),
        None => &[],
    };
    let groups = groups.iter().filter_map(Value::as_str).filter(|name| is_identity(name));
    Ok(Principal { subject, groups: groups.map(str::to_owned).collect() })
}
