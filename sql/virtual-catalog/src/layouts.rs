//! The set-returning functions over the replicas of the cluster. Evaluation cannot wait, so the session reads a layout for them before.

use super::{audience, rebalancing, whatif};
use catalog::layout::{Detail, Layout};
use catalog::losses::named_stores;
use catalog::moves::Proposal;
use catalog::rights::Need;
use datum::table_functions::layout::{DECOMMISSION_PLAN, REBALANCE_PLAN, REBALANCE_STATUS, WHATIF};
use datum::{Datum, DatumError, Jsonb, TypeId};
use tables::SessionCatalog;

/// What the function of this name needs; `None`: it is none of them.
pub fn layout_needed_by(function: &str) -> Option<Detail> {
    match function {
        WHATIF => Some(Detail::Replicas),
        DECOMMISSION_PLAN | REBALANCE_PLAN | REBALANCE_STATUS => Some(Detail::Sizes),
        _ => None,
    }
}

/// The rows of a call, as an array of records. It may compute for seconds.
///
/// # Errors
/// For the client.
pub fn layout_function(
    catalog: &SessionCatalog,
    layout: &dyn Layout,
    name: &str,
    args: &[Datum],
) -> Result<Datum, DatumError> {
    // The plan of a decommission asks for more, and says so itself.
    if name != DECOMMISSION_PLAN && !audience::is_monitor(catalog, catalog.user_id) {
        let text = format!(
            "permission denied for function {name}: it is for the database's owner and members of pg_monitor"
        );
        return Err(DatumError::InsufficientPrivilege(text));
    }

    let rows = match name {
        WHATIF => {
            whatif::function(catalog, layout, args.first().and_then(Datum::as_str).unwrap_or_default())?
        }
        DECOMMISSION_PLAN => vec![decommission_plan(catalog, layout, args)?],
        REBALANCE_PLAN => rebalancing::plan(catalog, layout, args)?,
        _ => rebalancing::status(layout, args)?,
    };
    Ok(Datum::array(TypeId::RECORD, rows.into_iter().map(|row| Datum::Record(row.into())).collect()))
}

fn decommission_plan(
    catalog: &SessionCatalog,
    layout: &dyn Layout,
    args: &[Datum],
) -> Result<Vec<Datum>, DatumError> {
    // It names the domiciles of all databases.
    if catalog.may(Need::Monitor).is_err() {
        let text =
            format!("permission denied for function {DECOMMISSION_PLAN}: it is for members of pg_monitor");
        return Err(DatumError::InsufficientPrivilege(text));
    }

    let cells: Vec<String> = match args.first() {
        Some(Datum::Array(list)) => {
            list.values.iter().filter_map(Datum::as_i64).map(|id| format!("cell={id}")).collect()
        }
        _ => Vec::new(),
    };
    let leaving =
        named_stores(&cells.join(","), layout.cells()).map_err(DatumError::InvalidParameterValue)?;
    let plan = layout.plan(&Proposal { leaving, ..Default::default() });
    Ok(vec![Datum::text(plan.lines().join("\n")), Datum::Jsonb(Jsonb::parse(&plan.json())?)])
}
