//! `cargo xtask bench --replay`: compares the replay of a stream with the kernel's copy of the same files to a socket,
//! and a publisher's rate with and without a replay. Each pass begins with the bodies on the disk alone.

use std::{
    fs::{self, File},
    io::Read,
    net::{Ipv4Addr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use super::{
    BenchArgs, Broker, cluster_spec, end,
    load::Generator,
    outcome::{Outcome, Spread},
};
use crate::{
    cluster::{Cluster, NODES},
    shell,
};

/// The publisher writes 250 MB a second on three nodes, so its stream keeps only the last GB.
const BESIDE_PUBLISHER: &str = "--turns 2 --second-stream 1000000000";
/// The size of a read from the socket, as that of the load generator. Unit: bytes.
const READ_BYTES: usize = 256 * 1024;

/// Fills a stream with so many messages by each protocol, and prints the figures of its replays.
pub(super) fn run(root: &Path, binary: &Path, args: &BenchArgs, messages: u32) -> Result<()> {
    let cluster = Cluster::new(cluster_spec(root, "bench"));
    let port = cluster.spec().stream_port(1).context("the cluster does not serve the stream protocol")?;
    let mut protocols = vec![("AMQP", String::new()), ("stream protocol", format!("--stream-ports {port}"))];
    protocols.retain(|(name, _)| args.wants(name));
    ensure!(!protocols.is_empty(), "no replay has such a name; use `--only AMQP` or `--only stream`");
    let result = protocols.iter().try_for_each(|(name, flags)| {
        println!("\nreplay, {name}");
        let broker = Broker::found(&cluster, binary, false)?;
        let generator = Generator { broker: &broker, cluster: &cluster, seconds: args.seconds };
        measure(&generator, flags, args.rounds, messages)
    });
    end(&cluster, &result).and(result)
}

fn measure(generator: &Generator<'_>, flags: &str, rounds: u32, messages: u32) -> Result<()> {
    let (cluster, uris) = (generator.cluster, &generator.broker.uris);
    let stream = format!("stream --stream replayed --replay --messages {messages} {flags}");
    let replay = || {
        evict(cluster)?;
        let rate = Outcome::of_pass(&generator.report(&format!("{stream} --rate 0"), uris)?, "")?.rate;
        rate.context("the load generator's report has no rate")
    };
    println!("publishing {messages} messages of 1 KiB");
    replay()?;
    let files = bodies(cluster, 1)?;
    ensure!(!files.is_empty(), "all {messages} messages are still in memory; use a million or more");
    let copy = || evict(cluster).and_then(|()| send(&files));
    let (mut rates, mut ratios) = (Vec::new(), Vec::new());
    for round in 0..rounds {
        let (rate, (bytes, took)) =
            if round % 2 == 0 { (replay()?, copy()?) } else { copy().and_then(|copied| Ok((replay()?, copied)))? };
        let megabytes = f64::from(u32::try_from(bytes / 1_000_000)?);
        let (ours, kernel) = (megabytes * rate / f64::from(messages), megabytes / took.as_secs_f64());
        println!("  replay: {rate:.0} messages and {ours:.0} MB of files a second; sendfile: {kernel:.0} MB");
        rates.push(rate);
        ratios.push(ours / kernel);
    }
    let text = |values: Vec<f64>, decimals| Spread::of(values).map(|spread| spread.text(decimals)).unwrap_or_default();
    println!("replay: {} messages a second; replay : sendfile {}", text(rates, 0), text(ratios, 2));
    println!("beside a publisher at full speed");
    evict(cluster)?;
    shell::run(&mut generator.command(&format!("{stream} {BESIDE_PUBLISHER}"), uris))
}

/// Returns the files with the bodies of a node, the oldest first.
fn bodies(cluster: &Cluster, node: usize) -> Result<Vec<PathBuf>> {
    let store = cluster.spec().node(node).data_dir().join("store");
    let entries = fs::read_dir(&store).with_context(|| format!("cannot list {}", store.display()))?;
    let mut files = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    files.retain(|file| file.extension().is_some_and(|extension| extension == "blob"));
    files.sort();
    Ok(files)
}

/// Drops the bodies of all nodes from the page cache.
fn evict(cluster: &Cluster) -> Result<()> {
    for node in 1..=NODES {
        // A compaction may have deleted a file since.
        bodies(cluster, node)?.iter().filter_map(|path| File::open(path).ok()).try_for_each(|file| os::evict(&file))?;
    }
    Ok(())
}

/// Sends the files through a loopback socket. Returns the bytes that have come, and the time until then.
fn send(files: &[PathBuf]) -> Result<(usize, Duration)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let sender = TcpStream::connect(listener.local_addr()?)?;
    let (mut receiver, begin) = (listener.accept()?.0, Instant::now());
    let receiving = thread::spawn(move || {
        let (mut buffer, mut bytes) = (vec![0; READ_BYTES], 0);
        while let read @ 1.. = receiver.read(&mut buffer)? {
            bytes += read;
        }
        anyhow::Ok(bytes)
    });
    for path in files {
        os::send(&File::open(path).with_context(|| format!("cannot open {}", path.display()))?, &sender)?;
    }
    drop(sender);
    let bytes = receiving.join().ok().context("the thread that reads the socket has panicked")??;
    Ok((bytes, begin.elapsed()))
}

#[cfg(target_os = "linux")]
mod os {
    use rustix::fs::{Advice, fadvise, sendfile};

    use super::{File, Result, TcpStream};

    pub(super) fn evict(file: &File) -> Result<()> {
        // The kernel keeps pages that are not written yet.
        file.sync_data()?;
        Ok(fadvise(file, 0, None, Advice::DontNeed)?)
    }

    pub(super) fn send(file: &File, socket: &TcpStream) -> Result<()> {
        while sendfile(socket, file, None, 1 << 30)? > 0 {}
        Ok(())
    }
}

#[cfg(not(target_os = "linux"))]
mod os {
    use super::{File, Result, TcpStream};

    pub(super) fn evict(_: &File) -> Result<()> {
        anyhow::bail!("`bench --replay` needs Linux; elsewhere use `quorate perf stream --replay`")
    }

    pub(super) fn send(file: &File, _: &TcpStream) -> Result<()> {
        evict(file)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn every_byte_of_every_file_comes_through_the_socket() {
        let folder = tempfile::tempdir().unwrap();
        let files = [0, 1, 20 << 20].map(|size| {
            let path = folder.path().join(format!("{size}.blob"));
            fs::write(&path, vec![7; size]).unwrap();
            os::evict(&File::open(&path).unwrap()).unwrap();
            path
        });
        assert_eq!(send(&files).unwrap().0, 1 + (20 << 20));
        assert!(send(&[folder.path().join("gone")]).unwrap_err().to_string().starts_with("cannot open"));
    }
}
