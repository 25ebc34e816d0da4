//! A key that `quorate` never reads: the manual's signing programs, with OpenSSL and with Vault.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::process::{ServerProcess, free_address, path_with_programs};
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{AMD64, ARM64, COMMIT, NAR_HASH, ProgramOutput, Release, TestEnv, clean_command};
use serde_json::Value;

use crate::jobs::manual::read_printed_block;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("the_program_of_the_manual_votes_through_openssl", [Peer::Openssl], |_| {
            vote_through_openssl();
        }),
        peers.trial("the_commands_of_the_manual_vote_through_vault", [Peer::Vault], vote_through_vault),
    ]
}

fn install_program(env: &TestEnv, text: &str) {
    env.write("sign", text);
    fs::set_permissions(env.path("sign"), fs::Permissions::from_mode(0o755)).unwrap();
}

/// A candidate that only lacks the votes of the builder `github`.
fn create_candidate(env: &TestEnv) -> Release {
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["garnix"]);
    env.quorate(&["verify", &release.reference]).exits(1);
    release
}

/// Votes for each platform with the program.
fn vote(env: &TestEnv, release: &Release, variables: &[(&str, &str)]) -> [ProgramOutput; 2] {
    [(AMD64.1, &release.images[0]), (ARM64.1, &release.images[1])].map(|(system, image)| {
        let mut arguments =
            vec!["attest", &release.reference, "--builder", "github", "--key", "program:./sign"];
        arguments.extend(["--system", system, "--config-digest", &image.config_digest]);
        arguments.extend(["--nar-hash", NAR_HASH, "--commit", COMMIT, "--sequence", "1763700000"]);
        env.quorate_with(&arguments, variables)
    })
}

fn vote_through_openssl() {
    let env = TestEnv::start();
    install_program(&env, &read_printed_block("attest.md", "#!/bin/sh\n"));

    let release = create_candidate(&env);
    for output in vote(&env, &release, &[("KEY_FILE", "github.key")]) {
        output.exits(0);
    }
    env.quorate(&["verify", &release.reference]).exits(0);
}

fn vote_through_vault([vault]: [&Path; 1]) {
    let env = TestEnv::start();
    let address = free_address();
    let url = format!("http://{address}");
    let command = |arguments: &str| {
        let mut command = clean_command(vault);
        command.args(arguments.split(' ')).env("HOME", env.folder());
        // Otherwise, a library of Vault starts a D-Bus daemon.
        command.envs([
            ("VAULT_ADDR", &*url),
            ("VAULT_TOKEN", "owner"),
            ("DBUS_SESSION_BUS_ADDRESS", "/dev/null"),
        ]);
        command
    };

    // For a cluster, Vault would also take the next port, which belongs to the server of another test.
    env.write("vault.hcl", "disable_clustering = true\n");
    let mut server = command(&format!(
        "server -dev -dev-no-store-token -dev-root-token-id=owner -dev-listen-address={address}"
    ));
    server.arg("-config").arg(env.path("vault.hcl"));
    let _server = ServerProcess::start(&mut server, &env.path("vault.log"), |log| {
        log.contains("Root Token:").then_some(())
    });
    run_successfully(&mut command("secrets enable transit"));
    run_successfully(&mut command("write transit/keys/builder type=ecdsa-p256"));
    let key: Value =
        serde_json::from_slice(&run_successfully(&mut command("read -format=json transit/keys/builder")))
            .unwrap();
    for file in ["builder.pub", "github.key.pub"] {
        env.write(file, key["data"]["keys"]["1"]["public_key"].as_str().unwrap());
    }

    let row =
        include_str!("../../../docs/signing.md").lines().find(|line| line.starts_with("| Vault")).unwrap();
    let commands: Vec<&str> = row.split('|').filter_map(|cell| cell.split('`').nth(1)).collect();
    install_program(
        &env,
        &format!("#!/bin/sh\ncase $1 in\npublic) {} ;;\nsign) {} ;;\nesac\n", commands[0], commands[1]),
    );

    let release = create_candidate(&env);
    let path = path_with_programs(&env.path("bin"), &[vault]).into_string().unwrap();
    let vote_with = |token| {
        let variables = [
            ("PATH", &*path),
            ("VAULT_ADDR", &url),
            ("VAULT_TOKEN", token),
            ("DBUS_SESSION_BUS_ADDRESS", "/dev/null"),
        ];
        vote(&env, &release, &variables)
    };
    for output in vote_with("expired") {
        assert!(output.code != 0 && output.stderr.contains("permission denied"), "{}", output.stderr);
    }
    for output in vote_with("owner") {
        output.exits(0);
    }
    env.quorate(&["verify", &release.reference]).exits(0);
}
