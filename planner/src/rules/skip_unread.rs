//! Replaces the values that nobody reads by NULL, so that their subqueries are not run and their errors not raised.
//! Volatile calls stay: they may have effects.

use super::{calls_volatile, ids, node_scalars_mut, used};
use crate::plan::{ApplyKind, Rel, RelKind};
use crate::scalar::{Scalar, SubqueryKind};
use std::collections::HashSet;

pub fn skip_unread(rel: &mut Rel) {
    visit(rel, &mut ids(rel));
}

/// Visits readers before what they read; `read` holds the columns named so far.
fn visit(rel: &mut Rel, read: &mut HashSet<usize>) {
    if matches!(rel.kind, RelKind::SetOp { .. } | RelKind::Recursive { .. } | RelKind::Distinct { .. }) {
        read.extend(rel.inputs().into_iter().flat_map(ids));
    }
    if let RelKind::Apply(apply) = &rel.kind
        && !matches!(apply.kind, ApplyKind::Lateral { .. })
    {
        read.extend(ids(&apply.subplan));
    }

    if let RelKind::Project { exprs, .. } = &mut rel.kind {
        for (e, column) in exprs.iter_mut().zip(&rel.columns) {
            if read.contains(&column.id) || calls_volatile(e) {
                visit_scalar(e, read);
            } else if !matches!(e, Scalar::Column { .. } | Scalar::Const { .. }) {
                *e = Scalar::null(column.ty);
            }
        }
    } else {
        node_scalars_mut(rel).into_iter().for_each(|e| visit_scalar(e, read));
    }

    // The right side of a lateral join reads the left one.
    rel.inputs_mut().into_iter().rev().for_each(|input| visit(input, read));
}

fn visit_scalar(e: &mut Scalar, read: &mut HashSet<usize>) {
    e.transform(&mut |s| match s {
        Scalar::Column { .. } => used(s, read),
        Scalar::Subquery(sub) => {
            if !matches!(sub.kind, SubqueryKind::Exists) {
                read.extend(ids(&sub.rel));
            }
            visit(&mut sub.rel, read);
        }
        _ => {}
    });
}
