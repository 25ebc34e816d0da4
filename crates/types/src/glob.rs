//! Patterns with `*`, as policies use them.

/// A case-sensitive pattern for a whole text. `*` matches any number of characters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Glob(String);

impl Glob {
    /// Creates a pattern from its text in a policy.
    pub fn new(pattern: &str) -> Self {
        Self(pattern.to_owned())
    }

    /// Whether the pattern matches the whole `text`.
    pub fn matches(&self, text: &str) -> bool {
        let Some((first, rest)) = self.0.split_once('*') else {
            return self.0 == text;
        };
        let Some(mut text) = text.strip_prefix(first) else {
            return false;
        };

        let mut parts: Vec<&str> = rest.split('*').collect();
        // The part after the last star must end the text. The other parts match at the first possible
        // position.
        let last = parts.pop().unwrap_or_default();
        for part in parts {
            match text.find(part) {
                Some(at) => text = &text[at + part.len()..],
                None => return false,
            }
        }

        text.ends_with(last)
    }

    /// Whether the pattern has no star, so that it only matches its own text.
    pub fn is_exact(&self) -> bool {
        !self.0.contains('*')
    }

    /// Whether the pattern matches every text that the other one matches. It is enough to match the other
    /// pattern's text: only a star can match a star.
    pub fn is_superset_of(&self, other: &Self) -> bool {
        self.matches(&other.0)
    }

    /// The text of the pattern.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether some text matches both patterns.
    pub fn overlaps(&self, other: &Self) -> bool {
        let own_chars: Vec<char> = self.0.chars().collect();
        let other_chars: Vec<char> = other.0.chars().collect();

        // `row[j]` tells whether the rest of `own_chars` and `other_chars[j..]` have a common match.
        // Both are compared from their ends.
        let mut next_row: Vec<bool> = Vec::new();
        for i in (0..=own_chars.len()).rev() {
            let mut row = vec![false; other_chars.len() + 1];
            for j in (0..=other_chars.len()).rev() {
                let without_own_char = next_row.get(j).copied().unwrap_or(false);
                let without_other_char = row.get(j + 1).copied().unwrap_or(false);
                let without_both = next_row.get(j + 1).copied().unwrap_or(false);

                let has_common_match = match (own_chars.get(i), other_chars.get(j)) {
                    (None, None) => true,
                    // The star ends here, or matches one more character of the other pattern.
                    (Some('*'), None) => without_own_char,
                    (None, Some('*')) => without_other_char,
                    (Some('*'), Some(_)) | (Some(_), Some('*')) => without_own_char || without_other_char,
                    (Some(a), Some(b)) => a == b && without_both,
                    (None, Some(_)) | (Some(_), None) => false,
                };
                if let Some(cell) = row.get_mut(j) {
                    *cell = has_common_match;
                }
            }
            next_row = row;
        }

        next_row.first().copied().unwrap_or(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn globs_match_whole_strings() {
        for (pattern, yes, no) in [
            ("latest", vec!["latest"], vec!["latest2", "Latest", ""]),
            ("v*", vec!["v", "v1", "v1.2"], vec!["V1", "xv1"]),
            ("*-rc*", vec!["1-rc", "1-rc2"], vec!["1rc", "-r"]),
            ("a*b*b", vec!["abb", "axbyb"], vec!["ab", "abbx"]),
            ("*", vec!["", "anything"], vec![]),
        ] {
            let glob = Glob::new(pattern);
            assert!(yes.iter().all(|t| glob.matches(t)), "{pattern} {yes:?}");
            assert!(!no.iter().any(|t| glob.matches(t)), "{pattern} {no:?}");
        }
    }

    #[test]
    fn a_glob_covers_all_patterns_that_match_less() {
        for (wide, narrow, covers) in [
            ("*", "v*", true),
            ("*", "", true),
            ("v*", "v*", true),
            ("v*", "v1.*", true),
            ("v*", "v1", true),
            ("*-*", "a-*-b", true),
            ("v1", "v1", true),
            ("v1", "v*", false),
            ("v1.*", "v*", false),
            ("v*", "*", false),
            ("a*a", "a", false),
            ("a*b", "a*", false),
            ("*b", "a*", false),
        ] {
            assert_eq!(Glob::new(wide).is_superset_of(&Glob::new(narrow)), covers, "{wide} {narrow}");
        }
    }

    #[test]
    fn globs_meet_if_some_text_matches_both() {
        for (one, two, meet) in [
            ("a", "a", true),
            ("a", "b", false),
            ("a", "ab", false),
            ("", "*", true),
            ("a*", "*b", true),
            ("a*", "b*", false),
            ("a*c", "ab*", true),
            ("*a", "*b", false),
            ("a@*", "*@b", true),
            ("build-*.yml@main", "build-x.yml@*", true),
            ("build-*.yml@main", "build-x.yml@next", false),
            ("a*b*c", "a*d", false),
        ] {
            assert_eq!(Glob::new(one).overlaps(&Glob::new(two)), meet, "{one} {two}");
            assert_eq!(Glob::new(two).overlaps(&Glob::new(one)), meet, "{two} {one}");
        }
    }
}
