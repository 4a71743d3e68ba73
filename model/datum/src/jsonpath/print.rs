//! Prints a path as PostgreSQL does. An operation that steps follow is always in parentheses, so the text reads back.

use super::syntax::{Arithmetic, Expr, LEVEL_LAST, Mode, Predicate, Primary, Step};
use crate::json::Kind;
use crate::json::text::quote;

/// How tightly an operator holds its operands.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Binding {
    /// Of no operator: the place has delimiters of its own.
    Delimited,
    Or,
    And,
    Comparison,
    Sum,
    Product,
    Sign,
    /// Any operation in this place gets parentheses.
    Tightest,
}

pub(super) fn write(out: &mut String, mode: Mode, expr: &Expr) {
    if mode == Mode::Strict {
        out.push_str("strict ");
    }
    Printer(out).expr(expr, Binding::Tightest);
}

struct Printer<'a>(&'a mut String);

impl Printer<'_> {
    fn text(&mut self, text: &str) -> &mut Self {
        self.0.push_str(text);
        self
    }

    fn quoted(&mut self, text: &str) -> &mut Self {
        quote(self.0, text);
        self
    }

    /// Prints an operation, in parentheses unless it binds more tightly than what is `around` it.
    fn operation(
        &mut self,
        own: Binding,
        around: Binding,
        print: impl FnOnce(&mut Self) -> &mut Self,
    ) -> &mut Self {
        if own <= around { print(self.text("(")).text(")") } else { print(self) }
    }

    fn expr(&mut self, expr: &Expr, around: Binding) -> &mut Self {
        let needs_parentheses = match &expr.primary {
            Primary::Literal(value) => value.root().kind() == Kind::Number,
            Primary::Sign(..) | Primary::Arithmetic(..) | Primary::Predicate(_) => true,
            _ => false,
        };
        if needs_parentheses && !expr.steps.is_empty() {
            self.text("(").primary(&expr.primary, Binding::Delimited).text(")");
        } else {
            self.primary(&expr.primary, around);
        }
        expr.steps.iter().fold(self, Self::step)
    }

    fn primary(&mut self, primary: &Primary, around: Binding) -> &mut Self {
        match primary {
            Primary::Root => self.text("$"),
            Primary::Current => self.text("@"),
            Primary::Last => self.text("last"),
            Primary::Literal(value) => self.text(&value.root().to_string()),
            Primary::Variable(name) => self.text("$").quoted(name),
            Primary::Sign(sign, operand) => {
                self.operation(Binding::Sign, around, |p| p.text(sign.text()).expr(operand, Binding::Sign))
            }
            Primary::Arithmetic(operator, operands) => {
                let is_sum = matches!(operator, Arithmetic::Add | Arithmetic::Subtract);
                let own = if is_sum { Binding::Sum } else { Binding::Product };
                self.operation(own, around, |p| p.infix(&operands[0], operator.text(), &operands[1], own))
            }
            Primary::Predicate(predicate) => self.predicate(predicate, around),
        }
    }

    fn infix(&mut self, left: &Expr, operator: &str, right: &Expr, own: Binding) -> &mut Self {
        self.expr(left, own).text(" ").text(operator).text(" ").expr(right, own)
    }

    fn predicate(&mut self, predicate: &Predicate, around: Binding) -> &mut Self {
        use Binding::{And, Comparison, Delimited, Or, Tightest};
        match predicate {
            Predicate::And(both) => self
                .operation(And, around, |p| p.predicate(&both[0], And).text(" && ").predicate(&both[1], And)),
            Predicate::Or(both) => {
                self.operation(Or, around, |p| p.predicate(&both[0], Or).text(" || ").predicate(&both[1], Or))
            }
            Predicate::Not(inner) => self.text("!(").predicate(inner, Delimited).text(")"),
            Predicate::IsUnknown(inner) => self.text("(").predicate(inner, Delimited).text(") is unknown"),
            Predicate::Exists(expr) => self.text("exists (").expr(expr, Delimited).text(")"),
            Predicate::Compare(comparison, left, right) => {
                self.operation(Comparison, around, |p| p.infix(left, comparison.text(), right, Comparison))
            }
            Predicate::StartsWith(left, right) => {
                self.operation(Comparison, around, |p| p.infix(left, "starts with", right, Comparison))
            }
            Predicate::LikeRegex { text, pattern, letters, .. } => self.operation(Tightest, around, |p| {
                p.expr(text, Tightest).text(" like_regex ").quoted(pattern);
                if letters.is_empty() { p } else { p.text(" flag ").quoted(letters) }
            }),
        }
    }

    fn step(&mut self, step: &Step) -> &mut Self {
        match step {
            Step::Key(key) => self.text(".").quoted(key),
            Step::AnyKey => self.text(".*"),
            Step::AnyElement => self.text("[*]"),
            Step::Elements(ranges) => {
                for (index, (from, to)) in ranges.iter().enumerate() {
                    self.text(if index == 0 { "[" } else { "," }).expr(from, Binding::Delimited);
                    if let Some(to) = to {
                        self.text(" to ").expr(to, Binding::Delimited);
                    }
                }
                self.text("]")
            }
            Step::Descendants { first: 0, last: LEVEL_LAST } => self.text(".**"),
            Step::Descendants { first, last } if first == last => self.text(".**{").level(*first).text("}"),
            Step::Descendants { first, last } => {
                self.text(".**{").level(*first).text(" to ").level(*last).text("}")
            }
            Step::Filter(predicate) => self.text("?(").predicate(predicate, Binding::Delimited).text(")"),
            Step::Method(method) => self.method(method.text(), &[]),
            Step::Conversion(method, arguments) => self.method(method.text(), arguments),
            Step::Temporal(method, precision) => self.method(method.text(), precision.as_slice()),
            Step::Datetime(None) => self.text(".datetime()"),
            Step::Datetime(Some((written, _))) => self.text(".datetime(").quoted(written).text(")"),
        }
    }

    fn method(&mut self, name: &str, arguments: &[i64]) -> &mut Self {
        let arguments: Vec<String> = arguments.iter().map(i64::to_string).collect();
        self.text(&format!(".{name}({})", arguments.join(",")))
    }

    fn level(&mut self, level: u32) -> &mut Self {
        if level == LEVEL_LAST { self.text("last") } else { self.text(&level.to_string()) }
    }
}
