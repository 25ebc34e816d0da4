//! `quorate init` marks its guesses, lets the user correct them on a terminal, and lists what it did not take over.

use std::fs::File;
use std::io::{Read, Write};
use std::process::Stdio;

use quorate_support::{ProgramOutput, quorate_program, run_git};
use rustix::fs::{Mode, OFlags};
use rustix::pty::{grantpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, OptionalActions, Winsize, tcgetattr, tcsetattr, tcsetwinsize};

use super::checkout::{Checkout, GITHUB_WORKFLOW, PIECES, project_with, workflow_with};

const OLD_WORKFLOW: &str = ".github/workflows/old.yml";
const READABLE: &str = "- run: docker build --push -t ghcr.io/acme/app:$GITHUB_REF_NAME .";
const UNREADABLE: &str = "- run: make push-image";
const PROPOSAL: &str = "Proposed settings";
const PIECES_QUESTION: &str = "Enter for copies";

fn project(workflow: &str) -> Checkout {
    project_with(&[("Dockerfile", "FROM scratch\n"), (OLD_WORKFLOW, workflow)])
}

/// Runs a command line with stdin and stderr on a pseudo-terminal. The answers are typed ahead. Each further question gets
/// the end of the input, so it cannot block the test.
fn run_on_terminal(checkout: &Checkout, line: &str, answers: &[&str]) -> ProgramOutput {
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    let mut user = File::from(rustix::fs::open("/dev/ptmx", flags, Mode::empty()).unwrap());
    grantpt(&user).unwrap();
    unlockpt(&user).unwrap();
    let terminal = rustix::fs::open(ptsname(&user, Vec::new()).unwrap(), flags, Mode::empty()).unwrap();

    let mut modes = tcgetattr(&terminal).unwrap();
    modes.local_modes.remove(LocalModes::ECHO);
    tcsetattr(&terminal, OptionalActions::Now, &modes).unwrap();
    tcsetwinsize(&terminal, Winsize { ws_row: 50, ws_col: 500, ws_xpixel: 0, ws_ypixel: 0 }).unwrap();
    for answer in answers {
        writeln!(user, "{answer}").unwrap();
    }
    user.write_all("\u{4}".repeat(10).as_bytes()).unwrap();

    let child = (checkout.command("sh"))
        .args(["-c", &format!("quorate() {{ \"$0\" \"$@\"; }}; {line}")])
        .arg(quorate_program())
        .env("NO_COLOR", "1")
        .stdin(terminal.try_clone().unwrap())
        .stderr(terminal)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();

    // Linux ends the output of a closed terminal with an error.
    let mut screen = Vec::new();
    let _ = user.read_to_end(&mut screen);
    ProgramOutput {
        stderr: String::from_utf8(screen).unwrap().replace('\r', ""),
        ..ProgramOutput::wait_for(child)
    }
}

/// Checks that the printed command asks nothing in a `fresh` checkout, and writes the same files.
fn assert_repeats(run: &ProgramOutput, checkout: &Checkout, fresh: &Checkout) {
    let line = run.stderr.lines().skip_while(|line| !line.contains("without a question")).nth(1);
    let again = run_on_terminal(fresh, line.expect(&run.stderr), &[]).exits(0);
    assert!(!again.stderr.contains("Enter") && !again.stderr.contains("a guess"), "{}", again.stderr);
    assert_eq!(fresh.read_all(), checkout.read_all());
}

fn list_guesses(run: &ProgramOutput) -> Vec<&str> {
    run.stderr.lines().filter(|line| line.contains("; a guess")).map(|line| line[..14].trim()).collect()
}

#[test]
fn each_setting_can_be_changed_on_a_terminal() {
    let [checkout, fresh] = [(); 2].map(|()| project(&workflow_with(UNREADABLE)));
    let elsewhere = PIECES.replace("github", "gitlab");
    let answers = [
        &["main", elsewhere.as_str(), PIECES, "9"][..],
        &["1", "no image", "quay.io/acme/shop"],
        &["2", "", "platforms", "arm64, riscv64"],
        &["3", "Dockerfile#slim"],
        &["4", "main shop-{version}"],
        &["5", "1.4.2-slim", "'v1.4.2'", ""],
    ];
    let run =
        run_on_terminal(&checkout, "quorate init", &answers.concat()).exits(0).notes("a public repository");
    assert!(run.stderr.find(PIECES_QUESTION).unwrap() < run.stderr.find(PROPOSAL).unwrap());

    let files = ["quorate.toml", GITHUB_WORKFLOW, "build-image"].map(|path| checkout.read(path)).concat();
    for text in [
        "uses: OWNER/quorate/",
        r#"repository = "quay.io/acme/shop""#,
        r#"platforms = ["linux/arm64", "linux/riscv64"]"#,
        "target=slim",
        r#"refs = ["refs/heads/main", "refs/tags/shop-*"]"#,
        "- 'shop-[0-9]*'",
        r#"name = "v{version}""#,
    ] {
        assert!(files.contains(text), "{text}: {}", run.stderr);
    }
    assert_repeats(&run, &checkout, &fresh);
}

#[test]
fn enter_gives_the_files_of_a_run_without_a_terminal() {
    for on in
        ["push: { tags: ['*', '!*-rc*'] }", "release: { types: [released] }", "push: { branches: [main] }"]
    {
        let workflow = workflow_with(UNREADABLE).replace("push: { tags: ['v*'] }", on);
        let [asked, unasked] = [(); 2].map(|()| project(&workflow));
        let run = run_on_terminal(&asked, "quorate init", &["", ""]).exits(0);
        assert_eq!(run.stderr.matches(PROPOSAL).count(), 1, "{}", run.stderr);
        assert_repeats(&run, &asked, &project(&workflow));

        assert_repeats(&unasked.run(&["init"]).exits(0), &unasked, &project(&workflow));
        assert_eq!(asked.read_all(), unasked.read_all());
    }
}

#[test]
fn nothing_is_written_until_usable_settings_are_accepted() {
    let checkout = project(&workflow_with(UNREADABLE));
    let before = checkout.read_all();
    let init = |answers: &[&str]| run_on_terminal(&checkout, "quorate init --pieces copies", answers);

    init(&["3", ".#image", "2", "riscv64", "", "q"]).exits(2).notes("GitHub has no runner");
    assert_eq!(checkout.read_all(), before);
    init(&["3", ".#image", "2", "riscv64", "", "2", "arm64", ""]).exits(0);
    assert!(checkout.read("quorate.toml").contains(r#"targets = ["image"]"#));
}

#[test]
fn a_value_that_was_read_is_no_guess_and_no_question() {
    let checkout = project(&workflow_with(&READABLE.replace(" .", " --build-arg N=$UNKNOWN .")));
    let run =
        run_on_terminal(&checkout, "quorate init --source-uri https://codeberg.org/acme/app", &[]).exits(0);
    assert!(!run.stderr.contains("Enter"), "{}", run.stderr);
    let sources = [format!("(from {OLD_WORKFLOW}:"), "(from old.yml:".to_owned()];
    assert_eq!(sources.map(|source| run.stderr.matches(&source).count()), [1, 4], "{}", run.stderr);

    for (steps, guesses) in [
        ("- run: make", &[][..]),
        ("- run: TAGS=; read TAGS; docker build --push -t $TAGS .", &["image", "image tags"]),
        (
            "- { name: Release image, run: 'nix build .#oci; ./result | docker load; docker push acme/app' }",
            &["image tags"],
        ),
        ("- run: docker build --push -t ghcr.io/acme/app .", &["image tags"]),
        ("- run: docker push ghcr.io/acme/app:$GITHUB_REF_NAME", &["platforms", "build"]),
        (UNREADABLE, &["image", "platforms", "build", "image tags"]),
        (
            "- uses: docker/login-action@v3\n- run: npm run ship",
            &["image", "platforms", "build", "releases", "image tags"],
        ),
    ] {
        assert_eq!(list_guesses(&project(&workflow_with(steps)).run(&["init"]).exits(0)), guesses, "{steps}");
    }
}

#[test]
fn the_options_for_tags_take_each_usual_form() {
    let checkout = project(&workflow_with(READABLE));
    let init = |options: &[&str]| checkout.run(&[&["init", "--dry-run"], options].concat());
    for (given, pattern, image_tag) in [
        ("refs/tags/v*", "v*", "v1.4.2"),
        ("1.4.2", "[0-9]*", "1.4.2"),
        ("*", "[0-9]*", "1.4.2"),
        ("web-v{version}", "web-v[0-9]*", "web-v1.4.2"),
        ("v*.*.*, !v*-rc*", "v*.*.*,!v*-rc*", "v1.4.2"),
    ] {
        let run = init(&["--git-tags", given]).exits(0);
        run.notes(&format!("the tags `{pattern}` (")).notes(&format!("image tags  {image_tag}, "));
    }
    for (given, prefix) in [("{version}", ""), ("1.4.2", ""), ("v*", "v"), ("r-{{version}}", "r-")] {
        init(&["--image-tags", given]).exits(0).notes(&format!("name = \"{prefix}{{major}}\""));
    }

    for bad in ["", "latest", "v*,[0-9]*", "a'*", "${{ a }}*", "v*\non: x", "/^v/", "!v*"] {
        init(&["--git-tags", bad]).exits(2);
        init(&["--image-tags", bad]).exits(2);
    }
    let on_gitlab = |given: &str| {
        init(&[
            "--source-uri",
            "https://gitlab.com/acme/app",
            "--job-image",
            "a.example/b:1",
            "--git-tags",
            given,
        ])
    };
    on_gitlab("v*,!v*-rc*").exits(2);
    on_gitlab("/^v[0-9.]+$/").exits(0).notes("$CI_COMMIT_TAG =~ /^v[0-9.]+$/");
}

#[test]
fn a_workflow_that_another_one_starts_keeps_its_image_tags() {
    let steps = "- { id: a, uses: docker/metadata-action@v5, with: { images: ghcr.io/acme/app } }\n\
                 - { uses: docker/build-push-action@v6, with: { push: true, tags: '${{ steps.a.outputs.tags }}' } }";
    let checkout =
        project(&workflow_with(steps).replace("push: { tags: ['v*'] }", "workflow_run: { workflows: [CI] }"));
    run_git(&checkout.root(), &["tag", "v1.0.0"]);
    assert_eq!(list_guesses(&checkout.run(&["init"]).exits(0).notes("image tags  v1.4.2")), ["releases"]);
}

#[test]
fn an_image_does_not_get_the_repository_of_another_job() {
    let workflow = workflow_with("- run: nix build .#base && docker push ghcr.io/acme/base:$GITHUB_REF_NAME")
        + "  app:\n    runs-on: ubuntu-24.04\n    steps: [{ run: 'nix run .#app.copyToRegistry' }]\n";
    let flake = "packages = { base = other; app = buildImage { }; };";
    let checkout = project_with(&[("flake.nix", flake), (OLD_WORKFLOW, &workflow)]);
    let init = |options: &[&str]| checkout.run(&[&["init", "--dry-run"], options].concat()).exits(0);

    for options in [&[][..], &["--package", "app"]] {
        let run = init(options).notes(r#"repository = "ghcr.io/acme/app""#);
        assert_eq!(list_guesses(&run), ["image", "image tags"]);
    }
    assert_eq!(list_guesses(&init(&["--image", "ghcr.io/acme/base"])), ["build", "image tags"]);
    init(&["--package", "base"]).notes(r#"repository = "ghcr.io/acme/base""#);
}

#[test]
fn the_arguments_are_those_of_the_build_that_pushes_a_release() {
    const RELEASE: &str =
        "docker build --push --build-arg CHANNEL=stable -t ghcr.io/acme/app:$GITHUB_REF_NAME .";
    let after_test = |options: &str| {
        workflow_with(&format!("- run: docker build {options} -t app:test .\n- run: {RELEASE}"))
    };
    let after_nightly = format!(
        "on: {{ push: {{ branches: [main], tags: ['v*'] }} }}\njobs:\n  a:\n    if: github.ref == 'refs/heads/main'\n    \
         steps: [{{ run: '{}' }}]\n  b:\n    steps: [{{ run: '{RELEASE}' }}]\n",
        RELEASE.replace("stable", "nightly")
    );

    for (workflow, is_guess) in
        [(after_test(""), true), (after_nightly, true), (after_test("--build-arg CHANNEL=stable"), false)]
    {
        let checkout = project(&workflow);
        let run = checkout.run(&["init"]).exits(0);
        assert!(checkout.read("build-image").contains("build-arg:CHANNEL=stable"), "{workflow}");
        assert_eq!(list_guesses(&run).contains(&"build"), is_guess, "{}", run.stderr);
        assert_eq!(
            run.stderr.contains("builds it too, with other values of CHANNEL"),
            is_guess,
            "{}",
            run.stderr
        );
    }
}

#[test]
fn a_push_after_several_builds_belongs_to_the_build_that_has_named_its_image() {
    const IMAGE: &str = "ghcr.io/acme/app:$GITHUB_REF_NAME";
    const COMPUTED: &str = "ghcr.io/acme/app:${{ steps.version.outputs.tag }}";
    let build =
        |channel: &str, name: &str| format!("- run: docker build --build-arg CHANNEL={channel} -t {name} .");
    let action = |channel: &str, name: &str| {
        format!(
            "- {{ uses: docker/build-push-action@v6, with: {{ load: true, build-args: CHANNEL={channel}, tags: '{name}' }} }}"
        )
    };
    let push = format!("- run: docker push {IMAGE}");
    let tag_and_push = format!("- run: docker tag app:latest {IMAGE} && docker push {IMAGE}");
    let push_all = "- run: docker push --all-tags ghcr.io/acme/app".to_owned();

    for steps in [
        [build("stable", IMAGE), build("test", "app:test"), push.clone()],
        [build("test", "app:test"), build("stable", IMAGE), push.clone()],
        [action("stable", IMAGE), action("test", "app:test"), push.clone()],
        [action("test", "app:test"), action("stable", IMAGE), push.clone()],
        [build("stable", "app"), build("test", "app:test"), tag_and_push.clone()],
        [build("test", "app:test"), build("stable", "app"), tag_and_push],
        [build("stable", IMAGE), build("test", "app:test"), push_all.clone()],
        [build("test", "app:test"), build("stable", IMAGE), push_all],
        [build("test", "app:test"), build("stable", COMPUTED), format!("- run: docker push {COMPUTED}")],
        [build("stable", IMAGE), push, build("test", "app:test")],
    ] {
        let checkout = project(&workflow_with(&steps.join("\n")));
        checkout.run(&["init"]).exits(0).notes("builds it too, with other values of CHANNEL");
        assert!(checkout.read("build-image").contains("build-arg:CHANNEL=stable"), "{steps:#?}");
    }
}

#[test]
fn a_build_follows_the_folder_of_its_step() {
    const BUILD: &str = "docker build --push --build-arg A=1 -t ghcr.io/acme/app:$GITHUB_REF_NAME .";
    for (steps, context) in [
        ("- run: cd server && BUILD", "server"),
        ("- run: (cd server && BUILD)", "server"),
        ("- { working-directory: ./server, run: 'BUILD' }", "server"),
        ("- run: cd server && make && cd .. && BUILD", "."),
        ("- run: |\n    (cd server && make)\n    BUILD", "."),
        ("- run: cd server\n- run: BUILD", "."),
        ("- run: pushd server; make; popd >/dev/null; BUILD", "."),
        ("- run: cd server; make; cd -; BUILD", "."),
        ("- run: cd server; make; cd $GITHUB_WORKSPACE; BUILD", "."),
        ("- run: cd ui; cd \"$GITHUB_WORKSPACE/server\"; BUILD", "server"),
        ("- { working-directory: server, run: 'pushd ui; make; popd; BUILD' }", "server"),
        ("- { working-directory: server, run: 'cd ui; make; cd -; BUILD' }", "server"),
        ("- run: cd server; pushd ui; pushd /tmp; popd; popd; BUILD", "server"),
    ] {
        let checkout = project(&workflow_with(&steps.replace("BUILD", BUILD)));
        checkout.write("server/Dockerfile", "FROM scratch\n");
        let run = checkout.run(&["init"]).exits(0);

        let file = format!("{context}/Dockerfile").replace("./", "");
        let script = checkout.read("build-image");
        assert!(script.contains(&format!("\ndockerfile={file}\ncontext={context}\n")), "{steps}");
        assert!(script.contains("build-arg:A=1"), "{steps}");
        assert_eq!(list_guesses(&run).contains(&"build"), context != ".", "{}", run.stderr);
    }

    let run = project(&workflow_with(&format!("- run: cd $(cat folder) && {BUILD}"))).run(&["init"]).exits(0);
    assert!(list_guesses(&run.notes("the option `--build-arg A`")).contains(&"build"));
}

#[test]
fn a_build_after_a_change_of_folder_that_is_not_followed_is_a_guess() {
    const BUILD: &str = "docker build --push -t ghcr.io/acme/app:$GITHUB_REF_NAME .";
    for (script, is_guess) in [
        ("popd; BUILD", true),
        ("cd; BUILD", true),
        ("cd -P server; BUILD", true),
        ("cd $(cat folder); cd ..; BUILD", true),
        ("cd server; pushd ..; pushd; BUILD", true),
        ("cd server; ( cd ..; make ); BUILD", true),
        ("cd server; if test -d ui; then cd ..; fi; BUILD", true),
        ("if test -d ui; then make; fi; BUILD", false),
    ] {
        let checkout = project(&workflow_with(&format!("- run: {}", script.replace("BUILD", BUILD))));
        let run = checkout.run(&["init"]).exits(0);
        assert_eq!(list_guesses(&run).contains(&"build"), is_guess, "{script}: {}", run.stderr);
    }
}

#[test]
fn each_argument_that_the_script_lacks_is_named_without_its_value() {
    let step = "\
- uses: docker/build-push-action@v6
  with:
    push: true
    tags: ghcr.io/acme/app:latest
    build-args: |
      CHANNEL=stable
      A=${{ vars.A }}
      B=${{ vars.B }}
      C=${{ github.run_number }}
      D=${{ inputs.edition }}
      E=${{ secrets.E || 'hidden-default' }}";
    let events = "workflow_dispatch: { inputs: { edition: { default: trial } } }, push:";
    let checkout = project(&workflow_with(step).replacen("push:", events, 1));

    let run = checkout.run(&["init", "--only", "build-image"]).exits(0);
    let run = run.notes("these arguments and labels: A, B, C, D, E");
    let texts = run.stderr + &checkout.read("build-image");
    assert!(
        texts.contains("CHANNEL=stable") && !texts.contains("hidden-default") && !texts.contains("trial")
    );
}

#[test]
fn other_work_is_listed_also_in_the_step_that_builds() {
    let steps = "\
- uses: actions/checkout@v4
- { name: Collect the notices, run: 'cat a >b' }
- name: Build
  working-directory: .
  run: echo 1 >version && docker build --secret id=npm $MORE -t app .
- run: docker tag app ghcr.io/acme/app && docker push ghcr.io/acme/app
- { name: Join, run: 'docker buildx imagetools create --annotation a=b -t ghcr.io/acme/app' }
- { uses: docker/build-push-action@v6, with: { push: '${{ env.IS_FINAL }}', tags: ghcr.io/acme/app } }";
    let list = "old.yml:
      line 7: Collect the notices
      line 8: Build
      line 12: Join
      line 9: the option `working-directory`
      line 10: the option `$MORE`
      line 10: the option `--secret`
";
    for (words, of_job) in
        [(&["init"][..], "      line 13: the option `push`\n"), (&["init", "--only", "build-image"], "")]
    {
        project(&workflow_with(steps))
            .run(words)
            .exits(0)
            .notes(&format!("{list}{of_job}  - the secret PULL_SECRET"))
            .notes("quorate rebuild --check --network --pass-env PULL_SECRET\n");
    }
    project(&workflow_with(steps))
        .run(&["init", "--dry-run"])
        .exits(0)
        .notes("--every 10m --network --pass-env PULL_SECRET --build 'sh ./build-image'\n");

    let pipeline = "a:\n  script:\n    - cachix use acme\n    - nix build --impure .#image\n    - docker push acme/app\n";
    let run = project_with(&[(".gitlab-ci.yml", pipeline)]).run(&["init"]).exits(0);
    run.notes("line 3: cachix use acme\n      line 4: the option `--impure`\n  - for a Nix cache");
}

#[test]
fn the_conditions_and_variables_of_a_build_are_listed() {
    let step = "\
- if: ${{ !contains(github.ref, '-rc') }}
  env: { DOCKER_DEFAULT_PLATFORM: linux/386, IMAGE: ghcr.io/acme/app }
  run: docker build --push -t $IMAGE:$GITHUB_REF_NAME .";
    let run = project(&workflow_with(step)).run(&["init"]).exits(0);
    let run = run.notes("line 6: the option `if`\n      line 7: the option `env.DOCKER_DEFAULT_PLATFORM`\n");
    assert!(!run.stderr.contains("env.IMAGE"), "{}", run.stderr);
}

#[test]
fn a_second_registry_is_mentioned_although_its_name_cannot_be_read() {
    let step = READABLE.replace(" .", " -t $HUB_USER/app:$GITHUB_REF_NAME .");
    project(&workflow_with(&step)).run(&["init"]).exits(0).notes("old.yml:6 may push to a second repository");

    let merge = format!("{READABLE}\n- run: docker buildx imagetools create $(jq -r .tags <meta.json) $(ls)");
    let run = project(&workflow_with(&merge)).run(&["init"]).exits(0);
    assert!(!run.stderr.contains("second repository"), "{}", run.stderr);
}

#[test]
fn a_gitlab_job_has_its_inherited_scripts_and_the_artifacts_of_earlier_stages() {
    let pipeline = "\
default: { before_script: [./collect-notices] }
compile: { stage: build, script: [make], artifacts: { paths: [dist] } }
report: { stage: deploy, script: [make], artifacts: { paths: [report] } }
push: { script: [docker build --push -t acme/app .] }
";
    let checkout = project_with(&[("Dockerfile", "FROM scratch\n"), (".gitlab-ci.yml", pipeline)]);
    let run = checkout.run(&["init"]).exits(0);
    run.notes("line 1: ./collect-notices").notes("waits for `compile` (.gitlab-ci.yml:2)");
}

#[test]
fn the_workflow_that_moves_latest_counts_beside_the_workflow_of_git_tags() {
    let steps =
        "- run: ./collect-notices\n- run: docker build --platform amd64,arm64 --push -t ghcr.io/acme/app .";
    let of_branch = workflow_with(steps).replace("tags: ['v*']", "branches: [main]");
    let checkout = project_with(&[
        ("Dockerfile", "FROM scratch\n"),
        (OLD_WORKFLOW, &workflow_with(READABLE)),
        (".github/workflows/main.yml", &of_branch),
    ]);
    let run = checkout.run(&["init"]).exits(0).notes("line 6: ./collect-notices");
    assert!(list_guesses(&run).contains(&"platforms"), "{}", run.stderr);
}

#[test]
fn only_images_are_offered_as_further_images() {
    let flake = "let wrap = a: buildImage { }; in { packages = { app = buildImage { }; worker = wrap 1; \
                 sd-image = makeDisk { }; sbom = scan app; }; }";
    let run = project_with(&[("flake.nix", flake)]).run(&["init", "--package", "app"]).exits(0);
    run.notes("one further image").notes("--package worker");
}

#[test]
fn a_project_with_a_docker_build_learns_first_that_it_can_keep_it() {
    let merge = "  merge:\n    needs: image\n    steps:\n      - run: docker buildx imagetools create -t ghcr.io/acme/app\n";
    let action = "- { uses: docker/build-push-action@v6, with: { push: true, platforms: 'amd64,arm64' } }";
    for (workflow, kept) in [
        (
            workflow_with(READABLE) + merge,
            "build jobs, and change only the merge job at .github/workflows/old.yml:10",
        ),
        (workflow_with(READABLE), "build at .github/workflows/old.yml:6, and add one job that releases it"),
        (workflow_with(action), "build at .github/workflows/old.yml:6, and add one job that releases it"),
    ] {
        let run = project(&workflow).run(&["init"]).exits(0);
        let note = format!("note: you can keep your {kept}: see docs/guides/merge-job.md ");
        assert!(run.stderr.starts_with(&note), "{}", run.stderr);

        let preview = project(&workflow).run(&["init", "--dry-run"]).exits(0).stderr;
        assert!(!preview.contains("to keep the build"), "{preview}");
    }

    // Next to a script, the Dockerfile may be that of a helper.
    for steps in [UNREADABLE.to_owned(), format!("{UNREADABLE}\n{READABLE}")] {
        let run = project(&workflow_with(&steps)).run(&["init"]).exits(0);
        assert!(!run.stderr.contains("merge-job"), "{}", run.stderr);
    }
}

#[test]
fn a_project_with_nix2container_learns_of_its_own_guide() {
    let merge = "  merge:\n    needs: image\n    steps:\n      - run: docker buildx imagetools create -t ghcr.io/acme/app\n";
    let build =
        workflow_with("- run: nix run .#image.copyTo -- docker://ghcr.io/acme/app:$GITHUB_REF_NAME-amd64");
    for (workflow, kept) in [
        (build.clone() + merge, "build jobs, and change only the merge job at .github/workflows/old.yml:10"),
        (build, "build at .github/workflows/old.yml:6, and add one job that releases it"),
    ] {
        let checkout =
            project_with(&[("flake.nix", "packages.image = buildImage { };"), (OLD_WORKFLOW, &workflow)]);
        let run = checkout.run(&["init"]).exits(0);
        let note = format!("note: you can keep your {kept}: see docs/guides/nix2container.md ");
        assert!(run.stderr.starts_with(&note) && !run.stderr.contains("merge-job"), "{}", run.stderr);
    }
}

#[test]
fn an_unread_tag_makes_the_read_tags_a_guess() {
    let metadata = "- { uses: docker/metadata-action@v5, with: { images: ghcr.io/acme/app, tags: 'type=semver,pattern={{version}}' } }";
    for (push, is_guess) in [
        ("docker push ghcr.io/acme/app:$(sh name.sh)", true),
        ("docker buildx imagetools create -t ghcr.io/acme/app:$NAME $(ls)", true),
        ("make push-image", true),
        ("docker push ghcr.io/acme/app:$GITHUB_SHA", false),
        ("docker push ghcr.io/acme/app && docker push ghcr.io/acme/docs:$NAME", false),
        ("docker buildx imagetools create $(jq -r .tags <meta.json) $(ls)", false),
    ] {
        let run = project(&workflow_with(&format!("{metadata}\n- run: {push}"))).run(&["init"]).exits(0);
        assert_eq!(list_guesses(&run).contains(&"image tags"), is_guess, "{push}: {}", run.stderr);
    }
}

#[test]
fn a_terminal_shows_the_settings_and_the_files_once() {
    let init = |line: &str| {
        run_on_terminal(&project(&workflow_with(UNREADABLE)), line, &["9", "2", "", ""]).exits(0)
    };

    let screen = init("quorate init --pieces copies >&2").stderr;
    assert_eq!(screen.matches("linux/amd64, linux/arm64").count(), 1, "{screen}");
    assert_eq!(
        screen.lines().filter(|line| line.contains("quorate.toml") && !line.contains("rm -r")).count(),
        1,
        "{screen}"
    );

    // Scripts still get the paths, and `--quiet` prints nothing else.
    assert!(init("quorate init --pieces copies").stdout.starts_with("quorate.toml\n"));
    init("quorate init --pieces copies --quiet >&2").notes("quorate.toml\n");

    let screen =
        run_on_terminal(&project(&workflow_with(UNREADABLE)), "quorate init --only build-image", &[""])
            .stderr;
    assert_eq!(screen.matches("Dockerfile, with sh").count(), 1, "{screen}");
}

#[test]
fn a_ci_job_is_only_asked_for_missing_values() {
    let [in_job, without_terminal] = [(); 2].map(|()| project(&workflow_with(UNREADABLE)));
    let run = run_on_terminal(&in_job, "export CI=true; quorate init", &[])
        .exits(0)
        .notes("check each guess above");
    assert!(!run.stderr.contains("Enter"), "{}", run.stderr);
    without_terminal.run(&["init"]).exits(0);
    assert_eq!(in_job.read_all(), without_terminal.read_all());

    let line = "export CI=true; quorate init --source-uri https://gitlab.com/acme/app";
    let run = run_on_terminal(&project(&workflow_with(UNREADABLE)), line, &["a.example/b:1"]).exits(0);
    assert!(!run.stderr.contains("Enter"), "{}", run.stderr);
    run.notes("FROM moby/buildkit").notes("--job-image a.example/b:1");
}

#[test]
fn a_branch_is_a_guess_if_the_old_job_also_releases_git_tags() {
    for (filters, is_guess) in [("branches: [main], tags: ['v*']", true), ("branches: [main]", false)] {
        let workflow = workflow_with("- run: docker build --push -t ghcr.io/acme/app .");
        let run = project(&workflow.replace("tags: ['v*']", filters)).run(&["init"]).exits(0);
        assert_eq!(list_guesses(&run).contains(&"releases"), is_guess, "{}", run.stderr);
    }
}

#[test]
fn a_push_by_digest_shows_the_image_and_moves_no_tag() {
    let step = "- run: docker build --push -o type=image,name=quay.io/acme/app,push-by-digest=true .";
    project(&workflow_with(step))
        .run(&["init"])
        .exits(0)
        .notes("quay.io/acme/app (from")
        .notes("No such job was found");
}

#[test]
fn a_dockerfile_that_is_too_large_is_refused_with_the_limit() {
    let checkout = project(&workflow_with(READABLE));
    std::fs::write(checkout.root().join("Dockerfile"), "#\n".repeat(200_000)).unwrap();
    checkout
        .run(&["init", "--dry-run", "--build", "Dockerfile"])
        .exits(2)
        .notes("cannot read Dockerfile: it is larger than 256 KiB");
}
