//! Short git refs such as `main` and `v*`, in a policy and in the option `--ref`.
//!
//! A short form never stands for both a branch and a tag, because a project may protect only one of them.

use quorate_types::glob::Glob;

use super::version::{GitTagTemplate, ReleaseVersion};

/// A short name or pattern that could mean a branch or a git tag.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` could be a branch or a git tag: write `refs/heads/{0}` or `refs/tags/{0}`")]
pub struct UnclearRef(String);

/// The full form of a git ref, or of a pattern for git refs.
pub fn expand_short_ref(name: &str, git_tags: &GitTagTemplate) -> Result<String, UnclearRef> {
    let prefix = if name.starts_with("refs/")
        || name == "*"
        || name.starts_with("*/tags/")
        || name.starts_with("*/heads/")
    {
        ""
    } else if name.starts_with("heads/") || name.starts_with("tags/") {
        "refs/"
    } else if begins_like_version(name) || is_version_pattern(name) || git_tags.is_meant_by(name) {
        "refs/tags/"
    } else if may_contain_version(name) {
        return Err(UnclearRef(name.to_owned()));
    } else if name.starts_with('*') {
        // The `*` also stands for `refs/heads`, as in `*/main`.
        "refs/heads"
    } else {
        "refs/heads/"
    };

    Ok(format!("{prefix}{name}"))
}

/// A warning if a short name means git tags, but meant branches in 0.3.0, as `1.x` did.
pub fn explain_former_branch(name: &str, git_tags: &GitTagTemplate) -> Option<String> {
    let was_branch = begins_like_version(name)
        && !is_version_pattern(name)
        && !git_tags.is_meant_by(name)
        && !may_contain_version(name);
    was_branch.then(|| format!("`{name}` means `refs/tags/{name}`; for a branch, write `refs/heads/{name}`"))
}

/// Advice for a refusal, if one of these patterns may not mean the refs that its author expects.
pub(crate) fn advise_on_short_refs<'a>(
    patterns: impl IntoIterator<Item = &'a str>,
    git_tags: &GitTagTemplate,
) -> String {
    let advice = patterns.into_iter().filter_map(|pattern| match expand_short_ref(pattern, git_tags) {
        _ if pattern.starts_with('!') => None,
        Ok(_) => explain_former_branch(pattern, git_tags),
        Err(unclear) => Some(unclear.to_string()),
    });
    advice.flat_map(|advice| ["; ".to_owned(), advice]).collect()
}

/// Whether a pattern of a policy accepts the git ref of a vote.
pub(super) fn matches_ref(pattern: &str, git_ref: &str, git_tags: &GitTagTemplate) -> bool {
    let full_pattern = expand_short_ref(pattern, git_tags).map(|full| Glob::new(&full));
    if git_ref.starts_with("refs/") {
        return full_pattern.is_ok_and(|pattern| pattern.matches(git_ref));
    }

    // A vote with a short ref only matches a short pattern of its own kind: `v*` does not match `vendor-update`.
    Glob::new(pattern).matches(git_ref)
        && match expand_short_ref(git_ref, git_tags) {
            Ok(full_ref) => full_pattern.is_ok_and(|pattern| pattern.matches(&full_ref)),
            Err(_) => true,
        }
}

/// The patterns of `refs`, and the full form of each clear short form.
pub(crate) fn add_full_ref_names(patterns: &[String], git_tags: &GitTagTemplate) -> Vec<String> {
    let full_names = patterns.iter().filter_map(|short| expand_short_ref(short, git_tags).ok());
    patterns.iter().cloned().chain(full_names.filter(|full| !patterns.contains(full))).collect()
}

/// Whether a digit begins the name, or follows its `v`. A `*` after the `v` counts as a digit.
fn begins_like_version(name: &str) -> bool {
    !name.starts_with('*')
        && name.strip_prefix('v').unwrap_or(name).starts_with(|c: char| c.is_ascii_digit() || c == '*')
}

/// Whether a name can only be a version, or a pattern for versions, as `*.*.*` and `v1.4` are. `v2` and `1.4` are also
/// usual names of branches.
fn is_version_pattern(name: &str) -> bool {
    let version = name.strip_prefix('v').unwrap_or(name);
    let numbers = version.split(['-', '+']).next().unwrap_or_default();
    let dots = numbers.matches('.').count();

    let is_clear = match (name.starts_with('v'), numbers.contains('*')) {
        (true, true) => true,
        (true, false) => dots >= 1,
        (false, true) => numbers != "*",
        (false, false) => dots >= 2,
    };
    let example = ReleaseVersion::parse(&version.replace('*', "1"));
    is_clear && example.is_some_and(|example| !example.is_python_prerelease())
}

/// Whether a name could be a git tag with a version, as `web-v*`, `web-1.4.2` and `pkg@*` are.
fn may_contain_version(name: &str) -> bool {
    let is_number =
        |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'.' | b'*'));
    let mut words = name.split(['-', '_', '/']).enumerate();

    name.contains('@')
        || words.any(|(position, word)| match word.trim_start_matches('*').strip_prefix('v') {
            Some(number) => is_number(number),
            None => is_number(word) && (position == 0 && word != "*" || word.matches('.').count() >= 2),
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clear_short_form_is_expanded() {
        for (git_tags, prefix, names) in [
            ("", Some("refs/heads/"), "main vendor-update vendor/* release/* release-1.4 v"),
            ("", Some("refs/tags/"), "v*rc* v*.Final v1.x 1.x 2026-* v2 1.4 1.4-stable"),
            (
                "",
                Some("refs/tags/"),
                "v* v1* v*.*.* *.*.* 1.* 20* v1.4 1.4.2 v1.5.0-rc.1 v*-rc* 2026.03.16 v1.30.1+k3s2",
            ),
            ("", Some("refs/"), "tags/web-* heads/v2"),
            ("", Some("refs/heads"), "*/main *-stable"),
            ("", Some(""), "refs/tags/v* * */tags/*"),
            ("", None, "web-v* web/v1.4.2 *-v* *v* web-*.*.* pkg@* release/v*"),
            ("web-v{version}", Some("refs/tags/"), "web-v* web-* *-v* web-v2.* web-v1.4.2"),
            ("web-v{version}", Some("refs/heads/"), "main web-vite release/* web-vite*"),
            ("release/{version}", Some("refs/tags/"), "release/*"),
            ("{version}", Some("refs/heads/"), "main release/*"),
        ] {
            let git_tags = GitTagTemplate::parse(git_tags).unwrap_or_default();
            for name in names.split(' ') {
                let expected = prefix.map(|prefix| format!("{prefix}{name}"));
                assert_eq!(expand_short_ref(name, &git_tags).ok(), expected, "{name}");
            }
        }
    }

    #[test]
    fn only_a_name_that_was_a_branch_gets_a_warning() {
        let is_warned = |name: &&str| explain_former_branch(name, &GitTagTemplate::default()).is_some();
        assert_eq!("v*rc* v*.Final v1.x 1.x 1.4.0rc1".split(' ').find(|name| !is_warned(name)), None);
        assert_eq!(
            "v* 1.4.* v2 2026-* main *-stable refs/tags/1.x heads/1.x".split(' ').find(is_warned),
            None
        );
    }

    #[test]
    fn a_name_with_build_metadata_was_only_a_branch_if_it_has_too_few_numbers() {
        for (name, is_warned) in
            [("v1+k3s", true), ("v1.4+k3s", false), ("1.4+k3s", true), ("1.4.2+k3s", false)]
        {
            assert_eq!(
                explain_former_branch(name, &GitTagTemplate::default()).is_some(),
                is_warned,
                "{name}"
            );
        }
    }

    #[test]
    fn a_refusal_only_has_advice_for_unclear_names_and_former_branches() {
        for (patterns, advice) in [
            (["main", "v*"], ""),
            (["!refs/tags/v*-rc*", "v*"], ""),
            (["main", "1.x"], "; `1.x` means `refs/tags/1.x`; for a branch, write `refs/heads/1.x`"),
            (
                ["pkg@*", "v*"],
                "; `pkg@*` could be a branch or a git tag: write `refs/heads/pkg@*` or `refs/tags/pkg@*`",
            ),
        ] {
            assert_eq!(advise_on_short_refs(patterns, &GitTagTemplate::default()), advice);
        }
    }

    #[test]
    fn a_pattern_only_matches_refs_of_its_kind() {
        for (pattern, matching, other) in [
            ("v*", "refs/tags/v1.0.0 v1.0.0 v2", "refs/heads/v1.0.0 refs/heads/vendor-update vendor-update"),
            ("1.x", "refs/tags/1.x 1.x", "refs/heads/1.x"),
            ("v*rc*", "refs/tags/v1.4.0rc1 v1.4.0rc1", "refs/heads/vendor-src vendor-src"),
            ("re*", "refs/heads/release release", "refs/heads/main refs/tags/release"),
            ("web-v*", "web-v1.0.0", "refs/heads/web-vite web-vite refs/tags/web-v1.0.0"),
            ("refs/tags/v*", "refs/tags/v1.0.0", "v1.0.0 refs/heads/refs/tags/v1.0.0"),
        ] {
            let matches = |git_ref: &&str| matches_ref(pattern, git_ref, &GitTagTemplate::default());
            assert_eq!(matching.split(' ').find(|git_ref| !matches(git_ref)), None, "{pattern}");
            assert_eq!(other.split(' ').find(matches), None, "{pattern}");
        }
    }
}
