//! The types that users make: how their numbers tell their kind, and what is known of them at one version of the catalog.
//!
//! ```text
//! bit 31          set in the type of arrays of arrays (`array::nested`)
//! bits 28 to 30   the kind: 0 enum, 1 domain, 2 composite, 3 range, 4 multirange, 6 and 7 the row of a table;
//!                 the catalog shows constraints under 5
//! bits 1 to 27    the number of the object, which is even; of a table's row: bits 1 to 28, the table's id
//! bit 0           set in the type of its arrays
//! ```
//! So keys, columns of Arrow and the choice of an operator need no catalog. The numbers are stored.

pub(crate) mod search_objects;

use crate::range_types::RangeType;
use crate::record::RowType;
use crate::types::FIRST_CATALOG_TYPE;
use crate::{Datum, DatumError, EnumType, SqlType, TypeId};
use search_objects::{Mapped, Objects};
use std::collections::BTreeMap;
use std::sync::Arc;

const KIND_SHIFT: u32 = 28;
/// The ids of objects lie below this number.
pub const OBJECT_IDS_END: u32 = 1 << KIND_SHIFT;

/// What kind of type a number of the catalog stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TypeKind {
    Enum = 0,
    /// No value has such a type: see `SqlType::domain`.
    Domain = 1,
    Composite = 2,
    Range = 3,
    Multirange = 4,
    TableRow = 6,
}

impl TypeKind {
    /// The type of this kind that has an even object id, or that is the row of the table with this id.
    pub const fn type_id(self, object_id: u32) -> TypeId {
        let number = if matches!(self, TypeKind::TableRow) { object_id << 1 } else { object_id };
        TypeId(((self as u32) << KIND_SHIFT) + number)
    }
}

impl TypeId {
    /// `None` for a built-in type and for a type of arrays.
    pub const fn kind(self) -> Option<TypeKind> {
        if self.0 < FIRST_CATALOG_TYPE || self.0 & 1 == 1 {
            return None;
        }
        match self.0 >> KIND_SHIFT {
            0 => Some(TypeKind::Enum),
            1 => Some(TypeKind::Domain),
            2 => Some(TypeKind::Composite),
            3 => Some(TypeKind::Range),
            4 => Some(TypeKind::Multirange),
            6 | 7 => Some(TypeKind::TableRow),
            _ => None,
        }
    }

    /// The type of the catalog that it is, or that its elements have.
    pub fn catalog_type(self) -> Option<TypeId> {
        Some(TypeId(self.unnested().0 & !1)).filter(|ty| ty.kind().is_some())
    }

    pub const fn is_domain(self) -> bool {
        matches!(self.kind(), Some(TypeKind::Domain))
    }

    /// Whether it is a composite type, or the row type of a table.
    pub const fn is_composite(self) -> bool {
        matches!(self.kind(), Some(TypeKind::Composite | TypeKind::TableRow))
    }

    /// Whether its values are rows, of a composite type or of none.
    pub fn is_row(self) -> bool {
        self == TypeId::RECORD || self.is_composite()
    }

    /// The table or view whose row type it is.
    pub fn table_id(self) -> Option<u32> {
        (self.kind() == Some(TypeKind::TableRow)).then(|| (self.0 - TypeKind::TableRow.type_id(0).0) >> 1)
    }

    /// Whether it is the row type of a system catalog, such as `pg_class`.
    pub fn is_system_row(self) -> bool {
        self.table_id().is_some_and(|id| id < FIRST_CATALOG_TYPE)
    }

    /// The id of the descriptor that defines a type of the catalog, or 0 for the row type of a system catalog.
    pub fn descriptor_id(self) -> u32 {
        if self.is_system_row() { 0 } else { self.table_id().unwrap_or(self.0) }
    }

    /// `pg_type.typrelid` of a composite type.
    pub fn relation_id(self) -> u32 {
        self.table_id().unwrap_or(self.0 % OBJECT_IDS_END)
    }
}

/// A domain. Its expressions are SQL text, which the planner binds.
#[derive(Clone, Debug)]
pub struct DomainType {
    pub id: TypeId,
    /// It may be a domain itself.
    pub base: SqlType,
    /// Its own, or that of the domain below it; 0: that of the base type.
    pub collation_id: u32,
    pub not_null: bool,
    pub default_sql: Option<String>,
    /// Names and conditions over `value`, in the order of the names.
    pub checks: Vec<(String, String)>,
}

impl DomainType {
    pub fn sql_type(&self) -> SqlType {
        self.base.in_domain(self.id)
    }
}

/// The definition of one type.
#[derive(Clone, Debug)]
pub enum CatalogType {
    Enum(Arc<EnumType>),
    Domain(Arc<DomainType>),
    Composite(Arc<RowType>),
    /// A range type with its subtype, or a multirange type with its range type. Its number tells all of it but a domain.
    Range(SqlType),
}

/// Gives the row type of the table with an id.
pub type TableRows = Arc<dyn Fn(u32) -> Option<RowType> + Send + Sync>;
/// Gives the row type of the system catalog with an OID.
pub type SystemRows = fn(u32) -> Option<RowType>;

/// The types of a catalog, of all kinds, and its objects of text search. Cheap to clone.
#[derive(Clone, Default)]
pub struct EnumTypes {
    types: Arc<BTreeMap<u32, CatalogType>>,
    /// Tables are many and change often, so their row types are made on demand.
    tables: Option<TableRows>,
    system_rows: Option<SystemRows>,
    search: Option<Arc<Objects>>,
}

impl std::fmt::Debug for EnumTypes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.types.fmt(f)
    }
}

fn undefined(ty: TypeId) -> DatumError {
    DatumError::UndefinedObject(format!("type {ty} does not exist"))
}

impl EnumTypes {
    pub fn with_tables(self, tables: TableRows) -> EnumTypes {
        EnumTypes { tables: Some(tables), ..self }
    }

    pub fn with_system_rows(self, rows: SystemRows) -> EnumTypes {
        EnumTypes { system_rows: Some(rows), ..self }
    }

    /// Replaces the configurations and dictionaries that it has beside the predefined ones.
    pub fn set_search_objects(&mut self, objects: Option<Objects>) {
        self.search = objects.map(Arc::new);
    }

    pub fn has_search_objects(&self) -> bool {
        self.search.is_some()
    }

    pub(crate) fn configuration(&self, oid: u32) -> Result<&Mapped, DatumError> {
        search_objects::configuration(self.search.as_deref(), oid)
    }

    pub(crate) fn dictionary(&self, oid: u32) -> Result<&text_search::Dictionary, DatumError> {
        search_objects::dictionary(self.search.as_deref(), oid)
    }

    /// # Errors
    /// `UndefinedObject`: the catalog has no such type (any more).
    pub fn find(&self, ty: TypeId) -> Result<CatalogType, DatumError> {
        let of_table = || {
            let id = ty.table_id()?;
            let row = self.tables.as_ref()?(id).or_else(|| self.system_rows?(id))?;
            Some(CatalogType::Composite(Arc::new(row)))
        };
        self.types.get(&ty.0).cloned().or_else(of_table).ok_or_else(|| undefined(ty))
    }

    /// An enum type.
    ///
    /// # Errors
    /// As `find`.
    pub fn get(&self, ty: TypeId) -> Result<&Arc<EnumType>, DatumError> {
        let Some(CatalogType::Enum(found)) = self.types.get(&ty.0) else { return Err(undefined(ty)) };
        Ok(found)
    }

    /// # Errors
    /// As `find`.
    pub fn domain(&self, ty: TypeId) -> Result<Arc<DomainType>, DatumError> {
        let CatalogType::Domain(found) = self.find(ty)? else { return Err(undefined(ty)) };
        Ok(found)
    }

    /// # Errors
    /// As `find`.
    pub fn composite(&self, ty: TypeId) -> Result<Arc<RowType>, DatumError> {
        let CatalogType::Composite(found) = self.find(ty)? else { return Err(undefined(ty)) };
        Ok(found)
    }

    /// The subtype of a range type or a multirange type, with its domain.
    ///
    /// # Errors
    /// As `find`.
    pub fn subtype(&self, kind: RangeType) -> Result<SqlType, DatumError> {
        if kind.range.kind().is_none() {
            return Ok(kind.subtype.plain());
        }
        let CatalogType::Range(found) = self.find(kind.range)? else { return Err(undefined(kind.range)) };
        Ok(found)
    }

    /// Adds an enum type.
    pub fn insert(&mut self, ty: EnumType) {
        self.define(ty.id, CatalogType::Enum(Arc::new(ty)));
    }

    pub fn define(&mut self, id: TypeId, ty: CatalogType) {
        Arc::make_mut(&mut self.types).insert(id.0, ty);
    }

    pub fn remove(&mut self, ty: TypeId) {
        if self.types.contains_key(&ty.0) {
            Arc::make_mut(&mut self.types).remove(&ty.0);
        }
    }

    /// The type that a number means. A domain becomes its base type with the domain noted, and so does an array of one.
    ///
    /// # Errors
    /// As `find`; `FeatureNotSupported`: the elements would be arrays of arrays, or of citext.
    pub fn sql_type(&self, id: TypeId) -> Result<SqlType, DatumError> {
        let Some(domain) = id.catalog_type().filter(|ty| ty.is_domain()) else { return Ok(id.plain()) };
        let ty = self.domain(domain)?.sql_type();
        if id == domain {
            return Ok(ty);
        }
        ty.array().filter(|_| ty.id != TypeId::CITEXT_ARRAY).ok_or_else(|| {
            DatumError::FeatureNotSupported(format!(
                "an array of {domain}, a domain over {}, is not supported",
                ty.id
            ))
        })
    }

    /// Gives a value from storage what only the catalog knows: labels to enum values, and their type to rows.
    ///
    /// # Errors
    /// `UnknownEnumPlace`: the value was written by a newer version of the catalog.
    pub fn restore(&self, ty: TypeId, datum: &mut Datum) -> Result<(), DatumError> {
        let Some(own) = ty.catalog_type() else { return Ok(()) };
        match datum {
            Datum::Enum(_) => self.get(own)?.name(datum),
            Datum::Array(array) => {
                Arc::make_mut(array).values.iter_mut().try_for_each(|element| self.restore(own, element))
            }
            Datum::Record(slots) if slots.type_id() != own => {
                let row_type = self.composite(own)?;
                let mut values = Vec::with_capacity(row_type.types.len());
                for (number, ty) in row_type.numbers.iter().zip(&row_type.types) {
                    let mut value = slots.get(*number as usize - 1).cloned().unwrap_or(Datum::Null);
                    self.restore(ty.id, &mut value)?;
                    values.push(value);
                }
                *datum = Datum::Record(crate::Record::typed(row_type, values));
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
