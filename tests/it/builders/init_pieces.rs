//! `init --pieces` with an address that has no commit. A folder stands in for github.com.

use quorate_support::{ProgramOutput, quorate_program, run_git};

use super::checkout::{Checkout, GITHUB_WORKFLOW, project_with};

const TAG: &str = concat!("ci-v", env!("CARGO_PKG_VERSION"));

/// A project, and a function that runs git in the published copy.
fn start_with_copy() -> (Checkout, impl Fn(&[&str]) -> String) {
    let checkout = project_with(&[("Dockerfile", "FROM scratch\n")]);
    let copy = checkout.home().join("github/OWNER/quorate");
    std::fs::create_dir_all(&copy).unwrap();

    let git = move |arguments: &[&str]| run_git(&copy, arguments).trim().to_owned();
    git(&["init", "--quiet"]);
    git(&["commit", "--quiet", "--allow-empty", "--message", "Source"]);
    (checkout, git)
}

fn run_init(checkout: &Checkout, pieces: &str, more: &[&str]) -> ProgramOutput {
    let mut init = checkout.command(quorate_program());
    // The registry is on a closed port of this machine.
    let registry = quorate_bed::ClosedPort::reserve();
    init.args(["init", "--platform", "amd64", "--image", &format!("{}/acme/app", registry.host())]);
    init.args(["--pieces", pieces]).args(more).env_remove("QUORATE_INIT_OFFLINE");

    let redirect = format!("url.{}/.insteadOf", checkout.home().join("github").display());
    init.env("GIT_CONFIG_COUNT", "1")
        .env("GIT_CONFIG_KEY_0", redirect)
        .env("GIT_CONFIG_VALUE_0", "https://github.com/");
    ProgramOutput::from_command(&mut init)
}

#[test]
fn the_commit_of_this_version_is_pinned_and_shown() {
    for (address, annotation) in [
        ("github.com/OWNER/quorate", &[][..]),
        ("https://github.com/OWNER/quorate.git", &["--message", "Annotated"]),
        ("git@github.com:OWNER/quorate", &[]),
    ] {
        let (checkout, git) = start_with_copy();
        git(&[&["tag", TAG], annotation].concat());
        let commit = git(&["rev-parse", "HEAD"]);
        git(&["commit", "--quiet", "--allow-empty", "--message", "Later"]);
        git(&["tag", "ci-v999.0.0"]);

        run_init(&checkout, address, &[]).exits(0).notes(&format!(
            "note: the jobs pin {commit}, the commit of `{TAG}` in https://github.com/OWNER/quorate\n"
        ));
        assert!(checkout.read(GITHUB_WORKFLOW).contains(&format!("images.yml@{commit}")), "{address}");
    }
}

#[test]
fn nothing_is_written_without_the_git_tag() {
    let (checkout, git) = start_with_copy();
    git(&["tag", "ci-v0.1.0"]);
    git(&["branch", &format!("refs/tags/{TAG}")]);
    let files = checkout.files();

    run_init(&checkout, "github.com/OWNER/quorate", &[]).exits(2).notes(&format!("has no git tag `{TAG}`"));
    run_init(&checkout, "github.com/OWNER/other", &[]).exits(3).notes("cannot read the git tags");
    run_init(&checkout, "github.com/OWNER/quorate", &["--offline"]).exits(2).notes("needs a commit");
    assert_eq!(checkout.files(), files);
}

#[test]
fn the_jobs_need_the_version_of_this_program() {
    let script = include_str!("../../../.github/actions/setup/version.sh");
    let line = concat!("needed_version=", env!("CARGO_PKG_VERSION"));
    assert!(script.lines().any(|found| found == line), "write `{line}` in .github/actions/setup/version.sh");
}
