//! The ways to cut the rows of a subtree into slices, and how a scan is narrowed to one slice.
//!
//! Every row lies in exactly one slice. Borders of ranges only suggest where to cut, so stale ones cost time and change no result.

use crate::eval::{Env, computed_regions, eval_in};
use crate::plan::{ColumnConstraint, IndexSpan, Scan};
use crate::policy;
use crate::scalar::Scalar;
use catalog::row::bucket::bucket_at;
use datum::{Datum, TypeId};
use kv::{DomicileId, Span, StoreId, key};

/// Slices of one cut by keys. Beyond so many ranges, a slice has several.
const KEY_SLICES_MAX: usize = 32;
/// Fragments that share the rows of a shuffle.
const PARTITIONS_MIN: usize = 2;
pub(crate) const PARTITIONS_MAX: usize = 8;
/// Types whose values read back from a key as they were.
#[rustfmt::skip]
const CUT_TYPES: [TypeId; 10] = [
    TypeId::INT2, TypeId::INT4, TypeId::INT8, TypeId::TEXT, TypeId::VARCHAR, TypeId::BYTEA, TypeId::UUID, TypeId::DATE,
    TypeId::TIMESTAMP, TypeId::TIMESTAMPTZ,
];

/// Where fragments run.
#[derive(Clone, Debug, PartialEq)]
pub struct Home {
    /// Empty in a database without regions.
    pub region: String,
    /// One that is at home there.
    pub domicile: DomicileId,
}

#[derive(Clone, Debug)]
pub enum Cut {
    /// One slice.
    Whole(Home),
    /// By the region column of REGIONAL BY ROW tables.
    Regions(Vec<Home>),
    /// By what primary keys begin with: their bucket, shard key or first column.
    Keys(Home, KeyCut),
    /// By the hash of the keys of a shuffle.
    Hash(Home),
}

#[derive(Clone, Debug)]
pub struct KeyCut {
    /// The table whose ranges give the borders, and its primary index.
    pub table: String,
    pub span: Span,
    ty: TypeId,
    /// The module that makes a shard key, and the types that it is asked about.
    shard: Option<(u32, Vec<u32>)>,
    /// How many buckets there are, and the types that are hashed. Borders are then numbers of buckets.
    buckets: Option<(u16, Vec<u32>)>,
}

/// What one fragment runs over, and where.
#[derive(Clone, Debug)]
pub struct Slice {
    pub home: Home,
    /// The cell that is asked first; 0: any.
    pub store: StoreId,
    pub share: Share,
}

#[derive(Clone, Debug)]
pub enum Share {
    All,
    /// The rows of the slice's home.
    Region,
    /// From `low` on, and below `high`.
    Keys {
        low: Option<Datum>,
        high: Option<Datum>,
    },
    Partition(usize),
}

impl Slice {
    pub fn whole(home: Home) -> Slice {
        Slice { home, store: StoreId(0), share: Share::All }
    }
}

impl Cut {
    pub fn homes(&self) -> &[Home] {
        match self {
            Cut::Regions(homes) => homes,
            Cut::Whole(home) | Cut::Keys(home, _) | Cut::Hash(home) => std::slice::from_ref(home),
        }
    }

    /// Whether all slices run in this region.
    pub(super) fn is_within(&self, region: &str) -> bool {
        self.homes().iter().all(|home| home.region == region)
    }

    /// Whether rows with equal keys lie in the same slice under both.
    pub(super) fn is_like(&self, other: &Cut) -> bool {
        match (self, other) {
            (Cut::Regions(_), Cut::Regions(_)) => true,
            (Cut::Whole(a), Cut::Whole(b)) | (Cut::Hash(a), Cut::Hash(b)) => a.region == b.region,
            (Cut::Keys(a, of_a), Cut::Keys(b, of_b)) => {
                a.region == b.region
                    && (of_a.ty, &of_a.shard, &of_a.buckets) == (of_b.ty, &of_b.shard, &of_b.buckets)
            }
            _ => false,
        }
    }

    /// `ranges`: those of a `KeyCut`'s span, with their leaseholders. `cells`: those at the home of a shuffle.
    pub fn slices(&self, ranges: &[(Span, StoreId)], cells: &[StoreId]) -> Vec<Slice> {
        match self {
            Cut::Whole(home) => vec![Slice::whole(home.clone())],
            Cut::Regions(homes) => homes
                .iter()
                .map(|home| Slice { share: Share::Region, ..Slice::whole(home.clone()) })
                .collect(),
            Cut::Keys(home, cut) => cut.slices(home, ranges),
            Cut::Hash(home) => {
                let slice = |number: usize| Slice {
                    home: home.clone(),
                    store: cells.get(number).copied().unwrap_or(StoreId(0)),
                    share: Share::Partition(number),
                };
                (0..cells.len().clamp(PARTITIONS_MIN, PARTITIONS_MAX)).map(slice).collect()
            }
        }
    }
}

impl KeyCut {
    /// With the ids of the columns that decide the slice of a row. `None`: the scan cannot be narrowed.
    pub(super) fn of(scan: &Scan, domicile: DomicileId) -> Option<(KeyCut, Vec<u32>)> {
        if !scan.others.is_empty() {
            return None;
        }
        let table = &scan.table.descriptor;
        let span = key::index_span(domicile, scan.table.id, scan.index_id);
        if let Some(buckets) = table.primary.buckets.filter(|_| scan.index_id == table.primary.id) {
            let hashed = table.primary.key_columns().take(buckets.columns as usize);
            let hashed: Vec<u32> = hashed.map(|key| key.column_id).collect();
            let types = hashed.iter().map(|id| Some(table.column(*id)?.type_oid)).collect::<Option<_>>()?;
            let buckets = Some((u16::try_from(buckets.count).ok()?, types));
            return Some((
                KeyCut { table: table.name.clone(), span, ty: TypeId::INT4, shard: None, buckets },
                hashed,
            ));
        }

        let first = table.primary.key_columns().next().filter(|first| !first.descending)?;
        let column = table.column(first.column_id)?;
        let ty = TypeId(column.type_oid);

        let can_narrow = |span: &IndexSpan| {
            use ColumnConstraint::{All, Equal, In, Range};
            matches!(span.columns.first(), None | Some(Equal(_) | In(_) | Range { .. } | All(_)))
        };
        if scan.index_id != table.primary.id || !CUT_TYPES.contains(&ty) || !scan.spans.iter().all(can_narrow)
        {
            return None;
        }

        let (mut shard, mut deciding) = (None, vec![column.id]);
        if table.primary.shard_column_id != 0
            && let Some(used) = policy::used_by(column)
        {
            let sources = used.columns.iter().map(|name| table.column_by_name(name));
            let sources = sources.collect::<Option<Vec<_>>>()?;
            shard = Some((used.module, sources.iter().map(|source| source.type_oid).collect()));
            deciding = sources.iter().map(|source| source.id).collect();
        }
        Some((KeyCut { table: table.name.clone(), span, ty, shard, buckets: None }, deciding))
    }

    fn slices(&self, home: &Home, ranges: &[(Span, StoreId)]) -> Vec<Slice> {
        let slice = |store, low, high| Slice { home: home.clone(), store, share: Share::Keys { low, high } };
        let (mut slices, mut low) = (Vec::new(), None::<Datum>);
        let mut store = ranges.first().map_or(StoreId(0), |(_, store)| *store);

        for (range, holder) in ranges.iter().step_by(ranges.len().div_ceil(KEY_SLICES_MAX).max(1)).skip(1) {
            let Some(border) = self.border(&range.start) else { continue };

            // The rows of one value may fill several ranges.
            if !border.is_null() && low.as_ref().is_none_or(|low| self.is_below(low, &border)) {
                slices.push(slice(store, low.replace(border.clone()), Some(border)));
                store = *holder;
            }
        }
        slices.push(slice(store, low, None));
        slices
    }

    fn border(&self, start: &[u8]) -> Option<Datum> {
        match self.buckets {
            Some(_) => bucket_at(start).map(|bucket| Datum::Int4(bucket.into())),
            None => datum::key::decode(self.ty, &mut start.get(key::INDEX_PREFIX_LEN..)?).ok(),
        }
    }

    fn is_below(&self, a: &Datum, b: &Datum) -> bool {
        let encoded = |value: &Datum| {
            let mut out = Vec::new();
            datum::key::encode(&mut out, self.ty, value);
            out
        };
        encoded(a) < encoded(b)
    }

    /// Narrows a span to the keys from `low` on and below `high`. `None`: it has a bound that is no constant.
    pub(super) fn narrow(
        &self,
        span: &mut IndexSpan,
        low: Option<&Datum>,
        high: Option<&Datum>,
    ) -> Option<()> {
        if let Some((count, _)) = self.buckets {
            let bucket = |border: &Datum| u16::try_from(border.as_i64()?).ok();
            span.buckets = Some(low.map_or(Some(0), bucket)?..high.map_or(Some(count), bucket)?);
            return Some(());
        }

        if span.columns.is_empty() {
            span.columns.push(ColumnConstraint::Range { low: None, high: None });
        }
        let first = match &mut span.columns[0] {
            ColumnConstraint::All(parts) => {
                parts.push(ColumnConstraint::Range { low: None, high: None });
                parts.last_mut()?
            }
            first => first,
        };
        let values = first.scalars().into_iter().map(|value| value.as_const().cloned());
        let values = values.collect::<Option<Vec<Datum>>>()?;
        let constant = |value: &Datum| Scalar::constant(value.clone(), self.ty);

        let ColumnConstraint::Range { low: from, high: to } = first else {
            let is_inside = |value: &&Datum| {
                low.is_none_or(|low| !self.is_below(value, low))
                    && high.is_none_or(|high| self.is_below(value, high))
            };
            *first = ColumnConstraint::In(values.iter().filter(is_inside).map(constant).collect());
            return Some(());
        };

        // A bound that is NULL admits no row.
        if values.iter().any(Datum::is_null) {
            return Some(());
        }
        let value = |bound: &Option<(Scalar, bool)>| bound.as_ref()?.0.as_const().cloned();
        if let Some(low) = low.filter(|low| value(from).is_none_or(|from| self.is_below(&from, low))) {
            *from = Some((constant(low), true));
        }
        if let Some(high) = high.filter(|high| value(to).is_none_or(|to| !self.is_below(&to, high))) {
            *to = Some((constant(high), false));
        }
        Some(())
    }
}

/// Whether a span reads in a region. `None`: its condition fails.
pub(super) fn reads_in(span: &IndexSpan, region: &str, env: &Env<'_>) -> Option<bool> {
    let regions = match &span.region {
        None => return Some(true),
        Some(constraint) if constraint.is_range() => return None,
        Some(ColumnConstraint::InArray(array)) => match eval_in(array, &[], env).ok()? {
            Datum::Array(array) => array.values.to_vec(),
            _ => Vec::new(),
        },
        Some(constraint) if span.is_computed => {
            let values: Vec<Scalar> = constraint.scalars().into_iter().cloned().collect();
            let Some(regions) = computed_regions(&values, env) else { return Some(true) };
            regions
        }
        Some(constraint) => constraint
            .scalars()
            .into_iter()
            .map(|value| eval_in(value, &[], env).ok())
            .collect::<Option<_>>()?,
    };
    Some(regions.iter().any(|value| value.label() == Some(region)))
}

/// `None`: as `reads_in`.
pub(super) fn narrow_to_region(span: &mut IndexSpan, region: &str, env: &Env<'_>) -> Option<()> {
    let only = ColumnConstraint::Equal(Scalar::constant(Datum::text(region), TypeId::TEXT));
    span.region = Some(if reads_in(span, region, env)? { only } else { ColumnConstraint::IsNull });
    span.is_computed = false;
    Some(())
}
