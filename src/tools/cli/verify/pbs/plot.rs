//! Draws the plot of `dynamo pbs`.

use crate::plot::{self, Area, BLUE, Drawn};
use dynamo_simulator::pbs::Outcome;
use plotters::prelude::*;

const SIZE: (u32, u32) = (800, 500);

/// Plots the probability of a consistent read against the time t since the write, as SVG. The time
/// axis includes all of `times`, and the time at which the probability reaches 99.9 %. Circles mark
/// `times`.
pub(super) fn svg(title: &str, times: &[f64], outcome: &Outcome) -> anyhow::Result<String> {
    plot::svg(SIZE, |area| draw(area, title, times, outcome))
}

fn draw<'a>(area: &Area<'a>, title: &str, times: &[f64], outcome: &Outcome) -> Drawn<'a> {
    let visible = outcome.visibility.quantile(super::SHARE).ms;
    let end = times.iter().copied().fold(visible, f64::max).max(1e-3);
    let mut chart = ChartBuilder::on(area)
        .caption(format!("P(consistent) over t, {title}"), ("sans-serif", 15))
        .margin(12)
        .x_label_area_size(40)
        .y_label_area_size(50)
        .build_cartesian_2d(0.0..end, 0.0..1.0)?;
    chart
        .configure_mesh()
        .y_label_formatter(&|p| format!("{p:.1}"))
        .x_desc("t, milliseconds from the write's acknowledgement to the read")
        .y_desc("share of reads that are consistent")
        .light_line_style(TRANSPARENT)
        .draw()?;
    chart.draw_series(LineSeries::new(outcome.curve(end), BLUE.stroke_width(2)))?;
    let asked = outcome.consistent().map(|(t, p)| Circle::new((t, p.p), 4, BLUE.filled()));
    chart.draw_series(asked)?;
    Ok(())
}
