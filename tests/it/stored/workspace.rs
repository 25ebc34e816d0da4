//! A copy of the files that a release stored, and a registry with a fixed name.
//!
//! The stored signatures name `registry.example`, but a test registry listens on a random port. So the program uses the
//! test registry as its HTTP proxy.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_bed::client::{get, get_manifest, put_manifest, send};
use quorate_bed::image::{INDEX, MANIFEST, digest};
use quorate_bed::{CannedResponse, Fault, FaultAction, Registry, RegistryOptions};
use quorate_support::source_tree::list_names;
use quorate_support::{ProgramOutput, clean_command, quorate_program};
use serde_json::{Value, json};

pub(crate) const HOST: &str = "registry.example";
const REF_NAME: &str = "org.opencontainers.image.ref.name";

/// A temporary folder, and a registry.
pub(crate) struct Workspace {
    folder: tempfile::TempDir,
    pub(crate) registry: Registry,
}

/// The folder with the stored data of all releases.
pub(crate) fn stored_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stored")
}

/// Copies a file, or a folder with its content.
pub(crate) fn copy_recursively(from: &Path, to: &Path) {
    if from.is_file() {
        fs::copy(from, to).unwrap();
        return;
    }
    fs::create_dir_all(to).unwrap();
    for name in list_names(from) {
        copy_recursively(&from.join(&name), &to.join(&name));
    }
}

impl Workspace {
    /// Copies the stored data of a release into a new folder, and starts an empty registry.
    pub(crate) fn open(release: &Path, referrers: bool) -> Self {
        let folder = tempfile::tempdir().unwrap();
        copy_recursively(release, folder.path());
        Self { folder, registry: Registry::start(RegistryOptions { referrers, ..Default::default() }) }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The path of a file. For a folder, its first file with an extension.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        let path = self.path(name);
        if path.is_file() {
            return path;
        }
        let files = fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
        files.filter(|file| file.extension().is_some()).min().unwrap()
    }

    /// The digest that a tag has in a layout.
    pub(crate) fn layout_tag_digest(&self, layout: &str, tag: &str) -> Option<String> {
        let index: Value =
            serde_json::from_slice(&fs::read(self.path(layout).join("index.json")).ok()?).unwrap();
        let entry =
            index["manifests"].as_array()?.iter().find(|entry| entry["annotations"][REF_NAME] == tag)?;
        entry["digest"].as_str().map(str::to_owned)
    }

    /// Serves the stored files of a log below `/log/` of the registry.
    pub(crate) fn serve_log_files(&self) {
        fn serve_folder(registry: &Registry, folder: &Path, at: &str) {
            for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
                let (path, at) = (entry.path(), format!("{at}/{}", entry.file_name().to_str().unwrap()));
                if path.is_dir() {
                    serve_folder(registry, &path, &at);
                } else {
                    let answer =
                        CannedResponse::status(200).body("application/octet-stream", fs::read(path).unwrap());
                    registry.add_fault(Fault::new(FaultAction::Status(answer)).path(&at));
                }
            }
        }
        serve_folder(&self.registry, &self.path("log"), "/log");
    }

    pub(crate) fn command(&self, words: &str) -> Command {
        let mut command = clean_command(quorate_program());
        command
            .args(words.split_whitespace())
            .current_dir(self.folder.path())
            .env("HOME", self.folder.path())
            .env("http_proxy", format!("http://{}", self.registry.host()))
            .env("QUORATE_PLAIN_HTTP", HOST)
            .env("QUORATE_KEY_PASSPHRASE", "correct horse")
            .env("QUORATE_POLICY", "quorate.toml")
            .env("QUORATE_TRUSTED_ROOT", "trusted_root.json")
            .env("GITHUB_ACTIONS", "true")
            .env("GITHUB_OUTPUT", "outputs");
        command
    }

    pub(crate) fn run(&self, words: &str) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.command(words))
    }

    /// Pushes the stored OCI layout of a repository to the registry.
    pub(crate) fn load_layout(&self, repository: &str) {
        self.load_layout_without(repository, |_| false);
    }

    /// Like [`Self::load_layout`], but does not create the `hidden` tags.
    pub(crate) fn load_layout_without(&self, repository: &str, hidden: impl Fn(&str) -> bool) {
        let (host, layout) = (self.registry.host(), self.path(repository));
        let index: Value = serde_json::from_slice(&fs::read(layout.join("index.json")).unwrap()).unwrap();
        let mut manifests: Vec<&Value> = index["manifests"].as_array().unwrap().iter().collect();
        let read = |digest: &str| fs::read(layout.join("blobs").join(digest.replace(':', "/"))).unwrap();
        for file in fs::read_dir(layout.join("blobs/sha256")).unwrap() {
            let digest = format!("sha256:{}", file.unwrap().file_name().to_str().unwrap());
            // Manifests are also uploaded as blobs, because an offline bundle refers to them as blobs.
            let start = format!("/v2/{repository}/blobs/uploads/");
            let start = send(&host, "POST", &start, &[], &[]).unwrap();
            let to = start.header("location").unwrap().trim_start_matches(&format!("http://{host}"));
            let to = format!("{to}{}digest={digest}", if to.contains('?') { '&' } else { '?' });
            let kind = [("Content-Type", "application/octet-stream")];
            assert_eq!(send(&host, "PUT", &to, &kind, &read(&digest)).unwrap().status, 201, "{digest}");
        }
        // The images of an index must be pushed before the index.
        manifests.sort_by_key(|entry| entry["mediaType"] == INDEX);
        for entry in manifests {
            let [kind, digest] = ["mediaType", "digest"].map(|key| entry[key].as_str().unwrap());
            let tag = entry["annotations"][REF_NAME].as_str().filter(|tag| !hidden(tag));
            let reference = tag.unwrap_or(digest);
            let status = put_manifest(&host, repository, reference, kind, &read(digest)).unwrap();
            assert_eq!(status, 201, "{reference}");
        }
    }

    /// The manifests in a layout that contain `text`: the digest and the tag of each, and its bytes.
    pub(crate) fn manifests_with(&self, layout: &str, text: &str) -> Vec<(Vec<String>, Vec<u8>)> {
        let layout = self.path(layout);
        let index: Value = serde_json::from_slice(&fs::read(layout.join("index.json")).unwrap()).unwrap();
        let entries =
            index["manifests"].as_array().unwrap().iter().filter(|entry| entry["mediaType"] == MANIFEST);
        let read = |entry: &Value| {
            let digest = entry["digest"].as_str().unwrap().to_owned();
            let bytes = fs::read(layout.join("blobs").join(digest.replace(':', "/"))).unwrap();
            let tag = entry["annotations"][REF_NAME].as_str().map(str::to_owned);
            ([digest].into_iter().chain(tag).collect(), bytes)
        };
        entries.map(read).filter(|(_, bytes)| String::from_utf8_lossy(bytes).contains(text)).collect()
    }

    /// Saves a repository as an OCI layout: all tagged manifests, their parts and their referrers.
    pub(crate) fn save_layout(&self, repository: &str, layout: &Path) {
        let host = self.registry.host();
        let blobs = layout.join("blobs/sha256");
        fs::create_dir_all(&blobs).unwrap();
        let json = |bytes: &[u8]| serde_json::from_slice::<Value>(bytes).unwrap_or_default();
        let tags = json(&get(&host, &format!("/v2/{repository}/tags/list"), None).unwrap().body);
        let mut next: Vec<String> =
            tags["tags"].as_array().unwrap().iter().map(|tag| tag.as_str().unwrap().to_owned()).collect();
        let mut entries = Vec::new();
        let mut seen = BTreeSet::new();
        while let Some(reference) = next.pop().filter(|_| next.len() < 1_000) {
            if !seen.insert(reference.clone()) {
                continue;
            }
            let found = get_manifest(&host, repository, &reference).unwrap();
            assert_eq!(found.status, 200, "{reference}");
            let (own, content) = (digest(&found.body), json(&found.body));
            fs::write(blobs.join(&own[7..]), &found.body).unwrap();
            let kind = if content["manifests"].is_array() { INDEX } else { MANIFEST };
            let mut entry = json!({"mediaType": kind, "digest": own, "size": found.body.len()});
            if reference != own {
                entry["annotations"] = json!({REF_NAME: reference});
            }
            entries.push(entry);
            seen.insert(own.clone());
            let attached = get(&host, &format!("/v2/{repository}/referrers/{own}"), None).unwrap();
            let attached = json(&attached.body);
            let all = |list: &Value| list.as_array().cloned().unwrap_or_default();
            let digests = [all(&content["manifests"]), all(&attached["manifests"])].concat();
            next.extend(digests.iter().map(|entry| entry["digest"].as_str().unwrap().to_owned()));
            for blob in [all(&content["layers"]), vec![content["config"].clone()]].concat() {
                if let Some(digest) = blob["digest"].as_str() {
                    let found = get(&host, &format!("/v2/{repository}/blobs/{digest}"), None).unwrap();
                    assert_eq!(found.status, 200, "{digest}");
                    fs::write(blobs.join(&digest[7..]), found.body).unwrap();
                }
            }
        }
        entries.sort_by_key(|entry| entry["annotations"][REF_NAME].as_str().map(str::to_owned));
        let index = json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": entries});
        fs::write(layout.join("index.json"), serde_json::to_string_pretty(&index).unwrap() + "\n").unwrap();
        fs::write(layout.join("oci-layout"), "{\"imageLayoutVersion\":\"1.0.0\"}").unwrap();
    }
}
