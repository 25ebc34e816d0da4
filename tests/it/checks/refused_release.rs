//! The whole reports of `verify` and `status` about a release with two platforms and three builders. Each fits one screen.

use quorate_bed::{Fault, image};
use quorate_support::{AMD64, ARM64, ProgramOutput, Release, SOURCE, TestEnv};

use super::status::steps::LINES;

/// A sequence that is no time keeps the age out of the reports.
const BUILD: [&str; 6] = ["--ref", "refs/tags/v1.4.2", "--sequence", "10", "--source-uri", SOURCE];

/// No variable names the policy, so the reports have their note, and printed commands their option.
fn run(env: &TestEnv, line: &str) -> ProgramOutput {
    let line = line.replace("APP", &env.repository());
    ProgramOutput::from_command(
        env.command(&line.split(' ').collect::<Vec<_>>()).env_remove("QUORATE_POLICY"),
    )
}

fn start_with_one_vote() -> (TestEnv, Release) {
    let env = TestEnv::start().with_rules(LINES);
    let release = env.assemble_candidate("git-5f1c2d9", "hello");
    env.attest_platforms(&release, "github", &BUILD).exits(0);
    (env, release)
}

fn start_with_release() -> (TestEnv, Release) {
    let (env, release) = start_with_one_vote();
    env.attest_platforms(&release, "garnix", &BUILD).exits(0);
    env.quorate(&["promote", &release.reference]).exits(0);
    (env, release)
}

#[test]
fn a_candidate_lacks_a_vote_and_its_version_tag() {
    let (env, _) = start_with_one_vote();
    run(&env, "verify APP:git-5f1c2d9 --policy quorate.toml").shows(snapbox::str![[r#"
--- stdout
✗ refused: votes are missing  server1.example/acme/app:git-5f1c2d9
  version 1.4.2, commit 5f1c2d9e8b7a, sequence 10
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  1 (2 needed)  ✓ counted  · missing  · missing
linux/arm64  1 (2 needed)  ✓ counted  · missing  · missing

votes are needed for git ref refs/tags/v1.4.2, commit 5f1c2d9e8b7a
--- stderr
error: 1 vote is missing on each platform: garnix or basement

hint: a builder of the policy has no vote here. If the votes are in another repository, such as the origin of a mirror, add `--votes-from REPOSITORY`. Otherwise, do not use this image unless the project's current policy approves it
--- exit code 1

"#]]).fits_screen();
    run(&env, "status")
        .shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state    tags
1.4.2    5f1c2d9  -    1 (2 needed)  waiting  git-5f1c2d9
  1 vote is missing on each platform: garnix or basement
  basement and garnix have not reported: they may be stopped, too old for the
    policy, or not listed

Next, after the missing votes:
quorate promote server1.example/acme/app:git-5f1c2d9
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]])
        .fits_screen();
}

#[test]
fn a_wrong_reference_leads_to_the_releases() {
    let (env, release) = start_with_release();
    run(&env, "verify APP:1.4.2 --policy quorate.toml")
        .shows(snapbox::str![[r#"
--- stdout
✓ approved  server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  version 1.4.2, commit 5f1c2d9e8b7a, sequence 10
  source git+https://github.com/acme/app

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing
--- exit code 0

"#]])
        .fits_screen();
    run(&env, "verify APP:v1.4.2 --policy quorate.toml")
        .shows(snapbox::str![[r#"
--- stderr
error: there is no image `server1.example/acme/app:v1.4.2`

hint: the registry has `1.4.2`. To list the releases and candidates:
quorate status server1.example/acme/app --policy quorate.toml
--- exit code 2

"#]])
        .fits_screen();
    run(&env, "verify APP:1.7.0 --policy quorate.toml")
        .shows(snapbox::str![[r#"
--- stderr
error: there is no image `server1.example/acme/app:1.7.0`

hint: check the reference. To list the releases and candidates:
quorate status server1.example/acme/app --policy quorate.toml
--- exit code 2

"#]])
        .fits_screen();
    run(&env, &format!("verify APP:1.5.0@{} --policy quorate.toml", release.digest))
        .shows(snapbox::str![[r#"
--- stdout
✗ refused  server1.example/acme/app
  version 1.4.2, commit 5f1c2d9e8b7a, sequence 10
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
✗ tag-version: `1.5.0` needs a release of the version in its name, and the votes
  state 1.4.2

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing
--- stderr
error: the image is refused (tag-version)

hint: do not use this image unless the project's current policy approves it. For its maintainers: use the release of that version. To give this image the version, create its git tag, and have each builder build it and attest again with `--ref GIT_TAG`. For another form of git tags, set `git_tags` in the policy. If you changed the tag of a pinned image, delete the digest and pin again (if the policy is already changed, push and fetch it). To see the releases:
quorate status server1.example/acme/app --policy quorate.toml
--- exit code 1

"#]])
        .fits_screen();
}

#[test]
fn the_image_of_one_platform_under_latest_leads_to_no_weaker_policy() {
    let (env, _) = start_with_release();
    env.push("latest", "amd64", "hello");
    run(&env, "verify APP:latest --policy quorate.toml").shows(snapbox::str![[r#"
--- stdout
✗ refused  server1.example/acme/app:latest
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
✗ not-an-index: it is the image of one platform, and the policy requires several
note: this is the image of one platform: no other platform was checked
--- stderr
error: the image is refused (not-an-index)

hint: name the index that contains it: `server1.example/acme/app@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb`
If a release tag was overwritten, this command shows how to move it back:
quorate status server1.example/acme/app --policy quorate.toml
--- exit code 1

"#]]).fits_screen();
    run(&env, "status")
        .shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state     tags
-        -        -    -             refused   latest
  not-an-index: it is the image of one platform, and the policy requires several
  ✗ `latest` names an unapproved image
1.4.2    5f1c2d9  -    2 (2 needed)  released  1.4.2, 1.4, 1
  lacks `latest`

Next:
quorate promote server1.example/acme/app:git-5f1c2d9 \
  --adopt sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]])
        .fits_screen();
}

#[test]
fn a_dissent_about_both_platforms_leads_to_the_difference() {
    let (env, release) = start_with_release();
    let options = [&BUILD[..], &["--record-dissent"]].concat();
    for (_, system) in [AMD64, ARM64] {
        env.attest_as(&release.reference, "basement", system, &image::digest(system.as_bytes()), &options)
            .exits(0);
    }
    run(&env, "verify APP:1.4.2 --policy quorate.toml").shows(snapbox::str![[r#"
--- stdout
✗ refused: a builder dissents  server1.example/acme/app:1.4.2
  version 1.4.2, commit 5f1c2d9e8b7a, sequence 10
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  ✗ dissent
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  ✗ dissent

linux/amd64 basement: signed-dissent, in the statement
  sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
  ≠ config: basement sha256:cccccccccccc…, the others sha256:dddddddddddd…
linux/arm64 basement: signed-dissent, in the statement
  sha256:eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee
  ≠ config: basement sha256:ffffffffffff…, the others sha256:gggggggggggg…
--- stderr
error: a builder dissents (basement)

hint: do not use this image until its maintainers have found the cause, and their current policy approves it. To see what differs, and how to waive a mistake:
quorate verify server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa --explain-dissent --expect-commit 5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392 --policy quorate.toml
--- exit code 1

"#]]).fits_screen();
    run(&env, "status")
        .shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state    tags
1.4.2    5f1c2d9  -    2 (2 needed)  dissent  latest, 1.4.2, 1.4, 1, git-5f1c2d9
  a builder dissents: basement
  ✗ `latest`, `1.4.2`, `1.4` and `1` name an unapproved image

`1.4.2` and 3 more tags have a dissent. If the dissent is a mistake, waive it.
  Otherwise, withdraw the release (if the policy is already changed, push and
  fetch it). This command shows the dissent:
quorate verify server1.example/acme/app:1.4.2 --explain-dissent \
  --expect-commit 5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392 \
  --policy quorate.toml
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]])
        .fits_screen();
}

#[test]
fn two_archives_of_one_image_lead_to_the_setting() {
    let (env, release) = start_with_one_vote();
    let options = [
        &BUILD[..],
        &["--record-dissent", "--nar-hash", "sha256-47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU="],
    ]
    .concat();
    for (_, system) in [AMD64, ARM64] {
        env.attest(&release, "garnix", system, &options).exits(0);
    }
    run(&env, "verify APP:git-5f1c2d9 --policy quorate.toml").shows(snapbox::str![[r#"
--- stdout
✗ refused: a builder dissents  server1.example/acme/app:git-5f1c2d9
  version 1.4.2, commit 5f1c2d9e8b7a, sequence 10
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  0 (2 needed)  ✗ dissent  ✗ dissent  · missing
linux/arm64  0 (2 needed)  ✗ dissent  ✗ dissent  · missing

linux/amd64 github and garnix: content-differs, in the statements
  sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
  sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc
  ≠ narHash: github sha256-pQpattmS9VmO…, garnix sha256-47DEQpj8HBSa…
linux/arm64 github and garnix: content-differs, in the statements
  sha256:dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd
  sha256:eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee
  ≠ narHash: github sha256-pQpattmS9VmO…, garnix sha256-47DEQpj8HBSa…
--- stderr
error: a builder dissents (garnix, github)

hint: do not use this image unless the project's current policy approves it. For its maintainers: the images are equal. To ignore narHashes, set this in `[[image]]` (if the policy is already changed, push and fetch it):
agree = "image"
--- exit code 1

"#]]).fits_screen();
}

#[test]
fn a_revoked_key_leads_to_a_vote_with_the_new_key() {
    let (env, _) = start_with_release();
    env.quorate(&["key", "generate", "new.key"]).exits(0);
    let keys = "keys = [{ key = 'garnix.key.pub', revoked = 'compromised' }, { key = 'new.key.pub' }]";
    env.edit_policy("key = \"garnix.key.pub\"", keys);
    run(&env, "verify APP:1.4.2 --policy quorate.toml").shows(snapbox::str![[r#"
--- stdout
✗ refused: votes are missing  server1.example/acme/app:1.4.2
  version 1.4.2, commit 5f1c2d9e8b7a, sequence 10
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix      basement
linux/amd64  1 (2 needed)  ✓ counted  ✗ rejected  · missing
linux/arm64  1 (2 needed)  ✓ counted  ✗ rejected  · missing

garnix: key-compromised: The policy marks the builder's key or certificate
  identity as compromised.
votes are needed for git ref refs/tags/v1.4.2, commit 5f1c2d9e8b7a
--- stderr
error: 1 vote is missing on each platform: basement; rejected: garnix (key-compromised)

hint: do not use this image unless the project's current policy approves it. Its builders can replace the revoked vote by a vote with a new key
--- exit code 1

"#]]).fits_screen();
    run(&env, "status")
        .shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.4.2    5f1c2d9  -    1 (2 needed)  unapproved  latest, 1.4.2, 1.4, 1
✗ `latest`, `1.4.2`, `1.4` and `1` name unapproved images: the votes of garnix
  are revoked

`1.4.2` and 3 more tags have a revoked vote. Vote only for releases that you
  know, and withdraw the others. With a valid key, repeat the builder's job for
  each release, or its `rebuild`: see `quorate explain missing`. For `1.4.2`, 1
  vote is missing on each platform: basement; rejected: garnix
  (key-compromised). Votes are needed for git ref refs/tags/v1.4.2, commit
  5f1c2d9e8b7a. This command shows the votes:
quorate verify server1.example/acme/app:1.4.2 --policy quorate.toml
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]])
        .fits_screen();
    run(&env, "promote APP:1.4.2")
        .shows(snapbox::str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/app
  version 1.4.2, commit 5f1c2d9e8b7a, sequence 10
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix      basement
linux/amd64  1 (2 needed)  ✓ counted  ✗ rejected  · missing
linux/arm64  1 (2 needed)  ✓ counted  ✗ rejected  · missing

garnix: key-compromised: The policy marks the builder's key or certificate
  identity as compromised.
votes are needed for git ref refs/tags/v1.4.2, commit 5f1c2d9e8b7a

basement and garnix have not reported: they may be stopped, too old for the policy, or not listed
`latest` stays on 1.4.2, which is not approved
--- stderr
note: using the policy `quorate.toml`
error: 1 vote is missing on each platform: basement; rejected: garnix (key-compromised)

hint: give the builder its new key and today's policy. Then repeat its job, or read the output of its `rebuild`
--- exit code 1

"#]])
        .fits_screen();

    // The remedy stays last beside the command for a candidate.
    let candidate = env.assemble_candidate("git-v1.5.0", "next");
    let next = ["--ref", "refs/tags/v1.5.0", "--sequence", "20", "--commit", quorate_support::OTHER_COMMIT];
    env.attest_platforms(&candidate, "github", &next).exits(0);
    let text = run(&env, "status").exits(0).stdout;
    assert!(text.split_once("Next, ").is_some_and(|(_, end)| end.contains("have a revoked vote")), "{text}");
}

#[test]
fn a_revoked_builder_leads_to_the_vote_of_another() {
    let (env, _) = start_with_release();
    env.edit_policy("name = \"garnix\"", "name = 'garnix'\nrevoked = 'compromised'");
    run(&env, "status")
        .shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.4.2    5f1c2d9  -    1 (2 needed)  unapproved  latest, 1.4.2, 1.4, 1
✗ `latest`, `1.4.2`, `1.4` and `1` name unapproved images: the votes of garnix
  are revoked

`1.4.2` and 3 more tags have a revoked vote. Vote only for releases that you
  know, and withdraw the others. With a valid key, repeat the builder's job for
  each release, or its `rebuild`: see `quorate explain missing`. For `1.4.2`, 1
  vote is missing on each platform: basement. Votes are needed for git ref
  refs/tags/v1.4.2, commit 5f1c2d9e8b7a. This command shows the votes:
quorate verify server1.example/acme/app:1.4.2 --policy quorate.toml
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]])
        .fits_screen();
}

#[test]
fn a_withdrawn_release_leads_to_the_other_releases() {
    let (env, _) = start_with_release();
    let lines = run(&env, "policy withdraw APP:1.4.2 --reason broken").exits(0).stdout;
    env.add_rules(&lines);
    run(&env, "verify APP:1.4.2 --policy quorate.toml").shows(snapbox::str![[r#"
--- stdout
✗ refused  server1.example/acme/app:1.4.2
  version 1.4.2, commit 5f1c2d9e8b7a, sequence 10
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
✗ withdrawn: linux/amd64, configuration sha256:bbbbbbbbbbbb…: broken
✗ withdrawn: linux/arm64, configuration sha256:cccccccccccc…: broken

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing
--- stderr
error: the image is refused (withdrawn)

hint: use another release; if `latest` names this one, `quorate status` prints the command that moves it. To see the releases:
quorate status server1.example/acme/app --policy quorate.toml
--- exit code 1

"#]]).fits_screen();
}

#[test]
fn a_deleted_image_leads_from_status_to_verify() {
    let (env, release) = start_with_release();
    env.bed.registry.add_fault(Fault::manifest_unknown().path(&release.images[1].manifest_digest));
    run(&env, "status")
        .shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state    tags
1.4.2    5f1c2d9  -    2 (2 needed)  refused  latest, 1.4.2, 1.4, 1, git-5f1c2d9
  child-absent: there is no manifest sha256:aaaaaaaaaaaa…
  ✗ `latest`, `1.4.2`, `1.4` and `1` name an unapproved image

further votes would not approve `1.4.2` and 3 more tags. This command shows the
  cause and its remedy:
quorate verify server1.example/acme/app:1.4.2 --policy quorate.toml
--- stderr
note: using the policy `quorate.toml`
--- exit code 0

"#]])
        .fits_screen();
    run(&env, "verify APP:1.4.2 --policy quorate.toml").shows(snapbox::str![[r#"
--- stdout
✗ refused  server1.example/acme/app:1.4.2
  version 1.4.2, commit 5f1c2d9e8b7a, sequence 10
  source git+https://github.com/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
✗ child-absent: there is no manifest sha256:bbbbbbbbbbbb…

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  0 (2 needed)  · missing  · missing  · missing
--- stderr
error: the image is refused (child-absent)

hint: do not use this image unless the project's current policy approves it. For its maintainers: push the image again. A mirror needs all platforms of the index, also for `verify --platform`
--- exit code 1

"#]]).fits_screen();
}
