//! `by-column(column)`: a row names the region where it lives. One column of text.
//!
//! | setting | what it says | default |
//! |---|---|---|
//! | `otherwise` | the region of rows that name none | they are refused |
//! | `stay` | columns that queries do not carry out of their region; `*` for all | none |
//! | `aggregate`, `aggregate_by`, `group_size` | the aggregates that leave all the same, as `Stay` describes | none |

use meridian_policy::{Aggregate, Column, Kind, PlaceExample, Policy, Residency, Settings, Value, domicile};
use ready_made_policies::Stay;

struct ByColumn {
    otherwise: Option<String>,
    stay: Stay,
}

impl Policy for ByColumn {
    fn configure(settings: &mut Settings<'_>) -> Result<Self, String> {
        Ok(ByColumn { otherwise: settings.take("otherwise").map(String::from), stay: Stay::take(settings)? })
    }

    fn check_columns(&self, columns: &[Column<'_>]) -> Result<(), String> {
        match columns {
            [column] if column.kind == Kind::Text => Ok(()),
            _ => Err("it takes one column of text that holds the region's name".into()),
        }
    }
}

impl Residency for ByColumn {
    const EXAMPLES: &'static [PlaceExample] = &[
        PlaceExample {
            settings: &[],
            domiciles: &["eu-west", "us-east"],
            row: &[Value::text("us-east")],
            place: Ok("us-east"),
        },
        PlaceExample {
            settings: &[],
            domiciles: &["eu-west", "us-east"],
            row: &[Value::text("mars")],
            place: Err("the database has no region 'mars'; it has eu-west, us-east"),
        },
        PlaceExample {
            settings: &[],
            domiciles: &["eu-west"],
            row: &[Value::Null],
            place: Err("the row names no region"),
        },
        PlaceExample {
            settings: &[("otherwise", "eu-west")],
            domiciles: &["eu-west"],
            row: &[Value::Null],
            place: Ok("eu-west"),
        },
    ];

    fn place<'a>(&self, row: &[Value<'_>], domiciles: &[&'a str]) -> Result<&'a str, String> {
        domicile(row[0].as_text().or(self.otherwise.as_deref()).ok_or("the row names no region")?, domiciles)
    }

    fn transfer(&self, columns: &[&str], source: &str, _: &str) -> Result<(), String> {
        self.stay.check(columns, source)
    }

    fn aggregate(&self, aggregate: Aggregate<'_>, source: &str, _: &str) -> Result<u32, String> {
        self.stay.check_aggregate(aggregate, source)
    }
}

meridian_policy::export_residency!(ByColumn);

#[test]
fn examples_hold() {
    assert_eq!(ByColumn::self_test(), Ok(4));
}
