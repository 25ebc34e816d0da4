//! Which parts of a policy apply to `assemble`.
//!
//! A command with sources and without `--policy` needs no policy. The policy in its folder then only protects release tags.

use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_system::files::{self, build_outputs};
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::model::tag_role::{TagRole, find_tag_role, may_govern_tag};
use quorate_verify::policy::{ImageRule, Policy};

use super::AssembleArgs;
use crate::cli::session::CommandSession;
use crate::cli::value_parsers::flatten_lists;

impl AssembleArgs {
    /// The policy of `--policy`, or else the policy in the current folder.
    pub(super) fn read_policy(&self, session: &CommandSession) -> Result<Option<Policy>, Error> {
        let Some(path) = self.policy.clone().or_else(files::find_default_policy) else { return Ok(None) };
        let error = match session.read_policy(&path) {
            Err(error) if !self.needs_policy() => error,
            policy => return policy.map(Some),
        };

        let Ok(bytes) = files::read_file(&path) else { return Err(error) };
        if self.may_write_release_tag(&String::from_utf8_lossy(&bytes))? {
            return Err(error);
        }

        let cause = to_printable_line(&error.to_string_with_causes());
        session.warn(&format!("{cause}. It has no rule for these tags, so the command continues"));
        Ok(None)
    }

    /// Whether a policy that does not load may govern a tag of the request.
    fn may_write_release_tag(&self, policy_text: &str) -> Result<bool, Error> {
        let Ok(repository) = self.target.repository() else { return Ok(false) };

        let mut tags = self.list_named_tags();
        if self.docker_metadata {
            tags.extend(build_outputs::read_docker_metadata(repository)?.tags);
        }
        Ok(tags.iter().any(|tag| may_govern_tag(policy_text, repository, tag)))
    }

    /// The tag of TARGET, and the tags of `--tag`.
    pub(super) fn list_named_tags(&self) -> Vec<Tag> {
        let further = flatten_lists(&self.tags).into_iter().map(|named| named.tag);
        self.target.tag.iter().cloned().chain(further).collect()
    }

    pub(super) fn to_candidate_tag(&self, tag: Tag, rules: &[&ImageRule]) -> Result<CandidateTag, Error> {
        if self.needs_policy() {
            CandidateTag::new(tag, rules.iter().copied())
        } else {
            CandidateTag::beside_policy(tag, rules)
        }
    }

    /// The rules whose platforms the index must have. A preview such as `pr-12` may have any platforms.
    pub(super) fn select_rules_for_platforms<'a>(
        &self,
        tags: &[CandidateTag],
        rules: &'a [&'a ImageRule],
        session: &CommandSession,
    ) -> &'a [&'a ImageRule] {
        if self.needs_policy() || rules.is_empty() {
            return rules;
        }

        let is_release_tag = |tag: &CandidateTag| {
            matches!(find_tag_role(tag.tag(), rules), TagRole::Release(_) | TagRole::Version)
        };
        if !tags.iter().any(is_release_tag) {
            return &[];
        }

        session.print_note("using the policy `quorate.toml`");
        rules
    }

    /// Whether the command names a policy, or finds its images by the platforms of the policy.
    fn needs_policy(&self) -> bool {
        self.policy.is_some() || self.has_no_sources()
    }
}
