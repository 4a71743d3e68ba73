//! COPY within a session: the client's rows into a table, a query's rows to the client.

use crate::copy::hints::{BadValue, Refusal};
use crate::copy::recode::{Recoder, encoding_of};
use crate::copy::{Decoder, Encoder, Record, SkippedRows, notices};
use crate::session::Session;
use crate::session::execution::attempt::Attempt;
use crate::session::execution::run::{Bound, Mode};
use crate::session::execution::source::Source;
use crate::wire::convert::last_value;
use crate::wire::{Frontend, OUTPUT_BYTES_FLUSH, Wire, backend};
use bytes::{Bytes, BytesMut};
use datum::{Datum, DatumError, EvalContext, SqlType, TypeId};
use planner::plan::{CopyFormat, CopyFrom, CopyTo, PlanKind};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::compiled::eval::{Env, eval, eval_hosted, passes, passes_hosted};
use tables::compiled::foreign_key::{Changes, Scope};
use tables::compiled::generate::{asks_policies, compute};
use tables::compiled::modify::{Progress, Write, WriteContext};
use tables::compiled::table::TableCodec;
use tables::compiled::{Compiled, CompiledKind, Reader};
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tables::host::Host;
use tables::rights::Allowed;
use tokio_util::sync::CancellationToken;
use txn::Transaction;

/// Bytes of the client's data that are kept for another attempt.
const KEPT_BYTES_MAX: usize = 8 << 20;
/// How often the rows are written at most.
const ATTEMPTS_MAX: u32 = 10;
/// Characters of a value that an error's context shows.
const CONTEXT_CHARS_MAX: usize = 100;

impl Session {
    /// COPY ... FROM STDIN. The client's data cannot be asked for again: as long as it is small it is kept, and written again
    /// when the transaction must restart.
    ///
    /// # Errors
    /// For the client, with the line.
    pub(crate) async fn copy_from(
        &mut self,
        wire: &mut Wire,
        compiled: &Allowed<Arc<Compiled>>,
        catalog: &Arc<SessionCatalog>,
        ctx: &EvalContext,
        mode: Mode,
    ) -> SqlResult<String> {
        let (PlanKind::CopyFrom(plan), CompiledKind::CopyFrom { codec, positions, routed }) =
            (&compiled.plan.kind, &compiled.kind)
        else {
            return Err(SqlError::internal("not a COPY FROM"));
        };
        self.check_read_only(&compiled.plan)?;
        let columns: Vec<(String, SqlType)> = plan
            .input
            .iter()
            .map(|at| {
                let c = &codec.descriptor().columns[positions[*at]];
                (c.name.clone(), c.sql_type())
            })
            .collect();
        let binary = plan.options.format == CopyFormat::Binary;
        // Once the client sends rows, the statement cannot be planned again.
        self.use_tables(&compiled.plan, &catalog.snapshot).await?;
        if let Some(firing) = self.firing_of(&compiled.plan) {
            let partitions = compiled.plan.partitions.iter().flat_map(|tree| tree.tables());
            partitions.chain([&plan.table]).try_for_each(|table| firing.prepare(table))?;
        }
        backend::copy_response(&mut wire.out, true, binary, columns.len());
        wire.flush().await?;
        let mut input = Input::default();
        self.shared.sequences.lock().expect_stream();
        let start = Attempt::begin(self);
        let mut attempt = 0;
        let rows = loop {
            attempt += 1;
            self.use_tables(&compiled.plan, &catalog.snapshot).await?;
            let txn = self.transaction().for_checks();
            self.store_locks_in_block(&txn, catalog);
            txn.begin_statement();
            txn.expect_stream();
            let (scope, mut changes) = self.begin_write(catalog, &codec.table, ctx)?;
            changes.firing = self.firing_of(&compiled.plan);
            let routed = routed.as_deref().map(|write| {
                let mut cx = self.write_context(write, ctx.clone(), Arc::default(), Arc::default(), None);
                cx.guard = self.write_guard(&compiled.plan, write, &cx, Default::default());
                (write, cx)
            });
            let (mut remarks, mut skipped) = (Vec::new(), SkippedRows::default());
            let job = CopyJob {
                remarks: &mut remarks,
                skipped: &mut skipped,
                has_ambiguous_date: false,
                bad_column: None,
                routed,
                scope: scope.as_ref(),
                changes: &mut changes,
                session: self,
                plan,
                codec: codec.clone(),
                positions,
                known_unique: codec.indexes_over(&plan.made_unique()),
                columns: &columns,
                ctx,
                version: catalog.postgres_version(),
                txn,
                rows: 0,
                pending: Vec::new(),
                input: Vec::new(),
                values: Vec::new(),
                is_in_place: positions.iter().copied().eq(0..codec.columns_len()),
                pending_bytes: 0,
                together: if asks_policies(&plan.generated) { ASKED_TOGETHER } else { 1 },
            };
            let copied = job.run(wire, &mut input).await;
            let ended = match copied {
                Ok(rows) => self.end_write((&compiled.plan, ctx), scope, changes, mode).await.map(|()| rows),
                Err(e) => Err(e),
            };
            match self.end_attempt(ended).await {
                Ok(rows) => {
                    remarks.extend(skipped.summary(&plan.options));
                    skipped.notices.into_iter().chain(remarks).for_each(|remark| self.notice(remark));
                    break rows;
                }
                Err(e)
                    if attempt < ATTEMPTS_MAX && matches!(e.retry(), Retry::Restart(_)) && input.rewind() =>
                {
                    start.undo(self);
                    self.recover(e, true).await?;
                    self.services.metrics.retries.inc();
                }
                Err(e) => {
                    skipped.notices.into_iter().for_each(|notice| self.notice(notice));
                    return Err(e);
                }
            }
        };
        self.services.metrics.copied_rows.inc_by(rows);
        self.counters.inserted.add(rows);
        self.count_changes(plan.table.id, rows);
        Ok(format!("COPY {rows}"))
    }

    /// COPY ... TO STDOUT.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn copy_to(
        &mut self,
        wire: &mut Wire,
        compiled: &Allowed<Arc<Compiled>>,
        reader: &Reader,
        bound: &Bound,
        catalog: &Arc<SessionCatalog>,
        ctx: &EvalContext,
        token: &CancellationToken,
        mode: Mode,
    ) -> SqlResult<String> {
        let PlanKind::CopyTo(plan) = &compiled.plan.kind else {
            return Err(SqlError::internal("not a COPY TO"));
        };
        let source = self.open(compiled, &plan.source, reader, bound, catalog, ctx, token).await?;
        let tag = self.copy_out(wire, plan, source, ctx).await?;
        if mode.autocommit {
            self.commit().await?;
        }
        Ok(tag)
    }

    /// Sends rows as the data of COPY, and gives its tag.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn copy_out(
        &mut self,
        wire: &mut Wire,
        plan: &CopyTo,
        mut source: Source,
        ctx: &EvalContext,
    ) -> SqlResult<String> {
        let types: Vec<TypeId> = plan.source.columns.iter().map(|c| c.ty.id).collect();
        let names: Vec<&str> = plan.source.columns.iter().map(|c| c.name.as_ref()).collect();
        let binary = plan.options.format == CopyFormat::Binary;
        backend::copy_response(&mut wire.out, false, binary, types.len());
        let mut encoder = Encoder::new(plan.options.clone(), types);
        let encoding = encoding_of(&plan.options, ctx.client_encoding);
        if !binary && plan.options.header {
            try_copy_data(wire, |out| {
                let start = out.len();
                encoder.head(out, &names);
                encoding.map_or(Ok(()), |encoding| last_value(out, start, encoding, None))
            })?;
        }
        // The binary head goes with the first row (or the end), as PostgreSQL sends it and drivers expect it.
        let mut head = binary;
        let mut rows = 0u64;
        let mut next = Some(self.first_rows(&mut source).await?);
        while let Some(batch) = next {
            for row in &batch {
                let head = std::mem::take(&mut head);
                try_copy_data(wire, |out| {
                    if head {
                        encoder.head(out, &names);
                    }
                    match encoding {
                        Some(encoding) => encoder.row_in(encoding, out, ctx, row)?,
                        None => encoder.row(out, ctx, row)?,
                    }
                    Ok(())
                })?;
                if wire.out.len() >= OUTPUT_BYTES_FLUSH {
                    self.forbid_restart();
                    wire.flush().await?;
                }
            }
            rows += batch.len() as u64;
            next = self.next_rows(&mut source).await?;
        }
        if binary {
            backend::copy_data(&mut wire.out, |out| {
                if head {
                    encoder.head(out, &names);
                }
                encoder.tail(out);
            });
        }
        backend::copy_done(&mut wire.out);
        self.services.metrics.copied_rows.inc_by(rows);
        Ok(format!("COPY {rows}"))
    }
}

/// Fails as sending the rows would for their encoding. A COPY that writes asks before it commits.
pub(crate) fn check_encoding(
    plan: &CopyTo,
    rows: &[Vec<Datum>],
    ctx: &EvalContext,
) -> Result<(), DatumError> {
    let Some(encoding) = encoding_of(&plan.options, ctx.client_encoding) else { return Ok(()) };
    let columns = &plan.source.columns;
    if plan.options.header {
        columns.iter().try_for_each(|column| encoding.encode_bytes(column.name.as_bytes()).map(drop))?;
    }

    let mut encoder = Encoder::new(plan.options.clone(), columns.iter().map(|column| column.ty.id).collect());
    rows.iter().try_for_each(|row| encoder.row_in(encoding, &mut BytesMut::new(), ctx, row))
}

/// Writes a CopyData, or nothing.
fn try_copy_data(
    wire: &mut Wire,
    body: impl FnOnce(&mut BytesMut) -> Result<(), DatumError>,
) -> Result<(), DatumError> {
    let (start, mut result) = (wire.out.len(), Ok(()));
    backend::copy_data(&mut wire.out, |out| result = body(out));
    result.inspect_err(|_| wire.out.truncate(start))
}

/// What the client sends, from the beginning as long as that is small.
#[derive(Default)]
struct Input {
    kept: Vec<Bytes>,
    kept_bytes: usize,
    /// The next of the kept pieces to be read again.
    next: usize,
    too_large: bool,
    ended: bool,
}

impl Input {
    /// The next piece; `None`: that was all.
    async fn piece(&mut self, wire: &mut Wire) -> SqlResult<Option<Bytes>> {
        if let Some(piece) = self.kept.get(self.next) {
            self.next += 1;
            return Ok(Some(piece.clone()));
        }
        while !self.ended {
            match wire.next().await? {
                Frontend::CopyData(data) => {
                    self.keep(&data);
                    return Ok(Some(data));
                }
                Frontend::CopyDone => self.ended = true,
                Frontend::CopyRefused(error) => return Err(error.into()),
                Frontend::CopyFail(why) => {
                    return Err(SqlError::new(
                        SqlState::QUERY_CANCELED,
                        format!("COPY from stdin failed: {why}"),
                    ));
                }
                // As PostgreSQL: clients pipeline a Sync behind the Execute.
                Frontend::Flush | Frontend::Sync => {}
                _ => return Err(SqlError::protocol("unexpected message type during COPY from stdin")),
            }
        }
        Ok(None)
    }
    fn keep(&mut self, data: &Bytes) {
        self.kept_bytes += data.len() + size_of::<Bytes>();
        if self.kept_bytes > KEPT_BYTES_MAX {
            self.kept = Vec::new();
            self.too_large = true;
        }
        if !self.too_large {
            self.kept.push(data.clone());
            self.next = self.kept.len();
        }
    }
    /// Begins anew; `false` if the beginning is gone.
    fn rewind(&mut self) -> bool {
        self.next = 0;
        !self.too_large
    }
}

fn at_line(e: SqlError, table: &TableCodec, line: u64) -> SqlError {
    let own = format!("COPY {}, line {line}", table.descriptor().name);
    match &e.0.context {
        Some(said) if said.lines().any(|said| said.starts_with("COPY ")) => e,
        Some(of_routine) => {
            let both = format!("{of_routine}\n{own}");
            e.with_context(both)
        }
        None => e.with_context(own),
    }
}

/// Rows after which the foreign keys of all partitions are looked at.
const SIFTED_TOGETHER: u64 = 1_024;
/// Rows about which a policy is asked at once.
const ASKED_TOGETHER: usize = 500;
const ASKED_BYTES_MAX: usize = 1 << 20;

struct CopyJob<'a> {
    session: &'a mut Session,
    plan: &'a CopyFrom,
    codec: Arc<TableCodec>,
    positions: &'a [usize],
    /// It takes the rows if the table is partitioned, or routines run.
    routed: Option<(&'a Write, WriteContext)>,
    /// Indexes over columns that the data does not give and whose defaults are unique.
    known_unique: Vec<usize>,
    /// Of the data.
    columns: &'a [(String, SqlType)],
    ctx: &'a EvalContext,
    version: datum::PostgresVersion,
    txn: Transaction,
    /// Of the table's foreign keys, if it has some.
    scope: Option<&'a Scope>,
    changes: &'a mut Changes,
    rows: u64,
    /// Rows whose generated columns are to be computed, with their lines; written when there are `together`.
    pending: Vec<(u64, Vec<Datum>)>,
    /// Of their text.
    pending_bytes: usize,
    together: usize,
    /// Room for the fields of a record, and for the row that the plan makes of them.
    input: Vec<Datum>,
    values: Vec<Datum>,
    /// The plan's columns are the descriptor's, in the same order.
    is_in_place: bool,
    /// Notices for the client, if this attempt succeeds.
    remarks: &'a mut Vec<SqlError>,
    skipped: &'a mut SkippedRows,
    has_ambiguous_date: bool,
    /// The position in the data of the value that has been refused.
    bad_column: Option<usize>,
}

impl CopyJob<'_> {
    /// Writes all rows of the input, and says how many there were.
    async fn run(mut self, wire: &mut Wire, input: &mut Input) -> SqlResult<u64> {
        let fired = self.routed.as_ref().map(|(write, _)| *write).zip(self.changes.firing.clone());
        if let Some((write, firing)) = &fired {
            Box::pin(self.session.before_writes(&[*write], firing, self.ctx)).await?;
        }

        let names = self.columns.iter().map(|c| c.0.clone()).collect();
        let mut decoder = Decoder::new(self.plan.options.clone(), names);
        let mut record = Record::default();
        let table = self.codec.clone();
        let line = |e: SqlError, line: u64| at_line(e, &table, line);
        let encoding = encoding_of(&self.plan.options, self.ctx.client_encoding);
        let mut recoder =
            encoding.filter(|_| self.plan.options.format != CopyFormat::Binary).map(Recoder::new);
        loop {
            let piece = input.piece(wire).await?;
            if input.too_large {
                self.txn.forbid_restart();
            }
            let mut converted = Ok(());
            if let Some(recoder) = &mut recoder {
                let text;
                (text, converted) = recoder.convert(piece.as_deref());
                decoder.feed(text.as_bytes());
            } else if let Some(data) = &piece {
                decoder.feed(data);
            }
            loop {
                let taken = match decoder.next(&mut record, piece.is_none() && converted.is_ok()) {
                    Ok(true) => self.row(&record, decoder.line).await,
                    Ok(false) => break,
                    Err(e) => Err(e),
                };
                if let Err(error) = taken {
                    return Err(line(self.explain(error, &decoder, &record), decoder.line));
                }
            }
            converted.map_err(|e| line(e.into(), decoder.line + 1))?;
            if piece.is_none() {
                self.write_pending().await?;
                if let Some((write, firing)) = &fired {
                    Box::pin(self.session.after_writes(&[*write], firing, self.ctx)).await?;
                }
                self.remarks.extend(notices::of_first_line(&decoder));
                return Ok(self.rows);
            }
        }
    }

    /// Gives the error of the last line a hint at its likely cause.
    fn explain(&self, error: SqlError, decoder: &Decoder, record: &Record) -> SqlError {
        let types: Vec<SqlType> = self.columns.iter().map(|(_, ty)| *ty).collect();
        let value = self.bad_column.and_then(|column| {
            Some(BadValue { column, text: std::str::from_utf8(record.field(column)?).ok()? })
        });
        Refusal { decoder, types: &types, ctx: self.ctx, value }.explain(error)
    }

    /// Converts the fields of a record into `input`, and says whether all were valid. Only ON_ERROR ignore survives others.
    fn read_fields(&mut self, record: &Record, line: u64) -> SqlResult<bool> {
        self.input.clear();
        for (at, (name, ty)) in self.columns.iter().enumerate() {
            if at == record.len() {
                let text = format!("missing data for column \"{name}\"");
                return Err(SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, text));
            }
            let value = match record.field(at) {
                None => Ok(Datum::Null),
                Some(bytes) if self.plan.options.format == CopyFormat::Binary => {
                    match self.ctx.client_encoding {
                        Some(encoding) => datum::encoding::binary::from_client(encoding, ty.id, bytes)
                            .and_then(|bytes| datum::binary_format::input(*ty, &bytes, self.ctx)),
                        None => datum::binary_format::input(*ty, bytes, self.ctx),
                    }
                }
                Some(bytes) => match std::str::from_utf8(bytes) {
                    Ok(text) => {
                        if !self.has_ambiguous_date && notices::is_ambiguous_date(ty.id, text) {
                            self.has_ambiguous_date = true;
                            self.remarks.push(notices::of_date(text, line, self.ctx));
                        }
                        datum::text_format::number_forms::input_in(self.version, *ty, text, self.ctx)
                    }
                    // Escapes can make what was valid before them invalid; the decoder has looked at the whole record.
                    Err(_) => Err(DatumError::CharacterNotInRepertoire(
                        "invalid byte sequence for encoding \"UTF8\"".to_owned(),
                    )),
                },
            };
            match value {
                Ok(value) => self.input.push(value),
                Err(e) if self.plan.options.skips_bad_rows && e.is_about_input() => {
                    return self.skip(record, at, line).map(|()| false);
                }
                Err(e) => {
                    self.bad_column = Some(at);
                    return Err(self.name_field(e.into(), record, at, line, name));
                }
            }
        }

        if self.plan.options.default_marker.is_some() {
            self.input.extend((0..self.columns.len()).map(|at| Datum::Bool(record.is_default(at))));
        }
        Ok(true)
    }

    fn skip(&mut self, record: &Record, at: usize, line: u64) -> SqlResult<()> {
        let (name, value) = (&self.columns[at].0, record.field(at).map(shown));
        let counted = self.skipped.add(&self.plan.options, line, name, value.as_deref());
        counted.map_err(|e| self.name_field(e, record, at, line, name))
    }

    /// The position of the first field whose value violates a constraint of its domain.
    async fn violating_field(&mut self, record: &Record) -> SqlResult<Option<usize>> {
        let (plan, input, env) = (self.plan, &self.input, Env { ctx: self.ctx, params: &[], slots: &[] });
        let violations = [SqlState::CHECK_VIOLATION, SqlState::NOT_NULL_VIOLATION];
        for at in 0..plan.input.len() {
            let Some(check) = plan.domain_check(at).filter(|_| !record.is_default(at)) else { continue };
            match Box::pin(self.session.serving(Host::of(env.ctx), eval_hosted(check, input, env))).await {
                Ok(_) => {}
                Err(e) if violations.contains(&e.code()) => return Ok(Some(at)),
                Err(e) => return Err(e),
            }
        }
        Ok(None)
    }

    async fn row(&mut self, record: &Record, line: u64) -> SqlResult<()> {
        if !self.read_fields(record, line)? {
            return Ok(());
        }
        if self.plan.options.skips_bad_rows
            && let Some(at) = self.violating_field(record).await?
        {
            return self.skip(record, at, line);
        }

        let mut row = std::mem::take(&mut self.values);
        row.clear();
        let is_kept = match self.ctx.host {
            Some(_) => self.evaluate_hosted(&mut row).await?,
            None => self.evaluate(&mut row)?,
        };
        if !is_kept {
            self.values = row;
            return Ok(());
        }
        if self.plan.generated.is_empty() || self.routed.is_some() {
            self.write(&mut row).await?;
            self.values = row;
            return Ok(());
        }

        self.pending.push((line, row));
        self.pending_bytes +=
            (0..self.columns.len()).filter_map(|at| record.field(at)).map(<[u8]>::len).sum::<usize>();
        if self.pending.len() < self.together && self.pending_bytes < ASKED_BYTES_MAX {
            return Ok(());
        }
        Box::pin(self.write_pending()).await
    }

    /// As `evaluate`, for expressions that may wait for the session.
    async fn evaluate_hosted(&mut self, row: &mut Vec<Datum>) -> SqlResult<bool> {
        let (plan, input, env) = (self.plan, &self.input, Env { ctx: self.ctx, params: &[], slots: &[] });
        let evaluated = async {
            for value in &plan.values {
                row.push(eval_hosted(value, input, env).await?);
            }
            passes_hosted(plan.filter.as_ref(), row, env).await
        };
        self.session.serving(Host::of(env.ctx), evaluated).await
    }

    async fn write_pending(&mut self) -> SqlResult<()> {
        self.pending_bytes = 0;
        let (lines, mut rows): (Vec<u64>, Vec<Vec<Datum>>) =
            std::mem::take(&mut self.pending).into_iter().unzip();
        let env = Env { ctx: self.ctx, params: &[], slots: &[] };
        if let Err(error) = compute(&self.plan.generated, &mut rows, env) {
            // Of one of them: each alone says which.
            for (row, line) in rows.iter_mut().zip(lines) {
                compute(&self.plan.generated, std::slice::from_mut(row), env)
                    .map_err(|e| at_line(e.into(), &self.codec, line))?;
            }
            return Err(error.into());
        }
        for (row, line) in rows.iter_mut().zip(lines) {
            self.write(row).await.map_err(|e| at_line(e, &self.codec, line))?;
        }
        Ok(())
    }
    async fn write(&mut self, row: &mut [Datum]) -> SqlResult<()> {
        if self.routed.is_some() {
            return Box::pin(self.route(row.to_vec())).await;
        }
        let mut spread = Vec::new();
        if !self.is_in_place {
            spread.resize(self.codec.columns_len(), Datum::Null);
            self.positions.iter().zip(&*row).for_each(|(at, value)| spread[*at] = value.clone());
        }
        let full = if self.is_in_place { &mut *row } else { &mut spread[..] };
        if let Some(at) = self.codec.row_id.filter(|at| full[*at].is_null()) {
            let ids = &self.session.services.row_ids;
            full[at] = Datum::Int8(if self.rows == 0 { ids.next() } else { ids.following() });
        }

        let full = if self.is_in_place { &*row } else { &spread[..] };
        self.codec.check_row(&self.plan.checks, row, full, Env { ctx: self.ctx, params: &[], slots: &[] })?;
        self.codec.check_new_keys(full, &self.known_unique, self.ctx)?;
        let unsettled = Some(&mut self.changes.unsettled);
        if let Err(e) = self.codec.insert_deferring(&self.txn, full, &self.known_unique, unsettled).await {
            // The conflict is of some buffered row, not of this line.
            let e = self.session.name_conflict(e);
            return Err(if e.0.context.is_none() {
                e.with_context(format!("COPY {}", self.codec.descriptor().name))
            } else {
                e
            });
        }
        self.codec.show_written(full, self.ctx);
        self.changes.inserted(full)?;
        if let Some(scope) = self.scope {
            Box::pin(self.changes.sift(scope)).await?;
        }
        self.rows += 1;
        Ok(())
    }

    async fn route(&mut self, row: Vec<Datum>) -> SqlResult<()> {
        let Some((write, cx)) = &self.routed else {
            return Err(SqlError::internal("COPY has no write for its rows"));
        };
        let (mut progress, mut returned) = (Progress::new(std::mem::take(self.changes)), Vec::new());
        let written = write.run(cx, vec![row], &mut progress, &mut returned);
        let written = self.session.serving(Host::of(self.ctx), written).await;
        *self.changes = progress.changes;
        written.map_err(|error| match error.0.txn {
            // A conflict is of some buffered row, not of this line.
            Some(_) => self
                .session
                .name_conflict(error)
                .with_context(format!("COPY {}", self.codec.descriptor().name)),
            None => error,
        })?;

        // As in PostgreSQL, a row counts even if the view's INSTEAD OF trigger skips it.
        self.rows += if self.codec.descriptor().is_plain_view() { 1 } else { progress.count };
        match self.scope.filter(|_| self.rows.is_multiple_of(SIFTED_TOGETHER)) {
            Some(scope) => self.changes.sift(scope).await,
            None => Ok(()),
        }
    }

    /// Computes the row of the last record, and says whether it passes the WHERE clause.
    fn evaluate(&self, row: &mut Vec<Datum>) -> Result<bool, DatumError> {
        let env = Env { ctx: self.ctx, params: &[], slots: &[] };
        for value in &self.plan.values {
            row.push(eval(value, &self.input, env)?);
        }
        passes(self.plan.filter.as_ref(), row, env)
    }

    fn name_field(&self, e: SqlError, record: &Record, at: usize, line: u64, column: &str) -> SqlError {
        let table = &self.codec.descriptor().name;
        if self.plan.options.format == CopyFormat::Binary {
            return e.with_context(format!("COPY {table}, line {line}, column {column}"));
        }
        let value = record.field(at).map_or_else(|| "null input".to_owned(), shown);
        e.with_context(format!("COPY {table}, line {line}, column {column}: {value}"))
    }
}

/// The beginning of a field in quotes, for a message.
fn shown(field: &[u8]) -> String {
    let text = String::from_utf8_lossy(field);
    let start: String = text.chars().take(CONTEXT_CHARS_MAX).collect();
    let dots = if start.len() < text.len() { "..." } else { "" };
    format!("\"{start}{dots}\"")
}
