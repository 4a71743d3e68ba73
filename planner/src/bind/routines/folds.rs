//! Aggregates whose functions need the session. An aggregation cannot wait for the session, but a projection can.
//!
//! So the aggregation only collects the arguments of each group, and a recursive subquery calls the functions:
//!
//! ```text
//! WITH RECURSIVE fold (position, state) AS (
//!     VALUES (1, initial)
//!     UNION ALL
//!     SELECT position + 1, transition(state, (rows[position]).*) FROM fold WHERE position <= cardinality(rows))
//! SELECT finish(state) FROM fold WHERE (position <= cardinality(rows)) IS NOT TRUE         rows: array_agg(ROW(arguments))
//! ```

use crate::bind::sets::fill_placeholders;
use crate::bind::{Binder, CteEntry};
use crate::callee::Callee;
use crate::error::{PlanError, Result};
use crate::parse::ast::Call;
use crate::plan::{AggregateFunction, Column, Rel, RelKind};
use crate::scalar::{Scalar, Subquery, SubqueryKind};
use datum::{Datum, SqlType, TypeId};

/// The position of the next row, the state, and whether a row without NULLs has come.
type Round = [Column; 3];

fn new_round(binder: &mut Binder<'_>, state: SqlType) -> Round {
    [("position", TypeId::INT4.plain()), ("state", state), ("has_value", TypeId::BOOL.plain())]
        .map(|(name, ty)| Column { id: binder.fresh(), name: name.into(), ty, source: None })
}

fn value(column: &Column) -> Scalar {
    Scalar::column(column.id, column.ty)
}

fn filtered(rel: Rel, predicate: Scalar) -> Rel {
    let columns = rel.columns.clone();
    Rel::new(RelKind::Filter { input: Box::new(rel), predicate }, columns)
}

fn of_integers(binder: &Binder<'_>, name: &str, args: [Scalar; 2], result: TypeId) -> Result<Scalar> {
    let (operator, _) = binder.self_operator(name, TypeId::INT4, 0)?;
    Ok(Scalar::Operator { operator, args: args.into(), ty: result.plain() })
}

impl Binder<'_> {
    /// `array_agg(ROW(args))` with the clauses of the call.
    pub(super) fn collected_rows(&mut self, call: &Call, args: Vec<Scalar>, at: usize) -> Result<Scalar> {
        let name = call.name.last().map_or("", String::as_str);
        let found =
            self.aggregates_called("array_agg").into_iter().find(|own| own.args == [TypeId::ANYNONARRAY]);
        let function =
            AggregateFunction::Registered(found.ok_or_else(|| PlanError::internal("array_agg is missing"))?);

        let inside = std::mem::replace(&mut self.state().in_aggregate, true);
        let bound = self.complete_aggregate(name, (function, args, TypeId::RECORD_ARRAY.plain()), call, at);
        self.state().in_aggregate = inside;

        let mut bound = bound?;
        bound.args = vec![Scalar::Row(std::mem::take(&mut bound.args))];

        // The SELECT does not look for placeholders within subqueries.
        let mut rows = self.place_aggregate(bound, at)?;
        fill_placeholders(&mut rows, &|_| true);
        Ok(rows)
    }
}

pub(super) struct Fold {
    rows: Scalar,
    count: Scalar,
    /// The columns of the working table.
    working: Round,
    /// The columns of the whole recursion.
    all: Round,
}

impl Fold {
    pub fn new(binder: &mut Binder<'_>, rows: Scalar, state: SqlType, at: usize) -> Result<Fold> {
        let count = binder.scalar_call("cardinality", vec![rows.clone()], false, &[], at)?;
        Ok(Fold { rows, count, working: new_round(binder, state), all: new_round(binder, state) })
    }

    pub fn state_before_row(&self) -> Scalar {
        value(&self.working[1])
    }

    pub fn last_state(&self) -> Scalar {
        value(&self.all[1])
    }

    /// The arguments in the row at hand.
    pub fn arguments(&self, callee: &Callee) -> Vec<Scalar> {
        let (array, index) = (Box::new(self.rows.clone()), Box::new(value(&self.working[0])));
        let row = Scalar::Subscript { array, index, ty: TypeId::RECORD.plain() };
        let types = callee.input_types().enumerate();
        types.map(|(index, ty)| Scalar::Field { arg: Box::new(row.clone()), index, ty }).collect()
    }

    pub fn into_subquery(
        self,
        binder: &mut Binder<'_>,
        callee: &Callee,
        [initial, transition, finish]: [Scalar; 3],
        is_strict: bool,
    ) -> Result<Scalar> {
        let (one, state) = (Scalar::constant(Datum::Int4(1), TypeId::INT4), self.all[1].ty);
        let [position, _, has_value] = self.working.each_ref().map(value);
        let has_row = |binder: &Binder<'_>, position: Scalar| {
            of_integers(binder, "<=", [position, self.count.clone()], TypeId::BOOL)
        };

        // A strict function skips rows with a NULL, and the first value takes the place of a missing initial state.
        let arguments = if is_strict { self.arguments(callee) } else { Vec::new() };
        let present = arguments.iter().map(|argument| Scalar::is_absent(argument.clone(), true));
        let is_complete = Scalar::conjunction(present.collect()).unwrap_or(Scalar::bool(true));
        let mut whens = vec![(Scalar::Not(Box::new(is_complete.clone())), self.state_before_row())];
        if let Some(first) = arguments.first().filter(|_| initial.as_const().is_some_and(Datum::is_null)) {
            whens.push((Scalar::Not(Box::new(has_value.clone())), first.clone().relabeled(state)));
        }
        let next = [
            of_integers(binder, "+", [position.clone(), one.clone()], TypeId::INT4)?,
            Scalar::Case { whens, otherwise: Box::new(transition), ty: state },
            Scalar::Or(vec![has_value, is_complete]),
        ];

        let number = binder.ctes.len();
        binder.ctes.push(CteEntry {
            name: callee.descriptor().name.as_str().into(),
            rel: None,
            columns: self.working.to_vec(),
            references: 0,
            materialized: None,
            planned: false,
            working: true,
        });
        let first = vec![one, initial, Scalar::bool(false)];
        let initial = Box::new(Rel::new(RelKind::Values(vec![first]), new_round(binder, state).into()));
        let working = Rel::new(RelKind::WorkingTable { number }, self.working.to_vec());
        let computed = new_round(binder, state).into_iter().zip(next).collect();
        let step = Box::new(filtered(working, has_row(binder, position)?).project(Vec::new(), computed));
        let rounds = Rel::new(RelKind::Recursive { number, initial, step, all: true }, self.all.to_vec());

        let arg = Box::new(has_row(binder, value(&self.all[0]))?);
        let last = filtered(rounds, Scalar::IsBool { arg, value: Some(true), negated: true });
        let result = Column { id: binder.fresh(), name: "result".into(), ty: callee.result, source: None };
        let rel = last.project(Vec::new(), vec![(result, finish)]);
        let (id, kind) = (binder.fresh(), SubqueryKind::Scalar);
        Ok(Scalar::Subquery(Box::new(Subquery { id, kind, rel, ty: callee.result })))
    }
}
