//! `explain` knows the words of the reports.

use std::collections::BTreeSet;

use quorate_support::{AMD64, OTHER_NAR_HASH, TestEnv};
use serde_json::Value;

use super::texts::read;

/// The values of each list in the schemas that has the value `member`.
fn collect_words_next_to<'a>(schema: &'a Value, member: &str, words: &mut BTreeSet<&'a str>) {
    match schema {
        Value::Array(list) if list.contains(&member.into()) => {
            words.extend(list.iter().filter_map(Value::as_str));
        }
        Value::Array(list) => list.iter().for_each(|part| collect_words_next_to(part, member, words)),
        Value::Object(fields) => fields.values().for_each(|part| collect_words_next_to(part, member, words)),
        _ => {}
    }
}

#[test]
fn explain_knows_each_word_of_a_refusal() {
    let schemas: Value = ["common", "verify", "status", "audit"]
        .iter()
        .map(|name| serde_json::from_str::<Value>(&read(&format!("schemas/{name}.v1.json"))).unwrap())
        .collect();
    let mut words = BTreeSet::new();
    for member in ["short", "rejected", "disputed", "uncovered"] {
        collect_words_next_to(&schemas, member, &mut words);
        assert!(words.contains(member), "{member}");
    }

    // For conflicting votes, text and JSON have different words.
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "1");
    let other = ["--nar-hash", OTHER_NAR_HASH, "--no-attach", "--vote-out", "vote.json"];
    env.attest(&release, "github", AMD64.1, &other).exits(0);
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
    let refusal = env.quorate(&["verify", &release.reference, "--votes", "vote.json"]).exits(1).stdout;
    assert!(refusal.contains("refused: conflicting votes") && refusal.contains("! conflicting"), "{refusal}");
    words.extend(["conflicting", "conflicting votes", "votes are missing", "no rule"]);

    let is_no_refusal = |word: &&str| ["counted", "released", "ready", "other", "exempt"].contains(word);
    for word in words.into_iter().filter(|word| !is_no_refusal(word)) {
        assert!(env.quorate(&["explain", word]).exits(0).stdout.contains("fix:"), "{word}");
    }
    env.quorate(&["explain", "shorter"]).exits(2);
}
