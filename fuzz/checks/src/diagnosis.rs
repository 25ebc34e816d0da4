//! The readers behind the causes of differences.

use std::collections::BTreeMap;

use quorate_diagnosis::{
    BuiltImage, CauseGroup, DifferenceCause, DifferenceDiagnosis, DriftContext, LayerListing, PathSelection,
    find_drifting_inputs,
};
use quorate_types::oci::Digest;
use quorate_types::oci::json::{JsonShape, parse_strict};
use quorate_types::oci::tar::{TarAttributes, TarEntry, TarEntryKind, TarReader, Visit as _};

/// One path for each reader that a path selects.
const PATHS: [&str; 7] = [
    "app/a.pyc",
    "etc/shadow",
    "lib/apk/db/installed",
    "node_modules/a/package.json",
    "site/a-1.dist-info/RECORD",
    "var/lib/dpkg/info/a.list",
    "var/lib/dpkg/status",
];

/// Compares two images with one layer each.
fn diagnose(configs: [&[u8]; 2], layers: [&LayerListing; 2]) -> Vec<CauseGroup> {
    let configs = configs.map(|config| parse_strict(config, &JsonShape::Any).unwrap_or_default());
    let diff_ids = [[Digest::of(b"ours")], [Digest::of(b"theirs")]];
    let images =
        [0, 1].map(|side| BuiltImage { config: &configs[side], diff_ids: &diff_ids[side], manifest: None });
    let mut diagnosis = DifferenceDiagnosis::new(images, 1);
    for pair in diagnosis.layer_pairs() {
        let mut comparison = diagnosis.compare_layers(&pair);
        comparison.add_path_batch(layers);
        comparison.finish();
    }
    let groups = diagnosis.finish();
    for fix in groups.iter().flat_map(|group| &group.fixes) {
        assert!(!fix.line.contains(['\n', '`', '|']), "{fix:?}");
    }
    groups
}

fn list_as_each_path(content: &[u8], piece: usize) -> LayerListing {
    let mut listing = LayerListing::new(0, PathSelection::default());
    for path in PATHS {
        let (kind, size) = (TarEntryKind::File { executable: false }, content.len() as u64);
        let attributes = TarAttributes { mtime: "0".to_owned(), ..TarAttributes::default() };
        listing.entry(TarEntry { path: path.to_owned(), kind, size, offset: 0, attributes });
        content.chunks(piece).for_each(|piece| listing.content(piece));
        listing.end();
    }
    listing
}

/// The content of a file. The size of its pieces changes nothing, and no time explains a further byte.
pub fn file_formats(bytes: &[u8]) -> bool {
    let compare = |other: &[u8], piece: usize| {
        diagnose([b"", b""], [&list_as_each_path(bytes, usize::MAX), &list_as_each_path(other, piece)])
    };
    let groups = compare(&[bytes, b"!"].concat(), 7);
    assert_eq!(groups.iter().map(|group| group.count).sum::<usize>(), PATHS.len());
    assert!(groups.iter().all(|group| group.cause <= DifferenceCause::GoSettings), "{groups:?}");
    // Other digits make other times and versions.
    let later: Vec<u8> = bytes.iter().map(|byte| if *byte == b'1' { b'2' } else { *byte }).collect();
    let groups = compare(&later, 7);
    assert_eq!(groups, compare(&later, usize::MAX));
    later != bytes && groups.iter().any(|group| group.cause != DifferenceCause::Unexplained)
}

/// Two layers or two configurations, with `====` between them. A path never explains a program that both layers have.
pub fn image_causes(bytes: &[u8]) -> bool {
    let Some(at) = bytes.windows(4).position(|window| window == b"====") else { return false };
    let sides = [&bytes[..at], &bytes[at + 4..]];
    let [ours, theirs] = sides.map(|side| {
        let mut reader = TarReader::new(LayerListing::new(0, PathSelection::with_max_bytes(4_000)));
        reader.feed(side).and_then(|()| reader.finish()).unwrap_or_default()
    });
    let groups = diagnose(sides, [&ours, &theirs]);
    assert!(groups.is_sorted_by_key(|group| group.cause.evidence()));
    let hints = groups
        .iter()
        .filter(|group| group.cause.evidence().code() == "path")
        .flat_map(|group| &group.entries);
    for program in hints.filter(|entry| entry.is_program) {
        assert!([&program.ours, &program.theirs].iter().any(|side| *side == "no such file"), "{program:?}");
    }
    groups.len() > 1
}

/// A Dockerfile, which is also its own list of requirements. Each warning is about one of its lines.
pub fn dockerfile(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let warnings = find_drifting_inputs(
        &text,
        &DriftContext {
            files: BTreeMap::from([("requirements.txt".to_owned(), text.to_string())]),
            ..DriftContext::default()
        },
    );
    for warning in &warnings {
        assert!((1..=text.lines().count()).contains(&warning.line_number.unwrap()));
        assert!(!warning.fix.line.contains('\n'), "{warning:?}");
    }
    !warnings.is_empty()
}
