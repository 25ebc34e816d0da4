//! The key that `init` creates for the CI jobs, if they cannot sign without a key and the user gives none.

use std::path::PathBuf;

use quorate_clients::credentials::Secret;
use quorate_clients::sigstore::signer::{KeyPair, KeySource};
use quorate_init::ForgeRepository;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_verify::attestation::PublicKey;
use quorate_verify::attestation::pem::decode_key_file;

/// A private key, and its file. The file is outside the checkout, so that no commit and no image can contain it.
pub(crate) struct CiBuilderKey {
    pub(crate) file: PathBuf,
    pub(crate) public: PublicKey,
    /// The key as PEM.
    pub(crate) private: Secret,
}

impl CiBuilderKey {
    /// The file for the key of a project. `None` without a home folder.
    pub(crate) fn default_path(home: &ForgeRepository) -> Option<PathBuf> {
        Some(files::state_folder("keys")?.join(home.host()).join(home.path()).join("builder.key"))
    }

    /// The key of an earlier run, or else a new key. Nothing is written.
    pub(crate) fn load_or_generate(file: PathBuf) -> Result<Self, Error> {
        let (pair, pem) = if files::is_absent(&file) {
            KeyPair::generate()?
        } else {
            let unreadable = || Error::invalid_request(format!("cannot read `{}`", file.display()));
            let bytes = files::read_file(&file).map_err(|error| unreadable().caused_by(error))?;
            let pair = KeyPair::load(&KeySource::File(file.clone()), "QUORATE_KEY_PASSPHRASE")?;
            (pair, decode_key_file(&bytes).map_err(|error| unreadable().caused_by(error))?)
        };

        Ok(Self { file, public: pair.public().clone(), private: Secret::new(pem) })
    }

    /// Writes a new key to its file, which only the user can read.
    pub(crate) fn save(&self) -> Result<(), Error> {
        if !files::is_absent(&self.file) {
            return Ok(());
        }

        let created = self.file.parent().map_or(Ok(()), std::fs::create_dir_all);
        created
            .and_then(|()| files::write_new_file(&self.file, self.private.expose().as_bytes(), true))
            .map_err(|error| {
                Error::invalid_request(format!(
                    "cannot write the key of the CI jobs to `{}`",
                    self.file.display()
                ))
                .caused_by(error)
                .hint(
                    "choose another folder with XDG_STATE_HOME, or create a key with \
                     `quorate key generate FILE` and add `--public-key FILE.pub`",
                )
            })
    }
}
