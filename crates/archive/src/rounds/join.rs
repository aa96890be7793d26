//! Joins the files of a round to one archive.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Read},
    rc::Rc,
};

use bytes::{Buf, Bytes, BytesMut};

use super::{
    Error, Folder,
    index::{Kind, Lists, Located, Name, Round, locate, open},
};
use crate::{
    GroupWriter, Item, Manifest, Reader,
    packing::{Identity, unpack},
};

/// The most files that are open at once. Each may hold some MiB.
const OPEN_MAX: usize = 32;

/// The files of one round.
#[derive(Debug)]
pub(super) struct Files {
    folder: Box<dyn Folder>,
    identities: Vec<Identity>,
    pub round: Round,
    lists: Lists,
    /// Those that have not matched their checksums.
    pub damaged: BTreeSet<Name>,
}

type File = Reader<Box<dyn Read>>;

/// The archive of a round, which is made while it is read.
pub(super) struct Joined {
    files: Rc<Files>,
    /// The next group.
    next: u32,
    group: Option<JoinedGroup>,
    unread: BytesMut,
}

struct JoinedGroup {
    number: u32,
    writer: GroupWriter,
    /// Until its end is read.
    state: Option<File>,
    blobs: std::vec::IntoIter<Located>,
    /// The last index that is needed of each round's file. A damaged file leaves when it has failed.
    ends: BTreeMap<u64, u64>,
    open: BTreeMap<u64, File>,
}

impl Files {
    pub(super) fn new(folder: Box<dyn Folder>, identities: Vec<Identity>, round: Round, lists: Lists) -> Self {
        Files { folder, identities, round, lists, damaged: BTreeSet::new() }
    }

    fn open(&self, name: Name) -> Result<File, Error> {
        Ok(Reader::open(unpack(open(&*self.folder, &name.text(self.round.suffix))?, &self.identities)?)?)
    }

    fn open_blobs(&self, round: u64, group: u32) -> Result<File, Error> {
        let file = self.open(Name(round, Kind::Blobs(group)))?;
        // The frames of another directory's file have valid checksums too.
        if file.manifest().id != self.lists[&round].id {
            return Err(Error::Incomplete(group));
        }
        Ok(file)
    }
}

impl Joined {
    pub(super) fn new(files: Rc<Files>, manifest: &Manifest) -> Self {
        Joined { files, next: 0, group: None, unread: manifest.encode().into() }
    }

    /// Appends the next frame, if there is one. Returns `false` at the archive's end.
    fn advance(&mut self) -> Result<bool, Error> {
        let (files, out) = (&*self.files, &mut self.unread);
        let Some(group) = &mut self.group else {
            let Some(stored) = files.round.group(self.next) else { return Ok(false) };
            let state = stored.state_file(self.next).filter(|name| !files.damaged.contains(name));
            let is_usable = |number| state.is_some() && stored.blobs_in.contains(number);
            let blobs = locate(&files.lists, self.next, &stored.live, is_usable);
            self.group = Some(JoinedGroup {
                number: self.next,
                writer: GroupWriter::new(files.round.manifest.id, self.next),
                state: state.map(|name| files.open(name)).transpose()?,
                ends: blobs.iter().map(|blob| (blob.round, blob.index)).collect(),
                blobs: blobs.into_iter(),
                open: BTreeMap::new(),
            });
            self.next += 1;
            return Ok(true);
        };
        if let Some(state) = &mut group.state {
            match state.next_item()? {
                Some(Item::Segment(key, segment)) => group.writer.segment(key, &segment, out),
                Some(Item::End) => group.state = None,
                _ => return Err(Error::Incomplete(group.number)),
            }
        } else if let Some(located) = group.blobs.next() {
            match group.read(files, located) {
                Ok(blob) => group.writer.blob(located.index, &blob, out),
                // The damage is reported, and the blobs before it have checksums of their own.
                Err(_) if files.damaged.contains(&Name(located.round, Kind::Blobs(group.number))) => {
                    group.ends.remove(&located.round);
                }
                Err(error) => return Err(error),
            }
        } else {
            group.writer.end(out);
            self.group = None;
        }
        Ok(true)
    }
}

impl JoinedGroup {
    fn read(&mut self, files: &Files, Located { index, round, .. }: Located) -> Result<Bytes, Error> {
        let end = *self.ends.get(&round).ok_or(Error::Incomplete(self.number))?;
        let mut file = self.open.remove(&round).map_or_else(|| files.open_blobs(round, self.number), Ok)?;
        let blob = loop {
            match file.next_item()? {
                Some(Item::Blob(found, blob)) if found == index => break blob,
                Some(Item::Blob(..)) => {}
                _ => return Err(Error::Incomplete(self.number)),
            }
        };
        if end > index {
            if self.open.len() == OPEN_MAX {
                // The newest file is needed last, as a rule. It is then read from its start again.
                self.open.pop_last();
            }
            self.open.insert(round, file);
        }
        Ok(blob)
    }
}

impl Read for Joined {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() && self.advance().map_err(io::Error::other)? {}
        let count = buffer.len().min(self.unread.len());
        self.unread.copy_to_slice(&mut buffer[..count]);
        Ok(count)
    }
}
