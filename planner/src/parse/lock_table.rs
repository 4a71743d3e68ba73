//! LOCK TABLE.

use super::ddl::Session;
use super::parser::Parser;
use crate::error::Result;
use catalog::locks::LockMode;
use datum::functions::advisory::Patience;

/// A mode stands before any that its words begin with.
const MODES: [(&[&str], LockMode); 8] = [
    (&["access", "share"], LockMode::AccessShare),
    (&["access", "exclusive"], LockMode::AccessExclusive),
    (&["row", "share"], LockMode::RowShare),
    (&["row", "exclusive"], LockMode::RowExclusive),
    (&["share", "update", "exclusive"], LockMode::ShareUpdateExclusive),
    (&["share", "row", "exclusive"], LockMode::ShareRowExclusive),
    (&["share"], LockMode::Share),
    (&["exclusive"], LockMode::Exclusive),
];

impl Parser<'_> {
    /// What follows LOCK.
    pub(super) fn lock_table(&mut self) -> Result<Session> {
        self.eat("table");
        let tables = self.comma_list(Self::table_name)?;

        let mut mode = LockMode::AccessExclusive;
        if self.eat("in") {
            let Some((_, named)) = MODES.iter().find(|(words, _)| self.eat_all(words)) else {
                return self.unexpected();
            };
            mode = *named;
            self.expect("mode")?;
        }
        let patience = if self.eat("nowait") { Patience::GiveUp } else { Patience::Wait };
        Ok(Session::LockTable { tables, mode, patience })
    }
}
