//! The marks of rollbacks, as the registry stores them.

use super::Model;
use crate::histories::steps::RepositoryRole;

impl Model {
    /// Whether a mark in `place` keeps `tag` away from the index with this digest.
    pub fn is_marked(&self, place: RepositoryRole, digest: &str, tag: &str) -> bool {
        let repository = self.repository(place);
        let Some(index) = repository.find(digest).or(self.repository(RepositoryRole::Origin).find(digest))
        else {
            return false;
        };
        let mut images: Vec<&str> = index.children().collect();
        images.sort_unstable();

        let marks =
            repository.tags.keys().filter(|name| is_mark_tag(name)).filter_map(|name| repository.find(name));
        let mut own = marks
            .map(|mark| &mark.json["annotations"])
            .filter(|mark| mark["dev.quorate.rollback.images"] == images.join(","));
        self.classify(tag).is_mutable()
            && own.any(|mark| {
                let tags = mark["dev.quorate.rollback.tags"].as_str().unwrap();
                tags.split(',').any(|bound| bound == "*" || bound == tag)
            })
    }
}

pub fn is_mark_tag(tag: &str) -> bool {
    tag.starts_with("sha256-") && tag.contains(".rollback-")
}
