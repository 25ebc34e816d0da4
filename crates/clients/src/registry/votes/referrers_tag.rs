//! The referrers tag, an index for registries without the referrers API (distribution-spec, "Referrers Tag
//! Schema"). All tools write to it.
//!
//! Registries have no atomic update, so concurrent writers can lose entries
//! (<https://github.com/google/go-containerregistry/issues/2205>). `quorate` therefore stores votes under its own
//! tags, and only updates this index for other tools.

use std::collections::BTreeSet;

use quorate_image::attachment::{PREDICATE_TYPE_ANNOTATION, to_referrer_descriptor};
use quorate_types::limits::{MAX_MANIFEST_BYTES, MAX_REFERRERS};
use quorate_types::oci::json::{JsonShape, parse_strict};
use quorate_types::oci::{Descriptor, Digest, Manifest, Repository, Tag, media_type};
use quorate_verify::attestation::predicate::BUILD_V1;
use serde_json::{Value, json};

use crate::http::retry::{RetryAdvice, RetryPolicy};
use crate::registry::Registry;
use crate::registry::distribution::manifest::{FetchedManifest, RawManifest};
use crate::registry::distribution::referrers::parse_index_entries;
use crate::registry::distribution::tag_requests::{SeenTag, TagPutError, TagPutRequest};
use crate::registry::error::RegistryError;
use crate::registry::transport::request::HttpCaches;
use crate::registry::transport::write_record::WriteRecord;

/// The referrers tag of a subject, `sha256-<hex>`.
pub fn referrers_tag_for(subject: Digest) -> Option<Tag> {
    format!("sha256-{}", subject.to_hex()).parse().ok()
}

impl Registry {
    /// The entries of the referrers tag. They only tell where to look, because anyone with push access can
    /// write there.
    ///
    /// If the tag names another document than a list, it has no entries. On GitLab, such a tag can be an
    /// alias of the image (<https://github.com/oras-project/oras-go/issues/1396>).
    ///
    /// # Errors
    /// When the tag cannot be read, or the response is not JSON.
    pub async fn fetch_referrers_tag(
        &self,
        repository: &Repository,
        subject: Digest,
    ) -> Result<Vec<Descriptor>, RegistryError> {
        let Some(tag) = referrers_tag_for(subject) else {
            return Ok(Vec::new());
        };
        let Some(found) = self
            .fetch_manifest_up_to(&repository.at_tag(tag), MAX_MANIFEST_BYTES, HttpCaches::Bypass)
            .await?
        else {
            return Ok(Vec::new());
        };

        match parse_index_entries(&found.bytes) {
            // The entries of an aliased index are its images.
            _ if found.digest == subject => Ok(Vec::new()),
            Ok(entries) if entries.len() > MAX_REFERRERS => {
                let what = format!("the referrers tag of {repository}@{subject}");
                Err(RegistryError::TooMany { what, limit: MAX_REFERRERS })
            }
            Ok(entries) => Ok(entries),
            Err(_) if parse_strict(&found.bytes, &JsonShape::Any).is_ok_and(|read| read.is_object()) => {
                Ok(Vec::new())
            }
            // The response may come from a proxy or a login page.
            Err(_) => found.into_manifest().map(|_| Vec::new()),
        }
    }

    /// Removes the entries of deleted votes from the referrers tag, and returns their number. The entry of a deleted dissent
    /// stays, because `hear_all` must notice it.
    pub async fn unlist_deleted_votes(
        &self,
        repository: &Repository,
        subject: Digest,
        deleted: &BTreeSet<Digest>,
    ) -> Result<usize, RegistryError> {
        let Some(tag) = referrers_tag_for(subject) else { return Ok(0) };
        let reference = repository.at_tag(tag.clone());

        let mut removed = 0;
        let mut backoff = self.new_backoff();
        while let Some(found) = self.fetch_tag_or_late_write(&reference).await? {
            let mut index = parse_strict(&found.bytes, &JsonShape::Any).unwrap_or_default();
            let Some(entries) = index.get_mut("manifests").and_then(Value::as_array_mut) else { break };
            let count = entries.extract_if(.., |entry| is_deleted_vote(entry, deleted)).count();
            if count == 0 {
                break;
            }
            // Entries that another job has removed since the first read are gone too.
            removed = removed.max(count);

            let bytes = index.to_string().into_bytes();
            let seen = SeenTag::At(found.digest);
            let write =
                TagPutRequest { repository, tag: &tag, seen, media_type: media_type::INDEX, bytes: &bytes };
            match self.put_tag(write).await {
                Ok(()) => {
                    self.wait_for_tag(&reference, Digest::of(&bytes)).await?;
                    break;
                }
                Err(TagPutError::Changed { .. }) if backoff.wait_for_retry(RetryAdvice::Soon).await => {}
                Err(error) => return Err(error.into_failure()),
            }
        }
        Ok(removed)
    }

    /// Adds `manifests` to the referrers tag, and keeps all existing entries.
    ///
    /// # Errors
    /// The reason as text. Only other tools need this entry, so a failure is not fatal.
    pub async fn add_to_referrers_tag(
        &self,
        repository: &Repository,
        subject: Digest,
        manifests: &[&Manifest],
    ) -> Result<(), String> {
        let tag = referrers_tag_for(subject).ok_or_else(|| "its name is not a valid tag".to_owned())?;
        let to_message = |error: RegistryError| error.to_string();
        let reference = repository.at_tag(tag.clone());
        let read_index = async || {
            let found = self.fetch_tag_or_late_write(&reference).await.map_err(to_message)?;
            match found.map(FetchedManifest::into_manifest).transpose().map_err(to_message)? {
                Some(raw) if raw.digest == subject => Err("the tag names the image itself".to_owned()),
                index => Ok(index),
            }
        };

        let mut index = read_index().await?;
        let mut delays = RetryPolicy::REGISTRY.delays();
        while let Some(bytes) = add_missing_entries(index.as_ref(), manifests)? {
            let delay = delays.next().ok_or("other clients write to it at the same time")?;
            self.keep_own_manifest(&bytes);
            let seen = SeenTag::from_read(index.as_ref().map(|index| index.digest));
            let write =
                TagPutRequest { repository, tag: &tag, seen, media_type: media_type::INDEX, bytes: &bytes };
            match self.put_tag(write).await {
                Ok(()) => {}
                Err(TagPutError::Changed { .. }) => {
                    index = read_index().await?;
                    continue;
                }
                Err(TagPutError::Failed(error)) => return Err(to_message(error)),
            }

            // A concurrent writer that read the old index may overwrite this entry. The read after the wait detects
            // that.
            tokio::time::sleep(delay).await;
            let previous_index = std::mem::replace(&mut index, read_index().await?);
            // The write is not visible yet. Repeating it could only overwrite the entries of other writers.
            if index == previous_index {
                WriteRecord::for_tag(&reference).try_store(Digest::of(&bytes));
                break;
            }
        }
        Ok(())
    }
}

/// Whether an entry of the referrers tag names a build statement whose manifest is in `deleted`.
fn is_deleted_vote(entry: &Value, deleted: &BTreeSet<Digest>) -> bool {
    let digest = entry["digest"].as_str().and_then(|digest| digest.parse::<Digest>().ok());
    entry["annotations"][PREDICATE_TYPE_ANNOTATION] == BUILD_V1
        && digest.is_some_and(|digest| deleted.contains(&digest))
}

/// The index with `manifests` added; `None` if it contains all of them already.
fn add_missing_entries(
    current: Option<&RawManifest>,
    manifests: &[&Manifest],
) -> Result<Option<Vec<u8>>, String> {
    let mut index = match current {
        None => json!({"schemaVersion": 2, "mediaType": media_type::INDEX, "manifests": []}),
        Some(raw) if raw.media_type == media_type::INDEX => {
            parse_strict(&raw.bytes, &JsonShape::Any).map_err(|error| error.to_string())?
        }
        Some(raw) => return Err(format!("it is a {}, not an index", raw.media_type)),
    };

    if let Some(list @ Value::Null) = index.get_mut("manifests") {
        *list = json!([]);
    }
    let entries = index
        .get_mut("manifests")
        .and_then(Value::as_array_mut)
        .ok_or_else(|| "it contains no `manifests`".to_owned())?;

    let count_before = entries.len();
    for new in manifests.iter().map(|manifest| to_referrer_descriptor(manifest)) {
        if entries.iter().all(|entry| entry.get("digest") != Some(&json!(new.digest))) {
            entries.push(json!({
                "mediaType": new.media_type,
                "digest": new.digest,
                "size": new.size,
                "artifactType": new.artifact_type,
                "annotations": new.annotations,
            }));
        }
    }

    if entries.len() == count_before {
        return Ok(None);
    }
    if entries.len() > MAX_REFERRERS {
        return Err(format!("it is full: {MAX_REFERRERS} entries"));
    }

    let bytes = serde_json::to_vec(&index).map_err(|error| error.to_string())?;
    if bytes.len() as u64 > MAX_MANIFEST_BYTES {
        return Err("it would be larger than 4 MiB".to_owned());
    }
    Ok(Some(bytes))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn existing_entries_are_kept() {
        let subject = Descriptor::from_content(media_type::MANIFEST, b"subject");
        let annotations = BTreeMap::from([("k".to_owned(), "v".to_owned())]);
        let ours = Manifest::new_referrer(
            media_type::BUNDLE,
            Descriptor::from_content(media_type::BUNDLE, b"{}"),
            &subject,
            annotations,
        )
        .unwrap();
        let raw = |text: &str| RawManifest {
            bytes: text.as_bytes().to_vec(),
            digest: Digest::of(text.as_bytes()),
            media_type: media_type::INDEX.to_owned(),
        };
        let theirs = raw(
            r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[{"mediaType":"x/y","digest":"sha512:00","size":1,"new":true}],"annotations":{"a":"b"}}"#,
        );
        let bytes = add_missing_entries(Some(&theirs), &[&ours]).unwrap().unwrap();
        let index: Value = serde_json::from_slice(&bytes).unwrap();
        assert_eq!(index["annotations"]["a"], "b");
        assert_eq!(index["manifests"][0]["new"], true);
        assert_eq!(index["manifests"][1]["artifactType"], media_type::BUNDLE);
        assert_eq!(index["manifests"][1]["annotations"]["k"], "v");
        let again = raw(std::str::from_utf8(&bytes).unwrap());
        assert_eq!(add_missing_entries(Some(&again), &[&ours]), Ok(None));
        let bytes = add_missing_entries(None, &[&ours]).unwrap().unwrap();
        assert_eq!(parse_index_entries(&bytes).unwrap().len(), 1);
        assert_eq!(
            add_missing_entries(Some(&raw(r#"{"manifests":null}"#)), &[&ours])
                .unwrap()
                .map(|b| parse_index_entries(&b).unwrap().len()),
            Some(1)
        );
        assert!(add_missing_entries(Some(&raw(r#"{"layers":[]}"#)), &[&ours]).is_err());
    }
}
