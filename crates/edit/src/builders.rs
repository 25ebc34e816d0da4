//! The edits of a `[[builder]]`. None of them weakens a revocation.

use jiff::{SignedDuration, Timestamp};
use quorate_types::error::Error;
use quorate_verify::attestation::{AcceptedSigner, PublicKey, TransparencyRequirement};
use quorate_verify::policy::model::builder::{BuilderCredential, Revocation};
use quorate_verify::policy::{Builder, Policy};
use toml_edit::{DocumentMut, InlineTable, Item, Table, TableLike, Value, value};

use crate::tables::{count_entries, find_entry, move_into_list, push_entry, remove_field, set_field};

/// After a rotation, the old key counts for this time. The policy must be merged, and the builder must get its new key.
const OLD_KEY_ENDS_AFTER: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The fields of a `[[builder]]` with one certificate identity.
const IDENTITY_FIELDS: [&str; 4] = ["issuer", "san", "claims", "require"];

pub struct NewBuilder {
    pub name: String,
    pub operator: String,
    pub key: Option<PublicKey>,
    /// For a builder without a key: `issuer`, `san` and `claims`.
    pub identity: Vec<(&'static str, String)>,
}

pub struct KeyReplacement {
    pub builder: String,
    pub new_key: PublicKey,
    /// [`Revocation::Never`] if no key was stolen.
    pub theft: Revocation,
    pub now: Timestamp,
}

pub struct BuilderRevocation {
    pub builder: String,
    pub theft: Revocation,
}

impl NewBuilder {
    /// The lines for the end of a policy.
    pub fn to_toml(&self) -> String {
        let mut document = DocumentMut::new();
        self.append(&mut document);
        document.to_string()
    }

    pub(crate) fn apply(&self, document: &mut DocumentMut, policy: &Policy) -> Result<(), Error> {
        if !self.is_listed(document, policy)? {
            self.append(document);
        }
        Ok(())
    }

    pub(crate) fn append(&self, document: &mut DocumentMut) {
        push_entry(document.as_table_mut(), "builder", false, self.to_table());
    }

    fn is_listed(&self, document: &mut DocumentMut, policy: &Policy) -> Result<bool, Error> {
        let Ok((position, builder)) = find_builder(policy, &self.name) else { return Ok(false) };
        let (table, _) = find_entry(document.as_table_mut(), "builder", position)?;

        let has_field = |(name, text): &(&str, String)| table.get(name).and_then(Item::as_str) == Some(text);
        Ok(builder.operator == self.operator
            && self.key.as_ref().is_none_or(|key| find_credential(builder, key).is_some())
            && self.identity.iter().all(has_field))
    }

    fn to_table(&self) -> Table {
        let mut table = Table::new();
        table.decor_mut().set_prefix("\n");
        table.extend([("name", value(&self.name)), ("operator", value(&self.operator))]);
        table.extend(self.key.iter().map(|key| ("key", value(key.to_pem()))));
        table.extend(self.identity.iter().map(|(name, text)| (*name, value(text))));
        table
    }
}

impl KeyReplacement {
    pub(crate) fn apply(&self, document: &mut DocumentMut, policy: &Policy) -> Result<(), Error> {
        let (position, builder) = find_builder(policy, &self.builder)?;
        let (table, _) = find_entry(document.as_table_mut(), "builder", position)?;
        let has_times = has_proven_times(policy, builder);
        self.check_request(builder, table.contains_key("revoked"))?;
        check_time_of_theft(self.theft, has_times)?;

        let is_listed = find_credential(builder, &self.new_key).is_some();
        if is_listed && self.theft == Revocation::Never {
            return Ok(());
        }
        if !is_listed {
            move_into_list(table, &["key"], "keys");
        }
        move_revocation_to_credentials(table, builder)?;

        // The parser lists the keys first, in their order.
        for (position, old) in builder.credentials.iter().take(count_entries(table, "keys")).enumerate() {
            let (entry, _) = find_entry(table, "keys", position)?;
            if !has_key(old, &self.new_key) {
                self.end_old_key(entry, old, has_times);
            }
        }

        if !is_listed {
            push_entry(table, "keys", true, Table::from_iter([("key", value(self.new_key.to_pem()))]));
        }
        Ok(())
    }

    fn check_request(&self, builder: &Builder, is_builder_revoked: bool) -> Result<(), Error> {
        let name = &self.builder;
        if builder.credentials.iter().all(|credential| credential.issuer().is_some()) {
            return Err(Error::invalid_request(format!("the builder `{name}` has no key"))
                .hint("it signs with the identity of its job. If that job is compromised, use `quorate policy revoke`"));
        }

        let listed = find_credential(builder, &self.new_key);
        if listed.is_some_and(|listed| listed.revoked != Revocation::Never || listed.window.until.is_some()) {
            return Err(Error::invalid_request(format!("the policy has revoked or ended this key of `{name}`"))
                .hint("let the builder's owner create a new key with `quorate key generate`, and name its `.pub` file"));
        }

        if is_builder_revoked && self.theft == Revocation::Never {
            return Err(Error::invalid_request(format!(
                "the policy has revoked `{name}`, so the new key would not count"
            ))
            .hint(
                "add `--stolen-since` with the value of that revocation, which then moves to the old keys",
            ));
        }
        Ok(())
    }

    fn end_old_key(&self, entry: &mut dyn TableLike, old: &BuilderCredential, has_times: bool) {
        if self.theft == Revocation::Never {
            if has_times && old.revoked == Revocation::Never && old.window.until.is_none() {
                let start = old.window.from.map_or(self.now, |from| from.max(self.now));
                set_field(
                    entry,
                    "until",
                    to_time_value(start.saturating_add(OLD_KEY_ENDS_AFTER).unwrap_or(start)),
                );
            }
            return;
        }

        // A key that had ended before the theft keeps its votes, and so the old releases stay approved.
        let earliest = if let Revocation::From(time) = self.theft { time.min(self.now) } else { self.now };
        if self.theft < old.revoked && old.window.until.is_none_or(|until| until > earliest) {
            set_revocation(entry, self.theft);
        }
    }
}

impl BuilderRevocation {
    pub(crate) fn apply(&self, document: &mut DocumentMut, policy: &Policy) -> Result<(), Error> {
        let (position, builder) = find_builder(policy, &self.builder)?;
        check_time_of_theft(self.theft, has_proven_times(policy, builder))?;

        // The builder's own field is at most as strict as each credential, so the new value is stricter.
        if builder.credentials.iter().any(|credential| self.theft < credential.revoked) {
            set_revocation(find_entry(document.as_table_mut(), "builder", position)?.0, self.theft);
        }
        Ok(())
    }
}

/// On the whole builder, `revoked` would also apply to a new key.
fn move_revocation_to_credentials(table: &mut dyn TableLike, builder: &Builder) -> Result<(), Error> {
    if !table.contains_key("revoked") {
        return Ok(());
    }
    move_into_list(table, &IDENTITY_FIELDS, "identities");

    let mut credentials = builder.credentials.iter();
    for list in ["keys", "identities"] {
        for (position, credential) in (0..count_entries(table, list)).zip(&mut credentials) {
            set_revocation(find_entry(table, list, position)?.0, credential.revoked);
        }
    }
    remove_field(table, "revoked", "name");
    Ok(())
}

fn set_revocation(table: &mut dyn TableLike, revocation: Revocation) {
    let value = match revocation {
        Revocation::Compromised => "compromised".into(),
        Revocation::From(time) => InlineTable::from_iter([("from", to_time_value(time))]).into(),
        Revocation::Never => return,
    };
    set_field(table, "revoked", value);
}

/// A time without quotes, as the manual writes it.
fn to_time_value(time: Timestamp) -> Value {
    let text = format!("{time:.0}");
    text.parse().unwrap_or_else(|_| text.into())
}

fn find_builder<'a>(policy: &'a Policy, name: &str) -> Result<(usize, &'a Builder), Error> {
    policy.builders().iter().enumerate().find(|(_, builder)| builder.name == name).ok_or_else(|| {
        let names: Vec<_> = policy.builders().iter().map(|builder| format!("`{}`", builder.name)).collect();
        Error::invalid_request(format!("the policy has no builder {name:?}"))
            .hint(format!("use one of these names: {}", names.join(", ")))
    })
}

fn find_credential<'a>(builder: &'a Builder, key: &PublicKey) -> Option<&'a BuilderCredential> {
    builder.credentials.iter().find(|credential| has_key(credential, key))
}

fn has_key(credential: &BuilderCredential, key: &PublicKey) -> bool {
    matches!(&credential.may_sign, AcceptedSigner::Key(own) if own == key)
}

fn has_proven_times(policy: &Policy, builder: &Builder) -> bool {
    policy
        .trusts()
        .get(&builder.trust)
        .is_none_or(|trust| trust.transparency != TransparencyRequirement::None)
}

fn check_time_of_theft(theft: Revocation, has_times: bool) -> Result<(), Error> {
    if matches!(theft, Revocation::From(_)) && !has_times {
        return Err(Error::invalid_request(
            "the votes of this builder have no proven time, so none is known to precede the theft",
        )
        .hint("use `--stolen-since always`"));
    }
    Ok(())
}
