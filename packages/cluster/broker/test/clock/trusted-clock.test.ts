import { MemoryLogger } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { TrustedClock } from '../../src/clock/trusted-clock.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const MONTH_MS = 30 * 24 * HOUR_MS

/** Brokers that compare their clocks once a minute. Their IDs start at 0. */
class Clocks {
  trueMs = 1_700_000_000_000
  readonly log = new MemoryLogger()
  readonly errorsMs: number[]
  private readonly clocks: TrustedClock[]

  constructor(...errorsMs: number[]) {
    this.errorsMs = errorsMs
    this.clocks = errorsMs.map((_, id) => this.create(id))
    this.pass(MINUTE_MS)
  }

  get first(): TrustedClock {
    return this.clocks[0] as TrustedClock
  }

  /**
   * For each broker, how far `earliestMs` (used for expiry) and `wallMs` (used for timestamps) are from the true time.
   */
  get bounds(): number[][] {
    return this.clocks.map((clock) => [clock.earliestMs() - this.trueMs, clock.wallMs() - this.trueMs])
  }

  ageMs(timestampMs: number): number {
    return this.first.earliestMs() - this.first.timestampCorrection()(timestampMs)
  }

  pass(ms: number): void {
    this.compare()
    for (let passedMs = 0; passedMs < ms; passedMs += MINUTE_MS) {
      this.trueMs += MINUTE_MS
      this.compare()
    }
  }

  restartFirst({ downMs = 0, errorMs = 0 } = {}): void {
    const checkpoint = this.first.checkpoint()
    this.trueMs += downMs
    this.errorsMs[0] = errorMs
    this.clocks[0] = this.create(0)
    if (checkpoint !== null) this.first.restore(checkpoint)
  }

  replaceLast(): void {
    this.clocks.pop()
    this.clocks.push(this.create(this.clocks.length))
  }

  private compare(): void {
    const readings = this.clocks.map((clock) => clock.reading())
    for (const clock of this.clocks) clock.compare(readings, clock.monotonicUs())
  }

  private create(id: number): TrustedClock {
    const startMs = this.trueMs
    const clock = {
      monotonicUs: () => (this.trueMs - startMs) * 1000,
      wallMs: () => this.trueMs + (this.errorsMs[id] ?? 0),
    }
    return new TrustedClock({ clock, log: this.log }, id)
  }
}

const EXACT = [0, 0]

describe.each([MONTH_MS, -MONTH_MS])('a clock that is wrong by %i ms', (errorMs) => {
  it('is ignored and reported for days while the majority disagrees', () => {
    const clocks = new Clocks(errorMs, 0, 0)
    clocks.restartFirst({ errorMs })
    clocks.pass(48 * HOUR_MS)
    expect(clocks.bounds).toEqual([EXACT, EXACT, EXACT])
    expect(clocks.first.status()).toEqual({ offsetMs: errorMs, uncertaintyMs: 0, wrongNodes: [0] })
    expect(clocks.log.lines.at(-1)?.event).toContain('the clock of node 0 differs from the majority')
  })

  it('never wins against a single peer', () => {
    const clocks = new Clocks(0, 0)
    clocks.restartFirst({ errorMs })
    clocks.pass(3 * HOUR_MS)
    expect(clocks.bounds).toEqual([
      [Math.min(0, errorMs), Math.max(0, errorMs)],
      [Math.min(0, errorMs), 0],
    ])
  })

  it('is distrusted for an hour on a single node', () => {
    const clocks = new Clocks(0)
    clocks.restartFirst({ errorMs })
    clocks.pass(HOUR_MS - MINUTE_MS)
    expect(clocks.bounds).toEqual([[Math.min(0, errorMs), Math.max(0, errorMs)]])
    clocks.pass(MINUTE_MS)
    expect(clocks.bounds).toEqual([[errorMs, errorMs]])
  })

  it('changes no age once it is corrected', () => {
    const clocks = new Clocks(0)
    const writtenMs = clocks.trueMs
    clocks.errorsMs[0] = errorMs
    clocks.pass(10 * MINUTE_MS)
    clocks.restartFirst()
    clocks.pass(MINUTE_MS)
    expect([clocks.bounds, clocks.ageMs(writtenMs)]).toEqual([[EXACT], 11 * MINUTE_MS])
  })
})

it('a jump of all clocks is distrusted', () => {
  const clocks = new Clocks(0, 0, 0)
  clocks.errorsMs.fill(MONTH_MS)
  clocks.pass(HOUR_MS - MINUTE_MS)
  expect(clocks.bounds.map(([earliestMs]) => earliestMs)).toEqual([0, 0, 0])
})

it.each([2, 3])(
  'an empty broker among %i distrusts the same jump as its peers, even a peer that has just started',
  (count) => {
    const clocks = new Clocks(...Array.from({ length: count }, () => 0))
    clocks.errorsMs.fill(MONTH_MS)
    clocks.restartFirst({ errorMs: MONTH_MS })
    clocks.replaceLast()
    clocks.pass(HOUR_MS - MINUTE_MS)
    expect(clocks.bounds).toEqual(clocks.errorsMs.map(() => [0, MONTH_MS]))
  },
)

it('an isolated broker never accepts a jump', () => {
  const clocks = new Clocks(0)
  clocks.errorsMs[0] = MONTH_MS
  clocks.pass(MINUTE_MS)
  clocks.trueMs += MONTH_MS
  expect(clocks.bounds).toEqual([[0, MONTH_MS]])
})

it('nothing expires before the first comparison, in which peers confirm the downtime', () => {
  const clocks = new Clocks(0, 0, 0)
  clocks.restartFirst({ downMs: MONTH_MS })
  expect(clocks.first.earliestMs()).toBe(0)
  clocks.pass(0)
  expect(clocks.bounds[0]).toEqual(EXACT)
})

it('new records age as usual while downtime is unconfirmed', () => {
  const clocks = new Clocks(0)
  clocks.restartFirst({ downMs: MONTH_MS })
  const writtenMs = clocks.trueMs
  clocks.pass(5 * MINUTE_MS)
  expect(clocks.ageMs(writtenMs)).toBe(5 * MINUTE_MS)
})

it('the one-hour wait accumulates across restarts, but starts over for a further jump', () => {
  const clocks = new Clocks(0)
  for (const restart of [{ downMs: MONTH_MS }, {}, { errorMs: 12 * MONTH_MS }]) {
    clocks.restartFirst(restart)
    clocks.pass(21 * MINUTE_MS)
  }
  expect(clocks.bounds).toEqual([[0, 12 * MONTH_MS]])
})

it.each([[[-MONTH_MS]], [[0, -MONTH_MS, 0]]])(
  'timestamps of a late clock (%j) keep their age after a restart',
  (errorsMs) => {
    const clocks = new Clocks(...errorsMs)
    const writtenMs = clocks.trueMs - MONTH_MS
    clocks.errorsMs.fill(0)
    clocks.pass(MINUTE_MS)
    clocks.restartFirst()
    clocks.pass(2 * HOUR_MS)
    expect(clocks.ageMs(writtenMs)).toBe(2 * HOUR_MS + MINUTE_MS)
  },
)
