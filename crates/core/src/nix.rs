//! Formats of Nix: hashes of store paths, and the images that builds produce. Nix itself is not needed.

pub use quorate_types::nix::NarHash;

/// Reads image archives: the docker-archives of `docker load`, and OCI layouts in a tar archive. An archive of
/// `docker save` has both formats.
pub mod archive {
    pub use quorate_image::nix::archive::{
        ArchiveError, ArchiveReader, ArchiveSelection, ArchivedImage, ArchivedLayer,
    };
    #[doc(hidden)]
    pub use quorate_image::nix::archive::{ArchiveSelection as Wanted, ArchivedImage as Archived};
}

/// The base32 encoding of Nix. It has 32 digits without `e`, `o`, `t`, `u`, and the least significant bits come
/// last.
pub mod base32 {
    pub use quorate_types::nix::base32::{decode_nix_base32, encode_nix_base32};
    #[doc(hidden)]
    pub use quorate_types::nix::base32::{decode_nix_base32 as decode, encode_nix_base32 as encode};
}

/// narHashes, the digests of Nix store paths.
pub mod hash {
    pub use quorate_types::nix::hash::{NarHash, NarHashError};
}

/// Tar headers that equal those of Go's `archive/tar`, byte for byte, because nix2container uses it. If an entry
/// does not fit into a ustar header, a pax header precedes it.
pub mod header {
    pub use quorate_image::nix::header::{FilePermissions, LayerEntryKind, encode_tar_header};
    #[doc(hidden)]
    pub use quorate_image::nix::header::{
        FilePermissions as Rights, LayerEntryKind as Kind, encode_tar_header as header,
    };
}

/// Reads the image JSON of nix2container (`types/types.go` there), and creates the image configuration from it.
pub mod image {
    pub use quorate_image::nix::image::{
        NixImage, NixImageError, NixLayer, NixLayerSource, derive_image_config, parse_nix_image,
    };
    #[doc(hidden)]
    pub use quorate_image::nix::image::{
        NixImage as Image, NixImageError as ImageError, NixLayer as Layer, NixLayerSource as LayerContent,
        derive_image_config as config, parse_nix_image as image,
    };
}

/// Layers of nix2container: the tar archive that it creates from store paths (`nix/tar.go` and `nix/graph.go`
/// there), byte for byte. This module has the order and the headers of the entries. The caller reads the files.
pub mod layer {
    #[doc(hidden)]
    pub use quorate_image::nix::layer::{LayerEntries as Entries, NixLayerError as LayerError};
    pub use quorate_image::nix::layer::{LayerEntries, NixLayerError, StorePath};
}

/// Nix archives (NAR). The SHA-256 of this format is the narHash.
pub mod nar {
    pub use quorate_image::nix::nar::NarHasher;
}
