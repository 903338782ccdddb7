// The single metadata image that all stub brokers share. Each entry is applied to the image only once, using the
// production broker code. Every stub broker is then charged the CPU time of that step.
import { LIMITS, type Uuid } from '@millrace/base'
import type { FollowedImage, ImageChanges, PartitionImage } from '@millrace/metadata'
import type { Product } from './product.ts'
import { longestOf, measure, type Timing } from './simulation.ts'
import { createWorld } from './world.ts'

type Membership = InstanceType<Product['Membership']>

export interface CommittedEntry {
  readonly index: number
  readonly term: number
  readonly payload: Uint8Array
}

/** What loading a snapshot costs a broker. */
export interface LoadCost {
  /** The size of the snapshot on the wire. */
  readonly bytes: number
  /** The CPU time per received chunk. */
  readonly usPerChunk: number
  /** The CPU time of each callback from the arrival of the last chunk until the snapshot is loaded. */
  readonly lastUs: readonly number[]
  readonly longest: Timing
}

/** Timers with a longer delay than this do not count as part of applying metadata. */
const NEXT_TURN_US = 10_000

export class SharedImage {
  /** The CPU time needed to apply each entry, by log index. */
  readonly applyUs = new Map<number, number>()
  loadCost: LoadCost = { bytes: 0, usPerChunk: 0, lastUs: [], longest: longestOf([]) }
  longest = longestOf([])
  /** Compresses metadata. Undefined when measuring an older version that has no compression. */
  readonly #compress: Product['compressMetadata'] | undefined
  readonly #membership: Membership
  readonly #turns: (() => void)[] = []
  readonly #applied: { readonly index: number; readonly changes: ImageChanges }[] = []
  /**
   * `#leaders` has each partition's leader, by topic. `leaderships` counts the partitions that each broker leads, with
   * leaderless partitions under the key -1.
   */
  readonly #leaders = new Map<Uuid, number[]>()
  readonly leaderships = new Map<number, number>()

  constructor(product: Product) {
    this.#compress = product.compressMetadata
    const later = (run: () => void): void => void this.#turns.push(run)
    const world = createWorld(
      'shared-image',
      {
        monotonicUs: () => 0,
        wallMs: () => 0,
        endOfTurn: later,
        after: (delayUs, run) => {
          let isCancelled = false
          if (delayUs < NEXT_TURN_US) later(() => void (isCancelled || run()))
          return { cancel: () => void (isCancelled = true) }
        },
      },
      {},
    )
    // This instance never connects, so the other broker components can be stubbed.
    const config = { nodeId: -2, clusterId: null, sessionTimeoutMs: 9000, controllers: [], logDirs: [] }
    const parts = { world, config, counters: {}, schedule: () => {} }
    this.#membership = new product.Membership(parts as unknown as ConstructorParameters<Product['Membership']>[0])
    const { image } = this.#membership
    const apply = image.apply.bind(image)
    image.apply = (index, payload) => {
      const changes = apply(index, payload)
      this.#applied.push({ index, changes })
      return changes
    }
  }

  get image(): FollowedImage {
    return this.#membership.image
  }

  load(index: number, snapshot: Uint8Array): void {
    const arriving: Timing[] = []
    let bytes = 0
    let last: Timing[] = []
    for (let at = 0; at < snapshot.length; at += LIMITS.metadataFrameBytes) {
      const chunk = snapshot.subarray(at, at + LIMITS.metadataFrameBytes)
      const { data, compressed } = this.#toWire(chunk)
      bytes += data.length
      arriving.push(...last)
      last = this.#receive({
        kind: 'snapshot',
        index,
        term: 0,
        data,
        compressed,
        last: at + chunk.length === snapshot.length,
      })
    }
    this.loadCost = {
      bytes,
      usPerChunk: sum(arriving.map(({ us }) => us)) / Math.ceil(snapshot.length / LIMITS.metadataFrameBytes),
      lastUs: last.map(({ us }) => us),
      longest: longestOf([...arriving, ...last]),
    }
  }

  /** Builds the leader counts. Call this once, after `load`. */
  countLeaders(): void {
    for (const topic of this.image.topics.values()) for (const partition of topic.partitions) this.#setLeader(partition)
  }

  /** Applies the entries as one message from the controller, and returns what each of them changed. */
  apply(entries: readonly CommittedEntry[]): readonly ImageChanges[] {
    const committedIndex = entries.at(-1)?.index ?? 0
    const sent = entries.map(({ index, term, payload }) => {
      const { data, compressed } = this.#toWire(payload)
      return { index, term, payload: data, compressed }
    })
    const callbacks = this.#receive({ kind: 'records', entries: sent, committedIndex, lost: null })
    if (this.#applied.length !== entries.length) throw new Error(`a broker could not apply entry ${committedIndex}`)
    this.longest = longestOf([this.longest, ...callbacks])
    const applied = this.#applied.splice(0)
    const usPerChange =
      sum(callbacks.map(({ us }) => us)) / sum(applied.map(({ changes }) => changes.partitions.length + 1))
    for (const { index, changes } of applied) {
      this.applyUs.set(index, usPerChange * (changes.partitions.length + 1))
      for (const { id } of changes.deletedTopics) {
        for (const leader of this.#leaders.get(id) ?? []) this.#count(leader, -1)
        this.#leaders.delete(id)
      }
      for (const { topicId, partition } of changes.partitions) {
        const current = this.image.partition(topicId, partition)
        if (current !== null) this.#setLeader(current)
      }
    }
    return applied.map(({ changes }) => changes)
  }

  #toWire(bytes: Uint8Array): { readonly data: Uint8Array; readonly compressed: boolean } {
    const compressed = this.#compress?.(bytes) ?? null
    return { data: compressed ?? bytes, compressed: compressed !== null }
  }

  /** Processes a frame, and returns the CPU time of each resulting callback. */
  #receive(frame: Parameters<Membership['received']>[0]): Timing[] {
    const callbacks: Timing[] = []
    this.#turns.push(() => this.#membership.received(frame))
    for (let run = this.#turns.shift(); run !== undefined; run = this.#turns.shift()) callbacks.push(measure(run))
    return callbacks
  }

  #setLeader({ topicId, partition, leader }: PartitionImage): void {
    let leaders = this.#leaders.get(topicId)
    if (leaders === undefined) this.#leaders.set(topicId, (leaders = []))
    const old = leaders[partition]
    if (old !== undefined) this.#count(old, -1)
    leaders[partition] = leader
    this.#count(leader, 1)
  }

  #count(leader: number, change: number): void {
    this.leaderships.set(leader, (this.leaderships.get(leader) ?? 0) + change)
  }
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
