import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

let cluster: TestCluster
let at: string[]

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, properties: { 'min.insync.replicas': '1' } })
  at = connectTo(cluster)
})

afterAll(() => cluster.close())

const reassign = (...args: string[]): Promise<Ended> => run(['topic', 'reassign', ...args, ...at])

async function replicas(topic: string): Promise<readonly (readonly number[])[]> {
  return (await cluster.client.admin.describeTopic(topic)).partitions.map((partition) => partition.replicas)
}

/** Creates a topic whose replication is throttled so heavily that new replicas receive nothing. */
async function held(name: string): Promise<void> {
  const { admin } = cluster.client
  await admin.createTopic({ name, partitions: 1, replicationFactor: 1 })
  await admin.reassign(name, [{ partition: 0, replicas: [1] }])
  await moved(name)
  const producer = cluster.client.producer()
  await producer.send({ topic: name, value: 'x' })
  await producer.close()
  // Node 2 is still registered but no longer responds.
  cluster.cut(1, 2, 'silent')
}

async function moved(topic: string): Promise<void> {
  while ((await cluster.client.admin.reassignments(topic)).length > 0) await new Promise((done) => setTimeout(done, 20))
}

describe('millrace topic reassign', () => {
  it('moves partitions to the given brokers, and waits for the end', async () => {
    await cluster.client.admin.createTopic({ name: 'exact', partitions: 2, replicationFactor: 1 })
    const answer = await reassign('exact', '--partition', '0=3,1', '--partition', '1=2', '--wait')
    expect(answer).toEqual({
      code: 0,
      stdout: expect.stringMatching(/^Moved exact-0 to 3, 1\. It was on \d.*\nMoved exact-1 to 2\. It was on \d.*\n$/),
      stderr: '',
    })
    expect(await replicas('exact')).toEqual([[3, 1], [2]])
    expect(await reassign('exact')).toEqual({ code: 0, stdout: '', stderr: 'No reassignments are in progress.\n' })
  })

  it('spreads partitions over brokers without changing their number of replicas', async () => {
    await cluster.client.admin.createTopic({ name: 'spread', partitions: 3, replicationFactor: 2 })
    const answer = await reassign('spread', '--brokers', '1,2,3', '--wait', '--json')
    expect(jsonLines(answer)).toEqual([
      { topic: 'spread', partition: 0, replicas: [1, 2], arrived: true },
      { topic: 'spread', partition: 1, replicas: [2, 3], arrived: true },
      { topic: 'spread', partition: 2, replicas: [3, 1], arrived: true },
    ])
    expect((await reassign('spread', '--brokers', '3,2', '--partition', '2', '--wait')).stdout).toMatch(
      /^Moved spread-2 to 3, 2\. It was on \d.*\n$/,
    )
    expect(await replicas('spread')).toEqual([
      [1, 2],
      [2, 3],
      [3, 2],
    ])
  })

  it('lists moves in progress, and cancels them', async () => {
    await held('held')
    try {
      expect((await reassign('held', '--partition', '0=1,2')).stdout).toBe('Moving held-0 to 1, 2. It was on 1.\n')
      expect((await reassign()).stdout).toMatch(/^TOPIC +PARTITION +REPLICAS +ADDING +REMOVING\nheld +0 +1,2 +2 +-\n$/)
      expect(jsonLines(await reassign('held', '--json'))).toEqual([
        { topic: 'held', partition: 0, replicas: [1, 2], adding: [2], removing: [] },
      ])
      expect((await reassign('held', '--cancel')).stdout).toBe('Moving held-0 back.\n')
      expect(await replicas('held')).toEqual([[1]])
      expect((await reassign('held', '--cancel')).stderr).toBe('No reassignments of held are in progress.\n')
    } finally {
      await cluster.heal(1, 2)
    }
  })

  it.each([
    [['--brokers', '1'], 'No topic was given.'],
    [['t', '--partition', '0=1', '--cancel'], 'cannot be combined'],
    [['t', '--partition', '0=1,1'], 'lists a broker twice'],
    [['t', '--partition', '0=x'], '"x" is not a number'],
    [['t', '--brokers', '1;2'], '"1;2" is not a number'],
  ])('says what is wrong with %j', async (args, problem) => {
    const { code, stderr } = await reassign(...args)
    expect(code).toBe(2)
    expect(stderr).toContain(problem)
  })

  it.each([
    [['nothing', '--partition', '0=1'], /the topic does not exist/],
    [['nothing', '--cancel'], /the topic does not exist/],
    [['some', '--partition', '7'], /partition 7/],
    [['some', '--brokers', '1,9'], /broker 9 is not registered/],
    [['some', '--partition', '7=1'], /partition 7: the topic or the partition does not exist/],
    [['some', '--partition', '0=9'], /broker 9 is not registered/],
    [['some', '--brokers', '1,2', '--partition', '9'], /partition 9/],
    [['some', '--cancel', '--partition', '0'], /no reassignment/i],
  ])('exits with 1 if the cluster refuses %j', async (args, problem) => {
    await cluster.client.admin.createTopic({ name: 'some', partitions: 1, replicationFactor: 1 }).catch(() => undefined)
    const { code, stderr } = await reassign(...args)
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringMatching(problem) as string })
  })
})

describe('millrace topic elect', () => {
  it('elects the preferred leaders where another replica leads', async () => {
    const { admin } = cluster.client
    await admin.createTopic({ name: 'elected', partitions: 1, replicationFactor: 1 })
    await reassign('elected', '--partition', '0=1,2', '--wait')
    await reassign('elected', '--partition', '0=2,1', '--wait')
    expect((await admin.describeTopic('elected')).partitions[0]?.leader).toBe(1)
    const answer = await run(['topic', 'elect', 'elected', '--json', ...at])
    expect([answer.code, jsonLines(answer)]).toEqual([0, [{ topic: 'elected', partition: 0 }]])
    expect((await admin.describeTopic('elected')).partitions[0]?.leader).toBe(2)
    expect(await run(['topic', 'elect', 'elected', ...at])).toMatchObject({
      stderr: 'No partition needed an election.\n',
    })
  })

  it('says what an unclean election loses, before it takes place', async () => {
    await using broken = await createTestCluster({ nodes: 3 })
    const { admin: there } = broken.client
    await there.createTopic({ name: 'torn', assignments: [[2, 3]], configs: { 'min.insync.replicas': '1' } })
    await broken.stop(3)
    broken.kill(2)
    await broken.start(3)
    await broken.advance('10s')
    await expect.poll(async () => (await there.describeTopic('torn')).partitions[0]?.leader).toBe(-1)
    const elected = await run([
      'topic',
      'elect',
      'torn',
      '--unclean',
      '--yes',
      ...connectTo(broken).with(1, broken.bootstrap[0] as string),
    ])
    expect(elected.stderr).toBe('Records of torn-0 that only brokers that are offline have (2) are permanently lost.\n')
    expect(elected.stdout).toBe('Elected a leader of torn-0.\n')
  })

  it('needs a topic for an unclean election', async () => {
    const { code, stderr } = await run(['topic', 'elect', '--unclean', ...at])
    expect([code, stderr]).toEqual([2, 'No topic was given.\nGive the topic whose partitions need a leader.\n'])
  })
})

describe('millrace topic alter --replication-factor', () => {
  const alter = (...args: string[]): Promise<Ended> => run(['topic', 'alter', 'copies', ...args, ...at])

  it('adds and removes replicas, and keeps the preferred leaders', async () => {
    const { admin } = cluster.client
    await admin.createTopic({ name: 'copies', partitions: 3, replicationFactor: 1 })
    const before = await replicas('copies')
    for (const factor of [3, 2]) {
      expect(await alter('--replication-factor', String(factor))).toMatchObject({
        stdout: expect.stringMatching(`^Changed topic copies.\n  replication factor: was ., is now ${factor}\n$`),
      })
      await moved('copies')
      const after = await replicas('copies')
      expect(after.map((each) => new Set(each).size)).toEqual([factor, factor, factor])
      expect(after.map(([first]) => first)).toEqual(before.map(([first]) => first))
    }
    expect((await alter('-r', '2')).stdout).toBe('Topic copies has 2 replicas already.\n')
  })

  it('changes nothing if there are too few brokers, or if nobody could write', async () => {
    const before = await replicas('copies')
    expect(await alter('-r', '4', '--config', 'retention.ms=1d')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('4 replicas need as many running brokers') as string,
    })
    expect((await alter('-r', '1', '--config', 'min.insync.replicas=2')).stderr).toContain('so it cannot have 1')
    expect(await replicas('copies')).toEqual(before)
    const configs = await cluster.client.admin.topicConfigs('copies')
    expect(configs.filter(({ source }) => source === 'topic')).toEqual([])
  })

  it("uses the default min.insync.replicas if the topic's override is removed", async () => {
    const configs = { 'min.insync.replicas': '2' }
    await cluster.client.admin.createTopic({ name: 'strict', partitions: 1, replicationFactor: 2, configs })
    const one = ['topic', 'alter', 'strict', '--replication-factor', '1', ...at]
    expect((await run(one)).stderr).toContain('needs 2 replicas in sync')
    expect(await run([...one, '--delete-config', 'min.insync.replicas'])).toMatchObject({ code: 0 })
    await moved('strict')
    expect((await replicas('strict'))[0]).toHaveLength(1)
  })
})
