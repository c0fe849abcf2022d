//! The SVG canvas and the colours that all plots share. The module `balance` measures and plots how
//! evenly a ring spreads keys, for `dynamo ring --balance`.

pub(crate) mod balance;

use anyhow::anyhow;
use plotters::coord::Shift;
use plotters::prelude::*;

/// The first of three colours that colour-blind readers can tell apart (Okabe and Ito).
pub(crate) const BLUE: RGBColor = RGBColor(0x00, 0x72, 0xb2);
/// The second colour of the colour-blind-safe palette that all plots share.
pub(crate) const VERMILION: RGBColor = RGBColor(0xd5, 0x5e, 0x00);
/// The third colour of the colour-blind-safe palette that all plots share.
pub(crate) const GREEN: RGBColor = RGBColor(0x00, 0x9e, 0x73);

/// An area of an SVG to draw on.
pub(crate) type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
/// The result of drawing on an [`Area`].
pub(crate) type Drawn<'a> = Result<(), Box<dyn std::error::Error + 'a>>;

/// Calls `draw` with a white area of `size` pixels, and returns the drawing as SVG.
pub(crate) fn svg(
    size: (u32, u32),
    draw: impl for<'a> Fn(&Area<'a>) -> Drawn<'a>,
) -> anyhow::Result<String> {
    let mut text = String::new();
    let area = SVGBackend::with_string(&mut text, size).into_drawing_area();
    let drawn = area.fill(&WHITE).map_err(Into::into).and_then(|()| draw(&area));
    drawn.map_err(|error| anyhow!("cannot draw the plot: {error}"))?;
    area.present().map_err(|error| anyhow!("cannot draw the plot: {error}"))?;
    drop(area);
    Ok(text)
}
