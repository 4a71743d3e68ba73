//! The methods of items, such as `.size()` and `.keyvalue()`.

use super::conversions::only_for;
use super::item::{Item, Stop, unfit};
use super::run::{DATETIME_PASSES, Onward, Run};
use super::syntax::Method;
use crate::format::parse::standard::{Moment, Template};
use crate::json::Kind;
use crate::json::error::Condition;
use crate::jsonb::{Node, build};
use crate::text_format::parse_f64;
use crate::{DatumError, Numeric};

/// The id of an object is its place in bytes, plus this much for the number of the document that holds it.
const IDS_PER_DOCUMENT: i64 = 10_000_000_000;

impl<'a> Run<'a> {
    pub(super) fn method(
        &mut self,
        method: Method,
        item: &Item<'a>,
        onward: &mut Onward<'a, '_>,
    ) -> Result<(), Stop> {
        let numeric = |apply: fn(&Numeric) -> Numeric| match item.as_number() {
            Some(number) => Ok(Item::number(apply(&number))),
            None => unfit(Condition::NonNumericItem, only_for(method.text(), "a numeric value")),
        };
        let result = match method {
            Method::Type => Item::Made(build::string(match item {
                Item::Found(node) => node.kind().name(),
                Item::Made(value) => value.root().kind().name(),
                Item::Moment(moment) => moment.type_name(),
            })),
            Method::Size if item.is(Kind::Array) => Item::number(Numeric::from(item.count() as i64)),
            Method::Size if self.is_lax => Item::number(Numeric::one()),
            Method::Size => {
                return onward.scope.mismatch(Condition::ArrayNotFound, || only_for("size", "an array"));
            }
            Method::Double => {
                self.spend(item.size())?;
                double(item)?
            }
            Method::Ceiling => numeric(Numeric::ceil)?,
            Method::Floor => numeric(Numeric::floor)?,
            Method::Abs => numeric(Numeric::abs)?,
            Method::KeyValue => return self.key_values(item, onward),
        };
        self.pass(result, onward)
    }

    fn key_values(&mut self, item: &Item<'a>, onward: &mut Onward<'a, '_>) -> Result<(), Stop> {
        let Some(object) = item.node().filter(|node| node.kind() == Kind::Object) else {
            return unfit(Condition::ObjectNotFound, only_for("keyvalue", "an object"));
        };
        let id = build::number(Numeric::from(self.id_of(object)));
        for (key, value) in object.members() {
            let key = build::string(key);
            let pair = build::object([("id", id.root()), ("key", key.root()), ("value", value)]);
            self.pass(Item::Made(pair.map_err(Stop::Failed)?), onward)?;
        }
        Ok(())
    }

    /// The document is number 0, the variables are number 1, and each object that the path has made is one more.
    fn id_of(&mut self, object: Node<'_>) -> i64 {
        let documents = [self.query.document].into_iter().chain(self.query.variables);
        let found =
            documents.zip(0..).find_map(|(document, number)| Some((number, document.offset_of(object)?)));
        let (number, offset) = found.unwrap_or_else(|| {
            self.made_objects += 1;
            (1 + self.made_objects, 0)
        });
        number * IDS_PER_DOCUMENT + offset as i64
    }

    pub(super) fn datetime(
        &mut self,
        template: Option<&Result<Template, DatumError>>,
        item: &Item<'a>,
    ) -> Result<Item<'a>, Stop> {
        let Some(text) = item.as_str() else {
            return unfit(Condition::InvalidDatetimeArgument, only_for("datetime", "a string"));
        };
        self.spend(text.len() * DATETIME_PASSES)?;
        let moment = match template {
            None => Moment::of_iso(text),
            Some(Ok(template)) => template.read(text),
            Some(Err(error)) => return Err(Stop::Failed(error.clone())),
        };
        moment.map(Item::Moment).map_err(Stop::Unfit)
    }
}

/// A number keeps its digits if a double can come near it. A string is rounded to one.
fn double<'a>(item: &Item<'a>) -> Result<Item<'a>, Stop> {
    let what = match (item.as_number(), item.as_str()) {
        (Some(number), _) if number.to_f64().is_ok() => return Ok(item.clone()),
        (Some(_), _) => {
            "numeric argument of jsonpath item method .double() is out of range for type double precision"
                .to_owned()
        }
        (None, Some(text)) => match parse_f64(text) {
            Ok(value) if value.is_finite() => return Ok(Item::number(Numeric::from_f64(value))),
            _ => {
                "string argument of jsonpath item method .double() is not a valid representation of a double \
                  precision number"
                    .to_owned()
            }
        },
        (None, None) => only_for("double", "a string or numeric value"),
    };
    unfit(Condition::NonNumericItem, what)
}
