import { execFileSync, execSync, spawnSync } from 'node:child_process'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { MillraceError } from '@millrace/base'
import { afterAll, describe, expect, it } from 'vitest'
import { createCa, loadCa, readStore, type StoreContent } from '../src/index.ts'

const FIXTURES = join(import.meta.dirname, 'stores')
const STORES = readdirSync(FIXTURES).filter((name) => name.endsWith('.p12'))
const UNREADABLE = ['java-rc2-128.p12', 'openssl-2-keys.p12', 'openssl-umlaut.p12']
const PASSWORD = 'pass-word'
const OTHER_PASSWORDS: Readonly<Record<string, string>> = {
  'openssl-no-password.p12': '',
  'openssl-umlaut.p12': 'päss-wörd €',
  'openssl-1-umlaut.p12': 'päss-wörd €',
}
const hasOpenSsl3 = String(spawnSync('openssl', ['version']).stdout).startsWith('OpenSSL 3')
const hasKeytool = spawnSync('keytool', ['-help']).status === 0

const directory = mkdtempSync(join(tmpdir(), 'millrace stores-'))
afterAll(() => rmSync(directory, { recursive: true }))
const at = (name: string): string => join(directory, name)
const sh = (command: string): string => execSync(command, { cwd: directory, stdio: 'pipe', encoding: 'utf8' })
const passwordOf = (name: string): string => OTHER_PASSWORDS[name] ?? PASSWORD

function read(path: string, password: string, file = readFileSync(path)): StoreContent {
  return readStore(file, { path, password, prefix: 'ssl.keystore' })
}

function refusal(...args: Parameters<typeof read>): MillraceError {
  try {
    read(...args)
  } catch (error) {
    return error as MillraceError
  }
  throw new Error('the file was read')
}

describe('a PKCS12 file of keytool or openssl', () => {
  it.runIf(hasOpenSsl3)('keeps the bytes of a certificate that is signed with RSA-PSS', () => {
    const pss = '-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:20'
    sh(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=node ${pss} -keyout pss.key -out pss.crt`)
    sh(`openssl pkcs12 -export -in pss.crt -inkey pss.key -passout pass:${PASSWORD} -out pss.p12`)
    expect(read(at('pss.p12'), PASSWORD).certificates).toEqual([readFileSync(at('pss.crt'), 'utf8')])
  })

  it.each(STORES.filter((name) => !UNREADABLE.includes(name)))('is read: %s', (name) => {
    const { key, certificates } = read(join(FIXTURES, name), passwordOf(name))
    const [first = '', ...others] = certificates
    const certificate = new X509Certificate(first)
    expect(certificate.subject).toBe('CN=node')
    expect(certificate.verify(certificate.publicKey)).toBe(true)
    expect(key === null).toBe(name.includes('trusted'))
    expect(key === null || certificate.checkPrivateKey(createPrivateKey(key))).toBe(true)
    expect(others).toHaveLength(/openssl-(?!trusted|.*umlaut|no-password)/.test(name) ? 1 : 0)
  })

  it.runIf(hasOpenSsl3).each(UNREADABLE)('is refused with the command that converts it: %s', (name) => {
    copyFileSync(join(FIXTURES, name), at(name))
    const command = refusal(at(name), passwordOf(name)).fix?.replace(/.*: openssl/, 'openssl')
    sh(`${command} -passin 'pass:${passwordOf(name)}'`)
    const pem = readFileSync(at(name.replace('.p12', '.pem')))
    expect(new X509Certificate(pem).checkPrivateKey(createPrivateKey(pem))).toBe(true)
  })

  it.each(STORES.filter((name) => !/plain|none/.test(name)))('is refused with another password: %s', (name) => {
    expect(refusal(join(FIXTURES, name), 'other')).toMatchObject({
      message: expect.stringContaining('the password is wrong') as string,
      fix: 'Check ssl.keystore.password.',
    })
  })

  it('is rejected if it is truncated', () => {
    const file = readFileSync(join(FIXTURES, 'java-8.p12'))
    for (let length = 0; length < file.length; length += 7)
      expect(refusal('keys.p12', PASSWORD, file.subarray(0, length)).fix).toContain('Check the format')
  })

  it
    .runIf(hasOpenSsl3)
    .each([
      'rsa:2048 -sha512',
      'rsa:2048 -sigopt rsa_padding_mode:pss',
      'ec -pkeyopt ec_paramgen_curve:P-384',
      'ed25519',
    ])('yields the certificate byte for byte, with the key %s', (key) => {
    sh(`openssl req -x509 -nodes -subj /CN=nöde -utf8 -keyout key.pem -out own.pem -newkey ${key}`)
    sh(`openssl pkcs12 -export -inkey key.pem -in own.pem -out own.p12 -passout pass:${PASSWORD}`)
    expect(read(at('own.p12'), PASSWORD).certificates).toEqual([readFileSync(at('own.pem'), 'utf8')])
  })
})

it.runIf(hasKeytool)('a JKS file is refused with the command that converts it', () => {
  const passwords = `-storepass ${PASSWORD} -keypass ${PASSWORD}`
  sh(`keytool -genkeypair -alias node -dname CN=node -keyalg RSA -storetype JKS -keystore keys.jks ${passwords}`)
  const command = refusal(at('keys.jks'), PASSWORD).fix?.replace('Convert it: ', '')
  sh(`${command} -srcstorepass ${PASSWORD} -deststorepass ${PASSWORD}`)
  expect(read(at('keys.p12'), PASSWORD)).toMatchObject({ key: expect.any(String), certificates: [expect.any(String)] })
})

it.runIf(hasOpenSsl3 && hasKeytool).each([
  ['its own CA', null],
  ['an EC CA', '-newkey ec -pkeyopt ec_paramgen_curve:P-256'],
  ['a CA with an unusual key identifier', '-newkey rsa:2048 -addext subjectKeyIdentifier=0102030405'],
])('OpenSSL and Java accept a certificate that Millrace issues under %s', (_, options) => {
  if (options !== null)
    sh(
      `openssl req -x509 -nodes -subj /C=DE/O=Büro/CN=CA -utf8 -keyout ca.key -out ca.pem ${options} -addext keyUsage=critical,keyCertSign -addext authorityKeyIdentifier=none`,
    )
  const ca =
    options === null
      ? createCa({ name: 'Own CA' })
      : loadCa({ certificate: readFileSync(at('ca.pem'), 'utf8'), key: readFileSync(at('ca.key'), 'utf8') })
  const { certificate, key } = ca.issue({ name: 'node-1', hosts: ['kafka.example', '::1'] })
  writeFileSync(at('ca.pem'), ca.certificate)
  writeFileSync(at('node.pem'), key + certificate)
  expect(sh('openssl verify -x509_strict -purpose sslserver -verify_ip ::1 -CAfile ca.pem node.pem')).toContain('OK')
  // keytool accepts a certificate for its key only if the chain verifies.
  sh(`openssl pkcs12 -export -in node.pem -name node -out node.p12 -passout pass:${PASSWORD}`)
  writeFileSync(at('chain.pem'), certificate + ca.certificate)
  const store = `-alias node -keystore node.p12 -storepass ${PASSWORD}`
  sh(`keytool -importcert -noprompt -file chain.pem ${store}`)
  expect(read(at('node.p12'), PASSWORD)).toEqual({ key, certificates: [certificate, ca.certificate] })
})

it('node-forge is loaded only for a PKCS12 file', () => {
  const program = `
    import { X509Certificate } from 'node:crypto'
    import { readFileSync } from 'node:fs'
    import { createRequire } from 'node:module'
    import { derCertificate, formatSubject, readStore } from '../../src/index.ts'
    const isLoaded = () => Object.keys(createRequire(import.meta.url).cache).some((path) => path.includes('node-forge'))
    formatSubject(new X509Certificate(derCertificate(new X509Certificate(readFileSync('java.pem')).raw)))
    const before = isLoaded()
    readStore(readFileSync('java-17.p12'), { path: '', password: '${PASSWORD}', prefix: '' })
    process.stdout.write(String([before, isLoaded()]))`
  const args = ['--input-type=module', '-e', program]
  expect(execFileSync(process.execPath, args, { cwd: FIXTURES, encoding: 'utf8' })).toBe('false,true')
})
