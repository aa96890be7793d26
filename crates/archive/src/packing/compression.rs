//! zstd (RFC 8878) with a bounded ratio, so that a small file cannot cost much time, memory or disk space.
//!
//! The reader refuses a higher ratio. The writer never exceeds it: it puts a skippable frame before a frame that is too
//! small, as that of bodies full of zeros is.

use std::io::{self, BufReader, Read, Take, Write};

use super::error::UnpackError;

/// The most bytes of content for each byte of a file. It is part of the format, and cannot be lowered.
pub(super) const RATIO_MAX: u64 = 256;
/// The content that may exceed the ratio, for files from other tools. Unit: bytes.
pub(super) const ALLOWANCE_BYTES: u64 = 8 * 1024 * 1024;
/// The content of one frame. Unit: bytes.
pub(super) const FRAME_BYTES: usize = 4 * 1024 * 1024;
/// A window of 128 MiB, which is also the limit of `zstd -d`.
const WINDOW_LOG_MAX: u32 = 27;
const LEVEL: i32 = 3;
const MAGIC: [u8; 4] = 0xFD2F_B528_u32.to_le_bytes();
const SKIPPABLE_MAGIC: [u8; 4] = 0x184D_2A50_u32.to_le_bytes();

pub(super) struct Compressor {
    context: zstd::bulk::Compressor<'static>,
    /// The content of the next frame.
    pending: Vec<u8>,
}

pub(super) struct Decompressor<R> {
    /// The `Take` only counts the bytes of the file, down from `u64::MAX`.
    decoder: zstd::Decoder<'static, BufReader<Take<R>>>,
    content_bytes: u64,
}

pub(super) fn is_compressed(start: &[u8]) -> bool {
    start.starts_with(&MAGIC) || start.starts_with(&SKIPPABLE_MAGIC)
}

impl Compressor {
    pub(super) fn new() -> io::Result<Self> {
        let mut context = zstd::bulk::Compressor::new(LEVEL)?;
        context.include_checksum(true)?;
        Ok(Compressor { context, pending: Vec::new() })
    }

    pub(super) fn write(&mut self, mut bytes: &[u8], out: &mut dyn Write) -> io::Result<()> {
        while !bytes.is_empty() {
            if self.pending.len() == FRAME_BYTES {
                self.end_frame(out)?;
            }
            let (part, rest) = bytes.split_at(bytes.len().min(FRAME_BYTES - self.pending.len()));
            self.pending.extend_from_slice(part);
            bytes = rest;
        }
        Ok(())
    }

    pub(super) fn end_frame(&mut self, out: &mut dyn Write) -> io::Result<()> {
        let frame = self.context.compress(&self.pending)?;
        let padding = length(&self.pending).div_ceil(RATIO_MAX).saturating_sub(length(&frame));
        if padding > 0 {
            out.write_all(&SKIPPABLE_MAGIC)?;
            out.write_all(&u32::try_from(padding).expect("it is smaller than a frame").to_le_bytes())?;
            io::copy(&mut io::repeat(0).take(padding), out)?;
        }
        self.pending.clear();
        out.write_all(&frame)
    }
}

impl<R: Read> Decompressor<R> {
    pub(super) fn new(file: R) -> io::Result<Self> {
        let mut decoder = zstd::Decoder::new(file.take(u64::MAX))?;
        decoder.window_log_max(WINDOW_LOG_MAX)?;
        Ok(Decompressor { decoder, content_bytes: 0 })
    }
}

impl<R: Read> Read for Decompressor<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let explain = |error: io::Error| UnpackError::Decompression(error.to_string()).in_place_of(error);
        let count = self.decoder.read(buffer).map_err(explain)?;
        self.content_bytes += length(&buffer[..count]);
        let file_bytes = u64::MAX - self.decoder.get_ref().get_ref().limit();
        if self.content_bytes.saturating_sub(ALLOWANCE_BYTES) > file_bytes.saturating_mul(RATIO_MAX) {
            return Err(UnpackError::Expansion(RATIO_MAX).into());
        }
        Ok(count)
    }
}

fn length(bytes: &[u8]) -> u64 {
    u64::try_from(bytes.len()).expect("lengths fit in 64 bits")
}
