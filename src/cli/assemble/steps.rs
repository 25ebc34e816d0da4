//! The steps of `assemble`, which only take plain settings.

use quorate_clients::registry::{Access, Registry};
use quorate_image::release::{AssemblyRefusal, ImageFaultCode};
use quorate_image::{ImageLocation, ImageStore};
use quorate_report::assemble::{self as report, AssembleOutcome, AssembleReport, AssembledIndex};
use quorate_report::{describe_planned_version_tag, describe_unapproved_version_tag, to_pretty_json};
use quorate_system::files;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::media_type;
use quorate_verify::policy::ImageRule;

use super::settings::AssembleSettings;
use crate::cli::command::CommandOutput;
use crate::cli::policy_loader::LoadedPolicy;
use crate::cli::session::CommandSession;
use crate::cli::timeouts;
use crate::ops::assemble::omitted_platforms::OmittedPlatforms;
use crate::ops::assemble::platform_tags::PlatformImageReplaced;
use crate::ops::assemble::{AssembleRequest, assemble_index};

const AMBIGUOUS_PLATFORMS_HINT: &str = "the policy has several images in this repository, with different platforms: \
     add `--platform`, such as `--platform linux/amd64`";

impl AssembleSettings<'_> {
    pub(super) async fn assemble(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let loaded = self.load_policy(session).await?;
        let rules = match (&loaded, self.options.sources.target_repository()) {
            (Some(loaded), Ok(repository)) => loaded.policy().rules_for_repository(repository),
            _ => Vec::new(),
        };

        self.check_argument_order(&rules, session)?;
        let note_policy = || loaded.iter().for_each(|loaded| loaded.note_default_file(session));
        let (request, notes) = match self.options.build_request(&rules, &note_policy) {
            Ok(built) => built,
            Err(error) => return Err(self.add_working_command(error, &rules, session).await),
        };

        let registry = self.connect(&request, session)?;
        Ok(Box::pin(self.write_index(&registry, request, notes, &rules, session)).await?.into_final())
    }

    /// Assembles with the client and the rules of a larger command.
    pub(in crate::cli) async fn assemble_by_rules(
        &self,
        registry: &Registry,
        rules: &[&ImageRule],
        session: &CommandSession,
    ) -> Result<CommandOutput<AssembleReport>, Error> {
        let (request, notes) = self.options.build_request(rules, &|| {})?;
        Box::pin(self.write_index(registry, request, notes, rules, session)).await
    }

    /// A policy that does not load only stops a command that needs it, or whose tags it may govern.
    async fn load_policy(&self, session: &CommandSession) -> Result<Option<LoadedPolicy>, Error> {
        let broken = match self.policy.load_or_read_text(session).await? {
            Ok(loaded) => return Ok(loaded),
            Err(broken) if self.options.needs_policy() => return Err(broken.error),
            Err(broken) => broken,
        };
        self.options.check_tags(&broken)?;
        session.warn(&broken.to_warning());
        Ok(None)
    }

    fn connect(&self, request: &AssembleRequest, session: &CommandSession) -> Result<Registry, Error> {
        let stores = || request.sources.iter().map(|source| source.place.store());
        // Layers may be large.
        let reads_layers = self.options.check_content || stores().any(|store| store != self.target.store);
        let timeout = if reads_layers { timeouts::TRANSFER_SECONDS } else { timeouts::CHECK_SECONDS };
        let registry = session.patient_registry_client(timeout)?;

        for store in stores() {
            if let ImageStore::Repository(repository) = store {
                registry.announce_access(&repository, Access::Pull)?;
            }
        }
        if let ImageStore::Repository(repository) = &self.target.store {
            registry.announce_access(
                repository,
                if self.options.dry_run { Access::Pull } else { Access::Push },
            )?;
        }
        Ok(registry)
    }

    async fn write_index(
        &self,
        registry: &Registry,
        mut request: AssembleRequest,
        mut notes: Vec<String>,
        rules: &[&ImageRule],
        session: &CommandSession,
    ) -> Result<CommandOutput<AssembleReport>, Error> {
        let dry_run = self.options.dry_run;
        for source in self.options.sources.find_optional_images(rules, registry).await? {
            notes.push(format!("using `{}` for a platform that the policy allows", source.place));
            request.sources.push(source);
        }

        let has_optional_platforms =
            request.expected.platforms.as_ref().is_some_and(|platforms| !platforms.optional.is_empty());
        let mut result = match assemble_index(registry, request).await {
            Ok(result) => result,
            Err(error) => return Err(self.advise_on_failure(error, rules, session).await),
        };

        let mut warnings = Vec::new();
        let error = match &mut result {
            AssembleOutcome::Assembled(assembled) => {
                if self.options.index_type.is_none() && assembled.index.media_type == media_type::DOCKER_INDEX
                {
                    notes.push(
                        "the registry refused an OCI index for Docker images, so this is a Docker manifest \
                         list (`--index-type docker`)"
                            .to_owned(),
                    );
                }
                let describe =
                    if dry_run { describe_planned_version_tag } else { describe_unapproved_version_tag };
                assembled.warnings.extend(assembled.new_versions.iter().map(describe));
                if let Some(guess) = &assembled.guessed_variant {
                    assembled.warnings.push(format!(
                        "{guess}. To choose the variant, list either `arm/v6` or `arm/v7` in `--platform` or the policy"
                    ));
                }
                if has_optional_platforms {
                    let omitted =
                        OmittedPlatforms::describe(&assembled.index, rules, self.options.commit_time);
                    assembled.warnings.extend(omitted.warnings);
                    notes.extend(omitted.notes);
                }
                warnings = assembled.list_warnings();
                if dry_run { None } else { self.write_output_files(assembled).err() }
            }
            AssembleOutcome::Refused(refusal) => Some(self.to_refusal_error(refusal, rules, session)),
        };

        let report = AssembleReport {
            result,
            prints_raw_index: self.prints_raw_index,
            is_written: error.is_none() && !dry_run,
        };
        Ok(CommandOutput::of_step(report, error).with_notes(notes).with_warnings(warnings))
    }

    async fn advise_on_failure(&self, error: Error, rules: &[&ImageRule], session: &CommandSession) -> Error {
        let has_ambiguous_platforms =
            self.options.sources.follows_policy() && !have_same_required_platforms(rules);
        if error.kind() == ErrorKind::Request && has_ambiguous_platforms {
            error.hint(AMBIGUOUS_PLATFORMS_HINT)
        } else if error.is_not_found() && self.has_suffix_with_dash() {
            error.hint("`--suffix` adds the dash itself: leave it out, as in `--suffix amd64,arm64`")
        } else if error.is_not_found() {
            self.offer_pushed_images(error, rules, session).await
        } else if self.would_replace_target(&error) {
            error.hint(self.advise_on_order(rules, session))
        } else {
            error
        }
    }

    /// Whether the error is the refusal to replace the image under the tag of TARGET.
    fn would_replace_target(&self, error: &Error) -> bool {
        let replaced = error.find_cause::<PlatformImageReplaced>();
        replaced.is_some_and(|replaced| self.target.tag.as_ref() == Some(&replaced.tag))
    }

    fn has_suffix_with_dash(&self) -> bool {
        self.options.sources.suffixes.iter().any(|suffix| suffix.starts_with('-'))
    }

    /// Whether TARGET is one of the sources, so that each run adds to its index.
    fn appends_to_target(&self) -> bool {
        let Some((repository, tag)) =
            self.options.sources.target_repository().ok().zip(self.target.tag.clone())
        else {
            return false;
        };
        self.options.sources.images.contains(&ImageLocation::Registry(repository.at_tag(tag)))
    }

    fn to_refusal_error(
        &self,
        refusal: &AssemblyRefusal,
        rules: &[&ImageRule],
        session: &CommandSession,
    ) -> Error {
        let error = Error::refusal(format!("the images do not fit together ({})", refusal.fault.code()))
            .caused_by(refusal.detail.clone());

        // The missing image may be the first argument.
        let may_be_image = self.has_platform_tag_as_target() && !self.options.sources.images.is_empty();
        if refusal.fault == ImageFaultCode::PlatformMissing && may_be_image {
            return error.hint(self.advise_on_order(rules, session));
        }

        let is_duplicate =
            matches!(refusal.fault, ImageFaultCode::DuplicateDigest | ImageFaultCode::DuplicatePlatform);
        if is_duplicate && self.appends_to_target() {
            return error.hint("TARGET has this platform already. Instead of TARGET, name the image of each platform as a source");
        }
        error.hint(refusal.fault.hint())
    }

    /// Writes the files of the options, after the index.
    fn write_output_files(&self, assembled: &AssembledIndex) -> Result<(), Error> {
        let digest = assembled.index.digest().to_string();
        let metadata = to_pretty_json(&report::render_buildx_metadata(assembled));

        for (path, text) in [(self.digest_file, digest), (self.metadata_file, metadata)] {
            if let Some(path) = path {
                files::write_file(path, text.as_bytes()).map_err(|error| {
                    Error::undecided(format!(
                        "{} is written, but `{}` cannot be written",
                        assembled.digest_reference(),
                        path.display()
                    ))
                    .caused_by(error)
                })?;
            }
        }
        Ok(())
    }
}

fn have_same_required_platforms(rules: &[&ImageRule]) -> bool {
    rules.windows(2).all(|pair| matches!(pair, [one, other] if one.required == other.required))
}
