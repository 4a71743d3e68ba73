//! Security-restricted operations, in which a session runs code that its user has not chosen, such as a materialized view's query.
//!
//! That code runs as its owner, and must leave nothing in the session that would later run with the user's privileges.

use crate::SessionCatalog;
use crate::error::{SqlError, SqlResult, SqlState};
use planner::parse::ddl::Session as Command;

/// The session has this setting during such an operation. It is no parameter and has no dot, so no client can change it.
pub const RESTRICTED_OPERATION: &str = "security-restricted operation";

impl SessionCatalog {
    /// # Errors
    /// 42501 within a security-restricted operation. `action` completes "cannot".
    pub fn check_unrestricted(&self, action: &str) -> SqlResult<()> {
        if self.session().is_none_or(|session| session.setting(RESTRICTED_OPERATION).is_none()) {
            return Ok(());
        }
        let text = format!("cannot {action} within {RESTRICTED_OPERATION}");
        Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text))
    }

    /// Call it before a routine runs a command.
    ///
    /// # Errors
    /// 42501: its effect would outlast a security-restricted operation.
    pub fn check_nested_command(&self, command: &Command) -> SqlResult<()> {
        self.check_unrestricted(match command {
            Command::DeclareCursor { hold: true, .. } => "create a cursor WITH HOLD",
            Command::CloseCursor { .. } => "execute CLOSE",
            Command::Prepare { .. } => "execute PREPARE",
            Command::Deallocate { .. } => "execute DEALLOCATE",
            Command::Discard(_) => "execute DISCARD",
            Command::Listen { .. } => "execute LISTEN",
            Command::Unlisten { .. } => "execute UNLISTEN",
            _ => return Ok(()),
        })
    }
}
