//! The git tags of the project. A stranger may own a former address in `sources`, so all addresses must agree.

use futures_util::future::try_join_all;
use quorate_system::git::fetch_git_tags;
use quorate_types::error::Error;
use quorate_verify::policy::ImageRule;
use quorate_verify::policy::plan::forge_tags::ForgeTags;

use super::request::PublishRequest;

impl PublishRequest<'_> {
    pub(super) async fn fetch_git_tags(&self, rules: &[&ImageRule]) -> Result<ForgeTags, Error> {
        let reads = self.sources.iter().map(async |source| {
            let listing = fetch_git_tags(&source.url, self.step_timeout).await.map_err(|failure| {
                let advice =
                    "check that `git ls-remote` works for this user; `--source URL` names another address";
                Error::undecided(format!("cannot read the git tags of {}", source.name))
                    .hint(failure.advise().unwrap_or(advice))
                    .caused_by(failure)
            })?;
            if listing.is_empty {
                self.messages.warn(&format!(
                    "{} has no branch and no git tag, so no version is published: check the address",
                    source.name
                ));
            }
            Ok::<_, Error>((source, listing.tags))
        });

        let mut listings = try_join_all(reads).await?.into_iter();
        let (first, mut git_tags) =
            listings.next().ok_or_else(|| Error::invalid_request("there is no git address"))?;
        for (other, other_tags) in listings {
            if let Some(git_ref) = git_tags.find_difference(&other_tags, rules) {
                return Err(Error::undecided(format!(
                    "all `sources` must agree, but {} and {} differ in `{git_ref}`",
                    first.name, other.name
                ))
                .hint("if the project has moved, name its current address with `--source URL`"));
            }
            // A git tag without a version may differ, but then it confirms no name.
            git_tags.retain_common(&other_tags);
        }
        Ok(git_tags)
    }
}
