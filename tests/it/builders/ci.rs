//! Output for CI jobs: step outputs, a summary and annotations. Untrusted text must not
//! become a command of the runner.

use std::collections::BTreeMap;
use std::fs;

use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::{ProgramOutput, TestEnv, clean_command};
use serde_json::Value;

/// Runs a command as a step of a job. Returns the step outputs and the summary.
fn run_as_step(env: &TestEnv, arguments: &[&str]) -> (ProgramOutput, BTreeMap<String, String>, String) {
    for file in ["output", "summary"] {
        env.write(file, "");
    }
    let (output, summary) = (env.path("output"), env.path("summary"));
    let environment = [
        ("GITHUB_ACTIONS", "true"),
        ("GITHUB_OUTPUT", output.to_str().unwrap()),
        ("GITHUB_STEP_SUMMARY", summary.to_str().unwrap()),
    ];
    let run = env.quorate_with(arguments, &environment);
    (run, parse_step_outputs(&fs::read_to_string(&output).unwrap()), fs::read_to_string(&summary).unwrap())
}

/// Reads the file as the runner does: `name=value`, or `name<<delimiter` and lines up to it.
fn parse_step_outputs(text: &str) -> BTreeMap<String, String> {
    let mut outputs = BTreeMap::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let (name, delimiter) = line.split_once("<<").expect("every value is a block");
        let value: Vec<&str> = lines.by_ref().take_while(|line| *line != delimiter).collect();
        assert!(outputs.insert(name.to_owned(), value.join("\n")).is_none(), "{name} twice");
    }
    outputs
}

/// Lines that the runner would execute as commands, except our error annotations.
fn runner_commands(run: &ProgramOutput) -> Vec<String> {
    let lines = run.stdout.lines().chain(run.stderr.lines());
    let command = |line: &&str| line.trim_start().starts_with("::") || line.contains("##[");
    let ours = |line: &&str| line.starts_with("::error title=quorate::");
    lines.filter(command).filter(|line| !ours(line)).map(str::to_owned).collect()
}

fn output_names(outputs: &BTreeMap<String, String>) -> Vec<&str> {
    outputs.keys().map(String::as_str).collect()
}

#[test]
fn each_command_writes_outputs_and_a_summary() {
    let env = TestEnv::start();
    for architecture in ["amd64", "arm64"] {
        env.push(&format!("git-1-{architecture}"), architecture, "hello");
    }
    let (target, amd64, arm64) =
        (env.reference("git-1"), env.reference("git-1-amd64"), env.reference("git-1-arm64"));
    let (run, told, summary) = run_as_step(&env, &["assemble", &target, &amd64, &arm64, "--tag", "pr-7"]);
    let run = run.exits(0);
    let digest = env.tag_digest("git-1").unwrap();
    let image = format!("{}@{digest}", env.repository());
    assert_eq!(run.stdout.lines().next(), Some(image.as_str()));
    assert!(!run.stderr.contains("::"), "{}", run.stderr);
    assert_eq!(output_names(&told), ["digest", "image", "json", "tags"]);
    assert_eq!((&told["digest"], &told["image"], told["tags"].as_str()), (&digest, &image, "git-1\npr-7"));
    let json: Value = serde_json::from_str(&told["json"]).unwrap();
    assert_eq!(json["image"]["digest"], digest.as_str());
    assert!(summary.contains(&image) && summary.contains("| `linux/arm64` |"), "{summary}");

    let (run, told, summary) = run_as_step(&env, &["verify", &target]);
    let run = run.exits(1);
    assert_eq!(output_names(&told), ["json", "verdict"], "a refused image is not an output");
    assert_eq!(told["verdict"], "short");
    assert!(summary.contains("### ✗ refused\\: votes are missing"), "{summary}");
    let annotation =
        "::error title=quorate::2 votes are missing on each platform: github, garnix or basement%0Ahint: ";
    assert_eq!(run.stderr.lines().filter(|line| line.starts_with(annotation)).count(), 1, "{}", run.stderr);

    let release = quorate_support::Release {
        reference: target.clone(),
        digest: digest.clone(),
        images: ["amd64", "arm64"]
            .map(|architecture| quorate_support::build_image(architecture, "hello"))
            .into(),
    };
    env.attest_all(&release, &["github", "garnix"]);
    let (run, told, summary) = run_as_step(&env, &["promote", &target, "--tag", "latest"]);
    run.exits(0);
    assert_eq!(output_names(&told), ["digest", "image", "json", "outcome", "tags", "verdict"]);
    assert_eq!(
        (told["outcome"].as_str(), told["verdict"].as_str(), &told["digest"]),
        ("moved", "met", &digest)
    );
    assert!(
        summary.contains("| `linux/amd64` | 2 \\(2 needed\\) | ✓ counted | ✓ counted | · missing |"),
        "{summary}"
    );
    assert!(summary.contains(&format!("| `latest` | created | `{digest}` |")), "{summary}");
    let (run, told, _) = run_as_step(&env, &["verify", &target]);
    run.exits(0);
    assert_eq!((told["verdict"].as_str(), &told["image"]), ("met", &image));
}

#[test]
fn no_image_is_output_after_a_refusal_or_a_dry_run() {
    let env = TestEnv::start();
    env.push("git-1-amd64", "amd64", "hello");
    let source = env.reference("git-1-amd64");
    let assemble = |more: &[&str]| {
        let (run, told, summary) =
            run_as_step(&env, &[&["assemble", &env.reference("git-1"), &source], more].concat());
        assert_eq!(output_names(&told), ["json"], "{more:?}");
        (run, summary)
    };
    let (run, summary) = assemble(&[]);
    run.exits(1).fails_with("platform-missing");
    assert!(summary.contains("### ✗ Not assembled: `platform-missing`"), "{summary}");
    let (run, summary) = assemble(&["--platform", "linux/amd64", "--dry-run"]);
    run.exits(0);
    assert!(summary.contains("Would assemble"), "{summary}");
    let (run, summary) = assemble(&["--tag", "latest"]);
    run.exits(2).fails_with("does not write the tag");
    assert!(summary.contains("does not write the tag"), "{summary}");
}

#[test]
fn outputs_are_written_only_in_a_ci_job() {
    let env = TestEnv::start();
    env.push("git-1-amd64", "amd64", "hello");
    let (source, target) = (env.reference("git-1-amd64"), env.reference("git-1"));
    let arguments = ["assemble", &target, &source];
    let (run, told, summary) = run_as_step(&env, &[&arguments[..], &["--ci", "none"]].concat());
    assert!(!run.exits(1).stderr.contains("::error"));
    assert!(told.is_empty() && summary.is_empty());
    let output = env.path("output");
    let environment = [("GITHUB_OUTPUT", output.to_str().unwrap())];
    env.quorate_with(&arguments, &environment).exits(1);
    assert_eq!(fs::read_to_string(&output).unwrap(), "");
    // Without these files, the job gets only annotations.
    let run = env.quorate_with(&arguments, &[("GITHUB_ACTIONS", "true")]).exits(1);
    assert!(run.stderr.contains("\n::error title=quorate::"), "{}", run.stderr);
}

#[test]
fn a_result_that_cannot_be_written_for_the_job_is_an_error() {
    let env = TestEnv::start();
    env.push("git-1-amd64", "amd64", "hello");
    let arguments =
        ["assemble", &env.reference("git-1"), &env.reference("git-1-amd64"), "--platform", "linux/amd64"];
    let folder = env.folder().to_str().unwrap();
    let run = env.quorate_with(&arguments, &[("GITHUB_ACTIONS", "true"), ("GITHUB_OUTPUT", folder)]);
    run.exits(3).fails_with("for the CI job");
    env.quorate(&arguments).exits(0);
}

#[cfg(target_os = "linux")]
#[test]
fn a_result_that_cannot_be_printed_is_an_error() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let mut command = env.command(&["verify", &release.reference]);
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let output = command.stdout(full).output().unwrap();
    let printed = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(3), "{printed}");
    assert!(printed.contains("error: cannot write the result to stdout"), "{printed}");
    env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn untrusted_text_is_no_command_of_the_runner() {
    let env = TestEnv::start();
    let hostile = "x\r\n::set-output name=digest::evil\n  ::stop-commands::x\n##[set-output name=digest]evil";
    let body = serde_json::json!({"errors": [{"code": "DENIED", "message": hostile}]}).to_string();
    let answer = CannedResponse::status(403).body("application/json", body);
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(answer)).path("manifests/hostile"));
    let target = env.reference("hostile");
    for more in [&[][..], &["-o", "json"]] {
        let (run, told, summary) = run_as_step(&env, &[&["verify", &target], more].concat());
        let run = run.exits(3).fails_with("evil");
        assert_eq!(runner_commands(&run), Vec::<String>::new());
        assert_eq!(output_names(&told), ["json"]);
        assert!(!summary.contains("\n::"), "{summary}");
    }
    // An argument that an error message repeats.
    for arguments in [&["verify", hostile][..], &["promote", &target, "--tag", hostile], &[hostile]] {
        let (run, told, summary) = run_as_step(&env, arguments);
        let run = run.exits(2).fails_with("evil");
        assert_eq!(runner_commands(&run), Vec::<String>::new(), "{}", run.stderr);
        assert!(run.stderr.contains("\n::error title=quorate::"), "{}", run.stderr);
        assert!(told.is_empty() && summary.is_empty());
    }
    // A label that an error message repeats.
    let mut image = quorate_support::build_image("amd64", "hello");
    let mut config: Value = serde_json::from_slice(&image.config).unwrap();
    config["config"]["Labels"] = serde_json::json!({"org.opencontainers.image.revision": hostile});
    let old = (image.config_digest.clone(), image.config.len());
    image.config = config.to_string().into_bytes();
    image.config_digest = quorate_bed::image::digest(&image.config);
    let manifest = String::from_utf8(image.manifest).unwrap();
    image.manifest = manifest
        .replace(&old.0, &image.config_digest)
        .replace(&format!("\"size\":{}", old.1), &format!("\"size\":{}", image.config.len()))
        .into_bytes();
    image.push(&env.host(), "acme/app", "labelled").unwrap();
    let labelled = env.reference("labelled");
    let arguments = [
        "assemble",
        &env.reference("x"),
        &labelled,
        "--platform",
        "linux/amd64",
        "--commit",
        quorate_support::COMMIT,
    ];
    for more in [&[][..], &["-o", "json"]] {
        let (run, told, summary) = run_as_step(&env, &[&arguments[..], more].concat());
        let run = run.exits(1).fails_with("revision-mismatch");
        assert_eq!(runner_commands(&run), Vec::<String>::new(), "{}{}", run.stdout, run.stderr);
        assert_eq!(output_names(&told), ["json"]);
        assert!(!summary.contains("::stop") && summary.contains(r"\:\:stop"), "{summary}");
        if !more.is_empty() {
            assert!(run.json()["detail"].as_str().unwrap().contains(hostile), "JSON keeps the text");
        }
    }
}

#[test]
fn names_in_the_output_of_promote_are_no_commands() {
    let env = TestEnv::start().with_any_version();
    let release = env.assemble_candidate("git-1", "hello");
    // An operator and a file whose names contain commands of the runner.
    let hostile = "##[add-path]/tmp ::set-output name=digest::evil";
    let policy = env.policy_text(3).replace("operator = \"Garnix\"", &format!("operator = \"{hostile}\""));
    env.write_policy(policy);
    env.attest_all(&release, &["github", "garnix"]);
    for more in [&[][..], &["-o", "json"]] {
        let arguments = [&["promote", &release.reference, "--tag", "latest,1.0.0"], more].concat();
        let (run, told, summary) = run_as_step(&env, &arguments);
        assert_eq!(runner_commands(&run.exits(1)), Vec::<String>::new());
        assert_eq!(output_names(&told), ["json", "outcome", "verdict"], "a refused image is not an output");
        assert_eq!((told["outcome"].as_str(), told["verdict"].as_str()), ("refused", "short"));
        assert!(!summary.contains("\n::") && !summary.contains("##["), "{summary}");

        let file = "x\n::stop-commands::x\n##[add-path]tmp";
        env.write(file.replace('/', "_").as_str(), "no journal\n");
        let arguments = [&arguments[..], &["--journal", file]].concat();
        let (run, told, summary) = run_as_step(&env, &arguments);
        let run = run.exits(2);
        assert!(run.stderr.contains("journal-malformed"), "{}", run.stderr);
        assert_eq!(runner_commands(&run), Vec::<String>::new(), "{}", run.stderr);
        assert_eq!(output_names(&told), ["json"]);
        assert!(!summary.contains("\n::") && !summary.contains("##["), "{summary}");
    }
    // If a tag must not move, the summary and the outputs have the reason.
    env.reset_policy();
    let (run, told, summary) = run_as_step(&env, &["promote", &release.reference, "--tag", "latest,1.0.0"]);
    run.exits(0);
    assert_eq!(told["image"], format!("{}@{}", env.repository(), release.digest));
    assert!(summary.contains("| `1.0.0` | created |"), "{summary}");
    let other = env.assemble_candidate("git-2", "other");
    env.attest_all(&other, &["github", "garnix"]);
    let (run, told, summary) = run_as_step(&env, &["promote", &other.reference, "--tag", "1.0.0"]);
    let run = run.exits(1);
    assert!(
        run.stderr
            .contains("\n::error title=quorate::no tag moved, because `1.0.0` cannot move (tag-immutable)")
    );
    assert_eq!(output_names(&told), ["json", "outcome", "verdict"]);
    assert!(summary.contains("| `1.0.0` | refused `tag-immutable` |"), "{summary}");
}

#[cfg(target_os = "linux")]
#[test]
fn if_the_result_cannot_be_printed_moved_tags_are_reported() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let arguments = ["promote", &release.reference, "--tag", "latest"];
    // Known problems are reported before tags move.
    let folder = env.folder().to_str().unwrap().to_owned();
    let job = [("GITHUB_ACTIONS", "true"), ("GITHUB_OUTPUT", folder.as_str())];
    env.quorate_with(&arguments, &job).exits(3).fails_with("for the CI job");
    assert_eq!(env.tag_digest("latest"), None);

    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let output = env.command(&arguments).stdout(full).output().unwrap();
    let printed = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(3), "{printed}");
    assert!(printed.contains(&format!("but `latest` has moved to {}", release.digest)), "{printed}");
    assert_eq!(env.tag_digest("latest").as_deref(), Some(release.digest.as_str()));
    let again = env.quorate(&arguments).exits(0);
    assert!(again.stdout.contains("already promoted"), "{}", again.stdout);
}

#[cfg(unix)]
#[test]
fn a_pipe_without_data_does_not_outlast_the_timeout() {
    let env = TestEnv::start();
    let pipe = env.path("pipe");
    assert!(clean_command("mkfifo").arg(&pipe).status().unwrap().success());
    let image = env.reference("git-1");
    let run = env.quorate(&["verify", &image, "--policy", pipe.to_str().unwrap(), "--timeout", "1s"]);
    run.exits(3)
        .fails_with("the time is over")
        .notes("hint: use a longer `--timeout`")
        .fails_with("a pipe that no process writes to");
}
