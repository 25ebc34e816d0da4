//! A setting of `init`, and where it comes from.

use std::fmt;

use crate::FileLine;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DerivedSetting<T> {
    pub value: T,
    pub source: SettingSource,
    /// Why the setting is a guess, or what the new jobs lose although the setting was read.
    pub doubt: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SettingSource {
    /// The user gave this option.
    Given(SettingOption),
    /// These places, such as `release.yml:12`, state the value.
    Read(String),
    /// A phrase such as `the default`. It is enough for a project that has released no image yet.
    Assumed(String),
    /// The value may differ from the old release, so the user decides.
    Guessed(String),
}

/// An option of `init` that sets a derived setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SettingOption {
    Image,
    Platform,
    Build,
    Package,
    Branch,
    GitTags,
    ImageTags,
}

impl SettingOption {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Image => "--image",
            Self::Platform => "--platform",
            Self::Build => "--build",
            Self::Package => "--package",
            Self::Branch => "--branch",
            Self::GitTags => "--git-tags",
            Self::ImageTags => "--image-tags",
        }
    }
}

impl fmt::Display for SettingOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for SettingSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Given(option) => write!(f, "from `{option}`"),
            Self::Read(places) => write!(f, "from {places}"),
            Self::Assumed(phrase) => f.write_str(phrase),
            Self::Guessed(phrase) => write!(f, "{phrase}; a guess"),
        }
    }
}

impl<T> DerivedSetting<T> {
    pub fn from_option(value: T, option: SettingOption) -> Self {
        Self { value, source: SettingSource::Given(option), doubt: None }
    }

    pub fn read(value: T, places: String) -> Self {
        Self { value, source: SettingSource::Read(places), doubt: None }
    }

    pub fn from_line(value: T, line: &FileLine) -> Self {
        Self::read(value, line.to_string())
    }

    pub fn assumed(value: T, phrase: impl Into<String>) -> Self {
        Self { value, source: SettingSource::Assumed(phrase.into()), doubt: None }
    }

    pub fn is_guess(&self) -> bool {
        matches!(self.source, SettingSource::Guessed(_))
    }

    /// Another form of the setting, with the same source and doubt.
    pub fn with_value<U>(&self, value: U) -> DerivedSetting<U> {
        DerivedSetting { value, source: self.source.clone(), doubt: self.doubt.clone() }
    }

    pub fn with_doubts(self, doubts: impl IntoIterator<Item = Option<String>>) -> Self {
        let doubts: Vec<String> = self.doubt.into_iter().chain(doubts.into_iter().flatten()).collect();
        Self { doubt: (!doubts.is_empty()).then(|| doubts.join("; ")), ..self }
    }

    /// Makes the setting a guess if there is a reason. The value of an option is never a guess.
    pub fn guessed_if<const N: usize>(mut self, reasons: [Option<String>; N]) -> Self {
        let is_derived = matches!(self.source, SettingSource::Read(_) | SettingSource::Assumed(_));
        if is_derived && reasons.iter().any(Option::is_some) {
            self.source = SettingSource::Guessed(self.source.to_string());
        }
        self.with_doubts(reasons)
    }

    /// The setting for a project that has released images. There, a default would silently change the next release.
    pub fn guessed_unless_read(self) -> Self {
        let is_assumed = matches!(self.source, SettingSource::Assumed(_));
        self.guessed_if([is_assumed.then(|| "`init` cannot read this from an old job".to_owned())])
    }
}
