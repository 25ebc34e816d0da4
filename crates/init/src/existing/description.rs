//! The description of an image, in an old job or a Dockerfile.

use quorate_types::oci::annotation;

/// The label and the annotation that registries show on the page of an image.
pub(crate) const DESCRIPTION_KEY: &str = annotation::DESCRIPTION;
/// GHCR shows no longer description.
const MAX_DESCRIPTION_CHARS: usize = 512;

/// The description that a line of a script, a list of labels or a Dockerfile sets, if it is a constant.
pub(crate) fn find_description(line: &str) -> Option<String> {
    let (before, after) = line.split_once(DESCRIPTION_KEY)?;
    let (before, value) = match after.strip_prefix("\"=") {
        Some(value) => (before.trim_end_matches('"'), value),
        None => (before, after.strip_prefix('=')?),
    };

    let open_quote = ['"', '\''].into_iter().find(|quote| before.matches(*quote).count() % 2 == 1);
    let text = match (open_quote, value.chars().next()?) {
        (Some(quote), _) => value.split(quote).next()?,
        (None, quote @ ('"' | '\'')) => value[1..].split(quote).next()?,
        // In a list of labels, the value is the rest of the line.
        (None, _) if !before.contains(' ') => value,
        (None, _) => value.split(' ').next()?,
    };

    // The forges would expand a variable or an expression.
    let is_constant = !text.contains(['$', '\\']) && !text.contains(char::is_control);
    (is_constant && (1..=MAX_DESCRIPTION_CHARS).contains(&text.chars().count())).then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_constant_description_is_found() {
        for (line, description) in [
            ("KEY=A shop's server", Some("A shop's server")),
            ("index:KEY=A server", Some("A server")),
            ("LABEL a=\"b\" KEY=\"A server\" c=d", Some("A server")),
            ("LABEL \"KEY\"=\"A server\"", Some("A server")),
            ("LABEL KEY=server c=d", Some("server")),
            ("docker build --label 'KEY=A server' .", Some("A server")),
            ("KEY=${{ secrets.KEY }}", None),
            ("KEY=\"\"", None),
            ("KEY=", None),
        ] {
            let line = line.replacen("KEY", DESCRIPTION_KEY, 1);
            assert_eq!(find_description(&line).as_deref(), description, "{line}");
        }
    }
}
