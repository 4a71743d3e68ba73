//! The types, functions and operators of extensions, which a statement finds by their schema as it would find a table.
//!
//! ```text
//! calls      functions and aggregates
//! operators  operators
//! ```
//! A stored expression is bound without a catalog too, so its meaning depends on its text and its columns alone. It names types and
//! users' routines by marks, and any other name that an extension has means that extension, whatever schema precedes it. The text
//! thus outlives ALTER EXTENSION ... SET SCHEMA. A view's definition lists the extensions that its query has found.

mod calls;
mod operators;

use super::Binder;
use super::literals::Site;
use crate::error::Result;
use crate::parse::ast::TypeName;
use crate::plan::AccessObject;
use crate::scalar::Scalar;
use crate::view::CatalogView;
use catalog::descriptor::privilege::EXECUTE;
use datum::SqlType;
use datum::extensions::{self, Extension};

/// Whether a stored expression names a type, function or operator of an extension, or reads a column of such a type.
pub fn uses_extension(view: &dyn CatalogView, sql: &str, site: Site<'_>, name: &str) -> bool {
    let Ok(Some((bound, _))) = Binder::keeping_calls(view).bind_at(sql, site) else { return false };
    bound.any(&mut |part| {
        let member = match part {
            Scalar::Call { function, .. } => extensions::of_routine(function.oid),
            Scalar::Operator { operator, .. } | Scalar::Quantified { operator, .. } => {
                extensions::of_operator(operator.oid)
            }
            _ => None,
        };
        member.into_iter().chain(part.ty().id.extension()).any(|extension| extension.name == name)
    })
}

impl Binder<'_> {
    /// Whether it binds the stored expressions of one table, without the rest of their database.
    pub(super) fn has_no_catalog(&self) -> bool {
        self.view.current_database().is_empty()
    }

    /// Whether the expression at hand is stored already, and is not just being defined.
    pub(super) fn binds_stored_text(&self) -> bool {
        self.is_stored && !self.lowering.takes_names
    }

    /// Whether the text at hand may use an extension, whatever the search path is.
    fn has_extension(&self, extension: &Extension) -> bool {
        if self.binds_stored_text() || self.has_no_catalog() && !self.view.binds_copies() {
            return true;
        }
        match self.views.is_inside() {
            true => self.views.lists_extension(extension.name),
            false => self.view.extension_schema(extension.name).is_some(),
        }
    }

    /// Whether the schema of a name, or else the search path, leads to an extension.
    fn finds(&self, extension: &Extension, schema: Option<&str>, at: usize) -> Result<bool> {
        self.use_schema(schema, at)?;
        Ok(self.view.extension_schema(extension.name).is_some_and(|home| match schema {
            Some(schema) => schema == home,
            None => self.view.search_path().contains(&home) || self.view.finds_all_extensions(),
        }))
    }

    /// Says how to get at an extension that a name has not found.
    pub(super) fn extension_hint(&self, extension: &Extension) -> String {
        match self.view.extension_schema(extension.name) {
            Some(home) => format!("Extension \"{}\" has it in schema \"{home}\".", extension.name),
            None => format!("CREATE EXTENSION \"{}\" adds it.", extension.name),
        }
    }

    /// Notes a call. If the function belongs to an extension, the statement needs EXECUTE on it, and a new view depends on the extension.
    /// An operator has the OID of its function.
    pub(super) fn note_extension_of(&mut self, function_oid: u32) {
        let Some(extension) = extensions::of_routine(function_oid) else { return };
        self.need_as(None, AccessObject::ExtensionFunction(function_oid), EXECUTE);
        if self.views.binds_definition() {
            self.views.note_extension(extension.name);
        }
    }

    /// Checks EXECUTE on the functions of extensions that were bound so far.
    pub(super) fn check_extension_calls(&self) -> Result<()> {
        let mut calls =
            self.access.iter().filter(|access| matches!(access.object, AccessObject::ExtensionFunction(_)));
        Ok(calls.try_for_each(|access| self.view.check_access(access))?)
    }

    /// The type, if a name means one of an extension.
    ///
    /// # Errors
    /// The type does not take the modifiers.
    pub(super) fn extension_type(&self, name: &TypeName) -> Result<Option<SqlType>> {
        let Some((extension, id)) = extensions::type_named(&name.name) else { return Ok(None) };
        if !self.views.is_inside()
            && self.view.extension_type_named(name.schema.as_deref(), &name.name).is_none()
        {
            return Ok(None);
        }

        self.views.note_extension(extension.name);
        crate::parse::types::as_written(id, name).map(Some)
    }
}
