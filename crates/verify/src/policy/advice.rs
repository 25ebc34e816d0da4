//! Warnings about a policy that are no weak spots, so that `policy check --strict` still accepts it.

use std::collections::BTreeSet;

use super::model::git_refs::explain_former_branch;
use super::model::tag::{TagKind, TagPattern, TagRule};
use super::model::{ImageRule, Policy};

/// The warnings of each command that loads the policy.
pub fn list_load_warnings(policy: &Policy) -> BTreeSet<String> {
    let mut warnings = BTreeSet::new();
    for rule in policy.image_rules() {
        let patterns = rule.list_ref_patterns().into_iter();
        let former_branches = patterns.filter_map(|name| explain_former_branch(name, &rule.git_tags));
        warnings.extend(former_branches.map(|warning| format!("in `refs` of the policy, {warning}")));
    }
    warnings
}

/// A warning if an image can get a version tag although its quorum does not state this version.
pub fn warn_of_unconfirmed_versions(rule: &ImageRule) -> Option<String> {
    let takes_any_version = |tag: &TagRule| {
        let has_many_names = match &tag.tags {
            TagPattern::Version => true,
            TagPattern::Glob(glob) => !glob.is_exact(),
            TagPattern::Named(_) => false,
        };
        has_many_names && tag.kind == TagKind::Immutable && tag.feed.accepts_any_ref()
    };

    let tags = rule.tag_rules();
    (tags.iter().any(takes_any_version) && !tags.iter().any(TagRule::is_template)).then(|| {
        format!(
            "`{}` has no tag rule with `{{version}}`, so an approved commit can get a version that fewer builders than the \
             quorum state. To prevent that, use these tag rules:\n\
             tag = [{{ name = \"{{version}}\", rule = \"immutable\" }}, {{ name = \"latest\", rule = \"newest\" }}]",
            rule.repository()
        )
    })
}
