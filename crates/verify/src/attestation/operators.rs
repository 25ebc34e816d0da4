//! Operators of transparency logs. Two logs of one operator can fail or be forged together.

use std::collections::{BTreeMap, BTreeSet};

/// How many operators the logs with an entry must have, and who operates each log. The default requires none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogOperators {
    required_count: usize,
    operator_by_log: BTreeMap<String, String>,
}

impl LogOperators {
    /// Requires `wanted` operators. `named` maps a log's name, or its ID in base64, to its operator. It
    /// overrides the operators in a trusted root.
    pub fn new(wanted: usize, named: BTreeMap<String, String>) -> Self {
        let named =
            named.into_iter().map(|(log, operator)| (log_name_from_url(&log).to_owned(), operator)).collect();
        Self { required_count: wanted, operator_by_log: named }
    }

    /// How many operators the logs must have; 0 if the policy does not require any.
    pub fn required_count(&self) -> usize {
        self.required_count
    }

    /// The operators in the policy, by the log's name or ID.
    pub fn operator_by_log(&self) -> &BTreeMap<String, String> {
        &self.operator_by_log
    }

    /// The operator of a log, from the policy or else from the trusted root (`in_root`).
    pub(super) fn find_operator(
        &self,
        log_name: &str,
        log_id: &str,
        in_root: Option<&str>,
    ) -> Option<String> {
        let operator = self
            .operator_by_log
            .get(log_name)
            .or_else(|| self.operator_by_log.get(log_id))
            .map(String::as_str)
            .or(in_root)?;

        // Names that differ only in case and white space are one operator.
        let operator = operator.trim().to_lowercase();
        (!operator.is_empty()).then_some(operator)
    }
}

/// How many different operators these logs have at least. An unknown operator may be one of the others.
pub(super) fn count_distinct_operators<'a>(log_operators: impl Iterator<Item = Option<&'a str>>) -> usize {
    let mut named = BTreeSet::new();
    let mut has_logs = false;
    for operator in log_operators {
        has_logs = true;
        named.extend(operator);
    }

    named.len().max(usize::from(has_logs))
}

/// The name of the log at `url`: the URL without scheme and trailing slashes.
pub(super) fn log_name_from_url(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, rest)| rest).trim_end_matches('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_operators_are_not_counted_as_additional() {
        for (logs, expected) in [
            (&[][..], 0),
            (&[None], 1),
            (&[None, None], 1),
            (&[Some("a"), None], 1),
            (&[Some("a"), Some("a")], 1),
            (&[Some("a"), Some("b"), None], 2),
        ] {
            assert_eq!(count_distinct_operators(logs.iter().copied()), expected, "{logs:?}");
        }
    }

    #[test]
    fn the_policy_overrides_operators_in_the_trusted_root() {
        let named = [("https://one.test/", "Acme"), ("aWQ=", "By id"), ("empty.test", " ")];
        let operators =
            LogOperators::new(2, named.map(|(log, name)| (log.to_owned(), name.to_owned())).into());
        let operator_of = |name, id, in_root| operators.find_operator(name, id, in_root);
        assert_eq!(operator_of("one.test", "x", Some("other")).as_deref(), Some("acme"));
        assert_eq!(operator_of("two.test", "aWQ=", None).as_deref(), Some("by id"));
        assert_eq!(operator_of("two.test", "x", Some(" Sigstore.dev ")).as_deref(), Some("sigstore.dev"));
        assert_eq!(operator_of("two.test", "x", None), None);
        assert_eq!(operator_of("empty.test", "x", Some("other")), None);
    }
}
