//! Arguments in every usual form: lists, image names and platforms.

use std::convert::Infallible;
use std::ffi::OsString;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use jiff::SignedDuration;
use quorate_clients::sigstore::signer::KeySource;
pub(super) use quorate_image::place::normalize_image_name;
use quorate_system::ci::origin::find_job_ref;
use quorate_types::oci::Platform;
use quorate_types::oci::platform::PlatformError;
use quorate_verify::policy::TransparencyLevel;
use quorate_verify::policy::model::names::spell_ref_in_tag;
use quorate_verify::policy::model::time_values::parse_positive_duration;

/// The separators of a list of names, such as hosts, tags and platforms.
pub(super) const NAME_SEPARATORS: &str = ", \t\r\n";
/// The separators of a list of paths, which can contain spaces.
pub(super) const PATH_SEPARATORS: &str = ",\r\n";

/// The value of an option that requires nothing.
pub(super) const NO_REQUIREMENT: &str = "any";

/// A requirement in addition to the policy. Only `any` means none: an empty value from a CI job is an error.
#[derive(Debug, Clone)]
pub(super) struct ValueOrAny<T>(pub(super) Option<T>);

impl<T: FromStr> FromStr for ValueOrAny<T> {
    type Err = T::Err;

    fn from_str(text: &str) -> Result<Self, T::Err> {
        if text == NO_REQUIREMENT { Ok(Self(None)) } else { text.parse().map(|value| Self(Some(value))) }
    }
}

/// The value of an option that takes a list. By default, its separators are [`NAME_SEPARATORS`].
#[derive(Debug, Clone)]
pub(super) struct SeparatedList<T>(Vec<T>);

impl<T> SeparatedList<T> {
    /// Spaces around a member, and empty members, are left out.
    fn parse<E>(
        text: &str,
        separators: &str,
        parse_member: impl Fn(&str) -> Result<T, E>,
    ) -> Result<Self, E> {
        let members =
            text.split(|c| separators.contains(c)).map(str::trim).filter(|member| !member.is_empty());
        let members: Vec<T> = members.map(&parse_member).collect::<Result<_, _>>()?;
        // An empty list comes from a variable that was not set. It must be as valid as a single member.
        Ok(Self(if members.is_empty() { vec![parse_member(text.trim())?] } else { members }))
    }
}

impl<T: FromStr> FromStr for SeparatedList<T> {
    type Err = T::Err;

    fn from_str(text: &str) -> Result<Self, T::Err> {
        Self::parse(text, NAME_SEPARATORS, str::parse)
    }
}

/// The parser of a list with other separators, or with another parser for its members.
pub(super) fn list_parser<T, E>(
    separators: &'static str,
    parse_member: fn(&str) -> Result<T, E>,
) -> impl Fn(&str) -> Result<SeparatedList<T>, E> + Clone + Send + Sync {
    move |text| SeparatedList::parse(text, separators, parse_member)
}

/// Reads a list of keys. Only commas separate them: a private key that is given by mistake must stay whole, so that it is
/// recognised.
pub(super) fn parse_key_sources(text: &str) -> Result<SeparatedList<KeySource>, Infallible> {
    SeparatedList::parse(text, ",", |text| Ok(KeySource::from(OsString::from(text))))
}

/// Reads a member of a list of paths.
pub(super) fn parse_path(text: &str) -> Result<PathBuf, &'static str> {
    if text.is_empty() { Err("the path is empty") } else { Ok(PathBuf::from(text)) }
}

/// The members of all lists of an option.
pub(super) fn flatten_lists<T: Clone>(lists: &[SeparatedList<T>]) -> Vec<T> {
    lists.iter().flat_map(|list| list.0.iter().cloned()).collect()
}

/// Reads a value of `--transparency`.
pub(super) fn transparency_parser() -> impl TypedValueParser<Value = TransparencyLevel> {
    PossibleValuesParser::new(TransparencyLevel::ALL.map(TransparencyLevel::as_str)).try_map(|name| {
        TransparencyLevel::ALL.into_iter().find(|level| level.as_str() == name).ok_or("unknown level")
    })
}

/// Reads an image or a repository, also with a prefix: `docker://ghcr.io/acme/app:1.4.2`.
pub(super) fn parse_image_name<T: FromStr>(text: &str) -> Result<T, T::Err> {
    normalize_image_name(text).parse()
}

/// The parser of a candidate's tag, in which `{ref}` stands for the branch or git tag of the CI job. Two refs of one commit
/// can have different images, and `rebuild` must find each under the same spelling.
pub(super) fn with_job_ref<T, E: Into<ParseError>>(
    parse: fn(&str) -> Result<T, E>,
) -> impl Fn(&str) -> Result<T, ParseError> + Clone + Send + Sync {
    move |text| {
        if !text.contains("{ref}") {
            return parse(text).map_err(Into::into);
        }
        let git_ref = find_job_ref()
            .ok_or("`{ref}` needs the CI job of a branch or git tag. Write its name instead")?;
        parse(&text.replace("{ref}", &spell_ref_in_tag(&git_ref))).map_err(Into::into)
    }
}

type ParseError = Box<dyn std::error::Error + Send + Sync>;

/// A platform by any of its names: `linux/arm64`, `arm64`, `aarch64`, `aarch64-linux`.
#[derive(Debug, Clone)]
pub(super) struct PlatformArg(pub(super) Platform);

impl FromStr for PlatformArg {
    type Err = PlatformError;

    fn from_str(text: &str) -> Result<Self, PlatformError> {
        Platform::from_any_name(text).map(Self)
    }
}

/// The highest value of `--timeout`, in seconds.
pub(super) const MAX_TIMEOUT_SECONDS: u64 = 24 * 60 * 60;
/// The longest time that a command waits or runs.
const MAX_OPTION_DURATION: Duration = Duration::from_secs(MAX_TIMEOUT_SECONDS);

/// Reads a duration of at most one day.
pub(super) fn parse_duration(text: &str) -> Result<Duration, &'static str> {
    let duration = parse_positive_duration(text).map(SignedDuration::unsigned_abs);
    duration
        .filter(|duration| *duration <= MAX_OPTION_DURATION)
        .ok_or("use a duration of at most one day, such as `90s`, `30m` or `1h 30m`")
}

/// The address of a web page. It must not contain a login, because it is published.
pub(super) fn parse_page_url(text: &str) -> Result<url::Url, &'static str> {
    let url = text.parse::<url::Url>().ok().filter(|url| matches!(url.scheme(), "https" | "http"));
    url.filter(|url| url.username().is_empty() && url.password().is_none())
        .ok_or("write a whole address without a login, such as `https://example.org/release.html`")
}

#[cfg(test)]
mod tests {
    use quorate_types::oci::{Reference, Tag};

    use super::*;

    #[test]
    fn lists_are_taken_as_they_are_written() {
        for text in ["latest,1.0.0", "latest, 1.0.0", "latest\n1.0.0\n", " latest 1.0.0,", "latest,\r\n1.0.0"]
        {
            let tags: Vec<Tag> = flatten_lists(&[text.parse().unwrap()]);
            assert_eq!(tags.iter().map(Tag::as_str).collect::<Vec<_>>(), ["latest", "1.0.0"], "{text:?}");
        }
        for bad in ["", " ", ",", "latest;1.0.0", "latest,-1"] {
            assert!(bad.parse::<SeparatedList<Tag>>().is_err(), "{bad:?}");
        }
    }

    #[test]
    fn a_duration_needs_a_unit() {
        for (text, seconds) in
            [("90s", 90), ("1m", 60), ("1h 30m", 5_400), ("1.5h", 5_400), ("PT2M", 120), ("1d", 86_400)]
        {
            assert_eq!(parse_duration(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for bad in ["", "0", "90", "25h", "-1m", "1mo", "soon"] {
            assert!(parse_duration(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_path_keeps_its_inner_spaces() {
        let parse = list_parser(PATH_SEPARATORS, parse_path);
        assert_eq!(
            flatten_lists(&[parse("my votes, b.json,\nc\n").unwrap()]),
            ["my votes", "b.json", "c"].map(PathBuf::from)
        );
        assert!(parse(" ").is_err());
    }

    #[test]
    fn an_image_may_have_the_prefix_of_others() {
        let image: Reference = "ghcr.io/acme/app:1.4.2".parse().unwrap();
        for prefix in quorate_image::place::IMAGE_NAME_PREFIXES.into_iter().chain([" "]) {
            let text = format!("{prefix}ghcr.io/acme/app:1.4.2\n");
            assert_eq!(parse_image_name::<Reference>(&text).as_ref(), Ok(&image), "{text:?}");
        }
        assert!(parse_image_name::<Reference>("docker://acme/app:1.4.2").is_err());
        assert_eq!(normalize_image_name("GHCR.io:8443/Acme/App:V1"), "ghcr.io:8443/acme/app:V1");
        assert_eq!(normalize_image_name("ghcr.io/Acme/App"), "ghcr.io/acme/app");
        for layout in ["oci:./Images:App", "oci:///tmp/Images:App", "oci://tmp/Images:App"] {
            assert_eq!(normalize_image_name(layout), layout);
        }
    }
}
