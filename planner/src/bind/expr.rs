//! Binds expressions.

use super::resolve::{can_coerce, common_type};
use super::whole_row::{compared_fields, compares_images};
use super::{Binder, error};
use crate::budget::bounded;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind, OperatorName, Query};
use crate::plan::{Column, Rel};
use crate::rules::{calls_volatile, check_forced_copies, is_too_large_to_copy, is_volatile};
use crate::scalar::{RowComparison, Scalar, Subquery, SubqueryKind, row_order};
use datum::{CastContext, Datum, SqlType, TypeId};

impl Binder<'_> {
    pub fn expr(&mut self, e: &Expr) -> Result<Scalar> {
        bounded(|| self.expr_by_kind(e))
    }

    fn expr_by_kind(&mut self, e: &Expr) -> Result<Scalar> {
        let at = e.at;
        match &e.kind {
            ExprKind::Column(parts) => self.column(parts, at),
            ExprKind::Star(parts) if self.is_starred_variable(parts) => self.column(parts, at),
            ExprKind::Star(parts) if !parts.is_empty() => {
                let table = self.starred_table(parts, at)?;
                Ok(self.whole_row(&table))
            }
            ExprKind::Star(_) => {
                error(PlanErrorKind::SyntaxError("syntax error at or near \"*\"".into()), at)
            }
            ExprKind::Number(text) => number(text, at),
            ExprKind::String(text) => Ok(self.string_literal(text, at)),
            ExprKind::BitString(text) => {
                let bits = datum::Bits::parse(text).map_err(|e| PlanError::from(e).at(at))?;
                Ok(Scalar::constant(Datum::Bit(bits), TypeId::BIT))
            }
            ExprKind::Null => Ok(Scalar::null(TypeId::UNKNOWN)),
            ExprKind::Bool(b) => Ok(Scalar::bool(*b)),
            ExprKind::Param(n) if self.variables.is_some() => self.numbered_variable(*n, at),
            ExprKind::Param(n) => {
                let index = *n as usize - 1;
                match self.parameters.get(index) {
                    Some(ty) => {
                        let ty = ty.unwrap_or(TypeId::UNKNOWN.plain());
                        self.checked(Scalar::Param { index, ty }, ty)
                    }
                    None => error(PlanErrorKind::UndefinedParameter(*n), at),
                }
            }
            ExprKind::Default => {
                error(PlanErrorKind::SyntaxError("DEFAULT is not allowed in this context".into()), at)
            }
            ExprKind::Cast { expr, ty } => {
                let target = self.resolve_type(ty)?;
                // ARRAY[...]::t[] types the elements, as PostgreSQL does
                if let (ExprKind::Array(items), Some(element)) = (&expr.kind, target.id.element()) {
                    let array = self.array(items, Some(SqlType::new(element, target.typmod)), at)?;
                    return self.coerce(array, target, CastContext::Explicit, at);
                }
                let arg = self.expr(expr)?;
                if target.id == TypeId::ANYARRAY && arg.ty().id.element().is_some() {
                    return Ok(arg);
                }
                // a literal's input error points at the literal, a missing cast at the cast
                let at = if arg.ty().id == TypeId::UNKNOWN { expr.at } else { at };
                self.coerce(arg, target, CastContext::Explicit, at)
            }
            ExprKind::Unary { op, expr } => {
                let arg = self.expr(expr)?;
                self.operator(op, None, arg, at)
            }
            ExprKind::Binary { op, left, right } => self.binary(op, left, right, at),
            ExprKind::And(list) => self.bool_list(list, "AND").map(Scalar::And),
            ExprKind::Or(list) => self.bool_list(list, "OR").map(Scalar::Or),
            ExprKind::Not(arg) => {
                let bound = self.expr(arg)?;
                let bound = self.coerce_bool(bound, "NOT", arg.location())?;
                Ok(match bound {
                    Scalar::Subquery(mut s) => match &mut s.kind {
                        SubqueryKind::Quantified { negated, .. } => {
                            *negated = !*negated;
                            Scalar::Subquery(s)
                        }
                        _ => Scalar::Not(Box::new(Scalar::Subquery(s))),
                    },
                    b => Scalar::Not(Box::new(b)),
                })
            }
            ExprKind::IsNull { expr, negated } => {
                let arg = self.expr(expr)?;
                let arg = if self.null_tests_untyped { arg } else { self.settle(arg, expr.at)? };
                Ok(Scalar::IsNull { arg: Box::new(arg), negated: *negated })
            }
            ExprKind::IsBool { expr, value, negated } => {
                let arg = self.expr(expr)?;
                let what = match value {
                    Some(true) => "IS TRUE",
                    Some(false) => "IS FALSE",
                    None => "IS UNKNOWN",
                };
                let arg = Box::new(self.coerce_bool(arg, what, expr.location())?);
                Ok(Scalar::IsBool { arg, value: *value, negated: *negated })
            }
            ExprKind::IsDistinct { left, right, negated } => {
                let (l, r) = (self.expr(left)?, self.expr(right)?);
                if let Some((ls, rs)) = compared_fields(&l, &r) {
                    return self.rows_distinct(ls, rs, *negated, at);
                }
                self.distinct(l, r, *negated, at)
            }
            ExprKind::Between { expr, low, high, negated, symmetric } => {
                self.between(expr, [&**low, &**high], *negated, *symmetric, at)
            }
            ExprKind::InList { expr, list, negated } => self.in_list(expr, list, *negated, at),
            ExprKind::Quantified { expr, op, all, array } => {
                let (arg, array_at) = (self.expr(expr)?, array.at);
                let array = self.expr(array)?;
                self.quantified(op, *all, arg, array, at, array_at)
            }
            ExprKind::QuantifiedQuery { expr, op, all, query, negated } => {
                self.quantified_query(expr, op, *all, query, *negated, at)
            }
            ExprKind::Call(call) => self.call(call, at),
            ExprKind::Case { operand, whens, otherwise } => self.without_sets("CASE", |binder| {
                binder.case(operand.as_deref(), whens, otherwise.as_deref(), at)
            }),
            ExprKind::Coalesce(list) => {
                let (args, ty) =
                    self.without_sets("COALESCE", |binder| binder.unified_list(list, "COALESCE"))?;
                Ok(Scalar::Coalesce { args, ty })
            }
            ExprKind::MinMax { greatest, args } => {
                let (args, ty) = self.unified_list(args, if *greatest { "GREATEST" } else { "LEAST" })?;
                let (less, _) = self.self_operator("<", ty.id, at)?;
                self.collated(Scalar::MinMax { greatest: *greatest, less, args, ty }, at)
            }
            ExprKind::NullIf(left, right) => {
                let (l, r) = (self.expr(left)?, self.expr(right)?);
                if let Some(value) = self.own_null_if([&l, &r], at)? {
                    return Ok(value);
                }
                let (equal, s) =
                    self.find_operator(&OperatorName::plain("="), Some(l.ty().id), r.ty().id, at)?;
                let left = Box::new(self.coerce(l, s.args[0].plain(), CastContext::Implicit, left.at)?);
                let right = Box::new(self.coerce(r, s.args[1].plain(), CastContext::Implicit, right.at)?);
                self.collated(Scalar::NullIf { equal, ty: left.ty().base(), left, right }, at)
            }
            ExprKind::Exists(query) => {
                let rel = self.subquery(query)?;
                Ok(self.subquery_value(SubqueryKind::Exists, rel, TypeId::BOOL.plain()))
            }
            ExprKind::ScalarQuery(query) => {
                let rel = self.subquery(query)?;
                let ty = one_column(&rel, at)?;
                Ok(self.subquery_value(SubqueryKind::Scalar, rel, ty))
            }
            ExprKind::ArrayQuery(query) => {
                let rel = self.subquery(query)?;
                let ty = one_column(&rel, at)?;
                if super::arrays::is_stacked(ty.id) {
                    let arrays = self.subquery_value(SubqueryKind::Array, rel, ty);
                    return Ok(super::arrays::accumulated(arrays));
                }
                let array = array_of(ty.id, at)?;
                Ok(self.subquery_value(SubqueryKind::Array, rel, array.plain()))
            }
            ExprKind::Array(items) => self.array(items, None, at),
            ExprKind::Row { items, .. } => {
                // literals stay unknown: a comparison gives each the type of its partner
                let mut fields = Vec::new();
                for item in items {
                    match self.spread(item)? {
                        Some(columns) => fields.extend(columns),
                        None => fields.push(self.expr(item)?),
                    }
                }
                Ok(Scalar::Row(fields))
            }
            ExprKind::Subscript { .. } | ExprKind::Slice { .. } => self.subscripted(e),
            ExprKind::Field { expr, name } => self.field(expr, name, at),
            ExprKind::Collate { expr, collation } => self.collate(expr, collation, at),
            ExprKind::ValueFunction { name, precision } => self.value_function(name, *precision, at),
            ExprKind::Grouping(args) => self.grouping(args, at),
        }
    }
    /// `(t).column`, `(row(1, 2)).f1`.
    fn field(&mut self, expr: &Expr, name: &str, at: usize) -> Result<Scalar> {
        if name == "*" {
            return Err(no_expansion(at));
        }
        if let ExprKind::Column(parts) | ExprKind::Star(parts) = &expr.kind
            && self.scope_table(None, parts.last().map_or("", String::as_str), at).is_ok()
            && (matches!(expr.kind, ExprKind::Star(_)) || !self.names_column(parts))
        {
            let parts: Vec<String> = parts.iter().cloned().chain([name.to_string()]).collect();
            return self.column(&parts, at);
        }
        match self.expr(expr)? {
            Scalar::Row(items) => {
                let index = name.strip_prefix('f').and_then(|n| n.parse::<usize>().ok());
                match index.and_then(|i| items.into_iter().nth(i.wrapping_sub(1))) {
                    Some(item) => Ok(item),
                    None => {
                        let what = format!("could not identify column \"{name}\" in record data type");
                        error(PlanErrorKind::UndefinedColumn(what), at)
                    }
                }
            }
            other if other.ty().id.is_row() => self.record_field(other, name, at),
            other => {
                let ty = other.ty().id;
                let what =
                    format!("column notation .{name} applied to type {ty}, which is not a composite type");
                error(PlanErrorKind::WrongObjectType(what), at)
            }
        }
    }

    /// A field of a row value, or else the function of that name.
    fn record_field(&mut self, record: Scalar, name: &str, at: usize) -> Result<Scalar> {
        if let Some(field) = self.named_field(&record, name) {
            self.meet_attributes(record.ty().id);
            return self.settle(field, at);
        }
        if let Some(value) = self.routine_of_row(name, |_| record.clone(), at)? {
            return Ok(value);
        }
        let (ty, is_known) = (record.ty(), self.row_type(&record).is_some());
        self.scalar_call(name, vec![record], false, &[], at).map_err(|_| {
            let what = match ty.id {
                TypeId::RECORD if !is_known => {
                    return PlanError::not_supported(format!("selection of field \"{name}\" of a row value"))
                        .at(at);
                }
                TypeId::RECORD => format!("could not identify column \"{name}\" in record data type"),
                _ => {
                    return PlanError::new(PlanErrorKind::UndefinedField { name: name.to_owned(), ty })
                        .at(at);
                }
            };
            PlanError::new(PlanErrorKind::UndefinedColumn(what)).at(at)
        })
    }

    /// The fields that an item of a select list stands for, with their names, if it is `(row).*` of no table.
    pub(super) fn expanded(&mut self, item: &Expr) -> Result<Option<Vec<(String, Scalar)>>> {
        let at = item.at;
        let row = match &item.kind {
            ExprKind::Field { expr, name } if name == "*" => self.expr(expr)?,
            ExprKind::Star(parts) if self.is_starred_variable(parts) => self.column(parts, at)?,
            ExprKind::Star(parts) if !parts.is_empty() && self.starred_table(parts, at).is_err() => {
                match self.column(parts, at) {
                    Ok(column) if column.ty().id.is_row() => column,
                    _ => return Ok(None),
                }
            }
            _ => return Ok(None),
        };

        if !row.ty().id.is_row() {
            return error(PlanErrorKind::WrongObjectType(format!("type {} is not composite", row.ty())), 0);
        }
        let fields = self.row_type(&row).ok_or_else(|| no_expansion(at))?;
        self.meet_attributes(fields.id);
        let mut out = Vec::with_capacity(fields.types.len());
        for known in self.known_fields(&fields) {
            let (name, Some(index)) = (known.name, known.index) else { continue };
            self.views.note_field_read(&fields, index);
            let field = Scalar::Field { arg: Box::new(row.clone()), index, ty: fields.types[index] };
            out.push((name.to_string(), self.settle(field, at)?));
        }
        Ok(Some(out))
    }

    pub(super) fn subscript_index(&mut self, e: &Expr) -> Result<Box<Scalar>> {
        let index = self.expr(e)?;
        if !can_coerce(index.ty().id, TypeId::INT4, CastContext::Assignment) {
            return error(
                PlanErrorKind::DatatypeMismatch("array subscript must have type integer".into()),
                e.at,
            );
        }
        self.coerce(index, TypeId::INT4.plain(), CastContext::Assignment, e.at).map(Box::new)
    }
    fn bool_list(&mut self, list: &[Expr], what: &str) -> Result<Vec<Scalar>> {
        list.iter()
            .map(|e| {
                let s = self.expr(e)?;
                self.coerce_bool(s, what, e.location())
            })
            .collect()
    }
    fn unified_list(&mut self, list: &[Expr], what: &str) -> Result<(Vec<Scalar>, SqlType)> {
        let args = list.iter().map(|e| self.expr(e)).collect::<Result<Vec<_>>>()?;
        let ats: Vec<usize> = list.iter().map(|e| e.location()).collect();
        self.unify(args, what, &ats)
    }
    /// A subquery, inside the scopes at hand.
    pub(super) fn subquery(&mut self, query: &Query) -> Result<Rel> {
        self.query(query)
    }

    fn subquery_value(&mut self, kind: SubqueryKind, rel: Rel, ty: SqlType) -> Scalar {
        Scalar::Subquery(Box::new(Subquery { id: self.fresh(), kind, rel, ty }))
    }

    /// The values of a subquery's one row. The subquery runs once for all of them.
    pub(super) fn fields_of_query(&mut self, rel: Rel) -> Vec<Scalar> {
        let types: Vec<SqlType> = rel.columns.iter().map(|c| c.ty).collect();
        if let [ty] = types[..] {
            return vec![self.subquery_value(SubqueryKind::Scalar, rel, ty)];
        }

        let row = Scalar::Row(rel.columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect());
        let ty = row.ty();
        let column = Column { id: self.fresh(), name: "row".into(), ty, source: None };
        self.note_column(column.id, [&row]);
        let row = self.subquery_value(SubqueryKind::Scalar, rel.project(vec![], vec![(column, row)]), ty);
        let field = |(index, ty)| Scalar::Field { arg: Box::new(row.clone()), index, ty };
        types.into_iter().enumerate().map(field).collect()
    }

    /// Puts an operand in the place of a value that is too large to be copied for each use. Returns the value, for `with_operand`.
    ///
    /// The fields of a row are compared one by one, and a volatile value is computed for each use, as in PostgreSQL.
    fn share(&self, value: &mut Scalar, uses: usize) -> Result<Option<Scalar>> {
        if !is_too_large_to_copy(value, uses) {
            return Ok(None);
        }
        if matches!(value, Scalar::Row(_) | Scalar::WholeRow { .. }) || calls_volatile(value) {
            return check_forced_copies(value, uses).map(|()| None);
        }
        Ok(Some(self.take_operand(value)))
    }

    fn take_operand(&self, value: &mut Scalar) -> Scalar {
        let operand = self.operand_for(value);
        std::mem::replace(value, operand)
    }

    fn between(
        &mut self,
        expr: &Expr,
        [low, high]: [&Expr; 2],
        negated: bool,
        symmetric: bool,
        at: usize,
    ) -> Result<Scalar> {
        let mut value = self.expr(expr)?;
        let shared = self.share(&mut value, if symmetric { 4 } else { 2 })?;

        // Any other value is bound anew: the first comparison may give a parameter its type, and each subquery is one of its own.
        let mut next = Some(value);
        let mut compare = |binder: &mut Self, op: &str, bound: &Expr| -> Result<Scalar> {
            let value = if shared.is_some() { next.clone() } else { next.take() };
            let value = value.map_or_else(|| binder.expr(expr), Ok)?;
            binder.binary_with(&OperatorName::plain(op), (value, expr), bound, at)
        };
        let mut within = |binder: &mut Self, low: &Expr, high: &Expr| -> Result<Scalar> {
            Ok(if negated {
                Scalar::Or(vec![compare(binder, "<", low)?, compare(binder, ">", high)?])
            } else {
                Scalar::And(vec![compare(binder, ">=", low)?, compare(binder, "<=", high)?])
            })
        };

        let mut test = within(self, low, high)?;
        if symmetric {
            let both = vec![test, within(self, high, low)?];
            test = if negated { Scalar::And(both) } else { Scalar::Or(both) };
        }
        Ok(with_operand(shared, test))
    }

    fn binary(&mut self, op: &OperatorName, left: &Expr, right: &Expr, at: usize) -> Result<Scalar> {
        let l = self.expr(left)?;
        self.binary_with(op, (l, left), right, at)
    }

    /// As `binary`, with a left operand that is already bound.
    fn binary_with(
        &mut self,
        op: &OperatorName,
        (l, left): (Scalar, &Expr),
        right: &Expr,
        at: usize,
    ) -> Result<Scalar> {
        // (a, b) = (SELECT ...)
        if let (Scalar::Row(ls), ExprKind::ScalarQuery(query)) = (&l, &right.kind) {
            let rel = self.subquery(query)?;
            check_width(&rel, ls.len(), at)?;
            let rs = self.fields_of_query(rel);
            return self.compare_rows(op, ls.clone(), rs, at);
        }

        let r = self.expr(right)?;
        if l.ty().id.is_composite()
            && let Some(own) = self.own_operator(op, &[l.ty(), r.ty()], at)?
        {
            return self.apply_operator(&own, vec![l, r], [left.at, right.at], at);
        }
        let is_cast_row = |value: &Scalar, written: &Expr| {
            matches!((value, &written.kind), (Scalar::Row(_), ExprKind::Cast { .. }))
        };
        if (is_cast_row(&l, left) || is_cast_row(&r, right)) && l.ty().id == r.ty().id {
            let (l, r) = (self.as_record(l, left.at)?, self.as_record(r, right.at)?);
            self.check_similar(&l, &r)?;
            return self.operator_between(op, Some(l), r, at, [left.at, right.at]);
        }
        if let Some((ls, rs)) = compared_fields(&l, &r).filter(|_| !compares_images(op, &l, &r)) {
            let are_values = l.ty().id.is_composite() && r.ty().id.is_composite();
            return match self.compare_rows(op, ls, rs, at) {
                // Values of two composite types are refused as a whole.
                Err(of_field) if are_values => self.align_rows(l, r, at).and(Err(of_field)),
                compared => compared,
            };
        }
        self.operator_between(op, Some(l), r, at, [left.at, right.at])
    }
    fn distinct(&mut self, l: Scalar, r: Scalar, negated: bool, at: usize) -> Result<Scalar> {
        if let Some(test) = self.own_distinct([&l, &r], at)? {
            return Ok(if negated { Scalar::Not(Box::new(test)) } else { test });
        }
        let (l, r) = self.align_rows(l, r, at)?;
        let (equal, s) = self.find_operator(&OperatorName::plain("="), Some(l.ty().id), r.ty().id, at)?;
        let left = Box::new(self.coerce(l, s.args[0].plain(), CastContext::Implicit, at)?);
        let right = Box::new(self.coerce(r, s.args[1].plain(), CastContext::Implicit, at)?);
        self.collated(Scalar::IsDistinct { equal, left, right, negated }, at)
    }
    fn rows_distinct(
        &mut self,
        ls: Vec<Scalar>,
        rs: Vec<Scalar>,
        negated: bool,
        at: usize,
    ) -> Result<Scalar> {
        same_length(&ls, &rs, at)?;
        let parts = ls
            .into_iter()
            .zip(rs)
            .map(|(l, r)| self.distinct(l, r, negated, at))
            .collect::<Result<Vec<_>>>()?;
        Ok(if negated { Scalar::And(parts) } else { Scalar::Or(parts) })
    }
    fn compare_rows(
        &mut self,
        op: &OperatorName,
        ls: Vec<Scalar>,
        rs: Vec<Scalar>,
        at: usize,
    ) -> Result<Scalar> {
        same_length(&ls, &rs, at)?;
        let Some(comparison) = RowComparison::of(&op.name) else {
            for (l, r) in ls.iter().zip(&rs) {
                self.find_operator(op, Some(l.ty().id), r.ty().id, at)?;
            }
            return Err(no_row_comparison(op, at));
        };
        if ls.is_empty() {
            return error(
                PlanErrorKind::FeatureNotSupported("cannot compare rows of zero length".into()),
                at,
            );
        }
        // Equality of rows is that of each field: what indexes and joins can use.
        if comparison == RowComparison::Equal {
            let parts = ls
                .into_iter()
                .zip(rs)
                .map(|(l, r)| self.operator(op, Some(l), r, at))
                .collect::<Result<Vec<_>>>()?;
            return Ok(Scalar::And(parts));
        }
        let strict_name = if comparison.is_order() { op.name.replace('=', "") } else { ">".to_owned() };
        let (mut equal, mut strict, mut left, mut right) = (vec![], vec![], vec![], vec![]);
        for (l, r) in ls.into_iter().zip(rs) {
            let (eq, s) = self.find_operator(&OperatorName::plain("="), Some(l.ty().id), r.ty().id, at)?;
            let (st, _) =
                self.find_operator(&OperatorName::plain(&strict_name), Some(s.args[0]), s.args[1], at)?;
            equal.push(eq);
            strict.push(st);
            left.push(self.coerce(l, s.args[0].plain(), CastContext::Implicit, at)?);
            right.push(self.coerce(r, s.args[1].plain(), CastContext::Implicit, at)?);
        }
        self.collated(Scalar::RowCompare { comparison, equal, strict, left, right }, at)
    }
    fn in_list(&mut self, expr: &Expr, list: &[Expr], negated: bool, at: usize) -> Result<Scalar> {
        let mut arg = self.expr(expr)?;
        let name = OperatorName::plain(if negated { "<>" } else { "=" });
        let items = list.iter().map(|e| Ok((self.expr(e)?, e.at))).collect::<Result<Vec<_>>>()?;

        // The items that name no column get one type together with the argument, if there is one, and so one operator.
        // In a stored expression all items do: earlier releases accepted literals that fit only a column of the list.
        let (varying, mut fixed): (Vec<_>, Vec<_>) =
            items.into_iter().partition(|(item, _)| !self.is_stored && self.names_own_column(item));
        let types: Vec<TypeId> =
            std::iter::once(&arg).chain(fixed.iter().map(|(item, _)| item)).map(|e| e.ty().id).collect();
        let common = match common_type(&types).filter(|ty| fixed.len() > 1 && *ty != TypeId::RECORD) {
            Some(ty) if self.own_operator(&name, &[arg.ty(), ty.plain()], at)?.is_some() => None,
            common => common,
        };
        let shared = self.share(&mut arg, varying.len() + if common.is_some() { 1 } else { fixed.len() })?;

        let mut parts = Vec::new();
        if let Some(common) = common {
            let (operator, s) = self.find_operator(&name, Some(arg.ty().id), common, at)?;
            let arg = self.coerce(arg.clone(), s.args[0].plain(), CastContext::Implicit, expr.at)?;
            let mut list = Vec::with_capacity(fixed.len());
            for (item, at) in fixed.drain(..) {
                // Only a parameter shows that it is a varchar on its way to text.
                let is_hidden = common == TypeId::VARCHAR && !matches!(item, Scalar::Param { .. });
                let ty = if is_hidden { s.args[1] } else { common };
                let item = self.coerce(item, ty.plain(), CastContext::Implicit, at)?;
                list.push(self.coerce(item, s.args[1].plain(), CastContext::Implicit, at)?);
            }
            parts.push(
                self.collated(Scalar::InList { operator, all: negated, arg: Box::new(arg), list }, at)?,
            );
        }

        for (item, _) in fixed.into_iter().chain(varying) {
            // The first comparison has given a parameter its type.
            let arg = if matches!(arg, Scalar::Param { .. }) { self.expr(expr)? } else { arg.clone() };
            parts.push(match compared_fields(&arg, &item) {
                Some((ls, rs)) => self.compare_rows(&name, ls, rs, at)?,
                None => self.operator(&name, Some(arg), item, at)?,
            });
        }
        let test = match parts.len() {
            1 => parts.into_iter().next().unwrap_or(Scalar::bool(false)),
            _ if negated => Scalar::And(parts),
            _ => Scalar::Or(parts),
        };
        Ok(with_operand(shared, test))
    }
    pub(super) fn quantified(
        &mut self,
        op: &OperatorName,
        all: bool,
        arg: Scalar,
        array: Scalar,
        at: usize,
        array_at: usize,
    ) -> Result<Scalar> {
        let element = match array.ty().id {
            TypeId::UNKNOWN => TypeId::UNKNOWN,
            ty => match ty.element() {
                Some(e) => e,
                None => {
                    let what = "op ANY/ALL (array) requires array on right side".to_string();
                    return error(PlanErrorKind::WrongObjectType(what), array_at);
                }
            },
        };
        if let Some(own) = self.own_operator(op, &[arg.ty(), element.plain()], at)? {
            return self.quantify_operator(&own, all, [arg, array], at);
        }
        let (operator, mut s) = self.find_operator(op, Some(arg.ty().id), element, at)?;
        self.note_extension_of(operator.oid);
        // The operators of rows take any composite type.
        if let Some(row) = [element, arg.ty().id].into_iter().find(|ty| ty.is_composite())
            && s.args == [TypeId::RECORD; 2]
        {
            s.args = vec![row; 2];
        }
        if s.result != TypeId::BOOL {
            let what = "op ANY/ALL (array) requires operator to yield boolean".to_string();
            return error(PlanErrorKind::WrongObjectType(what), at);
        }
        let arg = Box::new(self.coerce(arg, s.args[0].plain(), CastContext::Implicit, at)?);
        let array_type = match array.ty().id.is_nested_array() {
            true => super::arrays::any_array_of(s.args[1], at)?,
            false => array_of(s.args[1], at)?,
        };
        // oidvector and int2vector are arrays already
        let array = if element == s.args[1] && array.ty().id != TypeId::UNKNOWN {
            array
        } else {
            self.coerce(array, array_type.plain(), CastContext::Implicit, array_at)?
        };
        self.collated(Scalar::Quantified { operator, all, arg, array: Box::new(array) }, at)
    }
    fn quantified_query(
        &mut self,
        expr: &Expr,
        op: &OperatorName,
        all: bool,
        query: &Query,
        negated: bool,
        at: usize,
    ) -> Result<Scalar> {
        let left = self.expr(expr)?;
        let rel = self.subquery(query)?;
        self.quantified_rows(left, op, all, rel, negated, at)
    }
    fn quantified_rows(
        &mut self,
        left: Scalar,
        op: &OperatorName,
        all: bool,
        rel: Rel,
        negated: bool,
        at: usize,
    ) -> Result<Scalar> {
        let lefts = match left {
            Scalar::Row(items) => items,
            Scalar::WholeRow { fields, .. } if !matches!(&rel.columns[..], [c] if c.ty.id.is_row()) => fields,
            one => vec![one],
        };
        check_width(&rel, lefts.len(), at)?;
        let (mut tests, mut ls, mut rs) = (vec![], vec![], vec![]);
        for (l, c) in lefts.into_iter().zip(rel.columns.clone()) {
            if let Some(own) = self.own_operator(op, &[l.ty(), c.ty], at)? {
                if rel.columns.len() > 1 {
                    return Err(no_row_comparison(op, at));
                }
                let Some(array) = c.ty.id.array().filter(|_| !super::arrays::is_stacked(c.ty.id)) else {
                    let refusal =
                        PlanError::not_supported(format!("operator {op} over a subquery of type {}", c.ty));
                    return Err(refusal.with_hint("Compare the values within EXISTS.").at(at));
                };
                let values = self.subquery_value(SubqueryKind::Array, rel, array.plain());
                let test = self.quantify_operator(&own, all, [l, values], at)?;
                return Ok(if negated { Scalar::Not(Box::new(test)) } else { test });
            }
            let (test, s) = self.find_operator(op, Some(l.ty().id), c.ty.id, at)?;
            if s.result != TypeId::BOOL {
                let what = format!("operator {op} must return type boolean, not type {}", s.result);
                return error(PlanErrorKind::DatatypeMismatch(what), at);
            }
            self.note_extension_of(test.oid);
            tests.push(test);
            ls.push(self.coerce(l, s.args[0].plain(), CastContext::Implicit, at)?);
            let column = Scalar::column(c.id, c.ty);
            rs.push(self.coerce(column, s.args[1].plain(), CastContext::Implicit, at)?);
        }
        if tests.len() > 1 && !matches!(op.name.as_str(), "=" | "<>") && row_order(&tests, &ls, &rs).is_none()
        {
            return Err(no_row_comparison(op, at));
        }
        let kind = SubqueryKind::Quantified { all, negated, tests, left: ls, right: rs };
        let test = self.subquery_value(kind, rel, TypeId::BOOL.plain());
        self.collated(test, at)
    }
    fn case(
        &mut self,
        operand: Option<&Expr>,
        whens: &[(Expr, Expr)],
        otherwise: Option<&Expr>,
        at: usize,
    ) -> Result<Scalar> {
        // An operand that may change between evaluations is evaluated once.
        let mut value = operand.map(|o| self.expr(o)).transpose()?;
        let once = match &mut value {
            Some(value) if is_volatile(value) && !matches!(value, Scalar::Row(_)) => {
                Some(self.take_operand(value))
            }
            Some(value) => self.share(value, whens.len())?,
            None => None,
        };

        let equal = OperatorName::plain("=");
        let mut conditions = Vec::new();
        for (condition, _) in whens {
            conditions.push(match operand.zip(value.clone()) {
                Some((o, Scalar::Param { .. })) => self.binary(&equal, o, condition, condition.at)?,
                Some((o, value)) => self.binary_with(&equal, (value, o), condition, condition.at)?,
                None => {
                    let c = self.expr(condition)?;
                    self.coerce_bool(c, "CASE/WHEN", condition.location())?
                }
            });
        }
        let mut results = Vec::new();
        let mut ats = Vec::new();
        // PostgreSQL gives ELSE the first word on the type.
        results.push(match otherwise {
            Some(o) => self.expr(o)?,
            None => Scalar::null(TypeId::UNKNOWN),
        });
        ats.push(otherwise.map_or(at, |o| o.location()));
        for (_, result) in whens {
            results.push(self.expr(result)?);
            ats.push(result.location());
        }
        let (results, ty) = self.unify(results, "CASE", &ats)?;
        let mut results = results.into_iter();
        let otherwise = Box::new(results.next().unwrap_or(Scalar::null(ty)));
        let case = Scalar::Case { whens: conditions.into_iter().zip(results).collect(), otherwise, ty };
        Ok(with_operand(once, case))
    }
}

fn with_operand(value: Option<Scalar>, body: Scalar) -> Scalar {
    match value {
        Some(value) => Scalar::Let { value: Box::new(value), body: Box::new(body) },
        None => body,
    }
}

fn no_row_comparison(op: &OperatorName, at: usize) -> PlanError {
    let what = format!("could not determine interpretation of row comparison operator {op}");
    PlanError::new(PlanErrorKind::FeatureNotSupported(what))
        .with_hint("Row comparison operators must be associated with btree operator families.")
        .at(at)
}

fn no_expansion(at: usize) -> PlanError {
    PlanError::not_supported("expansion of a row expression with .*").at(at)
}

pub(super) fn array_of(element: TypeId, at: usize) -> Result<TypeId> {
    match element.array() {
        Some(array) => Ok(array),

        None => {
            let what = format!("could not find array type for data type {element}");
            error(PlanErrorKind::UndefinedObject(what), at)
        }
    }
}

/// Checks that a subquery has as many columns as the row that it is compared with.
fn check_width(rel: &Rel, width: usize, at: usize) -> Result<()> {
    if rel.columns.len() == width {
        return Ok(());
    }
    let what = if rel.columns.len() > width { "many" } else { "few" };
    error(PlanErrorKind::SyntaxError(format!("subquery has too {what} columns")), at)
}

fn one_column(rel: &Rel, at: usize) -> Result<SqlType> {
    match rel.columns.as_slice() {
        [c] => Ok(c.ty),
        _ => error(PlanErrorKind::SyntaxError("subquery must return only one column".into()), at),
    }
}
fn same_length(ls: &[Scalar], rs: &[Scalar], at: usize) -> Result<()> {
    if ls.len() == rs.len() {
        return Ok(());
    }
    error(PlanErrorKind::SyntaxError("unequal number of entries in row expressions".into()), at)
}

/// A numeric literal: the smallest of int4, int8, numeric that holds it.
pub fn number(text: &str, at: usize) -> Result<Scalar> {
    if text.bytes().all(|b| b.is_ascii_digit() || b == b'-') {
        if let Ok(v) = text.parse::<i32>() {
            return Ok(Scalar::constant(Datum::Int4(v), TypeId::INT4));
        }
        if let Ok(v) = text.parse::<i64>() {
            return Ok(Scalar::constant(Datum::Int8(v), TypeId::INT8));
        }
    }
    let v = text.parse::<datum::Numeric>().map_err(|e| PlanError::from(e).at(at))?;
    Ok(Scalar::constant(Datum::Numeric(v), TypeId::NUMERIC))
}
