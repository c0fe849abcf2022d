//! Plots the success and the latency of a simulation's requests over time, for `--svg`.

use crate::plot::{self, Area, BLUE, Drawn, GREEN, VERMILION};
use dynamo_simulator::{SLICES, Served, Sum};
use plotters::prelude::*;

/// A line of the plot: its label, its colour, and its value for the requests of one slice of time.
type Line = (&'static str, RGBColor, fn(&Served) -> Option<f64>);

const SUCCESS: [Line; 1] = [("all requests", GREEN, |served| Some(100.0 * served.success()?))];
const LATENCY: [Line; 2] = [
    ("p50", BLUE, |served| served.quantile(0.5)),
    ("p99", VERMILION, |served| served.quantile(0.99)),
];

pub(super) fn svg(sum: &Sum) -> anyhow::Result<String> {
    plot::svg((900, 600), |area| {
        let (upper, lower) = area.split_vertically(300);
        panel(&upper, sum, "requests that succeeded, %", &SUCCESS)?;
        panel(&lower, sum, "latency, ms (a gap: failed or none sent)", &LATENCY)
    })
}

fn panel<'a>(area: &Area<'a>, sum: &Sum, unit: &str, lines: &[Line]) -> Drawn<'a> {
    let (service, end) = (&sum.outcome.service, sum.setup.load.duration_ms as f64 / 1e3);
    let values = lines.iter().flat_map(|(_, _, value)| service.timeline.iter().filter_map(value));
    let top = 1.2 * values.fold(1.0, f64::max);
    let mut chart = ChartBuilder::on(area)
        .margin(16)
        .x_label_area_size(36)
        .y_label_area_size(56)
        .build_cartesian_2d(0.0..end, 0.0..top)?;
    chart.configure_mesh().x_desc("seconds").y_desc(unit).light_line_style(TRANSPARENT).draw()?;
    for phase in service.phases.iter().filter(|phase| !phase.faults.is_empty()) {
        let (from, to) = (phase.from_ms / 1e3, phase.to_ms / 1e3);
        chart.draw_series([Rectangle::new([(from, 0.0), (to, top)], BLACK.mix(0.1).filled())])?;
        let label = crate::visible(&phase.faults.join(", "));
        chart.draw_series([Text::new(label, (from, top), ("sans-serif", 14))])?;
    }
    for &(label, colour, value) in lines {
        let middle = |slice: u32| (f64::from(slice) + 0.5) * end / SLICES as f64;
        let slices = (0..).map(middle).zip(&service.timeline);
        let points = Vec::from_iter(slices.map(|(at, served)| Some((at, value(served)?))));
        for stretch in points.split(Option::is_none) {
            let line = LineSeries::new(stretch.iter().flatten().copied(), colour.stroke_width(2));
            chart.draw_series(line.point_size(1))?;
        }
        let legend = move |(x, y)| Circle::new((x + 10, y), 4, colour.filled());
        chart.draw_series(LineSeries::new([], colour))?.label(label).legend(legend);
    }
    Ok(chart.configure_series_labels().position(SeriesLabelPosition::UpperRight).draw()?)
}
