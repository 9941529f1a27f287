#!/usr/bin/env bash
# Makes key stores and trust stores in the current folder, in the steps of common guides. Each password is "changeit"
# unless the name says otherwise. The steps of keytool go to the standard output, one on a line, so that one JVM can run
# them all.
set -euo pipefail

ec=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
printf 'basicConstraints=critical,CA:true\n' >ca.ext
openssl req -x509 "${ec[@]}" -subj /CN=root -keyout root.key -out root.pem
openssl req -x509 "${ec[@]}" -subj /CN=negative -set_serial -5 -keyout negative.key -out negative.pem
openssl req "${ec[@]}" -subj /CN=middle -keyout middle.key | openssl x509 -req -CA root.pem -CAkey root.key -extfile ca.ext -out middle.pem
openssl req -newkey rsa:2048 -nodes -subj /CN=broker -keyout broker.key | openssl x509 -req -CA middle.pem -CAkey middle.key -out broker.pem
cat broker.pem middle.pem root.pem >chain.pem
cat root.pem middle.pem >reversed.pem
cat root.pem negative.pem >trust-two.pem
openssl x509 -in root.pem -text >trust-text.pem
sed 's/$/\r/' root.pem >trust-crlf.pem

p12() { openssl pkcs12 -export -inkey broker.key -in broker.pem -certfile reversed.pem -passout pass:changeit -out "both-$1.p12" "${@:2}"; }
p12 openssl
p12 legacy -legacy
p12 no-mac -nomac
p12 plain-certificates -certpbe NONE
p12 sha512 -macalg sha512 -keypbe AES-128-CBC -certpbe PBE-SHA1-3DES
p12 rc -legacy -keypbe PBE-SHA1-RC4-128 -certpbe PBE-SHA1-RC2-128
openssl pkcs12 -in both-openssl.p12 -passin pass:changeit -nodes -out key-with-attributes.pem
cat broker.key chain.pem >key-first.pem
cat chain.pem broker.key >key-last.pem
for cipher in PBE-SHA1-3DES PBE-MD5-DES PBE-SHA1-RC2-40 PBE-SHA1-RC4-40; do
  openssl pkcs8 -topk8 -in broker.key -passout pass:changeit -v1 $cipher -provider legacy -provider default | cat - chain.pem >key-encrypted-$cipher.pem
done
openssl pkcs8 -topk8 -in broker.key -passout pass:changeit | cat - chain.pem >key-encrypted-default.pem
openssl pkcs8 -topk8 -in broker.key -passout pass:changeit -scrypt | cat - chain.pem >key-encrypted-scrypt.pem

for type in p12:PKCS12 jks:JKS jceks:JCEKS; do
  at() { echo "${*:2} -noprompt -storetype ${type#*:} -keystore $1.${type%:*} -storepass changeit"; }
  at trust-two -importcert -alias root -file root.pem
  at trust-two -importcert -alias negative -file negative.pem
  at both-authority-first -importcert -alias root -file root.pem
  at both-authority-first -genkeypair -alias broker -keyalg EC -dname CN=own -keypass changeit
  at both-two-keys -genkeypair -alias old -keyalg EC -dname CN=old -keypass changeit
  at both-two-keys -genkeypair -alias new -keyalg Ed25519 -dname CN=new -keypass changeit
  at both-signed -genkeypair -alias ca -keyalg EC -dname CN=ca -ext bc:c -keypass changeit
  at both-signed -genkeypair -alias broker -keyalg EC -dname CN=signed -keypass changeit
  at both-signed -certreq -alias broker -file request.csr
  at both-signed -gencert -alias ca -infile request.csr -outfile signed.cer
  at both-signed -importcert -alias broker -file signed.cer
  at both-signed -delete -alias ca
  at key-own-password -genkeypair -alias broker -keyalg EC -dname CN=own -keypass different
  echo "-importkeystore -srckeystore both-legacy.p12 -srcstorepass changeit -destkeystore both-imported.${type%:*} -deststoretype ${type#*:} -deststorepass changeit"
done
echo "-genseckey -alias secret -keyalg AES -keysize 128 -keystore both-imported.p12 -storepass changeit"
echo "-importcert -noprompt -alias root -file root.pem -storetype JKS -keystore trust-umlaut.jks -storepass größe1"
