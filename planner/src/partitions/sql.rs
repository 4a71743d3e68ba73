//! Bounds and constraints of partitions as SQL, in the forms that PostgreSQL prints.

use crate::bind::Style;
use crate::bind::collate::index::ignores_collations;
use crate::bind::index::{shown, shown_key, with_names};
use crate::bind::partitions::typed_literal;
use crate::error::{PlanError, Result};
use crate::view::{CatalogView, TableRef};
use catalog::partitioning::{Bound, Edge, LEVELS_MAX, Member};
use catalog::{IndexColumn, TableDescriptor};
use datum::functions::partitions::SATISFIES_HASH;
use datum::operator_class::OperatorClass;
use datum::{Datum, EvalContext, SqlType, TypeId, collation, compare::compare, text_format};

/// Operands of one AND or OR. Longer lists are nested, so that their depth grows with the logarithm.
const OPERANDS_MAX: usize = 32;

/// Who reads a constraint.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reader {
    Client,
    /// The writers of the partition, in any session and without the catalog.
    Writers,
}

/// Prints with the labels of a catalog, and the time zone and styles of a session.
pub struct Printer<'a> {
    pub view: &'a dyn CatalogView,
    pub ctx: &'a EvalContext,
    /// Names the object in a value of `regclass` or a similar type. For `None`, the value is printed as `ctx` prints it.
    pub object_name: &'a (dyn Fn(TypeId, u32) -> Option<String> + Sync),
}

/// The parts in parentheses, unless there is only one.
fn joined(parts: &[String], word: &str) -> String {
    match parts {
        [only] => only.clone(),
        _ if parts.len() <= OPERANDS_MAX => format!("({})", parts.join(word)),
        _ => joined(&parts.chunks(OPERANDS_MAX).map(|some| joined(some, word)).collect::<Vec<_>>(), word),
    }
}

fn bound_of(parent: &TableDescriptor, member: &Member) -> Result<Bound> {
    let stored = member.bound().map_err(|error| PlanError::internal(error.to_string()))?;
    Ok(parent.typed_bound(stored)?)
}

/// The collation of the partition key at a position, where it need not be that of its column or expression.
fn collation_to_name(table: &TableDescriptor, at: usize, key: &IndexColumn) -> Option<u32> {
    if table.partition_sort_keys(at).is_some() {
        return Some(key.collation_id).filter(|oid| *oid != 0);
    }
    let has_pattern_class =
        OperatorClass::by_oid(key.operator_class).is_some_and(|class| class.name.ends_with("_pattern_ops"));
    (key.collation_id != 0 || has_pattern_class).then_some(collation::C)
}

/// A key as constraints write it.
struct Key {
    sql: String,
    ty: SqlType,
}

impl Key {
    /// Of a row, IS NULL would ask about the fields.
    fn is_null(&self) -> String {
        let test = if self.ty.id.is_row() { "IS NOT DISTINCT FROM NULL" } else { "IS NULL" };
        format!("({} {test})", self.sql)
    }

    fn is_not_null(&self) -> String {
        let test = if self.ty.id.is_row() { "IS DISTINCT FROM NULL" } else { "IS NOT NULL" };
        format!("({} {test})", self.sql)
    }
}

impl Printer<'_> {
    fn text(&self, value: &Datum, ty: TypeId) -> String {
        if let Datum::Oid(oid) = value
            && ty.is_reg()
            && let Some(name) = (self.object_name)(ty, *oid)
        {
            return name;
        }

        let mut value = value.clone();
        if let Ok(members) = self.view.enums().get(ty.element().unwrap_or(ty)) {
            // A member is never removed.
            members.name(&mut value).ok();
        }
        text_format::output(&value, ty, self.ctx)
    }

    /// `(1, MAXVALUE)`.
    pub fn edges(&self, parent: &TableDescriptor, edges: &[Edge]) -> String {
        let edge = |(edge, ty): (&Edge, TypeId)| match edge {
            Edge::Min => "MINVALUE".to_owned(),
            Edge::Value(value) => self.bare_literal(value, ty),
            Edge::Max => "MAXVALUE".to_owned(),
        };
        format!(
            "({})",
            edges.iter().zip(parent.partition_key_types()).map(edge).collect::<Vec<_>>().join(", ")
        )
    }

    fn bare_literal(&self, value: &Datum, ty: TypeId) -> String {
        if value.is_null() {
            return "NULL".to_owned();
        }
        let text = self.text(value, ty);
        let is_unsigned = text.starts_with(|c: char| c.is_ascii_digit());
        match ty {
            TypeId::BOOL => (text == "t").to_string(),
            TypeId::INT4 if is_unsigned => text,
            TypeId::NUMERIC if is_unsigned && text.contains('.') => text,
            _ => format!("'{}'", text.replace('\'', "''")),
        }
    }

    /// `FOR VALUES ...` or `DEFAULT`; `None`: the table is no partition.
    pub fn bound(&self, id: u32, table: &TableDescriptor) -> Option<String> {
        let parent = self.view.table_by_id(table.parent_id()?)?.descriptor;
        let member = parent.members().iter().find(|member| member.table_id == id)?;
        Some(match bound_of(&parent, member).ok()? {
            Bound::Default => "DEFAULT".to_owned(),
            Bound::List(values) => {
                let ty = *parent.partition_key_types().first()?;
                let values: Vec<String> = values.iter().map(|value| self.bare_literal(value, ty)).collect();
                format!("FOR VALUES IN ({})", values.join(", "))
            }
            Bound::Range(from, to) => {
                format!("FOR VALUES FROM {} TO {}", self.edges(&parent, &from), self.edges(&parent, &to))
            }
            Bound::Hash { modulus, remainder } => {
                format!("FOR VALUES WITH (modulus {modulus}, remainder {remainder})")
            }
        })
    }

    /// What the bounds of a table and of those above it say of its rows. It is never NULL. `None`: it may hold any row.
    ///
    /// # Errors
    /// A parent is not loaded, or a descriptor is malformed.
    pub fn constraint(&self, table: &TableRef, reader: Reader) -> Result<Option<String>> {
        let (mut parts, mut child, mut has_older_key) = (Vec::new(), table.clone(), false);
        for _ in 0..LEVELS_MAX {
            let Some(parent_id) = child.descriptor.parent_id() else { break };
            let lost = || PlanError::internal(format!("partition {} has lost its parent", child.id));
            let parent = self.view.table_by_id(parent_id).ok_or_else(lost)?;
            let member = parent
                .descriptor
                .members()
                .iter()
                .find(|member| member.table_id == child.id)
                .ok_or_else(lost)?;

            parts.splice(..0, self.conditions(&parent, &bound_of(&parent.descriptor, member)?, reader)?);
            let mut keys =
                parent.descriptor.partition_keys().iter().filter_map(|key| key.expression.as_ref());
            has_older_key |= keys.any(|key| ignores_collations(&parent.descriptor, key));
            child = parent;
        }

        // The writers bind all conditions as one check.
        if has_older_key && parts.iter().any(|sql| catalog::strict::is_strict(sql)) {
            let what = "combining this partition key with one from before 0.11 that ignores collations";
            return Err(
                PlanError::not_supported(what).with_hint("Copy the rows into a new partitioned table.")
            );
        }
        Ok((!parts.is_empty()).then(|| joined(&parts, " AND ")))
    }

    fn conditions(&self, parent: &TableRef, bound: &Bound, reader: Reader) -> Result<Vec<String>> {
        let table = &*parent.descriptor;
        let key = |(at, key): (usize, &IndexColumn)| {
            let sql = match &key.expression {
                Some(expression) if reader == Reader::Writers => {
                    format!("({})", with_names(table, expression))
                }
                Some(expression) => shown(self.view, table, expression, Style::Plain),
                None => shown_key(self.view, table, key, Style::Plain),
            };
            let sql = match collation_to_name(table, at, key) {
                Some(oid) => format!("({sql} COLLATE {})", collation::written(oid)),
                None => sql,
            };
            Key { sql, ty: key.sql_type(table) }
        };
        let keys: Vec<Key> = table.partition_keys().iter().enumerate().map(key).collect();
        let not_null = || keys.iter().map(Key::is_not_null);

        Ok(match bound {
            Bound::List(values) => self.listed(&keys[0], values),
            Bound::Range(from, to) => not_null().chain(self.between(&keys, from, to)).collect(),
            Bound::Hash { modulus, remainder } => {
                // The function does not know the types, and the cast takes the padding away.
                let is_padded = |key: &Key| key.ty.id == TypeId::BPCHAR && reader == Reader::Writers;
                let keys: Vec<String> = keys
                    .iter()
                    .map(|key| key.sql.clone() + if is_padded(key) { "::text" } else { "" })
                    .collect();
                let oid = if reader == Reader::Client { parent.id } else { 0 };
                vec![format!("{SATISFIES_HASH}('{oid}'::oid, {modulus}, {remainder}, {})", keys.join(", "))]
            }
            Bound::Default => {
                let (mut values, mut ranges) = (Vec::new(), Vec::new());
                for sibling in table.members() {
                    match bound_of(table, sibling)? {
                        Bound::List(own) => values.extend(own),
                        Bound::Range(from, to) => ranges.push(self.between(&keys, &from, &to)),
                        Bound::Default | Bound::Hash { .. } => {}
                    }
                }
                values.sort_by(|a, b| compare(keys[0].ty.id, a, b));

                let range = |parts: &Vec<String>| {
                    if parts.is_empty() { "true".to_owned() } else { joined(parts, " AND ") }
                };
                let taken = match (&values[..], &ranges[..]) {
                    ([], []) => return Ok(Vec::new()),
                    ([], _) => not_null()
                        .chain([joined(&ranges.iter().map(range).collect::<Vec<_>>(), " OR ")])
                        .collect(),
                    _ => self.listed(&keys[0], &values),
                };
                vec![format!("(NOT {})", joined(&taken, " AND "))]
            }
        })
    }

    fn literal(&self, key: &Key, value: &Datum) -> String {
        typed_literal(&self.text(value, key.ty.id), key.ty)
    }

    fn compared(&self, key: &Key, operator: &str, value: &Datum) -> String {
        format!("({} {operator} {})", key.sql, self.literal(key, value))
    }

    fn listed(&self, key: &Key, values: &[Datum]) -> Vec<String> {
        let (nulls, values): (Vec<&Datum>, Vec<&Datum>) = values.iter().partition(|value| value.is_null());
        let mut tests: Vec<String> =
            if values.len() < 2 || key.ty.id.array().is_none() || key.ty.id.element().is_some() {
                values.iter().map(|value| self.compared(key, "=", value)).collect()
            } else {
                let values: Vec<String> = values.iter().map(|value| self.literal(key, value)).collect();
                vec![format!("({} = ANY (ARRAY[{}]))", key.sql, values.join(", "))]
            };

        if nulls.is_empty() {
            return vec![key.is_not_null(), joined(&tests, " OR ")];
        }
        tests.insert(0, key.is_null());
        vec![joined(&tests, " OR ")]
    }

    /// For keys that are not NULL.
    fn between(&self, keys: &[Key], from: &[Edge], to: &[Edge]) -> Vec<String> {
        let fixed = keys.iter().zip(from.iter().zip(to)).map_while(|(key, (from, to))| {
            let (from, to) = from.value().zip(to.value())?;
            compare(key.ty.id, from, to).is_eq().then(|| self.compared(key, "=", from))
        });
        let mut parts: Vec<String> = fixed.collect();

        let (keys, from, to) = (&keys[parts.len()..], &from[parts.len()..], &to[parts.len()..]);
        parts.extend(
            self.beyond(keys, from, |next| if matches!(next, None | Some(Edge::Min)) { ">=" } else { ">" }),
        );
        parts.extend(self.beyond(keys, to, |next| if matches!(next, Some(Edge::Max)) { "<=" } else { "<" }));
        parts
    }

    /// One end of a range, column by column. The edge that follows a value says how the value is compared.
    fn beyond(
        &self,
        keys: &[Key],
        edges: &[Edge],
        operator: fn(Option<&Edge>) -> &'static str,
    ) -> Option<String> {
        let (mut equal, mut alternatives) = (Vec::new(), Vec::new());
        for (at, (key, value)) in keys.iter().zip(edges.iter().map_while(Edge::value)).enumerate() {
            let last = self.compared(key, operator(edges.get(at + 1)), value);
            alternatives.push(joined(&[&equal[..], &[last]].concat(), " AND "));
            equal.push(self.compared(key, "=", value));
        }
        (!alternatives.is_empty()).then(|| joined(&alternatives, " OR "))
    }
}
