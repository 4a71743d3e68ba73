//! The state of parsing a body, and what all parts of the grammar share: variables, targets, and emitting instructions.

use super::names::Scopes;
use super::tokens::Tokens;
use crate::code::{
    Address, Code, Declared, Instruction, Op, Place, Reference, SiteId, Target, TargetId, Variable,
    VariableId,
};
use crate::error::{Error, Result, SYNTAX_ERROR};
use planner::parse::cursor::Scroll;
use planner::routine::{Definition, Mode, Report};
use planner::variables::Conflict;
use std::collections::HashMap;

/// What one of the checks in `plpgsql.extra_warnings` and `plpgsql.extra_errors` does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Strictness {
    Off,
    Warn,
    Refuse,
}

impl Strictness {
    pub fn of(check: &str, settings: &dyn Fn(&str) -> Option<String>) -> Strictness {
        let is_it = |item: &str| item.eq_ignore_ascii_case(check) || item.eq_ignore_ascii_case("all");
        let lists = |setting| settings(setting).is_some_and(|list| list.split(',').map(str::trim).any(is_it));
        if lists("plpgsql.extra_errors") {
            Strictness::Refuse
        } else if lists("plpgsql.extra_warnings") {
            Strictness::Warn
        } else {
            Strictness::Off
        }
    }
}

#[derive(Clone, Copy)]
pub struct Options {
    pub conflict: Conflict,
    pub prints_strict_params: bool,
    pub shadowing: Strictness,
}

impl Options {
    pub const CONFLICTS: [(&str, Conflict); 3] = [
        ("error", Conflict::Error),
        ("use_variable", Conflict::UseVariable),
        ("use_column", Conflict::UseColumn),
    ];

    pub fn of(settings: &dyn Fn(&str) -> Option<String>) -> Options {
        let conflict = settings("plpgsql.variable_conflict").unwrap_or_default();
        let named = Options::CONFLICTS.iter().find(|(name, _)| conflict.eq_ignore_ascii_case(name));
        Options {
            conflict: named.map_or(Conflict::Error, |(_, conflict)| *conflict),
            prints_strict_params: settings("plpgsql.print_strict_params").is_some_and(|value| value == "on"),
            shadowing: Strictness::Off,
        }
    }
}

/// A cursor that is declared with its query.
#[derive(Clone)]
pub struct BoundCursor {
    pub query: SiteId,
    pub arguments: Vec<VariableId>,
    pub scroll: Option<Scroll>,
}

pub struct Parser<'a> {
    pub tokens: Tokens<'a>,
    pub code: Code,
    pub scopes: Scopes,
    pub bound_cursors: HashMap<VariableId, BoundCursor>,
    pub warnings: Vec<Report>,
    pub shadowing: Strictness,
    /// Of the instructions that are emitted now.
    pub place: Place,
    /// How many blocks and FOR loops the machine has open here.
    pub depth: usize,
    /// How many lists of statements lie around this place.
    pub nesting: usize,
}

impl<'a> Parser<'a> {
    pub fn new(body: &'a str, definition: Definition, options: Options) -> Parser<'a> {
        let mut code = Code::new(definition, options.conflict);
        code.prints_strict_params = options.prints_strict_params;
        Parser {
            tokens: Tokens::new(body),
            code,
            scopes: Scopes::default(),
            bound_cursors: HashMap::new(),
            warnings: Vec::new(),
            shadowing: options.shadowing,
            place: Place::default(),
            depth: 0,
            nesting: 0,
        }
    }

    pub fn here(&self) -> Address {
        self.code.instructions.len()
    }

    pub fn emit(&mut self, op: Op) -> Address {
        self.emit_at(self.place, op)
    }

    pub fn emit_at(&mut self, place: Place, op: Op) -> Address {
        self.code.instructions.push(Instruction { op, place });
        self.here() - 1
    }

    /// Lets jumps that were emitted earlier lead to the next instruction.
    pub fn land(&mut self, jumps: impl IntoIterator<Item = Address>) {
        let here = self.here();
        for jump in jumps {
            if let Op::Jump(to)
            | Op::JumpUnless(to)
            | Op::JumpWithoutAsserts(to)
            | Op::NextInteger { end: to, .. }
            | Op::NextElement { end: to, .. }
            | Op::NextRow { end: to, .. } = &mut self.code.instructions[jump].op
            {
                *to = here;
            }
        }
    }

    /// Adds a variable to the innermost scope.
    pub fn declare(&mut self, variable: Variable) -> VariableId {
        let id = self.code.variables.len();
        self.scopes.add(&variable.name, id);
        self.code.variables.push(variable);
        id
    }

    pub fn declare_known(&mut self, name: &str, ty: datum::TypeId) -> VariableId {
        self.declare(Variable::new(name, Declared::Known(ty.plain())))
    }

    /// As `Scopes::find`, for a name whose variable the code will use.
    pub fn refer(&mut self, name: &[String]) -> Reference {
        let reference = self.scopes.find(name);
        for meaning in &reference.meanings {
            self.code.variables[meaning.variable].is_named = true;
        }
        reference
    }

    pub fn has_outputs(&self) -> bool {
        self.code.definition.parameters.iter().any(|parameter| parameter.mode != Mode::In)
    }

    /// `at`: its position in the body.
    pub fn target_named(&mut self, name: &[String], at: usize) -> Result<TargetId> {
        let reference = self.refer(name);
        if reference.meanings.is_empty() {
            return Err(unknown_variable(name).at(at));
        }
        self.code.targets.push(Target { reference, heads_list: false, at });
        Ok(self.code.targets.len() - 1)
    }

    pub fn target(&mut self) -> Result<TargetId> {
        let (at, name) = (self.tokens.at(), self.tokens.dotted()?);
        self.target_named(&name, at)
    }

    /// Names between commas, each with its position.
    pub fn name_list(&mut self) -> Result<Vec<(Vec<String>, usize)>> {
        let mut names = Vec::new();
        loop {
            let at = self.tokens.at();
            names.push((self.tokens.dotted()?, at));
            if !self.tokens.eat(",") {
                return Ok(names);
            }
        }
    }

    pub fn targets_named(&mut self, names: &[(Vec<String>, usize)]) -> Result<Vec<TargetId>> {
        let targets =
            names.iter().map(|(name, at)| self.target_named(name, *at)).collect::<Result<Vec<_>>>()?;
        if let [first, _, ..] = targets[..] {
            self.code.targets[first].heads_list = true;
        }
        Ok(targets)
    }

    pub fn targets(&mut self) -> Result<Vec<TargetId>> {
        let names = self.name_list()?;
        self.targets_named(&names)
    }
}

pub fn unknown_variable(name: &[String]) -> Error {
    Error::new(SYNTAX_ERROR, format!("\"{}\" is not a known variable", name.join(".")))
}
