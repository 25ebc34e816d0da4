//! The branch that `latest` follows.

use std::fmt;
use std::str::FromStr;

/// The name of a branch. It has no character with a meaning in TOML, YAML or a pattern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseBranch(String);

impl ReleaseBranch {
    pub fn git_ref(&self) -> String {
        format!("refs/heads/{self}")
    }
}

impl FromStr for ReleaseBranch {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let name = text.strip_prefix("refs/heads/").unwrap_or(text);
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._/-".contains(&byte));
        if is_plain
            && name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && !name.starts_with("refs/")
        {
            Ok(Self(name.to_owned()))
        } else {
            Err("name one branch, such as `main`")
        }
    }
}

impl fmt::Display for ReleaseBranch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
