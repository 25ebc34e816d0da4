//! The paths under which commands reach the two repositories.

use quorate_bed::{CannedResponse, Exchange};

use super::steps::RepositoryRole;

/// The store keeps each repository under the path of its role. After a move, commands know it by the other path.
#[derive(Clone, Copy, Default)]
pub struct Addresses {
    are_exchanged: bool,
}

impl Addresses {
    pub fn exchanged(self) -> Self {
        Self { are_exchanged: !self.are_exchanged }
    }

    /// The path of a repository in commands.
    pub fn path(self, place: RepositoryRole) -> &'static str {
        if self.are_exchanged { place.other().path() } else { place.path() }
    }

    pub fn translate_request(self, request: &mut Exchange) {
        request.path = self.translate(&request.path);
    }

    pub fn translate_response(self, mut response: CannedResponse) -> CannedResponse {
        for (_, location) in response.headers.iter_mut().filter(|(name, _)| name == "location") {
            *location = self.translate(location);
        }
        response
    }

    /// Converts the path of a URL, in either direction.
    fn translate(self, path: &str) -> String {
        let translated = RepositoryRole::ALL.into_iter().find_map(|place| {
            let resource = path.strip_prefix(&format!("/v2/{}/", place.path()))?;
            Some(format!("/v2/{}/{resource}", self.path(place)))
        });
        translated.unwrap_or_else(|| path.to_owned())
    }
}
