//! Reads, compresses and copies the images and layers in build results, archives, OCI layouts and registries.
//!
//! ```text
//! build_output ─ layout, archive      the image in a build result
//! build_files                         the files to which a build result may lead
//! outgoing_image ─ sending            an image to be pushed, and the upload of its blobs
//! blob_source ─ store_layer           the content of its blobs; layers from Nix store paths
//! compression ─ compressor, gzip      its layers are compressed, into a `scratch_file` each
//! layer_cache                         the layers that this machine has compressed or checked
//! images                              reading and copying images, in registries and layouts
//! layers, contents                    layers are compared with the configuration, and with other layers
//! tree, store_origin                  the narHash of a path; the parts of a Nix result that were downloaded
//! ```
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod archive;
mod blob_source;
mod build_files;
pub mod build_output;
pub mod compression;
pub mod compressor;
pub mod contents;
mod gzip;
pub mod images;
pub mod layer_cache;
pub mod layers;
pub mod layout;
pub mod outgoing_image;
pub mod pushed_config;
mod scratch_file;
pub mod sending;
mod store_layer;
pub mod store_origin;
pub mod tree;
