//! The text of EXECUTE as statements. It sees no variables, only the values of USING and the transition tables.

use super::layout::Shape;
use super::sites::{Collected, Parameter, Surroundings, Typed};
use crate::error::Result;
use planner::routine::{Definition, Trigger};
use std::sync::Arc;

pub struct Script {
    pub text: Arc<str>,
    /// Of the values of USING.
    shapes: Vec<Shape>,
    pub statements: Vec<Typed>,
}

impl Script {
    /// # Errors
    /// Those of parsing.
    pub fn parse(
        text: Arc<str>,
        shapes: Vec<Shape>,
        trigger: Option<&Arc<Trigger>>,
        routine: &Definition,
    ) -> Result<Script> {
        let typed = |statement| {
            let mut collected = Collected::default();
            collected.variables.binds_strictly = routine.binds_strictly;
            for (at, shape) in shapes.iter().enumerate() {
                collected.add(vec![format!("${}", at + 1)], Parameter::Operand(at), shape, 0);
            }
            collected.finish(statement, trigger)
        };
        let statements = planner::parse(&text)?.into_iter().map(typed).collect();
        Ok(Script { text, shapes, statements })
    }

    pub fn fits(&self, text: &str, shapes: &[Shape], trigger: Option<&Arc<Trigger>>) -> bool {
        let around = Surroundings { shapes: &[], trigger };
        *self.text == *text && self.shapes == shapes && self.statements.iter().all(|typed| typed.fits(around))
    }
}
