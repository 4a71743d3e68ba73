//! UUID functions (manual 9.14). Source: RFC 9562.

use super::args::{eval, pure, random_bits, secure_bytes};
use super::{f, fv};
use crate::datetime::{UNIX_EPOCH_MICROS, Zone, timestamptz_add};
use crate::function::{EvalFn, Function};
use crate::{Datum, DatumError, EvalContext, Interval, Release::V0_10, TypeId as T};
use std::sync::atomic::{AtomicI64, Ordering};

/// Version 7 has 48 bits of milliseconds, and then 12 bits of their fraction. Together they count these ticks.
const TICKS_PER_MS: i64 = 1 << 12;
const MILLISECONDS_END: i64 = 1 << 48;
/// Microseconds from 1582-10-15, where version 1 begins to count, to 2000-01-01.
const GREGORIAN_MICROS: i64 = 13_165_977_600_000_000;

/// The time of the last UUID of version 7. Those of one process ascend even if its clock stands still.
static LAST_TICKS: AtomicI64 = AtomicI64::new(0);

/// Overwrites the bits of the version and of the variant.
fn with_version(version: u8, high: u64, low: u64) -> Datum {
    let mut bytes = (u128::from(high) << 64 | u128::from(low)).to_be_bytes();
    bytes[6] = bytes[6] & 0x0F | version << 4;
    bytes[8] = bytes[8] & 0x3F | 0x80;
    Datum::Uuid(bytes)
}

const VERSION_4: EvalFn = |ctx, _| Ok(with_version(4, random_bits(ctx)?, random_bits(ctx)?));

fn version_7(ctx: &EvalContext, shift: Interval) -> Result<Datum, DatumError> {
    // A job has no session, and so no clock but the time of its statement.
    let micros = ctx.session.as_ref().map_or(ctx.statement_micros, |session| session.clock_micros());
    let unix = micros - UNIX_EPOCH_MICROS;
    LAST_TICKS
        .fetch_max(unix / 1_000 * TICKS_PER_MS + unix % 1_000 * TICKS_PER_MS / 1_000, Ordering::Relaxed);
    let ticks = LAST_TICKS.fetch_add(1, Ordering::Relaxed);

    let mut ms = ticks / TICKS_PER_MS;
    if shift != Interval::default() {
        ms += (timestamptz_add(micros, &shift, &Zone::of_session(ctx))?.saturating_sub(micros)) / 1_000;
    }
    if !(0..MILLISECONDS_END).contains(&ms) {
        return Err(DatumError::DatetimeFieldOverflow("timestamp out of range for UUID version 7".into()));
    }

    let random = secure_bytes(ctx, 8)?.iter().fold(0, |bits, byte| bits << 8 | u64::from(*byte));
    Ok(with_version(7, (ms as u64) << 16 | (ticks % TICKS_PER_MS) as u64, random))
}

/// `None`: the UUID is of another variant than the RFC's.
fn version_of(uuid: [u8; 16]) -> Option<i16> {
    (uuid[8] & 0xC0 == 0x80).then_some(i16::from(uuid[6] >> 4))
}

fn timestamp_of(uuid: [u8; 16]) -> Option<Datum> {
    let high = (u128::from_be_bytes(uuid) >> 64) as u64;
    let micros = match version_of(uuid)? {
        1 => {
            let tenths = (high & 0x0FFF) << 48 | (high >> 16 & 0xFFFF) << 32 | high >> 32;
            (tenths / 10) as i64 - GREGORIAN_MICROS
        }
        7 => (high >> 16) as i64 * 1_000 + UNIX_EPOCH_MICROS,
        _ => return None,
    };
    Some(Datum::Timestamptz(micros))
}

pub static FUNCTIONS: &[Function] = &[
    fv(3432, "gen_random_uuid", &[], T::UUID, VERSION_4),
    fv(6428, "uuidv4", &[], T::UUID, VERSION_4).since(V0_10),
    fv(6429, "uuidv7", &[], T::UUID, |ctx, _| version_7(ctx, Interval::default())).since(V0_10),
    fv(6430, "uuidv7", &[T::INTERVAL], T::UUID, eval!(ctx, |shift: Interval| version_7(ctx, shift)))
        .since(V0_10),
    f(6342, "uuid_extract_timestamp", &[T::UUID], T::TIMESTAMPTZ, pure!(|uuid: [u8; 16]| timestamp_of(uuid)))
        .since(V0_10),
    f(6343, "uuid_extract_version", &[T::UUID], T::INT2, pure!(|uuid: [u8; 16]| version_of(uuid)))
        .since(V0_10),
];
