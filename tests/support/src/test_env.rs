//! A temporary folder with keys and a policy, servers on loopback, and the `quorate` program.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_bed::image::{self, Image};
use quorate_bed::{Bed, RegistryOptions, client};
use serde_json::Value;

use crate::keys::write_builder_keys;
use crate::{ProgramOutput, clean_command, quorate_program};

pub const COMMIT: &str = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";
pub const OTHER_COMMIT: &str = "00aa2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";
/// The OIDC issuer of GitHub Actions.
pub const GITHUB_ISSUER: &str = "https://token.actions.githubusercontent.com";
/// The OIDC issuer of GitLab CI/CD.
pub const GITLAB_ISSUER: &str = "https://gitlab.com";
/// The source repository of the builds.
pub const SOURCE: &str = "git+https://github.com/acme/app";
pub const MAIN_REF: &str = "refs/heads/main";
pub const AMD64: (&str, &str) = ("amd64", "x86_64-linux");
pub const ARM64: (&str, &str) = ("arm64", "aarch64-linux");
pub const LAYER_ZSTD: &str = "application/vnd.oci.image.layer.v1.tar+zstd";
pub const NAR_HASH: &str = "sha256-pQpattmS9VmO3ZIQUFn66az8GSmB4IvYhTTCFn6SUmo=";

/// A project with servers, builders and a policy. The builders of all projects have the same keys.
pub struct TestEnv {
    pub bed: Bed,
    folder: tempfile::TempDir,
}

impl TestEnv {
    /// Starts servers, and creates a trusted root, keys of three builders, and a policy with a quorum of two.
    pub fn new(options: RegistryOptions) -> Self {
        Self::with_bed(Bed::start(options))
    }

    /// Creates the project for running servers.
    pub fn with_bed(bed: Bed) -> Self {
        // On macOS, the path of the temporary folder has a link, which the program resolves in some messages.
        let parent = std::env::temp_dir().canonicalize().unwrap();
        let env = Self { bed, folder: tempfile::tempdir_in(parent).unwrap() };
        env.write("root.json", env.bed.trusted_root().to_string());
        write_builder_keys(env.folder());
        env.write("quorate.toml", env.policy_text(2));
        env
    }

    pub fn start() -> Self {
        Self::new(RegistryOptions::default())
    }

    /// Creates a project with forward-only tags `f*` and immutable tags `v*`. Of its two releases, the first
    /// is promoted to `f1` and `f2`. `more` are additional options for that promotion.
    pub fn with_forward_tags(more: &[&str]) -> (Self, Release, Release) {
        let env = Self::start();
        let rules = "[[image.tag]]\nname = \"f*\"\nrule = \"forward\"\n\n\
                     [[image.tag]]\nname = \"v*\"\nrule = \"immutable\"\n\n[[builder]]";
        env.write("quorate.toml", env.policy_text(2).replacen("[[builder]]", rules, 1));
        let (first, second) = (env.approved_release("git-1", "1"), env.approved_release("git-2", "2"));
        env.quorate(&[&["promote", &first.reference, "--tag", "f1,f2"], more].concat()).exits(0);
        (env, first, second)
    }

    pub fn host(&self) -> String {
        self.bed.registry.host()
    }

    /// The image repository in the policy.
    pub fn repository(&self) -> String {
        format!("{}/acme/app", self.host())
    }

    /// Copies the policy, its keys and the trusted root to the folder `etc`, as on a node.
    pub fn install_node_settings(&self) {
        fs::create_dir(self.path("etc")).unwrap();
        for entry in fs::read_dir(self.folder()).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            if name == "quorate.toml" || name.ends_with(".key.pub") {
                fs::copy(self.path(&name), self.path("etc").join(&name)).unwrap();
            }
        }
        fs::copy(self.path("root.json"), self.path("etc/trusted_root.json")).unwrap();
    }

    /// A reference to a tag in the policy's repository.
    pub fn reference(&self, tag: &str) -> String {
        format!("{}:{tag}", self.repository())
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(name), content).unwrap();
    }

    pub fn policy_text(&self, quorum: u32) -> String {
        let builder = |name: &str, operator: &str| {
            format!("\n[[builder]]\nname = \"{name}\"\noperator = \"{operator}\"\nkey = \"{name}.key.pub\"\n")
        };
        format!(
            "version = 1\n\n[[image]]\nrepository = \"{}\"\nplatforms = [\"linux/amd64\", \"linux/arm64\"]\n\
             quorum = {quorum}\n{}{}{}",
            self.repository(),
            builder("github", "GitHub"),
            builder("garnix", "Garnix"),
            builder("basement", "Acme")
        )
    }

    /// Runs `quorate` in the project's folder, with the servers in its environment.
    pub fn quorate(&self, arguments: &[&str]) -> ProgramOutput {
        self.quorate_with(arguments, &[])
    }

    pub fn quorate_with(&self, arguments: &[&str], environment: &[(&str, &str)]) -> ProgramOutput {
        ProgramOutput::from_command(self.command(arguments).envs(environment.iter().copied()))
    }

    pub fn command(&self, arguments: &[&str]) -> Command {
        self.program_command(quorate_program(), arguments)
    }

    /// Runs a script in the project's folder, with `quorate` on its `PATH`.
    pub fn script_command(&self, script: &Path, arguments: &[&str]) -> Command {
        let mut command = self.program_command(script, arguments);
        let ours = quorate_program().parent().unwrap().to_owned();
        let path = std::env::var_os("PATH").unwrap_or_default();
        let all = [ours].into_iter().chain(std::env::split_paths(&path));
        command.env("PATH", std::env::join_paths(all).unwrap());
        command
    }

    /// Runs lines of the manual, of an example or of a hint. As for their readers, no variable names the policy. The
    /// variables only replace the public Sigstore by the local services.
    pub fn example_command(&self, lines: &str) -> Command {
        let mut command = self.script_command(Path::new("sh"), &["-ec", lines]);
        command.env_remove("QUORATE_POLICY");
        command
    }

    fn program_command(&self, program: &Path, arguments: &[&str]) -> Command {
        let mut command = clean_command(program);
        command
            .args(arguments)
            .current_dir(self.folder.path())
            .env("QUORATE_POLICY", "quorate.toml")
            .env("QUORATE_TRUSTED_ROOT", "root.json")
            .env("QUORATE_REKOR_URL", self.bed.log.url())
            .env("QUORATE_TSA_URL", self.bed.tsa.url())
            .env("DOCKER_CONFIG", self.folder.path())
            .env("HOME", self.folder.path());
        command
    }

    /// Pushes the image of one architecture. `message` is a file in it.
    pub fn push(&self, tag: &str, architecture: &str, message: &str) -> Image {
        let image = build_image(architecture, message);
        image
            .push_with_authorization(
                self.bed.registry.authorization().as_deref(),
                &self.host(),
                "acme/app",
                tag,
            )
            .unwrap();
        image
    }

    /// Pushes images for both architectures, and assembles them under the tag `candidate`.
    pub fn assemble_candidate(&self, candidate: &str, message: &str) -> Release {
        let images = [AMD64, ARM64].map(|(architecture, _)| {
            self.push(&format!("{candidate}-{architecture}"), architecture, message)
        });
        let [amd64, arm64] =
            [AMD64, ARM64].map(|(architecture, _)| self.reference(&format!("{candidate}-{architecture}")));
        let run =
            self.quorate(&["assemble", &self.reference(candidate), &amd64, &arm64, "-o", "json"]).exits(0);
        let digest = run.json()["image"]["digest"].as_str().unwrap().to_owned();
        Release { reference: self.reference(candidate), digest, images }
    }

    /// Pushes images for both architectures, and assembles them without a tag, for policies with rules for
    /// all tags.
    pub fn assemble_untagged(&self, name: &str) -> Release {
        let images = [AMD64, ARM64]
            .map(|(architecture, _)| self.push(&format!("{name}-{architecture}"), architecture, name));
        let [amd64, arm64] =
            [AMD64, ARM64].map(|(architecture, _)| self.reference(&format!("{name}-{architecture}")));
        let run = self.quorate(&["assemble", &self.repository(), &amd64, &arm64, "-o", "json"]).exits(0);
        let digest = run.json()["image"]["digest"].as_str().unwrap().to_owned();
        Release { reference: format!("{}@{digest}", self.repository()), digest, images }
    }

    /// Runs `attest` as one builder for one platform. `more` are additional options.
    pub fn attest(&self, release: &Release, builder: &str, system: &str, more: &[&str]) -> ProgramOutput {
        let image = &release.images[usize::from(system == ARM64.1)];
        self.attest_as(&release.reference, builder, system, &image.config_digest, more)
    }

    pub fn attest_as(
        &self,
        image: &str,
        builder: &str,
        system: &str,
        config: &str,
        more: &[&str],
    ) -> ProgramOutput {
        let mut build = vec!["--system", system, "--config-digest", config];
        if !more.contains(&"--nar-hash") {
            build.extend(["--nar-hash", NAR_HASH]);
        }
        self.run_attest(image, builder, &[&build, more].concat())
    }

    /// Runs `attest` as one builder for both platforms. `more` are additional options.
    pub fn attest_platforms(&self, release: &Release, builder: &str, more: &[&str]) -> ProgramOutput {
        let mut builds = Vec::new();
        for ((_, system), image) in [AMD64, ARM64].into_iter().zip(&release.images) {
            builds.push(format!("--config-digest={system}={}", image.config_digest));
            builds.push(format!("--nar-hash={system}={NAR_HASH}"));
        }
        let builds: Vec<&str> = builds.iter().map(String::as_str).collect();
        self.run_attest(&release.reference, builder, &[&builds, more].concat())
    }

    fn run_attest(&self, image: &str, builder: &str, more: &[&str]) -> ProgramOutput {
        let key = format!("{builder}.key");
        let mut arguments = vec!["attest", image, "--builder", builder, "--key", &key];
        for (name, value) in [("--commit", COMMIT), ("--sequence", "1763700000")] {
            if !more.contains(&name) {
                arguments.extend([name, value]);
            }
        }
        arguments.extend(more);
        self.quorate(&arguments)
    }

    /// Attests both platforms as each of the builders.
    pub fn attest_all(&self, release: &Release, builders: &[&str]) {
        for builder in builders {
            self.attest_platforms(release, builder, &[]).exits(0);
        }
    }

    /// Creates a release with votes of two builders. Releases with the sequence 1 have another commit than
    /// later ones.
    pub fn approved_release(&self, name: &str, sequence: &str) -> Release {
        let release = self.assemble_candidate(name, name);
        let commit = if sequence == "1" { COMMIT } else { OTHER_COMMIT };
        for builder in ["github", "garnix"] {
            self.attest_platforms(&release, builder, &["--sequence", sequence, "--commit", commit]).exits(0);
        }
        release
    }

    /// The digest to which a tag points, read without `quorate`.
    pub fn tag_digest(&self, tag: &str) -> Option<String> {
        let answer = client::get_manifest(&self.host(), "acme/app", tag).unwrap();
        (answer.status == 200).then(|| image::digest(&answer.body))
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }
}

/// An assembled index and its images.
pub struct Release {
    pub reference: String,
    pub digest: String,
    /// The images for amd64 and arm64.
    pub images: [Image; 2],
}

/// Compresses the layer of an image with zstd.
pub fn with_zstd_layer(image: &Image) -> Image {
    let fastest = ruzstd::encoding::CompressionLevel::Fastest;
    image.with_layer(ruzstd::encoding::compress_to_vec(&image.layer[..], fastest), LAYER_ZSTD)
}

pub fn build_image(architecture: &str, message: &str) -> Image {
    // Other architectures get the program for amd64, because no test runs it.
    let program = image::minimal_elf(if architecture == "arm64" { "arm64" } else { "amd64" });
    Image::build(
        "linux",
        architecture,
        None,
        &[("bin/app", &program, 0o755), ("message", message.as_bytes(), 0o644)],
    )
}

/// The status and reason of a builder's cell in the JSON of a verdict.
pub fn describe_cell(document: &Value, platform: &str, builder: &str) -> String {
    let row =
        document["platforms"].as_array().unwrap().iter().find(|row| row["platform"] == platform).unwrap();
    let cell = row["cells"].as_array().unwrap().iter().find(|cell| cell["builder"] == builder).unwrap();
    match cell["reason"].as_str() {
        Some(reason) => format!("{} {reason}", cell["status"].as_str().unwrap()),
        None => cell["status"].as_str().unwrap().to_owned(),
    }
}
