//! Runs a loop with the instructions of newer x86 processors, if this one has them.
//!
//! A Rice code needs two counts of bits and three shifts by a variable, which take half the time with LZCNT and BMI.
//! Both variants are compiled from the same source. Other processors have such instructions from the start.

/// Calls `work`. Only what is inlined into it gains, so that needs `#[inline(always)]`.
#[inline]
pub(super) fn with_wide_instructions<T>(work: impl FnOnce() -> T) -> T {
    #[cfg(target_arch = "x86_64")]
    {
        #[target_feature(enable = "avx2,bmi1,bmi2,lzcnt")]
        fn call<T>(work: impl FnOnce() -> T) -> T {
            work()
        }

        if is_x86_feature_detected!("avx2")
            && is_x86_feature_detected!("bmi1")
            && is_x86_feature_detected!("bmi2")
            && is_x86_feature_detected!("lzcnt")
        {
            // SAFETY: the processor has every feature that `call` enables.
            return unsafe { call(work) };
        }
    }
    work()
}
