//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_root {
    pub use crate::{CommitMethod as Commit, PlantedBug as Plant, VisitFlow as Then};
    #[deprecated = "use `FileRewrite`"]
    pub type Anew = crate::FileRewrite;
    #[deprecated = "use `ScanBounds`"]
    pub type Bounds = crate::ScanBounds;
    #[deprecated = "use `JournalDamage`"]
    pub type Damage = crate::JournalDamage;
    #[deprecated = "use `JournalPosition`"]
    pub type Position = crate::JournalPosition;
}

pub(crate) mod in_disk {
    pub use crate::disk::{CallOutcome as Fate, DiskCall as Call};
    #[deprecated = "use `OutputFile`"]
    pub type Output = crate::disk::OutputFile;
}
