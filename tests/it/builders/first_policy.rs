//! `init --only policy`, `policy new` and `policy add-builder` write policies that are safe as they stand.

use quorate_support::run_git;

use super::checkout::{Checkout, project_with, workflow_with};

const OLD_WORKFLOW: &str = ".github/workflows/old.yml";
const ONLY_POLICY: [&str; 5] = ["init", "--only", "policy", "--public-key", "../github.key.pub"];
const NEW_POLICY: [&str; 5] = ["policy", "new", "ghcr.io/acme/app", "--public-key", "../github.key.pub"];
const SOURCES: &str = "\nsources = [\"git+https://github.com/acme/app\"]";
const NIX_MATRIX: &str = "on: { push: { tags: [v*] } }
jobs:
  build:
    strategy: { matrix: { arch: [amd64, arm64] } }
    steps:
      - run: nix run .#image.copyTo -- docker://ghcr.io/acme/app:git-${{ github.ref_name }}-${{ matrix.arch }}
";

fn project_with_keys(files: &[(&str, &str)]) -> Checkout {
    let checkout = project_with(&[&[("README.md", "An app\n")], files].concat());
    for key in ["../github.key", "../basement.key"] {
        checkout.run(&["key", "generate", key]).exits(0);
    }
    checkout
}

#[test]
fn the_workflow_that_pushes_today_can_be_a_builder_without_a_key() {
    let old = "on: { push: { tags: [v*] } }\njobs:\n  image:\n    steps:\n      \
               - run: docker buildx build --push --platform linux/amd64 -t ghcr.io/acme/app:${GITHUB_REF_NAME#v} \
               -t ghcr.io/acme/app:latest-amd64 -t ghcr.io/acme/app:git-$GITHUB_REF_NAME-amd64 .\n";
    let keyless = ["init", "--only=policy", "--keyless", "--offline", "--image=ghcr.io/acme/app"];
    let run =
        |files: &[(&str, &str)], more: &[&str]| project_with_keys(files).run(&[&keyless, more].concat());

    run(&[], &[]).exits(2).notes("no workflow pushes the image");
    run(&[(OLD_WORKFLOW, old), (".github/workflows/other.yml", old)], &[])
        .exits(2)
        .notes("several workflows");
    run(&[(OLD_WORKFLOW, old)], &["--transparency=none"]).exits(2).notes("needs a log");
    run(&[(OLD_WORKFLOW, old)], &["--source-uri=https://git.example/acme/app"])
        .exits(2)
        .notes("on github.com");

    let checkout = project_with_keys(&[(OLD_WORKFLOW, old)]);
    checkout.run(&["init", "--keyless"]).exits(2).fails_with("needs `--only policy`");
    let written = checkout.run(&[&keyless[..], &["--public-key=../basement.key.pub"]].concat()).exits(0);
    written
        .notes("gh api users/acme")
        .notes("your jobs push `latest-amd64`, and")
        .notes("gh workflow run old.yml");

    let policy = checkout.read("quorate.toml");
    assert!(policy.contains("quorum = 2"), "{policy}");
    assert!(
        policy.contains(&format!("san = \"https://github.com/acme/app/{OLD_WORKFLOW}@refs/tags/v*\"")),
        "{policy}"
    );
    checkout.run(&["policy", "check"]).exits(0);
}

#[test]
fn the_policy_has_the_settings_of_the_old_workflow_and_requires_each_key() {
    let old = "on: { push: { tags: ['web/v*'] } }\njobs:\n  image:\n    steps:\n      \
               - run: docker buildx build --push --platform linux/amd64,linux/riscv64 \
               -t quay.io/acme/app:v${GITHUB_REF_NAME#web/v} -t quay.io/acme/app:stable .\n";
    let checkout = project_with_keys(&[("Dockerfile", "FROM scratch\n"), (OLD_WORKFLOW, old)]);
    let mut files = checkout.files();
    let arguments = [&ONLY_POLICY[..], &["--public-key", "../basement.key.pub"]].concat();

    checkout.run(&[&arguments[..], &["--dry-run"]].concat()).exits(0).notes("quorum = 2");
    assert_eq!(checkout.files(), files);
    checkout.run(&arguments).exits(0).shows(snapbox::str![[r#"
--- stdout
quorate.toml
--- stderr
note: settings of the policy:
  image       quay.io/acme/app (from .github/workflows/old.yml:5; to change: `--image`)
  platforms   linux/amd64, linux/riscv64 (from old.yml:5; to change: `--platform`)
  releases    the tags `web/v*` (from old.yml:1; to change: `--git-tags`, `--branch`)
  image tags  v1.4.2, v1.4, v1, latest (from old.yml:5; the old jobs do not push v1.4, v1, latest; to change: `--image-tags`)
Next steps:
  1. check the builders `github`, `basement`, which must all vote: each key counts as an independent operator; give builders of one organisation the same `operator`
  2. your jobs also push `stable`. If such a tag follows your releases, give it a tag rule, or `promote` never moves it
  3. if a release bot creates git tags with the job's own token or with `[skip ci]`, they start no release. Only then, give its job `actions: write`, `GH_TOKEN: ${{ github.token }}`, and this last step, with the git tag as TAG:
       gh workflow run old.yml --repo "$GITHUB_REPOSITORY" --ref "$TAG"
  4. on your forge, protect the default branch, and the git refs that this command lists:
       quorate policy check
  5. commit quorate.toml to the default branch
--- exit code 0

"#]]);
    files.insert("quorate.toml".to_owned());
    assert_eq!(checkout.files(), files);

    let policy = checkout.read("quorate.toml");
    snapbox::assert_data_eq!(
        policy.split("key = ").next().unwrap(),
        snapbox::str![[r#"
version = 1

[[image]]
repository = "quay.io/acme/app"
platforms = ["linux/amd64", "linux/riscv64"]
quorum = 2
agree = "image" # builders must agree on the image; their archives may differ
sources = ["git+https://github.com/acme/app"] # with the same upper and lower case as on the forge
refs = ["refs/tags/web/v*"] # votes that name another branch or git tag do not count
git_tags = "web/v{version}"

# The git tag `web/v1.4.2` creates `v1.4.2`, which never moves. The other tags follow the newest release.
[[image.tag]]
name = "v{version}"
rule = "immutable"

[[image.tag]]
name = "v{major}.{minor}"
rule = "newest"

[[image.tag]]
name = "v{major}"
rule = "newest"

[[image.tag]]
name = "latest"
rule = "newest"
refs = ["refs/tags/web/v*"]

[[builder]]
name = "github"
operator = "github"

"#]]
    );
    checkout.run(&["policy", "check", "--strict"]).exits(0);

    checkout.run(&ONLY_POLICY).exits(2).fails_with("exists already");
    assert_eq!(checkout.read("quorate.toml"), policy);
}

#[test]
fn the_usual_project_gets_the_policy_of_policy_new_whatever_its_build() {
    let script = workflow_with("- run: ./publish ghcr.io/acme/app");
    for files in [
        &[][..],
        &[(OLD_WORKFLOW, script.as_str())],
        &[(OLD_WORKFLOW, NIX_MATRIX), ("flake.nix", "packages.image = buildImage { };")],
    ] {
        let checkout = project_with_keys(files);
        checkout.run(&ONLY_POLICY).exits(0);

        let policy = checkout.read("quorate.toml");
        assert_eq!(policy, checkout.run(&NEW_POLICY).exits(0).stdout, "{files:?}");
        for line in
            [SOURCES, "\nrefs = [\"refs/tags/v*\"] #", "\nquorum = 1\n", "\nname = \"{major}.{minor}\"\n"]
        {
            assert!(policy.contains(line), "{line} is not in\n{policy}");
        }
    }
}

#[test]
fn each_builder_needs_its_own_key() {
    let checkout = project_with_keys(&[("Dockerfile", "FROM scratch\n")]);
    let with_key = |file| checkout.run(&[&ONLY_POLICY[..], &["--public-key", file]].concat()).exits(2);

    checkout.run(&ONLY_POLICY[..3]).exits(2).fails_with("needs the public key of each builder");
    with_key("../absent.key.pub").notes("quorate key generate ../absent.key");
    with_key("../github.key.pub").notes("give each builder its own key");
    let whole = checkout.run(&["init", "--public-key", "../github.key.pub,../basement.key.pub"]);
    whole.exits(2).fails_with("the new jobs are one builder");
    assert!(!checkout.files().contains("quorate.toml"));
}

#[test]
fn a_new_policy_has_the_source_of_its_checkout_without_a_login() {
    let checkout = project_with_keys(&[]);
    for (origin, has_source) in [
        ("git@github.com:acme/app.git", true),
        ("https://user:hunter2@github.com/acme/app", true),
        ("ssh://git@github.com:2222/acme/app", false),
        ("/srv/git/app", false),
    ] {
        run_git(&checkout.root(), &["config", "remote.origin.url", origin]);
        let run = checkout.run(&NEW_POLICY).exits(0);
        assert_eq!(run.stdout.contains(SOURCES), has_source, "{origin}");
        assert_eq!(run.stderr.contains("so add this line"), !has_source, "{origin}");
        assert!(!(run.stdout + &run.stderr).contains("hunter2"));
    }

    let outside = checkout.run_in("..", &[&NEW_POLICY[..4], &["github.key.pub"]].concat()).exits(0).stdout;
    assert!(!outside.contains("sources") && outside.contains("\nrefs = [\"refs/tags/v*\"] #"), "{outside}");
}

#[test]
fn a_workflow_only_becomes_a_builder_of_a_policy_with_sources() {
    const SHARED: &str = "https://github.com/builders/shared/.github/workflows/build.yml@refs/tags/v1";
    let checkout = project_with_keys(&[]);
    let policy = checkout.run(&NEW_POLICY).exits(0).stdout;
    let add = |options: &[&str]| {
        checkout
            .run(&[&["policy", "add-builder", "other", "--operator", "Other", "--dry-run"], options].concat())
    };
    let workflow = ["--issuer", "https://token.actions.githubusercontent.com", "--san", SHARED];

    checkout.write("quorate.toml", &policy.replace(SOURCES, "\n"));
    assert_eq!(add(&workflow).exits(2).fails_with("has no `sources`").stdout, "");
    add(&[&workflow[..], &["--claims", "workflow"]].concat()).exits(0);
    add(&["--issuer", "https://accounts.google.com", "--san", "ci@acme.example", "--claims", "workflow"])
        .exits(0);
    add(&["--public-key", "../basement.key.pub"]).exits(0);

    checkout.write("quorate.toml", &policy);
    add(&workflow).exits(0);
}
