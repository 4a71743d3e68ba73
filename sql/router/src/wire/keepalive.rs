//! TCP keep-alives, which find a client that vanished without closing its connection. Its session then ends and frees its locks.

use socket2::{SockRef, TcpKeepalive};
use std::time::Duration;
use tokio::net::TcpStream;

const IDLE_DEFAULT_SECONDS: u32 = 60;
const INTERVAL_DEFAULT_SECONDS: u32 = 15;
const COUNT_DEFAULT: u32 = 4;
/// Linux refuses larger values.
const SECONDS_MAX: u32 = 32_767;
const COUNT_MAX: u32 = 127;

/// The settings `tcp_keepalives_*` and `tcp_user_timeout`. Zero selects the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Keepalive {
    pub idle_seconds: u32,
    pub interval_seconds: u32,
    pub count: u32,
    /// Off by default, because Linux also applies it to a live client that pauses while it reads a large result.
    pub user_timeout: Option<Duration>,
}

impl Keepalive {
    pub(super) fn apply(self, stream: &TcpStream) -> std::io::Result<()> {
        let or = |value: u32, default: u32| if value == 0 { default } else { value };
        let seconds = |value: u32| Duration::from_secs(value.min(SECONDS_MAX).into());
        let probes = TcpKeepalive::new()
            .with_time(seconds(or(self.idle_seconds, IDLE_DEFAULT_SECONDS)))
            .with_interval(seconds(or(self.interval_seconds, INTERVAL_DEFAULT_SECONDS)))
            .with_retries(or(self.count, COUNT_DEFAULT).min(COUNT_MAX));

        let socket = SockRef::from(stream);
        socket.set_tcp_keepalive(&probes)?;
        // Other systems lack this option, and PostgreSQL ignores the setting there too.
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(self.user_timeout)?;
        Ok(())
    }
}
