//! Runs the cases in `tests/vectors/scheduled-jobs.toml`, which explains their fields.

use std::collections::BTreeMap;

use quorate_types::oci::{Digest, Tag};
use serde::Deserialize;

use crate::policy::model::version::ReleaseVersion;
use crate::policy::plan::forge_tags::ForgeTags;
use crate::policy::plan::past_releases::PastReleases;
use crate::policy::plan::release_tags::{
    ImageVersions, ReleaseTag, ReleaseTags, TagChange, TagForm, VersionTagName,
};
use crate::policy::plan::scheduled_job::{
    FailureCause, JobRelease, JobReleaseState, JobStep, ScheduledJob, SkipCause, split_candidate_tag,
};
use crate::policy::tests::samples::sample_policy;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct JobVectors {
    case: Vec<JobCase>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct JobCase {
    why: String,
    prefix: Option<String>,
    git_tags: Option<BTreeMap<String, u64>>,
    old_version: Option<String>,
    #[serde(default)]
    withdrawn_tags: Vec<String>,
    withdrawn_step: Option<String>,
    releases: Vec<ReleaseCase>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ReleaseCase {
    version: String,
    further_version: Option<String>,
    untagged_version: Option<String>,
    commit: u64,
    index: Option<String>,
    prefix: Option<String>,
    #[serde(default)]
    suffix: String,
    state: Option<String>,
    plan: Option<String>,
    job_plan: Option<String>,
    step: String,
}

fn parse_version(text: &str) -> ReleaseVersion {
    ReleaseVersion::parse(text).unwrap()
}

fn format_commit(number: u64) -> String {
    format!("{number:040}")
}

fn old_image() -> Digest {
    Digest::of(b"old")
}

impl ReleaseCase {
    fn parse_plan(&self, plan: &str) -> ReleaseTags {
        let parse_tag = |entry: &str| {
            let (change, name) = entry.split_once(' ').unwrap();
            let (name, version) = name.split_once(" of ").unwrap_or((name, self.version.as_str()));
            let change = match change {
                "keep" => TagChange::Keep,
                "create" => TagChange::Create,
                "advance" => TagChange::Advance,
                "replace" => TagChange::Replace(old_image()),
                "adopt" => TagChange::Adopt(old_image()),
                other => panic!("unknown change `{other}`"),
            };
            let form = match name.matches('.').count() {
                _ if name == "latest" => TagForm::Channel,
                0 | 1 => TagForm::Line,
                _ => TagForm::Version,
            };
            ReleaseTag { name: name.parse().unwrap(), form, version: Some(parse_version(version)), change }
        };
        ReleaseTags(plan.split_terminator(", ").map(parse_tag).collect())
    }

    fn to_release(&self) -> JobRelease {
        let plan = self.plan.as_deref().unwrap_or_default();
        let state = match self.state.as_deref() {
            Some("disputed candidate") => JobReleaseState::DisputedCandidate,
            Some("disputed release") => JobReleaseState::DisputedRelease,
            Some("waiting") => JobReleaseState::Waiting,
            Some("released") => JobReleaseState::Released,
            Some("refused") | None => JobReleaseState::Approved {
                by_policy: self.parse_plan(plan),
                by_job: self.parse_plan(self.job_plan.as_deref().unwrap_or(plan)),
                is_refused: self.state.is_some(),
            },
            Some(other) => panic!("unknown state `{other}`"),
        };

        let commit = format_commit(self.commit);
        let prefix = Some(self.prefix.as_deref().unwrap_or("git-")).filter(|prefix| *prefix != "none");
        JobRelease {
            digest: Digest::of(self.index.as_ref().unwrap_or(&commit).as_bytes()),
            commit: commit.parse().unwrap(),
            version: parse_version(&self.version),
            commit_versions: self
                .further_version
                .iter()
                .chain([&self.version])
                .map(|text| parse_version(text))
                .collect(),
            untagged_versions: self.untagged_version.iter().map(|text| parse_version(text)).collect(),
            sequence: self.commit,
            candidate_tags: prefix
                .iter()
                .map(|prefix| format!("{prefix}{commit}{}", self.suffix).parse().unwrap())
                .collect(),
            state,
        }
    }
}

impl JobCase {
    fn to_job(&self) -> ScheduledJob {
        let policy = sample_policy("quorum = 2", "");
        let rules = [&policy.image_rules()[0]];
        let old_tag: Option<Tag> = self.old_version.as_ref().map(|version| version.parse().unwrap());
        let tagged_versions = self.git_tags.as_ref().map(|git_tags| {
            let lines =
                git_tags.iter().map(|(name, commit)| format!("{}\trefs/tags/{name}", format_commit(*commit)));
            let forge_tags: ForgeTags = lines.collect::<Vec<_>>().join("\n").parse().unwrap();
            forge_tags.list_versions(&rules)
        });

        ScheduledJob {
            prefix: Some(self.prefix.as_deref().unwrap_or("git-").to_owned())
                .filter(|prefix| prefix != "any"),
            tagged_versions,
            image_versions: ImageVersions::from_tags(&rules, old_tag.iter().map(|tag| (tag, old_image()))),
        }
    }
}

fn describe_step(step: &JobStep) -> String {
    let join = |tags: &[Tag]| tags.iter().map(Tag::as_str).collect::<Vec<_>>().join(",");
    match step {
        JobStep::Nothing => "nothing".to_owned(),
        JobStep::Promote(tags) => format!("promote {}", join(tags)),
        JobStep::Skip(SkipCause::GitTagMissing(version)) => format!("skip: no git tag of {version}"),
        JobStep::Skip(SkipCause::Replaced(version)) => format!("skip: replaced by {version}"),
        JobStep::Skip(SkipCause::NoVersionTag(tags)) => format!("skip: only moves {}", join(tags)),
        JobStep::Skip(SkipCause::Withdrawn(tags)) => format!("skip: {} withdrawn", join(tags)),
        JobStep::Fail(FailureCause::Withdrawn(tags)) => format!("fail: {} withdrawn", join(tags)),
        JobStep::Fail(FailureCause::Dissent) => "fail: dissent".to_owned(),
        JobStep::Fail(FailureCause::Refused) => "fail: refused".to_owned(),
        JobStep::Fail(FailureCause::TagsBehind(tags)) => format!("fail: {} behind", join(tags)),
    }
}

#[test]
fn each_release_gets_its_step() {
    let vectors: JobVectors =
        toml::from_str(include_str!("../../../../../tests/vectors/scheduled-jobs.toml")).unwrap();
    for case in &vectors.case {
        let releases: Vec<_> = case.releases.iter().map(ReleaseCase::to_release).collect();
        let job = case.to_job();
        let withdrawn: Vec<Tag> = case.withdrawn_tags.iter().map(|tag| tag.parse().unwrap()).collect();
        let mut steps = job.plan(&releases);
        let returns = job.plan_returns(&withdrawn, &releases, &mut steps);
        let of_withdrawn = describe_step(&returns.find_step_of_withdrawn(&withdrawn));
        assert_eq!(of_withdrawn, case.withdrawn_step.as_deref().unwrap_or("nothing"), "{}", case.why);

        let describe = |(step, returned): (&JobStep, &Vec<Tag>)| {
            returned.iter().fold(describe_step(step), |text, tag| format!("{text}, takes back {tag}"))
        };
        let steps: Vec<_> = steps.iter().zip(&returns.by_release).map(describe).collect();
        let expected: Vec<_> = case.releases.iter().map(|release| release.step.as_str()).collect();
        assert_eq!(steps, expected, "{}", case.why);
    }
}

#[test]
fn a_candidate_tag_has_a_prefix_and_a_commit() {
    for commit in ["a".repeat(40), "1".repeat(64)] {
        for (prefix, suffix) in [("git-", ""), ("git-cafe-", "-v1.4.2"), ("", ""), ("c", "-amd64")] {
            let tag: Tag = format!("{prefix}{commit}{suffix}").parse().unwrap();
            assert_eq!(split_candidate_tag(&tag), Some((prefix, commit.parse().unwrap())));
        }
    }
    assert_eq!(split_candidate_tag(&"git-5f1c2d9".parse().unwrap()), None);
}

#[test]
fn a_version_tag_suggests_the_moving_tags_of_its_release() {
    let rules = r#"quorum = 2
        tag = [
            { name = "{version}", rule = "immutable" },
            { name = "{major}.{minor}", rule = "newest" },
            { name = "latest", rule = "newest" },
            { name = "edge", rule = "forward", refs = ["refs/heads/main"] },
        ]"#;
    let policy = sample_policy(rules, "");
    let list = |tag: &str| {
        let name = VersionTagName::parse(&[&policy.image_rules()[0]], &tag.parse().unwrap())?;
        let mut tags: Vec<_> = name.moving_tags.iter().map(Tag::as_str).collect();
        tags.sort_unstable();
        Some(tags.join(","))
    };

    assert_eq!(list("1.4.2").as_deref(), Some("1.4,latest"));
    assert_eq!(list("1.5.0-rc.1").as_deref(), Some(""));
    assert_eq!([list("1.4"), list("latest"), list("git-1.4.2")], [None, None, None]);
    assert_eq!([list("v2.0.0"), list("v2.0"), list("1.4.2-amd64")], [Some(String::new()), None, None]);
}

#[test]
fn the_versions_that_git_has_at_a_commit_are_planned_together() {
    let git_tags = BTreeMap::from(
        [("v1.1.0", 1), ("v1.2.0", 1), ("v2.0.0", 2)].map(|(name, commit)| (name.to_owned(), commit)),
    );
    for (knows_git_tags, version, expected) in
        [(true, "1.1.0", "1.1.0 1.2.0"), (true, "2.0.0", "2.0.0"), (false, "1.1.0", "")]
    {
        let job =
            JobCase { git_tags: knows_git_tags.then(|| git_tags.clone()), ..JobCase::default() }.to_job();
        let planned = job.list_planned_versions(&format_commit(1).parse().unwrap(), &parse_version(version));
        assert_eq!(planned, expected.split_whitespace().map(parse_version).collect::<Vec<_>>(), "{version}");
    }
}

#[test]
fn an_idle_run_leaves_out_only_the_released_versions_that_lead_no_moving_tag() {
    let rules = r#"quorum = 2
        tag = [
            { name = "{version}", rule = "immutable" },
            { name = "{major}.{minor}", rule = "newest" },
            { name = "latest", rule = "newest" },
        ]"#;
    let policy = sample_policy(rules, "");
    let rules = [&policy.image_rules()[0]];
    let [a, b] = ["a", "b"].map(|digit| digit.repeat(40));
    // The commit `b` also has the late version 1.0.9.
    let git_tags = format!("{a} refs/tags/v1.0.0\n{b} refs/tags/v1.0.1\n{b} refs/tags/v1.0.9");
    let in_git = git_tags.parse::<ForgeTags>().unwrap().list_versions(&rules);
    let parse = |names: &str| -> Vec<Tag> { names.split(' ').map(|name| name.parse().unwrap()).collect() };

    let listed = parse(&format!(
        "1.0.0 1.0.1 1.0.2 1.0 1.1.0 1.1 latest git-{a} git-{b} git-v1.0.1 git-v1.0.2 git-v1.2.0 other"
    ));
    let past = PastReleases::find(&rules, &listed.iter().cloned().collect(), &in_git);
    assert_eq!(Vec::from_iter(past.tags.clone()), parse(&format!("1.0.0 1.0.1 git-{a} git-v1.0.1")));

    let are_ahead = |on_old_line: &str| {
        let on_old_line = parse(on_old_line);
        let images = listed.iter().map(|tag| (tag, Digest::of(&[u8::from(on_old_line.contains(tag))])));
        past.are_moving_tags_ahead(&images.collect())
    };
    assert_eq!(
        [are_ahead("1.0.2 1.0"), are_ahead("1.0.2 1.0 latest"), are_ahead("1.0")],
        [true, false, false]
    );
}
