//! ENABLE and DISABLE TRIGGER, as ALTER TABLE has them.

use super::ddl::{TriggerSwitch, Triggers};
use super::parser::Parser;
use crate::error::Result;

impl Parser<'_> {
    /// The action of ALTER TABLE, if it is one of triggers.
    pub(super) fn trigger_switch(&mut self) -> Result<Option<TriggerSwitch>> {
        if self.eat_all(&["enable", "replica", "trigger"]) || self.eat_all(&["enable", "always", "trigger"]) {
            return Ok(Some(TriggerSwitch { enables: true, triggers: Triggers::Named(self.name()?) }));
        }
        let enables = self.eat_all(&["enable", "trigger"]);
        if !enables && !self.eat_all(&["disable", "trigger"]) {
            return Ok(None);
        }

        let triggers = if self.eat("all") {
            Triggers::All
        } else if self.eat("user") {
            Triggers::User
        } else {
            Triggers::Named(self.name()?)
        };
        Ok(Some(TriggerSwitch { enables, triggers }))
    }
}
