// Writers use several registries of one cluster while processes fail. Afterwards, every registry's contents are
// checked.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { drawnSchema, TYPES } from './drawn-schemas.ts'
import { KnownIds } from './known-ids.ts'
import { AnyRegistry, createRegistries, ready, type RegistryProcess } from './registries.ts'
import { type Contents, readContents, differences, missing } from './contents.ts'
import { SubjectModel } from './subject-writer.ts'

/** Short segments and eager compaction, so that a restarted registry has to load a topic that has been compacted. */
export const SETTINGS = [
  'offsets.topic.replication.factor=3',
  'log.roll.ms=10000',
  'log.cleaner.backoff.ms=1000',
  'log.cleaner.min.cleanable.ratio=0.01',
]
export const REGISTRIES = 3
const WRITERS = 6
const MAX_STEPS = 16
/**
 * The subject that all writers share. Several writers often register the same schema under this subject concurrently.
 */
const SHARED = 'shared-value'
const SHARED_FOR_MS = 500

const ENOUGH_SCHEMAS = 5
const PROGRESS_MS = 120_000
/** The transaction timeout. */
const TRANSACTION_MS = 10_000

/** Processes that fail together, by index. */
export interface Fault {
  readonly registry: number
  /** Whether the registry is paused instead of killed. */
  readonly isPause: boolean
  /** The broker that is killed at the same time, or null for none. */
  readonly broker: number | null
  readonly forMs: number
}

/** Draws a fault. One in five pauses a registry beyond its transaction timeout, and one in four also kills a broker. */
export function drawnFault(chance: () => number): Fault {
  const index = (): number => Math.floor(chance() * REGISTRIES)
  const isPause = chance() < 0.2
  return {
    registry: index(),
    isPause,
    broker: chance() < 0.25 ? index() : null,
    forMs: Math.round(isPause ? TRANSACTION_MS + chance() * 3_000 : chance() * 3_000),
  }
}

export function faultText({ registry, isPause, broker, forMs }: Fault): string {
  const what = `${isPause ? 'paused' : 'killed'} registry ${registry + 1}`
  return `${what}${broker === null ? '' : ` and killed broker ${broker + 1}`} for ${(forMs / 1000).toFixed(1)} s`
}

export interface Outcome {
  readonly schemas: number
  readonly subjects: number
  readonly requests: number
  readonly repeated: number
  readonly longestMs: number
  /** How often a registry has crashed. */
  readonly crashes: number
  readonly faults: readonly string[]
}

/** One run of the registries and their writers. Call `stop` to clean up. */
export class RegistryRun {
  private readonly cluster: Cluster
  private readonly registries: readonly RegistryProcess[]
  /** A registry that starts only after all writes and faults have ended. */
  private readonly late: RegistryProcess
  private readonly registry: AnyRegistry
  private readonly seed: number
  private readonly ids = new KnownIds()
  private readonly models: SubjectModel[] = []
  private readonly faults: string[] = []
  private writers: Promise<unknown> = Promise.resolve()
  private isEnding = false
  private numbers = 0

  private constructor(cluster: Cluster, registries: readonly RegistryProcess[], seed: number) {
    this.cluster = cluster
    this.registries = registries.slice(0, -1)
    this.late = registries.at(-1) as RegistryProcess
    this.registry = new AnyRegistry(this.registries, seededRandom(seed))
    this.seed = seed
  }

  /** Starts the registries and the writers. */
  static async begin(cluster: Cluster, seed: number): Promise<RegistryRun> {
    const run = new RegistryRun(cluster, await createRegistries(REGISTRIES + 1, cluster), seed)
    for (const { process } of run.registries) process.start()
    await Promise.all(run.registries.map(ready))
    run.writers = Promise.all(Array.from({ length: WRITERS }, (_, at) => run.write(at)))
    // Avoid an unhandled rejection until `finish` awaits the writers.
    run.writers.catch(() => undefined)
    return run
  }

  get acknowledged(): number {
    return this.ids.size
  }

  /** Kills or pauses the fault's processes, and then brings them back. */
  async fail({ registry, isPause, broker, forMs }: Fault): Promise<void> {
    const { process } = this.registries[registry] as RegistryProcess
    const node = broker === null ? null : (this.cluster.nodes[broker] as Cluster['nodes'][number])
    await Promise.all([isPause ? process.kill('SIGSTOP') : process.stop(), node?.kill('SIGKILL')])
    await sleep(forMs)
    node?.launch()
    if (isPause) await process.kill('SIGCONT')
    else process.start()
  }

  /** Resolves when some more schemas were acknowledged. */
  async progress(): Promise<void> {
    const enough = this.acknowledged + ENOUGH_SCHEMAS
    await waitFor('more schemas', PROGRESS_MS, () => this.acknowledged >= enough || null)
  }

  /**
   * Stops the writers, and checks that every registry has the contents that the writers expect. One more registry is
   * started now and checked too.
   */
  async finish(): Promise<Outcome> {
    this.isEnding = true
    await this.writers
    this.late.process.start()
    const all = [...this.registries, this.late]
    await Promise.all(all.map(ready))
    const contents: Contents[] = []
    for (const { url } of all) contents.push(await readContents(url))
    const [first, ...others] = contents as [Contents, ...Contents[]]
    const { requests, repeated, longestMs } = this.registry
    return {
      schemas: this.ids.size,
      subjects: this.models.length,
      requests,
      repeated,
      longestMs,
      crashes: this.registries.reduce((sum, { process }) => sum + process.crashes, 0),
      faults: [
        ...this.faults,
        ...this.ids.faults,
        ...this.models.flatMap(({ faults }) => faults),
        ...this.models.flatMap((model) => missing(model, first)),
        ...others.flatMap((other, at) =>
          differences(first, other).map((difference) => `registry ${at + 2}: ${difference}`),
        ),
      ],
    }
  }

  async stop(): Promise<void> {
    this.isEnding = true
    await Promise.all([...this.registries, this.late].map(({ process }) => process.stop()))
  }

  private async write(writer: number): Promise<void> {
    const chance = seededRandom(this.seed * 1_000 + writer)
    // Half of the writers use a second context, which has its own schema IDs.
    const prefix = writer % 2 === 0 ? '' : ':.other:'
    for (let round = 0; !this.isEnding; round++) {
      const model = new SubjectModel(`${prefix}writer${writer}-${round}`, {
        registry: this.registry,
        ids: this.ids,
        chance,
        type: TYPES[(writer + round) % TYPES.length] as (typeof TYPES)[number],
        next: () => this.numbers++,
      })
      if (chance() < 0.5) await model.beginWithPart()
      for (let steps = chance() * MAX_STEPS; steps > 0 && !this.isEnding; steps--) {
        await model.step()
        await this.registerShared()
      }
      if (chance() < 0.2) await model.end()
      this.models.push(...model.all)
    }
  }

  private async registerShared(): Promise<void> {
    const sent = drawnSchema('AVRO', Math.floor(performance.now() / SHARED_FOR_MS), null)
    const { status, body } = await this.registry.ask('POST', `/subjects/${SHARED}/versions`, sent)
    if (status === 200) this.ids.add(SHARED, (body as { readonly id: number }).id, sent)
    else this.faults.push(`${SHARED}: ${status} ${JSON.stringify(body)}`)
  }
}
