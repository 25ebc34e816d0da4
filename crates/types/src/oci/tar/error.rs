//! Why a tar archive cannot be read.

pub(super) const CUT_SHORT: TarError = TarError::invalid("it is cut short");

pub(super) const NO_SIZE: TarError = TarError::invalid("a header has no size");

pub(super) const INVALID_NUMBER: TarError = TarError::invalid("a header has an invalid number");

pub(super) const SPARSE_FILE: TarError = TarError::unsupported("a sparse file");

/// The error for a file that is not a valid tar archive.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{problem}: {detail}")]
pub struct TarError {
    problem: &'static str,
    detail: &'static str,
}

impl TarError {
    pub(super) const fn invalid(detail: &'static str) -> Self {
        Self { problem: "not a tar archive", detail }
    }

    pub(super) const fn unsupported(detail: &'static str) -> Self {
        Self {
            problem: "a runtime may unpack other files, because the tar archive has an unusual part",
            detail,
        }
    }
}
