//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_root {
    pub use crate::{
        FaultKind as What, PlantedBug as Plant, RedisMode as Shared, TraceSink as Trace,
    };
    #[deprecated = "use `FleetKeys`"]
    pub type Keys = crate::FleetKeys;
    #[deprecated = "use `RunPlan`"]
    pub type Plan = crate::RunPlan;
    #[deprecated = "use `RunStats`"]
    pub type Tally = crate::RunStats;
    #[deprecated = "use `PlannedFault`"]
    pub type Trouble = crate::PlannedFault;

    #[deprecated = "use `strobe_sim::linearizability`"]
    pub mod linear {
        pub use crate::linearizability::*;
        pub use crate::linearizability::{HistoryFault as Fault, OperationKind as What};
        #[deprecated = "use `RegisterOperation`"]
        pub type Operation = RegisterOperation;
    }
}
