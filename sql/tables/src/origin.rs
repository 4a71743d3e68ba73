//! Where the rows lie whose values a trigger's function gets, and what follows from that for its writes.
//!
//! Triggers run at the gateway. Without these rules an audit trigger would copy a European row into whichever region its client has
//! connected to. So the function's default region is that of its row. If `residency` keeps the row's values in a region or
//! a super region, the function may write only there.

use crate::error::{SqlError, SqlResult, SqlState};
use crate::residency::{self, Rule};
use catalog::{DatabaseDescriptor, RoutineDescriptor, SequenceDescriptor, TableDescriptor};
use datum::DatumError;
use kv::DomicileId;
use std::sync::Arc;

/// The setting by which a function, or the owner of a database, declares that it may store values anywhere.
pub const MAY_EXPORT: &str = "meridian.may_export";

pub fn declares_export(function: &RoutineDescriptor) -> bool {
    function.settings.iter().any(|setting| setting.name == MAY_EXPORT && setting.value == "on")
}

/// See the module.
#[derive(Clone, Default, PartialEq)]
pub struct Origin {
    /// `None`: the rows lie in several regions, or it is not known yet where.
    region: Option<Arc<str>>,
    pub confinement: Option<Confinement>,
    /// The confinement that functions with `MAY_EXPORT` have lifted. A write outside of it is marked as an export.
    pub lifted: Option<Confinement>,
}

#[derive(Clone, PartialEq)]
pub struct Confinement {
    /// The table that the values come from.
    table: Arc<str>,
    rule: Rule,
    /// The domicile of the rows, then the others that may store their values. Empty: a border runs between the rows.
    domiciles: Vec<DomicileId>,
}

impl Origin {
    /// That of a table's rows in one domicile. `None`: they are GLOBAL.
    pub fn of(
        database: &DatabaseDescriptor,
        table: &TableDescriptor,
        domicile: DomicileId,
    ) -> Option<Origin> {
        let region = database.region_of(domicile)?;
        let against = |other: &str| residency::rule_against(database, table, domicile, other);

        // A policy may be stricter than the super region. The empty name is outside of every border.
        let members = database.super_region_of(region).map_or(&[][..], |own| &own.regions[..]);
        let rule = members.iter().find_map(|member| against(member)).or_else(|| against(""));

        let may_store =
            |other: &DomicileId| database.region_of(*other).is_some_and(|home| against(home).is_none());
        let beside = database.domiciles().into_iter().filter(may_store);
        let domiciles = std::iter::once(domicile).chain(beside).collect();
        let confinement = rule.map(|rule| Confinement { table: table.name.as_str().into(), rule, domiciles });
        Some(Origin { region: Some(region.into()), confinement, lifted: None })
    }

    pub fn region(&self) -> Option<&str> {
        self.region.as_deref()
    }

    /// That of values from both.
    pub fn mixed_with(&self, other: &Origin) -> Origin {
        let region = self.region.clone().filter(|_| self.region == other.region);
        Origin {
            region,
            confinement: stricter(self.confinement.as_ref(), other.confinement.as_ref()),
            lifted: stricter(self.lifted.as_ref(), other.lifted.as_ref()),
        }
    }

    /// As `mixed_with`, but this origin keeps its region.
    pub fn with_values_of(&self, other: &Origin) -> Origin {
        Origin { region: self.region.clone(), ..self.mixed_with(other) }
    }

    /// As `mixed_with`, for the rows so far and one more.
    pub fn of_both(so_far: Option<Arc<Origin>>, next: &Arc<Origin>) -> Arc<Origin> {
        match so_far {
            None => next.clone(),
            Some(all) if Arc::ptr_eq(&all, next) || all == *next => all,
            Some(all) => Arc::new(all.mixed_with(next)),
        }
    }

    /// What holds while `function` runs for rows of the origin `own`. It may have got values from the trigger around it, whose
    /// origin is `outer`.
    pub fn within(
        outer: Option<&Arc<Origin>>,
        own: Option<Arc<Origin>>,
        function: &RoutineDescriptor,
    ) -> Option<Arc<Origin>> {
        let Some(own) = own else { return outer.cloned() };
        let may_export = declares_export(function);
        if outer.is_none() && !may_export {
            return Some(own);
        }

        let around = outer.and_then(|outer| outer.confinement.as_ref());
        let confinement = stricter(around, own.confinement.as_ref().filter(|_| !may_export));
        let lifted_around = outer.and_then(|outer| outer.lifted.as_ref());
        let lifted = stricter(lifted_around, own.confinement.as_ref().filter(|_| may_export));
        Some(Arc::new(Origin { region: own.region.clone(), confinement, lifted }))
    }

    /// Whether a write to the domicile is allowed only because a function has declared the export.
    pub fn is_exported_to(&self, domicile: DomicileId) -> bool {
        self.lifted.as_ref().is_some_and(|lifted| !lifted.domiciles.contains(&domicile))
    }

    /// Checks a row of `table` that is about to be written to a domicile.
    ///
    /// # Errors
    /// 42501.
    pub fn check_write(&self, table: &str, domicile: DomicileId) -> SqlResult<()> {
        match &self.confinement {
            Some(confinement) if !confinement.domiciles.contains(&domicile) => {
                let has_place = !confinement.domiciles.is_empty();
                let place = match self.region() {
                    _ if has_place && confinement.rule == Rule::SuperRegion => {
                        "outside of the super region of its rows".to_owned()
                    }
                    Some(region) if has_place => format!("outside of region \"{region}\""),
                    _ => "with values that may come from several regions".to_owned(),
                };
                let refusal = confinement.refusal(&format!("write to table \"{table}\" {place}"));
                if has_place || self.region.is_none() {
                    return Err(refusal);
                }
                Err(refusal.with_hint(format!(
                    "If the statement moves a row across a border, it may replace only ids and the row's region. \
                     Otherwise declare the function with SET {MAY_EXPORT} = on."
                )))
            }
            _ => Ok(()),
        }
    }

    /// `setval` stores its argument in the domicile of the sequence.
    ///
    /// # Errors
    /// 42501. The message names the remedy, because this kind of error has no hint.
    pub fn check_setval(&self, sequence: &SequenceDescriptor) -> Result<(), DatumError> {
        match &self.confinement {
            Some(confinement) if !confinement.domiciles.contains(&DomicileId(sequence.domicile_id)) => {
                let action = format!(
                    "set sequence \"{}\" in another region, unless its function is declared with SET {MAY_EXPORT} = on",
                    sequence.name
                );
                Err(DatumError::InsufficientPrivilege(confinement.refusal(&action).0.message))
            }
            _ => Ok(()),
        }
    }

    /// The catalog lies in all regions.
    ///
    /// # Errors
    /// 42501.
    pub fn check_schema_change(&self) -> SqlResult<()> {
        self.confinement.as_ref().map_or(Ok(()), |confinement| Err(confinement.refusal("change the schema")))
    }
}

fn stricter(a: Option<&Confinement>, b: Option<&Confinement>) -> Option<Confinement> {
    // The result keeps the rule of the first, and a policy is the strictest rule.
    let is_policy = |own: Option<&Confinement>| own.is_some_and(|own| own.rule == Rule::Policy);
    let (a, b) = if is_policy(b) && !is_policy(a) { (b, a) } else { (a, b) };

    let mut both = a.or(b)?.clone();
    both.domiciles.retain(|domicile| b.is_none_or(|other| other.domiciles.contains(domicile)));
    Some(both)
}

impl Confinement {
    /// Where the values may be stored. `None`: nowhere.
    pub fn domicile(&self) -> Option<DomicileId> {
        self.domiciles.first().copied()
    }

    /// A domicile that is hidden from every region which must not see the values. A policy hides no domicile.
    pub fn hiding_domicile(&self) -> Option<DomicileId> {
        self.domicile().filter(|_| self.rule != Rule::Policy)
    }

    /// 42501. `action` completes "may not".
    pub fn refusal(&self, action: &str) -> SqlError {
        let (table, rule) = (&self.table, self.rule);
        SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("a trigger on table \"{table}\" may not {action}"))
            .with_detail(format!("It has values of that table's rows, which {rule} keeps in their regions."))
            .with_hint(format!(
                "Write to a REGIONAL BY ROW table from a row trigger, or declare the function with SET {MAY_EXPORT} = on."
            ))
    }
}
