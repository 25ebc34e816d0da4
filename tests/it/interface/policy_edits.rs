//! The commands that edit the policy (invariant 61). `crates/edit` tests the forms of the file.

use std::fs::OpenOptions;

use quorate_bed::Fault;
use quorate_support::{ProgramOutput, Release, TestEnv};

fn run(env: &TestEnv, line: &str) -> ProgramOutput {
    env.quorate(&line.split(' ').collect::<Vec<_>>())
}

fn verify(env: &TestEnv, tag: &str) -> ProgramOutput {
    env.quorate(&["verify", &env.reference(tag)])
}

/// Releases a version with the images of these messages, for amd64 and arm64.
fn release_images(env: &TestEnv, version: &str, time: &str, [amd64, arm64]: [&str; 2]) -> Release {
    let tag = format!("git-v{version}");
    let images = vec![
        env.push(&format!("{tag}-amd64"), "amd64", amd64),
        env.push(&format!("{tag}-arm64"), "arm64", arm64),
    ];
    env.quorate(&["assemble", &env.reference(&tag), "--annotation", &format!("version={version}")]).exits(0);

    let release = Release { reference: env.reference(&tag), digest: env.tag_digest(&tag).unwrap(), images };
    env.approve(&release, &format!("refs/tags/v{version}"), time);
    env.promote(&release, &[]).exits(0);
    release
}

#[test]
fn a_withdrawal_spares_the_images_of_other_releases() {
    let env = TestEnv::start();
    release_images(&env, "1.0.0", "10", ["a", "b"]);
    release_images(&env, "1.0.1", "20", ["a", "c"]);
    release_images(&env, "1.0.2", "30", ["a", "b"]);
    let before = env.read_policy();

    let refused = run(&env, "policy withdraw 1.0.2").exits(2).notes("also belongs to 1.0.0");
    refused.notes("quorate policy withdraw 1.0.2 --platform linux/amd64 --platform linux/arm64");
    run(&env, "policy withdraw 1.0.1 --dry-run").exits(0).notes("1.0.1 of ").notes("loses its approval");
    assert_eq!(env.read_policy(), before);

    run(&env, "policy withdraw 1.0.1")
        .exits(0)
        .notes("the image for linux/amd64 stays approved")
        .notes("merge this change");
    let once = env.read_policy();
    run(&env, "policy withdraw 1.0.1").exits(0).notes("has this change already");
    assert_eq!(env.read_policy(), once);
    verify(&env, "1.0.1").exits(1).fails_with("withdrawn");
    verify(&env, "1.0.0").exits(0);

    run(&env, "policy withdraw 1.0.2 --platform riscv64")
        .exits(2)
        .fails_with("has no image for linux/riscv64");
    run(&env, "policy withdraw 1.0.2 --platform arm64").exits(0).notes("1.0.0 of ");
    verify(&env, "1.0.0").exits(1).fails_with("withdrawn");
    release_images(&env, "1.0.3", "40", ["a", "fixed"]);
}

#[test]
fn a_withdrawal_spares_an_earlier_build_of_a_branch_that_has_no_tag_any_more() {
    let env = TestEnv::start();
    let build = |time: &str, arm64: &str| {
        let tag = format!("git-{time}");
        let images = vec![
            env.push(&format!("{tag}-amd64"), "amd64", "a"),
            env.push(&format!("{tag}-arm64"), "arm64", arm64),
        ];
        env.quorate(&["assemble", &env.reference(&tag)]).exits(0);
        let release =
            Release { reference: env.reference(&tag), digest: env.tag_digest(&tag).unwrap(), images };
        env.approve(&release, "refs/heads/main", time);
        env.promote(&release, &[]).exits(0);
        release
    };
    let [earlier, broken] = [build("1000010", "b"), build("1000020", "c")];

    run(&env, &format!("policy withdraw {}", broken.reference))
        .exits(0)
        .notes("the image for linux/amd64 stays approved");
    env.promote(&earlier, &["--allow-rollback"]).exits(0);
    verify(&env, "latest").exits(0);
}

#[test]
fn releases_that_are_withdrawn_together_do_not_spare_each_other() {
    let env = TestEnv::start();
    release_images(&env, "1.0.0", "10", ["a", "b"]);
    release_images(&env, "1.0.1", "20", ["a", "b"]);

    env.bed.registry.add_fault(Fault::status(400).path("/tags/list"));
    run(&env, "policy withdraw 1.0.0 1.0.1").exits(3).notes("--platform linux/amd64 --platform linux/arm64");
    env.bed.registry.clear_faults();

    run(&env, "policy withdraw 1.0.0 1.0.1").exits(0);
    verify(&env, "latest").exits(1).fails_with("withdrawn");
}

#[test]
fn a_release_whose_votes_were_not_found_loses_no_image() {
    let env = TestEnv::start();
    release_images(&env, "1.0.0", "10", ["a", "b"]);
    release_images(&env, "1.0.1", "20", ["a", "c"]);
    release_images(&env, "1.0.2", "30", ["d", "e"]);
    std::fs::rename(env.path("root.json"), env.path("own.json")).unwrap();
    env.write("root.json", TestEnv::start().bed.trusted_root().to_string());

    let before = env.read_policy();
    run(&env, "policy withdraw 1.0.1").exits(3).notes("`--trusted-root`").notes("--platform linux/amd64");
    assert_eq!(env.read_policy(), before);
    let preview =
        run(&env, "policy revoke garnix --stolen-since always --dry-run").exits(0).notes("is not known");
    assert!(!preview.stderr.contains("no release gains"), "{}", preview.stderr);

    run(&env, "policy withdraw 1.0.2").exits(0);
    run(&env, "policy withdraw 1.0.1 --trusted-root own.json").exits(0).notes("stays approved");
}

#[test]
fn no_redirection_loses_or_repeats_an_entry() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    env.append_to_policy(
        "[[image]]\nrepository = 'r.test/team/*'\nplatforms = ['linux/amd64']\nquorum = 2\n",
    );
    run(&env, "key generate spare.key").exits(0);

    let withdraw = format!("policy withdraw {}", env.reference("1.0.0"));
    for line in [&*withdraw, "policy add-builder spare --operator Home --public-key spare.key.pub"] {
        for file in ["quorate.toml", "quorate.toml", "other.toml"] {
            let stdout = OpenOptions::new().append(true).create(true).open(env.path(file)).unwrap();
            let output = env.command(&line.split(' ').collect::<Vec<_>>()).stdout(stdout).output().unwrap();
            assert!(output.status.success(), "{output:?}");
        }
    }

    let policy = env.read_policy();
    for text in [&policy, &std::fs::read_to_string(env.path("other.toml")).unwrap()] {
        assert_eq!(
            ["[[image.withdrawn]]", "\"spare\""].map(|part| text.matches(part).count()),
            [1, 1],
            "{text}"
        );
    }
    assert!(policy.find("[[image.withdrawn]]") < policy.find("r.test/team/*"), "{policy}");
}

#[test]
fn a_builder_can_be_added_after_the_quorum_that_needs_it() {
    let env = TestEnv::start();
    run(&env, "key generate spare.key").exits(0);
    let add = "policy add-builder spare --operator Home --public-key spare.key.pub";

    env.edit_policy("quorum = 2", "quorum = 5");
    run(&env, add).exits(2).fails_with("is refused");
    env.edit_policy("quorum = 5", "quorum = 4");
    run(&env, add).exits(0).notes("changed `quorate.toml`");
    run(&env, add).exits(0).notes("has this change already");
    run(&env, "policy check").exits(0);
}

#[test]
fn a_stolen_key_is_revoked_during_an_outage_and_then_replaced() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    run(&env, "key generate next.key").exits(0);
    let replace = "policy replace-key garnix --public-key next.key.pub";

    run(&env, &format!("{replace} --dry-run")).exits(0).notes("no release gains or loses");
    run(&env, "policy revoke garnix --stolen-since always --dry-run").exits(0).notes("1.0.0 of ");
    run(&env, "policy revoke garnix --stolen-since 2999-01-01").exits(2).notes("in the future");
    run(&env, "policy revoke garnx --stolen-since always").exits(2).notes("`garnix`");

    env.bed.registry.add_fault(Fault::status(400));
    run(&env, "policy revoke garnix --stolen-since always").exits(0).notes("is not known");
    env.bed.registry.clear_faults();
    verify(&env, "1.0.0").exits(1);

    // An earlier revocation leaves no release unjudged.
    env.write("revoked.toml", env.read_policy());
    run(&env, replace).exits(2).notes("add `--stolen-since`");
    run(&env, &format!("{replace} --stolen-since 2020-01-01")).exits(0);
    run(&env, "status --policy revoked.toml --new-policy quorate.toml").exits(0);
    assert!(env.read_policy().contains("revoked = \"compromised\""));
}

#[test]
fn a_new_platform_is_only_required_of_later_commits_and_reaches_the_copies() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    let add_image = |name: &str, more: &str| {
        let repository = format!("{}-{name}", env.repository());
        env.append_to_policy(&format!(
            "[[image]]\nrepository = '{repository}'\nplatforms = ['linux/amd64']\nquorum = 2\n{more}"
        ));
    };
    add_image("copy", &format!("names = ['{}']\n", env.repository()));
    run(&env, "policy add-platform riscv64").exits(0);
    verify(&env, "1.0.0").exits(0);

    add_image("other", "");
    run(&env, "policy add-platform arm64").exits(2).notes("--image ");
    run(&env, &format!("policy add-platform arm64 --image {}", env.repository())).exits(0);
    assert_eq!(
        ["linux/riscv64", "linux/arm64"].map(|platform| env.read_policy().matches(platform).count()),
        [2, 2]
    );
}

#[test]
fn after_a_revocation_status_lists_each_tag_under_its_release_and_deletes_no_history() {
    let env = TestEnv::start().with_quorum(1).with_rules(
        "tag = [{ name = '{version}', rule = 'immutable' }, { name = '{major}.{minor}', rule = 'newest' }]",
    );
    env.release_with_one_vote("refs/tags/v1.4.2", "10");
    env.edit_policy("quorum = 1", "quorum = 2");
    release_images(&env, "1.7.2", "20", ["a", "b"]);
    release_images(&env, "1.8.0", "30", ["a", "b"]);
    run(&env, "policy revoke garnix --stolen-since always").exits(0);

    let status = run(&env, "status").exits(0).stdout;
    assert!(!status.contains("regctl"), "{status}");
    let rows = status.lines().filter(|line| line.starts_with("1.8.0"));
    assert!(rows.clone().count() == 1 && rows.into_iter().all(|row| !row.contains("1.7")), "{status}");
}
