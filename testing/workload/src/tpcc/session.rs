//! A connection that sends values as parameters or in the text, and gives all results as text.

use super::schema::SCHEMA;
use bytes::BytesMut;
use std::collections::HashMap;
use std::fmt;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{Format, FromSql, IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{Client, SimpleQueryMessage, Statement};

type BoxError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug)]
pub enum Error {
    Connect(pg_client::Error),
    Database(tokio_postgres::Error),
    /// This statement has not given a row or a value that a consistent database has.
    Missing(String),
    /// The schema holds something else than is asked for: this.
    OtherLoad(String),
}

impl Error {
    /// Whether the transaction may succeed if it runs again.
    pub(super) fn is_conflict(&self) -> bool {
        let conflicts = [SqlState::T_R_SERIALIZATION_FAILURE, SqlState::T_R_DEADLOCK_DETECTED];
        matches!(self, Error::Database(error) if error.code().is_some_and(|code| conflicts.contains(code)))
    }
}

impl From<tokio_postgres::Error> for Error {
    fn from(error: tokio_postgres::Error) -> Error {
        Error::Database(error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Connect(error) => write!(f, "cannot connect to the database: {error}"),
            Error::Database(_) => f.write_str("a request to the database has failed"),
            Error::Missing(statement) => {
                write!(f, "a row or a value is missing in the answer to: {statement}")
            }
            Error::OtherLoad(found) => write!(f, "schema {SCHEMA} holds {found}; drop it to load anew"),
        }
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        if let Error::Database(error) = self { Some(error) } else { None }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

impl Isolation {
    pub(super) fn begin(self) -> &'static str {
        match self {
            Isolation::ReadCommitted => "begin isolation level read committed",
            Isolation::RepeatableRead => "begin isolation level repeatable read",
            Isolation::Serializable => "begin isolation level serializable",
        }
    }
}

/// How a statement gets its values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Values {
    /// It is prepared once.
    Parameters,
    InText,
}

/// An amount of money.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cents(pub i32);

impl fmt::Display for Cents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.2}", f64::from(self.0) / 100.0)
    }
}

pub trait Value: fmt::Display + Sync {
    fn literal(&self) -> String {
        self.to_string()
    }
}

impl Value for i32 {}
impl Value for Cents {}
impl Value for String {
    fn literal(&self) -> String {
        format!("'{}'", self.replace('\'', "''"))
    }
}

/// Puts literals in place of `$1`, `$2` and so on.
fn with_literals(sql: &str, values: &[&dyn Value]) -> String {
    let mut pieces = sql.split('$');
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (number, rest) = piece.split_at(piece.bytes().take_while(u8::is_ascii_digit).count());
        let number: usize = number.parse().expect("our statements have a number after each dollar sign");
        text.push_str(&values[number - 1].literal());
        text.push_str(rest);
    }
    text
}

/// A value of any type as text.
#[derive(Debug)]
struct Text(String);

impl ToSql for Text {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, BoxError> {
        out.extend_from_slice(self.0.as_bytes());
        Ok(IsNull::No)
    }
    fn accepts(_: &Type) -> bool {
        true
    }
    fn encode_format(&self, _: &Type) -> Format {
        Format::Text
    }
    to_sql_checked!();
}

impl FromSql<'_> for Text {
    fn from_sql(ty: &Type, raw: &[u8]) -> Result<Text, BoxError> {
        Ok(Text(match *ty {
            Type::INT4 => i32::from_sql(ty, raw)?.to_string(),
            // Nothing computes with a timestamp, so its microseconds will do.
            Type::INT8 | Type::TIMESTAMP => i64::from_sql(ty, raw)?.to_string(),
            Type::NUMERIC => numeric(raw).ok_or("a numeric is malformed")?.to_string(),
            _ => String::from_utf8(raw.to_vec())?,
        }))
    }
    fn accepts(_: &Type) -> bool {
        true
    }
}

/// The binary format has the number of digits, the weight of the first, the sign and the scale, and then digits to the base 10,000.
fn numeric(raw: &[u8]) -> Option<f64> {
    let words: Vec<i16> = raw.as_chunks::<2>().0.iter().map(|word| i16::from_be_bytes(*word)).collect();
    let [_, weight, sign, _, digits @ ..] = &words[..] else { return None };
    let worth = |(digit, at): (&i16, i32)| f64::from(*digit) * 1e4_f64.powi(i32::from(*weight) - at);
    let magnitude: f64 = digits.iter().zip(0..).map(worth).sum();
    Some(if *sign == 0 { magnitude } else { -magnitude })
}

pub struct Row<'s> {
    sql: &'s str,
    values: Vec<Option<String>>,
}

impl Row<'_> {
    fn missing(&self) -> Error {
        Error::Missing(self.sql.to_owned())
    }

    pub fn text(&self, at: usize) -> Result<String, Error> {
        self.values.get(at).cloned().flatten().ok_or_else(|| self.missing())
    }

    pub fn integer(&self, at: usize) -> Result<i32, Error> {
        self.text(at)?.parse().map_err(|_| self.missing())
    }

    pub fn cents(&self, at: usize) -> Result<Cents, Error> {
        let amount: f64 = self.text(at)?.parse().map_err(|_| self.missing())?;
        Ok(Cents((amount * 100.0).round() as i32))
    }
}

pub struct Session {
    pub client: Client,
    values: Values,
    prepared: HashMap<String, Statement>,
}

impl Session {
    pub async fn open(url: &str, values: Values) -> Result<Session, Error> {
        let client = crate::postgres::connect(url).await.map_err(Error::Connect)?;
        // The type of regions lies in `public`.
        client.batch_execute(&format!("set search_path = {SCHEMA}, public")).await?;
        Ok(Session { client, values, prepared: HashMap::new() })
    }

    /// Runs a statement that has no values.
    pub async fn run(&self, sql: &str) -> Result<(), Error> {
        Ok(self.client.batch_execute(sql).await?)
    }

    pub async fn rows<'s>(&mut self, sql: &'s str, values: &[&dyn Value]) -> Result<Vec<Row<'s>>, Error> {
        let rows = match self.values {
            Values::Parameters => self.execute_prepared(sql, values).await?,
            Values::InText => self.execute_text(&with_literals(sql, values)).await?,
        };
        Ok(rows.into_iter().map(|values| Row { sql, values }).collect())
    }

    /// The row of a statement that must have one.
    pub async fn row<'s>(&mut self, sql: &'s str, values: &[&dyn Value]) -> Result<Row<'s>, Error> {
        self.rows(sql, values).await?.pop().ok_or_else(|| Error::Missing(sql.to_owned()))
    }

    async fn execute_prepared(
        &mut self,
        sql: &str,
        values: &[&dyn Value],
    ) -> Result<Vec<Vec<Option<String>>>, tokio_postgres::Error> {
        if !self.prepared.contains_key(sql) {
            self.prepared.insert(sql.to_owned(), self.client.prepare(sql).await?);
        }
        let texts: Vec<Text> = values.iter().map(|value| Text(value.to_string())).collect();
        let parameters: Vec<&(dyn ToSql + Sync)> = texts.iter().map(|text| text as _).collect();

        let rows = self.client.query(&self.prepared[sql], &parameters).await?;
        let texts_of = |row: &tokio_postgres::Row| {
            (0..row.len()).map(|at| Ok(row.try_get::<_, Option<Text>>(at)?.map(|text| text.0))).collect()
        };
        rows.iter().map(texts_of).collect()
    }

    async fn execute_text(&self, sql: &str) -> Result<Vec<Vec<Option<String>>>, tokio_postgres::Error> {
        let rows = self.client.simple_query(sql).await?.into_iter().filter_map(|message| {
            let SimpleQueryMessage::Row(row) = message else { return None };
            Some((0..row.len()).map(|at| row.get(at).map(str::to_owned)).collect())
        });
        Ok(rows.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_in_the_text_is_quoted_and_not_searched_for_parameters() {
        let values: [&dyn Value; 3] = [&7, &"o'$1".to_owned(), &Cents(105)];
        assert_eq!(with_literals("f($2, $1, $3) = $1", &values), "f('o''$1', 7, 1.05) = 7");
    }

    #[test]
    fn a_binary_numeric_is_read() {
        let raw: Vec<u8> =
            [3_i16, 1, 0x4000, 2, 1, 2345, 5000].into_iter().flat_map(i16::to_be_bytes).collect();
        assert_eq!(numeric(&raw), Some(-12_345.5));
        assert_eq!(numeric(&raw[..6]), None);
    }
}
