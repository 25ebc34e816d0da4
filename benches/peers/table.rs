//! What was measured, as Markdown.

use std::fmt::Write as _;

use crate::SETTINGS;
use crate::workload::Figures;

/// What it cost in each setting.
pub(crate) type FiguresBySetting = [Figures; SETTINGS.len()];
/// How one client did, or that it is absent.
pub(crate) type Row = (String, Option<FiguresBySetting>);

/// One piece of work, and how each client did it; the first one is `quorate`.
pub(crate) struct Table {
    pub(crate) title: String,
    pub(crate) rows: Vec<Row>,
}

/// A column: its heading, the number to compare, and how that is shown.
struct Column {
    heading: String,
    number: Box<dyn Fn(&FiguresBySetting) -> u64>,
    show: fn(u64) -> String,
    /// Whether the ratio to `quorate` is shown.
    ratio: bool,
}

fn columns() -> Vec<Column> {
    let time = |position: usize| {
        let setting = SETTINGS[position];
        Column {
            heading: format!("{}, +{} ms", if setting.tls { "TLS" } else { "http" }, setting.latency),
            number: Box::new(move |figures| figures[position].wall),
            show: |time| format!("{time} ms"),
            ratio: true,
        }
    };
    // Counts are those of the longer latency, where what can overlap does.
    let (cpu, far) = (0, 1);
    let count = |heading: &str, number: fn(&Figures) -> usize| Column {
        heading: heading.to_owned(),
        number: Box::new(move |figures| number(&figures[far]) as u64),
        show: |count| count.to_string(),
        ratio: false,
    };
    let mut columns: Vec<_> = (0..SETTINGS.len()).map(time).collect();
    columns.extend([
        Column {
            heading: "CPU".to_owned(),
            number: Box::new(move |figures| figures[cpu].cpu),
            show: |time| format!("{time} ms"),
            ratio: true,
        },
        Column {
            heading: "memory".to_owned(),
            number: Box::new(move |figures| figures[cpu].memory),
            show: |kib| format!("{}.{} MiB", kib / 1024, kib % 1024 * 10 / 1024),
            ratio: true,
        },
        count("requests", |figures| figures.requests),
        count("depth", |figures| figures.depth),
        count("connections", |figures| figures.connections),
    ]);
    columns
}

#[allow(clippy::cast_precision_loss, reason = "shown with two digits")]
fn ratio(theirs: u64, ours: u64) -> f64 {
    theirs as f64 / ours.max(1) as f64
}

impl Table {
    /// The table, and who is ahead of `quorate` in what.
    pub(crate) fn to_markdown(&self) -> String {
        let columns = columns();
        let headings: Vec<_> = columns.iter().map(|column| column.heading.as_str()).collect();
        let mut text = format!("| {} | {} |\n|---|", self.title, headings.join(" | "));
        let _ = writeln!(text, "{}", "---|".repeat(columns.len()));
        let Some(ours) = self.rows.first().and_then(|(_, figures)| figures.as_ref()) else { return text };
        let mut ahead = Vec::new();
        for (name, figures) in &self.rows {
            let Some(figures) = figures else {
                let _ = writeln!(text, "| {name} | absent {}|", "| ".repeat(columns.len() - 1));
                continue;
            };
            // `skopeo, unchanged` competes with `quorate, unchanged`, if there is such a row.
            let same_work = name
                .split_once(", ")
                .filter(|(client, _)| *client != "quorate")
                .map(|(_, work)| format!("quorate, {work}"));
            let rival = self.rows.iter().find(|(name, _)| Some(name) == same_work.as_ref());
            let rival = rival.and_then(|(_, figures)| figures.as_ref()).unwrap_or(ours);
            let mut better = Vec::new();
            let cells = columns.iter().map(|column| {
                let (theirs, rival) = ((column.number)(figures), (column.number)(rival));
                if theirs < rival && (ratio(theirs, rival) < 0.95 || !column.ratio) {
                    better.push(column.heading.as_str());
                }
                let shown = (column.show)(theirs);
                if column.ratio { format!("{shown} ({:.2})", ratio(theirs, rival)) } else { shown }
            });
            let cells: Vec<_> = cells.collect();
            let _ = writeln!(text, "| {name} | {} |", cells.join(" | "));
            if !name.starts_with("quorate") && !better.is_empty() {
                ahead.push(format!("{name} ({})", better.join("; ")));
            }
        }
        match ahead.as_slice() {
            [] if self
                .rows
                .iter()
                .all(|(name, figures)| figures.is_none() || name.starts_with("quorate")) => {}
            [] => text.push_str("\nNo other tool is ahead of `quorate` here.\n"),
            ahead => {
                let _ = writeln!(text, "\nAhead of `quorate` here: {}.", ahead.join(", "));
            }
        }
        text
    }
}
