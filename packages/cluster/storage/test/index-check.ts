import type { Codec } from '@millrace/base'
import {
  baseOffset,
  codec,
  inflate,
  lastOffset,
  readInt32,
  readInt64,
  readRecords,
  recordsSection,
  splitBatches,
} from '@millrace/records'
import type { CrashDisk } from './crash-disk.ts'

const OFFSET_ENTRY_BYTES = 8
const TIME_ENTRY_BYTES = 12

/**
 * The errors that Apache Kafka's DumpLogSegments would report for the files of a closed log. It always opens both
 * indexes of a segment, and compares each offset entry with the batch at its position, and each time entry with the
 * records of its batch.
 */
export function complaintsAbout(disk: CrashDisk, dir: string): string[] {
  const names = disk
    .paths()
    .filter((path) => path.startsWith(`${dir}/`))
    .map((path) => path.slice(dir.length + 1))
  const complaints = names
    .filter((name) => /^\d{20}\.(index|timeindex)$/.test(name) && !names.includes(`${name.slice(0, 20)}.log`))
    .map((name) => `${name} is of no segment`)
  for (const name of names.filter((file) => /^\d{20}\.log$/.test(file))) {
    const base = name.slice(0, 20)
    const missing = ['index', 'timeindex'].filter((kind) => !names.includes(`${base}.${kind}`))
    if (missing.length > 0) complaints.push(`${base} has no ${missing.join(' and no ')}`)
    else {
      const content = (kind: string): Uint8Array => disk.file(`${dir}/${base}.${kind}`).content
      complaints.push(...segmentComplaints(Number(base), content).map((text) => `${base}: ${text}`))
    }
  }
  return complaints
}

function segmentComplaints(base: number, content: (kind: string) => Uint8Array): string[] {
  const log = content('log')
  const batches = splitBatches(log)
  const bytes = batches.reduce((sum, batch) => sum + batch.length, 0)
  return [
    ...(bytes === log.length ? [] : [`${log.length - bytes} invalid bytes at its end`]),
    ...offsetComplaints(base, content('index'), batches),
    ...timeComplaints(base, content('timeindex'), batches),
  ]
}

function offsetComplaints(base: number, index: Uint8Array, batches: readonly Uint8Array[]): string[] {
  const complaints = index.length % OFFSET_ENTRY_BYTES === 0 ? [] : [`index of ${index.length} bytes`]
  const lastOffsets = new Map<number, number>()
  let position = 0
  for (const batch of batches) {
    lastOffsets.set(position, lastOffset(batch, 0))
    position += batch.length
  }
  for (let at = 0; at + OFFSET_ENTRY_BYTES <= index.length; at += OFFSET_ENTRY_BYTES) {
    const offset = base + readInt32(index, at)
    const found = lastOffsets.get(readInt32(index, at + 4))
    if (found !== offset) complaints.push(`indexed offset ${offset}, in the log ${found}`)
  }
  return complaints
}

function timeComplaints(base: number, index: Uint8Array, batches: readonly Uint8Array[]): string[] {
  const complaints = index.length % TIME_ENTRY_BYTES === 0 ? [] : [`time index of ${index.length} bytes`]
  let previous = -1
  for (let at = 0; at + TIME_ENTRY_BYTES <= index.length; at += TIME_ENTRY_BYTES) {
    const timestamp = readInt64(index, at)
    const offset = base + readInt32(index, at + 8)
    const batch = batches.find((candidate) => lastOffset(candidate, 0) >= offset)
    if (batch === undefined || lastOffset(batch, 0) !== offset) complaints.push(`no batch ends at ${offset}`)
    else if (newestIn(batch) !== timestamp)
      complaints.push(`time ${timestamp} of the batch at ${baseOffset(batch, 0)} is ${newestIn(batch)}`)
    if (timestamp <= previous) complaints.push(`time ${timestamp} after ${previous}`)
    previous = timestamp
  }
  return complaints
}

function newestIn(batch: Uint8Array): number {
  const section = inflate(codec(batch, 0) as Codec, recordsSection(batch, 0), 1 << 24)
  return Math.max(-1, ...readRecords(batch, 0, section).map(({ timestamp }) => timestamp))
}
