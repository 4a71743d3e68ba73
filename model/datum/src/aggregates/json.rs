//! `json_agg`, `json_object_agg` and their twins of `jsonb`. Rows come in the order that the call asks for.

use super::aggregate;
use super::collect::sees_null;
use crate::function::{Accumulator, Aggregate};
use crate::functions::args::get;
use crate::json::Kind;
use crate::json::convert::{self, to_jsonb, write_json, write_member};
use crate::json::error::{check_size, invalid};
use crate::jsonb::{Jsonb, Node, build};
use crate::{Datum, DatumError, EvalContext, TypeId as T};
use std::borrow::Cow;

pub(super) fn key<'a>(ctx: &EvalContext, args: &'a [Datum]) -> Result<Cow<'a, str>, DatumError> {
    match get::<&Datum>(args, 0)? {
        Datum::Null => invalid("field name must not be null"),
        key => convert::key(ctx, key),
    }
}

/// The text between the brackets of an array or an object.
struct JsonAgg {
    kind: Kind,
    body: String,
    /// The first element is a row or an array, so it begins a new line if a merge puts it after others.
    first_is_structured: bool,
}

impl JsonAgg {
    fn separate(&mut self) {
        if !self.body.is_empty() {
            self.body.push_str(", ");
        }
    }

    /// A row or an array begins a new line, unless it is the first element.
    fn begin_element(&mut self, is_structured: bool) {
        if self.body.is_empty() {
            self.first_is_structured = is_structured;
        } else if is_structured {
            self.body.push_str("\n ");
        }
    }
}

impl Accumulator for JsonAgg {
    fn add(&mut self, ctx: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        self.separate();
        if self.kind == Kind::Object {
            return write_member(ctx, &mut self.body, &key(ctx, args)?, get(args, 1)?);
        }

        let value: &Datum = get(args, 0)?;
        self.begin_element(matches!(value, Datum::Array(_) | Datum::Record(_)));
        write_json(ctx, &mut self.body, value, ",")
    }

    fn state(&self) -> Vec<Datum> {
        vec![Datum::text(&self.body), Datum::Bool(self.first_is_structured)]
    }

    fn merge(&mut self, _: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        let other: &str = get(state, 0)?;
        if !other.is_empty() {
            self.separate();
            self.begin_element(get::<&Datum>(state, 1)?.as_bool() == Some(true));
            self.body.push_str(other);
        }
        check_size(self.body.len())
    }

    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        crate::budget::reserve_value(self.body.len())?;
        Ok(match self.kind {
            _ if self.body.is_empty() => Datum::Null,
            Kind::Object => Datum::Json(format!("{{ {} }}", self.body).into()),
            _ => Datum::Json(format!("[{}]", self.body).into()),
        })
    }

    fn size(&self) -> usize {
        size_of::<Self>() + self.body.capacity()
    }
}

/// The elements of an array, or the keys and values of an object by turns.
struct JsonbAgg {
    kind: Kind,
    children: Vec<Jsonb>,
    bytes: usize,
}

impl JsonbAgg {
    fn push(&mut self, child: Jsonb) -> Result<(), DatumError> {
        self.bytes += child.size();
        self.children.push(child);
        check_size(self.bytes)
    }
}

impl Accumulator for JsonbAgg {
    fn add(&mut self, ctx: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        let is_object = self.kind == Kind::Object;
        if is_object {
            self.push(build::string(&key(ctx, args)?))?;
        }
        self.push(to_jsonb(ctx, get(args, usize::from(is_object))?)?)
    }

    fn state(&self) -> Vec<Datum> {
        vec![Datum::array(T::JSONB, self.children.iter().cloned().map(Datum::Jsonb).collect())]
    }

    fn merge(&mut self, _: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        let others = &get::<&crate::Array>(state, 0)?.values;
        (0..others.len()).try_for_each(|at| self.push(get::<Node<'_>>(others, at)?.into()))
    }

    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        let pairs = self.children.chunks_exact(2);
        let members = pairs.map(|pair| (pair[0].root().as_str().unwrap_or_default(), pair[1].root()));
        match self.kind {
            _ if self.children.is_empty() => Ok(Datum::Null),
            Kind::Object => build::object(members).map(Datum::Jsonb),
            _ => build::array(self.children.iter().map(Jsonb::root)).map(Datum::Jsonb),
        }
    }

    fn size(&self) -> usize {
        // A child has a pointer here, and two counters before its bytes.
        size_of::<Self>() + self.bytes + self.children.len() * 2 * size_of::<Jsonb>()
    }
}

pub(super) fn json(kind: Kind) -> Box<dyn Accumulator> {
    Box::new(JsonAgg { kind, body: String::new(), first_is_structured: false })
}

pub(super) fn jsonb(kind: Kind) -> Box<dyn Accumulator> {
    Box::new(JsonbAgg { kind, children: Vec::new(), bytes: 0 })
}

pub static AGGREGATES: &[Aggregate] = &[
    sees_null(aggregate(3175, "json_agg", &[T::ANYELEMENT], T::JSON, &[T::TEXT, T::BOOL], |_| {
        json(Kind::Array)
    })),
    sees_null(aggregate(3197, "json_object_agg", &[T::ANY, T::ANY], T::JSON, &[T::TEXT, T::BOOL], |_| {
        json(Kind::Object)
    })),
    sees_null(aggregate(3267, "jsonb_agg", &[T::ANYELEMENT], T::JSONB, &[T::JSONB_ARRAY], |_| {
        jsonb(Kind::Array)
    })),
    sees_null(aggregate(3270, "jsonb_object_agg", &[T::ANY, T::ANY], T::JSONB, &[T::JSONB_ARRAY], |_| {
        jsonb(Kind::Object)
    })),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_states_give_the_same_text_wherever_the_rows_are_split() {
        let ctx = EvalContext::default();
        let row = Datum::Record(vec![Datum::Int4(1)].into());
        let rows = [row.clone(), Datum::Null, row.clone(), row];
        for border in 0..=rows.len() {
            let mut merged = json(Kind::Array);
            for part in [&rows[..border], &rows[border..]] {
                let mut partial = json(Kind::Array);
                for value in part {
                    partial.add(&ctx, std::slice::from_ref(value)).unwrap();
                }
                merged.merge(&ctx, &partial.state()).unwrap();
            }

            let Datum::Json(text) = merged.result(&ctx).unwrap() else { panic!("no json") };
            assert_eq!(&*text, "[{\"f1\":1}, null, \n {\"f1\":1}, \n {\"f1\":1}]");
        }
    }
}
