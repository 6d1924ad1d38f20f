//! The encrypted form of a redb file, which is overwritten in place.
//!
//! ```text
//! a page of 4,096 bytes ──▶ 9 sectors of 512: each a message of 464 bytes, with its number as context
//! ```
//!
//! redb survives torn writes by its own checksums, but only if what is torn can still be read. A disk
//! writes a sector whole, so each one is either its old message or its new one. redb's header of 320 bytes
//! fits into the first. A sector of zeros was never written, and reads as zeros.

use super::replace::replace;
use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use strobe_store::encryption::DirectoryKeys;
use strobe_wire::at_rest::OVERHEAD_BYTES;

/// An encrypted file that is read and written by the offsets of the plain one.
#[derive(Debug)]
pub(crate) struct SectorFile {
    pub(crate) file: File,
    pub(crate) keys: Arc<DirectoryKeys>,
}

/// What a read or write touches of one sector.
struct SectorPart {
    sector: u64,
    /// The bytes within the sector's contents.
    within: Range<usize>,
    /// The same bytes within the caller's buffer.
    of_buffer: Range<usize>,
    is_whole: bool,
}

impl SectorFile {
    /// Encrypts the database at `path` if it is a plain one. It must not be open.
    pub(crate) fn convert(path: &Path, keys: &Arc<DirectoryKeys>) -> io::Result<()> {
        let mut plain = match File::open(path) {
            Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(()),
            opened => opened?,
        };

        // Only redb's own magic counts: a damaged encrypted file must not be encrypted twice.
        let mut magic = [0; 4];
        if plain.read_exact_at(&mut magic, 0).is_err() || magic != *b"redb" {
            return Ok(());
        }

        replace(path, |file| {
            let to = Self { file: file.try_clone()?, keys: Arc::clone(keys) };
            to.set_len(plain.metadata()?.len())?;
            let (mut piece, mut offset) = (Vec::new(), 0);
            while 0 < (&mut plain).take(256 * PAGE).read_to_end(&mut piece)? {
                to.write(offset, &piece)?;
                offset += piece.len() as u64;
                piece.clear();
            }
            Ok(())
        })
    }

    pub(crate) fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len() / (SECTORS_PER_PAGE * SECTOR) * PAGE)
    }

    /// redb's lengths are whole pages.
    pub(crate) fn set_len(&self, bytes: u64) -> io::Result<()> {
        self.file.set_len(bytes.div_ceil(PAGE) * SECTORS_PER_PAGE * SECTOR)
    }

    pub(crate) fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.read_parts(&split(offset, out.len()), out)
    }

    pub(crate) fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let parts = split(offset, data.len());
        let Some(at) = parts.first().map(|first| first.sector * SECTOR) else { return Ok(()) };

        let (mut encryptor, mut stored) = (self.keys.encryptor()?, Vec::new());
        for part in parts {
            // A message is replaced as a whole, so the bytes around a partial write are read first.
            let mut contents = [0; CONTENT_BYTES];
            if !part.is_whole {
                let all =
                    SectorPart { within: 0..CONTENT_BYTES, of_buffer: 0..CONTENT_BYTES, ..part };
                self.read_parts(&[all], &mut contents)?;
            }
            contents[part.within].copy_from_slice(&data[part.of_buffer]);
            encryptor.encrypt_into(&part.sector.to_le_bytes(), &contents, &mut stored);
        }
        self.file.write_all_at(&stored, at)
    }

    fn read_parts(&self, parts: &[SectorPart], out: &mut [u8]) -> io::Result<()> {
        let Some(first) = parts.first() else { return Ok(()) };
        let mut stored = vec![0; parts.len() * SECTOR_BYTES];
        self.file.read_exact_at(&mut stored, first.sector * SECTOR)?;

        let mut decryptor = self.keys.decryptor();
        for (part, sector) in parts.iter().zip(stored.chunks_mut(SECTOR_BYTES)) {
            let contents = if sector.iter().all(|byte| *byte == 0) {
                sector
            } else {
                decryptor.decrypt_in_place(&part.sector.to_le_bytes(), sector)?
            };
            out[part.of_buffer.clone()].copy_from_slice(&contents[part.within.clone()]);
        }
        Ok(())
    }
}

/// Divides a range of the plain file among consecutive sectors.
fn split(offset: u64, length: usize) -> Vec<SectorPart> {
    let (mut parts, mut done) = (Vec::new(), 0);
    while done < length {
        let at = offset + done as u64;
        let in_page = usize::try_from(at % PAGE).expect("it is less than a page");
        let (index, start) = (in_page / CONTENT_BYTES, in_page % CONTENT_BYTES);

        // A page's last sector is not full, so that no sector is shared by two pages.
        let capacity = CONTENT_BYTES.min(PAGE_BYTES - index * CONTENT_BYTES);
        let count = (capacity - start).min(length - done);
        parts.push(SectorPart {
            sector: at / PAGE * SECTORS_PER_PAGE + index as u64,
            within: start..start + count,
            of_buffer: done..done + count,
            is_whole: count == capacity,
        });
        done += count;
    }
    parts
}

const PAGE_BYTES: usize = 4096;
const SECTOR_BYTES: usize = 512;
const CONTENT_BYTES: usize = SECTOR_BYTES - OVERHEAD_BYTES;
const SECTORS_PER_PAGE: u64 = PAGE_BYTES.div_ceil(CONTENT_BYTES) as u64;
const PAGE: u64 = PAGE_BYTES as u64;
const SECTOR: u64 = SECTOR_BYTES as u64;

#[cfg(test)]
mod tests {
    use super::*;
    use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};
    use std::fs;
    use strobe_store::encryption::{KeyAccess, MasterKeys};

    const TABLE: TableDefinition<'_, u32, &str> = TableDefinition::new("table");

    fn fill(database: &Database, value: &str) {
        let transaction = database.begin_write().unwrap();
        for key in 0..100 {
            transaction.open_table(TABLE).unwrap().insert(key, value).unwrap();
        }
        transaction.commit().unwrap();
    }

    /// A power cut may leave any mix of a commit's sectors.
    #[test]
    fn a_converted_database_survives_a_torn_commit() {
        let dir = std::env::temp_dir().join(format!("strobe-sectors-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        let path = dir.join("test.redb");
        let open = || crate::system::database::open(&path, 1 << 20).unwrap();
        let (old, new) = ("old value".repeat(9), "new value".repeat(9));
        fill(&open(), &old);

        let masters = MasterKeys::parse(&"1".repeat(64)).unwrap();
        DirectoryKeys::unlock(&dir, masters, KeyAccess::Maintain).unwrap();
        let database = open();
        let mut before = fs::read(&path).unwrap();
        fill(&database, &new);
        let after = fs::read(&path).unwrap();
        drop(database);
        assert!(!after.windows(6).any(|six| six == b" value"));

        before.resize(before.len().max(after.len()), 0);
        for (every, wanted) in [(1, &new), (2, &old), (3, &old), (7, &old)] {
            let mut torn = before.clone();
            let sectors = torn.chunks_mut(SECTOR_BYTES).zip(after.chunks(SECTOR_BYTES));
            sectors.step_by(every).for_each(|(sector, written)| sector.copy_from_slice(written));
            fs::write(&path, torn).unwrap();

            let database = open();
            let table = database.begin_read().unwrap().open_table(TABLE).unwrap();
            let rows = table.iter().unwrap().flatten();
            assert_eq!(rows.filter(|row| row.1.value() == wanted).count(), 100, "every {every}");
        }
        fs::remove_dir_all(dir).unwrap();
    }
}
