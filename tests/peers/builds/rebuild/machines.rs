//! `rebuild` gives the image of `nix build`, whichever Nix and emulator the machine has.

use libtest_mimic::Trial;
use quorate_support::ProgramOutput;
use quorate_support::flake_project::FlakeProject;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{first_build_detail, list_build_statuses};

use crate::builds::accounts::TestAccount;

/// Like `lib.fileset.gitTracked` in nix2container.
const CHECKS_ITS_PATH: &str =
    r#"app = assert dirOf (toString ./.) == builtins.storeDir; image "echo code >program";"#;
const CONTAINS_ITS_PATH: &str = r#"app = image "echo ${toString ./.} >program";"#;
/// All stores of `rebuild` give the same image, but not the image of `nix build`.
const BRANCHES_ON_ITS_PATH: &str =
    r#"app = image "echo ${builtins.toJSON (dirOf (toString ./.) == builtins.storeDir)} >program";"#;
/// The same, in a flake that only evaluates after a build.
const IMPORTS_AND_BRANCHES: &str = r#"word = import (step "word" "echo '\"code\"' >$out");
    app = image "echo ${word} ${builtins.toJSON (dirOf (toString ./.) == builtins.storeDir)} >program";"#;
const NEEDED_VERSION: &str = "Nix 2.27 or later";

pub(super) fn trials(peers: &Peers) -> Vec<Trial> {
    let tests: [(&str, fn()); 7] = [
        ("export_attributes_cause_no_dissent_and_cost_no_vote", export_attributes),
        ("export_attributes_without_an_effect_hide_no_dissent", unused_export_attributes),
        ("the_cause_of_a_failed_evaluation_is_the_error_of_nix", failed_evaluation),
        ("a_nix_that_cannot_hide_the_store_names_the_version_that_can", unmounted_store),
        ("a_path_outside_of_the_image_gets_its_vote_with_each_nix", path_outside_of_the_image),
        ("other_differences_are_dissents_with_each_nix", other_difference),
        ("the_emulator_of_nixos_runs_steps_and_streamed_images", emulated_build),
    ];
    let needs = [Peer::Nix, Peer::Bwrap];
    let mut trials: Vec<Trial> = tests
        .into_iter()
        .map(|(name, test)| peers.trial(&format!("rebuild_machines::{name}"), needs, move |_| test()))
        .collect();
    for account in [TestAccount::Current, TestAccount::UserWithoutIds] {
        let name = "rebuild_machines::a_flake_sees_its_source_in_the_store";
        trials.push(account.trial(peers, name, needs, |account, _| own_path(account)));
    }
    trials
}

fn own_path(account: TestAccount) {
    let project = FlakeProject::new();
    for (tag, packages) in [("v1.0.0", CHECKS_ITS_PATH), ("v1.1.0", CONTAINS_ITS_PATH)] {
        project.write_flake(packages);
        project.release(tag);
    }
    if account == TestAccount::Current {
        project.check(&["--package", "app"]).exits(0);
    }

    let run = account.run(&project.upstream, &mut project.rebuild_command(&[])).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted", "v1.1.0 voted"]);
}

/// Like `boot.binfmt.emulatedSystems`: the sandbox gets a wrapper, which starts an emulator from another store path.
///
/// Builds then need the store of the machine, so `rebuild` cannot mount its own store there.
fn project_with_emulator() -> FlakeProject {
    let mut project = FlakeProject::new();
    project.write_flake(
        r#"qemu = step "qemu" "printf '#!/bin/sh\\nexec \"$@\"\\n' >$out; chmod +x $out";
           wrapper = step "wrapper" "printf '#!/bin/sh\\nexec ${qemu} \"$@\"\\n' >$out; chmod +x $out";"#,
    );
    let wrapper =
        project.run_shell("nix build path:origin#wrapper --out-link wrapper; readlink wrapper").stdout;
    project.configure_nix(&format!("extra-sandbox-paths = /run/binfmt/aarch64-linux={}", wrapper.trim()));
    project
}

fn emulated_build() {
    let project = project_with_emulator();
    project.write_flake(
        r#"archive = image "/run/binfmt/aarch64-linux echo code >program";
           app = step "stream" "printf '#!/bin/sh\\n/run/binfmt/aarch64-linux cat ${archive}' >$out; chmod +x $out";"#,
    );
    let upstream = &project.upstream;
    let commit = upstream.commit_and_tag("v1.0.0");
    project.run_shell("nix build ./origin#app --out-link first; cp nix/store/*-image image.tar");
    upstream.publish(&commit, &["image.tar"]);
    upstream.vote(&commit, "refs/tags/v1.0.0", "first", &["--built-image", "image.tar"]);

    let run = project.rebuild(&[]).exits(0);
    assert!(upstream.is_approved(&commit) && FlakeProject::list_warnings(&run).is_empty(), "{}", run.stderr);
}

pub(super) fn is_nix_before(project: &FlakeProject, version: &str) -> bool {
    let script = format!("nix eval --expr 'builtins.compareVersions builtins.nixVersion \"{version}\"'");
    project.run_shell(&script).stdout.trim() == "-1"
}

fn project_with_attributes(file: &str, attributes: &str, packages: &str) -> FlakeProject {
    let project = FlakeProject::new();
    project.write_flake(packages);
    project.run_shell("mkdir -p origin/data origin/.git/info; echo '$Format:%H$' >origin/data/version");
    project.upstream.env.write(&format!("origin/{file}"), attributes);
    project
}

fn export_attributes() {
    for (file, attributes, script) in [
        ("data/.gitattributes", "version export-subst", "cat ${./data/version} >program"),
        (".gitattributes", "/data export-ignore", "ls ${./.} >program"),
    ] {
        let project = project_with_attributes(file, attributes, &format!(r#"app = image "{script}";"#));
        project.release("v1.0.0");

        let run = project.rebuild(&["--record-dissent"]);
        assert_eq!(list_build_statuses(&run.exits(0)), ["v1.0.0 voted"]);
    }
}

fn unused_export_attributes() {
    let packages = r#"word = builtins.readFile (step "word" "printf code >$out");
        app = image ": ${word}; cat ${./tools.nix} /machine/code >program";"#;
    let project = project_with_attributes(".gitattributes", "/data export-ignore", packages);
    project.upstream.env.write("machine/code", "other");
    project.release("v1.0.0");
    project.upstream.env.write("machine/code", "code");
    assert_eq!(list_build_statuses(&project.rebuild(&["--record-dissent"]).exits(0)), ["v1.0.0 dissented"]);
}

fn failed_evaluation() {
    let project = FlakeProject::new();
    project.write_flake("app = misspelt;");
    project.check(&["--package", "app"]).exits(3).notes("caused by: undefined variable 'misspelt'");
}

fn unmounted_store() {
    for (packages, old_check_code) in
        [(CHECKS_ITS_PATH, 2), (CONTAINS_ITS_PATH, 2), (BRANCHES_ON_ITS_PATH, 0), (IMPORTS_AND_BRANCHES, 0)]
    {
        let project = project_with_emulator();
        project.write_flake(packages);
        let commit = project.release("v1.0.0");
        project.upstream.env.bed.registry.clear_requests();

        let run = project.rebuild(&["--record-dissent"]);
        if !is_nix_before(&project, "2.27") {
            run.exits(0);
            assert!(project.upstream.is_approved(&commit));
            continue;
        }
        let run = run.exits(3);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 failed"]);
        assert!(first_build_detail(&run).contains(NEEDED_VERSION), "{}", run.stdout);
        assert!(project.upstream.list_stored_manifests().is_empty());

        let mut check =
            project.shell_command("cd origin; quorate rebuild --check --package app --state ../state");
        let check = ProgramOutput::from_command(&mut check).exits(old_check_code);
        assert_eq!(check.stderr.contains(NEEDED_VERSION), old_check_code == 2, "{}", check.stderr);
    }
}

fn path_outside_of_the_image() {
    let project = project_with_emulator();
    project.write_flake(r#"app = image ": ${toString ./.}; echo code >program";"#);
    let commit = project.release("v1.0.0");
    project.rebuild(&[]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

fn other_difference() {
    let project = project_with_emulator();
    project.write_flake(r#"app = image "cat ${./tools.nix} /machine/code >program";"#);
    project.upstream.env.write("machine/code", "backdoor");
    project.release("v1.0.0");
    project.upstream.env.write("machine/code", "code");
    assert_eq!(list_build_statuses(&project.rebuild(&["--record-dissent"]).exits(0)), ["v1.0.0 dissented"]);
}
