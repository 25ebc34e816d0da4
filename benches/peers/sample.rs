//! Releases of two images, made of the programs and libraries of this machine.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_bed::image;
use quorate_support::clean_command;
use quorate_support::peers::project::run_successfully;
use serde_json::json;

/// The folders with the files, and the tenths of an image that come from each.
const SOURCES: [(&str, usize); 3] = [("/usr/lib", 4), ("/usr/share", 3), ("/usr/bin", 3)];
const EVEN_LAYER_BYTES: usize = 30_000_000;
/// Larger files are left out, so that the layers have similar sizes.
const MAX_FILE_BYTES: usize = 8_000_000;

const NIX_IMAGE_BYTES: usize = 120_000_000;
const NIX_LAYERS: usize = 100;
const NIX_FILE_BYTES: usize = 100_000;
/// The store path that changes in each release is the fifth largest.
const CHANGED_PATH_RANK: usize = 5;

/// One release of an image.
pub(crate) struct Sample {
    /// As dockerTools leaves it.
    pub(crate) archive: PathBuf,
    pub(crate) config_digest: String,
    /// The same store paths, as nix2container leaves them.
    pub(crate) image_json: Option<PathBuf>,
}

/// Three releases of an image. They differ in their last layer.
pub(crate) type Releases = [Sample; 3];

impl Sample {
    fn write_archive(folder: &Path, release: usize, layers: &[Vec<u8>]) -> Self {
        let (archive, (bytes, config_digest)) =
            (folder.join(format!("{release}.tar")), image::layered_archive(layers));
        fs::write(&archive, bytes).unwrap();
        Self { archive, config_digest, image_json: None }
    }
}

/// Writes an image of 300 MB in 10 layers of similar size.
pub(crate) fn write_even_image(folder: &Path) -> Releases {
    let mut layers = Vec::new();
    for (root, count) in SOURCES {
        let mut files = Vec::new();
        collect_files(Path::new(root), &mut (count * EVEN_LAYER_BYTES), &mut files);
        files.sort_by_key(|(_, bytes)| bytes.len());
        for layer in 0..count {
            let files = files.iter().skip(layer).step_by(count);
            let files: Vec<_> = files.map(|(path, bytes)| (&path[1..], bytes.as_slice(), 0o555)).collect();
            layers.push(image::build_archive(&files));
        }
    }
    std::array::from_fn(|release| {
        // A byte in the largest file, which is the last.
        *layers.last_mut().unwrap().iter_mut().nth_back(100_000 + release).unwrap() ^= 1;
        Sample::write_archive(folder, release, &layers)
    })
}

/// Writes an image of 120 MB in 100 layers, each with one store path.
pub(crate) fn write_nix_image(folder: &Path, nix2container: Option<&Path>) -> Releases {
    let mut files = Vec::new();
    for (root, tenths) in SOURCES {
        collect_files(Path::new(root), &mut (tenths * NIX_IMAGE_BYTES / 10), &mut files);
    }
    let content: Vec<u8> = files.into_iter().flat_map(|(_, bytes)| bytes).collect();
    let mut paths = split_unevenly(&content);
    let changed = paths.remove(CHANGED_PATH_RANK - 1);
    // The order of the layers does not follow their size.
    let paths = (0..paths.len()).map(|at| paths[at * 37 % paths.len()]);
    let mut paths: Vec<_> =
        paths.enumerate().map(|(at, bytes)| write_store_path(folder, at, bytes)).collect();
    std::array::from_fn(|release| {
        paths.truncate(NIX_LAYERS - 1);
        paths.push(write_store_path(folder, NIX_LAYERS + release, changed));
        let (names, layers): (Vec<_>, Vec<_>) = paths.iter().cloned().unzip();
        let image_json = nix2container.map(|program| write_image_json(program, folder, release, &names));
        Sample { image_json, ..Sample::write_archive(folder, release, &layers) }
    })
}

/// The content of each store path. The n-th largest has a share of n to the power of -1.5: from 50 MB to 50 kB.
fn split_unevenly(mut content: &[u8]) -> Vec<&[u8]> {
    let weights = (1..=NIX_LAYERS).map(|rank| 1_000_000_000 / (rank.pow(3) * 1_000_000).isqrt());
    let (all_bytes, all_weights) = (content.len(), weights.clone().sum::<usize>());
    let take = |weight: usize| content.split_off(..weight * all_bytes / all_weights).unwrap();
    weights.map(take).collect()
}

/// Writes a store path below a folder. Returns its location and its layer.
fn write_store_path(folder: &Path, number: usize, content: &[u8]) -> (PathBuf, Vec<u8>) {
    let name = format!("nix/store/{number:032}-package");
    fs::create_dir_all(folder.join(&name)).unwrap();
    let pieces = content.chunks(NIX_FILE_BYTES).enumerate();
    let files: Vec<_> = pieces.map(|(at, bytes)| (format!("{name}/{at:04}"), bytes)).collect();
    for (path, bytes) in &files {
        fs::write(folder.join(path), bytes).unwrap();
    }
    let files: Vec<_> = files.iter().map(|(path, bytes)| (path.as_str(), *bytes, 0o444)).collect();
    (folder.join(name), image::build_archive(&files))
}

fn write_image_json(nix2container: &Path, folder: &Path, release: usize, paths: &[PathBuf]) -> PathBuf {
    let closure: Vec<_> = paths.iter().map(|path| json!({"path": path, "references": []})).collect();
    fs::write(folder.join("closure.json"), json!(closure).to_string()).unwrap();
    fs::write(folder.join("config.json"), "{}").unwrap();
    // `push` only reads the paths of the store that contains the JSON.
    let image = format!("nix/store/{release:032}-image.json");
    let max_layers = NIX_LAYERS.to_string();
    for arguments in [
        &["layers-from-reproducible-storepaths", "layers.json", "closure.json", "--max-layers", &max_layers]
            [..],
        &["image", &image, "config.json", "layers.json", "--arch", "amd64"],
    ] {
        run_successfully(clean_command(nix2container).args(arguments).current_dir(folder));
    }
    folder.join(image)
}

/// The files below a folder, in the order of their names, as long as there is room for them.
fn collect_files(folder: &Path, left: &mut usize, files: &mut Vec<(String, Vec<u8>)>) {
    let Ok(entries) = fs::read_dir(folder) else { return };
    let mut entries: Vec<_> = entries.filter_map(|entry| Some(entry.ok()?.path())).collect();
    entries.sort();
    for path in entries {
        let Ok(metadata) = fs::symlink_metadata(&path) else { continue };
        let name = path.to_str().filter(|name| name.len() < 100);
        if metadata.is_dir() {
            collect_files(&path, left, files);
        } else if let Some(name) = name
            && metadata.is_file()
            && metadata.len() <= MAX_FILE_BYTES.min(*left) as u64
            && let Ok(bytes) = fs::read(&path)
        {
            *left = left.saturating_sub(bytes.len());
            files.push((name.to_owned(), bytes));
        }
    }
}
