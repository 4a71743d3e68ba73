//! Types as descriptors hold them: what they are to values, and which other types they need.

use crate::descriptor::{
    ColumnDescriptor, EnumDescriptor, EnumMember, TableDescriptor, TypeDefinition, UsedEnum, enum_type,
};
use datum::catalog_types::{CatalogType, DomainType};
use datum::record::RowType;
use datum::{EnumTypes, SqlType, TypeId, TypeKind, types};
use std::sync::Arc;

fn catalog_type(id: u32, members: &[EnumMember], definition: Option<&TypeDefinition>) -> CatalogType {
    let Some(definition) = definition else { return CatalogType::Enum(Arc::new(enum_type(id, members))) };
    match (TypeId(id).kind(), &definition.columns[..]) {
        (Some(TypeKind::Domain), [value]) => {
            let mut checks: Vec<_> =
                definition.checks.iter().map(|check| (check.name.clone(), check.check_sql.clone())).collect();
            checks.sort();
            CatalogType::Domain(Arc::new(DomainType {
                id: TypeId(id),
                base: value.sql_type(),
                collation_id: value.collation_id,
                not_null: value.not_null,
                default_sql: value.default_sql.clone(),
                checks,
            }))
        }
        (Some(TypeKind::Range | TypeKind::Multirange), _) => CatalogType::Range,
        (_, columns) => CatalogType::Composite(Arc::new(row_type(TypeId(id), columns.iter()))),
    }
}

fn row_type<'a>(id: TypeId, columns: impl Iterator<Item = &'a ColumnDescriptor>) -> RowType {
    let columns: Vec<_> = columns.collect();
    RowType {
        id,
        names: columns.iter().map(|column| Arc::from(column.name.as_str())).collect(),
        types: columns.iter().map(|column| column.sql_type()).collect(),
        numbers: columns.iter().map(|column| column.id).collect(),
    }
}

impl EnumDescriptor {
    pub fn catalog_type(&self, id: u32) -> CatalogType {
        catalog_type(id, &self.members, self.definition.as_ref())
    }

    /// The copy that a table keeps.
    pub fn used(&self, id: u32) -> UsedEnum {
        UsedEnum { type_id: id, members: self.members.clone(), definition: self.definition.clone() }
    }
}

impl TypeDefinition {
    /// The collations that it names itself, and 0.
    pub fn named_collations(&self) -> impl Iterator<Item = u32> {
        let defaults = self.columns.iter().flat_map(|column| &column.default_sql);
        let texts = defaults.chain(self.checks.iter().map(|check| &check.check_sql));
        self.columns
            .iter()
            .map(|column| column.collation_id)
            .chain(texts.flat_map(|sql| datum::collation::marked(sql)))
    }

    /// The types of the catalog that it names itself. One may come several times.
    pub fn named_types(&self) -> impl Iterator<Item = TypeId> {
        let defaults = self.columns.iter().flat_map(|column| &column.default_sql);
        let texts = defaults.chain(self.checks.iter().map(|check| &check.check_sql));
        let of_columns = self.columns.iter().filter_map(ColumnDescriptor::declared_type);
        of_columns.chain(texts.flat_map(|sql| types::marked(sql)))
    }
}

impl ColumnDescriptor {
    /// A column with a name and a type, and nothing else.
    pub fn of_type(id: u32, name: &str, ty: SqlType) -> ColumnDescriptor {
        ColumnDescriptor { id, name: name.to_owned(), ..Default::default() }.with_type(ty)
    }

    pub fn with_type(self, ty: SqlType) -> ColumnDescriptor {
        ColumnDescriptor { type_oid: ty.id.0, typmod: ty.typmod, domain_oid: ty.domain.0, ..self }
    }

    /// The type of the catalog with which it, or its elements, were declared.
    pub fn declared_type(&self) -> Option<TypeId> {
        self.sql_type().declared().id.catalog_type()
    }
}

impl TableDescriptor {
    /// The types of which it holds copies.
    pub fn used_types(&self) -> EnumTypes {
        let mut all = EnumTypes::default();
        for UsedEnum { type_id, members, definition } in &self.enums {
            all.define(TypeId(*type_id), catalog_type(*type_id, members, definition.as_ref()));
        }
        all
    }

    /// The type of its rows; `id` is its own.
    pub fn row_type(&self, id: u32) -> RowType {
        row_type(TypeKind::TableRow.type_id(id), self.visible_columns())
    }

    /// Its row type as another table keeps it.
    pub fn row_definition(&self) -> TypeDefinition {
        let bare =
            |column: &ColumnDescriptor| ColumnDescriptor::of_type(column.id, &column.name, column.sql_type());
        TypeDefinition { columns: self.visible_columns().map(bare).collect(), ..Default::default() }
    }
}
