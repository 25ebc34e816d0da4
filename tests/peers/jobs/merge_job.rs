//! The guide "Release your existing Docker build", from an existing `latest` to a quorum of two and its first month.
//! act runs its jobs as printed.
//!
//! Only placeholders, addresses and times are replaced. The actions of GitHub and Docker are stand-ins.

mod kept_build;

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::process::ServerProcess;
use quorate_support::peers::services::SigstoreServices;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, SOURCE, quorate_program, run_git};
use serde_json::json;

use super::ci_builder::{publish_on_gitea, run_round_on_gitea};
use super::first_month::FirstMonth;
use super::forge_project::{RUNNER_LABELS, assert_contains};
use super::gitea::{Gitea, use_stand_ins};
use super::manual::{
    BRANCHES_PAGE, OTHER_JOBS_PAGE, assert_output_is_shown, read_code_span, read_printed_block,
    replace_printed,
};
use super::merge_project::{BUILDER_SERVICE, GENERATE_KEY, MergeProject};
use super::raised_quorum::{assert_nothing_needs_attention, preview_policy};

pub(super) const PAGE: &str = "guides/merge-job.md";
const FORGE_PAGE: &str = "guides/forge.md";
const BUILDER_PAGE: &str = "guides/rebuilder.md";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    use Peer::{
        Act, Buildkit, Buildx, Bwrap, Cosign, DockerRegistry, ForgeModules, GiteaRunner, Nix, Nix2container,
        Node, RekorServer, SshKeygen, TimestampServer,
    };
    let mut trials = vec![
        peers.trial(
            "merge_job::a_dockerfile_gets_its_second_vote_from_a_server",
            [Act, DockerRegistry, Buildx, Buildkit, RekorServer, TimestampServer, Cosign, Bwrap, SshKeygen],
            follow_guide_with_dockerfile,
        ),
        peers.trial(
            "merge_job::a_flake_gets_its_second_vote_from_gitea",
            [
                Act,
                DockerRegistry,
                Buildx,
                Nix,
                Nix2container,
                Peer::Gitea,
                ForgeModules,
                GiteaRunner,
                Node,
                Bwrap,
                Buildkit,
            ],
            follow_guide_with_flake,
        ),
        peers.trial(
            "merge_job::other_forms_of_tags",
            [Act, DockerRegistry, Buildx, Buildkit],
            release_other_forms_of_tags,
        ),
    ];
    trials.extend(kept_build::trials(peers));
    trials
}

fn follow_guide_with_dockerfile([programs @ .., buildkit, rekor, tsa, cosign, _, _]: [&Path; 9]) {
    let services = SigstoreServices::start(rekor, tsa, cosign);
    let mut project = MergeProject::new(programs);
    project.checkout.environment =
        services.environment().map(|(name, value)| (name, value.into_string().unwrap())).into();
    project.checkout.environment.push(("QUORATE_INIT_OFFLINE", "true".to_owned()));
    project.add_dockerfile(buildkit);
    // These services have no Fulcio, so this project signs as a private one does.
    let workflow =
        release_twice_with_one_vote(&mut project, &read_block("imagetools create"), add_merge_job_with_key);

    let workflow = take_settings_from_script(&project, &workflow);
    add_second_builder(&mut project, &workflow);
    project.create_signing_key("second");
    let script = read_printed_block(BUILDER_PAGE, "--build 'sh ./build-image'");
    project.write_builder_script("second", &script);
    let rebuild = format!("cd ../second\nexec {BUILDER_SERVICE}");
    assert_contains(&run_one_round(&project, &rebuild), "nothing to build");

    release_signed_git_tag(&mut project, &workflow, "v1.5.0");
    let (server, first_round) = ServerProcess::start(
        &mut project.shell(&replace_printed(&rebuild, "10m", "5s")),
        &project.checkout.path("second/log"),
        |log| log.contains(" open\n").then(|| log.to_owned()),
    );
    let shown = project.fill_in_registry(&read_printed_block(BUILDER_PAGE, "2 new votes"));
    assert_output_is_shown(&shown, &first_round);

    project.edit_policy("quorum = 1", "quorum = 2");
    let preview = preview_policy(|script| project.shell(script)).exits(1).stdout;
    assert_eq!(
        ["1.4.2", "1.4.3", "1.5.0"].map(|version| preview.contains(version)),
        [true, true, false],
        "{preview}"
    );
    release_signed_git_tag(&mut project, &workflow, "v1.5.1");
    drop(server);

    assert_eq!(project.tag_digest("latest"), project.tag_digest("1.5.1"));
    for (tag, code) in [("latest", 0), ("1.5.0", 0), ("1.4.3", 1)] {
        verify(&project, tag).exits(code);
    }
    assert_contains(&run_one_round(&project, &rebuild), "4 earlier, 0 open");
    assert_nothing_needs_attention(|script| project.shell(script), &["1.5.1", "1.5.0"]);

    FirstMonth {
        project: &mut project,
        page: PAGE,
        workflow,
        wait: "--wait 1h",
        create_git_tag: replace_printed(&read_printed_block(BUILDER_PAGE, "gpg.format"), "v1.5.0", "v1.4.2"),
        builder_folder: "../second",
        files_of_backport: &["build-image"],
    }
    .live();
}

fn release_signed_git_tag(project: &mut MergeProject<'_>, workflow: &str, git_tag: &str) {
    project.commit(workflow, git_tag);
    project
        .run_script(&replace_printed(&read_printed_block(BUILDER_PAGE, "gpg.format"), "v1.5.0", git_tag))
        .exits(0);
    project.run_workflow_for(&format!("refs/tags/{git_tag}")).exits(0);
}

/// Writes the script of the guide that contains `text`, for a project that cannot sign its git tags. It leaves out the git tags before
/// `git_tag`. Returns the lines that start it.
fn write_script_for_unsigned_tags(project: &MergeProject<'_>, text: &str, git_tag: &str) -> String {
    let script = replace_printed(&read_printed_block(BUILDER_PAGE, text), "--signed-by allowed_signers ", "");
    let since = project.checkout.git(&["log", "-1", "--format=%cI", git_tag]);
    project.write_builder_script(
        "second",
        &replace_printed(&script, "--print-", &format!("--since {since} --print-")),
    );
    format!("cd ../second\n{BUILDER_SERVICE}")
}

fn follow_guide_with_flake(
    [act, registry, buildx, nix, nix2container, gitea, modules, runner @ ..]: [&Path; 11],
) {
    let mut project = MergeProject::new([act, registry, buildx]);
    project.add_flake(nix, nix2container);
    let steps = read_printed_block(OTHER_JOBS_PAGE, "quorate push");
    let workflow = release_twice_with_one_vote(
        &mut project,
        &replace_build_steps(&read_block("imagetools create"), &steps),
        add_policy_and_merge_job,
    );

    add_second_builder(&mut project, &workflow);
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner(runner, &RUNNER_LABELS);
    set_up_builder_job(&project, &gitea);
    run_builder_job(&project, &gitea);

    let setting = read_printed_block(BUILDER_PAGE, "QUORATE_VOTES_FROM").replace("ghcr.io", gitea.host());
    let workflow = replace_printed(&workflow, "  IMAGE: ", &format!("{setting}  IMAGE: "));
    let with_votes = |script: &str| format!("export {}\n{script}", setting.trim().replace(": ", "="));
    project.edit_policy("quorum = 1", "quorum = 2");
    preview_policy(|script| project.shell(&with_votes(script))).exits(0);

    // The vote comes after the wait, so the maintainer runs the job again.
    project
        .release(&replace_printed(&workflow, "--wait 1h", "--wait 1s"), "v1.5.0")
        .exits(1)
        .logs("1 (2 needed)");
    assert_eq!(project.tag_digest("latest"), project.tag_digest("1.4.3"));
    run_builder_job(&project, &gitea);
    project.run_workflow().exits(0);

    assert_eq!(project.tag_digest("latest"), project.tag_digest("1.5.0"));
    project.run_script(&with_votes(&read_block("quorate verify"))).exits(0);
    run_builder_job(&project, &gitea);
    assert_nothing_needs_attention(|script| project.shell(&with_votes(script)), &["1.5.0", "1.4.3", "1.4.2"]);

    // The command for a server gets the same images.
    let rebuild = write_script_for_unsigned_tags(&project, "--package image", "v1.5.0");
    assert_contains(&run_one_round(&project, &rebuild), "2 new votes");
}

/// The project has image tags with a `v`, git tags with a slash, and an older line. Later, `latest` follows its branch.
fn release_other_forms_of_tags([programs @ .., buildkit]: [&Path; 4]) {
    let mut project = MergeProject::new(programs);
    project.add_dockerfile(buildkit);
    let before = replace_printed(&read_block("imagetools create"), "tags: [v*]", "tags: [web/v*]");
    for line in ["v1.3", "v1.4"] {
        let tags = format!("${{GITHUB_REF_NAME#web/}}\" --tag \"$IMAGE:{line}");
        project
            .release(&replace_printed(&before, "${GITHUB_REF_NAME#v}", &tags), &format!("web/{line}.0"))
            .exits(0);
    }

    let workflow = add_policy_and_merge_job(&mut project, &before);
    let policy = project.read("repository/quorate.toml");
    for line in read_printed_block(BRANCHES_PAGE, "git_tags = ").lines().chain(["name = \"v{version}\""]) {
        assert_contains(&policy, line);
    }
    project.release(&workflow, "web/v1.4.2").exits(0);
    let newest = project.tag_digest("v1.4.2");

    let without_adopt = replace_printed(&workflow, " --adopt previous", "");
    project.release(&without_adopt, "web/v1.3.1").exits(1).logs("tag-unverified");
    project.release(&workflow, "web/v1.3.2").exits(0);
    assert_eq!(project.tag_digest("v1.3"), project.tag_digest("v1.3.2"));
    for tag in ["latest", "v1", "v1.4"] {
        assert_eq!(project.tag_digest(tag), newest, "{tag}");
    }

    let branch_settings = read_printed_block(BRANCHES_PAGE, r#"["refs/heads/main"]"#);
    let rule = &branch_settings[branch_settings.find("[[image.tag]]").unwrap()..];
    project.edit_policy(&rule.replace("refs/heads/main", "refs/tags/web/v*"), rule);
    project.edit_policy(r#"["refs/tags/web/v*"]"#, r#"["refs/tags/web/v*", "refs/heads/main"]"#);
    let identity = policy.split_inclusive('\n').find(|line| line.contains("san = ")).unwrap();
    project.edit_policy(
        identity,
        &format!("{identity}{}", identity.replace("refs/tags/web/v*", "refs/heads/main")),
    );
    let condition = "github.ref_type == 'tag'";
    let for_branch = format!("{condition} {}", read_code_span(BRANCHES_PAGE, "|| github.ref"));
    add_second_builder(&mut project, &replace_printed(&workflow, condition, &for_branch));
    project.run_workflow().exits(0);
    let commit = project.checkout.git(&["rev-parse", "HEAD"]);
    assert_eq!(project.tag_digest("latest"), project.tag_digest(&format!("git-{commit}")));

    // Neither build has a version tag, so the builder can only find it by its candidate.
    let search = "quorate rebuild --policy quorate.toml --builder basement --sign-only ../builds --dry-run --output json";
    let round = project.run_script(search).exits(0).json();
    for git_ref in ["refs/heads/main", "refs/tags/web/v1.3.1"] {
        let mut builds = round["builds"].as_array().unwrap().iter();
        assert!(builds.any(|build| build["ref"] == git_ref && build["status"] == "unbuilt"), "{round:#}");
    }
}

/// Releases 1.4.1 with the former workflow, and 1.4.2 and 1.4.3 with the new merge job. Returns the new workflow.
fn release_twice_with_one_vote(
    project: &mut MergeProject<'_>,
    before: &str,
    add_merge_job: fn(&mut MergeProject<'_>, &str) -> String,
) -> String {
    project.release(before, "v1.4.1").exits(0);
    assert_eq!(project.tag_digest("latest"), project.tag_digest("1.4.1"));

    let workflow = add_merge_job(project, before);
    let log = project.release(&workflow, "v1.4.2").exits(0).log;
    for output in ["tagged git-v1.4.2", "✓ attested", "✓ 1.4.2"] {
        assert_shown(project, output, &log);
    }
    let first = project.tag_digest("1.4.2");
    assert_eq!(project.tag_digest("latest"), first);

    project.release(&workflow, "v1.4.3").exits(0);
    let second = project.tag_digest("1.4.3");
    assert_eq!(
        ["latest", "1.4", "1.4.2"].map(|tag| project.tag_digest(tag)),
        [&second, &second, &first].map(String::clone)
    );
    assert_shown(project, "✓ approved", &verify(project, "latest").exits(0).stdout);
    verify(project, "1.4.2").exits(0);
    verify(project, "1.4.1").exits(1);

    // The build jobs of a branch run as before, and the merge job leaves them alone.
    project.commit(&workflow, "unreleased");
    let log = project.run_workflow_for("refs/heads/main").exits(0).log;
    assert!(!log.contains("quorate release"), "{log}");
    workflow
}

/// Creates the policy. Returns the workflow with the new merge job.
fn add_policy_and_merge_job(project: &mut MergeProject<'_>, before: &str) -> String {
    let init = project.run_script(&read_block("--only policy")).exits(0);
    assert_contains(&init.stderr, &project.fill_in_registry("image       ghcr.io/acme/app ("));
    project.pin_owner(PAGE);
    replace_merge_job(before)
}

fn add_merge_job_with_key(project: &mut MergeProject<'_>, before: &str) -> String {
    project.run_script(&read_printed_block(FORGE_PAGE, "--only policy")).exits(0);
    project.checkout.secrets = vec![("BUILDER_KEY", project.read("github.key"))];
    fs::remove_file(project.checkout.path("github.key")).unwrap();

    let environment = format!("    {}\n", read_code_span(FORGE_PAGE, "environment: "));
    let workflow = replace_line(&replace_merge_job(before), "id-token: write", &environment);
    replace_line(&workflow, "quorate release", &read_printed_block(FORGE_PAGE, "quorate release"))
}

fn replace_merge_job(before: &str) -> String {
    let build_jobs = before.split_once("  merge:\n").map_or(before, |(build_jobs, _)| build_jobs);
    build_jobs.to_owned() + &read_block("quorate release")
}

/// Generates `build-image`. Returns the workflow whose build job takes its settings from that script.
fn take_settings_from_script(project: &MergeProject<'_>, workflow: &str) -> String {
    project.run_script(&read_block("--only build-image")).exits(0);
    assert_contains(&project.run_script(&read_block("--settings")).exits(0).stdout, "build-args");

    let login = "      - uses: docker/login-action";
    let setup = "      - uses: docker/setup-buildx-action@v4\n";
    let workflow = workflow.replacen(login, &format!("{}{login}", read_block("id: settings")), 1);
    let workflow = replace_printed(&workflow, setup, &format!("{setup}{}", read_block("driver-opts")));
    set_build_inputs(&workflow, &read_block("no-cache"))
}

/// Adds each line of `inputs` to docker/build-push-action, or replaces the input with its name.
fn set_build_inputs(workflow: &str, inputs: &str) -> String {
    let start = "docker/build-push-action@v7\n        with:\n";
    inputs.split_inclusive('\n').fold(workflow.to_owned(), |workflow, line| {
        let name = &line[..=line.find(':').unwrap()];
        if workflow.contains(name) {
            replace_line(&workflow, name, line)
        } else {
            replace_printed(&workflow, start, &format!("{start}{line}"))
        }
    })
}

/// The builder creates its key beside its folder `second`, and the project commits the new policy.
fn add_second_builder(project: &mut MergeProject<'_>, workflow: &str) {
    let add_builder = read_printed_block(BUILDER_PAGE, "quorate policy add-builder");
    let script = format!(
        "mkdir ../second\ncp quorate.toml ../second\ncd ../second\n{GENERATE_KEY}\n{add_builder}mv quorate.toml ../repository"
    );
    project.run_script(&script).exits(0);
    project.commit(workflow, "unreleased");
}

/// Creates the builder's repository, as in "Rebuild in a CI job", for a project that does not sign its git tags.
fn set_up_builder_job(project: &MergeProject<'_>, gitea: &Gitea) {
    let checkout = &project.checkout;
    let of_this_machine = [("QUORATE_SOURCE_URI", SOURCE.to_owned()), ("QUORATE_MIN_FREE", "0".to_owned())];
    let variables =
        checkout.environment.iter().filter(|(name, _)| !name.starts_with("ACTIONS_")).chain(&of_this_machine);
    let settings: Vec<String> = variables.map(|(name, value)| format!("{name}: {}", json!(value))).collect();

    let jobs =
        include_str!("../../../examples/rebuilder/gitea-flake.yml").replace("git.example", gitea.host());
    let forge = checkout.path("app.git").display().to_string();
    let jobs = replace_printed(&project.fill_in_registry(&jobs), "https://github.com/acme/app", &forge);
    let jobs = replace_printed(&jobs, "QUORATE_SIGNED_BY: allowed_signers", &settings.join("\n  "));
    // The test starts each run itself, and a scheduled run would compete with it.
    let jobs = replace_printed(&jobs, "7 * * * *", "7 0 29 2 *");

    let folder = checkout.path("rebuild");
    let file = folder.join(".gitea/workflows/rebuild.yml");
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(&file, jobs).unwrap();
    use_stand_ins(&file);
    for name in ["quorate", "quorate-arm64"] {
        symlink(quorate_program(), folder.join(name)).unwrap();
    }

    run_git(&folder, &["init", "--quiet", "--initial-branch=main"]);
    run_git(&folder, &["add", "--all"]);
    run_git(&folder, &["commit", "--quiet", "--message", "Rebuild"]);
    publish_on_gitea(gitea, &folder, &project.read("basement.key"));
}

/// Runs one round on Gitea. Its runners stand for other machines, so the Nix store is emptied first.
fn run_builder_job(project: &MergeProject<'_>, gitea: &Gitea) {
    project.run_script("rm -rf ../nix/var/gcroots/auto; nix store gc").exits(0);
    run_round_on_gitea(gitea);
}

/// Runs the script of a server for one round. Returns its report.
fn run_one_round(project: &MergeProject<'_>, server: &str) -> String {
    project.run_as_builder(&replace_printed(server, " --every 10m", "")).exits(0).stdout
}

fn verify(project: &MergeProject<'_>, tag: &str) -> ProgramOutput {
    project.run_script(&replace_printed(&read_block("quorate verify"), "latest", tag))
}

/// The first code block of the guide that contains `text`.
fn read_block(text: &str) -> String {
    read_printed_block(PAGE, text)
}

fn replace_build_steps(workflow: &str, steps: &str) -> String {
    let start = workflow.find("      - uses: docker/setup-buildx-action").unwrap();
    let end = workflow.find("      - uses: actions/upload-artifact").unwrap();
    format!("{}{steps}{}", &workflow[..start], &workflow[end..])
}

fn replace_line(workflow: &str, text: &str, lines: &str) -> String {
    workflow.replace(workflow.split_inclusive('\n').find(|line| line.contains(text)).unwrap(), lines)
}

/// Asserts that `printed` has the output of the guide that contains `text`.
#[track_caller]
fn assert_shown(project: &MergeProject<'_>, text: &str, printed: &str) {
    assert_output_is_shown(&project.fill_in_registry(&read_block(text)), printed);
}
