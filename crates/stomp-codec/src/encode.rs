//! Writes frames.

use bytes::{BufMut, BytesMut};

use crate::{Command, Frame, Version};

/// Appends the command and the headers of a frame. The caller appends the body and a NUL.
#[derive(Debug)]
pub struct HeadWriter<'a> {
    out: &'a mut BytesMut,
    version: Version,
}

impl<'a> HeadWriter<'a> {
    /// Appends the command.
    pub fn new(command: Command, version: Version, out: &'a mut BytesMut) -> Self {
        out.put_slice(command.as_str().as_bytes());
        out.put_u8(b'\n');
        HeadWriter { out, version: command.escaping(version) }
    }

    /// Appends a header, unless it has a NUL. A character that the version cannot express arrives as the text of its escape.
    pub fn header(&mut self, name: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
        let (name, value) = (name.as_ref(), value.as_ref());
        if !name.contains(&0) && !value.contains(&0) {
            self.put_escaped(name, b':');
            self.put_escaped(value, b'\n');
        }
    }

    /// Appends the empty line that ends the headers.
    pub fn finish(self) {
        self.out.put_u8(b'\n');
    }

    fn put_escaped(&mut self, mut text: &[u8], end: u8) {
        while let Some(at) = text.iter().position(|byte| matches!(byte, b'\n' | b'\r' | b':' | b'\\')) {
            self.out.put_slice(&text[..at]);
            self.out.put_slice(match (text[at], self.version) {
                (b'\n', _) => br"\n",
                (b'\r', Version::V11) => br"\\r",
                (b'\r', _) => br"\r",
                (byte, Version::V10) if byte != end => &text[at..=at],
                (b':', _) => br"\c",
                _ => br"\\",
            });
            text = &text[at + 1..];
        }
        self.out.put_slice(text);
        self.out.put_u8(end);
    }
}

impl Frame {
    /// Appends the frame. A body with a NUL needs `content-length` among the headers.
    pub fn encode(&self, version: Version, out: &mut BytesMut) {
        let mut head = HeadWriter::new(self.command, version, out);
        self.headers.iter().for_each(|(name, value)| head.header(name, value));
        head.finish();
        out.put_slice(&self.body);
        out.put_u8(0);
    }
}
