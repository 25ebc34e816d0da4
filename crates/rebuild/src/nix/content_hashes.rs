//! Checks that each content-addressed path has the content of its address.
//!
//! Nix admits two forgeries: an executable bit on a file with a flat hash, and, before version 2.35, 32 zero bytes that are
//! replaced by the hash in the path's own name (its issue 15837).

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use quorate_types::error::Error;
use quorate_types::nix::NarHash;

use super::store::{NixStore, PATHS_PER_CALL, StorePathInfo};
use crate::programs::run_for_text;

/// The parts of a text such as `fixed:r:sha256:HASH`.
#[derive(Debug, PartialEq, Eq)]
struct ContentAddress<'a> {
    /// Whether the hash is that of a file's bytes, and not that of a NAR.
    is_flat: bool,
    algorithm: &'a str,
    hash: &'a str,
}

impl<'a> ContentAddress<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (method, hash) = text.rsplit_once(':')?;
        let (method, algorithm) = method.rsplit_once(':')?;
        let is_flat = match method {
            "text" | "fixed" => true,
            "fixed:r" => false,
            _ => return None,
        };
        Some(Self { is_flat, algorithm, hash })
    }
}

/// The first path whose content is not that of its address. The caller must also compare each path with its narHash.
pub(super) async fn find_forged_path<'a>(
    store: &NixStore<'_>,
    paths: &'a BTreeMap<String, StorePathInfo>,
) -> Result<Option<&'a str>, Error> {
    let mut to_hash: BTreeMap<(bool, &str), Vec<(&str, &str)>> = BTreeMap::new();
    // A path that states a reference to itself has another name than each source and download.
    for (path, info) in paths.iter().filter(|(path, info)| !info.references.contains(path)) {
        let Some(address) = &info.content_address else { continue };
        let Some(ContentAddress { is_flat, algorithm, hash }) = ContentAddress::parse(address) else {
            return Ok(Some(path));
        };

        let is_plain_file = || {
            let file = store.locate(Path::new(path)).symlink_metadata();
            file.is_ok_and(|file| file.is_file() && file.mode() & 0o111 == 0)
        };
        let is_nar_hash =
            || hash.parse::<NarHash>().is_ok_and(|hash| info.nar_hash.parse().ok() == Some(hash));
        match (is_flat, algorithm) {
            (true, _) if !is_plain_file() => return Ok(Some(path)),
            (false, "sha256") if !is_nar_hash() => return Ok(Some(path)),
            (false, "sha256") => {}
            _ => to_hash.entry((is_flat, algorithm)).or_default().push((path, hash)),
        }
    }

    for ((is_flat, algorithm), stated) in to_hash {
        for stated in stated.chunks(PATHS_PER_CALL) {
            let mode = if is_flat { "file" } else { "path" };
            let mut hash = store.query_command(&["hash", mode, "--base32", "--type", algorithm]);
            let output =
                run_for_text(hash.args(stated.iter().map(|(path, _)| store.locate(Path::new(path))))).await?;

            let mut hashes = output.lines();
            if let Some((path, _)) = stated.iter().find(|(_, hash)| hashes.next() != Some(hash)) {
                return Ok(Some(path));
            }
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_known_kinds_of_addresses_are_read() {
        let address = |is_flat, algorithm| Some(ContentAddress { is_flat, algorithm, hash: "h" });
        assert_eq!(ContentAddress::parse("text:sha256:h"), address(true, "sha256"));
        assert_eq!(ContentAddress::parse("fixed:sha512:h"), address(true, "sha512"));
        assert_eq!(ContentAddress::parse("fixed:r:sha1:h"), address(false, "sha1"));
        assert_eq!(["fixed:git:sha1:h", "sha256:h", ""].map(ContentAddress::parse), [None, None, None]);
    }
}
