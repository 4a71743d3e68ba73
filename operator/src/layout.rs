//! The regions, super regions, goal and placement of a database, as the catalog has them or as a statement would leave them.
//!
//! The operator applies each [`Change`] to a copy of the [`Layout`], to find the statements that must follow it.

use crate::sql::quoted;
use crds::{SuperRegionStatus, Survive};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use tokio_postgres::{Client, Error, Row, error::SqlState};

pub type Regions = BTreeSet<String>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// `None`: the database has no regions.
    pub primary: Option<String>,
    pub regions: Vec<String>,
    /// A region is being added or dropped.
    pub changing: bool,
    /// `None`: a zone.
    pub survives: Option<Survive>,
    pub restricted: bool,
    pub super_regions: BTreeMap<String, Border>,
    pub has_tables: bool,
}

/// The members and the own goal of a super region.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Border {
    pub members: Regions,
    pub goal: Option<Survive>,
}

/// A statement, which displays as the text after `ALTER DATABASE name`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    SetPrimary(String),
    /// Gives a database without regions its primary region, these regions and SURVIVE REGION FAILURE.
    SetFirstRegions(String, Regions),
    AddRegion(String),
    DropRegion(String),
    Survive(Survive),
    Restrict,
    Unrestrict,
    AddSuperRegion(String, Border),
    /// Without a goal, the super region keeps the one that it has.
    SetMembers(String, Border),
    SetOwnGoal(String, Option<Survive>),
    DropSuperRegion(String),
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::SetPrimary(region) => write!(f, "SET PRIMARY REGION {}", quoted(region)),
            Change::SetFirstRegions(primary, regions) => {
                let goal = goal_clause(Survive::Region);
                write!(f, "SET PRIMARY REGION {} REGIONS {} {goal}", quoted(primary), quoted_list(regions))
            }
            Change::AddRegion(region) => write!(f, "ADD REGION {}", quoted(region)),
            Change::DropRegion(region) => write!(f, "DROP REGION {}", quoted(region)),
            Change::Survive(goal) => f.write_str(goal_clause(*goal)),
            Change::Restrict => f.write_str("PLACEMENT RESTRICTED"),
            Change::Unrestrict => f.write_str("PLACEMENT DEFAULT"),
            Change::AddSuperRegion(name, border) => write!(f, "ADD SUPER REGION {} {border}", quoted(name)),
            Change::SetMembers(name, border) => write!(f, "ALTER SUPER REGION {} {border}", quoted(name)),
            Change::SetOwnGoal(name, goal) => {
                write!(
                    f,
                    "ALTER SUPER REGION {} {}",
                    quoted(name),
                    goal.map_or("SURVIVE DEFAULT", goal_clause)
                )
            }
            Change::DropSuperRegion(name) => write!(f, "DROP SUPER REGION {}", quoted(name)),
        }
    }
}

impl fmt::Display for Border {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&values_clause(&self.members))?;
        self.goal.map_or(Ok(()), |goal| write!(f, " {}", goal_clause(goal)))
    }
}

pub fn values_clause(members: &Regions) -> String {
    format!("VALUES {}", quoted_list(members))
}

fn quoted_list(regions: &Regions) -> String {
    regions.iter().map(|region| quoted(region)).collect::<Vec<_>>().join(", ")
}

fn goal_clause(goal: Survive) -> &'static str {
    match goal {
        Survive::Zone => "SURVIVE ZONE FAILURE",
        Survive::Region => "SURVIVE REGION FAILURE",
        Survive::ZoneAndNode => "SURVIVE ZONE AND NODE FAILURE",
    }
}

/// Joins the names of regions for a message.
pub fn listed(regions: &Regions) -> String {
    regions.iter().map(String::as_str).collect::<Vec<_>>().join(", ")
}

impl Layout {
    pub fn goal(&self) -> Survive {
        self.survives.unwrap_or(Survive::Zone)
    }

    pub fn super_region_of(&self, region: &str) -> Option<(&String, &Border)> {
        self.super_regions.iter().find(|(_, border)| border.members.contains(region))
    }

    /// The regions that may store rows whose home is `region`. `None`: any region, including those that are added later.
    pub fn reach(&self, region: &str) -> Option<Regions> {
        match self.super_region_of(region) {
            Some((_, border)) => Some(border.members.clone()),
            None => self.restricted.then(|| Regions::from([region.to_owned()])),
        }
    }

    /// Predicts the effect of a statement. It checks nothing, since SQL does.
    pub fn apply(&mut self, change: &Change) {
        match change {
            Change::SetPrimary(region) => {
                if self.primary.is_none() {
                    self.regions.push(region.clone());
                }
                self.primary = Some(region.clone());
            }
            Change::SetFirstRegions(primary, regions) => {
                self.primary = Some(primary.clone());
                self.regions.extend(regions.iter().cloned());
                self.survives = Some(Survive::Region);
            }
            Change::AddRegion(region) => self.regions.push(region.clone()),
            Change::DropRegion(region) => {
                self.regions.retain(|other| other != region);
                for border in self.super_regions.values_mut() {
                    border.members.remove(region);
                }
                self.super_regions.retain(|_, border| !border.members.is_empty());
            }
            Change::Survive(goal) => self.survives = (*goal != Survive::Zone).then_some(*goal),
            Change::Restrict => self.restricted = true,
            Change::Unrestrict => self.restricted = false,
            Change::AddSuperRegion(name, border) | Change::SetMembers(name, border) => {
                self.set_members(name, border);
            }
            Change::SetOwnGoal(name, goal) => {
                self.super_regions.entry(name.clone()).or_default().goal = *goal
            }
            Change::DropSuperRegion(name) => {
                self.super_regions.remove(name);
            }
        }
    }

    /// Members that the database lacks are added to it.
    /// A region that leaves becomes a super region of its own name, which ends when the region joins another.
    fn set_members(&mut self, name: &str, new: &Border) {
        let added: Vec<String> =
            new.members.iter().filter(|it| !self.regions.contains(it)).cloned().collect();
        self.regions.extend(added);

        let old = self.super_regions.remove(name).unwrap_or_default();
        self.super_regions.retain(|_, other| !other.members.is_subset(&new.members));

        let goal = (self.goal() == Survive::Region).then_some(Survive::Zone);
        for region in old.members.difference(&new.members) {
            self.super_regions
                .insert(region.clone(), Border { members: Regions::from([region.clone()]), goal });
        }
        let border = Border { members: new.members.clone(), goal: new.goal.or(old.goal) };
        self.super_regions.insert(name.to_owned(), border);
    }
}

/// Reads the layout of one database.
///
/// # Errors
/// As of the queries.
pub async fn read(admin: &Client, database: &str) -> Result<Layout, Error> {
    let rows = admin.query(include_str!("layout.sql"), &[]).await?;
    let mut layout = Layout { has_tables: has_tables(admin, database).await?, ..Layout::default() };
    for row in rows.iter().filter(|row| row.get::<_, &str>(5) == database) {
        layout.primary = row.get(0);
        layout.survives = row.get::<_, Option<&str>>(1).map(parse_goal).filter(|goal| *goal != Survive::Zone);
        layout.restricted = row.get::<_, Option<&str>>(2) == Some("restricted");
        layout.regions.push(row.get(3));
        layout.changing |= row.get::<_, &str>(4) == "changing";
    }

    for found in super_regions(admin).await?.into_iter().filter(|found| found.database == database) {
        let border = Border { members: found.regions.into_iter().collect(), goal: found.survive };
        layout.super_regions.insert(found.name, border);
    }
    Ok(layout)
}

/// # Errors
/// As of the query.
pub async fn has_tables(admin: &Client, database: &str) -> Result<bool, Error> {
    let sql = "select 1 from meridian_catalog.tables where database = $1 limit 1";
    Ok(admin.query_opt(sql, &[&database]).await?.is_some())
}

/// Reads the super regions of all databases.
///
/// # Errors
/// As of the query.
pub async fn super_regions(admin: &Client) -> Result<Vec<SuperRegionStatus>, Error> {
    let sql = "select database_name, super_region_name, regions, survival_goal, has_own_goal, leaving
        from meridian_catalog.super_regions order by database_name, super_region_name";
    let rows = match admin.query(sql, &[]).await {
        // Routers before release 0.10 lack the view, and no super region exists while one of them runs.
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => Vec::new(),
        other => other?,
    };

    let status = |row: &Row| SuperRegionStatus {
        database: row.get(0),
        name: row.get(1),
        regions: row.get(2),
        survive: row.get::<_, bool>(4).then(|| parse_goal(row.get(3))),
        leaving: row.get(5),
    };
    Ok(rows.iter().map(status).collect())
}

fn parse_goal(text: &str) -> Survive {
    match text {
        "region" => Survive::Region,
        "zone and node" => Survive::ZoneAndNode,
        _ => Survive::Zone,
    }
}
