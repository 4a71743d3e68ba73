//! All SQL text that a descriptor holds, for the gate of an upgrade: every router must be able to bind it.

use crate::descriptor::{ColumnDescriptor, DescriptorKind, TableDescriptor, TypeDefinition};

impl DescriptorKind {
    /// Those of a table or a domain. One may come twice.
    pub fn stored_expressions(&self) -> Vec<&String> {
        match self {
            DescriptorKind::Table(table) => table.stored_expressions().collect(),
            DescriptorKind::Enum(ty) => ty.definition.iter().flat_map(TypeDefinition::expressions).collect(),
            _ => Vec::new(),
        }
    }

    /// That of a view, or those of a table's row-security policies and triggers.
    pub fn stored_queries(&self) -> Vec<&String> {
        let DescriptorKind::Table(table) = self else { return Vec::new() };
        table.kept_conditions().chain(table.view.as_deref()).map(|query| &query.sql).collect()
    }
}

impl TypeDefinition {
    /// The default and the checks of a domain.
    pub fn expressions(&self) -> impl Iterator<Item = &String> {
        self.columns
            .iter()
            .flat_map(column_expressions)
            .chain(self.checks.iter().map(|check| &check.check_sql))
    }
}

impl TableDescriptor {
    /// All its expressions, also those of changes that are under way.
    pub fn stored_expressions(&self) -> impl Iterator<Item = &String> {
        let of_scaffolds = self.scaffolds.iter().flat_map(|scaffold| &scaffold.checks);
        let versions = std::iter::once(self).chain(self.rewritten_versions());
        let of_rows = versions.flat_map(TableDescriptor::row_expressions);
        of_rows.chain(of_scaffolds.map(|check| &check.check_sql)).chain(self.key_expressions())
    }

    /// Whether queries find rows by computing a column: it names their region or their shard.
    pub fn places_rows_by(&self, column_id: u32) -> bool {
        self.all_indexes().any(|index| [index.region_column_id, index.shard_column_id].contains(&column_id))
    }

    /// Whether the functions of a generated column run under the settings of each writer, and not under those of the table's copies.
    pub fn follows_writer(&self, column: &ColumnDescriptor) -> bool {
        column.generated_sql.as_deref().is_some_and(crate::strict::is_strict)
            && !self.places_rows_by(column.id)
    }

    /// Its defaults, generated columns, checks and conversions.
    pub fn row_expressions(&self) -> impl Iterator<Item = &String> {
        let of_columns = self.shapes().flat_map(|shape| &shape.columns).flat_map(column_expressions);
        let of_checks = self.shapes().flat_map(|shape| &shape.checks).map(|check| &check.check_sql);
        of_columns.chain(of_checks).chain(self.conversions().map(|assignment| &assignment.sql))
    }

    /// Those of its indexes, its partition key and its statistics objects.
    pub fn key_expressions(&self) -> impl Iterator<Item = &String> {
        let of_partitioning = self.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
        let of_statistics = self.statistics_objects().flat_map(|object| &object.keys);
        let of_keys = of_partitioning.chain(of_statistics).filter_map(|key| key.expression.as_ref());
        let of_indexes = self.occupied_indexes().flat_map(|index| index.expressions());
        of_indexes.chain(of_keys).map(|expression| &expression.sql)
    }
}

fn column_expressions(column: &ColumnDescriptor) -> impl Iterator<Item = &String> {
    column.default_sql.iter().chain(&column.generated_sql)
}
