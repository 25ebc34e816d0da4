//! Faults of this machine that may change an image. A difference that one of them can explain causes no dissent.

use quorate_types::error::{Error, ErrorKind};

use crate::checkout::MissingSubmodules;
use crate::nix::{LocationEffect, export_attributes_error};
use crate::output::BuildFolder;

/// Why a finished build may differ from the build of an honest builder.
pub enum BuildCaveat {
    MissingSubmodules(MissingSubmodules),
    /// This machine's Nix has changed the path of the flake.
    StoreLocation(LocationEffect),
    /// This machine's Nix has applied `export-subst` or `export-ignore` to the source of the flake.
    ExportAttributes,
}

impl BuildCaveat {
    /// The error for an image that differs from the published image.
    pub fn explain_difference(&self) -> Option<Error> {
        match self {
            Self::MissingSubmodules(missing) => missing.explain("the image differs"),
            Self::ExportAttributes => Some(export_attributes_error()),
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

/// Why a difference of this build may be the fault of an old Nix. It is still reported, because each project with a
/// submodule has this doubt.
pub fn explain_old_nix(folder: &BuildFolder) -> Option<Error> {
    let version = folder.find_old_nix()?;
    let cause = format!(
        "{version} gives a flake another source than Nix 2.20 or later if the commit has a submodule"
    );
    Some(
        Error::undecided(cause)
            .hint("upgrade Nix on the machine that builds, and run `rebuild` once with `--retry`"),
    )
}
