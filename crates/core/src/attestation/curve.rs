//! Checks whether a point is on the curve P-256 (SEC 2, section 2.4.2): y² = x³ - 3x + b, with both
//! coordinates in the field.
//!
//! `ring` checks this only when it verifies a signature, and then reports an invalid signature instead of an
//! invalid key. The code does not run in constant time, because public keys are not secret.

/// An unsigned 256-bit number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Number {
    high: u128,
    low: u128,
}

const ZERO: Number = Number { high: 0, low: 0 };
const THREE: Number = Number { high: 0, low: 3 };
/// The prime of the field.
const P: Number =
    Number { high: 0xffff_ffff_0000_0001_0000_0000_0000_0000, low: 0xffff_ffff_ffff_ffff_ffff_ffff };
const B: Number = Number {
    high: 0x5ac6_35d8_aa3a_93e7_b3eb_bd55_7698_86bc,
    low: 0x651d_06b0_cc53_b0f6_3bce_3c3e_27d2_604b,
};

/// Whether the point with these big-endian coordinates is on the curve.
pub(super) fn contains(x: &[u8], y: &[u8]) -> bool {
    let (x, y) = (Number::read(x), Number::read(y));
    x < P && y < P && y.times(y) == x.times(x).minus(THREE).times(x).plus(B)
}

impl Number {
    fn read(bytes: &[u8]) -> Self {
        bytes.iter().fold(ZERO, |number, byte| Self {
            high: number.high << 8 | number.low >> 120,
            low: number.low << 8 | u128::from(*byte),
        })
    }

    /// The sum modulo `FIELD_PRIME`, for two numbers below `FIELD_PRIME`.
    fn plus(self, other: Self) -> Self {
        let (low, carry) = self.low.overflowing_add(other.low);
        let (high, overflow) = self.high.overflowing_add(other.high);
        let (high, carry_overflow) = high.overflowing_add(u128::from(carry));
        let sum = Self { high, low };
        if overflow || carry_overflow || sum >= P { sum.wrapping_minus(P) } else { sum }
    }

    /// The difference modulo `FIELD_PRIME`, for two numbers below `FIELD_PRIME`.
    fn minus(self, other: Self) -> Self {
        self.plus(P.wrapping_minus(other))
    }

    fn wrapping_minus(self, other: Self) -> Self {
        let (low, borrow) = self.low.overflowing_sub(other.low);
        Self { high: self.high.wrapping_sub(other.high).wrapping_sub(u128::from(borrow)), low }
    }

    /// The product modulo `FIELD_PRIME`, for two numbers below `FIELD_PRIME`, by doubling and adding.
    fn times(self, other: Self) -> Self {
        let bits = |number: u128| (0..128).rev().map(move |bit| number >> bit & 1 == 1);
        bits(other.high).chain(bits(other.low)).fold(ZERO, |product, bit| {
            let twice = product.plus(product);
            if bit { twice.plus(self) } else { twice }
        })
    }
}
