//! A project that releases on a real registry, and the checks after each event.

use std::fs;

use quorate_bed::client;
use quorate_bed::image::Image;
use quorate_support::{ProgramOutput, SOURCE, TestEnv};
use serde_json::Value;

pub(super) struct Project {
    pub(super) env: TestEnv,
    pub(super) host: String,
    pub(super) source: &'static str,
    pub(super) architectures: Vec<&'static str>,
    /// The keys that vote, without `.key`.
    pub(super) keys: Vec<&'static str>,
    /// The releases that must be approved, oldest first.
    pub(super) releases: Vec<Build>,
    builds: u64,
}

/// One commit with its version.
#[derive(Clone)]
pub(super) struct Build {
    pub(super) version: String,
    /// The options of `attest` that name the commit.
    pub(super) origin: String,
    results: String,
}

impl Project {
    pub(super) fn new(host: &str) -> Self {
        let env = TestEnv::start();
        env.write("quorate.toml", env.policy_text(2).replace(&env.host(), host));
        let project = Self {
            env,
            host: host.to_owned(),
            source: SOURCE,
            architectures: vec!["amd64", "arm64"],
            keys: vec!["github", "garnix"],
            releases: Vec::new(),
            builds: 0,
        };
        project.set_field(&format!("sources = [{SOURCE:?}]"));
        project
    }

    pub(super) fn run(&self, line: &str) -> ProgramOutput {
        self.env.quorate(&line.trim_start_matches("quorate ").split_whitespace().collect::<Vec<_>>())
    }

    pub(super) fn image(&self, tag: &str) -> String {
        format!("{}/acme/app:{tag}", self.host)
    }

    pub(super) fn policy(&self) -> String {
        fs::read_to_string(self.env.path("quorate.toml")).unwrap()
    }

    pub(super) fn edit_policy(&self, from: &str, to: &str) {
        assert!(self.policy().contains(from), "{from}");
        self.env.write("quorate.toml", self.policy().replacen(from, to, 1));
    }

    /// Sets a field of `[[image]]`.
    pub(super) fn set_field(&self, line: &str) {
        let (field, _) = line.split_once('=').unwrap();
        match self.policy().lines().find(|old| old.starts_with(field)) {
            Some(old) => self.edit_policy(old, line),
            None => self.edit_policy("[[image]]", &format!("[[image]]\n{line}")),
        }
    }

    /// Sets the fields that the hint of a refusal prints. One of them must be `field`.
    pub(super) fn follow_hint(&self, refused: ProgramOutput, field: &str) {
        let message = refused.exits(1).notes(&format!("\n{field} = ")).stderr;
        for line in message.split_once("hint: ").unwrap().1.lines().skip(1) {
            self.set_field(line);
        }
    }

    /// Changes a field, and previews the effect.
    pub(super) fn preview_change(&self, line: &str) -> ProgramOutput {
        self.env.write("before.toml", self.policy());
        self.set_field(line);
        self.run("status --policy before.toml --new-policy quorate.toml")
    }

    /// Pushes and assembles the next version.
    pub(super) fn build(&mut self) -> Build {
        self.builds += 1;
        let number = self.builds;
        let version = format!("1.{number}.0");
        let candidate = self.image(&format!("git-v{version}"));

        let mut results = Vec::new();
        for architecture in &self.architectures {
            let file = format!("{version}-{architecture}.tar");
            self.env.write(
                &file,
                Image::build("linux", architecture, None, &[("version", version.as_bytes(), 0o644)])
                    .docker_archive(),
            );
            self.run(&format!("push {file} {candidate}-{architecture}")).exits(0);
            results.push(format!("--result {file}"));
        }
        self.run(&format!("assemble {candidate}")).exits(0);

        let time = 1_700_000_000 + number * 30 * 24 * 3_600;
        let origin = format!(
            "--commit {number:040} --sequence {time} --ref refs/tags/v{version} --source-uri {}",
            self.source
        );
        Build { version, origin, results: results.join(" ") }
    }

    pub(super) fn candidate(&self, build: &Build) -> String {
        self.image(&format!("git-v{}", build.version))
    }

    pub(super) fn vote(&self, build: &Build, key: &str) -> ProgramOutput {
        let builder = key.trim_end_matches("-2");
        self.run(&format!(
            "attest {} --builder {builder} --key {key}.key {} {}",
            self.candidate(build),
            build.origin,
            build.results
        ))
    }

    pub(super) fn release(&mut self, build: Build) {
        for key in &self.keys {
            self.vote(&build, key).exits(0);
        }
        self.run(&format!("promote {}", self.candidate(&build))).exits(0);
        self.releases.push(build);
    }

    pub(super) fn newest(&self) -> &Build {
        self.releases.last().unwrap()
    }

    pub(super) fn verify(&self, tag: &str) -> ProgramOutput {
        self.run(&format!("verify {} -o json", self.image(tag)))
    }

    pub(super) fn assert_latest(&self, version: &str) {
        assert_eq!(self.verify("latest").exits(0).json()["version"], version);
    }

    /// The next release succeeds and gets `latest`, and the earlier ones are still approved.
    pub(super) fn release_next_and_check(&mut self) {
        let build = self.build();
        self.release(build);
        self.assert_latest(&self.newest().version);

        let images: Vec<_> = self.releases.iter().map(|release| self.image(&release.version)).collect();
        self.run(&format!("verify {}", images.join(" "))).exits(0);
    }

    pub(super) fn list_rows(&self) -> Vec<Value> {
        let status = self.run("status --all -o json").exits(0).json();
        assert_eq!(status["complete"], true);
        status["repositories"][0]["releases"].as_array().unwrap().clone()
    }

    pub(super) fn delete_manifest(&self, digest: &Value) {
        let path = format!("/v2/acme/app/manifests/{}", digest.as_str().unwrap());
        let status = client::send(&self.host, "DELETE", &path, &[], b"").unwrap().status;
        assert!(matches!(status, 202 | 404), "{path}: {status}");
    }
}
