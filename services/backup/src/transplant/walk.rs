//! Visits every id and every kept text of a descriptor. A new field that holds either must be added here.
//!
//! Deliberately absent: what `settle` takes out first, and stored values, which `values` knows.

use super::numbers::Sort;
use super::text;
use catalog::built_routines::{AggregateSteps, Support};
use catalog::descriptor::TypeDefinition;
use catalog::index::IndexExpression;
use catalog::publication::Publication;
use catalog::routine::StoredType;
use catalog::routine_copies::RoutineCopies;
use catalog::search::SearchObject;
use catalog::view::ViewDefinition;
use catalog::{
    ColumnDescriptor, ConstraintDescriptor, DatabaseDescriptor, DescriptorKind, IndexColumn, IndexDescriptor,
    RoutineDescriptor, TableDescriptor, rights,
};
use datum::TypeId;
use std::collections::BTreeMap;

pub trait Visitor {
    /// What takes the place of an id. It is also asked about 0 and what is built in.
    fn id(&mut self, sort: Sort, id: u32) -> u32;

    /// `_fills`: the table's column whose default or generated value this is.
    fn text(&mut self, sql: &mut String, _fills: Option<u32>) {
        *sql = text::with_ids(sql, &mut |sort, id| self.id(sort, id));
    }
}

pub fn walk(object: &mut DescriptorKind, visitor: &mut dyn Visitor) {
    rights::replace_roles(object, &mut |role| visitor.id(Sort::Role, role));

    let mut walk = Walk(visitor);
    match object {
        DescriptorKind::Database(database) => walk.database(database),
        DescriptorKind::Schema(schema) => walk.object(&mut schema.database_id),
        DescriptorKind::Table(table) => walk.table(table),
        DescriptorKind::Sequence(own) => {
            walk.objects([&mut own.database_id, &mut own.schema_id, &mut own.owned_by_table]);
            walk.id(Sort::Domicile, &mut own.domicile_id);
        }
        DescriptorKind::Enum(ty) => {
            walk.objects([&mut ty.database_id, &mut ty.schema_id]);
            walk.definition(&mut ty.definition);
            // The numbers of attributes lie below all ids, and so stay.
            walk.keys_of(&mut ty.part_comments);
        }
        DescriptorKind::PolicyModule(module) => walk.object(&mut module.database_id),
        DescriptorKind::Routine(routine) => walk.routine(routine),
        DescriptorKind::Role(_) | DescriptorKind::Cluster(_) => {}
    }
}

struct Walk<'v>(&'v mut dyn Visitor);

impl Walk<'_> {
    fn id(&mut self, sort: Sort, id: &mut u32) {
        *id = self.0.id(sort, *id);
    }

    fn object(&mut self, id: &mut u32) {
        self.id(Sort::Object, id);
    }

    fn objects<'a>(&mut self, ids: impl IntoIterator<Item = &'a mut u32>) {
        ids.into_iter().for_each(|id| self.object(id));
    }

    fn keys_of<T>(&mut self, by_oid: &mut BTreeMap<u32, T>) {
        let old = std::mem::take(by_oid);
        by_oid.extend(old.into_iter().map(|(oid, value)| (self.0.id(Sort::Object, oid), value)));
    }

    fn database(&mut self, database: &mut DatabaseDescriptor) {
        self.id(Sort::Domicile, &mut database.domicile_id);
        self.id(Sort::Domicile, &mut database.global_domicile_id);
        for region in &mut database.regions {
            self.id(Sort::Domicile, &mut region.domicile_id);
        }

        self.object(&mut database.region_type_id);
        self.objects(database.settings.iter_mut().map(|setting| &mut setting.database_id));
        self.objects(database.extensions.iter_mut().flat_map(|own| [&mut own.oid, &mut own.schema_id]));
        self.objects(
            database.default_privileges.iter_mut().flat_map(|set| [&mut set.oid, &mut set.schema_id]),
        );
        self.objects(database.collations.iter_mut().flat_map(|own| [&mut own.rules.oid, &mut own.schema_id]));
        self.search_objects(&mut database.search_objects);
        self.objects(database.subscriptions.iter_mut().map(|own| &mut own.oid));
        database.publications.iter_mut().for_each(|own| self.publication(own));
    }

    fn publication(&mut self, publication: &mut Publication) {
        self.object(&mut publication.oid);
        self.keys_of(&mut publication.schemas);
        self.objects(publication.schemas.values_mut());
        self.keys_of(&mut publication.tables);
        for listed in publication.tables.values_mut() {
            self.object(&mut listed.oid);
            listed.filter_sql.iter_mut().for_each(|sql| self.0.text(sql, None));
        }
    }

    fn search_objects(&mut self, objects: &mut [SearchObject]) {
        for own in objects {
            self.objects([&mut own.oid, &mut own.schema_id]);
            self.objects(own.mappings.iter_mut().map(|mapping| &mut mapping.dictionary));
        }
    }

    fn table(&mut self, table: &mut TableDescriptor) {
        self.objects([&mut table.database_id, &mut table.schema_id, &mut table.of_type]);
        self.id(Sort::Domicile, &mut table.domicile_id);
        for column in &mut table.columns {
            let id = column.id;
            self.column(column, Some(id));
        }
        for index in std::iter::once(&mut table.primary).chain(&mut table.indexes) {
            self.index(index);
        }
        self.checks(&mut table.checks);
        for call in table.residency_calls_mut() {
            self.0.text(call, None);
        }

        for object in &mut table.defined_statistics {
            self.object(&mut object.oid);
            self.keys(&mut object.keys);
        }
        self.objects(
            table.storage.iter_mut().flat_map(|own| [&mut own.clustered_oid, &mut own.identity_oid]),
        );
        self.keys_of(&mut table.index_comments);
        self.keys_of(&mut table.constraint_comments);

        self.copies_in_table(table);
        self.links_of_table(table);
        self.queries_of_table(table);
    }

    fn copies_in_table(&mut self, table: &mut TableDescriptor) {
        for used in &mut table.enums {
            self.object(&mut used.type_id);
            self.definition(&mut used.definition);
        }
        self.objects(table.collations.iter_mut().map(|rules| &mut rules.oid));
        self.search_objects(&mut table.search_objects);
        self.copies(&mut table.routines);
    }

    fn links_of_table(&mut self, table: &mut TableDescriptor) {
        for key in &mut table.foreign_keys {
            self.objects([&mut key.oid, &mut key.parent_id, &mut key.parent_index_oid]);
            self.objects(key.derived.iter_mut().flat_map(|own| [&mut own.oid, &mut own.partition_id]));
        }
        self.objects(&mut table.referenced_by);
        self.objects(&mut table.disabled_foreign_keys);
        self.objects(&mut table.used_by_views);
        self.objects(&mut table.used_by_row_policies);
        self.objects(&mut table.used_by_triggers);
        self.objects(&mut table.inherits_from);
        self.objects(&mut table.inherited_by);
        table.inherited_by.sort_unstable();
        self.objects(&mut table.inherited_check_oids);

        if let Some(by) = &mut table.partitioning {
            self.keys(&mut by.keys);
            self.objects(by.members.iter_mut().map(|member| &mut member.table_id));
            self.objects(by.sort_keys.values_mut().map(|keys| &mut keys.type_oid));
        }
        if let Some(of) = &mut table.partition_of {
            self.object(&mut of.parent_id);
            self.keys_of(&mut of.inherited);
            self.objects(of.inherited.values_mut());
            self.objects(&mut of.referenced_above);
            self.objects(&mut of.adopted);
        }
    }

    fn queries_of_table(&mut self, table: &mut TableDescriptor) {
        self.query(table.view.as_deref_mut());
        for policy in table.row_security.iter_mut().flat_map(|security| &mut security.policies) {
            self.object(&mut policy.oid);
            self.query(policy.using.as_mut());
            self.query(policy.check.as_mut());
        }
        for trigger in &mut table.triggers {
            self.objects([&mut trigger.oid, &mut trigger.routine_id, &mut trigger.parent_oid]);
            self.query(trigger.condition.as_mut());
            if let Some(own) = &mut trigger.constraint {
                self.objects([&mut own.oid, &mut own.other_table_id, &mut own.parent_oid]);
            }
        }
    }

    fn column(&mut self, column: &mut ColumnDescriptor, fills: Option<u32>) {
        self.objects([&mut column.type_oid, &mut column.domain_oid]);
        self.objects([&mut column.collation_id, &mut column.owned_sequence]);
        for sql in column.default_sql.iter_mut().chain(&mut column.generated_sql) {
            self.0.text(sql, fills);
        }
    }

    fn checks(&mut self, checks: &mut [ConstraintDescriptor]) {
        for check in checks {
            self.object(&mut check.oid);
            self.0.text(&mut check.check_sql, None);
        }
    }

    fn definition(&mut self, definition: &mut Option<TypeDefinition>) {
        let Some(definition) = definition else { return };
        for column in &mut definition.columns {
            self.column(column, None);
        }
        self.checks(&mut definition.checks);
        self.object(&mut definition.distance_function);
    }

    fn index(&mut self, index: &mut IndexDescriptor) {
        self.object(&mut index.oid);
        self.keys(&mut index.columns);
        self.expression(index.predicate.as_deref_mut());

        self.id(Sort::Domicile, &mut index.domicile_id);
        for part in &mut index.partitions {
            self.id(Sort::Domicile, &mut part.domicile_id);
        }
        if let Some(together) = &mut index.together {
            self.id(Sort::Group, &mut together.group);
            self.objects([&mut together.parent_id, &mut together.foreign_key_oid]);
        }
    }

    fn keys(&mut self, keys: &mut [IndexColumn]) {
        for key in keys {
            self.object(&mut key.collation_id);
            self.expression(key.expression.as_mut());
        }
    }

    fn expression(&mut self, expression: Option<&mut IndexExpression>) {
        let Some(expression) = expression else { return };
        self.0.text(&mut expression.sql, None);
        self.object(&mut expression.type_oid);
        self.objects(expression.sort_keys.iter_mut().map(|keys| &mut keys.type_oid));
        self.copies(&mut expression.routines);
    }

    fn query(&mut self, query: Option<&mut ViewDefinition>) {
        let Some(query) = query else { return };
        self.0.text(&mut query.sql, None);
        self.object(&mut query.rule_oid);
        self.objects(query.filled_from.iter_mut().flat_map(|sources| &mut sources.table_ids));
        self.objects(
            query.sources.iter_mut().filter(|source| !source.is_system).map(|source| &mut source.id),
        );

        let named = query.types.iter_mut().chain(&mut query.collations).chain(&mut query.routines);
        self.objects(named.map(|named| &mut named.oid));
        self.objects(query.literals.iter_mut().map(|literal| &mut literal.type_oid));
        self.objects(query.row_shapes.iter_mut().map(|shape| &mut shape.type_oid));
    }

    fn copies(&mut self, copies: &mut Option<Box<RoutineCopies>>) {
        let Some(copies) = copies.as_deref_mut() else { return };
        for copy in &mut copies.routines {
            self.object(&mut copy.id);
            self.routine(&mut copy.routine);
        }
        let named = copies.types.iter_mut().chain(&mut copies.collations).chain(&mut copies.search_objects);
        self.objects(named.map(|named| &mut named.oid));
        self.objects(copies.collation_rules.iter_mut().map(|rules| &mut rules.oid));
    }

    fn routine(&mut self, routine: &mut RoutineDescriptor) {
        self.objects([&mut routine.database_id, &mut routine.schema_id]);
        for parameter in &mut routine.parameters {
            self.stored_type(&mut parameter.ty);
            self.query(parameter.default.as_mut());
        }
        self.stored_type(&mut routine.result);

        // A quoted body is only text, whose names are looked up when it runs.
        if routine.body_names.is_some() {
            self.0.text(&mut routine.body, None);
            self.query(routine.body_names.as_mut());
        }

        if let Some(aggregate) = routine.aggregate.as_deref_mut() {
            self.id(Sort::Value, &mut aggregate.sort_operator);
            for steps in std::iter::once(&mut aggregate.steps).chain(&mut aggregate.moving) {
                self.steps(steps);
            }
        }
        self.support(routine.operator.as_mut().map(|operator| &mut operator.function));
        self.support(routine.cast.as_mut().and_then(|cast| cast.function.as_mut()));
    }

    fn stored_type(&mut self, stored: &mut StoredType) {
        let mut ty = stored.sql_type();
        let new = [ty.id, ty.domain].map(|old| TypeId(self.0.id(Sort::Object, old.0)));
        if new != [ty.id, ty.domain] {
            [ty.id, ty.domain] = new;
            *stored = ty.into();
        }
    }

    fn steps(&mut self, steps: &mut AggregateSteps) {
        self.object(&mut steps.state_type);
        for function in [Some(&mut steps.transition), steps.finish.as_mut(), steps.further.as_mut()] {
            self.support(function);
        }
    }

    fn support(&mut self, function: Option<&mut Support>) {
        self.objects(function.filter(|own| own.built_in.is_none()).map(|own| &mut own.oid));
    }
}
