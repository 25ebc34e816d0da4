//! The steps that `status` advises for an alarm.

use quorate_types::oci::{Digest, Tag};
use quorate_types::reason::Reason;

use super::repository::{LINES, judge_tags, withdraw};
use crate::attestation::{Attestation, BundleRejection};
use crate::policy::alarms::AlarmRemedy::{
    CompleteWithdrawal, CopyImage, FixVotes, KeepImage, LogRelease, MoveBack, NextRelease, ReadRefusal,
    RemoveTag, RestoreTag, SettleDispute, StopOffers, UseTrustedRoot, Vote, VoteForWithdrawn,
};
use crate::policy::alarms::{Alarm, AlarmRemedy, CheckedTag, Successor};
use crate::policy::decision::withdrawn_images::SafeWithdrawal;
use crate::policy::tests::samples::{SampleImage, sample_policy, sample_time, withdraw_by_commit};
use crate::policy::{Refusal, ReleaseExpectations, TagKind};

/// The remedies for the only tag of an image. `change` sets the facts that differ from a repository without other images.
fn choose_remedies(
    lines: &str,
    tag: &str,
    image: &SampleImage,
    change: fn(&mut Alarm<'_>),
) -> Vec<AlarmRemedy> {
    let results =
        judge_tags(&sample_policy(&format!("quorum = 2\n{LINES}\n{lines}"), ""), &[(tag, image)], &[]);
    let mut alarm = Alarm {
        tag: &results[tag].check,
        successor: Successor::None,
        has_votes: !image.evidence.attestations.is_empty(),
        is_promotable: false,
        has_other_tag: false,
        is_from_before_votes: false,
        has_newer_alarm: false,
        precedes_each_quorum: false,
        precedes_revoked_quorum: false,
        withdrawal: Some(SafeWithdrawal::Images),
        is_public_copy: false,
    };
    change(&mut alarm);
    alarm.choose_remedies()
}

fn new_image(commits: &[&str]) -> SampleImage {
    SampleImage::new("app", commits)
}

#[test]
fn a_deletion_precedes_each_other_remedy_in_the_text() {
    for other in [Vote, VoteForWithdrawn, ReadRefusal, CopyImage, MoveBack, NextRelease] {
        assert!(
            RemoveTag.rank() < other.rank() && other.rank() < AlarmRemedy::ReplaceVote.rank(),
            "{other:?}"
        );
    }
}

#[test]
fn only_a_tag_with_a_version_is_removed() {
    let image = &new_image(&["5 v1.5.0"]);
    assert_eq!(choose_remedies("", "1.5.0", image, |_| ()), [Vote, RemoveTag]);
    assert_eq!(choose_remedies("", "1.5", image, |_| ()), [Vote, RemoveTag]);
    assert_eq!(choose_remedies("", "latest", image, |_| ()), [Vote, NextRelease]);
    assert_eq!(choose_remedies("", "latest", &new_image(&[]), |_| ()), [NextRelease]);
    assert_eq!(choose_remedies(&withdraw(["app"]), "1.5.0", image, |_| ()), [VoteForWithdrawn, RemoveTag]);
    assert_eq!(choose_remedies(&withdraw(["app"]), "latest", image, |_| ()), [NextRelease]);
}

#[test]
fn a_tag_with_a_successor_is_moved_and_not_removed() {
    let image = &new_image(&["5 v1.5.0"]);
    assert_eq!(
        choose_remedies("", "1.5.0", image, |alarm| alarm.successor = Successor::Blocked),
        [RestoreTag]
    );
    assert_eq!(
        choose_remedies("", "1.5", image, |alarm| alarm.successor = Successor::Blocked),
        [MoveBack, Vote]
    );
    assert_eq!(choose_remedies("", "1.5", image, |alarm| alarm.successor = Successor::Ready), []);
}

#[test]
fn an_old_version_stays_if_only_a_newer_tag_of_its_image_causes_the_alarm() {
    let beside_newer_alarm =
        |alarm: &mut Alarm<'_>| (alarm.is_from_before_votes, alarm.has_newer_alarm) = (true, true);
    let [unvoted, voted] = &[new_image(&[]), new_image(&["5 v0.9.0"])];
    assert_eq!(choose_remedies("", "0.9.0", unvoted, beside_newer_alarm), []);
    assert_eq!(choose_remedies("", "0.9.0", voted, beside_newer_alarm), [Vote, RemoveTag]);
    assert_eq!(
        choose_remedies("", "0.9.0", unvoted, |alarm| alarm.has_newer_alarm = true),
        [Vote, RemoveTag]
    );
    assert_eq!(
        choose_remedies("", "0.9.0", unvoted, |alarm| alarm.is_from_before_votes = true),
        [Vote, RemoveTag]
    );
}

#[test]
fn an_approved_image_keeps_a_tag() {
    let image = &new_image(&["5 v1.5.0 v1.5.0"]);
    assert_eq!(choose_remedies("", "9.0.0", image, |_| ()), [Vote, KeepImage]);
    assert_eq!(choose_remedies("", "9.0.0", image, |alarm| alarm.has_other_tag = true), [Vote, RemoveTag]);
    assert_eq!(
        choose_remedies("", "1.5.0", &new_image(&["5 v1.5.0"]), |alarm| alarm.is_promotable = true),
        [Vote, KeepImage]
    );
}

#[test]
fn a_disputed_release_is_only_withdrawn_if_it_shares_no_image() {
    let image = &new_image(&["5 v1.5.0 v1.5.0 !v1.5.0"]);
    assert_eq!(choose_remedies("", "1.5.0", image, |_| ()), [SettleDispute { can_withdraw: true }]);
    assert_eq!(
        choose_remedies("", "1.5.0", image, |alarm| alarm.withdrawal = None),
        [SettleDispute { can_withdraw: false }]
    );
}

#[test]
fn the_fix_for_rejected_votes_comes_first() {
    let image = new_image(&["5 v1.5.0 v1.5.0"]);
    let remedies = choose_remedies("refs = ['refs/tags/v2*']", "1.5.0", &image, |_| ());
    assert_eq!(remedies, [FixVotes(Reason::RefNotAllowed), Vote, RemoveTag]);

    let remedies = choose_remedies("refs = ['refs/tags/v2*']", "latest", &image, |_| ());
    assert_eq!(remedies, [FixVotes(Reason::RefNotAllowed), Vote, NextRelease]);
}

#[test]
fn votes_that_the_trusted_root_cannot_verify_keep_their_tags() {
    for reason in [Reason::LogUnknown, Reason::CertificateUntrusted] {
        let mut image = new_image(&[]);
        let manifest = Some(image.candidate.manifest_descriptors()[0].digest);
        let bundle = Digest::of(b"vote");
        image.evidence.rejections.push(BundleRejection {
            bundle,
            reason,
            detail: String::new(),
            signer: None,
            manifest,
        });

        for tag in ["1.5.0", "1.5", "latest"] {
            assert_eq!(choose_remedies("", tag, &image, |_| ()), [UseTrustedRoot(reason)]);
        }
        assert_eq!(
            choose_remedies("", "latest", &image, |alarm| alarm.successor = Successor::Blocked),
            [UseTrustedRoot(reason)]
        );
    }
}

#[test]
fn a_public_copy_withdraws_a_version_before_it_removes_the_tag() {
    let in_copy = |alarm: &mut Alarm<'_>| alarm.is_public_copy = true;
    let image = new_image(&["5 v1.5.0"]);
    let stop_offers = StopOffers(SafeWithdrawal::Index(image.candidate.digest()));
    assert_eq!(choose_remedies("", "1.5.0", &image, in_copy), [Vote, stop_offers, RemoveTag]);
    assert_eq!(choose_remedies("", "1.5.0", &new_image(&[]), in_copy), [Vote, RemoveTag]);

    let deleted = &new_image(&[]).with_deleted_images(1);
    assert_eq!(choose_remedies("", "1.5.0", deleted, in_copy), [CopyImage, stop_offers, RemoveTag]);
    assert_eq!(choose_remedies("", "latest", deleted, in_copy), [CopyImage]);
    assert_eq!(choose_remedies("", "1.5.0", deleted, |_| ()), [ReadRefusal, RemoveTag]);
}

/// Invariants 36 and 48.
#[test]
fn a_withdrawal_by_commit_is_completed_unless_that_would_end_an_approved_release() {
    let (lines, image) = (&withdraw_by_commit('5'), &new_image(&["5 v1.5.0 v1.5.0"]));
    let complete = [CompleteWithdrawal(SafeWithdrawal::Images)];

    assert_eq!(choose_remedies(lines, "1.5.0", image, |_| ()), complete);
    assert_eq!(choose_remedies(lines, "1.5.0", image, |alarm| alarm.successor = Successor::Ready), complete);
    assert_eq!(choose_remedies(lines, "1.5.0", image, |alarm| alarm.withdrawal = None), [KeepImage]);
    assert_eq!(
        choose_remedies(lines, "1.5", image, |alarm| alarm.has_other_tag = true),
        [NextRelease, RemoveTag]
    );
    assert_eq!(choose_remedies(lines, "latest", image, |_| ()), [NextRelease]);
}

#[test]
fn one_vote_for_a_withdrawn_commit_is_a_dispute() {
    let image = &new_image(&["5 v1.5.0 v1.5.0", "4 - - main"]);
    assert_eq!(
        choose_remedies(&withdraw_by_commit('4'), "1.5.0", image, |_| ()),
        [SettleDispute { can_withdraw: true }]
    );
}

#[test]
fn a_withdrawn_version_only_needs_a_vote_while_its_image_is_complete() {
    let mut image = new_image(&["5 v1.5.0"]);
    assert_eq!(choose_remedies("min_sequence = 6", "1.5.0", &image, |_| ()), [VoteForWithdrawn, RemoveTag]);

    let child = image.candidate.manifest_descriptors()[0].clone();
    image.candidate.add_config(&child, None);
    assert_eq!(choose_remedies(&withdraw(["app"]), "1.5.0", &image, |_| ()), [RemoveTag]);
}

#[test]
fn a_release_with_votes_keeps_its_tag_despite_an_extra_or_deleted_image() {
    let with_extra_platform = SampleImage::for_two_platforms;
    assert_eq!(
        choose_remedies("", "1.5.0", &with_extra_platform(&["5 v1.5.0 v1.5.0"]), |_| ()),
        [ReadRefusal]
    );
    assert_eq!(choose_remedies("", "1.5.0", &with_extra_platform(&[]), |_| ()), [ReadRefusal, RemoveTag]);

    let deleted = &new_image(&["5 v1.5.0"]).with_deleted_images(1);
    for tag in ["1.5.0", "latest"] {
        assert_eq!(choose_remedies("", tag, deleted, |_| ()), [ReadRefusal], "{tag}");
    }
}

#[test]
fn latest_on_a_prerelease_waits_for_the_next_release() {
    let image = &new_image(&["5 v1.5.0-rc.1 v1.5.0-rc.1"]);
    assert_eq!(choose_remedies("", "latest", image, |_| ()), [NextRelease]);
}

#[test]
fn a_forged_signature_is_no_reason_to_change_the_trusted_root() {
    let mut image = new_image(&[]);
    let forged = BundleRejection::from_unreadable_bytes(b"vote", (Reason::SignatureInvalid, String::new()));
    image.evidence.rejections.push(forged);
    assert_eq!(choose_remedies("", "1.5.0", &image, |_| ()), [Vote, RemoveTag]);
}

#[test]
fn a_public_copy_withdraws_no_line_and_no_image_that_a_release_needs() {
    let image = &new_image(&["5 v1.5.0"]);
    let as_line = |alarm: &mut Alarm<'_>| alarm.is_public_copy = true;
    let as_shared = |alarm: &mut Alarm<'_>| (alarm.is_public_copy, alarm.withdrawal) = (true, None);
    let as_promotable = |alarm: &mut Alarm<'_>| {
        (alarm.is_public_copy, alarm.is_promotable, alarm.has_other_tag) = (true, true, true);
    };

    assert_eq!(choose_remedies("", "1.5", image, as_line), [Vote, RemoveTag]);
    assert_eq!(choose_remedies("", "1.5.0", image, as_shared), [Vote, RemoveTag]);
    assert_eq!(choose_remedies("", "1.5.0", image, as_promotable), [Vote, RemoveTag]);
}

#[test]
fn an_expired_quorum_is_renewed_and_not_rolled_back() {
    let choose = |tag, votes| {
        let mut image = new_image(&[votes]);
        for vote in &mut image.evidence.attestations {
            let times = vec!["2025-01-01T00:00:00Z".parse().unwrap()];
            *vote = Attestation::unsigned(
                vote.statement().clone(),
                vote.signer().clone(),
                times,
                vote.bundle_digest(),
            );
        }
        choose_remedies("verify_max_age = '30d'", tag, &image, |_| ())
    };

    assert_eq!(choose("latest", "5 v1.5.0 v1.5.0"), [AlarmRemedy::RenewVotes]);
    assert_eq!(choose("1.5.0", "5 v1.5.0 v1.5.0"), [AlarmRemedy::RenewVotes, KeepImage]);
    assert_eq!(choose("latest", "5 v1.5.0"), [FixVotes(Reason::TooOld), Vote, NextRelease]);
}

#[test]
fn a_release_that_only_the_log_lacks_is_submitted_and_keeps_its_tags() {
    let policy = sample_policy(&format!("quorum = 2\n{LINES}"), "");
    let image = new_image(&["5 v1.5.0 v1.5.0"]);
    let choose = |name: &str, kind, reason, successor| {
        let name: Tag = name.parse().unwrap();
        let expected = ReleaseExpectations { tag: Some(name.clone()), ..ReleaseExpectations::default() };
        let verdict =
            image.verdict(&policy, &expected).with_refusal(Refusal { reason, detail: String::new() });
        let SampleImage { candidate, evidence, .. } = &image;
        let alarm = Alarm {
            tag: &CheckedTag::classify(&policy, candidate, evidence, sample_time(), &name, kind, &verdict),
            successor,
            has_votes: true,
            is_promotable: true,
            has_other_tag: false,
            is_from_before_votes: false,
            has_newer_alarm: false,
            precedes_each_quorum: false,
            precedes_revoked_quorum: false,
            withdrawal: Some(SafeWithdrawal::Images),
            is_public_copy: false,
        };
        alarm.choose_remedies()
    };

    let missing = Reason::AnchorMissing;
    assert_eq!(choose("1.5.0", TagKind::Immutable, missing, Successor::None), [LogRelease]);
    assert_eq!(choose("latest", TagKind::Newest, missing, Successor::None), [LogRelease]);
    assert_eq!(choose("latest", TagKind::Newest, missing, Successor::Blocked), [LogRelease]);
    assert_eq!(choose("latest", TagKind::Newest, missing, Successor::Ready), []);
    assert_eq!(
        choose("latest", TagKind::Newest, Reason::AnchorInvalid, Successor::Blocked),
        [MoveBack, ReadRefusal]
    );
}
