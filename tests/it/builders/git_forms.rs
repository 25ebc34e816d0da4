//! Builders vote in repositories with other object formats, partial clones, and git tags of git tags.

use std::fs;

use quorate_support::upstream::{UpstreamProject, list_build_statuses};
use quorate_support::{ProgramOutput, SOURCE, clean_command, run_git};

use super::fake_nix::{IMAGE, new_project, publish_and_vote, publish_candidate};

/// Gives the second builder a git with other defaults for new repositories.
fn set_git_defaults(project: &UpstreamProject, hash: &str) {
    let git = ProgramOutput::from_command(clean_command("sh").args(["-c", "command -v git"])).stdout;
    let defaults = format!(
        "GIT_DEFAULT_HASH=${{GIT_DEFAULT_HASH:-{hash}}} GIT_DEFAULT_REF_FORMAT=${{GIT_DEFAULT_REF_FORMAT:-reftable}}"
    );
    project.install_script("git", &format!("{defaults} exec {} \"$@\"", git.trim()));
}

#[test]
fn each_object_format_is_rebuilt_under_each_default() {
    for (format, other) in [("sha1", "sha256"), ("sha256", "sha1")] {
        let project = new_project();
        fs::remove_dir_all(project.env.path("origin/.git")).unwrap();
        for folder in ["origin", "library"] {
            run_git(project.env.folder(), &["init", "--quiet", "--object-format", format, folder]);
        }
        // This leaves a mirror without refs.
        project.rebuild(&[]).exits(0);

        let library = project.env.path("library");
        let address = "https://github.com/acme/library";
        run_git(&library, &["commit", "--quiet", "--allow-empty", "--message", "one"]);
        run_git(
            project.env.folder(),
            &["config", "--global", &format!("url.{}.insteadOf", library.display()), address],
        );
        project.git(&["-c", "protocol.file.allow=always", "submodule", "--quiet", "add", "../library"]);
        let script = "test -e library/.git && test ! -e .git/reftable && cp $SYSTEM.tar \"$RESULT\"";

        for (tag, default) in [("v1.0.0", other), ("v1.1.0", format), ("v1.2.0", other)] {
            set_git_defaults(&project, default);
            let commit = publish_and_vote(&project, tag);
            project.build_only(&["--build", script]).exits(0);
            project.rebuild(&["--sign-only", "builds"]).exits(0);
            assert!(project.is_approved(&commit), "{format}: {tag}");
        }
    }
}

#[test]
fn a_git_tag_of_a_git_tag_is_rebuilt() {
    let project = new_project();
    let commit = publish_candidate(&project, "v1.1.0-rc.1", "one");
    for (tag, object) in [("v1.1.0", "v1.1.0-rc.1"), ("tree", "HEAD^{tree}"), ("of-tree", "tree")] {
        project.git(&["tag", "--message", tag, tag, object]);
    }
    project.vote(&commit, "refs/tags/v1.1.0", IMAGE, &[]);
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(0)), ["v1.1.0 voted", "v1.1.0-rc.1 waiting"]);
}

/// Clones `v1.1.0` into the folder `job`, and runs `prepare` there. The vote of that checkout must complete the release.
fn check_vote_in_clone(option: &str, prepare: &[&str]) {
    let project = new_project();
    project.git(&["config", "uploadpack.allowFilter", "true"]);
    project.env.write("origin/README", "the parent has other files");
    project.commit_and_tag("v1.0.0");
    let commit = publish_and_vote(&project, "v1.1.0");
    project.env.edit_policy("targets", "refs = ['refs/tags/v1.1.0']\ntargets");

    let origin = format!("file://{}", project.env.path("origin").display());
    let job = project.env.path("job");
    run_git(project.env.folder(), &["clone", "--quiet", option, "--branch", "v1.1.0", &origin, "job"]);
    run_git(&job, &["config", "remote.origin.url", SOURCE.trim_start_matches("git+")]);
    run_git(&job, &["config", "protocol.allow", "never"]);
    run_git(&job, prepare);

    let mut attest = project.env.command(&["attest", &project.candidate(&commit), "--key", "../garnix.key"]);
    attest.args(["--policy", "../quorate.toml", "--trusted-root", "../root.json"]);
    attest.args(["--target", "app", "--result", "x86_64-linux.tar"]);
    ProgramOutput::from_command(attest.current_dir(job)).exits(0);
    assert!(project.is_approved(&commit));
}

#[test]
fn a_partial_clone_gives_a_vote() {
    check_vote_in_clone("--filter=tree:0", &["config", "log.showSignature", "true"]);
}

#[test]
fn the_checkout_of_a_git_tag_of_a_git_tag_gives_a_vote_for_its_version() {
    check_vote_in_clone("--depth=1", &["tag", "--force", "--message", "again", "v1.1.0", "v1.1.0"]);
}

#[test]
fn the_source_of_a_vote_is_the_first_url_of_the_origin() {
    check_vote_in_clone("--depth=1", &["remote", "set-url", "--add", "origin", "https://git.example/copy"]);
}
