//! Collations in the binder: which one an expression has, by the rules of chapter 24.2 of PostgreSQL's manual.
//!
//! Nothing behind the binder knows of collations. What compares text under one compares sort keys instead, so rules and
//! executors go by bytes as ever. A statement that meets no collation but the order of bytes is left as it is.
//!
//! ```text
//! names        what the name of a collation means
//! operations   operators and functions
//! groups       aggregates, windows, GROUP BY and DISTINCT
//! sets         set operations and recursion
//! citext       the type whose operations compare in lower case
//! index        the keys of indexes
//! ```

mod names;
mod operations;
mod groups;
mod sets;
pub(super) mod citext;
pub mod index;

pub use names::{column_collations, find_collation};

use super::Binder;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::plan::{Column, SortKey};
use crate::scalar::Scalar;
use datum::collation::functions::{COLLATE, SORT_KEY};
use datum::collation::{self, Collation, DEFAULT, Order, predefined};
use datum::{Datum, Function, SqlType, TypeId};
use std::collections::{HashMap, HashSet};

/// The collation of an expression, and how it came by it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Derived {
    /// Its type has no collations.
    None,
    Implicit(u32),
    /// Two implicit ones met. That is an error only where a collation is needed.
    Conflict(u32, u32),
    Explicit(u32),
}

/// What a collation is needed for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Compare,
    Equate,
    Sort,
    Group,
}

/// What the binder knows about the collations of a statement.
#[derive(Default)]
pub(super) struct Collations {
    /// Unset while all text has had the collation of its type, and that goes by bytes.
    is_used: bool,
    /// By the identity of a column or placeholder. Those that are absent have the collation of their type.
    columns: HashMap<usize, Derived>,
    /// The output columns that have a COLLATE clause, which only a set operation still sees.
    explicit: HashSet<usize>,
    /// The fields of the columns that hold rows.
    fields: HashMap<usize, Vec<Scalar>>,
}

impl Collations {
    pub fn new(view: &dyn crate::view::CatalogView) -> Collations {
        Collations { is_used: view.has_own_collation(), ..Collations::default() }
    }

    /// Notes the collation that a table's column declares; 0: none.
    pub fn declare(&mut self, id: usize, collation_id: u32) {
        if collation_id != 0 {
            self.is_used = true;
            self.columns.insert(id, Derived::Implicit(collation_id));
        }
    }

    /// Notes that a variable declares a collation.
    pub fn declare_for_variable(&mut self) {
        self.is_used = true;
    }

    /// Notes that the columns of a catalog table sort by bytes, whatever the database does.
    pub fn declare_bytes(&mut self, columns: &[Column]) {
        if self.is_used {
            self.columns.extend(columns.iter().map(|column| (column.id, Derived::Implicit(collation::C))));
        }
    }

    /// Notes that columns show the values of others.
    pub fn copy(&mut self, from: &[Column], to: &[Column]) {
        for (from, to) in from.iter().zip(to) {
            let (derived, fields) = (self.columns.get(&from.id).copied(), self.fields.get(&from.id).cloned());
            self.columns.extend(derived.map(|derived| (to.id, derived)));
            self.fields.extend(fields.map(|fields| (to.id, fields)));
        }
    }
}

/// In the place of a COLLATE clause's OID, it makes the clause inside of it implicit.
const IMPLICIT: u32 = 0;

pub(super) fn call(function: &'static Function, args: Vec<Scalar>, ty: impl Into<SqlType>) -> Scalar {
    Scalar::Call { function, args, spread: false, ty: ty.into() }
}

/// The arguments, if the expression is a call of this function.
pub(crate) fn arguments_of<'s>(function: &Function, expr: &'s Scalar) -> Option<&'s [Scalar]> {
    match expr {
        Scalar::Call { function: called, args, .. } if std::ptr::eq(*called, function) => Some(args),
        _ => None,
    }
}

fn constant(order: &Order) -> Scalar {
    Scalar::constant(Datum::Text(order.0.clone()), TypeId::TEXT)
}

pub(crate) fn sort_key(value: Scalar, order: &Order) -> Scalar {
    let ty = if value.ty().id.element().is_some() { TypeId::BYTEA_ARRAY } else { TypeId::BYTEA };
    call(&SORT_KEY, vec![value, constant(order)], ty)
}

/// The value whose sort key an expression is, and the order.
pub(crate) fn keyed_value(expr: &Scalar) -> Option<(&Scalar, Order)> {
    match arguments_of(&SORT_KEY, expr)? {
        [value, Scalar::Const { value: Datum::Text(order), .. }] => Some((value, Order(order.clone()))),
        _ => None,
    }
}

pub(super) fn with_collate(value: Scalar, oid: u32) -> Scalar {
    let ty = value.ty();
    call(&COLLATE, vec![value, Scalar::constant(Datum::Oid(oid), TypeId::OID)], ty)
}

/// Gives a value the collation that a column declares (0: that of its type), as weakly as a column has it.
pub(super) fn with_implicit_collation(value: Scalar, oid: u32) -> Scalar {
    match collation::of_type(value.ty().id) {
        Some(of_type) => with_collate(with_collate(value, if oid == 0 { of_type } else { oid }), IMPLICIT),
        None => value,
    }
}

/// The operand of a COLLATE clause, and its collation.
pub(crate) fn collate_clause(expr: &Scalar) -> Option<(&Scalar, u32)> {
    match arguments_of(&COLLATE, expr)? {
        [value, Scalar::Const { value: Datum::Oid(oid), .. }] => Some((value, *oid)),
        _ => None,
    }
}

/// `result`, or NULL if `value` is. A row of NULLs is not NULL here.
fn unless_null(value: Scalar, result: Scalar) -> Scalar {
    let is_row = value.ty().id.is_row();
    let arg =
        Box::new(if is_row { call(&collation::functions::PACK, vec![value], TypeId::BYTEA) } else { value });
    let whens = vec![(Scalar::IsNull { arg, negated: false }, Scalar::null(result.ty()))];
    Scalar::Case { whens, ty: result.ty(), otherwise: Box::new(result) }
}

fn shown(oid: u32) -> String {
    predefined::by_oid(oid).map_or_else(|| collation::written(oid), |own| own.name.clone())
}

fn merge(a: Derived, b: Derived, at: usize) -> Result<Derived> {
    use Derived::{Conflict, Explicit, Implicit};
    Ok(match (a, b) {
        (Explicit(x), Explicit(y)) if x != y => {
            let text = format!(
                "collation mismatch between explicit collations \"{}\" and \"{}\"",
                shown(x),
                shown(y)
            );
            return super::error(PlanErrorKind::CollationMismatch(text), at);
        }
        (Explicit(_), _) | (_, Derived::None) => a,
        (_, Explicit(_)) | (Derived::None, _) => b,
        (Conflict(..), _) | (_, Implicit(DEFAULT)) => a,
        (_, Conflict(..)) | (Implicit(DEFAULT), _) => b,
        (Implicit(x), Implicit(y)) if x != y => Conflict(x, y),
        _ => a,
    })
}

fn implicit_mismatch(a: u32, b: u32, at: usize) -> PlanError {
    let text =
        format!("collation mismatch between implicit collations \"{}\" and \"{}\"", shown(a), shown(b));
    PlanError::new(PlanErrorKind::CollationMismatch(text))
        .with_hint("You can choose the collation by applying the COLLATE clause to one or both expressions.")
        .at(at)
}

/// 42P22. `what`: for which no collation could be derived.
pub(super) fn indeterminate(what: &str) -> PlanError {
    PlanError::new(PlanErrorKind::IndeterminateCollation(what.to_owned()))
        .with_hint("Use the COLLATE clause to set the collation explicitly.")
}

impl Binder<'_> {
    /// # Errors
    /// `CollationMismatch`.
    pub(super) fn derive(&self, value: &Scalar, at: usize) -> Result<Derived> {
        if let Some((operand, oid)) = collate_clause(value) {
            return Ok(match collate_clause(operand) {
                Some((_, declared)) if oid == IMPLICIT => Derived::Implicit(declared),
                _ => Derived::Explicit(oid),
            });
        }
        let Some(of_type) = collation::of_type(value.ty().id) else { return Ok(Derived::None) };

        if let Some(oid) = self.collation_of_attribute(value) {
            return Ok(Derived::Implicit(oid));
        }

        if let Scalar::Param { index, .. } = value
            && let Some(variable) = self.variable_of(*index).filter(|variable| variable.collation != 0)
        {
            return Ok(Derived::Implicit(variable.collation));
        }

        // What is cast to a domain loses its own collation.
        let takes_domain = matches!(
            value,
            Scalar::Const { .. }
                | Scalar::Param { .. }
                | Scalar::Checked { .. }
                | Scalar::Relabel { .. }
                | Scalar::Field { .. }
        );
        if takes_domain && let Some(oid) = self.collation_of_domain(value.ty()) {
            return Ok(Derived::Implicit(oid));
        }

        let noted = |id: usize| self.collations.columns.get(&id).copied().unwrap_or(Derived::None);
        let derived = match (arguments_of(&collation::functions::UNPACK, value).and_then(<[_]>::first), value)
        {
            (Some(Scalar::Column { index, .. } | Scalar::Placeholder { index, .. }), _)
            | (None, Scalar::Column { index, .. } | Scalar::Placeholder { index, .. }) => noted(*index),
            (_, Scalar::Subquery(query)) => {
                query.rel.columns.first().map_or(Derived::None, |column| noted(column.id))
            }
            (_, Scalar::Let { body, .. }) => self.derive(body, at)?,
            (_, Scalar::Field { arg, index, .. }) => {
                match self.fields_of(arg).and_then(|fields| fields.get(*index)) {
                    Some(field) => self.derive(field, at)?,
                    None => Derived::None,
                }
            }
            _ => self.derive_common(value.children(), at)?,
        };
        if derived != Derived::None {
            return Ok(derived);
        }
        Ok(Derived::Implicit(self.collation_of_domain(value.ty()).unwrap_or(of_type)))
    }

    pub(super) fn derive_common<'s>(
        &self,
        values: impl IntoIterator<Item = &'s Scalar>,
        at: usize,
    ) -> Result<Derived> {
        values.into_iter().try_fold(Derived::None, |all, value| merge(all, self.derive(value, at)?, at))
    }

    /// Whether collations reach the bodies of functions, and `"C"` maps the case of ASCII letters only.
    ///
    /// Releases before 0.11 did neither (`catalog::strict`). A statement follows the older indexes of its tables, so that it can use
    /// them and agrees with their uniqueness.
    pub(super) fn obeys_collations(&self) -> bool {
        if self.is_stored {
            return self.lowering.is_strict;
        }
        !self.lowering.has_ignoring_index && self.view.enclosing().is_none_or(|own| !own.ignores_collations)
    }

    /// `Callee::collation` for these arguments.
    pub(super) fn collation_of_call(&self, args: &[Scalar]) -> Result<u32> {
        if !self.collations.is_used || !self.obeys_collations() {
            return Ok(0);
        }
        Ok(match self.derive_common(args, 0)? {
            Derived::Implicit(oid) | Derived::Explicit(oid) if oid != DEFAULT => oid,
            _ => 0,
        })
    }

    /// What stands for the value of a `Let`, with that value's collation.
    pub(super) fn operand_for(&self, value: &Scalar) -> Scalar {
        let operand = Scalar::Operand { ty: value.ty() };
        match self.derive(value, 0) {
            Ok(Derived::Implicit(oid) | Derived::Explicit(oid))
                if self.collations.is_used && oid != DEFAULT =>
            {
                with_collate(operand, oid)
            }
            _ => operand,
        }
    }

    /// Refuses values whose COLLATE clauses differ.
    pub(super) fn check_collations(&self, values: &[Scalar], at: usize) -> Result<()> {
        if self.collations.is_used { self.derive_common(values, at).map(drop) } else { Ok(()) }
    }

    fn fields_of<'s>(&'s self, row: &'s Scalar) -> Option<&'s [Scalar]> {
        match row {
            Scalar::Row(fields) | Scalar::WholeRow { fields, .. } => Some(fields),
            Scalar::Column { index, .. } => self.collations.fields.get(index).map(Vec::as_slice),
            Scalar::Subquery(query) => {
                self.collations.fields.get(&query.rel.columns.first()?.id).map(Vec::as_slice)
            }
            _ => None,
        }
    }

    /// Notes the collation of what a function makes of these values.
    pub(super) fn note_result<'s>(&mut self, id: usize, values: impl IntoIterator<Item = &'s Scalar>) {
        if self.collations.is_used {
            // Differing COLLATE clauses were refused when the values were bound.
            let derived = self.derive_common(values, 0).unwrap_or(Derived::None);
            self.collations.columns.insert(id, derived);
        }
    }

    /// As `note_result`, for a column. Its readers see no COLLATE clause.
    pub(super) fn note_column<'s>(
        &mut self,
        id: usize,
        values: impl IntoIterator<Item = &'s Scalar> + Clone,
    ) {
        if let Some(fields) = values.clone().into_iter().next().and_then(|row| self.fields_of(row)) {
            let fields = fields.to_vec();
            self.collations.fields.insert(id, fields);
        }

        self.note_record(id, values.clone());
        self.note_result(id, values);
        self.collations.explicit.remove(&id);
        if let Some(derived) = self.collations.columns.get_mut(&id)
            && let Derived::Explicit(oid) = *derived
        {
            *derived = Derived::Implicit(oid);
            self.collations.explicit.insert(id);
        }
    }

    /// The collation that an operation on these values uses. `what`: what an error calls the operation.
    fn collation_for<'s>(
        &self,
        values: impl IntoIterator<Item = &'s Scalar>,
        what: &str,
        at: usize,
    ) -> Result<Collation> {
        match self.derive_common(values, at)? {
            Derived::Conflict(..) => {
                Err(indeterminate(&format!("could not determine which collation to use for {what}")))
            }
            Derived::Implicit(oid) | Derived::Explicit(oid) => self.collation(oid),
            Derived::None => self.collation(DEFAULT),
        }
    }

    fn collation(&self, oid: u32) -> Result<Collation> {
        let missing = || PlanErrorKind::UndefinedObject(format!("collation with OID {oid} does not exist"));
        self.view.collation(oid).ok_or_else(|| missing().into())
    }

    fn order_under(&self, collation: &Collation, ty: TypeId) -> Option<Order> {
        Order::new(collation, ty).map(|order| order.in_database(self.view.collation(DEFAULT).as_ref()))
    }

    /// Whether values of a type may have to be compared by their sort keys.
    fn may_have_keys(&self, ty: TypeId) -> bool {
        ty.is_of_citext()
            || self.collations.is_used && collation::of_type(ty).is_some()
            || self.ignores_weights(ty)
    }

    /// Whether the values are of `tsquery`, and compare without their weights and prefixes. Release 0.10 compared those too.
    fn ignores_weights(&self, ty: TypeId) -> bool {
        matches!(ty, TypeId::TSQUERY | TypeId::TSQUERY_ARRAY)
            && !self.binds_leniently()
            && (self.is_stored || self.view.cluster_version().allows(catalog::Feature::StrictExpressions))
    }

    /// The order under which values meet, the first of which gives the type; `None`: their own will do.
    fn order_of(&self, values: &[&Scalar], purpose: Purpose, at: usize) -> Result<Option<Order>> {
        values.iter().try_for_each(|value| self.refuse_keyed_rows(value.ty().id, purpose, at))?;
        let has_keys = |value: &Scalar| {
            self.may_have_keys(value.ty().id)
                || self
                    .collation_of_domain(value.ty())
                    .or_else(|| self.collation_of_attribute(value))
                    .is_some()
        };
        let Some(ty) = values.first().filter(|first| has_keys(first)).map(|first| first.ty().id) else {
            return Ok(None);
        };
        if self.ignores_weights(ty) {
            return Ok(Some(Order::of_queries()));
        }
        if matches!(purpose, Purpose::Sort | Purpose::Group)
            && let Derived::Conflict(a, b) = self.derive_common(values.iter().copied(), at)?
        {
            return Err(implicit_mismatch(a, b, at));
        }

        let order =
            self.order_under(&self.collation_for(values.iter().copied(), "string comparison", at)?, ty);
        Ok(order.filter(|order| matches!(purpose, Purpose::Compare | Purpose::Sort) || !order.is_exact()))
    }

    /// Whether the text at hand was stored by a release that compared some rows by their bytes. It must keep working.
    fn binds_kept_text(&self) -> bool {
        (self.binds_stored_text() || self.views.is_inside()) && self.binds_leniently()
            || self.view.binds_copies() && !self.obeys_collations()
    }

    /// Refuses rows, or arrays of them, that would be compared by bytes although their fields have sort keys.
    fn refuse_keyed_rows(&self, ty: TypeId, purpose: Purpose, at: usize) -> Result<()> {
        let row = ty.innermost();
        if !row.is_composite() || self.binds_kept_text() || !self.has_keyed_attribute(row, purpose, at)? {
            return Ok(());
        }
        let refusal =
            PlanError::not_supported(format!("this comparison of type {ty}, which has collated fields,"));
        Err(refusal
            .with_hint("Compare single rows with an operator or ORDER BY, or compare their fields.")
            .at(at))
    }

    /// Whether a row has a field without an order, as far as its fields are known.
    fn is_incomparable_row(&self, row: &Scalar) -> bool {
        let is_incomparable =
            |field: &SqlType| !field.id.has_order() || self.has_incomparable_field(field.id);
        self.row_type(row).is_some_and(|own| own.types.iter().any(is_incomparable))
    }

    /// Whether a field of a composite type, at any level, has no order, as `json` has none.
    fn has_incomparable_field(&self, ty: TypeId) -> bool {
        let (mut pending, mut seen) = (vec![ty.innermost()], HashSet::new());
        while let Some(outer) = pending.pop() {
            let Some(Ok(row)) = (outer.is_composite() && seen.insert(outer)).then(|| self.composite(outer))
            else {
                continue;
            };
            if row.types.iter().any(|field| !field.id.has_order()) {
                return true;
            }
            pending.extend(row.types.iter().map(|field| field.id.innermost()));
        }
        false
    }

    /// What to sort or group by in the place of a value; `None`: the value itself.
    fn key_of(&self, value: &Scalar, purpose: Purpose, at: usize) -> Result<Option<Scalar>> {
        let ty = value.ty().id;
        if matches!(purpose, Purpose::Sort | Purpose::Group) && !self.binds_leniently() {
            // PostgreSQL sorts anonymous records for as long as the fields before one without an order decide.
            let first = self.row_type(value).and_then(|row| row.types.first().map(|field| field.id));
            let unordered = first.filter(|first| *first != TypeId::UNKNOWN && !first.has_order());
            if let Some(ty) = self.has_incomparable_field(ty).then_some(ty).or(unordered) {
                let kind = if purpose == Purpose::Sort { "ordering" } else { "equality" };
                let text = format!("could not identify an {kind} operator for type {ty}");
                return super::error(PlanErrorKind::UndefinedFunction(text), at);
            }

            // Ties may come in any order, but the bytes of such a field must not decide which records are equal.
            if purpose == Purpose::Group && self.is_incomparable_row(value) {
                let refusal = PlanError::not_supported("grouping records that have a field without equality");
                return Err(refusal.with_hint("Cast json fields to jsonb, or the record to text.").at(at));
            }
        }
        self.key_like(value, value, purpose, at)
    }

    /// As `key_of`, under the collation of another expression.
    fn key_like(
        &self,
        value: &Scalar,
        model: &Scalar,
        purpose: Purpose,
        at: usize,
    ) -> Result<Option<Scalar>> {
        let of_type = self.attributes_of(model.ty().id)?;
        let declared = of_type.as_deref().filter(|_| self.has_collated_attribute(model.ty().id));
        let Some(fields) = declared.or(self.fields_of(model)).or(of_type.as_deref()) else {
            return Ok(self.order_of(&[model], purpose, at)?.map(|order| sort_key(value.clone(), &order)));
        };

        let is_by_type = declared.is_some() || self.fields_of(model).is_none();
        if is_by_type && !self.has_keyed_attribute(model.ty().id, purpose, at)? {
            return Ok(None);
        }

        let (mut keys, mut differs) = (Vec::new(), false);
        for (index, model) in fields.iter().enumerate() {
            let field = Scalar::Field { arg: Box::new(value.clone()), index, ty: model.ty() };
            let key = self.key_like(&field, model, purpose, at)?;
            differs |= key.is_some();
            keys.push(key.unwrap_or(field));
        }

        Ok(differs.then(|| unless_null(value.clone(), Scalar::Row(keys))))
    }

    /// Whether an attribute at any level of a composite type has a key. It looks at each type once, however often the others name it.
    fn has_keyed_attribute(&self, ty: TypeId, purpose: Purpose, at: usize) -> Result<bool> {
        let (mut pending, mut seen) = (vec![ty], std::collections::HashSet::new());
        while let Some(outer) = pending.pop() {
            for attribute in self.attributes_of(outer)?.unwrap_or_default() {
                let own = attribute.ty().id.innermost();
                if own.is_composite() {
                    pending.extend(seen.insert(own).then_some(own));
                } else if self.order_of(&[&attribute], purpose, at)?.is_some() {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Notes that the first of these columns are the fields of a composite type, and have their collations.
    pub(super) fn note_attributes(&mut self, ty: TypeId, columns: &[Column]) -> Result<()> {
        for (attribute, column) in self.attributes_of(ty)?.unwrap_or_default().iter().zip(columns) {
            self.note_result(column.id, [attribute]);
        }
        Ok(())
    }

    /// A value of each attribute of a composite type.
    fn attributes_of(&self, ty: TypeId) -> Result<Option<Vec<Scalar>>> {
        if !ty.is_composite() {
            return Ok(None);
        }
        let field = |(index, own): (usize, &SqlType)| Scalar::Field {
            arg: Box::new(Scalar::null(ty)),
            index,
            ty: *own,
        };
        Ok(Some(self.composite(ty)?.types.iter().enumerate().map(field).collect()))
    }

    /// As `key_of`.
    pub(super) fn keyed(&self, value: Scalar, purpose: Purpose, at: usize) -> Result<Scalar> {
        Ok(self.key_of(&value, purpose, at)?.unwrap_or(value))
    }

    pub(super) fn collate_order(&self, keys: &mut [SortKey], at: usize) -> Result<()> {
        for key in keys {
            if let Some(keyed) = self.key_of(&key.expr, Purpose::Sort, at)? {
                key.expr = keyed;
            }
        }
        Ok(())
    }
}
