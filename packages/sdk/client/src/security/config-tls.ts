import { readFile } from 'node:fs/promises'
import { getCiphers } from 'node:tls'
import { commandText, pemText } from '@millrace/base'
import { derCertificate, readPkcs12 } from '@millrace/certificates'
import type { ClientSettings } from './options.ts'
import { hasCertificate, NO_CERTIFICATE, type TlsOptions } from './tls.ts'

/** The magic bytes of a Java keystore (JKS). */
const JKS = Buffer.from('feedfeed', 'hex')

/**
 * Reads a client's `ssl.…` settings. The format of a file is detected from its content, so `ssl.keystore.type` is not
 * needed.
 */
export async function tlsFrom(settings: ClientSettings): Promise<TlsOptions> {
  const checksName = !settings.has('ssl.endpoint.identification.algorithm')
  return {
    ...(await readTruststore(settings)),
    ...(await readKeystore(settings)),
    ...versions(settings),
    ...ciphers(settings),
    // Only an empty value disables hostname verification.
    ...(!checksName && settings.get('ssl.endpoint.identification.algorithm') === null && { checkName: false }),
  }
}

interface Store {
  readonly key: string | null
  readonly certificates: string
}

async function readTruststore(settings: ClientSettings): Promise<TlsOptions> {
  const inline = settings.get('ssl.truststore.certificates')
  const ca = inline === null ? (await readStore(settings, 'truststore'))?.certificates : pemText(inline)
  if (ca === undefined) return {}
  // Java trusts every certificate in a truststore, also an intermediate CA without its root.
  if (hasCertificate(ca)) return { ca, allowPartialTrustChain: true }
  const name = inline === null ? locationKey(settings, 'truststore') : 'ssl.truststore.certificates'
  throw settings.invalid(name, ...NO_CERTIFICATE)
}

async function readKeystore(settings: ClientSettings): Promise<TlsOptions> {
  const key = settings.get('ssl.keystore.key')
  const chain = settings.get('ssl.keystore.certificate.chain')
  const passphrase = settings.get('ssl.key.password')
  const withPassphrase = passphrase === null ? {} : { passphrase }
  if (key !== null && chain !== null) return { key: pemText(key), cert: pemText(chain), ...withPassphrase }
  if (key !== null || chain !== null)
    throw settings.invalid(
      key === null ? 'ssl.keystore.key' : 'ssl.keystore.certificate.chain',
      'is missing',
      'A client certificate needs both ssl.keystore.key and ssl.keystore.certificate.chain.',
    )
  const store = await readStore(settings, 'keystore')
  if (store === null) return {}
  if (store.key === null)
    throw settings.invalid('ssl.keystore.location', 'has no private key', 'Add the private key to the keystore.')
  return { key: store.key, cert: store.certificates, ...withPassphrase }
}

/** Returns the setting that names the file. librdkafka calls the truststore `ssl.ca.location`. */
function locationKey(settings: ClientSettings, kind: 'truststore' | 'keystore'): string {
  const key = `ssl.${kind}.location`
  return kind === 'truststore' && settings.get(key) === null ? 'ssl.ca.location' : key
}

async function readStore(settings: ClientSettings, kind: 'truststore' | 'keystore'): Promise<Store | null> {
  const name = locationKey(settings, kind)
  const path = settings.get(name)
  if (path === null) return null
  let file: Buffer
  try {
    file = await readFile(path)
  } catch (error) {
    throw settings.invalid(name, `cannot be read: ${(error as Error).message}`, 'Check the path.')
  }
  if (file.subarray(0, 4).equals(JKS))
    throw settings.invalid(
      name,
      `(${path}) is a JKS file, a format that only Java reads`,
      `Convert it: keytool -importkeystore -srckeystore ${commandText(path)} -destkeystore ${commandText(`${path.replace(/\.jks$/, '')}.p12`)} -deststoretype PKCS12`,
    )
  const text = pemText(file)
  if (text.includes('-----BEGIN '))
    return { key: /-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text) ? text : null, certificates: text }
  const single = derCertificate(file)
  if (single !== null) return { key: null, certificates: single }
  try {
    const { key, certificates } = readPkcs12(file, settings.get(`ssl.${kind}.password`) ?? '')
    return { key, certificates: certificates.join('') }
  } catch {
    throw settings.invalid(
      name,
      `(${path}) cannot be read as PEM, and not as PKCS12 with ssl.${kind}.password`,
      'Check the password and the format of the file.',
    )
  }
}

const VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const

function versions(settings: ClientSettings): TlsOptions {
  const names = parseList(settings.get('ssl.enabled.protocols'))
  if (names.length === 0) return {}
  const enabled = VERSIONS.filter((version) => names.includes(version))
  const [minVersion, maxVersion] = [enabled[0], enabled.at(-1)]
  if (minVersion !== undefined && maxVersion !== undefined) return { minVersion, maxVersion }
  throw settings.invalid('ssl.enabled.protocols', `has no supported version`, `Use ${VERSIONS.join(',')}.`)
}

function ciphers(settings: ClientSettings): TlsOptions {
  const names = parseList(settings.get('ssl.cipher.suites'))
  const known = new Set(getCiphers().map((name) => name.toUpperCase()))
  const found = names.map((name) => {
    const ours = known.has(name) ? name : openSslName(name)
    if (known.has(ours)) return ours
    throw settings.invalid('ssl.cipher.suites', `has ${name}, which is not supported`, 'Remove it from the list.')
  })
  return found.length === 0 ? {} : { ciphers: found.join(':') }
}

/**
 * Converts Java's IANA cipher name to OpenSSL's, e.g. TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 to
 * ECDHE-RSA-AES256-GCM-SHA384.
 */
function openSslName(name: string): string {
  return name
    .replace(/^TLS_/, '')
    .replace(/(^|_)WITH_/, '_')
    .replace(/^RSA_/, '')
    .replace(/AES_(128|256)(_CBC)?/, 'AES$1')
    .replace(/(CHACHA20_POLY1305)_SHA256/, '$1')
    .replaceAll('_', '-')
}

/** The non-empty elements of a comma-separated setting. */
export function parseList(text: string | null): readonly string[] {
  return (text ?? '')
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '')
}
