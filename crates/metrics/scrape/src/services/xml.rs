//! The part of XML that AWS's responses use: elements and text.

use xmlparser::{ElementEnd, Token, Tokenizer};

/// An element, without its namespace and its attributes.
#[derive(Debug, Default)]
pub struct XmlElement {
    name: String,
    text: String,
    children: Vec<Self>,
}

impl XmlElement {
    /// Returns the root. A document that breaks off is an error.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        let malformed = || "the response is not valid XML".to_owned();
        let mut open: Vec<Self> = Vec::new();
        for token in Tokenizer::from(str::from_utf8(bytes).map_err(|_| malformed())?) {
            match token.map_err(|_| malformed())? {
                Token::ElementStart { .. } if open.len() >= DEPTH_MAX => return Err(malformed()),
                Token::ElementStart { local, .. } => {
                    open.push(Self { name: local.to_string(), ..Self::default() });
                }
                Token::Text { text } if let Some(element) = open.last_mut() => {
                    push_unescaped(&mut element.text, &text).ok_or_else(malformed)?;
                }
                Token::Cdata { text, .. } if let Some(element) = open.last_mut() => {
                    element.text += &text;
                }
                Token::ElementEnd { end: ElementEnd::Close(..) | ElementEnd::Empty, .. } => {
                    let element = open.pop().ok_or_else(malformed)?;
                    match open.last_mut() {
                        Some(parent) => parent.children.push(element),
                        None => return Ok(element),
                    }
                }
                _ => {}
            }
        }
        Err(malformed())
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Follows a path such as `placement/availabilityZone`.
    #[must_use]
    pub fn find(&self, path: &str) -> Option<&Self> {
        path.split('/')
            .try_fold(self, |parent, name| parent.children.iter().find(|child| child.name == name))
    }

    /// Returns the text of the element at a path, or nothing.
    #[must_use]
    pub fn text(&self, path: &str) -> &str {
        self.find(path).map_or("", |element| &element.text)
    }

    /// Returns the children of the element at a path.
    pub(crate) fn items(&self, path: &str) -> &[Self] {
        self.find(path).map_or(&[], |element| &element.children)
    }
}

fn push_unescaped(out: &mut String, text: &str) -> Option<()> {
    let mut parts = text.split('&');
    *out += parts.next()?;
    for part in parts {
        let (entity, rest) = part.split_once(';')?;
        out.push(match entity {
            "amp" => '&',
            "lt" => '<',
            "gt" => '>',
            "quot" => '"',
            "apos" => '\'',
            _ => char::from_u32(match entity.strip_prefix("#x") {
                Some(digits) => u32::from_str_radix(digits, 16).ok()?,
                None => entity.strip_prefix('#')?.parse().ok()?,
            })?,
        });
        *out += rest;
    }
    Some(())
}

/// Dropping an element recurses.
const DEPTH_MAX: usize = 64;
