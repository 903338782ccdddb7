import { randomUuid, type Steps, type Uuid, type World, LIMITS } from '@millrace/base'
import {
  type FollowedImage,
  isCovered,
  isTiered,
  metadataLevel,
  partitionIdKey,
  type TopicImage,
} from '@millrace/metadata'
import {
  type BrokerCall,
  type Bucket,
  type CutCalls,
  type LogRange,
  type LogSummary,
  type PointContent,
  type PointWriter,
  type UnavailableLog,
  uploadLogs,
} from '@millrace/tiering'
import { BackupError } from './backup-calls.ts'
import type { Stragglers } from './stragglers.ts'

const NOTES_PER_CALL = 1000
/**
 * The metadata image is saved in parts of this many records. A restore point stores only the parts that differ from an
 * earlier full copy, so small parts save space.
 */
const RECORDS_PER_IMAGE_PART = 200
/**
 * The time limit for uploading the records of one cut (a snapshot of all partition offsets). The limit exists because a
 * cut blocks compaction. When time runs out, we take a new cut and continue the upload.
 */
const MAX_CUT_US = 300_000_000
const KEEP_ALIVE_MS = 10_000
/**
 * From this metadata level on, restore points can have stale logs and revived extents. An earlier release would take
 * the former for complete, and remove the latter.
 */
const POINT_FORMAT_LEVEL = 12

export interface ClusterCutDeps {
  readonly image: FollowedImage
  readonly bucket: Bucket
  readonly call: BrokerCall<CutCalls>
  readonly writer: PointWriter
  readonly brokers: readonly number[]
  /** Why each of the other brokers cannot take part. The partitions that they lead are unavailable. */
  readonly absent: ReadonlyMap<number, string>
  readonly coversAll: boolean
  /** The start of the current period of full backups, or the end of a later erasure. */
  readonly fullSinceMs: number
  /** The partitions without a working leader, and those with damage that a repair may still remove. */
  readonly stragglers: Readonly<Record<'unavailable' | 'damaged', Stragglers>>
  /** Resolves once the metadata image includes everything that the controller has committed so far. */
  refreshImage(): Promise<void>
}

/**
 * One attempt at a cut: a consistent snapshot of the offsets of all partitions.
 *
 * Each leader records its high watermarks and keeps them frozen until all leaders have done so. The offsets therefore
 * describe a single instant.
 *
 * A deposed leader could report an outdated high watermark. To rule that out, we read the metadata afterwards and check
 * that no leader epoch has changed. A partition without a valid report is unavailable. The cut fails for it, until it
 * has been unavailable for so long that the other partitions must go on without it.
 */
export class ClusterCut {
  uploadedBytes = 0
  /** Whether the cut was abandoned only because its upload exceeded the time limit. */
  isOverdue = false
  private readonly world: Pick<World, 'clock' | 'random'>
  private readonly deps: ClusterCutDeps
  private readonly id: Uuid
  private readonly deadlineUs: number
  private readonly notes = new Map<string, LogSummary>()
  private readonly offsets = { planned: 0, uploaded: 0 }
  private failure: BackupError | null = null
  private hasEnded = false

  constructor(world: Pick<World, 'clock' | 'random'>, deps: ClusterCutDeps) {
    this.world = world
    this.deps = deps
    this.id = randomUuid(world.random)
    this.deadlineUs = world.clock.monotonicUs() + MAX_CUT_US
  }

  get progress(): string {
    const { planned, uploaded } = this.offsets
    if (planned === 0) return 'noting the offsets of all partitions'
    if (uploaded >= planned) return 'writing the restore point'
    return `uploading records: ${Math.floor((100 * uploaded) / planned)}%, ${Math.round(this.uploadedBytes / 2 ** 20)} MiB`
  }

  /** Resolves when the bucket has all records of the cut. */
  async run(): Promise<Omit<PointContent, 'retention'>> {
    const { image, bucket, call, brokers, coversAll, writer } = this.deps
    const cut = this.id
    try {
      const counts = await Promise.all(brokers.map((id) => call(id, 'hold', { cut, coversAll })))
      const takenMs = Math.floor(this.world.clock.wallMs())
      await Promise.all([this.deps.refreshImage(), ...brokers.map((id) => call(id, 'release', { cut }))])
      const imageChunks = image.snapshotParts(RECORDS_PER_IMAGE_PART)
      const topics = [...image.topics.values()].filter(({ name }) => isCovered(image, name, { coversAll }))
      await Promise.all(brokers.map((id, at) => this.fetchNotes(id, counts[at] ?? 0)))
      // Revive first, because the point with the extents may expire while cuts wait for an unavailable partition.
      if (this.hasNewFormat)
        await writer.revive(
          topics.map(({ id }) => id),
          this.deps.fullSinceMs,
        )
      const { led, unavailable } = await bucket.runInTurns(this.sortPartitions(topics))
      await Promise.all(Array.from(led, ([id, notes]) => this.upload(id, notes)))
      if (this.failure !== null) throw this.failure
      const notes = [...led.values()].flat()
      this.awaitRepairs(notes)
      return { takenMs, imageParts: imageChunks, notes, unavailable }
    } finally {
      this.hasEnded = true
      for (const id of brokers) this.end(id)
    }
  }

  private async fetchNotes(brokerId: number, count: number): Promise<void> {
    for (let from = 0; from < count; from += NOTES_PER_CALL)
      for (const note of await this.deps.call(brokerId, 'notes', { cut: this.id, from, below: from + NOTES_PER_CALL }))
        this.notes.set(partitionIdKey(note), note)
  }

  private get hasNewFormat(): boolean {
    return metadataLevel(this.deps.image) >= POINT_FORMAT_LEVEL
  }

  /** Groups the notes by leader, and finds the partitions without one. Throws if the point must wait for those. */
  private *sortPartitions(
    topics: readonly TopicImage[],
  ): Steps<{ led: ReadonlyMap<number, readonly LogSummary[]>; unavailable: readonly UnavailableLog[] }> {
    const { image, brokers, absent, stragglers } = this.deps
    const led = new Map<number, LogSummary[]>(brokers.map((id) => [id, []]))
    const unavailable: UnavailableLog[] = []
    const problems = new Map<string, string>()
    let count = 0
    for (const { name, partitions } of topics)
      for (const state of partitions) {
        const { topicId, partition, leader, leaderEpoch } = state
        const note = this.notes.get(partitionIdKey(state))
        const notes = led.get(leader)
        if (notes !== undefined && note?.leaderEpoch === leaderEpoch) notes.push(note)
        else {
          const [head, deletedEnd] = [image.tierHead(topicId, partition), image.deletedEnd(topicId, partition)]
          unavailable.push({ topicId, partition, head, deletedEnd, isTiered: isTiered(image, name) })
          problems.set(
            partitionIdKey(state),
            `${name}-${partition} ${whyUnavailable(leader, note, absent.get(leader))}`,
          )
        }
        if (++count % NOTES_PER_CALL === 0) yield
      }
    stragglers.unavailable.check(problems)
    const [problem] = problems.values()
    if (problem !== undefined && !this.hasNewFormat)
      throw new BackupError(`${problem}; restore points can go on without it after "millrace cluster finalize"`)
    return { led, unavailable }
  }

  /** Throws if the point would lack records that a repair may still bring back. */
  private awaitRepairs(notes: readonly LogSummary[]): void {
    const { image, writer, stragglers } = this.deps
    const describe = (range: LogRange): [string, string] => [
      partitionIdKey(range),
      `${image.topics.get(range.topicId)?.name}-${range.partition} cannot be read at offset ${range.from}; waiting for its repair`,
    ]
    stragglers.damaged.check(new Map(notes.flatMap((note) => writer.awaitedRepair(note) ?? []).map(describe)))
  }

  /**
   * Uploads one broker's logs. It records failures instead of rejecting, so that all uploads finish before the next cut
   * begins.
   */
  private async upload(brokerId: number, notes: readonly LogSummary[]): Promise<void> {
    const { bucket, call, writer } = this.deps
    let previous: LogSummary | undefined
    const check = (next: LogRange): void => {
      const note = this.notes.get(partitionIdKey(next))
      // Check whether to abandon the cut, unless we are in the middle of a compacted log. If we stopped there, the next
      // cut might have to upload that log from the beginning.
      if (note !== previous || note?.isCompacted !== true) this.check()
      previous = note
    }
    const stored = (bytes: number, offsets: number): void => {
      this.uploadedBytes += bytes
      this.offsets.uploaded += offsets
    }
    const planned = (offsets: number): void => void (this.offsets.planned += offsets)
    try {
      await uploadLogs({ call, bucket, writer, brokerId, cut: this.id, check, planned, stored }, notes)
    } catch (error) {
      this.failure ??= BackupError.from(error)
    }
    // If this broker has large compacted logs, keep their compaction blocked until the other brokers finish. Another
    // broker may still fail and force a retry. If the logs had been compacted past the cut's offsets by then, we would
    // have to upload them again.
    if (notes.some(({ isCompacted, localBytes }) => isCompacted && localBytes > LIMITS.packBytes))
      this.keepPinned(brokerId).catch(() => undefined)
    else this.end(brokerId)
  }

  /** Sends keep-alives until the cut ends, because a broker releases a cut that has been idle for too long. */
  private async keepPinned(brokerId: number): Promise<void> {
    const { bucket, call } = this.deps
    for (;;) {
      await bucket.sleep(KEEP_ALIVE_MS)
      if (this.hasEnded) return
      await call(brokerId, 'notes', { cut: this.id, from: 0, below: 0 })
    }
  }

  private check(): void {
    if (this.failure !== null) throw this.failure
    if (this.world.clock.monotonicUs() < this.deadlineUs) return
    this.isOverdue = true
    throw new BackupError(`the upload has not caught up yet (${this.progress})`)
  }

  /** Tells a broker to end the cut. Errors are ignored, because the broker also ends it after an idle timeout. */
  private end(brokerId: number): void {
    this.deps.call(brokerId, 'end', { cut: this.id }).catch(() => undefined)
  }
}

function whyUnavailable(leader: number, note: LogSummary | undefined, absence: string | undefined): string {
  if (absence !== undefined) return `has a leader that cannot take part: ${absence}`
  if (leader < 0) return 'has no leader; start its brokers'
  if (note !== undefined) return 'got a new leader during the cut'
  return 'has a leader that is not ready; check its disk, and start the brokers of the other replicas'
}
