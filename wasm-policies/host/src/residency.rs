//! Residency: where rows may live, and where their columns may travel.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use wasmtime::component::ComponentExportIndex;

use crate::block::Block;
use crate::check;
use crate::contract::{MAY_AGGREGATE, residency};
use crate::error::{Fault, Result};
use crate::limits::{FUEL_PER_CALL, SETTINGS_WORDS_MAX};
use crate::module::{Instance, Module, reason_of};
use crate::value::{Column, Value, ValueKind};

/// What a policy says of one row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// The row lives in this one of the domiciles that were offered.
    Live(usize),
    /// The row is refused, for this reason.
    Deny(String),
}

/// What a policy says of a transfer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Allow,
    Deny(String),
}

/// A call of an aggregate function, as `wit/policy-1.1.wit` describes it.
#[derive(Debug, Clone, Copy)]
pub struct Aggregate<'a> {
    pub function: &'a str,
    pub columns: &'a [&'a str],
    pub keys: &'a [&'a str],
}

/// What a policy says of an aggregate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Grouping {
    /// Its results may leave if each group has so many rows.
    AtLeast(u32),
    Deny(String),
}

/// What a module's settings name and is not there.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Unmatched {
    pub columns: BTreeSet<String>,
    pub domiciles: BTreeSet<String>,
    /// The names in `domiciles` by which the module keeps rows out, instead of placing them there.
    pub denied: BTreeSet<String>,
    /// Not all names were tried, because the time ran out or the module did not start.
    pub is_partial: bool,
}

/// To start an instance takes longer than to ask it about some words.
const WORDS_PER_INSTANCE: usize = 16;

/// A name that no setting has.
const UNHEARD_OF: &str = "\u{1a}";

/// The parameters and the result of `may-aggregate`.
type Question<'a> = (&'a str, &'a [&'a str], &'a [&'a str], &'a str, &'a str);
type Answer = std::result::Result<u32, String>;

/// A loaded module of this kind. Cheap to clone.
#[derive(Clone)]
pub struct Residency {
    module: Arc<Module>,
    exports: Arc<residency::GuestIndices>,
    /// Absent in a module of version 1.0.0.
    may_aggregate: Option<ComponentExportIndex>,
}

impl Residency {
    pub(crate) fn new(
        module: Arc<Module>,
        exports: residency::GuestIndices,
        may_aggregate: Option<ComponentExportIndex>,
    ) -> Residency {
        Residency { module, exports: Arc::new(exports), may_aggregate }
    }

    /// Whether a table may use the module with these columns and domiciles: asks the module, and then checks on generated rows
    /// that it keeps its word.
    pub fn check_columns(&self, columns: &[Column], domiciles: &[&str]) -> Result<()> {
        check::accepts(&self.module, columns)?;
        let rows = check::rows(columns);
        check::steady(&self.module, "place-rows", &rows, |instance, block| {
            self.place_block(instance, block, domiciles).map(Some)
        })?;
        let names: Vec<&str> = columns.iter().map(|c| c.name.as_str()).collect();
        for (source, destination) in domiciles.iter().zip(domiciles.iter().skip(1)) {
            self.may_transfer(&names, source, destination)?;
            self.may_aggregate(
                Aggregate { function: "count", columns: &[], keys: &names },
                source,
                destination,
            )?;
        }
        Ok(())
    }

    /// Where rows live. `domiciles` are the names that the database declares; an answer is an index into them.
    ///
    /// Blocks the thread while the module computes; its fuel ends that after about a millisecond for one row, and some fifteen for
    /// `limits::BLOCK_ROWS_MAX`. An async caller calls it in place for few rows, and off its workers for many.
    ///
    /// # Errors
    /// `Kind::Failed` if the module is at fault: the rows must not be written.
    pub fn place_rows<'v, R: AsRef<[Value<'v>]>>(
        &self,
        rows: &[R],
        domiciles: &[&str],
    ) -> Result<Vec<Decision>> {
        let mut rows = rows;
        let mut decisions = Vec::with_capacity(rows.len());
        while let Some(block) = Block::cut(&self.module.name, &mut rows)? {
            let place =
                |instance: &mut Instance, block: &Block<'_>| self.place_block(instance, block, domiciles);
            let agree = |ahead: &Vec<Decision>, back: &Vec<Decision>| ahead.iter().eq(back.iter().rev());
            decisions.extend(self.module.ask("place-rows", &block, place, agree)?);
        }
        Ok(decisions)
    }

    /// Whether a query may carry columns from one region to another. Blocks the thread while the
    /// module computes, a millisecond at most.
    ///
    /// # Errors
    /// `Kind::Failed` if the module is at fault: nothing may be transferred.
    pub fn may_transfer(&self, columns: &[&str], source: &str, destination: &str) -> Result<Verdict> {
        self.module
            .ask_once("may-transfer", |instance| self.judge_transfer(instance, columns, source, destination))
    }

    /// Whether the results of an aggregate may go from one region to another. Blocks the thread as `may_transfer` does.
    ///
    /// # Errors
    /// `Kind::Failed` if the module is at fault: nothing may leave.
    pub fn may_aggregate(
        &self,
        aggregate: Aggregate<'_>,
        source: &str,
        destination: &str,
    ) -> Result<Grouping> {
        let Some(export) = self.may_aggregate else {
            return Ok(Grouping::Deny(
                "the module is of contract 1.0.0, which knows no aggregates".to_owned(),
            ));
        };

        let question = (aggregate.function, aggregate.columns, aggregate.keys, source, destination);
        let (answer,) = self.module.ask_once(MAY_AGGREGATE, |instance| {
            self.module.call(instance, FUEL_PER_CALL, |store, instance| {
                let function = instance.get_typed_func::<Question<'_>, (Answer,)>(&mut *store, export)?;
                function.call(store, question)
            })
        })?;
        Ok(answer.map_or_else(|reason| Grouping::Deny(reason_of(reason)), Grouping::AtLeast))
    }

    /// Names in the module's settings that it goes by, and that neither the table's columns nor the domiciles have: slips, or of
    /// other tables. `asked`: the columns that were checked.
    ///
    /// Only the module knows what its settings mean. But it goes by a name if it answers otherwise once the column or the domicile
    /// is called something else.
    pub fn unmatched(
        &self,
        asked: &[Column],
        columns: &[&str],
        domiciles: &[&str],
        time_max: Duration,
    ) -> Unmatched {
        let mut unmatched = Unmatched::default();
        let words = self.module.settings.iter().flat_map(|(name, value)| {
            let words = value.split([',', ' ']).filter(|word| !word.is_empty());
            words.take(SETTINGS_WORDS_MAX).map(move |word| [name.as_str(), word])
        });
        let words: Vec<[&str; 2]> = words.collect();
        let (begun, mut seen) = (Instant::now(), BTreeSet::new());
        for some in words.chunks(WORDS_PER_INSTANCE) {
            let Ok(mut instance) = self.module.start() else {
                return Unmatched { is_partial: true, ..unmatched };
            };
            for (setting, name) in some.iter().flat_map(|setting| setting.map(|name| (setting, name))) {
                if begun.elapsed() > time_max {
                    return Unmatched { is_partial: true, ..unmatched };
                }
                // The name of a setting comes with each word of its value.
                if !seen.insert((name, name == setting[0])) {
                    continue;
                }
                instance.store.data_mut().log.clear(); // its limit is not for so many questions
                let mut stays = |called: &str| self.stays(&mut instance, called, domiciles);
                if !columns.contains(&name) && stays(name) != stays(UNHEARD_OF) {
                    unmatched.columns.insert(name.to_owned());
                }
                let mut lives = |called: &str| {
                    let renamed = setting.map(|word| if word == name { called } else { word });
                    self.lives_in(&mut instance, called, &rows_of(asked, renamed), domiciles)
                };
                if domiciles.contains(&name) {
                    continue;
                }
                let (named, unnamed) = (lives(name), lives(UNHEARD_OF));
                if named != unnamed {
                    unmatched.domiciles.insert(name.to_owned());
                }
                if named.iter().zip(&unnamed).any(|(named, unnamed)| *unnamed && !named) {
                    unmatched.denied.insert(name.to_owned());
                }
            }
        }
        unmatched
    }

    /// Out of which domiciles a column of this name may not be carried to the next one.
    fn stays(&self, instance: &mut Instance, column: &str, domiciles: &[&str]) -> Vec<bool> {
        let routes = domiciles.iter().zip(domiciles.iter().cycle().skip(1));
        let stays = |(source, destination): (&&str, &&str)| {
            let verdict = self.judge_transfer(instance, &[column], source, destination);
            matches!(verdict, Ok(Verdict::Deny(_)))
        };
        routes.map(stays).collect()
    }

    /// Which rows would live in a domicile, if there were one more of this name.
    fn lives_in(
        &self,
        instance: &mut Instance,
        name: &str,
        rows: &[Vec<Value<'_>>],
        domiciles: &[&str],
    ) -> Vec<bool> {
        let offered = [domiciles, &[name]].concat();
        let block = Block::cut(&self.module.name, &mut &*rows).ok().flatten();
        let decisions = block.and_then(|block| self.place_block(instance, &block, &offered).ok());
        decisions.iter().flatten().map(|decision| *decision == Decision::Live(domiciles.len())).collect()
    }

    fn judge_transfer(
        &self,
        instance: &mut Instance,
        columns: &[&str],
        source: &str,
        destination: &str,
    ) -> std::result::Result<Verdict, Fault> {
        let answer = self.module.call(instance, FUEL_PER_CALL, |store, instance| {
            self.exports.load(&mut *store, instance)?.call_may_transfer(store, columns, source, destination)
        })?;
        Ok(answer.map_or_else(|reason| Verdict::Deny(reason_of(reason)), |()| Verdict::Allow))
    }

    fn place_block(
        &self,
        instance: &mut Instance,
        block: &Block<'_>,
        domiciles: &[&str],
    ) -> std::result::Result<Vec<Decision>, Fault> {
        let answers = self.module.call(instance, block.fuel(), |store, instance| {
            self.exports.load(&mut *store, instance)?.call_place_rows(store, block.lower(), domiciles)
        })?;
        if answers.len() != block.rows() {
            return Err(Fault::RowCount { found: answers.len(), rows: block.rows() });
        }
        let decide = |answer: std::result::Result<String, String>| match answer {
            Ok(name) => match domiciles.iter().position(|d| *d == name) {
                Some(domicile) => Ok(Decision::Live(domicile)),
                None => Err(Fault::UnknownDomicile(reason_of(name))),
            },
            Err(reason) => Ok(Decision::Deny(reason_of(reason))),
        };
        answers.into_iter().map(decide).collect()
    }
}

/// Rows that say what a setting says: its name and a word of its value, in both orders, and one that says nothing.
fn rows_of<'v>(columns: &[Column], [name, word]: [&'v str; 2]) -> Vec<Vec<Value<'v>>> {
    let row = |texts: &[&'v str]| {
        let cell = |(place, column): (usize, &Column)| match texts.get(place) {
            Some(text) if column.kind == ValueKind::Text => Value::Text((*text).into()),
            _ => Value::Null,
        };
        columns.iter().enumerate().map(cell).collect()
    };
    vec![row(&[name, word]), row(&[word, name]), row(&[])]
}
