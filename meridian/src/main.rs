//! The binary: one file per role. This file is its table of contents.

mod allocator;
mod cgroup;
mod memory;
mod traces;
mod telemetry;
mod cpu;
mod watchdog;
mod admission_metrics;
mod clock;
mod health;
mod store;
mod remote;
mod database_url;
mod progress;
mod faults;
mod domiciles;
mod local;
mod traffic;
mod load_history;
mod clients;
mod range_holders;
mod scheduler;
mod cluster_info;
mod fragment_sender;
mod languages;
mod queries;
mod programs;
mod fragment_reader;
mod local_relays;
mod own_relay;
mod backup_metrics;
mod subscription_metrics;
mod slot_metrics;
mod clone_expiry;
mod purge_schedules;
mod sql;
mod residency;
mod metrics;
mod sample;
mod demo_load;
mod wan;
mod upgrade;
mod consoles;
mod proxied;
mod token_keys;
mod demo;
mod quarantine;
mod wiring;
mod repair_task;
mod restart;
mod compare_task;
mod purge_task;
mod cell_tasks;
mod cell_role;
mod init_role;
mod upgrade_role;
mod router_role;
mod certs_role;
#[cfg(feature = "kubernetes")]
mod operator_role;
mod migrate_role;
mod policy_role;
mod residency_role;
mod audit_role;
mod drawing;
mod explain_role;
mod status_role;
mod whatif_role;
mod workload_role;
mod help_role;
#[cfg(all(test, feature = "kubernetes"))]
mod reference;

use anstream::eprintln;
use clap::{CommandFactory, Parser, Subcommand};
use std::process::ExitCode;
use tokio_util::sync::CancellationToken;

/// Meridian: a distributed SQL database that PostgreSQL clients use.
#[derive(Parser)]
#[command(version, propagate_version = true)]
struct Cli {
    #[command(flatten)]
    telemetry: telemetry::Options,
    #[command(subcommand)]
    role: Role,
}

#[derive(Subcommand)]
enum Role {
    /// A whole database in this process: three regions, nine cells, a router for each region
    Demo(demo::Options),
    /// A storage process; or, with a subcommand, what is done to one
    Cell(cell_role::Command),
    /// A SQL process without state
    Router(router_role::Options),
    /// Makes a cluster of cells that wait for it, once
    Init(init_role::Options),
    /// Says what is wrong now, and what may fail without harm
    Status(status_role::Options),
    /// Shows or finishes a rolling upgrade
    Upgrade(upgrade_role::Options),
    /// Makes a CA, and certificates for the processes
    Certs(certs_role::Options),
    /// Reconciles Database resources in a Kubernetes cluster
    #[cfg(feature = "kubernetes")]
    Operator(operator_role::Options),
    /// Prints the custom resource definitions for Kubernetes
    #[cfg(feature = "kubernetes")]
    Crds,
    /// Moves a database in from a running PostgreSQL, and back
    Migrate(migrate_role::Options),
    /// Sends policy modules in WebAssembly to a database
    Policy(policy_role::Options),
    /// Makes and checks signed reports of where a database's rows are
    Residency(residency_role::Options),
    /// Checks saved logs for missing and changed audit lines
    Audit(audit_role::Options),
    /// Draws the plan of a statement: who computes what, and what crosses which border
    Explain(explain_role::Options),
    /// Says which databases would go on if a region, a zone or cells were lost now
    Whatif(whatif_role::Options),
    /// Writes against a database, and checks that nothing acknowledged is lost
    Workload(workload_role::Options),
    /// Prints the script that completes this program's commands in a shell
    Completions(help_role::Completions),
    /// Writes the manual pages of this program into a directory
    Manual(help_role::Manual),
}

impl Role {
    fn name(&self) -> &'static str {
        match self {
            Role::Demo(_) => "demo",
            Role::Cell(_) => "cell",
            Role::Router(_) => "router",
            Role::Init(_) => "init",
            Role::Status(_) => "status",
            Role::Upgrade(_) => "upgrade",
            Role::Certs(_) => "certs",
            #[cfg(feature = "kubernetes")]
            Role::Operator(_) => "operator",
            #[cfg(feature = "kubernetes")]
            Role::Crds => "crds",
            Role::Migrate(_) => "migrate",
            Role::Policy(_) => "policy",
            Role::Residency(_) => "residency",
            Role::Audit(_) => "audit",
            Role::Explain(_) => "explain",
            Role::Whatif(_) => "whatif",
            Role::Workload(_) => "workload",
            Role::Completions(_) => "completions",
            Role::Manual(_) => "manual",
        }
    }
    async fn run(self, stop: CancellationToken) -> anyhow::Result<()> {
        match self {
            Role::Demo(options) => demo::run(options, stop).await,
            Role::Cell(command) => cell_role::command(command, stop).await,
            Role::Router(options) => router_role::run(options, stop).await,
            Role::Init(options) => init_role::run(options).await,
            Role::Status(options) => status_role::run(options, stop).await,
            Role::Upgrade(options) => upgrade_role::run(options).await,
            Role::Certs(options) => certs_role::run(&options),
            #[cfg(feature = "kubernetes")]
            Role::Operator(options) => operator_role::run(options, stop).await,
            #[cfg(feature = "kubernetes")]
            Role::Crds => {
                anstream::print!("{}", crds::definitions());
                Ok(())
            }
            Role::Migrate(options) => migrate_role::run(options, stop).await,
            Role::Policy(options) => policy_role::run(options).await,
            Role::Residency(options) => residency_role::run(options).await,
            Role::Audit(options) => audit_role::run(&options),
            Role::Explain(options) => explain_role::run(options).await,
            Role::Whatif(options) => whatif_role::run(options).await,
            Role::Workload(options) => workload_role::run(options, stop).await,
            Role::Completions(options) => {
                help_role::print_completions(&options, Cli::command());
                Ok(())
            }
            Role::Manual(options) => help_role::write_manual(&options, Cli::command()),
        }
    }
}

/// Stack of each thread: expressions and joins nest as deeply as the parser's limits allow. Only what is used costs memory.
pub const STACK_BYTES: usize = 128 << 20;

/// One worker for each core, unless tokio's own variable says otherwise.
fn workers_for(cores: usize) -> usize {
    let stated = std::env::var("TOKIO_WORKER_THREADS").ok().and_then(|text| text.parse::<usize>().ok());
    stated.filter(|workers| *workers > 0).unwrap_or(cores)
}

/// Each thread holds some megabytes of the allocator until it ends. tokio uses its blocking threads in turn, so with its default of ten
/// seconds, a trickle of work keeps all the threads of one burst alive.
const IDLE_THREAD_MAX: std::time::Duration = std::time::Duration::from_millis(100);

/// tokio cannot add workers to a runtime, so a higher CPU limit gets more of them only after a restart.
fn runtime_builder(workers: usize) -> tokio::runtime::Builder {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder
        .worker_threads(workers)
        .thread_stack_size(STACK_BYTES)
        .thread_keep_alive(IDLE_THREAD_MAX)
        .enable_all();
    builder
}

fn main() -> ExitCode {
    allocator::purge_seldom();
    runtime::beat::start(runtime::PhysicalClock::wall_ns(&runtime::SystemClock));
    proto::tls::install_provider();
    languages::install();
    let cli = Cli::parse();
    let cpu = cpu::CpuMeter::start();
    let mut builder = runtime_builder(workers_for(runtime::cores::count()));
    let threads = match builder.on_thread_start(allocator::note_serving_thread).build() {
        Ok(threads) => threads,
        Err(error) => {
            eprintln!("meridian: no threads could be started: {error}");
            return ExitCode::FAILURE;
        }
    };
    let done = threads.block_on(async {
        let _telemetry = telemetry::init(&cli.telemetry, cli.role.name())?;
        // A storm of connections must not take the descriptors that the store needs; the usual soft limit is 1,024.
        if let Err(error) = rlimit::increase_nofile_limit(u64::MAX) {
            tracing::warn!(%error, "the limit of open files could not be raised");
        }
        runtime::admission::Admission::install();
        watchdog::start(cpu)?;
        let stop = CancellationToken::new();
        tokio::spawn(stop_on_signal(stop.clone()));
        cli.role.run(stop).await
    });
    router::audit::log::close();
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("meridian: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Ctrl-C and SIGTERM ask to stop; a second one ends the process at once.
async fn stop_on_signal(stop: CancellationToken) {
    use tokio::signal::unix::{SignalKind, signal};
    let (Ok(mut interrupt), Ok(mut terminate)) =
        (signal(SignalKind::interrupt()), signal(SignalKind::terminate()))
    else {
        tracing::error!("signals cannot be received; stop the process by killing it");
        return;
    };
    loop {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
        if stop.is_cancelled() {
            std::process::exit(130);
        }
        stop.cancel();
    }
}
