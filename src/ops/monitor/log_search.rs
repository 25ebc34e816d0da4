//! Searches the index of a Rekor v1 for the keys and names of builders, if the log has too many new entries to read. The
//! index may be incomplete.

use std::collections::BTreeMap;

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

/// The result of a search in the index of a log.
pub(super) struct IndexSearchResult {
    /// The new signatures of builders, each with its index in the log.
    pub(super) signatures: Vec<(u64, BuilderSignature)>,
    /// Why the index cannot list the signatures of one of the builders. The other builders were still searched for.
    pub(super) gap: Option<Error>,
}

/// Searches for the signatures of the builders from the entry `from` on. Skips entries that are known in `state`.
pub(super) async fn search_rekor_index(
    reader: &RekorReader,
    shard: &UnverifiedTreeHead,
    policy: &Policy,
    watch: &BuilderWatchList,
    from: u64,
    state: &mut MonitorState,
) -> Result<IndexSearchResult, Error> {
    let ListedEntries { mut ids, gap } = list_entries_of_builders(reader, shard, policy, from).await?;
    ids.retain(|short_id, _| !state.searched.contains(short_id));
    if state.searched.len() + ids.len() > MAX_KNOWN_ENTRIES {
        return Err(unsearchable_log_error(&format!(
            "the builders have more than {MAX_KNOWN_ENTRIES} signatures there"
        )));
    }

    let is_first_search = state.searched.is_empty();
    let from = if is_first_search { from } else { from.saturating_sub(INDEX_LAG_ENTRIES) };
    let (short_ids, full_ids): (Vec<_>, Vec<_>) = ids.into_iter().unzip();
    let mut signatures = Vec::new();
    for batch in full_ids.chunks(ENTRIES_PER_REQUEST) {
        for (index, entry) in reader.fetch_entries_by_id(batch).await? {
            if let Some(signature) = watch.find_builder_signature(&entry)
                && index >= from
            {
                signatures.push((index, signature));
            }
        }
    }
    signatures.sort_by_key(|(index, _)| *index);

    state.searched.extend(short_ids.into_iter().chain([SEARCHED_MARKER]));
    Ok(IndexSearchResult { signatures, gap })
}

/// The entries that an index lists for the builders of a policy.
struct ListedEntries {
    /// The full ID for each short ID.
    ids: BTreeMap<LogEntryId, String>,
    gap: Option<Error>,
}

async fn list_entries_of_builders(
    reader: &RekorReader,
    shard: &UnverifiedTreeHead,
    policy: &Policy,
    from: u64,
) -> Result<ListedEntries, Error> {
    let mut ids = BTreeMap::new();
    let mut gap = None;
    let mut has_searched_uri = false;
    let mut has_found_uri = false;

    for signer in policy.builders().iter().flat_map(|builder| &builder.credentials).map(|one| &one.may_sign) {
        let listed = match signer {
            AcceptedSigner::Key(key) => reader.search_by_key(key).await?,
            AcceptedSigner::Certificate(matcher) => {
                let Some(name) = to_exact_san(&matcher.san) else {
                    let why = format!("the index has no patterns, such as `{}`", matcher.san.glob().as_str());
                    gap.get_or_insert_with(|| unsearchable_log_error(&why));
                    continue;
                };
                let listed = reader.search_by_name(&name).await?;
                if matches!(name, SubjectAlternativeName::Uri(_)) {
                    has_searched_uri = true;
                    has_found_uri |= !listed.is_empty();
                }
                listed
            }
        };

        for id in listed {
            let short_id = to_short_entry_id(&id)
                .ok_or_else(|| unsearchable_log_error("the index contains invalid entry IDs"))?;
            ids.insert(short_id, id);
        }
    }

    if gap.is_none() && has_searched_uri && !has_found_uri {
        gap = probe_search_by_uri(reader, shard, from).await?;
    }
    Ok(ListedEntries { ids, gap })
}

fn unsearchable_log_error(why: &str) -> Error {
    Error::undecided(format!("the log has too many new entries to read, and cannot be searched in full: {why}")).hint_policy_change(
        "sign in a Rekor v2, and accept only that in the policy: `transparency = \"rekor-v2\"` in `[trust.default]`. \
         Earlier votes in a Rekor v1 then stop counting, so preview that with `quorate status --new-policy FILE`",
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

/// The reason to doubt that the index finds certificates by URI, if there is one. Older versions of Rekor return an empty
/// list instead of an error, so this searches for the URI of an older entry.
async fn probe_search_by_uri(
    reader: &RekorReader,
    shard: &UnverifiedTreeHead,
    before: u64,
) -> Result<Option<Error>, Error> {
    let why = match find_logged_uri(reader, shard, before).await? {
        Some(name) if !reader.search_by_name(&name).await?.is_empty() => return Ok(None),
        Some(_) => "this version of Rekor does not find the names of CI jobs",
        None => "no keyless builder is in the index yet, and some versions of Rekor never find one",
    };
    Ok(Some(unsearchable_log_error(why)))
}

/// The URI in any certificate that was logged shortly before the entry `before`.
async fn find_logged_uri(
    reader: &RekorReader,
    shard: &UnverifiedTreeHead,
    before: u64,
) -> Result<Option<SubjectAlternativeName>, Error> {
    let first = before.saturating_sub(shard.before).saturating_sub(URI_PROBE_ENTRIES);
    for part in reader.batches(first, first + URI_PROBE_ENTRIES) {
        for entry in reader.fetch_entries(shard, part).await? {
            let signers = entry::parse_log_entry(&entry).map_or_default(|(_, signers)| signers);
            for certificate in signers {
                let LogEntrySigner::Certificate(certificate) = certificate else { continue };
                if let Ok(CertificateIdentity { san: name @ SubjectAlternativeName::Uri(_), .. }) =
                    CertificateIdentity::from_der(&certificate)
                {
                    return Ok(Some(name));
                }
            }
        }
    }
    Ok(None)
}
