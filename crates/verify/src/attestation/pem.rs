//! Lenient reading of PEM keys, in the forms that secret stores, environment files and cloud consoles leave.
//! Only for keys that users supply, never for signed data.
//!
//! The reader of `rustls-pki-types` needs each boundary on its own line, so it cannot replace this code.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use quorate_types::encoding::{TextError, decode_text};

const BEGIN_MARKER: &str = "-----BEGIN ";
/// The first byte of every key in DER.
const DER_SEQUENCE: u8 = 0x30;
/// Shorter DER cannot be a key.
const MIN_KEY_BYTES: usize = 40;
/// The ends of the boundaries around a private key, also in the formats of OpenSSH, cosign and PGP.
const PRIVATE_KEY_BOUNDARIES: [&str; 2] = ["PRIVATE KEY-----", "PRIVATE KEY BLOCK-----"];
/// A shorter word after a boundary is no line of a key, for example in a script that searches for that boundary.
const MIN_LINE_WIDTH: usize = 32;
/// The object identifier 1.2.840.113549.1, with which each scheme for an encrypted key begins.
const PKCS_OID: [u8; 7] = [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01];
/// The characters on a line of PEM (RFC 7468).
const LINE_WIDTH: usize = 64;
/// The characters of base64 that encode three bytes.
const BASE64_GROUP_CHARS: usize = 4;

/// Restores the PEM block in `text`. Other text stays unchanged. Accepts:
///
/// - a PEM block, also in quotes, or with line ends that are escaped (`\n`), missing, or replaced by spaces
/// - base64 of a PEM block
/// - only the body of a PEM block, which becomes a block with this `label`, such as `PUBLIC KEY`
pub fn normalize_pem_block<'a>(text: &'a str, label: &str) -> Cow<'a, str> {
    let unquoted = text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '"' | '\''));
    if unquoted.contains(BEGIN_MARKER) {
        return normalize_pem(unquoted).into();
    }

    match decode_lenient_base64(unquoted) {
        Some(der) if der.first() == Some(&DER_SEQUENCE) && der.len() >= MIN_KEY_BYTES => {
            encode_pem_block(label, &der).into()
        }
        Some(bytes) => match decode_text(&bytes).into_intact() {
            Ok(pem) if pem.contains(BEGIN_MARKER) => normalize_pem(&pem).into(),
            _ => text.into(),
        },
        None => text.into(),
    }
}

/// Whether a text contains a private key: as PEM, as base64 of PEM, or as the body of PEM. Spaces may replace its line ends.
/// The key may follow the name of a folder. Public keys and certificates do not count.
pub fn contains_private_key(text: &str) -> bool {
    has_private_pem_block(text) || has_encoded_private_pem_block(text) || has_private_pem_body(text)
}

/// The name of a folder is valid base64 too, so the key can begin at each place of a group.
fn has_encoded_private_pem_block(text: &str) -> bool {
    let base64: String = list_base64_words(text).collect();
    let groups_from = |start: usize| {
        let rest = base64.get(start..)?;
        rest.get(..rest.len() - rest.len() % BASE64_GROUP_CHARS)
    };

    let mut decoded = (0..BASE64_GROUP_CHARS).filter_map(groups_from).filter_map(decode_lenient_base64);
    // After the name of a folder, UTF-16 does not begin with its byte order mark. Without its NULs, PEM is ASCII.
    decoded.any(|bytes| has_private_pem_block(&String::from_utf8_lossy(&bytes).replace('\0', "")))
}

fn has_private_pem_body(text: &str) -> bool {
    list_base64_words(text).any(|word| {
        let after_folders = word.match_indices('/').filter_map(|(slash, _)| word.get(slash + 1..));
        let first_lines = after_folders.chain([word]).map(|body| body.get(..LINE_WIDTH).unwrap_or(body));
        first_lines.filter_map(decode_lenient_base64).any(|der| starts_like_private_key(&der))
    })
}

fn list_base64_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !"+/-_".contains(c))
}

fn has_private_pem_block(text: &str) -> bool {
    let mut bodies = PRIVATE_KEY_BOUNDARIES.iter().filter_map(|boundary| text.split_once(boundary));
    bodies.any(|(_, body)| list_base64_words(body).any(|line| line.len() >= MIN_LINE_WIDTH))
}

/// A plain key begins with its version (RFC 5958, RFC 5915, RFC 8017), and an encrypted key with a scheme of PKCS #5 or #12.
fn starts_like_private_key(der: &[u8]) -> bool {
    let Some(content) = skip_sequence_header(der).filter(|_| der.len() >= MIN_KEY_BYTES) else {
        return false;
    };
    let scheme = match skip_sequence_header(content) {
        Some([0x06, _, oid @ ..]) => oid.strip_prefix(&PKCS_OID),
        _ => None,
    };
    matches!(content, [0x02, 1, 0 | 1, ..]) || matches!(scheme, Some([5 | 12, ..]))
}

fn skip_sequence_header(der: &[u8]) -> Option<&[u8]> {
    match der {
        [DER_SEQUENCE, ..=0x7f, content @ ..]
        | [DER_SEQUENCE, 0x81, _, content @ ..]
        | [DER_SEQUENCE, 0x82, _, _, content @ ..] => Some(content),
        _ => None,
    }
}

/// The text of a key file. A key in DER becomes base64.
pub fn decode_key_file(bytes: &[u8]) -> Result<String, TextError> {
    match decode_text(bytes).into_intact() {
        Err(_) if bytes.first() == Some(&DER_SEQUENCE) => Ok(STANDARD.encode(bytes)),
        text => text,
    }
}

/// A PEM block with this `label`.
pub fn encode_pem_block(label: &str, der: &[u8]) -> String {
    let base64 = STANDARD.encode(der);
    // base64 is ASCII, so each chunk is valid UTF-8.
    let lines = base64.as_bytes().chunks(LINE_WIDTH).filter_map(|line| std::str::from_utf8(line).ok());
    let lines: Vec<&str> = lines.collect();
    format!("{BEGIN_MARKER}{label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

/// Decodes base64 of either alphabet, with or without padding and line breaks.
pub fn decode_lenient_base64(text: &str) -> Option<Vec<u8>> {
    let to_standard = |c: char| match c {
        '-' => '+',
        '_' => '/',
        other => other,
    };

    let base64: String = text.chars().filter(|c| !c.is_whitespace()).map(to_standard).collect();
    STANDARD_NO_PAD.decode(base64.trim_end_matches('=')).ok()
}

/// Puts each boundary of the PEM blocks on its own line, and the base64 between them on one line.
fn normalize_pem(pem: &str) -> String {
    // PEM never contains a backslash, so each one is part of an escaped line end.
    let pem = pem.replace("\\r", "").replace("\\n", "\n").replace('\\', "");

    let mut lines = String::with_capacity(pem.len() + 2);
    let mut rest = pem.as_str();
    while let Some((before, after)) = rest.split_once(BEGIN_MARKER) {
        let Some((kind, after)) = after.split_once("-----") else { break };
        let end = format!("-----END {kind}-----");
        let Some((base64, after)) = after.split_once(&end) else { break };

        lines.push_str(before);
        // Leave blocks with headers (older key formats) or with another boundary inside unchanged.
        if base64.contains(':') || base64.contains("-----") {
            lines.extend([BEGIN_MARKER, kind, "-----", base64, &end, "\n"]);
        } else {
            let base64: String = base64.split_whitespace().collect();
            lines.extend(["\n", BEGIN_MARKER, kind, "-----\n", &base64, "\n", &end, "\n"]);
        }
        rest = after;
    }

    lines.push_str(rest);
    lines
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LABEL: &str = "PUBLIC KEY";

    fn sample_key_der() -> Vec<u8> {
        [&[DER_SEQUENCE, 0x59][..], &[7; 89]].concat()
    }

    fn encode_as_powershell(text: &str) -> Vec<u8> {
        format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    fn restore_and_decode(text: &str) -> Option<Vec<u8>> {
        let pem = normalize_pem_block(text, LABEL);
        let base64 =
            pem.split_once("-----BEGIN PUBLIC KEY-----\n")?.1.split_once("\n-----END PUBLIC KEY-----")?.0;
        STANDARD.decode(base64.replace('\n', "")).ok()
    }

    #[test]
    fn keys_are_restored_from_the_forms_of_secret_stores() {
        let pem = encode_pem_block(LABEL, &sample_key_der());
        let encoded = STANDARD.encode(&pem);
        let body: String = pem.lines().filter(|line| !line.starts_with('-')).collect();
        for (what, form) in [
            ("unchanged", pem.clone()),
            ("CRLF", pem.replace('\n', "\r\n")),
            ("\\n", pem.replace('\n', "\\n")),
            ("\\r\\n", pem.replace('\n', "\\r\\n")),
            ("\\\\n", pem.replace('\n', "\\\\n")),
            ("spaces", pem.replace('\n', " ")),
            ("one line", pem.replace('\n', "")),
            ("indented", pem.replace('\n', "\n    ")),
            ("quoted", format!("\"{}\"\n", pem.trim_end())),
            ("text before it", format!("of garnix\n{pem}")),
            ("base64", encoded.clone()),
            ("base64 without padding", encoded.trim_end_matches('=').to_owned()),
            ("base64 on lines", encoded.replace("LS0t", "LS0t\n")),
            ("base64 for URLs", encoded.replace('+', "-").replace('/', "_")),
            ("base64 of UTF-16", STANDARD.encode(encode_as_powershell(&pem))),
            ("base64 of \\n", STANDARD.encode(pem.replace('\n', "\\n"))),
            ("the body in quotes", format!("'{body}'\n")),
            ("only the body", body),
        ] {
            assert_eq!(restore_and_decode(&form), Some(sample_key_der()), "{what}: {form}");
        }
    }

    #[test]
    fn only_private_keys_are_found() {
        let encrypted =
            [&[DER_SEQUENCE, 0x81, 0xf4, DER_SEQUENCE, 0x5f, 0x06, 9][..], &PKCS_OID, &[5, 13]].concat();
        let rsa_public =
            [&[DER_SEQUENCE, 0x82, 1, 0x22, DER_SEQUENCE, 13, 0x06, 9][..], &PKCS_OID, &[1, 1]].concat();
        for (label, start, is_private) in [
            ("PRIVATE KEY", vec![DER_SEQUENCE, 0x81, 0x87, 2, 1, 0], true),
            ("EC PRIVATE KEY", vec![DER_SEQUENCE, 0x77, 2, 1, 1], true),
            ("RSA PRIVATE KEY", vec![DER_SEQUENCE, 0x82, 4, 0xa4, 2, 1, 0], true),
            ("ENCRYPTED PRIVATE KEY", encrypted, true),
            ("PUBLIC KEY", rsa_public, false),
            ("CERTIFICATE", vec![DER_SEQUENCE, 0x82, 1, 0xf7, DER_SEQUENCE, 0x82, 1, 0x7c], false),
        ] {
            let pem = encode_pem_block(label, &[start, vec![7; 99]].concat());
            let encoded = STANDARD.encode(format!("a comment\n{pem}"));
            let lines: Vec<_> = encoded.as_bytes().chunks(76).map(String::from_utf8_lossy).collect();
            let body: Vec<_> = pem.lines().filter(|line| !line.starts_with('-')).collect();

            for form in [
                pem.replace('\n', " "),
                pem.replace('\n', "\\n"),
                lines.join(" "),
                lines.concat(),
                STANDARD.encode(encode_as_powershell(&pem)),
                body.join(" "),
            ] {
                for start in ["", "verify --key=", "env:", "../", "a/", "ci/", "key/", "/run/secrets/"] {
                    assert_eq!(contains_private_key(&format!("{start}{form}")), is_private, "{start}{form}");
                }
            }
        }

        for other in
            ["", "grep -e '-----BEGIN PRIVATE KEY-----' out", &"MAIN/".repeat(20), &"5f1c".repeat(16)]
        {
            assert!(!contains_private_key(other), "{other}");
        }
    }

    #[test]
    fn other_text_stays_unchanged() {
        for other in
            ["", "hunter2", "MFkw", "/run/secrets/key", "-----BEGIN PUBLIC KEY-----", "aGVsbG8gd29ybGQ="]
        {
            assert_eq!(normalize_pem_block(other, LABEL), other);
        }
        // Two keys stay two keys.
        let two = format!(
            "{}{}",
            encode_pem_block(LABEL, &sample_key_der()),
            encode_pem_block("PRIVATE KEY", &sample_key_der())
        );
        assert_eq!(normalize_pem_block(&STANDARD.encode(&two), LABEL).matches(BEGIN_MARKER).count(), 2);
    }

    #[test]
    fn key_files_are_read_in_utf_16_and_der() {
        let pem = encode_pem_block(LABEL, &sample_key_der());
        let utf_16 = |write: fn(u16) -> [u8; 2], byte_order_mark: [u8; 2]| {
            byte_order_mark.into_iter().chain(pem.encode_utf16().flat_map(write)).collect::<Vec<u8>>()
        };
        assert_eq!(decode_key_file(&utf_16(u16::to_le_bytes, [0xff, 0xfe])).as_ref(), Ok(&pem));
        assert_eq!(decode_key_file(&utf_16(u16::to_be_bytes, [0xfe, 0xff])).as_ref(), Ok(&pem));
        let der = [&[DER_SEQUENCE, 0x59][..], &[0xfe; 89]].concat();
        assert_eq!(restore_and_decode(&decode_key_file(&der).unwrap()), Some(der));
        assert_eq!(decode_key_file(format!("\u{feff}{pem}").as_bytes()).as_ref(), Ok(&pem));
        assert_eq!(decode_key_file(&[0xc0, 0xc1]), Err(TextError::Damaged { line: 1, encoding: "UTF-8" }));
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn no_block_is_lost(any in "((-----BEGIN [AB]-----)|(-----END [AB]-----)|[ \n:a-zA-Z]|\\\\n){0,20}x") {
            let (before, after) = (any.matches(BEGIN_MARKER).count(), normalize_pem_block(&any, LABEL));
            prop_assert!(after.matches(BEGIN_MARKER).count() >= before, "{after:?}");
        }

        #[test]
        fn any_start_of_der_is_judged(start in proptest::collection::vec(any::<u8>(), 0..50)) {
            let der = [&[DER_SEQUENCE][..], &start].concat();
            prop_assert!(der.len() >= MIN_KEY_BYTES || !contains_private_key(&STANDARD.encode(&der)));
            let _ = starts_like_private_key(&der);
        }

        #[test]
        fn any_bytes_are_text_or_an_error(bytes in proptest::collection::vec(any::<u8>(), 0..60)) {
            let _ = decode_key_file(&bytes);
        }
    }
}
