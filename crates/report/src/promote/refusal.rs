//! The error of a refused promotion, with its next step.

use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_types::reason::Reason;
use quorate_verify::policy::{Policy, VerdictOutcome};

use super::notes::{RELEASE_LINE_ADVICE, RELEASE_LINE_RULES};
use super::{PromoteReport, TagReport};
use crate::printed_command::PrintedCommand;
use crate::refusal_advice::RefusalAdvice;
use crate::verdict::{advise_on_repairs, to_refusal_error_at};

impl PromoteReport {
    /// Why the image or one of its tags is refused.
    pub fn to_refusal_error(&self, policy: &Policy) -> Error {
        let Some(error) = to_refusal_error_at(&self.verdict, &self.source) else {
            return to_tag_refusal_error(self, policy)
                .unwrap_or_else(|| Error::refusal("no tag moved: no tag can name this release"));
        };

        // `verify --explain-dissent` needs a rule for the repository of the image, which a publisher's policy lacks.
        let is_disputed =
            matches!(self.verdict.outcome, VerdictOutcome::Dissent | VerdictOutcome::Equivocation);
        let error = match RefusalAdvice::choose(&self.verdict) {
            Some(advice) if is_disputed && policy.find_image_rule(&self.source).is_none() => error
                .hint_with_command(
                    &format!(
                        "{}. To see the result of each builder:\n",
                        advice.to_policy_hint().format_with_reminder()
                    ),
                    PrintedCommand::new("inspect", self.source.at_digest(self.verdict.digest)),
                ),
            _ => error,
        };
        self.builder_reports.explain().fold(error, Error::add_hint)
    }
}

/// Why an approved release has no tag.
fn to_tag_refusal_error(report: &PromoteReport, policy: &Policy) -> Option<Error> {
    if report.has_missed_its_version() {
        let problem = match report.malformed_version_tag {
            Some(_) => "the git tag of the votes is no version",
            None => "the votes lack the version of the candidate",
        };
        let error = Error::refusal(format!("no tag moved: {problem} ({})", Reason::VersionMissing));
        return Some(error.hint(report.advise_on_missing_version().unwrap_or_default()));
    }

    let Some(TagReport { tag, before, refusal: Some((reason, _)), .. }) = report.find_refused_tag() else {
        let (reason, detail) = report.tags.iter().find_map(|tag| tag.refusal.as_ref())?;
        return Some(
            Error::refusal(format!("no tag moved: {detail} ({reason})")).hint(reason.to_refusal_hint()),
        );
    };

    let error = Error::refusal(format!("no tag moved, because `{tag}` cannot move ({reason})"));
    Some(match (reason, before) {
        (Reason::TagImmutable, _) if report.is_frozen_release_line(tag) => {
            error.hint_policy_lines(RELEASE_LINE_ADVICE, RELEASE_LINE_RULES)
        }
        (Reason::TagUnverified, Some(_)) => error.add_hint(report.advise_on_unapproved_images()),
        (Reason::TagBehind, _) => error.hint(report.advise_on_tags_behind()),
        (Reason::TagImmutable, _) => {
            error.hint(build_metadata_hint(report).unwrap_or_else(|| reason.hint().to_owned()))
        }
        (Reason::TagVersion, _) => match report.verdict.repair_version_tag(policy, tag) {
            Some(repair) => error.hint(format!(
                "{}. {}",
                reason.hint(),
                advise_on_repairs(&[repair]).format_with_reminder()
            )),
            None => error.hint(reason.to_refusal_hint()),
        },
        _ => error.hint(reason.to_refusal_hint()),
    })
}

/// The next step for a git tag such as `v1.30.1+k3s2`, if the version tag names `v1.30.1+k3s1`.
fn build_metadata_hint(report: &PromoteReport) -> Option<String> {
    let approval = report.verdict.approval()?;
    let git_tag = approval.git_ref()?.strip_prefix("refs/tags/").filter(|git_tag| git_tag.contains('+'))?;

    let own_tag: Option<Tag> = git_tag.replace('+', "-").parse().ok();
    let next_step = match own_tag.filter(|own| approval.permitted_tag_kind(own).is_some()) {
        Some(own) => {
            let others = report.tags.iter().filter(|tag| tag.refusal.is_none()).map(|tag| tag.tag.as_str());
            let tags: Vec<&str> = [own.as_str()].into_iter().chain(others).collect();
            format!("`--tag {}` releases it under a tag of its own", tags.join(","))
        }
        None => "choose a new version".to_owned(),
    };

    Some(format!(
        "build metadata does not count: without what follows the `+`, `{git_tag}` is the version of another release; {next_step}"
    ))
}
