//! How a value of one type is assigned to another, and to a part of a variable.

use crate::error::Result;
use datum::SqlType;
use datum::record::RowType;
use planner::bind::variables::{Selector, conversion, fields_of, part_assignment};
use planner::{CatalogView, Scalar};
use std::sync::Arc;

pub struct Conversion {
    pub from: SqlType,
    pub to: SqlType,
    /// If both are rows: the fields of `to`. The machine assigns these one by one, before `cast`.
    pub fields: Option<Arc<RowType>>,
    /// Over the value as its parameter.
    pub cast: Option<Scalar>,
}

impl Conversion {
    /// # Errors
    /// A type is gone.
    pub fn between(from: SqlType, to: SqlType, catalog: &dyn CatalogView) -> Result<Conversion> {
        if !from.id.is_row() || !to.id.is_composite() {
            return Ok(Conversion { from, to, fields: None, cast: Some(conversion(from, to, catalog)?) });
        }
        let cast = (to.domain.0 != 0).then(|| conversion(to.base(), to, catalog)).transpose()?;
        Ok(Conversion { from, to, fields: Some(fields_of(to, catalog)?), cast })
    }
}

pub struct PartAssignment {
    pub whole: SqlType,
    pub selectors: Vec<Selector>,
    pub subscripts: Vec<SqlType>,
    /// The type that the new value must have.
    pub wanted: SqlType,
    /// Over the old value, the subscripts and the new value as its parameters.
    pub changed: Scalar,
}

impl PartAssignment {
    /// # Errors
    /// A variable of that name and type has no such part.
    pub fn new(
        (name, whole): (&str, SqlType),
        selectors: &[Selector],
        subscripts: &[SqlType],
        catalog: &dyn CatalogView,
    ) -> Result<PartAssignment> {
        let (changed, wanted) = part_assignment((name, whole), selectors, subscripts, catalog)?;
        Ok(PartAssignment {
            whole,
            selectors: selectors.to_vec(),
            subscripts: subscripts.to_vec(),
            wanted,
            changed,
        })
    }
}
