//! Turns a row of a resharded table into a row of the shape that is not in force (`catalog::reshard`).
//!
//! Both shapes have the same values, so this works alike before and after the switch. Only the shard key is computed.

use super::draft::is_same;
use crate::compiled::table::{IndexEntry, TableCodec};
use crate::error::{SqlError, SqlResult, SqlState};
use crate::policy::{self, PolicyModule};
use catalog::reshard::ShardKey;
use catalog::rewrite::RewriteStage;
use catalog::{PolicyVersion, TableDescriptor};
use datum::Datum;
use planner::TableRef;
use std::sync::{Arc, OnceLock};

type Row = Vec<Datum>;

/// The shape that is not in force.
pub struct OtherShape {
    pub codec: TableCodec,
    stage: RewriteStage,
    /// The numbers within `codec` of the indexes that the shape in force does not share.
    own_indexes: Vec<usize>,
    /// For each of its columns, the position in the shape in force. `None`: the shard key.
    sources: Vec<Option<usize>>,
    key: Option<KeyCall>,
}

/// The call of a module that gives the other shape's shard key.
struct KeyCall {
    module_id: u32,
    module_name: String,
    version: PolicyVersion,
    /// Found at the first call: those who only read the table need not have it.
    module: OnceLock<Arc<PolicyModule>>,
    /// Positions in the shape in force, each with whether the column is padded.
    inputs: Vec<(usize, bool)>,
}

fn malformed(table: &TableDescriptor) -> SqlError {
    SqlError::internal(format!("the two shapes of table \"{}\" do not fit each other", table.name))
}

impl KeyCall {
    /// `None`: the other shape has no module.
    fn new(own: &TableDescriptor, other: &TableDescriptor, key: &ShardKey) -> SqlResult<Option<KeyCall>> {
        let Some(column) = other.column(other.primary.policy_column_id()) else { return Ok(None) };
        let (used, version) =
            planner::policy::used_by(column).zip(key.version.clone()).ok_or_else(|| malformed(own))?;

        let input = |name: &String| {
            let at = own.columns.iter().position(|column| column.name == *name)?;
            Some((at, planner::policy::is_padded(&own.columns[at])))
        };
        let inputs = used.columns.iter().map(input).collect::<Option<_>>().ok_or_else(|| malformed(own))?;
        let (module_name, module) = (key.module_name.clone(), OnceLock::new());
        Ok(Some(KeyCall { module_id: used.module, module_name, version, module, inputs }))
    }

    fn keys(&self, rows: &[&[Datum]]) -> SqlResult<Vec<Datum>> {
        let module = match self.module.get() {
            Some(module) => module,
            None => {
                let found = policy::shard_key_module(&self.module_name, &self.version)?;
                self.module.get_or_init(|| found)
            }
        };

        let mut values = Vec::with_capacity(rows.len() * (1 + self.inputs.len()));
        for row in rows {
            values.push(Datum::Oid(self.module_id));
            values.extend(self.inputs.iter().map(|(at, is_padded)| match &row[*at] {
                Datum::Text(text) if *is_padded => Datum::text(text.trim_end_matches(' ')),
                value => value.clone(),
            }));
        }
        let questions: Vec<&[Datum]> = values.chunks_exact(1 + self.inputs.len()).collect();
        Ok(policy::keys_by(module, &questions)?)
    }
}

impl OtherShape {
    /// `None`: the table is not being resharded, or its writers ignore the new shape so far.
    ///
    /// # Errors
    /// The descriptor is malformed.
    pub fn of(table: &TableRef) -> SqlResult<Option<OtherShape>> {
        let own = &*table.descriptor;
        let (Some(reshard), Some(stage)) = (own.reshard(), own.rewrite_stage()) else { return Ok(None) };
        if stage < RewriteStage::DeleteOnly {
            return Ok(None);
        }

        let other = own.in_other_shape().ok_or_else(|| malformed(own))?;
        let key = KeyCall::new(own, &other, reshard.other_key())?;
        let mut sources = Vec::with_capacity(other.columns.len());
        for column in &other.columns {
            let source = own.columns.iter().position(|own| own.id == column.id);
            let is_key = column.id == other.primary.policy_column_id();
            sources.push(if is_key { None } else { Some(source.ok_or_else(|| malformed(own))?) });
        }

        let codec = TableCodec::new(&TableRef { descriptor: Arc::new(other), ..*table })?;
        let own_indexes =
            (0..codec.indexes.len()).filter(|at| own.index(codec.indexes[*at].id).is_none()).collect();
        Ok(Some(OtherShape { codec, stage, own_indexes, sources, key }))
    }

    /// Those that only this shape has, the primary one first.
    pub fn indexes(&self) -> impl Iterator<Item = &IndexEntry> {
        self.own_indexes.iter().map(|at| &self.codec.indexes[*at])
    }

    /// Converts rows of the shape in force. The module is asked about all of them at once.
    ///
    /// # Errors
    /// 23514: it refuses a row. 38000: it has no answer.
    pub fn convert(&self, rows: &[&[Datum]]) -> SqlResult<Vec<Row>> {
        let keys = match &self.key {
            Some(call) if !rows.is_empty() => call.keys(rows)?,
            _ => vec![Datum::Null; rows.len()],
        };
        Ok(rows.iter().zip(&keys).map(|(row, key)| self.arrange(row, key)).collect())
    }

    fn arrange(&self, row: &[Datum], key: &Datum) -> Row {
        self.sources.iter().map(|source| source.map_or(key, |at| &row[at]).clone()).collect()
    }

    /// The row that a write takes out of this shape, and the one that it puts in.
    ///
    /// # Errors
    /// As `convert`.
    pub(in crate::compiled) fn convert_write(
        &self,
        old: Option<&[Datum]>,
        new: Option<&[Datum]>,
    ) -> SqlResult<(Option<Row>, Option<Row>)> {
        let new = new.filter(|_| self.stage > RewriteStage::DeleteOnly);
        let Some(call) = &self.key else {
            let arrange = |row: &[Datum]| self.arrange(row, &Datum::Null);
            return Ok((old.map(arrange), new.map(arrange)));
        };

        let key_of = |row: &[Datum]| call.keys(&[row]).map(|mut keys| keys.pop());
        let new_key = new.map(key_of).transpose()?.flatten();
        let old_key = match (old, new) {
            (None, _) => None,
            (Some(old), Some(new)) if call.inputs.iter().all(|(at, _)| is_same(&old[*at], &new[*at])) => {
                new_key.clone()
            }
            (Some(old), _) => match key_of(old) {
                // A row that the module refuses has no entries, and its owner must be able to mend or delete it.
                Err(error) if error.code() == SqlState::CHECK_VIOLATION => None,
                key => key?,
            },
        };

        let arrange = |(row, key): (&[Datum], Datum)| self.arrange(row, &key);
        Ok((old.zip(old_key).map(arrange), new.zip(new_key).map(arrange)))
    }
}
