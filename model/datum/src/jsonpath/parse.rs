//! Reads the tokens of a path into its tree, by recursive descent.
//!
//! A parenthesis may open a predicate or a value. Both are read as `Expr`, and whoever needs one of them checks afterwards.

use super::lexer::{Token, syntax_error, tokenize};
use super::syntax::{
    Arithmetic, Comparison, Conversion, Expr, LEVEL_LAST, Method, Mode, Predicate, Primary, Step, Temporal,
};
use crate::DatumError;
use crate::format::parse::standard::Template;
use crate::json::error::Condition;
use crate::jsonb::build;
use crate::pattern::regex::{self, Flags};
use crate::text_format::number_forms::is_new_form;

/// How deep parentheses, subscripts and signs may nest.
/// Stored paths are parsed again when they are read, so this may never shrink.
const NESTING_MAX: usize = 100;
/// The flags of `like_regex`, in the order in which they print.
const FLAG_LETTERS: &str = "ismxq";

type Result<T> = std::result::Result<T, DatumError>;

/// The constructs that occur anywhere in a path.
#[derive(Clone, Copy, Default)]
pub(super) struct Uses {
    /// A method that makes dates or times.
    pub datetime: bool,
    /// A method or a form of numbers that PostgreSQL 16 to 18 added.
    pub new_syntax: bool,
}

pub(super) fn parse(text: &str) -> Result<(Mode, Expr, Uses)> {
    let tokens = tokenize(text)?;
    let new_syntax =
        tokens.iter().any(|(token, written)| matches!(token, Token::Number(_)) && is_new_form(written));
    let uses = Uses { datetime: false, new_syntax };
    let mut parser = Parser { tokens, next: 0, nesting: 0, filters: 0, subscripts: 0, uses };
    if *parser.peek() == Token::End {
        return Err(DatumError::invalid_text("jsonpath", text));
    }

    let mode = if parser.eat("strict") {
        Mode::Strict
    } else {
        parser.eat("lax");
        Mode::Lax
    };
    let expr = parser.disjunction()?;
    if *parser.peek() == Token::End { Ok((mode, expr, parser.uses)) } else { parser.unexpected() }
}

struct Parser<'a> {
    tokens: Vec<(Token, &'a str)>,
    /// Never passes the token `End`.
    next: usize,
    nesting: usize,
    /// The open filters and subscripts, within which `@` and `last` mean something.
    filters: usize,
    subscripts: usize,
    uses: Uses,
}

impl Parser<'_> {
    fn peek(&self) -> &Token {
        &self.tokens[self.next].0
    }

    fn symbol(&self) -> &'static str {
        if let Token::Symbol(symbol) = self.peek() { symbol } else { "" }
    }

    fn unexpected<T>(&self) -> Result<T> {
        Err(syntax_error("syntax error", self.tokens[self.next].1))
    }

    /// Whether a symbol or a keyword comes next.
    fn is(&self, text: &str) -> bool {
        self.symbol() == text || matches!(self.peek(), Token::Word(word) if word.eq_ignore_ascii_case(text))
    }

    fn eat(&mut self, text: &str) -> bool {
        let is_there = self.is(text);
        self.next += usize::from(is_there);
        is_there
    }

    fn expect(&mut self, text: &str) -> Result<()> {
        if self.eat(text) { Ok(()) } else { self.unexpected() }
    }

    fn string(&mut self) -> Result<String> {
        let Token::String(text) = self.peek().clone() else { return self.unexpected() };
        self.next += 1;
        Ok(text)
    }

    fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.nesting == NESTING_MAX {
            let what = format!("jsonpath nests deeper than {NESTING_MAX} levels");
            return Err(Condition::StatementTooComplex.error(what).into());
        }
        self.nesting += 1;
        let inner = read(self);
        self.nesting -= 1;
        inner
    }

    fn as_predicate(&self, expr: Expr) -> Result<Predicate> {
        match expr.primary {
            Primary::Predicate(predicate) if expr.steps.is_empty() => Ok(*predicate),
            _ => self.unexpected(),
        }
    }

    fn as_value(&self, expr: Expr) -> Result<Expr> {
        if expr.as_predicate().is_some() { self.unexpected() } else { Ok(expr) }
    }

    fn predicate(&mut self, read: fn(&mut Self) -> Result<Expr>) -> Result<Predicate> {
        let expr = read(self)?;
        self.as_predicate(expr)
    }

    fn value(&mut self, read: fn(&mut Self) -> Result<Expr>) -> Result<Expr> {
        let expr = read(self)?;
        self.as_value(expr)
    }

    fn in_parentheses<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.expect("(")?;
        let inner = self.nested(read)?;
        self.expect(")")?;
        Ok(inner)
    }

    fn disjunction(&mut self) -> Result<Expr> {
        self.connected("||", Predicate::Or, |p| p.connected("&&", Predicate::And, Self::condition))
    }

    fn connected(
        &mut self,
        symbol: &str,
        connect: fn(Box<[Predicate; 2]>) -> Predicate,
        operand: fn(&mut Self) -> Result<Expr>,
    ) -> Result<Expr> {
        let mut expr = operand(self)?;
        while self.is(symbol) {
            let left = self.as_predicate(expr)?;
            self.next += 1;
            expr = connect(Box::new([left, self.predicate(operand)?])).into();
        }
        Ok(expr)
    }

    /// A predicate without `&&` and `||` at its top, or a value.
    fn condition(&mut self) -> Result<Expr> {
        if self.eat("!") {
            return Ok(Predicate::Not(Box::new(self.delimited_predicate()?)).into());
        }
        if self.is("exists") {
            return self.delimited_predicate().map(Expr::from);
        }

        let left = self.sum()?;
        if left.as_predicate().is_some() {
            return Ok(left);
        }
        if let Some(comparison) = Comparison::from_text(self.symbol()) {
            self.next += 1;
            return Ok(Predicate::Compare(comparison, left, self.value(Self::sum)?).into());
        }
        if self.eat("starts") {
            self.expect("with")?;
            if !matches!(self.peek(), Token::String(_) | Token::Variable(_)) {
                return self.unexpected();
            }
            return Ok(Predicate::StartsWith(left, self.primary()?.into()).into());
        }
        if self.eat("like_regex") { self.like_regex(left).map(Expr::from) } else { Ok(left) }
    }

    fn delimited_predicate(&mut self) -> Result<Predicate> {
        if self.eat("exists") {
            return self.in_parentheses(|p| p.value(Self::sum)).map(Predicate::Exists);
        }
        self.in_parentheses(|p| p.predicate(Self::disjunction))
    }

    fn like_regex(&mut self, text: Expr) -> Result<Predicate> {
        let pattern = self.string()?;
        let written = if self.eat("flag") { self.string()? } else { String::new() };
        if let Some(unknown) = written.chars().find(|letter| !FLAG_LETTERS.contains(*letter)) {
            let detail = format!("Unrecognized flag character \"{unknown}\" in LIKE_REGEX predicate.");
            return Err(Condition::SyntaxError
                .error("invalid input syntax for type jsonpath")
                .with_detail(detail)
                .into());
        }
        if written.contains('x') && !written.contains('q') {
            let what = "XQuery \"x\" flag (expanded regular expressions) is not implemented";
            return Err(DatumError::FeatureNotSupported(what.into()));
        }

        let flags = Flags {
            ignore_case: written.contains('i'),
            newline_stops_dot: !written.contains('s'),
            newline_anchors: written.contains('m'),
            literal: written.contains('q'),
            ..Flags::default()
        };
        let engine = regex::compile(&pattern, flags)?;
        let letters = FLAG_LETTERS.chars().filter(|letter| written.contains(*letter)).collect();
        Ok(Predicate::LikeRegex { text, pattern, letters, engine })
    }

    fn sum(&mut self) -> Result<Expr> {
        self.operations(&["+", "-"], |p| p.operations(&["*", "/", "%"], Self::signed))
    }

    fn operator(&self, symbols: &[&str]) -> Option<Arithmetic> {
        Arithmetic::from_text(self.symbol()).filter(|operator| symbols.contains(&operator.text()))
    }

    fn operations(&mut self, symbols: &[&str], operand: fn(&mut Self) -> Result<Expr>) -> Result<Expr> {
        let mut expr = operand(self)?;
        while let Some(operator) = self.operator(symbols) {
            let left = self.as_value(expr)?;
            self.next += 1;
            expr = Primary::Arithmetic(operator, Box::new([left, self.value(operand)?])).into();
        }
        Ok(expr)
    }

    fn signed(&mut self) -> Result<Expr> {
        let Some(sign) = self.operator(&["+", "-"]) else { return self.accessed() };
        self.next += 1;
        let operand = self.nested(|p| p.value(Self::signed))?;
        Ok(match operand.as_literal().and_then(|literal| literal.root().as_number()) {
            Some(number) if sign == Arithmetic::Subtract => {
                Primary::Literal(build::number(number.neg())).into()
            }
            Some(_) => operand,
            None => Primary::Sign(sign, Box::new(operand)).into(),
        })
    }

    /// A primary or a parenthesis, with its steps.
    fn accessed(&mut self) -> Result<Expr> {
        let mut expr =
            if self.is("(") { self.in_parentheses(Self::disjunction)? } else { self.primary()?.into() };
        if self.is("is") {
            let predicate = self.as_predicate(expr)?;
            self.next += 1;
            self.expect("unknown")?;
            return Ok(Predicate::IsUnknown(Box::new(predicate)).into());
        }

        while let Some(step) = self.step()? {
            expr.steps.push(step);
        }
        Ok(expr)
    }

    fn primary(&mut self) -> Result<Primary> {
        let misplaced = |what: &str| Err(DatumError::SyntaxError(what.into()));
        let primary = match self.peek().clone() {
            Token::Symbol("$") => Primary::Root,
            Token::Symbol("@") if self.filters == 0 => {
                return misplaced("@ is not allowed in root expressions");
            }
            Token::Symbol("@") => Primary::Current,
            Token::Variable(name) => Primary::Variable(name),
            Token::String(text) => Primary::Literal(build::string(&text)),
            Token::Number(number) => Primary::Literal(build::number(number)),
            Token::Word(word) if word == "null" => Primary::Literal(build::null()),
            Token::Word(word) if word == "true" || word == "false" => {
                Primary::Literal(build::boolean(word == "true"))
            }
            _ if !self.is("last") => return self.unexpected(),
            _ if self.subscripts == 0 => return misplaced("LAST is allowed only in array subscripts"),
            _ => Primary::Last,
        };
        self.next += 1;
        Ok(primary)
    }

    fn step(&mut self) -> Result<Option<Step>> {
        if self.eat(".") {
            return self.after_dot().map(Some);
        }
        if self.eat("[") {
            let step = if self.eat("*") { Step::AnyElement } else { self.nested(Self::elements)? };
            return self.expect("]").map(|()| Some(step));
        }
        if !self.eat("?") {
            return Ok(None);
        }

        self.filters += 1;
        let predicate = self.in_parentheses(|p| p.predicate(Self::disjunction))?;
        self.filters -= 1;
        Ok(Some(Step::Filter(predicate)))
    }

    fn elements(&mut self) -> Result<Step> {
        self.subscripts += 1;
        let mut ranges = Vec::new();
        while ranges.is_empty() || self.eat(",") {
            let from = self.value(Self::sum)?;
            ranges.push((from, if self.eat("to") { Some(self.value(Self::sum)?) } else { None }));
        }
        self.subscripts -= 1;
        Ok(Step::Elements(ranges))
    }

    fn after_dot(&mut self) -> Result<Step> {
        if self.eat("*") {
            return Ok(Step::AnyKey);
        }
        if self.eat("**") {
            return self.descendants();
        }
        let Token::Word(word) = self.peek().clone() else { return self.string().map(Step::Key) };
        self.next += 1;

        match Method::from_text(&word) {
            Some(method) if self.is("(") => self.in_parentheses(|_| Ok(Step::Method(method))),
            None if self.is("(") && word.eq_ignore_ascii_case("datetime") => self.in_parentheses(|p| {
                p.uses.datetime = true;
                let written = if p.is(")") { None } else { Some(p.string()?) };
                Ok(Step::Datetime(written.map(|text| (text.clone(), Template::new(&text)))))
            }),
            _ if self.is("(") => self.conversion(word),
            _ => Ok(Step::Key(word)),
        }
    }

    fn conversion(&mut self, word: String) -> Result<Step> {
        if let Some(method) = Conversion::from_text(&word) {
            self.uses.new_syntax = true;
            let count_max = if method == Conversion::Decimal { 2 } else { 0 };
            return self.in_parentheses(|p| Ok(Step::Conversion(method, p.integers(count_max)?)));
        }
        let Some(method) = Temporal::from_text(&word) else { return Ok(Step::Key(word)) };

        self.uses = Uses { datetime: true, new_syntax: true };
        self.in_parentheses(|p| {
            if p.is("-") {
                return p.unexpected();
            }
            Ok(Step::Temporal(method, p.integers(usize::from(method != Temporal::Date))?.pop()))
        })
    }

    /// The arguments of a method, up to its closing parenthesis.
    fn integers(&mut self, count_max: usize) -> Result<Vec<i64>> {
        let mut values = Vec::new();
        while values.len() < count_max && !self.is(")") {
            if !values.is_empty() {
                self.expect(",")?;
            }
            let sign = if !self.eat("+") && self.eat("-") { -1 } else { 1 };
            let Token::Number(number) = self.peek().clone() else { return self.unexpected() };
            if number.scale() > 0 {
                return self.unexpected();
            }
            values.push(sign * number.to_i64()?);
            self.next += 1;
        }
        Ok(values)
    }

    fn descendants(&mut self) -> Result<Step> {
        if !self.eat("{") {
            return Ok(Step::Descendants { first: 0, last: LEVEL_LAST });
        }
        let first = self.level()?;
        let last = if self.eat("to") { self.level()? } else { first };
        self.expect("}")?;
        Ok(Step::Descendants { first, last })
    }

    fn level(&mut self) -> Result<u32> {
        if self.eat("last") {
            return Ok(LEVEL_LAST);
        }
        let (Token::Number(_), written) = &self.tokens[self.next] else { return self.unexpected() };
        if !written.bytes().all(|byte| byte.is_ascii_digit()) {
            return self.unexpected();
        }
        let level = crate::text_format::parse_i32(written)?;
        self.next += 1;
        Ok(level.unsigned_abs())
    }
}
