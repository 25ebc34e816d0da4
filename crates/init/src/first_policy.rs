//! The policy of `policy new` and `init --only policy`: one repository, and its first builders.

use std::fmt;

use quorate_types::oci::{Platform, Repository};
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::TransparencyLevel;

use crate::policy::format_identity_lines;
use crate::tag_rules::{ReleaseRules, format_sources_line};
use crate::{Forge, ForgeRepository};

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
    /// The workflow of the source on GitHub that signs without a key, as a further builder.
    pub keyless_workflow: Option<&'a str>,
    pub transparency: TransparencyLevel,
}

impl FirstPolicy<'_> {
    pub fn list_builder_names(&self) -> Vec<&str> {
        let keyless = self.keyless_workflow.map(|_| Forge::GitHub.builder_name());
        keyless.into_iter().chain(self.builders.iter().map(|(name, _)| name.as_str())).collect()
    }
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

        if let Some((workflow, source)) = self.keyless_workflow.zip(self.source) {
            let name = Forge::GitHub.builder_name();
            let to_san = |refs| format!("{}/{workflow}@{refs}", source.url());
            let names: Vec<_> = self.releases.list_refs().iter().map(to_san).collect();
            writeln!(f, "\n[[builder]]\nname = {name:?}\noperator = {name:?}")?;
            write!(f, "{}", format_identity_lines(Forge::GitHub, source, &names))?;
        }
        for (name, key) in &self.builders {
            writeln!(f, "\n[[builder]]\nname = {name:?}\noperator = {name:?}")?;
            writeln!(f, "key = \"\"\"\n{}\"\"\"", key.to_pem())?;
        }
        Ok(())
    }
}
