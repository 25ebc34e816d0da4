//! Two years of a project. At each stop, the test only does what the message or the manual prints.

mod project;

use jiff::Timestamp;
use libtest_mimic::Trial;
use quorate_support::build_image;
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::peers::{Peer, Peers};
use serde_json::Value;

use self::project::{Build, Project};

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("two_years::without_the_referrers_api", [Peer::DockerRegistry], |[program]| {
            play_two_years(|| RealRegistry::start_distribution(program, &RegistryAccess::Open));
        }),
        peers.trial("two_years::with_the_referrers_api", [Peer::Olareg], |[program]| {
            play_two_years(|| RealRegistry::start_olareg(program));
        }),
    ]
}

fn play_two_years(start_registry: impl Fn() -> RealRegistry) {
    let first_registry = start_registry();
    let project = &mut Project::new(first_registry.host());
    project.release_next_and_check();

    for event in [add_platform, drop_platform, raise_quorum, rotate_key, revoke_stolen_key, rename_source] {
        event(project);
        project.release_next_and_check();
    }

    let second_registry = start_registry();
    move_registry(project, second_registry.host());
    project.release_next_and_check();

    for event in [waive_dissent, dispute_release, roll_back, withdraw, clean_up, lose_votes] {
        event(project);
        project.release_next_and_check();
    }

    drop(first_registry);
    project.release_next_and_check();
}

/// The command or the policy line in the guide that begins with this text.
fn find_in_guide(start: &str) -> &'static str {
    let mut parts = concat!(
        include_str!("../../../../docs/replace-key.md"),
        include_str!("../../../../docs/change-policy.md"),
        include_str!("../../../../docs/roll-back.md"),
        include_str!("../../../../docs/dissent.md"),
        include_str!("../../../../docs/clean-up.md")
    )
    .split(['\n', '`']);
    parts.find(|part| part.starts_with(start)).unwrap_or_else(|| panic!("the guide lacks `{start}`"))
}

fn add_platform(project: &mut Project) {
    project.architectures.push("riscv64");
    project.follow_hint(
        project.preview_change(r#"platforms = ["linux/amd64", "linux/arm64", "linux/riscv64"]"#),
        "since",
    );
}

fn drop_platform(project: &mut Project) {
    project.architectures.retain(|architecture| *architecture != "arm64");
    project.set_field(r#"platforms = ["linux/amd64"]"#);
    project.follow_hint(project.verify("latest"), "optional");
}

fn raise_quorum(project: &mut Project) {
    project.preview_change("quorum = 3").exits(1).notes("get their missing votes");
    project.keys.push("basement");
    for release in &project.releases {
        project.vote(release, "basement").exits(0);
    }
}

fn rotate_key(project: &mut Project) {
    project.run("key generate garnix-2.key").exits(0);
    project.keys[1] = "garnix-2";
    project.edit_policy("garnix.key.pub", "garnix-2.key.pub");

    let hint = project.verify("latest").exits(1).stderr;
    let line = hint.lines().last().unwrap().replace("OLD", "garnix.key").replace("NEW", "garnix-2.key");
    project.edit_policy(r#"key = "garnix-2.key.pub""#, &line.replace("TIME", &Timestamp::now().to_string()));
    project.vote(project.newest(), "garnix").notes("key-outside-window");
}

fn revoke_stolen_key(project: &mut Project) {
    project.run("key generate github-2.key").exits(0);
    project.keys[0] = "github-2";
    let line =
        find_in_guide(r#"keys = [{ key = "OLD"#).replace("OLD", "github.key").replace("NEW", "github-2.key");
    project.edit_policy(r#"key = "github.key.pub""#, &line);

    project.verify("latest").exits(1);
    project.vote(project.newest(), "github").notes("key-compromised");
    for release in &project.releases {
        project.vote(release, "github-2").exits(0);
    }
}

fn rename_source(project: &mut Project) {
    project.source = "git+https://github.com/acme/renamed";
    project.follow_hint(project.preview_change(&format!("sources = [{:?}]", project.source)), "sources");
}

fn move_registry(project: &mut Project, host: &str) {
    project.edit_policy(&project.host, host);
    let copy = |release: &Build| {
        project.run(&format!("promote {} --to {host}/acme/app", project.image(&release.version)))
    };

    project.follow_hint(copy(project.newest()), "names");
    for release in &project.releases {
        copy(release).exits(0);
    }
    host.clone_into(&mut project.host);
}

/// Signs a dissent about amd64, and returns the digest of its statement.
fn dissent(project: &Project, build: &Build, key: &str) -> String {
    let candidate = project.candidate(build);
    project.env.write("other.tar", build_image("amd64", "other").docker_archive());
    project
        .run(&format!(
            "attest {candidate} --builder {key} --key {key}.key --result other.tar --record-dissent {}",
            build.origin
        ))
        .exits(0);

    let report = project.run(&format!("verify {candidate}")).exits(1).stdout;
    report.split_once("statement 1").unwrap().1.split_whitespace().next().unwrap().to_owned()
}

fn waive_dissent(project: &mut Project) {
    let build = project.build();
    let statement = dissent(project, &build, "basement");
    project.vote(&build, "basement").exits(1).notes("waive it");

    let waiver = format!(
        "[[waive]]\nstatement = {statement:?}\nreason = \"a mistake\"\nuntil = 2200-01-01T00:00:00Z\n"
    );
    project.env.write("quorate.toml", project.policy() + &waiver);
    project.release(build);

    project.edit_policy("2200-01-01", "2020-01-01");
    project.verify("latest").exits(1).notes(&format!("The waiver for {statement} expired"));
    project.edit_policy("2020-01-01", "2200-01-01");
}

/// A new builder disputes the release under `latest`. The next release is the fix.
fn dispute_release(project: &mut Project) {
    project.run("key generate auditor.key").exits(0);
    let builder =
        project.run("policy add-builder auditor --operator Auditor --public-key auditor.key.pub").exits(0);
    project.env.write("quorate.toml", project.policy() + &builder.stdout);

    let disputed = project.releases.pop().unwrap();
    dissent(project, &disputed, "auditor");
    project.verify("latest").exits(1);
}

fn roll_back(project: &mut Project) {
    let older = &project.releases[project.releases.len() - 2].version;
    project
        .run(&find_in_guide("quorate promote IMAGE:VERSION").replace("IMAGE:VERSION", &project.image(older)))
        .exits(0);
    project.assert_latest(older);
}

fn withdraw(project: &mut Project) {
    let withdrawn = project.releases.pop().unwrap();
    let lines =
        project.run(&format!("policy withdraw {}", project.image(&withdrawn.version))).exits(0).stdout;
    project.env.write("quorate.toml", project.policy() + &lines);

    project.verify("latest").exits(1).notes("`quorate status`");
    let status = project.run("status -o json").exits(0).json();
    project.run(status["next"].as_str().unwrap()).exits(0);
    project.assert_latest(&project.newest().version);
}

fn list_kept_digests(row: &Value) -> &[Value] {
    row["keep"]["digests"].as_array().unwrap()
}

fn clean_up(project: &mut Project) {
    let tag = format!("git-v{}", project.newest().version);
    project.run(&format!("promote {} --untag {tag},{tag}-amd64", project.image(&tag))).exits(0);
    let [index, platform] =
        ["", "-amd64"].map(|suffix| project.run(&format!("resolve {}{suffix}", project.image(&tag))).code);
    assert_eq!(index, platform, "a registry removes both tags, or none");

    let (released, given_up): (Vec<_>, Vec<_>) =
        project.list_rows().into_iter().partition(|row| row["state"] == "released");
    assert_eq!(given_up.len(), 2);
    for digest in given_up.iter().flat_map(list_kept_digests) {
        if released.iter().all(|row| !list_kept_digests(row).contains(digest)) {
            project.delete_manifest(digest);
        }
    }
    assert_eq!(project.list_rows().len(), project.releases.len());
}

fn lose_votes(project: &mut Project) {
    let image = project.image(&project.newest().version);
    project.run(&find_in_guide("quorate pack IMAGE").replace("IMAGE", &image)).exits(0);

    let report = project.verify("latest").json();
    let images: Vec<_> = report["platforms"]
        .as_array()
        .unwrap()
        .iter()
        .chain([&report["image"]])
        .map(|part| &part["digest"])
        .collect();
    for digest in list_kept_digests(&project.list_rows()[0]).iter().filter(|digest| !images.contains(digest))
    {
        project.delete_manifest(digest);
    }
    project.verify("latest").exits(1);

    project.run(&find_in_guide("quorate attest IMAGE --bundle").replace("IMAGE", &image)).exits(0);
}
