//! Which images the Pods of a changed template will have. Other webhooks add sidecars to Pods and rewrite the names of
//! images, so the Pods that run now show what happens to the template.

use std::collections::{BTreeSet, HashMap};

use quorate_types::oci::{Repository, TagOrDigest};
use serde::Deserialize as _;
use serde_json::Value;

use crate::document::DocumentNode;
use crate::name::expand_image_name;
use crate::object::parse_workload;
use crate::object_fields::Field;
use crate::{ImageCoverage, ImageRole, ImageUse, Workload};

/// A container of the previous template, and what other webhooks have made of it in a running Pod.
struct ComparedContainer<'p> {
    /// The repository in the previous template.
    in_template: Repository,
    /// The repository in the Pod.
    in_pod: &'p Repository,
    /// The container of the Pod.
    running: &'p ImageUse,
}

/// An update of a template that replaces the Pods of a workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodReplacement {
    /// The image of each container and volume in the previous template.
    pub(crate) old_images: HashMap<(ImageRole, String), String>,
    /// The label selector of the Pods, as the API server reads it in a query.
    pub(crate) selector: String,
    /// Whether all Pods were made from the previous template.
    is_rolled_out: bool,
    /// The images that other webhooks put into the Pods, as they are written.
    pub(crate) images_of_webhooks: BTreeSet<String>,
}

impl PodReplacement {
    pub(crate) fn new(old_object: Field<'_, Value>, old_uses: impl Iterator<Item = ImageUse>) -> Self {
        Self {
            old_images: old_uses.map(|old| ((old.role, old.name), old.written)).collect(),
            selector: format_label_selector(old_object.get_path(&["spec", "selector"])),
            is_rolled_out: is_rolled_out(old_object),
            images_of_webhooks: BTreeSet::new(),
        }
    }

    /// Changes the images of `template` as other webhooks have changed them in the newest of its `pods`.
    pub(crate) fn forecast_images<'a>(
        &mut self,
        template: &mut Workload,
        pods: &[Value],
        coverage: &impl Fn(&Repository) -> ImageCoverage<'a>,
    ) {
        let Some(pod) = find_newest_pod(template, pods) else { return };

        let containers: Vec<_> = pod.uses.iter().filter_map(|running| self.compare(running)).collect();
        for image_use in &mut template.uses {
            let Ok(image) = &image_use.image else { continue };
            let has_rule = !matches!(coverage(&image.repository), ImageCoverage::Uncovered);
            // A Pod of an earlier template may differ for other reasons, so it must not cause a refusal.
            if has_rule && !self.is_rolled_out {
                continue;
            }

            if let Some(written) = self.find_rewritten_name(image_use, has_rule, &containers, coverage) {
                self.set_image_of_webhook(image_use, written);
            }
        }

        if self.is_rolled_out {
            let is_injected = |running: &&ImageUse| {
                running.role != ImageRole::Ephemeral
                    && self.find_old_image(running).is_none()
                    && !template.uses.iter().any(|own| (own.role, &own.name) == (running.role, &running.name))
            };
            let sidecars: Vec<ImageUse> = pod.uses.iter().filter(is_injected).cloned().collect();

            for mut sidecar in sidecars {
                let written = remove_added_digest(&sidecar, coverage).to_owned();
                self.set_image_of_webhook(&mut sidecar, written);
                template.uses.push(sidecar);
            }
        }
    }

    fn find_old_image(&self, image_use: &ImageUse) -> Option<&str> {
        self.old_images.get(&(image_use.role, image_use.name.clone())).map(String::as_str)
    }

    fn compare<'p>(&self, running: &'p ImageUse) -> Option<ComparedContainer<'p>> {
        let old = expand_image_name(self.find_old_image(running)?).ok()?;
        let in_pod = &running.image.as_ref().ok()?.repository;
        Some(ComparedContainer { in_template: old.repository, in_pod, running })
    }

    fn set_image_of_webhook(&mut self, image_use: &mut ImageUse, written: String) {
        self.images_of_webhooks.insert(written.clone());
        image_use.image = expand_image_name(&written);
        image_use.written = written;
    }

    /// The name that an image of the template gets in a Pod. `None` if it keeps its name.
    ///
    /// Suppose that the previous template had `ghcr.io/acme/app:1`, and its Pod runs `corp.example/gh/acme/app:1`. The first
    /// matching row applies:
    ///
    /// | the new template has | example | the next Pod gets |
    /// |---|---|---|
    /// | the same image in the same container, after a complete rollout | `ghcr.io/acme/app:1` | the running image |
    /// | the same repository | `ghcr.io/acme/app:2` | `corp.example/gh/acme/app:2` |
    /// | another repository with a rule or an exemption | `ghcr.io/acme/db:2` | the image of the template |
    /// | another repository with the replaced prefix, here `ghcr.io/` | `ghcr.io/x/y:2` | `corp.example/gh/x/y:2` |
    /// | any other repository | `quay.io/z:1` | the image of the template |
    fn find_rewritten_name<'a>(
        &self,
        image_use: &ImageUse,
        has_rule: bool,
        containers: &[ComparedContainer<'_>],
        coverage: &impl Fn(&Repository) -> ImageCoverage<'a>,
    ) -> Option<String> {
        let repository = &image_use.image.as_ref().ok()?.repository;

        // The webhook may also have set the tag, as Istio does for `auto`. During a rollout, the tag can be an earlier one.
        let same_image = containers.iter().find(|ComparedContainer { running, .. }| {
            running.name == image_use.name && self.find_old_image(running) == Some(&image_use.written)
        });
        if let Some(ComparedContainer { in_template, in_pod, running }) =
            same_image.filter(|_| self.is_rolled_out)
        {
            let is_tag = image_use.is_named_by_tag();
            let written = if is_tag { remove_added_digest(running, coverage) } else { &running.written };
            return (in_template != *in_pod).then(|| written.to_owned());
        }

        let rewritten = match containers.iter().find(|container| container.in_template == *repository) {
            Some(container) => container.in_pod.clone(),
            None if has_rule => return None,
            None => containers
                .iter()
                .find_map(|container| rewrite_like(repository, &container.in_template, container.in_pod))?,
        };
        (rewritten != *repository).then(|| format!("{rewritten}{}", find_tag_and_digest(&image_use.written)))
    }
}

/// Changes the beginning of `repository` as a webhook has changed `old` into `new`.
///
/// `ghcr.io/acme/app` and `corp.example/gh/acme/app` both end with `acme/app`. So the webhook replaces the prefix `ghcr.io/`
/// by `corp.example/gh/`.
fn rewrite_like(repository: &Repository, old: &Repository, new: &Repository) -> Option<Repository> {
    if old == new {
        return None;
    }

    let kept = old.path().rsplit('/').zip(new.path().rsplit('/')).take_while(|(old, new)| old == new);
    let kept_bytes: usize = kept.map(|(component, _)| component.len() + 1).sum();
    let prefix = |name: &Repository| {
        let name = name.to_string();
        name.get(..name.len() - kept_bytes).map(|prefix| format!("{prefix}/"))
    };

    let name = repository.to_string();
    let rest = name.strip_prefix(&prefix(old)?)?;
    format!("{}{rest}", prefix(new)?).parse().ok()
}

/// The end of an image name, such as `:1.4.2` or `@sha256:…`. It may be empty.
fn find_tag_and_digest(written: &str) -> &str {
    let last_component = written.rsplit('/').next().unwrap_or_default();
    last_component.find([':', '@']).and_then(|start| last_component.get(start..)).unwrap_or_default()
}

/// The image of a Pod without the digest that this webhook adds to tags. The next Pod gets the current digest.
fn remove_added_digest<'p, 'a>(
    running: &'p ImageUse,
    coverage: &impl Fn(&Repository) -> ImageCoverage<'a>,
) -> &'p str {
    let is_pinned_here = running.image.as_ref().is_ok_and(|image| {
        matches!(image.target, TagOrDigest::Digest(_))
            && matches!(coverage(&image.repository), ImageCoverage::Judged)
    });

    match running.written.split_once('@') {
        Some((tag, _)) if is_pinned_here && !find_tag_and_digest(tag).is_empty() => tag,
        _ => &running.written,
    }
}

fn find_newest_pod(template: &Workload, pods: &[Value]) -> Option<Workload> {
    let owner = Some((template.kind.clone(), template.name.clone()));
    let own_pods = pods.iter().filter_map(|pod| {
        let metadata = Field::of_object(pod).get("metadata");
        let is_deleted = !metadata.get("deletionTimestamp").json().is_null();
        let workload = parse_workload("Pod", &DocumentNode::deserialize(pod).ok()?)?;
        (!is_deleted && workload.maker == owner)
            .then(|| (metadata.get("creationTimestamp").as_text(), workload))
    });

    // The API server writes all times in UTC, so their text sorts them.
    own_pods.max_by_key(|(created, _)| *created).map(|(_, workload)| workload)
}

/// Whether all Pods of a Deployment, `StatefulSet` or `DaemonSet` have its template. Counts of zero are omitted.
fn is_rolled_out(object: Field<'_, Value>) -> bool {
    let count = |field: &str| object.get_path(&["status", field]).json().as_u64().unwrap_or_default();
    let generation = object.get_path(&["metadata", "generation"]).json().as_u64().unwrap_or_default();

    count("observedGeneration") >= generation
        && count("updatedReplicas") >= count("replicas")
        && count("updatedNumberScheduled") >= count("currentNumberScheduled")
}

/// A `LabelSelector` as text, such as `app=web,tier in (a,b)`.
fn format_label_selector(selector: Field<'_, Value>) -> String {
    let labels = selector.get("matchLabels").json().as_object().into_iter().flatten();
    let labels = labels.filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)));

    let expressions = selector.get("matchExpressions").entries().filter_map(|expression| {
        let key = expression.get("key").as_text()?;
        let values = expression.get("values").entries().filter_map(Field::as_text);
        let values = values.collect::<Vec<_>>().join(",");
        Some(match expression.get("operator").as_text()? {
            "In" => format!("{key} in ({values})"),
            "NotIn" => format!("{key} notin ({values})"),
            "DoesNotExist" => format!("!{key}"),
            _ => key.to_owned(),
        })
    });

    labels.chain(expressions).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const DIGEST: &str = "@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

    /// A spec from words such as `app=ghcr.io/acme/app:1`.
    fn pod_spec(containers: &str) -> Value {
        let containers = containers.split(' ').map(|word| word.split_once('=').unwrap());
        let containers =
            containers.map(|(name, image)| json!({ "name": name, "image": image.replace('@', DIGEST) }));
        json!({ "containers": containers.collect::<Vec<_>>() })
    }

    fn pod(owner: &str, created: &str, containers: &str) -> Value {
        let owners = json!([{ "kind": "StatefulSet", "name": owner, "controller": true }]);
        json!({ "metadata": { "ownerReferences": owners, "creationTimestamp": created }, "spec": pod_spec(containers) })
    }

    /// The images of the next Pods. Only `corp.example` and `both.example` have rules.
    fn forecast(old: &str, new: &str, pods: &[Value], status: &Value) -> String {
        let object = |containers| json!({ "metadata": { "name": "db" }, "spec": { "template": { "spec": pod_spec(containers) } }, "status": status });
        let parse = |containers| {
            parse_workload("StatefulSet", &DocumentNode::deserialize(object(containers)).unwrap()).unwrap()
        };
        let coverage = |repository: &Repository| match repository.host() {
            "corp.example" | "both.example" => ImageCoverage::Judged,
            _ => ImageCoverage::Uncovered,
        };

        let mut template = parse(new);
        PodReplacement::new(Field::of_object(&object(old)), parse(old).uses.into_iter()).forecast_images(
            &mut template,
            pods,
            &coverage,
        );
        template.uses.iter().map(|one| one.written.replace(DIGEST, "@")).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_template_is_changed_like_its_running_pod() {
        let (app, copy) = ("a=ghcr.io/acme/app:1", "a=corp.example/gh/acme/app:1@");
        for (old, running, new, expected) in [
            (app, "a=ghcr.io/acme/app:1@", "a=ghcr.io/acme/apq:2", "ghcr.io/acme/apq:2"),
            (app, copy, app, "corp.example/gh/acme/app:1"),
            (app, copy, "a=ghcr.io/acme/app:2@", "corp.example/gh/acme/app:2@"),
            (app, copy, "a=ghcr.io/x/y:2 b=quay.io/z:1", "corp.example/gh/x/y:2 quay.io/z:1"),
            (
                app,
                "a=corp.example/other:1",
                "a=ghcr.io/acme/app:2 b=ghcr.io/b",
                "corp.example/other:2 ghcr.io/b",
            ),
            ("a=ghcr.io/acme/app:1@", copy, "a=ghcr.io/acme/app:1@", "corp.example/gh/acme/app:1@"),
            ("a=nginx", "a=corp.example/library/nginx@", "a=redis:7", "corp.example/library/redis:7"),
            ("a=auto", "a=corp.example/proxy:3@", "a=auto", "corp.example/proxy:3"),
            // Only one of two images is rewritten.
            ("a=ghcr.io/a b=ghcr.io/b", "a=corp.example/a b=ghcr.io/b", "b=ghcr.io/b:2", "ghcr.io/b:2"),
            ("a=both.example/a", "a=corp.example/a", "a=both.example/b", "both.example/b"),
            // Sidecars, and a container that the update removes.
            (
                "a=x b=y",
                "a=x b=y s=corp.example/s:1@ t=quay.io/t:1@",
                "a=x",
                "x corp.example/s:1 quay.io/t:1@",
            ),
            ("a=x", "a=x s=corp.example/s:1", "a=x s=corp.example/s:2", "x corp.example/s:2"),
        ] {
            assert_eq!(
                forecast(old, new, &[pod("db", "", running)], &Value::Null),
                expected,
                "{running}, then {new}"
            );
        }
    }

    #[test]
    fn only_the_newest_pod_of_the_workload_counts() {
        let mut deleted = pod("db", "2026-01-04T00:00:00Z", "a=x s=deleted");
        deleted["metadata"]["deletionTimestamp"] = "2026-01-05T00:00:00Z".into();
        let pods = [
            pod("db", "2026-01-02T00:00:00Z", "a=x s=new"),
            pod("db", "2026-01-01T00:00:00Z", "a=x s=old"),
            pod("other", "2026-01-03T00:00:00Z", "a=x s=other"),
            deleted,
        ];
        assert_eq!(forecast("a=x", "a=x", &pods, &Value::Null), "x new");
    }

    #[test]
    fn a_pod_of_an_earlier_template_only_explains_a_missing_rule() {
        let pods = [pod("db", "", "a=corp.example/a:1 b=corp.example/b:1 s=removed")];
        let template = "a=both.example/a:2 b=ghcr.io/b:2";
        let status = json!({ "replicas": 2, "updatedReplicas": 1 });
        assert_eq!(forecast(template, template, &pods, &status), "both.example/a:2 corp.example/b:2");
    }

    #[test]
    fn a_selector_has_labels_and_expressions() {
        let expression = |operator| json!({ "key": "k", "operator": operator, "values": ["a", "b"] });
        let expressions = ["In", "NotIn", "Exists", "DoesNotExist"].map(expression);
        let selector = json!({ "matchLabels": { "app": "web" }, "matchExpressions": expressions });
        let object = json!({ "spec": { "selector": selector } });
        let selector = Field::of_object(&object).get_path(&["spec", "selector"]);
        assert_eq!(format_label_selector(selector), "app=web,k in (a,b),k notin (a,b),k,!k");
    }
}
