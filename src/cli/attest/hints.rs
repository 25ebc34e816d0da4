//! The command that works, if a request to vote lacks options, names no candidate, or has a build that differs.

use std::collections::BTreeSet;

use quorate_clients::sigstore::signer::KeySource;
use quorate_report::attest::BuildMismatch;
use quorate_report::printed_command::PrintedCommand;
use quorate_report::split::name_result_file;
use quorate_storage::pushed_config::PUSHED_BUILD_ADVICE;
use quorate_system::{ci, clock};
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{NixSystem, Reference, TagOrDigest};
use quorate_types::reason::{BuildMismatchCode, Reason};
use quorate_verify::attestation::AcceptedSigner;
use quorate_verify::policy::{Builder, Policy, TransparencyLevel};

use super::settings::AttestSettings;
use crate::cli::new_policy_hint::find_key_file;
use crate::cli::option_files::format_path;
use crate::cli::pushed_tags::MissingIndex;
use crate::cli::session::CommandSession;
use crate::cli::typed_command::append_command;
use crate::ops::attest::DissentMistake;
use crate::ops::sign::SigningMethod;

/// The builder of a project without a policy. The hint for a first policy has this name too.
const FIRST_BUILDER: &str = "ci";
/// The results for the platforms that `policy new` has by default.
const FIRST_RESULTS: [&str; 2] = ["result-amd64", "result-arm64"];

impl AttestSettings<'_> {
    pub(super) async fn add_working_command(
        &self,
        error: Error,
        policy: Option<&Policy>,
        session: &CommandSession,
    ) -> Error {
        if error.is_not_found() {
            let for_candidate =
                |candidate: &Reference| session.typed.with_image(&self.options.image, candidate, &[]);
            let missing = MissingIndex { image: &self.options.image, policy, for_candidate: &for_candidate };
            return missing.advise_on_missing_tag(error, session).await;
        }

        if let Some(mistake) = error.find_cause::<DissentMistake>() {
            let hint = self.advise_on_dissent(mistake, session);
            return error.hint(hint);
        }

        // The options of a job are in its file, and its key must not be guessed.
        let is_job = ci::is_ci_job() || self.signing.identity_token.is_some();
        if error.kind() != ErrorKind::Request || is_job {
            return error;
        }
        let Some(commands) = self.format_complete_commands(policy, session) else { return error };
        if self.has_unusable_key(policy).await {
            return error;
        }

        error.add_hint(format!("with the missing options, and your own file names:\n{commands}"))
    }

    /// Whether `--key` cannot sign, or belongs to no builder. A command with this key would fail again.
    async fn has_unusable_key(&self, policy: Option<&Policy>) -> bool {
        let loaded = self.signing.load_key(self.key, "QUORATE_KEY", self.passphrase_variable).await;
        let Ok(method) = loaded else { return true };

        let key = method.as_ref().and_then(SigningMethod::public_key);
        let is_unlisted =
            policy.zip(key).is_some_and(|(policy, key)| policy.find_builder(&key.clone().into()).is_none());
        is_unlisted && self.options.build.builder.is_none()
    }

    /// The refusal of builds that differ. `None` if there are none.
    pub(super) fn refuse_mismatches(&self, mismatches: &[&BuildMismatch]) -> Option<Error> {
        // A fault of the pushed image has another remedy than a dissent, so it comes first.
        let is_other_result = |reason: &str| reason == BuildMismatchCode::ConfigDiffers.code();
        let main = mismatches.iter().min_by_key(|mismatch| is_other_result(mismatch.reason))?;

        let problem = if main.is_unusable_image() {
            "the pushed image cannot be checked"
        } else if main.reason == BuildMismatchCode::Equivocation.code() {
            "the build differs from an earlier vote of this builder"
        } else if main.reason == BuildMismatchCode::NarHashDiffers.code() {
            "the build differs from the vote of another builder"
        } else {
            "the build differs from the pushed image"
        };
        let platforms: Vec<String> = mismatches.iter().map(|one| one.system.platform().to_string()).collect();
        let error = Error::refusal(format!("{problem} ({}) on {}", main.reason, platforms.join(", ")));

        if let Some(voted) = &main.other_commit {
            return Some(error.hint(format!(
                "`{}` is the image of another commit. Name the candidate of the commit that you have built, or check out \
                 {voted} and build it",
                self.options.image
            )));
        }

        if [BuildMismatchCode::Equivocation, BuildMismatchCode::NarHashDiffers]
            .map(BuildMismatchCode::code)
            .contains(&main.reason)
        {
            return Some(error.hint_policy_change(main.hint));
        }

        let can_dissent = is_other_result(main.reason) && self.signed_votes.is_none();
        let has_only_image_id = main.built_image.is_none() && !self.options.build.build_metadata.is_empty();
        if can_dissent && has_only_image_id {
            return Some(error.hint(format!(
                "an image ID also differs if it is of an index or another platform, or if the push has converted the image. So \
                 {PUSHED_BUILD_ADVICE}.\nOtherwise, {}",
                main.hint
            )));
        }

        // No command follows: the usual cause is a wrong build, and a pasted dissent would block a good release.
        Some(error.hint(main.hint))
    }

    /// How to sign a dissent that blocks the release.
    fn advise_on_dissent(&self, mistake: &DissentMistake, session: &CommandSession) -> String {
        let typed = &session.typed;
        match mistake {
            DissentMistake::Rejected(Reason::TargetNotAllowed, _) | DissentMistake::OtherTarget { .. } => {
                let unset =
                    if std::env::var_os("QUORATE_TARGET").is_some() { "env -u QUORATE_TARGET " } else { "" };
                let command =
                    typed.with_replaced_option("--target", None).map(|command| format!("{unset}{command}"));
                append_command(
                    "if you built this image, leave out `--target`: the dissent then counts for every target",
                    command,
                )
            }
            DissentMistake::OtherSequence { voted, .. } => append_command(
                &format!("use `--sequence {voted}`, as the other builders did"),
                typed.with_replaced_option("--sequence", Some(&voted.to_string())),
            ),
            DissentMistake::OtherCommit { voted, by_digest, .. } => append_command(
                &format!(
                    "check out {voted}, build it, and attest that build. If the image is also meant to be \
                     the build of your commit, whose votes are still missing, name it by its digest"
                ),
                typed.with_image(&self.options.image, by_digest, &[]),
            ),
            DissentMistake::Rejected(Reason::SignerUnknown, _) => {
                "sign as a builder that the policy lists. If the builder is new, push its key to the default branch first"
                    .to_owned()
            }
            DissentMistake::Rejected(reason, _) => {
                format!("`quorate explain {reason}` has the cause and the fix")
            }
        }
    }

    /// This request with all options that it lacks. `None` if it lacks none.
    fn format_complete_commands(&self, policy: Option<&Policy>, session: &CommandSession) -> Option<String> {
        let mut lines = Vec::new();
        let mut options = Vec::new();
        let mut add = |option: &str, value: String| options.extend([option.to_owned(), value]);

        let builder = policy.and_then(|policy| self.guess_builder(policy));
        match (policy, self.key) {
            (Some(_), Some(_)) => {}
            (Some(_), None) => add("--key", format_path(&find_key_file(&builder?.name))),
            (None, _) if self.options.build.builder.is_some() => {}
            (None, Some(KeySource::File(key))) => add("--builder", key.file_stem()?.to_str()?.to_owned()),
            (None, Some(_)) => return None,
            (None, None) => {
                let key = find_key_file(FIRST_BUILDER);
                let generate = PrintedCommand::new("key generate", format_path(&key));
                lines.extend((!key.exists()).then(|| generate.to_string()));
                add("--key", format_path(&key));
                add("--builder", FIRST_BUILDER.to_owned());
            }
        }

        if self.options.build.lacks_result() && self.options.digest_folder.is_none() {
            for file in self.list_result_files(policy) {
                add("--result", file);
            }
        }

        if !self.signing.names_level_or_services() {
            let trust = policy.zip(builder).and_then(|(policy, builder)| policy.trusts().get(&builder.trust));
            let needs_log = trust.is_none_or(|rule| TransparencyLevel::required_by(rule).has_log());
            // A trusted root in a file names no services.
            if needs_log && self.trust.has_root_file() {
                add("--transparency", TransparencyLevel::None.as_str().to_owned());
            }
        }

        if options.is_empty() {
            return None;
        }
        lines.push(session.typed.with_options(&options)?);
        Some(lines.join("\n"))
    }

    /// The named builder, or else the first builder that can still vote, if it signs with a key.
    fn guess_builder<'p>(&self, policy: &'p Policy) -> Option<&'p Builder> {
        let named = self.options.build.builder.as_deref();
        let mut with_key = policy.builders().iter().filter(|builder| {
            builder.credentials.iter().all(|one| matches!(one.may_sign, AcceptedSigner::Key(_)))
        });
        with_key.find(|builder| match named {
            Some(name) => builder.has_name_or_id(name),
            None => builder.can_sign_at(clock::now()),
        })
    }

    /// A file for the platform of the request, or else for each platform of the policy.
    fn list_result_files(&self, policy: Option<&Policy>) -> Vec<String> {
        let of_tag = match &self.options.image.target {
            TagOrDigest::Tag(tag) => NixSystem::from_tag_suffix(tag.as_str()),
            TagOrDigest::Digest(_) => None,
        };
        let rules =
            policy.map_or_default(|policy| policy.rules_for_repository(&self.options.image.repository));
        let systems: BTreeSet<NixSystem> = match self.options.build.system.or(of_tag) {
            Some(system) => [system].into(),
            None => rules.iter().flat_map(|rule| rule.required.values().copied()).collect(),
        };

        let mut files: Vec<String> = systems.into_iter().map(name_result_file).collect();
        files.sort();
        if files.is_empty() { FIRST_RESULTS.map(str::to_owned).into() } else { files }
    }
}
