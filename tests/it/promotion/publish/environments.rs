//! A tag or record of a lower environment is not mistaken for an approval.

use super::project::{MAIN, Project};

#[test]
fn signing_or_publishing_an_image_that_verify_refuses_gets_a_warning() {
    let project = Project::start(
        "environments = { staging = 1, production = 2 }
         tag = [{ name = 'staging', rule = 'forward', environment = 'staging' }]",
    );
    project.env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let record = ["--record", "--key", "gate.key", "--quiet"];

    let staged = project.build(MAIN);
    project.vote(&staged, "github");
    let promoted =
        project.env.promote(&staged.release, &record).exits(0).notes("accept its record under any tag");
    assert_eq!(promoted.json()["record"]["action"], "attached");
    project.run(&record).shows(snapbox::str![[r#"
--- stdout
✓ promoted  server1.example/acme/public
  commit 707e8cd890a0, sequence 1
  environment staging
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  1 (1 needed)  ✓ counted  · missing  · missing
linux/arm64  1 (1 needed)  ✓ counted  · missing  · missing

copied 2 images and 2 attestations from server2.example/acme/app
✓ record  signed and attached (referrers), bundle sha256:bbbbbbbbbbbb…
copied 1 attachment, not verified:
  https://slsa.dev/verification_summary/v1 sha256:cccccccccccc… of
    sha256:aaaaaaaaaaaa…
✓ staging  new

versions: 0 in git, 0 in server2.example/acme/app
server1.example/acme/public: 1 tag compared, 1 release judged
--- stderr
warning: `verify` refuses sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa (1 vote is missing on each platform: garnix or basement), but cosign and Kyverno accept its record under any tag. Sign the records of a lower environment with another key or workflow than releases, or leave out `--record`
warning: the policy publishes `staging`, although `verify` refuses it (1 vote is missing on each platform: garnix or basement). To publish only approved releases, delete the tag rules of lower environments from the publisher's policy
--- exit code 0

"#]]);
    project.assert_public(&[("staging", Some(&staged))]);
    project.operate(&["verify", &project.public_image("staging")]).exits(1);

    let approved = project.release_ref(MAIN);
    assert_eq!(project.env.promote(&approved.release, &record).exits(0).stderr, "");
    assert_eq!(project.run(&record).exits(0).stderr, "");
    project.assert_public(&[("staging", Some(&approved))]);
}

#[test]
fn expired_votes_are_not_blamed_on_an_environment() {
    let project =
        Project::start("quorum = 2\nverify_max_age = '1s'\ntag = [{ name = 'edge', rule = 'forward' }]");
    let release = project.release_ref(MAIN);
    std::thread::sleep(std::time::Duration::from_secs(2));

    let run =
        project.run(&[]).notes("`verify` refuses `edge`, because the votes are older than `verify_max_age`");
    assert!(!run.stderr.contains("environment"), "{}", run.stderr);
    project.assert_public(&[("edge", Some(&release))]);
}
