//! A project that releases on a real registry, and the checks after each event.

use std::fs;

use quorate_bed::client;
use quorate_bed::image::Image;
use quorate_support::{ProgramOutput, SOURCE, TestEnv, build_image};
use serde_json::Value;

#[derive(Clone)]
pub(super) struct Project<'a> {
    pub(super) env: &'a TestEnv,
    pub(super) host: &'a str,
    /// The registry to which the project can move.
    pub(super) next_host: &'a str,
    pub(super) source: &'static str,
    pub(super) architectures: Vec<&'static str>,
    /// The keys that vote, without `.key`.
    pub(super) keys: Vec<&'static str>,
    /// The releases that must be approved, oldest first.
    pub(super) releases: Vec<Build>,
    /// The releases that must be refused, oldest first.
    pub(super) disputes: Vec<Dispute>,
    /// The versions to which no moving tag returns.
    pub(super) rolled_back: Vec<String>,
    builds: u64,
}

/// One commit with its version.
#[derive(Clone)]
pub(super) struct Build {
    pub(super) version: String,
    /// The tag of the image: its candidate tag, or its version tag after the promotion.
    pub(super) tag: String,
    /// The options of `attest` that name the commit.
    origin: String,
    architectures: Vec<&'static str>,
}

/// A release with a quorum and a dissent.
#[derive(Clone)]
pub(super) struct Dispute {
    pub(super) build: Build,
    pub(super) builder: &'static str,
}

impl Build {
    fn archive(&self, architecture: &str) -> String {
        format!("{}-{architecture}.tar", self.version)
    }
}

impl<'a> Project<'a> {
    /// A project with three releases. An auditor disputes the first, without a log entry.
    pub(super) fn start(env: &'a TestEnv, host: &'a str, next_host: &'a str) -> Self {
        let policy = env.policy_text(2).replace(&env.host(), host);
        env.write("quorate.toml", policy + "\n[trust.default]\ntransparency = \"timestamp\"\n");
        let mut project = Self {
            env,
            host,
            next_host,
            source: SOURCE,
            architectures: vec!["amd64", "arm64"],
            keys: vec!["github", "garnix"],
            releases: Vec::new(),
            disputes: Vec::new(),
            rolled_back: Vec::new(),
            builds: 0,
        };
        project.set_field(&format!("sources = [{SOURCE:?}]"));
        project.add_builder("auditor");

        project.release_next();
        let disputed = project.releases.pop().unwrap();
        project.dispute(disputed, "auditor", "--transparency timestamp");

        // A rollback needs two releases.
        project.release_next();
        project.release_next_and_check();
        project
    }

    pub(super) fn play(&mut self, event: fn(&mut Project<'_>)) {
        event(self);
        self.release_next_and_check();
    }

    pub(super) fn run(&self, line: &str) -> ProgramOutput {
        let arguments: Vec<&str> = line.trim_start_matches("quorate ").split_whitespace().collect();
        // The guides set no variable for the policy.
        ProgramOutput::from_command(self.env.command(&arguments).env_remove("QUORATE_POLICY"))
    }

    pub(super) fn image(&self, tag: &str) -> String {
        format!("{}/acme/app:{tag}", self.host)
    }

    pub(super) fn policy(&self) -> String {
        fs::read_to_string(self.env.path("quorate.toml")).unwrap()
    }

    /// Sets a field of `[[image]]`.
    pub(super) fn set_field(&self, line: &str) {
        let (field, _) = line.split_once('=').unwrap();
        match self.policy().lines().find(|old| old.starts_with(field)) {
            Some(old) => self.env.edit_policy(old, line),
            None => self.env.edit_policy("[[image]]", &format!("[[image]]\n{line}")),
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

    /// Adds a builder that casts no votes.
    pub(super) fn add_builder(&self, name: &str) {
        self.run(&format!("key generate {name}.key")).exits(0);
        self.run(&format!("policy add-builder {name} --operator {name} --public-key {name}.key.pub"))
            .exits(0);
    }

    /// Builds, pushes and assembles the next version.
    pub(super) fn build(&mut self) -> Build {
        self.builds += 1;
        let number = self.builds;
        let version = format!("1.{number}.0");
        let time = 1_700_000_000 + number * 30 * 24 * 3_600;
        let build = Build {
            tag: format!("git-v{version}"),
            origin: format!("--commit {number:040} --sequence {time} --ref refs/tags/v{version}"),
            architectures: self.architectures.clone(),
            version,
        };

        for architecture in &build.architectures {
            let image =
                Image::build("linux", architecture, None, &[("version", build.version.as_bytes(), 0o644)]);
            self.env.write(&build.archive(architecture), image.docker_archive());
        }
        self.push_and_assemble(&build);
        build
    }

    pub(super) fn push_and_assemble(&self, build: &Build) {
        let candidate = self.image(&format!("git-v{}", build.version));
        for architecture in &build.architectures {
            self.run(&format!("push {} {candidate}-{architecture}", build.archive(architecture))).exits(0);
        }
        let architectures = build.architectures.join(",");
        self.run(&format!("assemble {candidate} --suffix {architectures}")).exits(0);
    }

    /// Runs `attest` with today's source, which a builder takes from its checkout.
    fn attest(&self, build: &Build, key: &str, options: &str) -> ProgramOutput {
        let Build { tag, origin, .. } = build;
        let builder = key.trim_end_matches("-2");
        self.run(&format!(
            "attest {} --builder {builder} --key {key}.key {origin} --source-uri {} {options}",
            self.image(tag),
            self.source
        ))
    }

    pub(super) fn vote(&self, build: &Build, key: &str) -> ProgramOutput {
        self.vote_with(build, key, &[])
    }

    pub(super) fn vote_with(&self, build: &Build, key: &str, options: &[&str]) -> ProgramOutput {
        let mut words: Vec<_> =
            build.architectures.iter().map(|name| format!("--result {}", build.archive(name))).collect();
        words.extend(options.iter().map(|option| (*option).to_owned()));
        self.attest(build, key, &words.join(" "))
    }

    /// Votes for all earlier releases, including the disputed releases. So only the dissents can cause their refusal.
    pub(super) fn vote_again(&self, key: &str) {
        for build in self.releases.iter().chain(self.disputes.iter().map(|dispute| &dispute.build)) {
            self.vote(build, key).exits(0);
        }
    }

    /// Signs a dissent about amd64, and returns the digest of its statement.
    pub(super) fn dissent(&self, build: &Build, builder: &str, options: &str) -> String {
        self.env.write("other.tar", build_image("amd64", "other").docker_archive());
        self.attest(build, builder, &format!("--result other.tar --record-dissent {options}")).exits(0);

        let report =
            self.run(&format!("verify {} --policy quorate.toml", self.image(&build.tag))).exits(1).stdout;
        report.split_once("in the statement").unwrap().1.split_whitespace().next().unwrap().to_owned()
    }

    pub(super) fn dispute(&mut self, build: Build, builder: &'static str, options: &str) {
        self.dissent(&build, builder, options);
        self.disputes.push(Dispute { build, builder });
    }

    pub(super) fn release(&mut self, build: Build) {
        for key in &self.keys {
            self.vote(&build, key).exits(0);
        }
        self.run(&format!("promote {}", self.image(&build.tag))).exits(0);
        self.releases.push(Build { tag: build.version.clone(), ..build });
    }

    fn release_next(&mut self) {
        let build = self.build();
        self.release(build);
    }

    pub(super) fn newest(&self) -> &Build {
        self.releases.last().unwrap()
    }

    pub(super) fn verify(&self, tag: &str) -> ProgramOutput {
        self.run(&format!("verify {} --policy quorate.toml -o json", self.image(tag)))
    }

    pub(super) fn assert_latest(&self, version: &str) {
        assert_eq!(self.verify("latest").exits(0).json()["version"], version);
    }

    /// The next release succeeds and gets `latest`. The earlier ones are still approved, or still disputed.
    pub(super) fn release_next_and_check(&mut self) {
        self.release_next();
        self.assert_latest(&self.newest().version);

        let images: Vec<_> = self.releases.iter().map(|release| self.image(&release.version)).collect();
        self.run(&format!("verify {} --policy quorate.toml", images.join(" "))).exits(0);

        for Dispute { build, .. } in &self.disputes {
            self.verify(&build.tag).exits(1).notes("a builder dissents");
        }
    }

    pub(super) fn list_rows(&self) -> Vec<Value> {
        let output = self.run("status --all -o json").exits(0);
        let status = output.json();
        assert_eq!(status["complete"], true, "{}{status}", output.stderr);
        status["repositories"][0]["releases"].as_array().unwrap().clone()
    }

    /// zot refuses to delete a manifest while an index has it, so a refused deletion is repeated after the others.
    pub(super) fn delete_manifests<'d>(&self, digests: impl Iterator<Item = &'d Value>) {
        let delete = |digest: &Value| {
            let path = format!("/v2/acme/app/manifests/{}", digest.as_str().unwrap());
            client::send(self.host, "DELETE", &path, &[], b"").unwrap().status
        };

        let refused: Vec<_> = digests.filter(|digest| !matches!(delete(digest), 202 | 404)).collect();
        for digest in refused {
            assert!(matches!(delete(digest), 202 | 404), "{digest}");
        }
    }
}
