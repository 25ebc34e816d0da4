//! The git refs that a policy accepts, and what `policy check` prints about them.

use quorate_support::{ProgramOutput, TestEnv, describe_cell};

/// The output without the breaks of its lines.
fn unwrap_lines(output: &ProgramOutput) -> String {
    output.stdout.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_short_ref_that_begins_like_a_version_only_means_git_tags() {
    for (pattern, git_tag, branch) in [
        ("v*rc*", "v1.4.0rc1", "vendor-src"),
        ("v*.Final", "v6.4.1.Final", "v6.4.1.Final"),
        ("2026-*", "2026-03-16", "2026-03-16"),
        ("v2", "v2", "v2"),
    ] {
        let env = TestEnv::start().with_one_platform().with_quorum(1);
        let builds = [format!("refs/tags/{git_tag}"), git_tag.to_owned(), format!("refs/heads/{branch}")];
        let [full, short, of_branch] =
            [0, 1, 2].map(|at| env.candidate_with_one_vote(&builds[at], &format!("1{at}")));
        env.edit_policy("quorum", &format!("refs = [\"{pattern}\"]\nquorum"));

        env.quorate(&["verify", &full.reference]).exits(0);
        env.quorate(&["verify", &short.reference]).exits(0);
        let refused = env.quorate(&["verify", &of_branch.reference, "-o", "json"]).exits(1).json();
        assert!(describe_cell(&refused, "linux/amd64", "github").contains("ref-not-allowed"), "{refused}");
    }
}

#[test]
fn a_short_ref_that_was_a_branch_gets_its_full_name_in_a_warning() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let build = env.candidate_with_one_vote("refs/heads/1.x", "10");
    let rules = "tag = [{ name = \"latest\", rule = \"newest\", refs = [\"refs/heads/1.x\"] }]";
    env.edit_policy("quorum", &format!("refs = [\"1.x\"]\n{rules}\nquorum"));

    let warning = "`1.x` means `refs/tags/1.x`; for a branch, write `refs/heads/1.x`";
    env.quorate(&["policy", "check", "quorate.toml"]).exits(0).notes(warning);
    env.quorate(&["promote", &build.reference]).exits(1).notes(warning);
    env.quorate(&["verify", &build.reference]).exits(1).notes(warning);

    env.edit_policy("[\"1.x\"]", "[\"refs/heads/1.x\"]");
    let promoted = env.quorate(&["promote", &build.reference]).exits(0);
    assert!(!promoted.stderr.contains("warning"), "{}", promoted.stderr);
}

#[test]
fn policy_check_prints_full_names_and_the_patterns_of_forges() {
    let env = TestEnv::start()
        .with_one_platform()
        .with_quorum(1)
        .with_rules("refs = [\"v*\", \"main\", \"refs/heads/lts/*\", \"release/v*\"]");
    let report = unwrap_lines(&env.quorate(&["policy", "check", "quorate.toml"]).exits(0));

    for text in [
        "`main` means `refs/heads/main`",
        "`v*` means `refs/tags/v*`",
        "write `refs/heads/release/v*` or `refs/tags/release/v*`",
        "protect branches `lts/*` (on GitHub also `lts/*/**/*`, on Gitea and Forgejo `lts/**`); branches `main`; \
         git tags `v*` (on GitHub also `v*/**/*`)",
    ] {
        assert!(report.contains(text), "{text}: {report}");
    }
}

#[test]
fn policy_check_needs_no_tag_rules() {
    let env = TestEnv::start().with_one_platform().with_rules("sources = [\"github.com/acme/app\"]");
    assert_eq!(env.quorate(&["policy", "check", "quorate.toml", "--strict"]).exits(0).stderr, "");
}

#[test]
fn an_exclusion_gets_a_warning_and_no_full_name() {
    let env = TestEnv::start().with_rules("refs = ['refs/tags/v*', '!refs/tags/v*-rc*']");
    let text = env.quorate(&["policy", "check"]).exits(0).stdout;
    assert!(text.contains("never-matches") && !text.contains("/!"), "{text}");
}
