//! Lists with several pages (RFC 8288; distribution-spec, "Listing Tags", "Listing Referrers").

use std::collections::HashSet;

use quorate_types::limits::MAX_REFERRER_PAGES;
use reqwest::header::LINK;
use url::Url;

use crate::registry::error::{RedirectProblem, RegistryError, RequestLine};
use crate::registry::transport::request::RegistryRequest;
use crate::registry::transport::response::RegistryResponse;
use crate::registry::transport::send::restore_https;

/// The pages of one list. Links to other URLs are refused.
pub(in crate::registry) struct Pagination {
    /// The request for the first page.
    first_request: RegistryRequest,
    /// The name of the list, for errors.
    list_name: String,
    next_url: Option<Url>,
    requested_urls: HashSet<Url>,
    max_pages: usize,
}

impl Pagination {
    pub(in crate::registry) fn new(first_request: RegistryRequest, list_name: String) -> Self {
        Self {
            next_url: Some(first_request.url.clone()),
            first_request,
            list_name,
            requested_urls: HashSet::new(),
            max_pages: MAX_REFERRER_PAGES,
        }
    }

    /// The same list with another limit of pages.
    pub(super) fn with_max_pages(self, max_pages: usize) -> Self {
        Self { max_pages, ..self }
    }

    /// The request for the next page, if there is one.
    ///
    /// # Errors
    /// [`RegistryError::TooMany`] when the list has too many pages.
    pub(in crate::registry) fn next_request(&mut self) -> Result<Option<RegistryRequest>, RegistryError> {
        let Some(url) = self.next_url.take() else {
            return Ok(None);
        };
        if self.requested_urls.len() == self.max_pages {
            return Err(RegistryError::TooMany {
                what: format!("pages of {}", self.list_name),
                limit: self.max_pages,
            });
        }

        self.requested_urls.insert(url.clone());
        Ok(Some(RegistryRequest { url, ..self.first_request.clone() }))
    }

    /// Whether at most one page was requested.
    pub(super) fn is_first_page(&self) -> bool {
        self.requested_urls.len() == 1
    }

    /// Finds the next page in a response, and returns whether there is one.
    pub(super) fn follow_next_link(
        &mut self,
        response: &RegistryResponse,
        request_line: &RequestLine,
    ) -> Result<bool, RegistryError> {
        let next_url = find_next_page(&self.first_request.url, response, request_line)?;
        if next_url.as_ref().is_some_and(|url| self.requested_urls.contains(url)) {
            return Err(RegistryError::Malformed {
                request_line: request_line.clone(),
                problem: "the link to the next page leads back to an earlier page".to_owned(),
            });
        }

        self.next_url = next_url;
        Ok(self.next_url.is_some())
    }

    /// Whether a response links to a page that was requested before.
    pub(super) fn links_back(&self, response: &RegistryResponse, request_line: &RequestLine) -> bool {
        let next_url = find_next_page(&self.first_request.url, response, request_line);
        matches!(next_url, Ok(Some(url)) if self.requested_urls.contains(&url))
    }

    /// Makes the entries after `last` the next page.
    pub(super) fn continue_after(&mut self, last: &str) {
        let mut url = self.first_request.url.clone();
        url.query_pairs_mut().append_pair("last", last);
        self.next_url = Some(url);
    }
}

/// The links in a header value, each with its target and parameters; `None` if it is malformed.
///
/// A target or a quoted parameter may contain a comma. Some registries omit the brackets around the target, as Quay
/// did (<https://github.com/heroku/docker-registry-client/pull/11>).
fn parse_link_header(mut text: &str) -> Option<Vec<(&str, Vec<&str>)>> {
    let mut links = Vec::new();
    loop {
        text = text.trim_start_matches([' ', '\t', ',']);
        if text.is_empty() {
            return Some(links);
        }

        let (target, rest) = match text.strip_prefix('<') {
            Some(text) => text.split_once('>')?,
            None if ["/", "http://", "https://"].iter().any(|start| text.starts_with(start)) => {
                text.split_at(text.find([';', ',']).unwrap_or(text.len()))
            }
            None => return None,
        };
        if target.contains('>') {
            return None;
        }

        let (parameters, next_links) = split_link_parameters(rest)?;
        links.push((target, parameters));
        text = next_links;
    }
}

/// Splits the parameters of one link from the following links; `None` if a quote is not closed.
fn split_link_parameters(text: &str) -> Option<(Vec<&str>, &str)> {
    let mut parameters = Vec::new();
    let mut from = 0;
    let mut quoted = false;
    let mut escaped = false;
    for (at, c) in text.char_indices() {
        match c {
            _ if escaped => escaped = false,
            '\\' if quoted => escaped = true,
            '"' => quoted = !quoted,
            ';' | ',' if !quoted => {
                parameters.push(&text[from..at]);
                if c == ',' {
                    return Some((parameters, &text[at..]));
                }
                from = at + 1;
            }
            _ => {}
        }
    }
    if quoted {
        return None;
    }

    parameters.push(&text[from..]);
    Some((parameters, ""))
}

/// Whether a parameter of a link is a `rel` that includes `next`.
fn is_next_relation(parameter: &str) -> bool {
    let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
    let mut relations = value.trim().trim_matches('"').split_ascii_whitespace();
    name.trim().eq_ignore_ascii_case("rel") && relations.any(|rel| rel.eq_ignore_ascii_case("next"))
}

/// The URL in `Link: <…>; rel="next"` (RFC 8288). It must belong to the same list.
fn find_next_page(
    first_url: &Url,
    response: &RegistryResponse,
    request_line: &RequestLine,
) -> Result<Option<Url>, RegistryError> {
    let malformed = || RegistryError::Malformed {
        request_line: request_line.clone(),
        problem: "the Link header is malformed".to_owned(),
    };

    let values =
        response.headers.get_all(LINK).iter().map(|value| value.to_str().ok().and_then(parse_link_header));
    for (target, parameters) in values.collect::<Option<Vec<_>>>().ok_or_else(malformed)?.concat() {
        if !parameters.into_iter().any(is_next_relation) {
            continue;
        }

        let next = first_url.join(target).map_err(|_| RegistryError::Malformed {
            request_line: request_line.clone(),
            problem: "the link to the next page is not a valid URL".to_owned(),
        })?;
        let mut next = restore_https(next, first_url);

        // A redirected list links to its own address. Each page is still requested from the registry.
        if next.path() == response.url.path()
            && [first_url, &response.url].iter().any(|url| url.origin() == next.origin())
        {
            let linked = std::mem::replace(&mut next, first_url.clone());
            next.set_query(linked.query());
        }

        let is_other_list = next.origin() != first_url.origin() || next.path() != first_url.path();
        let has_login = !next.username().is_empty() || next.password().is_some();
        if is_other_list || has_login {
            return Err(RegistryError::Redirect {
                request_line: request_line.clone(),
                to: format!("{}://{}", next.scheme(), next.host_str().unwrap_or_default()),
                problem: RedirectProblem::OtherList,
            });
        }
        return Ok(Some(next));
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::parse_link_header;

    #[test]
    fn all_forms_of_links_are_parsed() {
        let two = Some(vec![("/a?x=1,2", vec!["", " rel=\"last\""]), ("/b", vec!["", " rel=next"])]);
        for written in [
            "</a?x=1,2>; rel=\"last\",</b>; rel=next",
            "</a?x=1,2>; rel=\"last\", </b>; rel=next",
            ", </a?x=1,2>; rel=\"last\",\t</b>; rel=next,",
        ] {
            assert_eq!(parse_link_header(written), two, "{written}");
        }
        // Quoted text contains neither parameters nor links.
        for title in ["title=\"b, <c>; rel=next\"", r#"title="b\", <c>; rel=next""#] {
            let titled = format!("</a>; {title}; rel=prev");
            let parameter = format!(" {title}");
            let read = parse_link_header(&titled).unwrap();
            assert_eq!(read, [("/a", vec!["", &parameter, " rel=prev"])]);
        }
        let bare = Some(vec![("https://r.example/a?n=1&last=b", vec!["", " rel=next"])]);
        assert_eq!(parse_link_header("https://r.example/a?n=1&last=b; rel=next"), bare);
        assert_eq!(parse_link_header(""), Some(Vec::new()));
        for bad in [
            "rel=next",
            "/a>; rel=next",
            "</a; rel=next",
            "</a>; rel=prev, rel=next",
            "</a>; title=\"b, </c>; rel=next",
        ] {
            assert_eq!(parse_link_header(bad), None, "{bad}");
        }
    }
}
