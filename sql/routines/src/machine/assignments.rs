//! Assignments to variables, to their fields and elements, and of rows to lists of them.
//!
//! An element is set or appended in place, so a loop that fills an array takes linear time.

use super::runner::Runner;
use super::state::{Flow, Stop, Value, fail};
use super::values::{fields_of, row_type_of};
use crate::bind::{Evaluation, PartAssignment, Shape, missing_field, not_assigned};
use crate::code::{Meaning, SiteId, TargetId, TriggerValue, VariableId};
use crate::error::{DATATYPE_MISMATCH, Error, FEATURE_NOT_SUPPORTED, NULL_VALUE_NOT_ALLOWED};
use crate::parse::Strictness;
use datum::record::RowType;
use datum::value::Extent;
use datum::{Array, Datum, DatumError, Record, SqlType, TypeId, budget};
use planner::Scalar;
use planner::bind::variables::Selector;
use planner::routine::{Firing, Kind, Level, Mode, Report};
use std::sync::Arc;

/// `array_append`, and the `||` that it stands behind.
const APPEND_FUNCTION: u32 = 378;
const APPEND_OPERATOR: u32 = 349;

/// The element, if an expression appends one to this variable.
fn appended(scalar: &Scalar, variable: VariableId) -> Option<&Scalar> {
    let args = match scalar {
        Scalar::Call { function, args, .. } if function.oid == APPEND_FUNCTION => args,
        Scalar::Operator { operator, args, .. } if operator.oid == APPEND_OPERATOR => args,
        _ => return None,
    };
    match &args[..] {
        [Scalar::Slot { index, .. }, element] if *index == variable => Some(element),
        _ => None,
    }
}

/// Measuring the whole array would take as long as copying it. So that is done only if it would be too large with all its elements
/// as large as this one.
fn set_in_place(array: &mut Arc<Array>, subscripts: &[i32], element: Datum) -> Result<(), DatumError> {
    let own = element.extent();
    if budget::limit_value(own.repeated(array.values.len() + 1).encoded_bytes()).is_err() {
        budget::limit_value(Extent::of(&array.values).plus(own).encoded_bytes())?;
    }
    budget::spend(own.payload_bytes)?;
    Arc::make_mut(array).set(subscripts, element)
}

fn of_trigger(value: TriggerValue, firing: &Firing) -> Datum {
    let trigger = &firing.trigger;
    match value {
        TriggerValue::New => firing.new.clone(),
        TriggerValue::Old => firing.old.clone(),
        TriggerValue::Name => Datum::Text(trigger.name.clone()),
        TriggerValue::When => Datum::text(trigger.when),
        TriggerValue::Level => Datum::text(trigger.level),
        TriggerValue::Operation => Datum::text(trigger.operation),
        TriggerValue::TableId => Datum::Oid(trigger.table_id),
        TriggerValue::TableName => Datum::Text(trigger.table_name.clone()),
        TriggerValue::TableSchema => Datum::Text(trigger.table_schema.clone()),
        TriggerValue::ArgumentCount => Datum::Int4(trigger.arguments.len() as i32),
        TriggerValue::Arguments if trigger.arguments.is_empty() => Datum::Null,
        TriggerValue::Arguments => {
            Array::starting_at(TypeId::TEXT, 0, trigger.arguments.iter().map(Datum::text).collect()).into()
        }
    }
}

impl Runner<'_> {
    /// The host has given the arguments their types.
    pub fn begin(&mut self) -> Flow {
        let (code, call) = (self.code, self.call);
        self.state.values = vec![Datum::Null; code.variables.len()];
        self.state.shapes = self.layout.shapes.clone();
        self.set_found(false);

        let inputs = code
            .definition
            .parameters
            .iter()
            .enumerate()
            .filter(|(_, parameter)| parameter.mode != Mode::Out);
        for ((variable, parameter), datum) in inputs.zip(&call.arguments) {
            self.set(variable, Value { datum: datum.clone(), ty: parameter.ty })?;
        }

        if code.definition.kind != Kind::Trigger {
            return Ok(());
        }
        let Some(firing) = &call.trigger else {
            return fail(FEATURE_NOT_SUPPORTED, "trigger functions can only be called as triggers");
        };
        for (id, variable) in code.variables.iter().enumerate().filter(|(_, variable)| variable.is_named) {
            let Some(value) = variable.of_trigger else { continue };
            self.state.values[id] = of_trigger(value, firing);
            if matches!(value, TriggerValue::New | TriggerValue::Old) {
                self.state.shapes[id] = Shape::of_row(firing.trigger.row_type.clone());
            }
        }
        Ok(())
    }

    pub fn set(&mut self, variable: VariableId, value: Value) -> Flow {
        let (own, declared) = (&self.code.variables[variable], &self.layout.shapes[variable]);
        if own.is_not_null && value.datum.is_null() {
            let message =
                format!("null value cannot be assigned to variable \"{}\" declared NOT NULL", own.name);
            return fail(NULL_VALUE_NOT_ALLOWED, message);
        }

        self.state.values[variable] = match (declared.ty.id, &declared.row) {
            (TypeId::UNKNOWN, _) => {
                self.state.shapes[variable] = Shape::plain(value.ty);
                value.datum
            }
            (TypeId::RECORD, fixed) => match (self.convert(value, declared.ty)?, fixed) {
                (Datum::Record(record), Some(row_type)) => self.row_of(row_type, &fields_of(&record))?,
                (Datum::Record(record), None) => self.adopt(variable, record),
                (null, _) => {
                    self.state.shapes[variable] = declared.clone();
                    null
                }
            },
            _ => self.convert(value, declared.ty)?,
        };
        Ok(())
    }

    /// Gives a variable of type `record` the shape of a value, and returns the value with its row type.
    fn adopt(&mut self, variable: VariableId, record: Record) -> Datum {
        let row_type = row_type_of(&record);
        self.state.shapes[variable] = Shape::of_row(row_type.clone());
        Datum::Record(if record.row_type().is_some() {
            record
        } else {
            Record::typed(row_type, record.to_vec())
        })
    }

    /// The row type of a variable, and the position of a field in it.
    fn field(&self, variable: VariableId, field: &str) -> Flow<(Arc<RowType>, usize)> {
        let record = &self.code.variables[variable].name;
        let row_type = self.state.shapes[variable].row.clone().ok_or_else(|| not_assigned(record))?;
        let position = row_type.position(field).ok_or_else(|| missing_field(record, field))?;
        Ok((row_type, position))
    }

    pub fn load(&self, target: &Meaning) -> Flow<Value> {
        let (datum, ty) = (&self.state.values[target.variable], self.state.shapes[target.variable].ty);
        let Some(field) = &target.field else { return Ok(Value { datum: datum.clone(), ty }) };
        let (row_type, at) = self.field(target.variable, field)?;
        let datum = if let Datum::Record(record) = datum { record.get(at).cloned() } else { None };
        Ok(Value { datum: datum.unwrap_or(Datum::Null), ty: row_type.types[at] })
    }

    pub fn store(&mut self, target: &Meaning, value: Value) -> Flow {
        let Some(field) = &target.field else { return self.set(target.variable, value) };
        let (row_type, at) = self.field(target.variable, field)?;
        let mut fields = match &self.state.values[target.variable] {
            Datum::Record(record) => record.to_vec(),
            _ => Vec::new(),
        };
        fields.resize(row_type.types.len(), Datum::Null);
        fields[at] = self.convert(value, row_type.types[at])?;

        // A domain over the row checks it anew.
        let ty = self.state.shapes[target.variable].ty;
        let row = Value { datum: Datum::Record(Record::typed(row_type, fields)).bounded()?, ty: ty.base() };
        self.state.values[target.variable] = self.convert(row, ty)?;
        Ok(())
    }

    pub fn assign(&mut self, target: TargetId, site: SiteId) -> Flow {
        let (target, bound) = (&self.layout.targets[target], self.bound(site)?);
        if let Evaluation::Simple { values, .. } = &bound.evaluation
            && let [scalar] = &values[..]
            && let Some(element) = appended(scalar, target.variable)
            && self.changes_in_place(target)
        {
            let element = self.value_of(element, site)?;
            if let Datum::Array(array) = &mut self.state.values[target.variable] {
                let end = i64::from(array.lower_bound) + array.values.len() as i64;
                let end = i32::try_from(end).map_err(|_| DatumError::out_of_range("integer"))?;
                set_in_place(array, &[end], element)?;
            }
            return Ok(());
        }

        if let Some(field) = &target.field
            && let Err(Stop::Error(error)) = self.field(target.variable, field)
        {
            return Err(self.located(error, &self.code.sites[site].shown));
        }
        let value = self.evaluate_bound(site, &bound)?;
        self.store(target, value)
    }

    /// Whether a target is a variable that holds a plain array of one dimension, which no rule has to check after a change.
    fn changes_in_place(&self, target: &Meaning) -> bool {
        let ty = self.layout.shapes[target.variable].ty;
        let is_plain = ty.domain.0 == 0 && ty.typmod < 0 && ty.element().and_then(SqlType::array) == Some(ty);
        target.field.is_none()
            && is_plain
            && matches!(&self.state.values[target.variable], Datum::Array(array) if array.dimension_count() == 1)
    }

    /// Pops the subscripts and the value.
    pub fn store_part(&mut self, target: TargetId, selectors: &[Selector]) -> Flow {
        let target = &self.layout.targets[target];
        let count = |selector: &Selector| match selector {
            Selector::Field(_) => 0,
            Selector::Subscript => 1,
            Selector::Slice { has_lower, has_upper } => usize::from(*has_lower) + usize::from(*has_upper),
        };
        let count = 1 + selectors.iter().map(count).sum::<usize>();
        if !self.store_element(target, selectors)? {
            let changed = self.with_part(target, selectors, self.operands(count))?;
            self.store(target, changed)?;
        }
        self.drop_operands(count);
        Ok(())
    }

    /// Says whether it could do so in place.
    fn store_element(&mut self, target: &Meaning, selectors: &[Selector]) -> Flow<bool> {
        let (shape, is_element) =
            (&self.layout.shapes[target.variable], selectors.iter().all(|own| *own == Selector::Subscript));
        let Some(element) = shape.ty.element().filter(|_| is_element && shape.ty.domain.0 == 0) else {
            return Ok(false);
        };
        let is_array = element.array().is_some_and(|array| array.id == shape.ty.id);
        if !is_array || target.field.is_some() || self.state.values[target.variable].is_null() {
            return Ok(false);
        }

        let mut subscripts = Vec::with_capacity(selectors.len());
        for subscript in &self.operands(selectors.len() + 1)[..selectors.len()] {
            let Some(subscript) = self.integer_of(subscript)? else {
                return fail(NULL_VALUE_NOT_ALLOWED, "array subscript in assignment must not be null");
            };
            subscripts.push(subscript as i32);
        }
        let new = self.convert(self.top(), element)?;
        if let Datum::Array(array) = &mut self.state.values[target.variable] {
            set_in_place(array, &subscripts, new)?;
        }
        Ok(true)
    }

    /// The value of a target with a part replaced. `operands`: the subscripts, then the new value.
    fn with_part(&self, target: &Meaning, selectors: &[Selector], operands: &[Value]) -> Flow<Value> {
        let (whole, (new, subscripts)) =
            (self.load(target)?, operands.split_last().expect("it has the value"));
        let name = target.field.as_ref().unwrap_or(&self.code.variables[target.variable].name);
        let types: Vec<SqlType> = subscripts.iter().map(|subscript| subscript.ty).collect();
        let fits = |own: &PartAssignment| {
            own.whole == whole.ty && own.selectors == selectors && own.subscripts == types
        };
        let bind =
            || self.answered(PartAssignment::new((name, whole.ty), selectors, &types, self.host.catalog));
        let assignment = self.bindings.parts.find_or_add(fits, bind)?;

        let mut params = vec![whole.datum];
        params.extend(subscripts.iter().map(|subscript| subscript.datum.clone()));
        params.push(self.convert(new.clone(), assignment.wanted)?);
        let datum = planner::eval(&assignment.changed, &[], &params, &[], self.host.eval)?;
        Ok(Value { datum, ty: assignment.changed.ty() })
    }

    /// Assigns a row of a query to one variable of a row type, or to a list of targets. No row counts as one of NULLs.
    pub fn store_row(&mut self, targets: &[TargetId], columns: &Arc<RowType>, row: Option<&[Datum]>) -> Flow {
        let layout = self.layout;
        let whole = match *targets {
            [only] => Some(&layout.targets[only])
                .filter(|target| target.field.is_none() && layout.is_row(target.variable)),
            _ => None,
        };
        if let Some(target) = whole.filter(|target| layout.is_open(target.variable)) {
            let row = row.map_or_else(|| vec![Datum::Null; columns.types.len()], <[_]>::to_vec);
            self.state.values[target.variable] =
                self.adopt(target.variable, Record::typed(columns.clone(), row));
            return Ok(());
        }

        let values = row.unwrap_or_default().iter().zip(&columns.types);
        let values: Vec<Value> = values.map(|(datum, ty)| Value { datum: datum.clone(), ty: *ty }).collect();
        if let Some(target) = whole
            && let Some(row_type) = &layout.shapes[target.variable].row
        {
            if row.is_none() {
                // Nothing is assigned to the fields, so their domains do not check these NULLs.
                let nulls = Record::typed(row_type.clone(), vec![Datum::Null; row_type.types.len()]);
                self.state.values[target.variable] = Datum::Record(nulls);
                return Ok(());
            }
            self.check_counts(columns.types.len(), row_type.types.len())?;
            return self.set(target.variable, Value::new(self.row_of(row_type, &values)?, row_type.id));
        }
        self.check_counts(columns.types.len(), targets.len())?;
        self.store_list(targets, &values)
    }

    pub fn store_list(&mut self, targets: &[TargetId], values: &[Value]) -> Flow {
        let layout = self.layout;
        for (at, target) in targets.iter().enumerate() {
            self.store(&layout.targets[*target], values.get(at).cloned().unwrap_or(Value::NULL))?;
        }
        Ok(())
    }

    fn check_counts(&mut self, values: usize, targets: usize) -> Flow {
        if values == targets {
            return Ok(());
        }
        let report = Report {
            code: DATATYPE_MISMATCH,
            message: "number of source and target fields in assignment does not match".to_owned(),
            hint: Some("Make sure the query returns the exact list of columns.".to_owned()),
            ..Report::default()
        };
        let detail = |setting| Some(format!("strict_multi_assignment check of {setting} is active."));
        match self.strictness("strict_multi_assignment") {
            Strictness::Off => {}
            Strictness::Warn => {
                self.notice(Report { level: Level::Warning, detail: detail("extra_warnings"), ..report })
            }
            Strictness::Refuse => {
                return Err(Stop::Error(Error::from(report).with_detail(detail("extra_errors"))));
            }
        }
        Ok(())
    }

    pub fn strictness(&self, check: &str) -> Strictness {
        Strictness::of(check, &|name| self.setting(name))
    }
}
