//! Votes and other attachments of an image: where they are stored, and how they are read and written.

mod attachments;
mod builder_reports;
pub(super) mod bundles;
pub(super) mod new_bundles;
pub(super) mod parsed_votes;
pub(super) mod referrers_tag;
mod rollback_marks;
pub(super) mod tagged_artifacts;
mod vote_tags;
