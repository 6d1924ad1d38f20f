//! Labels in one allocation, which all targets of an object share.

use std::sync::Arc;

/// Names without their `__meta_kubernetes_`, and values. A byte that UTF-8 lacks ends each.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct PackedLabels(Arc<[u8]>);

#[derive(Default)]
pub(super) struct LabelPacker(Vec<u8>);

impl PackedLabels {
    pub fn pairs(&self) -> impl Iterator<Item = [&str; 2]> {
        let mut start = 0;
        let mut texts = memchr::memchr_iter(END, &self.0).map(move |end| {
            str::from_utf8(&self.0[std::mem::replace(&mut start, end + 1)..end])
                .expect("it was packed from text")
        });
        std::iter::from_fn(move || Some([texts.next()?, texts.next()?]))
    }
}

impl LabelPacker {
    /// Joins the parts of the name. An empty value is no label.
    pub(super) fn add(&mut self, name: &[&str], value: &str) -> &mut Self {
        if !value.is_empty() {
            name.iter().for_each(|part| self.0.extend(label_name(part).bytes()));
            self.0.push(END);
            self.0.extend(value.bytes().chain([END]));
        }
        self
    }

    pub(super) fn pack(&self) -> PackedLabels {
        PackedLabels(self.0.as_slice().into())
    }
}

/// Turns `app.kubernetes.io/name` into `app_kubernetes_io_name`.
#[must_use]
pub fn label_name(text: &str) -> String {
    text.replace(|it: char| !it.is_ascii_alphanumeric(), "_")
}

const END: u8 = 0xff;
