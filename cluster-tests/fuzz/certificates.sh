#!/bin/sh
# Makes a new CA, and with it the seeds of the targets `certificates` and `revocation_lists`.
# It needs an OpenSSL before 3.2, since later ones make no certificates of version 1.
set -eu
corpus=$(realpath "$(dirname "$0")/corpus")
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"
mkdir -p "$corpus/certificates" "$corpus/revocation_lists"

cat > ca.cnf <<END
[ca]
default_ca = own
[own]
certificate = ca.pem
private_key = ca.key
database = index
serial = serial
crlnumber = crlnumber
new_certs_dir = .
default_md = sha256
default_crl_days = 36500
policy = names
[names]
commonName = supplied
[client]
extendedKeyUsage = clientAuth
subjectAltName = DNS:client.example, IP:192.0.2.1, email:client@example.org
END
touch index
echo C8 > serial
echo 01 > crlnumber

request() {
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@"
}

# sign NAME LAST_YEAR [OPTION...]
sign() {
    name=$1 year=$2
    shift 2
    request -subj "/CN=$name" -keyout key -out request
    openssl ca -config ca.cnf -batch -in request -out "$name.pem" -startdate 20200101000000Z -enddate "${year}1231000000Z" "$@"
}

request -x509 -subj "/CN=Fuzz CA" -days 36500 -keyout ca.key -out ca.pem
sign version1-expired 2020
for state in valid revoked; do
    sign "version1-$state" 2120
    sign "version3-$state" 2120 -extensions client
done
for file in ca.pem version*.pem; do
    openssl x509 -in "$file" -outform der -out "$corpus/certificates/${file%.pem}"
done

openssl ca -config ca.cnf -revoke version1-revoked.pem
openssl ca -config ca.cnf -revoke version3-revoked.pem -crl_reason keyCompromise
openssl ca -config ca.cnf -gencrl -out "$corpus/revocation_lists/pem"
openssl crl -in "$corpus/revocation_lists/pem" -outform der -out "$corpus/revocation_lists/der"
