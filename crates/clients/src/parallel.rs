//! Runs reads at the same time, if a server chooses their number.

use futures_util::TryStreamExt;
use futures_util::stream::FuturesUnordered;

/// The results of all reads in their order, or the first error that occurs.
///
/// With more than 30 reads, `try_join_all` holds back an error until all earlier reads have ended. A run that has exceeded
/// its memory limit would then go on downloading.
pub async fn join_until_error<T, E>(reads: Vec<impl Future<Output = Result<T, E>>>) -> Result<Vec<T>, E> {
    let pending = FuturesUnordered::new();
    for (position, read) in reads.into_iter().enumerate() {
        pending.push(async move { read.await.map(|value| (position, value)) });
    }

    let mut results: Vec<_> = pending.try_collect().await?;
    results.sort_unstable_by_key(|(position, _)| *position);
    Ok(results.into_iter().map(|(_, value)| value).collect())
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn an_error_does_not_wait_for_earlier_reads() {
        let read = |number| async move { if number == 99 { Err::<(), _>(number) } else { pending().await } };
        assert_eq!(join_until_error((0..100).map(read).collect()).now_or_never(), Some(Err(99)));
    }

    #[tokio::test]
    async fn results_have_the_order_of_their_reads() {
        let read = |delay| async move {
            for _ in 0..delay {
                tokio::task::yield_now().await;
            }
            Ok::<_, ()>(delay)
        };
        assert_eq!(join_until_error([2, 0, 1].map(read).into()).await, Ok(vec![2, 0, 1]));
    }
}
