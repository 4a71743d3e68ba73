//! Prints expressions, with the casts that the binder adds.

use super::Printer;
use super::query::Output;
use super::spelled_out::{between, field_by_field, one_by_one};
use super::text::{Parentheses, Shape, Text, line};
use crate::bind::resolve::common_type;
use crate::bind::shown_default::{literal, value_text};
use crate::error::{PlanError, Result};
use crate::parse::ast::{Expr, ExprKind, OperatorName, Query};
use crate::scalar::Scalar;
use datum::functions::string_any::quote_ident;
use datum::{CastContext, SqlType, TypeId};

/// Whether a cast to the type can be written.
fn is_concrete(ty: TypeId) -> bool {
    !matches!(ty.category(), 'P' | 'X') && !ty.is_nested_array()
}

fn negation(negated: bool) -> &'static str {
    if negated { "NOT " } else { "" }
}

fn is_subquery(e: &Expr) -> bool {
    match &e.kind {
        ExprKind::Cast { expr, .. } => is_subquery(expr),
        kind => matches!(kind, ExprKind::ScalarQuery(_)),
    }
}

impl Printer<'_> {
    /// An expression, as a value of the type that its place gives it.
    pub(super) fn typed(&mut self, e: &Expr, wanted: Option<TypeId>) -> Result<Text> {
        let text = self.literal_or_expr(e, wanted)?;
        let Some(wanted) = wanted.filter(|ty| is_concrete(*ty)) else { return Ok(text) };
        let own = self.binder.expr(e)?.ty().id;
        Ok(if own != wanted && is_concrete(own) { self.parentheses.cast(text, wanted.plain()) } else { text })
    }

    /// As `typed`, but only a literal without a type is cast.
    pub(super) fn literal_or_expr(&mut self, e: &Expr, wanted: Option<TypeId>) -> Result<Text> {
        match (&e.kind, wanted.filter(|ty| is_concrete(*ty))) {
            (ExprKind::String(_) | ExprKind::Null, Some(ty)) => self.cast(e, ty.plain()),
            (ExprKind::Cast { expr, ty }, Some(_)) if self.binder.resolve_type(ty)?.id == TypeId::UNKNOWN => {
                self.literal_or_expr(expr, wanted)
            }
            _ => self.expr(e),
        }
    }

    /// As `literal_or_expr`, in a list where a bare `t.*` would stand for the table's columns.
    pub(super) fn listed(&mut self, e: &Expr, wanted: Option<TypeId>) -> Result<String> {
        let sql = self.literal_or_expr(e, wanted)?.sql;
        if !sql.ends_with(".*") {
            return Ok(sql);
        }
        let ty = self.binder.expr(e)?.ty();
        Ok(if ty.id.is_row() { format!("{sql}::{ty}") } else { sql })
    }

    pub(super) fn list(&mut self, items: &[Expr], wanted: Option<TypeId>) -> Result<String> {
        let items = items.iter().map(|item| Ok(self.typed(item, wanted)?.sql));
        Ok(items.collect::<Result<Vec<_>>>()?.join(", "))
    }

    pub(super) fn expr(&mut self, e: &Expr) -> Result<Text> {
        let (parentheses, closed) = (self.parentheses, |sql: String| Ok(Text::closed(sql)));
        match &e.kind {
            ExprKind::Column(_) if self.is_domain_check => closed("VALUE".into()),
            ExprKind::Column(parts) if parts.last().is_some_and(|name| name == "tableoid") => {
                self.table_oid(e, parts)
            }
            ExprKind::Column(_) | ExprKind::Star(_) | ExprKind::Param(_) => {
                let bound = self.binder.expr(e)?;
                if matches!(&bound, Scalar::Call { function, .. } if function.name == "system_user") {
                    return closed("SYSTEM_USER".into());
                }
                self.named(&bound)
            }
            ExprKind::Number(written) | ExprKind::BitString(written) => {
                let bound = self.binder.expr(e)?;
                closed(literal(&value_text(&bound, written), bound.ty()))
            }
            ExprKind::String(text) => closed(literal(text, TypeId::UNKNOWN.plain())),
            ExprKind::Null => closed("NULL".into()),
            ExprKind::Bool(value) => closed(value.to_string()),
            ExprKind::ValueFunction { name, precision } => {
                closed(name.to_uppercase() + &precision.map(|p| format!("({p})")).unwrap_or_default())
            }
            ExprKind::Cast { expr, ty } => {
                let to = self.binder.resolve_type(ty)?;
                self.cast(expr, to)
            }
            ExprKind::Call(call) => self.call(e, call),

            ExprKind::Unary { op, expr } => {
                let symbol = self.symbol(op, &[expr], false)?;
                let symbol = self.qualified_symbol(e, &symbol)?;
                Ok(parentheses.around(format!("{symbol} {}", self.expr(expr)?.operand()), Shape::Operator))
            }
            ExprKind::Binary { op, left, right } => {
                match field_by_field(left, &op.name, right, |field| self.is_row(field)) {
                    Some(comparisons) => self.expr(&comparisons),
                    None => {
                        let symbol = self.symbol(op, &[left, right], false)?;
                        let symbol = self.qualified_symbol(e, &symbol)?;
                        self.binary(e, &symbol, left, right)
                    }
                }
            }
            ExprKind::IsDistinct { left, right, negated } => {
                let test = self.binary(e, "IS DISTINCT FROM", left, right)?;
                Ok(if *negated {
                    parentheses.around(format!("NOT {}", test.within(Shape::Not)), Shape::Not)
                } else {
                    test
                })
            }
            ExprKind::And(list) => self.joined(list, " AND ", Shape::And),
            ExprKind::Or(list) => self.joined(list, " OR ", Shape::Or),
            ExprKind::Not(arg) => {
                Ok(parentheses.around(format!("NOT {}", self.expr(arg)?.within(Shape::Not)), Shape::Not))
            }
            ExprKind::IsNull { expr, negated } => self.test(expr, *negated, "NULL"),
            ExprKind::IsBool { expr, value, negated } => self.test(
                expr,
                *negated,
                value.map_or("UNKNOWN", |value| if value { "TRUE" } else { "FALSE" }),
            ),
            ExprKind::Between { expr, low, high, negated, symmetric } => {
                self.expr(&between(expr, [low, high], *negated, *symmetric))
            }
            ExprKind::InList { expr, list, negated } => self.in_list(e, expr, list, *negated),
            ExprKind::Quantified { expr, op, all, array } => {
                let [left, right] = self.operand_types(e)?;
                // The elements of a nested array have a domain, which PostgreSQL would not compare with its base type.
                let left = left.filter(|_| !right.is_some_and(TypeId::is_nested_array));
                let (left, mut right) =
                    (self.typed(expr, left)?.operand(), self.literal_or_expr(array, right)?.sql);
                if is_subquery(array) {
                    // Without a cast it would be read as ANY over the subquery's rows.
                    if parentheses == Parentheses::WhereNeeded {
                        right = format!("({right})");
                    }
                    right = format!("{right}::{}", self.binder.expr(array)?.ty());
                }
                let quantifier = if *all { "ALL" } else { "ANY" };
                let symbol = self.symbol(op, &[expr, array], true)?;
                let op = self.qualified_symbol(e, &symbol)?;
                Ok(parentheses.around(format!("{left} {op} {quantifier} ({right})"), Shape::Quantified))
            }

            ExprKind::QuantifiedQuery { expr, op, all, query, negated } => {
                let test = match (self.qualified_symbol(e, &op.name)?.as_str(), all) {
                    ("=", false) => "IN".to_owned(),
                    (op, false) => format!("{op} ANY"),
                    (op, true) => format!("{op} ALL"),
                };
                let left = match &expr.kind {
                    ExprKind::Row { items, .. } if items.len() > 1 => {
                        format!("({})", self.fields(items, &[])?.join(", "))
                    }
                    _ => self.expr(expr)?.operand(),
                };
                let sql = format!("({left} {test} {})", self.subquery(query)?);
                Ok(if *negated {
                    parentheses.around(format!("NOT {sql}"), Shape::Not)
                } else {
                    Text::closed(sql)
                })
            }
            ExprKind::Exists(query) => closed(format!("(EXISTS {})", self.subquery(query)?)),
            ExprKind::ScalarQuery(query) => closed(self.subquery(query)?),
            ExprKind::ArrayQuery(query) => closed(format!("ARRAY{}", self.subquery(query)?)),

            ExprKind::Case { operand, whens, otherwise } => {
                self.case(e, operand.as_deref(), whens, otherwise.as_deref())
            }
            ExprKind::Coalesce(args) => self.choice(e, "COALESCE", args),
            ExprKind::MinMax { greatest, args } => {
                self.choice(e, if *greatest { "GREATEST" } else { "LEAST" }, args)
            }
            ExprKind::NullIf(left, right) => {
                let [l, r] = self.operand_types(e)?;
                closed(format!("NULLIF({}, {})", self.typed(left, l)?.sql, self.typed(right, r)?.sql))
            }
            ExprKind::Grouping(args) => closed(format!("GROUPING({})", self.list(args, None)?)),
            ExprKind::Array(items) => {
                let ty = self.binder.expr(e)?.ty().id;
                closed(format!("ARRAY[{}]", self.array_items(items, ty)?))
            }
            ExprKind::Row { items, .. } => closed(format!("ROW({})", self.fields(items, &[])?.join(", "))),
            ExprKind::Subscript { expr, index } => {
                // The bound form of an extension's subscript is an operator, which would need its schema.
                let is_key = self.binder.expr(expr)?.ty().id.codec().is_some();
                self.uses_extension |= is_key;
                let index = self.literal_or_expr(index, is_key.then_some(TypeId::TEXT))?.sql;
                closed(format!("{}[{index}]", self.container(expr)?))
            }
            ExprKind::Slice { expr, lower, upper } => {
                let array = self.container(expr)?;
                let mut bound = |e: &Option<Box<Expr>>| {
                    e.as_ref().map_or(Ok(String::new()), |e| self.expr(e).map(|e| e.sql))
                };
                closed(format!("{array}[{}:{}]", bound(lower)?, bound(upper)?))
            }
            ExprKind::Field { expr, name } => match (&expr.kind, self.binder.expr(e)?) {
                (ExprKind::Column(_) | ExprKind::Star(_), column @ Scalar::Column { .. }) => {
                    self.named(&column)
                }
                _ => closed(format!("({}).{}", self.expr(expr)?.sql, quote_ident(name))),
            },
            ExprKind::Collate { expr, collation } => {
                let name = crate::parse::collation::Collate::name_of(collation, e.at);
                let name = datum::collation::written(self.binder.find_collation(&name)?);
                Ok(parentheses
                    .around(format!("{} COLLATE {name}", self.expr(expr)?.operand()), Shape::Operator))
            }
            ExprKind::Default => closed("DEFAULT".into()),
        }
    }

    fn is_row(&mut self, e: &Expr) -> bool {
        matches!(self.binder.expr(e), Ok(Scalar::Row(_) | Scalar::WholeRow { .. }))
    }

    fn cast(&mut self, e: &Expr, to: SqlType) -> Result<Text> {
        Ok(match (&e.kind, to.id.element()) {
            (ExprKind::Null, _) => Text::closed(format!("NULL::{to}")),
            (ExprKind::String(written), _) => {
                let unknown = self.binder.expr(e)?;
                let value = self.binder.coerce(unknown, to, CastContext::Explicit, 0)?;
                let today = self.binder.literal_of_today(to.id, written.as_str().into())?;
                let text = if to.id.is_reg() { written.clone() } else { value_text(&value, &today) };
                Text::closed(literal(&text, to))
            }
            (ExprKind::Array(items), Some(_)) => {
                let cast = if items.is_empty() || to.typmod >= 0 || to.domain.0 != 0 {
                    format!("::{to}")
                } else {
                    String::new()
                };
                Text::closed(format!("ARRAY[{}]{cast}", self.array_items(items, to.id)?))
            }
            _ if self.binder.expr(e)?.ty() == to => self.expr(e)?,
            _ => self.parentheses.cast(self.expr(e)?, to),
        })
    }

    /// An operator of the catalog needs its schema, unless the search path finds it.
    fn symbol(&mut self, op: &OperatorName, operands: &[&Expr], is_quantified: bool) -> Result<String> {
        if self.binder.views.routines_named(op.schema.as_deref(), &op.name).is_empty() {
            return Ok(op.name.clone());
        }
        let mut types =
            operands.iter().map(|operand| Ok(self.binder.expr(operand)?.ty())).collect::<Result<Vec<_>>>()?;
        if let (Some(array), true) = (types.last_mut(), is_quantified) {
            *array = array.id.element().unwrap_or(TypeId::UNKNOWN).plain();
        }
        let own = self.binder.own_operator(op, &types, 0)?;
        Ok(match own.and_then(|own| self.binder.qualifier_of_routine(&own.routine)) {
            Some(schema) => format!("OPERATOR({}.{})", quote_ident(&schema), op.name),
            None => op.name.clone(),
        })
    }

    /// The types to which an operator brings its two sides.
    fn operand_types(&mut self, e: &Expr) -> Result<[Option<TypeId>; 2]> {
        let bound = self.binder.expr(e)?;
        if let Some(types) = self.citext_pattern_types(e, &bound)? {
            return Ok(types);
        }
        let is_binary = matches!(
            bound,
            Scalar::Operator { .. }
                | Scalar::Routine { .. }
                | Scalar::IsDistinct { .. }
                | Scalar::NullIf { .. }
                | Scalar::Quantified { .. }
        );
        Ok(match bound.children()[..] {
            [left, right] if is_binary => [Some(left.unkeyed_type().id), Some(right.unkeyed_type().id)],
            _ => [None, None],
        })
    }

    fn binary(&mut self, e: &Expr, op: &str, left: &Expr, right: &Expr) -> Result<Text> {
        let (shape, right_shape) = match op {
            "*" | "/" | "%" => (Shape::Product, Shape::Closed),
            "+" | "-" => (Shape::Sum, Shape::Product),
            _ => (Shape::Operator, Shape::Closed),
        };
        let [l, r] = self.operand_types(e)?;
        let (left, right) = (self.typed(left, l)?.within(shape), self.typed(right, r)?.within(right_shape));
        Ok(self.parentheses.around(format!("{left} {op} {right}"), shape))
    }

    fn joined(&mut self, list: &[Expr], word: &str, shape: Shape) -> Result<Text> {
        let parts = list.iter().map(|part| Ok(self.expr(part)?.within(shape))).collect::<Result<Vec<_>>>()?;
        Ok(self.parentheses.around(parts.join(word), shape))
    }

    fn test(&mut self, arg: &Expr, negated: bool, what: &str) -> Result<Text> {
        let sql = format!("{} IS {}{what}", self.expr(arg)?.operand(), negation(negated));
        Ok(self.parentheses.around(sql, Shape::Operator))
    }

    fn in_list(&mut self, e: &Expr, arg: &Expr, list: &[Expr], negated: bool) -> Result<Text> {
        let (mut fixed, mut varying, mut own_types) =
            (Vec::new(), Vec::new(), vec![self.binder.expr(arg)?.ty().id]);
        for item in list {
            let bound = self.binder.expr(item)?;
            own_types.push(bound.ty().id);
            if self.binder.names_own_column(&bound) { varying.push(item) } else { fixed.push(item.clone()) }
        }
        if list.len() == 1 || !varying.is_empty() {
            return self.expr(&one_by_one(arg, fixed, &varying, negated));
        }

        let bound = self.binder.expr(e)?;
        let types: Vec<TypeId> = bound.children().iter().map(|child| child.unkeyed_type().id).collect();
        let sql = match (&bound, &types[..], types.get(1).and_then(|item| item.array())) {
            (Scalar::InList { .. }, [left, item, ..], Some(array)) if is_concrete(*item) => {
                // The items get their common type first, and then the array gets that of the operator.
                let common = common_type(&own_types).filter(|ty| *ty == TypeId::VARCHAR).unwrap_or(*item);
                let items = Text::closed(format!("ARRAY[{}]", self.list(list, Some(common))?));
                let items = if common == *item { items } else { self.parentheses.cast(items, array.plain()) };
                let (symbol, quantifier) = if negated { ("<>", "ALL") } else { ("=", "ANY") };
                let symbol = self.qualified_symbol(e, symbol)?;
                format!("{} {symbol} {quantifier} ({})", self.typed(arg, Some(*left))?.operand(), items.sql)
            }
            _ => {
                format!("{} {}IN ({})", self.expr(arg)?.operand(), negation(negated), self.list(list, None)?)
            }
        };
        Ok(self.parentheses.around(sql, Shape::Quantified))
    }

    fn choice(&mut self, e: &Expr, name: &str, args: &[Expr]) -> Result<Text> {
        let ty = self.binder.expr(e)?.ty().id;
        Ok(Text::closed(format!("{name}({})", self.list(args, Some(ty))?)))
    }

    fn case(
        &mut self,
        e: &Expr,
        operand: Option<&Expr>,
        whens: &[(Expr, Expr)],
        otherwise: Option<&Expr>,
    ) -> Result<Text> {
        const ARM_INDENT: usize = 4;

        let (ty, own_line) = (Some(self.binder.expr(e)?.ty().id), line(self.indent));
        self.indent += ARM_INDENT;
        let (mut sql, arm_line, mut tested) = (format!("{own_line}CASE"), line(self.indent), None);
        if let Some(operand) = operand {
            tested = Some(self.binder.expr(operand)?.ty().id);
            sql += &format!(" {}", self.expr(operand)?.sql);
        }
        for (when, then) in whens {
            let (when, then) = (self.literal_or_expr(when, tested)?.sql, self.typed(then, ty)?.sql);
            sql += &format!("{arm_line}WHEN {when} THEN {then}");
        }
        let otherwise = self.typed(otherwise.unwrap_or(&Expr::new(e.at, ExprKind::Null)), ty)?.sql;
        self.indent -= ARM_INDENT;
        Ok(Text::closed(format!("{sql}{arm_line}ELSE {otherwise}{own_line}END")))
    }

    /// The items of a row, in which `t.*` stands for its columns. Literals get these types.
    pub(super) fn fields(&mut self, items: &[Expr], types: &[SqlType]) -> Result<Vec<String>> {
        let mut fields = Vec::new();
        for item in items {
            match self.binder.spread(item)? {
                Some(columns) => {
                    if matches!(item.kind, ExprKind::Field { .. }) {
                        return Err(PlanError::not_supported("(row).* within ROW in a view"));
                    }
                    for column in &columns {
                        fields.push(self.named(column)?.sql);
                    }
                }
                None => fields.push(self.listed(item, types.get(fields.len()).map(|ty| ty.id))?),
            }
        }
        Ok(fields)
    }

    /// The items of a constructor of type `array`: elements, or arrays of that type.
    fn array_items(&mut self, items: &[Expr], array: TypeId) -> Result<String> {
        if array.is_nested_array() {
            return self.list(items, None);
        }
        let mut is_array = |item: &Expr| {
            matches!(item.kind, ExprKind::Array(_))
                || self.binder.expr(item).is_ok_and(|item| crate::bind::arrays::is_stacked(item.ty().id))
        };
        if !items.iter().any(&mut is_array) {
            return self.list(items, array.element());
        }
        let arrays = items.iter().map(|item| Ok(self.cast(item, array.plain())?.sql));
        Ok(arrays.collect::<Result<Vec<_>>>()?.join(", "))
    }

    /// What stands in front of a subscript.
    fn container(&mut self, e: &Expr) -> Result<String> {
        let is_bare = match &e.kind {
            ExprKind::Column(_) => matches!(self.binder.expr(e)?, Scalar::Column { .. }),
            other => matches!(other, ExprKind::Subscript { .. } | ExprKind::Slice { .. }) && !e.is_enclosed,
        };
        let sql = self.expr(e)?.sql;
        Ok(if is_bare { sql } else { format!("({sql})") })
    }

    fn subquery(&mut self, query: &Query) -> Result<String> {
        Ok(format!("({})", self.query(query, Output::UNNAMED)?))
    }

    /// A key of ORDER BY, GROUP BY or DISTINCT ON.
    pub(super) fn key(&mut self, e: &Expr) -> Result<String> {
        let is_wrapped = match &e.kind {
            ExprKind::Column(_) => false,
            other => self.parentheses == Parentheses::WhereNeeded || matches!(other, ExprKind::Call(_)),
        };
        let sql = self.expr(e)?.sql;
        Ok(if is_wrapped { format!("({sql})") } else { sql })
    }
}
