//! Decides whether published rows may come to the region of this router.
//!
//! A consumer stores what it gets, so a stream follows the rule for copies (`tables::residency`). The present rules count, also for
//! older changes: a new border stops a stream that lags, and lifting a border lets it continue. The rules of the change's own time count
//! only for tables and regions that have been dropped since.

use super::plan::{Plan, Read, ReadKind};
use super::published::Published;
use super::shape::Shape;
use catalog::publication::{PublishedTable, Rule, published_tables};
use catalog::{DatabaseDescriptor, TableDescriptor};
use kv::{DomicileId, Timestamp};
use schema::CatalogStore;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::policy::{self, Border, Purpose};
use tables::residency::{Leak, may_confine, rule_against};
use tables::snapshot::{CatalogSnapshot, Lack};
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

/// The rules of one version of the catalog, for a stream to one region.
pub struct Borders {
    store: Arc<dyn CatalogStore>,
    region: String,
    pub catalog: Arc<CatalogSnapshot>,
    database_id: u32,
    database: Arc<DatabaseDescriptor>,
    /// The tables of the selected publications, by id.
    tables: BTreeMap<u32, PublishedTable>,
}

impl Borders {
    pub async fn load(
        store: &Arc<dyn CatalogStore>,
        region: &str,
        published: &Published,
    ) -> SqlResult<Borders> {
        let database_id = published.database_id;
        let catalog =
            Arc::new(store.at(Timestamp::MAX, &[Lack::Database(database_id)]).await?.within(database_id));
        let database = published.database_in(&catalog)?.clone();
        let tables =
            published.tables_in(&catalog)?.into_iter().map(|table| (table.table_id, table)).collect();
        Ok(Borders {
            store: store.clone(),
            region: region.to_owned(),
            catalog,
            database_id,
            database,
            tables,
        })
    }

    /// Whether these are still the present rules. A change is acknowledged only once it has reached all routers with a lease.
    pub fn are_current(&self) -> bool {
        self.store.current().is_some_and(|current| current.version == self.catalog.version)
    }

    /// Whether all data of a domicile may come here, including unpublished tables and columns.
    pub fn is_open(&self, domicile: DomicileId) -> bool {
        self.database.regions.is_empty()
            || domicile.0 == self.database.global_domicile_id
            || self.database.region_of(domicile) == Some(self.region.as_str())
            || !may_confine(&self.catalog, self.database_id)
    }

    /// Whether requests that were made under the `earlier` rules could bring too much.
    pub fn closes_any(&self, earlier: &Borders) -> bool {
        earlier
            .database
            .domiciles()
            .into_iter()
            .any(|domicile| earlier.is_open(domicile) && !self.is_open(domicile))
    }

    /// # Errors
    /// 42501: the plan reads rows that may not be stored here. 38000: a policy has no answer.
    pub async fn check(&self, plan: &Plan) -> SqlResult<()> {
        for read in &plan.reads {
            for domicile in &read.domiciles {
                for shape in Vec::from_iter(read.shapes_in(*domicile)) {
                    self.check_domicile(read, shape, *domicile).await?;
                }
            }
        }
        Ok(())
    }

    async fn check_domicile(&self, read: &Read, shape: &Shape, domicile: DomicileId) -> SqlResult<()> {
        let then = &shape.definition;
        let database =
            if self.database.region_of(domicile).is_some() { &self.database } else { &then.database };
        let present_table = self.catalog.table(then.table.id);
        let table = &*present_table.as_ref().unwrap_or(&then.table).descriptor;
        let Some(rule) = rule_against(database, table, domicile, &self.region) else { return Ok(()) };

        let home = database.region_of(domicile).unwrap_or(&database.primary_region);
        if !self.may_export(shape, database, domicile) {
            return Err(refusal(&Leak::of_table(table, &self.region, rule), home));
        }

        if Border::of(table).separates(Some(database), home, &self.region) {
            self.ask_policy(read, shape, table, home).await?;
        }
        Ok(())
    }

    /// Every publication that covers the rows must allow their export. A permission that was given later applies only to the rows and
    /// columns that are published now, because the superuser has approved no others.
    fn may_export(&self, shape: &Shape, database: &DatabaseDescriptor, domicile: DomicileId) -> bool {
        // A region may have left the publication's super region since. The permission covers the deletions that follow from that.
        let is_member = shape.rules().iter().any(|rule| rule.takes_domicile(database, domicile));
        let database = if is_member { database } else { &*shape.definition.database };

        let verdict = |rules: &[Rule]| {
            rules
                .iter()
                .filter(|rule| rule.takes_domicile(database, domicile))
                .map(|rule| rule.may_export)
                .min()
        };
        let then = &shape.definition.published;
        let present = self.tables.get(&then.table_id).and_then(|now| {
            verdict(&now.rules).filter(|is_allowed| !is_allowed || includes(now, then, database, domicile))
        });
        present.or_else(|| verdict(&then.rules)).unwrap_or(false)
    }

    /// Even an exporting publication gets only the columns that a query from this region would get.
    async fn ask_policy(
        &self,
        read: &Read,
        shape: &Shape,
        table: &TableDescriptor,
        home: &str,
    ) -> SqlResult<()> {
        let module_id = policy::uses(table)
            .find(|(_, used)| used.purpose == Purpose::Region)
            .map(|(_, used)| used.module);
        let Some(module_id) = module_id else { return Ok(()) };
        let mut module = self.catalog.policy_module(module_id).cloned();
        if module.is_none() {
            let is_earlier = read.kind == ReadKind::RowsBefore || !std::ptr::eq(shape, &*read.shape);
            let at = if is_earlier { read.from } else { read.to };
            module = self
                .store
                .at(at, &[Lack::Outline(self.database_id)])
                .await?
                .policy_module(module_id)
                .cloned();
        }
        let module =
            module.ok_or_else(|| SqlError::internal(format!("policy module {module_id} is gone")))?;

        // A policy knows columns by name, and they may have been renamed or dropped since.
        let names = [table, shape.descriptor()]
            .map(|version| policy::named_columns(version, |at| shape.reads_column(version.columns[at].id)));
        let mut columns: Vec<&str> = names.iter().flatten().map(String::as_str).collect();
        columns.sort_unstable();
        columns.dedup();

        policy::may_travel(&module, &columns, home, &self.region).map_err(|error| {
            SqlError::from(error)
                .with_detail(format!("The stream includes the rows of table \"{}\" in region \"{home}\".", table.name))
                .with_hint("Publish the table with a column list that the policy allows, and then create a new slot.")
        })
    }
}

/// Refuses the initial copy of a publication whose stream would be refused. The copy is a query, so it would take the rows.
///
/// # Errors
/// 42501.
pub fn check_initial_copy(catalog: &SessionCatalog, publication: &str) -> SqlResult<()> {
    let Some(database) = catalog.snapshot.database_by_id(catalog.database_id) else { return Ok(()) };
    let Some(publication) = database.publication(publication).filter(|own| !own.may_export) else {
        return Ok(());
    };

    let (tables, region) = (catalog.snapshot.permanent_tables(catalog.database_id), &*catalog.gateway_region);
    for published in published_tables(&[publication], &tables)? {
        let table = tables[&published.table_id];
        for domicile in table.primary.domiciles() {
            if published.rules.iter().any(|rule| rule.takes_domicile(database, domicile))
                && let Some(rule) = rule_against(database, table, domicile, region)
            {
                let home = database.region_of(domicile).unwrap_or(&database.primary_region);
                return Err(refusal(&Leak::of_table(table, region, rule), home));
            }
        }
    }
    Ok(())
}

fn refusal(leak: &Leak, home: &str) -> SqlError {
    SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("the change stream would store {leak}"))
        .with_detail(format!("The stream includes the table's rows of region \"{home}\"."))
        .with_hint("Give each region a publication WITH (region = '...'), and read it there with pgoutput. A superuser can instead set may_export on the publication. That applies to earlier changes only if it still publishes all their rows and columns.")
}

/// Whether `now` publishes all columns and changes of a domicile that `then` has published.
fn includes(
    now: &PublishedTable,
    then: &PublishedTable,
    database: &DatabaseDescriptor,
    domicile: DomicileId,
) -> bool {
    let is_included = |old: &Rule| {
        now.rules.iter().any(|rule| {
            rule.takes_domicile(database, domicile)
                && (old.operations & !rule.operations) == 0
                && (rule.filter.is_none() || now.root_id == then.root_id && rule.filter == old.filter)
        })
    };
    then.columns.iter().all(|old| now.columns.iter().any(|column| column.id == old.id))
        && then.rules.iter().all(|old| !old.takes_domicile(database, domicile) || is_included(old))
}
