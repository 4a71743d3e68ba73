//! What CHECK TABLE has found for one index or constraint. It holds no value of a row.

use catalog::IndexDescriptor;
use datum::Datum;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Finding {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub kind: String,
    #[prost(uint64, tag = "3")]
    pub checked: u64,
    /// Rows without an entry.
    #[prost(uint64, tag = "4")]
    pub missing: u64,
    /// Entries without a row.
    #[prost(uint64, tag = "5")]
    pub dangling: u64,
    /// Entries that cannot be decoded, or that hold other values than their row.
    #[prost(uint64, tag = "6")]
    pub wrong: u64,
    /// Rows whose unique key belongs to another row.
    #[prost(uint64, tag = "7")]
    pub duplicate: u64,
    #[prost(uint64, tag = "8")]
    pub violating: u64,
    /// Why the check is incomplete.
    #[prost(string, optional, tag = "9")]
    pub gap: Option<String>,
    /// The index has the form of keys that the store may misread (`IndexDescriptor::has_prefix_keys`).
    #[prost(bool, tag = "10")]
    pub has_prefix_keys: bool,
}

const OLD_FORM: &str = "in the form of release 0.8: finish the upgrade, or REINDEX if no job rebuilds it";

impl Finding {
    pub fn new(name: &str, kind: &str) -> Finding {
        Finding { name: name.to_owned(), kind: kind.to_owned(), ..Default::default() }
    }

    /// Notes how many entries of a searched index conflict with an earlier one.
    pub fn set_conflicts(&mut self, index: &IndexDescriptor, conflicts: u64) {
        *(if index.unique { &mut self.duplicate } else { &mut self.violating }) = conflicts;
    }

    /// Adds the finding of another domicile.
    pub fn add(&mut self, other: Finding) {
        self.checked += other.checked;
        self.missing += other.missing;
        self.dangling += other.dangling;
        self.wrong += other.wrong;
        self.duplicate += other.duplicate;
        self.violating += other.violating;
        self.gap = self.gap.take().or(other.gap);
    }

    fn counts(&self) -> [(u64, &'static str); 5] {
        [
            (self.missing, "missing"),
            (self.dangling, "dangling"),
            (self.wrong, "wrong"),
            (self.duplicate, "duplicate"),
            (self.violating, "violating"),
        ]
    }

    /// Each kind of problem with its count, such as "2 missing".
    pub fn problems(&self) -> Vec<String> {
        let found = self.counts().into_iter().filter(|(count, _)| *count > 0);
        found.map(|(count, what)| format!("{count} {what}")).collect()
    }

    /// A row of the result. An incomplete check never says that there are no problems.
    pub fn into_row(self, table: &str) -> Vec<Datum> {
        let problems = match self.counts().iter().map(|(count, _)| count).sum::<u64>() {
            0 if self.gap.is_some() => Datum::Null,
            sum => Datum::Int8(sum as i64),
        };

        let found = self.problems().into_iter();
        let advice = self.has_prefix_keys.then(|| OLD_FORM.to_owned());
        let detail = Datum::text(found.chain(self.gap).chain(advice).collect::<Vec<_>>().join(", "));
        let checked = Datum::Int8(self.checked as i64);
        vec![Datum::text(table), Datum::text(self.name), Datum::text(self.kind), checked, problems, detail]
    }
}
