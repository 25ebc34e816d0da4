//! `push`, `assemble` and `compare`: images, layers and indexes.

mod archives;
mod arm_variants;
mod assemble;
mod assemble_order;
mod assemble_sources;
mod attachments;
mod compare;
mod docker_files;
pub(crate) mod indexes;
mod layer_reuse;
mod layers;
mod many_layers;
mod nar;
mod nearest_policy;
pub(crate) mod nix2container;
mod outside_files;
mod push;
mod scratch_folder;
