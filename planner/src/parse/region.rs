//! Where rows live: the clauses of CREATE DATABASE, ALTER DATABASE, CREATE TABLE and ALTER TABLE that name regions, as CockroachDB
//! spells them.

use super::ddl::{Ddl, LocalityClause, RegionChange, RegionOptions};
use super::parser::Parser;
use crate::error::{PlanError, Result};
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
            self.eat_op("=");
            RegionChange::SetPrimary(self.region()?)
        } else if self.is("survive") {
            RegionChange::Survive(self.survive()?)
        } else if self.is("placement") {
            RegionChange::Place { restricted: self.placement()? }
        } else if self.is_any(&["add", "drop", "set", "alter"])
            && ["super", "secondary"].iter().any(|word| self.is_at(1, word))
        {
            let what = if self.is_at(1, "super") { "SUPER REGION" } else { "SECONDARY REGION" };
            return Err(PlanError::not_supported(what).at(at));
        } else {
            return Ok(None);
        };
        Ok(Some(Ddl::AlterRegions { database: database.to_owned(), change }))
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
