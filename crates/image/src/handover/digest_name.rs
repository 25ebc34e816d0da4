//! The files in the folder of `--digests`, one for each image. In docker's multi-platform example, a file is empty, and
//! named by the 64 hex digits of the digest. A file of `push --digest-file` has any name, and contains the digest. ko and
//! kaniko write `REPOSITORY@DIGEST`.

use quorate_types::oci::{Digest, Repository};

use super::{HandoverFileError, ImageSource, StatedImageProperties};

/// The image of `repository` that a file with this name and content stands for.
///
/// # Errors
/// When neither the name nor the content is a digest, or they are different digests.
pub fn parse_digest_file(
    name: &str,
    content: &str,
    repository: &Repository,
) -> Result<ImageSource, HandoverFileError> {
    let content = content.trim_ascii();
    if content.is_empty() {
        return parse_digest_file_name(name, 0, repository);
    }

    // The message does not repeat the content, because a file that is there by mistake may be a secret.
    let digest = parse_digest_line(content)
        .ok_or_else(|| HandoverFileError::new("its content is not one digest, such as `sha256:5f1c…`"))?;
    if format!("sha256:{name}").parse().is_ok_and(|named: Digest| named != digest) {
        return Err(HandoverFileError::new("its name and its content are different digests"));
    }
    Ok(ImageSource::in_repository(repository, digest, StatedImageProperties::default()))
}

/// A digest, with or without `sha256:`. A repository before it is ignored, so a file cannot choose where the image is read.
fn parse_digest_line(line: &str) -> Option<Digest> {
    if line.contains(char::is_whitespace) {
        return None;
    }

    let digest = line.split_once('@').map_or(line, |(_, digest)| digest);
    digest.parse().ok().or_else(|| Digest::from_hex(digest).ok())
}

/// The image of `repository` that a file of this name and size stands for.
///
/// # Errors
/// When the name is not 64 lower-case hex digits, or the file is not empty.
pub fn parse_digest_file_name(
    name: &str,
    size: u64,
    repository: &Repository,
) -> Result<ImageSource, HandoverFileError> {
    let digest: Digest = format!("sha256:{name}")
        .parse()
        .map_err(|_| HandoverFileError::new("its name is not the 64 lower-case hex digits of a digest"))?;
    if size != 0 {
        return Err(HandoverFileError::new(format!(
            "it has {size} bytes; the name of an empty file is the digest"
        )));
    }
    Ok(ImageSource::in_repository(repository, digest, StatedImageProperties::default()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn parse_place(name: &str, content: &[u8]) -> Option<String> {
        let source = parse_digest_file(
            name,
            &quorate_types::encoding::decode_text(content).into_lossy(),
            &"r.example/app".parse().unwrap(),
        );
        source.ok().map(|source| source.place.to_string())
    }

    #[test]
    fn the_name_or_the_content_is_the_digest() {
        let (digest, other) = (Digest::of(b"1"), Digest::of(b"2"));
        let hex = digest.to_hex();
        for (name, content, is_read) in [
            (hex.as_str(), String::new(), true),
            (&hex, "\n".to_owned(), true),
            (&hex, digest.to_string(), true),
            ("amd64.txt", digest.to_string(), true),
            ("amd64.txt", format!("\u{feff}{digest}\r\n"), true),
            (&hex, other.to_string(), false),
            ("amd64.txt", String::new(), false),
            ("amd64.txt", format!("{digest}\n{other}"), false),
            ("amd64.txt", "r.example/app:1-amd64".to_owned(), false),
            ("amd64.txt", format!("r.example/other@{digest}"), true),
            ("amd64.txt", format!("r.example/app:1-amd64@{digest}\n"), true),
            (&hex, hex.clone(), true),
            (&hex, format!("r.example/app@{other}"), false),
            ("amd64.txt", format!("{other}\nr.example/app@{digest}"), false),
            ("amd64.txt", format!("r.example/app@{other},r.example/app@{digest}"), false),
        ] {
            let expected = is_read.then(|| format!("r.example/app@{digest}"));
            assert_eq!(parse_place(name, content.as_bytes()), expected, "{name}: {content:?}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn only_white_space_may_surround_a_reference(before in "[ \n\r@]{0,2}", after in "[ \n\ra:@]{0,2}") {
            let content = format!("{before}r.example/app@{}{after}", Digest::of(b"1"));
            let is_padding = format!("{before}{after}").trim().is_empty();
            prop_assert_eq!(parse_place("amd64", content.as_bytes()).is_some(), is_padding);
        }
    }

    #[test]
    fn a_name_is_64_hex_digits() {
        let repository: Repository = "r.example/app".parse().unwrap();
        let hex = "0123456789abcdef".repeat(4);
        let source = parse_digest_file_name(&hex, 0, &repository).unwrap();
        assert_eq!(source.place.to_string(), format!("r.example/app@sha256:{hex}"));
        assert!(parse_digest_file_name(&hex, 1, &repository).is_err());
        for bad in
            ["", &hex[1..], &format!("{hex}0"), &hex.to_uppercase(), &format!("sha256:{hex}"), ".DS_Store"]
        {
            assert!(parse_digest_file_name(bad, 0, &repository).is_err(), "{bad:?} was accepted");
        }
    }
}
