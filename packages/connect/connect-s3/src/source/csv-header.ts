/** The format of a CSV file, as detected from its first lines. */
export interface CsvDialect {
  readonly delimiter: string
  readonly recordDelimiters: string[]
  /** Whether each separator is followed by a space that is not part of the field. */
  readonly hasSpaces: boolean
  /** The length of Excel's `sep=` line before the header, or 0 if there is none. */
  readonly skippedBytes: number
}

const SEPARATORS = [',', ';', '\t', '|']
const NAMED = /^"?sep=(.)"?(?:\r\n?|\n)/i
/** Matches a quoted field, even an unterminated one. It can contain separators and line breaks. */
const QUOTED = /"(?:[^"]|"")*(?:"|$)/g
const BLANK_LINES = /^(?:[ ]*[\r\n])+/
const MAX_PREFIX_BYTES = 1 << 20

/** Whether enough bytes have been read to detect the dialect: any `sep=` line, the header and the first row. */
export function hasHeader(start: Buffer): boolean {
  if (start.length > MAX_PREFIX_BYTES) return true
  const text = start.toString()
  // Require a character after the last line break, because a CR may still be followed by an LF.
  return firstLines(text.replace(NAMED, '')).length > 2 && /[^\r\n]$/.test(text)
}

/**
 * Detects the CSV dialect. Unless `given` specifies the separator, this picks a separator that occurs equally often in
 * the header and the first row, or else a comma.
 *
 * A file may mix CRLF and LF line endings. A lone CR counts as a line ending only if the first line ends with a lone
 * CR.
 */
export function detectDialect(start: Buffer, given: string | null): CsvDialect {
  const text = start.toString('utf8', 0, MAX_PREFIX_BYTES)
  const [named = '', separator] = NAMED.exec(text) ?? []
  const [header = '', row] = firstLines(text.slice(named.length))
  const delimiter = given ?? separator ?? detectSeparator(header, row)
  const [, ...others] = header.split(delimiter)
  const end = /\r\n?|\n/.exec(text.slice(named.length).replace(BLANK_LINES, '').replaceAll(QUOTED, ''))?.[0]
  return {
    delimiter,
    recordDelimiters: end === '\r' ? ['\r'] : ['\r\n', '\n'],
    hasSpaces: delimiter !== ' ' && others.length > 0 && others.every((name) => /^ +[^ ]/.test(name)),
    skippedBytes: Buffer.byteLength(named),
  }
}

/**
 * Splits text into the header, the first row and the rest, skipping blank lines. Each quoted field is replaced with
 * `""`.
 */
function firstLines(text: string): string[] {
  return text
    .replace(BLANK_LINES, '')
    .replaceAll(QUOTED, '""')
    .split(/(?:\r\n?|\n)(?:[ ]*[\r\n])*/, 3)
}

/** The separator that yields the most columns. A comma wins a tie. */
function detectSeparator(header: string, row: string | undefined): string {
  const count = (line: string, separator: string): number => line.split(separator).length - 1
  const found = SEPARATORS.map((one) => ({ one, columns: count(header, one) })).filter(({ columns }) => columns > 0)
  const fitting = found.filter(
    ({ one, columns }) =>
      hasWholeFields(header, one) &&
      (row === undefined || row === '' || (count(row, one) === columns && hasWholeFields(row, one))),
  )
  const [first] = (fitting.length > 0 ? fitting : found).toSorted((a, b) => b.columns - a.columns)
  return first?.one ?? ','
}

/** Whether splitting at this separator leaves quotes only around whole fields. */
function hasWholeFields(line: string, separator: string): boolean {
  return line.split(separator).every((field) => !field.includes('"') || field.trim() === '""')
}
