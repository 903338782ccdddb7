import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { drawName } from './names.ts'

/** The ways in which a migration can lose records. Each of the last four may come with the other three. */
const TRAPS = [
  'source is replaced',
  'producers have the same ids',
  'source loses an election',
  'groups move',
  'transaction is open',
  'producer is left behind',
  'copy is slow',
] as const

/** What a source does by itself while it is copied. Each of the first three may come with the other two. */
const HABITS = [
  'replicas compact separately',
  'markers are deleted',
  'reads are throttled',
  'copy outgrows its retention',
  'tombstones expire',
] as const

export type Habit = (typeof HABITS)[number]
export type Trap = (typeof TRAPS)[number] | Habit

const IN_TURN: readonly Trap[] = [...TRAPS, ...HABITS]
/** Leaves room for a prefix. */
const MAX_NAME_LENGTH = 120

/** What the migration of a seed tests. */
export interface MovePlan {
  readonly trap: Trap
  readonly source: string
  readonly prefix: string
  readonly copy: string
  readonly isCompacted: boolean
}

export function movePlanOf(seed: number): MovePlan {
  const draw = new Draw(new SeededRandom(`move/${seed}`))
  const trap = IN_TURN[seed % IN_TURN.length] as Trap
  const source = drawName(draw, 'orders').slice(0, MAX_NAME_LENGTH)
  const prefix = drawName(draw, 'copy').slice(0, MAX_NAME_LENGTH) + draw.pick(['', '.', '-', '_'])
  const mayBePlain = trap === 'markers are deleted' || trap === 'reads are throttled'
  return { trap, source, prefix, copy: prefix + source, isCompacted: isHabit(trap) && (!mayBePlain || draw.chance(30)) }
}

interface Run {
  readonly seed: number
  readonly isMoving?: true
}

export function isHabit(trap: Trap): trap is Habit {
  return HABITS.some((habit) => habit === trap)
}

/** The topics of a migration whose replicas compact their logs, so that these differ. */
export function compactedTopicsOf({ seed, isMoving }: Run): readonly string[] {
  const { source, copy, isCompacted } = movePlanOf(seed)
  return isMoving === true && isCompacted ? [source, copy] : []
}

/** A migration under a quota takes longer after the last fault than other clients may. */
export function clientsEndUs({ isMoving }: Run): number | undefined {
  return isMoving === true ? 500_000_000 : undefined
}
