//! No copied release becomes a referrer of another release.

use quorate_bed::{client, image};
use serde_json::{Value, json};

use super::project::{Build, Project, VERSION_RULES, list_offers};

/// Replaces the candidate with one whose index or first manifest has the first image of `victim` as its subject.
fn add_subject(project: &Project, build: &mut Build, victim: &Build, is_in_index: bool) {
    let env = &project.env;
    let read = |digest: &str| serde_json::from_slice::<Value>(&env.read_manifest(digest)).unwrap();
    let mut subject = read(&victim.release.digest)["manifests"][0].take();
    subject.as_object_mut().unwrap().remove("platform");

    let mut index = read(&build.release.digest);
    if is_in_index {
        index["subject"] = subject;
    } else {
        let child = &mut index["manifests"][0];
        let mut manifest = read(child["digest"].as_str().unwrap());
        manifest["subject"] = subject;
        let bytes = manifest.to_string().into_bytes();
        let digest = image::digest(&bytes);
        client::put_manifest(&env.host(), "acme/app", &digest, child["mediaType"].as_str().unwrap(), &bytes)
            .unwrap();
        child["digest"] = json!(digest);
        child["size"] = json!(bytes.len());
    }

    let bytes = index.to_string().into_bytes();
    env.put_index(&format!("git-{}", build.commit), &bytes);
    build.release.digest = image::digest(&bytes);
}

#[test]
fn a_release_with_a_subject_is_not_copied() {
    for is_in_index in [true, false] {
        let project = Project::start(VERSION_RULES);
        let victim = project.release("1.0.0");
        assert_eq!(list_offers(&project.publish(0, &[])), ["1.0.0 published"]);

        let mut build = project.build("refs/tags/v1.1.0");
        add_subject(&project, &mut build, &victim, is_in_index);
        project.approve_as(&build, "1.1.0,1.1,latest");

        for mode in [&["--dry-run"][..], &[]] {
            assert_eq!(list_offers(&project.publish_nothing(1, mode)), ["1.1.0 refused copy-has-subject"]);
            let promote = ["promote", &build.release.reference, "--to", &project.public];
            project.operate(&[&promote, mode].concat()).exits(1).fails_with("copy-has-subject");
            assert!(project.registry.writes().is_empty());
        }
    }
}
