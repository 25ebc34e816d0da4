//! `push`, `assemble` and `compare`: images, layers and indexes.

pub(crate) mod assemble;
mod assemble_order;
pub(crate) mod assemble_sources;
pub(crate) mod attachments;
pub(crate) mod compare;
mod docker_files;
pub(crate) mod layer_reuse;
pub(crate) mod layers;
pub(crate) mod many_layers;
pub(crate) mod nar;
pub(crate) mod push;
mod scratch_folder;
