//! `init` keeps the installable, the trigger and the form of tags of the old job, and prints few steps.

use quorate_support::{ProgramOutput, run_git};

use super::checkout::{Checkout, project_with};

const OLD_WORKFLOW: &str = ".github/workflows/old.yml";
const NEW_WORKFLOW: &str = ".github/workflows/release-images.yml";
const PUSH: &str = "docker build --push --platform linux/amd64 -t ghcr.io/acme/app:$GITHUB_REF_NAME .";
const FOR_TAGS: &str = "{ push: { tags: ['v*'] } }";

fn old_workflow(on: &str, script: &str) -> String {
    format!("on: {on}\njobs:\n  image:\n    runs-on: ubuntu-24.04\n    steps:\n      - run: {script}\n")
}

fn init_with(files: &[(&str, &str)], git_tags: &[&str], options: &[&str]) -> (Checkout, ProgramOutput) {
    let checkout = project_with(files);
    for tag in git_tags {
        run_git(&checkout.root(), &["tag", tag]);
    }
    let run = checkout.run(&[&["init"], options].concat()).exits(0);
    (checkout, run)
}

fn init_dockerfile(workflow: &str, git_tags: &[&str]) -> (Checkout, ProgramOutput) {
    init_with(&[("Dockerfile", "FROM scratch\n"), (OLD_WORKFLOW, workflow)], git_tags, &[])
}

/// The words of the new workflow between `on:` and the next comment.
fn read_trigger(checkout: &Checkout) -> String {
    let workflow = checkout.read(NEW_WORKFLOW);
    let lines = workflow.lines().skip_while(|line| *line != "on:").skip(1).map(str::trim);
    lines.take_while(|line| !line.starts_with('#')).collect::<Vec<_>>().join(" ")
}

#[test]
fn the_installable_stays_as_it_is_written() {
    let at_top = "{ outputs = _: eachSystem { image = dockerTools.buildImage { }; }; }";
    let nested = "{ outputs = _: { packages.x86_64-linux.docker.web = dockerTools.buildImage { }; }; }";
    let module = "{ perSystem = _: { quorate.images.images.app.packages = [ a ]; }; }";
    for (flake, old, new, is_doubted) in [
        (at_top, ".#image.x86_64-linux", ".#image.x86_64-linux", false),
        (
            at_top,
            ".#image.x86_64-linux .#image.aarch64-linux",
            ".#image.x86_64-linux .#image.aarch64-linux",
            false,
        ),
        (at_top, ".#legacyPackages.aarch64-linux.image", ".#legacyPackages.aarch64-linux.image", false),
        (at_top, "./deploy#oci.x86_64-linux", "./deploy#oci.x86_64-linux", false),
        (at_top, ".#release.image .#release.image-arm64", ".#release.image .#release.image-arm64", false),
        (nested, ".#docker.web", ".#packages.x86_64-linux.docker.web", false),
        (module, ".#images.app .#images.app-aarch64", ".#app-image", false),
        (at_top, ".#hydraJobs.site.x86_64-linux", ".#hydraJobs.site.x86_64-linux", true),
        (at_top, ".#image", ".#image", true),
        (nested, ".#site", ".#web", true),
    ] {
        let workflow =
            old_workflow(FOR_TAGS, &format!("nix build {old} && docker push ghcr.io/acme/app:latest"));
        let (_, run) = init_with(&[("flake.nix", flake), (OLD_WORKFLOW, &workflow)], &[], &[]);
        assert!(run.stderr.contains(&format!(" nix build {new} (from ")), "{old}: {}", run.stderr);
        assert_eq!(run.stderr.contains("check the build ("), is_doubted, "{old}: {}", run.stderr);
    }
}

#[test]
fn a_cross_compiled_package_or_a_variant_is_no_question() {
    let flake = "packages = { oci = buildImage { }; oci-aarch64 = buildImage { }; push-oci-image = 1; };";
    let (_, run) = init_with(&[("flake.nix", flake)], &[], &[]);
    assert!(!run.stderr.contains("further image"), "{}", run.stderr);
    run.notes("nix build .#packages.x86_64-linux.oci .#packages.x86_64-linux.oci-aarch64 (");
    init_with(&[("flake.nix", flake)], &[], &["--package", "oci"]).1.notes("nix build .#oci (");

    let both =
        format!("docker build --push --target slim -t ghcr.io/acme/app:$GITHUB_REF_NAME-slim . && {PUSH}");
    let (_, run) = init_dockerfile(&old_workflow(FOR_TAGS, &both.replace(" && ", "\n      - run: ")), &[]);
    run.notes("Dockerfile, with sh").notes("--build 'Dockerfile#slim' --variant slim");
}

#[test]
fn tags_belong_to_the_build_that_pushes_them() {
    let steps = "make
      - { id: a, uses: docker/metadata-action@v5, with: { images: ghcr.io/acme/app, tags: latest } }
      - { id: b, uses: docker/metadata-action@v5, with: { images: ghcr.io/acme/app, tags: latest-slim } }
      - { uses: docker/build-push-action@v6, with: { push: true, target: slim, tags: '${{ steps.b.outputs.tags }}' } }
      - { uses: docker/build-push-action@v6, with: { push: true, tags: '${{ steps.a.outputs.tags }}' } }";
    let (_, run) = init_dockerfile(&old_workflow(FOR_TAGS, steps), &[]);
    run.notes("Dockerfile, with sh").notes("--build 'Dockerfile#slim' --variant slim");
}

#[test]
fn a_script_in_a_folder_shows_the_trigger() {
    init_dockerfile(&old_workflow("push", ".ci/run push-images"), &[]).1.notes("also runs for branches");
}

#[test]
fn a_script_for_an_image_may_push_if_it_gets_a_login() {
    for (value, is_found) in [("${{ secrets.GITHUB_TOKEN }}", true), ("${{ secrets.CODECOV }}", false)] {
        let step = format!("./bin/build-image.sh\n        env: {{ TOKEN: '{value}' }}");
        let (checkout, run) = init_dockerfile(&old_workflow("{ push: { branches: [master] } }", &step), &[]);
        assert_eq!(run.stderr.contains("may push an image"), is_found, "{}", run.stderr);
        assert_eq!(read_trigger(&checkout).contains("master"), is_found);
    }
}

#[test]
fn the_tags_that_the_old_job_lacks_are_named() {
    for (more_tags, source) in [
        ("", "old.yml:6; the old jobs do not push v1.4, v1, latest)"),
        ("-t ghcr.io/acme/app:v2 -t ghcr.io/acme/app:latest", "old.yml:6; the old jobs do not push v1.4)"),
        ("-t ghcr.io/acme/app:v2 -t ghcr.io/acme/app:v2.1 -t ghcr.io/acme/app:latest", "old.yml:6)"),
    ] {
        let (_, run) = init_dockerfile(&old_workflow(FOR_TAGS, &format!("{PUSH} {more_tags}")), &["v2.1.0"]);
        run.notes(&format!("v1.4.2, v1.4, v1, latest (from {source}"));
    }
}

#[test]
fn the_tag_of_a_branch_has_the_name_of_this_branch() {
    let on = "{ push: { branches: [master] } }";
    init_dockerfile(&old_workflow(on, PUSH), &["v1.0.0"]).1.notes("still move `master`");
}

#[test]
fn the_trigger_stays_as_it_is_written() {
    let both = &["1.0.0", "v1.0.0"][..];
    for (on, git_tags, new, version_tag, is_doubted) in [
        (
            "{ push: { tags: ['[0-9]+.[0-9]+.[0-9]+'] } }",
            both,
            "push: tags: - '[0-9]+.[0-9]+.[0-9]+'",
            "",
            false,
        ),
        ("{ push: { tags: ['v*.*.*', '!v*-rc*'] } }", both, "push: tags: - 'v*.*.*' - '!v*-rc*'", "v", false),
        ("{ push: { tags-ignore: '*-rc*' } }", &["v1.0.0"], "push: tags: - v* - '!*-rc*'", "v", false),
        ("{ push: { tags: 'web-*' } }", &["v1.0.0"], "push: tags: - 'web-*'", "web-", false),
        ("{ push: { tags: ['*'] } }", &["1.0.0"], "push: tags: - '[0-9]*'", "", false),
        ("{ release: { types: [released] } }", &["v1.0.0"], "release: { types: [released] }", "v", false),
        (
            "{ push: { tags: ['v*'] }, pull_request: { branches: [main] } }",
            &[],
            "push: tags: - v*",
            "v",
            false,
        ),
        ("{ push: { tags: ['*'] } }", both, "push: tags: - v*", "v", true),
        ("{ push: { tags: ['*'] } }", &[], "push: tags: - v*", "v", true),
        ("{ push: { tags: ['v*', '[0-9]*'] } }", &["v1.0.0"], "push: tags: - v*", "v", true),
        ("{ push: { tags: ['${{ secrets.A }}'] } }", &["v1.0.0"], "push: tags: - v*", "v", true),
        ("[push, pull_request]", &[], "push: tags: - v*", "v", true),
        (
            "{ workflow_dispatch: {}, pull_request_target: { branches: [main] } }",
            &[],
            "push: tags: - v*",
            "",
            true,
        ),
    ] {
        let (checkout, run) = init_dockerfile(&old_workflow(on, PUSH), git_tags);
        assert_eq!(read_trigger(&checkout), new, "{on}");
        assert!(
            checkout.read("quorate.toml").contains(&format!("name = \"{version_tag}{{version}}\"")),
            "{on}"
        );
        assert_eq!(run.stderr.contains("check the releases"), is_doubted, "{on}: {}", run.stderr);
    }
}

#[test]
fn a_branch_is_kept_whatever_its_job_pushes() {
    let on = "{ push: { branches: [trunk] }, pull_request: { branches: [main] } }";
    let limited = old_workflow("push", PUSH)
        .replace("    steps", "    if: github.ref == 'refs/heads/trunk'\n    steps");
    for workflow in [old_workflow(on, "docker push -a ghcr.io/acme/app"), limited] {
        let (checkout, run) = init_dockerfile(&workflow, &[]);
        assert_eq!(read_trigger(&checkout), "push: branches: ['trunk']");
        run.notes("moves `latest`, and the new jobs do");
        init_dockerfile(&workflow, &["v1.0.0"]).1.notes("no git tag starts");
    }
}

#[test]
fn gitlab_keeps_its_expression_or_its_branch() {
    for (limit, condition) in [
        (r"rules: [{ if: '$CI_COMMIT_TAG =~ /^\d+\.\d+\.\d+$/' }]", r"$CI_COMMIT_TAG =~ /^\d+\.\d+\.\d+$/"),
        ("only: [trunk]", "$CI_COMMIT_BRANCH == \"trunk\""),
        ("rules: [{ if: '$CI_COMMIT_BRANCH == \"trunk\"' }]", "$CI_COMMIT_BRANCH == \"trunk\""),
    ] {
        let pipeline = format!("image:\n  {limit}\n  script: docker build --push -t $CI_REGISTRY_IMAGE .\n");
        let options = ["--source-uri", "https://gitlab.com/acme/app", "--job-image", "a.example/b:1"];
        let (checkout, _) =
            init_with(&[("Dockerfile", "FROM scratch\n"), (".gitlab-ci.yml", &pipeline)], &[], &options);
        assert!(
            checkout.read(".gitlab/release-images.yml").contains(&format!("- if: '{condition}'\n")),
            "{limit}"
        );
    }
}

#[test]
fn the_jobs_that_the_old_build_waited_for_are_named() {
    let workflow = format!(
        "on: {FOR_TAGS}\njobs:\n  upload: {{ steps: [{{ run: make }}] }}\n  each:\n    needs: upload\n    steps:\n      \
         - run: {PUSH}\n  all:\n    needs: [each]\n    steps:\n      - run: docker manifest push ghcr.io/acme/app\n"
    );
    init_dockerfile(&workflow, &[]).1.notes("waits for `upload` (.github/workflows/old.yml:5)");
    assert!(!init_dockerfile(&workflow.replace("needs: upload", ""), &[]).1.stderr.contains("waits for"));

    let caller = format!(
        "on: {FOR_TAGS}\njobs:\n  test: {{ steps: [{{ run: make }}] }}\n  image: {{ needs: test, uses: ./.github/workflows/b.yml }}"
    );
    let called = old_workflow("workflow_call", PUSH);
    let files =
        [("Dockerfile", "FROM scratch\n"), (OLD_WORKFLOW, &caller), (".github/workflows/b.yml", &called)];
    init_with(&files, &[], &[]).1.notes("waits for `test`");
    init_dockerfile(&old_workflow("{ workflow_run: { workflows: [Tests] } }", PUSH), &[])
        .1
        .notes("waits for `Tests`");
}

#[test]
fn one_instruction_retires_the_old_push() {
    let metadata = "make
      - id: names
        uses: docker/metadata-action@v5
        with:
          images: ghcr.io/acme/app
          tags: |
            type=semver,pattern=v{{version}}
            type=semver,pattern=v{{major}}.{{minor}}
            type=semver,pattern=v{{major}}
      - { uses: docker/build-push-action@v6, with: { push: true, tags: '${{ steps.names.outputs.tags }}' } }";
    let with_unread_tag = format!("{PUSH}\n      - run: docker push ghcr.io/acme/app:$(cat NAME)");
    for (steps, places) in [
        (PUSH, "Such tags are at .github/workflows/old.yml:6"),
        (metadata, "Such tags are at .github/workflows/old.yml:8, old.yml:12, old.yml:13, old.yml:14"),
        (&with_unread_tag, "Such tags are at .github/workflows/old.yml:6, and perhaps at old.yml:7"),
        ("make push-image", "The job may be at .github/workflows/old.yml:6"),
        ("docker login", "No such job was found"),
    ] {
        let (_, run) = init_dockerfile(&old_workflow(FOR_TAGS, steps), &[]);
        let run = run
            .notes(&format!("delete the job that pushes `latest` or a version, or its push; removing only its tags is not enough. {places}, but "));
        assert!(!run.stderr.contains("flavor") && !run.stderr.contains("type=semver"), "{}", run.stderr);
        run.notes(&format!("such as a deployment, must now follow the job `release` in {NEW_WORKFLOW}\n"));
    }

    let files = [
        ("Dockerfile", "FROM scratch\n"),
        (".gitlab-ci.yml", "image:\n  script: docker push $CI_REGISTRY_IMAGE\n"),
    ];
    let (_, run) = init_with(
        &files,
        &[],
        &["--source-uri", "https://gitlab.com/acme/app", "--job-image", "a.example/b:1"],
    );
    run.notes("Such tags are at .gitlab-ci.yml:2, but ").notes("follow the job `quorate:promote`");
}

#[test]
fn the_steps_are_for_what_the_project_has() {
    let (_, run) = init_with(
        &[("Dockerfile", "FROM scratch\n"), (OLD_WORKFLOW, &old_workflow("push", "make"))],
        &[],
        &[],
    );
    for unseen in ["adopt", "old job", "  8. "] {
        assert!(!run.stderr.contains(unseen), "{unseen}: {}", run.stderr);
    }
    for path in run.stdout.lines() {
        assert!(run.stderr.split("Next steps").next().unwrap().contains(path), "{path}: {}", run.stderr);
    }
    run.notes("copies of quorate's own CI files");

    let tagging = old_workflow("{ push: { branches: [main] } }", &format!("git tag v$N && {PUSH}"));
    let (_, run) = init_dockerfile(&tagging, &["v1.0.0"]);
    assert!(run.stderr.contains("  9. release") && run.stderr.contains("gh workflow run"), "{}", run.stderr);
}

#[test]
fn a_job_for_any_branch_is_read_as_a_job_of_the_default_branch() {
    let old = old_workflow("{ push: { branches: ['**'] } }", PUSH);
    let checkout = project_with(&[("Dockerfile", "FROM scratch\n"), (OLD_WORKFLOW, &old)]);
    run_git(&checkout.root(), &["symbolic-ref", "refs/remotes/origin/HEAD", "refs/remotes/origin/master"]);

    checkout.run(&["init"]).exits(0).notes("still move `master`");
}
