import { type BrokerActivity, Draw, SLOW_WAIT_MS, type Waits } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { expect, inject, it } from 'vitest'
import { checkRequests } from '../../src/index.ts'
import { diagnoseRequests } from '../../src/judge/requests.ts'

const SEED = process.env['MILLRACE_SEED'] ?? '1'
const SPAN_MS = 30_000
const ALICE = { user: 'alice', clientId: 'analytics' }

function waits(all: readonly number[]): Waits {
  const meanMs = all.reduce((sum, ms) => sum + ms, 0) / Math.max(1, all.length)
  return { count: all.length, slow: all.filter((ms) => ms > SLOW_WAIT_MS).length, meanMs }
}

const steady = (ms: number): Waits => waits(Array.from({ length: 50 }, () => ms))
const HEALTHY: BrokerActivity = {
  broker: 2,
  spanMs: SPAN_MS,
  eventLoop: { busyMs: 9_000, cpuMs: 10_000, stalls: 0, stalledMs: 0 },
  phases: { event_loop: steady(1), transaction: steady(0), disk: steady(2), followers: steady(9), quota: steady(0) },
  peakUtilization: 0.5,
  followers: [],
  fsyncs: [],
  clients: [],
  quotas: [],
  traffic: [],
  rejected: [],
}

const texts = (change: Partial<BrokerActivity>): readonly string[] =>
  diagnoseRequests([{ ...HEALTHY, ...change }]).map(({ message, fix }) => `${message} ${fix}`)

const FAULTS = { 'slow-disk': 'diskMs', 'slow-follower': 'networkMs', 'event-loop-busy': 'turnMs' } as const
type Machine = Record<(typeof FAULTS)[keyof typeof FAULTS] | 'id' | 'writes', number>

/**
 * Simulates one leader's writes, each replicated to two followers. The first write may hit a pause of several seconds.
 */
function measure(draw: Draw, leader: Machine, machines: readonly Machine[]): BrokerActivity {
  const others = machines.filter((machine) => machine !== leader)
  const vary = (ms: number): number => (ms * draw.between(80, 150)) / 100
  const pauseMs = draw.pick([0, 2_000])
  const writes = Array.from({ length: leader.writes }, (_, at) => {
    const disk = vary(leader.diskMs) + (at === 0 ? pauseMs : 0)
    const acknowledgments = [at, at + 1].map((index) => {
      const { id, diskMs, networkMs, turnMs } = others[index % others.length] as Machine
      return { id, ms: vary(diskMs + 2 * turnMs + networkMs + leader.networkMs) }
    })
    const last = acknowledgments.reduce((a, b) => (a.ms > b.ms ? a : b))
    return { disk, follower: last.ms > disk ? last.id : -1, wait: Math.max(0, last.ms - disk) }
  })
  const stalls = leader.turnMs === 0 ? 0 : SPAN_MS / (100 + leader.turnMs / 2)
  return {
    ...HEALTHY,
    broker: leader.id,
    eventLoop: {
      busyMs: stalls > 0 ? SPAN_MS : draw.between(0, 24_000),
      cpuMs: SPAN_MS,
      stalls,
      stalledMs: (stalls * leader.turnMs) / 2,
    },
    phases: {
      ...HEALTHY.phases,
      event_loop: waits(writes.map(() => 2 * leader.turnMs)),
      disk: waits(writes.map(({ disk }) => disk)),
    },
    followers: others.map(({ id }) => ({
      follower: id,
      ...waits(writes.filter(({ follower }) => follower === id).map(({ wait }) => wait)),
    })),
    fsyncs: [{ directory: '/data', ...steady(leader.diskMs + leader.turnMs) }],
  }
}

it(`names the one faulty broker of a random cluster with its cause, and none of a healthy one (seed ${SEED})`, () => {
  for (let round = 0; round < 300 * inject('depth'); round++) {
    const draw = new Draw(new SeededRandom(`${SEED} ${round}`))
    const machines = Array.from({ length: draw.between(3, 7) }, (_, id): Machine => ({
      id,
      writes: 60,
      diskMs: draw.between(1, 15),
      networkMs: draw.between(0, 3),
      turnMs: 0,
    }))
    const diagnose = (reporting: readonly Machine[]): readonly string[] =>
      diagnoseRequests(reporting.map((leader) => measure(draw, leader, machines))).map(
        ({ kind, subject }) => `${kind} ${subject?.name}`,
      )
    expect(diagnose(machines), `round ${round}`).toEqual([])
    const faulty = draw.pick(machines)
    const [kind, field] = draw.pick(Object.entries(FAULTS))
    faulty[field] = 90 + draw.rate(0, 2_000)
    faulty.writes = draw.pick([0, 3, 60])
    expect(diagnose(machines), `round ${round}`).toEqual([`${kind} ${faulty.id}`])
    // Omit the faulty node's report, as if it ran an older release. The leaders' reports must still identify it as a
    // slow follower.
    expect(diagnose(machines.filter((machine) => machine !== faulty)), `round ${round}`).toEqual([
      `slow-follower ${faulty.id}`,
    ])
  }
})

it.each([
  ['event-loop-busy', { peakUtilization: 1 }],
  ['slow-disk', { fsyncs: [{ directory: '/data', count: 300, slow: 30, meanMs: 14 }] }],
  ['slow-follower', {}],
])("finds %s in its first seconds, when only the leaders' averages show it", (kind, change) => {
  const leader = { ...HEALTHY, broker: 1, followers: [{ follower: 2, count: 60, slow: 30, meanMs: 130 }] }
  expect(diagnoseRequests([{ ...HEALTHY, ...change }])).toEqual([])
  expect(diagnoseRequests([leader, { ...HEALTHY, ...change }])).toMatchObject([{ kind, subject: { name: '2' } }])
})

it.each([
  ['event-loop-busy', { count: 116, slow: 30, meanMs: 34 }],
  ['slow-follower', steady(1)],
])("finds %s, and does not blame a disk that is as fast as the leader's", (kind, loopWaits) => {
  const fsyncs = (slow: number, meanMs: number) => [{ directory: '/data', count: 700, slow, meanMs }]
  const followers = [{ follower: 2, count: 82, slow: 41, meanMs: 65 }]
  const findings = diagnoseRequests([
    { ...HEALTHY, broker: 1, fsyncs: fsyncs(35, 14), followers },
    { ...HEALTHY, fsyncs: fsyncs(48, 17), phases: { ...HEALTHY.phases, event_loop: loopWaits } },
  ])
  expect(findings).toMatchObject([{ kind, subject: { name: '2' } }])
})

it('blames a disk that stalls 3 s of every 5, although most of its fsyncs are fast', () => {
  const fsyncs = (count: number, slow: number, meanMs: number) => [{ directory: '/data', count, slow, meanMs }]
  const followers = [{ follower: 2, count: 600, slow: 350, meanMs: 900 }]
  const findings = diagnoseRequests([
    { ...HEALTHY, broker: 1, fsyncs: fsyncs(2_000, 0, 2), followers },
    { ...HEALTHY, fsyncs: fsyncs(800, 6, 24) },
  ])
  expect(findings).toMatchObject([{ kind: 'slow-disk', fix: expect.not.stringContaining('millrace') }])
})

it('warns that the quota for a client without an id limits other clients too', () => {
  const traffic = [{ user: 'ANONYMOUS', clientId: '', topic: 't', bytesIn: 3.6e9, bytesOut: 0, fileBytesOut: 0 }]
  expect(texts({ phases: { ...HEALTHY.phases, disk: steady(170) }, traffic })).toEqual([
    expect.stringContaining('Limit all clients of user ANONYMOUS together: millrace quota set --user ANONYMOUS p'),
  ])
})

it('does not blame a follower for the wait of a leader whose network is slow', () => {
  const waitsFor = (follower: number, ms: number) => ({ ...HEALTHY, followers: [{ follower, ...steady(ms) }] })
  const findings = diagnoseRequests([
    { ...waitsFor(3, 88), broker: 1 },
    { ...waitsFor(3, 88), broker: 2, fsyncs: [{ directory: '/data', ...steady(16) }] },
    { ...waitsFor(2, 51), broker: 3 },
  ])
  expect(findings).toMatchObject([{ kind: 'slow-follower', subject: { name: '3' } }])
})

it('reports both a slow disk and a stalling event loop of one broker', () => {
  const phases = { ...HEALTHY.phases, event_loop: steady(60), disk: steady(400) }
  expect(diagnoseRequests([{ ...HEALTHY, phases }])).toMatchObject([{ kind: 'slow-disk' }, { kind: 'event-loop-busy' }])
})

it('blames a slow disk on a client that reads old records, but not on one that reads recent ones', () => {
  const phases = { ...HEALTHY.phases, disk: steady(170) }
  const reads = { ...ALICE, topic: 't', bytesIn: 0, bytesOut: 3.6e9 }
  expect(texts({ phases, traffic: [{ ...reads, fileBytesOut: 3.6e9 }] })).toEqual([
    'Writes to broker 2 take 180 ms, 170 ms of them for its disk, which client analytics (user alice) reads at 120 MB/s. Limit it: millrace quota set --user alice --client analytics consumer_byte_rate=60MB',
  ])
  expect(texts({ phases, traffic: [{ ...reads, fileBytesOut: 0 }] })).toEqual([
    expect.stringContaining('its disk. Check'),
  ])
})

it('tells an event loop that a client saturates from one that gets no CPU', () => {
  const clients = [{ ...ALICE, requests: 600_000, throttledMs: 0 }]
  const withCpu = (cpuMs: number) =>
    texts({ clients, peakUtilization: 0.97, eventLoop: { busyMs: 29_000, cpuMs, stalls: 0, stalledMs: 0 } })
  expect(withCpu(31_000)).toEqual([expect.stringMatching(/97 % busy.*analytics.*20,000 per second/)])
  expect(withCpu(6_000)).toEqual([expect.stringContaining('only 20 % of a core')])
})

it('names the quota of a throttled client, and only the worst of many clients', () => {
  const quotas = ['bob', 'alice'].map((user) => ({ quota: 'producer_byte_rate', user, clientId: null, limit: 1_000 }))
  const clients = Array.from({ length: 16 }, (_, at) => ({
    user: 'alice',
    clientId: `c${at}`,
    requests: 1,
    throttledMs: at * 1_000,
  }))
  expect(texts({ quotas, clients })).toEqual([
    expect.stringMatching(/client c15 .* 50 % .* quota set --user alice producer_byte_rate=2000$/),
    expect.stringContaining('client c14'),
    expect.stringContaining('10 more cases'),
  ])
})

it('reports a permanent rejection at once, and a retriable one only while the client writes nothing', () => {
  const rejected = (error: string, batches: number) => [{ ...ALICE, topic: 't', error, batches }]
  const traffic = [{ ...ALICE, topic: 't', bytesIn: 1, bytesOut: 0, fileBytesOut: 0 }]
  expect(texts({ traffic, rejected: rejected('MESSAGE_TOO_LARGE', 1) })).toHaveLength(1)
  expect(texts({ traffic, rejected: rejected('NOT_ENOUGH_REPLICAS', 50) })).toHaveLength(0)
  expect(texts({ rejected: rejected('NOT_ENOUGH_REPLICAS', 2) })).toHaveLength(0)
  expect(texts({ rejected: rejected('NOT_ENOUGH_REPLICAS', 50) })).toHaveLength(1)
})

it('doctor accepts an older node, but warns about one that it could not ask', () => {
  const current = { node: 2, url: 'http://b', activity: { status: 200, body: JSON.stringify(HEALTHY) } }
  const beside = (status: number | null) =>
    checkRequests([current, { node: 1, url: 'http://a', activity: status === null ? null : { status, body: '{}' } }])
  expect(beside(404)).toMatchObject([{ severity: 'ok', message: expect.stringContaining('no figures of broker 1') }])
  for (const status of [403, null]) expect(beside(status)).toMatchObject([{ severity: 'warning' }])
})
