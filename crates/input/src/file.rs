//! Opens and loads the files that flags name, so that no file can exhaust memory or block forever at its opening.

use std::fs::File;
use std::io::{self, Cursor, ErrorKind, IsTerminal as _, Read};
use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::fs::{Mode, OFlags};

use crate::limits::Limits;

/// How long a named pipe may be without a writer.
const WRITER_WITHIN: Duration = Duration::from_secs(2);

/// Opens a file, pipe or terminal for reading. Returns it with its size in bytes, which is 0 for all but files.
///
/// # Errors
/// The system's error, [`ErrorKind::InvalidData`] for a device such as `/dev/zero`, or [`ErrorKind::TimedOut`] for a pipe
/// that has no writer within two seconds.
pub fn open(path: &Path) -> io::Result<(impl Read + use<>, u64)> {
    // Without NONBLOCK, opening a named pipe waits for a writer.
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK;
    let mut file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    let metadata = file.metadata()?;
    // /dev/zero would be read up to the limit. /dev/null is an empty file.
    if metadata.file_type().is_char_device() && !file.is_terminal() && file.read(&mut [0])? > 0 {
        return Err(io::Error::new(ErrorKind::InvalidData, "it is a device; give a file instead"));
    }
    let first = if metadata.file_type().is_fifo() { await_writer(&mut file)? } else { Vec::new() };
    rustix::fs::fcntl_setfl(&file, OFlags::empty())?;
    Ok((Cursor::new(first).chain(file), metadata.len()))
}

/// Returns the bytes that it had to read from the pipe. A writer may take any time to write.
fn await_writer(pipe: &mut File) -> io::Result<Vec<u8>> {
    let (start, mut first) = (Instant::now(), [0]);
    while start.elapsed() < WRITER_WITHIN {
        match pipe.read(&mut first) {
            Ok(0) => std::thread::sleep(Duration::from_millis(10)),
            Ok(_) => return Ok(first.to_vec()),
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(Vec::new()),
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::new(ErrorKind::TimedOut, "it is a pipe that nothing writes to; give a file instead"))
}

/// Reads a whole file of any encoding.
///
/// # Errors
/// As [`open`], or [`ErrorKind::FileTooLarge`] above `limits.file_bytes`. The message does not name the file.
pub fn read_bytes(path: &Path, limits: Limits) -> io::Result<Vec<u8>> {
    let (file, size) = open(path)?;
    read_within(file, size, limits)
}

/// Reads a stream of `size` bytes. Pipes and terminals report 0 bytes; they are stopped while they are read.
pub(crate) fn read_within(stream: impl Read, size: u64, limits: Limits) -> io::Result<Vec<u8>> {
    let too_large = || io::Error::new(ErrorKind::FileTooLarge, format!("it {}", limits.too_large()));
    let size = usize::try_from(size).ok().filter(|size| *size <= limits.file_bytes).ok_or_else(too_large)?;
    let mut stream = stream.take(u64::try_from(limits.file_bytes).unwrap_or(u64::MAX));
    let mut bytes = Vec::new();
    bytes.try_reserve_exact(size)?;
    stream.read_to_end(&mut bytes)?;
    if stream.limit() == 0 && io::copy(&mut stream.into_inner().take(1), &mut io::sink())? > 0 {
        return Err(too_large());
    }
    Ok(bytes)
}
