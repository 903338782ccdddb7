import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import {
  Admin,
  Client,
  Consumer,
  type ConsumerPosition,
  createClient,
  Producer,
  type ProducerRecord,
} from '../src/index.ts'
import { FakeCluster } from './fake-cluster.ts'

const BOOTSTRAP = { bootstrap: ['127.0.0.1:1'] }
const TOPIC = 'orders'

let warnings: string[]

beforeEach(() => {
  warnings = []
  vi.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(String(message)))
})

afterEach(() => {
  vi.restoreAllMocks()
})

/** Casts a value to `any`, to test calls that TypeScript would reject. */
// eslint-disable-next-line typescript/no-explicit-any -- the tests need calls that the types forbid
const loose = (value: unknown) => value as any

const { admin } = createClient(BOOTSTRAP)
const client = createClient(BOOTSTRAP)

describe('a wrong argument', () => {
  it.each([
    [
      "createClient needs options, as in createClient({ bootstrap: ['127.0.0.1:9092'] }), not undefined",
      () => createClient(loose(undefined)),
    ],
    [
      'createClient: bootstrap must be a list of addresses, such as ["127.0.0.1:9092"], not "127.0.0.1:9092"',
      () => createClient(loose({ bootstrap: '127.0.0.1:9092' })),
    ],
    ['"127.0.0.1" is not host:port', () => createClient({ bootstrap: ['127.0.0.1'] })],
    ['the list of broker addresses is empty', () => createClient({ bootstrap: [] })],
    [
      'createClient: retryTimeoutMs must be a number of at least 0, not "5"',
      () => createClient(loose({ ...BOOTSTRAP, retryTimeoutMs: '5' })),
    ],
    [
      'createClient: connectTimeoutMs must be a number of at least 1, not NaN',
      () => createClient(loose({ ...BOOTSTRAP, connectTimeoutMs: Number.NaN })),
    ],
    ['client.producer needs an options object, not null', () => client.producer(loose(null))],
    ['client.producer: acks must be "all", 1 or 0, not -1', () => client.producer(loose({ acks: -1 }))],
    ['client.producer: idempotent requires acks "all", not 1', () => client.producer({ acks: 1, idempotent: true })],
    [
      'client.producer: compression must be "none", "gzip", "snappy", "lz4" or "zstd", not "brotli"',
      () => client.producer(loose({ compression: 'brotli' })),
    ],
    [
      "client.consumer needs options, as in client.consumer({ assign: [{ topic: 'orders' }] }), not undefined",
      () => client.consumer(loose(undefined)),
    ],
    [
      `client.consumer: assign must be a list, such as [{ topic: 'orders' }], not "orders"`,
      () => client.consumer(loose({ assign: TOPIC })),
    ],
    [
      `client.consumer: assign[0] must be an object such as { topic: 'orders' }, not "orders"`,
      () => client.consumer(loose({ assign: [TOPIC] })),
    ],
    [
      'client.consumer: assign[0].from must be "earliest", "latest", { offset } or { timestamp }, not an object of class Date',
      () => client.consumer(loose({ assign: [{ topic: TOPIC, from: new Date() }] })),
    ],
    [
      'client.consumer: assign[0].from.offset must be an integer of at least 0, not -5',
      () => client.consumer({ assign: [{ topic: TOPIC, from: { offset: -5 } }] }),
    ],
    ['Do not create this class with "new": use createClient({ bootstrap }).', () => new Client(loose(BOOTSTRAP))],
    ['Do not create this class with "new": use client.producer().', () => new Producer(loose(BOOTSTRAP))],
    [
      'Do not create this class with "new": use client.consumer({ assign }).',
      () => new Consumer(loose(BOOTSTRAP), { assign: [] }),
    ],
    ['Do not create this class with "new": use client.admin.', () => new Admin(loose(BOOTSTRAP))],
  ] as const)('%s', (message, call) => {
    expect(call).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID', message }) as Error)
  })

  it.each([
    [
      `admin.createTopic: topic must be a topic, as in { name: 'orders', partitions: 6 }, not "orders"`,
      () => admin.createTopic(loose(TOPIC)),
    ],
    [
      'admin.createTopic: topic.name is missing; it must be a string. topic.topic has no effect: use name.',
      () => admin.createTopic(loose({ topic: TOPIC })),
    ],
    [
      'admin.createTopic: topic.configs."retention.ms" must be a string, not 5',
      () => admin.createTopic(loose({ name: TOPIC, configs: { 'retention.ms': 5 } })),
    ],
    [
      'admin.deleteTopic: topic is missing; it must be the name of a topic, or { topicId }',
      () => admin.deleteTopic(loose(undefined)),
    ],
    ['admin.createPartitions: total must be an integer, not "6"', () => admin.createPartitions(TOPIC, loose('6'))],
    [
      'admin.reassign: moves[0].replicas[0] must be an integer, not "1"',
      () => admin.reassign(TOPIC, loose([{ partition: 0, replicas: ['1'] }])),
    ],
    ['admin.reassignments: topic must be a string, not 5', () => admin.reassignments(loose(5))],
    [
      'admin.describeTopic: topic must be the name of a topic, or { topicId }, not a list',
      () => admin.describeTopic(loose([TOPIC])),
    ],
    ['admin.topicConfigs: name must be a string, not an object', () => admin.topicConfigs(loose({}))],
    ['admin.brokerConfigs: id must be an integer, not "1"', () => admin.brokerConfigs(loose('1'))],
    [
      'admin.alterTopicConfigs: changes must be an object of settings, not an empty list',
      () => admin.alterTopicConfigs(TOPIC, loose([])),
    ],
    ['admin.waitForBrokers: count must be a number of at least 0, not "3"', () => admin.waitForBrokers(loose('3'))],
    ['admin.offsets: partition is missing; it must be an integer', () => admin.offsets(TOPIC, loose(undefined))],
    [
      'admin.partitionOffsets: at must be "earliest", "latest", "last-stable", "log-end", "max-timestamp", "earliest-local", "latest-tiered", "earliest-pending-upload" or { timestamp }, not "first"',
      () => admin.partitionOffsets([{ topic: TOPIC, partition: 0 }], loose('first')),
    ],
    [
      'admin.offsetsAt: timestamp must be an integer of at least 0, not an object of class Date',
      () => admin.offsetsAt(TOPIC, loose(new Date())),
    ],
    [
      'admin.deleteRecords: before is missing; it must be an integer',
      () => admin.deleteRecords(TOPIC, 0, loose(undefined)),
    ],
    [
      'admin.groups.describe: groupIds must be a list of group ids, not "billing"',
      () => admin.groups.describe(loose('billing')),
    ],
    ['admin.groups.offsets: groupId must be a string, not null', () => admin.groups.offsets(loose(null))],
    [
      'admin.groups.alterOffsets: offsets[0].offset must be an integer of at least 0, not -1',
      () => admin.groups.alterOffsets('billing', [{ topic: TOPIC, partition: 0, offset: -1 }]),
    ],
    [
      'admin.groups.deleteOffsets: partitions must be a list of { topic, partition }, not "orders"',
      () => admin.groups.deleteOffsets('billing', loose(TOPIC)),
    ],
    [
      "admin.acls.delete: filters[0] must be a filter with at least one value; { resourceType: 'any' } selects all ACLs, not an object",
      () => admin.acls.delete([loose({ principal: undefined })]),
    ],
    [
      'admin.listTopics: options.timeoutMs must be a number of at least 0, not "5"',
      () => admin.listTopics({ timeoutMs: loose('5') }),
    ],
    ['admin.groups.delete: groupId must be a string, not a list', () => admin.groups.delete(loose(['billing']))],
    [
      'producer.sendAll needs a list of records, not an object',
      () => client.producer().sendAll(loose({ topic: TOPIC, value: 'x' })),
    ],
    [
      'consumer.seek needs an object with topic and partition, not "orders"',
      () => client.consumer({ assign: [] }).seek(loose(TOPIC), 'latest'),
    ],
  ] as const)('%s (a rejection, before anything is connected)', async (message, call) => {
    await expect(call()).rejects.toMatchObject({ code: 'CONFIG_INVALID', message })
  })

  it.each([
    [undefined, "producer.send needs a record, as in { topic: 'orders', value: 'x' }, not undefined"],
    [{ value: 'x' }, 'producer.send: topic is missing; it must be a topic name'],
    [
      { topic: TOPIC, msg: 'x' },
      'producer.send: value is missing; it must be a string, bytes or null. msg has no effect: use value.',
    ],
    [
      { topic: TOPIC, messages: [] },
      'producer.send: value is missing; it must be a string, bytes or null. messages has no effect: send takes one record; for several, use sendAll([{ topic, value }]).',
    ],
    [
      { topic: TOPIC, valeu: 'x' },
      'producer.send: value is missing; it must be a string, bytes or null. valeu has no effect: did you mean value?',
    ],
    [{ topic: TOPIC, value: { id: 1 } }, 'producer.send: value must be a string, bytes or null, not an object'],
    [
      { topic: TOPIC, value: Promise.resolve('x') },
      'producer.send: value must be a string, bytes or null, not an object of class Promise',
    ],
    [
      { topic: TOPIC, value: 'x', headers: new Map([['a', '1']]) },
      'producer.send: headers must be an object of names and values, or a list of { key, value }, not an object of class Map',
    ],
    [
      { topic: TOPIC, value: 'x', headers: [['a', '1']] },
      'producer.send: headers[0] must be a header, { key, value }, not a list',
    ],
    [
      { topic: TOPIC, value: 'x', headers: { a: ['1'] } },
      'producer.send: headers.a must be a string, bytes or null, not a list',
    ],
  ])('in the record %j rejects with TypeError, for the first record and for later ones', async (record, message) => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer()
    await expect(producer.send(loose(record))).rejects.toEqual(new TypeError(message))
    await producer.send({ topic: TOPIC, value: 'fine' })
    await expect(producer.send(loose(record))).rejects.toEqual(new TypeError(message))
  })
})

it('PLAINTEXT as tls or sasl means none', async () => {
  await using cluster = await FakeCluster.start()
  const { admin } = cluster.client({ tls: loose('PLAINTEXT'), sasl: loose('PLAINTEXT') })
  expect(await admin.listTopics()).toEqual([])
})

describe('an unknown option', () => {
  it.each([
    { ssl: true },
    { ssl: { ca: 'x' } },
    { 'security.protocol': 'SASL_SSL' },
    { 'ssl.ca.location': '/etc/ca.pem' },
    { socketFactory: () => undefined },
  ])('is refused if it requires encryption or authentication: %o', (option) => {
    expect(() => createClient({ ...BOOTSTRAP, ...option })).toThrow(
      /is not supported: the options for TLS and authentication are tls and sasl/,
    )
  })

  it('causes one warning that names the right option', () => {
    const options = { ...BOOTSTRAP, connectionTimeout: 5, clientID: 'me', colour: 'red', ssl: false, sasl: undefined }
    for (let times = 0; times < 2; times++) createClient(options)
    expect(warnings).toEqual([
      'createClient: connectionTimeout has no effect: use connectTimeoutMs.',
      'createClient: clientID has no effect: did you mean clientId?',
      'createClient: colour has no effect: there is no such option.',
      'createClient: ssl has no effect: use tls.',
    ])
    const position: ConsumerPosition[] = [{ topic: TOPIC, partition: 0, offset: 5 }]
    const reading = { assign: position, groupId: 'billing' }
    client.consumer(reading)
    expect(warnings.slice(4)).toEqual([
      'client.consumer: assign[0].offset has no effect: write from: { offset }.',
      'client.consumer: groupId has no effect: to read as a member of a group, use group and topics instead of assign.',
    ])
  })

  it('is named in the error about a missing one', () => {
    expect(() => createClient(loose({ brokers: ['127.0.0.1:1'] }))).toThrow(
      'bootstrap is missing; it must be a list of addresses, such as ["127.0.0.1:9092"]. brokers has no effect: use bootstrap.',
    )
  })

  it('is allowed on a record, but causes a warning if it is similar to a known one', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    interface Order extends ProducerRecord {
      readonly id: number
      readonly offset: number
    }
    const order: Order = { topic: TOPIC, value: 'x', id: 5, offset: 7 }
    await cluster.client().producer().send(order)
    expect(warnings).toEqual([])
    const misspelt = { topic: TOPIC, value: 'x', header: { a: '1' } }
    await cluster.client().producer().sendAll([misspelt, misspelt])
    expect(warnings).toEqual(['producer.send: header has no effect: did you mean headers?'])
  })
})

it('undefined options have their defaults', () => {
  const options = { ...BOOTSTRAP, clientId: undefined, connectTimeoutMs: undefined, ssl: undefined }
  expect(createClient(loose(options))).toBeInstanceOf(Client)
  expect(warnings).toEqual([])
})

it('close works with a wrong option', async () => {
  const producer = client.producer()
  await producer.close(loose({ timeoutMs: 'soon' }))
  expect(warnings).toEqual(['producer.close: timeoutMs must be a number of at least 0, not "soon"'])
  await expect(producer.send({ topic: TOPIC, value: 'x' })).rejects.toThrow('the producer was closed')
})
