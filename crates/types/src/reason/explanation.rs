//! The explanation of a reason code, and the macro that makes enums from the table of all codes.

/// A reason code with its explanation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CodeExplanation {
    /// The code, in lower case with hyphens.
    pub code: &'static str,
    /// What the code states.
    pub meaning: &'static str,
    /// The usual causes, if the meaning does not name them.
    pub cause: Option<&'static str>,
    /// What to do next.
    pub fix: &'static str,
    /// The section of the manual with more, as a path below `docs/`.
    pub manual_section: Option<&'static str>,
}

/// The codes of one command or subject. A code can have another meaning in another topic.
#[derive(Debug)]
pub struct CodeTopic {
    /// The command or the subject.
    pub title: &'static str,
    /// What all codes of the topic have in common.
    pub introduction: Option<&'static str>,
    /// The codes, in the order of the table.
    pub codes: &'static [CodeExplanation],
}

/// Defines an enum for each part of the table, and `list_topics`.
macro_rules! codes {
    (@optional) => { None };
    (@optional $text:literal) => { Some($text) };
    ($(
        $(#[$attribute:meta])*
        enum $enum:ident {$(
            topic $title:literal $(, about: $about:literal)? {
                $($variant:ident = $code:literal,
                    meaning: $meaning:literal,
                    $(cause: $cause:literal,)?
                    fix: $fix:literal
                    $(, see: $manual:literal)?;
                )+
            }
        )+}
    )+) => {
        $(
            $(#[$attribute])*
            #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
            pub enum $enum {
                $($(#[doc = $meaning] $variant,)+)+
            }

            impl $enum {
                /// All codes, in the order of the table.
                pub const ALL: &'static [Self] = &[$($(Self::$variant,)+)+];

                /// The explanations of all codes.
                #[doc(hidden)]
                pub const TOPICS: &'static [CodeTopic] = &[$(CodeTopic {
                    title: $title,
                    introduction: codes!(@optional $($about)?),
                    codes: &[$(CodeExplanation {
                        code: $code,
                        meaning: $meaning,
                        cause: codes!(@optional $($cause)?),
                        fix: $fix,
                        manual_section: codes!(@optional $($manual)?),
                    }),+],
                }),+];

                /// The code, in lower case with hyphens.
                pub const fn code(self) -> &'static str {
                    match self { $($(Self::$variant => $code,)+)+ }
                }

                /// The meaning of the code.
                pub const fn text(self) -> &'static str {
                    match self { $($(Self::$variant => $meaning,)+)+ }
                }

                /// What to do next.
                pub const fn hint(self) -> &'static str {
                    match self { $($(Self::$variant => $fix,)+)+ }
                }
            }

            impl std::fmt::Display for $enum {
                fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                    f.write_str(self.code())
                }
            }
        )+

        /// All topics, in the order of the table.
        pub fn list_topics() -> impl Iterator<Item = &'static CodeTopic> {
            [$($enum::TOPICS),+].into_iter().flatten()
        }
    };
}

pub(super) use codes;
