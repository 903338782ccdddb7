import type { Mix, NodeProgram } from '@millrace/chaos'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { until } from '../../harness/cluster/cluster-view.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { randomFaults } from '../../harness/trial/schedules.ts'
import { differences, missing, readContents } from './contents.ts'
import { drawnSchema, TYPES } from './drawn-schemas.ts'
import { AnyRegistry, ready, startRegistry } from './registries.ts'
import { SubjectModel, type SubjectOptions } from './subject-writer.ts'

/** Short segments and eager compaction, so that a restarted registry has to load a topic that has been compacted. */
const SETTINGS = [
  'offsets.topic.replication.factor=3',
  'log.roll.ms=10000',
  'log.cleaner.backoff.ms=1000',
  'log.cleaner.min.cleanable.ratio=0.01',
]
const REGISTRIES = 3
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

export interface RegistriesOptions {
  /** Default: random kills, and pauses beyond the transaction timeout, for `durationMs`. */
  readonly schedule?: readonly Mix[]
  readonly durationMs?: number
  readonly settings?: readonly string[]
  readonly program?: NodeProgram
}

/** Writers use several registries while processes fail. Afterwards, each must have the contents that they expect. */
export function registries({ schedule, durationMs, settings = [], program }: RegistriesOptions): Scenario {
  return async (stage) => {
    await stage.open(prepareCluster(3, [...SETTINGS, ...settings], program))
    const urls = await Promise.all(Array.from({ length: REGISTRIES }, () => startRegistry(stage)))
    const registry = new AnyRegistry(urls, seededRandom(stage.seed))
    const ending = stage.cleanup.adopt(new AbortController(), (own) => own.abort())
    const models: SubjectModel[] = []
    const faults: string[] = []
    /** The schemas by context and ID. Each context has its own sequence of IDs. */
    const schemas = new Map<string, string>()
    let numbers = 0

    const onId: SubjectOptions['onId'] = (subject, id, { schema, references }) => {
      const key = `${/^:\..*?:/.exec(subject)?.[0] ?? ''}${id}`
      const text = `${schema.replaceAll(/\s/g, '')} ${JSON.stringify(references)}`
      if ((schemas.get(key) ?? text) !== text) faults.push(`id ${key} belongs to ${schemas.get(key)} and to ${text}`)
      schemas.set(key, text)
    }

    async function registerShared(): Promise<void> {
      const sent = drawnSchema('AVRO', Math.floor(performance.now() / SHARED_FOR_MS), null)
      const { status, body } = await registry.ask('POST', `/subjects/${SHARED}/versions`, sent)
      if (status === 200) onId(SHARED, (body as { readonly id: number }).id, sent)
      else faults.push(`${SHARED}: ${status} ${JSON.stringify(body)}`)
    }

    async function write(writer: number): Promise<void> {
      const chance = seededRandom(stage.seed * 1_000 + writer)
      // Half of the writers use a second context.
      const prefix = writer % 2 === 0 ? '' : ':.other:'
      for (let round = 0; !ending.signal.aborted; round++) {
        const type = TYPES[(writer + round) % TYPES.length] as (typeof TYPES)[number]
        const options = { registry, onId, faults, chance, type, next: () => numbers++ }
        const model = new SubjectModel(`${prefix}writer${writer}-${round}`, options)
        if (chance() < 0.5) await model.beginWithPart()
        for (let steps = chance() * MAX_STEPS; steps > 0 && !ending.signal.aborted; steps--)
          await model.step().then(registerShared)
        if (chance() < 0.2) await model.end()
        models.push(...model.all)
      }
    }

    async function awaitSchemas(): Promise<void> {
      const enough = schemas.size + ENOUGH_SCHEMAS
      await until('more schemas', PROGRESS_MS, () => schemas.size >= enough)
    }

    const writers = Array.from({ length: WRITERS }, (_, at) => stage.attempt('request-failed', write(at)))
    return {
      progress: () => schemas.size,
      schedule: schedule ?? randomFaults(stage.draw, { workers: REGISTRIES, sessionMs: TRANSACTION_MS }),
      durationMs,
      beforeFault: awaitSchemas,
      async check() {
        await stage.attempt('stalled', awaitSchemas())
        ending.abort()
        await Promise.all([...writers, ...urls.map(ready)])
        // A registry that starts only now must have the same contents.
        const [first = new Map(), ...others] = await Promise.all(
          [...urls, await startRegistry(stage)].map(readContents),
        )
        stage.report({
          'wrong-response': faults,
          lost: models.flatMap((model) => missing(model, first)),
          'registries-differ': others.flatMap((other) => differences(first, other)),
        })
        const { requests, repeated, longestMs } = registry
        return { schemas: schemas.size, subjects: models.length, requests, repeated, longestMs: Math.round(longestMs) }
      },
    }
  }
}
