//! The statements that give a table another shard key.
//!
//! ```text
//! ALTER TABLE t { SET SHARD BY module(columns) | DROP SHARD BY } [REST BEFORE { SWITCH | COMPLETE }] [DETACHED]
//! ALTER { TABLE t | POLICY MODULE m } RESHARD { VERIFY | SWITCH | REVERSE | COMPLETE | CANCEL } [DETACHED]
//! ```

use super::ddl::{Ddl, ObjectName};
use super::distribute::{Pace, ReshardAction, ReshardStatement, ReshardTarget, WantedKey};
use super::parser::Parser;
use crate::error::{PlanError, Result};
use catalog::reshard::Goal;

const VERBS: [(&str, Goal); 5] = [
    ("verify", Goal::Verify),
    ("switch", Goal::Switch),
    ("reverse", Goal::Reverse),
    ("complete", Goal::Complete),
    ("cancel", Goal::Cancel),
];

impl Parser<'_> {
    /// What follows the name in ALTER TABLE, if it is about a reshard.
    pub(super) fn reshard_table(&mut self, name: &ObjectName, if_exists: bool) -> Result<Option<Ddl>> {
        let (action, pace) = if self.eat_all(&["set", "shard", "by"]) || self.eat_all(&["shard", "by"]) {
            (ReshardAction::To(WantedKey::Module(self.policy_call()?)), self.pace()?)
        } else if self.eat_all(&["drop", "shard", "by"]) {
            (ReshardAction::To(WantedKey::NoModule), self.pace()?)
        } else if self.eat_all(&["reshard", "inject", "wrong", "row"]) {
            (ReshardAction::InjectWrongRow, Pace::THROUGH)
        } else if self.eat("reshard") {
            (ReshardAction::Steer, self.verb()?)
        } else {
            return Ok(None);
        };
        if self.is_punct(',') {
            return Err(self.reshard_beside_others());
        }

        let target = ReshardTarget::Table { name: name.clone(), if_exists };
        Ok(Some(Ddl::Reshard(Box::new(ReshardStatement { target, action, pace }))))
    }

    /// What follows `ALTER POLICY MODULE name RESHARD`.
    pub(super) fn reshard_module(&mut self, name: String) -> Result<Ddl> {
        let (target, action) = (ReshardTarget::Module(name), ReshardAction::Steer);
        Ok(Ddl::Reshard(Box::new(ReshardStatement { target, action, pace: self.verb()? })))
    }

    pub(super) fn reshard_beside_others(&self) -> PlanError {
        PlanError::not_supported("a change of the shard key beside other actions")
            .with_hint("Give it an ALTER TABLE of its own.")
            .at(self.at())
    }

    /// `[REST BEFORE stage] [DETACHED]`
    pub(super) fn pace(&mut self) -> Result<Pace> {
        let mut goal = Goal::Complete;
        if self.eat_all(&["rest", "before"]) {
            let (first, stage) = (self.pos, self.label()?);
            goal = Pace::goal_before(&stage).ok_or_else(|| self.unexpected_at(first))?;
        }
        Ok(Pace { goal, is_detached: self.eat("detached") })
    }

    fn verb(&mut self) -> Result<Pace> {
        let found = VERBS.into_iter().find(|(verb, _)| self.eat(verb));
        let (_, goal) = found.ok_or_else(|| self.unexpected_at(self.pos))?;
        Ok(Pace { goal, is_detached: self.eat("detached") })
    }
}
