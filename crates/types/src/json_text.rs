//! Types that JSON has as a string, such as a digest.

#[cfg(feature = "schemas")]
pub use schemars;

/// Serializes a type as the text of its `Display`.
///
/// With the feature `schemas`, which only tests use, the type also gets a schema. `json_text!(Tag)` is any string. With a
/// name and keywords, the type becomes a definition in `schemas/common.v1.json`.
#[macro_export]
macro_rules! json_text {
    ($type:ident $(as $name:literal { $($keywords:tt)+ })?) => {
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }
        $crate::json_text_schema!($type $(, $name, $($keywords)+)?);
    };
}

/// The schema for `json_text!`. It is a macro of its own, so that the feature of this crate applies in other crates.
#[cfg(feature = "schemas")]
#[macro_export]
macro_rules! json_text_schema {
    ($type:ident) => {
        $crate::json_text_schema!($type, "",);
    };
    ($type:ident, $name:literal, $($keywords:tt)*) => {
        const _: () = {
            use $crate::json_text::schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

            impl JsonSchema for $type {
                fn schema_name() -> std::borrow::Cow<'static, str> {
                    $name.into()
                }

                fn inline_schema() -> bool {
                    Self::schema_name().is_empty()
                }

                fn json_schema(_: &mut SchemaGenerator) -> Schema {
                    json_schema!({ "type": "string", $($keywords)* })
                }
            }
        };
    };
}

/// Without the feature `schemas`, `json_text!` gives no schema.
#[cfg(not(feature = "schemas"))]
#[macro_export]
macro_rules! json_text_schema {
    ($($ignored:tt)*) => {};
}
