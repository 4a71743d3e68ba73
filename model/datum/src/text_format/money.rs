//! Amounts of money as the locale C has them: `-$1,234.56`. A value is a number of cents.

use crate::DatumError;

/// Takes spaces, a dollar sign, and spaces off the front.
fn without_symbol(text: &str) -> &str {
    let text = text.trim_ascii_start();
    text.strip_prefix('$').unwrap_or(text).trim_ascii_start()
}

/// Commas may stand anywhere among the digits. A minus at either end, or parentheses, make it negative.
pub(super) fn parse(text: &str) -> Result<i64, DatumError> {
    let signed = without_symbol(text);
    let rest = without_symbol(signed.strip_prefix(['-', '(', '+']).unwrap_or(signed));
    let (whole, rest) = rest.split_at(rest.bytes().take_while(|b| b.is_ascii_digit() || *b == b',').count());
    let (fraction, rest) = match rest.strip_prefix('.') {
        Some(rest) => rest.split_at(rest.bytes().take_while(|b| b.is_ascii_digit() || *b == b',').count()),
        None => ("", rest),
    };

    let mut decimals = fraction.bytes().filter(u8::is_ascii_digit).chain(std::iter::repeat(b'0'));
    let mut digits = whole.bytes().filter(u8::is_ascii_digit).chain(decimals.by_ref().take(2));
    let cents =
        digits.try_fold(0i128, |high, digit| high.checked_mul(10)?.checked_add((digit - b'0').into()));
    let cents = cents.and_then(|cents| cents.checked_add((decimals.next() >= Some(b'5')).into()));

    if !rest.bytes().all(|b| b.is_ascii_whitespace() || b")-+$".contains(&b)) {
        return Err(DatumError::invalid_text("money", text));
    }
    let is_negative = signed.starts_with(['-', '(']) || rest.contains('-');
    cents.and_then(|cents| i64::try_from(if is_negative { -cents } else { cents }).ok()).ok_or_else(|| {
        DatumError::NumericValueOutOfRange(format!("value \"{text}\" is out of range for type money"))
    })
}

pub(super) fn write(out: &mut String, cents: i64) {
    out.push_str(if cents < 0 { "-$" } else { "$" });
    let digits = format!("{:03}", cents.unsigned_abs());
    let (whole, fraction) = digits.split_at(digits.len() - 2);
    for (at, digit) in whole.char_indices() {
        if at > 0 && (whole.len() - at).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out.push('.');
    out.push_str(fraction);
}
