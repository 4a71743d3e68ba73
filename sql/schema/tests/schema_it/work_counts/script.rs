//! Turns `cases.sql` into statements with parameters. The head of that file explains its notation.

/// A statement with `$1`, `$2` and so on, and their values.
pub struct Statement {
    pub sql: String,
    pub values: Vec<u32>,
}

/// The schema, or one case.
pub struct Section<'a> {
    pub name: &'a str,
    number: u32,
    lines: Vec<&'a str>,
}

/// Keeps the values of `:new` apart: a case has fewer runs than this, and a line fewer repeats.
const NEW_KEY_BASE: u32 = 100;

pub fn plain(sql: String) -> Statement {
    Statement { sql, values: Vec::new() }
}

pub fn parse(text: &str) -> Vec<Section<'_>> {
    let mut sections = Vec::new();
    for (number, part) in (0..).zip(text.split("\n== ").skip(1)) {
        let mut lines = part.lines().filter(|line| !line.is_empty() && !line.starts_with("--"));
        sections.push(Section { name: lines.next().unwrap(), number, lines: lines.collect() });
    }
    sections
}

impl Section<'_> {
    /// Returns the statements of one run, grouped by the Sync message that follows them.
    pub fn pipelines(&self, run: u32) -> Vec<Vec<Statement>> {
        self.lines.iter().flat_map(|line| self.expand(line, run)).collect()
    }

    fn expand(&self, line: &str, run: u32) -> Vec<Vec<Statement>> {
        let (prefix, sql) = line.split_once(": ").unwrap_or(("1 times", line));
        let (count, form) = prefix.split_once(' ').unwrap();
        let repeats = 1..=count.parse::<u32>().unwrap();
        let bind = |sql: &str, repeat: u32| self.append(plain(String::new()), sql, run, repeat);

        match form {
            "times" => repeats.flat_map(|i| sql.split("; ").map(move |sql| vec![bind(sql, i)])).collect(),
            "pipelined" => vec![repeats.map(|i| bind(sql, i)).collect()],
            "rows" => {
                let next_row = format!(",{}", sql.split_once("VALUES").unwrap().1);
                let add_row = |insert, i| self.append(insert, &next_row, run, i);
                vec![vec![repeats.skip(1).fold(bind(sql, 1), add_row)]]
            }
            _ => panic!("unknown prefix {prefix:?}"),
        }
    }

    /// Appends `sql` to the statement, with a parameter in the place of each variable.
    fn append(&self, mut statement: Statement, sql: &str, run: u32, repeat: u32) -> Statement {
        let mut pieces = sql.split(':');
        statement.sql.extend(pieces.next());
        for piece in pieces {
            let name_end = piece.find(|c: char| !c.is_alphanumeric()).unwrap_or(piece.len());
            let (name, rest) = piece.split_at(name_end);
            statement.values.push(match name {
                "run" => run,
                "i" => repeat,
                "new" => (self.number * NEW_KEY_BASE + run) * NEW_KEY_BASE + repeat,
                constant => constant.parse().unwrap(),
            });
            statement.sql += &format!("${}{rest}", statement.values.len());
        }
        statement
    }
}
