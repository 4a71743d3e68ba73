//! The elements of vectors: floats of 32 and of 16 bits, held as little-endian bytes so that they can be read in place at any alignment.

use datum::TypeId;

/// An element of `vector`.
pub(crate) type Single = [u8; 4];
/// An element of `halfvec`, in the format binary16 of IEEE 754.
pub(crate) type Half = [u8; 2];

pub(crate) trait Element: Copy + Send + Sync + 'static {
    /// The SQL type whose values have these elements.
    const TYPE: TypeId;
    const TYPE_NAME: &'static str;

    /// Rounds to the nearest element, and a tie to the even one. Returns `None` if that is not finite.
    fn from_f32(value: f32) -> Option<Self>;

    /// The conversion is exact. The element must be finite.
    fn to_f32(self) -> f32;

    /// Widens an element that may be infinite or NaN.
    fn to_any_f32(self) -> f32;

    /// Ignores the bytes after the last whole element.
    fn slice_of(bytes: &[u8]) -> &[Self];

    fn bytes_of(elements: &[Self]) -> &[u8];
}

impl Element for Single {
    const TYPE: TypeId = TypeId(12_930);
    const TYPE_NAME: &'static str = "vector";

    fn from_f32(value: f32) -> Option<Single> {
        value.is_finite().then(|| value.to_le_bytes())
    }

    #[inline(always)]
    fn to_f32(self) -> f32 {
        f32::from_le_bytes(self)
    }

    fn to_any_f32(self) -> f32 {
        self.to_f32()
    }

    fn slice_of(bytes: &[u8]) -> &[Single] {
        bytes.as_chunks().0
    }

    fn bytes_of(elements: &[Single]) -> &[u8] {
        elements.as_flattened()
    }
}

const HALF_SIGN: u16 = 0x8000;
const HALF_INFINITY: u16 = 0x7C00;
/// The least magnitude that rounds to infinity.
const HALF_OVERFLOW: f32 = 65520.0;
const HALF_NORMAL_MIN: f32 = 1.0 / 16384.0;
/// The number of subnormal magnitudes, which are evenly spaced below `HALF_NORMAL_MIN`.
const HALF_SUBNORMALS: f32 = 1024.0;
/// How many more bits of fraction an `f32` has.
const EXTRA_BITS: u32 = 13;
/// The difference between the biases of both exponents, at its place in an `f32`.
const EXTRA_BIAS: u32 = (127 - 15) << 23;

impl Element for Half {
    const TYPE: TypeId = TypeId(12_932);
    const TYPE_NAME: &'static str = "halfvec";

    fn from_f32(value: f32) -> Option<Half> {
        let magnitude = if value.abs() < HALF_NORMAL_MIN {
            (value.abs() / HALF_NORMAL_MIN * HALF_SUBNORMALS).round_ties_even() as u16
        } else if value.abs() < HALF_OVERFLOW {
            let bits = value.abs().to_bits() - EXTRA_BIAS;
            let rounding = (1 << (EXTRA_BITS - 1)) - 1 + ((bits >> EXTRA_BITS) & 1);
            ((bits + rounding) >> EXTRA_BITS) as u16
        } else {
            return None;
        };
        let sign = if value.is_sign_negative() { HALF_SIGN } else { 0 };
        Some((sign | magnitude).to_le_bytes())
    }

    /// The conversion has no branch, so that it vectorises, and no subnormal intermediate, which would be slow.
    #[inline(always)]
    fn to_f32(self) -> f32 {
        let bits = u32::from(u16::from_le_bytes(self));
        let sign = bits & u32::from(HALF_SIGN);
        let as_normal = f32::from_bits(((bits ^ sign) << EXTRA_BITS) + EXTRA_BIAS);

        // A subnormal number lacks the leading one, and has the next exponent. Only for such a number is this reading the lower one.
        let as_subnormal = 2.0 * as_normal - HALF_NORMAL_MIN;
        let magnitude = if as_subnormal < as_normal { as_subnormal } else { as_normal };
        f32::from_bits(magnitude.to_bits() | (sign << 16))
    }

    fn to_any_f32(self) -> f32 {
        match u16::from_le_bytes(self) & !HALF_SIGN {
            ..HALF_INFINITY => self.to_f32(),
            HALF_INFINITY => f32::INFINITY.copysign(self.to_f32()),
            _ => f32::NAN,
        }
    }

    fn slice_of(bytes: &[u8]) -> &[Half] {
        bytes.as_chunks().0
    }

    fn bytes_of(elements: &[Half]) -> &[u8] {
        elements.as_flattened()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_half_has_the_value_of_its_fields() {
        for bits in 0..HALF_INFINITY {
            let (exponent, fraction) = (i32::from(bits >> 10), f32::from(bits & 0x3FF));
            let significand = if exponent == 0 { fraction } else { 1024.0 + fraction };
            let value = significand * 2f32.powi(exponent.max(1) - 25);

            assert_eq!(bits.to_le_bytes().to_f32().to_bits(), value.to_bits());
            assert_eq!((bits | HALF_SIGN).to_le_bytes().to_f32().to_bits(), (-value).to_bits());
            assert_eq!(Half::from_f32(-value), Some((bits | HALF_SIGN).to_le_bytes()));
        }
    }

    #[test]
    fn a_float_rounds_to_the_nearest_half_and_a_tie_to_the_even_one() {
        for bits in 0..HALF_INFINITY - 1 {
            let (lower, upper) = (bits.to_le_bytes(), (bits + 1).to_le_bytes());
            let middle = (lower.to_f32() + upper.to_f32()) / 2.0;

            assert_eq!(Half::from_f32(middle.next_down()), Some(lower));
            assert_eq!(Half::from_f32(middle), Some(bits.next_multiple_of(2).to_le_bytes()));
            assert_eq!(Half::from_f32(middle.next_up()), Some(upper));
        }
        for beyond in [HALF_OVERFLOW, f32::NEG_INFINITY, f32::NAN] {
            assert_eq!(Half::from_f32(beyond), None);
        }
    }
}
