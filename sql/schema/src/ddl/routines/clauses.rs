//! The lists of `name = value` in CREATE AGGREGATE and CREATE OPERATOR.

use crate::editor::Editor;
use catalog::built_routines::Support;
use catalog::descriptor::privilege::EXECUTE;
use catalog::rights::{Need, Object};
use datum::TypeId;
use planner::PlanError;
use planner::bind::routines::{FoundSupport, find_support, written_type};
use planner::parse::ddl::ObjectName;
use planner::parse::routine::{Clause, ClauseValue, WrittenType};
use tables::error::{SqlError, SqlResult, SqlState};

/// Of two with one name the last counts.
pub struct Clauses<'a>(Vec<(&'a str, &'a ClauseValue)>);

impl<'a> Clauses<'a> {
    /// Warns of unknown names, as PostgreSQL does. `usual` gives the usual spelling of a name.
    pub fn new(
        edit: &mut Editor<'_>,
        kind: &str,
        written: &'a [Clause],
        usual: impl Fn(&'a str) -> &'a str,
        is_known: impl Fn(&str) -> bool,
    ) -> Clauses<'a> {
        for Clause { name, .. } in written.iter().filter(|clause| !is_known(usual(&clause.name))) {
            let text = format!("{kind} attribute \"{name}\" not recognized");
            edit.outcome.notices.push(SqlError::warning(SqlState::SYNTAX_ERROR, text));
        }
        Clauses(written.iter().map(|clause| (usual(&clause.name), &clause.value)).collect())
    }

    fn value(&self, name: &str) -> Option<&'a ClauseValue> {
        self.0.iter().rfind(|(own, _)| *own == name).map(|(_, value)| *value)
    }

    pub fn has(&self, name: &str) -> bool {
        self.value(name).is_some()
    }

    /// `wanted`: what the clause requires, for the message.
    fn read<T>(
        &self,
        name: &str,
        wanted: &str,
        read: impl FnOnce(&'a ClauseValue) -> Option<T>,
    ) -> SqlResult<Option<T>> {
        let refusal = || SqlError::new(SqlState::SYNTAX_ERROR, format!("{name} requires {wanted}"));
        self.value(name).map(|value| read(value).ok_or_else(refusal)).transpose()
    }

    pub fn text(&self, name: &str) -> SqlResult<Option<&'a str>> {
        self.read(name, "a parameter", |value| value.text.as_deref())
    }

    pub fn name(&self, name: &str) -> SqlResult<Option<&'a ObjectName>> {
        self.read(name, "a name", |value| value.name.as_ref())
    }

    pub fn integer(&self, name: &str) -> SqlResult<i32> {
        self.read(name, "an integer value", |value| value.text.as_ref()?.parse().ok())
            .map(Option::unwrap_or_default)
    }

    pub fn flag(&self, name: &str) -> SqlResult<bool> {
        let read = |value: &ClauseValue| match value.text.as_ref().map(|text| text.to_lowercase()).as_deref()
        {
            None | Some("true" | "on" | "1") => Some(true),
            Some("false" | "off" | "0") => Some(false),
            Some(_) => None,
        };
        self.read(name, "a Boolean value", read).map(Option::unwrap_or_default)
    }

    pub fn written_type(&self, name: &str) -> SqlResult<Option<&'a WrittenType>> {
        self.read(name, "a type name", |value| value.ty.as_ref())
    }

    /// As the catalog lists it.
    pub fn ty(&self, edit: &Editor<'_>, name: &str) -> SqlResult<Option<TypeId>> {
        let found = self.written_type(name)?.map(|written| written_type(&edit.catalog, written));
        Ok(found.transpose().map_err(PlanError::without_position)?.map(|ty| ty.declared().id))
    }

    /// The function that a clause names, for values of these types.
    pub fn function(
        &self,
        edit: &Editor<'_>,
        name: &str,
        inputs: &[TypeId],
    ) -> SqlResult<Option<FoundSupport>> {
        let Some(function) = self.name(name)? else { return Ok(None) };
        let found = find_support(&edit.catalog, function, inputs)?;
        if found.returns_set {
            let text = format!("function {function}({}) returns a set", edit.catalog.type_list(inputs, ", "));
            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, text));
        }
        require_execute(edit, &found.support).map(|()| Some(found))
    }
}

fn require_execute(edit: &Editor<'_>, function: &Support) -> SqlResult<()> {
    match function.routine_id().and_then(|id| edit.snapshot().routine(id)) {
        Some(routine) => {
            Ok(edit.catalog.may(Need::All(Object::routine(&routine.descriptor), EXECUTE)).map(drop)?)
        }
        None => edit.catalog.need_extension_function(edit.session.role_id, function.oid),
    }
}
