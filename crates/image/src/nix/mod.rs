//! Formats of Nix: NAR archives, and the images that builds produce. Nix itself is not needed.

pub mod archive;
pub mod header;
pub mod image;
pub mod layer;
pub mod nar;
