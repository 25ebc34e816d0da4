//! Records offline bundles with their verdicts, as cases for the tests of the release page.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_support::TestEnv;
use quorate_types::oci::Digest;
use quorate_types::oci::pack::ImageParts;
use serde_json::{Value, json};

/// The folder for the cases of `crates/page/tests`, if they are wanted.
pub(super) fn cases_folder() -> Option<PathBuf> {
    std::env::var_os("PAGE_CASES").map(PathBuf::from)
}

pub(super) fn save_case(name: &str, content: impl AsRef<[u8]>) {
    if let Some(folder) = cases_folder() {
        fs::write(folder.join(name), content).unwrap();
    }
}

/// Records the result of `verify --offline-bundle`, and the same input as the data of a page.
pub(crate) fn record_case(env: &TestEnv, image: &str, pack: &str, policy: &str) {
    if cases_folder().is_some() {
        page_data_for(env, image, pack, policy);
    }
}

pub(super) fn page_data_for(env: &TestEnv, image: &str, pack: &str, policy: &str) -> Option<Value> {
    let bundle = fs::read(env.path(pack)).ok()?;
    // A page has no other image than that of its bundle.
    let (repository, digest) = image.split_once('@')?;
    let digest = ImageParts::from_offline_bundle(bundle.clone())
        .map_or(digest.to_owned(), |parts| parts.digest().to_string());
    let named_files =
        quorate_system::files::read_policy_with_files(&env.path(policy)).map(|read| read.named_files);
    let files: BTreeMap<String, String> =
        named_files.into_iter().flatten().map(|(name, bytes)| (name, STANDARD.encode(bytes))).collect();
    let data = json!({
        "repository": repository,
        "bundle": STANDARD.encode(bundle),
        "policy": fs::read_to_string(env.path(policy)).unwrap(),
        "policyFiles": files,
        "trustedRoots": { "default": STANDARD.encode(fs::read(env.path("root.json")).unwrap()) },
    });
    let image = format!("{repository}@{digest}");
    let result =
        env.quorate(&["verify", &image, "--offline-bundle", pack, "--policy", policy, "-ojson"]).json();
    let case = json!({ "data": data, "result": result, "now": Timestamp::now().as_millisecond() });
    save_case(&format!("{}.verdict", Digest::of(data.to_string().as_bytes()).to_hex()), case.to_string());
    Some(case)
}

pub(crate) fn read_pack(env: &TestEnv, pack: &str) -> ImageParts {
    ImageParts::from_offline_bundle(fs::read(env.path(pack)).unwrap()).unwrap()
}
