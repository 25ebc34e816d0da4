//! `[[mirror]]` in the cluster file: images and votes are read where the nodes pull them.

use std::time::{Duration, Instant};

use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{AMD64, OTHER_NAR_HASH, ProgramOutput, Release, TestEnv};

/// A project, and a second registry with a copy of its release below the path `cache`.
struct MirroredRelease {
    env: TestEnv,
    mirror: TestEnv,
    release: Release,
}

impl MirroredRelease {
    /// Copies the release when it has the votes of these builders.
    fn copy_with_votes(builders: &[&str]) -> Self {
        let (env, mirror) = (TestEnv::start(), TestEnv::start());
        let release = env.assemble_candidate("git-1", "1");
        env.attest_all(&release, builders);

        let copy = env.repository().replace(&env.host(), &format!("{}/cache", mirror.host()));
        let names = format!("{copy}\"\nnames = [\"{}\"]", env.repository());
        env.write("copy.toml", env.policy_text(1).replace(&format!("{}\"", env.repository()), &names));
        env.quorate(&[
            "promote",
            &release.reference,
            "--policy",
            "copy.toml",
            "--to",
            &copy,
            "--tag",
            "latest",
        ])
        .exits(0);

        let table = format!("registry = \"{}\"\nlocation = \"{}/cache\"", env.host(), mirror.host());
        env.write("cluster.toml", format!("version = 1\nnode = \"enforce\"\n[[mirror]]\n{table}\n"));
        env.write(
            "pod.yaml",
            format!(
                "kind: Pod\nmetadata: {{name: web}}\nspec: {{containers: [{{image: '{}'}}]}}",
                env.reference("latest")
            ),
        );
        Self { env, mirror, release }
    }

    /// Points the tag of the Pod to the release at the origin too.
    fn promote_at_origin(&self) {
        self.env.quorate(&["promote", &self.release.reference, "--tag", "latest"]).exits(0);
    }

    fn dissent_at_origin(&self) {
        self.env
            .attest(&self.release, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH])
            .exits(0);
    }

    fn audit(&self, more: &[&str]) -> ProgramOutput {
        self.env.quorate(&[&["audit", "pod.yaml", "--cluster", "cluster.toml"], more].concat())
    }
}

#[test]
fn a_mirror_with_a_quorum_needs_no_origin_that_is_down() {
    let mirrored = MirroredRelease::copy_with_votes(&["github", "garnix"]);
    let origin = &mirrored.env.bed.registry;
    // Only the mirror has the tag.
    let image = &mirrored.audit(&["-o", "json"]).exits(0).json()["images"][0];
    assert_eq!(image["digest"], mirrored.release.digest.as_str());
    assert!(!image.to_string().contains("origin-unread"), "{image}");

    origin.add_fault(Fault::status(503));
    assert!(mirrored.audit(&["-o", "json"]).exits(0).stdout.contains("origin-unread"));

    // A builder's repository is never replaced by a mirror, which may lack it.
    mirrored.audit(&["--votes-from", &format!("{}/builder/votes", mirrored.env.host())]).exits(3);

    origin.clear_faults();
    origin.add_fault(Fault::status(403));
    assert!(mirrored.audit(&["-o", "json"]).exits(3).stdout.contains("only those in its mirror"));

    origin.clear_faults();
    mirrored.mirror.bed.registry.add_fault(Fault::status(503));
    mirrored.audit(&[]).exits(3).shows(snapbox::str![[r#"
--- stdout
checked the manifests from `pod.yaml`
✗ 1 image: 1 undecided

no namespace
  Pod web
    ? undecided server1.example/acme/app:latest

server1.example/acme/app:latest
  cannot read `server1.example/acme/app` or its mirror
  `server2.example/cache/acme/app`: server1.example does not have the requested
  content, and server2.example fails: the registry request failed
  (registry-server-error): GET
  http://server2.example/v2/cache/acme/app/manifests/latest: the registry
  failed: 503, 4 attempt(s)
--- stderr
error: 1 of 1 images did not pass

hint: the output has the error of each image; the other results are valid
hint: for `server1.example/acme/app:latest`: try again later
--- exit code 3

"#]]);
}

#[test]
fn later_votes_and_dissents_at_the_origin_count() {
    let mirrored = MirroredRelease::copy_with_votes(&["github"]);
    let MirroredRelease { env, release, .. } = &mirrored;
    mirrored.audit(&[]).exits(1);

    env.attest_all(release, &["garnix"]);
    mirrored.audit(&[]).exits(0);
    env.bed.registry.add_fault(Fault::status(503));
    mirrored.audit(&[]).exits(3);

    env.bed.registry.clear_faults();
    mirrored.dissent_at_origin();
    mirrored.audit(&[]).exits(1).shows(snapbox::str![[r#"
--- stdout
checked the manifests from `pod.yaml`
✗ 1 image: 1 refused

no namespace
  Pod web
    ✗ refused   server1.example/acme/app:latest

server1.example/acme/app:latest
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  a builder dissents: basement
--- stderr
error: 1 of 1 images did not pass

hint: these commands show the votes of a refused image, and the next step:
quorate verify server1.example/acme/app:latest
quorate status server1.example/acme/app
--- exit code 1

"#]]);
}

#[test]
fn the_origin_replaces_a_mirror_that_fails_or_lacks_a_part() {
    let mirrored = MirroredRelease::copy_with_votes(&["github", "garnix"]);
    let MirroredRelease { env, release, mirror } = &mirrored;
    mirrored.promote_at_origin();

    let pulled = format!("{}@{}", env.reference("latest"), release.digest);
    let assert_exit_code = |code| {
        for fault in [
            Fault::new(FaultAction::Reset),
            Fault::new(FaultAction::Status(CannedResponse::status(429).header("Retry-After", "30"))),
            Fault::status(403),
            Fault::status(503).path("/referrers/"),
            Fault::manifest_unknown(),
            Fault::manifest_unknown().path(&release.images[0].manifest_digest),
            Fault::manifest_unknown().path(&release.images[1].config_digest),
        ] {
            mirror.bed.registry.clear_faults();
            mirror.bed.registry.add_fault(fault);
            mirrored.audit(&[]).exits(code);

            let settings = ["--settings=.", "--keep=kept", "--log=log", "--timeout=1m"];
            env.quorate(&[&["node", "verify", &pulled], &settings[..]].concat()).exits(code);
            std::fs::remove_dir_all(env.path("kept")).unwrap();
        }
    };

    assert_exit_code(0);
    mirrored.dissent_at_origin();
    assert_exit_code(1);
}

#[test]
fn a_failed_mirror_is_only_asked_again_if_the_origin_lacks_the_image() {
    let mirrored = MirroredRelease::copy_with_votes(&["github", "garnix"]);
    let mirror = &mirrored.mirror.bed.registry;
    mirror.add_fault(Fault::status(503).times(2));
    mirrored.audit(&[]).exits(0);

    mirrored.promote_at_origin();
    mirror.add_fault(Fault::status(503));
    mirror.clear_requests();
    mirrored.audit(&[]).exits(0);
    assert_eq!(mirror.requests().len(), 1);
}

#[test]
fn an_image_is_only_absent_if_the_mirror_and_the_origin_lack_it() {
    let mirrored = MirroredRelease::copy_with_votes(&["github", "garnix"]);
    mirrored.mirror.bed.registry.add_fault(Fault::manifest_unknown());
    mirrored.audit(&[]).exits(2).shows(snapbox::str![[r#"
--- stdout
checked the manifests from `pod.yaml`
✗ 1 image: 1 undecided

no namespace
  Pod web
    ? undecided server1.example/acme/app:latest

server1.example/acme/app:latest
  there is no image `server1.example/acme/app:latest`
--- stderr
error: 1 of 1 images did not pass

hint: the output has the error of each image; the other results are valid
hint: for `server1.example/acme/app:latest`: check the reference; nothing was changed
--- exit code 2

"#]]);

    mirrored.env.bed.registry.add_fault(Fault::status(503));
    mirrored.audit(&[]).exits(3).shows(snapbox::str![[r#"
--- stdout
checked the manifests from `pod.yaml`
✗ 1 image: 1 undecided

no namespace
  Pod web
    ? undecided server1.example/acme/app:latest

server1.example/acme/app:latest
  cannot read `server1.example/acme/app` or its mirror
  `server2.example/cache/acme/app`: server2.example does not have the requested
  content, and server1.example fails: the registry request failed
  (registry-server-error): GET
  http://server1.example/v2/acme/app/manifests/latest: the registry failed: 503,
  4 attempt(s)
--- stderr
error: 1 of 1 images did not pass

hint: the output has the error of each image; the other results are valid
hint: for `server1.example/acme/app:latest`: try again later
--- exit code 3

"#]]);
}

#[test]
fn an_origin_without_the_image_does_not_replace_unread_votes() {
    let mirrored = MirroredRelease::copy_with_votes(&["github", "garnix"]);
    mirrored.env.bed.registry.add_fault(Fault::manifest_unknown().path("/manifests/"));
    mirrored.audit(&[]).exits(0);

    mirrored.mirror.bed.registry.add_fault(Fault::status(503).path("/referrers/"));
    mirrored.audit(&[]).exits(3);
}

/// A rate limit with a pause that `audit` has time for.
fn long_pause() -> Fault {
    Fault::new(FaultAction::Status(CannedResponse::status(429).header("Retry-After", "100")))
}

#[test]
fn a_mirror_that_answers_late_gets_its_second_attempt_while_the_origin_fails() {
    for (builders, code) in [(&["github", "garnix"][..], 0), (&["github"], 3)] {
        let mirrored = MirroredRelease::copy_with_votes(builders);
        mirrored.mirror.bed.registry.add_fault(Fault::new(FaultAction::Hang).times(1));
        mirrored.env.bed.registry.add_fault(Fault::status(503));
        mirrored.audit(&[]).exits(code);
    }
}

#[test]
fn the_pause_of_one_registry_does_not_delay_the_second_attempt_of_the_other() {
    let mirrored = MirroredRelease::copy_with_votes(&["github", "garnix"]);
    mirrored.promote_at_origin();
    let (origin, mirror) = (&mirrored.env.bed.registry, &mirrored.mirror.bed.registry);

    for (paused, other) in [(origin, mirror), (mirror, origin)] {
        paused.add_fault(long_pause());
        other.add_fault(Fault::status(503).times(1));

        let start = Instant::now();
        mirrored.audit(&[]).exits(0);
        assert!(start.elapsed() < Duration::from_secs(100));
        paused.clear_faults();
    }
}

#[test]
fn the_second_attempt_of_a_mirror_hides_no_dissent_at_an_origin_that_is_back() {
    let mirrored = MirroredRelease::copy_with_votes(&["github", "garnix"]);
    mirrored.dissent_at_origin();
    mirrored.mirror.bed.registry.add_fault(Fault::status(503).times(1));
    mirrored.env.bed.registry.add_fault(Fault::status(503).times(1));
    mirrored.audit(&[]).exits(1);
}

#[test]
fn an_exempt_digest_passes_under_its_tag_although_its_votes_cannot_be_read() {
    let mirrored = MirroredRelease::copy_with_votes(&["github"]);
    let MirroredRelease { env, release, .. } = &mirrored;
    env.bed.registry.add_fault(Fault::status(501));
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let cluster = std::fs::read_to_string(env.path("cluster.toml")).unwrap();

    let other_digest = &release.images[0].manifest_digest;
    for (digest, expected, code) in [(other_digest, None, 3), (&release.digest, Some(&release.digest), 0)] {
        let image = format!("repository = '{}'\ndigest = '{digest}'", env.repository());
        let exemption = format!("[[exempt]]\n{image}\nuntil = 2099-01-01T00:00:00Z\nreason = 'incident'");
        env.write("cluster.toml", format!("{cluster}{exemption}\n"));

        mirrored.audit(&[]).exits(code);
        let replica = WebhookReplica::start(env, "hook", &mut WebhookReplica::command(env, "only", "hook"));
        assert_eq!(replica.pin(&env.reference("latest")).as_ref(), expected);
    }
}

#[test]
fn an_unread_origin_and_a_failed_mirror_each_get_one_note() {
    let mirrored = MirroredRelease::copy_with_votes(&["github", "garnix"]);
    let MirroredRelease { env, release, mirror } = &mirrored;
    mirrored.promote_at_origin();
    let containers = format!(
        "{{image: '{}'}}, {{image: '{}@{}'}}",
        env.reference("latest"),
        env.repository(),
        release.digest
    );
    env.write(
        "pod.yaml",
        format!("kind: Pod\nmetadata: {{name: web}}\nspec: {{containers: [{containers}]}}"),
    );

    let complete = mirrored.audit(&[]).exits(0);
    assert!(!complete.stdout.contains("origin"), "{}", complete.stdout);
    assert_eq!(complete.stderr, "");

    env.bed.registry.add_fault(long_pause());
    mirrored.audit(&[]).exits(0).shows(snapbox::str![[r#"
--- stdout
checked the manifests from `pod.yaml`
✓ 2 images: 2 approved

no namespace
  Pod web
    ✓ approved  server1.example/acme/app:latest
    ✓ approved  server1.example/acme/app@sha256:aaaaaaaaaaaa…

approved without all votes (origin-unread): server1.example/acme/app:latest and
1 more. The origin of a mirror, or another repository in `names`, cannot be
read, and may have a dissent
--- exit code 0

"#]]);

    env.bed.registry.clear_faults();
    mirror.bed.registry.add_fault(Fault::status(401));
    let replaced = mirrored.audit(&[]).exits(0).notes("registry-denied");
    assert_eq!(replaced.stdout, complete.stdout);
    assert_eq!(replaced.stderr.matches(&format!("note: the mirror {} has failed", mirror.host())).count(), 1);
}
