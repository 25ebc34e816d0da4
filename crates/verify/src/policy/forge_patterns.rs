//! The patterns with which a forge protects all git refs that a policy accepts.
//!
//! In a policy, `*` also matches slashes. On forges, that depends on the kind of ref:
//!
//! | forge | `*` matches a slash | pattern for deeper names |
//! |---|---|---|
//! | GitHub (`fnmatch` with `FNM_PATHNAME`) | never | `*/**/*` |
//! | GitLab (`RefMatcher`) | always | |
//! | Gitea and Forgejo (`gobwas/glob`) | only in git tags | `**` |

use std::collections::BTreeSet;
use std::fmt;

use quorate_types::glob::Glob;

use super::model::ImageRule;
use super::model::git_refs::expand_short_ref;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RefKind {
    Branch,
    Tag,
}

/// Branches or git tags that the owner of a policy must protect.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProtectedRefs {
    kind: RefKind,
    /// A name, or a pattern with one `*` that also matches slashes.
    pattern: String,
}

impl ProtectedRefs {
    /// The branches and git tags that cover a full pattern. If it has several stars, one star replaces them
    /// and the text between them.
    pub fn covering(full_pattern: &str) -> Vec<Self> {
        let mut covering = Vec::new();
        for (kind, prefix) in [(RefKind::Branch, "refs/heads/"), (RefKind::Tag, "refs/tags/")] {
            if !Glob::new(full_pattern).overlaps(&Glob::new(&format!("{prefix}*"))) {
                continue;
            }

            let end = full_pattern.rsplit('*').next().unwrap_or_default();
            let pattern = match full_pattern.strip_prefix(prefix) {
                Some(name) => {
                    name.split_once('*').map_or(name.to_owned(), |(start, _)| format!("{start}*{end}"))
                }
                // A star stands for a part of the prefix, and the end of the pattern may contain the rest.
                None => format!("*{}", end.rsplit('/').next().unwrap_or_default()),
            };
            covering.push(Self { kind, pattern });
        }
        covering
    }

    /// The refs that an image rule accepts, or else those that its tag rules accept.
    pub fn of_rule(rule: &ImageRule) -> BTreeSet<Self> {
        let mut patterns = rule.list_ref_patterns();
        patterns.retain(|pattern| rule.refs.is_empty() || rule.refs.contains(*pattern));

        let full_patterns =
            patterns.iter().filter_map(|pattern| expand_short_ref(pattern, &rule.git_tags).ok());
        full_patterns.flat_map(|full| Self::covering(&full)).collect()
    }

    /// The pattern that GitHub needs in addition, for names with further slashes.
    pub fn deeper_pattern_on_github(&self) -> Option<String> {
        self.pattern.contains('*').then(|| self.pattern.replace('*', "*/**/*"))
    }

    /// The pattern for Gitea and Forgejo, if it is another one.
    fn pattern_on_gitea(&self) -> Option<String> {
        (self.kind == RefKind::Branch && self.pattern.contains('*')).then(|| self.pattern.replace('*', "**"))
    }
}

/// The patterns for all forges.
impl fmt::Display for ProtectedRefs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            RefKind::Branch => "branches",
            RefKind::Tag => "git tags",
        };
        write!(f, "{kind} `{}`", self.pattern)?;

        match (self.deeper_pattern_on_github(), self.pattern_on_gitea()) {
            (Some(github), Some(gitea)) => {
                write!(f, " (on GitHub also `{github}`, on Gitea and Forgejo `{gitea}`)")
            }
            (Some(github), None) => write!(f, " (on GitHub also `{github}`)"),
            (None, _) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `File.fnmatch` with `FNM_PATHNAME`: a star stays in its part of the path, and `**` stands for any number of parts.
    fn matches_on_github(pattern: &[&str], name: &[&str]) -> bool {
        match (pattern, name) {
            ([], []) => true,
            (["**", rest @ ..], _) if !rest.is_empty() => {
                (0..=name.len()).any(|skipped| matches_on_github(rest, &name[skipped..]))
            }
            ([part, rest @ ..], [first, others @ ..]) => {
                Glob::new(part).matches(first) && matches_on_github(rest, others)
            }
            _ => false,
        }
    }

    fn list_words(letters: &[&str], max_length: usize) -> Vec<String> {
        let mut words = vec![String::new()];
        for _ in 0..max_length {
            let longer =
                words.iter().flat_map(|word| letters.iter().map(move |letter| format!("{word}{letter}")));
            words = longer.chain([String::new()]).collect();
        }
        words
    }

    #[test]
    fn the_patterns_cover_each_accepted_ref() {
        let mut names = list_words(&["v", "x", "/"], 5);
        names.retain(|name| name.split('/').all(|part| !part.is_empty()));
        names.push("x/tags/v".to_owned());

        for start in ["refs/tags/", "refs/heads/", "refs/heads", "*/tags/", "refs/", ""] {
            for end in list_words(&["v", "/", "*"], 4) {
                let accepted = Glob::new(&format!("{start}{end}"));
                let covering = ProtectedRefs::covering(accepted.as_str());

                for (kind, prefix) in [(RefKind::Branch, "refs/heads/"), (RefKind::Tag, "refs/tags/")] {
                    for name in names.iter().filter(|name| accepted.matches(&format!("{prefix}{name}"))) {
                        let refs = covering.iter().find(|refs| refs.kind == kind).unwrap();
                        assert!(Glob::new(&refs.pattern).matches(name), "{accepted:?} {name}");

                        let name: Vec<&str> = name.split('/').collect();
                        let mut on_github =
                            refs.deeper_pattern_on_github().into_iter().chain([refs.pattern.clone()]);
                        assert!(
                            on_github.any(|pattern| matches_on_github(
                                &pattern.split('/').collect::<Vec<_>>(),
                                &name
                            )),
                            "{accepted:?} {name:?}"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn each_forge_gets_its_form() {
        for (pattern, text) in [
            ("refs/heads/main", "branches `main`"),
            ("refs/tags/v*.*.*", "git tags `v*` (on GitHub also `v*/**/*`)"),
            (
                "refs/heads/lts/*",
                "branches `lts/*` (on GitHub also `lts/*/**/*`, on Gitea and Forgejo `lts/**`)",
            ),
        ] {
            assert_eq!(
                ProtectedRefs::covering(pattern).iter().map(ToString::to_string).collect::<Vec<_>>(),
                [text]
            );
        }
    }
}
