//! The comparisons of types that compare only with themselves.

use super::op;
use crate::compare::compare;
use crate::function::Operator;
use crate::functions::args::pure;
use crate::{Datum, Release, TypeId as T};

macro_rules! by {
    ($test:ident) => {
        pure!(|a: &Datum, b: &Datum| compare(T::UNKNOWN, a, b).$test())
    };
}

const fn comparisons(ty: T, oids: [u32; 6]) -> [Operator; 6] {
    [
        op(oids[0], "<", Some(ty), ty, T::BOOL, by!(is_lt)),
        op(oids[1], "<=", Some(ty), ty, T::BOOL, by!(is_le)),
        op(oids[2], "=", Some(ty), ty, T::BOOL, by!(is_eq)),
        op(oids[3], "<>", Some(ty), ty, T::BOOL, by!(is_ne)),
        op(oids[4], ">=", Some(ty), ty, T::BOOL, by!(is_ge)),
        op(oids[5], ">", Some(ty), ty, T::BOOL, by!(is_gt)),
    ]
}

const fn since(release: Release, [a, b, c, d, e, f]: [Operator; 6]) -> [Operator; 6] {
    [
        a.since(release),
        b.since(release),
        c.since(release),
        d.since(release),
        e.since(release),
        f.since(release),
    ]
}

pub static TIME: [Operator; 6] = comparisons(T::TIME, [1110, 1111, 1108, 1109, 1113, 1112]);
pub static TIMETZ: [Operator; 6] = comparisons(T::TIMETZ, [1552, 1553, 1550, 1551, 1555, 1554]);
pub static BIT: [Operator; 6] = comparisons(T::BIT, [1786, 1788, 1784, 1785, 1789, 1787]);
pub static VARBIT: [Operator; 6] = comparisons(T::VARBIT, [1806, 1808, 1804, 1805, 1809, 1807]);
pub static MONEY: [Operator; 6] = comparisons(T::MONEY, [902, 904, 900, 901, 905, 903]);
pub static PG_LSN: [Operator; 6] = comparisons(T::PG_LSN, [3224, 3226, 3222, 3223, 3227, 3225]);
pub static TID: [Operator; 6] = comparisons(T::TID, [2799, 2801, 387, 402, 2802, 2800]);
pub static XID8: [Operator; 6] = comparisons(T::XID8, [5073, 5075, 5068, 5072, 5076, 5074]);
pub static TSVECTOR: [Operator; 6] =
    since(Release::V0_9, comparisons(T::TSVECTOR, [3627, 3628, 3629, 3630, 3631, 3632]));
pub static TSQUERY: [Operator; 6] =
    since(Release::V0_9, comparisons(T::TSQUERY, [3674, 3675, 3676, 3677, 3678, 3679]));
