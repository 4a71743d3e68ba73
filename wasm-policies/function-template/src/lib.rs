//! `my-functions`: SQL functions in WebAssembly.

use meridian_policy::function::Failure;

meridian_policy::functions! {
    /// `slug(text) RETURNS text`: the words of a title in small letters, joined by dashes.
    fn slug(title: &str) -> String {
        let words = title.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        words.collect::<Vec<_>>().join("-").to_ascii_lowercase()
    }

    /// `share(bigint, bigint) RETURNS double precision`: a part of a whole in percent. A whole of NULL counts as 100.
    fn share(part: i64, whole: Option<i64>) -> Result<f64, Failure> {
        match whole.unwrap_or(100) {
            0 => Err(Failure::new("22012", "the whole is zero")),
            whole => Ok(100.0 * part as f64 / whole as f64),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slug_has_only_words_and_dashes() {
        assert_eq!(slug("  Hello, World! "), "hello-world");
    }

    #[test]
    fn nothing_has_no_share() {
        assert_eq!(share(1, Some(4)), Ok(25.0));
        assert_eq!(share(1, Some(0)).unwrap_err().code, "22012");
    }
}
