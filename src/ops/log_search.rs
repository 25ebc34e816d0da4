//! Searches the index of a Rekor v1 for the keys and names of builders, if the log has too many new entries to read. The
//! index may be incomplete.

use crate::attestation::signer::SanPattern;
use crate::attestation::{AcceptedSigner, CertificateIdentity, SubjectAlternativeName};
use crate::error::Error;
use crate::monitor::entry::{self, LogEntrySigner};
use crate::monitor::state::LogEntryId;
use crate::monitor::watch::BuilderSignature;
use crate::monitor::{BuilderWatchList, MonitorState};
use crate::oci::Digest;
use crate::policy::Policy;
use crate::sigstore::reader::{Reader, Shown};

/// The number of entries in one request.
const AT_ONCE: usize = 10;
/// The number of older entries to search for a URI that the index must contain.
const SAMPLE: u64 = 100;
/// The maximum number of known entries in the state, which is limited to 4 MiB.
const MAX_KNOWN_ENTRIES: usize = 150_000;
/// A Rekor v1 adds an entry to its index after it has logged it. So a search also reports unknown entries that are up to
/// this many entries older than the last search.
const INDEX_LAG_ENTRIES: u64 = 100_000;
/// The ID of no entry. In the state, it shows that there was a search, also if that search found nothing.
const WAS_SEARCHED: LogEntryId = [0; 16];

/// The signatures of the builders from the entry `from` on, each with its index in the log. Skips entries that are known
/// in `state`.
pub(super) async fn search(
    reader: &Reader,
    shown: &Shown,
    policy: &Policy,
    watch: &BuilderWatchList,
    from: u64,
    state: &mut MonitorState,
) -> Result<Vec<(u64, BuilderSignature)>, Error> {
    let mut new: Vec<(LogEntryId, String)> = Vec::new();
    let mut knows_uris = false;
    for may_sign in policy.builders().iter().flat_map(|builder| &builder.credentials).map(|one| &one.may_sign)
    {
        let ids = match may_sign {
            AcceptedSigner::Key(key) => reader.with_key(key).await?,
            AcceptedSigner::Certificate(matcher) => {
                let name = exact(&matcher.san).ok_or_else(|| {
                    cannot(&format!("the index has no patterns, such as `{}`", matcher.san.glob().as_str()))
                })?;
                let ids = reader.with_name(&name).await?;
                if ids.is_empty() && matches!(name, SubjectAlternativeName::Uri(_)) && !knows_uris {
                    knows_uris = indexes_uris(reader, shown, from).await?;
                    if !knows_uris {
                        return Err(cannot("this version of Rekor does not find the names of CI jobs"));
                    }
                }
                ids
            }
        };
        for id in ids {
            let half = half_of(&id).ok_or_else(|| cannot("the index contains invalid entry IDs"))?;
            if !state.searched.contains(&half) && !new.iter().any(|(known, _)| *known == half) {
                new.push((half, id));
            }
        }
    }
    if state.searched.len() + new.len() > MAX_KNOWN_ENTRIES {
        return Err(cannot(&format!("the builders have more than {MAX_KNOWN_ENTRIES} signatures there")));
    }
    let from = if state.searched.is_empty() { from } else { from.saturating_sub(INDEX_LAG_ENTRIES) };
    let mut found = Vec::new();
    for part in new.chunks(AT_ONCE) {
        let ids: Vec<String> = part.iter().map(|(_, id)| id.clone()).collect();
        for (index, entry) in reader.named(&ids).await? {
            found.extend(
                watch.find_builder_signature(&entry).filter(|_| index >= from).map(|found| (index, found)),
            );
        }
    }
    state.searched.extend(new.into_iter().map(|(half, _)| half).chain([WAS_SEARCHED]));
    Ok(found)
}

fn cannot(why: &str) -> Error {
    Error::undecided(format!("the log has too many new entries to read, and cannot be searched: {why}")).hint(
        "sign in a Rekor v2, and accept only that in the policy: `transparency = \"rekor-v2\"` in `[trust.default]`",
    )
}

/// The only name that a pattern matches; `None` if it matches several.
fn exact(pattern: &SanPattern) -> Option<SubjectAlternativeName> {
    let text = pattern.glob().as_str();
    (!text.contains('*')).then(|| match pattern {
        SanPattern::Email(_) => SubjectAlternativeName::Email(text.to_owned()),
        SanPattern::Uri(_) => SubjectAlternativeName::Uri(text.to_owned()),
    })
}

/// The first half of the hash, which is the last part of an entry ID.
fn half_of(id: &str) -> Option<LogEntryId> {
    let hash = Digest::from_hex(&id.get(id.len().checked_sub(64)?..)?.to_ascii_lowercase()).ok()?;
    hash.as_bytes().first_chunk().copied()
}

/// Whether the index finds certificates by URI. Older versions of Rekor return an empty list instead of an error, so this
/// searches for the URI of an older entry.
async fn indexes_uris(reader: &Reader, shown: &Shown, before: u64) -> Result<bool, Error> {
    let first = before.saturating_sub(shown.before).saturating_sub(SAMPLE);
    for part in reader.parts(first, first + SAMPLE) {
        for entry in reader.entries(shown, part).await? {
            let by = entry::parse_log_entry(&entry).map(|(_, by)| by).unwrap_or_default();
            for certificate in by {
                let LogEntrySigner::Certificate(certificate) = certificate else { continue };
                if let Ok(CertificateIdentity { san: name @ SubjectAlternativeName::Uri(_), .. }) =
                    CertificateIdentity::from_der(&certificate)
                {
                    return Ok(!reader.with_name(&name).await?.is_empty());
                }
            }
        }
    }
    Ok(false)
}
