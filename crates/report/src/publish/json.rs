//! The JSON document of `publish`.

use quorate_types::error::ErrorKind;
use quorate_types::oci::{Digest, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use serde_json::Value;

use super::render::list_remedies;
use super::{MEDIA_TYPE, OfferReport, OfferResult, PublishReport, TagMark, describe_skip};
use crate::json::{ErrorJson, FileDigestJson, json_types, to_json_document, to_optional_string};
use crate::promote::TagReport;
use crate::promote::json::{TagJson, to_tag_json};
use crate::status::{RefusalSummary, Remedy};

json_types! {
    pub(crate) struct PublishJson<'a> {
        /// `right` is the exit code 0: each checked tag is right. `refused` is the exit code 1.
        outcome: &'static str as Words(&["right", "refused", "undecided"]),
        dry_run: bool,
        policy: FileDigestJson,
        build: String,
        public: String,
        versions: VersionCountsJson,
        /// The offered and the skipped tags, and then the public releases that were completed.
        offers: Vec<OfferJson<'a>>,
        /// The tags in the build repository that look like versions, and for which the policy has no rule.
        without_rule: Vec<&'a str>,
        /// The check of the public tags. It is null if the run ended before it.
        check: Option<PublicCheckJson<'a>>,
        /// With `--all`: the number of copied votes and dissents of earlier releases.
        later_votes: Option<usize>,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<ErrorJson>,
    }

    struct VersionCountsJson {
        in_git: usize,
        in_build: usize,
        /// The versions that only a later run, or `--all`, offers.
        deferred: usize,
    }

    struct OfferJson<'a> {
        tag: &'a str,
        /// It is null for a tag that is offered without a version.
        version: Option<String>,
        result: &'static str as Words(&["published", "skipped", "refused", "undecided"]),
        /// Why the tag is skipped.
        cause: Option<&'static str>
            as Words(&[
                "withdrawn", "git-tag-missing", "version-tag-missing", "not-newer", "may-undo-rollback", "before-quorum",
                "git-tag-not-accepted", "name-unconfirmed", "lower-environment",
            ]),
        /// The verdict on the votes.
        verdict: Option<&'static str> as Verdict,
        /// Why the image or one of its tags is refused.
        reason: Option<&'static str> as Reason,
        digest: Option<Digest>,
        commit: Option<&'a CommitHash>,
        /// The tags of the promotion, as in the document of `promote`.
        tags: Vec<TagJson<'a>>,
        error: Option<ErrorJson>,
        /// How the failure ends without this release.
        remedy: Option<PublishRemedyJson<'a>>,
    }

    struct PublicCheckJson<'a> {
        /// The number of release tags that both repositories have.
        compared_tags: usize,
        /// The version tags that point to another image than in the build repository.
        differing_versions: Vec<&'a str>,
        /// The other release tags of the build repository that are missing, or point to another image, and have no offer.
        differing_tags: Vec<&'a str>,
        /// The moving tags that the build repository keeps below a published version.
        held_tags: Vec<HeldTagJson<'a>>,
        judged_releases: usize,
        unread_releases: usize,
        unread_tags: usize,
        /// Whether a limit on pulls has left releases unread.
        pull_limit: bool,
        /// The tags that `status` marks.
        marks: Vec<TagMarkJson<'a>>,
        remedies: Vec<PublishRemedyJson<'a>>,
    }

    struct HeldTagJson<'a> {
        tag: &'a str,
        /// The version of the tag in the build repository.
        version: String,
    }

    struct TagMarkJson<'a> {
        tag: &'a str,
        /// `unapproved`: `verify` refuses the tag. `behind`: a published version lacks it.
        problem: &'static str as Words(&["unapproved", "behind"]),
        reason: Option<&'static str> as Reason,
        detail: &'a str,
    }

    struct PublishRemedyJson<'a> {
        /// The problem, and the condition under which the command is right.
        detail: &'a str,
        command: &'a str,
    }
}

pub(super) fn render_publish_json(report: &PublishReport) -> Value {
    let error = report.to_error();
    let check = report.finished_check().map(|check| PublicCheckJson {
        compared_tags: check.compared,
        differing_versions: check.other_versions.iter().map(Tag::as_str).collect(),
        differing_tags: check.differing_tags.iter().map(Tag::as_str).collect(),
        held_tags: (check.held_tags.iter())
            .map(|(tag, version)| HeldTagJson { tag: tag.as_str(), version: version.to_string() })
            .collect(),
        judged_releases: check.judged,
        unread_releases: check.status.left_out.releases,
        unread_tags: check.status.left_out.tags,
        pull_limit: check.status.pull_limit.is_some(),
        marks: check.marks.iter().map(to_mark_json).collect(),
        remedies: list_remedies(report).iter().map(to_remedy_json).collect(),
    });

    let body = PublishJson {
        outcome: match &error {
            None => "right",
            Some(error) if error.kind() == ErrorKind::No => "refused",
            Some(_) => "undecided",
        },
        dry_run: report.dry_run,
        policy: report.policy.into(),
        build: report.build.to_string(),
        public: report.public.to_string(),
        versions: VersionCountsJson {
            in_git: report.git_versions,
            in_build: report.built_versions,
            deferred: report.deferred,
        },
        offers: report.offers.iter().map(to_offer_json).collect(),
        without_rule: report.without_rule.iter().map(Tag::as_str).collect(),
        check,
        later_votes: report.later_votes.as_ref().map(|votes| votes.copied),
        error: error.as_ref().map(Into::into),
    };
    to_json_document(MEDIA_TYPE, body)
}

fn to_offer_json(offer: &OfferReport) -> OfferJson<'_> {
    let (result, cause, remedy) = match &offer.result {
        OfferResult::Published(_) => ("published", None, None),
        OfferResult::Skipped(cause) => ("skipped", Some(describe_skip(*cause).0), None),
        OfferResult::Refused(refusal) => ("refused", None, refusal.remedy.as_ref()),
        OfferResult::Undecided(..) => ("undecided", None, None),
    };
    let promotion = offer.promotion();
    let verdict = promotion.map(|promotion| &promotion.verdict);
    let tags: &[TagReport] = promotion.map_or(&[], |promotion| &promotion.tags);
    let of_tag = || Some(promotion?.find_refused_tag()?.refusal.as_ref()?.0);

    OfferJson {
        tag: offer.tag.as_str(),
        version: to_optional_string(offer.version.as_ref()),
        result,
        cause,
        verdict: verdict.map(|verdict| verdict.outcome.as_str()),
        reason: verdict
            .and_then(|verdict| RefusalSummary::of(verdict)?.reason)
            .or_else(of_tag)
            .map(Reason::code),
        digest: offer.digest(),
        commit: verdict.and_then(|verdict| verdict.group.as_ref()).map(|group| &group.commit),
        tags: tags.iter().map(to_tag_json).collect(),
        error: offer.error().map(Into::into),
        remedy: remedy.map(to_remedy_json),
    }
}

fn to_mark_json(mark: &TagMark) -> TagMarkJson<'_> {
    TagMarkJson {
        tag: mark.tag.as_str(),
        problem: if mark.is_behind { "behind" } else { "unapproved" },
        reason: mark.reason.map(Reason::code),
        detail: &mark.detail,
    }
}

fn to_remedy_json(Remedy { detail, command, .. }: &Remedy) -> PublishRemedyJson<'_> {
    PublishRemedyJson { detail, command }
}
