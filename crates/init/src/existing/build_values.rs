//! Translates the build arguments and labels of an old job into the variables of the script `build-image`.

use super::job::MAX_FINDINGS;
use super::old_build::DockerfileBuild;
use super::variables::{JobVariables, SAMPLE_COMMIT, SAMPLE_DATE, SAMPLE_VERSION, UNKNOWN_TEXT};

/// Words of a name that do not tell what its value is.
const NEUTRAL_WORDS: [&str; 10] =
    ["app", "build", "git", "image", "opencontainers", "org", "release", "source", "vcs", "hash"];

/// The variable of the script that a name such as `APP_VERSION` or `GIT_SHA` asks for.
pub(crate) fn guess_value(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase().replace("vcs_ref", "commit");
    let words: Vec<&str> = name.split(['_', '.', '-']).filter(|word| !NEUTRAL_WORDS.contains(word)).collect();
    match words[..] {
        ["version"] => Some("${release}"),
        ["commit" | "revision" | "sha"] | ["commit", "sha"] => Some("${commit}"),
        ["date" | "created" | "time" | "buildtime"] | ["commit", "date"] => Some("${date}"),
        _ => None,
    }
}

impl DockerfileBuild {
    /// Adds the `NAME=VALUE` of an old job as options of this `kind`. An expression can also stand for several of them.
    pub(super) fn add_old_options(&mut self, kind: &str, assignments: &[String], variables: &JobVariables) {
        for assignment in assignments.iter().take(MAX_FINDINGS) {
            let listed = if assignment.starts_with('$') {
                variables.expand(assignment)
            } else {
                vec![assignment.clone()]
            };
            for assignment in listed {
                // Without a value, docker reads the variable of this name.
                let variable = format!("${assignment}");
                let (name, value) = assignment.split_once('=').unwrap_or((&assignment, &variable));
                self.add_old_option(kind, name, translate_value(value, variables));
            }
        }
    }

    fn add_old_option(&mut self, kind: &str, name: &str, value: Option<String>) {
        if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || "._-/".contains(c)) {
            self.unread_names.push(format!("a {kind}"));
            return;
        }
        // The script sets the time of the commit itself.
        if name == "SOURCE_DATE_EPOCH" {
            return;
        }

        if value.is_none() {
            self.unread_names.push(name.trim_start_matches("org.opencontainers.image.").to_owned());
        }
        if let Some(value) = value.or_else(|| guess_value(name).map(str::to_owned)) {
            self.options.insert(format!("{kind}:{name}"), value);
        }
    }
}

/// The value as shell code for double quotes. `None` if it does not follow from the ref and the commit.
fn translate_value(written: &str, variables: &JobVariables) -> Option<String> {
    let lower_case = written.to_ascii_lowercase();
    let mentions =
        |parts: &[&str]| written.contains('$') && parts.iter().any(|part| lower_case.contains(part));
    let [value] = &variables.expand(written)[..] else { return None };
    let depends_on_run = mentions(&["run_", "pipeline_id"])
        || variables.manual_inputs.iter().any(|input| written.contains(input));
    if value.contains(UNKNOWN_TEXT) || value.contains(char::is_control) || depends_on_run {
        return None;
    }

    let ref_name = variables.get("GITHUB_REF_NAME").concat();
    if written.contains('$') && *value == ref_name {
        return Some("${ref_name}".to_owned());
    }
    // The script only has the whole time, in the format of ISO 8601.
    if written.contains('$') && value.split(|c: char| !c.is_alphabetic()).any(|word| word == SAMPLE_DATE) {
        return (value == SAMPLE_DATE).then(|| "${date}".to_owned());
    }

    let mut code = String::new();
    for character in value.chars() {
        if matches!(character, '\\' | '"' | '$' | '`') {
            code.push('\\');
        }
        code.push(character);
    }

    // As in `$CI_COMMIT_SHORT_SHA`, `${GITHUB_SHA::8}` and `${GITHUB_SHA:0:8}`.
    let is_shortened = mentions(&["short", "::", ":0:"]);
    let commit = if is_shortened { "$(printf %.8s \"$commit\")" } else { "${commit}" };
    let code = code.replace(SAMPLE_VERSION, "${release}").replace(SAMPLE_COMMIT, commit);

    // The script has no variable for a part of the version.
    let (major, _) = SAMPLE_VERSION.split_once('.')?;
    (!code.contains(major)).then_some(code)
}
