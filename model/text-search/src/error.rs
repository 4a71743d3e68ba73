//! What can go wrong, and the caller's part in long work.

/// All but `Interrupted` are the client's to mend. The texts are PostgreSQL's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Syntax(String),
    #[error("{0}")]
    TooLarge(String),
    #[error("{0}")]
    InvalidParameter(String),
    #[error("invalid input syntax for type integer: \"{0}\"")]
    NotAnInteger(String),
    /// Bytes of the binary format, or packed ones.
    #[error("{0}")]
    Malformed(&'static str),
    /// The host has ended the work, and knows why.
    #[error("interrupted")]
    Interrupted,
}

pub type Result<T> = std::result::Result<T, Error>;

/// What a client should know about a result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Notice {
    #[error("word is too long to be indexed")]
    WordTooLong,
    #[error("text-search query doesn't contain lexemes: \"{0}\"")]
    NoLexemes(String),
    #[error("text-search query contains only stop words or doesn't contain lexemes, ignored")]
    OnlyStopWords,
}

/// Whoever has asked for the work.
pub trait Host {
    /// Counts steps of a few nanoseconds each.
    ///
    /// # Errors
    /// `Interrupted`.
    fn spend(&self, steps: usize) -> Result<()>;
    fn notice(&self, notice: Notice);
}

/// A host that allows everything and hears nothing.
pub struct Unlimited;

impl Host for Unlimited {
    fn spend(&self, _: usize) -> Result<()> {
        Ok(())
    }

    fn notice(&self, _: Notice) {}
}
