//! The result of `audit`: which images of a cluster would run.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use quorate_cluster::{AdmissionDecision, ImageUse, RunningImageId, Workload};
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Digest, Reference, Tag};
use quorate_types::text::to_printable_line;
use serde_json::Value;

use crate::document::TableCell;
use crate::html::HtmlWriter;
use crate::json::{FileDigestJson, WithMediaType, json_types, to_json_document};
use crate::markdown;
use crate::render::{RenderReport, StepOutputs};
use crate::style::{ReportHeadline, ResultTone, TextStyle, format_count, push_wrapped_line, shorten_digests};
use crate::verdict::{VerdictNoteCode, VerifiedImage, format_version_suffix};
use crate::verify::{VerifyResultJson, to_verify_result_json};

/// The media type of `audit`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.audit.v1+json";

/// The most images without a rule that are explained one by one.
const MAX_UNCOVERED_EXPLAINED: usize = 5;
/// With more owners, images without a rule are grouped by registry.
const MAX_OWNER_GROUPS: usize = 20;
/// The most files and folders that the first line names.
const MAX_NAMED_INPUTS: usize = 3;

/// The answer for each image of the given objects.
#[derive(Debug)]
pub struct AuditResult {
    /// The policy, or the policies of all projects.
    pub policy: Digest,
    /// The name and the policy of each project of the cluster file.
    pub projects: Vec<(String, Digest)>,
    /// The cluster file, if there is one.
    pub cluster: Option<Digest>,
    /// The objects, each with the indexes of its images in `images`.
    pub workloads: Vec<(Workload, Vec<usize>)>,
    /// Each image once.
    pub images: Vec<AuditedImage>,
    /// The verdict of each image that was judged.
    pub judged: BTreeMap<Reference, Result<VerifiedImage, Error>>,
    /// The same verdicts. One digest can have several, if objects pin it with different tags.
    pub judged_by_name: BTreeMap<ImageName, Result<VerifiedImage, Error>>,
    /// The kinds of objects that were not checked, and how many objects have them.
    pub unchecked: BTreeMap<String, usize>,
}

/// An image and its answer.
#[derive(Debug)]
pub struct AuditedImage {
    /// The full name of the image, or the text of the object if it is not a valid name.
    pub image: String,
    /// The name in the object, if it is valid. Unlike `image`, it has the tag of `IMAGE:TAG@DIGEST`.
    pub written_name: Option<ImageName>,
    /// The project of the cluster file that has the image's repository.
    pub project: Option<String>,
    /// The image that a node reports as running.
    pub running: Option<RunningImageId>,
    /// Whether the image would run.
    pub answer: AdmissionDecision,
    /// The reason in one line; empty for an approved image.
    pub detail: String,
    /// Further notes, for example that the tag has moved.
    pub notes: Vec<String>,
    /// The reference that was judged.
    pub by: Option<Reference>,
    /// The tag that was compared, if the image is named `IMAGE:TAG@DIGEST`.
    pub pinned_tag: Option<Tag>,
}

impl AuditedImage {
    pub fn judged_name(&self) -> Option<ImageName> {
        Some(ImageName { reference: self.by.clone()?, pinned_tag: self.pinned_tag.clone() })
    }
}

/// The answer as a symbol, a word and a colour.
fn answer_symbol_word_color(answer: AdmissionDecision) -> (&'static str, &'static str, Option<ResultTone>) {
    match answer {
        AdmissionDecision::Met(_) => ("✓", "approved", Some(ResultTone::Good)),
        AdmissionDecision::Exempt(_) => ("·", "exempt", None),
        AdmissionDecision::Undecided(_) => ("?", "undecided", Some(ResultTone::Pending)),
        AdmissionDecision::Uncovered => ("✗", "no rule", Some(ResultTone::Bad)),
        AdmissionDecision::Refused(_) => ("✗", "refused", Some(ResultTone::Bad)),
    }
}

/// Objects that are shown as one, such as the Pods of one Deployment.
struct WorkloadGroup<'a> {
    namespace: Option<&'a str>,
    kind: &'a str,
    name: &'a str,
    pod_count: usize,
    uses: BTreeMap<usize, ImageUsers<'a>>,
}

/// The containers that use an image.
struct ImageUsers<'a> {
    /// The position among the images of the objects.
    position: usize,
    containers: BTreeSet<(&'static str, &'a str)>,
}

impl<'a> WorkloadGroup<'a> {
    fn title(&self) -> String {
        let pods = match (self.kind, self.pod_count) {
            ("Pod", _) | (_, 0) => String::new(),
            (_, 1) => " (1 Pod)".to_owned(),
            (_, pods) => format!(" ({pods} Pods)"),
        };
        format!("{} {}{pods}", to_printable_line(self.kind), to_printable_line(self.name))
    }

    /// The images in the order of the objects, with the containers that use them.
    fn images(&self, audit: &'a AuditResult) -> Vec<(&'a AuditedImage, &ImageUsers<'a>)> {
        let found = self.uses.iter().filter_map(|(number, uses)| Some((audit.images.get(*number)?, uses)));
        let mut images: Vec<_> = found.collect();
        images.sort_by_key(|(_, uses)| uses.position);
        images
    }

    fn format_namespace(&self) -> String {
        self.namespace.map_or_else(|| "no namespace".to_owned(), to_printable_line)
    }
}

impl AuditResult {
    /// The version after the name of an approved image. For other images, the reason has the version.
    fn format_approved_version(&self, image: &AuditedImage) -> String {
        match image.judged_name().and_then(|name| self.judged_by_name.get(&name)) {
            Some(Ok(verified)) if verified.verdict.approval().is_some() => {
                format_version_suffix(&verified.verdict)
            }
            _ => String::new(),
        }
    }

    fn is_approved_without_origin(&self, image: &AuditedImage) -> bool {
        let verified = image.judged_name().and_then(|name| self.judged_by_name.get(&name)?.as_ref().ok());
        matches!(image.answer, AdmissionDecision::Met(_))
            && verified.is_some_and(|verified| verified.notes.contains(&VerdictNoteCode::OriginUnread))
    }

    /// The most severe answer, or `None` without any image.
    pub fn most_severe(&self) -> Option<&AuditedImage> {
        // Reversed, so that the first of several equal answers wins.
        self.images.iter().rev().max_by_key(|image| image.answer.severity())
    }

    /// Each use of an image, with its answer.
    pub fn image_uses(&self) -> impl Iterator<Item = (&ImageUse, &AuditedImage)> {
        self.workloads.iter().flat_map(|(workload, numbers)| {
            workload
                .uses
                .iter()
                .zip(numbers)
                .filter_map(|(image_use, number)| Some((image_use, self.images.get(*number)?)))
        })
    }

    fn group_workloads(&self) -> Vec<WorkloadGroup<'_>> {
        let mut groups: BTreeMap<(Option<&str>, &str, &str), WorkloadGroup<'_>> = BTreeMap::new();
        for (workload, numbers) in &self.workloads {
            let owner = workload.maker.as_ref().map(|(kind, name)| (kind.as_str(), name.as_str()));
            let (kind, name) = owner.unwrap_or((&workload.kind, &workload.name));
            let namespace = workload.namespace.as_deref();
            let new_group = || WorkloadGroup { namespace, kind, name, pod_count: 0, uses: BTreeMap::new() };
            let group = groups.entry((namespace, kind, name)).or_insert_with(new_group);
            group.pod_count += usize::from(workload.kind == "Pod");

            for (image_use, number) in workload.uses.iter().zip(numbers) {
                let position = group.uses.len();
                let uses = group
                    .uses
                    .entry(*number)
                    .or_insert_with(|| ImageUsers { position, containers: BTreeSet::new() });
                uses.containers.insert((image_use.role.as_str(), &image_use.name));
            }
        }

        groups.into_values().collect()
    }

    /// The number of images for each answer, as in JSON.
    fn count_answers(&self) -> AnswerCountsJson {
        let mut counts = AnswerCountsJson { met: 0, exempt: 0, undecided: 0, uncovered: 0, refused: 0 };
        for image in &self.images {
            match image.answer {
                AdmissionDecision::Met(_) => counts.met += 1,
                AdmissionDecision::Exempt(_) => counts.exempt += 1,
                AdmissionDecision::Undecided(_) => counts.undecided += 1,
                AdmissionDecision::Uncovered => counts.uncovered += 1,
                AdmissionDecision::Refused(_) => counts.refused += 1,
            }
        }
        counts
    }

    /// The result in words.
    pub fn describe_totals(&self) -> String {
        if self.images.is_empty() {
            return "0 images".to_owned();
        }

        let counts = self.count_answers();
        let labelled = [
            (counts.met, "approved"),
            (counts.exempt, "exempt"),
            (counts.undecided, "undecided"),
            (counts.uncovered, "no rule"),
            (counts.refused, "refused"),
        ];
        let totals: Vec<String> = labelled
            .into_iter()
            .filter(|(total, _)| *total > 0)
            .map(|(total, word)| format!("{total} {word}"))
            .collect();

        format!("{}: {}", format_count(self.images.len(), "image"), totals.join(", "))
    }

    fn headline(&self) -> ReportHeadline {
        if self.images.is_empty() {
            return ReportHeadline::new(ResultTone::Neutral, "no image was checked");
        }

        let is_good = self.blocked_images().next().is_none();
        ReportHeadline::new(if is_good { ResultTone::Good } else { ResultTone::Bad }, self.describe_totals())
    }

    /// The namespaces with Pods that a node needs to become ready.
    fn node_startup_namespaces(&self) -> BTreeSet<&str> {
        let all = self.workloads.iter().filter(|(workload, _)| workload.starts_nodes);
        all.filter_map(|(workload, _)| workload.namespace.as_deref()).collect()
    }

    fn blocked_images(&self) -> impl Iterator<Item = &AuditedImage> {
        self.images.iter().filter(|image| !image.answer.is_allowed())
    }

    /// The images that no rule and no exemption is for, grouped by owner. With many owners, they are grouped by registry.
    fn format_uncovered_groups(&self) -> Vec<String> {
        let uncovered =
            self.images.iter().filter(|image| matches!(image.answer, AdmissionDecision::Uncovered));

        let grouped = |split_owner: fn(&str) -> Option<(&str, &str)>| {
            let mut groups: BTreeMap<&str, Vec<&AuditedImage>> = BTreeMap::new();
            for image in uncovered.clone() {
                groups
                    .entry(split_owner(&image.image).map_or("", |(owner, _)| owner))
                    .or_default()
                    .push(image);
            }
            groups
        };

        let mut owners = grouped(|name| name.rsplit_once('/'));
        if owners.len() > MAX_OWNER_GROUPS {
            owners = grouped(|name| name.split_once('/'));
        }

        let format_group = |(owner, images): (&str, Vec<&AuditedImage>)| match images.as_slice() {
            [image] => format_image_name(image),
            _ => format!("{}/* ({} images)", to_printable_line(owner), images.len()),
        };
        owners.into_iter().map(format_group).collect()
    }

    /// The images to be explained one by one.
    fn images_to_explain(&self) -> impl Iterator<Item = &AuditedImage> {
        let is_grouped = self.has_many_uncovered();
        self.images.iter().filter(move |image| {
            !(is_grouped && matches!(image.answer, AdmissionDecision::Uncovered) && image.notes.is_empty())
        })
    }

    /// Whether so many images have no rule that their reason is only given once.
    fn has_many_uncovered(&self) -> bool {
        self.images.iter().filter(|image| matches!(image.answer, AdmissionDecision::Uncovered)).count()
            > MAX_UNCOVERED_EXPLAINED
    }
}

/// The kinds of objects that were not checked, in a sentence; none, if there are none.
pub fn describe_unchecked_kinds(kinds: &BTreeMap<String, usize>) -> Option<String> {
    if kinds.is_empty() {
        return None;
    }

    let kinds: Vec<String> =
        kinds.iter().map(|(kind, count)| format!("{} ({count})", to_printable_line(kind))).collect();
    Some(format!(
        "not checked: {}. Other programs can run images for these objects: check the Pods that they create",
        kinds.join(", ")
    ))
}

/// The origins that were not read, and the objects that were not checked, in a note each.
pub fn describe_gaps(audit: &AuditResult) -> impl Iterator<Item = String> {
    describe_unread_origins(audit).into_iter().chain(describe_unchecked_kinds(&audit.unchecked))
}

/// One note for all images, because an origin behind a firewall is unread for each of them.
fn describe_unread_origins(audit: &AuditResult) -> Option<String> {
    let mut images = audit.images.iter().filter(|image| audit.is_approved_without_origin(image));
    let first = shorten_digests(&format_image_name(images.next()?));
    let others = match images.count() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    Some(format!(
        "approved without all votes (origin-unread): {first}{others}. The origin of a mirror, or another repository in \
         `names`, cannot be read, and may have a dissent"
    ))
}

/// Why none of several images would run.
const UNCOVERED_REASON: &str = "neither the policy nor an exemption of the cluster is for these images";

/// Why images would not run, a line each, where the whole report is not printed.
pub fn describe_blocked_images(audit: &AuditResult) -> Vec<String> {
    let mut lines = Vec::new();
    if audit.has_many_uncovered() {
        lines.push(format!("uncovered: {}: {UNCOVERED_REASON}", audit.format_uncovered_groups().join(", ")));
    }
    for image in audit.images_to_explain().filter(|image| !image.answer.is_allowed()) {
        lines.push(format!("{}: {}: {}", image.answer.as_str(), format_image_name(image), image.detail));
    }
    lines
}

/// The result as text: the totals, the workloads by namespace, then the reason of each refusal.
pub fn render_audit_text(audit: &AuditResult, style: TextStyle) -> String {
    let mut text = format!("{}\n", audit.headline().paint(style));

    render_workloads(&mut text, audit, style);
    render_explanations(&mut text, audit);

    let startup_namespaces: Vec<String> =
        audit.node_startup_namespaces().into_iter().map(to_printable_line).collect();
    if !startup_namespaces.is_empty() {
        let names = startup_namespaces.join(", ");
        let line = format!(
            "A node needs Pods of {names} to start: exclude these namespaces with `quorate webhook manifests --leave-out`."
        );
        text.push('\n');
        push_wrapped_line(&mut text, "", 0, &line);
    }

    for gap in describe_gaps(audit) {
        text.push('\n');
        push_wrapped_line(&mut text, "", 0, &gap);
    }

    text
}

fn render_workloads(text: &mut String, audit: &AuditResult, style: TextStyle) {
    let mut last_namespace = None;
    for group in audit.group_workloads() {
        if last_namespace != Some(group.namespace) {
            let _ = writeln!(text, "\n{}", style.bold(&group.format_namespace()));
            last_namespace = Some(group.namespace);
        }

        let _ = writeln!(text, "  {}", group.title());
        for (image, _) in group.images(audit) {
            let (symbol, word, color) = answer_symbol_word_color(image.answer);
            let answer = style.paint(color, &format!("{symbol} {word:<9}"));
            let name = shorten_digests(&format_image_name(image));
            let _ = writeln!(text, "    {answer} {name}{}", audit.format_approved_version(image));
        }
    }
}

fn render_explanations(text: &mut String, audit: &AuditResult) {
    if audit.has_many_uncovered() {
        let _ = writeln!(text, "\n{UNCOVERED_REASON}");
        push_wrapped_line(text, "  ", 2, &audit.format_uncovered_groups().join(", "));
    }

    for image in
        audit.images_to_explain().filter(|image| !image.answer.is_allowed() || !image.notes.is_empty())
    {
        let _ = writeln!(text, "\n{}", shorten_digests(&format_image_name(image)));
        if let AdmissionDecision::Refused(digest) = image.answer {
            let _ = writeln!(text, "  {digest}");
        }
        let detail = (!audit.is_approved_without_origin(image)).then_some(&image.detail);
        for line in detail.into_iter().chain(&image.notes).filter(|line| !line.is_empty()) {
            push_wrapped_line(text, "  ", 2, &shorten_digests(&to_printable_line(line)));
        }
    }
}

/// The name of an image.
fn format_image_name(image: &AuditedImage) -> String {
    match &image.written_name {
        Some(name) => name.to_string(),
        None if image.image.trim().is_empty() => "(no image)".to_owned(),
        None => to_printable_line(&image.image),
    }
}

json_types! {
    pub(crate) struct AuditJson<'a> {
        /// The most severe answer; null if no image is used.
        answer: Option<&'static str> as Answer,
        policy: FileDigestJson,
        /// The projects of the cluster file, if it has any. `policy` then stands for all their policies.
        #[serde(skip_serializing_if = "Option::is_none")]
        projects: Option<Vec<ProjectJson<'a>>>,
        cluster: Option<FileDigestJson>,
        /// How many images have each answer.
        totals: AnswerCountsJson,
        /// The namespaces without which no node becomes ready.
        start_nodes: BTreeSet<&'a str>,
        /// The kinds of objects that were not checked, with their numbers. Other programs can run images for them.
        unchecked: Vec<UncheckedJson<'a>>,
        workloads: Vec<WorkloadJson<'a>>,
        images: Vec<AuditedImageJson<'a>>,
    }
    #[serde(rename = "ClusterProject")]
    pub(crate) struct ProjectJson<'a> { name: &'a str, policy: FileDigestJson }
    #[serde(rename = "Answers")]
    struct AnswerCountsJson { met: usize, exempt: usize, undecided: usize, uncovered: usize, refused: usize }
    struct UncheckedJson<'a> { kind: &'a str, objects: usize as Minimum(1) }
    struct WorkloadJson<'a> {
        namespace: Option<&'a str>,
        kind: &'a str,
        name: &'a str,
        /// How many Pods of this workload are among the objects.
        pods: usize,
        images: Vec<ImageUseJson<'a>>,
    }
    #[serde(rename = "Use")]
    struct ImageUseJson<'a> { image: &'a str, answer: &'static str as Answer, used_by: Vec<ContainerJson<'a>> }
    struct ContainerJson<'a> {
        role: &'static str as Words(&["container", "init", "ephemeral", "volume"]),
        name: &'a str,
    }
    #[serde(rename = "Audited")]
    struct AuditedImageJson<'a> {
        /// The full name of the image, as the kubelet writes it.
        image: &'a str,
        /// The project that has the image's repository, if there is one.
        #[serde(skip_serializing_if = "Option::is_none")]
        project: Option<&'a str>,
        /// The image that runs, as the node reports it.
        running: Option<String>,
        answer: &'static str as Answer,
        digest: Option<Digest>,
        /// The reason for the answer, in one line.
        detail: &'a str,
        notes: &'a [String],
        /// The document of `verify`, if the image was judged.
        result: Option<WithMediaType<VerifyResultJson<'a>>> as Document("verify") and OrNull,
    }

    pub(crate) struct ExemptJson<'a> { exempt: Vec<UncoveredJson<'a>> }
    struct UncoveredJson<'a> { repository: &'a str, namespaces: &'a BTreeSet<String> }
}

/// `None` for a cluster without projects.
pub(crate) fn to_projects_json(projects: &[(String, Digest)]) -> Option<Vec<ProjectJson<'_>>> {
    let listed = projects.iter().map(|(name, policy)| ProjectJson { name, policy: (*policy).into() });
    (!projects.is_empty()).then(|| listed.collect())
}

/// The JSON document.
pub fn render_audit_json(audit: &AuditResult) -> Value {
    let workloads = audit.group_workloads().into_iter().map(|group| {
        let images = group.images(audit).into_iter().map(|(image, uses)| ImageUseJson {
            image: &image.image,
            answer: image.answer.as_str(),
            used_by: uses.containers.iter().map(|&(role, name)| ContainerJson { role, name }).collect(),
        });
        let WorkloadGroup { namespace, kind, name, pod_count, .. } = group;
        WorkloadJson { namespace, kind, name, pods: pod_count, images: images.collect() }
    });

    let images = audit.images.iter().map(|image| AuditedImageJson {
        image: &image.image,
        project: image.project.as_deref(),
        running: image.running.as_ref().map(|running| match running {
            RunningImageId::Image(digest) | RunningImageId::Config(digest) => digest.to_string(),
            RunningImageId::Other(id) => id.clone(),
        }),
        answer: image.answer.as_str(),
        digest: match image.answer {
            AdmissionDecision::Met(digest) | AdmissionDecision::Refused(digest) => Some(digest),
            _ => None,
        },
        detail: &image.detail,
        notes: &image.notes,
        result: image
            .judged_name()
            .and_then(|name| audit.judged_by_name.get(&name))
            .map(to_verify_result_json),
    });

    let body = AuditJson {
        answer: audit.most_severe().map(|image| image.answer.as_str()),
        policy: audit.policy.into(),
        projects: to_projects_json(&audit.projects),
        cluster: audit.cluster.map(Into::into),
        totals: audit.count_answers(),
        start_nodes: audit.node_startup_namespaces(),
        unchecked: audit.unchecked.iter().map(|(kind, &objects)| UncheckedJson { kind, objects }).collect(),
        workloads: workloads.collect(),
        images: images.collect(),
    };
    to_json_document(MEDIA_TYPE, body)
}

/// The result in Markdown: the totals, and the images that would not run.
pub fn render_audit_markdown(audit: &AuditResult) -> String {
    let mut text = audit.headline().to_markdown();

    if audit.blocked_images().next().is_some() {
        text.push_str("\n| image | answer | reason |\n|---|---|---|\n");
    }
    if audit.has_many_uncovered() {
        for name in audit.format_uncovered_groups() {
            let _ =
                writeln!(text, "| {} | uncovered | {UNCOVERED_REASON} |", markdown::escape_markdown(&name));
        }
    }
    for image in audit.images_to_explain().filter(|image| !image.answer.is_allowed()) {
        let name = markdown::escape_markdown(&format_image_name(image));
        let detail = markdown::escape_markdown(&image.detail);
        let (_, answer, _) = answer_symbol_word_color(image.answer);
        let _ = writeln!(text, "| {name} | {answer} | {detail} |");
    }

    for gap in describe_gaps(audit) {
        let _ = writeln!(text, "\n{}", markdown::escape_markdown(&gap));
    }

    text
}

/// The report as one HTML file.
pub fn render_audit_html(audit: &AuditResult) -> String {
    HtmlWriter::render_page(&format!("quorate: {}", audit.describe_totals()), |page| {
        page.add_result_box(&audit.headline(), |page| {
            for gap in describe_gaps(audit) {
                page.add_paragraph(&gap);
            }
        });

        let cluster = audit.cluster.as_ref().map(TableCell::code);
        page.add_facts([("Policy", Some(TableCell::code(&audit.policy))), ("Cluster file", cluster)]);

        let mut last_namespace = None;
        for group in audit.group_workloads() {
            if last_namespace != Some(group.namespace) {
                page.add_markup("<h2>").add_text(&group.format_namespace()).add_markup("</h2>\n");
                last_namespace = Some(group.namespace);
            }

            page.add_markup("<h3>").add_text(&group.title()).add_markup("</h3>\n<ul>\n");
            for (image, _) in group.images(audit) {
                render_image_item(page, audit, image);
            }
            page.add_markup("</ul>\n");
        }

        let refused =
            audit.images.iter().filter(|image| matches!(image.answer, AdmissionDecision::Refused(_)));
        let refused: BTreeSet<ImageName> = refused.filter_map(AuditedImage::judged_name).collect();
        for verified in
            refused.into_iter().filter_map(|image| audit.judged_by_name.get(&image)?.as_ref().ok())
        {
            page.add_verified_image(verified);
        }
    })
}

fn render_image_item(page: &mut HtmlWriter, audit: &AuditResult, image: &AuditedImage) {
    page.add_markup(if image.answer.is_allowed() { "<li>" } else { "<li class=\"bad\">" });
    let (symbol, word, _) = answer_symbol_word_color(image.answer);
    page.add_text(&format!("{symbol} {word} "));
    page.add_code(&format_image_name(image)).add_text(&audit.format_approved_version(image));
    for line in std::iter::once(&image.detail).chain(&image.notes).filter(|line| !line.is_empty()) {
        page.add_markup("<br>").add_sentence(line);
    }
    page.add_markup("</li>\n");
}

/// The result of `audit --exempt`.
pub struct ExemptionsReport {
    /// The repositories, each with the namespaces that use it.
    pub repositories: BTreeMap<String, BTreeSet<String>>,
    /// Whether the text is a whole cluster file.
    pub is_new_file: bool,
}

impl RenderReport for ExemptionsReport {
    fn render_text(&self, _: TextStyle) -> String {
        let mut text = if self.is_new_file { "version = 1\n".to_owned() } else { String::new() };
        for (repository, namespaces) in &self.repositories {
            // A TOML string is written like a JSON string.
            let reason = Value::from(describe_use(namespaces));
            let _ = write!(
                text,
                "\n[[exempt]]\nrepository = {}\nreason = {reason}\n",
                Value::from(repository.as_str())
            );
        }

        text.trim_end().to_owned()
    }

    fn render_json(&self) -> Value {
        let exempt =
            self.repositories.iter().map(|(repository, namespaces)| UncoveredJson { repository, namespaces });
        to_json_document("application/vnd.quorate.exempt.v1+json", ExemptJson { exempt: exempt.collect() })
    }
}

fn describe_use(namespaces: &BTreeSet<String>) -> String {
    const MAX_LIST_BYTES: usize = 250;

    let mut reason = "runs in ".to_owned();
    for (number, namespace) in namespaces.iter().enumerate() {
        if reason.len() + namespace.len() > MAX_LIST_BYTES {
            let _ = write!(reason, " and {} more", namespaces.len() - number);
            break;
        }
        let _ = write!(reason, "{}{}", if number == 0 { "" } else { ", " }, to_printable_line(namespace));
    }
    reason
}

/// The source of the objects. A report names it first, so that a forgotten `-` or a wrong context is noticed.
pub enum AuditInput {
    /// Files and folders. `-` is standard input.
    Manifests(Vec<String>),
    /// A cluster, by its context in a kubeconfig. The service account of a Pod has no context.
    RunningPods { context: Option<String> },
}

impl AuditInput {
    pub fn describe(&self) -> String {
        let description = match self {
            Self::RunningPods { context: Some(context) } => {
                format!("the running Pods of context `{context}`")
            }
            Self::RunningPods { context: None } => "the running Pods of this cluster".to_owned(),
            Self::Manifests(paths) => {
                let describe_path = |path: &String| {
                    if path == "-" { "standard input".to_owned() } else { format!("`{path}`") }
                };
                let mut names: Vec<String> = paths.iter().take(MAX_NAMED_INPUTS).map(describe_path).collect();
                if paths.len() > names.len() {
                    names.push(format!("and {} more", paths.len() - names.len()));
                }
                format!("the manifests from {}", names.join(", "))
            }
        };
        to_printable_line(&format!("checked {description}"))
    }
}

/// The result of `audit`.
pub struct AuditReport {
    pub input: AuditInput,
    pub audit: AuditResult,
    /// With `--pin`, the manifests of standard input, which are printed instead of the text.
    pub pinned_input: Option<Vec<u8>>,
}

impl RenderReport for AuditReport {
    fn render_text(&self, style: TextStyle) -> String {
        format!("{}\n{}", self.input.describe(), render_audit_text(&self.audit, style))
    }

    fn raw_output(&self) -> Option<Vec<u8>> {
        self.pinned_input.clone()
    }

    fn render_json(&self) -> Value {
        render_audit_json(&self.audit)
    }

    fn render_markdown(&self) -> Option<String> {
        let input = markdown::escape_markdown(&self.input.describe());
        Some(format!("{input}\n\n{}", render_audit_markdown(&self.audit)))
    }

    fn render_html(&self) -> Option<String> {
        Some(render_audit_html(&self.audit))
    }

    fn step_outputs(&self) -> StepOutputs {
        vec![("answer", self.audit.most_severe().map_or("met", |image| image.answer.as_str()).to_owned())]
    }
}
