//! Tells quickly whether a pattern matches lines of a shape. Each listed pattern is tried on up to 30,000 shapes.

use crate::stages::LinePattern;

/// One of the shapes of a pattern.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PatternShape {
    /// A pattern that matches all its lines.
    pub(super) text: String,
    /// The beginnings of a few of them.
    samples: Vec<String>,
    /// Those of the text and the samples.
    pairs: BytePairs,
}

/// A pattern that is tried on shapes.
pub(super) struct ShapeTest {
    pub(super) pattern: LinePattern,
    /// Those of its literals, all of which a text that fits has too.
    pairs: BytePairs,
}

/// A Bloom filter of the pairs of adjacent bytes in some texts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct BytePairs([u64; 8]);

impl PatternShape {
    pub(super) fn new(text: String, samples: Vec<String>) -> Self {
        let pairs = BytePairs::of(samples.iter().chain([&text]));
        Self { text, samples, pairs }
    }
}

impl ShapeTest {
    /// Returns `None` if `text` is no valid pattern.
    pub(super) fn of(text: &str) -> Option<Self> {
        let pattern = LinePattern::for_filter(text).ok()?;
        Some(Self { pairs: BytePairs::of(pattern.literals()), pattern })
    }

    /// Returns whether the pattern matches all lines of a shape, or one of its samples.
    pub(super) fn reaches(&self, shape: &PatternShape) -> bool {
        let mut texts = std::iter::once(&shape.text).chain(&shape.samples);
        shape.pairs.includes(&self.pairs) && texts.any(|text| self.pattern.fits(text.as_bytes()))
    }
}

impl BytePairs {
    fn of(texts: impl Iterator<Item = impl AsRef<[u8]>>) -> Self {
        let mut pairs = Self::default();
        for text in texts {
            for pair in text.as_ref().array_windows() {
                // The top 9 bits of a multiplicative hash choose one of the 512.
                let bit = u32::from(u16::from_le_bytes(*pair)).wrapping_mul(0x9e37_79b1) >> 23;
                pairs.0[bit as usize / 64] |= 1 << (bit % 64);
            }
        }
        pairs
    }

    fn includes(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(own, wanted)| own & wanted == *wanted)
    }
}
