//! An image under a tag that the policy no longer approves: which release it was, and how to get it approved again.

use std::collections::BTreeSet;

use quorate_types::oci::Tag;
use quorate_types::reason::Reason;

use crate::attestation::{BuildPredicate, CommitHash};
use crate::policy::decision::image_under_check::{ImageUnderCheck, is_buildkit_attestation};
use crate::policy::decision::ownership::{IndexOwnership, list_builder_statements};
use crate::policy::decision::release_votes::ReleaseVotes;
use crate::policy::decision::verdict::{Verdict, VerdictOutcome};
use crate::policy::model::tag::TagKind;
use crate::policy::model::version::ReleaseVersion;
use crate::policy::model::{ImageRule, Policy};
use crate::policy::question::ImageEvidence;

pub(super) struct FormerRelease {
    pub(super) sequence: u64,
    pub(super) commit: CommitHash,
    pub(super) version: Option<ReleaseVersion>,
}

/// Sorts the builds that statements about an index state. Earlier fields take precedence.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RankedBuild {
    can_own_index: bool,
    position: BuildPosition,
    version: Option<ReleaseVersion>,
}

/// The position of a build for one tag. Earlier fields take precedence.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct BuildPosition {
    is_accepted_by_tag: bool,
    /// The version, if the tag follows versions.
    ordering_version: Option<ReleaseVersion>,
    sequence: u64,
    commit: CommitHash,
}

/// The newest release that the verified statements about an unapproved image show. `None` if it has no vote.
pub(super) fn find_former_release(
    policy: &Policy,
    candidate: &ImageUnderCheck,
    evidence: &ImageEvidence,
    tag: &Tag,
) -> Option<FormerRelease> {
    let rules = policy.rules_for_repository(candidate.repository());
    let (rule, tag_rule) = rules.into_iter().find_map(|rule| Some((rule, rule.find_tag_rule(tag)?)))?;

    let statements = list_builder_statements(policy, candidate, evidence);
    if statements.without_dissents().0.is_empty() {
        return None;
    }

    let quorum = tag_rule.required_quorum.quorum.get() as usize;
    let statements = if tag_rule.build_filter.accepts_git_tags() {
        without_unreleased_versions(&statements, rule, candidate, quorum)
    } else {
        statements
    };
    let all_builds: Vec<_> = statements.builds().collect();
    let find_newest = |builds: &[&BuildPredicate]| {
        let ownership = IndexOwnership::new(rule, candidate, builds.iter().map(|build| build.sequence));
        let ranked = builds.iter().map(|build| {
            let git_ref = build.git_ref.as_deref();
            let stated = git_ref.and_then(|git_ref| rule.git_tags.parse_version(git_ref));
            let stated = stated.filter(|_| tag_rule.build_filter.accepts_git_tags());
            let can_own_index =
                ownership.can_belong_to(build.sequence, build.target.as_deref(), stated.as_slice());

            let has_accepted_ref = tag_rule.build_filter.accepts_ref(git_ref);
            let version = stated.filter(|_| has_accepted_ref);
            let position = BuildPosition {
                is_accepted_by_tag: tag_rule
                    .accepted_version(tag, has_accepted_ref, version.as_slice())
                    .is_ok(),
                ordering_version: version.clone().filter(|_| tag_rule.kind == TagKind::Newest),
                sequence: build.sequence,
                commit: build.commit.clone(),
            };
            RankedBuild { can_own_index, position, version }
        });
        // Statements about another index or another line only count if there are no others.
        ranked.max()
    };

    // A single statement could claim the index for an old commit. So the votes of a quorum are also read by themselves.
    let votes = statements.without_dissents();
    let mut releases = votes.group_by(|build| (&build.commit, build.sequence, &build.git_ref, &build.target));
    releases.retain(|_, votes| votes.operators().len() >= quorum);
    let quorum_builds: Vec<_> = releases.values().flat_map(ReleaseVotes::builds).collect();

    let by_quorum = find_newest(&quorum_builds).filter(|build| build.can_own_index);
    let newest =
        find_newest(&all_builds).into_iter().chain(by_quorum).max_by_key(|build| build.position.clone());
    let RankedBuild { position, version, .. } = newest?;
    Some(FormerRelease { sequence: position.sequence, commit: position.commit, version })
}

/// If some versions of a commit have their tags on the index, leaves out the statements for its other versions. One builder
/// could state such a version falsely, so without a quorum, it only replaces the statements of the same operator.
fn without_unreleased_versions<'a>(
    statements: &ReleaseVotes<'a>,
    rule: &ImageRule,
    candidate: &ImageUnderCheck,
    quorum: usize,
) -> ReleaseVotes<'a> {
    let ownership = IndexOwnership::new(rule, candidate, std::iter::empty());
    let find_version = |build: &BuildPredicate| rule.git_tags.parse_version(build.git_ref.as_deref()?);

    let mut kept = ReleaseVotes::default();
    for ((.., target), own) in statements.group_by(|build| (&build.commit, build.sequence, &build.target)) {
        let versions: Vec<_> = own.builds().filter_map(find_version).collect();
        let tagged = ownership.list_tagged_versions(target.as_deref(), &versions);
        let is_tagged = |version| tagged.contains(&version);
        let operators = own.filter(|vote| find_version(&vote.build).is_some_and(is_tagged)).operators();

        kept.0.extend(own.0.into_iter().filter(|(operator, statement)| {
            find_version(&statement.build).is_none_or(is_tagged)
                || operators.len() < quorum && !operators.contains(operator)
        }));
    }
    kept
}

/// The step that gets an earlier release approved again. `None` if the verdict shows no cause but missing votes.
pub fn suggest_repair(verdict: &Verdict) -> Option<&'static str> {
    const REPAIRS: [(Reason, &str); 8] = [
        (Reason::ChildAbsent, "push its deleted images again, and have the builders attest them"),
        (Reason::PlatformMissing, "move the new platform from `platforms` to `since` in the policy"),
        (Reason::PlatformExtra, "list the dropped platform in `optional` in the policy"),
        (Reason::SourceNotAllowed, "keep the former git repository in `sources` in the policy"),
        (Reason::NameMismatch, "keep the former image repository in `names` in the policy"),
        (Reason::RefNotAllowed, "keep its git ref in `refs` in the policy"),
        (Reason::SignerUnknown, "keep the builder's former key in `keys` in the policy, with `until`"),
        (Reason::AnchorMissing, "add it to the release log with `quorate anchor submit`"),
    ];

    let reasons: BTreeSet<Reason> = match verdict.outcome {
        VerdictOutcome::Met(_) => return None,
        VerdictOutcome::Dissent | VerdictOutcome::Equivocation => {
            return Some("waive the dissent in the policy, if the dissent is a mistake");
        }
        VerdictOutcome::Refused if verdict.is_withdrawal_disputed => {
            return Some(
                "waive the vote for the withdrawn commit if it is false, or else withdraw this image too",
            );
        }
        VerdictOutcome::Refused
            if verdict.platforms.iter().any(|row| is_buildkit_attestation(&row.platform)) =>
        {
            return Some(
                "use the index of `quorate assemble`, which leaves out the attestations of BuildKit",
            );
        }
        VerdictOutcome::Refused => verdict.refusals.iter().map(|refusal| refusal.reason).collect(),
        VerdictOutcome::Short => {
            let rejected = verdict.platforms.iter().flat_map(|row| &row.cells).filter_map(|cell| cell.reason);
            rejected.chain(verdict.ignored.iter().map(|statement| statement.reason)).collect()
        }
    };

    REPAIRS.into_iter().find(|(reason, _)| reasons.contains(reason)).map(|(_, repair)| repair)
}
