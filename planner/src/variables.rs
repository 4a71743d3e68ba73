//! What the names in a statement of a routine mean beside columns: its parameters and variables.
//!
//! The routine's language lists the names that occur in the statement's text and could mean a variable, each with a parameter of
//! the statement. Only the binder can tell whether such a name is a column too.

use crate::error::PlanError;
use catalog::view::ViewDefinition;
use datum::record::RowType;
use std::sync::Arc;

/// What a name means that is both a column and a variable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Conflict {
    #[default]
    Error,
    UseVariable,
    /// Always so in SQL bodies.
    UseColumn,
}

#[derive(Clone, Debug)]
pub struct Variable {
    /// As the text spells it: `x`, `block.x`, `record.field`, `$1`.
    pub name: Vec<String>,
    /// Its position among the parameters, from 0. The error is raised only if the binder asks for the name.
    pub parameter: Result<usize, PlanError>,
    /// Of a value of type `record`.
    pub fields: Option<Arc<RowType>>,
    /// The collation that it declares or has from the call, or 0.
    pub collation: u32,
}

#[derive(Clone, Debug, Default)]
pub struct Variables {
    pub named: Vec<Variable>,
    pub conflict: Conflict,
    /// The transition tables of a trigger, each with the parameter that holds its rows as an array.
    pub tables: Vec<(String, usize)>,
    /// `Definition::names`.
    pub names: Option<Arc<ViewDefinition>>,
    /// `Definition::binds_strictly`.
    pub binds_strictly: bool,
}

impl Variables {
    pub fn find(&self, name: &[String]) -> Option<&Variable> {
        self.named.iter().find(|variable| variable.name == name)
    }

    pub fn of_parameter(&self, index: usize) -> Option<&Variable> {
        self.named.iter().find(|variable| variable.parameter.as_ref().is_ok_and(|own| *own == index))
    }
}
