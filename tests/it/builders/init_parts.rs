//! `quorate init --only` writes one part, and changes nothing else.

use std::fs;

use super::checkout::{GITHUB_WORKFLOW, project_with, workflow_with};

const DOCKERFILE: (&str, &str) = ("Dockerfile", "FROM scratch\n");
const ONLY_SCRIPT: [&str; 3] = ["init", "--only", "build-image"];
const ONLY_ACTIONS: [&str; 3] = ["init", "--only", "actions"];
const SETUP: &str = ".github/quorate/setup/setup.sh";

#[test]
fn the_script_is_for_the_image_of_the_policy() {
    let old = "on: { push: { tags: ['v*'] } }\njobs:\n  a:\n    steps:\n      \
               - run: docker build --push -t ghcr.io/acme/app .\n      \
               - run: docker build --push --target api --build-arg A=1 -t ghcr.io/acme/api .\n";
    let checkout = project_with(&[DOCKERFILE, (".github/workflows/old.yml", old)]);
    checkout.run(&["init", "--image", "ghcr.io/acme/api"]).exits(0);
    let complete = checkout.read_all();

    checkout.write("build-image", "my own $RESULT");
    checkout.run(&ONLY_SCRIPT).exits(2).fails_with("exists already");
    checkout.run(&[&ONLY_SCRIPT[..], &["--dry-run"]].concat()).exits(0).notes("target=api");
    assert_eq!(checkout.read("build-image"), "my own $RESULT");

    fs::remove_file(checkout.root().join("build-image")).unwrap();
    assert_eq!(checkout.run(&ONLY_SCRIPT).exits(0).stdout, "build-image\n");
    assert_eq!(checkout.read_all(), complete);
}

#[test]
fn the_build_job_keeps_its_attestations_and_gets_the_settings_of_the_script() {
    let old = workflow_with(
        "\
- { id: meta, uses: docker/metadata-action@v6, with: { images: ghcr.io/acme/app } }
- uses: docker/build-push-action@v7
  with:
    labels: ${{ steps.meta.outputs.labels }}
    annotations: ${{ steps.meta.outputs.annotations }}
    sbom: true
    provenance: mode=max
    cache-from: type=gha
    build-contexts: theme=../theme
    outputs: type=image,name=ghcr.io/acme/app,push-by-digest=true,push=true,rewrite-timestamp=true",
    );
    let run = project_with(&[DOCKERFILE, (".github/workflows/old.yml", &old)]).run(&ONLY_SCRIPT).exits(0);
    let run = run.notes("guesses these arguments and labels: version, ");
    let run = run.notes("old.yml:\n      line 14: the option `build-contexts`\nNext steps:");
    run.notes("See docs/guides/merge-job.md")
        .notes(" sh ./build-image --settings\n")
        .notes("second builder, and then make a release: see docs/guides/rebuilder.md");
}

#[test]
fn each_input_that_gives_the_build_another_checkout_is_named() {
    let list_edits = |inputs: &str, files: &[(&str, &str)]| {
        let old = format!(
            "on: {{ push: {{ tags: ['v*'] }} }}\njobs:\n  build:\n    steps:\n      \
             - uses: actions/checkout@v7\n        with: {{ {inputs} }}\n      \
             - run: docker build --push -t ghcr.io/acme/app .\n  copy:\n    steps:\n      \
             - {{ uses: actions/checkout@v7, with: {{ fetch-depth: 0 }} }}\n      \
             - run: docker push ghcr.io/acme/app\n"
        );
        let files = [&[DOCKERFILE, (".github/workflows/old.yml", &old)], files].concat();
        let run = project_with(&files).run(&ONLY_SCRIPT).exits(0);
        let edits =
            run.stderr.lines().filter_map(|line| line.trim().strip_prefix(".github/workflows/old.yml:"));
        edits.collect::<Vec<_>>().join(", ")
    };
    let linked = [
        (".gitmodules", "[submodule \"a\"]\n\turl = https://github.com/acme/a\n"),
        (".gitattributes", "*.bin filter=lfs\n"),
    ];

    assert_eq!(
        list_edits("fetch-depth: 0, fetch-tags: true, sparse-checkout: src", &[]),
        "6: remove `fetch-depth`, 6: remove `fetch-tags`, 6: remove `sparse-checkout`"
    );
    assert_eq!(list_edits("submodules: true", &linked), "6: set `submodules: recursive`, 5: set `lfs: true`");
    assert_eq!(list_edits("fetch-depth: 1, submodules: recursive, lfs: true", &linked), "");
    assert_eq!(list_edits("repository: acme/tools, fetch-depth: 0", &linked), "");
}

#[test]
fn a_step_with_two_dockerfiles_is_only_listed_for_the_other_one() {
    let old = "on: { push: { tags: ['v*'] } }\njobs:\n  a:\n    strategy: { matrix: { file: [Dockerfile, b.Dockerfile] } }\n    \
               steps:\n      - name: Build\n        run: docker build --push -f ${{ matrix.file }} -t ghcr.io/acme/app .\n";
    let checkout =
        project_with(&[DOCKERFILE, ("b.Dockerfile", "FROM scratch\n"), (".github/workflows/old.yml", old)]);
    let run = checkout.run(&[&ONLY_SCRIPT[..], &["--build", "Dockerfile"]].concat());
    run.exits(0).notes("line 6: Build (only its other images)\n");
}

#[test]
fn the_script_needs_a_dockerfile_and_no_setting_of_the_jobs() {
    for source in ["https://gitlab.com/acme/app", "https://git.example/acme/app"] {
        let checkout = project_with(&[DOCKERFILE]);
        checkout.run(&[&ONLY_SCRIPT[..], &["--source-uri", source, "-o", "json"]].concat()).exits(0).json();
        assert_eq!(checkout.read_all().len(), 2);
        assert!(!checkout.root().join("../.local/state/quorate/keys").exists());
    }

    let flake = project_with(&[("flake.nix", "packages.x86_64-linux.app-image = 1;")]);
    flake.run(&ONLY_SCRIPT).exits(2).fails_with("`--package`");
}

#[test]
fn the_copies_are_renewed_on_each_forge() {
    for host in ["github.com", "gitlab.com", "codeberg.org"] {
        let checkout = project_with(&[DOCKERFILE]);
        let source = format!("https://{host}/acme/app");
        checkout.run(&["init", "--source-uri", &source, "--job-image", "a.example/b:1"]).exits(0);
        let fresh = checkout.read_all();
        for (path, text) in &fresh {
            checkout.write(path, &format!("{text}# old\n"));
            if path.ends_with("attach.sh") {
                fs::remove_file(checkout.root().join(path)).unwrap();
            }
        }

        let old = checkout.read_all();
        checkout.run(&[&ONLY_ACTIONS[..], &["--dry-run"]].concat()).exits(0);
        assert_eq!(checkout.read_all(), old);

        checkout.run(&ONLY_ACTIONS).exits(0);
        assert_eq!(checkout.read_all().len(), fresh.len());
        for (path, text) in fresh {
            let kept = if path.contains("/quorate") { "" } else { "# old\n" };
            assert_eq!(checkout.read(&path), text + kept, "{path}");
        }
    }
}

#[test]
fn fresh_copies_replace_no_job_follow_no_link_and_lose_no_download() {
    let checkout = project_with(&[DOCKERFILE]);
    checkout.run(&["init"]).exits(0);
    let refuses_until_removed = |path: &str, code: i32| {
        let before = checkout.read_all();
        checkout.run(&ONLY_ACTIONS).exits(code).fails_with(path);
        assert_eq!(checkout.read_all(), before);
        fs::remove_file(checkout.root().join(path)).unwrap();
        checkout.run(&ONLY_ACTIONS).exits(0);
    };

    checkout.write(".github/workflows/quorate-release.yml", &checkout.read(GITHUB_WORKFLOW));
    refuses_until_removed(".github/workflows/quorate-release.yml", 2);

    checkout.write(SETUP, "released_archives='0=https://a.example/quorate.tar.gz'\n");
    refuses_until_removed(SETUP, 3);

    fs::remove_file(checkout.root().join(SETUP)).unwrap();
    std::os::unix::fs::symlink("../../../quorate.toml", checkout.root().join(SETUP)).unwrap();
    refuses_until_removed(SETUP, 2);
}
