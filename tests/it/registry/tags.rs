//! Writing, listing and removing tags, and mounting blobs from other repositories.

use std::time::Duration;

use quorate_bed::{CannedResponse, Fault, FaultAction, Registry as Bed, RegistryOptions, client};
use quorate_clients::registry::tag_writer::{CandidateTag, TagRemover, write_candidate_tags};
use quorate_clients::registry::{RegistryError, UntagResult};
use quorate_types::error::Error;
use quorate_types::oci::media_type;
use quorate_types::oci::{Digest, ImageIndex, Repository, Tag};

use super::support::*;

fn start_registry_with(change: impl FnOnce(&mut RegistryOptions)) -> Bed {
    let mut options = RegistryOptions::default();
    change(&mut options);
    Bed::start(options)
}

fn candidate_tag(name: &str) -> CandidateTag {
    CandidateTag::new(name.parse().unwrap(), None).unwrap()
}

/// An index that a registry accepts without images.
fn empty_index() -> ImageIndex {
    let text = format!(r#"{{"schemaVersion":2,"mediaType":"{}","manifests":[]}}"#, media_type::INDEX);
    ImageIndex::parse(text.into_bytes()).unwrap()
}

/// The digest that a tag names, read without the tested client.
fn tag_digest(bed: &Bed, tag: &str) -> Option<String> {
    let answer = client::get_manifest(&bed.host(), "acme/app", tag).unwrap();
    (answer.status == 200).then(|| Digest::of(&answer.body).to_string())
}

fn list_writes(bed: &Bed) -> Vec<String> {
    let shown = |r: &quorate_bed::RecordedRequest| match &r.query {
        Some(query) => format!("{} {}?{query}", r.method, r.path),
        None => format!("{} {}", r.method, r.path),
    };
    bed.writes().iter().map(shown).collect()
}

/// Writes all tags, and returns the first error.
async fn write_tags(
    bed: &Bed,
    tags: &[CandidateTag],
    index: &ImageIndex,
) -> Result<(), quorate_types::error::Error> {
    let written =
        write_candidate_tags(&anonymous_client(), &repository(bed), tags, media_type::INDEX, index.bytes())
            .await
            .results;
    assert_eq!(written.len(), tags.len());
    written.into_iter().collect()
}

// ---- several tags at once

#[tokio::test]
async fn a_failed_write_of_several_tags_leaves_a_taken_version_alone() {
    let bed = start_registry_with(|options| options.tag_parameters = true);
    let release = quorate_support::build_image("amd64", "release");
    release.push_with_authorization(None, &bed.host(), "acme/app", "1.4.2").unwrap();
    let index = empty_index();

    for (version, is_free) in [("1.4.2", false), ("1.4.3", true)] {
        // The first read comes before the write of the other job.
        bed.add_fault(Fault::manifest_unknown().path(version).times(1));
        bed.add_fault(Fault::status(502).method("PUT").times(1));

        let written = write_tags(&bed, &["git-1", version].map(candidate_tag), &index).await;

        assert_eq!(
            written.err().map(|error| error.kind()),
            (!is_free).then_some(quorate_types::error::ErrorKind::No)
        );
        let expected = if is_free { index.digest().to_string() } else { release.manifest_digest.clone() };
        assert_eq!(tag_digest(&bed, version), Some(expected));
    }
}

#[tokio::test]
async fn several_tags_are_written_in_one_request_if_possible() {
    let bed = start_registry_with(|options| options.tag_parameters = true);
    let (index, names) = (empty_index(), ["one", "two", "three"]);
    let tags = names.map(candidate_tag);
    write_tags(&bed, &tags, &index).await.unwrap();
    let digest = index.digest();
    let put = format!("PUT /v2/acme/app/manifests/{digest}?tag=one&tag=two&tag=three");
    assert_eq!(list_writes(&bed), [put]);
    for name in names {
        assert_eq!(tag_digest(&bed, name), Some(digest.to_string()), "{name}");
    }
}

#[tokio::test]
async fn an_unconfirmed_tag_is_written_separately() {
    let index = empty_index();
    let digest = index.digest();
    let with_header = |value: &str| CannedResponse::status(201).header("OCI-Tag", value);
    // The answer of the registry to a push of both tags, and the tags that are then written one by one.
    for (answer, left) in [
        (CannedResponse::status(201), vec!["one", "two"]),
        (with_header("one"), vec!["two"]),
        (with_header("one, two"), vec![]),
        (with_header("two").header("OCI-Tag", "one"), vec![]),
        (with_header("three"), vec!["one", "two"]),
        (with_header("../x"), vec!["one", "two"]),
        (CannedResponse::status(400), vec!["one", "two"]),
        (CannedResponse::status(414), vec!["one", "two"]),
        (CannedResponse::status(500), vec!["one", "two"]),
    ] {
        let bed = start_registry(true);
        bed.add_fault(Fault::new(FaultAction::Status(answer.clone())).path("?tag="));
        let tags = ["one", "two"].map(candidate_tag);
        write_tags(&bed, &tags, &index).await.unwrap();
        let mut alone: Vec<_> = list_writes(&bed).into_iter().filter(|w| !w.contains('?')).collect();
        alone.sort();
        let expected: Vec<_> = left.iter().map(|t| format!("PUT /v2/acme/app/manifests/{t}")).collect();
        assert_eq!(alone, expected, "{answer:?}");
        for tag in left {
            assert_eq!(tag_digest(&bed, tag), Some(digest.to_string()));
        }
    }
}

#[tokio::test]
async fn a_single_tag_needs_no_parameter_and_a_denied_write_is_an_error() {
    let bed = start_registry_with(|options| options.tag_parameters = true);
    write_tags(&bed, &[candidate_tag("one")], &empty_index()).await.unwrap();
    assert_eq!(list_writes(&bed), ["PUT /v2/acme/app/manifests/one"]);
    bed.add_fault(Fault::new(respond_with(403)).method("PUT"));
    let tags = ["two", "three"].map(candidate_tag);
    let error = write_tags(&bed, &tags, &empty_index()).await.unwrap_err();
    assert!(error.to_string().contains("registry-denied"), "{error}");
    assert_eq!((tag_digest(&bed, "two"), tag_digest(&bed, "three")), (None, None));
}

#[test]
fn release_tags_are_no_candidates() {
    assert!(CandidateTag::new("latest".parse().unwrap(), None).is_err());
    assert!(CandidateTag::new("git-0123abc".parse().unwrap(), None).is_ok());
}

#[tokio::test]
async fn an_immutable_tag_that_names_the_image_is_accepted() {
    let bed = start_registry_with(|options| options.immutable_tags = true);
    let (index, tags) = (empty_index(), ["one", "two"].map(candidate_tag));
    for _ in 0..2 {
        write_tags(&bed, &tags, &index).await.unwrap();
    }
    let other = ImageIndex::parse([index.bytes(), b"\n"].concat()).unwrap();
    let error = write_tags(&bed, &tags, &other).await.unwrap_err();
    assert!(error.causes()[0].contains("TAG_INVALID"), "{:?}", error.causes());
    assert!(
        error.hint_text().unwrap().contains("does not allow tags to be overwritten"),
        "{:?}",
        error.hint_text()
    );
    assert_eq!(tag_digest(&bed, "one"), Some(index.digest().to_string()));
}

// ---- lists of tags

async fn list_tag_names(host: &str) -> Result<Option<Vec<String>>, RegistryError> {
    let repository: Repository = format!("{host}/acme/app").parse().unwrap();
    let tags = anonymous_client().list_tags(&repository).await?;
    Ok(tags.map(|tags| tags.iter().map(Tag::to_string).collect()))
}

#[tokio::test(flavor = "multi_thread")]
async fn all_pages_of_tags_are_read() {
    let bed = start_registry(true);
    assert!(list_tag_names(&bed.host()).await.unwrap().unwrap_or_default().is_empty());
    let names: Vec<String> = (0..1005).map(|n| format!("t{n:04}")).collect();
    let index = empty_index();
    for name in &names {
        let status =
            client::put_manifest(&bed.host(), "acme/app", name, media_type::INDEX, index.bytes()).unwrap();
        assert_eq!(status, 201);
    }
    bed.clear_requests();
    assert_eq!(list_tag_names(&bed.host()).await.unwrap().unwrap(), names);
    assert_eq!(bed.requests().len(), 2);
    // A page that cannot be read is neither the end of the list nor a missing list.
    for (action, expected) in [
        (respond_with(404), "registry-refused"),
        (respond_with(405), "registry-malformed"),
        (respond_with(500), "registry-server-error"),
        (respond_with(401), "registry-denied"),
        (FaultAction::Html, "registry-malformed"),
        (FaultAction::Reset, "registry-unreachable"),
    ] {
        bed.add_fault(Fault::new(action).path("last="));
        assert_eq!(error_reason(list_tag_names(&bed.host()).await), expected);
        bed.clear_faults();
    }
    assert!(bed.writes().is_empty());
}

/// Amazon ECR refuses a tag in `last`.
#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_of_a_guessed_page_ends_the_list() {
    let bed = start_registry(true);
    let names: Vec<String> = (0..50).map(|number| format!("t{number:02}")).collect();
    let page =
        CannedResponse::status(200).body("application/json", serde_json::json!({"tags": names}).to_string());

    for (status, expected) in [
        (405, Ok(Some(names.clone()))),
        (400, Ok(Some(names.clone()))),
        (403, Err("registry-denied")),
        (404, Err("registry-refused")),
        (500, Err("registry-server-error")),
    ] {
        bed.add_fault(Fault::new(respond_with(status)).path("last="));
        bed.add_fault(Fault::new(FaultAction::Status(page.clone())).path("tags/list"));
        assert_eq!(list_tag_names(&bed.host()).await.map_err(|error| error.reason()), expected, "{status}");
        bed.clear_faults();
    }
}

/// Cloudflare's registry sends a link without brackets on every page.
#[tokio::test(flavor = "multi_thread")]
async fn a_list_may_have_a_link_after_its_end() {
    let (host, _) = start_raw_server_by_path(|target, out| {
        let (tags, last) = if target.contains("last=b") { ("", "") } else { (r#""a","b""#, "b") };
        let body = format!(r#"{{"name":"acme/app","tags":[{tags}]}}"#);
        write!(
            out,
            "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: application/json\r\n\
             Link: /v2/acme/app/tags/list?n=1000&last={last}; rel=next\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
    });
    assert_eq!(list_tag_names(&host).await.unwrap().unwrap(), ["a", "b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_page_with_a_link_does_not_end_a_list() {
    let bed = start_registry(true);
    let page = |tags: &[&str]| {
        CannedResponse::status(200).body("application/json", serde_json::json!({"tags": tags}).to_string())
    };
    let linked = |tags: &[&str], next: &str| page(tags).header("Link", &format!("<{next}>; rel=next"));

    for (pages, expected) in [
        (vec![linked(&["a"], "?p=1"), linked(&[], "?p=2"), linked(&[], "?p=3"), page(&["b"])], Ok("a b")),
        (vec![linked(&[], "?p=1"), page(&["a"])], Ok("a")),
        (vec![linked(&["a"], "?p=1"), linked(&[], "?p=1")], Ok("a")),
        (vec![linked(&[], "?p=1"), CannedResponse::status(400)], Err("registry-refused")),
        (vec![linked(&[], "/v2/acme/other/tags/list")], Err("registry-redirect")),
    ] {
        for page in pages {
            bed.add_fault(Fault::new(FaultAction::Status(page)).times(1));
        }
        let found = list_tag_names(&bed.host()).await.map(|tags| tags.unwrap().join(" "));
        assert_eq!(found.as_deref().map_err(RegistryError::reason), expected);
    }
}

/// Starts a registry with these sorted tags, and at most `page_size` of them in a page. Each page has these `headers`.
fn start_paging_server(
    names: Vec<String>,
    page_size: usize,
    headers: &'static str,
    knows_last: bool,
) -> String {
    let (host, _) = start_raw_server_by_path(move |target, out| {
        let last = target.split_once("last=").filter(|_| knows_last).map_or("", |(_, last)| last);
        let page: Vec<_> = names.iter().filter(|name| name.as_str() > last).take(page_size).collect();
        let body = serde_json::json!({"tags": page}).to_string();
        write!(
            out,
            "HTTP/1.1 200 OK\r\nConnection: close\r\n{headers}Content-Length: {}\r\n\r\n{body}",
            body.len()
        )
    });
    host
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_page_without_a_usable_link_is_continued() {
    let names = |count: usize| (0..count).map(|number| format!("t{number:04}")).collect::<Vec<_>>();
    let other_path = "Link: </artifactory/api/docker/v2/app/tags/list?last=x>; rel=\"next\"\r\n";

    for (count, page_size, headers) in
        [(2005, 1000, ""), (1000, 1000, ""), (230, 100, ""), (20, 7, other_path)]
    {
        let host = start_paging_server(names(count), page_size, headers, true);
        assert_eq!(list_tag_names(&host).await.unwrap(), Some(names(count)), "{count} {page_size}");
    }

    // Without `last`, only a list that is not cut off is whole.
    let unpaged = start_paging_server(names(1100), usize::MAX, "", false);
    assert_eq!(list_tag_names(&unpaged).await.unwrap(), Some(names(1100)));
    let cut_off = start_paging_server(names(1100), 1000, "", false);
    assert_eq!(error_reason(list_tag_names(&cut_off).await), "registry-malformed");
}

#[tokio::test]
async fn malformed_lists_of_tags_are_refused() {
    let bed = start_registry(true);
    let list = |text: &str| CannedResponse::status(200).body("application/json", text);
    let next = |link: &str| list(r#"{"name":"acme/app","tags":["a"]}"#).header("Link", link);
    let path = "/v2/acme/app/tags/list";
    let stranger = start_registry(true);
    let elsewhere = format!("<http://{}{path}?last=a>; rel=\"next\"", stranger.host());
    for (answer, expected) in [
        (list(r#"{"name":"acme/app","tags":["a","b"]}"#), Ok(Some(vec!["a", "b"]))),
        (list(r#"{"name":"acme/app","tags":null}"#), Ok(Some(vec![]))),
        (CannedResponse::registry_error(404, "NAME_UNKNOWN"), Ok(None)),
        (CannedResponse::proxy_not_found(), Err("registry-unreachable")),
        (list(r#"{"tags":["a","a","../a",""],"next":null}"#), Ok(Some(vec!["a"]))),
        (list("{}"), Ok(Some(vec![]))),
        (list(r#"{"tags":"a"}"#), Err("registry-malformed")),
        (list("[]"), Err("registry-malformed")),
        (list(""), Err("registry-malformed")),
        (next("</v2/acme/app/tags/list?n=1000>; rel=next"), Err("registry-malformed")),
        (next("<?n=1&last=a>; rel=next"), Err("registry-malformed")),
        (next("</v2/acme/other/tags/list>; rel=next"), Err("registry-redirect")),
        (next(&elsewhere), Err("registry-redirect")),
        (CannedResponse::status(302).header("Location", &elsewhere[1..30]), Err("registry-redirect")),
        (CannedResponse::status(403), Err("registry-denied")),
        (CannedResponse::status(418), Err("registry-refused")),
    ] {
        bed.add_fault(Fault::new(FaultAction::Status(answer.clone())));
        let found = list_tag_names(&bed.host()).await.map_err(|error| error.reason());
        let expected = expected.map(|tags| tags.map(|tags| tags.into_iter().map(str::to_owned).collect()));
        assert_eq!(found, expected, "{answer:?}");
        bed.clear_faults();
    }
    assert!(stranger.requests().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_pages_of_tags_are_refused() {
    use std::sync::atomic::{AtomicUsize, Ordering};
    // Every page has another link. A case is the tags on a page, the
    // requested pages and the reason.
    for (size, pages, expected) in
        [(0, 1000, "registry-too-many"), (1, 1000, "registry-too-many"), (30_000, 4, "registry-too-many")]
    {
        let asked = std::sync::Arc::new(AtomicUsize::new(0));
        let count = asked.clone();
        let (host, _) = start_raw_server(move |out| {
            let page = count.fetch_add(1, Ordering::Relaxed);
            let tags: Vec<_> = (0..size).map(|n| format!("\"t{page}-{n}\"")).collect();
            let body = format!(r#"{{"tags":[{}]}}"#, tags.join(","));
            write!(
                out,
                "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: application/json\r\n\
                 Link: <?last=t{page}>; rel=\"next\"\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            )
        });
        assert_eq!(error_reason(list_tag_names(&host).await), expected);
        assert_eq!(asked.load(Ordering::Relaxed), pages);
    }
}

// ---- removing a tag

#[tokio::test]
async fn removing_a_tag_keeps_its_manifest() {
    let bed = start_registry_with(|options| {
        options.tag_deletion = true;
        options.auth = bearer_auth(Duration::from_secs(300));
    });
    let subject = push_subject(&bed);
    let (registry, repository) = (logged_in_client(&bed), repository(&bed));
    let tag = candidate_tag("v1");
    let other = Digest::of(b"other");
    let found = TagRemover::new(&registry, &repository).remove_candidate_tag(&tag, other).await.unwrap();
    assert_eq!(found, UntagResult::Elsewhere(subject.digest));
    let found =
        TagRemover::new(&registry, &repository).remove_candidate_tag(&tag, subject.digest).await.unwrap();
    assert_eq!(found, UntagResult::Done);
    // The manifest is pushed under its digest before the tag is removed.
    let held = format!("PUT /v2/acme/app/manifests/{}", subject.digest);
    assert!(list_writes(&bed).ends_with(&[held, "DELETE /v2/acme/app/manifests/v1".to_owned()]));
    assert_eq!(registry.fetch_manifest(&repository.at_tag("v1".parse().unwrap())).await.unwrap(), None);
    assert!(registry.fetch_manifest(&repository.at_digest(subject.digest)).await.unwrap().is_some());
    assert_eq!(registry.list_tags(&repository).await.unwrap().unwrap(), [].into());
    // One token covers all requests.
    assert_eq!(response_statuses(&bed, "GET", "/token"), [200]);
    let found =
        TagRemover::new(&registry, &repository).remove_candidate_tag(&tag, subject.digest).await.unwrap();
    assert_eq!(found, UntagResult::Absent);
}

/// Tries to remove the only tag of a repository, and checks that the repository is unchanged.
async fn remove_in_vain(bed: &Bed) -> Result<UntagResult, Error> {
    let (subject, registry, repository) = (push_subject(bed), anonymous_client(), repository(bed));
    let tag = candidate_tag("v1");
    let result = TagRemover::new(&registry, &repository).remove_candidate_tag(&tag, subject.digest).await;

    assert_eq!(tag_digest(bed, "v1"), Some(subject.digest.to_string()));
    assert_eq!(registry.list_tags(&repository).await.unwrap().unwrap(), [tag.tag().clone()].into());
    assert!(!list_writes(bed).contains(&"DELETE /v2/acme/app/manifests/v1".to_owned()));
    result
}

#[tokio::test]
async fn each_form_of_an_impossible_removal_changes_nothing() {
    for status in [202, 400, 403, 404, 405, 412, 501] {
        let bed = start_registry(true);
        bed.add_fault(Fault::status(status).method("DELETE"));
        let result = remove_in_vain(&bed).await.unwrap();
        assert!(
            matches!(&result, UntagResult::Cannot(reply) if reply.status == status),
            "{status}: {result:?}"
        );
    }
}

/// Only the deletion of an existing tag tells such a registry from Quay.
#[tokio::test]
async fn a_registry_that_finds_nothing_to_delete_keeps_one_probe() {
    let bed = start_registry(true);
    let (subject, registry, repository) = (push_subject(&bed), anonymous_client(), repository(&bed));
    bed.add_fault(Fault::manifest_unknown().method("DELETE"));

    for _ in 0..2 {
        let result = TagRemover::new(&registry, &repository)
            .remove_candidate_tag(&candidate_tag("v1"), subject.digest)
            .await
            .unwrap();
        assert!(matches!(&result, UntagResult::Cannot(reply) if reply.status == 404), "{result:?}");
        assert_eq!(registry.list_tags(&repository).await.unwrap().unwrap().len(), 2);
    }
    assert_eq!(tag_digest(&bed, "v1"), Some(subject.digest.to_string()));
    assert!(!list_writes(&bed).contains(&"DELETE /v2/acme/app/manifests/v1".to_owned()));
}

#[tokio::test]
async fn an_outage_does_not_show_that_a_removal_is_impossible() {
    let bed = start_registry_with(|options| options.tag_deletion = true);
    bed.add_fault(Fault::status(500).method("DELETE"));
    let error = remove_in_vain(&bed).await.unwrap_err();
    assert!(error.to_string().contains("registry-server-error"), "{error}");
}

#[tokio::test]
async fn a_tag_stays_if_its_manifest_would_go_with_it() {
    let bed = start_registry_with(|options| {
        (options.tag_deletion, options.tag_deletion_removes_manifest) = (true, true);
    });
    let result = remove_in_vain(&bed).await.unwrap();
    assert!(
        matches!(&result, UntagResult::Cannot(reply) if reply.text.contains("with its tag")),
        "{result:?}"
    );
}

#[tokio::test]
async fn a_registry_may_delete_only_tags() {
    let bed = start_registry_with(|options| options.tag_deletion = true);
    let (subject, registry, repository) = (push_subject(&bed), anonymous_client(), repository(&bed));
    bed.add_fault(Fault::status(405).method("DELETE").path("/manifests/sha256:"));

    // The first probe cannot remove its tag, so the second one does.
    bed.add_fault(Fault::status(500).method("DELETE").path(".probe").skip(1).times(4));
    let tag = candidate_tag("v1");
    TagRemover::new(&registry, &repository).remove_candidate_tag(&tag, subject.digest).await.unwrap_err();
    assert_eq!(registry.list_tags(&repository).await.unwrap().unwrap().len(), 2);

    assert_eq!(
        TagRemover::new(&registry, &repository).remove_candidate_tag(&tag, subject.digest).await.unwrap(),
        UntagResult::Done
    );
    assert_eq!(registry.list_tags(&repository).await.unwrap().unwrap(), [].into());
}

// ---- blobs from other repositories

#[tokio::test]
async fn a_blob_is_mounted_if_the_registry_supports_that() {
    for mount in [true, false] {
        let bed = start_registry_with(|options| {
            options.mount = mount;
            options.auth = bearer_auth(Duration::from_secs(300));
        });
        let registry = logged_in_client(&bed);
        let from: Repository = format!("{}/acme/base", bed.host()).parse().unwrap();
        let into = repository(&bed);
        let digest = registry.push_blob(&from, b"content".to_vec()).await.unwrap();
        bed.clear_requests();
        assert_eq!(registry.mount_blob(&into, &from, digest).await.unwrap(), mount);
        // One token for the mount covers both repositories.
        assert_eq!(response_statuses(&bed, "GET", "/token"), [200]);
        let asked = format!("POST /v2/acme/app/blobs/uploads/?mount={digest}&from=acme/base");
        assert_eq!(*list_writes(&bed).last().unwrap(), asked);
        if mount {
            assert_eq!(registry.fetch_blob(&into, digest, Some(7), 7).await.unwrap().unwrap(), b"content");
        } else {
            assert_eq!(registry.push_blob(&into, b"content".to_vec()).await.unwrap(), digest);
        }
    }
}

#[tokio::test]
async fn a_blob_that_is_not_mounted_must_be_uploaded() {
    let bed = start_registry(true);
    let digest = Digest::of(b"content");
    let lie = CannedResponse::status(201).header("Docker-Content-Digest", &Digest::of(b"other").to_string());
    let other: Repository = "other.example/acme/base".parse().unwrap();
    let near: Repository = format!("{}/acme/base", bed.host()).parse().unwrap();
    for (answer, from, expected) in [
        (CannedResponse::status(201), &near, Ok(true)),
        (CannedResponse::status(202), &near, Ok(false)),
        (CannedResponse::status(400), &near, Ok(false)),
        (CannedResponse::status(401).header("WWW-Authenticate", "Basic realm=\"x\""), &near, Ok(false)),
        (CannedResponse::status(403), &near, Ok(false)),
        (CannedResponse::status(405), &near, Ok(false)),
        (CannedResponse::status(201), &other, Ok(false)),
        (lie, &near, Err("registry-digest-mismatch")),
        // The blob is uploaded instead, and the upload reports the error.
        (CannedResponse::status(500), &near, Ok(false)),
        (CannedResponse::status(302).header("Location", "/"), &near, Ok(false)),
    ] {
        bed.clear_requests();
        bed.add_fault(Fault::new(FaultAction::Status(answer.clone())));
        let found = anonymous_client().mount_blob(&repository(&bed), from, digest).await;
        assert_eq!(found.map_err(|error| error.reason()), expected, "{answer:?}");
        if from == &other {
            assert!(bed.requests().is_empty(), "another host has nothing to mount from");
        }
        bed.clear_faults();
    }
}
