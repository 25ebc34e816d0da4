//! Running the `quorate` binary as a project would, with its keys, its policy and its builds.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use quorate_bed::image::{self, Image};
use quorate_bed::{RekorV2, Tsa, trusted_root};
use serde_json::Value;
use tempfile::TempDir;

use crate::keys::write_builder_keys;
use crate::peers::registries::RealRegistry;

/// The commit that is released.
pub const COMMIT: &str = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";
/// The committer time of that commit.
pub const SEQUENCE: &str = "1763700000";
/// The namespace of the images in the registry.
pub const OWNER: &str = "acme";
/// The repository within the registry.
pub const REPOSITORY: &str = "acme/app";
/// The architectures of the release and the Nix systems they are built on.
pub const ARCHITECTURES: [(&str, &str); 2] = [("amd64", "x86_64-linux"), ("arm64", "aarch64-linux")];
/// The builders of the policy and their operators.
pub const BUILDERS: [(&str, &str); 3] = [("github", "GitHub"), ("garnix", "Garnix"), ("basement", "Acme")];

/// A project in a temporary folder, with its own transparency log and timestamp authority.
pub struct PeerProject {
    folder: TempDir,
    registry: String,
    /// Additional environment variables for `quorate`.
    pub environment: Vec<(&'static str, OsString)>,
    /// The transparency log for the votes.
    pub log: RekorV2,
    /// The timestamp authority for the votes.
    pub tsa: Tsa,
}

impl PeerProject {
    /// A project for the registry at `host`, with keys for all builders, and a policy with a quorum of two.
    pub fn new(host: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let project = Self {
            folder,
            registry: host.to_owned(),
            environment: Vec::new(),
            log: RekorV2::start(),
            tsa: Tsa::start(),
        };
        let root = trusted_root(&[&project.log], &[&project.tsa]);
        fs::write(project.path("trusted_root.json"), root.to_string()).unwrap();
        let mut policy = format!(
            "version = 1\n\n[[image]]\nrepository = \"{}\"\n\
             platforms = [\"linux/amd64\", \"linux/arm64\"]\nquorum = 2\n",
            project.repository()
        );
        write_builder_keys(project.folder.path());
        for (name, operator) in BUILDERS {
            let _ = write!(
                policy,
                "\n[[builder]]\nname = \"{name}\"\noperator = \"{operator}\"\nkey = \"{name}.key.pub\"\n"
            );
        }
        fs::write(project.path("quorate.toml"), policy).unwrap();
        project
    }

    /// Like [`Self::new`], with the login, the certificate authority and the proxy of the registry.
    pub fn logged_in_to(registry: &RealRegistry) -> Self {
        let mut project = Self::new(registry.host());
        fs::write(project.auth_file(), registry.auth_json()).unwrap();
        let ca_file = registry.ca_folder().map(|folder| ("QUORATE_CA_FILE", folder.join("ca.crt").into()));
        let proxy = registry.proxy.as_ref().map(|proxy| ("HTTPS_PROXY", proxy.into()));
        project.environment = ca_file.into_iter().chain(proxy).collect();
        project
    }

    /// Lets a promotion choose the version tag, because the votes of [`Self::attest`] state no git tag.
    pub fn allow_any_version(&self) {
        let rules = "tag = [{ name = '*.*', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]";
        let policy = fs::read_to_string(self.path("quorate.toml")).unwrap();
        assert!(policy.contains("\nquorum = "), "{policy}");
        fs::write(
            self.path("quorate.toml"),
            policy.replacen("\nquorum = ", &format!("\n{rules}\nquorum = "), 1),
        )
        .unwrap();
    }

    /// The file of `docker login`.
    pub fn auth_file(&self) -> PathBuf {
        self.path("config.json")
    }

    /// `HOST/acme/app`.
    pub fn repository(&self) -> String {
        format!("{}/{REPOSITORY}", self.registry)
    }

    /// `HOST/acme/app:git-COMMIT`, the candidate of the release.
    pub fn candidate(&self) -> String {
        format!("{}:{}", self.repository(), candidate_tag())
    }

    /// Pushes an image of one architecture, and assembles its index under the tag `name`. Returns the build, and the
    /// reference of the index.
    pub fn push_and_assemble(&self, name: &str) -> (BuiltImage, String) {
        let (architecture, _) = ARCHITECTURES[0];
        let build = BuiltImage::new(&self.path(""), architecture, name);
        let image = format!("{}:{name}", self.repository());
        build.image.push(&self.registry, REPOSITORY, &format!("{name}-{architecture}")).unwrap();
        self.run_json(0, &["assemble", &image, &format!("{image}-{architecture}")]);
        (build, image)
    }

    /// A file of the project.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs `quorate -o json`, checks the exit code, and returns the document.
    pub fn run_json(&self, code: i32, arguments: &[&str]) -> Value {
        parse_json(&run_expecting_code(code, self.command(arguments).args(["-o", "json"])))
    }

    /// Runs `quorate attest` for one builder and system, checks the exit code, and returns the JSON document.
    pub fn attest(
        &self,
        code: i32,
        image: &str,
        builder: &str,
        system: &str,
        built: &BuiltImage,
        more: &[&str],
    ) -> Value {
        let mut command = self.attest_command(image, builder, system, built);
        parse_json(&run_expecting_code(code, command.args(more).args(["-o", "json"])))
    }

    /// The command that [`Self::attest`] runs.
    pub fn attest_command(&self, image: &str, builder: &str, system: &str, built: &BuiltImage) -> Command {
        let mut command = self.command(&["attest", image, "--builder", builder]);
        command
            .args(["--key", &format!("{builder}.key"), "--config-digest", &built.image.config_digest])
            .args(["--platform", system, "--commit", COMMIT, "--sequence", SEQUENCE, "--result"])
            .arg(&built.result);
        command
    }

    /// Runs `quorate`, checks the exit code, and returns what it printed.
    pub fn run(&self, code: i32, arguments: &[&str]) -> Vec<u8> {
        run_expecting_code(code, &mut self.command(arguments))
    }

    /// `quorate` with the settings of this project.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = quorate_command();
        command
            .args(arguments)
            .current_dir(self.folder.path())
            .env("DOCKER_CONFIG", self.folder.path())
            .env("HOME", self.folder.path())
            .env("QUORATE_POLICY", self.path("quorate.toml"))
            .env("QUORATE_TRUSTED_ROOT", self.path("trusted_root.json"))
            .env("QUORATE_REKOR_URL", self.log.url())
            .env("QUORATE_TSA_URL", self.tsa.url())
            .envs(self.environment.iter().map(|(name, value)| (name, value)));
        command
    }
}

/// Runs a command, checks the exit code, and returns what it printed.
fn run_expecting_code(code: i32, command: &mut Command) -> Vec<u8> {
    let output = command.output().unwrap();
    assert_eq!(
        output.status.code(),
        Some(code),
        "the exit code of {command:?}\n{}",
        combined_output(&output)
    );
    output.stdout
}

fn parse_json(stdout: &[u8]) -> Value {
    serde_json::from_slice(stdout).unwrap_or_else(|error| panic!("no JSON: {error}\n{}", to_text(stdout)))
}

/// The tag of the candidate.
pub fn candidate_tag() -> String {
    format!("git-{}", &COMMIT[..12])
}

/// `quorate`, without the environment variables of this process.
pub fn quorate_command() -> Command {
    let mut command = crate::clean_command(crate::quorate_program());
    command.stdin(Stdio::null());
    command
}

/// Runs a peer that must succeed, and returns what it printed.
pub fn run_successfully(command: &mut Command) -> Vec<u8> {
    let output = command.stdin(Stdio::null()).output().unwrap();
    assert!(output.status.success(), "{command:?}\n{}", combined_output(&output));
    output.stdout
}

/// The whole output of a program.
pub fn combined_output(output: &Output) -> String {
    format!("{}{}", to_text(&output.stdout), to_text(&output.stderr))
}

fn to_text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The result of a build: the image, and the store path that it was made from.
pub struct BuiltImage {
    /// The image.
    pub image: Image,
    /// The path whose narHash is attested.
    pub result: PathBuf,
}

impl BuiltImage {
    /// Builds the program for one architecture, with a message in it, below `folder`.
    pub fn new(folder: &Path, architecture: &str, message: &str) -> Self {
        let program = image::minimal_elf(architecture);
        let result = folder.join(format!("result-{message}-{architecture}"));
        fs::create_dir_all(result.join("bin")).unwrap();
        fs::write(result.join("bin/app"), &program).unwrap();
        fs::write(result.join("message"), message).unwrap();
        let files: [(&str, &[u8], u32); 2] =
            [("bin/app", &program, 0o755), ("message", message.as_bytes(), 0o644)];
        Self { image: Image::build("linux", architecture, None, &files), result }
    }

    /// Writes the image as an OCI image layout, under the name `app`.
    pub fn write_layout(&self, folder: &Path) {
        let Image { layer, config, manifest, .. } = &self.image;
        write_oci_layout(folder, &[layer, config, manifest], image::MANIFEST, manifest);
    }
}

/// Writes an OCI image layout with these blobs. The manifest `named` gets the name `app`.
pub fn write_oci_layout(folder: &Path, blobs: &[&[u8]], media_type: &str, named: &[u8]) {
    let blobs_folder = folder.join("blobs/sha256");
    fs::create_dir_all(&blobs_folder).unwrap();
    for bytes in blobs {
        fs::write(blobs_folder.join(image::digest(bytes).trim_start_matches("sha256:")), bytes).unwrap();
    }
    fs::write(folder.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#).unwrap();
    let index = serde_json::json!({
        "schemaVersion": 2,
        "manifests": [{
            "mediaType": media_type,
            "digest": image::digest(named),
            "size": named.len(),
            "annotations": {"org.opencontainers.image.ref.name": "app"},
        }],
    });
    fs::write(folder.join("index.json"), index.to_string()).unwrap();
}
