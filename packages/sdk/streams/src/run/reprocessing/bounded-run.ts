import { isRetriable, MillraceError } from '@millrace/base'
import type { Client, TopicPartition } from '@millrace/client'
import { sleep } from '@millrace/client/internal'
import { describe } from '../../graph/describe.ts'
import { Lineage } from '../../graph/lineage.ts'
import type { Topology } from '../../graph/topology.ts'
import type { Feed, InputPosition } from '../input/input.ts'
import { leaderless } from '../input/logs.ts'
import type { RunSettings } from '../options.ts'
import type { World } from '../world.ts'

const POLL_MS = 100
const PROGRESS_MS = 10_000

interface BoundedDeps {
  readonly world: World
  readonly client: Client
  readonly topology: Topology
  readonly settings: Pick<RunSettings, 'clock' | 'log'>
  readonly idleMs: number
}

/** See `TaskLoop`. */
interface Loop {
  readonly restsAt: readonly InputPosition[] | null
  readonly positions: readonly InputPosition[]
}

/** Returns the loop of each task of the application, or null while one of them is not running here. */
type Loops = () => readonly Loop[] | null

/**
 * A run with `until: 'end'`. The tasks see each input end where it did when the worker started. An input is thus known
 * to be complete up to that moment, which replaces the clock of an idle input.
 */
export class BoundedRun {
  /** The event time up to which the inputs are complete. Producers get the idle timeout to deliver their records. */
  readonly completeUntil: number
  private readonly deps: BoundedDeps
  private readonly ends: ReadonlyMap<string, readonly number[]>
  private readonly closing = new AbortController()

  private constructor(deps: BoundedDeps, ends: ReadonlyMap<string, readonly number[]>, now: number) {
    this.deps = deps
    this.ends = ends
    this.completeUntil = now - deps.idleMs
  }

  static async begin(deps: BoundedDeps): Promise<BoundedRun> {
    const { world, client, topology, settings } = deps
    const now = settings.clock?.now() ?? world.wallMs()
    const ends = new Map<string, readonly number[]>()
    for (const { topic, role } of topology.parts.flatMap(({ sources }) => sources))
      if (role !== 'repartition' && !ends.has(topic)) ends.set(topic, await readEnds(client, topic))
    return new BoundedRun(deps, ends, now)
  }

  /** Fetches the end offsets of partitions, as the tasks see them. */
  async endOffsets(partitions: readonly TopicPartition[]): Promise<readonly (number | null)[]> {
    const latest = await this.deps.client.admin.partitionOffsets(partitions, 'latest')
    return latest.map((end, at) => end && Math.min(end, this.endOf(partitions[at] as TopicPartition)))
  }

  /** Returns a feed that stops at the end of the run. */
  limit(feed: Feed, position: InputPosition): Feed {
    const end = this.endOf(position)
    let reached = position.offset
    return {
      close: () => feed.close(),
      next: async () => {
        if (reached >= end) {
          feed.close()
          return undefined
        }
        const batch = await feed.next()
        reached = batch?.end ?? reached
        if (batch === undefined || batch.end <= end) return batch
        return { ...batch, records: batch.records.filter(({ offset }) => offset < end), end }
      },
    }
  }

  /** The error for a group with other workers, each of which would have its own ends. */
  notAlone(workers: number): MillraceError {
    const message = `A run with until: 'end' must be the only worker of ${this.deps.topology.name}, which has ${workers}.`
    return new MillraceError('REQUEST_REFUSED', message, { fix: 'Stop the other workers, and start this run again.' })
  }

  /** Resolves when all results are committed, or after `close`. */
  async completed(loops: Loops): Promise<void> {
    const { world, settings } = this.deps
    const { signal } = this.closing
    for (let loggedAt = world.now(); !signal.aborted; await sleep(world, POLL_MS, signal)) {
      const all = loops()
      if (all === null) continue
      if (await this.isComplete(all.map(({ restsAt }) => restsAt))) return
      if (world.now() - loggedAt < PROGRESS_MS) continue
      loggedAt = world.now()
      const inputs = all.flatMap(({ positions }) => positions).filter(({ topic }) => this.ends.has(topic))
      const offsetsLeft = inputs.reduce((most, input) => Math.max(most, this.endOf(input) - input.offset), 0)
      settings.log.info({ offsetsLeft }, 'reading to the end of the inputs')
    }
  }

  close(): void {
    this.closing.abort()
  }

  /**
   * The ends are fetched after the tasks have come to rest, so they include all that these have written to repartition
   * topics. If each task rests at its ends, none can thus get more work.
   */
  private async isComplete(rests: readonly (readonly InputPosition[] | null)[]): Promise<boolean> {
    if (rests.includes(null)) return false
    const positions = rests.flatMap((rest) => rest ?? [])
    const partitions = positions.map(({ topic, partition }) => ({ topic, partition }))
    const ends = await this.endOffsets(partitions).catch((error: unknown) => {
      if (!isRetriable(error) && !this.closing.signal.aborted) throw error
      return []
    })
    return positions.every(({ offset }, at) => offset >= (ends[at] ?? Infinity))
  }

  /** A repartition topic has no end. A partition that was added to an input during the run is not read. */
  private endOf({ topic, partition }: TopicPartition): number {
    const ends = this.ends.get(topic)
    return ends === undefined ? Infinity : (ends[partition] ?? 0)
  }
}

/** Throws if an input is not complete at the start of the run, because the run itself adds to it. */
export function checkHasEnd(topology: Topology): void {
  const [topic] = new Lineage(describe(topology)).countedOutputs
  if (topic === undefined) return
  throw new MillraceError(
    'CONFIG_INVALID',
    `${topology.name} cannot run with until: 'end', because it reads its own output ${topic}, and would end without those records.`,
    { fix: 'Pass the stream on directly instead of reading that topic, or remove the option until.' },
  )
}

/** The ends include open transactions, which may hide committed records from before the run. */
async function readEnds({ admin }: Client, topic: string): Promise<number[]> {
  return (await admin.topicOffsets(topic, 'latest')).map((end, partition) => {
    if (end === null) throw leaderless(topic, partition)
    return end
  })
}
