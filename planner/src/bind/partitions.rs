//! Partitioned tables and parents in the binder: what their names stand for, and the expressions in their definitions.

use super::Binder;
use super::index::{Place, bind_stored, define, with_aliases};
use super::resolve::can_coerce;
use super::same::same;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind};
use crate::parse::ddl::{CreateTable, ObjectName, WrittenExpr};
use crate::partitions::{Tree, holders, is_widened, spans_children, widened};
use crate::plan::PlanKind;
use crate::scalar::Scalar;
use crate::view::{CatalogView, Relation, TableRef};
use catalog::index::IndexExpression;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::functions::partitions::SATISFIES_HASH;
use datum::record::RowType;
use datum::{CastContext, Datum, DatumError, EvalContext, SqlType, TypeId};
use std::sync::Arc;

const BOUND: &str = "partition bound";

/// A relation as a statement sees it. Under ONLY a partitioned table has no partitions.
pub(super) fn as_named(relation: Relation, name: &ObjectName) -> Relation {
    match relation {
        Relation::Table(table) if table.descriptor.is_partitioned() => {
            let mut table = widened(&table);
            if let Some(by) = Arc::make_mut(&mut table.descriptor).partitioning.as_mut().filter(|_| name.only)
            {
                by.members.clear();
            }
            Relation::Table(table)
        }
        Relation::Table(table) if table.descriptor.has_children() && !name.only => {
            Relation::Table(widened(&table))
        }
        other => other,
    }
}

/// The identity column that a column of a partition shares in a database of 18, with the table above that declares it.
pub fn shared_identity(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    column: &ColumnDescriptor,
) -> Option<(TableRef, ColumnDescriptor)> {
    let may_share = column.not_null && column.default_sql.is_none() && column.generated_sql.is_none();
    let parent_id = table.parent_id().filter(|_| may_share && view.postgres_version().is_18())?;

    let above = |below: &TableRef| view.table_by_id(below.descriptor.parent_id()?);
    std::iter::successors(view.table_by_id(parent_id), above).find_map(|owner| {
        let declared = owner.descriptor.shared_column(column).filter(|own| own.identity != 0)?.clone();
        Some((owner, declared))
    })
}

/// The columns that a new table gets from its parents and does not declare itself.
pub(super) fn inherited_columns(view: &dyn CatalogView, create: &CreateTable) -> Vec<ColumnDescriptor> {
    let mut columns: Vec<ColumnDescriptor> = Vec::new();
    for name in &create.inherits {
        let Some(Relation::Table(parent) | Relation::View(parent)) =
            view.relation(name.schema.as_deref(), &name.name)
        else {
            continue;
        };
        for column in parent.descriptor.visible_columns() {
            if create.columns.iter().all(|own| own.name != column.name)
                && columns.iter().all(|own| own.name != column.name)
            {
                columns.push(column.clone());
            }
        }
    }
    columns
}

/// The conjuncts of a table's checks that no stored row makes false. They name columns by their positions.
pub(crate) fn proven_checks(view: &dyn CatalogView, table: &TableDescriptor) -> Vec<Scalar> {
    let proven = table.declared_checks().filter(|check| !check.not_valid && !check.not_enforced);
    let bound = proven.filter_map(|check| {
        let mut bound =
            bind_stored(view, table, &with_aliases(table, &check.check_sql).ok()?, Place::Predicate).ok()?;
        crate::rules::fold(&mut bound);
        Some(bound)
    });
    bound.flat_map(Scalar::conjuncts).filter(crate::rules::is_immutable).collect()
}

/// Whether a table's checks and NOT NULL constraints prove that no row violates this check.
pub fn is_implied_check(view: &dyn CatalogView, table: &TableDescriptor, sql: &str) -> bool {
    let bound = with_aliases(table, sql).and_then(|sql| bind_stored(view, table, &sql, Place::Predicate));
    let Ok(mut check) = bound else { return false };
    crate::rules::fold(&mut check);

    let required = table.columns.iter().enumerate().filter(|(_, column)| column.not_null);
    let mut known = proven_checks(view, table);
    known.extend(required.map(|(at, column)| Scalar::is_absent(Scalar::column(at, column.sql_type()), true)));
    crate::rules::implies(&[Scalar::Not(Box::new(check))], &Scalar::Not(Box::new(Scalar::And(known))))
}

impl Binder<'_> {
    /// Only the stored check of a partition may ask for a hash without naming the table.
    pub(super) fn check_hashed_table(&self, function: &str, args: &[Scalar]) -> Result<()> {
        if function != SATISFIES_HASH || self.is_stored {
            return Ok(());
        }
        let mut table = args[0].clone();
        crate::rules::fold(&mut table);
        if matches!(table.as_const(), Some(Datum::Oid(0))) {
            return Err(
                DatumError::InvalidParameterValue("could not open relation with OID 0".to_owned()).into()
            );
        }
        Ok(())
    }

    /// Gives a call of that function its keys as one row, which knows their types even where they are NULL. `written`: the types
    /// of the arguments as written. With `spread`, the one key is an array of them, and the field is called `variadic`.
    pub(super) fn pack_hashed_keys(
        &self,
        function: &str,
        args: &mut Vec<Scalar>,
        written: &[TypeId],
        spread: &mut bool,
    ) {
        const FIRST_KEY: usize = 3;

        if function != SATISFIES_HASH || self.is_stored || args.len() <= FIRST_KEY {
            return;
        }
        let fields = args.split_off(FIRST_KEY);
        let type_of = |(key, written): (&Scalar, &TypeId)| match key.as_const() {
            Some(Datum::Null) => written.plain(),
            _ => key.ty(),
        };
        let types = fields.iter().zip(&written[FIRST_KEY..]).map(type_of).collect();
        let row_type = match std::mem::take(spread) {
            true => RowType::anonymous(Arc::from([Arc::<str>::from("variadic")]), types),
            false => RowType::unnamed(types),
        };
        args.push(Scalar::WholeRow { row_type: Arc::new(row_type), fields, witness: None });
    }

    /// The table that a statement writes. New rows go to a parent itself. `verb`: as for `write_target`.
    pub(super) fn as_written(&self, table: TableRef, verb: &str) -> TableRef {
        let is_narrowed = spans_children(&table.descriptor) && matches!(verb, "insert into" | "copy to");
        let narrowed = is_narrowed.then(|| self.view.table_by_id(table.id)).flatten();
        narrowed.map(|own| super::xmin::stamped_like(own, &table.descriptor)).unwrap_or(table)
    }

    /// Gives a written partition the identity columns that it shares with the tables above it.
    pub(super) fn share_identities(&mut self, table: &mut TableRef) {
        for at in 0..table.descriptor.columns.len() {
            let shared = shared_identity(self.view, &table.descriptor, &table.descriptor.columns[at]);
            let Some((owner, declared)) = shared else { continue };
            self.uses(owner.id, owner.version);

            let own = &mut Arc::make_mut(&mut table.descriptor).columns[at];
            (own.identity, own.owned_sequence) = (declared.identity, declared.owned_sequence);
        }
    }

    /// A plan depends on the excluded children too, since they may lose their checks.
    pub(super) fn uses_children(&mut self, table: &TableRef) {
        if spans_children(&table.descriptor) {
            self.versions.extend(holders(table, self.view).iter().map(|holder| (holder.id, holder.version)));
            self.versions.sort_unstable();
            self.versions.dedup();
        }
    }

    pub(crate) fn uses_tree(&mut self, tree: &Tree) {
        self.versions.extend(tree.tables().map(|table| (table.id, table.version)));
        self.versions.sort_unstable();
        self.versions.dedup();
    }

    /// The partitions of each partitioned table that these parts of a statement write.
    pub(crate) fn written_trees<'k>(
        &mut self,
        parts: impl Iterator<Item = &'k PlanKind>,
    ) -> Result<Vec<Arc<Tree>>> {
        let mut trees: Vec<Arc<Tree>> = Vec::new();
        for part in parts {
            let table =
                if let PlanKind::CopyFrom(copy) = part { Some(&copy.table) } else { part.written_table() };
            let Some(named) = table.filter(|table| is_widened(&table.descriptor)) else { continue };
            if let Some(root) =
                self.view.table_by_id(named.id).filter(|_| !trees.iter().any(|tree| tree.is_of(named)))
            {
                let tree = Tree::whole(&root, self.view)?;
                self.uses_tree(&tree);
                trees.push(Arc::new(tree));
            }
        }
        Ok(trees)
    }
}

/// Checks a key of PARTITION BY that is no column, and gives it the form that the descriptor keeps.
///
/// # Errors
/// For the client.
pub fn key_expression(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    written: &WrittenExpr,
    ctx: &EvalContext,
) -> Result<IndexExpression> {
    let expression = define(view, table, written, Place::PartitionKey, ctx)?;
    if expression.column_ids.is_empty() {
        return Err(PlanErrorKind::InvalidObjectDefinition(
            "cannot use constant expression as partition key".into(),
        )
        .into());
    }
    Ok(expression)
}

/// Binds an expression of FOR VALUES as a value of the key `column` of type `ty`.
///
/// # Errors
/// For the client.
pub fn bound_value(view: &dyn CatalogView, expr: &Expr, column: &str, ty: SqlType) -> Result<Scalar> {
    let mut named = None;
    expr.walk(&mut |part| named = named.or(matches!(part.kind, ExprKind::Column(_)).then_some(part.at)));
    if let Some(at) = named {
        let what = "cannot use column reference in partition bound expression".to_owned();
        return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)).at(at));
    }

    let value = super::constant(expr, BOUND, view)?;
    if !can_coerce(value.ty().id, ty.id, CastContext::Assignment) {
        let what = format!("specified value cannot be cast to type {} for column \"{column}\"", ty.id);
        return Err(PlanError::new(PlanErrorKind::DatatypeMismatch(what)).at(expr.location()));
    }
    let mut binder = Binder::new(view, Vec::new());
    let value = binder.coerce(value, ty, CastContext::Assignment, expr.location())?;
    binder.check_calls()?;
    Ok(value)
}

/// Whether two checks say the same of a table's rows.
pub fn is_same_check(view: &dyn CatalogView, table: &TableDescriptor, a: &str, b: &str) -> bool {
    // A parent and its child may come from different releases.
    let [a, b] = [a, b].map(catalog::strict::without_marks);
    let bound = |sql: &str| {
        with_aliases(table, sql).and_then(|sql| bind_stored(view, table, &sql, Place::Predicate)).ok()
    };
    a == b || bound(&a).zip(bound(&b)).is_some_and(|(a, b)| same(&a, &b))
}

/// The text of a value as a constant of its type.
pub(crate) fn typed_literal(text: &str, ty: SqlType) -> String {
    let text = super::shown_default::literal(text, ty);
    match text.strip_suffix(&format!("::{ty}")) {
        Some(quoted) => format!("{quoted}::{}", super::deparse::type_name(ty)),
        None => text,
    }
}
