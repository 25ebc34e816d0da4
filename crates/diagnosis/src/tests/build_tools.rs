//! The habits of single build tools.

use super::*;

const EARLIER: &str = "2025-10-01T00:00:00Z";
const LATER: &str = "2025-11-21T04:40:00Z";

#[test]
fn an_intermediate_image_of_podman_is_no_base_image() {
    let image = |base: Option<&str>, app: &str| {
        let step = |command: &str, comment: &str| json!({ "created": EARLIER, "created_by": format!("/bin/sh -c {command}"), "comment": comment });
        let copy = format!("#(nop) COPY file:{} in /app", app.repeat(64));
        let own = [
            (step(&copy, base.map_or("", |_| "FROM localhost/base:latest")), file_entry("app", app)),
            (step("make", &format!("FROM {}", app.repeat(12))), file_entry("data", "")),
        ];
        let base = base.map(|version| (step(version, ""), file_entry("libc.so", version)));
        let (history, layers): (Vec<_>, Vec<_>) = base.into_iter().chain(own).unzip();

        (json!({ "created": EARLIER, "history": history }), layers)
    };

    for (our_base, their_base, expected) in [
        (Some("1"), Some("1"), &["unexplained app"][..]),
        (None, None, &["unexplained app"]),
        (Some("1"), Some("2"), &["unexplained app", "base-image libc.so", "base-image base image"]),
    ] {
        let [ours, theirs] = [image(our_base, "1"), image(their_base, "2")];
        let groups = diagnose_with([(&ours.0, &ours.1), (&theirs.0, &theirs.1)], 1 << 20, 512);
        assert_eq!(summarize_groups(&groups), expected);
    }
}

#[test]
fn only_jib_gets_its_options_for_times() {
    let list_fixes = |author: &str| -> Vec<String> {
        let configs =
            [EARLIER, LATER].map(|time| json!({ "created": time, "history": [{ "author": author }] }));
        let [ours, theirs] = [1, 2].map(|mtime| [write_entry("file", b'0', 0o644, mtime, b"")]);
        let groups = diagnose_with([(&configs[0], &ours), (&configs[1], &theirs)], 1 << 20, 512);
        groups.into_iter().flat_map(|group| group.fixes).map(|fix| fix.line).collect()
    };

    assert_eq!(
        list_fixes("Jib"),
        ["-Djib.container.filesModificationTime=EPOCH_PLUS_SECOND", "-Djib.container.creationTime=EPOCH"]
    );
    assert_eq!(
        list_fixes("ko"),
        ["export SOURCE_DATE_EPOCH=\"$(git log -1 --no-show-signature --format=%ct)\""]
    );
    let unknown = list_fixes("").join("\n");
    assert!(unknown.contains("buildah") && !unknown.contains("jib"), "{unknown}");
}

#[test]
fn a_creation_time_in_a_header_is_no_permission() {
    let layer = |time: u8| {
        let record = format!("29 LIBARCHIVE.creationtime={time}\n");
        [[write_entry("pax", b'x', 0, 0, record.as_bytes()), file_entry("app.jar", "")].concat()]
    };
    assert_eq!(summarize_groups(&diagnose_layers(&layer(1), &layer(2))), ["tar-headers the archive"]);
}

#[test]
fn only_the_harmless_attributes_of_overlayfs_are_explained() {
    for (attribute, content, expected) in [
        ("origin=", "1", "storage-driver a"),
        ("impure=y", "1", "storage-driver a"),
        ("origin=", "2", "unexplained a"),
        ("origin=b", "1", "unexplained a"),
        ("opaque=y", "1", "unexplained a"),
        ("redirect=/b", "1", "unexplained a"),
    ] {
        let record = format!(" SCHILY.xattr.user.overlay.{attribute}\n");
        let pax = write_entry("pax", b'x', 0, 0, format!("{}{record}", record.len() + 2).as_bytes());
        let marked = [pax, file_entry("a", content)].concat();
        let layers = |upper: &[u8]| [file_entry("a", "1"), [upper, &file_entry("b", "")].concat()];

        // The other image has the file only in its lower layer, or in both.
        for unmarked in [Vec::new(), file_entry("a", "1")] {
            let groups = diagnose_layers(&layers(&marked), &layers(&unmarked));
            assert_eq!(summarize_groups(&groups), [expected], "{attribute}");
        }
    }
}
