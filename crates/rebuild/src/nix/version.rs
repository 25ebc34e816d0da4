//! The version of the machine's Nix.

use std::fmt;

/// A version of Nix, or of its fork Lix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct NixVersion {
    is_lix: bool,
    /// `None` if the version cannot be read.
    numbers: Option<[u16; 3]>,
}

impl NixVersion {
    /// Reads the output of `nix --version`.
    pub(super) fn parse(text: &str) -> Self {
        let line = text.lines().next().unwrap_or_default();
        Self { is_lix: line.contains("Lix"), numbers: parse_numbers(line) }
    }

    /// Whether this version reads a commit with `git archive`. That command applies the attributes for archives, adds a
    /// folder for each submodule, and runs the filters of the repository.
    ///
    /// Other versions are not safe from programs of a flake either: Determinate Nix also runs that command for some inputs.
    ///
    /// An unknown version counts as such a version.
    pub(super) fn uses_git_archive(self) -> bool {
        self.is_lix || self.numbers.is_none_or(|numbers| numbers < [2, 20, 0])
    }

    /// Whether this version can copy from a store to which it cannot write. Each version that builds for a vote can.
    pub(super) fn has_read_only_stores(self) -> bool {
        !self.uses_git_archive()
    }
}

fn parse_numbers(line: &str) -> Option<[u16; 3]> {
    let mut numbers = line.split_whitespace().last()?.split(|c: char| !c.is_ascii_digit());
    let mut next_number = || numbers.next()?.parse().ok();
    Some([next_number()?, next_number()?, next_number().unwrap_or(0)])
}

impl fmt::Display for NixVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.is_lix { "Lix" } else { "Nix" };
        match self.numbers {
            Some([major, minor, patch]) => write!(f, "{name} {major}.{minor}.{patch}"),
            None => write!(f, "an unknown version of {name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_versions_of_nix_and_its_forks_are_read() {
        for (output, name, uses_git_archive) in [
            ("nix (Nix) 2.8.0\n", "Nix 2.8.0", true),
            ("nix (Nix) 2.19.7", "Nix 2.19.7", true),
            ("nix (Nix) 2.20pre20240101_dirty", "Nix 2.20.0", false),
            ("nix (Determinate Nix 3.8.0) 2.30.1", "Nix 2.30.1", false),
            ("nix (Lix, like Nix) 2.93.3\nSystem type: x86_64-linux", "Lix 2.93.3", true),
        ] {
            let version = NixVersion::parse(output);
            assert_eq!((version.to_string().as_str(), version.uses_git_archive()), (name, uses_git_archive));
        }
        for other in ["", "nix", "nix 2", "nix 2.99999999", "-----BEGIN PRIVATE KEY-----"] {
            let version = NixVersion::parse(other);
            assert_eq!(
                (version.to_string().as_str(), version.uses_git_archive()),
                ("an unknown version of Nix", true)
            );
        }
    }
}
