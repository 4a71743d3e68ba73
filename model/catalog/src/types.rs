//! Types as descriptors hold them: what they are to values, and which other types they need.

use crate::descriptor::{
    ColumnDescriptor, DescriptorKind, EnumDescriptor, EnumMember, TableDescriptor, TypeDefinition, UsedEnum,
    enum_type,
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
        (Some(TypeKind::Range | TypeKind::Multirange), [part]) => CatalogType::Range(part.sql_type()),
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
        collations: columns.iter().map(|column| column.collation_id).collect(),
    }
}

impl EnumDescriptor {
    pub fn catalog_type(&self, id: u32) -> CatalogType {
        catalog_type(id, &self.members, self.definition.as_ref())
    }

    /// `pg_enum.enumsortorder` of a member.
    pub fn sort_order(&self, index: usize) -> f32 {
        self.sort_orders.get(index).copied().unwrap_or((index + 1) as f32)
    }

    /// Adds a member at an index. As in PostgreSQL the others keep their sort orders, until a `real` has no room between two.
    pub fn insert_member(&mut self, index: usize, member: EnumMember) {
        let mut orders: Vec<f32> = (0..self.members.len()).map(|at| self.sort_order(at)).collect();
        let order = match (index.checked_sub(1).map(|at| orders[at]), orders.get(index).copied()) {
            (Some(low), Some(high)) => (low + high) / 2.0,
            (Some(low), None) => low + 1.0,
            (None, Some(high)) => high - 1.0,
            (None, None) => 1.0,
        };
        orders.insert(index, order);

        self.members.insert(index, member);
        self.sort_orders = if orders.is_sorted_by(|a, b| a < b) { orders } else { Vec::new() };
    }

    /// Whether a key of `part_comments` still means a constraint or an attribute.
    pub fn has_part(&self, key: u32) -> bool {
        self.definition.as_ref().is_some_and(|own| {
            own.checks.iter().any(|check| check.oid == key)
                || own.columns.iter().any(|column| column.id == key)
        })
    }

    /// Whether it has what stands behind `Feature::PartsOfTypes`.
    pub(crate) fn has_gated_parts(&self) -> bool {
        // Only a composite type numbers its columns.
        let is_collated = |own: &TypeDefinition| {
            own.next_column_id != 0 && own.columns.iter().any(|column| column.collation_id != 0)
        };
        !self.part_comments.is_empty() || self.definition.as_ref().is_some_and(is_collated)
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
        all.set_search_objects(crate::search::ready(&self.search_objects));
        all
    }

    /// The type of its rows; `id` is its own.
    pub fn row_type(&self, id: u32) -> RowType {
        row_type(TypeKind::TableRow.type_id(id), self.visible_columns())
    }

    /// Its row type as another table keeps it. The copies that releases before 0.11 have made lack the collations.
    pub fn row_definition(&self) -> TypeDefinition {
        let bare = |column: &ColumnDescriptor| ColumnDescriptor {
            collation_id: column.collation_id,
            ..ColumnDescriptor::of_type(column.id, &column.name, column.sql_type())
        };
        TypeDefinition { columns: self.visible_columns().map(bare).collect(), ..Default::default() }
    }
}

/// Whether a descriptor has a column, an attribute or a key that stands behind `Feature::NestedArrays`.
pub(crate) fn has_nested_array(kind: &DescriptorKind) -> bool {
    let is_nested = |column: &ColumnDescriptor| TypeId(column.type_oid).is_nested_array();
    match kind {
        DescriptorKind::Table(table) => {
            let converted = table.conversions().map(|assignment| &assignment.column);
            let mut keys = table.indexes.iter().flat_map(|index| index.expressions());
            table.shapes().flat_map(|shape| &shape.columns).chain(converted).any(is_nested)
                || keys.any(|key| TypeId(key.type_oid).is_nested_array())
        }
        DescriptorKind::Enum(ty) => ty.definition.iter().flat_map(|own| &own.columns).any(is_nested),
        _ => false,
    }
}
