//! `quorate attest`.

mod edited_policy;
mod hints;
mod settings;
mod steps;

use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_clients::sigstore::signer::KeySource;
use quorate_report::attest as report;
use quorate_types::error::Error;
use quorate_types::oci::{Reference, Repository, Slot};

pub(super) use self::settings::AttestSettings;
use super::build_args::BuildArgs;
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::policy_args::PolicyRefArg;
use super::policy_loader::PolicyNeed;
use super::session::CommandSession;
use super::signing::{DEFAULT_PASSPHRASE_VARIABLE, SigningArgs};
use super::trust::TrustArgs;
use super::value_parsers::parse_image_name;
use crate::ops::attest::VoteOptions;
use crate::ops::attest::own_builds::AttestOptions;

/// Vote for an image: sign the result of your own build
///
/// Compares the build with the pushed image, signs a vote, and attaches it to the image. If the build
/// differs, nothing is signed (exit code 1), and the difference is shown. `--record-dissent` signs a dissent, which blocks
/// the release.
///
/// With `--key`, the vote is signed with the builder's key. Without it, the identity of the CI job signs.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate attest ghcr.io/acme/app:git-0123abc --key ../garnix.key \\
      --result ./result
  quorate attest ghcr.io/acme/app:git-0123abc --builder github \\
      --result result-amd64 --result result-arm64
  quorate attest ghcr.io/acme/app:git-0123abc --builder github \\
      --digests /tmp/digests")]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub(super) struct AttestArgs {
    /// Image, by tag or digest: an index, or the image of one platform
    #[arg(value_parser = parse_image_name::<Reference>)]
    image: Reference,
    /// Private key of the builder
    ///
    /// A file, `env:NAME` for an environment variable, or `program:PATH` for a signing program. The key can be encrypted.
    #[arg(long, value_name = "FILE|env:NAME|program:PATH", env = "QUORATE_KEY")]
    key: Option<KeySource>,
    /// Environment variable with the passphrase of an encrypted key
    #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = DEFAULT_PASSPHRASE_VARIABLE)]
    key_passphrase_env: String,
    /// Slot of the builder in the policy, for registries without the referrers API [default: the builder's name]
    #[arg(long, value_name = "SLOT", env = "QUORATE_SLOT")]
    slot: Option<Slot>,
    /// Sign a dissent for each build that differs. This blocks the release
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_RECORD_DISSENT")]
    record_dissent: bool,
    /// Vote again, for a policy that accepts only recent votes
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_AGAIN")]
    again: bool,
    /// Stop if a public log would get the name of a private repository, even if `--transparency` names a log
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_ONLY_PUBLIC_SOURCE")]
    only_public_source: bool,
    /// Download every compressed layer, also if this machine has compressed or checked it before
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_NO_REUSE")]
    no_reuse: bool,
    /// Also write the vote (a Sigstore bundle) to this file
    #[arg(long, value_name = "FILE", env = "QUORATE_VOTE_OUT")]
    vote_out: Option<PathBuf>,
    /// Do not attach the vote; only write it to `--vote-out`
    #[arg(long, value_parser = BoolishValueParser::new(), requires = "vote_out", env = "QUORATE_NO_ATTACH")]
    no_attach: bool,
    /// Store the vote in this repository. `verify` and `promote` then need `--votes-from`
    #[arg(long, value_name = "REPOSITORY", value_parser = parse_image_name::<Repository>, env = "QUORATE_VOTES_TO", conflicts_with = "no_attach")]
    votes_to: Option<Repository>,
    /// Attach votes that were signed before
    ///
    /// The file is an offline bundle, or one vote (a Sigstore bundle), which needs `--public-key` or `--policy`. Each vote is
    /// verified and compared with the image. Options for the build and for signing have no effect.
    #[arg(long, value_name = "FILE", env = "QUORATE_ATTEST_VOTES", conflicts_with_all = ["vote_out", "no_attach", "record_dissent"])]
    votes: Option<PathBuf>,
    /// With `--votes`: public key of the signer
    #[arg(long, value_name = "FILE", env = "QUORATE_PUBLIC_KEY")]
    public_key: Option<PathBuf>,
    /// Policy file
    ///
    /// It is optional. It sets the default of `--transparency`, and `attest` warns if it does not count the vote. With `--votes`, a
    /// builder of the policy must have signed it.
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    policy_ref: PolicyRefArg,
    #[command(flatten)]
    trust: TrustArgs,
    #[command(flatten)]
    signing: SigningArgs,
    #[command(flatten)]
    build: BuildArgs,
    /// File or folder with the digests that your build has pushed
    ///
    /// Your tool's digest file, or the folder of `assemble --digests`. Each platform gets a vote. Never pass the digest of
    /// another builder. The policy needs `agree = "image"`.
    // Not `QUORATE_DIGESTS`: a job may set that for `assemble`, and vote with `--result`.
    #[arg(
        long,
        value_name = "PATH",
        env = "QUORATE_ATTEST_DIGESTS",
        help_heading = "Build",
        conflicts_with_all = ["result", "built_image", "build_metadata", "config_digest", "nar_hash"]
    )]
    digests: Option<PathBuf>,
}

impl CliCommand for AttestArgs {
    const HELP: &[HelpPage] = &[HelpPage::new(
        "attest",
        &["image", "result", "digests", "key", "builder", "target", "transparency"],
    )
    .with_rare_options(&[
        "slot",
        "again",
        "only_public_source",
        "no_reuse",
        "no_attach",
        "public_key",
        "nar_hash",
        "config_digest",
        "built_at",
        "flake_lock",
        "closure_manifest",
        "substituters",
        "invocation",
        "no_infer",
    ])
    .with_policy(PolicyNeed::Vote)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings {
            media_type: report::MEDIA_TYPE,
            repository: Some(self.image.repository.clone()),
            warns_last: true,
            ..defaults
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        self.to_settings().attest(session).await
    }
}

impl AttestArgs {
    fn to_settings(&self) -> AttestSettings<'_> {
        let options = AttestOptions {
            image: self.image.clone(),
            build: self.build.to_stated_build(),
            digest_folder: self.digests.clone(),
            vote_repository: self.votes_to.as_ref().unwrap_or(&self.image.repository).clone(),
            slot: self.slot.clone(),
            vote: VoteOptions {
                record_dissent: self.record_dissent,
                sign_again: self.again,
                attach: !self.no_attach,
                vote_file: self.vote_out.clone(),
                use_layer_cache: !self.no_reuse,
            },
        };
        AttestSettings {
            policy: self.policy_ref.to_request(PolicyNeed::Vote, self.policy.as_deref()),
            options,
            key: self.key.as_ref(),
            passphrase_variable: &self.key_passphrase_env,
            only_public_source: self.only_public_source,
            signed_votes: self.votes.as_deref(),
            public_key: self.public_key.as_deref(),
            trust: &self.trust,
            signing: &self.signing,
        }
    }
}
