import { pipeline } from 'node:stream'
import { peek, rejoin } from '@millrace/base'
import { decodeValue, parseExactly, type Schema } from '@millrace/connect'
import { parse, type Parser } from 'csv-parse'
import { detectDialect, hasHeader } from './csv-header.ts'
import { CsvTable } from './csv-table.ts'
import { checkElements, checkLimit, type Limits, PartialLine } from './limits.ts'
import { fileExtension, isNamedCompressed, type Reader } from './reader.ts'
import { readContent, readText } from './text-content.ts'

const BYTES: Schema = Object.freeze({ type: 'bytes' })
const NEWLINE = 0x0a
const RETURN = 0x0d
const PIECE_BYTES = 64 * 1024

/** Reads each non-empty line of JSON as a record. */
export const readJson: Reader = async function* (file) {
  let isFirst = true
  for await (const line of splitLines(readText(file), file.limits)) {
    const text = line.toString().trim()
    if (text === '') continue
    if (isFirst && !file.isOfSink && /^\[\s*\{.*\]$/s.test(text))
      file.warn('the first line is a list, which becomes one record. For a record for each item: jq -c ".[]"')
    isFirst = false
    yield () => {
      checkElements(file.limits, line)
      return { schema: null, value: parseJson(text) }
    }
  }
}

/**
 * Reads each line as raw bytes. An object that the sink wrote is decompressed only if it has the extension of a
 * compressed file. The content is not a reliable sign, because the first record may itself look like compressed data.
 */
export const readBytes: Reader = async function* (file) {
  const content = file.isOfSink && !isNamedCompressed(file.key) ? await file.stream() : await readContent(file)
  for await (const line of splitLines(content, file.limits)) yield () => ({ schema: BYTES, value: Buffer.from(line) })
}

/** Reads each CSV row as a struct of strings. The first row gives the field names. */
export const readCsv: Reader = async function* (file) {
  const { start, rest } = await peek(readText(file), hasHeader)
  const { hasSpaces, skippedBytes, ...form } = detectDialect(
    start,
    file.settings.separator ?? (fileExtension(file.key) === 'tsv' ? '\t' : null),
  )
  const rows = parse({
    delimiter: form.delimiter,
    record_delimiter: form.recordDelimiters,
    bom: true,
    skip_empty_lines: true,
    relax_column_count: true,
    ltrim: hasSpaces,
    info: true,
    max_record_size: file.limits['record.max.bytes'],
  })
  const content = rejoin({ start: start.subarray(skippedBytes), rest })
  pipeline(inPieces(content, rows, file.limits), rows, () => undefined)
  const linesBefore = skippedBytes > 0 ? 1 : 0
  let table: CsvTable | null = null
  for await (const { record, info } of readRows(rows, file.limits)) {
    if (table === null) {
      if (record.some((name) => name.trim() !== '')) table = new CsvTable(record)
      continue
    }
    const own = table
    yield () => own.toData(record, info.lines + linesBefore)
  }
}

interface CsvRow {
  readonly record: readonly string[]
  readonly info: { readonly lines: number }
}

/**
 * Feeds the parser in pieces and checks the field count in between, because the parser has no limit on fields per row.
 */
async function* inPieces(content: AsyncIterable<Buffer>, parser: Parser, limits: Limits): AsyncGenerator<Buffer> {
  const { state } = parser as unknown as { readonly state: { readonly record: readonly string[] } }
  for await (const chunk of content)
    for (let start = 0; start < chunk.length; start += PIECE_BYTES) {
      checkLimit(limits, 'record.max.elements', state.record.length, 'a row has more fields than')
      yield chunk.subarray(start, start + PIECE_BYTES)
    }
}

async function* readRows(rows: AsyncIterable<unknown>, limits: Limits): AsyncGenerator<CsvRow> {
  try {
    yield* rows as AsyncIterable<CsvRow>
  } catch (error) {
    // This can be caused by an unclosed quote, which turns the whole file into one row.
    if ((error as NodeJS.ErrnoException).code === 'CSV_MAX_RECORD_SIZE')
      checkLimit(limits, 'record.max.bytes', Infinity, 'a row has more bytes than')
    throw error
  }
}

function parseJson(text: string): unknown {
  try {
    return decodeValue(null, parseExactly(text))
  } catch (error) {
    const fix = /^[[{]$/.test(text) ? '. Each record must be in one line: write the file again with jq -c' : ''
    throw new Error(`a line is not JSON: ${(error as Error).message}${fix}`, { cause: error })
  }
}

async function* splitLines(content: AsyncIterable<Buffer>, limits: Limits): AsyncGenerator<Buffer> {
  let rest: Buffer[] = []
  const open = new PartialLine(limits)
  for await (const chunk of content) {
    open.add(chunk, chunk.lastIndexOf(NEWLINE) + 1)
    let start = 0
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, start)) {
      const line = chunk.subarray(start, end)
      yield withoutReturn(rest.length === 0 ? line : Buffer.concat([...rest, line]))
      rest = []
      start = end + 1
    }
    if (start < chunk.length) rest.push(chunk.subarray(start))
  }
  if (rest.length > 0) yield withoutReturn(Buffer.concat(rest))
}

function withoutReturn(line: Buffer): Buffer {
  return line.at(-1) === RETURN ? line.subarray(0, -1) : line
}
