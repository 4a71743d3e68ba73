//! The body of a new routine, and its check by its language.

use super::invalid;
use crate::ddl::views::with_oids;
use crate::editor::Editor;
use catalog::RoutineDescriptor;
use catalog::routine::{Language, RoutineKind};
use planner::bind::literals::{Site, settled};
use planner::bind::lowering::load_wasm;
use planner::bind::views::{describe_body, spelled_out_body};
use planner::callee::Callee;
use planner::parse::routine::{CreateRoutine, StandardBody};
use planner::routine::{Cause, Definition, Report, languages};
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::names::split_idents;

/// Every router that serves a database keeps its routines in memory.
const BODY_BYTES_MAX: usize = 4 << 20;

pub fn set(edit: &Editor<'_>, create: &CreateRoutine, routine: &mut RoutineDescriptor) -> SqlResult<()> {
    match (&create.quoted[..], &create.standard) {
        ([], None) => return Err(invalid("no function body specified")),
        ([], Some(standard)) => set_standard(edit, standard, routine)?,
        (_, Some(_)) => return Err(invalid("duplicate function body specified")),
        ([code, symbol @ ..], None) if routine.language() == Language::Wasm => {
            check_wasm(routine)?;
            routine.symbol = symbol.first().unwrap_or(&routine.name).clone();
            routine.body = code.split_ascii_whitespace().collect();
        }
        ([text], None) => routine.body.clone_from(text),
        (_, None) => {
            return Err(invalid(format!(
                "only one AS item needed for language \"{}\"",
                routine.language().name()
            )));
        }
    }

    if routine.body.len() > BODY_BYTES_MAX {
        let text = format!("a routine's body of {} bytes exceeds {BODY_BYTES_MAX}", routine.body.len());
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
    }
    Ok(())
}

/// A module takes values and gives one, and sees nothing else.
fn check_wasm(routine: &RoutineDescriptor) -> SqlResult<()> {
    let what = match routine.kind() {
        RoutineKind::Procedure => "be a procedure",
        _ if routine.returns_set => "return a set",
        _ if routine.result_type().id.category() == 'P' || routine.is_polymorphic() => {
            "take or return a pseudo-type"
        }
        _ if !routine.settings.is_empty() => "have a SET clause",
        _ => return Ok(()),
    };
    Err(SqlError::unsupported(format!("a routine of WebAssembly cannot {what}")))
}

fn set_standard(
    edit: &Editor<'_>,
    standard: &StandardBody,
    routine: &mut RoutineDescriptor,
) -> SqlResult<()> {
    if routine.language() != Language::Sql {
        return Err(invalid("inline SQL function body only valid for language SQL"));
    }
    if routine.is_polymorphic() {
        return Err(invalid("SQL function with unquoted function body cannot have polymorphic arguments"));
    }
    let catalog = &edit.catalog;
    routine.set_body_form(standard.form);
    routine.body_label = routine.name.clone();
    routine.body =
        standard.statements.iter().map(|statement| &*statement.text).collect::<Vec<_>>().join(";\n");
    routine.body_names = Some(describe_body(routine, &standard.statements, catalog)?.into_names());

    if let Some(spelled) = spelled_out_body(routine, catalog)? {
        routine.body = catalog.name_types(&spelled).into_owned();
        let described = describe_body(routine, &planner::parse(&routine.body)?, catalog);
        routine.body_names = Some(described.map_err(planner::PlanError::without_position)?.into_names());
    }

    let sql = settled(catalog, &edit.session.eval, &routine.body, Site::Body(routine))?;
    routine.body = with_oids(edit, &sql, &mut routine.body_names.get_or_insert_default().sources)?;
    Ok(())
}

/// Lets its language look at the body of a routine that is stored, unless `check_function_bodies` is off.
pub fn check(edit: &mut Editor<'_>, id: u32, create: &CreateRoutine) -> SqlResult<()> {
    let session = edit.session.eval.session.clone();
    let of_session = |name: &str| session.as_ref()?.setting(name);
    let Some(routine) =
        edit.snapshot().routine(id).filter(|_| of_session("check_function_bodies").as_deref() != Some("off"))
    else {
        return Ok(());
    };

    if routine.descriptor.language() == Language::Wasm {
        return Ok(load_wasm(&Callee::declared(routine)).map(drop)?);
    }

    let own = |name: &str| {
        let mut settings = routine.descriptor.settings.iter();
        settings.find(|setting| setting.name.eq_ignore_ascii_case(name)).map(|setting| setting.value.clone())
    };
    let mut catalog: SessionCatalog = edit.catalog.clone();
    if let Some(path) = own("search_path") {
        let with_user =
            |schema: String| if schema == "$user" { edit.catalog.user.to_string() } else { schema };
        catalog.search_path = split_idents(&path).into_iter().map(with_user).collect();
    }

    let definition = Definition::of(&Callee::declared(routine.clone()), catalog.routine_signature(&routine));
    let statement = &edit.session.statement;
    match languages()?.check(&definition, &catalog, &|name| own(name).or_else(|| of_session(name))) {
        Ok(warnings) => {
            let warning = |report: Report| {
                reported(SqlError::warning(SqlState::WARNING, ""), report, statement, create.at)
            };
            edit.outcome.notices.extend(warnings.into_iter().map(warning));
            Ok(())
        }
        Err(failure) => {
            let cause = match failure.cause {
                Cause::Planner(error) => error.into(),
                Cause::Raised | Cause::Host(_) => invalid(""),
            };
            Err(reported(cause, *failure.report, statement, create.at))
        }
    }
}

/// An error or a warning with the fields of a report about the body in the `statement` that begins at `at`.
fn reported(mut error: SqlError, mut report: Report, statement: &str, at: usize) -> SqlError {
    report.place_in(statement);
    let fields = &mut *error.0;
    fields.code = SqlState::new(report.code).unwrap_or(fields.code);
    let before = if report.query.is_some() { 0 } else { at - 1 };
    (fields.position, fields.query) = (report.position.map(|position| position + before), report.query);
    (fields.message, fields.detail, fields.hint, fields.context) =
        (report.message, report.detail, report.hint, report.context);
    error
}
