//! What the decision makes of bundles with real signatures.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use quorate_bed::issuer::github_job;
use quorate_types::oci::Digest;
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::certificate_fixture::{CertificateFixture, GITHUB, MAIN, SAN, Services, job_claims};
use super::edits::{ENTRY, with_field};
use super::key_fixture::{KeyFixture, SignedPayload};
use super::outcomes::outcome;
use super::samples::{IMAGE_NAME, JudgedImage, commit};
use super::signing::KeyPair;
use crate::attestation::{BuildPredicate, NamedTrusts, PublicKey, Statement, StatementClaim};
use crate::policy::{ImageEvidence, Policy, ReleaseExpectations, VerdictOutcome, decide, find_weak_spots};

/// The order of P-256 (SEC 2, section 2.4.2).
const P256_ORDER: [u8; 32] = [
    0xff, 0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x00, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xbc,
    0xe6, 0xfa, 0xad, 0xa7, 0x17, 0x9e, 0x84, 0xf3, 0xb9, 0xca, 0xc2, 0xfc, 0x63, 0x25, 0x51,
];

/// The other valid signature for (r, s), which is (r, n − s).
fn malleate_signature(signature: &[u8]) -> Vec<u8> {
    let r = usize::from(signature[3]);
    let s = &signature[4 + r + 2..];
    let s = s.strip_prefix(&[0]).unwrap_or(s);
    let mut number = [0; 32];
    number[32 - s.len()..].copy_from_slice(s);
    let mut borrow = 0;
    let mut rest = Vec::new();
    for at in (0..32).rev() {
        let digit = i32::from(P256_ORDER[at]) - i32::from(number[at]) - borrow;
        borrow = i32::from(digit < 0);
        rest.insert(0, u8::try_from(digit + borrow * 256).unwrap());
    }
    let zeros = rest.iter().take_while(|byte| **byte == 0).count();
    rest.drain(..zeros);
    if rest[0] >= 0x80 {
        rest.insert(0, 0);
    }
    let body = [&signature[2..4 + r], &[2, u8::try_from(rest.len()).unwrap()], &rest[..]].concat();
    [&[0x30, u8::try_from(body.len()).unwrap()], &body[..]].concat()
}

/// All copies and variants of a builder's statement are one vote.
#[test]
fn copies_of_a_vote_are_one_vote() {
    let fixture = KeyFixture::new();
    let judged = JudgedImage::new();
    let signed = SignedPayload::new(&fixture.garnix, &judged.statement().to_payload().unwrap());
    let good = fixture.bundle(&signed);

    // The changed signature is valid, but the log entry and the timestamp are for the original.
    let other = SignedPayload {
        signature: malleate_signature(&signed.signature),
        payload: signed.payload.clone(),
        message: signed.message.clone(),
    };
    assert!(fixture.garnix.public().is_valid_signature(&other.message, &other.signature));
    let swapped =
        with_field(&good, "/dsseEnvelope/signatures/0/sig", STANDARD.encode(&other.signature).into());
    assert!(matches!(outcome(fixture.verify(&swapped)), Err(Reason::LogEntry | Reason::TimestampInvalid)));
    // Anyone can log and timestamp it, but it is still the same vote.
    let entry = good.pointer(ENTRY).unwrap();
    let copies = [
        good.to_string(),
        fixture.bundle(&other).to_string(),
        format!("{good:#}"),
        with_field(&good, "/verificationMaterial/tlogEntries", json!([entry, entry])).to_string(),
        with_field(&good, "/dsseEnvelope/payload", URL_SAFE.encode(&signed.payload).into()).to_string(),
        fixture.signed_bundle(&signed.payload).to_string(),
    ];
    let attestations = copies.map(|copy| fixture.verify_bytes(copy.as_bytes()).unwrap()).into();

    let policy = |quorum: u32| {
        let builder = |name: &str, key: &PublicKey| {
            format!("[[builder]]\nname = {name:?}\noperator = {name:?}\nkey = '''{}'''\n", key.to_pem())
        };
        let text = format!(
            "version = 1\n[[image]]\nrepository = \"{IMAGE_NAME}\"\nplatforms = [\"linux/amd64\"]\nquorum = {quorum}\n{}{}",
            builder("garnix", fixture.garnix.public()),
            builder("other", fixture.stranger.public()),
        );
        Policy::parse(&text, |_| Err("inline".to_owned())).unwrap()
    };
    let evidence = ImageEvidence { attestations, ..ImageEvidence::default() };
    let now = jiff::Timestamp::now();
    let verdict =
        |quorum| decide(&policy(quorum), &judged.candidate, &evidence, now, &ReleaseExpectations::default());
    assert!(matches!(verdict(1).outcome, VerdictOutcome::Met(_)), "{:?}", verdict(1));
    let two = verdict(2);
    assert!(matches!(two.outcome, VerdictOutcome::Short), "{two:?}");
    assert_eq!(two.platforms[0].have, 1);
}

/// A change of the build in a statement.
type Change<'a> = &'a dyn Fn(&mut BuildPredicate);

fn policy(lines: &str) -> Policy {
    let text = format!(
        "version = 1\n[[image]]\nrepository = \"{IMAGE_NAME}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n\
         [[builder]]\nname = \"github\"\noperator = \"GitHub\"\nissuer = \"{GITHUB}\"\n{lines}\n"
    );
    Policy::parse(&text, |_| Err("inline".to_owned())).unwrap()
}

/// The statement of the CI job about the image.
fn job_statement(judged: &JudgedImage) -> Statement {
    let mut statement = judged.statement();
    statement.build.builder = "github".to_owned();
    statement.build.source_uri = Some("git+https://github.com/acme/app".to_owned());
    statement.build.git_ref = Some(MAIN.to_owned());
    statement
}

#[test]
fn a_certificate_must_be_of_a_job_on_what_was_built() {
    let (fixture, judged) = (CertificateFixture::new(), JudgedImage::new());
    let trusts = NamedTrusts::from_default_trust(fixture.trust().sigstore);
    let cell = |lines: &str, change: &dyn Fn(&mut BuildPredicate), job: &Value| {
        let mut statement = job_statement(&judged);
        change(&mut statement.build);
        let (pair, certificate) = fixture.certified_key(&fixture.fulcio, job);
        let bundle =
            fixture.bundle(&pair, Some(&certificate), &statement.to_payload().unwrap(), Services::New);
        let verdict = judged.verdict(&policy(lines), &trusts, &[bundle]);
        let cell = verdict.platforms[0].cells[0].clone();
        let code = cell.reason.map_or("", Reason::code);
        (verdict.outcome.as_str(), format!("{} {code}", cell.status.as_str()), cell.detail)
    };
    let same = |_: &mut BuildPredicate| {};
    let source = format!("san = \"{SAN}\"");
    let workflow = format!("{source}\nclaims = \"workflow\"");
    let (outcome, status, detail) = cell(&source, &same, &job_claims());
    assert_eq!((outcome, status.as_str(), detail), ("met", "counted ", None));
    let changes: [(&str, Change); 5] = [
        ("another commit", &|build| build.commit = "b".repeat(40).parse().unwrap()),
        ("another source", &|build| build.source_uri = Some("git+https://github.com/acme/fork".to_owned())),
        ("no source", &|build| build.source_uri = None),
        ("another ref", &|build| build.git_ref = Some("refs/heads/next".to_owned())),
        ("no ref", &|build| build.git_ref = None),
    ];
    for (what, change) in changes {
        let (outcome, status, detail) = cell(&source, change, &job_claims());
        assert_eq!(
            (outcome, status.as_str()),
            ("short", "rejected certificate-source"),
            "{what}: {detail:?}"
        );
        // With `claims = "workflow"`, the certificate does not prove the commit, and the cell notes that.
        let (outcome, status, detail) = cell(&workflow, change, &job_claims());
        assert_eq!((outcome, status.as_str()), ("met", "counted "), "{what}: {detail:?}");
        assert_eq!(
            detail.as_deref(),
            Some("only the statement names the commit, not the certificate"),
            "{what}"
        );
    }

    // Certificates of other jobs belong to no builder.
    let fork = github_job("mallory/app", "build.yml", MAIN, &commit());
    assert_eq!(cell(&source, &same, &fork).1, "missing ");
    let branch = github_job("acme/app", "build.yml", "refs/heads/next", &commit());
    assert_eq!(cell(&source, &same, &branch).1, "missing ");
    let glob = "san = \"https://github.com/acme/app/.github/workflows/build.yml@refs/heads/*\"";
    let on_next = |build: &mut BuildPredicate| build.git_ref = Some("refs/heads/next".to_owned());
    assert_eq!(cell(glob, &on_next, &branch).0, "met");
    assert_eq!(cell(glob, &same, &fork).1, "missing ");

    // Validity periods and revocation work as for keys.
    let identity = |more: &str| format!("identities = [{{ issuer = \"{GITHUB}\", san = \"{SAN}\"{more} }}]");
    let told = |more: &str| {
        let bundle = fixture.signed_bundle(&job_statement(&judged).to_payload().unwrap(), Services::New);
        let text = format!(
            "version = 1\n[[image]]\nrepository = \"{IMAGE_NAME}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n\
             [[builder]]\nname = \"github\"\noperator = \"GitHub\"\n{}\n\
             [[builder]]\nname = \"spare\"\noperator = \"Spare\"\nkey = '''{}'''\n",
            identity(more),
            KeyPair::generate().public().to_pem()
        );
        let policy = Policy::parse(&text, |_| Err("inline".to_owned())).unwrap();
        let verdict = judged.verdict(&policy, &trusts, &[bundle]);
        verdict.platforms[0].cells[0].reason
    };
    assert_eq!(told(""), None);
    assert_eq!(told(", from = 2020-01-01T00:00:00Z"), None);
    assert_eq!(told(", until = 2020-01-01T00:00:00Z"), Some(Reason::KeyOutsideWindow));
    assert_eq!(told(", revoked = { from = 2020-01-01T00:00:00Z }"), Some(Reason::KeyRevoked));
    assert_eq!(told(", revoked = \"compromised\""), Some(Reason::KeyCompromised));
}

#[test]
fn a_statement_that_contradicts_its_certificate_is_no_dissent() {
    let (fixture, judged) = (CertificateFixture::new(), JudgedImage::new());
    let trusts = NamedTrusts::from_default_trust(fixture.trust().sigstore);
    let pair = KeyPair::generate();
    let spare = format!(
        "[[builder]]\nname = \"spare\"\noperator = \"Spare\"\nkey = '''{}'''",
        pair.public().to_pem()
    );
    let source = policy(&format!("san = \"{SAN}\"\n{spare}"));
    let workflow = policy(&format!("san = \"{SAN}\"\nclaims = \"workflow\"\n{spare}"));
    let mut vote = job_statement(&judged);
    vote.build.builder = "spare".to_owned();
    let vote = fixture.bundle(&pair, None, &vote.to_payload().unwrap(), Services::New);
    // The job on the main branch signs another result than the vote.
    let verdict = |policy: &Policy, change: &dyn Fn(&mut Statement)| {
        let mut output = job_statement(&judged);
        output.build.content.config_digest = Digest::of(b"another");
        change(&mut output);
        let output = fixture.signed_bundle(&output.to_payload().unwrap(), Services::New);
        let verdict = judged.verdict(policy, &trusts, &[vote.clone(), output]);
        let cell = &verdict.platforms[0].cells[0];
        let code = cell.reason.map_or("", Reason::code);
        format!("{}: {} {code}", verdict.outcome.as_str(), cell.status.as_str())
    };
    let next = Some("refs/heads/next".to_owned());
    let dissent = |statement: &mut Statement| {
        statement.claim = StatementClaim::Dissent { disputes: statement.subject };
        statement.subject = statement.build.content.config_digest;
    };
    for (what, dissents) in [("other content", false), ("a dissent", true)] {
        let change = |git_ref: Option<String>| {
            move |statement: &mut Statement| {
                if dissents {
                    dissent(statement);
                }
                statement.build.git_ref = git_ref.clone();
            }
        };
        let heard = verdict(&source, &change(Some(MAIN.to_owned())));
        assert!(heard.starts_with("dissent: dissent "), "{what}: {heard}");
        for git_ref in [next.clone(), None] {
            let told = verdict(&source, &change(git_ref.clone()));
            assert_eq!(told, "met: rejected certificate-source", "{what}: {git_ref:?}");
            // With `claims = "workflow"`, the certificate does not contradict the statement.
            assert_eq!(verdict(&workflow, &change(git_ref)), heard, "{what}");
        }
    }
}

/// A pattern in `san` can match the jobs of forks. Then only `sources` keeps them from blocking a release.
#[test]
fn a_dissent_needs_an_allowed_source_if_its_certificate_states_the_source() {
    let (fixture, judged) = (CertificateFixture::new(), JudgedImage::new());
    let trusts = NamedTrusts::from_default_trust(fixture.trust().sigstore);

    for (repository, claims, expected) in [
        ("acme/app", "source", Reason::SignedDissent),
        ("acme/fork", "source", Reason::SourceNotAllowed),
        ("acme/fork", "workflow", Reason::SignedDissent),
    ] {
        let text = format!(
            "version = 1\n[[image]]\nrepository = '{IMAGE_NAME}'\nplatforms = ['linux/amd64']\nquorum = 1\n\
             sources = ['https://github.com/acme/app']\n[[builder]]\nname = 'github'\noperator = 'GitHub'\n\
             issuer = '{GITHUB}'\nsan = '{}'\nclaims = '{claims}'",
            SAN.replace("acme/app", repository)
        );
        let policy = Policy::parse(&text, |_| Err("inline".to_owned())).unwrap();

        let mut dissent = job_statement(&judged);
        dissent.claim = StatementClaim::Dissent { disputes: dissent.subject };
        dissent.subject = dissent.build.content.config_digest;
        dissent.build.source_uri = Some(format!("git+https://github.com/{repository}"));
        let job = github_job(repository, "build.yml", MAIN, &commit());
        let (pair, certificate) = fixture.certified_key(&fixture.fulcio, &job);
        let bundle = fixture.bundle(&pair, Some(&certificate), &dissent.to_payload().unwrap(), Services::New);

        let verdict = judged.verdict(&policy, &trusts, &[bundle]);
        assert_eq!(verdict.platforms[0].cells[0].reason, Some(expected), "{repository}, {claims}");
    }
}

#[test]
fn weak_spots_of_certificates_are_reported() {
    let codes = |lines: &str| {
        let policy = policy(lines);
        let spots = find_weak_spots(&policy, &policy.image_rules()[0]);
        spots
            .into_iter()
            .map(|spot| spot.code)
            .filter(|code| !matches!(*code, "quorum-below-two" | "one-voice" | "no-sources" | "one-domain"))
            .collect::<Vec<_>>()
    };
    let exact = format!("san = \"{SAN}\"");
    let open = "san = \"https://github.com/acme/app/.github/workflows/build.yml@*\"";
    let owner = "require = { source_repository_owner_identifier = \"200200\" }";
    assert_eq!(codes(&exact), ["no-owner-id"]);
    // An email address has no repository whose owner could be renamed.
    assert!(!codes("san = \"joe@acme.test\"\nclaims = \"workflow\"").contains(&"no-owner-id"));
    assert_eq!(codes(&format!("{exact}\n{owner}")), [""; 0]);
    assert_eq!(codes(&format!("{open}\n{owner}")), ["any-ref"]);
    assert_eq!(
        codes(&format!("{exact}\n{owner}\ntrust = \"t\"\n[trust.t]\ntransparency = \"timestamp\"")),
        ["no-log"]
    );
}
