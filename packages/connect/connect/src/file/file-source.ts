import { encodingName, type InvalidText, textDecoder, textEncoding, VERSION } from '@millrace/base'
import { type FileHandle, open, stat } from 'node:fs/promises'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { SourceConnector, SourceContext, SourceTask } from '../connector.ts'
import { pause } from '../pause.ts'
import type { SourcePosition, SourceRecord } from '../record.ts'
import { STRING } from '../schema.ts'
import { LineFinder } from './line-finder.ts'
import { findRotated, fingerprintOf, hasFingerprint, isHole, readHead } from './rotated-files.ts'

const CONFIG = {
  file: { type: 'STRING', importance: 'HIGH', doc: 'The file to read. New lines are read as they are written.' },
  topic: { type: 'STRING', importance: 'HIGH', doc: 'The topic that gets a record for each line.' },
  'file.charset': {
    type: 'STRING',
    default: null,
    importance: 'LOW',
    doc: 'The encoding of the file, such as windows-1252. A byte order mark takes precedence. Default: UTF-8.',
  },
  'batch.size': {
    type: 'INT',
    default: 2000,
    min: 1,
    importance: 'LOW',
    doc: 'The maximum number of records returned by one poll.',
  },
} as const satisfies ConfigKeys

const POLL_MS = 250
/** A task that has not seen the end of its file for this long is behind, for example because of backpressure. */
const MAX_UNWATCHED_MS = 8 * POLL_MS
/** A poll returns the lines of one chunk, so small chunks would mean small requests to the broker. */
const CHUNK_BYTES = 512 * 1024
/** The maximum line length. No broker accepts a larger record. */
const MAX_LINE_BYTES = 100 * 2 ** 20
/**
 * How many bytes of the previous line stay in the buffer. If that line ended in CR, an LF that arrives later must be
 * recognized as part of the same line ending.
 */
const LOOKBEHIND_BYTES = 2
const CHARSET_FIX = 'Set file.charset to its encoding, such as windows-1252.'

/**
 * Reads the lines of a text file, and keeps following it if it grows, is truncated or is replaced. Its offsets are
 * compatible with Kafka's FileStreamSource.
 */
export const fileSource: SourceConnector<typeof CONFIG> = {
  kind: 'source',
  name: 'file-source',
  aliases: ['FileStreamSource', 'FileStreamSourceConnector', 'org.apache.kafka.connect.file.FileStreamSourceConnector'],
  version: VERSION,
  config: CONFIG,
  exactlyOnce: () => true,
  validate: ({ 'file.charset': charset }) =>
    charset === null || encodingName(charset) !== null
      ? []
      : [{ key: 'file.charset', message: `There is no encoding ${charset}. Use one such as windows-1252.` }],
  checkPosition({ sourcePartition: { filename }, sourceOffset: { position } }) {
    if (typeof filename !== 'string') throw new Error('Each partition needs a "filename", which is a string')
    if (typeof position !== 'number' || !Number.isSafeInteger(position) || position < 0)
      throw new Error('An offset of this connector is { "position": BYTES }, with a non-negative integer.')
  },
  createTask: () => new FileSourceTask(),
}

class FileSourceTask implements SourceTask<ConfigOf<typeof CONFIG>> {
  private context!: SourceContext<ConfigOf<typeof CONFIG>>
  private file: FileHandle | null = null
  /** The first bytes of the file. */
  private head: Buffer = Buffer.alloc(0)
  /** The length and hash of the file's start. Offsets of Kafka's connector and of earlier releases lack it. */
  private fingerprint: string | null = null
  /** Whether the open file no longer begins with the bytes that were read. */
  private isRewritten = false
  /** When the task last saw that it had read the whole file. */
  private caughtUpMs = -Infinity
  /** The buffered file content, starting at `bufferStart`. */
  private buffer = Buffer.alloc(0)
  /** Where the next line begins. */
  private position = 0

  private get bufferStart(): number {
    return Math.max(0, this.position - LOOKBEHIND_BYTES)
  }

  private get readEnd(): number {
    return Math.max(this.position, this.bufferStart + this.buffer.length)
  }

  async start(context: SourceContext<ConfigOf<typeof CONFIG>>): Promise<void> {
    this.context = context
    const offset = await context.offset({ filename: context.config.file })
    this.position = Number(offset?.['position'] ?? 0)
    if (this.position > 0 && typeof offset?.['fingerprint'] === 'string') this.fingerprint = offset['fingerprint']
  }

  async poll(): Promise<readonly (SourceRecord | SourcePosition)[]> {
    const records = this.lines()
    if (records.length > 0) return records
    if (await this.read()) return this.lines()
    await pause(POLL_MS, { signal: this.context.signal })
    if (!(await this.isReplaced())) return []
    // Read the old file once more before switching, because lines may have been appended in the meantime.
    if (await this.read()) return this.lines()
    return performance.now() - this.caughtUpMs > MAX_UNWATCHED_MS ? this.openRotated() : [await this.restart()]
  }

  async stop(): Promise<void> {
    await this.file?.close()
  }

  /** Whether the file was truncated, or replaced by another non-empty file, as after log rotation. */
  private async isReplaced(): Promise<boolean> {
    if (this.file === null) return false
    if (this.isRewritten) return true
    const opened = await this.file.stat({ bigint: true })
    if (opened.isFile() && opened.size < this.readEnd) return true
    if (opened.size === BigInt(this.readEnd)) this.caughtUpMs = performance.now()
    const named = await stat(this.context.config.file, { bigint: true }).catch(() => null)
    // Do not switch while the new file is empty, because the writer may still be using the old one.
    return named !== null && named.size > 0 && (named.ino !== opened.ino || named.dev !== opened.dev)
  }

  /** Continues in the former file, which may have grown before a rotation that the task did not watch. */
  private async openRotated(): Promise<[]> {
    const { file: path } = this.context.config
    const rotated = this.fingerprint === null ? null : await findRotated(path, this.fingerprint)
    if (rotated === null)
      throw new Error(
        `${path} was rotated or rewritten while the task was stopped or behind, and its lines after byte ${this.position} cannot be found. Look for them in the rotated files. To read the present file from its start, reset the connector's offsets.`,
      )
    await this.file?.close()
    this.file = await open(rotated)
    this.isRewritten = false
    this.caughtUpMs = performance.now()
    return []
  }

  private async restart(): Promise<SourcePosition> {
    const { file: filename } = this.context.config
    const fields = { file: filename, position: this.position, bytesWithoutNewline: this.readEnd - this.position }
    this.context.log.warn(fields, 'file was truncated or replaced, and is read from its start')
    await this.file?.close()
    this.fingerprint = null
    this.isRewritten = false
    this.file = null
    this.buffer = Buffer.alloc(0)
    this.head = Buffer.alloc(0)
    this.position = 0
    return { sourcePartition: { filename }, sourceOffset: { position: 0 } }
  }

  /** Reads more of the file into the buffer. Returns false if there is nothing new. */
  private async read(): Promise<boolean> {
    const { file: path } = this.context.config
    try {
      this.file ??= await open(path)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      this.context.status(`waiting for the file ${path}`)
      return false
    }
    const { length } = this.buffer
    if (length > MAX_LINE_BYTES)
      throw new Error(
        `${path} has a line with more than 100 MiB, which no broker accepts. Split it, or name another file.`,
      )
    const end = this.bufferStart + length
    // Read larger chunks as a line gets longer. Each read copies the whole buffer, so many small reads would be slow.
    const size = Math.max(CHUNK_BYTES, length)
    const { bytesRead, buffer } = await this.file.read(Buffer.allocUnsafe(size), 0, size, end)
    // The check follows the read, so that no bytes of a file that was rewritten in between are accepted.
    this.isRewritten = !(await this.checkHead(this.file))
    if (this.isRewritten) return false
    this.buffer = Buffer.concat([this.buffer, buffer.subarray(0, bytesRead)])
    if (bytesRead > 0) this.caughtUpMs = bytesRead < size ? performance.now() : -Infinity
    this.context.status(`reading ${path} at byte ${this.readEnd}`)
    return bytesRead > 0
  }

  /** Updates the fingerprint. Returns false if the file does not match the previous one. */
  private async checkHead(file: FileHandle): Promise<boolean> {
    const head = await readHead(file)
    if (!isHole(head)) {
      if (this.fingerprint !== null && !hasFingerprint(head, this.fingerprint)) return false
      this.head = head
    }
    this.fingerprint = fingerprintOf(head)
    return true
  }

  /** Converts the complete lines in the buffer to records. */
  private lines(): readonly (SourceRecord | SourcePosition)[] {
    const { topic, file: filename, 'batch.size': max } = this.context.config
    const { bufferStart } = this
    const encoding = this.encoding()
    const [finder, decode] = [new LineFinder(encoding), textDecoder(encoding)]
    const records: (SourceRecord | SourcePosition)[] = []
    while (records.length < max) {
      // Align to a code unit: an offset from Kafka's connector or an earlier release can point into a UTF-16 line
      // ending.
      const line = finder.line(this.buffer, this.position + (this.position % finder.unitBytes) - bufferStart)
      if (line === null) break
      const sourceOffset = { position: bufferStart + line.next, fingerprint: this.fingerprint }
      const reached = { sourcePartition: { filename }, sourceOffset }
      try {
        records.push({ ...reached, topic, value: { schema: STRING, value: decode(line.bytes) + decode() } })
      } catch (error) {
        // The lines before an invalid one are delivered first, because rejecting it may fail the task.
        if (records.length === 0) records.push(this.skip(reached, error as InvalidText))
        break
      }
      this.position = sourceOffset.position
    }
    this.buffer = this.buffer.subarray(this.bufferStart - bufferStart)
    return records
  }

  /** Moves past an invalid line. Throws unless the error settings allow that. */
  private skip(reached: SourcePosition, { message }: InvalidText): SourcePosition {
    const line = `The line at byte ${this.position} of ${this.context.config.file}`
    const fix = `${CHARSET_FIX} To skip such lines, set errors.tolerance=all.`
    this.context.reject(reached, new Error(`${line} cannot be read: ${message}. ${fix}`))
    this.position = Number(reached.sourceOffset['position'])
    return reached
  }

  private encoding(): string {
    const { file, 'file.charset': charset } = this.context.config
    try {
      return textEncoding(this.head, charset === null ? null : encodingName(charset))
    } catch (cause) {
      throw new Error(`${file} cannot be read: ${(cause as Error).message}. ${CHARSET_FIX}`, { cause })
    }
  }
}
