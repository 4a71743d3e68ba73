//! The operator classes of `hnsw` and `ivfflat`. Both methods build the same index, which `catalog::vector_index` describes.

mod rotation;
mod quantiser;
mod code;

use super::element::{Element, Half, Single};
use code::{COSINE, HAMMING, INNER_PRODUCT, JACCARD, L1, L2};
use datum::TypeId;
use datum::extensions::{Class, Nearest};

/// Indexes store the OIDs of their classes.
const FIRST_OID: u32 = 15_750;

const HNSW: &str = "hnsw";
const IVFFLAT: &str = "ivfflat";

/// An indexed type, and the dimensions that pgvector's indexes allow it. More would fit here, but a dump would not restore there.
type Input = (TypeId, i32);
const VECTOR: Input = (Single::TYPE, 2_000);
const HALFVEC: Input = (Half::TYPE, 4_000);
const BIT: Input = (TypeId::BIT, 64_000);

const fn class(
    number: u32,
    method: &'static str,
    name: &'static str,
    input: Input,
    operator: &'static str,
) -> Class {
    let (ty, dimensions_max) = input;
    let nearest = Nearest {
        operator,
        dimensions_max,
        code: code::code,
        probe: &code::PROBE,
        estimate: &code::ESTIMATE,
    };
    Class { is_default: false, nearest: Some(nearest), ..Class::new(FIRST_OID + number, name, method, ty) }
}

/// The classes of the extension: these two of btree, followed by those of the vector index.
pub(super) const fn classes_after([first, second]: [Class; 2]) -> [Class; 19] {
    [
        first,
        second,
        class(0, HNSW, "vector_l2_ops", VECTOR, L2),
        class(1, HNSW, "vector_ip_ops", VECTOR, INNER_PRODUCT),
        class(2, HNSW, "vector_cosine_ops", VECTOR, COSINE),
        class(3, HNSW, "vector_l1_ops", VECTOR, L1),
        class(4, HNSW, "halfvec_l2_ops", HALFVEC, L2),
        class(5, HNSW, "halfvec_ip_ops", HALFVEC, INNER_PRODUCT),
        class(6, HNSW, "halfvec_cosine_ops", HALFVEC, COSINE),
        class(7, HNSW, "halfvec_l1_ops", HALFVEC, L1),
        class(8, HNSW, "bit_hamming_ops", BIT, HAMMING),
        class(9, HNSW, "bit_jaccard_ops", BIT, JACCARD),
        Class { is_default: true, ..class(10, IVFFLAT, "vector_l2_ops", VECTOR, L2) },
        class(11, IVFFLAT, "vector_ip_ops", VECTOR, INNER_PRODUCT),
        class(12, IVFFLAT, "vector_cosine_ops", VECTOR, COSINE),
        class(13, IVFFLAT, "halfvec_l2_ops", HALFVEC, L2),
        class(14, IVFFLAT, "halfvec_ip_ops", HALFVEC, INNER_PRODUCT),
        class(15, IVFFLAT, "halfvec_cosine_ops", HALFVEC, COSINE),
        class(16, IVFFLAT, "bit_hamming_ops", BIT, HAMMING),
    ]
}
