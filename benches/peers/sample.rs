//! An image of some 300 MB, made of the programs and libraries of this machine.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_bed::image;

/// The folders with the files, and the number of layers from each.
const SOURCES: [(&str, u64); 3] = [("/usr/lib", 4), ("/usr/share", 3), ("/usr/bin", 3)];
const LAYER_BYTES: u64 = 30_000_000;
/// Larger files are left out, so that the layers have similar sizes.
const MAX_FILE_BYTES: u64 = 8_000_000;

/// The image, as dockerTools leaves it.
pub(crate) struct Sample {
    pub(crate) archive: PathBuf,
    pub(crate) config_digest: String,
}

impl Sample {
    /// Writes two releases into a folder. They differ in the last of their ten layers.
    pub(crate) fn write(folder: &Path) -> [Self; 2] {
        let mut layers = Vec::new();
        for (root, number) in SOURCES {
            let mut files = Vec::new();
            collect_files(Path::new(root), &mut (number * LAYER_BYTES), &mut files);
            files.sort_by_key(|(_, bytes)| bytes.len());
            let number = usize::try_from(number).unwrap();
            for layer in 0..number {
                let files = files.iter().skip(layer).step_by(number);
                let files: Vec<_> =
                    files.map(|(path, bytes)| (&path[1..], bytes.as_slice(), 0o555)).collect();
                layers.push(image::build_archive(&files));
            }
        }
        ["old.tar", "new.tar"].map(|name| {
            // A byte in the largest file, which is the last.
            *layers.last_mut().unwrap().iter_mut().nth_back(100_000).unwrap() ^= 1;
            let (bytes, config_digest) = image::layered_archive(&layers);
            fs::write(folder.join(name), bytes).unwrap();
            Self { archive: folder.join(name), config_digest }
        })
    }
}

/// The files below a folder, in the order of their names, as long as there is room for them.
fn collect_files(folder: &Path, left: &mut u64, files: &mut Vec<(String, Vec<u8>)>) {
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
            && metadata.len() <= MAX_FILE_BYTES.min(*left)
            && let Ok(bytes) = fs::read(&path)
        {
            *left -= metadata.len();
            files.push((name.to_owned(), bytes));
        }
    }
}
