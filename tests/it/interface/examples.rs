//! Runs the examples, as far as that is possible without a CI service.
//!
//! Each command runs in a checkout. It gets the variables of its CI service, and those that the example sets.

#![cfg(unix)]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use quorate_bed::issuer::github_job;
use quorate_bed::{Fulcio, Issuer, keyless_root};
use quorate_support::{AMD64, ARM64, ProgramOutput, TestEnv, build_image, run_git};

fn example_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples").join(name)
}

/// The lines of an example that are neither empty nor a comment.
fn count_code_lines(file: &Path) -> usize {
    let text = fs::read_to_string(file).unwrap();
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')).count()
}

#[test]
fn the_page_has_the_right_numbers_of_lines() {
    let page = fs::read_to_string(example_path("README.md")).unwrap();
    let mut rows = 0;
    for row in page.lines().filter(|line| line.starts_with("| [")) {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let name = cells[1].split(['[', ']']).nth(1).unwrap();
        let files: Vec<&str> = cells[4].split('`').skip(1).step_by(2).collect();
        let counted: usize = files.iter().map(|file| count_code_lines(&example_path(name).join(file))).sum();
        assert_eq!(cells[3].parse(), Ok(counted), "{row}");
        rows += 1;
    }
    assert_eq!(rows, 5);
}

/// The values under `with:` of the step or job that uses an action or workflow.
fn with_values(workflow: &str, uses: &str) -> BTreeMap<String, String> {
    let mut lines = workflow.lines().skip_while(|line| !(line.contains("uses: ") && line.contains(uses)));
    lines.next().unwrap_or_else(|| panic!("nothing uses {uses}"));
    let head = lines.next().unwrap();
    assert_eq!(head.trim(), "with:", "{uses}");
    let depth = |line: &str| line.len() - line.trim_start().len();
    let values = lines.take_while(|line| depth(line) > depth(head));
    let pair = |line: &str| line.trim().split_once(": ").map(|(name, value)| (name.into(), value.into()));
    values.map(|line| pair(line).unwrap()).collect()
}

/// The inputs of a workflow or action in this repository, and whether each is required.
fn declared_inputs(file: &str) -> BTreeMap<String, bool> {
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap();
    let mut lines = text.lines().skip_while(|line| line.trim() != "inputs:");
    let depth = |line: &str| line.len() - line.trim_start().len();
    let head = depth(lines.next().unwrap());
    let mut inputs: Vec<(String, bool)> = Vec::new();
    for line in lines.filter(|line| !line.is_empty()).take_while(|line| depth(line) > head) {
        if depth(line) == head + 2 {
            inputs.push((line.trim().trim_end_matches(':').to_owned(), false));
        } else if line.trim() == "required: true" {
            inputs.last_mut().unwrap().1 = true;
        }
    }
    assert!(inputs.len() > 5, "{file}: {inputs:?}");
    inputs.into_iter().collect()
}

#[test]
fn examples_give_the_required_inputs() {
    for (page, uses, file) in [
        ("web-portfolio/main.yml", "images.yml", ".github/workflows/images.yml"),
        ("web-portfolio/main.yml", "release.yml", ".github/workflows/release.yml"),
        ("toolbox/nix.yml", "images.yml", ".github/workflows/images.yml"),
        ("toolbox/nix.yml", "release.yml", ".github/workflows/release.yml"),
        ("forgejo/build.yml", ".forgejo/actions/build", ".forgejo/actions/build/action.yml"),
        ("forgejo/build.yml", ".forgejo/actions/image", ".forgejo/actions/image/action.yml"),
    ] {
        let given = with_values(&fs::read_to_string(example_path(page)).unwrap(), uses);
        let known = declared_inputs(file);
        for name in given.keys() {
            assert!(known.contains_key(name), "{page}: {file} has no input `{name}`");
        }
        for (name, required) in known {
            assert!(!required || given.contains_key(&name), "{page}: {file} wants `{name}`");
        }
    }
}

#[test]
fn each_policy_accepts_the_branch_of_its_workflow() {
    for (name, workflow) in [("web-portfolio", "main.yml"), ("toolbox", "nix.yml"), ("forgejo", "build.yml")]
    {
        let [workflow, policy] =
            [workflow, "quorate.toml"].map(|file| fs::read_to_string(example_path(name).join(file)).unwrap());
        let (_, branches) = workflow.split_once("branches: [").unwrap();
        let branch = branches.split(']').next().unwrap().trim_matches('"');
        let refs = format!("\nrefs = [\"refs/heads/{branch}\"]");
        assert_eq!(policy.matches(&refs).count(), policy.matches("[[image]]").count(), "{name}");
    }
}

/// The place where a command of an example runs.
#[derive(Clone, Copy)]
enum Runner {
    GitHub,
    GitLab,
    Forgejo,
    OwnMachine,
}

/// A checkout of the project of an example, on its released branch, with loopback servers.
struct Project {
    env: TestEnv,
    github: Issuer,
    fulcio: Fulcio,
    /// The source in the policy.
    source: String,
    /// The branch in the policy, as a full ref.
    git_ref: String,
    commit: String,
}

impl Project {
    /// Loads the policy of the example, with the test environment's registry instead of `registry`. Each builder
    /// with a key gets one from the test environment.
    fn new(name: &str, registry: &str) -> Self {
        let env = TestEnv::start();
        let github = Issuer::start("https://token.actions.githubusercontent.com");
        let fulcio = Fulcio::start(&[&github]);
        let root = keyless_root(&[&env.bed.log], &[], &[&env.bed.tsa], &[&fulcio]);
        env.write("root.json", root.to_string());
        let policy = fs::read_to_string(example_path(name).join("quorate.toml")).unwrap();
        for file in policy.lines().filter_map(|line| line.strip_prefix("key = \"")?.strip_suffix('"')) {
            let key = format!("{}.key", file.split('.').next().unwrap());
            if !env.path(&key).exists() {
                env.quorate(&["key", "generate", &key]).exits(0);
            }
            env.write(file, fs::read(env.path(&format!("{key}.pub"))).unwrap());
        }
        let policy = policy.replace(registry, &env.host()).replace("ACCOUNT_ID", "200200");
        env.write_policy(&policy);
        env.quorate(&["policy", "check", "quorate.toml"]).exits(0);

        let [source, git_ref] = ["sources = ", "refs = "].map(|field| {
            let line = policy.lines().find(|line| line.starts_with(field)).unwrap();
            line.split('"').nth(1).unwrap().to_owned()
        });
        run_git(env.folder(), &["init", "--quiet"]);
        run_git(env.folder(), &["symbolic-ref", "HEAD", &git_ref]);
        run_git(env.folder(), &["remote", "add", "origin", source.trim_start_matches("git+")]);
        run_git(env.folder(), &["add", "quorate.toml", "*.pub"]);
        run_git(env.folder(), &["commit", "--quiet", "--message", "Release"]);
        let commit = run_git(env.folder(), &["rev-parse", "HEAD"]);
        Self { env, github, fulcio, source, git_ref, commit }
    }

    /// Runs a line of the shell, with these variables in addition to those of the runner.
    fn run(&self, runner: Runner, line: &str, variables: &[(&str, &str)]) -> ProgramOutput {
        let url = self.source.trim_start_matches("git+");
        let (host, repository) = url.trim_start_matches("https://").split_once('/').unwrap();
        let server = format!("https://{host}");
        let actions = [
            ("CI", "true"),
            ("GITHUB_ACTIONS", "true"),
            ("GITHUB_SHA", &self.commit),
            ("GITHUB_REF", &self.git_ref),
            ("GITHUB_REPOSITORY", repository),
            ("GITHUB_SERVER_URL", &server),
        ];

        let mut command = self.env.example_command(line);
        match runner {
            Runner::GitHub => command.envs(actions),
            Runner::Forgejo => command.envs(actions).env("FORGEJO_ACTIONS", "true"),
            Runner::GitLab => command.envs([
                ("CI", "true"),
                ("GITLAB_CI", "true"),
                ("CI_COMMIT_SHA", &self.commit),
                ("CI_COMMIT_BRANCH", "main"),
                ("CI_PROJECT_URL", &format!("https://gitlab.com/{repository}")),
            ]),
            Runner::OwnMachine => &mut command,
        };
        command.env("QUORATE_FULCIO_URL", self.fulcio.url()).envs(variables.iter().copied());
        ProgramOutput::from_command(&mut command)
    }

    /// Makes `origin` a forge that shares its branches with the checkout.
    fn serve_origin(&self) {
        let git = |arguments: &[&str]| run_git(self.env.folder(), arguments);
        let branch = self.git_ref.trim_start_matches("refs/heads/");
        git(&["init", "--quiet", "--bare", "--initial-branch", branch, "forge"]);
        for name in ["objects", "refs"] {
            let link = self.env.path("forge").join(name);
            fs::remove_dir_all(&link).unwrap();
            std::os::unix::fs::symlink(self.env.path(".git").join(name), link).unwrap();
        }
        let redirect = format!("url.{}.insteadOf", self.env.path("forge").display());
        git(&["config", &redirect, &git(&["config", "remote.origin.url"])]);
    }

    /// Writes the builds for both systems.
    fn build(&self) {
        for (architecture, system) in [AMD64, ARM64] {
            let built = build_image(architecture, "hello").docker_archive();
            self.env.write(&format!("result-{system}"), built);
        }
    }

    fn resolve(&self, reference: &str) -> Option<String> {
        let run = self.env.quorate(&["resolve", reference]);
        (run.code == 0).then(|| run.stdout.trim().to_owned())
    }

    /// Does what `images.yml` and `release.yml` do with these inputs. The release is refused
    /// until the second builder has voted.
    fn run_release(
        &self,
        images: &BTreeMap<String, String>,
        release: &BTreeMap<String, String>,
        other: &str,
    ) {
        let repository = format!("{}/{}/{}", self.env.host(), images["namespace"], images["image-name"]);
        assert_eq!(
            (&images["namespace"], &images["image-name"]),
            (&release["namespace"], &release["image-name"])
        );
        self.build();
        let Self { commit, source, .. } = self;
        let project = source.strip_prefix("git+https://github.com/").unwrap();
        let mut job = github_job(project, "main.yml", &self.git_ref, commit);
        job["job_workflow_ref"] = "OWNER/quorate/.github/workflows/images.yml@COMMIT".into();
        let candidate = format!("{repository}:git-{commit}");
        let (target, builder) = (&images["package-name"], &images["builder"]);
        let descriptors = format!("descriptors-{}", images["image-name"]);
        for (architecture, system) in [AMD64, ARM64] {
            let steps = format!(
                "quorate push result-{system} {repository} --tag-commit {commit} --suffix arch --descriptor {descriptors}
                 quorate attest {candidate}-{architecture} --builder {builder} --identity-token env:TOKEN \
                 --result result-{system} --target {target}"
            );
            self.run(Runner::GitHub, &steps, &[("TOKEN", &self.github.token(&job))]).exits(0);
        }
        let assemble = format!("quorate assemble {candidate} --descriptor {descriptors}");
        self.run(Runner::GitHub, &assemble, &[]).exits(0);
        let index = self.resolve(&candidate).unwrap();
        let promote =
            format!("quorate promote {candidate} --tag {} --expect-commit {commit}", release["tags"]);

        // One operator is not enough, however many platforms it built.
        self.env.bed.registry.clear_requests();
        self.run(Runner::GitHub, &promote, &[]).exits(1).notes("missing on");
        assert!(self.env.bed.registry.writes().is_empty());
        assert_eq!(self.resolve(&format!("{repository}:{}", release["tags"])), None);

        for (_, system) in [AMD64, ARM64] {
            let attest = format!(
                "quorate attest {candidate} --key {other}.key --result result-{system} --target {target}"
            );
            self.run(Runner::OwnMachine, &attest, &[]).exits(0);
        }
        self.run(Runner::GitHub, &promote, &[]).exits(0);
        assert_eq!(self.resolve(&format!("{repository}:{}", release["tags"])), Some(index));
    }
}

#[test]
fn web_portfolio_needs_the_vote_of_a_machine_at_home() {
    let workflow = fs::read_to_string(example_path("web-portfolio/main.yml")).unwrap();
    let project = Project::new("web-portfolio", "ghcr.io");
    project.serve_origin();
    project.run_release(
        &with_values(&workflow, "images.yml"),
        &with_values(&workflow, "release.yml"),
        "home",
    );
}

#[test]
fn each_image_of_toolbox_is_released_separately() {
    let workflow = fs::read_to_string(example_path("toolbox/nix.yml")).unwrap();
    let project = Project::new("toolbox", "ghcr.io");
    project.serve_origin();
    for image in ["zeus", "tool"] {
        let workflow = workflow.replace("${{ matrix.image }}", image);
        let mut images = with_values(&workflow, "images.yml");
        assert!(!images.contains_key("package-name"), "the flake says which there are");
        images.insert("package-name".to_owned(), format!("{image}-image"));
        images.insert("image-name".to_owned(), image.to_owned());
        project.run_release(&images, &with_values(&workflow, "release.yml"), "office");
    }
}

#[test]
fn the_forgejo_example_needs_the_vote_of_a_friend() {
    let project = Project::new("forgejo", "git.toph.so");
    let workflow = fs::read_to_string(example_path("forgejo/build.yml")).unwrap();
    let workflow = workflow
        .replace("git.toph.so", &project.env.host())
        .replace("${{ github.sha }}", &project.commit)
        .replace("${{ github.actor }}:${{ secrets.REGISTRY_TOKEN }}", "toph:token");
    let image = with_values(&workflow, ".forgejo/actions/image");
    let repository = format!("{}/{}", project.env.host(), image["image-name"]);
    let candidate = format!("{repository}:{}", image["image-tag"]);
    let target = workflow.lines().find_map(|line| line.trim().strip_prefix("QUORATE_TARGET: ")).unwrap();
    let attest = |runner: Runner, builder: &str| {
        let line = format!(
            "quorate attest {candidate}-amd64 --builder {builder} --key {builder}.key --result result-x86_64-linux"
        );
        project.run(runner, &line, &[("QUORATE_TARGET", target)]).exits(0);
    };

    // The steps of the action.
    project.build();
    let push = format!("quorate push result-x86_64-linux {candidate} --suffix {}", image["suffix"]);
    project.run(Runner::Forgejo, &push, &[]).exits(0);
    attest(Runner::Forgejo, &image["builder"]);

    // The variables and the `run:` lines of the job `release`.
    let (_, job) = workflow.split_once("\n  release:\n").unwrap();
    let variables = job.lines().skip_while(|line| line.trim() != "env:").skip(1);
    let variables: Vec<(&str, &str)> = variables.map_while(|line| line.trim().split_once(": ")).collect();
    let lines: Vec<&str> = job.lines().filter_map(|line| line.trim().strip_prefix("- run: ")).collect();
    let [assemble, promote] = lines[..] else { panic!("{lines:?}") };
    let promote = promote.replace("--wait 1h", "--wait 1s");
    let shell = |line: &str| project.run(Runner::Forgejo, line, &variables);
    project.serve_origin();
    shell(assemble).exits(0);
    shell(&promote).exits(1).notes("missing on");
    assert_eq!(project.resolve(&format!("{repository}:main")), None);
    attest(Runner::OwnMachine, "friend");
    shell(&promote).exits(0);
    assert_eq!(project.resolve(&format!("{repository}:main")), project.resolve(&candidate));
}

#[test]
fn nix_seed_needs_two_jurisdictions() {
    let project = Project::new("nix-seed", "ghcr.io");
    // `images.yml` states its package as the target, which the policy must accept like the target of the script.
    let page = fs::read_to_string(example_path("nix-seed/README.md")).unwrap();
    let package = page.split('`').find_map(|code| code.strip_prefix("package-name: ")).unwrap();
    assert!(project.env.read_policy().contains(&format!("targets = [\"{package}\"]")));

    let image = format!("{}/0compute/nix-seed", project.env.host());
    project.build();
    let commit = &project.commit;
    let login = [("REGISTRY_USER", "user"), ("REGISTRY_PASS", "password")];
    let script = |name: &str| format!("'{}' {image} {commit}", example_path("nix-seed").join(name).display());
    let publish = |runner: Runner, builder: &str| {
        let key = format!("{builder}.key");
        let variables = [login, [("QUORATE_BUILDER", builder), ("QUORATE_KEY", &key)]].concat();
        for (_, system) in [AMD64, ARM64] {
            fs::copy(project.env.path(&format!("result-{system}")), project.env.path("result")).unwrap();
            project.run(runner, &format!("{} {system}", script("publish")), &variables).exits(0);
        }
    };
    let promote = || project.run(Runner::GitHub, &format!("DEADLINE=1s {}", script("promote")), &login);

    let git = |arguments: &[&str]| run_git(project.env.folder(), arguments);
    let forge = project.source.trim_start_matches("git+");
    project.serve_origin();

    publish(Runner::GitHub, "github");
    publish(Runner::GitLab, "gitlab");
    let run = promote().exits(1);
    assert!(run.stderr.contains("from another jurisdiction: scaleway"), "{}", run.stderr);
    assert_eq!(project.resolve(&format!("{image}:latest")), None);
    publish(Runner::OwnMachine, "scaleway");

    // The default branch withdraws the release, and the checkout stays at the released commit.
    let withdraw = format!("quorate policy withdraw {image}:git-{commit} >>quorate.toml");
    project.run(Runner::OwnMachine, &withdraw, &[]).exits(0);
    git(&["commit", "--quiet", "--all", "--message", "Withdraw"]);
    git(&["checkout", "--quiet", commit]);
    let with_policy = format!("QUORATE_POLICY=quorate.toml {}", script("promote"));
    project.run(Runner::GitHub, &with_policy, &login).exits(1).notes("withdrawn");
    assert_eq!(project.resolve(&format!("{image}:latest")), None);

    git(&["checkout", "--quiet", "-B", "main"]);
    git(&["update-ref", "refs/remotes/origin/main", commit]);

    // If the fetch fails, the result of an earlier fetch does not decide.
    git(&["remote", "set-url", "origin", &format!("{forge}/missing")]);
    promote().exits(3);
    assert_eq!(project.resolve(&format!("{image}:latest")), None);

    git(&["remote", "set-url", "origin", forge]);
    promote().exits(0);
    assert_eq!(
        project.resolve(&format!("{image}:latest")),
        project.resolve(&format!("{image}:git-{commit}"))
    );
}

#[test]
fn links_in_the_pages_are_valid() {
    for page in ["", "web-portfolio", "toolbox", "jackpkgs", "nix-seed", "forgejo"] {
        let folder = example_path(page);
        let text = fs::read_to_string(folder.join("README.md")).unwrap();
        let links = text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
        let links: Vec<&str> = links.collect();
        assert!(!links.is_empty(), "{page}");
        for link in links {
            assert!(folder.join(link).exists(), "{page}: {link}");
        }
    }
}
