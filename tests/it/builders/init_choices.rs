//! `quorate init` asks if several builds are possible, names what it leaves out, and prints commands that work.

use quorate_support::{ProgramOutput, clean_command, quorate_program};

use super::checkout::{Checkout, GITHUB_WORKFLOW, PIECES, project_with, workflow_with};

const OLD_WORKFLOW: &str = ".github/workflows/old.yml";
const EMPTY: &str = "FROM scratch\n";
const FLAKE: &str = "{ packages.x86_64-linux = { app = mkDerivation { }; oci = buildImage { }; }; }";

/// Runs the printed line that contains a text, with the placeholder of `--pieces` filled in.
fn run_printed_line(checkout: &Checkout, run: &ProgramOutput, text: &str) -> ProgramOutput {
    let line = run.stderr.lines().find(|line| line.contains("quorate init") && line.contains(text));
    let line = line.expect(&run.stderr).replace("github.com/OWNER/quorate@COMMIT", PIECES);

    let mut shell = clean_command("sh");
    shell.arg("-c").arg(format!("quorate() {{ \"$0\" \"$@\"; }}; {line}")).arg(quorate_program());
    shell.current_dir(checkout.root()).env("QUORATE_INIT_OFFLINE", "true");
    shell.env("HOME", checkout.root().join(".."));
    ProgramOutput::from_command(&mut shell)
}

#[test]
fn several_possible_builds_are_a_question() {
    let helper = workflow_with(
        "- run: nix run .#publish-image\n- run: docker build --push -f Dockerfile.loader -t ghcr.io/acme/app:loader .",
    );
    let stages = workflow_with(
        "- run: docker build --push --target web -t ghcr.io/acme/app .\n- run: docker build --push --target job -t ghcr.io/acme/app:job .",
    );
    let services = workflow_with(
        "- run: docker build --push -t ghcr.io/acme/web web\n- run: docker build --push -t ghcr.io/acme/api api",
    );
    for (files, choices) in [
        (
            &[("Dockerfile", EMPTY), ("Dockerfile.dev", EMPTY)][..],
            ["--build Dockerfile", "--build Dockerfile.dev"],
        ),
        (&[("Dockerfile", EMPTY), ("flake.nix", FLAKE)], ["--package oci", "--build Dockerfile"]),
        (
            &[("flake.nix", "packages = { app-image = 1; app-image-debug = buildImage { }; };")],
            ["--package app-image", "--package app-image-debug"],
        ),
        (
            &[("Dockerfile.loader", EMPTY), ("flake.nix", FLAKE), (OLD_WORKFLOW, &helper)],
            ["--package oci", "--build Dockerfile.loader"],
        ),
        (
            &[("Dockerfile", EMPTY), (OLD_WORKFLOW, &stages)],
            ["--build Dockerfile#web", "--build Dockerfile#job"],
        ),
        (
            &[("web/Dockerfile", EMPTY), ("api/Dockerfile", EMPTY), (OLD_WORKFLOW, &services)],
            ["--build web/Dockerfile", "--build api/Dockerfile"],
        ),
    ] {
        let checkout = project_with(files);
        let question =
            checkout.run(&["init"]).exits(2).notes("several are possible").stderr.replace('\'', "");
        assert!(!checkout.root().join("quorate.toml").exists());
        let (last_option, _) = choices[1].split_once(' ').unwrap();
        assert!(question.contains(&format!("`{last_option}` is missing")), "{question}");

        for choice in choices {
            assert!(question.contains(&format!(" {choice} ")), "{choice}: {question}");
            let (option, value) = choice.split_once(' ').unwrap();
            let shown = if option == "--build" {
                format!("{value}, with sh")
            } else {
                format!("nix build .#{value} (")
            };
            checkout.run(&["init", "--dry-run", option, value]).exits(0).notes(&shown);
        }
    }
}

#[test]
fn a_matrix_has_several_builds() {
    let project = |values: &str, options: &str| {
        let old = workflow_with(&format!("- run: docker build --push --build-arg A=1 {options}"))
            .replace("    steps:", &format!("    strategy: {{ matrix: {{ it: [{values}] }} }}\n    steps:"));
        project_with(&[
            ("Dockerfile", EMPTY),
            ("web/Dockerfile", EMPTY),
            ("api/Dockerfile", EMPTY),
            (OLD_WORKFLOW, &old),
        ])
    };

    let stages = project("slim, full", "--target ${{ matrix.it }} -t ghcr.io/acme/app:latest .");
    stages.run(&["init"]).exits(2).notes("Dockerfile#slim").notes("Dockerfile#full");
    stages.run(&["init", "--build", "Dockerfile#full"]).exits(0).notes("--build 'Dockerfile#slim'");
    assert!(stages.read("build-image").contains("target=full \\\n    --opt \"build-arg:A=1\""));

    let services = project("web, api", "-t ghcr.io/acme/${{ matrix.it }} ${{ matrix.it }}");
    services.run(&["init"]).exits(2).notes("--build web/Dockerfile").notes("--build api/Dockerfile");
    services.run(&["init", "--build", "api/Dockerfile"]).exits(2).notes("error: `--image` is missing");
    services.run(&["init", "--build", "api/Dockerfile", "--image", "ghcr.io/acme/api"]).exits(0);
}

#[test]
fn the_only_build_of_the_old_release_is_no_question() {
    let old = workflow_with(
        "- run: docker build --push -t ghcr.io/acme/app .\n- run: docker build --push -t ghcr.io/acme/docs docs",
    );
    let files =
        [("Dockerfile", EMPTY), ("Dockerfile.dev", EMPTY), ("docs/Dockerfile", EMPTY), (OLD_WORKFLOW, &old)];
    let checkout = project_with(&files);
    checkout
        .run(&["init", "--dry-run", "--build", "docs/Dockerfile"])
        .exits(0)
        .notes("image       ghcr.io/acme/docs");

    let run = checkout.run(&["init"]).exits(0).notes("Dockerfile, with sh ./build-image (from old.yml:6)");
    run_printed_line(&checkout, &run, "--image ghcr.io/acme/docs").exits(0);
    assert!(checkout.read("build-image-of-docs").contains("\ndockerfile=docs/Dockerfile\n"));
}

#[test]
fn each_variant_keeps_its_build_and_its_tags() {
    let old = workflow_with(
        "\
- run: docker build --push -t ghcr.io/acme/app:latest .
- id: meta
  uses: docker/metadata-action@v5
  with: { images: ghcr.io/acme/app, flavor: suffix=-cuda, tags: 'type=semver,pattern={{major}}.{{minor}}' }
- uses: docker/build-push-action@v6
  with: { push: true, build-args: BASE=cuda, tags: '${{ steps.meta.outputs.tags }}' }
- run: docker build --push -f Dockerfile.minimal -t ghcr.io/acme/app:minimal .",
    );
    let checkout =
        project_with(&[("Dockerfile", EMPTY), ("Dockerfile.minimal", EMPTY), (OLD_WORKFLOW, &old)]);
    let first = checkout.run(&["init", "--build", "Dockerfile"]).exits(0);
    assert!(
        !first.stderr.contains("still move") && !checkout.read("build-image").contains("BASE"),
        "{}",
        first.stderr
    );

    checkout.run(&["init", "--build", "Dockerfile"]).exits(2).fails_with("exists already");
    checkout.run(&["init", "--build", "Dockerfile.minimal"]).exits(2).fails_with("`--variant` is missing");
    run_printed_line(&checkout, &first, "--variant minimal")
        .exits(0)
        .notes("old.yml:12")
        .notes("add `--target app`");
    checkout
        .run(&["init", "--variant", "-cuda"])
        .exits(0)
        .notes("--target app-cuda --commit-prefix git-cuda-");
    run_printed_line(&checkout, &first, "--variant cuda").exits(2).fails_with("exists already");

    assert!(checkout.read("build-image-of-app-cuda").contains("build-arg:BASE=cuda"));
    assert!(checkout.read("build-image-of-app-minimal").contains("\ndockerfile=Dockerfile.minimal\n"));
    let workflow = checkout.read(".github/workflows/release-images-app-cuda.yml");
    assert_eq!(workflow.matches("commit-prefix: 'git-cuda-'").count(), 2, "{workflow}");

    checkout.run(&["policy", "check", "quorate.toml"]).exits(0);
    let policy = checkout.read("quorate.toml");
    for tag in ["latest", "latest-cuda", "{version}-cuda", "minimal", "{major}-minimal"] {
        assert_eq!(policy.matches(&format!("name = \"{tag}\"\n")).count(), 1, "{tag}: {policy}");
    }
}

#[test]
fn each_field_that_a_variant_does_not_inherit_is_named() {
    let add_variant = |fields: &str, tag_fields: &str| {
        let checkout = project_with(&[("Dockerfile", EMPTY), ("Dockerfile.cuda", EMPTY)]);
        checkout.run(&["init", "--build", "Dockerfile"]).exits(0);
        let policy = checkout.read("quorate.toml").replace("agree = \"image\"", fields);
        checkout.write(
            "quorate.toml",
            &policy.replace("name = \"latest\"", &format!("name = \"latest\"\n{tag_fields}")),
        );
        checkout.run(&["init", "--variant", "cuda", "--build", "Dockerfile.cuda"]).exits(0)
    };

    add_variant("hear_all = true\nmin_sequence = 5", "versions = '>=1'")
        .notes("Copy those that it needs: `agree`, `hear_all`, `min_sequence`, `tag.versions`\n");
    assert!(!add_variant("agree = 'image'", "").stderr.contains("inherit"));
}

#[test]
fn a_variant_has_a_plain_name() {
    let checkout = project_with(&[("Dockerfile", EMPTY)]);
    for name in ["", "12", "a'b", "a b", "${{a}}", "a/b", &"a".repeat(21)] {
        checkout.run(&["init", "--dry-run", "--build", "Dockerfile", "--variant", name]).exits(2);
    }
    let run = checkout.run(&["init", "--dry-run", "--build", "Dockerfile", "--variant", "alpine3.20"]);
    run.exits(0).notes("1.4.2-alpine3.20, ");
}

#[test]
fn a_further_image_has_the_same_jobs_next_to_a_flake() {
    let checkout = project_with(&[("Dockerfile", EMPTY)]);
    checkout.run(&["init", "--pieces", PIECES, "--package", "app-image"]).exits(0);
    assert!(!checkout.read(GITHUB_WORKFLOW).contains("tag-with-ref"));

    checkout.run(&["init", "--build", "make", "--image", "ghcr.io/acme/api"]).exits(0);
    let workflow = checkout.read(".github/workflows/release-images-api.yml");
    assert!(workflow.contains("      tag-with-ref: true\n"), "{workflow}");
}

#[test]
fn a_new_project_has_no_schedule_and_a_further_image_follows_its_project() {
    const SCHEDULE: &str = "\n  schedule: [{ cron: ";
    let commented = SCHEDULE.replace("schedule", "# schedule");
    let checkout = project_with(&[("Dockerfile", EMPTY)]);
    checkout.run(&["init", "--pieces", PIECES]).exits(0);
    let add_image = |name: &str| {
        checkout.run(&["init", "--build", "make", "--image", &format!("ghcr.io/acme/{name}")]).exits(0);
        let workflow = checkout.read(&format!(".github/workflows/release-images-{name}.yml"));
        [SCHEDULE, "allow-pending: true", "late-votes: "].map(|text| workflow.contains(text))
    };

    let new = checkout.read(GITHUB_WORKFLOW);
    assert!(new.contains(&commented) && !new.contains("allow-pending"), "{new}");
    assert_eq!(add_image("one"), [false, false, true]);

    let scheduled = new.replace(&commented, SCHEDULE);
    checkout.write(GITHUB_WORKFLOW, &scheduled);
    assert_eq!(add_image("two"), [true, false, true]);

    checkout
        .write(GITHUB_WORKFLOW, &scheduled.replace("      wait:", "      allow-pending: true\n      wait:"));
    assert_eq!(add_image("three"), [true, true, true]);
}

#[test]
fn the_step_that_starts_again_works() {
    let checkout = project_with(&[("web/Dockerfile", EMPTY), ("Dockerfile", EMPTY)]);
    let run = checkout.run(&[
        "init",
        "--build",
        "web/Dockerfile",
        "--platform",
        "arm64",
        "--image",
        "quay.io/acme/web",
    ]);
    let script = checkout.read("build-image");

    run_printed_line(&checkout, &run.exits(0), "--pieces").exits(0);
    assert!(!checkout.root().join(".github/quorate").exists());
    assert_eq!(checkout.read("build-image"), script);
    let workflow = checkout.read(GITHUB_WORKFLOW);
    for text in ["uses: OWNER/quorate/", "registry: 'quay.io'", r#"'[{"system": "aarch64-linux""#] {
        assert!(workflow.contains(text), "{text}: {workflow}");
    }
}

#[test]
fn the_parts_that_the_new_jobs_drop_are_named() {
    let init = |steps: &str| {
        let checkout = project_with(&[("Dockerfile", EMPTY), (OLD_WORKFLOW, &workflow_with(steps))]);
        (checkout.run(&["init"]).exits(0).stderr, checkout.read(GITHUB_WORKFLOW))
    };

    let (advice, workflow) = init(
        "\
- uses: cachix/cachix-action@v16
- uses: docker/build-push-action@v6
  with:
    push: true
    tags: ghcr.io/acme/app:latest,acme/app:latest
    sbom: true
    provenance: false
    annotations: index:org.opencontainers.image.description=A shop's server
- run: cosign sign --yes ghcr.io/acme/app",
    );
    for text in [
        " in .github/workflows/old.yml:
      line 6: cachix/cachix-action@v16
      line 14: cosign sign --yes ghcr.io/acme/app
      line 11: the option `sbom`
      line 13: the option `annotations`\n",
        "`copy-to: docker.io/acme/app`",
    ] {
        assert!(advice.contains(text), "{text}: {advice}");
    }
    assert!(workflow.contains("description: 'A shop''s server'\n"), "{workflow}");

    let (advice, workflow) = init(
        "- uses: cachix/install-nix-action@v31\n- run: docker build --push --sbom=false --no-cache -t ghcr.io/acme/app .",
    );
    assert!(!advice.contains("Not taken over") && !advice.contains("copy-to"), "{advice}");
    assert!(workflow.contains("description: '${{ github.event.repository.description }}'\n"), "{workflow}");
}

#[test]
fn a_release_bot_gets_its_line() {
    let init = |host: &str, step: &str| {
        let checkout = project_with(&[("Dockerfile", EMPTY), (OLD_WORKFLOW, &workflow_with(step))]);
        let source = format!("https://{host}/acme/app");
        checkout.run(&["init", "--source-uri", &source, "--job-image", "a.example/b:1"]).exits(0)
    };

    let start = "gh workflow run release-images.yml";
    init("github.com", "- uses: googleapis/release-please-action@v4").notes("`tag_name` as TAG").notes(start);
    init("github.com", "- run: npx semantic-release").notes("git tag --points-at HEAD").notes(start);
    init("github.com", "- run: make").notes("if a release bot creates git tags").notes(start);
    init("gitlab.com", "- run: npx semantic-release").notes("/trigger/pipeline");
    assert!(!init("gitlab.com", "- run: make").stderr.contains("semantic-release"));
}

#[test]
fn a_line_that_only_mentions_a_release_bot_is_not_cited() {
    let filter = workflow_with(
        "- run: git log -1 | grep -q release-please\n- run: git diff release-please--branches--main",
    );
    let bot = workflow_with("- run: make\n- uses: googleapis/release-please-action@v4");
    let files =
        [("Dockerfile", EMPTY), (".github/workflows/a.yml", &filter), (".github/workflows/b.yml", &bot)];

    let run = project_with(&files).run(&["init"]).exits(0);
    run.notes("if release-please (.github/workflows/b.yml:7) creates git tags with the job's own token")
        .notes("Only then");
    let run = project_with(&files[..2]).run(&["init"]).exits(0);
    assert!(!run.stderr.contains("release-please"), "{}", run.stderr);
}

#[test]
fn the_registry_of_the_nix_module_is_the_default() {
    let flake = "{ quorate.images.registry = \"quay.io/acme\";\nperSystem = _: { quorate.images.images.shop.packages = [ a ]; }; }";
    project_with(&[("flake.nix", flake)]).run(&["init"]).exits(0).notes("image       quay.io/acme/shop (");
}

#[test]
fn the_systems_of_the_nix_module_are_the_platforms() {
    for (option, platforms) in [
        ("", "linux/amd64 (from flake.nix:"),
        (r#"linuxSystem = "aarch64-linux";"#, "linux/arm64 (from flake.nix:"),
        (
            "linuxSystems = [\n\"aarch64-linux\"\n# \"i686-linux\";\n\"x86_64-linux\" ];",
            "linux/amd64, linux/arm64 (from flake.nix:",
        ),
        (r#"linuxSystems = [ "x86_64-linux" ] ++ others;"#, "linux/amd64, linux/arm64 (the default"),
    ] {
        let flake = format!(
            "{{ quorate.images = {{ {option} }};\nperSystem = _: {{ quorate.images.images.shop.packages = [ a ]; }}; }}"
        );
        project_with(&[("flake.nix", &flake)])
            .run(&["init"])
            .exits(0)
            .notes(&format!("platforms   {platforms}"));
    }
}

#[test]
fn a_further_image_of_the_nix_module_gets_its_repository() {
    let flake = "{ quorate.images.registry = \"ghcr.io/shop\";\nperSystem = _: { quorate.images.images = {\n\
                 app.packages = [ a ]; worker.packages = [ b ]; }; }; }";
    let project = project_with(&[("flake.nix", flake)]);
    project.run(&["init", "--package", "app-image"]).exits(0);
    project.run(&["init", "--package", "worker-image"]).exits(0);

    let policy = project.read("quorate.toml");
    let lines = policy.lines().filter(|line| line.starts_with("repository ") || line.starts_with("targets "));
    let values: Vec<_> = lines.filter_map(|line| line.split('"').nth(1)).collect();
    assert_eq!(values, ["ghcr.io/shop/app", "app-image", "ghcr.io/shop/worker", "worker-image"]);
}

#[test]
fn workflows_that_the_new_folder_would_hide_are_named() {
    let find_step = |forge: &str, folders: &[&str]| {
        let paths: Vec<_> = folders.iter().map(|folder| format!("{folder}/workflows/test.yml")).collect();
        let mut files: Vec<_> = paths.iter().map(|path| (path.as_str(), "on: push\n")).collect();
        files.push(("Dockerfile", "FROM scratch\n"));

        let home =
            if forge == "github" { "https://github.com/acme/app" } else { "https://git.example/acme/app" };
        let run = project_with(&files).run(&["init", "--forge", forge, "--source-uri", home]).exits(0);
        let (_, step) = run.stderr.split_once("move your other workflows, such as tests, ")?;
        Some(step.split_once(". The forge")?.0.to_owned())
    };

    assert_eq!(find_step("gitea", &[".github"]).unwrap(), "from .github/workflows to .gitea/workflows");
    assert_eq!(
        find_step("forgejo", &[".github", ".gitea"]).unwrap(),
        "from .gitea/workflows to .forgejo/workflows"
    );
    assert_eq!(find_step("gitea", &[".github", ".gitea"]), None);
    assert_eq!(find_step("gitea", &[]), None);
    assert_eq!(find_step("github", &[".gitea"]), None);
}
