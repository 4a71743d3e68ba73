//! The catalog as one session sees it, and the seam to the tables that are computed from it.

use crate::activity::{SessionState, Survey};
use crate::defaults;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::query::QueryError;
use crate::snapshot::{CatalogSnapshot, Entry, Object};
use crate::statistics::Analysis;
use async_trait::async_trait;
use catalog::RoleDescriptor;
use catalog::descriptor::{LocalityKind, privilege};
use catalog::layout::{Detail, Layout};
use catalog::publication::{Publication, RegionFilter};
use catalog::rights::{self, Denied, Need};
use datum::{Datum, DatumError, EnumTypes, PostgresVersion, TypeId, types};
use kv::DomicileId;
use planner::distribute::Summary;
use planner::parse::ddl::{ObjectName, TEMPORARY_SCHEMA};
use planner::plan::{Access, Pinned};
use planner::statistics::TableStatistics;
use planner::view::{CatalogView, RowRights, VirtualTable};
use planner::{REGION_TYPE, REGION_TYPE_ELSEWHERE};
use std::borrow::Cow;
use std::sync::{Arc, Weak};

/// Tables of pg_catalog, information_schema and meridian_catalog, and functions over the catalog.
#[async_trait]
pub trait VirtualCatalog: Send + Sync {
    fn find(&self, version: PostgresVersion, schema: &str, name: &str) -> Option<VirtualTable>;
    /// Whether every role may read a virtual table.
    fn is_public(&self, _: PostgresVersion, _: &VirtualTable) -> bool {
        false
    }
    fn row_types(&self, _: PostgresVersion) -> datum::catalog_types::SystemRows {
        |_| None
    }
    /// The rows of a virtual table, with all its columns. It may leave out the rows that `pinned` rules out.
    ///
    /// # Errors
    /// For the client.
    async fn scan(
        &self,
        schema: &str,
        name: &str,
        pinned: &Pinned,
        catalog: &Arc<SessionCatalog>,
    ) -> Result<Vec<Vec<Datum>>, QueryError>;
    /// Where the replicas lie now; `None`: it knows of no cells.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    async fn layout(&self, _: Detail) -> Result<Option<Arc<dyn Layout>>, QueryError> {
        Ok(None)
    }
    /// Resolves a reg* name (`datum::context::SessionInfo::reg_in`).
    ///
    /// # Errors
    /// Malformed names.
    fn reg_in(&self, catalog: &SessionCatalog, type_oid: u32, text: &str) -> Result<Option<u32>, DatumError>;
    fn reg_out(&self, catalog: &SessionCatalog, type_oid: u32, oid: u32) -> Option<String>;
    /// `datum::context::SessionInfo::catalog_function`.
    ///
    /// # Errors
    /// For the client.
    fn function(&self, catalog: &SessionCatalog, name: &str, args: &[Datum]) -> Result<Datum, DatumError>;
}

/// The catalog as one session sees it: a snapshot, and whose eyes.
#[derive(Clone)]
pub struct SessionCatalog {
    pub snapshot: Arc<CatalogSnapshot>,
    pub database_id: u32,
    pub database: Arc<str>,
    /// Current role.
    pub user_id: u32,
    pub user: Arc<str>,
    pub session_user: Arc<str>,
    /// As set; `$user` already replaced. Schemas that do not exist are still in it.
    pub search_path: Arc<[String]>,
    /// Of the session's temporary tables, once it has had one.
    pub temporary_schema: Option<Arc<str>>,
    pub methods: planner::Methods,
    /// The setting `row_security`.
    pub row_security: bool,
    /// The setting `restrict_nonsystem_relation_kind` names views.
    pub restricts_views: bool,
    /// The session applies the changes of a subscription.
    pub overrides_identities: bool,
    /// The setting `TimeZone`; `None` without a client.
    pub time_zone: Option<Arc<str>>,
    /// The transaction sees only the rows of this region (`meridian.snapshot_region`).
    pub snapshot_region: Option<Arc<str>>,
    /// The region of the session's router; empty if it has none.
    pub gateway_region: Arc<str>,
    /// For views and schema changes that concern the state of the session.
    pub session: Option<Weak<dyn SessionState>>,
    pub virtuals: Arc<dyn VirtualCatalog>,
    /// Settings of the session at this moment, for pg_settings: (name, value).
    pub settings: Arc<dyn Fn() -> Vec<SettingRow> + Send + Sync>,
    /// The sessions of all routers when the statement began, for pg_stat_activity and pg_locks.
    pub survey: Arc<dyn Fn() -> Arc<Survey> + Send + Sync>,
    /// The statistics that are in memory, by table id.
    pub analysis: Arc<dyn Fn(u32) -> Option<Arc<Analysis>> + Send + Sync>,
}

/// One row of pg_settings.
#[derive(Clone, Debug)]
pub struct SettingRow {
    pub name: &'static str,
    pub value: String,
    pub reset_value: String,
    pub description: &'static str,
    pub unit: Option<&'static str>,
    pub default: String,
    /// It may be shown, not set.
    pub is_fixed: bool,
    /// `vartype`.
    pub kind: &'static str,
    /// The least and the greatest number.
    pub bounds: Option<(String, String)>,
    /// The values of an enumeration.
    pub choices: Option<&'static [&'static str]>,
    /// `default`, `database`, `client` or `session`.
    pub source: &'static str,
}

/// An entry of the search path for statements that must run no code of other roles. It finds the operators and functions of all
/// extensions, and nothing else in their schemas. Casts are on no path, so it also hides those that such roles own.
pub const ALL_EXTENSIONS: &str = "$extensions";

/// Schemas that every database has.
pub const VIRTUAL_SCHEMAS: [&str; 3] = ["pg_catalog", "information_schema", "meridian_catalog"];

impl SessionCatalog {
    /// The regions besides the gateway's that a read of all of a table asks.
    fn other_regions_of<'a>(&'a self, table: &'a catalog::TableDescriptor) -> Vec<&'a str> {
        let mut regions: Vec<&str> = match table.locality.kind() {
            LocalityKind::Global => Vec::new(),
            LocalityKind::ByRow => table.primary.partitions.iter().map(|part| part.region.as_str()).collect(),
            LocalityKind::ByTable if table.locality.region.is_empty() => self
                .snapshot
                .database_by_id(self.database_id)
                .map(|d| d.primary_region.as_str())
                .into_iter()
                .collect(),
            LocalityKind::ByTable => vec![table.locality.region.as_str()],
        };
        regions.retain(|region| {
            !region.is_empty() && !self.gateway_region.is_empty() && *region != &*self.gateway_region
        });
        regions
    }

    /// The version of PostgreSQL that the session's database presents.
    pub fn postgres_version(&self) -> PostgresVersion {
        self.snapshot.database_by_id(self.database_id).map(|own| own.postgres_version()).unwrap_or_default()
    }

    /// The session, unless it has ended.
    pub fn session(&self) -> Option<Arc<dyn SessionState>> {
        self.session.as_ref()?.upgrade()
    }

    /// Whether the current role meets a need.
    ///
    /// # Errors
    /// It does not.
    pub fn may(&self, need: Need<'_>) -> Result<(), Denied> {
        self.snapshot.may(self.user_id, need)
    }

    /// Requires all of `privileges` on the object with this id.
    ///
    /// # Errors
    /// 42501; 42704 if the object is gone.
    pub fn need(&self, id: u32, privileges: u32) -> SqlResult<()> {
        self.need_as(self.user_id, id, privileges)
    }

    /// As `need`, of any role.
    ///
    /// # Errors
    /// As `need`.
    pub fn need_as(&self, role_id: u32, id: u32, privileges: u32) -> SqlResult<()> {
        let gone = || SqlError::new(SqlState::UNDEFINED_OBJECT, format!("object {id} does not exist"));
        Ok(self.snapshot.may(role_id, Need::All(self.snapshot.guarded(id).ok_or_else(gone)?, privileges))?)
    }

    /// The search path without `ALL_EXTENSIONS`, since any role with CREATE on the database can give a schema that name.
    pub(crate) fn named_schemas(&self) -> impl Iterator<Item = &str> {
        self.search_path.iter().map(String::as_str).filter(|name| *name != ALL_EXTENSIONS)
    }

    /// The schemas of the search path that exist and that the role may use; with pg_catalog in front unless the path names it.
    pub fn schemas(&self, implicit: bool) -> Vec<String> {
        let mut out: Vec<String> = Vec::with_capacity(self.search_path.len() + 2);
        if let Some(temporary) = self.implicit_temporary().filter(|s| implicit && self.schema_exists(s)) {
            out.push(temporary.to_owned());
        }
        if implicit && !self.search_path.iter().any(|s| s == "pg_catalog") {
            out.push("pg_catalog".to_owned());
        }
        for name in self.named_schemas().map(|name| self.real_schema(name)) {
            if self.schema_exists(name) && self.use_schema(name).is_ok() && !out.iter().any(|s| s == name) {
                out.push(name.to_owned());
            }
        }
        out
    }

    /// The temporary schema if it is searched first, which it is unless the search path names it.
    pub fn implicit_temporary(&self) -> Option<&str> {
        let is_named = |own: &str| self.search_path.iter().any(|name| self.real_schema(name) == own);
        self.temporary_schema.as_deref().filter(|own| !is_named(own))
    }

    /// Checks USAGE on the schema of a qualified name.
    ///
    /// # Errors
    /// 42501.
    pub fn use_schema_of(&self, name: &ObjectName) -> SqlResult<()> {
        Ok(name.schema.iter().try_for_each(|schema| self.use_schema(schema))?)
    }

    /// The name of a schema; `pg_temp` is the session's own.
    pub fn real_schema<'a>(&'a self, name: &'a str) -> &'a str {
        match &self.temporary_schema {
            Some(own) if name == TEMPORARY_SCHEMA => own,
            _ => name,
        }
    }
    /// Whether rows of a domicile of the session's database may not be shown in a region.
    pub fn hides(&self, domicile: DomicileId, region: &str) -> bool {
        self.snapshot.database_by_id(self.database_id).is_some_and(|d| d.hides(domicile, region))
    }
    /// Puts names in the place of marks for types and routines of the catalog, in a message or in SQL text.
    pub fn name_types<'t>(&self, text: &'t str) -> Cow<'t, str> {
        let text = types::name_marked(text, |ty| {
            self.extension_type_name(ty).or_else(|| self.virtuals.reg_out(self, TypeId::REGTYPE.0, ty.0))
        });
        let text = catalog::routine_copies::name_marked(text, |id| {
            Some(self.routine_name(&self.routine_by_id(id)?))
        });
        let text = datum::collation::name_marked(text, |oid| self.shown_collation(oid));
        if catalog::strict::is_strict(&text) { catalog::strict::without_marks(&text).into() } else { text }
    }
    /// Puts names in the place of the OIDs that stored text holds in literals of reg* types.
    pub fn name_objects(&self, sql: &str) -> String {
        planner::parse::literals::with_object_names(sql, |ty, oid| self.virtuals.reg_out(self, ty.0, oid))
    }
    fn enum_in(&self, schema: &str, name: &str) -> Option<TypeId> {
        let (schema_id, _) = self.snapshot.schema(self.database_id, self.real_schema(schema))?;
        let id = |name: &str| self.snapshot.enum_named(schema_id, name).map(TypeId);
        let is_table = |name: &str| {
            let found = self.snapshot.relation(self.database_id, schema_id, name);
            found.is_some_and(|entry| matches!(entry.object, Object::Table(_)))
        };
        id(name)
            .or_else(|| datum::array_names::array_named(name, id, |own| id(own).is_some() || is_table(own)))
    }
    fn relation_in(&self, schema: &str, name: &str) -> Option<planner::Relation> {
        let schema = self.real_schema(schema);
        if VIRTUAL_SCHEMAS.contains(&schema) {
            return self.virtuals.find(self.postgres_version(), schema, name).map(planner::Relation::Virtual);
        }
        let (schema_id, _) = self.snapshot.schema(self.database_id, schema)?;
        as_relation(self.snapshot.relation(self.database_id, schema_id, name)?)
    }
}

fn as_relation(entry: &Entry) -> Option<planner::Relation> {
    match &entry.object {
        Object::Table(d) => Some(planner::Relation::from(planner::TableRef {
            id: entry.id,
            version: entry.version,
            descriptor: d.clone(),
        })),
        Object::Sequence(d) => {
            Some(planner::Relation::Sequence { id: entry.id, version: entry.version, descriptor: d.clone() })
        }
        _ => None,
    }
}

impl CatalogView for SessionCatalog {
    fn postgres_version(&self) -> PostgresVersion {
        SessionCatalog::postgres_version(self)
    }
    fn cluster_version(&self) -> catalog::ClusterVersion {
        self.snapshot.cluster_version
    }
    fn current_database(&self) -> &str {
        &self.database
    }
    fn current_user(&self) -> &str {
        &self.user
    }
    fn creates_temporary_objects(&self) -> bool {
        let is_usable = |name: &str| self.schema_exists(name) && self.use_schema(name).is_ok();
        self.named_schemas().find(|name| *name == TEMPORARY_SCHEMA || is_usable(name))
            == Some(TEMPORARY_SCHEMA)
    }
    fn search_path(&self) -> Vec<String> {
        self.schemas(true)
    }
    fn methods(&self) -> planner::Methods {
        self.methods
    }
    fn is_of_past(&self) -> bool {
        self.snapshot.history().is_some()
    }
    fn finds_all_extensions(&self) -> bool {
        self.search_path.iter().any(|name| name == ALL_EXTENSIONS)
    }
    fn restricts_views(&self) -> bool {
        self.restricts_views
    }
    fn overrides_identities(&self) -> bool {
        self.overrides_identities
    }
    fn time_zone(&self) -> Option<Arc<str>> {
        self.time_zone.clone()
    }
    fn snapshot_region(&self, table: &planner::TableRef) -> Result<Option<RegionFilter>, DatumError> {
        let region = self.snapshot_region.clone().filter(|_| !table.descriptor.is_plain_view());
        let Some(region) = region else { return Ok(None) };
        let database = self.snapshot.database_by_id(self.database_id);
        let Some(database) = database.filter(|database| !database.regions_named(&region).is_empty()) else {
            let text = format!("region \"{region}\" of meridian.snapshot_region does not exist");
            return Err(DatumError::UndefinedObject(text));
        };

        let regional = Publication { region: region.to_string(), ..Default::default() };
        Ok(Some(regional.region_filter(database, &table.descriptor)))
    }
    fn row_rights(&self, table: &planner::TableRef, role: Option<u32>) -> RowRights {
        let (roles, who) = (&*self.snapshot, role.unwrap_or(self.user_id));
        match rights::rows::is_bound(roles, who, &table.descriptor) {
            false => RowRights::All,
            true if self.row_security => {
                RowRights::ByPolicies(rights::rows::policies_for(roles, who, &table.descriptor))
            }
            true => RowRights::Refused,
        }
    }

    fn check_access(&self, access: &Access) -> Result<(), DatumError> {
        self.need_access(access).map_err(|denied| DatumError::InsufficientPrivilege(denied.0.message))
    }

    fn is_remote(&self, table: &planner::TableRef) -> bool {
        !self.other_regions_of(&table.descriptor).is_empty()
    }
    fn measured_round_trip_ms(&self, table: &planner::TableRef) -> Option<u32> {
        let router = self.session.as_ref()?.upgrade()?.router()?;
        self.other_regions_of(&table.descriptor)
            .into_iter()
            .filter_map(|region| router.round_trip_ms(region))
            .max()
    }
    fn needs_summary(&self, summary: &Summary) -> bool {
        let sources = self.other_regions_of(&summary.table.descriptor);
        crate::policy::needs_summary(&self.snapshot, summary, &sources, &self.gateway_region)
    }
    fn schema_exists(&self, name: &str) -> bool {
        VIRTUAL_SCHEMAS.contains(&name) || self.snapshot.schema(self.database_id, name).is_some()
    }
    fn unfiltered_search_path(&self) -> Vec<String> {
        let built_in = Some("pg_catalog").filter(|own| !self.search_path.iter().any(|name| name == own));
        let named = self.named_schemas().map(|name| self.real_schema(name));
        self.implicit_temporary().into_iter().chain(built_in).chain(named).map(str::to_owned).collect()
    }
    fn role_name(&self, role_id: u32) -> Option<String> {
        self.snapshot.role_by_id(role_id).map(|role| role.name.clone())
    }
    fn use_schema(&self, name: &str) -> Result<(), DatumError> {
        self.use_schema_as(self.user_id, name)
    }
    fn use_schema_as(&self, role_id: u32, name: &str) -> Result<(), DatumError> {
        match self.snapshot.schema(self.database_id, name) {
            Some((_, schema)) if self.temporary_schema.as_deref() != Some(name) => {
                Ok(self.snapshot.may(role_id, Need::All(rights::Object::schema(schema), privilege::USAGE))?)
            }
            _ => Ok(()),
        }
    }
    fn relation(&self, schema: Option<&str>, name: &str) -> Option<planner::Relation> {
        match schema {
            Some(s) => self.relation_in(s, name),
            None => self.schemas(true).iter().find_map(|s| self.relation_in(s, name)),
        }
    }
    fn table_by_id(&self, id: u32) -> Option<planner::TableRef> {
        self.snapshot.table(id)
    }
    fn relation_by_id(&self, id: u32) -> Option<planner::Relation> {
        as_relation(self.snapshot.entry(id)?)
    }
    fn schema_name(&self, id: u32) -> Option<String> {
        self.snapshot.schema_name(id)
    }
    fn role(&self, name: &str) -> Option<Arc<RoleDescriptor>> {
        self.snapshot.role(name).map(|r| r.1.clone())
    }
    fn enum_named(&self, schema: Option<&str>, name: &str) -> Option<TypeId> {
        let name = if name == REGION_TYPE_ELSEWHERE { REGION_TYPE } else { name };
        match schema {
            // pg_type may list it there.
            Some("pg_catalog") if name == REGION_TYPE => {
                let id = self.snapshot.database_by_id(self.database_id)?.region_type_id;
                self.snapshot.enum_by_id(id).map(|_| TypeId(id))
            }
            Some(s) => self.enum_in(s, name),
            None => self.schemas(true).iter().find_map(|s| self.enum_in(s, name)),
        }
    }
    fn routines(&self, schema: Option<&str>, name: &str) -> Vec<planner::RoutineRef> {
        self.snapshot.superseded.named(self.routines_in_sight(schema, name))
    }
    fn routine_by_id(&self, id: u32) -> Option<planner::RoutineRef> {
        let own =
            self.snapshot.routine(id).filter(|routine| routine.descriptor.database_id == self.database_id);
        own.map(|routine| self.snapshot.superseded.called(routine))
    }
    fn has_operators(&self) -> bool {
        self.snapshot.has_operators(self.database_id)
    }
    fn casts(&self) -> Vec<planner::RoutineRef> {
        let mut named = self.snapshot.routines_named(self.database_id, catalog::built_routines::CAST_NAME);
        let is_trusted = |owner: u32| {
            !self.finds_all_extensions() || self.snapshot.may(owner, Need::Become(self.user_id)).is_ok()
        };
        named.retain(|routine| routine.descriptor.cast.is_some() && is_trusted(routine.descriptor.owner));
        self.snapshot.superseded.named(named)
    }
    fn sequence_of_default(&self, column: &catalog::ColumnDescriptor, name: &str) -> Option<u32> {
        defaults::sequence(self, column, name)
    }
    fn qualify_sequence(&self, name: &str) -> Result<Option<String>, DatumError> {
        Ok(self.virtuals.reg_in(self, TypeId::REGCLASS.0, name)?.and_then(|id| defaults::qualified(self, id)))
    }
    fn kept_name(&self, ty: TypeId, name: &str) -> Result<Option<String>, DatumError> {
        let Some(oid) = self.virtuals.reg_in(self, ty.0, name)? else { return Ok(None) };
        if self.snapshot.cluster_version.allows(defaults::OIDS_IN_TEXT) {
            return Ok(Some(oid.to_string()));
        }
        let without_path =
            SessionCatalog { search_path: Arc::default(), temporary_schema: None, ..self.clone() };
        Ok(Some(self.virtuals.reg_out(&without_path, ty.0, oid).unwrap_or_else(|| oid.to_string())))
    }
    fn extension_schema(&self, extension: &str) -> Option<String> {
        self.schema_of_extension(self.extension(extension)?)
    }
    fn has_own_collation(&self) -> bool {
        self.snapshot.database_by_id(self.database_id).is_some_and(|database| database.has_own_collation())
    }
    fn collation(&self, oid: u32) -> Option<datum::collation::Collation> {
        self.snapshot.database_by_id(self.database_id)?.collation(oid)
    }
    fn collation_named(&self, schema: &str, name: &str) -> Option<u32> {
        let (schema_id, _) = self.snapshot.schema(self.database_id, schema)?;
        self.collations()
            .iter()
            .find(|own| own.schema_id == schema_id && own.name == name)
            .map(|own| own.rules.oid)
    }
    fn collation_name(&self, oid: u32) -> Option<String> {
        self.shown_collation(oid)
    }
    fn enums(&self) -> EnumTypes {
        self.snapshot
            .enums_of(self.database_id)
            .with_system_rows(self.virtuals.row_types(self.postgres_version()))
    }
    fn policy_module(&self, name: &str) -> Option<u32> {
        self.snapshot.policy_module_named(self.database_id, name).map(|(id, _)| id)
    }
    fn statistics(&self, table_id: u32) -> Option<Arc<TableStatistics>> {
        let (analysis, table) = ((self.analysis)(table_id)?, self.snapshot.table(table_id)?);
        analysis.fit(self.snapshot.database_by_id(self.database_id)?, &table.descriptor)
    }
}
