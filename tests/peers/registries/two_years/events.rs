//! The events of a project. Each one can follow any other, and only does what a message or the manual prints.

use jiff::Timestamp;
use serde_json::Value;

use super::project::{Build, Dispute, Project};

/// An event, and its name.
pub(super) type Event = (&'static str, fn(&mut Project<'_>));

pub(super) const EVENTS: [Event; 15] = [
    ("add_platform", add_platform),
    ("drop_platform", drop_platform),
    ("raise_quorum", raise_quorum),
    ("rotate_key", rotate_key),
    ("revoke_stolen_key", revoke_stolen_key),
    ("require_log", require_log),
    ("rename_source", rename_source),
    ("move_registry", move_registry),
    ("waive_dissent", waive_dissent),
    ("dispute_release", dispute_release),
    ("roll_back", roll_back),
    ("withdraw", withdraw),
    ("clean_up", clean_up),
    ("lose_votes", lose_votes),
    ("remove_builder", remove_builder),
];

/// The command or the policy line in the guide that begins with this text.
fn find_in_guide(start: &str) -> &'static str {
    let mut parts = concat!(
        include_str!("../../../../docs/runbooks/change-policy.md"),
        include_str!("../../../../docs/runbooks/roll-back.md"),
        include_str!("../../../../docs/runbooks/dissent.md"),
        include_str!("../../../../docs/runbooks/clean-up.md")
    )
    .split(['\n', '`'])
    .map(|part| part.trim_start_matches("$ "));
    parts.find(|part| part.starts_with(start)).unwrap_or_else(|| panic!("the guide lacks `{start}`"))
}

fn add_platform(project: &mut Project<'_>) {
    project.architectures.push("riscv64");
    let platforms: Vec<_> = project.architectures.iter().map(|name| format!("linux/{name}")).collect();
    project.follow_hint(project.preview_change(&format!("platforms = {platforms:?}")), "since");
}

fn drop_platform(project: &mut Project<'_>) {
    project.architectures.retain(|architecture| *architecture != "arm64");
    project.set_field(r#"platforms = ["linux/amd64"]"#);
    project.follow_hint(project.verify("latest"), "optional");
}

fn raise_quorum(project: &mut Project<'_>) {
    project.preview_change("quorum = 3").exits(1).notes("get their missing votes");
    project.keys.push("basement");
    project.vote_again("basement");
}

fn rotate_key(project: &mut Project<'_>) {
    project.run("key generate garnix-2.key").exits(0);
    project.keys[1] = "garnix-2";
    project.env.edit_policy("garnix.key.pub", "garnix-2.key.pub");

    project.verify("latest").exits(1).notes("keep the old one in the builder's `keys`");
    let until = Timestamp::now();
    let keys =
        format!(r#"keys = [{{ key = "garnix.key.pub", until = {until} }}, {{ key = "garnix-2.key.pub" }}]"#);
    project.env.edit_policy(r#"key = "garnix-2.key.pub""#, &keys);
    // The earlier vote of the old key still counts. Verified times have whole seconds.
    quorate_bed::waiting::poll_until("the next second", || Timestamp::now().as_second() > until.as_second());
    let repeated = project.vote_with(project.newest(), "garnix", &["--again"]).exits(0).stderr;
    assert!(!repeated.contains("warning"), "{repeated}");

    let next = project.build();
    project.vote(&next, "garnix").notes("key-outside-window");
}

fn revoke_stolen_key(project: &mut Project<'_>) {
    project.run("key generate github-2.key").exits(0);
    project.keys[0] = "github-2";
    let replace =
        find_in_guide("quorate policy replace-key garnix").replace("../", "").replace("garnix", "github");
    project.run(&replace).exits(0);

    project.verify("latest").exits(1);
    project.vote(project.newest(), "github").notes("key-compromised");
    project.vote_again("github-2");
}

/// Requires log entries from now on. The votes already have them, but the first dissent does not.
fn require_log(project: &mut Project<'_>) {
    project.env.write("before.toml", project.policy());
    project.env.edit_policy(r#"transparency = "timestamp""#, r#"transparency = "rekor""#);
    project.run("status --policy before.toml --new-policy quorate.toml").exits(0);
}

fn rename_source(project: &mut Project<'_>) {
    project.source = "git+https://github.com/acme/renamed";
    project.follow_hint(project.preview_change(&format!("sources = [{:?}]", project.source)), "sources");
}

fn move_registry(project: &mut Project<'_>) {
    let host = project.next_host;
    project.env.edit_policy(project.host, host);
    let copy = |release: &Build| {
        project.run(&format!("promote {} --to {host}/acme/app", project.image(&release.tag)))
    };

    project.follow_hint(copy(project.newest()), "names");
    for release in &project.releases {
        copy(release).exits(0);
    }
    for dispute in &project.disputes {
        copy(&dispute.build).exits(1);
    }

    // Another tool copies the disputed images, without their votes.
    project.host = host;
    for Dispute { build, .. } in &mut project.disputes {
        build.tag = format!("git-v{}", build.version);
    }
    for dispute in &project.disputes {
        project.push_and_assemble(&dispute.build);
    }
}

fn waive_dissent(project: &mut Project<'_>) {
    let build = project.build();
    let statement = project.dissent(&build, "basement", "");
    project.vote(&build, "basement").exits(1).notes("waive it");

    let waiver = format!(
        "[[waive]]\nstatement = {statement:?}\nreason = \"a mistake\"\nuntil = 2200-01-01T00:00:00Z\n"
    );
    project.env.write("quorate.toml", project.policy() + &waiver);
    project.release(build);

    project.env.edit_policy("2200-01-01", "2020-01-01");
    project.verify("latest").exits(1).notes(&format!("The waiver for {statement} expired"));
    project.env.edit_policy("2020-01-01", "2200-01-01");
}

/// A new builder disputes the release under `latest`. The next release is the fix.
fn dispute_release(project: &mut Project<'_>) {
    project.add_builder("reviewer");
    let disputed = project.releases.pop().unwrap();
    project.dispute(disputed, "reviewer", "");
    project.verify("latest").exits(1);
}

/// Removes the auditor from the policy. That ends its dispute, and the release is approved again.
fn remove_builder(project: &mut Project<'_>) {
    let dispute = project.disputes.remove(0);
    let policy = project.policy();
    let start = policy.find(&format!("[[builder]]\nname = {:?}", dispute.builder)).unwrap();
    let length = policy[start..].find("\n\n").unwrap_or(policy.len() - start);
    project.env.edit_policy(&policy[start..][..length], "");

    project.verify(&dispute.build.tag).exits(0);
}

fn roll_back(project: &mut Project<'_>) {
    let older = &project.releases[project.releases.len() - 2].version;
    let dry_run = find_in_guide("quorate promote 1.4.3 --allow-rollback --dry-run")
        .replace("1.4.3", &project.image(older));
    project.run(&dry_run).exits(0);
    project.run(&dry_run.replace(" --dry-run", "")).exits(0);
    project.assert_latest(older);
    project.rolled_back.push(project.newest().version.clone());
}

fn withdraw(project: &mut Project<'_>) {
    let withdrawn = project.releases.pop().unwrap();
    project.run(&format!("policy withdraw {}", project.image(&withdrawn.version))).exits(0);

    project.verify("latest").exits(1).notes("`quorate status`");
    let status = project.run("status -o json").exits(0).json();
    project.run(status["next"].as_str().unwrap()).exits(0);
    let unmarked = project.releases.iter().rfind(|release| !project.rolled_back.contains(&release.version));
    project.assert_latest(&unmarked.unwrap().version);
}

fn list_kept_digests(row: &Value) -> &[Value] {
    row["keep"]["digests"].as_array().unwrap()
}

/// Deletes the images that are not released. The first disputed one stays, for its investigation.
fn clean_up(project: &mut Project<'_>) {
    let tag = format!("git-v{}", project.newest().version);
    project.run(&format!("promote {} --untag {tag},{tag}-amd64", project.image(&tag))).exits(0);
    let [index, platform] =
        ["", "-amd64"].map(|suffix| project.run(&format!("resolve {}{suffix}", project.image(&tag))).code);
    assert_eq!(index, platform, "a registry removes both tags, or none");

    let investigated = project.disputes.first().map(|dispute| dispute.build.version.as_str());
    let (kept, given_up): (Vec<_>, Vec<_>) = project.list_rows().into_iter().partition(|row| {
        row["state"] == "released" || investigated.is_some_and(|version| row["version"] == version)
    });
    let is_unused = |digest: &&Value| kept.iter().all(|row| !list_kept_digests(row).contains(digest));
    project.delete_manifests(given_up.iter().flat_map(list_kept_digests).filter(is_unused));

    project.disputes.truncate(1);
    assert_eq!(project.list_rows().len(), kept.len());
}

fn lose_votes(project: &mut Project<'_>) {
    let image = project.image(&project.newest().version);
    let read_step = |start| find_in_guide(start).replace("ghcr.io/acme/app:1.4.2", &image);
    project.run(&read_step("quorate pack ")).exits(0);

    let report = project.verify("latest").json();
    let images: Vec<_> = report["platforms"]
        .as_array()
        .unwrap()
        .iter()
        .chain([&report["image"]])
        .map(|part| &part["digest"])
        .collect();
    let rows = project.list_rows();
    let row = rows.iter().find(|row| row["version"] == *project.newest().version).unwrap();
    project.delete_manifests(list_kept_digests(row).iter().filter(|digest| !images.contains(digest)));
    project.verify("latest").exits(1);

    project.run(&read_step("quorate attest ghcr.io/acme/app:1.4.2 --votes")).exits(0);
}
