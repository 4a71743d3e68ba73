//! `deny-list(region, column)`: a row names the region where it lives, and each region has a list of what must not live there.
//! Two columns of text.
//!
//! | setting | what it says | default |
//! |---|---|---|
//! | any region's name | values of the second column that it must not hold: `WITH ("us-east" = 'DE FR IT')` | none |
//! | `everywhere` | values that no region may hold | none |
//! | `stay` | columns that queries do not carry out of their region; `*` for all | none |
//! | `aggregate`, `aggregate_by`, `group_size` | the aggregates that leave all the same, as `Stay` describes | none |

use meridian_policy::{Aggregate, Column, Kind, PlaceExample, Policy, Residency, Settings, Value, domicile};
use ready_made_policies::Stay;

struct DenyList {
    /// Regions with a value that they must not hold.
    denied: Vec<(String, String)>,
    everywhere: Vec<String>,
    stay: Stay,
}

impl Policy for DenyList {
    fn configure(settings: &mut Settings<'_>) -> Result<Self, String> {
        let stay = Stay::take(settings)?;
        let everywhere = settings.take_list("everywhere").into_iter().map(String::from).collect();
        let mut denied = Vec::new();
        for region in settings.names() {
            denied.extend(settings.take_list(region).into_iter().map(|value| (region.into(), value.into())));
        }
        Ok(DenyList { denied, everywhere, stay })
    }

    fn check_columns(&self, columns: &[Column<'_>]) -> Result<(), String> {
        match columns {
            [region, value] if region.kind == Kind::Text && value.kind == Kind::Text => Ok(()),
            _ => Err("it takes two columns of text: the region's name, and what the lists speak of".into()),
        }
    }
}

impl Residency for DenyList {
    const EXAMPLES: &'static [PlaceExample] = &[
        PlaceExample {
            settings: &[("us-east", "DE FR")],
            domiciles: &["eu-west", "us-east"],
            row: &[Value::text("eu-west"), Value::text("DE")],
            place: Ok("eu-west"),
        },
        PlaceExample {
            settings: &[("us-east", "DE FR")],
            domiciles: &["eu-west", "us-east"],
            row: &[Value::text("us-east"), Value::text("DE")],
            place: Err("rows of 'DE' must not live in us-east"),
        },
        PlaceExample {
            settings: &[("everywhere", "KP")],
            domiciles: &["eu-west"],
            row: &[Value::text("eu-west"), Value::text("KP")],
            place: Err("rows of 'KP' must not live in eu-west"),
        },
    ];

    fn place<'a>(&self, row: &[Value<'_>], domiciles: &[&'a str]) -> Result<&'a str, String> {
        let region = domicile(row[0].as_text().ok_or("the row names no region")?, domiciles)?;
        let Some(value) = row[1].as_text() else { return Ok(region) };
        let denied = self.everywhere.iter().any(|v| v == value)
            || self.denied.iter().any(|(r, v)| r == region && v == value);
        if denied { Err(["rows of '", value, "' must not live in ", region].concat()) } else { Ok(region) }
    }

    fn transfer(&self, columns: &[&str], source: &str, _: &str) -> Result<(), String> {
        self.stay.check(columns, source)
    }

    fn aggregate(&self, aggregate: Aggregate<'_>, source: &str, _: &str) -> Result<u32, String> {
        self.stay.check_aggregate(aggregate, source)
    }
}

meridian_policy::export_residency!(DenyList);

#[test]
fn examples_hold() {
    assert_eq!(DenyList::self_test(), Ok(3));
}
