//! A folder in which file operations fail on demand, through the orders of `cluster-tests/shim`.

use std::{
    fs::File,
    os::unix::{ffi::OsStrExt, fs::FileExt},
    path::{Path, PathBuf},
};

use anyhow::{Result, ensure};

/// The environment variable that names the file with the orders.
pub(crate) const VARIABLE: &str = "QUORATE_FAULTS_SHIM";
/// The size of that file, and of a text in it. Unit: bytes.
const FILE_BYTES: u64 = 4096;
const TEXT_BYTES: usize = 256;
/// The places of the fields of the library's `Sweep`. Unit: bytes.
const FAIL_AT: u64 = 72;
const SCOPE: u64 = 80;
const FAILURES: u64 = 96;
const REACHED: u64 = 104;
const FOLDER: u64 = 112;
const FAILED_OPERATION: u64 = FOLDER + 256;
const FAILED_PATH: u64 = FAILED_OPERATION + 256;

/// The operations that fail after the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// None: the fault passes.
    Once,
    /// All, as in an outage.
    Disk,
    /// Those on a file of the same name.
    File,
    /// The same operation on files with the same extension, such as each read of a log.
    Kind,
}

impl Scope {
    pub(crate) const LASTING: [Scope; 3] = [Scope::Disk, Scope::File, Scope::Kind];

    fn number(self) -> u64 {
        match self {
            Scope::Once => 0,
            Scope::Disk => 1,
            Scope::File => 2,
            Scope::Kind => 4,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Disk {
    orders: File,
    folder: PathBuf,
}

impl Disk {
    /// Creates the file with the orders in a folder, and returns its path.
    pub(crate) fn create(parent: &Path) -> Result<PathBuf> {
        let path = parent.join("orders");
        File::create(&path)?.set_len(FILE_BYTES)?;
        Ok(path)
    }

    pub(crate) fn open(path: &Path) -> Result<Self> {
        let (orders, folder) = (File::options().read(true).write(true).open(path)?, path.with_file_name("disk"));
        ensure!(folder.as_os_str().len() < TEXT_BYTES, "the path {} is too long", folder.display());
        orders.write_all_at(folder.as_os_str().as_bytes(), FOLDER)?;
        Ok(Disk { orders, folder })
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Lets the operation with this number fail, counted from 1 and from now on.
    pub(crate) fn fail(&self, number: u64, scope: Scope) -> Result<()> {
        self.orders.write_all_at(&[0; 2 * TEXT_BYTES], FAILED_OPERATION)?;
        self.orders.write_all_at([scope.number(), 0, 0, 0].map(u64::to_ne_bytes).as_flattened(), SCOPE)?;
        Ok(self.orders.write_all_at(&number.to_ne_bytes(), FAIL_AT)?)
    }

    /// Ends the fault.
    pub(crate) fn heal(&self) -> Result<()> {
        Ok(self.orders.write_all_at(&[0; 8], FAIL_AT)?)
    }

    /// Returns whether there were enough operations for one to fail.
    pub(crate) fn has_failed(&self) -> Result<bool> {
        Ok(self.number(FAILURES)? > 0)
    }

    /// Returns whether a fault of this scope would have failed a later operation too.
    pub(crate) fn has_reached(&self, scope: Scope) -> Result<bool> {
        Ok(self.number(REACHED)? & scope.number() != 0)
    }

    /// Describes the first operation that has failed.
    pub(crate) fn first_failure(&self) -> Result<String> {
        Ok(format!("{} {}", self.text(FAILED_OPERATION)?, self.text(FAILED_PATH)?))
    }

    fn number(&self, place: u64) -> Result<u64> {
        let mut bytes = [0; 8];
        self.orders.read_exact_at(&mut bytes, place)?;
        Ok(u64::from_ne_bytes(bytes))
    }

    fn text(&self, place: u64) -> Result<String> {
        let mut bytes = [0; TEXT_BYTES];
        self.orders.read_exact_at(&mut bytes, place)?;
        Ok(String::from_utf8_lossy(&bytes).trim_end_matches('\0').to_owned())
    }
}
