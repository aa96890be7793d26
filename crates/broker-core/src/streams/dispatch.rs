//! Serves a client's requests one at a time, and keeps the one that has to wait.

use stream::EntryKind;
use telemetry::audit;

use super::{StreamEvent, StreamRequest, StreamResponse, Streams, gateway::Task};
use crate::{Client, StreamError, failure::Failure, metrics, services::mailbox::Mail};

/// The state of the request that has no response yet.
#[derive(Debug)]
pub(super) enum Pending {
    /// A task works on it.
    Running { _task: Task },
    /// It needs an answer of a login back end, or the newest metadata.
    Asking(StreamRequest, IsCurrent),
    /// It is tried again by the next [`Streams::advance`].
    Ready(StreamRequest, IsCurrent),
}

/// Set if this node has all metadata that was committed before a request came; `None` before it has asked.
pub(super) type IsCurrent = Option<bool>;

/// The reason why a request was not served.
#[derive(Debug)]
pub(super) enum Obstacle {
    Failed(StreamError),
    /// The client lacks a right, or a back end has not answered yet.
    Denied(Failure),
    /// This node's metadata lacks the stream.
    Missing,
    /// The appends and offsets before it have to be answered first.
    Unsettled,
}

/// A request's response, or `None` if a task will give it.
pub(super) type Served = Result<Option<StreamResponse>, Obstacle>;

pub(super) const DONE: Served = Ok(Some(StreamResponse::Done));

impl From<StreamError> for Obstacle {
    fn from(error: StreamError) -> Self {
        Obstacle::Failed(error)
    }
}

impl From<Failure> for Obstacle {
    fn from(failure: Failure) -> Self {
        Obstacle::Denied(failure)
    }
}

impl Streams {
    /// Returns whether a request has no response yet. No other may be made until then.
    pub fn is_busy(&self) -> bool {
        self.pending.is_some()
    }

    /// Begins a request of a client whose virtual host is open.
    ///
    /// # Panics
    /// While [`Streams::is_busy`].
    pub fn request(&mut self, client: &mut Client, request: StreamRequest) {
        assert!(!self.is_busy(), "requests are made one at a time");
        self.attempt(client, request, None);
    }

    /// Applies changes of the client's rights, and continues the pending request if it can. To be called before
    /// requests and appends, and after mail.
    pub fn advance(&mut self, client: &mut Client) {
        self.recheck(client);
        if let Some(Pending::Ready(request, is_current)) = self.pending.take_if(|it| matches!(it, Pending::Ready(..))) {
            self.attempt(client, request, is_current);
        }
    }

    /// Lets the request continue that has waited for a back end or for metadata.
    pub(super) fn retry(&mut self, learnt: IsCurrent) {
        self.pending = match self.pending.take() {
            Some(Pending::Asking(request, is_current)) => Some(Pending::Ready(request, learnt.or(is_current))),
            other => other,
        };
    }

    /// Runs `work` in a task, and responds with what `then` makes of its result.
    pub(super) fn finish_after<T: Send + 'static>(
        &mut self,
        work: impl Future<Output = T> + Send + 'static,
        then: impl FnOnce(&mut Streams, &mut Client, T) -> Result<StreamResponse, StreamError> + Send + 'static,
    ) -> Option<StreamResponse> {
        let _task = self.gateway.later(work, |streams, client, result| {
            streams.pending = None;
            let response = then(streams, client, result);
            streams.events.push_back(StreamEvent::Response(response));
        });
        self.pending = Some(Pending::Running { _task });
        None
    }

    /// Responds with the result of `work`.
    pub(super) fn respond_later(
        &mut self,
        work: impl Future<Output = Result<StreamResponse, StreamError>> + Send + 'static,
    ) -> Option<StreamResponse> {
        self.finish_after(work, |_, _, response| response)
    }

    fn attempt(&mut self, client: &mut Client, request: StreamRequest, is_current: IsCurrent) {
        client.binding_checks.allow_pause();
        let served = self.serve(client, &request, is_current);
        if client.binding_checks.take_pause() && served.is_err() {
            let to = self.address;
            client.mail_later(async move {
                tokio::task::yield_now().await;
                Mail::Resume { to }
            });
            return self.pending = Some(Pending::Asking(request, is_current));
        }
        let error = match (served, is_current) {
            (Ok(response), _) => return self.events.extend(response.map(|it| StreamEvent::Response(Ok(it)))),
            (Err(Obstacle::Unsettled), _) => return self.pending = Some(Pending::Ready(request, is_current)),
            (Err(Obstacle::Missing), None) => {
                client.await_metadata(self.address, 0);
                return self.pending = Some(Pending::Asking(request, is_current));
            }
            (Err(Obstacle::Missing), Some(is_current)) => missing(is_current),
            (Err(Obstacle::Denied(failure)), _) => {
                if client.ask_unanswered(client.vhost.clone(), Mail::Resume { to: self.address }) {
                    return self.pending = Some(Pending::Asking(request, is_current));
                }
                audit::access_refused(&client.who(), &failure.text);
                StreamError::AccessRefused
            }
            (Err(Obstacle::Failed(error)), _) => error,
        };
        metrics::client_error();
        self.events.push_back(StreamEvent::Response(Err(error)));
    }

    fn serve(&mut self, client: &mut Client, request: &StreamRequest, is_current: IsCurrent) -> Served {
        match request {
            StreamRequest::AddPublisher { id, stream, name } => self.add_publisher(client, *id, stream, name),
            StreamRequest::RemovePublisher { id } => {
                self.check_settled(client)?;
                self.remove_publisher(*id).ok_or(StreamError::NoSuchPublisher)?;
                DONE
            }
            StreamRequest::Subscribe(subscribe) => self.subscribe(client, subscribe),
            StreamRequest::Unsubscribe { id } => {
                self.remove_subscription(*id).ok_or(StreamError::NoSuchSubscription)?;
                DONE
            }
            StreamRequest::Activated { token, start } => self.activated(*token, *start),
            StreamRequest::StoreOffset { stream, name, offset } => self.store_offset(client, stream, name, *offset),
            StreamRequest::QueryOffset { stream, name } => self.query(client, EntryKind::Offset, stream, name),
            StreamRequest::QueryPublishingId { stream, name } => {
                self.query(client, EntryKind::PublishingId, stream, name)
            }
            StreamRequest::Extent { stream } => self.extent(client, stream),
            StreamRequest::Resolve { stream, start } => self.resolve(client, stream, *start),
            StreamRequest::Find { streams } => Self::find(client, streams, is_current),
            StreamRequest::Create { stream, arguments } => self.create(client, stream, arguments),
            StreamRequest::Delete { stream } => self.delete(client, stream),
            StreamRequest::CreateSuperStream { name, partitions, arguments } => {
                self.create_super_stream(client, name, partitions, arguments)
            }
            StreamRequest::DeleteSuperStream { name } => self.delete_super_stream(client, name),
            StreamRequest::Partitions { name } => self.partitions(client, name),
            StreamRequest::Route { name, key } => Self::route(client, name, key),
        }
    }
}

/// Returns the error for a stream that this node does not know.
pub(super) fn missing(is_current: bool) -> StreamError {
    if is_current { StreamError::NotFound } else { StreamError::Unavailable }
}
