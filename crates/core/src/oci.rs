//! Types of the OCI image and distribution specifications. They are parsed once, and strictly.

pub use quorate_image::{Annotations, ImageLocation, ImageStore};
#[doc(hidden)]
pub use quorate_image::{ImageLocation as Place, ImageStore as Store};
pub use quorate_types::oci::{
    Descriptor, Digest, ImageConfig, ImageIndex, Manifest, NixSystem, Platform, Reference, Repository, Slot,
    Tag, TagOrDigest,
};
#[doc(hidden)]
pub use quorate_types::oci::{ImageConfig as Config, NixSystem as System, TagOrDigest as Target};

/// Annotations for an index and its descriptors, in the syntax of buildx.
pub mod annotations {
    pub use quorate_image::annotations::{AnnotationError, Annotations};
}

/// Selects an image of an OCI layout (image-spec, `image-layout.md`). Tools store more than one image there, such
/// as provenance, signatures, further names, and images for other platforms.
pub mod choice {
    pub use quorate_image::choice::{ImageSelectionError, REF_NAME, ReadDocument, select_image};
    #[doc(hidden)]
    pub use quorate_image::choice::{
        ImageSelectionError as ChoiceError, ReadDocument as Read, select_image as image,
    };
}

/// Content descriptors (image-spec, `descriptor.md`).
pub mod descriptor {
    pub use quorate_types::oci::descriptor::{Descriptor, DescriptorError};
}

/// Differences between two builds, and the comparison of JSON documents.
pub mod difference {
    pub use quorate_diagnosis::difference::{BuildDifference, DifferenceCauseCode, diff_json_fields};
    #[doc(hidden)]
    pub use quorate_diagnosis::difference::{
        BuildDifference as Difference, DifferenceCauseCode as Cause, diff_json_fields as fields,
    };

    #[doc(hidden)]
    pub use crate::archive_comparison::{Contents, Files, archives};
}

/// Content digests (image-spec, `descriptor.md`, "Digests").
pub mod digest {
    pub use quorate_types::oci::digest::{Digest, DigestError};
}

/// The files that build jobs pass to `assemble`: digest files, metadata of buildx and `docker/metadata-action`,
/// `.env` files and plans.
pub mod handover {
    pub use quorate_image::handover::{
        AssemblyPlan, DockerMetadata, HandoverFileError, ImageEnvFile, ImageSource, PushedImageId,
        StatedImageProperties, parse_digest_file_name, parse_env_file, parse_image_source,
        parse_image_sources,
    };
    #[doc(hidden)]
    pub use quorate_image::handover::{
        AssemblyPlan as Plan, HandoverFileError as HandoverError, ImageEnvFile as EnvFile,
        ImageSource as Source, PushedImageId as Pushed, StatedImageProperties as Stated,
        parse_digest_file_name as digest_name, parse_env_file as env, parse_image_source as descriptor,
        parse_image_sources as descriptors,
    };
}

/// Image indexes (image-spec, `image-index.md`): strict parsing and reproducible output.
pub mod index {
    pub use quorate_types::oci::index::{ImageIndex, IndexError};
}

/// Strict JSON. Documents that two parsers could read differently are refused.
pub mod json {
    pub use quorate_types::oci::json::{JsonError, JsonShape, check_shape, parse_strict};
    #[doc(hidden)]
    pub use quorate_types::oci::json::{JsonShape as Shape, check_shape as check, parse_strict as parse};
}

/// Finds out for which machines the programs in a layer are (image-spec, `layer.md`).
pub mod layer {
    pub use quorate_types::oci::layer::{ElfMachine, ElfMachineScanner};
    #[doc(hidden)]
    pub use quorate_types::oci::layer::{ElfMachine as Machine, ElfMachineScanner as Programs};
}

/// Image manifests and configurations (image-spec, `manifest.md` and `config.md`).
pub mod manifest {
    #[doc(hidden)]
    pub use quorate_types::oci::manifest::ImageConfig as Config;
    pub use quorate_types::oci::manifest::{ImageConfig, Manifest, ManifestError};
}

/// Media types that `quorate` writes or reads, and the detection of missing ones.
pub mod media_type {
    pub use quorate_types::oci::media_type::{
        BUNDLE, CONFIG, DOCKER_CONFIG, DOCKER_INDEX, DOCKER_MANIFEST, EMPTY, INDEX, LAYER, LAYER_GZIP,
        LAYER_ZSTD, LOG, LOG_CHECKPOINT, LOG_ENTRIES, LOG_PROOF, LOG_RECORD, MANIFEST, MediaTypeError, PACK,
        detect_media_type, is_config, is_index, is_layer, is_manifest,
    };
    #[doc(hidden)]
    pub use quorate_types::oci::media_type::{MediaTypeError as Unclear, detect_media_type as of_document};
}

/// Offline bundles (`quorate pack`): an image and its votes in one OCI manifest.
pub mod pack {
    #[doc(hidden)]
    pub use quorate_types::oci::pack::{ImagePart as Part, ImageParts as Parts};
    pub use quorate_types::oci::pack::{ImagePart, ImageParts, MAX_BYTES, PackError};
}

/// The location of an image: a repository of a registry, or an OCI layout on disk.
pub mod place {
    pub use quorate_image::place::{
        ArchiveFormat, ArchiveReference, ImageLocation, ImageSelector, ImageStore, LAYOUT_SCHEME,
        LayoutReference,
    };
    #[doc(hidden)]
    pub use quorate_image::place::{
        ArchiveFormat as Archive, ImageLocation as Place, ImageSelector as Entry, ImageStore as Store,
    };
}

/// Nix systems, OCI platforms, and the tag suffixes between them.
pub mod platform {
    #[doc(hidden)]
    pub use quorate_types::oci::platform::NixSystem as System;
    pub use quorate_types::oci::platform::{NixSystem, Platform, PlatformError};
}

/// Image references (distribution-spec, "Pulling manifests").
pub mod reference {
    #[doc(hidden)]
    pub use quorate_types::oci::reference::TagOrDigest as Target;
    pub use quorate_types::oci::reference::{Reference, ReferenceError, Repository, Tag, TagOrDigest};
}

/// Checks which images may form one release index. `assemble` uses these checks.
pub mod release {
    pub use quorate_image::release::{
        AssemblyRefusal, FlattenedIndex, ImageFaultCode, ReleaseRequirements, RequiredPlatforms, SourceImage,
        assemble_release_index, check_stated_type_and_size, flatten_index, missing_part_refusal,
        parse_image_manifest,
    };
    #[doc(hidden)]
    pub use quorate_image::release::{
        AssemblyRefusal as Refusal, FlattenedIndex as Flattened, ImageFaultCode as Fault,
        ReleaseRequirements as Expected, RequiredPlatforms as Platforms, SourceImage as Image,
        assemble_release_index as assemble, check_stated_type_and_size as as_stated,
        flatten_index as flatten, missing_part_refusal as absent, parse_image_manifest as manifest,
    };
}

/// Slots: the part of a tag that separates the votes of different builders, for registries without the referrers
/// API.
pub mod slot {
    pub use quorate_types::oci::slot::{Slot, SlotError};
}

/// Reads tar archives (POSIX ustar and pax, GNU) in pieces.
pub mod tar {
    pub use quorate_types::oci::tar::{TarAttributes, TarEntry, TarEntryKind, TarError, TarReader, Visit};
    #[doc(hidden)]
    pub use quorate_types::oci::tar::{
        TarAttributes as Attributes, TarEntry as Entry, TarEntryKind as Kind, TarReader as Reader,
    };
}
