//! The reports lead through a stolen key, a rename, a new platform, and a new version for an existing image.

use quorate_support::{ProgramOutput, Release, TestEnv};
use serde_json::Value;

use super::witnessed_log::require_release_log;

const TAGS: &str = "tag = [{ name = '{version}', rule = 'immutable' }, { name = '{major}.{minor}', rule = 'newest' }, \
                    { name = '{major}', rule = 'newest' }, { name = 'latest', rule = 'newest', refs = ['refs/tags/v*'] }]";

/// A project with two platforms, whose releases have the votes of `github` and `garnix`.
struct Project {
    env: TestEnv,
}

impl Project {
    fn start(lines: &str) -> Self {
        Self { env: TestEnv::start().with_rules(&format!("{TAGS}\n{lines}")) }
    }

    fn run(&self, line: &str) -> ProgramOutput {
        self.env.quorate(&line.replace("APP", &self.env.repository()).split(' ').collect::<Vec<_>>())
    }

    /// Revokes the key of `garnix`, and installs a new one.
    fn replace_key(&self) {
        self.run("key generate new.key").exits(0);
        std::fs::rename(self.env.path("new.key"), self.env.path("garnix.key")).unwrap();
        let keys = "keys = [{ key = 'garnix.key.pub', revoked = 'compromised' }, { key = 'new.key.pub' }]";
        self.env.edit_policy("key = \"garnix.key.pub\"", keys);
    }

    /// Checks that the only remedy of `status` asks for a vote for this version, and casts it.
    #[track_caller]
    fn follow_vote(&self, release: &Release, version: &str, sequence: usize) {
        let text = self.run("status").exits(0).stdout;
        let git_ref = format!("refs/tags/v{version}");
        let (_, remedy) = text.split_once("\n\n").unwrap();
        assert!(!remedy.contains("\n\n") && text.lines().count() <= 30, "{text}");
        let remedy = remedy.split_whitespace().collect::<Vec<_>>().join(" ");
        let check = format!("quorate verify {}:{version}", self.env.repository());
        assert!(remedy.contains(&format!("git ref {git_ref},")) && remedy.contains(&check), "{text}");
        self.env.vote(release, "garnix", &git_ref, &sequence.to_string());
    }

    #[track_caller]
    fn assert_clean(&self) {
        let text = self.run("status").exits(0).stdout;
        assert!(!text.contains('✗') && !text.contains("\n\n"), "{text}");
    }
}

#[test]
fn eight_releases_with_a_revoked_vote_get_one_command() {
    let project = Project::start("");
    let versions = ["1.0.0", "1.1.0", "1.2.0", "1.3.0", "1.4.0", "1.4.1", "1.5.0", "1.0.1"];
    let releases: Vec<_> = versions
        .iter()
        .zip(1..)
        .map(|(version, sequence)| project.env.release_version(version, &sequence.to_string()))
        .collect();
    project.replace_key();
    project
        .run("status")
        .shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.5.0    7902699  -    1 (2 needed)  unapproved  latest, 1.5, 1.5.0, 1
1.4.1    e7f6c01  -    1 (2 needed)  unapproved  1.4.1, 1.4
1.4.0    ef2d127  -    1 (2 needed)  unapproved  1.4.0
1.3.0    4b22777  -    1 (2 needed)  unapproved  1.3, 1.3.0
1.2.0    4e07408  -    1 (2 needed)  unapproved  1.2, 1.2.0
1.1.0    d4735e3  -    1 (2 needed)  unapproved  1.1, 1.1.0
1.0.1    2c62423  -    1 (2 needed)  unapproved  1.0.1, 1.0
1.0.0    6b86b27  -    1 (2 needed)  unapproved  1.0.0
✗ `latest`, `1.5`, `1.5.0`, `1`, `1.4.1`, `1.4`, `1.4.0`, `1.3`, `1.3.0`, `1.2`,
  `1.2.0`, `1.1`, `1.1.0`, `1.0.1`, `1.0` and `1.0.0` name unapproved images:
  the votes of garnix are revoked

`1.5.0` and 15 more tags have a revoked vote. Vote only for releases that you
  know, and withdraw the others. With a valid key, repeat the builder's job for
  each release, or its `rebuild`: see `quorate explain missing`. For `1.5.0`, 1
  vote is missing on each platform: basement; rejected: garnix
  (key-compromised). Votes are needed for git ref refs/tags/v1.5.0, commit
  7902699be42c. This command shows the votes:
quorate verify server1.example/acme/app:1.5.0
--- exit code 0

"#]])
        .fits_screen();

    // `latest` could now move back to 1.2.0.
    project.env.vote(&releases[2], "garnix", "refs/tags/v1.2.0", "3");
    let remedies = project.run("status -o json").exits(0).json()["repositories"][0]["remedies"].to_string();
    assert!(remedies.contains("--adopt") && remedies.contains("regctl tag delete"), "{remedies}");
    project.follow_vote(&releases[6], "1.5.0", 7);
}

#[test]
fn an_image_with_only_the_stolen_vote_keeps_its_deletion_and_its_move_back() {
    let project = Project::start("");
    let first = project.env.release_version("1.0.0", "1");
    project.env.release_version("1.1.0", "2");
    let forged = project.env.assemble_candidate("git-3", "forged");
    project.env.vote(&forged, "garnix", "refs/tags/v1.2.0", "3");
    for tag in ["1.2.0", "1", "latest"] {
        project.env.move_tag_by_hand(tag, &forged.digest);
    }

    project.replace_key();
    project.env.vote(&first, "garnix", "refs/tags/v1.0.0", "1");
    project.run("status").shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
-        -        -    0 (2 needed)  unapproved  latest, 1.2.0, 1, git-3
  2 votes are missing on each platform: github or basement; rejected: garnix
    (key-compromised)
  ✗ `latest`, `1.2.0` and `1` name an unapproved image
1.1.0    d4735e3  -    1 (2 needed)  unapproved  1.1, 1.1.0
1.0.0    6b86b27  -    2 (2 needed)  released    1.0, 1.0.0
✗ `1.1` and `1.1.0` name unapproved images: the votes of garnix are revoked

if `1.2.0` is no release, or you give it up, remove only this tag. The registry
  must permit deletions. Other tools may delete the image with all its tags:
regctl tag delete server1.example/acme/app:1.2.0

if `latest` and `1` were moved by hand, move them back to the newest approved
  release:
quorate promote server1.example/acme/app:git-1 \
  --adopt sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

`1.1.0` and 4 more tags have a revoked vote. Vote only for releases that you
  know, and withdraw the others. With a valid key, repeat the builder's job for
  each release, or its `rebuild`: see `quorate explain missing`. For `1.1.0`, 1
  vote is missing on each platform: basement; rejected: garnix
  (key-compromised). Votes are needed for git ref refs/tags/v1.1.0, commit
  d4735e3a265e. This command shows the votes:
quorate verify server1.example/acme/app:1.1.0
--- exit code 0

"#]]);
}

#[test]
fn a_revocation_hides_neither_a_disputed_release_nor_a_wrong_tag() {
    let project = Project::start("");
    let env = &project.env;
    env.release_version("1.0.0", "1");
    env.dissent(&env.release_version("1.1.0", "2"), "garnix", "refs/tags/v1.1.0", "2");
    env.move_tag_by_hand("1.2.0", &env.approved_ref("refs/heads/main", "3").digest);

    project.replace_key();
    project.run("status").shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
-        4e07408  -    1 (2 needed)  unapproved  1.2.0, git-3
  1 vote is missing on each platform: basement; rejected: garnix
    (key-compromised)
  ✗ `1.2.0` names an unapproved image
1.1.0    d4735e3  -    1 (2 needed)  unapproved  latest, 1.1, 1.1.0, 1, git-2
  1 vote is missing on each platform: basement; rejected: garnix
    (key-compromised)
  ✗ `latest`, `1.1`, `1.1.0` and `1` name an unapproved image
1.0.0    6b86b27  -    1 (2 needed)  unapproved  1.0, 1.0.0
✗ `1.0` and `1.0.0` name unapproved images: the votes of garnix are revoked

if `1.2.0` is no release, or you give it up, remove only this tag. The registry
  must permit deletions. Other tools may delete the image with all its tags:
regctl tag delete server1.example/acme/app:1.2.0

`1.0.0` and 6 more tags have a revoked vote. Vote only for releases that you
  know, and withdraw the others. With a valid key, repeat the builder's job for
  each release, or its `rebuild`: see `quorate explain missing`. For `1.0.0`, 1
  vote is missing on each platform: basement; rejected: garnix
  (key-compromised). Votes are needed for git ref refs/tags/v1.0.0, commit
  6b86b273ff34. This command shows the votes:
quorate verify server1.example/acme/app:1.0.0
--- exit code 0

"#]]);
}

#[test]
fn a_revocation_does_not_hide_a_release_that_the_log_lacks() {
    let project = Project::start("");
    let env = &project.env;
    let _witness = require_release_log(env);
    env.promote(&env.approved_version("1.0.0", "1"), &["--release-log-key", "log.key"]).exits(0);
    env.move_tag_by_hand("1.1.0", &env.approved_version("1.1.0", "2").digest);

    project.replace_key();
    project.run("status").shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.1.0    d4735e3  -    1 (2 needed)  unapproved  1.1.0, git-2
  1 vote is missing on each platform: basement; rejected: garnix
    (key-compromised)
  ✗ `1.1.0` names an unapproved image
1.0.0    6b86b27  -    1 (2 needed)  unapproved  latest, 1.0, 1.0.0, 1
✗ `latest`, `1.0`, `1.0.0` and `1` name unapproved images: the votes of garnix
  are revoked

if `1.1.0` is no release, or you give it up, remove only this tag. The registry
  must permit deletions. Other tools may delete the image with all its tags:
regctl tag delete server1.example/acme/app:1.1.0

`1.0.0` and 4 more tags have a revoked vote. Vote only for releases that you
  know, and withdraw the others. With a valid key, repeat the builder's job for
  each release, or its `rebuild`: see `quorate explain missing`. For `1.0.0`, 1
  vote is missing on each platform: basement; rejected: garnix
  (key-compromised). Votes are needed for git ref refs/tags/v1.0.0, commit
  6b86b273ff34. This command shows the votes:
quorate verify server1.example/acme/app:1.0.0
--- exit code 0

"#]]);
}

#[test]
fn after_a_revocation_only_a_newer_candidate_is_awaited() {
    let project = Project::start("");
    let env = &project.env;
    let next = || project.run("status -o json").exits(0).json()["next"].clone();
    env.vote(&env.assemble_commit("1"), "basement", "refs/tags/v1.1.0", "1");
    env.release_version("1.1.1", "2");
    env.write("before.toml", env.read_policy());

    project.replace_key();
    project
        .run("status --policy before.toml --new-policy quorate.toml")
        .exits(1)
        .notes("merge the revocation and roll it out now");
    assert_eq!(next(), Value::Null);

    let newer = env.candidate_with_one_vote("refs/tags/v1.2.0", "3");
    assert_eq!(next(), format!("quorate promote {}", newer.reference));

    env.add_builder_fields("github", "revoked = 'compromised'");
    assert_eq!(next(), Value::Null);
}

#[test]
fn a_withdrawn_release_and_a_prerelease_lead_to_their_votes() {
    // The final version has the commit of its pre-release, or only its image.
    for final_sequence in [3, 4] {
        let project = Project::start("");
        let first = project.env.release_version("1.0.0", "1");
        let withdrawn = project.env.release_version("1.1.0", "2");
        let shared = project.env.release_version("1.2.0-rc.1", "3");
        project.env.approve(&shared, "refs/tags/v1.2.0", &final_sequence.to_string());
        project.env.promote(&shared, &[]).exits(0);
        let lines = project.run("policy withdraw APP:1.1.0").exits(0).stdout;
        project.env.add_rules(&lines);

        project.replace_key();
        project.env.vote(&first, "garnix", "refs/tags/v1.0.0", "1");
        project.follow_vote(&shared, "1.2.0", final_sequence);
        project.follow_vote(&shared, "1.2.0-rc.1", 3);
        // `rebuild --since any` skips a withdrawn release.
        assert!(project.run("explain missing").stdout.contains("IMAGE:VERSION"));
        project.follow_vote(&withdrawn, "1.1.0", 2);
        project.assert_clean();
    }
}

#[test]
fn a_revoked_vote_that_no_builder_can_replace_leads_to_a_new_key() {
    let project = Project::start("");
    project.env.release_version("1.0.0", "1");
    for builder in ["garnix", "basement"] {
        project.env.add_builder_fields(builder, "revoked = { from = 2020-01-01T00:00:00Z }");
    }
    project.run("status").shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.0.0    6b86b27  -    1 (2 needed)  unapproved  latest, 1.0, 1.0.0, 1
✗ `latest`, `1.0`, `1.0.0` and `1` name unapproved images: the votes of garnix
  are revoked

`1.0.0` and 3 more tags have a revoked vote, and no builder can replace it. Add
  a new public key to the policy (if the policy is already changed, push and
  fetch it), and run `status` again. The builder's owner creates the key:
quorate key generate ../NEW.key
--- exit code 0

"#]]);
}

#[test]
fn without_a_counted_vote_no_report_states_a_target() {
    let project = Project::start("targets = ['app']");
    project.env.edit_policy("quorum = 2", "quorum = 1");
    let release = project.env.assemble_candidate("git-1", "hello");
    project
        .env
        .attest_platforms(&release, "garnix", &["--ref", "refs/tags/v1.0.0", "--target", "app"])
        .exits(0);
    project.run("promote APP:git-1").exits(0);
    project.replace_key();
    for command in ["status", "promote APP:git-1"] {
        let text = project.run(command).stdout;
        assert!(text.contains("key-compromised") && !text.contains("target app"), "{text}");
    }
}

#[test]
fn a_tested_build_gets_its_version_by_new_votes() {
    let project = Project::start("");
    let build = project.env.assemble_candidate("git-1", "tested");
    project.env.approve(&build, "refs/heads/main", "1");
    project.run("status").shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
-        6b86b27  -    2 (2 needed)  no version  git-1
  to release this build, create its git tag, and have each builder build it and
    attest again with `--ref GIT_TAG`
--- exit code 0

"#]]);

    for version in ["1.8.0-rc.1", "1.8.0"] {
        let promote = format!("promote APP:git-1 --tag {version}");
        project
            .run(&promote)
            .exits(1)
            .fails_with("tag-version")
            .fails_with("attest again with `--ref GIT_TAG`");
        project.env.approve(&build, &format!("refs/tags/v{version}"), "1");
        project.run(&promote).exits(0);
    }
}

#[test]
fn an_annotated_index_under_latest_is_released() {
    let project = Project::start("");
    let release = project.env.release_version("1.0.0", "1");
    let mut index: Value = serde_json::from_slice(&project.env.read_manifest(&release.digest)).unwrap();
    index["annotations"]["org.acme.note"] = "scanned".into();
    project.env.put_index("latest", index.to_string().as_bytes());

    project.run("verify APP:latest").exits(0);
    project.run("status").shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.0.0    6b86b27  -    2 (2 needed)  released    latest
  lacks `1`, `1.0` and `1.0.0`
1.0.0    6b86b27  -    2 (2 needed)  tag behind  1.0, 1.0.0, 1, git-1
  ✗ lacks `latest`, although it is released

if the promotion of 1.0.0 was interrupted, or a client moved `latest` by
  mistake, complete the release:
quorate promote server1.example/acme/app:git-1
--- exit code 0

"#]]);
}

#[test]
fn the_first_vote_after_a_rename_leads_to_sources() {
    let project = Project::start("sources = ['git+https://git.example/old']");
    let candidate = project.env.assemble_candidate("git-1", "renamed");
    let build = ["--source-uri", "git+https://git.example/new", "--ref", "refs/tags/v1.0.0"];
    project.env.attest_platforms(&candidate, "github", &build).exits(0);
    project.run("promote APP:git-1").shows(snapbox::str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github      garnix     basement
linux/amd64  0 (2 needed)  ✗ rejected  · missing  · missing
linux/arm64  0 (2 needed)  ✗ rejected  · missing  · missing

github: source-not-allowed: `sourceUri` is "git+https://git.example/new", and
  the policy allows git+https://git.example/old
--- stderr
error: 2 votes are missing on each platform: garnix or basement; rejected: github (source-not-allowed)

hint: if the git repository was renamed, add its new URL to `sources` in the policy, and keep the old one. Otherwise, attest with a `--source-uri` from `sources` (if the policy is already changed, push and fetch it)
--- exit code 1

"#]]);

    project.env.edit_policy("sources = [", "sources = ['git+https://git.example/new', ");
    project.env.attest_platforms(&candidate, "garnix", &build).exits(0);
    project.run("promote APP:git-1").exits(0);
}

#[test]
fn assemble_names_each_platform_that_it_leaves_out() {
    let project = Project::start("optional = ['linux/riscv64']\nsince = { 'linux/arm64' = 1763700000 }");
    project.env.edit_policy(", \"linux/arm64\"", "");
    project.env.push("git-1-amd64", "amd64", "hello");

    project.run("assemble APP:git-1 --commit-time 1763700000").shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  linux/amd64  sha256:bbbbbbbbbbbb…  tag git-1-amd64
  tagged git-1
--- stderr
note: using `server1.example/acme/app:git-1-amd64` for the platforms of the policy
note: the index lacks the optional platform linux/riscv64
warning: the index lacks linux/arm64, which the policy requires from the sequence 1763700000 on. If this release is not older, `promote` refuses it: push that image, and assemble again. While you maintain older versions without it, move it from `since` to `optional`
--- exit code 0

"#]]);
    project.run("assemble APP:git-1 APP:git-1-amd64").exits(0).notes("warning: the index lacks linux/arm64");
    project
        .run("assemble APP:git-1 --commit-time 1763699999")
        .exits(0)
        .notes("note: the index lacks linux/arm64");

    project.env.push("git-1-arm64", "arm64", "hello");
    assert!(!project.run("assemble APP:git-1").exits(0).stderr.contains("lacks linux/arm64"));
}
