//! The way into the planner.

use datum::{Datum, SqlType};
use planner::parse::Statement;
use planner::parse::ddl::{Ddl, PolicyCode};
use planner::plan::Plan;
use planner::{CatalogView, Result};
use std::borrow::Cow;
use tables::error::{SqlError, SqlResult, SqlState};

/// Parses a text into its statements.
///
/// # Errors
/// For the client; nothing of the text is run then.
pub fn parse(text: &str) -> Result<Vec<Statement>> {
    let _span = runtime::trace::span("parse");
    planner::parse(text)
}

/// Binds and plans a statement, for a plan that is only looked at.
///
/// # Errors
/// For the client.
pub fn plan(statement: &Statement, declared: &[Option<SqlType>], catalog: &dyn CatalogView) -> Result<Plan> {
    planner::bind(statement, catalog, &known_types(declared, catalog)?)
}

/// The declared types of a statement's parameters as the binder takes them.
///
/// # Errors
/// For the client.
pub fn known_types(declared: &[Option<SqlType>], catalog: &dyn CatalogView) -> Result<Vec<Option<SqlType>>> {
    // A client names a type of the catalog by its number alone.
    let known = |ty: SqlType| -> Result<SqlType> {
        let Some(own) = ty.id.catalog_type() else { return Ok(ty) };
        if let Some(table_id) = own.table_id() {
            catalog.table_by_id(table_id);
        }
        catalog.enums().find(own)?;
        Ok(if own.is_domain() { catalog.enums().sql_type(ty.id)? } else { ty })
    };
    declared.iter().map(|ty| ty.map(known).transpose()).collect()
}

/// For a statement that gets no values.
///
/// # Errors
/// 42P02: its text names some, up to $`named`.
pub fn refuse_parameters(named: u32) -> SqlResult<()> {
    match named {
        0 => Ok(()),
        n => Err(planner::PlanError::new(planner::PlanErrorKind::UndefinedParameter(n)).into()),
    }
}

/// A schema change with the values of its parameters, up to $`named` in its text. Only the code of a policy module can be one.
///
/// # Errors
/// 22004: it is NULL; 42P02: it is something else, which would be kept as text.
pub fn with_parameters<'d>(ddl: &'d Ddl, named: u32, params: &[Datum]) -> SqlResult<Cow<'d, Ddl>> {
    let (Ddl::CreatePolicyModule { source, .. } | Ddl::ReplacePolicyModule { source, .. }) = ddl else {
        return refuse_parameters(named).map(|()| Cow::Borrowed(ddl));
    };
    let PolicyCode::Parameter(index) = source.code else { return Ok(Cow::Borrowed(ddl)) };
    let Some(Datum::Bytea(bytes)) = params.get(index) else {
        let text = format!("parameter ${}, the module's code, must not be null", index + 1);
        return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, text));
    };
    let mut ddl = ddl.clone();
    if let Ddl::CreatePolicyModule { source, .. } | Ddl::ReplacePolicyModule { source, .. } = &mut ddl {
        source.code = PolicyCode::Bytes(bytes.clone());
    }
    Ok(Cow::Owned(ddl))
}
