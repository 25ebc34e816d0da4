//! The actions of GitHub, Forgejo and Gitea that build and push images.

use quorate_diagnosis::shell::ShellWord;

use super::checkout::OldCheckout;
use super::job::{
    CiJobReader, DockerfileOptions, ImagePush, METADATA_ACTION_TAG, PushedTagKind, parse_docker_repository,
};
use super::old_build::ExistingBuild;
use super::variables::{SAMPLE_VERSION, UNKNOWN_TEXT};
use super::yaml::{YamlNode, contains_any_ignoring_case};

/// Further images and tag rules of docker/metadata-action are not read.
const MAX_METADATA_IMAGES: usize = 10;
const MAX_TAG_RULES: usize = 50;
/// Actions that the new jobs replace, unless a step gives them inputs.
const SETUP_ACTIONS: [&str; 6] = [
    "checkout",
    "setup-buildx-action",
    "setup-qemu-action",
    "install-nix-action",
    "nix-installer-action",
    "nix-quick-install-action",
];

impl CiJobReader<'_> {
    /// Reads a step with `uses`, or a job that calls a workflow of another repository.
    pub(super) fn read_action(&mut self, step: &YamlNode) {
        let uses = step.get("uses");
        let inputs = step.get("with");
        let action = uses.text().split('@').next().unwrap_or_default().trim().to_ascii_lowercase();
        let line = uses.line;
        let is_set = |name: &str| {
            let input = inputs.get(name);
            input.exists() && self.variables.expand(input.text()).iter().any(|value| value != "false")
        };
        let has_push = is_set("push");

        for (name, value) in inputs.entries() {
            self.step.add_option(name.line, name.text(), value.text());
        }

        if action.ends_with("actions/checkout") {
            self.step.checkout = OldCheckout::read(line, &inputs);
        }

        match action.rsplit('/').next().unwrap_or_default() {
            "build-push-action" => {
                let platforms = collect_input_lines(&inputs, &["platforms"]);
                let tags = collect_input_lines(&inputs, &["tags"]);
                let outputs = collect_input_lines(&inputs, &["outputs"]);
                self.add_dockerfile_builds(line, &read_build_inputs(&inputs, "file"), &platforms);
                self.name_last_build(&tags);
                self.add_buildkit_pushes(line, has_push, &tags, &outputs);
            }
            "bake-action" => {
                self.add_opaque_build(line, ExistingBuild::Other("docker buildx bake"));
                self.add_buildkit_pushes(
                    line,
                    has_push || inputs.get("set").mentions_any(&["push=true"]),
                    &[],
                    &[],
                );
            }
            "buildah-build" => {
                let platforms = collect_input_lines(&inputs, &["platforms", "platform", "archs", "arch"]);
                self.add_dockerfile_builds(line, &read_build_inputs(&inputs, "containerfiles"), &platforms);
                for name in ["image", "tags"] {
                    let output = format!("steps.{}.outputs.{name}", step.get("id").text());
                    self.variables.set(&output, self.variables.expand(inputs.get(name).text()));
                }
            }
            "push-to-registry" => self.read_push_to_registry(line, &inputs),
            "docker-manifest-create-action" | "docker-manifest-action" => {
                self.record_index_creation(line);
                self.add_named_pushes(line, &collect_input_lines(&inputs, &["tags"]));
            }
            "metadata-action" => self.read_metadata_action(step),
            "goreleaser-action" if !inputs.get("args").mentions_any(&["--snapshot", "check", "build"]) => {
                self.add_goreleaser_step(line);
            }
            name if name.contains("login") => self.has_login = true,
            name if action.starts_with("actions/")
                || contains_any_ignoring_case(&action, &["setup", "install"]) =>
            {
                let has_inputs =
                    inputs.entries().iter().any(|(input, _)| input.text() != "persist-credentials");
                self.step.has_other_work = has_inputs || !SETUP_ACTIONS.contains(&name);
            }
            _ => {
                self.step.has_other_work = true;
                self.add_platforms(&collect_input_lines(&inputs, &["platforms"]));
                self.add_opaque_step(line, &format!("{action} {}", if has_push { "push" } else { "" }));
            }
        }
    }

    /// Reads redhat-actions/push-to-registry. Its `tags` are tags or whole names.
    fn read_push_to_registry(&mut self, line: usize, inputs: &YamlNode) {
        let repository = format!("{}/{}", inputs.get("registry").text(), inputs.get("image").text());
        let mut lists = collect_input_lines(inputs, &["tags"]);
        if lists.is_empty() {
            lists.push(ShellWord { line, text: "latest".to_owned() });
        }

        for list in lists {
            for tag in self.variables.expand_list(&list.text) {
                let image = if tag.contains(':') { tag } else { format!("{repository}:{tag}") };
                self.add_pushes(list.line, &image);
            }
        }
    }

    /// Reads docker/metadata-action, which computes the tags that later steps push.
    fn read_metadata_action(&mut self, step: &YamlNode) {
        let inputs = step.get("with");
        let line = step.get("uses").line;
        let images = collect_input_lines(&inputs, &["images"]).into_iter();
        let images = images.flat_map(|list| self.variables.expand_list(&list.text));
        let mut images: Vec<String> =
            images.map(|name| name.replace("name=", "")).take(MAX_METADATA_IMAGES).collect();
        images.retain(|name| !name.contains('='));
        if images.is_empty() {
            images.push(UNKNOWN_TEXT.to_owned());
        }

        let output = |name: &str| format!("steps.{}.outputs.{name}", step.get("id").text());
        self.variables.set(
            &output("tags"),
            images.iter().map(|image| format!("{image}:{METADATA_ACTION_TAG}{line}")).collect(),
        );
        self.variables.set(&output("version"), vec![UNKNOWN_TEXT.to_owned()]);
        self.variables.set(&output("labels"), self.list_metadata_labels(&inputs));

        let flavor = inputs.get("flavor").text().replace('\n', ",");
        let mut rules = collect_input_lines(&inputs, &["tags"]);
        if rules.is_empty() {
            rules.push(ShellWord { line, text: "type=ref,event=tag".to_owned() });
        }

        let mut tags = Vec::new();
        for rule in rules.iter().take(MAX_TAG_RULES) {
            let values = self.evaluate_tag_rule(&rule.text, &flavor);
            tags.extend(values.iter().map(|tag| (rule.line, PushedTagKind::classify(tag))));
        }

        let has_version = tags.iter().any(|(_, tag)| matches!(tag, PushedTagKind::Version { .. }));
        if find_csv_field(&flavor, "latest").map_or(has_version, |latest| latest != "false") {
            tags.push((line, PushedTagKind::ImplicitLatest));
        }

        for (rule_line, tag) in tags {
            for image in &images {
                let push = ImagePush {
                    line: self.file_line(rule_line),
                    repository: parse_docker_repository(image),
                    tag: tag.clone(),
                    precedes_build: true,
                    metadata_line: Some(line),
                    build_line: None,
                };
                self.planned_pushes.push(push);
            }
        }
    }

    /// The labels of docker/metadata-action. It reads the description and the licence from the forge. The version is its
    /// first tag, which may be `1.4.2`, `v1.4.2` or the name of a branch.
    fn list_metadata_labels(&self, inputs: &YamlNode) -> Vec<String> {
        let own: Vec<String> =
            collect_input_lines(inputs, &["labels"]).into_iter().map(|word| word.text).collect();
        let url = self.variables.get("CI_PROJECT_URL").concat();
        let standard = [
            ("title", "$CI_PROJECT_NAME"),
            ("url", &url),
            ("source", &url),
            ("version", UNKNOWN_TEXT),
            ("revision", "$GITHUB_SHA"),
            ("created", "$(date -Iseconds)"),
            ("description", UNKNOWN_TEXT),
            ("licenses", UNKNOWN_TEXT),
        ];

        let mut labels = own.clone();
        for (name, value) in standard {
            let start = format!("org.opencontainers.image.{name}=");
            if !own.iter().any(|label| label.starts_with(&start)) {
                labels.push(start + value);
            }
        }

        labels
    }

    /// The tags that a rule of docker/metadata-action gives, such as `type=semver,pattern={{version}}`.
    fn evaluate_tag_rule(&self, rule: &str, flavor: &str) -> Vec<String> {
        let field = |name: &str| find_csv_field(rule, name);
        // Another workflow or a user can also start the job for a git tag.
        let may_have_git_tag = self.job.runs_for_git_tags() || !self.job.trigger.runs_for_branches;
        let for_git_tags = |tag: &str| may_have_git_tag.then(|| tag.to_owned());
        let tag = match field("type").unwrap_or("raw") {
            _ if field("enable") == Some("false") => None,
            "semver" | "pep440" => field("pattern").map(str::to_owned),
            "ref" if field("event") == Some("tag") => for_git_tags("{{raw}}"),
            "ref" if field("event") == Some("branch") => Some("$CI_DEFAULT_BRANCH".to_owned()),
            "edge" => Some("edge".to_owned()),
            "schedule" => Some(field("pattern").unwrap_or("nightly").to_owned()),
            "match" => for_git_tags(UNKNOWN_TEXT),
            "raw" => {
                field("value").or_else(|| rule.split(',').find(|part| !part.contains('='))).map(str::to_owned)
            }
            _ => None,
        };
        let Some(mut tag) = tag else { return Vec::new() };

        let numbers = ["{{major}}", "{{minor}}", "{{patch}}"].into_iter().zip(SAMPLE_VERSION.split('.'));
        for (placeholder, value) in
            numbers.chain([("{{version}}", SAMPLE_VERSION), ("{{raw}}", "$CI_COMMIT_TAG")])
        {
            tag = tag.replace(placeholder, value);
        }

        let [prefix, suffix] =
            ["prefix", "suffix"].map(|name| field(name).or(find_csv_field(flavor, name)).unwrap_or_default());
        self.variables.expand(&format!("{prefix}{tag}{suffix}"))
    }
}

fn read_build_inputs(inputs: &YamlNode, file_input: &str) -> DockerfileOptions {
    let first_line = |name: &str| inputs.get(name).lines().next().map(|(_, text)| text.to_owned());
    let assignments = |name: &str| {
        collect_input_lines(inputs, &[name])
            .iter()
            .map(|word| word.text.trim_matches('"').to_owned())
            .collect()
    };

    DockerfileOptions {
        context: first_line("context").map(|context| context.replace("{{defaultContext}}:", "")),
        file: first_line(file_input),
        target: first_line("target"),
        build_arguments: assignments("build-args"),
        labels: assignments("labels"),
    }
}

/// The lines of the inputs with these names.
fn collect_input_lines(inputs: &YamlNode, names: &[&str]) -> Vec<ShellWord> {
    let collect = |name: &&str| -> Vec<ShellWord> {
        inputs.get(name).lines().map(|(line, text)| ShellWord { line, text: text.to_owned() }).collect()
    };
    names.iter().flat_map(collect).collect()
}

/// The value of a field in `type=raw,value=latest`.
fn find_csv_field<'a>(fields: &'a str, name: &str) -> Option<&'a str> {
    fields.split(',').find_map(|field| field.trim().strip_prefix(name)?.strip_prefix('='))
}
