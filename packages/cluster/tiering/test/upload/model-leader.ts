import {
  type Draw,
  IoError,
  type ObjectCall,
  type ObjectDone,
  type ObjectStore,
  type Random,
  type Timers,
} from '@millrace/base'
import type { TierCommit, TierHead } from '@millrace/metadata'
import {
  createPartitionTier,
  deletableEnd,
  JobRunner,
  encodeManifest,
  encodePage,
  Inventory,
  type LeaderPartition,
  ManifestCache,
  objectKey,
  type RunningJob,
  type TierRequest,
} from '../../src/index.ts'
import type { TotalRetention } from '../../src/upload/leader-partition.ts'

export const PARTITION = { topic: 't', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0 }
export const SWEEP_US = 1_000_000

/** The state shared by all model leaders. Each record is one byte long. */
export interface ModelWorld {
  readonly draw: Draw
  readonly random: Random
  readonly timers: Timers
  readonly store: ObjectStore
  readonly timestamps: readonly number[]
  readonly retention: TotalRetention
  readonly stableEnd: number
  readonly nowUs: number
  commit(leader: ModelLeader, commit: TierCommit, done: ObjectDone<void>): void
}

/** The leader of one epoch, with its own segments and a possibly stale head. It keeps running after it is replaced. */
export class ModelLeader {
  readonly epoch: number
  readonly mode: LeaderPartition['mode']
  head: TierHead
  localStart: number
  isSuspect = false
  /** The base offsets of the local segments. */
  bases: number[]
  private readonly world: ModelWorld
  private readonly jobs: RunningJob[]
  private readonly uploadedFrom = new Set<string>()

  constructor(world: ModelWorld, state: Pick<ModelLeader, 'epoch' | 'mode' | 'head' | 'localStart'>) {
    const { draw, timestamps } = world
    this.world = world
    this.epoch = state.epoch
    this.mode = state.mode
    this.head = state.head
    this.localStart = state.localStart
    this.bases = [state.localStart, ...draw.subset([...timestamps.keys()].slice(state.localStart + 1), 20)]
    const events = { published: () => {}, skipped: () => check(false, 'the remote tier has a hole') }
    const inventory = new Inventory({ monotonicUs: () => world.nowUs }, () => 3)
    const tier = createPartitionTier(this.view(), {
      sweepIntervalUs: SWEEP_US,
      counters: { sweeps: 0, sweptObjects: 0 },
      inventory,
      events,
    })
    const runner = new JobRunner(world, 200_000)
    const owner = { perform: this.perform.bind(this), ended: () => {} }
    this.jobs = [...tier.jobs, inventory].map((job) => runner.add(job, owner))
  }

  check(): void {
    for (const job of this.jobs) job.check()
  }

  stop(): void {
    for (const job of this.jobs) job.cancel()
  }

  roll(): void {
    if (this.bases.at(-1) !== this.world.timestamps.length) this.bases.push(this.world.timestamps.length)
  }

  /** Deletes every local segment that `deletableEnd` allows. */
  deleteLocal(): void {
    while ((this.bases[1] ?? Infinity) <= deletableEnd(this.head)) this.bases.shift()
    this.localStart = Math.max(this.bases[0] as number, this.head.startOffset)
  }

  private view(): LeaderPartition {
    const { world } = this
    const size = (base: number, at: number): number => (this.bases[at + 1] ?? world.timestamps.length) - base
    return {
      id: PARTITION,
      leaderEpoch: this.epoch,
      mode: this.mode,
      random: world.random,
      head: () => this.head,
      isSuspect: () => this.isSuspect,
      localStart: () => this.localStart,
      segments: () => this.bases.map((baseOffset, at) => ({ baseOffset, size: size(baseOffset, at) })),
      stableEnd: () => world.stableEnd,
      retention: () => world.retention,
      expiredEnd: (limits) => {
        const end = expiredEnd(world, limits, this.localStart)
        return this.bases.findLast((base) => base <= end) ?? 0
      },
      isClockNew: () => false,
      wasRestored: () => false,
      ageMs: (timestamp) => world.nowUs / 1000 - timestamp,
      nowUs: () => world.nowUs,
    }
  }

  private perform(request: TierRequest, done: ObjectDone<unknown>): ObjectCall | void {
    const { store } = this.world
    const key = 'name' in request ? objectKey(PARTITION, request.name) : ''
    if (request.kind === 'readManifest') return new ManifestCache(store).manifest(PARTITION, request.name, done)
    if (request.kind === 'readPage') return new ManifestCache(store).page(PARTITION, request.name, done)
    if (request.kind === 'writeManifest') return store.put(key, encodeManifest(request.content), done)
    if (request.kind === 'writePage') return store.put(key, encodePage(request.content), done)
    if (request.kind === 'writeSegment') return this.upload(request, done)
    if (request.kind === 'list') return store.list(request.query, done)
    if (request.kind === 'remove') return store.remove(request.key, done)
    if (request.kind === 'commit') return this.world.commit(this, request.commit, done)
    return done(this.world.draw.chance(5) ? new IoError('EAGAIN', '', 'busy') : null, undefined)
  }

  private upload(
    { name, from, below }: Extract<TierRequest, { kind: 'writeSegment' }>,
    done: ObjectDone<unknown>,
  ): ObjectCall {
    const { store, timestamps, stableEnd } = this.world
    const attempt = `${this.head.version} ${from}`
    check(this.mode === 'copy' && !this.isSuspect, 'an upload is not allowed')
    check(from >= this.localStart && below <= stableEnd, 'an upload has records that are deleted or not stable')
    check(!this.uploadedFrom.has(attempt), 'a segment is uploaded again')
    const maxTimestamp = Math.max(...timestamps.slice(from, below))
    const span = { name, baseOffset: from, endOffset: below, bytes: below - from, maxTimestamp }
    return store.put(objectKey(PARTITION, name), new Uint8Array(span.bytes), (error) => {
      if (error === null) this.uploadedFrom.add(attempt)
      done(error, { ...span, indexBytes: 0, lastEpoch: 0, uploadedMs: 0 })
    })
  }
}

/** The first record from `start` on that retention must keep. */
export function expiredEnd({ timestamps, nowUs }: ModelWorld, limits: TotalRetention, start: number): number {
  let end = limits.retentionBytes < 0 ? start : Math.max(start, timestamps.length - limits.retentionBytes)
  if (limits.retentionMs >= 0) while (nowUs / 1000 - (timestamps[end] ?? Infinity) > limits.retentionMs) end++
  return end
}

export function check(holds: boolean, violation: string): asserts holds {
  if (!holds) throw new Error(violation)
}
