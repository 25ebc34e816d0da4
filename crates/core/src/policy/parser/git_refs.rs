//! The short forms of git refs in a policy.

/// The patterns of `refs`, and the full name for each short form.
///
/// A short form never stands for both a branch and a tag, because a project may protect only one of them. It also stays
/// in the list, for votes that state a short form.
pub(super) fn add_full_ref_names(patterns: &[String]) -> Vec<String> {
    patterns.iter().cloned().chain(patterns.iter().filter_map(|short| expand_short_ref(short))).collect()
}

/// A name that begins like a version is a tag, and any other name is a branch.
fn expand_short_ref(name: &str) -> Option<String> {
    if name.starts_with("refs/") || name.starts_with('*') {
        return None;
    }
    let number = name.strip_prefix('v').unwrap_or(name);
    let kind = if name.starts_with("heads/") || name.starts_with("tags/") {
        ""
    } else if number.starts_with(|c: char| c.is_ascii_digit() || c == '*') {
        "tags/"
    } else {
        "heads/"
    };
    Some(format!("refs/{kind}{name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_form_is_a_branch_or_a_tag() {
        for (short, full) in [
            ("main", Some("refs/heads/main")),
            ("vendor/*", Some("refs/heads/vendor/*")),
            ("v*", Some("refs/tags/v*")),
            ("1.*", Some("refs/tags/1.*")),
            ("tags/web-*", Some("refs/tags/web-*")),
            ("heads/v2", Some("refs/heads/v2")),
            ("refs/tags/v*", None),
            ("*", None),
        ] {
            assert_eq!(expand_short_ref(short).as_deref(), full, "{short}");
        }
    }
}
