//! The switch to data format 5, and the stored hold.

use metadata::ClusterCommand;

use super::*;

#[test]
fn the_hold_of_an_upgrade_is_written_and_read_as_ever() {
    let hold = |is_held| metadata::Command::Cluster(ClusterCommand::HoldUpgrade(is_held));
    let commands = [metadata::Command::adopt(DataFormat::V5), hold(false), hold(true)];
    let mut machine = metadata::Machine::new();
    commands.iter().for_each(|command| drop(machine.apply(command, Timestamp(1000))));
    let (keys, segments): (Vec<_>, Vec<_>) = meta::encode_snapshot(&machine).into_iter().unzip();
    let kept = golden("format-5-hold.bin", &Vec::from_iter(commands.iter().map(meta::encode_command).chain(segments)));
    assert_eq!(Vec::from_iter(kept[..3].iter().map(|part| meta::decode_command(part.clone()).unwrap())), commands);
    let restored = meta::decode_snapshot(Vec::from_iter(keys.into_iter().zip(kept[3..].to_vec()))).unwrap();
    assert!(restored.is_upgrade_held() && restored.data_format() == DataFormat::V5);
    assert_eq!(restored, machine);
}
