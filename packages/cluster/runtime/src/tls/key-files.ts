import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { SecureContextOptions, Server } from 'node:tls'
import { MillraceError, type NamedValue, pemText, type TlsSettings, type TlsStore } from '@millrace/base'
import { derCertificate, openSslCipher, readStore, type StoreContent } from '@millrace/certificates'

/** The keys and certificates of a listener. */
export interface KeyMaterial {
  readonly options: SecureContextOptions
  readonly certificate: X509Certificate
  /** The certificate chain that the listener presents. */
  readonly chain: readonly X509Certificate[]
}

const CERTIFICATE = /-----BEGIN (?:TRUSTED )?CERTIFICATE-----[^-]+-----END (?:TRUSTED )?CERTIFICATE-----/g
const CERTIFICATE_BEGIN = /-----BEGIN (?:TRUSTED )?CERTIFICATE-----/g
const PRIVATE_KEY = /-----BEGIN (?:[A-Z]+ )?PRIVATE KEY-----[^]+?-----END (?:[A-Z]+ )?PRIVATE KEY-----/

/**
 * Reads a listener's keystore and truststore. If either is unusable, throws a `MillraceError` that names the setting.
 */
export async function readKeyMaterial(settings: TlsSettings): Promise<KeyMaterial> {
  const { keystore, truststore, versions } = settings
  const { key, passphrase, certificates } = await readKeystore(keystore)
  const chain = certificates.map((pem) => parseCertificate(pem, contentSetting(keystore)))
  const certificate = chain[0] as X509Certificate
  const privateKey = parseKey(key, passphrase, keystore)
  if (!certificate.checkPrivateKey(privateKey))
    throw invalid(
      contentSetting(keystore),
      'the private key does not belong to the first certificate',
      "Put the node's certificate first, followed by its CA chain.",
    )
  const options: SecureContextOptions = {
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    cert: certificates.join('\n'),
    minVersion: versions.includes('TLSv1.2') ? 'TLSv1.2' : 'TLSv1.3',
    maxVersion: versions.includes('TLSv1.3') ? 'TLSv1.3' : 'TLSv1.2',
    // Trust every certificate in the truststore, as Java does. By default, OpenSSL trusts only self-signed ones, and
    // only one of those that have the same subject.
    allowPartialTrustChain: true,
  }
  if (truststore !== null) options.ca = [...(await readTruststore(truststore))]
  if (settings.cipherSuites !== null) options.ciphers = cipherList(settings.cipherSuites)
  return { options, certificate, chain }
}

/** The files that must be watched for changes. */
export function watchedFiles({ keystore, truststore }: TlsSettings): readonly string[] {
  return [keystore, truststore].flatMap((store) => store?.location?.value ?? [])
}

interface Keystore {
  readonly key: string
  readonly passphrase: string | undefined
  readonly certificates: readonly string[]
}

async function readKeystore(store: TlsStore): Promise<Keystore> {
  const setting = contentSetting(store)
  if (store.type !== 'PEM') {
    const { key, certificates } = await readBinaryStore(store)
    if (key === null || certificates.length === 0)
      throw invalid(setting, 'it has no private key with a certificate', 'Export both into one PKCS12 file.')
    return { key, passphrase: undefined, certificates }
  }
  const file = await readPem(store.location)
  const [key] = PRIVATE_KEY.exec(file ?? pemText(store.key?.value ?? '')) ?? []
  if (key === undefined)
    throw invalid(
      store.key ?? setting,
      'it has no private key',
      'It must contain a PEM block that begins with -----BEGIN PRIVATE KEY-----.',
    )
  const certificates = extractCertificates(
    file ?? pemText(store.certificates?.value ?? ''),
    store.certificates ?? setting,
  )
  return { key, passphrase: store.keyPassword?.value, certificates }
}

async function readTruststore(store: TlsStore): Promise<readonly string[]> {
  const setting = contentSetting(store)
  if (store.type === 'PEM')
    return extractCertificates((await readPem(store.location)) ?? pemText(store.certificates?.value ?? ''), setting)
  const { certificates } = await readBinaryStore(store)
  if (certificates.length > 0) return certificates
  throw invalid(
    setting,
    'it has no certificates',
    'Add the certificate of the CA that signs the certificates of clients and nodes.',
  )
}

async function readBinaryStore(store: TlsStore): Promise<StoreContent> {
  const location = contentSetting(store)
  const file = await readStoreFile(location)
  const typeKey = location.key.replace('.location', '.type')
  if (file.includes('-----BEGIN ')) throw invalid(location, 'it is a PEM file', `Write ${typeKey}=PEM.`)
  if (derCertificate(file) !== null) throw invalid(location, 'it is a single certificate', `Set ${typeKey}=PEM.`)
  try {
    const prefix = location.key.replace('.location', '')
    return readStore(file, { path: location.value, password: store.password?.value ?? '', prefix })
  } catch (error) {
    const { message, fix } = error as MillraceError
    throw invalid(location, `it ${message}`, fix as string)
  }
}

async function readPem(location: NamedValue | null): Promise<string | null> {
  if (location === null) return null
  const file = await readStoreFile(location)
  const text = derCertificate(file) ?? pemText(file)
  if (text.includes('-----BEGIN ')) return text
  throw invalid(
    location,
    'it is not a PEM file',
    `If it is a PKCS12 file, set ${location.key.replace('.location', '.type')}=PKCS12.`,
  )
}

async function readStoreFile(location: NamedValue): Promise<Buffer> {
  try {
    return await readFile(location.value)
  } catch (error) {
    throw invalid(
      location,
      `it cannot be read: ${(error as Error).message}`,
      'Check the path and the permissions of the file.',
    )
  }
}

function extractCertificates(text: string, setting: NamedValue): readonly string[] {
  const found = text.match(CERTIFICATE) ?? []
  if (found.length < (text.match(CERTIFICATE_BEGIN) ?? []).length)
    throw invalid(setting, 'one of its certificates is incomplete', 'Copy the file again.')
  if (found.length > 0) return found.map((pem) => parseCertificate(pem, setting).toString())
  throw invalid(
    setting,
    'it has no certificate',
    'It must contain a PEM block that begins with -----BEGIN CERTIFICATE-----.',
  )
}

function parseCertificate(pem: string, setting: NamedValue): X509Certificate {
  try {
    return new X509Certificate(pem)
  } catch (error) {
    throw invalid(setting, `it has a certificate that cannot be read: ${(error as Error).message}`, 'Export it again.')
  }
}

function parseKey(key: string, passphrase: string | undefined, store: TlsStore): ReturnType<typeof createPrivateKey> {
  try {
    return createPrivateKey({ key, ...(passphrase === undefined ? {} : { passphrase }) })
  } catch (error) {
    const setting = store.key ?? contentSetting(store)
    const passwordKey = setting.key.replace(/ssl\..*$/, 'ssl.key.password')
    throw invalid(setting, `its private key cannot be read: ${(error as Error).message}`, `Check ${passwordKey}.`)
  }
}

function cipherList({ key, value }: NamedValue): string {
  return value
    .split(',')
    .map((part) => part.trim())
    .map((name) => {
      const cipher = openSslCipher(name)
      if (cipher === null)
        throw new MillraceError('CONFIG_INVALID', `${key}: there is no cipher suite ${name}.`, {
          fix: 'Use names such as TLS_AES_256_GCM_SHA384, or remove the setting.',
        })
      return cipher
    })
    .join(':')
}

/**
 * Returns the setting that supplies the content of a keystore or truststore. The setting holds either a file path or
 * the content itself, which must be kept secret.
 */
function contentSetting({ location, certificates, key }: TlsStore): NamedValue {
  return location ?? certificates ?? (key as NamedValue)
}

function invalid({ key, value }: NamedValue, problem: string, fix: string): MillraceError {
  const what = key.endsWith('.location') ? `${key}=${value}` : key
  return new MillraceError('CONFIG_INVALID', `${what}: ${problem}.`, { fix })
}

type ServerWithContext = Server & { readonly _sharedCreds?: { context: { setAllowPartialTrustChain?(): void } } }

/** Applies the option of this name, which Node's server does not pass on to its context. */
export function allowPartialTrustChain(server: Server): void {
  const { _sharedCreds: credentials } = server as ServerWithContext
  credentials?.context.setAllowPartialTrustChain?.()
}
