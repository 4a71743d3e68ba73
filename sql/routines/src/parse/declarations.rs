//! The variables of a routine: its parameters, those of triggers, and DECLARE.

use super::names::ScopeKind;
use super::parser::{BoundCursor, Parser, Strictness};
use super::sql::Piece;
use crate::code::{Declared, Op, Place, TriggerValue, Variable, VariableId};
use crate::error::{
    DUPLICATE_ALIAS, Error, INVALID_FUNCTION_DEFINITION, NULL_VALUE_NOT_ALLOWED, Result, SYNTAX_ERROR,
    UNDEFINED_OBJECT,
};
use datum::TypeId;
use planner::parse::ddl::ObjectName;
use planner::parse::parse_type_name;
use planner::routine::{Kind, Level, Report};

const OF_TRIGGERS: [(&str, TypeId, TriggerValue); 12] = [
    ("new", TypeId::RECORD, TriggerValue::New),
    ("old", TypeId::RECORD, TriggerValue::Old),
    ("tg_name", TypeId::NAME, TriggerValue::Name),
    ("tg_when", TypeId::TEXT, TriggerValue::When),
    ("tg_level", TypeId::TEXT, TriggerValue::Level),
    ("tg_op", TypeId::TEXT, TriggerValue::Operation),
    ("tg_relid", TypeId::OID, TriggerValue::TableId),
    ("tg_relname", TypeId::NAME, TriggerValue::TableName),
    ("tg_table_name", TypeId::NAME, TriggerValue::TableName),
    ("tg_table_schema", TypeId::NAME, TriggerValue::TableSchema),
    ("tg_nargs", TypeId::INT4, TriggerValue::ArgumentCount),
    ("tg_argv", TypeId::TEXT_ARRAY, TriggerValue::Arguments),
];

const INITIALIZING: &str = "during statement block local variable initialization";

impl Parser<'_> {
    /// Opens the scope around the body, whose label is the routine's name.
    pub fn declare_outermost(&mut self) -> Result<()> {
        let definition = self.code.definition.clone();
        self.scopes.open(Some(definition.name), ScopeKind::Names);
        for (id, parameter) in definition.parameters.iter().enumerate() {
            let (number, name) = (format!("${}", id + 1), &parameter.name);
            if !name.is_empty() && self.scopes.innermost_has(name) {
                let message = format!("parameter name \"{name}\" used more than once");
                return Err(Error::new(INVALID_FUNCTION_DEFINITION, message));
            }
            self.scopes.add(&number, id);
            self.declare(Variable::new(
                if name.is_empty() { &number } else { name },
                Declared::Known(parameter.ty),
            ));
        }

        if definition.has_polymorphic_result && !self.has_outputs() {
            self.declare(Variable::new("$0", Declared::Known(definition.result)));
        }
        if definition.kind == Kind::Trigger {
            for (name, ty, value) in OF_TRIGGERS {
                let id = self.declare_known(name, ty);
                self.code.variables[id].of_trigger = Some(value);
            }
        }
        self.code.found = Some(self.declare_known("found", TypeId::BOOL));
        Ok(())
    }

    /// Up to BEGIN.
    pub fn declarations(&mut self) -> Result<()> {
        while !self.tokens.is("begin") {
            if self.tokens.is("<<") {
                let message = "block label must be placed before DECLARE, not after";
                return Err(Error::new(SYNTAX_ERROR, message).at(self.tokens.at()));
            }
            if !self.tokens.eat("declare") {
                self.declaration()?;
            }
        }
        Ok(())
    }

    fn declaration(&mut self) -> Result<()> {
        let line = self.tokens.line();
        self.place = Place { line, what: INITIALIZING };
        let name = self.new_name()?;
        if self.tokens.eat("alias") {
            return self.alias(&name);
        }
        if self.tokens.is_any(&["cursor", "scroll", "no"]) {
            return self.cursor_declaration(name);
        }

        let is_constant = self.tokens.eat("constant");
        let mut variable = Variable { is_constant, line, ..Variable::new(name, self.data_type()?) };
        if self.tokens.is("collate") {
            variable.collation = Some(self.collation()?);
        }
        let not_null_at = self.tokens.at();
        if self.tokens.eat("not") {
            self.tokens.expect("null")?;
            variable.is_not_null = true;
        }

        if self.tokens.eat_any(&[":=", "=", "default"]) {
            self.push_expression(&[";"])?;
        } else if variable.is_not_null {
            let name = &variable.name;
            let message =
                format!("variable \"{name}\" must have a default value, since it's declared NOT NULL");
            return Err(Error::new(NULL_VALUE_NOT_ALLOWED, message).at(not_null_at));
        } else {
            self.emit(Op::Push(None));
        }
        let id = self.declare(variable);
        self.emit(Op::Set(id));
        self.tokens.expect(";")
    }

    fn new_name(&mut self) -> Result<String> {
        let (number, at) = (self.tokens.next, self.tokens.at());
        let name = self.tokens.name()?;
        if self.scopes.innermost_has(&name) {
            return Err(self.tokens.wrong_at(number, "duplicate declaration"));
        }

        if self.shadowing != Strictness::Off && self.scopes.variable(std::slice::from_ref(&name)).is_some() {
            let message = format!("variable \"{name}\" shadows a previously defined variable");
            let report = Report { code: DUPLICATE_ALIAS, message, position: Some(at), ..Report::default() };
            if self.shadowing == Strictness::Refuse {
                return Err(report.into());
            }
            let query = Some(self.tokens.text.to_owned());
            self.warnings.push(Report { level: Level::Warning, query, ..report });
        }
        Ok(name)
    }

    fn alias(&mut self, name: &str) -> Result<()> {
        self.tokens.expect("for")?;
        let (at, other) = (self.tokens.at(), self.tokens.dotted()?);
        let Some(variable) = self.scopes.variable(&other) else {
            let message = format!("variable \"{}\" does not exist", other.join("."));
            return Err(Error::new(UNDEFINED_OBJECT, message).at(at));
        };
        self.scopes.add(name, variable);
        self.tokens.expect(";")
    }

    /// In a database of 15, its variable begins with its own name as the name of the cursor.
    fn cursor_declaration(&mut self, name: String) -> Result<()> {
        let scroll = self.scroll()?;
        self.tokens.expect("cursor")?;

        self.scopes.open(Some(name.clone()), ScopeKind::Names);
        let arguments = if self.tokens.eat("(") { self.cursor_parameters()? } else { Vec::new() };
        if !self.tokens.eat_any(&["for", "is"]) {
            return Err(self.tokens.unexpected());
        }
        let span = self.span_until(&[";"], Piece::Statement)?;
        let query = self.statement_at(&span)?;
        self.scopes.close();

        let id = self.declare_known(&name, TypeId::REFCURSOR);
        self.bound_cursors.insert(id, BoundCursor { query, arguments, scroll });
        self.emit(Op::Push(Some(name.into())));
        self.emit(Op::Set(id));
        self.tokens.expect(";")
    }

    fn cursor_parameters(&mut self) -> Result<Vec<VariableId>> {
        let mut parameters = Vec::new();
        loop {
            let (line, name) = (self.tokens.line(), self.new_name()?);
            let ty = self.data_type()?;
            parameters.push(self.declare(Variable { line, ..Variable::new(name, ty) }));
            if !self.tokens.eat(",") {
                return self.tokens.expect(")").map(|()| parameters);
            }
        }
    }

    fn data_type(&mut self) -> Result<Declared> {
        let (first, name) = (self.tokens.next, self.tokens.peek_dotted());
        let after = first + 2 * name.len();
        if !name.is_empty() && self.tokens.spells(after - 1, "%") {
            let is_like = self.tokens.spells(after, "type");
            if is_like || self.tokens.spells(after, "rowtype") {
                self.tokens.skip(2 * name.len() + 1);
                let ty =
                    if is_like { Declared::Like(self.scopes.find(&name)) } else { Declared::RowOf(name) };
                return self.array_bounds(ty);
            }
        }

        let mut open = 0usize;
        while !self.tokens.is_any(&[";", "collate", "not", "=", ":=", "default"])
            && (open > 0 || !self.tokens.is_any(&[",", ")"]))
        {
            if self.tokens.is_at_end() {
                let what =
                    if open > 0 { "mismatched parentheses" } else { "incomplete data type declaration" };
                return Err(self.tokens.wrong(what));
            }
            open = open + usize::from(self.tokens.is("(")) - usize::from(self.tokens.is(")"));
            self.tokens.skip(1);
        }

        let span = first..self.tokens.next;
        if span.is_empty() {
            return Err(self.tokens.wrong("missing data type declaration"));
        }
        let parsed = parse_type_name(self.tokens.text_of(&span));
        let mut name = parsed.map_err(|error| Error::from(error).shifted(self.shift_to(&span)))?;
        name.at = self.tokens.get(first).at;
        Ok(Declared::Named(name))
    }

    /// `ARRAY` or any number of `[n]` after a copied type. As everywhere, sizes and dimensions mean nothing.
    fn array_bounds(&mut self, element: Declared) -> Result<Declared> {
        let mut is_array = self.tokens.eat("array");
        while self.tokens.eat("[") {
            let size = self.tokens.next..self.tokens.next + 1;
            if !self.tokens.is_at_end() && self.tokens.text_of(&size).parse::<i32>().is_ok() {
                self.tokens.skip(1);
            }
            self.tokens.expect("]")?;
            is_array = true;
        }
        Ok(if is_array { Declared::ArrayOf(Box::new(element)) } else { element })
    }

    fn collation(&mut self) -> Result<ObjectName> {
        let at = self.tokens.at();
        self.tokens.expect("collate")?;
        let mut parts = self.tokens.dotted()?;
        let name = parts.pop().unwrap_or_default();
        Ok(ObjectName { name, schema: parts.pop(), database: None, at, only: false })
    }
}
