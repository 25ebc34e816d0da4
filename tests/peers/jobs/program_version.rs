//! The jobs use no program that is older than they are. Scripts that only print a version stand in for `quorate`.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::source_tree::list_files_below;
use quorate_support::{ProgramOutput, clean_command};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// As text, 0.9.0 sorts after the version of the jobs.
const OLDER: [&str; 3] = ["0.15.0", "0.15.99", "0.9.0"];
/// As text, 0.100.0 sorts before the version of the jobs.
const RECENT: [&str; 4] = [VERSION, "0.100.0", "100.0.0", "100.0.0-rc.1"];

/// `stand_in FOLDER VERSION` writes a program. cargo installs the version COMPILED, and like the real one replaces no file.
const PRELUDE: &str = r#"
stand_in() { printf '#!/bin/sh\necho "quorate %s (5f1c2d9e8b7a)"\n' "$2" | install -D /dev/stdin "$1/quorate"; }
cargo() {
    if [ "$3" = --root ]; then root=$4; else root=$6; fi
    test ! -e "$root/bin/quorate" && stand_in "$root/bin" "$COMPILED"
}
export -f stand_in cargo
git init --quiet
"#;
/// Each job prints the version of the program that its later steps get.
const SETUP: &str = r#"TEMP=$PWD KEEP= BUILD_WITH=cargo GITHUB_PATH=path GITHUB_OUTPUT=output RUNNER_OS=Linux RUNNER_ARCH=X64 \
    FOLDER=${FOLDER-} EARLIER=${EARLIER-} bash "$ROOT/.github/actions/setup/setup.sh" >&2
touch path; PATH="$(cat path):$PATH"; quorate --version"#;
const COMPONENT: &str = r#"QUORATE_JOB_SOURCE=${SOURCE:+git.example/acme/quorate@0123}
. <(sed -n '/- &install/,/^    - / s/^      //p' "$ROOT/templates/quorate/template.yml"); quorate --version"#;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let trial = |name: &str, test: fn(&Path)| {
        peers.trial(&format!("program_version::{name}"), [Peer::Bash], move |[bash]| test(bash))
    };
    vec![
        trial("an_action_refuses_an_older_program", refuse_older_program),
        trial("a_pre_release_is_older_than_its_release", order_pre_releases),
        trial("jobs_skip_an_older_program_on_path", skip_installed_program),
        trial("setup_skips_an_older_program_of_its_inputs", skip_program_of_inputs),
        trial("the_component_refuses_an_older_source", refuse_older_source),
        peers.trial("program_version::each_action_that_runs_quorate_checks_it", [], |[]| check_actions()),
    ]
}

/// Runs a script in an empty folder. Only `bin` there can have a `quorate`.
fn run(bash: &Path, script: &str) -> ProgramOutput {
    let folder = tempfile::tempdir().unwrap();
    let home = folder.path();
    let mut shell = clean_command(bash);
    shell.args(["-eo", "pipefail", "-c", &format!("{PRELUDE}{script}")]).current_dir(home);
    shell.env("HOME", home).env("TMPDIR", home).env("PATH", format!("{}/bin:/usr/bin:/bin", home.display()));
    ProgramOutput::from_command(shell.envs([("ROOT", ROOT), ("SOURCE", ROOT), ("COMPILED", VERSION)]))
}

#[track_caller]
fn assert_uses(run: &ProgramOutput, version: &str) {
    assert_eq!(
        (run.code, &*run.stdout),
        (0, &*format!("quorate {version} (5f1c2d9e8b7a)\n")),
        "{}",
        run.stderr
    );
}

fn describe_older(version: &str) -> String {
    format!("quorate has version {version}, but these jobs need {VERSION} or later")
}

fn refuse_older_program(bash: &Path) {
    let check =
        |before: &str| run(bash, &format!("{before}; bash \"$ROOT/.github/actions/setup/version.sh\""));

    for version in RECENT {
        assert_eq!(check(&format!("stand_in bin {version}")).exits(0).stderr, "", "{version}");
    }
    for version in OLDER {
        check(&format!("stand_in bin {version}")).exits(2).notes(&describe_older(version));
    }
    check("stand_in bin unknown").exits(2).notes("does not print a version of quorate");
    check(&format!("stand_in bin {VERSION}; echo false >>bin/quorate"))
        .exits(2)
        .notes("does not print a version");
    check(":").exits(2).notes("this runner has no `quorate`");
}

fn order_pre_releases(bash: &Path) {
    for (found, needed, code) in [
        ("1.2.3-rc.1", "1.2.3", 1),
        ("1.2.3-rc.1", "1.2.3-rc.2", 1),
        ("1.2.3-rc.1", "1.2.3-rc.1", 0),
        ("1.2.3", "1.2.3-rc.1", 0),
        ("1.2.10-rc.1", "1.2.3", 0),
    ] {
        let script = format!(
            ". \"$ROOT/.github/actions/setup/version.sh\"; needed_version={needed}; is_recent_version {found}"
        );
        assert_eq!(run(bash, &script).code, code, "{found} for {needed}");
    }
}

fn skip_installed_program(bash: &Path) {
    for job in [SETUP, COMPONENT] {
        for version in RECENT {
            assert_uses(&run(bash, &format!("stand_in bin {version}; SOURCE=; {job}")), version);
        }
        for version in OLDER {
            let compiled = run(bash, &format!("stand_in bin {version}; {job}"));
            assert_uses(&compiled.notes(&describe_older(version)), VERSION);

            run(bash, &format!("stand_in bin {version}; SOURCE=; {job}"))
                .exits(2)
                .notes(&describe_older(version))
                .notes(&format!("of version {VERSION} or later"));
        }
    }
}

fn skip_program_of_inputs(bash: &Path) {
    const EARLIER: &str = "sum=$(sha256sum <given/quorate | cut -c-64); EARLIER=Linux-X64:$sum";

    for input in [
        "FOLDER=given".to_owned(),
        format!("{EARLIER}; install -D given/quorate quorate-built/quorate-$sum"),
        format!("{EARLIER}; mv given bin"),
        "export CACHE=given".to_owned(),
    ] {
        let set_up = |version: &str| run(bash, &format!("stand_in given {version}; {input}; {SETUP}"));
        assert_uses(&set_up("100.0.0"), "100.0.0");
        assert_uses(&set_up("0.9.0").notes(&describe_older("0.9.0")), VERSION);
    }

    let script = format!("stand_in given 0.9.0; stand_in bin 100.0.0; FOLDER=given; {SETUP}");
    assert_uses(&run(bash, &script), "100.0.0");
}

fn refuse_older_source(bash: &Path) {
    run(bash, &format!("COMPILED=0.9.0; {COMPONENT}"))
        .exits(2)
        .notes(&describe_older("0.9.0"))
        .notes("set the input compile-from");
}

fn check_actions() {
    let files =
        [".github/actions", ".forgejo/actions"].map(|folder| list_files_below(&Path::new(ROOT).join(folder)));
    let mut checked = 0;
    for file in files.concat().iter().filter(|file| file.ends_with("action.yml")) {
        let text = fs::read_to_string(file).unwrap();
        if let Some(first_command) = text.find("  quorate ") {
            assert!(text[..first_command].contains("/setup/version.sh\"\n"), "{}", file.display());
            checked += 1;
        }
    }
    assert_eq!(checked, 7);
}
