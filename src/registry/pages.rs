//! Lists with several pages (RFC 8288; distribution-spec, "Listing Tags", "Listing Referrers").

use std::collections::HashSet;

use reqwest::header::LINK;
use url::Url;

use super::error::{Asked, Error};
use super::transport::{Answer, Call, restore_https};
use crate::limits::MAX_REFERRER_PAGES;

/// The pages of one list. Links to other URLs are refused.
pub(super) struct Pages {
    /// The request for the first page.
    first: Call,
    /// The name of the list, for errors.
    what: String,
    next: Option<Url>,
    asked: HashSet<Url>,
    limit: usize,
}

impl Pages {
    pub(super) fn new(first: Call, what: String) -> Self {
        Self { next: Some(first.url.clone()), first, what, asked: HashSet::new(), limit: MAX_REFERRER_PAGES }
    }

    /// The same list with another limit of pages.
    pub(super) fn at_most(self, limit: usize) -> Self {
        Self { limit, ..self }
    }

    /// The request for the next page, if there is one.
    ///
    /// # Errors
    /// [`Error::TooMany`] when the list has more than 20 pages.
    pub(super) fn next(&mut self) -> Result<Option<Call>, Error> {
        let Some(url) = self.next.take() else {
            return Ok(None);
        };
        if self.asked.len() == self.limit {
            return Err(Error::TooMany { what: format!("pages of {}", self.what), limit: self.limit });
        }
        self.asked.insert(url.clone());
        Ok(Some(Call { url, ..self.first.clone() }))
    }

    /// Whether at most one page was requested.
    pub(super) fn is_first(&self) -> bool {
        self.asked.len() == 1
    }

    /// Finds the next page in a response.
    pub(super) fn turn(&mut self, answer: &Answer, asked: &Asked) -> Result<(), Error> {
        self.next = next_page(&self.first.url, answer, asked)?;
        match &self.next {
            Some(url) if self.asked.contains(url) => Err(Error::Malformed {
                asked: asked.clone(),
                why: "the link to the next page leads back to an earlier page".to_owned(),
            }),
            _ => Ok(()),
        }
    }
}

/// The links in a header value, each with its target and parameters; `None` if it is malformed.
///
/// A target or a quoted parameter may contain a comma. Some registries omit the brackets around the target.
fn links(mut text: &str) -> Option<Vec<(&str, Vec<&str>)>> {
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
        let (mut parameters, mut from, mut end) = (Vec::new(), 0, rest.len());
        let (mut quoted, mut escaped) = (false, false);
        for (at, c) in rest.char_indices() {
            match c {
                _ if escaped => escaped = false,
                '\\' if quoted => escaped = true,
                '"' => quoted = !quoted,
                ';' | ',' if !quoted => {
                    parameters.push(&rest[from..at]);
                    from = at + 1;
                    if c == ',' {
                        end = at;
                        break;
                    }
                }
                _ => {}
            }
        }
        if quoted {
            return None;
        }
        if end == rest.len() {
            parameters.push(&rest[from..]);
        }
        links.push((target, parameters));
        text = &rest[end..];
    }
}

/// The URL in `Link: <…>; rel="next"` (RFC 8288). It must belong to the same list.
fn next_page(first: &Url, answer: &Answer, asked: &Asked) -> Result<Option<Url>, Error> {
    let none = || Error::Malformed { asked: asked.clone(), why: "the Link header is malformed".to_owned() };
    let values = answer.headers.get_all(LINK).iter().map(|value| value.to_str().ok().and_then(links));
    for (target, parameters) in values.collect::<Option<Vec<_>>>().ok_or_else(none)?.concat() {
        let is_next = parameters.iter().any(|parameter| {
            let (name, value) = parameter.split_once('=').unwrap_or((*parameter, ""));
            name.trim().eq_ignore_ascii_case("rel")
                && value
                    .trim()
                    .trim_matches('"')
                    .split_ascii_whitespace()
                    .any(|rel| rel.eq_ignore_ascii_case("next"))
        });
        if !is_next {
            continue;
        }
        let next = first.join(target).map_err(|_| Error::Malformed {
            asked: asked.clone(),
            why: "the link to the next page is not a valid URL".to_owned(),
        })?;
        let next = restore_https(next, first);
        if next.origin() != first.origin()
            || next.path() != first.path()
            || !next.username().is_empty()
            || next.password().is_some()
        {
            return Err(Error::Redirect {
                asked: asked.clone(),
                to: format!("{}://{}", next.scheme(), next.host_str().unwrap_or_default()),
                why: "the next page of a list must belong to the same list",
            });
        }
        return Ok(Some(next));
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::links;

    #[test]
    fn all_forms_of_links_are_parsed() {
        let two = Some(vec![("/a?x=1,2", vec!["", " rel=\"last\""]), ("/b", vec!["", " rel=next"])]);
        for written in [
            "</a?x=1,2>; rel=\"last\",</b>; rel=next",
            "</a?x=1,2>; rel=\"last\", </b>; rel=next",
            ", </a?x=1,2>; rel=\"last\",\t</b>; rel=next,",
        ] {
            assert_eq!(links(written), two, "{written}");
        }
        // Quoted text contains neither parameters nor links.
        for title in ["title=\"b, <c>; rel=next\"", r#"title="b\", <c>; rel=next""#] {
            let titled = format!("</a>; {title}; rel=prev");
            let parameter = format!(" {title}");
            let read = links(&titled).unwrap();
            assert_eq!(read, [("/a", vec!["", &parameter, " rel=prev"])]);
        }
        let bare = Some(vec![("https://r.example/a?n=1&last=b", vec!["", " rel=next"])]);
        assert_eq!(links("https://r.example/a?n=1&last=b; rel=next"), bare);
        assert_eq!(links(""), Some(Vec::new()));
        for bad in [
            "rel=next",
            "/a>; rel=next",
            "</a; rel=next",
            "</a>; rel=prev, rel=next",
            "</a>; title=\"b, </c>; rel=next",
        ] {
            assert_eq!(links(bad), None, "{bad}");
        }
    }
}
