//! The codes that a vector index stores, and the estimates of distances by which a search orders them.
//!
//! ```text
//! code    form, contents
//! probe   metric, form, contents        a query vector that is prepared once for a whole scan
//! ```
//! Strings of bits and short vectors are stored as they are, so their estimates are exact. The bytes of codes are on disk.

use super::super::element::{Element, Half, Single};
use super::super::kernels;
use super::quantiser::{self, Estimate};
use datum::functions::{f, fs};
use datum::{Datum, DatumError, EvalContext, Function, TypeId};

/// Vectors of few dimensions are often coordinates far from the origin, which quantised directions cannot tell apart.
const PLAIN_DIMENSIONS_MAX: usize = 64;

/// The forms of codes and probes.
const BITS: u8 = 1;
const PLAIN: u8 = 2;
const QUANTISED: u8 = 3;

/// The operators of distances. A probe names its metric by the second character.
pub(super) const L2: &str = "<->";
pub(super) const INNER_PRODUCT: &str = "<#>";
pub(super) const COSINE: &str = "<=>";
pub(super) const L1: &str = "<+>";
pub(super) const HAMMING: &str = "<~>";
pub(super) const JACCARD: &str = "<%>";

/// It is not immutable, so that plans keep the query vector and EXPLAIN can show it.
pub(super) static PROBE: Function = fs(0, "vector_probe", &[TypeId::ANY, TypeId::TEXT], TypeId::BYTEA, probe);
pub(super) static ESTIMATE: Function =
    f(0, "estimated_distance", &[TypeId::BYTEA, TypeId::BYTEA], TypeId::FLOAT8, estimated_distance);

pub(super) fn code(value: &Datum) -> Result<Vec<u8>, DatumError> {
    let mut out = Vec::new();
    append(value, quantiser::encode, &mut out)?;
    Ok(out)
}

fn probe(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let metric = args[1].as_str().and_then(|operator| operator.as_bytes().get(1).copied());
    let mut out = vec![metric.unwrap_or(0)];
    append(&args[0], quantiser::prepare, &mut out)?;
    Ok(Datum::bytea(out))
}

/// Appends the form that suits a value, and its contents.
fn append(value: &Datum, quantise: fn(Vec<f64>, &mut Vec<u8>), out: &mut Vec<u8>) -> Result<(), DatumError> {
    let elements = match value {
        Datum::Packed(ty, bytes) if *ty == Single::TYPE => floats::<Single>(bytes),
        Datum::Packed(ty, bytes) if *ty == Half::TYPE => floats::<Half>(bytes),
        Datum::Bit(bits) | Datum::Varbit(bits) => {
            out.push(BITS);
            out.extend_from_slice(bits.bytes());
            return Ok(());
        }
        other => return Err(DatumError::Internal(format!("a vector index got a {}", other.natural_type()))),
    };

    if elements.len() <= PLAIN_DIMENSIONS_MAX {
        out.push(PLAIN);
        out.extend(elements.into_iter().flat_map(|element| (element as f32).to_le_bytes()));
    } else {
        out.push(QUANTISED);
        quantise(elements, out);
    }
    Ok(())
}

fn floats<E: Element>(bytes: &[u8]) -> Vec<f64> {
    E::slice_of(bytes).iter().map(|element| f64::from(element.to_f32())).collect()
}

/// It never fails, because it also sees rows that the statement may not. The exact ranking reports a query of other dimensions.
fn estimated_distance(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let distance = match args {
        [Datum::Bytea(code), Datum::Bytea(probe)] => rank(code, probe),
        _ => None,
    };
    Ok(Datum::Float8(distance.filter(|distance| !distance.is_nan()).unwrap_or(f64::NAN)))
}

/// Returns a number that grows with the distance, or `None` if the code does not fit the probe.
fn rank(code: &[u8], probe: &[u8]) -> Option<f64> {
    let ([form, code @ ..], [metric, query_form, query @ ..]) = (code, probe) else { return None };
    let is = |operator: &str| operator.as_bytes()[1] == *metric;
    if form != query_form || *form != QUANTISED && code.len() != query.len() {
        return None;
    }

    let (a, b) = (Single::slice_of(code), Single::slice_of(query));
    Some(match *form {
        BITS if is(JACCARD) => kernels::jaccard(code, query),
        BITS => kernels::hamming(code, query) as f64,
        PLAIN if is(COSINE) => kernels::cosine_distance(a, b),
        PLAIN if is(INNER_PRODUCT) => -f64::from(kernels::inner_product(a, b)),
        PLAIN if is(L1) => kernels::l1(a, b).into(),
        PLAIN => kernels::l2_squared(a, b).into(),
        _ => {
            let Estimate { length, query_length, inner_product } = quantiser::estimate(code, query)?;
            if is(COSINE) {
                1.0 - inner_product / (length * query_length)
            } else if is(INNER_PRODUCT) {
                -inner_product
            } else {
                // A rotation does not keep the L1 distance. The Euclidean one orders embeddings almost alike.
                length * length + query_length * query_length - 2.0 * inner_product
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::super::rotation::split_mix;
    use super::*;

    fn vector(elements: &[f32]) -> Datum {
        Datum::Packed(Single::TYPE, elements.iter().flat_map(|element| element.to_le_bytes()).collect())
    }

    /// Elements between -1 and 1.
    fn random(seed: u64, dimensions: u64) -> Vec<f32> {
        (0..dimensions).map(|at| (split_mix((seed << 16) | at) % 2001) as f32 / 1000.0 - 1.0).collect()
    }

    fn estimate(code: Vec<u8>, query: &[f32], operator: &str) -> f64 {
        let ctx = EvalContext::default();
        let probe = probe(&ctx, &[vector(query), Datum::text(operator)]).unwrap();
        match estimated_distance(&ctx, &[Datum::bytea(code), probe]) {
            Ok(Datum::Float8(distance)) => distance,
            other => panic!("{other:?}"),
        }
    }

    /// Indexes hold these bytes, and CHECK TABLE compares them with the code that it computes.
    #[test]
    fn the_code_of_a_vector_never_changes() {
        let code = code(&vector(&random(1, 67))).unwrap();
        let text: String = code
            .iter()
            .flat_map(|byte| [byte >> 4, byte & 0xF])
            .filter_map(|digit| char::from_digit(digit.into(), 16))
            .collect();
        assert_eq!(
            text,
            "0385159b4051882c3d9784a7f87c46853a9ae88657b6598b8969944309aba989559dbab76a719b758bac09"
        );
    }

    #[test]
    fn an_estimate_is_close_to_the_inner_product_at_any_scale() {
        for (seed, dimensions) in (0..).step_by(2).zip([3, 64, 65, 127, 384, 2000]) {
            for scale in [1e-20, 1.0, 1e15] {
                let stored: Vec<f32> = random(seed, dimensions).iter().map(|value| value * scale).collect();
                let query = random(seed + 1, dimensions);
                let dot = |a: &[f32], b: &[f32]| -> f64 {
                    a.iter().zip(b).map(|(a, b)| f64::from(*a) * f64::from(*b)).sum()
                };

                let error =
                    estimate(code(&vector(&stored)).unwrap(), &query, INNER_PRODUCT) + dot(&stored, &query);
                let lengths = (dot(&stored, &stored) * dot(&query, &query)).sqrt();
                assert!(error.abs() < 0.5 * lengths / (dimensions as f64).sqrt(), "{dimensions} at {scale}");
            }
        }
    }

    #[test]
    fn a_zero_vector_and_a_code_that_does_not_fit_sort_last() {
        for dimensions in [3, 100] {
            let (query, zero) = (random(1, dimensions), vec![0.0; dimensions as usize]);
            let whole = code(&vector(&query)).unwrap();
            assert!(estimate(code(&vector(&zero)).unwrap(), &query, COSINE).is_nan());
            assert!(estimate(code(&vector(&zero)).unwrap(), &query, L2).is_finite());
            assert!(estimate(whole.clone(), &zero, COSINE).is_nan());
            assert!((0..whole.len()).all(|end| estimate(whole[..end].to_vec(), &query, L2).is_nan()));
        }
    }
}
