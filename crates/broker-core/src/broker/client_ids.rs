//! Lets operators list and end the sessions of client ids, and read and delete retained messages.

use message::Stored;
use metadata::{
    STATE_QUEUE,
    subscriptions::{SESSION_PREFIX, SHARE_PREFIX},
};
use queue::{ClientInfo, ClientPage, Command, KeyedCommand, Reply};
use replication::Answer;
use sha2::{Digest, Sha256};
use types::{GroupId, QueueId, ShortStr};

use super::{AdminError, Broker};

/// Retained messages in the order of their routing keys.
#[derive(Debug, Default)]
pub struct RetainedPage {
    /// At most 64, and about a megabyte. Those whose bodies are lost are left out.
    pub messages: Vec<Stored>,
    /// The key with which the next page begins; `None` after the last.
    pub next: Option<ShortStr>,
}

/// Returns the number that stands for a client id in its messages and leases. It is stored, and so must not change.
pub fn hash_client_id(id: &[u8]) -> u64 {
    let digest = Sha256::digest(id);
    let (words, _) = digest.as_chunks();
    u64::from_be_bytes(words[0])
}

impl Broker {
    /// Returns up to `limit` sessions whose client ids contain `part`, from an id on.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn client_sessions(
        &self,
        vhost: &ShortStr,
        from: ShortStr,
        part: &ShortStr,
        limit: usize,
    ) -> Result<ClientPage, AdminError> {
        let mut all = ClientPage { clients: Vec::new(), next: Some(from) };
        while all.clients.len() < limit
            && let Some(from) = all.next.take()
        {
            let limit = u32::try_from(limit - all.clients.len()).unwrap_or(u32::MAX);
            let answer = self.ask_state(vhost, KeyedCommand::List { from, part: part.clone(), limit }).await?;
            if let Some(Answer::Reply(Reply::Clients(page))) = answer {
                all.clients.extend(page.clients);
                all.next = page.next;
            }
        }
        Ok(all)
    }

    /// Returns the session of a client id. An imported one is not known before its first connection.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn client_session(&self, vhost: &ShortStr, id: &ShortStr) -> Result<Option<ClientInfo>, AdminError> {
        let page = self.client_sessions(vhost, id.clone(), &ShortStr::EMPTY, 1).await?;
        Ok(page.clients.into_iter().find(|client| client.id == *id))
    }

    /// Closes the connection of a client id, if it has one. Its will is published.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn disconnect_client_id(&self, vhost: &ShortStr, id: &ShortStr) -> Result<(), AdminError> {
        self.ask_state(vhost, KeyedCommand::Disconnect { id: id.clone(), discards: false }).await.map(drop)
    }

    /// Does so, and deletes its session with its subscriptions and messages. Returns whether there was one.
    ///
    /// # Errors
    /// When no majority answers. It can be repeated then.
    pub async fn discard_session(&self, vhost: &ShortStr, id: &ShortStr) -> Result<bool, AdminError> {
        let session = self.client_session(vhost, id).await?;
        // Found first, since the client may be back with a new session at once.
        let own =
            [b"qos0", b"qos1"].map(|qos| self.find(vhost, &[SESSION_PREFIX.as_bytes(), id.as_bytes(), qos].concat()));
        for (filter, _) in session.iter().flat_map(|session| &session.shares) {
            let name = [SHARE_PREFIX.as_bytes(), filter.strip_prefix(b"$share/").unwrap_or(filter)].concat();
            if let Some((group, queue)) = self.find(vhost, &name) {
                self.ask(group, vec![Command::RevokeLease { queue, holder: hash_client_id(id.as_bytes()) }]).await?;
            }
        }
        self.ask_state(vhost, KeyedCommand::Disconnect { id: id.clone(), discards: true }).await?;
        for (_, queue) in own.into_iter().flatten() {
            self.change(metadata::Command::DeleteQueue { queue }).await?;
        }
        Ok(session.is_some() || own.iter().any(Option::is_some))
    }

    /// Returns the next retained messages that match a binding key, from a routing key on: at least one, if there is any.
    ///
    /// # Errors
    /// When no majority answers, or a body is not repaired in time.
    pub async fn retained(
        &self,
        vhost: &ShortStr,
        pattern: &ShortStr,
        from: ShortStr,
    ) -> Result<RetainedPage, AdminError> {
        let mut found = RetainedPage { messages: Vec::new(), next: Some(from) };
        while found.messages.is_empty()
            && let Some(from) = found.next.take()
        {
            let scan = KeyedCommand::ScanMany { patterns: vec![pattern.clone()], from };
            if let Some(Answer::Peeked(page)) = self.ask_state(vhost, scan).await? {
                let records = page.records.into_iter().filter(|record| !record.is_empty());
                found.messages =
                    records.map(Stored::decode).collect::<Result<_, _>>().map_err(|_| AdminError::Unrepaired)?;
                found.next = page.next_key;
            }
        }
        Ok(found)
    }

    /// Deletes the retained messages that match a binding key. Returns their number, without those of a lost answer.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn delete_retained(&self, vhost: &ShortStr, pattern: &ShortStr) -> Result<u64, AdminError> {
        let mut deleted = 0;
        let mut next = Some(ShortStr::EMPTY);
        while let Some(from) = next.take() {
            let delete = KeyedCommand::DeleteRetained { pattern: pattern.clone(), from };
            if let Some(Answer::Peeked(page)) = self.ask_state(vhost, delete).await? {
                deleted += page.counts.into_iter().map(u64::from).sum::<u64>();
                next = page.next_key;
            }
        }
        Ok(deleted)
    }

    /// Returns `None` if no client has connected to the virtual host yet.
    pub(super) async fn ask_state(
        &self,
        vhost: &ShortStr,
        command: KeyedCommand,
    ) -> Result<Option<Answer>, AdminError> {
        let Some((group, queue)) = self.find(vhost, STATE_QUEUE.as_bytes()) else { return Ok(None) };
        self.read_group(group, Command::Keyed { queue, number: 0, command: Box::new(command) }).await.map(Some)
    }

    fn find(&self, vhost: &ShortStr, name: &[u8]) -> Option<(GroupId, QueueId)> {
        self.read_metadata().queue(vhost.as_bytes(), name).map(|queue| (queue.address(), queue.id))
    }
}
