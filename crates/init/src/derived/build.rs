//! Derives how the image is built.

use super::{BuildMethod, DerivedSetting, ExistingReleaseJobs, join_first_distinct};
use crate::build_script::{BUILD_SCRIPT, find_own_script, run_own_script};
use crate::flake::select_main_image;
use crate::flake_outputs::split_architecture;
use crate::{
    DockerfileBuild, ExistingBuild, FileLine, FlakeImage, FlakeOutputError, FlakeOutputs, FlakePackage,
};

impl ExistingReleaseJobs<'_> {
    /// The build of the image. `read_file` returns the text of a file in the checkout.
    ///
    /// # Errors
    /// If the build is not clear. The value describes what was found, if anything.
    pub fn derive_build(
        &self,
        flake_images: &[FlakeImage],
        dockerfiles: &[DockerfileBuild],
        read_file: impl Fn(&str) -> Option<String>,
    ) -> Result<DerivedSetting<BuildMethod>, Option<String>> {
        if let Some(script) = find_own_script(&read_file) {
            return Ok(script);
        }

        let build = self.derive_new_build(flake_images, dockerfiles, |path| read_file(path).is_some())?;
        match (&build.value, read_file(BUILD_SCRIPT)) {
            (BuildMethod::Dockerfile(_), Some(text)) => {
                let doubt = format!(
                    "{BUILD_SCRIPT} must write the image to `$RESULT`. To get a new script, rename this file and run `init` again"
                );
                Ok(run_own_script(BUILD_SCRIPT, &text).with_doubts([Some(doubt)]))
            }
            _ => Ok(build),
        }
    }

    /// The build of a project that has no script for `quorate`. The error says why none was chosen, if that is known.
    fn derive_new_build(
        &self,
        flake_images: &[FlakeImage],
        found_dockerfiles: &[DockerfileBuild],
        has_file: impl Fn(&str) -> bool,
    ) -> Result<DerivedSetting<BuildMethod>, Option<String>> {
        let dockerfiles = self.builds().filter_map(|(line, build)| match build {
            ExistingBuild::Dockerfile(build) if has_file(&build.file) => Some((line, build)),
            _ => None,
        });
        let dockerfiles: Vec<(&FileLine, &DockerfileBuild)> = dockerfiles.collect();

        let mut builds_of_image = dockerfiles.clone();
        builds_of_image.retain(|(line, _)| self.is_build_of_image(line));
        if !builds_of_image.is_empty() {
            return select_dockerfile(&builds_of_image);
        }

        if !dockerfiles.is_empty() {
            let mut pushes = self.describing_jobs.iter().flat_map(|job| &job.pushes);
            let other = pushes.find(|push| !self.is_same_image(push.repository.as_ref()));
            let doubt =
                other.map(|push| format!("it may be the build of the other image that {} pushes", push.line));
            return Ok(select_dockerfile(&dockerfiles)?.with_doubts([doubt]));
        }

        if let Some(build) = self.select_other_flake(flake_images)? {
            return Ok(build);
        }

        let built_images = self.find_built_flake_images(flake_images);
        if !built_images.is_empty() {
            return select_flake_image(&built_images);
        }

        let mut unrepeatable = self
            .describing_jobs
            .iter()
            .find_map(|job| job.probable_push.as_ref())
            .map(|line| (line, "a script"));
        for (line, build) in self.builds() {
            match build {
                ExistingBuild::Ko(package) => {
                    return Ok(DerivedSetting::new(ko_build_command(package), format!("from {line}")));
                }
                ExistingBuild::Jib => {
                    let example = "mvn package jib:buildTar && cp target/jib-image.tar \"$RESULT\"";
                    return Err(Some(format!("{line} builds with jib; for Maven, use `{example}`")));
                }
                ExistingBuild::Other(tool) => unrepeatable = Some((line, tool)),
                ExistingBuild::Dockerfile(_) => {
                    unrepeatable = Some((line, "a Dockerfile that the checkout does not have"));
                }
                ExistingBuild::Flake(_) | ExistingBuild::OtherFlake(_) => {}
            }
        }
        let unrepeatable =
            unrepeatable.map(|(line, tool)| format!("{line} builds with {tool}, which `init` cannot repeat"));

        let dockerfile = ["Dockerfile", "Containerfile"].into_iter().find(|file| has_file(file));
        match dockerfile {
            _ if !flake_images.is_empty() => {
                let unused = dockerfile.map(|file| format!("the project also has a {file}"));
                Ok(select_flake_image(flake_images)?.with_doubts([unrepeatable, unused]))
            }
            Some(file) => {
                let build = DockerfileBuild {
                    context: ".".to_owned(),
                    file: file.to_owned(),
                    ..DockerfileBuild::default()
                };
                Ok(DerivedSetting::new(BuildMethod::Dockerfile(build), format!("from {file}"))
                    .with_doubts([unrepeatable]))
            }
            None => match found_dockerfiles {
                [] => Err(unrepeatable),
                [only] => Ok(self.use_dockerfile(only).with_doubts([unrepeatable])),
                several => Err(join_first_distinct(several.iter().map(DockerfileBuild::file))
                    .map(|files| format!("the project has {files}"))),
            },
        }
    }

    /// Whether the pushes between this build and the next one name only the image.
    fn is_build_of_image(&self, build: &FileLine) -> bool {
        let next_build = self.builds().map(|(line, _)| line).filter(|line| *line > build).min();
        let mut pushes = self
            .describing_jobs
            .iter()
            .flat_map(|job| &job.pushes)
            .filter(|push| {
                push.line.path == build.path
                    && push.line >= *build
                    && next_build.is_none_or(|next| push.line < *next)
            })
            .peekable();

        self.image.is_some()
            && pushes.peek().is_some()
            && pushes.all(|push| push.repository.is_some() && self.is_same_image(push.repository.as_ref()))
    }

    /// The build of this Dockerfile, with the options of the old job that builds it.
    pub fn use_dockerfile(&self, found: &DockerfileBuild) -> DerivedSetting<BuildMethod> {
        let old = self.builds().find_map(|(line, build)| match build {
            ExistingBuild::Dockerfile(build) if build.file == found.file => {
                select_dockerfile(&[(line, build)]).ok()
            }
            _ => None,
        });

        let doubt =
            found.file.contains('/').then(|| format!("the script assumes `context={}`", found.context));
        old.unwrap_or_else(|| {
            DerivedSetting::new(BuildMethod::Dockerfile(found.clone()), format!("from {}", found.file))
                .with_doubts([doubt])
        })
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
        FlakeOutputs::of_package(
            &package,
            &[flake_images, &self.find_built_flake_images(flake_images)].concat(),
        )
    }

    /// The image that the jobs build from a flake in a subfolder, or with submodules.
    fn select_other_flake(
        &self,
        flake_images: &[FlakeImage],
    ) -> Result<Option<DerivedSetting<BuildMethod>>, Option<String>> {
        let is_known = |package: &FlakePackage| flake_images.iter().any(|image| image.package == *package);
        let mut built: Vec<(&FileLine, &FlakeOutputs)> = Vec::new();
        for (line, build) in self.builds() {
            if let ExistingBuild::OtherFlake(outputs) = build
                && built.iter().all(|(_, known)| *known != outputs)
                && (is_known(outputs.target()) || is_named_like_image(outputs.target()))
            {
                built.push((line, outputs));
            }
        }

        match built[..] {
            [] => Ok(None),
            [(line, only)] => {
                Ok(Some(DerivedSetting::new(BuildMethod::Flake(only.clone()), format!("from {line}"))))
            }
            _ => Err(join_first_distinct(
                built.iter().map(|(_, outputs)| format!("`{}`", outputs.to_option_value())),
            )
            .map(|names| format!("the old jobs build several images: {names}"))),
        }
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

            let host =
                flake_images.iter().find(|image| image.package == package).and_then(|image| image.host);
            built.push(FlakeImage { package, line: line.clone(), host });
        }

        let is_known = |built: &FlakeImage| flake_images.iter().any(|image| image.package == built.package);
        if built.iter().any(is_known) {
            built.retain(is_known);
        } else if built.len() > 1 || !flake_images.is_empty() || self.builds().count() > built.len() {
            built.retain(|image| is_named_like_image(&image.package));
        }

        built
    }
}

fn is_named_like_image(package: &FlakePackage) -> bool {
    let name = package.as_str().to_ascii_lowercase();
    let has_any = |words: &[&str]| words.iter().any(|word| name.contains(word));
    has_any(&["image", "docker", "container", "oci"]) && !has_any(&["push", "publish", "load"])
}

fn select_flake_image(images: &[FlakeImage]) -> Result<DerivedSetting<BuildMethod>, Option<String>> {
    let name_of = |image: &FlakeImage| split_architecture(&image.package).map(|(name, _)| name);
    let of_one_image = images.first().filter(|first| {
        name_of(first).is_some() && images.iter().all(|other| name_of(other) == name_of(first))
    });
    let Some(main) = of_one_image.or_else(|| select_main_image(images)) else {
        let names = join_first_distinct(images.iter().map(|image| format!("`{}`", image.package.as_str())));
        return Err(names.map(|names| format!("the flake has several images: {names}")));
    };

    let outputs = FlakeOutputs::of_package(&main.package, images).map_err(|why| Some(why.to_string()))?;
    Ok(DerivedSetting::new(BuildMethod::Flake(outputs), format!("from {}", main.line)))
}

/// The only Dockerfile of the old jobs, or else the one at the top of the checkout.
fn select_dockerfile(
    builds: &[(&FileLine, &DockerfileBuild)],
) -> Result<DerivedSetting<BuildMethod>, Option<String>> {
    let describe = |build: &DockerfileBuild| match &build.target {
        Some(target) => format!("{} (target {target})", build.file),
        None => build.file.clone(),
    };
    let list_others = |main: Option<&DockerfileBuild>| {
        let names = builds.iter().map(|(_, build)| describe(build));
        join_first_distinct(names.filter(|name| Some(name) != main.map(describe).as_ref()))
    };

    let only = builds.first().filter(|(_, first)| list_others(Some(first)).is_none());
    let Some((line, build)) = only.or_else(|| builds.iter().find(|(_, build)| build.file == "Dockerfile"))
    else {
        return Err(list_others(None).map(|files| format!("the old jobs build several images: {files}")));
    };

    let arguments = join_first_distinct(build.unread_names.iter());
    Ok(DerivedSetting::new(BuildMethod::Dockerfile((*build).clone()), format!("from {line}")).with_doubts([
        list_others(Some(build)).map(|files| format!("the old jobs also build {files}")),
        arguments.map(|names| format!("the script lacks or guesses these arguments and labels: {names}")),
    ]))
}

/// The command that builds a Go package with ko. It needs only Go.
fn ko_build_command(package: &str) -> BuildMethod {
    BuildMethod::Command(format!(
        "go run github.com/google/ko@v0.18.0 build --push=false --sbom=none \
         --platform \"linux/$(echo \"$SYSTEM\" | sed \"s/-linux//; s/x86_64/amd64/; s/aarch64/arm64/; s/i686/386/; s,armv6l,arm/v6,; s,armv7l,arm/v7,\")\" \
         --oci-layout-path \"$RESULT\" {package}"
    ))
}
