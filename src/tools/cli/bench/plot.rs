//! Plots the benchmark's latency for each percentile.

use super::BenchResult;
use crate::plot::{self, Area, BLUE, Drawn, VERMILION};
use plotters::prelude::*;

/// The highest percentile in the plot, as a number of nines: 4 means 99.99 %.
const NINES: u32 = 4;

pub(crate) fn svg(title: &str, outcome: &BenchResult) -> anyhow::Result<String> {
    plot::svg((800, 500), |area| draw(area, title, outcome))
}

fn draw<'a>(area: &Area<'a>, title: &str, outcome: &BenchResult) -> Drawn<'a> {
    let share = |nines: f64| 1.0 - 0.1_f64.powf(nines);
    let highest =
        outcome.tallies.values().map(|it| it.latency_us.value_at_quantile(share(NINES.into())));
    let mut chart = ChartBuilder::on(area)
        .caption(title, ("sans-serif", 15))
        .margin(24)
        .x_label_area_size(40)
        .y_label_area_size(50)
        .build_cartesian_2d(0.0..f64::from(NINES), 0.0..highest.fold(1, u64::max) as f64 / 950.0)?;
    chart
        .configure_mesh()
        .x_labels(NINES as usize + 1)
        .x_label_formatter(&|nines| format!("{}", (1e4 * share(*nines)).round() / 100.0))
        .x_desc("percentile")
        .y_desc("latency, milliseconds")
        .light_line_style(TRANSPARENT)
        .draw()?;
    for ((operation, tally), colour) in outcome.tallies.iter().zip([BLUE, VERMILION]) {
        let at = |nines| (nines, tally.latency_us.value_at_quantile(share(nines)) as f64 / 1e3);
        let points = (0..=50 * NINES).map(|step| at(f64::from(step) / 50.0));
        let line = chart.draw_series(LineSeries::new(points, colour.stroke_width(2)))?;
        line.label(operation.name())
            .legend(move |(x, y)| Circle::new((x + 10, y), 4, colour.filled()));
    }
    Ok(chart.configure_series_labels().position(SeriesLabelPosition::UpperLeft).draw()?)
}
