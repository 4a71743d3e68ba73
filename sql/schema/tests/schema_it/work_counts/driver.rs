//! A client of the extended protocol that prepares each statement once, as an application's driver does.
//!
//! tokio-postgres sends a Sync after every statement, so it cannot form a pipeline. It only logs in here.

use super::script::Statement;
use crate::{client::PASSWORD, world::World};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio_postgres::{Config, NoTls};

/// Holds a whole pipeline, so that the router receives it at once.
const STREAM_BYTES: usize = 1 << 20;
/// An empty list of types or formats. The router then infers the types, and all values are text.
const EMPTY_LIST: &[u8] = &[0; 2];
const UNNAMED_PORTAL: &[u8] = b"\0";
const ALL_ROWS: &[u8] = &[0; 4];

pub struct Driver {
    stream: DuplexStream,
    /// The texts of the prepared statements, which are named after their positions.
    prepared: Vec<String>,
    unsent: Vec<u8>,
}

impl Driver {
    pub async fn connect(world: &World, router: u64) -> Driver {
        // This waits until the router accepts sessions.
        world.connect(router, "probe").await;

        let (router, life) = world.router(router);
        let (mut stream, far) = tokio::io::duplex(STREAM_BYTES);
        life.run(router.serve_in_memory(far));
        let mut config = Config::new();
        config.user("root").password(PASSWORD).dbname("app");
        drop(config.connect_raw(&mut stream, NoTls).await.unwrap());
        Driver { stream, prepared: Vec::new(), unsent: Vec::new() }
    }

    /// Sends the statements with one Sync, and returns their command tags. All must succeed.
    pub async fn run(&mut self, pipeline: &[Statement]) -> Vec<String> {
        pipeline.iter().for_each(|statement| self.queue_execution(statement));
        self.queue(b'S', &[]);
        self.stream.write_all(&std::mem::take(&mut self.unsent)).await.unwrap();

        let mut tags = Vec::new();
        loop {
            let kind = self.stream.read_u8().await.unwrap();
            let mut body = vec![0; self.stream.read_u32().await.unwrap() as usize - size_of::<u32>()];
            self.stream.read_exact(&mut body).await.unwrap();
            let text = || String::from_utf8_lossy(&body).replace('\0', " ").trim_end().to_owned();
            match kind {
                b'C' => tags.push(text()),
                b'E' => panic!("{}: {}", pipeline[0].sql, text()),
                b'Z' => return tags,
                _ => {}
            }
        }
    }

    /// Queues Parse if the statement is new, and then Bind, Describe and Execute.
    fn queue_execution(&mut self, Statement { sql, values }: &Statement) {
        let position = self.prepared.iter().position(|prepared| prepared == sql);
        let name = format!("s{}\0", position.unwrap_or(self.prepared.len()));
        if position.is_none() {
            self.queue(b'P', &[name.as_bytes(), sql.as_bytes(), b"\0", EMPTY_LIST]);
            self.prepared.push(sql.clone());
        }

        let mut parameters = (values.len() as u16).to_be_bytes().to_vec();
        for text in values.iter().map(u32::to_string) {
            parameters.extend((text.len() as u32).to_be_bytes());
            parameters.extend(text.bytes());
        }
        self.queue(b'B', &[UNNAMED_PORTAL, name.as_bytes(), EMPTY_LIST, &parameters, EMPTY_LIST]);
        self.queue(b'D', &[b"P", UNNAMED_PORTAL]);
        self.queue(b'E', &[UNNAMED_PORTAL, ALL_ROWS]);
    }

    fn queue(&mut self, kind: u8, fields: &[&[u8]]) {
        let body = fields.concat();
        self.unsent.push(kind);
        self.unsent.extend(((size_of::<u32>() + body.len()) as u32).to_be_bytes());
        self.unsent.extend(body);
    }
}
