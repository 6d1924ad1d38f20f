//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_root {
    #[deprecated = "use `FoundMachine`"]
    pub type Found = crate::FoundMachine;
}

pub(crate) mod in_check {
    pub use crate::check::{
        CheckStatus as Standing, CheckTransition as Turn, HealthCheck as Check,
    };
    #[deprecated = "use `CheckSchedule`"]
    pub type Rounds = crate::check::CheckSchedule;
}

pub(crate) mod in_dns {
    #[deprecated = "use `MdnsAnnouncement`"]
    pub type Announced = crate::dns::MdnsAnnouncement;
    #[deprecated = "use `MdnsAnswers`"]
    pub type Gathered = crate::dns::MdnsAnswers;
    #[deprecated = "use `SrvRecord`"]
    pub type Service = crate::dns::SrvRecord;
}

pub(crate) mod in_mdns {
    #[deprecated = "use `MdnsAnnouncer`"]
    pub type Announcer = crate::mdns::MdnsAnnouncer;
    #[deprecated = "use `MdnsInterface`"]
    pub type Place = crate::mdns::MdnsInterface;
}

pub(crate) mod in_probe {
    #[deprecated = "use `ProbeTarget`"]
    pub type Probe<'a> = crate::probe::ProbeTarget<'a>;
}

pub(crate) mod in_range {
    #[deprecated = "use `AddressRange`"]
    pub type Range = crate::range::AddressRange;
}

pub(crate) mod in_resolver {
    #[deprecated = "use `SrvResolver`"]
    pub type Resolver = crate::resolver::SrvResolver;
}

pub(crate) mod in_scan {
    #[deprecated = "use `ScanPlan`"]
    pub type Plan = crate::scan::ScanPlan;
    #[deprecated = "use `ScanReport`"]
    pub type Scanned = crate::scan::ScanReport;
}

pub(crate) mod in_webhook {
    #[deprecated = "use `WebhookUrl`"]
    pub type Url<'a> = crate::webhook::WebhookUrl<'a>;
}
