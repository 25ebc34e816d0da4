//! The responses with kept votes for other replicas.

use std::collections::BTreeSet;
use std::sync::Arc;

use hyper::StatusCode;

use super::{CHANGES_PATH, ChangeCursor, ChangesHeader, PAGE_BYTES};
use crate::server::{ServerRequest, ServerResponse};
use crate::vote_folder::VoteFolder;

/// Whether another replica requests kept votes.
pub(crate) fn is_replica_request(request: &ServerRequest) -> bool {
    request.by_twin && request.method == hyper::Method::GET && request.path == CHANGES_PATH
}

/// The kept votes for another replica. `instance_id` identifies this process.
pub(crate) async fn answer_replica(
    folder: Arc<VoteFolder>,
    instance_id: u64,
    request: ServerRequest,
) -> ServerResponse {
    let read = move || encode_vote_changes(&folder, instance_id, &request.query);

    let body = tokio::task::spawn_blocking(read).await.unwrap_or_default();
    ServerResponse { status: StatusCode::OK, media_type: "application/x-ndjson", body }
}

/// The response to a request for [`CHANGES_PATH`]. `instance_id` identifies this process. A file that cannot be read is
/// offered again in the next response.
fn encode_vote_changes(folder: &VoteFolder, instance_id: u64, query: &str) -> Vec<u8> {
    let query_number =
        |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.parse::<u64>().ok());
    let is_same_run = query_number("run=") == Some(instance_id);
    let change = if is_same_run { query_number("after=").unwrap_or(0) } else { 0 };
    let mut header =
        ChangesHeader { cursor: ChangeCursor { run: instance_id, change }, dissents: BTreeSet::new() };

    // The DNS name of the replicas also has the address of the reader.
    let is_own_request = query_number("reader=") == Some(instance_id);
    let changes = if is_own_request { Vec::new() } else { folder.list_changes_after(change) };

    let mut page_bytes = Vec::new();
    for (key, summary) in changes {
        header.cursor.change = summary.last_change;
        let read = folder.read_votes_by_key(key).inspect_err(|_| folder.mark_as_changed(key));
        let Ok(Some(kept)) = read else { continue };

        if summary.has_dissent {
            header.dissents.insert(kept.header.digest);
        }
        page_bytes.extend(kept.to_bytes().unwrap_or_default());
        if page_bytes.len() >= PAGE_BYTES {
            break;
        }
    }

    // Serializing numbers and digests cannot fail.
    [serde_json::to_vec(&header).unwrap_or_default(), b"\n".to_vec(), page_bytes].concat()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use quorate_cluster::kept::{KeptVotes, KeptVotesHeader};
    use quorate_types::oci::media_type::INDEX;
    use quorate_types::oci::pack::ImageParts;

    use super::*;
    use crate::vote_folder::{NewVotes, VoteOrigin};

    #[test]
    fn a_file_that_could_not_be_read_is_offered_again() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = VoteFolder::open(temporary.path()).unwrap();
        let parts = ImageParts::from_root(INDEX, b"index".to_vec());
        let header = KeptVotesHeader {
            repository: "ghcr.io/acme/app".parse().unwrap(),
            digest: parts.digest(),
            answered: jiff::Timestamp::UNIX_EPOCH,
            tags: [].into(),
        };
        let kept = KeptVotes { header, parts };
        let origin = VoteOrigin::Registry;
        folder
            .add_votes(NewVotes { kept, bundles_to_remove: BTreeSet::new(), has_dissent: false, origin })
            .unwrap();
        let mut cursor = 0;
        let mut count_next_files = || {
            let response = encode_vote_changes(&folder, 1, &format!("reader=2&run=1&after={cursor}"));
            let (header, files) =
                response.split_at(response.iter().position(|byte| *byte == b'\n').unwrap() + 1);
            cursor = serde_json::from_slice::<ChangesHeader>(header).unwrap().cursor.change;
            KeptVotes::parse_concatenated(files).count()
        };

        let mut paths = fs::read_dir(temporary.path()).unwrap().map(|entry| entry.unwrap().path());
        let file = paths.find(|path| fs::metadata(path).unwrap().len() > 0).unwrap();
        let content = fs::read(&file).unwrap();
        fs::remove_file(&file).unwrap();
        fs::create_dir(&file).unwrap();
        assert_eq!(count_next_files(), 0);

        fs::remove_dir(&file).unwrap();
        fs::write(&file, content).unwrap();
        assert_eq!([count_next_files(), count_next_files()], [1, 0]);
    }
}
