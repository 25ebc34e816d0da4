//! A fix is promoted by hand in the checkout of its git tag, whose policy lacks later changes of the default branch.

use std::fs;

use quorate_support::{ProgramOutput, Release, TestEnv, commit_at, run_git};
use snapbox::str;

const WARNING: &str = "warning: the policy `quorate.toml` lacks later changes of";

/// 1.5.0 was rolled back to 1.4.3, and the fix 1.4.4 has its votes. The git repository `project` has the policy.
struct Hotfix {
    env: TestEnv,
    broken: Release,
    fix: Release,
}

impl Hotfix {
    fn start() -> Self {
        let env = TestEnv::start().with_one_platform();
        let [good, broken, fix] =
            [("1.4.3", "10"), ("1.5.0", "20"), ("1.4.4", "30")].map(|(version, sequence)| {
                let git_ref = format!("refs/tags/v{version}");
                let release = env.candidate_with_one_vote(&git_ref, sequence);
                env.vote(&release, "garnix", &git_ref, sequence);
                release
            });
        for (release, options) in [(&good, &[][..]), (&broken, &[][..]), (&good, &["--allow-rollback"][..])] {
            env.promote(release, options).exits(0);
        }

        let hotfix = Self { env, broken, fix };
        hotfix.run(".", "mkdir project; cp quorate.toml *.pub project").exits(0);
        hotfix.git("project", "init -q -b main");
        hotfix.commit();
        hotfix.git("project", "tag v1.4.3");
        hotfix
    }

    /// Runs lines in a shell. `APP` is the repository.
    fn run(&self, folder: &str, lines: &str) -> ProgramOutput {
        let mut shell = self.env.example_command(&lines.replace("APP", &self.env.repository()));
        shell.current_dir(self.env.path(folder)).env("QUORATE_TRUSTED_ROOT", self.env.path("root.json"));
        ProgramOutput::from_command(&mut shell)
    }

    fn git(&self, folder: &str, arguments: &str) {
        run_git(&self.env.path(folder), &arguments.split(' ').collect::<Vec<_>>());
    }

    fn commit(&self) {
        self.git("project", "add --all");
        self.git("project", "commit -q -m policy");
    }

    fn change_policy(&self, from: &str, to: &str) {
        let policy = fs::read_to_string(self.env.path("project/quorate.toml")).unwrap();
        assert!(policy.contains(from), "{policy}");
        self.env.write("project/quorate.toml", policy.replacen(from, to, 1));
        self.commit();
    }

    fn withdraw(&self) {
        self.run("project", "quorate policy withdraw APP:1.5.0 >> quorate.toml").exits(0);
        self.commit();
    }

    /// Creates the checkout `clone`, with a commit after `v1.4.3`.
    fn check_out_fix(&self) {
        self.git(".", "clone -q project clone");
        self.git("clone", "checkout -q v1.4.3");
        self.git("clone", "commit -q --allow-empty -m fix");
    }

    /// Runs a command that must stop for this reason without a write. Returns the commands of its hint.
    #[track_caller]
    fn assert_stops(&self, folder: &str, line: &str, reason: &str) -> String {
        self.env.bed.registry.clear_requests();
        let stop = self.run(folder, line).exits(2).notes(WARNING).notes(&format!("({reason})"));
        assert!(self.env.bed.registry.writes().is_empty(), "{line}");
        stop.stderr.split_once("\nhint: ").unwrap().1.split_once('\n').unwrap().1.to_owned()
    }
}

#[test]
fn the_policy_of_a_git_tag_does_not_undo_a_withdrawal() {
    let hotfix = Hotfix::start();
    hotfix.withdraw();
    hotfix.check_out_fix();

    hotfix.assert_stops("clone", "quorate promote APP:git-30 --dry-run", "withdrawn");
    hotfix.assert_stops("clone", "quorate promote APP:1.5.0 --allow-rollback --wait 1h", "withdrawn");
    let commands = hotfix.assert_stops("clone", "quorate promote APP:git-30 --quorum 2", "withdrawn");

    let promoted = hotfix.run("clone", &commands).exits(0);
    assert!(!promoted.stderr.contains("warning"), "{}", promoted.stderr);
    assert_eq!(hotfix.env.tag_digest("latest").as_ref(), Some(&hotfix.fix.digest));

    let commands = hotfix.assert_stops("clone", "quorate promote APP:1.5.0", "withdrawn");
    hotfix.run("clone", &commands).exits(1).notes("the image is refused (withdrawn)");
}

#[test]
fn a_promotion_that_gives_the_withdrawn_release_no_tag_only_warns() {
    let hotfix = Hotfix::start();
    hotfix.withdraw();
    hotfix.check_out_fix();

    for line in ["quorate promote APP:git-30 --tag 1.4.4 -q", "quorate promote APP:1.5.0 --tag 1.5.0"] {
        hotfix.run("clone", line).exits(0).notes(WARNING).notes("`origin/main`");
    }
    assert_eq!(hotfix.env.tag_digest("1.4.4").as_ref(), Some(&hotfix.fix.digest));
}

#[test]
fn a_named_policy_is_used_as_it_is() {
    let hotfix = Hotfix::start();
    hotfix.withdraw();
    hotfix.check_out_fix();

    for line in [
        "QUORATE_POLICY=quorate.toml quorate promote APP:git-30 --dry-run",
        "quorate status --policy quorate.toml",
        "quorate promote APP:git-30 --policy quorate.toml",
    ] {
        let run = hotfix.run("clone", line).exits(0);
        assert!(!run.stderr.contains(WARNING), "{line}: {}", run.stderr);
    }
    assert_eq!(hotfix.env.tag_digest("latest").as_ref(), Some(&hotfix.broken.digest));
}

#[test]
fn a_revoked_vote_stops_a_release_that_needs_it() {
    let hotfix = Hotfix::start();
    hotfix.change_policy("operator = \"Garnix\"", "operator = \"Garnix\"\nrevoked = \"compromised\"");
    hotfix.check_out_fix();

    let line = "quorate promote APP:git-30 --tag 1.4.4";
    hotfix.assert_stops("clone", line, "key-compromised");

    hotfix.env.vote(&hotfix.fix, "basement", "refs/tags/v1.4.4", "30");
    hotfix.assert_stops("clone", &format!("{line} --quorum 3"), "key-compromised");
    hotfix.run("clone", line).exits(0).notes(WARNING);
}

#[test]
fn a_promotion_that_moves_no_tag_only_warns() {
    let hotfix = Hotfix::start();
    hotfix.change_policy("operator = \"Garnix\"", "operator = \"Garnix\"\nrevoked = \"compromised\"");
    hotfix.check_out_fix();

    let line = "quorate promote APP:git-30 --tag 1.4.4";
    hotfix.run("clone", &format!("{line} --policy quorate.toml")).exits(0);
    hotfix.run("clone", line).exits(0).notes(WARNING);
}

#[test]
fn other_changes_and_an_unreadable_policy_only_warn() {
    for (to, remark) in
        [("quorum = 3", "`origin/main`. To use"), ("quorum = 2\nnew_field = 1", "cannot be read")]
    {
        let hotfix = Hotfix::start();
        hotfix.change_policy("quorum = 2", to);
        hotfix.check_out_fix();
        hotfix.run("clone", "quorate promote APP:git-30").exits(0).notes(WARNING).notes(remark);
    }
}

#[test]
fn a_policy_that_a_partial_clone_lacks_is_not_taken_as_unchanged() {
    let hotfix = Hotfix::start();
    hotfix.git("project", "checkout -q -b fix");
    hotfix.change_policy("quorum = 2", "quorum = 2 # both");
    hotfix.git("project", "checkout -q main");
    hotfix.withdraw();
    hotfix.git("project", "config uploadpack.allowFilter true");

    // This clone has neither the policy of `main`, nor that of the common commit.
    hotfix.run(".", "git clone --filter=blob:none --branch fix \"file://$PWD/project\" clone").exits(0);
    hotfix
        .run("clone", "quorate promote APP:git-30 --dry-run")
        .exits(0)
        .notes(WARNING)
        .notes("cannot be read");

    hotfix.run("clone", "git checkout origin/main; git checkout fix").exits(0);
    hotfix.assert_stops("clone", "quorate promote APP:git-30", "withdrawn");
}

#[test]
fn the_later_policy_approves_nothing() {
    let hotfix = Hotfix::start();
    hotfix.env.candidate_with_one_vote("refs/tags/v1.6.0", "40");
    hotfix.change_policy("quorum = 2", "quorum = 1");
    hotfix.check_out_fix();

    hotfix.run("clone", "quorate promote APP:git-40").exits(1).notes(WARNING).notes("1 vote is missing");
}

#[test]
fn a_copy_does_not_precede_the_stop() {
    let hotfix = Hotfix::start();
    let repository = hotfix.env.repository();
    let rule = format!(
        "[[image]]\nrepository = \"{repository}-public\"\nnames = [\"{repository}\"]\nplatforms = [\"linux/amd64\"]\nquorum = 2\n\n\
         [[image]]"
    );
    hotfix.change_policy("[[image]]", &rule);
    hotfix.git("project", "tag -f v1.4.3");
    hotfix.withdraw();
    hotfix.check_out_fix();

    hotfix.assert_stops("clone", "quorate promote APP:1.5.0 --to APP-public", "withdrawn");
    hotfix.run("clone", "quorate promote APP:git-30 --to APP-public").exits(0).notes(WARNING);
}

#[test]
fn status_warns_and_prints_no_command_with_the_outdated_file() {
    let hotfix = Hotfix::start();
    let current = hotfix.run("project", "quorate status").exits(0);
    assert!(current.stdout.contains("--policy quorate.toml") && !current.stderr.contains("warning"));

    hotfix.withdraw();
    hotfix.check_out_fix();
    let status = hotfix.run("clone", "quorate status").exits(0).notes(WARNING);
    assert!(
        status.stdout.contains("quorate promote") && !status.stdout.contains("--policy"),
        "{}",
        status.stdout
    );

    // A check needs an option for its policy, so it gets the commit of the warning.
    let disputed = hotfix.env.candidate_with_one_vote("refs/tags/v1.6.0", "40");
    let dissent = ["--record-dissent", "--commit", &commit_at("40"), "--sequence", "40"];
    let other = &hotfix.fix.images[0].config_digest;
    hotfix.env.attest_as(&disputed.reference, "garnix", "x86_64-linux", other, &dissent).exits(0);

    let refused = hotfix.run("clone", "quorate promote APP:git-40").exits(1).stderr;
    let current = run_git(&hotfix.env.path("project"), &["rev-parse", "HEAD"]);
    let verify = refused.lines().find(|line| line.starts_with("quorate verify")).unwrap();
    assert!(verify.contains(&format!("--policy-ref {current}")), "{verify}");
    hotfix.run("clone", verify).exits(1).notes("a builder dissents");
}

#[test]
fn the_default_branch_is_found_in_each_kind_of_checkout() {
    let hotfix = Hotfix::start();
    hotfix.withdraw();
    let line = "quorate promote APP:git-30";

    // A CI job fetches single commits, and gets no `origin/HEAD`.
    hotfix.git(".", "init -q -b job shallow");
    hotfix.git(
        "shallow",
        "fetch -q --depth 1 ../project main:refs/remotes/origin/main v1.4.3:refs/tags/v1.4.3",
    );
    hotfix.git("shallow", "checkout -q v1.4.3");
    hotfix.assert_stops("shallow", line, "withdrawn");
    hotfix.run("shallow", line).exits(2).notes("`--fetch-policy` reads the current one");

    hotfix.git("project", "branch -m trunk");
    hotfix.git(".", "clone -q project behind");
    hotfix.git("behind", "reset -q --hard v1.4.3");
    hotfix.assert_stops("behind", line, "withdrawn");

    hotfix.git("project", "checkout -q v1.4.3");
    let unknown = hotfix.run("project", &format!("{line} --dry-run")).exits(0);
    assert!(!unknown.stderr.contains(WARNING), "{}", unknown.stderr);
    for name in ["master", "main"] {
        hotfix.git("project", &format!("branch {name} trunk"));
        hotfix.assert_stops("project", line, "withdrawn");
    }
}

#[test]
fn a_renamed_branch_or_remote_hides_no_withdrawal() {
    let hotfix = Hotfix::start();
    hotfix.git(".", "clone -q --origin forge project other-remote");
    hotfix.git("project", "branch -m master");
    hotfix.check_out_fix();
    hotfix.git("project", "branch -m main");
    hotfix.withdraw();

    for (folder, fetch) in
        [("other-remote", "fetch -q"), ("clone", "fetch -q"), ("clone", "fetch -q --prune")]
    {
        hotfix.git(folder, fetch);
        hotfix.assert_stops(folder, "quorate promote APP:git-30", "withdrawn");
    }
}

#[test]
fn a_git_tag_is_not_taken_for_the_default_branch() {
    let hotfix = Hotfix::start();
    hotfix.withdraw();
    hotfix.git("project", "checkout -q v1.4.3");
    hotfix.git("project", "tag refs/remotes/origin/HEAD");
    hotfix.assert_stops("project", "quorate promote APP:git-30", "withdrawn");
}

#[test]
fn a_fork_is_compared_with_the_project() {
    let hotfix = Hotfix::start();
    let line = "quorate promote APP:git-30 --dry-run";
    hotfix.check_out_fix();
    hotfix.withdraw();

    // `origin/main` stays behind, as the branch of a fork does.
    hotfix.git("clone", "remote add -f upstream ../project");
    hotfix.assert_stops("clone", line, "withdrawn");

    // A fork with commits of its own can have its own policy.
    hotfix.git("clone", "update-ref refs/remotes/origin/main HEAD");
    hotfix.run("clone", line).exits(0);

    hotfix.git("clone", "branch -f main upstream/main");
    hotfix.assert_stops("clone", line, "withdrawn");
}

#[test]
fn a_withdrawal_counts_before_it_is_pushed() {
    let hotfix = Hotfix::start();
    let line = "quorate promote APP:git-30";
    hotfix.git(".", "clone -q project clone");
    hotfix.run("clone", "quorate policy withdraw APP:1.5.0 >> quorate.toml").exits(0);
    hotfix.git("clone", "commit -q -a -m withdrawal");
    hotfix.git("clone", "checkout -q v1.4.3");
    let commands = hotfix.assert_stops("clone", line, "withdrawn");

    let plan = hotfix.run("clone", &format!("{} --dry-run", commands.trim_end())).exits(0).stdout;
    assert!(!plan.contains("→ 1.5.0"), "{plan}");

    // The remote branch goes on, first without a change of the policy.
    hotfix.git("project", "commit -q --allow-empty -m other");
    hotfix.git("clone", "fetch -q");
    assert_eq!(hotfix.assert_stops("clone", line, "withdrawn"), commands);

    hotfix.change_policy("quorum = 2", "quorum = 2 # of three");
    hotfix.git("clone", "fetch -q");
    hotfix.run("clone", line).exits(2).notes("(withdrawn)").notes("hint: merge `origin/main` and `main`");
    hotfix.run("clone", "quorate verify APP:1.5.0").exits(2).notes("Merge them");

    hotfix.git("clone", "rebase -q origin/main main");
    hotfix.run("clone", line).exits(0);
    assert_eq!(hotfix.env.tag_digest("latest").as_ref(), Some(&hotfix.fix.digest));
}

#[test]
fn a_stale_local_branch_does_not_renew_a_lifted_withdrawal() {
    let hotfix = Hotfix::start();
    hotfix.withdraw();
    hotfix.git(".", "clone -q project clone");
    hotfix.git("clone", "commit -q --allow-empty -m unpushed");
    hotfix.git("clone", "checkout -q v1.4.3");
    hotfix.assert_stops("clone", "quorate promote APP:1.5.0", "withdrawn");

    hotfix.git("project", "revert --no-edit HEAD");
    hotfix.git("clone", "fetch -q");
    hotfix.run("clone", "quorate promote APP:1.5.0").exits(0);
}

#[test]
fn a_checkout_without_the_default_branch_gets_a_warning_if_a_moving_tag_is_written() {
    const WARNING: &str = "is not compared with the default branch";
    let hotfix = Hotfix::start();
    hotfix.withdraw();
    hotfix.git(".", "clone -q --single-branch --branch v1.4.3 project clone");

    for (folder, line, has_warning) in [
        ("clone", "quorate promote APP:git-30 --dry-run", true),
        ("clone", "quorate promote APP:git-30 --dry-run --policy quorate.toml", false),
        (".", "quorate promote APP:git-30 --dry-run", false),
        ("clone", "quorate promote APP:git-30 --tag 1.4.4", false),
        ("clone", "quorate promote APP:1.4.3", false),
        ("clone", "quorate status", false),
    ] {
        assert_eq!(
            hotfix.run(folder, line).exits(0).stderr.contains(WARNING),
            has_warning,
            "{folder}: {line}"
        );
    }
    hotfix.run("clone", "quorate promote APP:git-30").shows(str![[r#"
--- stdout
✓ already promoted  server1.example/acme/app
  version 1.4.4, commit 624b60c58c9d, sequence 30
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing

= 1.4.4   already names this release
✓ latest  1.4.3 → 1.5.0 (newer than this release)
--- stderr
note: using the policy `quorate.toml`
warning: `quorate.toml` is not compared with the default branch: this checkout has no `origin/HEAD`, `main` or `master`, so later withdrawals are unknown. Add `--fetch-policy`, or name the current policy with `--policy`
warning: `latest` moved to 1.5.0, the newest approved release. A rollback only lasts with a withdrawal: if 1.5.0 is broken, withdraw it, and promote again. Releases can share images, so preview that change with `status --all --new-policy`. This command prints the lines for the policy (if the policy is already changed, push and fetch it):
quorate policy withdraw server1.example/acme/app@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
--- exit code 0

"#]]);
}

#[test]
fn a_policy_in_a_folder_is_compared_with_its_own_files() {
    let hotfix = Hotfix::start();
    hotfix.run("project", "mkdir 'the app'; mv quorate.toml *.pub 'the app'").exits(0);
    hotfix.commit();
    hotfix.git("project", "tag -f v1.4.3");

    // Only the content of a key file changes.
    hotfix
        .run("project", "quorate key generate ../new.key; cp ../new.key.pub 'the app/basement.key.pub'")
        .exits(0);
    hotfix.commit();
    hotfix.check_out_fix();
    hotfix.run("clone/the app", "quorate status").exits(0).notes(WARNING);

    hotfix.run("project/the app", "quorate policy withdraw APP:1.5.0 >> quorate.toml").exits(0);
    hotfix.commit();
    hotfix.git("clone", "fetch -q");
    let commands = hotfix.assert_stops("clone/the app", "quorate promote APP:git-30", "withdrawn");
    hotfix.run("clone/the app", &commands).exits(0);
    assert_eq!(hotfix.env.tag_digest("latest").as_ref(), Some(&hotfix.fix.digest));
}

#[test]
fn a_policy_with_all_changes_of_the_branch_gets_no_warning() {
    let hotfix = Hotfix::start();
    let assert_no_warning = || {
        let run = hotfix.run("clone", "quorate promote APP:git-30 --dry-run").exits(0);
        assert!(!run.stderr.contains(WARNING), "{}", run.stderr);
    };

    // The branch has only changed other files, and the checkout has a change of its own.
    hotfix.env.write("project/README", "new");
    hotfix.commit();
    hotfix.check_out_fix();
    hotfix.run("clone", "echo '# edited' >> quorate.toml").exits(0);
    assert_no_warning();

    hotfix.withdraw();
    hotfix.git("clone", "fetch -q");
    hotfix.git("clone", "checkout origin/main -- quorate.toml");
    assert_no_warning();
}
