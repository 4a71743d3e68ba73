//! What a statement has answered, in the form in which the pages get it. Every value is PostgreSQL's text.

use serde::Serialize;

/// The notices of one statement that are kept: the first ones.
const NOTICES_MAX: usize = 200;

pub type Row = Vec<Option<String>>;

#[derive(Debug, Default, Serialize)]
pub struct Outcome {
    pub columns: Vec<Column>,
    pub rows: Vec<Row>,
    /// The statement returned more rows than these.
    pub is_cut: bool,
    /// Such as `UPDATE 3`. Absent after an error.
    pub tag: Option<String>,
    pub notices: Vec<Report>,
    pub error: Option<Box<Report>>,
    /// Of the session afterwards.
    pub transaction: Transaction,
    pub milliseconds: f64,
}

impl Outcome {
    pub fn failed(error: Box<Report>) -> Outcome {
        Outcome { error: Some(error), ..Default::default() }
    }

    pub fn note(&mut self, notice: Report) {
        if self.notices.len() < NOTICES_MAX {
            self.notices.push(notice);
        }
    }
}

#[derive(Debug, Serialize)]
pub struct Column {
    pub name: String,
    pub type_oid: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Transaction {
    #[default]
    Idle,
    Open,
    Failed,
}

/// An error or a notice, of the router or of the console itself.
#[derive(Debug, Default, Serialize)]
pub struct Report {
    pub severity: String,
    /// The SQLSTATE.
    pub code: String,
    pub message: String,
    pub detail: Option<String>,
    pub hint: Option<String>,
    /// In characters of the statement, from 1.
    pub position: Option<u32>,
}

impl Report {
    pub fn error(code: &str, message: impl Into<String>) -> Box<Report> {
        Box::new(Report {
            severity: "ERROR".to_owned(),
            code: code.to_owned(),
            message: message.into(),
            ..Default::default()
        })
    }
}
