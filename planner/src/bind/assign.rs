//! Binds the SET clause of UPDATE and of ON CONFLICT DO UPDATE.

use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{self, Expr, ExprKind};
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::ColumnDescriptor;
use datum::{CastContext, SqlType, TypeId};

impl Binder<'_> {
    /// SET: positions in `columns`, and values over the scope at hand (columns by identity).
    pub(super) fn assignments(
        &mut self,
        table: &TableRef,
        columns: &[ColumnDescriptor],
        list: &[ast::Assignment],
    ) -> Result<Vec<(usize, Scalar)>> {
        let mut out: Vec<(usize, Scalar)> = Vec::new();
        // Columns of which parts are set: several parts of one may be.
        let mut parts: Vec<usize> = Vec::new();
        for a in list {
            let values = self.new_values(a)?;
            if values.len() != a.columns.len() {
                let what = "number of columns does not match number of values".to_string();
                return error(PlanErrorKind::SyntaxError(what), a.value.at);
            }
            for (((name, at), part), (value, value_at)) in a.columns.iter().zip(&a.parts).zip(values) {
                if let Some(part) = part {
                    let earlier =
                        out.iter().position(|(i, _)| parts.contains(i) && table_column(columns, *i, name));
                    let old = earlier.map(|e| out.remove(e).1);
                    let (i, c) = self.assigned(table, columns, &out, name, *at)?;
                    self.check_updatable(&c)?;
                    let value = value.ok_or_else(|| super::parts::no_default(part, value_at))?;
                    out.push((i, self.set_part(part, (value, value_at), &c, old)?));
                    parts.push(i);
                    continue;
                }

                let (i, c) = self.assigned(table, columns, &out, name, *at)?;
                let value = match value {
                    None => self.default_value(&c)?,
                    Some(value) => {
                        self.check_updatable(&c)?;
                        self.assign(value, &c, value_at)?
                    }
                };
                out.push((i, value));
            }
        }

        // Under `ttl_expire_after`, each update renews the row.
        if let Some(renewed) = table.descriptor.renewed_column()
            && let Some(i) = columns.iter().position(|c| c.id == renewed)
            && out.iter().all(|(assigned, _)| *assigned != i)
        {
            out.push((i, self.default_value(&columns[i])?));
        }
        Ok(out)
    }

    /// The values on the right of one `=`, with their positions in the text; `None` is DEFAULT.
    fn new_values(&mut self, a: &ast::Assignment) -> Result<Vec<(Option<Scalar>, usize)>> {
        let items = match &a.value.kind {
            _ if !a.is_list => std::slice::from_ref(&a.value),
            ExprKind::Row { items, .. } => items,
            ExprKind::ScalarQuery(query) => {
                let rel = self.subquery(query)?;
                return Ok(self.fields_of_query(rel).into_iter().map(|f| (Some(f), a.value.at)).collect());
            }
            _ => {
                let what =
                    "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression";
                return error(PlanErrorKind::FeatureNotSupported(what.into()), a.value.at);
            }
        };

        let mut values = Vec::new();
        for item in items {
            match self.spread(item)?.filter(|_| a.is_list) {
                Some(fields) => values.extend(fields.into_iter().map(|f| (Some(f), item.at))),
                None if matches!(item.kind, ExprKind::Default) => values.push((None, item.at)),
                None => values.push((Some(self.plain_expr(item, "UPDATE")?), item.location())),
            }
        }
        Ok(values)
    }

    /// `column[i] = value`, `column[i:j] = value` as a new value of the column.
    fn set_part(
        &mut self,
        part: &Expr,
        new: (Scalar, usize),
        c: &ColumnDescriptor,
        old: Option<Scalar>,
    ) -> Result<Scalar> {
        // The target is the first table of the scope.
        let target = self.scopes.last().and_then(|s| s.tables.first());
        let own = target
            .and_then(|t| {
                t.columns
                    .iter()
                    .find(|x| x.expr.is_none() && x.column.source.is_some_and(|(_, id)| id == c.id))
            })
            .map(|x| x.scalar());
        let array = old.or(own).ok_or_else(|| PlanError::internal("a column outside its table"))?;
        self.with_part(array, part, new, &c.name)
    }

    /// The value of a column after one target of an INSERT. Its parts begin from NULL, and add to the `earlier` ones.
    pub(super) fn inserted(
        &mut self,
        earlier: Option<Scalar>,
        part: Option<&Expr>,
        (value, at): (Scalar, usize),
        c: &ColumnDescriptor,
    ) -> Result<Scalar> {
        match part {
            None => self.assign(value, c, at),
            Some(part) => self.with_part(
                earlier.unwrap_or_else(|| Scalar::null(c.sql_type())),
                part,
                (value, at),
                &c.name,
            ),
        }
    }

    /// `whole` with the part that the subscripts of `part` name replaced by a value, which comes with its position.
    pub(super) fn with_subscripts(
        &mut self,
        whole: Scalar,
        part: &Expr,
        new: (Scalar, usize),
        column: &str,
    ) -> Result<Scalar> {
        if whole.ty().id == TypeId::JSONB {
            let new = self.part_value(new, whole.ty(), column)?;
            return self.jsonb_assignment(whole, part, new);
        }
        self.array_assignment(whole, part, new, column)
    }

    /// Casts the value that is assigned to a part of a column.
    pub(super) fn part_value(
        &mut self,
        (new, at): (Scalar, usize),
        wanted: SqlType,
        column: &str,
    ) -> Result<Scalar> {
        if !self.can_cast(new.ty().id, wanted.id, CastContext::Assignment) {
            return Err(PlanError::new(PlanErrorKind::DatatypeMismatch(format!(
                "subscripted assignment to \"{column}\" requires type {} but expression is of type {}",
                wanted.id,
                new.ty().id
            )))
            .with_hint("You will need to rewrite or cast the expression.")
            .at(at));
        }
        self.coerce(new, wanted, CastContext::Assignment, at)
    }

    /// A column that SET names, and its position in the row.
    fn assigned(
        &self,
        table: &TableRef,
        columns: &[ColumnDescriptor],
        earlier: &[(usize, Scalar)],
        name: &str,
        at: usize,
    ) -> Result<(usize, ColumnDescriptor)> {
        let c = self.writable(table, name, at)?.clone();
        let Some(i) = columns.iter().position(|x| x.id == c.id) else {
            return Err(PlanError::internal("a column outside the row"));
        };
        if earlier.iter().any(|(o, _)| *o == i) {
            let what = format!("multiple assignments to same column \"{name}\"");
            return error(PlanErrorKind::SyntaxError(what), at);
        }
        Ok((i, c))
    }

    fn check_updatable(&self, c: &ColumnDescriptor) -> Result<()> {
        let kind = match (&c.generated_sql, c.identity) {
            (Some(_), _) => "a generated column",
            (None, 1) if !self.view.overrides_identities() => {
                "an identity column defined as GENERATED ALWAYS"
            }
            _ => return Ok(()),
        };
        let name = &c.name;
        let what = format!("column \"{name}\" can only be updated to DEFAULT");
        Err(PlanError::new(PlanErrorKind::GeneratedAlways(what))
            .with_detail(format!("Column \"{name}\" is {kind}.")))
    }
}

fn table_column(columns: &[ColumnDescriptor], i: usize, name: &str) -> bool {
    columns.get(i).is_some_and(|c| c.name == name)
}
