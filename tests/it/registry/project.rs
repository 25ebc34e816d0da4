//! A project that logs in to one registry, and has a build repository and a production repository there.

use std::fs;
use std::time::Duration;

use quorate_bed::{HarborProject, Registry, RegistryOptions, client, image};
use quorate_support::{ProgramOutput, Release, TestEnv, run_git};
use quorate_types::oci::media_type;
use serde_json::json;

use super::support::{PASSWORD, USER, bearer_auth};

pub(super) const BUILD: &str = "acme/app";
pub(super) const PRODUCTION: &str = "production/app";
pub(super) const RECORD: [&str; 3] = ["--record", "--key", "gate.key"];

pub(super) struct Project {
    pub(super) env: TestEnv,
    pub(super) production: String,
}

impl Project {
    pub(super) fn start(mut options: RegistryOptions) -> Self {
        options.auth = bearer_auth(Duration::from_secs(3600));
        let env = TestEnv::new(options);
        env.write(
            "config.json",
            json!({"auths": {env.host(): {"username": USER, "password": PASSWORD}}}).to_string(),
        );
        for name in ["acme", "production"] {
            env.bed.registry.set_harbor_project(name, HarborProject::default());
        }

        let production = format!("{}/{PRODUCTION}", env.host());
        let names = format!("repository = \"{production}\"\nnames = [\"{}\"]", env.repository());
        env.write(
            "production.toml",
            env.policy_text(2).replace(&format!("repository = \"{}\"", env.repository()), &names),
        );
        env.quorate(&["key", "generate", "gate.key"]).exits(0);

        fs::create_dir(env.path("source")).unwrap();
        run_git(&env.path("source"), &["init", "--quiet"]);
        Self { env, production }
    }

    pub(super) fn registry(&self) -> &Registry {
        &self.env.bed.registry
    }

    /// Tags a new commit, assembles its candidate, and lets two builders vote.
    pub(super) fn approve(&self, version: &str) -> Release {
        self.git(&["commit", "--quiet", "--allow-empty", "--date=1763700000 +0100", "--message", version]);
        self.git(&["tag", &format!("v{version}")]);

        let release = self.env.assemble_candidate(&format!("git-v{version}"), version);
        for builder in ["github", "garnix"] {
            self.with_build_options(|options| self.env.attest_platforms(&release, builder, options)).exits(0);
        }
        release
    }

    /// Passes the options of `attest` for the last commit.
    pub(super) fn with_build_options(&self, attest: impl Fn(&[&str]) -> ProgramOutput) -> ProgramOutput {
        let commit = self.git(&["rev-parse", "HEAD"]);
        let sequence = self.git(&["rev-list", "--count", "HEAD"]);
        let git_ref = format!("refs/tags/{}", self.git(&["describe", "--tags"]));
        attest(&["--commit", &commit, "--sequence", &sequence, "--ref", &git_ref])
    }

    fn git(&self, arguments: &[&str]) -> String {
        run_git(&self.env.path("source"), arguments)
    }

    pub(super) fn promote(&self, release: &Release, more: &[&str]) -> ProgramOutput {
        self.env.quorate(&[&["promote", &release.reference, "--quorum", "2"], more].concat())
    }

    pub(super) fn copy(&self, release: &Release, more: &[&str]) -> ProgramOutput {
        self.promote(release, &[&["--to", &self.production, "--policy", "production.toml"], more].concat())
    }

    pub(super) fn publish(&self, more: &[&str]) -> ProgramOutput {
        let source = format!("--source={}", self.env.path("source").display());
        let command = [
            "publish",
            &self.env.repository(),
            "--to",
            &self.production,
            "--policy=production.toml",
            &source,
        ];
        self.env.quorate(&[&command, more].concat())
    }

    pub(super) fn verify_copy(&self, tag: &str) -> ProgramOutput {
        self.env.quorate(&["verify", &format!("{}:{tag}", self.production), "--policy", "production.toml"])
    }

    /// Sends a request for `/v2/PATH` without `quorate`. A body is an index.
    pub(super) fn send(&self, method: &str, path: &str, body: &[u8]) -> client::Response {
        let authorization = self.registry().authorization().unwrap();
        let headers = [("Authorization", &*authorization), ("Content-Type", media_type::INDEX)];
        client::send(&self.env.host(), method, &format!("/v2/{path}"), &headers, body).unwrap()
    }

    pub(super) fn tag_digest(&self, repository: &str, tag: &str) -> Option<String> {
        let response = self.send("GET", &format!("{repository}/manifests/{tag}"), b"");
        (response.status == 200).then(|| image::digest(&response.body))
    }

    /// Releases two versions. `promote --to` copies the first one, and `publish` the second.
    pub(super) fn run_main_job(&self) {
        let first = self.release_and_check("1.0.0");
        self.copy(&first, &[]).exits(0);
        let second = self.release_and_check("1.1.0");
        self.publish(&[]).exits(0);

        for (tag, release) in [("1.0.0", &first), ("1.1.0", &second), ("latest", &second)] {
            for repository in [BUILD, PRODUCTION] {
                assert_eq!(
                    self.tag_digest(repository, tag).as_ref(),
                    Some(&release.digest),
                    "{repository}:{tag}"
                );
            }
            self.verify_copy(tag).exits(0);
        }
    }

    fn release_and_check(&self, version: &str) -> Release {
        let release = self.approve(version);
        assert_eq!(self.promote(&release, &[]).exits(0).stderr, "");
        self.env.quorate(&["verify", &self.env.reference("latest")]).exits(0);
        self.assert_status_keeps(version);
        release
    }

    /// Asserts that the list for a clean-up is complete, and has this tag.
    pub(super) fn assert_status_keeps(&self, tag: &str) {
        let status = self.env.quorate(&["status", "--all", "-o", "json"]).exits(0).json();
        let releases = status["repositories"][0]["releases"].as_array().unwrap();
        let mut kept = releases.iter().filter_map(|release| release["keep"]["tags"].as_array()).flatten();
        assert!(status["complete"] == true && kept.any(|kept| kept == tag), "{status:#}");
    }
}
