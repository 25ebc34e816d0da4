//! `quorate init`: writes a valid policy and a workflow for each forge. Existing files stay, and untrusted
//! text does not get into a file.

use std::fs;
use std::path::Path;

use quorate_bed::issuer::github_job;
use quorate_bed::{Fulcio, Issuer, keyless_root};
use quorate_support::{
    AMD64, ARM64, COMMIT, GITHUB_ISSUER, NAR_HASH, ProgramOutput, TestEnv, clean_command, install_program,
    quorate_program, run_git,
};

use super::checkout::{Checkout, GITHUB_WORKFLOW, PIECES};

const INIT: [&str; 5] = ["init", "--package", "app-image", "--pieces", PIECES];

#[test]
fn github_gets_a_workflow_and_a_policy_for_its_jobs() {
    // GitHub keeps capital letters in names, registries do not allow them.
    let checkout = Checkout::with_origin("git@github.com:Acme/My-App.git");
    let run = checkout.run(&INIT).exits(0);
    assert_eq!(run.stdout, format!("quorate.toml\n{GITHUB_WORKFLOW}\n"));
    assert_eq!(checkout.files(), [GITHUB_WORKFLOW, "quorate.toml"].map(str::to_owned).into());
    let policy = checkout.run(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
    let [image, builder] = [&policy["images"][0], &policy["builders"][0]];
    assert_eq!(image["repository"], "ghcr.io/acme/my-app");
    assert_eq!(image["quorum"], 1);
    assert_eq!(builder["certificates"][0]["issuer"], GITHUB_ISSUER);
    let signs = "https://github.com/OWNER/quorate/.github/workflows/images.yml@5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";
    assert_eq!(builder["certificates"][0]["san"], signs);
    let output = checkout.run(&["policy", "check", "quorate.toml"]).exits(0).stdout;
    assert!(output.contains("  git+https://github.com/Acme/My-App\n"), "{output}");
    let words = output.split_whitespace().collect::<Vec<_>>().join(" ");
    for text in [
        "! quorum of one: add a second builder.",
        "by pushing a git tag, can release (quorum-below-two, one-voice, one-domain)",
    ] {
        assert!(words.contains(text), "{output}");
    }
    assert_eq!((output.matches("  ! ").count(), image["weak"].as_array().unwrap().len()), (2, 4), "{output}");
    assert_eq!(image["sources"], serde_json::json!(["git+https://github.com/Acme/My-App"]));
    assert!(!checkout.read("quorate.toml").contains("rekor-v2"));

    // Advice to set `targets` would reject each vote that states no target.
    let any_target = checkout.read("quorate.toml").replace("\ntargets =", "\n# targets =");
    fs::write(checkout.root().join("quorate.toml"), any_target).unwrap();
    let output = checkout.run(&["policy", "check", "quorate.toml"]).exits(0).stdout;
    assert!(output.lines().any(|line| line.split_whitespace().eq(["targets", "any"])), "{output}");
}

#[test]
fn the_tutorial_describes_the_files_and_jobs_of_its_command() {
    let tutorial = fs::read_to_string("docs/guides/init.md").unwrap();
    let command = tutorial.lines().find(|line| line.starts_with("quorate init")).unwrap();
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    checkout.run(&command.split(' ').skip(1).collect::<Vec<_>>()).exits(0);

    let policy = checkout.read("quorate.toml");
    for text in ["ghcr.io/acme/app", "quorum = 1", "app-image"] {
        assert!(tutorial.contains(&format!("`{text}`")) && policy.contains(text), "{text}: {policy}");
    }

    assert!(tutorial.contains(GITHUB_WORKFLOW));
    let workflow = checkout.read(GITHUB_WORKFLOW);
    for (caller, jobs) in [("images", ["build", "image"]), ("release", ["assemble", "promote"])] {
        let (_, call) = workflow.split_once(&format!("\n  {caller}:\n")).unwrap();
        let called =
            checkout.read(call.lines().find_map(|line| line.trim().strip_prefix("uses: ./")).unwrap());
        assert!(tutorial.contains(&format!("job `{caller}`")), "{caller}");
        for job in jobs {
            assert!(
                tutorial.contains(&format!("job `{job}`")) && called.contains(&format!("\n  {job}:\n")),
                "{job}"
            );
        }
    }
}

#[test]
fn gitlab_gets_a_file_to_include() {
    let checkout = Checkout::with_origin("https://gitlab.com/Acme/tools/app.git");
    fs::write(checkout.root().join("flake.nix"), "packages.x86_64-linux.app-image = 1;").unwrap();
    let pieces = PIECES.replace("github", "gitlab");
    let words = ["init", "--pieces", &pieces, "--platform", "amd64"];
    checkout.run(&words).exits(2).fails_with("`--job-image` is missing").fails_with("COPY quorate");
    let run = checkout.run(&[&words[..], &["--job-image", "registry.example/nix:1"]].concat()).exits(0);
    assert!(run.stderr.contains(". add `include: .gitlab/release-images.yml` to .gitlab-ci.yml"));
    let policy = checkout.run(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
    let san = "https://gitlab.com/Acme/tools/app//.gitlab-ci.yml@refs/tags/v*";
    assert_eq!(policy["builders"][0]["certificates"][0]["san"], san);
    assert!(checkout.read("quorate.toml").contains("\n# set `transparency = \"rekor-v2\"`"));
}

#[test]
fn forgejo_and_gitea_sign_with_a_key() {
    for (origin, forge, jobs) in [
        ("https://codeberg.org/acme/app", None, ".forgejo/workflows/release-images.yml"),
        ("ssh://git@git.acme.example/acme/app.git", Some("gitea"), ".gitea/workflows/release-images.yml"),
    ] {
        let checkout = Checkout::with_origin(origin);
        let mut words = INIT.to_vec();
        if let Some(forge) = forge {
            checkout.run(&words).exits(2).fails_with("`--forge` is missing");
            words.extend(["--forge", forge]);
        }
        let public = checkout.run(&["key", "generate", "../forge.key", "-o", "json"]).exits(0).json();
        // The private key is refused, and gets into no file.
        checkout
            .run(&[&words[..], &["--public-key", "../forge.key"]].concat())
            .exits(2)
            .fails_with("private key");
        assert!(checkout.files().is_empty());
        words.extend(["--public-key", "../forge.key.pub"]);
        assert!(checkout.run(&words).exits(0).stderr.contains(". add these secrets: BUILDER_KEY"));
        let policy = checkout.run(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
        assert_eq!(policy["builders"][0]["keys"][0], public["fingerprint"]);
        let jobs = checkout.read(jobs);
        let host = policy["images"][0]["repository"].as_str().unwrap().strip_suffix("/acme/app").unwrap();
        // Jobs that run the build have only the read-only login.
        let (build, image) = jobs.split_once("  image-amd64:\n").unwrap();
        let (image, release) = image.split_once("  release:\n").unwrap();
        assert!(build.contains("flake-output: '.#app-image'\n"), "{build}");
        assert!(!build.replace("secrets.PULL_LOGIN", "").contains("secrets."), "{build}");
        assert!(image.contains("BUILDER_KEY: ${{ secrets.BUILDER_KEY }}\n"), "{image}");
        assert!(
            release.contains("          ref: ${{ github.event.repository.default_branch }}\n"),
            "{release}"
        );
        for line in [
            "  build-amd64:\n    if: IS_BUILD\n    runs-on: nix-x86_64-linux\n",
            "  build-arm64:\n    if: IS_BUILD\n    runs-on: nix-aarch64-linux\n",
            "  image-arm64:\n    needs: build-arm64\n    runs-on: quorate\n",
            "    needs: [image-amd64, image-arm64]\n",
            "          QUORATE_TARGET: app-image\n",
            "uses: https://github.com/OWNER/quorate/.forgejo/actions/build@5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392\n",
            "uses: https://github.com/OWNER/quorate/.forgejo/actions/image@5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392\n",
            &format!("registry: '{host}'\n"),
            "--from-tags \"$CANDIDATE-{ref}\" --suffix amd64,arm64\n",
            "      image: ${{ steps.promote.outputs.image }}\n",
        ] {
            let is_build = "github.event_name == 'push' || !github.event.inputs.release && startsWith(github.ref, 'refs/tags/')";
            assert!(jobs.contains(&line.replace("IS_BUILD", is_build)), "{line}{jobs}");
        }
    }
}

#[test]
fn jobs_use_only_existing_inputs() {
    let cases = [
        (
            "https://github.com/acme/app",
            &["--image", "quay.io/acme/app", "--platform", "arm64"][..],
            GITHUB_WORKFLOW,
        ),
        ("https://gitlab.com/acme/app", &["--job-image", "a.example/b:1"], ".gitlab/release-images.yml"),
        (
            "https://gitlab.com/acme/app",
            &["--job-image", "a.example/b:1", "--image", "quay.io/acme/app"],
            ".gitlab/release-images.yml",
        ),
        ("https://codeberg.org/acme/app", &[], ".forgejo/workflows/release-images.yml"),
        (
            "https://codeberg.org/acme/app",
            &["--image", "quay.io/acme/app"],
            ".forgejo/workflows/release-images.yml",
        ),
    ];
    for (origin, more, jobs) in cases {
        let checkout = Checkout::with_origin(origin);
        checkout.run(&["key", "generate", "../ci.key"]).exits(0);
        let pieces = PIECES.replace("github.com", origin.split('/').nth(2).unwrap());
        let words = ["init", "--package", "app-image", "--pieces", &pieces, "--public-key", "../ci.key.pub"];
        let output = checkout.run(&[&words[..], more].concat()).exits(0).stderr;
        let text = checkout.read(jobs);
        let mut called = String::new();
        let mut given = 0;
        for line in text.lines() {
            let (_, uses) =
                line.split_once("uses: ").or_else(|| line.split_once("component: ")).unwrap_or_default();
            if let Some((_, file)) = uses.split_once("/quorate/") {
                let file = file.split('@').next().unwrap();
                let file = match file {
                    "quorate" => "templates/quorate/template.yml".to_owned(),
                    action if action.contains("/actions/") => format!("{action}/action.yml"),
                    workflow => workflow.to_owned(),
                };
                called = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap();
            }
            if let Some((name, _)) = line
                .split_once(": '")
                .filter(|_| !line.contains("QUORATE_") && !line.contains(" if:") && !line.contains(" cron:"))
            {
                assert!(called.contains(&format!(" {}:\n", name.trim())), "{jobs}: {line}");
                given += 1;
            }
        }
        assert!(given >= 4, "{text}");
        // The next steps name every secret of the jobs, and no other.
        for secret in ["BUILDER_KEY", "REGISTRY_USERNAME", "REGISTRY_PASSWORD", "REGISTRY_TOKEN"] {
            let named =
                text.contains(&format!("secrets.{secret}")) || text.contains(&format!("env:{secret}"));
            assert_eq!(output.contains(secret), named, "{secret}: {output}{text}");
        }
        assert!(output.contains("BUILDER_KEY"), "{output}");
        let elsewhere = origin.contains("gitlab") && text.contains("quay.io");
        assert_eq!(output.contains("DOCKER_AUTH_CONFIG"), elsewhere, "{output}");
    }
}

#[test]
fn existing_files_stay() {
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    checkout.run(&INIT).exits(0);
    let before = (checkout.read("quorate.toml"), checkout.read(GITHUB_WORKFLOW));
    checkout
        .run(&[&INIT[..], &["--platform", "amd64"]].concat())
        .exits(2)
        .fails_with("`quorate.toml` exists already");
    assert_eq!((checkout.read("quorate.toml"), checkout.read(GITHUB_WORKFLOW)), before);
    // If one of the two files exists, the other is not written either.
    fs::remove_file(checkout.root().join("quorate.toml")).unwrap();
    let refused = checkout.run(&[&INIT[..], &["-o", "json"]].concat()).exits(2);
    let output = refused.json()["error"]["message"].to_string();
    assert!(output.contains(GITHUB_WORKFLOW), "{output}");
    assert_eq!(checkout.files(), [GITHUB_WORKFLOW.to_owned()].into());
    assert_eq!(checkout.read(GITHUB_WORKFLOW), before.1);
    let dry = checkout.run(&[&INIT[..], &["--dry-run"]].concat()).exits(0);
    assert!(dry.stderr.contains("exists already; without `--dry-run` this is an error"), "{}", dry.stderr);
}

#[test]
fn a_dry_run_shows_and_writes_nothing() {
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    let run = checkout.run(&[&INIT[..], &["--dry-run", "-o", "json"]].concat()).exits(0);
    assert!(run.stderr.contains("    repository = \"ghcr.io/acme/app\"\n"), "{}", run.stderr);
    let planned = run.json();
    assert_eq!(planned["outcome"], "planned");
    assert!(checkout.files().is_empty());
    let written = checkout.run(&[&INIT[..], &["-o", "json"]].concat()).exits(0).json();
    assert_eq!((&written["outcome"], &written["files"]), (&"written".into(), &planned["files"]));
    assert_eq!(written["files"][0]["text"], checkout.read("quorate.toml"));
}

#[test]
fn files_are_written_to_the_top_of_the_checkout() {
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    fs::create_dir_all(checkout.root().join("src/deep")).unwrap();
    let run = checkout.run_in("src/deep", &INIT).exits(0);
    assert_eq!(run.stdout, format!("../../quorate.toml\n../../{GITHUB_WORKFLOW}\n"));
    assert_eq!(checkout.files(), [GITHUB_WORKFLOW, "quorate.toml"].map(str::to_owned).into());

    let outside = tempfile::tempdir().unwrap();
    let mut init = clean_command(quorate_program());
    init.args(INIT)
        .current_dir(outside.path())
        .env("GIT_CEILING_DIRECTORIES", outside.path().parent().unwrap());
    ProgramOutput::from_command(&mut init).exits(2).fails_with("this folder is not in a git checkout");
}

#[cfg(unix)]
#[test]
fn symlinks_are_not_followed() {
    use std::os::unix::fs::symlink;

    for (link, to) in [(".github", "../elsewhere"), ("quorate.toml", "../elsewhere/policy.toml")] {
        let checkout = Checkout::with_origin("https://github.com/acme/app");
        let elsewhere = checkout.home().join("elsewhere");
        fs::create_dir(&elsewhere).unwrap();
        symlink(to, checkout.root().join(link)).unwrap();
        checkout.run(&INIT).exits(2).fails_with(link);
        assert_eq!(fs::read_dir(&elsewhere).unwrap().count(), 0);
        assert_eq!(checkout.files(), [link.to_owned()].into());
    }
}

#[test]
fn untrusted_text_is_refused() {
    for origin in [
        "https://github.com/acme/app\"\n[[builder]]\nname = \"mallory",
        "https://github.com/acme/app\nquorum = 0",
        "https://github.com/acme/ap\tp",
        "https://github.com/acme/app\"",
        "https://github.com/acme/'app'",
        "https://github.com/acme/$(touch pwned)",
        "https://github.com/acme/$(id)",
        "https://github.com/acme/`id`",
        "https://github.com/acme/${{secrets.KEY}}",
        "https://github.com/acme/{{version}}",
        "https://github.com/acme/a: b",
        "https://github.com/acme/a#b",
        "https://github.com/acme/&a",
        "https://github.com/acme/*",
        "https://github.com/acme/../..",
        "git@github.com:acme/app;id",
        "--upload-pack=id",
        "/srv/git/app.git",
        "",
    ] {
        let checkout = Checkout::with_origin(origin);
        let run = checkout.run(&INIT).exits(2);
        assert!(
            run.stderr.contains("origin") && run.stderr.contains("--source-uri"),
            "{origin:?}: {}",
            run.stderr
        );
        assert!(checkout.files().is_empty(), "{origin:?}");
    }
    // Options cannot insert text into the files either.
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    for option in [
        ["--package", "a'\nb: c"],
        ["--package", "${{github.token}}"],
        ["--package", ".#images.\"a'b\".app"],
        ["--package", "./$(id)#app"],
        ["--image", "ghcr.io/acme/app\"\nquorum = 0"],
        ["--pieces", "github.com/OWNER/quorate@main"],
        ["--source-uri", "https://github.com/ac\nme/app"],
        ["--platform", "linux/amd64\",\"x"],
    ] {
        let mut words = vec!["init"];
        for pair in INIT[1..].chunks(2).filter(|pair| pair[0] != option[0]) {
            words.extend(pair);
        }
        words.extend(option);
        checkout.run(&words).exits(2);
    }
    assert!(checkout.files().is_empty());
}

#[test]
fn unsupported_options_are_refused() {
    for (origin, more, says) in [
        (
            "https://github.com/acme/app",
            &["--platform", "riscv64"][..],
            "GitHub has no runner for linux/riscv64",
        ),
        ("https://github.com/acme/app", &["--platform", "amd64,x86_64"], "linux/amd64"),
        ("https://git.acme.example/acme/app", &["--forge", "github"], "only on github.com"),
        (
            "https://gitlab.com/acme/app",
            &["--job-image", "a.example/b:1"],
            "can only use workflows from `gitlab.com`",
        ),
    ] {
        let checkout = Checkout::with_origin(origin);
        checkout.run(&[&INIT[..], more].concat()).exits(2).fails_with(says);
        assert!(checkout.files().is_empty(), "{origin}");
    }
}

/// The policy in use, with certificates for GitHub jobs.
#[test]
fn latest_ignores_incomplete_releases_branches_and_older_versions() {
    let env = TestEnv::start();
    let github = Issuer::start(GITHUB_ISSUER);
    let fulcio = Fulcio::start(&[&github]);
    env.write("root.json", keyless_root(&[&env.bed.log], &[], &[&env.bed.tsa], &[&fulcio]).to_string());
    fs::remove_file(env.path("quorate.toml")).unwrap();
    run_git(env.folder(), &["init", "--quiet"]);
    run_git(env.folder(), &["config", "remote.origin.url", "https://github.com/Acme/App"]);
    let repository = env.repository();
    let words = [&INIT[..], &["--image", &repository]].concat();
    env.quorate_with(&words, &[("QUORATE_FULCIO_URL", &fulcio.url())]).exits(0);

    let release = |name: &str, git_ref: &str, sequence: &str, systems: &[&str]| {
        let release = env.assemble_untagged(name);
        let mut job = github_job("Acme/App", "release-images.yml", git_ref, COMMIT);
        job["job_workflow_ref"] =
            PIECES.replace("github.com/", "").replace('@', "/.github/workflows/images.yml@").into();
        for ((_, system), image) in [AMD64, ARM64].iter().zip(&release.images) {
            if !systems.contains(system) {
                continue;
            }
            let config = format!("{system}={}", image.config_digest);
            let nar_hash = format!("{system}={NAR_HASH}");
            let words =
                ["attest", &release.reference, "--builder", "github", "--identity-token", "env:JOB_TOKEN"];
            let built =
                ["--config-digest", &config, "--nar-hash", &nar_hash, "--commit", COMMIT, "--no-infer"];
            let from =
                ["--source-uri", "git+https://github.com/Acme/App", "--ref", git_ref, "--sequence", sequence];
            let built = [&built[..], &["--target", "app-image"]].concat();
            let token = github.token(&job);
            let environment = [("JOB_TOKEN", token.as_str()), ("QUORATE_FULCIO_URL", &fulcio.url())];
            // Like the jobs of `init`, this one has no policy that would advise against its vote.
            let mut attest = env.command(&[&words[..], &built, &from].concat());
            attest.envs(environment).env("QUORATE_TRUSTED_ROOT", env.path("root.json"));
            ProgramOutput::from_command(attest.env_remove("QUORATE_POLICY").current_dir(env.path(".git")))
                .exits(0);
        }
        (release.digest, env.quorate(&["promote", &release.reference]))
    };
    let both = [AMD64.1, ARM64.1];
    let (newest, run) = release("one", "refs/tags/v1.5.0", "1", &both);
    run.exits(0);
    for tag in ["1.5.0", "1.5", "1", "latest"] {
        assert_eq!(env.tag_digest(tag).as_ref(), Some(&newest), "{tag}");
    }
    // A fix for an older line gets its own tags.
    let (fix, run) = release("two", "refs/tags/v1.4.3", "2", &both);
    run.exits(0);
    assert_eq!([env.tag_digest("1.4.3"), env.tag_digest("1.4")], [Some(fix.clone()), Some(fix)]);
    // An incomplete release and a build of a branch get no tags.
    let (_, run) = release("three", "refs/tags/v1.6.0", "3", &both[..1]);
    run.exits(1).notes("error: 1 vote is missing");
    let (branch, run) = release("four", "refs/heads/main", "4", &both);
    run.exits(1);
    let branch = format!("{}@{branch}", env.repository());
    let refused = env.quorate(&["verify", &branch, "-o", "json"]).exits(1);
    assert!(refused.stdout.contains("ref-not-allowed"), "{}", refused.stdout);
    assert_eq!(env.tag_digest("1.6.0"), None);
    assert_eq!([env.tag_digest("1"), env.tag_digest("latest")], [Some(newest.clone()), Some(newest.clone())]);

    // The next release moves `latest`, and its withdrawal moves it back.
    let (next, run) = release("five", "refs/tags/v1.7.0", "5", &both);
    run.exits(0);
    assert_eq!(env.tag_digest("latest"), Some(next));
    let withdrawn = format!("{repository}:1.7.0");
    let lines = env.quorate(&["policy", "withdraw", &withdrawn]).exits(0).stdout;
    assert!(lines.contains(":1.7.0\n[[image.withdrawn]]"), "{lines}");
    let inspected = env.quorate(&["inspect", &withdrawn, "-o", "json"]).exits(0).json();
    assert_eq!(inspected["root"]["manifests"][0]["evidence"][0]["statement"]["ref"], "refs/tags/v1.7.0");
    env.quorate(&["verify", &withdrawn]).exits(1);
    let notes = env.quorate(&["promote", &format!("{repository}:1.5.0")]).exits(0).stderr;
    assert!(notes.contains("withdrawn release, and `verify` refuses them: `1.7`, `1.7.0`\n"), "{notes}");
    assert_eq!([env.tag_digest("1"), env.tag_digest("latest")], [Some(newest.clone()), Some(newest)]);
}

#[test]
fn a_project_without_a_flake_names_its_build_command() {
    for (origin, forge) in [
        ("https://github.com/acme/app", GITHUB_WORKFLOW),
        ("https://gitlab.com/acme/app", ".gitlab/release-images.yml"),
        ("https://codeberg.org/acme/app", ".forgejo/workflows/release-images.yml"),
    ] {
        let checkout = Checkout::with_origin(origin);
        checkout.run(&["key", "generate", "../ci.key"]).exits(0);
        let pieces = PIECES.replace("github.com", origin.split('/').nth(2).unwrap());
        let given = ["--job-image", "a.example/b:1", "--public-key", "../ci.key.pub", "--pieces", &pieces];
        checkout.run(&[&["init", "--build", "sh ./build 'a'"], &given[..]].concat()).exits(0);
        let jobs = checkout.read(forge);
        assert!(jobs.contains("build: 'sh ./build ''a'''\n") && !jobs.contains("flake-output"), "{jobs}");
        assert!(checkout.read("quorate.toml").contains("\nagree = \"image\" #"));
        checkout.run(&["policy", "check", "quorate.toml"]).exits(0);
    }
    Checkout::with_origin("https://github.com/acme/app")
        .run(&["init", "--build", "a\nb"])
        .exits(2)
        .fails_with("one line");
}

#[test]
fn no_job_that_signs_on_gitlab_has_the_tag_of_a_build_runner() {
    let checkout = Checkout::with_origin("https://gitlab.com/acme/app");
    for (package, file) in
        [("app-image", ".gitlab/release-images.yml"), ("web-image", ".gitlab/release-images-web-image.yml")]
    {
        let image = format!("registry.gitlab.com/acme/app/{package}");
        let run =
            checkout.run(&["init", "--package", package, "--image", &image, "--job-image", "a.example/b:1"]);
        let advice = run.exits(0).stderr;
        assert!(!advice.contains("tags: []"), "{advice}");

        let jobs = checkout.read(file);
        assert!(!jobs.contains("  tags:"), "the jobs keep the runners of the component: {jobs}");
    }

    let component = checkout.read(".gitlab/quorate.yml");
    let (_, jobs) = component.split_once("\n---\n").unwrap();
    let (build, later_jobs) = jobs.split_once("\nquorate:image:\n").unwrap();
    assert!(build.contains("\n  tags: [nix-") && !later_jobs.contains("\n  tags:"), "{jobs}");
}

/// A workflow as it is common for projects with a Dockerfile.
const DOCKER_WORKFLOW: &str = "\
on: push
jobs:
  docker:
    runs-on: ubuntu-latest
    steps:
      - uses: docker/build-push-action@v6
        with:
          push: true
          tags: ghcr.io/acme/app:latest
";

#[test]
fn a_project_with_a_dockerfile_needs_no_options() {
    for (origin, jobs, more) in [
        ("https://github.com/acme/app", GITHUB_WORKFLOW, &[][..]),
        ("https://gitlab.com/acme/app", ".gitlab/release-images.yml", &["--job-image", "a.example/b:1"]),
        (
            "https://codeberg.org/acme/app",
            ".forgejo/workflows/release-images.yml",
            &["--public-key", "../ci.key.pub"],
        ),
    ] {
        let checkout = Checkout::with_origin(origin);
        checkout.run(&["key", "generate", "../ci.key"]).exits(0);
        fs::write(checkout.root().join("Dockerfile"), "FROM scratch\n").unwrap();
        fs::create_dir_all(checkout.root().join(".github/workflows")).unwrap();
        fs::write(checkout.root().join(".github/workflows/docker.yml"), DOCKER_WORKFLOW).unwrap();
        let preview = checkout.run(&[&["init", "--dry-run"], more].concat()).exits(0).stderr;
        let run = checkout.run(&[&["init"], more].concat()).exits(0);
        let line = "Such tags are at .github/workflows/docker.yml:9, but ";
        assert!(run.stderr.contains(line), "{}", run.stderr);
        for step in [
            "(from docker.yml:4; to change: `--platform`)",
            "--every 10m --network --build 'sh ./build-image'\n",
        ] {
            assert!(preview.contains(step), "{step}: {preview}");
        }
        assert_eq!(
            run.stderr.contains(if jobs.contains("gitlab") {
                "start: `nix-x86_64-linux`. Despite their names, they need no Nix"
            } else {
                "start: `linux-amd64`"
            }),
            jobs != GITHUB_WORKFLOW,
            "{}",
            run.stderr
        );
        let text = checkout.read(jobs);
        assert!(text.contains("build: 'sh ./build-image'\n"), "{text}");
        assert!(checkout.read("build-image").contains("rewrite-timestamp=true"));
        let positions = ["commit the files", "quorate rebuild --check --network\n", "git tag v1.0.0"];
        assert!(positions.map(|text| run.stderr.find(text).expect(text)).is_sorted(), "{}", run.stderr);
        // The old workflow builds for the platform of its runner.
        let policy = checkout.run(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
        assert_eq!(policy["images"][0]["platforms"], serde_json::json!(["linux/amd64"]));
        assert!(checkout.read("quorate.toml").contains("\ntargets = [\"app\"] #"));

        // This program was not installed, so no public repository of its source is known. The files that the jobs name are
        // in the project.
        let written = checkout.files();
        let local: Vec<&str> = text
            .lines()
            .filter_map(|line| line.trim_start().trim_start_matches("- ").split_once(": "))
            .filter(|(key, _)| ["uses", "local"].contains(key))
            .map(|(_, file)| file.trim_start_matches("./").trim_start_matches(".git/default-branch/"))
            .filter(|file| !file.starts_with("actions/"))
            .collect();
        assert!(!local.is_empty(), "{text}");
        for file in local {
            assert!(
                written.contains(file) || written.contains(&format!("{file}/action.yml")),
                "{file}: {written:?}"
            );
        }
        // They name each other by their new places.
        for file in written.iter().filter(|file| file.contains("quorate/") || file.contains("quorate-")) {
            let text = checkout.read(file);
            for name in text.split("$/").skip(1).map(|rest| rest.split_whitespace().next().unwrap()) {
                assert!(written.contains(&format!("{name}/action.yml")), "{file}: {name}");
            }
            assert!(!text.contains("/.github/actions/"), "{file}");
        }
    }
}

#[test]
fn lines_for_the_readme_are_offered() {
    let offered = Checkout::with_origin("https://github.com/acme/app")
        .run(&[&INIT[..], &["--dry-run"]].concat())
        .exits(0)
        .stderr;
    for text in [
        "(https://github.com/acme/app/releases)",
        "`quorate verify ghcr.io/acme/app:latest --policy quorate.toml`",
        "`cosign verify-attestation --type https://slsa.dev/verification_summary/v1 --key record.key.pub ghcr.io/",
        "the secret `record-key`",
    ] {
        assert!(offered.contains(text), "{text}: {offered}");
    }
}

#[test]
fn all_missing_options_are_listed_at_once() {
    let checkout = Checkout::with_origin("https://git.acme.example/acme/app");
    fs::write(checkout.root().join(".gitlab-ci.yml"), "build: {script: [make]}\n").unwrap();
    let run = checkout.run(&["init"]).exits(2);
    let run = run.fails_with("`--image`, `--job-image`, `--build` are missing");
    assert!(run.stderr.contains("\n  --job-image: the container image of the jobs"), "{}", run.stderr);
    checkout.run(&["key", "generate", "../ci.key"]).exits(0);
    let given =
        ["--image", "r.example/a/b", "--public-key", "../ci.key.pub", "--job-image", "r.example/ci:1"];
    checkout.run(&[&["init", "--build", "make image"], &given[..]].concat()).exits(0);
}

#[test]
fn the_first_release_replaces_the_current_latest() {
    let env = TestEnv::start();
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    let init = |words: &[&str]| {
        let mut command = clean_command(quorate_program());
        command.args(INIT).args(["--image", &env.repository(), "--dry-run"]).args(words);
        command.current_dir(checkout.root());
        ProgramOutput::from_command(command.env("HOME", checkout.home())).exits(0).stderr
    };
    let output = init(&[]);
    assert!(!output.contains("adopt:") && !output.contains("`latest` then moves"), "{output}");
    env.push("latest", "amd64", "from before");
    let before = env.tag_digest("latest").unwrap();
    let output = init(&[]);
    assert!(output.contains(&format!("\n          adopt: '{before}'\n")), "{output}");
    assert!(output.contains(&format!("`latest` then moves from {before}")), "{output}");
    let back = format!("--tag {0}:latest {0}@{before}", env.repository());
    assert!(output.contains(&back), "{output}");
    assert!(!init(&["--offline"]).contains(&before));

    // Without git tags, the first release is 1.0.0.
    let with_digest = format!("\n          adopt: '{before}'\n");
    env.move_tag_by_hand("0.9.0", "latest");
    let output = init(&[]);
    assert!(output.contains("\n          adopt: 'previous'\n") && output.contains(&back), "{output}");
    assert!(init(&["--branch", "main"]).contains(&with_digest));
    env.push("0.9.1", "amd64", "another image");
    assert!(init(&[]).contains(&with_digest));

    let adopts_previous = |version: &str, digest: &str| {
        env.move_tag_by_hand(version, digest);
        env.move_tag_by_hand("latest", digest);
        init(&[]).contains("adopt: 'previous'")
    };
    assert!(!adopts_previous("0.9.2", &env.approved_version("0.9.2", "10").digest));
    assert!(adopts_previous("0.9.3", &before));
    assert!(!adopts_previous("1.4.1", &before));
}

#[test]
fn jobs_use_the_repository_that_quorate_was_installed_from() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let program = folder.path().join("bin/quorate");
    install_program(&program);
    let commit = PIECES.split('@').nth(1).unwrap();
    let installed = |source: &str| {
        let list = serde_json::json!({"installs": {format!("quorate 0.1.0 ({source})"): {}}});
        fs::write(folder.path().join(".crates2.json"), list.to_string()).unwrap();
        let checkout = Checkout::with_origin("https://github.com/acme/app");
        let mut init = clean_command(&program);
        init.args(["init", "--package", "app-image", "--offline"]).current_dir(checkout.root());
        init.env("HOME", checkout.home());
        ProgramOutput::from_command(&mut init).exits(0);
        (checkout.read(GITHUB_WORKFLOW), checkout.files().len())
    };
    let pinned = format!("    uses: OWNER/quorate/.github/workflows/images.yml@{commit}\n");
    let (jobs, files) =
        installed(&format!("git+https://me:secret@github.com/OWNER/quorate?rev=5f1c#{commit}"));
    assert!(jobs.contains(&pinned) && !jobs.contains("secret@") && files == 2, "{files} {jobs}");
    // Jobs on github.com can use nothing from another forge.
    let (jobs, files) = installed(&format!("git+https://gitlab.com/OWNER/quorate#{commit}"));
    assert!(
        jobs.contains("    uses: ./.github/workflows/quorate-images.yml\n") && files > 2,
        "{files} {jobs}"
    );

    // Installed from a checkout: only a commit that the remote has is of use to others.
    let source = folder.path().join("source");
    fs::create_dir(&source).unwrap();
    run_git(&source, &["init", "--quiet"]);
    run_git(&source, &["config", "remote.origin.url", "git@github.com:OWNER/quorate.git"]);
    run_git(&source, &["commit", "--quiet", "--allow-empty", "--message", "a"]);
    let path = format!("path+file://{}", source.display());
    assert!(installed(&path).1 > 2);
    run_git(&source, &["update-ref", "refs/remotes/origin/main", "HEAD"]);
    let (jobs, files) = installed(&path);
    assert!(jobs.contains("    uses: OWNER/quorate/.github/workflows/images.yml@") && files == 2, "{jobs}");
}

#[test]
fn jobs_use_the_private_sigstore_of_the_variables() {
    let env = TestEnv::start();
    let root = keyless_root(&[&env.bed.log], &[], &[&env.bed.tsa], &[]).to_string();
    for (origin, jobs, lines) in [
        (
            "https://github.com/acme/app",
            GITHUB_WORKFLOW,
            ["      trusted-root: 'trusted_root.json'\n", "      signing-config: 'signing_config.json'\n"],
        ),
        (
            "https://gitlab.com/acme/app",
            ".gitlab/release-images.yml",
            [
                "\nvariables:\n  QUORATE_TRUSTED_ROOT: 'trusted_root.json'\n",
                "  QUORATE_SIGNING_CONFIG: 'signing_",
            ],
        ),
        (
            "https://codeberg.org/acme/app",
            ".forgejo/workflows/release-images.yml",
            ["\nenv:\n  QUORATE_TRUSTED_ROOT: 'trusted_root.json'\n", "  QUORATE_SIGNING_CONFIG: 'signing_"],
        ),
    ] {
        let checkout = Checkout::with_origin(origin);
        checkout.run(&["key", "generate", "../ci.key"]).exits(0);
        fs::write(checkout.home().join("root.json"), &root).unwrap();
        let init = |variables: &[(&str, &str)], words: &[&str]| {
            let mut command = clean_command(quorate_program());
            command.args(["init", "--package", "app-image", "--job-image", "a.example/b:1", "--offline"]);
            command.args(words).current_dir(checkout.root()).env("HOME", checkout.home());
            command.envs(variables.iter().copied());
            ProgramOutput::from_command(&mut command)
        };
        let services =
            [("QUORATE_REKOR_URL", "https://log.example"), ("QUORATE_TSA_URL", "https://time.example")];
        let key = ["--public-key", "../ci.key.pub"];
        for service in [("QUORATE_TUF_URL", "https://tuf.example"), services[0], services[1]] {
            init(&[service], &key)
                .exits(2)
                .fails_with(&format!("{} is set, but without a trusted root", service.0));
            init(&[service], &[&key[..], &["--transparency=timestamp"]].concat()).exits(2);
            for level in ["--transparency=rekor", "--transparency=none"] {
                init(&[service], &[&key[..], &[level, "--dry-run"]].concat()).exits(0);
            }
        }
        let all = [&services[..], &[("QUORATE_TRUSTED_ROOT", "../root.json")]].concat();
        for wrong in
            [("QUORATE_TRUSTED_ROOT", "../ci.key"), ("QUORATE_REKOR_URL", "https://me:hidden@log.example")]
        {
            let run = init(&[&all[..], &[wrong]].concat(), &key).exits(2).fails_with(wrong.0);
            assert!(!run.stderr.contains("hidden") && checkout.files().is_empty(), "{}", run.stderr);
        }
        // It has no certificate authority, so the jobs need a key.
        init(&all, &["--dry-run"]).exits(0).notes("BUILDER_KEY");
        init(&all, &key).exits(0);
        let text = checkout.read(jobs);
        assert!(lines.iter().all(|line| text.contains(line)), "{text}");
        assert_eq!(checkout.read("trusted_root.json"), root);
        assert!(checkout.read("signing_config.json").contains("\"https://log.example\""));
    }
}

#[test]
fn names_with_one_part_and_short_logins() {
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    let ecr = "123456789012.dkr.ecr.eu-west-1.amazonaws.com/app";
    checkout.run(&[&INIT[..], &["--image", ecr]].concat()).exits(2).fails_with("end after 12 hours");
    checkout.run(&[&INIT[..], &["--image", "acme.azurecr.io/app"]].concat()).exits(0);
    let jobs = checkout.read(GITHUB_WORKFLOW);
    assert!(jobs.contains("      image-name: 'app'\n      namespace: ''\n"), "{jobs}");
}

#[test]
fn releases_are_tagged_as_the_project_does_it() {
    for (tag, trigger, refs) in [
        ("0.6.0", "'[0-9]*'", "refs/tags/*"),
        ("v0.6.0", "v*", "refs/tags/v*"),
        ("web-v0.6.0", "'web-v[0-9]*'", "refs/tags/web-v*"),
    ] {
        for (origin, jobs) in [
            ("https://github.com/acme/app", GITHUB_WORKFLOW),
            ("https://codeberg.org/acme/app", ".forgejo/workflows/release-images.yml"),
        ] {
            let checkout = Checkout::with_origin(origin);
            run_git(&checkout.root(), &["commit", "--quiet", "--allow-empty", "--message", "one"]);
            run_git(&checkout.root(), &["tag", "nightly"]);
            run_git(&checkout.root(), &["tag", tag]);
            checkout.run(&["key", "generate", "../ci.key"]).exits(0);
            let next =
                checkout.run(&[&INIT[..], &["--public-key", "../ci.key.pub"]].concat()).exits(0).stderr;
            assert_eq!(next.contains("; a guess"), tag.starts_with("web"), "{next}");
            let example = tag.replace("0.6.0", "0.6.1");
            assert!(next.contains(&format!(" git tag {example} && git push origin {example}\n")), "{next}");
            // All git tags that the policy accepts must be protected, not only those that start the workflow.
            assert!(next.contains(&format!("protect the tags `{}`", &refs["refs/tags/".len()..])), "{next}");
            let jobs = checkout.read(jobs);
            assert!(jobs.contains(&format!("    tags:\n      - {trigger}\n")), "{jobs}");
            let policy = checkout.read("quorate.toml");
            assert!(policy.contains(&format!("refs = [\"{refs}\"]")), "{policy}");
            assert_eq!(policy.contains("git_tags = \"web-v{version}\""), tag.starts_with("web"), "{policy}");
            let checked = checkout.run(&["policy", "check", "quorate.toml"]).exits(0).stdout;
            assert!(checked.contains(&format!("\n  refs          {refs}\n")), "{checked}");
        }
    }
}

#[test]
fn a_version_with_two_numbers_gets_a_third_number_or_a_warning() {
    for (tags, next, is_warned) in
        [(["v1.10.2", "v1.11"], "v1.12.0", false), (["v1.10", "v1.11"], "v1.12", true)]
    {
        let checkout = Checkout::with_origin("https://github.com/acme/app");
        run_git(&checkout.root(), &["commit", "--quiet", "--allow-empty", "--message", "one"]);
        for tag in tags {
            run_git(&checkout.root(), &["tag", tag]);
        }
        let run = checkout.run(&INIT).exits(0).notes(&format!(" git tag {next} && "));
        assert_eq!(run.stderr.contains("`1.12` would later move to 1.12.1"), is_warned, "{}", run.stderr);
    }
}

#[test]
fn a_build_command_that_leaves_no_image_gets_a_warning() {
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    for (build, warns) in [
        ("docker build .", true),
        ("docker build -t app . && docker save -o $RESULT app", false),
        ("sh ./build", false),
    ] {
        let stderr = checkout.run(&["init", "--dry-run", "--build", build]).exits(0).stderr;
        assert_eq!(stderr.contains("does not mention `$RESULT`"), warns, "{build}: {stderr}");
    }
}

#[test]
fn the_script_gets_the_name_of_a_containerfile() {
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    checkout.write("Containerfile", "FROM scratch\n");
    checkout.run(&["init", "--dry-run"]).exits(0).notes("dockerfile=Containerfile\n");
}

#[test]
fn a_project_keeps_its_build_script() {
    for (script, text, command, is_doubted) in [
        ("build", "buildah push app \"oci:$RESULT\"\n", "sh ./build", false),
        ("build-image", "#!/bin/bash\nmake \"$RESULT\"\n", "bash ./build-image", false),
        ("build-image", "docker build .\n", "sh ./build-image", true),
    ] {
        let checkout = Checkout::with_origin("https://github.com/acme/app");
        checkout.write("Dockerfile", "FROM scratch\n");
        checkout.write(script, text);
        let run = checkout.run(&["init", "--pieces", PIECES]).exits(0).notes(&format!(" {command} (from "));
        assert_eq!(run.stdout, format!("quorate.toml\n{GITHUB_WORKFLOW}\n"));
        assert_eq!(run.stderr.contains("check the build"), is_doubted, "{}", run.stderr);
        assert_eq!(checkout.read(script), text);
        assert!(checkout.read(GITHUB_WORKFLOW).contains(&format!("build: '{command}'\n")));
    }
}

#[test]
fn submodules_and_lfs_files_get_their_steps() {
    let checkout = Checkout::with_origin("https://codeberg.org/acme/app");
    checkout.write("Dockerfile", "FROM scratch\n");
    let init = |options: &[&str]| checkout.run(&[&["init", "--dry-run"], options].concat()).exits(0);
    let notes =
        ["the jobs fetch all submodules", "git-lfs", " --git-host git.example ", "fetch no submodules"];
    let list_notes = |run: ProgramOutput| notes.map(|note| run.stderr.contains(note));
    assert_eq!(list_notes(init(&[])), [false; 4]);
    checkout.write(".gitmodules", "[submodule \"theme\"]\n\tpath = theme\n\turl = git@git.example:a/theme\n");
    checkout.write(".gitattributes", "*.bin filter=lfs diff=lfs merge=lfs -text\n");
    assert_eq!(list_notes(init(&[])), [true, true, true, false]);
    assert_eq!(list_notes(init(&["--package", "app-image"])), [false, false, false, true]);
    assert_eq!(list_notes(init(&["--package", ".?submodules=1#app-image"])), [true, false, true, false]);
}

#[test]
fn each_forge_can_read_votes_from_the_repository_of_the_second_builder() {
    for (origin, setting) in [
        ("https://github.com/acme/app", "`evidence-from: REGISTRY/OWNER/votes`"),
        ("https://gitlab.com/acme/app", "`QUORATE_VOTES_FROM: REGISTRY/OWNER/votes`"),
        ("https://codeberg.org/acme/app", "`QUORATE_VOTES_FROM: REGISTRY/OWNER/votes`"),
    ] {
        let run = Checkout::with_origin(origin).run(&[
            "init",
            "--dry-run",
            "--package",
            "app-image",
            "--job-image",
            "a.example/b:1",
        ]);
        let run = run
            .exits(0)
            .notes(setting)
            .notes("--every 10m --package app-image --votes-to REGISTRY/OWNER/votes\n");
        run.notes("--policy quorate.toml --votes-from REGISTRY/OWNER/votes\n");
    }
}

#[test]
fn workflows_that_cannot_be_searched_are_named() {
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    checkout.write(".github/workflows/a.yml", &format!("{DOCKER_WORKFLOW}{}", "#\n".repeat(200_000)));
    let init = || checkout.run(&[&INIT[..], &["--dry-run"]].concat()).exits(0);
    let run =
        init().notes("check whether .github/workflows/a.yml pushes images").notes("larger than 256 KiB");
    assert!(!run.stderr.contains("or a later file"), "{}", run.stderr);
    for number in 100..300 {
        checkout.write(&format!(".github/workflows/b{number}.yml"), "on: push\n");
    }
    init().notes("check whether .github/workflows/b299.yml or a later file pushes images");
}

#[test]
fn gitlab_gets_a_registry_login_that_the_build_cannot_read() {
    for origin in ["https://gitlab.com/acme/app", "https://git.acme.example/acme/app"] {
        let checkout = Checkout::with_origin(origin);
        checkout.run(&["key", "generate", "../ci.key"]).exits(0);
        let init = ["init", "--forge", "gitlab", "--package", "app-image", "--public-key", "../ci.key.pub"];
        let images = ["--image", "registry.example/acme/app", "--job-image", "a.example/b:1"];
        let stderr = checkout.run(&[&init[..], &images].concat()).exits(0).stderr;
        let (_, login) = stderr.split_once("DOCKER_AUTH_CONFIG").expect(&stderr);
        assert!(login.contains("protected, with the environment scope `quorate`"), "{stderr}");
    }
}

#[test]
fn an_ssh_origin_with_a_port_needs_the_web_address() {
    let checkout = Checkout::with_origin("ssh://git@git.acme.example:2222/acme/app.git");
    checkout
        .run(&INIT)
        .exits(2)
        .fails_with("SSH URL with a port")
        .fails_with("`--source-uri https://git.acme.example/acme/app`");
}

#[test]
fn an_old_build_can_stay() {
    for (step, build, shown) in [
        ("run: ko build --bare ./cmd/app", &[][..], "--oci-layout-path ko-layout ./cmd/app && "),
        ("run: ko build ./$(id)", &[], "--oci-layout-path ko-layout . && "),
        ("run: mvn compile jib:build", &["--build", "make"], "digests: target/jib-image.digest"),
    ] {
        let checkout = Checkout::with_origin("https://github.com/acme/app");
        checkout.write(
            ".github/workflows/old.yml",
            &format!("on: push\njobs:\n  old:\n    steps:\n      - {step}\n"),
        );
        if step.contains("jib") {
            checkout.run(&["init"]).exits(2).fails_with("jib:buildTar");
        }
        let next = checkout.run(&[&["init", "--dry-run"], build].concat()).exits(0).stderr;
        for text in [
            "to keep the build of .github/workflows/old.yml, add two steps",
            "- uses: ./.github/quorate/attest\n",
            "san = \"https://github.com/acme/app/.github/workflows/old.yml@refs/tags/v*\"",
            shown,
        ] {
            assert!(next.contains(text), "{text}: {next}");
        }
    }
}

#[test]
fn the_step_of_an_upgrade_fits_the_policy() {
    let checkout = Checkout::with_origin("git@github.com:acme/app.git");
    checkout.run(&INIT).exits(0);
    let (_, old_commit) = PIECES.split_once('@').unwrap();
    let new_commit = "7".repeat(old_commit.len());

    let page = include_str!("../../../docs/runbooks/upgrade.md");
    let page = page.replace("OLD_COMMIT", old_commit).replace("NEW_COMMIT", &new_commit);
    let [old, new] =
        [old_commit, &new_commit].map(|commit| page.lines().find(|line| line.contains(commit)).unwrap());
    checkout.write("quorate.toml", &checkout.read("quorate.toml").replace(old, &format!("{old}\n{new}")));

    let policy = checkout.run(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
    let certificates = policy["builders"][0]["certificates"].as_array().unwrap().iter();
    let commits = certificates.map(|one| one["san"].as_str().unwrap().rsplit('@').next().unwrap());
    assert_eq!(commits.collect::<Vec<_>>(), [old_commit, &new_commit]);
}

#[test]
fn the_second_builder_checks_the_branches_that_have_the_releases() {
    let checkout = Checkout::with_origin("git@github.com:acme/app.git");
    run_git(&checkout.root(), &["symbolic-ref", "refs/remotes/origin/HEAD", "refs/remotes/origin/trunk"]);
    for (options, branches) in
        [(&[][..], ""), (&["--branch", "trunk"], ""), (&["--branch", "stable"], "--on-branch stable ")]
    {
        let preview = checkout.run(&[&INIT[..], &["--dry-run"], options].concat()).exits(0);
        preview.notes(&format!("--key ../basement.key {branches}--every 10m "));
    }
}

#[test]
fn copies_download_the_program_that_wrote_them() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let (program, source) = (folder.path().join("bin/quorate"), folder.path().join("source"));
    install_program(&program);
    fs::create_dir_all(source.join(".github/actions/setup")).unwrap();
    run_git(&source, &["init", "--quiet"]);
    // git reads the repository of quorate from this folder.
    let local = format!("[url \"{}\"]\ninsteadOf = https://git.example/acme/quorate\n", source.display());
    fs::write(folder.path().join(".gitconfig"), local).unwrap();
    for (archives, is_copied) in [("00ff=https://git.example/quorate.tar.gz", true), ("'$(id)'", false)] {
        let line = format!("released_archives='{archives}'\n");
        fs::write(source.join(".github/actions/setup/setup.sh"), &line).unwrap();
        run_git(&source, &["add", "--all"]);
        run_git(&source, &["commit", "--quiet", "--message", "pin"]);
        let commit = run_git(&source, &["rev-parse", "HEAD"]);
        let name = format!("quorate 0.1.0 (git+https://git.example/acme/quorate#{commit})");
        fs::write(
            folder.path().join(".crates2.json"),
            serde_json::json!({"installs": {name: {}}}).to_string(),
        )
        .unwrap();
        let checkout = Checkout::with_origin("https://gitlab.com/acme/app");
        let env = TestEnv::start();
        let mut init = clean_command(&program);
        init.args([
            "init",
            "--package",
            "app-image",
            "--job-image",
            "a.example/b:1",
            "--image",
            &env.repository(),
        ]);
        init.current_dir(checkout.root()).env("HOME", folder.path());
        ProgramOutput::from_command(&mut init).exits(0);
        let copy = checkout.read(".gitlab/quorate.yml");
        assert!(copy.contains(if is_copied { &line } else { "released_archives=''\n" }), "{archives}");
        let jobs = checkout.read(".gitlab/release-images.yml");
        assert!(jobs.contains(&format!("compile-from: 'git.example/acme/quorate@{commit}'\n")), "{jobs}");
    }
}

#[test]
fn each_derived_setting_is_shown_with_its_source() {
    let checkout = Checkout::with_origin("https://github.com/acme/site.io");
    checkout.write("Dockerfile", "FROM scratch\n");
    checkout.write("flake.nix", "{ imports = [ ./nix/part.nix ]; }");
    checkout.write("nix/part.nix", "{ perSystem = _: { packages.oci = dockerTools.buildImage { }; }; }");
    checkout.write(".github/workflows/broken.yml", "jobs: [");
    let old = "\
on: { push: { tags: ['v*'] } }
jobs:
  image:
    strategy: { matrix: { system: [aarch64-linux] } }
    steps:
      - run: nix build .#packages.${{ matrix.system }}.oci
      - run: skopeo copy docker-archive:result docker://acme/site:$GITHUB_REF_NAME
";
    // PowerShell writes UTF-16.
    let utf_16 = format!("\u{feff}{old}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
    fs::write(checkout.root().join(".github/workflows/old.yml"), utf_16).unwrap();
    let advice = checkout.run(&["init", "--dry-run"]).exits(0).stderr;
    checkout.run(&["init"]).exits(0);
    let words = advice.split_whitespace().collect::<Vec<_>>().join(" ");
    let positions = [
        "image docker.io/acme/site (from .github/workflows/old.yml:7; to change: `--image`)",
        "platforms linux/arm64 (from old.yml:6; to change: `--platform`)",
        "build nix build .#oci (from old.yml:6; to change: `--package`)",
        "releases the tags `v*` (from old.yml",
        "image tags v1.4.2, v1.4, v1, latest (from old.yml:7",
        " check whether .github/workflows/broken.yml pushes images",
        "can miss one",
    ]
    .map(|text| words.find(text).unwrap_or_else(|| panic!("{text}: {advice}")));
    assert!(positions.is_sorted(), "{advice}");
    assert!(checkout.read("quorate.toml").contains("\nname = \"v{version}\"\n"));

    // The name of the repository is not the name of a flake package.
    checkout
        .run(&["init", "--dry-run", "--image", "ghcr.io/acme/site.io", "--build", "make"])
        .exits(0)
        .notes("[\"site-io\"]");
}

#[test]
fn unclear_platforms_name_the_option() {
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    checkout.write("Dockerfile", "FROM scratch\n");
    let init = |platforms: &str| {
        checkout.write(
            ".github/workflows/docker.yml",
            &format!("{DOCKER_WORKFLOW}          platforms: {platforms}\n"),
        );
        checkout.run(&["init", "--dry-run"])
    };
    let unclear =
        init("${{ vars.PLATFORMS }}").exits(0).notes("platforms = [\"linux/amd64\", \"linux/arm64\"]");
    unclear.notes(" check the platforms (`--platform`)");
    assert!(!init("linux/amd64").exits(0).stderr.contains("check the platforms"));
    init("linux/amd64,linux/arm/v7")
        .exits(0)
        .notes(r#"{"system": "armv7l-linux", "runs-on": "ubuntu-24.04"}"#);
}

#[test]
fn the_platforms_of_the_current_latest_stay() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    env.quorate(&["promote", &release.reference, "--tag", "latest"]).exits(0);
    let checkout = Checkout::with_origin("https://github.com/acme/app");
    checkout.write(".github/workflows/docker.yml", DOCKER_WORKFLOW);
    let mut init = clean_command(quorate_program());
    init.args(INIT).args(["--image", &env.repository(), "--dry-run"]);
    init.env("HOME", checkout.home());
    let run = ProgramOutput::from_command(init.current_dir(checkout.root())).exits(0);
    run.notes("platforms = [\"linux/amd64\", \"linux/arm64\"]").notes("the current `latest`");
}

#[cfg(unix)]
#[test]
fn a_key_is_created_outside_the_checkout() {
    use std::os::unix::fs::PermissionsExt as _;

    let checkout = Checkout::with_origin("https://codeberg.org/acme/app");
    let key = checkout.home().join(".local/state/quorate/keys/codeberg.org/acme/app/builder.key");
    checkout.run(&[&INIT[..], &["--dry-run"]].concat()).exits(0);
    assert!(!key.exists());
    checkout.run(&[&INIT[..], &["--forge-login-env", "UNSET"]].concat()).exits(2).fails_with("is not set");
    assert!(!key.exists() && checkout.files().is_empty());

    let run = checkout.run(&INIT).exits(0).notes(key.to_str().unwrap());
    assert!(!run.stderr.contains("PRIVATE KEY") && checkout.files().len() == 2, "{}", run.stderr);
    assert_eq!(fs::metadata(&key).unwrap().permissions().mode() & 0o777, 0o600);
    let public = checkout.run(&["key", "public", key.to_str().unwrap()]).exits(0).stdout;
    let policy = checkout.read("quorate.toml");
    assert!(policy.contains(public.trim()), "{policy}");
    // A second run keeps the key, which the forge may have already.
    checkout.files().iter().for_each(|file| fs::remove_file(checkout.root().join(file)).unwrap());
    checkout.run(&INIT).exits(0);
    assert_eq!(checkout.read("quorate.toml"), policy);
}
