//! `init --only build-image`: the script for a project that keeps its own jobs.

use quorate_init::{BUILD_SCRIPT, BuildMethod, GeneratedFile};
use quorate_types::error::Error;

use super::detect::DetectedProject;
use super::earlier_setup::EarlierPolicy;
use super::request::InitRequest;
use super::settings::InitSettings;

impl InitRequest {
    /// Limits the request to the script. If the old jobs push several images, the policy selects the build.
    pub(crate) fn limit_to_script(&mut self, detected: &DetectedProject) -> Result<(), Error> {
        self.is_only_script = true;
        if self.image.is_none() {
            let policy = EarlierPolicy::read(&detected.checkout.top)?;
            self.image = policy.and_then(|policy| policy.find_first_repository());
        }
        Ok(())
    }
}

impl InitSettings {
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
        Ok(GeneratedFile { path: BUILD_SCRIPT, text: build.render_script(&self.git_tags) })
    }
}
