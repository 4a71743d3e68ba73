//! `by-country(column)`: rows live in the region that their country belongs to. One column of text, the country's code.
//! Case and surrounding spaces do not count.
//!
//! | setting | what it says | default |
//! |---|---|---|
//! | any region's name | the countries whose rows live there: `WITH ("eu-west" = 'DE FR IT', "us-east" = 'US CA')` | none |
//! | `otherwise` | the region of all other country codes | they are refused |
//! | `stay` | columns that queries do not carry out of their region; `*` for all | none |
//! | `aggregate`, `aggregate_by`, `group_size` | the aggregates that leave all the same, as `Stay` describes | none |

use meridian_policy::{Aggregate, Column, Kind, PlaceExample, Policy, Residency, Settings, Value, domicile};
use ready_made_policies::Stay;

/// ISO 3166-1 alpha-2, and XK for Kosovo.
const CODES: &str = "\
    AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO BQ BR BS BT BV BW \
    BY BZ CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ DK DM DO DZ EC EE EG EH ER ES ET FI \
    FJ FK FM FO FR GA GB GD GE GF GG GH GI GL GM GN GP GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN \
    IO IQ IR IS IT JE JM JO JP KE KG KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME \
    MF MG MH MK ML MM MN MO MP MQ MR MS MT MU MV MW MX MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF \
    PG PH PK PL PM PN PR PS PT PW PY QA RE RO RS RU RW SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST SV \
    SX SY SZ TC TD TF TG TH TJ TK TL TM TN TO TR TT TV TW TZ UA UG UM US UY UZ VA VC VE VG VI VN VU WF WS XK \
    YE YT ZA ZM ZW";

struct ByCountry {
    /// Countries with their regions, sorted.
    regions: Vec<(String, String)>,
    otherwise: Option<String>,
    stay: Stay,
}

impl Policy for ByCountry {
    fn configure(settings: &mut Settings<'_>) -> Result<Self, String> {
        let (stay, otherwise) = (Stay::take(settings)?, settings.take("otherwise").map(String::from));
        let mut regions: Vec<(String, String)> = Vec::new();
        for region in settings.names() {
            for country in settings.take_list(region) {
                let code = normalized(country);
                match find(&regions, &code) {
                    Ok(other) => {
                        return Err(
                            [country, " is listed for both ", &regions[other].1, " and ", region].concat()
                        );
                    }
                    Err(place) => regions.insert(place, (code, region.into())),
                }
            }
        }
        if regions.is_empty() && otherwise.is_none() {
            return Err("no region has a country; say for example \"eu-west\" = 'DE FR'".into());
        }
        Ok(ByCountry { regions, otherwise, stay })
    }

    fn check_columns(&self, columns: &[Column<'_>]) -> Result<(), String> {
        match columns {
            [column] if column.kind == Kind::Text => Ok(()),
            _ => Err("it takes one column of text that holds the country's code".into()),
        }
    }
}

impl Residency for ByCountry {
    const EXAMPLES: &'static [PlaceExample] = &[
        PlaceExample {
            settings: &[("eu-west", "DE FR"), ("us-east", "US")],
            domiciles: &["ap-south", "eu-west", "us-east"],
            row: &[Value::text("FR")],
            place: Ok("eu-west"),
        },
        PlaceExample {
            settings: &[("eu-west", "DE, FR")],
            domiciles: &["eu-west"],
            row: &[Value::text("US")],
            place: Err("no region is named for country 'US'"),
        },
        PlaceExample {
            settings: &[("eu-west", "DE"), ("otherwise", "us-east")],
            domiciles: &["eu-west", "us-east"],
            row: &[Value::Null],
            place: Err("the country is missing"),
        },
        PlaceExample {
            settings: &[("eu-west", "DE"), ("otherwise", "us-east")],
            domiciles: &["eu-west"],
            row: &[Value::text("JP")],
            place: Err("the database has no region 'us-east'; it has eu-west"),
        },
    ];

    fn place<'a>(&self, row: &[Value<'_>], domiciles: &[&'a str]) -> Result<&'a str, String> {
        let country = row[0].as_text().ok_or("the country is missing")?;
        let code = normalized(country);
        let region = match (find(&self.regions, &code), &self.otherwise) {
            (Ok(place), _) => &self.regions[place].1,
            (Err(_), Some(otherwise)) if self.is_code(&code) => otherwise,
            (Err(_), Some(_)) => {
                return Err(["'", country, "' is no country code like those listed"].concat());
            }
            (Err(_), None) => return Err(["no region is named for country '", country, "'"].concat()),
        };
        domicile(region, domiciles)
    }

    fn transfer(&self, columns: &[&str], source: &str, _: &str) -> Result<(), String> {
        self.stay.check(columns, source)
    }

    fn aggregate(&self, aggregate: Aggregate<'_>, source: &str, _: &str) -> Result<u32, String> {
        self.stay.check_aggregate(aggregate, source)
    }
}

impl ByCountry {
    /// Whether a value that is not listed names another country, and is not just another spelling of a listed one, such as DEU or UK.
    fn is_code(&self, value: &str) -> bool {
        let has_form_of = |listed: &str| {
            let is_alike =
                |(a, b): (u8, u8)| a.is_ascii_alphanumeric() && a.is_ascii_digit() == b.is_ascii_digit();
            listed.len() == value.len() && value.bytes().zip(listed.bytes()).all(is_alike)
        };
        let is_assigned =
            value.len() != 2 || CODES.as_bytes().chunks(3).any(|code| code.starts_with(value.as_bytes()));
        self.regions.is_empty() || is_assigned && self.regions.iter().any(|(listed, _)| has_form_of(listed))
    }
}

fn normalized(country: &str) -> String {
    country.trim_ascii().to_ascii_uppercase()
}

/// Where the country is in the sorted list, or where it belongs.
fn find(regions: &[(String, String)], country: &str) -> Result<usize, usize> {
    regions.binary_search_by(|(listed, _)| listed.as_str().cmp(country))
}

meridian_policy::export_residency!(ByCountry);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn examples_hold() {
        assert_eq!(ByCountry::self_test(), Ok(4));
    }

    #[test]
    fn columns_that_stay_do_not_travel() {
        let transfer = |stay, columns: &[&str]| {
            let settings = [("eu-west", "DE"), ("stay", stay)];
            meridian_policy::transfer::<ByCountry>(&settings, columns, "eu-west", "us-east")
        };
        assert_eq!(transfer("iban", &["id", "name"]), Ok(()));
        assert_eq!(transfer("iban", &["id", "iban"]), Err("column iban does not leave eu-west".into()));
        assert_eq!(transfer("*", &["id"]), Err("column id does not leave eu-west".into()));
    }

    #[test]
    fn only_listed_aggregates_leave() {
        let ask = |further: &[(&str, &str)], function, columns: &[&str], keys: &[&str]| {
            let settings = [&[("eu-west", "DE"), ("stay", "amount iban")][..], further].concat();
            let aggregate = Aggregate { function, columns, keys };
            meridian_policy::aggregate::<ByCountry>(&settings, aggregate, "eu-west", "us-east").ok()
        };
        let listed = [("aggregate", "amount"), ("group_size", "5")];
        assert_eq!(ask(&[], "count", &[], &[]), None);
        assert_eq!(ask(&listed, "sum", &["amount"], &["country"]), Some(5));
        assert_eq!(ask(&listed, "max", &["amount"], &[]), None);
        assert_eq!(ask(&listed, "sum", &["amount", "id"], &[]), None);
        assert_eq!(ask(&listed, "count", &[], &["amount"]), None);
        assert_eq!(
            ask(&[("aggregate", "amount"), ("aggregate_by", "iban")], "count", &[], &["iban"]),
            Some(10)
        );
    }

    #[test]
    fn only_other_country_codes_fall_to_otherwise() {
        let (settings, regions) = ([("eu", "DE gr"), ("otherwise", "us")], ["eu", "us"]);
        let place =
            |country| meridian_policy::place::<ByCountry>(&settings, &[Value::text(country)], &regions).ok();
        for (countries, region) in [
            (&["DE", "de", "DE ", " De", "GR"][..], Some("eu")),
            (&["US", "br ", "AD", "ZW"], Some("us")),
            (&["DEU", "276", "Germany", "", " ", "D", "EL", "D-", "49"], None),
        ] {
            for country in countries {
                assert_eq!(place(country), region, "{country:?}");
            }
        }
    }

    #[test]
    fn a_country_has_one_region() {
        let settings = [("eu-west", "DE FR"), ("us-east", "US DE")];
        let refusal = meridian_policy::place::<ByCountry>(&settings, &[Value::text("DE")], &["eu-west"]);
        assert_eq!(refusal, Err("DE is listed for both eu-west and us-east".into()));
    }
}
