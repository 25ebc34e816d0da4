//! The rules around a verdict: votes that could not be read, release logs, and a higher quorum of the caller.

use std::num::NonZeroU32;

use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::Repository;

use super::samples::{SampleImage, SampleLog, sample_policy, sample_time};
use crate::checked_release::ReleaseLogCheck;
use crate::monitor::repositories::{find_judged_repository, list_policy_repositories};
use crate::policy::model::{ContractRule, RepositoryScope};
use crate::policy::requested_quorum::{RequestedQuorum, advise_on_lower_environment};
use crate::policy::{Policy, ReleaseExpectations, Verdict, VerdictPurpose};
use crate::release_log::ReleaseLogEntry;
use crate::unread_votes::{
    UnreadVotes, can_decide_locally, is_pending, is_valid_without_unread_votes, lacks_votes,
};

const APPROVED: &str = "a v1.0.0 v1.0.0";
const SHORT: &str = "a v1.0.0";
const DISPUTED: &str = "a v1.0.0 v1.0.0 !v1.0.0";

fn judge(policy: &Policy, commit: &str) -> Verdict {
    SampleImage::new("app", &[commit]).verdict(policy, &ReleaseExpectations::default())
}

fn parse_repository(name: &str) -> Repository {
    format!("ghcr.io/acme/{name}").parse().unwrap()
}

#[test]
fn an_approval_only_stands_without_a_repository_at_the_origin_or_during_an_outage() {
    let policy = sample_policy("quorum = 2", "");
    for (all, local, repository, is_outage, stands) in [
        (APPROVED, APPROVED, "app", false, true),
        (APPROVED, APPROVED, "mirror", true, true),
        (APPROVED, APPROVED, "mirror", false, false),
        (APPROVED, SHORT, "app", true, false),
        (SHORT, SHORT, "app", true, false),
        (DISPUTED, SHORT, "mirror", false, true),
    ] {
        let failure = if is_outage { Error::outage("503") } else { Error::undecided("401") };
        let unread = UnreadVotes { repository: parse_repository("other"), failure, is_out_of_time: false };
        let [verdict, local_verdict] = [all, local].map(|commit| judge(&policy, commit));
        assert_eq!(
            is_valid_without_unread_votes(&verdict, &local_verdict, &parse_repository(repository), &unread),
            stands,
            "{all}, {local} in {repository}, outage: {is_outage}"
        );
    }
}

#[test]
fn only_a_refusal_stands_if_the_time_of_the_run_ends_first() {
    let policy = sample_policy("quorum = 2", "");
    let unread = || UnreadVotes {
        repository: parse_repository("other"),
        failure: Error::outage("timeout"),
        is_out_of_time: true,
    };

    for repository in ["app", "mirror"].map(parse_repository) {
        for (commit, stands) in [(APPROVED, false), (SHORT, false), (DISPUTED, true)] {
            let verdict = judge(&policy, commit);
            let is_valid = is_valid_without_unread_votes(&verdict, &verdict, &repository, &unread());
            assert_eq!(is_valid, stands, "{commit} in {repository}");
        }
    }
    for error in [unread().into_error(), unread().into_mirror_error(&parse_repository("mirror"))] {
        assert!(error.hint_text().unwrap().contains("a longer `--timeout`"), "{error}");
    }
}

#[test]
fn unread_votes_can_only_change_a_refusal_that_lacks_votes() {
    let policy = sample_policy("quorum = 2", "");
    let as_other_version =
        ReleaseExpectations { tag: "2.0.0".parse().ok(), ..ReleaseExpectations::default() };
    for (verdict, is_lacking) in [
        (judge(&policy, APPROVED), false),
        (judge(&policy, DISPUTED), false),
        (judge(&policy, SHORT), true),
        (SampleImage::new("app", &[APPROVED]).verdict(&policy, &as_other_version), true),
    ] {
        assert_eq!(
            (lacks_votes(&verdict), can_decide_locally(&verdict)),
            (is_lacking, !is_lacking),
            "{verdict:?}"
        );
    }
}

#[test]
fn only_a_version_that_waits_for_other_builders_is_pending() {
    let policy = sample_policy("quorum = 2", "");
    for (commit, expected) in [(SHORT, true), (APPROVED, false), (DISPUTED, false), ("a main", false)] {
        assert_eq!(is_pending(&judge(&policy, commit)), expected, "{commit}");
    }

    let mut without_own_vote = judge(&policy, SHORT);
    without_own_vote.platforms[0].have = 0;
    assert!(!is_pending(&without_own_vote));
}

#[test]
fn unread_votes_are_undecided_and_only_a_lasting_failure_advises_a_change() {
    for (failure, is_lasting) in [(Error::outage("503"), false), (Error::undecided("401"), true)] {
        let unread = || UnreadVotes {
            repository: parse_repository("app"),
            failure: failure.clone(),
            is_out_of_time: false,
        };
        let errors = [
            (unread().into_error(), "remove it from `names`"),
            (unread().into_mirror_error(&parse_repository("mirror")), "add a login"),
        ];
        for (error, advice) in errors {
            assert_eq!(error.kind(), ErrorKind::Undecided);
            assert_eq!(error.hint_text().unwrap().contains(advice), is_lasting, "{error}");
        }
    }
}

#[test]
fn a_checked_release_needs_an_approval_of_this_policy_and_a_result_for_its_log() {
    const LOG: &str = "ghcr.io/acme/app";
    let policy_with = |lines: &str| {
        let anchor = format!("quorum = 2\n[[anchor]]\nlog = 'log'\nmax_age = '7d'\n{lines}");
        sample_policy(&anchor, &SampleLog::new("owner").policy_file())
    };
    let (strict, lenient) = (policy_with(""), policy_with("unreachable = 'pass'"));

    for (why, judged_by, policy, commit, entry, unreachable, is_checked) in [
        ("an entry", &strict, &strict, APPROVED, Some(LOG), None, true),
        ("no approval", &strict, &strict, SHORT, Some(LOG), None, false),
        ("another policy", &lenient, &strict, APPROVED, Some(LOG), None, false),
        ("an entry of another log", &strict, &strict, APPROVED, Some("other"), None, false),
        ("an outage", &strict, &strict, APPROVED, None, Some(LOG), false),
        ("an accepted outage", &lenient, &lenient, APPROVED, None, Some(LOG), true),
        ("the outage of another log", &lenient, &lenient, APPROVED, None, Some("other"), false),
    ] {
        let mut check = ReleaseLogCheck::new(judge(judged_by, commit));
        let to_entry = |log: &str| ReleaseLogEntry {
            log: log.to_owned(),
            index: 0,
            size: 1,
            witnessed_at: sample_time(),
        };
        check.entries.extend(entry.map(to_entry));
        check.unreachable_logs.extend(unreachable.map(str::to_owned));

        let checked =
            check.to_checked_release(policy).map(|release| (release.repository().clone(), release.digest()));
        assert_eq!(checked, is_checked.then(|| (parse_repository("app"), check.verdict.digest)), "{why}");
    }
}

#[cfg(feature = "anchor-evm")]
#[test]
fn a_checked_release_needs_a_result_for_its_contract() {
    let address = format!("0x{}", "ab".repeat(20));
    for (action, is_counted, is_unreachable, is_checked) in [
        ("refuse", true, false, true),
        ("refuse", false, true, false),
        ("pass", false, true, true),
        ("pass", false, false, false),
    ] {
        let contract = format!(
            "quorum = 2\n[[anchor]]\nkind = 'contract'\naddress = '{address}'\nchain = 1\nquorum = 2\n\
             rpc = ['https://rpc.example']\nmax_age = '1h'\nunreachable = '{action}'"
        );
        let policy = sample_policy(&contract, "");
        assert!(policy.requires_log_or_contract(&parse_repository("app")));

        let mut check = ReleaseLogCheck::new(judge(&policy, APPROVED));
        check.counted_contracts.extend(is_counted.then(|| address.clone()));
        check.unreachable_logs.extend(is_unreachable.then(|| address.clone()));
        assert_eq!(
            check.to_checked_release(&policy).is_some(),
            is_checked,
            "{action}, {is_counted}, {is_unreachable}"
        );
    }
}

#[test]
fn a_caller_can_raise_the_quorum_but_not_lower_it() {
    let policy =
        sample_policy("environments = { staging = 1, test = 2, production = 3 }\nverify = 'test'", "");
    for (repository, operators, environment, expected) in [
        ("app", 0, None, Ok(None)),
        ("app", 3, None, Ok(Some(3))),
        ("app", 0, Some("test"), Ok(Some(2))),
        ("app", 3, Some("test"), Ok(Some(3))),
        ("app", 1, Some("production"), Ok(Some(3))),
        ("app", 0, Some("staging"), Err(ErrorKind::Request)),
        ("app", 0, Some("unknown"), Err(ErrorKind::Request)),
        ("without-rule", 0, Some("unknown"), Ok(None)),
    ] {
        let requested = RequestedQuorum { operators: NonZeroU32::new(operators), environment };
        let resolved = requested.resolve(&policy, &parse_repository(repository), &VerdictPurpose::Verify);
        let quorum = resolved.map(|required| required.map(|required| required.quorum.get()));
        assert_eq!(quorum.map_err(|error| error.kind()), expected, "{requested:?}");
    }
}

#[test]
fn only_a_tag_with_a_lower_quorum_than_the_checks_needs_its_own_policy() {
    const RULES: &str = "environments = { staging = 1, production = 2 }\n\
        tag = [{ name = 'staging', rule = 'forward', environment = 'staging' }, { name = 'latest', rule = 'newest' }]";

    for (line, tag, has_advice) in [
        ("", "staging", true),
        ("", "latest", false),
        ("verify = 'staging'", "staging", false),
        ("verify = 'staging'", "latest", false),
    ] {
        let policy = sample_policy(&format!("{line}\n{RULES}"), "");
        let advice = advise_on_lower_environment(&policy, &parse_repository("app"), &tag.parse().unwrap());
        let names_line = advice.map(|advice| advice.contains("`verify = \"staging\"`"));
        assert_eq!(names_line, has_advice.then_some(true), "{line}, {tag}");
    }
}

#[test]
fn monitor_searches_the_names_in_the_same_registry_with_the_rule_of_their_copy() {
    let lines = "quorum = 2\nnames = ['ghcr.io/acme/build', 'ghcr.io/acme/own', 'quay.io/acme/app']\n\
                 [[image]]\nrepository = 'ghcr.io/acme/own'\nplatforms = ['linux/amd64']\nquorum = 2";
    let policy = sample_policy(lines, "");
    assert_eq!(list_policy_repositories(&policy), ["app", "build", "own"].map(parse_repository).into());

    for (searched, judged) in [("app", "app"), ("build", "app"), ("own", "own"), ("other", "other")] {
        assert_eq!(find_judged_repository(&policy, &parse_repository(searched)), parse_repository(judged));
    }
}

#[test]
fn the_debug_text_of_a_contract_has_no_api_key() {
    let contract = ContractRule {
        address: [7; 20],
        chain: 1,
        quorum: 2,
        rpc: vec!["https://user:secret@rpc.example/secret?key=secret".parse().unwrap()],
        agree: 1,
        max_age: jiff::SignedDuration::from_hours(1),
        may_be_missed: false,
        images: RepositoryScope(Vec::new()),
    };
    let text = format!("{contract:?}");
    assert!(text.contains("rpc.example") && !text.contains("secret"), "{text}");
}
