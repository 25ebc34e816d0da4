//! Checkpoints that other monitors received.

use serde_json::{Deserializer, Value};

/// The checkpoints in a text, which is a plain checkpoint or the output of `monitor -o json`.
///
/// # Errors
/// When the text is malformed or has no checkpoint.
pub fn extract_checkpoints(text: &str) -> Result<Vec<String>, String> {
    if !text.trim_start().starts_with('{') {
        // A checkpoint has its signatures after an empty line.
        let signed = text.replace("\r\n", "\n");
        return if signed.contains("\n\n") {
            Ok(vec![signed])
        } else {
            Err("it is not a checkpoint".to_owned())
        };
    }

    let mut found = Vec::new();
    for document in Deserializer::from_str(text).into_iter::<Value>() {
        let document = document.map_err(|error| format!("it is not JSON: {error}"))?;
        let logs = document["logs"].as_array().into_iter().flatten();
        found.extend(logs.filter_map(|log| log["checkpoint"].as_str()).map(str::to_owned));
    }

    found.retain(|checkpoint| !checkpoint.is_empty());
    if found.is_empty() { Err("it has no checkpoint".to_owned()) } else { Ok(found) }
}

#[cfg(test)]
mod tests {
    use super::extract_checkpoints;

    #[test]
    fn a_checkpoint_is_taken_as_it_is_or_from_a_report() {
        let note = "log.test\n4\nAAAA\n\n\u{2014} log.test BBBB\n";
        assert_eq!(extract_checkpoints(note), Ok(vec![note.to_owned()]));
        assert_eq!(extract_checkpoints(&note.replace('\n', "\r\n")), Ok(vec![note.to_owned()]));
        let report = serde_json::json!({ "logs": [{ "checkpoint": note }, { "checkpoint": "" }] });
        assert_eq!(extract_checkpoints(&format!("{report}\n{report}")), Ok(vec![note.to_owned(); 2]));
        for bad in ["", "log.test\n4\n", "{}", "{\"logs\":", "{\"logs\":[{\"checkpoint\":\"\"}]}"] {
            assert!(extract_checkpoints(bad).is_err(), "{bad}");
        }
    }
}
