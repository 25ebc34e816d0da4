//! Runs the actions and workflows with `act` against the test registry, and checks the CI files with linters.
//!
//! The calling workflows are in `actions/`. `actions/stubs/` has stand-ins for third-party actions and for Nix.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use libtest_mimic::Trial;
use quorate_bed::issuer::github_job;
use quorate_bed::{
    Auth, CannedResponse, ClosedPort, Fault, FaultAction, Fulcio, Issuer, RegistryOptions, keyless_root,
};
use quorate_support::insert_rules;
use quorate_support::peers::project::{combined_output, run_successfully};
use quorate_support::peers::{Peer, Peers};
use quorate_support::source_tree::{list_files_below, list_folder};
use quorate_support::{AMD64, ARM64, ProgramOutput, TestEnv, clean_command, quorate_program};
use serde_json::{Value, json};

use super::hosted_runner::{DOCKER_HUB, HostedRunner, JOB_TOKEN};
use super::manual::replace_printed;
use crate::builds::nix::nix_variables;

/// The repository of this project.
const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// The file that names the signing services.
const SIGNING_CONFIG: &str = "repository/signing_config.json";
/// A step with the outputs of the job `build`: for each system, the SHA-256 of its build artifact.
const CHECKSUM_STEP: &str = r#"      - id: sums
        run: |
          for system in x86_64-linux aarch64-linux; do
            FOLDER="$(find "$ARTIFACTS" -maxdepth 1 -name "build-*-$system")" \
              bash .github/actions/build/sums.sh | sed "s/^built/$system/" >>"$GITHUB_OUTPUT"
          done
"#;
/// A first step that records the outputs of earlier jobs. GitHub drops an output that contains a secret, and act does
/// not.
const PRINT_OUTPUTS_STEP: &str = r#"    steps:
      - env:
          NEEDS: ${{ toJSON(needs) }}
        run: cat >>"$OUTPUTS" <<<"$NEEDS"
"#;
/// The third-party actions, each with the folder of its stand-in.
const STUBS: [(&str, &str); 5] = [
    ("actions/checkout@", "checkout"),
    ("actions/cache@", "cache"),
    ("actions/upload-artifact@", "upload-artifact"),
    ("actions/download-artifact@", "download-artifact"),
    ("cachix/install-nix-action@", "install-nix-action"),
];

/// A test that gets the path of act.
type Test = fn(&Path);

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let runs: [(&str, Test); 16] = [
        ("a_project_keeps_its_build", keep_own_build),
        ("a_release_is_not_judged_by_its_own_policy", use_default_branch_policy),
        ("a_build_on_forgejo_sees_no_secret", separate_build_and_signing),
        ("no_image_is_signed_on_a_self_hosted_build_runner", refuse_build_runner),
        ("a_platform_accepts_only_its_own_build", refuse_build_of_other_platform),
        ("a_release_goes_through_the_workflows", run_release),
        ("a_release_gets_a_page_and_a_record", publish_page_and_record),
        ("no_tag_moves_without_the_quorum", refuse_without_quorum),
        ("a_key_that_is_missing_is_an_error", refuse_without_key),
        ("a_keyless_vote_belongs_to_the_calling_repository", sign_keyless),
        ("hostile_inputs_are_text", treat_inputs_as_text),
        ("a_login_goes_to_the_registry", log_in_to_registry),
        ("setup_prefers_an_existing_program_to_a_build", set_up_program),
        ("later_jobs_reuse_the_built_program", build_program_once),
        ("the_monitor_job_resumes_from_its_state", resume_monitoring),
        ("a_build_runs_in_its_verified_seed_image", build_in_seed),
    ];
    let mut trials: Vec<Trial> = runs
        .into_iter()
        .map(|(name, test)| peers.trial(&format!("actions::{name}"), [Peer::Act], move |[act]| test(act)))
        .collect();
    trials.push(peers.trial(
        "actions::the_signing_job_gets_the_store_paths_of_the_build",
        [Peer::Bash],
        |[bash]| {
            hand_over_store_paths(bash);
        },
    ));
    let needs = [Peer::Act, Peer::Nix];
    trials.push(peers.trial("actions::images_are_found", needs, |[act, nix]| find_images_in_flake(act, nix)));
    trials.push(
        peers.trial("actions::a_release_runs_on_forgejo", needs, |[act, nix]| release_on_forgejo(act, nix)),
    );
    trials.push(peers.trial("actions::a_second_run_reuses_the_cached_build", needs, |[act, nix]| {
        cache_build_once(act, nix);
    }));
    trials.push(
        peers.trial("actions::zizmor_finds_nothing", [Peer::Zizmor], |[zizmor]| check_with_zizmor(zizmor)),
    );
    let needs = [Peer::Node, Peer::WorkflowParser];
    trials.push(peers.trial("actions::github_parses_all_workflows", needs, |[node, modules]| {
        check_with_workflow_parser(node, modules);
    }));
    let needs = [Peer::CheckJsonschema];
    trials
        .push(peers.trial("actions::files_match_their_schemas", needs, |[check]| check_with_schemas(check)));
    trials
}

/// The checkout of a project, with its policy, its prebuilt images, and a copy of our actions.
pub(crate) struct Checkout<'a> {
    act: &'a Path,
    pub(crate) env: TestEnv,
    /// Whether `quorate` is on `PATH`.
    pub(crate) installed: bool,
    /// A folder that is first on `PATH`.
    pub(crate) left: Option<PathBuf>,
    /// The registry to which GitHub's runners are logged in.
    pub(crate) docker_hub: String,
    /// The branch from which the workflows read the policy.
    pub(crate) default_branch: &'static str,
    /// The variables of every job.
    pub(crate) environment: Vec<(&'static str, String)>,
    /// The content of the context `vars`.
    pub(crate) variables: Vec<(&'static str, String)>,
    /// The content of the context `secrets`.
    pub(crate) secrets: Vec<(&'static str, String)>,
}

/// A list of a `SigningConfig` with one service.
fn service_json(url: &str, version: u32) -> Value {
    let since = json!({"start": "2020-01-01T00:00:00Z"});
    json!([{"url": url, "majorApiVersion": version, "validFor": since, "operator": "bed"}])
}

/// The result of a workflow run.
pub(crate) struct WorkflowResult {
    pub(crate) code: i32,
    /// The log of act, followed by the output of each step.
    pub(crate) log: String,
}

impl WorkflowResult {
    #[track_caller]
    pub(crate) fn exits(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{}", self.log);
        self
    }

    #[track_caller]
    pub(crate) fn logs(self, text: &str) -> Self {
        assert!(self.log.contains(text), "{text:?} is not in\n{}", self.log);
        self
    }
}

const BRANCH_TAG_RULES: &str =
    "tag = [{ name = '1.*', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]";

impl<'a> Checkout<'a> {
    pub(crate) fn new(act: &'a Path, options: RegistryOptions) -> Self {
        let env = TestEnv::new(options);
        let secrets = vec![
            ("KEY_OF_GITHUB", fs::read_to_string(env.path("github.key")).unwrap()),
            ("KEY_OF_GARNIX", fs::read_to_string(env.path("garnix.key")).unwrap()),
        ];
        let variables = vec![("REGISTRY", env.host()), ("KEY", "env:BUILDER_KEY".to_owned())];
        let checkout = Self {
            act,
            env,
            installed: true,
            left: None,
            docker_hub: DOCKER_HUB.to_owned(),
            default_branch: "main",
            environment: Vec::new(),
            variables,
            secrets,
        };
        for folder in ["repository/builds", "artifacts", "seen"] {
            fs::create_dir_all(checkout.path(folder)).unwrap();
        }
        for (architecture, system) in [AMD64, ARM64] {
            let image = quorate_support::build_image(architecture, "hello").docker_archive();
            checkout.env.write(&format!("repository/builds/{system}"), image);
        }
        for file in ["quorate.toml", "github.key.pub", "garnix.key.pub", "basement.key.pub"] {
            fs::copy(checkout.path(file), checkout.path("repository").join(file)).unwrap();
        }
        fs::copy(checkout.path("root.json"), checkout.path("repository/trusted_root.json")).unwrap();
        let services = json!({
            "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
            "rekorTlogUrls": service_json(&checkout.env.bed.log.url(), 2),
            "rekorTlogConfig": {"selector": "ANY"},
            "tsaUrls": service_json(&checkout.env.bed.tsa.url(), 1),
            "tsaConfig": {"selector": "ANY"},
        });
        checkout.env.write(SIGNING_CONFIG, services.to_string());
        for folder in [".github/actions", ".github/workflows", ".forgejo"] {
            copy_folder(&Path::new(ROOT).join(folder), &checkout.path("repository").join(folder));
        }
        checkout.adapt_for_act(&["build-in-seed.yml", "images.yml", "monitor.yml", "release.yml"]);
        checkout.git(&["init", "-q", "-b", "main"]);
        checkout.git(&["remote", "add", "origin", "https://github.com/acme/app"]);
        checkout.git(&["add", "-A"]);
        checkout.git(&["commit", "-q", "-m", "all"]);
        checkout
    }

    fn start(act: &'a Path) -> Self {
        Self::new(act, RegistryOptions::default())
    }

    /// A policy under which the build of a branch gets the tag `1.4.2`, as the test workflows request.
    pub(crate) fn policy_for_branch(&self, quorum: u32) -> String {
        insert_rules(&self.env.policy_text(quorum), BRANCH_TAG_RULES)
    }

    /// Commits [`Self::policy_for_branch`].
    pub(crate) fn release_branch_as_version(&self, quorum: u32) {
        for file in ["quorate.toml", "repository/quorate.toml"] {
            self.env.write(file, self.policy_for_branch(quorum));
        }
        self.git(&["commit", "-q", "-a", "-m", "release a branch as a version"]);
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.env.path(name)
    }

    /// Adapts our workflows to two differences between act and GitHub.
    ///
    /// - GitHub finds our actions next to the workflow that uses them, and act only in the checkout.
    /// - act 0.2.89 does not know `queue: max`.
    pub(crate) fn adapt_for_act(&self, workflows: &[&str]) {
        let pinned = pinned_actions().into_iter().find(|pin| pin.starts_with("actions/checkout@")).unwrap();
        for workflow in workflows {
            let file = self.path("repository/.github/workflows").join(workflow);
            let text = fs::read_to_string(&file).unwrap().replace("      queue: max\n", "");
            let setup = "      - id: setup\n        if: inputs.quorate == ''\n";
            let text = text.replace(setup, &format!("      - uses: {pinned}\n{setup}"));
            // If a job has a matrix, GitHub uses the last non-empty value of an output, and act uses the first value.
            let text = text.replace("needs.build.outputs", "steps.sums.outputs");
            let folder = if workflow.starts_with("quorate-") { "quorate" } else { "actions" };
            let takes = format!("      - id: build\n        uses: $/.github/{folder}/take-build\n");
            let sums = CHECKSUM_STEP.replace("/actions/", &format!("/{folder}/"));
            let text =
                text.replace(&takes, &format!("{sums}{takes}")).replace("    steps:\n", PRINT_OUTPUTS_STEP);
            fs::write(&file, text.replace("$/.github", "./.github")).unwrap();
        }
    }

    /// Commits an empty release page without a program, and creates `record.key`.
    pub(crate) fn with_page_and_record_key(&self) {
        fs::copy(Path::new(ROOT).join("crates/page/page.html"), self.path("repository/empty.html")).unwrap();
        self.git(&["add", "empty.html"]);
        self.git(&["commit", "-q", "-m", "an empty page"]);
        self.env.quorate(&["key", "generate", "record.key"]).exits(0);
    }

    /// Makes jobs get their identity tokens from `issuer`. Starts a trusted Fulcio that accepts these tokens.
    pub(crate) fn trust_issuer(&mut self, issuer: &Issuer) -> Fulcio {
        let (fulcio, bed) = (Fulcio::start(&[issuer]), &self.env.bed);
        let root = keyless_root(&[&bed.log], &[], &[&bed.tsa], &[&fulcio]);
        self.env.write("repository/trusted_root.json", root.to_string());
        let mut services: Value =
            serde_json::from_slice(&fs::read(self.path(SIGNING_CONFIG)).unwrap()).unwrap();
        services["caUrls"] = service_json(&fulcio.url(), 1);
        self.env.write(SIGNING_CONFIG, services.to_string());
        self.environment.extend([
            ("ACTIONS_ID_TOKEN_REQUEST_URL", issuer.request_url()),
            ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", Issuer::REQUEST_TOKEN.to_owned()),
        ]);
        fulcio
    }

    /// Makes the stand-in for Nix pass evaluations to the real Nix.
    pub(crate) fn evaluate_with_real_nix(&mut self, nix: &Path) {
        let store = nix_variables(&self.path("nix"));
        self.environment.extend(store);
        self.environment.push(("REAL_NIX", nix.display().to_string()));
    }

    /// Makes the real Nix evaluate and build. The flake's build copies a prebuilt image of the checkout.
    pub(crate) fn build_with_real_nix(&mut self, nix: &Path) {
        self.evaluate_with_real_nix(nix);
        // Nix kills a builder that closes its outputs before it exits, as cp does. The `exit` keeps the shell as the
        // builder.
        let flake = r#"{ outputs = _: { packages.x86_64-linux.app-image = derivation {
            name = "app"; system = "x86_64-linux"; builder = "/bin/sh";
            args = [ "-c" "/bin/cp ${./builds/x86_64-linux} $out; exit" ]; }; }; }"#;
        self.env.write("repository/flake.nix", flake);
        self.git(&["add", "flake.nix"]);
        self.git(&["commit", "-q", "-m", "a flake"]);
        let (_, config) = self.environment.iter_mut().find(|(name, _)| *name == "NIX_CONFIG").unwrap();
        config.push_str("substitute = true\nsubstituters =\nsandbox = false\n");
        self.environment.push(("REAL_BUILDS", "yes".into()));
    }

    pub(crate) fn git(&self, arguments: &[&str]) -> String {
        let mut git = clean_command("git");
        git.args(["-c", "user.name=a", "-c", "user.email=a@example.org"]).args(arguments);
        git.current_dir(self.path("repository")).env("HOME", self.env.folder());
        String::from_utf8(run_successfully(&mut git)).unwrap().trim().to_owned()
    }

    /// `PATH`, with `quorate` and the stand-ins first.
    pub(crate) fn search_path(&self) -> OsString {
        let binary = quorate_program().parent().unwrap();
        let stubs = Path::new(ROOT).join("tests/peers/actions/stubs/bin");
        let path = std::env::var_os("PATH").unwrap();
        let ours = self.installed.then(|| binary.to_owned());
        let folders =
            self.left.clone().into_iter().chain(ours).chain([stubs]).chain(std::env::split_paths(&path));
        std::env::join_paths(folders).unwrap()
    }

    /// The digest of a tag, in a registry that requires a login.
    pub(crate) fn tag_digest(&self, tag: &str) -> Option<String> {
        let login = [("LOGIN", "ci:secret")];
        let run =
            self.env.quorate_with(&["resolve", &self.env.reference(tag), "--creds-env", "LOGIN"], &login);
        (run.code == 0).then(|| run.stdout.trim().to_owned())
    }

    /// Lets the jobs reach their `origin`. It has the branches of the checkout, and its `HEAD` is the default branch.
    fn serve_origin_to_runner(&self) {
        let forge = self.path("forge.git");
        if fs::create_dir(&forge).is_ok() {
            for name in ["objects", "refs", "packed-refs"] {
                std::os::unix::fs::symlink(self.path("repository/.git").join(name), forge.join(name))
                    .unwrap();
            }
        }
        self.env.write("forge.git/HEAD", format!("ref: refs/heads/{}\n", self.default_branch));

        let origin = self.git(&["config", "remote.origin.url"]);
        let is_redirected_by_test =
            self.environment.iter().any(|(name, value)| *name == "GIT_CONFIG_VALUE_0" && *value == origin);
        if origin.contains("://") && !is_redirected_by_test {
            self.env
                .write("runner/.gitconfig", format!("[url \"{}\"]\ninsteadOf = {origin}\n", forge.display()));
        }
    }

    /// Runs a workflow of `actions/`.
    pub(crate) fn run(&self, workflow: &str) -> WorkflowResult {
        self.run_for(&["push"], workflow)
    }

    /// Like [`Self::run`], for another event. `event` has the name of the event, and the options of act for it.
    pub(crate) fn run_for(&self, event: &[&str], workflow: &str) -> WorkflowResult {
        let files = Path::new(ROOT).join("tests/peers/actions");
        let binary = quorate_program();
        let steps = tempfile::tempdir().unwrap();
        let mut act = clean_command(self.act);
        let runner = HostedRunner::github(&self.path("runner"), &self.docker_hub);
        self.serve_origin_to_runner();
        runner
            .prepare(&mut act)
            .current_dir(self.path("repository"))
            .env("PATH", self.search_path())
            // Jobs of a matrix write to one map of act without a lock. With several threads, that can crash it.
            .env("GOMAXPROCS", "1")
            .args(event)
            .args(["--platform=linux-amd64=-self-hosted", "--platform=quorate=-self-hosted"])
            .args([
                "--platform",
                "ubuntu-latest=-self-hosted",
                "--platform",
                "ubuntu-24.04=-self-hosted",
                "--platform",
                "ubuntu-24.04-arm=-self-hosted",
                "--platform",
                "nix-x86_64-linux=-self-hosted",
                "--action-offline-mode",
                "--no-cache-server",
                "--defaultbranch",
                self.default_branch,
            ])
            .arg("--workflows")
            .arg(files.join(workflow));
        let pins: BTreeSet<String> = pinned_actions().into_iter().collect();
        for pin in &pins {
            let (_, stub) = STUBS.iter().find(|(name, _)| pin.starts_with(name)).unwrap();
            act.arg("--local-repository").arg(format!("{pin}={}", files.join("stubs").join(stub).display()));
        }
        let environment = [
            ("QUORATE_BINARY", binary.display().to_string()),
            ("ARTIFACTS", self.path("artifacts").display().to_string()),
            ("ORIGIN", self.path("repository").display().to_string()),
            ("FORGE", self.path("forge.git").display().to_string()),
            ("SEEN", self.path("seen").display().to_string()),
            ("OUTPUTS", self.path("outputs").display().to_string()),
            ("STEP_OUTPUTS", steps.path().display().to_string()),
        ];
        for (name, value) in self.environment.iter().chain(&environment) {
            act.arg("--env").arg(format!("{name}={value}"));
        }
        for (name, value) in &self.variables {
            act.arg("--var").arg(format!("{name}={value}"));
        }
        // Steps get all variables of act, so the secrets are in a file.
        let mut secrets: Value = self.secrets.iter().cloned().collect();
        secrets["GITHUB_TOKEN"] = JOB_TOKEN.into();
        self.env.write("secrets.yml", secrets.to_string());
        act.arg("--secret-file").arg(self.path("secrets.yml"));

        let output = act.output().unwrap();
        let outputs = fs::read_to_string(self.path("outputs")).unwrap_or_default();
        for (name, value) in self.secrets.iter().filter(|(_, value)| !value.is_empty()) {
            assert!(
                !outputs.contains(value.trim()),
                "GitHub drops an output with the secret {name}: {outputs}"
            );
        }
        let steps = self::files_below(steps.path()).into_iter().map(|step| fs::read(step).unwrap());
        let log = steps.fold(combined_output(&output), |log, step| log + &String::from_utf8_lossy(&step));
        WorkflowResult { code: output.status.code().unwrap(), log }
    }
}

pub(super) fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for path in list_folder(from) {
        let copy = to.join(path.file_name().unwrap());
        if path.is_dir() {
            copy_folder(&path, &copy);
        } else {
            fs::copy(&path, copy).unwrap();
        }
    }
}

/// The files below a folder, except those in `.git`.
pub(crate) fn files_below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let seen = entries.filter(|path| !path.ends_with(".git"));
    seen.flat_map(|path| if path.is_dir() && !path.is_symlink() { files_below(&path) } else { vec![path] })
        .collect()
}

/// The pin of each third-party action that we use. Asserts that each pin is a commit, with its tag in a comment.
pub(crate) fn pinned_actions() -> Vec<String> {
    let root = Path::new(ROOT);
    let ours = [".github", ".forgejo", "examples"].map(|folder| list_files_below(&root.join(folder)));
    let mut pins = Vec::new();
    for file in ours.iter().flatten().filter(|file| file.extension().is_some_and(|ending| ending == "yml")) {
        let text = fs::read_to_string(file).unwrap();
        let lines = text.lines().map(|line| line.trim_start().trim_start_matches("- "));
        let used = lines.filter_map(|line| line.strip_prefix("uses: "));
        for used in used.filter(|used| !used.starts_with("$/") && !used.contains("OWNER/quorate/")) {
            let (action, tag) = used.split_once(" # ").unwrap_or((used, ""));
            let (path, commit) = action.split_once('@').unwrap_or((action, ""));
            let is_commit = commit.len() == 40 && commit.bytes().all(|digit| digit.is_ascii_hexdigit());
            let is_tag = tag.trim_start_matches('v').starts_with(|first: char| first.is_ascii_digit());
            assert!(is_commit && is_tag, "{}: write `{used}` as `ACTION@COMMIT # TAG`", file.display());

            // A repository may have several actions.
            let name = path.split('/').take(2).collect::<Vec<_>>().join("/");
            pins.push(format!("{name}@{commit}"));
        }
    }
    pins
}

fn run_release(act: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.release_branch_as_version(2);
    checkout.variables.extend([("CANDIDATE", "candidate".into()), ("REBUILT", "yes".into())]);
    // Git allows this branch name. No shell may evaluate it, and the vote must state it unchanged.
    let branch = "it's-$(touch${IFS}planted)-`touch${IFS}planted`-\"&";
    checkout.git(&["branch", "-m", branch]);
    checkout.default_branch = branch;
    let ran = checkout.run("pipeline.yml").exits(0);
    assert!(!files_below(checkout.env.folder()).iter().any(|file| file.ends_with("planted")), "{}", ran.log);
    let commit = checkout.git(&["rev-parse", "HEAD"]);
    let env = &checkout.env;
    let released = env.tag_digest("latest").expect("latest names the release");
    for tag in ["1.4.2", &format!("git-{commit}")] {
        assert_eq!(env.tag_digest(tag), Some(released.clone()), "{tag}");
    }
    let index = quorate_bed::client::get_manifest(&env.host(), "acme/app", "latest").unwrap().body;
    let created =
        serde_json::from_slice::<Value>(&index).unwrap()["annotations"]["org.opencontainers.image.created"]
            .take();
    let created: jiff::Timestamp = created.as_str().unwrap().parse().unwrap();
    assert_eq!(created.as_second().to_string(), checkout.git(&["show", "--no-patch", "--format=%ct"]));
    for (architecture, _) in [AMD64, ARM64] {
        let pushed = env.tag_digest(&format!("git-{commit}-{architecture}")).unwrap();
        assert_eq!(env.tag_digest(&format!("candidate-{architecture}")), Some(pushed), "{architecture}");
    }
    let name = format!("{}@{released}", env.repository());
    ran.logs(&format!("may run {name}, and the release is {name}"))
        .logs(&format!(", ref refs/heads/{branch}, "));
    let verdict = env.quorate(&["verify", &env.reference("1.4.2"), "--expect-commit", &commit, "-o", "json"]);
    let verdict = verdict.exits(0).json();
    for platform in ["linux/amd64", "linux/arm64"] {
        assert_eq!(quorate_support::describe_cell(&verdict, platform, "github"), "counted");
        assert_eq!(quorate_support::describe_cell(&verdict, platform, "garnix"), "counted");
    }
}

fn publish_page_and_record(act: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.with_page_and_record_key();
    checkout.git(&["tag", "v1.4.2"]);
    checkout.left = Some(Path::new(ROOT).join("tests/peers/actions/stubs/forge"));
    checkout.environment.push(("GITHUB_API_URL", format!("http://{}", checkout.env.host())));
    let variables = [
        ("CANDIDATE", "candidate"),
        ("REBUILT", "yes"),
        ("PAGE", "empty.html"),
        ("PAGE_URL", "https://acme.example/"),
    ];
    checkout.variables.extend(variables.map(|(name, value)| (name, value.to_owned())));
    let key = fs::read_to_string(checkout.path("record.key")).unwrap();
    checkout.secrets.extend([("RECORD_KEY", key), ("RELEASE_TOKEN", "release-secret".into())]);
    checkout
        .run("pipeline.yml")
        .exits(0)
        .logs("record  signed and attached")
        .logs("release page: https://acme.example/");
    checkout.run("page.yml").exits(0);
    for page in ["artifacts/page-app/app.html", "seen/release/app.html", "seen/release/release.html"] {
        assert!(fs::read_to_string(checkout.path(page)).unwrap().contains("\"bundle\":"), "{page}");
    }
    checkout.run("page.yml").exits(0).logs("keeps its earlier page");
    checkout.secrets = vec![("RELEASE_TOKEN", "read-only".into())];
    checkout.run("page.yml").exits(1).logs("cannot find or create the release");
}

/// A workflow keeps its own build and push. It gets two further steps, and a job that releases.
fn keep_own_build(act: &Path) {
    let mut checkout = Checkout::start(act);
    let config = |architecture| quorate_support::build_image(architecture, "hello").config_digest;
    let configs = json!({"amd64": config("amd64"), "arm64": config("arm64")});
    checkout.variables.push(("CONFIGS", configs.to_string()));
    fs::write(checkout.path("repository/quorate.toml"), checkout.env.policy_text(1)).unwrap();
    checkout.git(&["commit", "-q", "-a", "-m", "one builder is enough"]);
    checkout.env.push("latest", "amd64", "from before");
    let before = checkout.env.tag_digest("latest").unwrap();
    checkout.env.move_tag_by_hand("1.4.1", "latest");
    checkout.git(&["tag", "v1.4.2"]);
    // `latest` does not move without permission, and not in a dry run.
    checkout.run("own-build.yml").exits(1).logs("tag-unverified");
    checkout.variables.push(("ADOPT", "previous".into()));
    checkout.variables.push(("DRY_RUN", "yes".into()));
    checkout.run("own-build.yml").exits(0).logs("can be promoted (dry run)");
    assert_eq!(checkout.env.tag_digest("latest"), Some(before.clone()));
    checkout.variables.pop();
    checkout.run("own-build.yml").exits(0).logs("left the image of `1.4.1`");
    let commit = checkout.git(&["rev-parse", "HEAD"]);
    assert_ne!(checkout.env.tag_digest("latest"), Some(before));
    assert_eq!(checkout.env.tag_digest("latest"), checkout.env.tag_digest(&format!("git-{commit}")));
}

/// The workflow names no images, and finds them in the flake.
fn find_images_in_flake(act: &Path, nix: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.evaluate_with_real_nix(nix);
    let run = |packages: &str| {
        let flake = format!("{{ outputs = _: {{ packages = {{ {packages} }}; }}; }}\n");
        checkout.env.write("repository/flake.nix", flake);
        checkout.git(&["add", "flake.nix"]);
        checkout.git(&["commit", "-q", "-m", packages]);
        checkout.env.bed.registry.clear_requests();
        (checkout.run("found.yml"), checkout.git(&["rev-parse", "HEAD"]))
    };
    let pushed = |image: &str, commit: &str, architecture: &str| {
        let image = format!("{}/acme/{image}:git-{commit}-{architecture}", checkout.env.host());
        checkout.env.quorate(&["resolve", &image]).code == 0
    };
    let both = "x86_64-linux = { app-image = throw \"built\"; tool-image = 1; tool = 2; }; \
                aarch64-linux.app-image = 1;";
    let (ran, commit) = run(both);
    ran.exits(0).logs("releases app").logs("releases tool");
    let there = [("app", "amd64"), ("app", "arm64"), ("tool", "amd64"), ("tool", "arm64")]
        .map(|(image, architecture)| pushed(image, &commit, architecture));
    assert_eq!(there, [true, true, true, false]);
    assert_eq!(checkout.env.bed.log.size(), 3, "each is signed");

    // If one image fails, the run fails, but the other images are still built.
    let (ran, commit) = run(&format!("{both} riscv64-linux = {{ }};").replace("tool-image", "broken-image"));
    ran.exits(1);
    assert!(pushed("app", &commit, "amd64") && pushed("app", &commit, "arm64"));

    let (ran, _) = run("x86_64-linux.tool = 1;");
    assert!(!ran.exits(0).log.contains("releases "));
    assert!(checkout.env.bed.registry.writes().is_empty());
}

/// A second run gets the build from GitHub's cache, and stores no second copy.
fn cache_build_once(act: &Path, nix: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.build_with_real_nix(nix);
    checkout.variables.push(("KEPT", "yes".into()));
    checkout.run("found.yml").exits(0).logs("building '").logs("copying 1 paths");
    run_successfully(clean_command("chmod").args(["-R", "u+w"]).arg(checkout.path("nix")));
    fs::remove_dir_all(checkout.path("nix")).unwrap();
    let ran = checkout.run("found.yml").exits(0).logs("-app' from 'file://");
    assert!(!ran.log.contains("building '"), "{}", ran.log);
    let caches = fs::read_dir(checkout.path("artifacts")).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(caches.filter(|name| name.to_string_lossy().starts_with("cache-")).count(), 1);
}

/// The released commit has its own policy with a quorum of one. The policy of the default branch applies instead.
fn use_default_branch_policy(act: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.release_branch_as_version(2);
    checkout.variables.push(("CANDIDATE", "candidate".into()));
    checkout.git(&["checkout", "-q", "-b", "release"]);
    checkout.env.write("repository/quorate.toml", checkout.policy_for_branch(1));
    checkout.git(&["commit", "-q", "-a", "-m", "one builder is enough"]);
    checkout.run("pipeline.yml").exits(1).logs("::set-output:: verdict=short");
    assert_eq!(checkout.env.tag_digest("latest"), None);
    checkout.default_branch = "release";
    checkout.run("pipeline.yml").exits(0);
    assert!(checkout.env.tag_digest("latest").is_some());
}

/// If the second builder does not vote, the candidate exists, but no release tag moves.
fn refuse_without_quorum(act: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.variables.push(("CANDIDATE", "candidate".into()));
    // A project without a flake sets its own build command.
    let build = "test \"$SOURCE_DATE_EPOCH\" -gt 0; cp \"builds/$SYSTEM\" result; echo built by hand";
    checkout.variables.push(("BUILD", build.into()));
    let ran = checkout.run("pipeline.yml").exits(1);
    let ran = ran.logs("::set-output:: verdict=short").logs("votes are missing");
    ran.logs("built by hand");
    let commit = checkout.git(&["rev-parse", "HEAD"]);
    assert!(checkout.env.tag_digest(&format!("git-{commit}")).is_some(), "the candidate is there");
    for tag in ["latest", "1.4.2"] {
        assert_eq!(checkout.env.tag_digest(tag), None, "{tag}");
    }
}

/// An image of nix2container names store paths, which the job that signs does not have.
fn hand_over_store_paths(bash: &Path) {
    const STORE_PATH: &str = "nix/store/adsqalsl9zr9d29a0pzzbshib0hv9nbl-root";
    let env = TestEnv::start();
    let bin = env.path("root").join(STORE_PATH).join("bin");
    fs::create_dir_all(&bin).unwrap();
    fs::write(bin.join("app"), "app").unwrap();
    std::os::unix::fs::symlink("app", bin.join("link")).unwrap();
    fs::set_permissions(&bin, fs::Permissions::from_mode(0o555)).unwrap();
    let layer = json!({
        "digest": format!("sha256:{}", "0".repeat(64)), "size": 1, "diff_ids": format!("sha256:{}", "0".repeat(64)),
        "paths": [{"path": format!("/{STORE_PATH}")}], "mediatype": "application/vnd.oci.image.layer.v1.tar",
    });
    let image = json!({"version": 1, "image-config": {}, "layers": [layer], "arch": "amd64",
        "created": "0001-01-01T00:00:00Z"});
    env.write("image.json", image.to_string());
    for words in [
        &["init", "-q"][..],
        &["-c", "user.name=a", "-c", "user.email=a@r.example", "commit", "-q", "--allow-empty", "-m", "a"],
    ] {
        run_successfully(
            clean_command("git").args(words).current_dir(env.folder()).env("HOME", env.folder()),
        );
    }
    let run = |script: &str, variables: &[(&str, &str)]| {
        let mut command = clean_command(bash);
        command.arg(Path::new(ROOT).join(".github/actions").join(script)).current_dir(env.folder());
        let output = command.envs(variables.iter().copied()).output().unwrap();
        (output.status.success(), combined_output(&output))
    };
    let build = [
        ("BUILD", "cp image.json \"$RESULT\""),
        ("OUTPUT", ".#app-image"),
        ("RESULT", "result"),
        ("KEEP", "kept"),
    ];
    let none = ["CACHIX_NAME", "CACHE_NAME", "ATTIC_ENDPOINT", "FOLDER", "TAKE"].map(|name| (name, ""));
    let root = env.path("root").display().to_string();
    let (ok, text) = run("build/build.sh", &[&build[..], &none, &[("QUORATE_STORE_ROOT", &root)]].concat());
    assert!(ok, "{text}");
    let (_, sums) = run("build/sums.sh", &[("FOLDER", "kept")]);
    let built = sums.trim().strip_prefix("built=").unwrap();
    let take = |built: &str| {
        run(
            "take-build/take.sh",
            &[("BUILT", built), ("NAME", "app-image"), ("FOLDER", "kept"), ("PLACE", "taken")],
        )
    };
    // The job only reports the checksum of another image with the same content. That must not count for this image.
    fs::copy(env.path("kept/app-image.tar"), env.path("kept/tool-image.tar")).unwrap();
    let (_, sums) = run("build/sums.sh", &[("FOLDER", "kept")]);
    let (_, other) = sums.trim().split_once(' ').unwrap();
    let (ok, text) = take(other);
    assert!(!ok && text.contains("another job of this run replaced the artifact"), "{text}");
    assert!(!env.path("taken").exists());
    let (ok, text) = take(&format!("{other} {built}"));
    assert!(ok, "{text}");
    let hash = |path: &str| env.quorate(&["nar-hash", path]).exits(0).stdout;
    assert_eq!(hash("taken/result"), hash("image.json"));
    assert_eq!(hash(&format!("taken/{STORE_PATH}")), hash(&format!("root/{STORE_PATH}")));
    for place in ["root", "taken"] {
        let bin = env.path(place).join(STORE_PATH).join("bin");
        assert_eq!(fs::metadata(&bin).unwrap().permissions().mode() & 0o777, 0o555, "{place}");
        fs::set_permissions(&bin, fs::Permissions::from_mode(0o755)).unwrap();
    }
}

/// The artifact of arm64 is replaced with an archive whose hash is an output of the build for amd64.
fn refuse_build_of_other_platform(act: &Path) {
    const REPLACE_ARTIFACT: &str = r#"      - if: matrix.system == 'aarch64-linux'
        run: cp "$ARTIFACTS"/build-app-x86_64-linux/* "$ARTIFACTS/build-app-aarch64-linux"
"#;
    const TAKE_BUILD: &str = "      - id: build\n        uses: ./.github/actions/take-build\n";

    let mut checkout = Checkout::start(act);
    checkout.variables.push(("CANDIDATE", "candidate".into()));
    let file = checkout.path("repository/.github/workflows/images.yml");
    let workflow = fs::read_to_string(&file).unwrap();
    fs::write(&file, replace_printed(&workflow, TAKE_BUILD, &format!("{REPLACE_ARTIFACT}{TAKE_BUILD}")))
        .unwrap();
    checkout.git(&["commit", "-q", "-a", "-m", "replace an artifact"]);

    checkout.run("pipeline.yml").exits(1).logs("the image is not the one that was built");
    assert!(checkout.env.tag_digest("candidate-amd64").is_some());
    assert_eq!(checkout.env.tag_digest("candidate-arm64"), None);
}

fn refuse_build_runner(act: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.release_branch_as_version(2);
    checkout.variables.extend([("CANDIDATE", "candidate".into()), ("REBUILT", "yes".into())]);
    checkout.environment.push(("RUNNER_ENVIRONMENT", "self-hosted".into()));
    checkout.run("pipeline.yml").exits(1).logs("Give images.yml the input `runs-on`");
    assert!(checkout.env.bed.registry.writes().is_empty());
    assert_eq!(checkout.env.bed.log.size(), 0, "nothing is signed");

    // A runner that only signs, the build's label for runners that are new for each job, and GitHub's runners.
    for (kind, signer) in
        [("self-hosted", "quorate"), ("self-hosted", "ubuntu-latest"), ("github-hosted", "")]
    {
        checkout.environment.push(("RUNNER_ENVIRONMENT", kind.into()));
        checkout.variables.push(("SIGNER", signer.into()));
        fs::remove_dir_all(checkout.path("artifacts")).unwrap();
        fs::create_dir(checkout.path("artifacts")).unwrap();
        checkout.run("pipeline.yml").exits(0);
        assert!(checkout.env.tag_digest("latest").is_some());
    }
}

/// If the secret with the key is missing, the job fails. It does not fall back to another identity.
fn refuse_without_key(act: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.variables.push(("CANDIDATE", "candidate".into()));
    checkout.secrets.clear();
    checkout.run("pipeline.yml").exits(1).logs("BUILDER_KEY");
    assert_eq!(checkout.env.bed.log.size(), 0, "nothing is signed");
    assert_eq!(checkout.env.tag_digest("latest"), None);
}

/// The certificate names the called workflow, which is equal for all callers. So the source decides whose vote it is.
fn sign_keyless(act: &Path) {
    let called = "acme-tools/quorate/.github/workflows/images.yml@refs/tags/v1";
    for (caller, code) in [("acme/app", 0), ("stranger/app", 1)] {
        let mut checkout = Checkout::start(act);
        let issuer = Issuer::start("https://token.actions.githubusercontent.com");
        let _fulcio = checkout.trust_issuer(&issuer);
        let policy = format!(
            "version = 1\n\n[[image]]\nrepository = \"{}\"\nplatforms = [\"linux/amd64\", \"linux/arm64\"]\n\
             quorum = 1\nsources = [\"git+https://github.com/acme/app\"]\n{BRANCH_TAG_RULES}\n\n\
             [[builder]]\nname = \"github\"\noperator = \"GitHub\"\nissuer = \"{}\"\n\
             san = \"https://github.com/acme-tools/quorate/.github/workflows/images.yml@*\"\n",
            checkout.env.repository(),
            issuer.name(),
        );
        checkout.env.write("repository/quorate.toml", policy);
        checkout.git(&["remote", "set-url", "origin", &format!("https://github.com/{caller}")]);
        checkout.git(&["commit", "-q", "-a", "-m", "without keys"]);
        let mut job =
            github_job(caller, "release.yml", "refs/heads/main", &checkout.git(&["rev-parse", "HEAD"]));
        job["job_workflow_ref"] = called.into();
        issuer.set_job_claims(job);
        checkout.variables.extend([("CANDIDATE", "candidate".into()), ("KEY", String::new())]);
        let ran = checkout.run("pipeline.yml").exits(code);
        assert_eq!(checkout.env.bed.log.size(), 2, "both platforms are signed\n{}", ran.log);
        assert_eq!(checkout.env.tag_digest("latest").is_some(), code == 0, "{caller}\n{}", ran.log);
        if code != 0 {
            ran.logs("github: source-not-allowed");
        }
    }
}

fn treat_inputs_as_text(act: &Path) {
    let mut checkout = Checkout::start(act);
    let planted = checkout.path("planted").display().to_string();
    let commands = "::set-output name=digest::evil\n::add-path::/evil\n##[set-output name=digest]evil";
    let texts = [
        format!("$(touch {planted})"),
        format!("`touch {planted}`"),
        format!("'; touch {planted}; '"),
        format!("\"; touch {planted}; \""),
        format!("a\ntouch {planted}\n"),
        format!("x'\"${{IFS}}$(touch {planted})"),
        format!("a\n{commands}"),
        commands.to_owned(),
        "--policy=/dev/null".to_owned(),
        "../../..".to_owned(),
        "* ? [a-z] ~".to_owned(),
        "digest<<EOF\nevil\nEOF".to_owned(),
    ];
    checkout.variables.push(("TEXTS", json!(texts).to_string()));
    let ran = checkout.run("hostile.yml").exits(0);
    assert!(!Path::new(&planted).exists(), "an input was executed\n{}", ran.log);
    let writes = checkout.env.bed.registry.writes();
    assert!(writes.is_empty(), "{writes:#?}\n{}", ran.log);
    let mut jobs = 0;
    for file in files_below(&checkout.path("seen")) {
        let steps: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        let named = |step: &str| step.parse::<u8>().is_err();
        for (step, came) in steps.as_object().unwrap().iter().filter(|(step, _)| named(step)) {
            assert_eq!(came["outcome"], "failure", "{step}: {steps:#}\n{}", ran.log);
            let outputs = came["outputs"].as_object().unwrap();
            assert!(outputs.values().all(|value| value != "evil"), "{step}: {outputs:#?}");
            assert_eq!(outputs.get("digest").filter(|value| *value != ""), None, "{step}: {outputs:#?}");
        }
        jobs += 1;
    }
    assert_eq!(jobs, texts.len(), "{}", ran.log);
    assert!(!ran.log.contains("::set-output:: digest=evil"), "{}", ran.log);
}

fn release_on_forgejo(act: &Path, nix: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.build_with_real_nix(nix);
    checkout.variables.push(("ATTIC", checkout.path("attic").display().to_string()));
    checkout.secrets.extend([("ATTIC_TOKEN", "to.ken".into()), ("PASSWORD", "secret".into())]);
    checkout.variables.extend([("USERNAME", "ci".into()), ("BUILDER", "github".into())]);
    let ran = checkout.run("forgejo.yml").exits(0);
    let pushed = checkout.env.tag_digest("main-amd64").expect("it is pushed");
    ran.logs(&format!("pushed {}@{pushed}", checkout.env.repository()));
    let cached = files_below(&checkout.path("attic/ci")).into_iter();
    assert_eq!(cached.filter(|file| file.extension().is_some_and(|end| end == "narinfo")).count(), 1);
    assert!(!files_below(checkout.env.folder()).iter().any(|file| file.ends_with("attic/config.toml")));
    let image = format!("{}@{pushed}", checkout.env.repository());
    let inspected = checkout.env.quorate(&["inspect", &image, "-o", "json"]).exits(0);
    assert!(inspected.stdout.contains("\"github\""), "{}", inspected.stdout);

    // Without a cache and a builder, the job only pushes.
    let mut checkout = Checkout::start(act);
    checkout.secrets.push(("PASSWORD", "secret".into()));
    checkout.variables.push(("USERNAME", "ci".into()));
    let ran = checkout.run("forgejo.yml").exits(0);
    assert!(checkout.env.tag_digest("main-amd64").is_some());
    assert!(!ran.log.contains("attic use"), "{}", ran.log);
    assert!(checkout.env.bed.log.size() == 0, "nothing is signed");

    // Without a key, the job signs with an identity token of the forge.
    let mut checkout = Checkout::start(act);
    checkout.secrets.push(("PASSWORD", "secret".into()));
    checkout.variables.extend([
        ("USERNAME", "ci".into()),
        ("BUILDER", "forge".into()),
        ("KEY", String::new()),
    ]);
    let issuer = Issuer::start("https://forge.example/api/actions");
    let fulcio = checkout.trust_issuer(&issuer);
    checkout.git(&["commit", "-q", "-a", "-m", "without keys"]);
    issuer.set_job_claims(github_job(
        "acme/app",
        "build.yml",
        "refs/heads/main",
        &checkout.git(&["rev-parse", "HEAD"]),
    ));
    let ran = checkout.run("forgejo.yml").exits(0);
    assert_eq!((fulcio.request_count(), checkout.env.bed.log.size()), (1, 1), "{}", ran.log);
}

/// One job builds, and the next job signs. The action refuses to do both in one job.
fn separate_build_and_signing(act: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.secrets.push(("PASSWORD", "secret".into()));
    let build =
        "{ env; tr '\\0' '\\n' </proc/$PPID/environ; } >\"$SEEN/env\"; cp builds/x86_64-linux \"$RESULT\"";
    checkout.variables.extend([("BUILD", build.into()), ("WHERE", "build".into())]);
    let ran = checkout.run("separate.yml").exits(0);
    assert!(checkout.env.tag_digest("main-amd64").is_some(), "{}", ran.log);
    assert_eq!(checkout.env.bed.log.size(), 1, "{}", ran.log);
    let seen = fs::read_to_string(checkout.path("seen/env")).unwrap();
    assert!(seen.contains("SOURCE_DATE_EPOCH="), "{seen}");
    for secret in ["PRIVATE KEY", "LOGIN=", JOB_TOKEN, "ACTIONS_RUNTIME_TOKEN="] {
        assert!(!seen.contains(secret), "{secret}: {seen}");
    }

    // The action does not download the build after the checkout.
    fs::remove_dir_all(checkout.path("artifacts/build")).unwrap();
    checkout.variables.push(("DOWNLOADS", "no".into()));
    checkout.run("separate.yml").exits(1).logs("This job has not downloaded the build");
    assert_eq!(checkout.env.bed.log.size(), 1);
    checkout.variables.pop();

    // In another run, the build ignores its system.
    fs::remove_dir_all(checkout.path("artifacts/build")).unwrap();
    checkout.variables.push(("SYSTEM", ARM64.1.into()));
    checkout
        .run("separate.yml")
        .exits(1)
        .logs("the image is for linux/amd64, and `--platform` is linux/arm64");
    assert_eq!(checkout.env.bed.log.size(), 1);

    fs::remove_file(checkout.path("seen/env")).unwrap();
    checkout.variables.push(("WHERE", "image".into()));
    checkout.run("separate.yml").exits(1).logs("Move the line `build:` to the action .forgejo/actions/build");
    assert!(!checkout.path("seen/env").exists());

    // Without the output `built`, the job that signs builds no flake instead.
    checkout.variables.push(("WHERE", "nowhere".into()));
    checkout.run("separate.yml").exits(1).logs("::There is no image to sign");
}

/// Each run continues from the state of the last run, even if that run failed.
fn resume_monitoring(act: &Path) {
    let mut checkout = Checkout::start(act);
    let log = &checkout.env.bed.log;
    let log = format!("{}={}/api/v2", log.origin(), log.url());
    checkout.environment.extend([("QUORATE_LOG_URL", log), ("QUORATE_SETTLE", "1s".into())]);
    // The first run builds the program, and the later ones take it from the cache.
    checkout.installed = false;
    checkout.run("monitor.yml").exits(1).logs("cargo in ").logs("no saved state");
    let release = checkout.env.assemble_candidate("git-1", "1");
    checkout.env.attest_all(&release, &["github", "garnix"]);
    let ran = checkout.run("monitor.yml").exits(0).logs("4 explained").logs("::set-output:: outcome=clear");
    assert!(!ran.log.contains("cargo in "), "{}", ran.log);
    let stolen = ["--sequence", "1763700001", "--no-attach", "--vote-out", "stolen.json"];
    checkout.env.attest(&release, "garnix", AMD64.1, &stolen).exits(0);
    checkout.run("monitor.yml").exits(1).logs("unknown: garnix (Garnix)").logs("1 new log entries");
    checkout.run("monitor.yml").exits(1).logs("unknown: garnix (Garnix)").logs("0 new log entries");

    // Only the host in the input `registry` gets the login. The new vote makes each run ask the registry.
    checkout.env.attest(&release, "basement", AMD64.1, &[]).exits(0);
    checkout.secrets = vec![("REGISTRY_USERNAME", "robot".into()), ("REGISTRY_PASSWORD", "read-only".into())];
    let challenge = CannedResponse::registry_error(401, "UNAUTHORIZED")
        .header("WWW-Authenticate", "Basic realm=\"test\"");
    checkout.env.bed.registry.add_fault(Fault::new(FaultAction::Status(challenge)));
    let other = ClosedPort::reserve();
    for (host, gets_login) in [(other.host(), false), (checkout.env.host(), true)] {
        checkout.variables = vec![("LOGIN_HOST", host)];
        checkout.env.bed.registry.clear_requests();
        checkout.run("monitor.yml").exits(1);
        let requests = checkout.env.bed.registry.requests();
        assert!(!requests.is_empty());
        assert_eq!(requests.iter().any(|request| request.authorization), gets_login);
    }
}

/// The build runs in the verified digest of its seed image, and never in a refused image.
fn build_in_seed(act: &Path) {
    let mut checkout = Checkout::start(act);
    let run = "mkdir out; echo \"built by '$CI'\" | tee out/app";
    checkout.variables.push(("RUN", run.into()));
    checkout.secrets.push(("PASSWORD", "secret".into()));
    let release = checkout.env.approved_candidate("git-1", "1");
    checkout.env.quorate(&["promote", &release.reference, "--tag", "latest"]).exits(0);
    let image = format!("{}@{}", checkout.env.repository(), checkout.env.tag_digest("latest").unwrap());
    let ran = checkout.run("seeded.yml").exits(0).logs(&format!("docker run {image}\n"));
    ran.logs(&format!("docker login: secret for {} in 700", checkout.env.host())).logs("built by 'true'");
    assert_eq!(fs::read_to_string(checkout.path("artifacts/build/app")).unwrap(), "built by 'true'\n");

    checkout.env.assemble_candidate("git-2", "2");
    checkout.variables.push(("SEED", "git-2".into()));
    let ran = checkout.run("seeded.yml").exits(1);
    assert!(!ran.log.contains("docker run"), "{}", ran.log);
}

/// The registry requires a login. The password is right in the first run, and wrong in the second.
fn log_in_to_registry(act: &Path) {
    for (password, code) in [("secret", 0), ("not-the-one", 1)] {
        let auth = Auth::Basic { user: "ci".into(), password: "secret".into() };
        let mut checkout = Checkout::new(act, RegistryOptions { auth, ..RegistryOptions::default() });
        checkout.secrets.push(("PASSWORD", password.into()));
        checkout.variables.push(("USERNAME", "ci".into()));
        let ran = checkout.run("forgejo.yml").exits(code);
        if code != 0 {
            ran.logs("(registry-denied)");
            assert_eq!(checkout.tag_digest("main-amd64"), None);
        } else {
            assert!(checkout.tag_digest("main-amd64").is_some());
        }
    }
}

fn set_up_program(act: &Path) {
    let mut checkout = Checkout::start(act);
    let folder = quorate_program().parent().unwrap().display().to_string();
    checkout.run("setup.yml").exits(0).logs(&format!("found {folder}/quorate"));
    // A given folder has precedence over `PATH`.
    let given = checkout.path("given");
    fs::create_dir(&given).unwrap();
    std::os::unix::fs::symlink(quorate_program(), given.join("quorate")).unwrap();
    checkout.variables.push(("FOLDER", given.display().to_string()));
    checkout.run("setup.yml").exits(0).logs(&format!("found {}/quorate", given.display()));
    checkout.variables.push(("FOLDER", checkout.path("absent").display().to_string()));
    checkout.run("setup.yml").exits(1).logs("there is no program in the folder");

    let mut checkout = Checkout::start(act);
    checkout.installed = false;
    checkout.run("setup.yml").exits(1).logs("build-with is neither nix nor cargo");
    checkout.variables.push(("BUILD_WITH", "nix".into()));
    // The job that does not set `build-with` builds with cargo.
    checkout.run("setup.yml").exits(0).logs("/quorate/bin/quorate").logs("cargo in ");

    // cargo runs in the source of the action, so the Rust settings of the caller's checkout do not apply.
    let source = checkout.path("repository");
    let mut script = clean_command("bash");
    script
        .arg(source.join(".github/actions/setup/setup.sh"))
        .current_dir(checkout.env.folder())
        .env("PATH", checkout.search_path())
        .env("QUORATE_BINARY", quorate_program())
        .envs([("FOLDER", ""), ("BUILD_WITH", "cargo"), ("SOURCE", "repository")])
        .envs([("EARLIER", ""), ("KEEP", "")])
        .env("TEMP", checkout.path("runner"))
        .env("GITHUB_PATH", checkout.path("path"));
    let output = String::from_utf8(run_successfully(&mut script)).unwrap();
    let source = source.canonicalize().unwrap();
    assert!(output.contains(&format!("cargo in {}\n", source.display())), "{output}");
    assert_eq!(
        fs::read_to_string(checkout.path("path")).unwrap().trim(),
        checkout.path("runner/quorate/bin").canonicalize().unwrap().to_str().unwrap()
    );
}

/// The jobs of images.yml and release.yml reuse the program that an earlier job built.
fn build_program_once(act: &Path) {
    let mut checkout = Checkout::start(act);
    checkout.installed = false;
    checkout.variables.extend([("CANDIDATE", "candidate".into()), ("REBUILT", "no".into())]);
    let ran = checkout.run("pipeline.yml").exits(1).logs("::set-output:: verdict=short");
    let times = |ran: &WorkflowResult| ran.log.lines().filter(|line| line.starts_with("cargo in ")).count();
    assert_eq!(times(&ran), 2, "one for each system, and none for the release: {}", ran.log);

    // The second job of this workflow gets no program. It uses the program on `PATH`, or builds one.
    let kept =
        |file: &PathBuf| file.parent().is_some_and(|folder| folder.to_string_lossy().contains("/quorate-"));
    let kept: Vec<PathBuf> = files_below(&checkout.path("artifacts")).into_iter().filter(kept).collect();
    let sum = kept[0].file_name().unwrap().to_str().unwrap().trim_start_matches("quorate-");
    let suffix = format!(":{sum}");
    let built = ran.log.split([' ', '=', '\n']).find(|word| word.ends_with(&suffix)).unwrap().to_owned();
    checkout.variables.extend([("BUILT", built), ("BUILD_WITH", "cargo".into())]);
    let ran = checkout.run("setup.yml").exits(0);
    assert_eq!(times(&ran), 1, "{}", ran.log);
    // A build has left a program named `quorate` on the machine. The job must not use it.
    let left = checkout.path("left");
    fs::create_dir(&left).unwrap();
    let planted = concat!("#!/bin/sh\necho quorate ", env!("CARGO_PKG_VERSION"), " planted\n");
    fs::write(left.join("quorate"), planted).unwrap();
    fs::set_permissions(left.join("quorate"), fs::Permissions::from_mode(0o755)).unwrap();
    checkout.left = Some(left);
    let found = "/quorate/bin/quorate\n";
    let ran = checkout.run("setup.yml").exits(0).logs(found);
    assert_eq!(times(&ran), 0, "{}", ran.log);
    // If the artifact is gone, the job builds the program again, and still ignores the planted program.
    let programs: Vec<Vec<u8>> = kept.iter().map(|program| fs::read(program).unwrap()).collect();
    for program in &kept {
        fs::remove_file(program).unwrap();
    }
    let ran = checkout.run("setup.yml").exits(0).logs(found);
    assert_eq!(times(&ran), 1, "{}", ran.log);
    assert_copies_accept_only_the_same_program(&checkout, sum, &programs[0]);
    for (program, mut bytes) in kept.iter().zip(programs) {
        bytes.push(0);
        fs::write(program, bytes).unwrap();
    }
    checkout.run("setup.yml").exits(1).logs("another job replaced the program");
}

/// Copies of the actions cannot compile. After the artifact has expired, they need `program` instead of `left/quorate`.
fn assert_copies_accept_only_the_same_program(checkout: &Checkout, sum: &str, program: &[u8]) {
    let mut setup = clean_command("bash");
    setup
        .arg(checkout.path("repository/.github/actions/setup/setup.sh"))
        .env("PATH", checkout.search_path())
        .env("QUORATE_BINARY", quorate_program())
        .envs([("FOLDER", ""), ("SOURCE", ""), ("KEEP", ""), ("EARLIER", &format!("Linux-X64:{sum}"))])
        .envs([("RUNNER_OS", "Linux"), ("RUNNER_ARCH", "X64")])
        .envs(["TEMP", "GITHUB_PATH", "GITHUB_OUTPUT"].map(|name| (name, checkout.path(name))));

    let refusal = ProgramOutput::from_command(&mut setup).exits(2).stdout;
    assert!(refusal.contains("has another SHA-256") && !refusal.contains("planted"), "{refusal}");

    fs::write(checkout.path("left/quorate"), program).unwrap();
    ProgramOutput::from_command(&mut setup).exits(0);
    let folder = fs::read_to_string(checkout.path("GITHUB_PATH")).unwrap();
    assert_eq!(fs::read(Path::new(folder.trim()).join("quorate")).unwrap(), program);
}

/// Whether GitHub's own parser accepts the files, and its messages.
pub(crate) fn run_workflow_parser(node: &Path, modules: &Path, files: Vec<PathBuf>) -> (bool, String) {
    let mut command = clean_command(node);
    command.arg("tests/peers/workflow-parser/check.mjs").arg(modules).args(files).current_dir(ROOT);
    let output = command.output().unwrap();
    (output.status.success(), combined_output(&output))
}

/// GitHub's own parser accepts all workflows. It rejects a workflow with an unavailable context.
fn check_with_workflow_parser(node: &Path, modules: &Path) {
    let check = |files| run_workflow_parser(node, modules, files);
    let folders = [".github", ".forgejo", "examples", "tests/peers/actions"];
    let mut all = folders.map(|folder| list_files_below(&Path::new(ROOT).join(folder))).concat();
    all.retain(|file| file.extension().is_some_and(|extension| extension == "yml"));
    all.retain(|file| {
        !["gitlab-ci.yml", "gitlab-ci-flake.yml", "dependabot.yml"].iter().any(|name| file.ends_with(name))
    });
    assert!(all.len() > 20, "{all:?}");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("release.yml");
    let release = fs::read_to_string(Path::new(ROOT).join(".github/workflows/release.yml")).unwrap();
    let wrong =
        release.replace("environment: ${{ inputs.environment }}", "environment: ${{ secrets.PLACE }}");
    assert_ne!(release, wrong);
    fs::write(&file, wrong).unwrap();
    let (ok, text) = check(all);
    assert!(ok, "{text}");
    let (ok, text) = check(vec![file]);
    assert!(!ok && text.contains("Unrecognized named-value: 'secrets'"), "{text}");
}

fn check_with_zizmor(zizmor: &Path) {
    // Files that other projects can call must pass the stricter persona.
    let workflows = ["build-in-seed", "images", "monitor", "release"];
    let workflows = workflows.map(|name| format!(".github/workflows/{name}.yml"));
    let ours = [&[".github/actions", ".forgejo"][..], &workflows.each_ref().map(String::as_str)].concat();
    for (persona, places) in [("regular", &["."][..]), ("pedantic", &ours)] {
        let mut command = clean_command(zizmor);
        command.args(["--offline", "--no-progress", "--color=never", "--persona", persona]).args(places);
        run_successfully(command.current_dir(ROOT));
    }
    // The linter must find an input that is pasted into a script.
    let folder = tempfile::tempdir().unwrap();
    let action = fs::read_to_string(Path::new(ROOT).join(".github/actions/verify/action.yml")).unwrap();
    let pasted = action.replace("-- \"$IMAGE\"", "-- \"${{ inputs.image }}\"");
    assert_ne!(action, pasted);
    fs::write(folder.path().join("action.yml"), pasted).unwrap();
    let output =
        clean_command(zizmor).args(["--offline", "--no-progress"]).arg(folder.path()).output().unwrap();
    assert!(
        !output.status.success() && combined_output(&output).contains("template-injection"),
        "{}",
        combined_output(&output)
    );
}

/// A `check-jsonschema` command for one of its built-in schemas.
fn schema_command(check: &Path, name: &str) -> Command {
    let mut command = clean_command(check);
    command.args(["--builtin-schema", &format!("vendor.{name}")]).current_dir(ROOT);
    command
}

fn check_with_schemas(check: &Path) {
    let below = |folder: &str, end: &str| {
        let found = list_files_below(&Path::new(ROOT).join(folder)).into_iter();
        let found: Vec<_> = found.filter(|file| file.to_str().unwrap().ends_with(end)).collect();
        assert!(!found.is_empty(), "{folder}");
        found
    };
    let actions = [".github/actions", ".forgejo", "tests/peers/actions/stubs"];
    run_successfully(
        schema_command(check, "github-actions").args(actions.iter().flat_map(|it| below(it, "/action.yml"))),
    );
    let workflows =
        list_folder(Path::new(ROOT).join("tests/peers/actions")).into_iter().filter(|path| path.is_file());
    run_successfully(
        schema_command(check, "github-workflows").args(workflows).args(below(".github/workflows", ".yml")),
    );
    run_successfully(schema_command(check, "dependabot").arg(".github/dependabot.yml"));

    let folder = tempfile::tempdir().unwrap();
    let text = fs::read_to_string(Path::new(ROOT).join(GITLAB_TEMPLATE)).unwrap();
    // Under `inherit`, GitLab accepts each key of `default` (`Entry::Inherit::Default`). Its schema for editors lacks two.
    let text = text.replace("default: [hooks, id_tokens, ", "default: [");
    for (part, text) in text.split("\n---\n").enumerate() {
        let file = folder.path().join(format!("{part}.yml"));
        fs::write(&file, text).unwrap();
        run_successfully(
            schema_command(check, "gitlab-ci").args(["--data-transform", "gitlab-ci"]).arg(&file),
        );
    }
    for file in ["/gitlab-ci.yml", "/gitlab-ci-flake.yml"] {
        run_successfully(schema_command(check, "gitlab-ci").args(below("examples", file)));
    }
    // The schema must reject an action without `runs`.
    let file = folder.path().join("action.yml");
    fs::write(&file, "name: a\ndescription: b\n").unwrap();
    let output = schema_command(check, "github-actions").arg(&file).output().unwrap();
    assert!(!output.status.success() && combined_output(&output).contains("'runs' is a required property"));
}

/// The path of the GitLab component.
pub(crate) const GITLAB_TEMPLATE: &str = "templates/quorate/template.yml";
