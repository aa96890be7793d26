//! Opens the files of rounds with the rights that the command began with.
//!
//! A restore by root goes on as the owner of the data directory, who may not read root's rounds. They are too many to be opened
//! before that. The change affects only its own thread and later ones, so an earlier thread opens them.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::mpsc::{Receiver, SyncSender, sync_channel},
    thread,
};

use archive::rounds::{Directory, Folder};

/// A directory of rounds. Its thread ends when it is dropped.
#[derive(Debug)]
pub(super) struct Opener {
    directory: Directory,
    paths: SyncSender<PathBuf>,
    files: Receiver<io::Result<File>>,
}

impl Opener {
    pub(super) fn start(directory: &Path) -> Self {
        let ((paths, wanted), (opened, files)) = (sync_channel::<PathBuf>(1), sync_channel(1));
        thread::spawn(move || wanted.into_iter().try_for_each(|path| opened.send(File::open(path))));
        Opener { directory: Directory(directory.to_owned()), paths, files }
    }
}

impl Folder for Opener {
    fn names(&self) -> io::Result<Vec<String>> {
        self.directory.names()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read>> {
        self.paths.send(self.directory.0.join(name)).map_err(io::Error::other)?;
        Ok(Box::new(self.files.recv().map_err(io::Error::other)??))
    }
}
