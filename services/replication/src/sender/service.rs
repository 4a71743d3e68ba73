//! Runs replication commands against the slots of a router.

use super::command::{self, Command, Create, SnapshotAction, Start};
use super::link::Link;
use super::snapshot;
use crate::changes::{self, Tick};
use crate::pgoutput::Lsn;
use crate::plugin::Decoder;
use crate::slots::{ActiveSlot, Caller, IfActive, Lifetime, Slots};
use async_trait::async_trait;
use catalog::DatabaseDescriptor;
use datum::context::SessionInfo;
use datum::{Datum, EvalContext, TypeId};
use router::session::config::parameter::SNAPSHOT_REGION;
use router::session::shared::SessionShared;
use router::session::{ReplicationCommands, ReplicationSession};
use router::wire::{Wire, backend, row};
use sha2::{Digest, Sha256};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::compiled::Field;
use tables::error::{SqlError, SqlResult, SqlState};

/// Positions survive every failover, so there is only one timeline.
const TIMELINE: i32 = 1;

/// Serves all replication connections of a router.
pub struct Sender {
    slots: Arc<Slots>,
    system_id: u64,
}

#[async_trait]
impl ReplicationCommands for Sender {
    fn is_command(&self, text: &str) -> bool {
        command::keyword(text).is_some()
    }

    async fn run(&self, session: ReplicationSession<'_>, wire: &mut Wire, text: &str) -> SqlResult<()> {
        let (command, caller) = (command::parse(text)?, Caller::of(&session.shared())?);
        match command {
            Command::Identify => self.identify(&session, wire)?,
            Command::Create(create) => self.create(session, wire, &caller, &create).await?,
            Command::Start(start) => self.start(session, wire, &caller, &start).await?,
            Command::Drop { slot, waits } => {
                self.slots
                    .remove(&caller, &slot, if waits { IfActive::Wait } else { IfActive::Fail })
                    .await?;
            }
        }
        backend::command_complete(&mut wire.out, command::keyword(text).unwrap_or_default());
        Ok(())
    }

    fn check_initial_copy(&self, catalog: &SessionCatalog, publication: &str) -> SqlResult<()> {
        changes::check_initial_copy(catalog, publication)
    }
}

impl Sender {
    /// `cluster_seed` is the same in all routers of a cluster. Clients see only a hash of it, as the system identifier.
    pub fn new(slots: Arc<Slots>, cluster_seed: &[u8]) -> Arc<Sender> {
        let hash = Sha256::new().chain_update("system identifier").chain_update(cluster_seed).finalize();
        // Some clients read it as a signed number.
        let system_id = hash.iter().take(8).fold(0, |id: u64, byte| (id << 8) | u64::from(*byte)) >> 1;
        Arc::new(Sender { slots, system_id })
    }

    fn identify(&self, session: &ReplicationSession<'_>, wire: &mut Wire) -> SqlResult<()> {
        let shared = session.shared();
        let position = Tick::of(self.slots.now()).prev().end_lsn();
        let columns = [
            ("systemid", TypeId::TEXT, Datum::text(self.system_id.to_string())),
            ("timeline", TypeId::INT4, Datum::Int4(TIMELINE)),
            ("xlogpos", TypeId::TEXT, Datum::text(position.to_string())),
            ("dbname", TypeId::TEXT, Datum::text(shared.current_database())),
        ];
        write_row(wire, &session.eval_context(), columns)
    }

    async fn create(
        &self,
        mut session: ReplicationSession<'_>,
        wire: &mut Wire,
        caller: &Caller,
        create: &Create,
    ) -> SqlResult<()> {
        snapshot::check_transaction(&session, create.snapshot)?;
        let shared = session.shared();
        let (database, setting) =
            (database_of(&shared)?, shared.setting(SNAPSHOT_REGION).unwrap_or_default());
        let (region, limit) =
            snapshot::region(&database, create, &setting, &shared.gateway_region())?.unzip();

        let lifetime = if create.is_temporary { Lifetime::Temporary } else { Lifetime::Permanent };
        let region_name = region.as_deref().unwrap_or_default();
        let position = self.slots.create(caller, &create.slot, &create.plugin, lifetime, region_name).await?;

        let at = Tick::before(position).end();
        if create.snapshot == SnapshotAction::Use
            && let Err(error) = session.use_snapshot(at).await
        {
            self.slots.remove(caller, &create.slot, IfActive::Fail).await?;
            return Err(error);
        }
        let name = match create.snapshot {
            SnapshotAction::Export => Datum::text(session.snapshot_name(at, limit)),
            SnapshotAction::Use | SnapshotAction::Nothing => Datum::Null,
        };

        let columns = [
            ("slot_name", TypeId::TEXT, Datum::text(create.slot.clone())),
            ("consistent_point", TypeId::TEXT, Datum::text(position.to_string())),
            ("snapshot_name", TypeId::TEXT, name),
            ("output_plugin", TypeId::TEXT, Datum::text(create.plugin.clone())),
        ];
        write_row(wire, &session.eval_context(), columns)
    }

    async fn start(
        &self,
        session: ReplicationSession<'_>,
        wire: &mut Wire,
        caller: &Caller,
        start: &Start,
    ) -> SqlResult<()> {
        if session.block().is_some() {
            let text = "START_REPLICATION cannot run inside a transaction block";
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text));
        }
        check_not_ahead(&session.shared(), start.from)?;

        // The slot is free before the consumer hears of the end, because it may drop or reopen the slot at once.
        let slot = self.slots.acquire(caller, &start.slot).await?;
        let streamed = self.stream(session, wire, &slot, start).await;
        if let Err(error) = &streamed {
            let why = error.is_value_free().then_some(error.0.message.as_str());
            tracing::info!(slot = start.slot, code = error.code().label(), why, "a change stream has ended");
        }
        streamed.and(slot.release().await)?;

        // PostgreSQL completes both the copy and the command, and its subscribers count on that.
        backend::copy_done(&mut wire.out);
        backend::command_complete(&mut wire.out, "COPY 0");
        Ok(())
    }

    async fn stream(
        &self,
        session: ReplicationSession<'_>,
        wire: &mut Wire,
        slot: &ActiveSlot,
        start: &Start,
    ) -> SqlResult<()> {
        let shared = session.shared();
        let decoder = Decoder::new(shared.clone(), session.eval_context(), &slot.plugin(), &start.options)?;
        slot.check_publications(&shared, decoder.publications())?;

        let from = slot.start(start.from, decoder.publications());
        let messages = decoder.start(self.slots.source(), from, None);
        Link::new(wire, &shared, slot, Tick::before(from).end_lsn()).run(messages).await
    }
}

/// Refuses a position that this cluster cannot have given out. The stream would skip all changes until then.
fn check_not_ahead(session: &SessionShared, position: Lsn) -> SqlResult<()> {
    if Tick::before(position) <= Tick::of(session.clock.uncertainty_limit(session.clock.now())) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("position {position} is in the future"))
        .with_hint("Reset the consumer's stored position. 0/0 starts at the slot's confirmed position."))
}

fn database_of(session: &SessionShared) -> SqlResult<Arc<DatabaseDescriptor>> {
    let catalog = session.catalog();
    let database = catalog.snapshot.database_by_id(catalog.database_id).cloned();
    database.ok_or_else(|| SqlError::internal("a session's catalog lacks its database"))
}

fn write_row(wire: &mut Wire, eval: &EvalContext, columns: [(&str, TypeId, Datum); 4]) -> SqlResult<()> {
    let field = |name: &str, ty: TypeId| Field {
        name: name.to_owned(),
        table_oid: 0,
        column_id: 0,
        collation_id: 0,
        ty: ty.plain(),
    };
    let (fields, values): (Vec<_>, Vec<_>) =
        columns.into_iter().map(|(name, ty, value)| (field(name, ty), value)).unzip();
    wire.row_description(&fields, |_| 0);
    Ok(row::write_only_row(&mut wire.out, eval, &fields, &[], &values)?)
}
