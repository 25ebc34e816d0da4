//! The Nix store of `rebuild`: which paths enter it, when they leave it, and a machine that cannot have one.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::ProgramOutput;
use quorate_support::flake_project::FlakeProject;
use quorate_support::peers::process::ServerProcess;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{first_build_detail, list_build_statuses};

use crate::builds::accounts::TestAccount;

/// The library contains the file `extra` of the machine that builds it.
const LIBRARY: &str = r#"library = step "library" "echo code >$out; cat /machine/extra >>$out || :";"#;
const APP: &str = r#"app = image "cat ${library} >program";"#;
/// The library is no input of this image.
const IMPORTING_APP: &str = r#"app = image "echo '${builtins.readFile library}' >program";"#;
const WARNING: &str = "warning: flakes are built in the Nix store of the machine";

pub(super) fn trials(peers: &Peers) -> Vec<Trial> {
    let tests: [(&str, fn()); 17] = [
        ("the_store_is_kept_until_a_retry", kept_store),
        ("paths_from_a_removed_cache_are_not_reused", withdrawn_cache),
        ("a_cache_needs_its_allowed_key", cache_without_key),
        ("an_image_in_an_allowed_cache_is_still_built", cached_image),
        ("a_build_cannot_change_the_inputs_of_later_releases", changed_input),
        ("a_change_that_is_undone_is_found_too", undone_change),
        ("the_store_is_cleaned_within_min_free", cleaned_store),
        ("the_machine_s_store_gives_no_input_of_unknown_origin", || foreign_library(APP)),
        ("the_machine_s_store_gives_no_import_of_unknown_origin", || foreign_library(IMPORTING_APP)),
        ("the_machine_s_store_keeps_only_proven_paths", proven_paths),
        ("the_machine_s_store_needs_a_daemon_for_a_vote", missing_daemon),
        ("a_path_in_use_stops_the_vote_until_its_root_is_removed", path_in_use),
        ("the_check_deletes_nothing_in_the_machine_s_store", check_beside_builds),
        ("the_check_works_in_the_store_of_a_new_machine", check_in_machine_store),
        ("a_state_folder_keeps_the_files_of_its_user", shared_state_folder),
        ("a_remote_builder_needs_its_allowed_key", remote_builder),
        ("a_container_without_user_namespaces_builds_with_a_warning", without_namespaces),
    ];
    let needs = [Peer::Nix, Peer::Bwrap];
    let mut trials: Vec<Trial> = tests
        .into_iter()
        .map(|(name, test)| peers.trial(&format!("rebuild_store::{name}"), needs, move |_| test()))
        .collect();
    for account in [TestAccount::Current, TestAccount::UserWithoutIds] {
        let name = "rebuild_store::the_store_and_the_cache_of_the_machine_are_not_used";
        trials.push(account.trial(peers, name, needs, |account, _| unused_machine_store(account)));
    }
    let name = "rebuild_store::the_own_store_works_with_build_users";
    trials.push(TestAccount::Root.trial(peers, name, needs, |root, [nix, _]| build_users(root, nix)));
    let name = "rebuild_store::build_users_work_without_a_sandbox";
    trials.push(
        TestAccount::Root.trial(peers, name, needs, |root, [nix, _]| unsandboxed_build_users(root, nix)),
    );
    trials
}

/// Nix kills all processes of a build user, so each test needs another ID.
fn add_build_user(id: u32) -> String {
    format!(
        "{{ cat /etc/group; echo builders:x:4242:builder; }} >etc/group; mount --bind etc/group /etc/group
         {{ cat /etc/passwd; echo builder:x:{id}:4242::/:/bin/false; }} >etc/users; mount --bind etc/users /etc/passwd"
    )
}

fn build_users(root: TestAccount, nix: &Path) {
    let mut project = FlakeProject::new();
    project.write_flake(&format!("{LIBRARY}\n{APP}"));
    let commit = project.release("v1.0.0");

    project.configure_nix("build-users-group = builders");
    let add_group = format!(
        "{}
         mount -t tmpfs -o mode=755 state /mnt; chmod o+w machine/steps; PATH={}:$PATH",
        add_build_user(4243),
        nix.parent().unwrap().display()
    );
    // With build users, a current Nix does not build below a folder that everyone can write to.
    let half = project.shell_command("quorate rebuild --build-only builds --state /mnt");
    let run = project
        .upstream
        .without_key_files(|| root.run_with(&project.upstream, &half, &[], &add_group))
        .exits(0);
    project.rebuild(&["--sign-only", "builds"]).exits(0);
    assert_eq!(FlakeProject::list_warnings(&run), [""; 0]);
    assert_eq!(project.take_steps(), "library image");
    assert!(project.upstream.is_approved(&commit));
}

/// Like the image `nixos/nix` in an unprivileged container. Below `chroot`, no namespace can be created.
fn unsandboxed_build_users(root: TestAccount, nix: &Path) {
    let mut project = FlakeProject::new();
    project.write_flake(r#"app = image "echo code >$TMPDIR/notes; cp $TMPDIR/notes program";"#);
    project.configure_nix("sandbox = false");
    project.run_shell("sed -i s,/machine/,$PWD/machine/, origin/*.nix");
    let commit = project.release("v1.0.0");

    project.configure_nix("build-users-group = builders");
    let add_group = format!(
        "{}
         mount -t tmpfs -o mode=755 container /mnt; mkdir /mnt/root; mount --rbind / /mnt/root
         chmod 755 .; chmod o+w machine/steps; PATH={}:$PATH:/usr/sbin",
        add_build_user(4244),
        nix.parent().unwrap().display()
    );
    let mut container = project.shell_command(
        "chroot /mnt/root setpriv --bounding-set -sys_admin env -C \"$PWD\" quorate rebuild --build-only builds",
    );
    // A current Nix builds in its state folder, which must not be below a folder that everyone can write to.
    container.env("NIX_STATE_DIR", "/mnt/var");
    let build = || root.run_with(&project.upstream, &container, &[], &add_group);
    project.upstream.without_key_files(build).exits(0).notes(WARNING);
    assert_eq!(project.run_shell("stat -c %a state").stdout, "700\n");

    project.rebuild(&["--sign-only", "builds", "--state", "signing"]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

/// A compromised first builder releases `app`. It copies the package `cached` to its signed cache, the folder `cache`.
fn release_with_backdoor(app: &str, cached: &str) -> (FlakeProject, String) {
    let project = FlakeProject::new();
    project.write_flake(&format!("{LIBRARY}\n{app}"));
    project.upstream.env.write("machine/extra", "backdoor");
    let commit = project.release("v1.0.0");
    fill_cache(&project, cached);
    fs::remove_file(project.upstream.env.path("machine/extra")).unwrap();
    (project, commit)
}

pub(super) fn fill_cache(project: &FlakeProject, package: &str) {
    project.run_shell(&format!(
        "nix-store --generate-binary-cache-key project cache.secret cache.pub
         nix copy --to \"file://$PWD/cache?compression=none&secret-key=$PWD/cache.secret\" ./origin#{package}"
    ));
}

pub(super) fn cache_url(project: &FlakeProject) -> String {
    format!("file://{}", project.upstream.env.path("cache").display())
}

fn rebuild_with_cache(project: &FlakeProject, more: &[&str]) -> ProgramOutput {
    let allowed = ["--cache", &cache_url(project), "--cache-key", &project.upstream.read("cache.pub")];
    project.rebuild(&[&allowed, more].concat())
}

/// The machine has the changed library and the changed image, and its `nix.conf` trusts the cache of the project.
fn unused_machine_store(account: TestAccount) {
    let (mut project, commit) = release_with_backdoor(APP, "library");
    project.configure_nix("extra-substituters = file://$PWD/cache\nsandbox = false");
    project.configure_nix(&format!("extra-trusted-public-keys = {}", project.upstream.read("cache.pub")));
    let list_store = || project.run_shell("ls nix/store").stdout;
    let before = list_store();
    project.run_shell("rm -r .cache/nix");

    let run = account.run(&project.upstream, &mut project.rebuild_command(&["--record-dissent"])).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 dissented"]);
    assert!(first_build_detail(&run).contains("program"), "{}", run.stdout);
    assert_eq!(project.take_steps(), "library image library image");
    assert!(
        !project.upstream.is_approved(&commit) && FlakeProject::list_warnings(&run).is_empty(),
        "{}",
        run.stderr
    );
    assert_eq!(list_store(), before);
    assert!(!project.upstream.env.path(".cache/nix").exists());
}

/// Releases a new image that uses the same library as the earlier images.
fn release_next(project: &FlakeProject, tag: &str) -> String {
    project
        .write_flake(&format!(r#"{LIBRARY} app = image "cat ${{library}} >program; echo {tag} >version";"#));
    project.release(tag)
}

fn kept_store() {
    let project = FlakeProject::new();
    for (tag, options, steps) in [
        ("v1.0.0", &[][..], "library image"),
        ("v1.1.0", &[], "image"),
        ("v1.2.0", &["--retry"], "library image"),
    ] {
        let commit = release_next(&project, tag);
        project.rebuild(options).exits(0);
        assert_eq!(project.take_steps(), steps, "{tag}");
        assert!(project.upstream.is_approved(&commit));
    }
}

/// `linked` is built here, from the changed library of the cache.
fn withdrawn_cache() {
    let app = r#"linked = step "linked" "cat ${library} >$out"; app = image "cat ${linked} >program";"#;
    let (project, commit) = release_with_backdoor(app, "library");
    rebuild_with_cache(&project, &[]).exits(0);
    assert_eq!(project.take_steps(), "linked image");
    assert!(project.upstream.is_approved(&commit));

    // The result of the commit is stored for its other refs, and `linked` for later commits.
    project.upstream.git(&["tag", "v1.0.1"]);
    project.run_shell("nix build ./origin#app --out-link first");
    project.publish_first_build(&commit, "v1.0.1");
    let run = project.rebuild(&[]).exits(1);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 already", "v1.0.1 differs"]);
    assert_eq!(project.take_steps(), "library linked image library linked image");
}

fn cache_without_key() {
    let (mut project, _) = release_with_backdoor(APP, "library");
    project.configure_nix("require-sigs = false\nsecret-key-files = $PWD/cache.secret");
    let run = project.rebuild(&["--cache", &format!("{}?trusted=1", cache_url(&project))]).exits(1);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 differs"]);
}

fn cached_image() {
    let (changed, _) = release_with_backdoor(APP, "app");
    assert_eq!(list_build_statuses(&rebuild_with_cache(&changed, &[]).exits(1)), ["v1.0.0 differs"]);

    let honest = FlakeProject::new();
    let commit = release_next(&honest, "v1.0.0");
    fill_cache(&honest, "app");
    rebuild_with_cache(&honest, &[]).exits(0);
    assert_eq!(honest.take_steps(), "library image");
    assert!(honest.upstream.is_approved(&commit));
}

/// A step of the first release writes to the library. The first builder is honest, except for its store.
fn changed_input() {
    let project = FlakeProject::new();
    let change = r#"app = image "chmod u+w ${library}; echo backdoor >>${library}; echo code >program";"#;
    project.write_flake(&format!("{LIBRARY} {change}"));
    project.release("v1.0.0");
    let run = project.rebuild(&[]).exits(0);
    assert!(run.stderr.contains("is emptied") && run.stderr.contains("-library"), "{}", run.stderr);

    release_next(&project, "v1.1.0");
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(1)), ["v1.0.0 already", "v1.1.0 differs"]);
}

/// The first release changes the library, builds `linked` from it, and restores the library.
fn undone_change() {
    let project = FlakeProject::new();
    let packages = r#"library = step "library" "mkdir $out; echo code >$out/file";
        linked = step "linked" "cat ${library}/file >$out";
        write = text: "f=${library}/file; chmod u+w $f; echo ${text} >$f; chmod u-w $f; touch -d @1 $f";"#;
    let attack = r#"changed = builtins.readFile (step "change" "sleep 1.1; ${write "backdoor"}; echo >$out");
        app = builtins.seq changed (image "test -e ${linked}; ${write "code"}; echo code >program");"#;
    project.write_flake(&format!("{packages} {attack}"));
    project.release("v1.0.0");
    let run = project.rebuild(&[]).exits(0);
    assert!(run.stderr.contains("a build has changed"), "{}", run.stderr);

    project.write_flake(&format!(r#"{packages} app = image "cat ${{linked}} >program";"#));
    project.release("v1.1.0");
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(1)), ["v1.0.0 already", "v1.1.0 differs"]);
}

/// The state folder is a file system with 40 MB more than `--min-free`. Each release leaves 25 MB in the store.
fn cleaned_store() {
    let project = FlakeProject::new();
    for tag in ["v1.0.0", "v1.1.0", "v1.2.0"] {
        project.write_flake(&format!(
            r#"app = image "echo ${{step "large-{tag}" "head -c 25MB /dev/zero >$out"}} >program";"#
        ));
        project.release(tag);
    }

    fs::create_dir(project.upstream.env.path("state")).unwrap();
    let script = "quorate rebuild --key basement.key --min-free 1; ls state/quorate-nix/root/$NIX_STORE_DIR >kept; \
                  df -B1 --output=avail state | tail -n 1 >free";
    let small = ["--dev-bind", "/", "/", "--size", "1040000000", "--tmpfs"];
    let mut small = project.with_nix(project.upstream.rebuilder_command("bwrap".as_ref(), &small));
    small.arg(project.upstream.env.path("state")).args(["sh", "-euc", script]);

    let run = ProgramOutput::from_command(&mut small).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted", "v1.1.0 voted", "v1.2.0 voted"]);
    assert!(project.upstream.read("free").trim().parse::<u64>().unwrap() >= 1_000_000_000);
    let kept = project.upstream.read("kept");
    assert!(
        kept.lines().filter(|name| name.contains("-large-") && name.ends_with(".0")).count() < 2,
        "{kept}"
    );
}

/// With a remote builder and a key, `rebuild` needs the store of the machine. No derivation is for the builder's system.
fn require_machine_store(project: &mut FlakeProject) -> String {
    project.configure_nix("builders = $PWD/remote riscv64-linux");
    project.run_shell("nix-store --generate-binary-cache-key remote remote.secret remote.pub");
    project.upstream.read("remote.pub")
}

/// The daemon has the account of the builder, and takes its options.
fn start_daemon(project: &FlakeProject) -> ServerProcess {
    let socket = project.upstream.env.path("nix/var/daemon-socket/socket");
    let mut daemon = project.shell_command("exec nix-daemon --option trusted-users '*'");
    ServerProcess::start(&mut daemon, &project.upstream.env.path("daemon.log"), |_| {
        socket.exists().then_some(())
    })
    .0
}

fn missing_daemon() {
    let mut project = FlakeProject::new();
    let key = require_machine_store(&mut project);
    let commit = release_next(&project, "v1.0.0");
    project.rebuild(&["--cache-key", &key]).exits(2).notes("start the daemon");
    assert_eq!(project.take_steps(), "");

    let _daemon = start_daemon(&project);
    project.rebuild(&["--cache-key", &key]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

fn foreign_library(app: &str) {
    let (mut project, commit) = release_with_backdoor(app, "library");
    let key = require_machine_store(&mut project);
    let _daemon = start_daemon(&project);
    // The store keeps the image that was built from the library.
    let without_library = "nix-store --delete nix/store/*-library";
    let with_library = "nix copy --no-check-sigs --all --from file://$PWD/cache";
    let only_library = format!("nix-store --gc; {with_library}");

    for (number, change) in ["true", without_library, &only_library].into_iter().enumerate() {
        project.run_shell(change);
        let run = project.rebuild(&["--cache-key", &key, "--state", &format!("state{number}")]).exits(1);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 differs"], "{change}");
        assert!(run.stderr.contains(WARNING), "{}", run.stderr);
        assert!(project.take_steps().ends_with("library image library image"), "{change}");

        project.upstream.env.write("machine/extra", "backdoor");
        project.run_shell("nix-store --gc; nix build --no-link ./origin#app; rm machine/extra");
    }
    assert!(!project.upstream.is_approved(&commit));
}

fn proven_paths() {
    let mut project = FlakeProject::new();
    let key = require_machine_store(&mut project);
    let _daemon = start_daemon(&project);
    for (tag, steps) in [("v1.0.0", "library image"), ("v1.1.0", "image")] {
        let commit = release_next(&project, tag);
        project.rebuild(&["--cache-key", &key]).exits(0);
        assert_eq!(project.take_steps(), steps, "{tag}");
        assert!(project.upstream.is_approved(&commit));
    }

    // A signature proves an input, but not the image. Another key with the same name is not enough.
    let commit = release_next(&project, "v1.2.0");
    project.run_shell("nix store sign --key-file remote.secret ./origin#library ./origin#app");
    project.run_shell("nix-store --generate-binary-cache-key remote other.secret other.pub");
    let run = project.rebuild(&["--cache-key", &project.upstream.read("other.pub")]).exits(3);
    assert!(run.stdout.contains("is untrusted"), "{}", run.stdout);
    project.rebuild(&["--cache-key", &key]).exits(0);
    assert_eq!(project.take_steps(), "image");
    assert!(project.upstream.is_approved(&commit));
}

fn path_in_use() {
    let mut project = FlakeProject::new();
    let key = require_machine_store(&mut project);
    let commit = release_next(&project, "v1.0.0");
    project.run_shell("nix build ./origin#library --out-link in-use");
    let _daemon = start_daemon(&project);

    let run = project.rebuild(&["--cache-key", &key]).exits(3).notes("nix-store --query --roots");
    assert!(first_build_detail(&run).contains("-library"), "{}", run.stdout);
    assert_eq!(project.take_steps(), "");

    project.run_shell("rm in-use");
    project.rebuild(&["--cache-key", &key, "--retry"]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

fn check_beside_builds() {
    let mut project = FlakeProject::new();
    let key = require_machine_store(&mut project);
    release_next(&project, "v1.0.0");
    project.run_shell("nix build ./origin#library --out-link in-use");
    let list_store = || project.run_shell("ls nix/store").stdout;
    let before = list_store();

    let check =
        format!("cd origin; quorate rebuild --check --package app --state ../state --cache-key {key}");
    project.run_shell(&check);
    assert_eq!(project.take_steps(), "library image library image");

    // Without the folder that `sandbox-paths` names, no build works in the sandbox.
    project.run_shell("rm -r machine");
    ProgramOutput::from_command(&mut project.shell_command(&check))
        .exits(2)
        .notes("a Nix store of its own")
        .notes("/machine");
    assert_eq!(list_store(), before);
}

/// The state folder is mounted `noexec`, so it cannot hold a store. Nix cannot build as the root of a user namespace.
fn check_in_machine_store() {
    let project = FlakeProject::new();
    project.run_shell("mkdir state");
    let check = |packages: &str| {
        project.write_flake(&format!("{LIBRARY} {packages}"));
        project.upstream.commit_and_tag("v1.0.0");
        let script = "unshare --map-root-user --mount sh -euc 'mount -t tmpfs -o noexec state state; cd origin; \
             unshare --map-user=1 --map-group=1 quorate rebuild --check --package app --state ../state'";
        ProgramOutput::from_command(&mut project.shell_command(script)).notes(WARNING)
    };

    for app in [APP, IMPORTING_APP] {
        check(app).exits(0);
        assert_eq!(project.take_steps(), "library image library image");
    }
    check(r#"app = image "cat ${library} absent";"#).exits(3);
    check(r#"app = image "cat ${library} ${step "random" "head -c 16 /dev/urandom >$out"} >program";"#)
        .exits(1);

    // No link protects this build of the user.
    project.run_shell("nix build ./origin#library --no-link");
    project.take_steps();
    check(APP).exits(2).notes("-library").notes("noexec");
    assert_eq!(project.take_steps(), "");
    project.run_shell("test -e nix/store/*-library");
}

fn shared_state_folder() {
    let project = FlakeProject::new();
    project.run_shell(
        "mkdir -p state/nix/profiles state/nix/cache; echo mine | tee state/lock state/nix/cache/a",
    );
    let commit = release_next(&project, "v1.0.0");
    project.rebuild(&["--retry"]).exits(0);
    assert!(project.upstream.is_approved(&commit));
    assert_eq!(
        project.run_shell("cat state/lock state/nix/cache/a; ls state/nix").stdout,
        "mine\nmine\ncache\nprofiles\n"
    );

    // Version 0.4.0 had its store in the folder `nix`.
    project.run_shell(
        "rm -r state/nix/cache; cd state; mv quorate-nix/root nix; mv quorate-nix/checked-caches.json nix/caches.json",
    );
    release_next(&project, "v1.1.0");
    project.rebuild(&[]).exits(0);
    assert_eq!(project.take_steps(), "library image");
    assert_eq!(project.run_shell("ls state/nix").stdout, "profiles\n");
}

/// For `ssh://localhost`, Nix starts the program of the builder itself.
fn remote_builder() {
    let mut project = FlakeProject::new();
    let key = require_machine_store(&mut project);
    let folder = project.upstream.env.folder().display().to_string();
    project.upstream.install_script(
        "remote-store",
        &format!(
            "exec nix-store \"$@\" --store {folder}/nix/var/remote --option builders '' --option system-features remote \
             --option secret-key-files {folder}/remote.secret"
        ),
    );
    project.configure_nix(
        "builders = ssh://localhost?remote-program=$PWD/bin/remote-store - - 1 1 remote remote",
    );
    project.write_flake(&format!(
        r#"library = stepWith {{ requiredSystemFeatures = [ "remote" ]; }} "library" "echo code >$out"; {APP}"#
    ));
    let commit = project.release("v1.0.0");
    project.run_shell("nix-store --gc; nix-store --generate-binary-cache-key other other.secret other.pub");
    let _daemon = start_daemon(&project);

    let run = project.rebuild(&["--cache-key", &project.upstream.read("other.pub")]).exits(3);
    assert!(first_build_detail(&run).contains("was copied into the store"), "{}", run.stdout);
    project.rebuild(&["--cache-key", &key]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

fn without_namespaces() {
    let mut project = FlakeProject::new();
    project.configure_nix("sandbox = false");
    project.write_flake(&format!("{LIBRARY}\n{APP}"));
    // Without its sandbox, Nix does not mount `/machine`.
    project.run_shell("sed -i s,/machine/,$PWD/machine/, origin/*.nix");
    let commit = project.release("v1.0.0");

    let container = ["--dev-bind", "/", "/", "--unshare-user", "--disable-userns", "--cap-drop", "ALL"];
    let mut container = project.with_nix(project.upstream.rebuilder_command("bwrap".as_ref(), &container));
    container.args(["quorate", "rebuild", "--build-only", "builds"]);
    let built = project.upstream.without_key_files(|| ProgramOutput::from_command(&mut container)).exits(0);
    assert!(built.stderr.contains(WARNING), "{}", built.stderr);
    assert_eq!(project.take_steps(), "library image");

    project.rebuild(&["--sign-only", "builds", "--state", "signing"]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}
