//! Requests in the form of `docker buildx imagetools create`, which names the index with `--tag`, and lists only images.
//! `assemble` takes the first of these images as TARGET.

use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_image::ImageStore;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_verify::policy::ImageRule;

use super::settings::{AssembleSettings, DIGEST_NOT_ALLOWED, TagArg};
use crate::cli::pushed_tags::to_candidate_tag;
use crate::cli::session::CommandSession;
use crate::cli::typed_command::append_command;
use crate::ops::assemble::platform_tags::list_platforms_in_tag;

const ORDER_ADVICE: &str = "name the index first, and then its images";

impl AssembleSettings<'_> {
    /// Fails if `--tag` has a repository, or TARGET a digest.
    pub(super) fn check_argument_order(
        &self,
        rules: &[&ImageRule],
        session: &CommandSession,
    ) -> Result<(), Error> {
        let tags = &self.typed_tags;
        let full_name =
            tags.iter().find_map(|named| Some(named.repository.as_ref()?.at_tag(named.tag.clone())));
        let error = match full_name {
            Some(name) => {
                Error::invalid_request(format!("`{name}` is not a tag: `--tag` takes no repository"))
            }
            None if self.target.has_digest => {
                Error::invalid_request(format!("TARGET has a digest, but {DIGEST_NOT_ALLOWED}"))
            }
            None => return Ok(()),
        };

        if self.target.has_digest || self.has_platform_tag_as_target() {
            return Err(error.hint(self.advise_on_order(rules, session)));
        }
        // If it is unclear, TARGET is taken for an image, so that the printed command overwrites none.
        if self.target.tag.is_some() && !self.options.sources.images.is_empty() {
            return Err(error.hint(format!(
                "if `{}` is the new index, leave the repository out in `--tag`. Otherwise, {}",
                self.target.typed,
                self.advise_on_order(rules, session)
            )));
        }

        let options: Vec<&str> = tags.iter().flat_map(|named| ["--tag", named.tag.as_str()]).collect();
        let command = session.typed.without_option("--tag").with_options(&options);
        Err(error.hint(append_command("TARGET names the repository, so leave it out in `--tag`", command)))
    }

    /// Whether the tag of TARGET names a platform, like the tags of the images.
    pub(super) fn has_platform_tag_as_target(&self) -> bool {
        self.target.tag.as_ref().is_some_and(|tag| !list_platforms_in_tag(tag).is_empty())
    }

    /// The hint for a request whose TARGET is one of the images.
    pub(super) fn advise_on_order(&self, rules: &[&ImageRule], session: &CommandSession) -> String {
        append_command(ORDER_ADVICE, self.format_reordered_command(rules, session))
    }

    /// This request with the first `--tag` as TARGET, and with the typed TARGET as its first image.
    fn format_reordered_command(&self, rules: &[&ImageRule], session: &CommandSession) -> Option<String> {
        let named = &self.typed_tags;
        let store = match named.first().and_then(|first| first.repository.as_ref()) {
            Some(repository) => ImageStore::from(repository),
            None => self.target.store.clone(),
        };

        // Only `promote` writes release tags, and one run writes to one repository.
        let is_in_store = |named: &&TagArg| named.repository.as_ref().is_none_or(|own| store == own.into());
        let is_writable = |tag: &Tag| CandidateTag::new(tag.clone(), rules.iter().copied()).is_ok();
        let mut tags: Vec<Tag> =
            named.iter().filter(is_in_store).map(|named| named.tag.clone()).filter(is_writable).collect();
        if tags.is_empty() {
            let wanted =
                named.first().map(|first| first.tag.clone()).or_else(|| self.find_tag_without_platform());
            tags.extend(wanted.as_ref().map(to_candidate_tag).filter(is_writable));
        }

        let index = tags.first().map_or_else(|| store.to_string(), |tag| format!("{store}:{tag}"));
        let options: Vec<&str> = tags.iter().skip(1).flat_map(|tag| ["--tag", tag.as_str()]).collect();
        session
            .typed
            .without_option("--tag")
            .with_argument_before(&self.target.typed, &index)?
            .with_options(&options)
    }

    /// `git-5f1c2d9`, if TARGET has the tag `git-5f1c2d9-amd64`.
    fn find_tag_without_platform(&self) -> Option<Tag> {
        list_platforms_in_tag(self.target.tag.as_ref()?).pop()?.rest.parse().ok()
    }
}
