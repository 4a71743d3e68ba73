//! Evaluates a path over a document, depth first: each item passes through all steps before the next one is made.
//!
//! One call cannot be cancelled, and a short path can ask for any amount of work. So the work is counted and bounded.

use super::JsonPath;
use super::conversions::{convert, temporal};
use super::item::{Item, Stop, unfit};
use super::syntax::{Arithmetic, Expr, LEVEL_LAST, Mode, Primary, Step};
use crate::format::parse::standard::Moment;
use crate::json::Kind;
use crate::json::error::{Condition, check_size};
use crate::jsonb::{Jsonb, Node, build};
use crate::{DatumError, EvalContext, Numeric};

/// Units of work of one call: a step or a comparison is one, and so are `BYTES_PER_WORK` that it reads or makes.
const WORK_MAX: usize = 50_000_000;
const BYTES_PER_WORK: usize = 8;
/// An item that is kept costs more, so the work also bounds the memory.
const WORK_PER_KEPT_ITEM: usize = 4;
/// Reading a time costs about as much as looking at a text this many times.
pub(super) const DATETIME_PASSES: usize = 64;

/// One call of a path function.
pub(crate) struct Query<'a> {
    pub path: &'a JsonPath,
    pub document: Node<'a>,
    /// An object. The operators have none, and then each variable is null.
    pub variables: Option<Node<'a>>,
    /// The variables that are dates or times.
    pub moments: &'a [(&'a str, Moment)],
    /// A document that does not fit the path ends the evaluation without an error.
    pub is_silent: bool,
    /// Is there if times without a zone may be taken in the session's.
    pub session: Option<&'a EvalContext>,
}

impl Query<'_> {
    /// The first `limit` items. The whole path is evaluated, for its errors.
    pub fn items(&self, limit: usize) -> Result<Vec<Jsonb>, DatumError> {
        let mut out = Output::All(Vec::new());
        let ended = Run::new(self)?.expr(&self.path.0.expr, &Scope::of(self), &mut out);
        self.unless_silent(ended)?;

        let mut items = out.into_items();
        items.truncate(limit);
        check_size(items.iter().map(Item::size).sum())?;
        Ok(items.into_iter().map(Item::into_jsonb).collect())
    }

    /// All items; `None` after an error that was suppressed.
    pub(super) fn sequence(&self) -> Result<Option<Vec<Item<'_>>>, DatumError> {
        self.unless_silent(Run::new(self)?.sequence(&self.path.0.expr, &Scope::of(self)))
    }

    /// Whether there is an item; `None` after an error that was suppressed.
    pub fn exists(&self) -> Result<Option<bool>, DatumError> {
        self.unless_silent(Run::new(self)?.exists(&self.path.0.expr, &Scope::of(self)))
    }

    /// The truth that the path gives as its only item.
    pub fn matches(&self) -> Result<Option<bool>, DatumError> {
        match &self.items(2)?[..] {
            [only] if matches!(only.root().kind(), Kind::Boolean | Kind::Null) => Ok(only.root().as_bool()),
            _ if self.is_silent => Ok(None),
            _ => Err(Condition::SingletonRequired.error("single boolean result is expected").into()),
        }
    }

    fn unless_silent<T>(&self, ended: Result<T, Stop>) -> Result<Option<T>, DatumError> {
        match ended {
            Err(Stop::Failed(error)) => Err(error),
            Err(Stop::Unfit(error)) if !self.is_silent => Err(error),
            other => Ok(other.ok()),
        }
    }
}

/// Where the items of an expression go.
pub(super) enum Output<'a> {
    All(Vec<Item<'a>>),
    /// The first item ends the evaluation with `Stop::Exists`.
    Any,
}

impl<'a> Output<'a> {
    fn into_items(self) -> Vec<Item<'a>> {
        if let Output::All(items) = self { items } else { Vec::new() }
    }
}

/// What an expression sees of its surroundings.
#[derive(Clone)]
pub(super) struct Scope<'a> {
    pub current: Item<'a>,
    /// The size of the array whose subscript is at hand.
    array_size: usize,
    /// A missing key or element gives no item and no error: in lax mode, and after `.**`.
    pub forgives_structure: bool,
}

impl<'a> Scope<'a> {
    fn of(query: &Query<'a>) -> Scope<'a> {
        Scope {
            current: Item::Found(query.document),
            array_size: 0,
            forgives_structure: query.path.0.mode == Mode::Lax,
        }
    }

    pub fn mismatch(&self, condition: Condition, message: impl FnOnce() -> String) -> Result<(), Stop> {
        if self.forgives_structure { Ok(()) } else { unfit(condition, message()) }
    }
}

/// The steps that an item has yet to pass, and where it goes then.
pub(super) struct Onward<'a, 'b> {
    steps: &'a [Step],
    pub scope: &'b Scope<'a>,
    out: &'b mut Output<'a>,
}

pub(super) struct Run<'a> {
    pub query: &'a Query<'a>,
    pub is_lax: bool,
    /// Objects that `.keyvalue()` has met and that lie neither in the document nor in the variables.
    pub made_objects: i64,
    work: usize,
}

impl<'a> Run<'a> {
    fn new(query: &'a Query<'a>) -> Result<Run<'a>, DatumError> {
        if query.variables.is_some_and(|variables| variables.kind() != Kind::Object) {
            let error = Condition::InvalidParameterValue.error("\"vars\" argument is not an object");
            let detail = "Jsonpath parameters should be encoded as key-value pairs of \"vars\" object.";
            return Err(error.with_detail(detail).into());
        }
        Ok(Run { query, is_lax: query.path.0.mode == Mode::Lax, made_objects: 0, work: 0 })
    }

    /// Counts one unit of work, and more for so many bytes.
    pub fn spend(&mut self, bytes: usize) -> Result<(), Stop> {
        self.work += 1 + bytes / BYTES_PER_WORK;
        if self.work <= WORK_MAX {
            return crate::budget::spend(crate::budget::CALL_STEPS + bytes).map_err(Stop::Failed);
        }
        let what = format!("jsonpath takes more than {WORK_MAX} steps over this document");
        Err(Stop::Failed(DatumError::ProgramLimitExceeded(what)))
    }

    pub fn exists(&mut self, expr: &'a Expr, scope: &Scope<'a>) -> Result<bool, Stop> {
        // In strict mode an error counts even after the first item.
        if !self.is_lax {
            return Ok(!self.sequence(expr, scope)?.is_empty());
        }
        match self.expr(expr, scope, &mut Output::Any) {
            Err(Stop::Exists) => Ok(true),
            other => other.map(|()| false),
        }
    }

    pub fn sequence(&mut self, expr: &'a Expr, scope: &Scope<'a>) -> Result<Vec<Item<'a>>, Stop> {
        let mut out = Output::All(Vec::new());
        self.expr(expr, scope, &mut out)?;
        Ok(out.into_items())
    }

    /// The items of an operand. In lax mode an array stands for its elements.
    pub fn operand(&mut self, expr: &'a Expr, scope: &Scope<'a>) -> Result<Vec<Item<'a>>, Stop> {
        let items = self.sequence(expr, scope)?;
        if !self.is_lax || !items.iter().any(|item| item.is(Kind::Array)) {
            return Ok(items);
        }

        let mut unwrapped = Vec::new();
        for item in items {
            if item.is(Kind::Array) {
                self.spend(item.count() * WORK_PER_KEPT_ITEM * BYTES_PER_WORK)?;
                unwrapped.extend(item.children());
            } else {
                unwrapped.push(item);
            }
        }
        Ok(unwrapped)
    }

    fn expr(&mut self, expr: &'a Expr, scope: &Scope<'a>, out: &mut Output<'a>) -> Result<(), Stop> {
        let onward = &mut Onward { steps: &expr.steps, scope, out };
        let item = match &expr.primary {
            Primary::Root => Item::Found(self.query.document),
            Primary::Current => scope.current.clone(),
            Primary::Last => Item::number(Numeric::from(scope.array_size as i64 - 1)),
            Primary::Literal(value) => Item::Found(value.root()),
            Primary::Variable(name) => match self.query.moments.iter().find(|(own, _)| *own == name.as_str())
            {
                Some((_, moment)) => Item::Moment(*moment),
                None => Item::Found(self.variable(name)?),
            },
            Primary::Sign(sign, operand) => return self.signed(*sign, operand, onward),
            Primary::Arithmetic(operator, operands) => {
                Item::number(self.arithmetic(*operator, operands, scope)?)
            }
            Primary::Predicate(predicate) => {
                Item::Made(self.predicate(predicate, scope)?.map_or_else(build::null, build::boolean))
            }
        };
        self.pass(item, onward)
    }

    fn variable(&mut self, name: &str) -> Result<Node<'a>, Stop> {
        self.spend(name.len())?;
        let Some(variables) = self.query.variables else { return Ok(Node::NULL) };
        let missing = || DatumError::UndefinedObject(format!("could not find jsonpath variable \"{name}\""));
        variables.field(name).ok_or_else(|| Stop::Failed(missing()))
    }

    fn signed(
        &mut self,
        sign: Arithmetic,
        operand: &'a Expr,
        onward: &mut Onward<'a, '_>,
    ) -> Result<(), Stop> {
        for item in self.operand(operand, onward.scope)? {
            match item.as_number() {
                Some(number) if sign == Arithmetic::Subtract => {
                    self.pass(Item::number(number.neg()), onward)?
                }
                Some(_) => self.pass(item, onward)?,
                None if onward.steps.is_empty() && matches!(onward.out, Output::Any) => {}
                None => {
                    let what =
                        format!("operand of unary jsonpath operator {} is not a numeric value", sign.text());
                    return unfit(Condition::NumberNotFound, what);
                }
            }
        }
        Ok(())
    }

    fn arithmetic(
        &mut self,
        operator: Arithmetic,
        operands: &'a [Expr; 2],
        scope: &Scope<'a>,
    ) -> Result<Numeric, Stop> {
        let (left, right) = (self.operand(&operands[0], scope)?, self.operand(&operands[1], scope)?);
        let number = |items: &[Item<'_>], side: &str| match single_number(items) {
            Some(number) => Ok(number),
            None => {
                let what = format!(
                    "{side} operand of jsonpath operator {} is not a single numeric value",
                    operator.text()
                );
                unfit(Condition::SingletonRequired, what)
            }
        };
        let (a, b) = (number(&left, "left")?, number(&right, "right")?);

        // Each word of one number may meet each word of the other.
        self.spend(left[0].size() * right[0].size() / BYTES_PER_WORK)?;
        let result = match operator {
            Arithmetic::Add => a.add(&b),
            Arithmetic::Subtract => a.sub(&b),
            Arithmetic::Multiply => a.mul(&b),
            Arithmetic::Divide => a.div(&b),
            Arithmetic::Remainder => a.rem(&b),
        };
        result.map_err(Stop::Unfit)
    }

    /// Takes an item through the remaining steps.
    pub fn pass(&mut self, item: Item<'a>, onward: &mut Onward<'a, '_>) -> Result<(), Stop> {
        self.spend(item.copied_bytes())?;
        let Some((step, steps)) = onward.steps.split_first() else {
            let Output::All(items) = onward.out else { return Err(Stop::Exists) };
            self.work += WORK_PER_KEPT_ITEM;
            items.push(item);
            return Ok(());
        };

        let onward = &mut Onward { steps, scope: onward.scope, out: onward.out };
        if self.is_lax && item.is(Kind::Array) && step.unwraps_arrays() {
            return item.children().try_for_each(|element| self.step(step, element, onward));
        }
        self.step(step, item, onward)
    }

    fn step(&mut self, step: &'a Step, item: Item<'a>, onward: &mut Onward<'a, '_>) -> Result<(), Stop> {
        self.spend(if let Step::Key(key) = step { key.len() } else { 0 })?;
        let scope = onward.scope;
        let only_for = |condition, accessor: &str, kind: Kind| {
            scope.mismatch(condition, || {
                format!("jsonpath {accessor} accessor can only be applied to an {}", kind.name())
            })
        };
        match step {
            Step::Key(key) if item.is(Kind::Object) => match item.field(key) {
                Some(value) => self.pass(value, onward),
                None => scope.mismatch(Condition::MemberNotFound, || {
                    format!("JSON object does not contain key \"{key}\"")
                }),
            },
            Step::Key(_) => only_for(Condition::MemberNotFound, "member", Kind::Object),
            Step::AnyKey if item.is(Kind::Object) => {
                item.children().try_for_each(|value| self.pass(value, onward))
            }
            Step::AnyKey => only_for(Condition::ObjectNotFound, "wildcard member", Kind::Object),
            Step::AnyElement if item.is(Kind::Array) => {
                item.children().try_for_each(|value| self.pass(value, onward))
            }
            Step::AnyElement if self.is_lax => self.pass(item, onward),
            Step::AnyElement => only_for(Condition::ArrayNotFound, "wildcard array", Kind::Array),
            Step::Elements(ranges) if self.is_lax || item.is(Kind::Array) => {
                self.elements(ranges, &item, onward)
            }
            Step::Elements(_) => only_for(Condition::ArrayNotFound, "array", Kind::Array),
            Step::Descendants { first, last } => self.descendants(*first, *last, item, onward),
            Step::Filter(predicate) => {
                match self.predicate(predicate, &Scope { current: item.clone(), ..*scope })? {
                    Some(true) => self.pass(item, onward),
                    _ => Ok(()),
                }
            }
            Step::Method(method) => self.method(*method, &item, onward),
            Step::Conversion(method, arguments) => {
                self.spend(item.size() * DATETIME_PASSES)?;
                self.pass(convert(*method, arguments, &item)?, onward)
            }
            Step::Temporal(method, precision) => {
                self.spend(item.size() * DATETIME_PASSES)?;
                self.pass(Item::Moment(temporal(*method, *precision, &item, self.query.session)?), onward)
            }
            Step::Datetime(template) => {
                let moment = self.datetime(template.as_ref().map(|(_, read)| read), &item)?;
                self.pass(moment, onward)
            }
        }
    }

    /// What is no array counts as an array of itself.
    fn elements(
        &mut self,
        ranges: &'a [(Expr, Option<Expr>)],
        item: &Item<'a>,
        onward: &mut Onward<'a, '_>,
    ) -> Result<(), Stop> {
        let is_array = item.is(Kind::Array);
        let scope = Scope { array_size: if is_array { item.count() } else { 1 }, ..onward.scope.clone() };
        let last = scope.array_size as i64 - 1;
        for (from, to) in ranges {
            let from = self.index(from, &scope)?;
            let to = to.as_ref().map_or(Ok(from), |to| self.index(to, &scope))?;
            if from < 0 || from > to || to > last {
                scope.mismatch(Condition::InvalidSubscript, || {
                    "jsonpath array subscript is out of bounds".into()
                })?;
            }

            for position in from.max(0)..=to.min(last) {
                let element = if is_array { item.child(position as usize) } else { None };
                self.pass(element.unwrap_or_else(|| item.clone()), onward)?;
            }
        }
        Ok(())
    }

    fn index(&mut self, expr: &'a Expr, scope: &Scope<'a>) -> Result<i64, Stop> {
        let items = self.sequence(expr, scope)?;
        self.spend(items.first().map_or(0, Item::size))?;
        let why = match single_number(&items).map(|number| number.trunc(0).to_i32()) {
            Some(Ok(index)) => return Ok(index.into()),
            Some(Err(_)) => "out of integer range",
            None => "not a single numeric value",
        };
        unfit(Condition::InvalidSubscript, format!("jsonpath array subscript is {why}"))
    }

    /// The item itself is level 0. `{last}` alone means the scalars within it.
    fn descendants(
        &mut self,
        first: u32,
        last: u32,
        item: Item<'a>,
        onward: &mut Onward<'a, '_>,
    ) -> Result<(), Stop> {
        let scope = &Scope { forgives_structure: true, ..onward.scope.clone() };
        let onward = &mut Onward { steps: onward.steps, scope, out: onward.out };
        if first == 0 {
            self.pass(item.clone(), onward)?;
        }

        // The containers on the way down, each with the position of its next child.
        let mut open = if last > 0 { vec![(item, 0)] } else { Vec::new() };
        while let Some((container, position)) = open.last_mut() {
            let Some(child) = container.child(*position) else {
                open.pop();
                continue;
            };
            *position += 1;
            self.spend(child.copied_bytes())?;

            let level = open.len() as u32;
            if level >= first || (first, last) == (LEVEL_LAST, LEVEL_LAST) && !child.is_container() {
                self.pass(child.clone(), onward)?;
            }
            if level < last && child.is_container() {
                open.push((child, 0));
            }
        }
        Ok(())
    }
}

fn single_number(items: &[Item<'_>]) -> Option<Numeric> {
    if let [only] = items { only.as_number() } else { None }
}
