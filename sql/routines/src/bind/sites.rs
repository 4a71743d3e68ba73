//! A site as a statement whose variables are parameters. That needs the types of the variables, and no catalog.

use super::layout::{Layout, Shape};
use crate::code::{Code, Meaning, Site, VariableId};
use datum::{DatumError, SqlType, TypeId};
use planner::bind::variables::give_variables;
use planner::parse::Statement;
use planner::routine::{Sql, Trigger};
use planner::variables::{Variable, Variables};
use planner::{PlanError, PlanErrorKind};
use std::sync::{Arc, OnceLock};

/// What a statement depends on beside its text and the catalog.
#[derive(Clone, Copy)]
pub struct Surroundings<'a> {
    /// Of each variable, now.
    pub shapes: &'a [Shape],
    /// Only if it has transition tables.
    pub trigger: Option<&'a Arc<Trigger>>,
}

/// Where the value of a parameter comes from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Parameter {
    Variable(VariableId),
    Field(VariableId, usize),
    /// A value of USING.
    Operand(usize),
    /// A transition table.
    Table(usize),
}

/// A statement with the types of its parameters.
pub struct Typed {
    pub sql: Arc<Sql>,
    pub parameters: Vec<Parameter>,
    /// The variables without a fixed shape that it names.
    open: Vec<(VariableId, Shape)>,
    trigger: Option<Arc<Trigger>>,
}

pub fn not_assigned(record: &str) -> PlanError {
    let message = format!("record \"{record}\" is not assigned yet");
    PlanError::from(DatumError::ObjectNotInPrerequisiteState(message))
        .with_detail("The tuple structure of a not-yet-assigned record is indeterminate.")
}

pub fn missing_field(record: &str, field: &str) -> PlanError {
    PlanErrorKind::UndefinedColumn(format!("record \"{record}\" has no field \"{field}\"")).into()
}

/// The parameters of one statement while they are collected.
#[derive(Default)]
pub(super) struct Collected {
    pub variables: Variables,
    parameters: Vec<Parameter>,
    types: Vec<Option<SqlType>>,
}

impl Collected {
    pub fn add(&mut self, name: Vec<String>, parameter: Parameter, shape: &Shape, collation: u32) {
        let fields = shape.row.clone().filter(|_| shape.ty.id == TypeId::RECORD);
        let parameter = Ok(self.position(parameter, shape.ty));
        self.variables.named.push(Variable { name, parameter, fields, collation });
    }

    fn position(&mut self, parameter: Parameter, ty: SqlType) -> usize {
        self.parameters.iter().position(|own| *own == parameter).unwrap_or_else(|| {
            self.parameters.push(parameter);
            self.types.push(Some(if ty.id == TypeId::UNKNOWN { TypeId::TEXT.plain() } else { ty }));
            self.parameters.len() - 1
        })
    }

    pub fn finish(mut self, mut statement: Statement, trigger: Option<&Arc<Trigger>>) -> Typed {
        if let Some(trigger) = trigger {
            let (text, ty) =
                (statement.text.to_lowercase(), trigger.row_type.id.array().unwrap_or(TypeId::RECORD));
            for (number, name) in trigger.tables.iter().enumerate() {
                if text.contains(&name.to_lowercase().replace('"', "\"\"")) {
                    let position = self.position(Parameter::Table(number), ty.plain());
                    self.variables.tables.push((name.clone(), position));
                }
            }
        }

        let Collected { variables, mut parameters, mut types } = self;
        if !give_variables(&mut statement, &Arc::new(variables), types.len() as u32) {
            (parameters, types) = Default::default();
        }
        let sql = Arc::new(Sql { statement: Arc::new(statement), types, kept: OnceLock::new() });
        Typed { sql, parameters, open: Vec::new(), trigger: trigger.cloned() }
    }
}

impl Typed {
    pub fn of_site(site: &Site, code: &Code, layout: &Layout, around: Surroundings<'_>) -> Typed {
        let (mut collected, mut open) = (Collected::default(), Vec::new());
        collected.variables.conflict = code.conflict;
        collected.variables.names = code.definition.names.clone();
        collected.variables.binds_strictly = code.definition.binds_strictly;

        for reference in &site.references {
            let Some(Meaning { variable, field }) = layout.meaning(reference) else { continue };
            let (name, shape) = (reference.name.clone(), &around.shapes[*variable]);
            if layout.is_open(*variable) && !open.iter().any(|(own, _)| own == variable) {
                open.push((*variable, shape.clone()));
            }
            let Some(field) = field else {
                collected.add(name, Parameter::Variable(*variable), shape, layout.collations[*variable]);
                continue;
            };

            let record = &code.variables[*variable].name;
            let row = shape.row.as_ref().ok_or_else(|| not_assigned(record));
            match row
                .and_then(|row| Ok((row, row.position(field).ok_or_else(|| missing_field(record, field))?)))
            {
                Ok((row, at)) => {
                    let (shape, collation) =
                        (Shape::plain(row.types[at]), code.definition.field_collation(row, at));
                    collected.add(name, Parameter::Field(*variable, at), &shape, collation);
                }
                Err(error) => {
                    let unusable = Variable { name, parameter: Err(error), fields: None, collation: 0 };
                    collected.variables.named.push(unusable);
                }
            }
        }
        Typed { open, ..collected.finish(site.statement.clone(), around.trigger) }
    }

    pub fn fits(&self, around: Surroundings<'_>) -> bool {
        let has_same_tables = match (&self.trigger, around.trigger) {
            (None, None) => true,
            (Some(own), Some(other)) => own.tables == other.tables && own.row_type == other.row_type,
            _ => false,
        };
        has_same_tables && self.open.iter().all(|(variable, shape)| around.shapes[*variable] == *shape)
    }

    /// The variables whose shapes it depends on.
    pub fn open_variables(&self) -> impl Iterator<Item = VariableId> {
        self.open.iter().map(|(variable, _)| *variable)
    }
}
