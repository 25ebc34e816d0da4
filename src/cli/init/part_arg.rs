//! The argument of `init` that selects one part of a set-up.

use clap::ValueEnum;

/// A part that `init` can write without the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum InitPart {
    Policy,
    BuildImage,
    Actions,
}
