//! The retry rule: which failures are repeated, how often, and after which pause.

use std::time::{Duration, Instant, SystemTime};

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use reqwest::StatusCode;
use reqwest::header::{HeaderMap, RETRY_AFTER};

use super::deadline::Deadline;

/// Whether and when a failed request may be repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RetryAdvice {
    Never,
    /// After the next delay of the policy.
    Soon,
    /// The server is busy, and requires at least this pause.
    After(Duration),
}

/// The error of one attempt, and whether another attempt may succeed.
pub(crate) struct FailedAttempt<E> {
    pub(crate) error: E,
    pub(crate) retry: RetryAdvice,
}

/// How often and how fast requests to one kind of server are repeated.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RetryPolicy {
    max_attempts: u32,
    first_delay: Duration,
    delay_factor: f32,
    max_delay: Duration,
    /// If set, a busy server is asked again for this time, whatever the number of attempts is.
    busy_period: Option<Duration>,
}

impl RetryPolicy {
    pub(crate) const REGISTRY: Self = Self {
        max_attempts: 4,
        first_delay: Duration::from_millis(150),
        delay_factor: 2.5,
        max_delay: Duration::from_secs(5),
        busy_period: None,
    };
    /// For a read that kept votes can replace. Its pauses take about a second at most, which Gatekeeper has time for.
    pub(crate) const QUICK_REGISTRY: Self = Self { max_attempts: 3, ..Self::REGISTRY };
    /// For a request that is not safe to repeat.
    pub(crate) const ONE_ATTEMPT: Self = Self { max_attempts: 1, ..Self::REGISTRY };
    /// For other services. Their rate limits, such as the limit of Rekor v1, are often per minute.
    pub(crate) const SERVICE: Self = Self {
        max_attempts: 3,
        first_delay: Duration::from_millis(300),
        delay_factor: 2.0,
        max_delay: Duration::from_secs(10),
        busy_period: Some(Duration::from_secs(65)),
    };
    /// For a service whose response can be replaced, for example by a cached file.
    pub(crate) const OPTIONAL_SERVICE: Self =
        Self { busy_period: Some(Duration::from_secs(2)), ..Self::SERVICE };

    /// For the registry of a command that writes: a busy registry is asked again until shortly before the deadline.
    pub(crate) fn patient_registry(time_left: Duration) -> Self {
        let time_for_last_attempt = (time_left / 4).min(Duration::from_secs(5));
        // GitHub advises pauses of a minute
        // (<https://docs.github.com/en/rest/using-the-rest-api/best-practices-for-using-the-rest-api>).
        let max_delay = (time_left / 10).clamp(Self::REGISTRY.max_delay, Duration::from_secs(60));
        Self {
            max_delay,
            busy_period: Some(time_left.saturating_sub(time_for_last_attempt)),
            ..Self::REGISTRY
        }
    }

    /// The delay before each retry.
    pub(crate) fn delays(self) -> impl Iterator<Item = Duration> + Send {
        self.endless_delays().zip(1..self.max_attempts).map(|(delay, _)| delay)
    }

    /// Increasing delays, with jitter.
    fn endless_delays(self) -> ExponentialBackoff {
        ExponentialBuilder::new()
            .with_min_delay(self.first_delay)
            .with_factor(self.delay_factor)
            .with_max_delay(self.max_delay)
            .without_max_times()
            .with_jitter()
            .build()
    }

    /// The pause after `attempts` failed attempts that took `elapsed` in all; `None` to give up.
    fn pause_before_retry(
        self,
        retry: RetryAdvice,
        attempts: u32,
        delay: Duration,
        elapsed: Duration,
    ) -> Option<Duration> {
        let has_attempts_left = attempts < self.max_attempts;
        match (retry, self.busy_period) {
            (RetryAdvice::Never, _) => None,
            // Only a busy server gets this many attempts. One other failure does not end the wait for it.
            (RetryAdvice::Soon, Some(_)) if attempts > self.max_attempts => {
                self.pause_before_retry(RetryAdvice::After(Duration::ZERO), attempts, delay, elapsed)
            }
            (RetryAdvice::Soon, _) => has_attempts_left.then_some(delay),
            (RetryAdvice::After(required), None) => has_attempts_left.then_some(required.max(delay)),
            (RetryAdvice::After(required), Some(period)) => {
                let left = period.saturating_sub(elapsed);
                (!left.is_zero() && required <= left).then_some(required.max(delay.min(left)))
            }
        }
    }
}

/// The pauses between the attempts of one operation.
pub(crate) struct Backoff {
    policy: RetryPolicy,
    deadline: Deadline,
    delays: ExponentialBackoff,
    start: Instant,
    failed_attempts: u32,
}

impl Backoff {
    pub(crate) fn new(policy: RetryPolicy, deadline: Deadline) -> Self {
        Self { policy, deadline, delays: policy.endless_delays(), start: Instant::now(), failed_attempts: 0 }
    }

    /// The number of the current attempt, beginning with 1.
    pub(crate) fn attempt_number(&self) -> u32 {
        self.failed_attempts + 1
    }

    /// Waits after a failed attempt. Returns `false` at once if the policy or the deadline allows no retry.
    pub(crate) async fn wait_for_retry(&mut self, retry: RetryAdvice) -> bool {
        self.failed_attempts += 1;
        let delay = self.delays.next().unwrap_or(self.policy.max_delay);
        let pause = self.policy.pause_before_retry(retry, self.failed_attempts, delay, self.start.elapsed());
        let Some(pause) = pause.filter(|pause| self.deadline.allows_pause(*pause)) else { return false };

        tracing::debug!("next attempt in {} ms", pause.as_millis());
        tokio::time::sleep(pause).await;
        true
    }
}

/// Repeats `attempt` until it succeeds, or no retry is allowed. `attempt` gets its number, beginning with 1.
///
/// Returns the last error, or the result of `timeout_error` if the deadline ends the first attempt.
pub(crate) async fn send_with_retries<T, E, F: Future<Output = Result<T, FailedAttempt<E>>>>(
    policy: RetryPolicy,
    deadline: Deadline,
    attempt: impl Fn(u32) -> F,
    timeout_error: impl FnOnce() -> E,
) -> Result<T, E> {
    let mut backoff = Backoff::new(policy, deadline);
    let mut last_error = None;
    loop {
        let FailedAttempt { error, retry } =
            match deadline.run_within(attempt(backoff.attempt_number())).await {
                Some(Ok(response)) => return Ok(response),
                Some(Err(failed)) => failed,
                None => return Err(last_error.unwrap_or_else(timeout_error)),
            };

        if !backoff.wait_for_retry(retry).await {
            return Err(error);
        }
        last_error = Some(error);
    }
}

/// Increasing delays between the reads of content that is not visible yet. They do not end.
pub(crate) fn polling_delays() -> impl Iterator<Item = Duration> + Send {
    ExponentialBuilder::new()
        .with_min_delay(Duration::from_millis(150))
        .with_max_delay(Duration::from_secs(1))
        .without_max_times()
        .build()
}

/// Whether a retry may succeed after this status: 408, 429, and 5xx except 501.
pub(crate) fn is_transient_status(status: StatusCode) -> bool {
    matches!(status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS)
        || (status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED)
}

/// The value of `Retry-After`, in seconds or as a date (RFC 9110 §10.2.3); `None` if it is malformed.
pub(crate) fn parse_retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) {
        // An excessive number of seconds still means that a retry in this run is useless.
        return Some(Duration::from_secs(text.parse().unwrap_or(u32::MAX).into()));
    }

    let date: Timestamp = DateTimeParser::new().parse_timestamp(text).ok()?;
    Some(SystemTime::try_from(date).ok()?.duration_since(now).unwrap_or(Duration::ZERO))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_seconds(text: &str) -> Option<u64> {
        let mut headers = HeaderMap::new();
        headers.insert(RETRY_AFTER, text.parse().unwrap());
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_445_412_470);
        parse_retry_after(&headers, now).map(|d| d.as_secs())
    }

    #[test]
    fn both_forms_are_read_and_garbage_is_not() {
        assert_eq!(parse_seconds("1"), Some(1));
        assert_eq!(parse_seconds("9999"), Some(9999));
        assert_eq!(parse_seconds("Wed, 21 Oct 2015 07:28:00 GMT"), Some(10));
        assert_eq!(parse_seconds("Wed, 21 Oct 2015 07:00:00 GMT"), Some(0));
        for many in ["18446744073709551615", "99999999999999999999999"] {
            assert_eq!(parse_seconds(many), Some(u64::from(u32::MAX)), "{many}");
        }
        for garbage in ["", "soon", "-1", "1.5", "Wed, 99 Oct 2015"] {
            assert_eq!(parse_seconds(garbage), None, "{garbage}");
        }
    }

    #[test]
    fn there_are_few_delays_and_they_grow() {
        let delays: Vec<_> = RetryPolicy::REGISTRY.delays().collect();
        assert_eq!(delays.len(), 3);
        assert!(delays.iter().sum::<Duration>() < Duration::from_secs(6));
    }

    #[test]
    fn busy_services_are_retried_for_a_minute_and_others_three_times() {
        let seconds = Duration::from_secs;
        let pause = |retry, attempts, elapsed| {
            RetryPolicy::SERVICE
                .pause_before_retry(retry, attempts, seconds(5), seconds(elapsed))
                .map(|it| it.as_secs())
        };
        let (busy, limited) = (RetryAdvice::After(seconds(0)), RetryAdvice::After(seconds(30)));
        assert_eq!(pause(busy, 20, 45), Some(5));
        // The last attempt is at the end of the period.
        assert_eq!(pause(busy, 20, 63), Some(2));
        assert_eq!(pause(busy, 20, 65), None);
        assert_eq!(pause(limited, 1, 5), Some(30));
        assert_eq!(pause(limited, 1, 36), None);
        assert_eq!(pause(RetryAdvice::Soon, 2, 65), Some(5));
        assert_eq!(pause(RetryAdvice::Soon, 3, 5), None);
        assert_eq!(pause(RetryAdvice::Never, 1, 5), None);
    }

    #[test]
    fn registries_get_four_attempts_even_if_they_are_busy() {
        let (delay, required) = (Duration::from_secs(1), Duration::from_secs(90));
        let pause = |policy: RetryPolicy, attempts| {
            policy.pause_before_retry(RetryAdvice::After(required), attempts, delay, Duration::ZERO)
        };
        assert_eq!(pause(RetryPolicy::REGISTRY, 3), Some(required));
        assert_eq!(pause(RetryPolicy::REGISTRY, 4), None);
        assert_eq!(pause(RetryPolicy::ONE_ATTEMPT, 1), None);
    }

    #[tokio::test]
    async fn no_retry_begins_after_the_deadline() {
        let minute = Duration::from_secs(60);
        let busy = |number| async move {
            Err::<(), _>(FailedAttempt { error: number, retry: RetryAdvice::After(minute) })
        };
        assert_eq!(
            send_with_retries(RetryPolicy::REGISTRY, Deadline::after(minute), busy, || 0).await,
            Err(1)
        );
        let silent = |_| std::future::pending::<Result<(), FailedAttempt<u32>>>();
        let over = Deadline::after(Duration::ZERO);
        assert_eq!(send_with_retries(RetryPolicy::REGISTRY, over, silent, || 0).await, Err(0));
    }
}
