//! Changes of the login rules. The schema layer checks the texts, and the session checks that its own client is not locked out.

use crate::access::{CONTENTS_HINT, Request};
use crate::session::Session;
use catalog::access::{AccessChange, AccessSetting, KeySource, TokenProvider};
use planner::parse::ddl::Ddl;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

const FORCE: &str = "meridian.force_access_rules";

impl Session {
    /// Returns the statement's tag.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(super) async fn change_access(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        (ddl, text): (&Ddl, &Arc<str>),
        change: &AccessChange,
    ) -> SqlResult<String> {
        catalog.allow_change(ddl)?;
        // Before the change takes its lock, since a provider may be slow.
        let warning = match change {
            AccessChange::CreateProvider { provider, .. } => self.try_provider(provider).await?,
            _ => None,
        };

        let (tag, _) = self.ddl(catalog, text, ddl).await?;
        let (after, ()) = self.look_up(None, |_| ()).await?;
        let policy = self.services.policies.proposed(&after.snapshot)?;
        if let AccessChange::Set { setting: AccessSetting::ClientCa, value: Some(bundle) } = change {
            proto::authority_check::check_authorities(bundle).map_err(|problem| {
                SqlError::new(
                    SqlState::CONFIG_FILE_ERROR,
                    format!("meridian.client_ca cannot be used: {problem}"),
                )
            })?;
        }
        let is_forced = self.shared.settings.lock().get(FORCE).as_deref() == Some("on");
        if let Some(login) = self.handle.login.as_ref().filter(|_| !is_forced) {
            let request = Request { policy: &policy, snapshot: &after.snapshot, client: &login.client };
            request.check_repeatable(login).map_err(locked_out)?;
        }

        warning.into_iter().for_each(|warning| self.notice(warning));
        Ok(tag)
    }

    /// Refuses options that can never work. Returns a warning if the keys cannot be loaded now, which may pass.
    async fn try_provider(&self, provider: &TokenProvider) -> SqlResult<Option<SqlError>> {
        let invalid = |option: &str, problem: String| {
            SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("option {option} cannot be used: {problem}"),
            )
            .with_hint(CONTENTS_HINT)
        };
        if let Some(bundle) = &provider.ca {
            proto::clients::certificates(bundle).map_err(|problem| invalid("ca", problem))?;
        }

        let Err(problem) = self.services.policies.key_access.check(provider).await else { return Ok(None) };
        if matches!(provider.key_source(), KeySource::Inline(_)) {
            return Err(invalid("keys", problem));
        }
        let text = format!("the keys of token provider \"{}\" cannot be loaded: {problem}", provider.name);
        let hint = "Routers keep trying, and refuse its tokens until they succeed.";
        Ok(Some(SqlError::warning(SqlState::WARNING, text).with_hint(hint)))
    }
}

fn locked_out(refusal: SqlError) -> SqlError {
    let text =
        format!("after this change your own connection could not log in as it did: {}", refusal.0.message);
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(format!(
        "Nothing has changed. Keep a rule for this connection, or run SET {FORCE} = on first."
    ))
}
