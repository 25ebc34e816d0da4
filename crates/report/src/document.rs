//! A verdict for people, in no particular format. `text`, `markdown` and `html` only lay it out and escape it.

use quorate_types::error::Error;
use quorate_types::oci::{Digest, Platform, Reference, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::BuildContent;
use quorate_verify::policy::decision::verdict::OtherDissent;
use quorate_verify::policy::{BuilderCell, PlatformRow, Verdict, VoteStatus};

use crate::anchor::describe_log_entry;
use crate::missing_votes::describe_vote_terms;
use crate::printed_command::UserOptions;
use crate::split::{PlatformDifferences, list_disputing_builders};
use crate::style::{ReportHeadline, ResultTone, format_commit, join_with_conjunction};
use crate::verdict::{VerifiedImage, format_vote_count, to_refusal_error_at, verdict_headline};

/// Everything that a report shows about a verdict. All text in it is untrusted.
pub(crate) struct VerdictDocument<'a> {
    pub headline: ReportHeadline,
    /// The judged image, by digest.
    pub image: Reference,
    pub digest: Digest,
    /// The tag by which the user named the image.
    pub tag: Option<&'a Tag>,
    pub policy: Digest,
    /// Lines about the release: version, commit, source and environment.
    pub build_lines: Vec<String>,
    /// Why the image is not approved, and the next step.
    pub problem: Option<Error>,
    /// The problems of the image itself.
    pub refusals: Vec<String>,
    /// A row for each platform, with its quorum and a column for each builder.
    pub votes: ReportTable,
    /// The votes and statements that the table does not explain.
    pub remarks: Vec<VoteRemark>,
    pub splits: &'a [PlatformDifferences],
    /// Release logs, and limits of the check.
    pub notes: Vec<String>,
}

/// Rows of equal length. The first row and the first column are headers.
#[derive(Default)]
pub(crate) struct ReportTable(pub Vec<Vec<TableCell>>);

/// The content of one table cell.
#[derive(Clone, Default)]
pub(crate) struct TableCell {
    pub text: String,
    /// Whether the text is a digest, a tag or another identifier.
    pub is_code: bool,
    pub mark: Option<ResultTone>,
    pub reason: Option<&'static str>,
    /// A second line, if the format has room for it.
    pub detail: Option<String>,
}

/// A sentence about one vote or statement.
pub(crate) struct VoteRemark {
    pub text: String,
    pub disagreement: Option<BuildDisagreement>,
}

/// Different results of one build.
pub(crate) struct BuildDisagreement {
    pub platform: Platform,
    pub builder: String,
    pub reason: Reason,
    /// Each result, with its builder or statement.
    pub sides: Vec<(String, BuildContent)>,
    /// The statements of the builder, which a waiver would name.
    pub statements: Vec<Digest>,
}

impl<'a> VerdictDocument<'a> {
    pub(crate) fn from_verdict(verdict: &Verdict) -> Self {
        Self::for_source(verdict, &verdict.repository, &UserOptions::default())
    }

    /// The document of an image that is in `source`, as before the copy of `promote --to`.
    pub(crate) fn for_source(verdict: &Verdict, source: &Repository, options: &UserOptions) -> Self {
        Self {
            problem: to_refusal_error_at(verdict, source).map(|error| error.with_user_options(options)),
            ..Self::without_advice(verdict)
        }
    }

    fn without_advice(verdict: &Verdict) -> Self {
        Self {
            headline: verdict_headline(verdict),
            image: verdict.repository.at_digest(verdict.digest),
            digest: verdict.digest,
            tag: None,
            policy: verdict.policy,
            build_lines: describe_build(verdict),
            problem: None,
            refusals: verdict
                .refusals
                .iter()
                .map(|refusal| format!("{}: {}", refusal.reason, refusal.detail))
                .collect(),
            votes: build_vote_table(verdict),
            remarks: collect_vote_remarks(verdict),
            splits: &[],
            notes: Vec::new(),
        }
    }

    /// The document of a check, with advice for a reader who only uses the image.
    pub(crate) fn from_verified(verified: &'a VerifiedImage) -> Self {
        let splits = verified.split.as_deref();
        let mut notes = Vec::new();
        let is_disputed =
            verified.verdict.platforms.iter().any(|row| !list_disputing_builders(row).is_empty());
        if splits.is_some_and(<[_]>::is_empty) && !is_disputed {
            notes.push("all builders that voted got this image".to_owned());
        }
        notes.extend(verified.log_entries.iter().map(describe_log_entry));
        notes.extend(verified.notes.iter().map(|note| format!("note: {}", note.text())));

        Self {
            tag: verified.tag.as_ref(),
            problem: verified.to_refusal_error(),
            splits: splits.unwrap_or_default(),
            notes,
            ..Self::without_advice(&verified.verdict)
        }
    }
}

impl ReportTable {
    /// The table with rows and columns swapped.
    pub(crate) fn transposed(&self) -> Self {
        let column = |at| self.0.iter().filter_map(|row| row.get(at)).cloned().collect();
        Self((0..self.0.first().map_or(0, Vec::len)).map(column).collect())
    }
}

impl TableCell {
    pub(crate) fn plain(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    pub(crate) fn code(text: &impl ToString) -> Self {
        Self { is_code: true, ..Self::plain(text.to_string()) }
    }

    /// How the vote of a builder counts, as a symbol and a word.
    pub(crate) fn from_vote(cell: &BuilderCell) -> Self {
        let (symbol, mark) = match cell.status {
            VoteStatus::Counted => ("✓", Some(ResultTone::Good)),
            VoteStatus::Missing | VoteStatus::Waived => ("·", None),
            VoteStatus::Rejected | VoteStatus::Dissent => ("✗", Some(ResultTone::Bad)),
            VoteStatus::Equivocation => ("!", Some(ResultTone::Bad)),
        };
        let word = if cell.status == VoteStatus::Equivocation { "conflicting" } else { cell.status.as_str() };
        let text = format!("{symbol} {word}");
        Self { mark, reason: cell.reason.map(Reason::code), ..Self::plain(text) }
    }
}

impl BuildDisagreement {
    pub(crate) fn title(&self) -> String {
        let verb = if self.reason == Reason::Equivocation { "has conflicting votes" } else { "dissents" };
        format!("{}: {} {verb}", self.platform, self.builder)
    }

    /// Whether both are about the same results, as if two builders contradict each other.
    pub(crate) fn has_sides_of(&self, other: &Self) -> bool {
        self.platform == other.platform
            && self.reason == other.reason
            && self.reason != Reason::Equivocation
            && self.sides.len() == other.sides.len()
            && self.sides.iter().all(|side| other.sides.contains(side))
    }

    /// Whether two sides have the same image, and only differ in their narHashes.
    pub(crate) fn needs_nar_hashes(&self) -> bool {
        self.sides.iter().any(|(_, one)| {
            self.sides.iter().any(|(_, other)| one != other && one.config_digest == other.config_digest)
        })
    }

    /// The fields of a build result: the name, whether the sides differ, and the value of each side.
    pub(crate) fn compared_fields(&self) -> [(&'static str, bool, Vec<String>); 2] {
        let field = |name, value: fn(&BuildContent) -> String| {
            let values: Vec<String> = self.sides.iter().map(|(_, content)| value(content)).collect();
            (name, values.windows(2).any(|pair| pair.first() != pair.last()), values)
        };

        [
            field("narHash", |content| content.nar_hash.to_string()),
            field("configuration", |content| content.config_digest.to_string()),
        ]
    }

    /// The digest of each statement, with its label.
    pub(crate) fn label_statements(&self) -> impl Iterator<Item = (String, &Digest)> {
        (1..).zip(&self.statements).map(|(number, digest)| match self.statements.len() {
            1 => ("statement digest for a waiver".to_owned(), digest),
            _ => (format!("digest for a waiver of statement {number}"), digest),
        })
    }

    /// The results side by side.
    pub(crate) fn to_table(&self) -> ReportTable {
        let sides = self.sides.iter().map(|(side, _)| TableCell::plain(side));
        let mut rows = vec![[TableCell::plain("result")].into_iter().chain(sides).collect()];
        for (name, differs, values) in self.compared_fields() {
            let name = if differs { format!("{name} ≠ differs") } else { name.to_owned() };
            let name = TableCell { mark: differs.then_some(ResultTone::Bad), ..TableCell::plain(name) };
            rows.push([name].into_iter().chain(values.iter().map(TableCell::code)).collect());
        }

        ReportTable(rows)
    }
}

fn describe_build(verdict: &Verdict) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(group) = &verdict.group {
        let version = verdict.version.as_ref().map(|version| format!("version {version}, "));
        lines.push(version.unwrap_or_default() + &format_commit(&group.commit, group.sequence));
        // While votes are missing, a rejected vote or a tie can have chosen the target of the group.
        let target = verdict.vote_outlook().map_or(&group.target, |outlook| &outlook.terms.target);
        match (&group.source, target) {
            (Some(source), Some(target)) => lines.push(format!("source {source}, target {target}")),
            (Some(source), None) => lines.push(format!("source {source}")),
            (None, Some(target)) => lines.push(format!("target {target}")),
            (None, None) => {}
        }
    }

    if let Some(environment) = &verdict.environment {
        lines.push(format!("environment {environment}"));
    }

    lines
}

fn build_vote_table(verdict: &Verdict) -> ReportTable {
    // Without an image, no vote was read. A table would show them all as missing.
    let has_content = |row: &&PlatformRow| {
        row.digest.is_some() || row.cells.iter().any(|cell| cell.status != VoteStatus::Missing)
    };
    let Some(first) = verdict.platforms.iter().find(has_content) else { return ReportTable::default() };

    let builder = |cell: &BuilderCell| TableCell {
        detail: Some(cell.operator.clone()),
        ..TableCell::plain(&cell.builder)
    };
    let header =
        ["platform", "votes"].map(TableCell::plain).into_iter().chain(first.cells.iter().map(builder));

    let rows = verdict.platforms.iter().map(|row| {
        let start = [TableCell::code(&row.platform), TableCell::plain(format_vote_count(row))];
        start.into_iter().chain(row.cells.iter().map(TableCell::from_vote)).collect()
    });

    ReportTable([header.collect()].into_iter().chain(rows).collect())
}

fn collect_vote_remarks(verdict: &Verdict) -> Vec<VoteRemark> {
    let has_remark = |cell: &&BuilderCell| {
        cell.reason.is_some() || cell.status == VoteStatus::Counted && cell.detail.is_some()
    };

    // A revoked key, for example, gives the same sentence on each platform.
    let mut sentences: Vec<(Vec<String>, VoteRemark)> = Vec::new();
    for row in &verdict.platforms {
        for cell in row.cells.iter().filter(has_remark) {
            let reason = cell.reason.map_or_default(|reason| format!("{reason}: "));
            let text = format!("{}: {reason}{}", cell.builder, cell.detail.as_deref().unwrap_or_default());
            let disagreement = find_disagreement(row, cell);

            let equal =
                sentences.iter_mut().find(|(_, known)| known.text == text && known.disagreement.is_none());
            match equal.filter(|_| disagreement.is_none()) {
                Some((platforms, _)) => platforms.push(row.platform.to_string()),
                None => sentences.push((vec![row.platform.to_string()], VoteRemark { text, disagreement })),
            }
        }
    }

    let mut remarks = Vec::new();
    for (platforms, mut remark) in sentences {
        if platforms.len() == 1 || platforms.len() < verdict.platforms.len() {
            remark.text = format!("{} {}", join_with_conjunction(&platforms, "and"), remark.text);
        }
        remarks.push(remark);
    }

    let waived = verdict
        .waived
        .iter()
        .map(|waived| format!("waived {} of {}: {}", waived.statement, waived.builder, waived.detail));
    let ignored = verdict
        .ignored
        .iter()
        .map(|ignored| format!("ignored {}: {}: {}", ignored.bundle, ignored.reason, ignored.detail));
    let dissents = verdict.other_dissents.iter().map(describe_other_dissent);
    let needed = describe_vote_terms(verdict).map(|terms| format!("votes are needed for {terms}"));
    let texts = dissents.chain(waived).chain(ignored).chain(needed);
    remarks.extend(texts.map(|text| VoteRemark { text, disagreement: None }));

    remarks
}

fn describe_other_dissent(
    OtherDissent { version, commit, platform, builder, reason, .. }: &OtherDissent,
) -> String {
    let version = version.as_ref().map_or_default(|version| format!("version {version}, "));
    format!(
        "{platform} {builder}: {reason}: dissents about another release of this image: {version}commit {:.8}",
        commit.as_str()
    )
}

fn find_disagreement(row: &PlatformRow, cell: &BuilderCell) -> Option<BuildDisagreement> {
    let sides = list_differing_results(row, cell);
    if sides.is_empty() {
        return None;
    }

    Some(BuildDisagreement {
        platform: row.platform.clone(),
        builder: cell.builder.clone(),
        reason: cell.reason?,
        sides,
        statements: cell.statements.keys().copied().collect(),
    })
}

/// The different results behind a disagreement, each with its builder or statement. Empty for every other cell.
fn list_differing_results(row: &PlatformRow, cell: &BuilderCell) -> Vec<(String, BuildContent)> {
    let cells_with = |status| row.cells.iter().filter(move |cell| cell.status == status);
    match (cell.status, cell.content) {
        (VoteStatus::Equivocation, _) => {
            let mut sides: Vec<(String, BuildContent)> = Vec::new();
            for (number, content) in cell.statements.values().enumerate() {
                let Some(content) = content else { continue };
                if sides.iter().all(|(_, known)| known != content) {
                    sides.push((format!("statement {}", number + 1), *content));
                }
            }

            // The user waives the statement that differs from the other builders.
            let agreed = cells_with(VoteStatus::Counted).find_map(|other| other.content);
            sides
                .extend(agreed.filter(|_| !sides.is_empty()).map(|agreed| ("the others".to_owned(), agreed)));
            sides
        }
        (VoteStatus::Dissent, Some(content)) => {
            let agreed = cells_with(VoteStatus::Counted).find_map(|other| other.content);
            let others = match agreed {
                Some(agreed) => vec![("the others".to_owned(), agreed)],
                // Without an agreed result, each builder is compared with each other one.
                None => cells_with(VoteStatus::Dissent)
                    .filter(|other| other.builder != cell.builder)
                    .filter_map(|other| Some((other.builder.clone(), other.content?)))
                    .collect(),
            };
            [vec![(cell.builder.clone(), content)], others].concat()
        }
        _ => Vec::new(),
    }
}
