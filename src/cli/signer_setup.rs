//! Chooses the services and the method with which a vote or a record is signed. A public log keeps each entry for ever, so
//! only a policy or an option sends anything there (invariant 56).

use std::path::Path;

use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::oidc::RepositoryVisibility;
use quorate_clients::sigstore::signing_config::SigningServices;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_verify::attestation::SigstoreTrust;
use quorate_verify::policy::{Policy, TransparencyLevel, TrustRule};

use super::option_files::format_path;
use super::policy_loader::SelectedSource;
use super::session::CommandSession;
use super::signing::SigningArgs;
use super::trust::TrustArgs;

const PUBLIC_LOG_ADVICE: &str = "To sign in Sigstore's public log, add `--transparency rekor`";

/// The options and the policy that decide where a signature goes.
#[derive(Clone, Copy)]
pub(super) struct SignerSetup<'a> {
    pub(super) signing: &'a SigningArgs,
    pub(super) trust: &'a TrustArgs,
    pub(super) policy: Option<&'a Policy>,
    /// The path of the policy, on the disk or in its commit.
    pub(super) policy_path: &'a Path,
    pub(super) source: &'a SelectedSource,
    /// Whether the signer's owner has not reviewed the policy, so that only options choose the services (invariant 57).
    pub(super) is_policy_unreviewed: bool,
    /// The value of `--only-public-source`.
    pub(super) only_public_source: bool,
}

impl SignerSetup<'_> {
    /// The services for a signer, and the trust that verifies their responses. `find_rule` returns the signer's rule in a
    /// policy.
    pub(super) async fn load_services(
        &self,
        find_rule: impl Fn(&Policy) -> Option<&TrustRule>,
        is_keyless: bool,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<(SigstoreTrust, SigningServices), Error> {
        let rule = self.policy.and_then(&find_rule);
        let required = rule.map_or_default(TransparencyLevel::required_by);
        if !self.signing.names_level_or_services() {
            self.require_policy()?;
            if self.is_policy_unreviewed {
                check_is_default_level(required)?;
            }
            self.check_required_services(rule, required, is_keyless)?;
            self.compare_with_policy_on_disk(find_rule, required)?;
        }

        let (rule, required) = match (self.is_policy_unreviewed, self.signing.has_explicit_services()) {
            (false, _) => (rule, required),
            // A log among the services raises this level.
            (true, true) => (None, TransparencyLevel::Timestamp),
            (true, false) => (None, TransparencyLevel::default()),
        };
        let chosen = self.signing.choose_level(required);

        // The services of a built-in instance are public, so that is known before the first request to it.
        let is_built_in = self.trust.instance().is_some()
            && !self.signing.has_explicit_services()
            && chosen != Some(TransparencyLevel::None);
        if is_keyless && is_built_in {
            self.check_private_repository(registry).await?;
        }

        let trust = self.trust.for_signing_under(rule);
        let (trust, services) =
            trust.load_trust_and_services(self.signing, required, self.source, registry, session).await?;
        if is_keyless && !is_built_in && services.is_public() {
            self.check_private_repository(registry).await?;
        }
        Ok((trust, services))
    }

    /// A policy that this run has not found, as in a subfolder, may keep signatures out of the public log.
    fn require_policy(&self) -> Result<(), Error> {
        if self.policy.is_some() {
            return Ok(());
        }
        Err(Error::invalid_request(
            "nothing was signed: there is no policy, and no option decides whether the signature becomes public",
        )
        .hint(format!(
            "name the policy with `--policy FILE`. {PUBLIC_LOG_ADVICE}. To sign without a log, add `--transparency none`"
        )))
    }

    /// Refuses to sign if the options lack what the policy requires.
    fn check_required_services(
        &self,
        rule: Option<&TrustRule>,
        required: TransparencyLevel,
        is_keyless: bool,
    ) -> Result<(), Error> {
        if required == TransparencyLevel::None && is_keyless {
            return Err(Error::invalid_request(
                "the policy has `transparency = \"none\"`, which needs a key",
            )
            .hint(format!("add `--key FILE`. {PUBLIC_LOG_ADVICE}")));
        }

        if required != TransparencyLevel::None && rule.is_some_and(|rule| self.lacks_root_of(rule)) {
            return Err(Error::invalid_request(
                "nothing was signed: the policy trusts another Sigstore than the public one, and no option names its services",
            )
            .hint(format!(
                "add `--trusted-root FILE --signing-config FILE`, `--tuf-url URL --tuf-root FILE`, or `--trust staging`. \
                 {PUBLIC_LOG_ADVICE}"
            )));
        }
        Ok(())
    }

    /// Whether the policy has a private root, while the options leave the default.
    fn lacks_root_of(&self, rule: &TrustRule) -> bool {
        rule.has_private_root() && !self.trust.names_root()
    }

    /// Refuses the log of a policy from a commit, if the file on the disk avoids it. That change may not be pushed yet.
    fn compare_with_policy_on_disk(
        &self,
        find_rule: impl Fn(&Policy) -> Option<&TrustRule>,
        required: TransparencyLevel,
    ) -> Result<(), Error> {
        // A pipe would block the read.
        if !required.has_log() || !self.source.is_commit() || !self.policy_path.is_file() {
            return Ok(());
        }
        // An old checkout may have a file that is no longer valid. The policy of the commit then decides.
        let Ok(on_disk) = files::read_policy(self.policy_path) else { return Ok(()) };
        let Some(rule) = find_rule(&on_disk) else { return Ok(()) };

        let path = format_path(self.policy_path);
        let level = TransparencyLevel::required_by(rule);
        let (difference, advice) = if !level.has_log() {
            ("needs no log", format!("To sign without a log, add `--transparency {}`", level.as_str()))
        } else if self.lacks_root_of(rule) {
            ("has a private root", "To sign with its services, name them in the options".to_owned())
        } else {
            return Ok(());
        };

        Err(Error::invalid_request(format!(
            "nothing was signed: `{path}` in this folder {difference}, but the policy from git would put the signature into a \
             log that keeps it for ever"
        ))
        .hint(format!(
            "if `{path}` is the newer policy, push it. {advice}. To use the log, add `--transparency {}`",
            required.as_str()
        )))
    }

    /// Refuses to publish the name of a repository that may be private, unless `--transparency` chooses a log.
    async fn check_private_repository(&self, registry: &Registry) -> Result<(), Error> {
        let has_chosen_log = self.signing.transparency.is_some_and(TransparencyLevel::has_log);
        if has_chosen_log && !self.only_public_source {
            return Ok(());
        }

        let situation =
            match self.signing.find_visibility(&ServiceClient::with_client(registry.http())).await? {
                None | Some(RepositoryVisibility::Public) => return Ok(()),
                Some(RepositoryVisibility::Private) => "this repository is private",
                Some(RepositoryVisibility::Unstated) => {
                    "the identity token does not state that this repository is public"
                }
            };
        let problem =
            format!("{situation}, and Sigstore's public logs keep its name, commit and git ref permanently");
        let acceptance = if self.only_public_source {
            "remove `only-public-source` from the job, and set `transparency` to `rekor`"
        } else {
            "set `transparency` to `rekor` in the job"
        };
        let choices = format!(
            "sign with a key, or with your own Sigstore services. To publish the name, {acceptance} (`--transparency`, \
             QUORATE_TRANSPARENCY)"
        );
        Err(Error::invalid_request(format!("nothing was signed: {problem}")).hint(choices))
    }
}

fn check_is_default_level(required: TransparencyLevel) -> Result<(), Error> {
    if required == TransparencyLevel::default() {
        return Ok(());
    }

    let level = required.as_str();
    Err(Error::invalid_request(format!(
        "nothing was signed: the fetched policy has `transparency = \"{level}\"`, and only options choose how this builder signs"
    ))
    .hint(format!("if the project's verifiers accept that level, add `--transparency {level}`. {PUBLIC_LOG_ADVICE}")))
}
