//! Decides when a second builder renews a vote that `epoch` or an age limit has ended.
//!
//! A renewal follows the fresh vote of another builder. Two second builders must not follow each other in turns: their
//! votes would never expire, and would fill the room for votes.

use jiff::Timestamp;
use quorate_types::reason::Reason;

use super::decision::vote::check_age;
use super::model::ImageRule;

/// What the age of this builder's votes requires.
pub(super) enum VoteRenewal {
    Needless,
    /// The votes have expired, and no other builder has renewed the release.
    Awaited(Reason),
    Due,
}

/// Compares the verified times of the votes for one build. `others` also has the names of their builders.
pub(super) fn plan_vote_renewal(
    rule: &ImageRule,
    own: &[Timestamp],
    others: &[(&str, Timestamp)],
    now: Timestamp,
) -> VoteRenewal {
    let (Some(&own_first), Some(&own_last)) = (own.iter().min(), own.iter().max()) else {
        return VoteRenewal::Needless;
    };

    let mut renewal = VoteRenewal::Needless;
    for max_age in [rule.max_age, rule.verify_max_age] {
        let Err((reason, _)) = check_age(own_last, rule, max_age, now) else { continue };

        let renews_release = |&(builder, time): &(&str, Timestamp)| {
            let is_fresh = check_age(time, rule, max_age, now).is_ok();
            let has_voted_first =
                others.iter().any(|&(name, earlier)| name == builder && earlier < own_first);
            let is_after_expiry = check_age(own_last, rule, max_age, time).is_err();
            is_fresh && (has_voted_first || is_after_expiry)
        };
        if others.iter().any(renews_release) {
            return VoteRenewal::Due;
        }
        renewal = VoteRenewal::Awaited(reason);
    }
    renewal
}
