//! The routines that users define.
//!
//! ```text
//! text      their parameters and definitions as SQL
//! built     aggregates, operators and casts
//! system    their rows in `pg_proc`, `pg_depend` and `pg_description`
//! standard  their rows in `information_schema`
//! ```

mod text;
mod built;
mod system;
mod standard;

pub use built::class_of;
pub use standard::standard;
pub use system::pg_catalog;

use datum::{Datum, DatumError};
use planner::CatalogView;
use tables::SessionCatalog;
use text::Listing;

/// Answers a function over the catalog whose first argument is such a routine. `None`: it is about something else.
pub fn function(catalog: &SessionCatalog, name: &str, args: &[Datum]) -> Option<Result<Datum, DatumError>> {
    let (is_comment, of_operator) = (name == "obj_description", name == "pg_operator_is_visible");
    if !(is_comment || of_operator || name.starts_with("pg_get_function") || name == "pg_function_is_visible")
    {
        return None;
    }
    let routine = catalog.routine_by_id(u32::try_from(args.first()?.as_i64()?).ok()?)?;
    // A read of the past shows the definition of that time, although a call runs the present one.
    let routine = catalog.snapshot.routine(routine.id)?;
    let own = &*routine.descriptor;
    let class = if of_operator { "pg_operator" } else { "pg_proc" };
    let class = if is_comment { args.get(1).map(|of| of.as_str().unwrap_or_default()) } else { Some(class) };
    if class.is_some_and(|class| class != class_of(own).1) {
        return None;
    }

    let text = match name {
        "pg_function_is_visible" | "pg_operator_is_visible" => {
            return Some(Ok(Datum::Bool(catalog.is_routine_visible(&routine))));
        }
        "obj_description" => Ok(own.comment.clone()),
        "pg_get_function_arguments" => text::parameters(catalog, own, Listing::WithDefaults).map(Some),
        "pg_get_function_identity_arguments" => text::parameters(catalog, own, Listing::Identity).map(Some),
        "pg_get_function_result" => text::result(catalog, own),
        "pg_get_function_arg_default" => {
            let position =
                args.get(1).and_then(Datum::as_i64).and_then(|number| usize::try_from(number - 1).ok());
            let parameter = position.and_then(|position| own.parameters.get(position));
            parameter.map_or(Ok(None), |parameter| text::default(catalog, parameter))
        }
        "pg_get_function_sqlbody" => text::standard_body(catalog, own),
        "pg_get_functiondef" => text::definition(catalog, own).map(Some),
        _ => return None,
    };
    Some(text.map(|text| text.map_or(Datum::Null, Datum::text)))
}
