import { createPrivateKey, createPublicKey, generateKeyPairSync, X509Certificate } from 'node:crypto'
import { signCertificate } from './certificate.ts'
import { TAG } from './der.ts'

export { readSubjectName } from './certificate.ts'
export { formatSubject } from './distinguished-name.ts'
export { readPkcs12 } from './pkcs12.ts'

/** A certificate and its private key, both as PEM text. The key is in PKCS #8 format, as Java requires. */
export interface KeyPair {
  readonly certificate: string
  readonly key: string
}

/** The subject and validity period of a certificate. */
export interface Subject {
  /**
   * The certificate's common name. It may contain only letters, digits, spaces, dots, hyphens and underscores, so that
   * it is easy to match in ACLs and principal mapping rules.
   */
  readonly name: string
  /** Host names and IP addresses of a server. */
  readonly hosts?: readonly string[]
  /** The validity period in days. Default: 825, the most that many clients accept for a server certificate. */
  readonly days?: number
  /** The start of the validity period. Default: now. */
  readonly from?: Date
}

/** A CA. Peers must have its certificate in their truststore. */
export interface CertificateAuthority extends KeyPair {
  issue(subject: Subject): KeyPair
}

const CA_DAYS = 3_650
const DAYS = 825
const DAY_MS = 86_400_000
/** How far certificates are backdated, because other machines' clocks may be behind. */
const BACKDATE_MS = 3_600_000
const RSA_BITS = 2_048
/**
 * A DER length field has several bytes if its first byte is at least this value. That is the case for every
 * certificate.
 */
const LONG_LENGTH = 0x81
const NAME = /^[\w][\w .-]*$/

/** Creates a CA with a new key. Throws `RangeError` for an invalid name. */
export function createCa({ days = CA_DAYS, ...subject }: Omit<Subject, 'hosts'>): CertificateAuthority {
  const pair = issueKeyPair({ ...subject, days }, null)
  return { ...pair, issue: (other) => issueKeyPair(other, pair) }
}

/** Loads a CA from its stored certificate and key. Throws if they cannot be read. */
export function loadCa(pair: KeyPair): CertificateAuthority {
  if (!new X509Certificate(pair.certificate).checkPrivateKey(createPrivateKey(pair.key)))
    throw new RangeError('the certificate and the key do not match')
  return { ...pair, issue: (subject) => issueKeyPair(subject, pair) }
}

/** Converts a single DER certificate, such as a `.cer` file from Windows, to PEM. Returns null for any other file. */
export function derCertificate(file: Uint8Array): string | null {
  // Check for DER first, because Node would also accept a PEM file and read only its first certificate.
  if (file[0] !== TAG.sequence || (file[1] ?? 0) < LONG_LENGTH) return null
  try {
    return new X509Certificate(file).toString()
  } catch {
    return null
  }
}

/** Creates a key and its certificate. Without an issuer, the result is a self-signed CA certificate. */
function issueKeyPair(subject: Subject, issuer: KeyPair | null): KeyPair {
  const { name, hosts = [], days = DAYS, from = new Date() } = subject
  if (!NAME.test(name)) throw new RangeError(`"${name}" is not a valid certificate name`)
  const { publicKey, privateKey: key } = generateKeyPairSync('rsa', {
    modulusLength: RSA_BITS,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  })
  const content = {
    name,
    hosts,
    from: new Date(from.getTime() - BACKDATE_MS),
    until: new Date(from.getTime() + days * DAY_MS),
    publicKey: createPublicKey(publicKey),
  }
  const signer = {
    key: createPrivateKey(issuer?.key ?? key),
    certificate: issuer === null ? null : new X509Certificate(issuer.certificate),
  }
  return { certificate: signCertificate(content, signer), key }
}
