import { type Address, MillraceError, pemText } from '@millrace/base'
import { formatSubject } from '@millrace/certificates'
import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { PassThrough } from 'node:stream'
import {
  type ConnectionOptions,
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
  // oxlint-disable-next-line no-restricted-imports -- it reads a certificate, and is never connected
  TLSSocket,
} from 'node:tls'

/**
 * The client's TLS options, including the trusted CAs. The options have the same meaning as in Node's `tls.connect`.
 */
export interface TlsOptions extends Pick<
  SecureContextOptions,
  | 'ca'
  | 'allowPartialTrustChain'
  | 'cert'
  | 'key'
  | 'pfx'
  | 'passphrase'
  | 'ciphers'
  | 'minVersion'
  | 'maxVersion'
  | 'crl'
  | 'ecdhCurve'
  | 'sigalgs'
  | 'secureProtocol'
  | 'secureOptions'
> {
  /** The name that the certificates of all brokers must have. Default: each broker's own host. */
  readonly servername?: string
  /** False disables hostname verification: any certificate from a trusted CA is accepted. Default true. */
  readonly checkName?: boolean
  /** False accepts every certificate, which allows man-in-the-middle attacks. Default true. */
  readonly rejectUnauthorized?: boolean
}

/**
 * Builds the options for each TLS connection. The options contain no private keys, so inspecting a socket cannot reveal
 * a key.
 */
export interface TlsConnector {
  /** Whether a client certificate is configured. */
  readonly hasCertificate: boolean
  /** Returns the client certificate's subject in the brokers' format, or null if there is no certificate. */
  subject(): string | null
  to(address: Address): ConnectionOptions
}

/** Reads the certificates once for all connections. Throws `MillraceError` CONFIG_INVALID if they cannot be used. */
export function tlsConnector(options: TlsOptions): TlsConnector {
  const { servername, checkName = true, rejectUnauthorized = true, ...certificates } = options
  const secureContext = buildSecureContext(certificates)
  let subject: string | null | undefined
  return {
    subject: () => (subject ??= ownSubject(secureContext)),
    hasCertificate: certificates.cert !== undefined || certificates.pfx !== undefined,
    to: ({ host }) => {
      const name = servername ?? host
      return {
        secureContext,
        rejectUnauthorized,
        // SNI does not allow an IP address.
        ...(isIP(name) === 0 ? { servername: name } : {}),
        ...(checkName ? {} : { checkServerIdentity: () => undefined }),
      }
    },
  }
}

/**
 * Returns the subject of the client's certificate. It uses an unconnected TLS socket, because Node offers no other way
 * to read a certificate that was loaded from PKCS12.
 */
function ownSubject(secureContext: SecureContext): string | null {
  const socket = new TLSSocket(new PassThrough(), { secureContext })
  const certificate = socket.getX509Certificate()
  socket.destroy()
  return certificate === undefined ? null : formatSubject(certificate)
}

function buildSecureContext(options: SecureContextOptions): ReturnType<typeof createSecureContext> {
  if (options.cert !== undefined && options.key === undefined)
    throw new MillraceError('CONFIG_INVALID', 'createClient: tls.cert needs its private key in tls.key')
  for (const ca of [options.ca ?? []].flat()) {
    const pem = pemText(ca)
    if (!pem.includes('-----BEGIN '))
      throw new MillraceError('CONFIG_INVALID', `createClient: tls.ca ${NO_PEM[0]}`, { fix: NO_PEM[1] })
    if (!hasCertificate(pem))
      throw new MillraceError('CONFIG_INVALID', `createClient: tls.ca ${NO_CERTIFICATE[0]}`, { fix: NO_CERTIFICATE[1] })
  }
  try {
    return createSecureContext({ ...options, ...readable(options) })
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    const known = PROBLEMS.find(([pattern]) => pattern.test(`${code} ${message}`))
    throw new MillraceError('CONFIG_INVALID', `createClient: ${known?.[1] ?? `tls is not valid: ${message}`}`, {
      fix: known?.[2] ?? 'Pass certificates and keys as the content of PEM files, or a PKCS12 keystore as tls.pfx.',
    })
  }
}

/**
 * Whether the first certificate in a PEM text is readable. Node silently ignores a `ca` entry without a certificate,
 * and stops reading an entry at a corrupt certificate. Without this check, the client could end up trusting no CA.
 */
export function hasCertificate(pem: string): boolean {
  const [first] = /-----BEGIN (TRUSTED )?CERTIFICATE-----[^-]+-----END \1?CERTIFICATE-----/.exec(pem) ?? []
  try {
    return first !== undefined && new X509Certificate(first).subject !== null
  } catch {
    return false
  }
}

export const NO_CERTIFICATE = [
  'has no readable certificate',
  'Pass the CA certificate, which begins with -----BEGIN CERTIFICATE-----.',
] as const

function readable({ ca, cert, key }: SecureContextOptions): SecureContextOptions {
  const each = (content: typeof ca) => (Array.isArray(content) ? content.map(pemText) : pemText(content ?? ''))
  return {
    ...(ca !== undefined && { ca: each(ca) }),
    ...(cert !== undefined && { cert: each(cert) }),
    // A key may also be an object with its own passphrase.
    ...((typeof key === 'string' || Buffer.isBuffer(key)) && { key: pemText(key) }),
  }
}

const NO_PEM = [
  'is not in PEM format',
  'Pass the content of the files, which begins with -----BEGIN, not their names.',
] as const

/**
 * Explanations for OpenSSL's certificate and key errors. The original error is omitted, because it may quote the input.
 */
const PROBLEMS: readonly (readonly [pattern: RegExp, problem: string, fix: string])[] = [
  [
    /KEY_VALUES_MISMATCH|key values mismatch/i,
    'tls.key does not match tls.cert',
    'Pass the private key with which the certificate was requested.',
  ],
  [
    /mac verify failure|BAD_DECRYPT|bad decrypt|BAD_PASSWORD|INTERRUPTED_OR_CANCELLED|interrupted or cancelled/i,
    'the private key cannot be decrypted with tls.passphrase',
    'Pass the password of the key, or of the PKCS12 keystore.',
  ],
  [/NO_START_LINE|no start line|PEM|DECODER routines::unsupported/i, `tls.cert or tls.key ${NO_PEM[0]}`, NO_PEM[1]],
  [
    /CA_MD_TOO_WEAK|EE_KEY_TOO_SMALL|KEY_TOO_SMALL/i,
    'the certificate in tls.cert has a key or a signature that is too weak',
    'Request a certificate with an RSA key of at least 2048 bits, or an EC key, and SHA-256.',
  ],
]
