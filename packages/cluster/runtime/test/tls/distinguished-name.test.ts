import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createCa, formatSubject } from '@millrace/certificates'
import { expect, test } from 'vitest'

test('the subject of a certificate is written as Java writes it', () => {
  const certificate = new X509Certificate(readFileSync(new URL('subject.pem', import.meta.url)))
  // What X500Principal.getName() of OpenJDK 17 returns for this file.
  const java = String.raw`CN=\#node \<1\>\;\=2,ST=\ \ BÃ¤y \"ern \#,UID=u1,2.5.4.5=#13023132,1.2.840.113549.1.9.1=#16056140622e63,OU=A+OU=B,O=Ex\, ample/x,DC=org,C=DE`
  expect(formatSubject(certificate)).toBe(java)
})

test('a subject in an encoding that only OpenSSL accepts is parsed, so that a client cannot crash the node with it', () => {
  const { raw } = new X509Certificate(createCa({ name: 'node-1' }).certificate)
  // The subject is the last name. Its value follows 13 bytes of tags, lengths and the attribute's OID.
  const at = raw.lastIndexOf('node-1') - 13
  const longLength = Buffer.of(0x30, 0x85, 0, 0, 0, 0, raw[at + 1]!)
  const unusual = Buffer.concat([raw.subarray(0, at), longLength, raw.subarray(at + 2)])
  // Adjust the length fields of the certificate and of its signed part.
  for (const position of [2, 6]) unusual.writeUInt16BE(unusual.readUInt16BE(position) + 5, position)
  expect(formatSubject(new X509Certificate(unusual))).toBe('CN=node-1')
})
