//! `rebuild --print-installer`. `tests/peers/systemd` runs its script as root.

use quorate_support::{ProgramOutput, TestEnv, clean_command};

const SIGNERS: &str = "END\nEND_ $(touch expanded) `touch expanded` ssh-ed25519 AAAA\n";

fn print(env: &TestEnv, more: &[&str], variables: &[(&str, &str)]) -> ProgramOutput {
    let mut command = clean_command(quorate_support::quorate_program());
    command.args(["rebuild", "r.example/acme/app", "--print-installer"]).args(more);
    for usual in [["--source", "https://git.example/acme/app"], ["--build", "make"]] {
        if !more.contains(&usual[0]) {
            command.args(usual);
        }
    }
    command.current_dir(env.folder()).env("HOME", env.folder()).envs(variables.iter().copied());
    ProgramOutput::from_command(&mut command)
}

/// Runs only the part of a script that writes its files. Returns the arguments that the service would pass.
fn list_arguments(env: &TestEnv, script: &str) -> Vec<String> {
    let definitions = script.strip_suffix("main\n").unwrap();
    let steps = r#"mkdir -p out/files; cd out; write_files; folder=absent; prepare_run
        sed -i '0,/exec quorate rebuild/ s//printf "%s\\0"/' files/run; sh files/run"#;
    env.write("script", format!("{definitions}{steps}"));
    let run =
        ProgramOutput::from_command(clean_command("sh").arg("script").current_dir(env.folder())).exits(0);
    run.stdout.split_terminator('\0').map(str::to_owned).collect()
}

#[test]
fn each_value_reaches_the_service_as_text() {
    let env = TestEnv::start();
    env.write("signers", SIGNERS.replace('\n', "\r\n"));
    let build = "sh ./build 'a b' \"$RESULT\"\nEND\n$(touch expanded) \\";
    let options = [
        "--build",
        build,
        "--network",
        "--since",
        "2026-12-30 09:41:07 +0100",
        "--key",
        "basement.key",
        "--mount",
        "/opt,/srv",
    ];
    let script = print(&env, &options, &[("QUORATE_SIGNED_BY", "signers"), ("QUORATE_RETRY", "false")])
        .exits(0)
        .stdout;

    let arguments = list_arguments(&env, &script);
    let expected = "r.example/acme/app|--source|https://git.example/acme/app|--signed-by|allowed_signers|--build|BUILD|--network|\
        --mount|/opt|--mount|/srv|--since|2026-12-30 09:41:07 +0100";
    assert_eq!(arguments.join("|"), expected.replace("BUILD", build));
    assert_eq!(std::fs::read_to_string(env.path("out/files/allowed_signers")).unwrap(), SIGNERS);
    assert!(!env.path("out/expanded").exists() && !env.path(".local").exists());
    assert!(!script.contains("PRIVATE KEY") && script.contains("ssh-keygen:openssh-client"));
    assert!(env.bed.registry.requests().is_empty());
}

#[test]
fn an_option_with_a_secret_is_refused_and_not_repeated() {
    let env = TestEnv::start();
    for (option, value, hint) in [
        ("--source", "https://a:hunter2@git.example/acme/app", ".netrc"),
        ("--build", "URL='https://hunter2@git.example/a' make", "QUORATE_REBUILD_BUILD"),
        ("--build", "fetch --from=a:hunter2@r.example/base", "QUORATE_REBUILD_BUILD"),
        ("--notify-url", "https://chat.example/hunter2", "QUORATE_NOTIFY_URL"),
        ("--creds-env", "LOGIN", "asks for the login"),
        ("--key", "hunter2", "generates a key"),
        ("--signed-by", "basement.key", "only public keys"),
    ] {
        let run = print(&env, &[option, value], &[]).exits(2).notes(hint);
        assert!(run.stdout.is_empty() && !run.stderr.contains("hunter2"), "{}", run.stderr);
    }

    for source in ["git@git.example:acme/app", "ssh://git@git.example:2222/acme/app"] {
        print(&env, &["--source", source, "--pass-env", "PULL_SECRET"], &[]).exits(0);
    }
    print(&env, &["--build", "BASE=r.example/base@sha256:0a make a@b"], &[]).exits(0);
}

#[test]
fn a_setting_that_cannot_work_in_the_service_is_refused() {
    let env = TestEnv::start();
    print(&env, &["--pull-login", "/home/a/pull.json"], &[]).exits(2).notes("cannot see");
    print(&env, &["--build", "make\u{1b}[2K"], &[]).exits(2).notes("invisible character");
    print(&env, &["r.example/acme/api"], &[]).exits(2).notes("one repository");
    print(&env, &["--state", "state"], &[]).exits(2).notes("--state");
    print(&env, &["--record-dissent"], &[]).exits(2).notes("--policy");
    print(&env, &["--record-dissent", "--policy", "/etc/absent.toml"], &[]).exits(0);
}

#[test]
fn a_variant_gets_a_service_of_its_own() {
    let env = TestEnv::start();
    let name = |more: &[&str]| {
        print(&env, &[more, &["-o", "json"]].concat(), &[]).exits(0).json()["service"].clone()
    };
    assert_eq!(name(&["--target", "image"]), "quorate-builder@app");
    assert_eq!(name(&["--target", "cuda", "--commit-prefix", "git-cuda-"]), "quorate-builder@app-cuda");
    assert_eq!(name(&["--target", "app-cuda", "--commit-prefix", "git-cuda-"]), "quorate-builder@app-cuda");
}

/// Runs the steps of a new script that compare it with the script `run` of the service `old`.
fn replace_script(env: &TestEnv, old: &str, options: &[&str]) -> ProgramOutput {
    std::fs::create_dir_all(env.path("etc/old")).unwrap();
    env.write("etc/old/run", format!("#!/bin/sh\n{}\n", old.replace("IMAGE", "r.example/acme/app")));
    let script = print(env, options, &[]).exits(0).stdout;
    let steps =
        "mkdir -p files; write_files; settings=etc; find_service; prepare_run; echo $service; cat files/run";
    env.write("script", format!("{}{steps}", script.strip_suffix("main\n").unwrap()));
    ProgramOutput::from_command(clean_command("sh").arg("script").current_dir(env.folder()))
}

#[test]
fn a_new_script_finds_the_service_of_its_image_and_keeps_its_time() {
    let env = TestEnv::start();
    for (old, service, part) in [
        (
            "exec quorate rebuild IMAGE \\\n  --since \\\n  2026-12-30T09:41:07Z \"$@\"\n# --since any",
            "old",
            "--since 2026-12-30T09:41:07Z \"$@\"",
        ),
        (
            "exec quorate rebuild 'IMAGE' --since='2026-12-30 09:41:07 +0100'",
            "old",
            "--since '2026-12-30 09:41:07 +0100' \"$@\"",
        ),
        ("QUORATE_SINCE=8w exec quorate rebuild IMAGE", "old", "--since 8w \"$@\""),
        (
            "export QUORATE_SIGNED_BY=keys\nexec quorate rebuild IMAGE",
            "old",
            "sh\nexport QUORATE_SIGNED_BY=keys\nexec",
        ),
        ("exec quorate rebuild IMAGE-build --signed-by keys", "app", "Z \"$@\""),
        ("exec quorate rebuild IMAGE --commit-prefix git-cuda- --signed-by keys", "app", "Z \"$@\""),
    ] {
        let new = replace_script(&env, old, &[]).exits(0).stdout;
        assert!(new.starts_with(&format!("quorate-builder@{service}\n")) && new.contains(part), "{new}");
    }
}

#[test]
fn a_new_script_stops_if_a_check_would_go() {
    let env = TestEnv::start();
    env.write("signers", SIGNERS);
    let plain = "# never use --on-branch any\nexec quorate rebuild IMAGE";
    for (old, options, problem) in [
        ("exec quorate rebuild IMAGE --signed-by keys", &[][..], "check of --signed-by"),
        (
            "QUORATE_SIGNED_BY=keys exec quorate rebuild IMAGE",
            &["--build", "make --signed-by a"],
            "check of --signed-by",
        ),
        ("exec quorate rebuild IMAGE --policy quorate.toml", &[], "check of --policy"),
        (plain, &["--on-branch", " any"], "check of the branch"),
        (plain, &["--on-branch", "main,**"], "check of the branch"),
        ("echo quorate rebuild\nexec quorate rebuild IMAGE", &[], "one command"),
        (
            "exec quorate rebuild IMAGE --since 8w --build 'git log --since 1d'",
            &[],
            "cannot tell the --since",
        ),
        ("exec quorate rebuild IMAGE --since \"$(date)\"", &[], "cannot tell the --since"),
    ] {
        replace_script(&env, old, options).exits(2).notes(problem);
    }

    for (old, options) in [
        ("exec quorate rebuild IMAGE --signed-by keys", ["--signed-by", "signers"]),
        (plain, ["--on-branch", "any-release/*"]),
        ("exec quorate rebuild IMAGE --on-branch any", ["--on-branch", "any"]),
        ("exec quorate rebuild IMAGE --since \"$(date)\"", ["--since", "8w"]),
    ] {
        replace_script(&env, old, &options).exits(0);
    }
}
