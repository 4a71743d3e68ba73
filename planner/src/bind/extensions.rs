//! The functions and operators of extensions, which a call finds by their schema as it would find a table.
//!
//! A stored expression names them without a schema, and finds them whatever the search path is. So its text outlives a new name of
//! the schema, and another schema for the extension. The query of a view keeps the schema that was written, which counts only when the
//! view is made.

use super::Binder;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::OperatorName;
use crate::parse::calls::rename_functions;
use datum::extensions::{self, Extension};
use datum::{Operator, TypeId};

impl Binder<'_> {
    /// Whether a name means a function of an extension.
    ///
    /// # Errors
    /// `UndefinedFunction`: only an extension has such a function, and it is not there.
    pub(super) fn names_extension(&self, schema: Option<&str>, name: &str, at: usize) -> Result<bool> {
        if self.views.is_inside() {
            return Ok(extensions::of_function(name).is_some() || extensions::of_alias(name).is_some());
        }
        let Some(extension) = extensions::of_function(name) else {
            let of_alias = extensions::of_alias(name).filter(|_| schema.is_some());
            return of_alias.map_or(Ok(false), |extension| self.finds(extension, schema, at));
        };
        if (self.is_stored && schema.is_none()) || self.finds(extension, schema, at)? {
            self.views.note_extension(extension.name);
            return Ok(true);
        }
        if let Some(schema) = schema.filter(|schema| !self.view.schema_exists(schema)) {
            return super::error(PlanErrorKind::InvalidSchemaName(schema.to_owned()), at);
        }

        let hint = match self.view.extension_schema(extension.name) {
            Some(home) => format!("Extension \"{}\" has it in schema \"{home}\".", extension.name),
            None => format!("CREATE EXTENSION \"{}\" adds it.", extension.name),
        };
        let qualifier = schema.map(|schema| format!("{schema}.")).unwrap_or_default();
        let what = format!("function {qualifier}{name}() does not exist");
        Err(PlanError::new(PlanErrorKind::UndefinedFunction(what)).with_hint(hint).at(at))
    }

    pub(super) fn finds(&self, extension: &Extension, schema: Option<&str>, at: usize) -> Result<bool> {
        self.use_schema(schema, at)?;
        Ok(self.view.extension_schema(extension.name).is_some_and(|home| match schema {
            Some(schema) => schema == home,
            None => self.view.search_path().contains(&home),
        }))
    }

    /// The built-in operators that a name may mean with so many operands. Those of extensions all take strings.
    pub(super) fn visible_operators(
        &self,
        name: &OperatorName,
        left: Option<TypeId>,
        right: TypeId,
        at: usize,
    ) -> Result<Vec<&'static Operator>> {
        let schema = name.schema.as_deref();
        let are_strings = left.into_iter().chain([right]).all(|ty| matches!(ty.category(), 'S' | 'X'));
        let mut visible = Vec::new();
        for operator in
            datum::operators::by_name(&name.name).iter().filter(|own| own.left.is_some() == left.is_some())
        {
            let is_visible = match (operator.since > datum::Release::Earlier)
                .then(|| extensions::of_operator(operator.oid))
            {
                Some(Some(_)) if !are_strings => false,
                Some(Some(_)) if self.views.is_inside() || self.has_no_catalog() => true,
                Some(Some(extension)) if self.is_stored => {
                    self.view.extension_schema(extension.name).is_some()
                }
                Some(Some(extension)) => self.finds(extension, schema, at)?,
                _ => schema.is_none_or(|schema| schema == "pg_catalog"),
            };
            visible.extend(is_visible.then_some(*operator));
        }
        Ok(visible)
    }

    /// Whether it binds the stored expressions of one table, without the rest of their database.
    pub(super) fn has_no_catalog(&self) -> bool {
        self.view.current_database().is_empty()
    }

    /// Lets a new view depend on the extension of an operator.
    pub(super) fn note_operator(&self, operator: &Operator) {
        if self.views.binds_definition()
            && let Some(extension) = extensions::of_operator(operator.oid)
        {
            self.views.note_extension(extension.name);
        }
    }

    /// The schema of an extension's function, unless the search path finds the function.
    pub(super) fn qualifier_of_function(&self, name: &str) -> Option<String> {
        let home = self.view.extension_schema(extensions::of_function(name)?.name)?;
        (!self.view.search_path().contains(&home)).then_some(home)
    }

    /// The text to store for an expression that a statement has written.
    ///
    /// # Errors
    /// As `names_extension`.
    pub(super) fn without_extension_schemas(&self, sql: &str) -> Result<String> {
        let mut found = Ok(());
        let stored = rename_functions(sql, |schema, name| match self.names_extension(schema, name, 0) {
            Ok(is_of_extension) => is_of_extension.then(|| name.to_owned()),
            Err(_) if !self.view.routines(schema, name).is_empty() => None,
            Err(error) => {
                found = Err(error);
                None
            }
        });
        found.map(|()| stored)
    }
}
