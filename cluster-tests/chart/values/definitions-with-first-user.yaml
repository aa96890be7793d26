# RabbitMQ's guest is the first user, and the definitions have it with the same password.
# renders: value: monitor
# lacks: value: guest
# lacks: replace the first user
auth: { username: guest, password: guest, loopbackUsers: [guest, monitor] }
definitions:
  inline:
    users: [{ name: guest, tags: [administrator], password_hash: /wDDc8NCJabHSZDVUtxOI3inLvpjqB6I6JUxCXB6vGZfc/OS }]
