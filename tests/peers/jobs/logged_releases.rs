//! A project of `init` with a release log, on a real Gitea: from an existing `latest` to a quorum of two.

use std::fs;
use std::path::Path;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_bed::Witness;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::registries::{PASSWORD, USER};
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, build_image};

use super::forge_project::VotesIn::ProjectRepository;
use super::forge_project::{ForgeProject, REPOSITORY, RUNNER_LABELS, WORKFLOW, assert_contains};
use super::gitea::Gitea;
use super::manual::{read_printed_block, replace_printed};
use super::raised_quorum::{assert_nothing_needs_attention, preview_policy};

const PAGE: &str = "guides/release-log.md";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    use Peer::{Buildkit, Bwrap, ForgeModules, GiteaRunner, Node, Skopeo};
    let needs = [Peer::Gitea, ForgeModules, GiteaRunner, Node, Bwrap, Buildkit, Skopeo];
    vec![peers.trial("logged_releases::the_log_protects_latest_after_a_raised_quorum", needs, raise_quorum)]
}

fn raise_quorum([gitea, modules, runner, node, bwrap, buildkit, skopeo]: [&Path; 7]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
    let mut project = ForgeProject::create(&gitea, buildkit);
    fs::write(project.home.path().join("old.tar"), build_image("amd64", "old").docker_archive()).unwrap();
    copy_to_latest(&project, skopeo, "docker-archive:../old.tar");

    project.write("Dockerfile", "FROM scratch\nCOPY message /\n");
    project.adopt_quorate(&["--platform=amd64"]);
    let _witnesses = set_up_log(&project);
    for version in ["1.4.2", "1.4.3"] {
        let run = project.push_version(version);
        project.finish_release(&run, version, ProjectRepository);
        assert_eq!(project.resolve("latest"), project.releases[version]);
    }

    project.add_second_builder();
    project.let_second_builder_push();
    assert_contains(&project.run_one_round_of_second_builder(), "2 new votes");
    project.edit("quorate.toml", "quorum = 1", "quorum = 2");
    preview_policy(|script| shell(&project, script)).exits(0);
    project.push_changes("Require two builders");

    // Both releases have two votes now, but the log has them with a quorum of one.
    project.verify("latest", ProjectRepository).exits(0);
    copy_to_latest(&project, skopeo, &format!("docker://{}", project.image("1.4.2")));
    assert_contains(&project.verify("latest", ProjectRepository).exits(1).stdout, "\"tag-outdated\"");

    let run = project.push_version("1.5.0");
    project.cast_second_vote(&run, "1.5.0", ProjectRepository);
    project.finish_release(&run, "1.5.0", ProjectRepository);
    assert_eq!(project.resolve("latest"), project.releases["1.5.0"]);
    project.verify("latest", ProjectRepository).exits(0);

    assert_contains(&project.run_one_round_of_second_builder(), " 0 open");
    assert_nothing_needs_attention(|script| shell(&project, script), &["1.5.0", "1.4.3", "1.4.2"]);
}

/// Follows "Set up the log", and gives the key to the release job.
fn set_up_log(project: &ForgeProject<'_>) -> [Witness; 3] {
    let block = read_printed_block(PAGE, "quorate anchor key");
    let command = block.lines().next().unwrap().trim_start_matches("$ ");
    let command =
        replace_printed(command, "ghcr.io/acme/app", &format!("{}/{REPOSITORY}", project.gitea.host()));
    let log =
        ProgramOutput::from_command(shell(project, &command).current_dir(project.checkout())).exits(0).stdout;

    let mut list =
        replace_printed(&read_printed_block(PAGE, "quorum most"), "log ghcr.io/acme/app+…\n", &log);
    // A tag may stay behind the log for ten minutes after a cosignature.
    let an_hour_ago = u64::try_from(jiff::Timestamp::now().as_second()).unwrap() - 3600;
    let witnesses = ["one", "two", "three"].map(|number| {
        let name = format!("witness-{number}.example");
        let witness = Witness::start(&name);
        witness.add_log(log.trim().trim_start_matches("log "));
        witness.set_time(Some(an_hour_ago));
        list = replace_printed(
            &list,
            &format!("{name}+… https://{name}/"),
            &format!("{} {}", witness.key(), witness.url()),
        );
        witness
    });
    project.write("releases.tlog", &list);
    project.write("quorate.toml", &(project.read("quorate.toml") + &read_printed_block(PAGE, "[[anchor]]")));

    project.add_secret("LOG_KEY", &project.read("../releases.key"));
    let variables = read_printed_block(PAGE, "secrets.LOG_KEY");
    project.edit(WORKFLOW, "      CANDIDATE:", &format!("{variables}      CANDIDATE:"));
    project.push_changes("Keep a release log");
    witnesses
}

/// Writes `latest` without `quorate`.
fn copy_to_latest(project: &ForgeProject<'_>, skopeo: &Path, source: &str) {
    let mut copy = project.command(skopeo.to_str().unwrap());
    copy.args(["copy", "--all", "--insecure-policy", "--src-tls-verify=false", "--dest-tls-verify=false"]);
    copy.args(["--src-no-creds", &format!("--dest-creds={USER}:{PASSWORD}")]);
    run_successfully(copy.args([source, &format!("docker://{}", project.image("latest"))]));
}

fn shell(project: &ForgeProject<'_>, script: &str) -> Command {
    let mut shell = project.command("sh");
    shell.args(["-ec", script]).env("QUORATE_TRUSTED_ROOT", "trusted_root.json");
    shell
}
