//! The commits, refs and versions of the project in a history.

use std::fmt;

/// The committer time of commit 0.
const FIRST_SEQUENCE: u64 = 1_763_700_000;

/// A commit, by its number from 0 to 9. A later commit has a higher number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Commit(pub u64);

impl Commit {
    pub fn from_sequence(sequence: u64) -> Self {
        Self(sequence - FIRST_SEQUENCE)
    }

    pub fn sequence(self) -> u64 {
        FIRST_SEQUENCE + self.0
    }

    pub fn hash(self) -> String {
        format!("c{:0<39}", self.0)
    }

    /// The tag under which the jobs of this commit assemble their image.
    pub fn candidate_tag(self) -> String {
        format!("git-{}", &self.hash()[..7])
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GitRef {
    Main,
    Tag(Version),
}

impl GitRef {
    pub fn parse(text: &str) -> Self {
        text.rsplit_once('v').and_then(|(_, version)| Version::parse(version)).map_or(Self::Main, Self::Tag)
    }

    pub fn version(self) -> Option<Version> {
        match self {
            Self::Main => None,
            Self::Tag(version) => Some(version),
        }
    }

    /// The name in votes. In git tags, `prefix` precedes the `v`.
    pub fn full_name(self, prefix: &str) -> String {
        if self == Self::Main { format!("refs/heads/{self}") } else { format!("refs/tags/{prefix}{self}") }
    }
}

impl fmt::Display for GitRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Main => f.write_str("main"),
            Self::Tag(version) => write!(f, "v{version}"),
        }
    }
}

/// A version such as `1.5.0`, or its pre-release `1.5.0-rc.1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    numbers: [u32; 3],
    pub is_final: bool,
}

impl Version {
    pub fn to_final(self) -> Self {
        Self { is_final: true, ..self }
    }

    pub fn parse(text: &str) -> Option<Self> {
        let numbers = text.trim_end_matches("-rc.1");
        let is_final = numbers == text;
        let numbers: Vec<u32> =
            numbers.split('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
        Some(Self { numbers: numbers.try_into().ok()?, is_final })
    }

    /// The lines of this version: `1.5` and `1`.
    pub fn lines(self) -> [String; 2] {
        let [major, minor, _] = self.numbers;
        [format!("{major}.{minor}"), major.to_string()]
    }

    pub fn is_in_line(self, line: &str) -> bool {
        self.lines().iter().any(|own| own == line)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.numbers;
        write!(f, "{major}.{minor}.{patch}{}", if self.is_final { "" } else { "-rc.1" })
    }
}
