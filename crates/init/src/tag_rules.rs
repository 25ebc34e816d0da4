//! The tag rules that `init` and `policy new` write.

use std::fmt::Write as _;

/// The rules for a version and its lines. `git_tag` is the git tag of 1.4.2, and `prefix` begins each image tag.
pub(crate) fn format_version_rules(git_tag: &str, prefix: &str) -> String {
    let mut rules = format!(
        "# The git tag `{git_tag}` creates `{prefix}1.4.2`, which never moves. The other tags follow the newest release.\n"
    );
    for (name, rule) in [("{version}", "immutable"), ("{major}.{minor}", "newest"), ("{major}", "newest")] {
        let _ = writeln!(rules, "[[image.tag]]\nname = \"{prefix}{name}\"\nrule = \"{rule}\"\n");
    }
    rules
}

/// The rule by which `latest` follows the git refs of a pattern.
pub(crate) fn format_latest_rule(followed_refs: &str) -> String {
    format!("[[image.tag]]\nname = \"latest\"\nrule = \"newest\"\nrefs = [\"{followed_refs}\"]\n")
}
