import { readFile } from 'node:fs/promises'
import { type MillraceError, pemText } from '@millrace/base'
import { derCertificate, openSslCipher, readStore } from '@millrace/certificates'
import type { ClientSettings } from './options.ts'
import { hasCertificate, NO_CERTIFICATE, type TlsOptions } from './tls.ts'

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
  const ca = inline === null ? (await readStoreFile(settings, 'truststore'))?.certificates : pemText(inline)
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
  const store = await readStoreFile(settings, 'keystore')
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

async function readStoreFile(settings: ClientSettings, kind: 'truststore' | 'keystore'): Promise<Store | null> {
  const name = locationKey(settings, kind)
  const path = settings.get(name)
  if (path === null) return null
  let file: Buffer
  try {
    file = await readFile(path)
  } catch (error) {
    throw settings.invalid(name, `cannot be read: ${(error as Error).message}`, 'Check the path.')
  }
  const text = pemText(file)
  if (text.includes('-----BEGIN '))
    return { key: /-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text) ? text : null, certificates: text }
  const single = derCertificate(file)
  if (single !== null) return { key: null, certificates: single }
  try {
    const prefix = `ssl.${kind}`
    const { key, certificates } = readStore(file, { path, password: settings.get(`${prefix}.password`) ?? '', prefix })
    return { key, certificates: certificates.join('') }
  } catch (error) {
    const { message, fix } = error as MillraceError
    throw settings.invalid(name, `(${path}) ${message}`, fix as string)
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
  const found = names.map((name) => {
    const cipher = openSslCipher(name)
    if (cipher !== null) return cipher
    throw settings.invalid('ssl.cipher.suites', `has ${name}, which is not supported`, 'Remove it from the list.')
  })
  return found.length === 0 ? {} : { ciphers: found.join(':') }
}

/** The non-empty elements of a comma-separated setting. */
export function parseList(text: string | null): readonly string[] {
  return (text ?? '')
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '')
}
