//! Searches the index of a Rekor v1 for the keys and names of builders, if the log has too many new entries to read. The
//! index may be incomplete.

use quorate_clients::sigstore::reader::{RekorReader, UnverifiedTreeHead};
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::attestation::signer::SanPattern;
use quorate_verify::attestation::{AcceptedSigner, CertificateIdentity, SubjectAlternativeName};
use quorate_verify::monitor::entry::LogEntrySigner;
use quorate_verify::monitor::state::LogEntryId;
use quorate_verify::monitor::watch::BuilderSignature;
use quorate_verify::monitor::{BuilderWatchList, MonitorState, entry};
use quorate_verify::policy::Policy;

/// The number of entries in one request.
const ENTRIES_PER_REQUEST: usize = 10;
/// The number of older entries to search for a URI that the index must contain.
const URI_PROBE_ENTRIES: u64 = 100;
/// The maximum number of known entries in the state, which is limited to 4 MiB.
const MAX_KNOWN_ENTRIES: usize = 150_000;
/// A Rekor v1 adds an entry to its index after it has logged it. So a search also reports unknown entries that are up to
/// this many entries older than the last search.
const INDEX_LAG_ENTRIES: u64 = 100_000;
/// The ID of no entry. In the state, it shows that there was a search, also if that search found nothing.
const SEARCHED_MARKER: LogEntryId = [0; 16];

/// The signatures of the builders from the entry `from` on, each with its index in the log. Skips entries that are known
/// in `state`.
pub(super) async fn search_rekor_index(
    reader: &RekorReader,
    shard: &UnverifiedTreeHead,
    policy: &Policy,
    watch: &BuilderWatchList,
    from: u64,
    state: &mut MonitorState,
) -> Result<Vec<(u64, BuilderSignature)>, Error> {
    let mut new_ids: Vec<(LogEntryId, String)> = Vec::new();
    let mut has_uri_index = false;
    for signer in policy.builders().iter().flat_map(|builder| &builder.credentials).map(|one| &one.may_sign) {
        let ids = match signer {
            AcceptedSigner::Key(key) => reader.search_by_key(key).await?,
            AcceptedSigner::Certificate(matcher) => {
                let name = to_exact_san(&matcher.san).ok_or_else(|| {
                    unsearchable_log_error(&format!(
                        "the index has no patterns, such as `{}`",
                        matcher.san.glob().as_str()
                    ))
                })?;
                let ids = reader.search_by_name(&name).await?;
                if ids.is_empty() && matches!(name, SubjectAlternativeName::Uri(_)) && !has_uri_index {
                    has_uri_index = can_search_by_uri(reader, shard, from).await?;
                    if !has_uri_index {
                        return Err(unsearchable_log_error(
                            "this version of Rekor does not find the names of CI jobs",
                        ));
                    }
                }
                ids
            }
        };

        for id in ids {
            let short_id = to_short_entry_id(&id)
                .ok_or_else(|| unsearchable_log_error("the index contains invalid entry IDs"))?;
            if !state.searched.contains(&short_id) && !new_ids.iter().any(|(known, _)| *known == short_id) {
                new_ids.push((short_id, id));
            }
        }
    }

    if state.searched.len() + new_ids.len() > MAX_KNOWN_ENTRIES {
        return Err(unsearchable_log_error(&format!(
            "the builders have more than {MAX_KNOWN_ENTRIES} signatures there"
        )));
    }

    let is_first_search = state.searched.is_empty();
    let from = if is_first_search { from } else { from.saturating_sub(INDEX_LAG_ENTRIES) };
    let mut found = Vec::new();
    for batch in new_ids.chunks(ENTRIES_PER_REQUEST) {
        let ids: Vec<String> = batch.iter().map(|(_, id)| id.clone()).collect();
        for (index, entry) in reader.fetch_entries_by_id(&ids).await? {
            if let Some(signature) = watch.find_builder_signature(&entry)
                && index >= from
            {
                found.push((index, signature));
            }
        }
    }

    state.searched.extend(new_ids.into_iter().map(|(short_id, _)| short_id).chain([SEARCHED_MARKER]));
    Ok(found)
}

fn unsearchable_log_error(why: &str) -> Error {
    Error::undecided(format!("the log has too many new entries to read, and cannot be searched: {why}")).hint(
        "sign in a Rekor v2, and accept only that in the policy: `transparency = \"rekor-v2\"` in `[trust.default]`",
    )
}

/// The only name that a pattern matches; `None` if it matches several.
fn to_exact_san(pattern: &SanPattern) -> Option<SubjectAlternativeName> {
    let text = pattern.glob().as_str();
    if text.contains('*') {
        return None;
    }

    Some(match pattern {
        SanPattern::Email(_) => SubjectAlternativeName::Email(text.to_owned()),
        SanPattern::Uri(_) => SubjectAlternativeName::Uri(text.to_owned()),
    })
}

/// The first half of the hash, which is the last part of an entry ID.
fn to_short_entry_id(id: &str) -> Option<LogEntryId> {
    let hash = Digest::from_hex(&id.get(id.len().checked_sub(64)?..)?.to_ascii_lowercase()).ok()?;
    hash.as_bytes().first_chunk().copied()
}

/// Whether the index finds certificates by URI. Older versions of Rekor return an empty list instead of an error, so this
/// searches for the URI of an older entry.
async fn can_search_by_uri(
    reader: &RekorReader,
    shard: &UnverifiedTreeHead,
    before: u64,
) -> Result<bool, Error> {
    let first = before.saturating_sub(shard.before).saturating_sub(URI_PROBE_ENTRIES);
    for part in reader.batches(first, first + URI_PROBE_ENTRIES) {
        for entry in reader.fetch_entries(shard, part).await? {
            let signers = entry::parse_log_entry(&entry).map(|(_, signers)| signers).unwrap_or_default();
            for certificate in signers {
                let LogEntrySigner::Certificate(certificate) = certificate else { continue };
                if let Ok(CertificateIdentity { san: name @ SubjectAlternativeName::Uri(_), .. }) =
                    CertificateIdentity::from_der(&certificate)
                {
                    return Ok(!reader.search_by_name(&name).await?.is_empty());
                }
            }
        }
    }
    Ok(false)
}
