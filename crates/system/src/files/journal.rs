//! The journal of a promotion: a line of JSON for each step, written to disk before the next step.
//!
//! It explains an interrupted run. The next run reports which images the tags named before. No tag is written
//! or restored because of a journal.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_types::text::truncate_explanation;
use serde_json::{Value, json};

use super::{blame_folder, parent_folder};
use crate::clock;

/// The `mediaType` of the first line of each run.
const JOURNAL_MEDIA_TYPE: &str = "application/vnd.quorate.journal.v1+json";
/// The most bytes of a journal: 4 MiB.
const MAX_JOURNAL_BYTES: u64 = 4 << 20;

/// The images that tags named before an interrupted run wrote them.
pub type TagsBeforeInterruption = BTreeMap<Tag, Option<Digest>>;

/// The release and the policy that a journal is for.
#[derive(Debug, Clone, Copy)]
pub struct JournalSubject<'a> {
    /// The repository of the tags.
    pub repository: &'a Repository,
    /// The digest of the release.
    pub digest: Digest,
    /// The digest of the policy.
    pub policy: Digest,
}

/// An open journal. Without a file, nothing is written.
#[derive(Debug, Default)]
pub struct Journal(Option<(PathBuf, LockedFile)>);

/// A file that is unlocked when it is dropped. Closing it is not enough: a child process that another thread is starting
/// has a copy of the descriptor.
#[derive(Debug)]
struct LockedFile(File);

impl Drop for LockedFile {
    fn drop(&mut self) {
        let _ = self.0.unlock();
    }
}

impl Journal {
    /// Opens or creates a journal, and reads the steps of earlier runs. An incomplete last line is removed.
    ///
    /// # Errors
    /// When the file is not a journal, belongs to another release or policy, is in use by another run, or
    /// cannot be read or written.
    pub fn open(path: &Path, subject: JournalSubject<'_>) -> Result<(Self, TagsBeforeInterruption), Error> {
        Self::open_for(path, subject, Some(subject.policy))
    }

    /// Like [`Self::open`], for a run that follows a branch. Its earlier runs may have had other policies.
    ///
    /// # Errors
    /// Like [`Self::open`].
    pub fn open_after_any_policy(
        path: &Path,
        subject: JournalSubject<'_>,
    ) -> Result<(Self, TagsBeforeInterruption), Error> {
        Self::open_for(path, subject, None)
    }

    fn open_for(
        path: &Path,
        subject: JournalSubject<'_>,
        earlier_policy: Option<Digest>,
    ) -> Result<(Self, TagsBeforeInterruption), Error> {
        let shown_path = path.display();
        let failed = |error: std::io::Error| {
            let unusable = Error::invalid_request(format!("cannot use the journal `{shown_path}`"));
            blame_folder(unusable, error, parent_folder(path), "`--journal`")
        };

        let file = OpenOptions::new().read(true).append(true).create(true).open(path).map_err(failed)?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                Error::undecided(format!("another run writes the journal `{shown_path}`"))
                    .hint("wait until the other run has ended")
            }
            TryLockError::Error(error) => failed(error),
        })?;
        let file = LockedFile(file);

        let mut bytes = Vec::new();
        (&file.0).take(MAX_JOURNAL_BYTES + 1).read_to_end(&mut bytes).map_err(failed)?;
        let complete_length = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);

        let refused = |reason: Reason, why: String| {
            Error::invalid_request(format!("the journal `{shown_path}` is refused ({reason}): {why}"))
                .hint("use another file: a journal belongs to one release and one policy")
        };
        if bytes.len() as u64 > MAX_JOURNAL_BYTES {
            return Err(refused(Reason::JournalMalformed, "it is larger than 4 MiB".to_owned()));
        }
        // A file without a complete line is not a journal, and is not truncated.
        if complete_length == 0 && !bytes.is_empty() {
            return Err(refused(Reason::JournalMalformed, "it has no complete line".to_owned()));
        }

        let earlier = parse_unfinished_writes(
            bytes.get(..complete_length).unwrap_or_default(),
            subject,
            earlier_policy,
        )
        .map_err(|(reason, why)| refused(reason, why))?;
        file.0.set_len(complete_length as u64).map_err(failed)?;

        let mut journal = Self(Some((path.to_owned(), file)));
        let JournalSubject { repository, digest, policy } = subject;
        journal.append_step(
            "begin",
            json!({
                "mediaType": JOURNAL_MEDIA_TYPE,
                "image": { "repository": repository.to_string(), "digest": digest },
                "policy": { "digest": policy },
            }),
        )?;
        Ok((journal, earlier))
    }

    /// Adds a line, and waits until it is on disk.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn append_step(&mut self, step: &str, fields: Value) -> Result<(), Error> {
        let Some((path, LockedFile(file))) = &mut self.0 else { return Ok(()) };

        let mut line = json!({ "step": step, "time": clock::now().to_string() });
        if let (Value::Object(line), Value::Object(fields)) = (&mut line, fields) {
            line.extend(fields);
        }

        file.write_all(format!("{line}\n").as_bytes()).and_then(|()| file.sync_data()).map_err(|error| {
            let unwritable = Error::undecided(format!("cannot write the journal `{}`", path.display()));
            blame_folder(unwritable, error, parent_folder(path), "`--journal`")
        })
    }

    /// Records which images the tags name before they are written.
    ///
    /// # Errors
    /// When the journal cannot be written.
    pub fn record_tags_before_write<'a>(
        &mut self,
        tags: impl Iterator<Item = (&'a Tag, Option<Digest>)>,
    ) -> Result<(), Error> {
        let tags: Vec<Value> =
            tags.map(|(tag, before)| json!({ "tag": tag.as_str(), "before": before })).collect();
        if tags.is_empty() { Ok(()) } else { self.append_step("writing", json!({ "tags": tags })) }
    }
}

/// The tags that runs have written since the last successful run.
fn parse_unfinished_writes(
    bytes: &[u8],
    subject: JournalSubject<'_>,
    policy: Option<Digest>,
) -> Result<TagsBeforeInterruption, (Reason, String)> {
    let mut unfinished = TagsBeforeInterruption::new();
    let lines = bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    for (line_index, line) in lines.enumerate() {
        let malformed =
            || (Reason::JournalMalformed, format!("line {} is not a line of a journal", line_index + 1));
        let line: Value = serde_json::from_slice(line).map_err(|_| malformed())?;
        let text = |pointer: &str| line.pointer(pointer).and_then(Value::as_str);

        match text("/step").ok_or_else(malformed)? {
            "begin" => {
                if text("/mediaType") != Some(JOURNAL_MEDIA_TYPE) {
                    return Err(malformed());
                }
                let image = [
                    ("/image/repository", subject.repository.to_string()),
                    ("/image/digest", subject.digest.to_string()),
                ];
                let policy = policy.map(|policy| ("/policy/digest", policy.to_string()));
                for (pointer, expected) in image.into_iter().chain(policy) {
                    let recorded = text(pointer).ok_or_else(malformed)?;
                    if recorded != expected {
                        let mut detail = format!("it does not belong to {expected}, but to {recorded:?}");
                        if pointer == "/policy/digest" {
                            detail += ". A policy with other line ends (CRLF) has another SHA-256: check out the policy with \
                                       `eol=lf` in .gitattributes";
                        }
                        return Err((Reason::JournalOther, truncate_explanation(detail)));
                    }
                }
            }
            "writing" => {
                for entry in line.pointer("/tags").and_then(Value::as_array).ok_or_else(malformed)? {
                    let (tag, before) = parse_tag_before_write(entry).ok_or_else(malformed)?;
                    unfinished.insert(tag, before);
                }
            }
            // After a correct write, there is nothing left to report.
            "written" if line.get("right") == Some(&Value::Bool(true)) => unfinished.clear(),
            "end" if matches!(text("/outcome"), Some("moved" | "unchanged")) => unfinished.clear(),
            _ => {}
        }

        if line_index == 0 && text("/step") != Some("begin") {
            return Err(malformed());
        }
    }

    Ok(unfinished)
}

fn parse_tag_before_write(entry: &Value) -> Option<(Tag, Option<Digest>)> {
    let tag = entry.get("tag")?.as_str()?.parse().ok()?;
    let before = match entry.get("before")? {
        Value::Null => None,
        Value::String(digest) => Some(digest.parse().ok()?),
        _ => return None,
    };
    Some((tag, before))
}

#[cfg(test)]
mod tests {
    use super::*;

    struct JournalFixture {
        folder: tempfile::TempDir,
        repository: Repository,
    }

    impl JournalFixture {
        fn new() -> Self {
            Self { folder: tempfile::tempdir().unwrap(), repository: "ghcr.io/acme/app".parse().unwrap() }
        }

        fn path(&self) -> PathBuf {
            self.folder.path().join("journal")
        }

        fn open(&self, release: &[u8], policy: &[u8]) -> Result<(Journal, TagsBeforeInterruption), Error> {
            let (digest, policy) = (Digest::of(release), Digest::of(policy));
            Journal::open(&self.path(), JournalSubject { repository: &self.repository, digest, policy })
        }

        fn record_latest(journal: &mut Journal, before: Option<Digest>) {
            let tags = json!([{ "tag": "latest", "before": before }]);
            journal.append_step("writing", json!({ "tags": tags })).unwrap();
        }
    }

    #[test]
    fn earlier_tags_are_reported_until_a_run_succeeds() {
        let fixture = JournalFixture::new();
        let old = Some(Digest::of(b"old"));
        let (mut journal, earlier) = fixture.open(b"new", b"policy").unwrap();
        assert!(earlier.is_empty());
        JournalFixture::record_latest(&mut journal, old);
        assert!(fixture.open(b"new", b"policy").unwrap_err().to_string().contains("another run"));
        drop(journal);
        let latest: Tag = "latest".parse().unwrap();
        for outcome in ["refused", "undecided", "moved"] {
            let (mut journal, earlier) = fixture.open(b"new", b"policy").unwrap();
            assert_eq!(earlier, TagsBeforeInterruption::from([(latest.clone(), old)]), "{outcome}");
            journal.append_step("end", json!({ "outcome": outcome })).unwrap();
        }
        assert!(fixture.open(b"new", b"policy").unwrap().1.is_empty());
    }

    #[test]
    fn an_incomplete_last_line_is_removed() {
        let fixture = JournalFixture::new();
        let (mut journal, _) = fixture.open(b"new", b"policy").unwrap();
        JournalFixture::record_latest(&mut journal, None);
        drop(journal);
        let whole = std::fs::read(fixture.path()).unwrap();
        std::fs::write(fixture.path(), [&whole[..], b"{\"step\":\"wri"].concat()).unwrap();
        assert_eq!(fixture.open(b"new", b"policy").unwrap().1.len(), 1);
        let text = std::fs::read_to_string(fixture.path()).unwrap();
        assert!(text.lines().all(|line| serde_json::from_str::<Value>(line).is_ok()), "{text}");
    }

    #[test]
    fn a_journal_of_another_release_or_policy_is_refused() {
        let fixture = JournalFixture::new();
        drop(fixture.open(b"new", b"policy").unwrap());
        for (release, policy) in [(&b"other"[..], &b"policy"[..]), (b"new", b"other")] {
            let error = fixture.open(release, policy).unwrap_err();
            assert!(error.to_string().contains("journal-other"), "{error}");
        }
        let begin = std::fs::read_to_string(fixture.path()).unwrap();
        let long = begin.replace("ghcr.io", &"x".repeat(100_000));
        std::fs::write(fixture.path(), &long).unwrap();
        let error = fixture.open(b"new", b"policy").unwrap_err().to_string();
        assert!(error.contains("journal-other") && error.len() < 2_000, "{} bytes", error.len());
        for text in
            ["no journal", "{\"step\":\"begin\"", "no journal\n", "{}\n", "{\"step\":\"end\"}\n", "[]\n"]
        {
            std::fs::write(fixture.path(), text).unwrap();
            let error = fixture.open(b"new", b"policy").unwrap_err();
            assert!(error.to_string().contains("journal-malformed"), "{text}: {error}");
            assert_eq!(std::fs::read_to_string(fixture.path()).unwrap(), text, "the file is unchanged");
        }
    }
}
