//! A small client for the Kubernetes API. Objects are JSON, and callers choose their types.

mod endpoint;
mod error;
mod exec_plugin;
mod kubeconfig;
mod login;
mod metadata;
pub mod pods;
mod watch;
pub mod workloads;

use std::time::{Duration, SystemTime};

use endpoint::ApiEndpoint;
pub use login::KubernetesLogin;
use quorate_cluster::event::WarningEvent;
use quorate_cluster::list_splitter::{ListMetadata, ListSplitter};
use quorate_types::error::Error;
use reqwest::{Method, RequestBuilder, Response};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use url::Url;
pub use watch::{WatchEvent, WatchStream};

use crate::http;
use crate::http::BodyError;
use crate::http::deadline::Deadline;
use crate::http::proxy::to_connection_cause;
use crate::http::retry::{
    Backoff, FailedAttempt, RetryAdvice, RetryPolicy, is_transient_status, parse_retry_after,
};
pub use error::KubernetesError;
use error::KubernetesStatus;
pub use metadata::ObjectMetadata;

/// The time limit of each request except a watch. The API server has the same limit.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// The API server ends a watch after this.
const WATCH_DURATION: Duration = Duration::from_secs(300);
/// The most bytes of a response that are in memory at a time.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

/// All objects of one kind, in one namespace or in the whole cluster.
#[derive(Debug, Clone)]
pub struct ResourceCollection {
    path: Vec<String>,
    /// Restricts lists to the objects whose fields match.
    field_selector: Option<String>,
    /// Restricts lists to the objects whose labels match.
    label_selector: Option<String>,
}

impl ResourceCollection {
    /// `group` is a path such as `api/v1` or `apis/apps/v1`, and `plural` a name such as `pods`.
    pub fn new(group: &str, namespace: Option<&str>, plural: &str) -> Self {
        let namespace = namespace.into_iter().flat_map(|name| ["namespaces", name]);
        let path = group.split('/').chain(namespace).chain([plural]).map(str::to_owned).collect();
        Self { path, field_selector: None, label_selector: None }
    }

    /// This collection, with lists restricted by a selector such as `status.phase!=Failed`.
    pub(crate) fn with_field_selector(self, selector: &str) -> Self {
        Self { field_selector: Some(selector.to_owned()), ..self }
    }

    /// This collection, with lists restricted by a selector such as `app=web`.
    pub fn with_label_selector(self, selector: &str) -> Self {
        Self { label_selector: Some(selector.to_owned()), ..self }
    }
}

/// One page of a list.
pub struct ListPage<T> {
    pub items: Vec<T>,
    /// The version of the whole list, from which a watch can start.
    pub resource_version: String,
    /// The token for the next page, unless this page is the last.
    pub continue_token: Option<String>,
}

/// A client of one API server.
pub struct KubernetesClient {
    endpoint: ApiEndpoint,
    login: KubernetesLogin,
}

impl KubernetesClient {
    pub fn new(login: KubernetesLogin) -> Result<Self, Error> {
        Ok(Self { endpoint: ApiEndpoint::new(&login)?, login })
    }

    /// The scheme, host and port of the API server.
    pub(crate) fn origin(&self) -> String {
        self.login.server.origin().ascii_serialization()
    }

    /// Lists at most `limit` objects. `continue_token` is the token from the previous page.
    pub async fn list_page<T: DeserializeOwned>(
        &self,
        collection: &ResourceCollection,
        limit: usize,
        continue_token: Option<&str>,
    ) -> Result<ListPage<T>, KubernetesError> {
        let mut items = Vec::new();
        let mut total_bytes = 0;
        let add_item = |item: &[u8]| {
            total_bytes += item.len();
            if total_bytes > MAX_RESPONSE_BYTES {
                return Err(KubernetesError::TooLarge(MAX_RESPONSE_BYTES));
            }
            items.push(serde_json::from_slice(item)?);
            Ok(())
        };

        let ListMetadata { resource_version, continue_token } =
            self.visit_page(collection, limit, continue_token, add_item).await?;
        Ok(ListPage { items, resource_version, continue_token })
    }

    /// Passes the JSON of each object of a page to `visit`. Only one object is in memory at a time, so the page can have
    /// any size.
    async fn visit_page(
        &self,
        collection: &ResourceCollection,
        limit: usize,
        continue_token: Option<&str>,
        mut visit: impl FnMut(&[u8]) -> Result<(), KubernetesError>,
    ) -> Result<ListMetadata, KubernetesError> {
        let mut url = self.resource_url(collection, None);
        url.query_pairs_mut()
            .append_pair("limit", &limit.to_string())
            .extend_pairs(collection.field_selector.iter().map(|selector| ("fieldSelector", selector)))
            .extend_pairs(collection.label_selector.iter().map(|selector| ("labelSelector", selector)))
            .extend_pairs(continue_token.map(|token| ("continue", token)));

        let mut response = self.send_request(self.build_request(Method::GET, url)?).await?;
        let mut splitter = ListSplitter::default();
        while let Some(chunk) = response.chunk().await? {
            splitter.push(&chunk).iter().try_for_each(|item| visit(item))?;
            if splitter.held_bytes() > MAX_RESPONSE_BYTES {
                return Err(KubernetesError::TooLarge(MAX_RESPONSE_BYTES));
            }
        }
        Ok(splitter.finish()?)
    }

    /// Passes each object to `visit`. Only one object is in memory at a time.
    pub async fn visit_all<T: DeserializeOwned>(
        &self,
        collection: &ResourceCollection,
        objects_per_page: usize,
        mut visit: impl FnMut(T),
    ) -> Result<(), KubernetesError> {
        let visit_json = |item: &[u8]| Ok(serde_json::from_slice(item).map(&mut visit)?);
        self.visit_all_as_json(collection, objects_per_page, visit_json).await
    }

    async fn visit_all_as_json(
        &self,
        collection: &ResourceCollection,
        objects_per_page: usize,
        mut visit: impl FnMut(&[u8]) -> Result<(), KubernetesError>,
    ) -> Result<(), KubernetesError> {
        let mut continue_token = None;
        loop {
            let page = self.visit_page(collection, objects_per_page, continue_token.as_deref(), &mut visit);
            let next_token = page.await?.continue_token;
            if next_token.is_none() {
                return Ok(());
            }
            continue_token = next_token;
        }
    }

    /// Watches the changes after a resource version. Status 410 means that the version is too old.
    pub async fn watch(
        &self,
        collection: &ResourceCollection,
        resource_version: &str,
    ) -> Result<WatchStream, KubernetesError> {
        let mut url = self.resource_url(collection, None);
        url.query_pairs_mut().extend_pairs([
            ("watch", "true"),
            ("allowWatchBookmarks", "true"),
            ("resourceVersion", resource_version),
            ("timeoutSeconds", &WATCH_DURATION.as_secs().to_string()),
        ]);

        let request = self.build_request(Method::GET, url)?.timeout(WATCH_DURATION + REQUEST_TIMEOUT);
        Ok(WatchStream::new(self.send_request(request).await?))
    }

    /// Reads an object; `None` if it does not exist.
    pub async fn get<T: DeserializeOwned>(
        &self,
        collection: &ResourceCollection,
        name: &str,
    ) -> Result<Option<T>, KubernetesError> {
        match self
            .fetch_json(self.build_request(Method::GET, self.resource_url(collection, Some(name)))?)
            .await
        {
            Err(error) if error.status() == Some(404) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Creates an object. Status 409 means that it exists.
    pub async fn create<T: Serialize + DeserializeOwned>(
        &self,
        collection: &ResourceCollection,
        object: &T,
    ) -> Result<T, KubernetesError> {
        self.fetch_json(self.build_request(Method::POST, self.resource_url(collection, None))?.json(object))
            .await
    }

    /// Replaces an object. Status 409 means that it has changed since the resource version in `object`.
    pub async fn update<T: Serialize + DeserializeOwned>(
        &self,
        collection: &ResourceCollection,
        name: &str,
        object: &T,
    ) -> Result<T, KubernetesError> {
        self.fetch_json(
            self.build_request(Method::PUT, self.resource_url(collection, Some(name)))?.json(object),
        )
        .await
    }

    /// Creates an object, or sets these fields of the existing object (server-side apply).
    async fn apply(
        &self,
        collection: &ResourceCollection,
        name: &str,
        object: &Value,
    ) -> Result<(), KubernetesError> {
        let mut url = self.resource_url(collection, Some(name));
        url.query_pairs_mut().extend_pairs([("fieldManager", "quorate"), ("force", "true")]);

        let request =
            self.build_request(Method::PATCH, url)?.header("Content-Type", "application/apply-patch+yaml");
        self.send_request(request.body(object.to_string())).await.map(drop)
    }

    /// Creates or renews an Event. `component` is its source.
    pub async fn write_event(&self, event: &WarningEvent, component: &str) -> Result<(), KubernetesError> {
        let mut object = event.object.clone();
        object["source"] = json!({ "component": component });
        let collection = ResourceCollection::new("api/v1", Some(&event.namespace), "events");
        self.apply(&collection, &event.name, &object).await
    }

    /// Deletes an object. Status 409 means that it has changed since `resource_version`.
    pub async fn delete(
        &self,
        collection: &ResourceCollection,
        name: &str,
        resource_version: &str,
    ) -> Result<(), KubernetesError> {
        let options = json!({ "preconditions": { "resourceVersion": resource_version } });
        let request = self.build_request(Method::DELETE, self.resource_url(collection, Some(name)))?;
        self.send_request(request.json(&options)).await.map(drop)
    }

    /// The URL of a collection, or of one of its objects. The URL of the server may have a path.
    fn resource_url(&self, collection: &ResourceCollection, name: Option<&str>) -> Url {
        let mut url = self.endpoint.url.clone();
        if let Ok(mut path) = url.path_segments_mut() {
            path.pop_if_empty().extend(&collection.path).extend(name);
        }
        url
    }

    fn build_request(&self, method: Method, url: Url) -> Result<RequestBuilder, KubernetesError> {
        let request = self
            .endpoint
            .http
            .request(method, url)
            .header("Accept", "application/json")
            .timeout(REQUEST_TIMEOUT);
        Ok(match self.login.token.read().map_err(KubernetesError::Login)? {
            Some(token) => request.bearer_auth(token),
            None => request,
        })
    }

    /// Sends a request, with retries. A status other than 2xx is an error.
    ///
    /// Writes are safe to repeat: each names its object, and a change names the version that it replaces.
    async fn send_request(&self, request: RequestBuilder) -> Result<Response, KubernetesError> {
        let mut backoff = Backoff::new(RetryPolicy::SERVICE, Deadline::after(REQUEST_TIMEOUT));
        while let Some(copy) = request.try_clone() {
            let FailedAttempt { error, retry } = match self.send_attempt(copy).await {
                Ok(response) => return Ok(response),
                Err(failed) => failed,
            };
            if !backoff.wait_for_retry(retry).await {
                return Err(error);
            }
        }

        // An invalid request cannot be copied.
        self.send_attempt(request).await.map_err(|failed| failed.error)
    }

    async fn send_attempt(
        &self,
        request: RequestBuilder,
    ) -> Result<Response, FailedAttempt<KubernetesError>> {
        let response = request.send().await.map_err(|error| {
            let cause = to_connection_cause(error, self.endpoint.proxy.clone());
            FailedAttempt { error: KubernetesError::Unreachable(cause), retry: RetryAdvice::Soon }
        })?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }

        let retry = if is_transient_status(status) {
            parse_retry_after(response.headers(), SystemTime::now())
                .map_or(RetryAdvice::Soon, RetryAdvice::After)
        } else {
            RetryAdvice::Never
        };

        let body = read_body(response).await.unwrap_or_default();
        let message = match serde_json::from_slice::<KubernetesStatus>(&body) {
            Ok(body) => body.message,
            Err(_) => status.canonical_reason().unwrap_or_default().to_owned(),
        };
        Err(FailedAttempt { error: KubernetesError::Refused { status: status.as_u16(), message }, retry })
    }

    async fn fetch_json<T: DeserializeOwned>(&self, request: RequestBuilder) -> Result<T, KubernetesError> {
        Ok(serde_json::from_slice(&read_body(self.send_request(request).await?).await?)?)
    }
}

/// Fails if `name` cannot be the name of a namespace.
pub fn check_namespace_name(name: &str) -> Result<(), Error> {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if name.is_empty() || !name.bytes().all(is_plain) {
        return Err(Error::invalid_request(format!("`{name}` is not the name of a namespace"))
            .hint("write each name in full, with lower-case letters, digits and `-`"));
    }
    Ok(())
}

async fn read_body(mut response: Response) -> Result<Vec<u8>, KubernetesError> {
    http::read_body(&mut response, MAX_RESPONSE_BYTES).await.map_err(|error| match error {
        BodyError::TooLarge => KubernetesError::TooLarge(MAX_RESPONSE_BYTES),
        BodyError::Broken(error) => error.into(),
    })
}
