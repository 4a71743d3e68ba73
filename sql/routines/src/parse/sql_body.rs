//! A body in SQL: its statements run in order, and the last gives the result.

use super::names::ScopeKind;
use super::parser::Parser;
use crate::code::{Declared, Op, Place, Purpose, Shown, Source, Variable};
use crate::error::Result;
use datum::TypeId;
use planner::routine::Mode;
use planner::variables::Conflict;

impl Parser<'_> {
    pub fn sql_body(&mut self) -> Result<()> {
        let definition = self.code.definition.clone();
        self.code.conflict = Conflict::UseColumn;

        // Only inputs have names and numbers.
        self.scopes.open(Some(definition.name), ScopeKind::Names);
        let mut inputs = 0;
        for (id, parameter) in definition.parameters.iter().enumerate() {
            self.code.variables.push(Variable::new(&parameter.name, Declared::Known(parameter.ty)));
            if parameter.mode != Mode::Out {
                inputs += 1;
                self.scopes.add(&format!("${inputs}"), id);
                self.scopes.add(&parameter.name, id);
            }
        }
        self.emit_at(Place { line: 0, what: "during startup" }, Op::Begin);

        let statements = planner::parse(&definition.body)?;
        let (count, has_result) = (statements.len(), definition.result.id != TypeId::VOID);
        for (statement, number) in statements.into_iter().zip(1..) {
            self.place = Place { line: number, what: "" };
            let site =
                self.add_site(statement, Shown { text: definition.body.clone(), label: None, shift: 0 })?;
            let purpose = match number as usize == count && has_result {
                false => Purpose::Discard,
                true if definition.returns_set => Purpose::AllRows,
                true => Purpose::FirstRow,
            };
            self.emit(Op::Run(Source::Site(site), purpose));
        }

        self.place = Place { line: 0, what: "during startup" };
        if has_result {
            self.emit(Op::ReturnRows);
        } else if !definition.returns_set {
            self.emit(Op::Push(None));
        }
        self.emit(Op::Return);
        Ok(())
    }
}
