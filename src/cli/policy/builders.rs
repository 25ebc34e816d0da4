//! `policy add-builder`, `policy replace-key` and `policy revoke`.

use std::path::PathBuf;

use clap::Args;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use quorate_edit::{BuilderRevocation, KeyReplacement, NewBuilder, PolicyEdit};
use quorate_report::policy::AddBuilderReport;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::Policy;
use quorate_verify::policy::advice::count_active_operators;
use quorate_verify::policy::model::builder::Revocation;

use super::edit::EditArgs;
use super::preview::PreviewArgs;
use crate::cli::command::CommandOutput;
use crate::cli::option_files::read_public_key;
use crate::cli::session::CommandSession;

pub(super) const SOURCES_LINE: &str =
    "this line below each `[[image]]`:\nsources = [\"git+https://HOST/OWNER/NAME\"]";

/// Add a builder to the policy
///
/// Changes the policy file, and prints the new lines. The quorum stays the same until you raise it. The command needs no network.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate policy add-builder basement --operator Acme \\
      --public-key basement.key.pub
  quorate policy add-builder gitlab --operator GitLab \\
      --issuer https://gitlab.com \\
      --san 'https://gitlab.com/acme/app//.gitlab-ci.yml@refs/tags/v*'")]
pub(super) struct AddBuilderArgs {
    /// Name, as in `attest --builder`
    name: String,
    /// Organisation that runs the builder. All builders of an operator have one vote
    #[arg(long, value_name = "NAME", env = "QUORATE_OPERATOR")]
    operator: String,
    /// File with the public key
    #[arg(long, value_name = "FILE", env = "QUORATE_PUBLIC_KEY", required_unless_present = "issuer")]
    public_key: Option<PathBuf>,
    /// For a CI job without a key: issuer of its identity tokens
    #[arg(long, value_name = "URL", env = "QUORATE_ISSUER", requires = "san", conflicts_with = "public_key")]
    issuer: Option<String>,
    /// For a CI job without a key: identity in its certificates
    ///
    /// A workflow needs `sources` in the policy, unless `--claims` is `workflow`.
    #[arg(long, value_name = "URI", env = "QUORATE_SAN", requires = "issuer")]
    san: Option<String>,
    /// For a CI job without a key: `workflow` if it builds another repository than its own
    #[arg(long, value_name = "KIND", value_parser = ["source", "workflow"], env = "QUORATE_CLAIMS", requires = "issuer")]
    claims: Option<String>,
    #[command(flatten)]
    edit: EditArgs,
}

/// Give a builder a new key, and end or revoke its old keys
///
/// Changes the policy file, and shows which releases lose their approval. The old key counts for one more week, or for ever if
/// votes have no proven time.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate policy replace-key garnix --public-key garnix-2.key.pub
  quorate policy replace-key garnix --public-key garnix-2.key.pub \\
      --stolen-since 2026-12-28")]
pub(super) struct ReplaceKeyArgs {
    /// Name of the builder
    builder: String,
    /// File with the new public key
    #[arg(long, value_name = "FILE", env = "QUORATE_PUBLIC_KEY")]
    public_key: PathBuf,
    /// Revoke the old keys from this time, or `always`
    ///
    /// A date means its start in UTC. Earlier votes still count. With `always`, no vote of a key that can still sign counts.
    #[arg(long, value_name = "TIME", value_parser = parse_time_of_theft, env = "QUORATE_STOLEN_SINCE")]
    stolen_since: Option<Revocation>,
    #[command(flatten)]
    edit: EditArgs,
    #[command(flatten)]
    preview: PreviewArgs,
}

/// Revoke all keys and identities of a builder
///
/// Changes the policy file, and shows which releases lose their approval. If the builder has a new key already, use `replace-key`.
#[derive(Args)]
#[command(after_help = "Example:\n  quorate policy revoke garnix --stolen-since 2026-12-28")]
pub(super) struct RevokeArgs {
    /// Name of the builder
    builder: String,
    /// Time from which its votes do not count, or `always`
    ///
    /// A date means its start in UTC.
    #[arg(long, value_name = "TIME", value_parser = parse_time_of_theft, env = "QUORATE_STOLEN_SINCE")]
    stolen_since: Revocation,
    #[command(flatten)]
    edit: EditArgs,
    #[command(flatten)]
    preview: PreviewArgs,
}

impl AddBuilderArgs {
    pub(super) fn add_builder(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let Self { name, operator, issuer, san, claims, .. } = self;
        let key = self.public_key.as_deref().map(read_public_key).transpose()?;
        let fields = [("issuer", issuer), ("san", san), ("claims", claims)];
        let identity =
            fields.into_iter().filter_map(|(field, value)| Some((field, value.clone()?))).collect();
        let builder = NewBuilder { name: name.clone(), operator: operator.clone(), key, identity };
        let mut report = AddBuilderReport {
            name: name.clone(),
            operator: operator.clone(),
            key: builder.key.as_ref().map(PublicKey::to_pem),
            issuer: issuer.clone(),
            san: san.clone(),
            lines: builder.to_toml(),
        };

        let opened = self.edit.open_if_present(session);
        let Some(file) =
            opened.or_else(|error| self.edit.open_with_builder(&builder).map(Some).ok_or(error))?
        else {
            let warning = "this folder has no `quorate.toml`, so add these lines to your policy, or name it with `--policy FILE`";
            return Ok(CommandOutput::success(report).with_warnings([warning.to_owned()]));
        };
        let edited = file.edit(&[PolicyEdit::AddBuilder(builder)]).map_err(|error| {
            error.hint("each builder needs its own name and key. To give a builder a new key, use `quorate policy replace-key`")
        })?;
        self.refuse_workflow_without_sources(&edited.policy)?;
        let rules = edited.policy.image_rules();
        if rules.iter().any(|rule| rule.hear_all) {
            session.warn(&format!(
                "the policy has `hear_all`, so each release then needs the vote of `{name}` too, and earlier releases are \
                 refused until they have it. The new builder cannot replace one that is down"
            ));
        }

        report.lines = file.unless_stdout(report.lines);
        if let Err(error) = edited.save(session) {
            return Ok(CommandOutput::new(report, Some(error)));
        }
        let operators = rules.iter().map(|rule| count_active_operators(&edited.policy, rule, clock::now()));
        let note = format!(
            "{} operators can vote with this builder; `quorum` is the number that must agree",
            operators.min().unwrap_or_default()
        );
        Ok(CommandOutput::success(report).with_notes([note]).with_notes(edited.describe_next_step()))
    }

    /// Each project that calls a shared workflow gets certificates with its `san`. Only `sources` tells these projects apart.
    fn refuse_workflow_without_sources(&self, policy: &Policy) -> Result<(), Error> {
        let is_workflow = self.san.as_ref().is_some_and(|san| san.starts_with("https://"))
            && self.claims.as_deref() != Some("workflow");
        if is_workflow && policy.image_rules().iter().any(|rule| rule.sources.is_empty()) {
            return Err(Error::invalid_request(
                "`--san` names a workflow, but an `[[image]]` of the policy has no `sources`",
            )
            .caused_by("if the workflow is shared, each project that calls it could vote")
            .hint(format!("first add {SOURCES_LINE}")));
        }
        Ok(())
    }
}

impl ReplaceKeyArgs {
    pub(super) async fn replace_key(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let replacement = KeyReplacement {
            builder: self.builder.clone(),
            new_key: read_public_key(&self.public_key)?,
            theft: self.stolen_since.unwrap_or(Revocation::Never),
            now: clock::now(),
        };
        self.preview
            .edit_and_preview(&self.edit.open(session)?, &[PolicyEdit::ReplaceKey(replacement)], session)
            .await
    }
}

impl RevokeArgs {
    pub(super) async fn revoke(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let revocation = BuilderRevocation { builder: self.builder.clone(), theft: self.stolen_since };
        self.preview
            .edit_and_preview(&self.edit.open(session)?, &[PolicyEdit::Revoke(revocation)], session)
            .await
    }
}

fn parse_time_of_theft(text: &str) -> Result<Revocation, String> {
    const FORMS: &str =
        "write `always`, a date such as 2026-12-28, or a time with its offset, such as 2026-12-28T09:30:00Z";

    if text == "always" {
        return Ok(Revocation::Compromised);
    }
    let start_of_day =
        |_| text.parse::<Date>()?.to_zoned_datetime(TimeZone::UTC).map(|start| start.timestamp());
    // A time without an offset would parse as its date.
    let time =
        if text.contains(':') { text.parse::<Timestamp>() } else { text.parse().or_else(start_of_day) };
    let time = time.and_then(|time| Timestamp::from_second(time.as_second())).map_err(|_| FORMS)?;

    if time > clock::now() {
        return Err("this time is in the future, so the stolen key would still count".to_owned());
    }
    Ok(Revocation::From(time))
}
