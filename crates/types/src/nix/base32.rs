//! The base32 encoding of Nix. It has 32 digits without `e`, `o`, `t`, `u`, and the least significant bits
//! come last.

use std::sync::LazyLock;

use data_encoding::{BitOrder, Encoding, Specification};

/// Nix's digits, for the encoding of the reversed text.
#[allow(clippy::expect_used, reason = "the specification is constant, and a test uses it")]
static NIX_BASE32: LazyLock<Encoding> = LazyLock::new(|| {
    let mut digits = Specification::new();
    digits.symbols.push_str("0123456789abcdfghijklmnpqrsvwxyz");
    digits.bit_order = BitOrder::LeastSignificantFirst;
    digits.encoding().expect("32 different digits")
});

/// Decodes Nix base32. `None` if `text` has other characters, or no whole number of bytes.
pub fn decode_nix_base32(text: &str) -> Option<Vec<u8>> {
    let digits: Vec<u8> = text.bytes().rev().collect();
    NIX_BASE32.decode(&digits).ok()
}

/// Encodes bytes as Nix base32.
pub fn encode_nix_base32(bytes: &[u8]) -> String {
    NIX_BASE32.encode(bytes).chars().rev().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hash_of_nix_is_decoded_and_encoded() {
        let text = "0sjjj9z1dhilhpc8pq4154czrb79z9cm044jvn75kxcjv6v5l2m5";
        let bytes = decode_nix_base32(text).unwrap();
        assert_eq!(bytes.len(), 32);
        assert_eq!(encode_nix_base32(&bytes), text);
    }

    #[test]
    fn invalid_base32_is_refused() {
        assert_eq!(decode_nix_base32("e"), None);
        assert_eq!(decode_nix_base32("0"), None);
        assert_eq!(decode_nix_base32(""), Some(vec![]));
        // The text has more bits than whole bytes.
        assert_eq!(decode_nix_base32(&"z".repeat(52)), None);
    }
}
