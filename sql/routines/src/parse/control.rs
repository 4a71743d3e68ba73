//! Blocks, conditions and loops, and the choice among all statements.

use super::names::ScopeKind;
use super::parser::{Options, Parser};
use super::sql::Piece;
use super::tokens::name_of;
use crate::code::{Address, Declared, Handlers, Op, Place, Source, Variable};
use crate::error::{CASE_NOT_FOUND, DATATYPE_MISMATCH, Error, Result, STATEMENT_TOO_COMPLEX, SYNTAX_ERROR};
use datum::TypeId;
use planner::parse::lexer::Tok;

/// How deep statements may nest. It bounds the parser's stack.
const NESTING_MAX: usize = 500;

/// The variables of a FOR loop, each with its position.
type Names = [(Vec<String>, usize)];

impl Parser<'_> {
    /// The whole of a body.
    pub fn routine(&mut self) -> Result<()> {
        self.tokens.read()?;
        self.declare_outermost()?;
        while self.tokens.eat("#") {
            self.option()?;
        }

        self.emit_at(Place { line: 0, what: "while storing call arguments into local variables" }, Op::Begin);
        let label = self.label()?;
        self.block(label)?;
        self.tokens.eat(";");
        if !self.tokens.is_at_end() {
            return Err(self.tokens.unexpected());
        }
        self.emit_end();
        Ok(())
    }

    fn option(&mut self) -> Result<()> {
        if self.tokens.eat("variable_conflict") {
            let conflict = self.tokens.choose(&Options::CONFLICTS);
            self.code.conflict = conflict.ok_or_else(|| self.tokens.unexpected())?;
        } else if self.tokens.eat("print_strict_params") {
            let value = self.tokens.choose(&[("on", true), ("off", false)]);
            self.code.prints_strict_params = value.ok_or_else(|| self.tokens.unexpected())?;
        } else {
            // It asks PostgreSQL to print its own tree into its log.
            self.tokens.expect("option")?;
            self.tokens.expect("dump")?;
        }
        Ok(())
    }

    fn label(&mut self) -> Result<Option<String>> {
        if !self.tokens.eat("<<") {
            return Ok(None);
        }
        let label = self.tokens.name()?;
        self.tokens.expect(">>")?;
        Ok(Some(label))
    }

    fn end_label(&mut self, label: Option<&str>) -> Result<()> {
        if !self.tokens.is_name() {
            return Ok(());
        }
        let (at, end) = (self.tokens.at(), self.tokens.name()?);
        let message = match label {
            Some(label) if label == end => return Ok(()),
            Some(label) => format!("end label \"{end}\" differs from block's label \"{label}\""),
            None => format!("end label \"{end}\" specified for unlabeled block"),
        };
        Err(Error::new(SYNTAX_ERROR, message).at(at))
    }

    /// Its handlers do not cover its declarations.
    fn block(&mut self, label: Option<String>) -> Result<()> {
        self.scopes.open(label.clone(), ScopeKind::Block);
        if self.tokens.eat("declare") {
            self.declarations()?;
        }
        let line = self.tokens.line();
        self.tokens.expect("begin")?;

        let enter = self.emit_at(Place { line, what: "during statement block entry" }, Op::EnterBlock(None));
        self.depth += 1;
        self.statements()?;
        let mut ends = Vec::new();
        if self.tokens.eat("exception") {
            let handlers = self.handlers(&mut ends)?;
            self.code.instructions[enter].op = Op::EnterBlock(Some(Box::new(handlers)));
        }
        self.depth -= 1;

        ends.extend(self.scopes.close());
        self.land(ends);
        self.emit_at(Place { line, what: "during statement block exit" }, Op::Unwind(self.depth));
        self.tokens.expect("end")?;
        self.end_label(label.as_deref())
    }

    /// Adds the jumps to the end of the block to `ends`.
    fn handlers(&mut self, ends: &mut Vec<Address>) -> Result<Handlers> {
        let [sqlstate, sqlerrm] = ["sqlstate", "sqlerrm"].map(|name| {
            self.declare(Variable {
                is_constant: true,
                ..Variable::new(name, Declared::Known(TypeId::TEXT.plain()))
            })
        });

        let (mut list, first) = (Vec::new(), self.tokens.next);
        while list.is_empty() || self.tokens.is("when") {
            ends.push(self.emit(Op::Jump(0)));
            self.tokens.expect("when")?;
            list.push((self.conditions()?, self.here()));
            self.tokens.expect("then")?;
            self.statements()?;
        }

        let mut names = (first..self.tokens.next).filter_map(|number| name_of(self.tokens.get(number)));
        let reads_error = names.any(|name| name == "sqlerrm" || name == "stacked");
        Ok(Handlers { list, sqlstate, sqlerrm, reads_error })
    }

    /// Up to a word that ends a list. Later instructions belong to the enclosing statement again.
    fn statements(&mut self) -> Result<()> {
        if self.nesting == NESTING_MAX {
            let message = format!("statements nest deeper than {NESTING_MAX} levels");
            return Err(Error::new(STATEMENT_TOO_COMPLEX, message).at(self.tokens.at()));
        }
        let enclosing = self.place;
        self.nesting += 1;
        while self.is_assignment()
            || !self.tokens.is_at_end()
                && !self.tokens.is_any(&["end", "exception", "when", "else", "elsif", "elseif"])
        {
            self.statement()?;
        }
        self.nesting -= 1;
        self.place = enclosing;
        Ok(())
    }

    fn statement(&mut self) -> Result<()> {
        let label = self.label()?;
        self.place = Place { line: self.tokens.line(), what: "" };
        if self.tokens.is_any(&["declare", "begin"]) {
            self.block(label)?;
            self.tokens.expect(";")
        } else if self.tokens.is_any(&["loop", "while"]) {
            self.plain_loop(label)
        } else if self.tokens.eat("for") {
            self.for_loop(label)
        } else if self.tokens.eat("foreach") {
            self.array_loop(label)
        } else if label.is_some() {
            Err(self.tokens.unexpected())
        } else if self.tokens.eat("if") {
            self.if_statement()
        } else if self.tokens.eat("case") {
            self.case_statement()
        } else {
            self.simple_statement()
        }
    }

    fn simple_statement(&mut self) -> Result<()> {
        if self.is_assignment() {
            return self.assignment();
        }
        let at = self.tokens.at();
        let word = match self.tokens.peek() {
            Tok::Ident { name, quoted: false } => name.clone(),
            _ => String::new(),
        };

        match word.as_str() {
            "perform" => self.perform(),
            "call" | "do" => self.call(),
            "commit" | "rollback" => self.end_transaction(),
            "exit" | "continue" => self.exit(),
            _ if self.tokens.eat("null") => self.tokens.expect(";"),
            _ if self.tokens.eat("return") => self.return_statement(at),
            _ if self.tokens.eat("raise") => self.raise(),
            _ if self.tokens.eat("assert") => self.assertion(),
            _ if self.tokens.eat("get") => self.diagnostics(at),
            _ if self.tokens.eat("execute") => self.execute(),
            _ if self.tokens.eat("open") => self.open(),
            _ if self.tokens.eat("fetch") => self.fetch(at),
            _ if self.tokens.eat("move") => self.move_cursor(),
            _ if self.tokens.eat("close") => self.close(),
            _ if self.tokens.is_name() => self.sql_statement(),
            _ => Err(self.tokens.unexpected()),
        }
    }

    /// Behind a condition: THEN and its statements. Returns the jump that they end with.
    fn branch(&mut self) -> Result<Address> {
        self.tokens.expect("then")?;
        let otherwise = self.emit(Op::JumpUnless(0));
        self.statements()?;
        let end = self.emit(Op::Jump(0));
        self.land([otherwise]);
        Ok(end)
    }

    fn if_statement(&mut self) -> Result<()> {
        self.place.what = "at IF";
        let mut ends = Vec::new();
        while ends.is_empty() || self.tokens.eat_any(&["elsif", "elseif"]) {
            self.push_expression(&["then"])?;
            ends.push(self.branch()?);
        }
        if self.tokens.eat("else") {
            self.statements()?;
        }
        self.land(ends);
        ["end", "if", ";"].iter().try_for_each(|word| self.tokens.expect(word))
    }

    /// The operand is evaluated once, into a variable that each WHEN compares with its list.
    fn case_statement(&mut self) -> Result<()> {
        self.place.what = "at CASE";
        let mut comparison = None;
        if !self.tokens.is("when") {
            self.push_expression(&["when"])?;
            let name = format!("__Case__Variable_{}__", self.code.variables.len());
            comparison = Some(format!("\"{name}\" IN ("));
            let operand = self.declare(Variable::new(name, Declared::Operand));
            self.emit(Op::Set(operand));
        }

        let mut ends = Vec::new();
        while self.tokens.eat("when") {
            let span = self.span_until(&["then"], Piece::Expression)?;
            let around = comparison.as_deref().map_or(["", ""], |before| [before, ")"]);
            let site = self.wrapped_expression(&span, around)?;
            self.emit(Op::Evaluate(site));
            ends.push(self.branch()?);
        }
        if self.tokens.eat("else") {
            self.statements()?;
        } else {
            self.emit(Op::Fail(
                CASE_NOT_FOUND,
                "case not found",
                Some("CASE statement is missing ELSE part."),
            ));
        }
        self.land(ends);
        ["end", "case", ";"].iter().try_for_each(|word| self.tokens.expect(word))
    }

    /// At EXIT or CONTINUE. The end of each block and loop leaves whatever is open within it, so EXIT only jumps.
    fn exit(&mut self) -> Result<()> {
        let (at, is_exit) = (self.tokens.at(), self.tokens.is("exit"));
        self.place.what = if is_exit { "at EXIT" } else { "at CONTINUE" };
        self.tokens.skip(1);
        let label_at = self.tokens.at();
        let label = if self.tokens.is_name() { Some(self.tokens.name()?) } else { None };

        let mut stays = None;
        if self.tokens.eat("when") {
            self.push_expression(&[";"])?;
            stays = Some(self.emit(Op::JumpUnless(0)));
        }
        self.tokens.expect(";")?;

        let found = self.scopes.0.iter().rposition(|scope| match label {
            Some(_) => scope.label == label,
            None => matches!(scope.kind, ScopeKind::Loop { .. }),
        });
        let refusal = |message: &str, at: usize| Err(Error::new(SYNTAX_ERROR, message).at(at));
        match (found.map(|scope| (scope, self.scopes.0[scope].kind)), &label) {
            (Some((scope, _)), _) if is_exit => {
                // The scope of the parameters has the routine's name as its label, and ends with the outermost block.
                let jump = self.emit(Op::Jump(0));
                self.scopes.0[scope.max(1)].exits.push(jump);
            }
            (Some((_, ScopeKind::Loop { again, depth })), _) => {
                self.emit(Op::Unwind(depth));
                self.emit(Op::Jump(again));
            }
            (Some(_), Some(label)) => {
                return refusal(&format!("block label \"{label}\" cannot be used in CONTINUE"), label_at);
            }
            (None, Some(label)) => {
                let message = format!(
                    "there is no label \"{label}\" attached to any block or loop enclosing this statement"
                );
                return refusal(&message, label_at);
            }
            (_, None) if is_exit => {
                return refusal("EXIT cannot be used outside a loop, unless it has a label", at);
            }
            (_, None) => return refusal("CONTINUE cannot be used outside a loop", at),
        }
        self.land(stays);
        Ok(())
    }

    /// Opens the scope of a loop whose rounds begin with the next instruction.
    fn open_loop(&mut self, label: Option<String>) {
        self.scopes.open(label, ScopeKind::Loop { again: self.here(), depth: self.depth });
    }

    /// From LOOP to the semicolon. `test`: the jump to its end when no round is left. `outside`: the depth around it.
    fn loop_body(&mut self, test: Option<Address>, outside: usize) -> Result<()> {
        self.tokens.expect("loop")?;
        self.statements()?;

        let scope = self.scopes.0.last().map(|scope| (scope.kind, scope.label.clone()));
        let Some((ScopeKind::Loop { again, .. }, label)) = scope else {
            return Err(Error::internal("a loop without its scope"));
        };
        self.emit(Op::Jump(again));
        let exits = self.scopes.close();
        self.land(exits.into_iter().chain(test));
        self.depth = outside;
        self.emit(Op::Unwind(outside));

        ["end", "loop"].iter().try_for_each(|word| self.tokens.expect(word))?;
        self.end_label(label.as_deref())?;
        self.tokens.expect(";")
    }

    /// At LOOP or WHILE.
    fn plain_loop(&mut self, label: Option<String>) -> Result<()> {
        self.open_loop(label);
        self.place.what = "at LOOP";
        let mut test = None;
        if self.tokens.eat("while") {
            self.place.what = "at WHILE";
            self.push_expression(&["loop"])?;
            test = Some(self.emit(Op::JumpUnless(0)));
        }
        self.loop_body(test, self.depth)
    }

    /// A loop that the machine keeps open. `next` declares its variable, if it has one, and returns the instruction that begins a round.
    fn rounds(&mut self, label: Option<String>, next: impl FnOnce(&mut Self) -> Result<Op>) -> Result<()> {
        let outside = self.depth;
        self.depth += 1;
        self.open_loop(label);
        let next = next(self)?;
        let test = self.emit(next);
        self.loop_body(Some(test), outside)
    }

    fn for_loop(&mut self, label: Option<String>) -> Result<()> {
        let names = self.name_list()?;
        self.tokens.expect("in")?;
        if self.tokens.eat("execute") {
            self.place.what = "at FOR over EXECUTE statement";
            let source = self.dynamic_source("loop")?;
            return self.query_loop(label, &names, source);
        }
        if self.is_cursor_loop() {
            return self.cursor_loop(label, &names);
        }

        let reverse_at = self.tokens.is("reverse").then(|| self.tokens.at());
        self.tokens.eat("reverse");
        let first = self.span_until(&["loop", ".."], Piece::Expression)?;
        if self.tokens.eat("..") {
            self.place.what = "at FOR with integer loop variable";
            let lower = self.expression_at(&first)?;
            self.emit(Op::Evaluate(lower));
            self.push_expression(&["loop", "by"])?;
            let has_step = self.tokens.eat("by");
            if has_step {
                self.push_expression(&["loop"])?;
            }
            self.emit(Op::EnterRange { is_reverse: reverse_at.is_some(), has_step });
            let name = only_name(&names, "integer")?;
            return self.rounds(label, |parser| {
                Ok(Op::NextInteger { variable: parser.declare_known(&name, TypeId::INT4), end: 0 })
            });
        }

        if let Some(at) = reverse_at {
            return Err(Error::new(SYNTAX_ERROR, "cannot specify REVERSE in query FOR loop").at(at));
        }
        self.place.what = "at FOR over SELECT rows";
        let source = Source::Site(self.statement_at(&first)?);
        self.query_loop(label, &names, source)
    }

    fn query_loop(&mut self, label: Option<String>, names: &Names, source: Source) -> Result<()> {
        if let [(name, at)] = names
            && self.scopes.find(name).meanings.is_empty()
        {
            let message =
                "loop variable of loop over rows must be a record variable or list of scalar variables";
            return Err(Error::new(DATATYPE_MISMATCH, message).at(*at));
        }
        let targets = self.targets_named(names)?;
        self.emit(Op::EnterQuery(source));
        self.drop_source(source);
        self.rounds(label, |_| Ok(Op::NextRow { targets, end: 0 }))
    }

    /// Whether a variable stands alone behind IN, or a cursor with its arguments.
    fn is_cursor_loop(&self) -> bool {
        let name = self.tokens.peek_dotted();
        self.scopes.variable(&name).is_some_and(|variable| {
            self.bound_cursors.contains_key(&variable)
                || self.tokens.spells(self.tokens.next + 2 * name.len() - 1, "loop")
        })
    }

    fn cursor_loop(&mut self, label: Option<String>, names: &Names) -> Result<()> {
        self.place.what = "at FOR over cursor";
        let (name, at) = (only_name(names, "cursor")?, self.tokens.at());
        let cursor = self.cursor_variable()?;
        let Some(bound) = self.bound_cursors.get(&cursor).cloned() else {
            return Err(Error::new(SYNTAX_ERROR, "cursor FOR loop must use a bound cursor variable").at(at));
        };

        self.cursor_arguments(cursor, &bound)?;
        self.emit(Op::EnterCursor { cursor, query: bound.query, scroll: bound.scroll });
        self.rounds(label, |parser| {
            parser.declare_known(&name, TypeId::RECORD);
            Ok(Op::NextRow { targets: vec![parser.target_named(&[name], at)?], end: 0 })
        })
    }

    fn array_loop(&mut self, label: Option<String>) -> Result<()> {
        self.place.what = "at FOREACH over array";
        let targets = self.targets()?;
        let mut slice = 0;
        if self.tokens.eat("slice") {
            let Tok::Number(number) = self.tokens.peek() else { return Err(self.tokens.unexpected()) };
            slice = number.parse().map_err(|_| self.tokens.unexpected())?;
            self.tokens.skip(1);
        }
        ["in", "array"].iter().try_for_each(|word| self.tokens.expect(word))?;

        self.push_expression(&["loop"])?;
        self.emit(Op::EnterArray { slice, target: targets.first().copied().filter(|_| targets.len() == 1) });
        self.rounds(label, |_| Ok(Op::NextElement { targets, end: 0 }))
    }
}

/// The name of the variable that a loop of this kind declares.
fn only_name(names: &Names, kind: &str) -> Result<String> {
    match names {
        [(name, _)] => Ok(name.join(".")),
        _ => {
            let message = format!("{kind} FOR loop must have only one target variable");
            Err(Error::new(SYNTAX_ERROR, message).at(names.first().map_or(1, |(_, at)| *at)))
        }
    }
}
