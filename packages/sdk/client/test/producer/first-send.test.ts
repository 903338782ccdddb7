import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import { customSasl } from '../../src/index.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import { ShareModel } from '../queue/share-model.ts'

const RECORD = { topic: TOPIC, partition: 0, value: 'x' }

/**
 * A stand-in for SCRAM with two messages. Real SCRAM derives its key on another thread, which virtual time would not
 * wait for.
 */
const sasl = customSasl({
  mechanism: 'TWO-STEP',
  async *exchange() {
    yield Buffer.from('first')
    yield Buffer.from('final')
  },
})

it.each([
  { bootstrap: 'model:1', idempotent: true, roundTrips: 6, connections: 1 },
  { bootstrap: 'model:1', idempotent: false, roundTrips: 6, connections: 1 },
  { bootstrap: 'model:2', idempotent: true, roundTrips: 10, connections: 2 },
  { bootstrap: 'balancer:1', idempotent: true, roundTrips: 10, connections: 2 },
])('the first send via $bootstrap takes $roundTrips round trips (idempotent: $idempotent)', async (row) => {
  const model = new ShareModel({ brokers: 2 })
  for (const broker of [1, 2]) model.delaysMs.set(broker, 50)
  const client = model.client({ bootstrap: [row.bootstrap], sasl })
  const producer = client.producer({ idempotent: row.idempotent, lingerMs: 0 })
  const sentMs = await model.time.within(
    5_000,
    producer.send(RECORD).then(() => model.time.nowMs),
  )
  expect(model.links.size).toBe(row.connections)
  // Subtract the connection setup, which takes half a round trip (50 ms) in the model.
  expect((sentMs - 50 * row.connections) / 100).toBe(row.roundTrips)
  await model.time.within(5_000, Promise.all([client.metadata(TOPIC, { refresh: true }), producer.close()]))
})

it('a producer does not take over a connection that has been silent', async () => {
  const model = new ShareModel()
  const client = model.client()
  await model.time.within(1_000, client.metadata(TOPIC))
  await model.pass(10_000)
  await model.time.within(1_000, client.producer({ idempotent: false }).send(RECORD))
  expect(model.links.size).toBe(2)
})

it.each([
  ['the outage ends', 0],
  ['the outage goes on after the metadata', ErrorCode.NOT_ENOUGH_REPLICAS],
])('records that wait for their first metadata have their own deadlines when %s', async (_, produceError) => {
  const model = new ShareModel()
  model.errors.set('Metadata', ErrorCode.REQUEST_TIMED_OUT)
  const producer = model.client({ retryTimeoutMs: 1_000 }).producer({ deliveryTimeoutMs: 30_000 })
  const send = (): Promise<string> => producer.send(RECORD).then(() => 'sent', String)
  const results = [send()]
  await model.pass(15_000)
  results.push(send())
  if (produceError !== 0) model.errors.set('Produce', produceError).delete('Metadata')
  await model.pass(20_000)
  model.errors.clear()
  expect(await model.time.within(5_000, Promise.all(results))).toEqual([
    expect.stringMatching(/deliveryTimeoutMs.*last error/),
    'sent',
  ])
})

it.each([
  ['a new partition', { ...RECORD, partition: 1 }],
  ['the target of its schedule', { ...RECORD, partition: 1, deliverAfter: 1_000 }],
])('a record waits beyond retryTimeoutMs for %s', async (_, record) => {
  const model = new ShareModel()
  const producer = model.client({ retryTimeoutMs: 1_000 }).producer({ deliveryTimeoutMs: 20_000 })
  await model.time.within(1_000, producer.send(RECORD))
  model.errors.set('Metadata', ErrorCode.REQUEST_TIMED_OUT)
  await expect(model.time.within(21_000, producer.send(record))).rejects.toMatchObject({ maybeWritten: false })
  expect(model.time.nowMs).toBeGreaterThan(18_000)
})

it('a signal withdraws a record whose object was reused for another topic', async () => {
  const model = new ShareModel()
  const [record, aborting] = [{ ...RECORD }, new AbortController()]
  const sent = model.client().producer({ lingerMs: 5_000 }).send(record, { signal: aborting.signal })
  record.topic = 'other'
  await model.pass(1_000)
  aborting.abort()
  await expect(model.time.within(10_000, sent)).rejects.toMatchObject({ name: 'AbortError' })
})

class Entity {
  readonly id = 1

  constructor() {
    Object.defineProperty(this, 'customer', { enumerable: true, get: () => expect.unreachable('not loaded') })
  }
}

/** A value whose getter returns a different result on each call, as if it read the clock. */
class Ticket {
  readonly #id = 'ticket'
  #reads = 0

  get reads(): number {
    return this.#reads++
  }

  toString(): string {
    return this.#id
  }
}

class Link {
  readonly next: Link | null

  constructor(next: Link | null) {
    this.next = next
  }
}

function cycle(): object {
  const order = { lines: [] as object[] }
  order.lines.push({ order }, { order })
  return order
}

it.each<[string, () => unknown]>([
  ['a cycle', cycle],
  ['a getter that throws', () => new Entity()],
  ['a plain getter that throws', () => Object.setPrototypeOf(new Entity(), Object.prototype)],
  ['a method that reads a private field', () => new Ticket()],
  [
    'a long chain of references',
    () => Array.from({ length: 20_000 }).reduce<Link | null>((next) => new Link(next), null),
  ],
])('a value with %s is sent when its format has loaded its schema', async (_, create) => {
  const model = new ShareModel()
  const format = {
    encode: (value: unknown) => Buffer.from(String(value)),
    decode: String,
    prepareEncode: () => model.sleep(10),
  }
  const producer = model.client().producer<string, unknown>({ value: format })
  const sent = producer.send({ ...RECORD, value: create() }).catch(String)
  await model.time.within(1_000, producer.flush())
  expect(await sent).toMatchObject({ offset: 0 })
})
