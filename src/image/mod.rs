//! Images outside of registries: in build results, archives and OCI layouts. Also reads layers.
//!
//! ```text
//! build_output ─ layout, archive      the image in a build result
//! outgoing_image ─ sending            an image to be pushed, and the upload of its blobs
//! blob_source ─ store_layer           the content of its blobs; layers from Nix store paths
//! compression ─ compressor, gzip      its layers are compressed, into a `scratch_file` each
//! layer_cache                         the layers that this machine has compressed or checked
//! images                              reading and copying images, in registries and layouts
//! layers, contents                    layers are compared with the configuration, and with other layers
//! tree, store_origin                  the narHash of a path; the parts of a Nix result that were downloaded
//! ```

mod archive;
mod blob_source;
pub(crate) mod build_output;
pub(crate) mod compression;
pub(crate) mod compressor;
pub(crate) mod contents;
mod gzip;
pub(crate) mod images;
pub(crate) mod layer_cache;
pub(crate) mod layers;
pub(crate) mod layout;
pub(crate) mod outgoing_image;
pub(crate) mod pushed_config;
mod scratch_file;
pub(crate) mod sending;
mod store_layer;
pub(crate) mod store_origin;
pub(crate) mod tree;
