//! The remedies for a public tag that has lost its approval. Their reader has no key that votes.

use quorate_bed::client;

use super::project::{PUBLIC_PATH, Project, VERSION_RULES};

/// The text of a failing run, with each command in one line.
fn read_failure(project: &Project, snapshot: impl snapbox::IntoData) -> String {
    let output = project.run(&[]).exits(1).shows(snapshot);
    let text = format!("{}{}", output.stdout, output.stderr).replace("\\\n", "");
    assert!(!text.contains("quorate attest"), "{text}");
    text
}

#[track_caller]
fn find_command<'t>(text: &'t str, start: &str) -> &'t str {
    text.lines().find(|line| line.starts_with(start)).unwrap_or_else(|| panic!("{text}"))
}

#[test]
fn a_version_that_misses_a_raised_quorum_is_withdrawn_and_removed() {
    let project = Project::start(VERSION_RULES);
    let [first, _, last] = ["1.0.0", "1.1.0", "1.2.0"].map(|version| project.release(version));
    for build in [&first, &last] {
        project.vote(build, "basement");
    }
    project.run(&[]).exits(0);
    project.write_policies(&VERSION_RULES.replace("quorum = 2", "quorum = 3"));

    let text = read_failure(
        &project,
        snapbox::str![[r#"
--- stdout
✗ `1.1` points to an unapproved image: 1 vote is missing on each platform:
  basement
✗ `1.1.0` points to an unapproved image: 1 vote is missing on each platform:
  basement

to give `1.1.0` up, first withdraw it, so that no run offers it again. This
  command prints the lines for the policy. They only list the index, so that
  other releases with its images stay approved (if the policy is already
  changed, push and fetch it):
printf '\n[[image.withdrawn]]\nconfigs = ["sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"]\nreason = "withdrawn"\n'

if `1.1.0` cannot be approved, remove only this tag, and likewise `1.1`. The
  registry must permit deletions. Other tools may delete the image with all its
  tags:
regctl tag delete server1.example/acme/public:1.1.0

`1.1.0` and 1 more tag have no quorum. If that is a release, its builders can
  add the missing votes in `server2.example/acme/app`, and a run then copies
  them. This command shows the votes there:
quorate inspect server2.example/acme/app:1.1.0

versions: 3 in git, 3 in server2.example/acme/app
server1.example/acme/public: 7 tags compared, 3 releases judged
--- stderr
error: `1.1` and `1.1.0` are wrong in `server1.example/acme/public`

hint: the report has the cause and the remedy for each tag
--- exit code 1

"#]],
    );
    let lines = project.env.example_command(find_command(&text, "printf")).output().unwrap().stdout;
    project.extend_public_policy(&String::from_utf8(lines).unwrap());

    assert_eq!(find_command(&text, "regctl"), format!("regctl tag delete {}", project.public_image("1.1.0")));
    assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains("and likewise `1.1`"), "{text}");
    for tag in ["1.1.0", "1.1"] {
        project.delete_public_tag(tag);
    }

    project.run(&["--all"]).exits(0);
    project.assert_public(&[("1.1.0", None), ("1.0.0", Some(&first)), ("latest", Some(&last))]);
}

#[test]
fn a_deleted_platform_image_is_copied_again() {
    let project = Project::start(VERSION_RULES);
    let [_, newest] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    project.run(&[]).exits(0);
    let path = format!("/v2/{PUBLIC_PATH}/manifests/{}", newest.release.images[1].manifest_digest);
    assert_eq!(client::send(&project.registry.host(), "DELETE", &path, &[], &[]).unwrap().status, 202);

    let text = read_failure(
        &project,
        snapbox::str![[r#"
--- stdout
✗ `latest` points to an unapproved image: child-absent: there is no manifest
  sha256:aaaaaaaaaaaa…
✗ `1.1` points to an unapproved image: child-absent: there is no manifest
  sha256:aaaaaaaaaaaa…
✗ `1.1.0` points to an unapproved image: child-absent: there is no manifest
  sha256:aaaaaaaaaaaa…

if `1.1.0` is no release, first give its image another tag, so that a clean-up
  keeps the image and its statements. Then run `status` again:
crane tag server1.example/acme/public@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb kept-bbbbbbbbbbbb

`1.1.0` and 2 more tags point to a release of which an image was deleted. Copy
  it again:
quorate promote server2.example/acme/app@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb \
  --to server1.example/acme/public --tag 1.1.0

versions: 2 in git, 2 in server2.example/acme/app
server1.example/acme/public: 5 tags compared, 2 releases judged
--- stderr
error: `latest`, `1.1` and `1.1.0` are wrong in `server1.example/acme/public`

hint: the report has the cause and the remedy for each tag
--- exit code 1

"#]],
    );
    assert!(!text.contains("--adopt") && !text.contains("--allow-rollback"), "{text}");
    let words: Vec<_> = find_command(&text, "quorate promote").split_whitespace().skip(1).collect();
    project.operate(&words).exits(0);

    project.run(&[]).exits(0);
    project.assert_public(&[("1.1.0", Some(&newest)), ("latest", Some(&newest))]);
}
