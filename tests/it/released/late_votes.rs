//! Projects have copied the script `late-votes`, so the script of each release must work with today's program.

use std::path::Path;

use quorate_bed::image;
use quorate_support::ProgramOutput;

use crate::promotion::former_release::edit_policy;
use crate::promotion::latest_tag::{move_tag_by_hand, promote, start_env, vote, voted_build};

/// Version 1.1.0 waits, gets its last vote, is released, and is rolled back.
pub(super) fn check_script(script: &Path) {
    let env = start_env("");
    edit_policy(&env, "quorum = 1", "quorum = 2");
    let run = |arguments: &[&str]| {
        let mut bash = env.script_command(Path::new("bash"), &[script.to_str().unwrap()]);
        ProgramOutput::from_command(bash.args(arguments))
    };
    let list = || run(&["list", &env.repository(), "git-"]);

    let first = voted_build(&env, "refs/tags/v1.0.0", "10");
    vote(&env, &first, "garnix", "refs/tags/v1.0.0", "10");
    promote(&env, &first, &[]).exits(0);

    let late = voted_build(&env, "refs/tags/v1.1.0", "20");
    let by_digest = &format!("{}@{}", env.repository(), late.digest);
    let commit = &image::digest(b"20")[7..47];
    run(&["is-pending", by_digest, commit]).exits(0);
    assert_eq!(list().exits(0).stdout, "");

    vote(&env, &late, "garnix", "refs/tags/v1.1.0", "20");
    run(&["is-pending", by_digest, commit]).exits(1);
    assert_eq!(list().exits(0).stdout, format!("{by_digest} {commit} 1.1.0,latest 1.1.0\n"));
    let tags = run(&["tags", by_digest, commit]).exits(0).stdout;

    env.quorate(&["promote", by_digest, "--expect-commit", commit, "--tag", tags.trim()]).exits(0);
    for tag in ["1.1.0", "latest"] {
        assert_eq!(env.tag_digest(tag).as_ref(), Some(&late.digest));
    }
    assert_eq!(list().exits(0).stdout, "");
    assert_eq!(run(&["tags", by_digest, commit]).exits(0).stdout, "");

    let follows_the_plan = !script.ends_with("5dcaff4.sh");
    if follows_the_plan {
        assert_eq!(run(&["repeat", by_digest, commit, tags.trim()]).exits(0).stdout, tags);
    }

    // No script undoes the rollback. Only the plan of `status` reports it.
    move_tag_by_hand(&env, "1.0.0", "latest", "");
    assert_eq!(list().exits(i32::from(follows_the_plan)).stdout, "");
}
