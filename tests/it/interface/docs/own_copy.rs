//! The steps of `install.md` that publish a copy of this project. The group `peers` runs its workflow.

use quorate_support::{ProgramOutput, clean_command, run_git};

use super::pages::read;

const INSTALL: &str = "docs/install.md";

#[test]
fn each_artifact_lasts_as_long_as_a_failed_job_may_be_repeated() {
    assert!(read(INSTALL).contains("repeat the failed job within seven days"));

    let workflow = read(".github/workflows/publish.yml");
    let days = workflow.split("retention-days:").skip(1).filter_map(|rest| rest.split_whitespace().next());
    assert_eq!(days.collect::<Vec<_>>(), ["7"; 3]);
}

#[test]
fn the_push_creates_no_git_tag_if_main_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let git = |arguments: &[&str]| run_git(folder.path(), arguments);
    git(&["init", "--quiet", "--initial-branch=main"]);
    git(&["init", "--quiet", "--bare", "copy"]);
    for message in ["release", "update of the copy"] {
        git(&["commit", "--quiet", "--allow-empty", "--message", message]);
    }
    git(&["push", "--quiet", "copy", "HEAD:refs/heads/main"]);
    git(&["reset", "--quiet", "HEAD~"]);

    let page = read(INSTALL);
    let printed = page.lines().find(|line| line.trim().starts_with("git push")).unwrap();
    let printed = printed.replace("https://github.com/OWNER/quorate", "copy");
    let push = |line: &str| {
        ProgramOutput::from_command(clean_command("sh").args(["-c", line]).current_dir(folder.path()))
    };

    push(&printed).exits(1);
    assert_eq!(git(&["ls-remote", "--tags", "copy"]), "");
    push(&printed.replace("HEAD:refs/heads/main", "+HEAD:refs/heads/main")).exits(0);
    assert_eq!(git(&["ls-remote", "--tags", "copy"]).lines().count(), 1);
}
