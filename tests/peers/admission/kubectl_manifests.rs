//! The parser of `audit` finds each image that `kubectl` reads in a manifest, or it refuses the manifest.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate::cluster::object::parse_objects;
use quorate_support::clean_command;
use quorate_support::peers::{Peer, Peers};
use quorate_support::source_tree::list_folder;
use serde_json::Value;

/// Fragments that YAML 1.1 and 1.2 read differently, and fragments of manifests.
const YAML_FRAGMENTS: [&str; 24] = [
    "\u{2028}",
    "\u{85}",
    "\r",
    "\t",
    "\n    ",
    "\n---\n",
    "\n...\n",
    "\u{feff}",
    " #",
    ": ",
    " :",
    "?",
    "!!binary ",
    "! ",
    "&a ",
    "*a",
    "&a:",
    "<<: *app\n    ",
    "\"",
    "\\\n",
    "{",
    "}, ",
    "image: app:3\n    ",
    "- image: app:4\n  ",
];

/// The number of positions at which each fragment is inserted.
const POSITIONS_PER_FRAGMENT: usize = 12;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![peers.trial(
        "kubernetes::audit_reads_the_images_that_kubectl_reads",
        [Peer::Kubectl],
        |[kubectl]| {
            let texts = mutated_manifests();
            let folder = tempfile::tempdir().unwrap();
            for (number, text) in texts.iter().enumerate() {
                fs::write(folder.path().join(format!("{number}.yaml")), text).unwrap();
            }
            let started = images_read_by_kubectl(kubectl, folder.path());
            let mut read = 0;
            for (image, number) in started.iter().filter_map(|image| Some((image, manifest_number(image)?))) {
                let text = &texts[number];
                let Ok(found) = parse_objects(text) else { continue };
                let mut judged = found.workloads.iter().flat_map(|one| &one.uses);
                assert!(judged.any(|one| one.written == *image), "only kubectl reads {image}:\n{text}");
                read += 1;
            }
            assert!(read > 150, "{read} of {} images are compared", started.len());
        },
    )]
}

/// The seeds of the fuzz target, each with one inserted fragment. Each text has its own images: `app:1` is `app7:1` in
/// text 7.
fn mutated_manifests() -> Vec<String> {
    let seeds = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/seeds/objects");
    let mut texts = Vec::new();
    for seed in list_folder(seeds) {
        let seed = fs::read_to_string(seed).unwrap();
        let ends: Vec<usize> = seed.match_indices([' ', '\n', ',']).map(|(at, _)| at + 1).collect();
        for (number, piece) in YAML_FRAGMENTS.iter().enumerate() {
            for place in 0..POSITIONS_PER_FRAGMENT {
                let (before, after) =
                    seed.split_at(ends[(place * ends.len() + number) / POSITIONS_PER_FRAGMENT % ends.len()]);
                texts
                    .push(format!("{before}{piece}{after}").replace("app:", &format!("app{}:", texts.len())));
            }
        }
    }
    texts
}

fn manifest_number(image: &str) -> Option<usize> {
    image.split_once("app")?.1.split_once(':')?.0.parse().ok()
}

/// The images of the Pods that `kubectl` reads in a folder, without a server.
fn images_read_by_kubectl(kubectl: &Path, folder: &Path) -> Vec<String> {
    let mut command = clean_command(kubectl);
    command.args(["annotate", "--local", "--output=json", "a=b", "--filename"]).arg(folder);
    let output = command.env("KUBECONFIG", "/dev/null").output().unwrap();
    let mut images = Vec::new();
    for object in serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>() {
        let object = object.unwrap();
        let pod = match object["kind"].as_str() {
            Some("Pod") => &object["spec"],
            Some("Deployment") => &object["spec"]["template"]["spec"],
            _ => continue,
        };
        let containers = pod["containers"].as_array().into_iter().flatten();
        images.extend(containers.filter_map(|one| Some(one["image"].as_str()?.to_owned())));
    }
    images
}
