//! The one member of the extension `pg_cron` that is not written in SQL. The session creates the others (`catalog::pg_cron`).

use catalog::cron::Cron;
use datum::extensions::{Extension, Home};
use datum::functions::args::get;
use datum::functions::f;
use datum::{Datum, DatumError, EvalContext, TypeId as T};

fn schedule_is_valid(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let text: &str = get(args, 0)?;
    Cron::check_length(text)?;
    Ok(Datum::Bool(Cron::parse_pg_cron(text).is_some()))
}

pub const EXTENSION: Extension = Extension {
    home: Home::Catalog,
    functions: &[f(15_870, "cron_schedule_is_valid", &[T::TEXT], T::BOOL, schedule_is_valid)],
    ..Extension::new(catalog::pg_cron::NAME, "1.6", "statements that run on a schedule")
};
