//! Numerics that fit a machine word, for loops over columns that cannot afford an allocation for each value.
//!
//! Every operation gives the digits and the scale that `Numeric` gives, or `None` if they do not fit.

use super::Numeric;
use num_traits::ToPrimitive;
use std::cmp::Ordering;

/// The greatest scale of a `Small`. It takes one byte in the value encoding.
pub const SMALL_SCALE_MAX: u8 = 127;

const POWERS_OF_TEN: [i64; 19] = {
    let mut powers = [1; 19];
    let mut exponent = 1;
    while exponent < powers.len() {
        powers[exponent] = powers[exponent - 1] * 10;
        exponent += 1;
    }
    powers
};

/// The finite numeric `digits * 10^-scale`. `==` tells 1.0 from 1.00, and `compare` does not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Small {
    pub digits: i64,
    /// At most `SMALL_SCALE_MAX`.
    pub scale: u8,
}

impl Small {
    #[inline]
    pub fn integer(digits: i64) -> Small {
        Small { digits, scale: 0 }
    }

    pub fn of(numeric: &Numeric) -> Option<Small> {
        let Numeric::Finite { digits, scale } = numeric else { return None };
        let scale = u8::try_from(*scale).ok().filter(|scale| *scale <= SMALL_SCALE_MAX)?;
        Some(Small { digits: digits.to_i64()?, scale })
    }

    /// The digits at a scale that is not less than its own, if the two are at most 18 apart.
    #[inline]
    pub fn digits_at(self, scale: u8) -> Option<i128> {
        let factor = POWERS_OF_TEN.get(usize::from(scale.checked_sub(self.scale)?))?;
        Some(i128::from(self.digits) * i128::from(*factor))
    }

    #[inline]
    fn aligned(self, other: Small) -> Option<(i64, i64, u8)> {
        if self.scale == other.scale {
            return Some((self.digits, other.digits, self.scale));
        }
        let scale = self.scale.max(other.scale);
        let widen =
            |small: Small| small.digits.checked_mul(*POWERS_OF_TEN.get(usize::from(scale - small.scale))?);
        Some((widen(self)?, widen(other)?, scale))
    }

    #[inline]
    pub fn checked_add(self, other: Small) -> Option<Small> {
        let (a, b, scale) = self.aligned(other)?;
        Some(Small { digits: a.checked_add(b)?, scale })
    }

    #[inline]
    pub fn checked_sub(self, other: Small) -> Option<Small> {
        let (a, b, scale) = self.aligned(other)?;
        Some(Small { digits: a.checked_sub(b)?, scale })
    }

    #[inline]
    pub fn checked_mul(self, other: Small) -> Option<Small> {
        let scale = self.scale.checked_add(other.scale).filter(|scale| *scale <= SMALL_SCALE_MAX)?;
        Some(Small { digits: self.digits.checked_mul(other.digits)?, scale })
    }

    /// Orders by value, whatever the scales.
    #[inline]
    pub fn compare(self, other: Small) -> Ordering {
        if self.scale == other.scale {
            return self.digits.cmp(&other.digits);
        }
        let scale = self.scale.max(other.scale);
        match (self.digits_at(scale), other.digits_at(scale)) {
            (Some(a), Some(b)) => a.cmp(&b),
            _ => Numeric::from(self).cmp(&Numeric::from(other)),
        }
    }

    /// The same value at its smallest scale.
    #[inline]
    pub fn trim_scale(mut self) -> Small {
        while self.scale > 0 && self.digits % 10 == 0 {
            self = Small { digits: self.digits / 10, scale: self.scale - 1 };
        }
        self
    }

    /// The nearest float, where one division of two exact floats finds it.
    #[inline]
    pub fn to_f64(self) -> Option<f64> {
        let divisor = POWERS_OF_TEN.get(usize::from(self.scale))?;
        (self.digits.unsigned_abs() <= 1 << f64::MANTISSA_DIGITS)
            .then(|| self.digits as f64 / *divisor as f64)
    }
}

impl From<Small> for Numeric {
    fn from(small: Small) -> Numeric {
        Numeric::new(small.digits, small.scale.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Datum, TypeId, key, value_format};
    use proptest::prelude::*;

    fn small() -> impl Strategy<Value = Small> {
        let scale = prop_oneof![0u8..4, 0u8..=SMALL_SCALE_MAX];
        (any::<i64>(), 0u32..64, scale)
            .prop_map(|(digits, shift, scale)| Small { digits: digits >> shift, scale })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn results_are_those_of_numeric(a in small(), b in small()) {
            let (x, y) = (Numeric::from(a), Numeric::from(b));
            for (quick, exact) in [
                (a.checked_add(b), x.add(&y).unwrap()),
                (a.checked_sub(b), x.sub(&y).unwrap()),
                (a.checked_mul(b), x.mul(&y).unwrap()),
                (Some(a.trim_scale()), x.trim_scale()),
            ] {
                prop_assert!(quick.is_none() || quick == Small::of(&exact));
            }
            prop_assert_eq!(a.compare(b), x.cmp(&y));
            prop_assert!(a.to_f64().is_none_or(|float| Ok(float) == x.to_f64()));
        }

        #[test]
        fn encodings_are_those_of_numeric(a in small()) {
            let datum = Datum::Numeric(a.into());
            let (mut quick, mut exact) = (Vec::new(), Vec::new());

            value_format::encode_small_numeric(&mut quick, a);
            value_format::encode(&mut exact, &datum);
            prop_assert_eq!(value_format::small_numeric(&exact), Some(a));

            key::encode_small_numeric(&mut quick, a);
            key::encode(&mut exact, TypeId::NUMERIC, &datum);
            prop_assert_eq!(quick, exact);
        }
    }
}
