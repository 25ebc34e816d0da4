//! A list of tables is either `[[name]]` or `name = [{ … }]`. An edit keeps the form that the file has.

use quorate_types::error::Error;
use toml_edit::{Array, ArrayOfTables, InlineTable, Item, RawString, Table, TableLike, Value};

/// The entry at `position` of the list `name`, and whether it is an inline table.
pub(crate) fn find_entry<'a>(
    parent: &'a mut dyn TableLike,
    name: &str,
    position: usize,
) -> Result<(&'a mut dyn TableLike, bool), Error> {
    let entry: Option<(&mut dyn TableLike, bool)> = match parent.get_mut(name) {
        Some(Item::ArrayOfTables(tables)) => tables.get_mut(position).map(|table| (table as _, false)),
        Some(Item::Value(Value::Array(values))) => {
            values.get_mut(position).and_then(Value::as_inline_table_mut).map(|table| (table as _, true))
        }
        _ => None,
    };
    entry.ok_or_else(|| Error::invalid_request(format!("`{name}` has a form that this command cannot edit")))
}

pub(crate) fn count_entries(parent: &dyn TableLike, name: &str) -> usize {
    match parent.get(name) {
        Some(Item::ArrayOfTables(tables)) => tables.len(),
        Some(Item::Value(Value::Array(values))) => values.len(),
        _ => 0,
    }
}

/// Appends an entry to the list `name`. A missing list becomes `[[name]]`, unless its parent `is_inline`.
pub(crate) fn push_entry(parent: &mut dyn TableLike, name: &str, is_inline: bool, entry: Table) {
    if !parent.contains_key(name) {
        let list = if is_inline { Item::Value(Array::new().into()) } else { ArrayOfTables::new().into() };
        parent.insert(name, list);
        close_gaps(parent);
    }

    match parent.get_mut(name) {
        Some(Item::ArrayOfTables(tables)) => tables.push(entry),
        Some(Item::Value(Value::Array(values))) => push_value(values, entry.into_inline_table().into()),
        _ => {}
    }
}

/// If the last value has a line of its own, the new value gets one too.
fn push_value(values: &mut Array, mut value: Value) {
    let prefix = values.iter().last().and_then(|last| last.decor().prefix()?.as_str());
    let Some((_, indent)) = prefix.and_then(|prefix| prefix.rsplit_once('\n')) else {
        values.push(value);
        return;
    };
    let indent = indent.to_owned();

    // A comment after the last value stays in its line.
    let mut end = values.trailing().as_str().unwrap_or_default().to_owned();
    if let Some(last) = values.iter_mut().last() {
        end.insert_str(0, last.decor().suffix().and_then(RawString::as_str).unwrap_or_default());
        last.decor_mut().set_suffix("");
    }
    let (comments, closing_indent) = end.rsplit_once('\n').unwrap_or(("", ""));

    value.decor_mut().set_prefix(format!("{comments}\n{indent}"));
    values.push_formatted(value);
    values.set_trailing(format!("\n{closing_indent}"));
    values.set_trailing_comma(true);
}

/// Sets a field. The comments of an earlier value stay.
pub(crate) fn set_field(table: &mut dyn TableLike, name: &str, mut value: Value) {
    if let Some(Item::Value(earlier)) = table.get_mut(name) {
        *value.decor_mut() = earlier.decor().clone();
        *earlier = value;
    } else {
        table.remove(name);
        table.insert(name, Item::Value(value));
    }
    close_gaps(table);
}

/// In `{ a = 1 }`, the space before the brace belongs to the value, and would precede the comma of a further field.
fn close_gaps(table: &mut dyn TableLike) {
    let inner = table.len().saturating_sub(1);
    for value in table.iter_mut().take(inner).filter_map(|(_, item)| item.as_value_mut()) {
        if value.decor().suffix().and_then(RawString::as_str) == Some(" ") {
            value.decor_mut().set_suffix("");
        }
    }
}

/// Moves the `fields` of a table into the only entry of the new list `name`, as `key` becomes `keys`. The list takes the place
/// and the comments of these fields. Nothing changes if the table has none of them.
pub(crate) fn move_into_list(table: &mut dyn TableLike, fields: &[&str], name: &str) {
    let Some(first) = table.iter().position(|(key, _)| fields.contains(&key)) else { return };
    let names: Vec<String> = table.iter().skip(first).map(|(key, _)| key.to_owned()).collect();

    let mut entry = InlineTable::new();
    let mut comments = String::new();
    let mut later_fields = Vec::new();
    for field in names {
        let Some((key, item)) = table.key(&field).cloned().zip(table.remove(&field)) else { continue };
        if !fields.contains(&&*field) {
            later_fields.push((key, item));
        } else if let Ok(value) = item.into_value() {
            comments.push_str(&list_comments(key.leaf_decor().prefix(), value.decor().suffix()));
            entry.insert(field, value.decorated(" ", ""));
        }
    }

    entry.fmt();
    table.insert(name, Item::Value(Array::from_iter([entry]).into()));
    if let Some(mut key) = table.key_mut(name).filter(|_| !comments.is_empty()) {
        key.leaf_decor_mut().set_prefix(comments);
    }
    for (key, item) in later_fields {
        table.entry_format(&key).or_insert(item);
    }
}

/// Removes a field, and puts its comments above the field `heir`.
pub(crate) fn remove_field(table: &mut dyn TableLike, name: &str, heir: &str) {
    let Some((key, item)) = table.key(name).cloned().zip(table.remove(name)) else { return };
    let comments =
        list_comments(key.leaf_decor().prefix(), item.as_value().and_then(|value| value.decor().suffix()));

    if let Some(mut heir) = table.key_mut(heir).filter(|_| !comments.is_empty()) {
        let own = heir.leaf_decor().prefix().and_then(RawString::as_str).unwrap_or_default().to_owned();
        heir.leaf_decor_mut().set_prefix(comments + &own);
    }
}

/// The comments above and after a field, each as a whole line.
fn list_comments(above: Option<&RawString>, after: Option<&RawString>) -> String {
    let lines = above.into_iter().chain(after).filter_map(RawString::as_str).flat_map(str::lines);
    lines.map(str::trim).filter(|line| line.starts_with('#')).flat_map(|line| [line, "\n"]).collect()
}
