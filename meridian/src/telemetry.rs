//! Logs as text or JSON on standard error, and the start of traces.

use crate::traces;
use clap::{Args, ValueEnum};
use router::audit;
use std::io::{IsTerminal, Write};
use tracing_subscriber::{EnvFilter, Layer, layer::SubscriberExt, util::SubscriberInitExt};

#[derive(Clone, Copy, ValueEnum)]
pub enum LogFormat {
    Text,
    Json,
}

#[derive(Args)]
pub struct Options {
    /// What to log, such as `info` or `info,cell=debug` [default: info; of the demo: warn]
    #[arg(long, env = "MERIDIAN_LOG", global = true)]
    log: Option<String>,
    /// How to print the log
    #[arg(long, env = "MERIDIAN_LOG_FORMAT", value_enum, default_value_t = LogFormat::Text, global = true)]
    log_format: LogFormat,
    #[command(flatten)]
    traces: traces::Options,
}

/// Libraries speak of their own insides: only what is wrong there is of use. It is no fault that a replica that has stopped takes no
/// messages, nor that a log ends in the middle of an entry after a crash.
const LIBRARIES: [&str; 11] = [
    "openraft=error",
    "openraft::raft::raft_inner=off",
    "openraft::core::heartbeat::worker=off",
    "fjall=warn",
    "lsm_tree=warn",
    "raft_engine=warn",
    "raft_engine::file_pipe_log::pipe_builder=error",
    "h2=warn",
    "hyper=warn",
    "object_store=warn",
    // Java ends every TLS connection with the alert `user_canceled`.
    "rustls::common_state=error",
];

/// Standard error, for events in text. Some of them print a user's text as it is, which must not pass for an audit line.
struct TextOutput;

impl Write for TextOutput {
    fn write(&mut self, event: &[u8]) -> std::io::Result<usize> {
        let text = String::from_utf8_lossy(event);
        std::io::stderr().write_all(audit::format::without_imitations(&text).as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        std::io::stderr().flush()
    }
}

/// Installs the subscriber; call once. Traces are sent until the result is dropped.
///
/// # Errors
/// A malformed filter, for the person who gave it.
pub fn init(options: &Options, role: &'static str) -> anyhow::Result<Option<traces::Export>> {
    let level = if role == "demo" { "warn,statement=info,auto_explain=info" } else { "info" };
    let filter = options.log.clone().unwrap_or_else(|| format!("{level},{}", LIBRARIES.join(",")));
    let filter = EnvFilter::try_new(&filter)
        .map_err(|e| anyhow::anyhow!("--log {filter:?} is not a filter: {e}; try `info`"))?;
    audit::log::set_format(match options.log_format {
        LogFormat::Text => audit::format::Format::Text,
        LogFormat::Json => audit::format::Format::Json,
    });
    let output = match options.log_format {
        LogFormat::Text => {
            let is_terminal = std::io::stderr().is_terminal();
            tracing_subscriber::fmt::layer().with_writer(|| TextOutput).with_ansi(is_terminal).boxed()
        }
        LogFormat::Json => tracing_subscriber::fmt::layer().json().with_writer(std::io::stderr).boxed(),
    };
    tracing_subscriber::registry().with(filter).with(output).init();
    Ok(traces::start(&options.traces, role))
}
