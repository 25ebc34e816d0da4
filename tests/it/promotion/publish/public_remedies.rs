//! The remedies for a public tag that has lost its approval. Their reader has no key that votes.

use quorate_bed::client;

use super::project::{PUBLIC_PATH, Project, VERSION_RULES};

/// The text of a failing run, with each command in one line.
fn read_failure(project: &Project) -> String {
    let output = project.run(&[]).exits(1);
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

    let text = read_failure(&project);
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

    let text = read_failure(&project);
    assert!(!text.contains("--adopt") && !text.contains("--allow-rollback"), "{text}");
    let words: Vec<_> = find_command(&text, "quorate promote").split_whitespace().skip(1).collect();
    project.operate(&words).exits(0);

    project.run(&[]).exits(0);
    project.assert_public(&[("1.1.0", Some(&newest)), ("latest", Some(&newest))]);
}
