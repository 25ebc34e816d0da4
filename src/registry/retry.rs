//! Retry delays.

use std::time::{Duration, SystemTime};

use backon::{BackoffBuilder, ExponentialBuilder};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use reqwest::StatusCode;
use reqwest::header::{HeaderMap, RETRY_AFTER};

/// Retries after the first attempt.
const MAX_RETRIES: usize = 3;

/// Increasing delays between attempts, with jitter.
pub(super) fn delays() -> impl Iterator<Item = Duration> + Send {
    ExponentialBuilder::new()
        .with_min_delay(Duration::from_millis(150))
        .with_max_delay(Duration::from_secs(5))
        .with_factor(2.5)
        .with_max_times(MAX_RETRIES)
        .with_jitter()
        .build()
}

/// Increasing delays between the reads of a tag that is not visible yet. They do not end.
pub(super) fn polling_delays() -> impl Iterator<Item = Duration> + Send {
    ExponentialBuilder::new()
        .with_min_delay(Duration::from_millis(150))
        .with_max_delay(Duration::from_secs(1))
        .without_max_times()
        .build()
}

/// Whether a retry may succeed after this response. It never does after 501.
pub(super) fn is_transient(status: StatusCode, body: &[u8]) -> bool {
    status == StatusCode::REQUEST_TIMEOUT
        || is_rate_limit(status, body)
        || (status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED)
}

/// Whether a response reports a rate limit. GitHub's registry uses 403 for its secondary rate limit.
pub(super) fn is_rate_limit(status: StatusCode, body: &[u8]) -> bool {
    const GITHUB_MESSAGE: &[u8] = b"secondary rate limit";
    status == StatusCode::TOO_MANY_REQUESTS
        || (status == StatusCode::FORBIDDEN
            && body.windows(GITHUB_MESSAGE.len()).any(|words| words.eq_ignore_ascii_case(GITHUB_MESSAGE)))
}

/// The value of `Retry-After`, in seconds or as a date (RFC 9110 §10.2.3); `None` if it is malformed.
pub(crate) fn retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) {
        // An excessive number of seconds still means that a retry in this run is useless.
        return Some(Duration::from_secs(text.parse().unwrap_or(u32::MAX).into()));
    }
    let date: Timestamp = DateTimeParser::new().parse_timestamp(text).ok()?;
    Some(SystemTime::from(date).duration_since(now).unwrap_or(Duration::ZERO))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(text: &str) -> Option<u64> {
        let mut headers = HeaderMap::new();
        headers.insert(RETRY_AFTER, text.parse().unwrap());
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_445_412_470);
        retry_after(&headers, now).map(|d| d.as_secs())
    }

    #[test]
    fn both_forms_are_read_and_garbage_is_not() {
        assert_eq!(after("1"), Some(1));
        assert_eq!(after("9999"), Some(9999));
        assert_eq!(after("Wed, 21 Oct 2015 07:28:00 GMT"), Some(10));
        assert_eq!(after("Wed, 21 Oct 2015 07:00:00 GMT"), Some(0));
        for many in ["18446744073709551615", "99999999999999999999999"] {
            assert_eq!(after(many), Some(u64::from(u32::MAX)), "{many}");
        }
        for garbage in ["", "soon", "-1", "1.5", "Wed, 99 Oct 2015"] {
            assert_eq!(after(garbage), None, "{garbage}");
        }
    }

    #[test]
    fn there_are_few_delays_and_they_grow() {
        let delays: Vec<_> = delays().collect();
        assert_eq!(delays.len(), MAX_RETRIES);
        assert!(delays.iter().sum::<Duration>() < Duration::from_secs(6));
    }
}
