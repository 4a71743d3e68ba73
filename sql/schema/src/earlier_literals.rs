//! Settles the literals that earlier releases have stored as they were written, when an upgrade is finished.
//!
//! Nobody knows the settings under which they were written, so each is read under the defaults of its database. Routers of an
//! earlier release would show the OIDs that this stores as numbers, so it runs only after they are shut out.

use crate::change::DescriptorChange;
use crate::ddl::{settle_earlier_domain, settle_earlier_table};
use crate::upgrade::cluster_version;
use crate::{rows, unattended};
use catalog::descriptor::TypeDefinition;
use catalog::{ClusterVersion, DatabaseDescriptor, Descriptor, DescriptorKind, reserved};
use datum::context::{DateOrder, IntervalStyle};
use datum::{EvalContext, TypeId};
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::error::SqlResult;
use tables::names::split_name;
use tables::snapshot::CatalogSnapshot;
use tables::{SessionCatalog, VirtualCatalog};
use txn::Db;

const DEFAULT_SEARCH_PATH: &str = "\"$user\", public";

/// Settles them in all databases, unless the upgrade to 0.9 is finished. Call it right before `raise_cluster_version`.
///
/// # Errors
/// The system domicile cannot be written; it is safe to call again.
pub fn settle_earlier_literals(db: &Db, virtuals: Arc<dyn VirtualCatalog>) -> BoxFuture<'_, SqlResult<()>> {
    Box::pin(async move {
        if cluster_version(db).await? >= ClusterVersion::V0_9 {
            return Ok(());
        }
        let publisher = crate::publish::Publisher::alone(db.clone());
        let find = |txn: txn::Transaction| {
            let virtuals = virtuals.clone();
            async move { changes(&rows::read_all(&txn).await?, &virtuals) }
        };
        unattended::change(&publisher, Default::default(), find).await.map(drop)
    })
}

fn changes(
    descriptors: &[Descriptor],
    virtuals: &Arc<dyn VirtualCatalog>,
) -> SqlResult<Vec<DescriptorChange>> {
    let mut snapshot = CatalogSnapshot::new(0, descriptors.iter().cloned());
    snapshot.cluster_version = ClusterVersion::CURRENT;
    let readers = Readers { snapshot: Arc::new(snapshot), virtuals: virtuals.clone() };

    // Domains come first, because tables hold copies of them.
    let mut settled = descriptors.to_vec();
    let mut domains: BTreeMap<u32, Option<TypeDefinition>> = BTreeMap::new();
    for Descriptor { id, kind, .. } in &mut settled {
        if let Some(DescriptorKind::Enum(ty)) = kind
            && TypeId(*id).is_domain()
            && let Some((catalog, ctx)) = readers.of(ty.database_id, ty.schema_id, ty.owner)
        {
            let old = ty.definition.clone();
            settle_earlier_domain(&catalog, &ctx, ty)?;
            domains.extend((ty.definition != old).then(|| (*id, ty.definition.clone())));
        }
    }

    for Descriptor { kind, .. } in &mut settled {
        if let Some(DescriptorKind::Table(table)) = kind
            && !table.dropped
            && let Some((catalog, ctx)) = readers.of(table.database_id, table.schema_id, table.owner)
        {
            settle_earlier_table(&catalog, &ctx, table)?;
            for copy in &mut table.enums {
                if let Some(definition) = domains.get(&copy.type_id) {
                    copy.definition.clone_from(definition);
                }
            }
        }
    }

    let changed = descriptors.iter().zip(settled).filter(|(before, after)| **before != *after);
    let change = |(before, after): (&Descriptor, Descriptor)| DescriptorChange {
        id: before.id,
        before: Some(before.clone()),
        after: Some(Descriptor { version: before.version + 1, ..after }),
    };
    Ok(changed.map(change).collect())
}

/// Stands in for the sessions that wrote the literals.
struct Readers {
    snapshot: Arc<CatalogSnapshot>,
    virtuals: Arc<dyn VirtualCatalog>,
}

impl Readers {
    /// The catalog and the settings for an object; `None`: its database is gone.
    fn of(&self, database_id: u32, schema_id: u32, owner: u32) -> Option<(SessionCatalog, EvalContext)> {
        let database = self.snapshot.database_by_id(database_id)?;
        let user: Arc<str> = self.snapshot.role_by_id(owner).map_or("", |role| role.name.as_str()).into();

        // What the default path does not find is most likely in the object's own schema.
        let path = setting(database, "search_path").unwrap_or(DEFAULT_SEARCH_PATH).split(',');
        let path = path.filter_map(|name| split_name(name).ok()?.pop());
        let path = path.map(|name| if name == "$user" { user.to_string() } else { name });
        let search_path = path.chain(self.snapshot.schema_name(schema_id)).collect();

        let catalog = SessionCatalog {
            snapshot: self.snapshot.clone(),
            database_id,
            database: database.name.as_str().into(),
            user_id: reserved::ROOT_ROLE_ID,
            user: user.clone(),
            session_user: user,
            search_path,
            temporary_schema: None,
            methods: Default::default(),
            row_security: true,
            restricts_views: false,
            overrides_identities: false,
            time_zone: None,
            snapshot_region: None,
            gateway_region: "".into(),
            session: None,
            virtuals: self.virtuals.clone(),
            settings: Arc::new(Vec::new),
            survey: Arc::new(Arc::default),
            analysis: Arc::new(|_| None),
        };
        Some((catalog, defaults_of(database)))
    }
}

/// A value of ALTER DATABASE SET, which is stored as SHOW prints it.
fn setting<'d>(database: &'d DatabaseDescriptor, name: &str) -> Option<&'d str> {
    let found = database.settings.iter().find(|setting| setting.name.eq_ignore_ascii_case(name));
    found.map(|setting| setting.value.as_str())
}

/// The settings that have a say when text is read.
fn defaults_of(database: &DatabaseDescriptor) -> EvalContext {
    let mut ctx = EvalContext::default();
    if let Some(zone) = setting(database, "TimeZone") {
        ctx.time_zone = zone.into();
    }
    ctx.date_order = match setting(database, "DateStyle").and_then(|style| style.rsplit(' ').next()) {
        Some("DMY") => DateOrder::Dmy,
        Some("YMD") => DateOrder::Ymd,
        _ => DateOrder::Mdy,
    };
    if setting(database, "IntervalStyle") == Some("sql_standard") {
        ctx.interval_style = IntervalStyle::SqlStandard;
    }
    ctx
}
