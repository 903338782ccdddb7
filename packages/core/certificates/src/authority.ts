import { createPrivateKey, generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto'
import { isIP, isIPv6 } from 'node:net'
import type { asn1, pki } from 'node-forge'
import { derBytes, loadForge } from './forge.ts'
import { readSubjectName } from './subject.ts'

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
/** The signature algorithm for each type of CA key, as DER: sha256WithRSAEncryption and ecdsa-with-SHA256. */
const SIGNATURES: Readonly<Record<string, string>> = {
  rsa: '300d06092a864886f70d01010b0500',
  ec: '300a06082a8648ce3d040302',
}
/** The positions of fields in the signed part of a certificate (RFC 5280, section 4.1). */
const FIELDS = { signature: 2, issuer: 3, subject: 5 }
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

/** Creates a key and its certificate. Without an issuer, the result is a self-signed CA certificate. */
function issueKeyPair(subject: Subject, issuer: KeyPair | null): KeyPair {
  const { name, hosts = [], days = DAYS, from = new Date() } = subject
  if (!NAME.test(name)) throw new RangeError(`"${name}" is not a valid certificate name`)
  const { publicKey, privateKey: key } = generateKeyPairSync('rsa', {
    modulusLength: RSA_BITS,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  })
  const { pki, asn1 } = loadForge()
  const draft = pki.createCertificate()
  draft.publicKey = pki.publicKeyFromPem(publicKey)
  // The first digit makes the number positive, without leading zeros.
  draft.serialNumber = `4${randomBytes(16).toString('hex').slice(1)}`
  draft.validity.notBefore = new Date(from.getTime() - BACKDATE_MS)
  draft.validity.notAfter = new Date(from.getTime() + days * DAY_MS)
  // Despite its name and its declared type, this field holds the type of the string.
  const valueTagClass = asn1.Type.UTF8 as unknown as asn1.Class
  draft.setSubject([{ name: 'commonName', value: name, valueTagClass }])
  draft.setExtensions(issuer === null ? CA_EXTENSIONS : leafExtensions(hosts, issuer))
  return { certificate: signCertificate(draft, issuer ?? { key, certificate: null }), key }
}

const CA_EXTENSIONS = [
  { name: 'basicConstraints', critical: true, cA: true },
  { name: 'keyUsage', critical: true, keyCertSign: true, cRLSign: true },
  { name: 'subjectKeyIdentifier' },
  { name: 'authorityKeyIdentifier', keyIdentifier: true },
]

function leafExtensions(hosts: readonly string[], issuer: KeyPair): object[] {
  const keyIdentifier = readKeyIdentifier(issuer.certificate)
  return [
    { name: 'basicConstraints', critical: true },
    { name: 'keyUsage', critical: true, digitalSignature: true, keyEncipherment: true },
    { name: 'extKeyUsage', serverAuth: true, clientAuth: true },
    ...(hosts.length === 0 ? [] : [{ name: 'subjectAltName', altNames: hosts.map(alternativeName) }]),
    { name: 'subjectKeyIdentifier' },
    ...(keyIdentifier === null ? [] : [{ name: 'authorityKeyIdentifier', keyIdentifier }]),
  ]
}

function alternativeName(host: string): object {
  if (isIP(host) === 0) return { type: 2, value: host }
  // `URL` converts a trailing IPv4 part of an IPv6 address to the hex groups that node-forge needs.
  return { type: 7, ip: isIPv6(host) ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host }
}

/** Returns the identifier of a CA's key, if it has one. Tools compute it in different ways, so it must be copied. */
function readKeyIdentifier(certificate: string): string | null {
  const { asn1, pki, util } = loadForge()
  const [signed] = asn1.fromDer(new X509Certificate(certificate).raw.toString('latin1')).value as [asn1.Asn1]
  const last = (signed.value as asn1.Asn1[]).at(-1) as asn1.Asn1
  const extensions = last.tagClass === asn1.Class.CONTEXT_SPECIFIC ? pki.certificateExtensionsFromAsn1(last) : []
  const hex = extensions.find(({ name }) => name === 'subjectKeyIdentifier')?.subjectKeyIdentifier
  return hex === undefined ? null : util.hexToBytes(hex)
}

/** Signs with `node:crypto`, because node-forge can sign only with RSA keys. */
function signCertificate(draft: pki.Certificate, issuer: { key: string; certificate: string | null }): string {
  const { asn1, pki, util } = loadForge()
  const key = createPrivateKey(issuer.key)
  const hex = SIGNATURES[key.asymmetricKeyType ?? '']
  if (hex === undefined) throw new RangeError(`a key of type ${key.asymmetricKeyType} cannot sign certificates`)
  const algorithm = asn1.fromDer(util.hexToBytes(hex))
  draft.siginfo.algorithmOid = pki.oids['sha256WithRSAEncryption'] as string
  const signed = pki.getTBSCertificate(draft)
  const fields = signed.value as asn1.Asn1[]
  fields[FIELDS.signature] = algorithm
  // The issuer name is copied byte for byte, because some implementations compare names that way.
  fields[FIELDS.issuer] =
    issuer.certificate === null
      ? (fields[FIELDS.subject] as asn1.Asn1)
      : asn1.fromDer(readSubjectName(new X509Certificate(issuer.certificate).raw).raw.toString('latin1'))
  const bits = `\0${sign('sha256', derBytes(signed), key).toString('latin1')}`
  const signature = asn1.create(asn1.Class.UNIVERSAL, asn1.Type.BITSTRING, false, bits)
  const certificate = asn1.create(asn1.Class.UNIVERSAL, asn1.Type.SEQUENCE, true, [signed, algorithm, signature])
  return new X509Certificate(derBytes(certificate)).toString()
}
