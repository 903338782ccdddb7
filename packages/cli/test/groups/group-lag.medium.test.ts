import { createTestCluster, freePorts, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'
import { LONG_SESSION, retryingKafka } from '../../../node/testing/test/retrying-kafka.ts'

const TOPIC = 'orders'
let cluster: TestCluster

const group = (...args: string[]): Promise<Ended> => run(['group', ...args, ...connectTo(cluster)])

/** Partition 0 has ten records. Group `late` has read four of them, and group `done` has read all. */
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, http: true, properties: { 'group.lag.interval.ms': '50' } })
  const { admin } = cluster.client
  await admin.createTopic({ name: TOPIC, partitions: 1, configs: { 'retention.ms': '86400000' } })
  const producer = cluster.client.producer()
  for (let at = 0; at < 10; at++)
    await producer.send({ topic: TOPIC, partition: 0, value: `${at}`, timestamp: Date.now() - 7_200_000 })
  await admin.groups.alterOffsets('late', [{ topic: TOPIC, partition: 0, offset: 4 }])
  await admin.groups.alterOffsets('done', [{ topic: TOPIC, partition: 0, offset: 10 }])
  for (let tries = 0; ; tries++) {
    const lags = jsonLines<{ maxLagSeconds: number | null }>(await group('lag', '--json'))
    if (lags.some(({ maxLagSeconds }) => (maxLagSeconds ?? 0) > 3600)) return
    if (tries > 50) throw new Error('the lag is not known')
  }
})

afterAll(async () => {
  await cluster?.close()
})

describe('millrace group lag', () => {
  it('shows the lag of all groups, and the time until retention deletes unread records', async () => {
    const { code, stdout } = await group('lag')
    expect(code).toBe(0)
    const [titles = '', done = '', late = '', ...rest] = stdout
      .trimEnd()
      .split('\n')
      .map((line) => line.split(/\s{2,}/))
    expect(titles).toEqual([
      'GROUP',
      'STATE',
      'MEMBERS',
      'STATUS',
      'LAG',
      'MAX-LAG',
      'BEHIND',
      'RETENTION-IN',
      'REBALANCES',
    ])
    expect(done).toEqual(['done', 'Empty', '0', 'OK', '0', '0', '0 s', 'never', '0'])
    expect(late.slice(0, 6)).toEqual(['late', 'Empty', '0', 'OK', '6', '6'])
    expect(late.slice(6)).toEqual([
      expect.stringMatching(/^2 h( 1 min)?$/),
      expect.stringMatching(/^2[12] h( \d+ min)?$/),
      '0',
    ])
    expect(rest).toEqual([])
  })

  it('shows the partitions of a group on any coordinator, as text and as JSON', async () => {
    const { code, stdout } = await group('lag', 'late', 'done')
    expect(code).toBe(0)
    expect(stdout).toMatch(/^orders +0 +OK +4 +10 +6 +2 h.* +- +-$/m)
    expect(stdout).toMatch(/^orders +0 +OK +10 +10 +0 +0 s +never +- +-$/m)
    const [late] = jsonLines(await group('lag', 'late', '--json'))
    expect(late).toMatchObject({
      group: 'late',
      partitions: [{ topic: TOPIC, partition: 0, lag: 6, losesRecords: true }],
    })
  })

  it('uses the endpoints in --http instead of those that the brokers report', async () => {
    const http = cluster.http.map((url) => new URL(url).host).join(',')
    const [port] = await freePorts(1)
    const { code, stdout } = await run([
      'group',
      'lag',
      'late',
      '--http',
      http,
      ...connectTo(cluster).slice(2),
      '-b',
      `127.0.0.1:${port}`,
    ])
    expect([code, /orders/.test(stdout)]).toEqual([0, true])
  })

  it('reports an unknown group and an invalid endpoint', async () => {
    const unknown = await group('lag', 'nobody')
    expect([unknown.code, unknown.stderr]).toEqual([1, expect.stringMatching(/no group "nobody"[^]*group list/)])
    const [port] = await freePorts(1)
    const closed = await run(['group', 'lag', '--http', `127.0.0.1:${port}`])
    expect([closed.code, closed.stderr]).toEqual([
      1,
      expect.stringMatching(/^The endpoint[^]*ECONNREFUSED[^]*http\.listener/),
    ])
    const odd = await run(['group', 'lag', '--http', ''])
    expect([odd.code, odd.stderr]).toEqual([2, expect.stringContaining('host:port')])
    await using without = await createTestCluster()
    const none = await run(['group', 'lag', ...connectTo(without)])
    expect([none.code, none.stderr]).toEqual([
      1,
      expect.stringMatching(/Node 1 has no HTTP endpoint[^]*http\.listener/),
    ])
  })
})

describe('millrace group rebalances', () => {
  it('shows cause, duration and moved partitions', async () => {
    const client = retryingKafka(cluster, { clientId: 'billing-7' })
    const consumer = client.consumer({ groupId: 'billing', ...LONG_SESSION })
    await consumer.connect()
    await consumer.subscribe({ topic: TOPIC })
    const joined = new Promise<void>((resolve) => void consumer.on(consumer.events.GROUP_JOIN, () => resolve()))
    await consumer.run({ eachMessage: async () => {} })
    await joined
    await consumer.disconnect()
    const { code, stdout } = await group('rebalances', 'billing')
    expect(code).toBe(0)
    expect(stdout).toMatch(/^billing is Empty; 2 rebalances, .* in all since .*: joined 1, left 1$/m)
    expect(stdout).toMatch(/^STARTED +GENERATION +TOOK +MEMBERS +MOVED +CAUSE$/m)
    expect(stdout).toMatch(/^\S+Z +1 +[\d.]+ m?s +1 +1 +billing-7 joined/m)
    expect(stdout).toMatch(/^\S+Z +2 +[\d.]+ m?s +0 +0 +billing-7 left/m)
    const [answer] = jsonLines(await group('rebalances', 'billing', '--json'))
    expect(answer).toMatchObject({ group: 'billing', count: 2, reasons: { joined: 1, left: 1 } })
    const moves = await group('rebalances', 'billing', '--moves')
    expect(moves.stdout).toMatch(/^Generation 1 moved\n {2}orders:0 from nobody to billing-7-/m)
    expect((await group('rebalances', 'late')).stdout).toMatch(/^late is Empty; no rebalances since /)
  })
})
