//! The steps that read and write tags without `quorate`, as another client of the registry does.

use quorate_bed::client;
use quorate_bed::image::{self, INDEX, Image};
use serde_json::Value;

use super::{TestEnv, build_image};

impl TestEnv {
    /// Pushes the image of one architecture. `message` is a file in it.
    pub fn push(&self, tag: &str, architecture: &str, message: &str) -> Image {
        let image = build_image(architecture, message);
        image
            .push_with_authorization(
                self.bed.registry.authorization().as_deref(),
                &self.host(),
                "acme/app",
                tag,
            )
            .unwrap();
        image
    }

    /// The digest to which a tag points, read without `quorate`.
    pub fn tag_digest(&self, tag: &str) -> Option<String> {
        let answer = client::get_manifest(&self.host(), "acme/app", tag).unwrap();
        (answer.status == 200).then(|| image::digest(&answer.body))
    }

    /// Ends the marks of rollbacks, which leaves the state after a rollback by another tool.
    pub fn end_rollback_marks(&self) {
        Self::end_rollback_marks_in(&self.host(), "acme/app");
    }

    pub fn end_rollback_marks_in(host: &str, repository: &str) {
        let listed = client::send(host, "GET", &format!("/v2/{repository}/tags/list"), &[], &[]).unwrap();
        let listed: Value = serde_json::from_slice(&listed.body).unwrap();
        let tags = listed["tags"].as_array().unwrap().iter().filter_map(Value::as_str);
        let marks: Vec<_> = tags.filter(|tag| tag.contains(".rollback-")).collect();
        assert!(!marks.is_empty(), "{listed}");

        for tag in marks {
            let stored = client::get_manifest(host, repository, tag).unwrap();
            let mut mark: Value = serde_json::from_slice(&stored.body).unwrap();
            mark["annotations"]["dev.quorate.rollback.tags"] = "-".into();
            let (path, headers) =
                (format!("/v2/{repository}/manifests/{tag}"), [("content-type", image::MANIFEST)]);
            assert_eq!(
                client::send(host, "PUT", &path, &headers, mark.to_string().as_bytes()).unwrap().status,
                201
            );
        }
    }

    /// Points `tag` to the index or image of `target`, which is another tag or a digest.
    #[track_caller]
    pub fn move_tag_by_hand(&self, tag: &str, target: &str) {
        let manifest = client::get_manifest(&self.host(), "acme/app", target).unwrap();
        assert_eq!(manifest.status, 200, "{target}");
        self.put_manifest(tag, manifest.header("content-type").unwrap(), &manifest.body);
    }

    /// Points `tag` to another index with the images of `original`. It differs by an annotation with the text `note`.
    #[track_caller]
    pub fn tag_annotated_copy(&self, tag: &str, original: &str, note: &str) {
        let mut index: Value = serde_json::from_slice(&self.read_manifest(original)).unwrap();
        index["annotations"]["org.acme.note"] = note.into();
        self.put_index(tag, index.to_string().as_bytes());
    }

    /// The bytes of the index or manifest with this tag or digest.
    #[track_caller]
    pub fn read_manifest(&self, name: &str) -> Vec<u8> {
        let manifest = client::get_manifest(&self.host(), "acme/app", name).unwrap();
        assert_eq!(manifest.status, 200, "{name}");
        manifest.body
    }

    #[track_caller]
    pub fn put_index(&self, tag: &str, index: &[u8]) {
        self.put_manifest(tag, INDEX, index);
    }

    #[track_caller]
    fn put_manifest(&self, tag: &str, media_type: &str, bytes: &[u8]) {
        assert_eq!(client::put_manifest(&self.host(), "acme/app", tag, media_type, bytes).unwrap(), 201);
    }
}
