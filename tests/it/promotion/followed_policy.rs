//! `promote` decides with the policy that its remote has after each wait (invariant 9).

use std::process::Child;

use quorate_bed::{Bed, CannedResponse, Fault, FaultAction, Gate, RegistryOptions};
use quorate_support::waiting::{wait_for_message, wait_until};
use quorate_support::{ProgramOutput, Release, commit_at};
use serde_json::Value;

use super::remote_project::RemoteProject;
use super::steps::{list_writes, tag_result};

const GIT_TAG: &str = "refs/tags/v1.0.0";

/// A job that waits for the second vote of 1.0.0.
struct WaitingJob {
    project: RemoteProject,
    release: Release,
    process: Child,
}

impl WaitingJob {
    fn start(options: &str) -> Self {
        Self::start_in(RemoteProject::start(), options)
    }

    fn start_in(project: RemoteProject, options: &str) -> Self {
        let release = project.env.candidate_with_one_vote(GIT_TAG, "10");
        let process = project
            .start_promotion(&format!("{} --wait 90s {options}", release.reference), "waiting: 1 vote");
        Self { project, release, process }
    }

    fn vote(&self, builder: &str) {
        self.project.env.vote(&self.release, builder, GIT_TAG, "10");
    }

    /// Pushes the policy, and then casts the vote that the former policy lacks.
    fn push_policy_and_vote(&self) {
        self.project.push_policy();
        self.vote("garnix");
    }

    #[track_caller]
    fn ends_without_tags(self, code: i32) -> ProgramOutput {
        let output = ProgramOutput::wait_for(self.process).exits(code);
        assert_eq!(["1.0.0", "latest"].map(|tag| self.project.env.tag_digest(tag)), [None, None]);
        output
    }

    #[track_caller]
    fn ends_with_release(self) -> ProgramOutput {
        let output = ProgramOutput::wait_for(self.process).exits(0);
        assert_eq!(self.project.env.tag_digest("latest"), Some(self.release.digest));
        output
    }
}

#[test]
fn a_withdrawal_during_the_wait_stops_each_write() {
    for options in ["", "--dry-run", "--record --key ../gate.key", "--to APP-copy"] {
        let project = RemoteProject::start();
        let env = &project.env;
        env.quorate(&["key", "generate", "gate.key"]).exits(0);
        let app = env.repository();
        env.add_rules(&format!(
            "[[image]]\nrepository = '{app}-copy'\nnames = ['{app}']\nplatforms = ['linux/amd64']\nquorum = 2"
        ));
        project.push_policy();

        let job = WaitingJob::start_in(project, options);
        job.project.env.withdraw(&job.release);
        job.project.env.bed.registry.clear_requests();
        job.push_policy_and_vote();

        let WaitingJob { project, release, process } = job;
        ProgramOutput::wait_for(process).exits(1).notes("withdrawn");
        let is_vote = |write: &String| !write.contains("-copy") && !write.contains(&release.digest[7..]);
        assert!(list_writes(&project.env).iter().all(is_vote), "{options}");
        assert_eq!(project.env.tag_digest("latest"), None);
        assert_eq!(project.env.bed.log.size(), 2, "{options}");
    }
}

#[test]
fn a_vote_that_is_revoked_during_the_wait_must_be_replaced() {
    let mut job = WaitingJob::start("");
    job.project.env.add_builder_fields("github", "revoked = \"compromised\"");
    job.push_policy_and_vote();

    wait_for_message(&mut job.process, "using the policy");
    assert_eq!(job.project.env.tag_digest("latest"), None);
    job.vote("basement");
    let report = job.ends_with_release().json();
    assert!(report["platforms"][0]["cells"][0]["reason"] == "key-compromised", "{report}");
}

#[test]
fn a_raised_quorum_with_a_new_builder_applies() {
    let project = RemoteProject::start();
    let whole = project.env.read_policy();
    project.env.write_policy(whole.split_once("[[builder]]\nname = \"basement\"").unwrap().0);
    project.push_policy();

    let mut job = WaitingJob::start_in(project, "--fetch-policy");
    job.project.env.write_policy(whole.replace("quorum = 2", "quorum = 3"));
    job.push_policy_and_vote();

    wait_for_message(&mut job.process, "basement");
    assert_eq!(job.project.env.tag_digest("latest"), None);
    job.vote("basement");
    job.ends_with_release();
}

#[test]
fn the_checks_of_the_options_are_repeated_with_a_new_policy() {
    let job = WaitingJob::start(
        "--fetch-policy --policy-digest $(cd ../forge; quorate policy check | sed -n '1s/policy //p')",
    );
    job.project.env.append_to_policy("# another digest\n");
    job.push_policy_and_vote();
    job.ends_without_tags(2).notes("not the pinned");

    let project = RemoteProject::start();
    project.env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let job = WaitingJob::start_in(project, "--fetch-policy --record --key ../gate.key");
    job.project.env.edit_policy("basement.key.pub", "gate.key.pub");
    job.push_policy_and_vote();
    job.ends_without_tags(2).notes("basement");

    let job = WaitingJob::start("--fetch-policy --quorum 2");
    job.project.env.edit_policy("quorum = 2", "quorum = 3");
    job.push_policy_and_vote();
    job.ends_without_tags(2).notes("`--quorum 2`");
}

#[test]
fn the_trusted_root_follows_the_policy() {
    let mut job = WaitingJob::start("");
    let env = &job.project.env;
    env.write("forge/root.json", Bed::start(RegistryOptions::default()).trusted_root().to_string());
    job.project.run_in("forge", "git commit -am 'other root'").exits(0);
    job.vote("garnix");

    wait_for_message(&mut job.process, "waiting: 2 votes");
    job.process.kill().unwrap();
    job.process.wait().unwrap();
    assert_eq!(job.project.env.tag_digest("latest"), None);
}

#[test]
fn no_tag_moves_while_the_branch_cannot_be_read() {
    let mut job = WaitingJob::start("");
    job.project.run_in(".", "mv forge away").exits(0);
    job.vote("garnix");

    wait_for_message(
        &mut job.process,
        "waiting: cannot fetch the policy from the default branch of `origin`: `git` failed",
    );
    assert_eq!(job.project.env.tag_digest("latest"), None);
    job.project.run_in(".", "mv away forge").exits(0);
    job.ends_with_release();
}

#[test]
fn a_login_that_ends_during_the_wait_moves_no_tag() {
    let project = RemoteProject::start();
    let ssh = r#"printf '#!/bin/sh\ntest -e %s/key || { echo "Permission denied" >&2; exit 255; }\nexec sh -c "$2"\n' $HOME >../ssh
        chmod +x ../ssh; touch ../key
        git config core.sshCommand $HOME/ssh; git config ssh.variant simple; git remote set-url origin forge.example:$HOME/forge"#;
    project.run(ssh).exits(0);

    let job = WaitingJob::start_in(project, "--fetch-policy");
    job.project.run("rm ../key").exits(0);
    job.vote("garnix");
    job.ends_without_tags(3).notes("it may have expired");
}

#[test]
fn a_wait_for_the_tag_or_through_an_outage_is_followed_by_the_same_check() {
    for (tag, message) in [("late", "waiting: there is no image"), ("early", "registry-server-error")] {
        let project = RemoteProject::start();
        let env = &project.env;
        let release = env.approved_version("1.0.0", "10");
        env.withdraw(&release);
        env.move_tag_by_hand("early", &release.digest);
        env.bed.registry.add_fault(Fault::status(502).path("/referrers/"));

        let process = project.start_promotion(&format!("APP:{tag} --fetch-policy --wait 90s"), message);
        project.push_policy();
        env.bed.registry.clear_faults();
        env.move_tag_by_hand(tag, &release.digest);

        ProgramOutput::wait_for(process).exits(1).notes("withdrawn");
        assert_eq!(env.tag_digest("latest"), None);
    }
}

/// The client repeats this request itself, so no pause of `--wait` follows it.
#[test]
fn a_short_outage_is_followed_by_the_same_check() {
    let project = RemoteProject::start();
    let env = &project.env;
    let release = env.approved_version("1.0.0", "10");
    env.withdraw(&release);
    let gate = Gate::default();
    let outage = FaultAction::HeldStatus(gate.clone(), CannedResponse::status(503));
    env.bed.registry.add_fault(Fault::new(outage).path("/referrers/").times(1));

    let process = project
        .start_promotion(&format!("{} --fetch-policy --wait 90s", release.reference), "using the policy");
    project.push_policy();
    gate.open();

    ProgramOutput::wait_for(process).exits(1).notes("withdrawn");
    assert_eq!(env.tag_digest("latest"), None);
}

#[test]
fn a_new_policy_keeps_the_digest_the_journal_and_a_key_from_a_pipe() {
    let project = RemoteProject::start();
    project.run_in(".", "quorate key generate gate.key").exits(0);
    let options =
        "--fetch-policy --journal ../journal --record --key /dev/fd/3 3<<KEY\n$(cat ../gate.key)\nKEY\n";
    let job = WaitingJob::start_in(project, options);

    let other = job.project.env.approved_version("2.0.0", "20");
    job.project.env.move_tag_by_hand(job.release.reference.rsplit_once(':').unwrap().1, &other.digest);
    job.project.env.append_to_policy("# another digest\n");
    job.project.push_policy();
    let by_digest = format!("{}@{}", job.project.env.repository(), job.release.digest);
    let release = Release {
        reference: by_digest.clone(),
        digest: job.release.digest.clone(),
        images: job.release.images.clone(),
    };
    job.project.env.vote(&release, "garnix", GIT_TAG, "10");

    let WaitingJob { project, process, .. } = job;
    ProgramOutput::wait_for(process).exits(0);
    assert_eq!(project.env.tag_digest("1.0.0"), Some(release.digest));

    let journal = std::fs::read_to_string(project.env.path("journal")).unwrap();
    let steps = journal.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["step"].to_string());
    let steps: Vec<String> =
        steps.filter(|step| ["\"begin\"", "\"policy\"", "\"end\""].contains(&step.as_str())).collect();
    assert_eq!(steps.join(" "), r#""begin" "policy" "end""#);
    project.run(&format!("quorate promote {by_digest} --fetch-policy --journal ../journal")).exits(0);
}

#[test]
fn the_report_has_the_tags_that_were_written_under_an_earlier_policy() {
    for (is_valid, code) in [(true, 1), (false, 2)] {
        let project = RemoteProject::start();
        let env = &project.env;
        let release = env.approved_version("1.0.0", "10");
        env.bed.registry.add_fault(Fault::status(503).method("PUT").path("/manifests/latest"));
        let arguments = format!("{} --fetch-policy --wait 90s", release.reference);
        let process = project.start_promotion(&arguments, "(up to 1m 30s)");

        if is_valid {
            env.withdraw(&release);
        } else {
            env.write_policy("version =");
        }
        project.push_policy();

        let report = ProgramOutput::wait_for(process).exits(code).json();
        assert_eq!(tag_result(&report, "1.0.0")["action"], "created", "{report}");
        assert_eq!(env.tag_digest("latest"), None);
    }
}

/// Git only gets its answer after the registry has had a request.
#[test]
fn the_login_to_the_registry_runs_during_the_fetch() {
    let project = RemoteProject::start();
    project.env.approved_version("1.0.0", "10");
    let ssh = r#"printf '#!/bin/sh\nuntil test -e %s/go; do sleep 0.05; done\nexec sh -c "$2"\n' $HOME >../ssh; chmod +x ../ssh
        git config core.sshCommand $HOME/ssh; git config ssh.variant simple; git remote set-url origin forge.example:$HOME/forge"#;
    project.run(ssh).exits(0);

    for command in ["promote APP:git-10", "attest APP:git-10 --key ../garnix.key"] {
        project.run("rm -f ../go").exits(0);
        project.env.bed.registry.clear_requests();
        std::thread::scope(|scope| {
            let run = scope.spawn(|| project.run(&format!("quorate {command}")));
            wait_until("the login", || !project.env.bed.registry.requests().is_empty());
            project.env.write("go", "");
            run.join().unwrap().notes("using the policy");
        });
    }
}

#[test]
fn a_run_that_does_not_wait_fetches_once() {
    for options in ["", "--wait 90s"] {
        let project = RemoteProject::start();
        let release = project.env.approved_version("1.0.0", "10");
        let run =
            project.run(&format!("quorate promote {} --fetch-policy --verbose {options}", release.reference));
        assert_eq!(run.exits(0).stderr.matches("ls-remote").count(), 1);
    }
}

/// The client waits for the end of a rate limit itself, within one write.
#[test]
fn no_tag_is_written_after_a_rate_limit_without_a_look_at_the_branch() {
    for (method, path, options) in [
        ("PUT", "/manifests/sha256:", "--wait 90s"),
        ("PUT", "/manifests/1.0.0", "--wait 90s"),
        ("PUT", "/manifests/1.0.0", ""),
        ("PUT", "/manifests/latest", ""),
    ] {
        for is_withdrawn in [true, false] {
            let project = RemoteProject::start();
            let env = &project.env;
            let release = env.approved_version("1.0.0", "10");
            if is_withdrawn {
                env.withdraw(&release);
            }
            let gate = Gate::default();
            let limit = FaultAction::HeldStatus(gate.clone(), CannedResponse::status(429));
            env.bed.registry.add_fault(Fault::new(limit).method(method).path(path).times(1));

            let process =
                project.start_promotion(&format!("{} {options}", release.reference), "using the policy");
            wait_until("the rate limit", || gate.is_reached());
            project.push_policy();
            gate.open();

            ProgramOutput::wait_for(process).exits(i32::from(is_withdrawn));
            assert_eq!(env.tag_digest("latest").is_none(), is_withdrawn, "{path} {options}");
            assert_eq!(
                env.tag_digest("1.0.0").is_none(),
                is_withdrawn && !path.ends_with("latest"),
                "{path} {options}"
            );
        }
    }
}

#[test]
fn publish_writes_no_tag_after_a_pause_under_a_changed_policy() {
    let project = RemoteProject::start();
    let env = &project.env;
    let app = env.repository();
    let release = env.approved_version("1.0.0", "10");
    env.promote(&release, &[]).exits(0);
    env.edit_policy(
        &format!("repository = \"{app}\""),
        &format!("repository = \"{app}-public\"\nnames = [\"{app}\"]"),
    );
    project.push_policy();

    let tags =
        CannedResponse::status(200).body("text/plain", format!("{}\trefs/tags/v1.0.0\n", commit_at("10")));
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(tags)).path("/info/refs"));
    let gate = Gate::default();
    let limit = FaultAction::HeldStatus(gate.clone(), CannedResponse::status(429));
    env.bed.registry.add_fault(Fault::new(limit).method("PUT").path("/manifests/1.0.0").times(1));
    let publish = format!("quorate publish APP --to APP-public --source http://{}/app.git", env.host());

    std::thread::scope(|scope| {
        let run = scope.spawn(|| project.run(&publish));
        wait_until("the rate limit", || gate.is_reached() || run.is_finished());
        env.append_to_policy("# later\n");
        project.push_policy();
        gate.open();
        run.join().unwrap().exits(3).notes("the policy has changed");
    });
    project.run("quorate resolve APP-public:1.0.0").notes("there is no image");
    project.run(&publish).exits(0);
    project.run("quorate verify APP-public:1.0.0 --fetch-policy").exits(0);
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_a_withdrawal_ends_a_wait_without_further_votes() {
    let project = RemoteProject::start();
    let release = project.env.candidate_with_one_vote(GIT_TAG, "10");
    let mut process = project
        .start_promotion(&format!("{} --fetch-policy --wait 20m", release.reference), "waiting: 1 vote");
    project.env.withdraw(&release);
    project.push_policy();

    // The end of the wait would ask for the branch too, but only after this limit of the test.
    for _ in 0..600 {
        if process.try_wait().unwrap().is_some() {
            break;
        }
        std::thread::sleep(std::time::Duration::from_secs(1));
    }
    process.kill().unwrap();
    ProgramOutput::wait_for(process).exits(1).notes("withdrawn");
}
