//! A project with a merge job, whose workflow act runs, and a maintainer who runs the commands of the manual.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

use quorate_bed::issuer::github_job;
use quorate_bed::{Fulcio, Issuer, RegistryOptions, client, keyless_root};
use quorate_support::flake_project::find_folder_of_nix;
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::{GITHUB_ISSUER, ProgramOutput, clean_command, without_root};
use serde_json::json;

use super::actions::{Checkout, WorkflowResult, pinned_actions};
use super::manual::{read_printed_block, replace_printed};
use crate::builds::nix::nix_variables;

pub(super) const STUBS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/actions/stubs");
/// The steps of the installer and of its unit, in the builder's folder.
pub(super) const GENERATE_KEY: &str = "quorate key generate ../basement.key";
pub(super) const BUILDER_SERVICE: &str = "sh run --key ../basement.key --every 10m\n";
const DOCKER_ACTIONS: [(&str, &str); 4] = [
    ("docker/login-action@v4", "nothing"),
    ("docker/setup-buildx-action@v4", "setup-buildx-action"),
    ("docker/metadata-action@v6", "metadata-action"),
    ("docker/build-push-action@v7", "build-push-action"),
];
const WORKFLOW: &str = "repository/.github/workflows/docker.yml";
const SECONDS_PER_HOUR: i64 = 3600;

/// A project whose `ghcr.io` is a real registry on this machine.
pub(super) struct MergeProject<'a> {
    pub(super) checkout: Checkout<'a>,
    /// The description of the repository on the forge.
    pub(super) description: &'static str,
    registry: RealRegistry,
    /// It gives the jobs their identity.
    issuer: Issuer,
    _fulcio: Fulcio,
    /// Commits are an hour apart, so that their order does not depend on the speed of the test.
    commit_time: i64,
}

impl<'a> MergeProject<'a> {
    /// The jobs get a `docker` that only has the plugin buildx.
    pub(super) fn new([act, registry, buildx]: [&'a Path; 3]) -> Self {
        let mut checkout = Checkout::new(act, RegistryOptions::default());
        let issuer = Issuer::start(GITHUB_ISSUER);
        let fulcio = Fulcio::start(&[&issuer]);
        let bed = &checkout.env.bed;
        checkout.env.write("root.json", keyless_root(&[&bed.log], &[], &[&bed.tsa], &[&fulcio]).to_string());
        checkout.environment = vec![
            ("ACTIONS_ID_TOKEN_REQUEST_URL", issuer.request_url()),
            ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", Issuer::REQUEST_TOKEN.to_owned()),
            ("QUORATE_FULCIO_URL", fulcio.url()),
            ("QUORATE_TRUSTED_ROOT", checkout.path("root.json").display().to_string()),
            ("QUORATE_REKOR_URL", checkout.env.bed.log.url()),
            ("QUORATE_TSA_URL", checkout.env.bed.tsa.url()),
            // If `init` does not find the image of the workflow, it must not ask the real ghcr.io.
            ("QUORATE_INIT_OFFLINE", "true".to_owned()),
        ];

        // The guide creates the policy and the key, and the project has none of the other files of `init`.
        checkout.git(&["rm", "--quiet", "-r", "quorate.toml", "trusted_root.json", "signing_config.json"]);
        checkout.git(&["rm", "--quiet", "-r", ".github/workflows", ".forgejo"]);
        fs::create_dir(checkout.path("repository/.github/workflows")).unwrap();
        for file in ["github.key", "github.key.pub", "basement.key", "basement.key.pub"] {
            fs::remove_file(checkout.path(file)).unwrap();
        }

        fs::create_dir(checkout.path("programs")).unwrap();
        checkout
            .env
            .write("programs/docker", format!("#!/bin/sh\nshift\nexec '{}' \"$@\"\n", buildx.display()));
        fs::set_permissions(checkout.path("programs/docker"), fs::Permissions::from_mode(0o755)).unwrap();
        checkout.left = Some(checkout.path("programs"));

        let registry = RealRegistry::start_distribution(registry, &RegistryAccess::Open);
        let commit_time = jiff::Timestamp::now().as_second() - 24 * SECONDS_PER_HOUR;
        let project =
            Self { checkout, description: "An app", registry, issuer, _fulcio: fulcio, commit_time };
        // The forge has each commit of the maintainer at once. Its default branch is `main`, wherever the maintainer is.
        let forge = r#"mkdir -p "$HOME"
            git init --quiet --bare --initial-branch=main ../app.git
            for name in objects refs packed-refs; do rm -rf "../app.git/$name"; ln -s "$PWD/.git/$name" ../app.git; done
            git config --global "url.$(realpath ../app.git).insteadOf" https://github.com/acme/app"#;
        project.run_script(forge).exits(0);
        project
    }

    /// Adds a Dockerfile, and gives all builders the real BuildKit.
    pub(super) fn add_dockerfile(&self, buildkit: &Path) {
        self.checkout.env.write("repository/Dockerfile", "FROM scratch\nCOPY version /version\n");
        for program in ["buildctl", "buildkitd"] {
            symlink(buildkit.join(program), self.checkout.path("programs").join(program)).unwrap();
        }
    }

    /// Adds a flake whose package `image` is the result of nix2container, and gives the jobs the real Nix.
    pub(super) fn add_flake(&mut self, nix: &Path, nix2container: &Path) {
        let checkout = &mut self.checkout;
        let flake = r#"{ outputs = _: { packages = builtins.mapAttrs (system: _: with import ./tools.nix system; {
            image = let json = imageJson [ (step "app" "mkdir $out; cp ${./version} $out/version") ]; in json // {
                copyTo = step "copy-to" ''
                    mkdir -p $out/bin
                    printf '#!/bin/sh\nexec copy-to ${json} "$@"' >$out/bin/copy-to
                    chmod +x $out/bin/copy-to
                '';
            };
        }) { x86_64-linux = null; aarch64-linux = null; }; }; }"#;
        checkout.env.write("repository/flake.nix", flake);

        // Like an unprivileged container, the runner of Gitea cannot start the sandbox. So the steps use paths that exist without it.
        let tools = include_str!("../../support/src/flake_project.nix")
            .replace("/machine/steps", "/dev/null")
            .replace("/tools", nix2container.parent().unwrap().to_str().unwrap());
        checkout.env.write("repository/tools.nix", tools);

        symlink(nix, checkout.path("programs/nix")).unwrap();
        let mut variables = nix_variables(&checkout.path("nix"));
        let [.., (_, config)] = &mut variables;
        *config = format!(
            "{config}substituters =\nextra-platforms = x86_64-linux aarch64-linux\nsandbox = false\n\
             sandbox-paths = /bin /usr /lib /lib64? {}\n",
            nix2container.display()
        );
        checkout.environment.extend(variables);
        checkout.environment.push(("QUORATE_REBUILD_CACHE", "none".to_owned()));
        checkout.environment.push(("QUORATE_MOUNT", find_folder_of_nix().display().to_string()));
        // Nix cannot create its database from two jobs at once.
        self.run_script("nix store ping").exits(0);
    }

    /// Pins the owner's ID in the new policy, as the page shows.
    pub(super) fn pin_owner(&self, page: &str) {
        let printed = read_printed_block(page, "identities = ");
        let (_, field) = printed.split_once(", require = ").unwrap();
        let end = "/v*\" },\n]\n";
        self.edit_policy(end, &format!("/v*\", require = {field}"));
    }

    /// Runs the page's workflow for late votes on the default branch.
    pub(super) fn run_ready_workflow(&self, page: &str, event: &str) -> WorkflowResult {
        self.checkout
            .env
            .write("ready.yml", self.adapt_workflow(&read_printed_block(page, "promote --ready")));
        self.run_event(event, "refs/heads/main", "ready.yml")
    }

    fn adapt_workflow(&self, workflow: &str) -> String {
        let mut workflow = self.fill_in_registry(workflow);
        workflow = workflow.replace("OWNER/quorate/", "./").replace("@COMMIT", "");
        for (name, version) in [
            ("actions/checkout@", "v7"),
            ("actions/upload-artifact@", "v7"),
            ("actions/download-artifact@", "v8"),
            ("cachix/install-nix-action@", "v32"),
        ] {
            let pin = pinned_actions().into_iter().find(|pin| pin.starts_with(name)).unwrap();
            workflow = workflow.replace(&format!("{name}{version}"), &pin);
        }

        // The runners of both platforms are this machine.
        let system = "--system ${{ matrix.arch == 'arm64' && 'aarch64' || 'x86_64' }}-linux";
        workflow.replace(" .#image", &format!(" {system} .#image"))
    }

    /// Commits all changes, with this workflow, and with `version` as the content of the image.
    pub(super) fn commit(&mut self, workflow: &str, version: &str) {
        self.checkout.env.write(WORKFLOW, self.adapt_workflow(workflow));
        self.checkout.env.write("repository/version", version);

        self.commit_time += SECONDS_PER_HOUR;
        let mut commit =
            self.shell("git add --all; git -c user.name=a -c user.email=a@r.example commit -qm Change");
        ProgramOutput::from_command(commit.env("GIT_COMMITTER_DATE", format!("{} +0100", self.commit_time)))
            .exits(0);
    }

    /// Commits a change, and runs the workflow for its git tag.
    pub(super) fn release(&mut self, workflow: &str, git_tag: &str) -> WorkflowResult {
        self.commit(workflow, git_tag);
        self.checkout.git(&["tag", git_tag]);
        self.run_workflow()
    }

    /// Runs the workflow for the git tag of the last commit, or else for the branch.
    pub(super) fn run_workflow(&self) -> WorkflowResult {
        self.run_workflow_for("")
    }

    /// Runs the workflow for a ref of the last commit. If `git_ref` is empty, act looks for one, but misses signed git tags.
    pub(super) fn run_workflow_for(&self, git_ref: &str) -> WorkflowResult {
        let refs = ["for-each-ref", "--points-at=HEAD", "--format=%(refname)", "refs/heads", "refs/tags"];
        let found = self.checkout.git(&refs);
        let own_ref = if git_ref.is_empty() { found.lines().last().unwrap() } else { git_ref };
        let commit = self.checkout.git(&["rev-parse", "HEAD"]);
        self.issuer.set_job_claims(github_job("acme/app", "docker.yml", own_ref, &commit));
        self.run_event("push", git_ref, WORKFLOW)
    }

    fn run_event(&self, name: &str, git_ref: &str, workflow: &str) -> WorkflowResult {
        let checkout = &self.checkout;
        // Each run has its own artifacts.
        fs::remove_dir_all(checkout.path("artifacts")).unwrap();
        fs::create_dir(checkout.path("artifacts")).unwrap();

        let stubs =
            DOCKER_ACTIONS.map(|(action, stub)| format!("--local-repository={action}={STUBS}/{stub}"));
        let repository =
            json!({ "description": self.description, "default_branch": checkout.default_branch });
        checkout.env.write("event.json", json!({ "ref": git_ref, "repository": repository }).to_string());
        let payload = format!("--eventpath={}", checkout.path("event.json").display());
        let event: Vec<&str> = [name, &payload].into_iter().chain(stubs.iter().map(String::as_str)).collect();
        checkout.run_for(&event, checkout.path(workflow).to_str().unwrap())
    }

    /// Runs the deploy command of a page in a clone.
    pub(super) fn verify_in_clone(&self, page: &str, tag: &str) -> ProgramOutput {
        let verify = replace_printed(&read_printed_block(page, "quorate verify"), "latest", tag);
        self.run_script(&format!(
            "rm -rf ../deploy
            git clone --quiet --no-local ../app.git ../deploy
            cd ../deploy
            {verify}"
        ))
    }

    /// Runs commands in the checkout of the maintainer.
    pub(super) fn run_script(&self, script: &str) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.shell(script))
    }

    pub(super) fn shell(&self, script: &str) -> Command {
        let mut shell = clean_command("/bin/sh");
        shell.args(["-ec", &self.fill_in_registry(script)]);
        shell.current_dir(self.checkout.path("repository"));
        shell.env("HOME", self.checkout.path("home")).env("PATH", self.checkout.search_path());
        shell.envs(
            self.checkout.environment.iter().filter(|(name, _)| !name.starts_with("ACTIONS_")).cloned(),
        );
        shell
    }

    /// Runs commands in the account of the second builder.
    pub(super) fn builder_shell(&self, script: &str) -> Command {
        let has_flake = self.checkout.path("repository/flake.nix").exists();
        if has_flake { without_root(self.shell(script)) } else { self.shell(script) }
    }

    pub(super) fn run_as_builder(&self, script: &str) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.builder_shell(script))
    }

    /// Saves the script `run` that the installer of a page writes, in a folder next to the checkout. `tests/peers/systemd`
    /// runs its other steps, which need root.
    pub(super) fn write_builder_script(&self, folder: &str, printed: &str) {
        // The service could not see the gate's Nix, but this builder can.
        let print = format!("unset QUORATE_MOUNT\n{}", printed.replace("sudo sh install.sh\n", ""));
        let steps = "mkdir files; write_files; folder=absent; prepare_run; cp files/* .";
        self.run_script(&format!(
            "cd ../{folder}\n{print}sed -i '$c {steps}' install.sh; sh install.sh; rm -r files"
        ))
        .exits(0);
    }

    /// Gives the maintainer an SSH key, and lists it in `allowed_signers` in a folder next to the checkout.
    pub(super) fn create_signing_key(&self, folder: &str) {
        let script = format!(
            "git config user.name a
            git config user.email a@r.example
            mkdir ~/.ssh
            ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
            cp ~/.ssh/id_ed25519.pub ../{folder}/allowed_signers"
        );
        self.run_script(&script).exits(0);
    }

    pub(super) fn tag_digest(&self, tag: &str) -> String {
        let manifest = client::get_manifest(self.registry.host(), "acme/app", tag).unwrap();
        assert_eq!(manifest.status, 200, "{tag}");
        quorate_bed::image::digest(&manifest.body)
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.checkout.path(file)).unwrap()
    }

    #[track_caller]
    pub(super) fn edit_policy(&self, old: &str, new: &str) {
        let file = "repository/quorate.toml";
        self.checkout.env.write(file, replace_printed(&self.read(file), old, new));
    }

    pub(super) fn fill_in_registry(&self, text: &str) -> String {
        text.replace("ghcr.io", self.registry.host())
    }
}
