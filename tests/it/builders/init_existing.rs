//! `quorate init` keeps what a project has: its version and labels, its Dockerfiles and packages, and its way of releasing.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use quorate_init::BUILDKIT_VERSION;
use quorate_support::{ProgramOutput, TestEnv, clean_command, run_git};

use super::checkout::{Checkout, GITHUB_WORKFLOW, PIECES, project_with};

const OLD_WORKFLOW: &str = r#"on: { push: { tags: ['v*'] } }
jobs:
  image:
    runs-on: ubuntu-24.04
    steps:
      - id: meta
        uses: docker/metadata-action@v5
        with:
          images: ghcr.io/acme/app
          labels: org.opencontainers.image.vendor=The "`id`" Company
          tags: |
            type=semver,pattern={{version}}
            type=raw,value=stable
      - uses: docker/build-push-action@v6
        with:
          push: true
          tags: ${{ steps.meta.outputs.tags }}
          labels: ${{ steps.meta.outputs.labels }}
          build-args: |
            TAG=${{ github.ref_name }}
            SHA=${{ github.sha }}
      - uses: actions/delete-package-versions@v5
"#;

/// The arguments with which `build-image` starts the build of a ref.
fn list_build_options(checkout: &Checkout, git_ref: &str) -> String {
    let programs = checkout.root().join("../bin");
    checkout.write(
        "../bin/buildctl",
        &format!(
            "#!/bin/sh\nif [ $1 = build ]; then printf '%s\\n' \"$@\"; else echo {BUILDKIT_VERSION}; fi\n"
        ),
    );
    fs::set_permissions(programs.join("buildctl"), fs::Permissions::from_mode(0o755)).unwrap();

    let mut script = clean_command("sh");
    script.arg("build-image").current_dir(checkout.root());
    script.env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").unwrap()));
    script.envs([("BUILDKIT_HOST", "unused"), ("RESULT", "../options"), ("SOURCE_REF", git_ref)]);
    ProgramOutput::from_command(&mut script).exits(0);
    checkout.read("../options")
}

#[test]
fn the_image_keeps_its_version_and_its_labels() {
    let dockerfile = "ARG GO_VERSION\nFROM scratch\nARG APP_VERSION=dev BUILD_DATE\nARG VERSION=3.19\n";
    let checkout = project_with(&[("Dockerfile", dockerfile), (".github/workflows/old.yml", OLD_WORKFLOW)]);
    checkout.run(&["init"]).exits(0).notes("labels: version, description, licenses");
    let commit = run_git(&checkout.root(), &["rev-parse", "HEAD"]);

    let options = list_build_options(&checkout, "refs/tags/v1.4.2");
    for option in [
        "build-arg:TAG=v1.4.2",
        &format!("build-arg:SHA={commit}"),
        "build-arg:APP_VERSION=1.4.2",
        "build-arg:BUILD_DATE=2025-11-21T04:40:00Z",
        "label:org.opencontainers.image.version=1.4.2",
        "label:org.opencontainers.image.created=2025-11-21T04:40:00Z",
        "label:org.opencontainers.image.source=https://github.com/acme/app",
        "label:org.opencontainers.image.vendor=The \"`id`\" Company",
    ] {
        assert!(options.lines().any(|line| line == option), "{option}: {options}");
    }
    assert!(!options.contains("arg:VERSION") && !options.contains("GO_VERSION"), "{options}");

    run_git(&checkout.root(), &["tag", "v2.0.0"]);
    assert_eq!(list_build_options(&checkout, "refs/tags/v1.4.2"), options);
}

#[test]
fn the_output_names_each_obstacle_and_ends_with_the_second_builder() {
    let checkout = project_with(&[
        ("Dockerfile", "FROM scratch\n"),
        (".github/workflows/old.yml", OLD_WORKFLOW),
        (".gitignore", "build/\n"),
        (".gitattributes", ".github export-ignore\n"),
    ]);
    let run = checkout
        .run(&["init"])
        .exits(0)
        .notes("still move `stable`")
        .notes("clean-up in .github/workflows/old.yml:22")
        .notes("export-ignore");

    assert!(run.stdout.lines().count() + run.stderr.lines().count() <= 48, "{}", run.stderr);
    let (_, last_step) = run.stderr.split_once("git push origin v1.0.0\n").expect(&run.stderr);
    assert!(last_step.contains("add a second builder, and set `quorum = 2`"), "{last_step}");
    assert_eq!(last_step.lines().count(), 1, "{last_step}");
    for page in run.stderr.split_whitespace().filter(|word| word.starts_with("docs/")) {
        assert!(fs::exists(page).unwrap(), "{page}");
    }

    let add = run.stderr.lines().find(|line| line.contains("git add -f")).unwrap();
    run_git(&checkout.root(), &add.split_whitespace().skip(1).collect::<Vec<_>>());
    assert_eq!(run_git(&checkout.root(), &["ls-files", "--others", "--ignored", "--exclude-standard"]), "");
}

#[test]
fn each_of_two_dockerfiles_gets_an_image() {
    let checkout = project_with(&[
        ("web/Dockerfile", "FROM scratch\nCOPY page /\n"),
        ("web/page", ""),
        ("api/Dockerfile", "FROM scratch\nCOPY web /\n"),
    ]);
    for options in [&["init"][..], &["init", "--build", "sh ./build-image"]] {
        checkout
            .run(options)
            .exits(2)
            .fails_with("--build api/Dockerfile")
            .fails_with("--build web/Dockerfile");
    }

    checkout
        .run(&["init", "--build", "web/Dockerfile", "--pieces", PIECES, "--transparency", "none"])
        .exits(0);
    assert!(checkout.read("build-image").contains("\ndockerfile=web/Dockerfile\ncontext=web\n"));
    let first_policy = checkout.read("quorate.toml");

    let add_image = ["init", "--image", "ghcr.io/acme/api", "--build", "./api/Dockerfile"];
    let added = checkout.run(&add_image).exits(0);
    assert_eq!(added.stdout, "quorate.toml\n.github/workflows/release-images-api.yml\nbuild-image-of-api\n");
    assert!(checkout.read("build-image-of-api").contains("\ndockerfile=api/Dockerfile\ncontext=.\n"));
    assert_eq!(
        checkout.read(".github/workflows/release-images-api.yml"),
        checkout.read(GITHUB_WORKFLOW).replace("'app'", "'api'").replace("build-image", "build-image-of-api")
    );

    let policy = checkout.run(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
    assert_eq!(policy["images"][1]["repository"], "ghcr.io/acme/api");
    assert!(checkout.read("quorate.toml").starts_with(&first_policy));
    checkout.run(&add_image).exits(2).fails_with("exists already");
}

#[test]
fn packages_with_an_architecture_go_to_their_systems() {
    let flake =
        "{ packages.x86_64-linux = { image-x86_64 = buildImage { }; image-aarch64 = buildImage { }; }; }";
    let checkout = project_with(&[("flake.nix", flake)]);
    checkout.run(&["init", "--platform", "amd64,armv7"]).exits(2).fails_with("none is for linux/arm/v7");

    for (host, line) in [
        (
            "github.com",
            r#""aarch64-linux", "runs-on": "ubuntu-24.04", "outputs": ".#packages.x86_64-linux.image-aarch64""#,
        ),
        (
            "gitlab.com",
            "aarch64-linux, QUORATE_JOB_HOST: x86_64-linux, QUORATE_JOB_OUTPUT: '.#packages.x86_64-linux.image-aarch64'",
        ),
        ("codeberg.org", "'.#packages.x86_64-linux.image-aarch64'\n              system: aarch64-linux"),
    ] {
        let source = format!("https://{host}/acme/app");
        let run = checkout
            .run(&["init", "--dry-run", "--source-uri", &source, "--job-image", "a.example/b:1"])
            .exits(0);
        let run = run.notes(line).notes("--key ../basement.key --every 10m --package ");
        let run = run
            .notes("amd64=.#packages.x86_64-linux.image-x86_64")
            .notes("arm64=.#packages.x86_64-linux.image-aarch64");
        assert!(!run.stderr.contains("QEMU"), "{}", run.stderr);
    }
}

#[test]
fn the_jobs_and_the_second_builder_get_the_same_installable() {
    const INSTALLABLE: &str = "./deploy?submodules=1#packages.aarch64-linux.app-image";
    const OPTION: &str = "--package './deploy?submodules=1#packages.SYSTEM.app-image'";
    let old = "on: push\njobs:\n  a:\n    steps:\n      - run: nix build './deploy?submodules=1#app-image'\n      \
               - run: skopeo copy docker-archive:result docker://ghcr.io/acme/app:latest\n";
    project_with(&[(".github/workflows/old.yml", old)]).run(&["init", "--dry-run"]).exits(0).notes(OPTION);

    for (host, line) in [
        ("github.com", format!(r#""ubuntu-24.04-arm", "outputs": "{INSTALLABLE}", "package": "app-image""#)),
        ("gitlab.com", format!("QUORATE_JOB_HOST: aarch64-linux, QUORATE_JOB_OUTPUT: '{INSTALLABLE}'")),
        ("codeberg.org", format!("flake-output: '{INSTALLABLE}'")),
    ] {
        let source = format!("https://{host}/acme/app");
        let init = ["init", "--dry-run", "--source-uri", &source, "--job-image", "a.example/b:1"];
        let run = project_with(&[("README", "")])
            .run(&[&init[..], &["--package", ".?dir=deploy&submodules=1#app-image"]].concat());
        let run = run.exits(0).notes(&line).notes(r#"targets = ["app-image"]"#).notes("QEMU");
        run.notes(&format!("quorate rebuild --check {OPTION}\n")).notes(&format!("--every 10m {OPTION}\n"));
    }
}

#[test]
fn each_platform_needs_an_image_of_its_own() {
    let init = |flake: &str, options: &[&str]| {
        project_with(&[("flake.nix", flake)]).run(&[&["init", "--dry-run", "--package"], options].concat())
    };

    let refused = init("", &["images.app"]).exits(2).fails_with("`.#images.app` cannot be the image of both");
    refused.fails_with("`.#legacyPackages.SYSTEM.app.image`");
    init("", &[".#legacyPackages.SYSTEM.app.image"])
        .exits(0)
        .notes(".#legacyPackages.aarch64-linux.app.image");
    init("", &["images.app", "--platform", "arm64"])
        .exits(0)
        .notes("--check --package '.#images.app' --platform arm64");
    init("", &["amd64=images.app", "--package", "arm64=images.app-aarch64"])
        .exits(0)
        .notes(r#""ubuntu-24.04-arm", "outputs": ".#images.app-aarch64", "package": "app-aarch64""#)
        .notes(r#"targets = ["app"]"#);

    let module = "perSystem = _: { quorate.images.images.app.packages = [ app ]; };";
    init(module, &["images.app"])
        .exits(0)
        .notes("quorate rebuild --check --package app-image --platform amd64\n");
}

#[test]
fn a_command_is_no_way_to_run_nix() {
    let init = |options: &[&str]| {
        project_with(&[("README", "")]).run(&[&["init", "--dry-run", "--build"], options].concat())
    };
    init(&["nix-build -o \"$RESULT\""]).exits(0).notes("`--build` runs Nix");
    assert!(!init(&["make unix"]).exits(0).stderr.contains("runs Nix"));
    init(&["make", "--package", "./deploy#app"]).exits(2).fails_with("only a name");
}

#[test]
fn a_project_without_versions_keeps_releasing_its_branch() {
    let old = "on: { push: { branches: [trunk] } }\njobs:\n  a:\n    steps:\n      - run: docker build --push -t ghcr.io/acme/app .\n";
    let checkout = project_with(&[("Dockerfile", "FROM scratch\n"), (".github/workflows/old.yml", old)]);
    let preview = |options: &[&str]| checkout.run(&[&["init", "--dry-run"], options].concat()).exits(0);
    preview(&[]).notes("branches: ['trunk']\n      # On a git tag").notes("git push origin trunk");

    run_git(&checkout.root(), &["tag", "v1.0.0"]);
    preview(&[]).notes("check the releases (`--git-tags`, `--branch`)");
    preview(&["--branch", "trunk"]).notes(r#"refs = ["refs/heads/trunk", "refs/tags/v*"]"#);
}

#[test]
fn latest_follows_the_branch_and_git_tags_keep_their_versions() {
    let env = TestEnv::start();
    let checkout = project_with(&[("Dockerfile", "FROM scratch\n")]);
    run_git(&checkout.root(), &["tag", "v1.0.0"]);
    let key = env.path("github.key.pub");
    checkout
        .run(&[
            "init",
            "--branch",
            "main",
            "--image",
            &env.repository(),
            "--public-key",
            key.to_str().unwrap(),
        ])
        .exits(0);
    env.write_policy(checkout.read("quorate.toml"));

    let release = |sequence: &str, git_ref: &str| {
        let release = env.assemble_candidate(&format!("git-{sequence}"), sequence);
        let commit = sequence.repeat(40);
        for system in ["x86_64-linux", "aarch64-linux"] {
            let options = [
                "--commit",
                &commit,
                "--sequence",
                sequence,
                "--ref",
                git_ref,
                "--target",
                "app",
                "--source-uri",
                "https://github.com/acme/app",
                "--no-infer",
            ];
            env.attest(&release, "github", system, &options).exits(0);
        }
        env.quorate(&["promote", &release.reference]).exits(0);
        Some(release.digest)
    };

    release("1", "refs/heads/main");
    let newest = release("3", "refs/heads/main");
    release("2", "refs/heads/main");
    let version = release("4", "refs/tags/v1.1.0");
    assert_eq!([env.tag_digest("latest"), env.tag_digest("1.1.0")], [newest, version]);
}

#[test]
fn the_version_of_the_base_image_is_not_replaced() {
    let checkout = project_with(&[("Dockerfile", "ARG VERSION\nFROM alpine:${VERSION:-3.20}\n")]);
    checkout.run(&["init"]).exits(0);
    assert!(!checkout.read("build-image").contains("build-arg:VERSION"));
}

#[test]
fn a_copy_in_json_form_shows_the_context() {
    let dockerfile = "FROM scratch\nCOPY [\"src\", \"/src\"]\n";
    let checkout = project_with(&[("docker/Dockerfile", dockerfile), ("docker/start", ""), ("src/a", "")]);
    checkout.run(&["init"]).exits(0);
    assert!(checkout.read("build-image").contains("\ncontext=.\n"));
}

#[test]
fn a_local_build_of_ko_keeps_its_package_and_its_platform() {
    let old = "on: push\njobs:\n  a:\n    steps:\n      - run: ko build --local ./cmd/app && docker push ghcr.io/acme/app\n";
    let checkout = project_with(&[(".github/workflows/old.yml", old)]);
    checkout
        .run(&["init", "--platform", "armv7"])
        .exits(0)
        .notes("ko-layout ./cmd/app")
        .notes("s,armv7l,arm/v7,");
}

#[test]
fn ko_keeps_an_import_path() {
    let old = "on: push\njobs:\n  a:\n    steps:\n      - run: ko build github.com/acme/app/cmd/app\n";
    let checkout = project_with(&[(".github/workflows/old.yml", old)]);
    checkout.run(&["init", "--platform", "amd64"]).exits(0).notes("ko-layout github.com/acme/app/cmd/app");
}

#[test]
fn a_date_in_another_format_is_named_and_not_guessed() {
    let old = "on: push\njobs:\n  a:\n    steps:\n      - run: docker build --push -t ghcr.io/acme/app \
               --build-arg STAMP=b-$(date +%F) --build-arg WHEN=$(date -Iseconds) .\n";
    let checkout = project_with(&[("Dockerfile", "FROM scratch\n"), (".github/workflows/old.yml", old)]);
    checkout.run(&["init"]).exits(0).notes("STAMP");

    let script = checkout.read("build-image");
    assert!(script.contains("WHEN=${date}") && !script.contains("STAMP="), "{script}");
}
