//! The parts that several JSON documents share. The file of each command has the types of its own document.

#[cfg(test)]
mod documents;
#[cfg(test)]
pub(crate) mod forms;
#[cfg(test)]
pub(crate) mod schemas;

use quorate_image::release::AssemblyRefusal;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest};
use quorate_types::reason::ErrorCode;
use quorate_verify::policy::WeakSpot;
use serde::Serialize;
use serde_json::Value;

/// Derives JSON with camelCase names for each type. In tests it also derives the schema, from which `schemas/` is
/// generated. Doc comments become descriptions, and `size: u64 as Minimum(1)` narrows a field to a `forms::FieldForm`.
macro_rules! json_types {
    () => {};
    (
        $(#[$attribute:meta])*
        $visibility:vis struct $name:ident $(<$parameter:tt>)? {$(
            $(#[$field_attribute:meta])*
            $field_visibility:vis $field:ident: $type:ty $(as $($form:ident $(($argument:expr))?)and+)?
        ),* $(,)?}
        $($rest:tt)*
    ) => {
        #[derive(serde::Serialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(rename_all = "camelCase")]
        $(#[$attribute])*
        $visibility struct $name $(<$parameter>)? {$(
            $(#[$field_attribute])*
            $($(#[cfg_attr(test, schemars(transform = crate::json::forms::FieldForm::$form $(($argument))?))])+)?
            $field_visibility $field: $type,
        )*}
        json_types! { $($rest)* }
    };
    (
        $(#[$attribute:meta])*
        $visibility:vis enum $name:ident $(<$parameter:tt>)? {$(
            $(#[$variant_attribute:meta])*
            $variant:ident $(($inner:ty))? $({$(
                $(#[$field_attribute:meta])*
                $field:ident: $type:ty $(as $($form:ident $(($argument:expr))?)and+)?
            ),* $(,)?})?
        ),* $(,)?}
        $($rest:tt)*
    ) => {
        #[derive(serde::Serialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(rename_all = "camelCase")]
        $(#[$attribute])*
        $visibility enum $name $(<$parameter>)? {$(
            $(#[$variant_attribute])*
            $variant $(($inner))? $({$(
                $(#[$field_attribute])*
                $($(#[cfg_attr(test, schemars(transform = crate::json::forms::FieldForm::$form $(($argument))?))])+)?
                $field: $type,
            )*})?,
        )*}
        json_types! { $($rest)* }
    };
}
pub(crate) use json_types;

json_types! {
    // A whole document: the fields of `body`, and the media type that names their schema.
    #[cfg_attr(test, schemars(inline))]
    pub(crate) struct WithMediaType<T> {
        media_type: String as MediaType,
        #[serde(flatten)]
        body: T,
    }
    /// A run without a result.
    pub(crate) struct UndecidedJson<T> {
        error: ErrorJson,
        // The fields that the command always prints.
        #[serde(flatten)]
        more: T,
    }
    pub(crate) struct NoExtraFields {}
    pub(crate) struct NullVerdictJson { pub verdict: () }
    pub(crate) struct NullAnswerJson { pub answer: () }
    pub(crate) struct UndecidedPromotionJson {
        pub verdict: (),
        pub outcome: &'static str as Word("undecided"),
        pub tags: [(); 0],
    }

    /// What failed, its causes from the outermost, and the next step.
    pub(crate) struct ErrorJson {
        message: String,
        causes: Vec<String>,
        hint: Option<String>,
        /// Only in `resolve`: `image-absent` if the registry has confirmed that the image does not exist.
        #[serde(skip_serializing_if = "Option::is_none")]
        code: Option<&'static str> as Reason,
    }
    /// Images that `push` or `assemble` refuses.
    pub(crate) struct RefusedJson {
        outcome: &'static str as Word("refused"),
        reason: &'static str as Reason,
        detail: String,
        hint: &'static str,
    }
    pub(crate) struct ImageJson { repository: String, digest: Digest }
    pub(crate) struct DescriptorJson { media_type: String, digest: Digest, size: u64 }
    /// A policy or a cluster file.
    #[serde(rename = "FileDigest")]
    pub(crate) struct FileDigestJson { digest: Digest }
    pub(crate) struct NoteJson { pub code: &'static str as Reason, pub detail: String }
}

/// A document that is part of another document.
pub(crate) fn with_media_type<T>(media_type: &str, body: T) -> WithMediaType<T> {
    WithMediaType { media_type: media_type.to_owned(), body }
}

/// The document that a command prints.
pub(crate) fn to_json_document(media_type: &str, body: impl Serialize) -> Value {
    to_json_value(with_media_type(media_type, body))
}

/// The JSON of a report type. The conversion cannot fail, because all keys of these types are strings.
pub(crate) fn to_json_value(report: impl Serialize) -> Value {
    serde_json::to_value(report).unwrap_or_default()
}

/// A JSON string, or null.
pub(crate) fn to_optional_string(value: Option<impl ToString>) -> Option<String> {
    value.map(|value| value.to_string())
}

/// A JSON array of strings.
pub(crate) fn to_strings(values: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    values.into_iter().map(|value| value.to_string()).collect()
}

impl<T> UndecidedJson<T> {
    pub(crate) fn new(error: &Error, more: T) -> Self {
        Self { error: error.into(), more }
    }
}

impl ImageJson {
    pub(crate) fn new(repository: &impl ToString, digest: Digest) -> Self {
        Self { repository: repository.to_string(), digest }
    }
}

impl From<&Error> for ErrorJson {
    fn from(error: &Error) -> Self {
        Self {
            message: error.to_string(),
            causes: error.causes(),
            hint: to_optional_string(error.hint_text()),
            code: error.code().map(ErrorCode::code),
        }
    }
}

impl From<&AssemblyRefusal> for RefusedJson {
    fn from(AssemblyRefusal { fault, detail, .. }: &AssemblyRefusal) -> Self {
        Self { outcome: "refused", reason: fault.code(), detail: detail.clone(), hint: fault.hint() }
    }
}

impl From<&Descriptor> for DescriptorJson {
    fn from(Descriptor { media_type, digest, size, .. }: &Descriptor) -> Self {
        Self { media_type: media_type.clone(), digest: *digest, size: *size }
    }
}

impl From<Digest> for FileDigestJson {
    fn from(digest: Digest) -> Self {
        Self { digest }
    }
}

impl From<&WeakSpot> for NoteJson {
    fn from(spot: &WeakSpot) -> Self {
        Self { code: spot.code, detail: spot.detail.clone() }
    }
}
