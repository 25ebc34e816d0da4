//! Commands that read the stored data of a release, and the outputs that this release printed for them.
//!
//! A question is such a command, and its answer is the JSON output.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use quorate_bed::client::get_manifest;
use quorate_bed::{CannedResponse, Fault, FaultAction, RekorV2, Tsa, trusted_root};
use quorate_support::{COMMIT, NAR_HASH, ProgramOutput};
use serde_json::{Value, json};

use super::cache_entries::{self, RootSource};
use super::folders::is_since;
use super::generate;
use super::workspace::Workspace;

/// A question: its name, the expected exit code, and the command line.
///
/// The command line can have placeholders. `DIGEST` is the first release of `acme/app`, and `WEB` is the release 1.5.0
/// of `acme/web`. `LOG` is the log that the monitor read.
type Question = (&'static str, i32, &'static str);

/// Questions for `acme/app`, in a registry with the referrers API.
const APP_QUESTIONS: &[Question] = &[
    ("verify", 0, "verify registry.example/acme/app:v1.0.0"),
    ("verify-dissent", 1, "verify registry.example/acme/app:git-2"),
    ("verify-list", 1, "verify registry.example/acme/app:stable registry.example/acme/app:git-2"),
    ("verify-attached-pack", 0, "verify registry.example/acme/app:v1.0.0 --votes-in offline-bundle"),
    ("verify-pack", 0, "verify registry.example/acme/app@DIGEST --offline-bundle pack.json"),
    ("verify-layout", 0, "verify registry.example/acme/app:v1.0.0 --layout acme/app --votes bundles"),
    ("inspect", 0, "inspect registry.example/acme/app:v1.0.0"),
    ("resolve", 0, "resolve registry.example/acme/app:stable"),
    ("attest-again", 0, "attest registry.example/acme/app:git-1-amd64 --votes bundles/garnix-amd64.json"),
    (
        "promote-again",
        0,
        "promote registry.example/acme/app:git-1 --tag v1.0.0,stable --record --key gate.key \
         --signing-config signing_config.json",
    ),
    ("assemble-descriptors", 0, "assemble registry.example/acme/app --descriptor descriptors --dry-run"),
    ("assemble-digests", 0, "assemble registry.example/acme/app --digests digests --dry-run"),
    ("assemble-metadata", 0, "assemble registry.example/acme/app --descriptor metadata.json --dry-run"),
    ("assemble-plan", 0, "assemble registry.example/acme/app:git-1 --plan plan.json --dry-run"),
    ("key", 0, "key public garnix.key"),
    ("key-encrypted", 0, "key public basement.key"),
    ("policy", 0, "policy check quorate.toml"),
    ("policy-every-field", 0, "policy check policies/every-field.toml"),
];
/// Questions for `acme/tool`, in a registry without the referrers API.
const TOOL_QUESTIONS: &[Question] = &[
    ("verify-tags", 0, "verify registry.example/acme/tool:git-1"),
    ("inspect-tags", 0, "inspect registry.example/acme/tool:git-1"),
    (
        "promote-journal",
        0,
        "promote registry.example/acme/tool:git-2 --tag stable-a,stable-b --journal journal.jsonl",
    ),
];

/// Questions for `acme/web`, which also cover clusters, release logs and the monitor.
///
/// The policy has no tag rules. The promotions depend on their order: 1.5.0 is the newest release. Then the job of
/// 1.4.0 runs again, 1.4 gets two fixes, and `main` gets a commit.
const WEB_QUESTIONS: &[Question] = &[
    ("verify-latest", 0, "verify registry.example/acme/web:latest"),
    ("anchor-verify", 0, "verify registry.example/acme/web:latest --policy anchored.toml"),
    ("anchor-status", 0, "anchor status --policy anchored.toml"),
    ("anchor-proof", 0, "anchor proof registry.example/acme/web:1.5.0 --policy anchored.toml"),
    ("audit", 0, "audit pod.yaml --cluster cluster.toml"),
    ("policy-cluster", 0, "policy check quorate.toml --cluster cluster.toml"),
    (
        "monitor",
        1,
        "monitor --state monitor.json --signature-list signed.json --log-url LOG=http://registry.example/log \
         --trusted-root log_root.json --settle 1ms --agree-within 1ms",
    ),
    #[cfg(feature = "anchor-evm")]
    ("contract-transaction", 0, "anchor transaction registry.example/acme/web:1.5.0 --policy contract.toml"),
    ("push-again", 0, "push amd64-1.5.0.tar registry.example/acme/web:git-2"),
    ("push-digest", 0, "push amd64-1.5.0.tar registry.example/acme/web"),
    ("assemble", 0, "assemble registry.example/acme/web:index registry.example/acme/web:git-2"),
    ("promote-again-version", 0, "promote registry.example/acme/web:git-2"),
    ("promote-late", 1, "promote registry.example/acme/web:git-1 --tag latest"),
    ("promote-fix-later", 0, "promote registry.example/acme/web:git-3"),
    ("promote-fix-earlier", 0, "promote registry.example/acme/web:git-4 --tag 1.4.2,latest"),
    ("promote-branch", 0, "promote registry.example/acme/web:git-5"),
];
/// States of `monitor` in version 2: after a search of a Rekor v1, and after reading a part of a Rekor v2.
const MONITOR_V2_QUESTIONS: &[Question] = &[
    (
        "monitor-searched",
        1,
        "monitor --state monitor-searched.json --log-url LOG=http://registry.example/log/searched \
         --policy policies/rebuild.toml --trusted-root searched_root.json --settle 1ms",
    ),
    (
        "monitor-partial",
        1,
        "monitor --state monitor-partial.json --log-url LOG=http://registry.example/log/partial \
         --trusted-root partial_root.json --settle 1ms",
    ),
];
/// Questions during an outage of the registry, so that only the kept votes decide.
const OUTAGE_QUESTIONS: &[Question] = &[
    ("kept-node", 0, "node verify registry.example/acme/web:1.5.0@WEB --keep node --cluster cluster.toml"),
    (
        "kept-webhook",
        0,
        "node verify registry.example/acme/web:1.5.0@WEB --keep webhook --cluster cluster.toml",
    ),
];

/// The questions for one registry.
struct QuestionSet {
    questions: &'static [Question],
    /// The repository that the registry has. With `None`, the registry returns 503.
    repository: Option<&'static str>,
    /// Whether the registry has the referrers API.
    referrers: bool,
}

/// The questions that apply to a release. Older releases stored less.
fn question_sets(release: &Path) -> Vec<QuestionSet> {
    let mut sets = vec![
        QuestionSet { questions: APP_QUESTIONS, repository: Some("acme/app"), referrers: true },
        QuestionSet { questions: TOOL_QUESTIONS, repository: Some("acme/tool"), referrers: false },
    ];
    if is_since(release, "eafd272") {
        sets.push(QuestionSet { questions: WEB_QUESTIONS, repository: Some("acme/web"), referrers: true });
        sets.push(QuestionSet { questions: OUTAGE_QUESTIONS, repository: None, referrers: true });
    }
    if is_since(release, "680d4ad") {
        sets.push(QuestionSet {
            questions: MONITOR_V2_QUESTIONS,
            repository: Some("acme/web"),
            referrers: true,
        });
    }
    sets
}

impl QuestionSet {
    fn open(&self, release: &Path) -> Workspace {
        let workspace = Workspace::open(release, self.referrers);
        match self.repository {
            Some(repository) => workspace.load_layout(repository),
            None => workspace.registry.add_fault(Fault::status(503)),
        }
        if self.repository == Some("acme/web") {
            workspace.serve_log_files();
            let operator = format!("{{\"jsonrpc\":\"2.0\",\"id\":1,\"result\":\"0x{}\"}}", "1".repeat(64));
            let chain = CannedResponse::status(200).body("application/json", operator);
            workspace.registry.add_fault(Fault::new(FaultAction::Status(chain)).path("/chain"));
            generate::write_image(&workspace, "amd64", "1.5.0");
        }
        workspace
    }

    fn command_line(&self, name: &str) -> Option<&'static str> {
        self.questions.iter().find(|(other, ..)| *other == name).map(|(.., words)| *words)
    }
}

/// A change of stored data, and the expected refusal.
///
/// The fields are the question, the file, the text before the changed character, the exit code, and a part of the
/// output.
type Tampering = (&'static str, &'static str, &'static str, i32, &'static str);

const FILE_TAMPERINGS: &[Tampering] = &[
    ("verify", "garnix.key.pub", "KEY-----\n", 2, "`quorate.toml`"),
    // An unreadable entry would only be ignored, so this changes the media type of the trusted root.
    ("verify", "trusted_root.json", "\"media", 2, "`trusted_root.json`"),
    ("verify-pack", "pack.json", "\"data\":\"", 2, "pack-malformed"),
    ("verify-layout", "bundles/garnix-amd64.json", "\"sig\":\"", 1, "signer-unknown"),
    ("attest-again", "bundles/garnix-amd64.json", "\"sig\":\"", 1, "signer-unknown"),
    ("promote-again", "signing_config.json", "signingconfig.v0.", 2, "signing configuration"),
    ("assemble-descriptors", "descriptors/app-amd64.json", "\"size\": ", 1, "descriptor-mismatch"),
    ("assemble-metadata", "metadata.json", "\"sha256:", 2, "`metadata.json`"),
    ("assemble-plan", "plan.json", "\"version\": ", 2, "`plan.json`"),
    ("key", "garnix.key", "KEY-----\n", 2, "`garnix.key`"),
    ("key-encrypted", "basement.key", "KEY-----\n", 2, "`basement.key`"),
    ("policy", "quorate.toml", "version = ", 2, "`quorate.toml`"),
    (
        "policy-every-field",
        "policies/every-field.toml",
        "transparency = \"",
        2,
        "`policies/every-field.toml`",
    ),
    ("promote-journal", "journal.jsonl", "\"digest\":\"sha256:", 2, "journal-other"),
    ("anchor-verify", "releases.tlog", "log ", 2, "`releases.tlog`"),
    ("audit", "cluster.toml", "version = ", 2, "`cluster.toml`"),
    ("monitor", "monitor.json", "\"mediaType\": \"", 2, "`monitor.json`"),
    ("monitor-searched", "monitor-searched.json", "monitor-state.v", 2, "`monitor-searched.json`"),
    ("monitor-partial", "monitor-partial.json", "monitor-state.v", 2, "`monitor-partial.json`"),
    ("kept-node", "node/heard", "\"image\":\"", 3, "registry-server-error"),
    ("kept-webhook", "webhook/heard", "\"data\":\"", 3, "registry-server-error"),
];
/// Changes of manifests in the registry. The second field is a text that selects the manifests.
const REGISTRY_TAMPERINGS: &[Tampering] = &[
    ("verify-dissent", "predicates/dissent/v1", "\"data\":\"", 3, "registry-digest-mismatch"),
    ("verify-tags", "predicates/build/v1", "\"data\":\"", 3, "registry-digest-mismatch"),
];

/// The reason code of a vote that is later than the clock.
pub(super) const TIME_IN_FUTURE: &str = "time-in-future";

/// The start tag of the data in a release page.
pub(crate) const PAGE_TAG: &str = r#"<script type="application/json" id="release-v1">"#;

/// Fields that are not compared: messages, whose wording is free, and times of the run.
const FREE_TEXT_FIELDS: [&str; 7] = ["detail", "message", "causes", "hint", "text", "time", "since"];
/// The key under which an answer has the step outputs.
///
/// An output that was not set is `null`, and must stay unset. Jobs deploy the image that an output names.
const OUTPUTS: &str = "GITHUB_OUTPUT";
const OUTPUT_NAMES: [&str; 7] = ["image", "digest", "tags", "system", "verdict", "outcome", "answer"];

/// Runs all questions, and passes each name and answer to `on_answer`.
pub(crate) fn ask_all(release: &Path, mut on_answer: impl FnMut(&str, Value)) {
    for set in question_sets(release) {
        let workspace = set.open(release);
        for (name, code, words) in set.questions {
            on_answer(name, answer_with_outputs(&workspace, *code, words));
        }
    }
    if is_since(release, "680d4ad") {
        on_answer("page", view_page(&fs::read(release.join("page.html")).unwrap()));
    }
    if is_since(release, "f11bfe7") {
        on_answer("cache-entries", cache_entries::answer_from_stored_entries(release, RootSource::Tuf));
    }
}

/// Runs all questions on a clock that is earlier than the votes. Returns how the other answers differ from the stored ones.
pub(crate) fn ask_before_votes(release: &Path) -> Vec<String> {
    let mut lost = Vec::new();
    for set in question_sets(release) {
        let workspace = set.open(release);
        for (name, code, words) in set.questions {
            let is_one_of = |commands: &[&str]| commands.iter().any(|command| words.starts_with(command));
            if is_one_of(&["verify", "promote", "audit", "node verify", "anchor transaction"]) {
                let run = ask(&workspace, words);
                assert!(is_refused_for_time(&run), "{name}: {}{}", run.stdout, run.stderr);
                continue;
            }

            let answer = answer_with_outputs(&workspace, *code, words);
            // These commands report what the votes mean now.
            if !is_one_of(&["inspect", "monitor"]) {
                collect_lost_fields(&read_stored_answer(release, name), &answer, name, &mut lost);
            }
        }
    }

    if is_since(release, "680d4ad") {
        let view = view_page(&fs::read(release.join("page.html")).unwrap());
        assert!(view["result"]["verdict"] == "short" && view.to_string().contains(TIME_IN_FUTURE), "{view}");
    }
    if is_since(release, "f11bfe7") {
        assert_eq!(cache_entries::answer_from_stored_entries(release, RootSource::File)["allowed"], false);
    }
    lost
}

fn is_refused_for_time(run: &ProgramOutput) -> bool {
    run.code == 1 && (run.stdout.contains(TIME_IN_FUTURE) || run.stderr.contains(TIME_IN_FUTURE))
}

/// The title and the result that the program of a release page computes from the data in `page`.
fn view_page(page: &[u8]) -> Value {
    let data =
        page.split(|byte| *byte == b'<').find_map(|element| element.strip_prefix(&PAGE_TAG.as_bytes()[1..]));
    let view = quorate_report::page::render_view_json(data.unwrap(), jiff::Timestamp::now());
    let view: Value = serde_json::from_str(&view).unwrap();
    json!({ "title": view["title"], "result": view["result"] })
}

/// Runs a question, and returns its JSON output with the step outputs.
fn answer_with_outputs(workspace: &Workspace, code: i32, words: &str) -> Value {
    let outputs = workspace.path("outputs");
    let _ = fs::remove_file(&outputs);
    let mut answer = ask(workspace, words).exits(code).json();
    answer[OUTPUTS] = parse_step_outputs(&fs::read_to_string(outputs).unwrap());
    answer
}

/// The step outputs in a file, except `json`, which repeats the answer.
fn parse_step_outputs(file: &str) -> Value {
    let mut told: BTreeMap<&str, Value> = OUTPUT_NAMES.map(|name| (name, Value::Null)).into();
    let mut lines = file.lines();
    while let Some((name, end)) = lines.next().and_then(|line| line.split_once("<<")) {
        let value: Vec<&str> = lines.by_ref().take_while(|line| *line != end).collect();
        if name != "json" {
            told.insert(name, value.join("\n").into());
        }
    }
    serde_json::to_value(told).unwrap()
}

/// Verifies `acme/tool` twice: with votes only under the builders' own tags, and only in the referrers tag.
pub(crate) fn ask_each_vote_location(release: &Path, mut on_answer: impl FnMut(&str, Value)) {
    let (name, code, words) = TOOL_QUESTIONS[0];
    for own in [true, false] {
        let workspace = Workspace::open(release, false);
        workspace
            .load_layout_without("acme/tool", |tag| tag.starts_with("sha256-") && tag.contains(".q-") != own);
        on_answer(name, answer_with_outputs(&workspace, code, words));
    }
}

fn ask(workspace: &Workspace, words: &str) -> ProgramOutput {
    let mut words = words.replace("DIGEST", &release_digest(workspace));
    if let Some(web) = workspace.layout_tag_digest("acme/web", "1.5.0") {
        words = words.replace("WEB", &web);
    }
    if words.contains("LOG") {
        let file = words.split_whitespace().skip_while(|word| *word != "--state").nth(1).unwrap();
        let state: Value = serde_json::from_slice(&fs::read(workspace.path(file)).unwrap()).unwrap();
        // A checkpoint begins with the name of its log.
        let checkpoint = state["trees"][0]["checkpoint"].as_str().unwrap();
        words = words.replace("LOG", checkpoint.split_whitespace().next().unwrap());
    }
    workspace.run(&format!("{words} -o json"))
}

/// Runs the questions again after each tampering, and reports each wrong result to `on_answer`.
///
/// With `is_before_votes`, a command may refuse the release before it reads the changed file.
pub(crate) fn ask_after_tampering(release: &Path, is_before_votes: bool, mut on_answer: impl FnMut(String)) {
    let mut refused = |run: &ProgramOutput, name: &str, code: i32, says: &str| {
        let output = format!("{}{}", run.stdout, run.stderr);
        let is_expected = run.code == code && output.contains(says);
        if !(is_expected || is_before_votes && is_refused_for_time(run)) {
            on_answer(format!("{name}: exit code {}, expected {code} and {says:?}: {output}", run.code));
        }
    };
    for set in question_sets(release) {
        let workspace = set.open(release);
        for (name, file, after, code, says) in FILE_TAMPERINGS {
            let Some(words) = set.command_line(name) else { continue };
            let file = workspace.file(file);
            let good = fs::read(&file).unwrap();
            fs::write(&file, change_one_character(&good, after)).unwrap();
            refused(&ask(&workspace, words), name, *code, says);
            fs::write(&file, good).unwrap();
        }
        for (name, kind, after, code, says) in REGISTRY_TAMPERINGS {
            let Some((words, repository)) = set.command_line(name).zip(set.repository) else { continue };
            for (names, manifest) in workspace.manifests_with(repository, kind) {
                for name in names {
                    let changed = FaultAction::Replace(change_one_character(&manifest, after));
                    workspace.registry.add_fault(Fault::new(changed).method("GET").path(&name));
                }
            }
            refused(&ask(&workspace, words), name, *code, says);
            workspace.registry.clear_faults();
        }
        if let Some(words) = set.command_line("assemble-digests") {
            // These files are empty, and their names are the digests.
            let file = fs::read_dir(workspace.path("digests")).unwrap().next().unwrap().unwrap().path();
            let name =
                String::from_utf8(change_one_character(file.file_name().unwrap().as_encoded_bytes(), ""))
                    .unwrap();
            fs::rename(&file, file.with_file_name(&name)).unwrap();
            refused(&ask(&workspace, words), "assemble-digests", 2, &name);
        }
    }
    if is_since(release, "680d4ad") {
        let view =
            view_page(&change_one_character(&fs::read(release.join("page.html")).unwrap(), "\"bundle\":\""));
        if view["title"] != "Undecided" {
            on_answer(format!("page: a changed offline bundle gave {view}"));
        }
    }
}

/// The bytes with one letter or digit changed: the first after `text`.
fn change_one_character(bytes: &[u8], text: &str) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let found = bytes.windows(text.len().max(1)).position(|window| window.starts_with(text.as_bytes()));
    let after = found.unwrap_or_else(|| panic!("{text:?} is not there")) + text.len();
    let next = bytes[after..].iter_mut().find(|byte| byte.is_ascii_alphanumeric()).unwrap();
    *next = match *next {
        b'1' => b'3',
        b'0'..=b'9' => b'1',
        b'a' => b'b',
        b'b'..=b'z' => b'a',
        b'A' => b'B',
        _ => b'A',
    };
    bytes
}

fn release_digest(workspace: &Workspace) -> String {
    let metadata: Value =
        serde_json::from_slice(&fs::read(workspace.path("metadata.json")).unwrap()).unwrap();
    metadata["containerimage.digest"].as_str().unwrap().to_owned()
}

/// Signs with the stored signing configuration, after replacing its URLs with those of test servers.
pub(crate) fn sign_with_stored_config(release: &Path) {
    let (workspace, log, tsa) = (Workspace::open(release, true), RekorV2::start(), Tsa::start());
    workspace.load_layout("acme/app");
    fs::write(workspace.path("trusted_root.json"), trusted_root(&[&log], &[&tsa]).to_string()).unwrap();
    let services = fs::read_to_string(workspace.path("signing_config.json")).unwrap();
    let services = services.replace("https://rekor.example", &log.url());
    let services = services.replace("https://tsa.example/api/v1/timestamp", &tsa.url());
    fs::write(workspace.path("signing_config.json"), services).unwrap();
    let pushed = get_manifest(&workspace.registry.host(), "acme/app", "git-2-amd64").unwrap().body;
    let pushed: Value = serde_json::from_slice(&pushed).unwrap();
    let signed = workspace.run(&format!(
        "attest registry.example/acme/app:git-2-amd64 --builder basement --key basement.key --no-infer \
         --platform x86_64-linux --commit {COMMIT} --sequence 1 --nar-hash {NAR_HASH} --config-digest {} \
         --signing-config signing_config.json -o json",
        pushed["config"]["digest"].as_str().unwrap()
    ));
    assert_eq!(signed.exits(0).json()["outcome"], "attested");
    assert_eq!((log.size(), tsa.request_count()), (1, 1));
}

/// Adds each value of `then` that `now` lacks to `lost`. `now` may have further fields and items.
pub(crate) fn collect_lost_fields(then: &Value, now: &Value, at: &str, lost: &mut Vec<String>) {
    match (then, now) {
        (Value::Object(then), Value::Object(now)) => {
            for (key, then) in then.iter().filter(|(key, _)| !FREE_TEXT_FIELDS.contains(&key.as_str())) {
                self::collect_lost_fields(
                    then,
                    now.get(key).unwrap_or(&Value::Null),
                    &format!("{at}.{key}"),
                    lost,
                );
            }
        }
        (Value::Array(then), Value::Array(now)) => {
            for (position, then) in then.iter().enumerate() {
                let is = |now: &&Value| {
                    let mut less = Vec::new();
                    self::collect_lost_fields(then, now, "", &mut less);
                    less.is_empty()
                };
                if !now.iter().any(|now| is(&now)) {
                    lost.push(format!("{at}[{position}] was {then}"));
                }
            }
        }
        _ if then == now => {}
        _ => lost.push(format!("{at} was {then}, and is {now}")),
    }
}

/// The answer that the release printed.
pub(crate) fn read_stored_answer(release: &Path, name: &str) -> Value {
    let file = release.join("answers").join(format!("{name}.json"));
    serde_json::from_slice(&fs::read(&file).unwrap_or_else(|error| panic!("{name}: {error}"))).unwrap()
}

pub(crate) fn store_answer(release: &Path, name: &str, answer: &Value) {
    let text = serde_json::to_string_pretty(answer).unwrap() + "\n";
    fs::write(release.join("answers").join(format!("{name}.json")), text).unwrap();
}
