import type { Draw } from '@millrace/base'
import type { BucketFault, BucketFaults } from '@millrace/sim-world'
import type { TopicSpec } from '../shape.ts'

const S = 1_000_000

/** The relative weight of each kind of step. The `bucket-` steps are outages of the object store. */
const STEP_WEIGHTS = {
  'delete-records': 4,
  reassign: 5,
  'switch-tiering': 4,
  'switch-copying': 1,
  'limit-retention': 2,
  'recreate-topic': 2,
  'bucket-refused': 1,
  'bucket-hangs': 1,
  'bucket-lost': 1,
  'bucket-late': 3,
} satisfies Record<`bucket-${BucketFault}`, number> & Record<string, number>

export interface TieredStep {
  readonly do: keyof typeof STEP_WEIGHTS
  readonly atUs: number
}

export interface TieredTopic extends TopicSpec {
  readonly isTransactional: boolean
  /** Whether the topic may be deleted, and its tiering switched off. */
  readonly isVolatile: boolean
  readonly configs: Readonly<Record<string, string>>
}

/** The topics, the bucket and the administrator of a run with tiered storage. */
export interface TieredPlan {
  readonly topics: readonly TieredTopic[]
  readonly bucket: BucketFaults
  readonly steps: readonly TieredStep[]
}

/** Draws a plan whose steps fall in the last five sixths of `horizonUs`. */
export function drawTiered(draw: Draw, shape: Omit<TopicSpec, 'name' | 'partitions'>, horizonUs: number): TieredPlan {
  const topics = [false, true].map((isVolatile) => ({
    ...shape,
    name: isVolatile ? 'volatile' : 'archive',
    partitions: draw.pick([1, 1, 2]),
    // Do not use transactions if unclean elections are enabled. Such an election can lose a transaction marker, which
    // would leave the transaction open.
    isTransactional: shape.isUnclean !== true && draw.chance(isVolatile ? 25 : 70),
    isVolatile,
    configs: {
      'remote.storage.enable': String(!isVolatile || draw.chance(70)),
      'min.insync.replicas': String(shape.minInSync),
      'unclean.leader.election.enable': String(shape.isUnclean === true),
      ...drawLocalRetention(draw),
      ...(draw.chance(20) ? drawRetention(draw) : {}),
    },
  }))
  const steps = Array.from({ length: draw.between(4, 14) }, () => ({
    do: draw.weighted(STEP_WEIGHTS),
    atUs: draw.between(Math.floor(horizonUs / 6), horizonUs),
  }))
  return { topics, bucket: drawBucket(draw), steps: steps.toSorted((a, b) => a.atUs - b.atUs) }
}

/** Draws the total retention settings, which are never below local retention. */
export function drawRetention(draw: Draw): Record<string, string> {
  return draw.chance(50)
    ? { 'retention.ms': String(draw.pick([5_000, 12_000])) }
    : { 'retention.bytes': String(draw.pick([4_000, 12_000])) }
}

export function drawLocalRetention(draw: Draw): Record<string, string> {
  return draw.chance(50)
    ? { 'local.retention.ms': String(draw.pick([1, 2_000])) }
    : { 'local.retention.bytes': String(draw.pick([1, 3_000])) }
}

export function drawBucket(draw: Draw): BucketFaults {
  return {
    delayMeanUs: draw.pick([1_000, 10_000, 40_000]),
    refusedPer1000: draw.pick([0, 10, 80]),
    hangsPer1000: draw.pick([0, 5, 20]),
    lostPer1000: draw.pick([0, 10, 50]),
    latePer1000: draw.pick([0, 10, 40]),
    lateMeanUs: draw.pick([S / 2, 3 * S]),
  }
}

/** Describes the plan in a few lines. */
export function describeTiered({ topics, bucket, steps }: TieredPlan): string {
  const settings = ({ configs }: TieredTopic): string[] => Object.entries(configs).map((entry) => entry.join('='))
  return [
    ...topics.map(
      (topic) => `${topic.name}${topic.isTransactional ? ' (transactional)' : ''}: ${settings(topic).join(' ')}`,
    ),
    `bucket ${JSON.stringify(bucket)}`,
    `steps: ${steps.map((step) => `${step.do} at ${(step.atUs / S).toFixed(1)} s`).join(', ')}`,
  ].join('\n')
}
