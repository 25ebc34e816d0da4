//! The files that `init` generates: the policy, the release workflow and the build script.

pub use quorate_init::{
    FlakePackage, FlakePackageError, Forge, ForgeRepository, ForgeRepositoryError, GeneratedFile,
    OptionalProjectSettings, POLICY_PATH, ProjectError, ProjectSettings, UnknownForgeError, WorkflowSource,
    WorkflowSourceError, find_image_package,
};
#[doc(hidden)]
pub use quorate_init::{
    FlakePackage as Package, FlakePackageError as PackageError, ForgeRepository as Home,
    ForgeRepositoryError as HomeError, GeneratedFile as NewFile, OptionalProjectSettings as Extras,
    POLICY_PATH as POLICY, ProjectSettings as Project, UnknownForgeError as ForgeError,
    WorkflowSource as Pieces, WorkflowSourceError as PiecesError, find_image_package as image_package,
};
