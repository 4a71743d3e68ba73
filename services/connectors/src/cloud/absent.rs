//! Stands for the clients of clouds in a build without the feature `clouds`.

use crate::bucket::StoreBucket;
use crate::secrets::Secrets;
use layers::{Error, Location, Result};

pub(crate) fn connect(location: &Location, _: &Secrets) -> Result<StoreBucket> {
    let cause = "this build reaches only folders; build it with the feature connectors/clouds".to_string();
    Err(Error::Refused { url: location.url.clone(), cause })
}
