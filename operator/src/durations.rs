//! Durations as the resources write them, such as `90m`.

/// Of a duration as the schema lets it through. Any other text gives zero.
pub fn seconds(duration: &str) -> i64 {
    const UNITS: [(char, i64); 5] = [('s', 1), ('m', 60), ('h', 3_600), ('d', 86_400), ('w', 604_800)];
    let in_unit =
        |(unit, seconds): (char, i64)| duration.strip_suffix(unit)?.parse::<i64>().ok()?.checked_mul(seconds);
    UNITS.into_iter().find_map(in_unit).unwrap_or(0)
}
