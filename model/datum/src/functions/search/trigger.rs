//! The trigger functions that keep a column of `tsvector` in step with columns of text.

use super::names::configuration_named;
use crate::function::Function;
use crate::functions::nv;
use crate::packed::search::{Caller, vector_of};
use crate::{Datum, DatumError, EvalContext, Release, TypeId as T};
use text_search::{Document, Letters};

/// Its second argument is the name of a configuration.
const BY_NAME: u32 = 3752;
/// Its second argument is a column of `regconfig`.
const BY_COLUMN: u32 = 3753;

fn refuse(_: &EvalContext, _: &[Datum]) -> Result<Datum, DatumError> {
    Err(DatumError::FeatureNotSupported("trigger functions can only be called as triggers".to_owned()))
}

pub(crate) static FUNCTIONS: &[Function] = &[
    nv(BY_NAME, "tsvector_update_trigger", &[], T::TRIGGER, refuse).since(Release::V0_9),
    nv(BY_COLUMN, "tsvector_update_trigger_column", &[], T::TRIGGER, refuse).since(Release::V0_9),
];

/// Sets the vector of a row that is about to be written. `arguments` name its column, the configuration, and the columns of text.
///
/// # Errors
/// For the client: the arguments do not suit the row.
pub fn update(
    ctx: &EvalContext,
    letters: Letters,
    function_oid: u32,
    arguments: &[String],
    columns: &[(&str, T)],
    new: &mut [Datum],
) -> Result<(), DatumError> {
    let [target, configuration, sources @ ..] = arguments else { return Err(too_few()) };
    if sources.is_empty() {
        return Err(too_few());
    }
    let place = |name: &str, role: &str, types: &[T], type_name: &str| {
        let at = columns.iter().position(|(own, _)| *own == name);
        let at =
            at.ok_or_else(|| DatumError::UndefinedColumn(format!("{role}column \"{name}\" does not exist")))?;
        let mismatch =
            || DatumError::DatatypeMismatch(format!("column \"{name}\" is not of {type_name} type"));
        if types.contains(&columns[at].1) { Ok(at) } else { Err(mismatch()) }
    };
    let target = place(target, "tsvector ", &[T::TSVECTOR], "tsvector")?;

    let oid = if function_oid == BY_COLUMN {
        let Datum::Oid(oid) = new[place(configuration, "configuration ", &[T::REGCONFIG], "regconfig")?]
        else {
            let text = format!("configuration column \"{configuration}\" must not be null");
            return Err(DatumError::NullValueNotAllowed(text));
        };
        oid
    } else if configuration.contains('.') {
        configuration_named(ctx, configuration)?
    } else {
        let text = format!("text search configuration name \"{configuration}\" must be schema-qualified");
        return Err(DatumError::InvalidParameterValue(text));
    };

    let configuration = ctx.enums.configuration(oid)?.configuration.with(letters);
    let mut document = Document::new(&configuration);
    for source in sources {
        let at = place(source, "", &[T::TEXT, T::VARCHAR, T::CITEXT], "a character")?;
        document.add(new[at].as_str().unwrap_or_default(), &Caller(Some(ctx)))?;
    }
    new[target] = vector_of(document.finish())?;
    Ok(())
}

fn too_few() -> DatumError {
    let text = "the arguments of the trigger must be a tsvector column, a configuration and text columns";
    DatumError::InvalidParameterValue(text.to_owned())
}
