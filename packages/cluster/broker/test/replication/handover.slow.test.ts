import { ErrorCode } from '@millrace/base'
import { describe, expect, it, vi } from 'vitest'
import { batchOf, bigBatch } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const STEP_MS = 10

/** A partition that broker 1 leads, and a producer that writes to it with acks=1. */
class Writes {
  readonly cluster = new VirtualCluster('handover', 4, new Map(), { controlledShutdownTimeoutMs: 30_000 })
  /** The longest virtual time without an acknowledgement. */
  longestPauseMs = 0
  private pauseMs = 0
  readonly offsets: number[] = []

  static async to(replicas: readonly number[], configs: Record<string, string> = {}): Promise<Writes> {
    const writes = new Writes()
    await writes.cluster.topic('other', [[4]])
    writes.cluster.controller.createTopic('t', [replicas], { 'min.insync.replicas': '2', ...configs })
    await writes.cluster.pass(1_000)
    return writes
  }

  get state() {
    return this.cluster.controller.partition('t')
  }

  /** Writes to every broker that believes that it leads, for this time or until the condition holds. */
  async run(ms: number, isDone = () => false, batch = () => batchOf(['a'])): Promise<void> {
    const { cluster } = this
    for (let passedMs = 0; passedMs < ms && !isDone(); passedMs += STEP_MS) {
      for (const id of cluster.running)
        cluster.named(id, 't').produced?.append(batch(), 1, (error, offset) => {
          if (error !== ErrorCode.NONE) return
          this.offsets.push(offset)
          this.pauseMs = 0
        })
      this.pauseMs += STEP_MS
      this.longestPauseMs = Math.max(this.longestPauseMs, this.pauseMs)
      await cluster.pass(STEP_MS)
    }
  }

  reassign(replicas: readonly number[] | null): void {
    const partitions = [{ topic: 't', partition: 0, replicas }]
    this.cluster.controller.decide({ kind: 'alterReassignments', partitions, mayChangeFactor: true })
  }

  /** Delays everything that broker 1 sends to these brokers. */
  delay(ids: readonly number[], ms: number): void {
    for (const id of ids) this.cluster.network.addRoundTrip('b1', `b${id}`, 2_000 * ms)
  }
}

/** A lost record shows as an offset that is acknowledged twice, or that lies beyond the leader's log. */
async function expectNothingLost(writes: Writes): Promise<void> {
  await writes.run(500)
  expect(writes.offsets.length - new Set(writes.offsets).size).toBe(0)
  expect(writes.cluster.named(writes.state.leader, 't').log.endOffset).toBe(writes.offsets.length)
}

const CHANGES = {
  shutdown: ({ cluster }: Writes) => cluster.broker(1).stop(() => {}),
  'preferred election': (writes: Writes) => {
    writes.reassign([2, 1, 3])
    writes.cluster.controller.decide({ kind: 'balanceLeaders' })
  },
  reassignment: (writes: Writes) => writes.reassign([2, 3]),
  demotion: ({ cluster: { controller } }: Writes) => {
    const demotion = { stage: 'demoted', cause: 'manual', sinceMs: 0, probationMs: 0 } as const
    controller.decide({ kind: 'setDemotion', brokerIds: [1], demotion })
  },
}

describe.each(Object.entries(CHANGES))('a %s under acks=1 load', (name, change) => {
  it('loses nothing, duplicates nothing and hardly pauses', async () => {
    const writes = await Writes.to([1, 2, 3])
    await writes.run(200)
    change(writes)
    await expectNothingLost(writes)
    expect(writes.state.leader).toBe(2)
    expect(writes.longestPauseMs).toBeLessThanOrEqual(50)
  })

  it('waits for in-sync followers that are behind', async () => {
    const writes = await Writes.to([1, 2, 3])
    writes.delay([2, 3], 80)
    await writes.run(500)
    change(writes)
    await writes.run(1_000)
    expect(writes.state.leader).not.toBe(1)
    await expectNothingLost(writes)
  })

  it('passes over a successor that receives nothing, without a long pause', async () => {
    const writes = await Writes.to([1, 2, 3])
    writes.cluster.links('cut', 'b1', ['b2'])
    await writes.run(200)
    change(writes)
    await writes.run(2_000)
    expect(writes.state.leader).toBe(name === 'preferred election' ? 1 : 3)
    expect(writes.longestPauseMs).toBeLessThan(250)
    await expectNothingLost(writes)
  })

  it('repeats an offer that the controller has lost', async () => {
    const writes = await Writes.to([1, 2, 3])
    const { controller } = writes.cluster
    await writes.run(200)
    controller.onAlter = () => 'ignore'
    change(writes)
    await writes.run(200)
    controller.onAlter = null
    controller.dropAll()
    await writes.run(1_000)
    expect(writes.state.leader).toBe(2)
    await expectNothingLost(writes)
  })
})

it.each(['disk', 'link'])('a demoted leader whose %s takes 300 ms hands over within a second', async (slow) => {
  const writes = await Writes.to([1, 2, 3])
  const { cluster } = writes
  if (slow === 'disk') cluster.setPersistentFault(1, { affects: () => true, extraUs: 300_000 })
  else for (const host of ['b2', 'b3', 'c0']) cluster.network.addRoundTrip('b1', host, 300_000)
  await writes.run(1_000)
  CHANGES.demotion(writes)
  await writes.run(1_000)
  expect(writes.state.isr).toEqual([2, 3])
  await expectNothingLost(writes)
})

it('a shutdown loses nothing if the controller ignores handovers', async () => {
  const writes = await Writes.to([1, 2, 3])
  writes.cluster.controller.onAlter = ({ items }) => {
    for (const item of items) Object.assign(item, { successor: null })
    return null
  }
  writes.delay([2], 300)
  await writes.run(500)
  CHANGES.shutdown(writes)
  await writes.run(2_000)
  expect(writes.state.leader).toBe(2)
  expect(new Set(writes.offsets).size).toBe(writes.offsets.length)
})

it.each([0, 40, 200])('a leader and its successor, %i ms from the controller, can stop at once', async (ms) => {
  const writes = await Writes.to([1, 2, 3])
  const { cluster } = writes
  for (const host of ['b1', 'b2']) cluster.network.addRoundTrip(host, 'b3', 600_000)
  cluster.network.addRoundTrip('b2', 'c0', 2_000 * ms)
  await writes.run(1_000)
  for (const id of [1, 2]) cluster.broker(id).stop(() => {})
  await cluster.pass(6_000)
  expect(writes.state.isr).toEqual([3])
  expect(writes.state.leaderEpoch).toBeLessThan(5)
  expect(cluster.named(3, 't').log.endOffset).toBe(writes.offsets.length)
})

it('a truncation that empties the log reports its acknowledged records', async () => {
  const writes = await Writes.to([1, 2], { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' })
  const { cluster } = writes
  await writes.run(50)
  await cluster.stop(2)
  await writes.run(350)
  cluster.named(1, 't').deleteRecords(30, () => {})
  cluster.links('cut', 'b1', ['c0', 'b2'])
  await cluster.pass(100)
  cluster.controller.fence(1)
  cluster.start(2)
  await cluster.pass(2_000)
  cluster.links('heal', 'b1', ['c0', 'b2'])
  await cluster.until(() => writes.state.isr.length === 2)
  expect(cluster.broker(1).status().counters.lostAcknowledgedRecords).toBe(10)
})

it('a leader with a full disk waits for followers that are behind', async () => {
  const writes = await Writes.to([1, 2, 3])
  writes.delay([2, 3], 1_500)
  await writes.run(500)
  vi.spyOn(writes.cluster.named(1, 't').directory, 'unwritableReason', 'get').mockReturnValue('full')
  await writes.run(5_000)
  expect(writes.state.isr.toSorted((a, b) => a - b)).toEqual([2, 3])
  await expectNothingLost(writes)
})

it('a cancelled reassignment keeps its new leader until it has handed over', async () => {
  const writes = await Writes.to([2, 3])
  writes.cluster.kill(4)
  writes.reassign([1, 4])
  await writes.run(1_000)
  writes.cluster.controller.decide({ kind: 'balanceLeaders' })
  await writes.run(500)
  writes.delay([2, 3], 80)
  await writes.run(500)
  writes.reassign(null)
  expect(writes.state.leader).toBe(1)
  await writes.run(2_000)
  expect(writes.state).toMatchObject({ replicas: [2, 3], addingReplicas: [], removingReplicas: [] })
  await expectNothingLost(writes)
})

describe('an acks=1 backlog below min.insync.replicas', () => {
  async function withBacklog(configs: Record<string, string> = {}): Promise<Writes> {
    const writes = await Writes.to([1, 2], configs)
    await writes.cluster.stop(2)
    await writes.run(400, undefined, () => bigBatch(500_000))
    writes.delay([2], 80)
    return writes
  }

  it('is copied before a follower joins the ISR, in spite of a throttle and further writes', async () => {
    const writes = await withBacklog({ 'leader.replication.throttled.replicas': '*' })
    const { cluster } = writes
    const operations = [{ name: 'leader.replication.throttled.rate', operation: 'set', value: '1000' }] as const
    const resources = [{ kind: 4, name: '1', operations }]
    cluster.controller.decide({ kind: 'incrementalAlterConfigs', validateOnly: false, resources })
    cluster.start(2)
    await writes.run(10_000, () => writes.state.isr.length === 2)
    expect(writes.state.isr).toEqual([1, 2])
    expect(cluster.named(2, 't').log.endOffset).toBeGreaterThan(40)
  })

  it('is copied to a running ELR member before the leader stops', async () => {
    const writes = await withBacklog()
    const { cluster } = writes
    cluster.start(2)
    await cluster.until(() => !cluster.broker(2).status().fenced)
    expect(writes.state.elr).toEqual([2])
    await cluster.stop(1)
    await expectNothingLost(writes)
  })

  it.each(['stop', 'kill', 'fence'] as const)('is reported with its offsets if it is lost after a %s', async (how) => {
    const { cluster } = await withBacklog()
    if (how === 'fence') {
      cluster.links('cut', 'b1', ['c0', 'b2'])
      cluster.controller.fence(1)
    } else await cluster[how](1)
    cluster.start(2)
    await cluster.pass(2_000)
    if (how === 'fence') cluster.links('heal', 'b1', ['c0', 'b2'])
    else cluster.start(1)
    await cluster.until(() => cluster.controller.partition('t').isr.length === 2)
    const warnings = (text: string) => cluster.log.lines.filter(({ event }) => event.startsWith(text))
    const backlog = [{ level: 'warn', fields: { node: 1, topic: 't', firstOffset: 0, lastOffset: 39 } }]
    expect(warnings('this leader stops before')).toMatchObject(how === 'stop' ? backlog : [])
    expect(warnings('a truncation dropped')).toMatchObject(backlog)
    expect(cluster.broker(1).status().counters.lostAcknowledgedRecords).toBe(40)
  })

  it('is copied before a reassignment completes', async () => {
    const writes = await withBacklog()
    writes.reassign([3, 4])
    await writes.run(3_000)
    expect(writes.state.replicas).toEqual([3, 4])
    await expectNothingLost(writes)
  })
})
