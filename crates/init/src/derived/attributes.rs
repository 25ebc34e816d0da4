//! Repeats an old build of a flake whose attribute has several parts, such as `.#image.x86_64-linux`.
//!
//! Suppose that the old jobs run `nix build` for `.#checks.x86_64-linux.lint`, `.#image.x86_64-linux` and
//! `.#image.aarch64-linux`:
//!
//! 1. The last two are named like an image, so `lint` is left out.
//! 2. Each of them has a system in its attribute, so both become `.#image.SYSTEM`, for each platform.
//! 3. They have the same target, `image`, so they are one image. The new jobs build `.#image.SYSTEM`.

use quorate_types::nix::{Installable, Installables, SYSTEM_PLACEHOLDER};
use quorate_types::oci::NixSystem;

use super::build_method::BuildMethod;
use super::{DerivedSetting, ExistingReleaseJobs};
use crate::flake_outputs::{find_output_name, find_target, is_named_like_image, split_architecture};
use crate::{ExistingBuild, FileLine, FlakeImage, FlakeOutputs};

/// The platform of an attribute that names none, such as `.#release.image`. quorate's module and most runners have this one.
const UNNAMED_PLATFORM: &str = "amd64";

/// An installable that an old job builds.
struct BuiltAttribute<'a> {
    line: &'a FileLine,
    installable: &'a Installable,
}

/// An installable of the new jobs.
enum PlatformOutput {
    /// The attribute leads to the image of each platform, such as `image.SYSTEM`.
    EachPlatform(Installable),
    /// The attribute is the image of one platform, such as `image-arm64`.
    OnePlatform(NixSystem, Installable),
}

impl ExistingReleaseJobs<'_> {
    /// The build of the attributes that the old jobs build, if they are one image.
    pub(super) fn repeat_attributes(
        &self,
        flake_images: &[FlakeImage],
    ) -> Option<DerivedSetting<BuildMethod>> {
        let (images, others): (Vec<_>, Vec<_>) =
            self.list_built_attributes().partition(|built| is_image(built.installable, flake_images));
        if !images.is_empty() {
            return repeat_as_one_image(&images, flake_images);
        }

        // No name shows an image. But if the jobs build nothing else, they must release these attributes.
        let builds_only_attributes = others.len() == self.builds().count();
        if !builds_only_attributes {
            return None;
        }

        let doubt = "`init` cannot see that this is an image; `rebuild --check` asks Nix";
        Some(repeat_as_one_image(&others, flake_images)?.guessed_if([Some(doubt.to_owned())]))
    }

    fn list_built_attributes(&self) -> impl Iterator<Item = BuiltAttribute<'_>> {
        self.builds().filter_map(|(line, build)| match build {
            ExistingBuild::FlakeAttribute(installable) => Some(BuiltAttribute { line, installable }),
            _ => None,
        })
    }
}

/// Returns `None` if there is no attribute, or if the attributes are different images.
fn repeat_as_one_image(
    attributes: &[BuiltAttribute<'_>],
    flake_images: &[FlakeImage],
) -> Option<DerivedSetting<BuildMethod>> {
    let first_line = attributes.first()?.line;

    let mut entries = Vec::new();
    for built in attributes {
        let entry = match assign_platform(built.installable, flake_images)? {
            PlatformOutput::EachPlatform(installable) => (None, installable),
            PlatformOutput::OnePlatform(system, installable) => (Some(system), installable),
        };
        if !entries.contains(&entry) {
            entries.push(entry);
        }
    }

    let targets: Vec<_> = entries.iter().map(|(_, installable)| find_target(installable)).collect();
    let is_one_image = targets.windows(2).all(|pair| pair[0] == pair[1]);
    if !is_one_image {
        return None;
    }

    let installables = Installables::from_entries(entries).ok()?;
    let outputs = FlakeOutputs::new(&installables).ok()?;
    Some(DerivedSetting::from_line(BuildMethod::Flake(outputs), first_line))
}

fn is_image(installable: &Installable, flake_images: &[FlakeImage]) -> bool {
    find_image(installable, flake_images).is_some() || is_named_like_image(installable.attribute())
}

fn find_image<'a>(installable: &Installable, flake_images: &'a [FlakeImage]) -> Option<&'a FlakeImage> {
    flake_images.iter().find(|image| image.package.as_str() == find_output_name(installable))
}

/// Finds the platforms that an installable of an old job serves. Returns `None` if its name cannot be a target.
fn assign_platform(written: &Installable, flake_images: &[FlakeImage]) -> Option<PlatformOutput> {
    let attribute = written.attribute();
    let for_each_platform =
        |attribute: &str| written.with_attribute(attribute).ok().map(PlatformOutput::EachPlatform);

    // `images.app` of quorate's module is for one platform. Its package `app-image` is the same image for each platform.
    let module_package = format!("{}-image", find_target(written)?.as_str());
    let has_module_package = flake_images.iter().any(|image| image.package.as_str() == module_package);
    if attribute.starts_with("images.") && has_module_package {
        return for_each_platform(&module_package);
    }

    // `packages.x86_64-linux.image-arm64` is for arm64. Its system is that of the machine that builds it.
    let output_name = find_output_name(written).parse().ok()?;
    if let Some((_, system)) = split_architecture(&output_name) {
        return Some(PlatformOutput::OnePlatform(system, written.clone()));
    }

    // `image.x86_64-linux` becomes `image.SYSTEM`.
    let with_placeholder = replace_systems(attribute);
    if with_placeholder.contains(SYSTEM_PLACEHOLDER) {
        return for_each_platform(&with_placeholder);
    }

    // Nix first looks for `docker.app` among the packages of the machine's system.
    let is_in_packages = find_image(written, flake_images).is_some_and(|image| image.is_in_packages);
    if is_in_packages {
        return for_each_platform(&format!("packages.{SYSTEM_PLACEHOLDER}.{attribute}"));
    }

    let system = NixSystem::from_any_name(UNNAMED_PLATFORM).ok()?;
    Some(PlatformOutput::OnePlatform(system, written.clone()))
}

/// Replaces each part of an attribute that is a system with the placeholder.
fn replace_systems(attribute: &str) -> String {
    let is_system = |part: &str| part.parse::<NixSystem>().is_ok();
    let parts = attribute.split('.').map(|part| if is_system(part) { SYSTEM_PLACEHOLDER } else { part });
    parts.collect::<Vec<_>>().join(".")
}
