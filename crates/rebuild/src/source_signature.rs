//! The signature of a git tag, or of the commit of a branch.
//!
//! git exits with 1 for a wrong signature, and also if gpg or ssh-keygen is broken. So a source only counts as unsigned if
//! the messages of these programs state that. Any other failure is an error.

use quorate_system::git::GitRun;
use quorate_types::error::Error;

use crate::git::read_git_text;
use crate::mirror::{GitMirror, GitRef};
use crate::programs::ProgramEnd;
use crate::signer_keys::SignerKeys;

/// The result of a check that could be made.
pub(crate) enum SourceSignature {
    /// The name and the key of the signer.
    Valid(String),
    /// Why the source counts as unsigned.
    Invalid(String),
}

#[derive(Clone, Copy)]
enum SignatureFormat {
    Ssh,
    OpenPgp,
    X509,
}

impl SignatureFormat {
    /// The format of the signature that begins with this line.
    fn from_first_line(line: &str) -> Option<Self> {
        match line.strip_prefix("-----BEGIN ")?.split_once("-----")?.0 {
            "SSH SIGNATURE" => Some(Self::Ssh),
            "PGP SIGNATURE" | "PGP MESSAGE" => Some(Self::OpenPgp),
            "SIGNED MESSAGE" => Some(Self::X509),
            _ => None,
        }
    }
}

pub(crate) async fn check_signature(
    signers: &SignerKeys,
    mirror: &GitMirror,
    git_ref: &GitRef,
) -> Result<SourceSignature, Error> {
    let tag_name = git_ref.name.strip_prefix("refs/tags/");
    let (noun, command, object) = match tag_name {
        Some(_) => ("git tag", "verify-tag", git_ref.name.as_str()),
        None => ("commit", "verify-commit", git_ref.commit.as_str()),
    };
    let invalid = |problem: &str| Ok(SourceSignature::Invalid(format!("the {noun} {problem}")));

    let content = read_git_text(mirror.git_command().args(["cat-file", "-p", object])).await?;
    let format = if let Some(name) = tag_name {
        let Some(signed_name) = read_tag_name(&content, git_ref) else {
            return invalid("is not a signed tag of the commit");
        };
        // Anyone who can push a tag can push an old signed tag under a new name.
        if signed_name != name {
            return invalid(&format!("was created as {signed_name:.100}, and renamed"));
        }
        content.lines().rev().find_map(SignatureFormat::from_first_line)
    } else {
        let headers =
            content.lines().take_while(|line| !line.is_empty()).filter_map(|line| line.split_once(' '));
        let mut signatures = headers.filter(|(name, _)| name.starts_with("gpgsig"));
        signatures.find_map(|(_, value)| SignatureFormat::from_first_line(value))
    };

    let is_ssh = match format {
        Some(SignatureFormat::Ssh) if signers.has_ssh_keys() => true,
        Some(SignatureFormat::OpenPgp) if signers.has_openpgp_keys() => false,
        Some(SignatureFormat::Ssh) => {
            return invalid("has an SSH signature, and `--signed-by` has no SSH key");
        }
        Some(SignatureFormat::OpenPgp) => {
            return invalid("has an OpenPGP signature, and `--signed-by` has no OpenPGP key");
        }
        Some(SignatureFormat::X509) => {
            return invalid("has an X.509 signature, which `--signed-by` does not accept");
        }
        None => return invalid("has no signature"),
    };

    let mut verify = mirror.git_command();
    signers.configure_git(&mut verify);
    let end = ProgramEnd::from(GitRun::new(verify.args([command, "--raw", object])).read_messages().await?);
    let signature = if is_ssh { read_ssh_messages(&end, signers)? } else { read_gpg_messages(&end) };
    match signature {
        Some(SourceSignature::Invalid(problem)) => invalid(&problem),
        Some(valid) => Ok(valid),
        None => Err(Error::undecided(format!("the signature of the {noun} could not be checked"))
            .caused_by(end.to_cause())
            .hint(
                "check that `ssh-keygen` or `gpg` works for this user; `ssh-keygen` needs an account in \
                 `/etc/passwd`",
            )),
    }
}

/// The name in the annotated tag of `git_ref`. If it is a tag of a tag, its signature also covers the commit, by the ID of
/// the inner tag.
fn read_tag_name<'a>(content: &'a str, git_ref: &GitRef) -> Option<&'a str> {
    let mut lines = content.split('\n');
    let object = lines.next()?.strip_prefix("object ")?;
    let kind = lines.next()?.strip_prefix("type ")?;
    let name = lines.next()?.strip_prefix("tag ")?;
    (kind == "tag" || (kind, object) == ("commit", git_ref.commit.as_str())).then_some(name)
}

/// `None` if the messages of ssh-keygen have no result.
fn read_ssh_messages(end: &ProgramEnd, signers: &SignerKeys) -> Result<Option<SourceSignature>, Error> {
    let find = |start: &str| end.messages.lines().find_map(|line| line.strip_prefix(start)).map(str::trim);

    if let Some(signer) = find("Good \"git\" signature for ").filter(|_| end.has_succeeded) {
        return Ok(Some(SourceSignature::Valid(signer.to_owned())));
    }
    if let Some(key) = find("Good \"git\" signature with ") {
        signers.require_readable_lines(&end.messages)?;

        let state = if key.split(' ').any(|word| signers.is_expired_ssh_key(word)) {
            "has expired"
        } else if end.messages.contains("not yet valid") {
            "was not valid yet"
        } else if end.messages.contains("No principal matched") {
            "`--signed-by` does not have"
        } else {
            return Ok(None);
        };
        return Ok(Some(SourceSignature::Invalid(format!("is signed with the {key:.100}, which {state}"))));
    }

    let problem = if end.messages.contains("not permitted for use in signature namespace") {
        "is signed with a key whose `namespaces` in `--signed-by` lack `git`"
    } else {
        "has a damaged signature"
    };
    Ok(find("Could not verify signature").map(|_| SourceSignature::Invalid(problem.to_owned())))
}

/// `None` if the status lines of gpg have no result. `doc/DETAILS` of `GnuPG` describes them.
fn read_gpg_messages(end: &ProgramEnd) -> Option<SourceSignature> {
    let mut statuses =
        end.messages.lines().filter_map(|line| line.strip_prefix("[GNUPG:] ")?.split_once(' '));
    statuses.find_map(|(status, details)| {
        let (key, name) = details.split_once(' ').unwrap_or((details, ""));
        let signed_with = |state: &str| format!("is signed with the OpenPGP key {key:.40}, which {state}");

        Some(SourceSignature::Invalid(match status {
            // The exit code is not enough: git 2.56 also succeeds for an expired key.
            "GOODSIG" if end.has_succeeded => {
                return Some(SourceSignature::Valid(format!("{name} with OpenPGP key {key}")));
            }
            "EXPKEYSIG" => signed_with("has expired"),
            "REVKEYSIG" => signed_with("is revoked"),
            "NO_PUBKEY" => signed_with("`--signed-by` does not have"),
            "EXPSIG" => "has an expired signature".to_owned(),
            "BADSIG" | "NODATA" => "has a damaged signature".to_owned(),
            _ => return None,
        }))
    })
}
