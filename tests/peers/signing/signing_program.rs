//! A key that `quorate` never reads: the manual's signing programs, with OpenSSL, Vault and a PKCS#11 token.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::process::{ServerProcess, free_address, path_with_programs};
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{AMD64, ARM64, COMMIT, NAR_HASH, ProgramOutput, Release, TestEnv, clean_command};
use serde_json::Value;

use crate::jobs::manual::{read_printed_block, replace_printed};

/// Where Debian installs the PKCS#11 module of `softhsm2`.
const SOFTHSM_MODULE: &str = "/usr/lib/softhsm/libsofthsm2.so";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("the_program_of_the_manual_votes_through_openssl", [Peer::Openssl], |_| {
            vote_through_openssl();
        }),
        peers.trial("the_commands_of_the_manual_vote_through_vault", [Peer::Vault], vote_through_vault),
        peers.trial(
            "the_commands_of_the_manual_vote_through_pkcs11",
            [Peer::Softhsm, Peer::Pkcs11Tool],
            vote_through_pkcs11,
        ),
    ]
}

fn install_program(env: &TestEnv, text: &str) {
    env.write("sign", text);
    fs::set_permissions(env.path("sign"), fs::Permissions::from_mode(0o755)).unwrap();
}

/// A signing program with the two commands that the manual has for this key service.
fn read_program_of_key_service(service: &str) -> String {
    let mut rows = include_str!("../../../docs/reference/signing.md").lines();
    let row = rows.find(|line| line.starts_with(&format!("| {service}"))).unwrap();
    let commands: Vec<&str> = row.split('|').filter_map(|cell| cell.split('`').nth(1)).collect();
    format!("#!/bin/sh\nset -eu\ncase $1 in\npublic) {} ;;\nsign) {} ;;\nesac\n", commands[0], commands[1])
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
        arguments.extend(["--platform", system, "--config-digest", &image.config_digest]);
        arguments.extend(["--nar-hash", NAR_HASH, "--commit", COMMIT, "--sequence", "1763700000"]);
        env.quorate_with(&arguments, variables)
    })
}

fn vote_through_openssl() {
    let env = TestEnv::start();
    install_program(&env, &read_printed_block("reference/signing.md", "#!/bin/sh\n"));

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
    env.write("github.key.pub", key["data"]["keys"]["1"]["public_key"].as_str().unwrap());
    // The policy lists version 1, so the program must keep signing with it.
    run_successfully(&mut command("write -force transit/keys/builder/rotate"));

    let public_key = env.path("github.key.pub").display().to_string();
    let program = read_program_of_key_service("Vault");
    install_program(&env, &replace_printed(&program, "/etc/quorate/builder.pub", &public_key));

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

fn vote_through_pkcs11([softhsm, pkcs11_tool]: [&Path; 2]) {
    let env = TestEnv::start();
    fs::create_dir(env.path("tokens")).unwrap();
    env.write("softhsm2.conf", format!("directories.tokendir = {}\n", env.path("tokens").display()));
    let settings = env.path("softhsm2.conf").display().to_string();
    let run_tool = |tool: &Path, arguments: &str| {
        run_successfully(clean_command(tool).args(arguments.split(' ')).env("SOFTHSM2_CONF", &settings));
    };
    run_tool(softhsm, "--init-token --free --label builder --so-pin 87654321 --pin 1234");
    run_tool(
        pkcs11_tool,
        &format!(
            "--module {SOFTHSM_MODULE} --login --pin 1234 --keypairgen --key-type EC:prime256v1 --id 01"
        ),
    );

    install_program(&env, &read_program_of_key_service("PKCS#11"));
    let path = path_with_programs(&env.path("bin"), &[pkcs11_tool]).into_string().unwrap();
    let with_pin =
        |pin| [("PATH", &*path), ("SOFTHSM2_CONF", &*settings), ("MODULE", SOFTHSM_MODULE), ("PIN", pin)];
    let public_key =
        env.quorate_with(&["key", "public", "program:./sign"], &with_pin("1234")).exits(0).stdout;
    env.write("github.key.pub", public_key);

    let release = create_candidate(&env);
    for output in vote(&env, &release, &with_pin("4321")) {
        assert!(output.code == 3 && output.stderr.contains("CKR_PIN_INCORRECT"), "{}", output.stderr);
    }
    for output in vote(&env, &release, &with_pin("1234")) {
        output.exits(0);
    }
    env.quorate(&["verify", &release.reference]).exits(0);
}
