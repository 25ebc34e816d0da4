//! The two scripts of a build: `build.sh` of the CI jobs, and the `build-image` that `init` writes.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use libtest_mimic::Trial;
use quorate_support::peers::process::path_with_programs;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, clean_command, quorate_program, run_git};
use tempfile::TempDir;

use super::hosted_runner::{DOCKER_HUB, HostedRunner};
use super::manual::replace_printed;

const JOB_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.github/actions/build/build.sh");

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let name = |name: &str| format!("build_scripts::{name}");
    vec![
        peers.trial(&name("jobs_reset_the_modes_of_tracked_files"), [Peer::Bash], |_| reset_modes()),
        peers.trial(&name("only_old_times_of_tracked_paths_are_raised"), [Peer::Bash], |_| raise_times()),
        peers
            .trial(&name("a_shown_signature_is_not_taken_for_the_time"), [Peer::Bash], |_| show_signatures()),
        peers.trial(&name("a_git_tag_of_a_git_tag_gives_the_version"), [Peer::Bash], |_| find_nested_tag()),
        peers.trial(&name("the_result_is_outside_of_the_checkout"), [Peer::Bash], |_| place_result()),
        peers.trial(&name("a_build_gets_only_the_read_only_login"), [Peer::Bash], |_| pass_logins()),
        peers.trial(&name("a_flake_needs_only_the_programs_of_the_nix_image"), [Peer::Bash], |_| {
            use_nix_image();
        }),
        peers.trial(&name("each_command_needs_all_submodules"), [Peer::Bash], |_| leave_out_submodule()),
        peers.trial(&name("a_missing_lfs_file_stops_the_job"), [Peer::GitLfs], |_| require_lfs_files()),
        peers.trial(&name("each_system_gets_its_platform"), [Peer::Buildkit], select_platform),
        peers.trial(&name("another_version_of_buildkit_is_refused"), [Peer::Buildkit], check_version),
        peers.trial(&name("another_snapshotter_is_refused"), [Peer::Buildkit], check_snapshotter),
        peers.trial(&name("a_state_on_overlayfs_is_refused"), [Peer::Buildkit], build_on_overlay),
        peers.trial(
            &name("snapshotters_agree_on_removed_moved_and_linked_files"),
            [Peer::Buildkit],
            compare_snapshotters,
        ),
    ]
}

/// A git repository in a temporary home folder.
struct Checkout(TempDir);

impl Checkout {
    fn with_files(files: &[(&str, &str)]) -> Self {
        let checkout = Self(tempfile::tempdir().unwrap());
        run_git(checkout.0.path(), &["init", "--quiet", "app"]);
        for (file, text) in files {
            fs::create_dir_all(checkout.path(file).parent().unwrap()).unwrap();
            fs::write(checkout.path(file), text).unwrap();
        }
        checkout.commit();
        checkout
    }

    /// A project with a Dockerfile, and with the files of `init`.
    fn with_dockerfile(dockerfile: &str) -> Self {
        let checkout = Self::with_files(&[("Dockerfile", dockerfile)]);
        checkout.run_quorate(&["init", "--offline", "--source-uri=https://github.com/acme/app"]).exits(0);
        checkout
    }

    fn path(&self, file: &str) -> PathBuf {
        self.0.path().join("app").join(file)
    }

    fn commit(&self) {
        run_git(&self.path(""), &["add", "--all"]);
        run_git(&self.path(""), &["commit", "--quiet", "--allow-empty", "--message", "a"]);
    }

    fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = clean_command(program);
        command.current_dir(self.path("")).env("HOME", self.0.path());
        command
    }

    fn run_quorate(&self, arguments: &[&str]) -> ProgramOutput {
        ProgramOutput::from_command(self.command(quorate_program()).args(arguments))
    }

    /// Runs the build step of a CI job.
    fn run_job(&self, build: &str, variables: &[(&str, &str)]) -> ProgramOutput {
        let mut job = self.command("bash");
        let commit = run_git(&self.path(""), &["rev-parse", "HEAD"]);
        let runner = HostedRunner::github(&self.0.path().join("runner"), DOCKER_HUB);
        job.envs(runner.with_github_job("https://github.com", "v1.0.0", &commit).variables);
        job.arg(JOB_SCRIPT).envs([
            ("BUILD", build),
            ("RESULT", "result"),
            ("KEEP", "../kept"),
            ("OUTPUT", "app"),
        ]);
        ProgramOutput::from_command(job.envs(variables.iter().copied()))
    }

    /// Runs `build-image`, which writes the image to `../NAME`.
    fn run_script(&self, buildkit: &Path, name: &str, variables: &[(&str, &str)]) -> ProgramOutput {
        self.run_with_buildkit(
            self.command("sh").arg("build-image").envs(variables.iter().copied()),
            buildkit,
            name,
        )
    }

    fn run_with_buildkit(&self, command: &mut Command, buildkit: &Path, name: &str) -> ProgramOutput {
        let programs = tempfile::tempdir().unwrap();
        let path =
            path_with_programs(programs.path(), &[&buildkit.join("buildkitd"), &buildkit.join("buildctl")]);
        ProgramOutput::from_command(command.env("PATH", path).env("RESULT", self.0.path().join(name)))
    }

    fn choose_snapshotter(&self, snapshotter: &str) {
        let script = fs::read_to_string(self.path("build-image")).unwrap();
        let chosen =
            replace_printed(&script, "\nsnapshotter=overlayfs\n", &format!("\nsnapshotter={snapshotter}\n"));
        fs::write(self.path("build-image"), chosen).unwrap();
    }
}

fn reset_modes() {
    let checkout = Checkout::with_files(&[("www/-page", ""), ("run", "")]);
    let set_mode =
        |file: &str, mode| fs::set_permissions(checkout.path(file), fs::Permissions::from_mode(mode));
    symlink("untracked", checkout.path("link")).unwrap();
    checkout.commit();
    fs::write(checkout.path("untracked"), "").unwrap();
    for (file, mode) in [("www", 0o2777), ("www/-page", 0o666), ("run", 0o700), ("untracked", 0o600)] {
        set_mode(file, mode).unwrap();
    }
    let run =
        checkout.run_job("touch \"$RESULT\"; stat --format=%a www www/-page run untracked \"$RESULT\"", &[]);
    assert_eq!(run.exits(0).stdout, "755\n644\n755\n600\n644\n");
}

fn raise_times() {
    const RAISED: [&str; 9] =
        [".", "www", "www/-a b\nc", "link", "dangling", "moved", "theme", "theme/.git", "theme/css/site.css"];
    const UNTRACKED: [&str; 4] = ["www/untracked", "../outside", "../outside/file", ".git/HEAD"];

    let theme = Checkout::with_files(&[("css/site.css", "")]);
    let checkout = Checkout::with_dockerfile("FROM scratch\n");
    let run_shell = |script: &str| {
        run_successfully(checkout.command("sh").args(["-euc", script, "sh"]).arg(theme.path("")));
    };
    run_shell(
        "mkdir www moved; touch 'www/-a b\nc' moved/file deleted new; ln -s ../outside link; ln -s absent dangling
        git -c protocol.file.allow=always submodule --quiet add \"$1\" theme",
    );
    checkout.commit();
    run_shell("rm deleted; touch www/untracked; mv moved ../outside; ln -s ../outside moved");

    let commit_time: i64 = run_git(&checkout.path(""), &["log", "-1", "--format=%ct"]).parse().unwrap();
    let read_time = |path: &str| fs::symlink_metadata(checkout.path(path)).unwrap().mtime();
    let check_run = |run: &dyn Fn() -> ProgramOutput| {
        run_successfully(checkout.command("touch").args(["-h", "--date=@1000"]).args(RAISED).args(UNTRACKED));
        run_shell(&format!("touch --date=@{} new", commit_time + 1));
        run();
        assert_eq!(RAISED.map(read_time), [commit_time; RAISED.len()]);
        assert_eq!(UNTRACKED.map(read_time), [1000; UNTRACKED.len()]);
        assert_eq!(read_time("new"), commit_time + 1);
    };
    let run_script = |arguments: &[&str]| {
        ProgramOutput::from_command(checkout.command("sh").arg("build-image").args(arguments))
    };

    check_run(&|| run_script(&["--settings"]).exits(0));
    check_run(&|| run_script(&[]).exits(1).notes("RESULT is not set"));
    check_run(&|| checkout.run_job("true", &[("KEEP", "")]).exits(0));
}

fn show_signatures() {
    let checkout = Checkout::with_dockerfile("FROM scratch\n");
    let git = |arguments: &[&str]| run_git(&checkout.path(""), arguments);
    let epoch = git(&["log", "-1", "--format=%ct"]);

    // git also prints a line about a signature that it cannot verify.
    let signature = "\ngpgsig -----BEGIN SSH SIGNATURE-----\n -----END SSH SIGNATURE-----\n\n";
    fs::write(checkout.path("../signed"), git(&["cat-file", "commit", "HEAD"]).replace("\n\n", signature))
        .unwrap();
    git(&["update-ref", "HEAD", &git(&["hash-object", "-w", "-t", "commit", "../signed"])]);

    let print_settings = || {
        ProgramOutput::from_command(checkout.command("sh").args(["build-image", "--settings"]))
            .exits(0)
            .stdout
    };
    let usual_settings = print_settings();
    git(&["config", "log.showSignature", "true"]);
    assert_ne!(git(&["log", "-1", "--format=%ct"]), epoch);

    assert_eq!(print_settings(), usual_settings);
    assert_eq!(checkout.run_job("printf %s \"$SOURCE_DATE_EPOCH\"", &[("KEEP", "")]).exits(0).stdout, epoch);
}

fn find_nested_tag() {
    let checkout = Checkout::with_dockerfile("FROM scratch\n");
    let git = |arguments: &[&str]| run_git(&checkout.path(""), arguments);
    git(&["checkout", "--quiet", "--detach"]);
    checkout.commit();
    git(&["tag", "--message=a", "candidate"]);
    git(&["tag", "--message=a", "v1.4.2", "candidate"]);
    git(&["tag", "--delete", "candidate"]);

    let run = ProgramOutput::from_command(checkout.command("sh").args(["build-image", "--settings"]));
    run.exits(0).notes("building 1.4.2 from");
}

fn place_result() {
    let checkout = Checkout::with_files(&[("services/api/image", "api")]);
    let outside = "cd services/api; cp image \"$RESULT\"; test -z \"$(git status --porcelain)\"";
    for (build, image) in [
        (outside, "api"),
        ("printf old >result", "old"),
        ("printf pwd >\"$PWD/$RESULT\"", "pwd"),
        ("printf dot >\"./$RESULT\"", "dot"),
    ] {
        checkout.run_job(build, &[]).exits(0);
        assert_eq!(
            run_successfully(checkout.command("tar").args(["-xOf", "../kept/app.tar", "result"])),
            image.as_bytes()
        );
        fs::remove_file(checkout.path("result")).unwrap();
    }
    checkout.run_job("true", &[]).exits(2).notes("the build wrote no image");
}

fn leave_out_submodule() {
    let origin = Checkout::with_files(&[("build-image", "touch \"$RESULT\"")]);
    let [private, public] = ["private", "public"].map(|name| {
        let library = Checkout::with_files(&[("file", name)]);
        let url = format!("file://{}", library.path("").display());
        run_git(
            &origin.path(""),
            &["-c", "protocol.file.allow=always", "submodule", "--quiet", "add", &url, name],
        );
        library
    });
    origin.commit();
    drop(private);

    let build_clone = |build: &str| {
        let clone = Checkout(tempfile::tempdir().unwrap());
        run_git(clone.0.path(), &["clone", "--quiet", origin.path("").to_str().unwrap(), "app"]);
        clone.run_job(build, &[("GIT_ALLOW_PROTOCOL", "file")])
    };
    let own_command = "cp public/file \"$RESULT\"; test -z \"$(git status --porcelain)\"";
    for build in [own_command, "sh ./build-image"] {
        build_clone(build).exits(2).notes("cannot fetch the submodules");
    }

    let change_entry = |change: &[&str]| {
        run_git(&origin.path(""), &[&["config", "--file", ".gitmodules"], change].concat());
        origin.commit();
    };
    change_entry(&["submodule.private.update", "none"]);
    build_clone(own_command).exits(0);
    change_entry(&["--remove-section", "submodule.private"]);
    build_clone(own_command).exits(0).notes("the submodule private stays empty");
    drop(public);
}

fn pass_logins() {
    let checkout = Checkout::with_files(&[]);
    run_git(&checkout.path(""), &["remote", "add", "origin", "https://ci:job-token@git.example/acme/app"]);
    let build = "env; cat /proc/$PPID/environ .git/config \"$DOCKER_CONFIG/config.json\"; touch \"$RESULT\"";
    let variables = [
        ("SOURCE_SERVER", "https://git.example"),
        ("SOURCE_LOGIN", "ci:job-token"),
        ("CI_REPOSITORY_URL", "https://ci:job-token@git.example/acme/app"),
        ("PULL_LOGIN", "docker.io=a:b\nr.example:5000=c:d=:e"),
    ];
    let seen = checkout.run_job(build, &variables).exits(0).stdout;
    let logins =
        r#"{"auths":{"https://index.docker.io/v1/":{"auth":"YTpi"},"r.example:5000":{"auth":"YzpkPTpl"}}}"#;
    assert!(seen.contains(logins) && seen.contains("url = https://git.example/acme/app"), "{seen}");
    assert!(!seen.contains("job-token"), "{seen}");
    let refused =
        checkout.run_job(build, &[("PULL_LOGIN", "user:password-1")]).exits(2).notes("HOST=USER:PASSWORD");
    assert!(!refused.stderr.contains("password-1"), "{}", refused.stderr);
}

fn require_lfs_files() {
    let origin = Checkout::with_files(&[(".gitattributes", "*.bin filter=lfs\n")]);
    run_git(&origin.path(""), &["lfs", "install", "--local"]);
    fs::write(origin.path("model.bin"), "weights").unwrap();
    origin.commit();
    let build_clone = || {
        let clone = Checkout(tempfile::tempdir().unwrap());
        run_git(
            clone.0.path(),
            &["clone", "--quiet", &format!("file://{}", origin.path("").display()), "app"],
        );
        clone.run_job("tail --bytes=7 model.bin >&2; touch \"$RESULT\"", &[])
    };
    build_clone().exits(0).notes("weights");
    fs::remove_dir_all(origin.path(".git/lfs/objects")).unwrap();
    build_clone().exits(2).notes("cannot fetch the LFS files");
}

fn select_platform([buildkit]: [&Path; 1]) {
    let checkout = Checkout::with_dockerfile("FROM scratch\nCOPY Dockerfile /\n");
    for system in ["aarch64-linux", "armv7l-linux", "i686-linux", "riscv64-linux"] {
        checkout.run_script(buildkit, system, &[("SYSTEM", system)]).exits(0);
        let image = format!("../{system}");
        checkout.run_quorate(&["push", &image, "r.example/app", "--dry-run", "--platform", system]).exits(0);
    }
}

fn check_version([buildkit]: [&Path; 1]) {
    let checkout = Checkout::with_dockerfile("FROM scratch\n");
    let script = fs::read_to_string(checkout.path("build-image")).unwrap();
    let installed = quorate_init::BUILDKIT_VERSION;
    fs::write(checkout.path("build-image"), script.replace(installed, "v0.1.0")).unwrap();
    let no_docker = format!("unix://{}", checkout.path("absent").display());
    let run = checkout.run_script(buildkit, "image", &[("DOCKER_HOST", &no_docker)]).exits(1);
    run.notes(&format!("the build needs BuildKit v0.1.0, and PATH has {installed}"));
}

fn check_snapshotter([buildkit]: [&Path; 1]) {
    let checkout = Checkout::with_dockerfile("FROM scratch\nCOPY Dockerfile /\n");
    let run =
        checkout.run_script(buildkit, "image", &[("BUILDKITD_FLAGS", "--oci-worker-snapshotter=native")]);
    let run = run.exits(1).notes("needs the snapshotter overlayfs").notes("has native");
    assert!(run.stderr.lines().last().unwrap().starts_with("hint: start buildkitd with"), "{}", run.stderr);
    assert!(!checkout.path("../image").exists());

    checkout.choose_snapshotter("auto");
    checkout.run_script(buildkit, "image", &[]).exits(1).notes("set snapshotter=overlayfs");
}

/// As in a container, the temporary folder is on overlayfs.
fn build_on_overlay([buildkit]: [&Path; 1]) {
    const MOUNT_OVERLAY: &str = "mount -t tmpfs tmpfs /var/lib; cd /var/lib; mkdir lower upper work tmp
        mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay tmp; export TMPDIR=/var/lib/tmp; cd -";

    let checkout = Checkout::with_dockerfile("FROM scratch\nCOPY Dockerfile /a\nCOPY Dockerfile /b\n");
    let build = |preparation: &str| {
        let script = format!("{MOUNT_OVERLAY}; {preparation}; sh build-image");
        let mut container = checkout.command("unshare");
        container.args(["--map-root-user", "--mount", "sh", "-euc", &script]);
        checkout.run_with_buildkit(&mut container, buildkit, "image")
    };

    build("true")
        .exits(1)
        .notes("cannot mount the snapshotter overlayfs")
        .notes("a volume at /var/lib/buildkit");
    assert!(!checkout.path("../image").exists());

    fs::create_dir(checkout.path("../volume")).unwrap();
    build("mkdir /var/lib/buildkit; mount --bind ../volume /var/lib/buildkit").exits(0);
    assert_eq!(fs::read_dir(checkout.path("../volume")).unwrap().count(), 0);

    checkout.choose_snapshotter("native");
    build("true").exits(0);
}

/// Without a base image, no folder is older than the commit, and both snapshotters give one image.
fn compare_snapshotters([buildkit]: [&Path; 1]) {
    let checkout = Checkout::with_dockerfile(
        "FROM scratch\nCOPY root /\n\
         RUN mkdir -p a/b c d && echo 1 >a/b/f && echo 2 >c/f && echo 3 >d/f && echo 4 >same\n\
         RUN rm -r a && mkdir a && mv c moved && ln d/f link && chmod 644 same\n",
    );
    let copy = "for file in $0 $(ldd $0 | grep -o '\\s/[^ ]*'); do install -D $file root$file; done";
    run_successfully(checkout.command("sh").args([
        "-c",
        copy,
        "/bin/sh /bin/mkdir /bin/rm /bin/mv /bin/ln /bin/chmod",
    ]));
    checkout.run_script(buildkit, "overlayfs", &[]).exits(0);
    checkout.choose_snapshotter("native");
    checkout.run_script(buildkit, "native", &[]).exits(0);
    checkout.run_quorate(&["compare", "../overlayfs", "../native"]).exits(0);
}

/// The job image for a flake is `nixos/nix`, which has neither sed nor awk. A script stands in for Nix, and asks git for the
/// login of a private input.
fn use_nix_image() {
    const PROGRAMS: &str = "basename bash cat dirname env git grep head mkdir realpath rm sh tar tr";
    const NIX: &str = r#"#!/bin/sh
case $1 in
show-config) echo 'access-tokens = earlier.example=1' ;;
build) echo image >"$3"; echo "$NIX_CONFIG"; echo url=https://git.example | git credential fill ;;
esac
"#;

    let checkout = Checkout::with_files(&[("flake.nix", "{}")]);
    let folder = checkout.0.path().join("bin");
    fs::create_dir(&folder).unwrap();
    for name in PROGRAMS.split(' ') {
        let mut files = std::env::split_paths(&std::env::var_os("PATH").unwrap())
            .map(|at| at.join(name))
            .collect::<Vec<_>>();
        files.retain(|file| file.exists());
        symlink(&files[0], folder.join(name)).unwrap();
    }
    fs::write(folder.join("nix"), NIX).unwrap();
    fs::set_permissions(folder.join("nix"), fs::Permissions::from_mode(0o755)).unwrap();

    let mut job = checkout.command("bash");
    job.arg(JOB_SCRIPT).env("PATH", &folder).env("PULL_LOGIN", "git.example=ci:read-only");
    job.envs([("OUTPUT", ".#app-image"), ("RESULT", "result"), ("KEEP", "kept"), ("TAKE", "yes")]);
    job.envs(["BUILD", "FOLDER", "CACHIX_NAME"].map(|name| (name, "")));
    let printed = ProgramOutput::from_command(&mut job).exits(0).stdout;
    assert!(printed.contains("git.example=PAT:read-only earlier.example=1"), "{printed}");
    assert!(printed.contains("password=read-only"), "{printed}");
}
