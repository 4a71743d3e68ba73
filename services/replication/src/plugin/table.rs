//! The tables that a stream has met, each with the catalog as of its changes. A type may since have been renamed or dropped.

use crate::changes::Relation;
use catalog::{Descriptor, DescriptorKind};
use datum::{EvalContext, TypeId};
use router::session::shared::SessionShared;
use std::collections::HashMap;
use std::sync::Arc;
use tables::SessionCatalog;

/// Dropped tables would accumulate. Beyond this number all are forgotten, and described again.
const TABLES_MAX: usize = 4096;

pub(super) struct Table {
    pub relation: Arc<Relation>,
    /// Formats values by the consumer's settings.
    pub eval: EvalContext,
    /// For each column, as `format_type` prints it without a modifier.
    pub type_names: Vec<String>,
    /// The consumer has received the Relation message of this version.
    pub is_described: bool,
    catalog: Arc<SessionCatalog>,
}

impl Table {
    /// The schema and name of a type in `pg_type`. The schema of built-in types is empty.
    pub fn catalog_name(&self, ty: TypeId) -> (String, String) {
        if let Some(info) = ty.info().filter(|_| !ty.is_of_extension()) {
            return (String::new(), info.name.to_owned());
        }
        if let Some(element) = ty.element() {
            let (schema, name) = self.catalog_name(element);
            return (schema, format!("_{name}"));
        }

        let without_path = SessionCatalog { search_path: Arc::default(), ..(*self.catalog).clone() };
        let (schema, name) = tables::names::split_relation(&type_name(&without_path, ty)).unwrap_or_default();
        (schema.unwrap_or_default(), name)
    }
}

fn type_name(catalog: &SessionCatalog, ty: TypeId) -> String {
    catalog.virtuals.reg_out(catalog, TypeId::REGTYPE.0, ty.0).unwrap_or_else(|| ty.0.to_string())
}

/// A stream keeps no history of roles, so `regrole` values get the names that the session knows.
fn catalog_of(relation: &Relation, session: &SessionCatalog) -> SessionCatalog {
    let is_role = |ty: TypeId| ty.element().unwrap_or(ty) == TypeId::REGROLE;
    let names_roles = relation.columns.iter().any(|column| is_role(column.ty.id));

    let mut snapshot = relation.catalog.within(session.database_id);
    for (id, role) in session.snapshot.roles().filter(|(id, _)| names_roles || *id == session.user_id) {
        snapshot.put(Descriptor::new(id, DescriptorKind::Role((**role).clone())));
    }
    SessionCatalog { snapshot: Arc::new(snapshot), ..session.clone() }
}

pub(super) struct Tables {
    pub eval: EvalContext,
    session: Arc<SessionShared>,
    by_id: HashMap<u32, Table>,
}

impl Tables {
    pub fn new(session: Arc<SessionShared>, eval: EvalContext) -> Tables {
        Tables { eval, session, by_id: HashMap::new() }
    }

    pub fn of(&mut self, relation: &Arc<Relation>) -> &mut Table {
        match self.by_id.get(&relation.id) {
            Some(known) if !Arc::ptr_eq(&known.relation, relation) => _ = self.by_id.remove(&relation.id),
            None if self.by_id.len() >= TABLES_MAX => self.by_id.clear(),
            _ => {}
        }

        self.by_id.entry(relation.id).or_insert_with(|| {
            let catalog = Arc::new(catalog_of(relation, &self.session.catalog()));
            let eval = EvalContext {
                enums: relation.types.clone(),
                session: Some(self.session.pinned(catalog.clone())),
                ..self.eval.clone()
            };
            let type_names =
                relation.columns.iter().map(|column| type_name(&catalog, column.ty.declared().id)).collect();
            Table { relation: relation.clone(), eval, type_names, is_described: false, catalog }
        })
    }
}
