import {
  type ConsumedRecord,
  createClient,
  type HandlerContext,
  json,
  NonRetriableError,
  retryTopic,
} from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'

let cluster: TestCluster
beforeAll(async () => void (cluster = await createTestCluster({ timeoutMs: 30_000 })))
afterAll(() => cluster.close())

const WAIT = { timeout: 30_000, interval: 5 }
const retry = { delays: ['10m', '1h'] } as const

describe.each(['consumer', 'queue'] as const)('retry.delays of a %s', (kind) => {
  test('frees the worker, counts attempts across a restart, and ends with a dead letter of the original', async () => {
    const [topic, group, deadLetter] = [`${kind}-jobs`, `${kind} workers`, `${kind}-dead`]
    await cluster.client.admin.createTopics([{ name: topic }, { name: deadLetter }])
    const login = await cluster.addApplication({
      user: kind,
      kind,
      topics: [topic],
      group,
      deadLetterTopic: deadLetter,
      retryTopic: retryTopic(group),
    })
    await using client = createClient(login.connection)
    await cluster.client.producer().sendAll(
      ['"failing"', '"final"', '"healthy"'].map((value) => ({
        topic,
        key: 'k',
        value,
        headers: { 'millrace-deliver-at': '1' },
      })),
    )
    const calls: string[] = []
    const handler = (record: ConsumedRecord<Uint8Array, string>, { attempt }: HandlerContext) => {
      calls.push(
        `${record.value} ${record.topic}@${record.offset} ${record.headers.map(({ key }) => key).join()} ${attempt}`,
      )
      if (record.value === 'failing') throw new Error('down')
      if (record.value === 'final') throw new NonRetriableError('invalid')
    }
    /**
     * Runs a worker until `isDone` resolves. The test advances the clock only while no worker is running, so that no
     * session expires.
     */
    const workUntil = async (isDone: () => Promise<unknown>) => {
      const options = { group, topics: [topic], value: json<string>() }
      const worker = kind === 'queue' ? client.queue(options) : client.consumer(options)
      const running = worker.run({ retry, deadLetter }, handler)
      await isDone()
      await Promise.all([worker.close(), running])
    }
    const call = (value: string, offset: number, attempt: number) =>
      `${value} ${topic}@${offset} millrace-deliver-at ${attempt}`

    await workUntil(() => expect.poll(() => calls, WAIT).toHaveLength(3))
    expect(calls).toEqual([call('failing', 0, 1), call('final', 1, 1), call('healthy', 2, 1)])
    await cluster.advance('10m')
    // Wait for three records: the first retry, its tombstone, and the second retry.
    await workUntil(() => cluster.records(`__scheduled.${retryTopic(group)}`, { count: 3 }))
    await cluster.advance('59m')
    expect(await cluster.records(retryTopic(group))).toHaveLength(1)
    await cluster.advance('1m')
    await workUntil(() => cluster.records(deadLetter, { count: 2 }))

    expect(calls.slice(3)).toEqual([call('failing', 0, 2), call('failing', 0, 3)])
    const dead = []
    for await (const letter of cluster.client.deadLetters.read(deadLetter)) dead.push(letter)
    expect(
      dead.map(({ origin, originOffset, attempts, headers }) => [origin, originOffset, attempts, headers.length]),
    ).toEqual([
      [topic, 1, 1, 1],
      [topic, 0, 3, 1],
    ])
    expect(await cluster.records(topic)).toHaveLength(3)
  })

  test('does not decode a retry that prepareDecode has refused', async () => {
    const [topic, group] = [`${kind}-refused`, `${kind}-refused`]
    await cluster.client.admin.createTopics([{ name: topic }, { name: retryTopic(group) }])
    const origin = Object.entries({ topic, partition: '0', offset: '7', timestamp: '1', failures: '1' })
    const headers = Object.fromEntries(origin.map(([name, value]) => [`millrace-retry-${name}`, value]))
    await cluster.client.producer().send({ topic: retryTopic(group), value: '1', headers })
    const cause = new NonRetriableError('the schema was deleted')
    const outcome = Promise.withResolvers<unknown>()
    const options = {
      group,
      topics: [topic],
      value: { ...json(), prepareDecode: () => Promise.reject(cause) },
      onUndecodable: (_: unknown, error: Error) => outcome.resolve(error),
    }
    await using worker = kind === 'queue' ? cluster.client.queue(options) : cluster.client.consumer(options)
    void worker.run({ retry }, () => outcome.resolve('handled'))
    expect(await outcome.promise).toMatchObject({ cause, record: { topic, offset: 7 } })
  })

  test("reads a retry that was delivered before the first worker, also with from: 'latest'", async () => {
    const [topic, group] = [`${kind}-late`, `${kind}-late`]
    await cluster.client.admin.createTopics([{ name: topic }, { name: retryTopic(group) }])
    await cluster.client.producer().send({ topic: retryTopic(group), value: 'waiting' })
    const options = { group, topics: [topic], from: 'latest' } as const
    await using worker = kind === 'queue' ? cluster.client.queue(options) : cluster.client.consumer(options)
    let calls = 0
    void worker.run({ retry }, () => void calls++)
    await expect.poll(() => calls, WAIT).toBe(1)
  })
})

test('a retry of a topic that the group no longer reads becomes a dead letter', async () => {
  await cluster.client.admin.createTopics(['mails', 'voicemails', 'shop-dead'].map((name) => ({ name })))
  await cluster.send('mails', [{ value: 'mail' }])
  const options = { retry, deadLetter: 'shop-dead' }
  const seen: string[] = []
  const first = cluster.client.consumer({ group: 'shop', topics: ['mails'] })
  const running = first.run(options, ({ topic }) => Promise.reject(new Error(`call ${seen.push(topic)}`)))
  await expect.poll(() => seen, WAIT).toHaveLength(1)
  await Promise.all([first.close(), running])
  await cluster.advance('10m')
  await using second = cluster.client.consumer({ group: 'shop', topics: ['voicemails'] })
  void second.run(options, ({ topic }) => void seen.push(topic))
  expect(await cluster.records('shop-dead', { count: 1 })).toMatchObject([{ value: 'mail' }])
  expect(seen).toEqual(['mails'])
})

test('a DecodingError of a retry names the offset at which the group is stuck', async () => {
  await cluster.client.admin.createTopic({ name: 'formats' })
  await cluster.send('formats', [{ value: '1' }, { value: 'not JSON' }])
  const options = { group: 'formats', topics: ['formats'] }
  const first = cluster.client.consumer(options)
  const running = first.run({ retry }, ({ offset }) => (offset === 1 ? Promise.reject(new Error('down')) : undefined))
  await cluster.caughtUp('formats')
  await Promise.all([first.close(), running])
  await cluster.advance('10m')
  const stopped = cluster.client.consumer({ ...options, value: json() }).run({ retry }, () => undefined)
  await expect(stopped).rejects.toThrow('topic __retry.formats partition 0 offset 0: the value cannot be decoded')
})

test('no pattern of another group matches retries or scheduled records', async () => {
  await cluster.client.admin.createTopics([
    { name: 'watched' },
    { name: retryTopic('watched') },
    { name: '__undeliverable.watched' },
  ])
  await cluster.client.producer().send({ topic: 'watched', value: 'later', deliverAfter: '1h' })
  await using consumer = cluster.client.consumer({ group: 'all', topics: [/.*watched/] })
  void consumer.run(() => undefined)
  await expect.poll(() => consumer.assignment, WAIT).toEqual([{ topic: 'watched', partition: 0 }])
})

test('delays are refused where they cannot work', async () => {
  const consumer = (commit: 'handled' | 'manual' = 'handled') =>
    cluster.client.consumer({ group: 'g', topics: ['t'], commit })
  const handler = () => undefined
  await expect(consumer().run({ retry: { ...retry, attempts: 3 } }, handler)).rejects.toThrow('retry.attempts')
  await expect(consumer().run({ retry: { delays: ['1 hour' as never] } }, handler)).rejects.toThrow("such as '5m'")
  await expect(consumer('manual').run({ retry }, handler)).rejects.toThrow("commit: 'manual'")
  await expect(consumer().runBatches({ retry: retry as never }, handler)).rejects.toThrow('need consumer.run')
})
