//! CREATE AGGREGATE, OPERATOR and CAST, and the names of operators and casts.

use super::ddl::routine::{
    CastMethod, Clause, ClauseValue, CreateAggregate, CreateCast, CreateOperator, RoutineName,
    RoutineStatement, RoutineWord, WrittenParameter, WrittenType,
};
use super::ddl::{Ddl, ObjectName};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::built_routines::{CAST_NAME, CastUse};

fn unnamed(ty: WrittenType) -> WrittenParameter {
    WrittenParameter { name: String::new(), mode: None, ty, default: None }
}

impl Parser<'_> {
    /// What follows CREATE, if it makes one of these.
    pub(super) fn create_built_routine(&mut self) -> Result<Option<Ddl>> {
        let or_replace = self.eat_all(&["or", "replace", "aggregate"]);
        let statement = if or_replace || self.eat("aggregate") {
            RoutineStatement::CreateAggregate(self.create_aggregate(or_replace)?)
        } else if self.routine_word_of_kind(RoutineWord::Operator) {
            let name = self.operator_symbol()?;
            RoutineStatement::CreateOperator(CreateOperator { name, clauses: self.paren_list(Self::clause)? })
        } else if self.eat("cast") {
            RoutineStatement::CreateCast(self.create_cast()?)
        } else {
            return Ok(None);
        };
        Ok(Some(Ddl::Routine(Box::new(statement))))
    }

    /// Takes the word, unless it begins OPERATOR CLASS or OPERATOR FAMILY.
    pub(super) fn routine_word_of_kind(&mut self, word: RoutineWord) -> bool {
        let is_other = word == RoutineWord::Operator
            && (self.is_at(1, "class") || self.is_at(1, "family"))
            && *self.peek_at(2) != Tok::Punct('.');
        !is_other && self.eat(word.noun())
    }

    fn create_aggregate(&mut self, or_replace: bool) -> Result<CreateAggregate> {
        let name = self.function_name()?;
        // The old form has one list, in which BASETYPE names the argument.
        if matches!(self.peek_at(2), Tok::Op(op) if op == "=") {
            let clauses = self.paren_list(Self::clause)?;
            return Ok(CreateAggregate { or_replace, name, parameters: None, clauses });
        }

        let first = self.pos;
        let parameters = Some(self.aggregate_parameters()?);
        let is_order = |token: &super::lexer::Token| matches!(&token.tok, Tok::Ident { name, quoted: false } if name == "order");
        if self.tokens[first..self.pos].iter().any(is_order) {
            return Err(PlanError::not_supported("CREATE AGGREGATE of an ordered set").at(name.at));
        }
        Ok(CreateAggregate { or_replace, name, parameters, clauses: self.paren_list(Self::clause)? })
    }

    /// `name [= value]`. A value that is a name may mean a type or a function, so it is read as both.
    pub(super) fn clause(&mut self) -> Result<Clause> {
        let name = self.label()?;
        if !self.eat_op("=") {
            return Ok(Clause { name, value: ClauseValue::default() });
        }

        let (first, start) = (self.pos, self.start());
        let mut value = ClauseValue::default();
        match self.peek().clone() {
            Tok::String(text) => {
                self.pos += 1;
                value.ty = super::parse_type_name(&text).ok().map(WrittenType::Named);
                value.name =
                    Some(ObjectName { database: None, schema: None, name: text.clone(), at: 0, only: false });
                value.text = Some(text);
            }
            Tok::Number(_) | Tok::Op(_)
                if matches!(self.peek_at(1), Tok::Number(_)) || matches!(self.peek(), Tok::Number(_)) =>
            {
                self.pos += if matches!(self.peek(), Tok::Op(_)) { 2 } else { 1 };
                value.text = Some(self.text_since(start));
            }
            _ if matches!(self.peek(), Tok::Op(_)) || self.is("operator") => {
                let at = self.at();
                let operator = self.any_operator()?;
                value.name = Some(ObjectName {
                    database: None,
                    schema: operator.schema,
                    name: operator.name,
                    at,
                    only: false,
                });
            }
            _ => {
                value.name = self.function_name().ok().filter(|_| self.is_punct(',') || self.is_punct(')'));
                let after_name = std::mem::replace(&mut self.pos, first);
                if self.is("setof") {
                    let what = "SETOF type not allowed for operator argument".to_owned();
                    return Err(PlanErrorKind::InvalidFunctionDefinition(what).into());
                }
                match self.type_name() {
                    Ok(ty) => value.ty = Some(WrittenType::Named(ty)),
                    Err(_) if value.name.is_some() => self.pos = after_name,
                    Err(_) => {
                        self.pos = first;
                        self.label()?;
                    }
                }
                value.text =
                    Some(value.name.as_ref().map_or_else(|| self.text_since(start), ToString::to_string));
            }
        }
        Ok(Clause { name, value })
    }

    /// `[schema.]symbol`.
    fn operator_symbol(&mut self) -> Result<ObjectName> {
        let (at, mut schema) = (self.at(), None);
        while !matches!(self.peek(), Tok::Op(_)) {
            schema = Some(self.name()?);
            self.expect_punct('.')?;
        }
        match self.next() {
            Tok::Op(name) if !["::", ":=", "=>", ".."].contains(&name.as_str()) => {
                Ok(ObjectName { database: None, schema, name, at, only: false })
            }
            _ => Err(self.unexpected_at(self.pos - 1)),
        }
    }

    /// `symbol (left, right)`, where NONE stands for no left operand.
    pub(super) fn operator_name(&mut self) -> Result<RoutineName> {
        let name = self.operator_symbol()?;
        self.expect_punct('(')?;
        let left = if self.eat("none") { None } else { Some(self.type_name()?) };
        if self.is_punct(')') {
            return Err(PlanError::new(PlanErrorKind::SyntaxError("missing argument".to_owned()))
                .with_hint("Use NONE to denote the missing argument of a unary operator.")
                .at(self.at()));
        }
        self.expect_punct(',')?;
        if self.is("none") {
            return Err(PlanErrorKind::SyntaxError("postfix operators are not supported".to_owned()).into());
        }
        let types = left.into_iter().chain([self.type_name()?]);
        self.expect_punct(')')?;

        let parameters = Some(types.map(WrittenType::Named).map(unnamed).collect());
        Ok(RoutineName { word: RoutineWord::Operator, name, parameters })
    }

    /// `(source AS target)`.
    pub(super) fn cast_name(&mut self) -> Result<RoutineName> {
        let name = ObjectName {
            database: None,
            schema: None,
            name: CAST_NAME.to_owned(),
            at: self.at(),
            only: false,
        };
        self.expect_punct('(')?;
        let source = self.type_name()?;
        self.expect("as")?;
        let types = [source, self.type_name()?];
        self.expect_punct(')')?;
        Ok(RoutineName {
            word: RoutineWord::Cast,
            name,
            parameters: Some(types.map(WrittenType::Named).map(unnamed).into()),
        })
    }

    fn create_cast(&mut self) -> Result<CreateCast> {
        let name = self.cast_name()?;
        let method = if self.eat_all(&["with", "inout"]) {
            CastMethod::InOut
        } else if self.are(&["without", "function"]) {
            return Err(PlanError::not_supported("a cast WITHOUT FUNCTION")
                .with_hint("Use WITH INOUT.")
                .at(self.at()));
        } else {
            self.expect_all(&["with", "function"])?;
            CastMethod::Function(self.routine_name(RoutineWord::Function)?)
        };

        let used = if self.eat_all(&["as", "implicit"]) {
            CastUse::Implicit
        } else if self.eat_all(&["as", "assignment"]) {
            CastUse::Assignment
        } else {
            CastUse::Explicit
        };
        Ok(CreateCast { name, method, used })
    }
}
