//! The messages of `pgoutput`, without those for streamed and prepared transactions. Times are microseconds since 2000-01-01.

use super::lsn::Lsn;
use super::reader::{FormatError, Reader, unknown};
use bytes::{BufMut, Bytes, BytesMut};

/// One message. `relation` is the id of an earlier [`Message::Relation`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    Begin {
        commit: Lsn,
        commit_micros: i64,
        xid: u32,
    },
    /// A consumer that has applied the transaction confirms `end`.
    Commit {
        commit: Lsn,
        end: Lsn,
        commit_micros: i64,
    },
    /// The transaction was itself replicated from elsewhere.
    Origin {
        commit: Lsn,
        name: String,
    },
    Relation(Relation),
    /// Names a type that is not built in. An empty schema is `pg_catalog`.
    Type {
        oid: u32,
        schema: String,
        name: String,
    },
    Insert {
        relation: u32,
        new: Tuple,
    },
    /// `old` is absent if the replica identity is a key that has not changed.
    Update {
        relation: u32,
        old: Option<OldRow>,
        new: Tuple,
    },
    Delete {
        relation: u32,
        old: OldRow,
    },
    Truncate {
        relations: Vec<u32>,
        cascade: bool,
        restart_identity: bool,
    },
}

/// Describes a table before its first change, and again after its definition has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relation {
    pub id: u32,
    pub schema: String,
    pub name: String,
    pub identity: Identity,
    pub columns: Vec<Column>,
}

/// A table's replica identity, as in `pg_class.relreplident`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Identity {
    Default = b'd',
    Nothing = b'n',
    Full = b'f',
    Index = b'i',
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// Part of the replica identity. Under `Identity::Full` all columns are.
    pub is_key: bool,
    pub name: String,
    pub type_oid: u32,
    pub typmod: i32,
}

/// A value for each column of the relation.
pub type Tuple = Vec<Value>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Value {
    Null,
    /// A large value that the update has not changed, and that is not sent.
    Unchanged,
    Text(Bytes),
    Binary(Bytes),
}

/// Identifies the row that an update or a deletion changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OldRow {
    /// Columns outside the replica identity are NULL.
    Key(Tuple),
    Full(Tuple),
}

impl OldRow {
    pub fn into_tuple(self) -> Tuple {
        let (OldRow::Key(tuple) | OldRow::Full(tuple)) = self;
        tuple
    }
}

impl Message {
    pub fn encode(&self, out: &mut BytesMut) {
        match self {
            Message::Begin { commit, commit_micros, xid } => {
                out.put_u8(b'B');
                out.put_u64(commit.0);
                out.put_i64(*commit_micros);
                out.put_u32(*xid);
            }
            Message::Commit { commit, end, commit_micros } => {
                out.put_slice(b"C\0");
                out.put_u64(commit.0);
                out.put_u64(end.0);
                out.put_i64(*commit_micros);
            }
            Message::Origin { commit, name } => {
                out.put_u8(b'O');
                out.put_u64(commit.0);
                put_name(out, name);
            }
            Message::Relation(relation) => put_relation(out, relation),
            Message::Type { oid, schema, name } => {
                out.put_u8(b'Y');
                out.put_u32(*oid);
                put_name(out, schema);
                put_name(out, name);
            }
            Message::Insert { relation, new } => put_change(out, b'I', *relation, None, Some(new)),
            Message::Update { relation, old, new } => {
                put_change(out, b'U', *relation, old.as_ref(), Some(new));
            }
            Message::Delete { relation, old } => put_change(out, b'D', *relation, Some(old), None),
            Message::Truncate { relations, cascade, restart_identity } => {
                out.put_u8(b'T');
                out.put_u32(relations.len() as u32);
                out.put_u8(u8::from(*cascade) | (u8::from(*restart_identity) << 1));
                relations.iter().for_each(|id| out.put_u32(*id));
            }
        }
    }

    /// Values share the memory of `bytes`.
    ///
    /// # Errors
    /// The bytes are not exactly one message.
    pub fn decode(bytes: Bytes) -> Result<Message, FormatError> {
        let mut reader = Reader(bytes);
        let message = read_message(&mut reader)?;
        reader.finish(message)
    }
}

fn put_name(out: &mut BytesMut, name: &str) {
    out.put_slice(name.as_bytes());
    out.put_u8(0);
}

fn put_relation(out: &mut BytesMut, relation: &Relation) {
    out.put_u8(b'R');
    out.put_u32(relation.id);
    put_name(out, &relation.schema);
    put_name(out, &relation.name);
    out.put_u8(relation.identity as u8);
    out.put_u16(relation.columns.len() as u16);
    for column in &relation.columns {
        out.put_u8(u8::from(column.is_key));
        put_name(out, &column.name);
        out.put_u32(column.type_oid);
        out.put_i32(column.typmod);
    }
}

fn put_change(out: &mut BytesMut, tag: u8, relation: u32, old: Option<&OldRow>, new: Option<&Tuple>) {
    out.put_u8(tag);
    out.put_u32(relation);
    match old {
        Some(OldRow::Key(tuple)) => put_tuple(out, b'K', tuple),
        Some(OldRow::Full(tuple)) => put_tuple(out, b'O', tuple),
        None => {}
    }
    if let Some(tuple) = new {
        put_tuple(out, b'N', tuple);
    }
}

fn put_tuple(out: &mut BytesMut, tag: u8, tuple: &[Value]) {
    out.put_u8(tag);
    out.put_u16(tuple.len() as u16);
    for value in tuple {
        let (kind, bytes) = match value {
            Value::Null => (b'n', None),
            Value::Unchanged => (b'u', None),
            Value::Text(bytes) => (b't', Some(bytes)),
            Value::Binary(bytes) => (b'b', Some(bytes)),
        };
        out.put_u8(kind);
        if let Some(bytes) = bytes {
            out.put_u32(bytes.len() as u32);
            out.put_slice(bytes);
        }
    }
}

fn read_message(reader: &mut Reader) -> Result<Message, FormatError> {
    Ok(match reader.u8()? {
        b'B' => {
            Message::Begin { commit: Lsn(reader.u64()?), commit_micros: reader.i64()?, xid: reader.u32()? }
        }
        b'C' => {
            let _unused_flags = reader.u8()?;
            Message::Commit {
                commit: Lsn(reader.u64()?),
                end: Lsn(reader.u64()?),
                commit_micros: reader.i64()?,
            }
        }
        b'O' => Message::Origin { commit: Lsn(reader.u64()?), name: reader.name()? },
        b'R' => Message::Relation(read_relation(reader)?),
        b'Y' => Message::Type { oid: reader.u32()?, schema: reader.name()?, name: reader.name()? },
        b'I' => Message::Insert { relation: reader.u32()?, new: read_new(reader)? },
        b'U' => Message::Update {
            relation: reader.u32()?,
            old: if reader.0.starts_with(b"N") { None } else { Some(read_old(reader)?) },
            new: read_new(reader)?,
        },
        b'D' => Message::Delete { relation: reader.u32()?, old: read_old(reader)? },
        b'T' => {
            let (count, options) = (reader.u32()?, reader.u8()?);
            let relations = (0..count).map(|_| reader.u32()).collect::<Result<_, _>>()?;
            Message::Truncate { relations, cascade: options & 1 != 0, restart_identity: options & 2 != 0 }
        }
        tag => return Err(unknown("message type", tag)),
    })
}

fn read_relation(reader: &mut Reader) -> Result<Relation, FormatError> {
    let (id, schema, name) = (reader.u32()?, reader.name()?, reader.name()?);
    let identity = match reader.u8()? {
        b'd' => Identity::Default,
        b'n' => Identity::Nothing,
        b'f' => Identity::Full,
        b'i' => Identity::Index,
        tag => return Err(unknown("replica identity", tag)),
    };

    let mut columns = Vec::new();
    for _ in 0..reader.u16()? {
        columns.push(Column {
            is_key: reader.u8()? & 1 != 0,
            name: reader.name()?,
            type_oid: reader.u32()?,
            typmod: reader.u32()? as i32,
        });
    }
    Ok(Relation { id, schema, name, identity, columns })
}

fn read_old(reader: &mut Reader) -> Result<OldRow, FormatError> {
    match reader.u8()? {
        b'K' => read_tuple(reader).map(OldRow::Key),
        b'O' => read_tuple(reader).map(OldRow::Full),
        tag => Err(unknown("tuple type", tag)),
    }
}

fn read_new(reader: &mut Reader) -> Result<Tuple, FormatError> {
    match reader.u8()? {
        b'N' => read_tuple(reader),
        tag => Err(unknown("tuple type", tag)),
    }
}

fn read_tuple(reader: &mut Reader) -> Result<Tuple, FormatError> {
    let count = usize::from(reader.u16()?);
    let mut tuple = Vec::with_capacity(count.min(reader.0.len()));
    for _ in 0..count {
        tuple.push(match reader.u8()? {
            b'n' => Value::Null,
            b'u' => Value::Unchanged,
            b't' => Value::Text(reader.counted()?),
            b'b' => Value::Binary(reader.counted()?),
            tag => return Err(unknown("value type", tag)),
        });
    }
    Ok(tuple)
}
