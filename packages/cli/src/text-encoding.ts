import { pluralize, decodeText, detectEncoding, detectUtf16Bom } from '@millrace/base'
import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { TextDecoder } from 'node:util'
import { UsageError } from './failure.ts'
import { note } from './output.ts'

/** Reads a text file in any encoding that editors and spreadsheets commonly use; see `decodeText`. */
export function readText(path: string): string {
  const bytes = readFileSync(path)
  const warning = encodingWarning(path, bytes)
  if (warning !== null) note(warning)
  return decodeText(bytes)
}

/**
 * Returns a warning if the file was decoded as Windows-1252. That is only a guess, because legacy encodings cannot be
 * told apart.
 */
export function encodingWarning(path: string, bytes: Uint8Array): string | null {
  if (detectEncoding(bytes) !== 'windows-1252') return null
  return `${path} is not in UTF-8 and is read as Windows-1252. If it has another encoding, save it as UTF-8.`
}

/** Reads a JSON file. Throws `UsageError` with `fix`. */
export function readJson(path: string, fix: string): unknown {
  try {
    return JSON.parse(readText(path)) as unknown
  } catch (error) {
    throw new UsageError(`${path} cannot be read as JSON: ${(error as Error).message}`, fix)
  }
}

const BYTE_ORDER_MARK = Buffer.from([0xef, 0xbb, 0xbf])
/** The `--encoding` value that passes all bytes through unchanged. */
export const BYTES = 'bytes'

/**
 * Converts the input from `encoding` (a `TextDecoder` label) to UTF-8. Throws `UsageError` if the input is invalid in
 * that encoding.
 *
 * By default, UTF-16 is detected by its BOM, a UTF-8 BOM is stripped, and any other input is left unchanged.
 */
export function decodeInput(input: AsyncIterable<Buffer>, encoding?: string): AsyncIterable<Buffer> {
  if (encoding === BYTES) return input
  return encoding === undefined ? stripBom(input) : transcode(input, encoding)
}

async function* stripBom(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const chunks = input[Symbol.asyncIterator]()
  let start = Buffer.alloc(0)
  while (mayBeginBom(start)) {
    const { value, done } = await chunks.next()
    if (done === true) break
    start = Buffer.concat([start, value])
  }
  const rest = { [Symbol.asyncIterator]: () => chunks }
  const utf16 = detectUtf16Bom(start)
  if (utf16 !== null) note('The input is text in UTF-16 and is written as UTF-8. --encoding bytes keeps its bytes.')
  const hasBom = start.subarray(0, 3).equals(BYTE_ORDER_MARK)
  yield* utf16 === null ? prepend(hasBom ? start.subarray(3) : start, rest) : transcode(prepend(start, rest), utf16)
}

/** Whether these bytes could be the start of a UTF-8 or UTF-16 byte order mark. */
function mayBeginBom(start: Buffer): boolean {
  if (start.length < 2) return start.length === 0 || [0xef, 0xfe, 0xff].includes(start[0] as number)
  return start.length === 2 && BYTE_ORDER_MARK.subarray(0, 2).equals(start)
}

async function* prepend(start: Buffer, rest: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  if (start.length > 0) yield start
  yield* rest
}

async function* transcode(input: AsyncIterable<Buffer>, encoding: string): AsyncGenerator<Buffer> {
  const decoder = createDecoder(encoding)
  const decode = (bytes?: Buffer): Buffer => {
    try {
      return Buffer.from(decoder.decode(bytes, { stream: bytes !== undefined }))
    } catch {
      throw new UsageError(
        `The input is not text in ${decoder.encoding.toUpperCase()}.`,
        'Specify its encoding, as in --encoding windows-1252, or keep its bytes with --encoding bytes.',
      )
    }
  }
  for await (const chunk of input) yield decode(chunk)
  yield decode()
}

function createDecoder(encoding: string): TextDecoder {
  try {
    return new TextDecoder(encoding, { fatal: true })
  } catch {
    throw new UsageError(
      `--encoding: "${encoding}" is not known.`,
      'Use a name such as utf-8, utf-16le, windows-1252 or shift_jis, or bytes to keep every byte.',
    )
  }
}

/**
 * Collects warnings about input lines. Each warning is reported once at the end, with its count and first line number.
 */
export class LineNotes {
  private readonly found = new Map<string, { lines: number; first: number }>()

  /** Records a warning. `text` completes a sentence that starts like "3 lines (the first is line 7) ". */
  add(line: number, text: string): void {
    const before = this.found.get(text)
    if (before === undefined) this.found.set(text, { lines: 1, first: line })
    else before.lines++
  }

  /** Records a warning if a line has unusual bytes, such as invalid UTF-8. */
  check(line: number, bytes: Buffer): void {
    if (!isUtf8(bytes))
      this.add(line, 'not in UTF-8, written as they are. If they are text, set --encoding, such as windows-1252')
    else if (bytes.includes(0))
      this.add(line, 'with zero bytes, written as they are. If they are UTF-16, use --encoding utf-16le')
    else if (bytes.includes(RETURN))
      this.add(
        line,
        'with a carriage return inside, which does not end a line here. If it should: tr "\\r" "\\n" < FILE',
      )
  }

  print(): void {
    for (const [text, { lines, first }] of this.found)
      note(`${pluralize(lines, 'line')} ${lines === 1 ? `(line ${first})` : `(the first is line ${first})`} ${text}.`)
  }
}

const RETURN = 0x0d
