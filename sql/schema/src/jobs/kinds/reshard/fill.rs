//! Fills the new shape of a resharded table, no faster than its replicas follow.
//!
//! The rows are unique in the shape in force, and both shapes have the same keys but for what stands in front. So no two entries
//! meet, and ranges take the blocks without a look.

use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::failure;
use crate::jobs::headroom::{self, Obstacle};
use crate::jobs::kind::JobKind;
use crate::jobs::pass::{self, Part};
use crate::jobs::runs::{Build, Encoded, Runs};
use crate::jobs::worker::Worker;
use catalog::LocalityKind;
use catalog::row::IndexCodec;
use datum::Datum;
use futures::future::BoxFuture;
use kv::{DomicileId, Span, Timestamp, key, reply::Row, request::Ingest};
use planner::TableRef;
use std::sync::Arc;
use std::time::Duration;
use tables::compiled::rewrite::resharding::OtherShape;
use tables::error::{SqlError, SqlResult};
use tokio::sync::watch;
use tokio::time::timeout;
use txn::Db;

/// How long a block waits for replicas that lag. One that is stuck slows the fill, and does not stop it.
const LAG_WAIT_MAX: Duration = Duration::from_secs(5);

/// Both shapes of a table.
pub struct Shapes {
    /// The primary index in force.
    pub source: IndexCodec,
    pub other: OtherShape,
    table: TableRef,
}

impl Shapes {
    pub fn of(table: &TableRef) -> SqlResult<Shapes> {
        let other = OtherShape::of(table)?;
        let other =
            other.ok_or_else(|| SqlError::internal(format!("table {} is not being resharded", table.id)))?;
        let source = IndexCodec::new(table.id, &table.descriptor, &table.descriptor.primary)?;
        Ok(Shapes { source, other, table: table.clone() })
    }

    /// Stored rows of the shape in force, as rows of the other.
    ///
    /// # Errors
    /// 23514, 38000: the module has no key for one.
    pub fn convert(&self, stored: &[Row]) -> SqlResult<Vec<Vec<Datum>>> {
        let table = &self.table.descriptor;
        let wanted = vec![true; table.columns.len()];
        let mut rows = vec![vec![Datum::Null; wanted.len()]; stored.len()];
        for (stored, row) in stored.iter().zip(&mut rows) {
            self.source.decode(&stored.key, &stored.value, &wanted, row)?;
        }

        let rows: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
        self.other.convert(&rows).map_err(|said| {
            let text =
                format!("the policy module has no shard key for a stored row of table \"{}\"", table.name);
            crate::jobs::failure::about_row(text, said)
        })
    }
}

/// The pass over one table. Meanwhile SHOW JOBS tells what its parts wait for, wherever they run.
pub async fn fill_everywhere(worker: &Worker, kind: &dyn JobKind, table: &TableRef) -> SqlResult<()> {
    let domiciles = table.descriptor.primary.domiciles();
    let spans = spans_of(table, &domiciles);
    let show = |obstacle: Option<Obstacle>| {
        worker.progress.lock().waiting_for = obstacle.map(|own| own.to_string()).unwrap_or_default();
    };

    let filled = tokio::select! {
        biased;
        filled = Box::pin(everywhere(worker, kind, domiciles)) => filled,
        never = Box::pin(headroom::watch(&worker.cx.db, &spans, show)) => match never {},
    };
    show(None);
    filled
}

fn spans_of(table: &TableRef, domiciles: &[DomicileId]) -> Vec<Span> {
    domiciles.iter().map(|domicile| key::table_span(*domicile, table.id)).collect()
}

/// Ingests the entries of one domicile's rows below whatever writers have written since.
pub async fn fill(cx: &Context, part: &Part, table: &TableRef) -> SqlResult<()> {
    let (shapes, spans) = (Shapes::of(table)?, spans_of(table, &[part.domicile]));
    let (source, (verdict, way)) = (shapes.source.clone(), watch::channel(Way::Unknown));
    let tell = |obstacle: Option<Obstacle>| {
        verdict.send_replace(obstacle.map_or(Way::Free, Way::Blocked));
    };

    let runs = Runs::new(Arc::new(Fill { shapes, way }));
    tokio::select! {
        biased;
        filled = Box::pin(pass::run_in(cx, part, &source, runs)) => filled?,
        never = Box::pin(headroom::watch(&cx.db, &spans, tell)) => match never {},
    }

    // Replicas that lack the entries may still serve the present. A write there returns when that time has passed.
    if table.descriptor.locality.kind() == LocalityKind::Global {
        pass::forget_position(&cx.db, part).await?;
    }
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Way {
    /// The cells have not answered yet.
    Unknown,
    Free,
    Blocked(Obstacle),
}

struct Fill {
    shapes: Shapes,
    way: watch::Receiver<Way>,
}

impl Fill {
    /// The wait for room has no limit: a full disk would refuse the writes of clients.
    async fn await_turn(&self) -> SqlResult<()> {
        let mut way = self.way.clone();
        timeout(LAG_WAIT_MAX, async { way.wait_for(|way| *way == Way::Free).await.is_ok() }).await.ok();

        let has_room = way.wait_for(|way| !matches!(way, Way::Blocked(Obstacle::Room { .. }))).await.is_ok();
        if has_room { Ok(()) } else { Err(failure::try_again("the fill has stopped")) }
    }
}

impl Build for Fill {
    fn encode(&self, rows: &[Row], _: Timestamp, out: &mut Encoded) -> SqlResult<()> {
        for row in self.shapes.convert(rows)? {
            for (target, index) in self.shapes.other.indexes().enumerate() {
                out.push(target, index, &row)?;
            }
        }
        Ok(())
    }

    fn write(
        self: Arc<Self>,
        db: Db,
        _: usize,
        block: Ingest,
        at: Timestamp,
    ) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move {
            self.await_turn().await?;
            db.ingest(Ingest { is_uncontested: true, ..block }, at).await?;
            Ok(())
        })
    }
}
