//! `--policy-ref` reads the policy from a commit, and the checked-out release has no influence on it (invariant 9).

use quorate_support::{ProgramOutput, TestEnv};
use snapbox::str;

/// The git repository `project` and its `clone`. The git tag `v1` has a quorum of 1, and `main` a quorum of 2. The clone has checked
/// out `v1`.
struct Project {
    env: TestEnv,
}

impl Project {
    fn start() -> Self {
        let project = Self { env: TestEnv::start() };
        project.env.write("weak.toml", project.env.policy_text(1));
        project.env.reset_policy();
        project.env.write(".gitconfig", "[user]\nname = a\nemail = a@r.example\n");

        let lines = "git init -q -b main project; cd project; git commit --allow-empty -m first; git tag v0
            cp ../*.pub .; cp ../weak.toml quorate.toml; git add .; git commit -m weak; git tag -m v1 v1
            cp ../quorate.toml .; git commit -am strict
            git clone . ../clone; git -C ../clone checkout v1";
        project.run_in(".", lines).exits(0);
        project
    }

    /// Runs lines in a shell. `APP` is the repository.
    fn run_in(&self, folder: &str, lines: &str) -> ProgramOutput {
        let mut shell = self.env.example_command(&lines.replace("APP", &self.env.repository()));
        shell.current_dir(self.env.path(folder)).env("QUORATE_TRUSTED_ROOT", self.env.path("root.json"));
        ProgramOutput::from_command(shell.env("GIT_COMMITTER_DATE", "1763700000 +0100"))
    }

    fn run(&self, lines: &str) -> ProgramOutput {
        self.run_in("clone", lines)
    }

    /// Commits the result of these lines on `main`, and fetches it.
    fn change(&self, lines: &str) {
        self.run_in(
            "project",
            &format!("{lines}\ngit add --all; git commit -m change; git -C ../clone fetch"),
        )
        .exits(0);
    }

    fn name_key(&self, path: &str) {
        let policy = self.env.policy_text(2);
        assert!(policy.contains("garnix.key.pub"), "{policy}");
        self.env.write("project/quorate.toml", policy.replace("garnix.key.pub", path));
        self.change("");
    }

    fn main_commit(&self) -> String {
        self.run_in("project", "git rev-parse HEAD").exits(0).stdout.trim().to_owned()
    }

    /// Checks the policy of a name. In the messages, `MAIN` replaces the short hash of `main`.
    fn check(&self, name: &str) -> ProgramOutput {
        let mut run = self.run(&format!("quorate policy check --policy-ref={name}"));
        run.stderr = run.stderr.replace(&self.main_commit()[..12], "MAIN");
        run
    }

    /// Asserts that a name gives the rules and the digest of a new checkout of `main`.
    #[track_caller]
    fn assert_reads_main(&self, name: &str) -> ProgramOutput {
        let expected =
            self.run_in(".", "rm -rf new; git clone -q project new; cd new; quorate policy check").exits(0);
        let run = self.check(name).exits(0);
        assert_eq!(run.stdout, expected.stdout, "{name}");
        run
    }
}

#[test]
fn each_spelling_of_a_commit_gives_its_policy() {
    let project = Project::start();
    let commit = project.main_commit();

    for name in ["main", "origin/main", "origin/HEAD", "refs/heads/main", "refs/remotes/origin/main"] {
        let note =
            format!("note: using the policy `quorate.toml` of `{name}`, commit MAIN from 2025-11-21\n");
        project.assert_reads_main(name).notes(&note);
    }
    for hash in [commit.as_str(), &commit[..7], &commit.to_uppercase()] {
        project.assert_reads_main(hash).notes("`quorate.toml` of commit MAIN from 2025-11-21");
    }
    assert_eq!(project.check("refs/tags/v1").exits(0).stdout, project.run("quorate policy check").stdout);
}

#[test]
fn the_named_commit_judges_the_image() {
    let project = Project::start();
    let release = project.env.assemble_candidate("git-1", "hello");
    project.env.attest_all(&release, &["github"]);
    let pod =
        "apiVersion: v1\nkind: Pod\nmetadata:\n  name: a\nspec:\n  containers:\n  - name: a\n    image: ";
    project.env.write("pod.yaml", format!("{pod}{}@{}\n", project.env.repository(), release.digest));

    for command in [
        "verify APP:git-1",
        "audit ../pod.yaml",
        "promote APP:git-1 --tag latest --dry-run",
        "pack APP:git-1 --out ../pack",
    ] {
        project.run(&format!("quorate {command} --policy-ref refs/tags/v1")).exits(0);
        project.run(&format!("quorate {command} --policy-ref origin/main")).exits(1);
        project.run(&format!("QUORATE_POLICY_REF=main quorate {command} --policy quorate.toml")).exits(1);
    }

    project.env.attest_all(&release, &["garnix"]);
    let verify = "quorate verify APP:git-1 --policy-ref main --policy-digest $(quorate policy check | sed -n '1s/policy //p')";
    project.run(verify).exits(2).notes("not the pinned");
    project.run_in("project", verify).exits(0);
}

#[test]
fn a_release_page_has_the_policy_of_the_commit() {
    let project = Project::start();
    project.env.approved_candidate("git-1", "1");
    project.env.write("empty.html", r#"<script type="application/json" id="release-v1">null</script>"#);

    let lines =
        "rm *.pub; quorate pack APP:git-1 --policy-ref main --page ../empty.html --out page; cat page";
    assert!(project.run(lines).exits(0).stdout.contains("quorum = 2"));
}

#[test]
fn a_git_tag_never_stands_for_a_branch_or_a_hash() {
    let project = Project::start();
    let commit = project.main_commit();
    let add_tag = |name: &str| project.run(&format!("git update-ref refs/tags/{name} HEAD")).exits(0);

    for name in ["main", "origin/main", "refs/heads/main", &commit[..12], commit.as_str()] {
        add_tag(name);
        project.assert_reads_main(name);
    }

    let hashes = [7, 40, 64].map(|digits| "a".repeat(digits));
    let names = ["refs/heads/trunk", "trunk", "refs/remotes/origin/trunk", "origin/trunk"];
    for name in names.into_iter().chain(hashes.iter().map(String::as_str)) {
        add_tag(name);
        project.check(name).exits(2).fails_with("no branch or commit");
    }

    project.run(&format!("git update-ref refs/heads/{} HEAD", hashes[1])).exits(0);
    for name in [
        "v1",
        "tags/v1",
        "HEAD",
        "@",
        "main~1",
        "refs/heads/main~1",
        ":/weak",
        "--all",
        "$(git rev-parse v1)",
        hashes[1].as_str(),
    ] {
        project.check(name).exits(2).fails_with("no branch or commit");
    }
}

#[test]
fn a_name_with_two_meanings_is_refused() {
    let project = Project::start();
    let commit = project.main_commit();
    project
        .run(&format!(
            "git branch old/main; git update-ref refs/remotes/old/main main; git branch {commit:.8}"
        ))
        .exits(0);

    project.check("old/main").shows(str![[r#"
--- stderr
error: `old/main` means more than one branch or commit

hint: use the full name: `--policy-ref refs/heads/old/main` or `--policy-ref refs/remotes/old/main`
--- exit code 2

"#]]);
    project.check(&commit[..8]).exits(2).fails_with("more than one");
    project.assert_reads_main("refs/remotes/old/main");
}

#[test]
fn a_pushed_branch_never_stands_for_a_branch_of_the_remote() {
    let project = Project::start();
    for remote in ["origin", "forge"] {
        let name = format!("{remote}/main");
        let clone =
            format!("git clone --depth 1 --origin {remote} --branch {name} \"file://$PWD/project\" clone");
        project.run_in(".", &format!("git -C project branch {name} v1; rm -rf clone; {clone}")).exits(0);

        project.check(&name).exits(2).fails_with("no branch or commit").notes("add `--fetch-policy`");
        project.assert_reads_main(&format!("{name} --fetch-policy"));
    }

    project.run("git update-ref --no-deref refs/remotes/forge/HEAD HEAD").exits(0);
    project.check("forge/HEAD").exits(2).fails_with("no branch or commit");
}

#[test]
fn the_advised_switch_works_in_a_shallow_clone_beside_a_git_tag_main() {
    let project = Project::start();
    project.run_in("project", "git tag main v1").exits(0);
    project
        .run_in(".", "rm -rf clone; git clone --depth 1 --branch v1 \"file://$PWD/project\" clone")
        .exits(0);

    for name in ["origin/main", "refs/remotes/origin/main"] {
        project.check(name).exits(2).notes("add `--fetch-policy`");
        project.assert_reads_main(&format!("{name} --fetch-policy"));
    }
    project.check(&project.main_commit()).exits(2).notes("replace the option with `--fetch-policy`");
}

#[test]
fn the_trusted_root_comes_from_the_named_commit() {
    const VERIFY: &str = "quorate verify APP:git-1 --policy-ref origin/main";
    const NOTE: &str = "The file on the disk differs";
    let project = Project::start();
    project.env.approved_candidate("git-1", "1");
    let mut root: serde_json::Value = serde_json::from_str(&project.run("cat ../root.json").stdout).unwrap();
    for log in root["tlogs"].as_array_mut().unwrap() {
        log["publicKey"]["validFor"] =
            serde_json::json!({"start": "2020-01-01T00:00:00Z", "end": "2021-01-01T00:00:00Z"});
    }
    project.env.write("project/root.json", root.to_string());
    project.change("");
    project.run("cp ../root.json .; git add .; git commit -m root").exits(0);

    let with_option = format!("{VERIFY} --trusted-root root.json");
    project.run(&with_option).exits(1).notes(NOTE);
    project.run(&format!("QUORATE_TRUSTED_ROOT=$PWD/root.json {VERIFY}")).exits(1).notes(NOTE);
    project
        .run("quorate promote APP:git-1 --tag 1.0.0 --policy-ref origin/main --trusted-root root.json")
        .exits(1);

    project.change("cp ../root.json .");
    assert!(!project.run(&with_option).exits(0).stderr.contains(NOTE));
    project.run(&format!("git checkout v1; {with_option}")).exits(0);
    project.change("ln -sf ../root.json root.json");
    project.run(&with_option).exits(0);
}

#[test]
fn a_trusted_root_that_only_the_release_has_is_refused() {
    const CAUSE: &str = "comes from the checked-out commit";
    let project = Project::start();
    project.env.approved_candidate("git-1", "1");
    let verify = |options: &str| {
        project.run(&format!(
            "unset QUORATE_TRUSTED_ROOT; quorate verify APP:git-1 --policy-ref origin/main {options}"
        ))
    };
    let lines = "cp ../root.json .; ln -s ../root.json out; ln -s download link; ln -s .. up; git add .
        git update-index --add --cacheinfo 160000,$(git rev-parse HEAD),module; git commit -m root
        mkdir module; cp root.json module; cp root.json download; ln -s root.json alias";
    project.run(lines).exits(0);

    for path in
        ["root.json", "../clone/root.json", "out", "link", "up/root.json", "module/root.json", "alias"]
    {
        verify(&format!("--trusted-root {path}")).exits(2).notes(CAUSE);
    }
    let tuf = format!("--offline --tuf-url http://{} --tuf-root root.json", project.env.bed.registry.host());
    verify(&tuf).exits(2).notes(CAUSE);

    for path in ["download", "../root.json"] {
        verify(&format!("--trusted-root {path}")).exits(0);
    }
}

#[test]
fn an_unpushed_change_of_the_policy_gets_a_warning() {
    const WARNING: &str = "warning: `main` has changes to the policy that";
    let project = Project::start();
    let has_warning = |name: &str| project.check(name).exits(0).stderr.contains(WARNING);
    project.run("git switch main; git commit --allow-empty -m other").exits(0);
    assert!(!has_warning("origin/main"));

    project.run("echo >> garnix.key.pub; git commit -am key; git checkout v1").exits(0);
    assert!(has_warning("origin/main") && has_warning("origin/HEAD") && !has_warning("main"));
    project.assert_reads_main("origin/main");

    // A forge can merge the change as another commit.
    project.change("echo >> garnix.key.pub");
    assert!(!has_warning("origin/main"));
}

#[test]
fn a_large_file_is_not_blamed_on_a_partial_clone() {
    let project = Project::start();
    for file in ["garnix.key.pub", "quorate.toml"] {
        project.env.write(&format!("project/{file}"), "\n".repeat((4 << 20) + 1));
        project.change("");
        project.check("origin/main").exits(2).notes("larger than 4 MiB");
    }
}

#[test]
fn a_branch_behind_its_upstream_gets_a_warning() {
    const WARNING: &str = "warning: `main` is behind `origin/main`";
    let project = Project::start();
    project.run("git switch main; git commit --allow-empty -m ahead").exits(0);
    assert!(!project.check("main").exits(0).stderr.contains(WARNING));

    project.change("echo '# later' >> quorate.toml");
    project.check("main").exits(0).notes(WARNING);
}

#[test]
fn each_mistake_gets_its_cause() {
    let project = Project::start();
    project.check("").shows(str![[r#"
--- stderr
error: `--policy-ref` is empty

hint: name a branch such as `origin/main`, or remove the option and QUORATE_POLICY_REF
--- exit code 2

"#]]);
    project.check("trunk").shows(str![[r#"
--- stderr
error: this checkout has no branch or commit `trunk`

hint: `--policy-ref` takes a branch such as `origin/main`, or a hash. A git tag needs `refs/tags/`, and lets its author choose the policy. For the default branch of `origin`, replace the option with `--fetch-policy`
--- exit code 2

"#]]);
    project.run("cp quorate.toml other.toml; git branch -D main").exits(0);
    project.check("main").shows(str![[r#"
--- stderr
error: this checkout has no branch or commit `main`

hint: for the branch of the remote, use `--policy-ref origin/main`
--- exit code 2

"#]]);
    project.check("origin/main --policy other.toml").shows(str![[r#"
--- stderr
error: `origin/main` (commit MAIN) has no file `other.toml`

hint: give `--policy` the path of the policy from the current folder. If the policy is new, commit and push it, and read it from the remote with `--fetch-policy`
--- exit code 2

"#]]);
    project.check("origin/main --policy ../quorate.toml").shows(str![[r#"
--- stderr
error: the policy `../quorate.toml` is outside the checkout, so no commit has it

hint: give `--policy` a path inside the checkout. To read that file, leave out `--policy-ref` and `--fetch-policy`
--- exit code 2

"#]]);
    project.run_in(".", "quorate policy check --policy-ref main").shows(str![[r#"
--- stderr
error: `--policy-ref` needs a git checkout, but this folder is in none, or `git` is not installed

hint: run the command in a clone of the project, or name a file with only `--policy FILE`
--- exit code 2

"#]]);
}

#[test]
fn no_command_continues_with_another_policy() {
    let project = Project::start();
    for command in [
        "anchor status",
        "assemble APP:git-1 APP:git-1-amd64",
        "attest APP:git-1 --key ../garnix.key",
        "attest APP:git-1 --votes quorate.toml",
        "inspect APP:git-1",
        "monitor --state ../state",
        "promote APP:git-1",
        "publish APP --to APP-public",
        "push quorate.toml APP:git-1",
        "status",
    ] {
        project
            .run(&format!("QUORATE_POLICY_REF= quorate {command}"))
            .exits(2)
            .fails_with("`--policy-ref` is empty");
    }

    for command in ["rebuild", "webhook serve", "webhook check", "node check", "policy add-builder"] {
        project.run(&format!("quorate {command} --policy-ref main")).exits(2).notes("unexpected argument");
    }
    project
        .run("quorate monitor --state ../state --every 5m --policy-ref main")
        .exits(2)
        .fails_with("cannot be combined");
}

#[test]
fn a_checked_out_file_never_replaces_one_that_the_commit_lacks() {
    let project = Project::start();
    project.change("rm garnix.key.pub; ln -s ../clone/garnix.key.pub link.pub");
    project.check("origin/main").shows(str![[r#"
--- stderr
error: the policy `quorate.toml` of `origin/main` (commit MAIN) is refused
  caused by: line 13: [[builder]] "garnix": cannot read `garnix.key.pub`: the commit has no such file

hint: commit that file too. No file is read from the checkout or a submodule (if the policy is already changed, push and fetch it)
--- exit code 2

"#]]);

    project.run("ln -s clone ../alias; ln -s .. up; ln -s ../garnix.key.pub out.pub").exits(0);
    let absolute = project.env.path("clone/garnix.key.pub").display().to_string();
    for path in [
        "../clone/garnix.key.pub",
        "../alias/garnix.key.pub",
        "link.pub",
        "out.pub",
        "up/garnix.key.pub",
        absolute.as_str(),
    ] {
        project.name_key(path);
        project.check("origin/main").exits(2).notes("the commit has no such file");
    }

    for outside in ["../garnix.key.pub", project.env.path("garnix.key.pub").to_str().unwrap()] {
        project.name_key(outside);
        project.assert_reads_main("origin/main");
    }
}

#[test]
fn folders_and_links_are_those_of_the_commit() {
    let project = Project::start();
    project
        .change("mkdir 'the keys'; mv garnix.key.pub 'the keys'; ln -s 'the keys' keys; ln -s circle circle");
    project.name_key("keys/../keys/garnix.key.pub");
    let expected = project.assert_reads_main("origin/main").stdout;

    project.change("mkdir app; mv *.pub *keys quorate.toml app");
    for (folder, options) in
        [(".", "--policy app/quorate.toml"), ("app", ""), ("docs", "--policy ../app/quorate.toml")]
    {
        let lines = format!(
            "mkdir -p {folder}; cd {folder}; quorate policy check --policy-ref origin/main {options}"
        );
        assert_eq!(project.run(&lines).exits(0).stdout, expected, "{folder}");
    }
    project.check("origin/main --policy circle").exits(3).notes("more than 128 folders and links");
}

#[test]
fn line_ends_follow_the_attributes_of_the_commit() {
    const USE_CRLF: &str = "echo '*.toml text eol=crlf' > .gitattributes";
    let project = Project::start();
    project.run(&format!("{USE_CRLF}; git add .gitattributes")).exits(0);
    let plain = project.assert_reads_main("origin/main").stdout;

    project.run("git rm -f .gitattributes").exits(0);
    project.change(USE_CRLF);
    assert_ne!(project.assert_reads_main("origin/main").stdout, plain);
}

#[test]
fn nothing_is_downloaded_and_no_filter_runs() {
    let project = Project::start();
    project.change("echo '*.toml filter=mark' > .gitattributes; git config uploadpack.allowFilter true");
    project.run("git config filter.mark.smudge 'echo filtered'").exits(0);
    project.assert_reads_main("origin/main");

    project
        .run_in(".", "rm -rf clone; git clone --filter=blob:none --branch v1 \"file://$PWD/project\" clone")
        .exits(0);
    project.check("origin/main").exits(3).notes("partial clone");
    project.run("git checkout origin/main; git checkout v1").exits(0);
    project.assert_reads_main("origin/main");
}

#[test]
fn a_repository_among_the_checked_out_files_is_not_read() {
    let project = Project::start();
    let lines =
        "git clone --bare . deploy; cd deploy; git config core.bare false; git config core.worktree .";
    project.run(lines).exits(0);
    project
        .run_in("clone/deploy", "quorate policy check --policy-ref main")
        .exits(3)
        .fails_with("cannot read the checkout");
}

#[test]
fn a_project_with_a_policy_is_not_told_to_create_one() {
    let project = Project::start();
    project.env.approved_candidate("git-1", "1");
    let follow = |folder: &str, command: &str| {
        let stop = project.run_in(folder, command).exits(2).stderr;
        assert!(!stop.contains("policy new"), "{stop}");
        project.run_in(folder, stop.lines().last().unwrap()).exits(0)
    };

    project.run("mkdir -p a/b").exits(0);
    for git_ref in ["main", "v0", "v1"] {
        project.run(&format!("git checkout {git_ref}")).exits(0);
        project
            .run_in("clone/a/b", "quorate status")
            .exits(2)
            .notes("in the folder of `quorate.toml`, after `cd ../../`");
        follow("clone", "quorate verify APP:git-1").notes(&project.main_commit()[..12]);
    }
    follow("clone/a/b", "quorate verify APP:git-1");

    project.run("git switch main; git remote remove origin").exits(0);
    follow("clone/a/b", "quorate verify APP:git-1");
}

#[test]
fn the_printed_preview_works_for_each_change() {
    let project = Project::start();
    project.env.approved_version("1.0.0", "1");
    project.run("git switch main; quorate promote APP:git-1 --tag 1.0.0").exits(0);

    for (quorum, code) in [(3, 1), (2, 0), (3, 1)] {
        project.env.write("clone/quorate.toml", project.env.policy_text(quorum));
        let warned = project
            .run("quorate status --policy quorate.toml --new-policy quorate.toml")
            .notes("compared nothing")
            .stderr;
        let preview = warned.lines().find(|line| line.starts_with("quorate status --policy-ref")).unwrap();
        assert!(!project.run(preview).exits(code).stderr.contains("compared nothing"));
        project.run("git commit -am quorum").exits(0);
    }
}

#[test]
fn an_uncommitted_change_of_the_policy_gets_a_warning() {
    const WARNING: &str = "warning: `quorate.toml` has changes that are not committed: they only apply once `origin/main` has them";
    let project = Project::start();
    for (change, has_warning) in [
        (":", false),
        ("echo '# withdrawn' >>quorate.toml", true),
        ("git checkout origin/main quorate.toml", false),
    ] {
        project.run(change).exits(0);
        assert_eq!(
            project.assert_reads_main("origin/main").stderr.contains(WARNING),
            has_warning,
            "{change}"
        );
    }
}
