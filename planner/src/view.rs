//! What the planner asks of the catalog. Synchronous: the router answers from the catalog that it holds in memory, at one
//! version for the whole of a statement.

pub use crate::callee::RoutineRef;
use crate::distribute::Summary;
use crate::plan::{Access, Store, VirtualKey};
use crate::pure::OpenRoutine;
use crate::statistics::TableStatistics;
use catalog::routine_copies::RoutineCopies;
use catalog::{ColumnDescriptor, RoleDescriptor, SequenceDescriptor, TableDescriptor};
use datum::collation::{Collation, predefined};
use datum::record::RowType;
use datum::{EnumTypes, SqlType, TypeId};
use std::cell::{Cell, RefCell};
use std::sync::Arc;

/// A table at one version.
#[derive(Clone)]
pub struct TableRef {
    pub id: u32,
    pub version: u64,
    pub descriptor: Arc<TableDescriptor>,
}

/// A table that is computed: of pg_catalog, information_schema or meridian_catalog.
#[derive(Clone, Debug)]
pub struct VirtualTable {
    pub schema: Arc<str>,
    pub name: Arc<str>,
    /// OID in pg_class.
    pub oid: u32,
    pub columns: Arc<[(Arc<str>, SqlType)]>,
    pub keys: Arc<[VirtualKey]>,
}

impl VirtualTable {
    /// The schema under which a sequence is read as a table, named by its id. No schema of users can have this name.
    pub const SEQUENCES: &str = "pg_sequence";
    pub const SEQUENCE_COLUMNS: [(&str, TypeId); 3] =
        [("last_value", TypeId::INT8), ("log_cnt", TypeId::INT8), ("is_called", TypeId::BOOL)];

    /// Whether each row ends with the hidden column `xmin`, as the tables of pg_catalog do. Its views have higher OIDs.
    pub fn has_xmin(&self) -> bool {
        const FIRST_VIEW_OID: u32 = 10_000;
        &*self.schema == "pg_catalog" && self.oid < FIRST_VIEW_OID
    }

    pub fn row_type_id(&self) -> TypeId {
        datum::TypeKind::TableRow.type_id(self.oid)
    }

    pub fn row_type(&self) -> RowType {
        let (names, types): (Vec<_>, _) = self.columns.iter().cloned().unzip();
        RowType { id: self.row_type_id(), ..RowType::anonymous(names.into(), types) }
    }

    /// A sequence as a table of one row.
    pub fn of_sequence(id: u32) -> VirtualTable {
        let columns =
            Self::SEQUENCE_COLUMNS.iter().map(|(name, ty)| (Arc::from(*name), ty.plain())).collect();
        VirtualTable {
            schema: Self::SEQUENCES.into(),
            name: id.to_string().into(),
            oid: id,
            columns,
            keys: Arc::default(),
        }
    }
}

/// What a name of the FROM clause stands for.
#[derive(Clone)]
pub enum Relation {
    /// Also a materialised view.
    Table(TableRef),
    View(TableRef),
    Virtual(VirtualTable),
    Sequence {
        id: u32,
        version: u64,
        descriptor: Arc<SequenceDescriptor>,
    },
}

impl From<TableRef> for Relation {
    fn from(table: TableRef) -> Relation {
        if table.descriptor.is_plain_view() { Relation::View(table) } else { Relation::Table(table) }
    }
}

/// The methods that a session has not switched off, by `enable_hashjoin` and its kin. One that is off is still used where
/// there is no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Methods {
    pub hash_join: bool,
    pub merge_join: bool,
    /// Lookup joins too.
    pub nested_loop: bool,
    pub seq_scan: bool,
    pub index_scan: bool,
    /// Parts of a plan may run in the region of their rows.
    pub fragments: bool,
    /// What the cost counts for a request to another region; 0: what was measured.
    pub region_round_trip_ms: u32,
    /// What scans read where a table has a columnar copy; `None`: what costs less.
    pub read_from: Option<Store>,
    /// The least number of rows that a search of a vector index ranks exactly.
    pub vector_candidates_min: u32,
    /// About how many rows such a search may test against its filter, before an exact search takes over.
    pub vector_entries_max: u32,
}

impl Default for Methods {
    fn default() -> Methods {
        Methods {
            hash_join: true,
            merge_join: true,
            nested_loop: true,
            seq_scan: true,
            index_scan: true,
            fragments: true,
            region_round_trip_ms: 0,
            read_from: None,
            vector_candidates_min: 40,
            vector_entries_max: 20_000,
        }
    }
}

/// Which rows of a table with row-level security a role may use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowRights {
    All,
    /// Those that the row-security policies with these OIDs allow.
    ByPolicies(Vec<u32>),
    /// Policies apply, and the session has turned `row_security` off to get an error instead.
    Refused,
}

/// The routines whose bodies are being bound, one within the other.
#[derive(Default)]
pub struct Enclosing {
    pub routine_ids: Vec<u32>,
    /// How many have been bound for the outermost.
    pub bodies: Cell<usize>,
    /// The routines, operators and casts that the innermost has used, at any depth.
    pub used: RefCell<Vec<RoutineRef>>,
    /// Set if a routine that the innermost calls names an object that does not exist. The text says which.
    pub missing: Cell<Option<String>>,
    /// The bodies are bound for the extended evaluator.
    pub is_extended: bool,
    /// `Callee::ignores_collations` of the innermost.
    pub ignores_collations: bool,
    /// With the extended evaluator: the same routines as `routine_ids`, for the calls that lead back to them.
    pub open: Vec<Arc<OpenRoutine>>,
}

/// The catalog as one session sees it. Names are as stored (already folded to lower case).
pub trait CatalogView {
    fn current_database(&self) -> &str;
    fn current_user(&self) -> &str;
    /// Decides which built-in functions and system tables exist. The parser has no version: stored text is parsed without a catalog.
    fn postgres_version(&self) -> datum::PostgresVersion {
        datum::PostgresVersion::V15
    }
    /// Tells which features every cell understands.
    fn cluster_version(&self) -> catalog::ClusterVersion {
        catalog::ClusterVersion::CURRENT
    }
    /// Existing schemas of the search path in order, `pg_catalog` included where it is searched.
    fn search_path(&self) -> Vec<String>;
    fn schema_exists(&self, name: &str) -> bool;
    /// Checks that the role may look up names in a schema. A schema that does not exist passes.
    ///
    /// # Errors
    /// `InsufficientPrivilege`.
    fn use_schema(&self, _name: &str) -> Result<(), datum::DatumError> {
        Ok(())
    }
    /// As `use_schema`, for any role.
    ///
    /// # Errors
    /// `InsufficientPrivilege`.
    fn use_schema_as(&self, _role_id: u32, _name: &str) -> Result<(), datum::DatumError> {
        Ok(())
    }
    /// As `search_path`, including the schemas that do not exist or that the current role may not use.
    fn unfiltered_search_path(&self) -> Vec<String> {
        self.search_path()
    }
    fn role_name(&self, _role_id: u32) -> Option<String> {
        None
    }
    /// The relation of that name; without a schema the search path decides.
    fn relation(&self, schema: Option<&str>, name: &str) -> Option<Relation>;
    fn table_by_id(&self, id: u32) -> Option<TableRef>;
    /// The table, view or sequence with that id.
    fn relation_by_id(&self, id: u32) -> Option<Relation> {
        self.table_by_id(id).map(Relation::from)
    }
    /// The name of the schema with that id.
    fn schema_name(&self, id: u32) -> Option<String>;
    fn role(&self, name: &str) -> Option<Arc<RoleDescriptor>>;
    /// The enum type of that name, or the type of arrays of it (`_name`); without a schema the search path decides.
    fn enum_named(&self, _schema: Option<&str>, _name: &str) -> Option<TypeId> {
        None
    }
    /// As `enum_named`, which finds the types of all kinds that have a descriptor; then the row type of a table or a view.
    fn type_named(&self, schema: Option<&str>, name: &str) -> Option<TypeId> {
        let of_rows = |name: &str| match self.relation(schema, name)? {
            Relation::Table(table) | Relation::View(table) => {
                Some(datum::TypeKind::TableRow.type_id(table.id))
            }
            Relation::Virtual(table) => Some(table.row_type_id()),
            Relation::Sequence { .. } => None,
        };
        let is_taken = |name: &str| {
            of_rows(name).is_some() || self.enum_named(schema, name).is_some_and(|ty| ty.element().is_none())
        };
        self.enum_named(schema, name)
            .or_else(|| of_rows(name))
            .or_else(|| datum::array_names::array_named(name, of_rows, is_taken))
    }
    /// Whether `pg_temp` precedes all other schemas of the search path that exist. New objects are then temporary.
    fn creates_temporary_objects(&self) -> bool {
        false
    }
    /// The routines of that name. Without a schema they come in the order of the search path, which never finds a temporary one.
    fn routines(&self, _schema: Option<&str>, _name: &str) -> Vec<RoutineRef> {
        Vec::new()
    }
    fn routine_by_id(&self, _id: u32) -> Option<RoutineRef> {
        None
    }
    /// Whether the database has any of CREATE OPERATOR. `routines` finds them by their symbols.
    fn has_operators(&self) -> bool {
        false
    }
    /// Those of CREATE CAST.
    fn casts(&self) -> Vec<RoutineRef> {
        Vec::new()
    }
    /// Set where a table is bound without a catalog.
    fn routine_copies(&self) -> Option<&RoutineCopies> {
        None
    }
    /// Whether it binds the bodies of routines that a table has copied.
    fn binds_copies(&self) -> bool {
        false
    }
    /// Set where the body of a routine is bound for a call.
    fn enclosing(&self) -> Option<&Enclosing> {
        None
    }
    /// The sequence that `name` means in the stored default of `column`.
    fn sequence_of_default(&self, _column: &ColumnDescriptor, _name: &str) -> Option<u32> {
        None
    }
    /// `schema.name` of the sequence that a regclass literal names in this session.
    ///
    /// # Errors
    /// The name is malformed, or the role may not use its schema.
    fn qualify_sequence(&self, _name: &str) -> Result<Option<String>, datum::DatumError> {
        Ok(None)
    }
    /// What stored text holds for a name in a literal of a reg* type: the object's OID, or while an earlier release may have to
    /// show the text, its qualified name. `None`: the name means nothing in this session.
    ///
    /// # Errors
    /// As `qualify_sequence`.
    fn kept_name(&self, _ty: TypeId, _name: &str) -> Result<Option<String>, datum::DatumError> {
        Ok(None)
    }
    /// The schema of an extension, if the database has it.
    fn extension_schema(&self, _extension: &str) -> Option<String> {
        None
    }
    /// The type of an extension that a name finds, unless another type comes first in the search path.
    fn extension_type_named(&self, schema: Option<&str>, name: &str) -> Option<TypeId> {
        let (extension, id) = datum::extensions::type_named(name)?;
        let home = self.extension_schema(extension.name)?;
        let has_type = |schema: &String| *schema == home || self.type_named(Some(schema), name).is_some();
        let first = schema.map(str::to_owned).or_else(|| self.search_path().into_iter().find(has_type))?;
        (first == home).then_some(id)
    }
    /// Whether the database's default collation sorts by a locale, or knows only ASCII.
    fn has_own_collation(&self) -> bool {
        false
    }
    fn collation(&self, oid: u32) -> Option<Collation> {
        predefined::by_oid(oid).map(|own| own.collation.clone())
    }
    /// The OID of a collation that CREATE COLLATION has made.
    fn collation_named(&self, _schema: &str, _name: &str) -> Option<u32> {
        None
    }
    /// The quoted name of a collation, with its schema unless the search path finds it.
    fn collation_name(&self, _oid: u32) -> Option<String> {
        None
    }
    /// The members of all enum types.
    fn enums(&self) -> EnumTypes {
        EnumTypes::default()
    }
    fn methods(&self) -> Methods {
        Methods::default()
    }
    /// `role`: the owner of the view that names the table; `None`: the current role.
    fn row_rights(&self, _table: &TableRef, _role: Option<u32>) -> RowRights {
        RowRights::ByPolicies(Vec::new())
    }

    /// Checks privileges that a plan would need. The binder asks for expressions that are evaluated outside of a plan.
    ///
    /// # Errors
    /// `InsufficientPrivilege`.
    fn check_access(&self, _access: &Access) -> Result<(), datum::DatumError> {
        Ok(())
    }

    /// Whether this catalog has been superseded. A column may have had other grants then, or may have been dropped since.
    fn is_of_past(&self) -> bool {
        false
    }

    /// Whether unqualified names find the operators and functions of all extensions, even outside of the search path.
    fn finds_all_extensions(&self) -> bool {
        false
    }

    /// Whether the session has asked that no view of users be opened, as pg_dump does.
    fn restricts_views(&self) -> bool {
        false
    }
    /// Whether UPDATE may set a column that is GENERATED ALWAYS AS IDENTITY, as the worker of a subscription must.
    fn overrides_identities(&self) -> bool {
        false
    }
    /// The name of the session's time zone, if there is a session.
    fn time_zone(&self) -> Option<Arc<str>> {
        None
    }

    /// The region to whose rows the transaction's snapshot is limited, and how these are found in a table. `None`: it sees all rows.
    ///
    /// # Errors
    /// `UndefinedObject`: the database has no such region.
    fn snapshot_region(
        &self,
        _table: &TableRef,
    ) -> Result<Option<catalog::publication::RegionFilter>, datum::DatumError> {
        Ok(None)
    }

    /// Whether reading all of a table takes a request to another region.
    fn is_remote(&self, _table: &TableRef) -> bool {
        false
    }
    /// The longest round trip to the regions of a remote table, if it is known.
    fn measured_round_trip_ms(&self, _table: &TableRef) -> Option<u32> {
        None
    }
    /// Whether a residency policy keeps the rows of this aggregate in some other region, and lets the aggregate come here.
    fn needs_summary(&self, _summary: &Summary) -> bool {
        false
    }
    /// The id of the policy module of that name.
    fn policy_module(&self, _name: &str) -> Option<u32> {
        None
    }
    /// What the last ANALYZE of a table has found; `None`: nothing is known.
    fn statistics(&self, _table_id: u32) -> Option<Arc<TableStatistics>> {
        None
    }
}
