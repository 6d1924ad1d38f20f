//! A picture with smooth lines, and the few characters that the axes of a chart need, drawn as lines too.

use std::ops::Range;

pub(super) struct PixelCanvas(Vec<[u8; 3]>);

/// In pixels from the top left corner.
#[derive(Clone, Copy)]
pub(super) struct CanvasPoint {
    pub x: f64,
    pub y: f64,
}

#[derive(Clone, Copy)]
pub(super) struct LineStyle {
    pub color: [u8; 3],
    pub width: f64,
}

impl PixelCanvas {
    pub(super) fn new() -> Self {
        Self(vec![[255; 3]; usize::from(WIDTH) * usize::from(HEIGHT)])
    }

    pub(super) fn fill(&mut self, area: &Range<CanvasPoint>, color: [u8; 3]) {
        self.paint(area, color, |_| 1.0);
    }

    /// Draws a line with round ends. One of no length is a dot.
    pub(super) fn line(&mut self, from: CanvasPoint, to: CanvasPoint, style: LineStyle) {
        let (dx, dy) = (to.x - from.x, to.y - from.y);
        // A dot has no length, and the division below must not be by zero.
        let length_squared = (dx * dx + dy * dy).max(f64::EPSILON);
        let start = point(from.x.min(to.x) - style.width, from.y.min(to.y) - style.width);
        let end = point(from.x.max(to.x) + style.width, from.y.max(to.y) + style.width);

        // A pixel at the edge takes as much of the color as the line covers of it.
        self.paint(&(start..end), style.color, |pixel| {
            let (x, y) = (pixel.x - from.x, pixel.y - from.y);
            let along = ((x * dx + y * dy) / length_squared).clamp(0.0, 1.0);
            style.width / 2.0 + 0.5 - (x - along * dx).hypot(y - along * dy)
        });
    }

    /// Writes `text`, beginning at `left`, which is at half its height.
    pub(super) fn text(&mut self, text: &str, mut left: CanvasPoint, style: LineStyle) {
        for letter in text.chars() {
            let offset = |digit: u8| f64::from(digit - b'0') * GRID;
            let place =
                |&[x, y]: &[u8; 2]| point(left.x + offset(x), left.y + offset(y) - 4.0 * GRID);
            for stroke in strokes(letter).split(' ') {
                let points: Vec<_> = stroke.as_bytes().as_chunks().0.iter().map(place).collect();
                points.windows(2).for_each(|ends| self.line(ends[0], ends[1], style));
            }
            left.x += letter_width(letter);
        }
    }

    pub(super) fn to_png(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut encoder = png::Encoder::new(&mut bytes, WIDTH.into(), HEIGHT.into());
        encoder.set_color(png::ColorType::Rgb);
        let written = encoder
            .write_header()
            .and_then(|mut writer| writer.write_image_data(self.0.as_flattened()));
        written.expect("the sizes agree, and writing to memory cannot fail");
        bytes
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the casts saturate, which clips"
    )]
    fn paint(
        &mut self,
        area: &Range<CanvasPoint>,
        color: [u8; 3],
        coverage: impl Fn(CanvasPoint) -> f64,
    ) {
        for y in area.start.y as u16..HEIGHT.min(area.end.y as u16) {
            for x in area.start.x as u16..WIDTH.min(area.end.x as u16) {
                let share = coverage(point(x.into(), y.into())).clamp(0.0, 1.0);
                let pixel = &mut self.0[usize::from(y) * usize::from(WIDTH) + usize::from(x)];
                for (old, new) in pixel.iter_mut().zip(color) {
                    *old = (f64::from(*old) * (1.0 - share) + f64::from(new) * share).round() as u8;
                }
            }
        }
    }
}

pub(super) fn point(x: f64, y: f64) -> CanvasPoint {
    CanvasPoint { x, y }
}

pub(super) fn text_width(text: &str) -> f64 {
    text.chars().map(letter_width).sum()
}

fn letter_width(letter: char) -> f64 {
    GRID * if matches!(letter, '.' | ':') { 2.5 } else { 6.5 }
}

/// Returns the strokes of a letter. Each is a row of points, written as x (0 to 4) and y (0 to 8).
fn strokes(letter: char) -> &'static str {
    match letter {
        '0' => "103041473818070110",
        '1' => "022028 0848",
        '2' => "0110304143070848",
        '3' => "01103041433424 344547381807",
        '4' => "3830050646",
        '5' => "40000413334447381807",
        '6' => "30200207183847453404",
        '7' => "00404118",
        '8' => "14030110304143341405071838474534",
        '9' => "18284641301001031444",
        '.' => "0808",
        ':' => "0303 0707",
        '-' => "1444",
        'e' => "05454433130407183848",
        'k' => "0008 4306 1548",
        'M' => "0800254048",
        'G' => "41301001071838474424",
        'T' => "0040 2028",
        _ => "",
    }
}

/// Twice the width at which a mail shows it, for dense screens.
pub(super) const WIDTH: u16 = 1056;
pub(super) const HEIGHT: u16 = 480;
/// The pixels between two points of a letter. A phone shows the picture at a third of its size.
const GRID: f64 = 3.0;
