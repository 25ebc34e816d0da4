//! The policy that `quorate policy new` prints: one repository, and builders with keys.

use std::fmt;

use quorate_types::oci::{Platform, Repository};
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::TransparencyLevel;

use crate::tag_rules::{format_latest_rule, format_version_rules};

/// A policy without a forge. It is displayed as TOML.
pub struct FirstPolicy<'a> {
    pub repository: &'a Repository,
    pub platforms: Vec<Platform>,
    pub quorum: usize,
    /// The name of each builder, which is also its operator, and its key.
    pub builders: Vec<(String, PublicKey)>,
    pub transparency: TransparencyLevel,
}

impl fmt::Display for FirstPolicy<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { repository, quorum, .. } = self;
        let platforms: Vec<String> = self.platforms.iter().map(ToString::to_string).collect();

        writeln!(f, "version = 1\n{}", self.transparency.to_policy_table())?;
        writeln!(
            f,
            "[[image]]\nrepository = \"{repository}\"\nplatforms = {platforms:?}\nquorum = {quorum}"
        )?;
        writeln!(f, "agree = \"image\" # builders must agree on the image; their archives may differ")?;
        // Without a checkout, the form of the git tags is not known.
        write!(
            f,
            "\n{}{}",
            format_version_rules("v1.4.2", "", ""),
            format_latest_rule("latest", "refs/tags/*")
        )?;

        for (name, key) in &self.builders {
            writeln!(f, "\n[[builder]]\nname = {name:?}\noperator = {name:?}")?;
            writeln!(f, "key = \"\"\"\n{}\"\"\"", key.to_pem())?;
        }
        Ok(())
    }
}
