import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { drawName } from '../faults/file-names.ts'

/** The ways in which a migration can lose records. The last four can be combined with each other. */
const HAZARDS = [
  'source is replaced',
  'producers have the same ids',
  'source loses an election',
  'groups move',
  'transaction is open',
  'producer is left behind',
  'copy is slow',
] as const

/** Things that happen at the source during mirroring. The first three can be combined with each other. */
const SOURCE_BEHAVIORS = [
  'replicas compact separately',
  'markers are deleted',
  'reads are throttled',
  'copy outgrows its retention',
  'tombstones expire',
] as const

export type SourceBehavior = (typeof SOURCE_BEHAVIORS)[number]
export type Hazard = (typeof HAZARDS)[number] | SourceBehavior

const IN_TURN: readonly Hazard[] = [...HAZARDS, ...SOURCE_BEHAVIORS]
/** The longest generated topic name, which leaves room for a prefix. */
const MAX_NAME_LENGTH = 120

/** What the migration of a seed tests. */
export interface MigrationPlan {
  readonly trap: Hazard
  readonly source: string
  readonly prefix: string
  readonly copy: string
  readonly isCompacted: boolean
}

export function drawMigrationPlan(seed: number): MigrationPlan {
  const draw = new Draw(new SeededRandom(`move/${seed}`))
  const trap = IN_TURN[seed % IN_TURN.length] as Hazard
  const source = drawName(draw, 'orders').slice(0, MAX_NAME_LENGTH)
  const prefix = drawName(draw, 'copy').slice(0, MAX_NAME_LENGTH) + draw.pick(['', '.', '-', '_'])
  const mayBePlain = trap === 'markers are deleted' || trap === 'reads are throttled'
  return {
    trap,
    source,
    prefix,
    copy: prefix + source,
    isCompacted: isSourceBehavior(trap) && (!mayBePlain || draw.chance(30)),
  }
}

interface Run {
  readonly seed: number
  readonly isMoving?: true
}

export function isSourceBehavior(trap: Hazard): trap is SourceBehavior {
  return SOURCE_BEHAVIORS.some((habit) => habit === trap)
}

/** Returns the migration's compacted topics, whose replicas' logs may differ. */
export function compactedMigrationTopics({ seed, isMoving }: Run): readonly string[] {
  const { source, copy, isCompacted } = drawMigrationPlan(seed)
  return isMoving === true && isCompacted ? [source, copy] : []
}

/**
 * Returns how long clients may take to finish after the last fault, or undefined for the default. Migrations are given
 * more time, because a quota can slow them down.
 */
export function clientsEndUs({ isMoving }: Run): number | undefined {
  return isMoving === true ? 500_000_000 : undefined
}
