//! Set operations and recursion under collations.

use super::groups::{ascending, counting, row_number, values_of};
use super::{Derived, Purpose, implicit_mismatch, merge, shown};
use crate::bind::Binder;
use crate::bind::query::filter;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::plan::{Column, Rel, RelKind, SetOpKind, WindowFunction, WindowRel};
use crate::scalar::Scalar;
use datum::{Datum, TypeId};

impl Binder<'_> {
    /// The collations that the columns of two inputs have in common; none while the statement has met no collation.
    pub(in crate::bind) fn common_collations(
        &self,
        left: &[Column],
        right: &[Column],
        at: usize,
    ) -> Result<Vec<Derived>> {
        let written = |column: &Column| {
            Ok::<_, PlanError>(match self.derive(&Scalar::column(column.id, column.ty), at)? {
                Derived::Implicit(oid) if self.collations.explicit.contains(&column.id) => {
                    Derived::Explicit(oid)
                }
                other => other,
            })
        };
        let pairs = left.iter().zip(right).filter(|_| self.collations.is_used);
        pairs.map(|(left, right)| merge(written(left)?, written(right)?, at)).collect()
    }

    /// Gives a set operation's columns their collations, and makes it compare by them.
    pub(in crate::bind) fn collate_set_op(&mut self, rel: Rel, common: &[Derived], at: usize) -> Result<Rel> {
        let keeps_all = matches!(rel.kind, RelKind::SetOp { op: SetOpKind::Union, all: true, .. });
        for (column, derived) in rel.columns.iter().zip(common) {
            let derived = match *derived {
                Derived::Conflict(a, b) if !keeps_all => return Err(implicit_mismatch(a, b, at)),
                Derived::Explicit(oid) => Derived::Implicit(oid),
                other => other,
            };
            self.collations.columns.insert(column.id, derived);
        }

        // Only the inputs know the fields of an anonymous record, which may have no equality.
        for input in rel.inputs().into_iter().filter(|_| !keeps_all) {
            for value in values_of(&input.columns).iter().filter(|value| value.ty().id == TypeId::RECORD) {
                self.key_of(value, Purpose::Group, at)?;
            }
        }

        let keys = if keeps_all { None } else { self.group_keys(&values_of(&rel.columns))? };
        let Some(keys) = keys else { return Ok(rel) };
        let columns = rel.columns.clone();
        let RelKind::SetOp { op, all, left, right } = rel.kind else {
            return Err(PlanError::internal("no set operation"));
        };
        if op == SetOpKind::Union {
            return self.distinct_rows(Rel::new(RelKind::SetOp { op, all: true, left, right }, columns));
        }

        // Among the rows of one key, those of the left side are numbered first, and those of the right side are counted.
        let (both, is_right) = self.both_sides(*left, *right, &columns);
        let count = datum::aggregates::by_name("count").iter().copied().find(|count| count.args.is_empty());
        let count = WindowFunction::Aggregate(count.ok_or_else(|| PlanError::internal("there is no count"))?);
        let calls = vec![row_number()?, counting(count, Some(is_right.clone()))];
        let order = vec![ascending(is_right.clone())];
        let (counted, results) =
            self.counted(WindowRel { input: both, partition: keys, order, calls, is_sorted: false });

        let (number, others) = (&results[0], results[1].clone());
        let mut kept = vec![Scalar::Not(Box::new(is_right))];
        kept.push(self.compare_count(if op == SetOpKind::Intersect { "<=" } else { ">" }, number, others)?);
        if !all {
            kept.push(self.compare_count("=", number, Scalar::constant(Datum::Int8(1), TypeId::INT8))?);
        }
        Ok(filter(counted, Scalar::And(kept)).project(columns, Vec::new()))
    }

    /// The rows of both inputs in `columns`, and whether a row is of the right one.
    fn both_sides(&mut self, left: Rel, right: Rel, columns: &[Column]) -> (Rel, Scalar) {
        let mut side =
            || Column { id: self.fresh(), name: "side".into(), ty: TypeId::BOOL.plain(), source: None };
        let [left, right] = [(left, false), (right, true)].map(|(rel, is_right)| {
            let own = rel.columns.clone();
            Box::new(rel.project(own, vec![(side(), Scalar::bool(is_right))]))
        });

        let side = side();
        let is_right = Scalar::column(side.id, side.ty);
        let kind = RelKind::SetOp { op: SetOpKind::Union, all: true, left, right };
        (Rel::new(kind, [columns, &[side]].concat()), is_right)
    }

    /// Checks that the recursive term of query `name` keeps the collations of the initial one.
    pub(in crate::bind) fn check_recursive_collations(
        &self,
        name: &str,
        initial: &[Column],
        step: &[Column],
        at: usize,
    ) -> Result<()> {
        for (n, (column, common)) in
            initial.iter().zip(self.common_collations(initial, step, at)?).enumerate()
        {
            let own = self.derive(&Scalar::column(column.id, column.ty), at)?;
            match (own, common) {
                (_, Derived::Conflict(a, b)) => return Err(implicit_mismatch(a, b, at)),
                // PostgreSQL refuses this too. Release 0.5 takes it, and the names in the catalogs are enough to cause it.
                (Derived::Implicit(datum::collation::DEFAULT), Derived::Implicit(datum::collation::C)) => {}
                (Derived::Implicit(own), Derived::Implicit(common) | Derived::Explicit(common))
                    if own != common =>
                {
                    let text = format!(
                        "recursive query \"{name}\" column {} has collation \"{}\" in non-recursive term but collation \"{}\" overall",
                        n + 1,
                        shown(own),
                        shown(common)
                    );
                    return Err(PlanError::new(PlanErrorKind::CollationMismatch(text))
                        .with_hint("Use the COLLATE clause to set the collation of the non-recursive term.")
                        .at(at));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// A recursion remembers the rows that it has given by their bytes.
    pub(in crate::bind) fn check_recursive_union(&self, columns: &[Column], at: usize) -> Result<()> {
        if self.group_keys(&values_of(columns))?.is_none() {
            return Ok(());
        }
        Err(PlanError::not_supported("a recursive UNION of citext or under a nondeterministic collation")
            .with_hint("Use UNION ALL, or cast the column to text with a deterministic collation.")
            .at(at))
    }
}
