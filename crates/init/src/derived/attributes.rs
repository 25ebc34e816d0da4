//! Repeats an old build of a flake whose attribute has several parts, such as `.#image.x86_64-linux`.

use quorate_types::nix::{Installable, Installables, SYSTEM_PLACEHOLDER};
use quorate_types::oci::NixSystem;

use super::{BuildMethod, DerivedSetting, ExistingReleaseJobs};
use crate::flake_outputs::{find_output_name, find_target, is_named_like_image, split_architecture};
use crate::{ExistingBuild, FlakeImage, FlakeOutputs};

/// The platform of an attribute that names none, such as `.#release.image`. quorate's module and most runners have this one.
const UNNAMED_PLATFORM: &str = "amd64";

impl ExistingReleaseJobs<'_> {
    /// The build of the attributes that the old jobs build, if they are one image.
    pub(super) fn repeat_attributes(
        &self,
        flake_images: &[FlakeImage],
    ) -> Option<DerivedSetting<BuildMethod>> {
        let is_only_build = self.builds().all(|(_, build)| matches!(build, ExistingBuild::FlakeAttribute(_)));
        let mut built: Vec<_> = (self.builds())
            .filter_map(|(line, build)| match build {
                ExistingBuild::FlakeAttribute(installable) => Some((line, installable)),
                _ => None,
            })
            .collect();
        let is_image = |installable: &Installable| {
            find_image(installable, flake_images).is_some() || is_named_like_image(installable.attribute())
        };
        let is_certain = built.iter().any(|(_, installable)| is_image(installable));
        built.retain(|(_, installable)| is_image(installable) || !is_certain && is_only_build);

        let (line, _) = built.first()?;
        let mut entries = Vec::new();
        for (_, installable) in &built {
            let entry = to_entry(installable, flake_images)?;
            if !entries.contains(&entry) {
                entries.push(entry);
            }
        }

        let targets: Vec<_> = entries.iter().map(|(_, installable)| find_target(installable)).collect();
        let is_one_image = targets.windows(2).all(|pair| pair[0] == pair[1]);
        let outputs =
            FlakeOutputs::new(&Installables::from_entries(entries).ok()?).ok().filter(|_| is_one_image)?;

        let doubt = (!is_certain)
            .then(|| "`init` cannot see that this is an image; `rebuild --check` asks Nix".to_owned());
        Some(DerivedSetting::from_line(BuildMethod::Flake(outputs), line).guessed_if([doubt]))
    }
}

fn find_image<'a>(installable: &Installable, flake_images: &'a [FlakeImage]) -> Option<&'a FlakeImage> {
    flake_images.iter().find(|image| image.package.as_str() == find_output_name(installable))
}

/// The installable with its platform. An attribute with a system serves each platform, as `SYSTEM`.
fn to_entry(written: &Installable, flake_images: &[FlakeImage]) -> Option<(Option<NixSystem>, Installable)> {
    let attribute = written.attribute();
    let for_each_system = |attribute: &str| Some((None, written.with_attribute(attribute).ok()?));

    // quorate's module has `images.NAME` for one platform, and the same image as a package for each platform.
    let module_package = format!("{}-image", find_target(written)?.as_str());
    if attribute.starts_with("images.")
        && flake_images.iter().any(|image| image.package.as_str() == module_package)
    {
        return for_each_system(&module_package);
    }
    if let Some((_, system)) = split_architecture(&find_output_name(written).parse().ok()?) {
        return Some((Some(system), written.clone()));
    }

    let parts = attribute
        .split('.')
        .map(|part| if part.parse::<NixSystem>().is_ok() { SYSTEM_PLACEHOLDER } else { part });
    let general = parts.collect::<Vec<_>>().join(".");
    if general.contains(SYSTEM_PLACEHOLDER) {
        return for_each_system(&general);
    }
    // Nix first looks among the packages of the machine's system.
    if find_image(written, flake_images).is_some_and(|image| image.is_in_packages) {
        return for_each_system(&format!("packages.{SYSTEM_PLACEHOLDER}.{attribute}"));
    }
    Some((NixSystem::from_any_name(UNNAMED_PLATFORM).ok(), written.clone()))
}
