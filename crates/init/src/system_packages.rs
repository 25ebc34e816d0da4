//! Flakes that have one package for each architecture, such as `image-amd64` and `image-arm64`.

use quorate_types::oci::NixSystem;

use crate::{BuildMethod, FlakeImage, FlakePackage};

/// The package with the image of one system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SystemPackage {
    pub system: NixSystem,
    /// The system that builds the package. Such packages are usually cross-compiled on x86-64.
    pub host: &'static str,
    pub package: FlakePackage,
}

impl SystemPackage {
    /// The attribute in the flake.
    pub fn attribute(&self) -> String {
        format!("packages.{}.{}", self.host, self.package.as_str())
    }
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

/// The build of a package. If its name has an architecture, the packages of the other architectures belong to it.
pub(super) fn build_of_package(package: &FlakePackage, images: &[FlakeImage]) -> BuildMethod {
    let Some((target, _)) = split_architecture(package) else { return BuildMethod::Flake(package.clone()) };

    let mut packages: Vec<SystemPackage> = Vec::new();
    for (package, host) in images.iter().map(|image| (&image.package, image.host)).chain([(package, None)]) {
        if let Some((name, system)) = split_architecture(package)
            && name == target
            && packages.iter().all(|known| known.system != system)
        {
            let host = host.map_or("x86_64-linux", |host| host.as_str());
            packages.push(SystemPackage { system, host, package: package.clone() });
        }
    }

    packages.sort_by_key(|package| package.system.platform());
    BuildMethod::FlakeBySystem { target, packages }
}
