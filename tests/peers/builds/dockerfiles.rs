//! Ordinary Dockerfiles, from `quorate init` through the printed fixes to a release with a quorum of two.
//!
//! The first builder is the generated workflow on a real Gitea. The second builder is `quorate rebuild` in its sandbox. Both
//! run the real BuildKit, and install packages from the public registries.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::registries::{PASSWORD, USER};
use quorate_support::peers::{Peer, Peers};
use quorate_support::waiting::poll_until;
use quorate_support::{ProgramOutput, clean_command, describe_cell};
use serde_json::{Value, json};

use super::apt_mirror::AptMirror;
use super::reproducible::architecture;
use crate::jobs::forge_project::VotesIn::{OwnRepository, ProjectRepository};
use crate::jobs::forge_project::{
    ForgeProject, ORGANISATION, REPOSITORY, RUNNER_LABELS, SECOND_BUILDER, assert_contains,
};
use crate::jobs::gitea::Gitea;

/// The most runs of `rebuild --check` that a project needs.
const MAX_CHECKS: usize = 3;

/// An ordinary project, whose build may not be reproducible.
struct ExampleProject {
    /// The name of the base image.
    base: &'static str,
    /// The Dockerfile, with `BASE` for the base image.
    dockerfile: &'static str,
    files: &'static [(&'static str, &'static str)],
    /// The causes that `rebuild --check` must find.
    causes: &'static [&'static str],
    /// The path of the file `message` in the last layer.
    message: &'static str,
}

const DEBIAN: ExampleProject = ExampleProject {
    base: "debian",
    dockerfile: r#"FROM BASE
RUN apt-get update && apt-get install -y --no-install-recommends jq && rm -rf /var/lib/apt/lists/*
RUN useradd --create-home app && chown app /srv
USER app
COPY --chown=app message /srv/
CMD ["jq", "--raw-input", ".", "/srv/message"]
"#,
    files: &[],
    causes: &["log-files"],
    message: "srv/message",
};

const PYTHON: ExampleProject = ExampleProject {
    base: "python",
    dockerfile: r#"# syntax=docker/dockerfile:1
FROM BASE
WORKDIR /app
COPY requirements.txt .
RUN pip install -r requirements.txt
COPY . .
CMD ["python", "app.py"]
"#,
    files: &[("requirements.txt", "bottle==0.13.4\n"), ("app.py", "import bottle\n\nbottle.run()\n")],
    // pip only fills its cache if the registry allows caching.
    causes: &["git-folder", "pyc-times"],
    message: "app/message",
};

const NODE: ExampleProject = ExampleProject {
    base: "node",
    dockerfile: r#"FROM BASE
WORKDIR /app
COPY package*.json ./
RUN npm ci --omit=dev
COPY index.js message ./
CMD ["node", "index.js"]
"#,
    files: &[
        ("package.json", r#"{"name": "app", "dependencies": {"ms": "2.1.3"}}"#),
        (
            "package-lock.json",
            r#"{"name": "app", "lockfileVersion": 3, "packages": {
                "": {"name": "app", "dependencies": {"ms": "2.1.3"}},
                "node_modules/ms": {"version": "2.1.3", "resolved": "https://registry.npmjs.org/ms/-/ms-2.1.3.tgz"}}}"#,
        ),
        ("index.js", "console.log(require('ms')('1h'));\n"),
    ],
    causes: &["cache-files"],
    message: "app/message",
};

const GO: ExampleProject = ExampleProject {
    base: "golang",
    dockerfile: r#"FROM BASE AS build
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go build -o /app .

FROM scratch
COPY --from=build /app /src/message /
ENTRYPOINT ["/app"]
"#,
    files: &[
        ("go.mod", "module app.example\n\ngo 1.22\n"),
        ("main.go", "package main\n\nimport \"fmt\"\n\nfunc main() { fmt.Println(\"hello\") }\n"),
    ],
    causes: &[],
    message: "message",
};

/// The peers that the tests use after the forge has started.
struct Tools<'a> {
    skopeo: &'a Path,
    base_images: &'a Path,
}

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    type Scenario = fn(ForgeProject, &Tools);
    let scenarios: [(&str, Scenario); 7] = [
        ("debian_with_apt_gets_a_quorum_of_two", |project, tools| release_example(project, tools, &DEBIAN)),
        ("python_with_pip_gets_a_quorum_of_two", |project, tools| release_example(project, tools, &PYTHON)),
        ("node_with_npm_gets_a_quorum_of_two", |project, tools| release_example(project, tools, &NODE)),
        ("go_in_two_stages_gets_a_quorum_of_two", |project, tools| release_example(project, tools, &GO)),
        ("private_inputs_need_a_read_only_login", build_private_inputs),
        ("a_snapshot_outlasts_an_update_of_a_dependency", release_during_an_update),
        ("a_branch_and_a_tag_of_one_commit_are_both_released", release_two_refs),
    ];
    let trial = |(name, scenario): (&str, Scenario)| {
        use Peer::{BaseImages, Buildkit, Bwrap, ForgeModules, GitLfs, GiteaRunner, Node, Skopeo};
        let needs =
            [Peer::Gitea, ForgeModules, GiteaRunner, Node, Bwrap, Buildkit, Skopeo, BaseImages, GitLfs];
        peers.trial(&format!("dockerfiles::{name}"), needs, move |found| {
            let [gitea, modules, runner, node, bwrap, buildkit, skopeo, base_images, _] = found;
            let gitea = Gitea::start(gitea, modules);
            let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
            scenario(ForgeProject::create(&gitea, buildkit), &Tools { skopeo, base_images });
        })
    };
    scenarios.map(trial).into()
}

/// Pushes a base image to a new organisation of the forge, and returns its name.
fn push_base_image(gitea: &Gitea, tools: &Tools, name: &str, visibility: &str) -> String {
    gitea.call("POST", "orgs", &json!({ "username": "library", "visibility": visibility }));
    let image = format!("{}/library/{name}:1", gitea.host());
    let mut copy = clean_command(tools.skopeo);
    copy.args([
        "copy",
        "--insecure-policy",
        "--dest-tls-verify=false",
        &format!("--dest-creds={USER}:{PASSWORD}"),
    ]);
    run_successfully(
        copy.arg(format!("oci:{}", tools.base_images.join(name).display())).arg(format!("docker://{image}")),
    );
    image
}

fn release_example(mut project: ForgeProject, tools: &Tools, example: &ExampleProject) {
    let base = push_base_image(project.gitea, tools, example.base, "public");
    project.write("Dockerfile", &example.dockerfile.replace("BASE", &base));
    for (file, text) in example.files.iter().chain(&[("message", "")]) {
        project.write(file, text);
    }
    project.adopt_quorate(&["--platform", architecture().0]);

    let found = apply_printed_fixes(&project, &["unpinned-base"]);
    assert!(example.causes.iter().all(|cause| found.contains(*cause)), "{found:?}");
    assert_contains(&project.read("Dockerfile"), &format!("FROM {base}@sha256:"));

    project.add_second_builder();
    project.edit("quorate.toml", "quorum = 1", "quorum = 2");
    let run = project.push_version("1.0.0");
    project.cast_second_vote(&run, "1.0.0", OwnRepository);
    project.finish_release(&run, "1.0.0", OwnRepository);
    let verdict = project.verify("latest", OwnRepository).exits(0).json();
    let platform = format!("linux/{}", architecture().0);
    assert_eq!(
        ["gitea", SECOND_BUILDER].map(|builder| describe_cell(&verdict, &platform, builder)),
        ["counted"; 2]
    );
    assert_eq!(project.read_released_file(tools.skopeo, "latest", example.message), "1.0.0");
}

/// Runs the printed check and commits its fixes, until two builds are equal. Returns the causes that it found.
fn apply_printed_fixes(project: &ForgeProject, warnings: &[&str]) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for _ in 0..MAX_CHECKS {
        let run = ProgramOutput::from_command(
            project.find_printed_command("rebuild --check").env("QUORATE_OUTPUT", "json"),
        );
        let report = run.json();
        let checked = project.read("Dockerfile");
        let list = |field: &str| report[field].as_array().expect(&run.stdout).clone();
        for cause in list("causes") {
            assert_ne!(cause["cause"], "unexplained", "{report:#}");
            found.insert(cause["cause"].as_str().unwrap().to_owned());
            apply_fix(project, &cause["fixes"][0], cause["step"].as_str().unwrap_or_default());
        }
        for warning in
            list("warnings").iter().filter(|warning| warnings.iter().any(|code| warning["code"] == *code))
        {
            let line_number = usize::try_from(warning["lineNumber"].as_u64().unwrap()).unwrap();
            apply_fix(project, &warning["fix"], checked.lines().nth(line_number - 1).unwrap());
        }
        if run.code == 0 {
            return found;
        }
        run.exits(1);
        project.push_changes("Apply the printed fixes");
    }
    panic!("the builds still differ:\n{}", project.read("Dockerfile"));
}

/// Applies one fix exactly as it is printed. `step` is the instruction that it belongs to.
fn apply_fix(project: &ForgeProject, fix: &Value, step: &str) {
    let (line, dockerfile) = (fix["line"].as_str().unwrap(), project.read("Dockerfile"));
    let find_line = |start: &str| dockerfile.lines().find(|old| old.starts_with(start)).expect(start);
    match fix["action"].as_str().unwrap() {
        "append-to-step" => {
            project.edit("Dockerfile", find_line(step), &format!("{} {line}", find_line(step)));
        }
        "add-before-step" => project.edit("Dockerfile", step, &format!("{line}\n{step}")),
        "replace-from" => project.edit("Dockerfile", find_line("FROM "), line),
        "add-to-dockerignore" => {
            let earlier = fs::read_to_string(project.checkout().join(".dockerignore")).unwrap_or_default();
            project.write(".dockerignore", &format!("{earlier}{line}\n"));
        }
        action => panic!("{action} is not a change of the Dockerfile: {fix}"),
    }
}

/// The base image and the submodule are private, and a step needs a secret.
fn build_private_inputs(mut project: ForgeProject, tools: &Tools) {
    let (gitea, host) = (project.gitea, project.gitea.host());
    let base = push_base_image(gitea, tools, "python", "private");
    let step = "RUN --mount=type=secret,id=pull,required cat /run/secrets/pull site.css model.bin >seen";
    project.write("Dockerfile", &format!("FROM {base}\nCOPY theme/site.css model.bin ./\n{step}\n"));
    project.add_submodule_and_lfs_file();
    for name in ["app", "theme"] {
        gitea.call("PATCH", &format!("repos/{ORGANISATION}/{name}"), &json!({ "private": true }));
    }
    project.adopt_quorate(&["--platform", architecture().0]);
    let log = project.push_version("0.9.0").wait_for_job(&format!("build-{}", architecture().0), "failure");
    assert_contains(&log, "add a read-only login to the secret PULL_LOGIN");

    let token = gitea.create_token(USER, "read:package,read:repository");
    project.add_secret("PULL_LOGIN", &format!("git.example=other:login\n{host}={USER}:{token}\n"));
    project.add_secret("PULL_SECRET", "token-of-pypi");
    let run = project.push_version("1.0.0");
    project.finish_release(&run, "1.0.0", ProjectRepository);
    let seen = project.read_released_file(tools.skopeo, "1.0.0", "seen");
    assert_eq!(seen, ["token-of-pypi", "style", "weights"].concat());
}

/// The mirror updates a dependency between the two builders.
fn release_during_an_update(mut project: ForgeProject, tools: &Tools) {
    let mirror = AptMirror::start();
    let base = push_base_image(project.gitea, tools, "debian", "public");
    let install = "RUN apt-get update && apt-get install -y tool=1 && rm -rf /var/lib/apt/lists/*";
    project.write("Dockerfile", &format!("FROM {base}\nRUN {}\n{install}\n", mirror.configure_command()));
    project.adopt_quorate(&["--platform", architecture().0]);

    apply_printed_fixes(&project, &["unpinned-base", "unpinned-packages"]);
    assert_eq!(project.read("Dockerfile").matches("snapshot.debian.org").count(), 1);
    project.add_second_builder();
    project.edit("quorate.toml", "quorum = 1", "quorum = 2");

    let run = project.push_version("1.0.0");
    run.wait_for_jobs("image-");
    mirror.update_dependency();
    project.cast_second_vote(&run, "1.0.0", OwnRepository);
    project.finish_release(&run, "1.0.0", OwnRepository);
    assert_eq!(project.read_released_file(tools.skopeo, "1.0.0", "dependency"), "1");
}

/// Both releases wait at the same time, and each image has its own version.
fn release_two_refs(mut project: ForgeProject, tools: &Tools) {
    project.write("Dockerfile", "FROM scratch\nARG VERSION\nCOPY message /$VERSION\n");
    project.push_changes("Add a Dockerfile");
    project.git(&["tag", "v0.1.0"]);
    project.adopt_quorate(&["--platform", architecture().0, "--branch", "stable"]);
    project.add_second_builder();
    project.edit("quorate.toml", "quorum = 1", "quorum = 2");

    let of_tag = project.push_version("1.0.0");
    project.gitea.push(&project.checkout(), "HEAD:refs/heads/stable");
    let of_branch = project.gitea.find_run(REPOSITORY, "stable");
    let commit = project.git(&["rev-parse", "HEAD"]);
    let candidates = ["v1.0.0", "stable"].map(|name| format!("git-{commit}-{name}"));
    poll_until("both candidates", || candidates.iter().all(|tag| project.list_tags().contains(tag)));

    for candidate in &candidates {
        project.run_second_builder(candidate, OwnRepository);
    }
    project.finish_release(&of_tag, "1.0.0", OwnRepository);
    project.finish_release(&of_branch, "latest", OwnRepository);
    for (tag, file) in [("1.0.0", "1.0.0"), ("latest", "stable")] {
        assert_eq!(project.read_released_file(tools.skopeo, tag, file), "1.0.0");
    }
}
