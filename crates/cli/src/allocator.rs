//! Settings of the C library's allocator.

/// Makes glibc return every freed block of 128 KiB or more to the kernel.
///
/// By default glibc raises that threshold to the size of the largest block freed so far, up to 32 MiB. The memory of a decision
/// audit then stays resident after the audit, which adds a fifth to a shard's size.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[allow(unsafe_code, reason = "neither std nor rustix wraps mallopt")]
pub(crate) fn return_large_blocks() {
    use std::ffi::c_int;

    const M_MMAP_THRESHOLD: c_int = -3;
    // SAFETY: this is the signature in <malloc.h>. The function takes no pointers and rejects values that it cannot use.
    unsafe extern "C" {
        safe fn mallopt(parameter: c_int, value: c_int) -> c_int;
    }
    if mallopt(M_MMAP_THRESHOLD, 128 << 10) == 0 {
        tracing::warn!("cannot set the allocator's mmap threshold; freed memory may stay resident");
    }
}

/// Other C libraries have no such moving threshold.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub(crate) fn return_large_blocks() {}
