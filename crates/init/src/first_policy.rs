//! The policy of `policy new` and `init --only policy`: one repository, and builders with keys.

use std::fmt;

use quorate_types::oci::{Platform, Repository};
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::TransparencyLevel;

use crate::ForgeRepository;
use crate::tag_rules::{ReleaseRules, format_sources_line};

/// A policy for a project that has its own jobs. It is displayed as TOML.
pub struct FirstPolicy<'a> {
    pub repository: &'a Repository,
    pub platforms: Vec<Platform>,
    pub quorum: usize,
    /// The git repository, if it is known.
    pub source: Option<&'a ForgeRepository>,
    pub releases: ReleaseRules<'a>,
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
        let sources = self.source.map_or_default(format_sources_line);
        write!(f, "{sources}{}\n{}", self.releases.format_ref_lines(), self.releases.format_tag_rules())?;

        for (name, key) in &self.builders {
            writeln!(f, "\n[[builder]]\nname = {name:?}\noperator = {name:?}")?;
            writeln!(f, "key = \"\"\"\n{}\"\"\"", key.to_pem())?;
        }
        Ok(())
    }
}
