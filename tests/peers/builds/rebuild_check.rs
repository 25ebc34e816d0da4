//! `rebuild --check` with bubblewrap, in a checkout without a key or a policy.

use std::fs;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, TestEnv, build_image, run_git};
use serde_json::{Value, json};

use super::reproducible::architecture;

/// Packs the folder `root` as the only layer of an image.
const PACK: &str = r#"
tar -c -f layer.tar --sort=name --mtime=@0 -C root .
printf '{"os":"linux","architecture":"ARCHITECTURE","rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
    "$(sha256sum layer.tar | cut -c1-64)" >config.json
echo '[{"Config":"config.json","Layers":["layer.tar"]}]' >manifest.json
tar -c -f "$RESULT" manifest.json config.json layer.tar
"#;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("rebuild_check::the_printed_fix_gives_equal_builds", [Peer::Bwrap], |_| fix_a_build()),
        peers.trial("rebuild_check::an_applied_fix_is_not_advised_again", [Peer::Bwrap], |_| {
            apply_fixes_in_vain();
        }),
        peers.trial("rebuild_check::drifting_inputs_are_warnings", [Peer::Bwrap], |_| warn_about_drift()),
        peers.trial("rebuild_check::a_failure_names_the_next_step", [Peer::Bwrap], |_| fail_to_build()),
        peers.trial("rebuild_check::one_result_can_have_all_platforms", [Peer::Bwrap], |_| {
            build_two_platforms();
        }),
    ]
}

fn create_checkout() -> TestEnv {
    let env = TestEnv::start();
    run_git(env.folder(), &["init", "--quiet", "app"]);
    env
}

fn commit_build(env: &TestEnv, commands: &str) {
    env.write(
        "app/build-image",
        format!("mkdir -p root/etc\n{commands}{}", PACK.replace("ARCHITECTURE", architecture().0)),
    );
    run_git(&env.path("app"), &["add", "--all"]);
    run_git(&env.path("app"), &["commit", "--quiet", "--message", "build"]);
}

fn check(env: &TestEnv, more: &[&str]) -> ProgramOutput {
    let mut command = env.command(&[&["rebuild", "--check", "--min-free", "0"], more].concat());
    ProgramOutput::from_command(
        command.current_dir(env.path("app")).env("QUORATE_REBUILD_STATE", env.path("state")),
    )
}

fn fix_a_build() {
    let env = create_checkout();
    commit_build(&env, "date -u >root/built; pwd >root/folder; date +%z >root/zone; uname -n >root/host");
    let report = check(&env, &["-o", "json"]).exits(1).json();
    let [unexplained, times] = &report["causes"].as_array().unwrap()[..] else { panic!("{report}") };
    let paths: Vec<&Value> =
        unexplained["entries"].as_array().unwrap().iter().map(|entry| &entry["path"]).collect();
    assert_eq!(
        json!([paths, times["cause"], report["same"]]),
        json!([["folder", "host", "zone"], "text-times", false])
    );
    let [first, second] = [0, 1].map(|at| report["files"][at].as_str().unwrap());
    assert_eq!(
        env.quorate(&["compare", first, second, "-o", "json"]).exits(1).json()["platforms"][0]["causes"],
        report["causes"]
    );

    commit_build(&env, &format!("{} >root/built", times["fixes"][1]["line"].as_str().unwrap()));
    env.write("app/build-image", "exit 1");
    let run = check(&env, &[]).exits(0).notes("changes that are not committed");
    assert!(run.stdout.starts_with("✓ two builds gave the same image"), "{}", run.stdout);
    assert!(!fs::exists(first).unwrap());
}

fn build_two_platforms() {
    let env = create_checkout();
    let items = [architecture().0, "riscv64"].map(|name| {
        let image = build_image(name, "hello");
        env.write(&format!("app/{name}.json"), image.config);
        env.write(&format!("app/{name}.tar"), image.layer);
        json!({"Config": format!("{name}.json"), "Layers": [format!("{name}.tar")]})
    });
    env.write("app/manifest.json", json!(items).to_string());
    commit_build(&env, r#"tar -c -f "$RESULT" *.json *.tar; exit"#);

    assert_eq!(check(&env, &["-o", "json"]).exits(0).json()["same"], true);
}

fn apply_fixes_in_vain() {
    let env = create_checkout();
    env.write("app/.dockerignore", "**/.git\n");
    env.write("app/Dockerfile", "FROM scratch\nRUN pip install -c constraints.txt .\nRUN mvn package\n");
    env.write("app/pyproject.toml", "[build-system]\nrequires = ['setuptools>=61']\n");
    env.write("app/pom.xml", "<date>${maven.build.timestamp}</date>\n");
    commit_build(&env, "mkdir root/.git; pwd >root/.git/index");

    let report = check(&env, &["-o", "json"]).exits(1).notes("diffoscope").json();
    let cause = &report["causes"][0];
    assert_eq!(json!([cause["fixes"], cause["appliedFixes"][0]["line"]]), json!([[], "**/.git"]));
    assert_eq!(
        [0, 1].map(|at| &report["warnings"][at]["fix"]["line"]),
        ["setuptools==VERSION", "${project.build.outputTimestamp}"]
    );
}

fn warn_about_drift() {
    let (env, base) = (create_checkout(), build_image(architecture().0, "base"));
    let digest = base.push(&env.host(), "acme/app", "base").unwrap();
    env.write(
        "app/Dockerfile",
        format!("FROM {} AS app\nRUN pip install -r requirements.txt\n", env.reference("base")),
    );
    env.write("app/requirements.txt", "bottle\n");
    commit_build(&env, "echo app:!:99999:::::: >root/etc/shadow");
    let list_fixes = |more: &[&str]| {
        let report = check(&env, &[&["-o", "json"], more].concat()).exits(0).json();
        let warnings = report["warnings"].as_array().unwrap().iter();
        warnings.map(|one| json!([one["code"], one["lineNumber"], one["fix"]["line"]])).collect::<Value>()
    };
    let expected = |digest: &str| {
        json!([
            ["unpinned-base", 1, format!("FROM {}@{digest} AS app", env.reference("base"))],
            ["unpinned-packages", 2, "pip install --require-hashes -r requirements.txt"],
            ["late-shadow-day", null, r"&& sed -i -E 's/^([^:]*:[^:]*:)[1-9][0-9]*/\1/' /etc/shadow*"],
        ])
    };
    assert_eq!(list_fixes(&[]), expected("sha256:DIGEST"));
    assert_eq!(list_fixes(&["--network"]), expected(&digest));
}

fn fail_to_build() {
    let env = create_checkout();
    check(&env, &[]).exits(2).fails_with("git commit");
    run_git(&env.path("app"), &["commit", "--quiet", "--allow-empty", "--message", "empty"]);
    check(&env, &[]).exits(2).fails_with("no script `build-image`");
    check(&env, &["--build", "echo no compiler; exit 1"])
        .exits(3)
        .notes("| no compiler")
        .notes("read the log");
    let with_clean_up = "trap 'echo cleaning' EXIT; echo 'error: no daemon'; echo 'hint: start it'; exit 1";
    check(&env, &["--build", with_clean_up]).exits(3).notes("\nhint: start it");
    check(&env, &["--build", "chown 4000000000 ."]).exits(3).notes("only has the user IDs 0 to");
    check(&env, &["--every", "1m"]).exits(2).fails_with("cannot be used with");
}
