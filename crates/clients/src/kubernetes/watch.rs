//! The stream of changes that a watch request returns: one line of JSON for each event.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::error::{KubernetesError, KubernetesStatus};
use super::metadata::ObjectMetadata;

/// The size limit of an event. An object has at most 3 MiB.
const MAX_EVENT_BYTES: usize = 8 << 20;

/// A change in a collection.
#[derive(Debug, PartialEq, Eq)]
pub enum WatchEvent<T> {
    /// The object was created or updated.
    Changed(T),
    Deleted(T),
    /// Nothing has changed up to this resource version.
    Bookmark(String),
}

/// A running watch request.
pub struct WatchStream {
    response: reqwest::Response,
    /// The received bytes that are not parsed yet.
    buffer: Vec<u8>,
}

impl WatchStream {
    pub(super) fn new(response: reqwest::Response) -> Self {
        Self { response, buffer: Vec::new() }
    }

    /// Waits for the next event. Returns `None` when the server ends the watch.
    pub async fn next_event<T: DeserializeOwned>(
        &mut self,
    ) -> Result<Option<WatchEvent<T>>, KubernetesError> {
        let mut searched = 0;
        loop {
            if let Some(end) = self.buffer.iter().skip(searched).position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.buffer.drain(..=searched + end).collect();
                return parse_watch_event(&line).map(Some);
            }

            searched = self.buffer.len();
            if searched > MAX_EVENT_BYTES {
                return Err(KubernetesError::TooLarge(MAX_EVENT_BYTES));
            }

            let Some(chunk) = self.response.chunk().await? else { return Ok(None) };
            self.buffer.extend_from_slice(&chunk);
        }
    }
}

fn parse_watch_event<T: DeserializeOwned>(line: &[u8]) -> Result<WatchEvent<T>, KubernetesError> {
    #[derive(Deserialize)]
    #[serde(tag = "type", content = "object", rename_all = "UPPERCASE", expecting = "a watch event")]
    enum RawWatchEvent {
        Added(Value),
        Modified(Value),
        Deleted(Value),
        Bookmark { metadata: ObjectMetadata },
        Error(KubernetesStatus),
    }

    Ok(match serde_json::from_slice(line)? {
        RawWatchEvent::Added(object) | RawWatchEvent::Modified(object) => {
            WatchEvent::Changed(serde_json::from_value(object)?)
        }
        RawWatchEvent::Deleted(object) => WatchEvent::Deleted(serde_json::from_value(object)?),
        RawWatchEvent::Bookmark { metadata } => WatchEvent::Bookmark(metadata.resource_version),
        RawWatchEvent::Error(KubernetesStatus { code, message }) => {
            return Err(KubernetesError::Refused { status: code, message });
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_type_of_event_is_parsed() {
        let parse = |kind: &str, object: &str| {
            parse_watch_event::<u8>(format!("{{\"type\":\"{kind}\",\"object\":{object}}}\n").as_bytes())
        };
        assert_eq!(parse("ADDED", "1").unwrap(), WatchEvent::Changed(1));
        assert_eq!(parse("MODIFIED", "2").unwrap(), WatchEvent::Changed(2));
        assert_eq!(parse("DELETED", "3").unwrap(), WatchEvent::Deleted(3));
        let bookmark = r#"{"kind":"Pod","metadata":{"resourceVersion":"7","creationTimestamp":null}}"#;
        assert_eq!(parse("BOOKMARK", bookmark).unwrap(), WatchEvent::Bookmark("7".to_owned()));
        let expired = r#"{"kind":"Status","code":410,"message":"too old resource version"}"#;
        assert_eq!(parse("ERROR", expired).unwrap_err().status(), Some(410));
        assert!(matches!(parse("OTHER", "1"), Err(KubernetesError::Malformed(_))));
    }
}
