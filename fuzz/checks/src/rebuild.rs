//! The readers behind `rebuild --signed-by` and `rebuild --on-branch`.

use quorate_verify::branch_pattern::{BranchPattern, StarReach};
use quorate_verify::signers_file::{SignerEntryKind, read_signers_file};

/// A file of allowed signers or `OpenPGP` keys.
///
/// Each entry names a line of the file. An SSH key stays one line, and an expired key never becomes valid again.
pub fn signers_file(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    let read_at = |time: &str| read_signers_file(text, time.parse().unwrap());
    let Ok(earlier) = read_at("2026-06-01T12:00:00Z") else { return false };
    let later = read_at("2036-06-01T12:00:00Z").unwrap();

    assert_eq!(earlier.len(), later.len());
    let lines: Vec<&str> = text.lines().collect();
    for (earlier, later) in earlier.iter().zip(&later) {
        let line = lines[earlier.line - 1];
        if let SignerEntryKind::Ssh(signer) = &earlier.kind {
            let written = signer.strip_prefix("maintainer ").unwrap_or(signer);
            assert!(line.contains(written), "{signer:?} is not in {line:?}");
        }
        let has_expired = matches!(later.kind, SignerEntryKind::ExpiredSsh { .. });
        assert!(has_expired || earlier == later, "{earlier:?} became {later:?}");
    }
    true
}

/// A pattern and a branch, on one line each. A star that crosses slashes matches at least the same branches.
pub fn branch_pattern(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    let mut lines = text.lines();
    let (Some(pattern), Some(branch)) = (lines.next(), lines.next()) else { return false };

    let pattern = BranchPattern::new(pattern);
    let narrow = pattern.matches(branch, StarReach::UpToSlash);
    let wide = pattern.matches(branch, StarReach::AcrossSlashes);
    assert!(wide || !narrow);
    assert!(narrow == wide || branch.contains('/'));

    let pattern = pattern.to_string();
    if let Some((start, _)) = pattern.split_once('*') {
        let end = pattern.rsplit('*').next().unwrap();
        assert!(!wide || branch.starts_with(start) && branch.ends_with(end));
    } else {
        assert_eq!(wide, pattern == branch);
    }
    wide
}
