import type { Aggregate } from '@millrace/streams'
import type { TopicLimits } from '../../src/task/topic-limits.ts'
import type { Value } from './items.ts'
import type { Random } from './random.ts'

const PLANNED = 'planned failure'
const DAY = 86_400_000
/** The maximum record size in size-limited topics. */
const MAX_BYTES = 2000
export const TOO_LARGE = 'x'.repeat(MAX_BYTES)

const ANYTHING: TopicLimits = { maxBytes: Infinity, isCompacted: false, beforeMs: Infinity, afterMs: Infinity }

/** Selects the values for which a step's function fails. */
export interface Flaw {
  readonly hits: (value: Value) => boolean
  /** Returns the value, or throws if it is one of the failing values. */
  readonly check: <V extends Value>(value: V) => V
}

/**
 * Injects failures into a program that runs with `onError: 'skip'`: user functions throw, and topics reject records.
 *
 * Failures are drawn from a separate random generator, so a seed produces the same program with and without them. If no
 * generator is given, nothing fails.
 */
export class Failures {
  /** The limits of the topic `out`. */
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

  /** Returns a fraction of a millisecond for the program to add to a timer's time. */
  fraction(): number {
    return this.random?.pick([0, -0.5]) ?? 0
  }

  /**
   * Returns a dummy aggregate whose `add` throws for flawed values. Whether `remove` throws too is chosen at random.
   */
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

  /** Whether an error message comes from an injected failure. */
  explains(message: string): boolean {
    return (
      this.areDrawn && [PLANNED, 'the record for', 'the value in the state'].some((phrase) => message.includes(phrase))
    )
  }
}
