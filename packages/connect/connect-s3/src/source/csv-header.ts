/** What the first lines of a CSV file reveal about it. */
export interface CsvDialect {
  readonly delimiter: string
  readonly recordDelimiters: string[]
  /** Whether a space follows each separator, which belongs to neither names nor values. */
  readonly hasSpaces: boolean
  /** How many bytes come before the header: the line with which Excel names the separator. */
  readonly skippedBytes: number
}

const SEPARATORS = [',', ';', '\t', '|']
const NAMED = /^\uFEFF?"?sep=(.)"?(?:\r\n?|\n)/i
/** A quoted field, which can contain separators and line breaks, and may be incomplete. */
const QUOTED = /"(?:[^"]|"")*(?:"|$)/g
const BLANK_LINES = /^\uFEFF?(?:[ ]*[\r\n])+/
const MAX_PREFIX_BYTES = 1 << 20

/** Whether the header, the row after it and the line before it are there. */
export function hasHeader(start: Buffer): boolean {
  if (start.length > MAX_PREFIX_BYTES) return true
  const text = start.toString()
  // After the last line end one character more, because a line feed can follow.
  return firstLines(text.replace(NAMED, '')).length > 2 && /[^\r\n]$/.test(text)
}

/**
 * Detects the field separator, unless `given` specifies it: one that occurs in the header and equally often in the next row, or else a comma.
 * Lines may end with CR LF and LF in the same file; they end with CR alone only if the first one does.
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

/** The header, the next row and the rest, without blank lines. `""` stands for each field in quotation marks. */
function firstLines(text: string): string[] {
  return text
    .replace(BLANK_LINES, '')
    .replaceAll(QUOTED, '""')
    .split(/(?:\r\n?|\n)(?:[ ]*[\r\n])*/, 3)
}

/** The separator that yields the most columns. A comma wins a tie. */
function detectSeparator(header: string, row: string | undefined): string {
  const count = (line: string, one: string): number => line.split(one).length - 1
  const found = SEPARATORS.map((one) => ({ one, columns: count(header, one) })).filter(({ columns }) => columns > 0)
  const fitting = found.filter(
    ({ one, columns }) =>
      hasWholeFields(header, one) &&
      (row === undefined || row === '' || (count(row, one) === columns && hasWholeFields(row, one))),
  )
  const [first] = (fitting.length > 0 ? fitting : found).toSorted((a, b) => b.columns - a.columns)
  return first?.one ?? ','
}

/** Whether quotation marks are only around whole fields. */
function hasWholeFields(line: string, separator: string): boolean {
  return line.split(separator).every((field) => !field.includes('"') || field.trim() === '""')
}
