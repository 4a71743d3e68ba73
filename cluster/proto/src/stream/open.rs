//! Opens a connection and says hello: in frames if the peer knows them, else in a gRPC stream.

use crate::{
    FRAME_BYTES_MAX,
    dial::{CONNECT_TIMEOUT, Dialer, chain},
    frames::{BufferedSocket, Connection, Frame, GrpcConnection, Kind, SocketConnection},
    traffic::CallError,
    wire::{self, Hello, cell_client::CellClient},
};
use prost::Message;
use std::sync::Arc;

/// What a connection carries. Classes do not wait for each other. The numbers travel in the hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    Raft = 1,
    Kv = 2,
    /// Parts of snapshots, so that a large one holds up no heartbeat.
    Snapshot = 3,
    /// Between routers, so that a cancel request does not queue behind batches.
    Relay = 4,
    /// Batches that are large or may have a large answer, so that they hold up no point read.
    Bulk = 5,
}

impl Class {
    pub fn from_number(number: u64) -> Option<Class> {
        let all = [Class::Raft, Class::Kv, Class::Snapshot, Class::Relay, Class::Bulk];
        all.into_iter().find(|class| *class as u64 == number)
    }
}

/// What the first frame says; asked for at each connection, since a cluster's id is learnt while running.
pub type MakeHello = Arc<dyn Fn() -> Hello + Send + Sync>;

/// Where a connection leads, and what for.
pub(super) struct Target {
    pub dialer: Dialer,
    pub address: String,
    pub class: Class,
    pub hello: MakeHello,
}

impl Target {
    /// # Errors
    /// `NotSent`, `Refused`.
    pub(super) async fn open(&self) -> Result<Box<dyn Connection>, CallError> {
        let dialed = self.in_time(self.dialer.socket_for_frames(&self.address)).await?;
        match dialed.map_err(|error| self.not_sent(&error))? {
            Some(socket) => self.open_frames(socket).await,
            None => self.open_grpc().await,
        }
    }

    async fn open_frames(&self, socket: BufferedSocket) -> Result<Box<dyn Connection>, CallError> {
        let mut connection = SocketConnection::new(socket);
        let payload = (self.hello)().encode_to_vec().into();
        let greeted = async {
            connection.send(Frame { kind: Kind::Hello, sequence: self.class as u64, payload }).await?;
            connection.first_frame().await
        };

        let answer = self.in_time(greeted).await?.map_err(|error| self.not_sent(&error))?;
        match answer.kind {
            Kind::Data => Ok(Box::new(connection)),
            _ => Err(self.refused(&answer.text())),
        }
    }

    async fn open_grpc(&self) -> Result<Box<dyn Connection>, CallError> {
        let channel = self.dialer.connect(&self.address).await.map_err(CallError::NotSent)?;
        let mut client = CellClient::new(channel)
            .max_decoding_message_size(FRAME_BYTES_MAX)
            .max_encoding_message_size(FRAME_BYTES_MAX);

        let (outbound, messages) = GrpcConnection::outbound();
        let hello = wire::Frame { hello: Some((self.hello)()), ..Default::default() };
        outbound.try_send(hello).expect("the channel is new and has room");
        let opened = async {
            match self.class {
                Class::Raft => client.raft(messages).await,
                Class::Snapshot => client.snapshot(messages).await,
                Class::Kv | Class::Bulk => client.kv(messages).await,
                Class::Relay => client.relay(messages).await,
            }
        };

        let response = self.in_time(opened).await?.map_err(|status| match status.code() {
            tonic::Code::FailedPrecondition | tonic::Code::PermissionDenied => self.refused(status.message()),
            _ => self.not_sent(&status),
        })?;
        Ok(Box::new(GrpcConnection::new(response.into_inner(), outbound)))
    }

    async fn in_time<T>(&self, step: impl Future<Output = T>) -> Result<T, CallError> {
        let late =
            |_| CallError::NotSent(format!("{}: no connection within {CONNECT_TIMEOUT:?}", self.address));
        tokio::time::timeout(CONNECT_TIMEOUT, step).await.map_err(late)
    }

    fn not_sent(&self, error: &dyn std::error::Error) -> CallError {
        CallError::NotSent(format!("{}: {}", self.address, chain(error)))
    }

    fn refused(&self, why: &str) -> CallError {
        CallError::Refused(format!("{}: {why}", self.address))
    }
}
