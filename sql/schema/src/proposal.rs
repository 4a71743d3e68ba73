//! Reads from a dry run what a statement would change about where rows lie. The control plane makes a plan of that.
//!
//! ```text
//! a database has changed        the rows of its domiciles; what its policies want elsewhere now
//! a table has a new primary     all its rows are copied
//! it gets a residency policy    the rows that the policy wants elsewhere are
//! its wishes have changed       their spans
//! ```

use crate::editor::Editor;
use crate::inspect::{Inspector, Measure, Measures};
use crate::options::{DomicileMaker, Premises};
use crate::transaction::SchemaTransaction;
use async_trait::async_trait;
use catalog::descriptor::VoterWish;
use catalog::moves::{Copying, Proposal, RangeCounts, Risk, RiskKind, SpanWish, counted};
use catalog::wishes::WishRow;
use catalog::{ColumnDescriptor, DatabaseDescriptor, IndexDescriptor, TableDescriptor};
use kv::{DomicileDescriptor, DomicileId, Span, key};
use planner::parse::ddl::{AlterTable, Ddl};
use planner::policy::{Purpose, Use, used_by, uses};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

/// Far above the id of any domicile.
const PRETENDED_ID_FIRST: u32 = 0xFFFF_0000;
/// What an entry takes besides its key and value: in a block on its way, and as a stored version.
const BLOCK_ENTRY_BYTES: u64 = 3;
const VERSION_BYTES: u64 = 12;

/// Whether a statement says where rows lie.
pub fn may_move(ddl: &Ddl) -> bool {
    let moves = |action: &AlterTable| {
        use AlterTable::{CellClass, Copies, Distribute, SetLocality, SetResidency};
        matches!(action, SetLocality(_) | SetResidency { .. } | Distribute(_) | CellClass(_) | Copies(_))
    };
    match ddl {
        Ddl::AlterRegions { .. } | Ddl::Reshard(_) => true,
        Ddl::AlterTable { actions, .. } => actions.iter().any(moves),
        Ddl::AlterIndex { actions, .. } => actions.iter().any(|action| action.is_wish()),
        _ => false,
    }
}

/// `None`: the statement is wrong, whatever the policies and the cells are.
pub fn refused(error: &SqlError) -> Option<Proposal> {
    let codes = [
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        SqlState::INVALID_DATABASE_DEFINITION,
        SqlState::INVALID_TABLE_DEFINITION,
        SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
        SqlState::DISK_FULL,
    ];
    let hint = error.0.hint.iter().map(|hint| format!(". {hint}")).collect::<String>();
    codes
        .contains(&error.code())
        .then(|| Proposal { refusals: vec![format!("{}{hint}", error.0.message)], ..Default::default() })
}

/// Gives ids to new domiciles, and makes none.
pub struct Pretence<'a> {
    real: &'a dyn DomicileMaker,
    next_id: AtomicU32,
}

impl<'a> Pretence<'a> {
    pub fn over(real: &'a dyn DomicileMaker) -> Pretence<'a> {
        Pretence { real, next_id: AtomicU32::new(PRETENDED_ID_FIRST) }
    }
}

#[async_trait]
impl DomicileMaker for Pretence<'_> {
    async fn make(&self, _: DomicileDescriptor) -> SqlResult<DomicileId> {
        Ok(DomicileId(self.next_id.fetch_add(1, Ordering::Relaxed)))
    }

    async fn check_cells(&self, wanted: &DomicileDescriptor) -> SqlResult<()> {
        self.real.check_cells(wanted).await
    }

    async fn premises(&self) -> SqlResult<Premises> {
        self.real.premises().await
    }

    async fn announce_restriction(&self, _domiciles: &[DomicileId]) -> bool {
        true
    }

    async fn count_settled(&self, domicile: DomicileId) -> SqlResult<RangeCounts> {
        self.real.count_settled(domicile).await
    }

    async fn is_catalog_growing(&self) -> SqlResult<bool> {
        self.real.is_catalog_growing().await
    }

    async fn is_at_home(&self, domicile: DomicileId) -> SqlResult<bool> {
        self.real.is_at_home(domicile).await
    }

    async fn missing_regions(&self, among: &[String]) -> Vec<String> {
        self.real.missing_regions(among).await
    }
}

/// `edit` is at the end of a dry run that began with `schema`.
///
/// # Errors
/// Rows cannot be read, or a policy has no answer.
pub async fn of(edit: &Editor<'_>, schema: &SchemaTransaction) -> SqlResult<Proposal> {
    let (old, new, mut proposal) = (&edit.session.catalog.snapshot, edit.snapshot(), Proposal::default());
    for id in edit.touched.iter().copied() {
        if let Some(database) = new.database_by_id(id) {
            let (voters, database) =
                (edit.desk.domiciles.premises().await?.voters, database.with_settled_regions());
            proposal
                .domiciles
                .extend(database.homes().into_iter().map(|home| database.domicile(home, voters)));
            continue;
        }

        let tables = old.table(id).zip(new.table(id)).filter(|_| !schema.has_made(id));
        let Some((before, after)) = tables.map(|(before, after)| (before.descriptor, after.descriptor))
        else {
            continue;
        };
        let Some(database) = new.database_by_id(after.database_id).filter(|_| !after.is_partitioned()) else {
            continue;
        };
        let change = TableChange {
            edit,
            catalog: SessionCatalog { database_id: after.database_id, ..(*edit.session.catalog).clone() },
            id,
            before: &before,
            after: &after,
            database: database.with_settled_regions(),
        };
        change.add_rows(&mut proposal).await?;
        change.add_wishes(&mut proposal).await?;
    }
    Ok(proposal)
}

struct TableChange<'a> {
    edit: &'a Editor<'a>,
    /// The session's, in the table's database.
    catalog: SessionCatalog,
    id: u32,
    before: &'a TableDescriptor,
    after: &'a TableDescriptor,
    database: DatabaseDescriptor,
}

impl TableChange<'_> {
    /// The one that the statement has made.
    fn new_primary(&self) -> Option<&IndexDescriptor> {
        let had = |index: &IndexDescriptor| {
            self.before.all_indexes().chain(self.before.other_indexes()).any(|old| old.id == index.id)
        };
        let mut primaries =
            self.after.shapes().map(|shape| &shape.primary).chain(self.after.new_primary.as_deref());
        primaries.find(|index| !had(index))
    }

    /// The residency policy that is to be asked about the stored rows.
    fn policy(&self) -> Option<Use> {
        let coming = self.after.residency_change.as_ref().filter(|_| self.before.residency_change.is_none());
        if let Some(generated_sql) = coming.and_then(|change| change.generated_sql.clone()) {
            return used_by(&ColumnDescriptor { generated_sql: Some(generated_sql), ..Default::default() });
        }
        let has_other_regions = self.before.primary.partitions != self.after.primary.partitions;
        uses(self.after)
            .map(|(_, used)| used)
            .find(|used| used.purpose == Purpose::Region && has_other_regions)
    }

    /// Whether the new shape of a reshard keeps an index of the old one.
    fn is_shared(&self, index: &IndexDescriptor) -> bool {
        let is_new =
            |shape: &&TableDescriptor| self.new_primary().is_some_and(|new| new.id == shape.primary.id);
        self.after
            .shapes()
            .find(is_new)
            .is_some_and(|shape| shape.indexes.iter().any(|own| own.id == index.id))
    }

    /// The primary one comes first.
    fn measured_indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        std::iter::once(&self.before.primary).chain(&self.before.indexes)
    }

    /// Each of these with its bytes, if an entry takes `overhead` more.
    fn sizes<'s>(
        &'s self,
        measures: &'s Measures,
        overhead: u64,
    ) -> impl Iterator<Item = (&'s IndexDescriptor, u64)> {
        let bytes = measures
            .bytes
            .iter()
            .zip(&measures.entries)
            .map(move |(bytes, entries)| bytes + entries * overhead);
        self.measured_indexes().zip(bytes)
    }

    async fn measure(&self, domicile: DomicileId, order: Measure) -> SqlResult<Measures> {
        let order = Measure { index_ids: self.measured_indexes().map(|index| index.id).collect(), ..order };
        Inspector { db: self.edit.db, catalog: &self.catalog }.measure(self.id, domicile, order).await
    }

    /// What says in which region a row lives. It names no column if the rows stay in their part, or all go to one.
    fn question(&self, policy: Option<&Use>) -> Measure {
        let old = &self.before.primary;
        let by_column = self.new_primary().filter(|new| !new.partitions.is_empty());
        let by_column =
            by_column.filter(|new| old.partitions.is_empty() || old.region_column_id != new.region_column_id);
        let column_ids: Vec<u32> = match policy {
            Some(used) => {
                used.columns.iter().filter_map(|name| Some(self.after.column_by_name(name)?.id)).collect()
            }
            None => by_column
                .and_then(|new| Some(self.before.column(new.region_column_id)?.id))
                .into_iter()
                .collect(),
        };
        let database = (!column_ids.is_empty()).then(|| Box::new(self.database.clone()));
        Measure {
            index_ids: Vec::new(),
            column_ids,
            module_id: policy.map_or(0, |used| used.module),
            database,
        }
    }

    /// Where the rows of a domicile go unless a column or a policy says.
    fn usual_target(&self, from: DomicileId) -> DomicileId {
        let Some(new) = self.new_primary() else { return from };
        if new.partitions.is_empty() {
            return DomicileId(new.domicile_id);
        }
        let region = self.database.region_of(from).unwrap_or(&self.database.primary_region);
        self.database.region(region).map_or(from, |region| DomicileId(region.domicile_id))
    }

    async fn add_rows(&self, proposal: &mut Proposal) -> SqlResult<()> {
        let (name, policy, is_rewritten) = (&self.after.name, self.policy(), self.new_primary().is_some());
        for part in &self.before.primary.partitions {
            if self.database.region(&part.region).is_none() {
                let rows = self
                    .measure(DomicileId(part.domicile_id), Measure::default())
                    .await?
                    .entries
                    .first()
                    .copied();
                let refusal = |rows| {
                    format!("region \"{}\" still has {} of \"{name}\"", part.region, counted(rows, "row"))
                };
                proposal.refusals.extend(rows.filter(|rows| *rows > 0).map(refusal));
            }
        }
        if !is_rewritten && policy.is_none() {
            return Ok(());
        }

        let mut refused = 0;
        for from in self.before.primary.domiciles() {
            let measures = self.measure(from, self.question(policy.as_ref())).await?;
            let rows = measures.entries.first().copied().unwrap_or(0);
            let copied = self.sizes(&measures, BLOCK_ENTRY_BYTES).filter(|(index, _)| !self.is_shared(index));
            let bytes: u64 = copied.map(|(_, bytes)| bytes).sum();

            let home_of = |(region, count): (&String, &u64)| {
                Some((DomicileId(self.database.region(region)?.domicile_id), *count))
            };
            let mut shares: BTreeMap<DomicileId, u64> = measures.placed.iter().filter_map(home_of).collect();
            if shares.is_empty() && measures.refused == 0 {
                shares.insert(self.usual_target(from), 1);
            }
            let sampled = shares.values().sum::<u64>() + measures.refused;
            let part = |whole: u64, count: u64| {
                (u128::from(whole) * u128::from(count)).div_ceil(sampled.into()) as u64
            };

            refused += part(rows, measures.refused);
            for (to, count) in shares.into_iter().filter(|(to, _)| rows > 0 && (is_rewritten || *to != from))
            {
                let (rows, bytes) = (part(rows, count), part(bytes, count));
                proposal.copyings.push(Copying {
                    table_id: self.id,
                    table: name.clone(),
                    from,
                    to,
                    rows,
                    bytes,
                });
            }
        }

        if refused > 0 {
            let rows = counted(refused, "row");
            proposal.refusals.push(
                match policy.and_then(|used| self.edit.snapshot().policy_module(used.module)) {
                    Some(module) => format!(
                        "policy {} has no place for about {rows} of \"{name}\"",
                        module.descriptor.name
                    ),
                    None => format!("the database has no region for about {rows} of \"{name}\""),
                },
            );
        }
        if is_rewritten && proposal.copyings.iter().any(|copying| copying.table_id == self.id) {
            let text = format!("\"{name}\" is stored and written twice until the change ends");
            proposal.risks.insert(Risk { kind: RiskKind::DoubleWrites, text });
        }
        Ok(())
    }

    async fn add_wishes(&self, proposal: &mut Proposal) -> SqlResult<()> {
        if self.new_primary().is_some() {
            // The rows are copied to where the wishes say.
            return Ok(());
        }
        let [old, new] = [self.before, self.after]
            .map(|table| WishRow::of(self.id, table).map(|row| row.voter_spans()).unwrap_or_default());
        let ended = old.iter().filter(|(span, _)| !new.iter().any(|(other, _)| other.overlaps(span)));
        let begun = new
            .iter()
            .filter(|(span, wish)| !old.iter().any(|(other, had)| other.contains_span(span) && had == wish));
        let changed: Vec<(Span, VoterWish)> =
            ended.map(|(span, _)| (span.clone(), VoterWish::default())).chain(begun.cloned()).collect();

        for domicile in self.before.domiciles() {
            let here: Vec<_> =
                changed.iter().filter(|(span, _)| key::domicile_of(&span.start) == Ok(domicile)).collect();
            if here.is_empty() {
                continue;
            }

            let measures = self.measure(domicile, Measure::default()).await?;
            for (span, wish) in here {
                let sizes = self.sizes(&measures, VERSION_BYTES);
                let within =
                    sizes.filter(|(index, _)| span.contains(&key::index_prefix(domicile, self.id, index.id)));
                let bytes = within.map(|(_, bytes)| bytes).sum();
                proposal.wishes.push(SpanWish { span: span.clone(), wish: wish.clone(), bytes });
            }
        }
        Ok(())
    }
}
