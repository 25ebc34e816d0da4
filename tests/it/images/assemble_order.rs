//! `assemble` in the form of `docker buildx imagetools create`, which names the index with `--tag`.

use quorate_bed::{Fault, Registry, RegistryOptions};
use quorate_support::{ProgramOutput, TestEnv};

/// A registry with the images `git-a-amd64` and `git-a-arm64`.
fn start_with_images() -> TestEnv {
    let env = TestEnv::start();
    for architecture in ["amd64", "arm64"] {
        env.push(&format!("git-a-{architecture}"), architecture, "hello");
    }
    env
}

fn assemble(env: &TestEnv, arguments: &str) -> ProgramOutput {
    let line = format!("quorate assemble {}", arguments.replace("APP", &env.repository()));
    ProgramOutput::from_command(&mut env.example_command(&line))
}

#[test]
fn a_request_in_the_wrong_order_writes_nothing_and_prints_the_command_that_works() {
    for (arguments, code, tags) in [
        ("--tag git-a APP:git-a-amd64 APP:git-a-arm64", 1, &["git-a"][..]),
        ("APP:git-a-arm64 APP:git-a-amd64", 1, &["git-a"]),
        ("--tag=one,two APP:git-a-amd64 APP:git-a-arm64 --commit-time 5", 1, &["one", "two"]),
        ("--tag git-a APP:git-a-amd64 APP:git-a-arm64 --policy quorate.toml", 1, &["git-a"]),
        ("--tag APP:git-a APP:git-a-amd64 APP:git-a-arm64", 2, &["git-a"]),
        (
            "--tag APP:1.4.2 --tag APP:latest APP:git-a-amd64 APP:git-a-arm64 --policy quorate.toml",
            2,
            &["git-v1.4.2"],
        ),
        ("--tag APP:git-a APP@DIGEST APP:git-a-arm64", 2, &["git-a"]),
        ("--tag git-a APP@DIGEST APP:git-a-arm64", 2, &["git-a"]),
        ("APP --tag APP:git-a APP:git-a-amd64 APP:git-a-arm64", 2, &["git-a"]),
    ] {
        let env = start_with_images();
        let read_images = || ["git-a-amd64", "git-a-arm64"].map(|tag| env.tag_digest(tag).unwrap());
        let images = read_images();
        let writes = env.bed.registry.writes().len();

        let stop = assemble(&env, &arguments.replace("DIGEST", &images[0])).exits(code).stderr;
        assert_eq!(env.bed.registry.writes().len(), writes, "{arguments}");

        let printed = stop.lines().last().unwrap().strip_prefix("quorate assemble ").expect(&stop);
        let index = assemble(&env, printed).exits(0).stdout;
        assert!(index.contains("linux/amd64") && index.contains("linux/arm64"), "{printed}: {index}");
        assert!(tags.iter().all(|tag| env.tag_digest(tag).is_some()), "{printed}");
        assert_eq!(read_images(), images, "{printed}");
    }
}

#[test]
fn a_target_that_may_be_the_index_gets_both_corrections() {
    let env = start_with_images();
    assemble(&env, "APP:git-a --tag APP:extra APP:git-a-amd64 APP:git-a-arm64")
        .exits(2)
        .shows(snapbox::str![[r#"
--- stderr
error: `server1.example/acme/app:extra` is not a tag: `--tag` takes no repository

hint: if `server1.example/acme/app:git-a` is the new index, leave the repository out in `--tag`. Otherwise, name the index first, and then its images:
quorate assemble server1.example/acme/app:extra server1.example/acme/app:git-a server1.example/acme/app:git-a-amd64 server1.example/acme/app:git-a-arm64
--- exit code 2

"#]]);
    assemble(&env, "APP:git-a --tag extra APP:git-a-amd64 APP:git-a-arm64").exits(0);
}

#[test]
fn the_image_of_a_platform_is_kept_under_each_form_of_its_tag() {
    let env = start_with_images();
    for tag in ["amd64", "b-x86_64", "b_amd64", "b-x86_64-linux", "amd64-b", "b-amd64-slim", "b-x64"] {
        let image = env.push(tag, "amd64", "hello");
        for arguments in ["APP:TAG APP:git-a-arm64", "APP:git-b APP:git-a-arm64 --tag TAG --dry-run"] {
            assemble(&env, &arguments.replace("TAG", tag)).exits(1).notes("the image for linux/amd64");
        }
        assert_eq!(env.tag_digest(tag), Some(image.manifest_digest));
    }

    // BuildKit pushes the image of one platform inside an index.
    assemble(&env, "APP:c-amd64 APP:git-a-amd64").exits(0);
    assemble(&env, "APP:c-amd64 APP:git-a-arm64").exits(1);
    assemble(&env, "oci:layout:d-amd64 APP:git-a-arm64").exits(0);
    assemble(&env, "oci:layout:c-amd64 APP:git-a-amd64").exits(0);
    assemble(&env, "oci:layout:c-amd64 APP:git-a-arm64").exits(1);
    assemble(&env, "oci:layout:e-amd64 APP:git-a-arm64").exits(0);
}

#[test]
fn a_tag_with_a_platform_is_written_if_no_image_of_that_platform_is_lost() {
    let env = start_with_images();
    for _ in 0..2 {
        assemble(&env, "APP:without-arm64 APP:git-a-amd64").exits(0);
    }
    assemble(&env, "APP:git-a-amd64 APP:git-a-amd64").exits(0);
}

#[test]
fn a_dry_run_warns_about_a_new_version_tag() {
    let env = start_with_images();
    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    let version = "APP:2.0.0 APP:git-a-amd64 APP:git-a-arm64";
    assemble(&env, &format!("{version} --dry-run"))
        .exits(0)
        .notes("`2.0.0` would be public without a quorum");
    assert_eq!(env.tag_digest("2.0.0"), None);

    assemble(&env, version).exits(0).notes("`2.0.0` is now public without a quorum");
    let repeated = assemble(&env, &format!("{version} --dry-run")).exits(0).stderr;
    assert!(!repeated.contains("quorum"), "{repeated}");
    assemble(&env, &format!("{version} --commit-time 5 --dry-run")).exits(0).notes("a real run may fail");
}

#[test]
fn the_printed_command_has_the_tag_without_its_platform() {
    let env = start_with_images();
    for (tag, index) in [("arm64-b", "b"), ("c-arm64v8", "c"), ("d-aarch64-linux-slim", "d-slim")] {
        let image = env.push(tag, "arm64", "hello");
        assemble(&env, &format!("--tag all APP:{tag} APP:git-a-amd64")).exits(1);

        let stop = assemble(&env, &format!("APP:{tag} APP:git-a-amd64")).exits(1).stderr;
        assemble(&env, stop.lines().last().unwrap().strip_prefix("quorate assemble ").expect(&stop)).exits(0);
        assert!(env.tag_digest(index).is_some(), "{stop}");
        assert_eq!(env.tag_digest(tag), Some(image.manifest_digest));
    }
}

#[test]
fn a_dry_run_needs_no_access_to_its_target() {
    let env = start_with_images();
    let closed = Registry::start(RegistryOptions::default());
    closed.add_fault(Fault::status(403));

    let request = format!("{}/app:pr-386 APP:git-a-amd64 APP:git-a-arm64", closed.host());
    assemble(&env, &format!("{request} --dry-run")).exits(0).notes("a real run may fail");
    assert_ne!(assemble(&env, &request).code, 0);
}

#[test]
fn an_attempt_to_append_names_the_platforms_that_are_lost() {
    let env = start_with_images();
    let first = assemble(&env, "APP:git-a APP:git-a-amd64").exits(0).stderr;
    assert!(!first.contains("lacks"), "{first}");

    let amd64 = env.tag_digest("git-a-amd64").unwrap();
    assemble(&env, "APP:git-a APP:git-a-arm64").exits(0).notes("lacks linux/amd64").notes(&amd64);

    let append = "APP:git-a APP:git-a APP:git-a-amd64";
    assemble(&env, append).exits(0);
    assemble(&env, append).exits(1).shows(snapbox::str![[r#"
--- stdout
✗ refused: duplicate-digest
--- stderr
error: the images do not fit together (duplicate-digest)
  caused by: `server1.example/acme/app:git-a-amd64` and `server1.example/acme/app:git-a` are one image, sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

hint: TARGET has this platform already. Instead of TARGET, name the image of each platform as a source
--- exit code 1

"#]]);
}

#[test]
fn a_suffix_with_a_dash_is_explained() {
    let env = start_with_images();
    assemble(&env, "APP:git-a --suffix=-amd64,-arm64").exits(2).notes("adds the dash itself");
    assemble(&env, "APP:git-a --suffix=amd64,arm64").exits(0);
}
