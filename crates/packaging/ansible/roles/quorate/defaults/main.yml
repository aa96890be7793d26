# These have no default:
#   quorate_package         the .deb file, on the control machine
#   quorate_admin_password
#
# These are optional:
#   quorate_certificates    a directory on the control machine with ca.pem, and with HOST.pem and HOST.key for each host.
#                           Clients must then use TLS. The nodes use them too, unless quorate_cluster_secret is set.
#   quorate_cluster_secret  the secret for TLS between the nodes, or several, one per line. By default it is generated.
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
