//! A temporary folder with keys and a policy, servers on loopback, and the `quorate` program.

mod policy;
mod releases;
mod tags;
mod votes;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_bed::image::{self, Image};
use quorate_bed::{Bed, RegistryOptions};
use serde_json::Value;

pub use self::policy::insert_rules;
pub use self::votes::commit_at;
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
/// The result of a builder that disagrees with [`NAR_HASH`].
pub const OTHER_NAR_HASH: &str = "sha256-aaaattmS9VmO3ZIQUFn66az8GSmB4IvYhTTCFn6SUmo=";
const BOTH_ARCHITECTURES: &[&str] = &[AMD64.0, ARM64.0];

/// A project with servers, builders and a policy. The builders of all projects have the same keys.
///
/// At the start, the policy requires two votes for each of `linux/amd64` and `linux/arm64`. Its builders are `github`,
/// `garnix` and `basement`.
///
/// | step | methods |
/// |---|---|
/// | choose the project | [`Self::start`], then [`Self::with_rules`], [`Self::with_quorum`], [`Self::with_one_platform`] |
/// | edit the policy | [`Self::add_rules`], [`Self::edit_policy`], [`Self::withdraw`] |
/// | make a candidate | [`Self::assemble_candidate`], [`Self::candidate_with_one_vote`], [`Self::approved_version`] |
/// | vote | [`Self::vote`], [`Self::dissent`], or with other options [`Self::attest_platforms`] |
/// | release a version | [`Self::release_version`], or only its last step, [`Self::promote`] |
/// | change the registry without `quorate` | [`Self::move_tag_by_hand`], [`Self::push`] |
/// | run any command | [`Self::quorate`] |
///
/// A step that returns a [`ProgramOutput`] leaves the exit code to the test. All other steps must succeed.
///
/// A `sequence` is the value of `attest --sequence`: a later commit has a higher number.
///
/// # Example
///
/// This test is `tests/it/promotion/example.rs`, and runs with the others.
///
/// ```ignore
#[doc = include_str!("../../it/promotion/example.rs")]
/// ```
pub struct TestEnv {
    pub bed: Bed,
    folder: tempfile::TempDir,
    /// The architectures that the initial policy requires.
    architectures: &'static [&'static str],
    /// The quorum of the initial policy.
    quorum: u32,
    /// The tag rules of the initial policy, as a line.
    tag_rules: &'static str,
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
        let env = Self {
            bed,
            folder: tempfile::tempdir_in(parent).unwrap(),
            architectures: BOTH_ARCHITECTURES,
            quorum: 2,
            tag_rules: "",
        };
        env.write("root.json", env.bed.trusted_root().to_string());
        write_builder_keys(env.folder());
        env.reset_policy();
        env
    }

    pub fn start() -> Self {
        Self::new(RegistryOptions::default())
    }

    /// Creates a project with forward-only tags `f*` and immutable tags `v*`. Of its two releases, the first
    /// is promoted to `f1` and `f2`. `more` are additional options for that promotion.
    pub fn with_forward_tags(more: &[&str]) -> (Self, Release, Release) {
        let rules = "[[image.tag]]\nname = \"f*\"\nrule = \"forward\"\n\n\
                     [[image.tag]]\nname = \"v*\"\nrule = \"immutable\"\n";
        let env = Self::start().with_rules(rules);
        let (first, second) = (env.approved_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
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

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }
}

/// An assembled index and its images.
pub struct Release {
    pub reference: String,
    pub digest: String,
    /// The images for amd64 and, unless the index has only one platform, for arm64.
    pub images: Vec<Image>,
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
