//! "Add a platform" of the manual, with the jobs of `init` for GitHub and GitLab. [`super::forge`] follows it on a real Gitea.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::Auth;
use quorate_support::peers::{Peer, Peers};
use quorate_support::quorate_program;
use quorate_support::waiting::poll_until;
use serde_json::Value;

use super::first_releases::{INCLUDE, Project, run_workflow};
use super::gitlab::GitLab;
use super::manual::replace_printed;

const OPTIONS: [&str; 5] = [
    "--offline",
    "--platform=amd64",
    "--public-key=../github.key.pub",
    "--job-image=a.example/ci:1",
    "--build=cp builds/$SYSTEM \"$RESULT\"",
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("new_platform::on_github", [Peer::Act], |[act]| add_on_github(act)),
        peers.trial("new_platform::on_gitlab", [Peer::Node, Peer::ForgeModules], add_on_gitlab),
    ]
}

/// Requires arm64 in a policy for later commits. Returns when the clock has passed the time of the last commit.
pub(super) fn require_arm64(policy: &str, last_commit_time: &str) -> String {
    let since = last_commit_time.parse::<i64>().unwrap() + 1;
    poll_until("the next second", || jiff::Timestamp::now().as_second() >= since);

    replace_printed(policy, "\nquorum = ", &format!("\nsince = {{ \"linux/arm64\" = {since} }}\nquorum = "))
}

pub(super) fn list_platforms(verdict: &Value) -> Vec<&str> {
    verdict["platforms"].as_array().unwrap().iter().map(|row| row["platform"].as_str().unwrap()).collect()
}

/// Releases a version before and after the change. `run` runs the jobs of a git tag.
fn add_platform(project: &Project<'_>, workflow: &str, [old, new]: [&str; 2], run: impl Fn(&str)) {
    let edit = |file: &str, change: &dyn Fn(&str) -> String| {
        let file = project.checkout.path("repository").join(file);
        fs::write(&file, change(&fs::read_to_string(&file).unwrap())).unwrap();
    };
    project.tag("1.0.0");
    run("v1.0.0");

    let time = project.checkout.git(&["log", "-1", "--format=%ct"]);
    edit("quorate.toml", &|policy| require_arm64(policy, &time));
    edit(workflow, &|jobs| replace_printed(jobs, old, new));
    project.tag("1.1.0");
    run("v1.1.0");

    for (tag, platforms) in [("1.0.0", &["linux/amd64"][..]), ("latest", &["linux/amd64", "linux/arm64"])] {
        let verdict = project.quorate(&["verify", "--output=json"], tag).exits(0).json();
        assert_eq!(list_platforms(&verdict), platforms, "{tag}");
    }
}

fn add_on_github(act: &Path) {
    let mut project = Project::new(act, "https://github.com/acme/app", "robot", Auth::None);
    project.init(quorate_program(), &OPTIONS);
    project.checkout.secrets = vec![("BUILDER_KEY", project.checkout.secrets[0].1.clone())];
    // The jobs pass the program on and hash it, which is much faster with a script.
    project.checkout.left =
        Some(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/actions/stubs/script").into());
    project.checkout.adapt_for_act(&["quorate-images.yml", "quorate-release.yml"]);

    let systems = ["}]'", r#"}, {"system": "aarch64-linux", "runs-on": "ubuntu-24.04-arm"}]'"#];
    add_platform(&project, ".github/workflows/release-images.yml", systems, |_| {
        run_workflow(&project.checkout, ".github");
        // Artifacts belong to one run.
        fs::remove_dir_all(project.checkout.path("artifacts")).unwrap();
        fs::create_dir(project.checkout.path("artifacts")).unwrap();
    });
}

fn add_on_gitlab([node, modules]: [&Path; 2]) {
    let project = Project::new(node, "https://gitlab.example/acme/app", "ci", Auth::None);
    project.checkout.env.write("repository/.gitlab-ci.yml", INCLUDE);
    project.init(quorate_program(), &OPTIONS);

    let systems = ["systems: [x86_64-linux]", "systems: [x86_64-linux, aarch64-linux]"];
    add_platform(&project, ".gitlab/release-images.yml", systems, |git_tag| {
        let mut gitlab = GitLab::new(&project.checkout, [node, modules]);
        gitlab.set("CI_COMMIT_TAG", git_tag);
        gitlab.create_pipeline(&project.checkout).run(&[]).assert_passed();
    });
}
