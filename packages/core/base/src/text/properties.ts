import { bomEncoding, decodeText, textLines } from './encodings.ts'

/** One setting of a properties file, with the number of the line on which it starts. */
export interface Property {
  readonly key: string
  readonly value: string
  /** The line number, starting at 1. */
  readonly line: number
  /**
   * The setting's source, as shown to users: a file and line such as `server.properties:3`, an environment variable or
   * a command-line flag.
   */
  readonly origin?: string
}

/**
 * Parses Java's properties format: `key=value`, `key: value` or `key value`, comments with `#` or `!`, lines continued
 * after a trailing backslash, and the escapes `\t \n \r \f \uXXXX`. Any text is valid in this format. For a
 * file, pass the raw bytes to have them decoded by {@link decodeProperties}.
 */
export function parseProperties(source: string | Uint8Array): readonly Property[] {
  return logicalLines(typeof source === 'string' ? source : decodeProperties(source)).map(({ content, line }) => ({
    ...splitKey(content),
    line,
  }))
}

/**
 * Decodes a properties file. Java writes these in Latin-1, so a file that is not UTF-8 is read as its superset
 * Windows-1252, and `onLatin1` is called.
 */
export function decodeProperties(bytes: Uint8Array, onLatin1?: () => void): string {
  try {
    return decodeText(bytes)
  } catch (error) {
    if (bomEncoding(bytes) !== null || bytes.includes(0)) throw error
    onLatin1?.()
    return decodeText(bytes, 'windows-1252')
  }
}

/**
 * Unescapes a setting's value from an environment variable. Kafka's Docker images copy such values into a properties
 * file, so users write them with that format's escapes: a trailing backslash continues the line, and `\"` in a JAAS
 * configuration is a quotation mark. Other backslashes are kept, because they may be part of a password.
 */
export function variableValue(text: string): string {
  const value = text.replaceAll(/(?<!\\)((?:\\\\)*)\\\r?\n[ \t\f]*/g, '$1').trim()
  return /LoginModule\s.*=\s*\\["']/s.test(value) ? unescape(value) : value
}

/** Escapes a value for a properties file, where backslashes (as in Windows paths) must be doubled. */
export function propertyText(value: string): string {
  return value.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replaceAll('\r', '\\r')
}

function logicalLines(text: string): { content: string; line: number }[] {
  const found: { content: string; line: number }[] = []
  const lines = textLines(text)
  for (let at = 0; at < lines.length; at++) {
    const line = at + 1
    let content = (lines[at] as string).replace(/^[ \t\f]+/, '')
    if (content === '' || content.startsWith('#') || content.startsWith('!')) continue
    while (endsInOpenBackslash(content)) {
      content = content.slice(0, -1) + (lines[++at] ?? '').replace(/^[ \t\f]+/, '')
    }
    found.push({ content, line })
  }
  return found
}

function endsInOpenBackslash(content: string): boolean {
  return (/\\*$/.exec(content)?.[0].length ?? 0) % 2 === 1
}

function splitKey(content: string): { key: string; value: string } {
  let end = 0
  while (end < content.length && !' \t\f=:'.includes(content[end] as string)) end += content[end] === '\\' ? 2 : 1
  const rest = content.slice(end).replace(/^[ \t\f]*[=:]?[ \t\f]*/, '')
  return { key: unescape(content.slice(0, end)), value: unescape(rest).trim() }
}

const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }

function unescape(text: string): string {
  return text.replace(/\\(?:u([0-9a-fA-F]{4})|(.))/g, (_, hex: string | undefined, character: string | undefined) =>
    hex === undefined ? (ESCAPES[character ?? ''] ?? character ?? '') : String.fromCharCode(Number.parseInt(hex, 16)),
  )
}
