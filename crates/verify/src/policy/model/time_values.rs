//! Times and durations in a policy and in a cluster file.

use jiff::{SignedDuration, Span, SpanRelativeTo, Timestamp};
use serde::Deserialize;
use toml::Value;

/// A date and time with its offset from UTC, as TOML writes it, or in quotes.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(try_from = "Value")]
pub struct PolicyTimestamp(pub Timestamp);

/// A duration: a whole number above 0 and one of `s`, `m`, `h`, `d`, `w`. The published schema of the policy allows
/// no other form.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(try_from = "String")]
pub struct PolicyDuration(pub SignedDuration);

/// A duration above 0 in a cluster file, in the form of a policy or of an option.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(try_from = "String")]
pub struct ClusterDuration(pub SignedDuration);

impl TryFrom<Value> for PolicyTimestamp {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        let written = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        written.parse().map(Self).map_err(|_| {
            format!("`{written}` is not a date and time with an offset, such as 2026-01-31T00:00:00Z")
        })
    }
}

impl TryFrom<String> for PolicyDuration {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        const UNITS: [(char, i64); 5] = [('s', 1), ('m', 60), ('h', 3_600), ('d', 86_400), ('w', 604_800)];

        // `jiff` refuses more than 20,000 years, but a stored policy may have `9999999d` for "no limit".
        let seconds = UNITS.into_iter().find_map(|(unit, unit_seconds)| {
            let number =
                text.strip_suffix(unit).filter(|number| number.bytes().all(|byte| byte.is_ascii_digit()))?;
            number.parse::<i64>().ok()?.checked_mul(unit_seconds)
        });
        let duration = seconds.map(SignedDuration::from_secs).filter(SignedDuration::is_positive);
        duration.map(Self).ok_or_else(|| format!("`{text}` is not a duration above 0, such as 12h, 7d or 4w"))
    }
}

impl TryFrom<String> for ClusterDuration {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let duration = PolicyDuration::try_from(text.clone()).map(|duration| duration.0).ok();
        let duration = duration.or_else(|| parse_positive_duration(&text)).map(Self);
        duration.ok_or_else(|| format!("`{text}` is not a duration above 0, such as 1h 30m, 7d or 4w"))
    }
}

/// Reads a duration above 0, such as `90s`, `1h 30m` or `30d`. A day has 24 hours.
pub fn parse_positive_duration(text: &str) -> Option<SignedDuration> {
    let duration =
        text.parse::<Span>().and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()));
    duration.ok().filter(SignedDuration::is_positive)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_may_have_quotes_and_need_an_offset() {
        #[derive(Deserialize)]
        struct WithUntil {
            until: PolicyTimestamp,
        }
        let until =
            |text: &str| toml::from_str::<WithUntil>(&format!("until = {text}")).map(|file| file.until.0);
        let expected: Timestamp = "2026-01-31T12:00:00Z".parse().unwrap();
        for text in ["2026-01-31T12:00:00Z", "2026-01-31 13:00:00+01:00"] {
            assert_eq!(until(text).unwrap(), expected, "{text}");
            assert_eq!(until(&format!("\"{text}\"")).unwrap(), expected, "{text} in quotes");
        }
        for bad in
            ["2026-01-31", "2026-01-31T12:00:00", "\"2026-01-31\"", "\"tomorrow\"", "1769860800", "true"]
        {
            let why = until(bad).unwrap_err().to_string();
            assert!(why.contains("such as 2026-01-31T00:00:00Z"), "{bad}: {why}");
        }
    }

    #[test]
    fn durations_have_one_unit() {
        let seconds = |text: &str| PolicyDuration::try_from(text.to_owned()).map(|age| age.0.as_secs());
        assert_eq!(seconds("90s"), Ok(90));
        assert_eq!(seconds("007s"), Ok(7));
        assert_eq!(seconds("9999999d"), Ok(9_999_999 * 86_400));
        assert_eq!(seconds("5m"), Ok(5 * 60));
        assert_eq!(seconds("12h"), Ok(12 * 3_600));
        assert_eq!(seconds("7d"), Ok(7 * 24 * 3_600));
        assert_eq!(seconds("2w"), Ok(14 * 24 * 3_600));
        let too_many = format!("{}w", i64::MAX);
        for bad in ["", "d", "7", "0d", "-1d", "+1d", "1.5h", "7 d", "7D", "1h30m", "7д", &too_many] {
            assert!(seconds(bad).is_err(), "{bad}");
        }
    }
}
