//! `quorate assemble`.

mod hints;
mod order;
mod settings;
mod steps;

use std::path::PathBuf;
use std::str::FromStr;

use clap::builder::BoolishValueParser;
use clap::{Args, ValueEnum};
use jiff::Timestamp;
use quorate_image::place::{ImageSelector, LAYOUT_SCHEME, LayoutReference};
use quorate_image::{ImageLocation, ImageStore};
use quorate_report::assemble as report;
use quorate_types::error::Error;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{NixSystem, Platform, Reference, TagOrDigest};
use quorate_verify::attestation::CommitHash;

use self::settings::TagArg;
pub(super) use self::settings::{AssembleSettings, DIGEST_NOT_ALLOWED, IndexDestination};
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::policy_args::PolicyRefArg;
use super::policy_loader::PolicyNeed;
use super::session::{CommandSession, OutputFormat};
use super::value_parsers::{
    PlatformArg, SeparatedList, flatten_lists, normalize_image_name, parse_image_name, with_job_ref,
};
use crate::ops::assemble::IndexType;
use crate::ops::assemble::options::AssembleOptions;
use crate::ops::assemble::source_options::{BaseTag, SourceOptions};

/// Combine the images of all platforms into one image index
///
/// The configuration of each image determines its platform. The same images always give the same index. If a source is
/// an index, its images are used. Their provenance and SBOMs become referrers of the images.
///
/// Only `promote` writes `latest`, or a tag for which the policy has a rule. Without a policy, `assemble` can create a version
/// tag such as `1.4.2`, and warns that the tag has no quorum. The first line of the output is the index by digest.
#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "each is an option of its own")]
#[command(after_help = "\
Files:
  --digests DIR
      an empty file for each image, named after the 64 hex digits of its digest,
      or a file with the digest, as `push --digest-file` writes it
  --descriptor PATH
      *.json: an OCI descriptor, or a metadata file of buildx or bake
      *.env: lines IMAGE_NAME=app, IMAGE_DIGEST=sha256:…, RUN_ATTR=#app.copyTo
      or a folder of such files
  --plan FILE
      {\"version\": 1, \"repository\": \"ghcr.io/acme/app\", \"images\": [
        {\"system\": \"x86_64-linux\", \"suffix\": \"amd64\"},
        {\"system\": \"aarch64-linux\", \"digest\": \"sha256:…\"}],
       \"annotations\": {\"org.opencontainers.image.title\": \"app\"}}
      An image has a suffix for the tag of TARGET, a tag, or a digest.

Examples:
  quorate assemble ghcr.io/acme/app:git-0123abc
  quorate assemble ghcr.io/acme/app:git-0123abc \\
      ghcr.io/acme/app:git-0123abc-amd64 ghcr.io/acme/app:git-0123abc-arm64
  quorate assemble ghcr.io/acme/app:git-v1.4.2 --from-tags 1.4.2 \\
      --platform amd64,arm64
  quorate assemble ghcr.io/acme/app --digests /tmp/digests --docker-metadata \\
      --platform linux/amd64,linux/arm64")]
pub(super) struct AssembleArgs {
    /// Repository for the index, with or without a tag, or an OCI layout (`oci:PATH:tag`)
    #[arg(value_name = "TARGET", value_parser = with_job_ref(parse_index_destination))]
    target: IndexDestination,
    /// Images of single platforms [default: TARGET-amd64 and so on, for the platforms of the policy]
    ///
    /// An image in a registry, or `oci:PATH`, `oci:PATH:name` or `oci:PATH@digest` in a layout. Images in other repositories
    /// are copied.
    #[arg(value_name = "SOURCE", value_parser = parse_image_name::<ImageLocation>)]
    sources: Vec<ImageLocation>,
    /// Use the images `TAG-amd64` and so on [default: tag of TARGET]
    #[arg(long, value_name = "TAG", value_parser = with_job_ref(parse_base_tag), env = "QUORATE_FROM_TAGS")]
    from_tags: Option<BaseTag>,
    /// Use the images whose tags have these endings, such as `x86_64-linux` [default: `amd64` and so on, for each platform]
    #[arg(long = "suffix", visible_alias = "arch", value_name = "SUFFIX", env = "QUORATE_ASSEMBLE_SUFFIX")]
    suffixes: Vec<SeparatedList<TagSuffix>>,
    /// Folder of files named after the digests of the images
    #[arg(long, value_name = "DIR", env = "QUORATE_DIGESTS")]
    digests: Option<PathBuf>,
    /// File that describes an image in the repository of TARGET, or a folder of such files. May be repeated
    #[arg(long = "descriptor", value_name = "PATH", value_delimiter = '\n', env = "QUORATE_DESCRIPTOR")]
    descriptors: Vec<PathBuf>,
    /// Plan: the images of the index with their platforms
    #[arg(long, value_name = "FILE", env = "QUORATE_PLAN")]
    plan: Option<PathBuf>,
    /// Further tag. May be repeated
    ///
    /// In each tag, `{ref}` stands for the branch or git tag of the CI job.
    #[arg(long = "tag", value_name = "TAG", value_parser = with_job_ref(SeparatedList::<TagArg>::from_str), env = "QUORATE_ASSEMBLE_TAG")]
    tags: Vec<SeparatedList<TagArg>>,
    /// Use the tags and annotations of docker/metadata-action
    ///
    /// They are in the variable `DOCKER_METADATA_OUTPUT_JSON`. Set `flavor: latest=false` in the action, because only
    /// `promote` moves `latest`. `--annotation` overrides these annotations.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DOCKER_METADATA")]
    docker_metadata: bool,
    /// Platforms of the index [default: of the policy]
    #[arg(long = "platform", value_name = "PLATFORM", env = "QUORATE_ASSEMBLE_PLATFORM")]
    platforms: Vec<SeparatedList<PlatformArg>>,
    /// Accept only images of this commit (label or annotation `org.opencontainers.image.revision`)
    #[arg(long, value_name = "COMMIT", env = "QUORATE_ASSEMBLE_COMMIT")]
    commit: Option<CommitHash>,
    /// Policy file. Its platforms are required, and its release tags are refused
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    policy_ref: PolicyRefArg,
    /// Annotation of the index. May be repeated
    ///
    /// `manifest-descriptor:KEY=VALUE` annotates each entry, `manifest-descriptor[linux/amd64]:KEY=VALUE` one entry. The
    /// variable has one annotation on each line.
    #[arg(long = "annotation", value_name = "KEY=VALUE", value_delimiter = '\n', env = "QUORATE_ANNOTATION")]
    annotations: Vec<String>,
    /// Commit time in seconds since 1970, such as `$SOURCE_DATE_EPOCH`. It becomes the creation time of the index
    #[arg(long, value_name = "SECONDS", value_parser = parse_unix_time, env = "QUORATE_COMMIT_TIME")]
    commit_time: Option<Timestamp>,
    /// Format of the index: `docker` writes a manifest list without annotations
    ///
    /// The default is `oci`, or `docker` if the registry refuses an OCI index for Docker images.
    #[arg(long, value_enum, value_name = "FORMAT", env = "QUORATE_INDEX_TYPE")]
    index_type: Option<IndexTypeArg>,
    /// Read every layer, and compare it with the configuration and the platform
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_CHECK_CONTENT")]
    check_content: bool,
    /// Print the result, but write nothing
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
    /// Print the index itself
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_RAW")]
    raw: bool,
    /// Write the digest of the index to this file
    #[arg(long, value_name = "FILE", env = "QUORATE_DIGEST_FILE")]
    digest_file: Option<PathBuf>,
    /// Write the descriptor and tags of the index to this file, in the format of buildx
    #[arg(long, value_name = "FILE", env = "QUORATE_METADATA_FILE")]
    metadata_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum IndexTypeArg {
    /// `application/vnd.oci.image.index.v1+json`
    Oci,
    /// `application/vnd.docker.distribution.manifest.list.v2+json`
    Docker,
}

fn parse_index_destination(typed: &str) -> Result<IndexDestination, String> {
    let destination =
        |store, tag| IndexDestination { store, tag, has_digest: false, typed: typed.to_owned() };

    let text = &*normalize_image_name(typed);
    if text.starts_with(LAYOUT_SCHEME) {
        let LayoutReference { path, entry } = text.parse()?;
        let tag = match entry {
            ImageSelector::Only => None,
            ImageSelector::Named(tag) => Some(tag),
            ImageSelector::Digest(_) => return Err(DIGEST_NOT_ALLOWED.to_owned()),
            ImageSelector::Called(name) => {
                return Err(format!("`{name}` is not a valid tag"));
            }
        };
        return Ok(destination(ImageStore::Layout(path), tag));
    }

    match text.parse::<Reference>() {
        Ok(Reference { repository, target: TagOrDigest::Tag(tag) }) => {
            Ok(destination(ImageStore::Repository(repository), Some(tag)))
        }
        Ok(Reference { repository, target: TagOrDigest::Digest(_) }) => {
            Ok(IndexDestination { has_digest: true, ..destination(ImageStore::Repository(repository), None) })
        }
        Err(ReferenceError::NoTarget(_)) => {
            let repository = text.parse().map_err(|error: ReferenceError| error.to_string())?;
            Ok(destination(ImageStore::Repository(repository), None))
        }
        Err(error) => Err(error.to_string()),
    }
}

/// The end of a tag: an architecture or a Nix system.
#[derive(Debug, Clone)]
struct TagSuffix(String);

impl FromStr for TagSuffix {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.contains('/') {
            let platform = Platform::from_any_name(text).map_err(|error| error.to_string())?;
            let system = NixSystem::for_platform(&platform);
            return system.map(|system| Self(system.tag_suffix().to_owned())).ok_or_else(|| {
                format!("no tag suffix is known for `{platform}`: write how the tag ends, without a slash")
            });
        }

        let is_plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
        if text.is_empty() || !text.bytes().all(is_plain) {
            return Err("write how the tags end, such as `amd64,arm64`".to_owned());
        }
        Ok(Self(text.to_owned()))
    }
}

fn parse_unix_time(text: &str) -> Result<Timestamp, String> {
    text.parse()
        .ok()
        .filter(|seconds| *seconds >= 0)
        .and_then(|seconds| Timestamp::from_second(seconds).ok())
        .ok_or_else(|| "use seconds since 1970, as `git show -s --format=%ct` prints them".to_owned())
}

fn parse_base_tag(text: &str) -> Result<BaseTag, ReferenceError> {
    text.parse().map(BaseTag::InTarget).or_else(|_| parse_image_name(text).map(BaseTag::Full))
}

impl CliCommand for AssembleArgs {
    const HELP: &[HelpPage] = &[HelpPage::new(
        "assemble",
        &["target", "sources", "from_tags", "digests", "platforms", "policy", "fetch_policy", "dry_run"],
    )
    .with_rare_options(&["descriptors", "plan", "index_type", "check_content", "raw", "metadata_file"])
    .with_policy(PolicyNeed::Candidate)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings {
            media_type: report::MEDIA_TYPE,
            repository: self.to_source_options().target_repository().ok().cloned(),
            ..defaults
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        if self.raw && session.options.output == OutputFormat::Json {
            return Err(Error::invalid_request("`--raw` and `--output json` cannot be combined")
                .hint("leave one option out; `-o json` lists every image of the index"));
        }

        self.to_settings().assemble(session).await
    }
}

impl AssembleArgs {
    fn to_source_options(&self) -> SourceOptions<'_> {
        SourceOptions {
            target_store: &self.target.store,
            target_tag: self.target.tag.as_ref(),
            images: &self.sources,
            from_tags: self.from_tags.as_ref(),
            suffixes: flatten_lists(&self.suffixes).into_iter().map(|suffix| suffix.0).collect(),
            digest_folder: self.digests.as_deref(),
            descriptor_paths: &self.descriptors,
            plan_file: self.plan.as_deref(),
            platforms: flatten_lists(&self.platforms).into_iter().map(|platform| platform.0).collect(),
        }
    }

    fn to_settings(&self) -> AssembleSettings<'_> {
        let policy = self.policy_ref.to_request(PolicyNeed::Candidate, self.policy.as_deref());
        let options = AssembleOptions {
            sources: self.to_source_options(),
            further_tags: flatten_lists(&self.tags).into_iter().map(|named| named.tag).collect(),
            use_docker_metadata: self.docker_metadata,
            is_policy_named: policy.is_named(),
            commit: self.commit.as_ref(),
            commit_time: self.commit_time,
            annotations: &self.annotations,
            index_type: self.index_type.map(|index_type| match index_type {
                IndexTypeArg::Oci => IndexType::Oci,
                IndexTypeArg::Docker => IndexType::Docker,
            }),
            check_content: self.check_content,
            dry_run: self.dry_run,
        };
        AssembleSettings {
            policy,
            options,
            target: &self.target,
            typed_tags: flatten_lists(&self.tags),
            prints_raw_index: self.raw,
            digest_file: self.digest_file.as_deref(),
            metadata_file: self.metadata_file.as_deref(),
        }
    }
}
