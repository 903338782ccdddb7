import { crc32 } from 'node:zlib'
import { pause, type SinkContext, type SinkRecord } from '@millrace/connect'
import type { Config } from './config.ts'
import type { Indices, IndexMeta } from './indices.ts'
import type { Target } from './targets.ts'

/** Whether document versions are derived from record offsets or from record timestamps. */
export type VersionKind = 'offsets' | 'timestamps'

interface TopicEntry {
  readonly present: string
  readonly hasOnePartition: boolean
}

/** An index that this task has marked as using offsets for its document versions. */
interface Claim {
  readonly target: Target
  readonly present: string
  readonly writtenMs: number
}

/**
 * How long a task may take to claim an index, from reading its `_meta` to finishing the write. The task then waits
 * equally long for any competing claim to appear.
 */
const CLAIM_MS = 1_000

/** The `_meta` entry that records which kind of document versions an index uses. */
const VERSIONS = 'document_versions'
const TIMESTAMPS = 'timestamps'

/** The lowest version that is treated as a timestamp. It is a time in 2001, and far above any real offset. */
export const MIN_TIMESTAMP = 10n ** 12n
/** The last three digits of a timestamp-based version encode the record's partition. */
const PARTITION_TAGS = 1_000n

export interface Version {
  readonly number: bigint
  readonly from: VersionKind | 'header' | 'server'
}

export function timestampVersion({ timestamp, source }: SinkRecord): bigint {
  const ms = BigInt(Math.min(Math.max(timestamp, 0), Number.MAX_SAFE_INTEGER))
  return MIN_TIMESTAMP + ms * PARTITION_TAGS + (BigInt(crc32(source.topic) + source.partition) % PARTITION_TAGS)
}

/**
 * Returns the version with which a record can replace a document at version `current`, or null if the record is
 * outdated. With timestamp versions, the record always wins if the document was last written from the same partition. A
 * partition's records arrive in order, even if their timestamps do not increase.
 */
export function versionAfter(version: Version, current: bigint): Version | null {
  const { number, from } = version
  if (number >= current) return version
  if (from !== 'timestamps') return null
  if (number % PARTITION_TAGS === current % PARTITION_TAGS) return { from, number: current }
  return number / PARTITION_TAGS === current / PARTITION_TAGS ? { from, number: number + PARTITION_TAGS } : null
}

/** Like `versionAfter`, for a record that the server has rejected because of the stored version. */
export function versionAbove(version: Version, current: bigint): Version {
  const after = versionAfter(version, current) ?? version
  return after.from === 'timestamps' && after.number === current
    ? { ...after, number: current + PARTITION_TAGS }
    : after
}

/**
 * Decides whether an index uses offsets or timestamps as document versions.
 *
 * Offsets are comparable only within a partition, and a new key type or partitioner can move a key to another
 * partition. An index therefore uses offsets only if its topic has a single partition. That topic is recorded in the
 * index's `_meta`.
 *
 * The index permanently switches to timestamps if the topic changes, the cluster is restored, or a second topic writes
 * to the index. The switch is safe because every timestamp version is higher than any offset.
 */
export class Versions {
  private readonly indices: Indices
  private readonly context: SinkContext<Config>
  /** How each topic is described in the `document_versions` entry of `_meta`. */
  private readonly topics = new Map<string, TopicEntry>()
  /**
   * The indices that use timestamps as versions. A recreated index stays in this set, because in-flight requests may
   * already have written timestamps to it.
   */
  private readonly timed = new Set<string>()
  private claims: readonly Claim[] = []

  constructor(indices: Indices, context: SinkContext<Config>) {
    this.indices = indices
    this.context = context
  }

  /** Clears the topic cache, so that `versionKind` notices topics that have changed. */
  invalidateTopics(): void {
    this.topics.clear()
  }

  async hasOnePartition(topic: string): Promise<boolean> {
    return (this.topics.get(topic) ?? (await this.describe(topic))).hasOnePartition
  }

  async versionKind(target: Target, topic: string): Promise<VersionKind> {
    const { present, hasOnePartition } = this.topics.get(topic) ?? (await this.describe(topic))
    if (hasOnePartition && !this.timed.has(target.name)) {
      const notes = this.indices.metaOf(target)
      if (allAgree(notes, present)) return 'offsets'
      if (allAgree(notes, null) && (await this.claim(target, present))) return 'offsets'
    }
    await this.useTimestamps(target)
    return TIMESTAMPS
  }

  async useTimestamps(target: Target): Promise<void> {
    if (!allAgree(this.indices.metaOf(target), TIMESTAMPS))
      await this.indices.putMeta(target, () => ({ [VERSIONS]: TIMESTAMPS }))
    if (!this.timed.has(target.name))
      this.context.log.info({ index: target.name }, 'using timestamps as document versions')
    this.timed.add(target.name)
  }

  /**
   * Checks that no other task has overwritten this task's claims to use offsets as versions. Resolves with false if a
   * claim was lost, in which case that index now uses timestamps.
   *
   * Two tasks with different topics can both find a new index unclaimed, and claim it. The last write wins, so each
   * task rereads the claim after the other has had time to write.
   */
  async confirm(): Promise<boolean> {
    const { claims } = this
    if (claims.length === 0) return true
    const lastMs = Math.max(...claims.map(({ writtenMs }) => writtenMs))
    await pause(Math.max(0, lastMs + CLAIM_MS - performance.now()), { signal: this.context.signal })
    const confirmed = await Promise.all(claims.map((claim) => this.holds(claim)))
    this.claims = []
    return confirmed.every(Boolean)
  }

  private async holds({ target, present }: Claim): Promise<boolean> {
    if (allAgree(await this.indices.refresh(target), present)) return true
    await this.useTimestamps(target)
    return false
  }

  private async describe(topic: string): Promise<TopicEntry> {
    const { id, partitions, restores, undeletes } = await this.context.topic(topic)
    const present =
      `offsets of topic ${id} with ${partitions} partitions` +
      (restores === undefined ? '' : ` after restore ${restores}`) +
      (undeletes === undefined ? '' : ` after undelete ${undeletes}`)
    const entry = { present, hasOnePartition: partitions === 1 }
    this.topics.set(topic, entry)
    return entry
  }

  /** Marks the index as using this topic's offsets as versions. Resolves with false if that is not possible. */
  private async claim(target: Target, present: string): Promise<boolean> {
    const checkedMs = performance.now()
    const before = await this.indices.refresh(target)
    if (!allAgree(before, null)) return allAgree(before, present)
    const isWritten = await this.indices.putMeta(target, () => ({ [VERSIONS]: present }))
    const writtenMs = performance.now()
    // Give up if the write was slow, because it may have overwritten a claim that another task has already confirmed.
    if (!isWritten || writtenMs - checkedMs >= CLAIM_MS) return false
    this.claims = [...this.claims, { target, present, writtenMs }]
    return true
  }
}

/**
 * Whether these indices have at least one `document_versions` entry, and all entries equal `versions`. If `versions` is
 * null, checks instead that they have no entry.
 */
function allAgree(notes: IndexMeta, versions: string | null): boolean {
  const found = notes.flatMap((meta) => meta[VERSIONS] ?? [])
  return found.length === 0 ? versions === null : found.every((entry) => entry === versions)
}
