//! `webhook serve`: starts the webhook, and runs it until a signal arrives.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::join;

use super::admit::{self, Guard};
use super::reload::{CertificateFiles, Reloader, RulesLoader, RulesSource, ServerCertificate, Settings};
use super::server::{Answers, Identity, Server};
use super::vote_store::Folder;
use super::{HEARD, Webhook, replicas};
use crate::attestation::Trusts;
use crate::error::Error;
use crate::files;
use crate::interrupt::Interrupt;
use crate::policy::Policy;
use crate::registry::Registry;
use crate::terminal::Printer;

/// Time to copy the votes of other replicas at the start. The kubelet restarts a Pod that takes much longer.
const COPY_TIMEOUT: Duration = Duration::from_secs(10);
/// Accept requests while Kubernetes removes the endpoint.
const ACCEPT_AFTER_SIGTERM: Duration = Duration::from_secs(5);
/// Time for requests in progress.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);

/// The options of `webhook serve`.
pub(crate) struct ServeRequest<'a> {
    pub(crate) registry: Registry,
    pub(crate) certificate_files: CertificateFiles<'a>,
    /// The address for admission reviews.
    pub(crate) listen: SocketAddr,
    /// The address for probes and metrics.
    pub(crate) status: SocketAddr,
    /// The folder for kept votes. The default is in the cache folder of the user.
    pub(crate) keep: Option<&'a Path>,
    /// The DNS name and port of the other replicas.
    pub(crate) twins: Option<&'a str>,
}

/// Runs the webhook until a signal arrives.
pub(crate) async fn serve_webhook(
    request: ServeRequest<'_>,
    source: RulesSource<
        impl Fn() -> Result<Settings, Error>,
        impl AsyncFn(&Policy, &Registry) -> Result<Trusts, Error>,
    >,
    printer: Printer,
    interrupt: &Interrupt,
) -> Result<(), Error> {
    let ServeRequest { registry, certificate_files, .. } = &request;
    let mut rules = RulesLoader::new(source, registry.clone());
    let guard = Guard::new(rules.load_first().await?, registry.clone(), open_folder(request.keep)?);
    let certificate = certificate_files.read()?;
    if let Some(twins) = request.twins {
        copy_votes(twins, &guard, &certificate, printer).await?;
    }
    let identity = Arc::new(Identity::new(&certificate.chain, &certificate.key)?);
    let webhook = Webhook::new(
        guard,
        Box::new(move |line| {
            // The webhook keeps running if stdout is closed.
            let _ = printer.data(&line.to_string());
        }),
    );
    webhook.metrics.certificate_ends(certificate.expiry());
    let servers = WebhookServers::listen(&request, &identity, printer).await?;
    interrupt.hold();
    let reloader = Reloader {
        webhook: &webhook,
        rules,
        identity: &identity,
        certificate_files: *certificate_files,
        certificate,
        printer,
    };
    tokio::select! {
        () = servers.serve(&webhook, interrupt) => Ok(()),
        never = reloader.run() => match never {},
    }
}

fn open_folder(keep: Option<&Path>) -> Result<Folder, Error> {
    let path = keep.map(Path::to_owned).or_else(|| files::cache("webhook"));
    let missing = || Error::request("there is no cache folder for votes").hint("add `--keep FOLDER`");
    Folder::open(&path.ok_or_else(missing)?)
}

/// Copies the votes of the other replicas, the images that were used last first.
async fn copy_votes(
    replicas: &str,
    guard: &Guard,
    certificate: &ServerCertificate,
    printer: Printer,
) -> Result<(), Error> {
    let identity = (&*certificate.chain, &*certificate.key);
    let (begun, mut images, mut last) = (Instant::now(), 0, Vec::new());
    for page in 0.. {
        let (path, left) = (format!("{HEARD}?page={page}"), COPY_TIMEOUT.saturating_sub(begun.elapsed()));
        // A file may have grown since its page was planned.
        let most = 2 * admit::MAX_SHARED;
        let mut answers = replicas::ask(replicas, &path, identity, most, left).await?;
        answers.retain(|votes| !votes.is_empty());
        // Replicas of an older version have one page.
        if answers.is_empty() || answers == last {
            break;
        }
        images += answers.iter().map(|votes| guard.take(votes)).sum::<usize>();
        last = answers;
    }
    printer.talk(&match images {
        0 => "no votes copied: no other replica answered, or none has votes".to_owned(),
        _ => format!("copied the votes for {images} images from other replicas"),
    });
    Ok(())
}

/// The two servers of the webhook.
struct WebhookServers {
    reviews: Server,
    status: Server,
}

impl WebhookServers {
    async fn listen(
        request: &ServeRequest<'_>,
        identity: &Arc<Identity>,
        printer: Printer,
    ) -> Result<Self, Error> {
        let reviews = Server::listen(request.listen, Some(identity.clone())).await?;
        let status = Server::listen(request.status, None).await?;
        for (server, purpose) in [(&reviews, "reviews"), (&status, "status")] {
            let address =
                server.address().map_err(|error| Error::undecided("the socket is gone").because(error))?;
            printer.talk(&format!("{purpose}: listening on {address}"));
        }
        Ok(Self { reviews, status })
    }

    /// Serves requests until a signal has arrived, and the reviews in progress are answered.
    async fn serve(self, webhook: &Arc<Webhook>, interrupt: &Interrupt) {
        let handler = webhook.clone();
        let answer_review: Answers = Arc::new(move |request| handler.clone().admission(request).boxed());
        let handler = webhook.clone();
        let answer_status: Answers =
            Arc::new(move |request| std::future::ready(handler.status(&request)).boxed());
        let (reviews_running, reviews_ended) = tokio::sync::oneshot::channel::<()>();
        let reviews = async {
            let end = async {
                interrupt.coming().await;
                webhook.retire();
                tokio::time::sleep(ACCEPT_AFTER_SIGTERM).await;
            };
            self.reviews.serve(answer_review, end, DRAIN_TIMEOUT).await;
            drop(reviews_running);
        };
        let status = self.status.serve(answer_status, reviews_ended.map(|_| ()), Duration::from_secs(1));
        join(reviews, status).await;
    }
}
