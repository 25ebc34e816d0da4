//! Policies and releases for tests, from short descriptions.

use jiff::Timestamp;
use quorate_types::oci::index::CREATED_ANNOTATION;
use quorate_types::oci::{Digest, media_type};

use super::vectors::{
    SamplePlatformImage, descriptor_json, index_bytes, platform_json, sample_commit, sample_key,
    sample_nar_hash,
};
use crate::attestation::{
    Attestation, BuildContent, BuildPredicate, BuildRemarks, Statement, StatementClaim,
};
use crate::policy::{Candidate, DecisionInput, ImageEvidence, Policy, ReleaseExpectations};

const REPOSITORY: &str = "ghcr.io/acme/app";
const BUILDERS: [&str; 3] = ["github", "garnix", "basement"];

/// A policy for `linux/amd64` with three builders. `lines` complete its `[[image]]`, and `other_file` is the content of
/// any file that is not a key.
pub(crate) fn sample_policy(lines: &str, other_file: &str) -> Policy {
    let builders = BUILDERS
        .map(|name| format!("[[builder]]\nname = \"{name}\"\noperator = \"{name}\"\nkey = \"{name}.pub\"\n"));
    let image = format!("[[image]]\nrepository = \"{REPOSITORY}\"\nplatforms = [\"linux/amd64\"]\n");
    let read = |path: &str| {
        Ok(path
            .strip_suffix(".pub")
            .map_or(other_file.to_owned(), |name| sample_key(name).to_pem())
            .into_bytes())
    };
    Policy::parse(&format!("version = 1\n{image}{lines}\n{}", builders.concat()), read).unwrap()
}

/// An image with votes.
pub(crate) struct SampleImage {
    pub candidate: Candidate,
    pub evidence: ImageEvidence,
}

impl SampleImage {
    /// Each commit is written as a hex digit, followed by the git ref of each builder's vote: `a v1.5.0 main`. The digit
    /// is repeated to give the commit, and is also its sequence. Refs that begin with `v` are git tags. `!` before a
    /// ref makes it a dissent, and `-` leaves a builder out.
    pub(crate) fn new(name: &str, commits: &[impl AsRef<str>]) -> Self {
        Self::with_commit_time(name, None, commits)
    }

    /// The same, in an index that may have the time of a commit.
    pub(crate) fn with_commit_time(name: &str, time: Option<u64>, commits: &[impl AsRef<str>]) -> Self {
        let image = SamplePlatformImage::new(name, 1, "linux/amd64");
        let mut entry = descriptor_json(media_type::MANIFEST, &image.manifest);
        entry["platform"] = platform_json("linux/amd64");
        let mut index: serde_json::Value = serde_json::from_slice(&index_bytes(&[entry])).unwrap();
        if let Some(time) = time {
            index["annotations"][CREATED_ANNOTATION] =
                Timestamp::from_second(time.try_into().unwrap()).unwrap().to_string().into();
        }
        let mut candidate = Candidate::from_manifest_bytes(
            REPOSITORY.parse().unwrap(),
            media_type::INDEX,
            index.to_string().into_bytes(),
        );
        let child = candidate.manifest_descriptors()[0].clone();
        candidate.add_manifest(&child, Some(image.manifest.clone()));
        candidate.add_config(&child, Some(&image.config));
        let mut evidence = ImageEvidence::default();
        for line in commits {
            let (digit, refs) = line.as_ref().split_once(' ').unwrap();
            for (builder, git_ref) in BUILDERS.into_iter().zip(refs.split(' ')) {
                if git_ref == "-" {
                    continue;
                }
                let (claim, subject, config_digest) = if git_ref.starts_with('!') {
                    let other_config = Digest::of(b"another result");
                    (StatementClaim::Dissent { disputes: image.digest() }, other_config, other_config)
                } else {
                    (StatementClaim::Build, image.digest(), image.config_digest())
                };
                let git_ref = git_ref.trim_start_matches('!');
                let kind = if git_ref.starts_with('v') { "tags" } else { "heads" };
                let build = BuildPredicate {
                    commit: sample_commit(digit.parse().unwrap()),
                    system: "x86_64-linux".parse().unwrap(),
                    content: BuildContent { nar_hash: sample_nar_hash(name), config_digest },
                    builder: builder.to_owned(),
                    sequence: u64::from_str_radix(digit, 16).unwrap(),
                    source_uri: None,
                    git_ref: Some(format!("refs/{kind}/{git_ref}")),
                    target: None,
                    remarks: BuildRemarks::default(),
                };
                let name = REPOSITORY.parse().unwrap();
                let statement = Statement { name, subject, claim, build };
                let bundle = Digest::of(format!("{statement:?}").as_bytes());
                let vote =
                    Attestation::unsigned(statement, sample_key(builder).into(), vec![sample_time()], bundle);
                evidence.attestations.push(vote);
            }
        }
        Self { candidate, evidence }
    }

    pub(crate) fn to_decision_input<'a>(
        &'a self,
        policy: &'a Policy,
        expected: &'a ReleaseExpectations,
    ) -> DecisionInput<'a> {
        DecisionInput {
            policy,
            candidate: &self.candidate,
            evidence: &self.evidence,
            now: sample_time(),
            expected,
        }
    }

    pub(crate) fn verdict(&self, policy: &Policy, expected: &ReleaseExpectations) -> crate::policy::Verdict {
        crate::policy::decide(policy, &self.candidate, &self.evidence, sample_time(), expected)
    }
}

pub(crate) fn sample_time() -> Timestamp {
    "2026-01-01T12:00:00Z".parse().unwrap()
}
