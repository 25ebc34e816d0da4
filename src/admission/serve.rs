//! `webhook serve`: starts the webhook, and runs it until a signal arrives.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::admit::Guard;
use super::api_store::{ApiStore, StoreSync};
use super::reload::{CertificateFiles, Reloader};
use super::rules_loader::{RulesLoader, RulesSource};
use super::server::{Answers, Identity, Server};
use super::twins::Twins;
use super::vote_store::Folder;
use super::{Log, Webhook};
use crate::error::Error;
use crate::files;
use crate::interrupt::Interrupt;
use crate::registry::Registry;
use crate::terminal::Printer;

/// Accept requests while Kubernetes removes the endpoint.
const ACCEPT_AFTER_SIGTERM: Duration = Duration::from_secs(5);
/// Time for requests in progress.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// Time to write the last votes to the Kubernetes API.
const LAST_WRITES_TIMEOUT: Duration = Duration::from_secs(3);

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
    /// The namespace in which the Kubernetes API keeps votes.
    pub(crate) vote_store: Option<&'a str>,
    /// Whether the mode `enforce` only warns about objects that create Pods.
    pub(crate) refuses_only_pods: bool,
}

/// Runs the webhook until a signal arrives.
pub(crate) async fn serve_webhook(
    request: ServeRequest<'_>,
    source: RulesSource<'_>,
    printer: Printer,
    interrupt: &Interrupt,
) -> Result<(), Error> {
    let settings = (source.read_settings)()?;
    let (keep, certificate_files) = (request.keep_folder()?, request.certificate_files);
    let certificate = certificate_files.read()?;
    let identity = Arc::new(Identity::new(&certificate.chain, &certificate.key)?);
    let store = match request.vote_store {
        Some(namespace) => Some(ApiStore::new(namespace, identity.clone()).await?),
        None => None,
    };

    let tuf_cache = files::cache("tuf").unwrap_or_else(|| keep.join("tuf"));
    if let Some(store) = &store
        && let Err(error) = store.restore_trusted_roots(&tuf_cache).await
    {
        printer.error(&error);
    }
    let mut rules = RulesLoader::new(source, request.registry.clone(), tuf_cache, printer);
    let guard = Guard::new(rules.load_rules(settings).await?, request.registry.clone(), Folder::open(&keep)?);
    // The webhook keeps running if stdout is closed.
    let log: Log = Box::new(move |line| drop(printer.data(&line.to_string())));
    let webhook = Webhook::with_scope(guard, log, request.refuses_only_pods);
    webhook.metrics.certificate_ends(certificate.expiry());

    let store_task = match store {
        Some(store) => {
            let sync = StoreSync::new(store, webhook.clone(), rules.archive.subscribe());
            Some(StoreSyncTask::start(sync, printer).await)
        }
        None => None,
    };
    if let Some(name) = request.twins {
        start_copying(Twins::new(name, webhook.guard.clone(), identity.clone(), webhook.run)?, printer)
            .await?;
    }

    let servers = WebhookServers::listen(&request, &identity, printer).await?;
    interrupt.hold();
    let reloader =
        Reloader { webhook: &webhook, rules, identity: &identity, certificate_files, certificate, printer };
    tokio::select! {
        () = servers.serve(&webhook, interrupt) => {}
        never = reloader.run() => match never {},
    }
    if let Some(task) = store_task {
        task.finish().await;
    }
    Ok(())
}

impl ServeRequest<'_> {
    fn keep_folder(&self) -> Result<PathBuf, Error> {
        let folder = self.keep.map(Path::to_owned).or_else(|| files::cache("webhook"));
        folder.ok_or_else(|| Error::request("there is no cache folder for votes").hint("add `--keep FOLDER`"))
    }
}

/// Copies the votes of the other replicas once, and then in the background.
async fn start_copying(mut twins: Twins, printer: Printer) -> Result<(), Error> {
    printer.talk(&match twins.copy_votes().await? {
        0 => "no votes copied: no other replica answered, or none has votes".to_owned(),
        images => format!("copied the votes for {images} images from other replicas"),
    });
    tokio::spawn(twins.keep_copying());
    Ok(())
}

/// The task that shares votes through the Kubernetes API.
struct StoreSyncTask {
    task: JoinHandle<()>,
    /// The task ends when this is dropped.
    running: oneshot::Sender<()>,
}

impl StoreSyncTask {
    /// Imports the stored votes, and continues in the background. The webhook also starts if the API fails.
    async fn start(mut sync: StoreSync, printer: Printer) -> Self {
        match sync.import_at_startup().await {
            Ok(images) => {
                printer.talk(&format!("read the votes for {images} images from the Kubernetes API"));
            }
            Err(error) => printer.error(&error),
        }
        let (running, ended) = oneshot::channel();
        Self { task: tokio::spawn(sync.run(ended.map(|_| ()))), running }
    }

    async fn finish(self) {
        drop(self.running);
        let _ = tokio::time::timeout(LAST_WRITES_TIMEOUT, self.task).await;
    }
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
        let (reviews_running, reviews_ended) = oneshot::channel::<()>();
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
