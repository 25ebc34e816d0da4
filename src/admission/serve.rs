//! `webhook serve`: starts the webhook, and runs it until a signal arrives.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join;
use quorate_types::error::Error;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::admit::AdmissionGuard;
use super::api_store::{KubernetesVoteStore, VoteStoreSync};
use super::reload::{ServerCertificateFiles, WebhookReloader};
use super::rules_loader::{AdmissionRulesLoader, AdmissionRulesSource};
use super::server::{HttpServer, RequestHandler, ServerIdentity};
use super::twins::ReplicaSync;
use super::vote_store::VoteFolder;
use super::{AdmissionWebhook, ReviewLogger};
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
pub(crate) struct WebhookServeRequest<'a> {
    pub(crate) registry: Registry,
    pub(crate) certificate_files: ServerCertificateFiles<'a>,
    /// The address for admission reviews.
    pub(crate) review_address: SocketAddr,
    /// The address for probes and metrics.
    pub(crate) status_address: SocketAddr,
    /// The folder for kept votes. The default is in the cache folder of the user.
    pub(crate) votes_folder: Option<&'a Path>,
    /// The DNS name and port of the other replicas.
    pub(crate) replicas_address: Option<&'a str>,
    /// The namespace in which the Kubernetes API keeps votes.
    pub(crate) vote_store_namespace: Option<&'a str>,
    /// Whether the mode `enforce` only warns about objects that create Pods.
    pub(crate) refuses_only_pods: bool,
}

/// Runs the webhook until a signal arrives.
pub(crate) async fn serve_webhook(
    request: WebhookServeRequest<'_>,
    source: AdmissionRulesSource<'_>,
    printer: Printer,
    interrupt: &Interrupt,
) -> Result<(), Error> {
    let settings = (source.read_settings)()?;
    let (votes_folder, certificate_files) = (request.resolve_votes_folder()?, request.certificate_files);
    let certificate = certificate_files.read()?;
    let identity = Arc::new(ServerIdentity::new(&certificate.chain, &certificate.key)?);
    let store = match request.vote_store_namespace {
        Some(namespace) => Some(KubernetesVoteStore::new(namespace, identity.clone()).await?),
        None => None,
    };

    let tuf_cache = files::cache_folder("tuf").unwrap_or_else(|| votes_folder.join("tuf"));
    if let Some(store) = &store
        && let Err(error) = store.restore_trusted_roots(&tuf_cache).await
    {
        printer.print_error(&error);
    }
    let mut rules_loader = AdmissionRulesLoader::new(source, request.registry.clone(), tuf_cache, printer);
    let guard = AdmissionGuard::new(
        rules_loader.load_rules(settings).await?,
        request.registry.clone(),
        VoteFolder::open(&votes_folder)?,
    );
    // The webhook keeps running if stdout is closed.
    let log: ReviewLogger = Box::new(move |line| drop(printer.print_result(&line.to_string())));
    let webhook = AdmissionWebhook::with_refusal_scope(guard, log, request.refuses_only_pods);
    webhook.metrics.set_certificate_expiry(certificate.expiry_unix_time());

    let store_task = match store {
        Some(store) => {
            let sync = VoteStoreSync::new(store, webhook.clone(), rules_loader.tuf_archive.subscribe());
            Some(VoteStoreSyncHandle::start(sync, printer).await)
        }
        None => None,
    };
    if let Some(name) = request.replicas_address {
        start_replica_sync(
            ReplicaSync::new(name, webhook.guard.clone(), identity.clone(), webhook.instance_id)?,
            printer,
        )
        .await?;
    }

    let servers = WebhookServers::listen(&request, &identity, printer).await?;
    interrupt.hold();
    let reloader = WebhookReloader {
        webhook: &webhook,
        rules_loader,
        identity: &identity,
        certificate_files,
        certificate,
        printer,
    };
    tokio::select! {
        () = servers.serve(&webhook, interrupt) => {}
        never = reloader.run() => match never {},
    }
    if let Some(task) = store_task {
        task.finish().await;
    }
    Ok(())
}

impl WebhookServeRequest<'_> {
    fn resolve_votes_folder(&self) -> Result<PathBuf, Error> {
        let folder = self.votes_folder.map(Path::to_owned).or_else(|| files::cache_folder("webhook"));
        folder.ok_or_else(|| {
            Error::invalid_request("there is no cache folder for votes").hint("add `--keep FOLDER`")
        })
    }
}

/// Copies the votes of the other replicas once, and then in the background.
async fn start_replica_sync(mut sync: ReplicaSync, printer: Printer) -> Result<(), Error> {
    printer.print_message(&match sync.copy_votes().await? {
        0 => "no votes copied: no other replica answered, or none has votes".to_owned(),
        images => format!("copied the votes for {images} images from other replicas"),
    });
    tokio::spawn(sync.copy_votes_forever());
    Ok(())
}

/// The task that shares votes through the Kubernetes API.
struct VoteStoreSyncHandle {
    task: JoinHandle<()>,
    /// The task ends when this is dropped.
    stop_on_drop: oneshot::Sender<()>,
}

impl VoteStoreSyncHandle {
    /// Imports the stored votes, and continues in the background. The webhook also starts if the API fails.
    async fn start(mut sync: VoteStoreSync, printer: Printer) -> Self {
        match sync.import_at_startup().await {
            Ok(images) => {
                printer.print_message(&format!("read the votes for {images} images from the Kubernetes API"));
            }
            Err(error) => printer.print_error(&error),
        }
        let (stop_on_drop, ended) = oneshot::channel();
        Self { task: tokio::spawn(sync.run(ended.map(|_| ()))), stop_on_drop }
    }

    async fn finish(self) {
        drop(self.stop_on_drop);
        let _ = tokio::time::timeout(LAST_WRITES_TIMEOUT, self.task).await;
    }
}

/// The two servers of the webhook.
struct WebhookServers {
    reviews: HttpServer,
    status: HttpServer,
}

impl WebhookServers {
    async fn listen(
        request: &WebhookServeRequest<'_>,
        identity: &Arc<ServerIdentity>,
        printer: Printer,
    ) -> Result<Self, Error> {
        let reviews = HttpServer::listen(request.review_address, Some(identity.clone())).await?;
        let status = HttpServer::listen(request.status_address, None).await?;
        for (server, purpose) in [(&reviews, "reviews"), (&status, "status")] {
            let address = server
                .local_address()
                .map_err(|error| Error::undecided("the socket is gone").caused_by(error))?;
            printer.print_message(&format!("{purpose}: listening on {address}"));
        }
        Ok(Self { reviews, status })
    }

    /// Serves requests until a signal has arrived, and the reviews in progress are answered.
    async fn serve(self, webhook: &Arc<AdmissionWebhook>, interrupt: &Interrupt) {
        let handler = webhook.clone();
        let answer_review: RequestHandler =
            Arc::new(move |request| handler.clone().handle_admission_request(request).boxed());
        let handler = webhook.clone();
        let answer_status: RequestHandler =
            Arc::new(move |request| std::future::ready(handler.handle_status_request(&request)).boxed());
        let (reviews_running, reviews_ended) = oneshot::channel::<()>();
        let reviews = async {
            let shutdown = async {
                interrupt.wait().await;
                webhook.mark_not_ready();
                tokio::time::sleep(ACCEPT_AFTER_SIGTERM).await;
            };
            self.reviews.serve(answer_review, shutdown, DRAIN_TIMEOUT).await;
            drop(reviews_running);
        };
        let status = self.status.serve(answer_status, reviews_ended.map(|_| ()), Duration::from_secs(1));
        join(reviews, status).await;
    }
}
