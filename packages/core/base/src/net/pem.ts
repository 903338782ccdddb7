import { decodeText } from '../text/encodings.ts'

const BEGIN = /-----BEGIN [A-Z0-9 ]+-----/g
const PART = /-----BEGIN (?:X509 )?([A-Z0-9 ]+)-----(.*?)-----END (?:X509 )?\1-----/gs
/** Matches the header lines of an encrypted key in OpenSSL's traditional format. */
const ENCRYPTION = /^\s*(Proc-Type: ?\S+)\s+(DEK-Info: ?\S+)/
const LINE = /.{1,64}/g

/**
 * Normalizes PEM text for OpenSSL. Unlike Java, OpenSSL ignores blocks that are indented, are on one line or follow a
 * byte order mark.
 *
 * A literal `\n` counts as a line break, as in environment variables. Text with no block, or with an incomplete one, is
 * returned unchanged.
 */
export function pemText(source: string | Uint8Array): string {
  // Blocks are ASCII. Whatever surrounds them may be any bytes, which Latin-1 accepts.
  const text = typeof source === 'string' ? source : decodeText(source, 'latin1')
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
