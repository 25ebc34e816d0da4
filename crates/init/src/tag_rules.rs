//! The refs and the tag rules that `init` and `policy new` write.

use std::fmt::Write as _;

use quorate_types::oci::Tag;

use crate::{ForgeRepository, GitTagFormat, ImageVariant, ReleaseBranch};

/// The git refs that a project releases, and the image tags that they get.
pub struct ReleaseRules<'a> {
    pub git_tags: &'a GitTagFormat,
    /// The branch that `latest` follows, instead of the git tags.
    pub branch: Option<&'a ReleaseBranch>,
    /// The text before the version in the tags of the image.
    pub image_tag_prefix: &'a str,
    pub variant: Option<&'a ImageVariant>,
    /// The tag that follows the newest release.
    pub latest_tag: &'a str,
}

impl<'a> ReleaseRules<'a> {
    /// The rules of a project that only releases git tags, under their versions and as `latest`.
    pub fn for_git_tags(git_tags: &'a GitTagFormat) -> Self {
        Self { git_tags, branch: None, image_tag_prefix: "", variant: None, latest_tag: "latest" }
    }

    /// The patterns of the refs that are released.
    pub fn list_refs(&self) -> Vec<String> {
        let git_tags = self.git_tags.is_released_with(self.branch).then(|| self.git_tags.refs_pattern());
        self.branch.into_iter().map(ReleaseBranch::git_ref).chain(git_tags).collect()
    }

    /// The line `refs` of an `[[image]]`, and `git_tags` if its default is not enough.
    pub(crate) fn format_ref_lines(&self) -> String {
        format!(
            "refs = {:?} # votes that name another branch or git tag do not count\n{}",
            self.list_refs(),
            self.git_tags.policy_line()
        )
    }

    /// The tables `[[image.tag]]`.
    pub(crate) fn format_tag_rules(&self) -> String {
        let versions = if self.git_tags.is_released_with(self.branch) {
            self.format_version_rules()
        } else {
            String::new()
        };
        let followed = self.branch.map_or_else(|| self.git_tags.refs_pattern(), ReleaseBranch::git_ref);
        format!(
            "{versions}[[image.tag]]\nname = \"{}\"\nrule = \"newest\"\nrefs = [\"{followed}\"]\n",
            self.latest_tag
        )
    }

    /// The rules for a version and its lines.
    fn format_version_rules(&self) -> String {
        let git_tag = self.git_tags.format_tag("1.4.2");
        let prefix = keep_valid_prefix(self.image_tag_prefix);
        let suffix = self.variant.map_or_default(|variant| format!("-{}", variant.as_str()));

        let mut rules = format!(
            "# The git tag `{git_tag}` creates `{prefix}1.4.2{suffix}`, which never moves. The other tags follow the newest release.\n"
        );
        for (name, rule) in [("{version}", "immutable"), ("{major}.{minor}", "newest"), ("{major}", "newest")]
        {
            let _ = writeln!(rules, "[[image.tag]]\nname = \"{prefix}{name}{suffix}\"\nrule = \"{rule}\"\n");
        }
        rules
    }
}

/// The text before a version, or nothing if no tag can begin with it.
pub(crate) fn keep_valid_prefix(prefix: &str) -> &str {
    if format!("{prefix}1").parse::<Tag>().is_ok() { prefix } else { "" }
}

/// The line `sources` of an `[[image]]`.
pub(crate) fn format_sources_line(source: &ForgeRepository) -> String {
    format!("sources = [\"{}\"] # with the same upper and lower case as on the forge\n", source.source_uri())
}
