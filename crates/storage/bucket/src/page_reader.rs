//! Reads evicted segments with ranged requests, through a cache.

use crate::content::{ContentId, FolderId, PIECE_BYTES, matches_pages, to_usize, twice_if_damaged};
use crate::error::{BucketError, io_error};
use crate::page_cache::{PageCache, PageKey};
use crate::target::{ArchiveTarget, side_by_side};
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::ops::Range;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use strobe_journal::cold::{ColdRange, ColdSource, PAGE_BYTES, Stub};

/// The [`ColdSource`] of an archive.
#[derive(Debug)]
pub struct PageReader {
    target: ArchiveTarget,
    cache: PageCache,
    /// Reads fail at once for a while after this, so that a query does not wait for each of its blocks.
    outage: Mutex<Option<(Instant, String)>>,
}

impl PageReader {
    /// Keeps up to `cache_bytes` in `dir`.
    ///
    /// # Errors
    /// The cache cannot be created.
    pub fn new(target: ArchiveTarget, dir: &Path, cache_bytes: u64) -> Result<Self, BucketError> {
        let path = dir.join("archive-pages");
        let cache = PageCache::create(&path, cache_bytes).map_err(io_error("create", &path))?;
        Ok(Self { target, cache, outage: Mutex::default() })
    }

    fn has(&self, stub: &Stub, page: u64) -> bool {
        self.cache.has(PageKey { digest: stub.digest, page })
    }

    /// Returns the first of these pages, and perhaps more.
    fn load(&self, stub: &Stub, pages: Range<u64>) -> Result<Vec<u8>, BucketError> {
        let first = byte_range(stub, pages.start..pages.start + 1);
        let cached = self
            .cache
            .read(PageKey { digest: stub.digest, page: pages.start }, first.end - first.start);
        match cached.filter(|page| matches_pages(stub, &first, page)) {
            Some(page) => Ok(page),
            None => self.fetch(stub, self.with_read_ahead(stub, pages, self.cache.slots / 8)),
        }
    }

    /// Extends missing pages by as many as are cached just before them, so a scan makes ever larger requests.
    fn with_read_ahead(&self, stub: &Stub, pages: Range<u64>, ahead_max: u64) -> Range<u64> {
        let before = (0..pages.start).rev().take(to_usize(ahead_max.min(PAGES_PER_REQUEST)));
        let ahead = before.take_while(|page| self.has(stub, *page)).count() as u64;
        let boundary =
            (pages.start + 1).next_multiple_of(PAGES_PER_REQUEST).min(stub.page_sums.len() as u64);
        pages.start..pages.end.max(pages.start + ahead).min(boundary)
    }

    #[expect(clippy::disallowed_methods, reason = "the stores' reads take no time as an argument")]
    fn fetch(&self, stub: &Stub, pages: Range<u64>) -> Result<Vec<u8>, BucketError> {
        let outage = || self.outage.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, why)) = outage().as_ref().filter(|it| it.0.elapsed() < OUTAGE_PAUSE) {
            return Err(BucketError::Unavailable(why.clone()));
        }

        let range = byte_range(stub, pages.clone());
        let piece = ContentId::of_original(stub).piece(range.start / PIECE_BYTES);
        let key = FolderId(stub.folder).data_key(&piece.name);
        let fetched = twice_if_damaged(|| {
            let body = self.target.get(
                key.clone(),
                Some(range.start - piece.range.start..range.end - piece.range.start),
            )?;
            if matches_pages(stub, &range, &body) {
                Ok(body)
            } else {
                Err(BucketError::Damaged(key.clone()))
            }
        });
        let body = fetched.inspect_err(|why| {
            if !why.is_loss() {
                *outage() = Some((Instant::now(), why.to_string()));
            }
        })?;

        for (page, bytes) in pages.zip(body.chunks(to_usize(PAGE_BYTES))) {
            self.cache.insert(PageKey { digest: stub.digest, page }, bytes);
        }
        Ok(body)
    }
}

impl ColdSource for PageReader {
    fn read(&self, stub: &Stub, mut out: &mut [u8], at: u64) -> io::Result<()> {
        let end = at + out.len() as u64;
        while !out.is_empty() {
            let at = end - out.len() as u64;
            let pages = self
                .load(stub, at / PAGE_BYTES..end.div_ceil(PAGE_BYTES))
                .map_err(io::Error::other)?;
            let wanted = &pages[to_usize(at % PAGE_BYTES)..];
            out.write_all(&wanted[..wanted.len().min(out.len())])?;
        }
        Ok(())
    }

    fn prefetch(&self, ranges: &[ColdRange]) {
        // More would push out its own first pages before they are read.
        let pages_max = self.cache.slots / 2;
        let mut missing = BTreeMap::new();
        for ColdRange { stub, range } in ranges {
            let pages = (range.start / PAGE_BYTES..range.end.div_ceil(PAGE_BYTES))
                .filter(|page| !self.has(stub, *page));
            missing.extend(
                pages
                    .take(to_usize(pages_max) - missing.len())
                    .map(|page| ((stub.digest, page), stub)),
            );
        }

        let missing = Vec::from_iter(missing);
        let runs = Vec::from_iter(
            missing.chunk_by(|(a, _), (b, _)| (a.0, a.1 + 1) == *b && b.1 % PAGES_PER_REQUEST != 0),
        );
        // The read that follows meets any error again, and reports it.
        drop(side_by_side(&runs, REQUESTS_AT_ONCE, |run| {
            let ((_, first), stub) = run[0];
            let pages = self.with_read_ahead(
                stub,
                first..first + run.len() as u64,
                pages_max / 2 / runs.len() as u64,
            );
            self.fetch(stub, pages).map(drop)
        }));
    }
}

fn byte_range(stub: &Stub, pages: Range<u64>) -> Range<u64> {
    pages.start * PAGE_BYTES..stub.bytes.min(pages.end * PAGE_BYTES)
}

/// Requests end at multiples of this, so that none spans two pieces.
const PAGES_PER_REQUEST: u64 = 16;
const REQUESTS_AT_ONCE: usize = 32;
const OUTAGE_PAUSE: Duration = Duration::from_secs(3);
const _: () = assert!(PIECE_BYTES.is_multiple_of(PAGES_PER_REQUEST * PAGE_BYTES));
