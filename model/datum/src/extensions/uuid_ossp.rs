//! The extension "uuid-ossp".
//!
//! Source: RFC 9562.

use crate::datetime::civil::UNIX_EPOCH_MICROS;
use crate::function::Function;
use crate::functions::args::{eval, pure, secure_bytes};
use crate::functions::{f, fv};
use crate::{Datum, DatumError, EvalContext, TypeId as T};
use sha2::Digest;

/// From 1582-10-15 to 1970-01-01, in units of 100 ns.
const GREGORIAN_TO_UNIX: i64 = 122_192_928_000_000_000;

/// The first 16 bytes, with the bits of the version and of the variant.
fn with_version(version: u8, bytes: &[u8]) -> Datum {
    let mut uuid: [u8; 16] = std::array::from_fn(|at| bytes[at]);
    uuid[6] = (uuid[6] & 0x0F) | (version << 4);
    uuid[8] = (uuid[8] & 0x3F) | 0x80;
    Datum::Uuid(uuid)
}

/// Clock sequence and node are random. A router's own address would neither be unique nor anybody's business.
fn by_time(ctx: &EvalContext) -> Result<Datum, DatumError> {
    let micros = ctx.session.as_ref().map_or(ctx.statement_micros, |session| session.clock_micros());
    let time = ((micros - UNIX_EPOCH_MICROS) * 10 + GREGORIAN_TO_UNIX).to_be_bytes();

    let mut bytes = [&time[4..], &time[2..4], &time[..2], &secure_bytes(ctx, 8)?].concat();
    // The multicast bit, which no network card has.
    bytes[10] |= 0x03;
    Ok(with_version(1, &bytes))
}

fn by_name<D: Digest>(version: u8, namespace: [u8; 16], name: &str) -> Datum {
    with_version(version, &D::new().chain_update(namespace).chain_update(name).finalize())
}

/// The standard's namespaces differ in their first field only.
fn namespace(number: u128) -> Datum {
    Datum::Uuid((0x6ba7_b810_9dad_11d1_80b4_00c0_4fd4_30c8 + (number << 96)).to_be_bytes())
}

/// Their OIDs are of those that PostgreSQL keeps free for work in progress.
pub const FUNCTIONS: &[Function] = &[
    f(9360, "uuid_nil", &[], T::UUID, pure!(|| Datum::Uuid([0; 16]))),
    f(9361, "uuid_ns_dns", &[], T::UUID, pure!(|| namespace(0))),
    f(9362, "uuid_ns_url", &[], T::UUID, pure!(|| namespace(1))),
    f(9363, "uuid_ns_oid", &[], T::UUID, pure!(|| namespace(2))),
    f(9364, "uuid_ns_x500", &[], T::UUID, pure!(|| namespace(4))),
    fv(9365, "uuid_generate_v1", &[], T::UUID, eval!(ctx, || by_time(ctx))),
    fv(9366, "uuid_generate_v1mc", &[], T::UUID, eval!(ctx, || by_time(ctx))),
    f(
        9367,
        "uuid_generate_v3",
        &[T::UUID, T::TEXT],
        T::UUID,
        pure!(|namespace: [u8; 16], name: &str| by_name::<md5::Md5>(3, namespace, name)),
    ),
    fv(
        9368,
        "uuid_generate_v4",
        &[],
        T::UUID,
        eval!(ctx, || secure_bytes(ctx, 16).map(|b| with_version(4, &b))),
    ),
    f(
        9369,
        "uuid_generate_v5",
        &[T::UUID, T::TEXT],
        T::UUID,
        pure!(|namespace: [u8; 16], name: &str| by_name::<sha1::Sha1>(5, namespace, name)),
    ),
];
