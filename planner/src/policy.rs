//! How a table's descriptor names the policy modules that it uses: generated columns call them by id, together with the columns that
//! they are asked about. Whoever writes or reads such a call does it here.

use crate::parse::ast::{Expr, ExprKind};
use crate::parse::{parse_expr, stored::column_names};
use crate::plan::{Plan, Rel, RelKind};
use catalog::exclusion::Comparison;
use catalog::{ColumnDescriptor, IndexDescriptor, TableDescriptor};
use datum::TypeId;
use datum::functions::string_any::quote_ident;

/// What a table uses a module for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Region,
    ShardKey,
}

impl Purpose {
    const ALL: [Purpose; 2] = [Purpose::Region, Purpose::ShardKey];

    /// The function that answers.
    pub fn function(self) -> &'static str {
        match self {
            Purpose::Region => "policy_region",
            Purpose::ShardKey => "policy_shard_key",
        }
    }
}

/// Whether a column's values are passed on without their padding: char values that differ in that alone are equal.
pub fn is_padded(column: &ColumnDescriptor) -> bool {
    column.type_oid == TypeId::BPCHAR.0
}

/// Columns as arguments of a call, behind the module's id.
pub fn arguments(columns: &[&ColumnDescriptor]) -> String {
    let argument = |c: &&ColumnDescriptor| {
        let cast = if is_padded(c) { "::text" } else { "" };
        format!(", {}{cast}", quote_ident(&c.name))
    };
    columns.iter().map(argument).collect()
}

/// The expression of a generated column that asks a module about other columns.
pub fn call_sql(purpose: Purpose, module: u32, columns: &[&ColumnDescriptor]) -> String {
    format!("{}({module}{})", purpose.function(), arguments(columns))
}

/// A module in use: what for, its id, and the names of the columns that it is asked about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Use {
    pub purpose: Purpose,
    pub module: u32,
    pub columns: Vec<String>,
}

/// The module that a column's value comes from.
pub fn used_by(column: &ColumnDescriptor) -> Option<Use> {
    called(column.generated_sql.as_ref()?)
}
/// The policies of a table, with the columns that they fill.
pub fn uses(table: &TableDescriptor) -> impl Iterator<Item = (&ColumnDescriptor, Use)> {
    table.columns.iter().filter_map(|c| Some((c, used_by(c)?)))
}
impl Plan {
    /// Whether a policy says where the rows of one of its scans or steps may go.
    pub fn reads_by_residency_policy(&self) -> bool {
        let held = self.slots.iter().map(|slot| &slot.rel).chain(self.ctes.iter().map(|cte| &cte.rel));
        // ON CONFLICT DO UPDATE returns stored rows without a scan.
        let mut written = self.steps.kinds().filter_map(|kind| kind.written_table());
        let mut partitions = self.partitions.iter().flat_map(|tree| &tree.leaves);
        held.chain(self.parts().filter_map(|kind| kind.source())).any(reads_by_residency_policy)
            || written.any(|table| has_residency_policy(&table.descriptor))
            || partitions.any(|leaf| has_residency_policy(&leaf.table.descriptor))
    }
}

pub(crate) fn reads_by_residency_policy(rel: &Rel) -> bool {
    let RelKind::Scan(scan) = &rel.kind else {
        return rel.inputs().into_iter().any(reads_by_residency_policy);
    };
    has_residency_policy(&scan.table.descriptor)
}

fn has_residency_policy(table: &TableDescriptor) -> bool {
    module_ids(table).next().is_some() && uses(table).any(|(_, used)| used.purpose == Purpose::Region)
}

/// Whether equal keys of a unique index always get the same region from the expression `region_sql`.
pub fn determines_region(table: &TableDescriptor, index: &IndexDescriptor, region_sql: &str) -> bool {
    let Ok(expr) = parse_expr(region_sql) else { return false };
    let is_policy = called(region_sql).is_some();
    let is_in_key = |column: &ColumnDescriptor| {
        index.columns.iter().any(|key| {
            key.column_id == column.id && key.comparison() == Comparison::Equal && key.order().is_none()
        })
    };
    column_names(&expr).iter().all(|name| {
        table
            .column_by_name(name)
            .is_some_and(|column| is_in_key(column) && (is_policy || has_one_spelling(column)))
    })
}

/// The expression that says where every stored row is. `None`: the region is not computed, or rows may have yet to move.
pub fn settled_region_sql(table: &TableDescriptor) -> Option<&str> {
    let column = table.column(table.primary.region_column_id)?;
    let is_settled = table.residency_change.is_none() && (table.placed || used_by(column).is_none());
    column.generated_sql.as_deref().filter(|_| is_settled)
}

/// Whether an expression says the same of equal values, now and later: it can tell 1.0 from 1.00, and the label of an enum may get another
/// name.
pub(crate) fn has_one_spelling(column: &ColumnDescriptor) -> bool {
    let plain = [
        TypeId::BOOL,
        TypeId::INT2,
        TypeId::INT4,
        TypeId::INT8,
        TypeId::TEXT,
        TypeId::VARCHAR,
        TypeId::UUID,
        TypeId::DATE,
        TypeId::TIMESTAMP,
        TypeId::TIMESTAMPTZ,
    ];
    plain.contains(&TypeId(column.type_oid))
}

/// Whether a column only identifies rows: it is the region, or an integer or a UUID of the primary key or of a foreign key.
pub fn is_id_column(table: &TableDescriptor, id: u32) -> bool {
    let is_in_key =
        table.primary_key().is_some_and(|key| key.columns.iter().any(|part| part.column_id == id))
            || table.foreign_keys.iter().any(|key| key.column_ids.contains(&id));
    let has_id_type = |column: &ColumnDescriptor| {
        [TypeId::INT2, TypeId::INT4, TypeId::INT8, TypeId::UUID].contains(&TypeId(column.type_oid))
    };
    table
        .column(id)
        .is_some_and(|column| id == table.primary.region_column_id || is_in_key && has_id_type(column))
}

/// The residency policy of a table's rows, or of its new partitions.
pub fn residency(table: &TableDescriptor) -> Option<Use> {
    uses(table)
        .map(|(_, used)| used)
        .find(|used| used.purpose == Purpose::Region)
        .or_else(|| of_partitions(table))
}

fn of_partitions(table: &TableDescriptor) -> Option<Use> {
    called(table.partitions_by_row()?.residency_sql.as_ref()?)
}

/// The policy that is looked at and not followed (MODE MONITOR).
pub fn watched(table: &TableDescriptor) -> Option<Use> {
    called(table.watched_residency.as_ref()?)
}
/// The policy that a job puts in force, or takes out of it.
fn changing(table: &TableDescriptor) -> Option<Use> {
    called(table.residency_change.as_ref()?.generated_sql.as_ref()?)
}

/// The modules that a table follows or is about to. It parses no SQL, so every statement can afford it.
pub fn module_ids(table: &TableDescriptor) -> impl Iterator<Item = u32> {
    let coming = table.residency_change.iter().map(|change| &change.generated_sql);
    let calls = table.columns.iter().map(|column| &column.generated_sql).chain(coming).flatten();
    calls.filter_map(|sql| {
        let (function, arguments) = sql.split_once('(')?;
        let is_policy = Purpose::ALL.iter().any(|purpose| purpose.function() == function);
        arguments.split([',', ')']).next().filter(|_| is_policy)?.parse().ok()
    })
}

/// The module of SHARD BY. `shape` may be a table's other shape.
pub fn shard_key(shape: &TableDescriptor) -> Option<Use> {
    used_by(shape.column(shape.primary.policy_column_id())?)
}

/// All of them, followed or not, with the shard key of a reshard's shape that is not in force.
pub fn all_uses(table: &TableDescriptor) -> impl Iterator<Item = Use> {
    let other = table.reshard().and(table.rewrite.as_ref()).and_then(|rewrite| shard_key(&rewrite.other));
    uses(table)
        .map(|(_, used)| used)
        .chain(watched(table))
        .chain(changing(table))
        .chain(of_partitions(table))
        .chain(other)
}

fn called(sql: &str) -> Option<Use> {
    if !sql.starts_with("policy_") {
        return None;
    }
    let expr = parse_expr(sql).ok()?;
    let mut found = None;
    expr.walk(&mut |e| found = found.take().or_else(|| use_of(e)));
    found
}
fn use_of(e: &Expr) -> Option<Use> {
    let ExprKind::Call(call) = &e.kind else { return None };
    let purpose = Purpose::ALL.into_iter().find(|p| call.name.last().is_some_and(|n| n == p.function()))?;
    let ExprKind::Number(module) = &call.args.first()?.expr.kind else { return None };
    Some(Use { purpose, module: module.parse().ok()?, columns: column_names(e) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generated_column_says_which_module_it_asks() {
        let column = |name: &str, ty: TypeId| ColumnDescriptor {
            name: name.into(),
            type_oid: ty.0,
            typmod: -1,
            ..Default::default()
        };
        let (code, day) = (column("Country", TypeId::BPCHAR), column("day", TypeId::DATE));
        let sql = call_sql(Purpose::Region, 16_385, &[&code, &day]);
        assert_eq!(sql, "policy_region(16385, \"Country\"::text, day)");
        let filled = |sql: &str| ColumnDescriptor { generated_sql: Some(sql.into()), ..Default::default() };
        let expected =
            Use { purpose: Purpose::Region, module: 16_385, columns: vec!["Country".into(), "day".into()] };
        assert_eq!(used_by(&filled(&format!("{sql}::text"))), Some(expected));
        assert_eq!(used_by(&filled("lower(policy_region)")), None);
    }
}
