import { MoveThrottle } from '@millrace/operations'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run, start } from '../command.ts'
import { until } from '../../../node/testing/test/eventually.ts'

const PROPERTIES = { 'offsets.topic.num.partitions': '4', 'offsets.topic.replication.factor': '2' }
const LEADER_RATE = 'leader.replication.throttled.rate'
const THROTTLED = 'leader.replication.throttled.replicas'

function commandsFor(cluster: TestCluster): (...args: string[]) => Promise<Ended> {
  return (...args) => run(['cluster', ...args, ...connectTo(cluster)])
}

/** Runs a producer and a consumer group until `end` is called. */
function traffic({ client }: TestCluster, topic: string) {
  const state = { over: false }
  const sent: string[] = []
  const read = new Map<string, number>()
  const writing = (async () => {
    await using producer = client.producer()
    while (!state.over) {
      const value = `v${sent.length}`
      await producer.send({ topic, key: value, value })
      sent.push(value)
      await sleep(10)
    }
  })()
  const reading = (async () => {
    for await (const { value } of client.consumer({ group: 'readers', topics: [topic] })) {
      const text = Buffer.from(value ?? []).toString()
      read.set(text, (read.get(text) ?? 0) + 1)
      if (state.over && read.size >= sent.length) return
    }
  })()
  const end = async (): Promise<void> => {
    state.over = true
    await writing
    // Wait for the consumer only if records are outstanding. Otherwise it would block forever, waiting for another
    // record.
    if (read.size < sent.length) await reading
  }
  return { sent, read, end }
}

/** How many replicas and leaders each broker has. */
async function loads(cluster: TestCluster): Promise<readonly { broker: number; replicas: number; leaders: number }[]> {
  const described = jsonLines<{ broker: number; replicas: number; leaders: number }>(
    await commandsFor(cluster)('describe', '--json'),
  )
  return described.map(({ broker, replicas, leaders }) => ({ broker, replicas, leaders }))
}

const spread = (values: readonly number[]): number => Math.max(...values) - Math.min(...values)

describe('millrace cluster', () => {
  it('gives a new broker its share, and empties and removes an old one, under producers and consumers', async () => {
    await using cluster = await createTestCluster({ nodes: 4, properties: PROPERTIES })
    const { admin } = cluster.client
    const command = commandsFor(cluster)
    await cluster.stop(4)
    await admin.unregisterBroker(4)
    for (const name of ['a', 'b']) await admin.createTopic({ name, partitions: 6, replicationFactor: 2 })
    await admin.createTopic({ name: 'wide', partitions: 2, replicationFactor: 3 })
    const clients = traffic(cluster, 'a')
    await until(() => clients.read.size > 10)
    expect(await command('drain', '1')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(
        'too few brokers remain for the replication factor of wide (3 replicas)',
      ) as string,
    })

    await cluster.start(4, { wipe: true })
    const [plan] = jsonLines<{ moves: readonly unknown[] }>(await command('balance', '--dry-run', '--json'))
    expect(plan?.moves.length).toBeGreaterThan(0)
    expect((await loads(cluster)).at(-1)).toEqual({ broker: 4, replicas: 0, leaders: 0 })
    const balanced = await command('balance', '--throttle', '10MB')
    expect(balanced).toMatchObject({ code: 0, stdout: expect.stringContaining('The cluster is balanced: ') as string })
    const after = await loads(cluster)
    expect(after.map(({ broker }) => broker)).toEqual([1, 2, 3, 4])
    expect(spread(after.map(({ replicas }) => replicas))).toBeLessThanOrEqual(1)
    expect(await command('balance', '--dry-run')).toMatchObject({
      stdout: expect.stringContaining('Nothing to do') as string,
    })

    const drained = command('drain', '1', '--remove')
    await until(async () => (await admin.listTopics()).every((t) => t.partitions.every((p) => !p.replicas.includes(1))))
    await cluster.stop(1)
    expect((await drained).stdout).toMatch(/Broker 1 has no partitions: .*It can be stopped.\nRemoved broker 1 from/)
    expect((await loads(cluster)).map(({ broker }) => broker)).toEqual([2, 3, 4])
    await clients.end()
    expect(clients.sent.filter((value) => !clients.read.has(value))).toEqual([])
    for (const [name, factor] of Object.entries({ a: 2, b: 2, wide: 3 }))
      for (const { replicas } of (await admin.describeTopic(name)).partitions) expect(replicas.length).toBe(factor)
  })

  it('stops after the moves in progress, resumes later, and cancels', async () => {
    await using cluster = await createTestCluster({ nodes: 3, properties: PROPERTIES })
    const { admin } = cluster.client
    const command = commandsFor(cluster)
    // Create enough partitions for several rounds of moves, so that some remain when the command is stopped.
    const assignments = Array.from({ length: 120 }, () => [1])
    await admin.createTopic({ name: 't', assignments })
    // Simulate a throttle left behind by a killed command.
    await new MoveThrottle(admin, 1000).apply([{ topic: 't', partition: 0, sources: [1], added: [2] }])
    const drain = start(['cluster', 'drain', '1', '--json', ...connectTo(cluster)])
    await until(async () => (await admin.reassignments()).length > 0)
    drain.kill('SIGINT')
    const stopped = await drain.ended
    const events = jsonLines(stopped)
    const last = events.at(-1) as { readonly movedPartitions: number }
    expect(last).toMatchObject({ event: 'stopped', broker: 1 })
    expect(last.movedPartitions).toBeGreaterThan(0)
    expect(last.movedPartitions).toBeLessThan(120)
    expect(stopped.code).toBe(130)
    expect(await admin.reassignments()).toEqual([])
    const settings = [...(await admin.brokerConfigs(1)), ...(await admin.topicConfigs('t'))]
    expect(settings.filter(({ name, source }) => name.includes('throttled') && source !== 'default')).toEqual([])

    // New partitions avoid the broker until the drain is cancelled.
    await admin.createTopic({ name: 'during', partitions: 4, replicationFactor: 1 })
    const { partitions } = await admin.describeTopic('during')
    expect(partitions.filter(({ replicas }) => replicas.includes(1))).toEqual([])
    expect((await command('drain', '1')).stdout).toContain(
      `Broker 1 has no partitions: ${120 - last.movedPartitions} partitions moved`,
    )
    expect((await command('balance', '--dry-run')).stderr).toContain(
      'Broker 1 gets no partitions, because it was drained',
    )
    expect((await command('drain', '1', '--cancel')).stdout).toBe('Broker 1 accepts new partitions again.\n')
    expect((await command('balance')).stdout).toContain('The cluster is balanced')
    expect(spread((await loads(cluster)).map(({ replicas }) => replicas))).toBeLessThanOrEqual(1)
  })

  it('finishes or cancels the moves of a killed command, and removes its throttle', async () => {
    await using cluster = await createTestCluster({ nodes: 3, properties: PROPERTIES })
    const { admin } = cluster.client
    const command = commandsFor(cluster)
    await admin.createTopic({ name: 'held', assignments: [[1]] })
    for (let at = 0; at < 4; at++) await cluster.send('held', [{ value: 'x'.repeat(900_000) }])
    /** Moves the partition at one byte a second. */
    const begin = async (): Promise<void> => {
      await new MoveThrottle(admin, 1).apply([{ topic: 'held', partition: 0, sources: [1], added: [2] }])
      // Wait until broker 1 has applied the throttle. Otherwise broker 2 could copy everything first.
      await until(async () => {
        const [settings = []] = await admin.configs.describe([{ type: 'broker', name: '1' }])
        return settings.some(({ name, value }) => name === LEADER_RATE && value === '1')
      })
      await admin.reassign('held', [{ partition: 0, replicas: [2] }])
    }
    await begin()
    expect((await command('balance', '--cancel')).stdout).toBe('held-0 stays on 1.\n')
    expect((await admin.describeTopic('held')).partitions[0]?.replicas).toEqual([1])
    await begin()
    const { stdout, stderr } = await command('drain', '1', '--throttle', '100MB')
    expect(stderr).toContain('Finishing 1 partition of an earlier command first.')
    expect(stdout).toMatch(/^Broker 1 has no partitions: 1 partition moved, .* copied/)
    expect((await admin.describeTopic('held')).partitions[0]?.replicas).toEqual([2])
    expect((await admin.topicConfigs('held')).find(({ name }) => name === THROTTLED)?.source).toBe('default')
  })

  it('restores the replicas of a broker that is lost, and removes it', async () => {
    await using cluster = await createTestCluster({ nodes: 4, properties: PROPERTIES })
    const { admin } = cluster.client
    const command = commandsFor(cluster)
    const assignments = [
      [4, 1, 2],
      [3, 4, 1],
      [1, 2, 4],
    ]
    await admin.createTopic({ name: 't', assignments })
    await admin.createTopic({ name: 'single', assignments: [[4]] })
    await cluster.send('t', [{ value: 'kept' }])
    cluster.kill(4)
    await cluster.advance('10s')
    await until(async () => (await admin.describeCluster()).brokers.length === 3)
    expect((await command('balance', '--dry-run')).stderr).toContain(
      'Broker 4 is not running, so its partitions are not moved.',
    )
    expect((await command('drain', '4', '--remove')).stderr).toContain('1 partition of single (1 replica) cannot move')
    await admin.deleteTopic('single')
    expect((await command('drain', '4', '--remove')).stdout).toMatch(/Broker 4 has no partitions.*\nRemoved broker 4/)
    const { partitions } = await admin.describeTopic('t')
    expect(partitions.map(({ isr }) => isr.toSorted((a, b) => a - b))).toEqual([
      [1, 2, 3],
      [1, 2, 3],
      [1, 2, 3],
    ])
    expect((await cluster.records('t')).map(({ value }) => value)).toEqual(['kept'])
  })

  it('removes the vote of a node that is also a controller', async () => {
    await using cluster = await createTestCluster({ nodes: 4 })
    const { admin } = cluster.client
    const voters = async () => (await admin.quorum.describe()).voters.map(({ id }) => id)
    const removed = commandsFor(cluster)('drain', '4', '--remove')
    await until(async () => !(await voters()).includes(4))
    await cluster.stop(4)
    const { stdout, stderr } = await removed
    expect(stderr).toContain(
      'Node 4 is also a controller and loses its vote. Then 3 controllers vote, of which 1 may fail.',
    )
    expect(stdout).toContain('Removed broker 4')
    expect(await voters()).toEqual([1, 2, 3])
  })

  it('removes the active controller, and takes it back with its old disk and with a new one', async () => {
    await using cluster = await createTestCluster({ nodes: 3 })
    const { admin } = cluster.client
    const at = connectTo(cluster)
    const voters = async () => (await admin.quorum.describe()).voters.map(({ id }) => id).toSorted((a, b) => a - b)
    const { leaderId } = await admin.quorum.describe()
    for (const wipe of [false, true]) {
      const removed = commandsFor(cluster)('drain', String(leaderId), '--remove')
      await until(async () => !(await voters()).includes(leaderId))
      await cluster.stop(leaderId)
      expect(await removed).toMatchObject({
        code: 0,
        stdout: expect.stringContaining(`Removed broker ${leaderId}`) as string,
      })
      await cluster.start(leaderId, { wipe })
      await until(async () => (await admin.quorum.describe()).observers.some(({ id }) => id === leaderId))
      expect(await run(['quorum', 'add-controller', String(leaderId), ...at])).toMatchObject({ code: 0 })
      expect(await voters()).toEqual([1, 2, 3])
      // The node is eligible for new partitions again.
      await admin.createTopic({ name: 'wide', partitions: 1, replicationFactor: 3 })
      await admin.deleteTopic('wide')
    }
  })

  it("explains how to restore a node's vote after its removal is cancelled", async () => {
    await using cluster = await createTestCluster({ nodes: 4 })
    const { admin } = cluster.client
    const command = commandsFor(cluster)
    const removal = start(['cluster', 'drain', '4', '--remove', ...connectTo(cluster)])
    await until(async () => !(await admin.quorum.describe()).voters.some(({ id }) => id === 4))
    removal.kill('SIGINT')
    await removal.ended
    await until(async () => (await admin.quorum.describe()).observers.some(({ id }) => id === 4))
    expect((await command('drain', '4', '--cancel')).stderr).toContain('millrace quorum add-controller 4')
    expect((await command('drain', '3', '--cancel')).stderr).not.toContain('add-controller')
  })

  it('refuses to remove a node if too few controllers would remain available', async () => {
    await using cluster = await createTestCluster({ nodes: 3 })
    const command = commandsFor(cluster)
    expect((await command('drain', '2')).stderr).toContain('millrace quorum remove-controller 2')
    await command('drain', '2', '--cancel')
    cluster.kill(3)
    await cluster.advance('10s')
    const refused = await command('drain', '2', '--remove')
    expect(refused).toMatchObject({ code: 1, stdout: '' })
    expect(refused.stderr).toMatch(
      /from the quorum: of the other voters \(1, 3\) too many do not respond: 3\.\nStart them/,
    )
    const brokers = await cluster.client.admin.brokerConfigs(2)
    expect(brokers.find(({ name }) => name === 'cordoned.log.dirs')?.value).toBe('')
    expect(await command('drain', '2')).toMatchObject({
      stdout: 'Broker 2 has no partitions.\n',
      stderr: expect.stringContaining('Do not stop node 2 yet') as string,
    })
  })
})
