//! A pattern of `--on-branch`. It matches no more branches than the same pattern protects on the forge.

use std::fmt;

/// The sources whose protection rules are known to match a slash with `*`. A name does not show that another host runs
/// GitLab.
const GITLAB_SOURCE_PREFIX: &str = "git+https://gitlab.com/";

/// A pattern for the name of a branch, without `refs/heads/`.
pub struct BranchPattern(String);

/// Whether a single `*` matches a slash. `**` always does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StarReach {
    UpToSlash,
    AcrossSlashes,
}

impl StarReach {
    /// The meaning of `*` in the protection rules of a source.
    pub fn of_source(source_uri: Option<&str>) -> Self {
        if source_uri.is_some_and(|uri| uri.starts_with(GITLAB_SOURCE_PREFIX)) {
            Self::AcrossSlashes
        } else {
            Self::UpToSlash
        }
    }
}

impl BranchPattern {
    pub fn new(pattern: &str) -> Self {
        Self(pattern.strip_prefix("refs/heads/").unwrap_or(pattern).to_owned())
    }

    pub fn matches(&self, branch: &str, reach: StarReach) -> bool {
        let branch = branch.as_bytes();
        let mut pattern = self.0.bytes().peekable();

        // The lengths of the beginnings of `branch` that match the pattern so far, in ascending order.
        let mut lengths = vec![0];
        while let Some(byte) = pattern.next() {
            if byte != b'*' {
                lengths.retain(|length| branch.get(*length) == Some(&byte));
                lengths = lengths.iter().map(|length| length + 1).collect();
                continue;
            }

            let crosses_slashes = pattern.next_if_eq(&b'*').is_some() || reach == StarReach::AcrossSlashes;
            let mut is_in_star = false;
            let longer = (0..=branch.len()).filter(|length| {
                let is_reached = is_in_star || lengths.binary_search(length).is_ok();
                is_in_star = is_reached && (crosses_slashes || branch.get(*length) != Some(&b'/'));
                is_reached
            });
            lengths = longer.collect();
        }
        lengths.last() == Some(&branch.len())
    }
}

impl fmt::Display for BranchPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_star_only_crosses_a_slash_on_gitlab() {
        for (pattern, everywhere, only_on_gitlab, nowhere) in [
            ("refs/heads/main", "main", "", "main2 x/main mai"),
            ("release/*", "release/1.x release/ü", "release/x/y", "release releases/1"),
            ("release/**", "release/1.x release/x/y", "", "release x/release/1"),
            ("*-stable", "1-stable 1-stable-stable", "x/1-stable", "1-stable/x"),
            ("*/v*", "a/v1", "a/b/v1 a/v1/x", "v1"),
            ("**/lts-*", "a/b/lts-1", "a/lts-1/x", "lts-1"),
        ] {
            let pattern = BranchPattern::new(pattern);
            for (names, expected) in
                [(everywhere, [true, true]), (only_on_gitlab, [false, true]), (nowhere, [false, false])]
            {
                for name in names.split_whitespace() {
                    let found =
                        ["git+https://gitlab.com.example/acme/app", "git+https://gitlab.com/acme/app"]
                            .map(|source| pattern.matches(name, StarReach::of_source(Some(source))));
                    assert_eq!(found, expected, "{pattern} {name}");
                }
            }
        }
    }

    #[test]
    fn a_pattern_is_shown_in_its_short_form() {
        for pattern in ["release/*", "refs/heads/release/*"] {
            assert_eq!(BranchPattern::new(pattern).to_string(), "release/*");
        }
    }
}
