#!/bin/sh
# Boots a test host in the current folder: boot.sh DEBIAN CGROUP. It must be process 1 of new namespaces.
set -eu
[ $$ = 1 ]

mkdir "$2"
echo 0 > "$2/cgroup.procs"
mkdir root work
mount -t overlay overlay -o "lowerdir=$1,upperdir=changes,workdir=work" root
cd root

# The kernel's settings are read-only, and there are no real devices, so that systemd cannot change the machine.
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755 tmpfs dev
for device in full null random tty urandom zero; do
    touch dev/$device
    mount --bind /dev/$device dev/$device
done
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx

# Unlike chroot, this lets the service have a user namespace.
pivot_root . mnt
umount --lazy /mnt
forbidden=-audit_control,-audit_read,-mknod,-sys_boot,-sys_module,-sys_rawio,-sys_time,-syslog
exec env -i container=test /usr/bin/unshare --cgroup /bin/sh -ec "
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    exec setpriv --bounding-set $forbidden /lib/systemd/systemd"
