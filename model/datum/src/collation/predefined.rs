//! The collations that every database has in `pg_catalog`.
//!
//! Descriptors hold their OIDs, which follow from their places in `locales.txt` and `SYSTEM_LOCALES`. Both may only grow at the end.

use super::{C, Collation, DEFAULT};
use std::collections::HashMap;
use std::sync::LazyLock;

/// The two collations of the provider `builtin`.
pub const C_UTF8: u32 = 811;
pub const UNICODE_FAST: u32 = 6_411;

const FIRST_SYSTEM_OID: u32 = 14_000;
const FIRST_ICU_OID: u32 = 14_500;

/// The locales that also have the names under which PostgreSQL finds them on Linux.
const SYSTEM_LOCALES: &str = "en_US en_GB en_AU en_CA en_IE en_IN en_NZ bg_BG ca_ES cs_CZ da_DK de_AT de_CH de_DE el_GR es_AR es_ES \
    es_MX et_EE fi_FI fr_BE fr_CA fr_CH fr_FR he_IL hr_HR hu_HU id_ID it_IT ja_JP ko_KR lt_LT lv_LV nb_NO nl_BE nl_NL pl_PL pt_BR \
    pt_PT ro_RO ru_RU sk_SK sl_SI sv_SE th_TH tr_TR uk_UA vi_VN zh_CN zh_TW";

pub struct Predefined {
    pub name: String,
    /// What `pg_collation` shows as its locale.
    pub shown_locale: String,
    /// That of `DEFAULT` holds only in a database without a locale.
    pub collation: Collation,
}

/// The locales of CLDR, each of which has a collation `NAME-x-icu`.
pub(super) fn locales() -> impl Iterator<Item = &'static str> {
    include_str!("locales.txt").split_ascii_whitespace()
}

/// In the order of their OIDs.
pub fn all() -> &'static [Predefined] {
    static ALL: LazyLock<Vec<Predefined>> = LazyLock::new(|| {
        let new = |oid, name: &str, shown: &str, locale: &str, is_icu| Predefined {
            name: name.to_owned(),
            shown_locale: shown.to_owned(),
            collation: Collation {
                oid,
                locale: locale.into(),
                is_icu,
                is_deterministic: true,
                is_ascii: is_ascii(shown),
            },
        };
        let mut all = vec![
            new(DEFAULT, "default", "", "", false),
            new(C_UTF8, "pg_c_utf8", "C.UTF-8", "", false),
            new(C, "C", "C", "", false),
            new(951, "POSIX", "POSIX", "", false),
            new(963, "unicode", "und", "und", true),
            // It sorts by bytes, but maps case as ICU does.
            new(UNICODE_FAST, "pg_unicode_fast", "PG_UNICODE_FAST", "", true),
            new(12_340, "ucs_basic", "C", "", false),
            new(12_341, "C.utf8", "C.utf8", "", false),
        ];

        for (locale, oid) in SYSTEM_LOCALES.split_ascii_whitespace().zip((FIRST_SYSTEM_OID..).step_by(2)) {
            let (full, tag) = (format!("{locale}.utf8"), locale.replace('_', "-"));
            all.extend([new(oid, &full, &full, &tag, false), new(oid + 1, locale, &full, &tag, false)]);
        }
        all.extend(
            locales()
                .zip(FIRST_ICU_OID..)
                .map(|(tag, oid)| new(oid, &format!("{tag}-x-icu"), tag, tag, true)),
        );
        all
    });
    &ALL
}

pub fn by_oid(oid: u32) -> Option<&'static Predefined> {
    all().binary_search_by_key(&oid, |own| own.collation.oid).ok().map(|at| &all()[at])
}

/// Whether only the letters of ASCII have a case under an LC_CTYPE.
pub fn is_ascii(ctype: &str) -> bool {
    matches!(ctype, "C" | "POSIX")
}

/// `en_US.UTF-8` is another name of `en_US.utf8`.
pub fn by_name(name: &str) -> Option<&'static Predefined> {
    static NAMES: LazyLock<HashMap<&str, &Predefined>> =
        LazyLock::new(|| all().iter().map(|own| (own.name.as_str(), own)).collect());
    NAMES.get(name).or_else(|| NAMES.get(format!("{}.utf8", name.strip_suffix(".UTF-8")?).as_str())).copied()
}
