//! Builds with Nix, BuildKit and buildah, and the second builder.

pub(crate) mod accounts;
mod apt_mirror;
pub(crate) mod causes;
pub(crate) mod dockerfile_parser;
pub(crate) mod dockerfiles;
pub(crate) mod go_tools;
pub(crate) mod installables;
pub(crate) mod nar;
pub(crate) mod nix;
pub(crate) mod nix_caches;
mod nix_machines;
pub(crate) mod rebuild;
pub(crate) mod rebuild_check;
pub(crate) mod rebuild_lfs;
pub(crate) mod rebuild_sandbox;
pub(crate) mod rebuild_source;
pub(crate) mod reproducible;
pub(crate) mod runners;
pub(crate) mod tutorial;
