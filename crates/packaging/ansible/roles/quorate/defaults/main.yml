# These have no default:
#   quorate_package         the .deb file, on the control machine
#   quorate_certificates    a directory there with ca.pem, and with HOST.pem and HOST.key for each host
#   quorate_admin_password
#
# A node has its host's name in the inventory. The other nodes reach it at its variable quorate_address, or else at
# ansible_host, or else by that name.

# The inventory group with all nodes of the cluster.
quorate_group: quorate
quorate_cluster_name: quorate
quorate_admin_user: admin

# Tables of quorate.toml, merged into the role's own. Example: {listen: {mqtts: "*"}}
quorate_settings: {}

# Each user has a name, a password, a list of vhosts and optionally a list of tags. The role creates those virtual
# hosts, and gives the user and the administrator all permissions in them.
quorate_users: []

# Policies as in a definitions file, but without `vhost`: each is set in all virtual hosts of quorate_users.
quorate_policies: []

# How long to wait for a node to become ready, and for the others to have a majority without it.
quorate_timeout_seconds: 300
