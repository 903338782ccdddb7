import { createHash, randomBytes } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type ConsumedRecord,
  createClient,
  type NewAcl,
  type ProduceEvent,
  type ProducerRecord,
  type SendBackOptions,
} from '@millrace/client'
import { type ClientWorld, createClientIn } from '@millrace/client/internal'
import { expect, test } from 'vitest'
import { PROCESS } from '../../src/process-world.ts'
import { createTestCluster, type TestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS } from '../../../../node/testing/test/quick-groups.ts'
import { connectTarget } from './target.ts'

const { connection, client, newName, newTopic } = await connectTarget()
const { admin, deadLetters } = client

function letter(topic: string, origin: string, value: string | Uint8Array, message = 'failed'): ProducerRecord {
  const headers = { '__connect.errors.topic': origin, '__connect.errors.exception.message': message }
  return { topic, key: 'k', value, headers }
}

async function recordsOf(topic: string, { committedOnly = true } = {}): Promise<ConsumedRecord[]> {
  // Wait for the transaction markers, which are written asynchronously after the commit.
  const partitions = (await admin.describeTopic(topic)).partitions.map(({ partition }) => ({ topic, partition }))
  const ends = await admin.partitionOffsets(partitions, 'latest')
  const isStable = async (): Promise<boolean> =>
    (await admin.partitionOffsets(partitions, 'last-stable')).every((offset, at) => (offset ?? -1) >= (ends[at] ?? 0))
  await expect.poll(isStable, { timeout: 60_000 }).toBe(true)
  const records: ConsumedRecord[] = []
  const consumer = client.consumer({ assign: [{ topic }], until: 'end', maxWaitMs: 20, committedOnly })
  for await (const record of consumer) records.push(record)
  return records
}

const valuesOf = async (topic: string): Promise<string[]> =>
  (await recordsOf(topic)).map(({ value }) => Buffer.from(value ?? []).toString())

/** Creates an origin topic, and a dead letter topic with these values as its dead letters. */
async function failed(values: readonly string[], configs = {}): Promise<{ origin: string; dead: string }> {
  const [origin, dead] = [await newTopic(1, configs), await newTopic()]
  await client.producer().sendAll(values.map((value) => letter(dead, origin, value)))
  return { origin, dead }
}

test("a consumer's dead letter returns to its partition with its bytes, once, and a dry run changes nothing", async () => {
  const [origin, dead] = [await newTopic(2), await newTopic()]
  const headers = [Uint8Array.of(0xc3, 0x28), new Uint8Array(), null].map((value) => ({ key: 'same', value }))
  await client.producer().send({ topic: origin, partition: 1, key: new Uint8Array(), value: null, headers })
  const group = newName()
  const consumer = client.consumer({ group, topics: [origin] })
  const running = consumer.run({ deadLetter: dead }, () => Promise.reject(new RangeError('no customer 17')))
  await expect.poll(async () => (await deadLetters.list(dead)).total, { timeout: 60_000 }).toBe(1)
  await consumer.close()
  await running
  expect((await deadLetters.list(dead)).causes).toMatchObject([
    { writer: 'consumer', failedIn: group, origin, error: 'RangeError' },
  ])

  const planned = await deadLetters.sendBack(dead, { origin, dryRun: true })
  expect(planned).toMatchObject({ sent: 1, groups: [group], compacted: false })
  await expect(admin.describeTopic(`${dead}.sent-back`)).rejects.toThrow('does not exist')
  expect(await deadLetters.sendBack(dead, { origin })).toEqual({ ...planned, dryRun: false })
  expect(await deadLetters.sendBack(dead, { origin })).toMatchObject({ sent: 0, skipped: { alreadySent: 1 } })

  const hex = (bytes: Uint8Array | null): string | null => (bytes === null ? null : Buffer.from(bytes).toString('hex'))
  const own = ['same=c328', 'same=', 'same=null']
  const found = (await recordsOf(origin)).map((stored) => [
    stored.partition,
    hex(stored.key),
    hex(stored.value),
    stored.headers.map(({ key, value }) => `${key}=${hex(value)}`),
  ])
  expect(found).toEqual([
    [1, '', null, own],
    [1, '', null, [...own, 'millrace-sent-back=31']],
  ])
})

test('a run stops exactly at a rejected record, as its dry run predicts, and continues without it', async () => {
  const { origin, dead } = await failed(['a', 'b', 'c'], { 'max.message.bytes': '2000' })
  await client.producer().sendAll([letter(dead, origin, randomBytes(4_000)), letter(dead, origin, 'd')])
  const at = { partition: 0, offset: 3 }
  const stopped = { sent: 3, rejected: { ...at, fix: expect.stringContaining('max.message.bytes') } }
  expect(await deadLetters.sendBack(dead, { origin, dryRun: true })).toMatchObject(stopped)
  expect(await deadLetters.sendBack(dead, { origin })).toMatchObject(stopped)
  expect(await deadLetters.sendBack(dead, { origin, except: [at] })).toMatchObject({ sent: 1, rejected: null })
  expect(await valuesOf(origin)).toEqual(['a', 'b', 'c', 'd'])
  // By default, share groups also deliver the records of aborted transactions.
  expect(await recordsOf(origin, { committedOnly: false })).toHaveLength(4)
})

test('a run also stops exactly at a rejected record that it could not predict', async () => {
  const { origin, dead } = await failed(['a', 'b'], { 'max.message.bytes': '2000', 'compression.type': 'uncompressed' })
  await client.producer().sendAll([letter(dead, origin, 'x'.repeat(4_000)), letter(dead, origin, 'c')])
  expect(await deadLetters.sendBack(dead, { origin })).toMatchObject({ sent: 2, rejected: { offset: 2 } })
  expect(await valuesOf(origin)).toEqual(['a', 'b'])
  expect(await recordsOf(origin, { committedOnly: false })).toHaveLength(2)
})

test('records that fit the origin only individually are written once, even for a queue that reads aborted records', async () => {
  const [origin, dead] = [await newTopic(2, { 'max.message.bytes': '8000' }), await newTopic()]
  const letters = Array.from({ length: 1_100 }, (_, at) => {
    const own = randomBytes(at < 1_000 ? 1 : at % 40 === 0 ? 7_000 : 1_500)
    return { topic: dead, key: `${at}`, value: randomBytes(100), headers: { own, '__connect.errors.topic': origin } }
  })
  await client.producer().sendAll(letters)
  expect(await deadLetters.sendBack(dead, { origin })).toMatchObject({ sent: 1_100, rejected: null })
  expect((await recordsOf(origin, { committedOnly: false })).length).toBe(1_100)
})

test('a run that is stopped commits the records that it has written', async () => {
  const { origin, dead } = await failed(['a', 'b'])
  const stopping = new AbortController()
  const stop = (event: unknown): void => void ((event as ProduceEvent).topic === origin && stopping.abort())
  subscribe('millrace:client:produce', stop)
  await expect(deadLetters.sendBack(dead, { origin, rate: 1, signal: stopping.signal })).rejects.toThrow('aborted')
  unsubscribe('millrace:client:produce', stop)
  expect(await deadLetters.sendBack(dead, { origin })).toMatchObject({ sent: 1 })
  expect(await recordsOf(origin, { committedOnly: false })).toHaveLength(2)
})

test('dead letters can be selected by their error as a table shows it: on one line, escaped and shortened', async () => {
  const dead = await newTopic()
  await client.producer().send(letter(dead, 'orders', 'a', `Invalid order:\n  \x1b[1mtotal ${'x'.repeat(600)}`))
  const [listed] = (await deadLetters.list(dead)).causes
  for (const cause of [String.raw`invalid order: \u001b[1mtotal`, listed?.message ?? ''])
    expect((await deadLetters.list(dead, { cause })).total).toBe(1)
})

test('a compacted origin rejects a record without a key', async () => {
  const { origin, dead } = await failed(['a'], { 'cleanup.policy': 'compact' })
  await client.producer().send({ ...letter(dead, origin, 'b'), key: null })
  for (const dryRun of [true, false])
    expect(await deadLetters.sendBack(dead, { origin, dryRun })).toMatchObject({
      sent: 1,
      compacted: true,
      rejected: { offset: 1 },
    })
})

test('nothing is sent to an internal topic, to a missing one, or to one that only a header names', async () => {
  const { origin, dead } = await failed(['a'])
  const other = await newTopic()
  await client.producer().sendAll([letter(dead, other, 'b'), { topic: dead, value: 'c' }])
  for (const name of ['__consumer_offsets', '_schemas', 'app-counts-changelog', `${dead}.sent-back`, dead, newName()])
    await expect(deadLetters.sendBack(dead, { origin: name })).rejects.toThrow('cannot be sent back')
  expect(await deadLetters.sendBack(dead, { origin })).toMatchObject({
    sent: 1,
    skipped: { otherOrigin: 1, noOrigin: 1 },
  })
  expect(await valuesOf(other)).toEqual([])
})

test('aborted dead letters, and those that arrive during a run, are not sent', async () => {
  const { origin, dead } = await failed(['a', 'b'])
  const aborting = client.producer({ transactionalId: newName() }).transaction(async (transaction) => {
    await transaction.send(letter(dead, origin, 'aborted'))
    throw new Error('abort')
  })
  await expect(aborting).rejects.toThrow('abort')
  let late: Promise<unknown> | undefined
  const onProgress = (): void => void (late ??= client.producer().send(letter(dead, origin, 'late')))
  await deadLetters.sendBack(dead, { origin, rate: 4, onProgress })
  await late
  expect(await valuesOf(origin)).toEqual(['a', 'b'])
})

test('a recreated dead letter topic is treated as a possible copy, whatever its timestamps, until its old progress is deleted', async () => {
  const { origin, dead } = await failed(['old'])
  await deadLetters.sendBack(dead, { origin })
  // Try timestamps both before and after the last `sendBack`. Even an old record can have a later timestamp: copying
  // the topic may have assigned a new one, or the clock may have been behind during that `sendBack`.
  for (const timestamp of [Date.now() - 600_000, Date.now() + 600_000]) {
    await admin.deleteTopic(dead)
    await admin.createTopic({ name: dead, partitions: 1 })
    await client.producer().send({ ...letter(dead, origin, 'new'), timestamp })
    await expect(deadLetters.sendBack(dead, { origin })).rejects.toThrow('recreated or copied')
  }
  expect((await deadLetters.list(dead)).sentUnknown).toMatch('recreated or copied')
  await admin.deleteTopic(`${dead}.sent-back`)
  await expect.poll(() => deadLetters.sendBack(dead, { origin }), { timeout: 60_000 }).toMatchObject({ rejected: null })
  expect(await valuesOf(origin)).toEqual(['old', 'new'])
})

/**
 * Builds a cluster with a migrated dead letter topic. Two dead letters are sent back from the old topic, which is then
 * mirrored up to offset `end`. Finally one new dead letter is written to the mirror.
 */
async function migrated(end: number): Promise<TestCluster> {
  const own = await createTestCluster({ acls: [], properties: QUICK_COORDINATORS, topics: { jobs: {}, old: {} } })
  const { client: root } = own
  const letters = (topic: string, values: string[]) => values.map((value) => letter(topic, 'jobs', value))
  await root.producer().sendAll(letters('old', ['a', 'b']))
  await root.deadLetters.sendBack('old', { origin: 'jobs' })
  for (const suffix of ['', '.sent-back']) {
    const { topicId } = await root.admin.describeTopic(`old${suffix}`)
    const configs = { 'mirror.source': `${topicId}:old${suffix}`, 'cleanup.policy': suffix ? 'compact' : 'delete' }
    await root.admin.createTopic({ name: `dead${suffix}`, partitions: 1, configs })
    const promoted = { 'mirror.promoted': 'true', 'mirror.promoted.offsets': String(suffix ? 1 : end) }
    await root.admin.alterTopicConfigs(`dead${suffix}`, promoted)
  }
  const bytes = { encode: (all: Uint8Array) => all, decode: (all: Uint8Array): Uint8Array => Buffer.from(all) }
  const formats = { key: bytes, value: bytes }
  for (const { key, value } of await own.records('old.sent-back', { count: 1, timeoutMs: 60_000, ...formats }))
    await root.producer().send({ topic: 'dead.sent-back', key, value })
  await root.producer().sendAll(letters('dead', [...['a', 'b'].slice(0, end), 'new']))
  return own
}

test('a new dead letter is sent back if a failover has lost the one that had its offset', async () => {
  await using own = await migrated(1)
  const send = () => own.client.deadLetters.sendBack('dead', { origin: 'jobs' })
  expect(await send()).toMatchObject({ sent: 1, skipped: { alreadySent: 1 } })
  expect(await send()).toMatchObject({ sent: 0, skipped: { alreadySent: 2 } })
})

test('a user who may not see that the topic was migrated is told the missing ACL, and is not advised to delete the progress', async () => {
  await using own = await migrated(2)
  const { connection: login } = await own.addApplication({
    kind: 'send-back',
    topics: ['jobs'],
    deadLetterTopic: 'dead',
  })
  await using user = createClient(login)
  const grant = '--topic dead --allow describe-configs'
  await expect(user.deadLetters.sendBack('dead', { origin: 'jobs' })).rejects.toThrow(grant)
  expect((await user.deadLetters.list('dead')).sentUnknown).toMatch(grant)
})

test('the progress has as many replicas as the dead letters, even if the default is one', async () => {
  const properties = { ...QUICK_COORDINATORS, 'default.replication.factor': '1', 'min.insync.replicas': '1' }
  await using own = await createTestCluster({ nodes: 2, properties })
  for (const name of ['jobs', 'dead']) await own.client.admin.createTopic({ name, replicationFactor: 2 })
  await own.client.producer().send(letter('dead', 'jobs', 'a'))
  await own.client.deadLetters.sendBack('dead', { origin: 'jobs' })
  expect((await own.client.admin.describeTopic('dead.sent-back')).partitions[0]?.replicas).toHaveLength(2)
})

test('a run whose clock is wrong says so, blames no record, and tries only once', async () => {
  const { origin, dead } = await failed(['a', 'b', 'c', 'd'], { 'message.timestamp.type': 'LogAppendTime' })
  await using ahead = createClientIn({ ...PROCESS, wallMs: () => Date.now() + 86_400_000 }, connection)
  await expect(ahead.deadLetters.sendBack(dead, { origin })).rejects.toMatchObject({
    fix: expect.stringContaining('clock'),
  })
  const aborted = await recordsOf(origin, { committedOnly: false })
  expect(new Set(aborted.map(({ value }) => value?.[0])).size).toBe(aborted.length)
  expect(await deadLetters.sendBack(dead, { origin })).toMatchObject({ sent: 4 })
})

test('a record for which a stream wrote a dead letter per error, as earlier releases do, is sent back once', async () => {
  const [origin, dead, timestamp] = [await newTopic(), await newTopic(), Date.now()]
  const ofStream = (value: string, offset: number, error: string): ProducerRecord => {
    const about = Object.entries({ step: 'price', error, topic: origin, partition: 0, offset })
    const headers = Object.fromEntries(about.map(([name, text]) => [`millrace-${name}`, `${text}`]))
    return { topic: dead, value, timestamp, headers }
  }
  const errors = ['left', 'right', 'right']
  const letters = errors.flatMap((error) => [ofStream('a', 0, error), ofStream('b', 1, error)])
  // The origin topic was recreated, so the same offset now refers to a different record.
  await client.producer().sendAll([...letters, ofStream('c', 0, 'left')])
  for (const dryRun of [true, false])
    expect(await deadLetters.sendBack(dead, { origin, cause: 'right', dryRun })).toMatchObject({
      sent: 2,
      skipped: { alreadySent: 2 },
    })
  expect(await deadLetters.list(dead)).toMatchObject({ sent: 6, waiting: 1 })
  expect(await deadLetters.sendBack(dead, { origin, at: { partition: 0, offset: 5 } })).toMatchObject({ sent: 0 })
  await deadLetters.sendBack(dead, { origin })
  expect(await valuesOf(origin)).toEqual(['a', 'b', 'c'])
})

test('progress that can expire, has lost records or was deleted stops a run, but not a list', async () => {
  const { origin, dead } = await failed(['a'])
  const progress = `${dead}.sent-back`
  const run = (): Promise<unknown> => deadLetters.sendBack(dead, { origin }).catch((error: Error) => error.message)
  await run()
  await recordsOf(progress)
  await admin.alterTopicConfigs(progress, { 'cleanup.policy': 'delete' })
  await expect.poll(run, { timeout: 60_000 }).toMatch('its records expire')
  await expect.poll(() => admin.deleteRecords(progress, 0, -1), { timeout: 60_000 }).toBeGreaterThan(0)
  expect(await run()).toMatch('has lost records')
  expect(await deadLetters.list(dead)).toMatchObject({ total: 1, sentUnknown: expect.stringContaining('lost') })
  await admin.deleteTopic(progress)
  await expect.poll(run, { timeout: 60_000 }).toMatch('was deleted')
  expect(await valuesOf(origin)).toEqual(['a'])
})

test('a read that retention overtakes fails, and says to run it again', async () => {
  const { dead } = await failed(['a', 'b', 'c'])
  let deleting: Promise<unknown> | undefined
  const connect: ClientWorld['connect'] = (to, tls, handler) => {
    const socket = PROCESS.connect(to, tls, handler)
    const write: typeof socket.write = (parts, written) => {
      const isFetch = Buffer.concat(parts).readInt16BE(4) === 1
      if (isFetch) deleting ??= admin.deleteRecords(dead, 0, 2)
      void Promise.resolve(deleting).then(() => socket.write(parts, written))
    }
    return { write, destroy: () => socket.destroy() }
  }
  await using slow = createClientIn({ ...PROCESS, connect }, connection)
  await expect(slow.deadLetters.list(dead)).rejects.toMatchObject({ fix: expect.stringMatching(/^Run again/) })
  expect(await slow.deadLetters.list(dead)).toMatchObject({ total: 1 })
})

test('a list says what it has not read, and fails if its client is closed', async () => {
  const { dead } = await failed(['a', 'b', 'c'])
  expect(await deadLetters.list(dead, { last: 2 })).toMatchObject({ total: 2, unread: 1 })
  expect(await deadLetters.list(dead, { since: Date.now() + 1 })).toMatchObject({ total: 0 })
  await expect(deadLetters.list(dead, { signal: AbortSignal.abort() })).rejects.toThrow('aborted')
  const closing = createClient(connection)
  const listing = closing.deadLetters.list(dead)
  await closing.close()
  await expect(listing).rejects.toThrow('closed')
})

test('the documented ACLs suffice, and nothing is sent without the permission to write to the origin', async () => {
  const authorizer = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ada',
  }
  await using secured = await createTestCluster({
    users: { ada: 'p', bob: 'p' },
    topics: { jobs: {}, dead: {} },
    properties: { ...QUICK_COORDINATORS, ...authorizer },
  })
  const sasl = { mechanism: 'PLAIN', username: 'bob', password: 'p' } as const
  await using bob = createClient({ bootstrap: secured.bootstrap, tls: { ca: secured.ca ?? '' }, sasl })
  const allow = (resourceName: string, operation: NewAcl['operation'], more: Partial<NewAcl> = {}): Promise<unknown> =>
    secured.client.admin.acls.create([
      { principal: 'User:bob', resourceType: 'topic', resourceName, operation, ...more },
    ])
  await secured.client.producer().send(letter('dead', 'jobs', 'a'))

  await allow('dead', 'read')
  expect(await bob.deadLetters.list('dead')).toMatchObject({
    waiting: 1,
    sentUnknown: expect.stringContaining('dead.sent-back'),
  })
  for (const operation of ['read', 'write', 'create'] as const) await allow('dead.sent-back', operation)
  await allow('dead.sent-back.', 'write', { resourceType: 'transactional-id', patternType: 'prefixed' })
  await allow('jobs', 'describe')
  await expect(bob.deadLetters.sendBack('dead', { origin: 'jobs' })).rejects.toThrow('--allow describe-configs')
  const options = { origin: 'jobs', overwrite: true, allGroups: true }
  await expect(bob.deadLetters.sendBack('dead', options)).rejects.toMatchObject({
    codeName: 'TOPIC_AUTHORIZATION_FAILED',
  })
  await allow('jobs', 'write')
  expect(await bob.deadLetters.sendBack('dead', options)).toMatchObject({ sent: 1, compacted: null })
})

test('a run that another one overtakes after its scan sends nothing twice', async () => {
  const { origin, dead } = await failed(['a', 'b'])
  let overtaking: Promise<unknown> | undefined
  const connect: ClientWorld['connect'] = (to, tls, handler) => {
    const socket = PROCESS.connect(to, tls, handler)
    return {
      write: (parts, written) => void Promise.resolve(overtaking).then(() => socket.write(parts, written)),
      destroy: () => socket.destroy(),
    }
  }
  await using slow = createClientIn({ ...PROCESS, connect }, connection)
  const onProgress = (): void => void (overtaking ??= deadLetters.sendBack(dead, { origin }))
  expect(await slow.deadLetters.sendBack(dead, { origin, onProgress })).toMatchObject({
    sent: 0,
    skipped: { alreadySent: 2 },
  })
  expect(await valuesOf(origin)).toEqual(['a', 'b'])
})

/**
 * Sends dead letters back with a client that permanently loses its connections after `requests` requests, as if it were
 * killed.
 */
async function sendBackUntilKilled(requests: number, dead: string, options: SendBackOptions): Promise<unknown> {
  const killed = Promise.withResolvers<void>()
  let left = requests
  const connect: ClientWorld['connect'] = (to, tls, handler) => {
    const socket = PROCESS.connect(to, tls, {
      room: () => handler.room(),
      opened: () => handler.opened(),
      failed: (error) => handler.failed(error),
      closed: () => handler.closed(),
      take: (chunk) => (left > 0 ? handler.take(chunk) : undefined),
    })
    const write: typeof socket.write = (parts, written) => {
      if (left-- > 0) socket.write(parts, written)
      if (left <= 0) killed.resolve()
    }
    return { write, destroy: () => socket.destroy() }
  }
  const killable = createClientIn({ ...PROCESS, connect }, connection)
  try {
    return await Promise.race([killable.deadLetters.sendBack(dead, options), killed.promise])
  } finally {
    void killable.close({ timeoutMs: 0 })
  }
}

const HEADERS_OF_WRITERS = [
  ['__connect.errors.topic', '__connect.errors.exception.message'],
  ['__dlq.errors.topic', '__dlq.errors.message'],
  ['kafka_dlt-original-topic', 'kafka_dlt-exception-message'],
  ['millrace-topic', 'millrace-error'],
] as const

test.for([1, 2, 3])(
  'filters, kills, repeats and concurrent runs send each dead letter once (seed %i)',
  async (seed) => {
    let draws = 0
    const below = (limit: number): number =>
      createHash('sha256').update(`${seed}/${draws++}`).digest().readUInt32BE() % limit
    const pick = <T>(from: readonly T[]): T => from[below(from.length)] as T
    const [origins, dead] = [[await newTopic(), await newTopic()], await newTopic(2)]
    const causes = ['timeout', 'invalid', 'missing']
    const producer = client.producer()
    const written: { value: string; origin: string; cause: string }[] = []
    let total = 0
    /**
     * The expected results. Dead letters in `due` must be sent back, because a completed run selected them. Those in
     * `allowed` may be sent back, because some run selected them, even if it did not complete.
     */
    const [due, allowed] = [new Set<string>(), new Set<string>()]

    const write = (): Promise<unknown> => {
      const one = { value: `${written.length}`, origin: pick(origins), cause: pick(causes) }
      const [originHeader, messageHeader] = pick(HEADERS_OF_WRITERS)
      const isOfStream = originHeader === 'millrace-topic'
      const positionHeaders = isOfStream ? { 'millrace-partition': '0', 'millrace-offset': one.value } : {}
      const headers = { [originHeader]: one.origin, [messageHeader]: one.cause, ...positionHeaders }
      const record = { topic: dead, partition: below(2), value: one.value, timestamp: Date.now(), headers }
      const copies = isOfStream ? 1 + below(3) : 1
      written.push(one)
      total += copies
      return Promise.all(Array.from({ length: copies }, () => producer.send(record)))
    }
    const run = async (): Promise<void> => {
      const options = { origin: pick(origins), cause: pick([...causes, undefined]), rate: pick([20, 1_000, undefined]) }
      const selected = written.filter(
        ({ origin, cause }) => origin === options.origin && cause === (options.cause ?? cause),
      )
      for (const { value } of selected) allowed.add(value)
      const result = await sendBackUntilKilled(
        pick([Number.POSITIVE_INFINITY, 25 + below(40), 25 + below(40)]),
        dead,
        options,
      ).catch((error: Error) => {
        if (!error.message.startsWith('Another run has started')) throw error
      })
      if (result !== undefined) for (const { value } of selected) due.add(value)
    }
    const delivered = async (): Promise<string[]> => (await Promise.all(origins.map(valuesOf))).flat()

    const transactionalId = `${dead}.sent-back.${(await admin.describeTopic(dead)).topicId}`
    // Fencing simulates the timeout of a transaction that a killed run left open.
    const expire = (): Promise<unknown> => admin.transactions.fenceProducers([transactionalId])
    for (let round = 0; round < 8; round++) {
      await Promise.all(Array.from({ length: 5 + below(20) }, write))
      const runs = Promise.all(Array.from({ length: 1 + below(3) }, run))
      while ((await Promise.race([runs, sleep(5_000, 'stuck', { ref: false })])) === 'stuck')
        if (
          (await admin.transactions.list({ states: ['Ongoing'] })).some(
            (listing) => listing.transactionalId === transactionalId,
          )
        )
          await expire()
    }
    await expire()
    const sent = await delivered()
    expect([...due].filter((value) => !sent.includes(value))).toEqual([])
    expect(sent.filter((value) => !allowed.has(value))).toEqual([])

    for (const origin of origins) {
      await deadLetters.sendBack(dead, { origin })
      const expected = written.filter((entry) => entry.origin === origin).map(({ value }) => value)
      expect((await valuesOf(origin)).toSorted()).toEqual(expected.toSorted())
    }
    expect(await deadLetters.list(dead)).toMatchObject({ sent: total, waiting: 0 })
  },
)
