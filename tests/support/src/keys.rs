//! The keys of the builders. `quorate key generate` makes them once for each test program.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::LazyLock;

use crate::{ProgramOutput, clean_command, quorate_program};

const BUILDERS: [&str; 3] = ["github", "garnix", "basement"];

struct KeyFile {
    name: String,
    mode: u32,
    content: Vec<u8>,
}

static KEY_FILES: LazyLock<Vec<KeyFile>> = LazyLock::new(|| {
    let folder = tempfile::tempdir().unwrap();
    let read = |(name, mode): (String, u32)| KeyFile {
        content: fs::read(folder.path().join(&name)).unwrap(),
        name,
        mode,
    };
    let generate = |builder| {
        let key = format!("{builder}.key");
        let mut command = clean_command(quorate_program());
        ProgramOutput::from_command(command.args(["key", "generate", &key]).current_dir(folder.path()))
            .exits(0);
        [(format!("{key}.pub"), 0o644), (key, 0o600)].map(read)
    };
    BUILDERS.into_iter().flat_map(generate).collect()
});

/// Writes `NAME.key` and `NAME.key.pub` of the builders `github`, `garnix` and `basement`.
pub(crate) fn write_builder_keys(folder: &Path) {
    for KeyFile { name, mode, content } in &*KEY_FILES {
        let file = File::options().write(true).create_new(true).mode(*mode).open(folder.join(name));
        file.unwrap().write_all(content).unwrap();
    }
}
