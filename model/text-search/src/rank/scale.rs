//! What a rank depends on beside the vector and the query.

use crate::error::{Error, Result};
use crate::vector::{Vector, Weight};

const DEFAULT_WEIGHTS: [f32; 4] = [0.1, 0.2, 0.4, 1.0];

/// The bits of the argument `normalization`, by what each divides the rank.
pub(super) const LOG_OF_LENGTH: i32 = 1;
pub(super) const LENGTH: i32 = 2;
pub(super) const DISTANCE_OF_COVERS: i32 = 4;
pub(super) const LEXEMES: i32 = 8;
pub(super) const LOG_OF_LEXEMES: i32 = 16;
pub(super) const ITSELF_PLUS_ONE: i32 = 32;

pub struct Scale {
    weights: [f32; 4],
    normalization: i32,
}

impl Scale {
    /// `weights`: of D, C, B and A. A negative one stands for the default.
    ///
    /// # Errors
    /// `InvalidParameter`: a weight is above 1.
    pub fn new(weights: Option<[f32; 4]>, normalization: i32) -> Result<Scale> {
        let given = weights.unwrap_or(DEFAULT_WEIGHTS);
        if given.iter().any(|weight| *weight > 1.0) {
            return Err(Error::InvalidParameter("weight out of range".to_owned()));
        }
        let weights =
            std::array::from_fn(|at| if given[at] >= 0.0 { given[at] } else { DEFAULT_WEIGHTS[at] });
        Ok(Scale { weights, normalization })
    }

    pub(super) fn of(&self, weight: Weight) -> f32 {
        self.weights[weight as usize]
    }

    pub(super) fn divides_by(&self, bit: i32) -> bool {
        self.normalization & bit != 0
    }
}

/// The number of a document's words, without stop words.
pub(super) fn length(vector: Vector<'_>) -> f64 {
    vector.entries().map(|entry| entry.positions().len().max(1)).sum::<usize>() as f64
}

/// Not `log2`, whose last digit can differ.
pub(super) fn binary_log(number: f64) -> f64 {
    number.ln() / std::f64::consts::LN_2
}
