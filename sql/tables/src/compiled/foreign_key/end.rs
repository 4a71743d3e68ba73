//! One table of a foreign key: which index finds the rows that have a key, and the search through it.

use super::keys::KeyValues;
use crate::compiled::entries;
use crate::compiled::table::TableCodec;
use crate::error::{SqlError, SqlResult};
use crate::policy;
use crate::snapshot::CatalogSnapshot;
use catalog::LocalityKind;
use catalog::descriptor::{ElementState, TableDescriptor};
use catalog::row::bucket::Bucketing;
use catalog::row::{INDEX_KEY_BYTES_MAX, IndexCodec, KeyColumn, Part};
use datum::collation::Order;
use datum::{Datum, DatumError, SqlType, TypeId};
use kv::{DomicileId, Key, Span};
use std::cmp::Reverse;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use txn::{Hold, ScanOptions, Transaction, Values};

/// Rows of a search's first page; often the first row decides.
const PAGE_ROWS_FIRST: u64 = 16;
const PAGE_ROWS_MAX: u64 = 1_024;
const PAGE_BYTES_MAX: u64 = 1 << 20;
/// Spans that one request names.
const PAGE_SPANS_MAX: usize = 1_024;
/// Entries that one request asks for.
pub const ASKED_KEYS_MAX: usize = 4_096;

pub struct End {
    pub codec: Arc<TableCodec>,
    /// Where the key's columns stand in the descriptor.
    pub positions: Vec<usize>,
    pub types: Vec<SqlType>,
    /// The number of the index that is searched.
    index: usize,
    /// The values of a key that give the leading columns of that index; empty: all of it is read.
    leading: Vec<usize>,
    /// For each of `leading`: the order of the sort keys that the index holds in the place of values.
    orders: Vec<Option<Order>>,
    shard: Option<Shard>,
    /// The region column, if the index begins with it and the key lacks it. Each part has one value there, and `leading` follows.
    implied: Option<KeyColumn>,
}

/// How a key gives the shard key in front of an index's columns.
struct Shard {
    module: u32,
    /// The values of the key that the module takes.
    inputs: Vec<usize>,
}

/// Where rows with one key lie in the index.
pub struct Place {
    /// What their entries begin with, behind the prefix of a part.
    columns: Vec<u8>,
    /// Their region, if the key names it.
    region: Option<Datum>,
    /// As in `End`; it comes before `columns`.
    implied: Option<KeyColumn>,
    /// Unset if all of the index is read.
    bucketing: Option<Arc<Bucketing>>,
}

impl Place {
    /// What the entries begin with in a part; `None`: none can lie there.
    pub fn in_part(&self, part: &Part) -> Option<Key> {
        let is_there = self.region.as_ref().is_none_or(|region| region.label() == part.region.label());
        let mut start = part.prefix.clone();
        if let Some(column) = &self.implied {
            column.encode(&mut start, &part.region);
        }
        start.extend_from_slice(&self.columns);
        if let Some(bucketing) = &self.bucketing {
            bucketing.insert(&mut start, 0).ok()?;
        }
        (is_there && start.len() <= INDEX_KEY_BYTES_MAX).then(|| start.into())
    }
}

impl End {
    /// Chooses the index that narrows a search most. `searchable` says, for each column of the key, whether an index may use it.
    /// `equal_by` has the orders under which unlike values are equal.
    pub fn new(
        codec: Arc<TableCodec>,
        positions: Vec<usize>,
        searchable: &[bool],
        equal_by: &[Option<Order>],
    ) -> End {
        let types: Vec<SqlType> =
            positions.iter().map(|at| codec.descriptor().columns[*at].sql_type()).collect();
        let value_of =
            |position: usize| positions.iter().position(|p| *p == position).filter(|n| searchable[*n]);

        let by_index = |index: usize| {
            let entry = &codec.indexes[index];
            let declared = entry.codec.given_columns();
            let shard = Shard::of(&codec, entry.id, &value_of);
            let is_usable = shard.is_some() || declared.len() == entry.codec.key_columns.len();
            let is_implied =
                |c: &&KeyColumn| Some(c.position) == entry.codec.region() && value_of(c.position).is_none();
            let mut implied = entry.codec.key_columns.first().filter(is_implied).cloned();
            let given = &declared[usize::from(implied.is_some())..];
            let usable = |c: &KeyColumn| {
                let (position, order) = held_in(codec.descriptor(), entry.id, c)?;
                let n = value_of(position).filter(|_| is_usable)?;
                (order.as_ref().filter(|order| !order.is_exact()) == equal_by[n].as_ref())
                    .then_some((n, order))
            };
            let (mut leading, orders): (Vec<_>, Vec<_>) = given.iter().map_while(usable).unzip();
            if entry
                .codec
                .bucketing()
                .is_some_and(|b| usize::from(implied.is_some()) + leading.len() < b.hashed())
            {
                (implied, leading) = (None, Vec::new());
            }
            End {
                codec: codec.clone(),
                positions: positions.clone(),
                types: types.clone(),
                index,
                leading,
                orders,
                shard,
                implied,
            }
        };
        let public = (0..codec.indexes.len()).filter(|at| codec.indexes[*at].state == ElementState::Public);
        let total = public.filter(|at| codec.indexes[*at].is_total);
        let rank =
            |end: &End| (end.is_point(), end.is_by_temporal_key(), end.leading.len(), Reverse(end.index));
        let best = total.map(by_index).max_by_key(rank);
        best.expect("the primary index is public")
    }

    pub fn name(&self) -> &str {
        &self.codec.descriptor().name
    }

    pub fn index(&self) -> &IndexCodec {
        &self.codec.indexes[self.index].codec
    }

    pub fn is_by_primary(&self) -> bool {
        self.index == 0
    }

    /// Whether a search reads less than the whole table.
    pub fn is_indexed(&self) -> bool {
        self.leading.iter().any(|n| Some(self.positions[*n]) != self.index().region())
    }

    /// Whether a place is the whole key of an entry, whose presence alone says that a row has the key.
    pub fn is_point(&self) -> bool {
        let is_used =
            |n: usize| self.leading.contains(&n) || Some(self.positions[n]) == self.index().region();
        self.codec.indexes[self.index].has_point_keys()
            && self.leading.len() == self.index().given_columns().len()
            && (0..self.positions.len()).all(is_used)
    }

    /// Whether the index is that of a temporal key over these columns. An entry then exists as long as its row has its key.
    pub fn is_by_temporal_key(&self) -> bool {
        let (table, id) = (self.codec.descriptor(), self.codec.indexes[self.index].id);
        let ids: Vec<u32> = self.positions.iter().map(|at| table.columns[*at].id).collect();
        table.key_indexes(&ids).any(|index| index.id == id && index.period_column_id() == ids.last().copied())
    }

    /// How entries of this table are held instead of `wanted`. A lock is taken at the leaseholder, and a GLOBAL table is there to
    /// be read at home.
    pub fn hold(&self, wanted: Hold) -> Hold {
        let is_global = self.codec.descriptor().locality.kind() == LocalityKind::Global;
        if is_global && wanted == Hold::Lock { Hold::Await } else { wanted }
    }

    pub fn domiciles(&self) -> Vec<DomicileId> {
        self.codec.descriptor().primary.domiciles()
    }

    /// Whether rows with the same key can be stored in different regions.
    pub fn spreads_keys(&self) -> bool {
        self.index().region().is_some_and(|region| !self.positions.contains(&region))
    }

    /// The key of a row that is laid out as the descriptor.
    pub fn key_of<'r>(&self, row: &'r [Datum]) -> impl Iterator<Item = &'r Datum> {
        self.positions.iter().map(move |at| &row[*at])
    }

    /// The place of each key, whose values have this table's types; `None`: the table's policy refuses such a key.
    ///
    /// # Errors
    /// 38000: the policy that makes shard keys fails.
    pub fn places(&self, catalog: &CatalogSnapshot, keys: &[KeyValues]) -> SqlResult<Vec<Option<Place>>> {
        let index = self.index();
        let region = self.positions.iter().position(|at| Some(*at) == index.region());
        let shard_keys =
            self.shard.as_ref().map(|shard| shard.keys(catalog, &self.types, keys)).transpose()?;

        let place = |(n, key): (usize, &KeyValues)| {
            let mut columns = Vec::new();
            if let Some(shard_keys) = &shard_keys {
                index.key_columns[0].encode(&mut columns, shard_keys[n].as_ref()?);
            }
            let given = &index.given_columns()[usize::from(self.implied.is_some())..];
            for ((column, value), order) in given.iter().zip(&self.leading).zip(&self.orders) {
                match order {
                    Some(order) => column.encode(&mut columns, &order.key(&key[*value]).ok()?),
                    None => column.encode(&mut columns, &key[*value]),
                }
            }
            let bucketing =
                index.bucketing().filter(|_| self.implied.is_some() || !self.leading.is_empty()).cloned();
            Some(Place {
                columns,
                region: region.map(|n| key[n].clone()),
                implied: self.implied.clone(),
                bucketing,
            })
        };
        Ok(keys.iter().enumerate().map(place).collect())
    }

    /// Begins to read, in one domicile, the rows that may have one of the keys.
    ///
    /// # Errors
    /// As `places`.
    pub fn search(
        &self,
        catalog: &CatalogSnapshot,
        domicile: DomicileId,
        keys: &[KeyValues],
    ) -> SqlResult<Search<'_>> {
        let part = self.part(domicile)?;
        let mut starts: Vec<Key> =
            self.places(catalog, keys)?.iter().flatten().filter_map(|p| p.in_part(part)).collect();
        starts.sort_unstable();
        starts.dedup();
        Ok(Search {
            end: self,
            spans: starts.iter().map(|s| Span::prefix(s)).collect(),
            page_rows: PAGE_ROWS_FIRST,
        })
    }

    /// Begins to read all rows of one domicile.
    ///
    /// # Errors
    /// The table has no part there: a bug.
    pub fn search_all(&self, domicile: DomicileId) -> SqlResult<Search<'_>> {
        Ok(Search {
            end: self,
            spans: [Span::prefix(&self.part(domicile)?.prefix)].into(),
            page_rows: PAGE_ROWS_MAX,
        })
    }

    /// Whether rows with this key can lie in a domicile: the key names no other region.
    ///
    /// # Errors
    /// As `search_all`.
    pub fn may_lie_in(&self, domicile: DomicileId, key: &[Datum]) -> SqlResult<bool> {
        let region = self.positions.iter().position(|at| Some(*at) == self.index().region());
        let part = self.part(domicile)?;
        // A key of type `char(n)` is padded.
        Ok(region
            .and_then(|n| key[n].label())
            .is_none_or(|named| Some(named.trim_end()) == part.region.label()))
    }

    fn part(&self, domicile: DomicileId) -> SqlResult<&Part> {
        let part = self
            .index()
            .parts()
            .iter()
            .find(|p| kv::key::domicile_of(&p.prefix).is_ok_and(|d| d == domicile));
        part.ok_or_else(|| {
            SqlError::internal(format!("table {} has no part in domicile {domicile}", self.name()))
        })
    }

    /// Reads entries of `index`, one of this table's.
    ///
    /// # Errors
    /// An entry is corrupt.
    pub fn decode(&self, index: &IndexCodec, entries: &[entries::Entry]) -> SqlResult<Vec<Found>> {
        let primary = self.codec.primary();
        let mut row = vec![Datum::Null; self.codec.columns_len()];
        let mut wanted = vec![false; row.len()];
        primary.row_key().chain(self.positions.iter().copied()).for_each(|at| wanted[at] = true);

        let mut found = Vec::with_capacity(entries.len());
        for (key, value) in entries {
            index.decode(key, value, &wanted, &mut row)?;
            let values = self.key_of(&row).cloned().collect();
            found.push(Found { entry: key.clone(), row: primary.encode_key(&row)?, key: values });
        }
        Ok(found)
    }
}

/// The position of the table's column that a key of an index shows, and the order if it holds sort keys. `None`: an expression.
fn held_in(table: &TableDescriptor, index_id: u32, key: &KeyColumn) -> Option<(usize, Option<Order>)> {
    let Some(computed) = key.position.checked_sub(table.columns.len()) else {
        return Some((key.position, None));
    };
    let key = table.index(index_id)?.columns.iter().filter(|key| key.expression.is_some()).nth(computed)?;
    Some((table.columns.iter().position(|column| column.id == key.declared_column_id())?, key.order()))
}

impl Shard {
    /// `None`: the index has no shard key, or a key does not give all that the module takes.
    fn of(codec: &TableCodec, index_id: u32, value_of: &dyn Fn(usize) -> Option<usize>) -> Option<Shard> {
        let table = codec.descriptor();
        let used = planner::policy::used_by(table.column(table.index(index_id)?.shard_column_id)?)?;
        let input = |name: &String| value_of(table.columns.iter().position(|c| c.name == *name)?);
        Some(Shard { module: used.module, inputs: used.columns.iter().map(input).collect::<Option<_>>()? })
    }

    fn keys(
        &self,
        catalog: &CatalogSnapshot,
        types: &[SqlType],
        keys: &[KeyValues],
    ) -> SqlResult<Vec<Option<Datum>>> {
        let argument = |key: &KeyValues, n: usize| match &key[n] {
            Datum::Text(text) if types[n].id == TypeId::BPCHAR => Datum::text(text.trim_end_matches(' ')),
            value => value.clone(),
        };
        let question = |key| {
            std::iter::once(Datum::Oid(self.module)).chain(self.inputs.iter().map(move |n| argument(key, *n)))
        };
        let questions: Vec<Vec<Datum>> = keys.iter().map(|key| question(key).collect()).collect();
        let questions: Vec<&[Datum]> = questions.iter().map(Vec::as_slice).collect();

        match policy::function(catalog, "policy_shard_key", &questions).expect("policies have this function")
        {
            Ok(shard_keys) => Ok(shard_keys.into_iter().map(Some).collect()),
            Err(DatumError::CheckViolation(_)) if keys.len() == 1 => Ok(vec![None]),
            // The module refuses some key: halving finds which.
            Err(DatumError::CheckViolation(_)) => {
                let (first, second) = keys.split_at(keys.len() / 2);
                Ok([self.keys(catalog, types, first)?, self.keys(catalog, types, second)?].concat())
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// A row that a search has met.
pub struct Found {
    /// Its entry in the index that was read.
    pub entry: Key,
    /// Its entry in the primary index.
    pub row: Key,
    pub key: KeyValues,
}

/// A read under way. It gives all rows that have one of its keys, and others too unless the index has all columns in front.
pub struct Search<'e> {
    end: &'e End,
    spans: VecDeque<Span>,
    page_rows: u64,
}

impl Search<'_> {
    /// The next rows, perhaps none; `None` at the end.
    ///
    /// # Errors
    /// As reads of the transaction.
    pub async fn next(&mut self, txn: &Transaction) -> SqlResult<Option<Vec<Found>>> {
        let spans: Vec<Span> = self.spans.drain(..self.spans.len().min(PAGE_SPANS_MAX)).collect();
        if spans.is_empty() {
            return Ok(None);
        }
        let options =
            ScanOptions { keys_max: self.page_rows, bytes_max: PAGE_BYTES_MAX, ..Default::default() };
        self.page_rows = (self.page_rows * 8).min(PAGE_ROWS_MAX);
        let pages = txn.scan_many(&spans, options).await?;
        for rest in pages.iter().rev().filter_map(|page| page.resume.clone()) {
            self.spans.push_front(rest);
        }

        let (end, index) = (self.end, self.end.index());
        let entries: Vec<_> =
            pages.into_iter().flat_map(|page| page.rows).map(|row| (row.key, row.value)).collect();
        let found = end.decode(index, &entries)?;
        if end.positions.iter().all(|at| index.covers(*at)) {
            return Ok(Some(found));
        }

        let rows = found.iter().map(|found| found.row.clone()).collect();
        let rows = entries::get(txn, rows, &Values::All, None).await?;
        let mut by_row: HashMap<Key, Key> = found.into_iter().map(|found| (found.row, found.entry)).collect();
        let with_entry =
            |whole: Found| Found { entry: by_row.remove(&whole.row).unwrap_or(whole.entry), ..whole };
        Ok(Some(end.decode(end.codec.primary(), &rows)?.into_iter().map(with_entry).collect()))
    }
}
