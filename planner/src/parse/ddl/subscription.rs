//! The statements on subscriptions. The replication service checks their options and carries them out.

use catalog::subscription::Subscription;
use std::fmt;

/// Names and values as written. An option without a value is `true`.
pub type Options = Vec<(String, String)>;

/// A connection string as written. `Debug` hides it, because it may hold a password.
#[derive(Clone, PartialEq, Eq)]
pub struct ConnectionString(pub String);

impl fmt::Debug for ConnectionString {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ConnectionString")
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubscriptionStatement {
    pub name: String,
    pub action: SubscriptionAction,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubscriptionAction {
    Create {
        connection: ConnectionString,
        publications: Vec<String>,
        options: Options,
    },
    Alter(AlterSubscription),
    Drop {
        if_exists: bool,
    },
    /// Applies nothing more for a limited time.
    Hold,
    /// Ends a hold: applies the source's commits below this position, and returns a time at which exactly these are visible.
    AdvanceTo(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AlterSubscription {
    Connection(ConnectionString),
    Publications { edit: ListEdit, names: Vec<String>, options: Options },
    Refresh(Options),
    Enable,
    Disable,
    Set(Options),
    Skip(Options),
    Owner(String),
    Rename(String),
    Comment(Option<String>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListEdit {
    Set,
    Add,
    Drop,
}

impl SubscriptionStatement {
    pub fn tag(&self) -> &'static str {
        match self.action {
            SubscriptionAction::Create { .. } => "CREATE SUBSCRIPTION",
            SubscriptionAction::Drop { .. } => "DROP SUBSCRIPTION",
            SubscriptionAction::Alter(AlterSubscription::Comment(_)) => "COMMENT",
            _ => "ALTER SUBSCRIPTION",
        }
    }

    pub fn returns_time(&self) -> bool {
        matches!(self.action, SubscriptionAction::AdvanceTo(_))
    }
}

/// A statement's effect on the catalog. It applies only if the catalog still has `old`.
#[derive(Clone, Debug)]
pub struct SubscriptionChange {
    pub old: Option<Subscription>,
    pub new: Option<Subscription>,
}
