//! The requests of the distribution specification: manifests, blobs, tags and referrers.

mod blob;
mod deletion;
pub(super) mod inline_data;
mod late_tags;
pub(super) mod manifest;
mod pages;
pub(super) mod presence;
mod push_rights;
pub(super) mod referrers;
mod relay;
mod retention;
mod tag_list;
mod tag_page_size;
pub(super) mod tag_requests;
pub(super) mod tags;
mod untag_probe;
mod upload;
