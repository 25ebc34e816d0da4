//! A key that quorate never reads: the program of `docs/attest.md`, as it stands there, signs with
//! OpenSSL.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{AMD64, ARM64, COMMIT, NAR_HASH, TestEnv};

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![peers.trial("the_program_of_the_manual_votes_through_openssl", [Peer::Openssl], |_| {
        vote_through_openssl();
    })]
}

fn vote_through_openssl() {
    let env = TestEnv::start();
    let manual = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/attest.md")).unwrap();
    let program = manual.split("```sh\n").find(|block| block.starts_with("#!/bin/sh\n")).unwrap();
    env.write("sign", program.split("```").next().unwrap());
    fs::set_permissions(env.path("sign"), fs::Permissions::from_mode(0o755)).unwrap();

    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["garnix"]);
    env.quorate(&["verify", &release.reference]).exits(1);
    for ((_, system), image) in [AMD64, ARM64].iter().zip(&release.images) {
        let mut arguments =
            vec!["attest", &release.reference, "--builder", "github", "--key", "program:./sign"];
        arguments.extend(["--system", system, "--config-digest", &image.config_digest]);
        arguments.extend(["--nar-hash", NAR_HASH, "--commit", COMMIT, "--sequence", "1763700000"]);
        env.quorate_with(&arguments, &[("KEY_FILE", "github.key")]).exits(0);
    }
    env.quorate(&["verify", &release.reference]).exits(0);
}
