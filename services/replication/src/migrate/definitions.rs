//! Reads the definitions and privileges of a database, and finds those that differ from another's.

use super::error::Result;
use super::server::{Server, Side};
use super::users::Users;
use super::{plain, reprint};
use std::collections::{BTreeMap, BTreeSet};

const QUERY: &str = include_str!("definitions.sql");
/// A cut-over sets the read-only default itself.
const SETTINGS: &str =
    "SELECT md5(setrole::text || setting) FROM pg_db_role_setting, unnest(setconfig) setting
    WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
        AND setting !~ '^default_transaction_read_only=' ORDER BY 1";
/// The privilege that PostgreSQL 17 has added to those of every owner.
const MAINTAIN: &str = "MAINTAIN";

#[derive(PartialEq, Eq)]
struct Value {
    text: String,
    /// These two are for `reprint`.
    form: String,
    context: String,
}

#[derive(Default, PartialEq, Eq)]
struct Object {
    kind: String,
    /// The name of the object that contains it, or an empty text.
    parent: String,
    properties: BTreeMap<String, Value>,
}

pub(super) struct Definitions {
    /// By their kind and name, such as `index by_day on public.orders`.
    objects: BTreeMap<String, Object>,
    pub users: Users,
    /// Digests, which only tell whether a setting has changed.
    settings: Vec<String>,
    has_maintain: bool,
}

pub(super) struct Difference {
    pub kind: String,
    pub object: String,
    /// Set if the other side lacks the object, so that all properties differ.
    pub only_at: Option<Side>,
    pub properties: Vec<Property>,
}

/// A property that differs, with its values at the source and the target.
pub(super) type Property = (String, [Option<String>; 2]);

impl Definitions {
    pub async fn read(server: &mut Server) -> Result<Definitions> {
        let (mut objects, mut mentioned) = (BTreeMap::<String, Object>::new(), BTreeSet::new());
        for row in server.run(QUERY).await? {
            let (kind, name, parent) = (row.text(0)?, row.text(1)?, row.text(2)?);
            let name_with_kind = if name.is_empty() { kind.to_owned() } else { format!("{kind} {name}") };
            if kind == "user" {
                mentioned.insert(name.to_owned());
            } else if !plain::STAND_INS.contains(&name_with_kind.as_str())
                && !plain::STAND_INS.contains(&parent)
            {
                let object = objects.entry(name_with_kind).or_default();
                (object.kind, object.parent) = (kind.to_owned(), parent.to_owned());
                let form = row.text(5)?.to_owned();
                let text = if form.is_empty() {
                    row.text(4)?.to_owned()
                } else {
                    plain::qualify_calls(row.text(4)?)
                };
                object
                    .properties
                    .insert(row.text(3)?.to_owned(), Value { text, form, context: row.text(6)?.to_owned() });
            }
        }

        Ok(Definitions {
            objects,
            users: Users::read(server, mentioned).await?,
            settings: server.texts(SETTINGS).await?,
            has_maintain: server
                .is_true("SELECT current_setting('server_version_num')::int >= 170000")
                .await?,
        })
    }

    /// Compares two readings of one database.
    pub fn equals(&self, later: &Definitions) -> bool {
        self.objects == later.objects && self.users.equals(&later.users) && self.settings == later.settings
    }

    /// Whether only `other` has the object.
    fn lacks(&self, name: &str, other: &Definitions) -> bool {
        !self.objects.contains_key(name) && other.objects.contains_key(name)
    }

    /// The owner of an object, or of the table or type to which it belongs.
    fn owner<'a>(&'a self, object: &'a Object) -> &'a str {
        let owner = |object: &'a Object| object.properties.get("owner");
        let value = owner(object).or_else(|| self.objects.get(&object.parent).and_then(owner));
        value.map_or("", |value| value.text.as_str())
    }

    /// Lists the differences between the source and the target. The parts of a missing object are not listed again.
    pub async fn compare(sides: [&Definitions; 2], source: &mut Server) -> Result<Vec<Difference>> {
        let [one, other] = sides;
        let names: BTreeSet<&String> = one.objects.keys().chain(other.objects.keys()).collect();
        let knows_maintain = one.has_maintain && other.has_maintain;

        let (mut differences, missing) = (Vec::new(), Object::default());
        for name in names {
            let (object, twins, only_at) = match (one.objects.get(name), other.objects.get(name)) {
                (Some(object), Some(twin)) => (object, [object, twin], None),
                (Some(object), None) if !other.lacks(&object.parent, one) => {
                    (object, [object, &missing], Some(Side::Source))
                }
                (None, Some(object)) if !one.lacks(&object.parent, other) => {
                    (object, [&missing, object], Some(Side::Target))
                }
                _ => continue,
            };
            let properties = differing_properties(twins, one.owner(object), knows_maintain, source).await?;
            if !properties.is_empty() {
                differences.push(Difference {
                    kind: object.kind.clone(),
                    object: name.clone(),
                    only_at,
                    properties,
                });
            }
        }
        Ok(differences)
    }
}

/// `owner` owns the object at the source.
async fn differing_properties(
    objects: [&Object; 2],
    owner: &str,
    knows_maintain: bool,
    source: &mut Server,
) -> Result<Vec<Property>> {
    let names: BTreeSet<&String> = objects[0].properties.keys().chain(objects[1].properties.keys()).collect();
    let mut differing = Vec::new();
    for name in names {
        let values = objects.map(|object| object.properties.get(name));
        let is_equal = match values {
            [Some(one), Some(other)] => {
                one.text == other.text
                    || reprint::are_equal(source, &one.form, &one.context, owner, [&one.text, &other.text])
                        .await?
            }
            _ => name == MAINTAIN && !knows_maintain,
        };
        if !is_equal {
            differing.push((name.clone(), values.map(|value| value.map(|value| value.text.clone()))));
        }
    }
    Ok(differing)
}
