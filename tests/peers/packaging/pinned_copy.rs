//! The steps of `docs/install.md`: a team publishes its own copy of the source, and the jobs of its project download the program.
//!
//! act runs `publish.yml` and the project's workflow. Folders stand in for github.com. The archives have a script that runs the
//! program of the tests.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use quorate_bed::image::minimal_elf;
use quorate_bed::issuer::github_job;
use quorate_bed::{Issuer, RegistryOptions};
use quorate_support::{GITHUB_ISSUER, ProgramOutput};

use crate::jobs::actions::Checkout;
use crate::jobs::manual::{read_printed_block, replace_printed};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const VERSION: &str = env!("CARGO_PKG_VERSION");
const PUBLISH_WORKFLOW: &str = include_str!("../../../.github/workflows/publish.yml");
const GATE_WORKFLOW: &str = include_str!("../../../.github/workflows/ci.yml");

/// The stand-ins on the runners of the copy, each with its script. `$GITHUB` is the folder that stands in for github.com.
const PUBLISHING_TOOLS: [(&str, &str); 8] = [
    // The usual stand-in for bash is a script of sh, which drops the functions that `.ci/dist` exports.
    ("bash", r#"exec /bin/bash "$@""#),
    ("rustup", r#"echo "called rustup $*""#),
    ("sudo", ""),
    ("pipx", r#"echo "called pipx $*""#),
    ("npm", r#"if [ "$*" = 'stage list --json' ]; then echo []; else echo "called npm $*"; fi"#),
    (
        "cargo",
        r#"case $1 in install) install -D "$PROGRAM" "$6/bin/quorate" ;; metadata) echo '{"packages": []}' ;; esac"#,
    ),
    // Replaces `.ci/dist archive`, which compiles. The image needs a static program.
    (
        "build-archive",
        r#"mkdir dist; .ci/dist bundle "$PROGRAM" "$1" dist; cp "$SEEN/$2" "dist/quorate-$(uname -m)""#,
    ),
    (
        "gh",
        r#"[ "$1" = release ] || exit 0
        release=$GITHUB/$GITHUB_REPOSITORY/releases/download/$3
        case $2 in
        view) test -d "$release"; if [ -e "$release/draft" ]; then echo true; else echo false; fi ;;
        create) mkdir -p "${release%/*}"; mkdir "$release" ;;
        edit) rm "$release/draft" ;;
        esac
        for word; do case $word in dist/*) cp "$word" "$release" ;; esac; done"#,
    ),
];

/// The stand-ins on the runners of the project.
const PROJECT_TOOLS: [(&str, &str); 2] = [
    ("cargo", "echo 'cargo: command not found'; exit 127"),
    (
        "curl",
        r#"for word; do shift; set -- "$@" "${word/#https:\/\/github.com/file://$GITHUB}"; done
        PATH=${PATH#*"${0%/*}":} exec curl --proto =file "$@""#,
    ),
];

/// Puts scripts first on the `PATH` of the jobs.
fn install_tools(checkout: &mut Checkout<'_>, tools: &[(&str, &str)]) {
    let folder = checkout.path("tools");
    fs::create_dir(&folder).unwrap();
    for (name, script) in tools {
        fs::write(folder.join(name), format!("#!/bin/bash\nset -eu\n{script}\n")).unwrap();
        fs::set_permissions(folder.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    checkout.left = Some(folder);
}

/// Runs commands in the repository of a checkout, and returns their output. git finds github.com in the folder `github`.
fn run_script(checkout: &Checkout<'_>, github: &Path, script: &str) -> String {
    let mut command = checkout.env.example_command(&format!("cd repository\n{script}"));
    command.envs(redirect_git(github)).env("ROOT", ROOT);
    ProgramOutput::from_command(&mut command).exits(0).stdout
}

/// The variables with which git finds the copy in the folder `github`.
fn redirect_git(github: &Path) -> [(&'static str, String); 3] {
    [
        ("GIT_CONFIG_COUNT", "1".to_owned()),
        ("GIT_CONFIG_KEY_0", format!("url.{}/acme/quorate.insteadOf", github.display())),
        ("GIT_CONFIG_VALUE_0", "https://github.com/acme/quorate".to_owned()),
    ]
}

/// A clone of quorate's source, whose runners have stand-ins for the compiler and the uploads, and which has no secrets.
fn clone_source<'a>(act: &'a Path, github: &Path) -> Checkout<'a> {
    let mut clone = Checkout::new(act, RegistryOptions::default());
    clone.installed = false;
    clone.secrets.clear();
    install_tools(&mut clone, &PUBLISHING_TOOLS);
    clone.git(&["remote", "set-url", "origin", "https://github.com/acme/quorate"]);
    run_script(
        &clone,
        github,
        r#"cp -R "$ROOT/.ci" "$ROOT/templates" "$ROOT/Cargo.toml" "$ROOT/README.md" "$ROOT/LICENSE" ."#,
    );
    clone
}

/// Follows the manual, and returns the commit that it prints. The builds for macOS upload nothing, as after a failure.
fn publish_copy(act: &Path, github: &Path) -> String {
    let mut clone = clone_source(act, github);
    let issuer = Issuer::start(GITHUB_ISSUER);
    let _fulcio = clone.trust_issuer(&issuer);
    clone.environment.extend(redirect_git(github));
    clone.environment.extend([
        ("GITHUB", github.display().to_string()),
        ("PROGRAM", format!("{ROOT}/tests/peers/actions/stubs/script/quorate")),
        ("IMAGE", format!("{}/acme/quorate", clone.env.host())),
        ("QUORATE_TRUSTED_ROOT", "trusted_root.json".to_owned()),
        ("QUORATE_SIGNING_CONFIG", "signing_config.json".to_owned()),
    ]);
    for architecture in ["amd64", "arm64"] {
        clone.env.write(&format!("seen/linux-{architecture}"), minimal_elf(architecture));
    }

    // act ignores `continue-on-error` of a job, so the rows for macOS are removed instead of failing.
    let (_, rows) = PUBLISH_WORKFLOW.split_once("target: aarch64-unknown-linux-musl\n").unwrap();
    let (macos_rows, _) = rows.split_once("    runs-on:").unwrap();
    let changes = [
        (macos_rows, ""),
        // act 0.2.89 does not know this key.
        ("  queue: max\n", ""),
        ("    continue-on-error: ${{ startsWith(matrix.name, 'macos-') }}\n", ""),
        (".ci/dist archive dist", "build-archive ${{ matrix.target }} ${{ matrix.name }}"),
        (".ci/page build", "touch"),
        // The runners of both platforms are this machine.
        ("runner.arch == 'X64'", "matrix.name == 'linux-amd64'"),
    ];
    let workflow =
        changes.iter().fold(PUBLISH_WORKFLOW.to_owned(), |text, (old, new)| replace_printed(&text, old, new));
    clone.env.write("publish.yml", workflow);
    clone.git(&["add", "--all"]);
    clone.git(&["commit", "--quiet", "--message", "Source"]);

    let run_step = |text: &str| {
        run_script(&clone, github, &read_printed_block("install.md", text).replace("OWNER", "acme"))
    };
    clone.git(&["init", "--quiet", "--bare", github.join("acme/quorate").to_str().unwrap()]);
    run_step("git push");
    // The run of the git tag.
    clone.git(&["tag", &format!("v{VERSION}")]);

    let commit = clone.git(&["rev-parse", "HEAD"]);
    issuer.set_job_claims(github_job(
        "acme/quorate",
        "publish.yml",
        &format!("refs/tags/v{VERSION}"),
        &commit,
    ));
    let log = clone.run(clone.path("publish.yml").to_str().unwrap()).exits(0).log;
    assert!(!log.contains("called pipx") && !log.contains("called npm"), "{log}");
    // The job `gate` and both builds compile.
    let tested_rust = GATE_WORKFLOW.lines().find(|line| line.contains("rustup default")).unwrap().trim();
    assert_eq!(log.matches(&format!("called {tested_rust}")).count(), 3, "{log}");
    for image in ["quorate", "quorate-files"] {
        clone.env.quorate(&["resolve", &format!("{}/acme/{image}:{VERSION}", clone.env.host())]).exits(0);
    }

    run_step("git ls-remote").split_whitespace().next().unwrap().to_owned()
}

/// A project of `init` makes a release on runners that have neither `quorate` nor cargo.
pub(super) fn release_with_pinned_copy(act: &Path) {
    let github = tempfile::tempdir().unwrap();
    let commit = publish_copy(act, github.path());

    let mut project = Checkout::new(act, RegistryOptions::default());
    project.installed = false;
    project.secrets = vec![("BUILDER_KEY", fs::read_to_string(project.path("github.key")).unwrap())];
    project.environment.push(("GITHUB", github.path().display().to_string()));
    install_tools(&mut project, &PROJECT_TOOLS);

    let image = project.env.repository();
    let set_up = format!(
        r#"git rm -qr .github .forgejo quorate.toml '*.key.pub'
        unset QUORATE_REKOR_URL QUORATE_TSA_URL
        QUORATE_TRUSTED_ROOT=trusted_root.json QUORATE_SIGNING_CONFIG=signing_config.json quorate init --image {image} \
            --platform amd64 --build 'cp builds/x86_64-linux "$RESULT"' --public-key ../github.key.pub \
            --pieces github.com/acme/quorate"#
    );
    run_script(&project, github.path(), &set_up);

    // GitHub finds the workflows and actions in the copy, and act only in the checkout.
    let file = project.path("repository/.github/workflows/release-images.yml");
    let workflow = replace_printed(&fs::read_to_string(&file).unwrap(), &format!("@{commit}"), "");
    fs::write(&file, replace_printed(&workflow, "uses: acme/quorate/", "uses: ./")).unwrap();
    let release_with_files_of = |pinned: &str, git_tag: &str| {
        let copy_files =
            format!("git -C '{}/acme/quorate' archive {pinned} .github | tar -x", github.path().display());
        run_script(&project, github.path(), &copy_files);
        project.git(&["add", "--all"]);
        project.git(&["commit", "--quiet", "--message", git_tag]);
        project.git(&["tag", git_tag]);
        project.run(file.to_str().unwrap())
    };

    release_with_files_of(&format!("v{VERSION}"), "v0.9.0")
        .exits(1)
        .logs("pin the commit of the git tag")
        .logs("cargo: command not found");
    release_with_files_of(&commit, "v1.0.0").exits(0);
    run_script(
        &project,
        github.path(),
        &format!("quorate verify {image}:1.0.0 --policy quorate.toml --trusted-root trusted_root.json"),
    );
}

/// Repeats the job `archives`: after GitHub has refused the git tag, after an interrupted upload, and after its success.
pub(super) fn repeat_job_for_archives(act: &Path) {
    let github = tempfile::tempdir().unwrap();
    let mut clone = clone_source(act, github.path());
    clone.environment.extend(redirect_git(github.path()));
    clone.environment.push(("GITHUB", github.path().display().to_string()));
    let make_files = format!(
        "mkdir dist; cd dist
        for name in quorate-v{VERSION}-x86_64-unknown-linux-musl.tar.gz a.whl a.tgz a.deb a.html; do echo $name >$name; done
        sha256sum -- *.* >SHA256SUMS; sha256sum -- *.gz >a.sha256; git add --force --all .."
    );
    run_script(&clone, github.path(), &make_files);
    clone.git(&["commit", "--quiet", "--message", "Source"]);
    clone.git(&["tag", &format!("v{VERSION}")]);

    // The checkout has the files, instead of an artifact.
    let (_, job) = PUBLISH_WORKFLOW.split_once("  archives:\n    needs: promote\n").unwrap();
    let (start, rest) = job.split_once("      - uses: actions/download-artifact").unwrap();
    let steps = &rest[rest.find("      - name:").unwrap()..rest.find("\n\n").unwrap()];
    clone.env.write("publish.yml", format!("on: push\njobs:\n  archives:\n{start}{steps}\n"));
    let run_job = || clone.run(clone.path("publish.yml").to_str().unwrap());

    let copy = github.path().join("acme/quorate");
    let release = copy.join(format!("releases/download/v{VERSION}"));
    let find_tag = || clone.git(&["ls-remote", copy.to_str().unwrap(), &format!("ci-v{VERSION}")]);
    clone.git(&["init", "--quiet", "--bare", copy.to_str().unwrap()]);
    let hide_tags = ["-C", copy.to_str().unwrap(), "config", "receive.hideRefs"];

    clone.git(&[&hide_tags[..], &["refs/tags"]].concat());
    run_job().exits(1);
    assert!(release.join("SHA256SUMS").exists() && find_tag().is_empty());

    clone.git(&[&hide_tags[..], &["refs/other"]].concat());
    fs::rename(release.join("SHA256SUMS"), release.join("draft")).unwrap();
    run_job().exits(0);
    assert!(release.join("SHA256SUMS").exists() && !release.join("draft").exists());
    let pushed = find_tag();
    assert!(!pushed.is_empty());

    run_job().exits(0);
    assert_eq!(find_tag(), pushed);
}

/// Runs only the job `indexes`, in a repository that has one of the two tokens.
pub(super) fn upload_with_one_token(act: &Path) {
    let github = tempfile::tempdir().unwrap();
    let mut clone = clone_source(act, github.path());
    clone.git(&["tag", &format!("v{VERSION}")]);
    let (_, job) = PUBLISH_WORKFLOW.split_once("  indexes:\n    needs: archives\n").unwrap();
    clone.env.write("publish.yml", format!("on: push\njobs:\n  indexes:\n{job}"));
    fs::create_dir_all(clone.path("artifacts/release")).unwrap();
    clone.env.write("artifacts/release/quorate.whl", "");
    clone.env.write(&format!("artifacts/release/quorate-{VERSION}.tgz"), "");

    let uploads =
        ["called pipx run twine upload --skip-existing dist/quorate.whl", "called npm stage publish"];
    for (token, expected) in [("PYPI_TOKEN", [true, false]), ("NPM_TOKEN", [false, true])] {
        clone.secrets = vec![(token, "token-for-uploads".to_owned())];
        let log = clone.run(clone.path("publish.yml").to_str().unwrap()).exits(0).log;
        assert_eq!(uploads.map(|upload| log.contains(upload)), expected, "{log}");
    }
}
