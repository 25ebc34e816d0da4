//! The limit of `--since`.

use jiff::{SignedDuration, Timestamp};
use quorate_rebuild::mirror::GitRef;

/// How far a builder looks back for git tags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TagTimeLimit {
    /// A limit that moves with the clock.
    MaxAge(SignedDuration),
    Fixed(Timestamp),
}

impl TagTimeLimit {
    /// Whether a time, in seconds since 1970, is at or after the limit.
    pub(super) fn includes_time(self, second: i64, now: Timestamp) -> bool {
        match self {
            Self::MaxAge(age) => second >= now.as_second().saturating_sub(age.as_secs()),
            Self::Fixed(time) => second >= time.as_second(),
        }
    }

    /// Git does not record when a tag was pushed, so each known time counts. `seen` is when this builder saw the tag appear.
    pub(super) fn includes_tag(self, tag: &GitRef, seen: Option<Timestamp>, now: Timestamp) -> bool {
        let times = [Some(tag.created), tag.committer_time.try_into().ok(), seen.map(Timestamp::as_second)];
        times.into_iter().flatten().any(|second| self.includes_time(second, now))
    }
}
