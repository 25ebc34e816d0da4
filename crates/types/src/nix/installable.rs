//! The description of a Nix build: an output of the project's flake for each platform.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use crate::oci::NixSystem;

/// The word in an installable that is replaced by the Nix system of the image.
pub const SYSTEM_PLACEHOLDER: &str = "SYSTEM";

/// An output of a flake in the checkout, such as `./deploy?submodules=1#packages.SYSTEM.image`, or the name of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Installable {
    /// `None` for the name of a package, which has no `#`.
    flake: Option<LocalFlake>,
    attribute: String,
}

/// The part of an installable before `#`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct LocalFlake {
    /// The path from the top of the checkout. Empty for the top.
    folder: String,
    has_submodules: bool,
}

/// The installables of one image, written as a list of `[PLATFORM=]INSTALLABLE`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Installables(BTreeMap<Option<NixSystem>, Installable>);

/// Why a text does not describe a Nix build.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InstallableError {
    #[error(
        "`{0}` is not an attribute of a flake: write one such as `app-image` or `.#packages.SYSTEM.image`"
    )]
    Attribute(String),
    #[error("`{0}` is not a flake in the checkout: write `.` or `./FOLDER` before `#`")]
    Flake(String),
    #[error("the parameter `{0}` is not supported: a flake can have `submodules=1` and `dir=FOLDER`")]
    Parameter(String),
    #[error("`{0}` is not a platform: write one such as `arm64` or `aarch64-linux` before `=`")]
    Platform(String),
    #[error(
        "`{0}` and `{1}` are for the same platform: write `PLATFORM=` before each, as in `arm64=.#image-arm64`"
    )]
    SamePlatform(String, String),
}

impl Installable {
    /// The argument of `nix build` for the image of one system.
    ///
    /// An attribute without a dot is a package of this system. Nix would look it up for the system of the machine.
    #[must_use]
    pub fn for_system(&self, system: NixSystem) -> Self {
        let resolve = |text: &str| text.replace(SYSTEM_PLACEHOLDER, system.as_str());
        let attribute = resolve(&self.attribute);
        let is_whole = attribute.contains('.') || attribute.contains(system.as_str());

        Self {
            flake: Some(LocalFlake { folder: resolve(self.folder()), has_submodules: self.has_submodules() }),
            attribute: if is_whole { attribute } else { format!("packages.{system}.{attribute}") },
        }
    }

    /// The meaning that a name such as `docker.app` has if the packages of the flake are nested.
    pub fn as_nested_package(&self, system: NixSystem) -> Option<Self> {
        let Self { flake, attribute } = self.for_system(system);
        let is_whole = attribute.starts_with("packages.") || attribute.contains(system.as_str());
        (self.flake.is_none() && !is_whole)
            .then(|| Self { flake, attribute: format!("packages.{system}.{attribute}") })
    }

    /// The folder of `flake.nix`, from the top of the checkout. Empty for the top.
    pub fn folder(&self) -> &str {
        self.flake.as_ref().map_or("", |flake| &flake.folder)
    }

    /// Whether the source of the flake includes its git submodules.
    pub fn has_submodules(&self) -> bool {
        self.flake.as_ref().is_some_and(|flake| flake.has_submodules)
    }

    pub fn attribute(&self) -> &str {
        &self.attribute
    }

    /// Another output of the same flake.
    ///
    /// # Errors
    /// If the attribute is invalid.
    pub fn with_attribute(&self, attribute: &str) -> Result<Self, InstallableError> {
        let Self { attribute, .. } = format!(".#{attribute}").parse()?;
        Ok(Self { flake: Some(self.flake.clone().unwrap_or_default()), attribute })
    }

    /// The last part of the attribute path.
    pub fn name(&self) -> &str {
        self.attribute.rsplit('.').next().unwrap_or_default()
    }
}

impl FromStr for Installable {
    type Err = InstallableError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (flake, attribute) = match text.split_once('#') {
            Some((flake, attribute)) => (Some(flake.parse()?), attribute),
            None => (None, text),
        };

        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "_-.+'\"^".contains(c);
        if !attribute.chars().all(is_allowed) || attribute.split('.').any(str::is_empty) {
            return Err(InstallableError::Attribute(text.to_owned()));
        }
        Ok(Self { flake, attribute: attribute.to_owned() })
    }
}

impl fmt::Display for Installable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(LocalFlake { folder, has_submodules }) = &self.flake {
            let slash = if folder.is_empty() { "" } else { "/" };
            let query = if *has_submodules { "?submodules=1" } else { "" };
            write!(f, ".{slash}{folder}{query}#")?;
        }
        f.write_str(&self.attribute)
    }
}

impl FromStr for LocalFlake {
    type Err = InstallableError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (path, query) = text.split_once('?').unwrap_or((text, ""));
        let mut parts: Vec<&str> = path.split('/').collect();
        let mut has_submodules = false;
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            match parameter.split_once('=') {
                Some(("submodules", value @ ("0" | "1"))) => has_submodules = value == "1",
                Some(("dir", folder)) => parts.extend(folder.split('/')),
                _ => return Err(InstallableError::Parameter(parameter.to_owned())),
            }
        }

        // Nix looks up a name without `./` in its registry of flakes.
        let is_relative = parts.first() == Some(&".");
        parts.retain(|part| !["", "."].contains(part));
        let is_plain = |part: &&str| {
            *part != ".." && part.chars().all(|c| c.is_ascii_alphanumeric() || "_-.+".contains(c))
        };
        if !is_relative || !parts.iter().all(is_plain) {
            return Err(InstallableError::Flake(text.to_owned()));
        }
        Ok(Self { folder: parts.join("/"), has_submodules })
    }
}

impl Installables {
    /// An entry without a system applies to all systems that have no entry.
    ///
    /// # Errors
    /// If two entries are for one system.
    pub fn from_entries(
        entries: impl IntoIterator<Item = (Option<NixSystem>, Installable)>,
    ) -> Result<Self, InstallableError> {
        let mut by_system = BTreeMap::new();
        for (system, installable) in entries {
            if let Some(earlier) = by_system.insert(system, installable.clone()) {
                return Err(InstallableError::SamePlatform(earlier.to_string(), installable.to_string()));
            }
        }
        Ok(Self(by_system))
    }

    /// Joins the values of a repeated option.
    ///
    /// # Errors
    /// If two entries are for one system.
    pub fn merge(lists: &[Self]) -> Result<Self, InstallableError> {
        Self::from_entries(lists.iter().flat_map(|list| list.0.clone()))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The entries as they were written. An entry without a system comes first.
    pub fn entries(&self) -> impl Iterator<Item = (Option<NixSystem>, &Installable)> {
        self.0.iter().map(|(system, installable)| (*system, installable))
    }

    /// The entry that applies to a system, as it was written.
    pub fn find_entry(&self, system: NixSystem) -> Option<&Installable> {
        self.0.get(&Some(system)).or_else(|| self.0.get(&None))
    }

    /// The argument of `nix build` for the image of one system. `None` if no entry applies to the system.
    pub fn for_system(&self, system: NixSystem) -> Option<Installable> {
        self.find_entry(system).map(|found| found.for_system(system))
    }
}

impl FromStr for Installables {
    type Err = InstallableError;

    /// Commas or spaces separate the entries.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let entries = text.split(|c: char| c == ',' || c.is_whitespace()).filter(|entry| !entry.is_empty());
        let entries: Vec<_> = entries.map(parse_entry).collect::<Result<_, _>>()?;
        if entries.is_empty() {
            return Err(InstallableError::Attribute(text.to_owned()));
        }
        Self::from_entries(entries)
    }
}

fn parse_entry(text: &str) -> Result<(Option<NixSystem>, Installable), InstallableError> {
    // The parameters of a flake also contain `=`.
    let Some((platform, installable)) =
        text.split_once('=').filter(|(before, _)| !before.contains(['?', '#']))
    else {
        return Ok((None, text.parse()?));
    };
    let system =
        NixSystem::from_any_name(platform).map_err(|_| InstallableError::Platform(platform.to_owned()))?;
    Ok((Some(system), installable.parse()?))
}

impl fmt::Display for Installables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.0.iter().map(|(system, installable)| match system {
            Some(system) => format!("{}={installable}", system.tag_suffix()),
            None => installable.to_string(),
        });
        f.write_str(&entries.collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn resolve(list: &str, platform: &str) -> Option<String> {
        let system = NixSystem::from_any_name(platform).unwrap();
        list.parse::<Installables>().unwrap().for_system(system).map(|found| found.to_string())
    }

    #[test]
    fn each_form_gives_an_argument_of_nix_build() {
        for (text, argument) in [
            ("app", ".#packages.aarch64-linux.app"),
            ("images.app", ".#images.app"),
            ("legacyPackages.SYSTEM.app", ".#legacyPackages.aarch64-linux.app"),
            ("packages.x86_64-linux.app-arm64", ".#packages.x86_64-linux.app-arm64"),
            (".#images.app", ".#images.app"),
            ("./deploy/#app", "./deploy#packages.aarch64-linux.app"),
            (".?dir=a/b&submodules=1#packages.SYSTEM.app", "./a/b?submodules=1#packages.aarch64-linux.app"),
            ("./?submodules=0#a.b", ".#a.b"),
            (".#images.app, linux/arm64=.?submodules=1#a.b", ".?submodules=1#a.b"),
            ("amd64=one aarch64-linux=two", ".#packages.aarch64-linux.two"),
        ] {
            assert_eq!(resolve(text, "arm64").as_deref(), Some(argument), "{text}");
        }
        assert_eq!(resolve("amd64=.#images.app", "arm64"), None);
    }

    #[test]
    fn only_an_output_of_a_flake_in_the_checkout_is_accepted() {
        let error = |text: &str| text.parse::<Installables>().unwrap_err();
        for text in
            ["github:acme/app#x", "nixpkgs#x", "/srv/app#x", "../app#x", "./a/../..#x", ".?dir=..#x", "#x"]
        {
            assert!(matches!(error(text), InstallableError::Flake(_)), "{text}");
        }
        for text in ["", ".", "./deploy", ".#", ".#a#b", "a..b", "$(id)", "arm64="] {
            assert!(matches!(error(text), InstallableError::Attribute(_)), "{text}");
        }
        assert_eq!(error(".?ref=main#x"), InstallableError::Parameter("ref=main".into()));
        assert_eq!(error("vax=x"), InstallableError::Platform("vax".into()));
        assert_eq!(error("arm64=a,aarch64-linux=b"), InstallableError::SamePlatform("a".into(), "b".into()));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_printed_list_is_read_as_the_same_list(
            text in r"((arm64=|armv7=)?(\.(/a|/\.\.|/|/SYSTEM){0,2}(\?submodules=1|\?dir=b)?#)?(app|SYSTEM|\.x){1,2},){1,2}"
        ) {
            if let Ok(list) = text.parse::<Installables>() {
                prop_assert_eq!(&list.to_string().parse::<Installables>().unwrap(), &list);
                if let Some(argument) = resolve(&text, "arm64") {
                    prop_assert!(argument.starts_with('.') && !argument.contains("/..") && !argument.contains("SYSTEM"));
                }
            }
        }
    }
}
