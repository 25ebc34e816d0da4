//! What an old job does in addition to building and pushing, such as using a cache.

use quorate_types::oci::annotation;

use super::yaml::{YamlNode, contains_any_ignoring_case};

/// The label and the annotation that registries show on the page of an image.
pub(crate) const DESCRIPTION_KEY: &str = annotation::DESCRIPTION;
/// GHCR shows no longer description.
const MAX_DESCRIPTION_CHARS: usize = 512;

/// A part of an old job that the new jobs do not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum JobExtra {
    Cache,
    Sbom,
    Provenance,
    Signature,
    Scan,
    Annotations,
    BuildSecrets,
    BuildContexts,
}

impl JobExtra {
    /// Each extra, with the inputs, options and tools that show it.
    const MARKS: [(Self, &[&str]); 8] = [
        (
            Self::Cache,
            &[
                "cache-from",
                "cache-to",
                "--cache",
                "-cache-action",
                "nix-cache",
                "cache-nix",
                "actions/cache",
                "cachix-action",
                "cachix use",
                "cachix push",
                "cachix watch",
                "attic",
            ],
        ),
        (Self::Sbom, &["sbom", "syft"]),
        (Self::Provenance, &["provenance", "actions/attest@"]),
        (Self::Signature, &["cosign sign", "cosign attest", "notation sign"]),
        (Self::Scan, &["trivy", "grype", "scan-action", "scout-action", "docker scout", "snyk"]),
        (Self::Annotations, &["input:annotations", "--annotation"]),
        (Self::BuildSecrets, &["input:secret", "input:ssh=", "--secret", "--ssh"]),
        (Self::BuildContexts, &["build-context"]),
    ];

    pub fn describe(self) -> &'static str {
        match self {
            Self::Cache => "cache",
            Self::Sbom => "SBOM",
            Self::Provenance => "provenance",
            Self::Signature => "signature",
            Self::Scan => "scan",
            Self::Annotations => "annotations",
            Self::BuildSecrets => "build secrets",
            Self::BuildContexts => "build contexts",
        }
    }

    /// The extras in a line of a script, or in the name of an action. `--sbom=false` is none.
    pub(super) fn find_in_line(line: &str) -> impl Iterator<Item = Self> {
        let is_active = |word: &&str| !word.ends_with("=false") && !word.ends_with("=none");
        let line = line.split_whitespace().filter(is_active).collect::<Vec<_>>().join(" ");
        Self::MARKS
            .into_iter()
            .filter(move |(_, marks)| contains_any_ignoring_case(&line, marks))
            .map(|(extra, _)| extra)
    }

    /// The extras of a step, each with its line.
    pub(super) fn find_in_step(step: &YamlNode) -> Vec<(usize, Self)> {
        let mut lines = Vec::new();
        for code in ["uses", "run"].map(|key| step.get(key)) {
            lines.extend(code.lines().map(|(number, text)| (number, text.to_owned())));
        }
        for (name, value) in step.get("with").entries() {
            if !["", "false"].contains(&value.text()) {
                let kinds = if name.text() == "attests" { value.text() } else { "" };
                lines.push((name.line, format!("input:{}= {kinds}", name.text())));
            }
        }

        lines
            .iter()
            .flat_map(|(number, text)| Self::find_in_line(text).map(|extra| (*number, extra)))
            .collect()
    }
}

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
