//! Nix systems, OCI platforms, and the tag suffixes between them.

use std::fmt;
use std::str::FromStr;

use super::layer::ElfMachine;

/// One row of the table: a Nix system and the OCI platform it builds for.
struct SystemRow {
    system: &'static str,
    os: &'static str,
    architecture: &'static str,
    variant: Option<&'static str>,
    /// The tag suffix, unique in the table.
    suffix: &'static str,
    /// The ELF machine type of the system's programs.
    machine: ElfMachine,
}

const fn linux_system(
    system: &'static str,
    architecture: &'static str,
    variant: Option<&'static str>,
    suffix: &'static str,
    machine: ElfMachine,
) -> SystemRow {
    SystemRow { system, os: "linux", architecture, variant, suffix, machine }
}

const fn elf_machine(number: u16, bits: u8, is_little_endian: bool) -> ElfMachine {
    ElfMachine { number, wide: bits == 64, little: is_little_endian }
}

/// Every system that can be a container platform. A system that is not here is an error.
static SYSTEMS: [SystemRow; 9] = [
    linux_system("x86_64-linux", "amd64", None, "amd64", elf_machine(62, 64, true)),
    linux_system("aarch64-linux", "arm64", None, "arm64", elf_machine(183, 64, true)),
    linux_system("armv7l-linux", "arm", Some("v7"), "armv7", elf_machine(40, 32, true)),
    linux_system("armv6l-linux", "arm", Some("v6"), "armv6", elf_machine(40, 32, true)),
    linux_system("i686-linux", "386", None, "386", elf_machine(3, 32, true)),
    linux_system("riscv64-linux", "riscv64", None, "riscv64", elf_machine(243, 64, true)),
    linux_system("powerpc64le-linux", "ppc64le", None, "ppc64le", elf_machine(21, 64, true)),
    linux_system("s390x-linux", "s390x", None, "s390x", elf_machine(22, 64, false)),
    linux_system("loongarch64-linux", "loong64", None, "loong64", elf_machine(258, 64, true)),
];

/// A Nix system that corresponds to a container platform, such as `x86_64-linux`.
#[derive(Clone, Copy)]
pub struct NixSystem(&'static SystemRow);

/// An OCI platform as containerd normalises it: `arm64/v8` is `arm64`, `arm` is `arm/v7`,
/// `amd64/v1` is `amd64`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Platform {
    os: String,
    architecture: String,
    variant: Option<String>,
}

/// A system or platform that is not known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PlatformError {
    /// The Nix system is not supported.
    #[error("`{0}` is not a system that quorate knows; use one of {known}", known = known_systems())]
    System(String),
    /// The tag suffix is not supported.
    #[error("`{0}` is not a platform that quorate knows; use one of {known}", known = known_suffixes())]
    Suffix(String),
    /// Not `os/architecture` or `os/architecture/variant`.
    #[error("`{0}` is not a platform: write `os/architecture`, for example `linux/amd64`")]
    Platform(String),
}

fn known_systems() -> String {
    SYSTEMS.iter().map(|row| row.system).collect::<Vec<_>>().join(", ")
}

fn known_suffixes() -> String {
    SYSTEMS.iter().map(|row| format!("{} or {}", row.suffix, row.system)).collect::<Vec<_>>().join(", ")
}

impl NixSystem {
    /// Parses a system from any name that [`Platform::from_any_name`] accepts.
    ///
    /// # Errors
    /// When the name belongs to no supported system.
    pub fn from_any_name(text: &str) -> Result<Self, PlatformError> {
        let found = Platform::from_any_name(text).ok().and_then(|platform| Self::for_platform(&platform));
        found.map_or_else(|| Self::from_suffix(text), Ok)
    }

    /// The system's name as Nix writes it.
    pub fn as_str(&self) -> &'static str {
        self.0.system
    }

    /// The platform that images built for this system have.
    pub fn platform(&self) -> Platform {
        Platform {
            os: self.0.os.to_owned(),
            architecture: self.0.architecture.to_owned(),
            variant: self.0.variant.map(str::to_owned),
        }
    }

    /// The tag suffix of the system's images, such as `amd64`.
    pub fn tag_suffix(&self) -> &'static str {
        self.0.suffix
    }

    /// The ELF machine type of the system's programs.
    pub fn elf_machine(self) -> ElfMachine {
        self.0.machine
    }

    /// The system whose images have `platform`, if the table has one.
    pub fn for_platform(platform: &Platform) -> Option<Self> {
        SYSTEMS.iter().map(Self).find(|system| system.platform() == *platform)
    }

    /// Whether one of the dot-separated parts of a flake attribute is a system.
    pub fn is_named_in_attribute(attribute: &str) -> bool {
        attribute.split('.').any(|part| SYSTEMS.iter().any(|row| row.system == part))
    }

    /// The system for a tag suffix, such as `amd64` or `x86_64-linux`.
    ///
    /// # Errors
    /// When the suffix belongs to no supported system.
    pub fn from_suffix(suffix: &str) -> Result<Self, PlatformError> {
        let named = SYSTEMS.iter().find(|row| row.suffix == suffix || row.system == suffix);
        named
            .map(Self)
            .ok_or_else(|| PlatformError::Suffix(suffix.chars().take(crate::MAX_QUOTED_CHARS).collect()))
    }

    /// The system that the end of a tag names, as `-amd64` or as `-x86_64-linux`.
    pub fn from_tag_suffix(tag: &str) -> Option<Self> {
        SYSTEMS
            .iter()
            .find(|row| {
                [row.suffix, row.system].iter().any(|name| {
                    tag.strip_suffix(name).is_some_and(|rest| rest.len() > 1 && rest.ends_with('-'))
                })
            })
            .map(Self)
    }
}

impl Platform {
    /// A platform from the fields of a descriptor or an image configuration, normalised.
    ///
    /// # Errors
    /// When a part is empty, or has characters that no GOOS, GOARCH or variant has.
    pub fn new(os: &str, architecture: &str, variant: Option<&str>) -> Result<Self, PlatformError> {
        let variant = variant.filter(|v| !v.is_empty());
        if !is_valid_part(os) || !is_valid_part(architecture) || !variant.is_none_or(is_valid_part) {
            let mut written = format!("{os}/{architecture}");
            if let Some(variant) = variant {
                written = format!("{written}/{variant}");
            }
            return Err(PlatformError::Platform(written.chars().take(crate::MAX_QUOTED_CHARS).collect()));
        }

        let variant = match (architecture, variant) {
            ("arm64", Some("v8" | "8")) | ("amd64", Some("v1")) => None,
            ("arm", None | Some("7")) => Some("v7"),
            ("arm", Some("6")) => Some("v6"),
            ("arm", Some("5")) => Some("v5"),
            (_, variant) => variant,
        };

        Ok(Self {
            os: os.to_owned(),
            architecture: architecture.to_owned(),
            variant: variant.map(str::to_owned),
        })
    }

    /// Parses any usual name of a platform, such as `linux/arm64`, `arm64`, `aarch64` or `aarch64-linux`.
    ///
    /// # Errors
    /// When `text` is not the name of a platform.
    pub fn from_any_name(text: &str) -> Result<Self, PlatformError> {
        let name = text.strip_prefix("linux/").unwrap_or(text);
        let has_name = |row: &&SystemRow| {
            [row.suffix, row.system].contains(&name) || row.system.strip_suffix("-linux") == Some(name)
        };
        if let Some(row) = SYSTEMS.iter().find(has_name) {
            return Ok(NixSystem(row).platform());
        }

        let parsed: Result<Self, _> = text.parse();
        let is_known = |platform: &Self| NixSystem::for_platform(platform).is_some();
        if parsed.as_ref().is_ok_and(is_known) {
            return parsed;
        }

        // `arm/v7`
        format!("linux/{text}").parse().ok().filter(is_known).map_or(parsed, Ok)
    }

    /// The operating system (GOOS).
    pub fn os(&self) -> &str {
        &self.os
    }

    /// The architecture (GOARCH).
    pub fn architecture(&self) -> &str {
        &self.architecture
    }

    /// The variant after normalisation.
    pub fn variant(&self) -> Option<&str> {
        self.variant.as_deref()
    }
}

/// Whether `part` can be the operating system, architecture or variant of a platform.
fn is_valid_part(part: &str) -> bool {
    !part.is_empty()
        && part.len() <= 32
        && part.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'.')
}

impl FromStr for NixSystem {
    type Err = PlatformError;

    fn from_str(text: &str) -> Result<Self, PlatformError> {
        SYSTEMS
            .iter()
            .find(|row| row.system == text)
            .map(Self)
            .ok_or_else(|| PlatformError::System(text.chars().take(crate::MAX_QUOTED_CHARS).collect()))
    }
}

impl FromStr for Platform {
    type Err = PlatformError;

    fn from_str(text: &str) -> Result<Self, PlatformError> {
        let mut parts = text.splitn(3, '/');
        match (parts.next(), parts.next(), parts.next()) {
            (Some(os), Some(architecture), None) => Self::new(os, architecture, None),
            (Some(os), Some(architecture), Some(variant)) if !variant.is_empty() => {
                Self::new(os, architecture, Some(variant))
            }
            _ => Err(PlatformError::Platform(text.chars().take(crate::MAX_QUOTED_CHARS).collect())),
        }
    }
}

impl PartialEq for NixSystem {
    fn eq(&self, other: &Self) -> bool {
        self.0.system == other.0.system
    }
}
impl Eq for NixSystem {}
impl PartialOrd for NixSystem {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for NixSystem {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0.system.cmp(other.0.system)
    }
}

crate::json_text!(NixSystem as "System" { "description": "A Nix system.", "pattern": "^[a-z0-9_]+-[a-z0-9]+$" });

impl fmt::Display for NixSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.system)
    }
}
impl fmt::Debug for NixSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.system)
    }
}

crate::json_text!(Platform as "Platform" {
    "description": "os/architecture, or os/architecture/variant.",
    "pattern": "^[^/]+/[^/]+(/[^/]+)?$",
});

impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.os, self.architecture)?;
        match &self.variant {
            Some(variant) => write!(f, "/{variant}"),
            None => Ok(()),
        }
    }
}
impl fmt::Debug for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_system_maps_to_one_platform_and_back() {
        for row in &SYSTEMS {
            let system: NixSystem = row.system.parse().unwrap();
            assert_eq!(NixSystem::for_platform(&system.platform()), Some(system));
        }
    }

    #[test]
    fn unknown_systems_are_errors() {
        for bad in ["x86_64-darwin", "X86_64-linux", "x86_64", "", "amd64"] {
            assert_eq!(bad.parse::<NixSystem>(), Err(PlatformError::System(bad.to_owned())));
        }
    }

    #[test]
    fn platforms_compare_as_containerd_normalises_them() {
        let platform = |s: &str| s.parse::<Platform>().unwrap();
        assert_eq!(platform("linux/arm64"), platform("linux/arm64/v8"));
        assert_eq!(platform("linux/amd64"), platform("linux/amd64/v1"));
        assert_eq!(platform("linux/arm"), platform("linux/arm/v7"));
        assert_ne!(platform("linux/arm/v6"), platform("linux/arm/v7"));
        assert_ne!(platform("linux/amd64"), platform("linux/amd64/v2"));
    }

    #[test]
    fn malformed_platforms_are_errors() {
        for bad in
            ["", "linux", "linux/", "/amd64", "Linux/amd64", "linux/amd64/", "linux/a/b/c", "linux/am d"]
        {
            assert!(bad.parse::<Platform>().is_err(), "{bad:?} was accepted");
        }
    }

    #[test]
    fn a_tag_suffix_names_a_system_in_either_form() {
        let system_of_tag = |tag| NixSystem::from_tag_suffix(tag).map(|system_of_tag| system_of_tag.as_str());
        for row in &SYSTEMS {
            for suffix in [row.suffix, row.system] {
                let system = NixSystem::from_suffix(suffix).unwrap();
                assert_eq!(NixSystem::from_tag_suffix(&format!("git-abc-{suffix}")), Some(system));
            }
        }
        assert!(NixSystem::from_suffix("x86_64").is_err() && NixSystem::from_suffix("").is_err());
        assert_eq!(system_of_tag("git-abc-amd64"), Some("x86_64-linux"));
        assert_eq!(system_of_tag("git-abc-arm64"), Some("aarch64-linux"));
        assert_eq!(system_of_tag("1.0-aarch64-linux"), Some("aarch64-linux"));
        assert_eq!(system_of_tag("1.0-armv6"), Some("armv6l-linux"));
        assert_eq!(system_of_tag("1.0"), None);
        assert_eq!(system_of_tag("amd64"), None);
        assert_eq!(system_of_tag("-amd64"), None);
        assert_eq!(system_of_tag("notamd64"), None);
    }
}
