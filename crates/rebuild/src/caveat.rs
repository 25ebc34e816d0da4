//! Faults of this machine that may change an image. A difference that one of them can explain causes no dissent.

use quorate_types::error::{Error, ErrorKind};

use crate::checkout::MissingSubmodules;
use crate::nix::LocationEffect;

/// Why a finished build may differ from the build of an honest builder.
pub enum BuildCaveat {
    MissingSubmodules(MissingSubmodules),
    /// This machine's Nix has changed the path of the flake.
    StoreLocation(LocationEffect),
}

impl BuildCaveat {
    /// The error for an image that differs from the published image.
    pub fn explain_difference(&self) -> Option<Error> {
        match self {
            Self::MissingSubmodules(missing) => missing.explain("the image differs"),
            Self::StoreLocation(effect) => {
                Some(effect.to_error(ErrorKind::Undecided, "the image cannot be compared"))
            }
        }
    }

    /// The error for two builds of `--check` that differ. Both builds lack the same submodules, but have their own stores.
    pub fn explain_unstable_check(&self) -> Option<Error> {
        let Self::StoreLocation(effect) = self else { return None };
        Some(effect.to_error(ErrorKind::Request, "the two builds cannot be compared"))
    }
}
