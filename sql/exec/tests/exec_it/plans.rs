//! Plans over constant rows, and a way to run them.

use async_trait::async_trait;
use catalog::RoleDescriptor;
use datum::{Datum, SqlType, TypeId};
use exec::{BoxError, Engine, ExecContext, ExecError, ScanEnv, ScanSource, SharedMemory};
use futures::TryStreamExt;
use futures::stream::BoxStream;
use planner::plan::{Column, Scan, SetOpKind, VirtualScan};
use planner::program::{Order, Piece};
use planner::{CatalogView, Rel, RelKind, Relation, Scalar, TableRef};
use std::path::Path;
use std::sync::Arc;

pub fn columns(types: &[SqlType]) -> Vec<Column> {
    types.iter().enumerate().map(|(id, ty)| Column { id, name: "c".into(), ty: *ty, source: None }).collect()
}

/// Yields `rows` in their order, in batches of `batch_rows`.
pub fn values(rows: &[Vec<Datum>], types: &[SqlType], batch_rows: usize) -> Rel {
    if rows.len() <= batch_rows {
        let row = |row: &Vec<Datum>| {
            row.iter().zip(types).map(|(v, ty)| Scalar::constant(v.clone(), *ty)).collect()
        };
        return Rel::new(RelKind::Values(rows.iter().map(row).collect()), columns(types));
    }
    let (left, right) = rows.split_at(rows.len().div_ceil(batch_rows) / 2 * batch_rows);
    let [left, right] = [left, right].map(|rows| Box::new(values(rows, types, batch_rows)));
    Rel::new(RelKind::SetOp { op: SetOpKind::Union, all: true, left, right }, columns(types))
}

pub fn operator(name: &str, left: TypeId, right: TypeId) -> &'static datum::Operator {
    let found = datum::operators::by_name(name).iter().find(|o| o.left == Some(left) && o.right == right);
    found.unwrap_or_else(|| panic!("no operator {left} {name} {right}"))
}

pub fn compare(left: Scalar, name: &str, right: Scalar) -> Scalar {
    let operator = operator(name, left.ty().id, right.ty().id);
    Scalar::Operator { operator, args: vec![left, right], ty: TypeId::BOOL.plain() }
}

pub fn context(memory_limit_bytes: usize, spill_directory: Option<&Path>) -> ExecContext {
    ExecContext {
        params: Arc::default(),
        eval: datum::EvalContext::default(),
        source: Arc::new(NoTables),
        memory_limit_bytes,
        shared_memory: SharedMemory::new(usize::MAX),
        cores: 0,
        spill_directory: spill_directory.map(Path::to_owned),
        cancel: Default::default(),
        profile: None,
    }
}

pub async fn run(rel: &Rel, ctx: ExecContext) -> Result<Vec<Vec<Datum>>, ExecError> {
    let statements = planner::parse("select").expect("a statement");
    let plan = Arc::new(planner::bind(&statements[0], &NoTables, &[]).expect("a plan"));
    Engine::run(&plan, rel, ctx).await?.try_concat().await
}

struct NoTables;

#[async_trait]
impl ScanSource for NoTables {
    fn scan(&self, _: Arc<Scan>, _: ScanEnv) -> BoxStream<'static, Result<Vec<Vec<Datum>>, BoxError>> {
        unreachable!("the plans have no scans")
    }
    fn read(&self, _: &Scan, _: ScanEnv, _: Order) -> BoxStream<'static, Result<Piece, BoxError>> {
        unreachable!("the plans have no scans")
    }
    async fn virtual_scan(&self, _: &VirtualScan) -> Result<Vec<Vec<Datum>>, BoxError> {
        unreachable!("the plans have no scans")
    }
}

impl CatalogView for NoTables {
    fn current_database(&self) -> &str {
        "test"
    }
    fn current_user(&self) -> &str {
        "test"
    }
    fn search_path(&self) -> Vec<String> {
        Vec::new()
    }
    fn schema_exists(&self, _: &str) -> bool {
        false
    }
    fn relation(&self, _: Option<&str>, _: &str) -> Option<Relation> {
        None
    }
    fn table_by_id(&self, _: u32) -> Option<TableRef> {
        None
    }
    fn schema_name(&self, _: u32) -> Option<String> {
        None
    }
    fn role(&self, _: &str) -> Option<Arc<RoleDescriptor>> {
        None
    }
}
