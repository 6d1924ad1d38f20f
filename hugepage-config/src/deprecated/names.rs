//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_root {
    pub use crate::{ObtainedPages as Got, WantedPages as Want};
    #[deprecated = "use `PageRefusal`"]
    pub type Refusal = crate::PageRefusal;
    #[deprecated = "use `MemoryRegion`"]
    pub type Region = crate::MemoryRegion;
}

pub(crate) mod in_host {
    #[deprecated = "use `HugetlbPool`"]
    pub type Pool = crate::host::HugetlbPool;
}

pub(crate) mod in_measure {
    #[deprecated = "use `PageTiming`"]
    pub type Measured = crate::measure::PageTiming;
}

pub(crate) mod in_plan {
    #[deprecated = "use `AppliedStep`"]
    pub type Made = crate::plan::AppliedStep;
    #[deprecated = "use `SetupPlan`"]
    pub type Plan = crate::plan::SetupPlan;
    #[deprecated = "use `SetupStep`"]
    pub type Step = crate::plan::SetupStep;
}

pub(crate) mod in_region {
    pub use crate::region::{ObtainedPages as Got, WantedPages as Want};
    #[deprecated = "use `PageRefusal`"]
    pub type Refusal = crate::region::PageRefusal;
    #[deprecated = "use `MemoryRegion`"]
    pub type Region = crate::region::MemoryRegion;
}
