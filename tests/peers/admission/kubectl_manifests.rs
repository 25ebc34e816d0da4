//! The parser of `audit` finds each image that `kubectl` reads in a manifest, or it refuses the manifest.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use quorate_cluster::object::{parse_objects, parse_objects_and_list_skipped};
use quorate_support::peers::{Peer, Peers};
use quorate_support::source_tree::list_folder;
use quorate_support::{ProgramOutput, clean_command};
use serde_json::{Value, json};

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

/// The marks of YAML, and some text. Random values are made of them.
const YAML_MARKS: [&str; 36] = [
    "?", ":", ",", " ", "a", "\"", "'", "#", "!", "!!str", "&a", "*a", "[", "]", "{", "}", "-", "|", ">",
    "2", "\\", "%", "? ", ": ", ", ", "- ", "\t", "\r", "\n", "\n  ", "\n    ", "\n---", "\n...", "\u{85}",
    "\u{a0}", "\u{feff}",
];

/// The end of a Pod, with a random value at `VALUE`. Depending on that value, the image `app:2` can be text for one parser.
const POD_ENDINGS: [&str; 12] = [
    "  a: {VALUE\"}\n  b: \"}\n  INIT\n  c: d # \"\n",
    "  a: [VALUE']\n  b: ']\n  INIT\n  c: d # '\n",
    "  a: [VALUE\"]\n  INIT\n  b: c # \"]\n",
    "  a: {VALUE\n  }\n  INIT\n  b: c}\n",
    "  a: [VALUE\n  ]\n  INIT\n  b: c]\n",
    "  a: VALUE\"\n  INIT\n  b: c # \"\n",
    "  a: VALUE\n  INIT\n",
    "  a:\n  - VALUE\n  INIT\n",
    "  a: |VALUE\n  INIT\n",
    "  a: &b []\n  b: [VALUE&b [{image: 'app:2'}]]\n  initContainers: *b\n",
    "  <<: {<<: {INIT}, VALUEinitContainers:}\n",
    "---VALUE \"\napiVersion: v1\nkind: Pod\nmetadata: {name: more}\nspec:\n  INIT\n# \"\n",
];

const POD_START: &str =
    "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec:\n  containers: [{image: 'app:1'}]\n";
const VALUES_PER_ENDING: usize = 6000;

/// Fields that the two parsers read differently, but without an effect on the images.
const HARMLESS_FIELDS: [&str; 6] =
    ["a: {?b: c}", "a: {?\"b\": c}", "a: [?b, c:]", "a: [!!str, b]", "a: ?\"", "a: {b:, c: d}"];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("kubernetes::audit_reads_the_images_that_kubectl_reads", [Peer::Kubectl], |[kubectl]| {
            let compared = compare_images(kubectl, &mutated_manifests());
            assert!(compared > 150, "{compared} images are compared");
        }),
        peers.trial(
            "kubernetes::no_skipped_field_hides_an_image_from_audit",
            [Peer::Kubectl],
            |[kubectl]| {
                let compared = compare_images(kubectl, &generate_manifests());
                assert!(compared > 1_000, "{compared} images are compared");

                let harmless = HARMLESS_FIELDS.map(|field| format!("{POD_START}  {field}\n"));
                assert_eq!(compare_images(kubectl, &harmless), harmless.len());
            },
        ),
        peers.trial(
            "kubernetes::audit_reads_what_helm_and_kustomize_print",
            [Peer::Kubectl, Peer::Helm],
            |[kubectl, helm]| read_printed_manifests(kubectl, helm),
        ),
    ]
}

/// Asserts that each text is refused, or has all images that `kubectl` reads. Returns the number of those in accepted texts.
fn compare_images(kubectl: &Path, texts: &[String]) -> usize {
    let folder = tempfile::tempdir().unwrap();
    let mut accepted = BTreeMap::new();
    for (number, text) in texts.iter().enumerate() {
        // Each text gets its own images: `app:1` is `app7:1` in text 7.
        let text = text.replace("app:", &format!("app{number}:"));
        let Ok((objects, _)) = parse_objects_and_list_skipped(&text, false) else { continue };

        fs::write(folder.path().join(format!("{number}.yaml")), &text).unwrap();
        accepted.insert(number, (text, objects));
    }

    let mut compared = 0;
    let mut hidden = Vec::new();
    for image in images_read_by_kubectl(kubectl, folder.path()) {
        let Some((text, objects)) = manifest_number(&image).map(|number| &accepted[&number]) else {
            continue;
        };

        compared += 1;
        if !objects.workloads.iter().flat_map(|one| &one.uses).any(|one| one.written == image) {
            hidden.push(format!("only kubectl reads {image}: {text:?}"));
        }
    }
    assert!(hidden.is_empty(), "{}", hidden.join("\n"));
    compared
}

/// The same texts in each run, each of up to four marks.
fn generate_values() -> impl Iterator<Item = String> {
    let mut runner = TestRunner::deterministic();
    let marks = proptest::collection::vec(proptest::sample::select(&YAML_MARKS[..]), 0..=4);
    std::iter::repeat_with(move || marks.new_tree(&mut runner).unwrap().current().concat())
}

fn generate_manifests() -> Vec<String> {
    let endings = POD_ENDINGS.iter().cycle().take(POD_ENDINGS.len() * VALUES_PER_ENDING);
    let texts = endings.zip(generate_values()).map(|(ending, value)| {
        let ending = ending.replace("INIT", "initContainers: [{image: 'app:2'}]").replace("VALUE", &value);
        format!("{POD_START}{ending}")
    });
    texts.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Both tools print a Pod whose arguments are random texts.
fn read_printed_manifests(kubectl: &Path, helm: &Path) {
    let folder = tempfile::tempdir().unwrap();
    // Neither tool reads JSON with these characters.
    let arguments = generate_values().filter(|value| !value.contains(['\u{85}', '\u{feff}'])).take(1_000);
    let containers =
        json!([{ "args": arguments.collect::<Vec<_>>(), "image": "app:1" }, { "image": "app:2" }]);
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "web" }, "spec": { "containers": containers },
    });

    fs::create_dir(folder.path().join("templates")).unwrap();
    for (name, text) in [
        ("values.yaml", &*pod.to_string()),
        ("kustomization.yaml", "resources: [values.yaml]"),
        ("Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}"),
        ("templates/pod.yaml", "{{ toYaml .Values }}"),
    ] {
        fs::write(folder.path().join(name), text).unwrap();
    }

    for (program, subcommand) in [(kubectl, "kustomize"), (helm, "template")] {
        let mut command = clean_command(program);
        command.arg(subcommand).arg(folder.path()).env("KUBECONFIG", "/dev/null");
        let printed = ProgramOutput::from_command(&mut command).exits(0).stdout;

        let workloads = parse_objects(&printed).unwrap().workloads;
        let images = workloads.iter().flat_map(|one| &one.uses).map(|one| &*one.written);
        assert_eq!(images.collect::<Vec<_>>(), ["app:1", "app:2"], "{subcommand}");
    }
}

/// The seeds of the fuzz target, each with one inserted fragment.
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
                texts.push(format!("{before}{piece}{after}"));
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
        let containers =
            ["containers", "initContainers"].into_iter().filter_map(|list| pod[list].as_array()).flatten();
        images.extend(containers.filter_map(|one| Some(one["image"].as_str()?.to_owned())));
    }
    images
}
