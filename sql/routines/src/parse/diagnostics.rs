//! RAISE, ASSERT, GET DIAGNOSTICS, and the conditions of handlers.

use super::parser::Parser;
use crate::code::{Item, Op, Raise};
use crate::conditions::{self, Condition};
use crate::error::{Error, Result, SYNTAX_ERROR, State};
use planner::routine::Level;

const LEVELS: [(&str, Level); 6] = [
    ("exception", Level::Error),
    ("warning", Level::Warning),
    ("notice", Level::Notice),
    ("info", Level::Info),
    ("log", Level::Log),
    ("debug", Level::Debug),
];

const OPTIONS: [(&str, Item); 9] = [
    ("errcode", Item::Code),
    ("message", Item::Message),
    ("detail", Item::Detail),
    ("hint", Item::Hint),
    ("column", Item::Column),
    ("constraint", Item::Constraint),
    ("datatype", Item::DataType),
    ("table", Item::Table),
    ("schema", Item::Schema),
];

const DIAGNOSTICS: [(&str, Item); 12] = [
    ("row_count", Item::RowCount),
    ("pg_context", Item::Context),
    ("returned_sqlstate", Item::Code),
    ("message_text", Item::Message),
    ("pg_exception_detail", Item::Detail),
    ("pg_exception_hint", Item::Hint),
    ("pg_exception_context", Item::ErrorContext),
    ("column_name", Item::Column),
    ("constraint_name", Item::Constraint),
    ("pg_datatype_name", Item::DataType),
    ("table_name", Item::Table),
    ("schema_name", Item::Schema),
];

/// The pieces around each `%`. Two of these stand for one.
fn pieces(format: &str) -> Vec<String> {
    let (mut pieces, mut piece, mut chars) = (Vec::new(), String::new(), format.chars().peekable());
    while let Some(char) = chars.next() {
        if char != '%' || chars.next_if_eq(&'%').is_some() {
            piece.push(char);
        } else {
            pieces.push(std::mem::take(&mut piece));
        }
    }
    pieces.push(piece);
    pieces
}

impl Parser<'_> {
    pub fn raise(&mut self) -> Result<()> {
        self.place.what = "at RAISE";
        if self.tokens.eat(";") {
            self.emit(Op::RaiseAgain);
            return Ok(());
        }
        let level = self.tokens.choose(&LEVELS).unwrap_or(Level::Error);
        if self.tokens.is_at_end() {
            return Err(self.tokens.wrong("unexpected end of function definition"));
        }

        let mut raise = Raise { level, condition: None, format: None, options: Vec::new() };
        let mut values = 0;
        if let Some(format) = self.tokens.string() {
            raise.format = Some(pieces(&format));
            if self.tokens.eat(",") {
                values = self.push_list(&[";", ",", "using"])?;
            }
        } else if self.tokens.eat("sqlstate") {
            let code = self.sqlstate()?;
            raise.condition = Some((code, conditions::text_of(code)));
        } else if !self.tokens.is("using") {
            let name = self.tokens.name()?;
            raise.condition = Some((conditions::named(&name)?[0], name));
        }

        if self.tokens.eat("using") {
            raise.options = self.raise_options()?;
        }
        self.tokens.expect(";")?;
        if let Some(wanted) = raise.format.as_ref().map(|pieces| pieces.len() - 1).filter(|n| *n != values) {
            let amount = if wanted > values { "few" } else { "many" };
            return Err(Error::new(SYNTAX_ERROR, format!("too {amount} parameters specified for RAISE")));
        }
        self.emit(Op::Raise(Box::new(raise)));
        Ok(())
    }

    fn raise_options(&mut self) -> Result<Vec<Item>> {
        let mut options = Vec::new();
        loop {
            let option = self.tokens.choose(&OPTIONS);
            options.push(option.ok_or_else(|| self.tokens.wrong("unrecognized RAISE statement option"))?);
            if !self.tokens.eat_any(&["=", ":="]) {
                return Err(self.tokens.wrong("syntax error, expected \"=\""));
            }
            self.push_expression(&[";", ","])?;
            if !self.tokens.eat(",") {
                return Ok(options);
            }
        }
    }

    fn sqlstate(&mut self) -> Result<State> {
        let number = self.tokens.next;
        let text = self.tokens.string().ok_or_else(|| self.tokens.unexpected())?;
        conditions::spelled(&text).ok_or_else(|| self.tokens.wrong_at(number, "invalid SQLSTATE code"))
    }

    /// Between WHEN and THEN.
    pub fn conditions(&mut self) -> Result<Vec<Condition>> {
        let mut all = Vec::new();
        loop {
            match self.tokens.name()?.as_str() {
                "others" => all.push(Condition::Others),
                "sqlstate" => all.push(Condition::Code(self.sqlstate()?)),
                name => all.extend(conditions::named(name)?.into_iter().map(Condition::Code)),
            }
            if !self.tokens.eat("or") {
                return Ok(all);
            }
        }
    }

    pub fn assertion(&mut self) -> Result<()> {
        self.place.what = "at ASSERT";
        let unchecked = self.emit(Op::JumpWithoutAsserts(0));
        self.push_expression(&[";", ","])?;
        let fails = self.emit(Op::JumpUnless(0));
        let holds = self.emit(Op::Jump(0));

        self.land([fails]);
        if self.tokens.eat(",") {
            self.push_expression(&[";"])?;
        } else {
            self.emit(Op::Push(None));
        }
        self.emit(Op::FailAssertion);
        self.land([unchecked, holds]);
        self.tokens.expect(";")
    }

    /// Behind GET, which stands at `at`.
    pub fn diagnostics(&mut self, at: usize) -> Result<()> {
        let is_stacked = !self.tokens.eat("current") && self.tokens.eat("stacked");
        self.place.what = if is_stacked { "at GET STACKED DIAGNOSTICS" } else { "at GET DIAGNOSTICS" };
        self.tokens.expect("diagnostics")?;
        loop {
            let target = self.target()?;
            if !self.tokens.eat_any(&["=", ":="]) {
                return Err(self.tokens.unexpected());
            }
            let name = self.tokens.text_of(&(self.tokens.next..self.tokens.next + 1)).to_uppercase();
            let item = self.tokens.choose(&DIAGNOSTICS);
            let item = item.ok_or_else(|| self.tokens.wrong("unrecognized GET DIAGNOSTICS item"))?;
            if item != Item::Context && (item == Item::RowCount) == is_stacked {
                let area = if is_stacked { "STACKED" } else { "CURRENT" };
                let message = format!("diagnostics item {name} is not allowed in GET {area} DIAGNOSTICS");
                return Err(Error::new(SYNTAX_ERROR, message).at(at));
            }

            self.emit(Op::PushDiagnostic(item));
            self.emit(Op::Store(target));
            if !self.tokens.eat(",") {
                return self.tokens.expect(";");
            }
        }
    }
}
