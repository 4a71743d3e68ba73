//! How the entries of one index follow their table: with another prefix, or read and written anew if they hold ids or names of regions.

use super::derived::{Generator, renames_text_regions};
use super::values::{Values, has_ids};
use catalog::row::IndexCodec;
use catalog::{IndexDescriptor, TableDescriptor};
use datum::{Datum, TypeId};
use kv::key::INDEX_PREFIX_LEN;
use kv::{Bytes, Key};
use std::sync::Arc;
use tables::error::SqlResult;

/// A table's id with its descriptor.
pub type Table<'t> = (u32, &'t TableDescriptor);

/// The entries that one index has in one domicile.
pub struct PartMove {
    /// `/ domicile / table / index`, the new one.
    prefix: Vec<u8>,
    recoder: Option<Arc<Recoder>>,
    /// Its position among the parts of the index.
    part: usize,
}

struct Recoder {
    old: IndexCodec,
    new: IndexCodec,
    values: Arc<Values>,
    /// All true: one for each column, and then for each computed key.
    wanted: Vec<bool>,
    /// The positions and old types of the values with ids.
    changing: Vec<(usize, TypeId)>,
    generator: Option<Generator>,
}

/// The moves of an index's parts, each with its old prefix.
pub fn moves(
    (old_id, old): Table<'_>,
    (new_id, new): Table<'_>,
    [old_index, new_index]: [&IndexDescriptor; 2],
    values: &Arc<Values>,
    generator: Option<Generator>,
) -> SqlResult<Vec<(Vec<u8>, PartMove)>> {
    let (from, to) = (IndexCodec::new(old_id, old, old_index)?, IndexCodec::new(new_id, new, new_index)?);
    let prefixes: Vec<_> = from
        .parts()
        .iter()
        .zip(to.parts())
        .map(|(old, new)| (old.prefix.clone(), new.prefix.clone()))
        .collect();

    let stored = old.columns.iter().map(|column| TypeId(column.type_oid)).enumerate();
    let computed = from.key_columns.iter().filter(|key| key.position >= old.columns.len());
    let mut changing: Vec<(usize, TypeId)> =
        stored.chain(computed.map(|key| (key.position, key.ty))).collect();
    let width = changing.iter().map(|(position, _)| position + 1).fold(from.width(), usize::max);
    changing.retain(|(position, ty)| has_ids(*ty) && from.covers(*position));
    changing.sort_by_key(|(position, _)| *position);
    changing.dedup();

    let is_recoded = !changing.is_empty() || generator.is_some() || renames_text_regions(old, new);
    let recoder = is_recoded.then(|| {
        Arc::new(Recoder {
            old: from,
            new: to,
            values: values.clone(),
            wanted: vec![true; width],
            changing,
            generator,
        })
    });

    let parts = prefixes.into_iter().enumerate();
    Ok(parts
        .map(|(part, (old, prefix))| (old, PartMove { prefix, recoder: recoder.clone(), part }))
        .collect())
}

impl PartMove {
    /// `key` begins with the old prefix.
    pub fn entry(&self, key: &[u8], value: &Bytes) -> SqlResult<(Key, Bytes)> {
        let Some(recoder) = &self.recoder else {
            return Ok(([&self.prefix[..], &key[INDEX_PREFIX_LEN..]].concat().into(), value.clone()));
        };

        let mut row = vec![Datum::Null; recoder.wanted.len()];
        recoder.old.decode(key, value, &recoder.wanted, &mut row)?;
        for (position, ty) in &recoder.changing {
            recoder.values.translate(*ty, &mut row[*position])?;
        }
        if let Some(position) = recoder.new.region() {
            row[position] = recoder.new.parts()[self.part].region.clone();
        }
        if let Some(generator) = &recoder.generator {
            generator.apply(&mut row)?;
        }
        Ok((recoder.new.encode_key(&row)?, recoder.new.encode_value(&row)))
    }
}
