//! The decisions of `publish` about the tags that it [offers](super::offers). No person watches a run, so it follows the rules
//! of the [scheduled job](super::scheduled_job), and leaves out each write that could undo a rollback.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};

use super::ceilings::{Ceiling, TagCeilings};
use super::offers::{OfferSkipCause, TagRoute, is_channel, is_excluded};
use super::release_tags::{ImageVersions, ReleaseTag, ReleaseTags, TagChange, TagForm};
use super::tag_names::{
    TagName, TagNames, VersionOffer, VersionSpelling, find_release_rule, spells_git_tag, spells_other_commit,
};
use crate::attestation::CommitHash;
use crate::policy::decision::verdict::{Approval, Verdict};
use crate::policy::model::names::{NameGuess, list_commit_words, reads_as_commit, reads_as_version};
use crate::policy::model::tag::{Glob, TagKind, TagPattern, TagRule};
use crate::policy::model::version::ReleaseVersion;

/// What a run knows in addition to the votes. The listings are from before its first write.
pub struct Publisher<'a> {
    pub names: &'a TagNames<'a>,
    pub build: &'a TagListing,
    pub public: &'a TagListing,
}

/// The tags of one repository.
#[derive(Default)]
pub struct TagListing {
    /// All tags. It is empty if the repository does not exist.
    pub listed: BTreeSet<Tag>,
    /// The version of each version tag.
    pub versions: BTreeMap<Tag, ReleaseVersion>,
    /// The image of each release tag.
    pub images: BTreeMap<Tag, Digest>,
    pub unreadable: BTreeMap<Tag, Error>,
}

impl TagListing {
    pub fn new(names: &TagNames<'_>, listed: BTreeSet<Tag>) -> Self {
        let versions = listed.iter().filter_map(|tag| Some((tag.clone(), names.find_version(tag)?)));
        Self { versions: versions.collect(), listed, ..Self::default() }
    }

    pub fn find_digest(&self, tag: &Tag) -> Option<Digest> {
        self.images.get(tag).copied()
    }

    pub fn list_images(&self) -> impl Iterator<Item = (&Tag, Digest)> {
        self.images.iter().map(|(tag, digest)| (tag, *digest))
    }

    fn list_tags_of(&self, image: Option<Digest>) -> impl Iterator<Item = &Tag> {
        self.list_images().filter(move |(_, other)| Some(*other) == image).map(|(tag, _)| tag)
    }
}

/// What follows from the verdict on an offered tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OfferStep {
    /// The release may get these tags, as far as their plan permits.
    Plan(Vec<Tag>),
    /// The tag moves together with the version of its release, or the policy leaves that version out.
    LeaveToVersion,
    Skip(OfferSkipCause),
    Refuse,
}

impl<'a> Publisher<'a> {
    /// The commit of the git tag that the votes in `verdict` state, if git gives the version several commits.
    pub fn select_commit<'o>(&self, offer: &'o VersionOffer, verdict: &Verdict) -> Option<&'o CommitHash> {
        let git_ref = verdict.approval().and_then(Approval::git_ref).or(verdict.git_ref.as_deref());
        let stated = git_ref.and_then(|git_ref| self.names.git_tags.find_commit(git_ref));
        offer.commits.iter().find(|commit| Some(*commit) == stated).or(offer.commits.first())
    }

    /// The step for a version, given the verdict on its version tag at the commit that git gives it.
    pub fn judge_version(&self, offer: &VersionOffer, verdict: &Verdict) -> OfferStep {
        let Some(approval) = verdict.approval() else {
            return judge_refusal(verdict, offer.spelling == VersionSpelling::WithSuffix);
        };
        // CI cannot choose a hash that is a part of the git tag, or of a template.
        let affixes = offer.tag.as_str().replacen(&offer.version.to_string(), "-", 1);
        let has_other_commit =
            matches!(offer.spelling, VersionSpelling::WithPrefix | VersionSpelling::WithSuffix)
                && spells_other_commit(&affixes, approval.commit());
        if has_other_commit || !approval.refs_by_version().contains_key(&offer.version) {
            return OfferStep::Skip(OfferSkipCause::NameUnconfirmed);
        }
        if !self.names.git_tags.has_voted_tag(approval, &offer.version) {
            return OfferStep::Skip(OfferSkipCause::GitTagMissing);
        }

        // `latest` is derived for a pre-release too, but does not accept it.
        let mut tags = approval.release_tags();
        tags.retain(|tag| !self.moves_alone(tag) && approval.release_order_for(tag).is_some());
        tags.retain(|tag| self.comes_with(offer, approval.digest(), tag));
        if !tags.contains(&offer.tag) {
            tags.push(offer.tag.clone());
        }
        OfferStep::Plan(tags)
    }

    /// Whether an offer brings a further tag. The images of `1.4.2-alpine` and `alpine-1.4.2` have the version 1.4.2 too, but
    /// must take neither `1.4.2` nor its `latest`.
    fn comes_with(&self, offer: &VersionOffer, image: Digest, tag: &Tag) -> bool {
        let may_bring = match offer.spelling {
            VersionSpelling::Plain => true,
            VersionSpelling::WithPrefix => self.follows_versions(tag),
            VersionSpelling::GitTag | VersionSpelling::WithSuffix => false,
        };
        self.build.images.get(tag) == Some(&image)
            || may_bring && !self.list_versions_under(tag).contains(&&offer.version)
    }

    /// Whether a tag that is offered without a version needs a verdict. The names show if it belongs to a version.
    pub fn needs_verdict(&self, tag: &Tag) -> bool {
        let belongs_to_version = self.only_follows_git_tags(tag) && !self.list_versions_under(tag).is_empty();
        (!belongs_to_version || self.is_left_behind(tag)) && !self.points_to_excluded_version(tag)
    }

    /// The step for a tag that is offered without a version, given the verdict on its image under this tag.
    pub fn judge_single_tag(&self, tag: &Tag, verdict: &Verdict) -> OfferStep {
        if verdict.version.as_ref().is_some_and(|version| is_excluded(self.names.rules, tag, version)) {
            return OfferStep::LeaveToVersion;
        }
        if let Some(name @ (TagName::GitTag(_) | TagName::Commit)) = self.names.read(tag) {
            return self.judge_spelled_name(tag, &name, verdict);
        }

        let moves_with_versions = TagRoute::find(self.names.rules, tag)
            == Some(TagRoute::WithVersionsOrAlone)
            && !self.is_left_behind(tag);
        if let Some(version) = verdict.version.as_ref().filter(|_| moves_with_versions) {
            return if self.build.versions.values().any(|built| built == version) || version.is_release_line()
            {
                OfferStep::LeaveToVersion
            } else {
                OfferStep::Skip(OfferSkipCause::VersionTagMissing)
            };
        }

        let needs_git_tag = self.only_follows_git_tags(tag);
        let Some(approval) = verdict.approval() else {
            return if needs_git_tag { OfferStep::LeaveToVersion } else { judge_refusal(verdict, false) };
        };
        let has_git_tag = match find_version_under(approval, tag) {
            Some(version) => self.names.git_tags.has_voted_tag(approval, version),
            None => !needs_git_tag || self.names.git_tags.list_voted_tags(approval).next().is_some(),
        };
        if has_git_tag {
            OfferStep::Plan(vec![tag.clone()])
        } else {
            OfferStep::Skip(OfferSkipCause::GitTagMissing)
        }
    }

    /// Whether `status` would not miss a tag such as `latest`, because no rule derives the public names of its release, such as
    /// `v1.30.2-k3s1`. The tag is then offered alone.
    fn is_left_behind(&self, tag: &Tag) -> bool {
        let public = self.public.list_tags_of(self.build.find_digest(tag));
        let named: Vec<_> = public.filter_map(|name| self.public.versions.get_key_value(name)).collect();
        let is_derived = |(name, version): &(&Tag, &ReleaseVersion)| {
            self.find_rule(name).and_then(|rule| rule.derive_tag(Some(version))).as_ref() == Some(*name)
        };

        let built = self.list_versions_under(tag);
        TagRoute::find(self.names.rules, tag) == Some(TagRoute::WithVersionsOrAlone)
            && !built.is_empty()
            && built.iter().all(|version| named.iter().any(|(_, public)| public == version))
            && !named.iter().any(is_derived)
    }

    /// Whether only a person may move a single tag, if its release was published. Nothing shows the rollback of a branch.
    pub fn needs_person(&self, approval: &Approval, tag: &ReleaseTag) -> bool {
        tag.change == TagChange::Advance && find_version_under(approval, &tag.name).is_some()
            || tag.may_undo_rollback() && self.is_left_behind(&tag.name)
    }

    /// Whether the release that is to get `tag` was published before this run: a public tag with its version or line pointed
    /// to its image. A line counts, because a clean-up can delete the version tag of a release that was rolled back.
    ///
    /// # Errors
    /// If the answer depends on an unreadable tag.
    pub fn was_published(&self, approval: &Approval, tag: &ReleaseTag) -> Result<bool, Error> {
        let find_quorum = |name: &Tag| self.find_rule(name).map(|rule| rule.required_quorum.quorum);
        let shows_release = |public: &Tag| {
            let in_name = match ReleaseTag::new(approval, public.clone(), TagChange::Keep).form {
                TagForm::Version => self.names.find_version(public),
                TagForm::Line => NameGuess::new(public, self.names.rules).version,
                TagForm::Channel => None,
            };
            // A release for staging is still new for production.
            find_quorum(public) >= find_quorum(&tag.name)
                && in_name.zip(tag.version.as_ref()).is_some_and(|(name, own)| name.equals_or_is_line_of(own))
        };

        if self.public.list_tags_of(Some(approval.digest())).any(shows_release) {
            return Ok(true);
        }
        let unreadable = self.public.unreadable.iter().find(|(public, _)| shows_release(public));
        unreadable.map_or(Ok(false), |(public, error)| {
            let problem = format!("the public `{public}` cannot be read, so a rollback cannot be ruled out");
            Err(Error::undecided(problem).caused_by(error.clone()))
        })
    }

    /// The step for an immutable tag that is named after a commit, or after a git tag without a version.
    fn judge_spelled_name(&self, tag: &Tag, name: &TagName, verdict: &Verdict) -> OfferStep {
        // Such names have no order, so nothing shows whether an image without votes is older than the quorum.
        let Some(approval) = verdict.approval() else { return judge_refusal(verdict, true) };

        let text = tag.as_str();
        let has_commit = list_commit_words(text).any(|word| approval.commit().as_str().starts_with(word));
        let is_confirmed = has_commit && (*name == TagName::Commit || reads_as_commit(text))
            || self.names.git_tags.list_voted_tags(approval).any(|git_ref| spells_git_tag(tag, git_ref))
            || !reads_as_version(text);
        if is_confirmed && !spells_other_commit(text, approval.commit()) {
            OfferStep::Plan(vec![tag.clone()])
        } else {
            OfferStep::Skip(OfferSkipCause::NameUnconfirmed)
        }
    }

    /// Whether a version can do without a moving tag that cannot leave the image `current`. A fix for 1.4 does not get
    /// `latest` anyway, so a dissent about 1.5.0 need not stop it.
    pub fn can_leave_out(&self, offer: &VersionOffer, tag: &Tag, current: Digest) -> bool {
        let images = ImageVersions::from_tags(self.names.rules, self.public.list_images());
        *tag != offer.tag && images.is_higher(current, &offer.version)
    }

    /// The tags that the promotion of a version names. Without them, a fix would also move `latest` to the newest release.
    pub fn list_writes(
        &self,
        offer: &VersionOffer,
        approval: &Approval,
        plan: &ReleaseTags,
    ) -> Result<Vec<Tag>, Error> {
        let images = ImageVersions::from_tags(self.names.rules, self.public.list_images());
        let mut writes = Vec::new();
        for tag in plan.0.iter().filter(|tag| tag.is_due(&offer.version, false, &images)) {
            if !tag.may_undo_rollback() || !self.was_published(approval, tag)? {
                writes.push(tag.name.clone());
            }
        }
        Ok(writes)
    }

    /// The tags that an interrupted run has left out, of the tags that the scheduled job would give a public release. Only
    /// the build repository can offer a version, or a tag that moves alone.
    pub fn list_completing_tags(&self, of_job: &[Tag], plan: &ReleaseTags) -> Vec<Tag> {
        let is_completing = |tag: &&ReleaseTag| {
            of_job.contains(&tag.name)
                && tag.form != TagForm::Version
                && plan.is_released(tag.version.as_ref())
                && !self.moves_alone(&tag.name)
        };
        plan.0.iter().filter(is_completing).map(|tag| tag.name.clone()).collect()
    }

    /// Whether `versions` in the rule of a tag leaves out the release that the tag has in the build repository.
    pub fn points_to_excluded_version(&self, tag: &Tag) -> bool {
        let own = self.build.versions.get(tag);
        let versions = own.map_or_else(|| self.list_versions_under(tag), |own| vec![own]);
        !versions.is_empty() && versions.iter().all(|version| is_excluded(self.names.rules, tag, version))
    }

    /// A tag rule that leaves one version tag out. `None` without tag rules, because a first rule replaces the defaults.
    pub fn suggest_excluding_rule(&self, tag: &Tag) -> Option<String> {
        let has_own_rules = self.find_rule(tag)?.tags != TagPattern::Version;
        (has_own_rules && self.build.versions.contains_key(tag))
            .then(|| format!("{{ name = \"{tag}\", rule = \"immutable\", versions = \"<0\" }}"))
    }

    /// Whether a tag moves from version to version, and so can have a ceiling.
    pub fn follows_versions(&self, tag: &Tag) -> bool {
        self.find_rule(tag)
            .is_some_and(|rule| rule.kind != TagKind::Immutable && rule.build_filter.accepts_git_tags())
    }

    /// Whether the ceiling of a tag is worth the download of its image. A repository can have hundreds of lines, so a line
    /// is only read if its image has no version tag, and if another version could take it.
    pub fn needs_votes_for_ceiling(&self, tag: &Tag) -> bool {
        let Some(rule) = self.find_rule(tag) else { return false };
        let mut versions = self.build.versions.values().chain(self.public.versions.values());
        let is_needed = is_channel(self.names.rules, tag)
            || self.list_versions_under(tag).is_empty() && versions.any(|one| rule.takes_version(tag, one));
        is_needed && !self.points_to_excluded_version(tag)
    }

    /// The ceiling of a tag: by the approval of its image in the build repository, or else by the version tags of that image.
    pub fn find_ceiling(&self, tag: &Tag, approval: Option<&Approval>) -> Option<Ceiling> {
        let rule = self.find_rule(tag)?;
        let tagged = self.list_versions_under(tag).into_iter();
        let by_version_tag = tagged.max_by_key(|version| (rule.takes_version(tag, version), *version));
        let version = approval.and_then(|approval| approval.version_for(tag)).or(by_version_tag)?;
        let is_current = |approval: &&Approval| {
            rule.kind == TagKind::Forward || self.names.git_tags.has_voted_tag(approval, version)
        };

        Some(Ceiling {
            image: *self.build.images.get(tag)?,
            version: version.clone(),
            sequence: approval.filter(is_current).map(Approval::sequence),
            kind: rule.kind,
            is_held: false,
        })
    }

    /// Marks the ceilings that keep their tag from a version among the `public` tags.
    pub fn mark_held_tags<'t>(&self, ceilings: &mut TagCeilings, public: impl Iterator<Item = &'t Tag>) {
        let versions: Vec<_> =
            public.filter_map(|tag| Some((self.find_rule(tag)?, self.names.find_version(tag)?))).collect();

        for (tag, ceiling) in &mut ceilings.0 {
            let Some(rule) = self.find_rule(tag) else { continue };
            ceiling.is_held = versions.iter().any(|(other, version)| {
                *version > ceiling.version
                    && rule.takes_version(tag, version)
                    && !other.build_filter.has_disjoint_targets(&rule.build_filter)
            });
        }
    }

    /// The versions in the version tags of the image that `tag` points to in the build repository.
    fn list_versions_under(&self, tag: &Tag) -> Vec<&ReleaseVersion> {
        let same_image = self.build.list_tags_of(self.build.find_digest(tag));
        same_image.filter_map(|other| self.build.versions.get(other)).collect()
    }

    fn find_rule(&self, tag: &Tag) -> Option<&'a TagRule> {
        Some(find_release_rule(self.names.rules, tag)?.1)
    }

    /// Whether a tag such as `latest` moves with versions, and accepts no branch. A release may still lack a version, if the
    /// policy reads none from its git tag.
    fn only_follows_git_tags(&self, tag: &Tag) -> bool {
        let branches = Glob::new("refs/heads/*");
        TagRoute::find(self.names.rules, tag) == Some(TagRoute::WithVersionsOrAlone)
            && self.find_rule(tag).is_some_and(|TagRule { build_filter, .. }| {
                !build_filter.accepts_any_ref()
                    && !build_filter.refs.iter().any(|pattern| pattern.overlaps(&branches))
            })
    }

    fn moves_alone(&self, tag: &Tag) -> bool {
        TagRoute::find(self.names.rules, tag) == Some(TagRoute::Alone)
            || matches!(self.names.read(tag), Some(TagName::Free))
    }
}

/// If the name of a tag `needs_votes` to show which release it is, the tag is no release without them.
fn judge_refusal(verdict: &Verdict, needs_votes: bool) -> OfferStep {
    let has_statements =
        verdict.platforms.iter().any(|platform| platform.have > 0) || verdict.has_any_dispute();
    if verdict.is_withdrawn() {
        OfferStep::Skip(OfferSkipCause::Withdrawn)
    } else if needs_votes && !has_statements {
        OfferStep::Skip(OfferSkipCause::NameUnconfirmed)
    } else {
        OfferStep::Refuse
    }
}

/// The version of a release, unless `tag` follows a branch. The head of a branch can have a version too.
fn find_version_under<'a>(approval: &'a Approval, tag: &Tag) -> Option<&'a ReleaseVersion> {
    let rule = approval.rule_for_tag(tag).filter(|rule| rule.build_filter.accepts_git_tags())?;
    if rule.kind == TagKind::Newest { approval.version_for(tag) } else { approval.version() }
}
