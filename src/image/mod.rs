//! Images outside of registries: in build results, archives and OCI layouts. Also reads layers.
//!
//! ```text
//! built ─ layout, archive       the image in a build result
//! outgoing ─ compressor, gzip   an image to be pushed
//! blob_source ─ store_layer     the content of its blobs; layers from Nix store paths
//! layer_cache                   the layers that this machine has compressed or checked
//! images                        reading and copying images, in registries and layouts
//! layers, contents              layers are compared with the configuration, and with other layers
//! tree                          the narHash of a path
//! ```

mod archive;
mod blob_source;
pub mod built;
pub(crate) mod compressor;
pub mod contents;
mod gzip;
pub mod images;
pub(crate) mod layer_cache;
pub mod layers;
pub mod layout;
pub mod outgoing;
pub mod pushed_config;
/// The earlier name of the module.
#[doc(hidden)]
pub use pushed_config as elsewhere;
mod store_layer;
pub mod tree;
