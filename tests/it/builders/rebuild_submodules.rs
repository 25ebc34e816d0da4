//! The submodules in the checkout of `rebuild`, with real git over HTTP. `tests/peers/builds/rebuild_lfs.rs` has LFS files.

use quorate_support::git_server::GitServer;
use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::{ProgramOutput, SOURCE, build_image, run_git};

use super::fake_nix::{new_project, publish_and_vote};

/// Lists the files of a checkout, with their modes and content.
const LIST: &str = "ls -lnR www | awk '{ print $1, $9 }' | grep -v total; cat www/theme/.git www/theme/*/.git www/theme/*/file";

/// A repository with one file. Its branch has moved on from the commit that is returned.
fn create_library_repository(
    project: &UpstreamProject,
    name: &str,
    submodule: Option<(&str, &str)>,
) -> String {
    let folder = project.env.path(name);
    run_git(project.env.folder(), &["init", "--quiet", name]);
    project.env.write(&format!("{name}/file"), name);
    if let Some((url, commit)) = submodule {
        add_submodule(project, name, "fonts", url, commit);
    }
    run_git(&folder, &["add", "file"]);
    run_git(&folder, &["commit", "--quiet", "--message", "used"]);
    let commit = run_git(&folder, &["rev-parse", "HEAD"]);
    run_git(&folder, &["commit", "--quiet", "--allow-empty", "--message", "later"]);
    commit
}

fn add_submodule(project: &UpstreamProject, parent: &str, path: &str, url: &str, commit: &str) {
    let folder = project.env.path(parent);
    std::fs::create_dir_all(folder.join(path)).unwrap();
    for (key, value) in [("path", path), ("url", url)] {
        run_git(&folder, &["config", "--file", ".gitmodules", &format!("submodule.{path}.{key}"), value]);
    }
    run_git(&folder, &["update-index", "--add", "--cacheinfo", &format!("160000,{commit},{path}")]);
    run_git(&folder, &["add", ".gitmodules"]);
}

/// Releases the project with the submodule `www/theme`, and builds it from `source` with its `build-image`.
fn build_with(
    project: &UpstreamProject,
    source: &str,
    url: &str,
    commit: &str,
    more: &[&str],
) -> ProgramOutput {
    add_submodule(project, "origin", "www/theme", url, commit);
    let script =
        format!("({LIST}) >~/seen || true; test -z \"$(git status --porcelain)\"; cp image.tar \"$RESULT\"");
    project.env.write("origin/build-image", format!("set -e; {script}"));
    project.release_image(&build_image("amd64", "one").docker_archive());
    project.build_only(
        &[&["--source", source, "--source-uri", SOURCE, "--build", "sh ./build-image"], more].concat(),
    )
}

#[test]
fn nested_submodules_are_checked_out_as_git_does() {
    let project = UpstreamProject::new();
    let server = GitServer::start(project.env.folder());
    let fonts = create_library_repository(&project, "fonts", None);
    // An ssh address on the source's host is fetched as the source is.
    let theme = create_library_repository(&project, "theme", Some(("git@127.0.0.1:fonts", &fonts)));
    let run = build_with(&project, &server.url("origin"), "../theme", &theme, &[]);
    assert_eq!(list_build_statuses(&run.exits(0)), ["v1.0.0 built"]);

    let clone = format!(
        "umask 022; git config --global url.{}.insteadOf git@127.0.0.1:; git clone -q --recursive {} job; cd job; {LIST}",
        server.url(""),
        server.url("origin")
    );
    let job = ProgramOutput::from_command(&mut project.rebuilder_command("sh".as_ref(), &["-ec", &clone]))
        .exits(0)
        .stdout;
    assert!(job.ends_with("fonts"), "{job}");
    assert_eq!(project.read("seen"), job);
}

#[test]
fn a_checkout_is_shallow_and_has_the_same_modes_in_every_folder() {
    let project = UpstreamProject::new();
    let server = GitServer::start(project.env.folder());
    create_library_repository(&project, "theme", None);
    let theme = project.env.path("theme");
    let commit = run_git(&theme, &["rev-parse", "HEAD"]);
    run_git(&theme, &["commit", "--quiet", "--allow-empty", "--message", "latest"]);
    add_submodule(&project, "origin", "theme", "../theme", &commit);
    project.commit_and_tag("v0.9.0");
    project.release_image(&build_image("amd64", "one").docker_archive());
    let script = "(for tree in . theme; do git -C $tree rev-list --all --count; done; git tag; find . -perm -2000) >~/seen; \
        cp image.tar \"$RESULT\"";
    ProgramOutput::from_command(&mut project.rebuilder_command("mkdir".as_ref(), &["-m", "g+s", "builds"]))
        .exits(0);
    project
        .build_only(&["--source", &server.url("origin"), "--source-uri", SOURCE, "--build", script])
        .exits(0);
    assert_eq!(project.read("seen"), "1\n1\nv1.0.0\n");
}

#[test]
fn another_host_is_contacted_only_if_the_owner_allows_it() {
    let project = UpstreamProject::new();
    let [server, other] = [(); 2].map(|()| GitServer::start(project.env.folder()));
    let fonts = create_library_repository(&project, "fonts", None);
    let theme = create_library_repository(&project, "theme", Some((&other.url("fonts"), &fonts)));
    let build = |more| build_with(&project, &server.url("origin"), "../theme", &theme, more);
    let refused = build(&[]).exits(2).notes(&format!("`--git-host {}`", other.host()));
    assert!(first_build_detail(&refused).contains("the submodule `www/theme/fonts`"), "{}", refused.stdout);
    assert_eq!((other.connections(), project.read("seen")), (0, String::new()));
    assert_eq!(list_build_statuses(&build(&["--git-host", &other.host()]).exits(0)), ["v1.0.0 built"]);
    assert!(project.read("seen").ends_with("fonts"));
}

#[test]
fn no_build_runs_without_a_submodule() {
    let project = UpstreamProject::new();
    let server = GitServer::start(project.env.folder());
    let (theme, local) =
        (create_library_repository(&project, "theme", None), project.env.path("theme").display().to_string());
    let source = server.url("origin").replace("//", "//ci:private-token@");
    for (url, commit, code, expected) in [
        ("../gone", &*theme, 3, "cannot fetch the submodule `www/theme`"),
        ("../theme", &*"1".repeat(40), 3, "cannot fetch the submodule `www/theme`"),
        (&*local, &*theme, 2, "would be read from this machine"),
        ("../../../theme", &*theme, 2, "its path is not valid"),
        ("ext::true", &*theme, 2, "not an https, http, ssh, git or file address"),
    ] {
        let run = build_with(&project, &source, url, commit, &[]).exits(code);
        assert!(first_build_detail(&run).contains(expected), "{url}: {}", run.stdout);
        assert!(!format!("{}{}", run.stdout, run.stderr).contains("private-token"), "{}", run.stdout);
    }
    assert!(!project.env.path("seen").exists());
    project.git(&["config", "--file", ".gitmodules", "submodule.www/theme.update", "none"]);
    let run = build_with(&project, &source, "../gone", &theme, &[]).exits(0);
    assert!(run.stderr.contains("`www/theme` stays empty"), "{}", run.stderr);
}

#[test]
fn a_local_source_has_local_submodules_if_git_permits_them() {
    let project = UpstreamProject::new();
    let theme = create_library_repository(&project, "theme", None);
    let build = |more| build_with(&project, "origin", "../theme", &theme, more);
    build(&[]).exits(3).notes("protocol.file.allow");
    project.env.write(".gitconfig", "[protocol \"file\"]\nallow = always\n");
    build(&["--retry"]).exits(0);
    assert!(project.read("seen").contains("-rw-r--r-- file"), "{}", project.read("seen"));
}

#[test]
fn a_command_of_the_project_needs_each_submodule_with_a_url() {
    let project = new_project();
    let other = GitServer::start(project.env.folder());
    add_submodule(&project, "origin", "theme", &other.url("theme"), &"1".repeat(40));
    publish_and_vote(&project, "v1.0.0");
    let build = || {
        let script = "cp $SYSTEM.tar \"$PWD/$RESULT\"";
        let half = ["--build-only", "builds", "--state", "other", "--build", script];
        project.without_key_files(|| {
            ProgramOutput::from_command(&mut project.rebuild_command_without_key(&half))
        })
    };
    let sign = || project.rebuild(&["--sign-only", "builds", "--record-dissent"]);

    let refused = build();
    assert_eq!(list_build_statuses(&refused), ["v1.0.0 invalid"]);
    assert!(first_build_detail(&refused).contains("the submodule `theme`"), "{}", refused.stdout);
    project.env.bed.registry.clear_requests();
    sign().exits(0);
    assert!(project.list_stored_manifests().is_empty());
    assert_eq!(other.connections(), 0);

    project.git(&["config", "--file", ".gitmodules", "--unset", "submodule.theme.url"]);
    project.git(&["add", ".gitmodules"]);
    let with_stray_entry = publish_and_vote(&project, "v1.1.0");
    build().notes("the submodule `theme` stays empty, because `.gitmodules` has no URL");
    sign().exits(0);
    assert!(project.is_approved(&with_stray_entry));
}
