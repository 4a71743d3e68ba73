//! What the conditions of a scan say about single columns of a computed table. Rows that they rule out need not be computed.

use datum::Datum;
use std::collections::BTreeMap;

/// By position in a computed table: the values of which a column must equal one.
pub type Pinned = BTreeMap<usize, Vec<Datum>>;

/// As [`Pinned`], before the parameters are known.
#[derive(Clone, Default)]
pub struct Pins(pub(crate) BTreeMap<usize, Vec<Pin>>);

#[derive(Clone)]
pub(crate) enum Pin {
    Constant(Datum),
    Parameter(usize),
    /// A parameter that is an integer, and is cast to `oid`.
    IntegerAsOid(usize),
}

impl Pin {
    fn value(&self, parameters: &[Datum]) -> Option<Datum> {
        match self {
            Pin::Constant(value) => Some(value.clone()),
            Pin::Parameter(index) => parameters.get(*index).cloned(),
            Pin::IntegerAsOid(index) => u32::try_from(parameters.get(*index)?.as_i64()?).ok().map(Datum::Oid),
        }
    }
}

impl Pins {
    pub fn has_parameters(&self) -> bool {
        self.0.values().flatten().any(|pin| !matches!(pin, Pin::Constant(_)))
    }

    /// It leaves out a column with a value that it cannot tell.
    pub fn with(&self, parameters: &[Datum]) -> Pinned {
        let values = |pins: &[Pin]| pins.iter().map(|pin| pin.value(parameters)).collect::<Option<Vec<_>>>();
        self.0.iter().filter_map(|(column, pins)| Some((*column, values(pins)?))).collect()
    }
}
