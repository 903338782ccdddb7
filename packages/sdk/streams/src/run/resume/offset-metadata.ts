import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { NewOffset } from '@millrace/client'
import { withoutStopMark } from '@millrace/client/internal'
import type { KeyFunction } from '../../graph/placement.ts'
import type { ChannelTimes } from '../../task/event-time.ts'

/**
 * The offset at which each store's records begin in its changelog, keyed by store ID. This keeps a new step from
 * restoring the state of a dropped step that had the same name, and thus the same changelog:
 *
 * 1. Version 1 counts orders in the step `totals`, and writes offsets 0 to 99 of its changelog.
 * 2. Version 2 drops the step, but the changelog topic remains.
 * 3. Version 3 adds a new step `totals`, which must start empty. It commits the start offset 100, so that the task's
 *    next owner does not restore the counts of version 1.
 */
export type ChangelogStartOffsets = Readonly<Record<string, number>>

/** The metadata of a committed offset, apart from the watermarks. Earlier releases ignore it. */
export interface CommitMetadata {
  /** The topic ID. An offset is meaningless in a recreated topic. */
  readonly id?: string | undefined
  /** The time of the commit, in milliseconds since 1970. */
  readonly at?: number
  readonly startOffsets?: ChangelogStartOffsets | undefined
  /**
   * Set if tombstones may have disappeared from the topic before the task read them. The table must then be compared
   * with the topic, to find the keys that were deleted.
   */
  readonly isUnchecked?: true
  /**
   * The `EmittedRows` stores that are still being backfilled after a library upgrade (see `StepContext.adopting`).
   * Library releases from before these stores existed do not write this field.
   */
  readonly adopting?: readonly string[] | undefined
  /**
   * If the topic feeds a table: the ID of the reader schema that decoded the table's stored rows. See `TableSchemas`.
   */
  readonly schema?: string | undefined
  /** The application version. */
  readonly version?: number | undefined
  /** A copy of the committed offset, which reveals when a tool has changed the offset but kept the metadata. */
  readonly offset?: number
  /** Identifies the changelogs downstream of this topic. */
  readonly changelogs?: ChangelogHashes | undefined
  readonly ends?: ChangelogEnds | undefined
  /** For a merged input, in the commit of the task's own partition. */
  readonly task?: TaskOffsets | undefined
  /** For a merged input, in the commit of each partition. */
  readonly start?: Start | undefined
}

/** How far a task has read a merged input. The lists are empty if only the backup of the commit has room for them. */
export interface TaskOffsets {
  /** The task's offset in each partition. */
  readonly offsets: readonly number[]
  /** For each partition, the `rewinds` that the task has followed. */
  readonly rewinds: readonly number[]
  /** The function that has given the task its records. */
  readonly placement?: KeyFunction | undefined
}

/**
 * The offset at which the tasks began a partition of a merged input, or to which an operator has last set it. `rewinds`
 * counts the times that an operator has sent the tasks back.
 */
export type Start = readonly [offset: number, rewinds: number]

/** Lower bounds for the end offsets of a task's changelogs, keyed by store ID. */
export interface ChangelogEnds {
  readonly offsets: Readonly<Record<string, number>>
  /** The ID of the topology's topic. If a restore has emptied it, an operator accepts the loss by deleting it. */
  readonly topologyId: string
}

/** The stored form, in which `startOffsets` is named `lives`. */
type StoredMetadata = Omit<CommitMetadata, 'startOffsets'> & { readonly lives?: ChangelogStartOffsets | undefined }

/**
 * Hashes that reveal whether a changelog downstream of an input topic has been recreated. `steps` is a hash of the step
 * names, and `ids` is a hash of the topic IDs of each step's first changelog.
 *
 * `further` and `furtherIds` hash the names and topic IDs of the steps' other changelogs, such as those for timers.
 * Earlier library releases neither write nor read these two.
 */
export type ChangelogHashes = readonly [steps: string, ids: string, further?: string, furtherIds?: string]

/** The watermarks of the sources that read a topic. */
type SourceTimes = readonly (readonly [source: string, times: ChannelTimes])[]

/** Reserved entry names in the metadata, which cannot collide with the name of a source. */
const ABOUT = '@'
const SHORT = '@short'

/** The default of `offset.metadata.max.bytes`. */
const MAX_METADATA = 4096

/**
 * Encodes the metadata of a committed offset. The result is compressed to fit the limit of 4096 bytes. For a
 * repartition topic it holds a watermark per upstream task, and there can be hundreds of those.
 */
export function encodeMetadata(own: SourceTimes, { startOffsets, ...others }: CommitMetadata): string {
  const details: StoredMetadata = { ...others, lives: startOffsets }
  // Try increasingly compact encodings until one fits the metadata size limit. The plain encoding comes first, because
  // earlier library releases can read no other. It can be too long with hundreds of partitions.
  const forms = [
    () => own,
    () => own.map(([name, all]) => [SHORT, [name, deltaEncode(all)]]),
    // As a last resort, keep only the combined watermark, which is enough to detect late records. Each upstream task
    // will send its own watermark again.
    () => own.map(([name, { '': reached }]) => [name, reached === undefined ? {} : { '': reached }]),
  ]
  let metadata = ''
  for (const form of forms) {
    metadata = deflateRawSync(JSON.stringify([...form(), [ABOUT, details]])).toString('base64')
    if (metadata.length <= MAX_METADATA) return metadata
  }
  return others.ends === undefined ? metadata : encodeMetadata(own, { ...others, startOffsets, ends: undefined })
}

/** Whether a commit has the offsets of more partitions than fit into the metadata that brokers accept. */
export function isTooLong(commit: NewOffset): boolean {
  return (commit.metadata?.length ?? 0) > MAX_METADATA && readCommitMetadata(commit).task !== undefined
}

/** Returns a commit that leaves the offsets of a merged input to its backup (see `ProcessedOffset`). */
export function abridge(commit: NewOffset): NewOffset {
  return withMetadata(commit, { task: { offsets: [], rewinds: [] } })
}

/** Changes the metadata of a commit, and with `offset` its offset too. */
export function withMetadata<C extends NewOffset>(commit: C, changes: CommitMetadata): C {
  const metadata = encodeMetadata(readWatermarks(commit), { ...readCommitMetadata(commit), ...changes })
  return { ...commit, offset: changes.offset ?? commit.offset, metadata }
}

export function readWatermarks(committed: NewOffset): SourceTimes {
  return decodeMetadata(committed).filter(([name]) => name !== ABOUT) as SourceTimes
}

export function readCommitMetadata(committed: NewOffset): CommitMetadata {
  const [, details = {}] = decodeMetadata(committed).find(([name]) => name === ABOUT) ?? []
  const { lives: startOffsets, ...others }: StoredMetadata = details
  return { ...others, startOffsets }
}

/** Whether the offset was set manually, and no task has committed one since. */
export function wasSetManually(committed: NewOffset): boolean {
  return (
    decodeMetadata(committed).length === 0 ||
    (readCommitMetadata(committed).offset ?? committed.offset) !== committed.offset
  )
}

/**
 * Returns the newest application version that has committed offsets for these topics. Returns Infinity if the version
 * is unknown, because there are no offsets or they were set manually.
 */
export function findLastActiveVersion(all: readonly NewOffset[], topics: readonly string[]): number {
  const committed = all.filter(({ topic }) => topics.includes(topic))
  if (committed.length === 0 || committed.some(wasSetManually)) return Infinity
  return committed.reduce((last, commit) => Math.max(last, readCommitMetadata(commit).version ?? 0), 0)
}

/**
 * The compact form of `ChannelTimes`: a base timestamp, then a flat list with each entry's key, `time` and `idleFrom`.
 * The times are stored as deltas.
 */
type DeltaTimes = readonly [first: number, channels: readonly (string | number | null)[]]

function deltaEncode(times: ChannelTimes): DeltaTimes {
  const all = Object.entries(times)
  const first = Math.min(...all.flatMap(([, [time]]) => time ?? []))
  const base = Number.isFinite(first) ? first : 0
  const channels = all.flatMap(([name, [time, idleFrom]]) => [
    name,
    time === null ? null : time - base,
    idleFrom === null ? null : idleFrom - (time ?? base),
  ])
  return [base, channels]
}

function deltaDecode([base, channels]: DeltaTimes): ChannelTimes {
  const times: Record<string, readonly [number | null, number | null]> = {}
  for (let at = 0; at < channels.length; at += 3) {
    const [name, since, silence] = channels.slice(at, at + 3) as [string, number | null, number | null]
    const time = since === null ? null : base + since
    times[name] = [time, silence === null ? null : (time ?? base) + silence]
  }
  return times
}

function decodeMetadata({ metadata = '' }: NewOffset): [source: string, times: ChannelTimes | StoredMetadata][] {
  if (metadata === '') return []
  try {
    const entries = JSON.parse(inflateRawSync(Buffer.from(withoutStopMark(metadata), 'base64')).toString()) as [
      string,
      unknown,
    ][]
    return entries.map(([name, value]) => {
      if (name !== SHORT) return [name, value as ChannelTimes | StoredMetadata]
      const [source, short] = value as readonly [string, DeltaTimes]
      return [source, deltaDecode(short)]
    })
  } catch {
    return []
  }
}
