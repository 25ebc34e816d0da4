//! `quorate push`.

use std::path::{Path, PathBuf};
use std::str::FromStr as _;

use clap::builder::BoolishValueParser;
use clap::{Args, ValueEnum};
use quorate_clients::registry::Access;
use quorate_report::push::{self as report, PushOutcome, PushReport, PushedImage};
use quorate_report::{describe_unapproved_version_tag, to_pretty_json};
use quorate_storage::build_output::BuildOutput;
use quorate_storage::outgoing_image::PrepareOptions;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{NixSystem, Reference, Repository, Tag, TagOrDigest};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::Policy;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::policy_args::PolicyRefArg;
use super::policy_loader::{LoadedPolicy, PolicyNeed};
use super::session::CommandSession;
use super::timeouts;
use super::value_parsers::{SeparatedList, flatten_lists, normalize_image_name, with_job_ref};
use crate::ops::push::{PlatformTagSuffix, PushRequest, push_image};

/// Push the image of a build, without a daemon
///
/// Layers are always compressed to the same bytes, so every builder gets the same digest. `--dry-run` prints it without a
/// registry. Each layer is compared with the image configuration before it is pushed.
///
/// Only `promote` writes `latest`, or a tag for which the policy has a rule. Without a policy, `push` can create a version
/// tag such as `1.4.2`, and warns that the tag has no quorum. The first line of the output is the image by digest.
#[derive(Args)]
#[command(after_help = "\
SOURCE is one of:
  the image JSON of nix2container
  a docker-archive (dockerTools, `docker save`, crane, kaniko, jib)
  with `--run`, a program that prints a docker-archive (`streamLayeredImage`)
  an OCI layout, as a folder or a tar archive
Archives can be compressed with gzip or zstd. If a source has several images, name one as in skopeo: \
oci:PATH:NAME, oci:PATH@DIGEST, oci-archive:PATH:NAME, docker-archive:PATH:NAME.

Examples:
  quorate push ./result ghcr.io/acme/app:git-0123abc --suffix arch
  quorate push ./result ghcr.io/acme/app --digests-dir /tmp/digests
  quorate push ./result ghcr.io/acme/app quay.io/acme/app \\
      --tag-commit \"$GITHUB_SHA\" --suffix arch --descriptor images/")]
pub(super) struct PushArgs {
    /// Result of the build
    #[arg(value_name = "SOURCE", value_parser = BuildOutput::from_str)]
    source: BuildOutput,
    /// Repositories for the image, with or without a tag
    #[arg(value_name = "TARGET", required = true, value_parser = with_job_ref(parse_push_target))]
    targets: Vec<(Repository, Option<Tag>)>,
    /// Further tag in every repository. May be repeated
    ///
    /// In each tag, `{ref}` stands for the branch or git tag of the CI job.
    #[arg(long = "tag", value_name = "TAG", value_parser = with_job_ref(SeparatedList::<Tag>::from_str), env = "QUORATE_PUSH_TAG")]
    tags: Vec<SeparatedList<Tag>>,
    /// Add the tag `git-<commit>`
    #[arg(long, value_name = "COMMIT", env = "QUORATE_TAG_COMMIT")]
    tag_commit: Option<CommitHash>,
    /// Text before the commit in the tag
    #[arg(long, value_name = "TEXT", default_value = "git-", env = "QUORATE_COMMIT_PREFIX")]
    commit_prefix: String,
    /// Digits of the commit in the tag, at least 7 [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(7..=64), env = "QUORATE_COMMIT_LENGTH")]
    commit_length: Option<u8>,
    /// Add the tag `pr-<n>` for a pull request
    #[arg(long, value_name = "N", env = "QUORATE_TAG_PR")]
    tag_pr: Option<u64>,
    /// Text before the number in the tag
    #[arg(long, value_name = "TEXT", default_value = "pr-", env = "QUORATE_PR_PREFIX")]
    pr_prefix: String,
    /// Add the platform of the image to each tag
    #[arg(long, value_enum, value_name = "FORM", env = "QUORATE_SUFFIX")]
    suffix: Option<TagSuffixArg>,
    /// Platform of the image. Only needed for arm images of nix2container
    #[arg(long = "platform", value_name = "PLATFORM", value_parser = NixSystem::from_any_name, env = "QUORATE_BUILD_PLATFORM")]
    system: Option<NixSystem>,
    /// Compression of layers that the build did not compress
    ///
    /// The default is gzip, unless the registry already has the image in another form.
    #[arg(long, value_enum, value_name = "HOW", env = "QUORATE_COMPRESS")]
    compress: Option<CompressionArg>,
    /// Do not skip layers that this machine has compressed or checked before
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_NO_REUSE")]
    no_reuse: bool,
    /// Run SOURCE, and push the docker-archive that it prints
    ///
    /// The program gets the variables PATH, HOME and TMPDIR, and no others.
    #[arg(long = "run", value_parser = BoolishValueParser::new(), env = "QUORATE_RUN")]
    run: bool,
    /// Folder that contains `/nix/store`
    #[arg(long, value_name = "DIR", default_value = "/", env = "QUORATE_STORE_ROOT")]
    store_root: PathBuf,
    /// Policy file. Its release tags are refused
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    policy_ref: PolicyRefArg,
    /// Print the result, but push nothing and contact no registry
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
    /// Write the digest of the manifest to this file
    #[arg(long, value_name = "FILE", env = "QUORATE_DIGEST_FILE")]
    digest_file: Option<PathBuf>,
    /// Write a file named after the digest to this folder, for `assemble --digests`
    #[arg(long, value_name = "DIR", env = "QUORATE_DIGESTS_DIR")]
    digests_dir: Option<PathBuf>,
    /// Write the descriptor of the image to this folder, for `assemble --descriptor`
    #[arg(long, value_name = "DIR", env = "QUORATE_DESCRIPTOR")]
    descriptor: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum TagSuffixArg {
    /// `-amd64`
    Arch,
    /// `-x86_64-linux`
    System,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum CompressionArg {
    /// The same bytes on every machine with this version of quorate
    Gzip,
    /// Smaller and faster than gzip, but old runtimes cannot read it
    Zstd,
    /// No compression: the same bytes with every version of quorate
    None,
}

fn parse_push_target(text: &str) -> Result<(Repository, Option<Tag>), String> {
    let text = &*normalize_image_name(text);
    match text.parse::<Reference>() {
        Ok(Reference { repository, target: TagOrDigest::Tag(tag) }) => Ok((repository, Some(tag))),
        Ok(Reference { target: TagOrDigest::Digest(_), .. }) => {
            Err("the image determines its digest; use a repository or a tag".to_owned())
        }
        Err(ReferenceError::NoTarget(_)) => text
            .parse()
            .map(|repository| (repository, None))
            .map_err(|error: ReferenceError| error.to_string()),
        Err(error) => Err(error.to_string()),
    }
}

impl CliCommand for PushArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("push", &["source", "targets", "suffix", "tag_commit", "dry_run"])
            .with_rare_options(&[
                "commit_prefix",
                "commit_length",
                "pr_prefix",
                "no_reuse",
                "store_root",
                "descriptor",
            ])
            .with_policy(PolicyNeed::Candidate)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: report::MEDIA_TYPE, ..defaults }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let request = self.policy_ref.to_request(PolicyNeed::Candidate, self.policy.as_deref());
        let (policy, broken_policy) = match request.load_or_read_text(session).await? {
            Ok(loaded) => (loaded.map(|loaded| self.announce_policy(loaded, session)), None),
            Err(broken) => (None, Some(broken)),
        };
        let request = PushRequest {
            source: self.source.clone(),
            targets: self.collect_targets()?,
            suffix: self.suffix.map(|form| match form {
                TagSuffixArg::Arch => PlatformTagSuffix::Architecture,
                TagSuffixArg::System => PlatformTagSuffix::System,
            }),
            system: self.system,
            how: PrepareOptions {
                store_root: self.store_root.clone(),
                gzip: self.compress == Some(CompressionArg::Gzip),
                run: self.run,
                system: self.system,
            },
            zstd: self.compress == Some(CompressionArg::Zstd),
            reuse: !self.no_reuse,
            usual: self.compress.is_none(),
            policy,
            broken_policy,
            dry_run: self.dry_run,
        };

        let registry = session.patient_registry_client(timeouts::TRANSFER_SECONDS)?;
        if !self.dry_run {
            for (repository, _) in &request.targets {
                registry.announce_access(repository, Access::Push)?;
            }
        }

        let result = push_image(&registry, &request).await?;
        if let Some(broken) = &request.broken_policy {
            session.warn(&broken.to_warning());
        }
        if let PushOutcome::Pushed(pushed) = &result
            && self.compress == Some(CompressionArg::None)
            && pushed
                .manifest
                .layers
                .iter()
                .any(|layer| ["gzip", "zstd"].iter().any(|end| layer.media_type.ends_with(end)))
        {
            session.warn(
                "`--compress none` keeps the layers that the build has compressed. To see the files in which two such images \
                 differ, use `quorate compare`",
            );
        }

        let error = match &result {
            PushOutcome::Refused(refusal) => Some(
                Error::refusal(format!("the image is not pushed ({})", refusal.fault.code()))
                    .caused_by(refusal.detail.clone())
                    .hint(refusal.fault.hint()),
            ),
            PushOutcome::Pushed(pushed) if self.dry_run => to_push_error(pushed),
            PushOutcome::Pushed(pushed) => {
                for version in pushed.list_new_versions() {
                    session.warn(&describe_unapproved_version_tag(version));
                }
                to_push_error(pushed).or_else(|| self.write_output_files(pushed).err())
            }
        };

        let report = PushReport { result, is_written: error.is_none() && !self.dry_run };
        Ok(CommandOutput::new(report, error))
    }
}

impl PushArgs {
    /// A policy without a rule for the targets has no effect, so it gets no note.
    fn announce_policy(&self, loaded: LoadedPolicy, session: &CommandSession) -> Policy {
        if self.targets.iter().any(|(repository, _)| loaded.policy().find_image_rule(repository).is_some()) {
            loaded.note_default_file(session);
        }
        loaded.files.policy
    }

    /// Each repository once, with its tags.
    fn collect_targets(&self) -> Result<Vec<(Repository, Vec<Tag>)>, Error> {
        let mut common_tags = flatten_lists(&self.tags);
        if let Some(commit) = &self.tag_commit {
            let digits = commit.to_string();
            let digits = self.commit_length.and_then(|length| digits.get(..length.into())).unwrap_or(&digits);
            common_tags.push(parse_prefixed_tag(&self.commit_prefix, digits)?);
        }
        if let Some(number) = self.tag_pr {
            common_tags.push(parse_prefixed_tag(&self.pr_prefix, &number.to_string())?);
        }

        let mut targets: Vec<(Repository, Vec<Tag>)> = Vec::new();
        for (repository, own_tag) in &self.targets {
            let position = targets.iter().position(|(known, _)| known == repository).unwrap_or_else(|| {
                targets.push((repository.clone(), Vec::new()));
                targets.len() - 1
            });
            if let Some((_, tags)) = targets.get_mut(position) {
                for tag in own_tag.iter().chain(&common_tags) {
                    if !tags.contains(tag) {
                        tags.push(tag.clone());
                    }
                }
            }
        }

        Ok(targets)
    }

    /// Writes the files of the options, after the image.
    fn write_output_files(&self, pushed: &PushedImage) -> Result<(), Error> {
        let write = |path: &Path, bytes: &[u8]| {
            path.parent()
                .map_or(Ok(()), std::fs::create_dir_all)
                .and_then(|()| files::write_file(path, bytes))
                .map_err(|error| {
                    Error::undecided(format!(
                        "{} is pushed, but `{}` cannot be written",
                        pushed.digest_reference(),
                        path.display()
                    ))
                    .caused_by(error)
                })
        };

        let digest = pushed.manifest.digest();
        if let Some(path) = &self.digest_file {
            write(path, digest.to_string().as_bytes())?;
        }
        if let Some(folder) = &self.digests_dir {
            write(&folder.join(digest.to_hex()), b"")?;
        }
        if let Some(folder) = &self.descriptor {
            let descriptor = to_pretty_json(&report::render_descriptor_json(pushed));
            let suffix =
                pushed.system.map_or_else(|| digest.to_hex(), |system| system.tag_suffix().to_owned());
            for target in &pushed.targets {
                let name = target.repository.path().rsplit('/').next().unwrap_or_default();
                write(&folder.join(format!("{name}-{suffix}.json")), descriptor.as_bytes())?;
            }
        }

        Ok(())
    }
}

fn parse_prefixed_tag(prefix: &str, rest: &str) -> Result<Tag, Error> {
    format!("{prefix}{rest}").parse().map_err(|error: ReferenceError| {
        Error::invalid_request(format!("`{prefix}{rest}` is not a valid tag")).caused_by(error)
    })
}

/// The error, if a repository does not have the image.
fn to_push_error(pushed: &PushedImage) -> Option<Error> {
    let failed: Vec<&Error> = pushed.targets.iter().filter_map(|target| target.sent.as_ref().err()).collect();
    let first = *failed.first()?;

    let message =
        format!("the image could not be pushed to {} of {} repositories", failed.len(), pushed.targets.len());
    let error = Error::new(first.kind(), message);
    let causes = first.to_string_with_causes();
    Some(
        error
            .caused_by(causes)
            .add_hints_of(first)
            .or_hint("run the same command again: it continues with the missing parts"),
    )
}
