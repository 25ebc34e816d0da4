//! The steps of an old job. The readers mark what the new jobs replace, and the user gets a list of everything else.

use super::checkout::OldCheckout;
use super::yaml::YamlNode;
use super::{ExistingBuild, FileLine};
use crate::BuildMethod;

/// Longer titles and names of options are cut.
const MAX_TITLE_CHARS: usize = 60;
/// Further options of a step are not listed.
const MAX_OTHER_OPTIONS: usize = 200;
/// The whole step is searched for each variable, so further variables are not listed.
const MAX_CHECKED_VARIABLES: usize = 20;
/// The inputs and options of a build or push that the readers take over, or that have no effect on the new jobs.
const REPLACED_OPTIONS: &str = "t tag tags f file dockerfile containerfiles context target platform platforms arch archs \
    custom-platform customPlatform system build-arg build-args label labels d destination image bare load pull no-cache \
    progress L print-build-logs out-link no-link print-out-paths creds dest-creds insecure-policy";
/// The fields of a BuildKit output that the new build replaces.
const REPLACED_OUTPUT_FIELDS: [&str; 8] = [
    "type",
    "name",
    "dest",
    "push",
    "push-by-digest",
    "name-canonical",
    "oci-mediatypes",
    "rewrite-timestamp",
];

#[derive(Debug, Clone, Default)]
pub struct OldStep {
    pub line: FileLine,
    /// The name of the step, or else its action or the start of its script.
    pub title: String,
    pub uses_nix_cache: bool,
    /// The inputs, if the step checks out the project for a build in its own job.
    pub checkout: Option<OldCheckout>,
    pub(super) builds: Vec<ExistingBuild>,
    /// Whether the step does more than build, log in, tag and push.
    pub(super) has_other_work: bool,
    other_options: Vec<(usize, String)>,
}

impl OldStep {
    /// Whether jobs with this build do all the work of the step.
    pub fn is_replaced_by(&self, build: &BuildMethod) -> bool {
        !self.has_other_work && self.builds.iter().all(|old| build.repeats(old))
    }

    /// Whether the step runs this build, and differs only in a further build, as a matrix of Dockerfiles does.
    pub fn has_further_build(&self, build: &BuildMethod) -> bool {
        !self.has_other_work
            && self.builds.iter().any(|old| build.repeats(old))
            && !self.is_replaced_by(build)
    }

    /// The line and the name of each input or option that the new build lacks. Empty for a step with another build.
    pub fn list_other_options(&self, build: &BuildMethod) -> &[(usize, String)] {
        let is_build_step =
            self.builds.iter().any(|old| build.repeats(old) || matches!(old, ExistingBuild::Other(_)));
        if is_build_step { &self.other_options } else { &[] }
    }

    /// Records an input or an option, unless the new build replaces it. Its value may be a secret, and is not kept.
    pub(super) fn add_option(&mut self, line: usize, name: &str, value: &str) {
        if !is_replaced_option(name, value) && self.other_options.len() < MAX_OTHER_OPTIONS {
            self.other_options.push((line, shorten_title(name)));
        }
    }

    /// Records the variables that only a tool can read, such as `DOCKER_DEFAULT_PLATFORM`.
    pub(super) fn add_unused_variables(&mut self, step: &YamlNode) {
        let [variables, script, inputs] = ["env", "run", "with"].map(|key| step.get(key));
        for (name, _) in variables.entries().into_iter().take(MAX_CHECKED_VARIABLES) {
            if ![&script, &inputs].iter().any(|user| user.mentions_any(&[name.text()])) {
                self.add_option(name.line, &format!("env.{}", name.text()), "");
            }
        }
    }

    /// Completes the step with the title and the caches of its `node`, which begins at `line`.
    pub(super) fn finish(self, line: FileLine, node: &YamlNode) -> Self {
        let texts = [node.get("name"), node.get("uses"), node.get("run"), node.clone()];
        let title = texts.iter().flat_map(YamlNode::lines).next().map(|(_, text)| shorten_title(text));
        let caches =
            ["cachix-action", "cachix ", "attic", "-cache-action", "nix-cache", "cache-nix", "actions/cache"];

        Self { line, title: title.unwrap_or_default(), uses_nix_cache: node.mentions_any(&caches), ..self }
    }
}

pub(super) fn is_replaced_option(name: &str, value: &str) -> bool {
    let mut fields = value.split(',').filter_map(|field| field.trim_matches(['"', ' ']).split_once('='));
    match name.trim_start_matches('-') {
        "o" | "output" | "outputs" => fields.all(|(field, _)| REPLACED_OUTPUT_FIELDS.contains(&field)),
        "sbom" | "provenance" => ["false", "none"].contains(&value),
        // A condition can leave out releases that the new jobs push, such as pre-releases.
        "push" => !value.contains('$') || value.contains("pull_request"),
        "if" => value.contains("pull_request"),
        name => name.is_empty() || REPLACED_OPTIONS.split_whitespace().any(|replaced| replaced == name),
    }
}

fn shorten_title(text: &str) -> String {
    text.char_indices()
        .nth(MAX_TITLE_CHARS)
        .map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}
