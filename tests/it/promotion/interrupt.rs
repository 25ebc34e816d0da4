//! SIGINT and SIGTERM: an interrupted run restores tags and ends in time.

#![cfg(unix)]

use std::fs;

use std::io::Write as _;
use std::process::{Child, Stdio};

use quorate_bed::{Fault, FaultAction, Gate};
use quorate_support::waiting::{wait_for_message, wait_until};
use quorate_support::{ProgramOutput, Release, TestEnv, clean_command};
use serde_json::Value;

const STOPPING: &str = "stopping safely; interrupt again to exit at once\n";

/// A test environment with two releases, and with the report of the first promotion.
fn start_with_two_releases() -> (TestEnv, Release, Release) {
    let (env, first, second) = TestEnv::with_forward_tags(&["--report", "report.html"]);
    assert!(read_report(&env).contains("✓ promoted"));
    (env, first, second)
}

fn read_report(env: &TestEnv) -> String {
    fs::read_to_string(env.path("report.html")).unwrap()
}

/// Starts a promotion that moves three tags.
fn start_promote(env: &TestEnv, release: &Release) -> Child {
    let arguments = ["--tag", "f1,f2,v2", "--journal", "journal.jsonl", "--report", "report.html"];
    let arguments = [&["promote", &release.reference, "-o", "json"], &arguments[..]].concat();
    env.bed.registry.clear_requests();
    spawn_quorate(env, &arguments)
}

/// Waits until the registry has received this request so many times.
#[track_caller]
fn wait_for_request(env: &TestEnv, method: &str, path: &str, times: usize) {
    let matching = |r: &&quorate_bed::RecordedRequest| r.method == method && r.path.contains(path);
    wait_until(&format!("no {method} {path}"), || {
        env.bed.registry.requests().iter().filter(matching).count() >= times
    });
}

#[track_caller]
fn wait_for_tag(env: &TestEnv, tag: &str, release: &Release) {
    wait_until(tag, || env.tag_digest(tag).as_ref() == Some(&release.digest));
}

/// A shell that sends a signal when it gets a line. It is started early, because that takes time.
struct SignalSender(Child);

impl SignalSender {
    fn prepare(child: &Child, signal: &str) -> Self {
        let pid = child.id().to_string();
        let arguments = ["-c", "read line; kill -s $1 $2", "sh", signal, &pid];
        Self(clean_command("sh").args(arguments).stdin(Stdio::piped()).spawn().unwrap())
    }

    fn send(mut self) {
        self.0.stdin.take().unwrap().write_all(b"\n").unwrap();
        assert!(self.0.wait().unwrap().success());
    }
}

fn tag_action(report: &Value, tag: &str) -> String {
    let tags = report["tags"].as_array().unwrap();
    tags.iter().find(|t| t["tag"] == tag).unwrap()["action"].as_str().unwrap().to_owned()
}

fn journal_steps(env: &TestEnv) -> Vec<Value> {
    let text = fs::read_to_string(env.path("journal.jsonl")).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn step_name(step: &Value) -> &str {
    step["step"].as_str().unwrap()
}

fn hang_at_second_tag() -> Fault {
    Fault::new(FaultAction::Hang).method("PUT").path("manifests/f2")
}

/// Interrupts a promotion while a request waits at the gate, and then opens the gate.
fn interrupt_at(gate: &Gate, child: &mut Child) {
    let signal = SignalSender::prepare(child, "INT");
    wait_until("a request at the gate", || gate.is_reached());
    signal.send();
    wait_for_message(child, STOPPING);
    gate.open();
}

/// Asserts that the next promotion succeeds.
fn assert_promotes(env: &TestEnv, release: &Release) {
    env.bed.registry.clear_faults();
    let run = ProgramOutput::wait_for(start_promote(env, release)).exits(0);
    assert_eq!(run.json()["outcome"], "moved");
    for tag in ["f1", "f2", "v2"] {
        assert_eq!(env.tag_digest(tag).as_ref(), Some(&release.digest), "{tag}");
    }
    assert!(read_report(env).contains("✓ promoted"));
}

#[test]
fn an_interrupted_promotion_restores_tags() {
    for signal in ["INT", "TERM"] {
        let (env, first, second) = start_with_two_releases();
        env.bed.registry.add_fault(hang_at_second_tag());
        let mut child = start_promote(&env, &second);
        let ready = SignalSender::prepare(&child, signal);
        wait_for_request(&env, "PUT", "manifests/f2", 1);
        wait_for_tag(&env, "f1", &second);
        ready.send();
        wait_for_message(&mut child, STOPPING);
        let run = ProgramOutput::wait_for(child).exits(130).fails_with("interrupted while tags were written");
        let report = run.json();
        assert_eq!(report["outcome"], "undecided");
        let actions = ["f1", "f2", "v2"].map(|tag| tag_action(&report, tag));
        assert_eq!(actions, ["restored", "skipped", "created"], "{signal}");
        for tag in ["f1", "f2"] {
            assert_eq!(env.tag_digest(tag).as_ref(), Some(&first.digest), "{tag}");
        }
        assert_eq!(env.tag_digest("v2").as_ref(), Some(&second.digest));
        assert!(read_report(&env).contains("interrupted while tags were written"));
        let noted = journal_steps(&env);
        assert_eq!((step_name(&noted[5]), &noted[5]["right"]), ("written", &false.into()));
        assert_eq!((step_name(&noted[6]), &noted[6]["outcome"]), ("end", &"undecided".into()));

        // A dry run has no journal, so the journal lacks the field for its prediction.
        let mut noted_tags = noted[5]["tags"].clone();
        for tag in noted_tags.as_array_mut().unwrap() {
            assert_eq!(tag.get("afterRealRun"), None);
            tag["afterRealRun"] = tag["after"].clone();
        }
        assert_eq!(noted_tags, report["tags"]);
        assert_promotes(&env, &second);
    }
}

#[test]
fn tags_in_progress_are_restored_too() {
    // A write, and a read-back.
    for (method, skip) in [("PUT", 0), ("GET", 2)] {
        let (env, first, second) = start_with_two_releases();
        let gate = Gate::default();
        env.bed.registry.add_fault(gate.fault().method(method).path("manifests/f2").skip(skip).times(1));
        let mut child = start_promote(&env, &second);
        wait_for_tag(&env, "f1", &second);
        interrupt_at(&gate, &mut child);
        let report = ProgramOutput::wait_for(child).exits(130).json();
        for tag in ["f1", "f2"] {
            assert_eq!(tag_action(&report, tag), "restored", "{method}");
            assert_eq!(env.tag_digest(tag).as_ref(), Some(&first.digest), "{tag}");
        }
        assert_promotes(&env, &second);
    }
}

#[test]
fn no_write_begins_after_an_interrupt() {
    let (env, first, second) = start_with_two_releases();
    let gate = Gate::default();
    env.bed.registry.add_fault(gate.fault().method("PUT").path("manifests/v2"));
    let mut child = start_promote(&env, &second);
    interrupt_at(&gate, &mut child);
    let report = ProgramOutput::wait_for(child).exits(130).json();
    let actions = ["f1", "f2", "v2"].map(|tag| tag_action(&report, tag));
    assert_eq!(actions, ["skipped", "skipped", "created"]);
    let mut written: Vec<_> = env.bed.registry.writes().into_iter().map(|r| r.path).collect();
    written.retain(|path| !path.contains("/manifests/sha256:"));
    assert_eq!(written, ["/v2/acme/app/manifests/v2"]);
    assert_eq!(env.tag_digest("f1").as_ref(), Some(&first.digest));
    assert_promotes(&env, &second);
}

#[test]
fn a_version_is_not_written_after_an_interrupt() {
    let (env, _, second) = start_with_two_releases();
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let record = ["promote", &second.reference, "--tag", "v2", "--record", "--key", "gate.key", "-o", "json"];
    for interrupted in [true, false] {
        env.bed.registry.clear_requests();
        // The tag is read before the record is attached, and again right before the write.
        let gate = Gate::default();
        env.bed.registry.add_fault(gate.fault().method("GET").path("manifests/v2").skip(1).times(1));
        let mut child = spawn_quorate(&env, &record);
        if interrupted {
            interrupt_at(&gate, &mut child);
            let run =
                ProgramOutput::wait_for(child).exits(130).fails_with("interrupted while tags were written");
            assert_eq!(tag_action(&run.json(), "v2"), "skipped");
            assert!(env.bed.registry.writes().iter().all(|r| !r.path.ends_with("manifests/v2")));
            assert_eq!(env.tag_digest("v2"), None);
        } else {
            gate.open();
            assert_eq!(tag_action(&ProgramOutput::wait_for(child).exits(0).json(), "v2"), "created");
            assert_eq!(env.tag_digest("v2").as_ref(), Some(&second.digest));
        }
    }
}

#[test]
fn a_failed_write_is_not_repeated_after_an_interrupt() {
    let (env, first, second) = start_with_two_releases();
    for interrupted in [true, false] {
        env.bed.registry.add_fault(Fault::status(503).method("PUT").path("manifests/f2").times(1));
        // The tag is read when it is planned, right before the write, and after the write failed.
        let gate = Gate::default();
        env.bed.registry.add_fault(gate.fault().method("GET").path("manifests/f2").skip(2).times(1));
        let mut child = start_promote(&env, &second);
        let writes = || env.bed.registry.writes().iter().filter(|r| r.path.ends_with("manifests/f2")).count();
        if interrupted {
            wait_for_tag(&env, "f1", &second);
            interrupt_at(&gate, &mut child);
            let run =
                ProgramOutput::wait_for(child).exits(130).fails_with("interrupted while tags were written");
            let report = run.json();
            assert_eq!(
                ["f1", "f2", "v2"].map(|tag| tag_action(&report, tag)),
                ["restored", "skipped", "created"]
            );
            assert_eq!(writes(), 1);
            assert_eq!(env.tag_digest("f2").as_ref(), Some(&first.digest));
        } else {
            gate.open();
            ProgramOutput::wait_for(child).exits(0);
            assert_eq!(writes(), 2);
            assert_eq!(env.tag_digest("f2").as_ref(), Some(&second.digest));
        }
    }
}

#[test]
fn a_second_interrupt_ends_the_run_at_once() {
    let (env, first, second) = start_with_two_releases();
    env.bed.registry.add_fault(hang_at_second_tag());
    let mut child = start_promote(&env, &second);
    let [first_signal, second_signal] = ["INT", "TERM"].map(|signal| SignalSender::prepare(&child, signal));
    wait_for_request(&env, "PUT", "manifests/f2", 1);
    wait_for_tag(&env, "f1", &second);
    first_signal.send();
    // Signals that arrive together may be handled as one.
    wait_for_message(&mut child, STOPPING);
    second_signal.send();
    let run = ProgramOutput::wait_for(child).exits(130).fails_with("a tag may have moved");
    assert_eq!(run.json()["verdict"], Value::Null);
    assert_eq!(env.tag_digest("f1").as_ref(), Some(&second.digest), "nothing is restored");
    assert!(read_report(&env).contains("✗ undecided") && !read_report(&env).contains("✓"));
    // The journal shows the progress, and the tags to restore by hand.
    assert_eq!(step_name(journal_steps(&env).last().unwrap()), "writing");
    env.bed.registry.clear_faults();
    let next = ProgramOutput::wait_for(start_promote(&env, &second)).exits(0);
    assert!(next.stderr.contains(&format!("`f1` named {}", first.digest)), "{}", next.stderr);
}

#[test]
fn an_interrupt_before_the_first_write_ends_the_run_at_once() {
    for signal in ["INT", "TERM"] {
        let (env, first, second) = start_with_two_releases();
        env.bed.registry.add_fault(Fault::new(FaultAction::Hang).path("/blobs/"));
        let child = start_promote(&env, &second);
        let ready = SignalSender::prepare(&child, signal);
        wait_for_request(&env, "GET", "/blobs/", 1);
        // The report of the first run is replaced at once.
        assert!(read_report(&env).contains("has not finished") && !read_report(&env).contains("✓"));
        ready.send();
        let run = ProgramOutput::wait_for(child).exits(130).fails_with("error: interrupted\n");
        assert_eq!(run.json()["outcome"], "undecided");
        assert!(env.bed.registry.writes().is_empty());
        assert_eq!(env.tag_digest("f1").as_ref(), Some(&first.digest));
        assert!(read_report(&env).contains("interrupted") && !read_report(&env).contains("✓"));
        assert_promotes(&env, &second);
    }
}

/// Starts a command and does not wait for it.
fn spawn_quorate(env: &TestEnv, arguments: &[&str]) -> Child {
    let mut command = env.command(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Sends a signal, and asserts that it ends the command.
#[track_caller]
fn assert_ends(child: Child, signal: &str) {
    SignalSender::prepare(&child, signal).send();
    let run = ProgramOutput::wait_for(child);
    assert_eq!((run.code, run.stdout.as_str()), (130, ""), "{}", run.stderr);
    assert!(run.stderr.starts_with("error: interrupted\n"), "{}", run.stderr);
}

#[test]
fn an_interrupt_ends_a_command_that_waits_for_a_file() {
    let env = TestEnv::start();
    let policy = env.policy_text(2);
    assert!(clean_command("mkfifo").arg(env.path("pipe.toml")).status().unwrap().success());
    for signal in ["INT", "TERM"] {
        let child = spawn_quorate(&env, &["policy", "check", "pipe.toml"]);
        // The command opens the pipe, as this line does, and waits for data.
        let pipe = fs::File::options().write(true).open(env.path("pipe.toml")).unwrap();
        assert_ends(child, signal);
        drop(pipe);
    }
    let child = spawn_quorate(&env, &["policy", "check", "pipe.toml"]);
    fs::write(env.path("pipe.toml"), policy).unwrap();
    ProgramOutput::wait_for(child).exits(0);
}

#[test]
#[cfg(target_os = "linux")]
fn an_interrupt_ends_a_busy_command() {
    let env = TestEnv::start();
    // A sparse file that takes hours to read.
    fs::File::create(env.path("large")).unwrap().set_len(8 << 40).unwrap();
    for signal in ["INT", "TERM"] {
        let child = spawn_quorate(&env, &["nar-hash", "large"]);
        wait_until("the file is open", || {
            let open = fs::read_dir(format!("/proc/{}/fd", child.id())).unwrap().flatten();
            open.filter_map(|file| file.path().read_link().ok()).any(|path| path.ends_with("large"))
        });
        assert_ends(child, signal);
    }
    env.write("small", "content");
    env.quorate(&["nar-hash", "small"]).exits(0);
}

#[test]
fn a_program_that_prints_an_image_ends_with_the_run() {
    let env = TestEnv::start();
    env.write("image.tar", quorate_support::build_image("amd64", "hello").docker_archive());
    assert!(clean_command("mkfifo").arg(env.path("alive")).status().unwrap().success());
    // The program prints nothing, or prints everything and keeps running.
    for (name, source) in [("silent", ""), ("lasting", "cat image.tar; exec >&-")] {
        let program =
            format!("#!/bin/sh\nexec 2>/dev/null 3>alive\n{source}\n: > {name}-began\nexec sleep 600\n");
        env.write(name, program);
        make_executable(&env, name);
        let child = spawn_quorate(&env, &["push", name, &env.reference("x"), "--run"]);
        let mut alive = fs::File::open(env.path("alive")).unwrap();
        wait_until("it runs", || env.path(&format!("{name}-began")).exists());
        assert_ends(child, "TERM");
        // The pipe ends when the program has ended.
        let ended = std::thread::spawn(move || std::io::copy(&mut alive, &mut std::io::sink()));
        wait_until("the program lives on", || ended.is_finished());
        assert!(env.bed.registry.writes().is_empty());
    }
    env.write("brief", "#!/bin/sh\ncat image.tar\n: > survived\n");
    make_executable(&env, "brief");
    ProgramOutput::wait_for(spawn_quorate(&env, &["push", "brief", &env.reference("x"), "--run"])).exits(0);
    assert!(env.path("survived").exists());
}

fn make_executable(env: &TestEnv, name: &str) {
    use std::os::unix::fs::PermissionsExt as _;
    fs::set_permissions(env.path(name), fs::Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn a_run_that_is_killed_leaves_no_report_of_an_earlier_one() {
    let (env, _, second) = start_with_two_releases();
    env.bed.registry.add_fault(hang_at_second_tag());
    let mut child = start_promote(&env, &second);
    wait_for_request(&env, "PUT", "manifests/f2", 1);
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(read_report(&env).contains("✗ undecided") && read_report(&env).contains("was killed"));
}

#[test]
fn an_interrupt_after_the_read_back_leaves_a_complete_release() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let release = env.candidate_with_one_vote("refs/tags/v1.0.0", "10");
    // The second list looks for releases that were promoted meanwhile.
    let gate = Gate::default();
    env.bed.registry.add_fault(gate.fault().path("tags/list").skip(1));

    let arguments = ["promote", &release.reference, "--journal", "journal.jsonl", "-o", "json"];
    let mut child = spawn_quorate(&env, &arguments);
    // The list is requested during the read-back, so only the journal shows the end of that.
    wait_until("the read-back", || {
        fs::read_to_string(env.path("journal.jsonl")).is_ok_and(|steps| steps.contains(r#""written""#))
    });
    interrupt_at(&gate, &mut child);
    assert_eq!(ProgramOutput::wait_for(child).exits(0).json()["outcome"], "moved");
    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}
