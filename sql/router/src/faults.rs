//! Faults on request: what the arguments of `meridian_inject_fault` mean, and the seam by which its orders reach the cells.

use async_trait::async_trait;
use datum::{Datum, DatumError};
use kv::CellDescriptor;
use proto::{
    admin::AdminError,
    wire::{FaultKind, InjectFaultRequest},
};

/// The way to the cells, for a router that allows faults.
#[async_trait]
pub trait FaultInjector: Send + Sync {
    /// All cells that this process knows. It asks nobody, because the cluster may be unwell already.
    fn cells(&self) -> Vec<CellDescriptor>;

    /// # Errors
    /// The cell does not answer, or refuses.
    async fn inject(&self, order: InjectFaultRequest) -> Result<(), AdminError>;
}

const KINDS: [(&str, FaultKind); 6] = [
    ("crash", FaultKind::Crash),
    ("cut_off", FaultKind::CutOff),
    ("slow_disk", FaultKind::SlowDisk),
    ("failing_disk", FaultKind::FailingDisk),
    ("paused_apply", FaultKind::PausedApply),
    ("clock_skew", FaultKind::ClockSkew),
];

/// An hour: the cells refuse more.
const FAULT_MS_MAX: i64 = 3_600_000;

/// One order for each cell that the arguments name.
///
/// # Errors
/// 22023, or 42704 if they name no cell.
pub(crate) fn orders(
    args: &[Datum],
    cells: &[CellDescriptor],
) -> Result<Vec<InjectFaultRequest>, DatumError> {
    let invalid = DatumError::InvalidParameterValue;
    let name = args.first().and_then(Datum::as_str).unwrap_or_default();
    let Some((_, kind)) = KINDS.into_iter().find(|(known, _)| *known == name) else {
        let known = KINDS.map(|(known, _)| known).join(", ");
        return Err(invalid(format!("there is no fault \"{name}\"; the faults are {known}")));
    };

    let duration_ms = u64::try_from(milliseconds(args.get(2))?.unwrap_or(0));
    let duration_ms =
        duration_ms.map_err(|_| invalid("the duration of a fault cannot be negative".to_owned()))?;
    let amount_ms = match (kind, milliseconds(args.get(3))?) {
        (FaultKind::SlowDisk, Some(..0)) => {
            return Err(invalid("a slow disk cannot add a negative time".to_owned()));
        }
        (FaultKind::SlowDisk | FaultKind::ClockSkew, Some(amount_ms)) => amount_ms,
        (FaultKind::SlowDisk | FaultKind::ClockSkew, None) if duration_ms > 0 => {
            return Err(invalid(format!("the fault \"{name}\" needs a fourth argument, such as '200 ms'")));
        }
        (_, Some(_)) => return Err(invalid(format!("the fault \"{name}\" takes no fourth argument"))),
        (_, None) => 0,
    };

    let stores = stores_named(args.get(1).unwrap_or(&Datum::Null), cells)?;
    let order = |store_id| InjectFaultRequest { store_id, kind: kind as i32, duration_ms, amount_ms };
    Ok(stores.into_iter().map(order).collect())
}

fn milliseconds(argument: Option<&Datum>) -> Result<Option<i64>, DatumError> {
    let Some(Datum::Interval(interval)) = argument else { return Ok(None) };
    let ms = interval.comparison_value() / 1_000;
    match i64::try_from(ms) {
        Ok(ms) if (-FAULT_MS_MAX..=FAULT_MS_MAX).contains(&ms) => Ok(Some(ms)),
        _ => Err(DatumError::InvalidParameterValue(format!("a fault of {} s exceeds one hour", ms / 1_000))),
    }
}

/// The cell with a number, or else those of a region, or else those of a zone. Messages write a number as `s4`.
fn stores_named(target: &Datum, cells: &[CellDescriptor]) -> Result<Vec<u64>, DatumError> {
    let name = match target.as_i64() {
        Some(number) => number.to_string(),
        None => target.as_str().unwrap_or_default().to_owned(),
    };
    let labels: [fn(&CellDescriptor) -> String; 4] = [
        |cell| cell.store_id.to_string(),
        |cell| cell.region.clone(),
        |cell| cell.zone.clone(),
        |cell| format!("s{}", cell.store_id),
    ];
    for label in labels {
        let stores: Vec<u64> =
            cells.iter().filter(|cell| label(cell) == name).map(|cell| cell.store_id).collect();
        if !stores.is_empty() {
            return Ok(stores);
        }
    }
    let text = format!("there is no cell, zone or region \"{name}\"; meridian_catalog.cells lists them");
    Err(DatumError::UndefinedObject(text))
}
