//! The shell commands that build and push images.

use std::collections::BTreeSet;

use quorate_diagnosis::shell::{COMMAND_PREFIX_WORDS, ShellWord, split_commands, variable_name_length};
use quorate_types::nix::SYSTEM_PLACEHOLDER;
use quorate_types::oci::NixSystem;

use super::folder::WorkingFolder;
use super::job::{CiJobReader, DockerfileOptions};
use super::old_build::ExistingBuild;
use super::step::is_replaced_option;
use super::tool_arguments::ToolArguments;
use super::variables::UNKNOWN_TEXT;
use super::variables::is_plain_constant;
use crate::FlakeOutputs;

/// Programs whose arguments are only text.
const TEXT_PROGRAMS: [&str; 7] = ["echo", "printf", "grep", "sed", "cat", "[", "[["];
const FOLDER_COMMANDS: [&str; 3] = ["cd", "pushd", "popd"];
/// Programs that run the project's own code.
const TASK_RUNNERS: [&str; 14] = [
    "make", "just", "task", "mage", "mise", "bash", "sh", "bazel", "bazelisk", "earthly", "dagger", "sbt",
    "skaffold", "werf",
];
/// The places of skopeo, podman and buildah that are not a registry.
const LOCAL_TRANSPORTS: [&str; 7] =
    ["docker-daemon:", "docker-archive:", "oci:", "oci-archive:", "ocidir:", "dir:", "containers-storage:"];
/// The result of `streamLayeredImage` is a program that prints the image.
const STREAMED_IMAGE: &str = "./result";
/// Stands for the text after `.copyTo` in a flake output that has no `.copyTo`.
const NO_COPY: &str = "-";

/// Reads the arguments of a tool.
type ToolCommandReader<'a> = fn(&mut CiJobReader<'a>, usize, ToolArguments);

impl<'a> CiJobReader<'a> {
    /// Reads a script that begins on `line`. `step_id` is the `id` of its step, and `title` describes the step.
    pub(super) fn read_script(&mut self, script: &str, line: usize, step_id: &str, title: &str) {
        // A subshell such as `(cd web && make)` changes the folder only for its line.
        let has_subshell = |text: &str| text.split_once("(cd ").is_some_and(|(_, rest)| rest.contains(')'));
        let subshell_lines: BTreeSet<usize> = (line..)
            .zip(script.lines())
            .filter_map(|(number, text)| has_subshell(text).then_some(number))
            .collect();
        let mut outer_folder: Option<(usize, WorkingFolder)> = None;
        let has_branches = has_branches_or_subshells(script);

        for command in split_commands(script, line) {
            let number = command.first().map_or(line, |word| word.line);
            if let Some((_, folder)) = outer_folder.take_if(|(subshell_line, _)| *subshell_line != number) {
                self.folder = folder;
            }
            if subshell_lines.contains(&number) {
                outer_folder.get_or_insert_with(|| (number, self.folder.clone()));
            }

            let start = command.iter().position(|word| !COMMAND_PREFIX_WORDS.contains(&word.text.as_str()));
            let mut words = &command[start.unwrap_or(command.len())..];
            while let Some((first, rest)) = words.split_first()
                && let Some((name, value)) = split_assignment(&first.text)
            {
                self.assign_variable(name, value);
                // `digest=$(ko build .)`
                if let Some(inner) = value.strip_prefix("$(").and_then(|inner| inner.strip_suffix(')')) {
                    for command in split_commands(inner, first.line) {
                        self.read_command(&command, step_id, title);
                    }
                }
                words = rest;
            }

            self.read_command(words, step_id, title);
            let changes_folder =
                words.first().is_some_and(|word| FOLDER_COMMANDS.contains(&word.text.as_str()));
            self.folder.has_uncertain_change |= changes_folder && has_branches;
        }

        if let Some((_, folder)) = outer_folder {
            self.folder = folder;
        }
    }

    /// An assignment can be in a condition, so earlier values stay possible, unless the new value is made from them.
    fn assign_variable(&mut self, name: &str, value: &str) {
        let values = self.variables.expand(value);
        if value.contains(&format!("${name}")) || value.contains(&format!("${{{name}")) {
            self.variables.set(name, values);
        } else {
            self.variables.add_values(name, values);
        }
    }

    fn read_command(&mut self, words: &[ShellWord], step_id: &str, title: &str) {
        let build_count = self.job.builds.len();
        let push_count = self.job.pushes.len();
        self.read_with_own_pushes(|reader| reader.read_program(words, step_id, title));

        let arguments = ToolArguments::parse(words);
        if self.job.builds.len() > build_count {
            for (name, value) in &arguments.options {
                self.step.add_option(value.line, name, &value.text);
            }
            // A variable can contain further options.
            for word in arguments.operands.iter().filter(|word| word.text.starts_with('$')) {
                if !self.variables.expand(&word.text).iter().all(|value| is_plain_constant(value)) {
                    self.step.add_option(word.line, &word.text, "");
                }
            }
        } else if self.job.pushes.len() > push_count {
            self.step.has_other_work |=
                !arguments.options.iter().all(|(name, value)| is_replaced_option(name, &value.text));
        } else {
            self.step.has_other_work |= !Self::only_prepares_push(words);
        }
    }

    /// Whether the new jobs do not need a command that neither builds nor pushes.
    fn only_prepares_push(words: &[ShellWord]) -> bool {
        let texts: Vec<&str> = words.iter().map(|word| word.text.as_str()).collect();
        match texts[..] {
            [] | [STREAMED_IMAGE] | ["set" | "for" | "done" | "fi" | "[" | "[[", ..] => true,
            ["echo", ..] => !texts.iter().any(|word| word.contains('>')),
            [tool, "login" | "load" | "tag", ..] | [tool, "image", "load" | "tag", ..] => {
                Self::find_tool_reader(tool).is_some()
            }
            _ => false,
        }
    }

    fn read_program(&mut self, words: &[ShellWord], step_id: &str, title: &str) {
        let texts: Vec<&str> = words.iter().map(|word| word.text.as_str()).collect();
        match texts[..] {
            ["for", name, "in", ref members @ ..] => {
                self.variables.set(name, self.variables.expand_list(&members.join(" ")));
            }
            ["cd", "-", ..] => self.folder.change_back(),
            ["cd", folder, ..] => self.enter_folder(folder),
            ["pushd", folder, ..] if !folder.starts_with(['-', '+']) && !folder.contains('>') => {
                self.folder.push_current();
                self.enter_folder(folder);
            }
            ["popd", ref options @ ..] if !options.iter().any(|word| word.starts_with(['-', '+'])) => {
                self.folder.pop();
            }
            [program, ..] if FOLDER_COMMANDS.contains(&program) => self.folder.forget(),
            ["echo", assignment, ref redirection @ ..] => {
                self.read_exported_variable(assignment, &redirection.concat(), step_id);
            }
            [program, ..] if !TEXT_PROGRAMS.contains(&program) && texts != [STREAMED_IMAGE] => {
                // The tool can follow a wrapper, such as `retry` or `nix develop --command`.
                let tool =
                    texts.iter().enumerate().find_map(|(at, word)| Some((at, Self::find_tool_reader(word)?)));
                let is_own_code = TASK_RUNNERS.contains(&program)
                    || program.contains('/') && !program.starts_with(['/', '$', '~'])
                    || program.rsplit('.').next() == Some("sh");

                if let Some((at, read_tool)) = tool
                    && !TASK_RUNNERS.contains(&program)
                {
                    self.has_login |= texts.contains(&"login");
                    read_tool(self, words[at].line, ToolArguments::parse(&words[at + 1..]));
                } else if program == "nix" && !texts.contains(&"develop") && !texts.contains(&"shell") {
                    self.read_nix(words[0].line, ToolArguments::parse(&words[1..]));
                } else if is_own_code || program == "nix" {
                    self.add_opaque_step(words[0].line, &format!("{title} {}", texts.join(" ")));
                }
            }
            _ => {}
        }
    }

    /// Reads `echo NAME=VALUE >>"$GITHUB_ENV"`, and an output of a step.
    fn read_exported_variable(&mut self, assignment: &str, redirection: &str, step_id: &str) {
        let Some((name, value)) = assignment.split_once('=') else { return };
        if redirection.contains("_OUTPUT") {
            self.variables
                .add_values(&format!("steps.{step_id}.outputs.{name}"), self.variables.expand(value));
        } else if redirection.contains("_ENV") {
            self.assign_variable(name, value);
        }
    }

    /// The reader for a program, also by its path or as `nixpkgs#skopeo`.
    fn find_tool_reader(word: &str) -> Option<ToolCommandReader<'a>> {
        Some(match word.rsplit(['/', '#']).next()? {
            "docker" | "podman" | "buildah" | "nerdctl" if !word.starts_with('.') => Self::read_docker,
            "skopeo" | "crane" | "gcrane" | "regctl" | "oras" | "manifest-tool" => {
                Self::read_registry_tool_command
            }
            "executor" if word.contains("kaniko") => Self::read_kaniko,
            "buildctl" | "buildctl-daemonless.sh" => Self::read_buildctl,
            "ko" => Self::read_ko,
            "mvn" | "mvnw" | "gradle" | "gradlew" => Self::read_jib,
            "goreleaser" => Self::read_goreleaser,
            _ => return None,
        })
    }

    fn read_docker(&mut self, line: usize, mut arguments: ToolArguments) {
        if arguments.take_subcommand(&["build", "bud", "buildx build", "image build", "builder build"]) {
            self.read_docker_build(line, &arguments);
        } else if arguments.take_subcommand(&["push", "image push"]) {
            let has_all_tags = arguments.has_switch(&["-a", "--all-tags"]);
            self.add_push_of_last_operand(&arguments, if has_all_tags { ":\u{fffd}" } else { "" });
        } else if arguments.take_subcommand(&["tag", "image tag"]) {
            if let [source, name] = &arguments.operands[..] {
                self.add_image_name(&source.text, &name.text);
            }
        } else if arguments.take_subcommand(&["manifest push"]) {
            self.record_index_creation(line);
            self.add_push_of_last_operand(&arguments, "");
        } else if arguments.take_subcommand(&["buildx imagetools create"])
            && !arguments.has_switch(&["--dry-run"])
        {
            self.record_index_creation(line);
            self.add_named_pushes(line, &arguments.option_values(&["-t", "--tag"]));
        } else if arguments.take_subcommand(&["buildx bake", "bake"]) {
            self.add_opaque_build(line, ExistingBuild::Other("docker buildx bake"));
            self.add_buildkit_pushes(line, arguments.has_switch(&["--push"]), &[], &[]);
        } else if arguments.take_subcommand(&["compose push"]) {
            self.add_opaque_build(line, ExistingBuild::Other("docker compose"));
            self.add_named_pushes(line, &[]);
        }
    }

    fn read_docker_build(&mut self, line: usize, arguments: &ToolArguments) {
        let last_value = |names: &[&str]| arguments.option_values(names).pop().map(|word| word.text);
        // A variable among the operands usually has more options. It is only the context if no other operand is.
        let operands = || arguments.operands.iter().map(|word| word.text.clone());
        let has_paths =
            |text: &String| self.variables.expand(text).iter().all(|value| is_plain_constant(value));
        let options = DockerfileOptions {
            context: operands().rfind(|text| !text.starts_with('$')).or_else(|| operands().rfind(has_paths)),
            file: last_value(&["-f", "--file"]),
            target: last_value(&["--target"]),
            build_arguments: arguments.option_texts("--build-arg"),
            labels: arguments.option_texts("--label"),
        };
        let platforms = arguments.option_values(&["--platform", "--arch"]);
        self.add_dockerfile_builds(line, &options, &platforms);

        let tags = arguments.option_values(&["-t", "--tag"]);
        self.name_last_build(&tags);
        let outputs = arguments.option_values(&["-o", "--output"]);
        self.add_buildkit_pushes(line, arguments.has_switch(&["--push"]), &tags, &outputs);
    }

    /// Records the images that BuildKit pushes: with `--push`, or with an output to a registry.
    pub(super) fn add_buildkit_pushes(
        &mut self,
        line: usize,
        has_push: bool,
        tags: &[ShellWord],
        outputs: &[ShellWord],
    ) {
        let is_pushed = |output: &&ShellWord| {
            let has_field = |field: &str| output.text.split(',').any(|given| given.starts_with(field));
            has_field("type=registry")
                || has_push && has_field("push-by-digest=true")
                || has_field("push=") && !has_field("push=false")
        };
        let Some(output) = outputs.iter().find(is_pushed) else {
            if has_push {
                self.add_named_pushes(line, tags);
            }
            return;
        };

        let named = output.text.split(',').filter_map(|field| field.trim_matches('"').strip_prefix("name="));
        let named = named.map(|name| ShellWord { line: output.line, text: name.to_owned() });
        let mut images: Vec<ShellWord> = named.chain(tags.iter().cloned()).collect();
        if output.text.contains("push-by-digest=true") {
            for image in &mut images {
                image.text.push_str("@digest");
            }
        }

        self.add_named_pushes(line, &images);
    }

    /// Records the images of a command that pushes. If it names none, they are unknown.
    pub(super) fn add_named_pushes(&mut self, line: usize, images: &[ShellWord]) {
        if images.iter().all(|image| self.variables.expand_list(&image.text).is_empty()) {
            self.add_pushes(line, UNKNOWN_TEXT);
        }
        for image in images {
            self.add_pushes(image.line, &image.text);
        }
    }

    fn add_push_of_last_operand(&mut self, arguments: &ToolArguments, tag_suffix: &str) {
        let is_remote =
            |image: &&ShellWord| !LOCAL_TRANSPORTS.iter().any(|local| image.text.starts_with(local));
        if let Some(image) = arguments.operands.last().filter(is_remote) {
            self.add_pushes(image.line, &format!("{}{tag_suffix}", image.text));
        }
    }

    /// Reads skopeo, crane, regctl, oras and manifest-tool.
    fn read_registry_tool_command(&mut self, line: usize, mut arguments: ToolArguments) {
        if arguments.take_subcommand(&["push from-args", "push from-spec", "index append"]) {
            self.record_index_creation(line);
            self.add_platforms(&arguments.option_values(&["--platforms"]));
            self.add_named_pushes(line, &arguments.option_values(&["--target", "-t", "--tag"]));
        } else if arguments.take_subcommand(&["index create", "image import"]) {
            arguments.operands.truncate(1);
            self.add_push_of_last_operand(&arguments, "");
        } else if arguments.take_subcommand(&["tag"]) {
            for tag in arguments.operands.iter().skip(1) {
                self.add_pushes(tag.line, &format!("{UNKNOWN_TEXT}:{}", tag.text));
            }
        } else if arguments.take_subcommand(&["copy", "cp", "image copy"])
            // `oras push` uploads files, and names the repository first.
            || arguments.take_subcommand(&["push"]) && !arguments.operands.iter().take(1).any(|word| word.text.contains(':'))
        {
            self.add_push_of_last_operand(&arguments, "");
        }
    }

    #[expect(clippy::needless_pass_by_value, reason = "all tool readers have one signature")]
    fn read_kaniko(&mut self, line: usize, arguments: ToolArguments) {
        let last_value = |names: &[&str]| arguments.option_values(names).pop().map(|word| word.text);
        let options = DockerfileOptions {
            context: last_value(&["--context"]).map(|context| context.replace("dir://", "")),
            file: last_value(&["--dockerfile", "-f"]),
            target: last_value(&["--target"]),
            build_arguments: arguments.option_texts("--build-arg"),
            labels: arguments.option_texts("--label"),
        };
        let platforms = arguments.option_values(&["--custom-platform", "--customPlatform"]);
        self.add_dockerfile_builds(line, &options, &platforms);

        if !arguments.has_switch(&["--no-push"]) {
            self.add_named_pushes(line, &arguments.option_values(&["--destination", "-d"]));
        }
    }

    fn read_buildctl(&mut self, line: usize, mut arguments: ToolArguments) {
        if arguments.take_subcommand(&["build"]) {
            self.add_opaque_build(line, ExistingBuild::Other("buildctl"));
            self.add_buildkit_pushes(line, false, &[], &arguments.option_values(&["-o", "--output"]));
        }
    }

    fn read_ko(&mut self, line: usize, mut arguments: ToolArguments) {
        if !arguments.take_subcommand(&["build", "publish", "resolve"]) {
            return;
        }

        let mut operands = arguments.operands.iter().map(|word| word.text.as_str());
        let package = operands.rfind(|text| is_go_package(text) && is_plain_constant(text)).unwrap_or(".");
        let build = ExistingBuild::Ko(package.to_owned());
        // Without the option, `.ko.yaml` can name platforms.
        match &arguments.option_values(&["--platform"])[..] {
            [] => self.add_opaque_build(line, build),
            platforms => self.add_build(line, build, platforms),
        }

        let is_local = arguments.has_switch(&["-L", "--local"])
            || self
                .variables
                .get("KO_DOCKER_REPO")
                .iter()
                .any(|name| ["ko.local", "kind.local"].contains(&name.as_str()))
            || arguments.option_values(&["--push"]).iter().any(|value| value.text == "false");
        if is_local {
            return;
        }

        let repository = if arguments.has_switch(&["--bare"]) { "${KO_DOCKER_REPO}" } else { UNKNOWN_TEXT };
        let mut tag_lists = arguments.option_values(&["-t", "--tags"]);
        if tag_lists.is_empty() {
            tag_lists.push(ShellWord { line, text: "latest".to_owned() });
        }
        for list in tag_lists {
            for tag in self.variables.expand_list(&list.text) {
                self.add_pushes(list.line, &format!("{repository}:{tag}"));
            }
        }
    }

    #[expect(clippy::needless_pass_by_value, reason = "all tool readers have one signature")]
    fn read_jib(&mut self, line: usize, arguments: ToolArguments) {
        let is_jib = |goal: &str| {
            goal.rsplit(':').next() == Some("jib") || goal.contains("jib") && goal.ends_with(":build")
        };
        if arguments.operands.iter().any(|goal| is_jib(&goal.text)) {
            self.add_opaque_build(line, ExistingBuild::Jib);
            self.add_named_pushes(line, &arguments.option_values(&["-Dimage", "--image", "-Djib.to.image"]));
        }
    }

    fn read_goreleaser(&mut self, line: usize, mut arguments: ToolArguments) {
        if arguments.take_subcommand(&["release"]) && !arguments.has_switch(&["--snapshot"]) {
            self.add_goreleaser_step(line);
        }
    }

    /// goreleaser only pushes images if the job has a login.
    pub(super) fn add_goreleaser_step(&mut self, line: usize) {
        self.add_opaque_build(line, ExistingBuild::Other("goreleaser"));
        self.publishing_step.get_or_insert(line);
    }

    /// Reads `nix build .#image`, and `nix run .#image.copyTo` of nix2container.
    fn read_nix(&mut self, line: usize, mut arguments: ToolArguments) {
        let is_build = arguments.take_subcommand(&["build"]);
        if !is_build && !arguments.take_subcommand(&["run"]) {
            return;
        }

        let operands = arguments.operands.iter().flat_map(|word| self.variables.expand(&word.text));
        let mut installables: Vec<String> =
            operands.filter(|text| text.starts_with('.') && text.contains(['#', '?'])).collect();
        if installables.is_empty() && is_build {
            installables.push(".".to_owned());
        }

        for installable in installables {
            let (flake, output) = installable.split_once('#').unwrap_or((&installable, "default"));
            let (package, copy_target) = output.split_once(".copyTo").unwrap_or((output, NO_COPY));
            if !is_build && copy_target == NO_COPY {
                self.add_opaque_step(line, output);
                continue;
            }

            let mut platforms = arguments.option_values(&["--system"]);
            if let Some(text) = find_system_in_attribute(package) {
                platforms.push(ShellWord { line, text });
            }
            self.add_build(line, to_flake_build(flake, package), &platforms);

            match copy_target {
                "Registry" => self.add_named_pushes(line, &[]),
                "" => self.add_push_of_last_operand(&arguments, ""),
                _ => {}
            }
        }
    }
}

/// Whether a command of the script may be skipped or repeated, or may run in a subshell or a function.
fn has_branches_or_subshells(script: &str) -> bool {
    let mut words = script.split(|c: char| c.is_whitespace() || c == ';');
    words.any(|word| matches!(word, "then" | "do" | "esac")) || script.replace("$(", "").contains('(')
}

/// The build of `FLAKE#ATTRIBUTE`.
fn to_flake_build(flake: &str, attribute: &str) -> ExistingBuild {
    let package = attribute.strip_prefix("packages.").and_then(|rest| rest.split_once('.'));
    let name = package.map_or(attribute, |(_, name)| name);
    if name.contains('.') {
        // A variable that is a whole part of an attribute has the system.
        let parts =
            attribute.split('.').map(|part| if part == UNKNOWN_TEXT { SYSTEM_PLACEHOLDER } else { part });
        let installable = format!("{flake}#{}", parts.collect::<Vec<_>>().join("."));
        return installable
            .parse()
            .map_or(ExistingBuild::Flake(name.to_owned()), ExistingBuild::FlakeAttribute);
    }

    let outputs = format!("{flake}#{name}").parse().ok().and_then(|given| FlakeOutputs::new(&given).ok());
    match outputs {
        _ if matches!(flake, "." | "./") => ExistingBuild::Flake(name.to_owned()),
        Some(outputs) => ExistingBuild::OtherFlake(outputs),
        None => ExistingBuild::Other("Nix, with another flake or other parameters"),
    }
}

/// The name and the value of `NAME=VALUE`.
fn split_assignment(word: &str) -> Option<(&str, &str)> {
    let (name, rest) = word.split_at(variable_name_length(word));
    if name.is_empty() {
        return None;
    }

    let value = rest.strip_prefix('=').or_else(|| rest.strip_prefix("+="))?;
    Some((name, value))
}

/// The system in `packages.aarch64-linux.image` or `image-aarch64-linux`. Images for macOS do not exist.
fn find_system_in_attribute(attribute: &str) -> Option<String> {
    let named =
        attribute.split('.').find_map(|part| part.parse().ok().or_else(|| NixSystem::from_tag_suffix(part)));
    match named {
        Some(system) => Some(system.as_str().to_owned()),
        None if attribute.contains(UNKNOWN_TEXT) => Some(UNKNOWN_TEXT.to_owned()),
        None => None,
    }
}

/// Whether a word is a folder such as `./cmd/app`, or an import path such as `github.com/acme/app`.
fn is_go_package(word: &str) -> bool {
    word.split_once('/').is_some_and(|(first, _)| first.contains('.'))
}
