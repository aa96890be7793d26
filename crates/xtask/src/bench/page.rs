//! Writes the figures of a run into the manual: the tables with command, host and date, and two plots.

use std::{
    env,
    fs::{self, File},
    io::Write,
    path::Path,
    process::Command,
    thread,
    time::Instant,
};

use anyhow::{Context, Result};

use super::{Series, latency_plot, outcome::Spread, summary, table};
use crate::shell;

const PAGE: &str = "docs/reference/performance.md";
const PLOT: &str = "docs/images/performance.svg";
const LATENCY_PLOT: &str = "docs/images/latency.svg";
/// The lines between which the page has the figures.
const MARKS: [&str; 2] = ["<!-- figures: written by cargo xtask bench --write -->\n", "<!-- end of figures -->\n"];
/// The same for the summary, with which it opens.
const SUMMARY_MARKS: [&str; 2] =
    ["<!-- summary: written by cargo xtask bench --write -->\n", "<!-- end of summary -->\n"];
/// Where a ratio of 1 lies in the plot, and how far from it one of 10. Unit: pixels.
const AXIS: (f64, f64) = (340.0, 200.0);

/// Replaces the summary and the figures of the page, and the plots.
pub(super) fn write(root: &Path, series: &[Series], comparison: &str) -> Result<()> {
    let quoted = |word: String| if word.contains(' ') { format!("'{word}'") } else { word };
    let words: Vec<String> = env::args().skip(1).map(|word| quoted(without_login(&word))).collect();
    let date = shell::capture(Command::new("date").args(["-u", "+%F"]))?;
    let figures = format!(
        "\n`cargo xtask {}`, {}, on {}.\n\n![Rates, {comparison}](../images/performance.svg)\n\n\
         ![Confirm latency against load](../images/latency.svg)\n\n{}\n",
        words.join(" "),
        date.trim(),
        host(&root.join("target"))?,
        table::render(series, comparison),
    );
    let page = fs::read_to_string(root.join(PAGE)).with_context(|| format!("cannot read {PAGE}"))?;
    let summary = summary::render(series, comparison).map(|table| format!("\n{table}\n")).unwrap_or_default();
    let page = replace(&replace(&page, SUMMARY_MARKS, &summary)?, MARKS, &figures)?;
    fs::write(root.join(PAGE), page)?;
    fs::write(root.join(PLOT), plot(series, comparison))?;
    fs::write(root.join(LATENCY_PLOT), latency_plot::draw(series, comparison))?;
    println!("wrote {PAGE}, {PLOT} and {LATENCY_PLOT}");
    Ok(())
}

/// The address of another broker has its password in it.
fn without_login(word: &str) -> String {
    word.split_once("amqp")
        .filter(|_| word.contains("://"))
        .map_or_else(|| word.to_owned(), |(flag, _)| format!("{flag}URI"))
}

fn replace(page: &str, marks: [&str; 2], text: &str) -> Result<String> {
    let parts = page.split_once(marks[0]).and_then(|(before, rest)| Some((before, rest.split_once(marks[1])?.1)));
    let (before, after) = parts.with_context(|| format!("{PAGE} lacks the lines {marks:?}"))?;
    Ok([before, marks[0], text, marks[1], after].concat())
}

/// Describes the processor, and the disk of a folder.
fn host(folder: &Path) -> Result<String> {
    let info = fs::read_to_string("/proc/cpuinfo")?;
    let model = info.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let path = folder.join("bench-fsync");
    let mut file = File::create(&path)?;
    let mut times = Vec::new();
    for _ in 0..500 {
        file.write_all(&[1; 4096])?;
        let since = Instant::now();
        file.sync_data()?;
        times.push(since.elapsed().as_secs_f64() * 1e3);
    }
    fs::remove_file(path)?;
    let (cores, model) = (thread::available_parallelism()?, model.map_or(env::consts::ARCH, |(_, name)| name));
    let sync_ms = Spread::of(times).map_or(0.0, |spread| spread.median);
    Ok(format!("{cores} cores ({model}) and one disk whose `fdatasync` of 4 KiB takes {sync_ms:.2} ms"))
}

/// Draws the ratio of the rates for each load that runs as fast as it can: a bar to the median, a line over all rounds.
fn plot(series: &[Series], comparison: &str) -> String {
    let x = |ratio: f64| AXIS.0 + AXIS.1 * ratio.clamp(0.4, 100.0).log10();
    let rows = series.iter().filter(|one| !one.work.has_given_rate());
    let rows: Vec<_> = rows.filter_map(|one| Some((one.work.name, one.ratios(|outcome| outcome.rate)?))).collect();
    let bottom = 44 + 24 * rows.len();
    let mut svg = vec![format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="800" height="{}" font-family="sans-serif" font-size="13">
<rect width="100%" height="100%" fill="white"/><text x="12" y="22" font-weight="bold">Rates, {comparison}</text>"#,
        bottom + 28
    )];
    for tick in [0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0] {
        let (x, y) = (x(tick), bottom + 16);
        svg.push(format!(r#"<path d="M{x:.0} 36V{bottom}" stroke="lightgray"/><text x="{x:.0}" y="{y}" text-anchor="middle">{tick}</text>"#));
    }
    for ((name, ratio), y) in rows.into_iter().zip((52..).step_by(24)) {
        let [one, median, least, most] = [1.0, ratio.median, ratio.least, ratio.most].map(x);
        svg.push(format!(r#"<text x="12" y="{y}" dy="4">{name}</text><path d="M{one:.0} {y}H{median:.0}" stroke="steelblue" stroke-width="14"/>"#));
        svg.push(format!(
            r#"<path d="M{least:.0} {y}H{most:.0}" stroke="black"/><text x="{:.0}" y="{y}" dx="6" dy="4">{:.1}</text>"#,
            most.max(one),
            ratio.median
        ));
    }
    svg.join("\n") + "\n</svg>\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_figures_of_the_page_are_replaced() {
        let page = |figures: &str| ["text\n", MARKS[0], figures, MARKS[1], "more\n"].concat();
        assert_eq!(replace(&page("old\n"), MARKS, "new\n").unwrap(), page("new\n"));
        assert!(replace(&page("old\n"), SUMMARY_MARKS, "new\n").is_err());
    }

    #[test]
    fn the_page_has_a_place_for_the_summary_and_for_the_figures() {
        let page = fs::read_to_string(crate::paths::root().unwrap().join(PAGE)).unwrap();
        for marks in [SUMMARY_MARKS, MARKS] {
            replace(&page, marks, "").unwrap();
        }
    }

    #[test]
    fn no_password_gets_into_the_page() {
        assert_eq!(without_login("--against=amqps://ann:secret@host"), "--against=URI");
        assert_eq!(without_login("rabbitmq"), "rabbitmq");
    }
}
