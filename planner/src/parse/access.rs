//! ALTER SYSTEM for login rules, and the statements on token providers.

use super::ddl::{Ddl, SetValue};
use super::lexer::Tok;
use super::parser::Parser;
use super::purge::interval_seconds;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::access::{AccessChange, AccessSetting, TokenProvider};

const OPTIONS_HINT: &str =
    "The options are identity_claim, groups_claim, keys_url, keys, keys_file, ca and session_max.";

fn invalid(problem: String, at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::InvalidParameterValue(problem)).at(at)
}

impl Parser<'_> {
    /// After ALTER. `None`: the statement changes something else, and nothing has been taken.
    pub(super) fn access_setting(&mut self) -> Result<Option<Ddl>> {
        let (start, at) = (self.pos, self.at());
        let is_setting = self.eat("system") && self.is_any(&["set", "reset"]);
        let parsed = if is_setting { self.stored_setting().ok() } else { None };
        let Some((setting, value)) =
            parsed.and_then(|(name, value)| Some((AccessSetting::named(&name)?, value)))
        else {
            self.pos = start;
            return Ok(None);
        };

        let value = match value {
            None | Some(SetValue::Default) => None,
            Some(SetValue::Values(mut values)) if values.len() == 1 => values.pop(),
            Some(_) => return Err(invalid(format!("{} takes one string", setting.name()), at)),
        };
        Ok(Some(Ddl::Access(Box::new(AccessChange::Set { setting, value }))))
    }

    /// After CREATE. `None`: the statement creates something else.
    pub(super) fn create_token_provider(&mut self) -> Result<Option<Ddl>> {
        let or_replace = self.eat_all(&["or", "replace", "token", "provider"]);
        if !or_replace && !self.eat_all(&["token", "provider"]) {
            return Ok(None);
        }

        let (at, name) = (self.at(), self.name()?);
        let issuer = if self.eat("issuer") { Some(self.filled_string()?) } else { None };
        self.expect("audience").map_err(|error| {
            error.with_hint(
                "A provider needs an AUDIENCE, or the tokens for any other service would be accepted.",
            )
        })?;
        let mut provider =
            TokenProvider { name, issuer, audience: self.filled_string()?, ..Default::default() };
        if self.eat("with") {
            self.paren_list(|parser| parser.provider_option(&mut provider))?;
        }
        if provider.identity_claim.is_empty() {
            provider.identity_claim = "sub".to_owned();
        }

        provider.check().map_err(|problem| invalid(problem, at))?;
        Ok(Some(Ddl::Access(Box::new(AccessChange::CreateProvider { provider, or_replace }))))
    }

    /// After DROP TOKEN PROVIDER.
    pub(super) fn drop_token_provider(&mut self) -> Result<Ddl> {
        let if_exists = self.eat_if_exists();
        Ok(Ddl::Access(Box::new(AccessChange::DropProvider { name: self.name()?, if_exists })))
    }

    fn provider_option(&mut self, provider: &mut TokenProvider) -> Result<()> {
        let (at, name) = (self.at(), self.label()?);
        self.eat_op("=");
        let value = self.filled_string()?;

        let is_repeated = match name.as_str() {
            "identity_claim" => !std::mem::replace(&mut provider.identity_claim, value).is_empty(),
            "groups_claim" => provider.groups_claim.replace(value).is_some(),
            "keys_url" => provider.keys_url.replace(value).is_some(),
            "keys" => provider.keys.replace(value).is_some(),
            "keys_file" => provider.keys_file.replace(value).is_some(),
            "ca" => provider.ca.replace(value).is_some(),
            "session_max" => {
                let seconds = interval_seconds(&value).ok_or_else(|| {
                    invalid(format!("invalid interval for session_max: \"{value}\""), at)
                        .with_hint("Give an interval between 1 minute and 10 years, such as '8 hours'.")
                })?;
                provider.session_max_seconds.replace(seconds).is_some()
            }
            _ => {
                return Err(
                    invalid(format!("a token provider has no option \"{name}\""), at).with_hint(OPTIONS_HINT)
                );
            }
        };
        if is_repeated {
            return Err(invalid(format!("option \"{name}\" is given more than once"), at));
        }
        Ok(())
    }

    fn filled_string(&mut self) -> Result<String> {
        if matches!(self.peek(), Tok::String(text) if text.is_empty()) {
            return Err(invalid("the value must not be empty".to_owned(), self.at()));
        }
        self.string()
    }
}
