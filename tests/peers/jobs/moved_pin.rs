//! The jobs that the `init` of the last release wrote, with today's actions and program.
//! [`super::private_repository`] runs its workflow for Gitea.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::Auth;
use quorate_support::peers::{Peer, Peers};
use quorate_support::quorate_program;

use super::first_releases::{INCLUDE, Project, run_workflow};
use super::gitlab::GitLab;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("moved_pin::on_github", [Peer::Act], |[act]| release_on_github(act)),
        peers.trial("moved_pin::on_gitlab", [Peer::Node, Peer::ForgeModules], release_on_gitlab),
    ]
}

/// The workflow of the last release for a forge, with the registry of a test.
pub(super) fn read_released_workflow(forge: &str, registry: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/released/workflows/{forge}.yml"));
    fs::read_to_string(file).unwrap().replace("registry.example", registry)
}

/// A project with the old workflow in `file`.
fn create_project<'a>(program: &'a Path, host: &str, file: &str) -> Project<'a> {
    let project = Project::new(program, &format!("https://{host}/acme/app"), "ci", Auth::None);
    let (forge, _) = host.split_once('.').unwrap();
    let options = ["--offline", "--platform=amd64", "--build=make", "--job-image=a.example/ci:1"];
    project.init(
        quorate_program(),
        &[&options[..], &["--public-key=../github.key.pub", "--forge", forge]].concat(),
    );

    let env = &project.checkout.env;
    env.write(&format!("repository/{file}"), read_released_workflow(forge, &env.host()));
    project
}

/// Checks out a new git tag, which the default branch has left behind.
fn check_out_version(project: &Project<'_>) {
    project.tag("1.0.0");
    project.checkout.git(&["commit", "-q", "--allow-empty", "-m", "later work"]);
    project.checkout.git(&["checkout", "-q", "v1.0.0"]);
}

fn release_on_github(act: &Path) {
    let mut project = create_project(act, "github.com", ".github/workflows/release-images.yml");
    project.checkout.secrets = vec![("BUILDER_KEY", project.checkout.secrets[0].1.clone())];
    project.checkout.left =
        Some(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/actions/stubs/script").into());
    project.checkout.adapt_for_act(&["quorate-images.yml", "quorate-release.yml"]);
    check_out_version(&project);

    run_workflow(&project.checkout, ".github");
    project.quorate(&["verify"], "latest").exits(0);
}

fn release_on_gitlab([node, modules]: [&Path; 2]) {
    let project = create_project(node, "gitlab.example", ".gitlab/release-images.yml");
    project.checkout.env.write("repository/.gitlab-ci.yml", INCLUDE);
    check_out_version(&project);

    let mut gitlab = GitLab::new(&project.checkout, [node, modules]);
    gitlab.set("CI_COMMIT_TAG", "v1.0.0");
    gitlab.create_pipeline(&project.checkout).run(&[]).assert_passed();
    project.quorate(&["verify"], "latest").exits(0);
}
