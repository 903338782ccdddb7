import type { X509Certificate } from 'node:crypto'
import { readSubjectName } from './certificate.ts'
import { type DerValue, readObjectId, readChildren, TAG } from './der.ts'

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
 * and ACLs identify clients in this form.
 */
export function formatSubject({ raw, subject }: X509Certificate): string {
  try {
    return readChildren(readSubjectName(raw)).toReversed().map(relativeName).join(',')
  } catch {
    // Fall back to the subject as parsed by OpenSSL, which accepts more encodings than our parser. That text has one
    // name component per line, already escaped as required.
    return subject.split('\n').toReversed().join(',')
  }
}

function relativeName(set: DerValue): string {
  return readChildren(set).map(attribute).join('+')
}

function attribute(pair: DerValue): string {
  const [type, value] = readChildren(pair) as [DerValue, DerValue]
  const id = readObjectId(type)
  const keyword = KEYWORDS[id]
  return keyword === undefined
    ? `${id}=#${value.raw.toString('hex')}`
    : `${keyword}=${escapeValue(decodeString(value))}`
}

function decodeString({ tag, content }: DerValue): string {
  return tag === TAG.bmpString ? Buffer.from(content).swap16().toString('utf16le') : content.toString('utf8')
}

function escapeValue(text: string): string {
  return text.replace(/[,=+<>#;"\\]|^ +| +$/g, (found) => found.replaceAll(/./gs, String.raw`\$&`))
}
