//! The script that builds a Dockerfile, in the CI jobs and on the second builder.

use std::collections::BTreeSet;

use quorate_diagnosis::dockerfile::parse_instructions;
use quorate_diagnosis::shell::variable_name_length;

use crate::existing::{find_description, guess_value};
use crate::{BuildMethod, DerivedSetting, DockerfileBuild, ForgeRepository, GitTagFormat};

/// The path of the script, from the top of the checkout.
pub const BUILD_SCRIPT: &str = "build-image";

/// The command that runs the script.
pub const BUILD_SCRIPT_COMMAND: &str = "sh ./build-image";

/// The version of BuildKit that a new script requires.
pub const BUILDKIT_VERSION: &str = "v0.35.1";

const TEMPLATE: &str = include_str!("templates/build-image");
/// The lines of the template that differ between projects.
const DEFAULT_PATHS: &str = "\ndockerfile=Dockerfile\ncontext=.\n";
const DEFAULT_OPTIONS: &str = "\nset --\n";

/// Defaults of a build argument that only stand in for the value of a release.
const PLACEHOLDERS: [&str; 9] =
    ["", "0.0.0", "dev", "devel", "development", "local", "none", "unknown", "v0.0.0"];

/// The usual names of a project's own script. `build-go` of the manual runs `build`, so it comes first.
const OWN_SCRIPTS: [&str; 5] = [BUILD_SCRIPT, "build-image.sh", "build-go", "build", "build.sh"];

impl DockerfileBuild {
    /// Passes the version, the commit and its date to the arguments that the Dockerfile has for them, and adds the standard
    /// labels that it does not set itself.
    pub fn add_release_values(&mut self, dockerfile: &str, home: &ForgeRepository) {
        let instructions = parse_instructions(dockerfile);
        let arguments_of = |keyword: &'static str| {
            instructions.iter().filter(move |step| step.keyword == keyword).map(|step| &step.arguments)
        };

        let declared: Vec<(&str, &str)> = arguments_of("ARG")
            .flat_map(|line| line.split_whitespace())
            .map(|word| word.split_once('=').unwrap_or((word, "")))
            .collect();
        let is_placeholder = |value: &str| PLACEHOLDERS.contains(&value.trim_matches(['"', '\'']));
        let with_real_default: BTreeSet<&str> =
            declared.iter().filter(|(_, value)| !is_placeholder(value)).map(|(name, _)| *name).collect();

        // In `FROM`, a version is that of the base image.
        let base_image_variables: BTreeSet<&str> = arguments_of("FROM")
            .flat_map(|line| line.split('$').skip(1))
            .map(|rest| rest.trim_start_matches('{'))
            .map(|rest| &rest[..variable_name_length(rest)])
            .collect();

        for (name, _) in &declared {
            if with_real_default.contains(name) || base_image_variables.contains(name) {
                continue;
            }
            if let Some(value) = guess_value(name) {
                self.options.entry(format!("build-arg:{name}")).or_insert_with(|| value.to_owned());
            }
        }

        for (name, value) in [
            ("source", home.url()),
            ("version", "${release}"),
            ("revision", "${commit}"),
            ("created", "${date}"),
        ] {
            let label = format!("org.opencontainers.image.{name}");
            if !arguments_of("LABEL").any(|labels| labels.contains(&label)) {
                self.options.entry(format!("label:{label}")).or_insert_with(|| value.to_owned());
            }
        }
    }

    /// The description in the labels of a Dockerfile.
    pub fn find_description(dockerfile: &str) -> Option<String> {
        let mut labels =
            parse_instructions(dockerfile).into_iter().rev().filter(|step| step.keyword == "LABEL");
        labels.find_map(|step| find_description(&format!("LABEL {}", step.arguments)))
    }

    /// Whether a script that `init` wrote builds this file and stage.
    pub fn is_built_by(&self, script: &str) -> bool {
        let has_stage =
            |target: &String| script.split_whitespace().any(|word| word == format!("target={target}"));
        script.contains(&format!("\ndockerfile={}\n", self.file))
            && self.target.as_ref().is_none_or(has_stage)
    }

    /// The script that builds this Dockerfile with BuildKit.
    pub fn render_script(&self, git_tags: &GitTagFormat) -> String {
        let target = self.target.iter().map(|target| format!(" --opt target={target}"));
        let values = self.options.iter().map(|(name, value)| format!(" \\\n    --opt \"{name}={value}\""));
        let options: String = target.chain(values).collect();

        TEMPLATE
            .replacen("refs/tags/v0.0.0", &format!("refs/tags/{}", git_tags.format_tag("0.0.0")), 1)
            .replacen("${ref_name#v}", &format!("${{ref_name#{}}}", git_tags.format_tag("")), 1)
            .replacen(DEFAULT_PATHS, &format!("\ndockerfile={}\ncontext={}\n", self.file, self.context), 1)
            .replacen(DEFAULT_OPTIONS, &format!("\nset --{options}\n"), 1)
    }
}

/// The script of a project that writes an image to `$RESULT`. `read_file` returns the text of a file in the checkout.
pub(super) fn find_own_script(
    read_file: impl Fn(&str) -> Option<String>,
) -> Option<DerivedSetting<BuildMethod>> {
    for name in OWN_SCRIPTS {
        let Some(text) = read_file(name) else { continue };
        let runs_build =
            || text.contains("./build\n") && read_file("build").is_some_and(|text| uses_given_result(&text));
        if uses_given_result(&text) || runs_build() {
            return Some(run_own_script(name, &text));
        }
    }

    None
}

/// Whether a script reads the variable `RESULT` of its caller, and not a variable of its own.
fn uses_given_result(script: &str) -> bool {
    let sets_result = |line: &str| line.split_whitespace().any(|word| word.starts_with("RESULT="));
    reads_result(script) && !script.lines().any(|line| sets_result(line) && !reads_result(line))
}

/// Whether shell code contains `$RESULT` or `${RESULT}`.
fn reads_result(code: &str) -> bool {
    let mut names = code.split('$').skip(1).map(|rest| rest.trim_start_matches('{'));
    names.any(|rest| rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next() == Some("RESULT"))
}

/// The build that runs a script of the project with the interpreter in its first line.
pub(super) fn run_own_script(name: &str, text: &str) -> DerivedSetting<BuildMethod> {
    let interpreter = text.lines().next().and_then(|line| line.strip_prefix("#!")).unwrap_or("sh");
    let has_word = |wanted: &str| interpreter.split(['/', ' ']).any(|word| word == wanted);
    let shell = ["bash", "sh"].into_iter().find(|shell| has_word(shell));
    let command = shell.map_or_else(|| format!("./{name}"), |shell| format!("{shell} ./{name}"));
    DerivedSetting::assumed(BuildMethod::Command(command), format!("from the script {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_template_has_the_version_and_the_default_settings() {
        for lines in [DEFAULT_PATHS, DEFAULT_OPTIONS, &format!("\nversion={BUILDKIT_VERSION}\n")] {
            assert_eq!(TEMPLATE.matches(lines).count(), 1, "{lines}");
        }
    }

    #[test]
    fn only_a_script_that_writes_the_result_is_found() {
        let find = |files: &[(&str, &str)]| {
            let read_file =
                |path: &str| files.iter().find(|file| file.0 == path).map(|file| file.1.to_owned());
            find_own_script(read_file).and_then(|build| build.value.command(BUILD_SCRIPT))
        };
        let writes = "buildah push app \"oci:$RESULT\"\n";
        for (files, command) in [
            (&[("build", writes)][..], Some("sh ./build")),
            (&[("build", writes), ("build-go", "go build\nsh ./build\n")], Some("sh ./build-go")),
            (
                &[("build", writes), ("build-image", "#!/usr/bin/env bash\n${RESULT}")],
                Some("bash ./build-image"),
            ),
            (&[("build.sh", "RESULT=${RESULT:-out}\ncp a $RESULT")], Some("sh ./build.sh")),
            (&[("build.sh", "RESULT=$(make)\necho $RESULT"), ("build", "echo $RESULTS")], None),
            (&[("build.sh", "#!/bin/zsh\n$RESULT")], Some("./build.sh")),
            (&[("build", "make\n"), ("build-go", "sh ./build\n")], None),
        ] {
            assert_eq!(find(files).as_deref(), command, "{files:?}");
        }
    }
}
