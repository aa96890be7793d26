//! Packed files come back whole or are refused, at a bounded cost.

use age::secrecy::ExposeSecret;

use super::{
    compression::{ALLOWANCE_BYTES, FRAME_BYTES, RATIO_MAX},
    keys::{RECIPIENTS_MAX, generate},
    *,
};

/// The content of one chunk of age, and its size in the file.
const CHUNK_BYTES: usize = 64 * 1024;
const SEALED_CHUNK_BYTES: usize = CHUNK_BYTES + 16;

fn packed(content: &[u8], is_compressed: bool, recipients: &[Recipient]) -> Vec<u8> {
    let mut file = Vec::new();
    let mut packer = Layers::new(is_compressed, recipients).unwrap().write_to(&mut file).unwrap();
    for part in content.chunks(100_000) {
        packer.write(part).unwrap();
    }
    packer.finish().unwrap();
    file
}

fn unpacked(file: impl Read, identities: &[Identity]) -> Result<Vec<u8>, UnpackError> {
    let mut content = Vec::new();
    let read = unpack(Box::new(file), identities).and_then(|mut archive| archive.read_to_end(&mut content));
    read.map(|_| content).map_err(|error| error.downcast().unwrap())
}

fn keys(count: usize) -> (Vec<Recipient>, Vec<Identity>) {
    (0..count).map(|_| generate()).unzip()
}

#[test]
fn content_comes_back_through_all_layers_at_the_edges_of_chunks_and_frames() {
    for size in [0, 1, CHUNK_BYTES, FRAME_BYTES, FRAME_BYTES + 1] {
        let content: Vec<u8> = (0..=250).cycle().take(size).collect();
        for (is_compressed, count) in [(false, 0), (true, 0), (false, 1), (true, 1)] {
            let (recipients, identities) = keys(count);
            let file = packed(&content, is_compressed, &recipients);
            assert!(unpacked(&*file, &identities).unwrap() == content, "{size} {is_compressed} {count}");
        }
    }
}

#[test]
fn only_the_recipients_open_a_file() {
    let (recipients, identities) = keys(3);
    let file = packed(b"content", false, &recipients[..2]);
    assert_eq!(unpacked(&*file, &identities[..1]).unwrap(), b"content");
    assert_eq!(unpacked(&*file, &identities[1..]).unwrap(), b"content");
    assert_eq!(unpacked(&*file, &identities[2..]), Err(UnpackError::OtherKey));
    assert_eq!(unpacked(&*file, &[]), Err(UnpackError::Encrypted));
    assert_eq!(unpacked(&b"content"[..], &identities), Err(UnpackError::NotEncrypted));
}

#[test]
fn the_largest_header_that_is_written_is_read() {
    let secret = age::pq::Identity::generate();
    let public = secret.to_public().to_string();
    let mut recipients: Vec<Recipient> = (0..RECIPIENTS_MAX).map(|_| public.parse().unwrap()).collect();
    let identity = secret.to_string().expose_secret().parse().unwrap();
    assert_eq!(unpacked(&*packed(b"content", false, &recipients), &[identity]).unwrap(), b"content");
    recipients.insert(0, generate().0);
    assert_eq!(Layers::new(false, &recipients).unwrap_err(), KeyError::TooMany(RECIPIENTS_MAX));
    assert_eq!(Layers::new(false, &recipients[..2]).unwrap_err(), KeyError::Mixed);
}

#[test]
fn every_truncation_and_every_flipped_bit_of_an_encrypted_file_is_refused() {
    let (recipients, identities) = keys(1);
    let file = packed(b"content", true, &recipients);
    for at in 0..file.len() {
        assert!(unpacked(&file[..at], &identities).is_err(), "{at}");
        for bit in 0..8 {
            let mut changed = file.clone();
            changed[at] ^= 1 << bit;
            assert!(unpacked(&*changed, &identities).is_err(), "{at}");
        }
    }
}

#[test]
fn a_missing_moved_or_added_chunk_is_refused() {
    let (recipients, identities) = keys(1);
    let file = packed(&vec![7; 2 * CHUNK_BYTES], false, &recipients);
    let (header, chunks) = file.split_at(file.len() - 2 * SEALED_CHUNK_BYTES);
    let (first, last) = chunks.split_at(SEALED_CHUNK_BYTES);
    for parts in [vec![header, first], vec![header, last], vec![header, last, first], vec![&file, b"x"]] {
        assert_eq!(unpacked(&*parts.concat(), &identities).err(), Some(UnpackError::Altered));
    }
}

#[test]
fn an_endless_header_is_refused_early() {
    for part in ["a", "a\n\n-> "] {
        let file = format!("age-encryption.org/v1\n-> {}", part.repeat(1_000_000));
        let mut rest = file.as_bytes();
        assert_eq!(unpacked(&mut rest, &keys(1).1), Err(UnpackError::Altered));
        assert!(file.len() - rest.len() < 200_000);
    }
}

#[test]
fn a_file_that_expands_too_much_is_refused_early_and_ours_never_do() {
    let zeros = vec![0; 8 * FRAME_BYTES];
    let foreign = zstd::bulk::compress(&zeros, 3).unwrap();
    let limit = ALLOWANCE_BYTES + RATIO_MAX * u64::try_from(foreign.len()).unwrap();
    let mut archive = unpack(Box::new(&*foreign), &[]).unwrap().take(limit + 1);
    let error = io::copy(&mut archive, &mut io::sink()).unwrap_err();
    assert_eq!(error.downcast::<UnpackError>().unwrap(), UnpackError::Expansion(RATIO_MAX));
    let own = packed(&zeros, true, &[]);
    assert!(own.len() < zeros.len() / 250);
    assert!(unpacked(&*own, &[]).unwrap() == zeros);
}

#[test]
fn a_window_above_128_mib_is_refused() {
    let empty_frame = |window_log: u8| [0x28, 0xB5, 0x2F, 0xFD, 0, (window_log - 10) << 3, 1, 0, 0];
    assert_eq!(unpacked(&empty_frame(27)[..], &[]), Ok(Vec::new()));
    assert!(matches!(unpacked(&empty_frame(28)[..], &[]), Err(UnpackError::Decompression(_))));
}

#[test]
fn a_read_error_is_not_reported_as_damage() {
    let (recipients, identities) = keys(1);
    let file = packed(b"content", true, &recipients);
    let failing = file.chain(std::fs::File::open("/").unwrap());
    assert_eq!(unpack(Box::new(failing), &identities).err().unwrap().kind(), io::ErrorKind::IsADirectory);
}
