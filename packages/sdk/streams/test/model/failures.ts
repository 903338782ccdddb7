import type { Aggregate } from '@millrace/streams'
import type { TopicLimits } from '../../src/task/topic-limits.ts'
import type { Value } from './items.ts'
import type { Random } from './random.ts'

const PLANNED = 'planned failure'
const DAY = 86_400_000
/** Of the topics that have a limit. */
const MAX_BYTES = 2000
export const TOO_LARGE = 'x'.repeat(MAX_BYTES)

const ANYTHING: TopicLimits = { maxBytes: Infinity, isCompacted: false, beforeMs: Infinity, afterMs: Infinity }

/** For which values a function of a step fails. */
export interface Flaw {
  readonly hits: (value: Value) => boolean
  /** Returns the value, or throws. */
  readonly check: <V extends Value>(value: V) => V
}

/**
 * What goes wrong in a program that skips errors: functions throw, and topics refuse records. It has random numbers of its own, so a seed has the same steps with and without it.
 * Without any, nothing goes wrong.
 */
export class Failures {
  /** Those of the topic `out`. */
  readonly out: TopicLimits
  private readonly random: Random | null
  private readonly internal: TopicLimits
  /** Steps whose internal topics take only small records. */
  private readonly limited: string[] = []

  constructor(random: Random | null) {
    this.random = random
    const either = <T>(limit: T, none: T): T => (random?.chance(0.5) === true ? limit : none)
    this.out = {
      maxBytes: either(MAX_BYTES, Infinity),
      isCompacted: either(true, false),
      beforeMs: either(100 * DAY, Infinity),
      afterMs: either(100 * DAY, Infinity),
    }
    this.internal = { ...ANYTHING, beforeMs: either(60_000, Infinity), afterMs: either(0, Infinity) }
  }

  get areDrawn(): boolean {
    return this.random !== null
  }

  flaw(): Flaw {
    const rest = this.random?.chance(0.5) === true ? this.random.int(0, 3) : null
    const hits = ({ x }: Value): boolean => Math.abs(x) % 4 === rest
    return {
      hits,
      check(value) {
        if (hits(value)) throw new Error(PLANNED)
        return value
      },
    }
  }

  /** What a program may add to the time of a timer. */
  fraction(): number {
    return this.random?.pick([0, -0.5]) ?? 0
  }

  /** An aggregate without a result, to which values with the flaw cannot be added. Whether they can be taken back is left to chance. */
  aggregate({ check }: Flaw): Required<Aggregate<Value, undefined, string>> {
    const refusesBoth = this.random?.chance(0.5) === true
    return {
      kind: 'flawed',
      start: () => '',
      add: (state, value) => check(value) && state,
      remove: (state, value) => (refusesBoth ? check(value) && state : state),
      merge: (state) => state,
      result: () => undefined,
    }
  }

  limit(step: string): void {
    this.limited.push(step)
  }

  limits(topic: string): TopicLimits {
    if (topic === 'out') return this.out
    const isLimited = this.limited.some((step) => topic.includes(`-${step}-`))
    return isLimited ? { ...this.internal, maxBytes: MAX_BYTES } : this.internal
  }

  /** Whether an error is one of those that were drawn. */
  explains(message: string): boolean {
    return this.areDrawn && [PLANNED, 'the record for', 'the value in the state'].some((one) => message.includes(one))
  }
}
