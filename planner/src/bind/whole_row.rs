//! A table's row as one value (`t`, `t.*`), which is NULL where an outer join found no row.
//!
//! A real row may consist of NULLs, so a *witness* tells the two apart: a column that only padding makes NULL. A table's
//! primary key is one. Any other source gets a constant *marker* column below the join. Markers would hinder the rules, so a
//! statement is bound without them, and once more if it turns out to need one.

use super::Binder;
use super::scope::{Scope, ScopeColumn, ScopeTable};
use crate::error::Result;
use crate::parse::ast::{Expr, ExprKind, OperatorName};
use crate::plan::{Column, Rel};
use crate::scalar::Scalar;
use datum::TypeId;
use datum::record::RowType;
use std::borrow::Cow;
use std::sync::Arc;

/// Whether outer joins get markers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Markers {
    Off,
    /// They are off, and an expression needed one.
    Missed,
    On,
}

/// How to tell whether a table contributes to a row of its FROM clause.
#[derive(Clone)]
pub enum Presence {
    Always,
    /// The old row of an INSERT, or the new row of a DELETE.
    Never,
    Witness(Column),
    /// An outer join may pad the table, and markers are off.
    Unmarked,
}

/// Lets the name of a function in FROM that has one column stand for that column's value, not for a row. The value becomes
/// a hidden column with a name that nobody can write.
pub(super) fn stand_for_value(table: &mut ScopeTable) {
    let column = Column { name: "".into(), ..table.columns[0].column.clone() };
    table.columns.push(ScopeColumn { column, hidden: true, expr: None });
}

/// Whether `stand_for_value` has made the column. One that a table has gained since a view was made is hidden and nameless too.
fn stands_for_value(column: &ScopeColumn) -> bool {
    column.hidden && column.column.name.is_empty() && column.column.source.is_none()
}

impl Binder<'_> {
    /// Gives witnesses to the tables on a side that an outer join may pad.
    pub(super) fn nullable_side(&mut self, (rel, mut scope): (Rel, Scope)) -> (Rel, Scope) {
        let mut marker = None;
        for table in scope.tables.iter_mut().filter(|t| matches!(t.presence, Presence::Always)) {
            table.presence = match self.key_column(table) {
                Some(key) => Presence::Witness(key),
                None if self.markers == Markers::On => {
                    let new = || Column {
                        id: self.fresh(),
                        name: "present".into(),
                        ty: TypeId::BOOL.plain(),
                        source: None,
                    };
                    Presence::Witness(marker.get_or_insert_with(new).clone())
                }
                None => Presence::Unmarked,
            };
            self.pad_virtual(table, &mut scope.columns);
        }

        let Some(marker) = marker else { return (rel, scope) };
        let columns = rel.columns.clone();
        (rel.project(columns, vec![(marker, Scalar::bool(true))]), scope)
    }

    /// Makes the virtual columns of a table NULL where an outer join pads it. `unqualified` may hold copies of them.
    fn pad_virtual(&mut self, table: &mut ScopeTable, unqualified: &mut [ScopeColumn]) {
        let mut ids: Vec<usize> = table.columns.iter().map(|own| own.column.id).collect();
        ids.retain(|id| self.virtual_ids.contains(id));
        if ids.is_empty() {
            return;
        }
        let Some(witness) = self.witness(table) else { return };

        for own in table.columns.iter_mut().chain(unqualified).filter(|own| ids.contains(&own.column.id)) {
            let (is_padded, ty) = (Scalar::IsNull { arg: witness.clone(), negated: false }, own.column.ty);
            let whens = vec![(is_padded, Scalar::null(ty))];
            own.expr = Some(Scalar::Case { whens, otherwise: Box::new(own.scalar()), ty });
        }
    }

    fn key_column(&self, table: &ScopeTable) -> Option<Column> {
        let key = match super::ctid::carried_ctid(table) {
            Some(_) => crate::partitions::TABLEOID_ID,
            None => self.view.table_by_id(table.oid)?.descriptor.primary.columns.last()?.column_id,
        };
        table.columns.iter().map(|c| &c.column).find(|c| c.source == Some((table.oid, key))).cloned()
    }

    /// The witness for a value of the table's whole row.
    pub(super) fn witness(&mut self, table: &ScopeTable) -> Option<Box<Scalar>> {
        match &table.presence {
            Presence::Always => None,
            Presence::Never => Some(Box::new(Scalar::null(TypeId::BOOL))),
            Presence::Witness(column) => Some(Box::new(Scalar::column(column.id, column.ty))),
            Presence::Unmarked => {
                self.markers = Markers::Missed;
                None
            }
        }
    }

    pub(super) fn whole_row(&mut self, table: &ScopeTable) -> Scalar {
        if let Some(value) = table.columns.iter().find(|c| stands_for_value(c)) {
            return value.scalar();
        }

        let witness = self.witness(table);

        // In a view, it has the columns that the table has now (`as_defined`).
        let is_dropped = |c: &ScopeColumn| table.oid != 0 && c.expr.is_some() && c.column.source.is_none();
        let is_added = |c: &ScopeColumn| table.oid != 0 && c.column.name.is_empty();
        let visible = || table.columns.iter().filter(|c| (!c.hidden || is_added(c)) && !is_dropped(c));
        visible().for_each(|column| self.note_named(column));
        // A stored table's row has the table's type, whatever an alias calls the columns.
        let stored = self.view.table_by_id(table.oid);
        let own_name = |column: &Column| {
            let (_, id) = column.source?;
            stored
                .as_ref()?
                .descriptor
                .columns
                .iter()
                .find(|c| c.id == id)
                .map(|c| Arc::<str>::from(c.name.as_str()))
        };
        let names = visible().map(|c| own_name(&c.column).unwrap_or_else(|| c.column.name.clone())).collect();
        let fields: Vec<Scalar> = visible().map(|c| c.scalar()).collect();
        let own = stored.as_ref().map(|stored| stored.descriptor.row_type(stored.id));
        let own =
            own.filter(|own| own.types.iter().map(|ty| ty.id).eq(fields.iter().map(|field| field.ty().id)));
        let row_type =
            own.unwrap_or_else(|| RowType::anonymous(names, fields.iter().map(Scalar::ty).collect()));
        Scalar::WholeRow { row_type: Arc::new(row_type), fields, witness }
    }

    /// The table of `table.*`.
    pub(super) fn starred_table(&mut self, parts: &[String], at: usize) -> Result<ScopeTable> {
        let table = parts.last().map_or("", String::as_str);
        let schema = parts.len().checked_sub(2).map(|i| parts[i].as_str());
        let table = self.scope_table(schema, table, at)?;
        self.note_star(&table.columns);
        Ok(table)
    }

    /// A list in which each `row.*` of no table has become the fields of that row.
    pub(super) fn with_fields_listed<'e>(&mut self, items: &'e [Expr]) -> Result<Cow<'e, [Expr]>> {
        let starred = |item: &Expr| match &item.kind {
            ExprKind::Field { expr, name } if name == "*" => Some(expr.clone()),
            ExprKind::Star(parts) => Some(Box::new(Expr::new(item.at, ExprKind::Column(parts.clone())))),
            _ => None,
        };
        if items.iter().all(|item| starred(item).is_none()) {
            return Ok(Cow::Borrowed(items));
        }

        let mut listed = Vec::with_capacity(items.len());
        for item in items {
            let Some((row, fields)) = starred(item).zip(self.expanded(item)?) else {
                listed.push(item.clone());
                continue;
            };
            let field = |(name, _)| Expr::new(item.at, ExprKind::Field { expr: row.clone(), name });
            listed.extend(fields.into_iter().map(field));
        }
        Ok(Cow::Owned(listed))
    }

    /// The columns that an item of a list stands for, if it is `table.*`.
    pub(super) fn spread(&mut self, item: &Expr) -> Result<Option<Vec<Scalar>>> {
        match &item.kind {
            ExprKind::Star(parts) if !parts.is_empty() && !self.is_starred_variable(parts) => {
                let columns = self.starred_table(parts, item.at)?.columns;
                Ok(Some(columns.iter().filter(|c| !c.hidden).map(|c| c.scalar()).collect()))
            }
            _ => Ok(self.expanded(item)?.map(|fields| fields.into_iter().map(|(_, field)| field).collect())),
        }
    }
}

/// The fields of two operands that are compared field by field. Whole rows of one type are not: they compare as values, in
/// which NULL equals NULL.
pub(super) fn compared_fields(left: &Scalar, right: &Scalar) -> Option<(Vec<Scalar>, Vec<Scalar>)> {
    use Scalar::{Row, WholeRow};
    let type_of = |field: &Scalar| field.ty().id;
    match (left, right) {
        (WholeRow { fields: l, .. }, WholeRow { fields: r, .. })
            if l.iter().map(type_of).eq(r.iter().map(type_of)) =>
        {
            None
        }
        (Row(l) | WholeRow { fields: l, .. }, Row(r) | WholeRow { fields: r, .. }) => {
            Some((l.clone(), r.clone()))
        }
        _ => None,
    }
}

/// Whether `*=` or one of its kin takes its operands as values. Between two ROW constructors it would apply to each field.
pub(super) fn compares_images(op: &OperatorName, left: &Scalar, right: &Scalar) -> bool {
    op.name.starts_with('*') && !matches!((left, right), (Scalar::Row(_), Scalar::Row(_)))
}
