//! The files of an earlier run of `init`, to which another image is added.

use std::path::Path;

use quorate_init::{
    BUILD_SCRIPT, FlakePackage, Forge, GeneratedFile, POLICY_PATH, ProjectSettings, WorkflowSource,
};
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::{Policy, TransparencyLevel, VerdictPurpose};

use super::search::read_checkout_file;
use crate::files;

/// The jobs of the new image sign like the existing jobs, so the policy needs no further builder.
pub(crate) struct EarlierSetup {
    policy_text: String,
    workflow: String,
    /// The highest quorum of the other images.
    quorum: u32,
    pub(super) key: Option<PublicKey>,
    pub(crate) new_workflow_path: &'static str,
    pub(super) new_script_path: &'static str,
}

impl EarlierSetup {
    /// `None` if the checkout has no policy, or if the policy has the image.
    pub(crate) fn find(top: &Path, forge: Forge, image: &Repository) -> Result<Option<Self>, Error> {
        let path = top.join(POLICY_PATH);
        if !path.symlink_metadata().is_ok_and(|file| file.is_file()) {
            return Ok(None);
        }

        let policy = files::read_policy(&path)?;
        if policy.find_image_rule(image).is_some() {
            return Ok(None);
        }

        let name = forge.builder_name();
        let builder = policy.builders().iter().find(|builder| builder.name == name).ok_or_else(|| {
            Error::invalid_request(format!(
                "`{POLICY_PATH}` has no builder `{name}` that could build {image}"
            ))
            .hint(format!("add it with `quorate policy add-builder {name}`"))
        })?;
        let quorums = policy
            .image_rules()
            .iter()
            .map(|rule| rule.required_quorum(&VerdictPurpose::Verify).quorum.get());

        let image_name = FlakePackage::from_image_name(image);
        let workflow_path = forge.release_workflow_path();
        Ok(Some(Self {
            policy_text: read_checkout_file(top, POLICY_PATH)
                .map_err(|why| Error::invalid_request(format!("cannot extend `{POLICY_PATH}`: {why}")))?,
            workflow: read_checkout_file(top, workflow_path).unwrap_or_default(),
            quorum: quorums.max().unwrap_or(1),
            key: builder.unrevoked_keys().last().cloned(),
            // The paths are leaked, because the released type of a generated file has a static path.
            new_workflow_path: workflow_path.replace(".yml", &format!("-{}.yml", image_name.as_str())).leak(),
            new_script_path: format!("{BUILD_SCRIPT}-of-{}", image_name.as_str()).leak(),
        }))
    }

    /// The values of the lines `KEY: VALUE` in the existing workflow.
    fn list_values(&self, keys: &[&str]) -> Vec<&str> {
        let pairs =
            self.workflow.lines().filter_map(|line| line.trim_start_matches([' ', '-']).split_once(": "));
        pairs
            .filter(|(key, _)| keys.contains(key))
            .filter_map(|(_, value)| value.split([' ', '\'', '"']).find(|part| !part.is_empty()))
            .collect()
    }

    /// The repository of quorate in the existing workflow. `None` if the project has copies.
    pub(super) fn workflow_source(&self, host: &str) -> Option<WorkflowSource> {
        self.list_values(&["uses", "component"])
            .into_iter()
            .find_map(|value| parse_workflow_source(value, host))
    }

    pub(super) fn transparency(&self) -> Option<TransparencyLevel> {
        let values = self.list_values(&["transparency", "QUORATE_TRANSPARENCY"]);
        TransparencyLevel::ALL.into_iter().find(|level| values.contains(&level.as_str()))
    }

    pub(super) fn uses_file(&self, path: &str) -> bool {
        self.workflow.contains(path)
    }

    /// The existing policy, followed by the rule of the new image.
    pub(super) fn extend_policy(
        &self,
        top: &Path,
        project: &ProjectSettings,
    ) -> Result<GeneratedFile, Error> {
        let text = format!("{}\n{}", self.policy_text, project.generate_image_rule(self.quorum));
        Policy::parse(&text, |file| files::read_file(&top.join(file)).map_err(|error| error.to_string()))
            .map_err(|error| {
                Error::invalid_request(format!("cannot add the image to `{POLICY_PATH}`")).caused_by(error)
            })?;
        Ok(GeneratedFile { path: POLICY_PATH, text })
    }

    /// Removes the input that workflows of an older version would refuse.
    pub(super) fn adapt_workflow(&self, workflow: &mut GeneratedFile) {
        if !self.workflow.contains("tag-with-ref") {
            workflow.text = workflow.text.replace("      tag-with-ref: true\n", "");
        }
    }

    /// What the user must change besides the new files.
    pub(super) fn list_steps(&self, project: &ProjectSettings) -> Vec<String> {
        let mut steps = Vec::new();
        for name in project.list_certificate_names() {
            if !project.has_key() && !self.policy_text.contains(&name) {
                steps.push(format!("add `{name}` to the `identities` of the builder in {POLICY_PATH}"));
            }
        }

        if !self.list_values(&["evidence-from", "QUORATE_EVIDENCE_FROM"]).is_empty() {
            steps.push(format!(
                "copy the repositories with further votes from the first workflow to {}",
                self.new_workflow_path
            ));
        }

        if let Some(build) = project.build_command() {
            steps.push(format!("a second builder now needs one run for each image, such as `quorate rebuild {} --build '{build}' …`", project.image()));
        }

        steps
    }
}

/// Reads the value of a `uses:` or `component:` line. Returns `None` if it names no workflow of quorate.
fn parse_workflow_source(value: &str, host: &str) -> Option<WorkflowSource> {
    let (path, commit) = value.rsplit_once('@')?;
    let ends = ["/.github/workflows/images.yml", "/.forgejo/actions/image", "/quorate"];
    let repository =
        ends.iter().find_map(|end| path.strip_suffix(end))?.trim_start_matches("$CI_SERVER_FQDN/");

    let host = if repository.contains("://") { String::new() } else { format!("{host}/") };
    format!("{host}{repository}@{commit}").parse().ok()
}
