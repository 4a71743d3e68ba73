//! The form that all objects have: a header, and frames that can be checked and opened one by one.
//!
//! ```text
//! object  = header frame*
//! header  = "MRDB"  format u8  content u8  cipher u8  0 u8  domicile u32  key id u64  salt (16 bytes)
//! frame   = payload length u32  plain length u32  payload  SHA-256(header, offset u64, both lengths, payload)
//! payload = zstd(plain), under AES-256-GCM if the header says so
//! ```
//! Hash and cipher bind a frame to its object and its place. Hashes are checked first, so damage is never taken for a wrong key or
//! a later format. A later format must therefore keep the lengths of the header and the way in which frames are hashed.

use crate::error::{Flaw, Result, demand};
use crate::keys::Keys;
use aws_lc_rs::aead::{Aad, LessSafeKey, Nonce};
use aws_lc_rs::digest::{Context, Digest, SHA256};
use kv::Bytes;
use runtime::Entropy;
use zstd::bulk::{Compressor, Decompressor};

const MAGIC: &[u8; 4] = b"MRDB";
const FORMAT_MAX: u8 = Format::WithReferences as u8;
const CIPHER_NONE: u8 = 0;
const CIPHER_AES_256_GCM: u8 = 1;
pub(crate) const HEADER_BYTES: usize = 36;
const HASH_BYTES: usize = 32;
const ZSTD_LEVEL: i32 = 1;
/// Plain bytes of a frame at most: all that a writer has buffered, and then the longest value.
const FRAME_BYTES_MAX: usize = kv::VALUE_BYTES_MAX + (16 << 20);
/// No object that this crate writes is longer.
pub const OBJECT_BYTES_MAX: usize = FRAME_BYTES_MAX + (16 << 20);
/// Plain bytes of a root, a manifest or an index at most.
pub(crate) const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// All formats have the same layout. The number only tells which releases may read an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Original = 1,
    /// Release 0.9 refuses this format. It would ignore the super regions, and restore their rows in all regions.
    WithSuperRegions = 2,
    /// Marks the data files in which a row refers to a large value. Release 0.10 would restore such a row without its value.
    WithReferences = 3,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    Root = 1,
    Manifest = 2,
    Data = 3,
    Ledger = 4,
}

#[derive(Clone, Copy)]
pub(crate) struct Header([u8; HEADER_BYTES]);

impl Header {
    /// The header at the start of `bytes`.
    pub(crate) fn of(bytes: &[u8]) -> Result<Header, Flaw> {
        let header = bytes.first_chunk::<HEADER_BYTES>().filter(|header| header.starts_with(MAGIC));
        header.map(|header| Header(*header)).ok_or(Flaw::Damaged("it does not begin as a backup file does"))
    }

    pub(crate) fn has_references(&self) -> bool {
        self.0[4] == Format::WithReferences as u8
    }

    fn hash(&self, offset: u64, lengths: &[u8], payload: &[u8]) -> Digest {
        let mut hash = Context::new(&SHA256);
        for part in [&self.0[..], &offset.to_be_bytes()[..], lengths, payload] {
            hash.update(part);
        }
        hash.finish()
    }

    fn associated(&self, lengths: &[u8]) -> Aad<Vec<u8>> {
        Aad::from([&self.0[..], lengths].concat())
    }

    fn cipher(&self, keys: &Keys) -> Result<Option<LessSafeKey>, Flaw> {
        let domicile_id = u32::from_be_bytes(self.0[8..12].try_into().expect("4 bytes by the range"));
        let key_id = u64::from_be_bytes(self.0[12..20].try_into().expect("8 bytes by the range"));
        match (self.0[4], self.0[6]) {
            // Otherwise, whoever can write to the bucket could replace an encrypted backup by one of their own.
            (1..=FORMAT_MAX, CIPHER_NONE) if keys.for_writing().is_some() => Err(Flaw::NotEncrypted),
            (1..=FORMAT_MAX, CIPHER_NONE) => Ok(None),
            (1..=FORMAT_MAX, CIPHER_AES_256_GCM) => match keys.find(key_id) {
                Some(key) => Ok(Some(key.of_object(domicile_id, &self.0[20..]))),
                None => Err(Flaw::WrongKey(key_id)),
            },
            (format, _) if format > FORMAT_MAX => Err(Flaw::LaterFormat(format)),
            _ => Err(Flaw::Damaged("its header names no known format")),
        }
    }

    /// Cuts `stored`, which begins at `offset` of the object, into frames, and checks their hashes.
    pub(crate) fn frames<'a>(&self, stored: &'a [u8], offset: u64) -> Result<Vec<Frame<'a>>, Flaw> {
        let cut_off = Flaw::Damaged("a frame is cut off");
        let (mut frames, mut rest) = (Vec::new(), stored);
        while !rest.is_empty() {
            let offset = offset.saturating_add((stored.len() - rest.len()) as u64);
            let (lengths, after) = rest.split_first_chunk::<8>().ok_or(cut_off)?;
            let both = u64::from_be_bytes(*lengths);
            let (payload, after) = after.split_at_checked((both >> 32) as usize).ok_or(cut_off)?;
            let (hash, after) = after.split_at_checked(HASH_BYTES).ok_or(cut_off)?;

            demand(self.hash(offset, lengths, payload).as_ref() == hash, "a hash does not match")?;
            frames.push(Frame { offset, lengths, plain_bytes: both as u32 as usize, payload });
            rest = after;
        }
        demand(!frames.is_empty(), "it is cut off")?;
        Ok(frames)
    }
}

/// A frame whose hash matches.
pub(crate) struct Frame<'a> {
    pub offset: u64,
    pub plain_bytes: usize,
    lengths: &'a [u8; 8],
    payload: &'a [u8],
}

/// Each object has a key of its own, so the offset of a frame is unique under that key.
fn nonce(offset: u64) -> Nonce {
    let mut nonce = [0; 12];
    nonce[4..].copy_from_slice(&offset.to_be_bytes());
    Nonce::assume_unique_for_key(nonce)
}

/// Makes one object in memory.
pub(crate) struct Builder {
    header: Header,
    cipher: Option<LessSafeKey>,
    compressor: Compressor<'static>,
    stored: Vec<u8>,
}

impl Builder {
    pub(crate) fn new(
        format: Format,
        content: Content,
        domicile_id: u32,
        keys: &Keys,
        entropy: &dyn Entropy,
    ) -> Builder {
        let key = keys.for_writing();
        let cipher_id = if key.is_some() { CIPHER_AES_256_GCM } else { CIPHER_NONE };
        let mut header = [0; HEADER_BYTES];
        header[..4].copy_from_slice(MAGIC);
        header[4..7].copy_from_slice(&[format as u8, content as u8, cipher_id]);
        header[8..12].copy_from_slice(&domicile_id.to_be_bytes());
        header[12..20].copy_from_slice(&key.map_or(0, |key| key.id).to_be_bytes());
        entropy.fill(&mut header[20..]);

        Builder {
            header: Header(header),
            cipher: key.map(|key| key.of_object(domicile_id, &header[20..])),
            compressor: Compressor::new(ZSTD_LEVEL).expect("zstd has this level"),
            stored: header.to_vec(),
        }
    }

    /// Appends a frame, and returns its offset.
    pub(crate) fn frame(&mut self, plain: &[u8]) -> u64 {
        assert!(plain.len() <= FRAME_BYTES_MAX, "a frame of {} bytes could not be read back", plain.len());
        let offset = self.stored.len() as u64;
        let mut payload = self.compressor.compress(plain).expect("zstd's buffer holds its worst case");
        let tag_bytes = self.cipher.as_ref().map_or(0, |cipher| cipher.algorithm().tag_len());
        let lengths = ((((payload.len() + tag_bytes) as u64) << 32) | plain.len() as u64).to_be_bytes();

        if let Some(cipher) = &self.cipher {
            let associated = self.header.associated(&lengths);
            let sealed = cipher.seal_in_place_append_tag(nonce(offset), associated, &mut payload);
            sealed.expect("a frame is far shorter than GCM allows");
        }

        let hash = self.header.hash(offset, &lengths, &payload);
        for part in [&lengths[..], &payload[..], hash.as_ref()] {
            self.stored.extend_from_slice(part);
        }
        offset
    }

    pub(crate) fn finish(self) -> Bytes {
        self.stored.into()
    }
}

/// Decrypts and decompresses the frames of one object.
pub(crate) struct Opener {
    header: Header,
    cipher: Option<LessSafeKey>,
    decompressor: Decompressor<'static>,
}

impl Opener {
    pub(crate) fn new(header: Header, keys: &Keys) -> Result<Opener, Flaw> {
        Ok(Opener { header, cipher: header.cipher(keys)?, decompressor: Decompressor::default() })
    }

    pub(crate) fn open(&mut self, frame: &Frame<'_>) -> Result<Bytes, Flaw> {
        demand(frame.plain_bytes <= FRAME_BYTES_MAX, "a frame is too long")?;
        let mut decrypted;
        let compressed: &[u8] = match &self.cipher {
            None => frame.payload,
            Some(cipher) => {
                decrypted = frame.payload.to_vec();
                let associated = self.header.associated(frame.lengths);
                let opened = cipher.open_in_place(nonce(frame.offset), associated, &mut decrypted);
                &*opened.map_err(|_| Flaw::Damaged("a frame was changed after it was encrypted"))?
            }
        };

        let plain = self.decompressor.decompress(compressed, frame.plain_bytes).ok();
        let plain = plain.filter(|plain| plain.len() == frame.plain_bytes);
        plain.map(Bytes::from).ok_or(Flaw::Damaged("a frame does not decompress"))
    }

    /// Decodes `frames`, which must be just one. The message shares no memory with it.
    pub(crate) fn message<M: prost::Message + Default>(&mut self, frames: &[Frame<'_>]) -> Result<M, Flaw> {
        let [frame] = frames else { return Err(Flaw::Damaged("it has more frames than it should")) };
        demand(frame.plain_bytes <= MESSAGE_BYTES_MAX, "a frame is too long")?;
        M::decode(&self.open(frame)?[..]).map_err(|_| Flaw::Damaged("a frame does not decode"))
    }
}

/// Decodes an object of one frame.
pub(crate) fn message<M: prost::Message + Default>(
    stored: &[u8],
    content: Content,
    keys: &Keys,
) -> Result<M, Flaw> {
    let header = Header::of(stored)?;
    let frames = header.frames(&stored[HEADER_BYTES..], HEADER_BYTES as u64)?;
    let mut opener = Opener::new(header, keys)?;
    demand(header.0[5] == content as u8, "it is another kind of file")?;
    opener.message(&frames)
}

/// The plain frames of any object, for a search of what a bucket holds.
pub fn unpack(stored: &[u8], keys: &Keys) -> Result<Vec<Bytes>> {
    let frames = || -> Result<Vec<Bytes>, Flaw> {
        let header = Header::of(stored)?;
        let frames = header.frames(&stored[HEADER_BYTES..], HEADER_BYTES as u64)?;
        let mut opener = Opener::new(header, keys)?;
        frames.iter().map(|frame| opener.open(frame)).collect()
    };
    frames().map_err(|flaw| flaw.at("in memory".to_string()))
}
