import { createHash, type KeyObject, randomBytes, sign, type X509Certificate } from 'node:crypto'
import { isIPv4, isIPv6 } from 'node:net'
import { der, type DerValue, objectId, readChildren, pem, readDer, TAG } from './der.ts'

/** The contents of a new certificate. */
export interface CertificateContent {
  readonly name: string
  /** Host names and IP addresses. */
  readonly hosts: readonly string[]
  readonly from: Date
  readonly until: Date
  readonly publicKey: KeyObject
}

/** The issuer of a certificate. */
export interface Signer {
  readonly key: KeyObject
  /** The issuer's certificate, or null when a CA signs its own certificate. */
  readonly certificate: X509Certificate | null
}

/** The signature algorithm for each key type. */
const SIGNATURES: Readonly<Record<string, Buffer>> = {
  rsa: der(TAG.sequence, objectId('1.2.840.113549.1.1.11'), der(TAG.null)),
  ec: der(TAG.sequence, objectId('1.2.840.10045.4.3.2')),
}

/** Creates a certificate (RFC 5280) as PEM text. */
export function signCertificate(content: CertificateContent, { key, certificate }: Signer): string {
  const algorithm = SIGNATURES[key.asymmetricKeyType ?? '']
  if (algorithm === undefined) throw new RangeError(`a key of type ${key.asymmetricKeyType} cannot sign certificates`)
  const subject = der(TAG.sequence, der(TAG.set, der(TAG.sequence, objectId('2.5.4.3'), utf8(content.name))))
  const publicKey = content.publicKey.export({ type: 'spki', format: 'der' })
  const isCa = certificate === null
  const issuerKey = isCa ? publicKey : certificate.publicKey.export({ type: 'spki', format: 'der' })
  const fields = der(
    TAG.sequence,
    part(0, der(TAG.integer, Buffer.of(2))),
    der(TAG.integer, serialNumber()),
    algorithm,
    // The issuer name is copied byte for byte, because some implementations compare names that way.
    isCa ? subject : readSubjectName(certificate.raw).raw,
    der(TAG.sequence, time(content.from), time(content.until)),
    subject,
    publicKey,
    part(3, der(TAG.sequence, ...extensions(content.hosts, { isCa, publicKey, issuerKey }))),
  )
  const signature = sign('sha256', fields, key)
  return pem('CERTIFICATE', der(TAG.sequence, fields, algorithm, bitString(0, signature)))
}

/** The name of the subject in a certificate. */
export function readSubjectName(certificate: Uint8Array): DerValue {
  const [signed] = readChildren(readDer(certificate))
  const fields = readChildren(signed as DerValue)
  // Version 1 certificates have no version field, so their subject comes one field earlier.
  return fields[fields[0]?.tag === 0xa0 ? 5 : 4] as DerValue
}

/** Returns a random serial number that is positive and has no leading zeros. */
function serialNumber(): Buffer {
  const bytes = randomBytes(16)
  bytes[0] = ((bytes[0] as number) & 0x3f) | 0x40
  return bytes
}

interface Keys {
  readonly isCa: boolean
  readonly publicKey: Buffer
  readonly issuerKey: Buffer
}

function extensions(hosts: readonly string[], { isCa, publicKey, issuerKey }: Keys): readonly Buffer[] {
  const ids = [
    extension('2.5.29.14', der(TAG.octetString, keyIdentifier(publicKey))),
    extension('2.5.29.35', der(TAG.sequence, Buffer.concat([Buffer.of(0x80, 20), keyIdentifier(issuerKey)]))),
  ]
  if (isCa)
    return [
      extension('2.5.29.19', der(TAG.sequence, TRUE), 'critical'),
      // Key usage: keyCertSign and cRLSign.
      extension('2.5.29.15', bitString(1, Buffer.of(0b0000_0110)), 'critical'),
      ...ids,
    ]
  return [
    extension('2.5.29.19', der(TAG.sequence), 'critical'),
    // Key usage: digitalSignature and keyEncipherment.
    extension('2.5.29.15', bitString(5, Buffer.of(0b1010_0000)), 'critical'),
    extension('2.5.29.37', der(TAG.sequence, objectId('1.3.6.1.5.5.7.3.1'), objectId('1.3.6.1.5.5.7.3.2'))),
    ...(hosts.length === 0 ? [] : [extension('2.5.29.17', der(TAG.sequence, ...hosts.map(hostName)))]),
    ...ids,
  ]
}

const TRUE = der(TAG.boolean, Buffer.of(0xff))

function extension(id: string, value: Buffer, critical?: 'critical'): Buffer {
  return der(TAG.sequence, objectId(id), ...(critical === undefined ? [] : [TRUE]), der(TAG.octetString, value))
}

/** Computes the key identifier, which links a certificate to the CA key that signed it (RFC 5280, section 4.2.1.2). */
function keyIdentifier(publicKey: Buffer): Buffer {
  const [, key] = readChildren(readDer(publicKey))
  return createHash('sha1')
    .update((key as DerValue).content.subarray(1))
    .digest()
}

function hostName(host: string): Buffer {
  if (isIPv4(host)) return der(0x87, Buffer.from(host.split('.').map(Number)))
  return isIPv6(host) ? der(0x87, ipv6Bytes(host)) : der(0x82, Buffer.from(host, 'latin1'))
}

function ipv6Bytes(host: string): Buffer {
  // `URL` normalizes the IPv6 address, converting any trailing IPv4 part to hex groups.
  const [before = '', after] = new URL(`http://[${host}]`).hostname.slice(1, -1).split('::')
  const [first, last] = [before, after ?? ''].map((text) => (text === '' ? [] : text.split(':')))
  const [start = [], end = []] = [first, last]
  const groups = [...start, ...Array<string>(8 - start.length - end.length).fill('0'), ...end]
  return Buffer.from(groups.map((group) => group.padStart(4, '0')).join(''), 'hex')
}

/** Encodes a certificate time. The year has two digits before 2050, and four from then on. */
function time(date: Date): Buffer {
  const text = date.toISOString().replace(/\.\d+|[-:T]/g, '')
  return date.getUTCFullYear() < 2050 ? der(0x17, Buffer.from(text.slice(2))) : der(0x18, Buffer.from(text))
}

function utf8(text: string): Buffer {
  return der(TAG.utf8String, Buffer.from(text))
}

function part(number: number, content: Buffer): Buffer {
  return der(0xa0 + number, content)
}

/** A BIT STRING whose last `unused` bits do not count. */
function bitString(unused: number, content: Buffer): Buffer {
  return der(TAG.bitString, Buffer.of(unused), content)
}
