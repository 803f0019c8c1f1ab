//! Settings of the C library's allocator.

/// Makes glibc return freed memory to the kernel: blocks of 128 KiB or more at once, and other free pages once a minute.
///
/// By default glibc raises that threshold to the size of the largest block freed so far, up to 32 MiB, and returns smaller
/// blocks only from the end of a heap. The memory of a decision audit or a full List then stays resident afterwards.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[allow(unsafe_code, reason = "neither std nor rustix wraps mallopt and malloc_trim")]
pub(crate) fn return_freed_memory() {
    use std::ffi::c_int;
    use std::thread;
    use std::time::Duration;

    const M_MMAP_THRESHOLD: c_int = -3;
    const TRIM_INTERVAL: Duration = Duration::from_mins(1);
    // SAFETY: these are the signatures in <malloc.h>. The functions are thread-safe, take no pointers and reject values that
    // they cannot use.
    unsafe extern "C" {
        safe fn mallopt(parameter: c_int, value: c_int) -> c_int;
        safe fn malloc_trim(padding: usize) -> c_int;
    }
    if mallopt(M_MMAP_THRESHOLD, 128 << 10) == 0 {
        tracing::warn!("cannot set the allocator's mmap threshold; freed memory may stay resident");
    }
    let trim = || loop {
        thread::sleep(TRIM_INTERVAL);
        malloc_trim(0);
    };
    if let Err(error) = thread::Builder::new().name("malloc-trim".to_owned()).spawn(trim) {
        tracing::warn!(%error, "cannot start the thread that trims the heap; freed memory may stay resident");
    }
}

/// Other C libraries have neither setting.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub(crate) fn return_freed_memory() {}
