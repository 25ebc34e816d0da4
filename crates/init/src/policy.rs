//! Generates the policy of a project.

use std::fmt::Write as _;

use crate::tag_rules::format_sources_line;
use crate::workflow::{COPIED_IMAGES_WORKFLOW_PATH, IMAGES_WORKFLOW_PATH};
use crate::{Forge, ForgeRepository, ProjectSettings};

/// The comment below a `san` with `*`. Older webhooks refuse the setting, so `init` does not make it.
const MONITOR_COMMENT: &str = "# `quorate monitor` cannot search the public Rekor v1 for a `san` with `*`. To monitor this builder, \
    sign in a Rekor v2:\n# set `transparency = \"rekor-v2\"` in `[trust.default]`. Do that before the first release,\n\
    # because earlier votes in a Rekor v1 then stop counting.\n";

const KEY_COMMENT: &str = "# A key can state any ref. So everyone who can run a job with this secret can vote for any image: on Gitea,\n\
    # Forgejo and GitHub, everyone who can push a branch. Only a second builder removes this limit.\n";

impl ProjectSettings {
    pub(super) fn generate_policy(&self) -> String {
        format!(
            r#"# The released images and their builders. `quorate policy check` explains this policy.
version = 1
{trust}
{image}
[[builder]]
name = "{builder}"
operator = "{operator}"
{identity}"#,
            trust = self.transparency.unwrap_or_default().to_policy_table(),
            image = self.generate_image_rule(1),
            builder = self.forge.builder_name(),
            operator = self.operator_name(),
            identity = self.builder_identity_lines(),
        )
    }

    /// The table `[[image]]` with its tag rules.
    pub fn generate_image_rule(&self, quorum: u32) -> String {
        let platforms: Vec<String> =
            self.systems.iter().map(|system| system.platform().to_string()).collect();
        let warning = if quorum == 1 {
            format!(
                " # anyone who can push {} can release. With a second builder, set 2",
                self.describe_release_refs()
            )
        } else {
            String::new()
        };

        let mut rule = format!(
            r#"[[image]]
repository = "{image}"
platforms = {platforms:?}
quorum = {quorum}{warning}
{sources}targets = ["{target}"] # the `--target` of the votes
{refs}"#,
            image = self.image,
            sources = format_sources_line(&self.repository),
            target = self.package.as_str(),
            refs = self.to_release_rules().format_ref_lines(),
        );
        if self.build.is_some() {
            rule.push_str(
                "agree = \"image\" # builders must agree on the image; their archives may differ\n",
            );
        }

        rule + "\n" + &self.to_release_rules().format_tag_rules()
    }

    /// The operator of the builder.
    fn operator_name(&self) -> &str {
        match self.repository.host() {
            "github.com" => "GitHub",
            "gitlab.com" => "GitLab",
            host => host,
        }
    }

    /// The lines of the policy with the builder's key or certificate identity.
    fn builder_identity_lines(&self) -> String {
        if let Some(key) = &self.key {
            return format!("{KEY_COMMENT}key = \"\"\"\n{}\"\"\"\n", key.to_pem());
        }

        format_identity_lines(self.forge, &self.repository, &self.list_certificate_names())
    }

    /// The patterns for `san` in the certificates of the jobs.
    pub fn list_certificate_names(&self) -> Vec<String> {
        let file = match (self.forge, &self.workflow_source) {
            // The certificate names the called workflow. All projects that call it have the same `san`; `sources` tells
            // them apart.
            (Forge::GitHub, Some(pieces)) => {
                return vec![format!(
                    "{}/{IMAGES_WORKFLOW_PATH}@{}",
                    pieces.repository().url(),
                    pieces.commit()
                )];
            }
            (Forge::GitHub, None) => COPIED_IMAGES_WORKFLOW_PATH,
            _ => "/.gitlab-ci.yml",
        };

        self.to_release_rules()
            .list_refs()
            .iter()
            .map(|refs| format!("{}/{file}@{refs}", self.repository.url()))
            .collect()
    }
}

/// The lines of a builder that signs with the identity of its jobs. `names` are the patterns for `san`.
pub(super) fn format_identity_lines(forge: Forge, repository: &ForgeRepository, names: &[String]) -> String {
    // The only other forge with keyless signing is gitlab.com.
    let issuer = if forge == Forge::GitHub {
        "https://token.actions.githubusercontent.com"
    } else {
        "https://gitlab.com"
    };
    // An upgrade or a further image adds an identity, so even one identity is a list.
    let identities: Vec<String> =
        names.iter().map(|name| format!("  {{ issuer = \"{issuer}\", san = \"{name}\" }},\n")).collect();
    let mut lines = format!("identities = [\n{}]\n", identities.concat());

    if names.iter().any(|name| name.contains('*')) {
        lines.push_str(MONITOR_COMMENT);
    }
    if forge == Forge::GitHub {
        let owner = repository.path().split('/').next().unwrap_or_default();
        let _ = writeln!(
            lines,
            "# Account names can change owners. To pin the account, add this field inside each identity, with the `id` of\n\
             # https://api.github.com/users/{owner}:"
        );
        lines.push_str("# require = { source_repository_owner_identifier = \"ID\" }\n");
    }

    lines
}
