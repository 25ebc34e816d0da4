//! `rebuild --signed-by` and `--on-branch`, with real git, ssh-keygen and gpg.

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::{ProgramOutput, build_image};

const BUILD: [&str; 2] = ["--build", "echo built >>~/builds.log; cp image.tar \"$RESULT\""];
const SIGNED_BY: [&str; 2] = ["--signed-by", "keys/allowed"];

/// Creates three keys. The user's own git trusts all of them. The key `expired` was valid when the tags were signed.
const SSH_KEYS: &str = r#"
    for name in owner stranger expired; do ssh-keygen -q -t ed25519 -N '' -f ~/keys/$name; done
    sed 's/^/anyone /' ~/keys/*.pub >~/keys/all
    git config --global gpg.format ssh
    git config --global gpg.ssh.allowedSignersFile ~/keys/all
    echo "owner $(cat ~/keys/owner.pub)" >~/keys/allowed
    echo "old valid-before=\"20260101\" $(cat ~/keys/expired.pub)" >>~/keys/allowed"#;
const OPENPGP_KEYS: &str = r"
    mkdir -m 700 ~/.gnupg
    echo faked-system-time 1763700000! >~/.gnupg/gpg.conf
    for key in owner:never stranger:never expired:1d; do
        gpg --batch --passphrase '' --quick-generate-key ${key%:*} ed25519 sign ${key#*:}
    done
    gpg --export --armor owner expired >~/keys/allowed";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let name = |name: &str| format!("rebuild_source::{name}");
    vec![
        peers.trial(&name("ssh_signatures"), [Peer::SshKeygen], |_| check_signed_tags(SSH_KEYS, "../keys/")),
        peers.trial(&name("openpgp_signatures"), [Peer::Gpg], |_| check_signed_tags(OPENPGP_KEYS, "")),
        peers.trial(&name("a_branch_needs_a_signed_commit"), [Peer::SshKeygen], |_| check_signed_commit()),
        peers.trial(&name("a_side_commit_gets_no_vote_in_any_mode"), [], |[]| check_branch()),
    ]
}

/// Runs a script in the project's git repository.
#[track_caller]
fn run_script(project: &UpstreamProject, script: &str) {
    let script = format!(
        "mkdir -p keys; cd origin; git config user.name a; git config user.email a@r.example\n{script}"
    );
    let mut shell = project.env.script_command("sh".as_ref(), &["-ec", &script]);
    ProgramOutput::from_command(shell.env("GIT_COMMITTER_DATE", "1763700000 +0000")).exits(0);
}

fn release_first_version() -> UpstreamProject {
    let project = UpstreamProject::new();
    project.release_image(&build_image("amd64", "one").docker_archive());
    project
}

fn sign(project: &UpstreamProject, options: &[&str]) -> ProgramOutput {
    project.rebuild(&[&["--sign-only", "builds", "--record-dissent"], options].concat())
}

fn check_signed_tags(create_keys: &str, key_folder: &str) {
    let project = release_first_version();
    run_script(&project, create_keys);
    let build = || project.build_only(&[BUILD, SIGNED_BY].concat());
    let sign_tag = |key: &str, name: &str| {
        format!("git tag -f -m release -u {key_folder}{key} {name}; git tag -v {name}")
    };

    for (tag, detail) in [
        ("git tag -f -m release v1.0.0".to_owned(), "no signature"),
        ("git tag -f v1.0.0".to_owned(), "not a signed tag"),
        (sign_tag("stranger", "v1.0.0"), "no signature"),
        (sign_tag("expired", "v1.0.0"), "no signature"),
        (sign_tag("owner", "v0.9.0") + "; git tag -f v1.0.0 v0.9.0; git tag -d v0.9.0", "created as v0.9.0"),
    ] {
        run_script(&project, &tag);
        let run = build().exits(1);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 source-unsigned"], "{tag}");
        assert!(first_build_detail(&run).contains(detail), "{tag}: {}", run.stdout);
    }
    assert_eq!(project.read("builds.log"), "");

    run_script(&project, &sign_tag("owner", "v1.0.0"));
    build().exits(0);
    for unusable in ["", "missing", "quorate.toml", "github.key"] {
        sign(&project, &["--signed-by", unusable]).exits(2).notes("--signed-by");
    }
    assert_eq!(list_build_statuses(&sign(&project, &SIGNED_BY).exits(0)), ["v1.0.0 voted"]);
}

fn check_signed_commit() {
    let project = release_first_version();
    run_script(&project, SSH_KEYS);

    for (option, status) in
        [("", "source-unsigned"), ("-S../keys/stranger", "source-unsigned"), ("-S../keys/owner", "built")]
    {
        run_script(&project, &format!("git commit --allow-empty -m next {option}"));
        let commit = project.git(&["rev-parse", "HEAD"]);
        project.publish(&commit, &["origin/image.tar"]);
        project.vote(&commit, "refs/heads/main", "origin/image.tar", &[]);

        let run = project.build_only(&[BUILD, ["--signed-by", "keys/owner.pub"], ["--ref", "main"]].concat());
        assert_eq!(list_build_statuses(&run), [format!("main {status}")]);
    }
}

fn check_branch() {
    let project = release_first_version();
    run_script(&project, "git branch side; git tag release/1; git commit --amend -m other");
    let on_branch = ["--on-branch", "main,release/*", "--ref", "v1*"];
    let refused = ["v1.0.0 source-off-branch"];

    // The work list and the result come from runs without the check.
    sign(&project, &["--work", "work.json"]).exits(0);
    let with_list = project.build_only(&[&BUILD[..], &on_branch, &["--work", "work.json"]].concat());
    assert_eq!(list_build_statuses(&with_list.exits(1)), refused);
    assert_eq!(project.read("builds.log"), "");
    project.build_only(&BUILD).exits(0);

    project.install_script("notify", "cat >~/notification");
    project.env.bed.registry.clear_requests();
    let run = sign(&project, &[&on_branch[..], &["--notify-program", "bin/notify"]].concat());
    assert_eq!(list_build_statuses(&run.exits(1)), refused);
    assert!(project.env.bed.registry.writes().is_empty());
    assert!(project.read("notification").contains("source-off-branch"));

    project.git(&["branch", "release/x/y", "side"]);
    let run = sign(&project, &on_branch).exits(1);
    assert_eq!(list_build_statuses(&run), refused);
    assert!(run.stdout.contains("write `**`"), "{}", run.stdout);

    project.git(&["branch", "release/1.0", "side"]);
    assert_eq!(list_build_statuses(&sign(&project, &on_branch).exits(0)), ["v1.0.0 voted"]);
}
