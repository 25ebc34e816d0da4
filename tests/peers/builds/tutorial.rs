//! Runs the code blocks of the tutorial in "Set up a project", with Nix, nix2container, a registry and Rekor.
//!
//! [`CREATE_POLICY`] and [`WORKFLOW`] stand in for the files of `init`. The steps run on [`HostedRunner::github`].

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use granit_parser::{Event, Parser};
use libtest_mimic::Trial;
use quorate_bed::image::minimal_elf;
use quorate_support::flake_project::FlakeProject;
use quorate_support::peers::services::SigstoreServices;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, run_git, without_root};
use serde_json::Value;

use super::nix_machines::{CHECKOUT, NixMachines};
use crate::jobs::hosted_runner::{HostedRunner, JOB_TOKEN};
use crate::jobs::manual::{assert_output_is_shown, list_blocks_of_chapter};

const GIT_TAG: &str = "v1.4.2";

/// Creates a policy with two builders. Both have keys, because the runner has no identity.
const CREATE_POLICY: &str = r"quorate key generate ../ci.key
quorate key public ../ci.key > ../github.pub
quorate key generate ../basement.key
quorate policy new ghcr.io/acme/app --platform amd64,arm64 --quorum 2 \
  --public-key ../github.pub,../basement.key.pub > quorate.toml
sed -i '/^quorum/i targets = [\x22app-image\x22]' quorate.toml
";

/// The commands of the jobs that `init` writes, without their actions.
const WORKFLOW: &str = include_str!("tutorial.yml");

/// The flake around the package of the tutorial. `real.nix` calls the program of nix2container, without nixpkgs.
const FLAKE: &str = r#"{
  outputs = _: {
    packages = builtins.mapAttrs (system: program:
      let
        real = import ./real.nix { inherit system; tools = "@TOOLS@:/usr/bin:/bin"; };
        nix2container.packages.${system} = { inherit (real) nix2container; };
        app = real.pkgs.runCommand "app" { } "install -D ${program} $out/bin/app";
      in
      { @PACKAGE@ }
    ) { x86_64-linux = ./app-amd64; aarch64-linux = ./app-arm64; };
  };
}"#;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [
        Peer::DockerRegistry,
        Peer::Nix,
        Peer::Nix2container,
        Peer::Bwrap,
        Peer::RekorServer,
        Peer::TimestampServer,
        Peer::Cosign,
    ];
    vec![peers.trial("tutorial::runs_as_printed", needs, follow_tutorial)]
}

fn follow_tutorial([registry, nix, nix2container, _, rekor, tsa, cosign]: [&Path; 7]) {
    let services = SigstoreServices::start(rekor, tsa, cosign);
    let tools = nix2container.parent().unwrap();
    let mut machines = NixMachines::start(registry, nix, &[tools]);
    machines.variables.extend(services.environment());
    let (blocks, outputs) = read_code_and_outputs(&machines);
    let [package, check, _init, second_builder, verify] = &blocks[..] else {
        panic!("the tutorial has other code blocks: {blocks:#?}");
    };
    let mut printed = Vec::new();

    let flake = FLAKE.replace("@TOOLS@", tools.to_str().unwrap()).replace("@PACKAGE@", package);
    machines.write(&format!("{CHECKOUT}/flake.nix"), flake);
    machines.write(&format!("{CHECKOUT}/real.nix"), include_str!("../nix/real.nix"));
    for architecture in ["amd64", "arm64"] {
        machines.write(&format!("{CHECKOUT}/app-{architecture}"), minimal_elf(architecture));
    }
    machines.commit(CHECKOUT);
    printed.push(machines.run(CHECKOUT, check).exits(0));
    machines.run(CHECKOUT, &CREATE_POLICY.replace("ghcr.io", machines.registry.host())).exits(0);
    let commit = machines.commit(CHECKOUT);
    run_git(&machines.path(CHECKOUT), &["tag", GIT_TAG]);

    let run = WorkflowRun {
        machines: &machines,
        workflow: parse_yaml(&WORKFLOW.replace("ghcr.io", machines.registry.host())),
        commit,
    };
    for matrix in run.workflow["jobs"]["build"]["strategy"]["matrix"]["include"].as_array().unwrap() {
        let output = ProgramOutput::from_command(&mut run.run_until_last_step("build", matrix)).exits(0);
        assert!(FlakeProject::list_warnings(&output).is_empty(), "{}", output.stderr);
        printed.extend((matrix["arch"] == "amd64").then_some(output));
    }
    let mut promote = run.run_until_last_step("release", &Value::Null);
    let promote = promote.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut promote = StopOnDrop(Some(promote));

    let candidate = verify.replace(":latest", &format!(":git-{}", run.commit));
    machines.run(CHECKOUT, &candidate).exits(1);
    printed.push(
        ProgramOutput::from_command(&mut without_root(machines.shell(CHECKOUT, second_builder))).exits(0),
    );
    printed.push(ProgramOutput::wait_for(promote.0.take().unwrap()).exits(0));

    printed.push(machines.run(CHECKOUT, verify).exits(0));
    let by_version = machines.run(CHECKOUT, &verify.replace(":latest", ":1.4.2")).exits(0).stdout;
    assert!(
        by_version.contains("version 1.4.2") && by_version.matches("2 (2 needed)").count() == 2,
        "{by_version}"
    );

    let printed: Vec<String> = printed.into_iter().map(|run| run.stderr + &run.stdout).collect();
    assert_eq!(outputs.len(), printed.len(), "the tutorial shows other outputs than\n{}", printed.join("\n"));
    for (shown, printed) in outputs.iter().zip(&printed) {
        assert_output_is_shown(shown, printed);
    }
}

/// Ends the waiting job if the test fails.
struct StopOnDrop(Option<std::process::Child>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        if let Some(mut child) = self.0.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

fn read_code_and_outputs(machines: &NixMachines) -> (Vec<String>, Vec<String>) {
    let url = machines.forge.url("acme/app");
    let adapt = |block: String| {
        block.replace("ghcr.io", machines.registry.host()).replace("https://github.com/acme/app", &url)
    };
    let (mut code, mut outputs) = (Vec::new(), Vec::new());
    for (language, block) in list_blocks_of_chapter("guides/init.md", "From a git tag to a release") {
        if language == "text" { &mut outputs } else { &mut code }.push(adapt(block));
    }
    (code, outputs)
}

/// The run of a workflow for a pushed git tag.
struct WorkflowRun<'a> {
    machines: &'a NixMachines,
    workflow: Value,
    commit: String,
}

impl WorkflowRun<'_> {
    /// Starts a job on a new machine, and returns the command of its last step.
    fn run_until_last_step(&self, job: &str, matrix: &Value) -> Command {
        let job = &self.workflow["jobs"][job];
        let (last, steps) = job["steps"].as_array().unwrap().split_last().unwrap();

        let runner = self.machines.switch_to_github(GIT_TAG, &self.commit);
        for step in steps {
            match step["uses"].as_str().and_then(|action| action.split('@').next()) {
                Some("actions/checkout") => {
                    self.machines.check_out(step["with"]["ref"].as_str().unwrap_or(GIT_TAG));
                }
                // The machine has both programs.
                Some("cachix/install-nix-action" | "OWNER/quorate/.github/actions/setup") => {}
                Some(other) => panic!("the action {other} is not known"),
                None => drop(
                    ProgramOutput::from_command(&mut self.prepare_step(&runner, job, step, matrix)).exits(0),
                ),
            }
        }
        self.prepare_step(&runner, job, last, matrix)
    }

    fn prepare_step(&self, runner: &HostedRunner, job: &Value, step: &Value, matrix: &Value) -> Command {
        let Self { machines, workflow, commit } = self;
        let mut context = BTreeMap::from([
            ("github.token".to_owned(), JOB_TOKEN.to_owned()),
            ("github.sha".to_owned(), commit.clone()),
            (
                "secrets.BUILDER_KEY".to_owned(),
                fs::read_to_string(machines.path("forge/acme/ci.key")).unwrap(),
            ),
        ]);
        context
            .extend(list_entries(matrix).map(|(name, value)| (format!("matrix.{name}"), value.to_owned())));
        let evaluate = |text: &str| match text.strip_prefix("${{ ").and_then(|rest| rest.strip_suffix(" }}"))
        {
            Some(expression) => context[expression].clone(),
            None => text.to_owned(),
        };

        let is_arm = evaluate(job["runs-on"].as_str().unwrap()).ends_with("-arm");
        machines.write(
            "nix/conf/nix.conf",
            format!("system = {}-linux\n", if is_arm { "aarch64" } else { "x86_64" }),
        );

        let mut shell = machines.shell("job", step["run"].as_str().unwrap());
        shell.envs(runner.variables.iter().cloned());
        for level in [workflow, job, step] {
            shell.envs(list_entries(&level["env"]).map(|(name, value)| (name, evaluate(value))));
        }
        shell
    }
}

fn list_entries(map: &Value) -> impl Iterator<Item = (&String, &str)> {
    map.as_object().into_iter().flatten().map(|(name, value)| (name, value.as_str().unwrap()))
}

/// Reads YAML without aliases. All scalars become strings.
pub(super) fn parse_yaml(text: &str) -> Value {
    let mut open = vec![Vec::new()];
    for event in Parser::new_from_str(text) {
        let node = match event.unwrap().0 {
            Event::Scalar { value, .. } => Value::from(&*value),
            Event::SequenceStart { .. } | Event::MappingStart { .. } => {
                open.push(Vec::new());
                continue;
            }
            Event::SequenceEnd { .. } => Value::Array(open.pop().unwrap()),
            Event::MappingEnd { .. } => {
                let children = open.pop().unwrap();
                children.chunks(2).map(|entry| (entry[0].as_str().unwrap(), entry[1].clone())).collect()
            }
            _ => continue,
        };
        open.last_mut().unwrap().push(node);
    }
    open.concat().remove(0)
}
