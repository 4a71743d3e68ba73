//! The rows of users' aggregates, operators and casts in `pg_catalog`.

use crate::definition::{Rows, row};
use catalog::RoutineDescriptor;
use catalog::built_routines::{CastUse, Support};
use catalog::routine::RoutineKind;
use datum::{TypeId, operators};
use planner::{CatalogView, RoutineRef};
use tables::SessionCatalog;

pub const PG_PROC: u32 = 1255;
const PG_CAST: u32 = 2605;
const PG_OPERATOR: u32 = 2617;

/// The OID of the catalog that lists a routine, and its name.
pub fn class_of(routine: &RoutineDescriptor) -> (u32, &'static str) {
    match routine.kind() {
        RoutineKind::Operator => (PG_OPERATOR, "pg_operator"),
        RoutineKind::Cast => (PG_CAST, "pg_cast"),
        _ => (PG_PROC, "pg_proc"),
    }
}

pub fn class_by_id(catalog: &SessionCatalog, id: u32) -> u32 {
    catalog.routine_by_id(id).map_or(PG_PROC, |routine| class_of(&routine.descriptor).0)
}

fn oid(function: Option<&Support>) -> u32 {
    function.map_or(0, |function| function.oid)
}

pub fn pg_aggregate(rows: &mut Rows<'_>, _: &SessionCatalog, routine: &RoutineRef) {
    let Some(own) = &routine.descriptor.aggregate else { return };
    let (steps, moving) = (&own.steps, own.moving.clone().unwrap_or_default());
    let letter = |text: &str| text.bytes().next().unwrap_or(b'r');
    row!(rows, {
        aggfnoid: routine.id, aggkind: b'n', aggsortop: own.sort_operator,
        aggtransfn: steps.transition.oid, aggfinalfn: oid(steps.finish.as_ref()), aggcombinefn: oid(steps.further.as_ref()),
        aggfinalextra: steps.finish_takes_arguments, aggfinalmodify: letter(&steps.finish_modify),
        aggtranstype: steps.state_type, aggtransspace: steps.state_bytes, agginitval: steps.initial.as_ref(),
        aggmtransfn: moving.transition.oid, aggmfinalfn: oid(moving.finish.as_ref()), aggminvtransfn: oid(moving.further.as_ref()),
        aggmfinalextra: moving.finish_takes_arguments, aggmfinalmodify: letter(&moving.finish_modify),
        aggmtranstype: moving.state_type, aggmtransspace: moving.state_bytes, aggminitval: moving.initial.as_ref(),
    });
}

pub fn pg_operator(rows: &mut Rows<'_>, catalog: &SessionCatalog, routine: &RoutineRef) {
    let (own, operands) = (&routine.descriptor, routine.descriptor.signature());
    let (Some(operator), Some((right, left))) = (&own.operator, operands.split_last()) else { return };

    let partner = |symbol: &Option<String>, operands: &[TypeId]| {
        let Some(symbol) = symbol else { return 0 };
        let mut built_in =
            operators::by_name(symbol).iter().filter(|own| datum::extensions::of_operator(own.oid).is_none());
        let built_in =
            built_in.find(|other| other.left.into_iter().chain([other.right]).eq(operands.iter().copied()));
        catalog
            .routine_in(own.schema_id, symbol, operands)
            .map(|other| other.id)
            .or(built_in.map(|other| other.oid))
            .unwrap_or(0)
    };
    row!(rows, {
        oid: routine.id, oprname: &own.name, oprnamespace: own.schema_id, oprowner: own.owner,
        oprkind: if left.is_empty() { b'l' } else { b'b' }, oprcanmerge: operator.merges, oprcanhash: operator.hashes,
        oprleft: left.first().map_or(0, |ty| ty.0), oprright: *right, oprresult: own.result.declared(),
        oprcom: partner(&operator.commutator, &[&[*right], left].concat()), oprnegate: partner(&operator.negator, &operands),
        oprcode: operator.function.oid,
    });
}

pub fn pg_cast(rows: &mut Rows<'_>, _: &SessionCatalog, routine: &RoutineRef) {
    let (Some(cast), [source, target]) = (&routine.descriptor.cast, &routine.descriptor.signature()[..])
    else {
        return;
    };
    let context = match cast.used() {
        CastUse::Implicit => b'i',
        CastUse::Assignment => b'a',
        CastUse::Explicit => b'e',
    };
    row!(rows, {
        oid: routine.id, castsource: *source, casttarget: *target, castfunc: oid(cast.function.as_ref()), castcontext: context,
        castmethod: if cast.function.is_some() { b'f' } else { b'i' },
    });
}
