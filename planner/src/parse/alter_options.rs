//! The actions of ALTER TABLE that set the options of identities.

use super::ddl::{AlterTable, SequenceOptions};
use super::parser::Parser;
use crate::error::Result;

impl Parser<'_> {
    /// One or more of `SET GENERATED ...`, `SET sequence_option` and `RESTART [[WITH] value]`.
    pub(super) fn alter_identity(&mut self, column: String) -> Result<AlterTable> {
        const OPTIONS: [&str; 7] = ["start", "increment", "minvalue", "maxvalue", "cache", "cycle", "no"];
        let (mut always, mut options) = (None, SequenceOptions::default());
        loop {
            if self.eat_all(&["set", "generated", "always"]) {
                always = Some(true);
            } else if self.eat_all(&["set", "generated", "by", "default"]) {
                always = Some(false);
            } else if self.is("restart") || self.eat("set") && self.is_any(&OPTIONS) {
                options = self.more_sequence_options(options)?;
            } else {
                return self.unexpected();
            }
            if !self.is_any(&["set", "restart"]) {
                return Ok(AlterTable::AlterIdentity { column, always, options });
            }
        }
    }
}
