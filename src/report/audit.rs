//! The result of `audit`: which images of a cluster would run.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use serde_json::Value;

use super::document::Field;
use super::html::Page;
use super::json::{DigestJson, Typed, document, json_types};
use super::markdown;
use super::render::{Render, StepOutputs};
use super::style::{Headline, Mark, Style, count, shortened, wrap};
use super::verdict::Verified;
use super::verify::{VerifyResultJson, result_json};
use crate::cluster::{AdmissionDecision, ImageUse, RunningImageId, Workload};
pub use crate::compat::report::audit::*;
use crate::error::Error;
use crate::oci::{Digest, Reference};
use crate::text::to_printable_line;

/// The media type of `audit`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.audit.v1+json";

/// The most images without a rule that are explained one by one.
const MAX_EXPLAINED: usize = 5;
/// With more owners, images without a rule are grouped by registry.
const MAX_OWNERS: usize = 20;

/// The answer for each image of the given objects.
#[derive(Debug)]
pub struct Audit {
    /// The policy.
    pub policy: Digest,
    /// The cluster file, if there is one.
    pub cluster: Option<Digest>,
    /// The objects, each with the indexes of its images in `images`.
    pub workloads: Vec<(Workload, Vec<usize>)>,
    /// Each image once.
    pub images: Vec<Image>,
    /// The verdict of each image that was judged.
    pub judged: BTreeMap<Reference, Result<Verified, Error>>,
    /// The kinds of objects that were not checked, and how many objects have them.
    pub unchecked: BTreeMap<String, usize>,
}

/// An image and its answer.
#[derive(Debug)]
pub struct Image {
    /// The full name of the image, or the text of the object if it is not a valid name.
    pub image: String,
    /// The image that a node reports as running.
    pub running: Option<RunningImageId>,
    /// Whether the image would run.
    pub answer: AdmissionDecision,
    /// The reason in one line; empty for an approved image.
    pub why: String,
    /// Further notes, for example that the tag has moved.
    pub notes: Vec<String>,
    /// The reference that was judged.
    pub by: Option<Reference>,
}

/// The answer as a symbol, a word and a colour.
fn shown(answer: AdmissionDecision) -> (&'static str, &'static str, &'static str) {
    match answer {
        AdmissionDecision::Met(_) => ("✓", "approved", "32"),
        AdmissionDecision::Exempt(_) => ("·", "exempt", ""),
        AdmissionDecision::Undecided(_) => ("?", "undecided", "33"),
        AdmissionDecision::Uncovered => ("✗", "no rule", "31"),
        AdmissionDecision::Refused(_) => ("✗", "refused", "31"),
    }
}

/// Objects that are shown as one, such as the Pods of one Deployment.
struct Group<'a> {
    namespace: Option<&'a str>,
    kind: &'a str,
    name: &'a str,
    pods: usize,
    uses: BTreeMap<usize, Uses<'a>>,
}

/// The containers that use an image.
struct Uses<'a> {
    /// The position among the images of the objects.
    place: usize,
    by: BTreeSet<(&'static str, &'a str)>,
}

impl<'a> Group<'a> {
    fn title(&self) -> String {
        let pods = match (self.kind, self.pods) {
            ("Pod", _) | (_, 0) => String::new(),
            (_, 1) => " (1 Pod)".to_owned(),
            (_, pods) => format!(" ({pods} Pods)"),
        };
        format!("{} {}{pods}", to_printable_line(self.kind), to_printable_line(self.name))
    }

    /// The images in the order of the objects, with the containers that use them.
    fn images(&self, audit: &'a Audit) -> Vec<(&'a Image, &Uses<'a>)> {
        let found = self.uses.iter().filter_map(|(number, uses)| Some((audit.images.get(*number)?, uses)));
        let mut images: Vec<_> = found.collect();
        images.sort_by_key(|(_, uses)| uses.place);
        images
    }

    fn namespace(&self) -> String {
        self.namespace.map_or_else(|| "no namespace".to_owned(), to_printable_line)
    }
}

impl Audit {
    /// The most severe answer, or `None` without any image.
    pub fn most_severe(&self) -> Option<&Image> {
        self.images.iter().rev().max_by_key(|image| image.answer.severity())
    }

    /// Each use of an image, with its answer.
    pub fn uses(&self) -> impl Iterator<Item = (&ImageUse, &Image)> {
        self.workloads.iter().flat_map(|(workload, numbers)| {
            workload
                .uses
                .iter()
                .zip(numbers)
                .filter_map(|(one, number)| Some((one, self.images.get(*number)?)))
        })
    }

    fn groups(&self) -> Vec<Group<'_>> {
        let mut groups: BTreeMap<(Option<&str>, &str, &str), Group<'_>> = BTreeMap::new();
        for (workload, numbers) in &self.workloads {
            let maker = workload.maker.as_ref().map(|(kind, name)| (kind.as_str(), name.as_str()));
            let (kind, name) = maker.unwrap_or((&workload.kind, &workload.name));
            let namespace = workload.namespace.as_deref();
            let new = || Group { namespace, kind, name, pods: 0, uses: BTreeMap::new() };
            let group = groups.entry((namespace, kind, name)).or_insert_with(new);
            group.pods += usize::from(workload.kind == "Pod");
            for (one, number) in workload.uses.iter().zip(numbers) {
                let place = group.uses.len();
                let uses = group.uses.entry(*number).or_insert_with(|| Uses { place, by: BTreeSet::new() });
                uses.by.insert((one.role.as_str(), &one.name));
            }
        }
        groups.into_values().collect()
    }

    /// The number of images for each answer, as in JSON.
    fn totals(&self) -> AnswersJson {
        let count = |word| self.images.iter().filter(|image| image.answer.as_str() == word).count();
        AnswersJson {
            met: count("met"),
            exempt: count("exempt"),
            undecided: count("undecided"),
            uncovered: count("uncovered"),
            refused: count("refused"),
        }
    }

    /// The result in words.
    pub fn sum(&self) -> String {
        let mut totals: Vec<(&str, usize)> = Vec::new();
        for image in &self.images {
            let (_, word, _) = shown(image.answer);
            match totals.iter_mut().find(|(known, _)| *known == word) {
                Some((_, total)) => *total += 1,
                None => totals.push((word, 1)),
            }
        }
        let order = ["approved", "exempt", "undecided", "no rule", "refused"];
        totals.sort_by_key(|(word, _)| order.iter().position(|known| known == word));
        let totals: Vec<String> = totals.iter().map(|(word, total)| format!("{total} {word}")).collect();
        format!("{}: {}", count(self.images.len(), "image"), totals.join(", "))
    }

    fn headline(&self) -> Headline {
        let is_good = self.not_yes().next().is_none();
        Headline::new(if is_good { Mark::Good } else { Mark::Bad }, self.sum())
    }

    /// The namespaces with Pods that a node needs to become ready.
    fn start_nodes(&self) -> BTreeSet<&str> {
        let all = self.workloads.iter().filter(|(workload, _)| workload.starts_nodes);
        all.filter_map(|(workload, _)| workload.namespace.as_deref()).collect()
    }

    fn not_yes(&self) -> impl Iterator<Item = &Image> {
        self.images.iter().filter(|image| !image.answer.is_allowed())
    }

    /// The images that no rule and no exemption is for, grouped by owner. With many owners, they are grouped by registry.
    fn uncovered(&self) -> Vec<String> {
        let uncovered =
            self.images.iter().filter(|image| matches!(image.answer, AdmissionDecision::Uncovered));
        let grouped = |by: fn(&str) -> Option<(&str, &str)>| {
            let mut groups: BTreeMap<&str, Vec<&Image>> = BTreeMap::new();
            for image in uncovered.clone() {
                groups.entry(by(&image.image).map_or("", |(owner, _)| owner)).or_default().push(image);
            }
            groups
        };
        let mut owners = grouped(|name| name.rsplit_once('/'));
        if owners.len() > MAX_OWNERS {
            owners = grouped(|name| name.split_once('/'));
        }
        let shown = |(owner, images): (&str, Vec<&Image>)| match images.as_slice() {
            [image] => named(image),
            _ => format!("{}/* ({} images)", to_printable_line(owner), images.len()),
        };
        owners.into_iter().map(shown).collect()
    }

    /// The images to be explained one by one.
    fn single(&self) -> impl Iterator<Item = &Image> {
        let is_grouped = self.is_grouped();
        self.images.iter().filter(move |image| {
            !(is_grouped && matches!(image.answer, AdmissionDecision::Uncovered) && image.notes.is_empty())
        })
    }

    /// Whether so many images have no rule that their reason is only given once.
    fn is_grouped(&self) -> bool {
        self.images.iter().filter(|image| matches!(image.answer, AdmissionDecision::Uncovered)).count()
            > MAX_EXPLAINED
    }
}

/// The kinds of objects that were not checked, in a sentence; none, if there are none.
pub(crate) fn unchecked(kinds: &BTreeMap<String, usize>) -> Option<String> {
    let kinds: Vec<String> =
        kinds.iter().map(|(kind, count)| format!("{} ({count})", to_printable_line(kind))).collect();
    (!kinds.is_empty()).then(|| {
        format!(
            "not checked: {}. Other programs can run images for these objects: check the Pods that they create",
            kinds.join(", ")
        )
    })
}

/// Why none of several images would run.
const UNCOVERED: &str = "neither the policy nor an exemption of the cluster is for these images";

/// Why images would not run, a line each, where the whole report is not printed.
pub(crate) fn refusals(audit: &Audit) -> Vec<String> {
    let grouped =
        audit.is_grouped().then(|| format!("uncovered: {}: {UNCOVERED}", audit.uncovered().join(", ")));
    let single = audit.single().filter(|image| !image.answer.is_allowed());
    let single = single.map(|image| format!("{}: {}: {}", image.answer.as_str(), named(image), image.why));
    grouped.into_iter().chain(single).collect()
}

/// The result as text: the totals, the workloads by namespace, then the reason of each refusal.
pub fn text(audit: &Audit, style: Style) -> String {
    let headline = audit.headline();
    let color = if headline.mark == Mark::Good { "1;32" } else { "1;31" };
    let headline = style.paint(color, &format!("{} {}", headline.symbol(), headline.result));
    let mut text = format!("{headline}\n");
    let mut last = None;
    for group in audit.groups() {
        if last != Some(group.namespace) {
            let _ = writeln!(text, "\n{}", style.paint("1", &group.namespace()));
            last = Some(group.namespace);
        }
        let _ = writeln!(text, "  {}", group.title());
        for (image, _) in group.images(audit) {
            let (symbol, word, color) = shown(image.answer);
            let answer = format!("{symbol} {word:<9}");
            let answer = if color.is_empty() { answer } else { style.paint(color, &answer) };
            let _ = writeln!(text, "    {answer} {}", shortened(&named(image)));
        }
    }
    if audit.is_grouped() {
        let _ = writeln!(text, "\n{UNCOVERED}");
        wrap(&mut text, "  ", 2, &audit.uncovered().join(", "));
    }
    for image in audit.single().filter(|image| !image.answer.is_allowed() || !image.notes.is_empty()) {
        let _ = writeln!(text, "\n{}", shortened(&named(image)));
        if let AdmissionDecision::Refused(digest) = image.answer {
            let _ = writeln!(text, "  {digest}");
        }
        for line in std::iter::once(&image.why).chain(&image.notes).filter(|line| !line.is_empty()) {
            wrap(&mut text, "  ", 2, &shortened(&to_printable_line(line)));
        }
    }
    let first: Vec<String> = audit.start_nodes().into_iter().map(to_printable_line).collect();
    if !first.is_empty() {
        let names = first.join(", ");
        let line = format!(
            "A node needs Pods of {names} to start: exclude these namespaces with `quorate webhook manifests --leave-out`."
        );
        text.push('\n');
        wrap(&mut text, "", 0, &line);
    }
    if let Some(unchecked) = unchecked(&audit.unchecked) {
        text.push('\n');
        wrap(&mut text, "", 0, &unchecked);
    }
    text
}

/// The name of an image.
fn named(image: &Image) -> String {
    if image.image.is_empty() { "(no image)".to_owned() } else { to_printable_line(&image.image) }
}

json_types! {
    pub(super) struct AuditJson<'a> {
        /// The most severe answer; null if no image is used.
        answer: Option<&'static str> as Answer,
        policy: DigestJson,
        cluster: Option<DigestJson>,
        /// How many images have each answer.
        totals: AnswersJson,
        /// The namespaces without which no node becomes ready.
        start_nodes: BTreeSet<&'a str>,
        /// The kinds of objects that were not checked, with their numbers. Other programs can run images for them.
        unchecked: Vec<UncheckedJson<'a>>,
        workloads: Vec<WorkloadJson<'a>>,
        images: Vec<AuditedJson<'a>>,
    }
    #[serde(rename = "Answers")]
    struct AnswersJson { met: usize, exempt: usize, undecided: usize, uncovered: usize, refused: usize }
    struct UncheckedJson<'a> { kind: &'a str, objects: usize as Minimum(1) }
    struct WorkloadJson<'a> {
        namespace: Option<&'a str>,
        kind: &'a str,
        name: &'a str,
        /// How many Pods of this workload are among the objects.
        pods: usize,
        images: Vec<UseJson<'a>>,
    }
    #[serde(rename = "Use")]
    struct UseJson<'a> { image: &'a str, answer: &'static str as Answer, used_by: Vec<ContainerJson<'a>> }
    struct ContainerJson<'a> {
        role: &'static str as Words(&["container", "init", "ephemeral", "volume"]),
        name: &'a str,
    }
    #[serde(rename = "Audited")]
    struct AuditedJson<'a> {
        /// The full name of the image, as the kubelet writes it.
        image: &'a str,
        /// The image that runs, as the node reports it.
        running: Option<String>,
        answer: &'static str as Answer,
        digest: Option<String> as Digest,
        /// The reason for the answer, in one line.
        detail: &'a str,
        notes: &'a [String],
        /// The document of `verify`, if the image was judged.
        result: Option<Typed<VerifyResultJson<'a>>> as VerifyDocument and OrNull,
    }

    pub(super) struct ExemptJson<'a> { exempt: Vec<UncoveredJson<'a>> }
    struct UncoveredJson<'a> { repository: &'a str, namespaces: &'a BTreeSet<String> }
}

/// The JSON document.
pub fn json(audit: &Audit) -> Value {
    let workloads = audit.groups().into_iter().map(|group| {
        let images = group.images(audit).into_iter().map(|(image, uses)| UseJson {
            image: &image.image,
            answer: image.answer.as_str(),
            used_by: uses.by.iter().map(|&(role, name)| ContainerJson { role, name }).collect(),
        });
        let Group { namespace, kind, name, pods, .. } = group;
        WorkloadJson { namespace, kind, name, pods, images: images.collect() }
    });
    let images = audit.images.iter().map(|image| AuditedJson {
        image: &image.image,
        running: image.running.as_ref().map(|running| match running {
            RunningImageId::Image(digest) | RunningImageId::Config(digest) => digest.to_string(),
            RunningImageId::Other(id) => id.clone(),
        }),
        answer: image.answer.as_str(),
        digest: match image.answer {
            AdmissionDecision::Met(digest) | AdmissionDecision::Refused(digest) => Some(digest.to_string()),
            _ => None,
        },
        detail: &image.why,
        notes: &image.notes,
        result: image.by.as_ref().and_then(|by| audit.judged.get(by)).map(result_json),
    });
    let body = AuditJson {
        answer: audit.most_severe().map(|image| image.answer.as_str()),
        policy: audit.policy.into(),
        cluster: audit.cluster.map(Into::into),
        totals: audit.totals(),
        start_nodes: audit.start_nodes(),
        unchecked: audit.unchecked.iter().map(|(kind, &objects)| UncheckedJson { kind, objects }).collect(),
        workloads: workloads.collect(),
        images: images.collect(),
    };
    document(MEDIA_TYPE, body)
}

/// The result in Markdown: the totals, and the images that would not run.
pub fn summary(audit: &Audit) -> String {
    let mut text = audit.headline().markdown();
    if audit.not_yes().next().is_some() {
        text.push_str("\n| image | answer | reason |\n|---|---|---|\n");
    }
    if audit.is_grouped() {
        for name in audit.uncovered() {
            let _ = writeln!(text, "| {} | uncovered | {UNCOVERED} |", markdown::escape(&name));
        }
    }
    for image in audit.single().filter(|image| !image.answer.is_allowed()) {
        let [name, why] = [&named(image), &image.why].map(|text| markdown::escape(text));
        let _ = writeln!(text, "| {name} | {} | {why} |", shown(image.answer).1);
    }
    if let Some(unchecked) = unchecked(&audit.unchecked) {
        let _ = writeln!(text, "\n{}", markdown::escape(&unchecked));
    }
    text
}

/// The report as one HTML file.
pub fn page(audit: &Audit) -> String {
    Page::whole(&format!("quorate: {}", audit.sum()), |page| {
        page.result(&audit.headline(), |page| {
            if let Some(unchecked) = unchecked(&audit.unchecked) {
                page.paragraph(&unchecked);
            }
        });
        let cluster = audit.cluster.as_ref().map(Field::code);
        page.facts([("Policy", Some(Field::code(&audit.policy))), ("Cluster file", cluster)]);
        let mut last = None;
        for group in audit.groups() {
            if last != Some(group.namespace) {
                page.markup("<h2>").text(&group.namespace()).markup("</h2>\n");
                last = Some(group.namespace);
            }
            page.markup("<h3>").text(&group.title()).markup("</h3>\n<ul>\n");
            for (image, _) in group.images(audit) {
                page.markup(if image.answer.is_allowed() { "<li>" } else { "<li class=\"bad\">" });
                let (symbol, word, _) = shown(image.answer);
                page.text(&format!("{symbol} {word} "));
                page.code(&named(image));
                for line in std::iter::once(&image.why).chain(&image.notes).filter(|line| !line.is_empty()) {
                    page.markup("<br>").text(line);
                }
                page.markup("</li>\n");
            }
            page.markup("</ul>\n");
        }
        let refused =
            audit.images.iter().filter(|image| matches!(image.answer, AdmissionDecision::Refused(_)));
        let refused: BTreeSet<&Reference> = refused.filter_map(|image| image.by.as_ref()).collect();
        for verified in refused.into_iter().filter_map(|image| audit.judged.get(image)?.as_ref().ok()) {
            page.verified(verified);
        }
    })
}

/// The result of `audit --exempt`.
pub(crate) struct ExemptReport {
    /// The repositories, each with the namespaces that use it.
    pub(crate) repositories: BTreeMap<String, BTreeSet<String>>,
    /// Whether the text is a whole cluster file.
    pub(crate) is_new_file: bool,
}

impl Render for ExemptReport {
    fn text(&self, _: Style) -> String {
        let mut text = if self.is_new_file { "version = 1\n".to_owned() } else { String::new() };
        let reason = |namespaces: &BTreeSet<String>| {
            let mut reason = "runs in ".to_owned();
            for (number, namespace) in namespaces.iter().enumerate() {
                if reason.len() + namespace.len() > 250 {
                    let _ = write!(reason, " and {} more", namespaces.len() - number);
                    break;
                }
                let _ =
                    write!(reason, "{}{}", if number == 0 { "" } else { ", " }, to_printable_line(namespace));
            }
            reason
        };
        for (repository, namespaces) in &self.repositories {
            // A TOML string is written like a JSON string.
            let reason = Value::from(reason(namespaces));
            let _ = write!(
                text,
                "\n[[exempt]]\nrepository = {}\nreason = {reason}\n",
                Value::from(repository.as_str())
            );
        }
        text.trim_end().to_owned()
    }

    fn json(&self) -> Value {
        let exempt =
            self.repositories.iter().map(|(repository, namespaces)| UncoveredJson { repository, namespaces });
        document("application/vnd.quorate.exempt.v1+json", ExemptJson { exempt: exempt.collect() })
    }
}

/// The result of `audit`.
pub(crate) struct AuditReport {
    pub(crate) audit: Audit,
    /// With `--pin`, the manifests of standard input, which are printed instead of the text.
    pub(crate) pinned_input: Option<Vec<u8>>,
}

impl Render for AuditReport {
    fn text(&self, style: Style) -> String {
        text(&self.audit, style)
    }

    fn bytes(&self) -> Option<Vec<u8>> {
        self.pinned_input.clone()
    }

    fn json(&self) -> Value {
        json(&self.audit)
    }

    fn markdown(&self) -> Option<String> {
        Some(summary(&self.audit))
    }

    fn html(&self) -> Option<String> {
        Some(page(&self.audit))
    }

    fn step_outputs(&self) -> StepOutputs {
        vec![("answer", self.audit.most_severe().map_or("met", |image| image.answer.as_str()).to_owned())]
    }
}
