import { NO_TIER_HEAD, type PartitionImage, type TierHead } from '@millrace/metadata'
import { splitBatches } from '@millrace/records'
import { decodeManifest, decodePage, objectKey, parseObjectName, type RemoteSegment } from '@millrace/tiering'
import { assertInvariant } from '../assert-invariant.ts'
import type { PartitionModel } from '../partition-model.ts'
import type { ReplicaWatch } from '../replica-watch.ts'
import { LogContent } from './log-content.ts'

/** What the models of all partitions share. */
export interface TierContext {
  readonly objects: ReadonlyMap<string, Uint8Array>
  /** The node that wrote each key. */
  readonly writers: ReadonlyMap<string, number>
  /** The highest offset of any DeleteRecords request, by `topic-partition`. */
  readonly requested: ReadonlyMap<string, number>
  /** The latest time that any node's clock has shown. */
  readonly latestWallMs: number
  count(path: TierPath): void
}

/** The code paths that the seeds must cover for the scenario to be meaningful. */
export const TIER_PATHS = [
  'segment uploaded',
  'manifest page written',
  'uploaded segment deleted locally',
  'records read from the bucket',
  'aborted records read from the bucket',
  'time found in the bucket',
  'remote segment expired',
  'remote records deleted by request',
  'remote tier dropped',
  'remote tier dropped and built again',
  'tiered topic deleted',
  'abandoned object removed',
  'new replica copied only the local part',
  'leader elected without uploaded records',
  'chunk cached on disk',
] as const
export type TierPath = (typeof TIER_PATHS)[number]

/**
 * Models one partition's remote tier, and which records may be deleted. The model shares only data formats with the
 * broker, and reuses none of the broker's logic.
 */
export class TierModel {
  readonly log: PartitionModel
  readonly content: LogContent
  head: TierHead = NO_TIER_HEAD
  segments: readonly RemoteSegment[] = []
  /** The keys of all objects that are currently part of the remote tier. */
  keys: ReadonlySet<string> = new Set()
  /** The end offsets of all heads so far. */
  readonly ends = new Set<number>([0])
  settings: ReadonlyMap<string, string> = new Map()
  /**
   * The offset below which records have been legitimately deleted in at least one place. All later records must be
   * readable.
   */
  deletedBelow = 0
  /** A client has seen that the records below this offset are permanently deleted. */
  goneBelow = 0
  isDeleted = false
  private readonly facts: TierContext
  private readonly pages = new Map<string, readonly RemoteSegment[]>()
  private before: PartitionImage
  /** The lowest retention limits that the topic has ever had. */
  private retentionMs = Infinity
  private retentionBytes = Infinity
  private wasDropped = false

  constructor(log: PartitionModel, facts: TierContext) {
    this.log = log
    this.facts = facts
    this.before = log.state
    this.content = new LogContent(log.committed)
  }

  get isTiered(): boolean {
    return this.settings.get('remote.storage.enable') === 'true'
  }

  /** The current leader's replica, or undefined if that replica has not taken up leadership yet. */
  get leader(): ReplicaWatch | undefined {
    return [...this.log.watches].find(({ leads }) => leads === this.log.state.leaderEpoch)
  }

  /** A retention setting of the topic; Infinity if it has none. */
  limit(name: string): number {
    const value = Number(this.settings.get(name) ?? -1)
    return value < 0 ? Infinity : value
  }

  /** Records that tiering was switched off, which deletes the remote records. Call it before `decided`. */
  switchedOff(): void {
    const { manifest, version, startOffset, endOffset } = this.head
    if (manifest === null) return
    this.facts.count('remote tier dropped')
    this.wasDropped = true
    this.deletedBelow = Math.max(this.deletedBelow, endOffset)
    this.head = { ...NO_TIER_HEAD, version: version + 1, startOffset }
    this.keys = new Set()
    this.segments = []
  }

  /** Updates the model from the tier head and the topic's settings. Call it after each committed metadata entry. */
  decided(head: TierHead | null, settings: ReadonlyMap<string, string>): void {
    const { state, uncleanEpoch, mirrors } = this.log
    this.settings = new Map(settings)
    this.retentionMs = Math.min(this.retentionMs, this.limit('retention.ms'))
    this.retentionBytes = Math.min(this.retentionBytes, this.limit('retention.bytes'))
    if ((head ?? NO_TIER_HEAD) !== this.head) this.moveHead(head ?? NO_TIER_HEAD)
    if (uncleanEpoch > this.before.leaderEpoch) {
      // Deleted records can reappear after an unclean election, unless they were also deleted from the remote tier.
      this.goneBelow = Math.min(this.goneBelow, this.head.startOffset)
      if ((mirrors.get(state.leader)?.list.end ?? 0) < this.head.endOffset)
        this.facts.count('leader elected without uploaded records')
    }
    this.before = state
  }

  /**
   * Checks a change of a replica's log start offset. Call it after each step of the replica, while the watch still
   * holds the previous offset.
   */
  replicaRan({ replica: { log }, name, logStart, mirror }: ReplicaWatch): void {
    if (log.logStart === logStart || log.logStart <= this.deletedBelow) return
    if (log.logStart > this.head.endOffset)
      return this.deleted(log.logStart, 'local-is-covered', `the local log of ${name}`)
    const isNew = logStart === 0 && mirror.list.length === 0
    this.facts.count(isNew ? 'new replica copied only the local part' : 'uploaded segment deleted locally')
  }

  /** Checks that a request or retention justifies the deletion of the records below `start`. */
  deleted(start: number, invariant: string, what: string): void {
    if (start <= this.deletedBelow) return
    const { content, facts, log } = this
    const from = Math.max(this.deletedBelow, facts.requested.get(log.name) ?? 0)
    const needed = [...content.between(from, start)].find(
      ({ retainedSinceMs, next }) =>
        facts.latestWallMs - retainedSinceMs < this.retentionMs && content.maxBytesFrom(next) < this.retentionBytes,
    )
    assertInvariant(
      needed === undefined,
      invariant,
      () =>
        `${what} starts at ${start}, but offset ${Math.max(from, needed?.base ?? 0)} was neither deleted nor has it expired; ${this.text}`,
    )
    this.deletedBelow = start
  }

  get text(): string {
    return `the head of ${this.log.name} is ${JSON.stringify(this.head)}`
  }

  private moveHead(head: TierHead): void {
    const old = this.head
    const minVersion = old.version + (head.manifest === old.manifest ? 0 : 1)
    this.head = head
    this.ends.add(head.endOffset)
    assertInvariant(
      head.version >= minVersion && head.startOffset >= old.startOffset && head.endOffset >= old.endOffset,
      'head-advances',
      () => `${this.text} after ${JSON.stringify(old)}`,
    )
    this.deleted(head.startOffset, 'start-has-cause', 'the head')
    if (head.manifest === null || head.manifest === old.manifest) return
    this.checkWriter(head.manifest)
    this.readManifest(head.manifest)
  }

  /**
   * Checks that a newly committed manifest was written by the partition's leader. The previous leader is accepted too,
   * because a single metadata entry can both commit a manifest and elect a new leader.
   */
  private checkWriter(manifest: string): void {
    const { state } = this.log
    this.object(manifest)
    const [node, epoch] = [this.facts.writers.get(objectKey(state, manifest)), parseObjectName(manifest)?.leaderEpoch]
    assertInvariant(
      [this.before, state].some(({ leader, leaderEpoch }) => leader === node && leaderEpoch === epoch),
      'leader-commits',
      () =>
        `${this.text}, which n${node} wrote in epoch ${epoch}, but n${state.leader} leads epoch ${state.leaderEpoch}`,
    )
  }

  private readManifest(name: string): void {
    const { head, log, facts } = this
    const manifest = decodeManifest(this.object(name))
    const segments = [...manifest.pages.flatMap((page) => this.page(page.name)), ...manifest.segments]
    let end = 0
    for (const segment of segments) {
      assertInvariant(
        segment.baseOffset >= end,
        'bucket-equals-log',
        () => `${segment.name} overlaps its predecessor; ${this.text}`,
      )
      if (segment.baseOffset > end) this.deleted(segment.baseOffset, 'start-has-cause', segment.name)
      if (!this.keys.has(objectKey(log.state, segment.name))) this.checkSegment(segment)
      end = segment.endOffset
    }
    if (head.endOffset > end) this.deleted(head.endOffset, 'start-has-cause', 'the empty rest of the remote tier')
    const bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0)
    assertInvariant(
      head.bytes === bytes && head.segments === segments.length && head.endOffset >= end,
      'bucket-equals-log',
      () => `${this.text}, but its manifest has ${bytes} bytes in ${segments.length} segments up to ${end}`,
    )
    const [oldest] = this.segments
    if (oldest !== undefined && oldest.name !== segments[0]?.name)
      facts.count(
        oldest.endOffset > (facts.requested.get(log.name) ?? 0)
          ? 'remote segment expired'
          : 'remote records deleted by request',
      )
    this.segments = segments
    this.keys = new Set([{ name }, ...manifest.pages, ...segments].map((entry) => objectKey(log.state, entry.name)))
  }

  private checkSegment({ name, baseOffset, endOffset, bytes }: RemoteSegment): void {
    const { content, facts } = this
    const batches = splitBatches(this.object(name).subarray(0, bytes))
    const due = [...content.between(baseOffset, endOffset)]
    const wrong = content.difference(batches, baseOffset)
    assertInvariant(
      wrong === null && batches.length === due.length,
      'bucket-equals-log',
      () =>
        `${name} has ${wrong ?? `${batches.length} of the ${due.length} batches`} in [${baseOffset},${endOffset}); ${this.text}`,
    )
    const open = due.find((batch) => content.findOutcome(batch) === 'open')
    assertInvariant(
      open === undefined,
      'uploaded-is-stable',
      () => `${name} has an open transaction at ${open?.base}; ${this.text}`,
    )
    facts.count('segment uploaded')
    if (this.wasDropped) facts.count('remote tier dropped and built again')
  }

  private page(name: string): readonly RemoteSegment[] {
    const bytes = this.object(name)
    if (!this.pages.has(name)) {
      this.facts.count('manifest page written')
      this.pages.set(name, decodePage(bytes))
    }
    return this.pages.get(name) ?? []
  }

  private object(name: string): Uint8Array {
    const bytes = this.facts.objects.get(objectKey(this.log.state, name))
    assertInvariant(bytes !== undefined, 'head-is-in-bucket', () => `${name} is not in the bucket; ${this.text}`)
    return bytes
  }
}
