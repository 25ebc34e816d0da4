//! Dockerfiles with `RUN` in the sandbox of `rebuild`, and machines on which the sandbox cannot work.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::ProgramOutput;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use serde_json::json;

use super::accounts::TestAccount;
use super::rebuild::{COPY, new_project, publish_and_vote, rebuild_command};
use super::reproducible::file_from_page;

const BUILD_IMAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/crates/init/src/templates/build-image");
/// Copies some programs of this machine to `origin/root`, instead of a base image.
const COPY_PROGRAMS: &str = "for name in sh bash cat chown grep id ls mkdir; do program=$(command -v $name); \
    install -D $program origin/root/bin/$name; \
    for library in $(ldd $program | grep -o '/[^ ]*'); do install -D $library origin/root$library; done; done";
const WITH_OWNERS: &str = "FROM scratch\nCOPY root /\n\
    RUN mkdir /data && echo secret >/shadow && chown 0:42 /shadow && chown 65534:65534 /data\n\
    USER 65534:65534\nRUN id -u >/data/user\n";

/// Prints each secret of the test that it reaches, and then fails. `HOME` and `PORT` are replaced.
const PROBE: &str = r#"status=0
reach() { name=$1; shift; if "$@" >/dev/null 2>&1; then echo "reached $name;"; status=9; fi; }
exists() { for root in '' /proc/[0-9]*/root; do test -e "$root$1" && return; done; }
reach key exists HOME/basement.key
reach login exists HOME/config.json
reach state exists HOME/state/lock
reach variable grep -aqs 'SETTING=privat[e]' /proc/[0-9]*/environ
reach process grep -aqs -e '-[-]min-free' /proc/[0-9]*/cmdline
reach descriptor sh -c 'ls -l /proc/[0-9]*/fd | grep -q "basement[.]key"'
reach network bash -c ': </dev/tcp/127.0.0.1/PORT'
exit $status"#;

#[derive(Clone, Copy)]
enum ImageBuildTool<'a> {
    Buildah,
    /// With the folder of its programs.
    BuildKit(&'a Path),
}

impl ImageBuildTool<'_> {
    /// Writes the project's files.
    fn prepare(self, project: &UpstreamProject, dockerfile: &str) {
        let script = if let Self::Buildah = self {
            file_from_page("build")
        } else {
            fs::read_to_string(BUILD_IMAGE).unwrap()
        };
        project.env.write("origin/build", script);
        project.env.write("origin/Dockerfile", dockerfile);
        project.env.edit_policy("targets", "agree = \"image\"\ntargets");
        ProgramOutput::from_command(&mut project.rebuilder_command("sh".as_ref(), &["-euc", COPY_PROGRAMS]))
            .exits(0);
    }

    /// Runs a shell line as an account, with this tool on `PATH`.
    fn run(self, project: &UpstreamProject, account: TestAccount, line: &str) -> ProgramOutput {
        let programs = match self {
            Self::Buildah => Vec::new(),
            Self::BuildKit(folder) => vec![folder.join("buildctl"), folder.join("buildkitd")],
        };
        let programs: Vec<&Path> = programs.iter().map(AsRef::as_ref).collect();
        let mut shell = project.rebuilder_command("sh".as_ref(), &["-euc", line]);
        shell.env("QUORATE_BUILD_PLATFORM", super::reproducible::architecture().1).env("SETTING", "private");
        account.run_with(project, &shell, &programs, "")
    }

    /// Builds and votes as root without a sandbox, as a CI job does.
    fn release(self, project: &UpstreamProject) -> String {
        project.env.write("storage.conf", {
            let store = project.env.path("store").display().to_string();
            format!("[storage]\ndriver = \"vfs\"\ngraphroot = \"{store}/root\"\nrunroot = \"{store}/run\"\n")
        });
        project.env.write(
            "containers.conf",
            "[containers]\ndefault_ulimits = [\"nofile=1024:1024\", \"nproc=4096:4096\"]\n",
        );
        project.git(&["commit", "--quiet", "--allow-empty", "--message", "first"]);
        let line = "export CONTAINERS_STORAGE_CONF=~/storage.conf CONTAINERS_CONF=~/containers.conf BUILDAH_ISOLATION=chroot; \
            unset DOCKER_CONFIG; cd origin; chmod -R u=rwX,go=rX .; RESULT=~/first SOURCE_DATE_EPOCH=1763700000 sh ./build; rm -rf ~/store";
        self.run(project, TestAccount::Root, line).exits(0);
        publish_and_vote(project, "first")
    }
}

type SandboxTest = fn(TestAccount, ImageBuildTool<'_>);

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let mut trials = Vec::new();
    for account in TestAccount::WITH_IDS {
        let tests: [(&str, SandboxTest); 2] =
            [("an_image_with_owners_gets_its_vote", owners), ("a_run_step_reads_no_secret", run_step)];
        for (name, test) in tests {
            let name = |tool| format!("rebuild_sandbox::{tool}::{name}");
            trials.extend([
                account.trial(peers, &name("buildah"), [Peer::Bwrap, Peer::Buildah], move |account, _| {
                    test(account, ImageBuildTool::Buildah);
                }),
                account.trial(
                    peers,
                    &name("buildkit"),
                    [Peer::Bwrap, Peer::Buildkit],
                    move |account, [_, folder]| {
                        test(account, ImageBuildTool::BuildKit(folder));
                    },
                ),
            ]);
        }
        let needs = [Peer::Bwrap, Peer::Buildah, Peer::Buildkit, Peer::BaseImages];
        let name = "dockerfiles::apt_get_runs_in_the_sandbox";
        trials.push(account.trial(peers, name, needs, |account, [_, _, buildkit, base_images]| {
            for tool in [ImageBuildTool::Buildah, ImageBuildTool::BuildKit(buildkit)] {
                debian(account, tool, &base_images.join("debian"));
            }
        }));
        let name = "rebuild_sandbox::files_of_other_ids_are_read_and_removed";
        trials.push(account.trial(peers, name, [Peer::Bwrap], |account, _| foreign_files(account)));
    }
    for account in TestAccount::ALL {
        let name = "rebuild_sandbox::the_home_folder_of_java_is_empty_and_writable";
        trials.push(account.trial(peers, name, [Peer::Bwrap], |account, _| java_home(account)));
    }
    let name = "rebuild_sandbox::a_failed_build_prints_the_line_that_fixes_it";
    trials.push(
        TestAccount::UserWithoutIds.trial(peers, name, [Peer::Bwrap, Peer::Buildah], |_, _| missing_ids()),
    );
    let name = "rebuild_sandbox::the_machine_is_checked_before_the_first_build";
    trials.push(
        TestAccount::UserWithIds.trial(peers, name, [Peer::Bwrap], |account, _| faulty_machines(account)),
    );
    trials
}

const REBUILD: &str = "quorate rebuild --key basement.key --min-free 0 --build 'sh ./build'";

fn owners(account: TestAccount, tool: ImageBuildTool<'_>) {
    let project = new_project();
    tool.prepare(&project, WITH_OWNERS);
    let commit = tool.release(&project);
    assert_eq!(list_build_statuses(&tool.run(&project, account, REBUILD).exits(0)), ["v1.0.0 voted"]);
    assert!(project.is_approved(&commit));
}

/// The base image is in the registry of the test, and the package in the image.
fn debian(account: TestAccount, tool: ImageBuildTool<'_>, base_image: &Path) {
    let project = new_project();
    let (host, base) = (project.env.host(), project.env.reference("debian"));
    project.env.quorate(&["push", base_image.to_str().unwrap(), &base]).exits(0);
    let steps = r"RUN mkdir -p /p/DEBIAN && printf 'Package: p\nVersion: 1\nArchitecture: all\n' >/p/DEBIAN/control && \
    dpkg-deb --build /p /tmp/p.deb && apt-get install -y /tmp/p.deb && useradd --create-home app
USER app
RUN dpkg -s p >~/installed && test $(stat -c %G /etc/shadow) = shadow";
    tool.prepare(&project, &format!("FROM {base}\n{steps}\n"));
    project
        .env
        .write("origin/registries.conf", format!("[[registry]]\nlocation = \"{host}\"\ninsecure = true\n"));
    publish_and_vote(&project, "origin/image.tar");
    let script =
        format!("CONTAINERS_REGISTRIES_CONF=$PWD/registries.conf sh ./build; rm -r \"$RESULT\"; {COPY}");
    tool.run(&project, account, &format!("quorate rebuild --key basement.key --network --build '{script}'"))
        .exits(0);
}

fn missing_ids() {
    let project = new_project();
    ImageBuildTool::Buildah.prepare(&project, WITH_OWNERS);
    ImageBuildTool::Buildah.release(&project);
    let failed = ImageBuildTool::Buildah.run(&project, TestAccount::UserWithoutIds, REBUILD).exits(3);
    failed.notes("add the line `home:165536:65536` to /etc/subuid and /etc/subgid");
    // This account has that line. The build is repeated without a pause.
    ImageBuildTool::Buildah.run(&project, TestAccount::UserWithIds, REBUILD).exits(0);
}

/// The probe runs in the command, and in a `RUN` step as root and as another user.
fn run_step(account: TestAccount, tool: ImageBuildTool<'_>) {
    let project = new_project();
    let port = project.env.host().rsplit(':').next().unwrap().to_owned();
    project.env.write(
        "origin/probe",
        PROBE.replace("HOME", project.env.folder().to_str().unwrap()).replace("PORT", &port),
    );
    project.env.write("config.json", "{}");
    tool.prepare(&project, "FROM scratch\nCOPY root probe /\nRUN sh /probe\nUSER 1000\nRUN sh /probe\n");
    let commit = publish_and_vote(&project, "origin/image.tar");
    let rebuild = |script: &str, options: &str| {
        let line = format!(
            "quorate rebuild --key basement.key --min-free 0 --build '{script}' {options} 3<basement.key"
        );
        tool.run(&project, account, &line)
    };
    // A step reaches the registry only with `--network`, and nothing else.
    let log = rebuild("sh ./build", "--network").exits(3).json()["builds"][0]["files"][0].clone();
    let log = fs::read_to_string(log.as_str().unwrap()).unwrap();
    assert!(
        log.contains("reached network;")
            && log.matches("reached ").count() == log.matches("reached network;").count(),
        "{log}"
    );
    rebuild(&format!("sh probe; sh ./build; rm -r \"$RESULT\"; {COPY}"), "").exits(0);
    assert!(project.is_approved(&commit));

    let unprotected = tool.run(&project, account, "sh origin/probe --min-free 3<basement.key").exits(9);
    assert_eq!(
        unprotected.stdout.lines().count(),
        PROBE.matches("\nreach ").count(),
        "{}",
        unprotected.stdout
    );
}

fn foreign_files(account: TestAccount) {
    let project = new_project();
    let commit = publish_and_vote(&project, "origin/image.tar");
    let hide =
        "mkdir -p ~/cache/module; chmod -R go= ~/cache /build/out/*; chown -R 1000:1000 ~/cache /build/out/*";
    let run = |script: &str| account.run(&project, &mut rebuild_command(&project, &["--build", script]));
    let failed = run(&format!("{COPY}; {hide}; exit 7")).exits(3);
    let log = failed.json()["builds"][0]["files"][0].clone();
    assert_eq!(fs::read_dir(Path::new(log.as_str().unwrap()).parent().unwrap()).unwrap().count(), 1);

    // A run that is killed leaves its files.
    let killed = format!("{COPY}; {hide}; touch /tmp/ready; sleep 600");
    let line = "quorate rebuild --key basement.key --build \"$0\" & \
        until [ -e state/builds/*/1/scratch/tmp/ready ]; do kill -0 $!; sleep 0.1; done; kill -KILL $!; wait";
    let mut shell = project.rebuilder_command("sh".as_ref(), &["-ec", line, &killed]);
    account
        .run(&project, shell.env("QUORATE_BUILD_PLATFORM", super::reproducible::architecture().1))
        .exits(0);

    run(&format!("{COPY}; {hide}")).exits(0);
    assert!(project.is_approved(&commit));
    assert_eq!(fs::read_dir(project.env.path("state/builds")).unwrap().count(), 0);
}

/// Maven begins by creating `.m2` in the folder that `/etc/passwd` has for its user.
fn java_home(account: TestAccount) {
    let project = new_project();
    let commit = publish_and_vote(&project, "origin/image.tar");
    let script = format!("{COPY}; cd ~root; test -z \"$(ls -A)\"; mkdir .m2");

    account.run(&project, &mut rebuild_command(&project, &["--build", &script])).exits(0);
    assert!(project.is_approved(&commit));
}

fn faulty_machines(account: TestAccount) {
    let project = new_project();
    publish_and_vote(&project, "origin/image.tar");
    let run = |change: &str, script: &str| {
        account.run_with(&project, &rebuild_command(&project, &["--build", script]), &[], change)
    };
    let hide = |program: &str| format!("mount --bind /dev/null \"$(command -v {program})\"");
    let kernel = |setting: &str, value: u8| {
        format!(
            "mount -t tmpfs settings /proc/sys/kernel; echo {value} >/proc/sys/kernel/{setting}; \
             mount --bind /bin/false \"$(command -v bwrap)\""
        )
    };
    for (change, expected) in [
        (hide("git"), "`apt-get install git`"),
        (hide("bwrap"), "`apt-get install bubblewrap`"),
        (
            kernel("apparmor_restrict_unprivileged_userns", 1),
            "sudo apparmor_parser --replace /etc/apparmor.d/quorate",
        ),
        (kernel("unprivileged_userns_clone", 0), "`sudo sysctl kernel.unprivileged_userns_clone=1`"),
    ] {
        let refused = run(&change, COPY).exits(2).notes(expected);
        assert!(!refused.stderr.contains("building"), "{}", refused.stderr);
    }

    let no_exec = "install -d -o home state; mount --bind state state; mount -o remount,bind,noexec state";
    run(no_exec, "cp /bin/true .; ./true").exits(3).notes("building").notes("mounted `noexec`");

    let chown = format!("chown 42 .; {COPY}");
    let failed = run(&hide("newuidmap"), &chown).exits(3).notes("`apt-get install uidmap`");
    let (before_build, _) = failed.stderr.split_once("\nbuilding ").unwrap();
    assert!(before_build.contains("warning: builds get no subordinate IDs"), "{}", failed.stderr);
    run("set -- --no-new-privs \"$@\"", &chown).exits(3).notes("remove `NoNewPrivileges=`");

    project.install_script("compiler", "true");
    let failed = run("", "echo one; echo two; compiler").exits(3);
    assert_eq!(failed.json()["builds"][0]["log"], json!(["one", "two", "sh: 1: compiler: not found"]));
    assert!(first_build_detail(&failed).ends_with("compiler: not found"), "{}", failed.stdout);
    failed.notes(&format!("add `--mount {}`", project.env.path("bin").display()));
    run("", &chown).exits(0);
}
