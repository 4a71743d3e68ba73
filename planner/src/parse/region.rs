//! Where rows live: the clauses of CREATE DATABASE, ALTER DATABASE, CREATE TABLE and ALTER TABLE that name regions, as CockroachDB
//! spells them.

use super::ddl::{Ddl, LocalityClause, RegionChange, RegionOptions};
use super::parser::Parser;
use crate::error::{PlanError, Result};
use catalog::super_region::{SuperRegionAction, SuperRegionChange};
use kv::SurvivalGoal;

impl Parser<'_> {
    /// One clause of CREATE DATABASE, if one comes; they may come in any order.
    pub fn region_option(&mut self, options: &mut RegionOptions) -> Result<bool> {
        if self.eat_all(&["primary", "region"]) {
            self.eat_op("=");
            options.primary = Some(self.region()?);
        } else if self.eat("regions") {
            self.eat_op("=");
            options.regions = self.comma_list(Self::region)?;
        } else if self.is("survive") {
            options.survival = Some(self.survive()?);
        } else if self.is("placement") {
            options.restricted = Some(self.placement()?);
        } else {
            return Ok(false);
        }
        Ok(true)
    }
    /// What follows `ALTER DATABASE d`, if it is about regions.
    pub fn region_change(&mut self, database: &str) -> Result<Option<Ddl>> {
        let at = self.at();
        let change = if self.eat_all(&["add", "region"]) {
            let if_not_exists = self.eat_if_not_exists();
            RegionChange::Add { name: self.region()?, if_not_exists }
        } else if self.eat_all(&["drop", "region"]) {
            let if_exists = self.eat_if_exists();
            RegionChange::Drop { name: self.region()?, if_exists }
        } else if self.eat_all(&["set", "primary", "region"]) || self.eat_all(&["primary", "region"]) {
            self.primary_region_change()?
        } else if self.is("survive") {
            RegionChange::Survive(self.survive()?)
        } else if self.is("placement") {
            RegionChange::Place { restricted: self.placement()? }
        } else if self.is_any(&["add", "alter", "drop"]) && self.is_at(1, "super") {
            RegionChange::Super(self.super_region_change()?)
        } else if self.is_any(&["add", "drop", "set", "alter"]) && self.is_at(1, "secondary") {
            return Err(PlanError::not_supported("SECONDARY REGION").at(at));
        } else {
            return Ok(None);
        };
        Ok(Some(Ddl::AlterRegions { database: database.to_owned(), change }))
    }

    /// Parses `r [REGIONS r, ... [survival]]`, which follows SET PRIMARY REGION.
    fn primary_region_change(&mut self) -> Result<RegionChange> {
        self.eat_op("=");
        let primary = self.region()?;
        if !self.eat("regions") {
            return Ok(RegionChange::SetPrimary(primary));
        }

        self.eat_op("=");
        let others = self.comma_list(Self::region)?;
        let survival = if self.is("survive") { Some(self.survive()?) } else { None };
        Ok(RegionChange::SetFirstRegions { primary, others, survival })
    }

    /// Parses `{ADD | ALTER | DROP} SUPER REGION ...`, whose first two words the caller has seen.
    fn super_region_change(&mut self) -> Result<SuperRegionChange> {
        let (is_add, is_drop) = (self.is("add"), self.is("drop"));
        self.pos += 2;
        self.expect("region")?;
        let if_exists = is_drop && self.eat_if_exists();
        let name = self.name()?;

        let action = if is_drop {
            SuperRegionAction::Drop { if_exists }
        } else if is_add || self.is("values") {
            self.expect("values")?;
            let regions = self.comma_list(Self::region)?;
            let survival = if self.is("survive") { Some(self.survive()?) } else { None };
            if is_add {
                SuperRegionAction::Add { regions, survival }
            } else {
                SuperRegionAction::SetMembers { regions, survival }
            }
        } else if self.eat_all(&["survive", "default"]) {
            SuperRegionAction::Survive(None)
        } else {
            SuperRegionAction::Survive(Some(self.survive()?))
        };
        Ok(SuperRegionChange { name, action })
    }

    /// What follows `LOCALITY`.
    pub fn locality(&mut self) -> Result<LocalityClause> {
        if self.eat("global") {
            return Ok(LocalityClause::Global);
        }
        self.expect("regional")?;
        if self.eat_all(&["by", "row"]) {
            let column = if self.eat("as") { Some(self.name()?) } else { None };
            return Ok(LocalityClause::ByRow { column });
        }
        self.eat_all(&["by", "table"]);
        if !self.eat("in") || self.eat_all(&["primary", "region"]) {
            return Ok(LocalityClause::ByTable { region: None });
        }
        Ok(LocalityClause::ByTable { region: Some(self.region()?) })
    }
    /// `SURVIVE REGION FAILURE`, or `SURVIVE [AVAILABILITY] ZONE [AND NODE] FAILURE`.
    fn survive(&mut self) -> Result<SurvivalGoal> {
        self.expect("survive")?;
        self.eat_op("=");

        let goal = if self.eat("region") {
            SurvivalGoal::Region
        } else {
            self.eat("availability");
            self.expect("zone")?;
            if self.eat_all(&["and", "node"]) { SurvivalGoal::ZoneAndNode } else { SurvivalGoal::Zone }
        };
        self.expect("failure")?;
        Ok(goal)
    }

    /// `PLACEMENT RESTRICTED` rather than `PLACEMENT DEFAULT`.
    fn placement(&mut self) -> Result<bool> {
        self.expect("placement")?;
        self.eat_op("=");
        let restricted = self.eat("restricted");
        if !restricted {
            self.expect("default")?;
        }
        Ok(restricted)
    }
    /// A region's name: an identifier or a string, since most names have a hyphen.
    fn region(&mut self) -> Result<String> {
        if let super::lexer::Tok::String(_) = self.peek() { self.string() } else { self.name() }
    }
}

#[cfg(test)]
mod tests {
    use crate::parse::parse;

    const CHANGES: [&str; 6] = [
        "ADD SUPER REGION eu VALUES a , 'b-1' , \"c-1\" SURVIVE REGION FAILURE",
        "ALTER SUPER REGION eu VALUES a",
        "ALTER SUPER REGION eu SURVIVE ZONE FAILURE",
        "ALTER SUPER REGION eu SURVIVE DEFAULT",
        "DROP SUPER REGION eu",
        "DROP SUPER REGION IF EXISTS eu",
    ];

    fn parses(change: &str) -> bool {
        parse(&format!("ALTER DATABASE d {change}")).is_ok()
    }

    #[test]
    fn a_change_of_a_super_region_needs_each_of_its_words() {
        for change in CHANGES {
            assert!(parses(change), "{change}");
            let words: Vec<&str> = change.split(' ').collect();
            for at in 0..words.len() {
                let shorter = [&words[..at], &words[at + 1..]].concat().join(" ");
                assert_eq!(parses(&shorter), shorter.starts_with("DROP REGION"), "{shorter}");
            }
        }
    }

    #[test]
    fn spliced_changes_of_super_regions_cause_no_panic() {
        let halves = |change: &'static str| change.match_indices(' ').map(move |(at, _)| change.split_at(at));
        for (head, _) in CHANGES.into_iter().flat_map(halves) {
            parses(head);
            for (_, tail) in CHANGES.into_iter().flat_map(halves) {
                parses(&format!("{head}{tail}"));
            }
        }
    }
}
