//! The edits of an `[[image]]`.

use quorate_types::error::Error;
use quorate_types::oci::{Digest, NixSystem};
use quorate_types::text::to_printable_line;
use quorate_verify::policy::Policy;
use toml_edit::{Array, DocumentMut, InlineTable, Item, Table, TableLike, Value, value};

use crate::tables::{find_entry, push_entry, remove_field, set_field};

/// An entry of `withdrawn`.
#[derive(Clone)]
pub struct NewWithdrawal {
    /// The position of the `[[image]]`.
    pub image_rule: usize,
    /// The release, for a comment.
    pub title: String,
    pub digests: Vec<WithdrawnDigest>,
    pub reason: String,
}

#[derive(Clone)]
pub struct WithdrawnDigest {
    pub digest: Digest,
    /// A platform, or `index`, for a comment.
    pub label: String,
}

/// A platform that only later commits need.
pub struct NewPlatform {
    /// The position of the `[[image]]`.
    pub image_rule: usize,
    pub system: NixSystem,
    /// The first sequence that needs the platform.
    pub since: i64,
}

impl NewWithdrawal {
    /// The lines for the end of a policy.
    pub fn to_toml(&self) -> String {
        let mut image = Table::new();
        image.set_implicit(true);
        push_entry(&mut image, "withdrawn", false, self.to_table());

        let mut document = DocumentMut::new();
        document.insert("image", image.into());
        document.to_string()
    }

    pub(crate) fn apply(&self, document: &mut DocumentMut, policy: &Policy) -> Result<(), Error> {
        if self.digests.iter().any(|listed| policy.find_withdrawal(&listed.digest).is_none()) {
            let (image, is_inline) = find_entry(document.as_table_mut(), "image", self.image_rule)?;
            push_entry(image, "withdrawn", is_inline, self.to_table());
        }
        Ok(())
    }

    fn to_table(&self) -> Table {
        // A comment after a value belongs to the next one.
        let mut configs = Array::new();
        let mut comment = String::new();
        for WithdrawnDigest { digest, label } in &self.digests {
            configs.push_formatted(Value::from(digest.to_string()).decorated(format!("{comment}\n  "), ""));
            comment = format!("  # {}", to_printable_line(label));
        }
        configs.set_trailing(comment + "\n");
        configs.set_trailing_comma(true);

        let mut table = Table::new();
        table.decor_mut().set_prefix(format!("\n# {}\n", to_printable_line(&self.title)));
        table.insert("configs", value(configs));
        table.insert("reason", value(to_printable_line(&self.reason).trim()));
        table
    }
}

impl NewPlatform {
    pub(crate) fn apply(&self, document: &mut DocumentMut, policy: &Policy) -> Result<(), Error> {
        let (image, _) = find_entry(document.as_table_mut(), "image", self.image_rule)?;
        let was_optional = self.remove_from_optional(image);
        let rule = policy.image_rules().get(self.image_rule);
        if !was_optional && rule.is_some_and(|rule| rule.platforms().any(|(_, system)| system == self.system))
        {
            return Ok(());
        }

        if !image.contains_key("since") {
            set_field(image, "since", InlineTable::new().into());
        }
        if let Some(since) = image.get_mut("since").and_then(Item::as_table_like_mut) {
            set_field(since, &self.system.platform().to_string(), self.since.into());
        }
        Ok(())
    }

    /// Returns whether the platform was optional.
    fn remove_from_optional(&self, image: &mut dyn TableLike) -> bool {
        let is_own = |name: &Value| {
            name.as_str()
                .is_some_and(|name| NixSystem::from_any_name(name).is_ok_and(|one| one == self.system))
        };
        let Some(optional) = image.get_mut("optional").and_then(Item::as_array_mut) else { return false };
        let Some(position) = optional.iter().position(is_own) else { return false };

        optional.remove(position);
        if optional.is_empty() {
            remove_field(image, "optional", "platforms");
        }
        true
    }
}
