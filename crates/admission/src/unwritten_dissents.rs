//! The files of disputed images that the disk has refused. Unlike the memory of a policy, they outlive a reload.
//!
//! Such a dissent stays in memory, and the earlier file of its image is deleted (invariant 20).

use std::collections::HashMap;

use quorate_types::error::Error;
use quorate_types::oci::Digest;

/// The limit for all files together. A usual file has less than 100 KiB.
const MAX_BYTES: usize = 32 << 20;

#[derive(Debug, Default)]
pub(super) struct UnwrittenDissents {
    /// By the key of their image.
    files: HashMap<Digest, Vec<u8>>,
    /// The error of the last write, until it is reported.
    error: Option<Error>,
}

impl UnwrittenDissents {
    /// Holds a file whose write has ended with `error`. Returns that error if the file does not fit.
    pub(super) fn hold(&mut self, key: Digest, content: Vec<u8>, error: Error) -> Result<(), Error> {
        let others = self.files.iter().filter(|(other, _)| **other != key);
        if others.map(|(_, file)| file.len()).sum::<usize>() + content.len() > MAX_BYTES {
            return Err(error);
        }

        self.files.insert(key, content);
        self.error = Some(error);
        Ok(())
    }

    pub(super) fn find(&self, key: Digest) -> Option<&[u8]> {
        self.files.get(&key).map(Vec::as_slice)
    }

    pub(super) fn remove(&mut self, key: Digest) {
        self.files.remove(&key);
    }

    pub(super) fn take_error(&mut self) -> Option<Error> {
        self.error.take()
    }
}
