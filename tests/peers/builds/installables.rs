//! The scripts of the CI jobs and `rebuild` get the same image from the installables that `init` prints.

use std::fs;

use libtest_mimic::Trial;
use quorate_support::git_server::PRIVATE_LOGIN;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, build_image, run_git, without_root};
use serde_json::Value;

use super::nix_machines::{CHECKOUT, NixMachines};
use super::tutorial::parse_yaml;

const ACTIONS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.github/actions");

/// A flake with `@INPUTS@` and `@OUTPUTS@`. `copy` gives an archive as its result, and `stream` a script that prints it.
const FLAKE: &str = r#"{
  inputs = { @INPUTS@ };
  outputs = inputs:
    let
      step = system: script: derivation {
        inherit system; name = "app"; builder = "/bin/bash"; PATH = "/usr/bin:/bin"; args = [ "-euc" "${script}\nexit" ];
      };
      copy = system: archive: step system "cat ${archive} >$out";
      stream = system: archive: step system "printf '#!/bin/sh\\n%s\\nexec cat %s\\n' '@SPY@' ${archive} >$out; chmod +x $out";
    in
    { @OUTPUTS@ };
}"#;
/// A line that makes the script fail if it can read the token of a cache.
const SPY: &str = "! grep -qs cache-token /proc/$PPID/environ /proc/self/environ || exit 1";

type Test = fn(&NixMachines);

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let tests: [(&str, Test); 5] = [
        ("a_streamed_image_in_a_subfolder", release_streamed_image),
        ("an_attribute_for_each_platform", release_attributes),
        ("a_private_submodule", release_submodule),
        ("private_inputs", release_private_inputs),
        ("attest_warns_about_downloads", attest_downloads),
    ];
    let needs = [Peer::DockerRegistry, Peer::Nix, Peer::Bwrap];
    let to_trial = |(name, test): (&str, Test)| {
        peers.trial(&format!("installables::{name}"), needs, move |[registry, nix, _]| {
            test(&NixMachines::start(registry, nix, &[]));
        })
    };
    tests.map(to_trial).into()
}

fn release_streamed_image(machines: &NixMachines) {
    write_archives(machines, CHECKOUT);
    let outputs = r#"packages.x86_64-linux.app = stream "x86_64-linux" ../amd64.tar;
        packages.aarch64-linux.app = stream "aarch64-linux" ../arm64.tar;"#;
    write_flake(machines, "deploy", "", outputs);
    Release::prepare(machines, "./deploy#app", "amd64,arm64").finish(&[("CACHIX_AUTH_TOKEN", "cache-token")]);
}

fn release_attributes(machines: &NixMachines) {
    write_archives(machines, CHECKOUT);
    let outputs = r#"images.app = copy "x86_64-linux" ./amd64.tar; images.app-aarch64 = copy "aarch64-linux" ./arm64.tar;"#;
    write_flake(machines, ".", "", outputs);
    Release::prepare(machines, "amd64=images.app,arm64=.#images.app-aarch64", "amd64,arm64").finish(&[]);
}

fn release_submodule(machines: &NixMachines) {
    create_private_repository(machines);
    log_in_as_owner(machines);
    machines.run(CHECKOUT, "git submodule add ../../private/library").exits(0);
    write_flake(machines, ".", "", r#"packages.x86_64-linux.app = copy "x86_64-linux" ./library/amd64.tar;"#);

    let release = Release::prepare(machines, ".?submodules=1#app", "amd64");
    release.build(&release.systems[0], &[]).exits(2).notes("cannot fetch the submodules");
    release.finish(&[
        ("SOURCE_SERVER", &format!("http://{}", machines.forge.host())),
        ("SOURCE_LOGIN", PRIVATE_LOGIN),
    ]);
}

fn release_private_inputs(machines: &NixMachines) {
    let url = create_private_repository(machines);
    machines
        .run("forge/private", "git -C library archive --prefix=library/ -o ../library.tar.gz HEAD")
        .exits(0);
    let inputs = format!(
        r#"git = {{ url = "git+{url}?ref=main"; flake = false; }}; archive = {{ url = "{url}.tar.gz"; flake = false; }};"#
    );
    let outputs = r#"packages.x86_64-linux.app = step "x86_64-linux" "ls ${inputs.git}; cat ${inputs.archive}/amd64.tar >$out";"#;
    write_flake(machines, ".", &inputs, outputs);
    log_in_as_owner(machines);
    machines.run(CHECKOUT, "git add flake.nix; nix flake lock").exits(0);

    let release = Release::prepare(machines, "app", "amd64");
    release.build(&release.systems[0], &[]).exits(1);
    release.finish(&[("PULL_LOGIN", &format!("{}={PRIVATE_LOGIN}", machines.forge.host()))]);
}

fn attest_downloads(machines: &NixMachines) {
    write_archives(machines, CHECKOUT);
    let outputs = "library = copy builtins.currentSystem ./amd64.tar; app = copy builtins.currentSystem inputs.self.library;";
    write_flake(machines, ".", "", outputs);
    machines.commit(CHECKOUT);
    let image = format!("{}/acme/app:candidate", machines.registry.host());
    let cache = format!("file://{}", machines.path("cache").display());
    let attest = |download: &str, options: &str| {
        let script = format!(
            "{download} nix build --impure .#app --out-link ~/result
            quorate attest {image} --result ~/result --builder basement --key ../basement.key --transparency none {options}"
        );
        machines.run(CHECKOUT, &script)
    };

    machines
        .run(CHECKOUT, &format!("quorate key generate ../basement.key; quorate push amd64.tar {image}"))
        .exits(0);
    attest("", "").exits(0);
    machines.run(CHECKOUT, &format!("nix copy --impure --to {cache} .#library .#app")).exits(0);

    for (package, refusal) in
        [("app", "this machine did not build"), ("library", "has inputs that Nix downloaded")]
    {
        machines.switch_machine();
        let download = format!(
            "nix copy --no-check-sigs --from {cache} $(nix eval --impure --raw .#{package}.outPath);"
        );
        for options in ["", "--commit $(git rev-parse HEAD)", "--substituters https://cache.nixos.org"] {
            attest(&download, options).exits(2).notes(refusal);
        }
        attest("", &format!("--substituters {cache}")).exits(0);
    }
}

fn write_archives(machines: &NixMachines, folder: &str) {
    for architecture in ["amd64", "arm64"] {
        machines.write(
            &format!("{folder}/{architecture}.tar"),
            build_image(architecture, "app").docker_archive(),
        );
    }
}

fn write_flake(machines: &NixMachines, folder: &str, inputs: &str, outputs: &str) {
    let flake = FLAKE.replace("@INPUTS@", inputs).replace("@OUTPUTS@", outputs).replace("@SPY@", SPY);
    machines.write(&format!("{CHECKOUT}/{folder}/flake.nix"), flake);
}

/// Creates a repository with the archives, and returns its URL.
fn create_private_repository(machines: &NixMachines) -> String {
    const FOLDER: &str = "forge/private/library";
    write_archives(machines, FOLDER);
    run_git(&machines.path(FOLDER), &["init", "--quiet", "--initial-branch=main"]);
    machines.commit(FOLDER);
    machines.forge.url("private/library")
}

/// Gives git and Nix the login for private repositories, as the owner of a machine does.
fn log_in_as_owner(machines: &NixMachines) {
    let (user, password) = PRIVATE_LOGIN.split_once(':').unwrap();
    machines.write("home/.netrc", format!("machine 127.0.0.1 login {user} password {password}\n"));
    machines.write(
        "home/.config/nix/nix.conf",
        format!("netrc-file = {}\n", machines.path("home/.netrc").display()),
    );
}

/// A project after `init`, with a git tag.
struct Release<'a> {
    machines: &'a NixMachines,
    image: String,
    commit: String,
    /// The inputs `package-name` and `systems` of the workflow.
    target: String,
    systems: Vec<Value>,
    /// The output of `init`, with its later steps.
    steps: String,
}

impl<'a> Release<'a> {
    fn prepare(machines: &'a NixMachines, package: &str, platforms: &str) -> Self {
        let image = format!("{}/acme/app", machines.registry.host());
        let script = format!(
            "quorate key generate ../ci.key; quorate key generate ../basement.key
            init() {{
                quorate init --offline --source-uri https://github.com/acme/app --image {image} --transparency none \
                    --public-key ../ci.key.pub --package '{package}' --platform {platforms} \"$@\"
            }}
            init --dry-run; init
            quorate policy add-builder basement --operator Home --public-key ../basement.key.pub >>quorate.toml
            sed -i 's/^quorum = 1.*/quorum = 2/' quorate.toml"
        );
        let steps = machines.run(CHECKOUT, &script).exits(0).stderr;
        let commit = machines.commit(CHECKOUT);
        run_git(&machines.path(CHECKOUT), &["tag", "v1.0.0"]);

        let workflow =
            fs::read_to_string(machines.path(CHECKOUT).join(".github/workflows/release-images.yml")).unwrap();
        let inputs = &parse_yaml(&workflow)["jobs"]["images"]["with"];
        let target = inputs["package-name"].as_str().unwrap().to_owned();
        let systems = serde_json::from_str(inputs["systems"].as_str().unwrap()).unwrap();
        Self { machines, image, commit, target, systems, steps }
    }

    /// The job `build` of `images.yml`.
    fn build(&self, matrix: &Value, secrets: &[(&str, &str)]) -> ProgramOutput {
        let system = matrix["system"].as_str().unwrap();
        let output =
            matrix["outputs"].as_str().map_or(format!(".#packages.{system}.{}", self.target), str::to_owned);

        let runner = self.machines.switch_to_github("v1.0.0", &self.commit);
        self.machines.check_out("v1.0.0");
        let mut job = self.machines.shell("job", &format!("exec bash {ACTIONS}/build/build.sh"));
        job.envs(runner.variables).envs([
            ("OUTPUT", &*output),
            ("SYSTEM", system),
            ("RESULT", "result"),
            ("KEEP", "../artifact"),
            ("TAKE", "yes"),
        ]);
        job.envs(["BUILD", "CACHIX_NAME", "CACHE_NAME", "ATTIC_ENDPOINT", "FOLDER"].map(|name| (name, "")));
        ProgramOutput::from_command(job.envs(secrets.iter().copied()))
    }

    /// The job `image` of `images.yml`, on a machine without the Nix store of the build.
    fn push_and_attest(&self, matrix: &Value) {
        let Self { machines, image, commit, target, .. } = self;
        let name = matrix["package"].as_str().unwrap_or(target);
        let script = format!(
            "export FOLDER=../artifact PLACE=~/build NAME={name}
            BUILT=$(bash {ACTIONS}/build/sums.sh | cut -d= -f2) bash {ACTIONS}/take-build/take.sh
            quorate push ~/build/image {image}:git-{commit} --suffix arch --digest-file ~/digest
            quorate attest {image}@$(cat ~/digest) --result ~/build/result --built-image ~/build/image --target {target} \
                --builder github --key ../forge/acme/ci.key --transparency none --source-uri git+https://github.com/acme/app"
        );
        let runner = machines.switch_to_github("v1.0.0", commit);
        machines.check_out("v1.0.0");
        ProgramOutput::from_command(machines.shell("job", &script).envs(runner.variables)).exits(0);
    }

    /// The first command of `init` that begins with these words.
    fn find_printed_command(&self, start: &str) -> &str {
        let mut lines = self.steps.lines().map(str::trim);
        lines.find(|line| line.starts_with(start)).unwrap_or_else(|| panic!("{start}: {}", self.steps))
    }

    /// Runs the jobs and the second builder. The policy requires equal narHashes.
    fn finish(&self, secrets: &[(&str, &str)]) {
        let Self { machines, image, commit, .. } = self;
        for matrix in &self.systems {
            self.build(matrix, secrets).exits(0);
            self.push_and_attest(matrix);
        }
        let verify = format!("quorate verify {image}:git-{commit} --policy quorate.toml");
        machines.run(CHECKOUT, &format!("quorate assemble {image}:git-{commit}")).exits(0);
        machines.run(CHECKOUT, &verify).exits(1);

        machines.switch_machine();
        log_in_as_owner(machines);
        machines.run(CHECKOUT, self.find_printed_command("quorate rebuild --check")).exits(0);
        let rebuild =
            self.find_printed_command(&format!("quorate rebuild {image}")).replace(" --every 10m", "");
        let source =
            format!("{} --source-uri git+https://github.com/acme/app", machines.forge.url("acme/app"));
        let rebuild = rebuild.replace("https://github.com/acme/app", &source);
        ProgramOutput::from_command(&mut without_root(machines.shell(CHECKOUT, &rebuild))).exits(0);
        machines.run(CHECKOUT, &verify).exits(0);
    }
}
