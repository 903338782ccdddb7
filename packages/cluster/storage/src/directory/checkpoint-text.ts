// Kafka's text formats for checkpoints. Every parser returns null for incomplete or damaged text.
import { isUuid, type Steps, type Uuid } from '@millrace/base'
import type { EpochStart, Mark, StoredMarks } from '../types.ts'
import { dirName } from '../disk/file-names.ts'

const encoder = new TextEncoder()
const decoder = new TextDecoder()
const VERSION = '0'
const LINES_PER_STEP = 500

/**
 * Encodes an offset checkpoint: the version, the count, then one `<topic> <partition> <offset>` line per entry.
 * `offsets` is keyed by partition directory name.
 */
export function* encodeOffsets(offsets: ReadonlyMap<string, number>): Steps<Uint8Array> {
  const lines: string[] = []
  for (const [dir, offset] of offsets) {
    const at = dir.lastIndexOf('-')
    if (lines.push(`${dir.slice(0, at)} ${dir.slice(at + 1)} ${offset}`) % LINES_PER_STEP === 0) yield
  }
  return encodeLines(lines)
}

/** Parses an offset checkpoint into offsets by partition directory name. */
export function parseOffsets(bytes: Uint8Array): Map<string, number> | null {
  const lines = parseLines(bytes)
  if (lines === null) return null
  const offsets = new Map<string, number>()
  for (const line of lines) {
    const [topic, partition, offset] = line.split(' ')
    const value = parseUnsigned(offset)
    if (topic === undefined || parseUnsigned(partition) === null || value === null) return null
    offsets.set(dirName(topic, Number(partition)), value)
  }
  return offsets
}

export function encodeEpochs(epochs: readonly EpochStart[]): Uint8Array {
  return encodeLines(epochs.map(({ epoch, startOffset }) => `${epoch} ${startOffset}`))
}

/** Parses a leader epoch checkpoint. Returns null if it is damaged, or if its epochs or offsets do not increase. */
export function parseEpochs(bytes: Uint8Array): EpochStart[] | null {
  const lines = parseLines(bytes)
  if (lines === null) return null
  const epochs: EpochStart[] = []
  for (const line of lines) {
    const [first, second] = line.split(' ')
    const epoch = parseUnsigned(first)
    const startOffset = parseUnsigned(second)
    const last = epochs.at(-1)
    if (epoch === null || startOffset === null) return null
    if (last !== undefined && (epoch <= last.epoch || startOffset <= last.startOffset)) return null
    epochs.push({ epoch, startOffset })
  }
  return epochs
}

/** Encodes the two marks that record what compaction has removed (see `CompactionMarks`). They share one line. */
export function encodeMarks(purge: Mark, compaction: Mark): Uint8Array {
  return encodeLines([`${purge.epoch} ${purge.endOffset} ${compaction.epoch} ${compaction.endOffset}`])
}

export function parseMarks(bytes: Uint8Array): StoredMarks | null {
  const numbers = parseLines(bytes)?.[0]?.split(' ').map(parseUnsigned) ?? []
  const markAt = (at: number): Mark | null => {
    const [epoch = null, endOffset = null] = numbers.slice(at)
    return epoch === null || endOffset === null ? null : { epoch, endOffset }
  }
  const purge = markAt(0)
  return purge === null || numbers.includes(null) ? null : { purge, compaction: markAt(2) }
}

/** Encodes a partition's metadata file. The `incarnation` line is written only for an undeleted topic. */
export function encodePartitionMetadata(topicId: Uuid, incarnation = 0): Uint8Array {
  return encoder.encode(`version: 0\ntopic_id: ${topicId}${incarnation === 0 ? '' : `\nincarnation: ${incarnation}`}`)
}

export function parsePartitionMetadata(bytes: Uint8Array): Uuid | null {
  const match = /^version: 0\ntopic_id: (\S+)(?:\nincarnation: \d+)?\s*$/.exec(decoder.decode(bytes))
  return match !== null && isUuid(match[1] as string) ? (match[1] as string) : null
}

export function parseIncarnation(partitionMetadata: Uint8Array): number {
  return Number(/\nincarnation: (\d+)/.exec(decoder.decode(partitionMetadata))?.[1] ?? 0)
}

/** The clean shutdown marker, as Kafka's brokers write it. The epoch is -1 if it is unknown. */
export function encodeCleanShutdown(brokerEpoch: number): Uint8Array {
  return encoder.encode(`{"version":0,"brokerEpoch":${brokerEpoch}}`)
}

function encodeLines(lines: readonly string[]): Uint8Array {
  return encoder.encode(`${VERSION}\n${lines.length}\n${lines.map((line) => `${line}\n`).join('')}`)
}

function parseLines(bytes: Uint8Array): string[] | null {
  const [version, count, ...lines] = decoder.decode(bytes).split('\n')
  if (version !== VERSION || parseUnsigned(count) === null) return null
  // Require the final line break. Without it, the file is truncated and its last number may be incomplete.
  return lines.pop() === '' && lines.length === Number(count) ? lines : null
}

function parseUnsigned(text: string | undefined): number | null {
  if (text === undefined || !/^\d{1,16}$/.test(text)) return null
  const value = Number(text)
  return Number.isSafeInteger(value) ? value : null
}
