//! Shows how far a long command is, on standard error, so that its output stays the same for programs.
//!
//! A terminal gets one line that is drawn again and again, and erased at the end. A file or a pipe gets a plain line now and then. A
//! command that ends soon shows nothing.

use std::convert::Infallible;
use std::io::{IsTerminal, Write};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const DRAW_AFTER: Duration = Duration::from_millis(500);
const DRAW_EVERY: Duration = Duration::from_millis(200);
const PRINT_AFTER: Duration = Duration::from_secs(2);
const PRINT_EVERY: Duration = Duration::from_secs(10);
const BAR_CHARS: u64 = 20;
const ERASE: &str = "\r\x1b[K";

/// What a command is doing now.
#[derive(Clone)]
pub struct Step {
    pub text: String,
    /// How much is done, and of how much.
    pub count: Option<(u64, u64)>,
}

/// Whether standard error is a terminal that can draw a line again.
pub fn is_drawn() -> bool {
    std::io::stderr().is_terminal() && std::env::var_os("TERM").is_some_and(|name| name != "dumb")
}

/// Makes room for other output. The line comes back by itself.
pub fn erase() {
    if is_drawn() {
        write(ERASE);
    }
}

/// Runs `work`, and shows meanwhile what `step` says.
pub async fn of<T>(step: impl Fn() -> Step, work: impl Future<Output = T>) -> T {
    let done = tokio::select! {
        biased;
        done = work => done,
        never = show(step) => match never {},
    };
    erase();
    done
}

/// As `of`, for work whose size is not known.
pub async fn during<T>(text: &str, work: impl Future<Output = T>) -> T {
    of(|| Step { text: text.to_owned(), count: None }, work).await
}

/// As `of`, for work that goes on for a given time.
pub async fn for_seconds<T>(text: &str, seconds: u64, work: impl Future<Output = T>) -> T {
    let begun = Instant::now();
    of(|| Step { text: text.to_owned(), count: Some((begun.elapsed().as_secs(), seconds)) }, work).await
}

async fn show(step: impl Fn() -> Step) -> Infallible {
    let (begun, is_drawn) = (Instant::now(), is_drawn());
    let (first, every) = if is_drawn { (DRAW_AFTER, DRAW_EVERY) } else { (PRINT_AFTER, PRINT_EVERY) };
    sleep(first).await;
    loop {
        let (step, elapsed) = (step(), begun.elapsed());
        write(&if is_drawn { drawn(&step, elapsed) } else { plain(&step, elapsed) });
        sleep(every).await;
    }
}

/// Progress that nobody reads must not end the command.
fn write(text: &str) {
    drop(std::io::stderr().write_all(text.as_bytes()));
}

/// The terminal cuts it off at its edge, because a line that has wrapped could not be erased.
fn drawn(step: &Step, elapsed: Duration) -> String {
    let bar = percent(step).map_or(String::new(), |percent| {
        let (full, width) = ("#".repeat((percent * BAR_CHARS / 100) as usize), BAR_CHARS as usize);
        format!("[{full:<width$}] {percent:>3} %  ")
    });
    format!("{ERASE}\x1b[?7l{bar}{}  {}\x1b[?7h", clock(elapsed), printable(&step.text))
}

fn plain(step: &Step, elapsed: Duration) -> String {
    let share = percent(step).map_or(String::new(), |percent| format!(", {percent} %"));
    format!("after {}{share}: {}\n", clock(elapsed), printable(&step.text))
}

fn percent(step: &Step) -> Option<u64> {
    let (done, total) = step.count?;
    done.min(total).saturating_mul(100).checked_div(total)
}

fn clock(elapsed: Duration) -> String {
    format!("{}:{:02}", elapsed.as_secs() / 60, elapsed.as_secs() % 60)
}

/// A text may name what users have named, and must not steer the terminal.
pub fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ELAPSED: Duration = Duration::from_secs(65);

    fn step(text: &str, count: Option<(u64, u64)>) -> Step {
        Step { text: text.to_owned(), count }
    }

    #[test]
    fn a_terminal_gets_one_line_with_a_bar() {
        assert_eq!(
            drawn(&step("loading", Some((1, 4))), ELAPSED),
            "\r\x1b[K\x1b[?7l[#####               ]  25 %  1:05  loading\x1b[?7h"
        );
    }

    #[test]
    fn a_file_gets_plain_lines() {
        for (count, line) in [
            (None, "after 1:05: loading\n"),
            (Some((0, 0)), "after 1:05: loading\n"),
            (Some((1, 3)), "after 1:05, 33 %: loading\n"),
            (Some((9, 3)), "after 1:05, 100 %: loading\n"),
        ] {
            assert_eq!(plain(&step("loading", count), ELAPSED), line);
        }
    }

    #[test]
    fn a_name_does_not_steer_the_terminal() {
        assert_eq!(plain(&step("a\x1b[2J\nb", None), ELAPSED), "after 1:05: a [2J b\n");
    }
}
