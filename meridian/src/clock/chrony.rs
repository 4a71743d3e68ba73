//! Asks a chronyd for its tracking report, as `chronyc tracking` does. The request only monitors, and needs no key.
//!
//! ```text
//! request   0 version   1 kind   4 command   8 sequence                               padded to the length of the reply
//! reply     0 version   1 kind   4 command   6 form   8 status   16 sequence
//!           28 reference   54 leap status   68 offset   92 root delay   96 root dispersion           big-endian
//! error     |offset| + root dispersion + root delay / 2
//! ```
//! Source: chronyc(1), "tracking", for the formula.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::net::UdpSocket;

pub const USUAL_PORT: u16 = 323;

const ANSWER_WAIT: Duration = Duration::from_millis(500);
const REPLY_BYTES: usize = 104;
const VERSION: u8 = 6;
const REQUEST: u8 = 1;
const REPLY: u8 = 2;
const TRACKING: u16 = 33;
const TRACKING_FORM: u16 = 5;
const UNSYNCHRONISED: u16 = 3;
/// The reference of a chronyd that follows nothing but its own clock (`local`), and reports no error for it.
const LOCAL_REFERENCE: u32 = 0x7F7F_0101;

/// `u64::MAX`: it is not synchronised.
///
/// # Errors
/// It does not answer, or refuses.
pub async fn error_ns(chronyd: SocketAddr) -> io::Result<u64> {
    let own = match chronyd.ip() {
        ip if ip.is_loopback() => ip,
        IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
    };
    let socket = UdpSocket::bind(SocketAddr::new(own, 0)).await?;
    socket.connect(chronyd).await?;

    let sequence: u32 = rand::random();
    socket.send(&request(sequence)).await?;
    let mut reply = [0; REPLY_BYTES];
    let length = tokio::time::timeout(ANSWER_WAIT, socket.recv(&mut reply)).await??;
    error_in(&reply[..length], sequence).map_err(io::Error::other)
}

fn request(sequence: u32) -> [u8; REPLY_BYTES] {
    let mut request = [0; REPLY_BYTES];
    request[..2].copy_from_slice(&[VERSION, REQUEST]);
    request[4..6].copy_from_slice(&TRACKING.to_be_bytes());
    request[8..12].copy_from_slice(&sequence.to_be_bytes());
    request
}

fn error_in(reply: &[u8], sequence: u32) -> Result<u64, &'static str> {
    let reply: &[u8; REPLY_BYTES] =
        reply.try_into().map_err(|_| "chronyd has refused the request; see its `cmdallow`")?;
    let short = |at: usize| u16::from_be_bytes([reply[at], reply[at + 1]]);
    let long = |at: usize| u32::from_be_bytes([reply[at], reply[at + 1], reply[at + 2], reply[at + 3]]);

    if (reply[0], reply[1], short(4), short(6), short(8), long(16))
        != (VERSION, REPLY, TRACKING, TRACKING_FORM, 0, sequence)
    {
        return Err("the answer is no tracking report");
    }
    if short(54) >= UNSYNCHRONISED || long(28) == LOCAL_REFERENCE {
        return Ok(u64::MAX);
    }

    let seconds = float(long(68)).abs() + float(long(96)).abs() + float(long(92)).abs() / 2.0;
    Ok((seconds * 1e9).ceil() as u64)
}

/// Seven bits of exponent and 25 of coefficient, both signed.
fn float(bits: u32) -> f64 {
    let (exponent, coefficient) = (bits.cast_signed() >> 25, (bits << 7).cast_signed() >> 7);
    f64::from(coefficient) * 2f64.powi(exponent - 25)
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::{Entropy, SeededEntropy};

    /// Of chronyd 4.3. chronyc has shown 2.751 µs of offset, 9.244 of root delay and 1.07 of root dispersion.
    const SYNCHRONISED: &str = "060200000021000500000000000000000000000700000000000000007f0000017f000001000000000000000000000000\
        0001000000020000000000006b35c75c3a8481e1df475a6fdd63578ada81b8a0ff71a06af76a478a00de804ae29b16addc8f72a7fc83c0f6";

    fn captured() -> Vec<u8> {
        (0..REPLY_BYTES)
            .map(|at| u8::from_str_radix(&SYNCHRONISED[2 * at..2 * at + 2], 16).unwrap())
            .collect()
    }

    #[test]
    fn the_error_is_offset_and_dispersion_and_half_the_delay() {
        assert_eq!(error_in(&captured(), 7), Ok(8_443));
    }

    #[test]
    fn a_report_that_vouches_for_nothing_has_no_bound() {
        let with = |at: usize, bytes: &[u8]| {
            let mut reply = captured();
            reply[at..at + bytes.len()].copy_from_slice(bytes);
            error_in(&reply, 7)
        };
        assert_eq!(with(54, &UNSYNCHRONISED.to_be_bytes()), Ok(u64::MAX));
        assert_eq!(with(28, &LOCAL_REFERENCE.to_be_bytes()), Ok(u64::MAX));
        assert!(error_in(&captured(), 8).is_err(), "the answer to another request");
    }

    #[test]
    fn a_damaged_reply_is_refused_or_read_without_a_panic() {
        let entropy = SeededEntropy::new(1);
        for _ in 0..10_000 {
            let mut reply = captured();
            reply[entropy.below(REPLY_BYTES as u64) as usize] = entropy.below(256) as u8;
            let is_header_whole = reply[..2] == captured()[..2];
            assert!(error_in(&reply, 7).is_err() || is_header_whole);
            assert!(error_in(&reply[..entropy.below(REPLY_BYTES as u64) as usize], 7).is_err());
        }
    }
}
