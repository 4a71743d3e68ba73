//! Options that say which SQL clients get in, and what is logged of them. Routers and cells with `--listen-sql` share them.

use crate::faults::RemoteFaults;
use crate::proxied::ProxyOptions;
use clap::Args;
use proto::{Peers, TlsFiles};
use router::RouterOptions;
use router::access::KeyAccess;
use router::admission::RESERVED_SLOTS;
use router::faults::FaultInjector;
use std::path::PathBuf;
use std::sync::Arc;

const CONNECTIONS_MAX: u64 = 100_000;

/// The operator sets these by the environment, which an older image ignores.
#[derive(Args)]
pub struct ClientOptions {
    /// SQL sessions at most; the last three are kept for superusers
    #[arg(long, value_name = "N", env = "MERIDIAN_MAX_CONNECTIONS", default_value_t = RouterOptions::default().connections_max,
        value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(RESERVED_SLOTS as u64 + 1..=CONNECTIONS_MAX))]
    max_connections: usize,
    /// Refuses SQL clients that do not use TLS
    #[arg(long, env = "MERIDIAN_REQUIRE_TLS")]
    require_tls: bool,
    /// A superuser must show an admin certificate of this cluster besides the password
    #[arg(long, env = "MERIDIAN_REQUIRE_SUPERUSER_CERTIFICATE")]
    require_superuser_certificate: bool,
    /// Folder with the files that token providers name as keys_file
    #[arg(long, value_name = "DIR", env = "MERIDIAN_TOKEN_KEYS")]
    token_keys: Option<PathBuf>,
    #[command(flatten)]
    pub proxied: ProxyOptions,
    /// Says that one address leads to routers of several regions; only those of a database's primary region then write its REGIONAL BY ROW tables
    #[arg(long, env = "MERIDIAN_SHARED_ADDRESS")]
    shared_address: bool,
    /// Logs each log-in; refused ones are always logged
    #[arg(long, env = "MERIDIAN_LOG_CONNECTIONS")]
    log_connections: bool,
    /// Whether this router analyses tables in the background
    #[arg(long, value_name = "on|off", env = "MERIDIAN_AUTO_ANALYZE", default_value = "on", hide_possible_values = true,
        action = clap::ArgAction::Set, value_parser = clap::builder::BoolishValueParser::new())]
    auto_analyze: bool,
    /// Logs statements that take at least so many milliseconds, without their values
    #[arg(long, value_name = "MS", env = "MERIDIAN_LOG_MIN_DURATION_STATEMENT",
        value_parser = clap::value_parser!(u32).range(..=i64::from(i32::MAX)))]
    log_min_duration_statement: Option<u32>,
    /// Lets superusers crash, slow and cut off cells with meridian_inject_fault; the router and those cells all need it
    #[arg(long)]
    pub allow_faults: bool,
}

impl ClientOptions {
    pub fn router_options(&self, tls: Arc<TlsFiles>, peers: &Arc<Peers>) -> RouterOptions {
        let faults: Arc<dyn FaultInjector> = Arc::new(RemoteFaults(peers.clone()));
        RouterOptions {
            tls: Some(tls),
            tls_required: self.require_tls,
            superuser_certificate_required: self.require_superuser_certificate,
            has_shared_address: self.shared_address,
            log_connections: self.log_connections,
            key_access: KeyAccess { https: None, folder: self.token_keys.clone() },
            auto_analyze: self.auto_analyze,
            slow_statement_ms: self.log_min_duration_statement,
            connections_max: self.max_connections,
            salt_seed: peers.cluster_id().to_vec(),
            faults: self.allow_faults.then_some(faults),
            ..Default::default()
        }
    }
}
