import { decodeText } from '../text/encodings.ts'

const BEGIN = /-----BEGIN [A-Z0-9 ]+-----/g
const PART = /-----BEGIN (?:X509 )?([A-Z0-9 ]+)-----(.*?)-----END (?:X509 )?\1-----/gs
/** The lines before the key in OpenSSL's own format of encrypted ones. */
const ENCRYPTION = /^\s*(Proc-Type: ?\S+)\s+(DEK-Info: ?\S+)/
const LINE = /.{1,64}/g

/**
 * The keys and certificates in PEM text, in the form that OpenSSL reads: it ignores parts that are indented, on one line or after a byte-order mark, all of
 * which Java accepts. `\n` can stand for the end of a line, as in environment variables. Text without a part, or with an incomplete one, is returned as it is.
 */
export function pemText(source: string | Uint8Array): string {
  const text = typeof source === 'string' ? source : decodeText(source)
  const parts = [...text.matchAll(PART)]
  if (parts.length === 0 || parts.length < (text.match(BEGIN) ?? []).length) return text
  return parts
    .map(([, label = '', body = '']) => formatPemBlock(label, body.replaceAll(/\\[nr]|\\(?=\s)/g, '\n')))
    .join('')
}

function formatPemBlock(label: string, body: string): string {
  const [before = '', ...encryption] = ENCRYPTION.exec(body) ?? []
  const lines = body.slice(before.length).replaceAll(/\s+/g, '').match(LINE) ?? []
  const head = encryption.length === 0 ? [] : [...encryption, '']
  return [`-----BEGIN ${label}-----`, ...head, ...lines, `-----END ${label}-----`, ''].join('\n')
}
