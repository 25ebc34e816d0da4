//! Runs the scripts that release quorate as `.github/workflows/publish.yml` does, with servers on loopback.
//!
//! Minimal programs for both architectures replace the real program.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_bed::image::minimal_elf;
use quorate_bed::issuer::github_job;
use quorate_bed::{Fulcio, Issuer, keyless_root};
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{AMD64, ARM64, ProgramOutput, TestEnv, clean_command, describe_cell};

use super::pinned_copy;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const VERSION: &str = env!("CARGO_PKG_VERSION");
const PROJECT: &str = "Acme/quorate";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("publish::a_project_releases_with_a_pinned_copy", [Peer::Act], |[act]| {
            pinned_copy::release_with_pinned_copy(act);
        }),
        peers.trial("publish::a_repeated_job_finishes_the_archives", [Peer::Act], |[act]| {
            pinned_copy::repeat_job_for_archives(act);
        }),
        peers.trial("publish::each_upload_needs_its_token", [Peer::Act], |[act]| {
            pinned_copy::upload_with_one_token(act);
        }),
        peers.trial("publish::an_image_releases_itself", [Peer::Bash, Peer::Crane], |[_, crane]| {
            release_own_image(crane);
        }),
        peers.trial("publish::the_previous_release_promotes", [Peer::Bash], |_| build_previous_release()),
        peers.trial("publish::the_image_is_reproducible", [Peer::Bash], |_| {
            check_deterministic_images();
        }),
        peers.trial("publish::a_program_that_could_not_start_gets_no_image", [Peer::Bash], |_| {
            check_startable_programs();
        }),
        peers.trial("publish::archives_are_where_binstall_looks", [Peer::Bash], |_| check_binstall_names()),
        peers.trial("publish::the_packages_are_reproducible", [Peer::Bash], |_| same_packages()),
        peers.trial("publish::jobs_download_the_pinned_program", [Peer::Bash], |_| download_program()),
        peers.trial("publish::a_repeated_job_stages_the_remaining_npm_packages", [Peer::Bash], |_| {
            stage_on_npm();
        }),
    ]
}

/// Makes the images of both architectures, below `folder`.
fn make_images(folder: &Path) {
    for (architecture, _) in [AMD64, ARM64] {
        let program = folder.join(format!("program-{architecture}"));
        fs::write(&program, minimal_elf(architecture)).unwrap();
        let image = folder.join(format!("image-{architecture}"));
        run_successfully(dist_command().arg("image").args([&program, Path::new(architecture), &image]));
    }
}

fn dist_command() -> Command {
    clean_command(format!("{ROOT}/.ci/dist"))
}

fn release_own_image(crane: &Path) {
    let env = TestEnv::start();
    let issuer = Issuer::start("https://token.actions.githubusercontent.com");
    let fulcio = Fulcio::start(&[&issuer]);
    let root = keyless_root(&[&env.bed.log], &[], &[&env.bed.tsa], &[&fulcio]);
    env.write("root.json", root.to_string());
    make_images(env.folder());
    make_packages(env.folder());
    let head = run_successfully(clean_command("git").args(["-C", ROOT, "rev-parse", "HEAD"]));
    let commit = String::from_utf8(head).unwrap().trim().to_owned();
    let image = format!("{}/acme/quorate", env.host());
    let tag = format!("v{VERSION}");

    // Runs `.ci/publish` as a job for `git_tag` does.
    let publish = |git_tag: &str, words: &[&str]| {
        let git_ref = format!("refs/tags/{git_tag}");
        let job = github_job(PROJECT, "publish.yml", &git_ref, &commit);
        env.write("job.token", issuer.token(&job));
        let mut command = env.script_command(Path::new(ROOT).join(".ci/publish").as_path(), words);
        command
            .env("IMAGE", &image)
            .env("GITHUB_REPOSITORY", PROJECT)
            .env("GITHUB_REF_NAME", git_tag)
            .env("GITHUB_SHA", &commit)
            .env("QUORATE_IDENTITY_TOKEN", env.path("job.token"))
            .env("QUORATE_FULCIO_URL", fulcio.url())
            // In a real job, quorate infers these values from the checkout and the runner.
            .env("QUORATE_NO_INFER", "true")
            .env("QUORATE_COMMIT", &commit)
            .env("QUORATE_SEQUENCE", "1763700000")
            .env("QUORATE_SOURCE_URI", format!("git+https://github.com/{PROJECT}"))
            .env("QUORATE_REF", git_ref);
        ProgramOutput::from_command(&mut command)
    };
    let named = |tag: &str| {
        let run = env.quorate(&["resolve", &format!("{image}:{tag}")]);
        (run.code == 0).then(|| run.stdout.trim().to_owned())
    };

    // If the git tag is not the version, the script stops before any request.
    let run = publish("v99.0.0", &["candidate", "."]).exits(2);
    assert!(run.stderr.contains(&format!("the tag is v99.0.0, and Cargo.toml has version {VERSION}")));
    assert!(env.bed.registry.requests().is_empty());

    // A candidate gets no release tag.
    let run = publish(&tag, &["candidate", "."]).exits(0);
    assert!(run.stdout.contains("quorum-below-two"), "no warning about the weak policy: {}", run.stdout);
    let candidate = named(&format!("git-{commit}")).unwrap();
    assert_eq!((named("latest"), named(VERSION)), (None, None));

    publish(&tag, &["promote"]).exits(0);
    assert_eq!((named("latest"), named(VERSION)), (Some(candidate.clone()), Some(candidate)));

    // A repeated job only writes the candidate again, by tag and by digest. It signs no second vote.
    env.bed.registry.clear_requests();
    publish(&tag, &["candidate", "."]).exits(0);
    let (candidate, logged) = (format!("/manifests/git-{commit}"), env.bed.registry.writes());
    let is_candidate = |path: &str| path.contains(&candidate) || path.contains("/manifests/sha256:");
    assert!(logged.iter().all(|write| is_candidate(&write.path)), "{logged:?}");
    env.bed.registry.clear_requests();
    publish(&tag, &["promote"]).exits(0);
    assert!(env.bed.registry.writes().is_empty(), "{:?}", env.bed.registry.writes());

    // The vote of another workflow of the same project does not count.
    let policy = fs::read_to_string(format!("{ROOT}/.ci/release.toml")).unwrap();
    let policy = policy.replace("@IMAGE@", &image).replace("@REPOSITORY@", PROJECT);
    env.write("quorate.toml", policy.replace("publish.yml", "other.yml"));
    let verified = env.quorate(&["verify", &format!("{image}:{VERSION}"), "-o", "json"]).exits(1).json();
    assert_eq!(
        (verified["verdict"].as_str(), describe_cell(&verified, "linux/amd64", "github").as_str()),
        (Some("short"), "missing")
    );
    env.write("quorate.toml", policy);
    let verified = env.quorate(&["verify", &format!("{image}:{VERSION}"), "-o", "json"]).exits(0).json();
    assert_eq!(describe_cell(&verified, "linux/arm64", "github"), "counted");

    // The votes cover every package, as RELEASING.md describes.
    fs::copy(env.path("quorate.toml"), env.path("release.toml")).unwrap();
    let page = fs::read_to_string(format!("{ROOT}/RELEASING.md")).unwrap();
    let (_, section) = page.split_once("## Check the published files").unwrap();
    let check = section.split("```").nth(1).unwrap().strip_prefix("sh").unwrap().replace("VERSION", VERSION);
    let check = check.replace("ghcr.io/OWNER/quorate", &image).replace("crane", crane.to_str().unwrap());
    let run = || ProgramOutput::from_command(&mut env.script_command("bash".as_ref(), &["-c", &check]));
    assert!(run().exits(0).stdout.contains("_amd64.deb: OK"));
    env.write(&format!("quorate_{VERSION}_amd64.deb"), "another package");
    run().exits(1);
}

/// Makes the archives and packages of all targets, with a script as the program. Returns `SHA256SUMS`.
fn make_packages(folder: &Path) -> String {
    let archives = r#"for name in quorate-v$0-{x86_64,aarch64}-{unknown-linux-musl,apple-darwin}; do
        mkdir -p "$name"/{man,completions}
        touch "$name"/{LICENSE,THIRD-PARTY-LICENSES,README.md,man/quorate.1,completions/quorate.{bash,fish,zsh}}
        printf '#!/bin/sh\necho %s\n' "$name" | install /dev/stdin "$name/quorate"
        tar --create --sort=name --mtime=@0 "$name" | gzip --no-name >"$name.tar.gz"
    done"#;
    run_successfully(clean_command("bash").args(["-euc", archives, VERSION]).current_dir(folder));
    String::from_utf8(run_successfully(dist_command().arg("packages").arg(folder))).unwrap()
}

fn same_packages() {
    let [one, two] = [(); 2].map(|()| make_packages(tempfile::tempdir().unwrap().path()));
    assert_eq!(one, two);
    let number = |end: &str| one.lines().filter(|line| line.ends_with(end)).count();
    assert_eq!([".tar.gz", ".whl", ".tgz", ".deb"].map(number), [4, 4, 5, 2]);
    assert_eq!([" quorate_oci-", " quorate-oci-"].map(|name| one.matches(name).count()), [4, 5], "{one}");
}

/// A stand-in for npm has one published and one staged package. It prints each further package that the script stages.
fn stage_on_npm() {
    let env = TestEnv::start();
    make_packages(env.folder());
    let npm = format!(
        r#"#!/bin/sh
        case "$*" in
        "view quorate-oci-linux-x64@{VERSION} version") echo {VERSION} ;;
        "stage list --json") echo '[{{"packageName": "quorate-oci-darwin-x64", "version": "{VERSION}"}},
            {{"packageName": "quorate-oci", "version": "0.0.1"}}]' ;;
        "stage publish --tag latest /"*) echo "staging ${{5##*/}}" ;;
        *) exit 1 ;;
        esac"#
    );
    fs::create_dir(env.path("tools")).unwrap();
    env.write("tools/npm", npm);
    fs::set_permissions(env.path("tools/npm"), fs::Permissions::from_mode(0o755)).unwrap();
    let mut publish = env.script_command(Path::new(ROOT).join(".ci/publish").as_path(), &["npm", "."]);
    publish
        .env("PATH", format!("{}:{}", env.path("tools").display(), std::env::var("PATH").unwrap()))
        .env("GITHUB_REPOSITORY", PROJECT)
        .env("GITHUB_REF_NAME", format!("v{VERSION}"))
        .env("GITHUB_SHA", quorate_support::COMMIT);
    let printed = ProgramOutput::from_command(&mut publish).exits(0).stdout;
    let mut staged: Vec<&str> = printed.lines().filter_map(|line| line.strip_prefix("staging ")).collect();
    staged.sort_unstable();
    assert_eq!(
        staged,
        ["", "darwin-arm64-", "linux-arm64-"].map(|platform| format!("quorate-oci-{platform}{VERSION}.tgz"))
    );
}

/// The GitHub action and the GitLab component, on a machine without `quorate`.
fn download_program() {
    let folder = tempfile::tempdir().unwrap();
    make_packages(folder.path());
    let bash = |script: &str| {
        let mut bash = clean_command("bash");
        bash.args(["-ec", script]).current_dir(&folder).env("ROOT", ROOT).env("SOURCE", ROOT);
        bash.env("PATH", format!("{}/tools:/usr/bin:/bin", folder.path().display()));
        ProgramOutput::from_command(bash.env("QUORATE_JOB_SOURCE", "git.example/acme/quorate@0123"))
    };
    bash(r#"(cd "$ROOT" && cp -r --parents .ci Cargo.toml .github/actions/setup templates "$OLDPWD")
        git init --quiet && git -c user.name=a -c user.email=a@r.example commit --quiet --allow-empty --message one
        printf '#!/bin/sh\necho "cargo $*"; exit 42\n' | install -D /dev/stdin tools/cargo"#)
    .exits(0);
    let jobs = [
        "TEMP=$(mktemp -d -p .) FOLDER= EARLIER= KEEP= BUILD_WITH=cargo GITHUB_PATH=path bash .github/actions/setup/setup.sh",
        r"export TMPDIR=$PWD; . <(sed -n '/- &install/,/^    - / s/^      //p' templates/quorate/template.yml); quorate",
    ];
    let all = |code: i32, text: &str| {
        for job in jobs {
            let run = bash(job).exits(code);
            assert!((run.stdout + &run.stderr).contains(text), "{job}");
        }
    };
    all(42, "cargo install --locked");
    bash(".ci/dist pin \"file://$PWD\" SHA256SUMS").exits(0);
    all(0, &format!("quorate-v{VERSION}-{}-unknown-linux-musl", std::env::consts::ARCH));
    bash("echo more | tee --append ./*.tar.gz").exits(0);
    all(1, "has the SHA-256");
    bash("rm ./*.tar.gz").exits(0);
    all(42, "cargo install --locked");
}

/// The program that promotes is built from the last finished release before this commit, if there is one.
fn build_previous_release() {
    let env = TestEnv::start();
    fs::create_dir_all(env.path("project/.ci")).unwrap();
    fs::copy(format!("{ROOT}/.ci/publish"), env.path("project/.ci/publish")).unwrap();
    let git = |words: &[&str]| {
        let mut git = clean_command("git");
        git.args(["-c", "user.name=a", "-c", "user.email=a@r.example"]).args(words);
        run_successfully(git.current_dir(env.path("project")).env("HOME", env.folder()));
    };
    // A stand-in for cargo installs the file `version` as the program.
    fs::create_dir(env.path("tools")).unwrap();
    env.write(
        "tools/cargo",
        "#!/bin/sh\n[ \"$*\" = \"install --locked --path . --root $6\" ]\nmkdir -p \"$6/bin\"\ncp version \"$6/bin/quorate\"\n",
    );
    fs::set_permissions(env.path("tools/cargo"), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", env.path("tools").display(), std::env::var("PATH").unwrap());
    git(&["init", "--quiet"]);
    for (version, before, is_finished) in [
        ("v1.0.0", "v1.0.0", false),
        ("v1.0.1", "v1.0.1", true),
        ("v1.1.0", "v1.0.1", false),
        ("v1.2.0", "v1.0.1", true),
        ("v1.3.0", "v1.3.0", true),
        ("v1.4.0", "v1.3.0", true),
    ] {
        env.write("project/version", version);
        env.write("project/Cargo.toml", format!("version = \"{}\"\n", &version[1..]));
        git(&["add", "--all"]);
        git(&["commit", "--quiet", "--message", version]);
        git(&["tag", version]);
        let gate = env.path(&format!("gate-{version}"));
        let mut publish = clean_command(env.path("project/.ci/publish"));
        publish
            .arg("gate")
            .arg(&gate)
            .env("PATH", &path)
            .env("HOME", env.folder())
            .env("SELF_SIGNED_TAG", "v1.3.0");
        ProgramOutput::from_command(publish.env("GITHUB_REF_NAME", "v9.0.0"))
            .exits(2)
            .notes("Cargo.toml has version");
        run_successfully(publish.env("GITHUB_REF_NAME", version));
        assert_eq!(fs::read_to_string(gate.join("bin/quorate")).unwrap(), before, "{version}");
        if is_finished {
            git(&["tag", &format!("ci-{version}")]);
        }
    }
}

fn check_deterministic_images() {
    let env = TestEnv::start();
    let digests = ["one", "two"].map(|name| {
        let folder = env.path(name);
        fs::create_dir(&folder).unwrap();
        make_images(&folder);
        [AMD64, ARM64].map(|(architecture, _)| {
            let image = folder.join(format!("image-{architecture}"));
            let pushed = env.quorate(&[
                "push",
                image.to_str().unwrap(),
                "r.example/quorate",
                "--dry-run",
                "-o",
                "json",
            ]);
            let pushed = pushed.exits(0).json();
            assert_eq!(pushed["descriptor"]["platform"]["architecture"], architecture);
            pushed["image"]["digest"].as_str().unwrap().to_owned()
        })
    });
    assert_eq!(digests[0], digests[1]);
    assert_ne!(digests[0][0], digests[0][1]);
    assert!(env.bed.registry.requests().is_empty());
}

/// The image has no C library, so its program must be static, and for the right architecture.
fn check_startable_programs() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name);
    fs::write(file("arm64"), minimal_elf("arm64")).unwrap();
    fs::write(file("script"), "#!/bin/sh\n").unwrap();
    let image = |program: &Path, architecture: &str| {
        dist_command().arg("image").args([program, Path::new(architecture), &file("image")]).output().unwrap()
    };
    for (program, architecture, why) in [
        (Path::new("/bin/sh"), "amd64", "needs the C library"),
        (&file("arm64"), "amd64", "is not a program for amd64"),
        (&file("script"), "amd64", "is not a program for Linux"),
        (&file("arm64"), "sparc", "is not an architecture"),
    ] {
        let output = image(program, architecture);
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && printed.contains(why), "{printed}");
        assert!(!file("image").exists(), "{why}");
    }
    assert!(image(&file("arm64"), "arm64").status.success());
}

/// Each archive of the workflow has the name and the folder that the metadata for `cargo binstall` states.
fn check_binstall_names() {
    let manifest: toml::Table = fs::read_to_string(format!("{ROOT}/Cargo.toml")).unwrap().parse().unwrap();
    let told = &manifest["package"]["metadata"]["binstall"];
    let workflow = fs::read_to_string(format!("{ROOT}/.github/workflows/publish.yml")).unwrap();
    let targets: Vec<&str> =
        workflow.lines().filter_map(|line| line.trim().strip_prefix("target: ")).collect();
    assert_eq!(
        targets,
        [
            "x86_64-unknown-linux-musl",
            "aarch64-unknown-linux-musl",
            "x86_64-apple-darwin",
            "aarch64-apple-darwin"
        ]
    );
    assert!(workflow.contains("files=(dist/*.tar.gz dist/*.sha256"));
    for target in targets {
        let fill = |field: &str| {
            let values = BTreeMap::from([
                ("repo", "https://github.com/acme/quorate"),
                ("name", env!("CARGO_PKG_NAME")),
                ("version", VERSION),
                ("target", target),
                ("bin", "quorate"),
                ("binary-ext", ""),
            ]);
            let text = told[field].as_str().unwrap().to_owned();
            values.iter().fold(text, |text, (key, value)| text.replace(&format!("{{ {key} }}"), value))
        };
        let name = String::from_utf8(run_successfully(dist_command().args(["name", target]))).unwrap();
        let name = name.trim();
        assert_eq!(
            fill("pkg-url"),
            format!("https://github.com/acme/quorate/releases/download/v{VERSION}/{name}.tar.gz")
        );
        assert_eq!(fill("bin-dir"), format!("{name}/quorate"));
        assert_eq!(told["pkg-fmt"].as_str(), Some("tgz"));
    }
}
