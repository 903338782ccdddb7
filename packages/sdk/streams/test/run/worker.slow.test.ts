import { createClient, type Format, json, text } from '@millrace/client'
import { type App, count, type Duration, type RunOptions, type Stream, streams, sum } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from './workers.ts'

function words(): App {
  const app = streams('words')
  countWords(app)
  return app
}

function countWords(app: App): void {
  const lines = app.stream('lines', { value: json<string>() }) as Stream<string, string>
  lines
    .flatMap((line) => line.split(' '))
    .keyBy((word) => word)
    .aggregate('counts', { n: count() })
    .map(({ n }) => n)
    .to('totals')
}

/** Waits for `results` results, and returns the last total of each word. */
async function totals(cluster: TestCluster, results: number): Promise<unknown> {
  const found = await cluster.records('totals', { count: results, timeoutMs: 60_000 })
  return Object.fromEntries(found.map(({ key, value }) => [key, Number(value)]))
}

const line = (words: string) => [{ value: JSON.stringify(words) }]

it.each(['exactlyOnce', 'atLeastOnce'] as const)('%s: continues with its state after a restart', async (guarantee) => {
  await using cluster = await startCluster({ topics: { lines: { partitions: 2 } } })
  const options: Pick<RunOptions, 'guarantee' | 'stateDir'> = { guarantee, stateDir: await stateFolder() }
  await using first = await startWorker(cluster, words(), options)
  await cluster.send('lines', [...line('to be or'), ...line('not to be')])
  expect(await totals(cluster, 6)).toEqual({ to: 2, be: 2, or: 1, not: 1 })
  await first.close()
  await using _ = await startWorker(cluster, words(), options)
  await cluster.send('lines', line('be'))
  expect(await totals(cluster, 7)).toEqual({ to: 2, be: 3, or: 1, not: 1 })
})

it('restores its state on a new disk, or over old state whose changelog range was deleted', async () => {
  await using cluster = await startCluster({ topics: { lines: { records: line('a a') } } })
  const [old, other] = [await stateFolder(), await stateFolder()]
  await using first = await startWorker(cluster, words(), { stateDir: old })
  expect(await totals(cluster, 2)).toEqual({ a: 2 })
  await first.close()
  await using second = await startWorker(cluster, words(), { stateDir: other })
  await cluster.send('lines', line('a'))
  expect(await totals(cluster, 3)).toEqual({ a: 3 })
  await cluster.send('lines', line('a'))
  expect(await totals(cluster, 4)).toEqual({ a: 4 })
  await second.close()
  const changelog = await cluster.records('words-counts-changelog')
  await cluster.client.admin.alterTopicConfigs('words-counts-changelog', { 'cleanup.policy': 'compact,delete' })
  await cluster.client.admin.deleteRecords('words-counts-changelog', 0, changelog.at(-1)?.offset ?? -1)
  await using _ = await startWorker(cluster, words(), { stateDir: old })
  await cluster.send('lines', line('a'))
  expect(await totals(cluster, 5)).toEqual({ a: 5 })
})

it('sets timers that are far in the future', async () => {
  await using cluster = await startCluster({ topics: { lines: {} } })
  const app = streams('expiring')
  const lines = app.stream('lines', { value: json<string>() }) as Stream<string, string>
  lines.aggregate('counts', { n: count() }, { ttl: '30d' }).to('totals')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await cluster.send('lines', [{ key: 'a', value: '""' }])
  expect(await cluster.records('totals', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ key: 'a' }])
})

it('writes results with the event time of their records, which can be far in the future', async () => {
  const appointment = Date.UTC(2099, 0, 1)
  await using cluster = await startCluster({ topics: { appointments: { records: line(`${appointment}`) } } })
  const app = streams('calendar')
  app.stream('appointments', { value: json<string>(), at: Number }).to('reminders')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const reminders = await cluster.records('reminders', { count: 1, timeoutMs: 60_000 })
  expect(reminders).toMatchObject([{ timestamp: appointment }])
})

it('does not use its state on another cluster', async () => {
  const stateDir = await stateFolder()
  for (const count of [2, 1]) {
    await using cluster = await startCluster({ topics: { lines: { records: line('a '.repeat(count).trim()) } } })
    await using _ = await startWorker(cluster, words(), { stateDir })
    expect(await totals(cluster, count)).toEqual({ a: count })
  }
})

it.each([
  { version: 'the same version', hasOthers: false },
  { version: 'a version with another part before', hasOthers: true },
])('a record that was late is late for the next worker, too: $version', async ({ hasOthers }) => {
  const at = (timestamp: number) => [{ value: '"ada"', timestamp }]
  await using cluster = await startCluster({ topics: { events: { records: at(100_000) }, others: {} } })
  const version = (isNext: boolean): App => {
    const app = streams('windows', { idle: '1h' })
    if (isNext) app.stream('others').to('copies')
    const events = app.stream('events', { value: json<string>() }).keyBy((user) => user)
    events.window({ tumbling: '1s' }).aggregate('windows', { n: count() }, { emit: 'onClose' }).to('closed')
    return app
  }
  const first = await startWorker(cluster, version(false), { stateDir: await stateFolder() })
  const reached = async (): Promise<unknown[]> =>
    (await first.metrics()).tasks.flatMap(({ inputs }) => inputs.map(({ eventTime }) => eventTime))
  await expect.poll(reached).toEqual([100_000, 100_000])
  await first.close()
  await cluster.send('events', at(90_000))
  await using _ = await startWorker(cluster, version(hasOthers), { stateDir: await stateFolder() })
  await cluster.send('events', at(200_000))
  const closed = await cluster.records('closed', { count: 1, timeoutMs: 60_000, value: json<{ start: number }>() })
  expect(closed.map(({ value }) => value?.start)).toEqual([100_000])
})

it('stops if unprocessed records were deleted, unless it is allowed to skip them', async () => {
  await using cluster = await startCluster({ topics: { lines: { records: line('a') } } })
  const stateDir = await stateFolder()
  await using first = await startWorker(cluster, words(), { stateDir })
  await totals(cluster, 1)
  await first.close()
  await cluster.send('lines', [...line('b'), ...line('c')])
  await cluster.client.admin.deleteRecords('lines', 0, 2)
  await using second = await startWorker(cluster, words(), { stateDir })
  await expect(second.finished).rejects.toThrow(
    'must resume at offset 1 of topic lines partition 0, which begins at offset 2 now',
  )
  await using _ = await startWorker(cluster, words(), { stateDir, onOutOfRange: 'earliest' })
  expect(await totals(cluster, 2)).toEqual({ a: 1, c: 1 })
})

it('a new version that waits longer for late records still closes the windows that are open', async () => {
  const at = (timestamp: number) => ({ key: 'ada', value: '1', timestamp })
  await using cluster = await startCluster({ topics: { events: { records: [at(100_000)] } } })
  const version = (late: Duration): App => {
    const app = streams('windows', { idle: '1h' })
    const events = app.stream('events', { value: json<number>() }) as Stream<string, number>
    events.window({ tumbling: '1s', late }).aggregate('windows', { n: count() }, { emit: 'onClose' }).to('closed')
    return app
  }
  const stateDir = await stateFolder()
  for (const late of ['10s', '15s', '20s'] as const) {
    await using _ = await startWorker(cluster, version(late), { stateDir })
    await cluster.caughtUp('windows', { timeoutMs: 60_000 })
  }
  await using _ = await startWorker(cluster, version('20s'), { stateDir })
  await cluster.send('events', [at(200_000)])
  expect(await cluster.records('closed', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ timestamp: 100_999 }])
})

it('refuses a version that would lose state', async () => {
  await using cluster = await startCluster({ topics: { numbers: {} } })
  const version = (name: string, aggregates: { readonly n: ReturnType<typeof sum> }): App => {
    const app = streams('versions')
    const numbers = app.stream('numbers', { value: json<number>() }) as Stream<string, number>
    numbers.aggregate(name, aggregates).to('sums')
    return app
  }
  const stateDir = await stateFolder()
  const total = { n: sum((value: unknown) => Number(value)) }
  await using first = await startWorker(cluster, version('sums', total), { stateDir })
  await first.close()
  const renamed = version('totals', total)
  await expect(startWorker(cluster, renamed, { stateDir })).rejects.toThrow(
    'sums loses its state: the step no longer exists',
  )
  await using _ = await startWorker(cluster, renamed, { stateDir, dropState: ['sums'] })
})

it.each([
  [{}, 1],
  [{ partitioner: 'custom' }, 3],
] as const)('reads partitions that are added while it runs: %j', async (declared, tasks) => {
  await using cluster = await startCluster({ topics: { orders: {}, prices: {} } })
  const app = streams('shop')
  const prices = app.globalTable('prices', { value: text })
  const orders = app.stream('orders', { value: text, ...declared })
  orders.join('priced', prices, { key: (order) => order }, (order, price) => `${order} ${price}`).to('invoices')
  const stateDir = await stateFolder()
  await using first = await startWorker(cluster, app, { stateDir })
  for (const topic of ['orders', 'prices']) await cluster.client.admin.createPartitions(topic, 3)
  // Starting a second worker causes a rebalance, which makes the first worker notice the new partitions.
  await using second = await startWorker(cluster, app, { stateDir })
  await expect.poll(() => first.tasks.length + second.tasks.length).toBe(tasks)
  await using client = createClient(cluster.connection)
  const producer = client.producer()
  const partition = 2
  await producer.send({ topic: 'prices', partition, key: 'tea', value: '2' })
  // Retry, because each worker loads the price independently.
  const invoices = async (): Promise<number> => {
    await producer.send({ topic: 'orders', partition, value: 'tea' })
    return (await cluster.records('invoices')).length
  }
  await expect.poll(invoices).toBeGreaterThan(0)
})

it('a new version that inserts a sub-topology before the existing one keeps its state', async () => {
  await using cluster = await startCluster({ topics: { lines: { records: line('a b') }, others: {} } })
  const stateDir = await stateFolder()
  await using old = await startWorker(cluster, words(), { stateDir })
  expect(await totals(cluster, 2)).toEqual({ a: 1, b: 1 })
  const next = streams('words')
  next.stream('others').to('copies')
  countWords(next)
  await using _ = await startWorker(cluster, next, { stateDir })
  await cluster.send('lines', line('a'))
  expect(await totals(cluster, 3)).toEqual({ a: 2, b: 1 })
  await old.close()
  await cluster.send('lines', line('a'))
  await cluster.send('others', [{ value: 'text' }])
  expect(await totals(cluster, 4)).toEqual({ a: 3, b: 1 })
  expect(await cluster.records('copies', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ value: 'text' }])
})

it('refuses a group that has consumers', async () => {
  await using cluster = await startCluster({ topics: { lines: {} } })
  const consumer = cluster.client.consumer({ group: 'words', topics: ['lines'], protocol: 'classic' })
  const reading = consumer.run(() => undefined)
  await cluster.stable('words')
  await expect(startWorker(cluster, words(), { stateDir: await stateFolder() })).rejects.toThrow(
    'The group words has members that are not workers of this library.',
  )
  await consumer.close()
  await reading
})

it('writes records that fail to a dead letter topic, and stops without one', async () => {
  await using cluster = await startCluster({ topics: { lines: { records: [{ key: 'k', value: 'no JSON' }] } } })
  await using failing = await startWorker(cluster, words(), { stateDir: await stateFolder() })
  await expect(failing.finished).rejects.toThrow('topic lines partition 0 offset 0')
  const onError = { deadLetter: 'failed-lines' }
  await cluster.client.admin.createTopic({ name: onError.deadLetter })
  await using _ = await startWorker(cluster, words(), { stateDir: await stateFolder(), onError })
  await cluster.send('lines', line('a'))
  expect(await totals(cluster, 1)).toEqual({ a: 1 })
  expect(await cluster.records(onError.deadLetter, { count: 1 })).toMatchObject([{ key: 'k', value: 'no JSON' }])
})

it('a record that fails several times is one dead letter, so sending it back yields each result once', async () => {
  const records = [{ value: '[1,2,3]' }, { value: '[4]' }]
  await using cluster = await startCluster({ topics: { orders: { records }, failed: {} } })
  let hasPrices = false
  const app = streams('items')
  app
    .stream('orders', { value: json<number[]>() })
    .flatMap((items) => items)
    .map((item) => {
      if (!hasPrices) throw new Error('no price')
      return item
    })
    .to('priced')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), onError: { deadLetter: 'failed' } })
  expect(await cluster.records('failed', { count: 2, timeoutMs: 60_000 })).toMatchObject(records)
  hasPrices = true
  expect(await cluster.client.deadLetters.sendBack('failed', { origin: 'orders' })).toMatchObject({ sent: 2 })
  const priced = await cluster.records('priced', { count: 4, timeoutMs: 60_000 })
  expect(priced.map(({ value }) => value)).toEqual(['1', '2', '3', '4'])
})

it('a call without an answer fails after its timeout, and its record is written to the dead letter topic', async () => {
  const records = [{ value: '1' }, { value: '2' }]
  await using cluster = await startCluster({ topics: { numbers: { records }, failed: {} } })
  const app = streams('calls')
  app
    .stream('numbers', { value: json<number>() })
    .mapAsync((value) => (value === 1 ? new Promise<number>(() => {}) : Promise.resolve(value)), { timeout: '200ms' })
    .to('answers')
  const onError = { deadLetter: 'failed' }
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), onError })
  expect(await cluster.records('answers', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ value: '2' }])
  expect(await cluster.records('failed', { count: 1 })).toMatchObject([{ value: '1' }])
})

it.each(['exactlyOnce', 'atLeastOnce'] as const)(
  'closes while a call never answers, and repeats its record after the next start: %s',
  async (guarantee) => {
    await using cluster = await startCluster({ topics: { numbers: { records: [{ value: '1' }] } } })
    const called = Promise.withResolvers<void>()
    const version = (call: (value: number) => Promise<number>): App => {
      const app = streams('calls')
      app.stream('numbers', { value: json<number>() }).mapAsync(call).to('answers')
      return app
    }
    const silent = version(() => {
      called.resolve()
      return new Promise(() => {})
    })
    const options = { stateDir: await stateFolder(), guarantee }
    const first = await startWorker(cluster, silent, { ...options, closeTimeout: '100ms' })
    await called.promise
    await first.close()
    await using _ = await startWorker(
      cluster,
      version((value) => Promise.resolve(value)),
      options,
    )
    expect(await cluster.records('answers', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ value: '1' }])
  },
)

it('refuses an input that does not exist', async () => {
  await using cluster = await startCluster()
  await expect(startWorker(cluster, words(), { stateDir: await stateFolder() })).rejects.toThrow(
    'The topic lines, which words reads, does not exist.',
  )
})

it('each worker has the whole of a global table, and its changes', async () => {
  const price = (key: string, value: number) => ({ key, value })
  const topics = {
    prices: { partitions: 3, records: [price('tea', 2), price('cake', 3), price('soup', 5)] },
    orders: { partitions: 2 },
  }
  await using cluster = await startCluster({ topics })
  const app = streams('shop')
  const prices = app.globalTable('prices', { value: json<number>() })
  app
    .stream('orders', { value: json<string>() })
    .join('priced', prices, { key: (order) => order }, (order, price) => `${order} ${price}`)
    .to('invoices')
  const stateDir = await stateFolder()
  await using _ = await startWorker(cluster, app, { stateDir })
  await using __ = await startWorker(cluster, app, { stateDir })
  const order = async (...orders: string[]): Promise<void> =>
    cluster.send(
      'orders',
      orders.map((order) => ({ value: JSON.stringify(order) })),
    )
  const invoices = async (count: number): Promise<string[]> =>
    (await cluster.records('invoices', { count, timeoutMs: 60_000, value: json<string>() })).map(
      ({ value }) => value ?? '',
    )
  await order('tea', 'cake', 'soup', 'tea')
  expect((await invoices(4)).toSorted((a, b) => a.localeCompare(b))).toEqual(['cake 3', 'soup 5', 'tea 2', 'tea 2'])
  await cluster.send('prices', [price('tea', 4)])
  await expect
    .poll(async () => {
      await order('tea', 'tea')
      return (await invoices(6)).filter((invoice) => invoice === 'tea 4').length
    })
    .toBeGreaterThan(1)
})

/**
 * Returns a format that must load one schema for reading and another for writing. Attempts to load the write schema
 * fail with each of `errors` in turn, and then succeed.
 */
function schemaFormat(...errors: Error[]): Format<string> {
  const loaded = new Set<'read' | 'write'>()
  const load = (schema: 'read' | 'write'): Promise<void> | undefined => {
    if (loaded.has(schema)) return undefined
    const error = schema === 'write' ? errors.shift() : undefined
    return error === undefined ? Promise.resolve().then(() => void loaded.add(schema)) : Promise.reject(error)
  }
  const check = (schema: 'read' | 'write'): void => {
    if (!loaded.has(schema)) throw new Error(`the schema to ${schema} was not loaded`)
  }
  return {
    encode(value) {
      check('write')
      return text.encode(value)
    },
    decode(bytes) {
      check('read')
      return text.decode(bytes)
    },
    prepareEncode: () => load('write'),
    prepareDecode: () => load('read'),
  }
}

it.each([
  { schema: 'a schema', errors: [] },
  { schema: 'no schema', errors: [new Error('there is no schema')] },
])('groups values and retracts them after a restart, with $schema for its internal topics', async ({ errors }) => {
  await using cluster = await startCluster({ topics: { users: { records: [{ key: 'ada', value: 'London' }] } } })
  const version = (): App => {
    const app = streams('cities')
    const users = app.table('users', { value: schemaFormat(...errors) })
    users
      .groupBy((city) => city)
      .aggregate('counts', { n: count() })
      .map(({ n }) => n)
      .to('counts')
    return app
  }
  const stateDir = await stateFolder()
  const counts = async (results: number): Promise<unknown[]> =>
    (await cluster.records('counts', { count: results, timeoutMs: 60_000 })).map(({ key, value }) => [key, value])
  const first = await startWorker(cluster, version(), { stateDir })
  expect(await counts(1)).toEqual([['London', '1']])
  await first.close()
  await cluster.send('users', [{ key: 'ada', value: null }])
  await using _ = await startWorker(cluster, version(), { stateDir })
  expect((await counts(2)).at(-1)).toEqual(['London', '0'])
})

it('loads the schemas of a global table and of results, and loses no record while that fails', async () => {
  const topics = { prices: { records: [{ key: 'tea', value: '2' }] }, orders: { records: [{ value: 'tea' }] } }
  await using cluster = await startCluster({ topics })
  const app = streams('shop')
  const prices = app.globalTable('prices', { value: schemaFormat() })
  app
    .stream('orders', { value: text })
    .join('priced', prices, { key: (order) => order }, (order, price) => `${order} ${price}`)
    .to('invoices', schemaFormat(Object.assign(new Error('no answer'), { retriable: true })))
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), onError: 'skip' })
  expect(await cluster.records('invoices', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ value: 'tea 2' }])
})

it.each([
  ['as they are', 2],
  ['after keyBy', 2 + 3 + 3],
])('joins inputs with different numbers of partitions %s', async (how, tasks) => {
  await using cluster = await startCluster({ topics: { small: { partitions: 2 }, large: { partitions: 3 } } })
  const app = streams('joined')
  const [small, large] = ['small', 'large'].map((name) => {
    const stream = app.stream(name, { value: json<string>() }) as Stream<string, string>
    return how === 'after keyBy' ? stream.keyBy((value) => value) : stream
  }) as [Stream<string, string>, Stream<string, string>]
  small.join('pairs', large, { within: '1h' }, (a, b) => a + b).to('pairs')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await expect.poll(() => worker.tasks.length).toBe(tasks)
  const records = ['a', 'b', 'c'].map((key) => ({ key, value: JSON.stringify(key) }))
  for (const topic of ['small', 'large']) await cluster.send(topic, records)
  const pairs = await cluster.records('pairs', { count: 3, timeoutMs: 60_000, value: json<string>() })
  expect(new Set(pairs.map(({ value }) => value))).toEqual(new Set(['aa', 'bb', 'cc']))
})

it('an oversized result or state value fails its own record', async () => {
  const sizes = [
    { key: 'a', value: '2000000' },
    { key: 'a', value: '1' },
  ]
  await using cluster = await startCluster({ topics: { sizes: { records: sizes } } })
  const app = streams('texts')
  const input = app.stream('sizes', { value: json<number>() }) as Stream<string, number>
  input.map((length) => 'x'.repeat(length)).to('out')
  input.map((length) => 'x'.repeat(length)).toTable('latest')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), onError: 'skip' })
  expect(await cluster.records('out', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ value: '"x"' }])
  await expect.poll(() => worker.store('latest').get('a')).toBe('x')
})

it('a global table recovers from a failed schema registry request', async () => {
  await using cluster = await startCluster({
    topics: { orders: {}, prices: { records: [{ key: 'tea', value: '2' }] } },
  })
  const failures: Error[] = []
  const prepareDecode = (): Promise<void> | undefined => {
    const failure = failures.pop()
    return failure && Promise.reject(failure)
  }
  const app = streams('shop')
  const prices = app.globalTable('prices', { value: { ...json<number>(), prepareDecode } })
  const orders = app.stream('orders', { value: json<string>() }) as Stream<string, string>
  orders.join('priced', prices, { key: (order) => order }, (_, price) => price).to('invoices')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  failures.push(Object.assign(new Error('no answer'), { retriable: true }))
  await cluster.send('prices', [{ key: 'tea', value: '3' }])
  await expect.poll(() => worker.store('prices').get('tea')).toBe(3)
})

it('a global table is rebuilt when its topic is recreated', async () => {
  const records = ['tea', 'milk'].map((key) => ({ key, value: '2' }))
  await using cluster = await startCluster({ topics: { orders: {}, prices: { records } } })
  const app = streams('shop')
  const prices = app.globalTable('prices', { value: json<number>() })
  const orders = app.stream('orders', { value: json<string>() }) as Stream<string, string>
  orders.join('priced', prices, { key: (order) => order, kind: 'left' }, (_, price) => price).to('invoices')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const order = async (count: number): Promise<unknown> => {
    await cluster.send('orders', [{ value: '"tea"' }, { value: '"milk"' }])
    const invoices = await cluster.records('invoices', { count, timeoutMs: 60_000 })
    return invoices.slice(count - 2).map(({ value }) => value)
  }
  expect(await order(2)).toEqual(['2', '2'])
  await cluster.client.admin.deleteTopic('prices')
  await cluster.client.admin.createTopic({ name: 'prices' })
  await cluster.send('prices', [{ key: 'tea', value: '3' }])
  await expect.poll(() => worker.store('prices').get('tea')).toBe(3)
  expect(await order(4)).toEqual(['3', null])
})
