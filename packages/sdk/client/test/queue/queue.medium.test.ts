import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import {
  type Acknowledgement,
  type Format,
  NonRetriableError,
  type QueueOptions,
  type QueueRunOptions,
  type RecordHandler,
  text,
} from '../../src/index.ts'
import { TOPIC } from '../cluster/model-cluster.ts'
import { numbered } from '../numbered-records.ts'
import { ShareModel } from './share-model.ts'

type Options = Partial<QueueOptions<Uint8Array, string>>

function start(model: ShareModel, run: QueueRunOptions, handler: RecordHandler<Uint8Array, string>, more?: Options) {
  const acknowledgements: Acknowledgement[] = []
  const onAcknowledged = (ack: Acknowledgement): void => void acknowledgements.push(ack)
  const client = model.client()
  const queue = client.queue({ group: 'workers', topics: [TOPIC], value: text, onAcknowledged, ...more })
  const running = queue.run(run, handler)
  running.catch(() => undefined)
  const reported = (): string[] =>
    acknowledgements.map(({ type, attempt, error }) => `${type} ${attempt}${error ? '?' : ''}`)
  return { client, queue, running, acknowledgements, told: reported }
}

const states = (model: ShareModel): string[] => model.slots.map(({ state }) => state)
const held = (model: ShareModel): number => states(model).filter((state) => state === 'acquired').length
const warned = (model: ShareModel): string[] => model.warnings.map(({ code }) => code)
const hasLeft = ({ requests }: ShareModel): boolean =>
  requests.some(({ request }) => (request as { memberEpoch?: number }).memberEpoch === -1)
const fail = (): never => {
  throw new Error('no mail server')
}

test('a handler that resolves accepts, NonRetriableError rejects with deadLetter: false, and offsets without a record are gaps', async () => {
  const model = new ShareModel()
  model.append(['good', null, null, 'bad'])
  const { told } = start(model, { deadLetter: false }, ({ value }) => {
    if (value === 'bad') throw new NonRetriableError('no such customer')
  })
  await model.until(() => told().length === 2)
  expect(told()).toEqual(['accept 1', 'reject 1'])
  expect(states(model)).toEqual(['accepted', 'gap', 'gap', 'rejected'])
  expect(model.warnings).toEqual([
    { code: 'MILLRACE_JOB_REJECTED', message: expect.stringMatching(/offset 3 .*no such customer/) },
  ])
})

test('a failed record is released after its delay, keeps its lock meanwhile, and leaves its slot to others', async () => {
  const model = new ShareModel({ lockMs: 3_000 })
  model.append(['bad', 'good'])
  const calls: [string | null, number, number][] = []
  const { told } = start(
    model,
    { retry: { attempts: 3, delayMs: 10_000 }, deadLetter: false },
    ({ value }, { attempt }) => {
      calls.push([value, attempt, model.time.nowMs])
      if (value === 'bad') fail()
    },
  )
  await model.until(() => told().length === 4)
  expect(told()).toEqual(['accept 1', 'release 1', 'release 2', 'reject 3'])
  const [first = 0, second = 0, third = 0] = calls.filter(([value]) => value === 'bad').map(([, , ms]) => ms)
  expect(second - first).toBeGreaterThanOrEqual(8_000)
  expect(third - second).toBeGreaterThanOrEqual(16_000)
})

test('attempts beyond the delivery limit are made without a release, so the last deliveries stay in reserve', async () => {
  const model = new ShareModel({ deliveryLimit: 4 })
  model.append(['bad'])
  const attempts: number[] = []
  const { told } = start(
    model,
    { retry: { attempts: 6 }, deadLetter: false },
    (_, { attempt }) => attempts.push(attempt) && fail(),
  )
  await model.until(() => told().length === 2)
  expect(attempts).toEqual([1, 2, 3, 4, 5, 6])
  expect(told()).toEqual(['release 1', 'reject 6'])
  expect(model.slots).toMatchObject([{ state: 'rejected', deliveries: 2 }])
})

test('locks are renewed while a handler works and while a record waits for a slot', async () => {
  const model = new ShareModel({ brokers: 2, lockMs: 3_000 })
  model.append(['first'], 0)
  model.append(['second'], 1)
  const { told } = start(model, {}, () => model.sleep(20_000))
  await model.until(() => held(model) === 2)
  await model.until(() => told().length === 2)
  expect(told()).toEqual(['accept 1', 'accept 1'])
})

test.each([
  ['the connection closes', {}, (model: ShareModel) => model.links.forEach((link) => model.disconnect(link)), 10],
  ['the leader changes', { brokers: 2 }, (model: ShareModel) => model.logs[0]?.elect(2), 11_000],
  ['the group forbids renewal', { mayRenew: false }, () => undefined, 30_000],
])('the signal is aborted when %s, and the result is reported as not confirmed', async (_, options, lose, withinMs) => {
  const model = new ShareModel(options)
  model.append(['slow'])
  const signals: AbortSignal[] = []
  const { told } = start(model, {}, (_record, { signal }) =>
    signals.push(signal) > 1 ? null : new Promise((resolve) => signal.addEventListener('abort', resolve)),
  )
  await model.until(() => signals.length === 1)
  lose(model)
  await model.until(() => signals[0]?.aborted === true, withinMs)
  await model.until(() => told().length === 2)
  expect(told()[0]).toBe('accept 1?')
  expect(states(model)).toEqual(['accepted'])
  expect(signals[1]?.aborted).toBe(false)
})

test('a last delivery that ends without a result causes a warning', async () => {
  const model = new ShareModel({ deliveryLimit: 2, mayRenew: false })
  model.append(['endless'])
  start(model, { concurrency: 2, deadLetter: false }, () => new Promise(() => undefined))
  await model.until(() => states(model)[0] === 'exhausted')
  expect(warned(model)).toEqual(['MILLRACE_JOB_EXHAUSTED'])
})

test('a worker with slow jobs takes as many records as it has slots', async () => {
  const model = new ShareModel()
  model.append(numbered(40))
  const { told } = start(model, { concurrency: 4 }, () => model.sleep(1_000))
  let max = 0
  await model.until(() => (max = Math.max(max, held(model))) > 4 || told().length === 40)
  expect(max).toBe(4)
})

test('a worker with short jobs needs few requests, and releases prefetched jobs when they slow down', async () => {
  const model = new ShareModel()
  model.append([...numbered(1_000), ...numbered(500).map(() => 'slow')])
  const { told } = start(model, {}, ({ value }) => (value === 'slow' ? model.sleep(60_000) : null))
  await model.until(() => told().length === 1_000)
  expect(model.count('ShareFetch') + model.count('ShareAcknowledge')).toBeLessThan(20)
  expect(held(model)).toBeGreaterThan(100)
  await model.until(() => held(model) < 10, 15_000)
})

test('records that wait for a retry count against prefetchBytes', async () => {
  const model = new ShareModel()
  model.append(numbered(20).map(() => 'x'.repeat(1_000)))
  start(model, { retry: { delayMs: 60_000 } }, fail, { prefetchBytes: 5_000 })
  await model.pass(5_000)
  expect(held(model)).toBe(4)
})

test('an acknowledgement does not wait long behind a fetch', async () => {
  const model = new ShareModel()
  let endedMs = 0
  start(model, { concurrency: 2 }, () => model.sleep(30).then(() => (endedMs = model.time.nowMs)))
  await model.pass(2_000)
  expect(model.count('ShareFetch')).toBeLessThan(6)
  model.append(['job'])
  await model.until(() => states(model)[0] === 'accepted')
  expect(model.time.nowMs - endedMs).toBeLessThan(25)
})

test('a record of a partition that is no longer assigned is still acknowledged, and no more of it are taken', async () => {
  const model = new ShareModel({ brokers: 2 })
  model.logs[1]?.elect(1)
  model.append(['slow'], 1)
  const { told } = start(model, { concurrency: 2 }, () => model.sleep(7_000))
  await model.until(() => held(model) === 1)
  model.assigned = [0]
  await model.until(() => told().length === 1)
  model.append(['for others'], 1)
  await model.pass(2_000)
  expect(states(model)).toEqual(['accepted', 'available'])
})

test('close finishes the handlers, releases what waits for a retry, and leaves the group', async () => {
  const model = new ShareModel()
  model.append(['bad', 'slow', 'later'])
  const { client, running, told } = start(model, { retry: { delayMs: 60_000 } }, ({ value }) =>
    value === 'bad' ? fail() : model.sleep(20_000),
  )
  await model.pass(1_000)
  await model.time.within(20_000, Promise.all([client.close(), running]))
  expect(told()).toEqual(['release 1', 'accept 1'])
  expect(model.slots.map(({ deliveries }) => deliveries)).toEqual([1, 1, 0])
  expect(model.requests.at(-1)?.request).toMatchObject({ shareSessionEpoch: -1 })
  expect(hasLeft(model)).toBe(true)
  expect(model.links.size).toBe(0)
})

test('when the close timeout expires, the signal is aborted and the record is delivered again', async () => {
  const model = new ShareModel()
  model.append(['endless'])
  const signals: AbortSignal[] = []
  const { queue, running } = start(model, {}, (_, { signal }) => new Promise(() => signals.push(signal)))
  await model.until(() => signals.length === 1)
  await model.time.within(2_000, Promise.all([queue.close({ timeoutMs: 2_000 }), running]))
  expect(signals[0]?.reason).toMatchObject({ name: 'ClosedError' })
  expect(states(model)).toEqual(['available'])
})

test('a closing worker leaves the group before its handlers end, so that its partitions do not idle', async () => {
  const model = new ShareModel()
  model.append(['endless'])
  const { queue } = start(model, {}, () => new Promise(() => undefined))
  await model.until(() => held(model) === 1)
  await model.time.within(2_000, queue.close({ timeoutMs: 2_000 }))
  expect(hasLeft(model)).toBe(true)
})

test.each([1, 5])('a record whose dead letter is refused at delivery %i is kept, and others continue', async (at) => {
  const model = new ShareModel()
  model.append(['bad', 'good'])
  Object.assign(model.slots[0] ?? {}, { deliveries: at - 1 })
  model.errors.set('Produce', ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  const values: unknown[] = []
  const { told } = start(model, { retry: { attempts: 1 }, deadLetter: 'jobs.dead' }, ({ value }) => {
    if (values.push(value) && value === 'bad') fail()
  })
  await model.pass(100_000)
  expect(states(model)).toEqual(['acquired', 'accepted'])
  model.errors.clear()
  await model.until(() => told().length === 2, 10_000)
  expect(told()).toEqual(['accept 1', `accept ${at}`])
  expect(values).toEqual(at === 1 ? ['bad', 'good'] : ['good'])
  expect(warned(model)).toEqual(['MILLRACE_DEAD_LETTER_WAITS'])
})

test('a last delivery becomes a dead letter without waiting for a slot, where a close would drop it', async () => {
  const model = new ShareModel({ brokers: 2 })
  model.append(['slow'], 0)
  model.append(['used up'], 1)
  Object.assign(model.slots[1] ?? {}, { deliveries: 4 })
  const { queue } = start(model, { deadLetter: 'jobs.dead' }, () => model.sleep(10_000))
  await model.pass(1_000)
  await model.time.within(30_000, queue.close())
  expect(states(model)).toEqual(['accepted', 'accepted'])
  expect(model.count('Produce')).toBe(1)
})

test('a failed job goes to the dead letter topic of its group by default', async () => {
  const model = new ShareModel()
  model.append(['bad'])
  const { told } = start(model, { retry: { attempts: 1 } }, fail)
  await model.until(() => told().length === 1)
  expect(told()).toEqual(['accept 1'])
  expect(model.requests.filter(({ api }) => api === 'Produce')).toHaveLength(1)
  expect(JSON.stringify(model.requests.map(({ request }) => request))).toContain('"__dead.workers"')
})

test('a failed job is left to the broker if the group has a dead letter topic there', async () => {
  const model = new ShareModel({ deadLetterTopic: 'dlq.jobs' })
  model.append(['bad'])
  const { told } = start(model, { retry: { attempts: 1 } }, fail)
  await model.until(() => told().length === 1)
  expect([told(), model.count('Produce')]).toEqual([['reject 1'], 0])
  expect(model.warnings[0]?.message).toContain('The dead letter topic of the group is dlq.jobs.')
})

test.each([
  ['the option', '', { deadLetter: TOPIC }, [TOPIC]],
  ['the broker', TOPIC, {}, [TOPIC]],
  ['default', '', {}, ['__dead.workers']],
])('a worker refuses to read the dead letter topic that it has by %s', async (_, deadLetterTopic, run, topics) => {
  const model = new ShareModel({ deadLetterTopic })
  const { running } = start(model, run, fail, { topics })
  await expect(model.time.within(5_000, running)).rejects.toThrow('would read its own dead letter topic')
})

test.each([
  { committedOnly: true, own: null, result: 'read_committed' },
  { committedOnly: true, own: 'read_uncommitted', result: 'read_uncommitted' },
  { committedOnly: false, own: null, result: null },
])(
  'with committedOnly $committedOnly, the isolation level $own becomes $result',
  async ({ committedOnly, own, result }) => {
    const model = new ShareModel()
    model.isolationLevel = own
    start(model, {}, fail, { committedOnly })
    await model.until(() => model.count('ShareFetch') > 0)
    expect(model.isolationLevel).toBe(result)
  },
)

test('a worker that may not set the isolation level waits, names the ACL, and starts after the grant', async () => {
  const model = new ShareModel()
  model.errors.set('IncrementalAlterConfigs', ErrorCode.GROUP_AUTHORIZATION_FAILED)
  model.append(['job'])
  const { told } = start(model, {}, () => undefined, { from: 'latest' })
  await model.pass(30_000)
  expect(model.count('ShareGroupHeartbeat')).toBe(0)
  expect(model.warnings).toMatchObject([{ message: expect.stringContaining('--group workers --allow alter-configs') }])
  model.errors.clear()
  await model.until(() => told().length === 1)
})

test('a worker does not fetch from a leader that lacks the isolation level, and sets a removed level again', async () => {
  const model = new ShareModel({ brokers: 2 })
  model.isolationLevel = 'read_committed'
  model.lagging.add(2)
  model.assigned = [1]
  start(model, {}, () => undefined, { from: 'latest' })
  await model.pass(10_000)
  expect(model.count('ShareFetch')).toBe(0)
  model.lagging.clear()
  await model.until(() => model.count('ShareFetch') > 0)
  model.isolationLevel = null
  await model.until(() => model.isolationLevel === 'read_committed', 40_000)
})

test('a format that cannot load its schema holds the record back without using up attempts', async () => {
  const model = new ShareModel()
  const known = new Set<string>()
  const value: Format<string> = {
    ...text,
    prepareDecode: (bytes) => {
      const name = text.decode(bytes)
      if (known.has(name)) return undefined
      const isDown = name === 'second' && model.time.nowMs < 70_000
      return isDown ? Promise.reject(new Error('no registry')) : Promise.resolve(void known.add(name))
    },
  }
  model.append(['first', 'second'])
  const { told } = start(model, {}, () => undefined, { value })
  await model.until(() => told().length === 2)
  expect(told()).toEqual(['accept 1', 'accept 1'])
  expect(warned(model)).toEqual(['MILLRACE_FORMAT_WAITS'])
})

test.each([
  { from: 'earliest', own: null, result: 'earliest' },
  { from: 'earliest', own: 'latest', result: 'latest' },
  { from: 'latest', own: null, result: null },
] as const)('with from $from, share.auto.offset.reset $own becomes $result', async ({ from, own, result }) => {
  const model = new ShareModel()
  model.offsetReset = own
  start(model, {}, fail, { from })
  await model.until(() => model.count('ShareGroupHeartbeat') > 0)
  expect(model.offsetReset).toBe(result)
})

test.each(['DescribeConfigs', 'IncrementalAlterConfigs'])(
  'a worker that is denied %s does not join a new group',
  async (api) => {
    const model = new ShareModel()
    model.errors.set(api, ErrorCode.GROUP_AUTHORIZATION_FAILED)
    const { running } = start(model, {}, fail)
    await expect(model.time.within(60_000, running)).rejects.toThrow('--group workers --allow alter-configs')
    expect(model.count('ShareGroupHeartbeat')).toBe(0)
  },
)

test('a worker that may not read the delivery limit warns, and releases no failed job', async () => {
  const model = new ShareModel({ deliveryLimit: 2 })
  model.errors.set('DescribeConfigs', ErrorCode.GROUP_AUTHORIZATION_FAILED)
  model.append(['job'])
  const { told } = start(model, {}, (_, { attempt }) => attempt > 3 || fail(), { from: 'latest', committedOnly: false })
  await model.until(() => told().length === 1)
  expect(told()).toEqual(['accept 4'])
  expect(model.warnings).toEqual([
    { code: 'MILLRACE_QUEUE_CONFIG', message: expect.stringContaining('--allow describe-configs') },
  ])
})

test.each([
  ['ShareGroupHeartbeat', 'GROUP_ID_NOT_FOUND', 'another group'],
  ['ShareGroupHeartbeat', 'UNSUPPORTED_VERSION', 'share.version'],
  ['ShareFetch', 'GROUP_AUTHORIZATION_FAILED', 'administrator'],
] as const)('run rejects when %s fails with %s', async (api, codeName, fix) => {
  const model = new ShareModel()
  model.errors.set(api, ErrorCode[codeName])
  const { running } = start(model, {}, fail)
  await expect(model.time.within(1_000, running)).rejects.toMatchObject({ codeName, fix: expect.stringContaining(fix) })
})

test('a worker that the group has removed joins again, and keeps its locks', async () => {
  const model = new ShareModel()
  model.append(['slow'])
  const { told } = start(model, {}, () => model.sleep(10_000))
  await model.until(() => held(model) === 1)
  model.errors.set('ShareGroupHeartbeat', ErrorCode.UNKNOWN_MEMBER_ID)
  await model.until(() => model.count('ShareGroupHeartbeat') === 3)
  expect(model.requests.at(-1)?.request).toMatchObject({ memberEpoch: 0, subscribedTopicNames: [TOPIC] })
  model.errors.clear()
  await model.until(() => told().length === 1)
  expect(told()).toEqual(['accept 1'])
})

test('an error of onAcknowledged stops the worker, and a queue runs only once', async () => {
  const model = new ShareModel()
  model.append(['job'])
  const { queue, running } = start(model, {}, () => undefined, { onAcknowledged: async () => fail() })
  await expect(queue.run(fail)).rejects.toThrow('already been started')
  await expect(model.time.within(5_000, running)).rejects.toThrow('no mail server')
})

test('a worker that starts while its format cannot load a schema waits, too', async () => {
  const model = new ShareModel()
  const prepareDecode = () => (model.time.nowMs < 300_000 ? Promise.reject(new Error('no registry')) : undefined)
  model.append(['job'])
  const { told } = start(model, {}, () => undefined, { value: { ...text, prepareDecode } })
  await model.until(() => told().length === 1)
  expect(told()).toEqual(['accept 1'])
  expect(warned(model)).toEqual(['MILLRACE_FORMAT_WAITS'])
})

test.each([true, false])('a connection with a long lock does not look idle (renewal: %s)', async (mayRenew) => {
  const model = new ShareModel({ lockMs: 3_600_000, mayRenew })
  model.append(['slow'])
  const { told } = start(model, {}, () => model.sleep(200_000))
  await model.pass(190_000)
  expect(model.count('ShareAcknowledge')).toBe(3)
  await model.until(() => told().length === 1)
  expect(told()).toEqual(['accept 1'])
})

test('the records that wait behind a handler that hangs go to another worker', async () => {
  const model = new ShareModel()
  model.append([...numbered(100), 'endless', ...numbered(20)])
  const handler = ({ value }: { value: string | null }) => (value === 'endless' ? new Promise(() => undefined) : null)
  start(model, {}, handler)
  await model.pass(2_000)
  expect(held(model)).toBeGreaterThan(10)
  start(model, {}, handler)
  await model.until(() => states(model).filter((state) => state === 'accepted').length === 120, 400_000)
})

test('prefetched records are not released into their last delivery', async () => {
  const model = new ShareModel({ deliveryLimit: 2 })
  model.append([...numbered(100), ...numbered(20).map(() => 'slow')])
  const { told } = start(model, {}, ({ value }) => (value === 'slow' ? model.sleep(2_000) : null))
  await model.until(() => states(model).every((state) => state === 'accepted'))
  expect(new Set(told())).toEqual(new Set(['accept 1']))
})

test('a worker does not fetch from a leader that has yet to learn where the group starts', async () => {
  const model = new ShareModel({ brokers: 2 })
  model.offsetReset = 'earliest'
  model.lagging.add(2)
  model.assigned = [1]
  model.append(['older than the group'], 1)
  const { told } = start(model, {}, () => undefined)
  await model.pass(10_000)
  expect(model.count('ShareFetch')).toBe(0)
  model.lagging.clear()
  await model.until(() => told().length === 1)
})

test.each(['queue', 'client'] as const)('%s.close waits for a handler as long as its timeoutMs says', async (who) => {
  const model = new ShareModel()
  model.append(['slow'])
  const worker = start(model, {}, () => model.sleep(100_000))
  await model.pass(1_000)
  await model.time.within(120_000, Promise.all([worker[who].close({ timeoutMs: 120_000 }), worker.running]))
  expect(worker.told()).toEqual(['accept 1'])
})

test.each([{ deadLetter: false as const }, {}])(
  'a job is given up whatever its handler throws (%j)',
  async (options) => {
    const bare: unknown = Object.create(null)
    const fields = [{ message: null }, { message: bare }, { name: Symbol('name') }, { stack: 7 }]
    const thrown = [
      null,
      undefined,
      bare,
      Symbol('error'),
      ...fields.map((extra) => Object.assign(new Error('no'), extra)),
    ]
    const model = new ShareModel()
    model.append(numbered(thrown.length))
    const { told } = start(model, { retry: { attempts: 1 }, ...options }, ({ offset }) =>
      Promise.reject(thrown[offset]),
    )
    await model.until(() => told().length === thrown.length, 5_000)
    expect(new Set(told())).toEqual(new Set(['deadLetter' in options ? 'reject 1' : 'accept 1']))
  },
)
