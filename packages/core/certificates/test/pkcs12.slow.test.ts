import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, expect, it, test } from 'vitest'
import { der, type DerValue, readChildren, readDer, TAG } from '../src/der.ts'
import { readPkcs12 } from '../src/index.ts'

const DIRECTORY = new URL('stores/', import.meta.url)
const STORES = readdirSync(DIRECTORY).filter((name) => name.endsWith('.p12'))
const OTHER_PASSWORDS: Readonly<Record<string, string>> = {
  'openssl-no-password.p12': '',
  'openssl-umlaut.p12': 'päss-wörd €',
  'openssl-1-umlaut.p12': 'päss-wörd €',
}
const passwordOf = (name: string): string => OTHER_PASSWORDS[name] ?? 'pass-word'
const fileOf = (name: string): Buffer => readFileSync(new URL(name, DIRECTORY))

describe('a PKCS12 file of keytool or openssl', () => {
  it.each(STORES)('is read: %s', (name) => {
    const { key, certificates } = readPkcs12(fileOf(name), passwordOf(name))
    const [first = '', ...others] = certificates
    const certificate = new X509Certificate(first)
    expect(certificate.subject).toBe('CN=node')
    expect(key === null).toBe(name.includes('trusted'))
    expect(key === null || certificate.checkPrivateKey(createPrivateKey(key))).toBe(true)
    expect(others).toHaveLength(/openssl-(?!trusted|.*umlaut|no-password)/.test(name) ? 1 : 0)
  })

  it.each(STORES.filter((name) => !/plain|none/.test(name)))('is refused with another password: %s', (name) => {
    expect(() => readPkcs12(fileOf(name), 'other')).toThrow('the password is wrong')
  })

  it('is rejected if it is truncated, damaged or in another format', () => {
    const file = fileOf('java-8.p12')
    for (let length = 0; length < file.length; length += 7)
      expect(() => readPkcs12(file.subarray(0, length), 'pass-word')).toThrow(RangeError)
    expect(() => readPkcs12(Buffer.from('-----BEGIN CERTIFICATE-----'), '')).toThrow(RangeError)
  })
})

/** Re-encodes a value with indefinite lengths and split OCTET STRINGs, as older tools do. */
function inParts(value: DerValue): Buffer {
  const end = Buffer.of(0, 0)
  const isBytes = value.tag === TAG.octetString || value.tag === 0x80
  if (isBytes) {
    const half = value.content.length >> 1
    const parts = [value.content.subarray(0, half), value.content.subarray(half)].map((piece) =>
      der(TAG.octetString, piece),
    )
    return Buffer.concat([Buffer.of(value.tag | 0x20, 0x80), ...parts, end])
  }
  if ((value.tag & 0x20) === 0) return value.raw
  return Buffer.concat([Buffer.of(value.tag, 0x80), ...readChildren(value).map(inParts), end])
}

test.each(['java-8.p12', 'openssl-3.p12'])('%s is also read if it was written in parts of unknown length', (name) => {
  const file = fileOf(name)
  expect(readPkcs12(inParts(readDer(file)), 'pass-word')).toEqual(readPkcs12(file, 'pass-word'))
})
