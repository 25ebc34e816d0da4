//! The promises about each single tag write of `promote`, also if a later write takes it back.

use std::collections::BTreeSet;

use super::CheckResult;
use super::promote::Request;
use crate::histories::model::{BUNDLE, Completeness, Fit, Holder, Image, Model, TagKind};
use crate::histories::process::{Outcome, TagWrite};
use crate::histories::steps::{ConcurrentEvent, PromoteOption, RepositoryRole};

/// Checks a write, by the model just before it. `earlier` has the earlier writes of the same process.
pub fn check_tag_write(
    model: &Model,
    request: &Request<'_>,
    write: &TagWrite,
    earlier: &[TagWrite],
) -> CheckResult {
    let TagWrite { place, tag, digest, seen, .. } = write;
    let first = earlier.iter().find(|earlier| earlier.tag == *tag);
    let is_restored =
        first.is_some_and(|first| first.store_before.repository(place.path()).tags.get(tag) == Some(digest));
    if is_restored && model.classify(tag).is_mutable() {
        return Ok(());
    }
    let image = model.find_image(*place, digest).or_else(|| {
        model.judge_image(RepositoryRole::Origin, digest, model.list_votes(*place).map(|stored| &stored.vote))
    });
    let image = image.expect("a tag is written for an image that the origin or the target has");
    // The promoted image only counts with the commits that the request names.
    let release = request.find_release(model).filter(|release| release.digest == image.digest);
    let image = release.unwrap_or(image);
    check_approval(model, request, write, &image)?;
    // A rival can mark the release after this process has read the mark.
    let has_rival = matches!(request.promotion.meanwhile, ConcurrentEvent::Rival { .. });
    require!(
        request.has(PromoteOption::AllowRollback) || has_rival || !model.is_marked(*place, digest, tag),
        MarksHold,
        "`{tag}` returned to the marked {image}"
    );

    let check_move_from = |reference: &str| {
        let holder = model.find_image(*place, reference).map(|holder| holder.beside_promoted(&image));
        // After its own write, a promotion passes the tag on to the release of a parallel job.
        if first.is_none() {
            check_rollback_lasts(model, request, tag, holder.as_ref(), &image)?;
        }
        check_move(model, request, tag, holder, &image)
    };
    // A registry has no conditional writes. So in a race, a move only has to fit the value that the process saw.
    match &request.promotion.meanwhile {
        ConcurrentEvent::Rival { .. } => {
            check_move_from(tag).or_else(|_| seen.as_deref().map_or(Ok(()), check_move_from))
        }
        _ => check_move_from(tag),
    }
}

fn check_approval(model: &Model, request: &Request<'_>, write: &TagWrite, image: &Image) -> CheckResult {
    let (tag, named_tags) = (&write.tag, &request.promotion.tags);
    let is_requested =
        named_tags.contains(tag) || named_tags.is_empty() && model.classify(tag) != TagKind::Unruled;
    require!(
        is_requested && write.place == request.promotion.target,
        OnlyApprovedWrites,
        "`{tag}` was not requested"
    );
    let fit = image.fit_tag(tag);
    require!(
        image.is_intact() && image.is_logged && fit >= Fit::Unspecified,
        OnlyApprovedWrites,
        "`{tag}` was written for {image}"
    );

    let mut manifests = model.repository(write.place).manifests.values();
    let is_recorded = manifests
        .any(|manifest| manifest.subject() == Some(&image.digest) && manifest.json["artifactType"] == BUNDLE);
    require!(
        is_recorded || !request.has(PromoteOption::Record),
        OnlyApprovedWrites,
        "`{tag}` was written before the record"
    );
    if request.find_release(model).is_none_or(|release| release.digest != image.digest) {
        return Ok(());
    }
    // Without this entry, the log would not stop a rollback of the tag.
    if let Fit::Accepted(position) = fit
        && model.policy.setup.has_release_log
        && model.classify(tag).is_mutable()
    {
        let is_logged = model
            .release_log
            .iter()
            .any(|entry| entry.image == image.digest && entry.commit == position.commit);
        require!(
            is_logged,
            OnlyApprovedWrites,
            "`{tag}` was written for {image}, but the release log lacks c{}",
            position.commit.0
        );
    }
    Ok(())
}

/// Checks the marks after an undisturbed rollback.
pub fn check_marks_of_rollback(
    before: &Model,
    after: &Model,
    request: &Request<'_>,
    outcome: &Outcome,
) -> CheckResult {
    let Some(release) = request.find_release(before) else { return Ok(()) };
    if !request.has(PromoteOption::AllowRollback) || !outcome.is_success() || outcome.fault.is_some() {
        return Ok(());
    }

    for TagWrite { place, tag, .. } in &outcome.tag_writes {
        let list_images = |digest: &str| -> BTreeSet<&str> {
            after.repository(*place).find(digest).into_iter().flat_map(|index| index.children()).collect()
        };
        let Some(left) = before.find_image(*place, tag).map(|left| left.beside_promoted(&release)) else {
            continue;
        };
        let is_newer = !left.is_withdrawn_for(tag)
            && left.completeness == Completeness::All
            && matches!(left.as_holder(tag), Holder::Release(held) if held > release.fit_tag(tag))
            && list_images(&left.digest) != list_images(&release.digest);
        require!(
            !is_newer || after.is_marked(*place, &left.digest, tag),
            MarksHold,
            "`{tag}` left {left} without a mark"
        );
        require!(
            tag == "staging" || !after.is_marked(*place, &release.digest, tag),
            MarksHold,
            "{release} keeps its mark"
        );
    }
    Ok(())
}

fn check_rollback_lasts(
    model: &Model,
    request: &Request<'_>,
    tag: &str,
    from: Option<&Image>,
    to: &Image,
) -> CheckResult {
    let Some((from, release)) = from.zip(request.find_release(model)) else { return Ok(()) };
    require!(
        to.digest == release.digest || !request.may_be_rolled_back(model, &release, tag, from),
        RollbacksLast,
        "the promotion of {release} moved `{tag}` from {from} to {to}"
    );
    Ok(())
}

fn check_move(
    model: &Model,
    request: &Request<'_>,
    tag: &str,
    from: Option<Image>,
    to: &Image,
) -> CheckResult {
    let Some(from) = from else { return Ok(()) };
    let is_allowed = if !model.classify(tag).is_mutable() {
        false
    } else if from.is_withdrawn_for(tag) || from.completeness != Completeness::All {
        true
    } else {
        let is_adopted = request.adopted.contains(&from.digest);
        let may_leave = |held: Fit| to.fit_tag(tag) >= held || request.has(PromoteOption::AllowRollback);
        match from.as_holder(tag) {
            Holder::Stranger => {
                let release = request.find_release(model);
                is_adopted
                    || release.is_some_and(|release| request.adopts_as_previous(model, &release, tag, &from))
            }
            Holder::Former(held) => is_adopted || may_leave(Fit::Accepted(held)),
            Holder::Release(held) => may_leave(held) || is_adopted && !from.is_valid_release(),
        }
    };
    require!(is_allowed, OnlyAllowedMoves, "`{tag}` moved from {from} to {to}");
    Ok(())
}
