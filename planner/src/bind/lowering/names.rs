//! The catalog as the body of an inlined or pure routine sees it. It has no relations, so a body that names one does not bind.

use crate::plan::{Access, AccessObject};
use crate::view::{CatalogView, Enclosing, Relation, RoutineRef, TableRef};
use catalog::RoleDescriptor;
use catalog::collation::Rules;
use catalog::routine_copies::{RoutineCopies, RoutineCopy, add_once};
use catalog::view::NamedType;
use datum::collation::{self, Collation, predefined};
use datum::functions::string_any::quote_ident;
use datum::{DatumError, EnumTypes, TypeId};
use std::cell::RefCell;
use std::sync::Arc;

/// Looks names up schema by schema, and copies what it finds. `Copied` gives the same answers from these copies.
pub struct Copying<'a> {
    inner: &'a dyn CatalogView,
    search_path: &'a [String],
    pub enclosing: Enclosing,
    /// The copies are made for whoever writes the table, so the rights of the role at hand do not count.
    pub is_for_table: bool,
    /// The calls of extensions' functions that were not checked for that reason.
    pub unchecked: RefCell<Vec<Access>>,
    /// The owner of a SECURITY DEFINER routine, whose privileges on schemas count instead of the caller's.
    pub definer_id: Option<u32>,
    /// The role that needs EXECUTE on the functions of extensions, if not the caller. Unlike `definer_id`, it is set for a table too.
    pub runs_as: Option<u32>,
    /// The schemas of the routine's SET clause.
    pub set_path: Option<Vec<String>>,
    copies: RefCell<RoutineCopies>,
}

impl<'a> Copying<'a> {
    pub fn new(inner: &'a dyn CatalogView, search_path: &'a [String], enclosing: Enclosing) -> Copying<'a> {
        Copying {
            inner,
            search_path,
            enclosing,
            is_for_table: false,
            unchecked: RefCell::default(),
            definer_id: None,
            runs_as: None,
            set_path: None,
            copies: RefCell::default(),
        }
    }

    pub fn copies(&self) -> RoutineCopies {
        let stored_version = self.inner.postgres_version().stored();
        RoutineCopies {
            search_path: self.search_path.to_vec(),
            stored_version,
            ..self.copies.borrow().clone()
        }
    }

    fn schemas<'s>(&'s self, schema: Option<&'s str>) -> Vec<&'s str> {
        schema.map_or_else(|| self.search_path.iter().map(String::as_str).collect(), |schema| vec![schema])
    }

    fn find_type(
        &self,
        schema: Option<&str>,
        name: &str,
        find: impl Fn(&str) -> Option<TypeId>,
    ) -> Option<TypeId> {
        let (schema, ty) =
            self.schemas(schema).into_iter().find_map(|schema| Some((schema, find(schema)?)))?;
        add_once(&mut self.copies.borrow_mut().types, named(ty.0, schema, name));
        Some(ty)
    }

    fn copy_collation(&self, oid: u32) {
        if let Some(found) = self.inner.collation(oid) {
            add_once(&mut self.copies.borrow_mut().collation_rules, Rules::of(&found));
        }
    }
}

fn named(oid: u32, schema: &str, name: &str) -> NamedType {
    NamedType { oid, qualifier: schema.to_owned(), name: name.to_owned() }
}

impl CatalogView for Copying<'_> {
    fn postgres_version(&self) -> datum::PostgresVersion {
        self.inner.postgres_version()
    }
    fn binds_copies(&self) -> bool {
        self.inner.binds_copies()
    }
    fn current_database(&self) -> &str {
        self.inner.current_database()
    }
    fn current_user(&self) -> &str {
        self.inner.current_user()
    }
    fn search_path(&self) -> Vec<String> {
        self.search_path.to_vec()
    }
    fn schema_exists(&self, name: &str) -> bool {
        self.inner.schema_exists(name)
    }
    fn use_schema(&self, name: &str) -> Result<(), DatumError> {
        match self.definer_id {
            _ if self.is_for_table => Ok(()),
            Some(role_id) => self.inner.use_schema_as(role_id, name),
            None => self.inner.use_schema(name),
        }
    }
    fn use_schema_as(&self, role_id: u32, name: &str) -> Result<(), DatumError> {
        self.inner.use_schema_as(role_id, name)
    }
    fn unfiltered_search_path(&self) -> Vec<String> {
        self.set_path.clone().unwrap_or_else(|| self.inner.unfiltered_search_path())
    }
    /// A table's copies do not record the owners of routines, so its bodies must bind alike without them.
    fn role_name(&self, role_id: u32) -> Option<String> {
        if self.is_for_table { None } else { self.inner.role_name(role_id) }
    }
    fn relation(&self, _: Option<&str>, _: &str) -> Option<Relation> {
        None
    }
    /// Asking loads the table's row type.
    fn table_by_id(&self, id: u32) -> Option<TableRef> {
        self.inner.table_by_id(id);
        None
    }
    fn schema_name(&self, id: u32) -> Option<String> {
        self.inner.schema_name(id)
    }
    fn role(&self, _: &str) -> Option<Arc<RoleDescriptor>> {
        None
    }

    fn enum_named(&self, schema: Option<&str>, name: &str) -> Option<TypeId> {
        self.find_type(schema, name, |schema| self.inner.enum_named(Some(schema), name))
    }
    fn type_named(&self, schema: Option<&str>, name: &str) -> Option<TypeId> {
        self.find_type(schema, name, |schema| self.inner.type_named(Some(schema), name))
    }
    fn enums(&self) -> EnumTypes {
        self.inner.enums()
    }

    fn routines(&self, schema: Option<&str>, name: &str) -> Vec<RoutineRef> {
        let mut found = Vec::new();
        for own in
            self.schemas(schema).into_iter().filter(|own| schema.is_some() || !own.starts_with("pg_temp"))
        {
            for routine in self.inner.routines(Some(own), name) {
                self.copies.borrow_mut().add_routine(routine.id, own, &routine.descriptor);
                found.push(routine);
            }
        }
        found
    }
    fn routine_by_id(&self, id: u32) -> Option<RoutineRef> {
        let routine = self.inner.routine_by_id(id)?;
        self.copies.borrow_mut().add_routine(id, "", &routine.descriptor);
        Some(routine)
    }
    fn has_operators(&self) -> bool {
        self.inner.has_operators()
    }
    fn casts(&self) -> Vec<RoutineRef> {
        let casts = self.inner.casts();
        casts.iter().for_each(|cast| self.copies.borrow_mut().add_routine(cast.id, "", &cast.descriptor));
        casts
    }
    fn enclosing(&self) -> Option<&Enclosing> {
        Some(&self.enclosing)
    }

    fn kept_name(&self, ty: TypeId, name: &str) -> Result<Option<String>, DatumError> {
        let names = match name.contains('.') {
            _ if !ty.names_search_object() => Vec::new(),
            true => vec![name.to_owned()],
            false => {
                self.search_path.iter().map(|schema| format!("{}.{name}", quote_ident(schema))).collect()
            }
        };
        let found = names.iter().find_map(|name| {
            let oid = match self.inner.kept_name(ty, name) {
                // This look-up has the caller's privileges, so the session must decide what the owner finds.
                Err(denied @ DatumError::InsufficientPrivilege(_)) if self.definer_id.is_some() => {
                    return Some(Err(denied));
                }
                answer => answer.ok()??,
            };
            add_once(
                &mut self.copies.borrow_mut().search_objects,
                named(oid.parse().ok()?, &ty.to_string(), name),
            );
            Some(Ok(oid))
        });
        found.transpose()
    }
    fn extension_schema(&self, extension: &str) -> Option<String> {
        let schema = self.inner.extension_schema(extension)?;
        add_once(&mut self.copies.borrow_mut().extensions, named(0, &schema, extension));
        Some(schema)
    }

    fn has_own_collation(&self) -> bool {
        let has_own_collation = self.inner.has_own_collation();
        if has_own_collation {
            self.copy_collation(collation::DEFAULT);
        }
        has_own_collation
    }
    fn collation(&self, oid: u32) -> Option<Collation> {
        if predefined::by_oid(oid).is_none() {
            self.copy_collation(oid);
        }
        self.inner.collation(oid)
    }
    fn collation_named(&self, schema: &str, name: &str) -> Option<u32> {
        let oid = self.inner.collation_named(schema, name)?;
        add_once(&mut self.copies.borrow_mut().collations, named(oid, schema, name));
        Some(oid)
    }

    fn check_access(&self, access: &Access) -> Result<(), DatumError> {
        if !matches!(access.object, AccessObject::ExtensionFunction(_)) {
            return if self.is_for_table { Ok(()) } else { self.inner.check_access(access) };
        }

        let access = Access { role: access.role.or(self.runs_as), ..access.clone() };
        if !self.is_for_table {
            return self.inner.check_access(&access);
        }
        self.unchecked.borrow_mut().push(access);
        Ok(())
    }
}

/// Answers from copies. It knows names only with their schemas, so a `Copying` stands between it and the binder.
#[derive(Clone)]
pub struct Copied {
    pub copies: Arc<RoutineCopies>,
    pub enums: EnumTypes,
}

fn reference(copy: &RoutineCopy) -> RoutineRef {
    RoutineRef { id: copy.id, version: 0, descriptor: Arc::new(copy.routine.clone()) }
}

fn find(list: &[NamedType], schema: &str, name: &str) -> Option<u32> {
    list.iter().find(|own| own.qualifier == schema && own.name == name).map(|own| own.oid)
}

impl CatalogView for Copied {
    fn postgres_version(&self) -> datum::PostgresVersion {
        datum::PostgresVersion::from_stored(self.copies.stored_version)
    }
    fn binds_copies(&self) -> bool {
        true
    }
    fn current_database(&self) -> &str {
        ""
    }
    fn current_user(&self) -> &str {
        ""
    }
    fn search_path(&self) -> Vec<String> {
        self.copies.search_path.clone()
    }
    fn schema_exists(&self, _: &str) -> bool {
        true
    }
    fn relation(&self, _: Option<&str>, _: &str) -> Option<Relation> {
        None
    }
    fn table_by_id(&self, _: u32) -> Option<TableRef> {
        None
    }
    fn schema_name(&self, id: u32) -> Option<String> {
        let mut named = self.copies.routines.iter().filter(|copy| !copy.schema.is_empty());
        named.find(|copy| copy.routine.schema_id == id).map(|copy| copy.schema.clone())
    }
    fn role(&self, _: &str) -> Option<Arc<RoleDescriptor>> {
        None
    }

    fn enum_named(&self, schema: Option<&str>, name: &str) -> Option<TypeId> {
        self.type_named(schema, name).filter(|ty| ty.catalog_type().and_then(TypeId::table_id).is_none())
    }
    fn type_named(&self, schema: Option<&str>, name: &str) -> Option<TypeId> {
        find(&self.copies.types, schema?, name).map(TypeId)
    }
    fn enums(&self) -> EnumTypes {
        self.enums.clone()
    }

    fn routines(&self, schema: Option<&str>, name: &str) -> Vec<RoutineRef> {
        let is_named =
            |copy: &&RoutineCopy| Some(copy.schema.as_str()) == schema && copy.routine.name == name;
        self.copies.routines.iter().filter(is_named).map(reference).collect()
    }
    fn routine_by_id(&self, id: u32) -> Option<RoutineRef> {
        self.copies.routines.iter().find(|copy| copy.id == id).map(reference)
    }
    fn has_operators(&self) -> bool {
        self.copies.routines.iter().any(|copy| copy.routine.operator.is_some())
    }
    fn casts(&self) -> Vec<RoutineRef> {
        self.copies.routines.iter().filter(|copy| copy.routine.cast.is_some()).map(reference).collect()
    }

    fn kept_name(&self, ty: TypeId, name: &str) -> Result<Option<String>, DatumError> {
        Ok(find(&self.copies.search_objects, &ty.to_string(), name).map(|oid| oid.to_string()))
    }
    fn extension_schema(&self, extension: &str) -> Option<String> {
        self.copies.extensions.iter().find(|own| own.name == extension).map(|own| own.qualifier.clone())
    }

    fn has_own_collation(&self) -> bool {
        self.copies.collation_rules.iter().any(|rules| rules.oid == collation::DEFAULT)
    }
    fn collation(&self, oid: u32) -> Option<Collation> {
        let copied = self.copies.collation_rules.iter().find(|rules| rules.oid == oid).map(Rules::collation);
        copied.or_else(|| predefined::by_oid(oid).map(|own| own.collation.clone()))
    }
    fn collation_named(&self, schema: &str, name: &str) -> Option<u32> {
        find(&self.copies.collations, schema, name)
    }
}
