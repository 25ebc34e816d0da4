//! Appends digests to the image names in a manifest. All other bytes stay unchanged.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;

use quorate_types::oci::Digest;

use crate::object::ImageUse;

/// Enough room for `@` and a digest.
const PIN_CAPACITY_BYTES: usize = 80;

/// The digests to be written into one text.
#[derive(Debug, Default)]
pub struct ImagePins {
    by_offset: BTreeMap<usize, (Range<usize>, String, Digest)>,
    /// An image without a byte range, which cannot be pinned.
    image_without_span: Option<String>,
}

/// An image name is written in a form that cannot be pinned.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is written with escapes, over several lines, or with an anchor")]
pub struct PinError(String);

impl ImagePins {
    /// Pins an image to `digest`, unless its name already has a digest.
    pub fn add(&mut self, image_use: &ImageUse, digest: Digest) {
        if !image_use.is_named_by_tag() {
            return;
        }

        match image_use.at.clone() {
            Some(span) => {
                self.by_offset.insert(span.start, (span, image_use.written.clone(), digest));
            }
            None => self.image_without_span = Some(image_use.written.clone()),
        }
    }

    /// The number of images to pin.
    pub fn len(&self) -> usize {
        self.by_offset.len()
    }

    /// Whether there is no image to pin.
    pub fn is_empty(&self) -> bool {
        self.by_offset.is_empty()
    }

    /// Returns `text` with the digests: `app:1.4.2` becomes `app:1.4.2@sha256:…`.
    ///
    /// # Errors
    /// When an image name has escapes, line breaks or an anchor.
    pub fn apply_to(&self, text: &str) -> Result<String, PinError> {
        if let Some(image) = &self.image_without_span {
            return Err(PinError(image.clone()));
        }

        let mut pinned = String::with_capacity(text.len() + self.by_offset.len() * PIN_CAPACITY_BYTES);
        let mut copied_until = 0;
        for (span, image, digest) in self.by_offset.values() {
            let written = text.get(span.clone()).unwrap_or_default();
            let strip_quotes =
                |quote: char| written.strip_prefix(quote).and_then(|held| held.strip_suffix(quote));
            let unquoted = strip_quotes('"').or_else(|| strip_quotes('\''));
            if unquoted.unwrap_or(written) != image {
                return Err(PinError(image.clone()));
            }

            let end = span.end - usize::from(unquoted.is_some());
            pinned.push_str(text.get(copied_until..end).unwrap_or_default());
            let _ = write!(pinned, "@{digest}");
            copied_until = end;
        }

        pinned.push_str(text.get(copied_until..).unwrap_or_default());
        Ok(pinned)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object::parse_objects_with_spans;

    fn pin_all_images(text: &str) -> Result<String, PinError> {
        let mut pins = ImagePins::default();
        let digest = Digest::of(b"");
        let found = parse_objects_with_spans(text).unwrap().workloads;
        found.iter().flat_map(|one| &one.uses).for_each(|one| pins.add(one, digest));
        pins.apply_to(text)
    }

    #[test]
    fn a_digest_is_written_and_nothing_else_changes() {
        let suffix = format!("@{}", Digest::of(b""));
        for text in [
            "kind: Pod  # of é\r\nspec:\r\n  containers:\r\n  - image: app:1^   # the newest\r\n    name: a\r\n",
            "kind: Pod\nspec: {containers: [{image: app:1^}, {image: \"app^\"}, {image: 'acme/app:1^'}]}",
            "{\"kind\": \"Pod\", \"spec\": {\"containers\": [{\"image\": \"app:1^\"}]}}\n",
            "\u{feff}kind: Pod\nspec:\n  containers:\n  - image: !!str app:1^\n",
        ] {
            assert_eq!(
                pin_all_images(&text.replace('^', "")).as_ref(),
                Ok(&text.replace('^', &suffix)),
                "{text}"
            );
            assert_eq!(
                pin_all_images(&text.replace('^', &suffix)).as_ref(),
                Ok(&text.replace('^', &suffix)),
                "pinned before"
            );
        }
        // Pinning would also change the aliases of the anchor.
        for image in [">-\n      app:1", "\"app\\x3a1\"", "&app app:1"] {
            let pod = format!("kind: Pod\nspec:\n  containers:\n  - image: {image}\n");
            assert_eq!(pin_all_images(&pod), Err(PinError("app:1".to_owned())), "{image}");
        }
    }
}
