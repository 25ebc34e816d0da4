//! The number of tags to request in one page of a list.
//!
//! Quay keeps each page for two minutes, also after a write, and ignores `Cache-Control`. The key of its cache contains the
//! page size, so a size that no client has used in that time gets the current list.

use std::ops::Range;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use quorate_types::oci::Repository;
use ring::rand::{SystemRandom, generate};
use url::Url;

use super::challenge::AuthChallenge;
use super::host::{Authentication, RegistryHost};
use super::realm::parse_realm;
use super::write_record::WriteRecord;

pub(super) const USUAL_PAGE_SIZE: usize = 1000;
/// Quay reduces larger sizes to 100 before it looks into its cache. Other clients use 50 and 100.
const VARIED_PAGE_SIZES: Range<usize> = 51..100;

/// The page size for a new list of `repository`. It only varies after the registry has sent Quay's challenge.
pub(super) fn choose_page_size(host: &RegistryHost, repository: &Repository) -> usize {
    match host.authentication() {
        Some(Authentication::Required(AuthChallenge::Bearer { realm, .. }))
            if is_realm_of_quay(&host.api_url, &realm) =>
        {
            take_least_recent_size(repository)
        }
        _ => USUAL_PAGE_SIZE,
    }
}

fn is_realm_of_quay(api: &Url, realm: &str) -> bool {
    parse_realm(api, realm).is_some_and(|realm| realm.host() == api.host() && realm.path() == "/v2/auth")
}

/// The size that this machine has not used for the longest time.
fn take_least_recent_size(repository: &Repository) -> usize {
    let record = |size| WriteRecord::for_page_size(repository, size);
    let size = rotate_sizes().min_by_key(|size| record(*size).time_left()).unwrap_or(USUAL_PAGE_SIZE);
    record(size).try_store("");
    size
}

/// All varied sizes. The first one is random, so that machines differ. It advances with each call, so that the lists of one
/// run differ even if no record can be stored.
fn rotate_sizes() -> impl Iterator<Item = usize> {
    static POSITION: LazyLock<AtomicUsize> = LazyLock::new(|| {
        let random = generate(&SystemRandom::new()).map(|bytes| usize::from_le_bytes(bytes.expose()));
        AtomicUsize::new(random.unwrap_or_default())
    });

    let count = VARIED_PAGE_SIZES.len();
    VARIED_PAGE_SIZES.cycle().skip(POSITION.fetch_add(1, Ordering::Relaxed) % count).take(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_realm_of_quay_varies_the_size() {
        let api = "https://quay.example/".parse().unwrap();
        for (realm, expected) in [
            ("https://quay.example/v2/auth", true),
            ("http://quay.example/v2/auth", true),
            ("https://auth.example/v2/auth", false),
            ("https://quay.example/v2/token", false),
            ("https://quay.example/api/v2/auth", false),
        ] {
            assert_eq!(is_realm_of_quay(&api, realm), expected, "{realm}");
        }
    }

    #[test]
    fn a_run_without_records_uses_each_size_once() {
        let mut sizes: Vec<_> = VARIED_PAGE_SIZES.filter_map(|_| rotate_sizes().next()).collect();
        sizes.sort_unstable();
        assert_eq!(sizes, VARIED_PAGE_SIZES.collect::<Vec<_>>());
    }
}
