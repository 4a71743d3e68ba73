//! OPEN, FETCH, MOVE and CLOSE.

use super::parser::{BoundCursor, Parser, unknown_variable};
use crate::code::{Direction, Distance, Fetch, Op, Source, VariableId};
use crate::error::{DATATYPE_MISMATCH, Error, FEATURE_NOT_SUPPORTED, Result, SYNTAX_ERROR};
use planner::parse::cursor::Scroll;

/// The directions that take no count.
const STEPS: [(&str, (Direction, Distance)); 5] = [
    ("next", (Direction::Forward, Distance::Rows(1))),
    ("prior", (Direction::Backward, Distance::Rows(1))),
    ("first", (Direction::Absolute, Distance::Rows(1))),
    ("last", (Direction::Absolute, Distance::Rows(-1))),
    ("all", (Direction::Forward, Distance::All)),
];

const DIRECTIONS: [(&str, Direction); 4] = [
    ("forward", Direction::Forward),
    ("backward", Direction::Backward),
    ("absolute", Direction::Absolute),
    ("relative", Direction::Relative),
];

impl Parser<'_> {
    pub fn scroll(&mut self) -> Result<Option<Scroll>> {
        if self.tokens.eat("no") {
            return self.tokens.expect("scroll").map(|()| Some(Scroll::Never));
        }
        Ok(self.tokens.eat("scroll").then_some(Scroll::Always))
    }

    pub fn cursor_variable(&mut self) -> Result<VariableId> {
        let (at, name) = (self.tokens.at(), self.tokens.dotted()?);
        match self.scopes.variable(&name) {
            Some(variable) if !self.tokens.is("[") => {
                self.code.cursors.push((variable, at));
                Ok(variable)
            }
            _ if self.scopes.find(&name).meanings.is_empty() => Err(unknown_variable(&name).at(at)),
            _ => Err(Error::new(DATATYPE_MISMATCH, "cursor variable must be a simple variable").at(at)),
        }
    }

    pub fn open(&mut self) -> Result<()> {
        self.place.what = "at OPEN";
        let cursor = self.cursor_variable()?;
        if let Some(bound) = self.bound_cursors.get(&cursor).cloned() {
            self.cursor_arguments(cursor, &bound)?;
            self.emit(Op::Open { cursor, source: Source::Site(bound.query), scroll: bound.scroll });
            return self.tokens.expect(";");
        }

        let scroll = self.scroll()?;
        if !self.tokens.eat("for") {
            return Err(self.tokens.wrong("syntax error, expected \"FOR\""));
        }
        let source = self.source()?;
        self.emit(Op::Open { cursor, source, scroll });
        self.drop_source(source);
        Ok(())
    }

    /// Emits the assignments to the parameters of a bound cursor.
    pub fn cursor_arguments(&mut self, cursor: VariableId, bound: &BoundCursor) -> Result<()> {
        let name = self.code.variables[cursor].name.clone();
        let refusal = |message: String, at: usize| Err(Error::new(SYNTAX_ERROR, message).at(at));
        match (bound.arguments.is_empty(), self.tokens.is("(")) {
            (true, false) => return Ok(()),
            (true, true) => return refusal(format!("cursor \"{name}\" has no arguments"), self.tokens.at()),
            (false, false) => return refusal(format!("cursor \"{name}\" has arguments"), self.tokens.at()),
            (false, true) => self.tokens.skip(1),
        }

        let mut given = Vec::new();
        for (position, &positional) in bound.arguments.iter().enumerate() {
            let (at, mut parameter) = (self.tokens.at(), positional);
            if self.tokens.is_name() && self.tokens.spells(self.tokens.next + 1, ":=") {
                let own = self.tokens.name()?;
                self.tokens.skip(1);
                let Some(&named) = bound.arguments.iter().find(|id| self.code.variables[**id].name == own)
                else {
                    return refusal(format!("cursor \"{name}\" has no argument named \"{own}\""), at);
                };
                parameter = named;
            }
            if given.contains(&parameter) {
                let own = &self.code.variables[parameter].name;
                let message =
                    format!("value for parameter \"{own}\" of cursor \"{name}\" specified more than once");
                return refusal(message, at);
            }
            given.push(parameter);

            self.push_expression(&[")", ","])?;
            self.emit(Op::Set(parameter));
            let is_last = position + 1 == bound.arguments.len();
            if !self.tokens.eat(if is_last { ")" } else { "," }) {
                let amount = if is_last { "too many" } else { "not enough" };
                return refusal(format!("{amount} arguments for cursor \"{name}\""), self.tokens.at());
            }
        }
        Ok(())
    }

    /// Behind FETCH, which stands at `at`.
    pub fn fetch(&mut self, at: usize) -> Result<()> {
        self.place.what = "at FETCH";
        let (direction, distance) = self.direction()?;
        let cursor = self.cursor_variable()?;
        self.tokens.expect("into")?;
        let targets = self.targets()?;
        self.tokens.expect(";")?;

        let is_run = matches!(direction, Direction::Forward | Direction::Backward);
        if is_run && distance != Distance::Rows(1) {
            return Err(
                Error::new(FEATURE_NOT_SUPPORTED, "FETCH statement cannot return multiple rows").at(at)
            );
        }
        self.emit(Op::Fetch(Box::new(Fetch { cursor, direction, distance, is_move: false })));
        self.emit(Op::Into { targets, source: None, is_strict: false });
        Ok(())
    }

    pub fn move_cursor(&mut self) -> Result<()> {
        self.place.what = "at MOVE";
        let (direction, distance) = self.direction()?;
        let cursor = self.cursor_variable()?;
        self.emit(Op::Fetch(Box::new(Fetch { cursor, direction, distance, is_move: true })));
        self.tokens.expect(";")
    }

    /// Up to the cursor's name. Emits the evaluation of a count.
    fn direction(&mut self) -> Result<(Direction, Distance)> {
        const FROM: [&str; 2] = ["from", "in"];
        let (next, name) = (self.tokens.next, self.tokens.peek_dotted());
        let is_last_word =
            ["into", ";"].iter().any(|end| self.tokens.spells(next + (2 * name.len()).max(1) - 1, end));
        if self.tokens.eat_any(&FROM) || !name.is_empty() && is_last_word {
            return Ok((Direction::Forward, Distance::Rows(1)));
        }

        let found = match self.tokens.choose(&STEPS) {
            Some(step) => step,
            None => {
                let direction = self.tokens.choose(&DIRECTIONS).unwrap_or(Direction::Forward);
                let is_run = matches!(direction, Direction::Forward | Direction::Backward);
                if is_run && self.tokens.is_any(&FROM) {
                    (direction, Distance::Rows(1))
                } else if is_run && self.tokens.eat("all") {
                    (direction, Distance::All)
                } else {
                    self.push_expression(&FROM)?;
                    (direction, Distance::OnStack)
                }
            }
        };
        if self.tokens.eat_any(&FROM) { Ok(found) } else { Err(self.tokens.wrong("expected FROM or IN")) }
    }

    pub fn close(&mut self) -> Result<()> {
        self.place.what = "at CLOSE";
        let cursor = self.cursor_variable()?;
        self.emit(Op::Close(cursor));
        self.tokens.expect(";")
    }
}
