//! Adds the votes of one entry to the folder of a replica.

use quorate_cluster::kept::KeptVotes;
use quorate_types::error::Error;
use quorate_types::oci::Repository;

use super::entry::{VoteStoreObject, parse_image_key};
use crate::rules::AdmissionRules;
use crate::server::ReplicaKey;
use crate::vote_folder::{VoteFolder, hash_reference};
use crate::vote_import::{SharedVotes, import_foreign_dissent, import_replica_votes};

pub(super) struct EntryImport {
    /// The votes of the entry, if a replica wrote it.
    pub(super) authentic: Option<SharedVotes>,
    /// The size of the entry before compression.
    pub(super) content_bytes: usize,
    pub(super) result: Result<(), Error>,
}

impl EntryImport {
    pub(super) fn from_error(error: Error) -> Self {
        Self { authentic: None, content_bytes: 0, result: Err(error) }
    }
}

/// Adds the votes of an entry to `folder`. `select_rules` returns the rules for its repository. This blocks the thread.
pub(super) fn import_entry_into<'a>(
    folder: &VoteFolder,
    select_rules: impl FnOnce(&Repository) -> &'a AdmissionRules,
    entry: &VoteStoreObject,
    replica_key: &ReplicaKey,
) -> EntryImport {
    let content = entry.decode_content().unwrap_or_default();
    let key = parse_image_key(&entry.metadata.name);
    let kept =
        KeptVotes::parse(&content).ok().filter(|kept| Some(hash_reference(&kept.header.image())) == key);

    let has_dissent = entry.claims_dissent();
    let (authentic, result) = match kept {
        Some(kept) if entry.is_authentic(replica_key) => {
            let rules = select_rules(&kept.header.repository);
            let votes = SharedVotes { kept, has_dissent };
            (Some(votes.clone()), import_replica_votes(folder, rules, votes))
        }
        Some(kept) if has_dissent => {
            (None, import_foreign_dissent(folder, select_rules(&kept.header.repository), &kept))
        }
        _ => (None, Ok(())),
    };

    EntryImport { authentic, content_bytes: content.len(), result }
}
