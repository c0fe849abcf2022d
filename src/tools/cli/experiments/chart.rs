//! Draws charts with lines, circles and bars on shared axes.

use crate::plot::{self, Area, BLUE, Drawn, GREEN, VERMILION};
use plotters::coord::ranged1d::{AsRangedCoord, ValueFormatter};
use plotters::prelude::*;
use serde::Deserialize;

const SIZE: (u32, u32) = (900, 400);

/// The width of the legend to the right of the plot.
const LEGEND_WIDTH: u32 = 200;

/// The opacity of bars, so that a bar behind another one is visible.
const OPACITY: f64 = 0.6;

/// The series colours: the three that all plots share, then reddish purple, orange and sky blue
/// from Okabe and Ito's palette.
const COLOURS: [RGBColor; 6] = [
    BLUE,
    VERMILION,
    GREEN,
    RGBColor(0xcc, 0x79, 0xa7),
    RGBColor(0xe6, 0x9f, 0x00),
    RGBColor(0x56, 0xb4, 0xe9),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Chart {
    x: String,
    y: String,
    /// Whether the x axis is logarithmic. Such an axis omits points with x at or below 0.
    #[serde(default)]
    pub(super) log_x: bool,
    pub(super) series: Vec<Series>,
}

/// One data series of a chart, as `figures.toml` defines it: the source of its points, and how to
/// draw them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Series {
    name: String,
    /// An index into `COLOURS`. The default is the index of the series in its chart.
    colour: Option<usize>,
    #[serde(default)]
    pub(super) mark: Mark,
    #[serde(default)]
    pub(super) row: usize,
    pub(super) latency: Option<String>,
    pub(super) column: Option<usize>,
    #[serde(default = "one")]
    pub(super) every: usize,
    #[serde(default)]
    pub(super) shift: f64,
}

fn one() -> usize {
    1
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Mark {
    #[default]
    Line,
    Circles,
    /// Draws a bar of this width for each point. The bar starts at the point's x and extends to the
    /// right.
    Bars(f64),
}

type Points = Vec<(f64, f64)>;

impl Chart {
    /// Draws the points of each series.
    pub(super) fn svg(&self, points: &[Points]) -> anyhow::Result<String> {
        plot::svg(SIZE, |area| {
            let (left, right) = area.split_horizontally(SIZE.0 - LEGEND_WIDTH);
            self.draw_legend(&right)?;
            let (least, most) = self.ends(points);
            if self.log_x {
                self.draw(&left, (least..most).log_scale(), points)
            } else {
                self.draw(&left, least..most, points)
            }
        })
    }

    fn coloured(&self) -> impl Iterator<Item = (RGBColor, &Series)> {
        let series = self.series.iter().enumerate();
        series.map(|(index, series)| (COLOURS[series.colour.unwrap_or(index)], series))
    }

    /// The range of the x axis.
    fn ends(&self, points: &[Points]) -> (f64, f64) {
        let ends = self.series.iter().zip(points).flat_map(|(series, points)| {
            let wide = if let Mark::Bars(width) = series.mark { width } else { 0.0 };
            points.iter().flat_map(move |(x, _)| [*x, x + wide])
        });
        let ends = ends.filter(|x| !self.log_x || *x > 0.0);
        let (least, most) = ends.fold((f64::INFINITY, 0.0), |(a, b), x| (x.min(a), x.max(b)));
        if self.log_x { (least.min(most / 10.0), most) } else { (least.min(0.0), most.max(1e-3)) }
    }

    fn draw<'a, X>(&self, area: &Area<'a>, x: X, points: &[Points]) -> Drawn<'a>
    where
        X: AsRangedCoord<Value = f64>,
        X::CoordDescType: ValueFormatter<f64>,
    {
        let highest = points.iter().flatten().map(|(_, y)| *y).fold(1e-3, f64::max);
        let mut chart = ChartBuilder::on(area)
            .margin(12)
            .x_label_area_size(40)
            .y_label_area_size(60)
            .build_cartesian_2d(x, 0.0..1.05 * highest)?;
        chart
            .configure_mesh()
            .x_desc(&self.x)
            .y_desc(&self.y)
            .light_line_style(TRANSPARENT)
            .draw()?;
        for ((colour, series), points) in self.coloured().zip(points) {
            let points = points.iter().copied();
            match series.mark {
                Mark::Line => {
                    chart.draw_series(LineSeries::new(points, colour.stroke_width(2)))?;
                }
                Mark::Circles => {
                    chart.draw_series(points.map(|at| Circle::new(at, 4, colour)))?;
                }
                Mark::Bars(width) => {
                    let fill = colour.mix(OPACITY).filled();
                    let bar = |(x, y)| Rectangle::new([(x, 0.0), (x + width, y)], fill);
                    chart.draw_series(points.map(bar))?;
                }
            }
        }
        Ok(())
    }

    /// Draws the legend beside the plot, so that it covers no data.
    fn draw_legend<'a>(&self, area: &Area<'a>) -> Drawn<'a> {
        for (y, (colour, series)) in (20..).step_by(20).zip(self.coloured()) {
            match series.mark {
                Mark::Line => {
                    area.draw(&PathElement::new([(8, y), (26, y)], colour.stroke_width(2)))?;
                }
                Mark::Circles => area.draw(&Circle::new((17, y), 4, colour))?,
                Mark::Bars(_) => {
                    let fill = colour.mix(OPACITY).filled();
                    area.draw(&Rectangle::new([(8, y - 5), (26, y + 5)], fill))?;
                }
            }
            area.draw(&Text::new(series.name.clone(), (32, y - 6), ("sans-serif", 12)))?;
        }
        Ok(())
    }
}
