//! `meridian cell quarantine`: the command, and the decoding of exported rows, which the cell does for it.
//!
//! The command addresses one cell directly, because the registry may be among the ranges in trouble.

use crate::remote;
use anstream::println;
use catalog::{Descriptor, TableDescriptor, reserved, row::IndexCodec};
use cell::node::QuarantinedRow;
use clap::{Args, Subcommand};
use control::registry::hex;
use datum::{Datum, EvalContext, text_format};
use kv::key;
use proto::{
    AdminClient,
    wire::{QuarantineExport, QuarantineRequest, quarantine_request::Action},
};
use serde_json::{Map, Value, json};
use std::{io::Write, path::PathBuf, time::Duration};
use txn::Db;

/// How long the cell may take to read a page of rows and their descriptors.
const ANSWER_WAIT: Duration = Duration::from_secs(35);

#[derive(Subcommand)]
pub enum Task {
    /// Shows the quarantined replicas of a cell, each with its reason
    List {
        #[command(flatten)]
        cell: CellAddress,
    },
    /// Prints the row versions of a quarantined replica, one JSON object per line
    Export {
        #[command(flatten)]
        cell: CellAddress,
        /// The range's number
        #[arg(long)]
        range: u64,
        /// The region in which this command runs; a cell exports rows only within its own
        #[arg(long)]
        region: String,
    },
    /// Gives up a quarantined replica, so that it is deleted and rebuilt from the others
    Discard {
        #[command(flatten)]
        cell: CellAddress,
        /// The range's number
        #[arg(long)]
        range: u64,
        /// Confirms that commits which only this replica has are lost
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args)]
pub struct CellAddress {
    /// host:port of the cell
    address: String,
    /// Directory with ca.crt, node.crt and node.key of an admin
    #[arg(long)]
    certs: PathBuf,
}

impl CellAddress {
    async fn connect(&self) -> anyhow::Result<AdminClient> {
        let (dialer, _) = remote::dialer(&self.certs)?;
        Ok(AdminClient::connect(&dialer, &self.address, ANSWER_WAIT).await?)
    }
}

/// # Errors
/// The cell does not answer, or refuses.
pub async fn run(task: Task) -> anyhow::Result<()> {
    match task {
        Task::List { cell } => {
            let reply = cell.connect().await?.quarantine(QuarantineRequest::default()).await?;
            println!("{:<8} REASON", "RANGE");
            for replica in reply.replicas {
                println!("{:<8} {}", replica.range_id, replica.reason);
            }
        }
        Task::Export { cell, range, region } => {
            export(cell.connect().await?, QuarantineExport { range_id: range, region, ..Default::default() })
                .await?;
        }
        Task::Discard { cell, range, yes } => {
            anyhow::ensure!(
                yes,
                "the replica may hold the only copy of acknowledged commits; export it, then add --yes"
            );
            let action = Some(Action::DiscardRangeId(range));
            cell.connect().await?.quarantine(QuarantineRequest { action }).await?;
            println!("the replica is discarded, and is deleted once range {range} has removed it");
        }
    }
    Ok(())
}

async fn export(mut client: AdminClient, mut page: QuarantineExport) -> anyhow::Result<()> {
    loop {
        let reply =
            client.quarantine(QuarantineRequest { action: Some(Action::Export(page.clone())) }).await?;
        reply.rows.iter().try_for_each(|row| writeln!(std::io::stdout(), "{row}"))?;
        if reply.cursor.is_empty() {
            return Ok(());
        }
        page.cursor = reply.cursor;
    }
}

/// Decodes rows by the current catalog. Entries of secondary indexes are left out, and rows that it cannot decode are given as bytes.
///
/// # Errors
/// The catalog does not answer.
pub async fn to_json(db: &Db, rows: Vec<QuarantinedRow>) -> anyhow::Result<Vec<String>> {
    let mut lines = Vec::new();
    let by_index: Vec<&[QuarantinedRow]> = rows.chunk_by(|a, b| index_of(a) == index_of(b)).collect();
    for rows in by_index {
        let (table_id, index_id) = index_of(&rows[0]);
        let stored = match table_id >= key::TABLE_FIRST_USER {
            true => db.get(reserved::descriptor_key(table_id)).await?,
            false => None,
        };
        let descriptor = stored.map(|bytes| Descriptor::decode_checked(table_id, &bytes)).transpose()?;
        let table = descriptor.as_ref().and_then(Descriptor::table);
        if table.is_some_and(|table| table.indexes.iter().any(|index| index.id == index_id)) {
            continue;
        }

        let table = table.filter(|table| table.primary.id == index_id);
        let codec = table.map(|table| IndexCodec::new(table_id, table, &table.primary)).transpose()?;
        lines.extend(rows.iter().map(|row| describe(row, table.zip(codec.as_ref())).to_string()));
    }
    Ok(lines)
}

fn index_of(row: &QuarantinedRow) -> (u32, u32) {
    key::split_prefix(&row.key).map_or((0, 0), |(_, table, index, _)| (table, index))
}

fn describe(row: &QuarantinedRow, table: Option<(&TableDescriptor, &IndexCodec)>) -> Value {
    let (context, mut written_at) = (EvalContext::default(), String::new());
    let micros = (row.written_at.wall_ns / 1_000) as i64 + datum::datetime::UNIX_EPOCH_MICROS;
    datum::datetime::write_timestamptz(&mut written_at, micros, &context);

    let mut object = json!({
        "table_id": index_of(row).0,
        "key": hex(&row.key),
        "written_at": written_at,
        "deleted": row.value.is_none(),
        "intent": row.is_intent,
    });
    match table.and_then(|(table, codec)| Some((table, columns(row, table, codec, &context)?))) {
        Some((table, columns)) => {
            object["table"] = json!(table.name);
            object["row"] = Value::Object(columns);
        }
        None => object["value"] = json!(row.value.as_deref().map(hex)),
    }
    object
}

/// The columns in PostgreSQL's text format. A deletion has only those of the primary key.
fn columns(
    row: &QuarantinedRow,
    table: &TableDescriptor,
    codec: &IndexCodec,
    context: &EvalContext,
) -> Option<Map<String, Value>> {
    let values: Vec<(usize, Datum)> = match &row.value {
        Some(value) => {
            let wanted: Vec<bool> = table.columns.iter().map(|column| column.is_public()).collect();
            let mut values = vec![Datum::Null; wanted.len()];
            codec.decode(&row.key, value, &wanted, &mut values).ok()?;
            values.into_iter().enumerate().filter(|(position, _)| wanted[*position]).collect()
        }
        None => {
            let positions = codec.declared_columns().iter().map(|column| column.position);
            positions.zip(codec.declared_values(&row.key)?).collect()
        }
    };

    let named = values.into_iter().map(|(position, value)| {
        let column = table.columns.get(position)?;
        let text = (!matches!(value, Datum::Null))
            .then(|| text_format::output(&value, column.sql_type().id, context));
        Some((column.name.clone(), json!(text)))
    });
    named.collect()
}
