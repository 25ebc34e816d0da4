//! From the parts of an image to a verdict: which bundles reach the decision, and under which trusts.

use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use quorate_types::oci::{Digest, media_type};
use quorate_types::reason::Reason;
use serde_json::Value;

use super::certificate_fixture::{CertificateFixture, Services};
use super::samples::{IMAGE_NAME, JudgedImage, commit};
use super::signing::KeyPair;
use crate::attestation::Bundle;
use crate::attestation::verify::verify_attestation;
use crate::attestation::{
    BundleRejection, NamedTrusts, SigstoreTrust, Statement, StatementClaim, TransparencyRequirement,
};
use crate::checked_release::ReleaseLogCheck;
use crate::gathered_image::{AnyAttestation, GatheredImage, list_child_manifests, verify_image_parts};
use crate::offline::{OfflineRequest, judge_offline};
use crate::policy::own_vote::OwnVoteCheck;
use crate::policy::tests::samples::{SampleImage, SampleLog, sample_policy, sample_time};
use crate::policy::tests::vectors::ForeignStatement;
use crate::policy::{Policy, ReleaseExpectations};
use crate::release_log::{ReleaseLog, ReleaseRecord};

const LOG: &str = "[[anchor]]\nlog = 'log'\nmax_age = '7d'";

type StatementChange = fn(&mut Statement);

/// An image, and the two builders of its policy. One vote is a quorum, and needs a log entry.
struct Project {
    fixture: CertificateFixture,
    image: JudgedImage,
    keys: [KeyPair; 2],
}

impl Project {
    const BUILDERS: [&str; 2] = ["garnix", "basement"];

    fn new() -> Self {
        Self {
            fixture: CertificateFixture::new(),
            image: JudgedImage::new(),
            keys: [(); 2].map(|()| KeyPair::generate()),
        }
    }

    fn root(&self) -> Vec<u8> {
        self.fixture.trusted_root(&[&self.fixture.fulcio]).to_string().into_bytes()
    }

    /// `lines` complete the `[[image]]`.
    fn policy(&self, lines: &str) -> Policy {
        let builders = Self::BUILDERS.iter().zip(&self.keys).map(|(name, key)| {
            format!(
                "[[builder]]\nname = '{name}'\noperator = '{name}'\nkey = '''{}'''\n",
                key.public().to_pem()
            )
        });
        let text = format!(
            "version = 1\n[[image]]\nrepository = '{IMAGE_NAME}'\nplatforms = ['linux/amd64']\nquorum = 1\n{lines}\n{}",
            builders.collect::<Vec<_>>().concat()
        );
        let read = |name: &str| {
            Ok(if name == "log" { SampleLog::new("owner").policy_file().into_bytes() } else { self.root() })
        };
        Policy::parse(&text, read).unwrap()
    }

    fn sign(&self, builder: usize, change: StatementChange, services: Services) -> Value {
        let mut statement = self.image.statement();
        statement.build.builder = Self::BUILDERS[builder].to_owned();
        change(&mut statement);
        self.fixture.bundle(&self.keys[builder], None, &statement.to_payload().unwrap(), services)
    }

    fn judge(&self, lines: &str, bundles: &[Value]) -> Result<(GatheredImage, ReleaseLogCheck), Error> {
        self.judge_parts(lines, &self.image.to_parts(bundles))
    }

    fn judge_parts(
        &self,
        lines: &str,
        parts: &ImageParts,
    ) -> Result<(GatheredImage, ReleaseLogCheck), Error> {
        judge_offline(OfflineRequest {
            repository: &IMAGE_NAME.parse().unwrap(),
            parts,
            skipped: Vec::new(),
            policy: &self.policy(lines),
            trusts: &NamedTrusts::from_default_trust(self.fixture.trust().sigstore),
            expected: &ReleaseExpectations::default(),
            now: jiff::Timestamp::now(),
        })
    }
}

#[test]
fn a_statement_without_its_log_entry_only_reaches_the_decision_if_it_disagrees() {
    let project = Project::new();
    let vote = project.sign(0, |_| {}, Services::New);
    let other_archive: StatementChange = |vote| vote.build.content.nar_hash = NarHash::from_bytes([1; 32]);
    let other_image: StatementChange = |vote| vote.build.content.config_digest = Digest::of(b"other");
    let dissent: StatementChange = |statement| {
        statement.claim = StatementClaim::Dissent { disputes: statement.subject };
        statement.subject = statement.build.content.config_digest;
    };

    for (why, builder, change, agree, is_dissent) in [
        ("an equal result", 1, (|_| {}) as StatementChange, "build", false),
        ("a copy of the logged vote", 0, |_| {}, "build", false),
        ("a signed dissent", 1, dissent, "image", true),
        ("another image", 1, other_image, "image", true),
        ("another archive", 1, other_archive, "build", true),
        ("another archive that need not agree", 1, other_archive, "image", false),
    ] {
        let bundles = [vote.clone(), project.sign(builder, change, Services::Nowhere)];
        let (gathered, check) = project.judge(&format!("agree = '{agree}'"), &bundles).unwrap();

        assert_eq!(check.verdict.outcome.as_str(), if is_dissent { "dissent" } else { "met" }, "{why}");
        assert_eq!(gathered.verified_bundles.len(), 1 + usize::from(is_dissent), "{why}");
        let reasons =
            gathered.evidence.rejections.iter().map(|rejection| rejection.reason).collect::<Vec<_>>();
        assert_eq!(reasons, Vec::from_iter((!is_dissent).then_some(Reason::LogMissing)), "{why}");
    }
}

#[test]
fn without_a_network_a_release_log_needs_its_proof() {
    let project = Project::new();
    let votes = [project.sign(0, |_| {}, Services::New)];

    assert!(project.judge(LOG, &votes).is_err_and(|error| error.is_outage()));
    assert_eq!(project.judge(LOG, &[]).unwrap().1.verdict.outcome.as_str(), "short");

    let (_, passed) = project.judge(&format!("{LOG}\nunreachable = 'pass'"), &votes).unwrap();
    assert_eq!(
        (passed.verdict.outcome.as_str(), passed.unreachable_logs),
        ("met", vec![IMAGE_NAME.to_owned()])
    );
}

#[test]
fn the_proof_in_an_offline_bundle_shows_the_entry_of_the_release() {
    let project = Project::new();
    let votes = [project.sign(0, |_| {}, Services::New)];
    let mut log = ReleaseLog::default();
    log.append(ReleaseRecord::from_verdict(&project.judge("", &votes).unwrap().1.verdict).unwrap());
    log.add_checkpoint(
        SampleLog::new("owner").sign(&log),
        &project.policy(LOG).release_logs()[0],
        sample_time(),
    );
    let proof = log.inclusion_proof(0).unwrap().to_string();

    let judge = |kind: &str| {
        let mut parts = project.image.to_parts(&votes);
        parts.add_child(ImagePart { media_type: kind.to_owned(), bytes: proof.clone().into_bytes() });
        project.judge_parts(LOG, &parts).map(|(_, check)| check)
    };

    let check = judge(media_type::LOG_PROOF).unwrap();
    let entries: Vec<_> = check.entries.iter().map(|entry| (entry.log.as_str(), entry.index)).collect();
    assert_eq!((check.verdict.outcome.as_str(), entries), ("met", vec![(IMAGE_NAME, 0)]));
    assert!(judge(media_type::CONFIG).is_err_and(|error| error.is_outage()));
}

#[cfg(feature = "anchor-evm")]
#[test]
fn without_a_network_a_contract_only_passes_if_the_policy_allows_it() {
    let project = Project::new();
    let votes = [project.sign(0, |_| {}, Services::New)];
    let address = format!("0x{}", "ab".repeat(20));

    for (action, expected) in
        [("pass", Ok(vec![address.clone()])), ("refuse", Err(quorate_types::error::ErrorKind::Undecided))]
    {
        let contract = format!(
            "[[anchor]]\nkind = 'contract'\naddress = '{address}'\nchain = 1\nquorum = 1\n\
             rpc = ['https://rpc.example']\nmax_age = '1h'\nunreachable = '{action}'"
        );
        let unreachable = project.judge(&contract, &votes).map(|(_, check)| check.unreachable_logs);
        assert_eq!(unreachable.map_err(|error| error.kind()), expected, "{action}");
    }
}

#[test]
fn a_bundle_that_could_not_be_read_stays_in_the_evidence() {
    let unreadable =
        BundleRejection::from_unreadable_bytes(b"{", (Reason::BundleMalformed, "not JSON".to_owned()));
    let (parts, policy) = (JudgedImage::new().to_parts(&[]), sample_policy("quorum = 2", ""));
    let gathered = verify_image_parts(
        &IMAGE_NAME.parse().unwrap(),
        &parts,
        vec![unreadable],
        &policy,
        &NamedTrusts::default(),
    );

    let rejections: Vec<_> =
        gathered.evidence.rejections.iter().map(|one| (one.bundle, one.reason)).collect();
    assert_eq!(rejections, [(Digest::of(b"{"), Reason::BundleMalformed)]);
}

#[test]
fn only_a_manifest_is_its_own_child_and_only_if_the_rule_accepts_it() {
    let image = JudgedImage::new();
    let (index, digest) = (image.to_parts(&[]), image.statement().subject);
    let manifest = ImageParts::from_root(media_type::MANIFEST, index.child_bytes(digest).unwrap().to_vec());

    for (parts, single, expected) in [
        (&manifest, true, &[digest][..]),
        (&manifest, false, &[]),
        (&index, true, &[digest]),
        (&index, false, &[digest]),
    ] {
        let policy = sample_policy(&format!("quorum = 2\nsingle = {single}"), "");
        let children = list_child_manifests(parts, &policy, &IMAGE_NAME.parse().unwrap());
        let digests: Vec<_> = children.iter().map(|child| child.digest).collect();
        assert_eq!(digests, expected, "{}, single = {single}", parts.root.media_type);
    }
}

#[test]
fn an_attestation_shows_its_builder_and_its_verified_times() {
    let vote = SampleImage::new("app", &["a - main"]).evidence.attestations.remove(0);
    let attestation = AnyAttestation::Statement(vote);

    assert_eq!(attestation.builder_name(), "garnix");
    assert_eq!(attestation.verified_time_range(), Some((sample_time(), sample_time())));
}

#[test]
fn a_policy_accepts_no_signer_under_a_weaker_trust_or_another_root() {
    const TUF: &str = "tuf = 'https://tuf.example'\ntuf_root = 'root.json'";
    let project = Project::new();
    let own_trust = |lines: &str| {
        let policy = project.policy(&format!("[trust.default]\n{lines}"));
        policy.trusts()[NamedTrusts::DEFAULT].to_trust(&project.root()).unwrap()
    };
    let other_root = [project.root(), b"\n".to_vec()].concat();

    for (required, trust, is_accepted) in [
        ("", own_trust(""), true),
        ("", own_trust("transparency = 'timestamp'"), false),
        ("transparency = 'timestamp'", own_trust(""), true),
        ("transparency = 'timestamp'", own_trust("transparency = 'none'"), false),
        ("transparency = 'none'", own_trust("transparency = 'none'"), true),
        ("transparency = 'rekor-v2'", own_trust("transparency = 'rekor-v2'"), true),
        ("transparency = 'rekor-v2'", own_trust(""), false),
        ("logs = 2", own_trust("logs = 2"), true),
        ("logs = 2", own_trust(""), false),
        ("trusted_root = 'root.json'", own_trust(""), true),
        (
            "trusted_root = 'root.json'",
            SigstoreTrust::new(&other_root, TransparencyRequirement::default()).unwrap(),
            false,
        ),
        (TUF, own_trust(TUF), true),
        (TUF, own_trust("").with_tuf_url(Some("https://other.example")), false),
        (TUF, own_trust(""), false),
        ("tuf = 'public-good'", own_trust(""), false),
        ("tuf = 'staging'", own_trust(""), false),
    ] {
        let policy = project.policy(&format!("[trust.default]\n{required}"));
        let trusts = NamedTrusts::from_default_trust(trust);
        assert_eq!(policy.check_trusts(&trusts).is_ok(), is_accepted, "{required}");
        assert_eq!(policy.accepted_signers(&trusts).count(), if is_accepted { 2 } else { 0 }, "{required}");
        assert!(policy.check_trusts(&NamedTrusts::default()).is_err());
    }
}

#[test]
fn a_signed_provenance_only_counts_with_its_log_entry() {
    const SLSA: &str = "https://slsa.dev/provenance/v1";
    let project = Project::new();
    let Statement { subject, build, .. } = project.image.statement();
    let provenance = ForeignStatement {
        kind: SLSA,
        name: IMAGE_NAME,
        manifest: subject.to_hex(),
        commit: commit(),
        source: "https://github.com/acme/app",
        git_ref: "refs/heads/main",
        system: "x86_64-linux",
        nar_hash: build.content.nar_hash.to_string(),
        builder: "basement",
    };
    let vote = project.sign(
        0,
        |vote| vote.build.source_uri = Some("git+https://github.com/acme/app".to_owned()),
        Services::New,
    );

    for (key, services, votes, rejection) in [
        (&project.keys[1], Services::New, 2, None),
        (&project.keys[1], Services::Nowhere, 1, Some(Reason::LogMissing)),
        (&KeyPair::generate(), Services::New, 1, Some(Reason::SignerUnknown)),
    ] {
        let bundle = project.fixture.bundle(key, None, provenance.payload().as_bytes(), services);
        let lines = format!("types = ['{SLSA}']\nunbound = true");
        let (gathered, check) = project.judge(&lines, &[vote.clone(), bundle]).unwrap();

        assert_eq!(gathered.evidence.rejections.first().map(|rejection| rejection.reason), rejection);
        assert_eq!((check.verdict.platforms[0].have, gathered.verified_bundles.len()), (votes, votes));
        assert!(
            gathered.verified_bundles.iter().all(|bundle| bundle.attestation.verified_time_range().is_some())
        );
    }
}

#[test]
fn a_malformed_bundle_is_rejected_and_changes_no_verdict() {
    let project = Project::new();
    let (gathered, check) =
        project.judge("", &[project.sign(0, |_| {}, Services::New), Value::Null]).unwrap();

    assert_eq!(check.verdict.outcome.as_str(), "met");
    let rejected: Vec<_> = gathered.evidence.rejections.iter().map(|rejection| rejection.bundle).collect();
    assert_eq!(rejected, [Digest::of(b"null")]);
}

#[test]
fn a_builder_finds_its_own_unlogged_vote_and_no_other() {
    let project = Project::new();
    let policy = project.policy("");
    let trusts = NamedTrusts::from_default_trust(project.fixture.trust().sigstore);
    let parts =
        project.image.to_parts(&[0, 1].map(|builder| project.sign(builder, |_| (), Services::Stamped)));

    let mut image = verify_image_parts(&IMAGE_NAME.parse().unwrap(), &parts, Vec::new(), &policy, &trusts);
    image.add_unproven_votes("basement", &parts, &policy, &trusts);
    let [vote] = &image.evidence.attestations[..] else { panic!("{:?}", image.evidence) };
    assert_eq!(vote.statement().build.builder, "basement");
    assert_eq!(vote.missing_proof().unwrap().0, Reason::LogMissing);
}

#[test]
fn an_own_vote_is_judged_with_the_trust_of_the_policy() {
    const TWO_LOGS: &str = "[trust.default]\nlogs = 2";
    const NO_LOG: &str = "[trust.default]\ntransparency = 'none'";
    let project = Project::new();
    let load_trusts = |policy: &Policy| {
        NamedTrusts::from_default_trust(
            policy.trusts()[NamedTrusts::DEFAULT].to_trust(&project.root()).unwrap(),
        )
    };
    let weak_policy = project.policy(NO_LOG);
    let weak_trusts = load_trusts(&weak_policy);

    for (lines, services, has_trusts, expected) in [
        (TWO_LOGS, Services::Both, true, None),
        (TWO_LOGS, Services::New, true, Some((Reason::LogTooFew, true))),
        ("targets = ['web']", Services::Nowhere, true, Some((Reason::TargetMissing, false))),
        // Only the trust of the policy verifies a time.
        ("epoch = 2020-01-01T00:00:00Z", Services::New, true, None),
        ("", Services::Nowhere, false, Some((Reason::LogMissing, true))),
        ("", Services::New, false, None),
        (NO_LOG, Services::Nowhere, false, None),
    ] {
        let policy = &project.policy(lines);
        let bundle = project.sign(0, |vote| vote.build.target = None, services).to_string().into_bytes();
        let vote =
            verify_attestation(&Bundle::parse(&bundle).unwrap(), weak_policy.accepted_signers(&weak_trusts))
                .unwrap();

        let trusts = has_trusts.then(|| load_trusts(policy));
        let repository = &vote.statement().name;
        let check = OwnVoteCheck { policy, trusts: trusts.as_ref(), repository, now: jiff::Timestamp::MAX };
        let rejection = check.find_rejection(&vote, &bundle);
        assert_eq!(rejection.map(|found| (found.reason, found.lacks_proof)), expected, "{lines}");
    }
}
