//! Finds the calls in a descriptor that release 0.9 cannot bind, and that `since` does not see.
//!
//! These are new built-in functions in a routine, whose body need not be SQL, and calls that name a citext overload by the extension's
//! schema, as in `public.strpos(mail, '@')`.

use super::calls::rename_functions;
use catalog::view::ViewDefinition;
use catalog::{DescriptorKind, RoutineDescriptor};
use datum::Release;
use datum::extensions::citext;

pub(super) fn has_unknown_call(kind: &DescriptorKind) -> bool {
    let in_queries = match kind {
        DescriptorKind::Routine(routine) => return in_routine(routine),
        DescriptorKind::Table(table) => {
            table.kept_conditions().chain(table.view.as_deref()).any(|query| in_query(&query.sql, query))
        }
        _ => false,
    };
    // Stored expressions name users' routines by marks, so none of these is mistaken for an overload.
    in_queries || kind.stored_expressions().iter().any(|sql| has_call(sql, is_qualified_overload))
}

fn in_routine(routine: &RoutineDescriptor) -> bool {
    routine.supports().filter_map(|support| support.built_in.as_deref()).any(is_new_function)
        || routine
            .bound_texts()
            .chain([routine.body.as_str()])
            .any(|sql| has_call(sql, |_, name| is_new_function(name)))
        || routine.bound_texts().zip(routine.definitions()).any(|(sql, names)| in_query(sql, names))
}

fn in_query(sql: &str, names: &ViewDefinition) -> bool {
    has_call(sql, |schema, name| {
        is_qualified_overload(schema, name) && names.routines.iter().all(|routine| routine.name != name)
    })
}

fn is_new_function(name: &str) -> bool {
    datum::functions::by_name(name).iter().map(|function| function.since).min() > Some(Release::V0_9)
}

fn is_qualified_overload(schema: Option<&str>, name: &str) -> bool {
    schema.is_some_and(|schema| schema != "pg_catalog") && citext::overloads(name)
}

fn has_call(sql: &str, test: impl Fn(Option<&str>, &str) -> bool) -> bool {
    let mut found = false;
    rename_functions(sql, |schema, name| {
        found |= test(schema, name);
        None
    });
    found
}
