//! The checksum by which PostgreSQL orders the lexemes of queries and shortens trigrams. Clients see both.

/// That of the reflected CRC-32.
const TABLE: [u32; 256] = {
    let mut table = [0; 256];
    let mut at = 0;
    while at < 256 {
        let (mut value, mut bit) = (at as u32, 0);
        while bit < 8 {
            value = if value & 1 == 1 { 0xEDB8_8320 ^ (value >> 1) } else { value >> 1 };
            bit += 1;
        }
        table[at] = value;
        at += 1;
    }
    table
};

/// It is no standard CRC: it shifts to the left, though its table is made for shifts to the right.
pub(crate) fn checksum(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(u32::MAX, |sum, byte| TABLE[usize::from((sum >> 24) as u8 ^ byte)] ^ (sum << 8))
}
