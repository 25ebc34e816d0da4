//! Splits a file of `--signed-by` into SSH keys and `OpenPGP` blocks. ssh-keygen and gpg read the keys themselves.

use data_encoding::{BASE64, BASE64_NOPAD};
use jiff::Timestamp;
use quorate_types::oci::Digest;

const OPENPGP_BEGIN: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";
const OPENPGP_END: &str = "-----END PGP PUBLIC KEY BLOCK-----";
/// Each SSH key in base64 begins with these letters, and follows its type.
const SSH_KEY_PREFIX: &str = "AAAA";

/// A line with an SSH key, or an `OpenPGP` block.
#[derive(Debug, PartialEq, Eq)]
pub struct SignerEntry {
    /// The number of its first line.
    pub line: usize,
    pub kind: SignerEntryKind,
}

#[derive(Debug, PartialEq, Eq)]
pub enum SignerEntryKind {
    /// A line for git's allowed signers file.
    Ssh(String),
    ExpiredSsh {
        fingerprint: String,
    },
    OpenPgp(String),
    /// A key that is lost, with the reason. The other keys of the file still work.
    Unreadable(&'static str),
}

/// The entries of a file, or why it is no file of keys.
pub fn read_signers_file(text: &str, now: Timestamp) -> Result<Vec<SignerEntry>, String> {
    if text.contains("PRIVATE KEY") {
        return Err("it has a private key".to_owned());
    }

    let mut entries = Vec::new();
    let mut line = 1;
    let mut rest = text;
    // A project's `KEYS` file describes each key between its blocks.
    let has_prose = text.contains(OPENPGP_BEGIN);
    loop {
        let (outside, block_and_rest) = rest.split_at(rest.find(OPENPGP_BEGIN).unwrap_or(rest.len()));
        for (content, line) in outside.lines().map(str::trim).zip(line..) {
            if content.is_empty() || content.starts_with('#') {
                continue;
            }
            match read_ssh_line(content, now) {
                Some(kinds) => entries.extend(kinds.into_iter().map(|kind| SignerEntry { line, kind })),
                None if has_prose => {}
                None => return Err(format!("line {line} has no public key")),
            }
        }
        line += outside.matches('\n').count();
        if block_and_rest.is_empty() {
            break;
        }

        let length =
            block_and_rest.find(OPENPGP_END).map_or(block_and_rest.len(), |end| end + OPENPGP_END.len());
        let (block, after) = block_and_rest.split_at(length);
        let unindented = block.lines().flat_map(|content| [content.trim_start(), "\n"]).collect();
        entries.push(SignerEntry { line, kind: SignerEntryKind::OpenPgp(unindented) });
        line += block.matches('\n').count();
        rest = after;
    }

    if entries.is_empty() { Err("it has no key".to_owned()) } else { Ok(entries) }
}

/// `None` if the line has no SSH key. A public key without a name gets one.
fn read_ssh_line(line: &str, now: Timestamp) -> Option<Vec<SignerEntryKind>> {
    let mut keys = line.split_whitespace().enumerate().filter(|(_, word)| word.starts_with(SSH_KEY_PREFIX));
    let (position, key) = keys.next().filter(|(position, _)| *position > 0)?;

    let first = match has_expired(line, now) {
        None => SignerEntryKind::Unreadable("`valid-before` needs the form \"YYYYMMDD\""),
        Some(true) => SignerEntryKind::ExpiredSsh { fingerprint: compute_fingerprint(key) },
        Some(false) if position == 1 => SignerEntryKind::Ssh(format!("maintainer {line}")),
        Some(false) => SignerEntryKind::Ssh(line.to_owned()),
    };
    let second = keys
        .next()
        .map(|_| SignerEntryKind::Unreadable("it has a second key, which needs a line of its own"));
    Some([first].into_iter().chain(second).collect())
}

/// Whether a line has `valid-before="YYYYMMDD[HHMM[SS]]"` with a past time, read as UTC. `None` for another form.
///
/// git compares this time with the time in the tag, which the thief of an expired key can choose.
fn has_expired(line: &str, now: Timestamp) -> Option<bool> {
    let now = now.strftime("%Y%m%d%H%M%S").to_string();
    line.to_ascii_lowercase().split("valid-before=").skip(1).try_fold(false, |has_expired, value| {
        let digits: String = value.trim_start_matches('"').chars().take_while(char::is_ascii_digit).collect();
        matches!(digits.len(), 8 | 12 | 14).then_some(has_expired || digits < now)
    })
}

/// The fingerprint that ssh-keygen prints for a key.
fn compute_fingerprint(key: &str) -> String {
    let digest = Digest::of(&BASE64.decode(key.as_bytes()).unwrap_or_default());
    format!("SHA256:{}", BASE64_NOPAD.encode(digest.as_bytes()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    /// The line and the kind of each entry.
    fn describe(text: &str) -> Result<Vec<(usize, &'static str)>, String> {
        let entries = read_signers_file(text, "2026-06-01T12:00:00Z".parse().unwrap())?;
        let name = |kind: &SignerEntryKind| match kind {
            SignerEntryKind::Ssh(_) => "ssh",
            SignerEntryKind::ExpiredSsh { .. } => "expired",
            SignerEntryKind::OpenPgp(_) => "openpgp",
            SignerEntryKind::Unreadable(_) => "unreadable",
        };
        Ok(entries.iter().map(|entry| (entry.line, name(&entry.kind))).collect())
    }

    #[test]
    fn only_current_keys_count() {
        for (end, expected) in [
            ("20260601", "expired"),
            ("202606011159Z", "expired"),
            ("20260601115959", "expired"),
            ("20260601120000", "ssh"),
            ("202606011201", "ssh"),
            ("20260602Z", "ssh"),
            ("2026-12-31", "unreadable"),
        ] {
            let line = format!("a namespaces=\"git\",Valid-Before=\"{end}\" ssh-ed25519 AAAAC3");
            assert_eq!(describe(&line), Ok(vec![(1, expected)]));
        }
    }

    #[test]
    fn a_file_needs_keys() {
        assert_eq!(describe("# keys\r\n\r\nssh-ed25519 AAAAC3 laptop\r\n"), Ok(vec![(3, "ssh")]));
        assert_eq!(describe("# keys\n"), Err("it has no key".to_owned()));
        assert_eq!(describe("\n<html>"), Err("line 2 has no public key".to_owned()));
    }

    #[test]
    fn a_key_needs_its_type_and_gets_a_name_if_it_has_none() {
        let read = |line: &str| read_ssh_line(line, Timestamp::UNIX_EPOCH);
        for (line, allowed_signer) in [
            ("ssh-ed25519 AAAAC3 laptop", "maintainer ssh-ed25519 AAAAC3 laptop"),
            ("joe ssh-ed25519 AAAAC3", "joe ssh-ed25519 AAAAC3"),
        ] {
            assert_eq!(read(line), Some(vec![SignerEntryKind::Ssh(allowed_signer.to_owned())]));
        }
        assert_eq!(read("AAAAC3 laptop"), None);
    }

    #[test]
    fn an_expired_key_has_the_fingerprint_of_ssh_keygen() {
        let line = "joe valid-before=\"19691231\" ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMDWJD3mAoEeqv2Os4TEJVBNQK+Z1GKQ4gTJ1q+gg6cK";
        let fingerprint = "SHA256:kgtmG1Sv+yD6tnxv/iCz2revMq+sTYM2l4I9HaSpioY".to_owned();
        assert_eq!(
            read_ssh_line(line, Timestamp::UNIX_EPOCH),
            Some(vec![SignerEntryKind::ExpiredSsh { fingerprint }])
        );
    }

    #[test]
    fn joined_files_lose_no_key() {
        let block = format!("{OPENPGP_BEGIN}\n\nAAAA\n{OPENPGP_END}");
        let text = format!("pub ed25519 Acme\n{block}{block}ssh-ed25519 AAAAC3 assh-ed25519 AAAAC4\n");
        assert_eq!(describe(&text), Ok(vec![(2, "openpgp"), (5, "openpgp"), (8, "ssh"), (8, "unreadable")]));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_entry_is_outside_the_text(text in "(\\PC{0,3}|\n| AAAA|valid-before=|-----(BEGIN|END) PGP PUBLIC KEY BLOCK-----){0,20}") {
            let last_line = text.matches('\n').count() + 1;
            prop_assert!(describe(&text).unwrap_or_default().iter().all(|(line, _)| *line <= last_line));
        }

        #[test]
        fn each_key_gives_an_entry_with_its_line(
            parts in prop::collection::vec(prop::sample::select(vec!["ssh", "openpgp", "comment"]), 1..12),
            comment in "#\\PC{0,20}",
        ) {
            let mut text = String::new();
            let mut expected = Vec::new();
            for part in parts {
                expected.extend((part != "comment").then_some((text.lines().count() + 1, part)));
                let content = match part {
                    "ssh" => "a ssh-ed25519 AAAAC3\n".to_owned(),
                    "openpgp" => format!("  {OPENPGP_BEGIN}\r\n\r\n  x\r\n  {OPENPGP_END}\r\n"),
                    _ => format!("{comment}\n"),
                };
                text.push_str(&content);
            }
            prop_assert_eq!(describe(&text).unwrap_or_default(), expected);
        }
    }
}
