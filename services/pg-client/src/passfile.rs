//! libpq's password file, with lines of `host:port:database:user:password`. Source: PostgreSQL 15, section 34.16.

/// Returns the password of the first line that matches host, port, database and user.
pub(crate) fn find(file: &str, wanted: [&str; 4]) -> Option<String> {
    file.lines().filter(|line| !line.starts_with('#')).find_map(|line| {
        let rest = wanted.into_iter().try_fold(line, skip_matching_field)?;
        Some(split_field(rest).0)
    })
}

fn skip_matching_field<'a>(line: &'a str, wanted: &str) -> Option<&'a str> {
    let (field, rest) = split_field(line);
    rest.filter(|_| line.starts_with("*:") || field == wanted)
}

/// Returns the first field without its escapes, and the text after its colon if it has one.
fn split_field(line: &str) -> (String, Option<&str>) {
    let (mut chars, mut field) = (line.chars(), String::new());
    while let Some(c) = chars.next() {
        match c {
            ':' => return (field, Some(chars.as_str())),
            '\\' => field.push(chars.next().unwrap_or(c)),
            _ => field.push(c),
        }
    }
    (field, None)
}
