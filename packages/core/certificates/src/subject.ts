import type { X509Certificate } from 'node:crypto'

/** An ASN.1 value (X.690). `raw` includes its tag and length. */
interface DerValue {
  readonly tag: number
  readonly content: Buffer
  readonly raw: Buffer
}

const VERSION_TAG = 0xa0
const BMP_STRING_TAG = 0x1e

/** The attribute keywords that Java uses, by OID. Java writes any other attribute as its OID and encoded value. */
const KEYWORDS: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC',
}

/**
 * Formats a certificate's subject as Java does (RFC 2253), such as `CN=node-1,OU=Messaging,O=Example`. Kafka's settings
 * and ACLs identify clients in this form. It includes the encoded values of some attributes, which Node does not offer.
 */
export function formatSubject({ raw, subject }: X509Certificate): string {
  try {
    return readValues(readSubjectName(raw).content).toReversed().map(relativeName).join(',')
  } catch {
    // Fall back to the subject as parsed by OpenSSL, which accepts more encodings than our parser. That text has one
    // name component per line, already escaped as required.
    return subject.split('\n').toReversed().join(',')
  }
}

function relativeName(set: DerValue): string {
  return readValues(set.content).map(attribute).join('+')
}

function attribute(pair: DerValue): string {
  const [type, value] = readValues(pair.content) as [DerValue, DerValue]
  const id = readObjectId(type)
  const keyword = KEYWORDS[id]
  return keyword === undefined
    ? `${id}=#${value.raw.toString('hex')}`
    : `${keyword}=${escapeValue(decodeString(value))}`
}

function decodeString({ tag, content }: DerValue): string {
  return tag === BMP_STRING_TAG ? Buffer.from(content).swap16().toString('utf16le') : content.toString('utf8')
}

function escapeValue(text: string): string {
  return text.replace(/[,=+<>#;"\\]|^ +| +$/g, (found) => found.replaceAll(/./gs, String.raw`\$&`))
}

/** The name of the subject in a certificate that Node has parsed. */
export function readSubjectName(certificate: Buffer): DerValue {
  const [whole] = readValues(certificate) as [DerValue]
  const [signed] = readValues(whole.content) as [DerValue]
  const fields = readValues(signed.content)
  // Version 1 certificates have no version field, so their subject comes one field earlier.
  return fields[fields[0]?.tag === VERSION_TAG ? 5 : 4] as DerValue
}

/** Splits consecutive values. Throws `RangeError` for a length that DER does not allow. */
function readValues(bytes: Buffer): readonly DerValue[] {
  const values: DerValue[] = []
  for (let at = 0; at < bytes.length;) {
    const first = bytes.readUInt8(at + 1)
    const start = at + 2 + (first < 0x80 ? 0 : first - 0x80)
    const end = start + (first < 0x80 ? first : bytes.readUIntBE(at + 2, first - 0x80))
    values.push({ tag: bytes.readUInt8(at), content: bytes.subarray(start, end), raw: bytes.subarray(at, end) })
    at = end
  }
  return values
}

/** An object identifier as text: `2.5.4.3`. */
function readObjectId({ content }: DerValue): string {
  const numbers: number[] = []
  let number = 0
  for (const byte of content) {
    number = number * 128 + (byte & 0x7f)
    if (byte >= 0x80) continue
    numbers.push(number)
    number = 0
  }
  const [first = 0, ...others] = numbers
  const root = Math.min(2, Math.floor(first / 40))
  return [root, first - 40 * root, ...others].join('.')
}
