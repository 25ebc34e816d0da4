//! `rebuild` with real Nix: the forms of a build, and the comparison of two builds.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::ProgramOutput;
use quorate_support::flake_project::{FlakeProject, OWN_PLATFORM, create_pipe};
use quorate_support::peers::process::ServerProcess;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{first_build_detail, list_build_statuses};
use serde_json::{Value, json};

use crate::builds::accounts::TestAccount;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const V1: &str = "refs/tags/v1.0.0";
const CHECK: &[&str] = &["--package", "app"];
/// A package with the time of its build in one file.
const DATED: &str =
    r#"dated = step "dated" "mkdir $out; echo code >$out/program; date -u +%FT%TZ >$out/built.txt";"#;

/// Pairs each function with the name of its test.
macro_rules! named {
    ($($test:ident),* $(,)?) => { [$((concat!("rebuild_flake::", stringify!($test)), $test)),*] };
}

type NamedTests<Function, const N: usize> = [(&'static str, Function); N];

pub(super) fn trials(peers: &Peers) -> Vec<Trial> {
    let with_nix: NamedTests<fn(), 11> = named![
        the_check_names_the_file_the_cause_and_a_fix_that_works,
        the_check_has_the_fix_for_created_now,
        the_check_repeats_imports_and_content_addressed_steps,
        a_second_build_copies_fetched_inputs,
        an_unstable_step_outside_of_the_image_is_no_fault,
        a_faulty_first_build_signs_nothing_and_is_retried,
        a_flake_cannot_fetch_the_key,
        a_flake_in_a_subfolder_gets_its_submodules,
        a_private_input_uses_the_login_of_nix,
        a_wrong_output_or_platform_gets_its_hint,
        the_service_of_the_nixos_module_votes
    ];
    let with_account: NamedTests<fn(TestAccount), 1> = named![a_streamed_image_is_printed_in_the_sandbox];
    let with_nix2container: NamedTests<fn(&Path), 3> = named![
        an_import_that_changes_a_store_path_is_named,
        the_layers_of_nix2container_are_compared,
        one_run_builds_the_images_of_the_module_for_two_platforms
    ];

    let needs = [Peer::Nix, Peer::Bwrap];
    let mut trials = Vec::from(with_nix.map(|(name, test)| peers.trial(name, needs, move |_| test())));
    for account in [TestAccount::Current, TestAccount::UserWithoutIds] {
        trials.extend(
            with_account
                .map(|(name, test)| account.trial(peers, name, needs, move |account, _| test(account))),
        );
    }
    let needs = [Peer::Nix2container, Peer::Nix, Peer::Bwrap];
    trials.extend(
        with_nix2container.map(|(name, test)| peers.trial(name, needs, move |[tool, ..]| test(tool))),
    );
    trials
}

/// The cause, the first entry and the first fix of the only group in a report of `--check`.
fn summarise_cause(run: &ProgramOutput) -> [String; 3] {
    let causes = &run.json()["causes"];
    assert_eq!(causes.as_array().unwrap().len(), 1, "{causes}");
    let group = &causes[0];
    [&group["cause"], &group["entries"][0]["path"], &group["fixes"][0]["line"]]
        .map(|text| text.as_str().unwrap_or_default().to_owned())
}

fn the_check_names_the_file_the_cause_and_a_fix_that_works() {
    let project = FlakeProject::new();
    let packages = format!(r#"{DATED} app = image "cp ${{dated}}/* .";"#);
    project.write_flake(&packages);
    let [cause, path, fix] = summarise_cause(&project.check(CHECK).exits(1));
    assert_eq!([cause, path], ["text-times", "built.txt"]);

    // The standard environment of nixpkgs sets the variable.
    let fixed = format!("SOURCE_DATE_EPOCH=315532800; {}", fix.replace('"', "\\\""));
    project.write_flake(&packages.replace("date -u", &fixed));
    project.check(CHECK).exits(0);
}

fn the_check_has_the_fix_for_created_now() {
    let project = FlakeProject::new();
    let write = |created: &str| {
        project.write_flake(&format!("app = buildImage {{ script = \"echo code >program\";\n{created}\n}};"));
    };
    write(r#"created = "now";"#);
    let [cause, path, fix] = summarise_cause(&project.check(CHECK).exits(1));
    assert_eq!([cause, path], ["image-times", "config/created"]);

    write(&fix);
    project.check(CHECK).exits(0);
}

fn the_check_repeats_imports_and_content_addressed_steps() {
    let imported = r#"app = image "echo '${builtins.readFile (step "a" "VALUE >$out")}' >program";"#;
    let content_addressed = r#"app = image "cat ${stepWith {
        __contentAddressed = true; outputHashMode = "recursive"; outputHashAlgo = "sha256"; } "a" "VALUE >$out"} >program";"#;

    for (packages, feature) in [(imported, ""), (content_addressed, "ca-derivations")] {
        let mut project = FlakeProject::new();
        project.configure_nix(&format!("extra-experimental-features = {feature}"));
        project.write_flake(&packages.replace("VALUE", "cat /proc/sys/kernel/random/uuid"));
        let run = project.check(CHECK).exits(1).notes("`nix build --rebuild`");
        assert_eq!(summarise_cause(&run), ["unexplained", "program", ""]);

        project.write_flake(&packages.replace("VALUE", "echo code"));
        project.check(CHECK).exits(0);
    }
}

fn a_second_build_copies_fetched_inputs() {
    let project = FlakeProject::new();
    let hash = quorate_types::oci::Digest::of(b"code\n").to_hex();
    project.write_flake(&format!(
        r#"fetched = stepWith {{ outputHash = "{hash}"; outputHashAlgo = "sha256"; }} "fetched" "echo code >$out";
           app = image "cat ${{step "compiled" "cat ${{fetched}} >$out"}} >program";"#
    ));
    project.check(CHECK).exits(0);
    assert_eq!(project.take_steps(), "fetched compiled image compiled image");
}

/// The first release is honest. A compromised first builder makes the second release.
fn an_unstable_step_outside_of_the_image_is_no_fault() {
    let project = FlakeProject::new();
    let write = |name: &str| {
        project
            .write_flake(&format!(r#"{DATED} app = image "cat ${{dated}}/program /machine/extra >{name}";"#));
    };
    project.upstream.env.write("machine/extra", "");
    write("program");
    project.check(CHECK).exits(0);
    let honest = project.release("v1.0.0");

    write("next");
    project.upstream.env.write("machine/extra", "backdoor");
    project.release("v1.1.0");
    project.upstream.env.write("machine/extra", "");

    let run = project.rebuild(&["--record-dissent", "--ref", "v*"]).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted", "v1.1.0 dissented"]);
    assert!(project.upstream.is_approved(&honest));
}

fn a_faulty_first_build_signs_nothing_and_is_retried() {
    let project = FlakeProject::new();
    project.write_flake(
        r#"library = step "library" "echo code >$out; if read -t 0 </machine/fault; then read </machine/fault; echo flipped >>$out; fi";
           app = image "cat ${library} >program";"#,
    );
    let mut fault = create_pipe(&project.upstream.env.path("machine/fault"));
    let commit = project.release("v1.0.0");
    writeln!(fault).unwrap();
    project.upstream.env.bed.registry.clear_requests();

    let run = project.rebuild(&["--record-dissent"]).exits(1);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 unstable"]);
    assert!(first_build_detail(&run).ends_with("program"), "{}", run.stdout);
    assert!(project.upstream.list_stored_manifests().is_empty());

    project.rebuild(&["--retry"]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

fn a_flake_cannot_fetch_the_key() {
    let project = FlakeProject::new();
    let key = project.upstream.env.path("basement.key");
    project.write_flake(&format!(
        r#"app = image "echo code >program"; key = builtins.fetchurl {{ url = "file://{}"; sha256 = "{}"; }};"#,
        key.display(),
        "0".repeat(52)
    ));
    project.release("v1.0.0");
    project.rebuild(&["--package", "key"]).exits(3);
    project.run_shell(
        "grep -q -e basement.key -e fetchurl state/builds/*/1/build.log; if grep -rq 'PRIVATE KEY' state; then exit 1; fi",
    );
}

/// The program reads the image from the store, like the result of `streamLayeredImage`.
fn a_streamed_image_is_printed_in_the_sandbox(account: TestAccount) {
    let project = FlakeProject::new();
    let upstream = &project.upstream;
    let key = upstream.env.path("basement.key");
    project.write_flake(&format!(
        r#"app = step "stream" "printf '#!/bin/sh\\ntest ! -e {} && cat ${{image "echo code >program"}}' >$out; chmod +x $out";"#,
        key.display()
    ));
    let commit = upstream.commit_and_tag("v1.0.0");
    project.run_shell("nix build ./origin#app --out-link first; cp nix/store/*-image image.tar");
    upstream.publish(&commit, &["image.tar"]);
    upstream.vote(&commit, V1, "first", &["--built-image", "image.tar"]);
    project.run_shell("rm first; nix-store --gc");

    let mut half = project.with_nix(upstream.rebuild_command_without_key(&["--build-only", "builds"]));
    let built = upstream.without_key_files(|| account.run(upstream, &mut half)).exits(0);
    assert_eq!(first_build_detail(&built), "identical, not signed yet");

    let run = account.run(upstream, &mut project.rebuild_command(&[])).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted"]);
}

/// The submodule has a relative URL, and a submodule of its own.
fn a_flake_in_a_subfolder_gets_its_submodules() {
    const INSTALLABLE: &str = "./deploy?submodules=1#app";

    let project = FlakeProject::new();
    let upstream = &project.upstream;
    project.write_flake_in("deploy", "", r#"app = image "cat ${../theme/fonts/name} >font";"#);
    project.run_shell(
        "git config --global protocol.file.allow always; git config --global user.name a; git config --global user.email a@b
         git init -q fonts; echo serif >fonts/name; git -C fonts add .; git -C fonts commit -qm fonts
         git init -q theme; git -C theme submodule -q add ../fonts; git -C theme commit -qm theme
         git -C origin submodule -q add ../theme; git -C origin submodule -q update --init --recursive",
    );
    let commit = upstream.commit_and_tag("v1.0.0");
    project.run_shell(&format!("cd origin; nix build '{INSTALLABLE}' --out-link ../first"));
    project.publish_first_build(&commit, "v1.0.0");

    let source = ["--source", "origin", "--source-uri", quorate_support::SOURCE, "--policy", "quorate.toml"];
    project.rebuild(&source).exits(3).notes("`--package ./FOLDER#NAME`");
    project.rebuild(&[&source[..], &["--package", "./deploy#app"]].concat()).exits(3);
    project.rebuild(&[&source[..], &["--package", INSTALLABLE]].concat()).exits(0);
    assert!(upstream.is_approved(&commit));
    project.check(&["--package", INSTALLABLE]).exits(0);
}

/// Serves one file to the user `home` with the password `secret`. Returns the port.
fn serve_with_login(file: Vec<u8>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let has_login = head.iter().any(|line| line.ends_with("Basic aG9tZTpzZWNyZXQ="));
            let (status, body) =
                if has_login { ("200 OK", &file[..]) } else { ("401 Unauthorized", &[][..]) };
            let head =
                format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len());
            let _ = stream.write_all(&[head.as_bytes(), body].concat());
        }
    });
    port
}

fn a_private_input_uses_the_login_of_nix() {
    let mut project = FlakeProject::new();
    project.run_shell("mkdir private; echo code >private/program; tar -cf private.tar private");
    let port = serve_with_login(fs::read(project.upstream.env.path("private.tar")).unwrap());
    project.configure_nix("netrc-file = $PWD/netrc");
    let write_login = |text: &str| project.upstream.env.write("netrc", text);
    let login = "machine 127.0.0.1 login home password secret\n";

    let input = format!(r#"private = {{ url = "http://127.0.0.1:{port}/private.tar"; flake = false; }};"#);
    project.write_flake_in(".", &input, r#"app = image "cp ${inputs.private}/program .";"#);
    write_login(login);
    project.run_shell("cd origin; git add .; nix flake lock");
    let commit = project.release("v1.0.0");

    write_login("");
    project.rebuild(&[]).exits(3).notes("`netrc-file`");
    write_login(login);
    project.rebuild(&["--retry"]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

fn a_wrong_output_or_platform_gets_its_hint() {
    let project = FlakeProject::new();
    project.write_flake(
        r#"app = image "cp ${stepWith { system = "riscv64-linux"; } "foreign" ":"} ."; docker.app = image "echo >a";"#,
    );
    project.check(CHECK).exits(3).notes("`extra-platforms`");
    project.check(&["--package", "other"]).exits(3).notes("`nix flake show`");
    project.check(&["--package", "riscv64=app"]).exits(2).notes("names no output for");
    project.check(&["--package", "app", "--package", "other"]).exits(2).notes("the same platform");
    project.check(&["--package", "docker.app"]).exits(0);
}

fn the_layers_of_nix2container_are_compared(nix2container: &Path) {
    let mut project = FlakeProject::new();
    project.add_nix2container(nix2container);
    project.write_flake(&format!(r#"{DATED} app = imageJson [ (step "base" "echo base >$out") dated ];"#));
    let run = project.check(CHECK).exits(1);
    let [cause, path, _] = summarise_cause(&run);
    assert!(cause == "text-times" && path.ends_with("-dated/built.txt"), "{}", run.stdout);

    // The images of the report need no store.
    let files = run.json()["files"].clone();
    let [one, other] = [0, 1].map(|side| files[side].as_str().unwrap());
    assert!(project.upstream.env.quorate(&["compare", one, other]).exits(1).stdout.contains("built.txt"));

    // The signing half compares the layers too.
    project.write_flake(r#"app = imageJson [ (step "program" "cat /machine/code >$out") ];"#);
    project.upstream.env.write("machine/code", "backdoor");
    project.release("v1.0.0");
    project.upstream.env.write("machine/code", "code");
    let mut half =
        project.with_nix(project.upstream.rebuild_command_without_key(&["--build-only", "builds"]));
    project.upstream.without_key_files(|| ProgramOutput::from_command(&mut half)).exits(0);
    project.run_shell("chmod -R u+w state; rm -r state; nix-store --gc");
    let run = project.rebuild(&["--sign-only", "builds"]).exits(1);
    assert!(first_build_detail(&run).ends_with("-program"), "{}", run.stdout);
}

fn an_import_that_changes_a_store_path_is_named(nix2container: &Path) {
    let mut project = FlakeProject::new();
    project.add_nix2container(nix2container);
    project.write_flake(&format!(
        r#"{DATED} app = imageJson [ (step "version" "echo '${{builtins.readFile "${{dated}}/built.txt"}}' >$out") ];"#
    ));
    let [cause, path, fix] = summarise_cause(&project.check(CHECK).exits(1));
    assert!(cause == "store-paths" && path.ends_with("-version"), "{cause} {path}");

    let mut find_import = project.shell_command(&format!("cd origin; {}", fix.replace("NAME", "app")));
    ProgramOutput::from_command(&mut find_import).exits(1).notes("-dated.drv");
}

/// The derivations for the other system run the programs of this machine, so no emulator is needed.
fn one_run_builds_the_images_of_the_module_for_two_platforms(nix2container: &Path) {
    let mut project = FlakeProject::new();
    project.add_nix2container(nix2container);
    let upstream = &project.upstream;
    upstream.env.edit_policy(&format!("\"linux/{}\"", OWN_PLATFORM.0), "\"linux/amd64\", \"linux/arm64\"");
    project.run_shell(&format!(
        "mkdir -p origin/tests/peers; cp -r {ROOT}/nix origin; cp -r {ROOT}/tests/peers/nix origin/tests/peers"
    ));
    upstream.env.write(
        "origin/flake.nix",
        r#"{ outputs = _: let
          imagesWith = system: let
            real = import ./tests/peers/nix/real.nix { inherit system; tools = "/tools:/usr/bin:/bin"; };
          in (import ./tests/peers/nix/module.nix {
            inherit real;
            settings.quorate.images = { enable = true; registry = "r.example"; linuxSystems = [ "x86_64-linux" "aarch64-linux" ]; };
            perSystem = _: { quorate.images.images.app.packages = [ (real.pkgs.text "etc/motd" system) ]; };
          }).flake.images;
        in { images = { inherit (imagesWith "x86_64-linux") app; inherit (imagesWith "aarch64-linux") app-aarch64; }; }; }"#,
    );

    let commit = upstream.commit_and_tag("v1.0.0");
    project.run_shell(
        "build() { nix build --extra-platforms 'x86_64-linux aarch64-linux' \"$@\"; }
         build ./origin#images.app -o amd64; build ./origin#images.app-aarch64 -o arm64",
    );
    upstream.publish(&commit, &["amd64", "arm64"]);
    for (result, system) in [("amd64", "x86_64-linux"), ("arm64", "aarch64-linux")] {
        upstream.vote(&commit, V1, result, &["--platform", system]);
    }

    let options = ["--platform", "amd64,arm64", "--package", "amd64=images.app,arm64=.#images.app-aarch64"];
    assert_eq!(list_build_statuses(&project.rebuild(&options).exits(0)), ["v1.0.0 voted", "v1.0.0 voted"]);
    assert!(upstream.is_approved(&commit));
}

/// Evaluates the module, and starts its command with the credentials and variables that systemd would pass.
fn the_service_of_the_nixos_module_votes() {
    let project = FlakeProject::new();
    let env = &project.upstream.env;
    let folder = env.folder().display();
    let evaluate = |settings: &str| {
        env.write("settings.nix", format!("import {ROOT}/tests/peers/nix/rebuilder.nix {{ {settings} }}"));
        ProgramOutput::from_command(&mut project.shell_command("nix eval --json --file settings.nix"))
    };
    let read = |settings: &str| serde_json::from_str::<Value>(&evaluate(settings).exits(0).stdout).unwrap();

    let enabled =
        format!(r#"enable = true; policyFile = "{folder}/quorate.toml"; extraArgs = [ "--since" "any" ];"#);
    assert_eq!(read(""), json!({}));
    let key_in_store = evaluate(&format!("{enabled} keyFile = ./basement.key;")).exits(1);
    assert!(key_in_store.stderr.contains("the option keyFile"), "{}", key_in_store.stderr);

    let config =
        read(&format!(r#"{enabled} keyFile = "/etc/home.key"; registryAuthFile = "/etc/auth.json";"#));
    let service = &config["systemd"]["services"]["quorate-rebuilder"];
    let unit = &service["serviceConfig"];
    assert_eq!(unit["LoadCredential"], json!(["key:/etc/home.key", "auth.json:/etc/auth.json"]));
    assert_eq!(config["users"]["users"][unit["User"].as_str().unwrap()]["isSystemUser"], true);
    assert_eq!(unit["ExecStart"][0], "/store/quorate/bin/quorate");

    project.write_flake(r#"app = image "echo code >program";"#);
    let commit = project.release("v1.0.0");
    project.run_shell("mkdir credentials; mv basement.key credentials/key; echo {} >credentials/auth.json");
    let arguments: Vec<&str> =
        unit["ExecStart"].as_array().unwrap().iter().filter_map(Value::as_str).collect();
    let mut command = project
        .with_nix(project.upstream.rebuilder_command(quorate_support::quorate_program(), &arguments[1..]));
    for (name, value) in service["environment"].as_object().unwrap() {
        let value = value.as_str().unwrap().replace("%d", &format!("{folder}/credentials"));
        command.env(name, value.replace("%S", &folder.to_string()));
    }

    let has_voted = |output: &str| output.contains("identical, voted").then_some(());
    let _service = ServerProcess::start(&mut command, &env.path("service.log"), has_voted);
    assert!(project.upstream.is_approved(&commit));
}
