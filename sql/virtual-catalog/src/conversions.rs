//! `pg_conversion`: between UTF8 and the encodings that a client may choose (`conversions.txt`). Tools list encodings by it.

use super::definition::{Rows, row};
use catalog::reserved::{PG_CATALOG_OID, ROOT_ROLE_ID};
use datum::encoding::Encoding;

/// The OID, the name and both encodings of a conversion, if Meridian has these.
fn parse(line: &str) -> Option<(u32, &str, i32, i32)> {
    let supported = |word: &str| Some(Encoding::numbered(word.parse().ok()?)?.supported().ok()?.number());
    let mut words = line.split(' ');
    Some((words.next()?.parse().ok()?, words.next()?, supported(words.next()?)?, supported(words.next()?)?))
}

/// `conproc` is 0: no function of SQL converts.
pub fn pg_conversion(rows: &mut Rows<'_>) {
    for (oid, name, from, to) in include_str!("conversions.txt").lines().filter_map(parse) {
        row!(rows, {
            oid: oid, conname: name, connamespace: PG_CATALOG_OID, conowner: ROOT_ROLE_ID, conforencoding: from,
            contoencoding: to, condefault: true,
        });
    }
}

/// Whether there is such a conversion.
pub fn exists(oid: u32) -> bool {
    include_str!("conversions.txt").lines().filter_map(parse).any(|(own, ..)| own == oid)
}
