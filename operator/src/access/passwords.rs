//! Finds out whether a role has its password. The catalog does not show it, so the test is a log-in, and its result is kept for a while.

use super::declaration::Login;
use super::editor::Editor;
use crate::sql::{Server, SqlProblem};
use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime};

const TEST_AGAIN: Duration = Duration::from_secs(600);

/// For each role, the password that it was last found to have, and when.
#[derive(Clone, Default)]
pub struct Verified(BTreeMap<String, (String, Instant)>);

impl Verified {
    pub fn note(&mut self, role: &str, password: &str) {
        self.0.insert(role.to_owned(), (password.to_owned(), Instant::now()));
    }

    pub fn retain(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.0.retain(|role, _| is_kept(role));
    }

    pub async fn has(
        &mut self,
        server: &Server<'_>,
        editor: &Editor<'_>,
        role: &str,
        password: &str,
    ) -> Result<bool, SqlProblem> {
        let found = editor.found(role)?;
        if found.declaration.as_ref().is_none_or(|it| it.login != Some(Login::Password)) {
            return Ok(false);
        }

        // An expired password is refused even if it is right, so the steward sets it once instead of testing it.
        let known = self.0.get(role).filter(|(known, _)| known == password);
        if found.valid_until.is_some_and(|until| until < SystemTime::now()) {
            return Ok(known.is_some() || !editor.charge.converges());
        }
        if known.is_some_and(|(_, at)| at.elapsed() < TEST_AGAIN) {
            return Ok(true);
        }

        let is_right = server.has_password(role, password).await?;
        if is_right {
            self.note(role, password);
        }
        Ok(is_right)
    }
}
