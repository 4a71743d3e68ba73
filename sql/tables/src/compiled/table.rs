//! A table at one version, ready to read and write: the codecs of its indexes, and its constraints' errors.

use super::eval::{Env, eval};
use super::rewrite::mirror::Mirror;
use super::rewrite::resharding::OtherShape;
use super::row_entries::{Computation, Parts, RowEntries};
use super::stored::OneTable;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::policy::KeyPolicy;
use crate::policy::{WRITTEN, Watch};
use catalog::change_log::OldColumns;
use catalog::descriptor::ElementState;
use catalog::row::IndexCodec;
use catalog::{IndexDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, TypeId, text_format};
use kv::large::UnusedColumns;
use kv::request::ColumnIds;
use kv::{Bytes, DomicileId, Key};
use planner::TableRef;
use planner::bind::{Style, index::shown_key};
use planner::plan::Check;
use planner::policy::{determines_region, settled_region_sql};
use std::sync::Arc;

/// One index of a table.
pub struct IndexEntry {
    pub id: u32,
    pub name: String,
    /// It holds at most one entry for each key, and conditional writes keep it so.
    pub unique: bool,
    pub(super) is_exclusion: bool,
    /// Writers must search it for rows that conflict with theirs (`exclusion`). While another index replaces it, only one of them is.
    pub is_searched: bool,
    /// Its constraint is DEFERRABLE.
    pub(super) may_defer: bool,
    pub state: ElementState,
    pub codec: IndexCodec,
    /// It is the primary index, or the one that replaces it or was replaced: its entries hold whole rows.
    pub holds_rows: bool,
    /// It is unique and being filled: another row's entry may lie where one of this row should.
    pub is_filling: bool,
    /// Another has taken its place and keeps its keys apart: it is kept right for readers at the version before.
    pub is_replaced: bool,
    /// It has a part in each region, and a new key must be absent from the other parts too.
    pub over_regions: bool,
    pub(super) key_policy: Option<Box<KeyPolicy>>,
    /// Each row has exactly one entry.
    pub is_total: bool,
    /// It is unique, but entries of this transaction may wait behind their key (`unsettled`).
    pub is_deferrable: bool,
    computation: Option<Box<Computation>>,
    period: Option<Box<Period>>,
}

/// The column that a temporal key declares WITHOUT OVERLAPS.
struct Period {
    table: Arc<TableDescriptor>,
    position: usize,
}

impl Period {
    fn of(table: &TableRef, index: &IndexDescriptor) -> Option<Box<Period>> {
        let id = index.period_column_id().filter(|_| !index.is_leaving())?;
        let position = table.descriptor.columns.iter().position(|column| column.id == id)?;
        Some(Box::new(Period { table: table.descriptor.clone(), position }))
    }

    /// Refuses an empty range. It overlaps nothing, so two rows could have the same key.
    fn check(&self, row: &[Datum]) -> SqlResult<()> {
        if !matches!(&row[self.position], Datum::Range(range) if range.is_empty()) {
            return Ok(());
        }
        let (column, table) = (&self.table.columns[self.position].name, &self.table.name);
        let text =
            format!("empty WITHOUT OVERLAPS value found in column \"{column}\" in relation \"{table}\"");
        Err(SqlError::new(SqlState::CHECK_VIOLATION, text))
    }
}

impl IndexEntry {
    /// # Errors
    /// The descriptor is malformed.
    pub fn new(table: &TableRef, index: &IndexDescriptor) -> SqlResult<IndexEntry> {
        let d = &table.descriptor;
        let holds_rows = index.id == d.primary.id || d.new_primary.as_ref().is_some_and(|p| p.id == index.id);
        let unique = index.unique && !index.is_searched();
        let is_local = || {
            index.may_repeat_keys && settled_region_sql(d).is_some_and(|sql| determines_region(d, index, sql))
        };
        let over_regions = (unique || holds_rows) && index.is_unique_over_regions() && !is_local();
        Ok(IndexEntry {
            id: index.id,
            name: index.name.clone(),
            unique,
            is_exclusion: index.is_exclusion,
            is_searched: index.is_searched() && index.is_named() && index.replaces == 0,
            may_defer: index.is_deferrable(),
            state: index.element_state(),
            codec: IndexCodec::new(table.id, d, index)?,
            holds_rows,
            is_replaced: index.element_state() == ElementState::WriteOnly
                && !index.is_named()
                && (holds_rows || index.primary_id != 0),
            over_regions,
            key_policy: over_regions.then(|| KeyPolicy::of(d, index)).flatten(),
            is_filling: index.element_state() == ElementState::WriteOnly
                && (unique || holds_rows)
                && index.is_named()
                && !d.is_kept_apart(index),
            is_total: index.is_total(),
            is_deferrable: unique && index.is_deferrable(),
            computation: Computation::of(table, index),
            period: Period::of(table, index),
        })
    }

    /// Whether a reader finds all there is for a complete key at just that key.
    pub fn has_point_keys(&self) -> bool {
        self.unique && !self.is_deferrable
    }

    pub fn is_computed(&self) -> bool {
        self.computation.is_some()
    }

    /// Replaces `out` by the entries of a row, which is laid out as the table's columns.
    ///
    /// # Errors
    /// For the client: an expression fails, a period is empty, a key or the row is too long, or the region is unknown. `out` is empty
    /// then.
    pub fn encode(&self, row: &[Datum], parts: Parts, out: &mut RowEntries) -> SqlResult<()> {
        if let Some(period) = &self.period {
            period.check(row).inspect_err(|_| out.clear())?;
        }
        out.encode(&self.codec, self.computation.as_deref(), row, parts)
    }

    /// As `encode`, as copies.
    pub fn entries(&self, row: &[Datum]) -> SqlResult<Vec<(Key, Bytes)>> {
        let mut entries = RowEntries::default();
        self.encode(row, Parts::Whole, &mut entries)?;
        Ok(entries
            .iter()
            .map(|(key, value)| (Key::copy_from_slice(key), Bytes::copy_from_slice(value)))
            .collect())
    }

    /// The key of a row in an index that is not inverted. `None`: the row does not meet the predicate.
    pub fn key(&self, row: &[Datum]) -> SqlResult<Option<Key>> {
        if !self.is_computed() {
            return Ok(Some(self.codec.encode_key(row)?));
        }
        Ok(self.entries(row)?.pop().map(|(key, _)| key))
    }

    /// Names and values of a key, as messages print them.
    pub fn describe_key(&self, table: &TableRef, key: &Key, ctx: &EvalContext) -> Option<(String, String)> {
        let d = &*table.descriptor;
        let name = |key: &catalog::IndexColumn| match d.column(key.declared_column_id()) {
            Some(column) => column.name.clone(),
            None => shown_key(&OneTable(table), d, key, Style::Pretty),
        };
        let keys = &d.written_indexes().find(|index| index.id == self.id)?.columns;
        let names: Vec<String> = keys.iter().map(name).collect();

        let values = self.codec.declared_values(key)?;
        let shown = values.iter().zip(self.codec.declared_columns()).zip(keys).map(|((value, held), key)| {
            match (key.order(), value) {
                (Some(order), Datum::Bytea(bytes)) => order.text_of(bytes).unwrap_or("...").to_owned(),
                (Some(_), Datum::Array(_)) => "...".to_owned(),
                _ => show(value, held.ty, ctx),
            }
        });
        Some((names.join(", "), shown.collect::<Vec<_>>().join(", ")))
    }

    /// 23505 or 23P01: another row has the key of a written one.
    pub(super) fn taken(&self, table: &TableRef, key: &Key, ctx: &EvalContext) -> SqlError {
        let (code, what) = match self.is_exclusion {
            true => (SqlState::EXCLUSION_VIOLATION, "conflicting key value violates exclusion"),
            false => (SqlState::UNIQUE_VIOLATION, "duplicate key value violates unique"),
        };
        let error =
            SqlError::new(code, format!("{what} constraint \"{}\"", self.name)).with_constraint(&self.name);
        let Some((names, values)) = self.describe_key(table, key, ctx) else { return error };

        of_row(error, key).with_detail(match self.is_exclusion {
            true => format!("Key ({names})=({values}) conflicts with existing key ({names})=({values})."),
            false => format!("Key ({names})=({values}) already exists."),
        })
    }

    /// 23505 or 23P01: it cannot be built, since two stored rows have the same key.
    pub fn duplicated(&self, table: &TableRef, key: Option<&Key>, ctx: &EvalContext) -> SqlError {
        let (code, what) = match self.is_exclusion {
            true => (SqlState::EXCLUSION_VIOLATION, "exclusion constraint"),
            false => (SqlState::UNIQUE_VIOLATION, "unique index"),
        };
        let error = SqlError::new(code, format!("could not create {what} \"{}\"", self.name))
            .with_constraint(&self.name);
        let Some((names, values)) = key.and_then(|key| self.describe_key(table, key, ctx)) else {
            return error;
        };

        error.with_detail(match self.is_exclusion {
            true => format!("Key ({names})=({values}) conflicts with key ({names})=({values})."),
            false => format!("Key ({names})=({values}) is duplicated."),
        })
    }
}

fn holds_new_json_path(value: &Datum) -> bool {
    match value {
        Datum::JsonPath(path) => path.has_new_syntax(),
        Datum::Array(array) if array.element == datum::TypeId::JSONPATH || array.element.is_row() => {
            array.values.iter().any(holds_new_json_path)
        }
        Datum::Record(fields) => fields.iter().any(holds_new_json_path),
        _ => false,
    }
}

/// Release 0.5 cannot read an array of several dimensions, nor 0.7 a long `tid`, nor 0.9 a JSON path of PostgreSQL 18, though they
/// know the column's type.
fn check_shapes(row: &[Datum], ctx: &EvalContext) -> SqlResult<()> {
    let newest_feature = |value: &Datum| match value {
        _ if datum::functions::ctid::holds_long_form(value) => Some(catalog::Feature::LongTids),
        _ if holds_new_json_path(value) => Some(catalog::Feature::Of0_10("this JSON path in a table")),
        Datum::Array(array) if array.is_multidimensional() => Some(catalog::Feature::TimeAndBitTypes),
        _ => None,
    };
    for feature in row.iter().filter_map(newest_feature) {
        if let Some((major, minor)) = ctx.session.as_ref().and_then(|session| session.cluster_version()) {
            catalog::version::ClusterVersion { major, minor }.require(feature)?;
        }
    }
    Ok(())
}

/// See the module. Made once for each plan.
pub struct TableCodec {
    pub table: TableRef,
    /// The primary index first. Those on their way in or out too.
    pub indexes: Vec<IndexEntry>,
    /// Positions of columns that must not be NULL, which writes fill.
    pub not_null: Vec<usize>,
    /// Position of the hidden row id, if that is the key of a primary index.
    pub row_id: Option<usize>,
    watch: Option<Watch>,
    /// `None`: its writes go to no change log.
    pub(super) logged: Option<OldColumns>,
    /// The other shapes of the table to which writes must go, too.
    pub(super) mirrors: Vec<Mirror>,
    /// The same for a reshard.
    pub(super) resharded: Option<Box<OtherShape>>,
}

impl TableCodec {
    /// # Errors
    /// The descriptor is malformed.
    pub fn new(table: &TableRef) -> SqlResult<TableCodec> {
        let d = &table.descriptor;
        let mut indexes =
            d.written_indexes().map(|index| IndexEntry::new(table, index)).collect::<SqlResult<Vec<_>>>()?;
        if let Some(primary) = indexes.first_mut() {
            (primary.unique, primary.state) = (true, ElementState::Public);
            (primary.is_filling, primary.is_replaced) = (false, false);
        }
        let row_id = d.row_id();
        let key_ids: Vec<u32> = d.primary.columns.iter().map(|c| c.column_id).collect();
        let not_null = d
            .columns
            .iter()
            .enumerate()
            .filter(|(_, c)| {
                c.element_state() != ElementState::DeleteOnly
                    && (d.writers_refuse_null(c) || key_ids.contains(&c.id))
                    && !c.is_virtual
                    && Some(c.id) != row_id
            })
            .map(|(at, _)| at)
            .collect();
        let row_id = d.columns.iter().position(|c| Some(c.id) == row_id);
        let watch = Watch::of(table.id, d);
        Ok(TableCodec {
            table: table.clone(),
            indexes,
            not_null,
            row_id,
            watch,
            logged: OldColumns::of(d),
            mirrors: Mirror::chain(table)?,
            resharded: OtherShape::of(table)?.map(Box::new),
        })
    }

    /// For writes that only change the form of stored rows, which may violate a NOT NULL constraint that is NOT VALID.
    pub fn for_stored_rows(table: &TableRef) -> SqlResult<TableCodec> {
        let mut codec = TableCodec::new(table)?.without_log();
        codec.not_null.retain(|at| {
            let column = &table.descriptor.columns[*at];
            column.not_null || !table.descriptor.guards_new_rows(column.id)
        });
        Ok(codec)
    }

    /// Lets a policy that is only watched be asked about a row that a statement has written. Returns at once.
    pub fn show_written(&self, row: &[Datum], ctx: &EvalContext) {
        if let (Some(watch), Some(session)) = (&self.watch, &ctx.session) {
            // Whatever comes of it is no matter of the statement's.
            drop(session.catalog_function(WRITTEN, &watch.arguments(row)));
        }
    }
    pub fn descriptor(&self) -> &TableDescriptor {
        &self.table.descriptor
    }
    pub fn primary(&self) -> &IndexCodec {
        &self.indexes[0].codec
    }
    pub fn index(&self, id: u32) -> Option<&IndexEntry> {
        self.indexes.iter().find(|i| i.id == id)
    }
    /// Position of a column in the descriptor.
    ///
    /// # Errors
    /// The plan is of another version: a bug.
    pub fn position(&self, column_id: u32) -> SqlResult<usize> {
        self.descriptor()
            .columns
            .iter()
            .position(|c| c.id == column_id)
            .ok_or_else(|| SqlError::internal(format!("table {} has no column {column_id}", self.table.id)))
    }
    /// Numbers of the indexes whose keys hold one of these columns.
    pub fn indexes_over(&self, column_ids: &[u32]) -> Vec<usize> {
        let holds = |id: u32| {
            self.descriptor()
                .index(id)
                .is_some_and(|i| i.columns.iter().any(|c| column_ids.contains(&c.column_id)))
        };
        self.indexes.iter().enumerate().filter(|(_, i)| holds(i.id)).map(|(at, _)| at).collect()
    }
    /// # Errors
    /// As `position`.
    pub fn positions(&self, column_ids: &[u32]) -> SqlResult<Vec<usize>> {
        column_ids.iter().map(|id| self.position(*id)).collect()
    }
    /// All columns that the table has now.
    pub fn column_ids(&self) -> ColumnIds {
        let mut ids: Vec<u32> = self.descriptor().columns.iter().map(|c| c.id).collect();
        ids.sort_unstable();
        ColumnIds { ids }
    }
    pub fn columns_len(&self) -> usize {
        self.descriptor().columns.len()
    }

    /// 23505 or 23P01 for the entry at `key` of the index numbered `tag`.
    pub fn unique_violation(&self, tag: u64, key: &Key, ctx: &EvalContext) -> SqlError {
        if let Some((mirror, tag)) = self.mirrors.iter().find_map(|m| Some((m, m.index_of(tag)?))) {
            return mirror.codec().unique_violation(tag, key, ctx);
        }
        let Some(index) = usize::try_from(tag).ok().and_then(|t| self.indexes.get(t)) else {
            return SqlError::internal(format!("a conditional write with unknown tag {tag} failed"));
        };
        self.name_table(index.taken(&self.table, key, ctx))
    }
    /// Checks a new row: `seen` is laid out as the checks want it, `row` as the descriptor.
    ///
    /// # Errors
    /// 23502, 23514.
    pub fn check_row(&self, checks: &[Check], seen: &[Datum], row: &[Datum], env: Env<'_>) -> SqlResult<()> {
        self.check_not_null(row, env.ctx)?;
        check_shapes(row, env.ctx)?;
        for check in checks {
            if let Datum::Bool(false) = eval(&check.condition, seen, env)? {
                return Err(self.check_violation(&check.name, row, env.ctx));
            }
        }
        Ok(())
    }
    /// # Errors
    /// 23502.
    pub fn check_not_null(&self, row: &[Datum], ctx: &EvalContext) -> SqlResult<()> {
        match self.not_null.iter().find(|at| row[**at].is_null()) {
            Some(at) => Err(self.not_null_violation(*at, row, ctx)),
            None => Ok(()),
        }
    }

    fn not_null_violation(&self, position: usize, row: &[Datum], ctx: &EvalContext) -> SqlError {
        let (table, name) = (&self.descriptor().name, &self.descriptor().columns[position].name);
        let text =
            format!("null value in column \"{name}\" of relation \"{table}\" violates not-null constraint");
        let error = SqlError::new(SqlState::NOT_NULL_VIOLATION, text).with_column(name.clone());
        self.name_table(self.show_row(error, row, ctx))
    }

    /// 23514, or 23502 for the NOT NULL constraint of a virtual column.
    pub fn check_violation(&self, name: &str, row: &[Datum], ctx: &EvalContext) -> SqlError {
        if let Some(position) = self.descriptor().position_of_virtual_check(name) {
            return self.not_null_violation(position, row, ctx);
        }
        if catalog::partitioning::is_bound_check(name) {
            let text = format!("new row for relation \"{}\" {OUT_OF_BOUND}", self.descriptor().name);
            return self.name_table(self.show_row(SqlError::new(SqlState::CHECK_VIOLATION, text), row, ctx));
        }
        let error = SqlError::new(
            SqlState::CHECK_VIOLATION,
            format!(
                "new row for relation \"{}\" violates check constraint \"{name}\"",
                self.descriptor().name
            ),
        )
        .with_constraint(name);
        self.name_table(self.show_row(error, row, ctx))
    }
    /// 44000.
    pub(super) fn check_option_violation(&self, view: &str, row: &[Datum], ctx: &EvalContext) -> SqlError {
        let text = format!("new row violates check option for view \"{view}\"");
        self.name_table(self.show_row(SqlError::new(SqlState::WITH_CHECK_OPTION_VIOLATION, text), row, ctx))
    }
    pub(super) fn name_table(&self, error: SqlError) -> SqlError {
        super::stored::of_table(self.descriptor(), error)
    }
    pub(super) fn show_row(&self, error: SqlError, row: &[Datum], ctx: &EvalContext) -> SqlError {
        // A row without a key has no place to live.
        let Ok(key) = self.primary().encode_key(row) else { return error };

        let shown = self.failing_row(row, ctx);
        let values: Vec<&str> = shown.iter().map(|(_, value)| value.as_str()).collect();
        let mut error =
            of_row(error, &key).with_detail(format!("Failing row contains ({}).", values.join(", ")));
        error.0.failing_row = shown;
        error
    }

    fn failing_row(&self, row: &[Datum], ctx: &EvalContext) -> Vec<(String, String)> {
        self.descriptor()
            .columns
            .iter()
            .zip(row)
            .filter(|(c, _)| c.is_public() && !c.hidden)
            .map(|(c, v)| {
                let mut text =
                    if c.is_virtual { "virtual".to_owned() } else { show(v, TypeId(c.type_oid), ctx) };
                if text.chars().count() > SHOWN_CHARS_MAX {
                    text = text.chars().take(SHOWN_CHARS_MAX).chain("...".chars()).collect();
                }
                (c.name.clone(), text)
            })
            .collect()
    }
}

/// The columns that may stay references. The row codec itself uses the key's columns and the values of user-defined types.
pub(super) fn unused_columns(codec: &TableCodec, is_used: impl Fn(usize) -> bool) -> UnusedColumns {
    let used = codec.descriptor().columns.iter().enumerate().filter(|(position, column)| {
        is_used(*position)
            || codec.logs_whole_old_rows()
            || codec.primary().carries(*position, Some(&[]))
            || column.enum_id().is_some()
            || TypeId(column.type_oid).catalog_type().is_some()
    });
    UnusedColumns::all_except(&used.map(|(_, column)| column.id).collect::<Vec<_>>())
}

/// Notes where the row lives whose values an error shows.
pub(super) fn of_row(mut error: SqlError, key: &Key) -> SqlError {
    error.0.domicile = kv::key::domicile_of(key).unwrap_or(DomicileId(0));
    error
}

/// How the message about a row ends that its partition does not take.
pub(super) const OUT_OF_BOUND: &str = "violates partition constraint";

/// Characters of a value that a failing row shows.
const SHOWN_CHARS_MAX: usize = 64;

pub(super) fn show(value: &Datum, ty: TypeId, ctx: &EvalContext) -> String {
    match value {
        Datum::Null => "null".to_owned(),
        _ if datum::value_format::is_reference(value) => "...".to_owned(),
        _ => text_format::output(value, ty, ctx),
    }
}

/// Codecs of the tables of one plan.
#[derive(Default, Clone)]
pub struct Tables(Vec<Arc<TableCodec>>);

impl Tables {
    /// # Errors
    /// The descriptor is malformed.
    pub fn codec(&mut self, table: &TableRef) -> SqlResult<Arc<TableCodec>> {
        let same = |c: &&Arc<TableCodec>| {
            c.table.id == table.id && Arc::ptr_eq(&c.table.descriptor, &table.descriptor)
        };
        if let Some(c) = self.0.iter().find(same) {
            return Ok(c.clone());
        }
        let codec = Arc::new(TableCodec::new(table)?);
        self.0.push(codec.clone());
        Ok(codec)
    }
}
