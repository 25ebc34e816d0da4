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
        match (self.split_ends(), other.split_ends()) {
            (None, _) => other.matches(&self.0),
            (_, None) => self.matches(&other.0),
            // The stars of each pattern match the middle parts of the other, so only the ends can conflict.
            (Some((start, end)), Some((other_start, other_end))) => {
                (start.starts_with(other_start) || other_start.starts_with(start))
                    && (end.ends_with(other_end) || other_end.ends_with(end))
            }
        }
    }

    /// The texts before the first star and after the last.
    fn split_ends(&self) -> Option<(&str, &str)> {
        Some((self.0.split_once('*')?.0, self.0.rsplit_once('*')?.1))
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

    /// All texts of these characters, up to this length.
    fn list_texts(alphabet: &str, length: usize) -> Vec<String> {
        let Some(shorter) = length.checked_sub(1) else { return vec![String::new()] };
        let longer = list_texts(alphabet, shorter)
            .into_iter()
            .flat_map(|end| alphabet.chars().map(move |c| format!("{c}{end}")));
        longer.chain([String::new()]).collect()
    }

    #[test]
    fn short_globs_meet_exactly_if_a_search_finds_a_common_text() {
        let texts = list_texts("ab", 8);
        let matches = |pattern: String| {
            let glob = Glob::new(&pattern);
            (texts.iter().map(|text| glob.matches(text)).collect::<Vec<_>>(), glob)
        };
        let globs: Vec<_> = list_texts("ab*", 4).into_iter().map(matches).collect();

        for (one_matches, one) in &globs {
            for (two_matches, two) in &globs {
                let has_common_text = one_matches.iter().zip(two_matches).any(|(a, b)| *a && *b);
                assert_eq!(one.overlaps(two), has_common_text, "{one:?} {two:?}");
            }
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
