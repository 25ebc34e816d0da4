//! `webhook serve`: starts the webhook, and runs it until a signal arrives.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join;
use quorate_clients::registry::Registry;
use quorate_system::files;
use quorate_system::interrupt::Interrupt;
use quorate_terminal::Printer;
use quorate_types::error::Error;
use tokio::sync::oneshot;

use super::admit::AdmissionGuard;
use super::certificate::ServerCertificateFiles;
use super::refresh::ImageRefresher;
use super::reload::WebhookReloader;
use super::rules_loader::{AdmissionRulesLoader, AdmissionRulesSource, LoadedRules, WebhookSettings};
use super::server::{HttpServer, RequestHandler, ServerIdentity};
use super::tuf_archive::TufCacheArchive;
use super::twins::ReplicaSync;
use super::vote_folder::VoteFolder;
use super::vote_store::KubernetesVoteStore;
use super::vote_store::sync::VoteStoreSync;
use super::{AdmissionWebhook, ClusterAccess, ReviewLogger};

/// Accept requests while Kubernetes removes the endpoint.
const ACCEPT_AFTER_SIGTERM: Duration = Duration::from_secs(5);
/// Time for requests in progress.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// Time to write the last votes to the Kubernetes API.
const LAST_WRITES_TIMEOUT: Duration = Duration::from_secs(3);

/// The options of `webhook serve`.
pub struct WebhookServeRequest<'a> {
    pub registry: Registry,
    pub certificate_files: ServerCertificateFiles<'a>,
    /// The address for admission reviews.
    pub review_address: SocketAddr,
    /// The address for probes and metrics.
    pub status_address: SocketAddr,
    /// The folder for kept votes. The default is in the cache folder of the user.
    pub votes_folder: Option<&'a Path>,
    /// The DNS name and port of the other replicas.
    pub replicas_address: Option<&'a str>,
    /// The namespace in which the Kubernetes API keeps votes.
    pub vote_store_namespace: Option<&'a str>,
    /// Selects the namespaces that the API server sends to the webhook.
    pub namespace_selector: Option<&'a str>,
    /// Whether the mode `enforce` only warns about objects that create Pods.
    pub refuses_only_pods: bool,
}

/// Runs the webhook until a signal arrives. It starts with `settings`, and reads later ones from `source`.
pub async fn serve_webhook(
    request: WebhookServeRequest<'_>,
    settings: WebhookSettings,
    source: AdmissionRulesSource<'_>,
    printer: Printer,
    interrupt: &Interrupt,
) -> Result<(), Error> {
    let votes_folder = request.resolve_votes_folder()?;
    let certificate_files = request.certificate_files;
    let certificate = certificate_files.read()?;
    let identity = Arc::new(ServerIdentity::new(&certificate.chain, &certificate.key)?);
    let store = match request.vote_store_namespace {
        Some(namespace) => Some(Arc::new(KubernetesVoteStore::new(namespace, identity.clone()).await?)),
        None => None,
    };

    let tuf_cache = files::cache_folder("tuf").unwrap_or_else(|| votes_folder.join("tuf"));
    if let Some(store) = &store
        && let Err(error) = store.restore_trusted_roots(&tuf_cache).await
    {
        printer.print_error(&error);
    }

    let mut rules_loader = AdmissionRulesLoader::new(&source, request.registry.clone(), tuf_cache, printer);
    let LoadedRules { rules, problems, .. } = rules_loader.load_rules(&settings).await?;
    let guard =
        AdmissionGuard::for_projects(&rules, request.registry.clone(), VoteFolder::open(&votes_folder)?);
    drop((settings, rules));

    // The webhook keeps running if stdout is closed.
    let log: ReviewLogger = Box::new(move |line| drop(printer.print_result(&line.to_string())));
    let webhook = AdmissionWebhook::new(guard, log, request.refuses_only_pods);
    webhook.set_root_problems(&problems);
    webhook.metrics.set_certificate_expiry(certificate.expiry_unix_time());
    if let Some((store, namespace)) = store.as_ref().zip(request.vote_store_namespace) {
        webhook.cluster.get_or_init(|| ClusterAccess {
            client: store.client.clone(),
            namespace: namespace.to_owned(),
            namespace_selector: request.namespace_selector.map(str::to_owned),
        });
    }

    let replicas = request
        .replicas_address
        .map(|name| ReplicaSync::new(name, webhook.guard.clone(), identity.clone(), webhook.instance_id))
        .transpose()?;
    let keeper = VoteKeeper {
        webhook: webhook.clone(),
        store,
        replicas,
        roots: rules_loader.tuf_archive.subscribe(),
        printer,
    };
    keeper.announce_first_import().await;
    let (keeper_running, keeper_ended) = oneshot::channel::<()>();
    let keeper_task = tokio::spawn(keeper.run(keeper_ended.map(drop)));

    let servers = WebhookServers::listen(&request, &identity, printer).await?;
    interrupt.hold();
    let mut reloader = WebhookReloader {
        webhook: &webhook,
        rules_loader,
        identity: &identity,
        certificate_files,
        certificate,
        project_errors: BTreeMap::new(),
        printer,
    };
    reloader.print_new_problems(&problems);
    tokio::select! {
        () = servers.serve(&webhook, interrupt) => {}
        never = reloader.run() => match never {},
    }

    // Closing the channel tells the keeper to write its last votes.
    drop(keeper_running);
    let _ = tokio::time::timeout(LAST_WRITES_TIMEOUT, keeper_task).await;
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

/// The background work on kept votes: imports, shares and refreshes them.
struct VoteKeeper {
    webhook: Arc<AdmissionWebhook>,
    store: Option<Arc<KubernetesVoteStore>>,
    replicas: Option<ReplicaSync>,
    roots: tokio::sync::watch::Receiver<TufCacheArchive>,
    printer: Printer,
}

impl VoteKeeper {
    /// Must be called before the first request.
    async fn announce_first_import(&self) {
        let has_other_replicas = match &self.replicas {
            Some(replicas) => !replicas.resolve_addresses().await.is_empty(),
            None => false,
        };
        self.webhook.guard.votes.begin_first_import(self.store.clone(), has_other_replicas);
    }

    /// Returns when the Kubernetes API has the last votes, after `shutdown`. A failed import does not stop the webhook.
    async fn run(self, shutdown: impl Future<Output = ()>) {
        let Self { webhook, store, replicas, roots, printer } = self;
        let guard = webhook.guard.clone();
        let cluster = webhook.cluster.get().cloned();
        let list_is_current = webhook.metrics.list_is_current.clone();

        let mut store_sync = store.map(|store| VoteStoreSync::new(store, webhook, roots));
        if let Some(sync) = &mut store_sync {
            match sync.import_at_startup().await {
                Ok(images) => printer
                    .print_message(&format!("read the votes for {images} images from the Kubernetes API")),
                Err(error) => printer.print_error(&error),
            }
        }

        if let Some(mut replicas) = replicas {
            match replicas.copy_votes().await {
                Ok(0) => {
                    printer.print_message("no votes copied: no other replica answered, or none has votes");
                }
                Ok(images) => printer
                    .print_message(&format!("copied the votes for {images} images from other replicas")),
                Err(error) => printer.print_error(&error),
            }
            tokio::spawn(replicas.copy_votes_forever());
        }
        guard.votes.end_first_import();

        tokio::spawn(ImageRefresher::new(guard, printer).run(cluster, list_is_current));

        if let Some(sync) = store_sync {
            sync.run(shutdown).await;
        }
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
            };
            self.reviews
                .serve_with_notice(answer_review, shutdown, ACCEPT_AFTER_SIGTERM, DRAIN_TIMEOUT)
                .await;
            drop(reviews_running);
        };
        let status = self.status.serve(answer_status, reviews_ended.map(|_| ()), Duration::from_secs(1));

        join(reviews, status).await;
    }
}
