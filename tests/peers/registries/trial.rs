//! The manual's trial on one machine: from two pushed tags of nix2container to `verify`, as a new user runs it.

use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_bed::image::minimal_elf;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::peers::services::SigstoreServices;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{quorate_program, run_git};
use serde_json::json;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let with_rekor =
        [Peer::DockerRegistry, Peer::Nix2container, Peer::RekorServer, Peer::TimestampServer, Peer::Cosign];
    vec![
        peers.trial(
            "trial::needs_only_the_program_and_a_registry",
            [Peer::DockerRegistry, Peer::Nix2container],
            |[registry, nix2container]| {
                run_trial(registry, nix2container, &read_commands(), &[]);
            },
        ),
        peers.trial(
            "trial::also_works_with_rekor",
            with_rekor,
            |[registry, nix2container, rekor, tsa, cosign]| {
                let services = SigstoreServices::start(rekor, tsa, cosign);
                let commands = read_commands().replace(" --transparency none", "");
                run_trial(registry, nix2container, &commands, &services.environment());
            },
        ),
    ]
}

fn read_commands() -> String {
    let (_, chapter) = include_str!("../../../docs/first-release.md")
        .split_once("\n## Repeat it with your own images\n")
        .unwrap();
    let commands = chapter.split("```").nth(1).unwrap().strip_prefix("sh\n").unwrap().replace("\\\n", "");
    assert!(commands.lines().count() <= 8 && !commands.contains('$'), "{commands}");
    commands
}

fn run_trial(registry: &Path, nix2container: &Path, commands: &str, variables: &[(&str, OsString)]) {
    let registry = RealRegistry::start_distribution(registry, &RegistryAccess::Open);
    let folder = tempfile::tempdir().unwrap();
    let [home, programs, checkout] = ["home", "bin", "app"].map(|name| folder.path().join(name));
    for path in [&home, &programs, &checkout] {
        fs::create_dir(path).unwrap();
    }
    std::os::unix::fs::symlink(quorate_program(), programs.join("quorate")).unwrap();

    let run_script = |script: &str| {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-ec", &script.replace("localhost:5000", registry.host())]).current_dir(&checkout);
        shell.env_clear().env("HOME", &home).env("PATH", format!("{}:/usr/bin:/bin", programs.display()));
        String::from_utf8(run_successfully(shell.envs(variables.iter().cloned()))).unwrap()
    };

    for command in ["init -q", "commit -q --allow-empty -m first", "tag v1.4.2", "checkout -q v1.4.2"] {
        run_git(&checkout, &command.split(' ').collect::<Vec<_>>());
    }
    for architecture in ["amd64", "arm64"] {
        build_with_nix2container(nix2container, &checkout, architecture);
        run_script(&format!(
            "HOME=$PWD/job quorate push result-{architecture} localhost:5000/app:1.4.2-{architecture}"
        ));
    }

    let output = run_script(commands);
    assert!(output.contains("✓ approved") && output.contains("version 1.4.2"), "{output}");
    run_script("quorate verify localhost:5000/app:latest --policy quorate.toml");
}

fn build_with_nix2container(program: &Path, folder: &Path, architecture: &str) {
    let package = folder.join(format!("store/app-{architecture}"));
    fs::create_dir_all(&package).unwrap();
    fs::write(package.join("app"), minimal_elf(architecture)).unwrap();
    fs::write(folder.join("closure.json"), json!([{"path": package, "references": []}]).to_string()).unwrap();
    fs::write(folder.join("config.json"), "{}").unwrap();

    for arguments in [
        "layers-from-reproducible-storepaths layers.json closure.json",
        &format!("image result-{architecture} config.json layers.json --arch {architecture}"),
    ] {
        run_successfully(Command::new(program).args(arguments.split(' ')).current_dir(folder));
    }
}
