//! `rebuild IMAGE --source URL` follows the policy of the default branch, which can only narrow its work (invariant 57).

use std::os::unix::fs::symlink;
use std::process::Command;

use quorate_bed::{Fault, FaultAction, Registry, RegistryOptions, Witness};
use quorate_support::upstream::{UpstreamProject, list_build_statuses};
use quorate_support::{ProgramOutput, SOURCE, build_image, describe_cell};

use super::fake_nix::{IMAGE, new_project, publish_and_vote, publish_candidate};

const PACKAGE: [&str; 2] = ["--package", "app"];

fn follow_command(project: &UpstreamProject, more: &[&str]) -> Command {
    let mut command =
        project.rebuild_command(&[&[&project.env.repository(), "--source", SOURCE], more].concat());
    command.env_remove("QUORATE_POLICY").env_remove("QUORATE_BUILDER");
    command
}

fn follow(project: &UpstreamProject, more: &[&str]) -> ProgramOutput {
    ProgramOutput::from_command(&mut follow_command(project, &[&PACKAGE, more].concat()))
}

/// How the verifier counts the vote of `basement`.
fn describe_vote(project: &UpstreamProject, commit: &str) -> String {
    let verdict = project.env.quorate(&["verify", &project.candidate(commit), "-o", "json"]).json();
    describe_cell(&verdict, "linux/amd64", "basement")
}

#[test]
fn a_new_key_and_a_withdrawal_reach_the_builder() {
    let project = new_project();
    project.push_policy(&project.env.read_policy());
    let first = publish_and_vote(&project, "v1.0.0");
    follow(&project, &[]).exits(0).notes("using the policy `quorate.toml` of `main`, commit ");
    assert!(project.is_approved(&first));

    project.env.quorate(&["key", "generate", "next.key"]).exits(0);
    let second = publish_candidate(&project, "v1.1.0", "second");
    project.vote(&second, "refs/tags/v1.1.0", IMAGE, &["--key", "next.key"]);
    assert_eq!(list_build_statuses(&follow(&project, &[]).exits(0)), ["v1.0.0 already", "v1.1.0 waiting"]);

    project.env.write("github.key.pub", project.read("next.key.pub"));
    let withdrawal = project
        .env
        .quorate(&["policy", "withdraw", &project.candidate(&first), "--reason", "broken"])
        .exits(0);
    project.env.write_policy(project.env.read_policy() + &withdrawal.stdout);
    project.push_policy(&project.env.read_policy());
    assert_eq!(list_build_statuses(&follow(&project, &[]).exits(0)), ["v1.0.0 withdrawn", "v1.1.0 voted"]);
    assert!(project.is_approved(&second));
}

#[test]
fn the_owner_names_the_image_and_the_build_and_needs_a_policy() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let run = |options: &[&str]| {
        ProgramOutput::from_command(project.rebuild_command(options).env_remove("QUORATE_POLICY")).exits(2)
    };
    let image = project.env.repository();

    run(&[&image, "--package", "app"]).fails_with("`--source URL` or `--policy FILE` must be given");
    run(&["--source", SOURCE, "--package", "app"]).fails_with("does not choose the image");
    run(&[&image, "--source", SOURCE]).fails_with("does not choose the build");
    follow(&project, &["--record-dissent"]).exits(2).fails_with("must not make this builder block");
    follow(&project, &["--every", "1h"]).exits(2).fails_with("the source has no `quorate.toml` on `main`");

    // The policy of a git tag, or of another branch, does not count.
    project.git(&["switch", "--quiet", "--create", "other"]);
    project.push_policy(&project.env.read_policy());
    project.git(&["tag", "main"]);
    project.git(&["switch", "--quiet", "main"]);
    follow(&project, &[]).exits(2).fails_with("the source has no `quorate.toml`");
    assert_eq!(project.read("builds.log"), "");

    follow(&project, &["--policy", "quorate.toml", "--dry-run"]).exits(0);
    project.push_policy(&project.env.read_policy());
    follow(&project, &["--policy-digest", &format!("sha256:{}", "0".repeat(64))])
        .exits(2)
        .notes("not the pinned");
    ProgramOutput::from_command(&mut follow_command(&project, &["--sign-only", "builds"])).exits(0);
    follow(&project, &[]).exits(0);
    assert!(project.is_approved(&commit));
}

#[test]
fn the_names_of_a_fetched_policy_must_include_the_image() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let image = project.env.repository();
    let push_names = |names: &str| {
        project.push_policy(
            &project.env.read_policy().replace("quorum = 2", &format!("quorum = 2\nnames = [{names}]")),
        );
    };

    push_names(&format!("'{image}-original'"));
    follow(&project, &[]).exits(2).notes("because its `names` lack that repository");
    assert_eq!(project.read("builds.log"), "");

    for names in [String::new(), format!("'{image}'"), format!("'{image}', '{image}-former'")] {
        push_names(&names);
        follow(&project, &[]).exits(0);
        assert!(project.is_approved(&commit));
    }
}

#[test]
fn the_fetch_of_the_source_obeys_the_timeout() {
    let project = new_project();
    project.env.bed.registry.add_fault(Fault::new(FaultAction::Hang).path("/info/refs"));
    let source = format!("http://{}/acme/app.git", project.env.host());

    let run = project.rebuild(&["--source", &source, "--source-uri", SOURCE, "--timeout", "2s"]).exits(3);
    assert!(format!("{}{}", run.stdout, run.stderr).contains("`git` took longer than 2 s"), "{}", run.stdout);
}

#[test]
fn no_file_outside_the_commit_is_read() {
    let project = new_project();
    let policy = project.env.read_policy();
    let outside = project.env.path("github.key.pub");
    symlink(&outside, project.env.path("origin/link.pub")).unwrap();
    symlink("./github.key.pub", project.env.path("origin/inner.pub")).unwrap();
    let follow_with_key = |path: &str| {
        project.push_policy(&policy.replace("github.key.pub", path));
        follow(&project, &[])
    };

    for path in [outside.to_str().unwrap(), "../../../github.key.pub", "link.pub"] {
        follow_with_key(path).exits(2).fails_with("it is outside the commit");
    }
    // The builder's copy of the repository has this file.
    follow_with_key("HEAD").exits(2).fails_with("the commit has no such file");
    follow_with_key("inner.pub").exits(0);
}

#[test]
fn only_options_choose_how_the_builder_signs() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let policy = project.env.read_policy();
    project.env.write("origin/root.json", project.read("root.json"));
    let without_services = |trust: &str, more: &[&str]| {
        project.push_policy(&format!("{policy}\n[trust.default]\n{trust}\n"));
        let mut command = follow_command(&project, &[&PACKAGE, more].concat());
        command
            .env_remove("QUORATE_REKOR_URL")
            .env_remove("QUORATE_TSA_URL")
            .env_remove("QUORATE_TRUSTED_ROOT");
        // A request to a public service would fail, and not exit with 2.
        ProgramOutput::from_command(
            command.env("QUORATE_OFFLINE", "true").env("HTTPS_PROXY", "http://127.0.0.1:9"),
        )
    };

    for level in ["none", "timestamp", "rekor-v2"] {
        let trust = format!("transparency = \"{level}\"");
        without_services(&trust, &[]).exits(2).notes(&format!("add `--transparency {level}`"));
    }
    without_services("trusted_root = \"root.json\"", &[])
        .exits(2)
        .notes("another Sigstore than the public one");
    assert_eq!(project.read("builds.log"), "");

    // With the services of the owner, the vote has the log entry that the verifier needs.
    project.push_policy(&format!("{policy}\n[trust.default]\ntransparency = \"none\"\n"));
    follow(&project, &[]).exits(0);
    assert!(project.is_approved(&commit));
}

/// CI has voted for the right image in another archive, so a vote of `basement` would block the release.
fn publish_with_other_nar_hash(project: &UpstreamProject, tag: &str) -> String {
    let commit = publish_candidate(project, tag, tag);
    project.env.write("padded.tar", [build_image("amd64", tag).docker_archive(), vec![0; 1024]].concat());
    project.vote(&commit, &format!("refs/tags/{tag}"), "padded.tar", &[]);
    commit
}

/// For each field of a policy: a text of the honest policy, and its hostile replacement. An empty text appends.
fn list_hostile_edits(project: &UpstreamProject, foreign_host: &str) -> Vec<(&'static str, String)> {
    let (rule, own) = ("quorum = 2", "name = \"basement\"");
    let image = project.env.repository();
    let of_rule = [
        "agree = \"image\"".to_owned(),
        "refs = [\"refs/heads/*\", \"refs/tags/*\"]".to_owned(),
        format!("names = [\"{image}\", \"{foreign_host}/acme/app\"]"),
        "git_tags = \"v{version}-x\"".to_owned(),
        "tag = [{ name = \"*\", rule = \"forward\" }]".to_owned(),
        "since = { \"linux/riscv64\" = 1 }".to_owned(),
        "hear_all = true\ndistinct_by = \"issuer\"".to_owned(),
        "required_fields = [\"ref\"]\ntypes = [\"nix-seed/provenance\"]\nunbound = true".to_owned(),
        "max_age = \"1s\"\nverify_max_age = \"1s\"".to_owned(),
        "epoch = 2000-01-01T00:00:00Z\nmin_sequence = 1".to_owned(),
        format!("withdrawn = [{{ configs = [\"sha256:{}\"], reason = \"x\" }}]", "1".repeat(64)),
    ];
    let of_builder = [
        "ids = [\"other\"]\nslots = [\"other\"]",
        "systems = [\"x86_64-linux\"]\norganisation = \"x\"\njurisdiction = \"x\"\ninfrastructure = \"x\"",
        "revoked = \"compromised\"",
    ];
    let witness = Witness::start("witness.example").key();
    let log = project
        .env
        .quorate(&["anchor", "key", &format!("{foreign_host}/acme/app"), "log.key"])
        .exits(0)
        .stdout;
    let log = log.lines().next().unwrap();
    project.env.write(
        "origin/releases.tlog",
        format!("{log}\nwitness one {witness} http://{foreign_host}/\nquorum one\n"),
    );

    let appended = [
        "[[anchor]]\nlog = \"releases.tlog\"\nmax_age = \"7d\"".to_owned(),
        format!("[trust.default]\ntuf = \"http://{foreign_host}\"\ntuf_root = \"github.key.pub\""),
        "[trust.default]\ntransparency = \"none\"".to_owned(),
        "[trust.default]\nlogs = 2".to_owned(),
        format!("[trust.default]\nwitnesses = 1\nwitness_keys = [\"{witness}\"]"),
        format!(
            "[[builder]]\nname = \"added\"\noperator = \"Added\"\ntrust = \"other\"\nclaims = \"workflow\"\n\
             issuer = \"https://{foreign_host}\"\nsan = \"thief@example.org\"\n[trust.other]\nlogs = 2"
        ),
        format!(
            "[[waive]]\nstatement = \"sha256:{}\"\nreason = \"x\"\nuntil = 2099-01-01T00:00:00Z",
            "1".repeat(64)
        ),
        format!(
            "[[image]]\nrepository = \"{foreign_host}/acme/app\"\nplatforms = [\"linux/amd64\"]\nquorum = 1"
        ),
    ];

    let mut edits = vec![
        (rule, "quorum = 1".to_owned()),
        (rule, "environments = { staging = 1 }\nverify = \"staging\"".to_owned()),
        (own, "name = \"renamed\"".to_owned()),
        ("operator = \"Acme\"", "operator = \"Other\"".to_owned()),
        ("targets = [\"app\"]", "targets = [\"app\", \"debug\"]".to_owned()),
        ("targets = [\"app\"]", "targets = [\"debug\"]".to_owned()),
        ("sources = [", format!("sources = [\"git+https://{foreign_host}/acme/app\", ")),
        ("optional = [\"linux/arm64\"]", "single = true".to_owned()),
    ];
    edits.extend(of_rule.map(|lines| (rule, format!("{rule}\n{lines}"))));
    edits.extend(of_builder.map(|lines| (own, format!("{own}\n{lines}"))));
    edits.extend(appended.map(|tables| ("", tables)));
    edits
}

fn list_hostile_policies(project: &UpstreamProject, foreign_host: &str) -> Vec<String> {
    let honest = project.env.read_policy();
    let apply = |(old, new): (&str, String)| {
        assert!(honest.contains(old), "{old}");
        if old.is_empty() { format!("{honest}\n{new}\n") } else { honest.replace(old, &new) }
    };
    list_hostile_edits(project, foreign_host).into_iter().map(apply).collect()
}

/// Each release has its quorum without `basement`, whose vote must not end that.
#[test]
fn no_vote_under_a_hostile_policy_ends_an_approval() {
    let project = new_project();
    let foreign = Registry::start(RegistryOptions::default());
    let mut counted_votes = 0;

    for (minor, policy) in list_hostile_policies(&project, &foreign.host()).iter().enumerate() {
        project.push_policy(policy);
        let git_ref = format!("refs/tags/v1.{minor}.0");
        let commit = publish_and_vote(&project, &format!("v1.{minor}.0"));
        project.vote(&commit, &git_ref, IMAGE, &["--builder", "garnix", "--key", "garnix.key"]);

        follow(&project, &["--ref", &git_ref]);
        assert!(project.is_approved(&commit), "{policy}");
        counted_votes += usize::from(describe_vote(&project, &commit) == "counted");
    }

    assert!(counted_votes >= 10, "only {counted_votes} policies have led to a vote");
    assert!(foreign.requests().is_empty());
}

/// The attacker can push to the default branch, and has CI's key. `basement` must vote for none of these releases.
#[test]
fn no_field_of_a_hostile_policy_approves_or_blocks_a_release() {
    let project = new_project();
    let foreign = Registry::start(RegistryOptions::default());
    let honest = project.env.read_policy();
    project.push_policy(&honest);

    let other_archive = publish_with_other_nar_hash(&project, "v1.0.0");
    let other_target = publish_candidate(&project, "v2.0.0", "debug");
    project.vote(&other_target, "refs/tags/v2.0.0", IMAGE, &["--target", "debug"]);
    project.git(&["switch", "--quiet", "--create", "topic"]);
    let off_branch = publish_and_vote(&project, "v3.0.0");
    project.vote(&off_branch, "refs/heads/topic", IMAGE, &[]);
    project.git(&["switch", "--quiet", "main"]);
    let log_entries = project.env.bed.log.size();

    for policy in list_hostile_policies(&project, &foreign.host()) {
        project.push_policy(&policy);
        let run = follow(&project, &["--ref", "refs/*"]);
        assert!(run.stderr.contains("using the policy"), "{policy} is no valid policy: {}", run.stderr);
        assert_eq!(project.env.bed.log.size(), log_entries, "{policy}: {}", run.stdout);
    }

    assert!(foreign.requests().is_empty());
    for commit in [other_archive, other_target, off_branch] {
        assert_eq!(describe_vote(&project, &commit), "missing");
    }
}

#[test]
fn a_vote_states_the_source_of_the_owner() {
    const FORMER: &str = "git+https://github.com/thief/app";
    let project = new_project();
    project.env.edit_policy("sources = [", &format!("sources = [\"{FORMER}\", "));
    project.push_policy(&project.env.read_policy());
    let commit = publish_candidate(&project, "v1.0.0", "one");
    project.vote(&commit, "refs/tags/v1.0.0", IMAGE, &["--source-uri", FORMER]);

    follow(&project, &[]).exits(0).notes("they do not count together");
    assert!(!project.is_approved(&commit));
}

/// Votes for `v1.0.0` as a merge job does.
fn vote_with_digests(project: &UpstreamProject, commit: &str, builder: &str) {
    let vote = format!(
        "mkdir digests; quorate push {IMAGE} {} --digest-file digests/amd64
        quorate attest {} --digests digests --builder {builder} --key {builder}.key --commit {commit} --sequence 1763700000 \\
            --source-uri {SOURCE} --ref refs/tags/v1.0.0 --target app --no-infer --policy quorate.toml",
        project.env.repository(),
        project.candidate(commit)
    );
    ProgramOutput::from_command(&mut project.env.example_command(&vote)).exits(0);
}

/// The verifier does not trust `garnix`, which the attacker has added to the policy.
#[test]
fn a_vote_before_that_of_ci_does_not_change_the_nar_hash_of_a_flake() {
    let project = new_project();
    project.env.edit_policy("quorum = 2", "quorum = 2\nagree = \"image\"");
    project.push_policy(&project.env.read_policy());
    let commit = publish_candidate(&project, "v1.0.0", "honest");
    vote_with_digests(&project, &commit, "garnix");
    assert_eq!(list_build_statuses(&follow(&project, &[]).exits(0)), ["v1.0.0 voted"]);

    project.env.edit_policy("\nagree = \"image\"", "");
    project.env.quorate(&["key", "generate", "other.key"]).exits(0);
    project.env.edit_policy("garnix.key.pub", "other.key.pub");
    project.vote(&commit, "refs/tags/v1.0.0", IMAGE, &[]);
    assert!(project.is_approved(&commit));
}

#[test]
fn a_flake_joins_a_merge_job_and_a_command_signs_its_own_archive() {
    let project = new_project();
    project.env.edit_policy("quorum = 2", "quorum = 2\nagree = \"image\"");
    project.push_policy(&project.env.read_policy());

    let merged = publish_candidate(&project, "v1.0.0", "merged");
    vote_with_digests(&project, &merged, "github");
    let repacked = publish_with_other_nar_hash(&project, "v1.1.0");

    let run = follow(&project, &[]).exits(1).notes("`--policy FILE`");
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted", "v1.1.0 differs"]);
    project.install_script("bwrap", "exit 1");
    let mut half =
        project.rebuild_command_without_key(&["--build-only", "builds", "--state", "other", "--build"]);
    half.arg("cp x86_64-linux.tar \"$RESULT\"");
    project.without_key_files(|| ProgramOutput::from_command(&mut half)).exits(0);
    ProgramOutput::from_command(&mut follow_command(&project, &["--sign-only", "builds"])).exits(0);
    assert!(project.is_approved(&merged) && project.is_approved(&repacked));

    // The limit of invariant 57, for a verifier that compares narHashes.
    project.env.edit_policy("\nagree = \"image\"", "");
    assert!(!project.is_approved(&merged) && !project.is_approved(&repacked));
}
