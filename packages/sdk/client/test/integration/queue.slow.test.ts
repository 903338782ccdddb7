import { type Acknowledgement, DependencyError, json, NonRetriableError, text } from '@millrace/client'
import { expect, test } from 'vitest'
import { connectTarget } from './target.ts'

const { client, cluster, newName, newTopic } = await connectTarget()
const LONG_WAIT = { timeout: 60_000 }

/** Collects the acknowledgements that the broker has confirmed. */
function confirmations(): { confirmed: Acknowledgement[]; onAcknowledged: (one: Acknowledgement) => unknown } {
  const confirmed: Acknowledgement[] = []
  return { confirmed, onAcknowledged: (ack) => ack.error === null && confirmed.push(ack) }
}

test.concurrent('three workers share the existing records of one partition, and each record is accepted once', async (context) => {
  const [group, topic] = [newName(), await newTopic()]
  await client.producer({ compression: 'gzip' }).sendAll(Array.from({ length: 500 }, () => ({ topic, value: 'job' })))
  const { confirmed, onAcknowledged } = confirmations()
  const busy = new Set<unknown>()
  const allBusy = Promise.withResolvers<void>()
  const queues = [1, 2, 3].map(() => client.queue({ group, topics: [topic], onAcknowledged }))
  const runs = queues.map((queue) =>
    queue.run({ concurrency: 2 }, () => (busy.add(queue).size === 3 ? allBusy.resolve() : allBusy.promise)),
  )
  await context.expect.poll(() => confirmed.length, LONG_WAIT).toBe(500)
  await Promise.all([...queues.map((queue) => queue.close()), ...runs])
  expect(new Set(confirmed.map(({ offset }) => offset)).size).toBe(500)
  expect(new Set(confirmed.map(({ type, attempt }) => `${type} ${attempt}`))).toEqual(new Set(['accept 1']))
})

test.skipIf(cluster === null)('restarts during an outage use up no delivery', async () => {
  const [group, topic] = [newName(), await newTopic()]
  await client.producer().send({ topic, value: 'job' })
  for (let restarts = 0; restarts < 7; restarts++) {
    const { confirmed, onAcknowledged } = confirmations()
    const queue = client.queue({ group, topics: [topic], onAcknowledged })
    await queue.run(() => {
      void queue.close()
      throw new DependencyError('the database is down')
    })
    expect(confirmed).toMatchObject([{ type: 'release', attempt: 1 }])
  }
})

test.concurrent('short jobs overtake a backlog of long ones in another topic, and each is accepted once', async (context) => {
  const [short, long] = [await newTopic(), await newTopic()]
  const jobs = (topic: string, length: number) => Array.from({ length }, () => ({ topic, value: 'job' }))
  await client.producer().sendAll([...jobs(short, 500), ...jobs(long, 500)])
  const all: Acknowledgement[] = []
  const count = (name: string): number => all.filter(({ topic }) => topic === name).length
  const queue = client.queue({ group: newName(), topics: [short, long], onAcknowledged: (ack) => void all.push(ack) })
  const running = queue.run(async ({ topic }) => {
    if (topic === long && count(short) < 500) await new Promise((resolve) => setTimeout(resolve, 200))
  })
  await context.expect.poll(() => all.length, LONG_WAIT).toBe(1_000)
  await Promise.all([queue.close(), running])
  expect(all.findLastIndex(({ topic }) => topic === short)).toBeLessThan(750)
  expect(all.filter(({ type, attempt, error }) => type !== 'accept' || attempt > 1 || error !== null)).toEqual([])
})

test.concurrent('a worker waits for a topic that matches its pattern, and follows it when it is created again', async (context) => {
  const topic = newName()
  const values: (string | null)[] = []
  const queue = client.queue({ group: newName(), topics: [new RegExp(topic)], value: text })
  const running = queue.run(({ value }) => void values.push(value))
  // Sleep, because a waiting worker sends nothing that the test could poll for.
  await Promise.race([running, new Promise((resolve) => setTimeout(resolve, 500))])
  for (const value of ['first', 'second']) {
    await client.admin.createTopic({ name: topic, partitions: 1 })
    await client.producer().send({ topic, value })
    await context.expect.poll(() => values, LONG_WAIT).toContain(value)
    await client.admin.deleteTopic(topic)
  }
  await Promise.all([queue.close(), running])
  expect([...new Set(values)]).toEqual(['first', 'second'])
})

test.concurrent('a dead letter that is too large is written once its topic allows it, and other records continue', async (context) => {
  const [topic, deadLetter] = [await newTopic(), newName()]
  await client.admin.createTopic({ name: deadLetter, partitions: 1, configs: { 'max.message.bytes': '100' } })
  await client.producer().sendAll(['bad', 'good'].map((value) => ({ topic, value })))
  const { confirmed, onAcknowledged } = confirmations()
  const queue = client.queue({ group: newName(), topics: [topic], value: text, onAcknowledged })
  const running = queue.run({ deadLetter }, ({ value }) => {
    if (value === 'bad') throw new NonRetriableError('hopeless')
  })
  await context.expect.poll(() => confirmed, LONG_WAIT).toMatchObject([{ offset: 1 }])
  await client.admin.configs.alter([{ type: 'topic', name: deadLetter, changes: { 'max.message.bytes': '100000' } }])
  await context.expect.poll(() => confirmed[1], LONG_WAIT).toMatchObject({ offset: 0, type: 'accept', attempt: 1 })
  await Promise.all([queue.close(), running])
  expect(await failuresIn(deadLetter)).toEqual(['0: NonRetriableError 1'])
})

test.concurrent('records that keep failing, cannot succeed or cannot be decoded become dead letters', async (context) => {
  const [topic, deadLetter] = [await newTopic(), await newTopic()]
  await client.producer().sendAll(['"failing"', '"hopeless"', '{', '"good"'].map((value) => ({ topic, value })))
  const { confirmed, onAcknowledged } = confirmations()
  const queue = client.queue({ group: newName(), topics: [topic], value: json<string>(), onAcknowledged })
  const running = queue.run({ retry: { attempts: 7, delayMs: 1 }, deadLetter }, ({ value }) => {
    if (value !== 'good') throw value === 'failing' ? new Error(value) : new NonRetriableError('hopeless')
  })
  await context.expect.poll(() => confirmed.filter(({ type }) => type === 'accept').length, LONG_WAIT).toBe(4)
  await Promise.all([queue.close(), running])
  expect(await failuresIn(deadLetter)).toEqual(['0: Error 7', '1: NonRetriableError 1', '2: DecodingError 1'])
})

test.concurrent('a pattern matches neither the dead letter topic, whose records would fail without end, nor its progress', async (context) => {
  const [group, topic] = [newName(), await newTopic()]
  const deadLetter = `${topic}.dead`
  await client.admin.createTopics([deadLetter, `${deadLetter}.sent-back`].map((name) => ({ name, partitions: 1 })))
  await client.producer().send({ topic, value: 'bad' })
  const { confirmed, onAcknowledged } = confirmations()
  const queue = client.queue({ group, topics: [new RegExp(`${topic}.*`)], onAcknowledged })
  const running = queue.run({ deadLetter }, () => Promise.reject(new NonRetriableError('hopeless')))
  await context.expect.poll(() => confirmed.length, LONG_WAIT).toBeGreaterThan(0)
  const offsets = await client.admin.shareGroups.offsets(group)
  await Promise.all([queue.close(), running])
  expect(await failuresIn(deadLetter)).toEqual(['0: NonRetriableError 1'])
  expect(offsets.map((entry) => entry.topic)).toEqual([topic])
})

test.skipIf(cluster === null).each(['earliest', 'latest'] as const)(
  'a pattern does not match the dead letter topic of the group, from the start of a worker with from: %s',
  async (from) => {
    const [group, topic] = [newName(), await newTopic()]
    const name = `dlq.${topic}`
    await client.admin.features.update({ 'share.version': 2 })
    await client.admin.createTopic({ name, partitions: 1, configs: { 'errors.deadletterqueue.group.enable': 'true' } })
    const changes = { 'share.auto.offset.reset': 'earliest', 'errors.deadletterqueue.topic.name': name }
    await client.admin.configs.alter([{ type: 'group', name: group, changes }])
    await client.producer().sendAll([name, topic].map((target) => ({ topic: target, value: 'job' })))
    const handled: string[] = []
    const queue = client.queue({ group, topics: [new RegExp(`.*${topic}`)], from })
    const running = queue.run((record) => void handled.push(record.topic))
    await expect.poll(() => handled, LONG_WAIT).toContain(topic)
    const offsets = await client.admin.shareGroups.offsets(group)
    await Promise.all([queue.close(), running])
    expect(handled).toEqual([topic])
    expect(offsets.map((entry) => entry.topic)).toEqual([topic])
  },
)

test('the pattern of a group consumer does not match its dead letter topic either', async () => {
  const topic = await newTopic()
  const deadLetter = `${topic}.dead`
  await client.admin.createTopics([deadLetter, `${deadLetter}.sent-back`].map((name) => ({ name, partitions: 1 })))
  await client.producer().send({ topic, value: 'bad' })
  const consumer = client.consumer({ group: newName(), topics: [new RegExp(`${topic}.*`)] })
  const running = consumer.run({ deadLetter }, () => Promise.reject(new NonRetriableError('hopeless')))
  await expect.poll(async () => (await failuresIn(deadLetter)).length, LONG_WAIT).toBeGreaterThan(0)
  const { assignment } = consumer
  await Promise.all([consumer.close(), running])
  expect(await failuresIn(deadLetter)).toEqual(['0: NonRetriableError 1'])
  expect(assignment.map((owned) => owned.topic)).toEqual([topic])
})

test('a record that takes down its workers becomes a dead letter at its last delivery', async () => {
  const [group, topic, deadLetter] = [newName(), await newTopic(), await newTopic()]
  const changes = { 'share.delivery.count.limit': '3' }
  await client.admin.configs.alter([{ type: 'group', name: group, changes }])
  await client.producer().send({ topic, value: 'poison' })
  const attempts: number[] = []
  for (let worker = 0; worker < 3; worker++) {
    const queue = client.queue({ group, topics: [topic], onAcknowledged: (): Promise<void> => queue.close() })
    await queue.run({ deadLetter }, (_, { attempt }) => {
      attempts.push(attempt)
      return new Promise(() => void queue.close({ timeoutMs: 0 }))
    })
  }
  expect(attempts).toEqual([1, 2])
  expect(await failuresIn(deadLetter)).toEqual(['0: DeliveryLimitError 2'])
})

test.skipIf(cluster === null)('a job keeps its lock while the followers of its partition are removed', async () => {
  const topic = newName()
  await client.admin.createTopic({ name: topic, assignments: [[1, 2, 3]] })
  await client.producer().send({ topic, value: 'long job' })
  const first = Promise.withResolvers<Acknowledgement>()
  const queue = client.queue({ group: newName(), topics: [topic], onAcknowledged: first.resolve })
  await queue.run(async () => {
    for (const replicas of [[1, 2], [1]]) {
      await client.admin.reassign(topic, [{ partition: 0, replicas }])
      await expect
        .poll(() => client.admin.describeTopic(topic), LONG_WAIT)
        .toMatchObject({ partitions: [{ replicas }] })
    }
    void queue.close()
  })
  expect(await first.promise).toMatchObject({ type: 'accept', error: null })
})

test('a closing worker that has left its group still acknowledges its record', async () => {
  const [group, topic] = [newName(), await newTopic()]
  await client.producer().send({ topic, value: 'job' })
  const { confirmed, onAcknowledged } = confirmations()
  const queue = client.queue({ group, topics: [topic], onAcknowledged })
  await queue.run(async () => {
    void queue.close({ timeoutMs: LONG_WAIT.timeout })
    await expect.poll(() => client.admin.groups.describe([group]), LONG_WAIT).toMatchObject([{ members: [] }])
  })
  expect(confirmed).toMatchObject([{ type: 'accept', attempt: 1 }])
})

test.skipIf(cluster === null)(
  'when the leader is killed, the signal is aborted and the job is done again',
  async () => {
    const topic = await newTopic()
    await client.producer().send({ topic, value: 'job' })
    const { confirmed, onAcknowledged } = confirmations()
    const signals: AbortSignal[] = []
    const queue = client.queue({ group: newName(), topics: [topic], onAcknowledged })
    const running = queue.run((_, { signal }) =>
      signals.push(signal) > 1 ? null : new Promise((resolve) => signal.addEventListener('abort', resolve)),
    )
    await expect.poll(() => signals.length, LONG_WAIT).toBe(1)
    await cluster?.inSync(undefined, { timeoutMs: LONG_WAIT.timeout })
    cluster?.kill(await cluster.leader(topic, 0, { timeoutMs: LONG_WAIT.timeout }))
    await expect.poll(() => confirmed, LONG_WAIT).toMatchObject([{ type: 'accept' }])
    await Promise.all([queue.close(), running])
    expect(signals[0]?.aborted).toBe(true)
  },
)

/** The original offset, the error and the attempts of each dead letter. */
async function failuresIn(topic: string): Promise<string[]> {
  const failures: string[] = []
  for await (const { headers } of client.consumer({ assign: [{ topic }], until: 'end' })) {
    const header = (name: string): string =>
      text.decode(headers.find(({ key }) => key === `__connect.errors.${name}`)?.value ?? new Uint8Array())
    failures.push(`${header('offset')}: ${header('exception.class.name')} ${header('attempts')}`)
  }
  return failures.sort()
}
