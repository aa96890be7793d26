//! Reads the files that the settings name, however they were saved.

use std::{fs::File, io::Read, path::Path};

use rustls::pki_types::{CertificateDer, pem::PemObject};

/// The largest file. A system's bundle of CAs has about 200 KiB. Unit: MiB.
const FILE_MIB_MAX: u64 = 16;

/// Reads a text file in UTF-8 or UTF-16.
pub(crate) fn text(path: &Path) -> Result<String, String> {
    decode(path, &read(path)?)
}

/// Reads a PEM file, whose lines may be indented.
pub(crate) fn pem(path: &Path) -> Result<String, String> {
    text(path).map(|text| unindented(&text))
}

/// Returns the CAs in the file, or the system's if there is no file.
pub(crate) fn roots(ca: Option<&Path>) -> Result<Vec<CertificateDer<'static>>, String> {
    match ca {
        Some(path) => certificates(path).map_err(|why| format!("ca: {why}")),
        None => Ok(rustls_native_certs::load_native_certs().certs),
    }
}

/// Reads at least one certificate from PEM, or one from DER, which is how Windows exports it.
fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let bytes = read(path)?;
    if matches!(bytes[..], [0x30, 0x81..=0x84, ..]) {
        return Ok(vec![CertificateDer::from(bytes)]);
    }
    let text = unindented(&decode(path, &bytes)?);
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    all.ok().filter(|all| !all.is_empty()).ok_or_else(|| format!("{} holds no certificate in PEM", path.display()))
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    if path.as_os_str().is_empty() {
        return Err("the file name is empty".to_owned());
    }
    let failed = |error: std::io::Error| format!("cannot read {}: {error}", path.display());
    let (mut file, mut bytes) = (File::open(path).map_err(failed)?.take((FILE_MIB_MAX << 20) + 1), Vec::new());
    file.read_to_end(&mut bytes).map_err(failed)?;
    if file.limit() == 0 {
        return Err(format!("{} is larger than the limit of {FILE_MIB_MAX} MiB", path.display()));
    }
    Ok(bytes)
}

fn decode(path: &Path, bytes: &[u8]) -> Result<String, String> {
    types::text::decode(bytes).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

fn unindented(text: &str) -> String {
    text.lines().flat_map(|line| [line.trim(), "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_read_however_it_was_saved() {
        let (der, pem) = ([0x30_u8, 0x81, 0], "-----BEGIN CERTIFICATE-----\nMIEA\n-----END CERTIFICATE-----\n");
        let windows = format!("\u{feff}{}", pem.replace('\n', "\r\n"));
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let indented = pem.replace('\n', "\n  ");
        let file = tempfile::NamedTempFile::new().unwrap();
        for saved in [pem.as_bytes(), windows.as_bytes(), utf16.as_slice(), indented.as_bytes(), der.as_slice()] {
            std::fs::write(file.path(), saved).unwrap();
            assert_eq!(certificates(file.path()).unwrap(), [CertificateDer::from(der.to_vec())], "{saved:?}");
        }
        std::fs::write(file.path(), b"# B\xfcro\n").unwrap();
        assert!(certificates(file.path()).unwrap_err().contains("UTF-8"));
        assert_eq!(roots(Some(Path::new(""))).unwrap_err(), "ca: the file name is empty");
    }
}
