//! `rebuild` after votes that are corrected, revoked or expired.

use jiff::Timestamp;
use quorate_support::ProgramOutput;
use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::waiting::poll_until;

use super::fake_nix::{IMAGE, new_project, publish_and_vote, publish_candidate};

const V1: &str = "refs/tags/v1.0.0";
const FORK: &[&str] = &["--source-uri", "git+https://git.example/fork"];

/// Revokes the key of a builder, and adds `new-NAME.key`.
fn replace_key(project: &UpstreamProject, name: &str) {
    project.env.quorate(&["key", "generate", &format!("new-{name}.key")]).exits(0);
    let old = format!("key = \"{name}.key.pub\"");
    let keys = format!("keys = [{{ {old}, revoked = 'compromised' }}, {{ key = 'new-{name}.key.pub' }}]");
    project.env.edit_policy(&old, &keys);
}

#[test]
fn a_corrected_vote_is_no_failure() {
    let project = new_project();
    let commit = publish_candidate(&project, "v1.0.0", "one");
    project.vote(&commit, V1, IMAGE, FORK);
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(1)), ["v1.0.0 contradiction"]);

    project.vote(&commit, V1, IMAGE, &[]);
    let run = project.rebuild(&["--ref", "main,v*"]).exits(0);
    assert_eq!(list_build_statuses(&run), ["main waiting", "v1.0.0 voted"]);
}

#[test]
fn revoked_votes_and_keys_are_named_without_a_failure() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.rebuild(&[]).exits(0);
    project.vote(&commit, V1, IMAGE, FORK);
    replace_key(&project, "github");
    replace_key(&project, "basement");

    project.rebuild(&["-o", "text"]).exits(0).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
· v1.0.0  linux/amd64  waiting for the first vote; the vote of github is
    rejected (key-compromised), and 1 more: The policy marks the builder's key
    or certificate identity as compromised.
0 new votes, 0 earlier, 1 open
--- stderr
warning: the policy has revoked this builder's key (key-compromised): use a new `--key`
--- exit code 0

"#]]);

    project.vote(&commit, V1, IMAGE, &["--key", "new-github.key"]);
    project.rebuild(&[]).exits(2).fails_with("key-compromised");
    let run =
        ProgramOutput::from_command(&mut project.rebuild_command_without_key(&["--key", "new-basement.key"]));
    assert!(!run.stderr.contains("revoked"), "{}", run.stderr);
    assert_eq!(list_build_statuses(&run.exits(0)), ["v1.0.0 voted"]);
}

#[test]
fn a_new_key_builds_and_votes_once_so_that_the_old_key_can_be_revoked() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.rebuild(&[]).exits(0);
    project.env.quorate(&["key", "generate", "new.key"]).exits(0);
    project.env.edit_policy(
        "key = \"basement.key.pub\"",
        "keys = [{ key = 'basement.key.pub' }, { key = 'new.key.pub' }]",
    );
    let with_new_key = |more: &[&str]| {
        let options = [&["--key", "new.key"], more].concat();
        first_build_detail(&ProgramOutput::from_command(&mut project.rebuild_command_without_key(&options)))
    };
    assert_eq!(first_build_detail(&project.rebuild(&[]).exits(0)), "voted before");
    assert_eq!(with_new_key(&["--sign-only", "builds"]), "voted before");
    assert_eq!(with_new_key(&["--sign-only", "builds", "--work", "work.json"]), "waiting for `--build-only`");

    project.env.write("hook", "cp ~/other.tar \"$RESULT\"");
    project.env.bed.registry.clear_requests();
    assert!(with_new_key(&["--record-dissent"]).ends_with("this builder has voted for the image before"));
    assert!(project.list_stored_manifests().is_empty());

    project.env.write("hook", "");
    for expected in ["identical, voted", "voted before"] {
        assert_eq!(with_new_key(&["--retry"]), expected);
    }
    project.env.edit_policy("'basement.key.pub'", "'basement.key.pub', revoked = 'compromised'");
    assert!(project.is_approved(&commit));
    assert_eq!(first_build_detail(&project.rebuild(&[]).exits(0)), "voted before");
}

#[test]
fn an_expired_vote_is_renewed_once_with_a_new_build() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.rebuild(&[]).exits(0);

    let epoch = Timestamp::from_second(Timestamp::now().as_second() + 1).unwrap();
    poll_until("the epoch", || Timestamp::now() > epoch);
    project.env.edit_policy("targets", &format!("epoch = {epoch}\ntargets"));
    assert_eq!(
        first_build_detail(&project.rebuild(&[]).exits(0)),
        "voted before; the vote has expired (before-epoch), and is renewed if another builder votes again"
    );

    project.vote(&commit, V1, IMAGE, &["--again"]);
    assert!(!project.is_approved(&commit));
    for expected in ["identical, voted", "voted before"] {
        assert_eq!(first_build_detail(&project.rebuild(&[]).exits(0)), expected);
    }
    assert!(project.is_approved(&commit));
    assert_eq!(project.read("builds.log").lines().count(), 2);
}

#[test]
fn a_renewal_that_differs_is_notified_and_gets_no_dissent() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.rebuild(&[]).exits(0);

    let epoch = Timestamp::from_second(Timestamp::now().as_second() + 1).unwrap();
    poll_until("the epoch", || Timestamp::now() > epoch);
    let rule = format!("epoch = {epoch}\ntargets");
    project.env.edit_policy("targets", &rule);
    project.vote(&commit, V1, IMAGE, &["--again"]);

    project.env.write("hook", "cp ~/other.tar \"$RESULT\"");
    project.install_script("notify", "echo >>notifications");
    project.env.bed.registry.clear_requests();
    for _ in 0..2 {
        let run = project.rebuild(&["--record-dissent", "--notify-program", "bin/notify"]).exits(1);
        assert_eq!(
            first_build_detail(&run),
            "differs in layer 1 of 1: message; no dissent is signed, because this builder has voted for the image before"
        );
    }
    assert!(project.list_stored_manifests().is_empty());
    assert_eq!(project.read("notifications"), "\n");

    project.env.edit_policy(&rule, "targets");
    assert!(project.is_approved(&commit));
}

#[test]
fn a_run_needs_a_builder_and_a_form_of_the_policy_that_it_can_use() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.rebuild(&["--builder", "newcomer"]).exits(2).fails_with("rebuild --check");
    project.rebuild(&["--policy-ref", "origin/main"]).exits(2).notes("use `--policy FILE`");
}

/// Requires this witness for the votes of the second builder.
fn require_witness(project: &UpstreamProject, policy: &str, key: &str) {
    let trust = format!("trust = 'witnessed'\n[trust.witnessed]\nwitnesses = 1\nwitness_keys = ['{key}']\n");
    project.env.write_policy(format!("{policy}{trust}"));
}

#[test]
fn a_vote_without_its_witness_is_reported_and_only_replaced_on_request() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let policy = project.env.read_policy();
    require_witness(&project, &policy, &quorate_bed::RekorV2::start().add_witness("witness.example"));

    let first = project.rebuild(&[]).exits(3).notes("`--retry`");
    assert_eq!(list_build_statuses(&first), ["v1.0.0 rejected"]);
    let detail = first_build_detail(&first);
    assert!(detail.starts_with("this builder's vote does not count (log-unwitnessed): "), "{detail}");

    project.env.bed.registry.clear_requests();
    assert_eq!(first_build_detail(&project.rebuild(&["--state", "new"]).exits(3)), detail);
    assert_eq!(project.read("builds.log").lines().count(), 1);

    project.env.write("hook", "cp ~/other.tar \"$RESULT\"");
    assert_eq!(
        first_build_detail(&project.rebuild(&["--retry", "--record-dissent"]).exits(1)),
        "differs in layer 1 of 1: message; no dissent is signed, because this builder has voted for the image before"
    );
    assert!(project.list_stored_manifests().is_empty());

    project.env.write("hook", "");
    require_witness(&project, &policy, &project.env.bed.log.add_witness("witness.example"));
    for expected in ["identical, voted", "voted before"] {
        assert_eq!(first_build_detail(&project.rebuild(&["--retry"]).exits(0)), expected);
    }
    assert!(project.is_approved(&commit));
}

#[test]
fn a_vote_that_a_rule_rejects_gets_a_warning() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.env.edit_policy("targets", "min_sequence = 1763700001\ntargets");

    let run = project.rebuild(&[]).exits(0).notes("warning: the policy will not count this vote");
    assert_eq!(first_build_detail(&run), "identical, voted; the vote does not count (sequence-too-low)");
}
