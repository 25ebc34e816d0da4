//! The files of an earlier run of `init`, to which another image is added.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_init::{
    BUILD_SCRIPT, BuildMethod, ExistingWorkflows, FlakePackage, Forge, GeneratedFile, ImageVariant,
    POLICY_PATH, ProjectSettings, WorkflowSource,
};
use quorate_report::init::start_rebuild_command;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::{Repository, Tag};
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::{ImageRule, Policy, TransparencyLevel, VerdictPurpose};
use toml::Table;

use super::search::{list_files, read_checkout_file};

/// The policy that a checkout has already.
pub(super) struct EarlierPolicy(Policy);

impl EarlierPolicy {
    pub(super) fn read(top: &Path) -> Result<Option<Self>, Error> {
        let path = top.join(POLICY_PATH);
        let is_file = path.symlink_metadata().is_ok_and(|file| file.is_file());
        is_file.then(|| files::read_policy(&path).map(Self)).transpose()
    }

    pub(super) fn find_first_repository(&self) -> Option<Repository> {
        self.0.image_rules().first()?.repository().parse().ok()
    }

    /// Whether a rule covers the repository, or the tags of this variant in it.
    pub(super) fn has_image(&self, image: &Repository, variant: Option<&ImageVariant>) -> bool {
        let rules = self.0.rules_for_repository(image);
        let Some(variant) = variant else { return !rules.is_empty() };
        let mut tags = variant.list_latest_tags().into_iter().filter_map(|tag| tag.parse::<Tag>().ok());
        tags.any(|tag| rules.iter().any(|rule| rule.find_tag_kind(&tag).is_some()))
    }

    /// Whether the checkout has jobs of `init`, and none of them has this build.
    pub(super) fn lacks_build(&self, top: &Path, forge: Forge, build: &BuildMethod) -> bool {
        let read_files = |folder: &str, start: &str| -> Vec<String> {
            let paths = list_files(top, folder, 0, |name| name.starts_with(start));
            paths.iter().filter_map(|path| read_checkout_file(top, path).ok()).collect()
        };
        let (folder, name) = forge.release_workflow_path().rsplit_once('/').unwrap_or_default();
        let workflows = read_files(folder, name.trim_end_matches(".yml"));

        let has_build = match build {
            BuildMethod::Flake(outputs) => {
                self.0.image_rules().iter().any(|rule| rule.targets.contains(outputs.target().as_str()))
            }
            BuildMethod::Command(command) => {
                workflows.iter().any(|text| text.contains(&format!("'{}'", command.replace('\'', "''"))))
            }
            BuildMethod::Dockerfile(build) => {
                read_files("", BUILD_SCRIPT).iter().any(|script| build.is_built_by(script))
            }
        };
        !workflows.is_empty() && !has_build
    }
}

/// The jobs of the new image sign like the existing jobs, so the policy needs no further builder.
#[derive(Clone)]
pub(crate) struct EarlierSetup {
    policy_text: String,
    workflow: String,
    /// The highest quorum of the other images.
    quorum: u32,
    /// The target of another image in the same repository.
    sibling_target: Option<String>,
    pub(super) key: Option<PublicKey>,
    pub(crate) new_workflow_path: String,
    pub(super) new_script_path: String,
}

impl EarlierSetup {
    pub(super) fn new(
        top: &Path,
        EarlierPolicy(policy): EarlierPolicy,
        forge: Forge,
        image: &Repository,
        variant: Option<&ImageVariant>,
    ) -> Result<Self, Error> {
        let sibling = policy.find_image_rule(image);
        if let Some(pattern) =
            sibling.map(ImageRule::repository).filter(|pattern| *pattern != image.to_string())
        {
            return Err(Error::invalid_request(format!(
                "a rule for the variant would replace the rule `{pattern}` for {image}"
            ))
            .hint(format!("first give {image} an `[[image]]` of its own in `{POLICY_PATH}`")));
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

        let image_name = FlakePackage::from_image_name(image).with_variant(variant);
        let workflow_path = forge.release_workflow_path();
        Ok(Self {
            policy_text: read_checkout_file(top, POLICY_PATH)
                .map_err(|why| Error::invalid_request(format!("cannot extend `{POLICY_PATH}`: {why}")))?,
            workflow: read_checkout_file(top, workflow_path).unwrap_or_default(),
            quorum: quorums.max().unwrap_or(1),
            sibling_target: sibling.and_then(|rule| rule.targets.first().cloned()),
            key: builder.unrevoked_keys().last().cloned(),
            new_workflow_path: workflow_path.replace(".yml", &format!("-{}.yml", image_name.as_str())),
            new_script_path: format!("{BUILD_SCRIPT}-of-{}", image_name.as_str()),
        })
    }

    pub(super) fn classify_workflow(&self) -> ExistingWorkflows {
        let has_line = |start: &str| self.workflow.lines().any(|line| line.trim_start().starts_with(start));

        if has_line("allow-pending: true")
            || has_line("QUORATE_ALLOW_PENDING: 'true'")
            || self.workflow.contains("late-votes is-pending")
        {
            ExistingWorkflows::AllowsPending
        } else if has_line("schedule:") {
            ExistingWorkflows::Scheduled
        } else {
            ExistingWorkflows::Unscheduled
        }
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
        Ok(GeneratedFile { path: POLICY_PATH.to_owned(), text })
    }

    /// The fields in which the new rule differs from an earlier rule for its repository. A field of a tag rule is `tag.NAME`.
    fn list_fields_not_inherited(&self, project: &ProjectSettings) -> BTreeSet<String> {
        const OWN_FIELDS: [&str; 4] = ["platforms", "quorum", "tag", "targets"];

        let read_rules = |text: &str| list_tables(&toml::from_str(text).unwrap_or_default(), "image");
        let list_tag_fields = |rule: &Table| -> BTreeSet<String> {
            list_tables(rule, "tag").iter().flat_map(Table::keys).map(|name| format!("tag.{name}")).collect()
        };
        let new = read_rules(&project.generate_image_rule(self.quorum)).pop().unwrap_or_default();

        let mut fields = BTreeSet::new();
        for earlier in read_rules(&self.policy_text) {
            if earlier.get("repository") == new.get("repository") {
                let names =
                    earlier.keys().chain(new.keys()).filter(|name| !OWN_FIELDS.contains(&name.as_str()));
                fields.extend(names.filter(|name| earlier.get(*name) != new.get(*name)).cloned());
                fields.extend(&list_tag_fields(&earlier) - &list_tag_fields(&new));
            }
        }
        fields
    }

    /// What the user must change besides the new files.
    pub(super) fn list_steps(&self, project: &ProjectSettings) -> Vec<String> {
        let mut steps = Vec::new();
        for name in project.list_certificate_names() {
            if !project.has_key() && !self.policy_text.contains(&name) {
                steps.push(format!("add `{name}` to the `identities` of the builder in {POLICY_PATH}"));
            }
        }

        let lacking = self.list_fields_not_inherited(project);
        if !lacking.is_empty() {
            steps.push(format!(
                "the new `[[image]]` does not inherit these fields from the other rules for {}, so it may be weaker. Copy \
                 those that it needs: `{}`",
                project.image(),
                Vec::from_iter(lacking).join("`, `")
            ));
        }

        let settings = [
            (
                &["evidence-from", "QUORATE_VOTES_FROM", "QUORATE_EVIDENCE_FROM"][..],
                "the repositories with further votes",
            ),
            (&["environment"], "the environment with the reviewers"),
        ];
        for (keys, setting) in settings {
            if !self.list_values(keys).is_empty() {
                steps.push(format!("copy {setting} from the first workflow to {}", self.new_workflow_path));
            }
        }

        let rebuild = start_rebuild_command(project).with_options("--build", project.build_command());
        if let Some(target) = &self.sibling_target {
            steps.push(format!(
                "a second builder now needs one run for each variant: add `--target {target}` to its command, and also run `{rebuild} …` with the same checks of the source"
            ));
        } else if project.build_command().is_some() {
            steps.push(format!("a second builder now needs one run for each image, such as `{rebuild} …` with the same checks of the source"));
        }

        steps
    }
}

fn list_tables(table: &Table, name: &str) -> Vec<Table> {
    table.get(name).and_then(|tables| tables.clone().try_into().ok()).unwrap_or_default()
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
