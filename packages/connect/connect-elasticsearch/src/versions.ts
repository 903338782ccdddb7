import { crc32 } from 'node:zlib'
import { pause, type SinkContext, type SinkRecord } from '@millrace/connect'
import type { Config } from './config.ts'
import type { Indices, IndexMeta } from './indices.ts'
import type { Target } from './targets.ts'

/** What the versions of documents are: the offsets of records, or their timestamps. */
export type VersionKind = 'offsets' | 'timestamps'

interface TopicEntry {
  readonly present: string
  readonly hasOnePartition: boolean
}

/** An index for which this task has written that versions are offsets. */
interface Claim {
  readonly target: Target
  readonly present: string
  readonly writtenMs: number
}

/** How long another task may take between reading an index and claiming it. */
const CLAIM_MS = 1_000

/** The entry in `_meta` of an index that says what the versions of its documents are. */
const VERSIONS = 'document_versions'
const TIMESTAMPS = 'timestamps'

/** As a timestamp it is in 2001. No partition reaches such an offset. */
export const MIN_TIMESTAMP = 10n ** 12n
/** The last three digits of a version that is made from a timestamp stand for the record's partition. */
const PARTITION_TAGS = 1_000n

export interface Version {
  readonly number: bigint
  readonly from: VersionKind | 'header'
}

export function timestampVersion({ timestamp, source }: SinkRecord): bigint {
  const ms = BigInt(Math.min(Math.max(timestamp, 0), Number.MAX_SAFE_INTEGER))
  return MIN_TIMESTAMP + ms * PARTITION_TAGS + (BigInt(crc32(source.topic) + source.partition) % PARTITION_TAGS)
}

/**
 * Returns the version with which a record replaces a document that has the version `current`, or null if the record is
 * outdated. Timestamps decide only between partitions: within one, a later record may have an earlier timestamp.
 */
export function versionAfter(version: Version, current: bigint): Version | null {
  const { number, from } = version
  if (number >= current) return version
  if (from !== 'timestamps') return null
  if (number % PARTITION_TAGS === current % PARTITION_TAGS) return { from, number: current }
  return number / PARTITION_TAGS === current / PARTITION_TAGS ? { from, number: number + PARTITION_TAGS } : null
}

/**
 * Offsets order the values of a key only as long as the key stays in its partition, which a change of its type or of
 * the partitioner ends. So a new index uses them only for a topic with one partition, and stores that topic. When it
 * has changed, the cluster was restored, or a second topic writes to the index, timestamps are the versions from then
 * on. They are larger than offsets.
 */
export class Versions {
  private readonly indices: Indices
  private readonly context: SinkContext<Config>
  /** How each topic is named in the entry. */
  private readonly topics = new Map<string, TopicEntry>()
  /** The indices whose versions are timestamps. They stay so when an index is recreated, because in-flight requests may already have written to it. */
  private readonly timed = new Set<string>()
  private claims: readonly Claim[] = []

  constructor(indices: Indices, context: SinkContext<Config>) {
    this.indices = indices
    this.context = context
  }

  /** Topics may have changed: `versionKind` checks again. */
  invalidateTopics(): void {
    this.topics.clear()
  }

  async hasOnePartition(topic: string): Promise<boolean> {
    return (this.topics.get(topic) ?? (await this.describe(topic))).hasOnePartition
  }

  async versionKind(target: Target, topic: string): Promise<VersionKind> {
    const { present, hasOnePartition } = this.topics.get(topic) ?? (await this.describe(topic))
    if (!this.timed.has(target.name)) {
      const notes = this.indices.metaOf(target)
      if (allAgree(notes, present)) return 'offsets'
      if (hasOnePartition && allAgree(notes, null) && (await this.claim(target, present))) return 'offsets'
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
   * Two tasks that start an index concurrently, with different topics, both find it empty. The last write wins, so each checks again when the
   * other must have written. Resolves with false if the kind of versions differs from what `versionKind` returned.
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

  /** Resolves with false if offsets of this topic cannot be the versions. */
  private async claim(target: Target, present: string): Promise<boolean> {
    const checkedMs = performance.now()
    const before = await this.indices.refresh(target)
    if (!allAgree(before, null)) return allAgree(before, present)
    const isWritten = await this.indices.putMeta(target, () => ({ [VERSIONS]: present }))
    const writtenMs = performance.now()
    // After a longer time another task may already have checked again, and rely on what this one has overwritten.
    if (!isWritten || writtenMs - checkedMs >= CLAIM_MS) return false
    this.claims = [...this.claims, { target, present, writtenMs }]
    return true
  }
}

/** Whether the indices that have the entry all have this one. Null asks whether none has it. */
function allAgree(notes: IndexMeta, versions: string | null): boolean {
  const found = notes.flatMap((one) => one[VERSIONS] ?? [])
  return found.length === 0 ? versions === null : found.every((one) => one === versions)
}
