//! Lists the tags of a repository (distribution-spec, "Listing Tags").

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_types::limits::{MAX_LISTED_TAGS, MAX_MANIFEST_BYTES};
use quorate_types::oci::{Reference, Repository, Tag, TagOrDigest};
use reqwest::Method;
use serde::Deserialize;

use super::pages::Pagination;
use super::tag_page_size::{USUAL_PAGE_SIZE, choose_page_size};
use crate::registry::Registry;
use crate::registry::error::RegistryError;
use crate::registry::transport::host::{Access, RegistryHost};
use crate::registry::transport::queues::CheckedTagList;
use crate::registry::transport::request::{FollowRedirects, HttpCaches, RegistryRequest};
use crate::registry::transport::response::Presence;

/// Some registries return fewer tags than requested. Their own page sizes are multiples of this number.
/// For Quay, see <https://github.com/deitch/docker_registry2/issues/56>.
const PAGE_SIZE_UNIT: usize = 50;
/// The most pages of a tag list, unless the requested page size needs more for [`MAX_LISTED_TAGS`].
const MAX_TAG_PAGES: usize = 1000;
/// The time limit for a request that can only lead to a note.
const NOTE_TIMEOUT: Duration = Duration::from_secs(2);

/// A page of tags. distribution returns `null` for an empty list
/// (<https://github.com/distribution/distribution/issues/1186>).
#[derive(Deserialize)]
#[serde(expecting = "an object with `tags`")]
struct RawTagPage {
    tags: Option<Vec<String>>,
}

impl Registry {
    /// Lists the tags of a repository. `Ok(None)` only if the repository is known to be absent.
    ///
    /// # Errors
    /// [`RegistryError::TooMany`] after 1,000 pages or 100,000 tags.
    pub async fn list_tags(&self, repository: &Repository) -> Result<Option<BTreeSet<Tag>>, RegistryError> {
        match self.snapshot() {
            Some(snapshot) => Box::pin(snapshot.list_tags(self, repository)).await,
            None => self.request_tag_list(repository).await,
        }
    }

    pub(in crate::registry) async fn request_tag_list(
        &self,
        repository: &Repository,
    ) -> Result<Option<BTreeSet<Tag>>, RegistryError> {
        let repository = &*self.locate_reads(repository);
        let host = self.host_for(repository)?;
        let path = repository.path();
        let list_name = format!("tags of {repository}");
        let begin_list = |page_size: usize| {
            let pages = Pagination::new(new_list_request(&host, path, page_size)?, list_name.clone());
            Ok::<_, RegistryError>(pages.with_max_pages(MAX_TAG_PAGES.max(MAX_LISTED_TAGS / page_size + 1)))
        };

        let mut page_size = choose_page_size(&host, repository);
        let mut pages = begin_list(page_size)?;
        let mut listed = BTreeSet::new();
        let mut is_page_guessed = false;
        let mut are_links_unusable = false;
        let mut was_page_empty = false;
        while let Some(request) = pages.next_request()? {
            let request_line = request.request_line(&host);
            let malformed =
                |problem: String| RegistryError::Malformed { request_line: request_line.clone(), problem };
            let response = match self.send(&host, request).await {
                Ok(response) => match response.presence {
                    Presence::Found => Ok(response),
                    Presence::Absent(_) if pages.is_first_page() => return Ok(None),
                    _ => Err(self.error_for_response(&host, path, request_line.clone(), &response).await),
                },
                failure => failure,
            };
            let response = match response {
                Err(error) if is_page_guessed && is_refusal_of_cursor(&error) => break,
                // Callers take this error for a registry without lists of tags, which only the first page can show.
                Err(error) if error.is_unsupported() && !pages.is_first_page() => {
                    return Err(malformed(format!("the next page of the tags is refused: {error}")));
                }
                response => response?,
            };

            // This request may have got the first challenge of the run, and with it a cached page.
            if pages.is_first_page() && page_size == USUAL_PAGE_SIZE {
                page_size = choose_page_size(&host, repository);
                if page_size != USUAL_PAGE_SIZE {
                    pages = begin_list(page_size)?;
                    continue;
                }
            }

            let page: RawTagPage = serde_json::from_slice(&response.body)
                .map_err(|error| malformed(format!("not a list of tags: {error}")))?;
            let names = page.tags.unwrap_or_default();
            let follows_empty_page = std::mem::replace(&mut was_page_empty, names.is_empty());
            let Some(last_name) = names.last() else {
                // A registry that filters its pages can have more tags after an empty one.
                if are_links_unusable || pages.links_back(&response, &request_line) {
                    break;
                }
                pages.follow_next_link(&response, &request_line)?;
                is_page_guessed = false;
                continue;
            };

            let count_before = listed.len();
            // Names that are not valid tags are skipped, because they cannot be requested.
            listed.extend(names.iter().filter_map(|name| name.parse::<Tag>().ok()));
            if listed.len() > MAX_LISTED_TAGS {
                return Err(RegistryError::TooMany { what: list_name, limit: MAX_LISTED_TAGS });
            }

            let has_new_tags = listed.len() > count_before;
            let may_be_full = names.len() == page_size || names.len().is_multiple_of(PAGE_SIZE_UNIT);
            let has_link = pages.follow_next_link(&response, &request_line);
            is_page_guessed = matches!(has_link, Ok(false));
            are_links_unusable = has_link.is_err();
            match has_link {
                // Cloudflare's registry links from its last page, which is empty, to the start of the list.
                _ if follows_empty_page && !has_new_tags => break,
                Ok(true) if has_new_tags => {}
                // `Link` is optional (<https://github.com/opencontainers/distribution-spec/pull/470>).
                // Artifactory's virtual repositories link to another path
                // (<https://jfrog.atlassian.net/browse/RTFACT-18971>).
                Ok(false) if has_new_tags && may_be_full => pages.continue_after(last_name),
                Err(_) if has_new_tags => pages.continue_after(last_name),
                Ok(false) if names.len() == page_size => {
                    return Err(malformed(
                        "a full page has no link, and `last` does not lead further".to_owned(),
                    ));
                }
                Err(unusable_link) => return Err(unusable_link),
                // A page without new tags ends the list. Otherwise a link back to the first page would be a loop.
                Ok(_) => break,
            }
        }

        Ok(Some(listed))
    }

    /// Fails if the registry lists a tag whose read has found nothing. That read began at `asked_at`.
    pub(super) async fn require_unlisted(
        &self,
        reference: &Reference,
        asked_at: Instant,
    ) -> Result<(), RegistryError> {
        let Reference { repository, target: TagOrDigest::Tag(tag) } = reference else { return Ok(()) };
        let host = self.host_for(repository)?;
        let queues = self.queues_for(&host);
        let mut checked = queues.checked_tags.lock().await;

        let is_current =
            |list: &CheckedTagList| list.repository == *repository && list.requested_at >= asked_at;
        if !checked.as_ref().is_some_and(is_current) {
            let requested_at = Instant::now();
            let tags = match self.list_tags(repository).await {
                // A pull needs no list of tags, so a registry without one, or a login without that right, is no error.
                Err(error) if error.is_unsupported() || matches!(error, RegistryError::Denied { .. }) => None,
                tags => tags?,
            };
            let tags = tags.unwrap_or_default();
            *checked = Some(CheckedTagList { repository: repository.clone(), requested_at, tags });
        }

        if checked.as_ref().is_some_and(|list| list.tags.contains(tag)) {
            return Err(RegistryError::UnreadableTag { tag: reference.to_string() });
        }
        Ok(())
    }

    /// Prints a note if a repository for votes does not exist. Most registries report that only for its list of tags.
    pub async fn note_absent_vote_repository(&self, repository: &Repository) {
        let note = format!(
            "the repository `{repository}` does not exist: check its name, unless its builder has not voted yet"
        );
        let Some(notes) = self.claim_note(&note) else { return };
        let Ok(host) = self.host_for(repository) else { return };
        let Ok(request) = new_list_request(&host, repository.path(), 1) else { return };

        let registry = self.with_deadline(NOTE_TIMEOUT.min(self.time_left()));
        let response = registry.send(&host, RegistryRequest { may_retry: false, ..request }).await;
        if response.is_ok_and(|response| matches!(response.presence, Presence::Absent(_))) {
            notes.print(&note);
        }
    }
}

/// Whether a registry does not accept a tag in `last`. Amazon ECR only accepts the cursor of its own `Link` there
/// (<https://github.com/CodesWhat/drydock/issues/927>), so a page without that header was its last one.
fn is_refusal_of_cursor(error: &RegistryError) -> bool {
    error.is_unsupported() || matches!(error, RegistryError::Refused { reply, .. } if reply.status == 400)
}

fn new_list_request(host: &RegistryHost, path: &str, count: usize) -> Result<RegistryRequest, RegistryError> {
    Ok(RegistryRequest {
        accept: Some("application/json"),
        max_response_bytes: MAX_MANIFEST_BYTES,
        redirects: FollowRedirects::SameList,
        caches: HttpCaches::Bypass,
        ..host.new_request(Method::GET, path, &format!("tags/list?n={count}"), Access::Pull)?
    })
}
