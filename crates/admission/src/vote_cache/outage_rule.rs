//! Whether kept votes may answer a request whose time has ended (invariant 20).
//!
//! The author of a Pod chooses the time limit of a request, and can fill a queue. Neither must bring back an old approval,
//! so only the behaviour of the registry makes an outage.
//!
//! A registry counts as down after three seconds, or after seven if it has a mirror. For Gatekeeper, the time is 1.25
//! seconds. A request with a shorter limit is told to try again. A node uses its own time limit, which only its
//! administrator sets.
//!
//! A request can also be held up by other images. If it has waited that long while reads of kept names in its registry
//! failed or hung, it gets kept votes, although its own repository has not failed.
//!
//! A working mirror must not make an outage worse. So such a read also counts as failed if only the mirror, its origin
//! or a repository in `names` has returned 429 or a server error. A registry that is skipped because it returns no
//! status does not count.

use std::time::Duration;

use quorate_clients::registry::SILENT_AFTER;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum NameKind {
    /// The registry has returned this tag or digest before, and its votes are kept.
    Kept,
    New,
}

/// What is known about a request and its registry when the time of the request ends.
#[derive(Debug, Clone, Copy)]
pub(super) struct WaitFacts {
    pub(super) kind: NameKind,
    /// The result of [`Caller::down_after`](crate::requester::Caller::down_after).
    pub(super) down_after: Duration,
    pub(super) waited: Duration,
    /// For how long the requested name has been read, perhaps for an earlier request. `None` if it has had no turn.
    pub(super) own_read: Option<Duration>,
    /// Whether the repository is known to fail, or the registry to be silent.
    pub(super) has_known_outage: bool,
    pub(super) reads: RegistryReads,
}

/// The reads of all images of a registry. A duration is `None` if there is no such read.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RegistryReads {
    /// The longest running read of a kept name that began after the last status of the registry.
    pub(super) unanswered_kept: Option<Duration>,
    /// The longest running read of a new name that began after the last status of the registry.
    pub(super) unanswered_new: Option<Duration>,
    /// The longest read of a kept name that ran while the request waited. Follow-up reads hold up no request, and do not count.
    pub(super) longest_kept: Option<Duration>,
    /// Whether a registry has failed in a read of a kept name while the request waited. That includes a mirror, its origin
    /// and a repository of `names`, unless it is silent. Follow-up reads do not count.
    pub(super) has_kept_failed: bool,
}

/// Why a request has waited in vain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WaitVerdict {
    /// The image has had no turn. The request is told to try again.
    Queued,
    /// The read needs more time. The request is told to try again.
    Reading,
    /// Kept votes may answer.
    Outage(OutageScope),
}

/// The requests that get kept votes because of one unanswered request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OutageScope {
    /// Only that request.
    Request,
    /// Also the next requests for its repository.
    Repository,
    /// Also the next requests for its registry, until that returns any status.
    Registry,
}

pub(super) fn judge_wait(facts: WaitFacts) -> WaitVerdict {
    let WaitFacts { kind, down_after, waited, own_read, has_known_outage, reads } = facts;
    let is_slow = |read: Option<Duration>| read >= Some(down_after);

    // A new name only shows silence after the probe beside its read has had its chance.
    let is_new_name_unanswered = is_slow(reads.unanswered_new) && reads.unanswered_new >= Some(SILENT_AFTER);
    if is_slow(reads.unanswered_kept) || is_new_name_unanswered {
        return WaitVerdict::Outage(OutageScope::Registry);
    }

    // A read that waits to repeat a request after status 429 or 5xx is slow, but has had an answer.
    if is_slow(own_read) && kind == NameKind::Kept {
        return WaitVerdict::Outage(OutageScope::Repository);
    }

    // Many repositories that each fail quickly hold up a request as long as one that hangs.
    let was_held_up = waited >= down_after && (is_slow(reads.longest_kept) || reads.has_kept_failed);
    if is_slow(own_read) || was_held_up || has_known_outage {
        return WaitVerdict::Outage(OutageScope::Request);
    }

    if own_read.is_some() { WaitVerdict::Reading } else { WaitVerdict::Queued }
}

#[cfg(test)]
mod tests {
    use super::OutageScope::{Registry, Repository, Request};
    use super::WaitVerdict::{Outage, Queued, Reading};
    use super::*;
    use crate::requester::Caller;

    /// One fact about a request of the API server for a kept name. Numbers are seconds.
    #[derive(Debug, Clone, Copy)]
    enum Fact {
        Waited(f64),
        OwnRead(f64),
        UnansweredKeptRead(f64),
        UnansweredNewRead(f64),
        BehindKeptRead(f64),
        BehindFailedRead,
        KnownOutage,
        NewName,
        Mirror,
        Gatekeeper,
        Node,
    }
    use Fact::{
        BehindFailedRead, BehindKeptRead, Gatekeeper, KnownOutage, Mirror, NewName, Node, OwnRead,
        UnansweredKeptRead, UnansweredNewRead, Waited,
    };

    const TABLE: &[(&[Fact], WaitVerdict)] = &[
        // A flood of requests, or a short time limit.
        (&[Waited(28.0)], Queued),
        (&[Waited(28.0), BehindKeptRead(2.9)], Queued),
        (&[Waited(28.0), OwnRead(2.9)], Reading),
        (&[Waited(2.9), OwnRead(2.9), UnansweredKeptRead(2.9)], Reading),
        (&[Waited(2.9), BehindKeptRead(30.0)], Queued),
        (&[Waited(2.9), BehindFailedRead], Queued),
        // The read of the requested name is slow.
        (&[Waited(3.0), OwnRead(3.0)], Outage(Repository)),
        (&[Waited(0.3), OwnRead(3.0)], Outage(Repository)),
        (&[Waited(3.0), OwnRead(3.0), NewName], Outage(Request)),
        // The registry returns no status.
        (&[Waited(3.0), OwnRead(3.0), UnansweredKeptRead(3.0)], Outage(Registry)),
        (&[Waited(0.3), UnansweredKeptRead(3.0)], Outage(Registry)),
        (&[Waited(8.0), UnansweredNewRead(4.9)], Queued),
        (&[Waited(8.0), UnansweredNewRead(5.0)], Outage(Registry)),
        // Other reads hold up the request.
        (&[Waited(3.0), BehindKeptRead(3.0)], Outage(Request)),
        (&[Waited(3.0), BehindKeptRead(3.0), OwnRead(0.1)], Outage(Request)),
        (&[Waited(3.0), BehindFailedRead], Outage(Request)),
        (&[Waited(3.0), BehindFailedRead, OwnRead(0.1)], Outage(Request)),
        // Another request has found the outage meanwhile.
        (&[Waited(0.3), KnownOutage], Outage(Request)),
        // Other limits than three seconds.
        (&[Mirror, Waited(6.9), OwnRead(6.9), UnansweredNewRead(6.9)], Reading),
        (&[Mirror, Waited(6.9), BehindFailedRead], Queued),
        (&[Mirror, Waited(7.0), OwnRead(7.0)], Outage(Repository)),
        (&[Gatekeeper, Waited(1.2), OwnRead(1.2)], Reading),
        (&[Gatekeeper, Waited(1.25), OwnRead(1.25)], Outage(Repository)),
        (&[Node, OwnRead(0.0)], Outage(Repository)),
        (&[Node], Queued),
    ];

    fn collect_facts(row: &[Fact]) -> WaitFacts {
        let mut facts = WaitFacts {
            kind: NameKind::Kept,
            down_after: Caller::ApiServer.down_after(false),
            waited: Duration::ZERO,
            own_read: None,
            has_known_outage: false,
            reads: RegistryReads::default(),
        };

        let seconds = Duration::from_secs_f64;
        for fact in row {
            match *fact {
                Waited(time) => facts.waited = seconds(time),
                OwnRead(time) => facts.own_read = Some(seconds(time)),
                UnansweredKeptRead(time) => facts.reads.unanswered_kept = Some(seconds(time)),
                UnansweredNewRead(time) => facts.reads.unanswered_new = Some(seconds(time)),
                BehindKeptRead(time) => facts.reads.longest_kept = Some(seconds(time)),
                BehindFailedRead => facts.reads.has_kept_failed = true,
                KnownOutage => facts.has_known_outage = true,
                NewName => facts.kind = NameKind::New,
                Mirror => facts.down_after = Caller::ApiServer.down_after(true),
                Gatekeeper => facts.down_after = Caller::Gatekeeper.down_after(false),
                Node => facts.down_after = Caller::Node.down_after(false),
            }
        }
        facts
    }

    #[test]
    fn only_the_registry_makes_an_outage() {
        for (row, verdict) in TABLE {
            assert_eq!(judge_wait(collect_facts(row)), *verdict, "{row:?}");
        }
    }
}
