//! Which two entries of an exclusion constraint conflict, and in which spans the rivals of an entry lie.
//!
//! The stored key is the *group* (the columns that `=` compares), the *leading* column, the other columns, and the row's key. Rivals
//! are of one group. Range values sort by their lower bounds, so a rival in a leading one starts before the entry's own ends.
//!
//! If `&&` of range values is the only other operator, the checked entries of a group are disjoint. Then only the nearest earlier
//! entry can reach into a new one. Unchecked entries may hide that one, but where any two entries overlap, two neighbours do, and
//! one of these is unchecked. So checking all unchecked entries against their neighbours finds a conflict if there is one.

use crate::compiled::stored::of_table;
use crate::compiled::table::{IndexEntry, of_row};
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::exclusion::Comparison;
use catalog::row::Part;
use datum::range_types::Cut;
use datum::{Datum, EvalContext, Operator, RangeValue, TypeId, compare, key};
use kv::key::{INDEX_PREFIX_LEN, next, prefix_end};
use kv::{Key, Span};
use planner::TableRef;
use planner::bind::resolve::operator_of_type;

pub struct Rule<'a> {
    table: &'a TableRef,
    pub(super) index: &'a IndexEntry,
    /// In the order of the stored key.
    columns: Vec<Column>,
    group_len: usize,
    /// A rival may lie in another region.
    is_over_regions: bool,
    nulls_not_distinct: bool,
}

struct Column {
    comparison: Comparison,
    ty: TypeId,
    /// Its place among the declared columns.
    declared: usize,
    /// `&&` of a type other than ranges and networks, such as cube or an array.
    overlaps: Option<&'static Operator>,
}

/// An entry that can conflict: none of its values is NULL, and none that must meet another is empty.
pub(super) struct Entry {
    pub key: Key,
    /// In the order of the stored key.
    values: Vec<Datum>,
}

/// Whether an entry is in the index already, or only proposed by INSERT ... ON CONFLICT.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Own {
    Written,
    Proposed,
}

/// Whether all unchecked entries of the transaction are checked now, or others go on waiting.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Others {
    Checked,
    MayWait,
}

/// A span in which rivals may lie.
pub(super) enum Place {
    Anywhere(Span),
    /// Only its last entry can be one.
    Last(Span),
}

impl<'a> Rule<'a> {
    /// # Errors
    /// The index is not of this table: a bug.
    pub fn new(table: &'a TableRef, index: &'a IndexEntry) -> SqlResult<Rule<'a>> {
        let gone = || SqlError::internal(format!("index \"{}\" is gone", index.name));
        let descriptor =
            table.descriptor.written_indexes().find(|own| own.id == index.id).ok_or_else(gone)?;

        let mut columns = Vec::new();
        for (key, stored) in descriptor.key_columns().zip(&index.codec.key_columns) {
            let declared =
                descriptor.columns.iter().position(|declared| *declared == key).ok_or_else(gone)?;
            let needs_operator =
                key.comparison() == Comparison::Overlaps && !matches!(stored.ty.category(), 'R' | 'I');
            let overlaps = needs_operator.then(|| operator_of_type("&&", stored.ty)).flatten();
            columns.push(Column { comparison: key.comparison(), ty: stored.ty, declared, overlaps });
        }
        let group_len = columns.iter().take_while(|column| column.comparison == Comparison::Equal).count();
        let (is_over_regions, nulls_not_distinct) =
            (descriptor.is_unique_over_regions(), descriptor.nulls_not_distinct);
        Ok(Rule { table, index, columns, group_len, is_over_regions, nulls_not_distinct })
    }

    /// `None`: it conflicts with nothing, or the key is no entry's.
    pub(super) fn entry(&self, key: &Key) -> Option<Entry> {
        let declared = self.index.codec.declared_values(key)?;
        let value = |column: &Column| match &declared[column.declared] {
            Datum::Null if !self.nulls_not_distinct => None,
            Datum::Range(range) if range.is_empty() && column.comparison != Comparison::Equal => None,
            value => Some(value.clone()),
        };
        Some(Entry { key: key.clone(), values: self.columns.iter().map(value).collect::<Option<_>>()? })
    }

    /// Of two entries of one group.
    pub(super) fn conflict(&self, a: &Entry, b: &Entry) -> bool {
        let mut all = self.columns.iter().zip(a.values.iter().zip(&b.values)).skip(self.group_len);
        all.all(|(column, values)| match (column.comparison, values) {
            (Comparison::Overlaps, (Datum::Range(a), Datum::Range(b))) => a.overlaps(b),
            (Comparison::Adjacent, (Datum::Range(a), Datum::Range(b))) => a.is_adjacent(b),
            (Comparison::Overlaps, (Datum::Inet(a) | Datum::Cidr(a), Datum::Inet(b) | Datum::Cidr(b))) => {
                a.contains(*b) || b.contains(*a)
            }
            // These operators fail only when the statement must end.
            (Comparison::Overlaps, (a, b)) => column.overlaps.is_none_or(|overlaps| {
                !matches!(
                    (overlaps.eval)(&EvalContext::default(), &[a.clone(), b.clone()]),
                    Ok(Datum::Bool(false))
                )
            }),
            (comparison, (a, b)) => compare::equal(column.ty, a, b) != (comparison == Comparison::Unequal),
        })
    }

    /// The key form of the first columns of an entry.
    fn encoded(&self, entry: &Entry, columns: usize) -> Vec<u8> {
        let mut out = Vec::new();
        for (column, value) in self.index.codec.key_columns.iter().zip(&entry.values).take(columns) {
            column.encode(&mut out, value);
        }
        out
    }

    pub(super) fn group(&self, entry: &Entry) -> Vec<u8> {
        self.encoded(entry, self.group_len)
    }

    /// Entries that agree in this have the same rivals.
    pub(super) fn identity(&self, entry: &Entry) -> Vec<u8> {
        self.encoded(entry, self.columns.len())
    }

    fn leading_range<'e>(&self, entry: &'e Entry) -> Option<&'e RangeValue> {
        let Datum::Range(range) = entry.values.get(self.group_len)? else { return None };
        Some(range)
    }

    /// Whether an entry conflicts neither with a `later` one of its group nor with any after that.
    pub(super) fn is_past(&self, entry: &Entry, later: &Entry) -> bool {
        let ranges = self.leading_range(entry).zip(self.leading_range(later));
        ranges.is_some_and(|(range, later)| range.is_before(later) && !range.is_adjacent(later))
    }

    /// Whether the entries of a group are disjoint range values.
    fn is_disjoint(&self) -> bool {
        matches!(&self.columns[self.group_len..], [only] if only.comparison == Comparison::Overlaps && only.ty.is_range())
    }

    /// The parts of the index in which rivals may lie.
    fn parts(&self, entry: &Entry) -> impl Iterator<Item = &Part> {
        self.index
            .codec
            .parts()
            .iter()
            .filter(move |part| self.is_over_regions || entry.key.starts_with(&part.prefix))
    }

    /// What the keys of all entries of a group begin with, whose leading range value starts at a cut.
    fn starting_at(group: &[u8], range: &RangeValue, cut: &Cut) -> Vec<u8> {
        let mut out = group.to_vec();
        key::encode_lower_bound(&mut out, range.kind().subtype, cut);
        out
    }

    /// A key that no entry has, and that only conflicting entries share: they start at the same bound. `None`: there is no such key.
    pub(super) fn lock_key(&self, entry: &Entry) -> Option<Key> {
        let range = self.leading_range(entry).filter(|_| self.is_disjoint())?;
        let part = self.parts(entry).map(|part| &part.prefix[..]).min()?;
        Some(Rule::starting_at(&[part, &self.group(entry)[..]].concat(), range, range.lower()?).into())
    }

    /// Where the rivals of an entry lie. A written entry is in none of these places, so it need not be sent before they are read.
    pub(super) fn places(&self, entry: &Entry, own: Own, others: Others) -> Vec<Place> {
        let (group, mut places) = (self.group(entry), Vec::new());
        for part in self.parts(entry) {
            let within = |columns: &[u8]| Key::from([&part.prefix[..], columns].concat());
            let (group, here) = (within(&group), within(&entry.key[INDEX_PREFIX_LEN..]));
            let after_here =
                if own == Own::Written && here == entry.key { next(&here) } else { here.clone() };

            let leading = self.columns.get(self.group_len).map_or(Comparison::Equal, |c| c.comparison);
            let (before, after) =
                match self.leading_range(entry).and_then(|range| Some((range, range.upper()?))) {
                    Some((range, upper)) => {
                        let (first, last) = (
                            Rule::starting_at(&group, range, &Cut::Start),
                            Rule::starting_at(&group, range, upper),
                        );
                        let end =
                            if leading == Comparison::Adjacent { prefix_end(&last) } else { last.into() };
                        (Span::new(first, here), Span::new(after_here, end))
                    }
                    None if leading == Comparison::Unequal => {
                        let equal = within(&self.encoded(entry, self.group_len + 1));
                        (
                            Span::new(group.clone(), equal.clone()),
                            Span::new(prefix_end(&equal), prefix_end(&group)),
                        )
                    }
                    None => (Span::new(group.clone(), here), Span::new(after_here, prefix_end(&group))),
                };

            let only_neighbours = self.is_disjoint() && others == Others::Checked;
            places.push(if only_neighbours { Place::Last(before) } else { Place::Anywhere(before) });
            places.push(Place::Anywhere(after));
        }
        places
    }

    /// 23P01 or 23505 for a written row.
    pub(super) fn violation(&self, own: &Key, rival: &Key, ctx: &EvalContext) -> SqlError {
        if !self.index.is_exclusion {
            return of_table(&self.table.descriptor, self.index.taken(self.table, own, ctx));
        }
        let text = format!("conflicting key value violates exclusion constraint \"{}\"", self.index.name);
        self.error(text, [own, rival], "existing key", ctx)
    }

    /// 23P01 or 23505 for two stored rows.
    pub(super) fn unfit(&self, first: &Key, second: &Key, ctx: &EvalContext) -> SqlError {
        if !self.index.is_exclusion {
            return of_table(&self.table.descriptor, self.index.duplicated(self.table, Some(second), ctx));
        }
        let text = format!("could not create exclusion constraint \"{}\"", self.index.name);
        self.error(text, [first, second], "key", ctx)
    }

    fn error(&self, text: String, keys: [&Key; 2], second: &str, ctx: &EvalContext) -> SqlError {
        let error = SqlError::new(SqlState::EXCLUSION_VIOLATION, text).with_constraint(&self.index.name);
        let error = of_table(&self.table.descriptor, error);
        let [Some((names, a)), Some((_, b))] = keys.map(|key| self.index.describe_key(self.table, key, ctx))
        else {
            return error;
        };
        of_row(error, keys[1])
            .with_detail(format!("Key ({names})=({a}) conflicts with {second} ({names})=({b})."))
    }
}
