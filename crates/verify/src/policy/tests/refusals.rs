//! Refusals that need no more than a policy and its votes. Each has a twin that is accepted.

use std::fmt::Write as _;

use quorate_types::oci::{Tag, media_type};
use quorate_types::reason::Reason;

use super::samples::{SampleImage, SampleLog, sample_policy, sample_policy_for_platforms, sample_time};
use super::vectors::{
    SamplePlatformImage, descriptor_json, index_bytes, platform_json, sample_commit, sample_key,
};
use crate::attestation::Attestation;
use crate::policy::rebuild::{RebuildAction, RefToRebuild, plan_rebuild_actions};
use crate::policy::{ImageUnderCheck, Policy, ReleaseExpectations, VerdictPurpose};

const IMAGE: &str =
    "version = 1\n[[image]]\nrepository = \"ghcr.io/acme/app\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n";
const LOG_ANCHOR: &str = "[[anchor]]\nlog = \"log\"\nmax_age = \"7d\"\n";

/// Parses [`IMAGE`] with further lines, and this many builders. `log` is the content of the file `log`.
fn parse_policy(lines: &str, builders: usize, log: &str) -> Result<Policy, String> {
    let mut text = format!("{IMAGE}{lines}\n");
    for n in 0..builders {
        let domains = format!("operator = \"{n}\"\njurisdiction = \"{n}\"\ninfrastructure = \"{n}\"");
        writeln!(text, "[[builder]]\nname = \"b{n}\"\nkey = \"{n}.pub\"\n{domains}").unwrap();
    }

    let read =
        |path: &str| Ok(if path == "log" { log.to_owned() } else { sample_key(path).to_pem() }.into_bytes());
    Policy::parse(&text, read).map_err(|error| error.to_string())
}

#[track_caller]
fn assert_refused(result: Result<Policy, String>, message: &str) {
    let error = result.err().unwrap_or_default();
    assert!(error.contains(message), "{error:?} lacks {message:?}");
}

#[test]
fn one_changed_value_makes_a_policy_invalid() {
    let log = SampleLog::new("owner").policy_file();
    let withdrawal =
        format!("withdrawn = [{{ reason = \"CVE\", configs = [\"sha256:{}\"] }}]", "0".repeat(64));

    for (valid, invalid, message) in [
        ("hear_all = true".to_owned(), "hear_most = true".to_owned(), "hear_most"),
        (LOG_ANCHOR.to_owned(), LOG_ANCHOR.repeat(2), "is listed twice"),
        (LOG_ANCHOR.to_owned(), format!("{LOG_ANCHOR}kind = 'contract'"), "log: not allowed with"),
        (LOG_ANCHOR.to_owned(), "[[anchor]]\nmax_age = '7d'".to_owned(), "`log` is missing"),
        ("git_tags = 'web-{version}'".to_owned(), "git_tags = 'web-*'".to_owned(), "`{version}` once"),
        (
            "tag = [{ name = '{major}', rule = 'newest' }]".to_owned(),
            "tag = [{ name = '{minor}', rule = 'newest' }]".to_owned(),
            "is not a valid name",
        ),
        (withdrawal, r#"withdrawn = [{ reason = "CVE", configs = [] }]"#.to_owned(), "`configs` is empty"),
        (
            r#"tag = [{ name = "next", rule = "newest", prereleases = true }]"#.to_owned(),
            r#"tag = [{ name = "next", rule = "forward", prereleases = true }]"#.to_owned(),
            "prereleases: only allowed",
        ),
        (
            "[trust.default]\nlogs = 8".to_owned(),
            "[trust.default]\nlogs = 9".to_owned(),
            "logs: a bundle has at most",
        ),
        (
            "[trust.default]\noperators = 8".to_owned(),
            "[trust.default]\noperators = 9".to_owned(),
            "operators: a bundle has at most",
        ),
        (
            "[trust.default]\nlog_operators = { a = \"A\" }\noperators = 1".to_owned(),
            "[trust.default]\nlog_operators = { a = \"A\" }".to_owned(),
            "has no effect without `operators`",
        ),
    ] {
        assert_eq!(parse_policy(&valid, 2, &log).err(), None, "{valid}");
        assert_refused(parse_policy(&invalid, 2, &log), message);
    }
}

#[test]
fn a_name_is_short_and_printable() {
    let builder =
        |operator: &str| format!("[[builder]]\nname = 'own'\noperator = '{operator}'\nkey = 'own.pub'");
    assert_eq!(parse_policy(&builder(&"a".repeat(100)), 2, "").err(), None);

    for operator in [&"a".repeat(101), "ac\u{202e}me"] {
        assert_refused(parse_policy(&builder(operator), 2, ""), "`operator` must have 1 to 100 printable");
    }
}

#[test]
fn a_key_of_two_builders_is_named_by_its_fingerprint() {
    let builder = |key: &str| format!("[[builder]]\nname = 'own'\noperator = 'own'\nkey = '{key}'");
    assert_eq!(parse_policy(&builder("own.pub"), 2, "").err(), None);

    let message = format!("the key {} also belongs to \"own\"", sample_key("0.pub").fingerprint());
    assert_refused(parse_policy(&builder("0.pub"), 2, ""), &message);
}

#[test]
fn a_trust_only_has_the_fields_that_fit_its_source_and_level() {
    for (valid, invalid, message) in [
        (
            "tuf = 'https://tuf.test'\ntuf_root = 'root'",
            "tuf = 'tuf.test'\ntuf_root = 'root'",
            "set only one of",
        ),
        ("operators = 1", "operators = 1\ntransparency = 'timestamp'", "operators: only allowed with"),
    ] {
        let parse = |lines: &str| parse_policy(&format!("[trust.default]\n{lines}"), 2, "");
        assert_eq!(parse(valid).err(), None, "{valid}");
        assert_refused(parse(invalid), message);
    }
}

#[test]
fn each_tag_rule_must_be_able_to_apply() {
    const COMES_FIRST: Option<&str> = Some("never applies");
    const NO_REF: Option<&str> = Some("`refs` of the image allows none");
    let after = |earlier: &str| format!("[[image.tag]]\nname = '{earlier}'\nrule = 'immutable'");

    for (earlier_lines, fields, message) in [
        (after("*-cuda"), "", None),
        (after("*"), "", COMES_FIRST),
        (after("v{version}"), "", None),
        (after("{version}"), "", COMES_FIRST),
        (String::new(), "targets = ['cuda']", None),
        ("targets = ['app', 'cuda']".to_owned(), "targets = ['cuda']", None),
        (
            "targets = ['app']".to_owned(),
            "targets = ['cuda']",
            Some("`targets` of the image does not list it"),
        ),
        ("refs = ['refs/tags/v*']".to_owned(), "versions = '^1'", None),
        ("refs = ['refs/tags/v*']".to_owned(), "refs = ['refs/tags/v1.*']", None),
        ("refs = ['refs/tags/v*']".to_owned(), "refs = ['refs/heads/*']", NO_REF),
    ] {
        let lines =
            format!("{earlier_lines}\n[[image.tag]]\nname = '{{version}}'\nrule = 'immutable'\n{fields}");
        match message {
            None => assert_eq!(parse_policy(&lines, 2, "").err(), None, "{lines}"),
            Some(message) => assert_refused(parse_policy(&lines, 2, ""), message),
        }
    }
}

#[test]
fn a_release_log_lists_only_images_of_the_policy_and_has_no_field_of_a_contract() {
    let log = SampleLog::new("owner").policy_file();
    let parse = |line: &str| parse_policy(&format!("{LOG_ANCHOR}{line}"), 2, &log);

    for pattern in ["ghcr.io/acme/app", "ghcr.io/acme/*"] {
        let policy = parse(&format!("images = ['{pattern}']")).unwrap();
        assert_eq!(policy.release_logs()[0].images.to_pattern_strings(), [pattern]);
    }
    assert_refused(parse("images = ['ghcr.io/acme/ap']"), "has no `[[image]]` for `ghcr.io/acme/ap`");
    assert_refused(parse("chain = 1"), "[[anchor]] \"log\": chain: only allowed with `kind = \"contract\"`");
}

/// A contract with this quorum, and an endpoint for each of the numbers.
#[cfg(feature = "anchor-evm")]
fn contract_anchor(quorum: usize, hosts: impl IntoIterator<Item = usize>) -> String {
    let rpc: Vec<_> = hosts.into_iter().map(|host| format!("https://rpc{host}.example")).collect();
    format!(
        "[[anchor]]\nkind = 'contract'\naddress = '0x{}'\nchain = 1\nquorum = {quorum}\nrpc = {rpc:?}\nmax_age = '1h'\n",
        "ab".repeat(20)
    )
}

#[cfg(feature = "anchor-evm")]
#[test]
fn a_contract_has_a_quorum_and_up_to_16_different_endpoints() {
    for (valid, invalid, message) in [
        (contract_anchor(1, [1]), contract_anchor(0, [1]), "a contract needs `quorum`"),
        (contract_anchor(1, [1, 2]), contract_anchor(1, [1, 1]), "each once"),
        (contract_anchor(1, 0..16), contract_anchor(1, 0..17), "at most 16 addresses"),
    ] {
        assert_eq!(parse_policy(&valid, 2, "").err(), None, "{valid}");
        assert_refused(parse_policy(&invalid, 2, ""), message);
    }
}

#[cfg(feature = "anchor-evm")]
#[test]
fn a_contract_applies_to_no_rule_that_only_compares_images() {
    const LOOSE_RULE: &str = "[[image]]\nrepository = 'ghcr.io/acme/web'\nplatforms = ['linux/amd64']\nquorum = 2\nagree = 'image'\n";
    let parse =
        |images: &str| parse_policy(&format!("{LOOSE_RULE}{}{images}", contract_anchor(1, [1])), 2, "");

    assert_eq!(parse("images = ['ghcr.io/acme/app']").err(), None);
    for images in ["", "images = ['ghcr.io/acme/web']", "images = ['ghcr.io/acme/*']"] {
        assert_refused(parse(images), "`ghcr.io/acme/web` has `agree = \"image\"`");
    }
}

#[test]
fn the_file_of_a_release_log_has_one_log_and_witnesses() {
    let log = SampleLog::new("owner").policy_file();
    assert_eq!(parse_policy(LOG_ANCHOR, 2, &log).err(), None);

    let (log_line, other_lines) = log.split_once('\n').unwrap();
    let misnamed = SampleLog::new("owner").key_with_name("Releases!");
    for (file, message) in [
        (other_lines.to_owned(), "the file has no log"),
        (format!("{log_line}\n{log}"), "is listed twice"),
        (format!("log {}\n{other_lines}", misnamed.to_verifier_key()), "must begin with its repository"),
        (format!("log {}\n{log}", SampleLog::new("stranger").key().to_verifier_key()), "has several logs"),
        (log.replace("quorum one", "quorum none"), "`quorum none` is not allowed"),
        (log.replace("http://", "ftp://"), "is not an `https://` URL"),
    ] {
        assert_refused(parse_policy(LOG_ANCHOR, 2, &file), message);
    }
}

#[test]
fn several_domains_limit_the_number_of_builders() {
    let several = r#"distinct_by = ["jurisdiction", "infrastructure"]"#;
    assert_eq!(parse_policy(several, 16, "").err(), None);
    assert_eq!(parse_policy(r#"distinct_by = ["jurisdiction"]"#, 17, "").err(), None);
    assert_refused(parse_policy(several, 17, ""), "up to 16 builders");
}

/// The parser refuses these rules under a trust without times. A program can still pass such votes to the decision.
#[test]
fn a_rule_about_time_needs_a_verified_time() {
    let key_limit = "[[builder]]\nname = \"limited\"\noperator = \"limited\"\nkeys = [{ key = \"limited.pub\", until = 2100-01-01T00:00:00Z }]";
    for (lines, needs_time) in [("epoch = 2020-01-01T00:00:00Z", true), (key_limit, true), ("", false)] {
        let policy = sample_policy(&format!("quorum = 1\n{lines}"), "");
        let signer = if lines == key_limit { "limited" } else { "github" };
        let judge = |times| {
            let mut image = SampleImage::new("app", &["1 main"]);
            let vote = image.evidence.attestations.remove(0);
            let mut statement = vote.statement().clone();
            statement.build.builder = signer.to_owned();
            let vote =
                Attestation::unsigned(statement, sample_key(signer).into(), times, vote.bundle_digest());
            image.evidence.attestations.push(vote);
            image.verdict(&policy, &ReleaseExpectations::default())
        };

        assert!(judge(vec![sample_time()]).approval().is_some(), "{lines}");
        let untimed = judge(Vec::new());
        let lacks_time =
            untimed.platforms[0].cells.iter().any(|cell| cell.reason == Some(Reason::NoVerifiedTime));
        assert_eq!((lacks_time, untimed.approval().is_none()), (needs_time, needs_time), "{lines}");
    }
}

#[test]
fn a_prerelease_only_gets_the_tags_that_ask_for_it() {
    let tags = r#"tag = [{ name = "latest", rule = "newest" }, { name = "next", rule = "newest", prereleases = true }]"#;
    let policy = sample_policy(&format!("quorum = 1\n{tags}"), "");
    let promotion = ReleaseExpectations {
        purpose: VerdictPurpose::Promote(Vec::new()),
        ..ReleaseExpectations::default()
    };

    for (git_tag, expected) in
        [("v1.8", &["latest", "next"][..]), ("v1.8-rc1", &["next"]), ("v1.8.0rc1", &["next"])]
    {
        let verdict = SampleImage::new("app", &[format!("1 {git_tag}")]).verdict(&policy, &promotion);
        let approval = verdict.approval().unwrap();
        let mut tags = approval.release_tags();
        tags.retain(|tag| approval.version_for(tag).is_some());
        assert_eq!(tags.iter().map(Tag::as_str).collect::<Vec<_>>(), expected, "{git_tag}");
    }
}

#[test]
fn a_vote_for_another_source_is_only_a_finding_if_the_policy_lists_no_sources() {
    const OWN: &str = "git+https://git.example/acme/app";
    const OTHER: &str = "git+https://git.example/acme/other";
    let plan = |sources: &str, stated: &str| {
        let mut image = SampleImage::new("app", &["1 main"]);
        let vote = image.evidence.attestations.remove(0);
        let mut statement = vote.statement().clone();
        statement.build.source_uri = Some(stated.to_owned());
        let vote = Attestation::unsigned(
            statement,
            sample_key("github").into(),
            vec![sample_time()],
            vote.bundle_digest(),
        );
        image.evidence.attestations.push(vote);

        let checkout = RefToRebuild {
            builder: "garnix",
            key: None,
            source: Some(OWN),
            git_ref: "refs/heads/main",
            commit: &sample_commit('1'),
            refs_of_commit: &["refs/heads/main"],
            sequence: 1,
            target: None,
            system: "x86_64-linux".parse().unwrap(),
        };
        let policy = sample_policy(&format!("quorum = 2\n{sources}"), "");
        plan_rebuild_actions(&policy, &image.candidate, &image.evidence, checkout, sample_time())
    };

    assert!(matches!(plan("", OWN)[..], [RebuildAction::Build(_)]));
    assert!(
        matches!(&plan("", OTHER)[..], [RebuildAction::Contradiction(detail)] if detail.contains("its source is"))
    );
    assert_eq!(plan(&format!("sources = [{OTHER:?}]"), OTHER), [RebuildAction::Wait]);
}

/// Invariant 8.
#[test]
fn a_manifest_or_configuration_with_the_right_digest_must_still_parse() {
    let valid = SamplePlatformImage::new("app", 1, "linux/amd64");
    let mut with_broken_config: serde_json::Value = serde_json::from_slice(&valid.manifest).unwrap();
    with_broken_config["config"] = descriptor_json(media_type::CONFIG, b"{");

    for (manifest, config, expected) in [
        (valid.manifest.clone(), &valid.config[..], None),
        (b"{".to_vec(), &valid.config, Some(Reason::ChildMalformed)),
        (with_broken_config.to_string().into_bytes(), b"{", Some(Reason::ChildMalformed)),
    ] {
        let mut entry = descriptor_json(media_type::MANIFEST, &manifest);
        entry["platform"] = platform_json("linux/amd64");
        let mut candidate = ImageUnderCheck::from_manifest_bytes(
            "ghcr.io/acme/app".parse().unwrap(),
            media_type::INDEX,
            index_bytes(&[entry]),
        );
        let child = candidate.manifest_descriptors()[0].clone();
        candidate.add_manifest(&child, Some(manifest));
        candidate.add_config(&child, Some(config));

        let image = SampleImage { candidate, ..SampleImage::new("app", &["1 main main"]) };
        let verdict = image.verdict(&sample_policy("quorum = 2", ""), &ReleaseExpectations::default());
        assert_eq!(verdict.refusals.first().map(|refusal| refusal.reason), expected);
    }
}

#[test]
fn an_image_without_an_index_is_only_advised_single_for_one_platform() {
    let manifest = SamplePlatformImage::new("app", 1, "linux/amd64").manifest;
    let candidate = ImageUnderCheck::from_manifest_bytes(
        "ghcr.io/acme/app".parse().unwrap(),
        media_type::MANIFEST,
        manifest,
    );
    let image = SampleImage { candidate, ..SampleImage::new("app", &["1 main main"]) };

    for (platforms, detail) in
        [(&["linux/amd64"][..], "`single = true`"), (&["linux/amd64", "linux/arm64"], "requires several")]
    {
        let policy = sample_policy_for_platforms(platforms, "quorum = 2", "");
        let refusal = image.verdict(&policy, &ReleaseExpectations::default()).refusals.remove(0);
        assert!(refusal.reason == Reason::NotAnIndex && refusal.detail.contains(detail), "{refusal:?}");
    }
}
