//! The policy of a builder: the file of `--policy`, or the default branch of the source (invariant 57).

use std::path::Path;

use quorate_rebuild::state::StateFolder;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::{Policy, TrustedRootSource};

use super::RebuildArgs;
use crate::cli::policy_loader::{DEFAULT_POLICY, PolicyNeed, print_policy_warnings};
use crate::cli::session::CommandSession;
use crate::cli::typed_command::is_switched_on;
use crate::cli::variables::is_variable_set;
use crate::ops::rebuild::FetchedMirrors;

const OWN_COPY_ADVICE: &str = "name your own copy of the policy with `--policy FILE`";

impl RebuildArgs {
    /// The address from which the policy comes, unless it is a file.
    pub(super) fn policy_source(&self) -> Option<&str> {
        self.scope.source.as_deref().filter(|_| self.rules.policy.is_none())
    }

    /// `None` if the policy comes from the source.
    pub(super) fn read_policy_file(&self, session: &CommandSession) -> Result<Option<Policy>, Error> {
        if self.policy_source().is_some() {
            return Ok(None);
        }

        self.rules.to_request(PolicyNeed::Builder).load_file(session).map(Some).map_err(|error| match self.rules.policy {
            Some(_) => error,
            None => Error::invalid_request("`--source URL` or `--policy FILE` must be given")
                .hint("with `IMAGE --source URL`, this builder follows the policy on the project's default branch")
                .add_hints_of(&error),
        })
    }

    /// Fails unless the options state all that this builder vouches for.
    pub(super) fn check_options_for_fetched_policy(&self) -> Result<(), Error> {
        let (problem, advice) = if self.policy_source().is_none() {
            return Ok(());
        } else if !self.scope.has_images() {
            ("does not choose the image", "name its repository: `quorate rebuild IMAGE --source URL`")
        } else if self.sign_only.is_none() && !self.machine.has_fixed_recipe() {
            ("does not choose the build", "add `--package NAME` for a flake, or `--build COMMAND`")
        } else if self.record_dissent {
            ("must not make this builder block a release", "leave out `--record-dissent`")
        } else {
            return Ok(());
        };
        Err(Error::invalid_request(format!("a policy from `--source` {problem}"))
            .hint(format!("{advice}. Or {OWN_COPY_ADVICE}")))
    }

    pub(super) fn warn_of_ignored_variables(&self, session: &CommandSession) {
        if is_variable_set("QUORATE_POLICY_REF") {
            session.warn("`rebuild` ignores QUORATE_POLICY_REF");
        }
        if is_switched_on("QUORATE_FETCH_POLICY") && self.rules.policy.is_some() {
            session.warn("`rebuild` ignores QUORATE_FETCH_POLICY, and only reads the file of `--policy`");
        }
    }

    /// The policy on the default branch of the source. `last_digest` is that of the round before.
    pub(super) async fn fetch_policy(
        &self,
        mirrors: &mut FetchedMirrors,
        folder: &mut StateFolder,
        last_digest: &mut Option<Digest>,
        session: &CommandSession,
    ) -> Result<Policy, Error> {
        let (url, source_uri) = self.scope.locate_named_source().unwrap_or_default();
        let mirror = mirrors.fetch(&url, source_uri.as_deref(), folder).await?;
        let source = mirror.to_policy_source(mirror.find_default_branch(&url).await?);
        let commit = source.describe_commit().await?.unwrap_or_default();

        let path = Path::new(DEFAULT_POLICY);
        if !source.has_file(path).await? {
            return Err(Error::invalid_request(format!("the source has no `{DEFAULT_POLICY}` on {commit}"))
                .hint(format!("if the project keeps it elsewhere, {OWN_COPY_ADVICE}"))
                .add_hint(
                    "to try a build without a policy, run `quorate rebuild --check` in a checkout".to_owned(),
                ));
        }
        let read = source.read_policy(path).await.map_err(|error| {
            error
                .add_hint("if the policy needs a later version of `quorate`, upgrade this builder".to_owned())
        })?;
        let policy = read.policy;
        self.rules.to_request(PolicyNeed::Builder).check_pinned_digest(&policy, path)?;

        let earlier = last_digest.replace(policy.digest());
        if earlier != Some(policy.digest()) {
            let kind = if earlier.is_some() { "changed policy" } else { "policy" };
            session.print_note(&format!("using the {kind} `{DEFAULT_POLICY}` of {commit}"));
            print_policy_warnings(&policy, session);
        }
        self.check_hosts(&policy)?;
        self.check_images_take_votes(&policy)?;
        // Other code reads votes from each of these names, which may be servers in the network of the builder's owner.
        Ok(policy.without_other_names())
    }

    /// A vote states the repository that the owner has named, and the rule of a copy only counts the name of its original.
    fn check_images_take_votes(&self, policy: &Policy) -> Result<(), Error> {
        for (repository, _) in self.scope.list_images(None)? {
            let rules = policy.rules_for_repository(&repository);
            if !rules.is_empty()
                && !rules.iter().any(|rule| rule.accepts_statement_name(&repository, &repository))
            {
                return Err(Error::invalid_request(format!(
                    "the fetched policy counts no vote for `{repository}`, because its `names` lack that repository"
                ))
                .hint("if it only has copies, name the repository to which the project pushes its candidates"));
            }
        }
        Ok(())
    }

    /// Apart from `names`, the address of a TUF repository is the only one in a policy that `rebuild` would contact.
    fn check_hosts(&self, policy: &Policy) -> Result<(), Error> {
        for rule in policy.trusts().values() {
            if let TrustedRootSource::Tuf { url, .. } = &rule.source
                && !self.rules.trust.has_tuf_url(url)
            {
                return Err(Error::invalid_request(to_printable_line(&format!(
                    "the fetched policy has the TUF repository `{url}`, and no option names it"
                )))
                .hint("ask the project for the address and the root of its Sigstore, and add `--tuf-url URL --tuf-root FILE`"));
            }
        }
        Ok(())
    }
}
