//! The component for GitLab, run by gitlab-ci-local with the registry of the test bed.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use libtest_mimic::Trial;
use quorate_bed::{Auth, RegistryOptions};
use quorate_support::peers::{Peer, Peers};
use quorate_support::{AMD64, clean_command, run_git};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::actions::{Checkout, GITLAB_TEMPLATE, files_below};
use super::current_policy::install_withdrawal_during_wait;
use super::gitlab_api::PipelineFiles;
use super::hosted_runner::HostedRunner;
use super::manual::read_printed_block;

const BUILD: &str = "quorate:build";
const IMAGE: &str = "quorate:image";
const ASSEMBLE: &str = "quorate:assemble";
const PROMOTE: &str = "quorate:promote";

type Scenario = fn(&Checkout, &mut GitLab);

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let scenarios: [(&str, Scenario); 8] = [
        ("the_component_of_the_manual_runs_as_printed", run_printed_component),
        ("a_build_cannot_steer_the_job_that_signs", ignore_uploads_of_build),
        ("a_job_image_needs_neither_curl_nor_unzip", download_with_other_tools),
        ("a_release_gets_its_tags_a_page_and_a_record", run_release),
        ("bad_inputs_are_text_and_move_no_tag", refuse_bad_inputs),
        ("a_job_decides_with_the_policy_after_its_wait", decide_after_wait),
        ("the_images_of_a_flake_are_found", find_images),
        ("a_project_without_a_registry_must_name_a_repository", ask_for_repository),
    ];
    let trial = |(name, scenario): (&str, Scenario)| {
        let needs = [Peer::Node, Peer::ForgeModules, Peer::Nix];
        peers.trial(&format!("gitlab::{name}"), needs, move |[node, modules, nix]| {
            let auth = Auth::Basic { user: "ci".into(), password: "secret".into() };
            let mut checkout = Checkout::new(node, RegistryOptions { auth, ..RegistryOptions::default() });
            checkout.evaluate_with_real_nix(nix);
            let component = Path::new(env!("CARGO_MANIFEST_DIR")).join(GITLAB_TEMPLATE);
            fs::copy(component, checkout.path("repository/component.yml")).unwrap();
            checkout.git(&["add", "component.yml"]);
            commit_policy(&checkout, &checkout.env.policy_text(1));
            scenario(&checkout, &mut GitLab::new(&checkout, [node, modules]).with_registry(&checkout));
        })
    };
    scenarios.map(trial).into()
}

/// A project on GitLab: its settings, and the program that runs its pipelines.
pub(crate) struct GitLab {
    node: PathBuf,
    program: PathBuf,
    /// The variables of the project and of the server, in the format of gitlab-ci-local.
    variables: Value,
    /// The number of jobs that the project has in addition to the jobs of the test.
    other_jobs: usize,
}

impl GitLab {
    /// A project on a GitLab that has no container registry, with the builder's key as the manual requires it.
    pub(crate) fn new(checkout: &Checkout, [node, modules]: [&Path; 2]) -> Self {
        let program = modules.join("gitlab-ci-local/dist/index.js");
        let mut gitlab = Self { node: node.to_owned(), program, variables: json!({}), other_jobs: 0 };
        // As on a runner with a `clone_url`, only `origin` reaches the repository.
        gitlab.set("CI_REPOSITORY_URL", checkout.path("unreachable").to_str().unwrap());
        gitlab.set("CI_DEFAULT_BRANCH", "main");
        // The project's own variables override the variables of a job. The component must not use such names.
        for (name, value) in [("TAGS", "stolen"), ("POLICY_DIGEST", "any"), ("SYSTEM", "riscv64-linux")] {
            gitlab.set(name, value);
        }
        gitlab.set_for("quorate", "BUILDER_KEY", &checkout.secrets[0].1);
        gitlab
    }

    fn with_registry(mut self, checkout: &Checkout) -> Self {
        self.set("CI_REGISTRY", &checkout.env.host());
        self.set("CI_REGISTRY_IMAGE", &checkout.env.repository());
        self.set("CI_REGISTRY_USER", "ci");
        self.set("CI_REGISTRY_PASSWORD", "secret");
        self
    }

    /// Sets a variable for all jobs.
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.set_for("*", name, value);
    }

    /// Sets a variable with an environment scope.
    pub(crate) fn set_for(&mut self, scope: &str, name: &str, value: &str) {
        self.variables[name] = json!({ "values": { scope: value } });
    }

    /// Creates a pipeline for the commit that is checked out.
    pub(crate) fn create_pipeline<'a>(&'a self, checkout: &'a Checkout) -> Pipeline<'a> {
        let folder = tempfile::tempdir().unwrap();
        let clone = folder.path().join("app");
        checkout.git(&["clone", "--quiet", ".", clone.to_str().unwrap()]);
        // gitlab-ci-local takes the name of the project from this remote.
        run_git(&clone, &["remote", "add", "gcl-origin", "https://gitlab.example/acme/app.git"]);
        Pipeline { gitlab: self, checkout, folder }
    }
}

/// The jobs of one commit. It keeps their artifacts, so that single jobs can run again.
pub(crate) struct Pipeline<'a> {
    gitlab: &'a GitLab,
    checkout: &'a Checkout<'a>,
    folder: TempDir,
}

impl Pipeline<'_> {
    /// Writes a `.gitlab-ci.yml` that includes the component with these inputs.
    fn include(&self, inputs: &Value) -> &Self {
        self.include_with(inputs, &json!({}))
    }

    /// Like [`Self::include`], with further keys of the file.
    fn include_with(&self, inputs: &Value, more: &Value) -> &Self {
        let mut file = json!({
            "include": [{ "local": "component.yml", "inputs": inputs }],
            "variables": { "QUORATE_TRUSTED_ROOT": "trusted_root.json", "QUORATE_SIGNING_CONFIG": "signing_config.json" },
        });
        file.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        self.write_jobs(&file.to_string())
    }

    pub(crate) fn write_jobs(&self, text: &str) -> &Self {
        fs::write(self.path("app/.gitlab-ci.yml"), text).unwrap();
        self
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs these jobs, or all jobs if there is none, each in a checkout of its own.
    pub(crate) fn run(&self, jobs: &[&str]) -> PipelineResult {
        let files =
            PipelineFiles { log: self.path("log"), artifacts: self.path("app/.gitlab-ci-local/artifacts") };
        let api = files.serve(self.gitlab.other_jobs);
        let runner = HostedRunner::gitlab(&self.path("runner"), &api.host());

        // As variables of the project, they replace the values that gitlab-ci-local predefines.
        let predefined =
            runner.variables.iter().filter(|(name, _)| name.starts_with("CI_") || *name == "GITLAB_CI");
        let mut variables: Value = predefined.cloned().collect();
        variables.as_object_mut().unwrap().extend(self.gitlab.variables.as_object().unwrap().clone());
        fs::write(self.path("variables.yml"), variables.to_string()).unwrap();

        let mut command = clean_command(&self.gitlab.node);
        command.arg(&self.gitlab.program).args(jobs).current_dir(self.path("app"));
        command.args(["--force-shell-executor", "--shell-isolation", "--artifacts-to-source=false"]);
        command.args(["--variables-file=../variables.yml", "--no-color"]);
        // The jobs share one Nix store. `actions::files_match_their_schemas` checks the schema, which takes long.
        command.args(["--concurrency=1", "--json-schema-validation=false"]);
        // gitlab-ci-local sets the variables of a registry by itself.
        for name in ["CI_REGISTRY", "CI_REGISTRY_IMAGE"] {
            if self.gitlab.variables[name].is_null() {
                command.arg(format!("--unset-variable={name}"));
            }
        }
        runner.prepare(&mut command).env("PATH", self.checkout.search_path());
        command.envs(self.checkout.environment.iter().cloned());

        let log = fs::File::options().create(true).append(true).open(self.path("log")).unwrap();
        let earlier = usize::try_from(log.metadata().unwrap().len()).unwrap();
        let status =
            command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log).status().unwrap();
        let log = String::from_utf8_lossy(&fs::read(self.path("log")).unwrap()[earlier..]).into_owned();
        PipelineResult { has_passed: status.success(), log }
    }

    /// The release page in the artifacts of the promote job.
    fn read_page(&self) -> Option<String> {
        let artifacts = files_below(&self.path("app/.gitlab-ci-local/artifacts"));
        let page = artifacts.iter().find(|file| file.ends_with("quorate-pages/app.html"))?;
        Some(fs::read_to_string(page).unwrap())
    }
}

pub(crate) struct PipelineResult {
    pub(crate) has_passed: bool,
    pub(crate) log: String,
}

impl PipelineResult {
    /// Asserts that all jobs passed, and returns their log.
    #[track_caller]
    pub(crate) fn assert_passed(self) -> String {
        assert!(self.has_passed, "{}", self.log);
        self.log
    }

    /// Asserts that a job ended with an exit code, and printed a text.
    #[track_caller]
    pub(crate) fn assert_job_failed(self, job: &str, code: i32, text: &str) {
        let lines: Vec<&str> = self.log.lines().filter(|line| line.starts_with(job)).collect();
        let has_code = lines.iter().any(|line| line.trim_end().ends_with(&format!("FAIL {code}")));
        assert!(
            has_code && lines.iter().any(|line| line.contains(text)),
            "{job}, {code}, {text}:\n{}",
            self.log
        );
    }
}

fn commit_policy(checkout: &Checkout, policy: &str) {
    checkout.env.write("repository/quorate.toml", policy);
    checkout.git(&["commit", "-q", "-a", "-m", "change the policy"]);
}

/// The usual inputs, with some changes.
fn inputs_with(changes: &Value) -> Value {
    let mut inputs = json!({
        "job-image": "registry.example/nix", "package-name": "app-image", "builder": "github",
        "key": "env:BUILDER_KEY", "tags": "latest,1.4.2", "wait": "1s",
    });
    inputs.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    inputs
}

fn run_release(checkout: &Checkout, gitlab: &mut GitLab) {
    checkout.with_page_and_record_key();
    checkout.env.push("latest", "amd64", "from before");
    let before = checkout.tag_digest("latest").unwrap();
    checkout.env.push("1.4.1", "amd64", "from before");
    gitlab.set("CI_COMMIT_TAG", "v1.4.2");
    let pipeline = gitlab.create_pipeline(checkout);
    // An image without votes is only replaced if the pipeline adopts it, and not in a dry run.
    let for_git_tags = inputs_with(&json!({ "promote-if": "$CI_COMMIT_TAG" }));
    pipeline.include(&for_git_tags).run(&[]).assert_job_failed(PROMOTE, 1, "tag-unverified");
    let mut inputs = inputs_with(&json!({
        "promote-if": "$CI_COMMIT_TAG",
        "adopt": "previous", "page": "empty.html", "record-key": checkout.path("record.key"), "dry-run": true,
    }));
    pipeline.include(&inputs).run(&[PROMOTE]).assert_passed();
    assert_eq!((checkout.tag_digest("latest"), pipeline.read_page()), (Some(before), None));

    inputs["dry-run"] = false.into();
    let log = pipeline.include(&inputs).run(&[PROMOTE]).assert_passed();
    assert!(pipeline.read_page().unwrap().contains("\"bundle\":"));
    for text in
        ["left the image of `1.4.1`", "record  signed and attached", "/artifacts/file/quorate-pages/app.html"]
    {
        assert!(log.contains(text), "{text}: {log}");
    }
    let candidate = format!("git-{}", checkout.git(&["rev-parse", "HEAD"]));
    let released = checkout.tag_digest(&candidate).unwrap();
    for tag in ["latest", "1.4.2"] {
        assert_eq!(checkout.tag_digest(tag).as_ref(), Some(&released), "{tag}");
    }
    // Only the time of the commit distinguishes the index.
    pipeline.include(&inputs_with(&json!({ "commit-time": false }))).run(&[ASSEMBLE]).assert_passed();
    assert_ne!(checkout.tag_digest(&candidate).unwrap(), released);
}

fn run_printed_component(checkout: &Checkout, gitlab: &mut GitLab) {
    let job = read_printed_block("guides/other-ci.md", "component:")
        .replace("component: $CI_SERVER_FQDN/GROUP/quorate/quorate@COMMIT", "local: component.yml");
    let rules = "[[image.tag]]\nname = \"{version}\"\nrule = \"immutable\"\n[[builder]]\nname = \"gitlab\"";
    commit_policy(checkout, &checkout.env.policy_text(1).replace("[[builder]]\nname = \"github\"", rules));

    gitlab.set("CI_COMMIT_TAG", "v1.4.2");
    gitlab.set("QUORATE_TRUSTED_ROOT", "trusted_root.json");
    gitlab.set("QUORATE_SIGNING_CONFIG", "signing_config.json");
    gitlab.set_for("quorate", "QUORATE_KEY", "env:BUILDER_KEY");

    // On this runner, the job image cannot use `origin`.
    gitlab.set("CI_REPOSITORY_URL", checkout.path("repository").to_str().unwrap());
    let pipeline = gitlab.create_pipeline(checkout);
    run_git(&pipeline.path("app"), &["remote", "set-url", "origin", "../unreachable"]);
    pipeline.write_jobs(&job).run(&[]).assert_passed();
    assert!(checkout.tag_digest("1.4.2").is_some());
}

/// The file declares the artifacts and the cache that a real build could upload with its job token.
fn ignore_uploads_of_build(checkout: &Checkout, gitlab: &mut GitLab) {
    checkout.release_branch_as_version(1);
    let build = "echo QUORATE_TRANSPARENCY=planted >build.env; echo planted | tee signing_config.json >quorate.toml; \
                 test -e kept; test ! -e quorate-builds; test ! -e quorate-program; cp builds/$SYSTEM $RESULT";
    let inputs = inputs_with(&json!({ "build": build }));
    let mut uploads = json!({
        "default": { "cache": { "paths": ["signing_config.json"] } },
        BUILD: { "artifacts": { "paths": ["quorate-builds", "quorate.toml"], "reports": { "dotenv": "build.env" } } },
    });

    // Of the files in a kept checkout, the build only gets those of the project.
    uploads[BUILD]["before_script"] =
        json!(["mkdir -p kept quorate-builds quorate-program", "touch quorate-program/old"]);

    // The build is on the second page of the list of jobs.
    gitlab.other_jobs = 100;
    let pipeline = gitlab.create_pipeline(checkout);
    pipeline.include_with(&inputs, &uploads).run(&[]).assert_passed();
    assert!(checkout.tag_digest("1.4.2").is_some());

    // If the project overrides `needs`, the uploads arrive.
    uploads[IMAGE] =
        json!({ "needs": [BUILD], "before_script": ["echo \"$QUORATE_TRANSPARENCY $(cat quorate.toml)\""] });
    pipeline.include_with(&inputs, &uploads).run(&[IMAGE]).assert_job_failed(IMAGE, 2, "planted planted");
}

/// The image of BuildKit has wget instead of curl, and the image of Nix has no unzip.
fn download_with_other_tools(checkout: &Checkout, gitlab: &mut GitLab) {
    checkout.release_branch_as_version(1);
    let programs = checkout.path("job-image");
    fs::create_dir(&programs).unwrap();
    // The stand-in for bash needs the real program in another folder.
    symlink("/bin/bash", programs.join("bash")).unwrap();
    for folder in std::env::split_paths(&checkout.search_path()).filter(|folder| folder.is_dir()) {
        for program in fs::read_dir(folder).unwrap().map(Result::unwrap) {
            // An earlier folder may have a program of this name.
            let _ = symlink(program.path(), programs.join(program.file_name()));
        }
    }
    for name in ["curl", "unzip"] {
        fs::remove_file(programs.join(name)).unwrap();
    }

    let inputs = inputs_with(&json!({}));
    let job_image = json!({ IMAGE: { "variables": { "PATH": programs } } });
    let pipeline = gitlab.create_pipeline(checkout);
    pipeline.include_with(&inputs, &job_image).run(&[]).assert_passed();
    assert!(checkout.tag_digest("1.4.2").is_some());

    fs::remove_file(programs.join("nix-prefetch-url")).unwrap();
    pipeline.run(&[IMAGE]).assert_job_failed(IMAGE, 2, "add unzip to the job image");

    // The artifacts have expired.
    fs::remove_dir_all(pipeline.path("app/.gitlab-ci-local/artifacts")).unwrap();
    pipeline.run(&[IMAGE]).assert_job_failed(IMAGE, 3, "cannot download the images");
}

fn decide_after_wait(checkout: &Checkout, gitlab: &mut GitLab) {
    checkout.release_branch_as_version(1);
    let programs = install_withdrawal_during_wait(checkout, &checkout.path("repository"));
    let first_step = format!("export PATH='{}':$PATH", programs.display());
    let usual = json!({ PROMOTE: { "before_script": [first_step] } });
    // The project has overridden `needs`, so `quorate:promote` waits for the votes itself.
    let without_wait_job = json!({
        PROMOTE: { "needs": [ASSEMBLE], "before_script": [first_step] },
        "quorate:wait": { "rules": [{ "when": "never" }] },
    });
    let pipelines = [usual, without_wait_job].map(|jobs| {
        let pipeline = gitlab.create_pipeline(checkout);
        let result = pipeline.include_with(&inputs_with(&json!({})), &jobs).run(&[]);
        result.assert_job_failed(PROMOTE, 1, "withdrawn");
        assert_eq!(checkout.tag_digest("latest"), None);
        checkout.git(&["reset", "-q", "--hard", "HEAD~"]);
        pipeline
    });
    let [pipeline, _] = pipelines;

    // The default of the input `policy-digest` keeps the variable.
    let pinned = json!({ "variables": { "QUORATE_POLICY_DIGEST": format!("sha256:{}", "0".repeat(64)) } });
    let result = pipeline.include_with(&inputs_with(&json!({})), &json!({ PROMOTE: pinned })).run(&[PROMOTE]);
    result.assert_job_failed(PROMOTE, 2, "not the pinned");
}

fn refuse_bad_inputs(checkout: &Checkout, gitlab: &mut GitLab) {
    // Another branch has a policy that requires two builders.
    checkout.git(&["branch", "strict", "HEAD~"]);
    let planted = checkout.path("planted").display().to_string();
    let pipeline = gitlab.create_pipeline(checkout);
    let strict = inputs_with(&json!({ "policy-ref": "strict" }));
    pipeline.include(&strict).run(&[]).assert_job_failed(PROMOTE, 1, "1 (2 needed)");
    checkout.git(&["tag", "--message=policy", "policy", "strict"]);
    let tagged = inputs_with(&json!({ "policy-ref": "refs/tags/policy" }));
    pipeline.include(&tagged).run(&[]).assert_job_failed(PROMOTE, 1, "1 (2 needed)");
    for (job, input, value, message) in [
        (PROMOTE, "policy-digest", format!("sha256:{}", "0".repeat(64)), "not the pinned"),
        (PROMOTE, "policy-digest", String::new(), "--policy-digest"),
        (PROMOTE, "tags", format!("$(touch {planted})"), "is not a tag"),
        (PROMOTE, "tags", "--allow-rollback".to_owned(), "is not a tag"),
        ("quorate:wait", "wait", format!("`touch {planted}`"), "--wait"),
        (ASSEMBLE, "policy", "absent.toml".to_owned(), "does not have the policy absent.toml"),
        (IMAGE, "policy", format!("\"; touch {planted}; \""), "has no file"),
        (IMAGE, "builder", format!("'; touch {planted}; '"), "cannot be a slot"),
    ] {
        pipeline
            .include(&inputs_with(&json!({ input: value })))
            .run(&[job])
            .assert_job_failed(job, 2, message);
        assert!(!Path::new(&planted).exists(), "{input}");
    }
    // Without an environment scope, the build would get the key.
    gitlab.set("BUILDER_KEY", &checkout.secrets[0].1);
    let result = gitlab.create_pipeline(checkout).include(&inputs_with(&json!({}))).run(&[]);
    result.assert_job_failed(BUILD, 2, "set the environment scope of BUILDER_KEY to `quorate`");
    assert_eq!(checkout.tag_digest("latest"), None);
}

/// Without `package-name`, each image of the flake gets a repository of its own.
fn find_images(checkout: &Checkout, gitlab: &mut GitLab) {
    let Checkout { env, .. } = checkout;
    let repository = env.repository();
    commit_policy(
        checkout,
        &checkout.policy_for_branch(1).replace(&format!("{repository}\""), &format!("{repository}/*\"")),
    );
    let run = |packages: &str| {
        env.write(
            "repository/flake.nix",
            format!("{{ outputs = _: {{ packages = {{ {packages} }}; }}; }}\n"),
        );
        checkout.git(&["add", "-A"]);
        checkout.git(&["commit", "-q", "-m", packages]);
        gitlab.create_pipeline(checkout).include(&inputs_with(&json!({ "package-name": "" }))).run(&[])
    };
    let both = "app-image = 1; tool-image = throw \"built\"; tool = 2;";
    run(&format!("x86_64-linux = {{ {both} }}; aarch64-linux = {{ {both} }};")).assert_passed();
    for image in ["app", "tool"] {
        let resolve = ["resolve", &format!("{repository}/{image}:latest"), "--creds-env=LOGIN"];
        env.quorate_with(&resolve, &[("LOGIN", "ci:secret")]).exits(0);
    }
    run("x86_64-linux = { a-image = 1; broken-image = 1; c-image = 1; };").assert_job_failed(BUILD, 1, "");
    env.bed.registry.clear_requests();
    run("x86_64-linux.tool = 1;").assert_passed();
    assert!(env.bed.registry.writes().is_empty());
}

/// Without a registry, the jobs need the input `repository`. `first_releases` has the releases of such a project.
fn ask_for_repository(checkout: &Checkout, gitlab: &mut GitLab) {
    gitlab.variables.as_object_mut().unwrap().retain(|name, _| !name.starts_with("CI_REGISTRY"));
    let inputs = inputs_with(&json!({ "systems": [AMD64.1] }));
    gitlab.create_pipeline(checkout).include(&inputs).run(&[]).assert_job_failed(
        IMAGE,
        2,
        "set the input `repository`",
    );
}
