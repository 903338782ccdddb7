#!/bin/sh
# Makes the key stores of this folder anew, with keytool of Java 17 and openssl 3. All have the password "pass-word" and a certificate CN=node.
set -eu
cd "$(dirname "$0")"
rm -f ./*.p12 ./*.pem
password='pass-word'
export LC_ALL=C.UTF-8

java() { # NAME, then options of keytool
  name=$1; shift
  keytool -genkeypair -alias node -dname CN=node -keyalg EC -groupname secp256r1 -validity 36500 -storetype PKCS12 -keystore "$name.p12" -storepass "$password" "$@" 2>/dev/null
}
java java-17
java java-8 -J-Dkeystore.pkcs12.legacy
java java-none -J-Dkeystore.pkcs12.certProtectionAlgorithm=NONE -J-Dkeystore.pkcs12.macAlgorithm=NONE
java java-aes-128 -J-Dkeystore.pkcs12.keyProtectionAlgorithm=PBEWithHmacSHA512AndAES_128 -J-Dkeystore.pkcs12.macAlgorithm=HmacPBESHA512
java java-rc2-128 -J-Dkeystore.pkcs12.certProtectionAlgorithm=PBEWithSHA1AndRC2_128

keytool -exportcert -rfc -alias node -keystore java-17.p12 -storepass "$password" >java.pem
for options in java-17-trusted: java-8-trusted:-J-Dkeystore.pkcs12.legacy; do
  # shellcheck disable=SC2086
  keytool -importcert -noprompt -alias ca -file java.pem -storetype PKCS12 -keystore "${options%%:*}.p12" -storepass "$password" ${options#*:} 2>/dev/null
done

openssl req -x509 -newkey rsa:2048 -nodes -days 36500 -subj /CN=node -keyout key.pem -out certificate.pem 2>/dev/null
store() { # NAME, then options of openssl pkcs12
  name=$1; shift
  openssl pkcs12 -export -inkey key.pem -in certificate.pem -certfile java.pem -out "$name.p12" -passout "pass:$password" "$@"
}
store openssl-3
store openssl-1 -legacy
store openssl-3des -certpbe PBE-SHA1-3DES -keypbe PBE-SHA1-3DES -macalg sha1
store openssl-2-keys -legacy -certpbe PBE-SHA1-2DES -keypbe PBE-SHA1-2DES
store openssl-aes-192 -certpbe AES-192-CBC -keypbe DES-EDE3-CBC -macalg sha384
store openssl-des -legacy -certpbe DES-CBC -keypbe DES-CBC
store openssl-plain -certpbe NONE -keypbe NONE -nomac
openssl pkcs12 -export -nokeys -in java.pem -out openssl-trusted.p12 -passout "pass:$password"
openssl pkcs12 -export -inkey key.pem -in certificate.pem -out openssl-no-password.p12 -passout pass:
openssl pkcs12 -export -inkey key.pem -in certificate.pem -out openssl-umlaut.p12 -passout 'pass:päss-wörd €'
openssl pkcs12 -export -legacy -inkey key.pem -in certificate.pem -out openssl-1-umlaut.p12 -passout 'pass:päss-wörd €'
rm key.pem certificate.pem
