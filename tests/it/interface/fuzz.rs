//! Runs the fuzz targets (`fuzz/README.md`) on their seeds, and on the corpora of earlier fuzzing.
//!
//! The seeds have valid inputs for each target, and inputs that once caused a failure.

use std::fs;
use std::io::Read as _;
use std::path::Path;

use flate2::read::GzDecoder;
use quorate_fuzz_checks as targets;
use quorate_support::source_tree::{list_folder, list_names};

type Target = fn(&[u8]) -> bool;

const TARGETS: [(&str, Target); 23] = [
    ("auth_challenge", targets::auth_challenge),
    ("branch_pattern", targets::branch_pattern),
    ("bundle", targets::bundle),
    ("certificate", targets::certificate),
    ("cluster_file", targets::cluster_file),
    ("config", targets::config),
    ("docker_archive", targets::docker_archive),
    ("dockerfile", targets::dockerfile),
    ("file_formats", targets::file_formats),
    ("git_address", targets::git_address),
    ("handover", targets::handover),
    ("image_causes", targets::image_causes),
    ("image_json", targets::image_json),
    ("index", targets::index),
    ("layer", targets::layer),
    ("manifest", targets::manifest),
    ("monitor", targets::monitor),
    ("objects", targets::objects),
    ("policy", targets::policy),
    ("provenance", targets::provenance),
    ("signers_file", targets::signers_file),
    ("statement", targets::statement),
    ("version", targets::version),
];

#[test]
fn targets_accept_valid_seeds_and_survive_changed_ones() {
    quorate::init().unwrap();
    let fuzz = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz");
    let names = |folder: &str, suffix: &str| {
        let mut names: Vec<_> = list_names(fuzz.join(folder))
            .into_iter()
            .filter(|name| name.ends_with(suffix))
            .map(|name| name.split('.').next().unwrap().to_owned())
            .collect();
        names.sort();
        names
    };
    for folder in ["seeds", "fuzz_targets"] {
        assert_eq!(names(folder, ""), TARGETS.map(|(name, _)| name), "{folder}");
    }
    // A run of the fuzzer leaves a folder next to each archive.
    assert_eq!(names("corpus", ".tar.gz"), TARGETS.map(|(name, _)| name));
    for (name, target) in TARGETS {
        let seeds = list_folder(fuzz.join("seeds").join(name));
        let seeds: Vec<_> = seeds.iter().map(|seed| fs::read(seed).unwrap()).collect();
        assert!(seeds.iter().filter(|seed| target(seed)).count() > 0, "{name} takes none of its seeds");
        for seed in &seeds {
            // Truncated, and with one bit flipped, at many positions.
            for at in (0..seed.len()).step_by(seed.len() / 400 + 1) {
                target(&seed[..at]);
                let mut turned = seed.clone();
                turned[at] ^= 1 << (at % 8);
                target(&turned);
            }
        }
    }
}

#[test]
fn targets_survive_their_corpora() {
    quorate::init().unwrap();
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus");
    for (name, target) in TARGETS {
        let archive = fs::File::open(corpus.join(format!("{name}.tar.gz"))).unwrap();
        let mut tar = Vec::new();
        GzDecoder::new(archive).read_to_end(&mut tar).unwrap();
        let inputs = tar_file_contents(&tar);
        assert!(inputs.len() >= 50, "{name} has a corpus of {}", inputs.len());
        for input in inputs {
            target(input);
        }
    }
}

/// The contents of the regular files of a tar archive.
fn tar_file_contents(mut tar: &[u8]) -> Vec<&[u8]> {
    let mut files = Vec::new();
    while let Some((header, rest)) = tar.split_at_checked(512).filter(|(header, _)| header[0] != 0) {
        let size = std::str::from_utf8(&header[124..135]).unwrap();
        let size = usize::from_str_radix(size, 8).unwrap();
        if header[156] == b'0' {
            files.push(&rest[..size]);
        }
        tar = &rest[size.next_multiple_of(512)..];
    }
    files
}

#[test]
fn policies_of_the_project_are_accepted() {
    quorate::init().unwrap();
    let policies = Path::new(env!("CARGO_MANIFEST_DIR")).join("policies");
    for path in list_folder(policies) {
        if path.extension().is_some_and(|extension| extension == "toml") {
            assert!(targets::policy(&fs::read(&path).unwrap()), "{}", path.display());
        }
    }
}
