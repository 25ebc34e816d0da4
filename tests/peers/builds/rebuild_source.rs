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
const CHANGE_THE_MESSAGE: &str =
    "; git update-ref refs/tags/v1.0.0 $(git cat-file -p v1.0.0 | sed 's/^release$/changed/' | git mktag)";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let name = |name: &str| format!("rebuild_source::{name}");
    vec![
        peers.trial(&name("ssh_signatures"), [Peer::SshKeygen], |_| check_signed_tags(SSH_KEYS, "../keys/")),
        peers.trial(&name("openpgp_signatures"), [Peer::Gpg], |_| check_signed_tags(OPENPGP_KEYS, "")),
        peers.trial(&name("a_branch_needs_a_signed_commit"), [Peer::SshKeygen], |_| check_signed_commit()),
        peers.trial(&name("no_key_of_a_file_is_lost_silently"), [Peer::SshKeygen, Peer::Gpg], |_| {
            check_signers_files();
        }),
        peers.trial(&name("unsigned_tags_hide_no_release"), [Peer::SshKeygen], |_| check_unsigned_tags()),
        peers.trial(&name("only_a_signed_git_tag_gets_the_hint_for_any_branch"), [Peer::SshKeygen], |_| {
            check_hint_for_any_branch();
        }),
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
        (sign_tag("stranger", "v1.0.0"), "which `--signed-by` does not have"),
        (sign_tag("expired", "v1.0.0"), "which has expired"),
        (sign_tag("owner", "v1.0.0") + CHANGE_THE_MESSAGE, "damaged signature"),
        (sign_tag("owner", "v0.9.0") + "; git tag -f v1.0.0 v0.9.0; git tag -d v0.9.0", "created as v0.9.0"),
        (sign_tag("owner", "v1.0.0") + "; git tag -f -m release v1.0.0 v1.0.0", "no signature"),
    ] {
        run_script(&project, &tag);
        let run = build().exits(1);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 source-unsigned"], "{tag}");
        assert!(first_build_detail(&run).contains(detail), "{tag}: {}", run.stdout);
    }
    assert_eq!(project.read("builds.log"), "");

    run_script(&project, &sign_tag("owner", "v1.0.0"));
    let program = if key_folder.is_empty() { "gpg" } else { "ssh-keygen" };
    project.install_script(
        program,
        "case \"$*\" in *--import*) exit 0;; esac; echo no user exists >&2; exit 255",
    );
    assert_eq!(list_build_statuses(&build().exits(3)), ["v1.0.0 failed"]);
    std::fs::remove_file(project.env.path(&format!("bin/{program}"))).unwrap();

    let signer = build().exits(0).json()["builds"][0]["signer"].clone();
    assert!(signer.as_str().unwrap().starts_with("owner with "), "{signer}");
    for unusable in ["", "missing", "quorate.toml", "github.key"] {
        sign(&project, &["--signed-by", unusable]).exits(2).notes("--signed-by");
    }

    // A signed tag of a tag.
    run_script(&project, &format!("git tag -f -m release -u {key_folder}owner v1.0.0 v1.0.0"));
    assert_eq!(list_build_statuses(&sign(&project, &SIGNED_BY).exits(0)), ["v1.0.0 voted"]);
}

fn check_signers_files() {
    let project = release_first_version();
    run_script(
        &project,
        &format!("{OPENPGP_KEYS}\n{SSH_KEYS}; git tag -f -m release -u ../keys/owner v1.0.0"),
    );
    let check = |script: &str| {
        run_script(&project, &format!("key=$(cat ~/keys/owner.pub); {{ {script}; }} >~/keys/allowed"));
        project.build_only(&[&BUILD[..], &SIGNED_BY, &["--dry-run"]].concat())
    };

    for start in ["a namespaces=git", "a, b", r#"a valid-before="2099-01-01""#, "a ssh-ed25519 AAAAC3"] {
        let line = format!("echo '# keys'; echo '{start}' $key");
        let detail = first_build_detail(&check(&line).exits(2));
        assert!(detail.contains("line 2 of `keys/allowed`"), "{start}: {detail}");
        check(&format!("{line}; echo $key")).exits(0);
    }

    let joined =
        r#"for name in stranger owner; do printf %s "$(gpg --export --armor $name)"; done; echo $key"#;
    check(joined).exits(0);
    run_script(&project, "git -c gpg.format=openpgp tag -f -m release -u owner v1.0.0");
    check(joined).exits(0);
    assert_eq!(list_build_statuses(&check("echo $key").exits(1)), ["v1.0.0 source-unsigned"]);
}

fn check_unsigned_tags() {
    let project = release_first_version();
    let flood = r#"git tag -f -m release -u ../keys/owner v1.0.0; git commit --allow-empty -m next
        for n in 1 2 3; do GIT_COMMITTER_DATE="4070908800 +0000" git tag -m x v0.0.$n; done"#;
    run_script(&project, &format!("{SSH_KEYS}\n{flood}"));

    let run = project.build_only(&[BUILD, SIGNED_BY, ["--newest", "2"]].concat()).exits(0);
    let statuses = list_build_statuses(&run);
    assert_eq!(statuses.len(), 3, "{statuses:?}");
    assert!(statuses.contains(&"v1.0.0 built".to_owned()), "{statuses:?}");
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

fn check_hint_for_any_branch() {
    let project = release_first_version();
    run_script(&project, SSH_KEYS);
    run_script(&project, "git tag -f -m release -u ../keys/owner v1.0.0; git commit --amend -m other");

    for (options, has_hint) in [(&SIGNED_BY[..], true), (&[], false)] {
        let run = sign(&project, options).exits(1);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 source-off-branch"]);
        assert_eq!(run.stdout.contains("--on-branch any"), has_hint, "{}", run.stdout);
    }
}

fn check_branch() {
    let project = release_first_version();
    run_script(&project, "git branch side; git tag release/1; git commit --amend -m other");
    let on_branch = ["--on-branch", "main,release/*", "--ref", "v1*"];
    let refused = ["v1.0.0 source-off-branch"];

    // The work list and the result come from runs without the check.
    let unchecked = ["--on-branch", "any", "--ref", "v1*"];
    sign(&project, &[&unchecked[..], &["--work", "work.json"]].concat()).exits(0);
    let with_list = project.build_only(&[&BUILD[..], &on_branch, &["--work", "work.json"]].concat());
    assert_eq!(list_build_statuses(&with_list.exits(1)), refused);
    assert_eq!(project.read("builds.log"), "");
    project.build_only(&[&BUILD[..], &unchecked].concat()).exits(0);

    project.install_script("notify", "cat >~/notification");
    project.env.bed.registry.clear_requests();
    let run = sign(&project, &[&on_branch[..], &["--notify-program", "bin/notify"]].concat());
    assert_eq!(list_build_statuses(&run.exits(1)), refused);
    assert!(project.list_stored_manifests().is_empty());
    assert!(project.read("notification").contains("source-off-branch"));

    project.git(&["branch", "release/x/y", "side"]);
    let run = sign(&project, &on_branch).exits(1);
    assert_eq!(list_build_statuses(&run), refused);
    assert!(run.stdout.contains("write `**`"), "{}", run.stdout);

    project.git(&["branch", "release/1.0", "side"]);
    let run = sign(&project, &on_branch).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted"]);
    assert_eq!(run.json()["builds"][0]["branch"], "release/1.0");
}
