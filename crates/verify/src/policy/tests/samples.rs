//! Policies and releases for tests, from short descriptions.

use data_encoding::BASE64;
use jiff::Timestamp;
use quorate_types::oci::annotation;
use quorate_types::oci::{Digest, media_type};
use ring::signature::{Ed25519KeyPair, KeyPair as _};

use super::vectors::{
    SamplePlatformImage, descriptor_json, index_bytes, platform_json, sample_commit, sample_key,
    sample_nar_hash,
};
use crate::attestation::{
    Attestation, BuildContent, BuildPredicate, BuildRemarks, LogKey, PublicKey, Statement, StatementClaim,
};
use crate::policy::{DecisionInput, ImageEvidence, ImageUnderCheck, Policy, ReleaseExpectations};
use crate::release_log::ReleaseLog;
use crate::tlog::SignedCheckpoint;

const REPOSITORY: &str = "ghcr.io/acme/app";
const BUILDERS: [&str; 3] = ["github", "garnix", "basement"];

/// A policy for `linux/amd64` with three builders. `lines` complete its `[[image]]`, and `other_file` is the content of
/// any file that is not a key.
pub(crate) fn sample_policy(lines: &str, other_file: &str) -> Policy {
    sample_policy_for_platforms(&["linux/amd64"], lines, other_file)
}

/// A [`sample_policy`] that requires these platforms.
pub(crate) fn sample_policy_for_platforms(platforms: &[&str], lines: &str, other_file: &str) -> Policy {
    let builders = BUILDERS
        .map(|name| format!("[[builder]]\nname = \"{name}\"\noperator = \"{name}\"\nkey = \"{name}.pub\"\n"));
    let image = format!("[[image]]\nrepository = \"{REPOSITORY}\"\nplatforms = {platforms:?}\n");
    let read = |path: &str| {
        Ok(path
            .strip_suffix(".pub")
            .map_or(other_file.to_owned(), |name| sample_key(name).to_pem())
            .into_bytes())
    };
    Policy::parse(&format!("version = 1\n{image}{lines}\n{}", builders.concat()), read).unwrap()
}

/// The verifier key of a witness, `NAME+ID+KEY`. Each `owner` has another key.
pub(crate) fn sample_witness(name: &str, owner: &str) -> String {
    let pair = Ed25519KeyPair::from_seed_unchecked(Digest::of(owner.as_bytes()).as_bytes()).unwrap();
    let key = [&[4], pair.public_key().as_ref()].concat();
    let hash = Digest::of(&[name.as_bytes(), b"\n", &key].concat());
    format!("{name}+{}+{}", &hash.to_hex()[..8], BASE64.encode(&key))
}

/// The keys of a release log and of its only witness.
pub(crate) struct SampleLog {
    log: Ed25519KeyPair,
    witness: Ed25519KeyPair,
}

impl SampleLog {
    const WITNESS: &str = "one.test";

    /// Each `owner` has another key for the same name, and the same witness.
    pub(crate) fn new(owner: &str) -> Self {
        let derive =
            |name: &str| Ed25519KeyPair::from_seed_unchecked(Digest::of(name.as_bytes()).as_bytes()).unwrap();
        Self { log: derive(owner), witness: derive(Self::WITNESS) }
    }

    pub(crate) fn key(&self) -> LogKey {
        self.key_with_name(REPOSITORY)
    }

    pub(crate) fn key_with_name(&self, name: &str) -> LogKey {
        LogKey::new(name, &PublicKey::from_ed25519(self.log.public_key().as_ref()).unwrap()).unwrap()
    }

    /// The key of the witness with its type, and its hash (C2SP `signed-note`).
    fn witness_key(&self) -> (Vec<u8>, Digest) {
        let key = [&[4], self.witness.public_key().as_ref()].concat();
        let hash = Digest::of(&[Self::WITNESS.as_bytes(), b"\n", &key].concat());
        (key, hash)
    }

    /// The file that a policy names in `[[anchor]]`.
    pub(crate) fn policy_file(&self) -> String {
        let (key, hash) = self.witness_key();
        let witness = format!("{}+{}+{}", Self::WITNESS, &hash.to_hex()[..8], BASE64.encode(&key));
        format!(
            "log {}\nwitness one {witness} http://127.0.0.1:9/\nquorum one\n",
            self.key().to_verifier_key()
        )
    }

    /// A policy that requires this log. `lines` complete its `[[image]]`.
    pub(crate) fn policy(&self, lines: &str) -> Policy {
        sample_policy(
            &format!("quorum = 2\n{lines}\n[[anchor]]\nlog = \"log\"\nmax_age = \"7d\""),
            &self.policy_file(),
        )
    }

    /// A checkpoint for the whole log, with a cosignature (C2SP `tlog-cosignature`).
    pub(crate) fn sign(&self, log: &ReleaseLog) -> SignedCheckpoint {
        let body = log.checkpoint_body(&self.key());
        let note = self.key().format_signed_note(&body, self.log.sign(body.as_bytes()).as_ref());

        let time = sample_time().as_second();
        let cosignature = self.witness.sign(format!("cosignature/v1\ntime {time}\n{body}").as_bytes());
        let line =
            [&self.witness_key().1.as_bytes()[..4], &time.to_be_bytes(), cosignature.as_ref()].concat();
        SignedCheckpoint::parse(&format!("{note}\u{2014} {} {}\n", Self::WITNESS, BASE64.encode(&line)))
            .unwrap()
    }
}

/// An image with votes.
pub(crate) struct SampleImage {
    pub candidate: ImageUnderCheck,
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
        Self::from_push(name, 1, time, commits)
    }

    /// The same, for one of several pushes. Each has its own manifest, as after another compression.
    pub(crate) fn from_push(
        name: &str,
        push_number: u32,
        time: Option<u64>,
        commits: &[impl AsRef<str>],
    ) -> Self {
        let image = SamplePlatformImage::new(name, push_number, "linux/amd64");
        let mut entry = descriptor_json(media_type::MANIFEST, &image.manifest);
        entry["platform"] = platform_json("linux/amd64");
        let mut index: serde_json::Value = serde_json::from_slice(&index_bytes(&[entry])).unwrap();
        if let Some(time) = time {
            index["annotations"][annotation::CREATED] =
                Timestamp::from_second(time.try_into().unwrap()).unwrap().to_string().into();
        }
        let mut candidate = ImageUnderCheck::from_manifest_bytes(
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

/// The line of an `[[image]]` that withdraws a commit, with the configuration of an unrelated image.
pub(crate) fn withdraw_by_commit(digit: char) -> String {
    let (commit, config) = (sample_commit(digit), Digest::of(b"another image"));
    format!("withdrawn = [{{ configs = ['{config}'], commit = '{commit}', reason = 'bad' }}]")
}
