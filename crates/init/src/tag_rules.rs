//! The tag rules that `init` and `policy new` write.

use std::fmt::Write as _;

/// The rules for a version and its lines. `git_tag` is the git tag of 1.4.2. Each image tag begins with `prefix`,
/// and ends with `suffix`.
pub(crate) fn format_version_rules(git_tag: &str, prefix: &str, suffix: &str) -> String {
    let mut rules = format!(
        "# The git tag `{git_tag}` creates `{prefix}1.4.2{suffix}`, which never moves. The other tags follow the newest release.\n"
    );
    for (name, rule) in [("{version}", "immutable"), ("{major}.{minor}", "newest"), ("{major}", "newest")] {
        let _ = writeln!(rules, "[[image.tag]]\nname = \"{prefix}{name}{suffix}\"\nrule = \"{rule}\"\n");
    }
    rules
}

/// The rule by which a tag such as `latest` follows the git refs of a pattern.
pub(crate) fn format_latest_rule(tag: &str, followed_refs: &str) -> String {
    format!("[[image.tag]]\nname = \"{tag}\"\nrule = \"newest\"\nrefs = [\"{followed_refs}\"]\n")
}
