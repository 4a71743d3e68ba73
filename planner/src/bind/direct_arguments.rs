//! The direct arguments of ordered-set aggregates: the `a` of `rank(a) WITHIN GROUP (ORDER BY b)`.
//!
//! They have one value for a group, so they may name only grouped columns, and these are NULL in a grouping set that leaves
//! them out. The executor evaluates all arguments over input rows. A call therefore gets a variant for each way in which its
//! columns are left out, and GROUPING() chooses among the results.

use super::Binder;
use super::group::{Rewrite, grouping_call};
use crate::error::Result;
use crate::parse::ast::OperatorName;
use crate::plan::{AggregateCall, Column};
use crate::rules::{used, used_by};
use crate::scalar::Scalar;
use datum::{Datum, TypeId};
use std::collections::{BTreeSet, HashSet};

/// The numbers of the placeholders in an expression.
pub(super) fn placeholders(e: &Scalar) -> Vec<usize> {
    match e {
        Scalar::Placeholder { index, .. } => vec![*index],
        _ => e.children().into_iter().flat_map(placeholders).collect(),
    }
}

/// The calls of one aggregation, and the values that are chosen among their results.
#[derive(Default)]
pub(super) struct Calls {
    pub computed: Vec<(Column, AggregateCall)>,
    pub chosen: Vec<(Column, Scalar)>,
}

impl Binder<'_> {
    /// Sets an argument that names columns aside until the groups are known.
    pub(super) fn direct_argument(&mut self, value: Scalar, at: usize) -> Scalar {
        if used_by(&value).is_empty() {
            return value;
        }
        let (index, ty) = (self.fresh(), value.ty());
        self.direct_arguments.insert(index, (value, at));
        Scalar::Placeholder { index, ty }
    }

    /// Adds a call that yields `column`, with its direct arguments back in place.
    pub(super) fn add_call(
        &mut self,
        calls: &mut Calls,
        column: Column,
        call: AggregateCall,
        rewrite: &Rewrite,
        sets: &[Vec<usize>],
    ) -> Result<()> {
        let mut arguments = Vec::new();
        let mut named = HashSet::new();
        for index in call.scalars().flat_map(placeholders) {
            let Some((mut value, at)) = self.direct_arguments.get(&index).cloned() else { continue };
            rewrite.apply(&mut value, at).map_err(|e| {
                e.with_detail("Direct arguments of an ordered-set aggregate must use only grouped columns.")
            })?;
            used(&value, &mut named);
            arguments.push((index, value));
        }

        let groups: Vec<usize> =
            (0..rewrite.groups.len()).filter(|g| named.contains(&rewrite.groups[*g].1.id)).collect();
        let left_out =
            |set: &Vec<usize>| groups.iter().copied().filter(|g| !set.contains(g)).collect::<Vec<_>>();
        let ways: BTreeSet<_> = sets.iter().map(left_out).filter(|way| !way.is_empty()).collect();
        let complete = variant(&call, &arguments, rewrite, &[]);
        if ways.is_empty() {
            calls.computed.push((column, complete));
            return Ok(());
        }

        let mut whens = Vec::new();
        for way in ways {
            let mask = groups.iter().fold(0, |mask, g| (mask << 1) | i32::from(way.contains(g)));
            let mask = Scalar::constant(Datum::Int4(mask), TypeId::INT4);
            let grouping = self.add_hidden_call(calls, grouping_call(groups.clone()));
            let applies = self.operator(&OperatorName::plain("="), Some(grouping), mask, 0)?;
            whens.push((applies, self.add_hidden_call(calls, variant(&call, &arguments, rewrite, &way))));
        }
        let otherwise = Box::new(self.add_hidden_call(calls, complete));
        calls.chosen.push((column, Scalar::Case { whens, otherwise, ty: call.ty }));
        Ok(())
    }

    pub(super) fn add_hidden_call(&mut self, calls: &mut Calls, call: AggregateCall) -> Scalar {
        let (id, ty) = (self.fresh(), call.ty);
        calls.computed.push((Column { id, name: "aggregate".into(), ty, source: None }, call));
        Scalar::column(id, ty)
    }
}

/// The call over input rows, with NULL for the groups that are left out. `arguments` are over the aggregation's output.
fn variant(
    call: &AggregateCall,
    arguments: &[(usize, Scalar)],
    rewrite: &Rewrite,
    left_out: &[usize],
) -> AggregateCall {
    let mut over_input = |s: &mut Scalar| {
        if let Scalar::Column { index, ty } = *s
            && let Some(group) = rewrite.groups.iter().position(|(_, column)| column.id == index)
        {
            *s = if left_out.contains(&group) { Scalar::null(ty) } else { rewrite.groups[group].0.clone() };
        }
    };
    let mut put_back = |s: &mut Scalar| {
        if let Scalar::Placeholder { index, .. } = *s
            && let Some((_, value)) = arguments.iter().find(|(number, _)| *number == index)
        {
            *s = value.clone();
            s.transform(&mut over_input);
        }
    };

    let mut call = call.clone();
    call.scalars_mut().for_each(|e| e.transform(&mut put_back));
    call
}
