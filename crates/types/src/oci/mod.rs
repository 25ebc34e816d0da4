//! Types of the OCI image and distribution specifications. They are parsed once, and strictly.
//!
//! This module has no I/O. Digests and references are stricter than the specifications: only SHA-256, and no
//! default host or tag. Documents keep their original bytes, so that exactly the bytes that were judged are
//! written.

pub mod annotation;
pub mod descriptor;
pub mod digest;
pub mod image_name;
pub mod index;
pub mod json;
pub mod layer;
pub mod manifest;
pub mod media_type;
pub mod pack;
pub mod pattern;
pub mod platform;
pub mod reference;
pub mod schema_1;
pub mod slot;
pub mod tar;

pub use descriptor::Descriptor;
pub use digest::Digest;
pub use index::ImageIndex;
pub use manifest::{ImageConfig, Manifest};
pub use platform::{NixSystem, Platform};
pub use reference::{Reference, Repository, Tag, TagOrDigest};
pub use slot::Slot;
