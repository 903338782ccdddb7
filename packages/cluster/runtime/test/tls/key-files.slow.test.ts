import { X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { TlsStore } from '@millrace/base'
import { openssl, TestCa } from '@millrace/test-servers'
import { afterAll, describe, expect, test } from 'vitest'
import { readKeyMaterial } from '../../src/tls/key-files.ts'
import { store, tlsSettings } from './settings.ts'

const ca = new TestCa()
const node = ca.issue('/O=Example/CN=node-1')
const other = ca.issue('/O=Example/CN=node-2')
const at = (name: string): string => join(ca.directory, name)
const fixture = (name: string): string => fileURLToPath(new URL(name, import.meta.url))
afterAll(() => ca.remove())

writeFileSync(at('mixed.pem'), node.key + other.certificate)
writeFileSync(at('no-key.pem'), node.certificate)
const onOneLine = (pem: string): string => pem.trim().replaceAll('\n', ' ')
const indented = (node.key + node.certificate).replaceAll(/^/gm, '    ')
writeFileSync(at('marked.pem'), `\uFEFF${node.certificate}${node.key}`)
writeFileSync(at('utf-16.pem'), `\uFEFF${node.key}${node.certificate}`, 'utf16le')
writeFileSync(at('indented.pem'), indented.replaceAll('\n', '\r\n'))
writeFileSync(at('one-line.pem'), onOneLine(node.key + node.certificate))
writeFileSync(at('no-certificate.pem'), node.key)
writeFileSync(at('authority.cer'), new X509Certificate(readFileSync(ca.path)).raw)
const locked = openssl(['pkcs8', '-topk8', '-in', `${node.path}.key`, '-passout', 'pass:key-secret'])
const traditional = openssl(['ec', '-aes256', '-in', `${node.path}.key`, '-passout', 'pass:key-secret'])
const pkcs12 = (name: string, ...options: readonly string[]): string => {
  const input = ['-inkey', `${node.path}.key`, '-in', `${node.path}.crt`, '-certfile', ca.path]
  openssl(['pkcs12', '-export', ...input, '-passout', 'pass:store-secret', '-out', at(name), ...options])
  return at(name)
}
const modern = pkcs12('modern.p12')
const old = pkcs12('old.p12', '-keypbe', 'PBE-SHA1-3DES', '-certpbe', 'PBE-SHA1-3DES', '-macalg', 'sha1')

async function subjectFrom(keystore: TlsStore): Promise<string> {
  const { certificate, options } = await readKeyMaterial(tlsSettings(keystore))
  expect(options.ca).toBeUndefined()
  return certificate.subject
}

test.each([
  ['a PEM file', store('keystore', 'PEM', node.path)],
  ['a PEM file with a byte-order mark', store('keystore', 'PEM', at('marked.pem'))],
  ['a PEM file in UTF-16', store('keystore', 'PEM', at('utf-16.pem'))],
  ['an indented PEM file with CR LF', store('keystore', 'PEM', at('indented.pem'))],
  ['a PEM file of one line', store('keystore', 'PEM', at('one-line.pem'))],
  [
    'PEM text on one line, with \\n or spaces for the ends of lines',
    store('keystore', 'PEM', null, {
      key: node.key.replaceAll('\n', '\\n'),
      certificates: onOneLine(node.certificate),
    }),
  ],
  [
    "an encrypted key in OpenSSL's own format, on one line",
    store('keystore', 'PEM', null, {
      key: onOneLine(traditional),
      certificates: node.certificate,
      keyPassword: 'key-secret',
    }),
  ],
  ['PEM text', store('keystore', 'PEM', null, { key: node.key, certificates: node.certificate })],
  [
    'an encrypted key',
    store('keystore', 'PEM', null, { key: locked, certificates: node.certificate, keyPassword: 'key-secret' }),
  ],
  ['a PKCS12 file', store('keystore', 'PKCS12', modern, { password: 'store-secret' })],
  [
    'an old PKCS12 file that is called JKS, as Java allows',
    store('keystore', 'JKS', old, { password: 'store-secret' }),
  ],
])('a certificate is read from %s', async (_what, keystore) => {
  expect(await subjectFrom(keystore)).toBe('O=Example\nCN=node-1')
})

test('the trusted certificates are read from a PEM file, a .cer file of Windows, and a PKCS12 file of keytool', async () => {
  const keystore = store('keystore', 'PEM', node.path)
  const trusts = [
    store('truststore', 'PEM', ca.path),
    store('truststore', 'PEM', at('authority.cer')),
    store('truststore', 'PKCS12', fixture('keytool-truststore.p12'), { password: 'secret-1' }),
  ]
  for (const trust of trusts) {
    const { options } = await readKeyMaterial(tlsSettings(keystore, trust))
    expect(options.ca).toEqual([expect.stringContaining('BEGIN CERTIFICATE')])
  }
})

describe('startup fails with an error that names the setting', () => {
  const pem = store('keystore', 'PEM', node.path)
  test.each([
    [
      store('keystore', 'PEM', at('nothing.pem')),
      null,
      /^ssl\.keystore\.location=.*nothing\.pem: it cannot be read/,
      'Check the path',
    ],
    [store('keystore', 'PEM', modern), null, /it is not a PEM file/, 'ssl.keystore.type=PKCS12'],
    [store('keystore', 'JKS', node.path), null, /it is a PEM file/, 'ssl.keystore.type=PEM'],
    [
      store('keystore', 'PKCS12', modern, { password: 'wrong' }),
      null,
      /cannot be opened as a PKCS12 file/,
      'ssl.keystore.password',
    ],
    [store('keystore', 'PKCS12', modern), null, /cannot be opened as a PKCS12 file/, 'ssl.keystore.password'],
    [store('keystore', 'PEM', at('mixed.pem')), null, /the private key does not belong/, 'first'],
    [store('keystore', 'PEM', at('no-key.pem')), null, /it has no private key/, 'PRIVATE KEY'],
    [store('keystore', 'PEM', at('no-certificate.pem')), null, /it has no certificate/, 'CERTIFICATE'],
    [
      store('keystore', 'PEM', null, { key: locked, certificates: node.certificate }),
      null,
      /^ssl\.keystore\.key: its private key cannot be read/,
      'ssl.key.password',
    ],
    [
      pem,
      store('truststore', 'JKS', fixture('keytool-truststore.jks')),
      /^ssl\.truststore\.location=.*it is a JKS file/,
      'keytool -importkeystore -srckeystore',
    ],
    [pem, store('truststore', 'JKS', at('authority.cer')), /it is a single certificate/, 'ssl.truststore.type=PEM'],
    [
      pem,
      store('truststore', 'PEM', `${node.path}.key`),
      /^ssl\.truststore\.location=.*it has no certificate/,
      'CERTIFICATE',
    ],
  ])('%o %o', async (keystore, truststore, message, fix) => {
    const failure = await readKeyMaterial(tlsSettings(keystore, truststore)).catch((error: unknown) => error)
    expect(failure).toMatchObject({
      code: 'CONFIG_INVALID',
      message: expect.stringMatching(message),
      fix: expect.stringContaining(fix),
    })
    expect(String(failure)).not.toMatch(/secret|BEGIN/)
  })

  test('for an unknown cipher suite', async () => {
    const cipherSuites = { key: 'ssl.cipher.suites', value: 'TLS_AES_256_GCM_SHA384,TLS_RSA_WITH_RC4_128_MD5' }
    const read = readKeyMaterial(tlsSettings(pem, null, { cipherSuites }))
    await expect(read).rejects.toThrow('ssl.cipher.suites: there is no cipher suite TLS_RSA_WITH_RC4_128_MD5')
  })
})

test("cipher suites use Kafka's names", async () => {
  const value =
    'TLS_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA384'
  const settings = tlsSettings(store('keystore', 'PEM', node.path), null, {
    cipherSuites: { key: 'ssl.cipher.suites', value },
  })
  const { options } = await readKeyMaterial(settings)
  expect(options.ciphers).toBe(
    'TLS_AES_256_GCM_SHA384:ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-CHACHA20-POLY1305:ECDHE-RSA-AES256-SHA384',
  )
})
