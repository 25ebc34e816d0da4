//! `--every`: only a setting that is wrong from the start ends a service. `tests/peers/systemd` runs the units.

use std::fs;
use std::io::{BufRead as _, BufReader, Lines};
use std::process::{Child, ChildStderr, Command, Stdio};

use quorate_bed::Fault;
use quorate_support::{ProgramOutput, TestEnv, clean_command};

use super::fake_nix::{new_project, publish_and_vote};

struct RunningService {
    process: Child,
    messages: Lines<BufReader<ChildStderr>>,
}

impl RunningService {
    fn start(mut command: Command) -> Self {
        command.args(["--every", "1s"]).env("QUORATE_OUTPUT", "text");
        let mut process = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let messages = BufReader::new(process.stderr.take().unwrap()).lines();
        Self { process, messages }
    }

    /// Waits until the service has printed a text in two rounds, so the first of them has not ended it.
    #[track_caller]
    fn repeats(&mut self, text: &str) {
        let found = self.messages.by_ref().map(Result::unwrap).filter(|line| line.contains(text));
        assert_eq!(found.take(2).count(), 2, "the service has ended before it repeated `{text}`");
    }

    fn stop(mut self) {
        ProgramOutput::from_command(clean_command("sh").args(["-c", &format!("kill {}", self.process.id())]))
            .exits(0);
        assert_eq!(self.process.wait().unwrap().code(), Some(0));
    }
}

#[test]
fn a_wrong_setting_ends_the_first_round_with_2() {
    let project = new_project();
    let rebuild = |more: &[&str]| project.rebuild(&[&["--every", "1h"], more].concat()).exits(2);
    rebuild(&["--policy", "missing.toml"]).fails_with("missing.toml");
    rebuild(&["--builder", "stranger"]).fails_with("stranger");
    rebuild(&["--trusted-root", "missing.json"]).fails_with("missing.json");

    let env = TestEnv::start();
    env.write("damaged.json", "{}");
    let monitor = |more: &[&str]| env.quorate(&[&["monitor", "--every", "1h"], more].concat()).exits(2);
    monitor(&["--state", "state.json", "--policy", "missing.toml"]).fails_with("missing.toml");
    monitor(&["--state", "damaged.json"]).fails_with("damaged.json");
}

#[test]
fn neither_an_outage_nor_a_later_wrong_setting_ends_a_service() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let env = &project.env;
    env.bed.registry.add_fault(Fault::status(503));
    let mut service = RunningService::start(project.rebuild_command(&[]));
    service.repeats("error: ");

    fs::rename(env.path("quorate.toml"), env.path("moved.toml")).unwrap();
    env.bed.registry.clear_faults();
    service.repeats("quorate.toml");

    fs::rename(env.path("moved.toml"), env.path("quorate.toml")).unwrap();
    service.repeats("1 earlier");
    service.stop();
    assert!(project.is_approved(&commit));
}

#[test]
fn a_failure_before_the_report_only_ends_a_service_if_it_is_a_wrong_setting() {
    let project = new_project();
    project.install_script("sealed-key-store", "exit 1");
    let key = ["--key", "program:bin/sealed-key-store"];

    let mut service = RunningService::start(project.rebuild_command_without_key(&key));
    service.repeats("public` failed");
    service.stop();
}

#[test]
fn a_new_service_waits_until_the_policy_lists_its_key() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let source = quorate_support::SOURCE;
    let mut command =
        project.rebuild_command(&[&project.env.repository(), "--source", source, "--package", "app"]);
    command.env_remove("QUORATE_POLICY").env_remove("QUORATE_BUILDER");

    let policy = project.env.read_policy();
    project.env.quorate(&["key", "generate", "other.key"]).exits(0);
    project.push_policy(&policy.replace("basement.key.pub", "other.key.pub"));
    let mut service = RunningService::start(command);
    service.repeats("no builder with this key");

    project.push_policy(&policy);
    service.repeats("1 earlier");
    service.stop();
    assert!(project.is_approved(&commit));
}

#[test]
fn a_service_warns_once_of_a_signing_service_that_does_not_answer() {
    let project = new_project();
    let count_warnings = || {
        let mut service = RunningService::start(project.rebuild_command(&[]));
        let (mut rounds, mut warnings) = (0, 0);
        while rounds < 2 {
            let line = service.messages.next().unwrap().unwrap();
            rounds += usize::from(line.starts_with("nothing to build"));
            warnings += usize::from(line.contains("until a signing service answers"));
        }
        service.stop();
        warnings
    };

    assert_eq!(count_warnings(), 0);
    project.env.bed.log.add_fault(Fault::status(503));
    assert_eq!(count_warnings(), 1);
    assert!(project.env.bed.log.requests().iter().all(|request| request.method == "GET"));
}

#[test]
fn an_error_about_one_release_ends_no_service() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let other_platform = ["--package", "arm64=image"];
    project.rebuild(&other_platform).exits(2);

    let mut service = RunningService::start(project.rebuild_command(&other_platform));
    service.repeats("error: ");
    service.stop();
}

#[test]
fn a_start_repeats_a_failed_build_and_a_round_prints_each_change() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.env.write("hook", "exit 1");
    for _ in 0..2 {
        project.rebuild(&[]).exits(3);
    }
    project.env.write("hook", "");
    project.env.write("state/quorate-nix/root/kept", "");

    let mut service = RunningService::start(project.rebuild_command(&[]));
    let mut read_rows_until = |end: &str| {
        let lines = service.messages.by_ref().map(Result::unwrap).take_while(|line| !line.starts_with(end));
        lines.filter(|line| line.starts_with(['✓', '·'])).collect::<Vec<_>>()
    };
    assert_eq!(
        read_rows_until("0 new votes, 1 earlier"),
        ["✓ v1.0.0  linux/amd64  identical, voted; on the branch main"]
    );
    project.commit_and_tag("v1.1.0");
    assert_eq!(read_rows_until("0 new votes, 1 earlier, 1 open").len(), 1);
    assert_eq!(read_rows_until("0 new votes, 1 earlier, 1 open"), [""; 0]);

    service.stop();
    assert!(project.env.path("state/quorate-nix/root/kept").exists());
}
