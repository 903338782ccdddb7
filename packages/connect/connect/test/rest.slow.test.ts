// Replays the requests that golden/worker.ts sent to Kafka Connect, and compares the responses.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { Worker } from '../src/worker/worker.ts'
import { ask, create, startCluster, startTestWorker } from './workers.ts'

interface Call {
  readonly method: string
  readonly path: string
  readonly body: unknown
  readonly status: number
  readonly location: string | null
  readonly answer: unknown
}

interface Recorded {
  readonly answers: readonly Call[]
  readonly topics: Readonly<Record<string, readonly { readonly key: string | null; readonly value: string | null }[]>>
}

const recorded = readFileSync(new URL('golden/worker.json', import.meta.url), 'utf8')
const directory = mkdtempSync(join(tmpdir(), 'connect-rest-'))
const { answers, topics } = JSON.parse(recorded.replaceAll('/folder', directory)) as Recorded

/**
 * The requests to which Kafka Connect responds differently from Millrace, each with the reason. In the reasons, "it" is
 * Kafka Connect.
 */
const DIFFERENT: Readonly<Record<string, string>> = {
  'GET /connectors/none/tasks-config': 'It no longer has this request.',
  'GET /connectors/source/tasks-config': 'It no longer has this request.',
  'POST /connectors/source/restart?includeTasks=true&onlyFailed=true': 'The restart before it may still be under way.',
  'GET /connector-plugins/Cast$Value/config': 'It does not know the class by its short name.',
  'GET /connector-plugins/JsonConverter/config': 'It has an internal setting, too.',
}
/** Whether a request was malformed. Kafka Connect responds to those with a 500. */
const isInvalid = ({ status, answer }: Call): boolean =>
  status === 500 &&
  /Unexpected character|Cannot invoke|Cannot construct|Unrecognized|BadRequest|Partition objects|'position' key/.test(
    JSON.stringify(answer),
  )
/** The paths whose response texts differ between Millrace and Kafka Connect. */
const OWN = /^\/(?:$|connector-plugins(\?|$)|admin\/loggers(?:$|\/root$|\/org\.apache\.kafka\.connect$))/

let cluster: TestCluster
let worker: Worker
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, topics: { lines: {} } })
  writeFileSync(join(directory, 'in.txt'), 'one\ntwo\nthree\n')
  const json = { 'key.converter': 'JsonConverter', 'value.converter': 'JsonConverter' }
  // Use the test cluster's own credentials. Resetting a sink's offsets deletes its group, which a worker's ACLs do not
  // allow.
  worker = await startTestWorker(cluster, { properties: { ...cluster.clientProperties, ...json } })
})
afterAll(async () => {
  await worker.stop()
  await cluster.close()
  rmSync(directory, { recursive: true })
})

async function send({
  method,
  path,
  body,
}: Call): Promise<{ readonly status: number; readonly location: string | null; readonly answer: unknown }> {
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  const init = body === null ? {} : { body: text, headers: { 'content-type': 'application/json' } }
  const answer = await fetch(worker.url + path, { method, ...init })
  const got = await answer.text()
  return {
    status: answer.status,
    location: answer.headers.get('location'),
    answer: /^[[{"]/.test(got) ? JSON.parse(got) : got,
  }
}

const OWN_FIELDS = ['worker_id', 'version', 'trace', 'detail', 'last_modified', 'fingerprint']
/** Whether an entry is offset 0, which Kafka Connect commits even for a partition without records. */
const isStart = (value: unknown): boolean =>
  (value as { offset?: { kafka_offset?: number } } | null)?.offset?.kafka_offset === 0

/** The messages that each side words in its own way. The groups capture what both must say. */
const REWORDED = [
  /^(Connector configuration is invalid).* (\d+ error\(s\):\n[^]*)\n.*config\/validate/,
  /^(Missing required configuration ".+")/,
  /(\{.*\}).* (no connector type)/,
  /name.* (\(\w+\)).* URL.* (\(\w+\))/,
  /(?:connector type|connector\.class is) (\w+).* (\w+)$/,
  /(DLQ topic '\w+').*(topics=\[.*\])/,
  /(topics (?:and|or) topics\.regex)/,
  /(STOPPED state).*(\/connectors\/\w+\/stop)/,
  /((?:altered|reset) successfully)/,
  /(alter offsets)/,
  /('kafka_topic' and 'kafka_partition')/,
  /offset.* ('\w+').* (integer)/,
  /('level')/,
  /^(Worker) .*(is ready)/,
]

/** Reduces a reworded message to its facts. Any other message is compared whole. */
function facts(message: string): string {
  const match = REWORDED.map((pattern) => pattern.exec(message)).find((found) => found !== null)
  return match?.slice(1).join(' … ') ?? message
}

/** Strips the fields that depend on the implementation, the machine or the time. */
function comparable(answer: unknown): unknown {
  const text = JSON.stringify(answer, (key, value: unknown) => {
    if (OWN_FIELDS.includes(key)) return undefined
    if (key === 'message' && typeof value === 'string') return facts(value)
    if (!Array.isArray(value)) return value
    // Sort lists of names, because Kafka Connect returns them in no particular order.
    return value.every((item) => typeof item === 'string') ? value.toSorted() : value.filter((item) => !isStart(item))
  })
  return JSON.parse(text) as unknown
}

interface Definition {
  readonly name: string
  readonly type: string
  readonly required: boolean
  readonly default_value: string | null
  readonly importance: string
  readonly group: string | null
}

interface Validated {
  readonly error_count: number
  readonly configs: readonly {
    readonly definition: Definition
    readonly value: { readonly errors: readonly string[] }
  }[]
}

/** Extracts the parts of each key definition that consoles use, skipping the keys that only one side has. */
function definitions(all: readonly Definition[]): object {
  const shared = all.filter(
    ({ name }) => !/plugin\.version$|^strict\.|^inexact\.|^file\.charset$|^(key|value|header)\.converter/.test(name),
  )
  return Object.fromEntries(
    shared.map(({ name, type, required, default_value: given, importance, group }) => [
      name,
      // `file` is required only in Millrace, whose workers cannot fall back to standard input.
      { type, given, importance, group, ...(name !== 'file' && { required }) },
    ]),
  )
}

/** The errors of a validation, by key. */
function validated({ error_count: count, configs }: Validated): object {
  const failed = configs.filter(({ value }) => value.errors.length > 0)
  const errors = failed.map(({ definition, value }) => [definition.name, value.errors.map(withoutRegex).map(facts)])
  return {
    count,
    errors: Object.fromEntries(errors) as object,
    keys: definitions(configs.map(({ definition }) => definition)),
  }
}

/** Normalizes errors about invalid regular expressions, which Java and JavaScript word differently. */
function withoutRegex(error: string): string {
  return error.replace(/^.*regular expression.*$|^.*Invalid regex[^]*$/, 'invalid regular expression')
}

type Shown = { readonly status: number; readonly answer?: unknown }

/** Returns the comparable part of a response. Kafka Connect's 500 for a malformed request counts as a 400. */
function shown(call: Call, { status, answer }: Pick<Call, 'status' | 'answer'>): Shown {
  if (isInvalid(call)) return { status: status === 500 ? 400 : status }
  if (OWN.test(call.path) || DIFFERENT[`${call.method} ${call.path}`] !== undefined) return { status: 0 }
  if (status === 200 && call.path.endsWith('/validate')) return { status, answer: validated(answer as Validated) }
  if (status === 200 && /^\/connector-plugins\/.*config$/.test(call.path))
    return { status, answer: definitions(answer as readonly Definition[]) }
  return { status, answer: comparable(answer) }
}

/** Repeats a request until the response is as expected, because state changes take effect asynchronously. */
async function settled(call: Call, expected: Shown): Promise<Shown> {
  for (let left = 150; ; left--) {
    const answer = shown(call, await send(call))
    if (left === 0 || call.method !== 'GET' || isDeepStrictEqual(answer, expected)) return answer
    await sleep(100)
  }
}

it.each(answers.map((call, at) => ({ call, title: `${at} ${call.method} ${call.path}` })))(
  '$title',
  async ({ call }) => {
    const expected = shown(call, call)
    expect(await settled(call, expected)).toEqual(expected)
  },
)

it('has the same answers with a slash at the end of a path, as in the tutorial of Debezium', async () => {
  const config = { 'connector.class': 'FileStreamSource', file: join(directory, 'none.txt'), topic: 'slash' }
  expect(await ask(worker, 'POST', '/connectors/', { name: 'slash', config })).toMatchObject({ status: 201 })
  expect((await ask(worker, 'GET', '/connectors/')).body).toContain('slash')
  expect(await ask(worker, 'PUT', '/connectors/slash/restart/')).toMatchObject({ status: 405 })
  expect(await ask(worker, 'DELETE', '/connectors/slash/')).toMatchObject({ status: 204 })
})

it('takes names as Kafka Connect does: without spaces around them, and no control characters', async () => {
  const config = { 'connector.class': 'FileStreamSource', file: join(directory, 'none.txt'), topic: 'names' }
  for (const name of ['  spaced ', 5]) {
    const path = `/connectors/${String(name).trim()}`
    expect(await ask(worker, 'POST', '/connectors', { name, config })).toMatchObject({ status: 201 })
    expect(await ask(worker, 'DELETE', path)).toMatchObject({ status: 204 })
  }
  expect(await ask(worker, 'POST', '/connectors', { name: 'a\nb', config })).toMatchObject({
    status: 400,
    body: { message: expect.stringContaining('control characters with these codes: 10') as string },
  })
})

it('joins lists in the settings of a connector with commas, and refuses those that would change', async () => {
  const config = { 'connector.class': 'file-sink', topics: ['orders', 'payments'], file: join(directory, 'out.txt') }
  const stopped = { name: 'lists', config, initial_state: 'STOPPED' }
  const joined = { body: { config: { topics: 'orders,payments' } } }
  expect(await ask(worker, 'POST', '/connectors', stopped)).toMatchObject({ status: 201, ...joined })
  expect(await ask(worker, 'PUT', '/connectors/lists/config', config)).toMatchObject({ status: 200, ...joined })
  const changed = await ask(worker, 'PATCH', '/connectors/lists/config', { topics: ['orders', 7] })
  expect(changed).toMatchObject({ status: 200, body: { config: { topics: 'orders,7' } } })
  // A list with objects stays JSON, which a custom connector may parse.
  const parts = await ask(worker, 'PATCH', '/connectors/lists/config', { parts: [{ from: 'a', to: 'b' }, 'c'] })
  expect(parts).toMatchObject({ status: 200, body: { config: { parts: '[{"from":"a","to":"b"},"c"]' } } })
  const refusal = { status: 400, body: { message: expect.stringContaining('Use a comma-separated string') as string } }
  for (const topics of [['a,b', 'c'], [['a']], [null]]) {
    expect(await ask(worker, 'PATCH', '/connectors/lists/config', { topics })).toMatchObject(refusal)
    expect(await ask(worker, 'PUT', '/connectors/lists/config', { ...config, topics })).toMatchObject(refusal)
  }
  expect(await ask(worker, 'DELETE', '/connectors/lists')).toMatchObject({ status: 204 })
  const file = [{ name: 'notes', config }]
  for (const [method, path] of [
    ['POST', '/connectors'],
    ['PUT', '/connectors/notes/config'],
  ] as const)
    expect(await ask(worker, method, path, file)).toMatchObject({
      status: 400,
      body: { message: expect.stringContaining('Send each of them in a request of its own') as string },
    })
})

it('lists connectors with their states while one of them has none yet', async () => {
  const config = { 'connector.class': 'FileStreamSource', file: join(directory, 'none.txt'), topic: 'expanded' }
  for (const name of ['known', 'new']) await create(worker, name, config)
  await worker.statuses.putConnector('new', null)
  const { status, body } = await ask(worker, 'GET', '/connectors?expand=status')
  expect([status, Object.keys(body as object)]).toEqual([200, expect.arrayContaining(['known']) as string[]])
  for (const name of ['known', 'new']) await ask(worker, 'DELETE', `/connectors/${name}`)
})

it.each([
  ['POST', '/connectors', { name: 'typo', config: { 'connector.class': 'FileStreamSorce' } }, 'FileStreamSorce'],
  ['PATCH', '/connectors/offsets/offsets', { offsets: [{ offset: { position: 1 } }] }, 'needs a "partition"'],
  [
    'PATCH',
    '/connectors/offsets/offsets',
    { offsets: [{ partition: { filename: 'x' }, offset: 1 }] },
    'An "offset" must be a JSON object',
  ],
])('says what is wrong with %s %s %j', async (method, path, body, message) => {
  const config = { 'connector.class': 'FileStreamSource', file: join(directory, 'none.txt'), topic: 'offsets' }
  await ask(worker, 'POST', '/connectors', { name: 'offsets', config, initial_state: 'STOPPED' })
  expect(await ask(worker, method, path, body)).toMatchObject({
    status: 400,
    body: { message: expect.stringContaining(message) as string },
  })
  await ask(worker, 'DELETE', '/connectors/offsets')
})

it('writes the records of Kafka Connect into the topics', async () => {
  for (const topic of ['connect-configs', 'connect-offsets']) {
    const own: Record<string, unknown> = {}
    for await (const { key, value } of cluster.client.consumer({ assign: [{ topic }], until: 'end' }))
      own[textOf(key) ?? ''] = jsonOf(textOf(value))
    // Ignore known differences: Millrace needs no session key, and deletes the task configurations of a deleted
    // connector.
    const shared = (topics[topic] ?? []).filter(({ key }) => !/^session-key$|^(?:task|commit)-failing/.test(key ?? ''))
    const expected = Object.fromEntries(shared.map(({ key, value }) => [key ?? '', jsonOf(value)]))
    expect(own).toMatchObject(expected)
  }
})

function textOf(bytes: Uint8Array | null): string | null {
  return bytes === null ? null : Buffer.from(bytes).toString()
}

function jsonOf(text: string | null): unknown {
  return text === null ? null : (JSON.parse(text) as unknown)
}
