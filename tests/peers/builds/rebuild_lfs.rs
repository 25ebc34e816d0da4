//! The LFS files in the checkout of `rebuild`, with real git-lfs.

use std::fs;

use libtest_mimic::Trial;
use quorate_support::git_server::GitServer;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{UpstreamProject, first_build_detail};
use quorate_support::{ProgramOutput, SOURCE, build_image, run_git};

use super::reproducible::architecture;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers
            .trial("rebuild_lfs::all_files_are_fetched_or_nothing_is_built", [Peer::GitLfs], |_| all_files()),
        peers.trial("rebuild_lfs::another_server_needs_permission", [Peer::GitLfs], |_| other_server()),
        peers.trial(
            "rebuild_lfs::a_check_uses_files_that_are_not_pushed",
            [Peer::GitLfs, Peer::Bwrap],
            |_| {
                unpushed_files();
            },
        ),
    ]
}

/// Adds the LFS file `model.bin` to a repository. Its content is the name of the repository.
fn add_model(project: &UpstreamProject, repository: &str) {
    let folder = project.env.path(repository);
    run_git(&folder, &["lfs", "install", "--local"]);
    run_git(&folder, &["lfs", "track", "*.bin"]);
    project.env.write(&format!("{repository}/model.bin"), repository);
    run_git(&folder, &["add", "--all"]);
    run_git(&folder, &["commit", "--quiet", "--message", "model"]);
}

fn build_from(project: &UpstreamProject, server: &GitServer, more: &[&str]) -> ProgramOutput {
    let script = "touch model.bin; test -z \"$(git status --porcelain)\"; find . -name model.bin | sort | xargs cat >~/seen; \
        cp image.tar \"$RESULT\"";
    let source = server.url("origin");
    project.build_only(
        &[&["--source", &source, "--source-uri", SOURCE, "--retry", "--build", script], more].concat(),
    )
}

fn all_files() {
    let project = UpstreamProject::new();
    let server = GitServer::start(project.env.folder());
    run_git(project.env.folder(), &["init", "--quiet", "theme"]);
    add_model(&project, "theme");
    project.git(&["-c", "protocol.file.allow=always", "submodule", "--quiet", "add", "../theme", "theme"]);
    project.env.write("origin/.lfsconfig", "[lfs]\nfetchexclude = model.bin\n");
    add_model(&project, "origin");
    project.release_image(&build_image("amd64", "one").docker_archive());
    build_from(&project, &server, &[]).exits(0);
    assert_eq!(project.read("seen"), "origintheme");

    // A source on this machine has no LFS server.
    project.env.write(".gitconfig", "[protocol \"file\"]\nallow = always\n");
    let copy = "cat model.bin theme/model.bin >~/seen-locally; cp image.tar \"$RESULT\"";
    project.build_only(&["--source", "origin", "--source-uri", SOURCE, "--build", copy]).exits(0);
    assert_eq!(project.read("seen-locally"), "origintheme");

    fs::remove_file(project.env.path("seen")).unwrap();
    fs::remove_dir_all(project.env.path("theme/.git/lfs/objects")).unwrap();
    let run = build_from(&project, &server, &[]).exits(3);
    assert!(first_build_detail(&run).contains("cannot fetch the LFS files"), "{}", run.stdout);
    assert!(!project.env.path("seen").exists());
}

fn unpushed_files() {
    let project = UpstreamProject::new();
    let server = GitServer::start(project.env.folder());
    project.git(&["remote", "add", "origin", &server.url("empty")]);
    project.git(&["init", "--quiet", "theme"]);
    add_model(&project, "origin/theme");
    project.git(&["submodule", "--quiet", "add", &server.url("theme"), "theme"]);
    project.env.write("origin/image.tar", build_image(architecture().0, "one").docker_archive());
    add_model(&project, "origin");
    let script = "test $(cat model.bin theme/model.bin) = originorigin/theme; \
                  test -z \"$(find .git -path '*/lfs/*' -type f -links +1)\"; cp image.tar \"$RESULT\"";
    let mut check = project.env.command(&[
        "rebuild",
        "--check",
        "--state",
        "../state",
        "--min-free",
        "0",
        "--build",
        script,
    ]);
    ProgramOutput::from_command(check.current_dir(project.env.path("origin"))).exits(0);
    assert_eq!(server.connections(), 0);
}

fn other_server() {
    for key in ["lfs.url", "remote.origin.lfsurl"] {
        let project = UpstreamProject::new();
        let [server, other] = [(); 2].map(|()| GitServer::start(project.env.folder()));
        project.git(&["config", "--file", ".lfsconfig", key, &other.url("origin.git/info/lfs")]);
        add_model(&project, "origin");
        project.release_image(&build_image("amd64", "one").docker_archive());
        build_from(&project, &server, &[]).exits(2).notes(&format!("`--git-host {}`", other.host()));
        assert_eq!(other.connections(), 0);
        build_from(&project, &server, &["--git-host", &other.host()]).exits(0);
        assert_eq!(project.read("seen"), "origin");
        assert!(other.connections() > 0);
    }
}
