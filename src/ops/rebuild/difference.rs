//! Finds the causes when a build differs from the published image, or from a second build.

use std::fs;
use std::path::Path;

use quorate_diagnosis::CauseGroup;
use quorate_image::ImageStore;
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_rebuild::job::RebuildJob;
use quorate_rebuild::output::BuildFolder;
use quorate_rebuild::state::BuildRecord;
use quorate_report::rebuild::{RebuildRow, RebuildStatus};
use quorate_storage::build_output::BuildOutput;
use quorate_storage::images;
use quorate_storage::layout::ImageLayout;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::Manifest;

use super::RebuildRun;
use crate::ops::compare::{CompareSource, compare_images};

/// For a difference whose images were removed to free disk space.
const REMOVED_IMAGES_HINT: &str = "the images were removed to free disk space: `--retry` builds them again";

/// How two images on this machine differ.
struct ImageDifference {
    /// The entry that needs attention first.
    location: String,
    causes: Vec<CauseGroup>,
}

impl RebuildRun<'_> {
    /// Compares the two builds of a job.
    pub(super) async fn report_unstable(&self, folders: &[BuildFolder; 2], row: RebuildRow) -> RebuildRow {
        let images = folders.each_ref().map(BuildFolder::image_path);
        if images.iter().any(|image| files::is_absent(image)) {
            let row = row.with_status(RebuildStatus::Unstable, "two builds on this machine differ");
            return row.with_hint(REMOVED_IMAGES_HINT.to_owned());
        }

        let ImageDifference { location, causes } = self.compare_images(&folders[0], &images[1]).await;
        let row = row
            .with_status(RebuildStatus::Unstable, format!("two builds on this machine differ in {location}"));
        row.with_causes(causes).with_files(images)
    }

    /// Compares a built image with the published image. Later runs read the result from the state folder.
    pub(super) async fn report_difference(
        &self,
        job: &RebuildJob,
        built: &BuildFolder,
        record: &mut BuildRecord,
        row: RebuildRow,
    ) -> RebuildRow {
        let published = self.published_folder.join(self.build_id(job)).join(job.manifest.to_hex());
        let cache = published.with_extension("causes.json");
        let was_compared = record.differences.contains_key(&job.manifest);
        let cached = if was_compared { fs::read(&cache).ok() } else { None };
        let mut causes: Option<Vec<CauseGroup>> =
            cached.and_then(|bytes| serde_json::from_slice(&bytes).ok());

        let report_fault = |error: &Error| self.report_folder_fault(error);
        let has_image = !files::is_absent(&built.image_path());
        if causes.is_none()
            && has_image
            && self.download_published_image(job, &published).await.inspect_err(report_fault).is_ok()
        {
            self.messages.progress("comparing the build with the published image");
            let found = self.compare_images(built, &published).await;
            // Without the file, the next run compares again.
            let _ = serde_json::to_vec(&found.causes).map(|bytes| files::write_file(&cache, &bytes));
            record.differences.insert(job.manifest, found.location);
            causes = Some(found.causes);
        }

        let unknown = if has_image { "its digest; the image cannot be downloaded" } else { "its digest" };
        let location = record.differences.get(&job.manifest).map_or(unknown, |at| at);
        let row = row.with_status(RebuildStatus::Differs, format!("differs in {location}"));
        let row = row.with_causes(causes.unwrap_or_default());
        if has_image {
            row.with_files([built.image_path(), published])
        } else {
            row.with_hint(REMOVED_IMAGES_HINT.to_owned())
        }
    }

    /// Copies the published image to an OCI layout. The registry may delete it before a person compares the images.
    async fn download_published_image(&self, job: &RebuildJob, layout: &Path) -> Result<(), Error> {
        let registry = &self.step_registry();
        let raw = fetch_required_manifest(registry, &job.repository.at_digest(job.manifest)).await?;
        let manifest = Manifest::parse(raw.bytes).map_err(|error| Error::undecided(error.to_string()))?;

        let from = ImageStore::Repository(job.repository.clone());
        images::copy_images(registry, &[(from, &manifest)], &ImageStore::Layout(layout.to_owned())).await?;
        ImageLayout::open(layout)?.add_to_index(&manifest.descriptor(), None)
    }

    /// Other errors of a comparison are not shown: an image JSON can name any file of this machine as a layer.
    fn report_folder_fault(&self, error: &Error) {
        if files::is_folder_fault(error) {
            self.messages.progress(&error.to_string_with_hints());
        }
    }

    async fn compare_images(&self, built: &BuildFolder, other: &Path) -> ImageDifference {
        let without_causes =
            |location: &str| ImageDifference { location: location.to_owned(), causes: Vec::new() };
        let unreadable = "the configuration; the layers cannot be read here";

        let images = [built.image_path(), other.to_owned()].map(BuildOutput::Path);
        // The files that an image JSON names are not among those that the building half has handed over (invariant 10).
        if self.machine.is_none() && images.iter().any(BuildOutput::is_image_json) {
            return without_causes(unreadable);
        }

        let [one, other] = images.map(CompareSource::Built);
        let compared = compare_images(&self.step_registry(), &one, &other).await;
        let Ok(compared) = compared.inspect_err(|error| self.report_folder_fault(error)) else {
            return without_causes(unreadable);
        };
        let Some(split) = compared.into_iter().find(|split| split.ours != split.theirs) else {
            return without_causes("the narHash only; `agree = \"image\"` in the policy accepts that");
        };

        let location = split.causes.first().and_then(|group| {
            let path = &group.entries.first()?.path;
            Some(group.layer.map_or_else(|| path.clone(), |layer| format!("{layer}: {path}")))
        });
        ImageDifference {
            location: location.unwrap_or_else(|| "the configuration".to_owned()),
            causes: split.causes,
        }
    }
}
