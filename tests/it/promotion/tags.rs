//! Tags for release lines, versions, prereleases and withdrawn releases.

use quorate_bed::image::{self, INDEX};
use quorate_bed::{CannedResponse, Fault, FaultAction, client};
use quorate_support::{AMD64, ARM64, Release, TestEnv, commit_at};
use serde_json::Value;
use snapbox::str;

use super::steps::{LINE_RULES, preview_and_promote, promote_by_hand, promote_without_effect};

/// The action for each tag, and its reason.
fn tag_results(report: &Value) -> Vec<String> {
    let tags = report["tags"].as_array().unwrap().iter();
    let tags = tags.map(|tag| {
        let reason = tag["reason"].as_str().map_or_default(|reason| format!(" {reason}"));
        format!("{} {}{reason}", tag["tag"].as_str().unwrap(), tag["action"].as_str().unwrap())
    });
    tags.collect()
}

#[test]
fn a_release_gets_all_tags_of_its_version_and_keeps_them() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    let names = |tag: &str| env.tag_digest(tag).unwrap_or_default();
    let new = env.approved_version("1.5.0", "10");
    let report = env.promote(&new, &[]).exits(0).json();
    assert_eq!(tag_results(&report), ["1 created", "1.5 created", "1.5.0 created", "latest created"]);

    // A later fix for an older line.
    let fix = env.approved_version("1.4.3", "20");
    let report = env.promote(&fix, &[]).exits(0).json();
    let stays = ["1 skipped tag-not-newest", "1.4 created", "1.4.3 created", "latest skipped tag-not-newest"];
    assert_eq!(tag_results(&report), stays);
    assert_eq!((report["outcome"].as_str(), names("latest")), (Some("moved"), new.digest.clone()));

    // A job that waited for its builders ends after the job of the next fix.
    let late = env.approved_version("1.4.2", "15");
    let report = env.promote(&late, &["--tag", "1.4.2,1.4,latest"]).exits(0).json();
    let stays = ["1.4.2 created", "1.4 skipped tag-not-newest", "latest skipped tag-not-newest"];
    assert_eq!(tag_results(&report), stays);
    assert_eq!(names("1.4"), fix.digest);

    // The tag of another version is refused, and nothing is written.
    let report = env.promote(&late, &["--tag", "1.4.4,latest"]).exits(1).fails_with("tag-version").json();
    assert_eq!(report["tags"][0]["reason"], "tag-version");
    assert_eq!(names("1.4.4"), "");

    // The option overrides this.
    let back = env.promote(&fix, &["--tag", "latest", "--allow-rollback"]).exits(0).json();
    assert_eq!((back["tags"][0]["allowed"].as_str(), names("latest")), (Some("rollback"), fix.digest));
}

#[test]
fn latest_skips_prereleases() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    let release = env.approved_version("2.0.0-rc.1", "10");
    let report = env.promote(&release, &["--tag", "2.0.0-rc.1,latest"]).exits(0).json();
    assert_eq!(tag_results(&report), ["2.0.0-rc.1 created", "latest skipped tag-prerelease"]);
    assert_eq!(
        tag_results(&env.promote(&release, &[]).exits(0).json()),
        ["2.0.0-rc.1 unchanged", "latest skipped tag-prerelease"]
    );
    assert_eq!(env.tag_digest("latest"), None);

    env.approve(&release, "refs/tags/v2.0.0", "10");
    let report = env.promote(&release, &[]).exits(0).json();
    assert_eq!(tag_results(&report), ["2 created", "2.0 created", "2.0.0 created", "latest created"]);

    let eager = LINE_RULES.replace("name = \"latest\"", "name = \"latest\"\nprereleases = true");
    env.set_rules(&eager);
    let next = env.approved_version("2.1.0-rc.1", "20");
    assert_eq!(tag_results(&env.promote(&next, &[]).exits(0).json()), ["2.1.0-rc.1 created", "latest moved"]);
}

#[test]
fn only_the_git_tags_of_the_image_are_its_versions() {
    let env = TestEnv::start();
    let web = env.approved_ref("refs/tags/web-v1.4.0", "10");
    let run = env.promote(&web, &["--tag", "latest"]).exits(0);
    assert!(run.stderr.contains("git_tags = \"web-v{version}\""), "{}", run.stderr);

    env.set_rules("git_tags = \"web-v{version}\"\n");
    assert_eq!(tag_results(&env.promote(&web, &[]).exits(0).json()), ["1.4.0 created", "latest unchanged"]);
    // The git tag of another image is no version of this one, so the release does not get `latest`.
    let api = env.approved_ref("refs/tags/api-v9.0.0", "20");
    let report = env.promote(&api, &[]).exits(0).json();
    assert_eq!(tag_results(&report), ["latest skipped tag-not-newest"]);
}

#[test]
fn without_tag_rules_the_tag_of_a_line_is_immutable() {
    let env = TestEnv::start();
    let first = env.approved_version("1.4.2", "10");
    let run = env.promote(&first, &["--tag", "latest,1.4.2,1.4"]).exits(0);
    assert!(run.stderr.contains("`1.4` will always name this release"), "{}", run.stderr);
    let next = env.approved_version("1.4.3", "20");
    let refused = promote_without_effect(&env, &next, &["--tag", "latest,1.4.3,1.4"]).shows(str![[r#"
--- stdout
✗ not promoted: `1.4` cannot move  server1.example/acme/app
  version 1.4.3, commit f5ca38f748a1, sequence 20
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

· latest  stays on 1.4.2, because `1.4` cannot move
· 1.4.3   not written, because `1.4` cannot move
✗ 1.4     cannot move: `1.4` names sha256:bbbbbbbbbbbb… (tag-immutable)
--- stderr
note: using the policy `quorate.toml`
error: no tag moved, because `1.4` cannot move (tag-immutable)

hint: without tag rules, a version tag never moves. If `1.4` and `1` should follow the newest release, add these rules (`image.tag`) to the `[[image]]` table of the policy (if the policy is already changed, push and fetch it):
tag = [
  { name = "{version}", rule = "immutable" },
  { name = "{major}.{minor}", rule = "newest" },
  { name = "{major}", rule = "newest" },
  { name = "latest", rule = "newest" },
]
--- exit code 1

"#]]);
    assert_eq!(env.tag_digest("1.4.3"), None);
    assert_eq!(tag_results(&env.promote(&next, &[]).exits(0).json()), ["1.4.3 created", "latest moved"]);

    let (_, rules) = refused.stderr.split_once("fetch it):\n").unwrap();
    env.add_rules(rules);
    env.promote(&next, &[]).exits(0);
    assert_eq!(env.tag_digest("1.4"), Some(next.digest));
}

#[test]
fn the_tags_of_a_withdrawn_release_move_to_a_valid_one() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    let (good, bad) = (env.approved_version("1.0.0", "10"), env.approved_version("1.1.0", "20"));
    for release in [&good, &bad] {
        env.promote(release, &[]).exits(0);
    }
    let lines = format!(
        "{LINE_RULES}[[image.withdrawn]]\nconfigs = [\"{}\"]\nreason = \"holds a secret\"\n",
        bad.images[1].config_digest
    );
    env.set_rules(&lines);
    let refused = env
        .quorate(&["verify", &env.reference("1.1.0"), "-o", "json"])
        .exits(1)
        .fails_with("withdrawn")
        .json();
    assert_eq!(refused["refusals"][0]["reason"], "withdrawn");
    assert!(refused["refusals"][0]["detail"].as_str().unwrap().ends_with("holds a secret"), "{refused}");
    env.quorate(&["verify", &env.reference("1.0.0")]).exits(0);

    // The tags move to the older release without an option. The job of the withdrawn release changes nothing.
    let report = env.promote(&good, &[]).exits(0).json();
    assert_eq!(tag_results(&report), ["1 moved", "1.0 unchanged", "1.0.0 unchanged", "latest moved"]);
    promote_by_hand(&env, &bad, &[]).shows(str![[r#"
--- stdout
✗ not promoted: the image is refused  server1.example/acme/app
  version 1.1.0, commit f5ca38f748a1, sequence 20
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
✗ withdrawn: linux/arm64, configuration sha256:bbbbbbbbbbbb…: holds a secret

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

`latest` stays on 1.0.0
--- stderr
note: using the policy `quorate.toml`
error: the image is refused (withdrawn)

hint: use another release; if `latest` names this one, `quorate status` prints the command that moves it. To see the releases:
quorate status server1.example/acme/app
--- exit code 1

"#]]);
    assert_eq!(env.tag_digest("latest").unwrap(), good.digest);
}

/// `configs` may also have the digests of indexes and manifests, and may be in another `[[image]]`.
#[test]
fn a_withdrawal_may_name_any_digest_of_a_release() {
    let env = TestEnv::start();
    let [bad, good] = [("v1.0.0", "1"), ("v1.1.0", "2")]
        .map(|(version, sequence)| env.approved_ref(&format!("refs/tags/{version}"), sequence));
    let policy = env.read_policy();
    let other = "[[image]]\nrepository = \"r.example/other\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n";
    let digests = [&bad.digest, &bad.images[0].manifest_digest, &bad.images[1].config_digest];
    for (below, digest) in ["", other].into_iter().flat_map(|below| digests.map(|digest| (below, digest))) {
        let lines = format!("{below}[[image.withdrawn]]\nconfigs = [\"{digest}\"]\nreason = \"bad\"\n\n");
        env.write_policy(&policy);
        env.add_rules(&lines);
        let refused = env.quorate(&["verify", &bad.reference, "-o", "json"]).exits(1).json();
        assert_eq!(refused["refusals"][0]["reason"], "withdrawn", "{lines}");
        env.quorate(&["verify", &good.reference]).exits(0);
    }
}

#[test]
fn a_tag_is_refused_if_its_rule_excludes_the_build() {
    let latest = "[[image.tag]]\nname = \"latest\"\nrule = \"newest\"\n";
    let env = TestEnv::start().with_rules(&format!("{latest}refs = [\"refs/tags/*\"]\n"));
    let [release, nightly] = [("refs/tags/v1.0.0", "1"), ("refs/heads/main", "2")]
        .map(|(git_ref, sequence)| env.approved_ref(git_ref, sequence));
    env.promote(&release, &[]).exits(0);
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
    // A later commit on another ref has the same image.
    env.approve(&release, "refs/heads/main", "3");
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
    env.move_tag_by_hand("latest", "git-2");
    env.quorate(&["verify", &env.reference("latest"), "--platform", "linux/amd64"])
        .exits(1)
        .fails_with("tag-feed");
    let moved = env.quorate(&["verify", &env.reference("latest"), "-o", "json"]).exits(1).json();
    assert_eq!(moved["refusals"][0]["reason"], "tag-feed");
    env.quorate(&["verify", &nightly.reference]).exits(0);
}

#[test]
fn git_refs_may_be_written_in_full() {
    let latest = "[[image.tag]]\nname = \"{version}\"\nrule = \"immutable\"\n";
    let env = TestEnv::start()
        .with_rules(&format!("git_tags = \"refs/tags/app-{{version}}\"\nrefs = [\"refs/tags/*\"]\n{latest}"));
    let release = env.approved_ref("refs/tags/app-1.0.0", "1");
    assert_eq!(tag_results(&env.promote(&release, &[]).exits(0).json()), ["1.0.0 created"]);
    let nightly = env.approved_ref("refs/heads/main", "2");
    let refused = env.quorate(&["verify", &nightly.reference]).exits(1);
    assert!(
        refused.stdout.replace("\n  ", " ").contains("and the policy allows refs/tags/*"),
        "{}",
        refused.stdout
    );
}

#[test]
fn promote_and_verify_agree_about_a_tag_whose_rule_changed() {
    let latest = "[[image.tag]]\nname = \"latest\"\nrule = \"newest\"\n";
    let env = TestEnv::start().with_rules(latest);
    let main = env.approved_ref("refs/heads/main", "10");
    env.promote(&main, &["--tag", "latest"]).exits(0);
    let policy = env.read_policy();
    env.write_policy(policy.replacen(latest, &format!("{latest}refs = [\"refs/tags/*\"]\n"), 1));
    env.quorate(&["verify", &env.reference("latest")])
        .exits(1)
        .fails_with("tag-feed")
        .fails_with("correct `targets`, `refs`");
    let refused = env.promote(&main, &["--tag", "latest"]).exits(1).json();
    assert_eq!(tag_results(&refused), ["latest refused tag-feed"]);
    let release = env.approved_version("1.0.0", "20");
    env.promote(&release, &["--tag", "latest", "--adopt", &main.digest]).exits(0);
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
}

/// Another vote, for production, must not remove a tag of staging.
#[test]
fn a_tag_needs_the_quorum_of_its_environment() {
    let rule =
        |name: &str, more: &str| format!("[[image.tag]]\nname = \"{name}\"\nrule = \"newest\"\n{more}");
    let lines =
        rule("latest", "") + &rule("edge", "environment = \"staging\"\nrefs = [\"refs/heads/main\"]\n");
    let env = TestEnv::start().with_rules(&lines);
    env.edit_policy("quorum = 2", "environments = { staging = 1, production = 2 }");
    let release = env.assemble_candidate("git-1", "hello");
    for (builder, stated) in [("github", &["--ref", "refs/heads/main"][..]), ("garnix", &[])] {
        env.attest_platforms(&release, builder, stated).exits(0);
        let expected =
            if builder == "github" { vec!["edge created"] } else { vec!["edge unchanged", "latest created"] };
        assert_eq!(tag_results(&env.promote(&release, &[]).exits(0).json()), expected);
        let code = i32::from(builder == "github");
        env.quorate(&["verify", &env.reference("edge"), "--environment", "production"]).exits(code);
    }
    assert_eq!(tag_results(&env.promote(&release, &["--tag", "edge,latest"]).exits(0).json()).len(), 2);
}

#[test]
fn an_older_release_does_not_get_latest() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    let (old, new) = (env.approved_version("1.4.0", "20"), env.approved_version("1.5.0", "10"));
    // `latest` is missing, as after an interrupted promotion. The list of tags shows the newer release.
    env.promote(&new, &["--tag", "1.5.0"]).exits(0);
    let report = env.promote(&old, &[]).exits(0).json();
    let stays = ["1 skipped tag-not-newest", "1.4 created", "1.4.0 created", "latest skipped tag-not-newest"];
    assert_eq!(tag_results(&report), stays);
    assert_eq!(
        ["1", "latest"].map(|tag| env.tag_digest(tag)),
        [env.tag_digest("1.5.0"), env.tag_digest("1.5.0")]
    );
    // A version tag without votes does not matter.
    env.move_tag_by_hand("99.0.0", "1.4.0");
    let next = env.approved_version("1.6.0", "30");
    assert_eq!(tag_results(&env.promote(&next, &["--tag", "latest"]).exits(0).json()), ["latest moved"]);
}

#[test]
fn a_version_tag_without_an_image_blocks_no_release() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    let (old, new) = (env.approved_version("1.4.0", "20"), env.approved_version("1.5.0", "10"));
    env.promote(&new, &["--tag", "1.5.0"]).exits(0);
    env.move_tag_by_hand("99.0.0", "1.5.0");
    let answers = |answer: CannedResponse| {
        env.bed.registry.clear_faults();
        env.bed.registry.add_fault(Fault::new(FaultAction::Status(answer)).path("/manifests/99.0.0"));
    };

    // The list has the tag, but its image is missing, or is larger than any index.
    let promoted = ["1 skipped tag-not-newest", "latest skipped tag-not-newest"];
    for answer in [
        CannedResponse::registry_error(404, "MANIFEST_UNKNOWN"),
        CannedResponse::status(200).body(INDEX, vec![b' '; 5 << 20]),
    ] {
        answers(answer);
        let report = env.promote(&old, &["--tag", "1,latest"]).exits(1).json();
        assert_eq!(tag_results(&report), promoted);
        assert!(report["tags"][1]["detail"].as_str().unwrap().starts_with("`1.5.0` is"), "{report}");
    }
    // An image that cannot be read may be a newer release.
    for answer in [CannedResponse::status(503), CannedResponse::proxy_not_found()] {
        answers(answer);
        env.promote(&old, &["--tag", "1,latest"]).exits(3).fails_with("registry-server-error");
    }
    assert_eq!(env.tag_digest("latest"), None);
}

#[test]
fn a_tag_moves_from_a_withdrawn_release_to_the_newest_valid_one() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    let [old, good, bad] =
        [("refs/tags/v1.0.0", "10"), ("refs/tags/v1.1.0", "20"), ("refs/tags/v1.2.0", "30")]
            .map(|(git_ref, sequence)| env.approved_ref(git_ref, sequence));
    for release in [&old, &good, &bad] {
        env.promote(release, &[]).exits(0);
    }
    let commit = commit_at("30");
    let config = image::digest(b"of no image");
    let lines = format!(
        "{LINE_RULES}[[image.withdrawn]]\nconfigs = [\"{config}\"]\ncommit = \"{commit}\"\nreason = \"bad\"\n"
    );
    env.set_rules(&lines);
    env.quorate(&["verify", &env.reference("latest")]).exits(1).fails_with("withdrawn");
    let report = env.promote(&old, &["--tag", "latest"]).exits(0).json();
    assert_eq!(tag_results(&report), ["latest skipped tag-not-newest"]);
    assert_eq!(env.tag_digest("latest").unwrap(), good.digest);
}

/// `app` for two platforms and `app-cuda` for one, in one repository.
fn write_two_image_policy(env: &TestEnv) {
    let (targets, cuda) = ("targets = [\"app\"]\n", "targets = [\"app-cuda\"]\n");
    let tag = |name: &str, rule: &str| format!("[[image.tag]]\nname = \"{name}\"\nrule = \"{rule}\"\n");
    let second = format!(
        "[[image]]\nrepository = \"{}\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n{cuda}{}{}",
        env.repository(),
        tag("{version}-cuda", "immutable"),
        tag("latest-cuda", "newest"),
    );
    env.set_rules(&format!("{targets}\n{second}"));
}

#[test]
fn two_images_of_one_repository_have_their_own_platforms_votes_and_tags() {
    let env = TestEnv::start();
    write_two_image_policy(&env);
    let vote = |image: &str, config: &str, system: &str, target: &str| {
        for builder in ["github", "garnix"] {
            let more = ["--ref", "refs/tags/v1.4.2", "--target", target];
            env.attest_as(image, builder, system, config, &more).exits(0);
        }
    };
    let app = env.assemble_candidate("git-1", "app");
    for (image, (_, system)) in app.images.iter().zip([AMD64, ARM64]) {
        vote(&app.reference, &image.config_digest, system, "app");
    }
    let single = env.push("git-1-cuda-amd64", "amd64", "cuda");
    let cuda = env.reference("git-1-cuda");
    let run =
        ["assemble", &cuda, &env.reference("git-1-cuda-amd64"), "--policy", "quorate.toml", "-o", "json"];
    let digest = env.quorate(&run).exits(0).json()["image"]["digest"].as_str().unwrap().to_owned();
    vote(&cuda, &single.config_digest, AMD64.1, "app-cuda");

    let cuda = Release { reference: cuda, digest, images: vec![single] };
    assert_eq!(
        tag_results(&env.promote(&cuda, &[]).exits(0).json()),
        ["1.4.2-cuda created", "latest-cuda created"]
    );
    assert_eq!(tag_results(&env.promote(&app, &[]).exits(0).json()), ["1.4.2 created", "latest created"]);
    for tag in ["latest", "latest-cuda", "1.4.2", "1.4.2-cuda"] {
        env.quorate(&["verify", &env.reference(tag)]).exits(0);
    }
    for release in [&app, &cuda] {
        env.quorate(&["verify", &format!("{}@{}", env.repository(), release.digest)]).exits(0);
    }

    // Neither image can have a tag of the other, even if it is moved by hand.
    env.promote(&cuda, &["--tag", "latest"]).exits(1).fails_with("platform-missing");
    env.promote(&app, &["--tag", "latest-cuda"]).exits(1).fails_with("platform-extra");
    env.promote(&app, &["--tag", "latest,latest-cuda"]).exits(2).fails_with("a release belongs to one rule");
    env.move_tag_by_hand("latest", "latest-cuda");
    env.quorate(&["verify", &env.reference("latest")]).exits(1).fails_with("platform-missing");
}

#[test]
fn a_tag_accepts_only_the_targets_of_its_rule() {
    let env = TestEnv::start().with_rules(
        "targets = [\"app\", \"app-slim\"]\n\
         [[image.tag]]\nname = \"latest\"\nrule = \"newest\"\ntargets = [\"app\"]\n\
         [[image.tag]]\nname = \"{version}\"\nrule = \"immutable\"\ntargets = [\"app\"]\n\
         [[image.tag]]\nname = \"{version}-slim\"\nrule = \"immutable\"\ntargets = [\"app-slim\"]\n",
    );
    let slim = env.assemble_candidate("git-1-slim", "slim");
    for builder in ["github", "garnix"] {
        let more = ["--ref", "refs/tags/v1.4.2", "--target", "app-slim"];
        env.attest_platforms(&slim, builder, &more).exits(0);
    }
    assert_eq!(tag_results(&env.promote(&slim, &[]).exits(0).json()), ["1.4.2-slim created"]);
    let report = env.promote(&slim, &["--tag", "latest"]).exits(1).json();
    assert_eq!(tag_results(&report), ["latest refused tag-feed"]);
    let detail = report["tags"][0]["detail"].as_str().unwrap();
    assert!(detail.contains("takes releases of the target app"), "{detail}");
}

#[test]
fn a_release_needs_no_new_votes_if_its_tag_was_given_to_another_variant() {
    let env = TestEnv::start();
    let write_rules_for = |default_variant: &str| {
        let rules = ["edge", "lts"].map(|variant| {
            let shared = if variant == default_variant { ", { name = 'alpine', rule = 'newest' }" } else { "" };
            format!(
                "[[image]]\nrepository = '{}'\nplatforms = ['linux/amd64', 'linux/arm64']\nquorum = 1\n\
                 targets = ['{variant}']\ntag = [{{ name = '{{version}}-{variant}', rule = 'immutable' }}{shared}]\n",
                env.repository()
            )
        });
        let mut policy = env.policy_text(1);
        policy.replace_range(
            policy.find("[[image]]").unwrap()..policy.find("[[builder]]").unwrap(),
            &rules.concat(),
        );
        env.write_policy(policy);
    };
    let release = |variant: &str, version: &str| {
        let name = format!("git-{variant}{}", version.replace('.', ""));
        let candidate = env.assemble_candidate(&name, &name);
        env.attest_platforms(
            &candidate,
            "github",
            &["--ref", &format!("refs/tags/v{version}"), "--target", variant],
        )
        .exits(0);
        env.quorate(&["promote", &candidate.reference])
    };

    write_rules_for("lts");
    release("lts", "1.3.0").exits(0);
    write_rules_for("edge");
    release("edge", "1.2.0").shows(str![[r#"
--- stdout
✗ not promoted: `alpine` cannot move  server1.example/acme/app
  version 1.2.0, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  target edge
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  1 (1 needed)  ✓ counted  · missing  · missing
linux/arm64  1 (1 needed)  ✓ counted  · missing  · missing

· 1.2.0-edge  not written, because `alpine` cannot move
✗ alpine      cannot move: `alpine` names 1.3.0, and this is 1.2.0; the newer
    release is not approved (it belongs to another `[[image]]` rule)
    (tag-unverified)
--- stderr
error: no tag moved, because `alpine` cannot move (tag-unverified)

hint: the tag moves with the next release of its own rule that is not older than 1.3.0. To release now, and leave the tags of 1.3.0 where they are, use:
--tag 1.2.0-edge
If 1.3.0 is no release, and the tag was moved by hand, run this in a checkout of the default branch, and then again without `--dry-run`:
quorate promote server1.example/acme/app:git-edge120 --adopt sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb --dry-run
--- exit code 1

"#]]);
    release("edge", "1.3.0").shows(str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.3.0, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  target edge
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  1 (1 needed)  ✓ counted  · missing  · missing
linux/arm64  1 (1 needed)  ✓ counted  · missing  · missing

✓ 1.3.0-edge  new
✓ alpine      1.3.0 → 1.3.0
--- exit code 0

"#]]);
    env.quorate(&["verify", &env.reference("alpine"), &env.reference("1.3.0-lts")]).exits(0);
}

fn delete_manifest(env: &TestEnv, image: &image::Image) {
    let path = format!("/v2/acme/app/manifests/{}", image.manifest_digest);
    assert_eq!(client::send(&env.host(), "DELETE", &path, &[], &[]).unwrap().status, 202);
}

/// Clean-up jobs delete images without a tag of their own, and so those in the index that `latest` names.
#[test]
fn a_release_whose_images_were_deleted_stops_no_newer_release() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    let old = env.approved_version("1.5.0", "10");
    env.promote(&old, &[]).exits(0);
    // The image that is left tells which release it is.
    delete_manifest(&env, &old.images[0]);
    let fix = env.approved_version("1.4.3", "20");
    let refused = env.promote(&fix, &[]).exits(1).fails_with("push its deleted images again").json();
    assert_eq!(refused["tags"][3]["reason"], "tag-unverified");
    let report = env.promote(&fix, &["--tag", "1.4,1.4.3"]).exits(0).json();
    assert_eq!(tag_results(&report), ["1.4 created", "1.4.3 created"]);
    let new = env.approved_version("1.5.1", "30");
    let report = env.promote(&new, &[]).exits(0).json();
    assert_eq!(tag_results(&report), ["1 moved", "1.5 moved", "1.5.1 created", "latest moved"]);

    new.images.iter().for_each(|image| delete_manifest(&env, image));
    env.quorate(&["verify", &env.reference("latest")]).exits(1).fails_with("child-absent");
    let next = env.approved_version("1.5.2", "40");
    let report = env.promote(&next, &[]).exits(0).json();
    assert_eq!(tag_results(&report), ["1 moved", "1.5 moved", "1.5.2 created", "latest moved"]);
    // An immutable tag never moves.
    env.promote(&next, &["--tag", "1.5.1"]).exits(1).fails_with("tag-version");

    // What is left of an image that nobody attested tells nothing.
    let stranger = env.assemble_candidate("git-50", "stranger");
    env.move_tag_by_hand("latest", "git-50");
    delete_manifest(&env, &stranger.images[0]);
    let last = env.approved_version("1.5.3", "60");
    let refused = env.promote(&last, &[]).exits(1).fails_with(&format!("--adopt {}", stranger.digest)).json();
    let latest = &refused["tags"].as_array().unwrap()[3];
    assert_eq!(latest["reason"], "tag-unverified");
    assert!(latest["detail"].as_str().unwrap().contains("child-absent"), "{latest}");
    env.promote(&last, &["--adopt", &stranger.digest]).exits(0);
}

/// The old workflow pushed `latest` for each commit, and `1` for each git tag.
#[test]
fn tags_of_several_old_images_are_adopted() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    env.push("latest", "amd64", "the last commit");
    env.push("1", "amd64", "the last release");
    let mut old = ["1", "latest"].map(|tag| env.tag_digest(tag).unwrap());
    old.sort();
    let both = old.join(",");
    let first = env.approved_version("1.5.0", "10");
    promote_without_effect(&env, &first, &[]).shows(str![[r#"
--- stdout
✗ not promoted: `1` cannot move  server1.example/acme/app
  version 1.5.0, commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✗ 1       cannot move: `1` names sha256:bbbbbbbbbbbb… (not-an-index: it is the
    image of one platform, and the policy requires several) (tag-unverified)
· 1.5     not written, because `1` cannot move
· 1.5.0   not written, because `1` cannot move
✗ latest  cannot move: `latest` names sha256:cccccccccccc… (not-an-index: it is
    the image of one platform, and the policy requires several) (tag-unverified)
--- stderr
note: using the policy `quorate.toml`
error: no tag moved, because `1` cannot move (tag-unverified)

hint: check the image that the tag names. If an old workflow has just pushed it, as for a backport, copy the new workflow to that branch. If the tag may leave the image, run this in a checkout of the default branch, and then again without `--dry-run`:
quorate promote server1.example/acme/app:git-10 --adopt sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb,sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc --dry-run
--- exit code 1

"#]]);
    promote_by_hand(&env, &first, &["--adopt", "latest"]).shows(str![[r#"
--- stderr
error: invalid value 'latest' for '--adopt <OLD_IMAGE>': `latest` is not a digest: it must be `sha256:` and 64 lower-case hex digits; write `previous`, or the digest that `quorate resolve IMAGE:TAG` prints

For more information, try '--help'.
--- exit code 2

"#]]);

    let plan = env.promote(&first, &["--adopt", &old[0], "--dry-run"]).exits(1).json();
    let blocked = &plan["tags"][2];
    assert!(blocked["action"] == "created" && blocked["afterRealRun"].is_null(), "{blocked}");
    env.promote(&first, &["--adopt", &old[0]]).exits(1).fails_with(&format!("--adopt {both}"));
    assert_eq!(env.tag_digest("1.5.0"), None);

    let plan = env.promote(&first, &["--adopt", &both, "--dry-run"]).exits(0).json();
    assert_eq!(tag_results(&plan), ["1 moved", "1.5 created", "1.5.0 created", "latest moved"]);
    let [dry, real] = preview_and_promote(&env, &first, &["--adopt", &both]);
    dry.shows(str![[r#"
--- stdout
✓ can be promoted (dry run)  server1.example/acme/app
  version 1.5.0, commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1       sha256:bbbbbbbbbbbb… → 1.5.0 (`--adopt`)
✓ 1.5     new
✓ 1.5.0   new
✓ latest  sha256:cccccccccccc… → 1.5.0 (`--adopt`)
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]]);
    real.shows(str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.5.0, commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1       sha256:bbbbbbbbbbbb… → 1.5.0 (`--adopt`)
✓ 1.5     new
✓ 1.5.0   new
✓ latest  sha256:cccccccccccc… → 1.5.0 (`--adopt`)
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]]);
    for tag in ["1", "latest"] {
        assert_eq!(env.tag_digest(tag).as_ref(), Some(&first.digest), "{tag}");
    }
}

/// Projects that package the version of another one count their builds after a `+`.
#[test]
fn versions_that_differ_in_build_metadata_need_tags_of_their_own() {
    let env = TestEnv::start();
    let first = env.approved_version("1.30.1+k3s1", "10");
    assert_eq!(tag_results(&env.promote(&first, &[]).exits(0).json()), ["1.30.1 created", "latest created"]);
    let second = env.approved_version("1.30.1+k3s2", "20");
    let own = "v1.30.1-k3s2,latest";
    env.promote(&second, &[]).exits(1).fails_with("build metadata").fails_with(&format!("`--tag {own}`"));
    let report = env.promote(&second, &["--tag", own]).exits(0).json();
    assert_eq!(tag_results(&report), ["v1.30.1-k3s2 created", "latest moved"]);
    env.quorate(&["verify", &env.reference("v1.30.1-k3s2"), &env.reference("latest")]).exits(0);
    // If the policy has no such tags, only another version helps.
    let env = TestEnv::start().with_rules(LINE_RULES);
    env.promote(&env.approved_version("1.30.1+k3s1", "10"), &[]).exits(0);
    let second = env.approved_version("1.30.1+k3s2", "20");
    env.promote(&second, &[]).exits(1).fails_with("build metadata").fails_with("choose a new version");
}

#[test]
fn a_refusal_names_how_a_tag_was_changed() {
    let env = TestEnv::start().with_rules(LINE_RULES);
    env.promote(&env.approved_version("1.5.0", "10"), &[]).exits(0);
    // The git tag was deleted, and created on another commit.
    let again = env.approved_version("1.5.0", "20");
    let refused = env
        .promote(&again, &[])
        .exits(1)
        .fails_with("tag-immutable")
        .fails_with("release under a new version")
        .json();
    assert_eq!(refused["outcome"], "refused");
    // `docker pull`, `docker tag` and `docker push` leave the image of one platform.
    env.move_tag_by_hand("latest", "git-10-amd64");
    env.quorate(&["verify", &env.reference("latest")]).exits(1).fails_with("not-an-index");
    let next = env.approved_version("1.5.1", "30");
    let refused = env.promote(&next, &[]).exits(1).fails_with("tag-unverified").json();
    assert!(refused["tags"].to_string().contains("not-an-index"), "{refused}");
    let empty =
        br#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;
    let kind = "application/vnd.oci.image.index.v1+json";
    assert_eq!(client::put_manifest(&env.host(), "acme/app", "empty", kind, empty).unwrap(), 201);
    env.quorate(&["verify", &env.reference("empty")]).exits(1).fails_with("platform-missing");
}

#[test]
fn a_branch_only_gets_a_version_tag_under_the_printed_rule() {
    let env = TestEnv::start().with_one_platform();
    let build = env.approved_ref("refs/heads/main", "10");
    let refused = env.promote(&build, &["--tag", "1.4.2"]).exits(1).fails_with("tag-version");
    let rules = refused.stderr.lines().last().unwrap();
    env.promote(&build, &["--tag", "1.4.2", "--wait", "1s"]).exits(1).notes(rules);

    env.promote(&build, &["--tag", "latest,20260105"]).exits(0);
    env.move_tag_by_hand("1.4.1", &build.digest);
    let verify = |image: &str| env.quorate(&["verify", image]);
    verify(&format!("{}@{}", env.repository(), build.digest)).exits(0);
    verify(&env.reference("1.4.1")).shows(snapbox::str![[r#"
--- stdout
✗ refused  server1.example/acme/app:1.4.1
  commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
✗ tag-version: `1.4.1` needs a release of the version in its name, and the votes
  state no version

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
--- stderr
error: the image is refused (tag-version)

hint: do not use this image unless the project's current policy approves it. For its maintainers: use the release of that version. To give this image the version, create its git tag, and have each builder build it and attest again with `--ref GIT_TAG`. For another form of git tags, set `git_tags` in the policy. If you changed the tag of a pinned image, delete the digest and pin again. If your builders never vote for git tags, and a version tag may point to any approved image, set this line in `[[image]]` (if the policy is already changed, push and fetch it):
tag = [{ name = "*.*.*", rule = "immutable" }, { name = "latest", rule = "newest" }]
To see the releases:
quorate status server1.example/acme/app
--- exit code 1

"#]]);

    env.add_rules(rules);
    env.promote(&build, &["--tag", "1.4.2,latest"]).exits(0);
    verify(&env.reference("1.4.1")).exits(0);
}

#[test]
fn a_git_tag_with_a_prefix_gets_its_version_tag_with_the_printed_line() {
    let env = TestEnv::start().with_one_platform();
    let build = env.approved_ref("refs/tags/web-v1.4.2", "10");
    let refused = env.promote(&build, &["--tag", "1.4.2"]).exits(1).fails_with("tag-version");
    assert_eq!(refused.stderr.lines().last(), Some("git_tags = \"web-v{version}\""));

    env.add_rules(refused.stderr.lines().last().unwrap());
    env.promote(&build, &["--tag", "1.4.2"]).exits(0);
}
