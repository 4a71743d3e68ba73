//! Evaluates expressions, converts values between types, and prints them.

use super::runner::Runner;
use super::state::{Flow, Stop, Value, fail};
use crate::bind::{Bound, Cast, Conversion, Evaluation, Kept};
use crate::code::{Shown, SiteId, Source};
use crate::error::{CARDINALITY_VIOLATION, DATATYPE_MISMATCH, Error, Result, SYNTAX_ERROR};
use datum::record::RowType;
use datum::{Datum, Record, SqlType, TypeId};
use planner::Scalar;
use planner::routine::{Run, Wanted};
use std::sync::Arc;

/// The fields of a row value. One that does not know their types tells them by its values.
pub fn row_type_of(record: &Record) -> Arc<RowType> {
    if let Some(row_type) = record.row_type() {
        return row_type.clone();
    }
    let type_of = |field: &Datum| if field.is_null() { TypeId::TEXT } else { field.natural_type() }.plain();
    let types = record.iter().map(type_of).collect();
    Arc::new(match record.names() {
        Some(names) => RowType::anonymous(names.into(), types),
        None => RowType::unnamed(types),
    })
}

pub fn fields_of(record: &Record) -> Vec<Value> {
    record
        .iter()
        .enumerate()
        .map(|(at, datum)| Value { datum: datum.clone(), ty: record.field_type(at) })
        .collect()
}

/// Whether printing or reading a value may look up a name.
fn names_objects(ty: SqlType) -> bool {
    let ty = ty.id.innermost();
    ty.is_reg() || ty.is_row()
}

impl<'a> Runner<'a> {
    pub fn bound(&self, site: SiteId) -> Flow<Kept<'a, Bound>> {
        let around = self.surroundings();
        let bind = || {
            let typed = self.bindings.typed(self.code, site, around);
            match self.answered(Evaluation::of(&typed, self.host.catalog)) {
                Ok(evaluation) => Ok(Bound { typed, evaluation }),
                Err(Stop::Error(error)) => Err(self.located(error, &self.code.sites[site].shown)),
                Err(stop) => Err(stop),
            }
        };
        let bound = self.bindings.of_sites[site].find_or_add(|bound| bound.typed.fits(around), bind)?;

        // An expression without a statement reads the variables themselves.
        if self.state.has_new_catalog && matches!(bound.evaluation, Evaluation::Simple { .. }) {
            self.params(&bound.typed, Source::Site(site))?;
        }
        Ok(bound)
    }

    /// An expression of a site over the variables.
    pub fn value_of(&self, scalar: &Scalar, site: SiteId) -> Flow<Datum> {
        planner::eval(scalar, &[], &[], &self.state.values, self.host.eval).map_err(|error| {
            // PostgreSQL mentions an expression only while it plans it, which is when it computes constants.
            let shown = &self.code.sites[site].shown;
            let is_constant = !scalar.any(&mut |part| matches!(part, Scalar::Slot { .. }));
            if is_constant || shown.label == Some(Shown::STATEMENT) {
                self.located(error.into(), shown)
            } else {
                error.into()
            }
        })
    }

    pub fn evaluate(&mut self, site: SiteId) -> Flow<Value> {
        let bound = self.bound(site)?;
        self.evaluate_bound(site, &bound)
    }

    /// A query without rows gives NULL. The answer stays, in case the instruction has to wait once more.
    pub fn evaluate_bound(&mut self, site: SiteId, bound: &Bound) -> Flow<Value> {
        if let Evaluation::Simple { columns, values } = &bound.evaluation
            && let [scalar] = &values[..]
        {
            return Ok(Value { datum: self.value_of(scalar, site)?, ty: columns.types[0] });
        }

        let result = self.rows_of_site(site, bound, Wanted::First(2), false)?;
        let shown = &self.code.sites[site].shown;
        let types = result.columns.as_ref().map_or(&[][..], |columns| &columns.types);
        let value = match (types, &result.rows[..]) {
            (&[ty], [] | [_]) => Ok(Value {
                datum: result.rows.first().and_then(|row| row.first()).cloned().unwrap_or(Datum::Null),
                ty,
            }),
            ([_], _) => Err(Error::new(CARDINALITY_VIOLATION, "query returned more than one row")),
            _ if shown.label == Some(Shown::ASSIGNMENT) => {
                let message = format!("assignment source returned {} columns", types.len());
                return Err(self.located(Error::new(SYNTAX_ERROR, message), shown));
            }
            _ => Err(Error::new(SYNTAX_ERROR, format!("query returned {} columns", types.len()))),
        };
        self.state.received = Some(result);
        value.map_err(|error| {
            let mut failure = error.described(self.program.describe);
            failure.report.add_context(&format!("query: {}", shown.text));
            Error::from(failure).into()
        })
    }

    /// As an assignment does.
    #[inline]
    pub fn convert(&self, value: Value, to: SqlType) -> Flow<Datum> {
        let asks_nothing =
            to.domain.0 == 0 && (value.ty.id == to.id && to.typmod < 0 || value.datum.is_null());
        if asks_nothing || value.ty == to { Ok(value.datum) } else { self.cast(value, to) }
    }

    fn cast(&self, value: Value, to: SqlType) -> Flow<Datum> {
        let (from, datum) = match value.ty.id {
            _ if to.domain.0 != 0 => (to.base(), self.convert(value, to.base())?),
            TypeId::UNKNOWN => (TypeId::TEXT.plain(), value.datum),
            id if id.is_row() && to.id == TypeId::RECORD => return Ok(value.datum),
            _ if to.id == TypeId::RECORD => {
                return fail(DATATYPE_MISMATCH, "cannot assign non-composite value to a record variable");
            }
            _ => (value.ty, value.datum),
        };
        let bind = || self.answered(Conversion::between(from, to, self.host.catalog));
        let conversion =
            self.bindings.conversions.find_or_add(|own| own.from == from && own.to == to, bind)?;

        match (&conversion.cast, datum) {
            (Cast::Fields(row_type), Datum::Record(record)) => self.row_of(row_type, &fields_of(&record)),
            (Cast::Fields(_), null) => Ok(null),
            (Cast::Simple(cast), datum) => {
                let converted = planner::eval(cast, &[], &[datum], &[], self.host.eval);
                self.named_in(&[from, to], converted.map_err(Error::from))
            }
            (Cast::Statement(sql), datum) => {
                let known = self.state.casts.get(self.casts_used.replace(self.casts_used.get() + 1));
                let run = || Run {
                    sql: sql.clone(),
                    params: vec![datum],
                    rows: Wanted::First(1),
                    may_commit: false,
                };
                known.cloned().ok_or_else(|| Stop::Cast(Box::new(run())))
            }
        }
    }

    /// A row from values in the order of its fields. Missing ones are NULL, and further ones are left out.
    pub fn row_of(&self, row_type: &Arc<RowType>, values: &[Value]) -> Flow<Datum> {
        let field =
            |(at, ty): (usize, &SqlType)| self.convert(values.get(at).cloned().unwrap_or(Value::NULL), *ty);
        let fields = row_type.types.iter().enumerate().map(field).collect::<Flow<_>>()?;
        Ok(Datum::Record(Record::typed(row_type.clone(), fields)).bounded()?)
    }

    /// `None` for NULL.
    pub fn text_of(&self, value: &Value) -> Flow<Option<String>> {
        if value.datum.is_null() {
            return Ok(None);
        }
        let text = datum::text_format::try_output(&value.datum, value.ty.id, self.host.eval);
        self.named_in(&[value.ty], text.map(Some).map_err(Error::from))
    }

    /// `made` has printed or read values of these types.
    fn named_in<T>(&self, types: &[SqlType], made: Result<T>) -> Flow<T> {
        if types.iter().any(|ty| names_objects(*ty)) { self.answered(made) } else { Ok(made?) }
    }

    /// `None` for NULL.
    pub fn integer_of(&self, value: &Value) -> Flow<Option<i64>> {
        Ok(self.convert(value.clone(), TypeId::INT4.plain())?.as_i64())
    }
}
