//! Where a plan runs, and what its session has asked for.

use catalog::DatabaseDescriptor;
use datum::EvalContext;

#[derive(Clone, Copy)]
pub struct Gateway<'a> {
    pub region: &'a str,
    pub database: &'a DatabaseDescriptor,
    pub exchanges: Exchanges,
    /// Of the query.
    pub memory_bytes: usize,
}

/// When a subtree runs as several fragments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exchanges {
    Off,
    ByCost,
    /// Wherever it can, and by broadcast where there is a choice.
    Broadcast,
    /// Wherever it can, and by shuffle where there is a choice.
    Shuffle,
}

impl Exchanges {
    pub fn of(settings: &EvalContext) -> Exchanges {
        match setting(settings, "meridian.exchanges").as_deref() {
            Some("cost") => Exchanges::ByCost,
            Some("broadcast") => Exchanges::Broadcast,
            Some("shuffle") => Exchanges::Shuffle,
            _ => Exchanges::Off,
        }
    }

    pub(super) fn are_forced(self) -> bool {
        matches!(self, Exchanges::Broadcast | Exchanges::Shuffle)
    }
}

/// Whether a session has left fragments on.
pub fn is_wanted(settings: &EvalContext) -> bool {
    setting(settings, "meridian.fragments").is_some_and(|value| value == "on")
}

fn setting(settings: &EvalContext, name: &str) -> Option<String> {
    settings.session.as_ref()?.setting(name)
}
