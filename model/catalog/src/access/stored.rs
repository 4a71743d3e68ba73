//! The stored form of login rules. Texts are kept as they were given, so that a tool can compare them with its files.

use prost::Message;

/// The cluster's login rules, and everything that they refer to.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct AccessConfig {
    #[prost(string, optional, tag = "1")]
    pub hba: Option<String>,
    #[prost(string, optional, tag = "2")]
    pub ident: Option<String>,
    #[prost(string, optional, tag = "3")]
    pub client_ca: Option<String>,
    #[prost(string, optional, tag = "4")]
    pub client_crl: Option<String>,
    /// Sorted by name.
    #[prost(message, repeated, tag = "5")]
    pub providers: Vec<TokenProvider>,
}

/// A text of [`AccessConfig`], which ALTER SYSTEM sets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessSetting {
    Hba,
    Ident,
    ClientCa,
    ClientCrl,
}

impl AccessSetting {
    pub const ALL: [AccessSetting; 4] = [Self::Hba, Self::Ident, Self::ClientCa, Self::ClientCrl];

    pub fn name(self) -> &'static str {
        match self {
            Self::Hba => "meridian.hba",
            Self::Ident => "meridian.ident",
            Self::ClientCa => "meridian.client_ca",
            Self::ClientCrl => "meridian.client_crl",
        }
    }

    pub fn named(name: &str) -> Option<AccessSetting> {
        Self::ALL.into_iter().find(|setting| setting.name().eq_ignore_ascii_case(name))
    }
}

impl AccessConfig {
    pub fn text(&self, setting: AccessSetting) -> Option<&str> {
        match setting {
            AccessSetting::Hba => self.hba.as_deref(),
            AccessSetting::Ident => self.ident.as_deref(),
            AccessSetting::ClientCa => self.client_ca.as_deref(),
            AccessSetting::ClientCrl => self.client_crl.as_deref(),
        }
    }

    pub(super) fn text_mut(&mut self, setting: AccessSetting) -> &mut Option<String> {
        match setting {
            AccessSetting::Hba => &mut self.hba,
            AccessSetting::Ident => &mut self.ident,
            AccessSetting::ClientCa => &mut self.client_ca,
            AccessSetting::ClientCrl => &mut self.client_crl,
        }
    }

    pub fn provider(&self, name: &str) -> Option<&TokenProvider> {
        self.providers.iter().find(|provider| provider.name == name)
    }

    /// The form for a descriptor, in which an empty configuration is absent.
    pub fn into_stored(self) -> Option<Box<AccessConfig>> {
        (self != AccessConfig::default()).then(|| Box::new(self))
    }
}

/// An issuer of JSON Web Tokens. At most one of `keys_url`, `keys` and `keys_file` is set.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct TokenProvider {
    #[prost(string, tag = "1")]
    pub name: String,
    /// Absent only with `keys_file`, which then names the issuer.
    #[prost(string, optional, tag = "2")]
    pub issuer: Option<String>,
    #[prost(string, tag = "3")]
    pub audience: String,
    #[prost(string, tag = "4")]
    pub identity_claim: String,
    #[prost(string, optional, tag = "5")]
    pub groups_claim: Option<String>,
    #[prost(string, optional, tag = "6")]
    pub keys_url: Option<String>,
    #[prost(string, optional, tag = "7")]
    pub keys: Option<String>,
    #[prost(string, optional, tag = "8")]
    pub keys_file: Option<String>,
    /// The CAs of the provider's HTTPS server, as PEM. Absent: those of the operating system.
    #[prost(string, optional, tag = "9")]
    pub ca: Option<String>,
    #[prost(uint64, optional, tag = "10")]
    pub session_max_seconds: Option<u64>,
}

/// The place from which a router takes a provider's JSON Web Key Set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeySource<'a> {
    /// The discovery document of this issuer names the URL.
    Discovery(&'a str),
    Url(&'a str),
    Inline(&'a str),
    /// The name of a file in each router's own folder of keys.
    File(&'a str),
}

impl TokenProvider {
    pub fn key_source(&self) -> KeySource<'_> {
        match (&self.keys_url, &self.keys, &self.keys_file) {
            (Some(url), ..) => KeySource::Url(url),
            (_, Some(keys), _) => KeySource::Inline(keys),
            (.., Some(name)) => KeySource::File(name),
            _ => KeySource::Discovery(self.issuer.as_deref().unwrap_or_default()),
        }
    }
}
