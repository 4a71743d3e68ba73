//! The types of a body's variables in one catalog, and what follows from them for its targets.

use crate::code::{Code, Declared, Meaning, Reference, Target, Variable, VariableId};
use crate::error::{
    DATATYPE_MISMATCH, Describe, ERROR_IN_ASSIGNMENT, Error, FEATURE_NOT_SUPPORTED, Result, SYNTAX_ERROR,
    UNDEFINED_COLUMN, UNDEFINED_TABLE,
};
use datum::record::RowType;
use datum::{SqlType, TypeId};
use planner::bind::collate::find_collation;
use planner::bind::variables::{declared_type, fields_of};
use planner::routine::{Definition, Failure, Mode};
use planner::{CatalogView, Relation};
use std::sync::Arc;

/// The type of a variable, with the fields of a row if they are known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    pub ty: SqlType,
    pub row: Option<Arc<RowType>>,
}

impl Shape {
    pub fn plain(ty: SqlType) -> Shape {
        Shape { ty, row: None }
    }

    pub fn of_row(row: Arc<RowType>) -> Shape {
        Shape { ty: row.id.plain(), row: Some(row) }
    }

    fn of(ty: SqlType, catalog: &dyn CatalogView) -> Result<Shape> {
        Ok(Shape { ty, row: ty.id.is_composite().then(|| fields_of(ty, catalog)).transpose()? })
    }
}

#[derive(PartialEq)]
pub struct Layout {
    /// Of each variable, as declared.
    pub shapes: Vec<Shape>,
    /// Of each variable, or 0.
    pub collations: Vec<u32>,
    /// Of each of `Code::targets`.
    pub targets: Vec<Meaning>,
    /// Of the result, or of one row of its set.
    pub result: Shape,
    /// The output parameters.
    pub outputs: Vec<VariableId>,
}

impl Layout {
    /// # Errors
    /// As those of parsing.
    pub fn resolve(code: &Code, catalog: &dyn CatalogView, describe: Describe) -> Result<Layout, Failure> {
        let parameters = code.definition.parameters.iter().enumerate();
        let mut layout = Layout {
            shapes: Vec::with_capacity(code.variables.len()),
            collations: Vec::with_capacity(code.variables.len()),
            targets: Vec::new(),
            result: Shape::plain(code.definition.result),
            outputs: parameters
                .filter(|(_, parameter)| parameter.mode != Mode::In)
                .map(|(id, _)| id)
                .collect(),
        };
        for variable in &code.variables {
            layout
                .add(variable, &code.definition, catalog)
                .map_err(|error| code.faulted(error, variable.line, describe))?;
        }
        layout.finish(code, catalog).map_err(|error| code.faulted(error, 1, describe))?;
        Ok(layout)
    }

    /// Whether a variable takes its shape from its value, as one of type `record` does.
    pub fn is_open(&self, variable: VariableId) -> bool {
        matches!(&self.shapes[variable], Shape { ty, row: None } if matches!(ty.id, TypeId::RECORD | TypeId::UNKNOWN))
    }

    pub fn is_row(&self, variable: VariableId) -> bool {
        self.shapes[variable].ty.id.is_row()
    }

    pub fn meaning<'r>(&self, reference: &'r Reference) -> Option<&'r Meaning> {
        reference.meanings.iter().find(|meaning| meaning.field.is_none() || self.is_row(meaning.variable))
    }

    /// A variable gets the collation of the call, unless it declares one.
    fn add(&mut self, variable: &Variable, routine: &Definition, catalog: &dyn CatalogView) -> Result<()> {
        let (shape, mut collation) = self.shape_of(&variable.ty, &variable.name, routine, catalog)?;
        if routine.collation != 0 && datum::collation::of_type(shape.ty.id).is_some() {
            collation = routine.collation;
        }
        if let Some(name) = &variable.collation {
            if datum::collation::of_type(shape.ty.id).is_none() {
                let message = format!("collations are not supported by type {}", shape.ty.id);
                return Err(Error::new(DATATYPE_MISMATCH, message).at(name.at));
            }
            collation = find_collation(catalog, name)?;
        }
        self.shapes.push(shape);
        self.collations.push(collation);
        Ok(())
    }

    /// The shape and the collation of a variable that is declared with this type.
    fn shape_of(
        &self,
        ty: &Declared,
        variable: &str,
        routine: &Definition,
        catalog: &dyn CatalogView,
    ) -> Result<(Shape, u32)> {
        Ok(match ty {
            Declared::Known(ty) => (Shape::of(*ty, catalog)?, 0),
            Declared::Named(name) => {
                let ty = declared_type(name, catalog)?;
                if matches!(ty.id.category(), 'P' | 'X') && ty.id != TypeId::RECORD {
                    let message = format!("variable \"{variable}\" has pseudo-type {ty}");
                    return Err(Error::new(FEATURE_NOT_SUPPORTED, message));
                }
                (Shape::of(ty, catalog)?, 0)
            }
            Declared::Like(reference) => self.shape_like(reference, routine, catalog)?,
            Declared::RowOf(name) => (Shape::of_row(row_named(name, catalog)?), 0),
            Declared::ArrayOf(element) => {
                let (shape, collation) = self.shape_of(element, variable, routine, catalog)?;
                let is_array = shape.ty.id.element().is_some() && !shape.ty.domain.is_domain();
                let array = if is_array { Some(shape.ty) } else { shape.ty.array() };
                let Some(array) = array.filter(|_| shape.ty.id != TypeId::RECORD) else {
                    let message = format!("variable \"{variable}\" cannot be an array of type {}", shape.ty);
                    return Err(Error::new(FEATURE_NOT_SUPPORTED, message));
                };
                (Shape::of(array, catalog)?, collation)
            }
            Declared::Operand => (Shape::plain(TypeId::UNKNOWN.plain()), 0),
        })
    }

    /// With the collation.
    fn shape_like(
        &self,
        reference: &Reference,
        routine: &Definition,
        catalog: &dyn CatalogView,
    ) -> Result<(Shape, u32)> {
        let (row, name) = match (self.meaning(reference), &reference.name[..]) {
            (Some(Meaning { variable, field: None }), _) => {
                return Ok((self.shapes[*variable].clone(), self.collations[*variable]));
            }
            (Some(Meaning { variable, field: Some(field) }), _) => {
                (self.shapes[*variable].row.clone(), field)
            }
            (None, [table @ .., column]) if !table.is_empty() => (Some(row_named(table, catalog)?), column),
            (None, name) => {
                return Err(Error::new(
                    SYNTAX_ERROR,
                    format!("invalid type name \"{}%TYPE\"", name.join(".")),
                ));
            }
        };

        let Some((at, row)) = row.and_then(|row| Some((row.position(name)?, row))) else {
            let table = reference.name[..reference.name.len() - 1].join(".");
            return Err(Error::new(
                UNDEFINED_COLUMN,
                format!("column \"{name}\" of relation \"{table}\" does not exist"),
            ));
        };
        Ok((Shape::of(row.types[at], catalog)?, routine.field_collation(&row, at)))
    }

    fn finish(&mut self, code: &Code, catalog: &dyn CatalogView) -> Result<()> {
        self.result = match code.definition.result {
            ty if ty.id == TypeId::RECORD && self.has_row_of_outputs(code) => {
                Shape::of_row(self.output_row(code))
            }
            ty => Shape::of(ty, catalog)?,
        };
        self.targets =
            code.targets.iter().map(|target| self.assigned(target, code)).collect::<Result<_>>()?;

        let is_wrong =
            |(variable, _): &&(VariableId, usize)| self.shapes[*variable].ty.id != TypeId::REFCURSOR;
        if let Some((variable, at)) = code.cursors.iter().find(is_wrong) {
            let message = format!(
                "variable \"{}\" must be of type cursor or refcursor",
                code.variables[*variable].name
            );
            return Err(Error::new(DATATYPE_MISMATCH, message).at(*at));
        }
        Ok(())
    }

    /// A function with a single output returns its value instead.
    pub fn has_row_of_outputs(&self, code: &Code) -> bool {
        self.outputs.len() > usize::from(code.definition.kind != planner::routine::Kind::Procedure)
    }

    fn output_row(&self, code: &Code) -> Arc<RowType> {
        let outputs = self.outputs.iter().map(|id| &code.definition.parameters[*id]);
        let names = outputs.clone().zip(1..).map(|(parameter, number)| match parameter.name.as_str() {
            "" => Arc::from(format!("column{number}")),
            name => Arc::from(name),
        });
        Arc::new(RowType::anonymous(names.collect(), outputs.map(|parameter| parameter.ty).collect()))
    }

    fn assigned(&self, target: &Target, code: &Code) -> Result<Meaning> {
        let Some(meaning) = self.meaning(&target.reference) else {
            let message = format!("\"{}\" is not a known variable", target.reference.name.join("."));
            return Err(Error::new(SYNTAX_ERROR, message).at(target.at));
        };
        check_assignable(&code.variables[meaning.variable]).map_err(|error| error.at(target.at))?;
        if target.heads_list && meaning.field.is_none() && self.is_row(meaning.variable) {
            let message = "record variable cannot be part of multiple-item INTO list";
            return Err(Error::new(SYNTAX_ERROR, message).at(target.at));
        }
        Ok(meaning.clone())
    }
}

pub fn check_assignable(variable: &Variable) -> Result<()> {
    if variable.is_constant {
        return Err(Error::new(
            ERROR_IN_ASSIGNMENT,
            format!("variable \"{}\" is declared CONSTANT", variable.name),
        ));
    }
    Ok(())
}

/// The columns of a table, a view or a composite type.
fn row_named(name: &[String], catalog: &dyn CatalogView) -> Result<Arc<RowType>> {
    let missing = || Error::new(UNDEFINED_TABLE, format!("relation \"{}\" does not exist", name.join(".")));
    let (own, qualifiers) = name.split_last().ok_or_else(missing)?;
    let schema = qualifiers.last().map(String::as_str);
    schema.iter().try_for_each(|schema| catalog.use_schema(schema))?;

    match catalog.relation(schema, own) {
        Some(Relation::Table(table) | Relation::View(table)) => {
            Ok(Arc::new(table.descriptor.row_type(table.id)))
        }
        Some(Relation::Virtual(table)) => {
            Ok(Arc::new(RowType { id: datum::TypeId::RECORD, ..table.row_type() }))
        }
        _ => {
            let ty = catalog.type_named(schema, own).filter(|ty| ty.is_composite()).ok_or_else(missing)?;
            Ok(fields_of(ty.plain(), catalog)?)
        }
    }
}
