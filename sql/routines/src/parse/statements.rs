//! The statements that hold no others: assignments, SQL, EXECUTE, RETURN, and the end of a transaction.

use super::parser::Parser;
use super::sql::{Piece, Span};
use crate::code::{Op, Place, Purpose, Shown, Source, TargetId};
use crate::error::{DATATYPE_MISMATCH, Error, NO_RETURN_STATEMENT, Result, SYNTAX_ERROR};
use datum::TypeId;
use planner::bind::variables::Selector;
use planner::routine::Kind;
use std::sync::Arc;

struct IntoClause {
    targets: Vec<TargetId>,
    is_strict: bool,
}

impl Parser<'_> {
    /// Whether an assignment begins here. A variable may have the name of a key word that is not reserved.
    pub fn is_assignment(&self) -> bool {
        let name = self.tokens.peek_dotted();
        let follows = |text: &&str| self.tokens.spells(self.tokens.next + 2 * name.len() - 1, text);
        !name.is_empty() && [":=", "=", "["].iter().any(follows)
    }

    pub fn assignment(&mut self) -> Result<()> {
        self.place.what = "at assignment";
        let (first, at, name) = (self.tokens.next, self.tokens.at(), self.tokens.dotted()?);
        let is_known = |length: &usize| !self.scopes.find(&name[..*length]).meanings.is_empty();
        let length = (1..=name.len().min(3)).rev().find(is_known).unwrap_or(name.len());
        let target = self.target_named(&name[..length], at)?;

        let mut selectors: Vec<Selector> = name[length..].iter().cloned().map(Selector::Field).collect();
        let mut parts: Vec<Span> = Vec::new();
        while !self.tokens.eat_any(&[":=", "="]) {
            selectors.push(self.selector(&mut parts)?);
        }
        parts.push(self.span_until(&[";"], Piece::Expression)?);

        let whole = first..self.tokens.next;
        let text: Arc<str> = self.tokens.text_of(&whole).into();
        for part in &parts {
            let site = self.expression_at(part)?;
            self.show_in_assignment(site, part, &whole, &text);
            self.emit(if selectors.is_empty() { Op::Assign(target, site) } else { Op::Evaluate(site) });
        }
        if !selectors.is_empty() {
            self.emit(Op::StorePart(target, selectors));
        }
        self.tokens.expect(";")
    }

    /// Adds its subscript or its bounds to `parts`.
    fn selector(&mut self, parts: &mut Vec<Span>) -> Result<Selector> {
        if self.tokens.eat(".") {
            return Ok(Selector::Field(self.tokens.name()?));
        }
        self.tokens.expect("[")?;

        let has_lower = !self.tokens.is(":");
        if has_lower {
            parts.push(self.span_until(&["]", ":"], Piece::Expression)?);
        }
        let is_slice = self.tokens.eat(":");
        let has_upper = !self.tokens.is("]");
        if has_upper {
            parts.push(self.span_until(&["]"], Piece::Expression)?);
        }
        self.tokens.expect("]")?;
        Ok(if is_slice { Selector::Slice { has_lower, has_upper } } else { Selector::Subscript })
    }

    /// Any statement of SQL. Its INTO may stand anywhere, and is blanked out so that positions stay.
    pub fn sql_statement(&mut self) -> Result<()> {
        self.place.what = "at SQL statement";
        let first = self.tokens.next;
        let into = self.skip_sql_statement()?;
        let span = first..self.tokens.next;

        let mut text = self.tokens.text_of(&span).to_owned();
        if let Some((_, clause)) = &into {
            let (start, blanked) = (self.tokens.get(clause.start).start, self.tokens.text_of(clause));
            let start = start - self.tokens.get(first).start;
            text.replace_range(start..start + blanked.len(), &" ".repeat(blanked.chars().count()));
        }
        let text = text.trim_end();
        let source = Source::Site(self.site(text, self.shift_to(&span), Shown::statement(text.into()))?);
        self.run(source, into.map(|(into, _)| into), Purpose::Effect);
        self.tokens.expect(";")
    }

    /// Goes to the semicolon at its end. The body of a routine that it creates may have semicolons of its own.
    fn skip_sql_statement(&mut self) -> Result<Option<(IntoClause, Span)>> {
        let first = self.tokens.next;
        let kind = first + if self.tokens.spells(first + 1, "or") { 3 } else { 1 };
        let creates_routine = self.tokens.is("create")
            && ["function", "procedure"].iter().any(|word| self.tokens.spells(kind, word));

        let (mut into, mut parentheses, mut blocks) = (None, 0usize, 0usize);
        while parentheses + blocks > 0 || !self.tokens.is(";") {
            let number = self.tokens.next;
            let names_table = |word: &&str| number > first && self.tokens.spells(number - 1, word);
            if self.tokens.is_at_end() {
                return Err(self.tokens.wrong("unexpected end of function definition"));
            } else if self.tokens.is("into")
                && !["insert", "merge"].iter().any(names_table)
                && !creates_routine
            {
                if into.is_some() {
                    return Err(self.tokens.wrong("INTO specified more than once"));
                }
                let clause = self.target_clause()?;
                into = Some((clause, number..self.tokens.next));
                continue;
            } else if self.tokens.is("(") {
                parentheses += 1;
            } else if self.tokens.is(")") {
                parentheses = parentheses.saturating_sub(1);
            } else if creates_routine && parentheses == 0 {
                blocks += usize::from(self.tokens.is_any(&["begin", "case"]));
                blocks = blocks.saturating_sub(usize::from(self.tokens.is("end")));
            }
            self.tokens.skip(1);
        }
        Ok(into)
    }

    fn target_clause(&mut self) -> Result<IntoClause> {
        self.tokens.expect("into")?;
        Ok(IntoClause { is_strict: self.tokens.eat("strict"), targets: self.targets()? })
    }

    /// `otherwise`: why it is run if it has no INTO.
    fn run(&mut self, source: Source, into: Option<IntoClause>, otherwise: Purpose) {
        match into {
            Some(IntoClause { targets, is_strict }) => {
                self.emit(Op::Run(source, Purpose::Into { is_strict }));
                self.emit(Op::Into { targets, source: Some(source), is_strict });
            }
            None => {
                self.emit(Op::Run(source, otherwise));
            }
        }
        self.drop_source(source);
    }

    /// At PERFORM, which is one letter longer than SELECT.
    pub fn perform(&mut self) -> Result<()> {
        self.place.what = "at PERFORM";
        let span = self.span_until(&[";"], Piece::Statement)?;
        let text = format!("SELECT{}", &self.tokens.text_of(&span)["perform".len()..]);
        let site = self.site(&text, self.shift_to(&span) + 1, Shown::statement(text.as_str().into()))?;
        self.emit(Op::Run(Source::Site(site), Purpose::Discard));
        self.tokens.expect(";")
    }

    /// At CALL or DO.
    pub fn call(&mut self) -> Result<()> {
        let is_call = self.tokens.is("call");
        self.place.what = if is_call { "at CALL" } else { "at DO" };
        let span = self.span_until(&[";"], Piece::Statement)?;
        let site = self.statement_at(&span)?;
        self.emit(Op::Run(Source::Site(site), Purpose::Call));
        if is_call {
            self.emit(Op::TakeOutputs(site));
        }
        self.tokens.expect(";")
    }

    /// INTO and USING may come in either order.
    pub fn execute(&mut self) -> Result<()> {
        self.place.what = "at EXECUTE";
        self.push_expression(&[";", "into", "using"])?;
        let (mut into, mut using) = (None, 0);
        while !self.tokens.eat(";") {
            if into.is_none() && self.tokens.is("into") {
                into = Some(self.target_clause()?);
            } else if using == 0 && self.tokens.eat("using") {
                using = self.push_list(&[";", ",", "into"])?;
            } else {
                return Err(self.tokens.unexpected());
            }
        }
        self.run(Source::Dynamic { using }, into, Purpose::Discard);
        Ok(())
    }

    /// At COMMIT or ROLLBACK.
    pub fn end_transaction(&mut self) -> Result<()> {
        let commits = self.tokens.is("commit");
        self.place.what = if commits { "at COMMIT" } else { "at ROLLBACK" };
        self.tokens.skip(1);

        let mut chain = false;
        if self.tokens.eat("and") {
            chain = !self.tokens.eat("no");
            self.tokens.expect("chain")?;
        }
        self.emit(if commits { Op::Commit { chain } } else { Op::Rollback { chain } });
        self.tokens.expect(";")
    }

    /// Behind RETURN, which stands at `at`.
    pub fn return_statement(&mut self, at: usize) -> Result<()> {
        let (is_next, is_query) = (self.tokens.is("next"), self.tokens.is("query"));
        if !is_next && !is_query {
            return self.return_value();
        }
        if !self.code.definition.returns_set {
            let form = if is_next { "NEXT" } else { "QUERY" };
            let message = format!("cannot use RETURN {form} in a non-SETOF function");
            return Err(Error::new(DATATYPE_MISMATCH, message).at(at));
        }
        self.tokens.skip(1);
        if is_next {
            return self.return_next();
        }

        self.place.what = "at RETURN QUERY";
        let source = self.source()?;
        self.emit(Op::Run(source, Purpose::AllRows));
        self.emit(Op::ReturnRows);
        self.drop_source(source);
        Ok(())
    }

    fn return_next(&mut self) -> Result<()> {
        self.place.what = "at RETURN NEXT";
        if !self.has_outputs() {
            self.push_expression(&[";"])?;
        } else if self.tokens.is(";") {
            self.emit(Op::PushOutputs);
        } else {
            let message = "RETURN NEXT cannot have a parameter in function with OUT parameters";
            return Err(Error::new(DATATYPE_MISMATCH, message).at(self.tokens.at()));
        }
        self.emit(Op::ReturnNext);
        self.tokens.expect(";")
    }

    fn return_value(&mut self) -> Result<()> {
        self.place.what = "at RETURN";
        match self.refusal_of_value() {
            None => self.push_expression(&[";"])?,
            Some(refusal) if !self.tokens.is(";") => return Err(refusal.at(self.tokens.at())),
            Some(_) => {}
        }
        self.emit_return();
        self.tokens.expect(";")
    }

    /// Why RETURN takes no value in this routine, if it does not.
    fn refusal_of_value(&self) -> Option<Error> {
        let definition = &self.code.definition;
        let refusal =
            |code, place: &str| Error::new(code, format!("RETURN cannot have a parameter in {place}"));
        Some(match definition.kind {
            Kind::Trigger => return None,
            _ if definition.returns_set => refusal(DATATYPE_MISMATCH, "function returning set")
                .with_hint("Use RETURN NEXT or RETURN QUERY."),
            _ if self.has_outputs() => refusal(DATATYPE_MISMATCH, "function with OUT parameters"),
            Kind::Procedure => refusal(SYNTAX_ERROR, "a procedure"),
            _ if definition.result.id == TypeId::VOID => {
                refusal(DATATYPE_MISMATCH, "function returning void")
            }
            _ => return None,
        })
    }

    /// The result is cast outside of all blocks, so no handler sees an error of that.
    fn emit_return(&mut self) {
        if self.has_outputs() && !self.code.definition.returns_set {
            self.emit(Op::PushOutputs);
        }
        self.emit(Op::Unwind(0));
        let what = match self.code.definition.kind {
            Kind::Trigger => "during function exit",
            _ => "while casting return value to function's return type",
        };
        self.emit_at(Place { line: 0, what }, Op::Return);
    }

    /// What happens behind the last statement.
    pub fn emit_end(&mut self) {
        self.place = Place::default();
        let message = match self.code.definition.kind {
            _ if self.refusal_of_value().is_some() => return self.emit_return(),
            Kind::Trigger => "control reached end of trigger procedure without RETURN",
            _ => "control reached end of function without RETURN",
        };
        self.emit(Op::Fail(NO_RETURN_STATEMENT, message, None));
    }
}
