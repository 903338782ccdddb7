// The file that lists the logs that were fully synced at the last checkpoint of the journal.
import { type Disk, type Done, readSmallFile, type Uuid } from '@millrace/base'
import { crc32c } from '@millrace/records'
import type { EpochStart } from '../types.ts'
import { SETTLED_LOGS } from '../disk/file-names.ts'

/** The last segment of a log: its base offset, and the sizes of its three files. */
export type SegmentSizes = readonly [baseOffset: number, log: number, index: number, timeIndex: number]

/** A fully synced log. */
export interface SettledLog {
  /** The name of the log's directory. */
  readonly name: string
  readonly topicId: Uuid
  readonly incarnation?: number
  readonly endOffset: number
  readonly segment: SegmentSizes
  readonly epochs: readonly EpochStart[]
  /** The log's producer state, in base64; null if it is in a snapshot file. */
  readonly state: string | null
}

const VERSION = 0
const CHECKSUM_BYTES = 10

export interface SettledFile {
  readonly version: typeof VERSION
  readonly journalId: string
  /** Groups of this journal with smaller numbers need no replay. */
  readonly firstNeeded: number
  readonly logs: readonly SettledLog[]
}

/**
 * Reads the list of settled logs. If the file is missing, damaged or from an earlier journal, the list is empty and all
 * logs are checked.
 */
export function readSettledLogs(disk: Disk, path: string, journalId: Uint8Array, done: Done<SettledFile>): void {
  const nothing: SettledFile = { version: VERSION, journalId: toHex(journalId), firstNeeded: 1, logs: [] }
  readSmallFile(disk, `${path}/${SETTLED_LOGS}`, (error, bytes) => {
    const settled = bytes === null ? null : parse(bytes)
    // Ignore EIO: the file is only an optimization, so it must not keep the logs offline.
    done(
      error?.code === 'EIO' ? null : error,
      settled?.version === VERSION && settled.journalId === nothing.journalId ? settled : nothing,
    )
  })
}

/** Encodes the file as a list of buffers, with one line per log. */
export function encodeSettledLogs(
  journalId: Uint8Array,
  firstNeeded: number,
  lines: readonly string[],
): readonly Uint8Array[] {
  const head = `{"version":${VERSION},"journalId":"${toHex(journalId)}","firstNeeded":${firstNeeded},"logs":[`
  const content = new TextEncoder().encode(`${head}\n${lines.join(',\n')}]}`)
  return [content, checksumLine(content)]
}

function toHex(journalId: Uint8Array): string {
  return Buffer.from(journalId).toString('hex')
}

function parse(bytes: Uint8Array): SettledFile | null {
  const end = bytes.length - CHECKSUM_BYTES
  const content = bytes.subarray(0, Math.max(0, end))
  if (Buffer.compare(bytes.subarray(content.length), checksumLine(content)) !== 0) return null
  return JSON.parse(new TextDecoder().decode(content)) as SettledFile
}

/** Formats a line with the CRC-32C of the content. */
function checksumLine(content: Uint8Array): Uint8Array {
  return new TextEncoder().encode(`\n${crc32c(content).toString(16).padStart(8, '0')}\n`)
}
