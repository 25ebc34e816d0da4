//! `init --only build-image`: the script for a project that keeps its own jobs.

use std::path::Path;

use quorate_diagnosis::dockerfile::find_unpinned_frontend;
use quorate_init::{BUILD_SCRIPT, BuildMethod, FileLine, GeneratedFile};
use quorate_types::error::Error;

use super::detect::DetectedProject;
use super::earlier_setup::EarlierPolicy;
use super::request::{InitRequest, InitScope};
use super::search::read_checkout_file;
use super::settings::InitSettings;

impl InitRequest {
    /// Limits the request to the script. If the old jobs push several images, the policy selects the build.
    pub(crate) fn limit_to_script(&mut self, detected: &DetectedProject) -> Result<(), Error> {
        self.scope = InitScope::Script;
        if self.image.is_none() {
            let policy = EarlierPolicy::read(&detected.checkout.top)?;
            self.image = policy.and_then(|policy| policy.find_first_repository());
        }
        Ok(())
    }
}

impl InitSettings {
    /// The `# syntax` line for which `build-image --settings` would fail, in the job of the next git tag.
    pub(crate) fn find_unpinned_frontend(&self, top: &Path) -> Option<FileLine> {
        let BuildMethod::Dockerfile(build) = &self.build.value else { return None };
        let number = find_unpinned_frontend(&read_checkout_file(top, build.file()).ok()?)?;
        Some(FileLine { path: build.file().to_owned(), number })
    }

    pub(crate) fn render_script(&self) -> Result<GeneratedFile, Error> {
        let BuildMethod::Dockerfile(build) = &self.build.value else {
            let (option, value) = self.build.value.to_option();
            return Err(Error::invalid_request(format!(
                "`{BUILD_SCRIPT}` is for a Dockerfile, and the build is `{value}` ({})",
                self.build.source
            ))
            .hint(format!(
                "this build needs no script: give it to `quorate rebuild` as `{option}`. For a Dockerfile, \
                 use `--build FILE`"
            )));
        };
        Ok(GeneratedFile { path: BUILD_SCRIPT.to_owned(), text: build.render_script(&self.git_tags) })
    }
}
