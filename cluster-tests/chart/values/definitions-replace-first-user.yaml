# The definitions give the first user another password.
# renders: they replace the first user, admin, which breaks the login
auth: { password: secret }
definitions:
  inline:
    users: [{ name: admin, tags: administrator, password_hash: /wDDc8NCJabHSZDVUtxOI3inLvpjqB6I6JUxCXB6vGZfc/OS }]
