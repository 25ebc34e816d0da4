//! Real registries, and other clients of them.

pub(crate) mod assemblers;
pub(crate) mod image_sources;
pub(crate) mod image_spec;
pub(crate) mod layer_framings;
pub(crate) mod promote_faults;
pub(crate) mod promote_to;
pub(crate) mod publisher;
pub(crate) mod pull_through_cache;
pub(crate) mod push;
pub(crate) mod registry_login;
pub(crate) mod release;
pub(crate) mod tar_entries;
pub(crate) mod two_years;
pub(crate) mod votes_at_once;
