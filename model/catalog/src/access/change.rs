//! Changes of the login rules. After each one, every text parses, and every provider and CA that a rule needs exists.

use super::hba::{Method, Rules};
use super::ident::Maps;
use super::lexer::LineError;
use super::stored::{AccessConfig, AccessSetting, KeySource, TokenProvider};

/// Of each text. Every router keeps them in memory.
const TEXT_BYTES_MAX: usize = 1 << 20;
const PROVIDERS_MAX: usize = 32;
/// Of all options of one provider.
const PROVIDER_BYTES_MAX: usize = 256 << 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessChange {
    /// Without a value: RESET.
    Set {
        setting: AccessSetting,
        value: Option<String>,
    },
    CreateProvider {
        provider: TokenProvider,
        or_replace: bool,
    },
    DropProvider {
        name: String,
        if_exists: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    #[error("line {} of {}: {}", .1.number, .0.name(), .1.problem)]
    Line(AccessSetting, LineError),
    #[error("meridian.hba has no rule for network connections")]
    NoRules,
    #[error("{} of {} bytes exceeds {TEXT_BYTES_MAX}", .0.name(), .1)]
    TooLong(AccessSetting, usize),
    #[error("there are {PROVIDERS_MAX} token providers already")]
    TooManyProviders,
    #[error("token provider \"{0}\" already exists")]
    DuplicateProvider(String),
    #[error("token provider \"{0}\" does not exist")]
    UndefinedProvider(String),
    #[error("line {line_number} of meridian.hba needs {what}")]
    InUse { what: String, line_number: u32 },
}

impl AccessConfig {
    /// Applies a change, and returns warnings with their hints. After an error the value must be discarded.
    ///
    /// # Errors
    /// For the client.
    pub fn change(&mut self, change: &AccessChange) -> Result<Vec<(String, &'static str)>, AccessError> {
        self.store(change)?;
        let in_text = |setting| move |error| AccessError::Line(setting, error);
        let maps =
            Maps::parse(self.ident.as_deref().unwrap_or_default()).map_err(in_text(AccessSetting::Ident))?;
        let Some(hba) = &self.hba else { return Ok(Vec::new()) };
        let rules = Rules::parse(hba).map_err(in_text(AccessSetting::Hba))?;
        if rules.rules.is_empty() {
            return Err(AccessError::NoRules);
        }

        let changed = if let AccessChange::Set { setting, .. } = change { Some(*setting) } else { None };
        if let Some((number, what, remedy)) = self.first_missing(&rules) {
            let problem = format!("it needs {what}; {remedy}");
            return Err(match changed {
                Some(AccessSetting::Hba) => {
                    AccessError::Line(AccessSetting::Hba, LineError { number, problem })
                }
                _ => AccessError::InUse { what, line_number: number },
            });
        }

        let mut warnings = Vec::new();
        if let (Some(AccessSetting::Hba), Some(number)) = (changed, rules.local_lines.first()) {
            let text = format!("local lines have no effect, such as line {number} of meridian.hba");
            warnings.push((text, "Routers have no Unix socket. Use a host line for 127.0.0.1/32."));
        }
        let mut named =
            rules.rules.iter().filter_map(|rule| Some((rule.line_number, rule.authentication.map.as_ref()?)));
        if let (Some(AccessSetting::Hba | AccessSetting::Ident), Some((number, map))) =
            (changed, named.find(|(_, map)| !maps.has(map)))
        {
            let text = format!("line {number} of meridian.hba admits nobody, because map \"{map}\" is empty");
            warnings.push((text, "Add lines for this map to meridian.ident."));
        }
        Ok(warnings)
    }

    fn store(&mut self, change: &AccessChange) -> Result<(), AccessError> {
        match change {
            AccessChange::Set { setting, value: Some(text) } if text.len() > TEXT_BYTES_MAX => {
                return Err(AccessError::TooLong(*setting, text.len()));
            }
            AccessChange::Set { setting, value } => self.text_mut(*setting).clone_from(value),
            AccessChange::CreateProvider { provider, or_replace } => {
                match self.providers.binary_search_by(|other| other.name.cmp(&provider.name)) {
                    Ok(at) if *or_replace => self.providers[at] = provider.clone(),
                    Ok(_) => return Err(AccessError::DuplicateProvider(provider.name.clone())),
                    Err(_) if self.providers.len() >= PROVIDERS_MAX => {
                        return Err(AccessError::TooManyProviders);
                    }
                    Err(at) => self.providers.insert(at, provider.clone()),
                }
            }
            AccessChange::DropProvider { name, if_exists: false } if self.provider(name).is_none() => {
                return Err(AccessError::UndefinedProvider(name.clone()));
            }
            AccessChange::DropProvider { name, .. } => {
                self.providers.retain(|provider| provider.name != *name)
            }
        }
        Ok(())
    }

    /// The first line that refers to something that does not exist, that thing, and how to create it.
    fn first_missing(&self, rules: &Rules) -> Option<(u32, String, &'static str)> {
        rules.rules.iter().find_map(|rule| match &rule.authentication.method {
            Method::Jwt { provider } if self.provider(provider).is_none() => Some((
                rule.line_number,
                format!("token provider \"{provider}\""),
                "run CREATE TOKEN PROVIDER first",
            )),
            _ if rule.authentication.certificate.is_some() && self.client_ca.is_none() => Some((
                rule.line_number,
                "a CA for client certificates".to_owned(),
                "set meridian.client_ca first",
            )),
            _ => None,
        })
    }
}

impl TokenProvider {
    /// Checks that the options fit together.
    ///
    /// # Errors
    /// The problem and its remedy, for the client.
    pub fn check(&self) -> Result<(), String> {
        let is_plain_name = |name: &str| !name.starts_with('.') && !name.contains(['/', '\\']);
        let sources = [&self.keys_url, &self.keys, &self.keys_file].into_iter().flatten().count();
        if prost::Message::encoded_len(self) > PROVIDER_BYTES_MAX {
            return Err(format!("the options of a token provider exceed {PROVIDER_BYTES_MAX} bytes"));
        }

        Err(match self.key_source() {
            _ if sources > 1 => "give only one of keys_url, keys and keys_file",
            _ if self.issuer.is_none() && self.keys_file.is_none() => "a token provider needs ISSUER 'https://...'",
            KeySource::Discovery(url) | KeySource::Url(url) if !url.starts_with("https://") => {
                "keys are fetched only over HTTPS; give an https:// address, or the keys themselves in the option keys"
            }
            KeySource::File(name) if !is_plain_name(name) => {
                "keys_file must be the plain name of a file in the folder of the routers' --token-keys"
            }
            KeySource::File(_) | KeySource::Inline(_) if self.ca.is_some() => {
                "the option ca is only for keys that are fetched over HTTPS"
            }
            _ => return Ok(()),
        }
        .to_owned())
    }
}
