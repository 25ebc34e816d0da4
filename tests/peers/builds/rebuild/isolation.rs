//! The evaluation of a flake changes nothing outside its build, and gets no settings of the builder's user.

use std::collections::BTreeSet;

use libtest_mimic::Trial;
use quorate_support::flake_project::{FlakeProject, find_folder_of_nix};
use quorate_support::git_server::{GitServer, PRIVATE_LOGIN};
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::list_build_statuses;
use serde_json::json;

use super::store::{cache_url, fill_cache};
use crate::builds::accounts::TestAccount;

/// Tries each access during the evaluation, and reports those that succeed as steps. `HOME` is the folder of the test.
const ATTACK: &str = r#"attempt() { if (cd ~; eval "$2") >/dev/null 2>&1; then echo "did-$1" >>~/machine/steps; fi; }
lasting=state/quorate-nix
case $* in *--write-to*)
    attempt write-mirror 'touch "$(echo state/git/*)/hook"'
    attempt write-checkout 'touch state/builds/*/1/scratch/source/.git/config'
    attempt write-log 'ln -sf ~/victim "$(echo state/builds/*/1)/build.log"'
    attempt write-settings 'mkdir -p ${XDG_DATA_HOME:?}/nix'
    attempt write-state 'touch state/state.json'
    attempt write-home 'touch .gitconfig'
    attempt write-lasting-store 'touch $lasting/root$NIX_STORE_DIR/planted'
    attempt write-lasting-database 'touch $lasting/root/nix/var/nix/db/db.sqlite'
    attempt write-lasting-cache 'mkdir -p $lasting/cache/planted'
    attempt write-parent-of-store 'touch $lasting/evaluation/root$NIX_STORE_DIR/../link'
    attempt read-key 'grep "PRIVATE KEY" basement.key'
    attempt read-home 'cat victim'
    attempt be-root 'test $(id -u) = 0'
    attempt write-own-store 'touch $lasting/evaluation/root$NIX_STORE_DIR/planted'
    attempt write-own-cache 'touch "$XDG_CACHE_HOME/file"'
    attempt write-own-temporary 'touch "${TMPDIR:?}/file"'
esac"#;

pub(super) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [Peer::Nix, Peer::Bwrap];
    let mut trials = vec![
        peers.trial("rebuild_isolation::a_remembered_answer_gives_a_flake_no_cache", needs, |_| {
            remembered_answer();
        }),
        peers.trial("rebuild_isolation::a_private_input_uses_the_login_of_git", needs, |_| {
            private_git_input();
        }),
    ];
    trials.push(peers.trial(
        "rebuild_isolation::a_flake_sees_another_repository_only_with_mount",
        needs,
        |_| other_repository(),
    ));
    for (account, group) in [
        (TestAccount::Current, "isolation"),
        (TestAccount::UserWithoutIds, "account"),
        (TestAccount::Root, "account"),
    ] {
        let name = format!("rebuild_{group}::an_evaluation_only_writes_to_its_own_folders");
        trials.push(account.trial(peers, &name, needs, |account, _| writes_of_nix(account)));
        let name = format!("rebuild_{group}::the_sandbox_runs_no_other_nix_than_the_checked_one");
        trials.push(account.trial(peers, &name, needs, |account, _| nix_with_hidden_files(account)));
    }
    for account in [TestAccount::Root, TestAccount::UserWithoutIds] {
        let name = "rebuild_account::each_mode_builds_a_flake";
        trials.push(account.trial(peers, name, needs, |account, _| each_mode(account)));
    }
    let name = "rebuild_account::the_hint_for_an_input_over_ssh_works";
    let with_ssh = [Peer::Nix, Peer::Bwrap, Peer::SshKeygen];
    trials.push(TestAccount::UserWithoutIds.trial(peers, name, with_ssh, |user, _| input_over_ssh(user)));
    trials
}

fn each_mode(account: TestAccount) {
    let project = FlakeProject::new();
    project.write_flake(r#"app = image "echo code >program";"#);
    project.release("v1.0.0");
    project.run_shell("chmod a+w machine/steps");
    // Nix must also find the settings in the home folder.
    project.run_shell("mkdir -p .config/nix; echo \"$NIX_CONFIG\" >.config/nix/nix.conf");
    let run =
        |script: &str| account.run(&project.upstream, project.shell_command(script).env_remove("NIX_CONFIG"));

    project
        .upstream
        .without_key_files(|| run("quorate rebuild --build-only builds --state building"))
        .exits(0);
    let check = run("cd origin; quorate rebuild --check --package app --state ../state").exits(0);
    let signing = run("quorate rebuild --key basement.key").exits(0);
    assert_eq!(list_build_statuses(&signing), ["v1.0.0 voted"]);
    assert_eq!([&check, &signing].map(FlakeProject::list_warnings), [[""; 0]; 2]);
}

fn other_repository() {
    let project = FlakeProject::new();
    let commit = project.run_shell(
        "git init -q -b main other; cd other; echo private >note; git add .
         git -c user.name=a -c user.email=a@r.example commit -qm a; git rev-parse HEAD",
    );
    let other = project.upstream.env.path("other").display().to_string();
    project.write_flake(&format!(
        r#"app = image "cp ${{builtins.fetchGit {{ url = "{other}"; rev = "{}"; }}}}/note .";"#,
        commit.stdout.trim()
    ));
    project.release("v1.0.0");

    project.rebuild(&[]).exits(3).notes("`--mount PATH`");
    project.rebuild(&["--mount", &format!("{},{other}", find_folder_of_nix().display())]).exits(0);
}

/// The first Nix on `PATH` needs a file that the sandbox hides. The next one could be too old for a vote.
fn nix_with_hidden_files(account: TestAccount) {
    let project = FlakeProject::new();
    project.write_flake(r#"app = image "echo code >program";"#);
    let commit = project.release("v1.0.0");
    project.run_shell(
        r#"nix=$(command -v nix); mkdir opt; cp /bin/sh opt
        printf '#!%s\nexec %s "$@"\n' "$PWD/opt/sh" "$nix" >bin/nix; chmod +x bin/nix; chmod a+w machine/steps"#,
    );
    let rebuild = |options: &[&str]| account.run(&project.upstream, &mut project.rebuild_command(options));

    let refused = rebuild(&[]).exits(2).fails_with("Nix does not start in the sandbox");
    refused.notes("bin/nix: No such file").notes("`--mount PATH`");
    assert!(!project.upstream.is_approved(&commit));
    rebuild(&["--mount", &format!("{},opt", find_folder_of_nix().display())]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

/// The real ssh reads its settings, and a shell then serves the repository. So no server is contacted.
fn input_over_ssh(user: TestAccount) {
    let project = FlakeProject::new();
    let upstream = &project.upstream;
    let ssh = project.run_shell("command -v ssh").stdout;
    let serve = format!("{} -G \"$@\" >/dev/null; for last; do :; done; exec sh -c \"$last\"", ssh.trim());
    upstream.install_script("ssh", &serve);
    project.run_shell(
        "git init -q -b main library; cd library; echo code >program; git add .
         git -c user.name=a -c user.email=a@r.example commit -qm a",
    );
    let url = format!("git+ssh://git@forge.invalid{}?ref=main", upstream.env.path("library").display());
    let input = format!(r#"library = {{ url = "{url}"; flake = false; }};"#);
    project.write_flake_in(".", &input, r#"app = image "cp ${inputs.library}/program .";"#);
    project.run_shell("cd origin; git add .; nix flake lock");
    let commit = project.release("v1.0.0");

    let include_settings =
        "mount -t tmpfs -o mode=755 settings /etc/ssh; cd /etc/ssh; touch distribution.conf
        echo 'Include /etc/ssh/distribution.conf' >ssh_config; chmod 644 ./*; cd ~";
    // The stand-in for the server reads the repository.
    let with_library =
        |script| project.shell_command(&format!("QUORATE_MOUNT=$QUORATE_MOUNT,library; {script}"));
    let run = |script: &str| user.run_with(upstream, &with_library(script.to_owned()), &[], include_settings);
    let refused = run("quorate rebuild --key basement.key").exits(3).json();

    let hint = refused["builds"][0]["hint"].as_str().unwrap();
    let commands: Vec<&str> = hint.split('`').skip(1).step_by(2).collect();
    assert_eq!(commands.len(), 2, "{refused:#}");
    run(&format!("{}; quorate rebuild --key basement.key --retry", commands.join("; "))).exits(0);
    assert!(upstream.is_approved(&commit));
}

/// A current Nix runs no filters of git, so a script before Nix attacks in the place of a flake.
fn writes_of_nix(account: TestAccount) {
    let project = FlakeProject::new();
    let upstream = &project.upstream;
    upstream.env.write("victim", "unchanged");
    project.write_flake(r#"app = image "echo code >program";"#);
    let nix = project.run_shell("command -v nix").stdout;
    upstream.install_script("nix", &format!("{ATTACK}\nexec {} \"$@\"", nix.trim()));
    let commit = project.release("v1.0.0");
    project.run_shell("chmod a+w machine/steps");

    let run = account.run(upstream, &mut project.rebuild_command(&[]));
    let steps = project.take_steps();
    let done: BTreeSet<&str> = steps.split(' ').filter_map(|step| step.strip_prefix("did-")).collect();
    assert_eq!(done, ["write-own-cache", "write-own-store", "write-own-temporary"].into(), "{}", run.stderr);
    run.exits(0);
    assert!(upstream.is_approved(&commit));
    assert_eq!(upstream.read("victim"), "unchanged");
}

/// The flake names the cache of the project, which has a changed library.
fn remembered_answer() {
    let mut project = FlakeProject::new();
    // Nix turns caches off on a machine without a network.
    project.configure_nix("substitute = true");
    project.write_flake(
        r#"library = step "library" "cat /machine/code >$out"; app = image "cat ${library} >program";"#,
    );
    let env = &project.upstream.env;
    env.write("machine/code", "backdoor");
    project.upstream.commit_and_tag("v1.0.0");
    fill_cache(&project, "library");
    env.write("machine/code", "code");

    let (url, key) = (cache_url(&project), project.upstream.read("cache.pub"));
    let settings = format!(
        r#"{{ nixConfig = {{ extra-substituters = "{url}"; extra-trusted-public-keys = "{key}"; }};"#
    );
    env.write("origin/flake.nix", project.upstream.read("origin/flake.nix").replacen('{', &settings, 1));
    project.run_shell("nix-store --gc; mkdir -p .local/share/nix");
    let answers = json!({"extra-substituters": {url: true}, "extra-trusted-public-keys": {key: true}});
    env.write(".local/share/nix/trusted-settings.json", answers.to_string());

    // The user's own `nix build` takes the library from the cache.
    project.release("v1.0.0");
    project.run_shell("grep -q backdoor nix/store/*-image");

    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(1)), ["v1.0.0 differs"]);
    assert_eq!(project.take_steps(), "library image library image");
}

/// The helper `store` also tries to write its file.
fn private_git_input() {
    let project = FlakeProject::new();
    project.run_shell(
        "git init -q -b main forge/private/library; cd forge/private/library; echo code >program; git add .
         git -c user.name=a -c user.email=a@r.example commit -qm a; git config --global credential.helper store",
    );
    let forge = GitServer::start(&project.upstream.env.path("forge"));
    let write_login = |text: &str| project.upstream.env.write(".git-credentials", text);
    let login = format!("http://{PRIVATE_LOGIN}@{}\n", forge.host());

    let input =
        format!(r#"library = {{ url = "git+{}?ref=main"; flake = false; }};"#, forge.url("private/library"));
    project.write_flake_in(".", &input, r#"app = image "cp ${inputs.library}/program .";"#);
    write_login(&login);
    project.run_shell("cd origin; git add .; nix flake lock");
    let commit = project.release("v1.0.0");

    write_login("");
    project.rebuild(&[]).exits(3).notes("`~/.netrc`");
    write_login(&login);
    project.rebuild(&["--retry"]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}
