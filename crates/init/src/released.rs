//! The released names of methods that have another name today. Rust requires them in the crate of their type.

use crate::{Forge, ForgeRepository, GeneratedFile, ProjectSettings, WorkflowSource, list_required_secrets};

#[doc(hidden)]
impl ForgeRepository {
    /// The released name of [`Self::source_uri`].
    pub fn source(&self) -> String {
        self.source_uri()
    }
}

#[doc(hidden)]
impl Forge {
    /// The released name of [`Self::from_known_host`].
    pub fn of(repository: &ForgeRepository) -> Option<Self> {
        Self::from_known_host(repository)
    }

    /// The released name of [`Self::release_workflow_path`].
    pub fn workflow(self) -> &'static str {
        self.release_workflow_path()
    }

    /// The released name of [`Self::supports_keyless_signing`].
    pub fn signs_without_a_key(self, repository: &ForgeRepository) -> bool {
        self.supports_keyless_signing(repository)
    }

    /// The released name of [`Self::default_image_repository`].
    pub fn image(self, repository: &ForgeRepository) -> Option<String> {
        self.default_image_repository(repository)
    }
}

#[doc(hidden)]
impl ProjectSettings {
    /// The released name of [`Self::repository`].
    pub fn home(&self) -> &ForgeRepository {
        self.repository()
    }

    /// The secrets that the jobs need, with descriptions.
    pub fn required_secrets(&self) -> Vec<&'static str> {
        list_required_secrets(self).into_iter().map(|(_, description)| description).collect()
    }

    /// The released name of [`Self::required_secrets`].
    pub fn secrets(&self) -> Vec<&'static str> {
        self.required_secrets()
    }

    /// The released name of [`Self::generate_files`].
    pub fn files(&self) -> [GeneratedFile; 2] {
        self.generate_files()
    }
}

#[doc(hidden)]
impl WorkflowSource {
    /// The released name of [`Self::repository`].
    pub fn home(&self) -> &ForgeRepository {
        self.repository()
    }
}
