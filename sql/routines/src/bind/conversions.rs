//! How a value of one type is assigned to another, and to a part of a variable.

use crate::error::{Error, Result};
use datum::SqlType;
use datum::record::RowType;
use planner::bind::variables::{Selector, conversion, fields_of, part_assignment};
use planner::calls::suspends;
use planner::routine::Sql;
use planner::{CatalogView, Scalar};
use std::sync::{Arc, OnceLock};

/// A value gets a domain's base type by one conversion, and is checked by another.
pub struct Conversion {
    pub from: SqlType,
    pub to: SqlType,
    pub cast: Cast,
}

pub enum Cast {
    /// From a row to another, with these fields. The machine assigns them one by one.
    Fields(Arc<RowType>),
    /// Over the value as its parameter.
    Simple(Scalar),
    /// A constraint of the domain, or the cast itself, calls a routine that needs the session.
    Statement(Arc<Sql>),
}

impl Conversion {
    /// # Errors
    /// A type is gone.
    pub fn between(from: SqlType, to: SqlType, catalog: &dyn CatalogView) -> Result<Conversion> {
        if from.id.is_row() && to.id.is_composite() && to.domain.0 == 0 {
            return Ok(Conversion { from, to, cast: Cast::Fields(fields_of(to, catalog)?) });
        }
        let scalar = conversion(from, to, catalog)?;
        if !suspends(&scalar) {
            return Ok(Conversion { from, to, cast: Cast::Simple(scalar) });
        }

        let parsed = planner::parse(&format!("SELECT $1::{to}"))?.pop();
        let statement = Arc::new(parsed.ok_or_else(|| Error::internal("a cast without a text"))?);
        let sql = Sql { statement, types: vec![Some(from)], kept: OnceLock::new() };
        Ok(Conversion { from, to, cast: Cast::Statement(Arc::new(sql)) })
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
        let (mut changed, wanted) = part_assignment((name, whole), selectors, subscripts, catalog)?;
        if suspends(&changed) {
            changed = without_outer_checks(changed, subscripts.len() + 1, wanted);
        }
        Ok(PartAssignment {
            whole,
            selectors: selectors.to_vec(),
            subscripts: subscripts.to_vec(),
            wanted,
            changed,
        })
    }
}

/// Removes the domain checks of the new value and of the result, because the machine cannot wait within an expression.
/// It converts both values anyway, and a conversion can run as a statement.
fn without_outer_checks(mut changed: Scalar, new_index: usize, wanted: SqlType) -> Scalar {
    let mut is_other = |part: &Scalar| match part {
        Scalar::Param { index, .. } => *index != new_index,
        _ => matches!(part, Scalar::Operand { .. }),
    };
    changed.transform(&mut |part| {
        if matches!(&*part, Scalar::Checked { arg, ty, .. } if *ty == wanted && !arg.any(&mut is_other)) {
            *part = Scalar::Param { index: new_index, ty: wanted };
        }
    });

    match changed {
        Scalar::Checked { arg, ty, .. } if ty.domain.is_domain() => arg.relabeled(ty.base()),
        other => other,
    }
}
