//! The released names of renamed items of `project`.

use crate::project::{Forge, ForgeRepository, GeneratedFile, ProjectSettings, WorkflowSource};

pub(crate) mod root {
    pub use crate::project::{
        FlakePackage as Package, FlakePackageError as PackageError, ForgeRepository as Home,
        ForgeRepositoryError as HomeError, GeneratedFile as NewFile, OptionalProjectSettings as Extras,
        POLICY_PATH as POLICY, ProjectSettings as Project, UnknownForgeError as ForgeError,
        WorkflowSource as Pieces, WorkflowSourceError as PiecesError, find_image_package as image_package,
    };
}

impl ForgeRepository {
    /// The released name of [`Self::source_uri`].
    pub fn source(&self) -> String {
        self.source_uri()
    }
}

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

impl ProjectSettings {
    /// The released name of [`Self::repository`].
    pub fn home(&self) -> &ForgeRepository {
        self.repository()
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

impl WorkflowSource {
    /// The released name of [`Self::repository`].
    pub fn home(&self) -> &ForgeRepository {
        self.repository()
    }
}
