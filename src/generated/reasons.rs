//! The page of the manual with all reason codes.

use std::fmt::Write as _;

use quorate_report::explain::all_topics;
use quorate_types::reason::CodeExplanation;

pub(super) const REASONS_PAGE_PATH: &str = "docs/reference/reasons.md";

const INTRODUCTION: &str = "\
<!-- Generated from crates/types/src/reason/table.rs. -->
# Reason codes

Every refusal has a [verdict](#verdicts), and every rejected vote a code. `quorate explain CODE` prints the row of this
page. Scripts may rely on the codes; the texts can change. In JSON, the code is in `reason`.

A code after a builder explains why its vote does not count for a platform. Other builders can still reach the quorum. A
code after `ignored` is about an attestation that is not a vote. It does not change the result.
";

pub(super) fn generate_page() -> String {
    let mut page = INTRODUCTION.to_owned();
    for topic in all_topics() {
        let _ = writeln!(page, "\n## {}\n", topic.title);
        if let Some(about) = topic.introduction {
            let _ = writeln!(page, "{about}\n");
        }
        let has_causes = topic.codes.iter().any(|one| one.cause.is_some());
        page.push_str(if has_causes {
            "| code | meaning | cause | fix |\n|---|---|---|---|\n"
        } else {
            "| code | meaning | fix |\n|---|---|---|\n"
        });
        for CodeExplanation { code, meaning, cause, fix, manual_section: manual } in topic.codes {
            let cause = if has_causes { format!(" {} |", cause.unwrap_or_default()) } else { String::new() };
            let link = manual.map_or_default(|section| format!(" ([more](../{section}))"));
            let _ = writeln!(page, "| `{code}` | {meaning} |{cause} {fix}{link} |");
        }
    }
    page
}
