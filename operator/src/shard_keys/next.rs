//! The next step of each table towards the shard key of the manifest, and its status. Pure.
//!
//! ```text
//! the table            the manifest names       step
//! has one shape        its key, or nothing      none
//!                      another key              list it in the status as Pending; once it is there, begin
//! is being resharded   the new key              switch, rest for the window, complete
//!                      the old or a third key   cancel
//!                      nothing                  cancel, if the status lists the reshard
//! ```
//! A manifest that is taken back may not name the table at all. Only the status then tells the operator's reshard from one that
//! somebody has begun in SQL, which is why none begins before it is listed there.

use crate::durations::seconds;
use crate::error::Problem;
use crate::sql::quoted;
use crds::{LogicalDatabase, ReshardStage, ReshardStatus, ShardBy};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use std::collections::{BTreeMap, BTreeSet};

/// A database as SQL has it.
#[derive(Debug, Default)]
pub struct Found {
    pub modules: Vec<String>,
    /// By their names in a manifest.
    pub tables: BTreeMap<String, Stored>,
    /// By the database's clock, since 1970.
    pub now_s: i64,
}

#[derive(Clone, Debug, Default)]
pub struct Stored {
    /// The module's key in force.
    pub key: Option<String>,
    pub group: Option<u32>,
    /// It moves to another locality now.
    pub is_changing: bool,
    pub last: Option<Reshard>,
}

/// A row of `meridian_catalog.reshards`.
#[derive(Clone, Debug, Default)]
pub struct Reshard {
    pub id: i64,
    pub old_key: Option<String>,
    pub new_key: Option<String>,
    pub stage: String,
    pub state: String,
    pub progress: f64,
    pub waiting_for: Option<String>,
    pub error: Option<String>,
    pub switched_s: Option<i64>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    Rest,
    /// Something is under way, and worth another look soon.
    Wait,
    /// The clause of `ALTER TABLE` that names the key.
    Begin(String),
    /// What follows `RESHARD`. Unlike a statement that names a key, it cannot begin a reshard that nobody has approved.
    Steer(&'static str),
    Stop(Problem),
}

impl Stored {
    pub fn open(&self) -> Option<&Reshard> {
        self.last.as_ref().filter(|last| {
            !(last.is_ending() && ["succeeded", "failed", "cancelled"].contains(&last.state.as_str()))
        })
    }
}

impl Reshard {
    fn is_ending(&self) -> bool {
        self.stage == "complete" || self.stage == "abandoned"
    }
}

/// A module's key without quotes, as `m(a, b)`. `None`: there is no key, or it is one of buckets.
fn module_key(text: &Option<String>) -> Option<String> {
    text.as_ref().filter(|text| text.ends_with(')')).map(|text| text.replace('"', ""))
}

fn wanted_key(wanted: &ShardBy) -> Option<String> {
    Some(format!("{}({})", wanted.module.as_ref()?, wanted.columns.as_ref()?.join(", ")))
}

fn clause(wanted: &ShardBy) -> String {
    let Some(module) = &wanted.module else { return "DROP SHARD BY".to_owned() };
    let columns: Vec<String> = wanted.columns.iter().flatten().map(|column| quoted(column)).collect();
    format!("SET SHARD BY {}({})", quoted(module), columns.join(", "))
}

/// `listed`: what the status has of this database. Of the tables that are resharded together, only the first gets a statement.
pub fn next(
    database: &LogicalDatabase,
    found: &Found,
    listed: &[ReshardStatus],
) -> Vec<(ReshardStatus, Step)> {
    let tables = database.tables.iter().flatten();
    let wishes = tables.filter_map(|table| Some((table.name.as_str(), table.shard_by.as_ref()?))).collect();
    let look = Look { database: &database.name, wishes, found, listed };

    let (mut out, mut steered, mut begun) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for (name, table) in &found.tables {
        let next = match table.open() {
            Some(reshard) => look.of_open(name, reshard),
            None => look.of_one_shape(name, table),
        };
        let Some((status, step)) = next else { continue };

        let is_first = match step {
            Step::Steer(_) => steered.insert(status.id.clone()),
            Step::Begin(_) => table.group.is_none_or(|group| begun.insert(group)),
            _ => true,
        };
        out.push((status, if is_first { step } else { Step::Rest }));
    }
    out
}

struct Look<'a> {
    database: &'a str,
    wishes: BTreeMap<&'a str, &'a ShardBy>,
    found: &'a Found,
    listed: &'a [ReshardStatus],
}

/// What the manifest makes of an open reshard.
#[derive(Clone, Copy)]
enum Course {
    Forward {
        window_s: i64,
    },
    Back,
    /// Its tables disagree.
    Torn,
    /// Both shapes have the manifest's key, as when a module gets a new version.
    Foreign,
}

impl Look<'_> {
    /// The status's entry for a table on its way to this key.
    fn entry(&self, name: &str, key: &Option<String>) -> Option<&ReshardStatus> {
        self.listed.iter().find(|entry| entry.table == name && module_key(&entry.to) == *key)
    }

    /// The tables that exist and have a key in the manifest.
    fn named(&self) -> Vec<(&str, &ShardBy, &Stored)> {
        self.wishes
            .iter()
            .filter_map(|(name, wish)| Some((*name, *wish, self.found.tables.get(*name)?)))
            .collect()
    }

    fn status(&self, name: &str, reshard: &Reshard, stage: ReshardStage) -> ReshardStatus {
        let has_progress = matches!(stage, ReshardStage::Fill | ReshardStage::Verify);
        ReshardStatus {
            database: self.database.to_owned(),
            table: name.to_owned(),
            from: reshard.old_key.clone(),
            to: reshard.new_key.clone(),
            stage,
            percent: has_progress.then_some((reshard.progress * 100.0) as i32),
            reversible_until: None,
            message: reshard.error.clone().or_else(|| reshard.waiting_for.clone()),
            id: Some(reshard.id.to_string()),
        }
    }

    fn stop(&self, name: &str, reason: &'static str, text: &str) -> Step {
        Step::Stop(Problem { reason, message: format!("table {name} of database {}: {text}", self.database) })
    }

    /// `None`: the table's reshard is not the manifest's affair, or another table's entry stands for it.
    fn course(&self, name: &str, reshard: &Reshard) -> Option<Course> {
        let (mut window_s, mut goes_back, mut is_named) = (None::<i64>, false, false);
        for (_, wish, table) in self.named() {
            let Some(own) = table.open().filter(|own| own.id == reshard.id) else { continue };
            let wanted = wanted_key(wish);
            is_named = true;
            if wanted != module_key(&own.new_key) {
                goes_back = true;
            } else if wanted != module_key(&own.old_key) {
                window_s = window_s.max(Some(seconds(&wish.reversible_for)));
            }
        }

        if !self.wishes.contains_key(name) {
            let new_key = module_key(&reshard.new_key);
            let was_ours = self.entry(name, &new_key).is_some() && new_key != module_key(&reshard.old_key);
            return (was_ours && !is_named).then_some(Course::Back);
        }
        Some(match (window_s, goes_back) {
            (Some(window_s), false) => Course::Forward { window_s },
            (Some(_), true) => Course::Torn,
            (None, true) => Course::Back,
            (None, false) => Course::Foreign,
        })
    }

    fn of_open(&self, name: &str, reshard: &Reshard) -> Option<(ReshardStatus, Step)> {
        let (course, is_resting) = (self.course(name, reshard)?, reshard.state == "resting");
        let entry = self.entry(name, &module_key(&reshard.new_key));
        let was_reversing = entry.is_some_and(|entry| entry.stage == ReshardStage::Reversing);
        let stage = match reshard.stage.as_str() {
            "complete" => ReshardStage::Complete,
            _ if matches!(course, Course::Back) || (was_reversing && !is_resting) => ReshardStage::Reversing,
            "fill" => ReshardStage::Fill,
            "verify" => ReshardStage::Verify,
            "switch" => ReshardStage::Switch,
            "reversible" => ReshardStage::Reversible,
            _ => ReshardStage::Failed,
        };

        let mut status = self.status(name, reshard, stage);
        let until_s = match course {
            Course::Forward { window_s } if stage == ReshardStage::Reversible => {
                reshard.switched_s.map(|switched_s| switched_s + window_s)
            }
            _ => None,
        };
        status.reversible_until = until_s.and_then(|second| Timestamp::from_second(second).ok()).map(Time);

        let step = match (course, &reshard.error) {
            _ if reshard.is_ending() => Step::Wait,
            (Course::Back, _) => Step::Steer("CANCEL"),
            (Course::Torn, _) => self.stop(
                name,
                "ShardKeysDiffer",
                "its group is resharded as a whole: give all its tables the same shardBy",
            ),
            _ if !is_resting => Step::Wait,
            (Course::Foreign, _) => Step::Rest,
            // Each attempt would read all rows again.
            (_, Some(error)) => {
                let text = format!(
                    "the reshard has stopped: {error}; take the change back, or go on with ALTER TABLE ... RESHARD"
                );
                self.stop(name, "ReshardFailed", &text)
            }
            _ if stage == ReshardStage::Switch => Step::Steer("SWITCH"),
            _ if until_s.is_some_and(|until_s| until_s <= self.found.now_s) => Step::Steer("COMPLETE"),
            _ => Step::Rest,
        };
        Some((status, step))
    }

    fn of_one_shape(&self, name: &str, table: &Stored) -> Option<(ReshardStatus, Step)> {
        let wish = *self.wishes.get(name)?;
        let wanted = wanted_key(wish);
        let to_it = table.last.as_ref().filter(|last| module_key(&last.new_key) == wanted);
        if module_key(&table.key) == wanted {
            let done = to_it.filter(|last| last.stage == "complete")?;
            return Some((self.status(name, done, ReshardStage::Complete), Step::Rest));
        }

        let (entry, id) = (self.entry(name, &wanted), table.last.as_ref().map(|last| last.id.to_string()));
        let is_listed = entry.is_some_and(|entry| entry.stage == ReshardStage::Pending && entry.id == id);
        let was_under_way = !is_listed
            && entry.is_some_and(|entry| {
                !matches!(entry.stage, ReshardStage::Reversing | ReshardStage::Complete)
            });
        if let Some(failed) = to_it.filter(|last| was_under_way && last.stage == "abandoned") {
            let why = failed.error.as_deref().unwrap_or("it was cancelled in SQL");
            let text = format!(
                "the reshard has ended without effect: {why}; to try again, take the change back and make it anew"
            );
            return Some((
                self.status(name, failed, ReshardStage::Failed),
                self.stop(name, "ReshardFailed", &text),
            ));
        }

        let step = match self.obstacle(name, wish, table) {
            Some(stop) => stop,
            None if is_listed && !table.is_changing => Step::Begin(clause(wish)),
            None => Step::Wait,
        };
        let coming = Reshard { old_key: module_key(&table.key), new_key: wanted, ..Default::default() };
        Some((ReshardStatus { id, ..self.status(name, &coming, ReshardStage::Pending) }, step))
    }

    fn obstacle(&self, name: &str, wish: &ShardBy, table: &Stored) -> Option<Step> {
        if let Some(module) = wish.module.as_ref().filter(|module| !self.found.modules.contains(*module)) {
            let text = format!(
                "policy module {module} does not exist: make a PolicyModule of that name, with hyphens for underscores"
            );
            return Some(self.stop(name, "ModuleMissing", &text));
        }

        // Otherwise the two would reshard their group to and fro.
        let (other, ..) = self.named().into_iter().find(|(_, theirs, other)| {
            let keeps_its_key = module_key(&other.key) == wanted_key(theirs);
            table.group.is_some()
                && other.group == table.group
                && (keeps_its_key || theirs.module != wish.module)
        })?;
        let text = format!(
            "its group with table {other} is resharded as a whole: change shardBy of both, or give it to only one"
        );
        Some(self.stop(name, "ShardKeysDiffer", &text))
    }
}
