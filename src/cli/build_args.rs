//! The options of `attest` and `predicate` that describe a build.

use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::BoolishValueParser;
use jiff::Timestamp;
use quorate_storage::build_output::BuildOutput;
use quorate_system::ci::origin::GivenBuildOrigin;
use quorate_terminal::Printer;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, NixSystem};
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{BuildPredicate, CommitHash};

use super::option_files::format_path;
use crate::ops::attest::stated_build::{PerSystem, StatedBuild};

/// Reports show this much of a commit.
const SHORT_COMMIT_CHARS: usize = 12;

/// Options that state who has built what.
#[derive(Args, Clone)]
pub(super) struct BuildOriginArgs {
    /// Name of the builder in the policy [default: for a vote, the owner of the key]
    #[arg(long, value_name = "ID", env = "QUORATE_BUILDER")]
    pub(super) builder: Option<String>,
    /// Commit of the build [default: of the CI job and the checkout]
    ///
    /// The default needs a checkout without changes, at the commit of the CI job. The option also overrides the tag of
    /// the candidate, the git tag in `--ref`, and the revision label of the image, if they name another commit or version.
    #[arg(long, value_name = "COMMIT", env = "QUORATE_COMMIT")]
    commit: Option<CommitHash>,
    /// Number that orders the releases [default: the commit time, in seconds since 1970]
    #[arg(long, value_name = "N", allow_negative_numbers = true, env = "QUORATE_SEQUENCE")]
    sequence: Option<u64>,
    /// Source repository, such as `git+https://github.com/acme/app` [default: of the CI job, or the remote `origin`]
    #[arg(long, value_name = "URI", env = "QUORATE_SOURCE_URI")]
    source_uri: Option<String>,
    /// Git ref of the build, such as `refs/tags/v1.4.2` [default: of the CI job or the checkout]
    #[arg(long = "ref", value_name = "REF", env = "QUORATE_REF")]
    git_ref: Option<String>,
    /// Name of the build target, the same on all platforms
    ///
    /// For a flake, write `image`, not `packages.x86_64-linux.image`.
    #[arg(long, value_name = "ATTRIBUTE", env = "QUORATE_TARGET")]
    target: Option<String>,
}

/// Options that describe a build.
#[derive(Args, Clone)]
#[command(next_help_heading = "Build")]
pub(super) struct BuildArgs {
    #[command(flatten)]
    origin: BuildOriginArgs,
    /// Platform of the build, such as `amd64` [default: of the built image]
    ///
    /// For several platforms, put `PLATFORM=` before the values of `--result` and similar options.
    #[arg(long = "platform", value_name = "PLATFORM", value_parser = NixSystem::from_any_name, env = "QUORATE_BUILD_PLATFORM")]
    system: Option<NixSystem>,
    /// narHash of the build result, in any format of Nix
    #[arg(long, value_name = "[PLATFORM=]HASH", env = "QUORATE_NAR_HASH")]
    nar_hash: Vec<PerSystem<NarHash>>,
    /// Result of the build: a store path, a link to it, or an image archive
    #[arg(long, value_name = "[PLATFORM=]PATH", env = "QUORATE_RESULT")]
    result: Vec<PerSystem<BuildOutput>>,
    /// Image of the build, if `--result` is not an image
    ///
    /// For example the output of a `streamLayeredImage` program, or `oci:PATH:NAME` in an OCI layout.
    #[arg(long, value_name = "[PLATFORM=]PATH", env = "QUORATE_BUILT_IMAGE")]
    built_image: Vec<PerSystem<BuildOutput>>,
    /// File with the configuration digest of your build
    ///
    /// The `--metadata-file` of buildx, or the `--iidfile` of buildah, podman and docker. If your tool has pushed the image,
    /// use `attest --digests`.
    #[arg(long, value_name = "[PLATFORM=]FILE", env = "QUORATE_BUILD_METADATA")]
    build_metadata: Vec<PerSystem<PathBuf>>,
    /// Digest of the image configuration, from your own build [default: of the built image]
    #[arg(long, value_name = "[PLATFORM=]DIGEST", env = "QUORATE_CONFIG_DIGEST")]
    config_digest: Vec<PerSystem<Digest>>,
    /// Time of the build (RFC 3339). For information: the verified time of the signature counts
    #[arg(long, value_name = "TIME", env = "QUORATE_BUILT_AT")]
    built_at: Option<Timestamp>,
    /// `flake.lock` of the build. The vote contains its digest
    #[arg(long, value_name = "FILE", env = "QUORATE_FLAKE_LOCK")]
    flake_lock: Option<PathBuf>,
    /// List of the build closure, in any format. The vote contains its digest
    #[arg(long, value_name = "[PLATFORM=]FILE", env = "QUORATE_CLOSURE_MANIFEST")]
    closure_manifest: Vec<PerSystem<PathBuf>>,
    /// Binary caches of the build, as `nix config show substituters` prints them
    ///
    /// `attest` refuses a result that Nix has downloaded, unless this option names its cache or remote builder. The same applies
    /// to inputs that are not from cache.nixos.org. No variable sets this option.
    // An empty variable would state that there were none.
    #[arg(long, value_name = "URLS")]
    substituters: Option<String>,
    /// URI of the build run, such as the URL of the CI job
    #[arg(long, value_name = "URI", env = "QUORATE_INVOCATION")]
    invocation: Option<String>,
    /// Read nothing from the variables of the CI job or from git
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_NO_INFER")]
    no_infer: bool,
}

impl BuildOriginArgs {
    /// A build whose result no option states.
    pub(super) fn to_stated_build(&self) -> StatedBuild {
        let Self { builder, commit, sequence, source_uri, git_ref, target } = self.clone();
        let origin = GivenBuildOrigin { commit, sequence, source_uri, git_ref };
        StatedBuild { builder, origin, target, may_infer: true, ..StatedBuild::default() }
    }
}

impl BuildArgs {
    pub(super) fn to_stated_build(&self) -> StatedBuild {
        let given = self.clone();
        StatedBuild {
            system: given.system,
            nar_hash: given.nar_hash,
            result: given.result,
            built_image: given.built_image,
            build_metadata: given.build_metadata,
            config_digest: given.config_digest,
            built_at: given.built_at,
            flake_lock: given.flake_lock,
            closure_manifest: given.closure_manifest,
            substituters: given.substituters,
            invocation: given.invocation,
            may_infer: !given.no_infer,
            ..given.origin.to_stated_build()
        }
    }
}

/// Prints one line with the values of `builds` that the options do not state. `found_policy` is the policy in the current
/// folder, if that is used.
pub(super) fn print_derived_values(
    stated: &StatedBuild,
    builds: &[BuildPredicate],
    found_policy: Option<&Path>,
    printer: Printer,
) {
    let Some(build) = builds.first() else { return };
    let stated_systems = stated.list_systems();
    let systems = builds.iter().map(|build| build.system).filter(|system| !stated_systems.contains(system));
    let platforms: Vec<String> = systems.map(|system| system.platform().to_string()).collect();
    let commit = build.commit.to_string();

    let values = [
        ("policy", found_policy.map(format_path)),
        ("builder", stated.builder.is_none().then(|| build.builder.clone())),
        ("platform", (!platforms.is_empty()).then(|| platforms.join(" and "))),
        ("commit", stated.origin.commit.is_none().then(|| commit.chars().take(SHORT_COMMIT_CHARS).collect())),
        ("ref", build.git_ref.clone().filter(|_| build.git_ref != stated.origin.git_ref)),
        ("source", build.source_uri.clone().filter(|_| stated.origin.source_uri.is_none())),
        ("sequence", stated.origin.sequence.is_none().then(|| build.sequence.to_string())),
    ];
    let derived: Vec<String> =
        values.into_iter().filter_map(|(name, value)| Some(format!("{name} {}", value?))).collect();
    if !derived.is_empty() {
        printer.print_note(&format!("using {}", to_printable_line(&derived.join(", "))));
    }
}
