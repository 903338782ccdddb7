import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { describe, expect, test } from 'vitest'
import { type Operation, Violation } from '@millrace/history-checker'
import { summarizeFaults } from '../../src/run/summary.ts'
import { conclude, type Facts, withFault } from '../../src/run/verdict.ts'
import type { FaultRecord, RecordFacts } from '../../src/types.ts'

const S = 1_000_000

function fault(more: Partial<FaultRecord>): FaultRecord {
  return { kind: 'kill', detail: 'node 1', startedUs: 0, endedUs: 20 * S, majority: true, succeeded: 5_000, ...more }
}

function sent(atUs: number): Operation {
  const operation = { client: 'w1', kind: 'send', topic: 'writes', partition: 0, acks: -1, outcome: 'ok' } as const
  return { ...operation, invokedUs: atUs, endedUs: atUs + 1, values: [{ value: `w1:${atUs}`, offset: atUs / S }] }
}

const KILL = fault({ observed: 'broker 1 did not respond' })
const INTERRUPTED = { interruptions: ['The run was interrupted.'] }
const UNRECOVERED = { unrecovered: { between: null, atEnd: '2 of 3 brokers are running' } }
const LOST = { violations: [new Violation('lost-write', 'a')] }
const UNREADABLE = { violations: [new Violation('unreadable', 'a')] }

function acknowledged(count: number, atUs = 1 * S): Pick<RecordFacts, 'acknowledgedUs'> {
  return { acknowledgedUs: new Float64Array(count).fill(atUs) }
}

/** Returns the facts of a run that passes, with some of them replaced. */
function factsOf(more: Partial<Facts> = {}, records: Partial<RecordFacts> = {}): Facts {
  const work = [{ missing: 'No write was acknowledged', hasResumed: true }]
  return {
    faults: [fault({ observed: null, majority: false }), KILL],
    violations: [],
    exits: new Map(),
    progress: 5_000,
    interruptions: [],
    failedCommand: null,
    unrecovered: { between: null, atEnd: null },
    records: { ...acknowledged(100), isPaced: true, work, readProblem: null, ...records },
    ...more,
  }
}

describe('clients that stall', () => {
  test('violate a rule if a majority works and the fault is long, however many reads succeed', () => {
    const faults = [KILL, fault({ majority: false }), fault({ endedUs: 5 * S }), fault({ endedUs: 40 * S })]
    const acknowledgedUs = Float64Array.from({ length: 100 }, (_, at) => (at < 99 ? 1 : 30) * S)
    expect(conclude(factsOf({ faults }, { acknowledgedUs })).violations.map(({ message }) => message)).toEqual([
      'no-progress: a majority was available, but acknowledged only 99 records in the 20 s of kill (node 1) at 0:00',
    ])
  })

  test('are summarised by kind, with the longest time without a write', () => {
    const history = [1, 2, 3, 9, 10, 31, 32].map((second) => sent(second * S))
    const faults = [
      fault({}),
      fault({ startedUs: 30 * S, endedUs: 36 * S }),
      fault({ kind: 'pause', startedUs: 3 * S, endedUs: 8 * S }),
    ]
    const [kill, pause] = summarizeFaults({ faults, history })
    expect(kill).toMatchObject({ kind: 'kill', times: 2, seconds: 26, operations: 10_000 })
    expect(kill?.longestStopMs).toBeCloseTo(10_000, -1)
    expect(pause?.longestStopMs).toBeCloseTo(5_000, -1)
  })
})

test('a loss is attributed to the next observed fault after the write, and other violations to the last one before', () => {
  const faults = (['kill', 'pause', 'power-cut'] as const).map((kind, at) =>
    fault({ kind, startedUs: at * 10 * S, endedUs: (at * 10 + 2) * S, observed: kind === 'pause' ? null : 'seen' }),
  )
  const faultOf = (invariant: string) => withFault(new Violation(invariant, 'text', [sent(5 * S)]), faults).fault
  expect(faultOf('lost-write')).toBe('power-cut (node 1) at 0:20')
  expect(faultOf('duplicate')).toBe('kill (node 1) at 0:00')
})

const SHORT = { faults: [{ ...KILL, endedUs: 5 * S }] }
const outage = (cause: 'user' | 'unknown'): FaultRecord => ({ ...KILL, kind: 'outage', cause })

test.each<[string, string, Partial<Facts>, Partial<RecordFacts>?]>([
  ['passed', 'everything is known', {}],
  ['inconclusive', 'there was no fault', { faults: [] }],
  ['inconclusive', 'no fault was observed', { faults: [fault({ observed: null })] }],
  ['inconclusive', 'the run was interrupted', INTERRUPTED],
  ['failed', 'an interrupted run without faults lost a record', { ...LOST, ...INTERRUPTED, faults: [] }],
  ['failed', 'the cluster has not recovered', UNRECOVERED],
  ['inconclusive', 'a failed command may explain that', { ...UNRECOVERED, failedCommand: 'docker start m1' }],
  ['failed', 'a node crashed', { exits: new Map([[1, 'crashed']]) }],
  ['passed', 'the user caused an outage', { faults: [outage('user')] }],
  ['inconclusive', 'an outage may be a crash', { faults: [outage('user'), outage('unknown')] }],
  ['failed', 'an outage of unknown cause lost a record', { ...LOST, faults: [outage('unknown')] }],
  ['inconclusive', 'hardly any write was acknowledged', SHORT, acknowledged(99)],
  ['inconclusive', 'all writes came after the faults', SHORT, acknowledged(500, 6 * S)],
  ['passed', "the user's program wrote one record", {}, { isPaced: false, ...acknowledged(1) }],
  ['inconclusive', "the user's program wrote none", {}, { isPaced: false, ...acknowledged(0) }],
  ['inconclusive', 'some work has not resumed', {}, { work: [{ missing: 'No commit', hasResumed: false }] }],
  ['inconclusive', 'a recovered cluster could not be read', UNREADABLE, { readProblem: 'timeout' }],
  ['failed', 'an unrecovered cluster could not be read', { ...UNREADABLE, ...UNRECOVERED }, { readProblem: 'timeout' }],
])('the verdict is %s if %s', (verdict, _, facts, records) => {
  expect(conclude(factsOf(facts, records)).verdict).toBe(verdict)
})

type Change = (facts: Facts, draw: Draw) => Partial<Facts>

function changeRecords(change: (records: RecordFacts, draw: Draw) => Partial<RecordFacts>): Change {
  return ({ records }, draw) => ({ records: { ...records!, ...change(records!, draw) } })
}

/** Each of these makes something unknown that was known. */
const LOSSES_OF_EVIDENCE: readonly Change[] = [
  ({ faults }, draw) => ({ faults: faults.map((each) => (draw.chance(50) ? { ...each, observed: null } : each)) }),
  ({ faults }) => ({ faults: faults.map((each) => (each.kind === 'outage' ? { ...each, cause: 'unknown' } : each)) }),
  ({ exits }, draw) => ({ exits: new Map([...exits, [draw.between(1, 3), 'unknown']]) }),
  () => ({ failedCommand: 'docker start m1' }),
  () => ({ progress: 0 }),
  () => INTERRUPTED,
  () => ({ violations: [], reasons: ['The check did not finish.'] }),
  changeRecords(({ acknowledgedUs }, draw) => ({ acknowledgedUs: acknowledgedUs.filter(() => draw.chance(60)) })),
  changeRecords(({ work }) => ({ work: work.map((each) => ({ ...each, hasResumed: false })) })),
  changeRecords(() => ({ readProblem: 'writes-0 has no leader' })),
]

function randomFacts(draw: Draw): Facts {
  const faults = Array.from({ length: draw.between(0, 3) }, (_, at): FaultRecord => ({
    ...draw.pick([KILL, KILL, { ...KILL, majority: false }, outage('user')]),
    startedUs: at * 10 * S,
    endedUs: (at * 10 + draw.between(1, 30)) * S,
  }))
  const times = Float64Array.from({ length: draw.between(0, 600) }, () => draw.between(0, 50 * S))
  const defects = draw.subset<Partial<Facts>>([LOST, UNREADABLE, UNRECOVERED, { exits: new Map([[1, 'crashed']]) }], 10)
  return factsOf(Object.assign({ faults }, ...defects), { acknowledgedUs: times.sort(), isPaced: draw.chance(70) })
}

test('losing evidence never makes a run pass, and a run that does not pass says why', () => {
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  const verdicts = new Set<string>()
  for (let seed = first; seed < first + 300; seed++) {
    const draw = new Draw(new SeededRandom(`verdict ${seed}`))
    let facts = randomFacts(draw)
    for (let step = 0, mayPass = true; step < 4; step++) {
      const { verdict, reasons, violations } = conclude(facts)
      verdicts.add(verdict)
      const hasPassed = verdict === 'passed'
      expect(hasPassed, `seed ${seed}`).toBe(mayPass && reasons.length + violations.length === 0)
      mayPass = hasPassed
      facts = { ...facts, ...draw.pick(LOSSES_OF_EVIDENCE)(facts, draw) }
    }
  }
  expect(verdicts.size).toBe(3)
})
