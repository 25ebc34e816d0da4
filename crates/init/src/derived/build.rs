//! Derives how the image is built. If several builds are possible, the user chooses.

use std::cmp::Reverse;

use quorate_types::oci::Repository;

use super::build_method::BuildMethod;
use super::old_builds::PushedBuild;
use super::{DerivedSetting, ExistingReleaseJobs, SettingOption, SettingSource, join_distinct};
use crate::build_script::{BUILD_SCRIPT, find_own_script, run_own_script};
use crate::flake_outputs::{is_named_like_image, split_architecture};
use crate::{
    DockerfileBuild, ExistingBuild, FileLine, FlakeImage, FlakeOutputError, FlakeOutputs, FlakePackage,
    ImageVariant,
};

/// The Dockerfiles that tools build if no file is named.
const DEFAULT_DOCKERFILES: [&str; 2] = ["Dockerfile", "Containerfile"];
/// Further builds of the old jobs are ignored.
const MAX_CHOICES: usize = 500;

/// A build that the project may release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BuildChoice {
    pub build: DerivedSetting<BuildMethod>,
    /// The repository to which the old jobs push it, unless that is the repository of the image.
    pub repository: Option<Repository>,
    /// The variant that its old tags name.
    pub variant: Option<ImageVariant>,
}

/// The checkout has no build, or several.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnclearBuild {
    /// What `init` found, and cannot use.
    pub finding: Option<String>,
    pub choices: Vec<BuildChoice>,
}

impl UnclearBuild {
    pub fn because(finding: impl Into<String>) -> Self {
        Self { finding: Some(finding.into()), choices: Vec::new() }
    }

    pub fn offers_only_flakes(&self) -> bool {
        !self.choices.is_empty()
            && self.choices.iter().all(|choice| choice.build.value.flake_outputs().is_some())
    }
}

impl BuildChoice {
    fn new(build: DerivedSetting<BuildMethod>) -> Self {
        Self { build, repository: None, variant: None }
    }

    fn has_same_option(&self, other: &Self) -> bool {
        self.build.value.to_option() == other.build.value.to_option()
    }

    fn dockerfile(&self) -> Option<&str> {
        if let BuildMethod::Dockerfile(build) = &self.build.value { Some(build.file()) } else { None }
    }
}

impl ExistingReleaseJobs<'_> {
    /// The build of the image. `read_file` returns the text of a file in the checkout.
    ///
    /// # Errors
    /// If no build is possible, or more than one.
    pub fn derive_build(
        &self,
        flake_images: &[FlakeImage],
        dockerfiles: &[DockerfileBuild],
        read_file: impl Fn(&str) -> Option<String>,
    ) -> Result<DerivedSetting<BuildMethod>, UnclearBuild> {
        if let Some(script) = find_own_script(&read_file) {
            return Ok(script);
        }

        let build = self.select_only_build(flake_images, dockerfiles, |path| read_file(path).is_some())?;
        match (&build.value, read_file(BUILD_SCRIPT)) {
            (BuildMethod::Dockerfile(_), Some(text)) => {
                let doubt = format!(
                    "{BUILD_SCRIPT} must write the image to `$RESULT`. To get a new script, rename this file, remove the new files, and run `init` again"
                );
                Ok(run_own_script(BUILD_SCRIPT, &text).with_doubts([Some(doubt)]))
            }
            _ => Ok(build),
        }
    }

    fn select_only_build(
        &self,
        flake_images: &[FlakeImage],
        dockerfiles: &[DockerfileBuild],
        has_file: impl Fn(&str) -> bool,
    ) -> Result<DerivedSetting<BuildMethod>, UnclearBuild> {
        if let Some((line, _)) = self.builds().find(|(_, build)| *build == ExistingBuild::Jib) {
            let example = "mvn package jib:buildTar && cp target/jib-image.tar \"$RESULT\"";
            return Err(UnclearBuild::because(format!("{line} builds with jib; for Maven, use `{example}`")));
        }

        let unread = self.describing_jobs.iter().find_map(|job| job.find_unread_build(&has_file));
        let finding =
            unread.map(|(line, tool)| format!("{line} builds with {tool}, which `init` cannot repeat"));
        let (mut choices, of_other_images): (Vec<_>, Vec<_>) = self
            .list_old_builds(flake_images, &has_file)
            .into_iter()
            .partition(|choice| self.image.is_none() || choice.repository.is_none());

        if choices.is_empty()
            && let Some(build) = self.repeat_attributes(flake_images)
        {
            return Ok(build);
        }

        // The build of an old job can be that of a helper, while a step that `init` cannot read builds the main image.
        let has_old_build = !choices.is_empty();
        let is_unusual = |choice: &BuildChoice| {
            choice.dockerfile().is_some_and(|file| !DEFAULT_DOCKERFILES.contains(&file))
        };
        let may_miss_build = !has_old_build || unread.is_some();
        if may_miss_build || choices.iter().all(is_unusual) {
            choices.extend(list_flake_builds(flake_images).into_iter().map(BuildChoice::new));
        }
        for found in dockerfiles {
            let is_listed = choices
                .iter()
                .chain(&of_other_images)
                .any(|choice| choice.dockerfile() == Some(found.file()));
            if may_miss_build && !is_listed && (!has_old_build || DEFAULT_DOCKERFILES.contains(&found.file()))
            {
                choices.push(BuildChoice::new(use_new_dockerfile(found)));
            }
        }

        // The main image comes first. Variants with its Dockerfile and stage only have other build arguments.
        choices.sort_by_key(|choice| choice.variant.is_some());
        let mut choices = keep_first_distinct(choices, |one, other| {
            one.has_same_option(other) && (one.repository == other.repository || other.repository.is_none())
        });
        if let [main, variants @ ..] = &choices[..]
            && !may_miss_build
            && main.variant.is_none()
            && variants.iter().all(|choice| self.has_suffixed_tags(choice))
        {
            choices.truncate(1);
        }

        match &choices[..] {
            [only] if has_old_build => Ok(only.build.clone()),
            [only] => {
                Ok(only.build.clone().guessed_if([finding, self.find_unrepeated_nix_build(flake_images)]))
            }
            [] => Err(UnclearBuild { finding, choices: of_other_images }),
            _ => {
                choices.extend(of_other_images);
                Err(UnclearBuild { finding, choices })
            }
        }
    }

    /// Whether tags such as `1.4.2-alpine` show that a build is a variant, and not the main image.
    fn has_suffixed_tags(&self, choice: &BuildChoice) -> bool {
        let mut suffixes = self.list_other_tags().into_iter().filter_map(ImageVariant::in_suffixed_tag);
        suffixes.any(|suffix| choice.variant == Some(suffix))
    }

    /// The finding that the old jobs build with Nix, and that `init` can repeat none of these builds.
    fn find_unrepeated_nix_build(&self, flake_images: &[FlakeImage]) -> Option<String> {
        let (line, _) = self.builds().find(|(_, build)| {
            matches!(
                build,
                ExistingBuild::Flake(_) | ExistingBuild::OtherFlake(_) | ExistingBuild::FlakeAttribute(_)
            )
        })?;
        let is_repeated = !self.list_old_builds(flake_images, |_| true).is_empty()
            || self.repeat_attributes(flake_images).is_some();
        (!is_repeated).then(|| format!("{line} builds another output of a flake"))
    }

    /// The builds of the old release that the new jobs can repeat.
    pub fn list_old_builds(
        &self,
        flake_images: &[FlakeImage],
        has_file: impl Fn(&str) -> bool,
    ) -> Vec<BuildChoice> {
        let built_images = self.find_built_flake_images(flake_images);
        let old_builds = self.describing_jobs.iter().flat_map(|job| job.list_pushed_builds());
        let mut old_builds: Vec<_> = old_builds.take(MAX_CHOICES).collect();
        // Of several builds of one Dockerfile, the first is kept.
        old_builds.sort_by_key(|old| Reverse(old.rank_as_release()));

        let mut choices = Vec::new();
        for old in &old_builds {
            if let Some(build) = repeat_old_build(old, flake_images, &built_images, &has_file) {
                let build = build.guessed_if([old.doubt_folder(), old.doubt_arguments(&old_builds, self)]);
                let repository = old.find_other_repository(self);
                choices.push(BuildChoice { build, repository, variant: old.find_variant() });
            }
        }

        let mut choices = keep_first_distinct(choices, |one, other| {
            one.has_same_option(other)
                && (&one.repository, &one.variant) == (&other.repository, &other.variant)
        });
        // A tag such as `edge` only names a variant if its image has a build of its own.
        let builds: Vec<BuildMethod> = choices.iter().map(|choice| choice.build.value.clone()).collect();
        for choice in &mut choices {
            if builds.iter().all(|build| *build == choice.build.value) {
                choice.variant = None;
            }
        }
        choices
    }

    /// The build of the Dockerfile that the user named, with the options of the old job that builds it.
    pub fn use_dockerfile(&self, given: &DockerfileBuild) -> DerivedSetting<BuildMethod> {
        let mut old_builds = self.list_old_builds(&[], |file| file == given.file());
        old_builds.retain(|choice| match &choice.build.value {
            BuildMethod::Dockerfile(old) => given.target.is_none() || old.target == given.target,
            _ => false,
        });

        let given_option = BuildMethod::Dockerfile(given.clone()).to_option();
        let best = old_builds.into_iter().min_by_key(|choice| {
            let is_other_variant = choice.variant.as_ref() != self.variant;
            (choice.repository.is_some(), is_other_variant, choice.build.value.to_option() != given_option)
        });
        let without_old_job = || DerivedSetting {
            source: SettingSource::Given(SettingOption::Build),
            ..use_new_dockerfile(given)
        };
        match best.map(|choice| choice.build) {
            // The doubt stays, but the user has chosen the build.
            Some(build) if build.is_guess() => {
                DerivedSetting { source: SettingSource::Given(SettingOption::Build), ..build }
            }
            build => build.unwrap_or_else(without_old_job),
        }
    }

    /// The outputs that the user named, with the packages of other platforms that belong to them.
    ///
    /// # Errors
    /// If the name of such a package is invalid.
    pub fn use_outputs(
        &self,
        given: &FlakeOutputs,
        flake_images: &[FlakeImage],
    ) -> Result<FlakeOutputs, FlakeOutputError> {
        let is_known = |package: &FlakePackage| flake_images.iter().any(|image| image.package == *package);
        let Some(package) = given.as_package().or_else(|| given.as_module_package().filter(is_known)) else {
            return Ok(given.clone());
        };
        if split_architecture(&package).is_none() {
            return FlakeOutputs::new(&package.as_str().parse()?);
        }
        FlakeOutputs::of_package(
            &package,
            &[flake_images, &self.find_built_flake_images(flake_images)].concat(),
        )
    }

    /// The builds of the old release.
    pub fn builds(&self) -> impl Iterator<Item = &(FileLine, ExistingBuild)> {
        self.describing_jobs.iter().flat_map(|job| &job.builds)
    }

    /// The images among the flake outputs that the jobs build.
    fn find_built_flake_images(&self, flake_images: &[FlakeImage]) -> Vec<FlakeImage> {
        let mut built: Vec<FlakeImage> = Vec::new();
        for (line, build) in self.builds() {
            let ExistingBuild::Flake(name) = build else { continue };
            let Ok(package) = name.parse::<FlakePackage>() else { continue };
            if built.iter().any(|image| image.package == package) {
                continue;
            }

            let known = flake_images.iter().find(|image| image.package == package);
            let host = known.and_then(|image| image.host);
            let is_in_packages = known.is_some_and(|image| image.is_in_packages);
            built.push(FlakeImage {
                systems: None,
                package,
                line: line.clone(),
                host,
                is_in_packages,
                is_certain: false,
                repository: None,
            });
        }

        let is_known = |built: &FlakeImage| flake_images.iter().any(|image| image.package == built.package);
        if built.iter().any(is_known) {
            built.retain(is_known);
        } else if built.len() > 1 || !flake_images.is_empty() || self.builds().count() > built.len() {
            built.retain(|image| is_named_like_image(image.package.as_str()));
        }

        built
    }
}

/// The build with which the new jobs repeat an old one. `built_images` are the images among the outputs that old jobs build.
fn repeat_old_build(
    old: &PushedBuild<'_>,
    flake_images: &[FlakeImage],
    built_images: &[FlakeImage],
    has_file: impl Fn(&str) -> bool,
) -> Option<DerivedSetting<BuildMethod>> {
    let is_known = |package: &FlakePackage| flake_images.iter().any(|image| image.package == *package);
    let (method, doubt) = match old.build {
        ExistingBuild::Dockerfile(build) if has_file(&build.file) => {
            let doubt = join_distinct(build.unread_names.iter().map(String::as_str))
                .map(|names| format!("the script lacks or guesses these arguments and labels: {names}"));
            (BuildMethod::Dockerfile(build.clone()), doubt)
        }
        ExistingBuild::Flake(name) => {
            let FlakeImage { package, is_in_packages, .. } =
                built_images.iter().find(|image| image.package.as_str() == name)?;
            let doubt = (!is_in_packages).then(|| {
                format!(
                    "`init` finds no package `{name}` in the flake, and cannot see its platforms; \
                     `rebuild --check` asks Nix"
                )
            });
            (BuildMethod::Flake(FlakeOutputs::of_package(package, built_images).ok()?), doubt)
        }
        ExistingBuild::OtherFlake(outputs)
            if is_known(outputs.target()) || is_named_like_image(outputs.target().as_str()) =>
        {
            (BuildMethod::Flake(outputs.clone()), None)
        }
        ExistingBuild::Ko(package) => (ko_build_command(package), Some(UNPINNED_KO_INPUTS.to_owned())),
        _ => return None,
    };
    Some(DerivedSetting::from_line(method, old.line).with_doubts([doubt]))
}

/// One build for each image of a flake. The packages of one image for several architectures are one build, and `default`
/// is another name for one of the images. A package such as `push-image` is a script.
pub fn list_flake_builds(images: &[FlakeImage]) -> Vec<DerivedSetting<BuildMethod>> {
    let is_candidate = |name: &str| images.len() == 1 || name != "default" && !name.starts_with("push-");
    let mut builds: Vec<DerivedSetting<BuildMethod>> = Vec::new();
    for image in images.iter().filter(|image| is_candidate(image.package.as_str())) {
        let Ok(method) = FlakeOutputs::of_package(&image.package, images).map(BuildMethod::Flake) else {
            continue;
        };
        if builds.iter().all(|build| build.value != method) {
            let doubt = (!image.is_in_packages)
                .then(|| "it may be outside of `packages`; `rebuild --check` asks Nix".to_owned());
            builds.push(DerivedSetting::assumed(method, format!("from {}", image.line)).guessed_if([doubt]));
        }
    }
    builds
}

/// The build of a Dockerfile that no old job builds.
fn use_new_dockerfile(found: &DockerfileBuild) -> DerivedSetting<BuildMethod> {
    let doubt = found.file.contains('/').then(|| format!("the script assumes `context={}`", found.context));
    DerivedSetting::assumed(BuildMethod::Dockerfile(found.clone()), "from the checkout").with_doubts([doubt])
}

/// `is_same` gets a kept choice and a later one.
fn keep_first_distinct(
    choices: Vec<BuildChoice>,
    is_same: impl Fn(&BuildChoice, &BuildChoice) -> bool,
) -> Vec<BuildChoice> {
    let mut kept: Vec<BuildChoice> = Vec::new();
    for choice in choices.into_iter().take(MAX_CHOICES) {
        if !kept.iter().any(|earlier| is_same(earlier, &choice)) {
            kept.push(choice);
        }
    }
    kept
}

/// By default, ko uses the Go of the machine and the newest base image.
const UNPINNED_KO_INPUTS: &str = "a later builder gets another image, unless you put `GOTOOLCHAIN=goVERSION` before `go run`, \
     and `defaultBaseImage: IMAGE@sha256:DIGEST` into .ko.yaml";

/// The command that builds a Go package with ko. It needs only Go.
///
/// ko parses the path of its layout as the name of a repository, and fails if `$RESULT` has a capital letter. It also adds
/// to an existing layout.
fn ko_build_command(package: &str) -> BuildMethod {
    BuildMethod::Command(format!(
        "rm -rf ko-layout && go run github.com/google/ko@v0.18.1 build --push=false --sbom=none \
         --platform \"linux/$(echo \"$SYSTEM\" | sed \"s/-linux//; s/x86_64/amd64/; s/aarch64/arm64/; s/i686/386/; \
         s,armv6l,arm/v6,; s,armv7l,arm/v7,; s/powerpc/ppc/; s/loongarch/loong/\")\" \
         --oci-layout-path ko-layout {package} && mv ko-layout \"$RESULT\""
    ))
}
