//! The report of `publish`: the result of each offer, and the marks on the public tags.

pub(crate) mod json;
mod marks;
mod output;
mod render;

use std::collections::BTreeMap;

use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::offers::OfferSkipCause;

pub use self::marks::TagMark;
use crate::promote::{PromoteReport, TagAction};
use crate::status::{Remedy, RepositoryStatus};
use crate::style::{format_count, join_with_conjunction};

/// The media type of `publish`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.publish.v1+json";
/// The most tags that one sentence lists. The JSON document has all of them.
const MAX_LISTED_TAGS: usize = 5;

pub struct PublishReport {
    pub build: Repository,
    pub public: Repository,
    pub policy: Digest,
    pub dry_run: bool,
    /// The number of versions in git.
    pub git_versions: usize,
    /// The number of versions that have a tag in the build repository.
    pub built_versions: usize,
    pub offers: Vec<OfferReport>,
    /// The number of versions that are left to a later run.
    pub deferred: usize,
    /// The versions in the build repository for which the policy has no tag rule.
    pub without_rule: Vec<Tag>,
    /// `None` if the run was interrupted before the check.
    pub check: Option<Result<PublicCheck, Error>>,
    /// Set with `--all`.
    pub later_votes: Option<LaterVotes>,
    pub is_interrupted: bool,
}

/// An offered tag, or the first tag that completes a public release.
pub struct OfferReport {
    pub tag: Tag,
    /// `None` for a tag that is offered without a version.
    pub version: Option<ReleaseVersion>,
    pub result: OfferResult,
}

pub enum OfferResult {
    Published(Box<PromoteReport>),
    Skipped(OfferSkipCause),
    Refused(Box<OfferRefusal>),
    /// The report shows the tags of a promotion that has begun.
    Undecided(Error, Option<Box<PromoteReport>>),
}

pub struct OfferRefusal {
    pub promotion: PromoteReport,
    /// The cause, with the step that gets the release published.
    pub error: Error,
    /// How the failure ends without the release.
    pub remedy: Option<Remedy>,
}

/// The check of the public tags.
pub struct PublicCheck {
    /// The number of release tags that both repositories have.
    pub compared: usize,
    /// The number of judged images.
    pub judged: usize,
    /// The version tags that point to another image than in the build repository.
    pub other_versions: Vec<Tag>,
    /// The other release tags of the build repository that are missing, or point to another image, and have no offer.
    pub differing_tags: Vec<Tag>,
    /// The moving tags that the build repository keeps below a published version, each with its version there.
    pub held_tags: Vec<(Tag, ReleaseVersion)>,
    pub marks: Vec<TagMark>,
    pub status: RepositoryStatus,
    /// The first read that failed.
    pub error: Option<Error>,
}

/// The copy of the votes and dissents that arrived after a release was published.
#[derive(Default)]
pub struct LaterVotes {
    pub copied: usize,
    pub error: Option<Error>,
}

impl OfferReport {
    pub fn promotion(&self) -> Option<&PromoteReport> {
        match &self.result {
            OfferResult::Published(promotion) => Some(promotion),
            OfferResult::Refused(refusal) => Some(&refusal.promotion),
            OfferResult::Undecided(_, promotion) => promotion.as_deref(),
            OfferResult::Skipped(_) => None,
        }
    }

    pub fn digest(&self) -> Option<Digest> {
        Some(self.promotion()?.verdict.digest)
    }

    pub fn is_published(&self) -> bool {
        matches!(self.result, OfferResult::Published(_))
    }

    pub fn is_undecided(&self) -> bool {
        matches!(self.result, OfferResult::Undecided(..))
    }

    /// Whether the votes refuse the release, and not only one of its tags.
    pub fn is_unapproved(&self) -> bool {
        matches!(&self.result, OfferResult::Refused(refusal) if refusal.promotion.verdict.approval().is_none())
    }

    /// The tags that the promotion has written, or would have without `--dry-run`.
    pub fn list_written_tags(&self) -> impl Iterator<Item = &Tag> {
        let tags =
            self.promotion().filter(|_| self.is_published()).into_iter().flat_map(|report| &report.tags);
        tags.filter(|tag| matches!(tag.action, TagAction::Created | TagAction::Moved)).map(|tag| &tag.tag)
    }

    /// The result in one line, for the log of a run that may be killed before its report.
    pub fn to_log_line(&self, dry_run: bool) -> String {
        let result = match &self.result {
            OfferResult::Published(_) => {
                let tags: Vec<_> = self.list_written_tags().map(|tag| format!("`{tag}`")).collect();
                match (tags.is_empty(), dry_run) {
                    (true, _) => "published already".to_owned(),
                    (false, true) => format!("would write {}", join_with_conjunction(&tags, "and")),
                    (false, false) => format!("wrote {}", join_with_conjunction(&tags, "and")),
                }
            }
            OfferResult::Skipped(cause) => format!("skipped ({})", describe_skip(*cause).0),
            OfferResult::Refused(_) => "not published".to_owned(),
            OfferResult::Undecided(..) => "not finished".to_owned(),
        };
        format!("offered `{}`: {result}", self.tag)
    }

    fn error(&self) -> Option<&Error> {
        match &self.result {
            OfferResult::Refused(refusal) => Some(&refusal.error),
            OfferResult::Undecided(error, _) => Some(error),
            OfferResult::Published(_) | OfferResult::Skipped(_) => None,
        }
    }
}

impl PublishReport {
    /// The failure that decides the exit code. An unread release can change the marks of others, so a failed check comes
    /// first. Then a refusal is more severe than a failed read, because another run does not end it.
    pub fn to_error(&self) -> Option<Error> {
        if self.is_interrupted {
            return Some(Error::interrupted("the run was interrupted").hint(
                "run the same command again. If that run reports a tag as `behind`, run the `promote` that it prints",
            ));
        }

        let wrap = |message: String, error: &Error| wrap_error(Error::new(error.kind(), message), error);
        let of_check = self.find_check_error().map(|error| {
            // A blocked image fails an offer and the check. Only the hint of the offer gets its release published.
            let mut unfinished = self.offers.iter().filter(|offer| offer.is_undecided());
            let (message, cause) = unfinished
                .find_map(|offer| Some((format!("`{}` is not published, and ", offer.tag), offer.error()?)))
                .unwrap_or((String::new(), error));
            wrap_error(
                Error::undecided(format!("{message}the tags of `{}` are not fully checked", self.public)),
                cause,
            )
        });
        let of_offers = || {
            let failed = self.offers.iter().filter_map(|offer| Some((offer, offer.error()?)));
            let (offer, error) = failed.min_by_key(|(_, error)| error.kind() != ErrorKind::Request)?;
            Some(wrap(format!("`{}` is not published", offer.tag), error))
        };
        let of_votes = || {
            Some(wrap("later votes are not copied".to_owned(), self.later_votes.as_ref()?.error.as_ref()?))
        };
        of_check.or_else(|| self.summarize_refusals()).or_else(of_offers).or_else(of_votes)
    }

    fn summarize_refusals(&self) -> Option<Error> {
        let refused = self.offers.iter().filter(|offer| matches!(offer.result, OfferResult::Refused(_)));
        let refused: Vec<_> = refused.map(|offer| &offer.tag).collect();
        let marked: Vec<_> = self.list_marks().iter().map(|mark| &mark.tag).collect();

        let mut problems = Vec::new();
        if !refused.is_empty() {
            problems.push(format!("{} not published", name_tags_with_verb(&refused)));
        }
        if !marked.is_empty() {
            problems.push(format!("{} wrong in `{}`", name_tags_with_verb(&marked), self.public));
        }
        (!problems.is_empty()).then(|| {
            Error::refusal(problems.join("; ")).hint("the report has the cause and the remedy for each tag")
        })
    }

    /// The risks of the promotions.
    pub fn list_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for promotion in self.offers.iter().filter_map(OfferReport::promotion) {
            warnings.extend(promotion.risks.iter().cloned());
        }
        for offer in &self.offers {
            if let OfferResult::Published(promotion) = &offer.result {
                warnings.extend(promotion.list_release_warnings());
            }
        }
        warnings.dedup();
        warnings
    }

    /// What was skipped, and the notes of the promotions.
    pub fn list_notes(&self) -> Vec<String> {
        let mut skipped: BTreeMap<OfferSkipCause, Vec<&Tag>> = BTreeMap::new();
        let mut notes = Vec::new();
        for offer in &self.offers {
            match &offer.result {
                OfferResult::Skipped(cause) => skipped.entry(*cause).or_default().push(&offer.tag),
                OfferResult::Published(promotion) => notes.extend(promotion.list_release_notes()),
                OfferResult::Refused(_) | OfferResult::Undecided(..) => {}
            }
        }
        notes.dedup();

        for (cause, tags) in skipped {
            notes.push(format!("{} skipped: {}", name_tags_with_verb(&tags), describe_skip(cause).1));
        }
        if !self.without_rule.is_empty() {
            let tags = name_tags_with_verb(&Vec::from_iter(&self.without_rule));
            notes.push(format!("{tags} skipped: the policy has no tag rule for such a name"));
        }
        notes.extend(self.finished_check().into_iter().flat_map(PublicCheck::list_notes));
        if self.deferred > 0 {
            let count = format_count(self.deferred, "lower version");
            notes.push(format!("this run has not offered {count}; `--all` offers every version"));
        }
        if self.built_versions == 0
            && self.offers.is_empty()
            && self.finished_check().is_some_and(|check| check.compared == 0)
        {
            notes.push(format!("`{}` has no release yet. If you expect one, check its name", self.build));
        }
        notes
    }

    fn finished_check(&self) -> Option<&PublicCheck> {
        self.check.as_ref()?.as_ref().ok()
    }

    fn find_check_error(&self) -> Option<&Error> {
        self.check.as_ref()?.as_ref().map_or_else(Some, |check| check.error.as_ref())
    }

    fn list_marks(&self) -> &[TagMark] {
        self.finished_check().map_or(&[], |check| &check.marks)
    }
}

impl PublicCheck {
    fn list_notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if !self.other_versions.is_empty() {
            let tags = name_tags_with_verb(&Vec::from_iter(&self.other_versions));
            notes.push(format!(
                "{tags} not the same image in both repositories, and a version tag never moves"
            ));
        }
        for (tag, version) in &self.held_tags {
            notes.push(format!("the build repository holds `{tag}` back at {version}"));
        }
        if !self.differing_tags.is_empty() {
            let tags = name_tags_with_verb(&Vec::from_iter(&self.differing_tags));
            notes.push(format!("{tags} missing, or on another image than in the build repository"));
        }
        notes
    }
}

/// Gives an error its cause, and the hint of that cause.
fn wrap_error(error: Error, cause: &Error) -> Error {
    error.wrap(cause.clone()).or_hint("run the same command again")
}

/// The word for JSON, and the cause for people.
fn describe_skip(cause: OfferSkipCause) -> (&'static str, &'static str) {
    match cause {
        OfferSkipCause::Withdrawn => ("withdrawn", "the release is withdrawn"),
        OfferSkipCause::GitTagMissing => {
            ("git-tag-missing", "the git tag that the votes must state is missing, or has moved")
        }
        OfferSkipCause::GitTagNotAccepted => (
            "git-tag-not-accepted",
            "git has the version, but `refs` or `git_tags` in the policy excludes its git tag",
        ),
        OfferSkipCause::NameUnconfirmed => (
            "name-unconfirmed",
            "no quorum confirms the name as the git tag, the version or the commit of the image",
        ),
        OfferSkipCause::VersionTagMissing => {
            ("version-tag-missing", "the build repository lacks the version tag of that release")
        }
        OfferSkipCause::NotNewer => ("not-newer", "the public repository has a newer release for it"),
        OfferSkipCause::MayUndoRollback => (
            "may-undo-rollback",
            "that version was published before, so moving the tag could undo a rollback",
        ),
        OfferSkipCause::BeforeQuorum => (
            "before-quorum",
            "the policy refuses the version, which is older than the first approved release",
        ),
        OfferSkipCause::LowerEnvironment => (
            "lower-environment",
            "the image has fewer votes than `verify` needs. To publish it anyway, name its environment in `--environment`",
        ),
    }
}

/// The start of a sentence, such as "`1.4.0` and `1.3.0` are".
fn name_tags_with_verb(tags: &[&Tag]) -> String {
    let mut names: Vec<_> = tags.iter().take(MAX_LISTED_TAGS).map(|tag| format!("`{tag}`")).collect();
    if tags.len() > MAX_LISTED_TAGS {
        names.push(format!("{} more", tags.len() - MAX_LISTED_TAGS));
    }
    format!("{} {}", join_with_conjunction(&names, "and"), if tags.len() == 1 { "is" } else { "are" })
}
