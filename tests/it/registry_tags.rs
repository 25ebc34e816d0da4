//! Writing, listing and removing tags, and mounting blobs from other repositories.

use std::time::Duration;

use quorate::edge::registry::{Error as RegistryError, Untagged as UntagResult};
use quorate::edge::tags::{CandidateTag, remove_candidate as remove_candidate_tag, write_candidates};
use quorate::oci::{Digest, ImageIndex, Repository, Tag, media_type};
use quorate_bed::{Answer, Fault, FaultAction, Registry as Bed, RegistryOptions, client};

use crate::registry_support::*;

fn bed_with(change: impl FnOnce(&mut RegistryOptions)) -> Bed {
    let mut options = RegistryOptions::default();
    change(&mut options);
    Bed::start(options)
}

fn candidate(name: &str) -> CandidateTag {
    CandidateTag::new(name.parse().unwrap(), None).unwrap()
}

/// An index that a registry accepts without images.
fn index() -> ImageIndex {
    let text = format!(r#"{{"schemaVersion":2,"mediaType":"{}","manifests":[]}}"#, media_type::INDEX);
    ImageIndex::parse(text.into_bytes()).unwrap()
}

/// The digest that a tag names, read without the tested client.
fn named(bed: &Bed, tag: &str) -> Option<String> {
    let answer = client::manifest(&bed.host(), "acme/app", tag).unwrap();
    (answer.status == 200).then(|| Digest::of(&answer.body).to_string())
}

fn writes(bed: &Bed) -> Vec<String> {
    let shown = |r: &quorate_bed::Request| match &r.query {
        Some(query) => format!("{} {}?{query}", r.method, r.path),
        None => format!("{} {}", r.method, r.path),
    };
    bed.writes().iter().map(shown).collect()
}

/// Writes all tags, and returns the first error.
async fn write(bed: &Bed, tags: &[CandidateTag], index: &ImageIndex) -> Result<(), quorate::error::Error> {
    let written =
        write_candidates(&anonymous(), &repository(bed), tags, media_type::INDEX, index.bytes()).await;
    assert_eq!(written.len(), tags.len());
    written.into_iter().collect()
}

// ---- several tags at once

#[tokio::test]
async fn several_tags_are_written_in_one_request_if_possible() {
    let bed = bed_with(|options| options.tag_parameters = true);
    let (index, names) = (index(), ["one", "two", "three"]);
    let tags = names.map(candidate);
    write(&bed, &tags, &index).await.unwrap();
    let digest = index.digest();
    let put = format!("PUT /v2/acme/app/manifests/{digest}?tag=one&tag=two&tag=three");
    assert_eq!(writes(&bed), [put]);
    for name in names {
        assert_eq!(named(&bed, name), Some(digest.to_string()), "{name}");
    }
}

#[tokio::test]
async fn an_unconfirmed_tag_is_written_separately() {
    let index = index();
    let digest = index.digest();
    let with_header = |value: &str| Answer::status(201).header("OCI-Tag", value);
    // The answer of the registry to a push of both tags, and the tags that are then written one by one.
    for (answer, left) in [
        (Answer::status(201), vec!["one", "two"]),
        (with_header("one"), vec!["two"]),
        (with_header("one, two"), vec![]),
        (with_header("two").header("OCI-Tag", "one"), vec![]),
        (with_header("three"), vec!["one", "two"]),
        (with_header("../x"), vec!["one", "two"]),
        (Answer::status(400), vec!["one", "two"]),
        (Answer::status(414), vec!["one", "two"]),
        (Answer::status(500), vec!["one", "two"]),
    ] {
        let bed = open(true);
        bed.fault(Fault::new(FaultAction::Status(answer.clone())).path("?tag="));
        let tags = ["one", "two"].map(candidate);
        write(&bed, &tags, &index).await.unwrap();
        let mut alone: Vec<_> = writes(&bed).into_iter().filter(|w| !w.contains('?')).collect();
        alone.sort();
        let expected: Vec<_> = left.iter().map(|t| format!("PUT /v2/acme/app/manifests/{t}")).collect();
        assert_eq!(alone, expected, "{answer:?}");
        for tag in left {
            assert_eq!(named(&bed, tag), Some(digest.to_string()));
        }
    }
}

#[tokio::test]
async fn a_single_tag_needs_no_parameter_and_a_denied_write_is_an_error() {
    let bed = bed_with(|options| options.tag_parameters = true);
    write(&bed, &[candidate("one")], &index()).await.unwrap();
    assert_eq!(writes(&bed), ["PUT /v2/acme/app/manifests/one"]);
    bed.fault(Fault::new(say(403)).method("PUT"));
    let tags = ["two", "three"].map(candidate);
    let error = write(&bed, &tags, &index()).await.unwrap_err();
    assert!(error.to_string().contains("registry-denied"), "{error}");
    assert_eq!((named(&bed, "two"), named(&bed, "three")), (None, None));
}

#[test]
fn release_tags_are_no_candidates() {
    assert!(CandidateTag::new("latest".parse().unwrap(), None).is_err());
    assert!(CandidateTag::new("git-0123abc".parse().unwrap(), None).is_ok());
}

#[tokio::test]
async fn an_immutable_tag_that_names_the_image_is_accepted() {
    let bed = bed_with(|options| options.immutable_tags = true);
    let (index, tags) = (index(), ["one", "two"].map(candidate));
    for _ in 0..2 {
        write(&bed, &tags, &index).await.unwrap();
    }
    let other = ImageIndex::parse([index.bytes(), b"\n"].concat()).unwrap();
    let error = write(&bed, &tags, &other).await.unwrap_err();
    assert!(error.causes()[0].contains("TAG_INVALID"), "{:?}", error.causes());
    assert!(
        error.hint_text().unwrap().contains("does not allow tags to be overwritten"),
        "{:?}",
        error.hint_text()
    );
    assert_eq!(named(&bed, "one"), Some(index.digest().to_string()));
}

// ---- lists of tags

async fn listed(host: &str) -> Result<Option<Vec<String>>, RegistryError> {
    let repository: Repository = format!("{host}/acme/app").parse().unwrap();
    let tags = anonymous().list_tags(&repository).await?;
    Ok(tags.map(|tags| tags.iter().map(Tag::to_string).collect()))
}

#[tokio::test(flavor = "multi_thread")]
async fn all_pages_of_tags_are_read() {
    let bed = open(true);
    assert!(listed(&bed.host()).await.unwrap().unwrap_or_default().is_empty());
    let names: Vec<String> = (0..1005).map(|n| format!("t{n:04}")).collect();
    let index = index();
    for name in &names {
        let status =
            client::put_manifest(&bed.host(), "acme/app", name, media_type::INDEX, index.bytes()).unwrap();
        assert_eq!(status, 201);
    }
    bed.clear_log();
    assert_eq!(listed(&bed.host()).await.unwrap().unwrap(), names);
    assert_eq!(bed.log().len(), 2);
    // A page that cannot be read is neither the end of the list nor a missing list.
    for (action, expected) in [
        (say(404), "registry-refused"),
        (say(500), "registry-server-error"),
        (say(401), "registry-denied"),
        (FaultAction::Html, "registry-malformed"),
        (FaultAction::Reset, "registry-unreachable"),
    ] {
        bed.fault(Fault::new(action).path("last="));
        assert_eq!(reason(listed(&bed.host()).await), expected);
        bed.clear_faults();
    }
    assert!(bed.writes().is_empty());
}

/// Cloudflare's registry sends a link without brackets on every page.
#[tokio::test(flavor = "multi_thread")]
async fn a_list_may_have_a_link_after_its_end() {
    let (host, _) = raw_for(|target, out| {
        let (tags, last) = if target.contains("last=b") { ("", "") } else { (r#""a","b""#, "b") };
        let body = format!(r#"{{"name":"acme/app","tags":[{tags}]}}"#);
        write!(
            out,
            "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: application/json\r\n\
             Link: /v2/acme/app/tags/list?n=1000&last={last}; rel=next\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
    });
    assert_eq!(listed(&host).await.unwrap().unwrap(), ["a", "b"]);
}

#[tokio::test]
async fn malformed_lists_of_tags_are_refused() {
    let bed = open(true);
    let list = |text: &str| Answer::status(200).body("application/json", text);
    let next = |link: &str| list(r#"{"name":"acme/app","tags":["a"]}"#).header("Link", link);
    let path = "/v2/acme/app/tags/list";
    let stranger = open(true);
    let elsewhere = format!("<http://{}{path}?last=a>; rel=\"next\"", stranger.host());
    for (answer, expected) in [
        (list(r#"{"name":"acme/app","tags":["a","b"]}"#), Ok(Some(vec!["a", "b"]))),
        (list(r#"{"name":"acme/app","tags":null}"#), Ok(Some(vec![]))),
        (Answer::status(404), Ok(None)),
        (list(r#"{"tags":["a","a","../a",""],"next":null}"#), Ok(Some(vec!["a"]))),
        (list("{}"), Ok(Some(vec![]))),
        (list(r#"{"tags":"a"}"#), Err("registry-malformed")),
        (list("[]"), Err("registry-malformed")),
        (list(""), Err("registry-malformed")),
        (next("</v2/acme/app/tags/list?n=1000>; rel=next"), Err("registry-malformed")),
        (next("<?n=1&last=a>; rel=next"), Err("registry-malformed")),
        (next("</v2/acme/other/tags/list>; rel=next"), Err("registry-redirect")),
        (next(&elsewhere), Err("registry-redirect")),
        (Answer::status(302).header("Location", &elsewhere[1..30]), Err("registry-redirect")),
        (Answer::status(403), Err("registry-denied")),
        (Answer::status(418), Err("registry-refused")),
    ] {
        bed.fault(Fault::new(FaultAction::Status(answer.clone())));
        let found = listed(&bed.host()).await.map_err(|error| error.reason());
        let expected = expected.map(|tags| tags.map(|tags| tags.into_iter().map(str::to_owned).collect()));
        assert_eq!(found, expected, "{answer:?}");
        bed.clear_faults();
    }
    assert!(stranger.log().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_pages_of_tags_are_refused() {
    use std::sync::atomic::{AtomicUsize, Ordering};
    // Every page has new tags and another link. A case is the tags on a page, the
    // requested pages and the reason.
    for (size, pages, expected) in [(1, 1000, "registry-too-many"), (30_000, 4, "registry-too-many")] {
        let asked = std::sync::Arc::new(AtomicUsize::new(0));
        let count = asked.clone();
        let (host, _) = raw(move |out| {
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
        assert_eq!(reason(listed(&host).await), expected);
        assert_eq!(asked.load(Ordering::Relaxed), pages);
    }
}

// ---- removing a tag

#[tokio::test]
async fn removing_a_tag_keeps_its_manifest() {
    let bed = bed_with(|options| {
        options.tag_deletion = true;
        options.auth = bearer_auth(Duration::from_secs(300));
    });
    let subject = subject_in(&bed);
    let (registry, repository) = (known(&bed), repository(&bed));
    let tag = candidate("v1");
    let other = Digest::of(b"other");
    let found = remove_candidate_tag(&registry, &repository, &tag, other).await.unwrap();
    assert_eq!(found, UntagResult::Elsewhere(subject.digest));
    assert!(bed.writes().is_empty());
    let found = remove_candidate_tag(&registry, &repository, &tag, subject.digest).await.unwrap();
    assert_eq!(found, UntagResult::Done);
    // The manifest is pushed under its digest before the tag is removed.
    let held = format!("PUT /v2/acme/app/manifests/{}", subject.digest);
    assert_eq!(writes(&bed), [&held, "DELETE /v2/acme/app/manifests/v1"]);
    assert_eq!(registry.fetch_manifest(&repository.at_tag("v1".parse().unwrap())).await.unwrap(), None);
    assert!(registry.fetch_manifest(&repository.at_digest(subject.digest)).await.unwrap().is_some());
    assert!(!registry.list_tags(&repository).await.unwrap().unwrap().contains(tag.tag()));
    // One token covers all requests.
    assert_eq!(statuses(&bed, "GET", "/token"), [200]);
    bed.clear_log();
    let found = remove_candidate_tag(&registry, &repository, &tag, subject.digest).await.unwrap();
    assert_eq!(found, UntagResult::Absent);
    assert!(bed.writes().is_empty());
}

#[tokio::test]
async fn a_registry_may_not_support_the_removal_of_tags() {
    let bed = open(true);
    let subject = subject_in(&bed);
    let remove = async || {
        remove_candidate_tag(&anonymous(), &repository(&bed), &candidate("v1"), subject.digest).await
    };
    let UntagResult::Cannot(reply) = remove().await.unwrap() else {
        panic!("the registry cannot");
    };
    assert_eq!(reply.status, 405);
    for (code, expected) in [
        (400, None),
        (404, None),
        (501, None),
        (403, Some("registry-denied")),
        (500, Some("registry-server-error")),
    ] {
        bed.clear_log();
        bed.fault(Fault::new(say(code)).method("DELETE"));
        match (remove().await, expected) {
            (Ok(UntagResult::Cannot(reply)), None) => assert_eq!(reply.status, code),
            (Err(error), Some(reason)) => assert!(error.to_string().contains(reason), "{error}"),
            other => panic!("{code}: {other:?}"),
        }
        // One request, with the name of the tag and never with its digest.
        assert_eq!(writes(&bed)[1..], ["DELETE /v2/acme/app/manifests/v1"]);
        bed.clear_faults();
    }
    assert_eq!(named(&bed, "v1"), Some(subject.digest.to_string()));
}

#[tokio::test]
async fn the_result_of_a_removal_is_checked() {
    // The registry confirms and does nothing. Or it removes the manifest, too, and refuses it afterwards.
    let gone = [
        Fault::new(say(404)).method("HEAD").path("/manifests/sha256:"),
        Fault::new(say(403)).method("PUT").path("/manifests/sha256:").skip(1),
    ];
    for (faults, says) in [
        (vec![Fault::new(say(202)).method("DELETE")], "it still exists"),
        (gone.to_vec(), "does not accept it again"),
    ] {
        let bed = bed_with(|options| options.tag_deletion = true);
        let subject = subject_in(&bed);
        for fault in faults {
            bed.fault(fault);
        }
        let error = remove_candidate_tag(&anonymous(), &repository(&bed), &candidate("v1"), subject.digest)
            .await
            .unwrap_err();
        assert!(error.to_string().contains("registry-malformed"), "{error}");
        assert!(error.causes()[0].contains(says), "{:?}", error.causes());
    }
}

#[tokio::test]
async fn a_manifest_that_is_removed_with_its_tag_is_pushed_again() {
    let bed =
        bed_with(|options| (options.tag_deletion, options.tag_deletion_removes_manifest) = (true, true));
    let (subject, registry, repository) = (subject_in(&bed), anonymous(), repository(&bed));
    attach(&registry, &bed, &subject, "a").await;
    let found = remove_candidate_tag(&registry, &repository, &candidate("v1"), subject.digest).await.unwrap();
    assert_eq!(found, UntagResult::Done);
    assert_eq!(named(&bed, "v1"), None);
    assert_eq!(named(&bed, &subject.digest.to_string()), Some(subject.digest.to_string()));
    assert_eq!(collected(&anonymous(), &bed, &subject, &[]).await.unwrap(), ["a"]);
}

#[tokio::test]
async fn a_token_service_may_have_no_tokens_for_removal() {
    let bed = bed_with(|options| {
        options.tag_deletion = true;
        options.auth = bearer_auth(Duration::from_secs(300));
    });
    let subject = subject_in(&bed);
    // Quay only has tokens to pull and to push, and push access includes the removal of tags.
    let unknown = Answer::status(400).body("application/json", r#"{"error":"Unable to decode actions"}"#);
    bed.fault(Fault::new(FaultAction::Status(unknown)).path("delete"));
    bed.fault(Fault::new(say(202)).method("DELETE"));
    bed.fault(Fault::new(say(404)).method("HEAD").path("/manifests/v1"));
    let found = remove_candidate_tag(&known(&bed), &repository(&bed), &candidate("v1"), subject.digest).await;
    assert_eq!(found.unwrap(), UntagResult::Done);
}

// ---- blobs from other repositories

#[tokio::test]
async fn a_blob_is_mounted_if_the_registry_supports_that() {
    for mount in [true, false] {
        let bed = bed_with(|options| {
            options.mount = mount;
            options.auth = bearer_auth(Duration::from_secs(300));
        });
        let registry = known(&bed);
        let from: Repository = format!("{}/acme/base", bed.host()).parse().unwrap();
        let into = repository(&bed);
        let digest = registry.push_blob(&from, b"content".to_vec()).await.unwrap();
        bed.clear_log();
        assert_eq!(registry.mount_blob(&into, &from, digest).await.unwrap(), mount);
        // One token for the mount covers both repositories.
        assert_eq!(statuses(&bed, "GET", "/token"), [200]);
        let asked = format!("POST /v2/acme/app/blobs/uploads/?mount={digest}&from=acme/base");
        assert_eq!(*writes(&bed).last().unwrap(), asked);
        if mount {
            assert_eq!(registry.fetch_blob(&into, digest, Some(7), 7).await.unwrap().unwrap(), b"content");
        } else {
            assert_eq!(registry.push_blob(&into, b"content".to_vec()).await.unwrap(), digest);
        }
    }
}

#[tokio::test]
async fn a_blob_that_is_not_mounted_must_be_uploaded() {
    let bed = open(true);
    let digest = Digest::of(b"content");
    let lie = Answer::status(201).header("Docker-Content-Digest", &Digest::of(b"other").to_string());
    let other: Repository = "other.example/acme/base".parse().unwrap();
    let near: Repository = format!("{}/acme/base", bed.host()).parse().unwrap();
    for (answer, from, expected) in [
        (Answer::status(201), &near, Ok(true)),
        (Answer::status(202), &near, Ok(false)),
        (Answer::status(400), &near, Ok(false)),
        (Answer::status(401).header("WWW-Authenticate", "Basic realm=\"x\""), &near, Ok(false)),
        (Answer::status(403), &near, Ok(false)),
        (Answer::status(405), &near, Ok(false)),
        (Answer::status(201), &other, Ok(false)),
        (lie, &near, Err("registry-digest-mismatch")),
        // The blob is uploaded instead, and the upload reports the error.
        (Answer::status(500), &near, Ok(false)),
        (Answer::status(302).header("Location", "/"), &near, Ok(false)),
    ] {
        bed.clear_log();
        bed.fault(Fault::new(FaultAction::Status(answer.clone())));
        let found = anonymous().mount_blob(&repository(&bed), from, digest).await;
        assert_eq!(found.map_err(|error| error.reason()), expected, "{answer:?}");
        if from == &other {
            assert!(bed.log().is_empty(), "another host has nothing to mount from");
        }
        bed.clear_faults();
    }
}
