//! Changes to the text of a policy. Comments, order and line ends stay.
//!
//! ```text
//! images     withdrawals and platforms
//! builders   builders, their keys and revocations
//! tables     the two ways in which TOML writes a list of tables
//! lines      line ends, and the changed lines
//! ```
//!
//! The caller must load the result with the real parser, which has all rules for a policy.
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
// No I/O and no clock: see `crates/clippy.toml`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods, clippy::disallowed_types))]

mod builders;
mod images;
mod lines;
mod tables;
#[cfg(test)]
mod tests;

use quorate_types::error::Error;
use quorate_verify::policy::Policy;
use toml_edit::DocumentMut;

pub use self::builders::{BuilderRevocation, KeyReplacement, NewBuilder};
pub use self::images::{NewPlatform, NewWithdrawal, WithdrawnDigest};
pub use self::lines::list_changed_lines;

pub enum PolicyEdit {
    Withdraw(NewWithdrawal),
    AddPlatform(NewPlatform),
    AddBuilder(NewBuilder),
    ReplaceKey(KeyReplacement),
    Revoke(BuilderRevocation),
}

/// The `text` of `policy` after the edits. An edit that the policy has already changes nothing.
///
/// # Errors
/// If an edit does not fit the policy, or would weaken a revocation.
pub fn apply_edits(text: &str, policy: &Policy, edits: &[PolicyEdit]) -> Result<String, Error> {
    edit_document(text, |document| {
        edits.iter().try_for_each(|edit| match edit {
            PolicyEdit::Withdraw(withdrawal) => withdrawal.apply(document, policy),
            PolicyEdit::AddPlatform(platform) => platform.apply(document, policy),
            PolicyEdit::AddBuilder(builder) => builder.apply(document, policy),
            PolicyEdit::ReplaceKey(replacement) => replacement.apply(document, policy),
            PolicyEdit::Revoke(revocation) => revocation.apply(document, policy),
        })
    })
}

/// The `text` with a further builder. Without that builder, it need not be a valid policy.
///
/// # Errors
/// If the text is not TOML.
pub fn append_builder(text: &str, builder: &NewBuilder) -> Result<String, Error> {
    edit_document(text, |document| {
        builder.append(document);
        Ok(())
    })
}

fn edit_document(
    text: &str,
    edit: impl FnOnce(&mut DocumentMut) -> Result<(), Error>,
) -> Result<String, Error> {
    let mut document: DocumentMut = lines::normalize(text)
        .parse()
        .map_err(|error| Error::invalid_request("the policy is not TOML").caused_by(format!("{error}")))?;
    let unedited = document.to_string();

    edit(&mut document)?;
    let edited = document.to_string();
    Ok(if edited == unedited { text.to_owned() } else { lines::restore_line_ends(text, &edited) })
}
