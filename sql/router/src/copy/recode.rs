//! COPY data in another encoding than UTF-8. Text is converted before it is split, since a later byte of a character may look
//! like a delimiter or a backslash.

use datum::DatumError;
use datum::encoding::Encoding;
use planner::plan::{CopyFormat, CopyOptions};

/// The encoding of the data, unless it needs no conversion. The option ENCODING says nothing about binary data.
pub fn encoding_of(options: &CopyOptions, of_client: Option<Encoding>) -> Option<Encoding> {
    match options.encoding {
        Some(named) if options.format != CopyFormat::Binary => named.if_converted(),
        _ => of_client,
    }
}

/// Converts text that comes in pieces, which may end within a character.
pub struct Recoder {
    encoding: Encoding,
    rest: Vec<u8>,
}

impl Recoder {
    pub fn new(encoding: Encoding) -> Recoder {
        Recoder { encoding, rest: Vec::new() }
    }

    /// The text up to the first fault, and that fault. `None`: the data has ended.
    pub fn convert(&mut self, piece: Option<&[u8]>) -> (String, Result<(), DatumError>) {
        let Some(piece) = piece else { return (String::new(), self.encoding.decode(&self.rest).map(drop)) };
        self.rest.extend_from_slice(piece);

        let (mut rest, mut text) = (&self.rest[..], String::with_capacity(self.rest.len()));
        let result = self.encoding.decode_start(&mut rest, &mut text);
        self.rest = rest.to_vec();
        (text, result)
    }
}
