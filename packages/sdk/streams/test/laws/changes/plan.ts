// Draws what stays the same throughout a run: the application, its formats, its producers and its options.
import type { SchemaRegistry } from '@millrace/registry'
import type { Random } from '../../model/random.ts'
import type { FleetOptions, SchemaName } from './fleet.ts'
import { LANGUAGES } from './languages.ts'
import { Lineage } from './lineage.ts'
import { drawSteps, stepAsText, type Topic, topicsOf } from './steps.ts'
import { isStream, PARTITIONERS, type Producer, SPELLINGS } from './traffic.ts'

/**
 * The chance of each thing that can happen in a run. A seed gets only some of them, so that one fault hides no other.
 */
const CHANCES = {
  /** Inputs get partitions, and need not begin with the same number. */
  partitions: 0.55,
  /** The schemas of values change. */
  values: 0.5,
  /** The schemas of keys change. */
  keys: 0.25,
  /** Producers use different partitioners, or none. */
  partitioners: 0.4,
  /** Keys are JSON, which producers spell differently. */
  spellings: 0.2,
  /** Keys are JSON with 64-bit IDs. */
  digits: 0.1,
  /** Some event times are hours ahead. */
  clocks: 0.25,
  /** A transaction stays open for longer than the idle timeout. */
  transactions: 0.15,
  /** An operator changes the offsets of the group. */
  resets: 0.35,
  kills: 0.5,
}
type Trait = keyof typeof CHANCES
export const TRAITS = Object.keys(CHANCES) as readonly Trait[]

export interface Plan extends Pick<FleetOptions, 'steps' | 'lineages' | 'run'> {
  readonly traits: readonly Trait[]
  readonly producers: readonly Producer[]
  /** The schemas that the application uses. */
  readonly used: readonly SchemaName[]
  /** The schemas that change. */
  readonly evolving: readonly SchemaName[]
}

export interface PlanOptions {
  readonly name: string
  readonly seed: number
  readonly random: Random
  readonly registry: SchemaRegistry
  /** The traits to leave out. */
  readonly without: readonly string[]
}

export function drawPlan(options: PlanOptions): Plan {
  const { seed, random, without } = options
  const traits = TRAITS.filter((trait) => random.chance(CHANCES[trait]) && !without.includes(trait))
  const steps = drawSteps(random, { movesTable: seed % 2 === 1, hasDistinct: seed % 9 === 0 })
  const lineage = (schema: SchemaName): Lineage => drawLineage(options, schema, traits)
  const lineages = { key: lineage('key'), event: lineage('event'), row: lineage('row'), state: lineage('state') }
  const producers = drawProducers(options, { steps, lineages, traits })
  const state = steps.some(({ kind }) => kind === 'process') ? (['state'] as const) : []
  const used = ['key', ...new Set(producers.map(({ topic }) => valueSchemaOf(topic))), ...state] as const
  const evolving = used.filter((schema) => traits.includes(schema === 'key' ? 'keys' : 'values'))
  // Without transactions, a kill counts records twice by design.
  const guarantee = random.chance(0.3) && !traits.includes('kills') ? 'atLeastOnce' : 'exactlyOnce'
  const run = { guarantee, standbys: random.pick([0, 0, 1]) } as const
  return { traits, steps, lineages, producers, used, evolving, run }
}

export function valueSchemaOf(topic: Topic): SchemaName {
  return isStream(topic) ? 'event' : 'row'
}

export function planAsText({ traits, steps, used, lineages, producers, run }: Plan): string[] {
  const topics = producers.map(
    ({ topic, partitions, partitioner, spelling }) => `${topic} ${partitions} by ${partitioner} (${spelling})`,
  )
  return [
    `traits: ${traits.join(', ')}`,
    ...steps.map(stepAsText),
    `formats: ${used.map((schema) => `${schema} ${lineages[schema].language}`).join(', ')}`,
    `partitions: ${topics.join(', ')}`,
    `options: ${JSON.stringify(run)}`,
  ]
}

function drawLineage({ name, random, registry }: PlanOptions, schema: SchemaName, traits: Plan['traits']): Lineage {
  const withSchemas = ['avro', 'avro', 'protobuf', 'protobuf', 'json-schema'] as const
  const needsSchema = schema === 'key' && traits.includes('keys')
  const common = {
    subject: `${name}-${schema}`,
    language: random.pick([...withSchemas, ...(needsSchema ? [] : LANGUAGES)]),
  }
  if (schema !== 'key')
    return new Lineage(registry, random, { ...common, part: 'value', essential: ['seq', 'amount', 'ref'] })
  const hasLongIds = traits.includes('digits')
  const language = hasLongIds || traits.includes('spellings') ? 'json' : common.language
  return new Lineage(registry, random, { ...common, language, hasLongIds, part: 'key', essential: ['id', 'zone'] })
}

function drawProducers(
  { random, registry }: PlanOptions,
  { steps, lineages, traits }: Pick<Plan, 'steps' | 'lineages' | 'traits'>,
): Producer[] {
  const [partitions, common] = [random.int(1, 3), random.pick(['murmur2', 'murmur2', 'crc32'] as const)]
  return [...new Set(steps.flatMap(topicsOf))].map((topic) => ({
    topic,
    partitions: traits.includes('partitions') && random.chance(0.3) ? random.int(1, 4) : partitions,
    spelling: traits.includes('spellings') ? random.pick(SPELLINGS) : 'compact',
    partitioner: traits.includes('partitioners') ? random.pick(PARTITIONERS) : common,
    key: lineages.key.codec(registry, 0),
    value: lineages[valueSchemaOf(topic)].codec(registry, 0),
  }))
}
