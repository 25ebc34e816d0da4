//! Honest flakes with submodules, LFS files or a link as their output get a vote, and never a dissent.

use libtest_mimic::Trial;
use quorate_support::SOURCE;
use quorate_support::flake_project::FlakeProject;
use quorate_support::git_server::GitServer;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{first_build_detail, list_build_statuses};

use super::machines::is_nix_before;

const ADD_THEME: &str =
    "git config --global protocol.file.allow always; git init -q theme; echo serif >theme/font
    git -C theme add .; git -C theme -c user.name=a -c user.email=a@r.example commit -qm theme
    git -C origin submodule -q add ../theme";

pub(super) fn trials(peers: &Peers) -> Vec<Trial> {
    let tests: [(&str, fn()); 4] = [
        ("an_unused_submodule_causes_no_dissent", unused_submodule),
        ("a_flake_that_asks_for_its_submodules_gets_them", requested_submodules),
        ("an_output_that_links_to_its_image_gets_its_vote", linked_image),
        ("an_output_that_leaves_the_store_is_not_read", link_to_the_machine),
    ];
    let trial = |(name, test): (&str, fn())| {
        peers.trial(&format!("rebuild_sources::{name}"), [Peer::Nix, Peer::Bwrap], move |_| test())
    };

    let mut trials = Vec::from(tests.map(trial));
    let needs = [Peer::Nix, Peer::Bwrap, Peer::GitLfs];
    trials.push(
        peers.trial("rebuild_sources::an_unused_lfs_file_fails_no_build", needs, |_| unused_lfs_file()),
    );
    trials
}

fn unused_submodule() {
    let project = FlakeProject::new();
    let upstream = &project.upstream;
    project.write_flake(r#"app = image "ls ${./.} >files";"#);
    project.run_shell(ADD_THEME);
    let commit = project.release("v1.0.0");

    project.rebuild(&["--record-dissent"]).exits(0);
    assert!(upstream.is_approved(&commit));
}

/// The submodule has a relative address.
fn requested_submodules() {
    let project = FlakeProject::new();
    let upstream = &project.upstream;
    let packages = r#"app = image "cat ${./.}/theme/font >font";"#;
    project.write_flake(packages);
    project.run_shell(ADD_THEME);
    let forge = GitServer::start(upstream.env.folder());
    let source = ["--source", &forge.url("origin"), "--source-uri", SOURCE, "--policy", "quorate.toml"];
    let release = |tag: &str, installable: &str| {
        let commit = upstream.commit_and_tag(tag);
        project.run_shell(&format!("cd origin; nix build '{installable}' --out-link ../first"));
        project.publish_first_build(&commit, tag);
    };
    let rebuild = |more: &[&str]| project.rebuild(&[&source, more].concat());

    release("v1.0.0", ".?submodules=1#app");
    rebuild(&[]).exits(3).notes("use `--package '.?submodules=1#app'`");
    rebuild(&["--package", ".?submodules=1#app"]).exits(0);

    project.write_flake_in(".", "self.submodules = true;", packages);
    if is_nix_before(&project, "2.27") {
        project.check(&["--package", "app"]).exits(3).notes("`inputs.self` needs Nix 2.27 or later");
    } else {
        release("v1.1.0", ".?submodules=1#app");
        assert_eq!(list_build_statuses(&rebuild(&[]).exits(0)), ["v1.0.0 already", "v1.1.0 voted"]);
    }
}

/// No server has the content of the file.
fn unused_lfs_file() {
    let project = FlakeProject::new();
    project.write_flake(r#"app = image "echo code >program";"#);
    let pointer =
        format!("version https://git-lfs.github.com/spec/v1\noid sha256:{}\nsize 5\n", "1".repeat(64));
    project.upstream.env.write("origin/picture.png", pointer);
    project.upstream.env.write("origin/.gitattributes", "*.png filter=lfs");
    let commit = project.upstream.commit_and_tag("v1.0.0");
    project.run_shell(
        "git lfs install --skip-repo; GIT_LFS_SKIP_SMUDGE=1 nix build ./origin#app --out-link first",
    );
    project.publish_first_build(&commit, "v1.0.0");

    project.rebuild(&[]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

/// The policy compares narHashes. `attest --result` hashes the link, and the CI jobs hand over its target.
fn linked_image() {
    let project = FlakeProject::new();
    for (tag, hand_over) in [("v1.0.0", "mv link first"), ("v1.1.0", "cp -L link first; rm link")] {
        project.write_flake(&format!(
            r#"folder = step "folder" "mkdir $out; ln -s ${{image "touch {tag}"}} $out/image.tar";
               app = step "app" "ln -s ${{folder}}/image.tar $out";"#
        ));
        let commit = project.upstream.commit_and_tag(tag);
        project.run_shell(&format!("nix build ./origin#app --out-link link; {hand_over}"));
        project.publish_first_build(&commit, tag);
    }

    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(0)), ["v1.0.0 voted", "v1.1.0 voted"]);
    project.check(&["--package", "app"]).exits(0);
}

/// The target is the right image.
fn link_to_the_machine() {
    let project = FlakeProject::new();
    let copy = project.upstream.env.path("copy.tar");
    project.write_flake(&format!(
        r#"app = image "touch a"; link = step "link" "ln -s {} $out";"#,
        copy.display()
    ));
    project.release("v1.0.0");
    project.run_shell("cp nix/store/*-image copy.tar");

    let run = project.rebuild(&["--package", "link"]).exits(3);
    assert!(first_build_detail(&run).ends_with("it is a link that leaves the Nix store"), "{}", run.stdout);
}
