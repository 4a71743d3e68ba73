//! Functions over the entries of access lists, which name their roles.

use super::definition::oid;
use datum::system_types::{AclItem, PRIVILEGES};
use datum::{Datum, DatumError, TypeId};
use tables::SessionCatalog;

/// The id of PUBLIC, whose name is empty.
const PUBLIC: u32 = 0;

/// `aclexplode`: an array with a record for each privilege of each entry.
pub fn explode(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let [Datum::Array(list)] = args else { return Ok(Datum::Null) };
    let id_of = |name: &str| match catalog.snapshot.role(name) {
        Some((id, _)) => Ok(Datum::Oid(id)),
        None if name.is_empty() => Ok(Datum::Oid(PUBLIC)),
        // The list of an object shows a role that is gone by its id.
        None => name
            .parse()
            .map(Datum::Oid)
            .map_err(|_| DatumError::UndefinedObject(format!("role \"{name}\" does not exist"))),
    };

    let mut rows = Vec::new();
    for item in &list.values {
        let null = || DatumError::NullValueNotAllowed("ACL arrays must not contain null values".into());
        let item = AclItem::parse(item.as_str().ok_or_else(null)?)?;
        let (grantor, grantee) = (id_of(&item.grantor)?, id_of(&item.grantee)?);
        for ((_, name), granted) in PRIVILEGES.into_iter().zip(item.granted) {
            let Some(is_grantable) = granted else { continue };
            let fields = [grantor.clone(), grantee.clone(), Datum::text(name), Datum::Bool(is_grantable)];
            rows.push(Datum::Record(fields.into()));
        }
    }
    Ok(Datum::array(TypeId::RECORD, rows))
}

/// `makeaclitem(grantee, grantor, privilege, is_grantable)`.
pub fn make_item(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let [grantee, grantor, Datum::Text(privilege), Datum::Bool(is_grantable)] = args else {
        return Ok(Datum::Null);
    };
    let name_of =
        |id: u32| catalog.snapshot.role_by_id(id).map_or_else(|| id.to_string(), |role| role.name.clone());

    let granted = PRIVILEGES.map(|(_, name)| name.eq_ignore_ascii_case(privilege).then_some(*is_grantable));
    if granted.iter().all(Option::is_none) {
        return Err(DatumError::InvalidParameterValue(format!(
            "unrecognized privilege type: \"{privilege}\""
        )));
    }
    let grantee = if oid(grantee) == PUBLIC { String::new() } else { name_of(oid(grantee)) };
    Ok(Datum::text(AclItem { grantee, grantor: name_of(oid(grantor)), granted }.to_string()))
}
