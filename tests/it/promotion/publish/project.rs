//! A project with a git repository, a build repository, and a public repository on a second registry.

use std::fs;

use quorate_bed::image::{self, INDEX};
use quorate_bed::{Registry, RegistryOptions, client};
use quorate_support::{ProgramOutput, Release, TestEnv, run_git};
use serde_json::Value;

pub(super) const PUBLIC_PATH: &str = "acme/public";
pub(super) const MAIN: &str = "refs/heads/main";

pub(super) const VERSION_RULES: &str = r#"quorum = 2
tag = [
  { name = "{version}", rule = "immutable" },
  { name = "{major}.{minor}", rule = "newest" },
  { name = "latest", rule = "newest" },
  { name = "edge", rule = "forward", refs = ["main"] },
]"#;

pub(super) struct Project {
    /// CI's policy, and the build repository.
    pub(super) env: TestEnv,
    pub(super) registry: Registry,
    pub(super) public: String,
}

/// The candidate of one commit.
pub(super) struct Build {
    pub(super) release: Release,
    pub(super) commit: String,
    sequence: String,
    pub(super) git_ref: String,
}

impl Project {
    /// `rules` are lines of the `[[image]]` in both policies.
    pub(super) fn start(rules: &str) -> Self {
        let registry = Registry::start(RegistryOptions { tag_deletion: true, ..RegistryOptions::default() });
        let public = format!("{}/{PUBLIC_PATH}", registry.host());
        let project = Self { env: TestEnv::start(), registry, public };

        fs::create_dir(project.env.path("source")).unwrap();
        project.git(&["init", "--quiet", "--initial-branch", "main"]);
        project.write_policies(rules);
        project
    }

    pub(super) fn write_policies(&self, rules: &str) {
        self.env.write_policy(self.env.policy_text(2).replace("quorum = 2", rules));
        self.write_public_policy(rules);
    }

    pub(super) fn write_public_policy(&self, rules: &str) {
        let (build, public) = (self.env.repository(), &self.public);
        let policy = self.env.policy_text(2).replace("quorum = 2", rules);
        let names = format!("repository = \"{public}\"\nnames = [\"{public}\", \"{build}\"]");
        self.env.write("public.toml", policy.replace(&format!("repository = \"{build}\""), &names));
    }

    pub(super) fn extend_public_policy(&self, lines: &str) {
        let policy = fs::read_to_string(self.env.path("public.toml")).unwrap();
        self.env.write("public.toml", format!("{policy}\n{lines}"));
    }

    pub(super) fn git(&self, arguments: &[&str]) -> String {
        run_git(&self.env.path("source"), arguments)
    }

    /// Commits, creates `git_ref` if it is a git tag, and assembles the candidate.
    pub(super) fn build(&self, git_ref: &str) -> Build {
        // With a fixed date, each run of a test has the same commits.
        self.git(&["commit", "--quiet", "--allow-empty", "--date=1763700000 +0100", "--message", git_ref]);
        if let Some(name) = git_ref.strip_prefix("refs/tags/") {
            self.git(&["tag", "--force", name]);
        }

        let commit = self.git(&["rev-parse", "HEAD"]);
        let release = self.env.assemble_candidate(&format!("git-{commit}"), &commit);
        Build {
            release,
            commit,
            sequence: self.git(&["rev-list", "--count", "HEAD"]),
            git_ref: git_ref.to_owned(),
        }
    }

    /// Assembles another image of the same commit.
    pub(super) fn build_variant(&self, build: &Build, name: &str) -> Build {
        let Build { commit, sequence, git_ref, .. } = build;
        let release = self.env.assemble_candidate(&format!("git-{commit}-{name}"), name);
        Build { release, commit: commit.clone(), sequence: sequence.clone(), git_ref: git_ref.clone() }
    }

    pub(super) fn vote(&self, build: &Build, builder: &str) {
        self.env.attest_platforms(&build.release, builder, &build.list_options()).exits(0);
    }

    /// The third builder signs another result.
    pub(super) fn dissent(&self, build: &Build) {
        let options =
            [&build.list_options()[..], &["--record-dissent", "--nar-hash", quorate_support::OTHER_NAR_HASH]]
                .concat();
        self.env.attest(&build.release, "basement", quorate_support::AMD64.1, &options).exits(0);
    }

    /// Two builders vote, and CI promotes.
    pub(super) fn release_ref(&self, git_ref: &str) -> Build {
        let build = self.build(git_ref);
        self.vote(&build, "github");
        self.vote(&build, "garnix");
        self.promote_in_ci(&build);
        build
    }

    pub(super) fn release(&self, version: &str) -> Build {
        self.release_ref(&format!("refs/tags/v{version}"))
    }

    /// Two builders vote, and CI promotes with `--tag`.
    pub(super) fn release_as(&self, git_ref: &str, tags: &str) -> Build {
        let build = self.build(git_ref);
        self.approve_as(&build, tags);
        build
    }

    pub(super) fn approve_as(&self, build: &Build, tags: &str) {
        self.vote(build, "github");
        self.vote(build, "garnix");
        self.env.quorate(&["promote", &build.release.reference, "--tag", tags]).exits(0);
    }

    pub(super) fn promote_in_ci(&self, build: &Build) {
        self.env.quorate(&["promote", &build.release.reference]).exits(0);
    }

    /// A version that CI tags without `promote`, and without votes.
    pub(super) fn force_version(&self, version: &str) -> Build {
        let build = self.build(&format!("refs/tags/v{version}"));
        self.force_build_tag(&build, version);
        build
    }

    pub(super) fn force_build_tag(&self, build: &Build, tag: &str) {
        put_index(&self.env.host(), "acme/app", tag, &self.fetch_index(build));
    }

    /// CI tags another index, which only has the first image of a build.
    pub(super) fn force_first_platform(&self, build: &Build, tag: &str) {
        let mut index: Value = serde_json::from_slice(&self.fetch_index(build)).unwrap();
        index["manifests"].as_array_mut().unwrap().truncate(1);
        put_index(&self.env.host(), "acme/app", tag, index.to_string().as_bytes());
    }

    /// A client copies a candidate to a public tag, without its votes.
    pub(super) fn force_public_tag(&self, build: &Build, tag: &str) {
        for (number, image) in build.release.images.iter().enumerate() {
            let name = format!("part-{}-{}", build.sequence, ["amd64", "arm64"][number]);
            image.push_with_authorization(None, &self.registry.host(), PUBLIC_PATH, &name).unwrap();
        }
        put_index(&self.registry.host(), PUBLIC_PATH, tag, &self.fetch_index(build));
    }

    fn fetch_index(&self, build: &Build) -> Vec<u8> {
        client::get_manifest(&self.env.host(), "acme/app", &build.release.digest).unwrap().body
    }

    pub(super) fn delete_public_tag(&self, tag: &str) {
        let path = format!("/v2/{PUBLIC_PATH}/manifests/{tag}");
        assert_eq!(client::send(&self.registry.host(), "DELETE", &path, &[], &[]).unwrap().status, 202);
    }

    /// Runs a command with the policy of the publisher.
    pub(super) fn operate(&self, arguments: &[&str]) -> ProgramOutput {
        self.env.quorate_with(arguments, &[("QUORATE_POLICY", "public.toml")])
    }

    pub(super) fn public_image(&self, tag: &str) -> String {
        format!("{}:{tag}", self.public)
    }

    pub(super) fn roll_back(&self, version: &str, tag: &str) {
        self.operate(&["promote", &self.public_image(version), "--tag", tag, "--allow-rollback"]).exits(0);
    }

    pub(super) fn end_public_marks(&self) {
        TestEnv::end_rollback_marks_in(&self.registry.host(), PUBLIC_PATH);
    }

    /// Runs a printed command. Printed lines of a withdrawal are added to the policy.
    pub(super) fn follow(&self, remedy: &Value) {
        let command = remedy["command"].as_str().unwrap();
        if let Some(lines) = command.strip_prefix("printf ") {
            return self.extend_public_policy(&lines.trim_matches('\'').replace("\\n", "\n"));
        }

        let words: Vec<_> = command.split(' ').skip(1).collect();
        self.operate(&words).exits(0);
    }

    /// One run. Afterwards, the registries have only its requests.
    pub(super) fn run(&self, options: &[&str]) -> ProgramOutput {
        self.run_with(options, &[])
    }

    pub(super) fn run_with(&self, options: &[&str], variables: &[(&str, &str)]) -> ProgramOutput {
        self.env.bed.registry.clear_requests();
        self.registry.clear_requests();
        let publish = ["publish", &self.env.repository(), "--to", &self.public, "--source", "source"];
        let variables = [&[("QUORATE_POLICY", "public.toml")], variables].concat();

        let output = self.env.quorate_with(&[&publish, options].concat(), &variables);
        assert!(self.env.bed.registry.writes().is_empty(), "a run only reads the build repository");
        output
    }

    #[track_caller]
    pub(super) fn publish(&self, code: i32, options: &[&str]) -> Value {
        self.run(&[options, &["--output", "json"]].concat()).exits(code).json()
    }

    #[track_caller]
    pub(super) fn publish_nothing(&self, code: i32, options: &[&str]) -> Value {
        let report = self.publish(code, options);
        assert!(self.registry.writes().is_empty(), "{report:#}");
        report
    }

    #[track_caller]
    pub(super) fn assert_public(&self, tags: &[(&str, Option<&Build>)]) {
        for (tag, expected) in tags {
            let answer = client::get_manifest(&self.registry.host(), PUBLIC_PATH, tag).unwrap();
            let digest = (answer.status == 200).then(|| image::digest(&answer.body));
            assert_eq!(digest.as_ref(), expected.map(|build| &build.release.digest), "{tag}");
        }
    }
}

impl Build {
    pub(super) fn list_options(&self) -> [&str; 6] {
        ["--commit", &self.commit, "--sequence", &self.sequence, "--ref", &self.git_ref]
    }
}

fn put_index(host: &str, repository: &str, tag: &str, index: &[u8]) {
    assert_eq!(client::put_manifest(host, repository, tag, INDEX, index).unwrap(), 201);
}

/// Each offer as its tag, its result, and its cause or reason.
pub(super) fn list_offers(report: &Value) -> Vec<String> {
    let describe = |offer: &Value| {
        let words =
            ["tag", "result", "cause", "reason"].into_iter().filter_map(|field| offer[field].as_str());
        words.collect::<Vec<_>>().join(" ")
    };
    report["offers"].as_array().unwrap().iter().map(describe).collect()
}

/// Each mark as its tag and its problem.
pub(super) fn list_marks(report: &Value) -> Vec<String> {
    let marks = report["check"]["marks"].as_array().unwrap().iter();
    let mut marks: Vec<_> = marks
        .map(|mark| format!("{} {}", mark["tag"].as_str().unwrap(), mark["problem"].as_str().unwrap()))
        .collect();
    marks.sort();
    marks
}

/// The remedy for the public tags whose command contains `text`.
#[track_caller]
pub(super) fn find_remedy<'a>(report: &'a Value, text: &str) -> &'a Value {
    let mut remedies = report["check"]["remedies"].as_array().unwrap().iter();
    remedies
        .find(|remedy| remedy["command"].as_str().unwrap().contains(text))
        .unwrap_or_else(|| panic!("{report:#}"))
}
