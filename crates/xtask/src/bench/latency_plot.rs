//! Draws the confirm latency of both brokers against the load, on logarithmic axes.

use super::{
    Series,
    outcome::{Figure, Outcome, Spread},
};

/// The curves of each broker: the name, the figure and the dashes of the line.
const CURVES: [(&str, Figure, &str); 2] = [("p50", |o| o.p50_ms, "none"), ("p99", |o| o.p99_ms, "5 4")];

/// Returns the plot of one publisher and one consumer at given rates, as SVG. `comparison` names the two brokers.
pub(super) fn draw(series: &[Series], comparison: &str) -> String {
    let mut svg = vec![
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="800" height="440" font-family="sans-serif" font-size="13">
<rect width="100%" height="100%" fill="white"/><text x="12" y="22" font-weight="bold">Confirm latency against load</text>
<text x="340" y="432" text-anchor="middle">messages of 1 KiB per second, as measured</text>"#
            .to_owned(),
    ];
    for rate in [1e3, 3e3, 1e4, 3e4, 1e5] {
        let x = x(rate);
        svg.push(format!(r#"<path d="M{x:.0} 40V392" stroke="lightgray"/><text x="{x:.0}" y="410" text-anchor="middle">{rate}</text>"#));
    }
    for ms in [1.0, 10.0, 100.0, 1e3, 1e4] {
        let y = y(ms);
        svg.push(format!(r#"<path d="M80 {y:.0}H600" stroke="lightgray"/><text x="74" y="{y:.0}" dy="4" text-anchor="end">{ms} ms</text>"#));
    }
    let paced = series.iter().filter(|one| one.work.is_paced());
    let (ours, theirs): (Vec<_>, Vec<_>) = paced.map(|one| (&*one.ours, &*one.theirs)).unzip();
    let mut legend_y = 40;
    for (broker, (loads, colour)) in comparison.split(" : ").zip([(ours, "steelblue"), (theirs, "darkorange")]) {
        for (name, figure, dashes) in CURVES {
            let line = format!(r#"fill="none" stroke="{colour}" stroke-width="2" stroke-dasharray="{dashes}""#);
            let mut path = Vec::new();
            for (x, y) in points(&loads, figure).into_iter().map(|(rate, ms)| (x(rate), y(ms))) {
                path.push(format!("{x:.0},{y:.0}"));
                svg.push(format!(r#"<circle cx="{x:.0}" cy="{y:.0}" r="3" fill="{colour}"/>"#));
            }
            legend_y += 22;
            svg.push(format!(r#"<polyline points="{}" {line}/>"#, path.join(" ")));
            svg.push(format!(
                r#"<path d="M612 {legend_y}h28" {line}/><text x="646" y="{legend_y}" dy="4">{broker} {name}</text>"#
            ));
        }
    }
    svg.join("\n") + "\n</svg>\n"
}

/// Returns the median rate and latency of each load that was measured, by ascending rate.
fn points(loads: &[&[Outcome]], latency: Figure) -> Vec<(f64, f64)> {
    let median = |rounds: &[Outcome], figure: Figure| Some(Spread::of(rounds.iter().filter_map(figure))?.median);
    let points = loads.iter().filter_map(|rounds| median(rounds, |o| o.rate).zip(median(rounds, latency)));
    let mut points: Vec<_> = points.collect();
    points.sort_by(|one, other| one.0.total_cmp(&other.0));
    points
}

fn x(rate: f64) -> f64 {
    80.0 + 200.0 * (rate.clamp(500.0, 2e5) / 500.0).log10()
}

fn y(ms: f64) -> f64 {
    40.0 + 75.0 * (1e4 / ms.clamp(0.2, 1e4)).log10()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_are_medians_by_ascending_rate_without_loads_that_failed() {
        let round = |rate, ms| Outcome { rate: Some(rate), p99_ms: Some(ms), ..Outcome::default() };
        let loads: [&[Outcome]; 3] = [&[round(900.0, 9.0), round(700.0, 5.0)], &[], &[round(100.0, 1.0)]];
        assert_eq!(points(&loads, |o| o.p99_ms), [(100.0, 1.0), (800.0, 7.0)]);
    }
}
