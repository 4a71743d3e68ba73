//! The routine that a bound call names, with the types that it has in this call.

use catalog::RoutineDescriptor;
use catalog::routine::{Mode, RoutineKind};
use datum::SqlType;
use datum::record::RowType;
use std::sync::Arc;

/// A function, a procedure or an aggregate at one version.
#[derive(Clone)]
pub struct RoutineRef {
    pub id: u32,
    pub version: u64,
    pub descriptor: Arc<RoutineDescriptor>,
}

/// A call has one argument for each input parameter, in their order and of their types: the binder has put named arguments in their
/// places, filled in defaults, and packed variadic ones into an array.
#[derive(Clone)]
pub struct Callee {
    pub routine: RoutineRef,
    /// Of each parameter, of any mode. None is polymorphic.
    pub parameter_types: Vec<SqlType>,
    /// Of its value, or of one row of its set. It is not polymorphic.
    pub result: SqlType,
    /// The fields of a result of type `record`, if output parameters or a column definition list tell them.
    pub fields: Option<Arc<RowType>>,
    /// The collation of the call's arguments, which its parameters and variables get, or 0 for that of their types.
    pub collation: u32,
    /// The call is part of an expression that ignores collations (`Binder::obeys_collations`), and so does the body.
    pub ignores_collations: bool,
}

impl Callee {
    /// A routine with the types that it declares, which may be polymorphic.
    pub fn declared(routine: RoutineRef) -> Callee {
        let types = routine.descriptor.parameters.iter().map(|parameter| parameter.sql_type()).collect();
        let result = routine.descriptor.result_type();
        Callee::with_types(routine, types, result)
    }

    pub fn with_types(routine: RoutineRef, parameter_types: Vec<SqlType>, result: SqlType) -> Callee {
        let fields = output_row(&routine.descriptor, &parameter_types).map(Arc::new);
        Callee { routine, parameter_types, result, fields, collation: 0, ignores_collations: false }
    }

    /// Whether two calls of one routine bind its body alike.
    pub fn binds_like(&self, other: &Callee) -> bool {
        self.parameter_types == other.parameter_types
            && (self.collation, self.ignores_collations) == (other.collation, other.ignores_collations)
    }

    pub fn descriptor(&self) -> &RoutineDescriptor {
        &self.routine.descriptor
    }

    /// The types of a call's arguments.
    pub fn input_types(&self) -> impl Iterator<Item = SqlType> {
        let modes = self.descriptor().parameters.iter().map(|parameter| parameter.mode());
        modes.zip(&self.parameter_types).filter(|(mode, _)| Mode::is_input(*mode)).map(|(_, ty)| *ty)
    }
}

/// The row that output parameters make. A function with a single one returns its value instead.
fn output_row(routine: &RoutineDescriptor, types: &[SqlType]) -> Option<RowType> {
    let (mut names, mut fields) = (Vec::<Arc<str>>::new(), Vec::new());
    for (parameter, ty) in routine.parameters.iter().zip(types).filter(|(own, _)| own.mode().is_output()) {
        fields.push(*ty);
        names.push(match parameter.name.as_str() {
            "" => format!("column{}", fields.len()).into(),
            name => name.into(),
        });
    }

    let least = if routine.kind() == RoutineKind::Procedure { 1 } else { 2 };
    (fields.len() >= least).then(|| RowType::anonymous(names.into(), fields))
}
