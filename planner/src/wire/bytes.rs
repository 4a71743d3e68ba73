//! The small pieces of which the wire format is made.

use datum::value_format::{self, put_varint, take_varint};
use datum::{Datum, SqlType, TypeId};

#[derive(Default)]
pub(super) struct Writer(pub Vec<u8>);

impl Writer {
    pub fn number(&mut self, value: u64) {
        put_varint(&mut self.0, value);
    }

    pub fn signed(&mut self, value: i64) {
        self.number(((value << 1) ^ (value >> 63)) as u64);
    }

    pub fn flag(&mut self, value: bool) {
        self.number(value.into());
    }

    pub fn numbers(&mut self, values: impl ExactSizeIterator<Item = u64>) {
        self.number(values.len() as u64);
        values.for_each(|value| self.number(value));
    }

    pub fn bytes(&mut self, value: &[u8]) {
        self.number(value.len() as u64);
        self.0.extend_from_slice(value);
    }

    /// Writes the place of `value` among `all`.
    pub fn choice<T: PartialEq>(&mut self, all: &[T], value: T) -> Option<()> {
        self.number(all.iter().position(|one| *one == value)? as u64);
        Some(())
    }

    pub fn ty(&mut self, ty: SqlType) {
        self.number(ty.id.0.into());
        self.signed(ty.typmod.into());
    }

    pub fn signature(&mut self, name: &str, types: &[TypeId]) {
        self.bytes(name.as_bytes());
        self.numbers(types.iter().map(|ty| ty.0.into()));
    }

    pub fn datum(&mut self, value: &Datum) {
        value_format::encode_named(&mut self.0, value);
    }
}

/// Each method gives `None` for malformed bytes.
pub(super) struct Reader<'c> {
    rest: &'c [u8],
    /// Columns of the row that the next expressions are over.
    pub columns: usize,
    /// Of the expression that is being read.
    pub depth: usize,
}

impl<'c> Reader<'c> {
    pub fn new(code: &'c [u8]) -> Reader<'c> {
        Reader { rest: code, columns: 0, depth: 0 }
    }

    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    pub fn number<T: TryFrom<u64>>(&mut self) -> Option<T> {
        take_varint(&mut self.rest).ok()?.try_into().ok()
    }

    pub fn signed<T: TryFrom<i64>>(&mut self) -> Option<T> {
        let folded: u64 = self.number()?;
        ((folded >> 1) as i64 ^ -((folded & 1) as i64)).try_into().ok()
    }

    pub fn flag(&mut self) -> Option<bool> {
        self.choice(&[false, true])
    }

    /// A column of the present row.
    pub fn position(&mut self) -> Option<usize> {
        self.number().filter(|position| *position < self.columns)
    }

    /// Every item takes a byte at least, so a false length allocates nothing.
    pub fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.number::<usize>()?).map(|_| item(self)).collect()
    }

    pub fn bytes(&mut self) -> Option<&'c [u8]> {
        let len: usize = self.number()?;
        self.rest.split_off(..len)
    }

    pub fn text(&mut self) -> Option<&'c str> {
        str::from_utf8(self.bytes()?).ok()
    }

    pub fn choice<T: Copy>(&mut self, all: &[T]) -> Option<T> {
        all.get(self.number::<usize>()?).copied()
    }

    pub fn type_id(&mut self) -> Option<TypeId> {
        self.number().map(TypeId)
    }

    pub fn ty(&mut self) -> Option<SqlType> {
        Some(SqlType::new(self.type_id()?, self.signed()?))
    }

    pub fn signature(&mut self) -> Option<(&'c str, Vec<TypeId>)> {
        Some((self.text()?, self.list(Reader::type_id)?))
    }

    pub fn datum(&mut self) -> Option<Datum> {
        value_format::decode(&mut self.rest).ok()
    }
}
