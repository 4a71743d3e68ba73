//! CREATE OPERATOR.

use super::clauses::Clauses;
use super::{create, invalid};
use crate::editor::Editor;
use catalog::built_routines::OperatorDefinition;
use catalog::routine::{Parameter, RoutineKind};
use datum::TypeId;
use planner::bind::routines::listed_type;
use planner::parse::routine::CreateOperator;
use tables::error::{SqlError, SqlResult, SqlState};

const KNOWN: [&str; 9] =
    ["leftarg", "rightarg", "function", "commutator", "negator", "restrict", "join", "hashes", "merges"];

fn usual(name: &str) -> &str {
    match name {
        "procedure" => "function",
        "sort1" | "sort2" | "ltcmp" | "gtcmp" => "sorts",
        name => name,
    }
}

pub async fn create(edit: &mut Editor<'_>, create: &CreateOperator) -> SqlResult<()> {
    let clauses = Clauses::new(edit, "operator", &create.clauses, usual, |name| {
        KNOWN.contains(&name) || name == "sorts"
    });
    let missing = || invalid("operator function must be specified");
    if !clauses.has("function") {
        return Err(missing());
    }
    let operands: Vec<TypeId> = match (clauses.ty(edit, "leftarg")?, clauses.ty(edit, "rightarg")?) {
        (None, None) => return Err(invalid("operator argument types must be specified")),
        (Some(_), None) => {
            return Err(invalid("operator right argument type must be specified")
                .with_detail("Postfix operators are not supported."));
        }
        (left, Some(right)) => left.into_iter().chain([right]).collect(),
    };

    let function = clauses.function(edit, "function", &operands)?.ok_or_else(missing)?;
    if function.inputs != operands {
        let (name, types) =
            (clauses.text("function")?.unwrap_or_default(), edit.catalog.type_list(&operands, ", "));
        return Err(SqlError::new(
            SqlState::UNDEFINED_FUNCTION,
            format!("function {name}({types}) does not exist"),
        ));
    }
    let symbol = |clause: &str| Ok::<_, SqlError>(clauses.name(clause)?.map(|name| name.name.clone()));
    let definition = OperatorDefinition {
        function: function.support,
        commutator: symbol("commutator")?,
        negator: symbol("negator")?,
        hashes: clauses.flag("hashes")?,
        merges: clauses.flag("merges")? || clauses.has("sorts"),
    };
    check_hints(&clauses, &definition, operands.len() == 2, function.result == TypeId::BOOL)?;
    if definition.negator.as_ref() == Some(&create.name.name) {
        return Err(invalid("operator cannot be its own negator or sort operator"));
    }

    let mut routine = create::built(edit, RoutineKind::Operator, Some(&create.name)).await?;
    if edit.catalog.is_signature_taken(routine.schema_id, &routine.name, &operands) {
        return Err(SqlError::new(
            SqlState::DUPLICATE_FUNCTION,
            format!("operator {} already exists", routine.name),
        ));
    }
    for operand in operands {
        routine
            .parameters
            .push(Parameter { ty: listed_type(&edit.catalog, operand)?.into(), ..Default::default() });
    }
    (routine.result, routine.operator) =
        (listed_type(&edit.catalog, function.result)?.into(), Some(Box::new(definition)));
    create::store(edit, routine, false).await.map(drop)
}

/// What would help a planner makes sense only for some operators.
fn check_hints(
    clauses: &Clauses<'_>,
    own: &OperatorDefinition,
    is_binary: bool,
    is_boolean: bool,
) -> SqlResult<()> {
    let of_both =
        [(clauses.has("join"), "have join selectivity"), (own.merges, "merge join"), (own.hashes, "hash")];
    let of_binary = [(own.commutator.is_some(), "have commutators")].into_iter().chain(of_both);
    let of_boolean =
        [(own.negator.is_some(), "have negators"), (clauses.has("restrict"), "have restriction selectivity")];

    let binary = of_binary.filter(|_| !is_binary).map(|hint| ("binary", hint));
    let boolean = of_boolean.into_iter().chain(of_both).filter(|_| !is_boolean).map(|hint| ("boolean", hint));
    match binary.chain(boolean).find(|(_, (is_there, _))| *is_there) {
        Some((kind, (_, what))) => Err(invalid(format!("only {kind} operators can {what}"))),
        None => Ok(()),
    }
}
