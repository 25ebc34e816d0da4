//! The outputs of a flake that build one image: an installable for each platform.

use std::collections::BTreeMap;

use quorate_types::nix::{Installable, InstallableError, Installables, SYSTEM_PLACEHOLDER};
use quorate_types::oci::NixSystem;

use crate::{FlakeImage, FlakePackage, FlakePackageError};

/// The system that builds a package with an architecture in its name. Such packages are usually cross-compiled.
const CROSS_HOST: &str = "x86_64-linux";

/// The installables of an image. Their attributes are whole, and have only characters that are safe in a workflow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlakeOutputs {
    /// The target of the votes, which is the same for all platforms.
    target: FlakePackage,
    installables: Installables,
}

/// Why the jobs cannot build an output of a flake.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FlakeOutputError {
    #[error(transparent)]
    Installable(#[from] InstallableError),
    #[error(transparent)]
    Name(#[from] FlakePackageError),
    #[error("the installables name their platforms, and none is for {}", .0.platform())]
    MissingPlatform(NixSystem),
    #[error("`{installable}` cannot be the image of both {} and {}", .first.platform(), .second.platform())]
    SharedImage { installable: String, first: NixSystem, second: NixSystem },
}

impl FlakeOutputs {
    /// # Errors
    /// If there is no installable, or a part of an attribute is not a plain name.
    pub fn new(given: &Installables) -> Result<Self, FlakeOutputError> {
        let mut entries = Vec::new();
        for (system, installable) in given.entries() {
            let attribute = installable.attribute();
            attribute.split('.').try_for_each(|part| part.parse::<FlakePackage>().map(drop))?;

            // Nix would look up a name in the packages of the machine's system, which differs between builders.
            let is_whole = attribute.contains('.');
            let whole = if is_whole { attribute.to_owned() } else { package_attribute(attribute) };
            entries.push((system, installable.with_attribute(&whole)?));
        }

        let name: FlakePackage = entries.first().map_or("", |(_, first)| find_output_name(first)).parse()?;
        let target = split_architecture(&name).map_or(name, |(target, _)| target);
        Ok(Self { target, installables: Installables::from_entries(entries)? })
    }

    /// The outputs for a package of the flake at the top. Packages whose names only differ in an architecture belong
    /// together. Among them, a name without an architecture is for the host, unless that has a package of its own.
    pub(super) fn of_package(
        package: &FlakePackage,
        images: &[FlakeImage],
    ) -> Result<Self, FlakeOutputError> {
        let target = split_architecture(package).map_or_else(|| package.clone(), |(target, _)| target);
        let packages = || images.iter().map(|image| (&image.package, image.host)).chain([(package, None)]);

        let mut by_system = BTreeMap::new();
        for (package, host) in packages() {
            if let Some((_, system)) = split_architecture(package).filter(|(name, _)| *name == target) {
                by_system.entry(system).or_insert((package, host));
            }
        }

        let has_architectures = !by_system.is_empty();
        if let Some((plain, host)) = packages().find(|(package, _)| **package == target)
            && let Some(system) = host.or(CROSS_HOST.parse().ok())
        {
            by_system.entry(system).or_insert((plain, host));
        }
        if !has_architectures
            || *package == target && by_system.values().all(|(member, _)| *member != package)
        {
            return Self::new(&package.as_str().parse()?);
        }

        let mut entries: Vec<(Option<NixSystem>, Installable)> = Vec::new();
        for (system, (package, host)) in by_system {
            let host = host.map_or(CROSS_HOST, |host| host.as_str());
            entries.push((Some(system), format!(".#packages.{host}.{}", package.as_str()).parse()?));
        }
        Self::new(&Installables::from_entries(entries)?)
    }

    pub fn target(&self) -> &FlakePackage {
        &self.target
    }

    /// The name of the package, if each platform has it as `packages.SYSTEM.NAME` in the flake at the top.
    pub fn as_package(&self) -> Option<FlakePackage> {
        let name = self.only_attribute_at_top()?.strip_prefix(&package_attribute(""))?;
        name.parse().ok()
    }

    /// The package that quorate's module has for `images.NAME`, which is only the image of its first system.
    pub(super) fn as_module_package(&self) -> Option<FlakePackage> {
        let name = self.only_attribute_at_top()?.strip_prefix("images.")?;
        format!("{name}-image").parse().ok()
    }

    fn only_attribute_at_top(&self) -> Option<&str> {
        match self.installables.entries().collect::<Vec<_>>()[..] {
            [(None, only)] if only.folder().is_empty() && !only.has_submodules() => Some(only.attribute()),
            _ => None,
        }
    }

    /// The argument of `nix build` for the image of a system.
    pub fn for_system(&self, system: NixSystem) -> Option<Installable> {
        self.installables.for_system(system)
    }

    /// The system of the machine that builds the image of a system: the system in the attribute, if it has one.
    pub(super) fn find_host(&self, system: NixSystem) -> NixSystem {
        let named = |found: Installable| found.attribute().split('.').find_map(|part| part.parse().ok());
        self.for_system(system).and_then(named).unwrap_or(system)
    }

    pub fn has_submodules(&self) -> bool {
        self.installables.entries().any(|(_, installable)| installable.has_submodules())
    }

    /// The systems, if each installable names one.
    pub fn list_named_systems(&self) -> Option<Vec<NixSystem>> {
        let mut systems: Vec<NixSystem> =
            self.installables.entries().map(|(system, _)| system).collect::<Option<_>>()?;
        systems.sort_by_key(NixSystem::platform);
        Some(systems)
    }

    /// Checks that each system has an image of its own.
    ///
    /// # Errors
    /// If a system has no installable, or that of another system.
    pub fn check_systems(&self, systems: &[NixSystem]) -> Result<(), FlakeOutputError> {
        for (at, &second) in systems.iter().enumerate() {
            let own = self.for_system(second).ok_or(FlakeOutputError::MissingPlatform(second))?;
            let shares_it =
                |first: &&NixSystem| **first != second && self.for_system(**first).as_ref() == Some(&own);
            if let Some(&first) = systems[..at].iter().find(shares_it) {
                return Err(FlakeOutputError::SharedImage { installable: own.to_string(), first, second });
            }
        }
        Ok(())
    }

    /// The value of `--package`.
    pub fn to_option_value(&self) -> String {
        self.as_package().map_or_else(|| self.installables.to_string(), |package| package.as_str().to_owned())
    }
}

/// The last part of an attribute that is not its system.
pub(super) fn find_output_name(installable: &Installable) -> &str {
    let is_system = |part: &&str| *part == SYSTEM_PLACEHOLDER || part.parse::<NixSystem>().is_ok();
    installable.attribute().rsplit('.').find(|part| !is_system(part)).unwrap_or(installable.name())
}

/// The name of an output without its architecture.
pub(super) fn find_target(installable: &Installable) -> Option<FlakePackage> {
    let name: FlakePackage = find_output_name(installable).parse().ok()?;
    Some(split_architecture(&name).map_or(name, |(target, _)| target))
}

pub(super) fn is_named_like_image(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let has_any = |words: &[&str]| words.iter().any(|word| name.contains(word));
    has_any(&["image", "docker", "container", "oci"]) && !has_any(&["push", "publish", "load"])
}

fn package_attribute(name: &str) -> String {
    format!("packages.{SYSTEM_PLACEHOLDER}.{name}")
}

/// The name of a package without its architecture, and the system of this architecture.
pub(super) fn split_architecture(package: &FlakePackage) -> Option<(FlakePackage, NixSystem)> {
    let name = package.as_str().replace("x86_64", "amd64").replace("x86-64", "amd64");
    let mut words: Vec<&str> =
        name.split(['-', '_']).filter(|word| !["linux", "cross"].contains(word)).collect();
    let (at, system) =
        words.iter().enumerate().find_map(|(at, word)| Some((at, NixSystem::from_any_name(word).ok()?)))?;

    words.remove(at);
    Some((words.join("-").parse().or("image".parse()).ok()?, system))
}
