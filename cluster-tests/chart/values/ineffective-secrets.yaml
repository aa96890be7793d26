# Values that do not do what they seem to.
# renders: # WARNING: auth: the password guest works only
# renders: # WARNING: config.cluster: the chart does not use secret
# renders: # WARNING: config.node.state_dir has no effect
auth: { password: guest }
config: { cluster: { secret_file: /run/secret }, node: { state_dir: /state } }
