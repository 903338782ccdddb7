// golden.json holds dead letters that were recorded on Apache Kafka 4.4.0. All come from the record at offset 1 of
// partition 1 of `orders`, which was made to fail in these systems:
//
// - Spring for Apache Kafka 4.1.3, with the default `DeadLetterPublishingRecoverer`. For `springTwice`, the record
//   failed a second time in the topic `orders-retry`.
// - Kafka Connect 4.4.0, in the `JsonConverter` of a sink with `errors.deadletterqueue.context.headers.enable=true`.
// - Share groups that rejected the record, with and without `errors.deadletterqueue.copy.record.enable`, and a share
//   group that released it five times.
//
// Each character is a byte (Latin-1). Stack traces are cut after two lines.
import { retryTopic } from '@millrace/protocol'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { Causes } from '../../src/dead-letters/causes.ts'
import { parseDeadLetter, headersToSend } from '../../src/dead-letters/headers.ts'
import type { DeadLetter } from '../../src/dead-letters/types.ts'

type Pairs = readonly (readonly [string, string | null])[]
type Stored = { readonly key: string | null; readonly value: string | null; readonly headers: Pairs }
type Name = 'spring' | 'springTwice' | 'kafkaConnect' | 'shareCopy' | 'shareBare' | 'shareExhausted'

const GOLDEN = JSON.parse(readFileSync(new URL('golden.json', import.meta.url), 'utf8')) as Record<Name, Stored>
const OWN: Pairs = [
  ['trace', 'a'],
  ['trace', '\xc3('],
  ['empty', ''],
  ['none', null],
]
const FROM_ORDERS = { origin: 'orders', originPartition: 1, originOffset: 1 }

const bytes = (text: string | null): Buffer | null => (text === null ? null : Buffer.from(text, 'latin1'))
const headersOf = (pairs: Pairs) => pairs.map(([key, value]) => ({ key, value: bytes(value) }))
const read = ({ key = null, value = 'v', headers = [] }: Partial<Stored>): DeadLetter =>
  parseDeadLetter({
    topic: 'dead',
    partition: 0,
    offset: 0,
    timestamp: 1,
    key: bytes(key),
    value: bytes(value),
    headers: headersOf(headers),
  })
const failedWith = (message: string): DeadLetter =>
  read({
    headers: [
      ['__connect.errors.topic', 'orders'],
      ['__connect.errors.exception.message', message],
    ],
  })

test("Spring's dead letter has binary numbers, and its error is the cause of the listener's exception", () => {
  expect(read(GOLDEN.spring)).toMatchObject({
    ...FROM_ORDERS,
    writer: 'spring',
    failedIn: 'billing',
    error: 'java.lang.IllegalStateException',
    message: 'Listener failed; no customer 17',
    state: 'waiting',
    headers: headersOf(OWN),
  })
})

test('for a record that failed twice in Spring, only the second failure is read and its headers removed', () => {
  expect(read(GOLDEN.springTwice)).toMatchObject({
    origin: 'orders-retry',
    originPartition: 0,
    originOffset: 0,
    failedIn: 'billing-retry',
    error: 'java.lang.IllegalArgumentException',
    headers: headersOf(GOLDEN.springTwice.headers.slice(0, 10)),
  })
})

test("Kafka Connect's dead letter names its connector", () => {
  expect(read(GOLDEN.kafkaConnect)).toMatchObject({
    ...FROM_ORDERS,
    writer: 'connector',
    failedIn: 'search-index',
    error: 'org.apache.kafka.connect.errors.DataException',
    headers: headersOf(OWN),
  })
})

test("a share group's dead letter has a payload only if the group copies records, and never the original headers", () => {
  const common = { ...FROM_ORDERS, writer: 'share-group', headers: [] }
  expect(read(GOLDEN.shareCopy)).toMatchObject({ ...common, state: 'waiting', message: 'Offset rejected by client.' })
  expect(read(GOLDEN.shareExhausted)).toMatchObject({ ...common, state: 'waiting', attempts: 5 })
  expect(read(GOLDEN.shareBare)).toMatchObject({ ...common, state: 'no-payload', failedIn: 'bare' })
})

test('the newest failure is read, whichever writers came before it', () => {
  const written = [GOLDEN.spring, GOLDEN.kafkaConnect, GOLDEN.shareCopy]
  for (const earlier of written)
    for (const newest of written) {
      const added = newest.headers.filter(([key]) => !OWN.some(([own]) => own === key))
      const letter = read({ ...newest, headers: [...earlier.headers, ...added] })
      expect(letter).toEqual({ ...read(newest), headers: headersOf(earlier.headers) })
    }
})

test("a stream's dead letter drops its substitute key, and may lack its payload or origin", () => {
  const step: Pairs = [
    ['millrace-step', 'parse'],
    ['millrace-error', 'bad'],
  ]
  const headers: Pairs = [...step, ['millrace-topic', 'orders'], ['millrace-partition', '1'], ['millrace-offset', '1']]
  expect(read({ key: 'orders-1-1', headers })).toMatchObject({
    ...FROM_ORDERS,
    writer: 'stream',
    key: null,
    state: 'waiting',
  })
  expect(read({ value: null, headers: [...headers, ['millrace-missing', 'too large']] }).state).toBe('no-payload')
  expect(read({ headers: step }).state).toBe('no-origin')
  const keyTopics: Pairs = [
    ['millrace-key-topic', 'orders'],
    ['millrace-key-topic', 'refunds'],
  ]
  expect(read({ headers: [...step, ...keyTopics] })).toEqual(read({ headers: step }))
})

test('a record without known headers has no origin, and malformed numbers are unknown', () => {
  expect(read({ headers: OWN })).toMatchObject({ writer: null, state: 'no-origin', headers: headersOf(OWN) })
  const headers: Pairs = [
    ['kafka_dlt-original-partition', '\xff\xff\xff\xff'],
    ['kafka_dlt-original-offset', 'x'],
  ]
  expect(read({ headers })).toMatchObject({ originPartition: null, originOffset: null })
})

test('one header counts how many times a record was sent back', () => {
  const letter = read({ headers: [...OWN, ['millrace-sent-back', '2'], ['__connect.errors.topic', 'orders']] })
  expect(headersToSend(letter)).toEqual(headersOf([...OWN, ['millrace-sent-back', '3']]))
})

test('messages that differ only in numbers and ids have the same cause', () => {
  const { cause } = failedWith('no customer 17')
  for (const id of ['4711', 'c9f', 'aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeeee'])
    expect(failedWith(`no customer ${id}`).cause).toBe(cause)
  expect(failedWith('no product 17').cause).not.toBe(cause)
})

test('dead letters beyond 1,000 causes are counted but not grouped', () => {
  const causes = new Causes()
  for (let at = 0; at < 1_005; at++) causes.add({ ...failedWith('x'.repeat(600)), cause: `${at}` })
  const summary = causes.summary()
  expect(summary).toMatchObject({ total: 1_005, waiting: 1_005, ungrouped: 5, causes: { length: 1_000 } })
  expect(summary.causes[0]?.message).toHaveLength(501)
})

test.each([
  ['cannot mail ada@example.com.', "cannot mail b.o'neil+7@mail.example.org."],
  ['unknown country "DE"', 'unknown country "the \\"Moon\\""'],
  ["can't find 'Ada' in `people`", "can't find 'O'Neil' in `staff`"],
  [`invalid "${'a'.repeat(3_000)}"`, 'invalid "b"'],
])('messages that differ only in an e-mail address or a quoted value have the same cause (%#)', (one, other) => {
  expect(failedWith(one).cause).toBe(failedWith(other).cause)
})

test('text between apostrophes still distinguishes causes', () => {
  expect(failedWith("can't read, won't retry").cause).not.toBe(failedWith("can't write, won't retry").cause)
})

test("a dead letter of Spring's retry topics returns to the main topic, without its used attempts", () => {
  const hop = (topic: string, attempt: string): Pairs => [
    ['kafka_exception-fqcn', 'ListenerExecutionFailedException'],
    ['kafka_exception-message', `failed in ${topic}`],
    ['kafka_original-topic', topic],
    ['kafka_dlt-original-consumer-group', `${topic}-group`],
    ['retry_topic-attempts', `\0\0\0${attempt}`],
    ['retry_topic-backoff-timestamp', '\x01'],
  ]
  expect(read({ headers: [...OWN, ...hop('pay', '\x02'), ...hop('pay-retry', '\x03')] })).toMatchObject({
    writer: 'spring',
    origin: 'pay',
    failedIn: 'pay-group',
    message: 'failed in pay-retry',
    attempts: 2,
    headers: headersOf(OWN),
  })
})

test("a broker's dead letter of a delayed retry has the origin and the headers of the original record", () => {
  const retry = Object.entries({ topic: 'orders', partition: '1', offset: '1', timestamp: '5', failures: '2' })
  const broker = Object.entries({ topic: retryTopic('workers'), partition: '0', offset: '9', 'delivery.count': '1' })
  const headers: Pairs = [
    ...OWN,
    ...retry.map(([name, value]) => [`millrace-retry-${name}`, value] as const),
    ...broker.map(([name, value]) => [`__dlq.errors.${name}`, value] as const),
  ]
  expect(read({ headers })).toMatchObject({ ...FROM_ORDERS, state: 'waiting', attempts: 3, headers: headersOf(OWN) })
})
