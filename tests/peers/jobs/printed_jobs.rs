//! The jobs that the manual and the examples print, run by act on [`super::hosted_runner`].
//!
//! Only placeholders and addresses are replaced. The builds of Nix are stand-ins.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::issuer::github_job;
use quorate_bed::{Fulcio, Issuer, RegistryOptions};
use quorate_support::flake_project::find_folder_of_nix;
use quorate_support::peers::{Peer, Peers};
use quorate_support::source_tree::list_manual_pages;
use quorate_support::{AMD64, ARM64, GITHUB_ISSUER, ProgramOutput, insert_rules};

use super::actions::{Checkout, WorkflowResult, pinned_actions};
use super::manual::{OTHER_JOBS_PAGE, list_printed_blocks, read_printed_block};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const STUBS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/actions/stubs");
const GITHUB_PAGE: &str = "reference/actions.md";
const READY_WORKFLOW: &str = "OWNER/quorate/.github/workflows/images.yml@COMMIT";
const VERSION: &str = "1.4.2";
const TAG_RULES: &str = "[[image.tag]]\nname = \"{version}\"\nrule = \"immutable\"\n";

/// A page of the manual, a text in its job, and the name and function of the test that runs this job.
type PrintedJob = (&'static str, &'static str, &'static str, fn(&mut PrintedProject<'_>, &str));

const MANUAL_JOBS: [PrintedJob; 6] = [
    (GITHUB_PAGE, "vars.RELEASE_TAGS", "the_reusable_workflows", release_one_image),
    (OTHER_JOBS_PAGE, "take-build@", "separate_actions", sign_in_own_workflow),
    (OTHER_JOBS_PAGE, "digests: pushed.digest", "a_kept_build", keep_own_build),
    (OTHER_JOBS_PAGE, "flake-output:", "a_workflow_for_forgejo", sign_on_forgejo),
    ("guides/monitor.md", "monitor.yml@", "the_monitor", monitor_log),
    ("reference/nix-module.md", "build-in-seed.yml@", "a_seed", build_in_seed),
];

const PULL_REQUEST_JOB: (&str, &str) = ("guides/reproducible.md", "on: pull_request");
/// The jobs of the manual that have a test of their own: here, in `gitlab.rs`, `late_votes.rs`, `merge_job.rs`, `nix_matrix.rs`
/// and `staging.rs`.
const OTHER_JOBS: [(&str, &str); 8] = [
    PULL_REQUEST_JOB,
    (super::merge_job::PAGE, "imagetools create"),
    (super::merge_job::PAGE, "promote --ready"),
    (super::nix_matrix::PAGE, "copyTo"),
    (super::nix_matrix::PAGE, "promote --ready"),
    ("guides/promote.md", "needs: release"),
    (super::staging::PAGE, "deploy-staging:"),
    ("guides/other-ci.md", "component:"),
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let name = |name: &str| format!("printed_jobs::{name}");
    let run_job = |(page, text, test_name, test): PrintedJob| {
        peers.trial(&name(test_name), [Peer::Act], move |[act]| {
            test(&mut PrintedProject::new(act), &read_printed_block(page, text));
        })
    };
    let with_act = |test_name: &str, test: fn(&mut PrintedProject<'_>)| {
        peers.trial(&name(test_name), [Peer::Act], move |[act]| test(&mut PrintedProject::new(act)))
    };

    let mut trials: Vec<Trial> = MANUAL_JOBS.map(run_job).into();
    trials.extend([
        with_act("another_installable", release_installable),
        with_act("a_command_a_key_and_a_page", release_with_all_options),
        with_act("example_web_portfolio", release_web_portfolio),
        with_act("example_forgejo", release_on_forgejo),
        with_act("any_other_ci_service", release_on_buildkite),
        peers.trial(&name("all_images_of_a_flake"), [Peer::Act, Peer::Nix], release_all_images),
        peers.trial(&name("example_toolbox"), [Peer::Act, Peer::Nix], release_toolbox),
        peers.trial(
            &name("the_check_of_a_dockerfile"),
            [Peer::Act, Peer::Buildkit, Peer::Bwrap],
            check_pull_request,
        ),
        peers.trial(&name("the_check_of_a_flake"), [Peer::Act, Peer::Nix, Peer::Bwrap], check_flake),
        peers.trial(&name("each_job_of_the_manual_has_a_test"), [], |[]| check_all_jobs_are_run()),
    ]);
    trials
}

fn check_all_jobs_are_run() {
    let tested: Vec<(&str, &str)> = MANUAL_JOBS.iter().map(|job| (job.0, job.1)).chain(OTHER_JOBS).collect();
    let is_job = |block: &String| block.lines().any(|line| matches!(line, "jobs:" | "include:"));

    let mut found = 0;
    for page in list_manual_pages().into_iter().chain([OTHER_JOBS_PAGE.to_owned()]) {
        for block in list_printed_blocks(&page).into_iter().filter(is_job) {
            let has_test = tested.iter().any(|(name, text)| *name == page && block.contains(text));
            assert!(has_test, "no test runs this job of {page}:\n{block}");
            found += 1;
        }
    }
    assert!(found >= tested.len(), "the manual has only {found} jobs");
}

/// A project whose `ghcr.io` and Sigstore are those of the test bed.
struct PrintedProject<'a> {
    checkout: Checkout<'a>,
    issuer: Issuer,
    _fulcio: Fulcio,
    /// The repository on the forge.
    name: &'static str,
    /// The workflow that the certificate of a job names.
    signing_workflow: &'static str,
    has_git_tag: bool,
}

impl<'a> PrintedProject<'a> {
    fn new(act: &'a Path) -> Self {
        let mut checkout = Checkout::new(act, RegistryOptions::default());
        let issuer = Issuer::start(GITHUB_ISSUER);
        let fulcio = checkout.trust_issuer(&issuer);
        checkout.left = Some(Path::new(STUBS).join("script"));

        let variables = [
            ("QUORATE_TRUSTED_ROOT", "trusted_root.json"),
            ("QUORATE_SIGNING_CONFIG", "signing_config.json"),
        ];
        for (name, file) in variables {
            checkout.environment.push((name, checkout.path("repository").join(file).display().to_string()));
        }

        // No builder votes later, so a release that waits has failed.
        for file in ["workflows/images.yml", "workflows/release.yml", "actions/push-images/action.yml"] {
            let path = checkout.path("repository/.github").join(file);
            let text = fs::read_to_string(&path).unwrap().replace("default: 30m", "default: 1s");
            fs::write(&path, text.replace("default: ghcr.io", &format!("default: {}", checkout.env.host())))
                .unwrap();
        }

        Self {
            checkout,
            issuer,
            _fulcio: fulcio,
            name: "acme/app",
            signing_workflow: READY_WORKFLOW,
            has_git_tag: true,
        }
    }

    fn write(&self, file: &str, text: &str) {
        self.checkout.env.write(&format!("repository/{file}"), text);
    }

    /// Writes a policy with a quorum of one, so that the vote of the jobs is enough.
    fn install_printed_policy(&self, policy: &str) {
        let policy = policy.replace("ghcr.io", &self.checkout.env.host()).replace("quorum = 2", "quorum = 1");
        let version = if policy.starts_with("version") { "" } else { "version = 1\n" };
        self.write("quorate.toml", &format!("{version}{policy}"));
    }

    /// Uses the policy of an example, whose jobs run for a branch. `other_key` is the key of its second builder.
    fn use_example(&mut self, example: &str, name: &'static str, other_key: &str) {
        self.install_printed_policy(
            &read_example(example, "quorate.toml")
                .replace(other_key, "basement.key.pub")
                .replace("ACCOUNT_ID", "200200"),
        );
        self.checkout.git(&["remote", "set-url", "origin", &format!("https://github.com/{name}")]);
        self.name = name;
        self.has_git_tag = false;
    }

    /// Sets the variables of a Forgejo runner. The forge's registry is the registry of the test bed.
    fn move_to_forgejo(&mut self) {
        let Checkout { env, environment, secrets, .. } = &mut self.checkout;
        environment.extend([
            ("FORGEJO_ACTIONS", "true".to_owned()),
            ("GITHUB_SERVER_URL", format!("http://{}", env.host())),
            ("GITHUB_REPOSITORY", self.name.to_owned()),
        ]);
        *secrets = vec![("BUILDER_KEY", secrets[0].1.clone()), ("REGISTRY_TOKEN", "secret".to_owned())];
    }

    /// Commits all files, and returns the commit.
    fn commit(&self) -> String {
        self.checkout.git(&["add", "--all"]);
        self.checkout.git(&["commit", "--quiet", "--allow-empty", "--message", "Release"]);
        if self.has_git_tag {
            self.checkout.git(&["tag", "--force", &format!("v{VERSION}")]);
        }
        self.checkout.git(&["rev-parse", "HEAD"])
    }

    fn run(&self, event: &str, workflow: &str) -> WorkflowResult {
        let pin = pinned_actions().into_iter().find(|pin| pin.starts_with("actions/checkout@")).unwrap();
        let replacements = [
            ("ghcr.io", &*self.checkout.env.host()),
            ("https://HOST/OWNER/", "OWNER/"),
            ("https://github.com/OWNER/", "OWNER/"),
            ("OWNER/quorate/", "./"),
            ("@COMMIT", ""),
            ("actions/checkout@v4", &pin),
            ("actions/checkout@v7", &pin),
        ];
        let workflow =
            replacements.iter().fold(workflow.to_owned(), |text, (old, new)| text.replace(old, new));
        self.write(".github/workflows/printed.yml", &workflow);

        let git_ref = if self.has_git_tag {
            format!("refs/tags/v{VERSION}")
        } else {
            format!("refs/heads/{}", self.checkout.default_branch)
        };
        let mut claims = github_job(self.name, "printed.yml", &git_ref, &self.commit());
        claims["job_workflow_ref"] = self.signing_workflow.into();
        self.issuer.set_job_claims(claims);

        let file = self.checkout.path("repository/.github/workflows/printed.yml");
        self.checkout.run_for(&[event, "--platform=nix=-self-hosted"], file.to_str().unwrap())
    }

    /// Runs a command of `quorate` for an image, which is named without its host.
    fn quorate(&self, command: &str, image: &str) -> ProgramOutput {
        let env = &self.checkout.env;
        let variables = [
            ("QUORATE_POLICY", "repository/quorate.toml"),
            ("QUORATE_TRUSTED_ROOT", "repository/trusted_root.json"),
        ];
        env.quorate_with(&[command, &format!("{}/{image}", env.host())], &variables)
    }

    #[track_caller]
    fn assert_releases(&self, workflow: &str, image: &str) -> WorkflowResult {
        let result = self.run("push", workflow).exits(0);
        self.quorate("verify", image).exits(0);
        result
    }
}

fn read_example(example: &str, file: &str) -> String {
    fs::read_to_string(Path::new(ROOT).join("examples").join(example).join(file)).unwrap()
}

/// The policy that the manual prints for the ready workflows, with a tag for each version.
fn read_printed_policy() -> String {
    insert_rules(&read_printed_block(GITHUB_PAGE, "[[builder]]"), TAG_RULES)
}

fn only_for_amd64(policy: &str) -> String {
    replace_part(policy, ", \"linux/arm64\"", "")
}

#[track_caller]
fn replace_part(text: &str, old: &str, new: &str) -> String {
    assert!(text.contains(old), "`{old}` is not in\n{text}");
    text.replacen(old, new, 1)
}

/// The manual's workflow for one image, with other inputs instead of `package-name`.
fn replace_package(inputs: &str) -> String {
    let workflow = read_printed_block(GITHUB_PAGE, "vars.RELEASE_TAGS");
    let line = workflow.split_inclusive('\n').find(|line| line.contains("package-name:")).unwrap();
    workflow.replace(line, inputs)
}

/// Adds a part of a job, which begins with `with:`, before the first of these inputs.
fn add_inputs(workflow: &str, job: &str, part: &str) -> String {
    let (inputs, secrets) = part.strip_prefix("    with:\n").unwrap().split_once("    secrets:\n").unwrap();
    let (before, after) = workflow.split_once(job).unwrap();
    let after = replace_part(after, "    with:\n", &format!("    secrets:\n{secrets}    with:\n{inputs}"));
    [before, job, &after].concat()
}

fn release_one_image(project: &mut PrintedProject<'_>, workflow: &str) {
    project.install_printed_policy(&read_printed_policy());
    project.assert_releases(workflow, "acme/app:1.4.2");
}

fn release_installable(project: &mut PrintedProject<'_>) {
    project.install_printed_policy(&only_for_amd64(&read_printed_policy()));
    project
        .assert_releases(&replace_package(&read_printed_block(GITHUB_PAGE, "systems: >-")), "acme/app:1.4.2");
}

fn release_with_all_options(project: &mut PrintedProject<'_>) {
    let checkout = &mut project.checkout;
    checkout.with_page_and_record_key();
    let record_key = fs::read_to_string(checkout.path("record.key")).unwrap();
    checkout.secrets = vec![("BUILDER_KEY", checkout.secrets[0].1.clone()), ("RECORD_KEY", record_key)];
    checkout.git(&["mv", "empty.html", "quorate-page.html"]);

    project.write("build-image", "cp \"builds/$SYSTEM\" \"$RESULT\"\n");
    project.install_printed_policy(&insert_rules(&project.checkout.env.policy_text(1), TAG_RULES));
    let workflow = replace_package(&read_printed_block(GITHUB_PAGE, "build: sh ./build-image"));
    let workflow = add_inputs(&workflow, "  images:\n", &read_printed_block(GITHUB_PAGE, "builder-key:"));
    let workflow =
        add_inputs(&workflow, "  release:\n", &read_printed_block("guides/release-page.md", "record-key:"));

    project.assert_releases(&workflow, "acme/app:1.4.2").logs("record  signed and attached");
    assert!(project.checkout.path("artifacts/page-app/app.html").exists());
}

fn use_flake_with_one_image(project: &mut PrintedProject<'_>, nix: &Path) {
    project.checkout.evaluate_with_real_nix(nix);
    project.write(
        "flake.nix",
        "{ outputs = _: { packages = { x86_64-linux.tool-image = 1; aarch64-linux.tool-image = 1; }; }; }",
    );
}

fn release_all_images([act, nix]: [&Path; 2]) {
    let mut project = PrintedProject::new(act);
    use_flake_with_one_image(&mut project, nix);
    let rule = "acme/app/tool\"\ntargets = [\"tool-image\"]";
    project.install_printed_policy(&replace_part(&read_printed_policy(), "acme/app\"", rule));

    let one_image = replace_package("");
    let (images, _) = one_image.split_once("      image-name:").unwrap();
    let workflow =
        [images, "      builder: github\n", &read_printed_block(OTHER_JOBS_PAGE, "matrix.image")].concat();
    project.assert_releases(&workflow, "acme/app/tool:1.4.2");
}

fn release_toolbox([act, nix]: [&Path; 2]) {
    let mut project = PrintedProject::new(act);
    use_flake_with_one_image(&mut project, nix);
    project.use_example("toolbox", "cavinsresearch/zeus", "office.pub");
    project.assert_releases(&read_example("toolbox", "nix.yml"), "cavinsresearch/tool:latest");
}

fn release_web_portfolio(project: &mut PrintedProject<'_>) {
    project.use_example("web-portfolio", "Cottand/web-portfolio", "home.pub");
    project.checkout.git(&["branch", "--move", "master"]);
    project.checkout.default_branch = "master";
    project.assert_releases(&read_example("web-portfolio", "main.yml"), "cottand/web-portfolio:latest");
}

/// Lets the project's own workflow sign, and returns the policy for it.
fn sign_as_own_workflow(project: &mut PrintedProject<'_>) -> String {
    project.signing_workflow = "acme/app/.github/workflows/docker.yml@refs/tags/v1.4.2";
    let policy = replace_part(
        &read_printed_policy(),
        READY_WORKFLOW,
        "acme/app/.github/workflows/docker.yml@refs/tags/v*",
    );
    replace_part(&policy, "sources =", "agree = \"image\"\nsources =")
}

fn sign_in_own_workflow(project: &mut PrintedProject<'_>, workflow: &str) {
    let policy = sign_as_own_workflow(project);
    project.install_printed_policy(&only_for_amd64(&policy));
    project.write("build-image", "cp builds/x86_64-linux \"$RESULT\"\n");

    let candidate = "ghcr.io/acme/app:git-$GITHUB_SHA";
    let release = format!(
        "  release:\n    needs: sign\n    runs-on: ubuntu-24.04\n    steps:\n      - uses: actions/checkout@v7\n      \
         - run: quorate assemble {candidate} && quorate promote {candidate}\n"
    );
    project.assert_releases(&format!("{workflow}{release}"), "acme/app:1.4.2");
}

fn keep_own_build(project: &mut PrintedProject<'_>, workflow: &str) {
    let policy = sign_as_own_workflow(project);
    project.install_printed_policy(&policy);

    // These steps stand in for docker/build-push-action.
    let build = r"      - uses: actions/checkout@v7
      - id: build
        run: |
          quorate push builds/${{ matrix.system }} ghcr.io/acme/app:git-${{ github.sha }}-${{ matrix.arch }}
      # Your build";
    project.assert_releases(&replace_part(workflow, "      # Your build", build), "acme/app:1.4.2");
}

fn sign_on_forgejo(project: &mut PrintedProject<'_>, workflow: &str) {
    project.has_git_tag = false;
    project.move_to_forgejo();
    let policy =
        replace_part(&project.checkout.env.policy_text(1), "name = \"github\"", "name = \"forgejo\"");
    project.install_printed_policy(&only_for_amd64(&policy));

    project.run("push", workflow).exits(0);
    let env = &project.checkout.env;
    env.quorate(&["assemble", &env.reference("git-1"), &env.reference("main"), "--platform=linux/amd64"])
        .exits(0);
    project.quorate("verify", "acme/app:git-1").exits(0);
}

fn release_on_forgejo(project: &mut PrintedProject<'_>) {
    let host = project.checkout.env.host();
    project.name = "toph/dojo";
    project.has_git_tag = false;
    project.move_to_forgejo();
    project.checkout.with_page_and_record_key();
    project.checkout.git(&["mv", "empty.html", "quorate-page.html"]);

    let policy =
        read_example("forgejo", "quorate.toml").replace("https://", "http://").replace("git.toph.so", &host);
    project.install_printed_policy(
        &policy.replace("forge.key.pub", "github.key.pub").replace("friend.key.pub", "basement.key.pub"),
    );
    let workflow =
        read_example("forgejo", "build.yml").replace("git.toph.so", &host).replace("--wait 1h", "--wait 1s");
    let page = read_printed_block("guides/release-page.md", "actions/page@");
    project.assert_releases(&(workflow + &page), "toph/dojo:main").logs("release.html");
}

fn monitor_log(project: &mut PrintedProject<'_>, workflow: &str) {
    let log = &project.checkout.env.bed.log;
    let log = format!("{}={}/api/v2", log.origin(), log.url());
    project.checkout.environment.extend([("QUORATE_LOG_URL", log), ("QUORATE_SETTLE", "1s".to_owned())]);

    project.run("schedule", workflow).exits(1).logs("no saved state");
    project.run("schedule", workflow).exits(0).logs("::set-output:: outcome=clear");
}

fn build_in_seed(project: &mut PrintedProject<'_>, workflow: &str) {
    let env = &project.checkout.env;
    let seed = env.approved_candidate("git-1", "1");
    env.quorate(&["promote", &seed.reference, "--tag", "latest"]).exits(0);

    let workflow = format!("on: push\n{}", replace_part(workflow, "acme/ci:", "acme/app:"));
    project.run("push", &workflow).exits(0).logs(&format!("docker run {}@{}", env.repository(), seed.digest));
    assert!(project.checkout.path("artifacts/build").join(AMD64.1).exists());
}

/// The step that installs bubblewrap and BuildKit has stand-ins for `sudo` and `curl`, so it does not change this machine.
fn check_pull_request([act, buildkit, _]: [&Path; 3]) {
    let mut project = PrintedProject::new(act);
    let programs = project.checkout.path("installed");
    fs::create_dir(&programs).unwrap();
    for name in ["buildkitd", "buildctl"] {
        symlink(buildkit.join(name), programs.join(name)).unwrap();
    }
    for name in ["sudo", "curl"] {
        symlink(Path::new(STUBS).join("bin/apt-get"), programs.join(name)).unwrap();
    }
    project.checkout.left = Some(programs);

    project.write("Dockerfile", "FROM scratch\nCOPY builds /\n");
    fs::copy(
        Path::new(ROOT).join("crates/init/src/templates/build-image"),
        project.checkout.path("repository/build-image"),
    )
    .unwrap();
    let (page, text) = PULL_REQUEST_JOB;
    project
        .run("pull_request", &read_printed_block(page, text))
        .exits(0)
        .logs("two builds gave the same image");
}

fn check_flake([act, nix, _]: [&Path; 3]) {
    let mut project = PrintedProject::new(act);
    let variables = super::ci_builder::install_nix(&mut project.checkout, nix);
    project.checkout.environment.extend(variables);
    // The libraries of a runner's Nix are in `/nix`, which the sandbox shows. Those of the test's Nix are not.
    project.checkout.environment.push(("QUORATE_MOUNT", find_folder_of_nix().display().to_string()));
    project.write("flake.nix", &super::ci_builder::format_flake("./builds"));

    let (page, text) = PULL_REQUEST_JOB;
    let job = read_printed_block(page, text);
    let (first_steps, _) = job.split_once("      - run:").unwrap();
    let pin = pinned_actions().into_iter().find(|pin| pin.starts_with("cachix/install-nix-action@")).unwrap();
    let steps = read_printed_block(page, "--package image").replace("cachix/install-nix-action@v32", &pin);
    project
        .run("pull_request", &format!("{first_steps}{steps}"))
        .exits(0)
        .logs("two builds gave the same image");
}

/// The commands of "Any other CI service", with the variables of Buildkite.
fn release_on_buildkite(project: &mut PrintedProject<'_>) {
    let env = &project.checkout.env;
    let policy = replace_part(&env.policy_text(1), "name = \"github\"", "name = \"buildkite\"");
    project.install_printed_policy(&insert_rules(&policy, TAG_RULES));
    let commit = project.commit();

    let run = |text: &str, system: &str| {
        let script = read_printed_block("guides/other-ci.md", text)
            .replace("ghcr.io", &env.host())
            .replace(AMD64.1, system);
        let mut job = env.example_command(&script.replace("--wait 30m", "--wait 1s"));
        job.current_dir(env.path("repository")).env("PATH", project.checkout.search_path());
        job.envs([
            ("CI", "true"),
            ("BUILDKITE", "true"),
            ("BUILDKITE_TAG", "v1.4.2"),
            ("QUORATE_KEY", "../github.key"),
        ]);
        job.envs([("BUILDKITE_COMMIT", &commit), ("COMMIT", &commit)]).env("REF", "refs/tags/v1.4.2");
        job.env("QUORATE_TRUSTED_ROOT", "trusted_root.json");
        ProgramOutput::from_command(job.env("QUORATE_BINARY", quorate_support::quorate_program())).exits(0);
    };
    for (_, system) in [AMD64, ARM64] {
        run("nix build --out-link", system);
        // The artifact has the file behind the link.
        let result = env.path("repository/result");
        let built = fs::read_link(&result).unwrap();
        fs::remove_file(&result).unwrap();
        fs::copy(built, result).unwrap();
        run("--builder buildkite", system);
    }
    project.checkout.git(&[
        "remote",
        "set-url",
        "origin",
        &format!("file://{}", env.path("repository").display()),
    ]);
    run("quorate assemble", AMD64.1);
    project.quorate("verify", "acme/app:1.4.2").exits(0);
}
