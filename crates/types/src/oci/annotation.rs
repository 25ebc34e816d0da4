//! The names of the annotations that `quorate` writes or reads (image-spec, `annotations.md`).

pub use oci_spec::image::{
    ANNOTATION_BASE_IMAGE_DIGEST as BASE_DIGEST, ANNOTATION_BASE_IMAGE_NAME as BASE_NAME,
    ANNOTATION_CREATED as CREATED, ANNOTATION_DESCRIPTION as DESCRIPTION, ANNOTATION_REF_NAME as REF_NAME,
    ANNOTATION_REVISION as REVISION, ANNOTATION_TITLE as TITLE,
};
