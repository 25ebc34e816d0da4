//! A scratch folder that cannot be written, and an image in a pipe. Neither is a fault of the image.

use std::fs;
use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_support::{ProgramOutput, TestEnv, build_image};

/// Makes each write to a file fail, as on a full disk.
const NO_ROOM: &str = "trap '' XFSZ; ulimit -f 0; TMPDIR=scratch";
const NO_FOLDER: &str = "TMPDIR=absent";

fn run_script(env: &TestEnv, script: &str) -> ProgramOutput {
    ProgramOutput::from_command(&mut env.example_command(script))
}

/// An image as `app.tar` and `app.tar.gz`, and a program that prints it.
fn start_with_archives() -> TestEnv {
    let env = TestEnv::start();
    let archive = build_image("amd64", "hello").docker_archive();
    let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
    gzip.write_all(&archive).unwrap();
    env.write("app.tar.gz", gzip.finish().unwrap());
    env.write("app.tar", archive);

    run_script(&env, "printf '#!/bin/sh\\ncat app.tar' >stream; chmod +x stream").exits(0);
    fs::create_dir(env.path("scratch")).unwrap();
    env
}

#[test]
fn each_scratch_file_names_its_folder_and_variable() {
    let env = start_with_archives();
    let target = env.reference("git-1");
    env.push("source", "amd64", "other");

    for (command, code) in [
        (format!("push app.tar {target} --no-reuse"), 2),
        (format!("push app.tar {target} --no-reuse --compress zstd"), 2),
        (format!("push app.tar.gz {target} --compress none"), 2),
        (format!("push stream {target} --run"), 2),
        ("compare app.tar.gz app.tar".to_owned(), 2),
    ] {
        for (fault, folder) in [(NO_ROOM, "scratch"), (NO_FOLDER, "absent")] {
            let run = run_script(&env, &format!("{fault} quorate {command}")).exits(code);
            let run = run.notes(&format!("cannot write a scratch file in `{folder}`")).notes("with TMPDIR");
            assert!(
                !run.stderr.contains("cannot be used") && !run.stderr.contains("nix build"),
                "{command}: {}",
                run.stderr
            );
        }
    }
    run_script(&env, &format!("TMPDIR=scratch quorate push app.tar.gz {target}")).exits(0);

    let copy = format!("quorate assemble oci:copy:1 {} --platform linux/amd64", env.reference("source"));
    run_script(&env, &format!("{NO_FOLDER} {copy}"))
        .exits(3)
        .notes("`absent` does not exist")
        .notes("with TMPDIR");
    run_script(&env, &format!("TMPDIR=scratch {copy}")).exits(0);
}

#[test]
fn a_damaged_archive_is_not_blamed_on_the_folder() {
    let env = start_with_archives();
    let script = format!(
        "head -c 100 app.tar.gz >cut.tar.gz; quorate push --quiet cut.tar.gz {}",
        env.reference("git-1")
    );

    let run = run_script(&env, &script).exits(2).fails_with("the image in `cut.tar.gz` cannot be used");
    assert!(!run.stderr.contains("TMPDIR"), "{}", run.stderr);
}

#[test]
fn a_pipe_is_named_as_the_cause() {
    let env = start_with_archives();
    let push = format!("quorate push --quiet /dev/stdin {}", env.reference("git-1"));

    run_script(&env, &format!("cat app.tar | {push}"))
        .exits(2)
        .fails_with("it is a pipe")
        .fails_with("to a file");
    run_script(&env, &format!("{push} <app.tar")).exits(0);
}

#[test]
fn a_key_that_does_not_fit_leaves_no_file() {
    let env = TestEnv::start();

    run_script(&env, &format!("{NO_ROOM} quorate key generate new.key"))
        .exits(2)
        .fails_with("cannot write `new.key`");
    run_script(&env, "quorate key generate new.key").exits(0);
}
