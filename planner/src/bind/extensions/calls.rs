//! Finds and binds the functions of extensions.
//!
//! An extension of `datum` owns every function of a name, and a stored expression names these without a schema, as release 0.9
//! expects. An added extension contributes single overloads, and only to a database that has it.

use crate::bind::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::calls::rename_functions;
use crate::scalar::Scalar;
use datum::extensions::{self, Extension};
use datum::table_functions::TableFunction;
use datum::{Aggregate, CastContext, Function, SqlType, TypeId};

impl Binder<'_> {
    /// The added extensions that a call by this name may mean here, whatever the search path is.
    pub(in crate::bind) fn called_extensions(&self, name: &str) -> Vec<&'static Extension> {
        extensions::called(name).iter().copied().filter(|extension| self.has_extension(extension)).collect()
    }

    /// The built-in scalar functions of a name, with those of `called_extensions`.
    pub(in crate::bind) fn functions_called(&self, name: &str) -> Vec<&'static Function> {
        let added = self.called_extensions(name).into_iter().flat_map(|extension| extension.functions);
        self.view
            .postgres_version()
            .functions(name)
            .into_iter()
            .chain(added.filter(|own| own.name == name))
            .collect()
    }

    /// As `functions_called`, for set-returning functions.
    pub(in crate::bind) fn table_functions_called(&self, name: &str) -> Vec<&'static TableFunction> {
        let added = self.called_extensions(name).into_iter().flat_map(|extension| extension.table_functions);
        self.view
            .postgres_version()
            .table_functions(name)
            .into_iter()
            .chain(added.filter(|own| own.name == name))
            .collect()
    }

    /// As `functions_called`, for aggregates.
    pub(in crate::bind) fn aggregates_called(&self, name: &str) -> Vec<&'static Aggregate> {
        let added = self.called_extensions(name).into_iter().flat_map(|extension| extension.aggregates);
        self.view
            .postgres_version()
            .aggregates(name)
            .into_iter()
            .chain(added.filter(|own| own.name == name))
            .collect()
    }

    /// Whether a name may mean a function of an extension.
    ///
    /// # Errors
    /// `UndefinedFunction`: only an extension has such a function, and the name does not find it.
    pub(in crate::bind) fn names_extension(
        &self,
        schema: Option<&str>,
        name: &str,
        at: usize,
    ) -> Result<bool> {
        let called = self.called_extensions(name);
        let Some(first) = called.first() else { return self.names_own_extension(schema, name, at) };
        if self.binds_stored_text() || self.views.is_inside() {
            return Ok(true);
        }

        // A definition that is copied to a new table keeps the schema that was written, or has none.
        for extension in &called {
            if self.finds(extension, schema, at)? || self.is_stored {
                return Ok(true);
            }
        }
        let is_shared = self.view.postgres_version().has_function(name);
        if is_shared { Ok(false) } else { self.out_of_sight(first, schema, name, at) }
    }

    /// As `names_extension`, for the extensions of `datum`.
    fn names_own_extension(&self, schema: Option<&str>, name: &str, at: usize) -> Result<bool> {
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
        self.out_of_sight(extension, schema, name, at)
    }

    fn out_of_sight(
        &self,
        extension: &Extension,
        schema: Option<&str>,
        name: &str,
        at: usize,
    ) -> Result<bool> {
        if let Some(schema) = schema.filter(|schema| !self.view.schema_exists(schema)) {
            return error(PlanErrorKind::InvalidSchemaName(schema.to_owned()), at);
        }
        let qualifier = schema.map(|schema| format!("{schema}.")).unwrap_or_default();
        let what = format!("function {qualifier}{name}() does not exist");
        Err(PlanError::new(PlanErrorKind::UndefinedFunction(what))
            .with_hint(self.extension_hint(extension))
            .at(at))
    }

    /// Gives the error for a call without any overload a hint at the extension that would add one.
    pub(in crate::bind) fn with_missing_extension(&self, error: PlanError, name: &str) -> PlanError {
        match extensions::called(name).first() {
            Some(extension) if self.called_extensions(name).is_empty() => {
                error.with_hint(self.extension_hint(extension))
            }
            None if !self.view.postgres_version().is_18() && crate::parse::versioned::is_new_in_18(name) => {
                error.with_hint("PostgreSQL 18 has added it. Run ALTER DATABASE ... POSTGRES_VERSION 18.")
            }
            _ => error,
        }
    }

    /// `ltree('a.b')` as a cast. It goes before the functions of that name if its argument is a string or has the type already.
    pub(in crate::bind) fn cast_by_name(
        &mut self,
        name: &str,
        args: &[Scalar],
        at: usize,
    ) -> Result<Option<Scalar>> {
        let [arg] = args else { return Ok(None) };
        let mut types = self.called_extensions(name).into_iter().flat_map(|extension| extension.types);
        let Some(to) = types.find(|ty| ty.info.name == name).map(|ty| ty.info.id) else { return Ok(None) };

        let from = arg.ty().id;
        let is_literal = from == TypeId::UNKNOWN && arg.as_const().is_some();
        if !is_literal && from.category() != 'S' && from != to && from.extension_base() != Some(to) {
            return Ok(None);
        }
        if let Some(extension) = to.extension() {
            self.views.note_extension(extension.name);
        }
        self.coerce(arg.clone(), to.plain(), CastContext::Explicit, at).map(Some)
    }

    /// A call of one of the `row_functions` of an extension. `written` is the type that its row had before it became an argument.
    pub(in crate::bind) fn row_call(
        &mut self,
        function: &'static Function,
        mut args: Vec<Scalar>,
        written: SqlType,
        at: usize,
    ) -> Result<Scalar> {
        // A change of the type would change the stored values.
        if self.is_stored && written.id.is_composite() {
            let what = format!("{} of a composite type in the definition of a table", function.name);
            return Err(PlanError::not_supported(what).at(at));
        }

        args[0] = self.as_record(args[0].clone(), at)?;
        let row_type = self.row_type(&args[0]);
        args.extend(row_type.map(|row_type| Scalar::constant(row_type.to_datum(), TypeId::RECORD)));

        let ty = match function.result.is_polymorphic() {
            true if written.id.is_row() => written,
            true => args[0].ty(),
            false => function.result.plain(),
        };
        self.checked(Scalar::Call { function, args, spread: false, ty: ty.base() }, ty)
    }

    /// The text to store for an expression that a statement has written.
    ///
    /// # Errors
    /// As `names_extension`.
    pub(in crate::bind) fn without_extension_schemas(&self, sql: &str) -> Result<String> {
        let mut found = Ok(());
        let stored = rename_functions(sql, |schema, name| match self.names_own_extension(schema, name, 0) {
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
