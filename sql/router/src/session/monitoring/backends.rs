//! What a session shows to others, and what its statements see of them and do to them.

use crate::backends::{Backend, Signal, Survey, ask};
use crate::faults;
use crate::session::Session;
use crate::session::shared::SessionShared;
use crate::slot_calls::CallLog;
use crate::wire::Wire;
use catalog::layout::{Detail, Layout};
use catalog::rights::Need;
use datum::context::SessionInfo;
use datum::{Datum, DatumError};
use kv::figures::Topics;
use planner::Plan;
use planner::rules::backends::{STATEMENT_VIEWS, TENANT_VIEWS};
use proto::wire::InjectFaultRequest;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::activity::past::StatementKey;
use tables::error::{SqlError, SqlState};
use tokio::task::JoinHandle;

/// Cells and routers that the warning of a survey names.
const SILENT_NAMED_MAX: usize = 12;
/// Between two searches for a terminated session.
const ENDING_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A call of `pg_terminate_backend` with a timeout.
#[derive(Clone, Copy)]
enum Ending {
    Awaited { router_id: u64, timeout: Duration },
    Ended,
    TimedOut,
}

/// A session's dealings with the others.
#[derive(Default)]
pub struct Others {
    /// Taken before the last statement that needed one.
    survey: Option<Arc<Survey>>,
    /// Likewise.
    pub(crate) layouts: BTreeMap<Detail, Arc<dyn Layout>>,
    /// The answers of `pg_get_sequence_data`, by the ids of the sequences. `None`: the session has drawn from a cache since.
    pub(crate) sequence_data: Option<BTreeMap<u32, Option<[datum::Datum; 2]>>>,
    /// Signals on their way to other routers, by process id and signal: a statement sends each once.
    signals: BTreeMap<(i32, i32), JoinHandle<bool>>,
    /// By process id, until the suspended call has got its result.
    ending: BTreeMap<i32, Ending>,
    /// The calls of `pg_stat_statements_reset` that other routers have not heard of.
    pub(crate) resets: Vec<StatementKey>,
    /// What the statement's calls of `meridian_inject_fault` have ordered: the last for each cell and kind.
    faults: BTreeMap<(u64, i32), InjectFaultRequest>,
    /// The residency reports that the statement has asked for, by the ids of their databases.
    pub(crate) reports: BTreeMap<u32, Arc<str>>,
    pub(crate) slot_calls: CallLog,
    /// The first `Waiter` of an attempt makes them, and the next attempt or the statement's end drops them.
    pub(crate) waits: Option<Arc<schema::StatementWaits>>,
}

impl Others {
    /// The session has no transaction left whose cursors could read the survey.
    pub fn forget(&mut self) {
        self.survey = None;
        self.ending.clear();
        self.reports.clear();
        self.layouts.clear();
        self.sequence_data = None;
        self.slot_calls = CallLog::default();
    }
}

impl Session {
    /// Asks all routers and cells, for a statement that looks at other sessions.
    pub(crate) async fn take_survey(&mut self, plan: &Plan) {
        let reads =
            |views: &[&str]| plan.lookups.views.iter().any(|(_, view)| views.contains(&view.as_str()));
        let topics = Topics {
            load: reads(&["load_history"]),
            borders: reads(&["table_traffic"]),
            day: reads(&["load_history_day"]),
            process: reads(&["processes"]),
        };
        let figures = (topics != Topics::default()).then_some(topics);
        let extras = ask::Extras { past: reads(&STATEMENT_VIEWS), tenants: reads(&TENANT_VIEWS), figures };

        let survey = ask::survey_with(&self.services, extras).await;
        let detail = match () {
            () if extras.past => "Sessions, lock waits and past statements may be missing.",
            () if extras.tenants || figures.is_some() => "Their figures are missing.",
            () => "Sessions and lock waits may be missing.",
        };
        if !survey.silent.is_empty() {
            let text = format!("{} of the cells and routers did not answer", survey.silent.len());
            let named = survey.silent[..survey.silent.len().min(SILENT_NAMED_MAX)].join(", ");
            let warning = SqlError::warning(SqlState::WARNING, text).with_hint(format!("Look at {named}."));
            self.notice(warning.with_detail(detail));
        }
        self.shared.others.lock().survey = Some(Arc::new(survey));
    }

    /// Sends all orders at once, so that the cells of a zone or region fail together.
    async fn inject_faults(&mut self, wire: &mut Wire, orders: Vec<InjectFaultRequest>) {
        let Some(injector) = self.services.options.faults.clone() else { return };
        let sent: Vec<_> = orders.iter().map(|order| injector.inject(*order)).collect();
        let answers = futures::future::join_all(sent).await;
        for (order, answer) in orders.iter().zip(answers) {
            if let Err(error) = answer {
                let text = format!("could not inject the fault into cell {}: {error}", order.store_id);
                self.notice(SqlError::warning(SqlState::WARNING, text));
            }
        }
        self.take_notices(wire);
    }

    /// Waits for the signals and resets that a statement has sent, so that they arrive before anything that its client does next.
    pub(crate) async fn await_signals(&mut self, wire: &mut Wire) {
        let (signals, resets, faults) = {
            let mut others = self.shared.others.lock();
            others.reports.clear();
            others.ending.clear();
            if others.signals.is_empty() && others.resets.is_empty() && others.faults.is_empty() {
                return;
            }
            let faults = std::mem::take(&mut others.faults);
            (std::mem::take(&mut others.signals), std::mem::take(&mut others.resets), faults)
        };
        if !faults.is_empty() {
            Box::pin(self.inject_faults(wire, faults.into_values().collect())).await;
        }

        if !resets.is_empty() {
            Box::pin(self.spread_resets(wire, resets)).await;
        }
        for ((pid, _), delivery) in signals {
            if !delivery.await.unwrap_or(false) {
                let warning =
                    SqlError::warning(SqlState::WARNING, format!("could not send signal to process {pid}"));
                self.notice(warning.with_detail("The session has ended, or its router did not answer."));
                self.take_notices(wire);
            }
        }
    }

    /// Waits until a terminated session has ended, or its timeout has passed, and keeps the outcome for the suspended call.
    pub(crate) async fn await_end(&mut self, pid: i32) {
        let ending = self.shared.others.lock().ending.get(&pid).copied();
        let Some(Ending::Awaited { router_id, timeout }) = ending else { return };

        let services = self.services.clone();
        let ended = async {
            loop {
                let survey = ask::survey(&services).await;
                if survey.with_pid(pid).iter().all(|own| own.router_id != router_id) {
                    return;
                }
                tokio::time::sleep(ENDING_POLL_INTERVAL).await;
            }
        };
        let has_ended = tokio::time::timeout(timeout, ended).await.is_ok();

        if !has_ended {
            let text = format!(
                "backend with PID {pid} did not terminate within {} milliseconds",
                timeout.as_millis()
            );
            self.notice(SqlError::warning(SqlState::WARNING, text));
        }
        self.shared
            .others
            .lock()
            .ending
            .insert(pid, if has_ended { Ending::Ended } else { Ending::TimedOut });
    }
}

impl SessionShared {
    /// What other sessions see of this one, without what only the router knows.
    pub fn backend(&self, user_id: u32) -> Backend {
        let (catalog, activity) = (self.catalog(), self.activity.lock().clone());
        let (snapshot, database_id) = (&catalog.snapshot, catalog.database_id);
        let is_confined = tables::residency::may_confine(snapshot, database_id);
        let backend_type = self.settings.lock().backend_type.name().map(str::to_owned);

        let mut backend = Backend {
            pid: self.pid,
            user_id,
            user: snapshot.role_by_id(user_id).map(|role| role.name.clone()).unwrap_or_default(),
            database_id,
            database: catalog.database.to_string(),
            application_name: self.settings.lock().get("application_name").unwrap_or_default(),
            backend_start: self.started_micros,
            transaction_start: activity.transaction_start,
            query_start: activity.query_start,
            state_change: activity.state_change,
            state: activity.state.to_owned(),
            query: activity.query.to_string(),
            is_confined,
            backend_type,
            queued_as: activity.queued_as.map(|class| class.name().to_owned()),
            ..Default::default()
        };
        backend.awaited_pids.extend(self.others.lock().waits.iter().flat_map(|waits| waits.blocking_pids()));
        backend.is_fenced = self.others.lock().waits.as_ref().is_some_and(|waits| waits.is_fenced());
        self.locks.lock().show(&mut backend);
        if let Some(txn) = activity.txn.look() {
            backend.txn_id = txn.id.0.to_vec().into();
            backend.written_tables = txn.written.into_iter().collect();
            backend.locked_tables = txn.locked.into_iter().collect();
        }
        backend
    }

    /// The statement's survey. An expression outside a query, such as a CHECK, has none and sees the sessions of this router.
    pub fn survey(&self) -> Arc<Survey> {
        let taken = self.others.lock().survey.clone();
        taken.unwrap_or_else(|| {
            let backends = self.services.upgrade().map(|services| services.backends()).unwrap_or_default();
            Arc::new(Survey::new(backends, Vec::new(), self.clock_micros()))
        })
    }

    /// pg_cancel_backend and pg_terminate_backend.
    pub(crate) fn signal(&self, args: &[Datum], signal: Signal) -> Result<Datum, DatumError> {
        let pid = args.first().and_then(Datum::as_i64).and_then(|v| i32::try_from(v).ok()).unwrap_or(0);
        let awaited = self.others.lock().ending.remove(&pid);
        match awaited {
            Some(Ending::Ended) => return Ok(Datum::Bool(true)),
            Some(Ending::TimedOut) => return Ok(Datum::Bool(false)),
            Some(Ending::Awaited { .. }) | None => {}
        }

        let Some(services) = self.services.upgrade() else { return Ok(Datum::Bool(false)) };
        let (router_id, user_id) = match self.survey().with_pid(pid) {
            [] => return Ok(Datum::Bool(false)),
            [only] => (only.router_id, only.user_id),
            several => {
                let own = several.iter().find(|backend| backend.router_id == services.options.router_id);
                let text = format!(
                    "several routers have a process {pid}: connect to the router of the one you mean"
                );
                own.map(|own| (own.router_id, own.user_id)).ok_or(DatumError::InvalidParameterValue(text))?
            }
        };
        self.may_signal(user_id, signal)?;

        let Ok(timeout_ms) = u64::try_from(args.get(1).and_then(Datum::as_i64).unwrap_or(0)) else {
            return Err(DatumError::NumericValueOutOfRange("\"timeout\" must not be negative".to_owned()));
        };

        if router_id == services.options.router_id {
            let is_delivered = services.signal(pid, signal);
            if signal == Signal::Terminate && pid == self.pid {
                // The statement must not get as far as its commit. The connection reports the termination in place of this error.
                return Err(DatumError::ObjectNotInPrerequisiteState("the session is terminated".to_owned()));
            }
            if !is_delivered {
                return Ok(Datum::Bool(false));
            }
        } else {
            let send = || tokio::spawn(async move { ask::signal(&services, router_id, pid, signal).await });
            self.others.lock().signals.entry((pid, signal.into())).or_insert_with(send);
        }

        if timeout_ms == 0 {
            return Ok(Datum::Bool(true));
        }
        let timeout = Duration::from_millis(timeout_ms);
        self.others.lock().ending.insert(pid, Ending::Awaited { router_id, timeout });
        Err(DatumError::EndWanted(pid))
    }

    /// meridian_inject_fault. Evaluation cannot wait, so the orders leave when the statement ends.
    pub(crate) fn order_fault(&self, args: &[Datum]) -> Result<Datum, DatumError> {
        if self.catalog().may(Need::Superuser).is_err() {
            return Err(DatumError::InsufficientPrivilege(
                "must be a superuser to inject a fault".to_owned(),
            ));
        }
        let Some(injector) = self.services.upgrade().and_then(|services| services.options.faults.clone())
        else {
            let text = "this router allows no faults; start it and the cells with --allow-faults";
            return Err(DatumError::ObjectNotInPrerequisiteState(text.to_owned()));
        };

        let orders = faults::orders(args, &injector.cells())?;
        let count = i32::try_from(orders.len()).unwrap_or(i32::MAX);
        self.others
            .lock()
            .faults
            .extend(orders.into_iter().map(|order| ((order.store_id, order.kind), order)));
        Ok(Datum::Int4(count))
    }

    fn may_signal(&self, user_id: u32, signal: Signal) -> Result<(), DatumError> {
        let catalog = self.catalog();
        if catalog.may(Need::Signal(user_id)).is_ok() {
            return Ok(());
        }

        let (action, whose) = match signal {
            Signal::Cancel => ("cancel superuser query", "query is being canceled"),
            Signal::Terminate => ("terminate superuser process", "process is being terminated"),
        };
        Err(DatumError::InsufficientPrivilege(match catalog.snapshot.may(user_id, Need::Superuser) {
            Ok(_) => format!("must be a superuser to {action}"),
            Err(_) => format!("must be a member of the role whose {whose} or member of pg_signal_backend"),
        }))
    }
}
