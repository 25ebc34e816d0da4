//! The actions of GitHub, Forgejo and Gitea that build and push images.

use super::job::{DockerfileOptions, ImagePush, JobReader, PushedTag, parse_repository};
use super::old_build::OldBuild;
use super::shell::ShellWord;
use super::variables::{SAMPLE_VERSION, UNKNOWN};
use super::yaml::{YamlNode, contains_any};

/// The tag in the outputs of docker/metadata-action. The lines of its rules are listed instead of the lines that use them.
const METADATA_TAG: &str = "from-metadata";

impl JobReader<'_> {
    /// Reads a step with `uses`, or a job that calls a workflow of another repository.
    pub(super) fn read_action(&mut self, step: &YamlNode) {
        let (uses, inputs) = (step.get("uses"), step.get("with"));
        let action = uses.text().split('@').next().unwrap_or_default().trim().to_ascii_lowercase();
        let line = uses.line;
        let is_set = |name: &str| {
            let input = inputs.get(name);
            input.exists() && self.variables.expand(input.text()).iter().any(|value| value != "false")
        };
        let has_push = is_set("push");
        match action.rsplit('/').next().unwrap_or_default() {
            "build-push-action" => {
                let platforms = collect_lines(&inputs, &["platforms"]);
                let (tags, outputs) =
                    (collect_lines(&inputs, &["tags"]), collect_lines(&inputs, &["outputs"]));
                self.add_build(line, self.describe_action_build(&inputs, "file"), &platforms);
                self.add_buildkit_pushes(line, has_push, &tags, &outputs);
            }
            "bake-action" => {
                self.add_opaque_build(line, OldBuild::Other("docker buildx bake"));
                self.add_buildkit_pushes(
                    line,
                    has_push || inputs.get("set").mentions(&["push=true"]),
                    &[],
                    &[],
                );
            }
            "buildah-build" => {
                let platforms = collect_lines(&inputs, &["platforms", "platform", "archs", "arch"]);
                self.add_build(line, self.describe_action_build(&inputs, "containerfiles"), &platforms);
                for name in ["image", "tags"] {
                    let output = format!("steps.{}.outputs.{name}", step.get("id").text());
                    self.variables.set(&output, self.variables.expand(inputs.get(name).text()));
                }
            }
            "push-to-registry" => self.read_push_to_registry(line, &inputs),
            "docker-manifest-create-action" | "docker-manifest-action" => {
                self.hint_at_several_platforms(line);
                self.add_named_pushes(line, &collect_lines(&inputs, &["tags"]));
            }
            "metadata-action" => self.read_metadata_action(step),
            "goreleaser-action" if !inputs.get("args").mentions(&["--snapshot", "check", "build"]) => {
                self.add_goreleaser(line);
            }
            name if name.contains("login") => self.has_login = true,
            _ if action.starts_with("actions/") || contains_any(&action, &["setup", "install"]) => {}
            _ => {
                self.add_platforms(&collect_lines(&inputs, &["platforms"]));
                self.add_opaque_step(line, &format!("{action} {}", if has_push { "push" } else { "" }));
            }
        }
    }

    fn describe_action_build(&self, inputs: &YamlNode, file_input: &str) -> OldBuild {
        let first_line = |name: &str| inputs.get(name).lines().next().map(|(_, text)| text.to_owned());
        let arguments = collect_lines(inputs, &["build-args"]).into_iter();
        self.describe_dockerfile_build(&DockerfileOptions {
            context: first_line("context").map(|context| context.replace("{{defaultContext}}:", "")),
            file: first_line(file_input),
            target: first_line("target"),
            build_arguments: arguments.map(|word| word.text.trim_matches('"').to_owned()).collect(),
        })
    }

    /// Reads redhat-actions/push-to-registry. Its `tags` are tags or whole names.
    fn read_push_to_registry(&mut self, line: usize, inputs: &YamlNode) {
        let repository = format!("{}/{}", inputs.get("registry").text(), inputs.get("image").text());
        let mut lists = collect_lines(inputs, &["tags"]);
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
        let (inputs, line) = (step.get("with"), step.get("uses").line);
        let images = collect_lines(&inputs, &["images"]).into_iter();
        let images = images.flat_map(|list| self.variables.expand_list(&list.text));
        let mut images: Vec<String> = images.map(|name| name.replace("name=", "")).take(10).collect();
        images.retain(|name| !name.contains('='));
        if images.is_empty() {
            images.push(UNKNOWN.to_owned());
        }
        let output = |name: &str| format!("steps.{}.outputs.{name}", step.get("id").text());
        self.variables
            .set(&output("tags"), images.iter().map(|image| format!("{image}:{METADATA_TAG}")).collect());
        self.variables.set(&output("version"), vec![UNKNOWN.to_owned()]);

        let flavor = inputs.get("flavor").text().replace('\n', ",");
        let mut rules = collect_lines(&inputs, &["tags"]);
        if rules.is_empty() {
            rules.push(ShellWord { line, text: "type=ref,event=tag".to_owned() });
        }
        let mut tags = Vec::new();
        for rule in rules.iter().take(50) {
            let values = self.evaluate_tag_rule(&rule.text, &flavor);
            tags.extend(values.iter().map(|tag| (rule.line, PushedTag::classify(tag))));
        }
        let has_version = tags.iter().any(|(_, tag)| matches!(tag, PushedTag::Version(_)));
        if find_field(&flavor, "latest").map_or(has_version, |latest| latest != "false") {
            tags.push((line, PushedTag::ImplicitLatest));
        }
        for (line, tag) in tags {
            for image in &images {
                let push = ImagePush {
                    line: self.locate(line),
                    repository: parse_repository(image),
                    tag: tag.clone(),
                };
                self.planned_pushes.push(push);
            }
        }
    }

    /// The tags that a rule of docker/metadata-action gives, such as `type=semver,pattern={{version}}`.
    fn evaluate_tag_rule(&self, rule: &str, flavor: &str) -> Vec<String> {
        let field = |name: &str| find_field(rule, name);
        let for_git_tags = |tag: &str| self.job.runs_for_git_tags.then(|| tag.to_owned());
        let tag = match field("type").unwrap_or("raw") {
            _ if field("enable") == Some("false") => None,
            "semver" | "pep440" => field("pattern").map(str::to_owned),
            "ref" if field("event") == Some("tag") => for_git_tags("{{raw}}"),
            "match" => for_git_tags(UNKNOWN),
            "raw" => {
                field("value").or_else(|| rule.split(',').find(|part| !part.contains('='))).map(str::to_owned)
            }
            _ => None,
        };
        let Some(mut tag) = tag else { return Vec::new() };
        let numbers = ["{{major}}", "{{minor}}", "{{patch}}"].into_iter().zip(SAMPLE_VERSION.split('.'));
        for (placeholder, value) in
            numbers.chain([("{{version}}", SAMPLE_VERSION), ("{{raw}}", "$GITHUB_REF_NAME")])
        {
            tag = tag.replace(placeholder, value);
        }
        let [prefix, suffix] =
            ["prefix", "suffix"].map(|name| field(name).or(find_field(flavor, name)).unwrap_or_default());
        self.variables.expand(&format!("{prefix}{tag}{suffix}"))
    }
}

/// The lines of the inputs with these names.
fn collect_lines(inputs: &YamlNode, names: &[&str]) -> Vec<ShellWord> {
    let collect = |name: &&str| -> Vec<ShellWord> {
        inputs.get(name).lines().map(|(line, text)| ShellWord { line, text: text.to_owned() }).collect()
    };
    names.iter().flat_map(collect).collect()
}

/// The value of a field in `type=raw,value=latest`.
fn find_field<'a>(fields: &'a str, name: &str) -> Option<&'a str> {
    fields.split(',').find_map(|field| field.trim().strip_prefix(name)?.strip_prefix('='))
}
