//! Selects certificates, revocation lists and private keys from PEM text.

use pem::{EncodeConfig, LineEnding, Pem, PemError};

use crate::Error;

/// Returns the certificates in `text`.
pub(crate) fn certificates(text: &str) -> Result<Vec<Pem>, Error> {
    labelled(text, "CERTIFICATE").map_err(|_| Error::NoCertificate)
}

/// Returns the revocation lists in `text`.
pub(crate) fn lists(text: &str) -> Result<Vec<Pem>, Error> {
    labelled(text, "X509 CRL").map_err(|_| Error::NoList)
}

/// Returns the first private key in `text`, as PEM.
pub(crate) fn private_key(text: &str) -> Result<String, Error> {
    let blocks = blocks(text).map_err(|_| Error::NoKey)?;
    let key = blocks.iter().find(|block| block.tag().ends_with("PRIVATE KEY")).ok_or(Error::NoKey)?;
    // PKCS#8 marks encryption in the label, older formats in a header.
    let is_encrypted = key.tag().starts_with("ENCRYPTED") || text.contains("Proc-Type: 4,ENCRYPTED");
    if is_encrypted { Err(Error::EncryptedKey) } else { Ok(encode(key)) }
}

/// Encodes a block with Unix line endings.
pub(crate) fn encode(block: &Pem) -> String {
    pem::encode_config(block, EncodeConfig::new().set_line_ending(LineEnding::LF))
}

fn labelled(text: &str, label: &str) -> Result<Vec<Pem>, PemError> {
    Ok(blocks(text)?.into_iter().filter(|block| block.tag() == label).collect())
}

fn blocks(text: &str) -> Result<Vec<Pem>, PemError> {
    // The parser takes whatever precedes a blank line for headers, and finds markers even in comments. So blank lines,
    // headers and comments are removed first.
    let is_content = |line: &&str| !line.is_empty() && !line.contains([':', '#']);
    pem::parse_many(text.lines().map(str::trim).filter(is_content).collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_found_between_other_lines() {
        let text = "subject=CN = a\r\n-----BEGIN CERTIFICATE-----\r\n AA==\r\n-----END CERTIFICATE-----\r\nx\n\
                    -----BEGIN EC PARAMETERS-----\nAQ==\n-----END EC PARAMETERS-----\n\
                    -----BEGIN EC PRIVATE KEY-----\nAg==\n-----END EC PRIVATE KEY-----\n";
        assert_eq!(certificates(text).unwrap(), [Pem::new("CERTIFICATE", [0_u8])]);
        assert_eq!(private_key(text).unwrap(), "-----BEGIN EC PRIVATE KEY-----\nAg==\n-----END EC PRIVATE KEY-----\n");
    }

    #[test]
    fn a_byte_order_mark_blank_lines_and_comments_are_ignored() {
        let text = "\u{feff}-----BEGIN CERTIFICATE-----\n\nAA==\n\n-----END CERTIFICATE-----\n\
                    # -----BEGIN CERTIFICATE-----\n# AQ==\n# -----END CERTIFICATE-----\n";
        assert_eq!(certificates(text).unwrap(), [Pem::new("CERTIFICATE", [0_u8])]);
    }

    #[test]
    fn a_damaged_revocation_list_is_an_error() {
        assert!(matches!(lists("-----BEGIN X509 CRL-----\n!\n-----END X509 CRL-----\n"), Err(Error::NoList)));
    }

    #[test]
    fn an_encrypted_key_is_told_from_a_missing_one() {
        let new = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAA==\n-----END ENCRYPTED PRIVATE KEY-----\n";
        let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAA==\n-----END RSA PRIVATE KEY-----\n";
        for text in [new, old] {
            assert!(matches!(private_key(text), Err(Error::EncryptedKey)), "{text}");
        }
        assert!(matches!(private_key("-----BEGIN PRIVATE KEY-----\nAA=="), Err(Error::NoKey)));
    }
}
